//! Options for the format of the file and its values.

use clap::{Args, ValueEnum};
use encoding_rs::Encoding;
use sql::Type;

/// The separator of a file with one column. No text has this control character.
pub(crate) const NO_DELIMITER: u8 = 0x1f;

/// The format of a file. Options that are not given are detected automatically.
#[derive(Clone, Debug, Default, PartialEq, Args)]
#[command(next_help_heading = "File format (detected by default)")]
pub struct Format {
    /// Use this separator between cells: one character, `tab`, or `none` to read whole lines.
    #[arg(long, value_name = "CHAR", value_parser = separator)]
    pub delimiter: Option<u8>,
    /// Use this quote around cells: one character, or `none` to read quotes as ordinary characters.
    #[arg(long, value_name = "CHAR", value_parser = quote)]
    pub quote: Option<Quote>,
    /// Use this escape character within quotes, for example a backslash for `\"`.
    #[arg(long, value_name = "CHAR", value_parser = character)]
    pub escape: Option<u8>,
    /// Read the text in this encoding, for example `windows-1252`, `utf-16le` or `shift_jis`.
    #[arg(long, value_name = "NAME", value_parser = encoding)]
    pub encoding: Option<&'static Encoding>,
    /// Read this sheet of a workbook [default: the one that fits the table].
    #[arg(long, value_name = "NAME")]
    pub sheet: Option<String>,
    /// Skip this many lines at the beginning of the file.
    #[arg(long, value_name = "LINES", default_value_t = 0, hide_default_value = true)]
    pub skip_lines: u64,
    /// Leave out the rows that begin on these lines, such as units or totals: `2,40`.
    #[arg(long, value_name = "LINES", value_delimiter = ',')]
    pub omit_lines: Vec<u64>,
    /// Read the first line as the header, even if it does not match the table.
    #[arg(long, conflicts_with = "no_header")]
    pub header: bool,
    /// Read the first line as a row. Without --columns, the cells must be in the table's column
    /// order.
    #[arg(long)]
    pub no_header: bool,
    /// Name the column of each cell, in the order of the file; an empty name skips the cell.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub columns: Vec<String>,
    /// Map a header name to a table column, for example `'Flight Date=flight_date'`. With nothing
    /// after the `=`, that column of the file is skipped, and `'*='` skips all that the table
    /// lacks. May be repeated.
    #[arg(long, value_name = "HEADER=COLUMN", value_parser = pair)]
    pub map: Vec<(String, String)>,
    /// The columns of the cells, unless a header names only columns of the table.
    #[arg(skip)]
    pub places: Vec<String>,
    /// Whether a row may lack its last cells.
    #[arg(skip)]
    pub completes_rows: bool,
    /// Whether the user has named the format, so that every line that can be a row is one.
    #[arg(skip)]
    pub is_named: bool,
    #[command(flatten)]
    pub value_format: ValueFormat,
}

impl Format {
    /// Returns the format of the CSV text that stands for a sheet.
    pub fn of_sheet(&self) -> Format {
        Format {
            delimiter: Some(b','),
            quote: Some(Quote(Some(b'"'))),
            escape: None,
            ..self.clone()
        }
    }
}

