//! Schema changes as data. Every SQL dialect parses its statements into these types.
//!
//! The record of an unfinished batch contains them as JSON, so their names are a stored format.

#![allow(missing_docs, reason = "variants and fields are named after statements and clauses")]

use super::codec::StoredExpression;
use super::edit::{ObjectEdit, SequenceOption, TableEdit};
use crate::catalog::clauses::{Conduct, Shape};
use crate::catalog::graph::Graph;
use crate::catalog::spelling::Spellings;
use crate::catalog::stored::codec::is_default;
use crate::catalog::vectors::Vectors;
use crate::catalog::{ElementKind, Function, Numbering, OnDelete, Privilege, Sequence, ZoneSource};
use crate::error::{Error, Result};
use crate::value::{Declared, Precision, Type, type_text};
use serde::{Deserialize, Serialize};

/// The word before `INDEX`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IndexKind {
    Search,
    Vector,
}

/// A schema change.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Change {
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
        /// The further clauses.
        #[serde(skip)]
        clauses: Clauses,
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
        /// The kind that the statement names. A batch is checked before it is stored.
        #[serde(skip)]
        kind: Option<IndexKind>,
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
    /// `DROP` of an object.
    DropObject {
        /// The kind of object.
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
    /// `RENAME TABLE a TO b, c TO d`.
    RenameTables(Vec<(String, String)>),
    /// `SET INTERLEAVE IN`. Without `PARENT`, `on_delete` is `None`.
    SetInterleave {
        table: String,
        parent: String,
        on_delete: Option<OnDelete>,
    },
    /// `SET DEFAULT`, with an expression that contains a call of this sequence.
    SetNumberedDefault {
        table: String,
        column: String,
        default: Expression,
        sequence: String,
    },
    /// `SET OPTIONS`, with options that have no effect.
    SetOptions(Element, NewOptions),
    CreateLocalityGroup(String, NewOptions),
    CreateSearchIndex(NewSearchIndex),
    CreateVectorIndex(CreateIndex, NewOptions),
    /// `ALTER VECTOR INDEX … REBUILD`.
    RebuildIndex(String),
    CreateStream {
        name: String,
        if_not_exists: bool,
        watched: Watched,
        options: NewOptions,
    },
    AlterStream {
        name: String,
        watched: Option<Watched>,
        options: NewOptions,
    },
    CreateFunction {
        name: String,
        or_replace: bool,
        if_not_exists: bool,
        function: Function,
    },
    CreateGraph {
        name: String,
        or_replace: bool,
        if_not_exists: bool,
        graph: Graph,
    },
    /// A change of the object with this name.
    Edit(String, ObjectEdit),
    /// `DROP TABLE … CASCADE`.
    DropTableAndIndexes {
        name: String,
        if_exists: bool,
    },
}

/// Options to set. One without a value is removed.
pub type NewOptions = Vec<(String, Option<String>)>;

/// `LIKE source INCLUDING …`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Like {
    /// The number of other columns before it.
    pub position: usize,
    /// The written name of the table.
    pub source: String,
    /// Whether it includes `DEFAULTS`, `CONSTRAINTS` and `GENERATED`.
    pub includes: [bool; 3],
}

/// The clauses that several statements have. The record of a batch stores them beside a statement.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Clauses {
    /// Whether new TIMESTAMP columns keep nanoseconds.
    pub has_nanos: bool,
    /// Whether `INTERLEAVE IN` lacks `PARENT`.
    pub is_loose: bool,
    /// The options of the table, the index, or the column with this name.
    pub options: Vec<(Option<String>, NewOptions)>,
    /// The record of a batch stores these in a list of its own.
    #[serde(skip)]
    pub spellings: Spellings,
    /// Whether a row deletion policy comes with `ADD`, and so must not replace one. All statements
    /// are checked before their batch is stored, so its record omits this.
    #[serde(skip)]
    pub adds_policy: bool,
    /// The `LIKE` clauses of a new table, until its planner has copied their columns.
    #[serde(skip)]
    pub likes: Vec<Like>,
    /// Whether `ALTER TABLE` has `IF EXISTS`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub if_exists: bool,
    /// Whether a new sequence gives 1, 2, 3.
    #[serde(default, skip_serializing_if = "is_default")]
    pub ascends: bool,
    /// The further clauses of the last new foreign keys, in their order.
    #[serde(default, skip_serializing_if = "is_default")]
    pub restricts: Vec<Conduct>,
    /// Whether the new constraint is `NOT VALID`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_unproven: bool,
    /// The declaration of the new index.
    #[serde(default, skip_serializing_if = "is_default")]
    pub shape: Option<Box<Shape>>,
    /// The clauses of an index of pgvector.
    #[serde(default, skip_serializing_if = "is_default")]
    pub vectors: Option<Vectors>,
    /// The options of the new sequence.
    #[serde(default, skip_serializing_if = "is_default")]
    pub counting: Vec<SequenceOption>,
    /// The first spelling that Cloud Spanner lacks, and what to write there instead.
    #[serde(skip)]
    pub extension: Option<Box<(String, String)>>,
}

