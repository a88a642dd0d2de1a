//! A statement for one run, and the programs that it compiles to.

use super::Params;
use super::cache::{Cache, Key, Part};
use super::failures::{from_panic, with_signatures};
use super::options::RunOptions;
use super::program::Program;
use super::stack;
use super::statement::{Statement, StatementKind};
use crate::parser::user::{UserCommand, holds_secret};
use crate::parser::{self, Ast, Dml, PlacementCommand, SchemaCommand, pending};
use crate::system;
use language::bind::{self, Bound, Declared, Environment, Files, Parameters, QuoteJudge, Quotes};
use language::postgres::parse::Ddl;
use scalar::Zone;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use tables::catalog::Catalog;
use tables::{Code, Error, ErrorKind, Field, Result};

/// A statement, with the options of one run. Clones share the statement and its plans.
#[derive(Clone)]
pub struct Parsed {
    statement: Arc<Statement>,
    pub(crate) run: RunOptions,
}

impl Deref for Parsed {
    type Target = Statement;

    fn deref(&self) -> &Statement {
        &self.statement
    }
}

impl From<Statement> for Parsed {
    fn from(statement: Statement) -> Parsed {
        Parsed { statement: Arc::new(statement), run: RunOptions::default() }
    }
}

impl Parsed {
    /// Parses one statement.
    pub fn new(sql: &str) -> Result<Parsed> {
        Parsed::with_index_check(sql, true)
    }

    /// Like [`new`](Self::new). Without the check, a query may force any `NULL_FILTERED` index.
    pub(super) fn with_index_check(sql: &str, is_checked: bool) -> Result<Parsed> {
        let (ast, hints) =
            stack::for_text(sql.len(), || parser::parse_with_hints(sql, !is_checked))?;
        // U8: the text of a statement appears in statistics, logs and errors.
        let sql = match &ast {
            Ast::User(UserCommand::Create { .. }) if holds_secret(sql) => "CREATE USER …",
            Ast::User(UserCommand::Alter { .. }) if holds_secret(sql) => "ALTER USER …",
            _ => sql,
        };
        check_time_zone(&ast)?;
        let inner = match &ast {
            Ast::ExplainChange { change, .. } | Ast::Partitioned(change) => change,
            Ast::Schema(SchemaCommand::Creation(creation)) => &creation.plain,
            ast => ast,
        };
        match inner {
            Ast::Schema(SchemaCommand::CreateTableAs(table)) => pending::refuse_in(&table.query)?,
            Ast::Query(query) | Ast::Explain { query, .. } => pending::refuse_in(query)?,
            Ast::Dml(Dml::Update(update), _) => pending::refuse_in(&update.filter)?,
            Ast::Dml(Dml::Delete(delete), _) => pending::refuse_in(&delete.filter)?,
            Ast::Dml(Dml::Insert(insert), _) => {
                insert.conflict.iter().try_for_each(|clause| pending::refuse_in(&clause.filter))?;
            }
            _ => {}
        }
        if let Ast::Dml(_, clauses) = inner {
            pending::refuse_in(&clauses.with)?;
            pending::refuse_in(&clauses.from)?;
        }
        Ok(Statement { hints: Arc::new(hints), ..Statement::new(ast, sql.into()) }.into())
    }

    /// Returns the same statement with other options.
    #[must_use]
    pub fn with(&self, change: impl FnOnce(&mut RunOptions)) -> Parsed {
        let mut parsed = self.clone();
        change(&mut parsed.run);
        parsed
    }

    /// Returns a statement with another tree for the same text, which runs as a part of this one.
    pub(super) fn with_tree(&self, ast: Ast) -> Parsed {
        self.for_part(self.statement.with_tree(ast))
    }

    pub(super) fn for_part(&self, part: Statement) -> Parsed {
        Parsed { statement: Arc::new(part), run: self.run.of_part() }
    }

    pub(crate) fn files(&self) -> Option<&dyn Files> {
        self.run.files.as_deref()
    }

