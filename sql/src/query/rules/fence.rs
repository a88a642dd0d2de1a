//! A plan node that passes rows on unchanged, but stops DataFusion's optimizer.

use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::common::{Constraints, Statistics};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_expr::{EquivalenceProperties, PhysicalExpr};
use datafusion::physical_plan::execution_plan::ReplaceChildrenOptions;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::statistics::{ChildStats, StatisticsArgs};
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, PlanProperties,
    SendableRecordBatchStream,
};
use std::fmt;
use std::sync::Arc;

/// A plan node that hides facts about its input, and accepts no limit.
#[derive(Debug)]
pub(super) struct Fence {
    pub input: Arc<dyn ExecutionPlan>,
    pub kind: Kind,
    properties: Arc<PlanProperties>,
}

/// What a fence hides, and for how long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Hides all facts from one rule, and is then removed.
    Temporary,
    /// Hides all facts: order, constants, equal columns and unique keys.
    Lasting,
    /// Hides only the unique keys.
    WithoutKeys,
}

impl Fence {
    pub fn temporary(input: Arc<dyn ExecutionPlan>) -> Fence {
        Fence::new(input, Kind::Temporary)
    }

    pub fn lasting(input: Arc<dyn ExecutionPlan>) -> Fence {
        Fence::new(input, Kind::Lasting)
    }

    pub fn without_keys(input: Arc<dyn ExecutionPlan>) -> Fence {
        Fence::new(input, Kind::WithoutKeys)
    }

    fn new(input: Arc<dyn ExecutionPlan>, kind: Kind) -> Fence {
        let facts = match kind {
            Kind::Temporary | Kind::Lasting => EquivalenceProperties::new(input.schema()),
            Kind::WithoutKeys => {
                input.equivalence_properties().clone().with_constraints(Constraints::default())
            }
        };
        let properties = PlanProperties::new(
            facts,
            input.output_partitioning().clone(),
            input.pipeline_behavior(),
            input.boundedness(),
        );
        Fence { input, kind, properties: Arc::new(properties) }
    }
}

impl DisplayAs for Fence {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Fence")
    }
}

impl ExecutionPlan for Fence {
    fn name(&self) -> &str {
        "Fence"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn benefits_from_input_partitioning(&self) -> Vec<bool> {
        vec![false]
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        vec![&self.input]
    }

    fn apply_expressions(
        &self,
        _: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn replace_children(
        self: Arc<Self>,
        mut children: Vec<Arc<dyn ExecutionPlan>>,
        _: ReplaceChildrenOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Fence::new(children.swap_remove(0), self.kind)))
    }

    fn with_new_children(
        self: Arc<Self>,
        mut children: Vec<Arc<dyn ExecutionPlan>>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Fence::new(children.swap_remove(0), self.kind)))
    }

    fn child_stats_requests(&self, partition: Option<usize>) -> Vec<ChildStats> {
        vec![ChildStats::At(partition)]
    }

    /// Passes the input's size on, so that a join still hashes its smaller side.
    fn statistics_from_inputs(
        &self,
        inputs: &[Arc<Statistics>],
        _: &StatisticsArgs,
    ) -> Result<Arc<Statistics>> {
        Ok(inputs[0].clone())
    }

    fn execute(
        &self,
        partition: usize,
        context: Arc<TaskContext>,
    ) -> Result<SendableRecordBatchStream> {
        self.input.execute(partition, context)
    }
}

/// Whether a node sorts its input, or needs it sorted.
pub(super) fn needs_order(node: &Arc<dyn ExecutionPlan>) -> bool {
    node.is::<SortExec>() || node.required_input_ordering().iter().any(Option::is_some)
}
