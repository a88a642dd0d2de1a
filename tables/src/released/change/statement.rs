//! Schema changes as data.

use super::{AlterIndex, BundleChange, Expression, NewCheck, NewForeignKey, NewObject};
use crate::catalog::Privilege;
use crate::catalog::{OnDelete, Sequence};
use crate::convert::{ToLive, by_json, recast};
use crate::{Result, Type};
use live::change::StoredChange;
use serde::Deserializer;
use serde::de::Error as _;
use serde::{Deserialize, Serialize};

/// The kind of a named element. With this alias, serde does not try to borrow it from its input.
type ElementKind = &'static str;

fn element_kind<'d, D: Deserializer<'d>>(from: D) -> Result<ElementKind, D::Error> {
    let text = String::deserialize(from)?;
    let found = KINDS.into_iter().find(|kind| *kind == text);
    found.ok_or_else(|| D::Error::custom(format!("unknown kind `{text}`")))
}

const KINDS: [&str; 10] = [
    "table",
    "view",
    "sequence",
    "schema",
    "change stream",
    "table function",
    "function",
    "vector index",
    "locality group",
    "property graph",
];

/// A schema change.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Statement {
    /// `CREATE TABLE`.
    CreateTable(CreateTable),
    /// `DROP TABLE`.
    DropTable {
        /// The table.
        name: String,
        /// Whether the statement has `IF EXISTS`.
        if_exists: bool,
    },
    /// `ALTER TABLE`.
    AlterTable {
        /// The table.
        name: String,
        /// The change.
        change: TableChange,
    },
    /// `CREATE INDEX`.
    CreateIndex(CreateIndex),
    /// `ALTER INDEX`.
    AlterIndex(AlterIndex),
    /// `DROP INDEX`.
    DropIndex {
        /// The index.
        name: String,
        /// Whether the statement has `IF EXISTS`.
        if_exists: bool,
    },
    /// `CREATE VIEW`, `CREATE SEQUENCE`, `CREATE SCHEMA`.
    CreateObject(CreateObject),
    /// `ALTER SEQUENCE`, with the options to change.
    AlterSequence {
        /// The sequence.
        name: String,
        /// The counter's new start value.
        start: Option<u64>,
        /// The change to the skipped range.
        skip: Option<Skip>,
        /// Whether the statement has `IF EXISTS`.
        if_exists: bool,
    },
    /// `ALTER DATABASE … SET OPTIONS (default_time_zone =
    /// …)`, with the time zone name. `None` stands for `NULL`, which removes the option. The `sql`
    /// crate has already validated the name.
    SetTimeZone(Option<String>),
    /// `DROP VIEW`, `DROP SEQUENCE`, `DROP SCHEMA`.
    DropObject {
        /// The object kind: `view`, `sequence` or `schema`.
        #[serde(deserialize_with = "element_kind")]
        what: ElementKind,
        /// The name.
        name: String,
        /// Whether the statement has `IF EXISTS`.
        if_exists: bool,
    },
    /// `CREATE ROLE`.
    CreateRole(String),
    /// `DROP ROLE`.
    DropRole(String),
    /// `DROP ROLE IF EXISTS`.
    DropRoleIfExists(String),
    /// `GRANT`, `REVOKE`.
    Grant(GrantOrRevoke),
    /// `CREATE PROTO BUNDLE`.
    CreateBundle(BundleChange),
    /// `ALTER PROTO BUNDLE`.
    AlterBundle(BundleChange),
    /// `DROP PROTO BUNDLE`.
    DropBundle,
}

/// A change to the range of numbers that a sequence skips.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Skip {
    /// Removes the range.
    Nothing,
    /// Sets the first and the last skipped number.
    Range(i64, i64),
    /// Sets the first skipped number, and keeps the last.
    First(i64),
    /// Sets the last skipped number, and keeps the first.
    Last(i64),
}

/// A `GRANT` or `REVOKE` statement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GrantOrRevoke {
    /// Whether the statement is `REVOKE`.
    pub is_revoked: bool,
    /// The privileges or memberships to grant or revoke.
    pub what: Granted,
    /// The roles.
    pub roles: Vec<String>,
}

