//! Returns the space of deleted rows to the file system (R11).
//!
//! A deletion frees space only when a compaction merges it with the row, after the horizon has
//! passed it. RocksDB starts compactions because of writes, so it starts none on an idle server.
//!
//! Each file with deletions gets a [`Note`] with the time of the newest write. When the horizon has
//! reached that time, the file's keys are compacted through the bottom level. One step covers about
//! [`STEP_BYTES`] of that level, so that the server can stop between two steps.
//!
//! A small file with scattered deletions can overlap the whole database. So only *dense* deletions
//! are compacted at once. The others share a budget of [`SPARSE_BYTES_PER_ROUND`].
//!
//! Deleted rows also have copies in the write-ahead log, in truncated log entries and in the
//! records of prepared transactions. [`Space::tidy`] removes these after the last step.
//!
//! Ingested files (I1) are small, and go to the bottom level, where RocksDB never merges them. Too
//! many would not stay open, so further steps merge neighbours.

use super::room::{REQUESTED_MARGIN_BYTES, free_bytes, from_level_0};
use super::{Db, META, TABLETS, VERSIONS, family, log_family, storage_error};
use crate::storage::StorageError;
use rocksdb::{BottommostLevelCompaction, ColumnFamily, CompactOptions, LiveFile, properties};
use std::collections::{BTreeMap, BTreeSet};
use truetime::Timestamp;

/// The size at which a step takes no further file of the bottom level.
const STEP_BYTES: u64 = 64 << 20;
/// Work is done at once if it can remove at least one in this many entries or bytes.
const WORTH_ONE_IN: u64 = 10;
/// How many bytes may be rewritten for sparse deletions, for each call of [`Space::note`].
const SPARSE_BYTES_PER_ROUND: u64 = 16 << 20;
/// The assumed size of an entry in a file whose counts RocksDB has not loaded.
const ENTRY_BYTES: u64 = 64;
/// This many neighbouring files, each smaller than `SMALL_BYTES`, are merged.
const SMALL_FILES: usize = 32;
const SMALL_BYTES: u64 = 8 << 20;
/// The length of the timestamp at the end of a key in `versions`.
pub const TIMESTAMP_BYTES: usize = 8;

/// A range of stored keys, including both ends.
#[derive(Clone, Debug)]
pub(super) struct Span {
    pub first: Vec<u8>,
    pub last: Vec<u8>,
}

impl Span {
    pub fn overlaps(&self, other: &Span) -> bool {
        self.first <= other.last && other.first <= self.last
    }
}

/// A table file of `versions`.
#[derive(Clone, Debug)]
pub(super) struct File {
    name: String,
    pub level: i32,
    pub span: Span,
    pub bytes: u64,
    entries: u64,
    deletions: u64,
}

#[cfg(test)]
impl File {
    /// A file with one key.
    pub fn sized(level: i32, key: u8, bytes: u64) -> File {
        let span = Span { first: vec![key], last: vec![key] };
        File { name: String::new(), level, span, bytes, entries: 1, deletions: 0 }
    }
}

/// A file with deletions, and the horizon at which they can be removed.
#[derive(Debug)]
struct Note {
    span: Span,
    due_at: Timestamp,
}

/// The work that is left. It is not stored, because the files show it again after a restart.
#[derive(Debug, Default)]
pub struct Space {
    /// The notes by file name. There is at most one for each file.
    notes: BTreeMap<String, Note>,
    newest_write: Timestamp,
    /// Bytes that were rewritten for sparse deletions, and that the budget has not covered yet.
    debt_bytes: u64,
    /// The same for small parts of garbage.
    garbage_debt_bytes: u64,
    /// Bytes that were freed since the last [`tidy`](Self::tidy).
    freed_bytes: u64,
    /// Whether there may be small files to merge.
    may_merge: bool,
    /// The size of the condemned rows, which no compaction writes again.
    pub condemned_bytes: u64,
    /// Why the full compaction in progress has left out a range.
    skipped: Option<StorageError>,
}

