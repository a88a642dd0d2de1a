//! The writes that a transaction buffers until its commit, and its savepoints.

use super::commit::COMMIT_BYTES_MAX;
use super::read_write::{ReadWrite, State};
use super::runs::{self, Merged, Run, Runs};
use super::spill::Spilled;
use super::views::Reads;
use crate::plants;
use proto::claim::{Claim, Columns};
use proto::keys::Write;
use proto::keys::{Span, Value};
use proto::plant::has_fault;
use proto::{Error, Key, KeyRange, stamp};
use serde::{Deserialize, Serialize};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use truetime::Timestamp;

/// A buffered write.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Buffered {
    /// The new value; `None` deletes the row.
    pub value: Option<Value>,
    /// The offsets at which the group fills in the commit timestamp (C3), as in
    /// [`Stamps`](proto::stamp::Stamps).
    pub places: Vec<u32>,
    /// Whether the key must have no row before the commit ([`ReadWrite::read_new`]).
    pub is_new: bool,
    /// The number of the transaction's writes before this one.
    pub position: usize,
    /// The key's path, and the columns that differ from the stored row (X19). Without them, the
    /// commit locks the key exclusively.
    pub changed: Option<(u32, Columns)>,
    /// Whether the key may have changed since the snapshot ([`ReadWrite::deriving`]).
    pub is_derived: bool,
}

/// The memory of a write, without its key and value.
const ENTRY_BYTES: usize = 320;

/// The number of bytes that one write counts toward the size limits.
pub(super) fn size(key: &Key, value: &Option<Value>) -> usize {
    key.len() + value.as_ref().map_or(0, |value| value.len())
}

impl Buffered {
    /// The lock that the write needs.
    pub fn claim(&self) -> Claim {
        self.changed.map_or(Claim::EXCLUSIVE, |(path, columns)| Claim::writer(path, columns))
    }

    /// The write that the key had after the transaction's first `count` writes. `undo` begins with
    /// the write at position `first`.
    fn as_of<'s>(
        &'s self,
        count: usize,
        undo: &'s [(Key, Option<Buffered>)],
        first: usize,
    ) -> Option<&'s Buffered> {
        let mut write = self;
        while write.position >= count {
            write = undo.get(write.position - first)?.1.as_ref()?;
        }
        Some(write)
    }

    /// Keeps the condition and the changed columns of an earlier write of the key.
    pub fn after(mut self, before: &Buffered) -> Buffered {
        self.is_new |= before.is_new;
        if let Some((_, columns)) = &mut self.changed {
            *columns = *columns | before.changed.map_or(Columns::ALL, |(_, earlier)| earlier);
        }
        self
    }

    /// The range of values that `key` can take once the commit timestamp is filled in. `None` if
    /// the key has no valid stamp.
    pub fn unknown(&self, key: &Key) -> Option<KeyRange> {
        let Buffered { value, places, .. } = self;
        let is_open =
            stamp::is_in_key(places) && stamp::check_places(key, value.as_ref(), places).is_ok();
        match is_open.then(|| stamp::span(key, places, Timestamp::MIN)) {
            Some(Span::Range(range)) => Some(range),
            _ => None,
        }
    }
}

/// A position in a transaction's buffered writes; see [`ReadWrite::savepoint`].
#[derive(Clone, Copy, Debug)]
pub struct Savepoint(usize);

/// The writes of an attempt, in memory and in files.
#[derive(Default)]
pub(super) struct Buffer {
    /// The writes in memory, indexed by key.
    writes: BTreeMap<Key, Buffered>,
    /// The total size of the keys and values in `writes`, in bytes.
    written_bytes: usize,
    /// The memory of `writes` and `undo`.
    held_bytes: usize,
    /// The undo log for savepoints. It lists every change to `writes`, oldest first, as the key and
    /// its previous entry.
    undo: Vec<(Key, Option<Buffered>)>,
    /// The ranges that the stamped keys in `writes` will fall into once the commit timestamp is
    /// filled in.
    unknown: BTreeSet<KeyRange>,
    /// The keys whose writes the commit leaves out.
    discarded: Option<KeyRange>,
    spilled: Spilled,
    /// A failed read of a file that its caller could not report. The commit does.
    failure: Option<Error>,
}

impl Buffer {
    /// The newest write of each key that has one in memory.
    pub fn in_memory(&self) -> &BTreeMap<Key, Buffered> {
        &self.writes
    }

