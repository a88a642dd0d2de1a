//! The keys that were written lately, so that a read of changes costs no more than the changes (Y11).
//!
//! RocksDB's API cannot skip the files without newer versions. So the first read of changes turns
//! this list on. Later reads seek its keys, and scan their range only if it is incomplete.

use crate::storage::WriteOp;
use proto::keys::key_after;
use proto::{GroupId, Key, KeyRange};
use std::collections::BTreeMap;
use truetime::Timestamp;

/// The list is dropped when it is larger than this.
const BYTES_MAX: usize = 64 << 20;
/// The memory of an entry besides its key.
const ENTRY_BYTES: usize = 104;
/// The list is dropped after this many calls of [`Written::tidy`] without a read.
const IDLE_ROUNDS_MAX: u32 = 90;

/// See the [module documentation](self).
#[derive(Default)]
pub struct Written {
    /// The newest timestamp that this process has written.
    newest: Timestamp,
    list: Option<List>,
}

#[derive(Default)]
struct List {
    /// Each key with the two newest timestamps that were written to it, the newest first.
    keys: BTreeMap<(GroupId, Key), [Timestamp; 2]>,
    /// The newest of those timestamps in each group.
    groups: BTreeMap<GroupId, Timestamp>,
    /// The list has every key with a version above this timestamp.
    complete_after: Timestamp,
    /// The start of the last window that was read.
    asked: Timestamp,
    bytes: usize,
    idle_rounds: u32,
}

impl Written {
    /// Turns the list on. No stored version is newer than `now`.
    pub fn follow(&mut self, now: Timestamp) {
        let complete_after = now.max(self.newest);
        let list = self.list.get_or_insert_with(|| List { complete_after, ..List::default() });
        list.idle_rounds = 0;
    }

    /// Notes operations. Call this before they are visible.
    pub fn note(&mut self, ops: &[WriteOp]) {
        for op in ops {
            match op {
                WriteOp::PutVersion { group, key, at, .. } => {
                    self.newest = self.newest.max(*at);
                    if let Some(list) = self.list.as_mut().filter(|list| *at > list.complete_after)
                    {
                        list.add(*group, key, *at);
                    }
                    self.list.take_if(|list| list.bytes > BYTES_MAX);
                }
                WriteOp::StageVersion { at, .. } => self.newest = self.newest.max(*at),
                WriteOp::InstallStage { .. } => self.list = None,
                _ => {}
            }
        }
    }

    /// Whether the list has every key with a version above `after`.
    pub fn is_complete(&mut self, after: Timestamp) -> bool {
        self.list.as_mut().is_some_and(|list| {
            list.asked = after;
            after >= list.complete_after
        })
    }

    /// Returns the first key of a range that may have a version in the window, and moves the range past it.
    pub fn next(
        &self,
        group: GroupId,
        rest: &mut KeyRange,
        (after, upto): (Timestamp, Timestamp),
    ) -> Option<KeyRange> {
        let list = self.list.as_ref().filter(|list| list.groups.get(&group) > Some(&after))?;
        let following = list.keys.range((group, rest.start.clone())..);
        let mut inside = following.take_while(|((of, key), _)| *of == group && rest.contains(key));
        // A large write after the window must not cost a seek for each of its keys.
        let may_have =
            |[newest, former]: [Timestamp; 2]| after < if newest <= upto { newest } else { former };
        let ((_, key), _) = inside.find(|(_, times)| may_have(**times))?;
        rest.start = key_after(key);
        Some(KeyRange { start: key.clone(), end: rest.start.clone() })
    }

    /// Forgets the keys that the last reader has passed. Call this about once a minute.
    pub fn tidy(&mut self) {
        let Some(list) = &mut self.list else { return };
        list.idle_rounds += 1;
        if list.asked > list.complete_after {
            list.complete_after = list.asked;
            list.keys.retain(|_, [newest, _]| *newest > list.asked);
            list.bytes = list.keys.keys().map(|(_, key)| key.len() + ENTRY_BYTES).sum();
        }
        self.list.take_if(|list| list.idle_rounds > IDLE_ROUNDS_MAX);
    }
}

impl List {
    fn add(&mut self, group: GroupId, key: &Key, at: Timestamp) {
        // The key is copied, because it may be a slice of a whole log entry.
        let times = self.keys.entry((group, Key::copy_from_slice(key))).or_insert_with(|| {
            self.bytes += key.len() + ENTRY_BYTES;
            [Timestamp::MIN; 2]
        });
        *times = [at.max(times[0]), at.min(times[0]).max(times[1])];
        let newest = self.groups.entry(group).or_default();
        *newest = at.max(*newest);
    }
}

#[cfg(test)]
mod tests {
    use super::super::Rocks;
    use super::super::tests::{G, put};
    use super::*;
    use crate::storage::{Durability, Engine, Memory};
    use rand::{RngExt, SeedableRng};
    use rocksdb::statistics::Ticker;
    use truetime::SeededRng;

    fn changes(engine: &dyn Engine, after: u64, upto: u64) -> Vec<(Key, Timestamp)> {
        let window = (Timestamp::from_micros(after), Timestamp::from_micros(upto));
        let mut all: Vec<(Key, Timestamp)> = Vec::new();
        loop {
            let page = engine.history(G, &KeyRange::all(), window, all.last(), 60).unwrap();
            all.extend(page.versions.into_iter().map(|(key, at, _)| (key, at)));
            if page.done {
                return all;
            }
        }
    }

    #[test]
    fn the_list_changes_no_result() {
        let folder = tempfile::tempdir().unwrap();
        let (rocks, memory) = (Rocks::open(folder.path()).unwrap(), Memory::new());
        let seed = 65;
        let rng = &mut SeededRng::seed_from_u64(seed);
        for now in 2..400 {
            let write =
                [put(&[rng.random_range(0..40)], now, rng.random_bool(0.8).then_some(b"v"))];
            rocks.write(&write, Durability::Buffered).unwrap();
            memory.write(&write, Durability::Buffered).unwrap();
            match rng.random_range(0..20) {
                0 => rocks.follow_writes(Timestamp::from_micros(now)),
                1 => rocks.written.lock().tidy(),
                2..=6 => {
                    let after = now - rng.random_range(1..now.min(30));
                    let upto = rng.random_range(after..=now);
                    let expected = changes(&memory, after, upto);
                    assert_eq!(changes(&rocks, after, upto), expected, "seed {seed}, at {now}");
                }
                _ => {}
            }
        }
    }

    #[test]
    fn a_read_of_few_changes_does_not_scan_the_other_rows() {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        let rows = (0..5_000_u32).map(|number| put(&number.to_be_bytes(), 1, Some(&[7; 100])));
        engine.write(&Vec::from_iter(rows), Durability::Synced).unwrap();
        engine.settle(true);
        let blocks = |after| {
            let read = [Ticker::BlockCacheDataHit, Ticker::BlockCacheDataMiss];
            let count =
                || read.map(|kind| engine.options.get_ticker_count(kind)).iter().sum::<u64>();
            let before = count();
            (changes(&engine, after, 9).len(), count() - before)
        };
        assert!(blocks(2).1 > 50);
        engine.follow_writes(Timestamp::from_micros(2));
        assert_eq!(blocks(2), (0, 0));
        engine.write(&[put(&9_u32.to_be_bytes(), 3, None)], Durability::Synced).unwrap();
        assert!(matches!(blocks(2), (1, 0..=2)));
    }
}
