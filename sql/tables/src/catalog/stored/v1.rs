//! Reads catalog rows of level 1, which encode a table with [`codec`](proto::codec).

use crate::catalog::definition;
use crate::catalog::definition::{Column, Definition, KeyColumn};
use crate::catalog::record::Record;
use crate::value::Type;
use serde::{Deserialize, Serialize};
use truetime::Timestamp;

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

/// Encodes types using only the level 1 variants.
mod frozen_type {
    use crate::value::Type;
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

/// One part of a primary key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyPart {
    /// The index of the column in [`Descriptor::columns`].
    pub column: usize,
    /// Whether the order is descending.
    pub desc: bool,
}

/// The effect of deleting a parent row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OnDelete {
    /// Child rows are deleted too.
    Cascade,
    /// A parent row with child rows cannot be deleted.
    NoAction,
}

/// `INTERLEAVE IN PARENT`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interleave {
    /// The id of the parent table.
    pub parent: u32,
    /// The effect of deleting a parent row.
    pub on_delete: OnDelete,
}

/// When a table is in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TableState {
    /// In use at this timestamp and later.
    Live {
        /// [`Timestamp::MIN`] means as soon as this descriptor commits.
        from: Timestamp,
    },
    /// In use before this timestamp. Its rows are deleted afterwards.
    Dropping {
        /// [`Timestamp::MIN`] means until this descriptor commits.
        until: Timestamp,
    },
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

impl From<Descriptor> for Record {
    fn from(old: Descriptor) -> Record {
        let key = old.key.iter().filter_map(|part| {
            Some(KeyColumn { column: old.columns.get(part.column)?.id, desc: part.desc })
        });
        let key = key.collect();
        let columns = old.columns.iter();
        let columns = columns.map(|c| Column::new(c.id, &c.name, c.data_type, c.not_null));
        let parent = old.interleave.map(|interleave| definition::Interleave {
            parent: interleave.parent,
            on_delete: match interleave.on_delete {
                OnDelete::Cascade => definition::OnDelete::Cascade,
                OnDelete::NoAction => definition::OnDelete::NoAction,
            },
        });
        let table =
            Definition { parent, ..Definition::new(old.id, &old.name, columns.collect(), key) };
        match old.state {
            TableState::Live { from } => Record::new(None, from, Some(table)),
            TableState::Dropping { until } => Record::new(Some(table), until, None),
        }
    }
}