/// What has options.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Element {
    Database,
    Table(String),
    Column(String, String),
    Index(String),
    LocalityGroup(String),
}

/// `CREATE SEARCH INDEX`. The columns of `index` are its `TOKENLIST` columns.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewSearchIndex {
    pub index: CreateIndex,
    pub partition: Vec<String>,
    pub order: Vec<(String, bool)>,
    pub options: NewOptions,
}

/// The clause `FOR` of a change stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Watched {
    All,
    /// Tables, each with its columns if it has a list.
    Tables(Vec<(String, Option<Vec<String>>)>),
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

impl Skip {
    /// Returns the range that results from applying this change to `old`.
    ///
    /// # Errors
    /// `Schema` if the range would be empty, or would have only one end.
    pub fn apply(self, old: Option<(i64, i64)>) -> Result<Option<(i64, i64)>> {
        let (first, last) = match (self, old) {
            (Skip::Nothing, _) => return Ok(None),
            (Skip::Range(first, last), _)
            | (Skip::First(first), Some((_, last)))
            | (Skip::Last(last), Some((first, _))) => (first, last),
            (Skip::First(_) | Skip::Last(_), None) => {
                return Err(Error::schema("a new skipped range needs both ends")
                    .with_hint("set both skip_range_min and skip_range_max"));
            }
        };
        if first > last {
            let message = format!("the skipped range from {first} to {last} is empty");
            return Err(Error::schema(message)
                .with_hint("make skip_range_max at least as large as skip_range_min"));
        }
        Ok(Some((first, last)))
    }
}

/// A change to the proto bundle. Types are identified by their full names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BundleChange {
    /// The types to add.
    pub insert: Vec<String>,
    /// The types whose descriptors are replaced.
    pub update: Vec<String>,
    /// The types to remove.
    pub delete: Vec<String>,
    /// `WITH DESCRIPTORS`: a serialised `google.protobuf.FileDescriptorSet`, in base64.
    pub descriptors: Option<String>,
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
        /// The kind of element that `names` refers to.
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
    /// The further clauses.
    #[serde(skip)]
    pub clauses: Clauses,
}

/// The content of a new object.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum NewObject {
    /// `CREATE VIEW`.
    View {
        /// The query.
        query: String,
        /// Whether the view has `SQL SECURITY DEFINER`.
        is_definer: bool,
        /// The tables and views that the query reads.
        tables: Vec<String>,
        /// All names in the query, in lower case.
        names: Vec<String>,
    },
    /// `CREATE SEQUENCE`.
    Sequence(Sequence),
    /// `CREATE SCHEMA`.
    Schema,
}

/// An expression in a declaration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredExpression", into = "StoredExpression")]
pub struct Expression {
    /// The source text.
    pub text: String,
    /// The time zone in which the expression is computed.
    pub zone: ZoneSource,
    /// The columns that the expression refers to: `column`, `table.column`, or `column.member` for
    /// a JSON column.
    pub columns: Vec<String>,
}

impl Expression {
    /// An expression in the time zone of its database. The binder finds its columns.
    pub fn new(text: String) -> Expression {
        Expression { text, ..Expression::default() }
    }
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
    /// The name of the primary key, if PostgreSQL's dialect has given one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub key_name: Option<String>,
    /// The name of the parent table, and the effect of deleting a parent row.
    pub interleave: Option<(String, OnDelete)>,
    /// `CHECK`.
    pub checks: Vec<NewCheck>,
    /// `FOREIGN KEY`.
    pub foreign_keys: Vec<NewForeignKey>,
    /// `UNIQUE`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub uniques: Vec<NewUnique>,
    /// `SYNONYM`.
    pub synonyms: Vec<String>,
    /// `ROW DELETION POLICY`: the name of the timestamp column, and the age in days at which a row
    /// expires.
    pub deletion: Option<(String, u32)>,
    /// The further clauses.
    #[serde(skip)]
    pub clauses: Clauses,
}

/// A declared `CHECK` constraint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewCheck {
    /// Its name, if it was given one.
    pub name: Option<String>,
    /// The condition.
    pub condition: Expression,
}

/// A declared `UNIQUE` constraint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewUnique {
    /// Its name, if it was given one.
    pub name: Option<String>,
    /// The columns.
    pub columns: Vec<String>,
}

