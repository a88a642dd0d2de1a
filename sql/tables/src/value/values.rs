//! Column values, and their conversion to a column's type.

use super::json::{Json, Numbers};
use super::numeric::{self, Digits};
use super::structs::Struct;
use super::text::{
    parse_array, parse_bytes, parse_date, parse_float, parse_time, parse_timestamp, parse_uuid,
};
use super::types::{Element, Type, kind_name};
use super::{Decimal, Interval, Timestamp};
use crate::error::{Code, Error, Result};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A column value.
///
/// Equality compares the stored form: `NaN` equals `NaN`, and `-0.0` differs from `0.0`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Value {
    /// The absence of a value.
    Null,
    /// See [`Type::Bool`].
    Bool(bool),
    /// See [`Type::Int64`].
    Int64(i64),
    /// See [`Type::Float64`].
    Float64(f64),
    /// See [`Type::String`].
    String(String),
    /// See [`Type::Bytes`].
    Bytes(Vec<u8>),
    /// Days since 1970-01-01.
    Date(i32),
    /// See [`Type::Timestamp`].
    Timestamp(Timestamp),
    /// See [`Type::Float32`].
    Float32(f32),
    /// The number in units of 10⁻⁹, with at most 38 digits ([`numeric`]).
    Numeric(i128),
    /// The normalised text of a document ([`json`](super::json)).
    Json(String),
    /// See [`Type::Uuid`].
    Uuid([u8; 16]),
    /// The array elements. They all have the same non-ARRAY type, or are NULL.
    Array(Vec<Value>),
    /// See [`Type::Interval`].
    Interval(Interval),
    /// See [`Type::Decimal`].
    Decimal(Arc<Decimal>),
    /// Microseconds since midnight, up to 24 hours.
    Time(i64),
    /// See [`Type::Struct`]. Such values are never stored.
    #[serde(skip)]
    Struct(Box<Struct>),
}

/// A row, with one value for each requested column, in order.
pub type Row = Vec<Value>;

impl PartialEq for Value {
    fn eq(&self, other: &Value) -> bool {
        match (self, other) {
            (Value::Null, Value::Null) => true,
            (Value::Bool(a), Value::Bool(b)) => a == b,
            (Value::Int64(a), Value::Int64(b)) => a == b,
            (Value::Float64(a), Value::Float64(b)) => {
                a.to_bits() == b.to_bits() || (a.is_nan() && b.is_nan())
            }
            (Value::String(a), Value::String(b)) => a == b,
            (Value::Bytes(a), Value::Bytes(b)) => a == b,
            (Value::Date(a), Value::Date(b)) => a == b,
            (Value::Timestamp(a), Value::Timestamp(b)) => a == b,
            (Value::Float32(a), Value::Float32(b)) => {
                a.to_bits() == b.to_bits() || (a.is_nan() && b.is_nan())
            }
            (Value::Numeric(a), Value::Numeric(b)) => a == b,
            (Value::Json(a), Value::Json(b)) => a == b,
            (Value::Uuid(a), Value::Uuid(b)) => a == b,
            (Value::Array(a), Value::Array(b)) => a == b,
            (Value::Interval(a), Value::Interval(b)) => a == b,
            (Value::Decimal(a), Value::Decimal(b)) => a == b,
            (Value::Time(a), Value::Time(b)) => a == b,
            (Value::Struct(a), Value::Struct(b)) => a == b,
            _ => false,
        }
    }
}

impl Eq for Value {}

impl Value {
    /// A placeholder for columns with `allow_commit_timestamp`. It is replaced by the commit
    /// timestamp.
    pub const PENDING_COMMIT_TIMESTAMP: Value = Value::from_micros(i64::MAX);

    /// The TIMESTAMP that is a number of microseconds after the start of 1970.
    pub const fn from_micros(micros: i64) -> Value {
        Value::Timestamp(Timestamp::from_micros(micros))
    }

    /// A TIMESTAMP from the microseconds since 1970, and 0 to 999 nanoseconds after them.
    pub fn timestamp_with_nanos(micros: i64, nanos: u16) -> Value {
        Value::Timestamp(Timestamp { micros, nanos: nanos.min(999) })
    }

    /// Returns the time, if the value is a TIMESTAMP.
    pub fn timestamp(&self) -> Option<Timestamp> {
        if let Value::Timestamp(at) = self { Some(*at) } else { None }
    }

    /// Rounds all timestamps in the value down to microseconds.
    pub fn cut_to_micros(&mut self) {
        match self {
            Value::Timestamp(at) => at.nanos = 0,
            Value::Array(values) => values.iter_mut().for_each(Value::cut_to_micros),
            Value::Struct(parts) => parts.values.iter_mut().for_each(Value::cut_to_micros),
            _ => {}
        }
    }

    /// Whether the value is NULL.
    pub fn is_null(&self) -> bool {
        matches!(self, Value::Null)
    }

