//! Converts cells to column values.
//!
//! A cell may use any notation that is unambiguous in its column, for example `3.0` for an INT64,
//! `yes` for a BOOL, and `20240131` for a DATE. An ambiguous cell is rejected, and the error names
//! the option that decides. Other notations are converted to SQL notation, which [`Value::parse`]
//! reads, so SQL's rules apply to every value.

use super::bytes;
use super::dates::{self, Moment};
use super::error::CellError;
use super::numbers::{self, DECIMAL, Kept, Notation, Number};
use super::survey::Survey;
use crate::file::cells::{Cell, Kind, null_option, shortened};
use crate::file::rows::{Input, Remarks};
use crate::options::{JsonStrings, ValueFormat};
use sql::{Type, Value};
use std::cell::OnceCell;

/// The texts that other programs write for a missing value, and the errors of spreadsheets.
#[rustfmt::skip]
pub const USUAL_NULLS: [&str; 15] = [
    "NA", "N/A", "n/a", "#N/A", "NULL", "null", "\\N",
    "#DIV/0!", "#VALUE!", "#REF!", "#NAME?", "#NUM!", "#NULL!", "#SPILL!", "#CALC!",
];

/// Converts a file's cells to values, according to the import options.
pub struct CellParser {
    input: Input,
    remarks: Remarks,
    survey: OnceCell<Result<Survey, String>>,
}

/// Whether a cell is NULL in a column of type `data_type`.
///
/// A quoted cell is never NULL in a STRING or BYTES column. Any other cell is NULL if --null lists
/// its text; by default, --null lists only the empty string. An empty cell is also NULL if the
/// column is not a STRING. Python writes `NaN` into JSON for a missing value of any type.
pub fn is_null(cell: Cell<'_>, data_type: Type, options: &ValueFormat) -> bool {
    let is_listed = |text: &str| match &options.null[..] {
        [] => text.is_empty(),
        listed => listed.iter().any(|null| null == text),
    };
    match (cell.kind, data_type) {
        (Kind::Null, _) => true,
        (Kind::Nested | Kind::Bytes, _) => false,
        (Kind::Word, wanted)
            if cell.text == "NaN" && !matches!(wanted, Type::Float64 | Type::Float32) =>
        {
            true
        }
        (Kind::Bare | Kind::Word | Kind::Decimal, Type::String(_)) => is_listed(cell.text),
        (Kind::Quoted | Kind::Text, Type::String(_) | Type::Bytes(_)) => false,
        _ => {
            let text = cell.text.trim();
            text.is_empty()
                || is_listed(text)
                || options.is_for_new_table
                    && USUAL_NULLS.contains(&text)
                    && (cell.kind, data_type) != (Kind::Text, Type::Json)
        }
    }
}

impl CellParser {
    pub fn new(input: &Input, remarks: Remarks) -> CellParser {
        CellParser { input: input.clone(), remarks, survey: OnceCell::new() }
    }

    fn options(&self) -> &ValueFormat {
        &self.input.format.value_format
    }

    fn survey(&self) -> Result<&Survey, CellError> {
        let survey = || {
            let survey =
                Survey::of(&self.input, |cell, wanted| is_null(cell, wanted, self.options()))?;
            let remarks = survey.remarks(&self.input.columns.targets);
            remarks.for_each(|(text, line)| self.remarks.add_once(text, line));
            Ok(survey)
        };
        self.survey.get_or_init(survey).as_ref().map_err(CellError::new)
    }

    /// Reads the commonest cell, which needs none of the questions of [`read`](Self::read).
    #[inline]
    pub fn plain_integer(&self, cell: Cell<'_>, column: usize) -> Option<i64> {
        let is_plain = cell.kind == Kind::Bare
            && matches!(self.input.columns.targets[column].data_type, Type::Int64)
            && !self.options().null.iter().any(|null| null == cell.text);
        if is_plain { cell.text.parse().ok() } else { None }
    }

    /// Converts a cell to a value for the column at position `column`.
    ///
    /// # Errors
    /// Returns why the cell cannot be converted, and which option would help.
    pub fn read(&self, cell: Cell<'_>, column: usize) -> Result<Value, String> {
        let value = self.convert(cell, column)?;
        if is_cut(&value, cell.text) && !self.options().truncate {
            let (text, value) = (shortened(cell.text), shortened(&value.to_string()));
            return Err(format!("'{text}' would become {value}\nHint: --truncate allows that"));
        }
        Ok(value)
    }

