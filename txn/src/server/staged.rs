//! The records of staged portions at every replica, and their changes (Z8 to Z10).

use super::locks::escalation::{table_of, widen};
use super::{Effects, Manager, StateChange};
use crate::plants;
use proto::keys::Write;
use proto::plant::has_fault;
use proto::request::Outcome;
use proto::staging::{self, Action, Logged, Portion, Step};
use proto::{Command, KeyRange, Span, TxnId, Value, codec, stamp};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use truetime::{Interval, Timestamp};

/// The timestamp of a stored portion. It has passed on every clock.
const STORED_AT: Timestamp = Timestamp::from_micros(1);
/// Further tables extend the last range.
const RANGES_MAX: usize = 1_024;

/// The attempts that have portions in a tablet.
pub type AllStaged = BTreeMap<TxnId, Staged>;

/// The portions of one attempt. Their rows are only on disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Staged {
    /// One more than the highest number.
    pub count: u32,
    /// The lower numbers that have not arrived.
    pub missing: BTreeSet<u32>,
    /// For each table, a range from its first key to its last.
    pub ranges: Vec<KeyRange>,
    /// The commit timestamp. Once it is known, the coordinator may forget the attempt.
    pub committed: Option<Timestamp>,
    /// The portions below this number are written.
    pub written: u32,
}

impl Staged {
    pub(super) fn has(&self, number: u32) -> bool {
        number < self.count && !self.missing.contains(&number)
    }

    /// The first stored portion from a number on.
    pub fn next_from(&self, number: u32) -> Option<u32> {
        (number..self.count).find(|number| self.has(*number))
    }
}

/// Extends the range of a span's table.
pub(super) fn cover(ranges: &mut Vec<KeyRange>, span: &Span) {
    let (table, is_full) = (table_of(span.start()), ranges.len() >= RANGES_MAX);
    match ranges.iter_mut().rfind(|range| is_full || range.start.starts_with(&table)) {
        Some(range) => widen(range, span),
        None => ranges.push(super::locks::escalation::range_of(span)),
    }
}

/// The changes of one log entry. They must be stored in one batch.
#[derive(Debug, Default)]
pub struct Changed {
    /// The changes of rows and records.
    pub changes: Vec<StateChange>,
    /// The new record of an attempt's portions, or `None` if they are gone.
    pub staged: Option<(TxnId, Option<Staged>)>,
}

#[doc(hidden)]
impl Manager {
    /// The attempts that have portions here.
    pub fn staged(&self) -> &AllStaged {
        &self.staged
    }

    /// Sets the records of the tablet, after a start or a snapshot.
    pub fn set_staged(&mut self, staged: AllStaged) {
        self.staged = staged;
    }

    /// Like [`apply`](Self::apply), for any entry.
    pub fn apply_logged(&mut self, now: Interval, logged: Logged, out: &mut Effects) -> Changed {
        let (txn, changes) = match logged {
            Logged::Step(step) => (step.txn, self.apply_step(now, step, out)),
            Logged::Command(command) => {
                let Some((txn, outcome)) = self.decision_on_portions(&command) else {
                    return Changed { changes: self.apply(now, command, out), staged: None };
                };
                let mut changes = Vec::new();
                match (outcome, self.staged.get_mut(&txn)) {
                    (Outcome::Committed(at), Some(staged)) => staged.committed = Some(at),
                    _ => changes.push(self.drop_portions(txn)),
                }
                changes.extend(self.apply(now, command, out));
                (txn, changes)
            }
        };
        self.as_leader(|leader| leader.unstage(txn, out));
        Changed { changes, staged: Some((txn, self.staged.get(&txn).cloned())) }
    }

    fn decision_on_portions(&self, command: &Command) -> Option<(TxnId, Outcome)> {
        let (txn, outcome) = match command {
            Command::Commit(record) => (record.txn, Outcome::Committed(record.timestamp)),
            Command::Decide { txn, outcome } => (*txn, *outcome),
            Command::Abort { txn, .. } => (*txn, Outcome::Aborted),
            _ => return None,
        };
        self.staged.get(&txn)?.committed.is_none().then_some((txn, outcome))
    }