impl Space {
    /// Writes the deletions in memory to a file, and notes all files with deletions.
    pub fn note(&mut self, db: &Db, newest_write: Timestamp) -> Result<(), StorageError> {
        let versions = family(db, VERSIONS);
        let pending = db.property_int_value_cf(versions, properties::NUM_DELETES_ACTIVE_MEM_TABLE);
        if pending.map_err(storage_error)? != Some(0) {
            db.flush_cf(versions).map_err(storage_error)?;
        }
        self.newest_write = newest_write;
        self.may_merge = true;
        self.debt_bytes = self.debt_bytes.saturating_sub(SPARSE_BYTES_PER_ROUND);
        self.garbage_debt_bytes = self.garbage_debt_bytes.saturating_sub(SPARSE_BYTES_PER_ROUND);
        self.update_notes(&files(db)?);
        Ok(())
    }

    /// Compacts one range with small files, or with deletions that `horizon` has passed. Returns
    /// whether there was one.
    pub fn step(&mut self, db: &Db, horizon: Timestamp) -> Result<bool, StorageError> {
        if self.notes.values().any(|note| note.due_at <= horizon) {
            let before = files(db)?;
            self.follow_compactions(&before);
            if let Some((file, is_dense)) = self.choose(&before, horizon) {
                self.compact_start_of(db, file, is_dense, &before, horizon)?;
                return Ok(true);
            }
        }
        if std::mem::take(&mut self.may_merge) {
            let before = files(db)?;
            if let Some(Span { first, last }) = small_neighbours(&before) {
                self.compact_rows(db, &first, Some(&last))?;
                self.may_merge = files(db)?.len() < before.len();
                return Ok(true);
            }
        }
        if self.freed_bytes > 0 {
            let live = db.live_files().map_err(storage_error)?;
            let others = live.iter().filter(|file| file.column_family_name != VERSIONS);
            let other_bytes: u64 = others.map(|file| file.size as u64).sum();
            self.tidy(db, self.freed_bytes * WORTH_ONE_IN >= other_bytes)?;
        }
        Ok(false)
    }

    /// Compacts one range that begins at the stored key `from`, whatever it contains. Returns the
    /// key at which to continue, or `None` after the last range.
    pub fn compact_from(&mut self, db: &Db, from: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        let last = end_of_step(&files(db)?, from, step_bytes(db));
        self.skipped.take_if(|_| from.is_empty());
        match self.compact_rows(db, from, last.as_deref()) {
            // A later range may make room.
            Err(error @ StorageError::Full(_)) => self.skipped = Some(error),
            compacted => compacted?,
        }
        if last.is_none() {
            self.tidy(db, true)?;
            self.skipped.take().map_or(Ok(()), Err)?;
        }
        Ok(last.map(|last| [&last[..], &[0]].concat()))
    }

    /// Compacts one range at the start of some garbage. Returns `false` if that would cost much more
    /// than it frees, and the budget of this round is used up.
    pub fn compact_garbage(
        &mut self,
        db: &Db,
        first: &[u8],
        end: &[u8],
        garbage_bytes: u64,
    ) -> Result<bool, StorageError> {
        if self.garbage_debt_bytes >= SPARSE_BYTES_PER_ROUND.max(garbage_bytes * WORTH_ONE_IN) {
            return Ok(false);
        }
        let before = files(db)?;
        let last = end_of_step(&before, first, step_bytes(db)).filter(|last| &last[..] < end);
        self.compact_rows(db, first, Some(last.as_deref().unwrap_or(end)))?;
        let old: BTreeSet<&String> = before.iter().map(|file| &file.name).collect();
        let new = files(db)?.into_iter().filter(|file| !old.contains(&file.name));
        let written: u64 = new.map(|file| file.bytes).sum();
        self.garbage_debt_bytes += written.saturating_sub(garbage_bytes * WORTH_ONE_IN);
        self.freed_bytes += garbage_bytes;
        Ok(true)
    }