/// A declared `FOREIGN KEY` constraint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewForeignKey {
    /// Its name, if it was given one.
    pub name: Option<String>,
    /// The referring columns.
    pub columns: Vec<String>,
    /// The referenced table.
    pub table: String,
    /// The referenced columns. An empty list means the primary key.
    pub referenced: Vec<String>,
    /// The effect of deleting a referenced row.
    pub on_delete: OnDelete,
    /// Whether the constraint is enforced.
    pub is_enforced: bool,
}

/// A declared column.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct ColumnDefinition {
    /// The column name.
    pub name: String,
    /// The column type.
    #[serde(with = "type_text")]
    pub data_type: Type,
    /// The full name of a protocol buffer type. If it is set, `data_type` only indicates whether
    /// the column is an array of this type. PostgreSQL's parser puts the name of an enum here.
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
    /// The digits in `NUMERIC(10, 2)` or `TIMESTAMP(3)`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub precision: Option<Precision>,
    /// Whether the sequence of an identity column gives 1, 2, 3.
    #[serde(default, skip_serializing_if = "is_default")]
    pub ascends: bool,
    /// `SYNONYM`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub synonym: Option<String>,
    /// The type in PostgreSQL's dialect.
    #[serde(default, skip_serializing_if = "is_default")]
    pub declared: Option<Declared>,
    /// How that dialect has declared the `identity`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub numbering: Option<Numbering>,
    /// The further options of that sequence.
    #[serde(default, skip_serializing_if = "is_default")]
    pub counting: Vec<SequenceOption>,
    /// See [`Column::serves_index`](crate::catalog::Column::serves_index).
    #[serde(default, skip_serializing_if = "is_default")]
    pub serves_index: bool,
    /// `COLLATE "C"`.
    #[serde(rename = "collate_c", default, skip_serializing_if = "is_default")]
    pub has_collation_c: bool,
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
            precision: None,
            ascends: false,
            synonym: None,
            declared: None,
            numbering: None,
            counting: Vec::new(),
            serves_index: false,
            has_collation_c: false,
        }
    }

    /// Whether a row that lacks the column gets a value.
    pub(super) fn has_value(&self) -> bool {
        self.default.is_some()
            || self.generated.is_some()
            || self.sequence.is_some()
            || self.identity.is_some()
    }
}

/// A `CREATE INDEX` statement.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CreateIndex {
    /// The index name. In PostgreSQL's dialect, an empty one is chosen from the columns.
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
    /// The further clauses.
    #[serde(skip)]
    pub clauses: Clauses,
}

/// `ALTER INDEX … ADD STORED COLUMN` or `DROP STORED COLUMN`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlterIndex {
    /// The index.
    pub name: String,
    /// The stored column.
    pub column: String,
    /// Whether the column is added rather than dropped.
    pub is_added: bool,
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
    /// `ADD CONSTRAINT … UNIQUE`.
    AddUnique(NewUnique),
    /// `ALTER COLUMN … SET NOT NULL` or `DROP NOT NULL`.
    SetNotNull {
        /// The column.
        name: String,
        /// Whether the statement has `SET`.
        not_null: bool,
    },
    /// `ALTER COLUMN … TYPE`. The column keeps its other properties.
    SetType(ColumnDefinition),
    /// `ALTER COLUMN … SET ON UPDATE`, or `DROP ON UPDATE` if `on_update` is `None`.
    SetOnUpdate {
        /// The column.
        name: String,
        /// The expression.
        on_update: Option<Expression>,
    },
    /// `ADD PRIMARY KEY`, as a unique index over columns that are `NOT NULL` (G13).
    AddPrimaryKey(NewUnique),
    Edit(TableEdit),
    /// `ADD PRIMARY KEY`, in place of the hidden key of a table without rows. Only the unfinished
    /// batch of an earlier release has this.
    ReplaceKey {
        /// The new key.
        key: NewUnique,
        /// A `CHECK` constraint that no row satisfies. Its job has proved that there are none.
        proof: String,
    },
}

impl Change {
    /// The names of the table and the column, if the change only prepares the index after it.
    pub(crate) fn column_of_index(&self) -> Option<(&str, &str)> {
        let Change::AlterTable { name, change: TableChange::AddColumn { column, .. }, .. } = self
        else {
            return None;
        };
        column.serves_index.then_some((name, &column.name))
    }

