//! The named arguments of JSON functions, and `json.member`.

use super::arrays;
use super::conversions::convert;
use super::signature::{self, misuse, resolve};
use crate::bind::{Binder, Form, Operand};
use engine::tree::{Expr, ExprKind};
use scalar::declarations::{Pattern, Signature, signature};
use scalar::functions::json::queries::SUBSCRIPT;
use scalar::{Function, Type};
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr, FunctionArguments};
use tables::Error;
use tables::Result;

static SUBSCRIPTS: [Signature<Function>; 2] = [
    signature(&[Pattern::Json, Pattern::Int64], Pattern::Json, &SUBSCRIPT),
    signature(&[Pattern::Json, Pattern::String], Pattern::Json, &SUBSCRIPT),
];

/// The functions that convert values of any type to JSON.
#[rustfmt::skip]
const CONVERTING: [&str; 7] = [
    "JSON_ARRAY", "JSON_ARRAY_APPEND", "JSON_ARRAY_INSERT", "JSON_OBJECT", "JSON_SET",
    "SAFE_TO_JSON", "TO_JSON",
];

/// Binds a call of a JSON function, with its named arguments. `name` is in upper case.
pub(super) fn special(
    binder: &mut Binder<'_>,
    name: &str,
    call: &ast::Function,
) -> Result<Option<Operand>> {
    let FunctionArguments::List(list) = &call.args else { return Ok(None) };
    let mut options = Options::of(name);
    let mut operands = Vec::new();
    for argument in &list.args {
        match argument {
            FunctionArg::Named { name: label, arg: FunctionArgExpr::Expr(value), operator: _ } => {
                let value = binder.expr(value)?;
                if super::syntax::optional_name(name) == Some(&label.value.to_lowercase()) {
                    operands.push(value);
                } else {
                    options.set(&label.value, value)?;
                }
            }
            _ if !options.given.is_empty() => {
                let error = format!("the named arguments of {name} must be the last ones");
                return Err(Error::type_error(error));
            }
            FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) => {
                operands.push(binder.expr(value)?)
            }
            _ => return Ok(None),
        }
    }
    if let ("TO_JSON_STRING", [value]) = (name, &operands[..])
        && !has_type(value, &Type::Json)
    {
        let hint = "convert the value first: TO_JSON_STRING(TO_JSON(x))";
        return Err(misuse(name, &operands).with_hint(hint));
    }
    if CONVERTING.contains(&name) {
        operands.iter_mut().try_for_each(|operand| binder.spell(operand, &Type::Json))?;
    }
    let mut bound = signature::call(name, operands, binder.zone())?;
    if let ExprKind::Call(_, arguments) = &mut bound.kind {
        arguments.splice(..0, options.all.into_iter().map(|(_, value)| value));
    }
    Ok(Some(bound.into()))
}

/// Binds `json.name`.
pub(super) fn member(of: Operand, name: &str) -> Result<Operand> {
    part(of, Expr::literal(name, Type::String).into())
}

/// Binds `json[n]` and `json['name']`.
pub(super) fn subscript(
    binder: &mut Binder<'_>,
    of: Operand,
    index: &ast::Expr,
) -> Result<Operand> {
    match arrays::position(index) {
        Some((form, position)) => Err(misuse(form.name, &[of, binder.expr(position)?])),
        None => part(of, binder.expr(index)?),
    }
}

fn part(of: Operand, step: Operand) -> Result<Operand> {
    let (function, arguments, result) = resolve("SUBSCRIPT", &SUBSCRIPTS, vec![of, step], None)?;
    Ok(Expr::call(function, arguments, result).into())
}

fn has_type(operand: &Operand, expected: &Type) -> bool {
    operand.expr.data_type == *expected || matches!(operand.form, Form::Null)
}

/// The arguments that a call can only give by name, such as `create_if_missing => FALSE`.
struct Options<'n> {
    function: &'n str,
    /// The name and the value of each, in the order in which the function takes them.
    all: Vec<(&'static str, Expr)>,
    /// The names of those that the call has given so far.
    given: Vec<&'static str>,
}

impl Options<'_> {
    /// The options of a function, with their default values.
    fn of(function: &str) -> Options<'_> {
        let flag = |name, is_on: bool| (name, Expr::literal(is_on, Type::Bool));
        let all = match function {
            "JSON_SET" => vec![flag("create_if_missing", true)],
            "JSON_ARRAY_APPEND" => vec![flag("append_each_element", true)],
            "JSON_ARRAY_INSERT" => vec![flag("insert_each_element", true)],
            "JSON_STRIP_NULLS" => vec![flag("include_arrays", true), flag("remove_empty", false)],
            "JSON_KEYS" => vec![("mode", Expr::literal("strict", Type::String))],
            _ => Vec::new(),
        };
        Options { function, all, given: Vec::new() }
    }

    fn set(&mut self, option: &str, value: Operand) -> Result<()> {
        let function = self.function;
        let names: Vec<&str> = self.all.iter().map(|(name, _)| *name).collect();
        let found = self.all.iter_mut().find(|(name, _)| option.eq_ignore_ascii_case(name));
        let Some((name, current)) = found else {
            let error =
                Error::type_error(format!("{function} has no optional argument `{option}`"));
            let hint = format!("it has {}", names.join(", "));
            return Err(if names.is_empty() { error } else { error.with_hint(hint) });
        };
        if self.given.contains(name) {
            return Err(Error::type_error(format!("{function} has two arguments `{option}`")));
        }
        if !has_type(&value, &current.data_type) {
            let error = format!("must be a {}, not {}", current.data_type, value.expr.data_type);
            return Err(Error::type_error(format!("`{name}` of {function} {error}")));
        }
        *current = convert(value, &current.data_type, None)?;
        self.given.push(name);
        Ok(())
    }
}
