//! The signatures of array functions, and `array[OFFSET(n)]`.

use super::signature::Pattern::{Array, Bool, Bytes, Float64, Int64, Numeric, String, T};
use super::signature::{self, Pattern, Signature, misuse, resolve, signature};
use super::time::{operands, positional};
use crate::bind::{Binder, Form, Operand};
use engine::tree::Expr;
use scalar::functions::arrays::*;
use scalar::{Function, Type};
use sqlparser::ast;
use tables::Error;
use tables::internal::Result;

const ARRAY: Pattern = Array(&T);
const VECTOR: Pattern = Array(&Float64);

#[rustfmt::skip]
pub(super) static SIGNATURES: &[Signature<Function>] = &[
    signature("||", &[ARRAY, ARRAY], ARRAY, &ARRAY_CONCAT),
    signature("ARRAY_CONCAT", &[ARRAY], ARRAY, &ARRAY_CONCAT).repeating(1),
    signature("ARRAY_FIRST", &[ARRAY], T, &ARRAY_FIRST),
    signature("ARRAY_INCLUDES", &[ARRAY, T], Bool, &ARRAY_INCLUDES),
    signature("ARRAY_INCLUDES_ALL", &[ARRAY, ARRAY], Bool, &ARRAY_INCLUDES_ALL),
    signature("ARRAY_INCLUDES_ANY", &[ARRAY, ARRAY], Bool, &ARRAY_INCLUDES_ANY),
    signature("ARRAY_IS_DISTINCT", &[ARRAY], Bool, &ARRAY_IS_DISTINCT),
    signature("ARRAY_LAST", &[ARRAY], T, &ARRAY_LAST),
    signature("ARRAY_LENGTH", &[ARRAY], Int64, &ARRAY_LENGTH),
    signature("ARRAY_MAX", &[ARRAY], T, &ARRAY_MAX),
    signature("ARRAY_MIN", &[ARRAY], T, &ARRAY_MIN),
    signature("ARRAY_REVERSE", &[ARRAY], ARRAY, &ARRAY_REVERSE),
    signature("ARRAY_SLICE", &[ARRAY, Int64, Int64], ARRAY, &ARRAY_SLICE),
    signature("ARRAY_TO_STRING", &[Array(&String), String, String], String, &ARRAY_TO_STRING).optional(1),
    signature("ARRAY_TO_STRING", &[Array(&Bytes), Bytes, Bytes], Bytes, &ARRAY_TO_STRING).optional(1),
    signature("COSINE_DISTANCE", &[VECTOR, VECTOR], Float64, &COSINE_DISTANCE),
    signature("DOT_PRODUCT", &[VECTOR, VECTOR], Float64, &DOT_PRODUCT),
    signature("EUCLIDEAN_DISTANCE", &[VECTOR, VECTOR], Float64, &EUCLIDEAN_DISTANCE),
    signature("GENERATE_ARRAY", &[Int64, Int64, Int64], Array(&Int64), &GENERATE_ARRAY).optional(1),
    signature("GENERATE_ARRAY", &[Float64, Float64, Float64], Array(&Float64), &GENERATE_ARRAY).optional(1),
    signature("GENERATE_ARRAY", &[Numeric, Numeric, Numeric], Array(&Numeric), &GENERATE_ARRAY).optional(1),
];

/// The ways to name a position in brackets.
static POSITIONS: [Signature<Function>; 4] = [
    signature("OFFSET", &[ARRAY, Int64], T, &OFFSET),
    signature("ORDINAL", &[ARRAY, Int64], T, &ORDINAL),
    signature("SAFE_OFFSET", &[ARRAY, Int64], T, &SAFE_OFFSET),
    signature("SAFE_ORDINAL", &[ARRAY, Int64], T, &SAFE_ORDINAL),
];

/// Binds a call that has a rule which no signature can describe. `name` is in upper case.
pub(super) fn special(
    binder: &mut Binder<'_>,
    name: &str,
    call: &ast::Function,
) -> Result<Option<Operand>> {
    let is_refused: fn(&Operand) -> bool = match name {
        "ARRAY_CONCAT" => |of| matches!(of.form, Form::Null),
        "ARRAY_INCLUDES" | "ARRAY_INCLUDES_ALL" | "ARRAY_INCLUDES_ANY" | "ARRAY_IS_DISTINCT"
        | "ARRAY_MAX" | "ARRAY_MIN" => |of| !of.expr.of.element().is_none_or(Type::has_order),
        _ => return Ok(None),
    };
    let Some(arguments) = positional(call) else { return Ok(None) };
    let operands = operands(binder, &arguments)?;
    if operands.iter().any(is_refused) {
        return Err(misuse(name, &operands));
    }
    Ok(Some(signature::call(name, operands, binder.zone())?.into()))
}

/// Binds `array[index]`.
pub(super) fn subscript(
    binder: &mut Binder<'_>,
    of: Operand,
    index: &ast::Subscript,
) -> Result<Operand> {
    let ast::Subscript::Index { index } = index else {
        return Err(Error::unsupported(format!("`[{index}]` is not supported")));
    };
    let Some((form, position)) = position(index) else {
        if of.expr.of.element().is_none() {
            return Err(misuse("SUBSCRIPT", &[of, binder.expr(index)?]));
        }
        return Err(Error::type_error("array[position] is not supported")
            .with_hint("use array[OFFSET(n)], which counts from 0, or array[ORDINAL(n)] from 1"));
    };
    let operands = vec![of, binder.expr(position)?];
    let (function, arguments, result) =
        resolve(form.name, std::iter::once(form), operands, binder.zone())?;
    Ok(Expr::call(function, arguments, result).into())
}

/// Takes `OFFSET(n)` or a similar form apart.
pub(super) fn position(index: &ast::Expr) -> Option<(&'static Signature<Function>, &ast::Expr)> {
    let ast::Expr::Function(call) = index else { return None };
    let [position] = positional(call)?[..] else { return None };
    let name = call.name.to_string();
    Some((POSITIONS.iter().find(|form| form.name.eq_ignore_ascii_case(&name))?, position))
}