    /// The first words of the statement, such as `CREATE INDEX ByCity`.
    pub fn title(&self) -> String {
        match self {
            Change::CreateTable(table) => format!("CREATE TABLE {}", table.name),
            Change::DropTable { name, .. } | Change::DropTableAndIndexes { name, .. } => {
                format!("DROP TABLE {name}")
            }
            Change::AlterTable { name, .. } => format!("ALTER TABLE {name}"),
            Change::CreateIndex(index) => format!("CREATE INDEX {}", index.name),
            Change::Edit(name, _) => format!("ALTER {name}"),
            Change::AlterIndex(index) => format!("ALTER INDEX {}", index.name),
            Change::DropIndex { name, .. } => format!("DROP INDEX {name}"),
            Change::CreateObject(object) => {
                let what = match object.kind {
                    NewObject::View { .. } => "VIEW",
                    NewObject::Sequence(_) => "SEQUENCE",
                    NewObject::Schema => "SCHEMA",
                };
                format!("CREATE {what} {}", object.name)
            }
            Change::AlterSequence { name, .. } => format!("ALTER SEQUENCE {name}"),
            Change::SetTimeZone(_) => "ALTER DATABASE".to_owned(),
            Change::DropObject { what, name, .. } => {
                format!("DROP {} {name}", what.words().to_uppercase())
            }
            Change::CreateRole(name) => format!("CREATE ROLE {name}"),
            Change::DropRole(name) | Change::DropRoleIfExists(name) => {
                format!("DROP ROLE {name}")
            }
            Change::Grant(grant) if grant.is_revoked => "REVOKE".to_owned(),
            Change::Grant(_) => "GRANT".to_owned(),
            Change::CreateBundle(_) => "CREATE PROTO BUNDLE".to_owned(),
            Change::AlterBundle(_) => "ALTER PROTO BUNDLE".to_owned(),
            Change::DropBundle => "DROP PROTO BUNDLE".to_owned(),
            Change::RenameTables(_) => "RENAME TABLE".to_owned(),
            Change::SetInterleave { table, .. }
            | Change::SetNumberedDefault { table, .. }
            | Change::SetOptions(Element::Table(table) | Element::Column(table, _), _) => {
                format!("ALTER TABLE {table}")
            }
            Change::SetOptions(Element::Database, _) => "ALTER DATABASE".to_owned(),
            Change::SetOptions(Element::Index(name), _) | Change::RebuildIndex(name) => {
                format!("ALTER INDEX {name}")
            }
            Change::SetOptions(Element::LocalityGroup(name), _) => {
                format!("ALTER LOCALITY GROUP {name}")
            }
            Change::CreateLocalityGroup(name, _) => format!("CREATE LOCALITY GROUP {name}"),
            Change::CreateSearchIndex(new) => format!("CREATE SEARCH INDEX {}", new.index.name),
            Change::CreateVectorIndex(index, _) => format!("CREATE VECTOR INDEX {}", index.name),
            Change::CreateStream { name, .. } => format!("CREATE CHANGE STREAM {name}"),
            Change::AlterStream { name, .. } => format!("ALTER CHANGE STREAM {name}"),
            Change::CreateFunction { name, .. } => format!("CREATE FUNCTION {name}"),
            Change::CreateGraph { name, .. } => format!("CREATE PROPERTY GRAPH {name}"),
        }
    }

    /// The further clauses, if the statement can have any.
    pub fn clauses(&self) -> Option<&Clauses> {
        match self {
            Change::CreateTable(CreateTable { clauses, .. })
            | Change::AlterTable { clauses, .. }
            | Change::CreateIndex(CreateIndex { clauses, .. })
            | Change::CreateObject(CreateObject { clauses, .. }) => Some(clauses),
            _ => None,
        }
    }

    /// Like [`clauses`](Self::clauses).
    pub fn clauses_mut(&mut self) -> Option<&mut Clauses> {
        match self {
            Change::CreateTable(CreateTable { clauses, .. })
            | Change::AlterTable { clauses, .. }
            | Change::CreateIndex(CreateIndex { clauses, .. })
            | Change::CreateObject(CreateObject { clauses, .. }) => Some(clauses),
            _ => None,
        }
    }
}

impl Clauses {
    /// Whether the record of a batch has something to store beside the statement.
    pub(crate) fn are_stored(&self) -> bool {
        self.set_properties()
            || self.vectors.is_some()
            || self.if_exists
            || self.ascends
            || !self.counting.is_empty()
    }

    /// Whether the clauses add something to a table's definition, or depend on it.
    pub(super) fn concern_table(&self) -> bool {
        self.set_properties() || self.adds_policy || !self.spellings.is_empty()
    }

    fn set_properties(&self) -> bool {
        self.is_unproven
            || self.shape.is_some()
            || self.has_nanos
            || self.is_loose
            || !self.restricts.is_empty()
            || !self.options.is_empty()
    }

    /// Notes a spelling that strict mode refuses.
    pub fn note_extension(&mut self, spelling: &str, hint: &str) {
        self.extension.get_or_insert_with(|| Box::new((spelling.to_owned(), hint.to_owned())));
    }
}
