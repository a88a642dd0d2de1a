//! This process's copies of the samples of tables, and their refresh (K3).
//!
//! | when | who | what |
//! |---|---|---|
//! | the first use of a table | the statement | waits briefly for the stored sample |
//! | the copy is missing, an hour old, older than a column, or refuted by a scan | a background task | takes a newer stored sample, or else samples and stores |
//! | the copy is missing, or small and a second old | a long query | samples before it runs |
//! | `ANALYZE` | the statement | samples and stores |
//!
//! A failure here fails only `ANALYZE`. Times come from the client's clock, so simulations replay.

use super::host::split_points;
use super::place::leave_connection;
use engine::{Pages, Sample};
use futures::future::{BoxFuture, join_all, select};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use proto::{Key, KeyRange, Page};
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tables::RangeRead;
use tables::catalog::{Catalog, Table};
use tables::lease::Schema;
use tables::{Prefix, Result};
use txn::client::{Snapshot, TimestampBound};

/// A table with fewer rows is small. Any plan will do for a statement that has only such tables.
pub(super) const SMALL_ROWS: f64 = 200.0;
/// How long a statement waits for stored samples, and a long query for new ones.
const STORED_WAIT: Duration = Duration::from_millis(100);
pub(crate) const LONG_WAIT: Duration = Duration::from_secs(5);
/// A sample is old after so many microseconds. A small table grows fastest, relative to its size.
const AGE_US: u64 = 3_600_000_000;
const SMALL_AGE_US: u64 = 1_000_000;
/// A task pauses this many times as long as the last sampling took, and at least a second.
const PAUSE_FACTOR: u64 = 100;
/// A stored sample is replaced early when its table has grown or shrunk by this factor.
const CHANGE_FACTOR: f64 = 4.0;
/// A scan refutes a sample if it reads this many times its estimate, plus some rows.
const SURPRISE_FACTOR: f64 = 10.0;
const SURPRISE_ROWS: f64 = 1_000.0;
/// The memory of all copies, in bytes. It is checked once for so many new ones.
const BYTES_MAX: usize = 128 << 20;
const COPIES_PER_CHECK: usize = 32;
/// The tables that one statement samples at once.
const TABLES_AT_ONCE: usize = 8;

/// The samples of a universe's tables.
#[derive(Default)]
pub(crate) struct Samples {
    slots: Mutex<BTreeMap<(Prefix, u32), Arc<Slot>>>,
    /// The number of copies so far.
    copies: AtomicUsize,
    /// Whether only `ANALYZE` makes copies.
    pub is_fixed: AtomicBool,
}

/// The place of one table's copy.
struct Slot {
    all: Weak<Samples>,
    schema: Weak<Schema>,
    table: u32,
    state: Mutex<State>,
    /// Is held while the table is sampled.
    turn: futures::lock::Mutex<()>,
}

#[derive(Default)]
struct State {
    sample: Option<Arc<Sample>>,
    bytes: usize,
    /// Whether a statement has waited for the stored sample.
    has_looked: bool,
    is_refuted: bool,
    has_task: bool,
    /// The last pause of the task, and its end.
    pause_us: u64,
    resumes_us: u64,
}

impl Samples {
    /// The copies of some tables of a catalog, by their ids. With `patience`, as a long query has it,
    /// the call samples the tables that have none.
    pub(crate) async fn of(
        self: &Arc<Self>,
        schema: &Arc<Schema>,
        (catalog, tables): (&Catalog, &[Arc<Table>]),
        patience: Option<Duration>,
    ) -> BTreeMap<u32, Arc<Sample>> {
        let slots = Vec::from_iter(tables.iter().map(|table| self.slot(schema, table)));
        if self.is_fixed.load(Relaxed) {
            return slots.iter().filter_map(|slot| Some((slot.table, slot.copy()?))).collect();
        }
        if slots.iter().any(|slot| !slot.state.lock().has_looked) {
            within(schema, STORED_WAIT, Box::pin(look_for(schema, &slots))).await;
            slots.iter().for_each(|slot| slot.state.lock().has_looked = true);
        }
        let now = now_us(schema);
        if let Some(patience) = patience
            && slots.iter().any(|slot| slot.is_wanted(now))
        {
            let each = stream::iter(slots.clone())
                .for_each_concurrent(TABLES_AT_ONCE, |slot| slot.sample_first(schema, now));
            within(schema, patience, Box::pin(each)).await;
        }
        let copy = |(slot, table): (Arc<Slot>, &Arc<Table>)| {
            let sample = slot.copy();
            if !sample.as_ref().is_some_and(|own| is_current(own, (catalog, table), now)) {
                slot.refresh_soon(schema);
            }
            Some((table.id(), sample?))
        };
        slots.into_iter().zip(tables).filter_map(copy).collect()
    }