    /// Returns the type without a length, or `None` for NULL. An array that is empty or contains
    /// only NULLs is treated as an array of INT64.
    pub fn type_of(&self) -> Option<Type> {
        Some(match self {
            Value::Null => return None,
            Value::Bool(_) => Type::Bool,
            Value::Int64(_) => Type::Int64,
            Value::Float64(_) => Type::Float64,
            Value::String(_) => Type::String(None),
            Value::Bytes(_) => Type::Bytes(None),
            Value::Date(_) => Type::Date,
            Value::Timestamp(_) => Type::Timestamp,
            Value::Float32(_) => Type::Float32,
            Value::Numeric(_) => Type::Numeric,
            Value::Json(_) => Type::Json,
            Value::Uuid(_) => Type::Uuid,
            Value::Array(elements) => {
                let element = elements.iter().find_map(|value| value.type_of()?.as_element());
                Type::Array(element.unwrap_or(Element::Int64))
            }
            Value::Interval(_) => Type::Interval,
            Value::Decimal(_) => Type::Decimal,
            Value::Time(_) => Type::Time,
            Value::Struct(_) => Type::Struct,
        })
    }

    /// Parses a value from a string. Does not guess or truncate, and rounds only floats.
    ///
    /// # Errors
    /// `Type` if the string is not a valid value of the type, or `OutOfRange` if the value is too
    /// long.
    pub fn parse(text: &str, expected: &Type) -> Result<Value> {
        let refuse = || unreadable(text, expected);
        let value = match expected {
            Type::Bool if text.eq_ignore_ascii_case("true") => Value::Bool(true),
            Type::Bool if text.eq_ignore_ascii_case("false") => Value::Bool(false),
            Type::Bool => return Err(refuse()),
            Type::Int64 => Value::Int64(text.parse().map_err(|_| refuse())?),
            Type::Float64 => Value::Float64(parse_float(text).ok_or_else(refuse)?),
            Type::String(_) => Value::String(text.to_owned()),
            Type::Bytes(_) | Type::TokenList => Value::Bytes(parse_bytes(text).ok_or_else(refuse)?),
            Type::Date => Value::Date(parse_date(text).ok_or_else(refuse)?),
            Type::Timestamp => {
                let (micros, nanos) = parse_timestamp(text).ok_or_else(refuse)?;
                if nanos != 0 {
                    return Err(refuse()
                        .with_hint("a timestamp has at most six digits after the decimal point"));
                }
                Value::from_micros(micros)
            }
            Type::Float32 => Value::Float32(parse_float(text).ok_or_else(refuse)?),
            Type::Numeric => Value::Numeric(numeric::parse(text, Digits::Exact).map_err(
                |why| match why.hint() {
                    Some(hint) => refuse().with_hint(hint),
                    None => refuse(),
                },
            )?),
            Type::Json => {
                let json = Json::parse(text, Numbers::Exact);
                Value::Json(json.map_err(|why| refuse().with_hint(why))?.to_string())
            }
            Type::Uuid => Value::Uuid(parse_uuid(text).ok_or_else(refuse)?),
            Type::Array(element) => {
                let elements = parse_array(text, &Type::from(*element));
                Value::Array(elements.ok_or_else(|| {
                    refuse().with_hint("write an array as JSON: [1,2] or [\"a\",null]")
                })??)
            }
            Type::Decimal => Decimal::parse(text)?.into(),
            Type::Time => Value::Time(parse_time(text).ok_or_else(refuse)?),
            Type::Interval | Type::Struct => return Err(refuse()),
        };
        value.check_length(expected)?;
        Ok(value)
    }

    /// Like [`parse`](Self::parse), but a TIMESTAMP may have nine digits after the point, and an
    /// INTERVAL is read too.
    ///
    /// # Errors
    /// The text is no value of the type.
    pub fn parse_exact(text: &str, expected: &Type) -> Result<Value> {
        match expected {
            Type::Timestamp => {
                let (micros, nanos) =
                    parse_timestamp(text).ok_or_else(|| unreadable(text, expected))?;
                Ok(Value::Timestamp(Timestamp { micros, nanos }))
            }
            Type::Interval => Interval::parse(text).map(Value::Interval),
            Type::Array(Element::Timestamp) => {
                Value::parse(text, &Type::Array(Element::String(None)))?.read_times()
            }
            _ => Value::parse(text, expected),
        }
    }

    /// Reads a string, or the strings of an array, as exact timestamps.
    pub(crate) fn read_times(self) -> Result<Value> {
        match self {
            Value::String(text) => Value::parse_exact(&text, &Type::Timestamp),
            Value::Array(values) => {
                values.into_iter().map(Value::read_times).collect::<Result<_>>().map(Value::Array)
            }
            other => Ok(other),
        }
    }

