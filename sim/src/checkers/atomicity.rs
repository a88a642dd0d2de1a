//! X6, X9: a transaction has the same outcome in all its groups, and no transaction runs twice.
//!
//! Checks the logs of all groups at the end of a run:
//! 1. A transaction has at most one commit record, in one group.
//! 2. If a transaction has a commit record, no group has logged an abort, and every logged decision
//!    is a commit at that record's timestamp.
//! 3. Every participant listed in the commit record has logged its prepare, at the timestamp that
//!    the record lists for it.
//! 4. Every logged decision to commit has a commit record.
//! 5. An attempt writes only its own values. Each value identifies the attempt that created it.

use crate::history::Violation;
use crate::workloads::stamped;
use proto::command::{CommitRecord, PrepareRecord};
use proto::keys::Write;
use proto::request::Outcome;
use proto::staging::{self, Action, Step};
use proto::{Command, GroupId, Slot, TxnId};
use std::collections::{BTreeMap, BTreeSet};

/// The log entries for one transaction.
#[derive(Default)]
struct Logged<'l> {
    commit: Option<(GroupId, Slot, &'l CommitRecord)>,
    aborts: Vec<(GroupId, Slot)>,
    prepares: BTreeMap<GroupId, &'l PrepareRecord>,
    decisions: Vec<(GroupId, Slot, Outcome)>,
}

fn broken(rule: &str, message: String) -> Result<(), Violation> {
    Err(Violation::new("atomicity", rule, message))
}

/// Checks all chosen commands, ordered by group and slot.
///
/// # Errors
/// The violation, if there is one.
pub fn check(log: &[(GroupId, Slot, Command)]) -> Result<(), Violation> {
    let mut all: BTreeMap<TxnId, Logged<'_>> = BTreeMap::new();
    for (group, slot, command) in log {
        let group = *group;
        let slot = *slot;
        match command {
            Command::Noop
            | Command::Copy(_)
            | Command::Retain(_)
            | Command::Collect { .. }
            | Command::Forget { .. } => {}
            Command::Commit(record) => {
                own_values(record.txn, &record.writes)?;
                let logged = all.entry(record.txn).or_default();
                if let Some((other, at, _)) = logged.commit.replace((group, slot, record)) {
                    let message = format!(
                        "{} commits in {other} {at}, and again in {group} {slot}",
                        record.txn
                    );
                    return broken("X9", message);
                }
            }
            Command::Abort { txn, .. } => all.entry(*txn).or_default().aborts.push((group, slot)),
            Command::Prepare(record) | Command::PrepareStamped(record, _) => {
                own_values(record.txn, &record.writes)?;
                all.entry(record.txn).or_default().prepares.insert(group, record);
            }
            Command::Decide { txn, outcome } => {
                all.entry(*txn).or_default().decisions.push((group, slot, *outcome));
            }
        }
    }
    all.iter().try_for_each(|(txn, logged)| logged.judge(*txn))
}

/// Z9, Z10: a commit lacks no portion before its last. A group writes the portions only after the
/// commit, and each once. Without records, it keeps their order.
pub(crate) fn check_portions(
    log: impl Iterator<Item = (GroupId, Slot, staging::Logged)>,
) -> Result<(), Violation> {
    let mut staged: BTreeMap<(GroupId, TxnId), BTreeSet<u32>> = BTreeMap::new();
    let mut written = staged.clone();
    for (group, slot, logged) in log {
        match logged {
            staging::Logged::Command(
                Command::Commit(CommitRecord { txn, .. })
                | Command::Decide { txn, outcome: Outcome::Committed(_) },
            ) => {
                let numbers = staged.remove(&(group, txn)).unwrap_or_default();
                if numbers.last().is_some_and(|last| *last as usize >= numbers.len()) {
                    let what = format!("{group} {slot} commits {txn}");
                    return broken("Z9", format!("{what} with the portions {numbers:?}"));
                }
                written.entry((group, txn)).or_default();
            }
            staging::Logged::Step(Step { txn, action: Action::Stage { number, .. }, .. }) => {
                staged.entry((group, txn)).or_default().insert(number);
            }
            staging::Logged::Step(Step {
                txn,
                action: Action::Unstage(number, _),
                has_records,
            }) => {
                let may_follow = |before: &mut BTreeSet<u32>| {
                    (has_records || before.len() == number as usize) && before.insert(number)
                };
                if !written.get_mut(&(group, txn)).is_some_and(may_follow) {
                    let before = written.get(&(group, txn));
                    let what = format!("{group} {slot} writes portion {number} of {txn}");
                    return broken("Z9", format!("{what}, after {before:?}"));
                }
            }
            _ => {}
        }
    }
    Ok(())
}

/// Checks that every value written by an attempt identifies that attempt as its writer.
fn own_values(txn: TxnId, writes: &[Write]) -> Result<(), Violation> {
    let values = writes.iter().filter_map(|write| write.value.as_ref());
    let mut writers = values.filter_map(|value| Some(stamped::decode(value)?.0.writer));
    match writers.find(|writer| *writer != txn) {
        Some(writer) => broken("X9", format!("{txn} writes a value of {writer}")),
        None => Ok(()),
    }
}

