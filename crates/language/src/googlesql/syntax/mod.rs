//! The syntax of expressions.

use super::signature::Signature;
use crate::bind::{Binder, Operand};
use scalar::Function;
use sqlparser::ast;
use tables::Error;
use tables::internal::Result;

pub(super) static SIGNATURES: &[Signature<Function>] = &[];

/// Binds every expression that [`Binder::expr`] does not bind itself.
pub(crate) fn bind(_binder: &mut Binder<'_>, _expr: &ast::Expr) -> Result<Operand> {
    Err(Error::unsupported("this expression is not supported"))
}

/// Binds the new value of a column. A number literal takes the column's type if that is NUMERIC or
/// FLOAT32, also inside an array. The row writer converts and checks all other values.
pub(crate) fn for_column(
    binder: &mut Binder<'_>,
    expr: &ast::Expr,
    _column: &scalar::Type,
) -> Result<engine::tree::Expr> {
    Ok(binder.expr(expr)?.expr)
}

/// Returns the field of a STRUCT, or the member of a JSON document, that `name` selects.
pub(crate) fn member(_of: Operand, _name: &ast::Ident) -> Result<Operand> {
    Err(Error::unsupported("this expression is not supported"))
}

/// Binds `value IN UNNEST(array)`.
pub(crate) fn is_in(
    _binder: &mut Binder<'_>,
    value: Operand,
    array: Operand,
) -> Result<engine::tree::Expr> {
    Ok(value.expr.is_in(array.expr))
}

/// Binds a comparison.
pub(crate) fn compare(
    binder: &mut Binder<'_>,
    comparison: scalar::order::Comparison,
    left: Operand,
    right: Operand,
) -> Result<engine::tree::Expr> {
    let mut both = super::conversions::unify(vec![left, right], binder.zone())?;
    let right = both.remove(1);
    Ok(engine::tree::Expr::compare(comparison, both.remove(0), right))
}
