//! The row format that the first release reads.

use crate::catalog::{Catalog, Record};
use crate::change::{CreateTable, Draft, Statement};
use crate::convert::{Release, ToLive, by_json};
use crate::{ErrorKind, Result, SqlError, Type};
use serde::{Deserialize, Serialize};
use truetime::Timestamp;

pub use live::catalog::v1::{Interleave, KeyPart, OnDelete, TableState};

/// A column.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ColumnDescriptor {
    /// The id, which is unique within the table.
    pub id: u32,
    /// The name as declared.
    pub name: String,
    /// The type of the column's values. It must be a type that exists at level 1.
    #[serde(with = "frozen_type")]
    pub data_type: Type,
    /// Whether the column is `NOT NULL`.
    pub not_null: bool,
}

/// A table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Descriptor {
    /// The id. Ids start at 1, and are never reused.
    pub id: u32,
    /// The name as declared.
    pub name: String,
    /// The columns in declared order.
    pub columns: Vec<ColumnDescriptor>,
    /// The primary key.
    pub key: Vec<KeyPart>,
    /// The parent table.
    pub interleave: Option<Interleave>,
    /// The period during which the table is in use.
    pub state: TableState,
}

/// Encodes types using only the level 1 variants.
mod frozen_type {
    use crate::Type;
    use serde::de::{Deserialize, Deserializer};
    use serde::ser::{Error, Serialize, Serializer};

    #[derive(serde::Serialize, serde::Deserialize)]
    #[serde(rename = "Type")]
    enum Frozen {
        Bool,
        Int64,
        Float64,
        String(Option<u32>),
        Bytes(Option<u32>),
        Date,
        Timestamp,
    }

    pub fn serialize<S: Serializer>(data_type: &Type, to: S) -> Result<S::Ok, S::Error> {
        let frozen = match *data_type {
            Type::Bool => Frozen::Bool,
            Type::Int64 => Frozen::Int64,
            Type::Float64 => Frozen::Float64,
            Type::String(length) => Frozen::String(length),
            Type::Bytes(length) => Frozen::Bytes(length),
            Type::Date => Frozen::Date,
            Type::Timestamp => Frozen::Timestamp,
            newer => return Err(S::Error::custom(format!("level 1 has no type {newer}"))),
        };
        frozen.serialize(to)
    }

    pub fn deserialize<'d, D: Deserializer<'d>>(from: D) -> Result<Type, D::Error> {
        Ok(match Frozen::deserialize(from)? {
            Frozen::Bool => Type::Bool,
            Frozen::Int64 => Type::Int64,
            Frozen::Float64 => Type::Float64,
            Frozen::String(length) => Type::String(length),
            Frozen::Bytes(length) => Type::Bytes(length),
            Frozen::Date => Type::Date,
            Frozen::Timestamp => Type::Timestamp,
        })
    }
}

by_json!(Descriptor => live::catalog::v1::Descriptor);

impl From<Descriptor> for Record {
    fn from(descriptor: Descriptor) -> Record {
        live::catalog::Record::from(descriptor.to_live()).release()
    }
}

/// Returns the record in the level 1 format, if that format can express it.
pub fn descriptor(record: &Record) -> Option<Descriptor> {
    live::catalog::v1::descriptor(&record.to_live()).release()
}

/// Returns the descriptor of a new table that is in use at `from` and later.
///
/// # Errors
/// `Schema`, `Limit` or `UnknownTable` if the statement violates a schema rule. `Unsupported` if
/// the table has a feature that a [`Descriptor`] cannot express; a [`Draft`] accepts such a table.
pub fn describe(
    statement: &CreateTable,
    id: u32,
    from: Timestamp,
    catalog: &Catalog,
) -> Result<Descriptor> {
    let create = CreateTable { if_not_exists: false, ..statement.clone() };
    let mut draft = Draft::new(catalog, id);
    draft.apply(&Statement::CreateTable(create))?;
    let table = draft.finish(from).records.remove(&id).flatten().and_then(|record| record.after);
    descriptor(&Record::new(None, from, table)).ok_or_else(|| {
        let message = format!("a level 1 descriptor cannot express table `{}`", statement.name);
        SqlError::new(ErrorKind::Unsupported, message)
    })
}
