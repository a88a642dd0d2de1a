//! Deserializes rows with `serde`.
//!
//! Numbers, strings, arrays and JSON map to the corresponding `serde` types. Dates, times, NUMERIC
//! and UUID become strings, which is the form that `chrono`, `bigdecimal` and `uuid` expect.

use serde::de::value::{Error, MapDeserializer, SeqDeserializer};
use serde::de::{Deserializer, IntoDeserializer, Visitor};
use serde::forward_to_deserialize_any;
use sql::Value;

/// Returns a row as a map from column names to values.
pub fn of_record<'r>(
    columns: &'r [String],
    values: &'r [Value],
) -> impl Deserializer<'r, Error = Error> {
    MapDeserializer::new(columns.iter().map(String::as_str).zip(values.iter().map(Cell)))
}

/// A single value in a row.
#[derive(Clone, Copy)]
struct Cell<'r>(&'r Value);

impl<'r> IntoDeserializer<'r, Error> for Cell<'r> {
    type Deserializer = Cell<'r>;

    fn into_deserializer(self) -> Cell<'r> {
        self
    }
}

impl<'de> Deserializer<'de> for Cell<'de> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Value::Null => visitor.visit_unit(),
            Value::Bool(value) => visitor.visit_bool(*value),
            Value::Int64(value) => visitor.visit_i64(*value),
            Value::Float64(value) => visitor.visit_f64(*value),
            Value::Float32(value) => visitor.visit_f32(*value),
            Value::String(text) => visitor.visit_borrowed_str(text),
            Value::Bytes(bytes) => visitor.visit_borrowed_bytes(bytes),
            Value::Array(elements) => {
                SeqDeserializer::new(elements.iter().map(Cell)).deserialize_any(visitor)
            }
            Value::Struct(of) => {
                let fields = of.iter().map(|(name, value)| (name, Cell(value)));
                MapDeserializer::new(fields).deserialize_any(visitor)
            }
            Value::Json(text) => {
                let document: serde_json::Value = serde_json::from_str(text).map_err(own)?;
                document.deserialize_any(visitor).map_err(own)
            }
            text @ (Value::Date(_)
            | Value::Timestamp(_)
            | Value::Time(_)
            | Value::Interval(_)
            | Value::Numeric(_)
            | Value::Decimal(_)
            | Value::Uuid(_)) => visitor.visit_string(text.to_string()),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.0.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    /// Presents a BYTES value as a sequence of numbers, because `Vec<u8>` deserializes from a
    /// sequence.
    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Value::Bytes(bytes) => {
                SeqDeserializer::<_, Error>::new(bytes.iter().copied()).deserialize_any(visitor)
            }
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    /// Reads an enum. A JSON document can hold any variant. Any other value is treated as the name
    /// of a unit variant.
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self.0 {
            Value::Json(text) => {
                let document: serde_json::Value = serde_json::from_str(text).map_err(own)?;
                document.deserialize_enum(name, variants, visitor).map_err(own)
            }
            other => visitor.visit_enum(other.to_string().into_deserializer()),
        }
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit
        unit_struct tuple tuple_struct map struct identifier ignored_any
    }
}

fn own(error: serde_json::Error) -> Error {
    serde::de::Error::custom(error)
}