    fn convert(&self, cell: Cell<'_>, column: usize) -> Result<Value, String> {
        let target = &self.input.columns.targets[column];
        let data_type = target.data_type;
        let text = cell.text;
        if let Some(number) = self.plain_integer(cell, column) {
            return Ok(Value::Int64(number));
        }
        if (cell.kind, data_type) == (Kind::Bare, Type::String(None))
            && !is_null(cell, data_type, self.options())
        {
            return Ok(text.into());
        }
        if (cell.kind, data_type) == (Kind::Text, Type::Json)
            && !self.has_documents(column).map_err(|error| error.to_string())?
        {
            return Ok(Value::Json(sql::json::Json::String(text.to_owned()).to_string()));
        }
        if is_null(cell, data_type, self.options()) {
            return match (target.not_null, text) {
                (false, _) => Ok(Value::Null),
                (true, "") => Err("is empty, which means NULL, but the column is NOT NULL".into()),
                (true, _) => Err(format!("'{text}' means NULL, but the column is NOT NULL")),
            };
        }
        if self.options().keeps_digits
            && data_type == Type::Float64
            && text.parse::<f64>().is_ok()
            && Kept::of(text) == Kept::Part
        {
            return Err(format!(
                "another file makes the column FLOAT64, which would round {text}\nHint: read each \
                 file alone"
            ));
        }
        if self.may_be_sql(cell, data_type)
            && let Ok(value) = target.dialect.read(text, &data_type)
            && (!has_nanos(&value) || (target.has_nanos && !self.options().truncate))
        {
            return Ok(value);
        }
        let value = match self.spell(cell, column, data_type) {
            Ok(spelled) => parse(&spelled, text, data_type),
            Err(CellError { reason, hint }) => {
                let reason = format!("cannot read '{}' as {data_type}: {reason}", shortened(text));
                Err(CellError { reason, hint })
            }
        };
        value.map_err(|error| {
            let is_word = !text.contains(char::is_numeric) && cell.kind != Kind::Nested;
            let is_text = matches!(data_type, Type::String(_) | Type::Bytes(_));
            if is_word && !is_text && !target.not_null && error.hint.is_none() {
                error
                    .with_hint(format!("read it as NULL with {}", null_option(text.trim())))
                    .to_string()
            } else {
                error.to_string()
            }
        })
    }

    /// Whether SQL notation has the same meaning in this column as in every other.
    fn may_be_sql(&self, cell: Cell<'_>, data_type: Type) -> bool {
        match (cell.kind, data_type) {
            (Kind::Nested, _) => matches!(data_type, Type::Json | Type::Array(_)),
            (Kind::Bytes, _) => matches!(data_type, Type::Bytes(_)),
            (Kind::Word | Kind::Decimal, _) => true,
            (_, Type::Float64 | Type::Float32 | Type::Numeric) => {
                match self.options().decimal.as_deref() {
                    Some(decimal) => decimal == "." || !cell.text.contains('.'),
                    None => !numbers::may_group(cell.text),
                }
            }
            _ => true,
        }
    }

    /// Spells a cell in SQL notation.
    fn spell(&self, cell: Cell<'_>, column: usize, data_type: Type) -> Result<String, CellError> {
        let text = cell.text.trim();
        match (cell.kind, data_type) {
            (Kind::Nested | Kind::Word, Type::Json) => {
                Ok(numbers::with_shortest_floats(text).unwrap_or_else(|| text.to_owned()))
            }
            (_, Type::Json | Type::Array(_) | Type::Interval | Type::TokenList | Type::Struct) => {
                Ok(text.to_owned())
            }
            (Kind::Nested, Type::String(_)) if self.options().is_for_new_table => {
                Ok(text.to_owned())
            }
            (Kind::Nested, _) => Err(CellError::new("it is an array or an object")),
            (Kind::Bytes, Type::Bytes(_)) => Ok(text.to_owned()),
            (Kind::Bytes, _) => match Value::parse(text, &Type::Bytes(None)) {
                Ok(Value::Bytes(bytes)) => String::from_utf8(bytes).ok(),
                _ => None,
            }
            .ok_or_else(|| CellError::new("the bytes are not UTF-8")),
            (_, Type::String(_)) => Ok(cell.text.to_owned()),
            (_, Type::Uuid | Type::Time) => Ok(text.to_owned()),
            (_, Type::Bool) => truth(text).map(str::to_owned),
            (_, Type::Int64 | Type::Float64 | Type::Float32 | Type::Numeric | Type::Decimal) => {
                self.number(cell, column, data_type)
            }
            (_, Type::Date | Type::Timestamp) => self.moment(text, column, data_type),
            (_, Type::Bytes(_)) if text.is_empty() => Ok("b''".into()),
            (_, Type::Bytes(_)) => {
                let form = self.options().bytes.map_or_else(|| self.survey()?.bytes(column), Ok)?;
                bytes::literal(text, form)
            }
        }
    }

