//! Keeps samples of the tables in this process, and the plans that were made with them (O20).
//!
//! | statement | samples |
//! |---|---|
//! | a long query at a snapshot | reads those that are missing or old, before it runs |
//! | any other | uses those of the last `ANALYZE`, and reads none |
//!
//! The age of a sample is measured in snapshot timestamps, so a simulation stays deterministic.

use super::host::Transactional;
use super::program::StatementContext;
use super::stack;
use engine::tree::{Rel, Tree};
use engine::{Plan, Sample, Settings, Statistics};
use parking_lot::Mutex;
use proto::Key;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use tables::ErrorKind;
use tables::Result;
use tables::catalog::Table;
use tables::read::Reader;
use truetime::Timestamp;

/// The memory of all samples, in bytes. Beyond it, the oldest ones are dropped.
const BYTES_MAX: usize = 64 << 20;
/// A table with fewer rows is small. Any plan will do for a statement that has only such tables.
const SMALL_ROWS: f64 = 200.0;
/// A sample expires after this many microseconds per row of its table, within the bounds below. A
/// small table grows fastest relative to its size, and is the cheapest to sample again.
const AGE_US_PER_ROW: f64 = 1_000.0;
const AGE_US_MIN: f64 = 1e6;
const AGE_US_MAX: f64 = 60e6;
/// A plan is made again when a table has grown or shrunk by this factor.
const CHANGE_FACTOR: f64 = 4.0;
/// A tree with at most this many columns needs little stack.
const SHALLOW_COLUMNS: usize = 256;

/// The samples of a universe's tables.
#[derive(Default)]
pub(crate) struct Samples {
    /// The entries by the first keys of their tables.
    entries: Mutex<BTreeMap<Key, Entry>>,
    /// The number of times that `ANALYZE` has run.
    analyses: AtomicU64,
}

#[derive(Clone)]
struct Entry {
    sample: Arc<Sample>,
    bytes: usize,
    /// The timestamp of the snapshot from which the sample was read.
    at: Timestamp,
    /// Whether `ANALYZE` has read the table.
    is_analyzed: bool,
}

/// The inputs for planning a statement again, and the plans that were made with statistics.
#[derive(Debug)]
pub(super) struct Plans {
    tree: Tree,
    settings: Settings,
    trusting: Mutex<Option<Informed>>,
    cautious: Mutex<Option<Informed>>,
}

#[derive(Clone, Debug)]
struct Informed {
    plan: Arc<Plan>,
    /// [`Samples::analyses`] when the plan was made.
    analyses: u64,
    /// The rows of each table then, by its id.
    rows: BTreeMap<u32, f64>,
}

impl Samples {
    /// A table's estimated row count, if it has been sampled.
    pub(crate) fn rows(&self, table: &Table) -> Option<u64> {
        self.entry(table).map(|entry| entry.sample.rows() as u64)
    }

    /// Samples all tables of a database again.
    pub(crate) async fn analyze(&self, context: &StatementContext<'_>) -> Result<()> {
        for table in context.catalog.tables() {
            self.read(context, table, true).await?;
        }
        self.analyses.fetch_add(1, Relaxed);
        Ok(())
    }

    /// Returns a recent sample, or an old one if the table cannot be read. The statement may not
    /// need the unreadable rows. If it does, it reports the error itself.
    pub(crate) async fn recent(
        &self,
        context: &StatementContext<'_>,
        table: &Table,
    ) -> Option<Arc<Sample>> {
        let known = self.entry(table);
        let is_analyzed = known.as_ref().is_some_and(|entry| entry.is_analyzed);
        if !known.as_ref().is_some_and(|entry| entry.is_recent(&context.reader))
            && let Ok(Some(sample)) = Box::pin(self.read(context, table, is_analyzed)).await
        {
            return Some(sample);
        }
        known.map(|entry| entry.sample)
    }

    fn entry(&self, table: &Table) -> Option<Entry> {
        let entries = self.entries.lock();
        entries.get(&key_of(table)).filter(|entry| entry.sample.fits(table)).cloned()
    }

