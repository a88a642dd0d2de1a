//! Statements in PostgreSQL's dialect, and what they are bound against.

use super::parsed::{Parsed, check_time_zone};
use super::stack;
use super::statement::Statement;
use crate::execute::session::rules::{NativeRules, Rules};
use crate::parser::{Ast, DatabaseCommand, Name, SchemaCommand, SessionCommand};
use crate::postgres::State;
use language::postgres::parse::{Command, Ddl, parse, parse_wide, with_backticks};
use language::postgres::{Options, relation};
use scalar::Zone;
use std::borrow::Cow;
use std::sync::Arc;
use tables::Result;
use tables::catalog::Catalog;
use tables::change::Change;

/// The settings on which a plan depends.
#[derive(Debug, Default)]
pub(crate) struct Scope {
    pub(crate) options: Options,
    /// `None` is the zone of the database.
    pub(crate) zone: Option<Zone>,
}

impl PartialEq for Scope {
    fn eq(&self, other: &Scope) -> bool {
        let [own, others] =
            [self, other].map(|scope| scope.zone.as_ref().map(|zone| (zone.name(), zone.spelling)));
        self.options == other.options && own == others
    }
}

/// With this, two `Arc`s of one scope are equal without a comparison.
impl Eq for Scope {}

impl Parsed {
    /// Parses one statement in PostgreSQL's dialect. The statements that administer Meridian have
    /// the same grammar in both dialects (G4).
    pub fn in_postgres(sql: &str) -> Result<Parsed> {
        Parsed::with_width(sql, false)
    }

    /// Like [`in_postgres`](Self::in_postgres). Google's clients need wide integers (G35).
    pub(crate) fn with_width(sql: &str, has_wide_integers: bool) -> Result<Parsed> {
        let parse = if has_wide_integers { parse_wide } else { parse };
        let parsed = stack::for_text(sql.len(), || parse(sql)).and_then(|(ast, facts)| {
            check_time_zone(&ast)?;
            let scope =
                Scope { options: Options { has_wide_integers, ..Options::default() }, zone: None };
            let mut parsed = Parsed::from(Statement::in_postgres(ast, sql, facts));
            parsed.run.scope = Some(scope.into());
            Ok(parsed)
        });
        if parsed.as_ref().is_ok_and(|parsed| !matches!(parsed.command(), Some(Command::Show(_)))) {
            return parsed;
        }
        let is_setting = |own: &Parsed| parsed.is_ok() && own.needs_session();
        // Roles and users ignore letter case, so quotes would promise too much for them.
        let names_tables = |own: &Parsed| {
            matches!(
                own.statement(),
                Ast::Show(_) | Ast::Placement(_) | Ast::Database(DatabaseCommand::Use(_))
            )
        };
        let requoted = || Parsed::new(&with_backticks(sql)?).ok().filter(names_tables);
        let own = Parsed::new(sql)
            .ok()
            .or_else(requoted)
            .filter(|own| own.administers() && !is_setting(own));
        own.map_or(parsed, Ok)
    }

    /// Parses a statement that runs with the settings and the connection of this one.
    pub(crate) fn beside(&self, sql: &str) -> Result<Parsed> {
        let mut parsed = Parsed::in_postgres(sql)?;
        if self.is_postgres() && parsed.is_postgres() {
            parsed.run.scope.clone_from(&self.run.scope);
            parsed.run.connection.clone_from(&self.run.connection);
        }
        Ok(parsed)
    }
}

impl Statement {
    /// Whether the statement is DDL that a transaction can have.
    pub fn changes_schema(&self) -> bool {
        match self.statement() {
            Ast::Schema(command) => !matches!(
                command,
                SchemaCommand::ShowJobs | SchemaCommand::CancelJob(_) | SchemaCommand::Analyze
            ),
            _ => self.postgres_ddl().is_some() && !self.is_concurrent(),
        }
    }

    pub(crate) fn creates_temporary(&self) -> bool {
        match self.statement() {
            Ast::Schema(SchemaCommand::Creation(creation)) => creation.is_temporary,
            _ => matches!(self.postgres_ddl(), Some(Ddl::Temporary(..))),
        }
    }

