//! A parsed statement, with its fast paths and its plan template for one schema.

use super::counters;
use super::dialect::sequences;
use super::engine::Engine;
use super::functions::zones::Zone;
use super::point::Point;
use super::range::Range;
use super::stack;
use super::template::Template;
use super::{Params, typed_parameters};
use crate::parser::conflict::OnConflict;
use crate::parser::{self, Ast, Delete, Dml, PlacementCommand, SessionCommand, Update, pending};
use crate::system;
use parking_lot::Mutex;
use proto::KeyRange;
use sqlparser::ast::Expr;
use std::ops::Deref;
use std::sync::Arc;
use tables::Field;
use tables::catalog::Catalog;
use tables::internal::Result;
use tables::{Error, Prefix};
use truetime::Timestamp;

/// Identifies a schema by its database and timestamp.
type SchemaId = (Prefix, Timestamp);

/// A statement's syntax tree, behind a trait object to keep compile times short, like DataFusion's
/// state in [`Engine`](super::engine::Engine).
type Tree = Arc<dyn Deref<Target = Ast> + Send + Sync>;

/// A parsed statement. It also caches its fast paths and plan for the schema it was last used with.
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
    /// Whether the result keeps its plan for profiling. The fast paths have no plan, so a profiled
    /// query does not use them.
    pub(crate) is_profiled: bool,
    /// The primary key range to which an `UPDATE` or `DELETE` without subqueries is restricted.
    pub(crate) within: Option<KeyRange>,
    point: Compiled<Point>,
    range: Compiled<Range>,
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
        let ast = stack::parsing(|| parser::parse(sql))?;
        check_time_zone(&ast)?;
        match &ast {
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
        Ok(Parsed::of(ast, sql.into()))
    }

    /// Wraps the tree of a statement with this text.
    pub(crate) fn of(ast: Ast, text: Arc<str>) -> Parsed {
        Parsed {
            shows_schema: shows_schema(&ast),
            takes_numbers: matches!(&ast, Ast::Query(query) if sequences::is_called_by(query)),
            reads_counters: matches!(&ast, Ast::Query(query) if counters::is_read_by(query)),
            tree: Arc::new(Box::new(ast)),
            text,
            is_profiled: false,
            within: None,
            names: Vec::new(),
            point: Compiled::new(),
            range: Compiled::new(),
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
            point: Compiled::new(),
            range: Compiled::new(),
            template: Compiled::new(),
            ..*self
        }
    }

    /// Returns the same query, with a result that keeps its plan.
    pub fn profiled(&self) -> Result<Parsed> {
        if self.kind() != StatementKind::Query {
            return Err(Error::unsupported("profile() accepts only SELECT"));
        }
        Ok(Parsed { is_profiled: true, ..self.uncached() })
    }

    /// Returns the `EXPLAIN` statement for a query.
    pub fn explained(&self) -> Result<Parsed> {
        let Ast::Query(query) = self.statement() else {
            return Err(Error::unsupported("only queries have a plan"));
        };
        let query = stack::parsing(|| query.clone());
        Ok(Parsed::of(Ast::Explain { analyze: false, query }, self.text.clone()))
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
            Some((ast, names)) => Arc::new(Parsed { names, ..Parsed::of(ast, self.text.clone()) }),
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

    /// Whether the statement is an `INSERT`, `UPDATE` or `DELETE`.
    pub fn is_dml(&self) -> bool {
        matches!(self.statement(), Ast::Dml(..))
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
            Ast::Query(_) | Ast::Explain { .. } => Ok(()),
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

    /// Returns the single-key fast path, compiled for `catalog`, if the session may use it.
    pub(crate) fn point(&self, catalog: &Catalog) -> Option<Arc<Point>> {
        let has_clause = self.conflict().is_some() || self.asserted().is_some();
        if has_clause || self.is_profiled || self.within.is_some() {
            return None;
        }
        let point = self.point.get(catalog, || Point::compile(self.statement(), catalog));
        point.filter(|point| point.is_allowed(catalog))
    }

    /// Returns the range fast path, if the session may use it.
    pub(crate) fn range(&self, catalog: &Catalog) -> Option<Arc<Range>> {
        let range = self.range.get(catalog, || Range::compile(self.statement(), catalog));
        range.filter(|range| !self.is_profiled && range.is_allowed(catalog))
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

/// Whether a statement shows the schema, as `SHOW TABLES` and queries on system tables do.
fn shows_schema(ast: &Ast) -> bool {
    match ast {
        Ast::Show(_) => true,
        Ast::Query(query) | Ast::Explain { query, .. } => system::is_read_by(query),
        _ => false,
    }
}
