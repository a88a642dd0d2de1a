//! Parses statements. [`split()`] splits a script without parsing it, and [`Literal`] formats values.
//!
//! A [`Statement`] is a view of the tree that sessions run. It never gets new variants.

pub use ddl::{ColumnDefinition, CreateTable};
pub use dml::{Delete, Insert, InsertKind, InsertSource, Name, Update};
pub use placement::{DefinePlacement, Keys, Move, SetOptions};
pub use session::{TransactionKind, Variable};
pub use split::{Part, PartKind, Scanner, StatementText, parts, quoted, split};

use language::googlesql::parse as parser;
use language::googlesql::parse::assertion::ASSERT_ROWS;
use language::googlesql::parse::nested::Nested;
use language::syntax::{
    Ast, BatchCommand, DatabaseCommand, Dml, PlacementCommand, SchemaCommand, SessionCommand, Show,
};
use live::internal::Change;
use live::internal::check_time_zone;
use sqlparser::ast::Query;
use std::fmt;
use tables::convert::ToLive;
use tables::{Result, SqlError, Value, change};
use txn::client::TimestampBound;

/// A parsed statement. Its names are not resolved yet.
#[derive(Clone, Debug, PartialEq)]
pub enum Statement {
    /// `CREATE TABLE`.
    CreateTable(CreateTable),
    /// `DROP TABLE`.
    DropTable {
        /// The table.
        name: Name,
        /// Whether the statement has `IF EXISTS`.
        if_exists: bool,
    },
    /// `ALTER TABLE`, and statements about indexes, views, sequences, named schemas and roles.
    ChangeSchema(change::Statement),
    /// `INSERT`, `INSERT OR UPDATE`, `INSERT OR IGNORE`.
    Insert(Insert),
    /// `UPDATE`.
    Update(Update),
    /// `DELETE`.
    Delete(Delete),
    /// `SELECT`, `WITH`.
    Query(Box<Query>),
    /// `EXPLAIN` followed by a query.
    Explain {
        /// Whether to run the query and measure its row counts and time.
        analyze: bool,
        /// The query.
        query: Box<Query>,
    },
    /// `BEGIN`. `None` means read-write.
    Begin(Option<TransactionKind>),
    /// `COMMIT`.
    Commit,
    /// `ROLLBACK`.
    Rollback,
    /// `SET TRANSACTION`.
    SetTransaction(TransactionKind),
    /// `SET READ_ONLY_STALENESS`.
    SetStaleness(TimestampBound),
    /// `SET ROLE`, or `RESET ROLE` if the name is `None`.
    SetRole(Option<Name>),
    /// `SHOW VARIABLE`.
    ShowVariable(Variable),
    /// `SHOW TABLES`.
    ShowTables,
    /// `DESCRIBE t`.
    Describe(Name),
    /// `SHOW CREATE TABLE t`.
    ShowCreateTable(Name),
    /// `SHOW INDEXES [FROM t]`. `None` means all tables.
    ShowIndexes(Option<Name>),
    /// `SHOW JOBS`.
    ShowJobs,
    /// `CANCEL JOB`, with the job id.
    CancelJob(Name),
    /// `ANALYZE`.
    Analyze,
    /// `START BATCH DDL`.
    StartBatch,
    /// `RUN BATCH`.
    RunBatch,
    /// `ABORT BATCH`.
    AbortBatch,
    /// `CREATE DATABASE`.
    CreateDatabase {
        /// The new database.
        name: Name,
        /// The database to copy the schema from, as named by `LIKE`.
        like: Option<Name>,
        /// Whether the statement has `IF NOT EXISTS`.
        if_not_exists: bool,
    },
    /// `DROP DATABASE`.
    DropDatabase {
        /// The database.
        name: Name,
        /// Whether the statement has `IF EXISTS`.
        if_exists: bool,
    },
    /// `SHOW DATABASES`.
    ShowDatabases,
    /// `USE name`, which selects the database for subsequent statements.
    Use(Name),
    /// `MOVE DIRECTORY`, `MOVE TABLE`.
    Move(Move),
    /// `ALTER … SET OPTIONS`.
    SetOptions(SetOptions),
    /// `CREATE PLACEMENT`, `ALTER PLACEMENT`.
    DefinePlacement(DefinePlacement),
    /// `DROP PLACEMENT`.
    DropPlacement {
        /// The placement.
        name: Name,
        /// Whether the statement has `IF EXISTS`.
        if_exists: bool,
    },
    /// `SHOW RANGES [FROM t]`. `None` means all tables.
    ShowRanges(Option<Name>),
    /// `SHOW PLACEMENTS`.
    ShowPlacements,
}

