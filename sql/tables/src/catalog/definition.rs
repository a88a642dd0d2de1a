//! A table's definition in the catalog, with its columns, key and indexes.
//!
//! Definitions refer to columns by id, because positions change when a column is dropped.
//! [`Table`](super::Table) uses positions.

use super::clauses::{Commented, Conduct, Materialized, Shape};
use super::options::Options;
use super::spelling::Spellings;
use super::stored::codec::{StoredFormula, is_default, sorted};
use super::stream::Watch;
use super::vectors::Vectors;
use crate::catalog::SameName;
use crate::plants;
use crate::value::{Declared, Element, Precision, Type, Value, type_text};
use proto::plant::has_fault;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Fields written by a newer version of the program. They are preserved when the record is
/// rewritten.
pub type Unknown = BTreeMap<String, serde_json::Value>;

/// A column of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct Column {
    /// The id, which is unique within the table and never reused.
    pub id: u32,
    /// The name as declared.
    pub name: String,
    /// The type of its values.
    #[serde(rename = "type", with = "type_text")]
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
    /// The descriptors of the protocol buffer fields that the table's expressions read, in base64.
    #[serde(default, skip_serializing_if = "is_default")]
    pub fields: Option<String>,
    /// Whether the column's timestamps keep nanoseconds (level 5).
    #[serde(rename = "nanos", default, skip_serializing_if = "is_default")]
    pub has_nanos: bool,
    /// The digits to which writers round the values (level 6).
    #[serde(default, skip_serializing_if = "is_default")]
    pub precision: Option<Precision>,
    /// A second name, for queries and changes of rows (level 6).
    #[serde(default, skip_serializing_if = "is_default")]
    pub synonym: Option<String>,
    /// Whether stored arrays may be from before a change between STRING and BYTES (level 6).
    #[serde(rename = "mixed", default, skip_serializing_if = "is_default")]
    pub has_mixed_arrays: bool,
    /// The type in PostgreSQL's dialect. All columns of such a database have one (level 6).
    #[serde(default, skip_serializing_if = "is_default")]
    pub declared: Option<Declared>,
    /// How such a column got its own sequence.
    #[serde(default, skip_serializing_if = "is_default")]
    pub numbering: Option<Numbering>,
    /// See [`Catalog::has_all_letters`](super::Catalog::has_all_letters). Expressions see only columns.
    #[serde(rename = "letters", default, skip_serializing_if = "is_default")]
    pub has_all_letters: bool,
    /// Whether the column has the values of an index's expression or predicate (G34, level 7).
    #[serde(rename = "of_index", default, skip_serializing_if = "is_default")]
    pub serves_index: bool,
    /// Whether the declaration has `COLLATE "C"`, so that only ASCII letters have a case (level 8).
    #[serde(rename = "collate_c", default, skip_serializing_if = "is_default")]
    pub has_collation_c: bool,
    /// `OPTIONS` that have no effect.
    #[serde(default, skip_serializing_if = "is_default")]
    pub options: Options,
    /// See [`Unknown`].
    #[serde(flatten)]
    pub unknown: Unknown,
}

/// How a column in PostgreSQL's dialect declares its own sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Numbering {
    /// `serial`.
    Serial,
    /// `GENERATED BY DEFAULT AS IDENTITY`.
    ByDefault,
    /// `GENERATED ALWAYS AS IDENTITY`.
    Always,
}

/// An expression over the columns of one row, in the dialect of its database.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredFormula", into = "StoredFormula")]
pub struct Formula {
    /// The source text.
    pub text: String,
    /// The time zone in which the expression is computed.
    pub zone: ZoneSource,
    /// The ids of the columns that the expression refers to.
    pub uses: Vec<u32>,
}

/// Where an expression gets its time zone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ZoneSource {
    /// The default time zone of the database.
    #[default]
    Database,
    /// The zone of the connection that writes the row, as PostgreSQL's defaults and checks need it.
    Writer {
        /// The zone for rows that exist already, unless it is that of the database.
        declared: Option<String>,
    },
}

