//! Stops a query's joins once its rows are no longer needed.
//!
//! A task can be cancelled only when it yields, and a join yields only when it reads or returns
//! rows. If the join condition rejects every pair, the join may do neither for minutes. The
//! condition itself is therefore made to fail once the query is dropped.

use datafusion::arrow::array::RecordBatch;
use datafusion::arrow::datatypes::{FieldRef, Schema};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{ColumnarValue, JoinType};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::lit;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::utils::JoinFilter;
use datafusion::physical_plan::joins::{
    HashJoinExec, NestedLoopJoinExec, NestedLoopJoinExecBuilder,
};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, Weak};

/// Lets a plan's joins run until this value is dropped.
#[derive(Default)]
pub(super) struct Demand(Arc<()>);

impl Demand {
    /// Makes every join condition depend on this value.
    pub(super) fn control(&self, plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        let of_node = |node: Arc<dyn ExecutionPlan>| -> Result<Transformed<_>> {
            if let Some(join) = node.downcast_ref::<NestedLoopJoinExec>()
                && let Some(filter) = join.filter()
            {
                let filter = Some(self.stoppable(filter));
                let join = NestedLoopJoinExecBuilder::from(join).with_filter(filter).build()?;
                return Ok(Transformed::yes(Arc::new(join) as Arc<dyn ExecutionPlan>));
            }
            if let Some(join) = node.downcast_ref::<HashJoinExec>()
                && let Some(filter) = filter_of(join)
            {
                let filter = Some(self.stoppable(&filter));
                return join.builder().with_filter(filter).build_exec().map(Transformed::yes);
            }
            Ok(Transformed::no(node))
        };
        plan.transform_up(of_node).data()
    }

    fn stoppable(&self, filter: &JoinFilter) -> JoinFilter {
        let condition = filter.expression().clone();
        let demand = Arc::downgrade(&self.0);
        let condition = Arc::new(Stoppable { condition, demand });
        JoinFilter::new(condition, filter.column_indices().to_vec(), filter.schema().clone())
    }
}

/// Returns a hash join's condition, excluding its keys. A join for `IN` or `EXISTS` does not return
/// the pairs that it finds, so it always needs a condition, even a constant TRUE.
fn filter_of(join: &HashJoinExec) -> Option<JoinFilter> {
    let returns_pairs = *join.join_type() == JoinType::Inner || join.join_type().is_outer();
    let always = || JoinFilter::new(lit(true), Vec::new(), Arc::new(Schema::empty()));
    join.filter().cloned().or_else(|| (!returns_pairs).then(always))
}

/// A condition that fails after its [`Demand`] is dropped. `EXPLAIN` shows only the condition.
#[derive(Debug)]
struct Stoppable {
    condition: Arc<dyn PhysicalExpr>,
    demand: Weak<()>,
}

impl PhysicalExpr for Stoppable {
    fn evaluate(&self, batch: &RecordBatch) -> Result<ColumnarValue> {
        if self.demand.strong_count() == 0 {
            return Err(DataFusionError::Execution("the query was stopped".to_owned()));
        }
        self.condition.evaluate(batch)
    }

    fn return_field(&self, schema: &Schema) -> Result<FieldRef> {
        self.condition.return_field(schema)
    }

    fn children(&self) -> Vec<&Arc<dyn PhysicalExpr>> {
        vec![&self.condition]
    }

    fn with_new_children(
        self: Arc<Self>,
        mut children: Vec<Arc<dyn PhysicalExpr>>,
    ) -> Result<Arc<dyn PhysicalExpr>> {
        Ok(Arc::new(Stoppable { condition: children.swap_remove(0), demand: self.demand.clone() }))
    }

    fn fmt_sql(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.condition.fmt_sql(f)
    }
}

impl fmt::Display for Stoppable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.condition, f)
    }
}

impl PartialEq for Stoppable {
    fn eq(&self, other: &Stoppable) -> bool {
        self.condition.eq(&other.condition) && self.demand.ptr_eq(&other.demand)
    }
}

impl Eq for Stoppable {}

impl Hash for Stoppable {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.condition.hash(state);
    }
}
