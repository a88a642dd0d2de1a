//! Comparisons: `=` and `<`, `IS`, `BETWEEN`, `IN` and `ANY`.

use super::{bind_all, literals, sharing};
use crate::bind::{Binder, Form, Operand};
use crate::googlesql::conversions::{Mismatch, construct, convert, convert_all, find_common};
use engine::tree::Expr;
use scalar::Type;
use scalar::functions::operators::{ANY, IS_NOT_DISTINCT};
use scalar::order::Comparison;
use sqlparser::ast::{self, BinaryOperator};
use std::iter::once;
use tables::Error;
use tables::internal::Result;

/// Returns the comparison that an operator stands for.
pub(super) fn comparison(operator: &BinaryOperator) -> Option<Comparison> {
    Some(match operator {
        BinaryOperator::Eq => Comparison::Equal,
        BinaryOperator::NotEq => Comparison::NotEqual,
        BinaryOperator::Lt => Comparison::Less,
        BinaryOperator::LtEq => Comparison::LessOrEqual,
        BinaryOperator::Gt => Comparison::Greater,
        BinaryOperator::GtEq => Comparison::GreaterOrEqual,
        _ => return None,
    })
}

/// Builds a comparison of bound operands.
pub(crate) fn compare(
    binder: &mut Binder<'_>,
    comparison: Comparison,
    left: Operand,
    right: Operand,
) -> Result<Expr> {
    let [left, right] = comparable(binder, [left, right], None)?;
    Ok(Expr::compare(comparison, left, right))
}

/// Binds `left = right`, or another comparison.
pub(super) fn binary(
    binder: &mut Binder<'_>,
    comparison: Comparison,
    left: &ast::Expr,
    right: &ast::Expr,
) -> Result<Expr> {
    let both = [binder.expr(left)?, binder.expr(right)?];
    let [left, right] = comparable(binder, both, column_among([left, right]))?;
    Ok(Expr::compare(comparison, left, right))
}

/// Binds `left IS NOT DISTINCT FROM right`.
pub(super) fn same(binder: &mut Binder<'_>, left: &ast::Expr, right: &ast::Expr) -> Result<Expr> {
    let both = [binder.expr(left)?, binder.expr(right)?];
    let both = comparable(binder, both, column_among([left, right]))?;
    Ok(Expr::call(&IS_NOT_DISTINCT, both.into(), Type::Bool))
}

/// Binds `IS TRUE`, `IS FALSE`, and `IS UNKNOWN` for `None`.
pub(super) fn is(binder: &mut Binder<'_>, of: &ast::Expr, truth: Option<bool>) -> Result<Expr> {
    let both = [binder.expr(of)?, Expr::literal(truth, Type::Bool).into()];
    let both = comparable(binder, both, column_among([of]))?;
    Ok(Expr::call(&IS_NOT_DISTINCT, both.into(), Type::Bool))
}

/// Binds `value BETWEEN low AND high`.
pub(super) fn between(
    binder: &mut Binder<'_>,
    [value, low, high]: [&ast::Expr; 3],
    is_negated: bool,
) -> Result<Expr> {
    let all = [binder.expr(value)?, binder.expr(low)?, binder.expr(high)?];
    let [value, low, high] = comparable(binder, all, column_among([value, low, high]))?;
    // NaN is not inside the bounds, but neither is it below or above them.
    let has_nan = value.of.is_float() || matches!(value.of, Type::Struct(_));
    Ok(sharing(binder, value, |value| {
        let to = |comparison, bound| Expr::compare(comparison, value.clone(), bound);
        if is_negated && !has_nan {
            return Expr::or([to(Comparison::Less, low), to(Comparison::Greater, high)]);
        }
        let inside = [to(Comparison::GreaterOrEqual, low), to(Comparison::LessOrEqual, high)];
        if is_negated { Expr::and(inside).negated() } else { Expr::and(inside) }
    }))
}

/// Binds `value IN (a, b)`.
pub(super) fn in_list(
    binder: &mut Binder<'_>,
    value: &ast::Expr,
    list: &[ast::Expr],
) -> Result<Expr> {
    let column = column_among([value]);
    let value = binder.expr(value)?;
    let list = bind_all(binder, list)?;
    let [value, array] = value_and_list(binder, value, list, column)?;
    Ok(value.is_in(array))
}

/// Binds `value IN UNNEST(array)`.
pub(super) fn in_array(
    binder: &mut Binder<'_>,
    value: &ast::Expr,
    array: &ast::Expr,
) -> Result<Expr> {
    let column = column_among([value]);
    let value = binder.expr(value)?;
    let array = binder.expr(array)?;
    let [value, array] = value_and_array(binder, value, array, column)?;
    Ok(value.is_in(array))
}

