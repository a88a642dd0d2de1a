//! Moves the writes of a large transaction to temporary files (Z7).

use super::batch::yield_now;
use super::buffer::Buffered;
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

/// How much a transaction may write.
#[derive(Default)]
pub(super) struct Capacity {
    /// Whether the transaction may exceed one commit request (Z8).
    may_be_large: bool,
    /// Where the files go, and the memory beyond which they are used.
    disk: Option<(Arc<dyn Disk>, usize)>,
}

impl Capacity {
    pub fn new(sizes: Sizes) -> Capacity {
        let disk =
            sizes.lifts_limits.then(|| (Arc::new(NoDisk) as Arc<dyn Disk>, sizes.spill_bytes));
        Capacity { may_be_large: sizes.lifts_limits, disk }
    }

    pub fn may_be_large(&self) -> bool {
        self.may_be_large
    }

    /// The disk, if so many bytes must go there.
    fn disk_for(&self, bytes: usize) -> Option<&Arc<dyn Disk>> {
        self.disk.as_ref().filter(|(_, most)| bytes > *most).map(|(disk, _)| disk)
    }

    fn sorter(&self) -> Sorter {
        match self.disk.clone() {
            Some((disk, bytes)) => Sorter::new(disk, bytes / SORT_FRACTION),
            None => Sorter::new(Arc::new(NoDisk), usize::MAX),
        }
    }
}

/// The writes that a transaction has moved to files.
#[derive(Default)]
pub(super) struct Spilled {
    runs: Runs,
    /// The number of writes before those in memory.
    count: usize,
    /// Where their stamped keys lie.
    unknown: Vec<Unknown>,
}

/// The stamped keys of one table in one run.
struct Unknown {
    /// The position of the first write.
    first: usize,
    /// The fewest bytes that a key has before its timestamp.
    known_bytes: usize,
    keys: KeyRange,
}

impl Spilled {
    pub fn runs(&self) -> &Runs {
        &self.runs
    }

    pub fn runs_mut(&mut self) -> &mut Runs {
        &mut self.runs
    }

    pub fn count(&self) -> usize {
        self.count
    }

    /// Adds a run of `count` writes. `newest` has the last one of each key.
    pub fn add(&mut self, run: Option<Run>, newest: &BTreeMap<Key, Buffered>, count: usize) {
        run.into_iter().for_each(|run| self.runs.add(run));
        let mut tables: BTreeMap<Key, Unknown> = BTreeMap::new();
        for (key, write) in newest {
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
        self.unknown.extend(tables.into_values());
        self.count += count;
    }

    /// Discards the writes after the first `count`.
    pub fn roll_back(&mut self, count: usize) {
        self.count = count;
        self.runs.roll_back(count);
        self.unknown.retain(|of| of.first < count);
    }

    pub fn has_unknown(&self) -> bool {
        !self.unknown.is_empty()
    }

    /// Like [`Buffer::has_unknown_in`](super::buffer::Buffer::has_unknown_in).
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
        let writes = write_run(disk, self.buffer.entries())?;
        let notes = write_run(disk, self.notes.entries())?;
        self.buffer.spill_to(writes);
        self.notes.spill_to(notes);
        if let super::views::Reads::Snapshot(reads) = &mut self.reads {
            reads.forget_keys();
        }
        Ok(())
    }

    /// The disk, if the writes and notes take too much memory.
    fn disk_to_spill(&self) -> Option<&Arc<dyn Disk>> {
        self.capacity.disk_for(self.buffer.held_bytes() + self.notes.bytes())
    }
}

impl ReadWrite {
    /// Lifts the limit of one commit. With a disk, [`spill`](Self::spill) keeps the writes in memory
    /// below `memory_bytes`. Call this before the first write.
    pub fn allow_large(&self, disk: Option<Arc<dyn Disk>>, memory_bytes: usize) {
        let bytes = memory_bytes.min(self.sizes().spill_bytes);
        let disk = disk.map(|disk| (disk, bytes));
        self.shared.state.lock().capacity = Capacity { may_be_large: true, disk };
    }

    /// Undoes [`allow_large`](Self::allow_large), so that each group gets its writes in one entry.
    pub fn keep_whole(&self) {
        let mut state = self.shared.state.lock();
        if !state.buffer.has_spilled() {
            state.capacity = Capacity::default();
        }
    }

    /// The sizes of the client.
    pub fn sizes(&self) -> Sizes {
        self.shared.inner.sizes
    }

    /// Returns an empty sorter on the transaction's disk.
    pub fn sorter(&self) -> Sorter {
        self.shared.state.lock().capacity.sorter()
    }

    /// The size of the keys, values and notes in memory.
    pub fn bytes_in_memory(&self) -> usize {
        let state = self.shared.state.lock();
        state.buffer.written_bytes() + state.notes.bytes()
    }

    /// Whether the transaction has a disk.
    pub fn may_spill(&self) -> bool {
        self.shared.state.lock().capacity.disk.is_some()
    }

    /// Whether [`spill`](Self::spill) has work to do.
    pub fn must_spill(&self) -> bool {
        self.shared.state.lock().disk_to_spill().is_some()
    }

    /// Moves the writes to a file, if they take too much memory.
    ///
    /// # Errors
    /// Fails if the disk is full, and as [`verify_writes`](Self::verify_writes) does.
    pub async fn spill(&self) -> Result<(), Error> {
        let Some(disk) = self.shared.state.lock().disk_to_spill().cloned() else { return Ok(()) };
        self.lock_unverified().await?;
        self.open_state()?.spill(&*disk)?;
        self.merge_runs(&*disk, |state| state.buffer.runs_mut()).await?;
        self.merge_runs(&*disk, |state| state.notes.runs_mut()).await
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
