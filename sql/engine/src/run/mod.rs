//! The executor. Each node of a plan becomes a stream of batches, which pulls from its inputs.
//!
//! A stream reads nothing until it is polled, and dropping it ends the query (Q10). Only a long
//! scan at a snapshot reads ahead, so a transaction locks only what the statement asks for (O21).
//!
//! | file | job |
//! |---|---|
//! | `evaluate` | computes expressions, and runs their subqueries |
//! | `spans` | turns the values of a scan into keys and ranges |
//! | `terms` | finds the rarest word of a search |
//! | `scan`, `decode` | read pages, and decode the columns that are needed |
//! | `filter`, `fold`, `parts` | let servers filter and fold a long scan, and run it on several tasks |
//! | `lookup`, `hash` | join |
//! | `group`, `state`, `sort` | aggregate and sort |
//! | `fallback` | replaces a plan that reads too many rows |
//! | `nearest` | searches a vector index |
//! | `recursion` | repeats the step of `WITH RECURSIVE` |
//! | `spill` | moves rows to a file and back |
//! | `memory`, `pace` | count memory and work |
//! | `window` | computes window functions |
//! | `verify` | checks the orders that a plan claims, in builds with assertions |

mod batch;
mod decode;
mod evaluate;
mod fallback;
mod filter;
mod fold;
mod group;
mod hash;
mod lookup;
mod members;
mod memory;
mod nearest;
mod pace;
mod parts;
mod recursion;
mod requests;
mod scan;
mod sort;
pub(crate) mod spans;
mod spill;
pub(crate) mod stack;
mod state;
mod store;
mod terms;
mod verify;
mod window;

use crate::host::{Host, NoTables, SystemRows};
use crate::plan::Plan;
use crate::plan::node::{Code, Node, Operator};
use crate::tree::Col;
use async_stream::try_stream;
use batch::Batch;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt, future};
use parking_lot::Mutex;
use parts::Share;
use scalar::Datum;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, OnceLock, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tables::Result;
use tables::{Error, Row};

/// A page of the result ends with the row that reaches this size (Q5).
const PAGE_BYTES: usize = 1 << 20;
/// The most rows whose locks `SKIP LOCKED` tries at once.
const TRIES_AT_ONCE: usize = 128;

type Batches<'r> = BoxStream<'r, Result<Batch>>;

/// The values of the outer columns.
type Outer = [(Col, Datum)];

/// What differs between two runs of a plan.
#[derive(Clone, Debug, Default)]
pub struct Inputs {
    /// The values of the parameters.
    pub parameters: Vec<Datum>,
    /// The rows of [`Rel::Given`](crate::tree::Rel::Given).
    pub given: Vec<Vec<Datum>>,
    /// The rows of each [`Rel::System`](crate::tree::Rel::System).
    pub system: Vec<Arc<dyn SystemRows>>,
    /// The time at which the statement began, in microseconds since 1970.
    pub now: i64,
    /// The connection of a client of PostgreSQL, if the statement comes from one.
    pub connection: Option<Arc<dyn scalar::postgres::Connection>>,
    /// The seed of the random numbers.
    pub seed: u128,
    /// Counts the values that `::` has made NULL.
    pub failed_casts: Option<Arc<std::sync::atomic::AtomicU64>>,
    /// Whether the run keeps [`Figures`].
    pub is_measured: bool,
}

/// What one step of a plan has done, in all its runs together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Figures {
    /// The rows that it has returned.
    pub rows: usize,
    /// The number of its runs: for each outer row, or for each part of a table.
    pub runs: usize,
    /// The requests that it has sent.
    pub requests: usize,
    /// The entries of a vector index that it has read.
    pub(crate) entries: usize,
    /// The time that it has worked, with its inputs and without waits.
    pub busy: Duration,
    /// The time from its first call to its last result.
    pub latency: Duration,
    /// The time that it has waited for requests, and so for locks.
    pub waited: Duration,
    started: Option<Duration>,
    /// The share of `busy` that tasks have worked, which the consumer has not waited for.
    pub(crate) apart: Duration,
}

