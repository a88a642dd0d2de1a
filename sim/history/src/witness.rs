//! Finds witnesses. A witness is an additional transaction whose reads allow an anomaly to be
//! classified more precisely.
//!
//! An inconsistent snapshot is a long fork if another transaction saw the two writes in the
//! opposite order. Two misordered timestamps are a causal reverse if a transaction saw the later
//! write but missed the earlier one. The clearest evidence that a snapshot changed is two reads at
//! the same timestamp. A single pass over all reads finds the witnesses for all anomalies.

use crate::Anomaly;
use crate::classify::{Classified, Evidence, Reason};
use crate::table::Table;
use std::collections::BTreeMap;

/// The maximum number of anomalies for which the checker looks for witnesses.
const SEARCHED_MAX: usize = 10_000;
/// The maximum number of anomalies per key version for which the checker looks for witnesses.
const SEARCHED_OF_ONE_MAX: usize = 16;
/// The maximum number of keys examined per transaction.
const KEYS_MAX: usize = 16;

/// Searches for a witness to each anomaly, and adds it to the evidence.
pub(crate) fn find(table: &Table, classified: &mut [Classified]) {
    // Maps each version, identified by attempt and key, to the anomalies that a reader of that
    // version may witness.
    let mut wanted_versions: BTreeMap<(u32, u32), Vec<usize>> = BTreeMap::new();
    for (index, one) in classified.iter().enumerate().take(SEARCHED_MAX) {
        let requested: Vec<(u32, u32)> = match one.evidence {
            Evidence::Fork { older, older_key, newer, .. } if older != newer => {
                vec![(older, older_key)]
            }
            Evidence::Late { later, .. } => {
                let written = table.writes(later).iter().take(KEYS_MAX);
                written.map(|write| (later, write.key)).collect()
            }
            Evidence::Missed { missed, key, why: Reason::Timestamp, .. } => vec![(missed, key)],
            _ => continue,
        };
        for (row, key) in requested {
            let of_one =
                wanted_versions.entry((table.rows[row as usize].attempt, key)).or_default();
            if of_one.len() < SEARCHED_OF_ONE_MAX {
                of_one.push(index);
            }
        }
    }
    if wanted_versions.is_empty() {
        return;
    }
    for row in table.all().filter(|row| table.rows[*row as usize].committed()) {
        for read in table.reads(row) {
            for index in wanted_versions.get(&(read.writer, read.key)).into_iter().flatten() {
                add_if_witness(table, &mut classified[*index], row);
            }
        }
    }
}

/// Records the transaction in `row` as a witness if it saw one of the anomaly's two writes and
/// missed the other. The caller has already checked that it saw the one write. [`Evidence::Missed`]
/// involves only one write, and its best witness is a transaction that read at the same timestamp
/// as the faulty reader.
fn add_if_witness(table: &Table, classified: &mut Classified, row: u32) {
    if row == classified.culprit {
        return;
    }
    let missed = |author: u32, key: u32| {
        let time = table.rows[author as usize].time;
        let read = table.reads(row).iter().find(|read| read.key == key);
        read.and_then(|read| table.seen(read)).is_some_and(|seen| seen < time)
    };
    match &mut classified.evidence {
        Evidence::Fork { newer, newer_key, witness, .. }
            if witness.is_none() && missed(*newer, *newer_key) =>
        {
            *witness = Some(row);
            if classified.anomaly == Anomaly::NonRepeatableSnapshot {
                classified.anomaly = Anomaly::LongFork;
            }
        }
        Evidence::Late { earlier, witness, .. }
            if witness.is_none()
                && table
                    .writes(*earlier)
                    .iter()
                    .take(KEYS_MAX)
                    .any(|write| missed(*earlier, write.key)) =>
        {
            *witness = Some(row);
            classified.anomaly = Anomaly::CausalReverse;
        }
        Evidence::Missed { reader, missed, witness, .. } => {
            let same = |row: u32| {
                table.read_only(row)
                    && table.rows[row as usize].time == table.rows[*reader as usize].time
            };
            if witness == missed || (same(row) && !same(*witness)) {
                *witness = row;
            }
        }
        _ => {}
    }
}
