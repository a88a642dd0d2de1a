//! An in-memory [`Engine`], for the simulator. It returns the same results as RocksDB, and can lose
//! unsynced data.
//!
//! Batches are applied to ordered maps immediately. Undo records are kept only for the batches
//! since the last sync, so a simulated power failure costs no more than the batches that it loses:
//!
//! ```text
//!     synced          │ unsynced batches, each with its undo
//!   ──────────────────┼──────┬──────┬──────┬──────▶ time of writing
//!                     │  u1  │  u2  │  u3  │
//!                     └──────┴──────┴──────┘
//!     crash(1):          kept   undone: u3, then u2
//! ```
//!
//! The engine also simulates damaged log entries and disk replacement.
//!
//! All maps are ordered, and nothing depends on time or randomness: the same calls always produce
//! the same state.

mod cached;

use super::cache::{Cache, CacheStats, Sizes};
use super::load::{self, Ingests};
use super::one_range;
use super::page::{PageInProgress, Wanted, version_bytes};
use super::{
    Durability, Engine, EngineStats, LogRecord, MetaRecord, Pinned, StorageError, VersionPage,
    WriteOp,
};
use crate::plants;
use parking_lot::Mutex;
use proto::plant::has_fault;
use proto::ranges::RangeRead;
use proto::request::Versioned;
use proto::{GroupId, Key, KeyRange, Page, Slot, Value};
use std::collections::BTreeMap;
use std::ops::Bound;
use truetime::Timestamp;

/// An in-memory disk.
#[derive(Default)]
pub struct Memory {
    disk: Mutex<Disk>,
    /// Its users hold the lock of `disk`.
    cache: Option<Cache>,
}

/// The stored data.
///
/// Invariants:
/// 1. Undoing `unsynced`, newest first, restores the state of the last sync.
/// 2. The versions of a key are sorted by timestamp, without duplicates; no key has an empty list.
/// 3. Versions are collected only while `unsynced` is empty, because a crash can make hidden
///    versions visible again.
#[derive(Clone, Default)]
struct Disk {
    logs: BTreeMap<GroupId, BTreeMap<Slot, Entry>>,
    meta: Meta,
    live: BTreeMap<GroupId, Tablet>,
    incoming: BTreeMap<GroupId, Tablet>,
    unsynced: Vec<Vec<Undo>>,
    horizon: Timestamp,
    collect_pending: bool,
    stats: EngineStats,
}

/// A log entry, or `None` if it is damaged.
type Entry = Option<Vec<u8>>;
type Meta = BTreeMap<Vec<u8>, Vec<u8>>;
type Tablet = BTreeMap<Key, Versions>;
type Versions = Vec<(Timestamp, Option<Value>)>;

/// An undo record, which restores one item of the disk to its previous state. If the outermost
/// `Option` is `None`, the item did not exist before.
#[derive(Clone)]
enum Undo {
    Log(GroupId, Slot, Option<Entry>),
    LogRemoved(GroupId, BTreeMap<Slot, Entry>),
    Meta(Vec<u8>, Option<Vec<u8>>),
    MetaRemoved(Meta),
    Version(GroupId, Key, Timestamp, Option<Option<Value>>),
    Incoming(GroupId, Key, Timestamp, Option<Option<Value>>),
    IncomingRemoved(GroupId, Option<Tablet>),
    /// The live tablet as it was before an incoming tablet replaced it.
    Installed(GroupId, Option<Tablet>),
    TabletRemoved(GroupId, Option<Tablet>),
    RangeRemoved(GroupId, Tablet),
}

impl Memory {
    /// Creates an empty disk.
    pub fn new() -> Memory {
        Memory::default()
    }

    /// Creates an empty disk with a cache of so many bytes, whose spans have only a few rows (R14).
    #[must_use]
    pub fn with_cache(bytes: usize) -> Memory {
        Memory { cache: Some(Cache::new(Sizes::tiny(bytes))), ..Memory::default() }
    }

    fn empty_cache(&self) {
        self.cache.iter().for_each(|cache| cache.reset(cache.sizes()));
    }

    /// Simulates a power failure. The first `keep` unsynced batches survive and the rest are lost.
    /// Afterwards the engine has the state that a restarted process would find, without incoming
    /// tablets.
    pub fn crash(&self, keep: usize) {
        let mut disk = self.disk.lock();
        while disk.unsynced.len() > keep {
            let batch = disk.unsynced.pop().expect("more than `keep` are left");
            for undo in batch.into_iter().rev() {
                disk.undo(undo);
            }
        }
        disk.incoming.clear();
        self.empty_cache();
        disk.synced();
    }

