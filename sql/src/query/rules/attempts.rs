//! Plans a query a second time if DataFusion has lost track of its sort orders.
//!
//! DataFusion replaces columns in sort keys with equal columns, and removes constant keys. Its
//! later checks may then reject the order that it has chosen. After a join on `a.x = b.x`, a window
//! with `PARTITION BY ABS(b.x)` gets rows that are sorted by `ABS(a.x)`, and fails. A sort above a
//! `UNION` fails if its key is constant in one input.
//!
//! The second attempt puts a [`Fence`] below each step that needs an order. DataFusion then knows
//! nothing about these rows, and sorts them by the keys as written. The first attempt has no such
//! fences, because it can omit sorts.

use super::fence::{Fence, needs_order};
use super::repairs::{Repair, is_on};
use datafusion::common::config::ConfigOptions;
use datafusion::common::plan_err;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::execution_plan::replace_children_if_necessary;
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowAggExec};
use std::sync::Arc;

/// Applies a list of rules, in one or two attempts.
#[derive(Debug)]
pub(super) struct Attempts(pub Vec<Arc<dyn PhysicalOptimizerRule + Send + Sync>>);

impl PhysicalOptimizerRule for Attempts {
    fn name(&self) -> &str {
        "attempts"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        match self.attempt(plan.clone(), config) {
            // An error with another cause occurs again in the second attempt.
            Err(_) if is_on(Repair::Attempts) => self.attempt(fenced(plan)?, config),
            planned => planned,
        }
    }
}

impl Attempts {
    fn attempt(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let plan = self.0.iter().try_fold(plan, |plan, rule| rule.optimize(plan, config))?;
        if plan.exists(|node| Ok(misses_partitions(node)))? {
            return plan_err!("a window's input does not satisfy order requirements");
        }
        Ok(plan)
    }
}

/// Whether a node is a window step that does not see that its input is sorted by its partitions.
/// DataFusion itself notices this only when the step runs.
fn misses_partitions(node: &Arc<dyn ExecutionPlan>) -> bool {
    if let Some(whole) = node.downcast_ref::<WindowAggExec>() {
        let needed = whole.window_expr()[0].partition_by().len();
        return !whole.partition_by_sort_keys().is_ok_and(|keys| keys.len() == needed);
    }
    let bounded = node.downcast_ref::<BoundedWindowAggExec>();
    bounded.is_some_and(|step| step.partition_by_sort_keys().is_err())
}

/// Puts a fence below each step that sorts its input, or needs it sorted.
fn fenced(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let of_node = |node: Arc<dyn ExecutionPlan>| {
        if !needs_order(&node) {
            return Ok(Transformed::no(node));
        }
        let fence = |input: &Arc<_>| Arc::new(Fence::lasting(Arc::clone(input))) as _;
        let inputs = node.children().into_iter().map(fence).collect();
        replace_children_if_necessary(node, inputs).map(Transformed::yes)
    };
    plan.transform_up(of_node).data()
}
