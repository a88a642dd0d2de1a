//! Point lookups on one thread, reusing a cursor.
//!
//! Creating a cursor costs more than the seek. A cursor's timestamp cannot be changed, so the
//! reused cursor always finds the newest version of a key. That version may be too new for the
//! read. It may also be a deletion, for which RocksDB returns no timestamp. In both cases, a new
//! cursor seeks at the read timestamp.

use super::keys::{timestamp, versioned};
use super::{Cursor, Rocks, VERSIONS, family, finish, storage_error};
use crate::storage::{PointReads, StorageError};
use proto::request::Versioned;
use proto::{GroupId, Key};
use rocksdb::ReadOptions;
use truetime::Timestamp;

pub(super) struct Points<'r> {
    rocks: &'r Rocks,
    /// A cursor at [`Timestamp::MAX`].
    newest: Option<Cursor<'r>>,
    /// Whether a cursor has been reused. Only the first reuse is logged.
    has_reused: bool,
}

impl<'r> Points<'r> {
    pub fn new(rocks: &'r Rocks) -> Points<'r> {
        Points { rocks, newest: None, has_reused: false }
    }

    fn find(
        &mut self,
        group: GroupId,
        keys: &[Key],
        at: Timestamp,
    ) -> Result<Vec<Option<Versioned>>, StorageError> {
        let rocks = self.rocks;
        let tablets = rocks.tablets.read();
        let stored = tablets.stored_keys(group, keys);
        if let Some(cursor) = &mut self.newest {
            cursor.refresh().map_err(storage_error)?;
            if !std::mem::replace(&mut self.has_reused, true) {
                tracing::debug!("point reads reuse a cursor");
            }
        }
        let cursor = self.newest.get_or_insert_with(|| rocks.point_cursor(Timestamp::MAX));
        drop(tablets);
        let mut found = vec![None; keys.len()];
        let mut older = Vec::new();
        for (index, stored) in stored.iter().enumerate() {
            let Some(stored) = stored else { continue };
            let newest = seek(cursor, group, stored)?;
            if newest.as_ref().is_some_and(|(written, _)| *written <= at) {
                found[index] = newest;
            } else if at < Timestamp::MAX {
                older.push(index);
            }
        }
        if !older.is_empty() {
            let keys: Vec<&Key> = older.iter().map(|index| &keys[*index]).collect();
            for (index, value) in older.iter().zip(rocks.find(group, &keys, at)?) {
                found[*index] = value;
            }
        }
        Ok(found)
    }
}

impl PointReads for Points<'_> {
    fn get_many(
        &mut self,
        group: GroupId,
        keys: &[Key],
        at: Timestamp,
    ) -> Result<Vec<Option<Versioned>>, StorageError> {
        let rocks = self.rocks;
        rocks.read_at(at, || self.find(group, keys, at))
    }

    fn rest(&mut self) {
        self.newest = None;
    }
}

impl Rocks {
    /// Creates a cursor that looks up single keys at a timestamp. RocksDB's `Get` cannot be used,
    /// because it stops at the first table that has the key. Log replay can write an old version
    /// late, and `Get` would then return that version instead of the one with the newest timestamp.
    /// Bloom filters speed up this cursor too, because a key's prefix is the whole key
    /// (`options::versions`).
    pub(super) fn point_cursor(&self, at: Timestamp) -> Cursor<'_> {
        let mut options = ReadOptions::default();
        options.set_prefix_same_as_start(true);
        options.set_timestamp(timestamp(at));
        self.db.raw_iterator_cf_opt(family(&self.db, VERSIONS), options)
    }
}

/// Finds the version of a key that a cursor sees.
pub(super) fn seek(
    cursor: &mut Cursor<'_>,
    group: GroupId,
    stored: &[u8],
) -> Result<Option<Versioned>, StorageError> {
    cursor.seek(stored);
    let found = match cursor.item() {
        Some((found, value)) if found == stored => Some(versioned(group, value)?),
        _ => None,
    };
    finish(cursor, || format!("version of {group}"))?;
    Ok(found)
}
