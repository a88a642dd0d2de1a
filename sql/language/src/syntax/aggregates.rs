//! Recognises calls of aggregate functions.

use super::walk::{self, Node};
use scalar::declarations;
use sqlparser::ast::{Expr, Query, Visitor};
use std::ops::ControlFlow;

/// Whether an expression is a call of an aggregate or window function.
pub fn is_aggregate(expr: &Expr) -> bool {
    let Expr::Function(function) = expr else { return false };
    function.over.is_some()
        || declarations::find_with_aliases(&function.name.to_string().to_ascii_uppercase())
            .is_some_and(|declaration| !declaration.aggregate.is_empty())
}

/// The names of other databases that GoogleSQL's binder replaces by a call of an aggregate function.
const SYNONYMS: [&str; 3] = ["ARG_MAX", "ARG_MIN", "COUNT_IF"];

/// Whether an expression is a call in GoogleSQL that may have clauses, such as `DISTINCT`.
pub(crate) fn takes_clauses(expr: &Expr) -> bool {
    let Expr::Function(call) = expr else { return false };
    is_aggregate(expr) || SYNONYMS.contains(&&call.name.to_string().to_ascii_uppercase()[..])
}

/// Whether a part of a query calls an aggregate function without `OVER`, outside of subqueries.
pub(crate) fn has_aggregate(part: &dyn Node) -> bool {
    walk::visit(part, &mut Aggregates::default()).is_break()
}

/// Stops at an aggregate function outside of subqueries.
#[derive(Default)]
struct Aggregates {
    depth: usize,
}

impl Visitor for Aggregates {
    type Break = ();

    fn pre_visit_query(&mut self, _: &Query) -> ControlFlow<()> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &Query) -> ControlFlow<()> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<()> {
        let is_found = self.depth == 0
            && is_aggregate(expr)
            && matches!(expr, Expr::Function(call) if call.over.is_none());
        if is_found { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }
}
