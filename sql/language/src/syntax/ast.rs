//! The syntax tree of a statement, grouped by the part that runs it.

#![allow(missing_docs, reason = "most variants are named after their statements")]

use super::conflict::OnConflict;
use super::dml::{Delete, Insert, Name, Update};
use super::placement::{DefinePlacement, Move, SetOptions};
use super::session::{Characteristics, Variable};
use super::user::UserCommand;
use sqlparser::ast::{Expr, Query, TableWithJoins, With};
use std::time::Duration;
use tables::Type;
use tables::change::{self, CreateTable};
use tables::change::{Change, Element, NewOptions};
use txn::client::TimestampBound;

/// A parsed statement. Its names are not resolved yet.
#[derive(Clone)]
pub enum Ast {
    /// `SELECT` and `WITH`, for the query engine.
    Query(Box<Query>),
    /// `EXPLAIN`. With `analyze`, the query runs and is measured.
    Explain {
        analyze: bool,
        query: Box<Query>,
    },
    /// `EXPLAIN` before a [`Dml`] statement. With `analyze`, the change takes effect.
    ExplainChange {
        analyze: bool,
        change: Box<Ast>,
    },
    Dml(Dml, Box<Clauses>),
    /// `PARTITIONED` before an `UPDATE` or a `DELETE`.
    Partitioned(Box<Ast>),
    Show(Show),
    Session(SessionCommand),
    Schema(SchemaCommand),
    Batch(BatchCommand),
    Database(DatabaseCommand),
    Placement(PlacementCommand),
    User(UserCommand),
    /// A statement of a cluster's operator.
    Operator(super::operator::OperatorCommand),
    /// A statement that only PostgreSQL's dialect has.
    Postgres(Box<crate::postgres::parse::Command>),
}

/// A change of rows, which a read-write transaction runs.
#[derive(Clone)]
pub enum Dml {
    Insert(Insert),
    Update(Update),
    Delete(Delete),
}

impl Dml {
    /// The `ON CONFLICT` clause of an `INSERT`.
    pub fn conflict(&self) -> Option<&OnConflict> {
        let Dml::Insert(insert) = self else { return None };
        insert.conflict.as_deref()
    }
}

/// The clauses that several kinds of [`Dml`] statements share.
#[derive(Clone, Default)]
pub struct Clauses {
    /// The names before the last one in `SET a.b.c`, with the position of that assignment.
    pub(crate) prefixes: Vec<(usize, Vec<sqlparser::ast::Ident>)>,
    /// The `ASSERT_ROWS_MODIFIED` count.
    pub asserted: Option<Expr>,
    /// `WITH` before an `UPDATE` or a `DELETE`.
    pub with: Option<With>,
    /// The tables of `UPDATE … FROM` or `DELETE … USING`.
    pub from: Vec<TableWithJoins>,
    /// A spelling that Cloud Spanner lacks, and what to write there.
    pub foreign: Option<(&'static str, &'static str)>,
}

impl Clauses {
    /// Whether the statement names tables besides its target, outside of expressions.
    pub fn has_more_tables(&self) -> bool {
        self.with.is_some() || !self.from.is_empty()
    }
}

/// A statement that any transaction answers from its catalog.
#[derive(Clone)]
pub enum Show {
    Tables,
    /// `None` means all tables.
    Indexes(Option<Name>),
    /// `DESCRIBE`.
    Columns(Name),
    CreateTable(Name),
}

/// A statement about a session's transaction or variables.
#[derive(Clone, Debug)]
pub enum SessionCommand {
    Begin(Characteristics),
    Commit,
    Rollback,
    Savepoint(Name),
    RollbackTo(Name),
    Release(Name),
    ResetAll,
    SetTransaction(Characteristics),
    SetStaleness(TimestampBound),
    /// `None` is `RESET ROLE`.
    SetRole(Option<Name>),
    /// `None` removes the limit.
    SetTimeout(Option<Duration>),
    ShowTimeout,
    ShowTimeZone,
    ShowVariable(Variable),
}

