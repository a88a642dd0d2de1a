//! Gives the engine a transaction to read from.

mod catalog;
mod requests;

use super::admission::{Priority, Ticket};
use crate::postgres::State;
use crate::query::memory::Share;
use crate::query::place::leave_connection;
use crate::query::program::StatementContext;
use crate::system::activity::Activity;
use engine::sorter::Disk;
use engine::{Host, Plan};
use futures::future::{BoxFuture, try_join_all};
use parking_lot::Mutex;
use proto::claim::Need;
use proto::{GroupId, Key, KeyRange, Page, Value};
use scalar::{Datum, Request};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tables::RangeRead;
use tables::catalog::{Catalog, Table, TableIndex};
use tables::lease::Schema;
use tables::read::Reader;
use tables::vectors::{Candidates, Clustered, Search};
use tables::{Error, Result};
use tokio::runtime::Handle;
use txn::client::Snapshot;

/// The most threads that one scan keeps busy.
const WORKERS_MAX: usize = 8;
/// A statement is not short once a read has returned this many bytes (Q11).
const SHORT_READ_BYTES: usize = 256 << 10;

pub(super) struct Transactional {
    reader: Reader,
    /// See [`StatementContext::verifies_reads`].
    verifies_reads: bool,
    catalog: Arc<Catalog>,
    /// See [`StatementContext::schema`].
    schema: Option<Arc<Schema>>,
    activity: Arc<Activity>,
    memory: Share,
    rows_read: Arc<AtomicU64>,
    /// `None` in a simulated universe, whose runs must not depend on real time.
    started: Option<Instant>,
    ticket: Option<Ticket>,
    connection: Option<Arc<State>>,
    /// The rows that `SKIP LOCKED` has dropped.
    skipped: Mutex<BTreeSet<Key>>,
    /// See [`Plan::lock_of_only_row`].
    only_lock: Option<Need>,
}

impl Transactional {
    pub(super) fn new(context: StatementContext<'_>, plan: &Plan) -> Transactional {
        let gathers_reads = plan.has_subqueries();
        let StatementContext {
            engine,
            catalog,
            schema,
            reader,
            verifies_reads,
            connection,
            has_low_priority,
            ..
        } = context;
        let reader = match reader {
            Reader::ReadWrite(txn, mode) if !gathers_reads => Reader::ReadWrite(txn.alone(), mode),
            Reader::Snapshot(snapshot) if !gathers_reads => Reader::Snapshot(snapshot.alone()),
            reader => reader,
        };
        if let (Reader::Snapshot(snapshot), tables @ [_, _, ..]) = (&reader, plan.tables()) {
            snapshot.expect(tables.iter().map(|table| table.range()));
        }
        let priority = match &reader {
            _ if !has_low_priority => Priority::High,
            Reader::ReadWrite(txn, _) if txn.has_touched(|_| true) => Priority::Inherited,
            _ => Priority::Low,
        };
        Transactional {
            only_lock: plan.lock_of_only_row(),
            ticket: engine.admission.ticket(matches!(reader, Reader::ReadWrite(..)), priority),
            reader,
            verifies_reads,
            catalog: catalog.clone(),
            schema: schema.cloned(),
            activity: engine.activity.clone(),
            memory: engine.memory.share(),
            rows_read: engine.rows_read.clone(),
            started: (!engine.ambient.is_simulated()).then(Instant::now),
            connection: connection.cloned(),
            skipped: Mutex::default(),
        }
    }

    fn reader(&self, mut need: Need) -> Cow<'_, Reader> {
        if self.verifies_reads && !need.is_asked_for() {
            // A reader's claim becomes that of `FOR SHARE`, and a writer's that of `FOR UPDATE`.
            need.is_change = !need.is_change;
        }
        match &self.reader {
            Reader::ReadWrite(txn, _) => {
                self.rest(); // the read may wait for a lock
                Cow::Owned(Reader::ReadWrite(txn.claiming(need), need.claim.mode()))
            }
            reader => Cow::Borrowed(reader),
        }
    }

    /// Reads the statement's only row under the lock that it would take later (K14).
    async fn lock_first(&self, keys: &[Key]) -> Result<Option<Option<Value>>> {
        let (Reader::ReadWrite(txn, _), Some(need), [key]) = (&self.reader, self.only_lock, keys)
        else {
            return Ok(None);
        };
        self.rest();
        let row = txn.lock_present(key, need).await?;
        Ok((row.is_some() || txn.trusts_miss()).then_some(row))
    }

    /// Locks the rows that the transaction has written. A read serves them from its buffer, although
    /// their writes may have a weaker lock than the query asks for (G25).
    async fn strengthen(&self, keys: &[Key], need: Need) -> Result<()> {
        let Reader::ReadWrite(txn, _) = &self.reader else { return Ok(()) };
        let own = keys.iter().filter(|key| txn.has_arbiter() && txn.written(key).is_some());
        let own = Vec::from_iter(own.cloned());
        if !own.is_empty() {
            txn.claiming(need).as_of(0).get_many(&own, need.claim.mode()).await?;
        }
        Ok(())
    }
}

