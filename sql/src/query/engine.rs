//! DataFusion, configured once for all databases of a universe. Each query gets the tables of one
//! catalog and one reader.

pub(super) mod collecting;
mod each_row;
mod optimising;
mod planning;
mod stopping;

use super::ambient::Ambient;
use super::dialect::types::GoogleTypes;
use super::failures::{from_datafusion, from_panic};
use super::functions::expressions;
use super::functions::expressions::GoogleOperators;
use super::functions::{casts, decimals, documents, forms, lists, pending, values};
use super::memory::Memory;
use super::parsed::Parsed;
use super::result::RowStream;
use super::rules::unnest;
use super::scan::estimates::Estimates;
use super::scan::provider::TableScan;
use super::scan::{Reader, batch, convert};
use super::{functions, rules, stack};
use crate::parser::hints;
use crate::parser::is_system_schema;
use crate::system::activity::Activity;
use crate::system::{self, Loaded};
use chrono::DateTime;
use datafusion::arrow::datatypes::DataType;
use datafusion::common::TableReference;
use datafusion::common::config::ConfigOptions;
use datafusion::datasource::{MemTable, provider_as_source};
use datafusion::error::DataFusionError;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::execution::disk_manager::{DiskManagerBuilder, DiskManagerMode};
use datafusion::execution::runtime_env::{RuntimeEnv, RuntimeEnvBuilder};
use datafusion::execution::{FunctionRegistry, SessionState, SessionStateBuilder, TaskContext};
use datafusion::logical_expr::planner::{ExprPlanner, RelationPlanner, TypePlanner};
use datafusion::logical_expr::{AggregateUDF, HigherOrderUDF, ScalarUDF, TableSource, WindowUDF};
use datafusion::physical_plan::stream::RecordBatchReceiverStreamBuilder;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties};
use datafusion::prelude::SessionConfig;
use datafusion::sql::planner::{ContextProvider, NullOrdering, ParserOptions};
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use scalar::Zone;
use std::collections::{BTreeMap, HashMap};
use std::ops::Deref;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use stopping::Demand;
use tables::catalog::{Access, Catalog, Table};
use tables::internal::Result;
use tables::{Error, Field};
use txn::client::Client;

/// The number of result batches that each partition of a plan computes in advance.
const BATCHES_AHEAD: usize = 2;
/// The maximum number of parsed statements to cache, and the maximum length of a cached statement
/// in bytes.
const PARSED_MAX: usize = 1_024;
const PARSED_BYTES_MAX: usize = 4_096;

/// DataFusion's state, hidden behind a trait object. The compiler checks that the values in each
/// future can move between threads. Without the trait object, it would examine all of DataFusion's
/// types for every `async` function that holds a database across an `await`. For a crate like
/// `gateway`, that would take minutes.
type State = Box<dyn Deref<Target = SessionState> + Send + Sync>;

/// DataFusion with the functions, rules and options that all queries use.
pub(crate) struct Engine {
    /// DataFusion's state, with all functions and options.
    state: State,
    /// A copy of `state` without the hundreds of scalar functions, so that it is cheap to clone.
    /// Each query sets its start time in a clone.
    planner: State,
    pub(crate) ambient: Arc<Ambient>,
    pub(crate) memory: Arc<Memory>,
    types: Arc<dyn TypePlanner>,
    planners: Vec<Arc<dyn ExprPlanner>>,
    parsed: Mutex<BTreeMap<String, Arc<Parsed>>>,
    estimates: Arc<Estimates>,
    pub(crate) activity: Arc<Activity>,
    /// The number of rows that queries have read from tables.
    pub(crate) rows_read: Arc<AtomicU64>,
}

/// A query, ready to run.
pub(crate) struct Planned {
    pub(crate) columns: Vec<Field>,
    pub(crate) plan: Arc<dyn ExecutionPlan>,
    context: Arc<TaskContext>,
    memory: Arc<Memory>,
    demand: Demand,
}

