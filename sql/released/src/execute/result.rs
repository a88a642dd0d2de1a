//! The result of a statement.

use crate::Profile;
use live::Command;
use proto::request::Receipt;
use std::fmt;
use tables::convert::{FromLive, Release};
use tables::{Error, Field, Result, Row, Type, Value};

/// A result column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResultColumn {
    /// The alias, the column name as written, or the expression text. Columns that come from `*`
    /// have their declared names.
    pub name: String,
    /// The type, without a maximum length.
    pub data_type: Type,
}

/// The kind of statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tag {
    /// `SELECT`, `WITH`.
    Select,
    /// `INSERT` of any kind.
    Insert,
    /// `UPDATE`.
    Update,
    /// `DELETE`.
    Delete,
    /// `CREATE TABLE`.
    CreateTable,
    /// `DROP TABLE`.
    DropTable,
    /// `CREATE INDEX`.
    CreateIndex,
    /// `DROP INDEX`.
    DropIndex,
    /// `CREATE VIEW`.
    CreateView,
    /// `DROP VIEW`.
    DropView,
    /// `CREATE SEQUENCE`.
    CreateSequence,
    /// `DROP SEQUENCE`.
    DropSequence,
    /// `CREATE SCHEMA`.
    CreateSchema,
    /// `DROP SCHEMA`.
    DropSchema,
    /// `CREATE ROLE`.
    CreateRole,
    /// `DROP ROLE`.
    DropRole,
    /// `GRANT`.
    Grant,
    /// `REVOKE`.
    Revoke,
    /// `CREATE PROTO BUNDLE`.
    CreateProtoBundle,
    /// `DROP PROTO BUNDLE`.
    DropProtoBundle,
    /// `CREATE DATABASE`.
    CreateDatabase,
    /// `DROP DATABASE`.
    DropDatabase,
    /// `USE`.
    Use,
    /// `BEGIN`.
    Begin,
    /// `COMMIT`.
    Commit,
    /// `ROLLBACK`.
    Rollback,
    /// `SET` of any kind.
    Set,
    /// `SHOW` and `DESCRIBE`.
    Show,
    /// `EXPLAIN`.
    Explain,
    /// `MOVE` of any kind.
    Move,
    /// `ALTER` of any kind.
    Alter,
    /// `CREATE PLACEMENT`.
    CreatePlacement,
    /// `DROP PLACEMENT`.
    DropPlacement,
    /// `CANCEL JOB`.
    CancelJob,
    /// `ANALYZE`.
    Analyze,
    /// `START BATCH DDL`.
    StartBatch,
    /// A schema change that was added to a batch, and has not run yet.
    Batched,
    /// `RUN BATCH`.
    RunBatch,
    /// `ABORT BATCH`.
    AbortBatch,
}

impl fmt::Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Tag::Select => "SELECT",
            Tag::Insert => "INSERT",
            Tag::Update => "UPDATE",
            Tag::Delete => "DELETE",
            Tag::CreateTable => "CREATE TABLE",
            Tag::DropTable => "DROP TABLE",
            Tag::CreateIndex => "CREATE INDEX",
            Tag::DropIndex => "DROP INDEX",
            Tag::CreateView => "CREATE VIEW",
            Tag::DropView => "DROP VIEW",
            Tag::CreateSequence => "CREATE SEQUENCE",
            Tag::DropSequence => "DROP SEQUENCE",
            Tag::CreateSchema => "CREATE SCHEMA",
            Tag::DropSchema => "DROP SCHEMA",
            Tag::CreateRole => "CREATE ROLE",
            Tag::DropRole => "DROP ROLE",
            Tag::Grant => "GRANT",
            Tag::Revoke => "REVOKE",
            Tag::CreateProtoBundle => "CREATE PROTO BUNDLE",
            Tag::DropProtoBundle => "DROP PROTO BUNDLE",
            Tag::CreateDatabase => "CREATE DATABASE",
            Tag::DropDatabase => "DROP DATABASE",
            Tag::Use => "USE",
            Tag::Begin => "BEGIN",
            Tag::Commit => "COMMIT",
            Tag::Rollback => "ROLLBACK",
            Tag::Set => "SET",
            Tag::Show => "SHOW",
            Tag::Explain => "EXPLAIN",
            Tag::Move => "MOVE",
            Tag::Alter => "ALTER",
            Tag::CreatePlacement => "CREATE PLACEMENT",
            Tag::DropPlacement => "DROP PLACEMENT",
            Tag::CancelJob => "CANCEL JOB",
            Tag::Analyze => "ANALYZE",
            Tag::StartBatch => "START BATCH",
            Tag::Batched => "added to the batch",
            Tag::RunBatch => "RUN BATCH",
            Tag::AbortBatch => "ABORT BATCH",
        })
    }
}

