//! Plans the search for the rows of a change.

use super::columns::{
    Assigned, assigned, check_replaced, check_settable, insert_columns, is_listed, key_columns,
};
use super::conflict::Resolution;
use super::short_name;
use crate::execute::returning::Returned;
use crate::execute::returning::reads_others;
use crate::parser::dml::is_default;
use crate::parser::{Ast, Delete, Dml, Insert, InsertSource, Update};
use crate::query::cache::Part;
use crate::query::parsed::Parsed;
use crate::query::program::{Program, StatementContext};
use crate::query::result::Command;
use crate::query::{Params, lines};
use engine::tree::{Rel, SortKey};
use language::bind::{self, Bound, Environment, Target};
use proto::claim::Columns;
use sqlparser::ast::Expr;
use std::sync::Arc;
use tables::Result;
use tables::catalog::{Access, Catalog, Table};
use tables::postgres::SqlState;
use tables::{Error, Field};

/// A change, with what it is planned against.
#[derive(Clone, Copy)]
pub(crate) struct Statement<'s> {
    pub(crate) parsed: &'s Parsed,
    pub(crate) catalog: &'s Arc<Catalog>,
    pub(crate) params: &'s Params,
}

impl<'s> Statement<'s> {
    fn search(self, bind: impl Fn(Environment<'_>) -> Result<Bound>) -> Result<Arc<Program>> {
        let bind = |environment: Environment<'_>| Ok((bind(environment)?, Vec::new()));
        self.parsed.program(Part::Rows, self.catalog, self.params, bind)
    }

    /// The columns for which an `INSERT` has values. In PostgreSQL's dialect, one without a list of
    /// columns can leave out the last ones.
    pub(in crate::execute) fn insert_columns(
        self,
        insert: &Insert,
        table: &Table,
    ) -> Result<Vec<usize>> {
        let mut columns = insert_columns(insert.columns.as_deref(), table)?;
        if insert.replaces {
            check_replaced(table, &columns)?;
        }
        if !self.parsed.is_postgres() {
            return Ok(columns);
        }
        if insert.columns.is_none() {
            columns = Vec::from_iter(
                (0..table.columns().len()).filter(|at| is_listed(&table.columns()[*at])),
            );
            columns.truncate(match &insert.source {
                InsertSource::Values(rows) => rows.first().map_or(0, Vec::len),
                InsertSource::Query(query) => self
                    .search(|of| bind::inserted(of, query, &types_of(table, &columns)))?
                    .columns
                    .len(),
            });
        }
        for (index, position) in columns.iter().enumerate() {
            let is_given = match &insert.source {
                InsertSource::Values(rows) => {
                    rows.iter().any(|row| !row.get(index).is_none_or(is_default))
                }
                InsertSource::Query(_) => true,
            };
            if is_given && !insert.overrides_identity && !insert.ignores_identity {
                check_settable(&table.columns()[*position])?;
            }
        }
        Ok(columns)
    }

    /// Each row has a value for each of the `columns`.
    pub(super) fn inserted(
        self,
        insert: &Insert,
        table: &Table,
        columns: &[usize],
    ) -> Result<Arc<Program>> {
        let check_count = |found: usize| {
            let message = || format!("expected {} values, found {found}", columns.len());
            let wrong = || {
                Error::type_error(message())
                    .with_state(SqlState::SyntaxError)
                    .at(insert.table.position)
            };
            (found == columns.len()).then_some(()).ok_or_else(wrong)
        };
        match &insert.source {
            InsertSource::Query(query) => {
                let types = types_of(table, columns);
                let program = self.search(|of| bind::inserted(of, query, &types))?;
                check_count(program.columns.len()).map(|()| program)
            }
            InsertSource::Values(rows) => {
                rows.iter().try_for_each(|row| check_count(row.len()))?;
                self.search(|of| bind::values(of, rows, &types_of(table, columns)))
            }
        }
    }

    /// Each row has all old values, and then the new ones.
    pub(super) fn updated(
        self,
        update: &Update,
        table: &Arc<Table>,
        assigned: &Assigned<'_>,
    ) -> Result<Arc<Program>> {
        let mut changes = table.columns_at(assigned.set.iter().chain(&assigned.reset).copied());
        if self.parsed.run.scope.as_ref().is_some_and(|scope| scope.options.is_of_port) {
            changes = table.columns_to_update(changes);
        }
        let target = self.target(table, update.alias.as_deref(), &update.filter);
        let returns_others =
            reads_others(self, table, update.alias.as_deref(), update.returning.as_ref());
        let target = Target { changes, returns_others, ..target };
        self.search(|environment| {
            let all: Vec<usize> = (0..table.columns().len()).collect();
            let values: Vec<_> = assigned
                .values
                .iter()
                .map(|value| &**value)
                .zip(types_of(table, &assigned.set))
                .collect();
            bind::changed_rows(environment, &target, &all, &values)
        })
    }

    /// Each row has the values of the returned columns.
    pub(super) fn deleted(
        self,
        delete: &Delete,
        table: &Arc<Table>,
    ) -> Result<(Arc<Program>, Vec<usize>)> {
        let needed = match delete.returning {
            Some(_) => (0..table.columns().len()).collect(),
            None => key_columns(table),
        };
        let returns_others =
            reads_others(self, table, delete.alias.as_deref(), delete.returning.as_ref());
        let target = Target {
            returns_others,
            ..self.target(table, delete.alias.as_deref(), &delete.filter)
        };
        Ok((self.search(|of| bind::changed_rows(of, &target, &needed, &[]))?, needed))
    }

    /// Each row is the primary key of a row that matches `filter`. The rows are in key order.
    pub(crate) fn keys(
        self,
        table: &Arc<Table>,
        alias: Option<&str>,
        filter: &Expr,
    ) -> Result<Arc<Program>> {
        let key: Vec<usize> = table.key().iter().map(|part| part.column).collect();
        self.search(|environment| {
            let mut bound =
                bind::changed_rows(environment, &self.target(table, alias, filter), &key, &[])?;
            let parts = bound.tree.outputs.iter().zip(table.key());
            let keys = parts.map(|((column, _), part)| SortKey::new(*column, part.desc)).collect();
            let input = Box::new(bound.tree.rel);
            bound.tree.rel = Rel::Order { input, keys, offset: None, limit: None };
            Ok(bound)
        })
    }

    fn target<'t>(
        self,
        table: &'t Arc<Table>,
        alias: Option<&'t str>,
        filter: &'t Expr,
    ) -> Target<'t>
    where
        's: 't,
    {
        let alias = alias.unwrap_or(short_name(table));
        Target {
            table,
            alias,
            filter,
            clauses: self.parsed.clauses(),
            within: self.parsed.run.within(),
            changes: Columns::ALL,
            returns_others: false,
        }
    }