    /// The size of the keys and values [`in_memory`](Self::in_memory).
    pub fn written_bytes(&self) -> usize {
        self.written_bytes
    }

    /// The memory that the writes and their undo log take.
    pub fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    /// Whether some writes are in files.
    pub fn has_spilled(&self) -> bool {
        !self.spilled.runs().is_empty()
    }

    pub fn runs_mut(&mut self) -> &mut Runs {
        self.spilled.runs_mut()
    }

    pub fn discarded(&self) -> Option<KeyRange> {
        self.discarded.clone()
    }

    /// Fails if [`value_of`](Self::value_of) could not read a file.
    pub fn check_read(&self) -> Result<(), Error> {
        self.failure.clone().map_or(Ok(()), Err)
    }

    /// Sets or removes the buffered write for a key.
    fn replace(&mut self, key: &Key, write: Option<Buffered>) {
        let bytes = |write: &Option<Buffered>| write.as_ref().map_or(0, |of| size(key, &of.value));
        self.written_bytes += bytes(&write);
        let before = match write {
            Some(write) => self.writes.insert(key.clone(), write),
            None => self.writes.remove(key),
        };
        self.written_bytes -= bytes(&before);
    }

    /// Makes the commit leave out the writes in a range.
    pub fn discard(&mut self, range: KeyRange) {
        let writes = self.writes.range(range.start.clone()..range.end.clone());
        let keys = Vec::from_iter(writes.map(|(key, _)| key.clone()));
        keys.iter().for_each(|key| self.replace(key, None));
        self.discarded = Some(range);
    }

    /// Counts a write, and gives it its position. The caller adds it to `writes` and `undo`.
    fn admit(&mut self, key: &Key, write: &mut Buffered) {
        if let Some(keys) = write.unknown(key) {
            self.unknown.insert(keys);
        }
        write.position = self.count();
        self.held_bytes += ENTRY_BYTES + size(key, &write.value);
        self.written_bytes += size(key, &write.value);
    }

    /// Buffers a write, replacing any earlier write to the same key.
    fn add(&mut self, key: Key, mut write: Buffered) {
        self.admit(&key, &mut write);
        let before = match self.writes.entry(key.clone()) {
            Entry::Vacant(place) => {
                place.insert(write);
                None
            }
            Entry::Occupied(mut place) => {
                let before = place.get();
                self.written_bytes -= size(&key, &before.value);
                let write = write.after(before);
                Some(place.insert(write))
            }
        };
        self.undo.push((key, before));
    }

    /// Buffers writes of distinct keys. Into an empty buffer, ascending keys need no search.
    fn add_distinct(&mut self, writes: impl ExactSizeIterator<Item = (Key, Buffered)>) {
        if !self.writes.is_empty() {
            return writes.for_each(|(key, write)| self.add(key, write));
        }
        self.undo.reserve(writes.len());
        let admit = |(key, mut write): (Key, Buffered)| {
            self.admit(&key, &mut write);
            self.undo.push((key.clone(), None));
            (key, write)
        };
        self.writes = writes.map(admit).collect();
    }

    /// Discards the writes after the first `count`.
    fn roll_back(&mut self, count: usize) {
        if count < self.spilled.count() {
            self.clear_memory();
            self.spilled.roll_back(count);
        }
        while self.count() > count {
            let Some((key, mut before)) = self.undo.pop() else { break };
            if has_fault(plants::UNDO_LOSES_COLUMNS)
                && let Some(Buffered { changed: Some((_, columns)), .. }) = &mut before
            {
                *columns = Columns::NONE;
            }
            self.held_bytes -=
                self.writes.get(&key).map_or(0, |undone| ENTRY_BYTES + size(&key, &undone.value));
            self.replace(&key, before);
        }
        if !self.unknown.is_empty() {
            let left = self.writes.iter().filter_map(|(key, write)| write.unknown(key));
            self.unknown = left.collect();
        }
    }

    /// All writes in memory, also those that later ones have replaced.
    pub fn entries(&self) -> Vec<runs::Entry> {
        let newest = self.writes.iter().map(|(key, write)| (key.clone(), write.clone()));
        let older =
            self.undo.iter().filter_map(|(key, before)| Some((key.clone(), before.clone()?)));
        newest.chain(older).collect()
    }

    /// Frees the memory, because `run` has its [`entries`](Self::entries).
    pub fn spill_to(&mut self, run: Option<Run>) {
        self.spilled.add(run, &self.writes, self.undo.len());
        self.clear_memory();
    }

