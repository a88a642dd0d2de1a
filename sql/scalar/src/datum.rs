//! The values of expressions, and their conversion to and from stored values.

use crate::functions::legacy::arrow::nested_text;
use crate::postgres::Fixed;
use crate::types::{Type, describe};
use crate::{Interval, Timestamp};
use smol_str::SmolStr;
use std::fmt;
use std::sync::Arc;
use tables::encoding::row::Cell;
use tables::postgres::BaseType;
use tables::postgres::Decimal;
use tables::{Struct, Value};

/// A value while a statement runs. A clone never allocates. The variants mean the same as those of
/// [`Value`].
///
/// `==` compares representations. [`order`](crate::order) compares as SQL does.
#[derive(Clone, Debug, Default, PartialEq)]
#[allow(missing_docs, reason = "`Value` explains them")]
pub enum Datum {
    #[default]
    Null,
    Bool(bool),
    Int64(i64),
    Float32(f32),
    Float64(f64),
    Numeric(i128),
    Date(i32),
    Timestamp(Timestamp),
    Interval(Interval),
    Uuid([u8; 16]),
    Time(i64),
    /// A `numeric` that fits. `Decimal` holds only the others.
    Fixed {
        units: i128,
        scale: u16,
    },
    // The variants that own memory come last, so that one comparison drops any other.
    String(SmolStr),
    Json(SmolStr),
    Bytes(Arc<[u8]>),
    Decimal(Arc<Decimal>),
    Array(Arc<[Datum]>),
    /// An array of FLOAT32 without NULL. A scan gives this form to a column that only distances read.
    Floats(Arc<[f32]>),
    /// The values of the fields. Their names are in the [`Type`].
    Struct(Arc<[Datum]>),
}

impl Datum {
    /// The placeholder for the commit timestamp. A statement may write it, but not read it (C3).
    pub const PENDING_COMMIT_TIMESTAMP: Datum = Datum::from_micros(i64::MAX);

    /// The TIMESTAMP that is a number of microseconds after the start of 1970.
    pub const fn from_micros(micros: i64) -> Datum {
        Datum::Timestamp(Timestamp::from_micros(micros))
    }

    /// An array of FLOAT32, in the form that every function reads.
    pub fn of_floats(floats: &[f32]) -> Datum {
        Datum::Array(floats.iter().copied().map(Datum::Float32).collect())
    }

    /// Whether the value is NULL.
    pub fn is_null(&self) -> bool {
        matches!(self, Datum::Null)
    }

    /// Whether the value is TRUE, as a condition demands.
    pub fn is_true(&self) -> bool {
        matches!(self, Datum::Bool(true))
    }

    /// Whether the value is a float that is not a number.
    pub fn is_nan(&self) -> bool {
        match self {
            Datum::Float32(float) => float.is_nan(),
            Datum::Float64(float) => float.is_nan(),
            _ => false,
        }
    }

    /// The memory that the value holds, in bytes. Shared parts count in full.
    #[inline]
    pub fn size(&self) -> usize {
        size_of::<Datum>()
            + match self {
                Datum::String(text) | Datum::Json(text) if text.is_heap_allocated() => text.len(),
                Datum::Bytes(bytes) => bytes.len(),
                Datum::Floats(floats) => size_of_val(&**floats),
                Datum::Decimal(number) => size_of::<Decimal>() + number.size(),
                Datum::Array(parts) | Datum::Struct(parts) => size_of_parts(parts),
                _ => 0,
            }
    }

