//! Refuses aggregate and window functions in the values of `SET`, which see one row each.

use crate::parser::Name;
use crate::query::dialect::aggregates::is_aggregate;
use sqlparser::ast::{Expr, Query, Visit, Visitor};
use std::ops::ControlFlow;
use tables::Error;
use tables::internal::Result;

/// Checks the new value of `column`. Its subqueries can aggregate.
pub(super) fn refuse(column: &Name, value: &Expr) -> Result<()> {
    let ControlFlow::Break(function) = Visit::visit(value, &mut Finder { depth: 0 }) else {
        return Ok(());
    };
    let message = format!("aggregate or window function {function} is not allowed in SET");
    Err(Error::syntax(message)
        .at(column.position)
        .with_hint("use a subquery: SET x = (SELECT MAX(x) FROM t)"))
}

/// Stops at the first such function outside of subqueries, with its name.
struct Finder {
    /// The number of enclosing subqueries.
    depth: u32,
}

impl Visitor for Finder {
    type Break = String;

    fn pre_visit_query(&mut self, _: &Query) -> ControlFlow<String> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &Query) -> ControlFlow<String> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<String> {
        match expr {
            Expr::Function(function) if self.depth == 0 && is_aggregate(expr) => {
                ControlFlow::Break(function.name.to_string().to_uppercase())
            }
            _ => ControlFlow::Continue(()),
        }
    }
}
