//! A table's definition, and the row of the catalog that holds it.

use crate::catalog::record::Needs;
use crate::catalog::{
    Check, Defaults, Deletion, ForeignKey, Formula, Interleave, KeyColumn, Phase, Unknown,
};
use crate::convert::{Release, ToLive, by_json};
use crate::{Result, Type};
use serde::{Deserialize, Serialize};
use truetime::Timestamp;

/// A column of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Column {
    /// The id, which is unique within the table and never reused.
    pub id: u32,
    /// The name as declared.
    pub name: String,
    /// The type of its values.
    #[serde(rename = "type", with = "crate::type_text")]
    pub data_type: Type,
    /// The full protocol buffer type name of the values, or of the elements if the column is an
    /// array (level 4). Messages are stored as `BYTES`, and enums as `INT64`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub proto: Option<String>,
    /// The exact number of elements of each array (level 4). No element can be NULL.
    #[serde(default, skip_serializing_if = "is_default")]
    pub vector_length: Option<u32>,
    /// Whether new rows must have a value.
    #[serde(default, skip_serializing_if = "is_default")]
    pub not_null: bool,
    /// The column's former rule. It is kept until a job has checked that all stored rows satisfy
    /// the new, stricter rule.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unchecked: Option<Rule>,
    /// The `DEFAULT` expression, which supplies the value if an insert omits the column.
    #[serde(default, skip_serializing_if = "is_default")]
    pub default: Option<Formula>,
    /// The `ON UPDATE` expression, which supplies the value if an update does not set the column.
    #[serde(default, skip_serializing_if = "is_default")]
    pub on_update: Option<Formula>,
    /// The `AS` expression, which computes the value from other columns.
    #[serde(default, skip_serializing_if = "is_default")]
    pub generated: Option<Formula>,
    /// Whether the declaration has `STORED`. Generated columns are stored either way.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_stored: bool,
    /// The id of the sequence that supplies a value when a new row is written without one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub sequence: Option<u32>,
    /// Whether a write can set the column to its commit timestamp (`allow_commit_timestamp`).
    #[serde(default, skip_serializing_if = "is_default")]
    pub commit_timestamp: bool,
    /// Whether `SELECT *` leaves the column out.
    #[serde(default, skip_serializing_if = "is_default")]
    pub hidden: bool,
    /// The value, as a string, for rows that were written before the column was added. `None` means
    /// NULL.
    #[serde(default, skip_serializing_if = "is_default")]
    pub missing: Option<String>,
    /// Whether a job is still computing the values for older rows. Queries do not see the column
    /// until it finishes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub filling: bool,
    #[serde(flatten)]
    /// Fields written by newer programs; see [`Unknown`].
    pub unknown: Unknown,
}

/// The conditions that a column's values must satisfy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    /// The type with its maximum length.
    #[serde(rename = "type", with = "crate::type_text")]
    pub data_type: Type,
    /// Whether the column is `NOT NULL`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub not_null: bool,
    /// Whether the column can contain future timestamps. A column that accepts the commit timestamp
    /// must not have such values (level 4).
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_future: bool,
    /// The former defaults, if the statement that tightened the rule also changed them (level 4).
    #[serde(default, skip_serializing_if = "is_default")]
    pub defaults: Option<Box<Defaults>>,
}

/// A secondary index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Index {
    /// The id. Tables and indexes draw their ids from the same counter, and ids are never reused.
    pub id: u32,
    /// The name as declared. Tables and indexes share one namespace.
    pub name: String,
    /// The current phase.
    pub phase: Phase,
    /// The indexed columns.
    pub key: Vec<KeyColumn>,
    /// The ids of the additional columns stored in each entry.
    #[serde(default, skip_serializing_if = "is_default")]
    pub storing: Vec<u32>,
    /// Whether the values in the indexed columns must be unique across rows.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unique: bool,
    /// Whether rows with NULL in an indexed column have no entry.
    #[serde(default, skip_serializing_if = "is_default")]
    pub null_filtered: bool,
    /// The id of the table that the index is interleaved in (`INTERLEAVE IN`).
    #[serde(default, skip_serializing_if = "is_default")]
    pub interleaved_in: Option<u32>,
    /// The id of an older index with the same name, which this index replaces. The older index is
    /// dropped when this index becomes `Public`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub replaces: Option<u32>,
    /// Whether the index was created for a constraint, and is dropped with it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_managed: bool,
    /// See [`Unknown`].
    #[serde(flatten)]
    pub unknown: Unknown,
}

/// A table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Definition {
    /// The id. Ids start at 1, and are never reused.
    pub id: u32,
    /// The name as declared.
    pub name: String,
    /// The id to assign to the next new column.
    pub next_column: u32,
    /// The primary key, which begins with the parent's key columns.
    pub key: Vec<KeyColumn>,
    /// The columns in declared order.
    pub columns: Vec<Column>,
    /// The parent table, or `None` for a root table.
    #[serde(default, skip_serializing_if = "is_default")]
    pub parent: Option<Interleave>,
    /// The indexes in creation order.
    #[serde(default, skip_serializing_if = "is_default")]
    pub indexes: Vec<Index>,
    /// The `CHECK` constraints.
    #[serde(default, skip_serializing_if = "is_default")]
    pub checks: Vec<Check>,
    /// The `FOREIGN KEY` constraints.
    #[serde(default, skip_serializing_if = "is_default")]
    pub foreign_keys: Vec<ForeignKey>,
    /// Alternative names for the table.
    #[serde(default, skip_serializing_if = "is_default")]
    pub synonyms: Vec<String>,
    /// The policy for deleting old rows in the background.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deletion: Option<Deletion>,
    /// See [`Unknown`].
    #[serde(flatten)]
    pub unknown: Unknown,
}

