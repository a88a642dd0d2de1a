//! A bound and planned statement, and its runs.

use super::Params;
use super::engine::Engine;
use super::failures::from_panic;
use super::host::Transactional;
use super::profile::Profile;
use super::result::{Command, ResultSet, RowStream};
use super::statistics::{Knowing, Plans};
use crate::postgres::State;
use crate::system;
use engine::{Inputs, Plan, Run, Settings, Statistics};
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use language::bind::{Bound, Privileges, ResultColumn, parameter_uses};
use scalar::Datum;
use scalar::functions::requests::SecureContext;
use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::task::Poll;
use tables::Result;
use tables::catalog::Catalog;
use tables::catalog::Table;
use tables::lease::Schema;
use tables::read::Reader;
use tables::{Field, Row};

/// A bound and planned statement, or a part of a change.
#[derive(Debug)]
pub(crate) struct Program {
    /// The plan without statistics.
    pub(crate) plan: Arc<Plan>,
    /// The other plans, unless statistics cannot change the first one.
    others: Option<Plans>,
    pub(crate) columns: Arc<[ResultColumn]>,
    pub(crate) privileges: Privileges,
    /// See [`Bound::uses`].
    uses: Vec<u32>,
    pub(crate) is_for_update: bool,
    /// See [`Bound::searches_unhinted`].
    pub(crate) searches_unhinted: bool,
    /// See [`parameter_uses`].
    pub(crate) parameters: Vec<(usize, scalar::Type)>,
    /// See [`Bound::system`].
    pub(crate) system: Vec<[String; 2]>,
    /// The positions in a given row that the plan uses.
    pub(crate) used: Vec<usize>,
    /// The table whose ranges divide the result, if there is one.
    pub(crate) divisible: Option<Arc<Table>>,
    /// Whether the statement sorts, counts, groups or unites rows, or reads a table twice, outside its subqueries.
    pub(crate) gathers_rows: bool,
}

/// What one run of a program gets.
pub(crate) struct StatementContext<'o> {
    pub(crate) engine: &'o Engine,
    pub(crate) catalog: &'o Arc<Catalog>,
    /// The source of sequence numbers. Only a read-write transaction has one.
    pub(crate) schema: Option<&'o Arc<Schema>>,
    pub(crate) reader: Reader,
    /// Whether every read is locked, and compared with the snapshot, as for `FOR UPDATE`.
    pub(crate) verifies_reads: bool,
    pub(crate) params: &'o Params,
    pub(crate) connection: Option<&'o Arc<State>>,
    pub(crate) caller: &'o Arc<super::Caller>,
    /// The rows that the statement's steps have left, by their names (G7).
    pub(crate) steps: &'o [(&'o str, Vec<Row>)],
    pub(crate) is_measured: bool,
    pub(crate) has_low_priority: bool,
    pub(crate) secure_context: Option<&'o Arc<SecureContext>>,
}

impl StatementContext<'_> {
    pub(crate) fn is_locking(&self) -> bool {
        matches!(self.reader, Reader::ReadWrite(..))
    }

    /// Whether scans take locks that the statement has not asked for.
    pub(super) fn locks_all_reads(&self) -> bool {
        self.verifies_reads
            || matches!(&self.reader, Reader::ReadWrite(txn, _) if !txn.isolation().reads_snapshots())
    }
}

impl Program {
    pub(crate) fn new(bound: Bound, used: Vec<usize>, settings: Settings) -> Result<Program> {
        let Bound { mut tree, columns, privileges, uses, is_for_update, searches_unhinted, system } =
            bound;
        let parameters = parameter_uses(&tree.rel);
        let divisible = tree.rel.driving_scan().map(|scan| scan.table.clone());
        let gathers_rows = super::directories::gathers_rows(&tree.rel);
        let plan = Arc::new(Plan::informed(&tree, settings, Statistics::default())?);
        let is_settled = plan.tables().is_empty() || plan.reads_single_key();
        let others = (!is_settled).then(|| Plans::new(tree, settings));
        Ok(Program {
            plan,
            others,
            columns: columns.into(),
            privileges,
            uses,
            is_for_update,
            searches_unhinted,
            parameters,
            system,
            used,
            divisible,
            gathers_rows,
        })
    }

    pub(crate) fn fields(&self) -> Vec<Field> {
        self.columns.iter().map(|column| column.field.clone()).collect()
    }

    /// The result of a query that is not run.
    pub(crate) fn without_rows(&self) -> ResultSet {
        ResultSet::of_query(Command::Select, self.fields(), RowStream::Ready(Vec::new()))
            .of_program(self)
    }

    /// Prepares a run. `given` are the rows of a plan from `bind::over_rows`.
    pub(crate) async fn start(
        &self,
        context: StatementContext<'_>,
        given: Vec<Vec<Datum>>,
    ) -> Result<Arc<Run>> {
        let now = context.engine.ambient.now();
        self.start_at(context, given, now).await
    }

    /// Like [`start`](Self::start), with the current time.
    pub(crate) async fn start_at(
        &self,
        context: StatementContext<'_>,
        given: Vec<Vec<Datum>>,
        now: i64,
    ) -> Result<Arc<Run>> {
        let knowing = if self.hides_rows(&context)? { Knowing::Sizes } else { Knowing::Values };
        self.start_knowing(knowing, context, given, now).await
    }

