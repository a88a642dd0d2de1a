//! A statement as it was parsed. It never changes, so all runs and connections can share it.

use super::cache::Cache;
use super::result::Command;
use super::stack;
use crate::parser::conflict::OnConflict;
use crate::parser::hints::StatementHints;
use crate::parser::operator::OperatorCommand;
use crate::parser::user::UserCommand;
use crate::parser::{
    self, Ast, DatabaseCommand, Delete, Dml, InsertSource, Name, PlacementCommand, SchemaCommand,
    SessionCommand, Update,
};
use crate::system;
use language::bind::parameter_name;
use language::googlesql::parse::written;
use language::postgres::parse::Facts;
use sqlparser::ast::{self, Expr, SelectItem, SetExpr};
use std::ops::Deref;
use std::sync::Arc;
use tables::catalog::Catalog;
use tables::change::{Change, Plan};
use tables::formula::Formulas;
use tables::write::InsertKind;
use tables::{Error, Result};

/// A statement's syntax tree. The compiler checks that the values of each future can move between
/// threads, and the trait object keeps it from examining all types of the parser each time.
type Tree = Box<dyn Deref<Target = Ast> + Send + Sync>;

/// The text of a statement, its tree, and its plans.
pub struct Statement {
    pub(super) tree: Tree,
    pub(crate) text: Arc<str>,
    /// Whether the statement displays the schema, as `SHOW TABLES` does.
    pub(crate) shows_schema: bool,
    /// Whether the statement is a query that may call the function of a change stream.
    pub(super) reads_stream: bool,
    pub(super) hints: Arc<StatementHints>,
    /// Set if the statement is in PostgreSQL's dialect.
    pub(crate) facts: Option<Facts>,
    pub(super) programs: Cache,
}

/// What a statement does with rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatementKind {
    /// The statement reads rows.
    Query,
    /// An `UPDATE` or `DELETE` without `THEN RETURN`, which changes each row independently.
    RowChange,
    /// Any other `INSERT`, `UPDATE` or `DELETE`.
    Change,
    /// Anything else, such as a schema change.
    Other,
}

impl Statement {
    /// Wraps the tree of a statement with this text.
    pub(crate) fn new(ast: Ast, text: Arc<str>) -> Statement {
        let reads_stream = match &ast {
            Ast::Query(query) => !matches!(parser::stream::call(query), Ok(None)),
            _ => false,
        };
        Statement {
            shows_schema: shows_schema(&ast),
            reads_stream,
            tree: Box::new(Box::new(ast)),
            text,
            hints: Arc::default(),
            facts: None,
            programs: Cache::default(),
        }
    }

    /// Wraps the tree of a statement in PostgreSQL's dialect.
    pub(super) fn in_postgres(ast: Ast, text: &str, facts: Facts) -> Statement {
        let plain = Statement::new(ast, text.into());
        Statement {
            shows_schema: plain.shows_schema || facts.reads_catalog,
            hints: Arc::new(facts.hints.clone()),
            facts: Some(facts),
            ..plain
        }
    }

    /// Wraps another tree for the same text.
    pub(super) fn with_tree(&self, ast: Ast) -> Statement {
        Statement {
            shows_schema: self.shows_schema,
            hints: self.hints.clone(),
            facts: self.facts.clone(),
            ..Statement::new(ast, self.text.clone())
        }
    }

    /// Whether the statement is in PostgreSQL's dialect.
    pub(crate) fn is_postgres(&self) -> bool {
        self.facts.is_some()
    }

    /// Whether this is an `INSERT … VALUES` whose result says nothing about the stored rows.
    pub fn is_plain_insert(&self) -> bool {
        let Ast::Dml(Dml::Insert(insert), _) = self.statement() else { return false };
        self.inserts_values() && insert.returning.is_none()
    }

    /// Whether this is an `INSERT … VALUES` that fails if a key has a row.
    pub(crate) fn inserts_values(&self) -> bool {
        let Ast::Dml(Dml::Insert(insert), _) = self.statement() else { return false };
        matches!(insert.source, InsertSource::Values(_))
            && insert.kind == InsertKind::Insert
            && self.conflict().is_none()
            && !self.has_steps()
    }

