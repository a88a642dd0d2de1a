//! Shell settings: how results are formatted and where they go.

use clap::ValueEnum;
use command::output::{RowFormat, Style, Vertical, dialect_named};
use console::Term;
use sql::catalog::Dialect;
use sql::read_name;
use std::fs::File;
use std::io::{self, IsTerminal};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// How results are shown.
#[derive(Clone)]
pub struct Settings {
    /// The row format, without a width. [`style`](Self::style) adds the terminal width.
    style: Style,
    /// Whether the duration of each statement is printed.
    pub timing: bool,
    /// Whether a long result is shown in a pager.
    pub pager: bool,
    /// The file set by `\o`. `None` means standard output.
    pub output: Option<Arc<File>>,
    /// Replaces the row format by one of `COPY`.
    pub copy: Option<crate::copy::Delimited>,
    /// Whether the output has a binary file already.
    has_binary: Arc<AtomicBool>,
}

impl Settings {
    /// Creates the settings for a script. Durations are printed only on a terminal.
    pub fn new(format: RowFormat) -> Settings {
        let timing = io::stdout().is_terminal();
        Settings {
            style: format.into(),
            timing,
            pager: false,
            output: None,
            copy: None,
            has_binary: Arc::default(),
        }
    }

    /// Switches to the defaults for an interactive prompt.
    pub fn at_prompt(&mut self) {
        self.style.vertical = Vertical::Auto;
        self.pager = true;
    }

    /// Sends results to a file, or to standard output.
    pub fn set_output(&mut self, file: Option<Arc<File>>) {
        self.output = file;
        self.has_binary = Arc::default();
    }

    /// Checks that the output can take one more result.
    ///
    /// # Errors
    /// The result is binary, and the output is a terminal or has a result already.
    pub fn claim_output(&self) -> Result<(), &'static str> {
        if self.format().is_binary()
            && (self.is_shown() || self.has_binary.swap(true, Ordering::Relaxed))
        {
            return Err(
                "each result in Parquet or xlsx needs a file of its own\nHint: redirect the output of one query, or write \\copy (QUERY) to FILE",
            );
        }
        Ok(())
    }

    /// The row format.
    pub fn format(&self) -> RowFormat {
        self.style.format
    }

    /// The style of the next result.
    pub fn style(&self) -> Style {
        let is_terminal = self.output.is_none() && io::stdout().is_terminal();
        Style { width: is_terminal.then(|| size().1), ..self.style.clone() }
    }

    /// Returns the terminal height in lines if long results go to a pager, and `None` otherwise.
    pub fn page_lines(&self) -> Option<usize> {
        let is_text = matches!(self.style.format, RowFormat::Table | RowFormat::Markdown);
        let is_paged = self.pager && is_text && io::stdout().is_terminal();
        is_paged.then(|| size().0)
    }

    /// Whether the output goes to a terminal. If so, each result is followed by a summary such as
    /// `(2 rows, 1.5 ms)`.
    pub fn is_watched(&self) -> bool {
        self.output.is_none() && io::stdout().is_terminal()
    }

    /// Whether the output goes to a terminal, perhaps by a name such as `/dev/tty`.
    pub fn is_shown(&self) -> bool {
        self.output.as_ref().map_or_else(|| io::stdout().is_terminal(), |file| file.is_terminal())
    }

    /// Notes that only the file's name has chosen the format, if a spreadsheet opens such files.
    pub fn imply_format(&mut self) {
        self.style.is_implied =
            matches!(self.format(), RowFormat::Csv | RowFormat::Tsv | RowFormat::Xlsx);
    }

    /// Sets the row format, for `\format FORMAT [TABLE [DIALECT]]`.
    ///
    /// # Errors
    /// The format is unknown.
    pub fn set_format(&mut self, text: &str, own: Dialect) -> Result<(), String> {
        let (name, table) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        self.style.format = choice(name)?;
        let last = table.trim().rsplit_once(char::is_whitespace);
        let (table, dialect) = match last.map(|(table, dialect)| (table, dialect_named(dialect))) {
            Some((table, Ok(dialect))) => (table, Some(dialect)),
            _ => (table, self.style.dialect),
        };
        self.style.dialect = dialect;
        if !table.trim().is_empty() {
            self.style.table = read_name(own, table);
        }
        Ok(())
    }

    /// Chooses the dialect of INSERT statements, instead of the database's.
    pub fn set_dialect(&mut self, dialect: Option<Dialect>) {
        self.style.dialect = dialect;
    }

    /// The settings for a file with the rows of a query, or of a whole table.
    pub fn for_export(&self, format: RowFormat, table: Option<String>) -> Settings {
        let mut settings = Settings::new(format);
        settings.style.dialect = self.style.dialect;
        if let Some(table) = table {
            (settings.style.table, settings.style.keeps_identities) = (table, true);
        }
        settings
    }

    /// Sets the vertical layout, for `\x [on|off|auto]`. Without an argument, toggles between on
    /// and off. Returns the new state.
    ///
    /// # Errors
    /// The argument is unknown.
    pub fn set_vertical(&mut self, text: &str) -> Result<&'static str, String> {
        self.style.vertical = match (text, self.style.vertical) {
            ("", Vertical::On) => Vertical::Off,
            ("", _) => Vertical::On,
            (text, _) => choice(text)?,
        };
        Ok(match self.style.vertical {
            Vertical::On => "each value has its own line",
            Vertical::Off => "each row has one line",
            Vertical::Auto => {
                "a wide table shortens values and leaves out columns, or has a line for each value"
            }
        })
    }

    /// Sets the string shown for NULL in tables.
    pub fn set_null(&mut self, text: &str) {
        self.style.null = text.into();
    }
}

/// Parses `on` or `off`. If `text` is empty, toggles the current state, `now`.
///
/// # Errors
/// `text` is anything else.
pub fn on_or_off(text: &str, now: bool) -> Result<bool, String> {
    match text {
        "" => Ok(!now),
        "on" => Ok(true),
        "off" => Ok(false),
        other => Err(format!("unknown choice {other}; choose on or off")),
    }
}

fn choice<T: ValueEnum>(text: &str) -> Result<T, String> {
    T::from_str(text, true).map_err(|_| {
        let all = T::value_variants().iter().filter_map(ValueEnum::to_possible_value);
        let names: Vec<String> = all.map(|value| value.get_name().to_owned()).collect();
        format!("unknown choice {text}; choose one of {}", names.join(", "))
    })
}

/// Returns the terminal size in lines and columns.
fn size() -> (usize, usize) {
    let (lines, columns) = Term::stdout().size();
    (lines.into(), columns.into())
}
