//! Subqueries that are sorted by `t.id` and give another column the alias `id`.
//!
//! DataFusion adds the sort keys to the `SELECT` list, and then finds `id` ambiguous. So the column
//! gets its alias only after the sort:
//!
//! ```text
//!   SELECT pay AS id FROM t ORDER BY t.id LIMIT 2
//!     ─▶  SELECT `$0` AS id FROM (SELECT pay AS `$0` FROM t ORDER BY t.id LIMIT 2)
//! ```
//!
//! The column of a subquery in an expression needs no name, so it keeps the alias `$0`.

use super::aliases::{alias_all, qualified_in_order};
use super::arrays::quoted;
use super::names::{self, item_name};
use super::templates;
use sqlparser::ast::{
    Expr, Ident, Query, SelectItem, SetExpr, TableAlias, TableFactor, VisitMut, VisitorMut,
};
use std::ops::ControlFlow;
use tables::Error;
use tables::internal::Result;

/// Rewrites all such subqueries. Returns whether the query has any.
///
/// # Errors
/// `Internal`.
pub(crate) fn rename(query: &mut Query) -> Result<bool> {
    let mut renamer = Renamer { changed: false };
    match query.visit(&mut renamer) {
        ControlFlow::Continue(()) => Ok(renamer.changed),
        ControlFlow::Break(error) => Err(error),
    }
}

struct Renamer {
    changed: bool,
}

impl VisitorMut for Renamer {
    type Break = Error;

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<Error> {
        if let Expr::Subquery(subquery)
        | Expr::Exists { subquery, .. }
        | Expr::InSubquery { subquery, .. } = expr
            && has_conflict(subquery)
        {
            alias_all(subquery);
            self.changed = true;
        }
        ControlFlow::Continue(())
    }

    fn post_visit_table_factor(&mut self, table: &mut TableFactor) -> ControlFlow<Error> {
        match table {
            TableFactor::Derived { subquery, .. } => self.wrap(subquery),
            _ => ControlFlow::Continue(()),
        }
    }

    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<Error> {
        for table in query.with.iter_mut().flat_map(|with| &mut with.cte_tables) {
            self.wrap(&mut table.query)?;
        }
        // A query that is only enclosed in parentheses would lose its order as a subquery.
        if !matches!(*query.body, SetExpr::SetOperation { .. }) {
            return ControlFlow::Continue(());
        }
        let mut rest = vec![&mut *query.body];
        while let Some(body) = rest.pop() {
            match body {
                SetExpr::Query(side) => self.wrap(side)?,
                SetExpr::SetOperation { left, right, .. } => {
                    rest.extend([&mut **left, &mut **right]);
                }
                _ => {}
            }
        }
        ControlFlow::Continue(())
    }
}

impl Renamer {
    fn wrap(&mut self, query: &mut Query) -> ControlFlow<Error> {
        if has_conflict(query) {
            match wrapped(query.clone()) {
                Ok(outer) => *query = outer,
                Err(error) => return ControlFlow::Break(error),
            }
            self.changed = true;
        }
        ControlFlow::Continue(())
    }
}

/// Whether a `SELECT` without a star has an alias that follows a dot in its ORDER BY.
fn has_conflict(query: &Query) -> bool {
    let SetExpr::Select(select) = &*query.body else { return false };
    let sorted = qualified_in_order(query);
    let is_sorted = |item: &SelectItem| match item {
        SelectItem::ExprWithAlias { alias, .. } => sorted.contains(&alias.value.to_lowercase()),
        _ => false,
    };
    select.projection.iter().any(is_sorted)
        && select.projection.iter().all(|item| item_name(item).is_some())
}

/// Renames the columns of a query, and returns an outer query that restores their names.
fn wrapped(mut inner: Query) -> Result<Query> {
    let written = column_names(&inner);
    alias_all(&mut inner);
    let restored = |(own, alias): (Ident, Ident)| SelectItem::ExprWithAlias {
        expr: Expr::Identifier(own),
        alias,
    };
    let items: Vec<SelectItem> =
        column_names(&inner).into_iter().zip(written).map(restored).collect();
    let name = quoted("$sorted");
    let alias = Some(TableAlias { explicit: true, name, columns: Vec::new(), at: None });
    let subquery = Box::new(inner);
    let source = TableFactor::Derived { lateral: false, subquery, alias, sample: None };
    let mut outer = *templates::query("SELECT 1 FROM `$table`", vec![source])?;
    if let SetExpr::Select(select) = &mut *outer.body {
        select.projection = items;
    }
    Ok(outer)
}

/// Returns a name for each column of a `SELECT` without a star.
fn column_names(query: &Query) -> Vec<Ident> {
    let SetExpr::Select(select) = &*query.body else { return Vec::new() };
    let name = |(index, item): (usize, &SelectItem)| {
        let own = match item {
            SelectItem::ExprWithAlias { alias, .. } => Some(alias),
            SelectItem::UnnamedExpr(expr) => names::implicit(expr),
            _ => None,
        };
        own.cloned().unwrap_or_else(|| quoted(&format!("$column{index}")))
    };
    select.projection.iter().enumerate().map(name).collect()
}
