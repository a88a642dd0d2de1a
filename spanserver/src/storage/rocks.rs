//! The RocksDB-backed [`Engine`].
//!
//! Five column families share one write-ahead log:
//!
//! | family     | key                        | value                          |
//! |------------|----------------------------|--------------------------------|
//! | `log`      | group (u32), slot (u64)    | checksum, entry                |
//! | `meta`     | the record's key           | checksum, record               |
//! | `tablets`  | group (u32)                | checksum, the live and the incoming generations of its tablet |
//! | `default`  | see [`log_starts`], [`heal`] | the first slot of each log, and the live family of logs |
//! | `versions` | group (u32), generation (u32), key, *timestamp* | timestamp (u64), row; a deletion is RocksDB's own |
//!
//! Numbers are big-endian, so that keys sort numerically. Each new tablet of a group has a new
//! *generation*, a number that distinguishes its keys from those of earlier tablets ([`keys`]). A
//! key's timestamp is a RocksDB *user-defined timestamp*: a read at a timestamp sees one version of
//! each key, and compaction removes versions below the horizon
//! (`docs/internals/decisions/0002-user-defined-timestamps.md`). Compaction also sets the timestamp
//! of the oldest version that it keeps to zero. That is why the value starts with the row's commit
//! timestamp.
//!
//! ## How it fulfils the contract
//! - *Atomicity* (1): one `WriteBatch` is one record of the write-ahead log.
//! - *Order* (2): there is one write-ahead log. Before RocksDB flushes one family's memory table,
//!   it syncs the older parts of that log. So if the flushed file survives a crash, all earlier
//!   writes to the other families survive too.
//! - *Durability* (3): `sync` also syncs all older parts of the log. Batches without a sync wait in
//!   memory for the next one, and share its system call.
//! - *No acknowledged write is lost silently*: when the database is opened, the write-ahead log is
//!   replayed in the strictest mode. If that finds damage, [`torn_tail`] decides whether it lies in
//!   the unsynced writes before a power failure. Such writes were never acknowledged and are
//!   dropped. Other damage is a [`StorageError::Corruption`], and the folder is not opened.
//!   [`torn_tail`] also detects the one kind of damage that RocksDB ignores in this mode.
//!   [`mark`] detects a log that is missing, or has lost its end.
//! - *Damage in `log` is repaired*: the other replicas have the same entries. Reads skip the damage
//!   ([`log`]), and opening the database moves all logs to a new family without damaged blocks
//!   ([`heal`]). That family's name alternates between `log` and `log2`.
//! - *Damage in `versions` is recorded*, until other replicas have replaced the tablets ([`damage`]).
//! - *Tablets are replaced atomically*: by updating the record in `tablets` ([`tablets`]). A read
//!   holds a shared lock on that record while it creates its cursor, or the snapshot that its
//!   cursors share. A scan checks for a change afterwards. A change needs the exclusive lock. After the change, no new read needs the old
//!   tablet's keys, and they may be removed. A dropped range is handled in the same way: it becomes
//!   an empty part of the tablet, and later versions in that range get a new generation
//!   ([`parts`]).
//!
//! The checksums in `log` and `meta` cover both key and value. Every read verifies them, because an
//! acceptor must remember exactly what it promised. `versions` relies on RocksDB's own checksums,
//! because an additional checksum would have to be computed for each row of each scan.

mod batch;
mod damage;
mod garbage;
mod heal;
mod ingest;
mod keys;
mod log;
mod log_starts;
mod mark;
mod open;
mod options;
mod parts;
mod pin;
mod points;
mod reach;
mod room;
mod scan;
mod size;
mod space;
mod tablets;
mod torn_tail;
mod verify;
mod versions;
mod walk;
mod written;
mod zeros;

