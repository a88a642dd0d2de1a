//! Column types and their names.

use crate::{Error, Result};
use std::fmt;
use std::mem::discriminant;
use std::str::FromStr;

/// The type of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Type {
    /// `true` or `false`.
    Bool,
    /// 64-bit signed integer.
    Int64,
    /// IEEE double.
    Float64,
    /// Unicode text with the given maximum length in characters. `None` means `STRING(MAX)`.
    String(Option<u32>),
    /// A byte string with the given maximum length. `None` means `BYTES(MAX)`.
    Bytes(Option<u32>),
    /// A calendar day, 0001-01-01 to 9999-12-31.
    Date,
    /// A point in time in the years 1 to 9999. A column keeps nanoseconds or microseconds.
    Timestamp,
    /// IEEE single.
    Float32,
    /// A decimal number with 29 digits before the point and 9 after it.
    Numeric,
    /// A JSON document.
    Json,
    /// 16 bytes, written in hexadecimal.
    Uuid,
    /// A list of values of one type, which may include NULLs.
    Array(Element),
    /// A length of time. Only columns of PostgreSQL's dialect have this type and the next two.
    Interval,
    /// A decimal number of any size, with its scale.
    Decimal,
    /// A time of day, in microseconds.
    Time,
    /// The tokens of a text, for search. Its values are `Value::Bytes`, and no result has them.
    TokenList,
    /// Values with named fields ([`Struct`](super::Struct)). No column has this type.
    Struct,
}

/// An array's element type, which can be any type except ARRAY.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Element {
    /// See [`Type::Bool`].
    Bool,
    /// See [`Type::Int64`].
    Int64,
    /// See [`Type::Float64`].
    Float64,
    /// See [`Type::String`].
    String(Option<u32>),
    /// See [`Type::Bytes`].
    Bytes(Option<u32>),
    /// See [`Type::Date`].
    Date,
    /// See [`Type::Timestamp`].
    Timestamp,
    /// See [`Type::Float32`].
    Float32,
    /// See [`Type::Numeric`].
    Numeric,
    /// See [`Type::Json`].
    Json,
    /// See [`Type::Uuid`].
    Uuid,
    /// See [`Type::Interval`].
    Interval,
    /// See [`Type::Decimal`].
    Decimal,
    /// See [`Type::Time`].
    Time,
    /// See [`Type::TokenList`].
    TokenList,
    /// See [`Type::Struct`].
    Struct,
}

impl From<Element> for Type {
    fn from(element: Element) -> Type {
        match element {
            Element::Bool => Type::Bool,
            Element::Int64 => Type::Int64,
            Element::Float64 => Type::Float64,
            Element::String(length) => Type::String(length),
            Element::Bytes(length) => Type::Bytes(length),
            Element::Date => Type::Date,
            Element::Timestamp => Type::Timestamp,
            Element::Float32 => Type::Float32,
            Element::Numeric => Type::Numeric,
            Element::Json => Type::Json,
            Element::Uuid => Type::Uuid,
            Element::Interval => Type::Interval,
            Element::Decimal => Type::Decimal,
            Element::Time => Type::Time,
            Element::TokenList => Type::TokenList,
            Element::Struct => Type::Struct,
        }
    }
}

impl Type {
    /// Whether two types have the same values, except for their lengths.
    pub fn same_kind(&self, other: &Type) -> bool {
        match (&self.stored(), &other.stored()) {
            (Type::Array(one), Type::Array(other)) => discriminant(one) == discriminant(other),
            (one, other) => discriminant(one) == discriminant(other),
        }
    }

    /// Converts the type to an array element type. Returns `None` if the type is itself an array.
    pub fn as_element(&self) -> Option<Element> {
        Some(match *self {
            Type::Bool => Element::Bool,
            Type::Int64 => Element::Int64,
            Type::Float64 => Element::Float64,
            Type::String(length) => Element::String(length),
            Type::Bytes(length) => Element::Bytes(length),
            Type::Date => Element::Date,
            Type::Timestamp => Element::Timestamp,
            Type::Float32 => Element::Float32,
            Type::Numeric => Element::Numeric,
            Type::Json => Element::Json,
            Type::Uuid => Element::Uuid,
            Type::Interval => Element::Interval,
            Type::Decimal => Element::Decimal,
            Type::Time => Element::Time,
            Type::TokenList => Element::TokenList,
            Type::Struct => Element::Struct,
            Type::Array(_) => return None,
        })
    }

    /// Whether this is `TOKENLIST`, or an array of it.
    pub fn has_tokens(&self) -> bool {
        matches!(self, Type::TokenList | Type::Array(Element::TokenList))
    }

    /// The type whose encoding the values have.
    pub fn stored(&self) -> Type {
        match self {
            Type::TokenList => Type::Bytes(None),
            Type::Array(Element::TokenList) => Type::Array(Element::Bytes(None)),
            other => *other,
        }
    }

    /// Whether the values can be sorted, so that columns of this type can be part of a key.
    pub fn has_order(&self) -> bool {
        !matches!(self, Type::Json | Type::Array(_) | Type::Struct)
    }
}

impl FromStr for Type {
    type Err = Error;

