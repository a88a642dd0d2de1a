//! Makes a merge of sorted partitions keep all of their order.
//!
//! In `SELECT … FROM (… ORDER BY y LIMIT 6) ORDER BY y, n`, DataFusion drops the outer sort, and
//! sorts each partition by `y, n` instead. But it still merges the partitions by `y` alone.

use super::repairs::{Repair, is_on};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties};
use std::sync::Arc;

/// Gives each merge the further sort keys of its input. Runs after DataFusion's rules.
pub(super) fn rewrite(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    if !is_on(Repair::Merges) {
        return Ok(plan);
    }
    let of_node = |node: Arc<dyn ExecutionPlan>| {
        let extended = node.downcast_ref().and_then(extended);
        Ok(extended.map_or_else(|| Transformed::no(node), Transformed::yes))
    };
    plan.transform_up(of_node).data()
}

fn extended(merge: &SortPreservingMergeExec) -> Option<Arc<dyn ExecutionPlan>> {
    let input = merge.input();
    let mut keys = merge.expr().clone();
    // Keys that the merge already has are not added again.
    keys.extend(input.output_ordering()?.iter().cloned());
    let is_sorted = input.equivalence_properties().ordering_satisfy(keys.clone()).ok()?;
    (is_sorted && keys.len() > merge.expr().len()).then(|| {
        Arc::new(SortPreservingMergeExec::new(keys, input.clone()).with_fetch(merge.fetch())) as _
    })
}
