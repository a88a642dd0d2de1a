//! Reads all versions of keys, not only those visible at one timestamp.

use super::keys::{TabletId, timestamp, versioned};
use super::parts::Part;
use super::{Cursor, Db, VERSIONS, beyond_repair, family, finish};
use crate::storage::page::PageInProgress;
use crate::storage::{StorageError, VersionPage};
use proto::{GroupId, Key, Value};
use rocksdb::ReadOptions;
use std::collections::VecDeque;
use truetime::Timestamp;

/// Makes a cursor return all versions between two timestamps, inclusive. Its keys are then in
/// RocksDB's internal format.
///
/// Compaction has set the timestamp of some versions below the horizon to zero. These versions are
/// returned only if `from` is zero. Callers with a later `from` do not need them.
pub fn find_all(options: &mut ReadOptions, from: Timestamp, to: Timestamp) {
    options.set_iter_start_ts(timestamp(from));
    options.set_timestamp(timestamp(to));
}

/// Whether a part has no versions, not even deletions. Returns false if it cannot be read.
pub fn is_empty(db: &Db, part: &Part) -> bool {
    let mut options = part.bounds();
    find_all(&mut options, Timestamp::MIN, Timestamp::MAX);
    let mut cursor = db.raw_iterator_cf_opt(family(db, VERSIONS), options);
    cursor.seek_to_first();
    !cursor.valid() && cursor.status().is_ok()
}

/// Fills a page from cursors over the parts of its range.
pub fn read<'a>(
    group: GroupId,
    cursors: impl Iterator<Item = Cursor<'a>>,
    mut page: PageInProgress,
) -> Result<VersionPage, StorageError> {
    let mut history = History::default();
    for mut cursor in cursors {
        cursor.seek_to_first();
        while let Some((stored, value)) = cursor.item() {
            let (key, at, value) = version(group, stored, value)?;
            if history.key != key {
                if !history.move_to(&mut page) {
                    return Ok(page.more());
                }
                history = History { key, ..History::default() };
            }
            history.push_older(at, value, &page);
            cursor.next();
        }
        finish(&cursor, || format!("versions of {group}"))?;
    }
    Ok(if history.move_to(&mut page) { page.end() } else { page.more() })
}

/// The versions of one key. RocksDB returns them newest first.
#[derive(Default)]
struct History {
    key: Key,
    oldest: Option<Timestamp>,
    at_horizon: Option<(Timestamp, Value)>,
    /// The requested versions above the horizon, newest first. If they do not fit into a page, the
    /// newest are left out.
    newer: VecDeque<(Timestamp, Option<Value>)>,
    bytes: usize,
    left_out: bool,
}

impl History {
    fn push_older(&mut self, at: Timestamp, value: Option<Value>, page: &PageInProgress) {
        // Versions should arrive newest first. Skip any that is out of order: it is a duplicate, or
        // was written after the snapshot. Also skip versions that are older than the row at the
        // horizon, because no read can see them.
        if self.oldest.is_some_and(|oldest| at >= oldest || oldest <= page.horizon) {
            return;
        }
        self.oldest = Some(at);
        if at <= page.horizon {
            self.at_horizon = value.map(|value| (at, value));
            return;
        }
        if !page.wanted.takes(&self.key, at) {
            return;
        }
        self.bytes += value.as_ref().map_or(0, Value::len);
        self.newer.push_back((at, value));
        while self.bytes > page.max_bytes && self.newer.len() > 1 {
            let newest = self.newer.pop_front().expect("there are two");
            self.bytes -= newest.1.map_or(0, |value| value.len());
            self.left_out = true;
        }
    }

    /// Adds the versions to the page. Returns false if the page is full.
    fn move_to(&self, page: &mut PageInProgress) -> bool {
        if self.oldest.is_none() {
            return true;
        }
        let at_horizon = self.at_horizon.as_ref().map(|(at, value)| (*at, value));
        let newer = self.newer.iter().rev().map(|(at, value)| (*at, value.as_ref()));
        page.push_key(&self.key, at_horizon, newer) && !self.left_out
    }
}

/// The key of a version, as a cursor over all versions returns it.
#[derive(Clone, Copy)]
pub(crate) struct Entry<'c> {
    /// The row's key, with the prefix of its tablet.
    pub key: &'c [u8],
    /// Compaction may have set this to zero, if it is below the horizon.
    pub at: Timestamp,
    /// Whether the version is a row, and no deletion.
    pub is_row: bool,
}

/// Splits RocksDB's internal key: tablet, key, timestamp (8 bytes), kind and sequence number (8
/// bytes, the kind first).
#[inline]
pub fn entry(group: GroupId, stored: &[u8]) -> Result<Entry<'_>, StorageError> {
    /// RocksDB's type tag for a value, `kTypeValue`. The other kinds in this family are deletions.
    const VALUE: u8 = 1;
    let entry = stored.split_last_chunk::<8>().and_then(|(rest, [kind, ..])| {
        let (key, at) = rest.split_last_chunk::<8>()?;
        let at = Timestamp::from_micros(u64::from_le_bytes(*at));
        (key.len() >= TabletId::PREFIX_BYTES).then_some(Entry { key, at, is_row: *kind == VALUE })
    });
    entry.ok_or_else(|| {
        beyond_repair(format!("a version of {group} with a key of {} bytes", stored.len()))
    })
}

/// Copies a version.
pub fn version(
    group: GroupId,
    stored: &[u8],
    value: &[u8],
) -> Result<(Key, Timestamp, Option<Value>), StorageError> {
    let Entry { key, at, is_row } = entry(group, stored)?;
    let key = Key::copy_from_slice(&key[TabletId::PREFIX_BYTES..]);
    if !is_row {
        return Ok((key, at, None));
    }
    let (written, value) = versioned(group, value)?;
    Ok((key, written, Some(value)))
}