    /// Samples tables, and stores the samples.
    pub(crate) async fn analyze(
        self: &Arc<Self>,
        schema: &Arc<Schema>,
        tables: Vec<Arc<Table>>,
    ) -> Result<()> {
        let analyze = |table: Arc<Table>| async move {
            let slot = self.slot(schema, &table);
            let _turn = slot.turn.lock().await;
            match slot.gather(schema).await {
                Ok(Some(sample)) => slot.store(schema, &sample).await,
                Err(error) if schema.newest().await.by_id(table.id()).is_some() => {
                    return Err(error);
                }
                _ => {}
            }
            Ok(())
        };
        stream::iter(tables).map(Ok).try_for_each_concurrent(TABLES_AT_ONCE, analyze).await
    }

    /// A table's estimated row count, if it has a copy.
    pub(crate) fn rows(&self, database: Prefix, table: &Table) -> Option<u64> {
        let slot = self.slots.lock().get(&(database, table.id()))?.clone();
        slot.copy().map(|sample| sample.rows() as u64)
    }

    /// Samples a table for the progress of a job, unless that was done within `age`.
    pub(crate) async fn recount(
        self: &Arc<Self>,
        schema: &Arc<Schema>,
        table: &Table,
        age: Duration,
    ) {
        let slot = self.slot(schema, table);
        let _turn = slot.turn.lock().await;
        if slot.copy().is_none_or(|own| now_us(schema).abs_diff(own.at()) > age.as_micros() as u64)
        {
            _ = slot.gather(schema).await; // the job then shows no total
        }
    }

    /// Notes that a scan has read `rows` rows so far, where its plan has expected others.
    pub(crate) fn compare(&self, database: Prefix, table: &Table, rows: f64, expected: f64) {
        let Some(slot) = self.slots.lock().get(&(database, table.id())).cloned() else { return };
        let expected = slot.copy().map_or(expected, |own| own.rows().min(expected));
        if rows > SURPRISE_FACTOR * expected + SURPRISE_ROWS && !self.is_fixed.load(Relaxed) {
            slot.state.lock().is_refuted = true;
            slot.schema.upgrade().inspect(|schema| slot.refresh_soon(schema));
        }
    }

    fn slot(self: &Arc<Self>, schema: &Arc<Schema>, table: &Table) -> Arc<Slot> {
        let (mut slots, key) = (self.slots.lock(), (schema.prefix(), table.id()));
        // A new database may have the prefix of a dropped one.
        if let Some(slot) =
            slots.get(&key).filter(|slot| slot.schema.as_ptr() == Arc::as_ptr(schema))
        {
            return slot.clone();
        }
        // A program that ends soon would gain nothing from a task.
        let resumes_us = now_us(schema) + SMALL_AGE_US;
        let (all, schema, table) = (Arc::downgrade(self), Arc::downgrade(schema), table.id());
        let slot = Arc::new(Slot {
            all,
            schema,
            table,
            state: State { resumes_us, ..State::default() }.into(),
            turn: Default::default(),
        });
        slots.insert(key, slot.clone());
        slot
    }

