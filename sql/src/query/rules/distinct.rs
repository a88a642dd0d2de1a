//! Removes the limit from a `DISTINCT` step whose rows have turned out to be ordered.
//!
//! DataFusion lets an unordered `DISTINCT` below a `LIMIT` stop early. A later rule can find that
//! the rows are ordered, for example because the column is constant. The step would then take its
//! limit for that of a sort, and fail. The `LIMIT` above it stays, so the result is the same.

use super::repairs::{Repair, is_on};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::AggregateExec;
use std::sync::Arc;

/// Removes such limits. Runs after all of DataFusion's rules.
pub(super) fn rewrite(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    if !is_on(Repair::Distinct) {
        return Ok(plan);
    }
    let of_node = |node: Arc<dyn ExecutionPlan>| {
        let step = node.downcast_ref::<AggregateExec>().filter(|step| would_fail(step));
        let unlimited = step.map(|step| Arc::new(step.with_new_limit_options(None)) as _);
        Ok(unlimited.map_or_else(|| Transformed::no(node), Transformed::yes))
    };
    plan.transform_up(of_node).data()
}

fn would_fail(step: &AggregateExec) -> bool {
    step.limit_options().is_some_and(|limit| limit.descending.is_none())
        && step.aggr_expr().is_empty()
        && !step.is_unordered_unfiltered_group_by_distinct()
}