    /// Lets the statement read these files.
    #[must_use]
    pub fn with_files(&self, files: Arc<dyn Files>) -> Parsed {
        // A materialized view keeps its query, as other views do.
        let is_kept =
            matches!(self.postgres_ddl(), Some(Ddl::CreateTableAs { materialized: Some(_), .. }));
        self.with(|run| run.files = (!is_kept).then_some(files))
    }

    /// Lets `judge` learn of each string in double quotes that looks like a column.
    #[must_use]
    pub fn with_judge(mut self, judge: Arc<dyn QuoteJudge>) -> Parsed {
        if !self.is_postgres()
            && self.text.contains('"')
            && let Some(quotes) = Quotes::of(&self.text, judge)
        {
            self.run.report(quotes);
        }
        self
    }

    /// Returns the same query, with a result that keeps its plan.
    pub(crate) fn profiled(&self) -> Result<Parsed> {
        if self.kind() != StatementKind::Query {
            return Err(Error::unsupported("profile() accepts only SELECT"));
        }
        Ok(self.with(|run| run.is_profiled = true))
    }

    /// The plans that this run can use.
    pub(crate) fn programs(&self) -> &Cache {
        self.run.own_programs().unwrap_or(&self.statement.programs)
    }

    /// The names of the parameters that have only examples as values, by their positions.
    pub(crate) fn examples<'p>(&self, params: &'p Params) -> BTreeMap<usize, &'p str> {
        let names = params.keys().enumerate().filter(|(_, name)| self.run.examples.contains(name));
        names.map(|(position, name)| (position, name.as_str())).collect()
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

    /// Returns the same statement with another text in statistics and lists.
    pub(crate) fn shown_as(&self, text: &str) -> Parsed {
        let copy = stack::parsing(|| self.statement.with_tree(self.statement().clone()));
        self.for_part(Statement { text: text.into(), ..copy })
    }

    /// The change that an `EXPLAIN` is about.
    pub(crate) fn explained_change(&self) -> Option<Parsed> {
        let Ast::ExplainChange { change, .. } = self.statement() else { return None };
        Some(self.part(change))
    }

    /// Returns a statement that is a part of this one.
    pub(crate) fn part(&self, ast: &Ast) -> Parsed {
        stack::parsing(|| self.with_tree(ast.clone()))
    }

    /// Gives parameters their declared `types` where their values have none, as NULL does.
    /// An INTERVAL is given as its text.
    pub fn typed(self: &Arc<Self>, types: &[Field], params: &Params) -> Arc<Parsed> {
        let needed: Vec<Field> =
            types.iter().filter(|field| Parameters::needs(params, field)).cloned().collect();
        if needed.is_empty() {
            return self.clone();
        }
        Arc::new(self.with(|run| run.declare(Declared { types: needed, ..Declared::default() })))
    }

    /// If the query reads a change stream, returns its name, and a query for its four arguments.
    ///
    /// # Errors
    /// The query does more than that, or the arguments are wrong.
    pub fn stream_call(&self) -> Result<Option<(String, Parsed)>> {
        let Ast::Query(query) = self.statement() else { return Ok(None) };
        if !self.reads_stream {
            return Ok(None);
        }
        let call = stack::parsing(|| parser::stream::call(query))?;
        Ok(call.map(|(stream, arguments)| (stream, self.with_tree(arguments))))
    }

    /// Whether plans for this schema and these parameters are kept, and all are short (Q11).
    pub(crate) fn is_short(&self, catalog: &Catalog, params: &Params) -> bool {
        self.programs().is_short(self.key(catalog, params))
    }

    fn key<'k>(&'k self, catalog: &'k Catalog, params: &'k Params) -> Key<'k> {
        let scope = self.run.scope.as_ref();
        Key { catalog, params, declared: &self.run.declared, scope, files: self.files() }
    }

    /// Returns the program of a query. `is_locking` says whether the transaction takes locks.
    pub(crate) fn query_program(
        &self,
        catalog: &Catalog,
        params: &Params,
        is_locking: bool,
    ) -> Result<Arc<Program>> {
        let (Ast::Query(query) | Ast::Explain { query, .. }) = self.statement() else {
            return Err(Error::internal("the statement is not a query"));
        };
        let bind = |environment: Environment<'_>| {
            let mut bound = bind::query(environment, query)?;
            if let Some(range) = self.run.within() {
                let scan = bound.tree.rel.driving_scan();
                scan.ok_or_else(|| Error::new(Code::NotAllowed, "the query has no partitions"))?
                    .within = Some(range.clone());
            }
            Ok((bound, Vec::new()))
        };
        let program = self.program(Part::Rows, catalog, params, bind)?;
        if program.is_for_update && !is_locking {
            let error = Error::new(Code::NotAllowed, "FOR UPDATE needs a read-write transaction");
            return Err(error.with_hint("run BEGIN first, or leave FOR UPDATE out"));
        }
        Ok(program)
    }

    /// Returns the program of a part, if the session may run it. `bind` also returns the positions
    /// that the program uses of each given row.
    pub(crate) fn program(
        &self,
        part: Part,
        catalog: &Catalog,
        params: &Params,
        bind: impl Fn(Environment<'_>) -> Result<(Bound, Vec<usize>)>,
    ) -> Result<Arc<Program>> {
        let compile = |types: &Parameters| match self.compile(catalog, types, &bind) {
            // Some drivers declare every NULL as a STRING. Such a NULL fits any place.
            Err(error)
                if error.kind() == ErrorKind::Type && !self.run.declared.types.is_empty() =>
            {
                self.compile(catalog, &Parameters::of(params), &bind).or(Err(error))
            }
            program => program,
        };
        let compile = |types: &Parameters| {
            let uses = |open: &Parameters| {
                self.compile(catalog, open, &bind).map_or(Vec::new(), |program| program.parameters)
            };
            let decided = self.is_postgres().then(|| types.decided_by_places(uses)).flatten();
            compile(decided.as_ref().unwrap_or(types))
        };
        let program = self.programs().get(part, self.key(catalog, params), compile)?;
        program.privileges.check(catalog).map(|()| program)
    }

    fn compile(
        &self,
        catalog: &Catalog,
        parameters: &Parameters,
        bind: impl FnOnce(Environment<'_>) -> Result<(Bound, Vec<usize>)>,
    ) -> Result<Program> {
        let scope = self.run.scope.as_ref();
        let own = scope.and_then(|scope| scope.zone.clone());
        let zone = own.map_or_else(|| Zone::of(catalog), |zone| Ok(Some(zone)))?;
        // Strict mode does not examine what the port sends to a database in GoogleSQL.
        let is_native = scope.is_none() || catalog.dialect == tables::catalog::Dialect::Postgres;
        let forced =
            (self.run.is_always_strict && is_native).then(|| catalog.clone().with_strict(true));
        let catalog = forced.as_ref().unwrap_or(catalog);
        let compile = AssertUnwindSafe(|| {
            let bound = bind(Environment {
                catalog,
                zone: zone.as_ref(),
                parameters,
                hints: &self.hints,
                system: system::columns,
                steps: self.facts.as_ref().map_or(&[], |facts| &facts.step_marks),
                files: self.files(),
                quotes: self.run.quotes(),
                postgres: scope.map(|scope| &scope.options),
            });
            // Such a string also explains an error of types.
            self.run.quotes().map(|quotes| quotes.judge.verdict()).transpose()?;
            let (bound, used) = bound?;
            match &self.facts {
                _ if !catalog.is_strict() || !is_native => {}
                None => language::googlesql::strict::check(&self.text, catalog)?,
                Some(facts) => language::postgres::strict::check(self.statement(), facts, catalog)?,
            }
            Program::new(bound, used, self.run.settings())
        });
        stack::for_statement(&self.text, catalog, || catch_unwind(compile))
            .unwrap_or_else(|panic| Err(from_panic(&*panic)))
            .map_err(|error| if scope.is_some() { error } else { with_signatures(error) })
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