impl ZoneSource {
    /// Whether two writers can get different values for the same row.
    pub fn follows_writer(&self) -> bool {
        matches!(self, ZoneSource::Writer { .. })
    }
}

/// The conditions that a column's values must satisfy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    /// The type with its maximum length.
    #[serde(rename = "type", with = "type_text")]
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

/// The sources of a column's value in writes that do not set it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Defaults {
    /// The `DEFAULT` expression.
    #[serde(default, skip_serializing_if = "is_default")]
    pub default: Option<Formula>,
    /// The `ON UPDATE` expression.
    #[serde(default, skip_serializing_if = "is_default")]
    pub on_update: Option<Formula>,
    /// The id of the sequence.
    #[serde(default, skip_serializing_if = "is_default")]
    pub sequence: Option<u32>,
}

impl Column {
    /// Whether a file of rows has this column's values. The table computes generated ones, and in
    /// PostgreSQL's dialect also its hidden key.
    pub fn is_loaded(&self) -> bool {
        self.generated.is_none() && !(self.hidden && self.declared.is_some())
    }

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
            fields: None,
            has_nanos: false,
            precision: None,
            synonym: None,
            has_mixed_arrays: false,
            declared: None,
            numbering: None,
            has_all_letters: false,
            serves_index: false,
            has_collation_c: false,
            options: Options::new(),
            unknown: Unknown::new(),
        }
    }

    /// Whether the values are timestamps, or arrays of them.
    pub fn has_timestamps(&self) -> bool {
        matches!(self.data_type, Type::Timestamp | Type::Array(Element::Timestamp))
    }

    /// Sets the precision of a column that has no values yet. Other types are left as they are.
    pub(crate) fn set_nanos(&mut self, has_nanos: bool) {
        self.has_nanos = has_nanos && self.has_timestamps();
    }

    /// The number of floats that each value has, if the column declares one.
    pub fn dimensions(&self) -> Option<u32> {
        self.vector_length.or_else(|| self.declared?.dimensions())
    }

    /// Whether the column has the type `TOKENLIST`.
    pub fn is_tokenlist(&self) -> bool {
        self.data_type.has_tokens()
    }

    /// Converts a value to the column's type and precision, and checks its length.
    ///
    /// # Errors
    /// The value does not fit the type.
    pub fn coerce(&self, mut value: Value) -> crate::error::Result<Value> {
        if self.has_nanos {
            value = value.read_times()?;
        } else if self.has_timestamps() {
            value.cut_to_micros();
        }
        value.coerce(&self.data_type)
    }

    /// Like [`coerce`](Self::coerce), for a value to store: also rounds it to the declared digits.
    /// A key to look for must not be rounded, because it would find another row.
    ///
    /// # Errors
    /// The value does not fit the type.
    pub fn fit(&self, mut value: Value) -> crate::error::Result<Value> {
        if let Some(declared) = self.declared {
            if self.has_timestamps() {
                value = self.coerce(value)?;
            }
            return declared.fit(value.coerce(&crate::value::unbounded(&self.data_type))?);
        }
        let Some(precision) = self.precision else { return self.coerce(value) };
        // A text must become a timestamp before it is rounded, and a float a NUMERIC by rounding.
        if self.has_timestamps() {
            value = self.coerce(value)?;
        }
        precision.round(&mut value);
        let value = self.coerce(value)?;
        precision.check(&value).map(|()| value)
    }

    /// Whether the column's rules certainly accept a value, and leave it unchanged.
    #[inline]
    pub(crate) fn takes_as_given(&self, value: &Value) -> bool {
        self.unchecked.is_none()
            && self.precision.is_none()
            && self.declared.is_none_or(|declared| match value {
                Value::Int64(int) => declared.base.check_int(*int).is_ok(),
                Value::String(text) => {
                    declared.base != crate::value::BaseType::Inet
                        && declared.fit_text(text, false) == Ok(text)
                        && !text.contains('\0')
                }
                _ => declared.modifier.is_none(),
            })
            && match (value, &self.data_type) {
                (Value::Null, _) => !self.not_null,
                (Value::Timestamp(at), Type::Timestamp) => {
                    at.nanos == 0 && *value != Value::PENDING_COMMIT_TIMESTAMP
                }
                (Value::String(text), Type::String(Some(max))) => text.len() <= *max as usize,
                (Value::Bool(_), Type::Bool)
                | (Value::Int64(_), Type::Int64)
                | (Value::Float64(_), Type::Float64)
                | (Value::Numeric(_), Type::Numeric)
                | (Value::Date(_), Type::Date)
                | (Value::String(_), Type::String(None)) => true,
                _ => false,
            }
    }

    /// The name, and the synonym if there is one.
    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.name).chain(&self.synonym)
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

    /// Returns the defaults that the column gets back if the check of its stored rows fails.
    pub(crate) fn former_defaults(&self) -> Option<&Defaults> {
        self.unchecked.as_ref()?.defaults.as_deref()
    }

    /// Whether the column is known to be non-NULL in every stored row.
    pub fn has_no_null(&self) -> bool {
        self.not_null && self.unchecked.as_ref().is_none_or(|before| before.not_null)
    }
}

