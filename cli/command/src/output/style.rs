//! Result formats and their options.

use clap::ValueEnum;
use sql::catalog::Dialect;

/// The output format for results that are not plain query rows, such as clocks with their time
/// masters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Print a table with aligned columns.
    Table,
    /// Print CSV: a header, and one line per row.
    Csv,
    /// Print JSON lines: one object per row.
    Json,
}

/// The output format for rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum RowFormat {
    /// Print a table with aligned columns.
    #[default]
    Table,
    /// Print CSV: a header, and one line per row.
    Csv,
    /// Print CSV for a spreadsheet: text that looks like a formula gets a leading apostrophe.
    Spreadsheet,
    /// Print JSON lines: one object per row.
    Json,
    /// Print a Markdown table.
    Markdown,
    /// Print INSERT statements for the table `result`.
    Insert,
    /// Write a Parquet file.
    Parquet,
    /// Print cells between tabs: a header, and one line per row.
    Tsv,
    /// Write an Excel workbook.
    Xlsx,
}

impl RowFormat {
    /// Whether a result is a whole file, to which nothing can be added.
    pub fn is_binary(self) -> bool {
        matches!(self, RowFormat::Parquet | RowFormat::Xlsx)
    }
}

impl From<Format> for RowFormat {
    fn from(format: Format) -> RowFormat {
        match format {
            Format::Table => RowFormat::Table,
            Format::Csv => RowFormat::Csv,
            Format::Json => RowFormat::Json,
        }
    }
}

/// When to use the vertical ("turned") layout, which prints one line per value instead of one per
/// row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Vertical {
    /// Never.
    #[default]
    Off,
    /// Always.
    On,
    /// If the terminal is too narrow even for the first and the last column.
    Auto,
}

/// How rows are printed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Style {
    /// The format.
    pub format: RowFormat,
    /// The string shown for NULL in tables.
    pub null: String,
    /// When to use the vertical layout, which prints one line per value.
    pub vertical: Vertical,
    /// The terminal width in columns, or `None` if the output is not a terminal.
    pub width: Option<usize>,
    /// Whether a table that is too wide may shorten values and leave out columns.
    pub hides_columns: bool,
    /// The table name to use in INSERT statements.
    pub table: String,
    /// Their dialect. `None` stands for that of the database.
    pub dialect: Option<Dialect>,
    /// Whether they also set columns that are `GENERATED ALWAYS AS IDENTITY`.
    pub keeps_identities: bool,
    /// Whether only the file's name has chosen the format. Then a formula is an error, and so is a
    /// row that an import would skip.
    pub is_implied: bool,
}

impl<F: Into<RowFormat>> From<F> for Style {
    fn from(format: F) -> Style {
        Style {
            format: format.into(),
            null: "NULL".into(),
            vertical: Vertical::Off,
            width: None,
            hides_columns: true,
            table: "result".into(),
            dialect: None,
            keeps_identities: false,
            is_implied: false,
        }
    }
}

/// Reads the name of a dialect.
///
/// # Errors
/// The name is unknown.
pub fn dialect_named(name: &str) -> Result<Dialect, &'static str> {
    match &name.to_lowercase()[..] {
        "googlesql" => Ok(Dialect::GoogleSql),
        "postgresql" | "postgres" => Ok(Dialect::Postgres),
        _ => Err("write googlesql or postgresql"),
    }
}
