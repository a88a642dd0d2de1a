//! How far a read may go. A read within a step of a shard must be short, and must not wait for the
//! disk (P16).

use super::{Cursor, finish};
use crate::plants;
use crate::storage::StorageError;
use parking_lot::{RwLock, RwLockReadGuard};
use proto::GroupId;
use proto::plant::has_fault;
use rocksdb::{ErrorKind, ReadOptions, ReadTier};

/// The most versions that a read from memory examines.
const STEPS_MAX: u64 = 512;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    /// Only memory tables and cached blocks, and only a few rows.
    Memory,
    Disk,
}

/// Why a read has no result.
pub(super) enum Stop {
    /// It needs more than [`Reach::Memory`].
    OutOfReach,
    Failed(StorageError),
}

impl Reach {
    /// Keeps a cursor within the reach.
    pub fn limit(self, options: &mut ReadOptions) {
        if self == Reach::Memory {
            options.set_read_tier(ReadTier::BlockCache);
            // The last cursor on a replaced file would delete it.
            options.set_background_purge_on_iterator_cleanup(true);
        }
    }

    /// Takes a shared lock. Its writers may wait for the disk.
    pub fn lock<T>(self, lock: &RwLock<T>) -> Result<RwLockReadGuard<'_, T>, Stop> {
        match self {
            Reach::Memory => lock.try_read().ok_or(Stop::OutOfReach),
            Reach::Disk => Ok(lock.read()),
        }
    }

    /// Whether a read may examine this many versions.
    #[inline]
    pub fn allows(self, steps: u64) -> Result<(), Stop> {
        if steps > STEPS_MAX { self.allows_more() } else { Ok(()) }
    }

    /// Whether a read may do work of any length.
    pub fn allows_more(self) -> Result<(), Stop> {
        if self == Reach::Disk { Ok(()) } else { Err(Stop::OutOfReach) }
    }
}

impl Stop {
    /// Returns the error of a cursor that has stopped before the end of the data.
    pub fn check(cursor: &Cursor<'_>, group: GroupId) -> Result<(), Stop> {
        if cursor.status().is_err_and(|error| error.kind() == ErrorKind::Incomplete) {
            return if has_fault(plants::INCOMPLETE_IS_ABSENT) {
                Ok(())
            } else {
                Err(Stop::OutOfReach)
            };
        }
        Ok(finish(cursor, || format!("versions of {group}"))?)
    }
}

impl From<StorageError> for Stop {
    fn from(error: StorageError) -> Stop {
        Stop::Failed(error)
    }
}

/// The result of a read from memory, or `None` if it is out of reach.
pub(super) fn if_reached<T>(read: Result<T, Stop>) -> Result<Option<T>, StorageError> {
    match read {
        Ok(found) => Ok(Some(found)),
        Err(Stop::OutOfReach) => Ok(None),
        Err(Stop::Failed(error)) => Err(error),
    }
}

/// The result of a read that may use the disk.
pub(super) fn reached<T>(read: Result<T, Stop>) -> Result<T, StorageError> {
    if_reached(read)?.ok_or_else(|| StorageError::Io("RocksDB has left a read incomplete".into()))
}