use self::batch::Batch;
use self::damage::Damaged;
use self::garbage::{Condemned, Garbage};
use self::keys::{bounds, timestamp, unseal};
use self::log_starts::LogStarts;
use self::mark::Mark;
use self::open::existing_families;
use self::parts::Part;
use self::pin::{PinCount, View};
use self::points::Kept;
use self::reach::{Reach, if_reached, reached};
use self::scan::Scan;
use self::space::Space;
use self::tablets::Tablets;
use self::written::Written;
use self::zeros::Zeros;
use super::cache::{Cache, CacheLimits, CacheStats, Sizes};
use super::memory::below_horizon;
use super::order::Order;
use super::page::{PageInProgress, Wanted};
use super::{
    Damage, Durability, Engine, EngineStats, LogRecord, MetaRecord, Pinned, Reopener, StorageError,
    VersionPage, WriteOp,
};
use super::{cut, load, one_range};
use parking_lot::{Mutex, RwLock};
use proto::keys::prefix_end;
use proto::ranges::RangeRead;
use proto::request::Versioned;
use proto::{GroupId, Key, KeyRange, Page, Slot};
use rocksdb::statistics::Ticker;
use rocksdb::{
    ColumnFamily, DBRawIteratorWithThreadMode, DBWithThreadMode, Options, ReadOptions,
    SingleThreaded, WriteBatch,
};
use std::borrow::Cow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use truetime::Timestamp;

/// The database. Its column families are fixed when it is opened, so looking up a family needs no
/// lock.
type Db = DBWithThreadMode<SingleThreaded>;
type Cursor<'a> = DBRawIteratorWithThreadMode<'a, Db>;

/// The two possible names of the log column family. Only one of the two families exists, except
/// during a repair (`heal`).
const LOGS: [&str; 2] = ["log", "log2"];
const META: &str = "meta";
const TABLETS: &str = "tablets";
const VERSIONS: &str = "versions";

/// The advice shown to the user when damage cannot be repaired locally.
const ADVICE: &str = "keep this folder; if a majority of the replicas is healthy, replace the node \
                      (`meridian admin replace-node`), otherwise run `meridian salvage` or restore \
                      a backup";

/// An open data folder.
///
/// Invariants:
/// 1. `horizon` (microseconds) never decreases, and RocksDB's `full_history_ts_low` is never above
///    it. RocksDB's value lags while `raising` is locked. It also lags if `horizon` is raised while
///    a view is pinned, until `keep_history_from` is called without pinned views. Reads between the
///    two values are refused, although RocksDB could still serve them.
/// 2. `tablets` mirrors the `tablets` family, except while it is locked for writing.
pub struct Rocks {
    db: Arc<Db>,
    /// The options with which the database was opened. They are kept because RocksDB's statistics
    /// are read through them.
    options: Options,
    blocks: rocksdb::Cache,
    rows: Cache,
    cache_limits: Mutex<CacheLimits>,
    path: PathBuf,
    log_starts: Mutex<LogStarts>,
    tablets: RwLock<Tablets>,
    garbage: Mutex<Garbage>,
    condemned: Condemned,
    /// The cursor for reads of keys from memory. A read that finds it locked creates its own.
    kept: Mutex<Option<Kept>>,
    space: Mutex<Space>,
    mode: Mutex<room::Mode>,
    zeros: Mutex<Zeros>,
    written: Mutex<Written>,
    damaged: Mutex<Damaged>,
    /// Whether damage was found in a file of the log since the opening, which repairs it.
    has_damaged_log: AtomicBool,
    /// The options of a file for [`ingest`]. They are locked while one is written.
    ingesting: Mutex<Options>,
    horizon: AtomicU64,
    /// The last horizon passed to RocksDB.
    raising: Mutex<Timestamp>,
    pins: Arc<AtomicUsize>,
    /// The last sequence number that a finished sync has covered (P12).
    synced: AtomicU64,
    /// The last sequence number at the opening.
    recovered: u64,
    /// The last mark that was written (Y1).
    mark: Mutex<Mark>,
    syncs: AtomicU64,
    batches: AtomicU64,
    bytes_logged: AtomicU64,
    /// The part of `bytes_logged` that went into files without the write-ahead log.
    bytes_ingested: AtomicU64,
}

