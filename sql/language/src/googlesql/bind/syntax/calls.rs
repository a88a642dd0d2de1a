//! Calls of scalar functions, and their prefixes.
//!
//! - In `NET.HOST(url)`, the prefix is a part of the name.
//! - `SAFE.LN(x)` returns NULL where `LN(x)` fails. An error in an argument is still reported.

use super::{bind_all, choices, constructors, operators, variables};
use crate::bind::{Binder, Form, Operand};
use crate::googlesql::bind::signature::misuse;
use crate::googlesql::bind::{arrays, json, search, standard, strings, time};
use crate::googlesql::legacy;
use crate::syntax::aggregates::is_aggregate;
use engine::tree::{Expr, ExprKind};
use scalar::declarations::{self, Binding};
use scalar::{Datum, Function, Type};
use sqlparser::ast::{self, BinaryOperator, FunctionArg, FunctionArgExpr, FunctionArguments};
use tables::Result;
use tables::{Code, Error};

const PENDING: &str = "PENDING_COMMIT_TIMESTAMP";

/// The number of computed arguments that a `SAFE.` call may have. Each needs stack space.
const MARKED_MAX: usize = 250;

/// Marks an argument of a `SAFE.` call while the call is bound.
static ARGUMENT: Function = Function::new("ARGUMENT", |_, of| Ok(of[0].clone()));

/// Binds a call that is not an aggregate.
pub(super) fn bind(binder: &mut Binder<'_>, call: &ast::Function) -> Result<Operand> {
    let parts = call.name.0.iter().filter_map(|part| part.as_ident());
    let name = parts.map(|part| part.value.to_uppercase()).collect::<Vec<String>>().join(".");
    if let Some(name) = name.strip_prefix("SAFE.").filter(|_| call.name.0.len() > 1) {
        return safe(binder, name, call);
    }
    let arguments = arguments(&name, call)?;
    if let Some(plain) = time::positional(call) {
        if let ("REPLACE_FIELDS", [whole, changes @ ..]) = (&name[..], &plain[..]) {
            return constructors::replaced(binder, whole, changes);
        }
        if let Some(bound) = variables::call(binder, &name, &plain)? {
            return Ok(bound);
        }
    }
    // Legacy aliases and macros have no declaration under their name.
    let binding = declarations::find(&name).map_or(Binding::Legacy, |found| found.binding);
    let special = match binding {
        Binding::Text => strings::special(binder, &name, call)?,
        Binding::Array => arrays::special(binder, &name, call)?,
        Binding::Json => json::special(binder, &name, call)?,
        Binding::Time => time::special(binder, &name, call)?,
        Binding::Search => search::special(binder, &name, call)?,
        Binding::Legacy => legacy::special(binder, &name, call)?,
        Binding::Signatures | Binding::Choice | Binding::Subscript | Binding::Special => None,
    };
    if let Some(bound) = special {
        return Ok(bound);
    }
    let values = arguments.iter().map(|argument| positional(&name, argument));
    let operands = bind_all(binder, values.collect::<Result<Vec<_>>>()?)?;
    if binding == Binding::Choice {
        return choices::call(binder, &name, operands);
    }
    apply(binder, &name, operands)
}

fn apply(binder: &Binder<'_>, name: &str, operands: Vec<Operand>) -> Result<Operand> {
    let expr = match name {
        PENDING if operands.is_empty() => {
            Expr::literal(Datum::PENDING_COMMIT_TIMESTAMP, Type::Timestamp)
        }
        PENDING => return Err(misuse(name, &operands)),
        "MOD" => match operands.try_into() {
            Ok(both) => operators::arithmetic(binder, &BinaryOperator::Modulo, both)?,
            Err(operands) => return Err(misuse(name, &operands)),
        },
        _ => standard::call(binder, name, operands)?,
    };
    Ok(Operand { expr, form: if name == "ERROR" { Form::Null } else { Form::Fixed } })
}

/// Returns the arguments of a call. [`Binder::any_expr`] refuses its other clauses.
fn arguments<'c>(name: &str, call: &'c ast::Function) -> Result<&'c [FunctionArg]> {
    match &call.args {
        FunctionArguments::None => Ok(&[]),
        FunctionArguments::List(list) => Ok(&list.args),
        FunctionArguments::Subquery(_) => Err(Error::unsupported(format!(
            "a query without its own parentheses is not supported in {name}"
        ))),
    }
}

