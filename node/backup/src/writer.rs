//! Writes rows, in the order of their keys, to the parts of a backup.

use crate::catalog::Catalog;
use crate::difference::Changes;
use crate::error::Result;
use crate::folder::Folder;
use crate::level;
use crate::manifest::{Manifest, Part};
use crate::part::Draft;
use proto::{Key, KeyRange};

/// The parts of a backup with history are smaller, because a restore holds one of each backup.
const HISTORY_PART_BYTES: usize = 1 << 20;

/// A backup in progress. The caller reads each [range](Self::next_range), and [adds](Self::add) it.
pub(crate) struct Writer<'a> {
    folder: &'a Folder<'a>,
    catalog: &'a Catalog,
    /// The keys to back up.
    keys: KeyRange,
    /// The manifest so far.
    pub manifest: Manifest,
    /// Whether each part is recorded for a later process.
    pub has_journal: bool,
    part_bytes: usize,
    draft: Draft,
    /// The first key that has not been added, or `None` after the last.
    next: Option<Key>,
}

/// The key at which the next part starts, or `None` after the last part.
fn end_of(parts: &[Part]) -> Option<Key> {
    match parts.last() {
        None => Some(Key::new()),
        Some(last) => (!last.to.is_empty()).then(|| last.to.clone()),
    }
}

impl<'a> Writer<'a> {
    /// Continues after the parts that `manifest` has. A part is closed at `part_bytes`.
    pub fn new(
        folder: &'a Folder<'a>,
        catalog: &'a Catalog,
        keys: KeyRange,
        manifest: Manifest,
        part_bytes: usize,
    ) -> Writer<'a> {
        let limit = if manifest.extras.has_history { HISTORY_PART_BYTES } else { usize::MAX };
        let (next, part_bytes, draft) =
            (end_of(&manifest.parts), part_bytes.min(limit), Draft::default());
        Writer { folder, catalog, keys, manifest, has_journal: false, part_bytes, draft, next }
    }

    /// The next keys to read, or `None` after the last.
    pub fn next_range(&self) -> Option<KeyRange> {
        let from = self.next.as_ref()?.max(&self.keys.start);
        Some(
            self.catalog
                .range_from(from)
                .common(&self.keys)
                .expect("a part begins after the last key"),
        )
    }

    /// The size of the backup so far.
    pub fn bytes(&self) -> u64 {
        self.manifest.parts.iter().map(|part| part.bytes).sum::<u64>() + self.draft.len() as u64
    }

    /// Adds the rows at the start of the range that [`next_range`](Self::next_range) has returned.
    pub fn add(&mut self, range: KeyRange, mut found: Changes) -> Result<()> {
        // With history, a restore may choose a time before the drop.
        if !self.manifest.extras.has_history {
            found.skip_retired(&range);
        }
        // A sample keeps the values of rows that were deleted since. The planner takes a new one.
        found.records.retain(|record| !tables::samples::is_sample(&record.key));
        let end = found.resume.unwrap_or(range.end);
        // After the last key to back up, use the empty key, which means "no end". The last part is
        // always unbounded, even if keys from other databases follow.
        let end = if self.keys.contains(&end) { end } else { Key::new() };
        self.next = (!end.is_empty()).then(|| end.clone());
        let Manifest { about, parts, extras } = &mut self.manifest;
        for record in &found.records {
            self.draft.add(record);
            about.level = about.level.max(level::of_record(self.catalog, record));
        }
        // Close the part where the catalog ends, so that table rows can be counted separately.
        if end.is_empty() || end == self.catalog.range.end || self.draft.len() >= self.part_bytes {
            let from = end_of(parts).expect("a part after the last one");
            let (number, draft) = (parts.len() + 1, std::mem::take(&mut self.draft));
            let part = self.folder.add(about, extras, number, (from, end), &draft)?;
            if self.has_journal {
                self.folder.record(about, number, &part)?;
            }
            parts.push(part);
        }
        Ok(())
    }
}