    /// Corrupts the entry at `slot` until it is rewritten. Returns false if there is no entry.
    pub fn rot_log(&self, group: GroupId, slot: Slot) -> bool {
        let mut disk = self.disk.lock();
        let entry = disk.logs.get_mut(&group).and_then(|log| log.get_mut(&slot));
        entry.map(|entry| *entry = None).is_some()
    }

    /// The slots in a group's log, including damaged ones.
    pub fn log_slots(&self, group: GroupId) -> Vec<Slot> {
        let disk = self.disk.lock();
        disk.logs.get(&group).into_iter().flat_map(|log| log.keys().copied()).collect()
    }

    /// Replaces the disk with an empty one.
    pub fn wipe(&self) {
        *self.disk.lock() = Disk::default();
        self.empty_cache();
    }

    /// Returns a copy of what would survive a power failure.
    pub fn durable_copy(&self) -> Memory {
        let copy = Memory {
            disk: Mutex::new(self.disk.lock().clone()),
            cache: self.cache.as_ref().map(|cache| Cache::new(cache.sizes())),
        };
        copy.crash(0);
        copy
    }

    /// The number of batches that a power failure could lose.
    pub fn unsynced(&self) -> usize {
        self.disk.lock().unsynced.len()
    }
}

impl Engine for Memory {
    fn write(&self, batch: &[WriteOp], durability: Durability) -> Result<(), StorageError> {
        let mut disk = self.disk.lock();
        disk.stats.batches += 1;
        disk.stats.bytes_logged += batch.iter().map(WriteOp::payload_bytes).sum::<u64>();
        let undo = batch.iter().map(|op| disk.apply(op)).collect();
        if let Some(cache) = &self.cache {
            cache.change_tablets(batch);
            cache.written(batch);
        }
        match durability {
            Durability::Buffered => disk.unsynced.push(undo),
            Durability::Synced => {
                disk.stats.syncs += 1;
                disk.synced();
            }
        }
        Ok(())
    }

    fn load(&self, versions: &[WriteOp]) -> Result<(), StorageError> {
        load::load(self, versions, 1)
    }

    fn read_log(&self, group: GroupId, from: Slot) -> Result<Vec<LogRecord>, StorageError> {
        let disk = self.disk.lock();
        let entries = disk.logs.get(&group).into_iter().flat_map(|log| log.range(from..));
        Ok(entries.map(|(slot, bytes)| LogRecord { slot: *slot, bytes: bytes.clone() }).collect())
    }

    fn read_meta(&self, prefix: &[u8]) -> Result<Vec<MetaRecord>, StorageError> {
        Ok(with_prefix(&self.disk.lock().meta, prefix))
    }

    /// Only an engine with a cache has short reads.
    fn get_at_once(
        &self,
        group: GroupId,
        keys: &[Key],
        at: Timestamp,
    ) -> Result<Option<Vec<Option<Versioned>>>, StorageError> {
        self.cache.as_ref().map(|_| self.get_many(group, keys, at)).transpose()
    }

    fn scan_at_once(
        &self,
        group: GroupId,
        read: &RangeRead,
        at: Timestamp,
        max_bytes: usize,
    ) -> Result<Option<Page>, StorageError> {
        self.cache.as_ref().map(|_| self.scan_ranges(group, read, at, max_bytes)).transpose()
    }

    fn get(
        &self,
        group: GroupId,
        key: &[u8],
        at: Timestamp,
    ) -> Result<Option<Versioned>, StorageError> {
        let disk = self.disk.lock();
        disk.check_horizon(at)?;
        let versions = disk.live.get(&group).and_then(|tablet| tablet.get(key));
        let found = || versions.and_then(|versions| visible(versions, at));
        let Some(cache) = &self.cache else { return Ok(found()) };
        let stored = |_: &[&[u8]]| {
            Ok(vec![(found(), versions.is_some_and(|versions| !has_newer(versions, at)))])
        };
        cache.get((group, at), &[key], stored).map(|mut values| values.pop().flatten())
    }

    fn scan(
        &self,
        group: GroupId,
        range: &KeyRange,
        at: Timestamp,
        max_rows: usize,
        max_bytes: usize,
    ) -> Result<Page, StorageError> {
        let disk = self.disk.lock();
        disk.check_horizon(at)?;
        if let Some(cache) = &self.cache {
            return Ok(cached::scan(
                cache,
                &disk,
                (group, at),
                &one_range(range, max_rows),
                max_bytes,
            ));
        }
        let rows = disk.live.get(&group).into_iter().flat_map(|tablet| rows(tablet, range));
        Ok(fill(rows, at, max_rows, max_bytes))
    }

