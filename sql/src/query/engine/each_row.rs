//! Runs a subquery once for each row of the outer query. `rules::each_row` decides where.

use super::{Demand, apart, optimising};
use crate::query::failures::from_datafusion;
use crate::query::functions::by_value::external;
use crate::query::functions::lists::several_rows;
use crate::query::functions::outcomes::{self, DEFERRED};
use crate::query::rules::each_row::{EachRow, Kind};
use crate::query::stack;
use async_trait::async_trait;
use datafusion::arrow::array::{
    Array, ArrayRef, AsArray, BooleanArray, RecordBatch, UInt64Array, new_null_array,
};
use datafusion::arrow::compute::{cast, concat, take_arrays};
use datafusion::arrow::datatypes::{DataType, FieldRef, Fields, Schema, SchemaRef};
use datafusion::catalog::Session;
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, SessionState, TaskContext};
use datafusion::logical_expr::physical_planning_context::PhysicalPlanningContext;
use datafusion::logical_expr::{LogicalPlan, UserDefinedLogicalNode};
use datafusion::physical_expr::{EquivalenceProperties, PhysicalExpr};
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, Partitioning,
    PlanProperties, ReplaceChildrenOptions, execute_stream,
};
use datafusion::physical_planner::{ExtensionPlanner, PhysicalPlanner};
use futures::future::BoxFuture;
use futures::{TryStreamExt, stream};
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

/// The number of rows in an output batch. It is small, so that a `LIMIT` ends the work early.
const BATCH_ROWS: usize = 64;
/// The memory that each partition may use to remember the outcomes for earlier arguments.
const KNOWN_BYTES_MAX: usize = 8 << 20;

/// Turns [`EachRow`] into a physical step. The subquery is planned with the state of its outer
/// query, so that both have the same `CURRENT_TIMESTAMP`.
pub(super) struct EachRowPlanner(pub(super) Arc<SessionState>);

#[async_trait]
impl ExtensionPlanner for EachRowPlanner {
    async fn plan_extension(
        &self,
        _: &dyn PhysicalPlanner,
        node: &dyn UserDefinedLogicalNode,
        _: &[&LogicalPlan],
        inputs: &[Arc<dyn ExecutionPlan>],
        _: &dyn Session,
        _: &PhysicalPlanningContext,
    ) -> Result<Option<Arc<dyn ExecutionPlan>>> {
        let Some(node) = node.as_any().downcast_ref::<EachRow>() else { return Ok(None) };
        let DataType::Struct(fields) = node.outcome().data_type() else { return Ok(None) };
        let subquery = Subquery {
            node: node.clone(),
            places: node.argument_places()?,
            fields: fields.clone(),
            is_volatile: node.is_volatile()?,
            planner: self.0.clone(),
        };
        Ok(Some(EachRowExec::over(inputs[0].clone(), Arc::new(subquery))))
    }
}

/// A subquery, and all that is needed to plan it for a row.
#[derive(Debug)]
struct Subquery {
    node: EachRow,
    /// The positions of the arguments among the input's columns.
    places: Vec<usize>,
    /// The fields of the outcome.
    fields: Fields,
    is_volatile: bool,
    planner: Arc<SessionState>,
}

impl Subquery {
    /// Returns the [outcome](outcomes) for one row.
    async fn outcome(
        &self,
        arguments: &[ScalarValue],
        context: Arc<TaskContext>,
    ) -> Result<ArrayRef> {
        let result = match self.value(arguments, context).await {
            Ok(value) => Ok(value),
            Err(error) => {
                let error = Arc::new(error);
                match from_datafusion(DataFusionError::Shared(error.clone()), &[]) {
                    own if own.kind() == DEFERRED => Err(own),
                    _ => return Err(DataFusionError::Shared(error)),
                }
            }
        };
        outcomes::pack(&self.fields, result)
    }

    /// Plans and runs the subquery for one row. Returns an array with one element.
    fn value<'s>(
        &'s self,
        arguments: &'s [ScalarValue],
        context: Arc<TaskContext>,
    ) -> BoxFuture<'s, Result<ArrayRef>> {
        Box::pin(async move {
            let planning = async {
                let logical = self.node.query(arguments)?;
                optimising::physical(&self.planner, logical).await.map_err(external)
            };
            let demand = Demand::default();
            let plan = demand.control(stack::planning(planning).await?)?;
            let rows = apart(execute_stream(plan, context)?);
            match self.node.kind {
                Kind::Value => only(rows, self.fields[0].data_type()).await,
                Kind::Exists | Kind::In => {
                    Ok(Arc::new(BooleanArray::from(vec![any(rows).await?])) as ArrayRef)
                }
            }
        })
    }
}

/// Returns the value in the only row, or NULL if there is no row.
async fn only(mut rows: SendableRecordBatchStream, expected: &DataType) -> Result<ArrayRef> {
    let mut value = new_null_array(expected, 1);
    let mut count = 0;
    while let Some(batch) = rows.try_next().await? {
        count += batch.num_rows();
        if count > 1 {
            return Err(external(several_rows()));
        }
        if batch.num_rows() == 1 {
            value = cast(batch.column(0), expected)?;
        }
    }
    Ok(value)
}

