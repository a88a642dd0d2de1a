//! A parsed statement, with its plans.

use super::cache::{Cache, Part};
use super::counters;
use super::dialect::sequences;
use super::engine::Engine;
use super::failures::{from_panic, with_signatures};
use super::program::{Choice, Program};
use super::result::Tag;
use super::stack;
use super::template::Template;
use super::{Params, typed_parameters};
use crate::parser::conflict::OnConflict;
use crate::parser::hints::StatementHints;
use crate::parser::{
    self, Ast, Delete, Dml, InsertSource, Name, PlacementCommand, SessionCommand, Update, pending,
};
use crate::system;
use engine::Settings;
use language::bind::{self, Bound, Environment, Parameters};
use parking_lot::Mutex;
use proto::KeyRange;
use proto::request::LockMode;
use scalar::Zone;
use sqlparser::ast::Expr;
use std::ops::Deref;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use tables::Field;
use tables::catalog::Catalog;
use tables::internal::Result;
use tables::{Code, ErrorKind};
use tables::{Error, Prefix};
use truetime::Timestamp;

/// With more uses of tables, DataFusion plans a query for seconds.
const ANALYTIC_SCANS_MAX: usize = 64;

/// Identifies a schema by its database and timestamp.
type SchemaId = (Prefix, Timestamp);

/// A statement's syntax tree, behind a trait object to keep compile times short, like DataFusion's
/// state in [`Engine`](super::engine::Engine).
type Tree = Arc<dyn Deref<Target = Ast> + Send + Sync>;

/// A parsed statement. It also caches its plans.
pub struct Parsed {
    tree: Tree,
    /// The columns whose names [`typed`](Self::typed) has changed: the new name, and the written one.
    names: Vec<(String, String)>,
    pub(crate) text: Arc<str>,
    /// Whether the statement displays the schema, as `SHOW TABLES` does.
    pub(crate) shows_schema: bool,
    /// Whether the statement is a query that calls `GET_NEXT_SEQUENCE_VALUE`.
    pub(crate) takes_numbers: bool,
    /// Whether the statement is a query that reads the counter of a sequence.
    pub(crate) reads_counters: bool,
    /// Whether the statement has `FOR UPDATE`.
    pub(crate) is_for_update: bool,
    /// Whether the result keeps its plan for profiling.
    pub(crate) is_profiled: bool,
    hints: Arc<StatementHints>,
    choice: Choice,
    /// The primary key range to which an `UPDATE` or `DELETE` without subqueries is restricted.
    pub(crate) within: Option<KeyRange>,
    programs: Arc<Cache>,
    template: Compiled<Template>,
}

/// Caches a compiled statement together with the id of the schema it was last compiled for. The
/// inner `None` means that the statement cannot be compiled to a `T`.
struct Compiled<T>(Mutex<Option<(SchemaId, Option<Arc<T>>)>>);

impl<T> Compiled<T> {
    fn new() -> Compiled<T> {
        Compiled(Mutex::new(None))
    }

    fn get(&self, catalog: &Catalog, compile: impl FnOnce() -> Option<T>) -> Option<Arc<T>> {
        let schema = (catalog.prefix, catalog.since);
        if let Some((known, compiled)) = &*self.0.lock()
            && *known == schema
        {
            return compiled.clone();
        }
        let compiled = compile().map(Arc::new);
        *self.0.lock() = Some((schema, compiled.clone()));
        compiled
    }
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

impl Parsed {
    pub(crate) fn new(sql: &str) -> Result<Parsed> {
        let (ast, hints) = stack::parsing(|| parser::parse_with_hints(sql))?;
        check_time_zone(&ast)?;
        let explained = if let Ast::ExplainChange { change, .. } = &ast { change } else { &ast };
        match explained {
            Ast::Query(query) | Ast::Explain { query, .. } => pending::refuse_in(query)?,
            Ast::Dml(Dml::Update(update), _) => pending::refuse_in(&update.filter)?,
            Ast::Dml(Dml::Delete(delete), _) => pending::refuse_in(&delete.filter)?,
            Ast::Dml(Dml::Insert(_), clauses) => {
                clauses
                    .conflict
                    .iter()
                    .try_for_each(|clause| pending::refuse_in(&clause.filter))?;
            }
            _ => {}
        }
        Ok(Parsed { hints: Arc::new(hints), ..Parsed::of(ast, sql.into()) })
    }

