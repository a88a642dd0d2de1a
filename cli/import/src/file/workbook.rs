//! Writes a sheet of an Excel workbook as CSV, so that headers and titles follow the same rules.
//! Only numbers and booleans are unquoted.

use super::document::unreadable;
use crate::options::Format;
use calamine::{
    DataRef, ExcelDateTime, ExcelDateTimeType, Reader, SheetType, SheetVisible, Xlsx, XlsxError,
};
use chrono::{NaiveDate, NaiveTime, TimeDelta};
use command::output::{EMPTY_TEXT_FORMULA, NULL_ROW_FORMULA};
use std::fs::File;
use std::io::{BufReader, BufWriter, Write};
use std::ops::Range;

/// The number of rows and of columns that a sheet can have.
const SHEET_SIZE: (u32, u32) = (1 << 20, 1 << 14);

/// From here on, a float cannot hold every whole number.
const EXACT_BELOW: f64 = (1_u64 << 53) as f64;
/// The serial numbers of the years 1 to 9999.
const SERIALS: Range<f64> = -693_593.0..2_958_466.0;
/// The serial number of 1904-01-01, from which some workbooks count instead.
const SERIAL_OF_1904: f64 = 1_462.0;

/// Notes have at most this many lines.
const NOTE_LINES_MAX: usize = 20;

/// The line for a row of NULLs that an export has marked. An empty line is only a gap.
pub const NULL_ROW: &str = "null";

/// A sheet as CSV.
pub struct Sheet {
    pub text: File,
    /// The most cells in a row.
    pub width: usize,
    /// False for a title or a few sentences.
    pub holds_table: bool,
}

pub struct Workbook {
    file: Xlsx<BufReader<File>>,
    /// The names of the visible worksheets.
    sheets: Vec<String>,
}

impl Workbook {
    pub fn open(file: File) -> Result<Workbook, String> {
        let file: Xlsx<_> = Xlsx::new(BufReader::new(file)).map_err(|error| {
            format!(
                "is a zip archive, but not an Excel workbook: {error}\n\
                 Hint: save a spreadsheet as .xlsx; extract the files of other archives"
            )
        })?;
        let visible = file.sheets_metadata().iter().filter(|sheet| {
            sheet.typ == SheetType::WorkSheet && sheet.visible == SheetVisible::Visible
        });
        let sheets = visible.map(|sheet| sheet.name.clone()).collect();
        Ok(Workbook { file, sheets })
    }

    /// Returns the sheet with the `requested` name, or else all visible sheets.
    pub fn choose(&self, requested: Option<&str>) -> Result<Vec<String>, String> {
        let Some(requested) = requested else { return Ok(self.sheets.clone()) };
        let all = self.file.sheet_names();
        match all.iter().find(|name| name.to_lowercase() == requested.to_lowercase()) {
            Some(name) => Ok(vec![name.clone()]),
            None => Err(format!("has no sheet {requested}; it has {}", all.join(", "))),
        }
    }

    /// Names a sheet, and the sheets that are left out.
    pub fn describe(&self, name: &str) -> String {
        let others: Vec<&str> =
            self.sheets.iter().map(String::as_str).filter(|other| *other != name).collect();
        if others.is_empty() {
            format!("sheet {name}")
        } else {
            format!("sheet {name} (--sheet reads another: {})", others.join(", "))
        }
    }

    /// Writes a sheet to a temporary file. Returns `None` if the sheet has no values.
    pub fn csv(&mut self, name: &str, format: &Format) -> Result<Option<Sheet>, String> {
        let damaged = |error: XlsxError| format!("sheet {name} cannot be read: {error}");
        let mut cells = self.file.worksheet_cells_reader(name).map_err(damaged)?;
        let mut out = BufWriter::new(tempfile::tempfile().map_err(unreadable)?);
        let mut last: Option<(u32, u32)> = None;
        let (mut width, mut words, mut has_pair) = (0, Vec::new(), false);
        while let Some(cell) = cells.next_cell_with_formula().map_err(damaged)? {
            let (row, column) = cell.pos;
            // Programs write a missing value as an empty text too, so only these formulas count.
            let marked = match cell.formula.as_deref() {
                Some(EMPTY_TEXT_FORMULA) => Some(EMPTY_TEXT_FORMULA.to_owned()),
                Some(NULL_ROW_FORMULA) if column == 0 => Some(NULL_ROW.to_owned()),
                _ => None,
            };
            if let (DataRef::Empty, Some(formula), None) = (&cell.value, &cell.formula, &marked)
                && u64::from(row) >= format.skip_lines
                && !format.omit_lines.contains(&(u64::from(row) + 1))
            {
                return Err(format!(
                    "sheet {name}, row {}: the formula ={formula} has no stored result\n\
                     Hint: open the workbook in a spreadsheet, and save it; --omit-lines leaves a row out",
                    u64::from(row) + 1
                ));
            }
            let Some(text) = marked.or_else(|| spelled(&cell.value)) else { continue };
            if last >= Some((row, column)) || row >= SHEET_SIZE.0 || column >= SHEET_SIZE.1 {
                return Err(format!("sheet {name} cannot be read: a cell has an invalid position"));
            }
            has_pair |= last.is_some_and(|(last_row, _)| last_row == row);
            if words.len() <= NOTE_LINES_MAX {
                words.push(text.split_whitespace().count());
            }
            let (last_row, last_column) = last.replace((row, column)).unwrap_or((0, 0));
            width = width.max(column as usize + 1);
            let commas = if row == last_row { column - last_column } else { column };
            let gap = "\n".repeat((row - last_row) as usize) + &",".repeat(commas as usize);
            write!(out, "{gap}{text}").map_err(unreadable)?;
        }
        writeln!(out).map_err(unreadable)?;
        let text = out.into_inner().map_err(|error| unreadable(error.into_error()))?;
        Ok(last.map(|_| Sheet { text, width, holds_table: has_pair || !is_note(&words) }))
    }
}