    /// Deletes the files that have only keys from `first` to `last`.
    pub fn delete_files(&mut self, db: &Db, first: &[u8], last: &[u8]) -> Result<(), StorageError> {
        let bytes = || files(db).map(|all| all.iter().map(|file| file.bytes).sum::<u64>());
        let before = bytes()?;
        db.delete_file_in_range_cf(family(db, VERSIONS), first, last).map_err(storage_error)?;
        self.freed_bytes += before.saturating_sub(bytes()?);
        Ok(())
    }

    /// Compacts a range of `versions`, unless the new files would probably fill the disk (Z22).
    fn compact_rows(&self, db: &Db, first: &[u8], last: Option<&[u8]>) -> Result<(), StorageError> {
        let all = files(db)?;
        let is_within = |file: &&File| {
            &file.span.last[..] >= first && last.is_none_or(|last| &file.span.first[..] <= last)
        };
        let within = Vec::from_iter(all.iter().filter(is_within));
        let has_top = within.iter().any(|file| file.level == 0);
        let top = if has_top { kept_bytes(&from_level_0(&all)) } else { 0 };
        let needed = top.max(kept_bytes(&within)).saturating_sub(self.condemned_bytes);
        let (needed, free) = (needed + REQUESTED_MARGIN_BYTES, free_bytes(db.path()));
        if needed > free && needed > REQUESTED_MARGIN_BYTES {
            let [needed, free] = [needed, free].map(|bytes| bytes >> 20);
            return Err(StorageError::Full(format!(
                "some files were not compacted, because that needs {needed} MiB and {free} are free; \
                 drop more data, or enlarge the disk"
            )));
        }
        compact(db, family(db, VERSIONS), Some(first), last)
    }

    /// Flushes all families, so that RocksDB can delete the write-ahead log. With `compacts`, also
    /// compacts the families other than `versions`.
    fn tidy(&mut self, db: &Db, compacts: bool) -> Result<(), StorageError> {
        self.freed_bytes = 0;
        let default = family(db, rocksdb::DEFAULT_COLUMN_FAMILY_NAME);
        let others = [log_family(db), family(db, META), family(db, TABLETS), default];
        for each in others.into_iter().chain([family(db, VERSIONS)]) {
            db.flush_cf(each).map_err(storage_error)?;
        }
        others.into_iter().filter(|_| compacts).try_for_each(|each| compact(db, each, None, None))
    }

    /// Notes the new files with deletions, and forgets the files that are gone.
    fn update_notes(&mut self, files: &[File]) {
        self.follow_compactions(files);
        for file in files.iter().filter(|file| file.deletions > 0) {
            let note = Note { span: file.span.clone(), due_at: self.newest_write };
            self.notes.entry(file.name.clone()).or_insert(note);
        }
    }

    /// Passes the notes of files that are gone to the files that have their deletions now.
    /// Otherwise each compaction of a busy server would postpone these deletions.
    fn follow_compactions(&mut self, files: &[File]) {
        let live: BTreeSet<&String> = files.iter().map(|file| &file.name).collect();
        let gone: Vec<_> = self.notes.extract_if(.., |name, _| !live.contains(name)).collect();
        // A file of level 0 comes from memory, not from other files.
        for file in files.iter().filter(|file| file.deletions > 0 && file.level > 0) {
            let sources = gone.iter().filter(|(_, note)| note.span.overlaps(&file.span));
            if let Some(due_at) = sources.map(|(_, note)| note.due_at).min() {
                let note = Note { span: file.span.clone(), due_at };
                self.notes.entry(file.name.clone()).or_insert(note);
            }
        }
    }

