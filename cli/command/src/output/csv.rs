//! Prints results as CSV or TSV.

use super::Heading;
use sql::Value;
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
    /// A spreadsheet that expects tabs between the cells.
    Tabs,
}

/// Prints the column names.
pub fn write_header(out: &mut dyn Write, headings: &[Heading], reader: Reader) -> io::Result<()> {
    let cells = headings.iter().map(|heading| Some(as_text(heading.name.clone(), reader)));
    write_line(out, cells, reader)
}

/// Prints a row.
pub fn write_row(out: &mut dyn Write, row: &[Value], reader: Reader) -> io::Result<()> {
    let cell = |value: &Value| match value {
        Value::Null => None,
        number if is_finite_number(number) => Some(number.to_string()),
        other => Some(as_text(other.to_string(), reader)),
    };
    write_line(out, row.iter().map(cell), reader)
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

/// Whether a spreadsheet's cell for a value begins with an added apostrophe.
pub fn is_guarded(value: &Value) -> bool {
    matches!(value, Value::String(text) if as_text(text.clone(), Reader::Tabs).len() > text.len())
}

/// For a spreadsheet, puts an apostrophe before text that could be read as a formula. Spreadsheets
/// may skip invisible characters at the start of a cell.
fn as_text(text: String, reader: Reader) -> String {
    let is_invisible = |c: char| c.is_whitespace() || c.is_control() || c == '\u{feff}';
    let is_risky = || {
        text.starts_with(['\t', '\r', '\n'])
            || text.trim_start_matches(is_invisible).starts_with(FORMULA_STARTS)
    };
    if reader != Reader::Exact && is_risky() { format!("'{text}") } else { text }
}

/// Prints cells. `None` stands for NULL and becomes an empty cell. An empty string is written with
/// quotes.
fn write_line(
    out: &mut dyn Write,
    cells: impl Iterator<Item = Option<String>>,
    reader: Reader,
) -> io::Result<()> {
    let separator = if reader == Reader::Tabs { '\t' } else { ',' };
    for (column, cell) in cells.enumerate() {
        if column > 0 {
            out.write_all(&[separator as u8])?;
        }
        let Some(cell) = cell else { continue };
        // Some spreadsheets also begin a new cell after a semicolon or a tab.
        let splits = reader == Reader::Spreadsheet && cell.contains([';', '\t']);
        if splits || cell.is_empty() || cell.contains([separator, '"', '\n', '\r']) {
            write!(out, "\"{}\"", cell.replace('"', "\"\""))?;
        } else {
            out.write_all(cell.as_bytes())?;
        }
    }
    out.write_all(b"\n")
}
