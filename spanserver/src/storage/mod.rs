//! A spanserver's storage, behind a single trait.
//!
//! The storage has three parts: the Paxos **log** of each group, the **versions** of each tablet
//! (key and commit timestamp → value), and **meta** records (hard state, applied slots, prepared
//! transactions, outcomes).
//!
//! ## The contract of [`Engine`]
//! 1. A batch is atomic: after a crash, either all of it is present or none of it is.
//! 2. Batches survive in the order in which they were written. A batch written without sync may be
//!    lost, but only together with all later ones.
//! 3. After `write(.., Durability::Synced)` returns, that batch *and all before it* survive.
//! 4. Reads see all batches whose `write` has returned.
//! 5. An error from `write` is fatal: the process exits (P1) without a retry.
//!
//! Because of point 2, applied entries need no sync of their own. The log entries are written
//! first, then the versions. The applied slot is written in the same batch as the versions that it
//! covers, or in a later batch.
//!
//! ## Tablets are replaced atomically (P6)
//! A group has one *live* tablet, which reads see, and at most one *incoming* tablet, which they do
//! not see:
//!
//! ```text
//!     StageVersion ─▶ incoming ──InstallStage──▶ live ◀── PutVersion, reads
//!                       │                       │
//!                   DropStage         DropTablet, DropRange
//! ```
//!
//! `InstallStage` takes effect with its batch. After a crash there is either the old or the new
//! tablet, together with the rest of the batch (applied slot, prepared transactions). A read sees
//! only one of the two. The same applies to a range that `DropRange` empties. An incoming tablet is
//! discarded when the engine is opened.

mod cache;
#[cfg(test)]
mod conformance;
mod cut;
mod each_range;
#[cfg(not(target_family = "wasm"))]
pub mod folder;
mod load;
mod memory;
mod order;
mod page;
pub mod reads;
#[cfg(not(target_family = "wasm"))]
mod rocks;

pub use cache::{CacheLimits, CacheStats};
pub use cut::key_behind;
pub use load::Step;
pub use memory::Memory;
#[cfg(not(target_family = "wasm"))]
pub use rocks::Rocks;

use bytes::Bytes;
use proto::keys::Value;
use proto::ranges::{LastRows, RangeRead};
use proto::request::Versioned;
use proto::{GroupId, Key, KeyRange, Page, Slot};
use thiserror::Error;
use truetime::Timestamp;

/// A read [at once](Engine::scan_at_once) gives up beyond this many rows, or bytes (P16).
pub(crate) const AT_ONCE_ROWS_MAX: usize = 64;
pub(crate) const AT_ONCE_BYTES_MAX: usize = 256 << 10;

