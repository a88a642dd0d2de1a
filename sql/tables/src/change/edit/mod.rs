//! The changes that only PostgreSQL's dialect has.

#![allow(missing_docs, reason = "variants and fields are named after statements and clauses")]

mod objects;
mod rewrite;
mod sequences;
mod tables;

pub(super) use objects::check_enums_differ;

use super::{Change, ColumnDefinition, NewUnique, TableChange};
use crate::catalog::clauses::Deferral;
use crate::catalog::{Numbering, ZoneSource};
use crate::value::BaseType;
use serde::{Deserialize, Serialize};

/// An expression of a table, and the text that it has after a rename (G32).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "(String, String)", into = "(String, String)")]
pub struct Restatement {
    pub old: String,
    pub new: String,
    pub zone: ZoneSource,
}

/// A change of one table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum TableEdit {
    RenameColumn {
        name: String,
        to: String,
        texts: Vec<Restatement>,
    },
    /// Renames a constraint or an index.
    RenamePart {
        name: String,
        to: String,
    },
    /// The table's full name in its new schema.
    SetSchema(String),
    /// `ALTER COLUMN … TYPE … USING`.
    Retype {
        column: Box<ColumnDefinition>,
        using: String,
    },
    /// Gives the values of an enum their new label. No constraint can notice that.
    Relabel {
        column: String,
        using: String,
    },
    /// Adds or drops the primary key.
    SetKey(Option<NewUnique>),
    /// `ADD CONSTRAINT … USING INDEX`.
    Promote {
        index: String,
        is_primary: bool,
    },
    Validate(String),
    SetDeferral(String, Deferral),
    Comment(Part, Option<String>),
    AddIdentity {
        column: String,
        numbering: Numbering,
        options: Vec<SequenceOption>,
    },
    AlterIdentity {
        column: String,
        numbering: Option<Numbering>,
        options: Vec<SequenceOption>,
    },
    DropIdentity(String),
    DropExpression(String),
    /// Makes the table a materialized view of a query that reads these tables and views.
    Materialize {
        query: String,
        tables: Vec<String>,
        is_populated: bool,
    },
}

/// A table, or a part of it with this name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Part {
    Table,
    Column(String),
    Index(String),
    Constraint(String),
}

/// A change of a view, a sequence, a schema or a type.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ObjectEdit {
    Rename {
        to: String,
        texts: Vec<Restatement>,
    },
    Comment(Option<String>),
    Sequence(Vec<SequenceOption>),
    CreateType(Vec<String>),
    /// No row may have a label that goes.
    SetLabels(Vec<String>),
    DropType,
}

/// `None` stands for `NO …`, or for the default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SequenceOption {
    As(BaseType),
    Increment(u64),
    Min(Option<i64>),
    Max(Option<i64>),
    Start(u64),
    Restart(Option<u64>),
    /// A table and its column.
    OwnedBy(Option<(String, String)>),
    Name(String),
}

impl Change {
    /// Whether no job can make the change while others write, so that it must be a transaction (G27).
    pub fn needs_transaction(&self) -> bool {
        match self {
            Change::Edit(..) | Change::AlterTable { change: TableChange::Edit(_), .. } => true,
            Change::AlterTable { change: TableChange::AddColumn { column, .. }, .. } => {
                column.not_null && !column.has_value()
            }
            _ => false,
        }
    }
}
