//! The writes that a transaction buffers until its commit, and its savepoints.

use super::commit::{COMMIT_BYTES_MAX, size};
use super::read_write::{ReadWrite, State};
use crate::plants;
use proto::claim::Columns;
use proto::keys::{Span, Value};
use proto::plant::has_fault;
use proto::{Error, Key, KeyRange, stamp};
use std::collections::btree_map::Entry;
use truetime::Timestamp;

/// A buffered write.
#[derive(Default)]
pub(super) struct Buffered {
    /// The new value; `None` deletes the row.
    pub value: Option<Value>,
    /// The offsets at which the group fills in the commit timestamp (C3), as in
    /// [`Stamps`](proto::stamp::Stamps).
    pub places: Vec<u32>,
    /// Whether the key must have no row before the commit ([`ReadWrite::read_new`]).
    pub is_new: bool,
    /// The index of the entry in [`State::undo`] that this write has added.
    pub position: usize,
    /// The key's path, and the columns that differ from the stored row (X19). Without them, the
    /// commit locks the key exclusively.
    pub changed: Option<(u32, Columns)>,
}

impl Buffered {
    /// The range of values that `key` can take once the commit timestamp is filled in. `None` if
    /// the key has no valid stamp.
    fn unknown(&self, key: &Key) -> Option<KeyRange> {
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

impl State {
    /// Fails if the buffered writes do not fit into one commit.
    pub fn check_size(&self) -> Result<(), Error> {
        let bytes = self.written_bytes + self.notes.bytes;
        if bytes <= COMMIT_BYTES_MAX {
            return Ok(());
        }
        Err(Error::InvalidArgument(format!(
            "the transaction writes {bytes} bytes; one commit may write {COMMIT_BYTES_MAX}"
        )))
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

    /// Buffers a write, replacing any earlier write to the same key.
    pub fn buffer(&mut self, key: Key, mut write: Buffered) {
        self.unknown.extend(write.unknown(&key));
        self.isolated.iter_mut().for_each(|isolated| isolated.note_write(&key));
        write.position = self.undo.len();
        self.written_bytes += size(&key, &write.value);
        let before = match self.writes.entry(key.clone()) {
            Entry::Vacant(place) => {
                place.insert(write);
                None
            }
            Entry::Occupied(mut place) => {
                let before = place.get();
                self.written_bytes -= size(&key, &before.value);
                write.is_new |= before.is_new;
                if let Some((_, columns)) = &mut write.changed {
                    *columns =
                        *columns | before.changed.map_or(Columns::ALL, |(_, earlier)| earlier);
                }
                Some(place.insert(write))
            }
        };
        self.undo.push((key, before));
    }

    /// Returns the write that a key had after the transaction's first `count` writes. `newest` is
    /// the write that the key has now.
    pub(super) fn as_of<'s>(&'s self, newest: &'s Buffered, count: usize) -> Option<&'s Buffered> {
        let mut write = newest;
        while write.position >= count {
            write = self.undo.get(write.position)?.1.as_ref()?;
        }
        Some(write)
    }

    /// Whether the first `count` writes include a key that gets the commit timestamp, and may fall
    /// in `range`.
    pub(super) fn has_unknown_in(&self, range: &KeyRange, count: usize) -> bool {
        let unknown = |(key, write)| self.as_of(write, count)?.unknown(key);
        self.unknown.iter().any(|keys| keys.overlaps(range))
            && self.writes.iter().filter_map(unknown).any(|keys| keys.overlaps(range))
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
    /// The universe must be at level 3 or higher. [`commit`](Self::commit) checks that the offsets
    /// are ascending and do not overlap, and that there are at most
    /// [`PLACES_MAX`](proto::stamp::PLACES_MAX) of them.
    ///
    /// An offset with [`IN_KEY`](proto::stamp::IN_KEY) added refers to the key instead, and needs
    /// level 4. Until the commit, the transaction cannot scan a range that may contain the final
    /// key.
    pub fn put_stamped(&self, key: Key, value: Value, places: Vec<u32>) {
        let write = Buffered { value: Some(value), places, ..Buffered::default() };
        self.shared.state.lock().buffer(key, write);
    }

    /// Buffers a write or a deletion that changes only these columns of a row of `path` (X19).
    /// `places` are as for [`put_stamped`](Self::put_stamped).
    #[doc(hidden)]
    pub fn change(
        &self,
        key: Key,
        value: Option<Value>,
        places: Vec<u32>,
        path: u32,
        columns: Columns,
    ) {
        let write =
            Buffered { value, places, changed: Some((path, columns)), ..Buffered::default() };
        self.shared.state.lock().buffer(key, write);
    }

    /// Buffers a deletion.
    pub fn delete(&self, key: Key) {
        self.shared.state.lock().buffer(key, Buffered::default());
    }

    /// Returns the value that the transaction has buffered for a key, or `None` if it has not
    /// written the key or has deleted it.
    pub fn written(&self, key: &Key) -> Option<Value> {
        self.shared.state.lock().writes.get(key)?.value.clone()
    }

    /// Whether any buffered key will contain the commit timestamp.
    pub fn has_unknown_keys(&self) -> bool {
        !self.shared.state.lock().unknown.is_empty()
    }

    /// The total size of the buffered keys and values, in bytes.
    pub fn written_bytes(&self) -> usize {
        self.shared.state.lock().written_bytes
    }

    /// Checks the size of the buffered writes, as [`commit`](Self::commit) does.
    ///
    /// # Errors
    /// `InvalidArgument` if they exceed [`COMMIT_BYTES_MAX`].
    #[doc(hidden)]
    pub fn check_size(&self) -> Result<(), Error> {
        self.shared.state.lock().check_size()
    }

    /// Marks the current position in the buffered writes, for [`rollback_to`](Self::rollback_to).
    pub fn savepoint(&self) -> Savepoint {
        Savepoint(self.shared.state.lock().undo.len())
    }

    /// Discards the writes buffered since the savepoint. Locks are kept.
    pub fn rollback_to(&self, savepoint: Savepoint) {
        let mut state = self.shared.state.lock();
        state.notes.roll_back(savepoint.0);
        while state.undo.len() > savepoint.0 {
            let Some((key, mut before)) = state.undo.pop() else { break };
            if has_fault(plants::UNDO_LOSES_COLUMNS)
                && let Some(Buffered { changed: Some((_, columns)), .. }) = &mut before
            {
                *columns = Columns::NONE;
            }
            state.replace(&key, before);
        }
        if !state.unknown.is_empty() {
            let left = state.writes.iter().filter_map(|(key, write)| write.unknown(key));
            state.unknown = left.collect();
        }
    }

    /// The number of writes that reads through this handle see.
    #[doc(hidden)]
    pub fn visible_writes(&self) -> usize {
        self.visible.min(self.shared.state.lock().undo.len())
    }

    /// Returns a handle to the same transaction whose reads see only its first `count` writes.
    #[doc(hidden)]
    #[must_use]
    pub fn as_of(&self, count: usize) -> ReadWrite {
        ReadWrite { visible: count.min(self.visible_writes()), ..self.clone() }
    }
}
