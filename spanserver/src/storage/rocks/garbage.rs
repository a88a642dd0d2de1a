//! Removes the rows of tablet parts that were replaced or dropped (Z24).
//!
//! ```text
//!   dropped ── the drop is synced, no view is pinned ── condemned ── no row is left ── forgotten
//! ```
//! Every compaction drops the condemned rows that it meets. [`Rocks::sweep_step`] deletes the files
//! that have no others, and asks for compactions of the rest. Nothing is written for each row.
//!
//! A compaction filter ignores snapshots, and sees no deletions. It turns a version above the horizon
//! into a deletion. Both kinds go as in [`super::space`].

use super::keys::{TabletId, timestamp};
use super::parts::Part;
use super::space::{TIMESTAMP_BYTES, without_timestamp};
use super::tablets::Tablets;
use super::{Cursor, Db, Rocks, VERSIONS, beyond_repair, family, finish, size, storage_error};
use crate::storage::{Durability, StorageError};
use parking_lot::Mutex;
use proto::{Key, KeyRange};
use rocksdb::ReadOptions;
use rocksdb::compaction_filter::{CompactionFilter, Decision};
use rocksdb::compaction_filter_factory::{CompactionFilterContext, CompactionFilterFactory};
use std::collections::{BTreeMap, VecDeque};
use std::ffi::CStr;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use truetime::Timestamp;

/// Tablet parts with rows that must be removed. Their keys are never written again.
#[derive(Default)]
pub struct Garbage {
    dropped: Vec<Part>,
    condemned: VecDeque<Part>,
    /// Condemned parts that are not worth a compaction before the next round.
    postponed: Vec<Part>,
}

/// The stored keys of the condemned parts. A database's compactions share them.
#[derive(Clone, Default)]
pub(crate) struct Condemned(Arc<Mutex<Filter>>);

/// The end of each range, by its start. A compaction keeps those of its beginning.
#[derive(Clone, Default)]
pub(crate) struct Filter(Arc<BTreeMap<Vec<u8>, Key>>);

impl Condemned {
    fn change(&self, change: impl FnOnce(&mut BTreeMap<Vec<u8>, Key>)) {
        change(Arc::make_mut(&mut self.0.lock().0));
    }
}

impl CompactionFilterFactory for Condemned {
    type Filter = Filter;

    fn create(&mut self, _: CompactionFilterContext) -> Filter {
        self.0.lock().clone()
    }

    fn name(&self) -> &CStr {
        c"garbage"
    }
}

impl CompactionFilter for Filter {
    fn filter(&mut self, _level: u32, key: &[u8], _value: &[u8]) -> Decision {
        // With its timestamp, a live key just before a part could compare as inside it.
        let key = &key[..key.len().saturating_sub(TIMESTAMP_BYTES)];
        let before = self.0.range::<[u8], _>((Bound::Unbounded, Bound::Included(key))).next_back();
        if before.is_some_and(|(_, end)| key < &end[..]) {
            Decision::Remove
        } else {
            Decision::Keep
        }
    }

    fn name(&self) -> &CStr {
        c"garbage"
    }
}

impl Garbage {
    /// Finds all unused rows that earlier processes left behind. The search jumps from one part to
    /// the next instead of reading every row.
    pub fn find(db: &Db, tablets: &Tablets) -> Result<Garbage, StorageError> {
        let mut garbage = Garbage::default();
        let mut cursor = newest_versions(db, ReadOptions::default());
        cursor.seek_to_first();
        while let Some((stored, _)) = cursor.item() {
            let tablet = TabletId::of(stored).ok_or_else(|| {
                beyond_repair(format!("a version with a key of {} bytes", stored.len()))
            })?;
            let start = Key::copy_from_slice(&stored[TabletId::PREFIX_BYTES..]);
            let rest = KeyRange { start, end: Key::new() };
            let mut part = Part { tablet, range: rest };
            // An unused part ends at the next live part with the same generation, if there is one.
            let live = tablets.parts(tablet.group, &part.range);
            let next = live.into_iter().find(|live| live.tablet == tablet);
            match next {
                Some(live) if live.range.start == part.range.start => {
                    part.range.end = live.range.end
                }
                next => {
                    part.range.end = next.map_or(Key::new(), |live| live.range.start);
                    if Some(tablet) != tablets.incoming(tablet.group) {
                        garbage.add([part.clone()]);
                    }
                }
            }
            let (_, end) = part.stored_range();
            if end.is_empty() {
                break;
            }
            cursor.seek(end);
        }
        finish(&cursor, || "tablets of all groups".into())?;
        Ok(garbage)
    }

