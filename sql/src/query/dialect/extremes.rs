//! `ANY_VALUE(x HAVING MAX y)` and `HAVING MIN`: these return `x` from a row with the largest or
//! smallest `y`.
//!
//! ```text
//!   ANY_VALUE(x HAVING MAX y)
//!     ─▶  first_value(CASE WHEN y = y THEN x END ORDER BY y = y, y DESC, x IS NULL)
//! ```
//!
//! NULLs sort last. `y = y` makes the result NULL if every `y` is NULL or any `y` is NaN, and
//! rejects types that cannot be ordered. The last sort key prefers non-NULL values. `MIN` and `MAX`
//! also sort by `x = x`, which prefers NaN, and by `x` itself.

use super::syntax::{arguments, binary, call, case};
use sqlparser::ast::{
    BinaryOperator, Expr, Function, FunctionArgumentClause, FunctionArguments, HavingBound,
    HavingBoundKind, OrderByExpr, OrderByOptions,
};
use tables::Error;
use tables::internal::Result;

/// Rewrites a call with `HAVING`. `name` is in upper case. Returns `None` if the call has no such
/// clause.
///
/// # Errors
/// `Unsupported` if the function is not `ANY_VALUE`, `MIN` or `MAX`, or the call has further
/// clauses.
pub(super) fn rewrite(name: &str, function: &Function) -> Result<Option<Expr>> {
    let FunctionArguments::List(list) = &function.args else { return Ok(None) };
    let bound = list.clauses.iter().find_map(|clause| match clause {
        FunctionArgumentClause::Having(bound) => Some(bound),
        _ => None,
    });
    let Some(HavingBound(kind, by)) = bound else { return Ok(None) };
    if !matches!(name, "ANY_VALUE" | "MIN" | "MAX") {
        return Err(Error::unsupported(format!("HAVING {kind} is not supported in {name}"))
            .with_hint(
                "only ANY_VALUE, MIN and MAX accept it; select the rows with WHERE and a subquery",
            ));
    }
    if function.over.is_some() || function.null_treatment.is_some() || list.clauses.len() > 1 {
        let message = format!("{name} with HAVING {kind} accepts no OVER and no other clause");
        return Err(Error::unsupported(message));
    }
    let arguments = arguments(function).unwrap_or_default();
    let [value] = &arguments[..] else {
        return Err(Error::type_error(format!("{name} takes one argument")));
    };
    // Without parentheses, `ORDER BY` would read a number as a column position.
    let by = Expr::Nested(Box::new(by.clone()));
    let has_bound = binary(by.clone(), BinaryOperator::Eq, by.clone());
    let mut first = call("first_value", vec![case(has_bound.clone(), value.clone(), None)]);
    if let Expr::Function(Function { args: FunctionArguments::List(list), .. }) = &mut first {
        let is_null = Expr::IsNull(Box::new(value.clone()));
        let mut keys =
            vec![key(has_bound, true), key(by, *kind == HavingBoundKind::Min), key(is_null, true)];
        if name != "ANY_VALUE" {
            let value = Expr::Nested(Box::new(value.clone()));
            let is_number = binary(value.clone(), BinaryOperator::Eq, value.clone());
            keys.extend([key(is_number, true), key(value, name == "MIN")]);
        }
        list.clauses.push(FunctionArgumentClause::OrderBy(keys));
    }
    Ok(Some(first))
}

fn key(expr: Expr, is_ascending: bool) -> OrderByExpr {
    let options = OrderByOptions { asc: Some(is_ascending), nulls_first: Some(false) };
    OrderByExpr { expr, options, with_fill: None }
}
