//! Makes positive and negative zero compare equal, as in GoogleSQL.
//!
//! DataFusion treats them as equal for `=`, but compares bits in `IN` and `CASE`:
//!
//! | written | becomes |
//! |---|---|
//! | `column IN (0.0, …)` | `column IN (0.0, …, -0.0)`, so that a scan can still find its keys |
//! | any other `x IN (y, …)` | the same with `-0.0` turned into `0.0` in every operand |
//! | `CASE x WHEN y THEN …` | likewise |
//!
//! Every expression is rewritten when its operands are converted. [`Zeros`] also runs as the last
//! optimizer rule, because other rules turn `x = 0.0 OR x = 1.0 …` into a list. Expressions over
//! single rows do not pass the optimizer and have no scan, so [`in_row`] rewrites their lists.

use super::repairs::{Repair, is_on};
use crate::query::functions::zeros::unsigned;
use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlan, lit};
use datafusion::optimizer::optimizer::ApplyOrder;
use datafusion::optimizer::{OptimizerConfig, OptimizerRule};

/// Positive and negative zero, as FLOAT64 and as FLOAT32.
static ZEROS: [[ScalarValue; 2]; 2] = [
    [ScalarValue::Float64(Some(0.0)), ScalarValue::Float64(Some(-0.0))],
    [ScalarValue::Float32(Some(0.0)), ScalarValue::Float32(Some(-0.0))],
];

/// The optimizer rule that makes positive and negative zero compare equal.
#[derive(Debug)]
pub(crate) struct Zeros;

impl OptimizerRule for Zeros {
    fn name(&self) -> &str {
        "zeros"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::BottomUp)
    }

    fn rewrite(
        &self,
        plan: LogicalPlan,
        _: &dyn OptimizerConfig,
    ) -> Result<Transformed<LogicalPlan>> {
        // A scan needs no rewrite, because a filter above it applies its conditions again.
        if let LogicalPlan::TableScan(_) = plan {
            return Ok(Transformed::no(plan));
        }
        let names = NamePreserver::new(&plan);
        plan.map_expressions(|expr| {
            let name = names.save(&expr);
            let written = expr.transform_up(|expr| Ok(with_both_zeros(expr)))?;
            Ok(written.update_data(|expr| name.restore(expr)))
        })
    }
}

/// Removes the sign from the zeros in operands that are compared with each other. Returns whether
/// any operand changed.
pub(super) fn unsign(operands: &mut [Expr], schema: &DFSchema) -> bool {
    if !is_on(Repair::Zeros) {
        return false;
    }
    let mut changed = false;
    for operand in operands {
        let is_literal = matches!(operand, Expr::Literal(..));
        let may_be_signed = !is_literal || ZEROS.iter().any(|[_, negative]| is(operand, negative));
        if may_be_signed && operand.get_type(schema).is_ok_and(|of| of.is_floating()) {
            *operand = unsigned(std::mem::take(operand));
            changed = true;
        }
    }
    changed
}

/// Rewrites the operands of `IN`: first the value, then the list. Returns whether any changed.
pub(super) fn in_list(operands: &mut Vec<Expr>, schema: &DFSchema) -> bool {
    let [column @ Expr::Column(_), list @ ..] = &operands[..] else {
        return unsign(operands, schema);
    };
    if list.iter().any(Expr::any_column_refs) {
        return unsign(operands, schema);
    }
    let both = match column.get_type(schema) {
        Ok(DataType::Float64) => &ZEROS[0],
        Ok(DataType::Float32) => &ZEROS[1],
        _ => return false,
    };
    let is_zero = |item: &Expr| {
        is(item, &ScalarValue::from(0_i64))
            || ZEROS.as_flattened().iter().any(|zero| is(item, zero))
    };
    let has_zero = list.iter().any(is_zero);
    if has_zero {
        operands.extend(both.iter().cloned().map(lit));
    }
    has_zero
}

/// Adds the missing zero to a list that has only one of `0.0` and `-0.0`.
fn with_both_zeros(expr: Expr) -> Transformed<Expr> {
    let Expr::InList(mut found) = expr else { return Transformed::no(expr) };
    let has = |zero: &ScalarValue| found.list.iter().any(|item| is(item, zero));
    let missing = ZEROS.iter().find_map(|[zero, negative]| match (has(zero), has(negative)) {
        (true, false) => Some(negative),
        (false, true) => Some(zero),
        _ => None,
    });
    let is_changed = missing.is_some();
    found.list.extend(missing.cloned().map(lit));
    Transformed::new_transformed(Expr::InList(found), is_changed)
}

/// Whether an expression is the literal `number`. `ScalarValue` compares floats bit by bit.
fn is(expr: &Expr, number: &ScalarValue) -> bool {
    matches!(expr, Expr::Literal(found, _) if found == number)
}
