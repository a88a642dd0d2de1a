//! Writes results as an Excel workbook. Rows wait in a temporary file.
//!
//! No value runs as a formula. A value that a spreadsheet would round is written as text. Two constant
//! formulas, which show nothing, mark what a workbook cannot otherwise tell from a missing value.

use super::Heading;
use super::csv::looks_like_header;
use rust_xlsxwriter::{Format, XlsxError};
use sql::{Type, Value};
use std::io::{self, Write};
use std::ops::Range;

/// The formula for an empty text.
pub const EMPTY_TEXT_FORMULA: &str = r#""""#;
/// The formula in the first cell of a row of NULLs, which would otherwise be a gap.
pub const NULL_ROW_FORMULA: &str = "T(0)";

/// A sheet has this many rows below its header.
const ROWS_MAX: u32 = (1 << 20) - 1;
/// A spreadsheet keeps this many digits of a number.
const DIGITS_MAX: usize = 15;
/// A spreadsheet's number of the day 1970-01-01.
const EPOCH_DAY: f64 = 25_569.0;
/// The days from 1900-03-01 to 9999-12-31. Spreadsheets disagree about earlier ones.
const DAYS: Range<f64> = 61.0..2_958_466.0;
const DAY_MICROS: f64 = 86_400e6;

pub struct Workbook {
    file: rust_xlsxwriter::Workbook,
    names: Vec<String>,
    rows: u32,
    date: Format,
    seconds: Format,
    millis: Format,
    text: Format,
}

impl Workbook {
    pub fn new(headings: &[Heading]) -> io::Result<Workbook> {
        let format = |pattern: &str| Format::new().set_num_format(pattern);
        let mut file = rust_xlsxwriter::Workbook::new();
        write_header(&mut file, headings).map_err(io::Error::other)?;
        Ok(Workbook {
            file,
            names: headings.iter().map(|heading| heading.name.clone()).collect(),
            rows: 0,
            date: format("yyyy-mm-dd"),
            seconds: format("yyyy-mm-dd hh:mm:ss"),
            millis: format("yyyy-mm-dd hh:mm:ss.000"),
            text: format("@"),
        })
    }

    pub fn row(&mut self, row: &[Value]) -> io::Result<()> {
        if self.rows == ROWS_MAX {
            let message = format!("a sheet holds at most {ROWS_MAX} rows; write CSV or Parquet");
            return Err(io::Error::other(message));
        }
        self.rows += 1;
        if row.iter().all(Value::is_null) {
            let sheet = self.file.worksheet_from_index(0).map_err(io::Error::other)?;
            sheet.write_formula(self.rows, 0, NULL_ROW_FORMULA).map_err(io::Error::other)?;
        }
        for (value, column) in row.iter().zip(0..) {
            self.write_cell(column, value).map_err(|error| {
                let name = &self.names[usize::from(column)];
                io::Error::other(format!("row {}, column `{name}`: {error}", self.rows))
            })?;
        }
        Ok(())
    }

    pub fn end(mut self, out: &mut (dyn Write + Send)) -> io::Result<()> {
        self.file.save_to_writer(out).map_err(|error| match error {
            XlsxError::IoError(error) => error,
            other => io::Error::other(other),
        })
    }

    fn write_cell(&mut self, column: u16, value: &Value) -> Result<(), XlsxError> {
        let sheet = self.file.worksheet_from_index(0)?;
        let time = match *value {
            Value::Date(days) => Some((f64::from(days), &self.date)),
            Value::Timestamp(at) if at.nanos == 0 && at.micros % 1_000 == 0 => {
                let format = if at.micros % 1_000_000 == 0 { &self.seconds } else { &self.millis };
                Some((at.micros as f64 / DAY_MICROS, format))
            }
            _ => None,
        };
        let time = time.filter(|(days, _)| DAYS.contains(&(days + EPOCH_DAY)));
        match (value, time, exact_number(value)) {
            (Value::Null, ..) => return Ok(()),
            (Value::String(text), ..) if text.is_empty() => {
                sheet.write_formula(self.rows, column, EMPTY_TEXT_FORMULA)
            }
            (Value::Bool(truth), ..) => sheet.write_boolean(self.rows, column, *truth),
            (_, Some((days, format)), _) => {
                sheet.write_number_with_format(self.rows, column, days + EPOCH_DAY, format)
            }
            (.., Some(number)) => sheet.write_number(self.rows, column, number),
            _ => sheet.write_string_with_format(self.rows, column, value.to_string(), &self.text),
        }
        .map(drop)
    }
}

/// Checks that an import would not skip a row as a repeated header.
pub fn check_is_no_header(row: &[Value], headings: &[Heading], number: u64) -> io::Result<()> {
    if !looks_like_header(row, headings) {
        return Ok(());
    }
    Err(io::Error::other(format!(
        "row {number}: a workbook cannot tell this row from its header\n\
         Hint: CSV, Parquet and JSON keep it"
    )))
}

/// Checks that a row needs no formula.
pub fn check_no_formula(row: &[Value], number: u64) -> io::Result<()> {
    let lost = if row.iter().any(|value| matches!(value, Value::String(text) if text.is_empty())) {
        "an empty text from NULL"
    } else if row.iter().all(Value::is_null) {
        "a row of NULLs from a gap"
    } else {
        return Ok(());
    };
    Err(io::Error::other(format!(
        "row {number}: without a formula, a workbook cannot tell {lost}\nHint: .parquet and .json \
         keep it; to allow the formula, redirect the query's output with --format xlsx, or use \
         GoogleSQL's COPY … (FORMAT xlsx)"
    )))
}

fn write_header(
    file: &mut rust_xlsxwriter::Workbook,
    headings: &[Heading],
) -> Result<(), XlsxError> {
    let sheet = file.add_worksheet_with_constant_memory()?.set_freeze_panes(1, 0)?;
    sheet.set_formula_result_default("");
    let bold = Format::new().set_bold().set_num_format("@");
    for (heading, column) in headings.iter().zip(0..) {
        // A spreadsheet shows only `#` for a time in a narrow column.
        let least = if heading.data_type == Type::Timestamp { 24 } else { 12 };
        sheet.set_column_width(column, (heading.name.len() + 2).clamp(least, 40) as f64)?;
        sheet.write_string_with_format(0, column, &heading.name, &bold)?;
    }
    Ok(())
}

/// Returns the value as a spreadsheet's number, if that keeps its digits.
fn exact_number(value: &Value) -> Option<f64> {
    let number: f64 = match value {
        Value::Float64(float) => *float,
        Value::Float32(_) => value.to_string().parse().ok()?,
        Value::Int64(_) | Value::Numeric(_) | Value::Decimal(_) => {
            let text = value.to_string();
            let exact = if text.contains('.') { text.trim_end_matches('0') } else { &text };
            let digits =
                exact.trim_start_matches(['-', '0', '.']).bytes().filter(u8::is_ascii_digit);
            let number: f64 = text.parse().ok()?;
            let count = digits.count();
            (count == 0 || count <= DIGITS_MAX && number.is_normal()).then_some(number)?
        }
        _ => return None,
    };
    number.is_finite().then_some(number)
}
