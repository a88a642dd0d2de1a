//! The syntax of expressions. [`bind`] hands each kind of node to its module.

mod calls;
mod casts;
mod choices;
mod comparisons;
mod constructors;
mod literals;
mod operators;
mod patterns;
mod quantifiers;
mod types;
mod variables;

pub(crate) use calls::optional_name;
pub(crate) use casts::cast;
pub(crate) use comparisons::compare;
pub(crate) use constructors::{access, member};
pub(crate) use literals::{adapted, for_column};
pub(crate) use patterns::collated;

use super::{signature, strings, time};
use crate::bind::{Binder, Operand};
use crate::googlesql::parse::messages;
use engine::tree::{Expr, ExprKind};
use scalar::functions::casts::CAST;
use sqlparser::ast::{self, CeilFloorKind, DateTimeField, InTarget};
use tables::Error;
use tables::Result;

/// Binds every expression that [`Binder::expr`] does not bind itself.
pub(crate) fn bind(binder: &mut Binder<'_>, expr: &ast::Expr) -> Result<Operand> {
    use ast::Expr as E;
    match expr {
        E::Nested(inner) => binder.expr(inner),
        E::Value(literal) => literals::plain(&literal.value),
        E::TypedString(typed) => literals::typed(typed, binder.zone()),
        E::UnaryOp { op, expr } => operators::unary(binder, op, expr),
        E::BinaryOp { left, op, right } => operators::binary(binder, left, op, right),
        E::Function(call) => calls::bind(binder, call),
        E::Prefixed { .. } if let Some((name, fields)) = messages::constructor(expr) => {
            binder.new_message(name, &fields).map(Operand::from)
        }
        E::Prefixed { .. } if let Some((column, fields)) = messages::assignments(expr) => {
            let whole = binder.expr(column)?.expr;
            let changed = binder.changed_message(&whole, &fields, true)?;
            let other =
                || Error::type_error(format!("SET cannot name a field of {}", whole.data_type));
            changed.map(Operand::from).ok_or_else(other)
        }
        E::Cast { kind, expr, data_type, format: None } => {
            casts::bind(binder, kind, expr, data_type)
        }
        E::Case { case_token: _, end_token: _, operand, conditions, else_result } => {
            choices::case(binder, operand.as_deref(), conditions, else_result.as_deref())
        }
        E::Array(ast::Array { elem, named: _ }) => constructors::array(binder, elem),
        E::Tuple(values) => constructors::tuple(binder, values),
        E::Struct { values, fields } => constructors::structure(binder, values, fields),
        E::Ceil { expr, field } => rounded(binder, "CEIL", expr, field),
        E::Floor { expr, field } => rounded(binder, "FLOOR", expr, field),
        E::Extract { .. } | E::Interval(_) | E::AtTimeZone { .. } => time::node(binder, expr),
        E::Substring { .. } | E::Trim { .. } | E::Position { .. } | E::Overlay { .. } => {
            strings::node(binder, expr)
        }
        _ => predicate(binder, expr).map(Operand::from),
    }
}

/// Binds the nodes whose value is a BOOL, and refuses all others.
fn predicate(binder: &mut Binder<'_>, expr: &ast::Expr) -> Result<Expr> {
    use ast::Expr as E;
    use patterns::Kind;
    let (bound, is_negated) = match expr {
        E::IsNull(of) => (binder.expr(of).map(|of| of.expr.is_null()), false),
        E::IsNotNull(of) => (binder.expr(of).map(|of| of.expr.is_null()), true),
        E::IsTrue(of) => (comparisons::is(binder, of, Some(true)), false),
        E::IsNotTrue(of) => (comparisons::is(binder, of, Some(true)), true),
        E::IsFalse(of) => (comparisons::is(binder, of, Some(false)), false),
        E::IsNotFalse(of) => (comparisons::is(binder, of, Some(false)), true),
        E::IsUnknown(of) => (comparisons::is(binder, of, None), false),
        E::IsNotUnknown(of) => (comparisons::is(binder, of, None), true),
        E::IsNotDistinctFrom(left, right) => (comparisons::same(binder, left, right), false),
        E::IsDistinctFrom(left, right) => (comparisons::same(binder, left, right), true),
        E::Between { expr, negated, low, high } => {
            (comparisons::between(binder, [expr, low, high], *negated), false)
        }
        E::In { expr, target: InTarget::List(list), negated, global: false } => {
            (comparisons::in_list(binder, expr, list), *negated)
        }
        E::In { expr, target: InTarget::Unnest(array_expr), negated, global: false } => {
            (comparisons::in_array(binder, expr, array_expr), *negated)
        }
        E::AllOp { left, compare_op, right } => {
            (quantifiers::compared(binder, left, compare_op, true, right), false)
        }
        E::AnyOp { left, compare_op, right, is_some: _ } if matches!(**right, E::Subquery(_)) => {
            (quantifiers::compared(binder, left, compare_op, false, right), false)
        }
        E::Like { negated, any: false, expr, pattern, escape_char: None }
            if let E::Prefixed { prefix, value } = &**pattern =>
        {
            (quantifiers::like(binder, expr, *negated, prefix.value == "ALL", value), false)
        }
        E::AnyOp { left, compare_op, right, is_some: _ } => {
            (comparisons::any(binder, left, compare_op, right), false)
        }
        E::Like { negated, any: false, expr, pattern, escape_char } => {
            (patterns::bind(binder, Kind::Like, expr, pattern, escape_char.as_deref()), *negated)
        }
        E::ILike { negated, any: false, expr, pattern, escape_char } => (
            patterns::bind(binder, Kind::LikeInAnyCase, expr, pattern, escape_char.as_deref()),
            *negated,
        ),
        E::SimilarTo { negated, expr, pattern, escape_char: None } => {
            (patterns::bind(binder, Kind::Regex, expr, pattern, None), *negated)
        }
        other => return Err(refusal(other)),
    };
    if is_negated { bound.map(Expr::negated) } else { bound }
}