    /// The lowest timestamp that the portions of an attempt can get, once it has promised them.
    pub(super) fn promised_from(&self, txn: TxnId) -> Option<Timestamp> {
        let prepared = || Some(self.replicated.prepared.get(&txn)?.timestamp);
        self.staged.get(&txn).and_then(|staged| staged.committed).or_else(prepared)
    }

    fn apply_step(&mut self, now: Interval, step: Step, out: &mut Effects) -> Vec<StateChange> {
        let Step { txn, action } = step;
        let is_open = self.promised_from(txn).is_none();
        match action {
            Action::Stage { number, ranges, portion } => {
                let mut changes = Vec::new();
                if is_open && !self.replicated.outcomes.contains_key(&txn) {
                    changes = self.apply_stage(txn, number, ranges, portion);
                }
                self.as_leader(|leader| leader.stored(txn, number, out));
                changes
            }
            Action::Unstage(number, portion) => self.apply_unstage(now, txn, number, portion, out),
            Action::Discard if is_open => vec![self.drop_portions(txn)],
            Action::Discard => Vec::new(),
        }
    }

    fn apply_stage(
        &mut self,
        txn: TxnId,
        number: u32,
        ranges: Vec<KeyRange>,
        portion: Value,
    ) -> Vec<StateChange> {
        let staged = self.staged.entry(txn).or_default();
        if staged.has(number) {
            return Vec::new();
        }
        staged.missing.remove(&number);
        staged.missing.extend(staged.count..number);
        staged.count = staged.count.max(number + 1);
        ranges.into_iter().for_each(|range| cover(&mut staged.ranges, &Span::Range(range)));
        let mut changes = Vec::new();
        if has_fault(plants::STAGE_VISIBLE)
            && let Ok(Portion { rows, .. }) = codec::decode(&portion)
        {
            let at = self.replicated.applied_at.plus_micros(1_000_000);
            changes.extend(rows.into_iter().map(|write| StateChange::Version { write, at }));
        }
        let write = Write { key: staging::key_of(txn, number), value: Some(portion) };
        changes.push(StateChange::Version { write, at: STORED_AT });
        changes
    }

    fn apply_unstage(
        &mut self,
        now: Interval,
        txn: TxnId,
        number: u32,
        portion: Portion,
        out: &mut Effects,
    ) -> Vec<StateChange> {
        let is_next = |staged: &&mut Staged| staged.next_from(staged.written) == Some(number);
        let Some(staged) = self.staged.get_mut(&txn).filter(is_next) else { return Vec::new() };
        let Some(at) = staged.committed else { return Vec::new() };
        staged.written = number + 1;
        let is_last = staged.written == staged.count;
        let Portion { mut rows, stamps, cleared } = portion;
        stamp::fill(&mut rows, &stamps, at);
        self.work += rows.len();
        if !cleared.is_empty() {
            self.reads.dropped(); // a read in progress could see a part of the rows
        }
        let mut changes = Vec::from_iter(cleared.into_iter().map(StateChange::Dropped));
        changes.extend(rows.into_iter().map(|write| StateChange::Version { write, at }));
        self.as_leader(|leader| leader.leading.staging.written_at = now.latest());
        if is_last {
            changes.push(self.drop_portions(txn));
            self.as_leader(|leader| leader.unlock(now, txn, out));
            self.serve_reads(now, out);
        }
        changes
    }

    /// The range reaches to the neighbours, so that the empty parts of the tablet merge.
    fn drop_portions(&mut self, txn: TxnId) -> StateChange {
        self.staged.remove(&txn);
        self.as_leader(|leader| leader.leading.staging.forget(txn));
        let all = staging::all_keys();
        let keys = |(other, _): (&TxnId, _)| staging::keys_of(*other);
        let start = self.staged.range(..txn).next_back().map(keys).map_or(all.start, |of| of.end);
        let end = self.staged.range(txn..).next().map(keys).map_or(all.end, |of| of.start);
        StateChange::Dropped(KeyRange { start, end })
    }
}
