//! Prints results as CSV or TSV.

use super::Heading;
use sql::{CopyFile, Value};
use std::io::{self, Write};

/// The characters with which a formula can begin. Some spreadsheets accept the full-width forms.
const FORMULA_STARTS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];

/// The kind of program that reads the CSV.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reader {
    /// A program that needs the exact values.
    Exact,
    /// A spreadsheet, which runs a cell that looks like a formula.
    Spreadsheet,
    /// A program that needs the exact values, with tabs between them.
    Tabs,
}

impl Reader {
    fn separator(self) -> char {
        if self == Reader::Tabs { '\t' } else { ',' }
    }
}

/// Prints the column names.
pub fn write_header(out: &mut dyn Write, headings: &[Heading], reader: Reader) -> io::Result<()> {
    let names =
        Vec::from_iter(headings.iter().map(|heading| as_text(heading.name.clone(), reader)));
    let quotes = Vec::from_iter(names.iter().map(|name| CopyFile::is_misread_bare(name)));
    write_line(out, names.into_iter().map(Some), reader, &quotes)
}

/// Whether each cell of a row has the name of a column, so that an import would doubt the row.
pub fn looks_like_header(row: &[Value], headings: &[Heading]) -> bool {
    let is_name = |value: &Value| match value {
        Value::String(text) => headings.iter().any(|of| of.name.eq_ignore_ascii_case(text.trim())),
        _ => false,
    };
    row.len() > 1 && row.iter().all(is_name)
}

/// Prints a row.
pub fn write_row(
    out: &mut dyn Write,
    row: &[Value],
    headings: &[Heading],
    reader: Reader,
) -> io::Result<()> {
    let cell = |value: &Value| match value {
        Value::Null => None,
        number if is_finite_number(number) => Some(number.to_string()),
        other => Some(as_text(other.to_string(), reader)),
    };
    let cells = Vec::from_iter(row.iter().map(cell));
    let names = Vec::from_iter(headings.iter().map(|heading| &heading.name[..]));
    let quotes = CopyFile::extra_quotes(&names, &cells, reader.separator());
    write_line(out, cells.into_iter(), reader, &quotes)
}

fn is_finite_number(value: &Value) -> bool {
    match value {
        Value::Int64(_) | Value::Numeric(_) => true,
        Value::Decimal(_) => value.to_string().parse().is_ok_and(f64::is_finite),
        Value::Float64(float) => float.is_finite(),
        Value::Float32(float) => float.is_finite(),
        _ => false,
    }
}

/// For a spreadsheet, puts an apostrophe before text that could be read as a formula.
fn as_text(text: String, reader: Reader) -> String {
    let is_risky = || text.starts_with(['\t', '\r', '\n']) || begins_formula(&text).is_some();
    if reader == Reader::Spreadsheet && is_risky() { format!("'{text}") } else { text }
}

/// Returns what follows the start of a formula. Spreadsheets may skip invisible characters before it.
fn begins_formula(text: &str) -> Option<&str> {
    let is_invisible = |c: char| c.is_whitespace() || c.is_control() || c == '\u{feff}';
    text.trim_start_matches(is_invisible).strip_prefix(FORMULA_STARTS)
}

/// Checks a row of a file in which NULL is an empty cell.
///
/// # Errors
/// All its values are NULL. An import skips the empty rows that spreadsheets leave in a file.
pub fn check_not_empty(row: &[Value], number: u64) -> io::Result<()> {
    if !row.iter().all(Value::is_null) {
        return Ok(());
    }
    Err(io::Error::other(format!(
        "row {number}: this file cannot tell a row of NULLs from an empty row\nHint: .parquet and \
         .json keep it; \\copy … to FILE csv header writes it as an empty row"
    )))
}

/// Checks a row of a file with tabs. Most such files have no quoting, so an import distrusts a quoted
/// cell whose first and last lines look like whole rows.
///
/// # Errors
/// The row has such a cell.
pub fn check_lines_are_no_rows(row: &[Value], number: u64) -> io::Result<()> {
    let texts =
        row.iter().map(|value| if let Value::String(text) = value { &text[..] } else { "" });
    if !texts.clone().any(|text| text.contains('\n')) {
        return Ok(());
    }
    let joined = Vec::from_iter(texts).join("\t");
    let mut is_row = joined.split('\n').map(|line| line.split('\t').count() == row.len());
    if is_row.next() != Some(true) || is_row.next_back() != Some(true) {
        return Ok(());
    }
    Err(io::Error::other(format!(
        "row {number}: in this file, the lines of a text would look like rows\nHint: .csv, .parquet \
         and .json keep it"
    )))
}

/// Checks a cell of a file that a spreadsheet may open. `row` is 0 for the header.
///
/// # Errors
/// The spreadsheet would run the cell. An apostrophe would prevent that, but change the value.
pub fn check_no_formula(value: &Value, column: &str, row: u64) -> io::Result<()> {
    let Value::String(text) = value else { return Ok(()) };
    // A lone sign and a signed number compute nothing.
    let is_plain = |rest: &str| {
        text.starts_with(['+', '-'])
            && rest.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.')
    };
    if begins_formula(text).is_none_or(is_plain) {
        return Ok(());
    }
    let place = if row == 0 { "the header".into() } else { format!("row {row}") };
    Err(io::Error::other(format!(
        "{place}, column `{column}`: a spreadsheet would run this text as a formula\nHint: a file \
         named .xlsx keeps it as text; \\copy … to FILE csv header writes it unchanged, and \
         \\format spreadsheet with an apostrophe"
    )))
}

/// Prints cells. `None` stands for NULL and becomes an empty cell. `extra_quotes` says which cells
/// get quotes although they need none.
fn write_line(
    out: &mut dyn Write,
    cells: impl Iterator<Item = Option<String>>,
    reader: Reader,
    extra_quotes: &[bool],
) -> io::Result<()> {
    let separator = reader.separator();
    for (column, cell) in cells.enumerate() {
        if column > 0 {
            out.write_all(&[separator as u8])?;
        }
        let Some(cell) = cell else { continue };
        // Some spreadsheets also begin a new cell after a semicolon or a tab.
        let splits = reader == Reader::Spreadsheet && cell.contains([';', '\t']);
        let needs_quotes = splits || cell.is_empty() || cell.contains([separator, '"', '\n', '\r']);
        if needs_quotes || extra_quotes.get(column) == Some(&true) {
            write!(out, "\"{}\"", cell.replace('"', "\"\""))?;
        } else {
            out.write_all(cell.as_bytes())?;
        }
    }
    out.write_all(b"\n")
}