    /// Whether a view hides rows from the session. It then gets no figures of a run.
    fn hides_rows(&self, context: &StatementContext<'_>) -> Result<bool> {
        match self.privileges.check_counts(context.catalog, self.plan.tables()) {
            Err(error) if context.is_measured => Err(error),
            checked => Ok(checked.is_err()),
        }
    }

    /// Prepares a run for `EXPLAIN`. Estimates come from samples of all rows, so a role from which
    /// a view hides rows sees the plan without statistics.
    pub(crate) async fn start_explained(&self, context: StatementContext<'_>) -> Result<Arc<Run>> {
        let knowing = if self.hides_rows(&context)? { Knowing::Nothing } else { Knowing::Values };
        let now = context.engine.ambient.now();
        self.start_knowing(knowing, context, Vec::new(), now).await
    }

    /// At READ COMMITTED, lets a plain query read its snapshot directly, until the first write (K6).
    pub(crate) fn unlocked<'c>(&self, mut context: StatementContext<'c>) -> StatementContext<'c> {
        let is_plain =
            !self.plan.asks_for_locks() && !self.is_for_update && !context.verifies_reads;
        if let Reader::ReadWrite(txn, _) = &context.reader
            && let Some(snapshot) =
                txn.unwritten_snapshot().filter(|_| is_plain && !context.catalog.is_draft())
        {
            if !txn.isolation().is_read_committed() {
                txn.note_uses(&self.uses);
            }
            context.reader = Reader::Snapshot(snapshot);
        }
        context
    }

    async fn start_knowing(
        &self,
        knowing: Knowing<'_>,
        context: StatementContext<'_>,
        given: Vec<Vec<Datum>>,
        now: i64,
    ) -> Result<Arc<Run>> {
        let StatementContext { engine, catalog, params, connection, is_measured, .. } = context;
        context.reader.note_uses(&self.uses);
        if let Some(table) =
            self.plan.tables().iter().find(|table| {
                table.definition().materialized.is_some_and(|view| !view.is_populated)
            })
        {
            return Err(tables::Error::schema(format!(
                "materialized view \"{}\" has not been populated",
                table.name()
            )));
        }
        let (mut system, inputs) = (Vec::new(), engine.ambient.inputs_at(params, now));
        if !self.system.is_empty() {
            system = Box::pin(system::load(
                &self.system,
                catalog,
                &engine.activity,
                connection,
                context.steps,
            ))
            .await?;
        }
        let client = || context.caller.connection(catalog, context.secure_context.cloned());
        let connection = Some(connection.map_or_else(client, |state| state.clone()));
        let inputs = Inputs { connection, ..inputs };
        let plan = match &self.others {
            Some(others) => {
                Box::pin(others.choose(&self.plan, &context, (knowing, &inputs))).await?
            }
            None => self.plan.clone(),
        };
        let host = Transactional::new(context, &plan);
        Ok(Run::new(plan, Box::new(host), Inputs { given, system, is_measured, ..inputs }))
    }

    /// Runs a query. A short query finishes within this call, so it also locks and fails here.
    /// With the `answers` of an earlier run, it has that run's plan.
    pub(crate) async fn query(
        &self,
        context: StatementContext<'_>,
        answers: Option<&Arc<[u8]>>,
        held: impl Send + 'static,
    ) -> Result<ResultSet> {
        let context = self.unlocked(context);
        let (is_locking, is_measured) = (context.is_locking(), context.is_measured);
        let own = if self.hides_rows(&context)? { Knowing::Sizes } else { Knowing::Values };
        let now = context.engine.ambient.now();
        let run = self
            .start_knowing(answers.map_or(own, Knowing::Answers), context, Vec::new(), now)
            .await?;
        let answers = Some(run.plan().answers()).filter(|all| !all.is_empty()).cloned();
        let profile = is_measured.then(|| Profile::of_run(run.clone(), is_locking));
        let rows = begin(run).await?;
        let mut result = ResultSet::of_query(Command::Select, self.fields(), rows.holding(held));
        result.estimates = answers;
        Ok(result.of_program(self).with_profile(profile))
    }
}

/// Runs a query until it ends, or until it turns out to be long. Its reader then runs the rest, and
/// can stop it by dropping the rows.
async fn begin(run: Arc<Run>) -> Result<RowStream> {
    let mut rest = pages(run.clone());
    let mut first = Vec::new();
    while first.len() < 2 {
        let next = poll_fn(|context| match rest.poll_next_unpin(context) {
            Poll::Pending if run.is_long() => Poll::Ready(None),
            polled => polled.map(Some),
        });
        match next.await {
            Some(Some(page)) => first.push(page?),
            Some(None) => return Ok(RowStream::Ready(first.pop().unwrap_or_default())),
            None => break,
        }
    }
    Ok(RowStream::Pages(stream::iter(first).map(Ok).chain(rest).boxed()))
}

/// The pages of a run. A panic is a bug, and fails only the statement.
pub(crate) fn pages(run: Arc<Run>) -> BoxStream<'static, Result<Vec<Row>>> {
    let pages = AssertUnwindSafe(run.rows()).catch_unwind();
    pages.map(|page| page.unwrap_or_else(|panic| Err(from_panic(&*panic)))).boxed()
}
