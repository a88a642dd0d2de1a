//! S2, S3: at every timestamp each key is in exactly one group.
//!
//! Checks the logs of all groups at the end of a run. A move is a transaction in which one group
//! gives up a range and another takes it. The moves are checked in timestamp order, starting from
//! the initial layout:
//! 1. Whenever a group gives up a range, another takes the same range in the same transaction, and
//!    vice versa.
//! 2. The giving group held the whole range, and no other group held any part of it.
//! 3. At the end, each group holds exactly the ranges that result from these moves.

use crate::history::Violation;
use proto::command::Handover;
use proto::{Command, Fragment, GroupId, KeyRange, Layout, Slot, TxnId};
use std::collections::BTreeMap;
use truetime::Timestamp;

/// The groups that give up or take a key range in one transaction.
#[derive(Default)]
struct Move {
    gives: Vec<(GroupId, KeyRange, GroupId)>,
    takes: Vec<(GroupId, KeyRange)>,
    at: Option<Timestamp>,
}

fn broken(message: String) -> Result<(), Violation> {
    Err(Violation::new("cover", "S2/S3", message))
}

/// Checks all chosen commands and the final holdings. Returns the number of moves.
///
/// # Errors
/// The violation, if there is one.
pub fn check(
    log: &[(GroupId, Slot, Command)],
    held: &BTreeMap<GroupId, Vec<KeyRange>>,
) -> Result<usize, Violation> {
    let mut moves: BTreeMap<TxnId, Move> = BTreeMap::new();
    for (group, _, command) in log {
        match command {
            Command::Prepare(record) | Command::PrepareStamped(record, _) => match &record.handover
            {
                Some(Handover::Give { range, to }) => {
                    let of = moves.entry(record.txn).or_default();
                    of.gives.push((*group, range.clone(), *to));
                }
                Some(Handover::Take { range, .. }) => {
                    moves.entry(record.txn).or_default().takes.push((*group, range.clone()));
                }
                None => {}
            },
            Command::Commit(record) => {
                moves.entry(record.txn).or_default().at = Some(record.timestamp);
            }
            _ => {}
        }
    }
    let moved = moves.into_iter().filter(|(_, of)| !of.gives.is_empty() || !of.takes.is_empty());
    let mut committed: Vec<(Timestamp, TxnId, Move)> =
        moved.filter_map(|(txn, of)| Some((of.at?, txn, of))).collect();
    committed.sort_by_key(|(at, txn, _)| (*at, *txn));
    let mut layout = Layout::default();
    for (at, txn, of) in &committed {
        let ([(from, given, to)], [(taker, taken)]) = (&of.gives[..], &of.takes[..]) else {
            let gives = of.gives.len();
            let takes = of.takes.len();
            broken(format!("{txn} at {at}: {gives} give and {takes} take"))?;
            continue;
        };
        if given != taken || to != taker {
            broken(format!(
                "{txn} at {at}: {from} gives {given:?} to {to}, {taker} takes {taken:?}"
            ))?;
        }
        if let Some(other) = layout.pieces_of(given).iter().find(|piece| piece.group != *from) {
            broken(format!(
                "{txn} at {at}: {from} gives {:?}, which {} held",
                other.range, other.group
            ))?;
        }
        layout.learn(&Fragment { range: given.clone(), group: *to, since: *at });
    }
    for (group, ranges) in held {
        let mut mine: Vec<KeyRange> = Vec::new();
        for Fragment { range, group: of, .. } in layout.fragments() {
            match mine.last_mut() {
                _ if of != *group => {}
                Some(last) if last.end == range.start => last.end = range.end,
                _ => mine.push(range),
            }
        }
        if mine != *ranges {
            broken(format!("{group} holds {ranges:?} instead of {mine:?}"))?;
        }
    }
    Ok(committed.len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::command::{CommitRecord, PrepareRecord, Progress};
    use proto::request::Age;

    fn range(start: &'static str, end: &'static str) -> KeyRange {
        let key = |text: &'static str| proto::Key::from_static(text.as_bytes());
        KeyRange { start: key(start), end: key(end) }
    }

    /// The log entries for a move from g1 to g2.
    fn moved(seq: u64, at: u64, given: KeyRange, taken: KeyRange) -> Vec<(GroupId, Slot, Command)> {
        let txn = TxnId { client: 1, seq };
        let timestamp = Timestamp::from_micros(at);
        let prepare = |group, handover| {
            let record = PrepareRecord {
                txn,
                age: Age::default(),
                timestamp,
                coordinator: GroupId::ROOT,
                writes: Vec::new(),
                reads: Vec::new(),
                handover: Some(handover),
            };
            (GroupId(group), Slot(seq), Command::Prepare(record))
        };
        let commit = CommitRecord { txn, timestamp, writes: Vec::new(), participants: Vec::new() };
        vec![
            prepare(1, Handover::Give { range: given, to: GroupId(2) }),
            prepare(2, Handover::Take { range: taken, copied: Progress::default() }),
            (GroupId::ROOT, Slot(seq), Command::Commit(commit)),
        ]
    }

    #[test]
    fn catches_gaps_and_overlaps() {
        let whole = moved(1, 5, range("b", "d"), range("b", "d"));
        assert_eq!(check(&whole, &BTreeMap::new()).unwrap(), 1);
        let held = |ranges| BTreeMap::from([(GroupId(2), ranges)]);
        assert!(check(&whole, &held(vec![range("b", "d")])).is_ok());
        assert!(check(&whole, &held(vec![range("b", "c")])).is_err(), "a gap");
        assert!(check(&moved(1, 5, range("b", "d"), range("b", "c")), &BTreeMap::new()).is_err());
        let twice = [whole.clone(), moved(2, 6, range("c", "e"), range("c", "e"))].concat();
        assert!(check(&twice, &BTreeMap::new()).is_err(), "g1 has already given part of it");
        let half: Vec<_> = whole.into_iter().filter(|(group, ..)| group.0 != 2).collect();
        assert!(check(&half, &BTreeMap::new()).is_err(), "no taker");
    }
}