impl Host for Transactional {
    fn get<'a>(&'a self, keys: &'a [Key], need: Need) -> BoxFuture<'a, Result<Vec<Option<Value>>>> {
        Box::pin(async move {
            if need.is_asked_for() {
                self.strengthen(keys, need).await?;
            }
            let values = match self.lock_first(keys).await? {
                Some(row) => vec![row],
                None => self.reader(need).get_many(keys).await?,
            };
            if values.iter().flatten().map(Value::len).sum::<usize>() > SHORT_READ_BYTES {
                leave_connection().await;
            }
            Ok(values)
        })
    }

    fn read<'a>(&'a self, read: &'a RangeRead, need: Need) -> BoxFuture<'a, Result<Page>> {
        Box::pin(async move {
            let page = self.reader(need).read_ranges(read).await?;
            if page.rows.bytes() > SHORT_READ_BYTES {
                leave_connection().await;
            }
            Ok(page)
        })
    }

    fn lock<'a>(&'a self, range: &'a KeyRange, need: Need) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move { self.reader(need).lock(range).await })
    }

    fn search<'a>(
        &'a self,
        table: &'a Table,
        index: &'a TableIndex,
        search: &'a Search,
        need: Need,
    ) -> BoxFuture<'a, Result<Option<Candidates>>> {
        Box::pin(async move {
            let index = Clustered::of(table, index)
                .ok_or_else(|| Error::internal("a search needs a vector index"))?;
            index.search(&self.reader(need), search).await
        })
    }

    fn is_locking(&self) -> bool {
        matches!(self.reader, Reader::ReadWrite(..))
    }

    fn groups(&self, range: &KeyRange) -> Vec<GroupId> {
        self.reader.pieces_of(range).into_iter().map(|(group, _)| group).collect()
    }

    fn workers(&self) -> usize {
        // A simulation must be deterministic, so its statements start no tasks.
        let runtime = self.started.and_then(|_| Handle::try_current().ok());
        runtime.map_or(1, |runtime| runtime.metrics().num_workers().min(WORKERS_MAX))
    }

    fn next_turn(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async {
            leave_connection().await;
            match &self.ticket {
                Some(ticket) => ticket.turn().await,
                None => Ok(()),
            }
        })
    }

    fn must_wait(&self) -> bool {
        self.ticket.as_ref().is_some_and(|ticket| ticket.must_wait())
    }

    fn rest(&self) {
        self.ticket.iter().for_each(|ticket| ticket.rest());
    }

    fn spawn(&self, task: BoxFuture<'static, ()>) {
        tokio::spawn(task);
    }

    fn split_points<'a>(
        &'a self,
        range: &'a KeyRange,
        parts: usize,
    ) -> BoxFuture<'a, Result<Vec<Key>>> {
        Box::pin(async move {
            let Reader::Snapshot(snapshot) = &self.reader else { return Ok(Vec::new()) };
            leave_connection().await; // the tasks of the parts start beside the statement
            split_points(snapshot, range, parts).await
        })
    }

    fn reserve(&self, bytes: usize) -> Result<()> {
        self.memory.reserve(bytes)
    }

    fn release(&self, bytes: usize) {
        self.memory.release(bytes);
    }

    fn is_short_of_memory(&self) -> bool {
        self.memory.is_short()
    }

    fn disk(&self) -> Option<(Arc<dyn Disk>, usize)> {
        let (files, run_bytes) = self.memory.files(self.started.is_none())?;
        Some((Arc::new(files), run_bytes))
    }

    fn elapsed(&self) -> Duration {
        self.started.map_or(Duration::ZERO, |started| started.elapsed())
    }

    fn count_rows(&self, rows: usize) {
        self.rows_read.fetch_add(rows as u64, Relaxed);
    }

    fn compare_scan(&self, table: &Table, rows: usize, expected: f64) {
        self.activity.samples.compare(self.catalog.prefix, table, rows as f64, expected);
    }

    fn answer<'a>(
        &'a self,
        request: Request,
        calls: &'a [Vec<Datum>],
    ) -> BoxFuture<'a, Result<Vec<Datum>>> {
        Box::pin(self.answer_all(request, calls))
    }
}

/// Keys that divide a range into about this many parts. Each group has at least one part.
pub(crate) async fn split_points(
    snapshot: &Snapshot,
    range: &KeyRange,
    parts: usize,
) -> Result<Vec<Key>> {
    let pieces = snapshot.pieces_of(range);
    let each = parts.div_ceil(pieces.len().max(1)) as u32;
    let large = pieces.iter().filter(|_| each > 1);
    let split_points = large.map(|(group, piece)| snapshot.cuts(*group, piece, each));
    let mut split_points = try_join_all(split_points).await?.concat();
    split_points.extend(pieces.iter().map(|(_, piece)| piece.start.clone()));
    split_points.retain(|key| *key > range.start && range.contains(key));
    split_points.sort();
    split_points.dedup();
    Ok(split_points)
}
