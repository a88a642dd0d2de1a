//! Collects all rows of a query in bounded memory, for a statement that then writes them.
//!
//! A batch normally has thousands of rows. If the query computes a long text for each, or joins
//! each with one, a few batches would fill the memory before the first row is counted. Such a
//! query therefore runs in small batches.

use super::Planned;
use crate::query::failures::from_datafusion;
use crate::query::functions::by_value::size;
use crate::query::result::{ResultSet, Tag};
use datafusion::arrow::array::{RecordBatch, RecordBatchOptions, UInt64Array};
use datafusion::arrow::compute::take_arrays;
use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::execution_plan::{
    ReplaceChildrenOptions, replace_children_if_necessary,
};
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties, SendableRecordBatchStream,
};
use futures::{TryStreamExt, stream};
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use tables::{Row, Value};

/// The number of rows in a small batch.
const BATCH_ROWS: usize = 64;

impl Planned {
    /// Runs the plan and returns all its rows. `admit` sees each row as it arrives.
    ///
    /// # Errors
    /// Any error from the query or from `admit`. `Limit` if the rows exceed the memory limit of
    /// queries.
    pub(crate) async fn collect(
        mut self,
        mut admit: impl FnMut(&Row) -> tables::internal::Result<()>,
    ) -> tables::internal::Result<Vec<Row>> {
        if self.plan.schema().fields().iter().any(can_be_long) {
            self.use_small_batches().map_err(|error| from_datafusion(error, &[]))?;
        }
        let held = self.memory.share();
        let mut result = ResultSet::of_query(Tag::Select, Vec::new(), self.stream()?);
        let mut rows = Vec::new();
        while let Some(batch) = result.try_next_batch().await? {
            batch.iter().try_for_each(&mut admit)?;
            held.hold_for_change(&batch)?;
            rows.extend(batch);
        }
        Ok(rows)
    }

    /// Limits the batches that joins return, and those that long values are computed for.
    fn use_small_batches(&mut self) -> Result<()> {
        let of_node = |node: Arc<dyn ExecutionPlan>| {
            let projection = node.downcast_ref::<ProjectionExec>().filter(|of| enlarges(of));
            let Some(input) = projection.map(|of| of.input().clone()) else {
                return Ok(Transformed::no(node));
            };
            let input: Arc<dyn ExecutionPlan> = Arc::new(SmallBatches(input));
            replace_children_if_necessary(node, vec![input]).map(Transformed::yes)
        };
        self.plan = self.plan.clone().transform_up(of_node).data()?;
        self.context = Arc::new(TaskContext::new(
            None,
            self.context.session_id(),
            self.context.session_config().clone().with_batch_size(BATCH_ROWS),
            HashMap::new(),
            HashMap::new(),
            HashMap::new(),
            HashMap::new(),
            self.context.runtime_env(),
        ));
        Ok(())
    }
}

/// The approximate memory that a row takes.
pub(crate) fn bytes_of(row: &Row) -> usize {
    size_of::<Row>() + row.iter().map(|value| size_of::<Value>() + size(value)).sum::<usize>()
}

fn can_be_long(field: &FieldRef) -> bool {
    let of = field.data_type();
    !of.is_primitive() && !matches!(of, DataType::Boolean | DataType::Null)
}

/// Whether a projection computes a value that can be long.
fn enlarges(projection: &ProjectionExec) -> bool {
    let schema = projection.schema();
    let mut columns = projection.expr().iter().zip(schema.fields());
    columns.any(|(of, field)| can_be_long(field) && of.expr.downcast_ref::<Column>().is_none())
}

/// A plan node that passes rows on in batches of at most [`BATCH_ROWS`].
#[derive(Debug)]
struct SmallBatches(Arc<dyn ExecutionPlan>);

/// Splits a batch. The parts are copies, because a sort or a join would count each slice with the
/// size of the whole batch.
fn split(batch: RecordBatch) -> impl Iterator<Item = Result<RecordBatch>> {
    (0..batch.num_rows()).step_by(BATCH_ROWS).map(move |start| {
        let end = batch.num_rows().min(start + BATCH_ROWS);
        let rows = UInt64Array::from_iter_values(start as u64..end as u64);
        let columns = take_arrays(batch.columns(), &rows, None)?;
        let options = RecordBatchOptions::new().with_row_count(Some(end - start));
        Ok(RecordBatch::try_new_with_options(batch.schema(), columns, &options)?)
    })
}

impl DisplayAs for SmallBatches {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl ExecutionPlan for SmallBatches {
    fn name(&self) -> &str {
        "SmallBatches"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        self.0.properties()
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        vec![&self.0]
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
        Ok(Arc::new(SmallBatches(children.swap_remove(0))))
    }

    fn with_new_children(
        self: Arc<Self>,
        mut children: Vec<Arc<dyn ExecutionPlan>>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(SmallBatches(children.swap_remove(0))))
    }

    fn execute(
        &self,
        partition: usize,
        context: Arc<TaskContext>,
    ) -> Result<SendableRecordBatchStream> {
        let batches = self.0.execute(partition, context)?;
        let parts = batches.map_ok(|batch| stream::iter(split(batch))).try_flatten();
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.0.schema(), parts)))
    }
}
