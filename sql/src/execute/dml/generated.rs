//! The queries with which DataFusion finds the rows of a change that the binder has refused.

use super::{Change, short_name};
use crate::parser::{self, Ast};
use crate::query::dialect::views;
use crate::query::scan::batch::name_in_queries;
use proto::request::LockMode;
use sqlparser::ast::{
    Expr, Ident, Query, Select, SelectItem, SetExpr, TableFactor, TableWithJoins, visit_expressions,
};
use std::ops::ControlFlow;
use tables::Error;
use tables::catalog::{Column, Table};
use tables::internal::Result;

impl Change<'_> {
    /// Checks that the session may read every column that the new `values` and the filter name.
    ///
    /// The query that finds the rows reads every column with full privileges, so it cannot serve as
    /// the check. This function plans a second query that reads only the named columns.
    pub(super) async fn check_reads(
        &self,
        table: &Table,
        alias: Option<&str>,
        values: &[&Expr],
        filter: &Expr,
    ) -> Result<()> {
        let values: Vec<&Expr> = values.iter().copied().filter(|of| names_columns(of)).collect();
        if self.catalog.rights.is_none() || values.is_empty() && !names_columns(filter) {
            return Ok(());
        }
        let (mut query, _) = from(table, alias)?;
        let select = select_of(&mut query)?;
        select.projection.extend(values.into_iter().enumerate().map(aliased));
        select.selection = Some(filter.clone());
        let reader = self.reader(LockMode::Shared);
        self.engine.plan(self.catalog, &reader, &query, self.params).await.map(drop)
    }
}

/// Builds a `SELECT` with a `WHERE` clause that returns every column in the table.
pub(super) fn rows_where(table: &Table, alias: Option<&str>, filter: &Expr) -> Result<Query> {
    let (mut query, source) = from(table, alias)?;
    let select = select_of(&mut query)?;
    if let [TableWithJoins { relation: TableFactor::Table { name, .. }, .. }] = &mut select.from[..]
    {
        views::mark(name, true);
    }
    let columns = table.columns().iter();
    select.projection =
        columns.map(|column| SelectItem::UnnamedExpr(qualified(&source, column))).collect();
    select.selection = Some(filter.clone());
    Ok(query)
}

/// Builds a `SELECT` that returns the primary key of each row matching `filter`, in key order.
pub(crate) fn keys_where(table: &Table, alias: Option<&str>, filter: &Expr) -> Result<Query> {
    let mut query = rows_where(table, alias, filter)?;
    if table.key().is_empty() {
        return Ok(query); // the table has at most one row
    }
    let select = select_of(&mut query)?;
    let key = table.key().iter().map(|part| select.projection[part.column].clone());
    select.projection = key.collect();
    let order =
        table.key().iter().enumerate().map(|(index, part)| {
            format!("{} {}", index + 1, if part.desc { "DESC" } else { "ASC" })
        });
    let order = order.collect::<Vec<String>>().join(", ");
    query.order_by = template(&format!("SELECT 1 ORDER BY {order}"))?.order_by;
    Ok(query)
}

/// Builds a `SELECT 1` query over `table`. Also returns the name that the query uses for the table.
fn from(table: &Table, alias: Option<&str>) -> Result<(Query, String)> {
    let name = table.name().to_lowercase().replace('.', "`.`");
    let source = alias.unwrap_or(short_name(table)).to_owned();
    Ok((template(&format!("SELECT 1 FROM `{name}` AS `{source}`"))?, source))
}

/// Whether an expression refers to a column.
fn names_columns(expr: &Expr) -> bool {
    let is_column = |part: &Expr| match part {
        Expr::Identifier(_) | Expr::CompoundIdentifier(_) => ControlFlow::Break(()),
        _ => ControlFlow::Continue(()),
    };
    visit_expressions(expr, is_column).is_break()
}

pub(super) fn template(sql: &str) -> Result<Query> {
    match parser::parse(sql)? {
        Ast::Query(query) => Ok(*query),
        _ => Err(Error::internal("the template is a query")),
    }
}

pub(super) fn select_of(query: &mut Query) -> Result<&mut Select> {
    match &mut *query.body {
        SetExpr::Select(select) => Ok(select),
        _ => Err(Error::internal("the template is a SELECT")),
    }
}

pub(super) fn qualified(source: &str, column: &Column) -> Expr {
    let ident = |name: &str| Ident::with_quote('`', name.to_lowercase());
    Expr::CompoundIdentifier(vec![ident(source), ident(&name_in_queries(column))])
}

/// Gives an expression an alias that cannot clash with a column name.
pub(super) fn aliased((index, expr): (usize, &Expr)) -> SelectItem {
    let alias = Ident::with_quote('`', format!("$value{index}"));
    SelectItem::ExprWithAlias { expr: expr.clone(), alias }
}