    /// Wraps the tree of a statement with this text.
    pub(crate) fn of(ast: Ast, text: Arc<str>) -> Parsed {
        Parsed {
            shows_schema: shows_schema(&ast),
            takes_numbers: matches!(&ast, Ast::Query(query) if sequences::is_called_by(query)),
            reads_counters: matches!(&ast, Ast::Query(query) if counters::is_read_by(query)),
            is_for_update: is_for_update(&ast),
            hints: Arc::default(),
            choice: Choice::Best,
            tree: Arc::new(Box::new(ast)),
            text,
            is_profiled: false,
            within: None,
            names: Vec::new(),
            programs: Arc::default(),
            template: Compiled::new(),
        }
    }

    /// Returns the same statement without its caches.
    fn uncached(&self) -> Parsed {
        Parsed {
            tree: self.tree.clone(),
            text: self.text.clone(),
            within: self.within.clone(),
            names: self.names.clone(),
            hints: self.hints.clone(),
            programs: Arc::default(),
            template: Compiled::new(),
            ..*self
        }
    }

    /// Wraps another tree for the same text.
    fn with_tree(&self, ast: Ast) -> Parsed {
        Parsed {
            hints: self.hints.clone(),
            choice: self.choice,
            ..Parsed::of(ast, self.text.clone())
        }
    }

    /// Returns the same statement for another engine.
    pub(crate) fn on(&self, choice: Choice) -> Parsed {
        Parsed { choice, ..self.uncached() }
    }

    /// Returns the same query, with a result that keeps its plan.
    pub(crate) fn profiled(&self) -> Result<Parsed> {
        if self.kind() != StatementKind::Query {
            return Err(Error::unsupported("profile() accepts only SELECT"));
        }
        Ok(self.measured())
    }

    /// Returns the same query or change, with a result that keeps its plan.
    pub fn measured(&self) -> Parsed {
        Parsed { is_profiled: true, programs: self.programs.clone(), ..self.uncached() }
    }

    /// Returns the `EXPLAIN` statement for a query or a change.
    pub fn explained(&self) -> Result<Parsed> {
        stack::parsing(|| match self.statement() {
            Ast::Query(query) => {
                Ok(self.with_tree(Ast::Explain { analyze: false, query: query.clone() }))
            }
            change @ Ast::Dml(..) => Ok(self.with_tree(Ast::ExplainChange {
                analyze: false,
                change: Box::new(change.clone()),
            })),
            _ => Err(Error::unsupported("only queries and changes of rows have a plan")),
        })
    }

    /// The change that an `EXPLAIN` is about.
    pub(crate) fn explained_change(&self) -> Option<Parsed> {
        let Ast::ExplainChange { change, .. } = self.statement() else { return None };
        Some(stack::parsing(|| self.with_tree(Ast::clone(change))))
    }

    /// The kind of a change, and its table.
    pub(crate) fn changed_table(&self) -> Option<(Tag, &Name)> {
        match self.statement() {
            Ast::Dml(Dml::Insert(of), _) => Some((Tag::Insert, &of.table)),
            Ast::Dml(Dml::Update(of), _) => Some((Tag::Update, &of.table)),
            Ast::Dml(Dml::Delete(of), _) => Some((Tag::Delete, &of.table)),
            _ => None,
        }
    }

    /// Returns the same `UPDATE` or `DELETE`, restricted to a range of primary keys.
    pub(crate) fn restricted(&self, within: Option<KeyRange>) -> Parsed {
        Parsed { within, ..self.uncached() }
    }

    /// Gives parameters their declared `types` where their values have none, as NULL does.
    pub fn typed(self: &Arc<Self>, types: &[Field], params: &Params) -> Result<Arc<Parsed>> {
        let literals = typed_parameters::literals(types, params)?;
        if literals.is_empty() {
            return Ok(self.clone());
        }
        Ok(stack::parsing(|| match typed_parameters::bind(self.statement(), &literals) {
            Some((ast, names)) => Arc::new(Parsed { names, ..self.with_tree(ast) }),
            None => self.clone(),
        }))
    }