    /// Forgets the tables that are gone, and the oldest copies beyond the limit.
    fn prune(&self) {
        let mut slots = self.slots.lock();
        slots.retain(|_, slot| slot.schema.upgrade().is_some_and(|of| slot.table(&of).is_some()));
        let aged = slots.iter().map(|(key, slot)| {
            let state = slot.state.lock();
            (state.sample.as_ref().map(|sample| sample.at()), state.bytes, *key)
        });
        let (mut aged, mut total) = (Vec::from_iter(aged), 0);
        aged.sort_unstable();
        for (_, bytes, key) in aged.into_iter().rev() {
            total += bytes;
            if total > BYTES_MAX {
                slots.remove(&key);
            }
        }
    }
}

impl Slot {
    fn copy(&self) -> Option<Arc<Sample>> {
        self.state.lock().sample.clone()
    }

    fn table(&self, schema: &Schema) -> Option<Arc<Table>> {
        schema.last().by_id(self.table).cloned()
    }

    /// Whether a long query must sample first.
    fn is_wanted(&self, now: u64) -> bool {
        self.copy()
            .is_none_or(|own| own.rows() < SMALL_ROWS && now.abs_diff(own.at()) > SMALL_AGE_US)
    }

    fn keep(&self, sample: Arc<Sample>) {
        let bytes = sample.size();
        let mut state = self.state.lock();
        (state.sample, state.bytes, state.has_looked, state.is_refuted) =
            (Some(sample), bytes, true, false);
        drop(state);
        let is_due = |all: &Arc<Samples>| {
            (all.copies.fetch_add(1, Relaxed) + 1).is_multiple_of(COPIES_PER_CHECK)
        };
        self.all.upgrade().filter(is_due).inspect(|all| all.prune());
    }

    /// The stored sample, unless it is missing or unreadable.
    async fn stored(&self, schema: &Schema) -> Option<Sample> {
        let row = tables::samples::read(schema, self.table).await.ok()??;
        Sample::decode(&row, &*self.table(schema)?)
    }

    /// Makes a new copy from a snapshot of its own. Returns `None` if the table is gone.
    async fn gather(&self, schema: &Schema) -> Result<Option<Arc<Sample>>> {
        let Some(table) = self.table(schema) else { return Ok(None) };
        let snapshot = schema.client().snapshot(TimestampBound::Strong)?;
        let (at, bytes) = (snapshot.timestamp().micros(), snapshot.size(&table.range()).await?);
        let sample = Arc::new(Sample::read(&Unlocked(snapshot), &table, bytes, at).await?);
        self.keep(sample.clone());
        Ok(Some(sample))
    }

    /// A failed write is ignored: the next process samples for itself.
    async fn store(&self, schema: &Arc<Schema>, sample: &Sample) {
        if let Ok(row) = sample.encode() {
            _ = tables::samples::write(schema, self.table, row).await;
        }
    }

    /// Stores a sample, unless the `stored` one will do.
    async fn share(&self, schema: &Arc<Schema>, sample: &Sample, stored: Option<Sample>) {
        let Some(table) = self.table(schema) else { return };
        let is_needless = match stored {
            None => sample.rows() < SMALL_ROWS,
            Some(stored) => {
                is_current(&stored, (&schema.last(), &table), sample.at())
                    && change(&stored, sample) < CHANGE_FACTOR
            }
        };
        if !is_needless {
            self.store(schema, sample).await;
        }
    }

    /// Samples for a long query. It does not wait for the write.
    async fn sample_first(self: Arc<Self>, schema: &Arc<Schema>, now: u64) {
        if !self.is_wanted(now) {
            return;
        }
        leave_connection().await;
        let _turn = self.turn.lock().await;
        if self.is_wanted(now)
            && let Ok(Some(sample)) = self.gather(schema).await
            && sample.rows() >= SMALL_ROWS
        {
            let (slot, own) = (self.clone(), schema.clone());
            schema.spawn(Box::pin(async move {
                slot.share(&own, &sample, slot.stored(&own).await).await
            }));
        }
    }