    /// The next file to compact, and whether its deletions are dense.
    fn choose<'f>(&self, files: &'f [File], horizon: Timestamp) -> Option<(&'f File, bool)> {
        let is_due =
            |file: &&File| self.notes.get(&file.name).is_some_and(|note| note.due_at <= horizon);
        let is_dense = |file: &&File| {
            let near = files.iter().filter(|other| other.span.overlaps(&file.span));
            let deletions: u64 = near.clone().filter(is_due).map(|other| other.deletions).sum();
            deletions * WORTH_ONE_IN >= near.map(|other| other.entries).sum()
        };
        let due = files.iter().filter(is_due);
        let dense = due.clone().find(is_dense).map(|file| (file, true));
        let sparse = due.max_by_key(|file| file.deletions).filter(|_| self.debt_bytes == 0);
        dense.or(sparse.map(|file| (file, false)))
    }

    /// Compacts the first keys of a file, which replaces the file.
    fn compact_start_of(
        &mut self,
        db: &Db,
        file: &File,
        is_dense: bool,
        before: &[File],
        horizon: Timestamp,
    ) -> Result<(), StorageError> {
        let Span { first, last } = &file.span;
        let end = end_of_step(before, first, step_bytes(db)).filter(|end| end < last);
        let compacted = self.compact_rows(db, first, Some(end.as_ref().unwrap_or(last)));
        let after = files(db)?;
        self.follow_compactions(&after);
        let old: BTreeSet<&String> = before.iter().map(|file| &file.name).collect();
        let new = after.iter().filter(|file| !old.contains(&file.name));
        // Deletions that remain in the bottom level are newer than the horizon. They wait for a
        // later one, and so does a file that the compaction has failed to replace.
        let bottom = after.iter().map(|file| file.level).max();
        for remaining in new.clone().filter(|new| Some(new.level) == bottom).chain([file]) {
            if let Some(note) = self.notes.get_mut(&remaining.name) {
                note.due_at = self.newest_write.max(horizon.next());
            }
        }
        if !is_dense {
            self.debt_bytes += new.map(|file| file.bytes).sum::<u64>();
        }
        let bytes = |files: &[File]| files.iter().map(|file| file.bytes).sum::<u64>();
        self.freed_bytes += bytes(before).saturating_sub(bytes(&after));
        compacted
    }
}

/// The keys of the first [`SMALL_FILES`] small files in a row in the bottom level.
fn small_neighbours(files: &[File]) -> Option<Span> {
    let bottom = files.iter().map(|file| file.level).max()?;
    let mut files: Vec<&File> = files.iter().filter(|file| file.level == bottom).collect();
    files.sort_by_key(|file| &file.span.first);
    let mut rows = files.split(|file| file.bytes >= SMALL_BYTES);
    let row = rows.find_map(|row| row.first_chunk::<SMALL_FILES>())?;
    Some(Span { first: row[0].span.first.clone(), last: row[SMALL_FILES - 1].span.last.clone() })
}

/// The size of the files after their compaction, if each deletion removes one row.
fn kept_bytes(files: &[&File]) -> u64 {
    let sum = |of: fn(&File) -> u64| files.iter().map(|file| u128::from(of(file))).sum::<u128>();
    let deletions = sum(|file| file.deletions);
    let rows = sum(|file| file.entries).saturating_sub(deletions);
    (sum(|file| file.bytes) * rows.saturating_sub(deletions) / rows.max(1)) as u64
}

/// Steps shrink with the free space.
fn step_bytes(db: &Db) -> u64 {
    STEP_BYTES.min(free_bytes(db.path()) / 8)
}

/// The last key of a step that begins at `from`, or `None` if the step reaches the end.
fn end_of_step(files: &[File], from: &[u8], step_bytes: u64) -> Option<Vec<u8>> {
    let bottom = files.iter().map(|file| file.level).max()?;
    let is_ahead = |file: &&File| file.level == bottom && &file.span.last[..] >= from;
    let mut ahead: Vec<&File> = files.iter().filter(is_ahead).collect();
    ahead.sort_by_key(|file| &file.span.last);
    let mut bytes = 0;
    let last = ahead.into_iter().find(|file| {
        bytes += file.bytes;
        bytes >= step_bytes
    });
    last.map(|file| file.span.last.clone())
}

/// The stored key in a bound of a file of `versions`.
pub fn without_timestamp(mut key: Vec<u8>) -> Vec<u8> {
    key.truncate(key.len().saturating_sub(TIMESTAMP_BYTES));
    key
}

