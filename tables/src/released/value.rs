//! The values of columns and of results.

use crate::convert::{FromLive, Release, ToLive};
use crate::{Element, Error, Field, Result, Type};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;
use std::sync::LazyLock;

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
    /// Microseconds since 1970-01-01T00:00:00Z.
    Timestamp(i64),
    /// See [`Type::Float32`].
    Float32(f32),
    /// The number in units of 10⁻⁹, with at most 38 digits ([`numeric`](crate::numeric)).
    Numeric(i128),
    /// The normalised text of a document ([`json`](crate::json)).
    Json(String),
    /// See [`Type::Uuid`].
    Uuid([u8; 16]),
    /// The array elements. They all have the same non-ARRAY type, or are NULL.
    Array(Vec<Value>),
    /// See [`Type::Struct`]. Such values are never stored.
    #[serde(skip)]
    Struct(Box<Struct>),
}

/// A row, with one value for each requested column, in order.
pub type Row = Vec<Value>;

/// A STRUCT value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Struct {
    /// The names and types of the fields.
    pub fields: Arc<[Field]>,
    /// The value of each field, in the same order.
    pub values: Vec<Value>,
}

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
            (Value::Struct(a), Value::Struct(b)) => a == b,
            _ => false,
        }
    }
}

impl Eq for Value {}

/// A time between two microseconds is a STRUCT with two fields. No statement can name the first.
const MICROS: &str = "$micros";

static FIELDS: LazyLock<Arc<[Field]>> = LazyLock::new(|| {
    [Field::new(MICROS, Type::Timestamp), Field::new("$nanos", Type::Int64)].into()
});

impl Value {
    /// A placeholder for columns with `allow_commit_timestamp`. It is replaced by the commit
    /// timestamp.
    pub const PENDING_COMMIT_TIMESTAMP: Value = Value::Timestamp(i64::MAX);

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
            Value::Struct(_) if self.has_nanos() => Type::Timestamp,
            Value::Struct(_) => Type::Struct,
        })
    }

    /// A TIMESTAMP from the microseconds since 1970, and 0 to 999 nanoseconds after them.
    pub fn timestamp_with_nanos(micros: i64, nanos: u16) -> Value {
        if nanos == 0 {
            return Value::Timestamp(micros);
        }
        let values = vec![Value::Timestamp(micros), Value::Int64(nanos.min(999).into())];
        Struct { fields: FIELDS.clone(), values }.into()
    }

    /// The inverse of [`timestamp_with_nanos`](Self::timestamp_with_nanos). Returns `None` if the
    /// value is no TIMESTAMP.
    pub fn micros_and_nanos(&self) -> Option<(i64, u16)> {
        match self {
            Value::Timestamp(micros) => Some((*micros, 0)),
            Value::Struct(of) => match of.values[..] {
                [Value::Timestamp(micros), Value::Int64(nanos @ 1..=999)]
                    if of.fields.first().is_some_and(|field| field.name == MICROS) =>
                {
                    Some((micros, nanos as u16))
                }
                _ => None,
            },
            _ => None,
        }
    }

    /// Whether the value is a TIMESTAMP between two microseconds.
    #[doc(hidden)]
    pub fn has_nanos(&self) -> bool {
        matches!(self, Value::Struct(_)) && self.micros_and_nanos().is_some()
    }

    /// Rounds all timestamps in the value down to microseconds.
    #[doc(hidden)]
    pub fn drop_nanos(&mut self) {
        match (self.micros_and_nanos(), &mut *self) {
            (Some((micros, _)), _) => *self = Value::Timestamp(micros),
            (_, Value::Array(values)) => values.iter_mut().for_each(Value::drop_nanos),
            (_, Value::Struct(of)) => of.values.iter_mut().for_each(Value::drop_nanos),
            _ => {}
        }
    }

    /// Parses a value from a string.
    pub fn parse(text: &str, expected: &Type) -> Result<Value> {
        live::Value::parse(text, &expected.to_live()).release()
    }

    /// Converts a value to a column's type, and checks its length.
    pub fn coerce(self, expected: &Type) -> Result<Value> {
        self.to_live().coerce(&expected.to_live()).release()
    }

    /// Converts a value that was stored before its column changed between STRING and BYTES. Bytes
    /// that are not valid UTF-8 stay BYTES.
    #[must_use]
    pub fn recoded(self, expected: &Type) -> Value {
        self.to_live().recoded(&expected.to_live()).release()
    }
}

