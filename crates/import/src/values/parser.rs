//! Converts cells to column values.
//!
//! A cell may use any notation that is unambiguous for its column's type, for example `3.0` for an
//! INT64, `yes` for a BOOL, and `20240131` for a DATE. An ambiguous cell is rejected, and the error
//! names the option that resolves the ambiguity. [`Value::parse`] parses cells in SQL notation.
//! Other notations are converted to it first, so SQL's rules apply to every value.

use super::cell_error::CellError;
use super::dates;
use super::numbers;
use crate::columns::Target;
use crate::options::{BytesForm, DateOrder, ValueFormat};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use sql::{Type, Value};

/// A cell in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cell<'c> {
    /// `null` in JSON.
    Null,
    /// An unquoted cell.
    Bare(&'c str),
    /// A JSON number or boolean. A point in it is always the decimal point.
    Word(&'c str),
    /// A quoted cell, or a JSON string.
    Quoted(&'c str),
    /// The source text of a JSON array or object.
    Nested(&'c str),
}

/// Converts a file's cells to values, according to the import options.
#[derive(Clone, Debug, Default)]
pub struct CellParser {
    nulls: Vec<String>,
    dates: Option<DateOrder>,
    decimal: Option<char>,
    truncate: bool,
}

impl CellParser {
    /// Creates a parser with the given options.
    pub fn new(value_format: &ValueFormat) -> CellParser {
        let nulls = if value_format.null.is_empty() {
            vec![String::new()]
        } else {
            value_format.null.clone()
        };
        let decimal = value_format.decimal.as_deref().and_then(|text| text.chars().next());
        CellParser {
            nulls,
            dates: value_format.date_format,
            decimal,
            truncate: value_format.truncate,
        }
    }

    /// Whether a cell is NULL in a column of type `data_type`. `null` in JSON is always NULL. An
    /// array or object in JSON is never NULL, and neither is a quoted cell in a STRING or BYTES
    /// column. Any other cell is NULL if --null lists its text. By default, --null lists only the
    /// empty string. An empty cell is also NULL if the column is not a STRING.
    pub fn is_null(&self, cell: Cell<'_>, data_type: Type) -> bool {
        let is_listed = |text: &str| self.nulls.iter().any(|null| null == text);
        match (cell, data_type) {
            (Cell::Null, _) => true,
            (Cell::Nested(_), _) => false,
            (Cell::Bare(text) | Cell::Word(text), Type::String(_)) => is_listed(text),
            (Cell::Quoted(_), Type::String(_) | Type::Bytes(_)) => false,
            (Cell::Bare(text) | Cell::Word(text) | Cell::Quoted(text), _) => {
                text.trim().is_empty() || is_listed(text.trim())
            }
        }
    }

    /// Converts a cell to a value for `column`. For a BYTES column, `bytes` gives the notation.
    ///
    /// # Errors
    /// Returns why the cell cannot be converted, and which option would help.
    pub fn read(&self, cell: Cell<'_>, column: &Target, bytes: BytesForm) -> Result<Value, String> {
        self.convert(cell, column, bytes).map_err(|error| error.to_string())
    }

    fn convert(
        &self,
        cell: Cell<'_>,
        column: &Target,
        bytes: BytesForm,
    ) -> Result<Value, CellError> {
        let text = match cell {
            _ if !self.is_null(cell, column.data_type) => match cell {
                Cell::Null => "",
                Cell::Bare(text) | Cell::Word(text) | Cell::Quoted(text) => text,
                Cell::Nested(text) => return read_nested(text, column),
            },
            _ if !column.not_null => return Ok(Value::Null),
            Cell::Null | Cell::Bare("") | Cell::Quoted("") => {
                return Err(CellError::new(
                    "is empty, which means NULL, but the column is NOT NULL",
                ));
            }
            Cell::Bare(text) | Cell::Word(text) | Cell::Quoted(text) | Cell::Nested(text) => {
                return Err(CellError::new(format!(
                    "'{text}' means NULL, but the column is NOT NULL"
                )));
            }
        };
        let decimal = if matches!(cell, Cell::Word(_)) { Some('.') } else { self.decimal };
        // Try SQL notation first, because it is unambiguous. Skip this step for numbers with a
        // decimal comma.
        let has_decimals =
            matches!(column.data_type, Type::Float64 | Type::Float32 | Type::Numeric);
        let is_plain = !(has_decimals && decimal == Some(','));
        if is_plain && let Ok(value) = Value::parse(text, &column.data_type) {
            return Ok(value);
        }
        let spelled = match column.data_type {
            Type::String(_) => return parse(text, text, column),
            Type::Bool => truth(text.trim()).map(str::to_owned),
            Type::Int64 => numbers::integer(text.trim(), decimal),
            Type::Float64 | Type::Float32 | Type::Numeric => numbers::plain(text.trim(), decimal),
            Type::Date => dates::date(text.trim(), self.dates),
            Type::Timestamp => dates::timestamp(text.trim(), self.dates, self.truncate),
            Type::Bytes(_) => return read_bytes(text.trim(), column, bytes),
            Type::Json | Type::Uuid | Type::Array(_) | Type::Struct => {
                return parse(text.trim(), text, column);
            }
        };
        let value = match spelled {
            Ok(spelled) => parse(&spelled, text, column),
            Err(CellError { reason, hint }) => {
                let reason =
                    format!("cannot read '{}' as {}: {reason}", shortened(text), column.data_type);
                Err(CellError { reason, hint })
            }
        };
        value.map_err(|error| {
            let may_be_null = !column.not_null && !text.contains(char::is_numeric);
            if may_be_null && error.hint.is_none() {
                error.with_hint(format!("read it as NULL with --null '{}'", text.trim()))
            } else {
                error
            }
        })
    }
}

/// Converts an array or object from a JSON file.
fn read_nested(text: &str, column: &Target) -> Result<Value, CellError> {
    match column.data_type {
        Type::Json | Type::Array(_) => parse(text, text, column),
        other => Err(CellError::new(format!(
            "is an array or an object, which a column of type {} cannot store",
            sql::kind_name(&other)
        ))),
    }
}

/// Parses `spelled`, which is the cell in SQL notation. Error messages show `text`, which is the
/// cell as it appears in the file.
fn parse(spelled: &str, text: &str, column: &Target) -> Result<Value, CellError> {
    Value::parse(spelled, &column.data_type).map_err(|error| {
        let reason =
            error.message.replace(&format!("'{spelled}'"), &format!("'{}'", shortened(text)));
        CellError { reason, hint: error.hint }
    })
}

/// Returns the start of a cell, for use in messages.
pub fn shortened(text: &str) -> String {
    match text.char_indices().nth(40) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

fn truth(text: &str) -> Result<&str, CellError> {
    match &text.to_lowercase()[..] {
        "true" | "t" | "yes" | "y" | "on" | "1" | "1.0" => Ok("true"),
        "false" | "f" | "no" | "n" | "off" | "0" | "0.0" => Ok("false"),
        _ => Err(CellError::new("expected true or false, t or f, yes or no, 1 or 0")),
    }
}

fn read_bytes(text: &str, column: &Target, form: BytesForm) -> Result<Value, CellError> {
    let (bytes, name) = match form {
        BytesForm::Literal => return parse(text, text, column),
        BytesForm::Base64 => (BASE64.decode(text).ok(), "base64"),
        BytesForm::Hex => (from_hex(text), "hexadecimal"),
    };
    let bytes = bytes.ok_or_else(|| {
        CellError::new(format!("'{}' is not {name}", shortened(text)))
            .with_hint("choose another notation with --bytes")
    })?;
    Value::Bytes(bytes).coerce(&column.data_type).map_err(|error| CellError::new(error.message))
}

/// The digits after `\x` or `0x`, if the text has such a prefix.
pub fn marked_hex(text: &str) -> Option<&str> {
    text.strip_prefix("\\x").or_else(|| text.strip_prefix("0x")).or_else(|| text.strip_prefix("0X"))
}

/// Decodes hexadecimal digits.
pub fn from_hex(text: &str) -> Option<Vec<u8>> {
    hex::decode(marked_hex(text).unwrap_or(text)).ok()
}

/// Whether `text` is valid padded base64.
pub fn is_base64(text: &str) -> bool {
    BASE64.decode(text).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::columns::tests::columns;

    fn read(data_type: &str, text: &str, value_format: &ValueFormat, bytes: BytesForm) -> String {
        let column = columns(&format!("c {data_type}")).targets.remove(0);
        let cell = match text.strip_prefix('"').and_then(|text| text.strip_suffix('"')) {
            Some(quoted) => Cell::Quoted(quoted),
            None => Cell::Bare(text),
        };
        match CellParser::new(value_format).read(cell, &column, bytes) {
            Ok(value) => value.to_string(),
            Err(message) => message.replace('\n', " "),
        }
    }

    #[test]
    fn unambiguous_values_are_read() {
        let table: &[(&str, &[(&str, &str)])] = &[
            (
                "BOOL",
                &[("t", "true"), ("No", "false"), ("1", "true"), ("0", "false"), ("", "NULL")],
            ),
            (
                "INT64",
                &[("3.0", "3"), (" 7 ", "7"), ("+5", "5"), ("1.2e1", "12"), ("\"\"", "NULL")],
            ),
            ("FLOAT64", &[("1e2", "100"), ("NaN", "NaN"), ("1,234.5", "1234.5"), ("-0", "-0")]),
            ("DATE", &[("20170429", "2017-04-29"), ("31/12/2024", "2024-12-31")]),
            (
                "TIMESTAMP",
                &[
                    ("2024-03-01T10:00:00+0100", "2024-03-01T09:00:00.000000Z"),
                    ("2024-03-01 10:00:00.000000000+00:00", "2024-03-01T10:00:00.000000Z"),
                ],
            ),
            ("STRING", &[("", "NULL"), ("\"\"", ""), (" a ", " a "), ("NULL", "NULL")]),
            ("BYTES", &[("", "NULL"), ("b'a\\x00'", "b'a\\x00'")]),
            ("FLOAT32", &[("0.10", "0.1"), ("1,234.5", "1234.5")]),
            ("NUMERIC", &[("12.50", "12.5"), ("1,234.5", "1234.5"), (" 7 ", "7"), ("", "NULL")]),
            ("JSON", &[("{\"b\": 1, \"a\": 2}", "{\"a\":2,\"b\":1}"), ("\"5\"", "5")]),
            (
                "UUID",
                &[("F47AC10B58CC4372A5670E02B2C3D479", "f47ac10b-58cc-4372-a567-0e02b2c3d479")],
            ),
            ("ARRAY<INT64>", &[("[1, null]", "[1,null]"), ("\"[]\"", "[]"), ("", "NULL")]),
        ];
        for (data_type, cells) in table {
            for (text, expected) in *cells {
                let found = read(data_type, text, &ValueFormat::default(), BytesForm::Literal);
                assert_eq!(found, *expected, "{text} as {data_type}");
            }
        }
        let bytes = |text, form| read("BYTES", text, &ValueFormat::default(), form);
        assert_eq!(bytes("aGk=", BytesForm::Base64), "b'hi'");
        assert_eq!(bytes("\\x6869", BytesForm::Hex), "b'hi'");
        assert_eq!(bytes("\"\"", BytesForm::Hex), "b''");
    }

    #[test]
    fn ambiguous_values_are_refused_with_a_hint() {
        let table: &[(&str, &str, &str)] = &[
            ("BOOL", "2", "yes or no"),
            ("INT64", "x", "cannot read 'x' as INT64"),
            ("FLOAT64", "n/a", "--null 'n/a'"),
            ("INT64", "3.5", "cannot read '3.5' as INT64"),
            ("DATE", "03/04/2024", "--date-format"),
            ("FLOAT64", "12,5", "--decimal"),
            ("TIMESTAMP", "2024-03-01 10:00:00.000000001", "--truncate"),
            ("BYTES", "hi", "cannot read 'hi' as BYTES"),
            ("NUMERIC", "0.0000000001", "at most 9 digits"),
            ("NUMERIC", "12,5", "--decimal"),
            ("JSON", "{a:1}", "expected a name in double quotes"),
            ("ARRAY<INT64>", "1,2", "write an array as JSON"),
            ("INT64 NOT NULL", "", "NOT NULL"),
        ];
        for (data_type, text, expected) in table {
            let found = read(data_type, text, &ValueFormat::default(), BytesForm::Literal);
            assert!(found.contains(expected), "{text} as {data_type}: no {expected} in {found}");
        }
    }

    #[test]
    fn digits_of_other_scripts_are_not_offered_as_null() {
        let found = read("FLOAT64", "１２．５", &ValueFormat::default(), BytesForm::Literal);
        assert!(found.starts_with("cannot read") && !found.contains("--null"), "{found}");
    }

    #[test]
    fn several_texts_can_stand_for_null() {
        let value_format =
            ValueFormat { null: vec!["NA".into(), "-".into()], ..ValueFormat::default() };
        let read = |data_type, text| read(data_type, text, &value_format, BytesForm::Literal);
        for (data_type, text) in [("INT64", "NA"), ("INT64", "-"), ("INT64", ""), ("STRING", "-")] {
            assert_eq!(read(data_type, text), "NULL", "{text} as {data_type}");
        }
        assert_eq!(read("STRING", "\"NA\""), "NA");
        assert_eq!(read("STRING", ""), "");
    }
}