/// Combines a column of conditions with `OR`. `None` stands for NULL.
async fn any(mut rows: SendableRecordBatchStream) -> Result<Option<bool>> {
    let mut has_null = false;
    while let Some(batch) = rows.try_next().await? {
        let conditions = cast(batch.column(0), &DataType::Boolean)?;
        if conditions.as_boolean().true_count() > 0 {
            return Ok(Some(true));
        }
        has_null |= conditions.null_count() > 0;
    }
    Ok((!has_null).then_some(false))
}

/// One partition of a running [`EachRowExec`].
struct Partition {
    subquery: Arc<Subquery>,
    context: Arc<TaskContext>,
    schema: SchemaRef,
    input: SendableRecordBatchStream,
    /// The rows of the current input batch that have no outcome yet.
    waiting: RecordBatch,
    /// The outcomes for earlier arguments, and the memory that they use.
    known: HashMap<Vec<ScalarValue>, ArrayRef>,
    known_bytes: usize,
    metrics: BaselineMetrics,
}

impl Partition {
    async fn next(&mut self) -> Result<Option<RecordBatch>> {
        while self.waiting.num_rows() == 0 {
            let Some(batch) = self.input.try_next().await? else { return Ok(None) };
            self.waiting = batch;
        }
        let count = self.waiting.num_rows().min(BATCH_ROWS);
        let mut found = Vec::with_capacity(count);
        for row in 0..count {
            found.push(self.outcome(row).await?);
        }
        // Copy the rows, because later steps would count a slice with the size of its whole batch.
        let rows = UInt64Array::from_iter_values(0..count as u64);
        let mut columns = take_arrays(self.waiting.columns(), &rows, None)?;
        columns.push(concat(&found.iter().map(AsRef::as_ref).collect::<Vec<&dyn Array>>())?);
        self.waiting = self.waiting.slice(count, self.waiting.num_rows() - count);
        self.metrics.record_output(count);
        Ok(Some(RecordBatch::try_new(self.schema.clone(), columns)?))
    }

    /// Returns the subquery's outcome for one of the waiting rows.
    async fn outcome(&mut self, row: usize) -> Result<ArrayRef> {
        let argument = |index: &usize| {
            ScalarValue::try_from_array(self.waiting.column(*index), row)
                .map(ScalarValue::compacted)
        };
        let arguments = self.subquery.places.iter().map(argument).collect::<Result<Vec<_>>>()?;
        if let Some(outcome) = self.known.get(&arguments) {
            return Ok(outcome.clone());
        }
        let outcome = self.subquery.outcome(&arguments, self.context.clone()).await?;
        if !self.subquery.is_volatile {
            self.remember(arguments, outcome.clone());
        }
        Ok(outcome)
    }

    fn remember(&mut self, arguments: Vec<ScalarValue>, outcome: ArrayRef) {
        let bytes = ScalarValue::size_of_vec(&arguments) + outcome.get_array_memory_size();
        self.known_bytes += bytes;
        if self.known_bytes > KNOWN_BYTES_MAX {
            self.known.clear();
            self.known_bytes = bytes;
        }
        self.known.insert(arguments, outcome);
    }
}

/// The physical step that adds a subquery's outcome to each row.
#[derive(Debug)]
struct EachRowExec {
    input: Arc<dyn ExecutionPlan>,
    subquery: Arc<Subquery>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

impl EachRowExec {
    fn over(input: Arc<dyn ExecutionPlan>, subquery: Arc<Subquery>) -> Arc<dyn ExecutionPlan> {
        let mut fields: Vec<FieldRef> = input.schema().fields().to_vec();
        fields.push(subquery.node.outcome().clone());
        let properties = Arc::new(PlanProperties::new(
            EquivalenceProperties::new(Arc::new(Schema::new(fields))),
            Partitioning::UnknownPartitioning(input.output_partitioning().partition_count()),
            input.pipeline_behavior(),
            input.boundedness(),
        ));
        let metrics = ExecutionPlanMetricsSet::new();
        Arc::new(EachRowExec { input, subquery, properties, metrics })
    }
}

impl DisplayAs for EachRowExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let schema = self.input.schema();
        let name = self.subquery.node.outcome().name();
        let arguments = self.subquery.places.iter().map(|index| &schema.field(*index).name()[..]);
        let arguments = arguments.collect::<Vec<&str>>().join(", ");
        write!(f, "SubqueryForEachRow: value={name}, arguments=[{arguments}]")
    }
}

impl ExecutionPlan for EachRowExec {
    fn name(&self) -> &str {
        "SubqueryForEachRow"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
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
        Ok(EachRowExec::over(children.swap_remove(0), self.subquery.clone()))
    }

    fn with_new_children(
        self: Arc<Self>,
        mut children: Vec<Arc<dyn ExecutionPlan>>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(EachRowExec::over(children.swap_remove(0), self.subquery.clone()))
    }

    fn execute(
        &self,
        partition: usize,
        context: Arc<TaskContext>,
    ) -> Result<SendableRecordBatchStream> {
        let running = Partition {
            subquery: self.subquery.clone(),
            schema: self.schema(),
            input: self.input.execute(partition, context.clone())?,
            context,
            waiting: RecordBatch::new_empty(self.input.schema()),
            known: HashMap::new(),
            known_bytes: 0,
            metrics: BaselineMetrics::new(&self.metrics, partition),
        };
        let batches = stream::try_unfold(running, |mut running: Partition| async move {
            Ok(running.next().await?.map(|batch| (batch, running)))
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), batches)))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