impl Engine {
    /// Creates the engine. In a simulated universe, `simulated` is its client. Plans are then
    /// independent of the processor count, so that identical runs send identical requests.
    pub(crate) fn new(simulated: Option<Client>) -> Result<Engine> {
        let mut config = SessionConfig::new();
        if simulated.is_some() {
            config = config.with_target_partitions(1);
        }
        config.options_mut().execution.time_zone = Some("UTC".into());
        // Scans are already partitioned by group. Distributing single batches among threads costs
        // more than it saves.
        config.options_mut().optimizer.enable_round_robin_repartition = false;
        // Top-k aggregation pushes a `LIMIT` down into an aggregate, even past a window function
        // that needs all of the aggregate's rows. It also sorts NULLs last.
        config.options_mut().optimizer.enable_topk_aggregation = false;
        // Skip this schema check: it would fail a query whenever an optimizer rule detects that a
        // column cannot be NULL.
        config.options_mut().execution.skip_physical_aggregate_schema_check = true;
        let disk = DiskManagerBuilder::default().with_mode(DiskManagerMode::Disabled);
        let runtime = RuntimeEnvBuilder::new()
            .with_disk_manager_builder(disk)
            .build_arc()
            .map_err(|error| from_datafusion(error, &[]))?;
        let state = SessionStateBuilder::new_with_default_features()
            .with_config(config)
            .with_runtime_env(runtime)
            .with_optimizer_rules(rules::logical())
            .with_physical_optimizer_rules(rules::physical())
            .build();
        let mut planners: Vec<Arc<dyn ExprPlanner>> = vec![Arc::new(GoogleOperators::default())];
        planners.push(Arc::new(functions::sizes::CheckedSyntax));
        planners.extend(state.expr_planners().iter().cloned());
        let mut planner = state.clone();
        for name in state.scalar_functions().keys() {
            planner.deregister_udf(name).map_err(|error| from_datafusion(error, &[]))?;
        }
        Ok(Engine {
            memory: Arc::default(),
            planner: Box::new(Arc::new(planner)),
            ambient: Arc::new(Ambient::new(simulated)?),
            state: Box::new(Arc::new(state)),
            types: Arc::new(GoogleTypes),
            planners,
            parsed: Mutex::new(BTreeMap::new()),
            estimates: Arc::default(),
            activity: Arc::default(),
            rows_read: Arc::default(),
        })
    }

    /// Returns a planner for a query that starts now.
    fn start(&self) -> SessionState {
        let mut planner = self.planner.clone();
        planner.mark_start_execution();
        if let Some(client) = &self.ambient.simulated {
            let now = client.now().ok().and_then(|now| i64::try_from(now.latest().micros()).ok());
            planner.execution_props_mut().query_execution_start_time =
                now.and_then(DateTime::from_timestamp_micros);
        }
        planner
    }

    /// Returns the context for one run of a plan, with its own share of the memory. The context has
    /// no functions, because a plan contains the functions that it calls.
    fn context(&self) -> Arc<TaskContext> {
        let mut runtime = RuntimeEnv::clone(self.state.runtime_env());
        runtime.memory_pool = self.memory.pool();
        Arc::new(TaskContext::new(
            None,
            self.state.session_id().to_owned(),
            self.state.config().clone(),
            HashMap::new(),
            HashMap::new(),
            HashMap::new(),
            HashMap::new(),
            Arc::new(runtime),
        ))
    }

    /// Parses a statement, or returns it from the cache.
    pub(crate) fn parse(&self, sql: &str) -> Result<Arc<Parsed>> {
        if let Some(known) = self.parsed.lock().get(sql) {
            return Ok(known.clone());
        }
        let parsed = Arc::new(Parsed::new(sql)?);
        if sql.len() <= PARSED_BYTES_MAX && parsed.is_repeatable() {
            let mut all = self.parsed.lock();
            if all.len() >= PARSED_MAX {
                all.clear();
            }
            all.insert(sql.to_owned(), parsed.clone());
        }
        Ok(parsed)
    }

    /// A table's estimated row count, if its rows have been counted before.
    pub(crate) fn estimated_rows(&self, table: &Table) -> Option<u64> {
        self.estimates.rows(table).get_value().map(|rows| *rows as u64)
    }

