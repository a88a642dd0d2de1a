//! Recognises the format of a file by its first bytes.

use super::json::{JsonLines, JsonValues};
use super::objects::Objects;
use super::parquet::ParquetRows;
use super::source::{Progress, Source};
use super::workbook::{Sheet, Workbook};
use crate::options::{Format, NO_DELIMITER};
use command::input::{Lines, decode};
use serde::de::IgnoredAny;
use std::io;
use std::path::Path;

const SAVE_AS: &str = "open it, and save it as an Excel workbook (.xlsx) or as \"CSV UTF-8\"";

/// The magic bytes of formats that cannot be read, each with a name and a hint.
const UNREAD: &[(&[u8], &str, &str)] = &[
    (b"\xd0\xcf\x11\xe0", "an old or encrypted Excel workbook", SAVE_AS),
    (b"ARROW1\0\0", "an Arrow file", "export it as Parquet or CSV"),
    (b"Obj\x01", "an Avro file", "export it as JSON lines: avro-tools tojson FILE"),
    (
        crate::sqlite::MAGIC,
        "a SQLite database",
        "--create imports its tables, from a file that is not compressed",
    ),
    (b"%PDF", "a PDF document", "save the table as CSV"),
    (b"\x28\xb5\x2f\xfd", "compressed with Zstandard", "decompress it: zstd -d FILE"),
    (b"\xfd7zXZ", "compressed with xz", "decompress it: xz -d FILE"),
    (b"BZh", "compressed with bzip2", "decompress it: bzip2 -d FILE"),
];

/// A file with one table, or one sheet of a workbook. It can be read many times.
#[derive(Clone)]
pub struct Document {
    source: Source,
    form: Form,
}

#[derive(Clone)]
enum Form {
    Text {
        is_named_json: bool,
        /// Whether it is named `.tsv`, and its first line has no other separator.
        has_tabs: bool,
    },
    /// The source is the sheet as CSV.
    Sheet {
        description: String,
        width: usize,
        workbook: Source,
        /// The names of the visible sheets that follow it, unless the user has chosen it.
        later: Vec<String>,
    },
    Parquet,
}

/// One reading of a document.
pub struct Reading {
    pub content: Content,
    pub progress: Progress,
    /// The format, for the user. For [`Content::Text`], it lacks the layout.
    pub description: String,
}

pub enum Content {
    /// Lines of cells.
    Text(Lines),
    /// Lines of cells in which only texts are quoted.
    Sheet(Lines),
    /// Rows that name their cells.
    Objects(Box<dyn Objects>),
}

impl Document {
    /// Opens a file, and returns what `examine` makes of it. In a workbook, takes the first sheet
    /// that holds a table which `examine` accepts. Sheets with notes come last.
    ///
    /// # Errors
    /// The file cannot be read, or `examine` refuses it.
    pub fn open<T>(
        path: &Path,
        format: &Format,
        examine: impl Fn(Document) -> Result<T, String>,
    ) -> Result<T, String> {
        let source = Source::open(path).map_err(unreadable)?;
        let (mut bytes, _) = source.read().map_err(unreadable)?;
        let head = bytes.fill_buf().map_err(unreadable)?;
        if head.starts_with(b"PK\x03\x04") {
            return first_sheet(&source, format, examine);
        }
        if format.sheet.is_some() {
            return Err("is not a workbook, so --sheet does not apply".into());
        }
        if let Some((_, name, hint)) = UNREAD.iter().find(|(magic, ..)| head.starts_with(magic)) {
            return Err(format!("is {name}, not CSV, JSON, xlsx or Parquet\nHint: {hint}"));
        }
        // A header can begin with the same letters, but a control character follows only these.
        let has_magic = |magic: &[u8]| {
            let rest = head.strip_prefix(magic).unwrap_or_default();
            rest.iter().take(8).any(|byte| matches!(byte, 0..=8 | 0x0e..=0x1f))
        };
        if has_magic(b"ORC") {
            return Err("is an ORC file\nHint: export it as Parquet or CSV".into());
        }
        let name = path.to_string_lossy().to_lowercase();
        let mut first_line = head.iter().take_while(|byte| **byte != b'\n');
        let has_tabs = name.trim_end_matches(".gz").ends_with(".tsv")
            && !first_line.any(|byte| b",;|".contains(byte));
        let text = Form::Text { is_named_json: is_named_json(path), has_tabs };
        examine(Document { source, form: if has_magic(b"PAR1") { Form::Parquet } else { text } })
    }