/// The files of `versions`.
pub(super) fn files(db: &Db) -> Result<Vec<File>, StorageError> {
    let describe = |file: LiveFile| {
        let first = without_timestamp(file.start_key?);
        let last = without_timestamp(file.end_key?);
        let bytes = file.size as u64;
        let entries = if file.num_entries == 0 { bytes / ENTRY_BYTES } else { file.num_entries };
        let name = file.name;
        let level = file.level;
        let deletions = file.num_deletions;
        Some(File { name, level, span: Span { first, last }, bytes, entries, deletions })
    };
    let live = db.live_files().map_err(storage_error)?.into_iter();
    Ok(live.filter(|file| file.column_family_name == VERSIONS).filter_map(describe).collect())
}

/// Compacts the keys from `first` to `last` through the bottom level.
fn compact(
    db: &Db,
    family: &ColumnFamily,
    first: Option<&[u8]>,
    last: Option<&[u8]>,
) -> Result<(), StorageError> {
    // The `rocksdb` crate drops the status of a compaction, but RocksDB counts the failures.
    let failures = || db.property_int_value(properties::BACKGROUND_ERRORS).map_err(storage_error);
    let before = failures()?;
    let mut options = CompactOptions::default();
    options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
    db.compact_range_cf_opt(family, first, last, &options);
    if failures()? == before {
        return Ok(());
    }
    let log = db.path().join("LOG");
    Err(StorageError::Io(format!("a compaction failed; {} has the reason", log.display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(name: &str, level: i32, keys: [u8; 2], entries: u64, deletions: u64) -> File {
        let span = Span { first: vec![keys[0]], last: vec![keys[1]] };
        File { name: name.into(), level, span, bytes: STEP_BYTES / 2, entries, deletions }
    }

    fn noted(files: &[File], newest_write: u64) -> Space {
        let newest_write = Timestamp::from_micros(newest_write);
        let mut space = Space { newest_write, ..Space::default() };
        space.update_notes(files);
        space
    }

    fn chosen<'f>(space: &Space, files: &'f [File], horizon: u64) -> Option<(&'f str, bool)> {
        let chosen = space.choose(files, Timestamp::from_micros(horizon));
        chosen.map(|(file, is_dense)| (&file.name[..], is_dense))
    }

    #[test]
    fn sparse_deletions_wait_for_the_budget_and_dense_ones_do_not() {
        let files = [
            file("rows", 6, [1, 4], 1_000, 0),
            file("few", 5, [1, 4], 2, 2),
            file("more rows", 6, [5, 9], 1_000, 0),
            file("many", 5, [5, 9], 500, 500),
        ];
        let mut space = noted(&files, 10);
        assert_eq!(chosen(&space, &files, 9), None);
        assert_eq!(chosen(&space, &files[..2], 10), Some(("few", false)));
        space.debt_bytes = 1;
        assert_eq!(chosen(&space, &files[..2], 10), None);
        assert_eq!(chosen(&space, &files, 10), Some(("many", true)));
    }

    #[test]
    fn a_compaction_does_not_postpone_deletions() {
        let mut space = noted(&[file("flushed", 0, [1, 4], 9, 9)], 10);
        let later = [file("flushed later", 0, [1, 4], 9, 9), file("merged", 5, [0, 6], 20, 9)];
        space.newest_write = Timestamp::from_micros(50);
        space.update_notes(&later);
        assert_eq!(chosen(&space, &later, 10), Some(("merged", true)));
        assert_eq!(space.notes.len(), 2);
    }

    #[test]
    fn a_step_ends_with_a_file_of_the_bottom_level() {
        let mut files =
            [[7, 8], [1, 2], [5, 6], [3, 4]].map(|keys| file("", 6, keys, 1, 0)).to_vec();
        files.push(file("", 0, [0, 3], 1, 0));
        assert_eq!(end_of_step(&files, &[], STEP_BYTES), Some(vec![4]));
        assert_eq!(end_of_step(&files, &[4, 0], STEP_BYTES), Some(vec![8]));
        assert_eq!(end_of_step(&files, &[7], STEP_BYTES), None);
    }
}