/// One change to the stored data. A batch of changes is atomic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteOp {
    /// Writes, or overwrites, a log entry.
    PutLog {
        /// The group.
        group: GroupId,
        /// The slot.
        slot: Slot,
        /// The encoded entry.
        bytes: Vec<u8>,
    },
    /// Writes a log entry, like `PutLog`, but takes it in two parts to avoid copying a large
    /// command.
    PutLongLog {
        /// The group.
        group: GroupId,
        /// The slot.
        slot: Slot,
        /// The bytes before the command.
        head: Vec<u8>,
        /// The command, which is the last part of the entry.
        command: Bytes,
    },
    /// Removes the log entries up to and including a slot.
    TruncateLog {
        /// The group.
        group: GroupId,
        /// The last slot removed.
        upto: Slot,
    },
    /// Removes the log entries after a slot. They were never chosen.
    CutLogTail {
        /// The group.
        group: GroupId,
        /// The last slot to keep.
        after: Slot,
    },
    /// Writes a meta record.
    PutMeta {
        /// The record key.
        key: Vec<u8>,
        /// The record value.
        value: Vec<u8>,
    },
    /// Removes a meta record.
    DeleteMeta {
        /// The record key.
        key: Vec<u8>,
    },
    /// Writes a version; `None` marks a deletion. A replay may repeat the same write, but
    /// a key never gets two different versions at one timestamp.
    /// The versions of a key must be written in timestamp order, as in the log. Garbage collection
    /// depends on that order. If an older version is written after a newer one, reads may be wrong
    /// once the horizon has passed both ([`Engine::keep_history_from`]). Timestamps at or below the
    /// horizon are allowed; reads at the horizon see them.
    PutVersion {
        /// The group.
        group: GroupId,
        /// The key.
        key: Key,
        /// The commit timestamp.
        at: Timestamp,
        /// The value.
        value: Option<Value>,
    },
    /// Removes all meta records whose key begins with a prefix.
    DropMeta {
        /// The prefix.
        prefix: Vec<u8>,
    },
    /// Writes a version into the group's incoming tablet. The versions of a key must be in ascending
    /// timestamp order, as [`Pinned::read_versions`] returns them.
    StageVersion {
        /// The group.
        group: GroupId,
        /// The key.
        key: Key,
        /// The commit timestamp.
        at: Timestamp,
        /// The value.
        value: Option<Value>,
    },
    /// Discards the group's incoming tablet.
    DropStage {
        /// The group.
        group: GroupId,
    },
    /// Replaces the group's live tablet with the incoming one, or with an empty one if none is
    /// incoming.
    InstallStage {
        /// The group.
        group: GroupId,
    },
    /// Removes all versions of the group's live tablet. The incoming tablet is not changed.
    DropTablet {
        /// The group.
        group: GroupId,
    },
    /// Removes all versions of a range from the group's live tablet, regardless of their
    /// timestamps. The incoming tablet is not changed. Later writes to these keys, even in the same
    /// batch, may have lower timestamps than the removed versions. The cost does not depend on the
    /// range size, because disk space is freed later ([`Engine::sweep`]).
    DropRange {
        /// The group.
        group: GroupId,
        /// The keys.
        range: KeyRange,
    },
}

impl WriteOp {
    /// Whether the operation only writes a log entry or a meta record, and removes nothing. Such an
    /// operation may overtake earlier writes of versions.
    pub(crate) fn is_record(&self) -> bool {
        use WriteOp::{PutLog, PutLongLog, PutMeta};
        matches!(self, PutLog { .. } | PutLongLog { .. } | PutMeta { .. })
    }

    /// The size of the keys and values that the operation writes, in bytes.
    pub fn payload_bytes(&self) -> u64 {
        let bytes = match self {
            WriteOp::PutLog { bytes, .. } => bytes.len(),
            WriteOp::PutLongLog { head, command, .. } => head.len() + command.len(),
            WriteOp::PutMeta { key, value } => key.len() + value.len(),
            WriteOp::PutVersion { key, value, .. } | WriteOp::StageVersion { key, value, .. } => {
                key.len() + value.as_ref().map_or(0, |value| value.len())
            }
            WriteOp::DeleteMeta { .. }
            | WriteOp::DropMeta { .. }
            | WriteOp::TruncateLog { .. }
            | WriteOp::CutLogTail { .. }
            | WriteOp::DropStage { .. }
            | WriteOp::InstallStage { .. }
            | WriteOp::DropTablet { .. }
            | WriteOp::DropRange { .. } => 0,
        };
        bytes as u64
    }
}

/// A meta record: key and value.
pub type MetaRecord = (Vec<u8>, Vec<u8>);

/// The stored record for one slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogRecord {
    /// The slot.
    pub slot: Slot,
    /// The encoded entry, or `None` if it is or may be damaged; see [`Engine::read_log`]. The entry
    /// may have been acknowledged, so it must be fetched from another replica.
    pub bytes: Option<Vec<u8>>,
}

/// A page of versions from a tablet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VersionPage {
    /// Key, commit timestamp and value (`None` for a deletion), sorted by key and then by
    /// timestamp.
    pub versions: Vec<(Key, Timestamp, Option<Value>)>,
    /// Whether this is the last page.
    pub done: bool,
}

/// Whether a write waits for the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// The write returns after the batch, and all earlier ones, are safe from a power failure.
    Synced,
    /// The write does not wait for the disk; see point 2 of the contract.
    Buffered,
}