    /// The kind of a change, and its table.
    pub(crate) fn changed_table(&self) -> Option<(Command, &Name)> {
        match self.statement() {
            Ast::Dml(Dml::Insert(dml), _) => Some((Command::Insert, &dml.table)),
            Ast::Dml(Dml::Update(dml), _) => Some((Command::Update, &dml.table)),
            Ast::Dml(Dml::Delete(dml), _) => Some((Command::Delete, &dml.table)),
            _ => None,
        }
    }

    /// Finds the items of a `SELECT` list that are just a parameter, and returns the index and
    /// lowercase parameter name of each. Ignores items after a star, and set operations.
    pub fn selected_parameters(&self) -> Vec<(usize, String)> {
        let Ast::Query(query) = self.statement() else { return Vec::new() };
        let SetExpr::Select(select) = &*query.body else { return Vec::new() };
        let mut found = Vec::new();
        for (index, item) in select.projection.iter().enumerate() {
            let (SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, .. }) = item
            else {
                break;
            };
            if let Expr::Value(literal) = expr
                && let ast::Value::Placeholder(name) = &literal.value
            {
                found.extend(parameter_name(name).map(|name| (index, name)));
            }
        }
        found
    }

    /// Whether the statement uses a parameter.
    pub fn has_parameters(&self) -> bool {
        !self.parameter_names().is_empty()
    }

    /// The keys that the statement's parameters have in [`Params`].
    pub(crate) fn parameter_names(&self) -> Vec<String> {
        match &self.facts {
            Some(facts) => (1..=facts.parameters).map(|at| format!("p{at}")).collect(),
            None => parser::parameter_names(&self.text).collect(),
        }
    }

    /// The text, as the user wrote it.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// What the statement does with rows.
    pub fn kind(&self) -> StatementKind {
        match self.statement() {
            Ast::Query(_) => StatementKind::Query,
            Ast::Dml(..) if self.has_steps() => StatementKind::Change,
            Ast::Dml(
                Dml::Update(Update { returning: None, .. })
                | Dml::Delete(Delete { returning: None, .. }),
                _,
            ) => StatementKind::RowChange,
            Ast::Dml(..) => StatementKind::Change,
            _ => StatementKind::Other,
        }
    }

    /// Whether the statement is an `INSERT`, `UPDATE` or `DELETE`, or runs one.
    pub fn is_dml(&self) -> bool {
        matches!(self.statement(), Ast::Dml(..) | Ast::ExplainChange { analyze: true, .. })
    }

    /// The existing table whose rows or columns the statement changes. Parts of `WITH` do not count.
    pub fn altered_table(&self) -> Option<&str> {
        fn of(statement: &Ast) -> Option<&str> {
            match statement {
                Ast::Dml(Dml::Insert(insert), _) => Some(&insert.table.text),
                Ast::Dml(
                    Dml::Update(Update { table, .. }) | Dml::Delete(Delete { table, .. }),
                    _,
                )
                | Ast::Schema(SchemaCommand::DropTable { name: table, .. }) => Some(&table.text),
                Ast::Partitioned(change) | Ast::ExplainChange { analyze: true, change } => {
                    of(change)
                }
                Ast::Schema(SchemaCommand::Change(
                    Change::AlterTable { name, .. } | Change::DropTable { name, .. },
                )) => Some(name),
                Ast::Schema(SchemaCommand::Creation(new)) if new.replaces => Some(&new.name),
                _ => None,
            }
        }
        of(self.statement())
    }

    /// Whether the statement writes rows, in one transaction or in several.
    pub fn changes_rows(&self) -> bool {
        self.is_dml()
            || matches!(
                self.statement(),
                Ast::Partitioned(_)
                    | Ast::Schema(SchemaCommand::CreateTableAs(_) | SchemaCommand::Creation(_))
            )
            || self.needs_locks()
    }

    /// Whether the statement only changes or shows the state of a session.
    pub fn needs_session(&self) -> bool {
        self.creates_temporary()
            || matches!(
                self.statement(),
                Ast::Session(_) | Ast::Batch(_) | Ast::Database(DatabaseCommand::Use(_))
            )
    }

    /// Whether the statement is `COMMIT`.
    pub fn is_commit(&self) -> bool {
        matches!(self.statement(), Ast::Session(SessionCommand::Commit))
    }

    /// Whether the statement returns rows and changes nothing.
    pub fn only_reads(&self) -> bool {
        !self.is_dml()
            && !self.needs_locks()
            && matches!(
                self.statement(),
                Ast::Query(_)
                    | Ast::Explain { .. }
                    | Ast::ExplainChange { .. }
                    | Ast::Show(_)
                    | Ast::Schema(SchemaCommand::ShowJobs)
                    | Ast::Database(DatabaseCommand::Show)
                    | Ast::Operator(
                        OperatorCommand::ShowQueries
                            | OperatorCommand::ShowSessions
                            | OperatorCommand::ShowSchedules
                            | OperatorCommand::ShowPins
                            | OperatorCommand::ShowSchemaHistory
                    )
                    | Ast::User(UserCommand::Show | UserCommand::ShowHistory)
                    | Ast::Placement(
                        PlacementCommand::ShowRanges(_) | PlacementCommand::ShowPlacements
                    )
            )
    }

    pub(crate) fn statement(&self) -> &Ast {
        &self.tree
    }

    /// The schema change that the statement makes, with the spellings in its text.
    pub(crate) fn schema_change(&self) -> Option<Change> {
        let mut change = self.statement().schema_change()?;
        stack::parsing(|| written::restore(self.text(), &mut change));
        Some(change)
    }

    /// Like [`schema_change`](Self::schema_change), with the changes that this one needs beside it.
    pub(crate) fn schema_changes(&self, catalog: &Catalog) -> Result<Vec<Change>> {
        let mut change =
            self.schema_change().ok_or_else(|| Error::internal("not a schema change"))?;
        language::googlesql::temporary::resolve(&mut change, catalog);
        stack::parsing(|| language::googlesql::indexes::expanded(change, catalog))
    }

    /// Adds the changes of a statement in GoogleSQL to a plan, and returns them. After an error, the
    /// plan is unchanged.
    pub(crate) fn add_to(&self, plan: &mut Plan, formulas: &dyn Formulas) -> Result<Vec<Change>> {
        let change = self.schema_change().ok_or_else(|| Error::internal("not a schema change"))?;
        stack::parsing(|| language::googlesql::indexes::add_to(plan, change, formulas))
    }

    /// Whether the statement has the hint with which Google's emulator partitions any query.
    pub(crate) fn skips_partition_check(&self) -> bool {
        self.hints.skips_partition_check
    }

    /// The `ON CONFLICT` clause of an `INSERT`.
    pub(crate) fn conflict(&self) -> Option<&OnConflict> {
        let Ast::Dml(change, _) = self.statement() else { return None };
        change.conflict()
    }

    /// The clauses of a change of rows.
    pub(crate) fn clauses(&self) -> Option<&parser::Clauses> {
        let Ast::Dml(_, clauses) = self.statement() else { return None };
        Some(clauses)
    }

    /// The alias of an `INSERT`'s table.
    pub(crate) fn alias(&self) -> Option<&str> {
        let Ast::Dml(Dml::Insert(insert), _) = self.statement() else { return None };
        insert.alias.as_deref()
    }

    /// The row count given in `ASSERT_ROWS_MODIFIED`.
    pub(crate) fn asserted(&self) -> Option<&Expr> {
        let Ast::Dml(_, clauses) = self.statement() else { return None };
        clauses.asserted.as_ref()
    }

    /// Whether to cache the statement, because its text is likely to be repeated.
    pub(crate) fn is_repeatable(&self) -> bool {
        self.kind() != StatementKind::Other
    }

    /// Refuses all statements but `SELECT` and `EXPLAIN`.
    pub(crate) fn check_query(&self) -> Result<()> {
        match self.statement() {
            Ast::Query(_) | Ast::Explain { .. } | Ast::ExplainChange { analyze: false, .. } => {
                Ok(())
            }
            _ => Err(self.refusal("query() accepts only SELECT and EXPLAIN")),
        }
    }

    /// The error for a statement that only a session can run.
    pub(crate) fn refusal(&self, message: &str) -> Error {
        match self.statement() {
            Ast::Session(SessionCommand::SetTimeout(_) | SessionCommand::ShowTimeout) => {
                parser::session::needs_session()
            }
            _ => Error::unsupported(message),
        }
    }
}

/// Whether a statement shows the schema, as `SHOW TABLES` and queries on system tables do.
fn shows_schema(ast: &Ast) -> bool {
    match ast {
        Ast::Show(_) => true,
        Ast::Query(query) | Ast::Explain { query, .. } => system::is_read_by(query),
        _ => false,
    }
}
