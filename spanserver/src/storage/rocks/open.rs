//! Opens a folder: the checks for lost writes, and the repairs that need a closed database.

use super::damage::{self, Damaged};
use super::garbage::{Condemned, Garbage};
use super::mark::{self, Mark};
use super::options::{self, Checks};
use super::tablets::Tablets;
use super::{
    Db, LOGS, Rocks, VERSIONS, beyond_repair, family, heal, ingest, storage_error, torn_tail, world,
};
use crate::storage::cache::{CacheLimits, Sizes};
use crate::storage::folder::create_folder;
use crate::storage::{Engine, StorageError};
use parking_lot::{Mutex, RwLock};
use rocksdb::{Cache, ColumnFamilyDescriptor, DBRecoveryMode, Options, ReadOptions, WriteBatch};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use truetime::Timestamp;

/// A database with its options, and the garbage that its compactions drop.
type Opened = (Db, Options, Condemned);

impl Rocks {
    /// Opens the database in a folder, and creates the folder if it does not exist. Discards incoming
    /// tablets, repairs a damaged log (`heal`), and removes damaged files that no tablet needs.
    ///
    /// # Errors
    /// [`StorageError::InUse`] if the folder is already open, in this process or another;
    /// [`StorageError::Corruption`] if there is other damage to data that may have been
    /// acknowledged.
    pub fn open(path: &Path) -> Result<Rocks, StorageError> {
        create_folder(path).map_err(|e| world(path, &e))?;
        let cache = options::cache();
        let (recovered, tolerated) = match recover(path, &cache, Checks::Strict) {
            Err(error @ StorageError::Corruption(_))
                if damage::is_tolerable(path, &error).unwrap_or(false) =>
            {
                (recover(path, &cache, Checks::Lenient)?, Some(error))
            }
            recovered => (recovered?, None),
        };
        let mut damaged = Damaged::read(path);
        let tablets = Tablets::read(&recovered.0, ReadOptions::default())?;
        let removals = damaged.take_unused(&recovered.0, &tablets)?;
        if !removals.is_empty() {
            drop(recovered);
            removals.iter().try_for_each(|record| damage::append_to_manifest(path, record))?;
            damaged.write(path)?;
            return Rocks::open(path);
        }
        damaged.write(path)?;
        let rocks = Rocks::of(path, &cache, recovered, damaged)?;
        let garbage = Garbage::find(&rocks.db, &rocks.tablets.read());
        for error in tolerated.iter().chain(garbage.as_ref().err()) {
            if !rocks.note_damage(error) {
                return Err(error.clone());
            }
        }
        *rocks.garbage.lock() = garbage.unwrap_or_default();
        rocks.mind_room(0);
        Ok(rocks)
    }

    /// Opens a copy of a folder that may have lost writes, for [`salvage`](crate::salvage). The
    /// write-ahead log counts up to its first damage. Nothing is compacted. Also returns the number
    /// of synced writes that are known to be lost.
    ///
    /// # Errors
    /// The database cannot be opened at all.
    pub fn open_remains(path: &Path) -> Result<(Rocks, u64), StorageError> {
        let synced = Mark::read(path).ok().flatten().map_or(0, |mark| mark.sequence());
        let _ = std::fs::remove_file(path.join(mark::FILE)); // a folder may have none
        torn_tail::cut_at_damage(path).map_err(|e| world(path, &e))?;
        let cache = options::cache();
        let mut options = options::database(DBRecoveryMode::PointInTime, Checks::Lenient);
        options.create_if_missing(false);
        options.set_track_and_verify_wals_in_manifest(false);
        let families = existing_families(path, &options, &cache, Condemned::default())?;
        let db = Db::open_cf_descriptors(&options, path, families).map_err(storage_error)?;
        let lost = synced.saturating_sub(db.latest_sequence_number());
        Ok((
            Rocks::of(path, &cache, (db, options, Condemned::default()), Damaged::default())?,
            lost,
        ))
    }

