//! Applies chosen commands in slot order, with the same result on every replica.

use super::participant::writes_at;
use super::pending::Pending;
use super::{Effects, Holdings, Manager};
use crate::plants;
use proto::command::{CommitRecord, PrepareRecord, Retention};
use proto::keys::Write;
use proto::peer::{PeerBody, PeerMessage};
use proto::plant::has_fault;
use proto::request::Outcome;
use proto::stamp::Stamps;
use proto::{Command, GroupId, KeyRange, TxnId};
use serde::{Deserialize, Serialize};
use truetime::{Interval, Timestamp};

/// The recorded outcome of a transaction (X9).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutcomeRecord {
    /// The outcome.
    pub outcome: Outcome,
    /// The timestamp from which this record's age is measured. For a commit, it is the commit
    /// timestamp. For an abort, it is the prepare timestamp at a participant, and the abort entry's
    /// timestamp at a coordinator.
    pub decided_at: Timestamp,
    /// The participants that the coordinator must notify. Empty at a participant.
    pub participants: Vec<GroupId>,
}

/// A change to the replicated state that must be persisted. All changes from one command form one
/// atomic batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StateChange {
    /// A version is written.
    Version {
        /// Key and value.
        write: Write,
        /// The commit timestamp.
        at: Timestamp,
    },
    /// A transaction is prepared.
    Prepared(PrepareRecord),
    /// A prepared transaction's stamps. An empty list means that the stored stamps can be
    /// discarded.
    Stamps(TxnId, Vec<Stamps>),
    /// A prepared transaction has been decided.
    Settled(TxnId),
    /// An outcome is recorded.
    Outcome(TxnId, OutcomeRecord),
    /// An outcome is deleted.
    Forgotten(TxnId),
    /// All versions of these keys are deleted.
    Dropped(KeyRange),
    /// The group now holds these keys.
    Holdings(Holdings),
    /// The retention period or the pinned snapshots have changed.
    Retention(Retention),
    /// The horizon has moved to this timestamp.
    Horizon(Timestamp),
}

impl Manager {
    /// Applies the next command in the log.
    pub fn apply(
        &mut self,
        now: Interval,
        command: Command,
        out: &mut Effects,
    ) -> Vec<StateChange> {
        if let Some(at) = command.timestamp() {
            // R1: the timestamps that this group assigns increase with the slot number. `Decide` is
            // exempt, because its timestamp comes from the coordinator's group.
            let own = !matches!(command, Command::Decide { .. });
            assert!(
                !own || at > self.replicated.applied_at,
                "L4: {at} after {}",
                self.replicated.applied_at
            );
            self.replicated.applied_at = self.replicated.applied_at.max(at);
            if let Some(leading) = self.leading.as_mut().filter(|_| own) {
                let first = leading.in_flight.pop_front();
                assert_eq!(first, Some(at), "entries are applied in the order they were proposed");
            }
        }
        // The part of a copy is limited only by its bytes, and counts as one portion (Z1).
        let work_max =
            if matches!(command, Command::Copy(_)) { self.sizes.portion_keys } else { usize::MAX };
        let changes = match command {
            Command::Noop => Vec::new(),
            Command::Commit(record) => self.apply_commit(now, record, out),
            Command::Abort { txn, at, participants } => {
                self.apply_abort(now, txn, at, participants, out)
            }
            Command::Prepare(record) => vec![self.apply_prepare(record, out)],
            Command::PrepareStamped(record, stamps) => {
                let txn = record.txn;
                self.replicated.stamps.insert(txn, stamps.clone());
                vec![self.apply_prepare(record, out), StateChange::Stamps(txn, stamps)]
            }
            Command::Decide { txn, outcome } => self.apply_decide(now, txn, outcome, out),
            Command::Copy(part) => self.apply_copy(part, out),
            Command::Retain(retention) => self.apply_retention(now, retention, out),
            Command::Collect { at } => self.apply_collect(at),
            Command::Forget { txns } => {
                for txn in &txns {
                    self.replicated.outcomes.remove(txn);
                }
                txns.into_iter().map(StateChange::Forgotten).collect()
            }
        };
        self.work += changes.len().min(work_max);
        self.serve_reads(now, out);
        self.as_leader(|leader| leader.answer_reading(now, out));
        changes
    }