    /// Reads and keeps a sample. Returns `None` under locks.
    async fn read(
        &self,
        context: &StatementContext<'_>,
        table: &Table,
        is_analyzed: bool,
    ) -> Result<Option<Arc<Sample>>> {
        let Reader::Snapshot(snapshot) = &context.reader else { return Ok(None) };
        let at = snapshot.settle().await?;
        let host = Transactional::new(
            StatementContext { reader: context.reader.clone(), ..*context },
            false,
        );
        let sample = Arc::new(Sample::read(&host, table).await?);
        let mut entries = self.entries.lock();
        let entry = Entry { sample: sample.clone(), bytes: sample.size(), at, is_analyzed };
        entries.insert(key_of(table), entry);
        while entries.values().map(|entry| entry.bytes).sum::<usize>() > BYTES_MAX {
            let oldest = entries.values().map(|entry| entry.at).min();
            entries.extract_if(.., |_, entry| Some(entry.at) == oldest).next();
        }
        Ok(Some(sample))
    }
}

/// Interleaved tables share their first key, so the id follows it.
fn key_of(table: &Table) -> Key {
    [&table.range().start[..], &table.id().to_be_bytes()].concat().into()
}

impl Entry {
    fn is_recent(&self, reader: &Reader) -> bool {
        let Reader::Snapshot(snapshot) = reader else { return true };
        let age_us = snapshot.timestamp().micros().abs_diff(self.at.micros()) as f64;
        age_us < (self.sample.rows() * AGE_US_PER_ROW).clamp(AGE_US_MIN, AGE_US_MAX)
    }
}

impl Plans {
    pub(super) fn new(tree: Tree, settings: Settings) -> Plans {
        Plans { tree, settings, trusting: Mutex::default(), cautious: Mutex::default() }
    }

    /// Returns the plan for a run. `plain` is the plan without statistics.
    pub(super) async fn choose(
        &self,
        plain: &Arc<Plan>,
        context: &StatementContext<'_>,
    ) -> Result<Arc<Plan>> {
        let all = &context.engine.samples;
        let analyses = all.analyses.load(Relaxed);
        let are_trusted = plain.needs_statistics() && !context.is_locking();
        if !are_trusted && analyses == 0 {
            return Ok(plain.clone());
        }
        let mut samples = BTreeMap::new();
        if are_trusted {
            for table in plain.tables() {
                samples.extend(all.recent(context, table).await.map(|of| (table.id(), of)));
            }
        }
        let kept = if are_trusted { &self.trusting } else { &self.cautious };
        if let Some(kept) = &*kept.lock()
            && kept.analyses == analyses
            && samples.iter().all(|(id, sample)| kept.is_near(*id, sample))
        {
            return Ok(kept.plan.clone());
        }
        if !are_trusted {
            for table in plain.tables() {
                let entry = all.entry(table).filter(|entry| entry.is_analyzed);
                samples.extend(entry.map(|entry| (table.id(), entry.sample)));
            }
        }
        let rows = samples.iter().map(|(id, sample)| (*id, sample.rows())).collect();
        let plan = self.plan(plain, Statistics { samples, are_trusted })?;
        *kept.lock() = Some(Informed { plan: plan.clone(), analyses, rows });
        Ok(plan)
    }

    fn plan(&self, plain: &Arc<Plan>, statistics: Statistics) -> Result<Arc<Plan>> {
        let samples = &statistics.samples;
        if samples.len() < plain.tables().len() || samples.values().all(|of| of.rows() < SMALL_ROWS)
        {
            return Ok(plain.clone());
        }
        match stack::parsing(|| Plan::informed(&self.tree, self.settings, statistics)) {
            // Statistics add planning work. If that exceeds a limit, use the plain plan.
            Err(error) if error.kind() == ErrorKind::Limit => Ok(plain.clone()),
            plan => plan.map(Arc::new),
        }
    }
}

/// Dropping a tree recurses as planning it does. Only a tree with many columns can be deep.
impl Drop for Plans {
    fn drop(&mut self) {
        if self.tree.names.len() > SHALLOW_COLUMNS {
            stack::parsing(|| self.tree.rel = Rel::unit());
        }
    }
}

impl Informed {
    /// Whether a table still has about the size for which the plan was made.
    fn is_near(&self, table: u32, sample: &Sample) -> bool {
        self.rows.get(&table).is_some_and(|then| {
            let ratio = sample.rows().max(1.0) / then.max(1.0);
            ratio.max(1.0 / ratio) < CHANGE_FACTOR
        })
    }
}