/// One run of a plan.
pub struct Run {
    /// The run itself, for its tasks.
    this: Weak<Run>,
    pub(crate) plan: Arc<Plan>,
    pub(crate) host: Box<dyn Host>,
    pub(crate) inputs: Inputs,
    cells: Box<[Cell]>,
    /// The number of seeds that have been drawn.
    seeds: AtomicU64,
    /// Whether a key or the copy of a condition has failed, and so has admitted more rows (O3).
    has_deferred_error: AtomicBool,
    pace: pace::Pace,
    /// The rows that scans have read, if the settings limit them.
    scanned: AtomicUsize,
    pub(crate) figures: Mutex<BTreeMap<usize, Figures>>,
}

/// What a run computes only once. A cell uses one of its fields.
#[derive(Default)]
struct Cell {
    value: OnceLock<Datum>,
    members: OnceLock<members::Members>,
    /// A failure stays too. Otherwise each row would try again.
    table: OnceLock<Result<hash::Table>>,
    /// Runs of a subquery proceed together. The one that holds this fills the cell for all.
    turn: futures::lock::Mutex<()>,
    /// The memory that the value holds until the run ends, in bytes.
    reserved: AtomicUsize,
}

/// What the consumer of a stream knows when it opens it.
#[derive(Default)]
struct Start {
    /// The number of rows after which the consumer may stop (O17).
    demand: Option<usize>,
    /// Whether it certainly takes that many, or else all. Only filters and maps learn that (K12).
    takes_all: bool,
    /// The rows of the leading scan, if the consumer has chosen them.
    prefetched: Option<Share>,
    /// The rows that the leading scan may read.
    budget: Option<Arc<fallback::Budget>>,
}

impl Plan {
    /// Runs a plan that reads no table, such as the expressions of a schema.
    ///
    /// # Errors
    /// An expression fails.
    pub fn evaluate(self: &Arc<Plan>, inputs: Inputs) -> Result<Vec<Row>> {
        let mut rows =
            Run::new(self.clone(), Box::new(NoTables::default()), inputs).rows().try_concat();
        // Without tables, a run waits for nothing. It only pauses.
        loop {
            if let Poll::Ready(rows) =
                future::FutureExt::poll_unpin(&mut rows, &mut Context::from_waker(Waker::noop()))
            {
                return rows;
            }
        }
    }
}

impl Run {
    /// Prepares a run.
    pub fn new(plan: Arc<Plan>, host: Box<dyn Host>, inputs: Inputs) -> Arc<Run> {
        Arc::new_cyclic(|this| Run {
            this: this.clone(),
            cells: (0..plan.cells).map(|_| Cell::default()).collect(),
            plan,
            host,
            inputs,
            seeds: AtomicU64::new(0),
            has_deferred_error: AtomicBool::new(false),
            pace: pace::Pace::default(),
            scanned: AtomicUsize::new(0),
            figures: Mutex::default(),
        })
    }

    /// The plan that it runs.
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// The key of [`Plan::lock_of_only_row`], if the run would read it.
    pub async fn only_key(&self) -> Option<proto::Key> {
        let Some(Operator::Scan(scan)) = self.plan.root.source_of_only_row() else { return None };
        match &self.spans(scan, scan.accesses.first()?, &[]).await.ok()?[..] {
            [proto::Span::Key(key)] => Some(key.clone()),
            _ => None,
        }
    }

