//! Hides from DataFusion that the groups of an aggregate are unique.
//!
//! DataFusion records the positions of the `GROUP BY` columns as a key, and does not update them
//! when a projection changes the columns. After `SELECT id > 0, COUNT(*) … GROUP BY id`, it takes
//! the first column for unique, and would not sort by the second column in `ORDER BY 1, 2`.

use super::fence::{Fence, needs_order};
use super::repairs::{Repair, is_on};
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode};
use datafusion::physical_plan::execution_plan::replace_children_if_necessary;
use std::sync::Arc;

/// Puts a [`Fence`] around each aggregate whose rows are sorted later. Runs before any rule that
/// examines sort orders.
pub(super) fn rewrite(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    if is_on(Repair::Keys) { fenced(plan, false) } else { Ok(plan) }
}

/// `is_sorted_later` says whether a node above `plan` needs an order.
fn fenced(plan: Arc<dyn ExecutionPlan>, is_sorted_later: bool) -> Result<Arc<dyn ExecutionPlan>> {
    let sorts = needs_order(&plan);
    let inputs = plan.children().into_iter();
    let inputs = inputs.map(|input| fenced(input.clone(), is_sorted_later || sorts));
    let inputs = inputs.collect::<Result<Vec<_>>>()?;
    let plan = replace_children_if_necessary(plan, inputs)?;
    let has_key = plan.downcast_ref::<AggregateExec>().is_some_and(|aggregate| {
        *aggregate.mode() != AggregateMode::Partial && !aggregate.group_expr().is_empty()
    });
    Ok(if has_key && is_sorted_later { Arc::new(Fence::without_keys(plan)) } else { plan })
}