    /// Gives a result column the name that it has in the text.
    pub(crate) fn restore_name(&self, name: &mut String) {
        if let Some((_, written)) = self.names.iter().find(|(bound, _)| bound == name) {
            name.clone_from(written);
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

    pub(crate) fn statement(&self) -> &Ast {
        &self.tree
    }

    /// The `ON CONFLICT` clause of an `INSERT`.
    pub(crate) fn conflict(&self) -> Option<&OnConflict> {
        let Ast::Dml(_, clauses) = self.statement() else { return None };
        clauses.conflict.as_ref()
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

    /// The locks for tables that the statement only reads.
    pub(crate) fn least_lock(&self) -> LockMode {
        if self.hints.locks_exclusively { LockMode::Exclusive } else { LockMode::Shared }
    }

    /// Returns the program of a query, or `None` if DataFusion is to run it.
    pub(crate) fn query_program(
        &self,
        catalog: &Catalog,
        params: &Params,
        is_locking: bool,
    ) -> Result<Option<Arc<Program>>> {
        let (Ast::Query(query) | Ast::Explain { query, .. }) = self.statement() else {
            return Ok(None);
        };
        let bind =
            |environment: Environment<'_>| Ok((bind::query(environment, query)?, Vec::new()));
        let Some(program) =
            self.unless_refused(|| self.program(Part::Rows, catalog, params, bind))?
        else {
            return Ok(None);
        };
        if program.is_for_update && !is_locking {
            let error = Error::new(Code::NotAllowed, "FOR UPDATE needs a read-write transaction");
            return Err(error.with_hint("run BEGIN first, or leave FOR UPDATE out"));
        }
        // DataFusion scans a table in parallel, but it follows no hint for a join.
        let suits = program.scans <= ANALYTIC_SCANS_MAX && !self.hints.has_joins();
        let is_analytic = !is_locking && program.plan.scans_whole_table() && suits;
        Ok((self.choice != Choice::Best || !is_analytic).then_some(program))
    }

    /// Returns the program of a part, if the session may run it. `bind` also returns the positions
    /// that the program uses of each given row.
    pub(crate) fn program(
        &self,
        part: Part,
        catalog: &Catalog,
        params: &Params,
        bind: impl FnOnce(Environment<'_>) -> Result<(Bound, Vec<usize>)>,
    ) -> Result<Arc<Program>> {
        let program =
            self.programs.get(part, catalog, params, |types| self.compile(catalog, types, bind))?;
        program.privileges.check(catalog).map(|()| program)
    }

    /// Like [`program`](Self::program), for a part that is not kept.
    pub(crate) fn program_once(
        &self,
        catalog: &Catalog,
        params: &Params,
        bind: impl FnOnce(Environment<'_>) -> Result<(Bound, Vec<usize>)>,
    ) -> Result<Arc<Program>> {
        let program = self.compile(catalog, &Parameters::of(params), bind)?;
        program.privileges.check(catalog).map(|()| Arc::new(program))
    }

    fn compile(
        &self,
        catalog: &Catalog,
        parameters: &Parameters,
        bind: impl FnOnce(Environment<'_>) -> Result<(Bound, Vec<usize>)>,
    ) -> Result<Program> {
        let zone = Zone::of(catalog)?;
        let settings =
            if let Choice::Native(settings) = self.choice { settings } else { Settings::default() };
        let compile = AssertUnwindSafe(|| {
            let (bound, used) =
                bind(Environment { catalog, zone: zone.as_ref(), parameters, hints: &self.hints })?;
            Program::new(bound, used, settings)
        });
        stack::parsing(|| catch_unwind(compile))
            .unwrap_or_else(|panic| Err(from_panic(&*panic)))
            .map_err(with_signatures)
    }

    /// Turns a refusal into `None`, so that DataFusion runs the statement or explains its fault. The
    /// refusal stands if DataFusion lacks what the statement needs, and if it is a bug.
    pub(crate) fn unless_refused(
        &self,
        program: impl FnOnce() -> Result<Arc<Program>>,
    ) -> Result<Option<Arc<Program>>> {
        if self.choice == Choice::DataFusion {
            return Ok(None);
        }
        match program() {
            Err(error)
                if self.choice == Choice::Best
                    && !self.is_for_update
                    && error.kind() != ErrorKind::Internal =>
            {
                Ok(None)
            }
            program => program.map(Some),
        }
    }

    /// Returns the query's template. Sessions with a role get none, because their plans contain
    /// their rights (Q2).
    pub(crate) fn template(&self, engine: &Engine, catalog: &Catalog) -> Option<Arc<Template>> {
        let (Ast::Query(query), None) = (self.statement(), &catalog.rights) else {
            return None;
        };
        self.template.get(catalog, || engine.template(catalog, query))
    }
}

/// Refuses an unknown default time zone. The parser knows no time zones.
pub(crate) fn check_time_zone(ast: &Ast) -> Result<()> {
    if let Ast::Placement(PlacementCommand::SetOptions(set)) = ast
        && let Some(Some(zone)) = &set.time_zone
    {
        Zone::find(&zone.text).map_err(|error| error.at(zone.position))?;
    }
    Ok(())
}

fn is_for_update(ast: &Ast) -> bool {
    match ast {
        Ast::Query(query) | Ast::Explain { query, .. } => bind::is_for_update(query),
        Ast::Dml(Dml::Insert(insert), _) => {
            matches!(&insert.source, InsertSource::Query(query) if bind::is_for_update(query))
        }
        Ast::Dml(Dml::Update(Update { filter, .. }) | Dml::Delete(Delete { filter, .. }), _) => {
            bind::is_for_update(filter)
        }
        _ => false,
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