/// The privileges or memberships that `GRANT` gives a role.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Granted {
    /// Privileges on tables, views or named schemas.
    Privileges {
        /// The privileges, each with its columns. An empty column list means the whole table.
        privileges: Vec<(Privilege, Vec<String>)>,
        /// The kind of element that `names` refers to: `table`, `view` or `schema`.
        #[serde(deserialize_with = "element_kind")]
        kind: ElementKind,
        /// The tables, views or named schemas.
        names: Vec<String>,
    },
    /// Membership in these roles, which confers their privileges.
    Membership(Vec<String>),
}

/// A new view, sequence or named schema.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CreateObject {
    /// The name.
    pub name: String,
    /// Whether the statement has `IF NOT EXISTS`.
    pub if_not_exists: bool,
    /// Whether the statement has `OR REPLACE`.
    pub or_replace: bool,
    /// The content.
    pub kind: NewObject,
}

/// A `CREATE TABLE` statement.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CreateTable {
    /// The table's name.
    pub name: String,
    /// Whether the statement has `IF NOT EXISTS`.
    pub if_not_exists: bool,
    /// The columns in declared order.
    pub columns: Vec<ColumnDefinition>,
    /// The key columns, and whether each is `DESC`. `None` if there is no `PRIMARY KEY` clause.
    pub primary_key: Option<Vec<(String, bool)>>,
    /// The name of the parent table, and the effect of deleting a parent row.
    pub interleave: Option<(String, OnDelete)>,
    /// `CHECK`.
    pub checks: Vec<NewCheck>,
    /// `FOREIGN KEY`.
    pub foreign_keys: Vec<NewForeignKey>,
    /// `SYNONYM`.
    pub synonyms: Vec<String>,
    /// `ROW DELETION POLICY`: the name of the timestamp column, and the age in days at which a row
    /// expires.
    pub deletion: Option<(String, u32)>,
}

/// A declared column.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ColumnDefinition {
    /// The column name.
    pub name: String,
    /// The column type.
    #[serde(with = "crate::type_text")]
    pub data_type: Type,
    /// The full name of a protocol buffer type. If it is set, `data_type` only indicates whether
    /// the column is an array of this type.
    pub proto: Option<String>,
    /// The `vector_length` of an array.
    pub vector_length: Option<u32>,
    /// Whether the column is `NOT NULL`.
    pub not_null: bool,
    /// `DEFAULT`.
    pub default: Option<Expression>,
    /// `ON UPDATE`.
    pub on_update: Option<Expression>,
    /// `AS`, for a generated column.
    pub generated: Option<Expression>,
    /// Whether a generated column is declared as `STORED`.
    pub is_stored: bool,
    /// The sequence named in `DEFAULT (GET_NEXT_SEQUENCE_VALUE(SEQUENCE name))`.
    pub sequence: Option<String>,
    /// The options for the underlying sequence, if this is an identity column.
    pub identity: Option<Sequence>,
    /// `allow_commit_timestamp`.
    pub commit_timestamp: bool,
    /// Whether `SELECT *` leaves the column out.
    pub hidden: bool,
}

impl ColumnDefinition {
    /// Declares a column that has only a name, a type and, possibly, `NOT NULL`.
    pub fn new(name: &str, data_type: Type, not_null: bool) -> ColumnDefinition {
        ColumnDefinition {
            name: name.to_owned(),
            data_type,
            proto: None,
            vector_length: None,
            not_null,
            default: None,
            on_update: None,
            generated: None,
            is_stored: false,
            sequence: None,
            identity: None,
            commit_timestamp: false,
            hidden: false,
        }
    }
}

/// A `CREATE INDEX` statement.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CreateIndex {
    /// The index name.
    pub name: String,
    /// Whether the statement has `IF NOT EXISTS`.
    pub if_not_exists: bool,
    /// The table name.
    pub table: String,
    /// The indexed columns, and whether each is `DESC`.
    pub columns: Vec<(String, bool)>,
    /// The additional columns stored in each entry (`STORING`).
    pub storing: Vec<String>,
    /// Whether the values in the indexed columns must be unique across rows.
    pub unique: bool,
    /// Whether rows with NULL in an indexed column have no entry.
    pub null_filtered: bool,
    /// The columns in the `WHERE … IS NOT NULL` clause.
    pub not_null: Vec<String>,
    /// The name of the table that the index is interleaved in (`INTERLEAVE IN`).
    pub interleave_in: Option<String>,
}