impl Rocks {
    /// Runs a read at a timestamp that is not below the horizon, before the read and after it (R5).
    /// If the horizon passes it meanwhile, a cursor may miss versions, or RocksDB may refuse it.
    fn read_at<T>(
        &self,
        at: Timestamp,
        read: impl FnOnce() -> Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        let check = || match self.horizon() {
            horizon if at < horizon => Err(below_horizon(at, horizon)),
            _ => Ok(()),
        };
        check()?;
        let found = read();
        check().and(found)
    }

    /// Cursors over the versions of a range, one for each part, in ascending order. All cursors see the
    /// state of the database at the time of the call.
    fn cursors(
        &self,
        group: GroupId,
        range: &KeyRange,
        choose: impl Fn(&mut ReadOptions),
    ) -> impl Iterator<Item = Cursor<'_>> {
        let tablets = self.tablets.read();
        let mut parts = tablets.parts(group, range).into_iter();
        // A single cursor has its own view of the data. Multiple cursors need a shared snapshot.
        let snapshot = (parts.len() > 1).then(|| self.db.snapshot());
        let open = move |part: Part| {
            let mut options = part.bounds();
            choose(&mut options);
            if let Some(snapshot) = &snapshot {
                options.set_snapshot(snapshot);
            }
            self.db.raw_iterator_cf_opt(family(&self.db, VERSIONS), options)
        };
        let first = parts.next().map(&open);
        drop(tablets);
        first.into_iter().chain(parts.map(open))
    }

    /// Writes a batch that changes the tablets. No read can begin during the write.
    fn write_tablets(&self, ops: &[WriteOp], durability: Durability) -> Result<(), StorageError> {
        let mut tablets = self.tablets.write();
        let (batch, changed) = self.batch(&tablets, ops);
        let mut changed = changed.into_owned();
        self.rows.change_tablets(ops);
        self.write_batch(batch, ops)?;
        self.rows.written(ops);
        self.make_durable(durability)?;
        let dropped = changed.take_dropped();
        *tablets = changed;
        drop(tablets);
        self.garbage.lock().add(dropped);
        Ok(())
    }

    fn batch<'a>(
        &'a self,
        tablets: &'a Tablets,
        ops: &[WriteOp],
    ) -> (WriteBatch, Cow<'a, Tablets>) {
        Batch::of(&self.db, tablets, ops, self.synced.load(Ordering::Acquire))
    }

    fn write_batch(&self, mut batch: WriteBatch, ops: &[WriteOp]) -> Result<(), StorageError> {
        self.written.lock().note(ops);
        self.log_starts.lock().note(ops, &mut batch);
        self.zeros.lock().written(batch.size_in_bytes());
        self.db.write(batch).map_err(|error| self.refused(storage_error(error)))
    }

    /// Syncs the write-ahead log, if a write asks for that. A sync inside the write would block
    /// RocksDB's writer queue, so the shards would wait for the disk whenever they apply an entry.
    fn make_durable(&self, durability: Durability) -> Result<(), StorageError> {
        if durability == Durability::Synced {
            if self.zeros.lock().are_due() {
                zeros::top_up(&self.path).map_err(|error| world(&self.path, &error))?;
            }
            let written = self.db.latest_sequence_number();
            self.db.flush_wal(true).map_err(|error| self.refused(storage_error(error)))?;
            self.synced.fetch_max(written, Ordering::AcqRel);
        }
        Ok(())
    }

    /// Adds advice to a write error caused by corruption. Once a compaction has found damage,
    /// RocksDB fails all writes.
    fn refused(&self, error: StorageError) -> StorageError {
        let file = damage::file_of(&self.db, &error);
        let StorageError::Corruption(words) = error else { return error };
        match file.as_ref().map(|file| &file.column_family_name[..]) {
            Some(name) if LOGS.contains(&name) => StorageError::Corruption(format!(
                "{words}, a file of the log: restart the process to repair the log"
            )),
            Some(name) => beyond_repair(format!("{words}, a file of {name}")),
            None => beyond_repair(words),
        }
    }

    /// Whether a file of `versions` is damaged. Nothing may then compact that family.
    fn is_damaged(&self) -> bool {
        !self.damaged.lock().is_empty()
    }

    /// Reads the changes of a range at the keys that were written, if these are known.
    fn written_history(
        &self,
        group: GroupId,
        page: PageInProgress,
    ) -> Option<Result<VersionPage, StorageError>> {
        let ((after, upto), mut rest) = (page.wanted.window, page.wanted.range.clone());
        let is_complete = || after > Timestamp::MIN && self.written.lock().is_complete(after);
        if !is_complete() {
            return None;
        }
        let keys = std::iter::from_fn(|| self.written.lock().next(group, &mut rest, (after, upto)));
        let cursors = keys.flat_map(|key| {
            let window = |options: &mut _| versions::find_all(options, after, upto);
            self.cursors(group, &key, window).collect::<Vec<_>>()
        });
        let page = versions::read(group, cursors, page);
        is_complete().then_some(page)
    }
}

