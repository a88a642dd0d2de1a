//! The types of columns and of results.

use crate::convert::{FromLive, Release, ToLive};
use crate::{Result, SqlError};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::mem::discriminant;
use std::str::FromStr;
use std::sync::Arc;

/// The type of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    /// Microseconds since the Unix epoch, years 1 to 9999.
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
    /// Values with named fields ([`Struct`](super::Struct)). No column has this type.
    Struct,
}

/// An array's element type, which can be any type except ARRAY.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    /// See [`Type::Struct`].
    Struct,
}

/// A STRUCT field, or a result column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field {
    /// The name, which is empty for an unnamed field.
    pub name: String,
    /// The type, without a maximum length.
    pub data_type: Type,
    /// The fields of a STRUCT, or of the STRUCTs in an array. Empty for all other types.
    pub fields: Arc<[Field]>,
    /// The full protocol buffer type name, if a query returns a table column of that type
    /// unchanged. It is `INTERVAL` for a STRING that is the text of an interval.
    pub proto: Option<String>,
}

impl Field {
    /// Creates a field of a type other than STRUCT and ARRAY of STRUCT.
    pub fn new(name: impl Into<String>, data_type: Type) -> Field {
        Field { name: name.into(), data_type, fields: Arc::new([]), proto: None }
    }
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
            Element::Struct => Type::Struct,
        }
    }
}

impl Type {
    /// Whether two types are equal except for their lengths.
    pub fn same_kind(&self, other: &Type) -> bool {
        match (self, other) {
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
            Type::Struct => Element::Struct,
            Type::Array(_) => return None,
        })
    }

    /// Whether the values can be sorted, so that columns of this type can be part of a key.
    pub fn has_order(&self) -> bool {
        !matches!(self, Type::Json | Type::Array(_) | Type::Struct)
    }

    /// Returns the level that a program must support to read rows and records with this type.
    pub fn level(&self) -> u32 {
        self.to_live().level()
    }
}

impl FromStr for Type {
    type Err = SqlError;

    /// Parses the format that `Display` writes.
    fn from_str(text: &str) -> Result<Type> {
        let live: live::Type = text.parse()?;
        // A newer type must not turn into the released one that stands in for it.
        let released = Some(Type::from_live(live)).filter(|released| released.to_live() == live);
        released.ok_or_else(|| SqlError::unsupported(format!("type {text} does not exist")))
    }
}

/// Serializes types as strings in records.
pub(crate) mod type_text {
    use super::Type;
    use serde::de::{Deserialize, Deserializer, Error};
    use serde::ser::Serializer;

    pub fn serialize<S: Serializer>(data_type: &Type, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(data_type)
    }

    pub fn deserialize<'d, D: Deserializer<'d>>(from: D) -> Result<Type, D::Error> {
        // No column has these types, but a program can ask for such a column.
        match &String::deserialize(from)?[..] {
            "STRUCT" => Ok(Type::Struct),
            "ARRAY<STRUCT>" => Ok(Type::Array(super::Element::Struct)),
            text => text.parse().map_err(D::Error::custom),
        }
    }
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_live().fmt(f)
    }
}

/// The name of a type without its length.
pub fn kind_name(expected: &Type) -> String {
    live::kind_name(&expected.to_live())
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

impl ToLive for Type {
    type Live = live::Type;
    fn to_live(&self) -> live::Type {
        match *self {
            Type::Bool => live::Type::Bool,
            Type::Int64 => live::Type::Int64,
            Type::Float64 => live::Type::Float64,
            Type::Date => live::Type::Date,
            Type::Timestamp => live::Type::Timestamp,
            Type::Float32 => live::Type::Float32,
            Type::Numeric => live::Type::Numeric,
            Type::Json => live::Type::Json,
            Type::Uuid => live::Type::Uuid,
            Type::Struct => live::Type::Struct,
            Type::String(length) => live::Type::String(length),
            Type::Bytes(length) => live::Type::Bytes(length),
            Type::Array(element) => {
                live::Type::Array(Type::from(element).to_live().as_element().expect(NO_NESTING))
            }
        }
    }
}

impl FromLive<live::Type> for Type {
    fn from_live(live: live::Type) -> Type {
        match live {
            live::Type::Bool => Type::Bool,
            live::Type::Int64 => Type::Int64,
            live::Type::Float64 => Type::Float64,
            live::Type::Date => Type::Date,
            live::Type::Timestamp => Type::Timestamp,
            live::Type::Float32 => Type::Float32,
            live::Type::Numeric => Type::Numeric,
            live::Type::Json => Type::Json,
            live::Type::Uuid => Type::Uuid,
            live::Type::Struct => Type::Struct,
            live::Type::String(length) => Type::String(length),
            live::Type::Bytes(length) => Type::Bytes(length),
            live::Type::Interval | live::Type::Decimal | live::Type::Time => Type::String(None),
            live::Type::TokenList => Type::Bytes(None),
            live::Type::Array(element) => {
                Type::Array(Type::from_live(element.into()).as_element().expect(NO_NESTING))
            }
        }
    }
}

const NO_NESTING: &str = "an element is no array";
/// In [`Field::proto`], this marks the strings that are the texts of intervals.
const INTERVAL: &str = "INTERVAL";

/// What stands for the name of a protocol buffer type, in a field of this type.
pub fn marker(data_type: live::Type) -> Option<&'static str> {
    matches!(data_type, live::Type::Interval | live::Type::Array(live::Element::Interval))
        .then_some(INTERVAL)
}

impl ToLive for Field {
    type Live = live::Field;
    fn to_live(&self) -> live::Field {
        let Field { name, data_type, fields, proto } = self.clone();
        let (data_type, proto) = match (data_type, proto.as_deref()) {
            (Type::String(_), Some(INTERVAL)) => (live::Type::Interval, None),
            (Type::Array(Element::String(_)), Some(INTERVAL)) => {
                (live::Type::Array(live::Element::Interval), None)
            }
            _ => (data_type.to_live(), proto),
        };
        live::Field { name, data_type, fields: fields.to_live().into(), proto, declared: None }
    }
}

impl FromLive<live::Field> for Field {
    fn from_live(
        live::Field { name, data_type, fields, proto, declared: _ }: live::Field,
    ) -> Field {
        let fields = fields.iter().cloned().map(Field::from_live).collect();
        let proto = marker(data_type).map(str::to_owned).or(proto);
        Field { name, data_type: data_type.release(), fields, proto }
    }
}
