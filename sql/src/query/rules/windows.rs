//! Hides the order that DataFusion assumes for a running `MIN`, `MAX` or `COUNT`.
//!
//! DataFusion takes `MIN(x) OVER (ORDER BY y)` to be descending with NULLs last, although its NULLs
//! come first. For a frame such as `ROWS 1 PRECEDING`, even the assumed direction can be wrong. It
//! would then omit a sort, or treat the rows as already grouped.

use super::fence::Fence;
use super::repairs::{Repair, is_on};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::SetMonotonicity;
use datafusion::physical_expr::window::{
    PlainAggregateWindowExpr, SlidingAggregateWindowExpr, WindowExpr,
};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowAggExec};
use std::sync::Arc;

/// Puts a [`Fence`] around each window step that computes such a function. Runs before any rule
/// that examines sort orders.
pub(super) fn rewrite(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    if !is_on(Repair::Windows) {
        return Ok(plan);
    }
    let of_node = |node: Arc<dyn ExecutionPlan>| {
        let whole = node.downcast_ref().map(WindowAggExec::window_expr);
        let functions = whole.or(node.downcast_ref().map(BoundedWindowAggExec::window_expr));
        if !functions.unwrap_or_default().iter().any(|function| seems_sorted(&**function)) {
            return Ok(Transformed::no(node));
        }
        Ok(Transformed::yes(Arc::new(Fence::lasting(node)) as Arc<dyn ExecutionPlan>))
    };
    plan.transform_up(of_node).data()
}

/// Whether DataFusion may assume an order for a window function's results.
fn seems_sorted(function: &dyn WindowExpr) -> bool {
    let any = function.as_any();
    let frame = function.get_window_frame();
    let plain = any.downcast_ref().map(PlainAggregateWindowExpr::get_aggregate_expr);
    let aggregate =
        plain.or(any.downcast_ref().map(SlidingAggregateWindowExpr::get_aggregate_expr));
    let is_whole_partition = frame.start_bound.is_unbounded() && frame.end_bound.is_unbounded();
    !is_whole_partition
        && aggregate.is_some_and(|of| of.set_monotonicity() != SetMonotonicity::NotMonotonic)
}
