//! The kinds of statements, as a result reports them.

use std::fmt;
use tables::catalog::ElementKind;
use tables::change::{Change, NewObject};

/// The kind of statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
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
    /// `CREATE FUNCTION`.
    CreateFunction,
    /// `DROP FUNCTION`.
    DropFunction,
    /// `CREATE CHANGE STREAM`.
    CreateChangeStream,
    /// `DROP CHANGE STREAM`.
    DropChangeStream,
    /// `CREATE LOCALITY GROUP`.
    CreateLocalityGroup,
    /// `DROP LOCALITY GROUP`.
    DropLocalityGroup,
    /// `CREATE PROPERTY GRAPH`.
    CreateGraph,
    /// `DROP PROPERTY GRAPH`.
    DropGraph,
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
    /// `CANCEL QUERY`.
    CancelQuery,
    /// `CANCEL SESSION`.
    CancelSession,
    /// `CREATE BACKUP SCHEDULE`.
    CreateSchedule,
    /// `DROP BACKUP SCHEDULE`.
    DropSchedule,
    /// `DROP BACKUP PIN`.
    DropPin,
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

impl Command {
    /// The kind of a schema change.
    pub(crate) fn of(change: &Change) -> Command {
        use Change as C;
        match change {
            C::CreateTable(_) => Command::CreateTable,
            C::DropTable { .. } | C::DropTableAndIndexes { .. } => Command::DropTable,
            C::CreateIndex(_) | C::CreateSearchIndex(_) | C::CreateVectorIndex(..) => {
                Command::CreateIndex
            }
            C::DropIndex { .. } => Command::DropIndex,
            C::Edit(..) => Command::Alter,
            C::CreateObject(object) => match object.kind {
                NewObject::View { .. } => Command::CreateView,
                NewObject::Sequence(_) => Command::CreateSequence,
                NewObject::Schema => Command::CreateSchema,
            },
            C::CreateFunction { .. } => Command::CreateFunction,
            C::CreateGraph { .. } => Command::CreateGraph,
            C::CreateStream { .. } => Command::CreateChangeStream,
            C::CreateLocalityGroup(..) => Command::CreateLocalityGroup,
            C::DropObject { what, .. } => match what {
                ElementKind::Table => Command::DropTable,
                ElementKind::View => Command::DropView,
                ElementKind::Sequence => Command::DropSequence,
                ElementKind::Schema => Command::DropSchema,
                ElementKind::ChangeStream => Command::DropChangeStream,
                ElementKind::Function | ElementKind::TableFunction => Command::DropFunction,
                ElementKind::Graph => Command::DropGraph,
                ElementKind::VectorIndex => Command::DropIndex,
                ElementKind::LocalityGroup => Command::DropLocalityGroup,
            },
            C::CreateRole(_) => Command::CreateRole,
            C::DropRole(_) | C::DropRoleIfExists(_) => Command::DropRole,
            C::Grant(grant) if grant.is_revoked => Command::Revoke,
            C::Grant(_) => Command::Grant,
            C::CreateBundle(_) => Command::CreateProtoBundle,
            C::DropBundle => Command::DropProtoBundle,
            C::AlterTable { .. }
            | C::AlterIndex(_)
            | C::RebuildIndex(_)
            | C::AlterSequence { .. }
            | C::AlterBundle(_)
            | C::AlterStream { .. }
            | C::RenameTables(_)
            | C::SetInterleave { .. }
            | C::SetNumberedDefault { .. }
            | C::SetOptions(..)
            | C::SetTimeZone(_) => Command::Alter,
        }
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Command::Select => "SELECT",
            Command::Insert => "INSERT",
            Command::Update => "UPDATE",
            Command::Delete => "DELETE",
            Command::CreateTable => "CREATE TABLE",
            Command::DropTable => "DROP TABLE",
            Command::CreateIndex => "CREATE INDEX",
            Command::DropIndex => "DROP INDEX",
            Command::CreateView => "CREATE VIEW",
            Command::DropView => "DROP VIEW",
            Command::CreateSequence => "CREATE SEQUENCE",
            Command::DropSequence => "DROP SEQUENCE",
            Command::CreateSchema => "CREATE SCHEMA",
            Command::DropSchema => "DROP SCHEMA",
            Command::CreateFunction => "CREATE FUNCTION",
            Command::DropFunction => "DROP FUNCTION",
            Command::CreateChangeStream => "CREATE CHANGE STREAM",
            Command::DropChangeStream => "DROP CHANGE STREAM",
            Command::CreateLocalityGroup => "CREATE LOCALITY GROUP",
            Command::DropLocalityGroup => "DROP LOCALITY GROUP",
            Command::CreateGraph => "CREATE PROPERTY GRAPH",
            Command::DropGraph => "DROP PROPERTY GRAPH",
            Command::CreateRole => "CREATE ROLE",
            Command::DropRole => "DROP ROLE",
            Command::Grant => "GRANT",
            Command::Revoke => "REVOKE",
            Command::CreateProtoBundle => "CREATE PROTO BUNDLE",
            Command::DropProtoBundle => "DROP PROTO BUNDLE",
            Command::CreateDatabase => "CREATE DATABASE",
            Command::DropDatabase => "DROP DATABASE",
            Command::Use => "USE",
            Command::Begin => "BEGIN",
            Command::Commit => "COMMIT",
            Command::Rollback => "ROLLBACK",
            Command::Set => "SET",
            Command::Show => "SHOW",
            Command::Explain => "EXPLAIN",
            Command::Move => "MOVE",
            Command::Alter => "ALTER",
            Command::CreatePlacement => "CREATE PLACEMENT",
            Command::DropPlacement => "DROP PLACEMENT",
            Command::CancelJob => "CANCEL JOB",
            Command::CancelQuery => "CANCEL QUERY",
            Command::CancelSession => "CANCEL SESSION",
            Command::CreateSchedule => "CREATE BACKUP SCHEDULE",
            Command::DropSchedule => "DROP BACKUP SCHEDULE",
            Command::DropPin => "DROP BACKUP PIN",
            Command::Analyze => "ANALYZE",
            Command::StartBatch => "START BATCH",
            Command::Batched => "added to the batch",
            Command::RunBatch => "RUN BATCH",
            Command::AbortBatch => "ABORT BATCH",
        })
    }
}