    fn record(&mut self, txn: TxnId, record: OutcomeRecord) -> StateChange {
        let before = self.replicated.outcomes.insert(txn, record.clone());
        if let Some(before) = before {
            assert_eq!(before.outcome, record.outcome, "X9: {txn} was decided twice");
        }
        StateChange::Outcome(txn, record)
    }

    fn apply_prepare(&mut self, record: PrepareRecord, out: &mut Effects) -> StateChange {
        self.pending
            .insert(record.txn, Pending::of(&record, self.replicated.stamps.get(&record.txn)));
        self.work += record.writes.len();
        self.replicated.prepared.insert(record.txn, record.clone());
        self.as_leader(|leader| leader.prepared(&record, out));
        StateChange::Prepared(record)
    }

    fn apply_commit(
        &mut self,
        now: Interval,
        record: CommitRecord,
        out: &mut Effects,
    ) -> Vec<StateChange> {
        let participants = record.participants.iter().map(|(group, _)| *group).collect();
        let outcome = OutcomeRecord {
            outcome: Outcome::Committed(record.timestamp),
            decided_at: record.timestamp,
            participants,
        };
        let mut changes = Vec::new();
        if !has_fault(plants::OUTCOME_FORGOTTEN) {
            changes.push(self.record(record.txn, outcome));
        }
        self.as_leader(|leader| {
            leader.drop_unapplied(&record.writes, record.timestamp);
            leader.committed(now, &record, out);
            leader.unlock(now, record.txn, out);
        });
        let at = record.timestamp;
        changes.extend(record.writes.into_iter().map(|write| StateChange::Version { write, at }));
        changes
    }

    fn apply_abort(
        &mut self,
        now: Interval,
        txn: TxnId,
        at: Timestamp,
        participants: Vec<GroupId>,
        out: &mut Effects,
    ) -> Vec<StateChange> {
        // Every replica tells the participants, so they need not wait for a new leader.
        let (from, body) = (self.group, PeerBody::Decided(Outcome::Aborted));
        let told = participants.iter().map(|to| PeerMessage { from, to: *to, txn, body });
        out.send.extend(told);
        self.as_leader(|leader| {
            leader.aborted(txn, &participants, out);
            leader.unlock(now, txn, out);
        });
        vec![
            self.record(
                txn,
                OutcomeRecord { outcome: Outcome::Aborted, decided_at: at, participants },
            ),
        ]
    }

    fn apply_decide(
        &mut self,
        now: Interval,
        txn: TxnId,
        outcome: Outcome,
        out: &mut Effects,
    ) -> Vec<StateChange> {
        let Some(prepared) = self.replicated.prepared.remove(&txn) else {
            return Vec::new(); // two leaders have proposed this decision
        };
        self.pending.remove(&txn);
        let decided_at = match outcome {
            Outcome::Committed(at) => at,
            Outcome::Aborted => prepared.timestamp,
        };
        let record = OutcomeRecord { outcome, decided_at, participants: Vec::new() };
        let mut changes = vec![self.record(txn, record), StateChange::Settled(txn)];
        let stamps = self.replicated.stamps.remove(&txn);
        changes.extend(stamps.is_some().then(|| StateChange::Stamps(txn, Vec::new())));
        if let Outcome::Committed(at) = outcome {
            assert!(
                at >= prepared.timestamp,
                "X7: {txn} committed at {at}, prepared at {}",
                prepared.timestamp
            );
            let writes = writes_at(&prepared, stamps.as_ref(), at);
            self.as_leader(|leader| leader.drop_unapplied(&writes, at));
            changes.extend(self.apply_handover(&prepared, at));
            if let Some(leading) = self.leading.as_mut().filter(|_| prepared.handover.is_some()) {
                leading.table_times.note(None, at);
            }
            changes.extend(writes.into_iter().map(|write| StateChange::Version { write, at }));
        }
        self.as_leader(|leader| {
            out.send.push(leader.to(prepared.coordinator, txn, PeerBody::Acknowledged));
            leader.leading.roles.set(txn, None);
            leader.unlock(now, txn, out);
        });
        changes
    }
}
