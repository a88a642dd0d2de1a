//! The calls that may name their arguments, as in `SUBSTR('abc', start_pos => 2)`.

use sqlparser::ast::{self, FunctionArg, FunctionArguments};

/// Rewrites a call with named arguments so that it has none. Returns `None` if the call has none,
/// or if they are not the function's next parameters.
pub(crate) fn without_names(expr: &ast::Expr) -> Option<ast::Expr> {
    let ast::Expr::Function(call) = expr else { return None };
    let FunctionArguments::List(list) = &call.args else { return None };
    let first = list.args.iter().position(|of| matches!(of, FunctionArg::Named { .. }))?;
    let parameters: &[&str] = match &call.name.to_string().to_uppercase()[..] {
        "SUBSTR" | "SUBSTRING" => &["str", "start_pos", "length"],
        "CORR" => &["y", "x"],
        "PERCENTILE_CONT" | "QUANTILE_CONT" => &["expr", "percentile"],
        "LAG" | "LEAD" => &["expr", "offset", "default"],
        _ => return None,
    };
    let mut list = list.clone();
    let named = list.args.split_off(first);
    for parameter in parameters.get(first..first + named.len())? {
        list.args.push(named.iter().find_map(|of| match of {
            FunctionArg::Named { name, arg, operator: _ }
                if name.value.eq_ignore_ascii_case(parameter) =>
            {
                Some(FunctionArg::Unnamed(arg.clone()))
            }
            _ => None,
        })?);
    }
    Some(ast::Expr::Function(ast::Function { args: FunctionArguments::List(list), ..call.clone() }))
}