/// The notation of values.
#[derive(Clone, Debug, Default, PartialEq, Args)]
#[command(next_help_heading = "Values")]
pub struct ValueFormat {
    /// Read this text as NULL; may be repeated [default: an empty cell]. In columns other than
    /// STRING, an unquoted empty cell is always NULL.
    #[arg(long, value_name = "TEXT")]
    pub null: Vec<String>,
    /// Choose the order of day and month in dates such as 03/04/2024.
    #[arg(long, value_enum, value_name = "ORDER")]
    pub date_format: Option<DateOrder>,
    /// Read two-digit years as the hundred years from this one: with 1950, 49 is 2049.
    #[arg(long, value_name = "YEAR", value_parser = clap::value_parser!(i32).range(1..=9900))]
    pub years_from: Option<i32>,
    /// Read a number in a TIMESTAMP or DATE column as the time since 1970, in this unit.
    #[arg(long, value_enum, value_name = "UNIT")]
    pub epoch: Option<EpochUnit>,
    /// Choose the decimal separator, `.` or `,`; the other one separates thousands.
    #[arg(long, value_name = "CHAR", value_parser = [".", ","])]
    pub decimal: Option<String>,
    /// Choose the notation of BYTES columns.
    #[arg(long, value_enum, value_name = "FORM")]
    pub bytes: Option<BytesForm>,
    /// Choose what the strings of a JSON file are in a JSON column.
    #[arg(long, value_enum, value_name = "FORM")]
    pub json_strings: Option<JsonStrings>,
    /// Cut times to whole microseconds, let floats round whole or tiny numbers, and keep only one of
    /// the JSON members that share a name.
    #[arg(long)]
    pub truncate: bool,
    /// Whether texts such as `NA` are NULL in columns other than STRING, and STRING takes
    /// arrays and objects.
    #[arg(skip)]
    pub is_for_new_table: bool,
    /// Whether a FLOAT64 column also refuses a fraction that it would round.
    #[arg(skip)]
    pub keeps_digits: bool,
}

/// The quote character, or `None` if quotes are ordinary characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quote(pub Option<u8>);

/// The order of day and month.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum DateOrder {
    /// 31/12/2024
    Dmy,
    /// 12/31/2024
    Mdy,
    /// 24/12/31
    Ymd,
}

/// The unit of a time since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum EpochUnit {
    Seconds,
    Milliseconds,
    Microseconds,
    /// Days since 1899-12-30: 45322 is 2024-01-31.
    Spreadsheet,
}

/// The meaning of a string for a JSON column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum JsonStrings {
    /// "5" is a string.
    Text,
    /// "5" is the text of a document: a number.
    Documents,
}

/// The notation of BYTES values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum BytesForm {
    /// `b'abc\x00'`, as Meridian prints BYTES.
    Literal,
    /// `YWJjAA==`
    Base64,
    /// `\x61626300`, `0x61626300` or `61626300`
    Hex,
}

fn character(text: &str) -> Result<u8, String> {
    match text.as_bytes() {
        [byte] if byte.is_ascii() && !matches!(byte, b'\r' | b'\n') => Ok(*byte),
        _ => Err("expected one ASCII character".into()),
    }
}

fn separator(text: &str) -> Result<u8, String> {
    match text {
        "tab" | "\\t" => Ok(b'\t'),
        "none" => Ok(NO_DELIMITER),
        other => character(other).map_err(|expected| format!("{expected}, `tab` or `none`")),
    }
}

fn quote(text: &str) -> Result<Quote, String> {
    match text {
        "none" | "" => Ok(Quote(None)),
        other => match character(other) {
            Ok(byte) => Ok(Quote(Some(byte))),
            Err(expected) => Err(format!("{expected}, or `none`")),
        },
    }
}

fn encoding(name: &str) -> Result<&'static Encoding, String> {
    Encoding::for_label(name.as_bytes()).ok_or_else(|| {
        "unknown encoding; use utf-8, utf-16le, utf-16be, windows-1250 to windows-1258, \
         iso-8859-2 to iso-8859-16, shift_jis, gb18030, big5, euc-kr or another one of the WHATWG"
            .into()
    })
}

/// Parses `COLUMN=TYPE`. STRING and BYTES need no length.
pub fn typed(text: &str) -> Result<(String, Type), String> {
    let (column, name) = text.rsplit_once('=').ok_or("expected COLUMN=TYPE")?;
    let name = name.trim().to_uppercase();
    let data_type = name.parse().or_else(|_| format!("{name}(MAX)").parse());
    let data_type = data_type.map_err(|_| "expected a type such as STRING, INT64 or DATE")?;
    Ok((column.trim().to_owned(), data_type))
}

fn pair(text: &str) -> Result<(String, String), String> {
    let (header, column) = text.rsplit_once('=').ok_or("expected HEADER=COLUMN")?;
    Ok((header.trim().to_owned(), column.trim().to_owned()))
}