    fn scan_backward(
        &self,
        group: GroupId,
        range: &KeyRange,
        at: Timestamp,
        max_rows: usize,
        max_bytes: usize,
    ) -> Result<Page, StorageError> {
        let disk = self.disk.lock();
        disk.check_horizon(at)?;
        if let Some(cache) =
            self.cache.as_ref().filter(|_| !has_fault(plants::BACKWARD_RESUME_INCLUSIVE))
        {
            let read = RangeRead { is_backward: true, ..one_range(range, max_rows) };
            return Ok(cached::scan(cache, &disk, (group, at), &read, max_bytes));
        }
        let rows = disk.live.get(&group).into_iter().flat_map(|tablet| rows(tablet, range).rev());
        let mut page = fill(rows, at, max_rows, max_bytes);
        if page.resume.is_some() && !has_fault(plants::BACKWARD_RESUME_INCLUSIVE) {
            page.resume = page.rows.last().map(|last| Key::copy_from_slice(last.key));
        }
        Ok(page)
    }

    fn history(
        &self,
        group: GroupId,
        range: &KeyRange,
        window: (Timestamp, Timestamp),
        resume: Option<&(Key, Timestamp)>,
        max_bytes: usize,
    ) -> Result<VersionPage, StorageError> {
        let disk = self.disk.lock();
        let wanted = Wanted::new(range, window, resume);
        wanted.check(disk.horizon)?;
        Ok(read_versions(disk.live.get(&group), wanted, disk.horizon, max_bytes))
    }

    fn range_bytes(&self, group: GroupId, range: &KeyRange) -> u64 {
        let disk = self.disk.lock();
        let rows = disk.live.get(&group).into_iter().flat_map(|tablet| rows(tablet, range));
        let versions = rows.flat_map(|(key, versions)| {
            versions.iter().map(|(_, value)| version_bytes(key, value.as_ref()))
        });
        versions.sum::<usize>() as u64
    }

    fn keep_history_from(&self, horizon: Timestamp) -> Result<(), StorageError> {
        let mut disk = self.disk.lock();
        if horizon > disk.horizon {
            disk.horizon = horizon;
            disk.collect_pending = true;
            if disk.unsynced.is_empty() {
                disk.collect();
            }
        }
        Ok(())
    }

    fn horizon(&self) -> Timestamp {
        self.disk.lock().horizon
    }

    fn pin(&self) -> Result<Box<dyn Pinned>, StorageError> {
        let disk = self.disk.lock();
        let meta = disk.meta.clone();
        let tablets = disk.live.clone();
        Ok(Box::new(View { meta, tablets, horizon: disk.horizon }))
    }

    fn cache_stats(&self) -> CacheStats {
        self.cache.as_ref().map(Cache::stats).unwrap_or_default()
    }

    fn stats(&self) -> EngineStats {
        self.disk.lock().stats
    }
}

impl Ingests for Memory {
    fn first_stored(&self, group: GroupId, from: &Key) -> Result<Option<Key>, StorageError> {
        let disk = self.disk.lock();
        let next = disk.live.get(&group).and_then(|tablet| tablet.range(from.clone()..).next());
        Ok(next.map(|(key, _)| key.clone()))
    }

    /// Refuses about every third run, as RocksDB does during a compaction.
    fn ingest(&self, run: &[WriteOp]) -> Result<bool, StorageError> {
        if self.stats().batches.is_multiple_of(3) {
            return Ok(false);
        }
        self.write(run, Durability::Synced).map(|()| true)
    }
}

/// A copy of the disk, as returned by [`Engine::pin`].
struct View {
    meta: Meta,
    tablets: BTreeMap<GroupId, Tablet>,
    horizon: Timestamp,
}

impl Pinned for View {
    fn read_meta(&self, prefix: &[u8]) -> Result<Vec<MetaRecord>, StorageError> {
        Ok(with_prefix(&self.meta, prefix))
    }

    fn read_versions(
        &self,
        group: GroupId,
        after: Option<&(Key, Timestamp)>,
        max_bytes: usize,
    ) -> Result<VersionPage, StorageError> {
        let wanted = Wanted::new(&KeyRange::all(), (Timestamp::MIN, Timestamp::MAX), after);
        Ok(read_versions(self.tablets.get(&group), wanted, self.horizon, max_bytes))
    }

    fn horizon(&self) -> Timestamp {
        self.horizon
    }
}