    pub(crate) fn is_concurrent(&self) -> bool {
        self.facts.as_ref().is_some_and(|facts| facts.is_concurrent)
    }

    fn administers(&self) -> bool {
        match self.statement() {
            Ast::Schema(SchemaCommand::Change(change)) => matches!(
                change,
                Change::CreateRole(_)
                    | Change::DropRole(_)
                    | Change::DropRoleIfExists(_)
                    | Change::Grant(_)
            ),
            Ast::Schema(command) => {
                matches!(command, SchemaCommand::ShowJobs | SchemaCommand::CancelJob(_))
            }
            Ast::Session(command) => {
                matches!(
                    command,
                    SessionCommand::ShowVariable(_)
                        | SessionCommand::ShowTimeout
                        | SessionCommand::ShowTimeZone
                )
            }
            Ast::Batch(_)
            | Ast::Database(_)
            | Ast::User(_)
            | Ast::Operator(_)
            | Ast::Placement(_)
            | Ast::Show(_) => true,
            _ => false,
        }
    }

    /// The statement, if only PostgreSQL's dialect has it.
    pub(crate) fn command(&self) -> Option<&Command> {
        if let Ast::Postgres(command) = self.statement() { Some(command) } else { None }
    }

    pub(crate) fn postgres_ddl(&self) -> Option<&Ddl> {
        if let Command::Ddl(ddl) = self.command()? { Some(ddl) } else { None }
    }

    /// Whether the statement is a query that needs a read-write transaction.
    pub(crate) fn needs_locks(&self) -> bool {
        matches!(self.statement(), Ast::Query(_))
            && self.facts.as_ref().is_some_and(|facts| facts.needs_locks)
    }

    /// Whether the statement is a query with a clause such as `FOR UPDATE`.
    pub(crate) fn locks_rows(&self) -> bool {
        !self.is_dml() && self.facts.as_ref().is_some_and(|facts| facts.locks_rows)
    }

    /// Whether the statement has changes of rows inside `WITH`.
    pub(crate) fn has_steps(&self) -> bool {
        self.facts.as_ref().is_some_and(|facts| !facts.steps.is_empty())
    }

    /// Whether the statement has a name that only `pg_catalog` has.
    pub(crate) fn has_system_name(&self) -> bool {
        self.facts.as_ref().is_some_and(|facts| facts.is_of_driver)
    }
}

impl Parsed {
    /// Returns the parts of `WITH` that run before the statement, with their names (G7).
    pub(crate) fn steps(&self) -> Vec<(&str, Parsed)> {
        let steps = self.facts.iter().flat_map(|facts| &facts.steps[..]);
        let parsed = |statement: &Ast| {
            let tree = stack::for_text(self.text.len(), || statement.clone());
            let mut step = Statement::with_tree(self, tree);
            if let Some(facts) = &mut step.facts {
                facts.steps = Arc::default();
            }
            self.for_part(step)
        };
        steps.map(|step| (&step.name[..], parsed(&step.statement))).collect()
    }

    pub(crate) fn connection(&self) -> Option<&Arc<State>> {
        self.run.connection.as_ref()
    }

    /// The rules of the interface through which the statement has come.
    pub(crate) fn rules(&self) -> &dyn Rules {
        self.connection().map_or(&NativeRules, |connection| &**connection)
    }

    /// The time zone of the statement's connection.
    pub(crate) fn zone(&self) -> Option<&Zone> {
        self.run.scope.as_ref()?.zone.as_ref()
    }

    /// The schemas in which the statement looks for names.
    pub(crate) fn search_path(&self) -> &[String] {
        self.run.scope.as_ref().map_or(&[], |scope| &scope.options.search_path)
    }

    /// The name that the catalog has for a table of the statement.
    pub(crate) fn table_name<'n>(&self, catalog: &Catalog, name: &'n Name) -> Result<Cow<'n, str>> {
        if !self.is_postgres() {
            return Ok(language::names::meant(catalog, &name.text));
        }
        let found = relation(catalog, &name.text, self.search_path());
        found.map(Cow::Owned).map_err(|error| error.at(name.position))
    }
}
