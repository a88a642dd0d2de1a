//! Repairs the log after damage to one of its table files.
//!
//! Reads can skip a damaged block (`super::log`). But the first compaction that reads such a block
//! makes all writes fail, even after a restart. So the log is checked when the database is opened,
//! before compaction is enabled. If a block is damaged, all logs are copied to a new family.
//! Entries that cannot be read are replaced with markers, and the replica fetches these entries
//! from another replica:
//!
//! ```text
//!     live: log                      live: log                     live: log2
//!     log    1 2 ▒ ▒ 5     copy      log    1 2 ▒ ▒ 5    switch    log    dropped, its files too
//!                        ───────▶    log2   1 2 ? ? 5  ─────────▶  log2   1 2 ? ? 5
//! ```
//!
//! A record in RocksDB's `default` family names the live family. The switch is a synced write of
//! that record, so the copy, which was written before it, is also on disk. The other family is
//! dropped, either immediately or on the next open. The next repair copies the logs back to a
//! family with the original name.

use super::keys::{log_key, seal, unseal};
use super::log_starts::LogStarts;
use super::{Db, LOGS, beyond_repair, family, finish, log, log_family, storage_error};
use crate::storage::StorageError;
use rocksdb::{Options, ReadOptions, WriteBatch, WriteOptions};

/// The key of the record that names the live family. Without this record, the first family in
/// `LOGS` is live.
const LIVE: &[u8] = b"live log";
/// A value without a valid checksum, so that it is read as a damaged entry.
const DAMAGED: &[u8] = b"";
/// The size of one batch of copied entries, in bytes.
const COPIED_BYTES: usize = 1 << 20;
/// The read-ahead size for scanning the whole log.
const READ_AHEAD_BYTES: usize = 2 << 20;

/// Ensures that there is exactly one log family and that it has no damaged blocks, then enables its
/// compaction. The family must have been opened with compaction disabled. `options` are used if a
/// new family is created.
///
/// If it is unclear which slots are damaged, nothing changes and compaction stays off. Reading a
/// group's log then reports whether the group is affected.
pub fn make_whole(db: &mut Db, options: &Options) -> Result<LogStarts, StorageError> {
    drop_spare(db)?;
    let starts = LogStarts::read(db)?;
    if is_damaged(db)? {
        if starts.is_complete() && copy(db, options, &starts)? {
            switch(db)?;
        }
        // Drop the family that is not live. That is the old family after a successful copy, and
        // otherwise the incomplete copy.
        drop_spare(db)?;
        return Ok(starts);
    }
    db.set_options_cf(log_family(db), &[("disable_auto_compactions", "false")])
        .map_err(storage_error)?;
    if starts.is_complete() { Ok(starts) } else { starts.find(db) }
}

/// Returns whether any block is damaged. Reads everything that compaction would read, including
/// truncated entries.
#[expect(deprecated, reason = "no other option makes a cursor read truncated blocks")]
fn is_damaged(db: &Db) -> Result<bool, StorageError> {
    let mut options = ReadOptions::default();
    options.set_ignore_range_deletions(true);
    options.set_readahead_size(READ_AHEAD_BYTES);
    options.fill_cache(false);
    let mut cursor = db.raw_iterator_cf_opt(log_family(db), options);
    cursor.seek_to_first();
    while cursor.valid() {
        cursor.next();
    }
    match finish(&cursor, || "log".into()) {
        Ok(()) => Ok(false),
        Err(StorageError::Corruption(_)) => Ok(true),
        Err(other) => Err(other),
    }
}

/// Copies all logs to the spare family. Returns false if it cannot determine which slots are
/// damaged.
pub(super) fn copy(
    db: &mut Db,
    options: &Options,
    starts: &LogStarts,
) -> Result<bool, StorageError> {
    let [live, spare] = names(db)?;
    db.create_cf(spare, options).map_err(storage_error)?;
    let from = family(db, live);
    let to = family(db, spare);
    let mut batch = WriteBatch::default();
    let mut sealed = Vec::new();
    for (group, start) in starts.iter() {
        let records = match log::read_whole(db, from, group, start) {
            Err(StorageError::Corruption(_)) => return Ok(false),
            read => read?,
        };
        for record in records {
            let key = log_key(group, record.slot);
            match record.bytes {
                Some(bytes) => {
                    seal(&mut sealed, &key, &bytes);
                    batch.put_cf(to, key, &sealed);
                }
                None => batch.put_cf(to, key, DAMAGED),
            }
            if batch.size_in_bytes() >= COPIED_BYTES {
                db.write(std::mem::take(&mut batch)).map_err(storage_error)?;
            }
        }
    }
    db.write(batch).map_err(storage_error)?;
    Ok(true)
}

/// Durably makes the spare family the live one.
pub(super) fn switch(db: &Db) -> Result<(), StorageError> {
    let [_, spare] = names(db)?;
    let mut sealed = Vec::new();
    let mut options = WriteOptions::default();
    seal(&mut sealed, LIVE, spare.as_bytes());
    options.set_sync(true);
    db.put_opt(LIVE, sealed, &options).map_err(storage_error)
}

/// Drops the family that is not live, if it exists.
fn drop_spare(db: &mut Db) -> Result<(), StorageError> {
    let [live, spare] = names(db)?;
    if db.cf_handle(live).is_none() {
        return Err(beyond_repair(format!("the family {live} is missing")));
    }
    if db.cf_handle(spare).is_some() {
        db.drop_cf(spare).map_err(storage_error)?;
    }
    Ok(())
}

/// The names of the live and the spare family.
fn names(db: &Db) -> Result<[&'static str; 2], StorageError> {
    let [first, second] = LOGS;
    match db.get(LIVE).map_err(storage_error)? {
        None => Ok([first, second]),
        Some(sealed) => match unseal(LIVE, &sealed) {
            Some(name) if name == first.as_bytes() => Ok([first, second]),
            Some(name) if name == second.as_bytes() => Ok([second, first]),
            _ => Err(beyond_repair("the record that names the live log is damaged".into())),
        },
    }
}