    /// The most cells in a row of a sheet, or 0 for other documents.
    pub fn width(&self) -> usize {
        if let Form::Sheet { width, .. } = self.form { width } else { 0 }
    }

    /// Adds the separator that the file's name implies, because a single column shows none.
    pub fn adapted(&self, format: &Format) -> Format {
        let tab = matches!(self.form, Form::Text { has_tabs: true, .. }).then_some(b'\t');
        Format { delimiter: format.delimiter.or(tab), ..format.clone() }
    }

    /// Checks that no later sheet has rows for the same table, because they would be left out.
    ///
    /// # Errors
    /// Such a sheet `fits`.
    pub fn check_no_other_sheet(
        &self,
        format: &Format,
        fits: impl Fn(Document) -> bool,
    ) -> Result<(), String> {
        let Form::Sheet { workbook: source, later, .. } = &self.form else { return Ok(()) };
        if later.is_empty() {
            return Ok(());
        }
        let mut workbook = Workbook::open(source.whole().map_err(unreadable)?)?;
        for name in later {
            if let Ok(Some(sheet)) = workbook.csv(name, format)
                && sheet.holds_table
                && fits(Document::of_sheet(sheet, String::new(), source, &[]))
            {
                return Err(format!(
                    "several sheets fit the table, so the rows of sheet {name} would be left out\n\
                     Hint: import each with --sheet NAME; the workbook has {}",
                    workbook.choose(None)?.join(", ")
                ));
            }
        }
        Ok(())
    }

    fn of_sheet(sheet: Sheet, description: String, workbook: &Source, later: &[String]) -> Self {
        let (width, workbook, later) = (sheet.width, workbook.clone(), later.to_vec());
        let form = Form::Sheet { description, width, workbook, later };
        Document { source: Source::of(sheet.text), form }
    }

    /// Reads from the beginning.
    pub fn read(&self, format: &Format) -> Result<Reading, String> {
        match &self.form {
            Form::Text { is_named_json, .. } => {
                self.text(format, *is_named_json).map_err(unreadable)
            }
            Form::Sheet { description, .. } => {
                let (bytes, progress) = self.source.read().map_err(unreadable)?;
                let content = Content::Sheet(skip(Lines::new(bytes), format).map_err(unreadable)?);
                Ok(Reading { content, progress, description: description.clone() })
            }
            Form::Parquet => {
                let (rows, progress) =
                    ParquetRows::open(self.source.whole().map_err(unreadable)?, &format.map)?;
                let content = Content::Objects(Box::new(rows));
                Ok(Reading { content, progress, description: "Parquet".into() })
            }
        }
    }

    fn text(&self, format: &Format, is_named_json: bool) -> io::Result<Reading> {
        let (bytes, progress) = self.source.read()?;
        let (mut lines, encoding) = decode(bytes, format.encoding)?;
        if first_line_ends_with_cr(lines.peek()?.trim_ascii_start()) {
            lines.split_at_cr();
        }
        let mut lines = skip(lines, format)?;
        let encoding = encoding.name();
        let start = lines.peek()?.trim_ascii_start();
        let first_line = start.split(|byte| matches!(byte, b'\n' | b'\r')).next();
        // A cell of CSV can begin as JSON does, for example a GUID in braces.
        let is_csv = format.delimiter == Some(NO_DELIMITER)
            || !is_named_json
                && (format.delimiter.is_some() || format.no_header || format.is_named);
        let is_open = !is_csv
            && first_line
                .is_some_and(|line| line.trim_ascii_end() == b"{" || spans_lines(start, line));
        let is_array = !is_csv
            && start
                .strip_prefix(b"[")
                .is_some_and(|rest| matches!(rest.trim_ascii_start(), [] | [b'{' | b']', ..]));
        // JSON lines have no header, so the export of an empty table is an empty file.
        let is_lines = !is_csv && start.starts_with(b"{") || start.is_empty() && is_named_json;
        let has_layout =
            format.delimiter.is_some() || format.no_header || !format.columns.is_empty();
        let is_other = !is_csv && !is_lines && !has_layout && is_other_json(start, is_named_json);
        let (content, description) = if is_array || is_open || is_other {
            let name = if is_array { "a JSON array" } else { "JSON objects" };
            (Content::Objects(Box::new(JsonValues::new(lines))), format!("{name}, {encoding}"))
        } else {
            let description = format!("{encoding}, line ends {}", line_end(&mut lines)?);
            if is_lines {
                (Content::Objects(Box::new(JsonLines(lines))), format!("JSON lines, {description}"))
            } else {
                (Content::Text(lines), description)
            }
        };
        Ok(Reading { content, progress, description })
    }
}

