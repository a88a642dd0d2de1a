//! A parsed statement, with its plans.

use super::Params;
use super::cache::{Cache, Key, Part};
use super::failures::{from_panic, with_signatures};
use super::postgres::Postgres;
use super::program::Program;
use super::result::Command;
use super::stack;
use crate::parser::conflict::OnConflict;
use crate::parser::hints::StatementHints;
use crate::parser::operator::OperatorCommand;
use crate::parser::user::{UserCommand, holds_secret};
use crate::parser::{
    self, Ast, DatabaseCommand, Delete, Dml, InsertSource, Name, PlacementCommand, SchemaCommand,
    SessionCommand, Update, pending,
};
use crate::system;
use engine::Settings;
use language::bind::{self, Bound, Declared, Environment, Files, Parameters, parameter_name};
use language::bind::{QuoteJudge, Quotes};
use language::googlesql::parse::written;
use language::postgres::parse::Ddl;
use proto::KeyRange;
use scalar::Zone;
use scalar::functions::requests::SecureContext;
use sqlparser::ast::{self, Expr, SelectItem, SetExpr};
use std::collections::BTreeMap;
use std::ops::Deref;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use tables::Result;
use tables::catalog::Catalog;
use tables::change::{Change, Plan};
use tables::formula::Formulas;
use tables::write::InsertKind;
use tables::{Code, Error, ErrorKind, Field};

/// A statement's syntax tree. The compiler checks that the values of each future can move between
/// threads, and the trait object keeps it from examining all types of the parser each time.
type Tree = Arc<dyn Deref<Target = Ast> + Send + Sync>;

