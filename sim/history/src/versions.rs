//! Each key's versions in timestamp order, and the reads that do not match them.

use crate::classify::reads_before_begin;
use crate::table::{NONE, Table};

/// A version of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Version {
    pub key: u32,
    pub time: u64,
    /// The row of the transaction that wrote the version.
    pub row: u32,
}

/// All versions, sorted by key and time.
pub(crate) struct Versions {
    all: Vec<Version>,
    /// For each key, the index of its first version in `all`. The last element is the length of
    /// `all`.
    starts: Vec<u32>,
}

impl Versions {
    /// Collects the versions of all transactions that are known to have committed.
    pub fn new(table: &Table) -> Versions {
        let mut all = Vec::with_capacity(table.write_count());
        for row in table.all() {
            let time = table.rows[row as usize].time;
            let committed = table.rows[row as usize].committed();
            if committed {
                let writes = table.writes(row).iter();
                all.extend(writes.map(|write| Version { key: write.key, time, row }));
            }
        }
        all.sort_unstable();
        let mut starts = vec![0; table.keys.len() + 1];
        for version in &all {
            starts[version.key as usize + 1] += 1;
        }
        for key in 1..starts.len() {
            starts[key] += starts[key - 1];
        }
        Versions { all, starts }
    }

    /// Returns a key's versions, oldest first.
    pub fn of(&self, key: u32) -> &[Version] {
        let key = key as usize;
        &self.all[self.starts[key] as usize..self.starts[key + 1] as usize]
    }

    /// Returns the versions of `key` after `time`, oldest first.
    pub fn following(&self, key: u32, time: u64) -> impl Iterator<Item = Version> {
        let versions = self.of(key);
        let first = versions.partition_point(|version| version.time <= time);
        versions[first..].iter().copied()
    }

    /// Returns the oldest version of `key` after `time`, ignoring those written by `except`.
    pub fn after(&self, key: u32, time: u64, except: u32) -> Option<Version> {
        self.following(key, time).find(|version| version.row != except)
    }

    /// Returns the newest version of `key` at or before `time`, ignoring those written by `except`.
    pub fn upto(&self, key: u32, time: u64, except: u32) -> Option<Version> {
        let versions = self.of(key);
        let end = versions.partition_point(|version| version.time <= time);
        versions[..end].iter().rev().find(|version| version.row != except).copied()
    }

    /// Returns the pairs of versions that have the same key and time (L4).
    pub fn ties(&self) -> impl Iterator<Item = (Version, Version)> {
        let same = |a: &Version, b: &Version| a.key == b.key && a.time == b.time;
        self.all
            .windows(2)
            .filter_map(move |pair| same(&pair[0], &pair[1]).then_some((pair[0], pair[1])))
    }
}

/// The result of replaying the transactions in timestamp order. It records which transactions read
/// values that contradict this order, and which writes were read.
pub(crate) struct Misfits {
    /// The transactions whose reads do not match, as indexes into `Table::rows`, ordered by time.
    pub unfit: Vec<u32>,
    /// For every write, whether a committed transaction read it.
    pub seen: Vec<bool>,
}

/// Replays all transactions in time order on a store with one version per key. A writing
/// transaction sees the versions before its time. A read-only transaction also sees the versions at
/// exactly its time (R1, X1).
pub(crate) fn find_misfits(table: &Table) -> Misfits {
    let time = |row: &u32| table.rows[*row as usize].time;
    let mut order: Vec<u32> =
        table.all().filter(|row| table.rows[*row as usize].committed()).collect();
    order.sort_unstable_by_key(|row| (time(row), table.read_only(*row), *row));
    let mut store: Vec<u64> = vec![0; table.keys.len()];
    let mut fit = Misfits { unfit: Vec::new(), seen: vec![false; table.write_count()] };
    for now in order.chunk_by(|a, b| time(a) == time(b)) {
        let writers = now.partition_point(|row| !table.read_only(*row));
        let (writers, readers) = now.split_at(writers);
        writers.iter().for_each(|row| fit.read(table, &store, *row));
        for row in writers {
            let written = table.writes(*row).iter();
            written.for_each(|write| store[write.key as usize] = time(row));
        }
        readers.iter().for_each(|row| fit.read(table, &store, *row));
    }
    fit
}

impl Misfits {
    fn read(&mut self, table: &Table, store: &[u64], row: u32) {
        let mut fits = true;
        for read in table.reads(row) {
            fits &= table.seen(read) == Some(store[read.key as usize]);
            fits &= !reads_before_begin(table, row, read);
            let author = table.author(read.writer);
            if author != NONE
                && let Some((index, _)) = table.written(author, read.key)
            {
                self.seen[index] = true;
            }
        }
        if !fits {
            self.unfit.push(row);
        }
    }
}