/// A key column, identified by id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyColumn {
    /// The column id.
    pub column: u32,
    /// Whether the order is descending.
    #[serde(default, skip_serializing_if = "is_default")]
    pub desc: bool,
}

/// The effect of deleting a parent row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OnDelete {
    /// The row's child rows are deleted too.
    #[serde(rename = "cascade")]
    Cascade,
    /// A parent row with child rows cannot be deleted.
    #[serde(rename = "no action")]
    NoAction,
}

/// `INTERLEAVE IN PARENT`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interleave {
    /// The id of the parent table.
    #[serde(rename = "table")]
    pub parent: u32,
    /// The effect of deleting a parent row.
    pub on_delete: OnDelete,
}

/// The phases in an index's life cycle. Constraints use only `Building` and `Public`.
///
/// | phase | written | used by queries | ends when |
/// |---|---|---|---|
/// | `Building` | yes | no | its job has filled it |
/// | `Public` | yes | yes | a statement drops it |
/// | `Leaving` | no | no | its entries are deleted |
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// Writers maintain the entries, while a job adds entries for existing rows.
    Building,
    /// The index is complete.
    Public,
    /// The index has been dropped, and its entries are being deleted.
    Leaving,
}

/// A secondary index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Index {
    /// The id. Tables and indexes draw their ids from the same counter, and ids are never reused.
    pub id: u32,
    /// The name as declared. Tables and indexes share one namespace.
    pub name: String,
    /// The name that an older program would have given to a managed index. It also resolves.
    #[serde(default, skip_serializing_if = "is_default")]
    pub synonym: Option<String>,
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
    /// Whether the index is a `UNIQUE` constraint, which is dropped with its table (level 6).
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_constraint: bool,
    /// Whether that constraint is a `PRIMARY KEY` that was added to a table with rows (G13).
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_primary: bool,
    /// Whether NULL sorts last in ascending columns, as in PostgreSQL (G10).
    #[serde(rename = "nulls_last", default, skip_serializing_if = "is_default")]
    pub has_nulls_last: bool,
    /// `OPTIONS` that have no effect.
    #[serde(default, skip_serializing_if = "is_default")]
    pub options: Options,
    /// The clauses of a search index. `None` for an ordinary one.
    #[serde(default, skip_serializing_if = "is_default", serialize_with = "sorted")]
    pub search: Option<Search>,
    /// The clauses of a vector index (level 8).
    #[serde(default, skip_serializing_if = "is_default", serialize_with = "sorted")]
    pub vectors: Option<Vectors>,
    /// The ids of the columns in `WHERE … IS NOT NULL`.
    #[serde(rename = "where", default, skip_serializing_if = "is_default")]
    pub filter: Vec<u32>,
    /// See [`Unknown`].
    #[serde(flatten)]
    pub unknown: Unknown,
}

impl Index {
    /// Whether the column is a part of the key, or is stored.
    pub(crate) fn has_column(&self, id: u32) -> bool {
        self.key.iter().any(|part| part.column == id) || self.storing.contains(&id)
    }

