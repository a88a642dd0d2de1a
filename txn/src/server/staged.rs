//! The records of staged portions at every replica, and their changes (Z8 to Z10).

use super::locks::escalation::{table_of, widen};
use super::pending::meets;
pub use super::portion_records::PortionRecord;
use super::portion_records::Records;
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
    /// How many portions are written. Without records, they are those below this number.
    pub written: u32,
    /// The unwritten portions, unless the attempt began below level 8. Each is stored apart.
    #[serde(skip)]
    records: Records,
    /// The size of the unwritten portions (Z22). Without records, a restart forgets it.
    #[serde(skip)]
    owed_bytes: u64,
}

impl Staged {
    pub(super) fn has(&self, number: u32) -> bool {
        number < self.count && !self.missing.contains(&number)
    }

    /// Whether each portion has a record. The last record goes with the attempt.
    pub fn has_records(&self) -> bool {
        !self.records.by_number.is_empty()
    }

    /// The records of the unwritten portions.
    pub fn records(&self) -> &BTreeMap<u32, PortionRecord> {
        &self.records.by_number
    }

    /// Adds the record of a stored portion.
    pub fn add_record(&mut self, number: u32, record: PortionRecord) {
        self.owed_bytes = self.owed_bytes.saturating_add(record.bytes);
        self.records.insert(number, record);
    }

    /// The stored portions that are not written, in ascending order.
    pub fn unwritten(&self) -> impl Iterator<Item = u32> {
        let in_order = (self.written..self.count).take_while(|_| !self.has_records());
        self.records().keys().copied().chain(in_order.filter(|number| self.has(*number)))
    }

    /// The unwritten portions that may have keys of a span. A number may repeat.
    pub(super) fn unwritten_in<'a>(&'a self, span: &'a Span) -> impl Iterator<Item = u32> {
        let are_all = !self.has_records() && meets(&self.ranges, span);
        self.records.overlapping(span).chain(self.unwritten().take_while(move |_| are_all))
    }

    /// Notes that a portion is written. Returns `false` if that is not allowed now.
    fn write(&mut self, number: u32) -> bool {
        if let Some(record) = self.records.remove(number) {
            self.owed_bytes = self.owed_bytes.saturating_sub(record.bytes);
            self.written = if self.has_records() { self.written + 1 } else { self.count };
        } else if !self.has_records() && self.unwritten().next() == Some(number) {
            self.owed_bytes -= self.owed_bytes / u64::from(self.count - number);
            self.written = number + 1;
        } else {
            return false;
        }
        true
    }

    /// The part that is stored as one record.
    pub fn head(&self) -> Staged {
        let Staged { count, committed, written, .. } = *self;
        let (missing, ranges) = (self.missing.clone(), self.ranges.clone());
        Staged { count, missing, ranges, committed, written, ..Staged::default() }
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
    /// The new record of one of these portions, or `None` if it is written.
    pub portion: Option<(u32, Option<PortionRecord>)>,
}

impl Manager {
    /// The attempts that have portions here.
    pub fn staged(&self) -> &AllStaged {
        &self.staged
    }

    /// The space that the unwritten portions will need (Z22).
    pub fn owed_bytes(&self) -> u64 {
        let owed = self.staged.values().map(|staged| staged.owed_bytes);
        if has_fault(plants::DEBT_IGNORED) { 0 } else { owed.fold(0, u64::saturating_add) }
    }

    /// Sets the records of the tablet, after a start or a snapshot.
    pub fn set_staged(&mut self, staged: AllStaged) {
        self.staged = staged;
    }

    /// Like [`apply`](Self::apply), for any entry.
    pub fn apply_logged(&mut self, now: Interval, logged: Logged, out: &mut Effects) -> Changed {
        let mut recorded = None;
        let (txn, changes) = match logged {
            Logged::Step(step) => {
                if let Action::Stage { number, .. } | Action::Unstage(number, _) = step.action {
                    recorded = step.has_records.then_some(number);
                }
                (step.txn, self.apply_step(now, step, out))
            }
            Logged::Command(command) => {
                let Some((txn, outcome)) = self.decision_on_portions(&command) else {
                    return Changed {
                        changes: self.apply(now, command, out),
                        ..Changed::default()
                    };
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
        let staged = self.staged.get(&txn);
        let portion = staged.zip(recorded).map(|(of, at)| (at, of.records().get(&at).cloned()));
        Changed { changes, staged: Some((txn, staged.map(Staged::head))), portion }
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
        let Step { txn, action, has_records } = step;
        let is_open = self.promised_from(txn).is_none();
        match action {
            Action::Stage { number, ranges, portion } => {
                let mut changes = Vec::new();
                if is_open && !self.replicated.outcomes.contains_key(&txn) {
                    changes = self.apply_stage((txn, has_records), number, ranges, portion);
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
        (txn, has_records): (TxnId, bool),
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
        ranges.iter().for_each(|range| cover(&mut staged.ranges, &Span::Range(range.clone())));
        let bytes = portion.len() as u64;
        if has_records {
            staged.add_record(number, PortionRecord { ranges, bytes });
        } else {
            staged.owed_bytes += bytes;
        }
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
        let Some(staged) = self.staged.get_mut(&txn) else { return Vec::new() };
        let Some(at) = staged.committed.filter(|_| staged.write(number)) else { return Vec::new() };
        let is_last = staged.written == staged.count;
        let Portion { mut rows, stamps, cleared } = portion;
        stamp::fill(&mut rows, &stamps, at);
        self.work += rows.len();
        if !cleared.is_empty() {
            self.reads.dropped(); // a read in progress could see a part of the rows
        }
        let mut changes = Vec::from_iter(cleared.into_iter().map(StateChange::Dropped));
        changes.extend(rows.into_iter().map(|write| StateChange::Version { write, at }));
        self.as_leader(|leader| leader.leading.staging.written(now, txn, number));
        if is_last {
            changes.push(self.drop_portions(txn));
        }
        self.as_leader(|leader| leader.portion_written(now, (txn, number), out));
        self.serve_reads(now, out);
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