/// The visible sheets with a table, after the first. Other files have none.
pub fn other_sheets(path: &Path) -> Vec<String> {
    let workbook = std::fs::File::open(path).ok().and_then(|file| Workbook::open(file).ok());
    let Some(mut workbook) = workbook else { return Vec::new() };
    let mut names = workbook.choose(None).unwrap_or_default();
    if names.len() > 1 {
        // The import of a damaged sheet names the cause.
        names.retain(|name| {
            let sheet = workbook.csv(name, &Format::default());
            sheet.map_or(true, |sheet| sheet.is_some_and(|sheet| sheet.holds_table))
        });
    }
    names.into_iter().skip(1).collect()
}

fn first_sheet<T>(
    source: &Source,
    format: &Format,
    examine: impl Fn(Document) -> Result<T, String>,
) -> Result<T, String> {
    let mut workbook = Workbook::open(source.whole().map_err(unreadable)?)?;
    let mut refusal = None;
    let mut accept = |sheet: Sheet, name: String, skipped: &str, later: &[String]| {
        let found = examine(Document::of_sheet(sheet, format!("{skipped}{name}"), source, later));
        found.map_err(|reason| _ = refusal.get_or_insert(format!("{name}: {reason}"))).ok()
    };
    let (mut skipped, mut notes) = (String::new(), Vec::new());
    let names = workbook.choose(format.sheet.as_deref())?;
    for (index, name) in names.iter().enumerate() {
        let reason = match workbook.csv(name, format)? {
            Some(sheet) if sheet.holds_table => {
                match accept(sheet, workbook.describe(name), &skipped, &names[index + 1..]) {
                    Some(found) => return Ok(found),
                    None => "does not fit the table",
                }
            }
            sheet => {
                notes.extend(sheet.map(|sheet| (sheet, workbook.describe(name))));
                "holds no table"
            }
        };
        skipped += &format!("sheet {name} is skipped, because it {reason}; ");
    }
    let found = notes.into_iter().find_map(|(sheet, name)| accept(sheet, name, "", &[]));
    found.ok_or_else(|| refusal.unwrap_or_else(|| "is empty; a row must name the columns".into()))
}

/// Whether the first line end outside of quotes is a CR without an LF.
fn first_line_ends_with_cr(start: &[u8]) -> bool {
    let mut is_quoted = false;
    let end = start.iter().position(|byte| {
        is_quoted ^= *byte == b'"';
        !is_quoted && matches!(byte, b'\r' | b'\n')
    });
    end.is_some_and(|end| matches!(start[end..], [b'\r', next, ..] if next != b'\n'))
}

/// Whether the first line begins an object that further lines continue.
fn spans_lines(start: &[u8], first_line: &[u8]) -> bool {
    let first =
        |text| serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>().next()?.err();
    start.starts_with(b"{")
        && first_line.len() < start.trim_ascii_end().len()
        && first(first_line).is_some_and(|error| error.is_eof())
        && first(start).is_none_or(|error| error.is_eof())
}

/// Whether a text begins like JSON whose values are not objects. As CSV, it would lose rows.
fn is_other_json(start: &[u8], is_named_json: bool) -> bool {
    let mut values = serde_json::Deserializer::from_slice(start).into_iter::<IgnoredAny>();
    let mut is_valid = || values.find_map(Result::err).is_none_or(|error| error.is_eof());
    match start.strip_prefix(b"[") {
        Some(rest) => is_named_json || rest.trim_ascii_start().starts_with(b"[") || is_valid(),
        None => is_named_json && is_valid(),
    }
}

fn skip(mut lines: Lines, format: &Format) -> io::Result<Lines> {
    let mut left = format.skip_lines;
    while left > 0 && lines.read_line()?.is_some() {
        left -= 1;
    }
    Ok(lines)
}

fn line_end(lines: &mut Lines) -> io::Result<&'static str> {
    let first = lines.read_line()?;
    let name = match first.as_ref().map(|line| line.text.as_bytes()) {
        Some([.., b'\r', b'\n']) => "CRLF",
        Some([.., b'\r']) => "CR",
        _ => "LF",
    };
    lines.put_back(first.into_iter());
    Ok(name)
}

fn is_named_json(path: &Path) -> bool {
    let name = path.to_string_lossy().to_lowercase();
    [".json", ".jsonl", ".ndjson"].iter().any(|known| name.trim_end_matches(".gz").ends_with(known))
}

pub fn unreadable(error: io::Error) -> String {
    error.to_string()
}