    /// Parses the format that `Display` writes.
    fn from_str(text: &str) -> Result<Type> {
        let unknown = || Error::unsupported(format!("type {text} does not exist"));
        let length = |text: &str| match text {
            "MAX" => Ok(None),
            digits => digits.parse().map(Some).map_err(|_| unknown()),
        };
        if let Some(element) = text.strip_prefix("ARRAY<").and_then(|rest| rest.strip_suffix('>')) {
            let element: Type = element.parse()?;
            return element.as_element().map(Type::Array).ok_or_else(unknown);
        }
        Ok(match text.strip_suffix(')').and_then(|text| text.split_once('(')) {
            Some(("STRING", text)) => Type::String(length(text)?),
            Some(("BYTES", text)) => Type::Bytes(length(text)?),
            Some(_) => return Err(unknown()),
            None => match text {
                "BOOL" => Type::Bool,
                "INT64" => Type::Int64,
                "FLOAT64" => Type::Float64,
                "DATE" => Type::Date,
                "TIMESTAMP" => Type::Timestamp,
                "FLOAT32" => Type::Float32,
                "NUMERIC" => Type::Numeric,
                "JSON" => Type::Json,
                "UUID" => Type::Uuid,
                _ => return Err(unknown()),
            },
        })
    }
}

/// Serializes types as strings in records.
pub(crate) mod type_text {
    use super::Type;
    use serde::de::{Deserialize, Deserializer, Error};
    use serde::ser::Serializer;

    pub fn serialize<S: Serializer>(data_type: &Type, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(&data_type.stored())
    }

    pub fn deserialize<'d, D: Deserializer<'d>>(from: D) -> Result<Type, D::Error> {
        // `FromStr` reads only the types of GoogleSQL's columns.
        match &String::deserialize(from)?[..] {
            "STRUCT" => Ok(Type::Struct),
            "ARRAY<STRUCT>" => Ok(Type::Array(super::Element::Struct)),
            "DECIMAL" => Ok(Type::Decimal),
            "ARRAY<DECIMAL>" => Ok(Type::Array(super::Element::Decimal)),
            "TIME" => Ok(Type::Time),
            "ARRAY<TIME>" => Ok(Type::Array(super::Element::Time)),
            "INTERVAL" => Ok(Type::Interval),
            "ARRAY<INTERVAL>" => Ok(Type::Array(super::Element::Interval)),
            text => text.parse().map_err(D::Error::custom),
        }
    }
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Type::Bool => f.write_str("BOOL"),
            Type::Int64 => f.write_str("INT64"),
            Type::Float64 => f.write_str("FLOAT64"),
            Type::String(None) => f.write_str("STRING(MAX)"),
            Type::String(Some(max)) => write!(f, "STRING({max})"),
            Type::Bytes(None) => f.write_str("BYTES(MAX)"),
            Type::Bytes(Some(max)) => write!(f, "BYTES({max})"),
            Type::Date => f.write_str("DATE"),
            Type::Timestamp => f.write_str("TIMESTAMP"),
            Type::Float32 => f.write_str("FLOAT32"),
            Type::Numeric => f.write_str("NUMERIC"),
            Type::Json => f.write_str("JSON"),
            Type::Uuid => f.write_str("UUID"),
            Type::Array(element) => write!(f, "ARRAY<{}>", Type::from(*element)),
            Type::Interval => f.write_str("INTERVAL"),
            Type::Decimal => f.write_str("DECIMAL"),
            Type::Time => f.write_str("TIME"),
            Type::TokenList => f.write_str("TOKENLIST"),
            Type::Struct => f.write_str("STRUCT"),
        }
    }
}

/// The name of a type without its length.
pub fn kind_name(expected: &Type) -> String {
    match expected {
        Type::String(_) => "STRING".into(),
        Type::Bytes(_) => "BYTES".into(),
        Type::Array(element) => format!("ARRAY<{}>", kind_name(&Type::from(*element))),
        other => other.to_string(),
    }
}

/// The type without a maximum length.
pub fn unbounded(of: &Type) -> Type {
    match of {
        Type::String(_) => Type::String(None),
        Type::Bytes(_) => Type::Bytes(None),
        Type::Array(Element::String(_)) => Type::Array(Element::String(None)),
        Type::Array(Element::Bytes(_)) => Type::Array(Element::Bytes(None)),
        other => *other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_read_back() {
        for name in [
            "BOOL",
            "STRING(5)",
            "BYTES(MAX)",
            "FLOAT32",
            "NUMERIC",
            "JSON",
            "UUID",
            "ARRAY<INT64>",
            "ARRAY<STRING(36)>",
            "ARRAY<JSON>",
        ] {
            assert_eq!(name.parse::<Type>().expect(name).to_string(), name);
        }
        for name in ["", "STRING", "ARRAY<ARRAY<INT64>>", "ARRAY<>", "ARRAY<INT64", "STRUCT"] {
            assert!(name.parse::<Type>().is_err(), "{name}");
        }
    }

    #[test]
    fn arrays_are_of_one_kind_if_their_elements_are() {
        let array = |name: &str| name.parse::<Type>().expect(name);
        assert!(array("ARRAY<STRING(5)>").same_kind(&array("ARRAY<STRING(MAX)>")));
        assert!(!array("ARRAY<STRING(5)>").same_kind(&array("ARRAY<INT64>")));
        assert_eq!(kind_name(&array("ARRAY<BYTES(5)>")), "ARRAY<BYTES>");
        assert_eq!(unbounded(&array("ARRAY<BYTES(5)>")), array("ARRAY<BYTES(MAX)>"));
    }
}
