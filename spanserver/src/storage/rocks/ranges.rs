//! Reads many ranges with one cursor (R8). The lookups of a join are short ranges, and creating a
//! cursor costs more than reading one of them.
//!
//! The cursor does not know where each range ends, so it could step through any number of deleted
//! rows in the gaps. It gives up after [`SKIPPED_MAX`] in a row. Each range then gets its own.

use super::keys::{TabletId, split_version, timestamp};
use super::{Cursor, Rocks, VERSIONS, family, finish};
use crate::storage::StorageError;
use proto::ranges::RangeRead;
use proto::{GroupId, Key, KeyRange, Page};
use rocksdb::ErrorKind;
use truetime::Timestamp;

/// Skipping this many hidden versions takes about as long as creating a few cursors.
const SKIPPED_MAX: u64 = 256;

impl Rocks {
    /// Returns `None` if each range needs its own cursor.
    pub(super) fn find_ranges(
        &self,
        group: GroupId,
        read: &RangeRead,
        at: Timestamp,
        max_bytes: usize,
    ) -> Result<Option<Page>, StorageError> {
        let ([first, .., last], false) = (&read.ranges[..], read.is_backward) else {
            return Ok(None);
        };
        let hull = KeyRange { start: first.start.clone(), end: last.end.clone() };
        let tablets = self.tablets.read();
        let [part] = &tablets.parts(group, &hull)[..] else { return Ok(None) };
        let mut options = part.bounds();
        options.set_timestamp(timestamp(at));
        options.set_max_skippable_internal_keys(SKIPPED_MAX);
        let mut cursor = self.db.raw_iterator_cf_opt(family(&self.db, VERSIONS), options);
        drop(tablets);
        let page = fill(&mut cursor, part.tablet, read, max_bytes)?;
        if cursor.status().is_err_and(|error| error.kind() == ErrorKind::Incomplete) {
            return Ok(None);
        }
        finish(&cursor, || format!("versions of {group}"))?;
        Ok(Some(page))
    }
}

/// A cursor that has stopped is not moved again, so that it keeps its error.
fn fill(
    cursor: &mut Cursor<'_>,
    tablet: TabletId,
    read: &RangeRead,
    max_bytes: usize,
) -> Result<Page, StorageError> {
    let is_full =
        |page: &Page| page.rows.len() >= read.rows as usize || page.rows.bytes() >= max_bytes;
    let mut page = Page::default();
    cursor.seek_to_first();
    for range in &read.ranges {
        if is_full(&page) {
            return Ok(Page { resume: Some(range.start.clone()), ..page });
        }
        if cursor.key().is_some_and(|stored| stored[TabletId::PREFIX_BYTES..] < range.start[..]) {
            cursor.seek(tablet.key(&range.start));
        }
        while let Some((stored, version)) = cursor.item()
            && let key = &stored[TabletId::PREFIX_BYTES..]
            && range.contains(key)
        {
            if is_full(&page) {
                return Ok(Page { resume: Some(Key::copy_from_slice(key)), ..page });
            }
            let (written, value) = split_version(tablet.group, version)?;
            page.rows.push(key, value, written);
            cursor.next();
        }
    }
    Ok(page)
}

#[cfg(test)]
mod tests {
    use super::super::tests::{G, put};
    use super::*;
    use crate::storage::{Durability, Engine};

    #[test]
    fn the_cursor_gives_up_in_a_gap_of_deleted_rows() {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        let gap = (0..SKIPPED_MAX * 2).map(|n| format!("m{n}").into_bytes());
        let gap = gap.flat_map(|key| [put(&key, 1, Some(b"row")), put(&key, 2, None)]);
        let ends = [put(b"a", 1, Some(b"row")), put(b"y", 1, Some(b"row"))];
        engine.write(&gap.chain(ends).collect::<Vec<_>>(), Durability::Buffered).unwrap();
        let ranges = [("a", "b"), ("y", "z")];
        let ranges = ranges.map(|(start, end)| KeyRange { start: start.into(), end: end.into() });
        let read = RangeRead::new(ranges.to_vec(), 10);
        let [before, after] = [1, 2].map(Timestamp::from_micros);
        let page = engine.find_ranges(G, &read, before, 100).unwrap().expect("one cursor");
        assert_eq!(page.rows.len(), 2);
        assert_eq!(engine.find_ranges(G, &read, after, 100).unwrap(), None);
        assert_eq!(engine.scan_ranges(G, &read, after, 100).unwrap(), page);
    }
}
