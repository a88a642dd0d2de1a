//! Measures the load on a group for the placement driver: the number of requests, and the keys that
//! they use.
//!
//! This module records a sample of the keys, but makes no decisions. The sample shows where a split
//! would halve the load, and whether writes append to the end of a range or are spread across it.

use super::Manager;
use crate::direct::Sought;
use proto::Key;
use proto::keys::Write;
use proto::operation::Selection;
use proto::request::ReadSet;
use std::collections::VecDeque;
use truetime::{Interval, Timestamp};

/// Every seventh key is sampled. The interval is prime, so that the sample does not always hit the
/// same position when all transactions write the same number of keys.
const EVERY: u64 = 7;
/// The maximum number of sampled keys to keep. Reads and writes are counted separately.
const NOTED_MAX: usize = 128;
/// The minimum time between two sampled writes, so that the sample covers several seconds. With
/// closer samples, concurrent appends that arrive out of order would not look like appends.
const APART_US: u64 = 50_000;

/// The load on one replica of a group.
#[derive(Clone, Debug, Default)]
pub struct Usage {
    /// The number of reads, prepares and commits that were requested since this replica started.
    pub requests: u64,
    /// Sampled write keys with their times, newest last.
    pub writes: VecDeque<(Timestamp, Key)>,
    /// Sampled read keys, newest last. A range read is represented by its start key.
    pub reads: VecDeque<Key>,
    seen: [u64; 2],
}

impl Usage {
    fn is_noted(&mut self, kind: usize) -> bool {
        self.seen[kind] += 1;
        self.seen[kind].is_multiple_of(EVERY)
    }

    fn read(&mut self, key: &Key) {
        if self.is_noted(0) {
            self.reads.push_back(key.clone());
            if self.reads.len() > NOTED_MAX {
                self.reads.pop_front();
            }
        }
    }

    fn write(&mut self, now: Timestamp, key: &Key) {
        let last = self.writes.back().map_or(Timestamp::MIN, |(at, _)| *at);
        if self.is_noted(1) && now >= last.plus_micros(APART_US) {
            self.writes.push_back((now, key.clone()));
            if self.writes.len() > NOTED_MAX {
                self.writes.pop_front();
            }
        }
    }

    pub(super) fn note_read(&mut self, selection: &Selection) {
        if let Some(sought) = Sought::of(selection) {
            return self.note_sought(sought);
        }
        self.requests += 1;
        // Copies, backups and statistics are not sampled, and split points need no rows.
        if let Selection::Plain(ReadSet::Range { range, .. }) = selection {
            self.read(&range.start);
        }
    }

    pub(super) fn note_sought(&mut self, sought: Sought<'_>) {
        self.requests += 1;
        let (keys, ranges) = sought.parts();
        keys.iter().chain(ranges.first().map(|range| &range.start)).for_each(|key| self.read(key));
    }

    pub(super) fn note_writes(&mut self, now: Interval, writes: &[Write]) {
        self.requests += 1;
        writes.iter().for_each(|write| self.write(now.latest(), &write.key));
    }
}

impl Manager {
    /// The load on this replica.
    pub fn usage(&self) -> &Usage {
        &self.usage
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_noted_of_writes_covers_seconds() {
        let mut usage = Usage::default();
        let us = Timestamp::from_micros;
        // The load: 10,000 transactions per second with two keys each, for ten seconds.
        for at in (0..10_000_000).step_by(100) {
            for key in ["a", "b"] {
                usage.write(us(1_000_000 + at), &Key::from_static(key.as_bytes()));
            }
        }
        let first = usage.writes[0].0;
        let last = usage.writes[NOTED_MAX - 1].0;
        assert!(last.since(first).as_secs() >= 6, "{first} to {last}");
        let firsts = usage.writes.iter().filter(|(_, key)| key == "a").count();
        assert!((NOTED_MAX / 4..3 * NOTED_MAX / 4).contains(&firsts), "{firsts} of the first key");
    }
}