/// Parses exactly one statement, which may end with a semicolon.
///
/// # Errors
/// `Syntax`, `Unsupported` or `Limit`, with the position if it is known. [`Statement`] cannot
/// represent newer statements, such as `INSERT … ON CONFLICT` and `SAVEPOINT`, so this function
/// returns `Unsupported` for them. Use a session to run them.
pub fn parse(sql: &str) -> Result<Statement> {
    let ast = parser::parse(sql)?;
    check_time_zone(&ast)?;
    Ok(match ast {
        Ast::Dml(_, clauses) if clauses.conflict.is_some() => {
            return Err(needs_session("ON CONFLICT"));
        }
        Ast::Dml(_, clauses) if clauses.asserted.is_some() => {
            return Err(needs_session(ASSERT_ROWS));
        }
        Ast::Dml(_, clauses) if clauses.has_more_tables() => {
            return Err(needs_session("a change that names further tables"));
        }
        Ast::Dml(_, clauses) if clauses.alias.is_some() => {
            return Err(needs_session("an alias in an INSERT"));
        }
        Ast::Dml(Dml::Update(update), _)
            if update.set.iter().any(|(_, value)| Nested::of(value).is_some()) =>
        {
            return Err(needs_session("a nested statement"));
        }
        Ast::Session(SessionCommand::SetTimeout(_) | SessionCommand::ShowTimeout) => {
            return Err(parser::session::needs_session().into());
        }
        Ast::Database(DatabaseCommand::Tune { database, options, others })
            if options.iter().all(|(name, _)| name == "default_sequence_kind") =>
        {
            let (keys, retention, placement, time_zone) =
                (parser::Keys::Database, None, None, None);
            let nothing = parser::SetOptions { keys, database, retention, placement, time_zone };
            Statement::SetOptions(others.unwrap_or(nothing))
        }
        Ast::Schema(SchemaCommand::Change(Change::CreateIndex(index)))
            if index.clauses.shape.is_some() =>
        {
            return Err(needs_session("an index on an expression"));
        }
        Ast::Database(DatabaseCommand::Tune { .. }) => return Err(needs_session("this option")),
        Ast::Operator(_) => return Err(needs_session("a statement of an operator")),
        Ast::Postgres(_) => return Err(needs_session("a statement of PostgreSQL")),
        Ast::User(_) => return Err(needs_session("a statement about users")),
        Ast::Database(DatabaseCommand::SetSwitch { switch, .. }) => {
            return Err(needs_session(&format!("the option {}", switch.name())));
        }
        Ast::Session(SessionCommand::Begin(of) | SessionCommand::SetTransaction(of))
            if of.is_repeatable_read == Some(true) =>
        {
            return Err(needs_session("REPEATABLE READ"));
        }
        Ast::Session(
            SessionCommand::Savepoint(_)
            | SessionCommand::RollbackTo(_)
            | SessionCommand::Release(_),
        ) => {
            return Err(needs_session("a savepoint"));
        }
        Ast::Session(SessionCommand::ShowTimeZone) => return Err(needs_session("SHOW TIMEZONE")),
        Ast::Session(SessionCommand::ResetAll) => return Err(needs_session("RESET ALL")),
        Ast::Partitioned(_) => return Err(needs_session("PARTITIONED")),
        Ast::Schema(SchemaCommand::CreateTableAs(_)) => {
            return Err(needs_session("CREATE TABLE … AS"));
        }
        Ast::Schema(SchemaCommand::Creation(_)) => {
            return Err(needs_session("CREATE TABLE with TEMP or OR REPLACE"));
        }
        Ast::ExplainChange { .. } => return Err(needs_session("EXPLAIN of a change")),
        Ast::Query(query) => Statement::Query(query),
        Ast::Explain { analyze, query } => Statement::Explain { analyze, query },
        Ast::Dml(Dml::Insert(statement), _) => Statement::Insert(statement),
        Ast::Dml(Dml::Update(statement), _) => Statement::Update(statement),
        Ast::Dml(Dml::Delete(statement), _) => Statement::Delete(statement),
        Ast::Show(Show::Tables) => Statement::ShowTables,
        Ast::Show(Show::Indexes(operand)) => Statement::ShowIndexes(operand),
        Ast::Show(Show::Columns(operand)) => Statement::Describe(operand),
        Ast::Show(Show::CreateTable(operand)) => Statement::ShowCreateTable(operand),
        Ast::Session(SessionCommand::Begin(of)) => Statement::Begin(of.kind),
        Ast::Session(SessionCommand::Commit) => Statement::Commit,
        Ast::Session(SessionCommand::Rollback) => Statement::Rollback,
        Ast::Session(SessionCommand::SetTransaction(of)) => {
            Statement::SetTransaction(of.kind.ok_or_else(|| needs_session("an isolation level"))?)
        }
        Ast::Session(SessionCommand::SetStaleness(operand)) => Statement::SetStaleness(operand),
        Ast::Session(SessionCommand::SetRole(operand)) => Statement::SetRole(operand),
        Ast::Session(SessionCommand::ShowVariable(operand)) => Statement::ShowVariable(operand),
        Ast::Schema(SchemaCommand::DropTable { name, if_exists }) => {
            Statement::DropTable { name, if_exists }
        }
        Ast::Schema(SchemaCommand::Change(change)) => match released(change)? {
            change::Statement::CreateTable(table) => Statement::CreateTable(table),
            other => Statement::ChangeSchema(other),
        },
        Ast::Schema(SchemaCommand::ShowJobs) => Statement::ShowJobs,
        Ast::Schema(SchemaCommand::CancelJob(operand)) => Statement::CancelJob(operand),
        Ast::Schema(SchemaCommand::Analyze) => Statement::Analyze,
        Ast::Batch(BatchCommand::Start) => Statement::StartBatch,
        Ast::Batch(BatchCommand::Run) => Statement::RunBatch,
        Ast::Batch(BatchCommand::Abort) => Statement::AbortBatch,
        Ast::Database(DatabaseCommand::Create { name, like, if_not_exists }) => {
            Statement::CreateDatabase { name, like, if_not_exists }
        }
        Ast::Database(DatabaseCommand::Drop { name, if_exists }) => {
            Statement::DropDatabase { name, if_exists }
        }
        Ast::Database(DatabaseCommand::Show) => Statement::ShowDatabases,
        Ast::Database(DatabaseCommand::Use(operand)) => Statement::Use(operand),
        Ast::Placement(PlacementCommand::Move(operand)) => Statement::Move(operand),
        Ast::Placement(PlacementCommand::SetOptions(operand)) => Statement::SetOptions(operand),
        Ast::Placement(PlacementCommand::Define(operand)) => Statement::DefinePlacement(operand),
        Ast::Placement(PlacementCommand::Drop { name, if_exists }) => {
            Statement::DropPlacement { name, if_exists }
        }
        Ast::Placement(PlacementCommand::ShowRanges(operand)) => Statement::ShowRanges(operand),
        Ast::Placement(PlacementCommand::ShowPlacements) => Statement::ShowPlacements,
    })
}