/// The change made by an `ALTER TABLE` statement.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum TableChange {
    /// `ADD COLUMN`.
    AddColumn {
        /// The new column.
        column: ColumnDefinition,
        /// Whether the statement has `IF NOT EXISTS`.
        if_not_exists: bool,
    },
    /// `DROP COLUMN`.
    DropColumn {
        /// The column.
        name: String,
    },
    /// `ALTER COLUMN`: the new type, whether the column is `NOT NULL`, and its default, if any.
    AlterColumn(ColumnDefinition),
    /// `RENAME COLUMN`.
    RenameColumn {
        /// The column.
        name: String,
        /// The new column name.
        to: String,
    },
    /// `RENAME TO`.
    Rename {
        /// The new table name.
        to: String,
        /// `ADD SYNONYM`, which can keep the former name.
        synonym: Option<String>,
    },
    /// `SET ON DELETE`.
    SetOnDelete(OnDelete),
    /// `ALTER COLUMN … SET DEFAULT`, or `DROP DEFAULT` if `default` is `None`.
    SetDefault {
        /// The column.
        name: String,
        /// The expression.
        default: Option<Expression>,
    },
    /// `ALTER COLUMN … SET OPTIONS (allow_commit_timestamp = …)`.
    SetCommitTimestamp {
        /// The column.
        name: String,
        /// Whether a write can set the column to its commit timestamp.
        is_allowed: bool,
    },
    /// `ADD CONSTRAINT … CHECK`.
    AddCheck(NewCheck),
    /// `ADD CONSTRAINT … FOREIGN KEY`.
    AddForeignKey(NewForeignKey),
    /// `DROP CONSTRAINT`.
    DropConstraint {
        /// The constraint.
        name: String,
    },
    /// `ADD SYNONYM`.
    AddSynonym(String),
    /// `DROP SYNONYM`.
    DropSynonym(String),
    /// `ADD` or `REPLACE ROW DELETION POLICY`. `None` means `DROP ROW DELETION POLICY`.
    SetDeletion(Option<(String, u32)>),
    /// A `DROP` with `IF EXISTS`. It has no effect if the item to drop does not exist.
    IfExists(Box<TableChange>),
    /// `ALTER COLUMN … SET DEFAULT (GET_NEXT_SEQUENCE_VALUE(…))`.
    SetSequence {
        /// The column.
        name: String,
        /// The sequence.
        sequence: String,
    },
    /// `ALTER COLUMN … ALTER IDENTITY`: the options that change.
    AlterIdentity {
        /// The column.
        name: String,
        /// The new first value of the counter.
        start: Option<u64>,
        /// The change to the skipped range.
        skip: Option<Skip>,
    },
}

by_json!(Skip => live::change::Skip);

impl Skip {
    /// Returns the range that results from applying this change to `old`.
    pub fn apply(self, old: Option<(i64, i64)>) -> Result<Option<(i64, i64)>> {
        Ok(self.to_live().apply(old)?)
    }
}

impl Statement {
    /// The first words of the statement, such as `CREATE INDEX ByCity`.
    pub fn title(&self) -> String {
        self.change().map_or_else(|error| error.message, |change| change.title())
    }

    /// The live form. Fails for a column or a kind of object that no statement can declare.
    pub(crate) fn change(&self) -> Result<live::internal::Change> {
        recast::<StoredChange>(self).map(Into::into)
    }

    pub(crate) fn changes(statements: &[Statement]) -> Result<Vec<live::internal::Change>> {
        statements.iter().map(Statement::change).collect()
    }

    /// The released form of a change, if it has one.
    #[doc(hidden)]
    pub fn of(change: &live::internal::Change) -> Option<Statement> {
        recast(&StoredChange::from(change.clone())).ok().filter(|_| !change.needs_level_6())
    }
}
