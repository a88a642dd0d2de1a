//! Comparisons: `=` and `<`, `IS`, `BETWEEN`, `IN` and `ANY`.

use super::{bind_all, casts, literals, sharing};
use crate::bind::construct;
use crate::bind::{Binder, Form, Operand, plain};
use crate::googlesql::bind::conversions::{Mismatch, convert, convert_all, find_common};
use crate::googlesql::bind::standard::{read_literal, read_literals_among};
use engine::tree::{Expr, ExprKind};
use scalar::Type;
use scalar::functions::operators::{ANY, IS_NOT_DISTINCT};
use scalar::order::Comparison;
use sqlparser::ast::{self, BinaryOperator};
use std::iter::once;
use tables::Error;
use tables::Result;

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
    if left.data_type.holds_graph()
        && !matches!(comparison, Comparison::Equal | Comparison::NotEqual)
    {
        return Err(Error::type_error(format!("{} values have no order", left.data_type)));
    }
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
    if both[0].expr.data_type == Type::Json {
        return Err(incomparable([Type::Json, Type::Bool], column_among([of])));
    }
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
    let has_nan = value.data_type.is_float() || matches!(value.data_type, Type::Struct(_));
    sharing(binder, value, |_, value| {
        let to = |comparison, bound| Expr::compare(comparison, value.clone(), bound);
        if is_negated && !has_nan {
            return Ok(Expr::or([to(Comparison::Less, low), to(Comparison::Greater, high)]));
        }
        let inside = [to(Comparison::GreaterOrEqual, low), to(Comparison::LessOrEqual, high)];
        Ok(if is_negated { Expr::and(inside).negated() } else { Expr::and(inside) })
    })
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
    among(binder, value, list, column)
}

/// Binds `value IN UNNEST(array)`.
pub(super) fn in_array(
    binder: &mut Binder<'_>,
    value: &ast::Expr,
    array: &ast::Expr,
) -> Result<Expr> {
    let column = column_among([value]);
    let value = binder.expr(value)?;
    let array = binder.flattened(array)?;
    match array.form {
        Form::Parts(list) if array.expr.data_type.element().is_some() => {
            among(binder, value, list, column)
        }
        _ => value_and_array(binder, value, array, column).map(|[value, array]| value.is_in(array)),
    }
}

/// Binds `value < ANY(array)`.
pub(super) fn any(
    binder: &mut Binder<'_>,
    value: &ast::Expr,
    operator: &BinaryOperator,
    array: &ast::Expr,
) -> Result<Expr> {
    let Some(comparison) = comparison(operator) else {
        return Err(Error::unsupported(format!("{operator} ANY is not supported here")));
    };
    let value = binder.expr(value)?;
    let array = binder.expr(array)?;
    let [value, array] = value_and_array(binder, value, array, None)?;
    let symbol = Expr::literal(comparison.symbol(), Type::String);
    Ok(Expr::call(&ANY, vec![value, array, symbol], Type::Bool))
}

/// Builds `value IN (a, b)`. An element that is computed as a FLOAT64 does not round the others.
fn among(
    binder: &mut Binder<'_>,
    value: Operand,
    mut list: Vec<Operand>,
    column: Option<&str>,
) -> Result<Expr> {
    if value.expr.data_type == Type::Json {
        list.iter_mut().try_for_each(|element| beside_json(binder, element))?;
    }
    binder.read_enums(&value.expr, &mut list)?;
    if !matches!(value.form, Form::Null) {
        list.iter_mut().try_for_each(|of| read_literal(binder, of, &value.expr.data_type))?;
    }
    let zone = binder.zone();
    let search = |value: Operand, list: Vec<Operand>| {
        let common = compared_type(once(&value).chain(&list), column)?;
        let value = plain(convert(value, &common, zone)?);
        Ok(value.is_in(construct(convert_all(list, &common, zone)?, common.array())))
    };
    let is_rounding = |element: &Operand| {
        !matches!(element.expr.kind, ExprKind::Literal(_))
            && find_common([&value, element]) == Ok(Type::Float64)
    };
    let is_exact = value.expr.data_type.is_number() && value.expr.data_type != Type::Float64;
    if !is_exact || !list.iter().any(is_rounding) || list.iter().all(is_rounding) {
        return search(value, list);
    }
    let (floats, others) = list.into_iter().partition(is_rounding);
    let Operand { expr, form } = value;
    sharing(binder, expr, |_, expr| {
        let value = Operand { expr: expr.clone(), form };
        Ok(Expr::or([search(value.clone(), others)?, search(value, floats)?]))
    })
}

/// Converts a value and the elements of an array to their common type.
fn value_and_array(
    binder: &Binder<'_>,
    mut value: Operand,
    array: Operand,
    column: Option<&str>,
) -> Result<[Expr; 2]> {
    binder.read_enums(&array.expr, std::slice::from_mut(&mut value))?;
    let Some(element) = array.element() else {
        return Err(Error::type_error(format!(
            "UNNEST needs an ARRAY, not {}",
            array.expr.data_type
        )));
    };
    let common = compared_type([&value, &element].into_iter(), column)?;
    Ok([
        plain(convert(value, &common, binder.zone())?),
        convert(array, &common.array(), binder.zone())?,
    ])
}

/// Converts operands that are compared with each other to their common type.
pub(super) fn comparable<const N: usize>(
    binder: &Binder<'_>,
    mut operands: [Operand; N],
    column: Option<&str>,
) -> Result<[Expr; N]> {
    if operands.iter().any(|operand| operand.expr.data_type == Type::Json) {
        operands.iter_mut().try_for_each(|operand| beside_json(binder, operand))?;
    }
    binder.read_enums_among(&mut operands)?;
    read_literals_among(binder, &mut operands)?;
    let common = compared_type(operands.iter(), column)?;
    let converted = convert_all(operands.into(), &common, binder.zone())?;
    let converted: Vec<Expr> = converted.into_iter().map(plain).collect();
    converted.try_into().map_err(|_| Error::internal("a conversion lost an operand"))
}

/// Converts a value that is compared with a document. A STRUCT or an INTERVAL stays, and is refused.
fn beside_json(binder: &Binder<'_>, value: &mut Operand) -> Result<()> {
    let of = &value.expr.data_type;
    if !matches!(of.element().unwrap_or(of), Type::Struct(_) | Type::Interval) {
        *value = casts::to_json(binder, value.clone(), false)?;
    }
    Ok(())
}

/// Returns the type in which operands are compared. An error names `column`, which helps the user
/// to find the comparison.
pub(super) fn compared_type<'o>(
    operands: impl Iterator<Item = &'o Operand> + Clone,
    column: Option<&str>,
) -> Result<Type> {
    let types = operands.clone().map(|operand| &operand.expr.data_type);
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
        _ => Some(of).filter(|of| !of.has_equality() && **of != Type::Json),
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