    fn of(
        path: &Path,
        cache: &Cache,
        (mut db, options, condemned): Opened,
        damaged: Damaged,
    ) -> Result<Rocks, StorageError> {
        // A recovery moves all that it finds into synced table files.
        let mark = Mark::begin(path, db.latest_sequence_number())?;
        ingest::remove_draft(path)?;
        let log_starts = heal::make_whole(&mut db, &options::log(cache))?;
        // The result is empty if the horizon was never raised.
        let stored = db.get_full_history_ts_low(family(&db, VERSIONS)).map_err(storage_error)?;
        let horizon = <[u8; 8]>::try_from(stored).map_or(0, u64::from_le_bytes);
        Ok(Rocks {
            garbage: Mutex::default(),
            condemned,
            kept: Mutex::default(),
            space: Mutex::default(),
            mode: Mutex::default(),
            zeros: Mutex::default(),
            written: Mutex::default(),
            damaged: Mutex::new(damaged),
            has_damaged_log: false.into(),
            ingesting: Mutex::new(options::versions(cache).map_err(storage_error)?),
            tablets: RwLock::new(forget_incoming(&db)?),
            log_starts: Mutex::new(log_starts),
            db: Arc::new(db),
            options,
            blocks: cache.clone(),
            rows: super::Cache::new(Sizes::real(CacheLimits::default().rows)),
            cache_limits: Mutex::default(),
            path: path.to_path_buf(),
            horizon: AtomicU64::new(horizon),
            raising: Mutex::new(Timestamp::from_micros(horizon)),
            pins: Arc::default(),
            synced: AtomicU64::new(0),
            recovered: mark.sequence(),
            mark: Mutex::new(mark),
            syncs: AtomicU64::new(0),
            batches: AtomicU64::new(0),
            bytes_logged: AtomicU64::new(0),
            bytes_ingested: AtomicU64::new(0),
        })
    }
}

/// Opens the database, unless it has lost a synced write.
fn recover(path: &Path, cache: &Cache, checks: Checks) -> Result<Opened, StorageError> {
    let is_torn = || torn_tail::is_only_damage(path).map_err(|e| world(path, &e));
    // Look for missing records before the database is opened, because opening replaces the
    // write-ahead log with the records that RocksDB has read.
    let gap = torn_tail::find_silent_gap(path).map_err(|e| world(path, &e))?;
    if let Some((file, at)) = &gap
        && !is_torn()?
    {
        let file = file.display();
        return Err(beyond_repair(format!("{file}: records are missing from byte {at} on")));
    }
    let mark = Mark::read(path)?;
    if let Some(mark) = &mark {
        mark.check(path, checks)?;
    }
    if let Some((file, at)) = gap {
        torn_tail::expose_gap(&file, at).map_err(|e| world(path, &e))?;
        // The recovery now ends at the gap.
        mark.map_or(Ok(()), |mark| mark.check(path, checks))?;
    }
    let open = |recovery| open_db(path, cache, recovery, checks);
    match open(DBRecoveryMode::AbsoluteConsistency) {
        Err(StorageError::Corruption(damage)) if !is_torn()? => Err(beyond_repair(damage)),
        Err(StorageError::Corruption(_)) => open(DBRecoveryMode::PointInTime),
        opened => opened,
    }
}

pub(super) fn open_db(
    path: &Path,
    cache: &Cache,
    recovery: DBRecoveryMode,
    checks: Checks,
) -> Result<Opened, StorageError> {
    let options = options::database(recovery, checks);
    let condemned = Condemned::default();
    let families = existing_families(path, &options, cache, condemned.clone())?;
    let db = Db::open_cf_descriptors(&options, path, families).map_err(storage_error)?;
    Ok((db, options, condemned))
}

/// Reads the tablets of all groups and discards incoming ones.
fn forget_incoming(db: &Db) -> Result<Tablets, StorageError> {
    let mut tablets = Tablets::read(db, ReadOptions::default())?;
    let mut batch = WriteBatch::default();
    for group in tablets.drop_all_incoming() {
        tablets.record(db, group, &mut batch);
    }
    // Discard the list of dropped tablets. `Garbage::find` finds their rows by scanning the
    // database.
    tablets.take_dropped();
    // This write needs no sync: if it is lost, it is repeated when the database is next opened.
    db.write(batch).map_err(storage_error)?;
    Ok(tablets)
}

/// The families of the database in a folder, or those of a new one.
pub(super) fn existing_families(
    path: &Path,
    options: &Options,
    cache: &Cache,
    condemned: Condemned,
) -> Result<Vec<ColumnFamilyDescriptor>, StorageError> {
    // Without a `CURRENT` file, the folder has no database yet, and listing its families would
    // fail.
    let begun = path.join("CURRENT").exists();
    let existing = if begun { Db::list_cf(options, path).map_err(storage_error)? } else { vec![] };
    let mut logs = LOGS.to_vec();
    logs.retain(|name| existing.iter().any(|existing| existing == name));
    if logs.is_empty() {
        logs.push(LOGS[0]);
    }
    options::families(cache, &logs, condemned).map_err(storage_error)
}