    /// Converts a value to a column's type, and checks its length. INT64 converts to the other
    /// numeric types, NUMERIC and FLOAT32 to FLOAT64, STRING to DATE, TIMESTAMP and UUID, and
    /// INTERVAL to STRING. A decimal number converts to NUMERIC only if no digit is lost. Array
    /// elements convert in the same way.
    ///
    /// # Errors
    /// `Type`, `OutOfRange`.
    pub fn coerce(self, expected: &Type) -> Result<Value> {
        let value = match (self, expected) {
            (Value::Null, _) => return Ok(Value::Null),
            (Value::Int64(int), Type::Float64) => Value::Float64(int as f64),
            (Value::Int64(int), Type::Float32) => Value::Float32(int as f32),
            (Value::Int64(int), Type::Numeric) => Value::Numeric(numeric::from_int(int)),
            (Value::Interval(interval), Type::String(_)) => Value::String(interval.to_string()),
            (Value::Float32(float), Type::Float64) => Value::Float64(float.into()),
            (Value::Numeric(units), Type::Float64) => Value::Float64(numeric::to_float(units)),
            (Value::Int64(int), Type::Decimal) => Decimal::from(i128::from(int)).into(),
            (Value::Numeric(units), Type::Decimal) => {
                Value::parse(&numeric::text(units), expected)?
            }
            (Value::Decimal(number), Type::Numeric) => Value::parse(&number.to_string(), expected)?,
            (Value::Decimal(number), Type::Float64) => Value::parse(&number.to_string(), expected)?,
            (Value::String(text), Type::Interval) => Value::parse_exact(&text, expected)?,
            (
                Value::String(text),
                Type::Date | Type::Timestamp | Type::Uuid | Type::Decimal | Type::Time,
            ) => Value::parse(&text, expected)?,
            (Value::Array(elements), Type::Array(element)) => {
                let element = Type::from(*element);
                let elements = elements.into_iter().map(|value| value.coerce(&element));
                return elements.collect::<Result<Vec<Value>>>().map(Value::Array);
            }
            (value, _) => value,
        };
        match value.type_of() {
            Some(found) if found.same_kind(expected) => {}
            Some(found) => {
                return Err(Error::type_error(format!(
                    "a value of type {} cannot be stored as {}",
                    kind_name(&found),
                    kind_name(expected)
                )));
            }
            None => {}
        }
        value.check_length(expected)?;
        Ok(value)
    }

    /// Converts a value that was stored before its column changed between STRING and BYTES. Bytes
    /// that are not valid UTF-8 stay BYTES.
    #[must_use]
    pub fn recoded(self, expected: &Type) -> Value {
        match (self, expected) {
            (Value::String(text), Type::Bytes(_)) => Value::Bytes(text.into_bytes()),
            (Value::Bytes(bytes), Type::String(_)) => match String::from_utf8(bytes) {
                Ok(text) => Value::String(text),
                Err(error) => Value::Bytes(error.into_bytes()),
            },
            (
                Value::Array(elements),
                Type::Array(of @ (Element::String(_) | Element::Bytes(_))),
            ) => Value::Array(
                elements.into_iter().map(|value| value.recoded(&(*of).into())).collect(),
            ),
            (value, _) => value,
        }
    }

    fn check_length(&self, expected: &Type) -> Result<()> {
        let (length, max, unit) = match (self, expected) {
            // A string never has more characters than bytes, so count characters only if the byte
            // length exceeds the limit.
            (Value::String(text), Type::String(Some(max))) if text.len() > *max as usize => {
                (text.chars().count(), *max, "characters")
            }
            (Value::Bytes(bytes), Type::Bytes(Some(max))) => (bytes.len(), *max, "bytes"),
            _ => return Ok(()),
        };
        if length > max as usize {
            return Err(Error::new(
                Code::ValueTooLong,
                format!("a value of {length} {unit} is too long for {expected}"),
            ));
        }
        Ok(())
    }
}

/// The error for a string that cannot be parsed as the given type.
pub(super) fn unreadable(text: &str, expected: &Type) -> Error {
    let mut shown: String = text.chars().take(40).collect();
    if shown.len() < text.len() {
        shown.push('…');
    }
    Error::new(Code::InvalidLiteral, format!("cannot read '{shown}' as {}", kind_name(expected)))
}

macro_rules! value_from {
    ($($from:ty => $variant:ident),*) => {$(
        impl From<$from> for Value {
            fn from(value: $from) -> Value {
                Value::$variant(value.into())
            }
        }
    )*};
}

value_from!(bool => Bool, i64 => Int64, i32 => Int64, f64 => Float64, f32 => Float32, &str => String, String => String, Vec<u8> => Bytes, Timestamp => Timestamp, Decimal => Decimal);

impl From<truetime::Timestamp> for Value {
    fn from(at: truetime::Timestamp) -> Value {
        Value::from_micros(i64::try_from(at.micros()).unwrap_or(i64::MAX))
    }
}

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Value {
        value.map_or(Value::Null, Into::into)
    }
}