/// The name of a function's last argument, if a call may give that argument by its name.
pub(crate) fn optional_name(function: &str) -> Option<&'static str> {
    Some(match function {
        "FLOAT32" | "FLOAT32_ARRAY" | "FLOAT64" | "FLOAT64_ARRAY" | "PARSE_JSON" => {
            "wide_number_mode"
        }
        "TO_JSON" => "stringify_wide_numbers",
        "ZSTD_COMPRESS" => "level",
        "ZSTD_DECOMPRESS_TO_BYTES" | "ZSTD_DECOMPRESS_TO_STRING" => "size_limit",
        _ => return None,
    })
}

/// Returns the value of an argument.
fn positional<'c>(function: &str, argument: &'c FunctionArg) -> Result<&'c ast::Expr> {
    let is_optional =
        |name: &ast::Ident| optional_name(function) == Some(&name.value.to_lowercase());
    match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) => Ok(value),
        FunctionArg::Named { name, arg: FunctionArgExpr::Expr(value), operator: _ } => {
            let unknown =
                || Error::type_error(format!("{function} has no optional argument `{name}`"));
            is_optional(name).then_some(value).ok_or_else(unknown)
        }
        other => Err(Error::unsupported(format!("`{other}` is not supported in {function}"))),
    }
}

/// Binds `SAFE.name(…)`. A function can bind to several calls, such as conversions, and all of them
/// become safe. Calls inside the arguments must not, so the arguments are bound first and marked.
fn safe(binder: &mut Binder<'_>, name: &str, call: &ast::Function) -> Result<Operand> {
    let mut call = call.clone();
    call.name.0.remove(0);
    let mut marked = Vec::new();
    if let FunctionArguments::List(list) = &mut call.args {
        for value in list.args.iter_mut().filter_map(computed) {
            if matches!(value, ast::Expr::Lambda(_)) {
                return Err(Error::unsupported("SAFE. does not accept a function with a lambda"));
            }
            let mut operand = binder.expr(value)?;
            if operand.expr.any(&|part| matches!(part.kind, ExprKind::Call(..))) {
                let of = operand.expr.data_type.clone();
                let form =
                    if matches!(operand.form, Form::Null) { Form::Null } else { Form::Fixed };
                operand = Operand { expr: Expr::call(&ARGUMENT, vec![operand.expr], of), form };
            }
            let name = format!("$argument{}", marked.len());
            *value = ast::Expr::Identifier(ast::Ident::new(&name));
            marked.push((name, operand));
        }
    }
    if marked.len() > MARKED_MAX {
        let message = format!("SAFE.{name} has more than {MARKED_MAX} computed arguments");
        return Err(Error::new(Code::Limit, message));
    }
    let call = ast::Expr::Function(call);
    if is_aggregate(&call) || name == PENDING {
        return Err(Error::unsupported(format!("SAFE. does not accept {name}")));
    }
    let mut bound = with_names(binder, marked, &call)?;
    protect(&mut bound.expr);
    let form = if matches!(bound.form, Form::Null) { Form::Null } else { Form::Fixed };
    Ok(Operand { form, ..bound })
}

/// Returns the part of an argument that is computed, and can therefore fail. A function may need
/// the syntax of the others, such as `DAY`, `WEEK(MONDAY)` or a literal.
fn computed(argument: &mut FunctionArg) -> Option<&mut ast::Expr> {
    let value = value_of(argument)?;
    let value = match value {
        ast::Expr::Interval(interval) => &mut *interval.value,
        other => other,
    };
    match value {
        ast::Expr::Identifier(_) | ast::Expr::Value(_) | ast::Expr::TypedString(_) => None,
        ast::Expr::Function(call) if call.name.to_string().eq_ignore_ascii_case("WEEK") => None,
        _ => Some(value),
    }
}

fn value_of(argument: &mut FunctionArg) -> Option<&mut ast::Expr> {
    match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(value))
        | FunctionArg::Named { arg: FunctionArgExpr::Expr(value), .. } => Some(value),
        _ => None,
    }
}

fn with_names(
    binder: &mut Binder<'_>,
    mut names: Vec<(String, Operand)>,
    expr: &ast::Expr,
) -> Result<Operand> {
    match names.pop() {
        Some((name, value)) => {
            binder.with_name(&name, value, |binder| with_names(binder, names, expr))
        }
        None => binder.expr(expr),
    }
}

/// Makes all calls outside the marked arguments safe, and removes the marks.
fn protect(expr: &mut Expr) {
    if let ExprKind::Call(function, operands) = &mut expr.kind {
        let mut operands = std::mem::take(operands);
        if **function == ARGUMENT {
            expr.kind = operands.swap_remove(0).kind;
            return;
        }
        expr.kind = ExprKind::SafeCall(function, operands);
    }
    expr.operands_mut().iter_mut().for_each(protect);
}