impl FromLive<Command> for Tag {
    fn from_live(command: Command) -> Tag {
        match command {
            Command::Select => Tag::Select,
            Command::Insert => Tag::Insert,
            Command::Update => Tag::Update,
            Command::Delete => Tag::Delete,
            Command::CreateTable => Tag::CreateTable,
            Command::DropTable => Tag::DropTable,
            Command::CreateIndex => Tag::CreateIndex,
            Command::DropIndex => Tag::DropIndex,
            Command::CreateView => Tag::CreateView,
            Command::DropView => Tag::DropView,
            Command::CreateSequence => Tag::CreateSequence,
            Command::DropSequence => Tag::DropSequence,
            Command::CreateSchema => Tag::CreateSchema,
            Command::DropSchema => Tag::DropSchema,
            Command::CreateRole => Tag::CreateRole,
            Command::DropRole => Tag::DropRole,
            Command::Grant => Tag::Grant,
            Command::Revoke => Tag::Revoke,
            Command::CreateProtoBundle => Tag::CreateProtoBundle,
            Command::DropProtoBundle => Tag::DropProtoBundle,
            Command::CreateDatabase => Tag::CreateDatabase,
            Command::DropDatabase => Tag::DropDatabase,
            Command::Use => Tag::Use,
            Command::Begin => Tag::Begin,
            Command::Commit => Tag::Commit,
            Command::Rollback => Tag::Rollback,
            Command::Set => Tag::Set,
            Command::Show => Tag::Show,
            Command::Explain => Tag::Explain,
            Command::Move => Tag::Move,
            Command::Alter
            | Command::CreateFunction
            | Command::DropFunction
            | Command::CreateChangeStream
            | Command::DropChangeStream
            | Command::CreateGraph
            | Command::DropGraph
            | Command::CreateLocalityGroup
            | Command::DropLocalityGroup => Tag::Alter,
            Command::CreatePlacement => Tag::CreatePlacement,
            Command::DropPlacement => Tag::DropPlacement,
            Command::CancelJob | Command::CancelQuery | Command::CancelSession => Tag::CancelJob,
            Command::CreateSchedule | Command::DropSchedule | Command::DropPin => Tag::Alter,
            Command::Analyze => Tag::Analyze,
            Command::StartBatch => Tag::StartBatch,
            Command::Batched => Tag::Batched,
            Command::RunBatch => Tag::RunBatch,
            Command::AbortBatch => Tag::AbortBatch,
        }
    }
}

/// The result of a statement. [`next_batch`](Self::next_batch) streams the rows using bounded
/// memory. Dropping the result stops the query.
pub struct ResultSet {
    /// The kind of statement.
    pub tag: Tag,
    /// The result columns. Empty for statements that do not return rows.
    pub columns: Vec<ResultColumn>,
    /// The number of rows that a DML statement affected, or `None` for other statements.
    pub affected: Option<u64>,
    /// The commit receipt, if the statement committed. This applies to DML outside a transaction,
    /// schema changes, and `COMMIT`.
    pub receipt: Option<Receipt>,
    live: live::ResultSet,
    fields: Vec<Vec<Field>>,
    shows_nanos: bool,
}

impl FromLive<live::ResultSet> for ResultSet {
    fn from_live(mut live: live::ResultSet) -> ResultSet {
        let column = |column: &live::ResultColumn| ResultColumn {
            name: column.name.clone(),
            data_type: column.data_type.release(),
        };
        ResultSet {
            tag: live.command.release(),
            columns: live.columns.iter().map(column).collect(),
            affected: live.affected,
            receipt: live.receipt.take(),
            fields: (0..live.columns.len())
                .map(|column| live.fields(column).to_vec().release())
                .collect(),
            shows_nanos: false,
            live,
        }
    }
}

impl ResultSet {
    /// Returns the STRUCT fields of an `ARRAY<STRUCT>` column. The result is empty for other
    /// columns.
    pub fn fields(&self, column: usize) -> &[Field] {
        self.fields.get(column).map_or(&[], |fields| fields)
    }

    /// Returns the full name of a column's protocol buffer type, if the statement returns a table
    /// column of that type unchanged. The values are BYTES for a message, and INT64 for an enum.
    pub fn proto(&self, column: usize) -> Option<&str> {
        tables::convert::marker(self.live.columns.get(column)?.data_type)
            .or(self.live.proto(column))
    }

    /// Whether the statement gives the column a name. Otherwise its name is the text of its
    /// expression.
    pub fn is_named(&self, column: usize) -> bool {
        self.live.is_named(column)
    }

    /// The plan that computes the rows, with its metrics. Only the results of
    /// [`Transaction::profile`](crate::Transaction::profile) and
    /// [`ReadOnlyTransaction::profile`](crate::ReadOnlyTransaction::profile) have a plan.
    pub fn profile(&self) -> Option<Profile> {
        self.live.profile()
    }

    /// Returns the next batch of rows, which is never empty, or `None` after the last row.
    ///
    /// # Errors
    /// The query has failed. No rows follow.
    pub async fn next_batch(&mut self) -> Result<Option<Vec<Row>>> {
        Ok(self.try_next_batch().await?)
    }

    /// Returns all rows. Intended for small results.
    ///
    /// # Errors
    /// The same as for [`next_batch`](Self::next_batch).
    pub async fn collect(self) -> Result<Vec<Row>> {
        Ok(self.try_collect().await?)
    }

    /// Like [`next_batch`](Self::next_batch), but an error has its code and its subject.
    pub async fn try_next_batch(&mut self) -> Result<Option<Vec<Row>>, Error> {
        let mut batch: Option<Vec<Row>> = self.live.next_batch().await?.release();
        if !self.shows_nanos {
            batch.iter_mut().flatten().flatten().for_each(Value::drop_nanos);
        }
        Ok(batch)
    }

    /// Like [`collect`](Self::collect), but an error has its code and its subject.
    pub async fn try_collect(mut self) -> Result<Vec<Row>, Error> {
        let mut rows = Vec::new();
        while let Some(batch) = self.try_next_batch().await? {
            rows.extend(batch);
        }
        Ok(rows)
    }

    /// Keeps the nanoseconds of timestamps from now on. Returns whether it has done so before.
    #[doc(hidden)]
    pub fn show_nanos(&mut self) -> bool {
        std::mem::replace(&mut self.shows_nanos, true)
    }
}

impl fmt::Debug for ResultSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ResultSet")
            .field("tag", &self.tag)
            .field("columns", &self.columns)
            .field("affected", &self.affected)
            .finish_non_exhaustive()
    }
}
