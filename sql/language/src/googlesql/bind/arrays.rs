//! The array functions that refuse some arrays, and `array[OFFSET(n)]`.

use super::signature::{self, misuse, resolve};
use super::time::{operands, positional};
use crate::bind::{Binder, Form, Operand};
use engine::tree::Expr;
use scalar::Type;
use scalar::declarations::{self, Binding, Declaration};
use sqlparser::ast;
use tables::Error;
use tables::Result;

/// Binds a call for [`Binding::Array`]. `name` is in upper case.
pub(super) fn special(
    binder: &mut Binder<'_>,
    name: &str,
    call: &ast::Function,
) -> Result<Option<Operand>> {
    let is_refused: fn(&Operand) -> bool = match name {
        "ARRAY_CONCAT" => |operand| matches!(operand.form, Form::Null),
        "ARRAY_MAX" | "ARRAY_MIN" => {
            |operand| !operand.expr.data_type.element().is_none_or(Type::has_order)
        }
        // The other functions look for equal elements.
        _ => |operand| !operand.expr.data_type.element().is_none_or(Type::has_equality),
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
    let index = match index {
        ast::Subscript::Index { index } => index,
        ast::Subscript::Slice { lower_bound, upper_bound, stride: None } => {
            return slice(binder, of, lower_bound.as_ref(), upper_bound.as_ref());
        }
        _ => return Err(Error::unsupported(format!("`[{index}]` is not supported"))),
    };
    // Cloud Spanner takes a bare position in a graph query. It counts from 0.
    let is_bare = binder.is_in_graph() && of.expr.data_type.element().is_some();
    let bare = || declarations::find("OFFSET").filter(|_| is_bare).map(|form| (form, index));
    let Some((form, position)) = position(index).or_else(bare) else {
        if of.expr.data_type.element().is_none() {
            return Err(misuse("SUBSCRIPT", &[of, binder.expr(index)?]));
        }
        return Err(Error::type_error("array[position] is not supported")
            .with_hint("use array[OFFSET(n)], which counts from 0, or array[ORDINAL(n)] from 1"));
    };
    let operands = vec![of, binder.expr(position)?];
    let (function, arguments, result) = resolve(form.name, form.scalar, operands, binder.zone())?;
    Ok(Expr::call(function, arguments, result).into())
}

/// Binds `array[first:last]`, which counts from 1 and includes both ends.
fn slice(
    binder: &mut Binder<'_>,
    array: Operand,
    first: Option<&ast::Expr>,
    last: Option<&ast::Expr>,
) -> Result<Operand> {
    let mut operands = vec![array];
    for (end, default) in [(first, 1_i64), (last, -1)] {
        operands.push(match end {
            Some(end) => binder.expr(end)?,
            None => Expr::literal(default, Type::Int64).into(),
        });
    }
    let call = signature::call("LIST_SLICE", operands, binder.zone())?;
    binder.refuse_if_strict("a slice in brackets", "write ARRAY_SLICE, which counts from 0")?;
    Ok(call.into())
}

/// Takes `OFFSET(n)` or a similar form apart.
pub(super) fn position(index: &ast::Expr) -> Option<(&'static Declaration, &ast::Expr)> {
    let ast::Expr::Function(call) = index else { return None };
    let is_plain = crate::syntax::calls::clause_of(call).is_none();
    let [position] = positional(call).filter(|_| is_plain)?[..] else { return None };
    let declaration = declarations::find(&call.name.to_string().to_ascii_uppercase())?;
    (declaration.binding == Binding::Subscript).then_some((declaration, position))
}