    /// Takes all writes out of the buffer, in the order of their keys.
    pub fn take_all(&mut self) -> Merged<'static> {
        let newer = std::mem::take(&mut self.writes).into_iter();
        self.clear_memory();
        std::mem::take(self.runs_mut()).merged(&KeyRange::all(), false, usize::MAX, newer)
    }

    /// Returns the write that a key had after the transaction's first `count` writes. `newest` is
    /// the write that the key has now.
    fn as_of<'s>(&'s self, newest: &'s Buffered, count: usize) -> Option<&'s Buffered> {
        newest.as_of(count, &self.undo, self.spilled.count())
    }

    /// The number of writes so far.
    pub fn count(&self) -> usize {
        self.spilled.count() + self.undo.len()
    }

    pub fn clear_memory(&mut self) {
        (self.writes, self.undo, self.unknown, self.written_bytes, self.held_bytes) =
            Default::default();
    }

    /// The write that a key had after the first `count` writes, from memory or a file.
    pub fn own(&self, key: &Key, count: usize) -> Result<Option<Buffered>, Error> {
        let newer = self.writes.get(key).and_then(|newest| self.as_of(newest, count));
        if newer.is_some() || !self.has_spilled() || has_fault(plants::RUN_UNREAD) {
            return Ok(newer.cloned());
        }
        Ok(self.spilled.runs().get(key, count)?)
    }

    /// The newest value of a key. [`check_read`](Self::check_read) reports an error.
    fn value_of(&mut self, key: &Key) -> Option<Value> {
        self.own(key, usize::MAX).map_err(|error| self.failure = Some(error)).ok()??.value
    }

    /// Like [`own`](Self::own), for the keys of a range.
    pub fn own_in<'s>(
        &'s self,
        range: &KeyRange,
        is_backward: bool,
        count: usize,
    ) -> impl Iterator<Item = Result<Write, Error>> + use<'s> {
        let end = if range.end.is_empty() { Bound::Unbounded } else { Bound::Excluded(&range.end) };
        let bounds = (Bound::Included(&range.start), end);
        let mut newer =
            if range.is_empty() { Default::default() } else { self.writes.range::<Key, _>(bounds) };
        let newer =
            std::iter::from_fn(move || if is_backward { newer.next_back() } else { newer.next() });
        let (undo, spilled) = (&self.undo, self.spilled.count());
        let newer = newer.filter_map(move |(key, write)| {
            Some((key.clone(), write.as_of(count, undo, spilled)?.clone()))
        });
        self.spilled.runs().merged(range, is_backward, count, newer).map(|next| {
            let (key, mut writes) = next?;
            Ok(Write { key, value: writes.pop().and_then(|newest| newest.value) })
        })
    }

    /// Whether the first `count` writes include a key that gets the commit timestamp, and may fall
    /// in `range`. Fails if a temporary file cannot be read.
    pub fn has_unknown_in(&self, range: &KeyRange, count: usize) -> Result<bool, Error> {
        let unknown = |(key, write)| self.as_of(write, count)?.unknown(key);
        Ok(self.spilled.has_unknown_in(range, count)?
            || self.unknown.iter().any(|keys| keys.overlaps(range))
                && self.writes.iter().filter_map(unknown).any(|keys| keys.overlaps(range)))
    }

    fn has_unknown(&self) -> bool {
        !self.unknown.is_empty() || self.spilled.has_unknown()
    }

    /// The size of all keys and values, in memory and in files.
    fn bytes(&self) -> usize {
        self.written_bytes + self.spilled.runs().bytes()
    }
}

impl State {
    /// Buffers a write, and tells the other parts about it.
    pub fn write(&mut self, key: Key, write: Buffered) {
        self.note_write(&key, &write);
        self.buffer.add(key, write);
    }

    fn note_write(&mut self, key: &Key, write: &Buffered) {
        self.uses.touch(key);
        if let Reads::Snapshot(reads) = &mut self.reads {
            reads.note_write(key, write);
        }
    }

    /// Fails if the buffered writes do not fit into one commit.
    pub fn check_size(&self) -> Result<(), Error> {
        let bytes = self.buffer.written_bytes() + self.notes.counted_bytes();
        if bytes <= COMMIT_BYTES_MAX || self.capacity.may_be_large() {
            return Ok(());
        }
        Err(Error::InvalidArgument(format!(
            "the transaction writes {bytes} bytes; one commit may write {COMMIT_BYTES_MAX}"
        )))
    }
}