    /// The number of rows that queries have read from tables since the engine was created.
    pub(crate) fn rows_read(&self) -> u64 {
        self.rows_read.load(Ordering::Relaxed)
    }

    /// Forgets the estimated row counts, so that the next queries count the rows again.
    pub(crate) fn forget_estimates(&self) {
        self.estimates.forget();
    }

    /// Returns the expression planners for a database with the given default time zone. `members`
    /// comes first, because DataFusion's planners would treat every JSON member as a STRUCT field.
    fn planners_for(
        &self,
        members: Arc<dyn ExprPlanner>,
        zone: Option<&Zone>,
    ) -> Vec<Arc<dyn ExprPlanner>> {
        let mut planners = vec![members];
        if zone.is_some() {
            planners.push(Arc::new(GoogleOperators { zone: zone.cloned() }));
        }
        planners.extend(self.planners.iter().cloned());
        planners
    }
}

fn parser_options() -> ParserOptions {
    ParserOptions {
        parse_float_as_decimal: false,
        enable_ident_normalization: true,
        support_varchar_with_length: true,
        enable_options_value_normalization: false,
        collect_spans: false,
        map_string_types_to_utf8view: false,
        // As in GoogleSQL, NULLs sort first, or last with DESC.
        default_null_ordering: NullOrdering::NullsMin,
    }
}

impl Planned {
    /// Runs the plan. All partitions start concurrently, and each one computes about
    /// `BATCHES_AHEAD` batches ahead of the consumer.
    pub(crate) fn stream(self) -> Result<RowStream> {
        let parts = 0..self.plan.output_partitioning().partition_count();
        let parts = parts.map(|part| self.plan.execute(part, self.context.clone()).map(apart));
        let parts: datafusion::error::Result<Vec<_>> = parts.collect();
        let memory = self.memory;
        let demand = self.demand;
        let failure = move |error: DataFusionError| match error.find_root() {
            DataFusionError::ResourcesExhausted(_) => memory.exceeded(),
            _ => from_datafusion(error, &[]),
        };
        let parts = parts.map_err(&failure)?;
        // Read the partitions one at a time, so that the row order does not depend on which group
        // answers first.
        let rows = stream::iter(parts).flatten();
        let batches = AssertUnwindSafe(rows).catch_unwind().map(move |batch| {
            // The stream owns the demand, so the joins stop when the stream is dropped.
            let _owned = &demand;
            match batch {
                Ok(Ok(batch)) => Ok(convert::rows(&batch)?),
                Ok(Err(error)) => Err(failure(error)),
                Err(panic) => Err(from_panic(&*panic)),
            }
        });
        Ok(RowStream::Pages(batches.boxed()))
    }
}

/// Computes batches in a separate task, because a join may compute for seconds without yielding.
/// The task does not block the caller, and is cancelled when its rows are no longer needed.
fn apart(mut rows: SendableRecordBatchStream) -> SendableRecordBatchStream {
    let mut apart = RecordBatchReceiverStreamBuilder::new(rows.schema(), BATCHES_AHEAD);
    let wanted = apart.tx();
    apart.spawn(stack::running(async move {
        while let Some(batch) = rows.next().await {
            if wanted.send(batch).await.is_err() {
                break;
            }
        }
        drop(rows);
        Ok(())
    }));
    apart.build()
}

/// A table's name in the catalog, such as `leads` or `sales.leads`.
fn name_of(reference: &TableReference) -> String {
    let (table, _) = hints::split(reference.table());
    reference.schema().map_or_else(|| table.to_owned(), |schema| format!("{schema}.{table}"))
}

/// Looks up tables and functions by name for the planner.
struct Tables<'e> {
    engine: &'e Engine,
    catalog: &'e Catalog,
    /// The transaction that reads the tables. It is `None` if the plan gets its reader later, or
    /// reads no tables.
    reader: Option<&'e Reader>,
    /// The system tables that the query refers to.
    system: &'e [Loaded],
    /// The other tables that the query refers to, keyed by id.
    named: &'e Mutex<BTreeMap<u32, Arc<Table>>>,
    planners: Vec<Arc<dyn ExprPlanner>>,
}

