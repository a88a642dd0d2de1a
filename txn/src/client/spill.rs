//! Moves the writes of a large transaction to temporary files (Z7).

use super::batch::yield_now;
use super::read_write::{ReadWrite, State};
use super::runs::{Entry, Run, RunWriter, Runs};
use crate::server::locks::escalation::{table_of, widen};
use crate::sizes::Sizes;
use crate::sorter::{Disk, NoDisk, Sorter};
use proto::Key;
use proto::stamp::IN_KEY;
use proto::{Error, KeyRange, Span};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A sort holds this fraction of the memory for writes.
const SORT_FRACTION: usize = 4;

/// The writes that a transaction has moved to files.
#[derive(Default)]
pub(super) struct Spilled {
    /// Whether the transaction may exceed one commit request (Z8).
    pub may_be_large: bool,
    /// Where the files go, and the memory beyond which they are used.
    disk: Option<(Arc<dyn Disk>, usize)>,
    pub runs: Runs,
    /// The number of writes before those in memory.
    pub count: usize,
    /// Where their stamped keys lie.
    pub unknown: Vec<Unknown>,
    /// A failed read that its caller could not report. The commit does.
    pub failure: Option<Error>,
}

/// The stamped keys of one table in one run.
pub(super) struct Unknown {
    /// The position of the first write.
    pub first: usize,
    /// The fewest bytes that a key has before its timestamp.
    known_bytes: usize,
    keys: KeyRange,
}

