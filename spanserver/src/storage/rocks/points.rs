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
use crate::storage::cache::Looked;
use proto::GroupId;
use proto::request::Versioned;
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
        reach: Reach,
    ) -> Result<Vec<Option<Versioned>>, Stop> {
        self.rows.get((group, at), keys, |missing| self.find_stored(group, missing, at, reach))
    }

    fn find_stored(
        &self,
        group: GroupId,
        keys: &[&[u8]],
        at: Timestamp,
        reach: Reach,
    ) -> Result<Vec<Looked>, Stop> {
        let tablets = reach.lock(&self.tablets)?;
        let stored = tablets.stored_keys(group, keys);
        let mut place = (reach == Reach::Memory).then(|| self.kept.try_lock()).flatten();
        let mut kept = self.renewed(place.as_mut().and_then(|place| place.take()), reach)?;
        let (mut older, mut bytes) = (None, 0);
        if reach == Reach::Disk && keys.len() > 1 {
            // Many waits for the disk must not delay a change of the tablets.
            older = (at < Timestamp::MAX).then(|| cursor(&self.db, at, reach));
            drop(tablets);
        }
        let find = |stored: Option<Vec<u8>>| {
            let Some(stored) = stored else { return Ok((None, false)) };
            let mut found = kept.with_dependent_mut(|_, newest| copy(newest, group, &stored))?;
            let is_newest = found.as_ref().is_some_and(|(written, _)| *written <= at);
            if at < Timestamp::MAX && !is_newest {
                found =
                    copy(older.get_or_insert_with(|| cursor(&self.db, at, reach)), group, &stored)?;
            }
            bytes += found.as_ref().map_or(0, |(_, value)| value.len());
            if bytes > AT_ONCE_BYTES_MAX {
                reach.allows_more()?;
            }
            Ok((found, is_newest))
        };
        let found = stored.into_iter().map(find).collect::<Result<_, Stop>>()?;
        // A cursor that has failed is not kept.
        if let Some(place) = &mut place {
            **place = Some(kept);
        }
        Ok(found)
    }

    /// Returns a cursor that sees all writes so far.
    fn renewed(&self, kept: Option<Kept>, reach: Reach) -> Result<Kept, Stop> {
        static FIRST_REUSE: Once = Once::new();
        let Some(mut kept) = kept else {
            return Ok(Kept::new(self.db.clone(), |db| cursor(db, Timestamp::MAX, reach)));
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
