//! Translates GoogleSQL to the dialect of DataFusion: replaces parameters with literals, and
//! renames functions.

pub(crate) mod access;
pub(crate) mod aggregates;
pub(crate) mod aliases;
pub(crate) mod arrays;
mod calls;
mod cases;
pub(crate) mod columns;
mod composed;
mod counts;
mod expressions;
mod extremes;
pub(crate) mod folding;
pub(crate) mod growth;
pub(crate) mod hidden;
mod intervals;
pub(crate) mod joins;
mod multisets;
pub(crate) mod names;
mod outer;
mod prefixes;
mod samples;
pub(crate) mod sequences;
pub(crate) mod sorted;
pub(crate) mod structs;
mod substitution;
pub(crate) mod syntax;
mod templates;
pub(crate) mod types;
pub(crate) mod views;
mod windows;
pub(crate) mod zones;

use super::{NO_PARAMS, Params};
use aliases::{alias_sorted, check_sorted_subqueries, group_by_aliases, having_aliases};
use joins::{joins_keep_keys, qualify_keys};
use sqlparser::ast::{
    Expr, Ident, Query, Select, SetExpr, TableAlias, TableFactor, VisitMut, VisitorMut,
};
use std::ops::ControlFlow;
use tables::Error;
use tables::internal::Result;

/// Rewrites a query for DataFusion. Without `params`, parameters remain placeholders.
pub(crate) fn rewrite<'p>(query: &mut Query, params: impl Into<Option<&'p Params>>) -> Result<()> {
    if structs::is_row(&query.body) {
        return Err(structs::no_column());
    }
    growth::check(query)?;
    windows::resolve(query)?;
    match query.visit(&mut Rewriter { params: params.into(), unnamed: 0, depth: 0 }) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(error) => Err(error),
    }
}

struct Rewriter<'p> {
    params: Option<&'p Params>,
    /// The number of FROM-clause subqueries without an alias seen so far.
    unnamed: u32,
    /// The number of enclosing expressions. A query inside one can name outer columns.
    depth: usize,
}

impl VisitorMut for Rewriter<'_> {
    type Break = Error;

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<Error> {
        self.depth += 1;
        counts::of_expr(expr, self.params.unwrap_or(&NO_PARAMS));
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<Error> {
        self.depth -= 1;
        if let Err(error) = expressions::rewrite(expr, self.params) {
            return ControlFlow::Break(error);
        }
        cases::rewrite(expr);
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<Error> {
        let mut joins = select.from.iter_mut().flat_map(|from| &mut from.joins);
        let completed = joins.try_for_each(arrays::complete);
        if let Err(error) = completed.and_then(|()| structs::expand(select)) {
            return ControlFlow::Break(error);
        }
        structs::keep_distinct(select);
        having_aliases(select);
        group_by_aliases(select);
        qualify_keys(select);
        joins_keep_keys(select, select)
    }

    /// Rewrites or refuses clauses that DataFusion would ignore or misinterpret.
    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<Error> {
        if let Err(error) =
            check_sorted_subqueries(query).and_then(|()| multisets::rewrite(&mut query.body))
        {
            return ControlFlow::Break(error);
        }
        counts::of_query(query, self.params.unwrap_or(&NO_PARAMS));
        alias_sorted(query);
        // ORDER BY is not part of `select`, but can also contain a USING key.
        if let SetExpr::Select(select) = &*query.body {
            joins_keep_keys(select, &query.order_by)?;
        }
        if query.locks.is_empty() {
            return ControlFlow::Continue(());
        }
        ControlFlow::Break(
            Error::unsupported("FOR UPDATE is not supported")
                .with_hint("reads in a read-write transaction take locks anyway"),
        )
    }

    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<Error> {
        if self.depth > 0 {
            let defined = query.with.iter_mut().flat_map(|with| &mut with.cte_tables);
            defined.for_each(|table| outer::name_columns(&mut table.query));
            if query.order_by.is_some() && !matches!(*query.body, SetExpr::Select(_)) {
                outer::name_columns(query);
            }
        }
        ControlFlow::Continue(())
    }

    fn post_visit_table_factor(&mut self, table: &mut TableFactor) -> ControlFlow<Error> {
        if let TableFactor::Derived { subquery, .. } = table
            && self.depth > 0
        {
            outer::name_columns(subquery);
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, table: &mut TableFactor) -> ControlFlow<Error> {
        if let Err(error) = samples::rewrite(table, self.params.unwrap_or(&NO_PARAMS)) {
            return ControlFlow::Break(error);
        }
        match table {
            TableFactor::Table { version: Some(_), .. } => ControlFlow::Break(
                Error::unsupported("FOR SYSTEM_TIME is not supported").with_hint(
                    "to read old versions, use SET READ_ONLY_STALENESS = 'READ_TIMESTAMP …'",
                ),
            ),
            // Without an alias, DataFusion would look for the columns in the wrong table.
            TableFactor::Derived { alias: alias @ None, .. } => {
                self.unnamed += 1;
                let name = Ident::with_quote('`', format!("${}", self.unnamed));
                *alias = Some(TableAlias { explicit: true, name, columns: Vec::new(), at: None });
                ControlFlow::Continue(())
            }
            _ => ControlFlow::Continue(()),
        }
    }
}