/// The keys in a range with their versions, in key order.
fn rows<'a>(
    tablet: &'a Tablet,
    range: &KeyRange,
) -> impl DoubleEndedIterator<Item = (&'a Key, &'a Versions)> + use<'a> {
    let end = if range.end.is_empty() {
        Bound::Unbounded
    } else {
        // `BTreeMap::range` panics if the end is before the start.
        Bound::Excluded(range.end.clone().max(range.start.clone()))
    };
    tablet.range((Bound::Included(range.start.clone()), end))
}

/// Fills a page with the rows that are visible at `at`. `resume` is the key of the next row.
fn fill<'a>(
    rows: impl Iterator<Item = (&'a Key, &'a Versions)>,
    at: Timestamp,
    max_rows: usize,
    max_bytes: usize,
) -> Page {
    let mut page = Page::default();
    for (key, versions) in rows {
        let Some((written, value)) = visible(versions, at) else { continue };
        if !page.rows.is_empty() && (page.rows.len() >= max_rows || page.rows.bytes() >= max_bytes)
        {
            page.resume = Some(key.clone());
            break;
        }
        page.rows.push(key, &value, written);
    }
    page
}

fn read_versions(
    tablet: Option<&Tablet>,
    wanted: Wanted,
    horizon: Timestamp,
    max_bytes: usize,
) -> VersionPage {
    let range = wanted.range.clone();
    let mut page = PageInProgress::new(wanted, horizon, max_bytes);
    for (key, versions) in tablet.into_iter().flat_map(|tablet| rows(tablet, &range)) {
        let newer = versions.partition_point(|(written, _)| *written <= horizon);
        let (old, newer) = versions.split_at(newer);
        let at_horizon = old.last().and_then(|(at, value)| Some((*at, value.as_ref()?)));
        if !page.push_key(key, at_horizon, newer.iter().map(|(at, value)| (*at, value.as_ref()))) {
            return page.more();
        }
    }
    page.end()
}

fn with_prefix(meta: &Meta, prefix: &[u8]) -> Vec<MetaRecord> {
    let from = meta.range::<[u8], _>((Bound::Included(prefix), Bound::Unbounded));
    let records = from.take_while(|(key, _)| key.starts_with(prefix));
    records.map(|(key, value)| (key.clone(), value.clone())).collect()
}

/// The error for a read below the horizon (R5).
pub(super) fn below_horizon(at: Timestamp, horizon: Timestamp) -> StorageError {
    StorageError::Collected { after: Timestamp::MIN, upto: at, horizon }
}

fn has_newer(versions: &Versions, at: Timestamp) -> bool {
    versions.last().is_some_and(|(newest, _)| *newest > at)
}

/// The newest version at or below a timestamp, unless it is a deletion.
fn visible(versions: &Versions, at: Timestamp) -> Option<Versioned> {
    let newer = versions.partition_point(|(written, _)| *written <= at);
    let (written, value) = versions.get(newer.checked_sub(1)?)?;
    Some((*written, value.clone()?))
}

impl Disk {
    fn check_horizon(&self, at: Timestamp) -> Result<(), StorageError> {
        if at < self.horizon { Err(below_horizon(at, self.horizon)) } else { Ok(()) }
    }

    /// Marks all earlier writes as synced.
    fn synced(&mut self) {
        self.unsynced.clear();
        if self.collect_pending {
            self.collect();
        }
    }

    fn put_log(&mut self, group: GroupId, slot: Slot, bytes: Vec<u8>) -> Undo {
        let old = self.logs.entry(group).or_default().insert(slot, Some(bytes));
        Undo::Log(group, slot, old)
    }