    /// Returns the table of a change, and the program that finds its rows.
    pub(crate) fn table_and_search(self) -> Result<(&'s Arc<Table>, Arc<Program>)> {
        Ok(match self.parsed.statement() {
            Ast::Dml(Dml::Insert(insert), _) => {
                let table = self.find(&insert.table, Access::Insert(&[]))?;
                (table, self.inserted(insert, table, &self.insert_columns(insert, table)?)?)
            }
            Ast::Dml(Dml::Update(update), _) => {
                let table = self.find(&update.table, Access::Update(&[]))?;
                (table, self.updated(update, table, &assigned(self.parsed, update, table)?)?)
            }
            Ast::Dml(Dml::Delete(delete), _) => {
                let table = self.find(&delete.table, Access::Delete)?;
                (table, self.deleted(delete, table)?.0)
            }
            _ => return Err(Error::internal("the statement is not INSERT, UPDATE or DELETE")),
        })
    }

    /// Returns the lines of `EXPLAIN`. This reads and locks no rows.
    pub(crate) async fn explain(self, context: StatementContext<'_>) -> Result<Vec<String>> {
        let (_, search) = self.table_and_search()?;
        let run = search.start_explained(context).await?;
        let steps = run.steps_with_names(true, &self.parsed.examples(self.params));
        let below = lines::of_steps(steps, 1, false);
        Ok([vec![heading(self.parsed, self.catalog)], below].concat())
    }

    /// Returns the result columns of a query or a change, without running it.
    pub(crate) fn describe(self) -> Result<Vec<Field>> {
        if let Ast::Query(_) = self.parsed.statement() {
            return Ok(self.parsed.query_program(self.catalog, self.params, true)?.fields());
        }
        let returned = self.returned()?;
        self.programs()?;
        Ok(returned.map(|returned| returned.columns()).unwrap_or_default())
    }

    /// Like [`describe`](Self::describe), with all that the binder knows. `None` means no rows.
    pub(crate) fn bound_columns(self) -> Result<Option<Arc<[bind::ResultColumn]>>> {
        let mut programs = self.programs()?;
        let has_rows =
            matches!(self.parsed.statement(), Ast::Query(_)) || self.returned()?.is_some();
        Ok(programs.pop().filter(|_| has_rows).map(|program| program.columns.clone()))
    }

    /// Returns the programs of all parts of a query or a change. The one for its result is the last.
    pub(crate) fn programs(self) -> Result<Vec<Arc<Program>>> {
        let mut programs = Vec::new();
        for (_, step) in self.parsed.steps() {
            programs.extend(Statement { parsed: &step, ..self }.programs()?);
        }
        self.own_programs().map(|own| [programs, own].concat())
    }

    fn own_programs(self) -> Result<Vec<Arc<Program>>> {
        if let Ast::Query(_) | Ast::Explain { .. } = self.parsed.statement() {
            return Ok(vec![self.parsed.query_program(self.catalog, self.params, true)?]);
        }
        let (table, search) = self.table_and_search()?;
        let mut programs = vec![search];
        if let Some(clause) = self.parsed.conflict() {
            programs.extend(Resolution::new(self, table, clause)?.into_programs());
        }
        programs.extend(self.returned()?.map(|returned| returned.program));
        Ok(programs)
    }

    fn returned(self) -> Result<Option<Returned>> {
        let (table, alias, clause, access) = match self.parsed.statement() {
            Ast::Dml(Dml::Insert(of), _) => (&of.table, &None, &of.returning, Access::Insert(&[])),
            Ast::Dml(Dml::Update(of), _) => {
                (&of.table, &of.alias, &of.returning, Access::Update(&[]))
            }
            Ast::Dml(Dml::Delete(of), _) => (&of.table, &of.alias, &of.returning, Access::Delete),
            _ => return Err(Error::unsupported("only queries and changes of rows have a plan")),
        };
        let table = self.find(table, access)?;
        Returned::new(self, table, alias.as_deref(), clause.as_ref(), "")
    }
}

/// The first line of a change's plan.
pub(crate) fn heading(parsed: &Parsed, catalog: &Catalog) -> String {
    let table = parsed
        .changed_table()
        .and_then(|(_, name)| catalog.find(&parsed.table_name(catalog, name).ok()?));
    let table = table.map_or("", |table| table.name());
    let name = match parsed.changed_table() {
        Some((Command::Insert, _)) => "Insert",
        Some((Command::Update, _)) => "Update",
        _ => "Delete",
    };
    format!("{name}: table={table}")
}

fn types_of<'t>(table: &'t Table, columns: &[usize]) -> Vec<bind::Receiver<'t>> {
    columns.iter().map(|position| (&table.columns()[*position]).into()).collect()
}
