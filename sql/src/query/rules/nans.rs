//! Comparisons with NaN. In GoogleSQL, `!=` with NaN is true, and all other comparisons are false.
//!
//! In Arrow, a NaN with a clear sign bit is larger than all numbers and equal to other such NaNs,
//! so `x > 1` would be true when `x` is NaN. This module either excludes such NaNs with an extra
//! condition or sets their sign bit.

use crate::query::functions::nans::signed;
use crate::query::functions::zeros::unsigned;
use datafusion::arrow::datatypes::DataType;
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::logical_expr::expr::AggregateFunctionParams;
use datafusion::logical_expr::{BinaryExpr, Expr, ExprSchemable, Operator, SortExpr, lit};
use std::slice::from_mut;

/// Whether an expression can evaluate to NaN.
fn has_nan(of: &Expr, schema: &DFSchema) -> bool {
    let is_float = |found| matches!(found, DataType::Float64 | DataType::Float32);
    !is_number(of) && of.get_type(schema).is_ok_and(is_float)
}

/// Whether an expression is a literal other than NaN.
fn is_number(of: &Expr) -> bool {
    match of {
        Expr::Literal(ScalarValue::Float64(Some(float)), _) => !float.is_nan(),
        Expr::Literal(ScalarValue::Float32(Some(float)), _) => !float.is_nan(),
        Expr::Literal(..) => true,
        _ => false,
    }
}

/// Rewrites a comparison so that it handles NaN as GoogleSQL does. Returns `None` if DataFusion
/// already returns the right result.
pub(super) fn compared(of: &BinaryExpr, schema: &DFSchema) -> Option<Expr> {
    let BinaryExpr { left, op, right } = of;
    let left = &**left;
    let right = &**right;
    let with = |left: Expr, right: Expr| {
        Expr::BinaryExpr(BinaryExpr { left: Box::new(left), op: *op, right: Box::new(right) })
    };
    // Do not wrap a column in a function, so that scans can use the comparison to find keys.
    let is_bounded = |column: &Expr, other: &Expr| {
        matches!(column, Expr::Column(_)) && is_number(other) && has_nan(column, schema)
    };
    let no_nan = |column: &Expr| match column.get_type(schema) {
        Ok(DataType::Float32) => column.clone().lt_eq(lit(f32::INFINITY)),
        _ => column.clone().lt_eq(lit(f64::INFINITY)),
    };
    match op {
        Operator::Gt | Operator::GtEq if is_bounded(left, right) => {
            Some(with(left.clone(), right.clone()).and(no_nan(left)))
        }
        Operator::Lt | Operator::LtEq if is_bounded(right, left) => {
            Some(with(left.clone(), right.clone()).and(no_nan(right)))
        }
        Operator::Gt | Operator::GtEq if has_nan(left, schema) => {
            Some(with(signed(left.clone()), right.clone()))
        }
        Operator::Lt | Operator::LtEq if has_nan(right, schema) => {
            Some(with(left.clone(), signed(right.clone())))
        }
        Operator::Eq | Operator::NotEq if has_nan(left, schema) && has_nan(right, schema) => {
            Some(with(left.clone(), signed(right.clone())))
        }
        _ => None,
    }
}

/// Sets the sign bit of the NaNs in an expression, so that they compare as less than all numbers
/// and as unequal to the unsigned NaNs of other expressions.
pub(super) fn unreached(of: Expr, schema: &DFSchema) -> Expr {
    if has_nan(&of, schema) { signed(of) } else { of }
}

/// Keeps `IN` from finding a NaN. `operands` holds the value, then the list. Returns whether any
/// operand changed.
pub(super) fn in_list(operands: &mut [Expr], schema: &DFSchema) -> bool {
    let [value, list @ ..] = operands else { return false };
    let mut changed = false;
    for item in list.iter_mut().filter(|item| has_nan(value, schema) && has_nan(item, schema)) {
        *item = signed(std::mem::take(item));
        changed = true;
    }
    changed
}

/// Puts NaN before all numbers in a sort, and makes both zeros equal. Returns whether any key
/// changed.
pub(super) fn sorted(keys: &mut [SortExpr], schema: &DFSchema) -> bool {
    let mut changed = false;
    for key in keys.iter_mut().filter(|key| has_nan(&key.expr, schema)) {
        key.expr = signed(unsigned(std::mem::take(&mut key.expr)));
        changed = true;
    }
    changed
}

/// As [`sorted`], for `ARRAY_AGG(DISTINCT x ORDER BY x)`. DataFusion requires the argument to equal
/// the sort key, so both change.
pub(super) fn sorted_distinct(call: &mut AggregateFunctionParams, schema: &DFSchema) -> bool {
    let ([argument], [key]) = (&mut call.args[..], &mut call.order_by[..]) else { return false };
    if *argument != key.expr || !sorted(from_mut(key), schema) {
        return false;
    }
    *argument = key.expr.clone();
    true
}