    fn number(&self, cell: Cell<'_>, column: usize, data_type: Type) -> Result<String, CellError> {
        let text = cell.text.trim();
        let number = Number::of(text);
        let is_whole = data_type == Type::Int64;
        let given = self.options().decimal.as_deref().and_then(|text| text.chars().next());
        let notation = number.notation();
        let decimal = match (cell.kind, given, notation) {
            (Kind::Word | Kind::Decimal, ..) | (_, None, None | Some(Notation::Point)) => '.',
            (_, Some(given), _) => given,
            (_, None, Some(_)) => self.survey()?.decimal(column, number, is_whole)?,
        };
        let Some(plain) = number.plain(decimal) else {
            return match notation {
                Some(_) => Err(CellError::new(format!("the decimal separator is `{decimal}`"))
                    .with_hint(DECIMAL)),
                None if is_whole => Err(CellError::new("expected a whole number")),
                // SQL has words for some floats, such as `inf`.
                None => Ok(text.replace('\u{2212}', "-")),
            };
        };
        if number.unit.is_some() {
            self.survey()?.check_units(column)?;
        }
        match (cell.kind, data_type) {
            (_, Type::Int64) => numbers::integer(&plain).map_err(|error| match notation {
                Some(Notation::Comma | Notation::Either) if given.is_none() => {
                    error.with_hint(DECIMAL)
                }
                _ => error,
            }),
            (Kind::Word, Type::Numeric) => Ok(numbers::without_float_noise(text).unwrap_or(plain)),
            _ => Ok(plain),
        }
    }

    fn moment(&self, text: &str, column: usize, data_type: Type) -> Result<String, CellError> {
        let ValueFormat { date_format, years_from, epoch, truncate, .. } = *self.options();
        let is_compact_date = data_type == Type::Date && text.len() == 8;
        let since =
            epoch.filter(|_| !is_compact_date).and_then(|unit| dates::since_epoch(text, unit));
        let moment = Moment::of(since.as_deref().unwrap_or(text))?;
        let order = match date_format {
            None if moment.needs_order()
                && dates::ORDERS.iter().any(|order| moment.fits(*order)) =>
            {
                Some(self.survey()?.date_order(column, moment)?)
            }
            given => given,
        };
        if data_type == Type::Date {
            moment.date(order, years_from)
        } else {
            moment.timestamp(order, years_from, truncate)
        }
    }

    fn has_documents(&self, column: usize) -> Result<bool, CellError> {
        match self.options().json_strings {
            Some(given) => Ok(given == JsonStrings::Documents),
            None => Ok(self.survey()?.has_documents(column)),
        }
    }
}

/// Whether a value lacks a part of the text from which it was read.
fn is_cut(value: &Value, text: &str) -> bool {
    match value {
        Value::Time(_) => text.split_once('.').is_some_and(|(_, fraction)| {
            fraction.bytes().take_while(u8::is_ascii_digit).skip(6).any(|digit| digit != b'0')
        }),
        // An object keeps only one of the members that share a name.
        Value::Json(kept) => kept.starts_with(['{', '[']) && members(kept) < members(text),
        _ => numbers::is_lost_in(value, text),
    }
}

/// Counts the members of all objects in a valid document.
fn members(document: &str) -> usize {
    let (mut bytes, mut is_quoted, mut count) = (document.bytes(), false, 0);
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => is_quoted = !is_quoted,
            b':' if !is_quoted => count += 1,
            _ => {}
        }
    }
    count
}

fn has_nanos(value: &Value) -> bool {
    value.timestamp().is_some_and(|at| at.nanos != 0)
        || matches!(value, Value::Array(elements) if elements.iter().any(has_nanos))
}

/// Parses `spelled`, which is the cell in SQL notation. Error messages show `text`, which is the
/// cell as it appears in the file.
fn parse(spelled: &str, text: &str, data_type: Type) -> Result<Value, CellError> {
    Value::parse(spelled, &data_type).map_err(|error| {
        let reason =
            error.message().replace(&format!("'{spelled}'"), &format!("'{}'", shortened(text)));
        CellError { reason, hint: error.hint().map(str::to_owned) }
    })
}

pub fn truth(text: &str) -> Result<&'static str, CellError> {
    match &text.to_lowercase()[..] {
        "true" | "t" | "yes" | "y" | "on" | "1" | "1.0" => Ok("true"),
        "false" | "f" | "no" | "n" | "off" | "0" | "0.0" => Ok("false"),
        _ => Err(CellError::new("expected true or false, t or f, yes or no, 1 or 0")),
    }
}