    pub fn add(&mut self, parts: impl IntoIterator<Item = Part>) {
        self.dropped.extend(parts);
    }

    /// Tries the postponed parts again.
    pub fn begin_round(&mut self) {
        self.condemned.extend(self.postponed.drain(..));
    }
}

impl Rocks {
    /// Removes some garbage. Returns whether more can be removed now.
    pub(super) fn sweep_step(&self) -> Result<bool, StorageError> {
        self.condemn()?;
        let Some(part) = self.garbage.lock().condemned.pop_front() else { return Ok(false) };
        self.delete_own_files(&part)?;
        self.weigh_condemned(Some(&part));
        let (start, end) = part.stored_range();
        let first = first_row(&self.db, &part)?;
        let is_compacted = first.as_ref().is_some_and(|first| {
            let bytes = size::of(&self.db, std::slice::from_ref(&part));
            // A failed compaction loses nothing, and may only lack room.
            let compacted = self.space.lock().compact_garbage(&self.db, first, &end, bytes);
            compacted
                .inspect_err(|error| tracing::warn!(%error, "cannot remove dropped rows"))
                .is_ok_and(|is_done| is_done)
        });
        let left = if is_compacted { first_row(&self.db, &part)? } else { first.clone() };
        if left.is_none() {
            self.weigh_condemned(None);
        }
        let mut garbage = self.garbage.lock();
        match left {
            None => self.condemned.change(|ranges| drop(ranges.remove(&start))),
            Some(_) if left == first => garbage.postponed.push(part),
            Some(_) => garbage.condemned.push_back(part),
        }
        Ok(!garbage.condemned.is_empty())
    }

    fn delete_own_files(&self, part: &Part) -> Result<(), StorageError> {
        let Some([first, last]) = own_files(&self.db, part)? else { return Ok(()) };
        self.space.lock().delete_files(&self.db, &first, &last)
    }

    /// Notes the size of the queued parts and of one more.
    pub(super) fn weigh_condemned(&self, more: Option<&Part>) {
        let garbage = self.garbage.lock();
        let parts = garbage.condemned.iter().chain(&garbage.postponed).chain(more);
        let parts = Vec::from_iter(parts.cloned());
        drop(garbage);
        self.space.lock().condemned_bytes = size::in_files(&self.db, &parts);
    }

    /// A pinned view may be older than a drop, and a crash must not undo one.
    fn condemn(&self) -> Result<(), StorageError> {
        let mut garbage = self.garbage.lock();
        if garbage.dropped.is_empty() || self.pins.load(Ordering::Acquire) > 0 {
            return Ok(());
        }
        let parts = std::mem::take(&mut garbage.dropped);
        drop(garbage); // writers need it
        self.make_durable(Durability::Synced)?;
        self.condemned.change(|ranges| ranges.extend(parts.iter().map(Part::stored_range)));
        self.garbage.lock().condemned.extend(parts.iter().cloned());
        // That needs no room, so it precedes all compactions.
        parts.iter().try_for_each(|part| self.delete_own_files(part))
    }
}

/// The first and the last key of the files that have only rows of a part. RocksDB can delete such
/// files without reading them, except in level 0.
fn own_files(db: &Db, part: &Part) -> Result<Option<[Vec<u8>; 2]>, StorageError> {
    let (start, end) = part.stored_range();
    let files = db.live_files().map_err(storage_error)?.into_iter();
    let files = files.filter(|file| file.column_family_name == VERSIONS && file.level > 0);
    let spans = files.filter_map(|file| {
        Some((without_timestamp(file.start_key?), without_timestamp(file.end_key?)))
    });
    let own = spans.filter(|(first, last)| *first >= start && last[..] < end[..]);
    Ok(own.map(|(_, last)| last).max().map(|last| [start, last]))
}

/// The stored key of the first row that a part still has.
fn first_row(db: &Db, part: &Part) -> Result<Option<Vec<u8>>, StorageError> {
    let mut cursor = newest_versions(db, part.bounds());
    cursor.seek_to_first();
    finish(&cursor, || format!("an old tablet of {}", part.tablet.group))?;
    Ok(cursor.key().map(<[u8]>::to_vec))
}

/// A cursor over the newest version of each stored row, within the bounds in `options`.
fn newest_versions(db: &Db, mut options: ReadOptions) -> Cursor<'_> {
    options.set_total_order_seek(true);
    options.set_timestamp(timestamp(Timestamp::MAX));
    db.raw_iterator_cf_opt(family(db, VERSIONS), options)
}
