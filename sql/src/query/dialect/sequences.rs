//! Removes the calls to `GET_NEXT_SEQUENCE_VALUE` from a query, so that no plan contains such a
//! call.
//!
//! | call in the columns of the outermost `SELECT` | gets its number |
//! |---|---|
//! | without `FROM`, in any expression | as a literal, in a plan for one run |
//! | with `FROM`, as a whole column | in each row of the result |
//!
//! Other calls remain in the query, and the dialect refuses them.

use super::names::output_names;
use super::syntax::literal_of;
use crate::parser::sequence::{NEXT_VALUE, sequence_of};
use sqlparser::ast::{
    Expr, GroupByExpr, Ident, Query, SelectItem, SetExpr, VisitMut, VisitorMut, visit_expressions,
};
use std::convert::Infallible;
use std::ops::ControlFlow;
use tables::{Error, ErrorKind, Value};

/// A query in which the calls to `GET_NEXT_SEQUENCE_VALUE` have been replaced.
pub(crate) struct Numbered {
    pub(crate) query: Query,
    /// The sequence name for each call that was replaced with a literal, in order of appearance.
    pub(crate) literals: Vec<String>,
    /// The columns that need a new sequence value in each row, as pairs of column index and
    /// sequence name.
    pub(crate) columns: Vec<(usize, String)>,
}

/// Whether a query calls `GET_NEXT_SEQUENCE_VALUE`.
pub(crate) fn is_called_by(query: &Query) -> bool {
    let found = visit_expressions(query, |expr: &Expr| match sequence_of(expr) {
        Some(_) => ControlFlow::Break(()),
        None => ControlFlow::Continue(()),
    });
    found.is_break()
}

/// Replaces the calls in a query with `numbers`, in order. If there are more calls than numbers,
/// the remaining calls become 0.
pub(crate) fn replace(query: &Query, numbers: &[i64]) -> Numbered {
    let mut query = query.clone();
    let mut calls = Calls { numbers, found: Vec::new(), depth: 0 };
    let mut columns = Vec::new();
    if ignores_its_columns(&query)
        && let SetExpr::Select(select) = &mut *query.body
    {
        let has_rows = !select.from.is_empty();
        for (index, item) in select.projection.iter_mut().enumerate() {
            let (mut expr, alias) = match &*item {
                SelectItem::ExprWithAlias { expr, alias } => (expr.clone(), alias.clone()),
                SelectItem::UnnamedExpr(expr) => {
                    (expr.clone(), Ident::with_quote('`', expr.to_string()))
                }
                _ => continue,
            };
            let before = calls.found.len() + columns.len();
            if !has_rows {
                let ControlFlow::Continue(()) = VisitMut::visit(&mut expr, &mut calls);
            } else if let Some(sequence) = sequence_of(&expr) {
                columns.push((index, sequence));
                expr = literal_of(&Value::Int64(0));
            }
            if calls.found.len() + columns.len() > before {
                *item = SelectItem::ExprWithAlias { expr, alias };
            }
        }
    }
    Numbered { query, literals: calls.found, columns }
}

/// Whether a query's column positions are known and no clause uses the column values.
fn ignores_its_columns(query: &Query) -> bool {
    let SetExpr::Select(select) = &*query.body else { return false };
    matches!(&select.group_by, GroupByExpr::Expressions(keys, _) if keys.is_empty())
        && select.distinct.is_none()
        && select.having.is_none()
        && select.qualify.is_none()
        && query.order_by.is_none()
        && query.pipe_operators.is_empty()
        && output_names(query).is_some()
}

/// Replaces calls with literals, except in subqueries, which can have many rows.
struct Calls<'n> {
    numbers: &'n [i64],
    found: Vec<String>,
    /// The number of enclosing subqueries.
    depth: u32,
}

impl VisitorMut for Calls<'_> {
    type Break = Infallible;

    fn pre_visit_query(&mut self, _: &mut Query) -> ControlFlow<Infallible> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &mut Query) -> ControlFlow<Infallible> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<Infallible> {
        if self.depth == 0
            && let Some(sequence) = sequence_of(expr)
        {
            let number = self.numbers.get(self.found.len()).copied().unwrap_or(0);
            *expr = literal_of(&Value::Int64(number));
            self.found.push(sequence);
        }
        ControlFlow::Continue(())
    }
}

/// The error for a `GET_NEXT_SEQUENCE_VALUE` call that [`replace`] could not remove from a query.
pub(super) fn misplaced() -> Error {
    Error::unsupported(format!("{NEXT_VALUE} is not supported here")).with_hint(
        "write it in VALUES, or as a whole column of the outermost SELECT, \
         without *, DISTINCT, GROUP BY and ORDER BY",
    )
}

/// The error for a call in a read-only transaction.
pub(crate) fn read_only() -> Error {
    let message = format!("{NEXT_VALUE} needs a read-write transaction");
    Error::new(ErrorKind::TransactionState, message)
}