fn needs_session(clause: &str) -> SqlError {
    SqlError::unsupported(format!("{clause} needs a session or a transaction"))
}

fn released(change: Change) -> Result<change::Statement> {
    change::Statement::of(&change).ok_or_else(|| needs_session(&change.title()))
}

/// Displays a value as a GoogleSQL literal.
///
/// ```
/// let literal = |value: tables::Value| meridian_sql_released::parse::Literal(&value).to_string();
/// assert_eq!(literal("it's\n".into()), r"'it\'s\n'");
/// assert_eq!(literal(f64::NAN.into()), "CAST('NaN' AS FLOAT64)");
/// ```
#[derive(Clone, Copy, Debug)]
pub struct Literal<'v>(pub &'v Value);

impl fmt::Display for Literal<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        parser::Literal(&self.0.to_live()).fmt(f)
    }
}

/// Statements about databases. It has no items.
pub mod database {}

/// `CREATE TABLE`.
pub mod ddl {
    pub use tables::change::{ColumnDefinition, CreateTable};
}

/// `INSERT`, `UPDATE` and `DELETE`.
pub mod dml {
    pub use language::googlesql::parse::dml::InsertKind;
    pub use language::syntax::dml::{Delete, Insert, InsertSource, Name, Returning, Update};
}

/// Statements about the placement of keys.
pub mod placement {
    use std::time::Duration;
    use tables::Result;

    pub use language::googlesql::parse::placement::retention_text;
    pub use language::syntax::placement::{DefinePlacement, Keys, Kind, Move, SetOptions};

    /// Parses a retention period: `7d`, `12h`, `30m`, `3600s`. A fraction of a second is dropped, as
    /// it is for a server's `--retention`.
    ///
    /// # Errors
    /// `Syntax`, or `Limit` if the period is too short or too long.
    pub fn retention(text: &str) -> Result<Duration> {
        Ok(language::googlesql::parse::placement::retention(text)?)
    }
}

/// Statements about the schema. It has no items.
pub mod schema {}

/// Statements about transactions and variables.
pub mod session {
    use tables::Result;
    use txn::client::TimestampBound;

    pub use language::googlesql::parse::session::staleness_text;
    pub use language::syntax::session::{TransactionKind, Variable};

    /// Parses a staleness bound in the Spanner drivers' syntax: `STRONG`, `EXACT_STALENESS 10s`,
    /// `MAX_STALENESS 15s`, `READ_TIMESTAMP 2014-10-02T15:01:23.045123456Z`, `MIN_READ_TIMESTAMP …`.
    /// Meridian adds `SESSION`, which makes reads see at least what this session has seen. Given
    /// another session's token, as in `SESSION s1-…`, reads also see at least what that session has
    /// seen.
    ///
    /// # Errors
    /// `Syntax`. If the first word is unknown, the hint lists the valid forms.
    pub fn staleness(text: &str) -> Result<TimestampBound> {
        Ok(language::googlesql::parse::session::staleness(text)?)
    }
}

/// Splits a script into statements, without parsing them.
pub mod split {
    pub use language::syntax::split::{
        Part, PartKind, Scanner, Semicolon, StatementText, parts, quoted, split,
    };
}
