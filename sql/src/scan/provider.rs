//! The table provider for DataFusion, and the plan node that scans a table.

use super::Reader;
use super::batch::{Projection, schema_of};
use super::estimates::{Count, Estimates};
use super::filters::{constraints, is_useful};
use super::parts::{Part, divide};
use super::stream::{PAGE_ROWS, batches};
use async_trait::async_trait;
use datafusion::arrow::compute::SortOptions;
use datafusion::arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::Statistics;
use datafusion::common::stats::Precision;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::{Expr, TableProviderFilterPushDown, TableType};
use datafusion::physical_expr::{EquivalenceProperties, PhysicalExpr, PhysicalSortExpr};
use datafusion::physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion::physical_plan::expressions::Column;
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::statistics::StatisticsArgs;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, Partitioning, PlanProperties,
    ReplaceChildrenOptions,
};
use futures::StreamExt;
use proto::{GroupId, KeyRange};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tables::catalog::{Access, Rights, Table};
use tables::read::{AccessPath, KeySet, choose, keys};
use tables::{Error, Type};

/// If a table is estimated to have at least this many rows, a scan splits each group's rows into
/// several partitions.
const LONG_ROWS: usize = 4 * PAGE_ROWS as usize;

/// A table and the reader of its rows.
#[derive(Clone, Debug)]
pub struct TableScan {
    table: Arc<Table>,
    schema: SchemaRef,
    /// The reader of the rows. Without one, a query can be checked but not run.
    reader: Option<Reader>,
    estimates: Arc<Estimates>,
    /// The index name given in `FORCE_INDEX`.
    forced: Option<String>,
    /// Counts the rows that scans have read.
    rows_read: Arc<AtomicU64>,
    /// The session's rights, or `None` if the session may read all columns.
    rights: Option<Arc<Rights>>,
}

impl TableScan {
    /// Creates a provider for a table.
    pub fn new(
        table: Arc<Table>,
        reader: impl Into<Option<Reader>>,
        estimates: Arc<Estimates>,
        rows_read: Arc<AtomicU64>,
    ) -> TableScan {
        let schema = schema_of(&table);
        let reader = reader.into();
        TableScan { table, schema, reader, estimates, forced: None, rows_read, rights: None }
    }

    /// Returns the table.
    pub fn table(&self) -> &Table {
        &self.table
    }

    /// Forces scans to use the named index. [`BASE_TABLE`](tables::read::BASE_TABLE) stands for the primary key. With `None`,
    /// each scan chooses for itself.
    #[must_use]
    pub fn with_index(self, forced: Option<&str>) -> TableScan {
        TableScan { forced: forced.map(str::to_owned), ..self }
    }

    /// Refuses scans of columns that these rights do not cover.
    #[must_use]
    pub fn with_rights(self, rights: Option<Arc<Rights>>) -> TableScan {
        TableScan { rights, ..self }
    }

    /// The estimated number of rows that a scan of these keys returns.
    fn rows(&self, keys: &KeySet, limit: Option<usize>) -> Precision<usize> {
        let rows = match keys {
            KeySet::Points(points) => Precision::Inexact(points.len()),
            KeySet::Ranges(_) => self.estimates.rows(&self.table),
        };
        limit.map_or(rows, |limit| rows.min(&Precision::Inexact(limit)))
    }

    /// Whether a scan may read enough rows to be worth splitting into partitions of equal size.
    /// Only scans of a whole table or index qualify, because narrower ranges are usually short.
    fn is_long(&self, keys: &KeySet, way: AccessPath, rows: Precision<usize>) -> bool {
        *keys == KeySet::Ranges(vec![way.path(&self.table).range()])
            && rows.get_value().is_none_or(|rows| *rows >= LONG_ROWS)
    }
}