impl ReadWrite {
    /// Buffers a write.
    pub fn put(&self, key: Key, value: Value) {
        self.put_stamped(key, value, Vec::new());
    }

    /// Buffers a write whose value will contain the commit timestamp (C3). Each entry in `places`
    /// is the offset of 8 bytes that are overwritten with the timestamp, as a little-endian i64 in
    /// microseconds. Until the commit, the transaction reads these bytes as they are in `value`.
    ///
    /// [`commit`](Self::commit) checks that the offsets
    /// are ascending and do not overlap, and that there are at most
    /// [`PLACES_MAX`](proto::stamp::PLACES_MAX) of them.
    ///
    /// An offset with [`IN_KEY`](proto::stamp::IN_KEY) added refers to the key instead.
    /// Until the commit, the transaction cannot scan a range that may contain the final
    /// key.
    pub fn put_stamped(&self, key: Key, value: Value, places: Vec<u32>) {
        let write = Buffered { value: Some(value), places, ..Buffered::default() };
        self.shared.state.lock().write(key, write);
    }

    /// Buffers a write or a deletion that changes only these columns of a row of `path` (X19).
    /// `places` are as for [`put_stamped`](Self::put_stamped).
    pub fn change(
        &self,
        key: Key,
        value: Option<Value>,
        places: Vec<u32>,
        path: u32,
        columns: Columns,
    ) {
        let (changed, is_derived) = (Some((path, columns)), self.is_deriving);
        let write = Buffered { value, places, changed, is_derived, ..Buffered::default() };
        self.shared.state.lock().write(key, write);
    }

    /// Buffers whole rows of `path`, whose keys are distinct. Ascending keys are fastest.
    pub fn put_distinct(&self, rows: &[(Key, Value)], path: u32) {
        let row = Buffered { changed: Some((path, Columns::ALL)), ..Buffered::default() };
        let mut state = self.shared.state.lock();
        rows.iter().for_each(|(key, _)| state.note_write(key, &row));
        let write = |value: &Value| Buffered { value: Some(value.clone()), ..row.clone() };
        state.buffer.add_distinct(rows.iter().map(|(key, value)| (key.clone(), write(value))));
    }

    /// Buffers a deletion.
    pub fn delete(&self, key: Key) {
        self.shared.state.lock().write(key, Buffered::default());
    }

    /// Returns the value that the transaction has buffered for a key, or `None` if it has not
    /// written the key or has deleted it.
    pub fn written(&self, key: &Key) -> Option<Value> {
        self.shared.state.lock().buffer.value_of(key)
    }

    /// Whether the transaction has written a key after its first `count` writes.
    ///
    /// # Errors
    /// Fails if a temporary file cannot be read.
    pub fn has_written_since(&self, key: &Key, count: usize) -> Result<bool, Error> {
        let write = self.shared.state.lock().buffer.own(key, usize::MAX)?;
        Ok(write.is_some_and(|write| write.position >= count))
    }

    /// Whether any buffered key will contain the commit timestamp.
    pub fn has_unknown_keys(&self) -> bool {
        self.shared.state.lock().buffer.has_unknown()
    }

    /// The total size of the buffered keys and values, in bytes.
    pub fn written_bytes(&self) -> usize {
        self.shared.state.lock().buffer.bytes()
    }

    /// Checks the size of the buffered writes, as [`commit`](Self::commit) does.
    ///
    /// # Errors
    /// `InvalidArgument` if they exceed [`COMMIT_BYTES_MAX`].
    pub fn check_size(&self) -> Result<(), Error> {
        self.shared.state.lock().check_size()
    }

    /// Marks the current position in the buffered writes, for [`rollback_to`](Self::rollback_to).
    pub fn savepoint(&self) -> Savepoint {
        Savepoint(self.shared.state.lock().buffer.count())
    }

    /// Discards the writes buffered since the savepoint. Locks are kept.
    pub fn rollback_to(&self, savepoint: Savepoint) {
        let mut state = self.shared.state.lock();
        state.uses.note_undone();
        state.notes.roll_back(savepoint.0);
        state.buffer.roll_back(savepoint.0);
    }

    /// The number of writes that reads through this handle see.
    pub fn visible_writes(&self) -> usize {
        self.visible.min(self.shared.state.lock().buffer.count())
    }

    /// Returns a handle to the same transaction whose reads see only its first `count` writes.
    #[must_use]
    pub fn as_of(&self, count: usize) -> ReadWrite {
        ReadWrite { visible: count.min(self.visible_writes()), ..self.clone() }
    }
}