    /// Returns the result in pages. None is empty.
    pub fn rows(self: Arc<Run>) -> BoxStream<'static, Result<Vec<Row>>> {
        Box::pin(try_stream! {
            if !self.plan.readings.is_empty() {
                Box::pin(self.constants(&self.plan.readings, &[])).await?;
            }
            let start = Start { takes_all: true, ..Start::default() };
            let mut batches = self.open(&self.plan.root, &[], start);
            let mut memory = self.reservation();
            while let Some(batch) = batches.try_next().await? {
                let mut rows = batch.rows().peekable();
                while rows.peek().is_some() {
                    let page = self.page(&mut rows, &mut memory)?;
                    self.pause(page.len()).await?;
                    self.host.rest();
                    yield page;
                }
            }
        })
    }

    /// Converts the next rows. They share their long values until now, so a page is cut by size.
    fn page<'b>(
        &self,
        rows: &mut impl Iterator<Item = &'b [Datum]>,
        memory: &mut memory::Reservation<'_>,
    ) -> Result<Vec<Row>> {
        // A caller that supplies rows keeps all pages, so their memory stays reserved.
        if self.inputs.given.is_empty() {
            memory.set(0)?;
        }
        let mut page = Vec::with_capacity(rows.size_hint().0);
        let mut bytes = 0;
        while bytes < PAGE_BYTES
            && let Some(row) = rows.next()
        {
            let size: usize = self.plan.outputs.iter().map(|(slot, _)| row[*slot].size()).sum();
            memory.grow(size)?;
            bytes += size;
            page.push(self.result(row));
        }
        Ok(page)
    }

    fn result(&self, row: &[Datum]) -> Row {
        self.plan.outputs.iter().map(|(slot, data_type)| row[*slot].to_value(data_type)).collect()
    }

    fn open<'r>(&'r self, node: &'r Node, outer: &'r Outer, mut start: Start) -> Batches<'r> {
        start.takes_all &= matches!(node.operator, Operator::Filter { .. } | Operator::Map { .. });
        let batches = stack::guarded(node, || match self.divisible(node, outer, &start) {
            Some(source) => self.gather(node, source, None),
            None => self.operate(node, outer, start),
        });
        let batches = if cfg!(debug_assertions) { self.verified(node, batches) } else { batches };
        if self.inputs.is_measured { self.measured(node, batches) } else { batches }
    }

    fn operate<'r>(&'r self, node: &'r Node, outer: &'r Outer, start: Start) -> Batches<'r> {
        match &node.operator {
            Operator::Scan(scan) => self.scan(node, scan, outer, start),
            Operator::Values(rows) => self.values(rows, node.columns.len(), outer),
            Operator::Given => self.given(node.columns.len()),
            Operator::File { table, positions } => self.file(&**table, positions),
            Operator::System { index, positions, key, .. } => {
                self.system(*index, positions, key, outer)
            }
            Operator::Unnest(array) => self.unnest(array, outer),
            Operator::Filter { input, condition } if requests::tries_locks(condition) => {
                let is_joint = start.takes_all && requests::skips_rows(condition);
                let wanted = if is_joint { start.demand.unwrap_or(usize::MAX) } else { 0 };
                self.filter_sparingly(condition, wanted, self.open(input, outer, start), outer)
            }
            Operator::Filter { input, condition } => {
                let filter = move |batch| self.filter(condition, batch, outer);
                let demand = start.demand.filter(|_| self.plan.effects.contains(&node.id));
                let rows = self.open(input, outer, start);
                demand.into_iter().fold(rows, Self::rationed).and_then(filter).boxed()
            }
            Operator::Map { input, values } => {
                let demand = start.demand.filter(|_| self.plan.effects.contains(&node.id));
                let rows = self.open(input, outer, start);
                match demand {
                    Some(demand) => self.map(values, Self::rationed(rows, demand), outer),
                    None => self.map(values, rows, outer),
                }
            }
            Operator::LookupJoin { kind, left, right } => {
                self.lookup_join(*kind, left, right, outer, start)
            }
            Operator::HashJoin { kind, left, right, condition } => {
                self.hash_join(*kind, left, right, condition.as_ref(), outer, start)
            }
            Operator::Spool { cell, table } => self.spool(*cell, table, outer),
            Operator::Aggregate(grouping) => self.group(node, grouping, outer, start),
            Operator::Window { input, window } => self.window(input, window, outer, start),
            Operator::Sort(sort) => self.sort(sort, outer, start),
            Operator::Limit { input, offset, limit } => {
                self.limit(input, [offset, limit], outer, start)
            }
            Operator::Recursion(recursion) => self.recursion(recursion, outer),
            Operator::Fallback { plans, rows } => self.fallback(plans, *rows, outer),
            Operator::Nearest(nearest) => self.nearest(node, nearest, outer),
            Operator::Union(inputs) => self.union(inputs, outer, start),
        }
    }

    fn measured<'r>(&'r self, node: &'r Node, mut batches: Batches<'r>) -> Batches<'r> {
        self.record(node, |figures| figures.runs += 1);
        Box::pin(stream::poll_fn(move |context| {
            let before = self.host.elapsed();
            let polled = batches.poll_next_unpin(context);
            let after = self.host.elapsed();
            self.record(node, |figures| {
                figures.busy += after.saturating_sub(before);
                figures.latency = after.saturating_sub(*figures.started.get_or_insert(before));
                // A scan counts its rows when it reads them, because several runs may share them.
                if let Poll::Ready(Some(Ok(batch))) = &polled
                    && !matches!(node.operator, Operator::Scan(_))
                {
                    figures.rows += batch.len();
                }
            });
            polled
        }))
    }

    fn record(&self, node: &Node, change: impl FnOnce(&mut Figures)) {
        if self.inputs.is_measured {
            change(self.figures.lock().entry(node.id).or_default());
        }
    }

    fn batch_rows(&self) -> usize {
        self.plan.settings.batch_rows
    }

    fn values<'r>(&'r self, rows: &'r [Vec<Code>], width: usize, outer: &'r Outer) -> Batches<'r> {
        Box::pin(try_stream! {
            for rows in rows.chunks(self.batch_rows()) {
                let mut batch = Batch::new(width);
                let mut memory = self.reservation();
                for row in rows {
                    batch.push(self.constants(row, outer).await?);
                    memory.grow(batch::size(batch.row(batch.len() - 1)))?;
                }
                yield batch;
            }
        })
    }

    fn given(&self, width: usize) -> Batches<'_> {
        let batch = move |rows: &[Vec<Datum>]| {
            Ok(Batch::of(width, rows.iter().map(|row| row.iter().cloned())))
        };
        Box::pin(stream::iter(self.inputs.given.chunks(self.batch_rows()).map(batch)))
    }

    fn system<'r>(
        &'r self,
        index: usize,
        positions: &'r [usize],
        key: &'r Option<(usize, Code)>,
        outer: &'r Outer,
    ) -> Batches<'r> {
        Box::pin(try_stream! {
            let missing = || Error::internal("a system table was not loaded");
            let table = self.inputs.system.get(index).ok_or_else(missing)?;
            let mut sought = None;
            if let Some((position, code)) = key {
                let value = [self.constant(code, outer).await?];
                sought = (!evaluate::has_failed(&value)).then_some((*position, value));
            }
            let all = match &sought {
                Some((position, [Datum::Array(values)])) => table.find(*position, values),
                Some((position, value)) => table.find(*position, value),
                None => table.all(),
            };
            for rows in all.chunks(self.batch_rows()) {
                self.pause(rows.len()).await?;
                let rows = rows.iter().map(|row| positions.iter().map(|position| row[*position].clone()));
                yield Batch::of(positions.len(), rows);
            }
        })
    }

    fn file<'r>(&'r self, table: &'r dyn crate::FileTable, positions: &'r [usize]) -> Batches<'r> {
        Box::pin(try_stream! {
            for index in 0.. {
                let Some(page) = table.page(index)? else { break };
                for rows in page.chunks(self.batch_rows()) {
                    self.pause(rows.len()).await?;
                    let rows = rows.iter().map(|row| positions.iter().map(|position| Datum::from(&row[*position])));
                    yield Batch::of(positions.len(), rows);
                }
            }
        })
    }

    fn unnest<'r>(&'r self, array: &'r Code, outer: &'r Outer) -> Batches<'r> {
        Box::pin(try_stream! {
            let array = self.constant(array, outer).await?;
            let mut memory = self.reservation();
            memory.grow(memory::own_size(&array))?;
            let mut offsets = 0_i64..;
            for part in array.parts().unwrap_or_default().chunks(self.batch_rows()) {
                self.pause(part.len()).await?;
                let rows = part.iter().zip(&mut offsets);
                yield Batch::of(2, rows.map(|(element, offset)| [element.clone(), offset.into()]));
            }
        })
    }

    /// Tries the locks of as many rows at once as are still `wanted`, and then of single ones (K12).
    fn filter_sparingly<'r>(
        &'r self,
        condition: &'r Code,
        mut wanted: usize,
        mut batches: Batches<'r>,
        outer: &'r Outer,
    ) -> Batches<'r> {
        Box::pin(try_stream! {
            while let Some(batch) = batches.try_next().await? {
                let mut done = 0;
                while done < batch.len() {
                    let end = batch.len().min(done + wanted.clamp(1, TRIES_AT_ONCE));
                    let passed = self.filter(condition, batch.part(done..end), outer).await?;
                    (done, wanted) = (end, wanted.saturating_sub(passed.len()));
                    yield passed;
                }
            }
        })
    }

    async fn filter(&self, condition: &Code, mut batch: Batch, outer: &Outer) -> Result<Batch> {
        let results = self.evaluate(std::slice::from_ref(condition), &batch, outer).await?;
        batch.retain(|index| results.row(index)[0].is_true());
        Ok(batch)
    }

    /// Passes on the rows beyond `demand` one by one, so that no effect runs for an unwanted row.
    fn rationed(mut batches: Batches<'_>, mut demand: usize) -> Batches<'_> {
        Box::pin(try_stream! {
            while let Some(batch) = batches.try_next().await? {
                let mut done = 0;
                while done < batch.len() {
                    let count = demand.clamp(1, batch.len() - done);
                    let part = batch.part(done..done + count);
                    (done, demand) = (done + count, demand.saturating_sub(count));
                    yield part;
                }
            }
        })
    }

    /// The added values count until the consumer asks for the next batch.
    fn map<'r>(
        &'r self,
        values: &'r [Code],
        mut input: Batches<'r>,
        outer: &'r Outer,
    ) -> Batches<'r> {
        Box::pin(try_stream! {
            while let Some(batch) = input.try_next().await? {
                let (added, _memory) = self.evaluate_held(values, &batch, outer).await?;
                yield batch.beside(added);
            }
        })
    }

    fn limit<'r>(
        &'r self,
        input: &'r Node,
        [offset, limit]: [&'r Option<Code>; 2],
        outer: &'r Outer,
        start: Start,
    ) -> Batches<'r> {
        Box::pin(try_stream! {
            let mut skipped = self.count("OFFSET", offset, outer).await?.unwrap_or(0);
            let limit = self.count("LIMIT", limit, outer).await?;
            let mut left = limit.unwrap_or(usize::MAX);
            // A sort below keeps only this many rows, so it must be the true limit.
            let demand = limit.map(|limit| limit.saturating_add(skipped));
            let takes_all = start.demand.is_none(); // G50
            let mut batches = match &input.operator {
                Operator::Sort(sort) => self.top(input, sort, outer, Start { demand, ..start }),
                _ => self.open(input, outer, Start { demand, takes_all, ..start }),
            };
            while left > 0 {
                let Some(mut batch) = batches.try_next().await? else { break };
                let kept = skipped..skipped.saturating_add(left);
                skipped = skipped.saturating_sub(batch.len());
                batch.retain(|index| kept.contains(&index));
                left -= batch.len();
                yield batch;
            }
        })
    }

    async fn count(
        &self,
        clause: &str,
        code: &Option<Code>,
        outer: &Outer,
    ) -> Result<Option<usize>> {
        let Some(code) = code else { return Ok(None) };
        state::row_count(clause, &self.constant(code, outer).await?).map(Some)
    }

    fn union<'r>(
        &'r self,
        inputs: &'r [(Arc<Node>, Vec<usize>)],
        outer: &'r Outer,
        Start { demand, prefetched, .. }: Start,
    ) -> Batches<'r> {
        let mut shares = prefetched.map(|share| share.branches).unwrap_or_default().into_iter();
        Box::pin(stream::iter(inputs).flat_map(move |(input, slots)| {
            let start = Start { demand, prefetched: shares.next().flatten(), ..Start::default() };
            self.open(input, outer, start).map_ok(|batch| batch.project(slots))
        }))
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        let reserved = self.cells.iter_mut().map(|cell| *cell.reserved.get_mut()).sum();
        if reserved > 0 {
            self.host.release(reserved);
        }
    }
}