/// Binds `value < ANY(array)`.
pub(super) fn any(
    binder: &mut Binder<'_>,
    value: &ast::Expr,
    operator: &BinaryOperator,
    array: &ast::Expr,
) -> Result<Expr> {
    let is_query = matches!(array, ast::Expr::Subquery(_));
    let Some(comparison) = comparison(operator).filter(|_| !is_query) else {
        return Err(Error::unsupported(format!("{operator} ANY is not supported here")));
    };
    let value = binder.expr(value)?;
    let array = binder.expr(array)?;
    let [value, array] = value_and_array(binder, value, array, None)?;
    let symbol = Expr::literal(comparison.symbol(), Type::String);
    Ok(Expr::call(&ANY, vec![value, array, symbol], Type::Bool))
}

/// Converts a value and the elements of a list to their common type.
fn value_and_list(
    binder: &Binder<'_>,
    value: Operand,
    list: Vec<Operand>,
    column: Option<&str>,
) -> Result<[Expr; 2]> {
    let common = compared_type(once(&value).chain(&list), column)?;
    let value = convert(value, &common, binder.zone())?;
    Ok([value, construct(convert_all(list, &common, binder.zone())?, common.array())])
}

/// Converts a value and the elements of an array to their common type.
fn value_and_array(
    binder: &Binder<'_>,
    value: Operand,
    array: Operand,
    column: Option<&str>,
) -> Result<[Expr; 2]> {
    let Some(element) = array.element() else {
        return Err(Error::type_error(format!("UNNEST needs an ARRAY, not {}", array.expr.of)));
    };
    if let Form::Parts(list) = array.form {
        return value_and_list(binder, value, list, column);
    }
    let common = compared_type([&value, &element].into_iter(), column)?;
    Ok([convert(value, &common, binder.zone())?, convert(array, &common.array(), binder.zone())?])
}

/// Converts operands that are compared with each other to their common type.
pub(super) fn comparable<const N: usize>(
    binder: &Binder<'_>,
    operands: [Operand; N],
    column: Option<&str>,
) -> Result<[Expr; N]> {
    let common = compared_type(operands.iter(), column)?;
    let converted = convert_all(operands.into(), &common, binder.zone())?;
    converted.try_into().map_err(|_| Error::internal("a conversion lost an operand"))
}

/// Returns the type in which operands are compared. An error names `column`, which helps the user
/// to find the comparison.
pub(super) fn compared_type<'o>(
    operands: impl Iterator<Item = &'o Operand> + Clone,
    column: Option<&str>,
) -> Result<Type> {
    let types = operands.clone().map(|operand| &operand.expr.of);
    if let Some(unordered) = types.clone().find_map(without_order) {
        return Err(Error::type_error(format!("{unordered} values cannot be compared")));
    }
    match find_common(operands.clone()) {
        Ok(Type::Int64) if operands.clone().any(literals::is_too_large) => Ok(Type::Numeric),
        Ok(common) => Ok(common),
        Err(mut mismatch) => {
            mismatch.sort_by_key(|of| types.clone().position(|own| own == of));
            Err(incomparable(mismatch, column))
        }
    }
}

/// Returns the type, or that of one of its fields, if its values cannot be compared.
fn without_order(of: &Type) -> Option<&Type> {
    match of {
        Type::Struct(fields) => fields.iter().find_map(|field| without_order(&field.of)),
        _ => Some(of).filter(|of| !of.has_order()),
    }
}

fn incomparable([one, other]: Mismatch, column: Option<&str>) -> Error {
    if let (Type::Struct(one), Type::Struct(other)) = (&one, &other) {
        let one = one.len();
        let other = other.len();
        return Error::type_error(format!(
            "STRUCTs with {one} and {other} fields cannot be compared"
        ));
    }
    let column = column.map(|name| format!(": `{}`", name.to_lowercase())).unwrap_or_default();
    Error::type_error(format!("{one} cannot be compared with {other}{column}"))
        .with_hint("convert one of them with CAST(… AS …)")
}

/// Returns the name of the first expression that is a column.
pub(super) fn column_among<const N: usize>(all: [&ast::Expr; N]) -> Option<&str> {
    let name = all.into_iter().find_map(|expr| match expr {
        ast::Expr::Identifier(name) => Some(name),
        ast::Expr::CompoundIdentifier(names) => names.last(),
        _ => None,
    });
    name.map(|name| &name.value[..])
}