#[async_trait]
impl TableProvider for TableScan {
    fn schema(&self) -> SchemaRef {
        self.schema.clone()
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn supports_filters_pushdown(
        &self,
        filters: &[&Expr],
    ) -> Result<Vec<TableProviderFilterPushDown>> {
        let support = |filter: &&Expr| {
            if is_useful(&self.table, filter) {
                TableProviderFilterPushDown::Inexact
            } else {
                TableProviderFilterPushDown::Unsupported
            }
        };
        Ok(filters.iter().map(support).collect())
    }

    async fn scan(
        &self,
        _state: &dyn Session,
        projection: Option<&[usize]>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let no_reader = || external(Error::internal("a scan has no reader"));
        let reader = self.reader.as_ref().ok_or_else(no_reader)?;
        let all: Vec<usize> = (0..self.table.columns().len()).collect();
        let columns = projection.unwrap_or(&all);
        if let Some(rights) = &self.rights {
            // Filters are `Inexact`, so their columns are in the projection too.
            rights.check(&self.table, Access::Select(columns)).map_err(external)?;
        }
        let schema = Arc::new(self.schema.project(columns)?);
        let known = constraints(&self.table, filters);
        let way = choose(&self.table, &known, columns, self.forced.as_deref());
        let way = way.map_err(external)?;
        let projection = Projection::new(self.table.clone(), way, columns, schema.clone());
        let keys = keys(way.path(&self.table), &known);
        let rows = self.rows(&keys, limit);
        let is_whole = limit.is_none() && keys == KeySet::Ranges(vec![self.table.range()]);
        // A scan with a limit may need only the first rows.
        let is_divided = limit.is_none() && reader.is_fixed() && self.is_long(&keys, way, rows);
        let parts = divide(reader, keys.clone(), is_divided).await.map_err(external)?;
        let partitions = parts.len().max(1);
        let count = || Arc::new(Count::new(self.estimates.clone(), &self.table, partitions));
        let count = is_whole.then(count);
        let orderings = key_order(&self.table, way, columns, &schema);
        let properties = PlanProperties::new(
            EquivalenceProperties::new_with_orderings(schema, orderings),
            Partitioning::UnknownPartitioning(partitions),
            EmissionType::Incremental,
            Boundedness::Bounded,
        );
        Ok(Arc::new(TabletScan {
            table: self.table.clone(),
            reader: reader.clone(),
            projection: Arc::new(projection),
            keys,
            parts,
            limit,
            rows,
            count,
            rows_read: self.rows_read.clone(),
            properties: Arc::new(properties),
            metrics: ExecutionPlanMetricsSet::new(),
        }))
    }
}

/// The sort order of each partition: the longest prefix of the key that consists of returned
/// columns. It ends before a floating-point column, because Arrow sorts NaN last and keys sort it
/// first.
fn key_order(
    table: &Table,
    way: AccessPath,
    columns: &[usize],
    schema: &SchemaRef,
) -> Vec<Vec<PhysicalSortExpr>> {
    let mut order = Vec::new();
    let path = way.path(table);
    for (part, key_column) in path.parts().iter().enumerate() {
        let output = columns.iter().position(|column| column == key_column);
        let data_type = &table.columns()[*key_column].data_type;
        // Arrow sorts NaN differently, and has the other three as text.
        let sorts_otherwise = matches!(
            data_type,
            Type::Float64 | Type::Float32 | Type::Interval | Type::Decimal | Type::Time
        );
        let Some(output) = output.filter(|_| !sorts_otherwise) else { break };
        let column: Arc<dyn PhysicalExpr> =
            Arc::new(Column::new(schema.field(output).name(), output));
        let desc = path.layout().is_desc(part);
        let options = SortOptions { descending: desc, nulls_first: !desc };
        order.push(PhysicalSortExpr::new(column, options));
        if table.columns()[*key_column].has_nanos {
            break; // keys that differ by nanoseconds are equal in Arrow
        }
    }
    if order.is_empty() { Vec::new() } else { vec![order] }
}

fn external(error: impl Into<Error>) -> DataFusionError {
    DataFusionError::External(Box::new(error.into()))
}

/// Scans the tablets of a table. A range scan has at least one partition per group.
#[derive(Debug)]
pub struct TabletScan {
    table: Arc<Table>,
    reader: Reader,
    projection: Arc<Projection>,
    keys: KeySet,
    parts: Vec<Part>,
    limit: Option<usize>,
    /// The estimated number of rows.
    rows: Precision<usize>,
    /// Counts the rows. This is `None` unless the scan reads the whole table.
    count: Option<Arc<Count>>,
    rows_read: Arc<AtomicU64>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

impl DisplayAs for TabletScan {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TabletScan: table={}, ", self.table.name())?;
        let way = self.projection.way();
        if let Some(index) = way.index(&self.table) {
            let then = if matches!(way, AccessPath::Rows(_)) { " then rows" } else { "" };
            write!(f, "index={}{then}, ", index.name())?;
        }
        let columns: Vec<&str> =
            self.projection.schema().fields().iter().map(|field| &field.name()[..]).collect();
        write!(f, "columns=[{}], ", columns.join(", "))?;
        let path = way.path(&self.table);
        let key = |bytes: &[u8]| engine::key_text(&self.table, path, bytes);
        let mut groups: BTreeSet<GroupId> = BTreeSet::new();
        for part in &self.parts {
            match part {
                Part::Points(points) => {
                    let ranges = points.iter().map(|point| KeyRange {
                        start: point.clone(),
                        end: proto::keys::key_after(point),
                    });
                    let pieces = ranges.flat_map(|range| self.reader.pieces_of(&range));
                    groups.extend(pieces.map(|(group, _)| group));
                }
                Part::Ranges(group, _) => groups.extend([*group]),
            }
        }
        let range = |range: &KeyRange| {
            if *range != path.range() {
                format!("[{}, {})", key(&range.start), key(&range.end))
            } else if way == AccessPath::Table {
                "whole table".to_owned()
            } else {
                "whole index".to_owned()
            }
        };
        let mut keys: Vec<String> = match &self.keys {
            KeySet::Points(points) => points.iter().map(|point| key(point)).collect(),
            KeySet::Ranges(ranges) => ranges.iter().map(range).collect(),
        };
        let more = keys.len().saturating_sub(8);
        keys.truncate(8);
        write!(f, "keys={}", keys.join(" "))?;
        if more > 0 {
            write!(f, " and {more} more")?;
        }
        if !groups.is_empty() {
            let groups: Vec<String> = groups.iter().map(ToString::to_string).collect();
            write!(f, ", groups=[{}]", groups.join(", "))?;
        }
        match self.limit {
            Some(limit) => write!(f, ", limit={limit}"),
            None => Ok(()),
        }
    }
}

impl ExecutionPlan for TabletScan {
    fn name(&self) -> &str {
        "TabletScan"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        Vec::new()
    }

