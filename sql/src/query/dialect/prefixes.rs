//! Functions with a prefix.
//!
//! - `NET.HOST(url)`: the prefix is a part of the name.
//! - `SAFE.LN(x)` returns NULL where `LN(x)` fails, and becomes `$safe(LN(x))`. An error in an
//!   argument is still reported, so `SAFE.LN(1 / x)` becomes `$safe(LN($argument(1 / x)))`.

use super::aggregates::is_aggregate;
use super::arrays;
use super::calls::{WHITESPACE, translated};
use super::syntax::{arguments, call, is_literal, text};
use crate::query::functions::safe::{ARGUMENT, SAFE};
use crate::query::functions::{SUBSTR, decimals};
use sqlparser::ast::{
    Expr, Function, FunctionArg, FunctionArgExpr, FunctionArguments, Ident, ObjectName,
    ObjectNamePart, VisitMut, VisitorMut,
};
use std::convert::Infallible;
use std::ops::ControlFlow;
use tables::Error;
use tables::internal::Result;

/// Functions that return one of their arguments and cannot fail themselves. They are not wrapped in
/// `$safe`, so that they evaluate only the arguments that they need.
const CHOICES: [&str; 4] = ["COALESCE", "IF", "IFNULL", "NULLIF"];

/// Rewrites a call to a prefixed function. Returns `None` if the prefix is not an identifier.
///
/// # Errors
/// `Unsupported` if the function cannot be used with `SAFE.`. Also any error from rewriting the
/// call without its prefix.
pub(super) fn rewrite(function: &Function) -> Result<Option<Expr>> {
    let [ObjectNamePart::Identifier(prefix), name @ ..] = &function.name.0[..] else {
        return Ok(None);
    };
    let renamed =
        |name: Vec<ObjectNamePart>| Function { name: ObjectName(name), ..function.clone() };
    if !prefix.value.eq_ignore_ascii_case("SAFE") {
        let name = Ident::new(function.name.to_string().to_lowercase());
        return Ok(Some(Expr::Function(renamed(vec![ObjectNamePart::Identifier(name)]))));
    }
    let function = renamed(name.to_vec());
    let name = function.name.to_string().to_uppercase();
    let plain = Expr::Function(function.clone());
    if is_aggregate(&plain) || crate::parser::pending::is_call(&plain) {
        return Err(Error::unsupported(format!("SAFE. does not accept {name}")));
    }
    let mut rewritten = without_prefix(&name, &function)?;
    let given = given(&function);
    if given.is_empty() || CHOICES.contains(&&name[..]) {
        return Ok(Some(rewritten));
    }
    let marked: Vec<Expr> = given.into_iter().filter(|argument| !is_plain(argument)).collect();
    // This visitor never stops early.
    let _ = rewritten.visit(&mut Arguments { marked: &marked, within: 0 });
    Ok(Some(call(SAFE, vec![rewritten])))
}

/// Rewrites a call as if it had been written without the prefix.
fn without_prefix(name: &str, function: &Function) -> Result<Expr> {
    let arguments = arguments(function).unwrap_or_default();
    Ok(match (name, &arguments[..]) {
        // Without a prefix, the parser reads these as special expressions.
        ("SUBSTR" | "SUBSTRING", _) => call(SUBSTR, arguments.clone()),
        ("TRIM", [of]) => call("btrim", vec![of.clone(), text(WHITESPACE)]),
        _ => translated(function)?.unwrap_or_else(|| Expr::Function(function.clone())),
    })
}

/// Returns the arguments of a call, including named arguments. For `INTERVAL n DAY`, returns `n`,
/// because the rewritten call has no interval.
fn given(function: &Function) -> Vec<Expr> {
    let FunctionArguments::List(list) = &function.args else { return Vec::new() };
    let argument = |argument: &FunctionArg| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Interval(interval))) => {
            Some((*interval.value).clone())
        }
        FunctionArg::Unnamed(FunctionArgExpr::Expr(expr))
        | FunctionArg::Named { arg: FunctionArgExpr::Expr(expr), .. } => Some(expr.clone()),
        _ => None,
    };
    list.args.iter().filter_map(argument).collect()
}

/// Whether an argument cannot fail: a column, a literal, or an array of them.
fn is_plain(argument: &Expr) -> bool {
    match argument {
        Expr::Identifier(_) | Expr::CompoundIdentifier(_) | Expr::Value(_) => true,
        Expr::Function(function) if function.name.to_string() == decimals::LITERAL => true,
        other => {
            is_literal(other)
                || arrays::elements(other).is_some_and(|elements| elements.iter().all(is_plain))
        }
    }
}

/// Wraps the arguments that can fail in `$argument(…)`.
struct Arguments<'a> {
    marked: &'a [Expr],
    /// The visitor's nesting depth within a marked argument: 0 outside it, 1 at the argument
    /// itself.
    within: u32,
}

impl VisitorMut for Arguments<'_> {
    type Break = Infallible;

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<Infallible> {
        if self.within > 0 || self.marked.contains(expr) {
            self.within += 1;
        }
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<Infallible> {
        if self.within == 1 {
            *expr = call(ARGUMENT, vec![expr.clone()]);
        }
        self.within = self.within.saturating_sub(1);
        ControlFlow::Continue(())
    }
}