impl Struct {
    /// Creates a STRUCT from values. Its fields have no names, and each has the type of its value.
    pub fn unnamed(values: Vec<Value>) -> Struct {
        let fields_of = |value: &Value| match value {
            Value::Struct(of) if !value.has_nanos() => Some(of.fields.clone()),
            _ => None,
        };
        let field = |value: &Value| {
            let fields = match value {
                Value::Array(elements) => elements.iter().find_map(fields_of),
                other => fields_of(other),
            };
            let data_type = value.type_of().unwrap_or(Type::Int64);
            Field { fields: fields.unwrap_or_default(), ..Field::new("", data_type) }
        };
        Struct { fields: values.iter().map(field).collect(), values }
    }

    /// Returns the field names and values.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&str, &Value)> {
        self.fields.iter().map(|field| &field.name[..]).zip(&self.values)
    }
}

impl From<Struct> for Value {
    fn from(of: Struct) -> Value {
        Value::Struct(Box::new(of))
    }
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

value_from!(bool => Bool, i64 => Int64, i32 => Int64, f64 => Float64, f32 => Float32, &str => String, String => String, Vec<u8> => Bytes);

impl From<truetime::Timestamp> for Value {
    fn from(at: truetime::Timestamp) -> Value {
        Value::Timestamp(i64::try_from(at.micros()).unwrap_or(i64::MAX))
    }
}

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Value {
        value.map_or(Value::Null, Into::into)
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_live().fmt(f)
    }
}

impl ToLive for Value {
    type Live = live::Value;
    fn to_live(&self) -> live::Value {
        match self {
            Value::Null => live::Value::Null,
            Value::Bool(value) => live::Value::Bool(*value),
            Value::Int64(value) => live::Value::Int64(*value),
            Value::Float64(value) => live::Value::Float64(*value),
            Value::Date(value) => live::Value::Date(*value),
            Value::Timestamp(value) => live::Value::from_micros(*value),
            Value::Float32(value) => live::Value::Float32(*value),
            Value::Numeric(value) => live::Value::Numeric(*value),
            Value::Uuid(value) => live::Value::Uuid(*value),
            Value::String(value) => live::Value::String(value.clone()),
            Value::Bytes(value) => live::Value::Bytes(value.clone()),
            Value::Json(value) => live::Value::Json(value.clone()),
            Value::Array(elements) => live::Value::Array(elements.to_live()),
            Value::Struct(parts) => match self.micros_and_nanos() {
                Some((micros, nanos)) => live::Timestamp { micros, nanos }.into(),
                None => {
                    let fields = parts.fields.to_live().into();
                    live::Struct { fields, values: parts.values.to_live() }.into()
                }
            },
        }
    }
}

impl FromLive<live::Value> for Value {
    fn from_live(live: live::Value) -> Value {
        match live {
            live::Value::Null => Value::Null,
            live::Value::Bool(value) => Value::Bool(value),
            live::Value::Int64(value) => Value::Int64(value),
            live::Value::Float64(value) => Value::Float64(value),
            live::Value::Date(value) => Value::Date(value),
            live::Value::Timestamp(at) => Value::timestamp_with_nanos(at.micros, at.nanos),
            live::Value::Interval(_) | live::Value::Decimal(_) | live::Value::Time(_) => {
                Value::String(live.to_string())
            }
            live::Value::Float32(value) => Value::Float32(value),
            live::Value::Numeric(value) => Value::Numeric(value),
            live::Value::Uuid(value) => Value::Uuid(value),
            live::Value::String(value) => Value::String(value),
            live::Value::Bytes(value) => Value::Bytes(value),
            live::Value::Json(value) => Value::Json(value),
            live::Value::Array(elements) => Value::Array(elements.release()),
            live::Value::Struct(parts) => {
                let fields = parts.fields.iter().cloned().map(Field::from_live).collect();
                Struct { fields, values: parts.values.release() }.into()
            }
        }
    }
}

/// Lets `change` work on the live form of a value, and stores the result even if it fails.
pub(crate) fn in_place<T: ToLive + FromLive<T::Live>>(
    value: &mut T,
    change: impl FnOnce(&mut T::Live) -> Result<(), Error>,
) -> Result<()> {
    let mut live = value.to_live();
    let changed = change(&mut live);
    *value = live.release();
    Ok(changed?)
}

/// Like [`in_place`], for several rows at once.
pub(crate) fn rows_in_place(
    rows: &mut [Row],
    change: impl FnOnce(&mut [live::Row]) -> Result<(), Error>,
) -> Result<()> {
    let mut live = rows.to_live();
    let changed = change(&mut live);
    store(rows, live);
    Ok(changed?)
}

pub(crate) fn store(rows: &mut [Row], live: Vec<live::Row>) {
    rows.iter_mut().zip(live).for_each(|(row, live)| *row = live.release());
}

impl From<&Value> for live::json::Json {
    fn from(value: &Value) -> Self {
        Self::from(&value.to_live())
    }
}