impl ContextProvider for Tables<'_> {
    fn get_table_source(
        &self,
        name: TableReference,
    ) -> datafusion::error::Result<Arc<dyn TableSource>> {
        let forced = hints::split(name.table()).1;
        let external = |error| DataFusionError::External(Box::new(error));
        if let Some(schema) = name.schema().filter(|schema| is_system_schema(schema)) {
            let expected = system::find(schema, name.table()).map_err(external)?;
            let found = self.system.iter().find(|(table, _)| std::ptr::eq(*table, expected));
            let missing = || external(Error::internal("a system table was not read"));
            let (table, rows) = found.ok_or_else(missing)?;
            let batch = batch::of_rows(table.columns(), rows).map_err(external)?;
            let table = MemTable::try_new(batch.schema(), vec![vec![batch]])?;
            return Ok(provider_as_source(Arc::new(table)));
        }
        let table = self.catalog.try_table(&name_of(&name)).map_err(external)?;
        let rights = self.catalog.rights.as_ref().filter(|_| !hints::has_all_rights(name.table()));
        if let Some(rights) = rights {
            // If the role may not read the table, refuse it right away, because planner errors
            // would reveal its columns. The scan checks the rights on individual columns later.
            rights.try_check(table, Access::Select(&[])).map_err(external)?;
        }
        self.named.lock().insert(table.id(), table.clone());
        let estimates = self.engine.estimates.clone();
        let rows_read = self.engine.rows_read.clone();
        let scan = TableScan::new(table.clone(), self.reader.cloned(), estimates, rows_read)
            .with_index(forced)
            .with_rights(rights.cloned());
        Ok(provider_as_source(Arc::new(scan)))
    }

    fn get_expr_planners(&self) -> &[Arc<dyn ExprPlanner>] {
        &self.planners
    }

    fn get_relation_planners(&self) -> &[Arc<dyn RelationPlanner>] {
        unnest::planners()
    }

    fn get_type_planner(&self) -> Option<Arc<dyn TypePlanner>> {
        Some(self.engine.types.clone())
    }

    fn get_function_meta(&self, name: &str) -> Option<Arc<ScalarUDF>> {
        let own = expressions::function(name).or_else(|| casts::function(name));
        let own = own.or_else(|| functions::function(name)).or_else(|| values::function(name));
        let own = own.or_else(|| lists::function(name)).or_else(|| documents::function(name));
        let own = own.or_else(|| decimals::function(name)).or_else(|| pending::function(name));
        let own = own.or_else(|| forms::function(name));
        let own = own.or_else(|| functions::calendar::function(name));
        let own = own.or_else(|| functions::json::function(name));
        let own = own.or_else(|| functions::strings::function(name));
        let own = own.or_else(|| functions::structs::function(name));
        own.or_else(|| {
            self.engine.state.scalar_functions().get(name).cloned().map(functions::adapted)
        })
    }

    fn get_higher_order_meta(&self, name: &str) -> Option<Arc<HigherOrderUDF>> {
        self.engine.state.higher_order_functions().get(name).cloned()
    }

    fn get_aggregate_meta(&self, name: &str) -> Option<Arc<AggregateUDF>> {
        self.engine.state.aggregate_functions().get(name).cloned()
    }

    fn get_window_meta(&self, name: &str) -> Option<Arc<WindowUDF>> {
        self.engine.state.window_functions().get(name).cloned()
    }

    fn get_variable_type(&self, _: &[String]) -> Option<DataType> {
        None
    }

    fn options(&self) -> &ConfigOptions {
        self.engine.state.config_options()
    }

    // DataFusion reads these four lists only to suggest a name for an unknown function. That is
    // slow for a long name, and Meridian makes its own suggestion. At least one name must remain,
    // because otherwise DataFusion reports an internal error instead of an unknown function.
    fn udf_names(&self) -> Vec<String> {
        Vec::new()
    }

    fn higher_order_function_names(&self) -> Vec<String> {
        Vec::new()
    }

    fn udaf_names(&self) -> Vec<String> {
        vec!["sum".to_owned()]
    }

    fn udwf_names(&self) -> Vec<String> {
        Vec::new()
    }
}
