//! Recognises calls of aggregate functions.

use scalar::declarations;
use sqlparser::ast::Expr;

/// Whether an expression is a call of an aggregate or window function.
pub fn is_aggregate(expr: &Expr) -> bool {
    let Expr::Function(function) = expr else { return false };
    function.over.is_some()
        || declarations::find_with_aliases(&function.name.to_string().to_ascii_uppercase())
            .is_some_and(|declaration| !declaration.aggregate.is_empty())
}