impl Spilled {
    /// Like [`State::has_unknown_in`].
    pub fn has_unknown_in(&self, range: &KeyRange, count: usize) -> Result<bool, Error> {
        let near = self.unknown.iter().filter(|of| of.first < count && of.keys.overlaps(range));
        let Some(known) = near.map(|of| of.known_bytes).min() else { return Ok(false) };
        let start = range.start.slice(..known.min(range.start.len()));
        let end = if range.end.len() > known {
            KeyRange::prefix(&range.end[..known]).end
        } else {
            range.end.clone()
        };
        for next in self.runs.merged(&KeyRange { start, end }, false, count, std::iter::empty()) {
            let (key, writes) = next?;
            let keys = writes.last().and_then(|write| write.unknown(&key));
            if keys.is_some_and(|keys| keys.overlaps(range)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub fn new(sizes: Sizes) -> Spilled {
        let disk =
            sizes.lifts_limits.then(|| (Arc::new(NoDisk) as Arc<dyn Disk>, sizes.spill_bytes));
        Spilled { may_be_large: sizes.lifts_limits, disk, ..Spilled::default() }
    }
}

fn write_run(disk: &dyn Disk, mut entries: Vec<Entry>) -> Result<Option<Run>, Error> {
    if entries.is_empty() {
        return Ok(None);
    }
    entries.sort_by(|(one, a), (other, b)| (one, a.position).cmp(&(other, b.position)));
    let mut writer = RunWriter::new(disk, entries.len())?;
    entries.into_iter().try_for_each(|(key, write)| writer.push(key, write))?;
    Ok(Some(writer.finish()?))
}

impl State {
    /// Writes a run of writes, and one of notes. An error changes nothing.
    fn spill(&mut self, disk: &dyn Disk) -> Result<(), Error> {
        let newest = self.writes.iter().map(|(key, write)| (key.clone(), write.clone()));
        let older =
            self.undo.iter().filter_map(|(key, before)| Some((key.clone(), before.clone()?)));
        let writes = write_run(disk, newest.chain(older).collect())?;
        let notes = write_run(disk, self.notes.entries.clone())?;
        writes.into_iter().for_each(|run| self.spilled.runs.add(run));
        notes.into_iter().for_each(|run| self.notes.runs.add(run));
        let mut tables: BTreeMap<Key, Unknown> = BTreeMap::new();
        for (key, write) in &self.writes {
            let Some(keys) = write.unknown(key) else { continue };
            let in_key = write.places.iter().find_map(|place| place.checked_sub(IN_KEY));
            let (first, known_bytes) = (write.position, in_key.unwrap_or(0) as usize);
            let table = tables.entry(table_of(key)).or_insert_with(|| Unknown {
                first,
                known_bytes,
                keys: keys.clone(),
            });
            (table.first, table.known_bytes) =
                (table.first.min(first), table.known_bytes.min(known_bytes));
            widen(&mut table.keys, &Span::Range(keys));
        }
        self.spilled.unknown.extend(tables.into_values());
        self.spilled.count += self.undo.len();
        self.notes.clear_memory();
        self.clear_memory();
        if let super::views::Reads::Snapshot(reads) = &mut self.reads {
            reads.forget_keys();
        }
        Ok(())
    }
}

impl ReadWrite {
    /// Lifts the limit of one commit. With a disk, [`spill`](Self::spill) keeps the writes in memory
    /// below `memory_bytes`. Call this before the first write.
    pub fn allow_large(&self, disk: Option<Arc<dyn Disk>>, memory_bytes: usize) {
        let bytes = memory_bytes.min(self.sizes().spill_bytes);
        let spilled = &mut self.shared.state.lock().spilled;
        (spilled.may_be_large, spilled.disk) = (true, disk.map(|disk| (disk, bytes)));
    }

    /// Undoes [`allow_large`](Self::allow_large), so that each group gets its writes in one entry.
    pub fn keep_whole(&self) {
        let spilled = &mut self.shared.state.lock().spilled;
        if spilled.runs.is_empty() {
            (spilled.may_be_large, spilled.disk) = (false, None);
        }
    }

    /// The sizes of the client.
    pub fn sizes(&self) -> Sizes {
        self.shared.inner.sizes
    }

    /// Returns an empty sorter on the transaction's disk.
    pub fn sorter(&self) -> Sorter {
        match self.shared.state.lock().spilled.disk.clone() {
            Some((disk, bytes)) => Sorter::new(disk, bytes / SORT_FRACTION),
            None => Sorter::new(Arc::new(NoDisk), usize::MAX),
        }
    }

    /// The size of the keys, values and notes in memory.
    pub fn bytes_in_memory(&self) -> usize {
        let state = self.shared.state.lock();
        state.written_bytes + state.notes.bytes
    }

    /// Whether the transaction has a disk.
    pub fn may_spill(&self) -> bool {
        self.shared.state.lock().spilled.disk.is_some()
    }

    /// Whether [`spill`](Self::spill) has work to do.
    pub fn must_spill(&self) -> bool {
        let state = self.shared.state.lock();
        state
            .spilled
            .disk
            .as_ref()
            .is_some_and(|(_, most)| state.held_bytes + state.notes.bytes > *most)
    }

    /// Moves the writes to a file, if they take too much memory.
    ///
    /// # Errors
    /// Fails if the disk is full, and as [`verify_writes`](Self::verify_writes) does.
    pub async fn spill(&self) -> Result<(), Error> {
        let disk = self.shared.state.lock().spilled.disk.clone();
        let Some((disk, _)) = disk.filter(|_| self.must_spill()) else { return Ok(()) };
        self.lock_unverified().await?;
        self.open_state()?.spill(&*disk)?;
        self.merge_runs(&*disk, |state| &mut state.spilled.runs).await?;
        self.merge_runs(&*disk, |state| &mut state.notes.runs).await
    }

    async fn merge_runs(
        &self,
        disk: &dyn Disk,
        runs: fn(&mut State) -> &mut Runs,
    ) -> Result<(), Error> {
        loop {
            let Some(due) = runs(&mut self.shared.state.lock()).due() else { return Ok(()) };
            let mut writer = RunWriter::new(disk, due.entries())?;
            let merged = due.merged(&KeyRange::all(), false, usize::MAX, std::iter::empty());
            for (count, next) in merged.enumerate() {
                let (key, writes) = next?;
                writes.into_iter().try_for_each(|write| writer.push(key.clone(), write))?;
                if count % self.sizes().portion_keys == 0 {
                    yield_now().await; // for the keep-alives
                }
            }
            runs(&mut self.shared.state.lock()).replace(&due, writer.finish()?);
        }
    }
}
