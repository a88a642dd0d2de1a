//! Plans the search for the rows of a change. Meridian's own engine runs it, unless the binder
//! refuses it. A generated `SELECT` then gives it to DataFusion.

use super::columns::{Assigned, assigned, insert_columns, key_columns};
use super::generated::{aliased, qualified, rows_where, select_of};
use super::{aggregates, find, short_name};
use crate::parser::{Ast, Delete, Dml, Insert, InsertSource, Update};
use crate::query::cache::Part;
use crate::query::dialect::syntax::for_column;
use crate::query::lines;
use crate::query::parsed::Parsed;
use crate::query::program::{Occasion, Program};
use crate::query::result::Tag;
use crate::query::{Params, explain};
use language::bind::{self, Bound, Environment, Target};
use sqlparser::ast::{Expr, Query, SelectItem};
use std::borrow::Cow;
use std::sync::Arc;
use tables::Error;
use tables::catalog::{Access, Catalog, Table};
use tables::internal::Result;

/// How a change finds its rows.
pub(super) enum Search<'s> {
    Native(Arc<Program>),
    DataFusion(Box<Cow<'s, Query>>),
    /// Rows of `VALUES`, of which the binder has refused some.
    RowByRow(&'s [Vec<Expr>]),
}

/// A change, with what it is planned against.
#[derive(Clone, Copy)]
pub(crate) struct Statement<'s> {
    pub(crate) parsed: &'s Parsed,
    pub(crate) catalog: &'s Catalog,
    pub(crate) params: &'s Params,
}

impl<'s> Statement<'s> {
    fn native(
        self,
        bind: impl FnOnce(Environment<'_>) -> Result<Bound>,
    ) -> Result<Option<Arc<Program>>> {
        let bind = |environment: Environment<'_>| Ok((bind(environment)?, Vec::new()));
        self.parsed
            .unless_refused(|| self.parsed.program(Part::Rows, self.catalog, self.params, bind))
    }

    /// Each row has a value for each of the `columns`.
    pub(super) fn inserted(
        self,
        insert: &'s Insert,
        table: &Table,
        columns: &[usize],
    ) -> Result<Search<'s>> {
        let program = match &insert.source {
            InsertSource::Query(query) => self.native(|of| bind::query(of, query))?,
            InsertSource::Values(rows) => {
                if let Some(row) = rows.iter().find(|row| row.len() != columns.len()) {
                    return Err(wrong_count(insert, columns, row.len()));
                }
                self.native(|of| bind::values(of, rows, &types_of(table, columns)))?
            }
        };
        Ok(match (program, &insert.source) {
            (Some(program), _) => Search::Native(program),
            (None, InsertSource::Query(query)) => {
                Search::DataFusion(Box::new(Cow::Borrowed(query)))
            }
            (None, InsertSource::Values(rows)) => Search::RowByRow(rows),
        })
    }