/// The definitions of a table before and after a timestamp.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The levels that a program must support to use the table.
    pub needs: Needs,
    /// The definition before `from`.
    pub before: Option<Definition>,
    /// The timestamp at which `after` takes effect. [`Timestamp::MIN`] means as soon as this record
    /// commits.
    pub from: Timestamp,
    /// The definition at and after `from`.
    pub after: Option<Definition>,
    /// Fields written by newer programs; see [`Unknown`].
    #[serde(flatten)]
    pub unknown: Unknown,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

by_json! {
    Column => live::catalog::Column,
    Index => live::catalog::Index,
    Definition => live::catalog::Definition,
    Record => live::catalog::Record,
}

impl Column {
    /// Creates a column.
    pub fn new(id: u32, name: &str, data_type: Type, not_null: bool) -> Column {
        Column {
            id,
            name: name.to_owned(),
            data_type,
            proto: None,
            vector_length: None,
            not_null,
            unchecked: None,
            default: None,
            on_update: None,
            generated: None,
            is_stored: false,
            sequence: None,
            commit_timestamp: false,
            hidden: false,
            missing: None,
            filling: false,
            unknown: Unknown::new(),
        }
    }

    /// Makes the column accept the commit timestamp. If the table has rows, a job checks that none
    /// of them has a value in the future.
    pub fn accept_stamps(&mut self, has_rows: bool) {
        if has_rows && !self.commit_timestamp {
            let data_type = self.data_type;
            let not_null = self.not_null;
            self.unchecked = Some(Rule { data_type, not_null, has_future: true, defaults: None });
        }
        self.commit_timestamp = true;
    }

    /// Whether rows that a job has not checked yet may have future timestamps in this column.
    pub fn has_future(&self) -> bool {
        self.unchecked.as_ref().is_some_and(|before| before.has_future)
    }

    /// Whether the column is known to be non-NULL in every stored row.
    pub fn has_no_null(&self) -> bool {
        self.not_null && self.unchecked.as_ref().is_none_or(|before| before.not_null)
    }

    /// Returns the type as declared in a statement, such as `INT64` or `ARRAY<shop.Item>`.
    pub fn declared_type(&self) -> String {
        self.to_live().declared_type()
    }

    /// Returns the type as shown in `INFORMATION_SCHEMA`, such as `INT64` or
    /// `ARRAY<PROTO<shop.Item>>`.
    pub fn described_type(&self) -> String {
        self.to_live().described_type()
    }
}

impl Index {
    /// Whether writers must keep the index entries up to date.
    pub fn is_written(&self) -> bool {
        self.phase != Phase::Leaving
    }
}

impl Definition {
    /// Creates a table that has no indexes, no constraints and no parent.
    pub fn new(id: u32, name: &str, columns: Vec<Column>, key: Vec<KeyColumn>) -> Definition {
        Definition {
            id,
            name: name.to_owned(),
            next_column: columns.iter().map(|column| column.id).max().unwrap_or(0) + 1,
            key,
            columns,
            parent: None,
            indexes: Vec::new(),
            checks: Vec::new(),
            foreign_keys: Vec::new(),
            synonyms: Vec::new(),
            deletion: None,
            unknown: Unknown::new(),
        }
    }

    /// Returns the ids of the tables that this table depends on: its parent, and the tables that
    /// its enforced foreign keys refer to. A writer that deletes rows from those tables must know
    /// about this table.
    pub fn related(&self) -> impl Iterator<Item = u32> {
        let parent = self.parent.map(|parent| parent.parent);
        let enforced = self.foreign_keys.iter().filter(|key| key.is_enforced());
        parent.into_iter().chain(enforced.map(|key| key.table))
    }

    /// Returns a column by id.
    pub fn column(&self, id: u32) -> Option<&Column> {
        self.columns.iter().find(|column| column.id == id)
    }

    /// Returns a column by name.
    pub fn column_named(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name.eq_ignore_ascii_case(name))
    }

    /// Returns the encoding level required by the table's columns, constraints and other parts.
    /// Ordinary indexes are ignored here because they need only level 2, which is the minimum for
    /// any JSON record.
    pub fn level(&self) -> u32 {
        self.to_live().level()
    }

    /// Whether writers must evaluate expressions.
    pub fn has_formulas(&self) -> bool {
        self.to_live().has_formulas()
    }

    /// Returns the definition without the parts that change the result of no statement: dropped
    /// indexes, and the progress of jobs whose success only confirms what writers already do.
    pub fn for_writers(&self) -> Definition {
        self.to_live().for_writers().release()
    }
}

impl Record {
    /// Creates a record.
    pub fn new(before: Option<Definition>, from: Timestamp, after: Option<Definition>) -> Record {
        live::catalog::Record::new(before.to_live(), from, after.to_live()).release()
    }

    /// Returns the definition at a timestamp, which must not be earlier than the record's commit.
    pub fn at(&self, at: Timestamp) -> Option<&Definition> {
        if at >= self.from { self.after.as_ref() } else { self.before.as_ref() }
    }

    /// Returns the newest definition, even if it is not yet or no longer in force.
    pub fn newest(&self) -> Option<&Definition> {
        self.after.as_ref().or(self.before.as_ref())
    }

    /// Returns the level that the record needs, and the encoded record.
    pub fn encode(&self) -> (u32, Vec<u8>) {
        self.to_live().encode()
    }

    /// Decodes a record.
    pub fn decode(bytes: &[u8]) -> Result<Record> {
        live::catalog::Record::decode(bytes).release()
    }
}
