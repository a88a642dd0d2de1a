//! Handles transactions with an outcome unknown to the client. Such a transaction must have
//! committed if another transaction read one of its writes.
//!
//! A transaction without such a reader is ignored, because either outcome is consistent with all
//! reads. For a transaction with readers, the checker computes bounds on the timestamp. It must be
//! at or below every reader's timestamp, and above the versions that the readers would otherwise
//! have seen. The checker assumes the highest possible timestamp. Since this is a guess, it reports
//! only contradictions that hold for every possible timestamp.

use crate::table::{NEVER, NONE, Table, TransactionState};
use crate::versions::Versions;
use std::collections::{BTreeMap, BTreeSet};

/// Bounds on the time of a transaction with an unknown outcome. They are computed only if another
/// transaction read one of its writes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Bounds {
    /// The exclusive lower bound.
    pub above: u64,
    /// The inclusive upper bound.
    pub upto: u64,
}

/// Guesses the time of each transaction that has an unknown outcome and at least one reader.
/// Returns the bounds on these times, keyed by row.
pub(crate) fn set_times(table: &mut Table) -> BTreeMap<u32, Bounds> {
    let seen = ReadFrom::of(table);
    if seen.readers.is_empty() {
        return BTreeMap::new();
    }
    let versions = Versions::new(table);
    let mut bounds = seen.bounds(table, &versions);
    let mut order: Vec<u32> = bounds.keys().copied().collect();
    order.sort_unstable_by_key(|row| (bounds[row].upto, *row));
    for row in order {
        let mut bound = bounds[&row];
        for read in table.reads(row) {
            let earlier = table.author(read.writer);
            if earlier != NONE && table.rows[earlier as usize].committed() {
                bound.above = bound.above.max(table.rows[earlier as usize].time);
            }
        }
        table.rows[row as usize].time = bound.upto.max(1);
        table.rows[row as usize].ending = TransactionState::ReadFrom;
        bounds.insert(row, bound);
    }
    bounds
}

/// The transactions that have an unknown outcome but were read from by another transaction.
struct ReadFrom {
    /// Maps each such transaction's row to the number of its readers that also have an unknown
    /// outcome, and so are in this map too.
    readers: BTreeMap<u32, u32>,
}

impl ReadFrom {
    fn of(table: &Table) -> ReadFrom {
        let mut readers: BTreeMap<u32, u32> = BTreeMap::new();
        let committed = table.all().filter(|row| table.rows[*row as usize].committed());
        for row in committed {
            for_each_read(table, row, |author| {
                readers.entry(author).or_insert(0);
            });
        }
        let mut queue: Vec<u32> = readers.keys().copied().collect();
        while let Some(row) = queue.pop() {
            for_each_read(table, row, |author| {
                if author != row {
                    let known = readers.contains_key(&author);
                    *readers.entry(author).or_insert(0) += 1;
                    if !known {
                        queue.push(author);
                    }
                }
            });
        }
        ReadFrom { readers }
    }

    /// Uses all reads to compute time bounds for the transactions in `readers`.
    fn bounds(&self, table: &Table, versions: &Versions) -> BTreeMap<u32, Bounds> {
        let none = Bounds { above: 0, upto: NEVER - 1 };
        let mut bounds: BTreeMap<u32, Bounds> =
            self.readers.keys().map(|row| (*row, none)).collect();
        for row in table.all().filter(|row| table.rows[*row as usize].committed()) {
            let upto = latest_read(table, row, table.rows[row as usize].time);
            lower(table, versions, row, upto, &mut bounds);
        }
        // Handle readers before their writers. A correct history has no cycle of readers, but if
        // there is one, start with any transaction in it.
        let mut waiting = self.readers.clone();
        let mut ready: Vec<u32> =
            waiting.iter().filter(|(_, readers)| **readers == 0).map(|(row, _)| *row).collect();
        while !waiting.is_empty() {
            let next = ready.pop().or_else(|| waiting.keys().next().copied());
            let Some(row) = next.filter(|row| waiting.remove(row).is_some()) else { continue };
            own_reads(table, versions, row, &mut bounds);
            let upto = bounds[&row].upto.saturating_sub(1);
            lower(table, versions, row, upto, &mut bounds);
            for_each_read(table, row, |author| {
                if let Some(readers) = waiting.get_mut(&author) {
                    *readers = readers.saturating_sub(1);
                    if *readers == 0 {
                        ready.push(author);
                    }
                }
            });
        }
        bounds
    }
}

/// Calls `visit` with each writer that the transaction in `row` saw, if the writer's outcome is
/// unknown. A transaction sees a writer by reading its value, or by extending a list that names the
/// writer.
fn for_each_read(table: &Table, row: u32, mut visit: impl FnMut(u32)) {
    let unknown = |author: &u32| {
        *author != NONE
            && table.rows[*author as usize].ending == TransactionState::Unknown
            && *author != row
    };
    let read = table.reads(row).iter().map(|read| read.writer);
    let listed = table.writes(row).iter().flat_map(|write| table.list(write).iter().copied());
    let authors: BTreeSet<u32> =
        read.chain(listed).map(|attempt| table.author(attempt)).filter(unknown).collect();
    authors.into_iter().for_each(&mut visit);
}

/// Returns the time of the newest version that the transaction in `row` could read at `time`.
fn latest_read(table: &Table, row: u32, time: u64) -> u64 {
    if table.read_only(row) { time } else { time.saturating_sub(1) }
}

/// Narrows the time bounds of the writers that the transaction in `row` read from. These writers
/// must have committed at or before `upto`.
fn lower(
    table: &Table,
    versions: &Versions,
    row: u32,
    upto: u64,
    bounds: &mut BTreeMap<u32, Bounds>,
) {
    let known = table.rows[row as usize].ending == TransactionState::Committed;
    for read in table.reads(row) {
        let Some(bound) = bounds.get_mut(&table.author(read.writer)) else { continue };
        bound.upto = bound.upto.min(upto);
        if known
            && table.reads_newest(row, read.key)
            && let Some(older) = versions.upto(read.key, upto, row)
        {
            bound.above = bound.above.max(older.time);
        }
    }
    for write in table.writes(row) {
        // A written list also shows the order of all transactions that appended to it earlier.
        let mut upto = upto;
        for element in table.list(write).iter().rev() {
            let author = table.author(*element);
            if author == row || author == NONE {
                continue;
            }
            match bounds.get_mut(&author) {
                Some(bound) => {
                    bound.upto = bound.upto.min(upto);
                    upto = bound.upto.saturating_sub(1);
                }
                None => upto = upto.min(table.rows[author as usize].time.saturating_sub(1)),
            }
        }
    }
}

/// Lowers the upper bound on a transaction's time. If the transaction read a version of a key, it
/// must come before that key's next version. An upper bound that would contradict the lower bound
/// is ignored.
fn own_reads(table: &Table, versions: &Versions, row: u32, bounds: &mut BTreeMap<u32, Bounds>) {
    let mut bound = bounds[&row];
    for read in table.reads(row).iter().filter(|read| table.reads_newest(row, read.key)) {
        let Some(seen) = table.seen(read) else { continue };
        if let Some(next) = versions.after(read.key, seen, row)
            && next.time.saturating_sub(1) > bound.above
        {
            bound.upto = bound.upto.min(next.time.saturating_sub(1));
        }
    }
    bounds.insert(row, bound);
}