    /// Whether this is the index's name or its synonym.
    pub fn is_named(&self, name: &str) -> bool {
        self.name.is_same_name(name) || self.synonym.iter().any(|own| own.is_same_name(name))
    }

    /// Whether writers must keep the index entries up to date.
    pub fn is_written(&self) -> bool {
        self.phase != Phase::Leaving
    }

    /// Whether some rows may have no entry.
    pub fn is_sparse(&self) -> bool {
        self.null_filtered || !self.filter.is_empty()
    }
}

/// The clauses of `CREATE SEARCH INDEX`, with the ids of their columns.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Search {
    /// The `TOKENLIST` columns.
    pub lists: Vec<u32>,
    /// `STORING`. Like the next three, it does not change the entries.
    pub storing: Vec<u32>,
    /// `PARTITION BY`.
    pub partition: Vec<u32>,
    /// `ORDER BY`, and whether each column is `DESC`.
    pub order: Vec<(u32, bool)>,
    /// The table of `INTERLEAVE IN`.
    pub interleaved_in: Option<u32>,
}

/// The rule that each row has a parent row, if it was added to an existing table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParentRule {
    /// The id of the job that checks the stored rows.
    pub id: u32,
    /// See [`Phase`].
    pub phase: Phase,
}

/// A `CHECK` constraint, whose condition must be true or NULL for every row.
///
/// Writers enforce the constraint as soon as it is added. While it is `Building`, a job checks the
/// stored rows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// The id, drawn from the same counter as table ids.
    pub id: u32,
    /// The name.
    pub name: String,
    /// See [`Phase`].
    pub phase: Phase,
    /// The condition.
    pub formula: Formula,
}

/// A `FOREIGN KEY` constraint. Each row must refer to an existing row in the referenced table, or
/// have NULL in a referring column.
///
/// Writers enforce the constraint as soon as it is added. While it is `Building`, a job checks the
/// stored rows, and deletions do not cascade.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForeignKey {
    /// The id, drawn from the same counter as table ids.
    pub id: u32,
    /// The name.
    pub name: String,
    /// See [`Phase`].
    pub phase: Phase,
    /// The ids of the referring columns.
    pub columns: Vec<u32>,
    /// The id of the referenced table.
    pub table: u32,
    /// The ids of the referenced columns. They form the primary key or a UNIQUE index of the
    /// referenced table.
    pub referenced: Vec<u32>,
    /// The effect of deleting a referenced row.
    pub on_delete: OnDelete,
    /// Whether the constraint is `NOT ENFORCED`, in which case writers do not check it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_note: bool,
}

impl ForeignKey {
    /// Whether writers enforce the constraint.
    pub fn is_enforced(&self) -> bool {
        !self.is_note
    }

    /// Whether deleting a referenced row deletes the rows that refer to it (J12).
    pub fn cascades(&self) -> bool {
        let is_proven = self.phase == Phase::Public || has_fault(plants::UNPROVEN_CASCADE);
        self.is_enforced() && self.on_delete == OnDelete::Cascade && is_proven
    }
}