/// A schema change, or a statement about its jobs or about statistics.
#[derive(Clone)]
pub enum SchemaCommand {
    CreateTableAs(CreateTableAs),
    Creation(Creation),
    DropTable { name: Name, if_exists: bool },
    Change(Change),
    ShowJobs,
    CancelJob(Name),
    Analyze,
}

/// `CREATE TABLE … AS`.
#[derive(Clone)]
pub struct CreateTableAs {
    /// The name, and perhaps a key.
    pub table: CreateTable,
    pub query: Box<Query>,
}

/// `CREATE TABLE` with `TEMP` or `OR REPLACE`, or `CREATE TEMP VIEW`.
#[derive(Clone)]
pub struct Creation {
    pub name: String,
    /// The statement without these words.
    pub plain: Box<Ast>,
    pub is_temporary: bool,
    pub replaces: bool,
}

/// A statement that begins or ends a batch of schema changes.
#[derive(Clone)]
pub enum BatchCommand {
    Start,
    Run,
    Abort,
}

/// A statement about the databases of a universe.
#[derive(Clone)]
pub enum DatabaseCommand {
    Create {
        name: Name,
        like: Option<Name>,
        if_not_exists: bool,
    },
    Drop {
        name: Name,
        if_exists: bool,
    },
    Show,
    Use(Name),
    /// `ALTER DATABASE … SET OPTIONS (strict = …)`. `None` means the session's database.
    SetSwitch {
        database: Option<Name>,
        switch: tables::catalog::Switch,
        is_on: bool,
    },
    /// `ALTER DATABASE … SET OPTIONS` with options that have no effect, and perhaps others.
    Tune {
        database: Option<Name>,
        options: NewOptions,
        others: Option<SetOptions>,
    },
}

/// A statement about where keys are stored, or about options.
#[derive(Clone, Debug)]
pub enum PlacementCommand {
    Move(Move),
    SetOptions(SetOptions),
    Define(DefinePlacement),
    Drop {
        name: Name,
        if_exists: bool,
    },
    /// `None` means all tables.
    ShowRanges(Option<Name>),
    ShowPlacements,
}

impl Ast {
    /// Returns the schema change that the statement makes, if it is one. `ALTER DATABASE` is one if
    /// it sets only `default_time_zone` and names no database.
    pub fn schema_change(&self) -> Option<Change> {
        let change = match self {
            Ast::Schema(SchemaCommand::Change(change)) => change.clone(),
            Ast::Schema(SchemaCommand::DropTable { name, if_exists }) => {
                Change::DropTable { name: name.text.clone(), if_exists: *if_exists }
            }
            Ast::Database(DatabaseCommand::Tune { database: None, options, others: None }) => {
                Change::SetOptions(Element::Database, options.clone())
            }
            Ast::Placement(PlacementCommand::SetOptions(SetOptions {
                database: None,
                retention: None,
                placement: None,
                time_zone: Some(zone),
                ..
            })) => Change::SetTimeZone(zone.as_ref().map(|zone| zone.text.clone())),
            _ => return None,
        };
        Some(with_nanos(change))
    }
}

impl From<Change> for Ast {
    fn from(change: Change) -> Ast {
        Ast::Schema(SchemaCommand::Change(change))
    }
}

/// Gives nanoseconds to the new columns of a statement.
pub(crate) fn with_nanos(mut change: Change) -> Change {
    let has_nanos = adds_timestamps(&change);
    if let Some(clauses) = change.clauses_mut() {
        clauses.has_nanos = has_nanos;
    }
    change
}

/// Whether a statement declares a new column with timestamps.
fn adds_timestamps(statement: &Change) -> bool {
    let columns = match statement {
        Change::CreateTable(table) => &table.columns[..],
        Change::AlterTable { change: change::TableChange::AddColumn { column, .. }, .. } => {
            std::slice::from_ref(column)
        }
        _ => &[],
    };
    columns.iter().any(|column| {
        matches!(column.data_type, Type::Timestamp | Type::Array(tables::Element::Timestamp))
    })
}
