//! Notes: what a higher layer knows about a write, and turns into further writes before the commit.
//!
//! A note is undone with the write after it. A commit fails while a note is left, so that no path
//! to a commit can forget them (F3).

use super::buffer::{Buffered, size};
use super::commit::LONG_BYTES;
use super::read_write::ReadWrite;
use super::runs::{Entry, Merged, Run, Runs};
use crate::plants;
use proto::plant::has_fault;
use proto::{Error, GroupId, Key, KeyRange, Value, stamp};
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;
use truetime::Timestamp;

/// An item that many notes refer to, such as a table.
type Topic = Arc<dyn Any + Send + Sync>;

/// The notes of a transaction. Each has the number of writes before it as its position.
#[derive(Default)]
pub(super) struct Notes {
    /// Those in memory, oldest first. Each key begins with the id of its topic.
    entries: Vec<Entry>,
    /// The size of `entries`.
    bytes: usize,
    /// For each entry, the bytes up to it that count towards the limit of a commit.
    counted: Vec<usize>,
    runs: Runs,
    /// Each topic, with the position of its first note.
    topics: BTreeMap<[u8; 4], (Topic, usize)>,
}

impl Notes {
    /// Discards the notes after the first `writes` writes.
    pub fn roll_back(&mut self, writes: usize) {
        if has_fault(plants::NOTES_SURVIVE_ROLLBACK) {
            return;
        }
        self.runs.roll_back(writes);
        self.topics.retain(|_, (_, first)| *first < writes);
        while let Some((key, note)) = self.entries.pop_if(|(_, note)| note.position >= writes) {
            self.bytes -= size(&key, &note.value);
            self.counted.pop();
        }
    }

    /// Adds a note that needs about `bytes` in the commit.
    fn add(&mut self, (id, topic): (u32, Topic), key: &[u8], note: Buffered, bytes: usize) {
        let key = Key::from([&id.to_be_bytes()[..], key].concat());
        self.topics.entry(id.to_be_bytes()).or_insert((topic, note.position));
        self.bytes += size(&key, &note.value);
        self.counted.push(self.counted_bytes() + bytes);
        self.entries.push((key, note));
    }

    /// The notes in memory.
    pub fn entries(&self) -> Vec<Entry> {
        self.entries.clone()
    }

    /// Frees the memory, because `run` has its [`entries`](Self::entries).
    pub fn spill_to(&mut self, run: Option<Run>) {
        run.into_iter().for_each(|run| self.runs.add(run));
        (self.entries, self.bytes, self.counted) = Default::default();
    }

    pub fn runs_mut(&mut self) -> &mut Runs {
        &mut self.runs
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn counted_bytes(&self) -> usize {
        self.counted.last().copied().unwrap_or(0)
    }

    fn is_empty(&self) -> bool {
        self.entries.is_empty() && self.runs.is_empty()
    }

    pub fn check_taken(&self) -> Result<(), Error> {
        let message = "the changes of watched tables were not recorded before the commit";
        self.is_empty().then_some(()).ok_or(Error::FailedPrecondition(message.into()))
    }
}

/// Yields the topic and the notes of each key, in the order of the topics' ids and of the keys.
pub struct TakenNotes {
    merged: Merged<'static>,
    topics: BTreeMap<[u8; 4], (Topic, usize)>,
}

impl Iterator for TakenNotes {
    type Item = Result<(Topic, Vec<Value>), Error>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.merged.next()?.map_err(Error::from).and_then(|(key, notes)| {
            let (topic, _) = key
                .first_chunk::<4>()
                .and_then(|id| self.topics.get(id))
                .ok_or_else(crate::sorter::damaged)?;
            Ok((topic.clone(), notes.into_iter().filter_map(|note| note.value).collect()))
        }))
    }
}

impl ReadWrite {
    /// Adds a note about the next write. It needs about `bytes` in the commit.
    pub fn note(&self, topic: (u32, Topic), key: &[u8], content: Value, bytes: usize) {
        let mut state = self.shared.state.lock();
        let position = state.buffer.count();
        let note = Buffered { value: Some(content), position, ..Buffered::default() };
        state.notes.add(topic, key, note, bytes);
    }

    /// Whether the transaction has made a note with the topic `id`.
    pub fn has_notes_on(&self, id: u32) -> bool {
        self.shared.state.lock().notes.topics.contains_key(&id.to_be_bytes())
    }

    /// Takes the notes, if there are any.
    pub fn take_notes(&self) -> Option<TakenNotes> {
        let notes = Some(std::mem::take(&mut self.shared.state.lock().notes));
        let Notes { mut entries, runs, topics, .. } = notes.filter(|notes| !notes.is_empty())?;
        entries.sort_by(|(one, _), (other, _)| one.cmp(other));
        Some(TakenNotes {
            merged: runs.merged(&KeyRange::all(), false, usize::MAX, entries.into_iter()),
            topics,
        })
    }

    /// The group that will coordinate the commit if `bytes` with stamped keys are added to its
    /// part. `None` if the commit may be staged, or is long and has several groups.
    pub fn coordinator_with(&self, bytes: usize, now: Timestamp) -> Option<GroupId> {
        let state = self.shared.state.lock();
        let mut parts: BTreeMap<GroupId, (bool, usize)> =
            state.participants.with_locks().map(|group| (group, (false, 0))).collect();
        let mut total = bytes;
        for (key, write) in state.buffer.in_memory() {
            let key = stamp::key_at(key, &write.places, now);
            let part = parts.entry(self.shared.inner.placement.group_of(&key)).or_default();
            *part = (part.0 || stamp::is_in_key(&write.places), part.1 + 1);
            total += size(&key, &write.value);
        }
        let best = parts.iter().max_by_key(|(_, part)| **part).map(|(group, _)| *group);
        let is_large = state.buffer.has_spilled()
            || self.sizes().is_large(state.buffer.in_memory().len(), total);
        best.filter(|_| total <= LONG_BYTES || parts.len() == 1)
            .filter(|_| !(is_large && state.capacity.may_be_large()))
    }

    /// Fixes the coordinator of a long commit: the group with the smallest part, as in
    /// `coordinator_of`. `more` has the keys and the sizes of the writes that will follow.
    pub fn fix_coordinator(&self, more: &[(Key, usize)], now: Timestamp) -> GroupId {
        let state = &mut *self.shared.state.lock();
        let mut parts =
            BTreeMap::from_iter(state.participants.with_locks().map(|group| (group, 0)));
        let written = state.buffer.in_memory().iter();
        let written =
            written.map(|(key, of)| (stamp::key_at(key, &of.places, now), size(key, &of.value)));
        for (key, bytes) in written.chain(more.iter().cloned()) {
            *parts.entry(self.shared.inner.placement.group_of(&key)).or_default() += bytes;
        }
        let smallest = parts.into_iter().min_by_key(|(_, bytes)| *bytes);
        state.participants.fix_coordinator(smallest.map_or(GroupId::ROOT, |(group, _)| group))
    }
}