    /// Each row has all old values, and then the new ones.
    pub(super) fn updated(
        self,
        update: &Update,
        table: &Arc<Table>,
        assigned: &Assigned<'_>,
    ) -> Result<Search<'s>> {
        let program = self.native(|environment| {
            let all: Vec<usize> = (0..table.columns().len()).collect();
            let values: Vec<_> =
                assigned.values.iter().copied().zip(types_of(table, &assigned.set)).collect();
            bind::changed_rows(
                environment,
                &self.target(table, &update.alias, &update.filter),
                &all,
                &values,
            )
        })?;
        if let Some(program) = program {
            return Ok(Search::Native(program));
        }
        update.set.iter().try_for_each(|(name, value)| aggregates::refuse(name, value))?;
        let mut query = rows_where(table, update.alias.as_deref(), &update.filter)?;
        let values = assigned.values.iter().zip(&assigned.set);
        let values =
            values.map(|(expr, position)| for_column(expr, &table.columns()[*position].data_type));
        select_of(&mut query)?
            .projection
            .extend(values.enumerate().map(|(index, expr)| aliased((index, &*expr))));
        Ok(Search::DataFusion(Box::new(Cow::Owned(query))))
    }

    /// Each row has the values of the returned columns.
    pub(super) fn deleted(
        self,
        delete: &Delete,
        table: &Arc<Table>,
    ) -> Result<(Search<'s>, Vec<usize>)> {
        let needed = match delete.returning {
            Some(_) => (0..table.columns().len()).collect(),
            None => key_columns(table),
        };
        let target = self.target(table, &delete.alias, &delete.filter);
        if let Some(program) = self.native(|of| bind::changed_rows(of, &target, &needed, &[]))? {
            return Ok((Search::Native(program), needed));
        }
        let mut query = rows_where(table, delete.alias.as_deref(), &delete.filter)?;
        let column = |position: &usize| {
            SelectItem::UnnamedExpr(qualified(target.alias, &table.columns()[*position]))
        };
        select_of(&mut query)?.projection = needed.iter().map(column).collect();
        Ok((Search::DataFusion(Box::new(Cow::Owned(query))), needed))
    }

    fn target<'t>(
        self,
        table: &'t Arc<Table>,
        alias: &'t Option<String>,
        filter: &'t Expr,
    ) -> Target<'t>
    where
        's: 't,
    {
        let alias = alias.as_deref().unwrap_or(short_name(table));
        Target { table, alias, filter, within: self.parsed.within.as_ref() }
    }

    /// Returns the lines of `EXPLAIN`. This reads and locks nothing.
    pub(crate) async fn explain(self, occasion: Occasion<'_>) -> Result<Vec<String>> {
        let (table, search) = match self.parsed.statement() {
            Ast::Dml(Dml::Insert(insert), _) => {
                let table = find(self.catalog, &insert.table, Access::Insert(&[]))?;
                (table, self.inserted(insert, table, &insert_columns(insert, table)?)?)
            }
            Ast::Dml(Dml::Update(update), _) => {
                let table = find(self.catalog, &update.table, Access::Update(&[]))?;
                (table, self.updated(update, table, &assigned(update, table)?)?)
            }
            Ast::Dml(Dml::Delete(delete), _) => {
                let table = find(self.catalog, &delete.table, Access::Delete)?;
                (table, self.deleted(delete, table)?.0)
            }
            _ => return Err(Error::internal("the statement is not INSERT, UPDATE or DELETE")),
        };
        let below = match search {
            Search::Native(program) => {
                lines::of_steps(program.start(occasion, Vec::new()).steps(true), 1, false)
            }
            // The generated query reads with all rights, so its plan is not for a role.
            _ if self.catalog.rights.is_some() => Vec::new(),
            Search::DataFusion(query) => {
                let Occasion { engine, reader, params, .. } = occasion;
                let planned = engine.plan(self.catalog, &reader, &query, params).await?;
                let lines = explain::of_datafusion(planned, false).await?;
                lines.into_iter().map(|line| format!("  {line}")).collect()
            }
            Search::RowByRow(rows) => vec![format!("  Values: count={}", rows.len())],
        };
        Ok([vec![heading(self.parsed, table.name())], below].concat())
    }
}

/// The first line of a change's plan.
pub(crate) fn heading(parsed: &Parsed, table: &str) -> String {
    let name = match parsed.changed_table() {
        Some((Tag::Insert, _)) => "Insert",
        Some((Tag::Update, _)) => "Update",
        _ => "Delete",
    };
    format!("{name}: table={table}")
}

pub(super) fn types_of(table: &Table, columns: &[usize]) -> Vec<scalar::Type> {
    columns.iter().map(|position| (&table.columns()[*position].data_type).into()).collect()
}

pub(super) fn wrong_count(insert: &Insert, columns: &[usize], found: usize) -> Error {
    Error::type_error(format!("expected {} values, found {found}", columns.len()))
        .at(insert.table.position)
}