/// The error for syntax that the parser accepts, but Meridian does not support.
fn refusal(expr: &ast::Expr) -> Error {
    use ast::Expr as E;
    match expr {
        E::ILike { any: true, .. } => Error::unsupported("ILIKE ANY is not supported"),
        E::Collate { .. } => Error::syntax("COLLATE must follow a key of ORDER BY"),
        E::Lambda(_) => Error::unsupported("a lambda is not supported in this place"),
        E::GroupingSets(_) | E::Cube(_) | E::Rollup(_) => {
            Error::unsupported("ROLLUP, CUBE and GROUPING SETS are not supported in this place")
        }
        E::Cast { format: Some(format), .. } => {
            Error::unsupported(format!("CAST with format is not supported: {format}"))
        }
        _ => {
            Error::unsupported("the statement has an expression that is not supported in its place")
        }
    }
}

/// Binds `CEIL(x)` and `FLOOR(x)`, for which the parser has nodes of their own.
fn rounded(
    binder: &mut Binder<'_>,
    name: &str,
    of: &ast::Expr,
    to: &CeilFloorKind,
) -> Result<Operand> {
    let what = match to {
        CeilFloorKind::DateTimeField(DateTimeField::NoDateTime) => {
            let of = binder.expr(of)?;
            return signature::call(name, vec![of], binder.zone()).map(Operand::from);
        }
        CeilFloorKind::DateTimeField(_) => "datetime",
        CeilFloorKind::Scale(_) => "scale",
    };
    Err(Error::unsupported(format!("{name} with {what} is not supported")))
}

fn bind_all<'e>(
    binder: &mut Binder<'_>,
    all: impl IntoIterator<Item = &'e ast::Expr>,
) -> Result<Vec<Operand>> {
    all.into_iter().map(|expr| binder.expr(expr)).collect()
}

/// Builds an expression that needs a value several times. The value is computed once (B6).
fn sharing(
    binder: &mut Binder<'_>,
    value: Expr,
    build: impl FnOnce(&mut Binder<'_>, &Expr) -> Result<Expr>,
) -> Result<Expr> {
    if is_plain(&value) { build(binder, &value) } else { with_column(binder, value, build) }
}

/// Builds a `Let`.
fn with_column(
    binder: &mut Binder<'_>,
    value: Expr,
    build: impl FnOnce(&mut Binder<'_>, &Expr) -> Result<Expr>,
) -> Result<Expr> {
    let column = binder.new_column("value");
    binder.pass_proto(&value, column);
    let body = build(binder, &Expr::column(column, value.data_type.clone()))?;
    let of = body.data_type.clone();
    Ok(Expr { kind: ExprKind::Let(column, Box::new([value, body])), data_type: of })
}

/// Whether an expression is a column, a parameter or a literal, or a cast of one.
fn is_plain(expr: &Expr) -> bool {
    let is_leaf = |expr: &Expr| {
        matches!(expr.kind, ExprKind::Column(_) | ExprKind::Parameter(_) | ExprKind::Literal(_))
    };
    match &expr.kind {
        ExprKind::Call(function, of) => **function == CAST && of.iter().all(is_leaf),
        _ => is_leaf(expr),
    }
}