impl Drop for Rocks {
    fn drop(&mut self) {
        super::mark_syncs(self);
    }
}

impl Engine for Rocks {
    fn write(&self, ops: &[WriteOp], durability: Durability) -> Result<(), StorageError> {
        let tablets = self.tablets.read();
        match self.batch(&tablets, ops) {
            (batch, Cow::Borrowed(_)) => {
                self.write_batch(batch, ops)?;
                self.rows.written(ops);
                drop(tablets);
                self.make_durable(durability)?;
            }
            // The batch changes the tablets, which needs the exclusive lock. `write_tablets` builds
            // the batch again, because the tablets may change before it gets that lock.
            (_, Cow::Owned(_)) => {
                drop(tablets);
                self.write_tablets(ops, durability)?;
            }
        }
        let bytes = ops.iter().map(WriteOp::payload_bytes).sum();
        self.bytes_logged.fetch_add(bytes, Ordering::Relaxed);
        self.batches.fetch_add(1, Ordering::Relaxed);
        if durability == Durability::Synced {
            self.syncs.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }

    fn note_syncs(&self) -> Result<(), StorageError> {
        let batch = self.batch(&self.tablets.read(), &[]).0;
        self.write_batch(batch, &[])?;
        self.db.flush_wal(false).map_err(|error| self.refused(storage_error(error)))
    }

    fn mark_syncs(&self) -> Result<(), StorageError> {
        self.mark.lock().advance(&self.path, self.synced.load(Ordering::Acquire))
    }

    fn load(&self, versions: &[WriteOp]) -> Result<(), StorageError> {
        if self.is_damaged() {
            return self.write(versions, Durability::Buffered); // a load reads the stored keys
        }
        load::load(self, versions, ingest::RUN_BYTES)
    }

    fn synced(&self) -> u64 {
        self.synced.load(Ordering::Acquire).max(self.recovered)
    }

    fn note_damage(&self, error: &StorageError) -> bool {
        let Some(file) = damage::file_of(&self.db, error) else { return false };
        if LOGS.contains(&&file.column_family_name[..]) {
            self.has_damaged_log.store(true, Ordering::Relaxed);
            return true;
        }
        let (VERSIONS, Ok(groups)) = (&file.column_family_name[..], crate::hosted(self)) else {
            return false;
        };
        let tablets = self.tablets.read();
        let mut damaged = self.damaged.lock();
        if !damaged.add(&file, &groups, &tablets) {
            return true;
        }
        tracing::error!(file = &file.name[1..], "a file of rows is damaged");
        let is_noted = damaged.write(&self.path).is_ok();
        drop((damaged, tablets));
        self.mind_room(0);
        is_noted
    }

    fn damage(&self) -> Damage {
        let tablets = self.tablets.read();
        let mut damage = self.damaged.lock().report(&tablets);
        damage.is_removable |= self.has_damaged_log.load(Ordering::Relaxed);
        damage
    }

    fn reopener(&self) -> Option<Reopener> {
        let (path, limits) = (self.path.clone(), *self.cache_limits.lock());
        Some(Box::new(move || {
            Ok(Arc::new(Rocks::open(&path).inspect(|new| new.limit_caches(limits))?))
        }))
    }

    fn limit_caches(&self, limits: CacheLimits) {
        *self.cache_limits.lock() = limits;
        self.blocks.clone().set_capacity(limits.blocks);
        self.rows.reset(Sizes::real(limits.rows));
    }

    fn cache_stats(&self) -> CacheStats {
        self.rows.stats()
    }

    fn verify(&self, from: &[u8], bytes: usize) -> Result<Option<Vec<u8>>, StorageError> {
        if from.is_empty() {
            // A cached block would hide the damage of its copy in the file.
            [0, self.cache_limits.lock().blocks]
                .into_iter()
                .for_each(|bytes| self.blocks.clone().set_capacity(bytes));
        }
        verify::step(&self.db, from, bytes)
    }

    fn follow_writes(&self, now: Timestamp) {
        self.written.lock().follow(now);
    }

    fn read_log(&self, group: GroupId, from: Slot) -> Result<Vec<LogRecord>, StorageError> {
        log::read(&self.db, group, from)
    }

    fn read_meta(&self, prefix: &[u8]) -> Result<Vec<MetaRecord>, StorageError> {
        read_meta(&self.db, bounds(prefix, &prefix_end(prefix)), prefix)
    }

    fn get(
        &self,
        group: GroupId,
        key: &[u8],
        at: Timestamp,
    ) -> Result<Option<Versioned>, StorageError> {
        Ok(self.read_at(at, || reached(self.find(group, &[key], at, Reach::Disk)))?.pop().flatten())
    }

    fn get_many(
        &self,
        group: GroupId,
        keys: &[Key],
        at: Timestamp,
    ) -> Result<Vec<Option<Versioned>>, StorageError> {
        self.read_at(at, || reached(self.find(group, keys, at, Reach::Disk)))
    }

    fn get_at_once(
        &self,
        group: GroupId,
        keys: &[Key],
        at: Timestamp,
    ) -> Result<Option<Vec<Option<Versioned>>>, StorageError> {
        self.read_at(at, || if_reached(self.find(group, keys, at, Reach::Memory)))
    }

    fn rest(&self) {
        self.kept.lock().take();
    }

    fn scan(
        &self,
        group: GroupId,
        range: &KeyRange,
        at: Timestamp,
        max_rows: usize,
        max_bytes: usize,
    ) -> Result<Page, StorageError> {
        self.scan_ranges(group, &one_range(range, max_rows), at, max_bytes)
    }

    fn scan_backward(
        &self,
        group: GroupId,
        range: &KeyRange,
        at: Timestamp,
        max_rows: usize,
        max_bytes: usize,
    ) -> Result<Page, StorageError> {
        let read = RangeRead { is_backward: true, ..one_range(range, max_rows) };
        self.scan_ranges(group, &read, at, max_bytes)
    }

    fn scan_ranges(
        &self,
        group: GroupId,
        read: &RangeRead,
        at: Timestamp,
        max_bytes: usize,
    ) -> Result<Page, StorageError> {
        let scan = Scan { rocks: self, group, read, at, max_bytes, reach: Reach::Disk };
        self.read_at(at, || reached(scan.run()))
    }

    fn scan_at_once(
        &self,
        group: GroupId,
        read: &RangeRead,
        at: Timestamp,
        max_bytes: usize,
    ) -> Result<Option<Page>, StorageError> {
        let scan = Scan { rocks: self, group, read, at, max_bytes, reach: Reach::Memory };
        self.read_at(at, || if_reached(scan.run()))
    }

    fn history(
        &self,
        group: GroupId,
        range: &KeyRange,
        window: (Timestamp, Timestamp),
        resume: Option<&(Key, Timestamp)>,
        max_bytes: usize,
    ) -> Result<VersionPage, StorageError> {
        let wanted = Wanted::new(range, window, resume);
        wanted.check(self.horizon())?;
        let page = PageInProgress::new(wanted.clone(), self.horizon(), max_bytes);
        if let Some(page) = self.written_history(group, page) {
            return wanted.check(self.horizon()).and(page);
        }
        let cursors = self.cursors(group, &wanted.range, |options| {
            versions::find_all(options, window.0, window.1)
        });
        // Read the horizon only after the first cursor exists. This guarantees that no version
        // above this horizon was collected before the cursor was created.
        let page = PageInProgress::new(wanted.clone(), self.horizon(), max_bytes);
        let page = versions::read(group, cursors, page);
        // Check the horizon before returning a RocksDB error, because raising the horizon may have
        // caused it.
        wanted.check(self.horizon())?;
        page
    }

    fn range_bytes(&self, group: GroupId, range: &KeyRange) -> u64 {
        let tablets = self.tablets.read();
        let parts = tablets.parts(group, range);
        drop(tablets);
        size::of(&self.db, &parts)
    }

    fn key_behind(&self, group: GroupId, range: &KeyRange, bytes: u64, error: u64) -> Option<Key> {
        let parts = |range: &KeyRange| self.tablets.read().parts(group, range);
        let in_memory = size::InMemory::of(&self.db, &parts(range));
        cut::key_behind(range, bytes, error, |part| {
            let parts = parts(part);
            size::in_files(&self.db, &parts) + in_memory.bytes(&parts)
        })
    }

    fn cuts(&self, group: GroupId, range: &KeyRange, parts: usize) -> Vec<Key> {
        cut::keys(range, parts, |part| {
            let parts = self.tablets.read().parts(group, part);
            size::in_files(&self.db, &parts)
        })
    }

    fn delays_writes(&self) -> bool {
        let is_set = |name: &str| self.db.property_int_value(name).ok().flatten() > Some(0);
        is_set("rocksdb.actual-delayed-write-rate") || is_set("rocksdb.is-write-stopped")
    }

    fn unflushed_bytes(&self) -> u64 {
        let size =
            |of| self.db.property_int_value_cf(of, "rocksdb.cur-size-all-mem-tables").ok()?;
        let large = [log_family(&self.db), family(&self.db, META), family(&self.db, VERSIONS)];
        large.into_iter().filter_map(size).sum()
    }

    fn mind_room(&self, owed: u64) {
        // It fails if the disk is full, or if a compaction has stopped all writes.
        if let Err(error) = self.fit_compactions(room::free_bytes(&self.path).saturating_sub(owed))
        {
            tracing::warn!(%error, "cannot record the options of compactions");
        }
    }

    fn sweep(&self) -> Result<bool, StorageError> {
        if self.is_damaged() { Ok(false) } else { self.sweep_step() }
    }

    fn keep_history_from(&self, horizon: Timestamp) -> Result<(), StorageError> {
        let mut told = self.raising.lock();
        let horizon = horizon.max(self.horizon());
        self.horizon.store(horizon.micros(), Ordering::Release);
        // Compaction removes versions below `full_history_ts_low` regardless of snapshots, so do
        // not raise that value while there are pinned views.
        if horizon > *told && self.pins.load(Ordering::Acquire) == 0 {
            self.db
                .increase_full_history_ts_low(family(&self.db, VERSIONS), timestamp(horizon))
                .map_err(storage_error)?;
            *told = horizon;
        }
        Ok(())
    }

    fn note_deletions(&self, newest_write: Timestamp) -> Result<(), StorageError> {
        self.written.lock().tidy();
        self.rows.cool();
        self.garbage.lock().begin_round();
        self.space.lock().note(&self.db, newest_write)
    }

    fn reclaim(&self) -> Result<bool, StorageError> {
        if self.is_damaged() {
            return Ok(false);
        }
        // Compaction follows RocksDB's horizon, which lags while a view is pinned.
        let horizon = *self.raising.lock();
        self.space.lock().step(&self.db, horizon)
    }

    fn compact_from(&self, from: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        if self.is_damaged() {
            let words = "a damaged file prevents compaction; `meridian admin status` has more";
            return Err(StorageError::Corruption(words.into()));
        }
        // A kept cursor would keep the replaced files on disk.
        let mut kept = self.kept.lock();
        kept.take();
        self.weigh_condemned(None);
        self.space.lock().compact_from(&self.db, from)
    }

    fn horizon(&self) -> Timestamp {
        Timestamp::from_micros(self.horizon.load(Ordering::Acquire))
    }

    fn pin(&self) -> Result<Box<dyn Pinned>, StorageError> {
        let _told = self.raising.lock();
        let pin = PinCount::one_more(&self.pins);
        Ok(Box::new(View::of(Arc::clone(&self.db), self.horizon(), pin)?))
    }

    fn stats(&self) -> EngineStats {
        let written = [Ticker::WalFileBytes, Ticker::FlushWriteBytes, Ticker::CompactWriteBytes];
        let written: u64 = written.map(|part| self.options.get_ticker_count(part)).iter().sum();
        EngineStats {
            syncs: self.syncs.load(Ordering::Relaxed),
            batches: self.batches.load(Ordering::Relaxed),
            disk_bytes: folder_bytes(&self.path),
            bytes_logged: self.bytes_logged.load(Ordering::Relaxed),
            bytes_written: written + self.bytes_ingested.load(Ordering::Relaxed),
        }
    }
}

fn read_meta(
    db: &Db,
    options: ReadOptions,
    prefix: &[u8],
) -> Result<Vec<MetaRecord>, StorageError> {
    let mut cursor = db.raw_iterator_cf_opt(family(db, META), options);
    let mut records = Vec::new();
    cursor.seek_to_first();
    while let Some((key, sealed)) = cursor.item() {
        let record = unseal(key, sealed).ok_or_else(|| {
            let escaped_key = key.escape_ascii();
            beyond_repair(format!("meta record {escaped_key}: checksum mismatch"))
        })?;
        records.push((key.to_vec(), record.to_vec()));
        cursor.next();
    }
    finish(&cursor, || format!("meta records {}", prefix.escape_ascii()))?;
    Ok(records)
}

fn family<'a>(db: &'a Db, name: &str) -> &'a ColumnFamily {
    db.cf_handle(name).expect("all families are open")
}