    fn apply_expressions(
        &self,
        _: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn replace_children(
        self: Arc<Self>,
        _: Vec<Arc<dyn ExecutionPlan>>,
        _: ReplaceChildrenOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(self)
    }

    fn with_new_children(
        self: Arc<Self>,
        _: Vec<Arc<dyn ExecutionPlan>>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(self)
    }

    fn execute(&self, partition: usize, _: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let schema = self.projection.schema().clone();
        let part = self.parts.get(partition).cloned().unwrap_or(Part::Points(Vec::new()));
        let metrics = BaselineMetrics::new(&self.metrics, partition);
        let count = self.count.clone().map(|count| (count, partition));
        let stream = batches(self.reader.clone(), self.projection.clone(), part, self.limit, count);
        let rows_read = self.rows_read.clone();
        let stream = stream.map(move |batch| match batch {
            Ok(batch) => {
                rows_read.fetch_add(batch.num_rows() as u64, Ordering::Relaxed);
                metrics.record_output(batch.num_rows());
                Ok(batch)
            }
            Err(error) => Err(external(error)),
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(schema, stream)))
    }

    fn statistics_from_inputs(
        &self,
        _: &[Arc<Statistics>],
        args: &StatisticsArgs,
    ) -> Result<Arc<Statistics>> {
        let mut statistics = Statistics::new_unknown(self.projection.schema());
        if args.partition().is_none() {
            statistics.num_rows = self.rows;
        }
        Ok(Arc::new(statistics))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
