//! Finds single keys. Reads from memory share one cursor.
//!
//! Creating a cursor costs more than the seek. A cursor's timestamp cannot be changed, so the
//! kept cursor always finds the newest version of a key. That version may be too new for the
//! read. It may also be a deletion, for which RocksDB returns no timestamp. In both cases, a new
//! cursor seeks at the read timestamp.

use super::keys::{timestamp, versioned};
use super::reach::{Reach, Stop};
use super::{Cursor, Db, Rocks, VERSIONS, family, storage_error};
use crate::storage::AT_ONCE_BYTES_MAX;
use proto::request::Versioned;
use proto::{GroupId, Key};
use rocksdb::ReadOptions;
use std::sync::{Arc, Once};
use truetime::Timestamp;

self_cell::self_cell!(
    /// A cursor at [`Timestamp::MAX`], with its database.
    pub(super) struct Kept {
        owner: Arc<Db>,
        #[not_covariant]
        dependent: Cursor,
    }
);

impl Rocks {
    /// Finds the newest version of each key at or below a timestamp.
    pub(super) fn find(
        &self,
        group: GroupId,
        keys: &[impl AsRef<[u8]>],
        at: Timestamp,
    ) -> Result<Vec<Option<Versioned>>, Stop> {
        let tablets = self.tablets.read();
        let stored = tablets.stored_keys(group, keys);
        let mut cursor = cursor(&self.db, at, Reach::Disk);
        drop(tablets);
        let find = |stored: Option<Vec<u8>>| match stored {
            Some(stored) => copy(&mut cursor, group, &stored),
            None => Ok(None),
        };
        stored.into_iter().map(find).collect()
    }

    /// Like [`find`](Self::find), within [`Reach::Memory`].
    pub(super) fn find_in_memory(
        &self,
        group: GroupId,
        keys: &[Key],
        at: Timestamp,
    ) -> Result<Vec<Option<Versioned>>, Stop> {
        let tablets = Reach::Memory.lock(&self.tablets)?;
        let stored = tablets.stored_keys(group, keys);
        let mut place = self.kept.try_lock();
        let mut kept = self.renewed(place.as_mut().and_then(|place| place.take()))?;
        let (mut older, mut bytes) = (None, 0);
        let find = |stored: Option<Vec<u8>>| {
            let Some(stored) = stored else { return Ok(None) };
            let mut found = kept.with_dependent_mut(|_, newest| copy(newest, group, &stored))?;
            if at < Timestamp::MAX && found.as_ref().is_none_or(|(written, _)| *written > at) {
                let older = older.get_or_insert_with(|| cursor(&self.db, at, Reach::Memory));
                found = copy(older, group, &stored)?;
            }
            bytes += found.as_ref().map_or(0, |(_, value)| value.len());
            if bytes > AT_ONCE_BYTES_MAX { Err(Stop::OutOfReach) } else { Ok(found) }
        };
        let found = stored.into_iter().map(find).collect::<Result<_, _>>()?;
        // A cursor that has failed is not kept.
        if let Some(place) = &mut place {
            **place = Some(kept);
        }
        Ok(found)
    }

    /// Returns a cursor that sees all writes so far.
    fn renewed(&self, kept: Option<Kept>) -> Result<Kept, Stop> {
        static FIRST_REUSE: Once = Once::new();
        let Some(mut kept) = kept else {
            return Ok(Kept::new(self.db.clone(), |db| cursor(db, Timestamp::MAX, Reach::Memory)));
        };
        kept.with_dependent_mut(|_, cursor| cursor.refresh()).map_err(storage_error)?;
        FIRST_REUSE.call_once(|| tracing::debug!("point reads reuse a cursor"));
        Ok(kept)
    }
}

/// Creates a cursor that looks up single keys at a timestamp. RocksDB's `Get` cannot be used,
/// because it stops at the first table that has the key. Log replay can write an old version
/// late, and `Get` would then return that version instead of the one with the newest timestamp.
/// Bloom filters speed up this cursor too, because a key's prefix is the whole key
/// (`options::versions`).
pub(super) fn cursor(db: &Db, at: Timestamp, reach: Reach) -> Cursor<'_> {
    let mut options = ReadOptions::default();
    options.set_prefix_same_as_start(true);
    options.set_timestamp(timestamp(at));
    reach.limit(&mut options);
    db.raw_iterator_cf_opt(family(db, VERSIONS), options)
}

/// Finds the stored version of a key that a cursor sees.
pub(super) fn seek<'c>(
    cursor: &'c mut Cursor<'_>,
    group: GroupId,
    stored: &[u8],
) -> Result<Option<&'c [u8]>, Stop> {
    cursor.seek(stored);
    match cursor.item() {
        Some((found, version)) => Ok((found == stored).then_some(version)),
        None => Stop::check(cursor, group).map(|()| None),
    }
}

fn copy(cursor: &mut Cursor<'_>, group: GroupId, stored: &[u8]) -> Result<Option<Versioned>, Stop> {
    Ok(seek(cursor, group, stored)?.map(|version| versioned(group, version)).transpose()?)
}