/// The log column family. There is only one, except while it is being replaced (`heal`).
fn log_family(db: &Db) -> &ColumnFamily {
    LOGS.iter().find_map(|name| db.cf_handle(name)).expect("a family of logs is open")
}

fn folder_bytes(path: &Path) -> u64 {
    let Ok(files) = std::fs::read_dir(path) else { return 0 };
    // Files that are removed during the loop are ignored.
    files.flatten().filter_map(|file| file.metadata().ok()).map(|data| data.len()).sum()
}

/// Returns the error that stopped a cursor, or `Ok` if the cursor reached the end of the data.
fn finish(cursor: &Cursor<'_>, description: impl Fn() -> String) -> Result<(), StorageError> {
    cursor.status().map_err(|error| match storage_error(error) {
        StorageError::Corruption(e) => beyond_repair(format!("{}: {e}", description())),
        StorageError::Io(e) => StorageError::Io(format!("{}: {e}", description())),
        other => other,
    })
}

/// Builds the error for damage that cannot be repaired locally, including advice for the user.
fn beyond_repair(message: String) -> StorageError {
    StorageError::Corruption(format!("{message}; {ADVICE}"))
}

/// Classifies a RocksDB error, which is plain text, by the action that the operator should take.
fn storage_error(error: rocksdb::Error) -> StorageError {
    let kind = error.kind();
    let words = error.into_string();
    if words.contains("No space left on device") {
        StorageError::Full(words)
    } else if words.contains("While lock file") || words.contains("lock hold by current process") {
        StorageError::InUse(words)
    } else if kind == rocksdb::ErrorKind::Corruption {
        StorageError::Corruption(words)
    } else {
        StorageError::Io(words)
    }
}

/// Classifies a file system error by the action that the operator should take.
fn world(path: &Path, error: &std::io::Error) -> StorageError {
    let words = format!("{}: {error}", path.display());
    match error.kind() {
        std::io::ErrorKind::StorageFull => StorageError::Full(words),
        _ => StorageError::Io(words),
    }
}

#[cfg(test)]
mod damage_tests;
#[cfg(test)]
mod heal_tests;
#[cfg(test)]
mod range_tests;
#[cfg(test)]
mod scan_tests;
#[cfg(test)]
mod space_tests;
#[cfg(test)]
mod tests;
