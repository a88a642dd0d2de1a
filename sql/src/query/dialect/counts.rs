//! Inlines parameters where DataFusion needs a number literal: `LIMIT`, `OFFSET`, the bounds of
//! window frames, and `INTERVAL`. Everywhere else an INT64 parameter does not become a literal. See
//! [`parameter_of`](super::syntax::parameter_of).

use super::syntax::literal_of;
use crate::query::Params;
use language::bind::parameter_name;
use sqlparser::ast::{
    Expr, Function, LimitClause, Query, Value as Literal, WindowFrameBound, WindowSpec, WindowType,
};
use tables::Value;

/// Replaces parameters in `LIMIT` and `OFFSET` with literals.
pub(super) fn of_query(query: &mut Query, params: &Params) {
    if let Some(LimitClause::LimitOffset { limit, offset, .. }) = &mut query.limit_clause {
        for count in limit.iter_mut().chain(offset.iter_mut().map(|offset| &mut offset.value)) {
            write(count, params);
        }
    }
}

/// Replaces parameters in a window function's frame or in an `INTERVAL` with literals.
pub(super) fn of_expr(expr: &mut Expr, params: &Params) {
    match expr {
        Expr::Function(Function { over: Some(WindowType::WindowSpec(window)), .. }) => {
            of_window(window, params);
        }
        Expr::Interval(interval) => write(&mut interval.value, params),
        _ => {}
    }
}

fn of_window(window: &mut WindowSpec, params: &Params) {
    use WindowFrameBound::{Following, Preceding};
    let Some(frame) = &mut window.window_frame else { return };
    for bound in std::iter::once(&mut frame.start_bound).chain(&mut frame.end_bound) {
        if let Preceding(Some(count)) | Following(Some(count)) = bound {
            write(count, params);
        }
    }
}

/// Replaces an INT64 parameter with a literal, even if it follows a sign or is inside a `CAST`.
fn write(count: &mut Expr, params: &Params) {
    match count {
        Expr::Nested(expr) | Expr::UnaryOp { expr, .. } | Expr::Cast { expr, .. } => {
            write(expr, params);
        }
        Expr::Value(literal) => {
            if let Literal::Placeholder(name) = &literal.value
                && let Some(value @ Value::Int64(_)) =
                    parameter_name(name).and_then(|name| params.get(&name))
            {
                *count = literal_of(value);
            }
        }
        _ => {}
    }
}