    fn apply(&mut self, op: &WriteOp) -> Undo {
        match op {
            WriteOp::PutLog { group, slot, bytes } => self.put_log(*group, *slot, bytes.clone()),
            WriteOp::PutLongLog { group, slot, head, command } => {
                self.put_log(*group, *slot, [&head[..], command].concat())
            }
            WriteOp::TruncateLog { group, upto } => {
                let log = self.logs.entry(*group).or_default();
                let mut rest = log.split_off(upto);
                let last = rest.remove_entry(upto);
                let mut removed = std::mem::replace(log, rest);
                removed.extend(last);
                Undo::LogRemoved(*group, removed)
            }
            WriteOp::CutLogTail { group, after } => {
                let log = self.logs.entry(*group).or_default();
                let mut removed = log.split_off(after);
                log.extend(removed.remove_entry(after));
                Undo::LogRemoved(*group, removed)
            }
            WriteOp::PutMeta { key, value } => {
                Undo::Meta(key.clone(), self.meta.insert(key.clone(), value.clone()))
            }
            WriteOp::DeleteMeta { key } => Undo::Meta(key.clone(), self.meta.remove(key)),
            WriteOp::PutVersion { group, key, at, value } => {
                let tablet = self.live.entry(*group).or_default();
                let old = set_version(tablet, key, *at, Some(value.clone()));
                Undo::Version(*group, key.clone(), *at, old)
            }
            WriteOp::DropMeta { prefix } => {
                let removed = with_prefix(&self.meta, prefix);
                for (key, _) in &removed {
                    self.meta.remove(key);
                }
                Undo::MetaRemoved(removed.into_iter().collect())
            }
            WriteOp::StageVersion { group, key, at, value } => {
                let tablet = self.incoming.entry(*group).or_default();
                let old = set_version(tablet, key, *at, Some(value.clone()));
                Undo::Incoming(*group, key.clone(), *at, old)
            }
            WriteOp::DropStage { group } => {
                Undo::IncomingRemoved(*group, self.incoming.remove(group))
            }
            WriteOp::InstallStage { group } => {
                let new = self.incoming.remove(group).unwrap_or_default();
                Undo::Installed(*group, self.live.insert(*group, new))
            }
            WriteOp::DropTablet { group } => Undo::TabletRemoved(*group, self.live.remove(group)),
            WriteOp::DropRange { group, range } => {
                let tablet = self.live.entry(*group).or_default();
                let keys: Vec<Key> = rows(tablet, range).map(|(key, _)| key.clone()).collect();
                let removed = keys.iter().filter_map(|key| tablet.remove_entry(key));
                Undo::RangeRemoved(*group, removed.collect())
            }
        }
    }

    fn undo(&mut self, undo: Undo) {
        match undo {
            Undo::Log(group, slot, old) => {
                let log = self.logs.entry(group).or_default();
                match old {
                    Some(bytes) => log.insert(slot, bytes),
                    None => log.remove(&slot),
                };
            }
            Undo::LogRemoved(group, removed) => self.logs.entry(group).or_default().extend(removed),
            Undo::Meta(key, Some(old)) => {
                self.meta.insert(key, old);
            }
            Undo::Meta(key, None) => {
                self.meta.remove(&key);
            }
            Undo::MetaRemoved(removed) => self.meta.extend(removed),
            Undo::Version(group, key, at, old) => {
                set_version(self.live.entry(group).or_default(), &key, at, old);
            }
            Undo::Incoming(group, key, at, old) => {
                set_version(self.incoming.entry(group).or_default(), &key, at, old);
            }
            Undo::IncomingRemoved(group, old) => put_back(&mut self.incoming, group, old),
            Undo::Installed(group, old) => {
                let installed = self.live.remove(&group);
                put_back(&mut self.incoming, group, installed);
                put_back(&mut self.live, group, old);
            }
            Undo::TabletRemoved(group, old) => put_back(&mut self.live, group, old),
            Undo::RangeRemoved(group, removed) => {
                self.live.entry(group).or_default().extend(removed);
            }
        }
    }

    /// Removes the versions that no read at or above the horizon can see.
    fn collect(&mut self) {
        assert!(self.unsynced.is_empty(), "invariant 3");
        self.collect_pending = false;
        let horizon = self.horizon;
        for tablet in self.live.values_mut() {
            tablet.retain(|_, versions| {
                let hidden =
                    versions.partition_point(|(written, _)| *written <= horizon).saturating_sub(1);
                versions.drain(..hidden);
                // A deletion is needed only to hide older versions.
                if versions
                    .first()
                    .is_some_and(|(written, value)| *written <= horizon && value.is_none())
                {
                    versions.remove(0);
                }
                !versions.is_empty()
            });
        }
    }
}

/// Sets the version of a key at a timestamp, or removes it if `None` is given. Returns the previous
/// version.
fn set_version(
    tablet: &mut Tablet,
    key: &Key,
    at: Timestamp,
    version: Option<Option<Value>>,
) -> Option<Option<Value>> {
    let versions = tablet.entry(key.clone()).or_default();
    let index = versions.binary_search_by_key(&at, |(written, _)| *written);
    match (index, version) {
        (Ok(index), Some(value)) => Some(std::mem::replace(&mut versions[index].1, value)),
        (Err(index), Some(value)) => {
            versions.insert(index, (at, value));
            None
        }
        (Ok(index), None) => {
            let old = versions.remove(index).1;
            if versions.is_empty() {
                tablet.remove(key);
            }
            Some(old)
        }
        (Err(_), None) => unreachable!("only existing versions are undone"),
    }
}

fn put_back(tablets: &mut BTreeMap<GroupId, Tablet>, group: GroupId, old: Option<Tablet>) {
    match old {
        Some(tablet) => tablets.insert(group, tablet),
        None => tablets.remove(&group),
    };
}

#[cfg(test)]
mod tests;