/// Why a storage operation failed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum StorageError {
    /// The disk is full.
    #[error("no space left on device: {0}")]
    Full(String),
    /// Another process has the folder open.
    #[error("the data folder is in use by another process: {0}")]
    InUse(String),
    /// A checksum does not match, so the data is damaged.
    #[error("corruption: {0}")]
    Corruption(String),
    /// The data was written by a newer program. It is intact and is left unchanged.
    #[error("{0}")]
    Newer(String),
    /// The requested versions may have been collected. Retry with a timestamp at or after the
    /// horizon.
    #[error("versions after {after} up to {upto}, but history is kept from {horizon} only")]
    Collected {
        /// The exclusive lower bound of the requested timestamps.
        after: Timestamp,
        /// The inclusive upper bound of the requested timestamps.
        upto: Timestamp,
        /// All versions at or after this timestamp are kept.
        horizon: Timestamp,
    },
    /// Any other disk or RocksDB error.
    #[error("storage: {0}")]
    Io(String),
}

/// Engine counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EngineStats {
    /// Synced writes since opening; each is one disk sync.
    pub syncs: u64,
    /// Batches written since opening, synced or not.
    pub batches: u64,
    /// The size of all files in the folder (0 in memory).
    pub disk_bytes: u64,
    /// Bytes of keys and values in all batches.
    pub bytes_logged: u64,
    /// Bytes written to disk since opening: the write-ahead log, flushed memory tables, and
    /// compaction (0 in memory). Dividing it by `bytes_logged` gives the write amplification.
    pub bytes_written: u64,
}

/// Damage that an engine has found (Y4).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Damage {
    /// The names of the damaged files.
    pub files: Vec<String>,
    /// The groups whose tablets may have rows in them.
    pub groups: Vec<GroupId>,
    /// Whether opening the storage again would remove a damaged file.
    pub is_removable: bool,
}

/// See [`Engine::reopener`].
pub type Reopener = Box<dyn FnOnce() -> Result<std::sync::Arc<dyn Engine>, StorageError>>;

/// The storage of one spanserver, shared by its threads.
pub trait Engine: Send + Sync {
    /// Writes a batch atomically.
    ///
    /// # Errors
    /// Every error is fatal to the process (P1).
    fn write(&self, batch: &[WriteOp], durability: Durability) -> Result<(), StorageError>;

    /// Writes many [`WriteOp::PutVersion`]s without a sync, and not atomically (I1). Some may
    /// survive a crash while others are lost. If one survives, all earlier batches do.
    ///
    /// # Errors
    /// Every error is fatal to the process (P1).
    fn load(&self, versions: &[WriteOp]) -> Result<(), StorageError> {
        self.write(versions, Durability::Buffered)
    }

    /// Reads a group's log entries starting at `from`, in slot order.
    ///
    /// A damaged entry is reported as damaged, and the other entries can still be read. If it is
    /// unclear how far the damage extends, every slot that may be damaged is reported, even if it
    /// may be absent. A false positive is harmless, because the replica simply fetches the entry
    /// from another replica. If a damaged entry were not reported, the replica could break a
    /// promise (P1).
    ///
    /// # Errors
    /// I/O errors, or corruption if the damaged slots cannot be determined.
    fn read_log(&self, group: GroupId, from: Slot) -> Result<Vec<LogRecord>, StorageError>;

    /// The meta records whose key begins with `prefix`, in key order.
    ///
    /// # Errors
    /// I/O errors and corruption.
    fn read_meta(&self, prefix: &[u8]) -> Result<Vec<MetaRecord>, StorageError>;

    /// The newest version of a key at or below `at`, unless that is a deletion.
    ///
    /// # Errors
    /// I/O errors and corruption.
    fn get(
        &self,
        group: GroupId,
        key: &[u8],
        at: Timestamp,
    ) -> Result<Option<Versioned>, StorageError>;

    /// Like [`get`](Self::get), for several keys. The results are in the same order as the keys.
    ///
    /// # Errors
    /// I/O errors and corruption.
    fn get_many(
        &self,
        group: GroupId,
        keys: &[Key],
        at: Timestamp,
    ) -> Result<Vec<Option<Versioned>>, StorageError> {
        keys.iter().map(|key| self.get(group, key, at)).collect()
    }

    /// Like [`get_many`](Self::get_many), but returns `None` instead of waiting for the disk, or
    /// copying large values (P16).
    ///
    /// # Errors
    /// Corruption.
    fn get_at_once(
        &self,
        _group: GroupId,
        _keys: &[Key],
        _at: Timestamp,
    ) -> Result<Option<Vec<Option<Versioned>>>, StorageError> {
        Ok(None)
    }