/// A parsed statement. It also caches its plans.
pub struct Parsed {
    tree: Tree,
    pub(crate) text: Arc<str>,
    /// Whether the statement displays the schema, as `SHOW TABLES` does.
    pub(crate) shows_schema: bool,
    /// Whether the result keeps its plan for profiling.
    pub(crate) is_profiled: bool,
    /// Whether the statement waits for all others under overload (Y17).
    pub(crate) has_low_priority: bool,
    /// What `SECURE_CONTEXT` reads.
    pub(crate) secure_context: Option<Arc<SecureContext>>,
    /// Whether the statement is a query that may call the function of a change stream.
    reads_stream: bool,
    /// Whether strict mode applies in every database.
    pub(super) is_always_strict: bool,
    hints: Arc<StatementHints>,
    declared: Arc<Declared>,
    /// Set if the statement is in PostgreSQL's dialect.
    pub(crate) postgres: Option<Postgres>,
    /// The names of the parameters that got an example value, because the client sent none.
    examples: Vec<String>,
    settings: Settings,
    /// The primary key range to which a partitioned change or query is restricted.
    pub(crate) within: Option<KeyRange>,
    /// See [`with_estimates`](Self::with_estimates).
    pub(crate) estimates: Option<Arc<[u8]>>,
    /// Set if the statement may read files.
    files: Option<Arc<dyn Files>>,
    /// Set if strings that look like columns are reported.
    pub(crate) quotes: Option<Arc<Quotes>>,
    pub(crate) programs: Arc<Cache>,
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
        Ok(Parsed { hints: Arc::new(hints), ..Parsed::of(ast, sql.into()) })
    }

    /// Wraps the tree of a statement in PostgreSQL's dialect.
    pub(super) fn of_postgres(ast: Ast, text: &str, postgres: Postgres) -> Parsed {
        let shows_schema = postgres.facts.reads_catalog;
        let parsed = Parsed::of(ast, text.into());
        let shows_schema = shows_schema || parsed.shows_schema;
        let hints = Arc::new(postgres.facts.hints.clone());
        Parsed { shows_schema, hints, postgres: Some(postgres), ..parsed }
    }

    /// Wraps the tree of a statement with this text.
    pub(crate) fn of(ast: Ast, text: Arc<str>) -> Parsed {
        Parsed {
            shows_schema: shows_schema(&ast),
            reads_stream: matches!(&ast, Ast::Query(query) if !matches!(parser::stream::call(query), Ok(None))),

            hints: Arc::default(),
            declared: Arc::default(),
            postgres: None,
            examples: Vec::new(),
            settings: Settings::default(),
            tree: Arc::new(Box::new(ast)),
            text,
            is_profiled: false,
            has_low_priority: false,
            secure_context: None,
            is_always_strict: false,
            within: None,
            estimates: None,
            files: None,
            quotes: None,
            programs: Arc::default(),
        }
    }

    /// Returns the same statement without its caches.
    fn uncached(&self) -> Parsed {
        Parsed {
            tree: self.tree.clone(),
            text: self.text.clone(),
            within: self.within.clone(),
            estimates: self.estimates.clone(),
            secure_context: self.secure_context.clone(),
            files: self.files.clone(),
            quotes: self.quotes.clone(),
            declared: self.declared.clone(),
            postgres: self.postgres.clone(),
            examples: self.examples.clone(),
            hints: self.hints.clone(),
            programs: Arc::default(),
            ..*self
        }
    }

    /// Wraps another tree for the same text.
    pub(super) fn with_tree(&self, ast: Ast) -> Parsed {
        Parsed {
            hints: self.hints.clone(),
            declared: self.declared.clone(),
            postgres: self.postgres.clone(),
            examples: self.examples.clone(),
            settings: self.settings,
            files: self.files.clone(),
            quotes: self.quotes.clone(),
            is_always_strict: self.is_always_strict,
            has_low_priority: self.has_low_priority,
            secure_context: self.secure_context.clone(),
            shows_schema: self.shows_schema,
            ..Parsed::of(ast, self.text.clone())
        }
    }

    /// Returns the same statement for another connection. Both share their programs.
    pub(crate) fn with_postgres(&self, postgres: Postgres) -> Parsed {
        Parsed { postgres: Some(postgres), programs: self.programs.clone(), ..self.uncached() }
    }

    pub(crate) fn files(&self) -> Option<&dyn Files> {
        self.files.as_deref()
    }

    /// Returns the same statement for one run that may read these files.
    pub fn with_files(&self, files: Arc<dyn Files>) -> Parsed {
        // A materialized view keeps its query, as other views do.
        let is_kept =
            matches!(self.postgres_ddl(), Some(Ddl::CreateTableAs { materialized: Some(_), .. }));
        Parsed {
            files: (!is_kept).then_some(files),
            programs: self.programs.clone(),
            ..self.uncached()
        }
    }

    /// Returns the same statement for one run, in which `judge` learns of each string in double
    /// quotes that looks like a column.
    pub fn with_judge(self, judge: Arc<dyn QuoteJudge>) -> Parsed {
        let is_examined = self.postgres.is_none() && self.text.contains('"');
        match is_examined.then(|| Quotes::of(&self.text, judge)).flatten() {
            Some(quotes) => Parsed { quotes: Some(Arc::new(quotes)), ..self.uncached() },
            None => self,
        }
    }

    /// Returns the same statement for other settings of the planner.
    pub(crate) fn with_settings(&self, settings: Settings) -> Parsed {
        Parsed { settings, ..self.uncached() }
    }

    /// Like [`measured`](Self::measured), with these settings. The usual ones keep their plans.
    pub(crate) fn varied(&self, settings: Settings) -> Parsed {
        if settings == self.settings {
            self.measured()
        } else {
            self.with_settings(settings).measured()
        }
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

    /// Returns the same query with the plan of an earlier result, whatever the samples say now. Its
    /// rows then come in the same order.
    pub fn with_estimates(&self, estimates: &[u8]) -> Parsed {
        Parsed {
            estimates: Some(estimates.into()),
            programs: self.programs.clone(),
            ..self.uncached()
        }
    }

    /// Returns the same statement with a low priority.
    pub fn with_low_priority(&self) -> Parsed {
        Parsed { has_low_priority: true, programs: self.programs.clone(), ..self.uncached() }
    }

    /// Returns the same statement with the values that `SECURE_CONTEXT` reads. No plan holds them.
    pub fn with_secure_context(&self, values: Arc<SecureContext>) -> Parsed {
        Parsed { secure_context: Some(values), programs: self.programs.clone(), ..self.uncached() }
    }

    /// Returns the same statement, with a plan that shows these parameters by their names.
    pub fn with_examples(&self, examples: Vec<String>) -> Parsed {
        Parsed { examples, programs: self.programs.clone(), ..self.uncached() }
    }

    /// The names of the parameters that have only examples as values, by their positions.
    pub(crate) fn examples<'p>(&self, params: &'p Params) -> BTreeMap<usize, &'p str> {
        let names = params.keys().enumerate().filter(|(_, name)| self.examples.contains(name));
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

    /// The change that an `EXPLAIN` is about.
    pub(crate) fn explained_change(&self) -> Option<Parsed> {
        let Ast::ExplainChange { change, .. } = self.statement() else { return None };
        Some(self.part(change))
    }

    /// Returns a statement that is a part of this one.
    pub(crate) fn part(&self, ast: &Ast) -> Parsed {
        stack::parsing(|| self.with_tree(ast.clone()))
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

    /// Returns the same statement, restricted to a range of primary keys.
    pub fn restricted(&self, within: Option<KeyRange>) -> Parsed {
        Parsed { within, ..self.uncached() }
    }

    /// Gives parameters their declared `types` where their values have none, as NULL does.
    /// An INTERVAL is given as its text.
    pub fn typed(self: &Arc<Self>, types: &[Field], params: &Params) -> Arc<Parsed> {
        let needed: Vec<Field> =
            types.iter().filter(|field| Parameters::needs(params, field)).cloned().collect();
        if needed.is_empty() {
            return self.clone();
        }
        Arc::new(self.declaring(Declared { types: needed, ..Declared::default() }))
    }

    /// Returns the same statement with other declarations. Both share their programs.
    pub(crate) fn declaring(&self, declared: Declared) -> Parsed {
        Parsed { declared: Arc::new(declared), programs: self.programs.clone(), ..self.uncached() }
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
        match &self.postgres {
            Some(postgres) => (1..=postgres.facts.parameters).map(|at| format!("p{at}")).collect(),
            None => parser::parameter_names(&self.text).collect(),
        }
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
        self.programs.is_short(self.key(catalog, params))
    }

    fn key<'k>(&'k self, catalog: &'k Catalog, params: &'k Params) -> Key<'k> {
        let scope = self.postgres.as_ref().map(|postgres| &postgres.scope);
        Key { catalog, params, declared: &self.declared, scope, files: self.files.as_deref() }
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
            if let Some(range) = &self.within {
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
            Err(error) if error.kind() == ErrorKind::Type && !self.declared.types.is_empty() => {
                self.compile(catalog, &Parameters::of(params), &bind).or(Err(error))
            }
            program => program,
        };
        let compile = |types: &Parameters| {
            let uses = |open: &Parameters| {
                self.compile(catalog, open, &bind).map_or(Vec::new(), |program| program.parameters)
            };
            let decided = self.postgres.as_ref().and_then(|_| types.decided_by_places(uses));
            compile(decided.as_ref().unwrap_or(types))
        };
        let program = self.programs.get(part, self.key(catalog, params), compile)?;
        program.privileges.check(catalog).map(|()| program)
    }

    fn compile(
        &self,
        catalog: &Catalog,
        parameters: &Parameters,
        bind: impl FnOnce(Environment<'_>) -> Result<(Bound, Vec<usize>)>,
    ) -> Result<Program> {
        let scope = self.postgres.as_ref().map(|postgres| &postgres.scope);
        let own = scope.and_then(|scope| scope.zone.clone());
        let zone = own.map_or_else(|| Zone::of(catalog), |zone| Ok(Some(zone)))?;
        // Strict mode does not examine what the port sends to a database in GoogleSQL.
        let is_native = scope.is_none() || catalog.dialect == tables::catalog::Dialect::Postgres;
        let forced =
            (self.is_always_strict && is_native).then(|| catalog.clone().with_strict(true));
        let catalog = forced.as_ref().unwrap_or(catalog);
        let compile = AssertUnwindSafe(|| {
            let bound = bind(Environment {
                catalog,
                zone: zone.as_ref(),
                parameters,
                hints: &self.hints,
                system: system::columns,
                steps: self.postgres.as_ref().map_or(&[], |postgres| &postgres.facts.step_marks),
                files: self.files.as_deref(),
                quotes: self.quotes.as_deref(),
                postgres: scope.map(|scope| &scope.options),
            });
            // Such a string also explains an error of types.
            self.quotes.iter().try_for_each(|quotes| quotes.judge.verdict())?;
            let (bound, used) = bound?;
            match &self.postgres {
                _ if !catalog.is_strict() || !is_native => {}
                None => language::googlesql::strict::check(&self.text, catalog)?,
                Some(Postgres { facts, .. }) => {
                    language::postgres::strict::check(self.statement(), facts, catalog)?
                }
            }
            Program::new(bound, used, self.settings)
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

/// Whether a statement shows the schema, as `SHOW TABLES` and queries on system tables do.
fn shows_schema(ast: &Ast) -> bool {
    match ast {
        Ast::Show(_) => true,
        Ast::Query(query) | Ast::Explain { query, .. } => system::is_read_by(query),
        _ => false,
    }
}