/// `ROW DELETION POLICY (OLDER_THAN(column, INTERVAL n DAY))`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deletion {
    /// The id of the timestamp column that determines the age of a row.
    pub column: u32,
    /// The age in days at which a row can be deleted.
    pub days: u32,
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
    /// The name of the primary key, in PostgreSQL's dialect. A hidden key has none.
    #[serde(default, skip_serializing_if = "is_default")]
    pub key_name: Option<String>,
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
    /// The further clauses of some of them, by their ids.
    #[serde(default, skip_serializing_if = "is_default")]
    pub restricted: Vec<(u32, Conduct)>,
    /// The ids of the constraints that are `NOT VALID`, so that older rows may break them (level 7).
    #[serde(default, skip_serializing_if = "is_default")]
    pub unproven: Vec<u32>,
    /// The declarations of some indexes, by their ids.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) shapes: Vec<(u32, Shape)>,
    /// `COMMENT ON`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub comments: Vec<(Commented, String)>,
    /// Set for a materialized view (level 7).
    #[serde(default, skip_serializing_if = "is_default")]
    pub materialized: Option<Materialized>,
    /// Alternative names for the table.
    #[serde(default, skip_serializing_if = "is_default")]
    pub synonyms: Vec<String>,
    /// The policy for deleting old rows in the background.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deletion: Option<Deletion>,
    /// `OPTIONS` that have no effect.
    #[serde(default, skip_serializing_if = "is_default")]
    pub options: Options,
    /// The rule that each row has a parent row, if it was added later.
    #[serde(default, skip_serializing_if = "is_default", serialize_with = "sorted")]
    pub parent_rule: Option<ParentRule>,
    /// How the author has spelled the table's expressions.
    #[serde(default, skip_serializing_if = "is_default")]
    pub spellings: Spellings,
    /// What the change streams record of this table (F1).
    #[serde(
        rename = "streams",
        default,
        skip_serializing_if = "is_default",
        serialize_with = "sorted"
    )]
    pub(crate) watches: Vec<Watch>,
    /// Whether the table is interleaved without `PARENT`, so that its rows need no parent row.
    #[serde(rename = "without_parent", default, skip_serializing_if = "is_default")]
    pub is_loose: bool,
    /// The ids of the table and its indexes, each with the id that its keys have instead (level 7).
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) key_ids: Vec<(u32, u32)>,
    /// The key ids that are out of use, each with its successor or itself. A job removes their rows.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) old_keys: Vec<(u32, u32)>,
    /// See [`Unknown`].
    #[serde(flatten)]
    pub unknown: Unknown,
}

impl Definition {
    /// Creates a table that has no indexes, no constraints and no parent.
    pub fn new(id: u32, name: &str, columns: Vec<Column>, key: Vec<KeyColumn>) -> Definition {
        Definition {
            id,
            name: name.to_owned(),
            next_column: columns.iter().map(|column| column.id).max().unwrap_or(0) + 1,
            key,
            key_name: None,
            columns,
            parent: None,
            indexes: Vec::new(),
            checks: Vec::new(),
            foreign_keys: Vec::new(),
            restricted: Vec::new(),
            unproven: Vec::new(),
            shapes: Vec::new(),
            comments: Vec::new(),
            materialized: None,
            synonyms: Vec::new(),
            deletion: None,
            options: Options::new(),
            parent_rule: None,
            spellings: Spellings::new(),
            watches: Vec::new(),
            is_loose: false,
            key_ids: Vec::new(),
            old_keys: Vec::new(),
            unknown: Unknown::new(),
        }
    }

    /// The columns of keys with `ON DELETE SET NULL`.
    pub(crate) fn nulled_in_googlesql(&self) -> impl Iterator<Item = &Column> {
        let sets_null = |key: &&ForeignKey| {
            self.conduct(key).action(key, true) == super::clauses::Action::SetNull
        };
        let ids = self.foreign_keys.iter().filter(sets_null).flat_map(|key| &key.columns);
        ids.filter_map(|id| self.column(*id)).filter(|column| column.declared.is_none())
    }

    /// The id in the keys of the table, or of one of its indexes (Z14).
    pub(crate) fn key_id(&self, id: u32) -> u32 {
        self.key_ids.iter().find(|(of, _)| *of == id).map_or(id, |(_, key_id)| *key_id)
    }

    /// The dialect of the table's database.
    pub fn dialect(&self) -> super::Dialect {
        super::Dialect::of(&self.columns)
    }

    /// The names of the table and of all its parts.
    pub fn names(&self) -> impl Iterator<Item = &String> {
        let own = std::iter::once(&self.name).chain(&self.synonyms);
        own.chain(self.columns.iter().flat_map(Column::names))
            .chain(self.indexes.iter().map(|index| &index.name))
            .chain(self.checks.iter().map(|check| &check.name))
            .chain(self.foreign_keys.iter().map(|key| &key.name))
    }