    /// Starts the background task, unless there is one. While it pauses, it keeps no database open.
    fn refresh_soon(self: &Arc<Self>, schema: &Schema) {
        let mut state = self.state.lock();
        if !std::mem::replace(&mut state.has_task, true) {
            let pause_us = state.resumes_us.saturating_sub(now_us(schema)).min(AGE_US);
            let (pause, slot) =
                (schema.client().pause_alone(Duration::from_micros(pause_us)), self.clone());
            drop(state);
            schema.spawn(Box::pin(pause.then(|()| slot.run_task())));
        }
    }

    async fn run_task(self: Arc<Self>) {
        let Some(schema) = self.schema.upgrade() else { return };
        let _turn = self.turn.lock().await;
        let (before, began) = (self.copy(), now_us(&schema));
        self.refresh(&schema, began).await;
        let (after, ended) = (self.copy(), now_us(&schema));
        // If nothing has changed, a plan keeps misjudging the table, or the table is unreadable.
        let is_idle = match (before, after) {
            (Some(before), Some(after)) => change(&before, &after) < 1.25,
            (_, after) => after.is_none(),
        };
        let mut state = self.state.lock();
        let least = if is_idle { 2 * state.pause_us } else { 0 };
        let pause_us = ended.saturating_sub(began).saturating_mul(PAUSE_FACTOR).max(least);
        state.pause_us = pause_us.clamp(SMALL_AGE_US, AGE_US);
        (state.resumes_us, state.has_task) = (ended + state.pause_us, false);
    }

    async fn refresh(&self, schema: &Arc<Schema>, now: u64) {
        let Some(table) = self.table(schema) else { return };
        let is_good = |sample: &Sample| is_current(sample, (&schema.last(), &table), now);
        let own = self.copy();
        if own.as_deref().is_some_and(is_good) && !self.state.lock().is_refuted {
            return;
        }
        match self.stored(schema).await {
            Some(stored) if is_good(&stored) && own.is_none_or(|own| own.at() < stored.at()) => {
                self.keep(Arc::new(stored));
            }
            stored => {
                if let Ok(Some(sample)) = self.gather(schema).await {
                    self.share(schema, &sample, stored).await;
                }
            }
        }
    }
}

/// Takes the stored samples of the tables that have no copy.
async fn look_for(schema: &Schema, slots: &[Arc<Slot>]) {
    leave_connection().await;
    let look = async |slot: &Arc<Slot>| {
        if !slot.state.lock().has_looked
            && let Some(stored) = slot.stored(schema).await.filter(|_| slot.copy().is_none())
        {
            slot.keep(Arc::new(stored));
        }
    };
    let mut looks = Vec::new();
    for slot in slots {
        looks.push(look(slot));
    }
    join_all(looks).await;
}

/// Whether a sample needs no successor. A catalog from before it may have other columns.
fn is_current(sample: &Sample, (catalog, table): (&Catalog, &Table), now: u64) -> bool {
    now.abs_diff(sample.at()) < AGE_US
        && (catalog.since.micros() < sample.at() || sample.fits(table))
}

/// The factor by which a table has grown or shrunk between two samples.
fn change(one: &Sample, other: &Sample) -> f64 {
    let ratio = one.rows().max(1.0) / other.rows().max(1.0);
    ratio.max(1.0 / ratio)
}

fn now_us(schema: &Schema) -> u64 {
    schema.client().now().map_or(0, |now| now.latest().micros())
}

async fn within(schema: &Schema, limit: Duration, work: BoxFuture<'_, ()>) {
    select(work, pin!(schema.client().pause(limit))).await;
}

struct Unlocked(Snapshot);

impl Pages for Unlocked {
    fn page<'a>(&'a self, read: &'a RangeRead) -> BoxFuture<'a, Result<Page>> {
        Box::pin(async move { Ok(self.0.read_ranges(read).await?) })
    }

    fn cuts<'a>(&'a self, range: &'a KeyRange, parts: usize) -> BoxFuture<'a, Result<Vec<Key>>> {
        Box::pin(split_points(&self.0, range, parts))
    }
}