    /// Converts a value of the type `of`, which supplies the names of fields.
    pub fn to_value(&self, of: &Type) -> Value {
        match self {
            Datum::Null => Value::Null,
            Datum::Bool(value) => Value::Bool(*value),
            Datum::Int64(int) => Value::Int64(*int),
            Datum::Float32(float) => Value::Float32(*float),
            Datum::Float64(float) => Value::Float64(*float),
            Datum::Numeric(units) => Value::Numeric(*units),
            Datum::String(text) => Value::String(text.as_str().to_owned()),
            Datum::Bytes(bytes) => Value::Bytes(bytes.to_vec()),
            Datum::Date(days) => Value::Date(*days),
            Datum::Timestamp(at) => Value::Timestamp(*at),
            Datum::Interval(interval) => Value::Interval(*interval),
            Datum::Json(text) => Value::Json(text.as_str().to_owned()),
            Datum::Uuid(bytes) => Value::Uuid(*bytes),
            Datum::Time(micros) => Value::Time(*micros),
            Datum::Fixed { .. } => {
                Fixed::of(self).map_or(Value::Null, |of| Decimal::from(of).into())
            }
            Datum::Decimal(number) => Value::Decimal(number.clone()),
            Datum::Array(elements) => {
                let of = of.element().unwrap_or(of);
                let element = |element: &Datum| match element.to_value(of) {
                    Value::Array(_) if of.base() != Some(BaseType::Vector) => {
                        Value::String(nested_text(element))
                    }
                    value => value,
                };
                Value::Array(elements.iter().map(element).collect())
            }
            Datum::Floats(floats) => {
                Value::Array(floats.iter().copied().map(Value::Float32).collect())
            }
            Datum::Struct(values) => match of {
                Type::Struct(fields) => {
                    let values = values.iter().zip(fields.iter());
                    let values = values.map(|(value, field)| value.to_value(&field.of));
                    Struct { fields: describe(fields), values: values.collect() }.into()
                }
                _ => {
                    Struct::unnamed(values.iter().map(|value| value.to_value(of)).collect()).into()
                }
            },
        }
    }
}

/// The recursion is in a function of its own, so that [`Datum::size`] can be inlined.
#[inline(never)]
fn size_of_parts(parts: &[Datum]) -> usize {
    parts.iter().map(Datum::size).sum()
}

impl From<&Value> for Datum {
    fn from(value: &Value) -> Datum {
        match value {
            Value::Null => Datum::Null,
            Value::Bool(value) => Datum::Bool(*value),
            Value::Int64(int) => Datum::Int64(*int),
            Value::Float32(float) => Datum::Float32(*float),
            Value::Float64(float) => Datum::Float64(*float),
            Value::Numeric(units) => Datum::Numeric(*units),
            Value::String(text) => Datum::String(text.into()),
            Value::Bytes(bytes) => Datum::Bytes(bytes[..].into()),
            Value::Date(days) => Datum::Date(*days),
            Value::Timestamp(at) => Datum::Timestamp(*at),
            Value::Interval(interval) => Datum::Interval(*interval),
            Value::Json(text) => Datum::Json(text.into()),
            Value::Uuid(bytes) => Datum::Uuid(*bytes),
            Value::Time(micros) => Datum::Time(*micros),
            Value::Decimal(number) => number.into(),
            Value::Array(elements) => Datum::Array(elements.iter().map(Datum::from).collect()),
            Value::Struct(of) => Datum::Struct(of.values.iter().map(Datum::from).collect()),
        }
    }
}

impl From<Cell<'_>> for Datum {
    fn from(cell: Cell<'_>) -> Datum {
        match cell {
            Cell::Int64(int) => Datum::Int64(int),
            Cell::String(text) => Datum::String(text.into()),
            Cell::Json(text) => Datum::Json(text.into()),
            Cell::Bytes(bytes) => Datum::Bytes(bytes.into()),
            Cell::Decimal(stored) if let Some(number) = Fixed::decode(stored) => number.into(),
            Cell::Array(elements) => Datum::Array(elements.iter().map(Datum::from).collect()),
            other => Datum::from(&other.to_value()),
        }
    }
}

macro_rules! datum_from {
    ($($from:ty => $variant:ident),*) => {$(
        impl From<$from> for Datum {
            fn from(value: $from) -> Datum {
                Datum::$variant(value.into())
            }
        }
    )*};
}

datum_from!(bool => Bool, i64 => Int64, f32 => Float32, f64 => Float64, &str => String, String => String,
    &[u8] => Bytes, Vec<u8> => Bytes, Vec<Datum> => Array, Interval => Interval, Timestamp => Timestamp);

impl<T: Into<Datum>> From<Option<T>> for Datum {
    fn from(value: Option<T>) -> Datum {
        value.map_or(Datum::Null, Into::into)
    }
}

/// Shows a value as results and messages do.
impl fmt::Display for Datum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_value(&Type::Int64).fmt(f)
    }
}
