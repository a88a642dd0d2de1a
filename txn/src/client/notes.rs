//! Notes: what a higher layer knows about a write, and turns into further writes before the commit.
//!
//! A note is undone with the write after it. A commit fails while a note is left, so that no path
//! to a commit can forget them (F3).

use super::commit::{LONG_BYTES, size};
use super::read_write::ReadWrite;
use crate::plants;
use proto::plant::has_fault;
use proto::{Error, GroupId, stamp};
use std::any::Any;
use std::collections::BTreeMap;
use truetime::Timestamp;

/// The notes of a transaction, oldest first.
#[derive(Default)]
pub(super) struct Notes {
    all: Vec<Note>,
    /// Their size, which counts towards the limit of a commit.
    pub bytes: usize,
}

struct Note {
    /// The number of writes before it.
    position: usize,
    bytes: usize,
    content: Box<dyn Any + Send>,
}

impl Notes {
    /// Discards the notes after the first `writes` writes.
    pub fn roll_back(&mut self, writes: usize) {
        let is_undone = |note: &mut Note| note.position >= writes;
        while !has_fault(plants::NOTES_SURVIVE_ROLLBACK)
            && let Some(note) = self.all.pop_if(is_undone)
        {
            self.bytes -= note.bytes;
        }
    }

    pub fn check_taken(&self) -> Result<(), Error> {
        let message = "the changes of watched tables were not recorded before the commit";
        self.all.is_empty().then_some(()).ok_or(Error::FailedPrecondition(message.into()))
    }
}

#[doc(hidden)]
impl ReadWrite {
    /// Adds a note about the next write. It needs about `bytes` in the commit.
    pub fn note(&self, content: impl Any + Send, bytes: usize) {
        let mut state = self.shared.state.lock();
        let position = state.undo.len();
        state.notes.bytes += bytes;
        state.notes.all.push(Note { position, bytes, content: Box::new(content) });
    }

    /// Takes the notes of one type.
    pub fn take_notes<T: Any>(&self) -> Vec<T> {
        let notes = &mut self.shared.state.lock().notes;
        let taken = notes.all.extract_if(.., |note| note.content.is::<T>());
        let taken = taken.inspect(|note| notes.bytes -= note.bytes);
        taken.filter_map(|note| note.content.downcast().ok()).map(|content| *content).collect()
    }

    /// The group that will coordinate the commit if `bytes` with stamped keys are added to its
    /// part. `None` if the commit is large and has several groups, so that the smallest part wins.
    pub fn coordinator_with(&self, bytes: usize, now: Timestamp) -> Option<GroupId> {
        let state = self.shared.state.lock();
        let mut parts: BTreeMap<GroupId, (bool, usize)> =
            state.locked.keys().map(|group| (*group, (false, 0))).collect();
        let mut total = bytes;
        for (key, write) in &state.writes {
            let key = stamp::key_at(key, &write.places, now);
            let part = parts.entry(self.shared.inner.placement.group_of(&key)).or_default();
            *part = (part.0 || stamp::is_in_key(&write.places), part.1 + 1);
            total += size(&key, &write.value);
        }
        let best = parts.iter().max_by_key(|(_, part)| **part).map(|(group, _)| *group);
        best.filter(|_| total <= LONG_BYTES || parts.len() == 1)
    }
}
