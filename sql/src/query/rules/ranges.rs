//! Hides conditions from which DataFusion derives wrong ranges of values.
//!
//! DataFusion solves a filter's condition for its columns, and takes a column for constant if one
//! value is left. It inverts a cast as if the cast lost nothing: `DATE(at) = '2024-01-01'` would
//! make `at` constant. It would then omit `at` from a sort, and treat the rows as already grouped.
//! This rule rewrites such a condition as `(…) IS TRUE`, which DataFusion does not solve.

use super::repairs::{Repair, is_on};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::expressions::{BinaryExpr, Column, Literal, lit};
use datafusion::physical_expr::intervals::utils::check_support;
use datafusion::physical_expr::{PhysicalExpr, conjunction, split_conjunction};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::filter::{FilterExec, FilterExecBuilder};
use std::sync::Arc;

/// Lets DataFusion solve only comparisons between columns and literals. Runs before any rule that
/// examines sort orders.
pub(super) fn rewrite(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    if !is_on(Repair::Ranges) {
        return Ok(plan);
    }
    let of_node = |node: Arc<dyn ExecutionPlan>| {
        let filter = node.downcast_ref::<FilterExec>();
        let solved = filter.filter(|of| check_support(of.predicate(), &of.input().schema()));
        let hidden = solved.map(hide).transpose()?.flatten();
        Ok(hidden.map_or_else(|| Transformed::no(node), Transformed::yes))
    };
    plan.transform_up(of_node).data()
}

/// Rewrites each condition that is not plain as `(…) IS TRUE`. Returns `None` if all are plain.
fn hide(filter: &FilterExec) -> Result<Option<Arc<dyn ExecutionPlan>>> {
    let conditions = split_conjunction(filter.predicate());
    if conditions.iter().copied().all(is_plain) {
        return Ok(None);
    }
    let hidden = conjunction(conditions.into_iter().map(|condition| {
        if is_plain(condition) { condition.clone() } else { is_true(condition.clone()) }
    }));
    Ok(Some(Arc::new(FilterExecBuilder::from(filter).with_predicate(hidden).build()?)))
}

fn is_true(condition: Arc<dyn PhysicalExpr>) -> Arc<dyn PhysicalExpr> {
    Arc::new(BinaryExpr::new(condition, Operator::IsNotDistinctFrom, lit(true)))
}

/// Whether a condition has only columns and literals as operands.
fn is_plain(condition: &Arc<dyn PhysicalExpr>) -> bool {
    let is_simple = |of: &Arc<dyn PhysicalExpr>| of.is::<Column>() || of.is::<Literal>();
    let comparison = condition.downcast_ref::<BinaryExpr>();
    comparison.is_some_and(|of| is_simple(of.left()) && is_simple(of.right()))
}
