//! Timestamps with nanoseconds.
//!
//! [`Value`] is frozen, and its `Timestamp` has microseconds. A time between two microseconds is
//! therefore a STRUCT with two reserved fields. All other times stay plain, so each has one form.

use super::text::parse_timestamp;
use super::values::unreadable;
use super::{Element, Field, Struct, Type, Value};
use crate::error::Result;
use std::sync::{Arc, LazyLock};

/// No statement can name a field like this.
const MICROS: &str = "$micros";

static FIELDS: LazyLock<Arc<[Field]>> = LazyLock::new(|| {
    [Field::new(MICROS, Type::Timestamp), Field::new("$nanos", Type::Int64)].into()
});

impl Value {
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

    /// Like [`parse`](Self::parse), but a TIMESTAMP may have nine digits after the point.
    ///
    /// # Errors
    /// The text is no value of the type.
    #[doc(hidden)]
    pub fn parse_exact(text: &str, expected: &Type) -> Result<Value> {
        match expected {
            Type::Timestamp => {
                let (micros, nanos) =
                    parse_timestamp(text).ok_or_else(|| unreadable(text, expected))?;
                Ok(Value::timestamp_with_nanos(micros, nanos))
            }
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
}
