//! `THEN RETURN`, which evaluates expressions over the rows that a statement changed.

use super::dml::subqueries::Subqueries;
use super::dml::{Change, short_name};
use crate::parser::dml::Returning;
use crate::query::cache::Part;
use crate::query::dialect::structs;
use crate::query::program::Program;
use crate::query::result::{ResultSet, RowStream, Tag};
use language::bind::{self, Environment, Given, implicit_name};
use sqlparser::ast::{Expr, Ident, SelectItem, WildcardAdditionalOptions};
use std::iter::once;
use std::sync::Arc;
use tables::catalog::Table;
use tables::internal::Result;
use tables::{Error, ErrorKind, Field, Row, Type, Value};

/// A compiled `THEN RETURN` clause.
pub(crate) struct Returned {
    program: Arc<Program>,
    /// The items with subqueries that the binder has refused. `program` has constants for them.
    subqueries: Option<Subqueries>,
    fields: Vec<Field>,
    /// The positions of the unnamed expressions.
    unnamed: Vec<usize>,
    /// The name and value of the extra column that `WITH ACTION` adds. The value is, for example,
    /// `INSERT`.
    action: Option<(String, &'static str)>,
    /// For each row in an `INSERT`, whether to report its action as `UPDATE` instead.
    updates: Vec<bool>,
}

impl Returned {
    /// Compiles the clause, if the statement has one.
    ///
    /// # Errors
    /// An expression is invalid.
    pub(crate) async fn new(
        change: &Change<'_>,
        table: &Arc<Table>,
        alias: Option<&str>,
        clause: Option<&Returning>,
        action: &'static str,
    ) -> Result<Option<Returned>> {
        let Some(clause) = clause else { return Ok(None) };
        let bind = |of: Environment<'_>| bind_items(of, table, alias, &clause.items);
        let returned =
            match change.parsed.program(Part::Returning, change.catalog, change.params, bind) {
                Ok(program) => Returned::of(program),
                Err(refusal) => {
                    Box::pin(Returned::on_datafusion(change, table, alias, clause, refusal)).await?
                }
            };
        if returned.fields.iter().any(|field| field.data_type == Type::Struct) {
            return Err(structs::no_column());
        }
        Ok(Some(Returned { action: clause.action.clone().map(|name| (name, action)), ..returned }))
    }

    fn of(program: Arc<Program>) -> Returned {
        let fields = program.fields();
        let unnamed = program.unnamed();
        Returned { program, subqueries: None, fields, unnamed, action: None, updates: Vec::new() }
    }

    /// Gives the items with subqueries to DataFusion. Without any, the binder's refusal stands.
    async fn on_datafusion(
        change: &Change<'_>,
        table: &Arc<Table>,
        alias: Option<&str>,
        clause: &Returning,
        refusal: Error,
    ) -> Result<Returned> {
        let mut items = Vec::new();
        for item in &clause.items {
            match item {
                SelectItem::Wildcard(options) | SelectItem::QualifiedWildcard(_, options) => {
                    items.extend(expand(options, table)?);
                }
                other => items.push(other.clone()),
            }
        }
        let written = items.clone();
        let subqueries = match Subqueries::take(change, table, alias, &mut items).await {
            Ok(Some(subqueries)) => subqueries,
            // DataFusion blames the column for an unknown name before it.
            Err(error)
                if (error.kind(), refusal.kind())
                    != (ErrorKind::UnknownColumn, ErrorKind::UnknownTable) =>
            {
                return Err(error);
            }
            _ => return Err(refusal),
        };
        subqueries.check_reads(table, change.catalog)?;
        let bind = |of: Environment<'_>| bind_items(of, table, alias, &items);
        let mut returned =
            Returned::of(change.parsed.program_once(change.catalog, change.params, bind)?);
        for (index, (field, item)) in returned.fields.iter_mut().zip(&written).enumerate() {
            let Some(found) = subqueries.field(index) else { continue };
            let name = match item {
                SelectItem::UnnamedExpr(expr) => {
                    implicit_name(expr).map_or(expr.to_string(), |of| of.value.clone())
                }
                _ => field.name.clone(),
            };
            *field = Field { name, ..found.clone() };
        }
        Ok(Returned { subqueries: Some(subqueries), ..returned })
    }

    /// Records which rows an `INSERT` updated.
    pub(crate) fn with_updates(self, updates: Vec<bool>) -> Returned {
        Returned { updates, ..self }
    }

    /// The result columns.
    pub(crate) fn columns(&self) -> Vec<Field> {
        let own = self.fields.iter().cloned();
        let action = self.action.iter();
        own.chain(action.map(|(name, _)| Field::new(name, Type::String(None)))).collect()
    }

    /// Builds the statement's result from `rows`, the rows that it changed.
    ///
    /// # Errors
    /// Fails if an expression cannot be evaluated.
    pub(crate) async fn result(
        self,
        change: &Change<'_>,
        tag: Tag,
        rows: Vec<Row>,
    ) -> Result<ResultSet> {
        let affected = rows.len() as u64;
        let mut values = change.over_rows(&self.program, &rows).await?;
        if let Some(subqueries) = &self.subqueries {
            for (changed, returned) in rows.iter().zip(&mut values) {
                Box::pin(subqueries.fill(change, changed, returned)).await?;
            }
        }
        if let Some((_, action)) = &self.action {
            for (index, row) in values.iter_mut().enumerate() {
                let is_update = self.updates.get(index) == Some(&true);
                row.push(Value::from(if is_update { "UPDATE" } else { *action }));
            }
        }
        let mut result = ResultSet::of_query(tag, self.columns(), RowStream::Ready(values));
        result.affected = Some(affected);
        Ok(result.with_unnamed(self.unnamed))
    }
}

/// Expands `*` into columns, applying its `EXCEPT` and `REPLACE` modifiers.
fn expand(options: &WildcardAdditionalOptions, table: &Table) -> Result<Vec<SelectItem>> {
    let columns = table.columns();
    let column = |name: &str| Expr::Identifier(Ident::with_quote('`', name.to_lowercase()));
    let mut values: Vec<Option<Expr>> =
        columns.iter().map(|c| (!c.hidden && !c.filling).then(|| column(&c.name))).collect();
    for replaced in options.opt_replace.iter().flat_map(|replace| &replace.items) {
        values[table.try_column(&replaced.column_name.value)?] = Some(replaced.expr.clone());
    }
    if let Some(except) = &options.opt_except {
        for name in once(&except.first_element).chain(&except.additional_elements) {
            values[table.try_column(&name.value)?] = None;
        }
    }
    let items = values.into_iter().zip(columns).filter_map(|(value, column)| {
        let alias = Ident::with_quote('`', column.name.clone());
        value.map(|expr| SelectItem::ExprWithAlias { expr, alias })
    });
    Ok(items.collect())
}

fn bind_items(
    environment: Environment<'_>,
    table: &Arc<Table>,
    alias: Option<&str>,
    items: &[SelectItem],
) -> Result<(bind::Bound, Vec<usize>)> {
    let name = alias.unwrap_or(short_name(table));
    let given =
        Given { name: Some(name), columns: table.columns(), table: Some(table), needs_name: false };
    bind::over_rows(environment, &[given], items, &[])
}
