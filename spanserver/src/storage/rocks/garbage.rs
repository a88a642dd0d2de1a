//! Incrementally removes the rows of tablet parts that were replaced or dropped.

use super::keys::{TabletId, timestamp, versioned};
use super::parts::Part;
use super::space::without_timestamp;
use super::tablets::Tablets;
use super::{Cursor, Db, VERSIONS, beyond_repair, family, finish, storage_error};
use crate::storage::StorageError;
use proto::{Key, KeyRange};
use rocksdb::{ReadOptions, WriteBatch};
use std::collections::VecDeque;
use truetime::Timestamp;

/// Tablet parts with rows that must be removed. Their keys are never written again.
#[derive(Default)]
pub struct Garbage {
    parts: VecDeque<Part>,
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
        self.parts.extend(parts);
    }

    pub fn is_empty(&self) -> bool {
        self.parts.is_empty()
    }

    /// Takes the next part from the queue. If sweeping does not finish the part, the caller must
    /// requeue the remainder.
    pub fn take(&mut self) -> Option<Part> {
        self.parts.pop_front()
    }
}

/// The first and the last key of the files that have only rows of a part. RocksDB can delete such
/// files without reading them, except in level 0.
pub fn own_files(db: &Db, part: &Part) -> Result<Option<[Vec<u8>; 2]>, StorageError> {
    let (start, end) = part.stored_range();
    let files = db.live_files().map_err(storage_error)?.into_iter();
    let files = files.filter(|file| file.column_family_name == VERSIONS && file.level > 0);
    let spans = files.filter_map(|file| {
        Some((without_timestamp(file.start_key?), without_timestamp(file.end_key?)))
    });
    let own = spans.filter(|(first, last)| *first >= start && last[..] < end[..]);
    Ok(own.map(|(_, last)| last).max().map(|last| [start, last]))
}

/// Removes up to `max` rows of an unused part; returns the rest.
///
/// Each row gets one deletion, at the timestamp of its newest version, which hides all versions.
/// When the horizon is above that timestamp, compaction removes the deletion and the versions. (The
/// `rocksdb` crate does not expose RocksDB's timestamped range deletion.)
pub fn sweep(db: &Db, part: Part, max: usize) -> Result<Option<Part>, StorageError> {
    let mut rest = None;
    let mut batch = WriteBatch::default();
    let mut cursor = newest_versions(db, part.bounds());
    cursor.seek_to_first();
    while let Some((stored, value)) = cursor.item() {
        if batch.len() == max {
            let start = Key::copy_from_slice(&stored[TabletId::PREFIX_BYTES..]);
            rest = Some(Part { range: KeyRange { start, ..part.range.clone() }, ..part });
            break;
        }
        let (written, _) = versioned(part.tablet.group, value)?;
        batch.delete_cf_with_ts(family(db, VERSIONS), stored, timestamp(written));
        cursor.next();
    }
    finish(&cursor, || format!("an old tablet of {}", part.tablet.group))?;
    // This write needs no sync, because the rows are found again the next time the folder is
    // opened.
    db.write(batch).map_err(storage_error)?;
    Ok(rest)
}

/// A cursor over the newest version of each stored row, within the bounds in `options`.
fn newest_versions(db: &Db, mut options: ReadOptions) -> Cursor<'_> {
    options.set_total_order_seek(true);
    options.set_timestamp(timestamp(Timestamp::MAX));
    db.raw_iterator_cf_opt(family(db, VERSIONS), options)
}