impl Logged<'_> {
    fn judge(&self, txn: TxnId) -> Result<(), Violation> {
        let Some((by, slot, record)) = self.commit else {
            let committed = |decision: &&(GroupId, Slot, Outcome)| decision.2 != Outcome::Aborted;
            return match self.decisions.iter().find(committed) {
                Some((group, at, _)) => broken(
                    "X9",
                    format!("{txn} committed in {group} {at}, but no group has a commit record"),
                ),
                None => Ok(()),
            };
        };
        let s = record.timestamp;
        if let Some((group, at)) = self.aborts.first() {
            let message =
                format!("{txn} committed in {by} {slot} at {s}, and aborted in {group} {at}");
            return broken("X9", message);
        }
        let other = |decision: &&(GroupId, Slot, Outcome)| decision.2 != Outcome::Committed(s);
        if let Some((group, at, outcome)) = self.decisions.iter().find(other) {
            let message =
                format!("{txn} committed in {by} {slot} at {s}, in {group} {at}: {outcome:?}");
            return broken("X9", message);
        }
        for (group, prepared) in &record.participants {
            let logged = self.prepares.get(group).map(|record| record.timestamp);
            if logged != Some(*prepared) {
                let message = format!(
                    "{txn} committed in {by} {slot}, with {group} prepared at {prepared}; but \
                     {group} has logged {logged:?}"
                );
                return broken("X6", message);
            }
        }
        Ok(())
    }
}

/// Checks the outcome tables at the end of a run: all groups must have the same outcome for a
/// transaction.
///
/// # Errors
/// The violation, if there is one.
pub fn check_tables(
    tables: impl Iterator<Item = (GroupId, TxnId, Outcome)>,
) -> Result<(), Violation> {
    let mut known: BTreeMap<TxnId, (GroupId, Outcome)> = BTreeMap::new();
    for (group, txn, outcome) in tables {
        let (first, said) = *known.entry(txn).or_insert((group, outcome));
        if said != outcome {
            let message =
                format!("{txn}: {first} has the outcome {said:?}, {group} has {outcome:?}");
            return broken("X9", message);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Cell;
    use proto::request::Age;
    use truetime::Timestamp;

    const HERE: GroupId = GroupId(1);
    const THERE: GroupId = GroupId(2);

    fn txn() -> TxnId {
        TxnId { client: 1, seq: 7 }
    }

    fn t(us: u64) -> Timestamp {
        Timestamp::from_micros(us)
    }

    fn commit(at: u64) -> Command {
        let participants = vec![(THERE, t(5))];
        let record = CommitRecord { txn: txn(), timestamp: t(at), writes: vec![], participants };
        Command::Commit(record)
    }

    fn prepare() -> Command {
        Command::Prepare(PrepareRecord {
            txn: txn(),
            age: Age::default(),
            timestamp: t(5),
            coordinator: HERE,
            writes: Vec::new(),
            reads: Vec::new(),
            handover: None,
        })
    }

    fn decide(outcome: Outcome) -> Command {
        Command::Decide { txn: txn(), outcome }
    }

    fn judge(here: Vec<Command>, there: Vec<Command>) -> Result<(), Violation> {
        let slots = |group, commands: Vec<Command>| {
            let numbered = commands.into_iter().zip(1..);
            numbered.map(move |(command, slot)| (group, Slot(slot), command))
        };
        check(&slots(HERE, here).chain(slots(THERE, there)).collect::<Vec<_>>())
    }

    #[test]
    fn catches_groups_that_do_not_decide_alike() {
        let done = Outcome::Committed(t(9));
        let abort = || Command::Abort { txn: txn(), at: t(12), participants: Vec::new() };
        assert!(judge(vec![commit(9)], vec![prepare(), decide(done)]).is_ok());
        assert!(judge(vec![abort()], vec![prepare(), decide(Outcome::Aborted)]).is_ok());
        for (here, there) in [
            (vec![commit(9)], vec![prepare(), decide(Outcome::Aborted)]),
            (vec![commit(9)], vec![prepare(), decide(Outcome::Committed(t(8)))]),
            (vec![commit(9), commit(11)], vec![prepare(), decide(done)]),
            (vec![commit(9), abort()], vec![prepare(), decide(done)]),
            (vec![commit(9)], Vec::new()),
            (Vec::new(), vec![prepare(), decide(done)]),
        ] {
            assert_eq!(judge(here, there).unwrap_err().checker, "atomicity");
        }
    }

    #[test]
    fn catches_an_attempt_under_another_name() {
        let key = proto::Key::from_static(b"k");
        let record = |writer| CommitRecord {
            txn: txn(),
            timestamp: t(9),
            writes: vec![Write { key: key.clone(), value: Some(Cell::number(writer, 1).encode()) }],
            participants: Vec::new(),
        };
        assert!(judge(vec![Command::Commit(record(txn()))], Vec::new()).is_ok());
        let other = TxnId { client: 1, seq: 6 };
        assert!(judge(vec![Command::Commit(record(other))], Vec::new()).is_err());
    }

    #[test]
    fn catches_tables_that_differ() {
        let row = |group, outcome| (group, txn(), outcome);
        let done = Outcome::Committed(t(9));
        let other = Outcome::Aborted;
        assert!(check_tables([row(HERE, done), row(THERE, done)].into_iter()).is_ok());
        assert!(check_tables([row(HERE, done), row(THERE, other)].into_iter()).is_err());
    }
}