/// Whether lines with these numbers of words are a title or sentences, and not a column.
fn is_note(words: &[usize]) -> bool {
    let with = |least: usize| words.iter().filter(|count| **count >= least).count();
    let lines = words.len();
    lines == 1 || lines <= NOTE_LINES_MAX && (with(3) == lines || 2 * with(4) >= lines)
}

/// Spells a cell for CSV. Returns `None` if it is empty.
fn spelled(value: &DataRef<'_>) -> Option<String> {
    let text = match value {
        DataRef::Empty => return None,
        DataRef::Int(number) => return Some(number.to_string()),
        // The exponent shows that the last digits of such a number are unknown.
        DataRef::Float(number) if number.abs() >= EXACT_BELOW => {
            return Some(format!("{number:e}"));
        }
        DataRef::Float(number) => return Some(number.to_string()),
        DataRef::Bool(truth) => return Some(truth.to_string()),
        DataRef::SharedString(text) => (*text).to_owned(),
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => {
            text.clone()
        }
        DataRef::DateTime(time) if !SERIALS.contains(&usual_serial(time)) => {
            return spelled(&DataRef::Float(time.as_f64()));
        }
        // Workbooks count from 1904 so that they can have negative hours.
        DataRef::DateTime(time)
            if time.is_datetime() && time.as_f64() <= -1.0 && !is_1904(time) =>
        {
            early_text(time)?
        }
        DataRef::DateTime(time) => time_text(time),
        DataRef::Error(error) => error.to_string(),
    };
    (!text.is_empty()).then(|| format!("\"{}\"", text.replace('"', "\"\"")))
}

/// Spells a date, a date with a time, or a number of hours.
fn time_text(time: &ExcelDateTime) -> String {
    if time.is_duration() || time.as_f64() < 1.0 {
        let sign = if time.as_f64() < 0.0 { "-" } else { "" };
        let millis = (time.as_f64().abs() * 86_400_000.0).round() as u64;
        let (hours, minute, second) =
            (millis / 3_600_000, millis / 60_000 % 60, millis / 1_000 % 60);
        return format!("{sign}{hours:02}:{minute:02}:{second:02}{}", fraction(millis % 1_000));
    }
    let (year, month, day, hour, minute, second, millis) = time.to_ymd_hms_milli();
    let date = format!("{year:04}-{month:02}-{day:02}");
    match (hour, minute, second, millis) {
        (0, 0, 0, 0) => date,
        _ => format!("{date} {hour:02}:{minute:02}:{second:02}{}", fraction(millis.into())),
    }
}

fn is_1904(time: &ExcelDateTime) -> bool {
    *time == ExcelDateTime::new(time.as_f64(), ExcelDateTimeType::DateTime, true)
}

fn usual_serial(time: &ExcelDateTime) -> f64 {
    time.as_f64() + if is_1904(time) { SERIAL_OF_1904 } else { 0.0 }
}

/// Spells a time before the workbook's first day. The library has no such dates.
fn early_text(time: &ExcelDateTime) -> Option<String> {
    let at = NaiveDate::from_ymd_opt(1899, 12, 30)?.and_time(NaiveTime::MIN)
        + TimeDelta::milliseconds((time.as_f64() * 86_400_000.0).round() as i64);
    Some(if at.time() == NaiveTime::MIN { at.date().to_string() } else { at.to_string() })
}

/// The digits after the seconds. A workbook has no smaller unit than milliseconds.
fn fraction(millis: u64) -> String {
    if millis == 0 { String::new() } else { format!(".{millis:03}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_beyond_a_spreadsheets_range_keeps_its_value() {
        for (serial, is_1904, text) in [
            (-18_201.0, false, "\"1850-03-01\""),
            (-1.5, false, "\"1899-12-28 12:00:00\""),
            (-1.5, true, "\"-36:00:00\""),
            (2_958_000.0, true, "2958000"),
            (20_240_131.0, false, "20240131"),
        ] {
            let time = ExcelDateTime::new(serial, ExcelDateTimeType::DateTime, is_1904);
            assert_eq!(spelled(&DataRef::DateTime(time)).as_deref(), Some(text));
        }
    }
}