    /// Like [`scan_ranges`](Self::scan_ranges), but returns `None` instead of waiting for the disk,
    /// or examining many rows (P16).
    ///
    /// # Errors
    /// Corruption.
    fn scan_at_once(
        &self,
        _group: GroupId,
        _read: &RangeRead,
        _at: Timestamp,
        _max_bytes: usize,
    ) -> Result<Option<Page>, StorageError> {
        Ok(None)
    }

    /// Whether writes are slowed down until compactions catch up (Z2).
    fn delays_writes(&self) -> bool {
        false
    }

    /// Sets the memory of the caches, and empties that of rows (R14).
    fn limit_caches(&self, _limits: CacheLimits) {}

    /// The figures of the cache of rows.
    fn cache_stats(&self) -> CacheStats {
        CacheStats::default()
    }

    /// Drops what reads at once keep between calls. That would keep old files on disk.
    fn rest(&self) {}

    /// Returns a single-threaded reader for point lookups. Meridian's engines answer it with
    /// [`get_many`](Self::get_many).
    fn point_reads(&self) -> Box<dyn PointReads + '_> {
        Box::new(Unprepared(self))
    }

    /// Reads the rows in a range at timestamp `at`, in key order. Returns at most `max_rows` rows
    /// and about `max_bytes` bytes, but always at least one row if the range has any. `resume` is
    /// the key of the next row.
    ///
    /// # Errors
    /// I/O errors and corruption.
    fn scan(
        &self,
        group: GroupId,
        range: &KeyRange,
        at: Timestamp,
        max_rows: usize,
        max_bytes: usize,
    ) -> Result<Page, StorageError>;

    /// Like [`scan`](Self::scan), for the last rows of the range, in descending order (R7). If more
    /// rows follow, `resume` is the key of the page's last row, which is the exclusive end of the
    /// remaining range.
    ///
    /// The default reads the whole range forwards.
    ///
    /// # Errors
    /// I/O errors and corruption.
    fn scan_backward(
        &self,
        group: GroupId,
        range: &KeyRange,
        at: Timestamp,
        max_rows: usize,
        max_bytes: usize,
    ) -> Result<Page, StorageError> {
        let mut last = LastRows::new(max_rows, max_bytes);
        let mut next = Some(range.start.clone());
        while let Some(start) = next {
            let rest = KeyRange { start, end: range.end.clone() };
            let page = self.scan(group, &rest, at, usize::MAX, max_bytes)?;
            last.add(&page.rows);
            next = page.resume;
        }
        Ok(last.into_page())
    }

    /// Fills one page from the ranges of a read, in its direction (R8), with its filter and its
    /// reduction (R9, R13).
    ///
    /// # Errors
    /// I/O errors and corruption.
    fn scan_ranges(
        &self,
        group: GroupId,
        read: &RangeRead,
        at: Timestamp,
        max_bytes: usize,
    ) -> Result<Page, StorageError> {
        each_range::scan(self, group, read, at, max_bytes)
    }

    /// Reads a key range of the group's live tablet, returning the versions with
    /// `window.0 < timestamp <= window.1`, deletions included, sorted by key and then by timestamp.
    /// `resume` is the last version of the previous page. A page holds about `max_bytes`, but at
    /// least one version if any exist. Each page is a consistent view; writes may continue between
    /// pages.
    ///
    /// If `window.0` is [`Timestamp::MIN`], the result has *all versions up to `window.1`* that a
    /// read at or above the horizon can see, as in [`Pinned::read_versions`]. Writing the result to
    /// an empty range creates a copy that returns the same results for such reads. If the horizon
    /// rises between two pages, a deletion of the first page's last key may be collected before it
    /// is returned. The next page then begins with a deletion of that key, at the timestamp of the
    /// horizon.
    ///
    /// # Errors
    /// [`StorageError::Collected`] if the horizon is above `window.1`, or above a `window.0` other
    /// than [`Timestamp::MIN`], because deletions could be missing. Also I/O errors and corruption.
    fn history(
        &self,
        group: GroupId,
        range: &KeyRange,
        window: (Timestamp, Timestamp),
        resume: Option<&(Key, Timestamp)>,
        max_bytes: usize,
    ) -> Result<VersionPage, StorageError>;

    /// Estimates the size of a range's versions in bytes, accurately enough to tell large ranges
    /// from small ones. The cost does not depend on the range size. On disk this is the compressed
    /// size of the files, plus an estimate for the memory tables. Old versions that no read can see
    /// are included until they are compacted. Versions in dropped ranges are not included.
    fn range_bytes(&self, group: GroupId, range: &KeyRange) -> u64;

    /// Finds a key about `bytes` bytes into a range, as [`key_behind`] does with
    /// [`range_bytes`](Self::range_bytes).
    fn key_behind(&self, group: GroupId, range: &KeyRange, bytes: u64, error: u64) -> Option<Key> {
        key_behind(range, bytes, error, |part| self.range_bytes(group, part))
    }

    /// Keys that cut a range into parts of about the same size, in ascending order. There are at
    /// most `parts` parts, and fewer if the range is small. The keys need not belong to existing
    /// rows.
    fn cuts(&self, group: GroupId, range: &KeyRange, parts: usize) -> Vec<Key> {
        cut::keys(range, parts, |part| self.range_bytes(group, part))
    }

    /// Raises the horizon: only reads at or above the horizon are guaranteed to work (R5). A
    /// version may be collected if a newer version of its key is also at or below the horizon. A
    /// value below the current horizon is ignored.
    ///
    /// Reads below the horizon fail with [`StorageError::Collected`]. A read that has already begun
    /// may fail with another error, so wait for reads in progress before raising the horizon.
    /// Raising the horizon costs a disk sync, so do it every few seconds, not with every batch.
    ///
    /// # Errors
    /// I/O errors.
    fn keep_history_from(&self, horizon: Timestamp) -> Result<(), StorageError>;

    /// Records that the syncs so far have finished, as every write does (P12). Until then, the loss
    /// of the last synced batch looks like a power failure. Call this when no write follows a sync.
    ///
    /// # Errors
    /// I/O errors.
    fn note_syncs(&self) -> Result<(), StorageError> {
        Ok(())
    }

    /// Records outside the log how much of it is synced, so that its loss is noticed (Y1).
    ///
    /// # Errors
    /// I/O errors.
    fn mark_syncs(&self) -> Result<(), StorageError> {
        Ok(())
    }

    /// A number that grows with the synced writes, and that no crash lowers (Y2).
    fn synced(&self) -> u64 {
        self.stats().syncs
    }

    /// Records the damage that an error of this engine reports (Y4). Returns whether a repair is
    /// possible. If the error came from a write, the engine must then be [reopened](Self::reopener).
    fn note_damage(&self, _error: &StorageError) -> bool {
        false
    }

    /// The damage that was noted and is not repaired yet.
    fn damage(&self) -> Damage {
        Damage::default()
    }

    /// Returns a function that opens the same storage again, once this engine is dropped. That
    /// removes the damaged files that no tablet needs (Y5).
    fn reopener(&self) -> Option<Reopener> {
        None
    }

    /// Verifies the checksums of about `bytes` (Y6). `from` is empty for the first part. Returns
    /// `from` for the next part, or `None` after the last.
    ///
    /// # Errors
    /// I/O errors and corruption.
    fn verify(&self, _from: &[u8], _bytes: usize) -> Result<Option<Vec<u8>>, StorageError> {
        Ok(None)
    }

    /// Announces a call of [`history`](Self::history) for recent versions. The engine may then
    /// remember the written keys for later calls (Y11). No stored version is newer than `now`.
    fn follow_writes(&self, _now: Timestamp) {}

    /// Adapts the background work to the free space, less `owed` bytes (Z22). Call it often.
    fn mind_room(&self, _owed: u64) {}

    /// The bytes that the engine may copy from memory to the disk without any further write.
    fn unflushed_bytes(&self) -> u64 {
        0
    }

    /// Removes some rows from replaced tablets and dropped ranges. Returns whether more may be
    /// left.
    ///
    /// # Errors
    /// I/O errors.
    fn sweep(&self) -> Result<bool, StorageError> {
        Ok(false)
    }

    /// Notes the deletions that were written so far, for [`reclaim`](Self::reclaim). None of them
    /// should be newer than `newest_write`. Call this about once a minute.
    ///
    /// The defaults of this and the next two methods suit an engine that frees space when its
    /// horizon rises.
    ///
    /// # Errors
    /// I/O errors.
    fn note_deletions(&self, newest_write: Timestamp) -> Result<(), StorageError> {
        let _ = newest_write;
        Ok(())
    }

    /// Frees the space of some noted deletions that the horizon has passed (R11). Returns whether
    /// more may be left.
    ///
    /// # Errors
    /// I/O errors and corruption.
    fn reclaim(&self) -> Result<bool, StorageError> {
        Ok(false)
    }

    /// Frees all unused space in one part of the disk. `from` is empty for the first part. Returns
    /// `from` for the next part, or `None` after the last.
    ///
    /// # Errors
    /// I/O errors and corruption.
    fn compact_from(&self, from: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        let _ = from;
        Ok(None)
    }

    /// The current horizon.
    fn horizon(&self) -> Timestamp;

    /// Pins a view of the current state, which later writes do not change. While the view exists,
    /// no versions that it can read are collected, so drop it soon.
    ///
    /// # Errors
    /// I/O errors.
    fn pin(&self) -> Result<Box<dyn Pinned>, StorageError>;

    /// The engine's counters.
    fn stats(&self) -> EngineStats;
}

