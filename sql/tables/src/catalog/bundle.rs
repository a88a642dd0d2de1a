//! The proto bundle, which lists the protocol buffer types that a database's columns can use.
//!
//! A message is stored and evaluated as `BYTES(MAX)`, and an enum as `INT64`. [`Column::proto`]
//! holds the name of the protocol buffer type. This name appears only in statements and in result
//! metadata.

use super::definition::Column;
use super::names::quoted_name;
use crate::value::{Element, Type};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The protocol buffer types of a database (level 4).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bundle {
    /// The types, keyed by full name. Names are case-sensitive.
    pub types: BTreeMap<String, ProtoKind>,
    /// A serialised `google.protobuf.FileDescriptorSet` that describes all types, in base64.
    pub descriptors: String,
}

/// The kind of a protocol buffer type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ProtoKind {
    /// A message. Its values are `BYTES`.
    Message,
    /// An enum. Its values are `INT64`.
    Enum,
}

impl Bundle {
    /// Returns the `CREATE PROTO BUNDLE` statement, without the descriptors.
    pub(super) fn statement(&self) -> String {
        let types: Vec<String> = self.types.keys().map(|name| written(name)).collect();
        let types: String = types.iter().flat_map(|name| ["  ", &name[..], ",\n"]).collect();
        format!("CREATE PROTO BUNDLE (\n{types})")
    }
}

impl Column {
    /// Returns the type as declared in a statement, such as `INT64` or `ARRAY<shop.Item>`.
    pub fn declared_type(&self) -> String {
        self.type_with(written)
    }

    /// Returns the type as shown in `INFORMATION_SCHEMA`, such as `INT64` or
    /// `ARRAY<PROTO<shop.Item>>`.
    pub fn described_type(&self) -> String {
        let is_enum = matches!(self.data_type, Type::Int64 | Type::Array(Element::Int64));
        self.type_with(|name| format!("{}<{name}>", if is_enum { "ENUM" } else { "PROTO" }))
    }

    /// Whether each value is one protocol buffer message. Messages cannot be sorted.
    pub fn is_message(&self) -> bool {
        self.proto.is_some() && matches!(self.data_type, Type::Bytes(_))
    }

    fn type_with(&self, write: impl Fn(&str) -> String) -> String {
        match (&self.proto, self.data_type) {
            (None, data_type) => match (self.vector_length, self.precision, data_type) {
                (Some(length), ..) => format!("{data_type}(vector_length=>{length})"),
                (None, Some(precision), Type::Array(_)) => format!("ARRAY<{precision}>"),
                (None, Some(precision), _) => precision.to_string(),
                (None, None, _) => data_type.to_string(),
            },
            (Some(name), Type::Array(_)) => format!("ARRAY<{}>", write(name)),
            (Some(name), _) => write(name),
        }
    }
}

/// Formats a type name for use in a statement. A name without a package needs backquotes.
fn written(name: &str) -> String {
    if name.contains('.') { quoted_name(name).into_owned() } else { format!("`{name}`") }
}
