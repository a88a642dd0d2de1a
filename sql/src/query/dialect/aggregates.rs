//! Recognises calls of aggregate and window functions.

pub(crate) use crate::parser::aggregates::is_aggregate;
use sqlparser::ast::{Expr, visit_expressions};
use std::ops::ControlFlow;

/// Whether an expression contains an aggregate or window function. GROUP BY ignores the alias of
/// such an expression: `SELECT SUM(x) AS x … GROUP BY x` groups by the column.
pub(crate) fn aggregates(expr: &Expr) -> bool {
    let found = visit_expressions(expr, |part| {
        if is_aggregate(part) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    found.is_break()
}

#[cfg(test)]
mod tests {
    use datafusion::functions_aggregate::all_default_aggregate_functions;

    #[test]
    fn the_parser_knows_every_aggregate_of_the_engine() {
        for function in all_default_aggregate_functions() {
            for name in function.aliases().iter().map(String::as_str).chain([function.name()]) {
                let call = crate::parser::generated(&format!("{name}(x)")).expect(name);
                assert!(super::is_aggregate(&call), "{name}");
            }
        }
    }
}
