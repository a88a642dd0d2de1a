//! Finds the columns that a statement needs. The others are neither decoded nor computed (O2).

use crate::tree::{Col, Expr, ExprKind, Rel, SubqueryKind, Tree};
use scalar::Request;
use std::collections::BTreeSet;

/// The columns on which the result of a statement depends.
pub fn needed(tree: &Tree) -> BTreeSet<Col> {
    let mut needed = tree.outputs.iter().map(|(column, _)| *column).collect();
    of_rel(&tree.rel, &mut needed);
    needed
}

/// Visits every use of a column before the node that produces it.
fn of_rel(rel: &Rel, needed: &mut BTreeSet<Col>) {
    match rel {
        Rel::Map { columns, .. } => {
            for (column, expr) in columns {
                if needed.contains(column) || expr.any(&has_effect) {
                    needed.insert(*column);
                    of_expr(expr, needed);
                }
            }
        }
        Rel::Aggregate { keys, calls, .. } => {
            needed.extend(keys);
            for (column, call) in calls {
                if needed.contains(column) {
                    needed.extend(call.clause_columns());
                    call.arguments.iter().for_each(|argument| of_expr(argument, needed));
                }
            }
        }
        Rel::Window { window, .. } => {
            for (column, call) in &window.calls {
                if needed.contains(column) {
                    needed.extend(call.columns());
                    needed.extend(window.sort_keys().iter().map(|key| key.column));
                }
            }
        }
        Rel::Union { columns, inputs } => {
            for (index, column) in columns.iter().enumerate() {
                if needed.contains(column) {
                    needed.extend(inputs.iter().map(|(_, counterparts)| counterparts[index]));
                }
            }
        }
        Rel::Recursion(recursion) => needed.extend(recursion.inputs.iter().map(|(_, row)| *row)),
        _ => rel.exprs().into_iter().for_each(|expr| of_expr(expr, needed)),
    }
    if let Rel::Order { keys, .. } = rel {
        needed.extend(keys.iter().map(|key| key.column));
    }
    // The right side of a join can use the columns of the left one.
    rel.inputs().into_iter().rev().for_each(|input| of_rel(input, needed));
}

/// Whether the expression is a call that sets a sequence, or takes or releases an advisory lock.
fn has_effect(expr: &Expr) -> bool {
    let ExprKind::Call(function, _) = &expr.kind else { return false };
    matches!(
        function.request,
        Some(Request::SetValue | Request::AdvisoryLock { .. } | Request::AdvisoryUnlock)
    )
}

fn of_expr(expr: &Expr, needed: &mut BTreeSet<Col>) {
    match &expr.kind {
        ExprKind::Column(column) => _ = needed.insert(*column),
        ExprKind::Subquery(subquery) => {
            needed.extend(&subquery.outer);
            // The uses of a `WITH` query may share one subquery, which is visited once.
            let is_new = match subquery.kind {
                SubqueryKind::Scalar(column) | SubqueryKind::Array(column) => needed.insert(column),
                SubqueryKind::Exists => true,
            };
            if is_new {
                of_rel(&subquery.rel, needed);
            }
        }
        _ => expr.operands().iter().for_each(|operand| of_expr(operand, needed)),
    }
}