    /// The indexes that are `UNIQUE` constraints.
    pub fn unique_constraints(&self) -> impl Iterator<Item = &Index> {
        self.indexes.iter().filter(|index| index.is_constraint && index.is_written())
    }

    /// Whether a `CHECK`, `FOREIGN KEY` or `UNIQUE` constraint has this name.
    pub(crate) fn has_constraint(&self, name: &str) -> bool {
        self.constraint_names().any(|own| own.is_same_name(name))
    }

    pub(crate) fn constraint_names(&self) -> impl Iterator<Item = &String> {
        self.checks
            .iter()
            .map(|check| &check.name)
            .chain(&self.key_name)
            .chain(self.foreign_keys.iter().map(|key| &key.name))
            .chain(self.unique_constraints().map(|index| &index.name))
    }

    /// Adds or removes the need for a parent row, without a check of the stored rows.
    pub(crate) fn set_loose(&mut self, is_loose: bool) {
        (self.is_loose, self.parent_rule) = (is_loose, None);
    }

    /// Whether writers must evaluate expressions.
    pub fn has_formulas(&self) -> bool {
        let has_formula = |column: &Column| {
            column.default.is_some()
                || column.on_update.is_some()
                || column.generated.is_some()
                || column.sequence.is_some()
        };
        !self.checks.is_empty() || self.columns.iter().any(has_formula)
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
        self.columns.iter().find(|column| column.names().any(|own| own.is_same_name(name)))
    }

    /// Removes indexes, with the columns of their expressions.
    pub(crate) fn remove_indexes(&mut self, is_gone: impl Fn(&Index) -> bool) {
        let gone = Vec::from_iter(self.indexes.extract_if(.., |index| is_gone(index)));
        self.remove_unindexed(|column| gone.iter().any(|index| index.has_column(column.id)));
    }

    /// Removes columns that stand for expressions, unless an index has them.
    pub(crate) fn remove_unindexed(&mut self, is_meant: impl Fn(&Column) -> bool) {
        let is_indexed = |id: u32| self.indexes.iter().any(|index| index.has_column(id));
        self.columns.retain(|of| !of.serves_index || !is_meant(of) || is_indexed(of.id));
    }

    /// Returns the definition as it will be once all its jobs have finished, for a table without
    /// rows.
    pub(crate) fn at_rest(mut self) -> Definition {
        let replaced: Vec<u32> = self.indexes.iter().filter_map(|index| index.replaces).collect();
        self.remove_indexes(|index| !index.is_written() || replaced.contains(&index.id));
        for index in &mut self.indexes {
            (index.phase, index.replaces) = (Phase::Public, None);
        }
        self.checks.iter_mut().for_each(|check| check.phase = Phase::Public);
        self.foreign_keys.iter_mut().for_each(|key| key.phase = Phase::Public);
        for column in &mut self.columns {
            (column.unchecked, column.missing, column.filling) = (None, None, false);
        }
        self.parent_rule = None;
        (self.key_ids, self.old_keys) = Default::default();
        self
    }

    /// Returns the definition without the parts that change the result of no statement: dropped
    /// indexes, and the progress of jobs whose success only confirms what writers already do.
    ///
    /// If this function returns equal results for two definitions, a transaction that was planned
    /// with the first can commit under the second.
    pub fn for_writers(&self) -> Definition {
        let mut plain = self.clone();
        plain.indexes.retain(Index::is_written);
        plain.indexes.iter_mut().for_each(|index| index.phase = Phase::Public);
        plain.checks.iter_mut().for_each(|check| check.phase = Phase::Public);
        let keys = plain
            .foreign_keys
            .iter_mut()
            .filter(|key| key.on_delete != OnDelete::Cascade && self.conduct(key).only_restricts());
        keys.for_each(|key| key.phase = Phase::Public);
        let columns = plain.columns.iter_mut().filter(|column| column.is_only_tightened());
        columns.for_each(|column| column.unchecked = None);
        plain.parent_rule = None;
        plain.old_keys.clear();
        plain.comments.clear();
        if has_fault(plants::EARLY_SYNONYM) {
            plain.synonyms.clear();
        }
        plain
    }
}