fn one_range(range: &KeyRange, max_rows: usize) -> RangeRead {
    RangeRead::new(vec![range.clone()], u32::try_from(max_rows).unwrap_or(u32::MAX))
}

/// Calls [`Engine::mark_syncs`]. A failure loses no data, because the earlier mark stays true.
pub(crate) fn mark_syncs(engine: &dyn Engine) {
    if let Err(error) = engine.mark_syncs() {
        tracing::warn!(%error, "cannot record how much of the log is synced");
    }
}

/// A single-threaded reader for point lookups. It may keep a cursor between reads.
pub trait PointReads {
    /// Like [`Engine::get_many`].
    ///
    /// # Errors
    /// I/O errors and corruption.
    fn get_many(
        &mut self,
        group: GroupId,
        keys: &[Key],
        at: Timestamp,
    ) -> Result<Vec<Option<Versioned>>, StorageError>;

    /// Drops the cursor that is kept between reads. Call this when the thread has not read for some
    /// time, because an open cursor prevents the engine from removing old files.
    fn rest(&mut self);
}

/// The default [`PointReads`], which calls [`Engine::get_many`] and keeps nothing between reads.
struct Unprepared<'e, E: ?Sized>(&'e E);

impl<E: Engine + ?Sized> PointReads for Unprepared<'_, E> {
    fn get_many(
        &mut self,
        group: GroupId,
        keys: &[Key],
        at: Timestamp,
    ) -> Result<Vec<Option<Versioned>>, StorageError> {
        self.0.get_many(group, keys, at)
    }

    fn rest(&mut self) {}
}

/// A pinned view of an engine, used to read tablet snapshots (P7).
pub trait Pinned: Send + Sync {
    /// The same as [`Engine::read_meta`] at the time of the pin.
    ///
    /// # Errors
    /// I/O errors and corruption.
    fn read_meta(&self, prefix: &[u8]) -> Result<Vec<MetaRecord>, StorageError>;

    /// The versions of the group's tablet that a read at or above [`Pinned::horizon`] can see,
    /// deletions included. At or below the horizon, only the newest version of each key is
    /// included, and only if it is not a deletion. The versions are sorted by key and then by
    /// timestamp, and start after `after`. A page holds about `max_bytes`, but at least one version
    /// if any exist.
    ///
    /// # Errors
    /// I/O errors and corruption.
    fn read_versions(
        &self,
        group: GroupId,
        after: Option<&(Key, Timestamp)>,
        max_bytes: usize,
    ) -> Result<VersionPage, StorageError>;

    /// The horizon at the time of the pin ([`Engine::keep_history_from`]). A replica that installs
    /// the tablet must refuse reads below it.
    fn horizon(&self) -> Timestamp;
}
