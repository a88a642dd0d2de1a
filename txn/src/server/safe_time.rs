//! Safe time: the timestamp up to which this replica can serve reads (R1, R2).
//!
//! A replica serves a read at `t` once it has applied every write to the requested keys that could
//! become visible at or below `t`. A missing write could come from two sources:
//!
//! ```text
//!   log     … │ 7: 90 │ 8: prepare 95 │ 9: 104 │        no entry after slot 9
//!   applied ──────────────────────────┘        │        has a timestamp up to 120
//!                                              └─ MinNext { slot: 9, at: 120 }
//!   t_paxos = 95; 120 once slot 9 is applied            t_tm = 94 for what slot 8 writes
//! ```
//!
//! *An entry that is not applied here* (`t_paxos`). The timestamps that a group assigns increase
//! with the slot number, so no later entry is at or below `Replicated::applied_at`. To allow reads
//! beyond that, the leader promises that every entry after a given slot has a timestamp above `at`
//! ([`MinNext`]). A replica that has applied that slot may serve reads up to `at`.
//!
//! *A prepared transaction* (`t_tm`). It becomes visible at a timestamp that another group chooses,
//! at or above its prepare timestamp. It is in the replicated state and blocks only reads of the
//! keys that it writes (paper §4.2.4).
//!
//! ## Why the promise holds under every later leader
//! The promise is about the final log: *every entry that is chosen in a slot after `n`, and whose
//! timestamp this group assigned, has a timestamp above `T`.* The leader gives the promise under
//! ballot b, after its opening no-op is applied, with a valid lease, and with T inside the lease.
//! An entry after n was proposed
//! 1. by this leader, before the promise: the leader has chosen n so that the timestamps of all
//!    its entries after n are above T;
//! 2. by this leader, after the promise: it has raised `s_max` to T (L4);
//! 3. by a leader with a higher ballot: its timestamps are above the start of its lease. That lease
//!    starts after this leader's lease ends, which is after T (L3). If this leader gives up its
//!    lease early, it first waits until `s_max`, which is at least T, has passed (L5);
//! 4. by a leader with a lower ballot: this is impossible. Everything chosen under lower ballots
//!    precedes the no-op that opened b (P3). That no-op is applied here, so its slot is final and
//!    at most n.
//!
//! The promise says nothing about the entries *in* the slots up to n. A later leader may put
//! different entries in those slots, but a replica that has applied slot n has applied them too. A
//! promise therefore stays true forever, at every replica, under every ballot, and across restarts.
//! A replica that relies on it needs neither a lease nor a ballot.
//!
//! Decisions (`Command::Decide`) carry timestamps from other groups, so a decision after slot n may
//! have a timestamp at or below T. In that case its prepare timestamp is also at or below T, so its
//! prepare record is in slot n or earlier, and `t_tm` makes reads wait for the decision.

use super::scans::Wanted;
use super::{Effects, Manager};
use crate::plants;
use proto::keys::Span;
use proto::plant::has_fault;
use proto::{Command, Slot};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use truetime::{Interval, Timestamp};

/// The maximum number of promises kept for unapplied slots. If the list is full, a new promise
/// replaces the newest one. The older promises are kept because their slots are applied first.
const AHEAD_MAX: usize = 8;

/// A leader's promise that every timestamp that the group assigns to an entry after `slot` is above
/// `at` (R2). It stays true under every later leader; see the proof at the top of this file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MinNext {
    /// The slot that a replica must have applied to use the promise.
    pub slot: Slot,
    /// The timestamp up to which a replica that has applied `slot` may serve reads.
    pub at: Timestamp,
}

/// The promises that this replica has received from leaders.
#[derive(Clone, Debug, Default)]
pub(super) struct Promises {
    /// The highest timestamp among the promises for slots that this replica has applied. Only
    /// transactions that are already prepared can still write at or below it.
    reached: Timestamp,
    /// Promises for slots that are not applied yet, in ascending order of both slot and timestamp.
    ahead: VecDeque<MinNext>,
}

impl Promises {
    fn hear(&mut self, promise: MinNext, applied: Slot) {
        let last = self.ahead.back();
        if promise.slot <= applied {
            self.reached = self.reached.max(promise.at);
        } else if last.is_none_or(|last| last.at < promise.at) {
            while self.ahead.back().is_some_and(|last| last.slot >= promise.slot) {
                self.ahead.pop_back(); // the new promise is higher and applies at least as early
            }
            if self.ahead.len() == AHEAD_MAX {
                self.ahead.pop_back();
            }
            self.ahead.push_back(promise);
        }
    }

    fn level(&mut self, applied: Slot) {
        while self.ahead.front().is_some_and(|promise| promise.slot <= applied) {
            let Some(promise) = self.ahead.pop_front() else { return };
            self.reached = self.reached.max(promise.at);
        }
    }

    /// The highest timestamp of all promises received. A read up to this timestamp needs no further
    /// promise, but may have to wait until slots are applied.
    fn told(&self) -> Timestamp {
        self.ahead.back().map_or(self.reached, |promise| promise.at.max(self.reached))
    }
}

/// The highest timestamp that a leader may promise. This is the highest `latest` bound that another
/// clock with the same ε could report now. A read at a higher timestamp waits for the leader's
/// clock to catch up. A higher promise would push later commit timestamps into the future and
/// lengthen their commit wait (R5).
pub(super) fn ahead_max(now: Interval) -> Timestamp {
    now.latest().plus_micros(width_us(now))
}

fn width_us(now: Interval) -> u64 {
    now.latest().micros().saturating_sub(now.earliest().micros())
}

impl MinNext {
    /// Caps a promised timestamp at `ahead_max`, according to this replica's clock. A higher
    /// promise may come from a leader with a faulty clock (T5). It is always safe to use a lower
    /// timestamp than the promised one.
    pub fn believed(now: Interval, at: Timestamp) -> Timestamp {
        at.min(ahead_max(now))
    }

    /// The time after which a leader may promise `at`, or `None` if it may do so now.
    pub fn near_after(now: Interval, at: Timestamp) -> Option<Timestamp> {
        (at > ahead_max(now)).then(|| at.minus_micros(2 * width_us(now) + 1))
    }
}

impl Manager {
    /// Records that this leader proposed a command in this slot.
    pub fn proposed(&mut self, slot: Slot, command: &Command) {
        // Skip `Decide`: its timestamp was assigned by the coordinator's group.
        let own = !matches!(command, Command::Decide { .. });
        let at = command.timestamp().filter(|_| own);
        if let (Some(leading), Some(at)) = (&mut self.leading, at) {
            leading.proposed.push_back(MinNext { slot, at });
        }
    }

    /// Handles a leader's promise (R2). `applied` is the last slot applied here.
    pub fn hear(&mut self, promise: MinNext, applied: Slot) {
        self.reads.promises.hear(promise, applied);
    }

    /// Records that every slot up to `applied` is applied, and starts the reads that waited for it.
    pub fn level(&mut self, now: Interval, applied: Slot, out: &mut Effects) {
        self.reads.promises.level(applied);
        if let Some(leading) = &mut self.leading {
            while leading.proposed.front().is_some_and(|entry| entry.slot <= applied) {
                leading.proposed.pop_front();
            }
        }
        self.serve_reads(now, out);
    }

    /// Suspends or resumes making promises. A leader cannot hand over until every timestamp that it
    /// has assigned or promised has passed (L5), so new promises would delay the transfer.
    pub fn retiring(&mut self, retiring: bool) {
        self.reads.retiring = retiring;
    }

    /// Makes a promise that later entries have timestamps above a limit (R2). The limit is the
    /// highest timestamp that delays no commit, or `requested` if that is higher. The promise names
    /// a chosen slot, so its receiver also learns that the slot is chosen. Returns `None` if the
    /// leader cannot promise now, or if an entry at or below `requested` is not chosen yet.
    ///
    /// `applied` and `chosen` are the last applied and the last chosen slot of this replica.
    pub fn min_next(
        &mut self,
        now: Interval,
        requested: Option<Timestamp>,
        (applied, chosen): (Slot, Slot),
    ) -> Option<MinNext> {
        let max = self.promise_max(now)?;
        let requested = requested.unwrap_or(Timestamp::MIN);
        if requested > max {
            return None;
        }
        // A promise up to `earliest` delays no commit, because later commits get higher timestamps
        // anyway.
        let promised = requested.max(now.earliest().min(max));
        self.raise_s_max(promised);
        let leading = self.leading.as_ref()?;
        let unchosen = leading.proposed.iter().find(|entry| entry.slot > chosen);
        let at = unchosen.map_or(promised, |entry| entry.at.prev().min(promised));
        let last = leading.proposed.iter().rev().find(|entry| entry.at <= at);
        let slot = last.map_or(applied, |entry| entry.slot);
        (at >= requested).then_some(MinNext { slot, at })
    }

    /// The highest timestamp that this leader may promise now: inside its lease (L4), and at most
    /// `ahead_max`. `None` if this replica cannot make promises now.
    pub(super) fn promise_max(&self, now: Interval) -> Option<Timestamp> {
        let lease_end = self.leading.as_ref()?.lease_end;
        let may = now.before(lease_end) && !self.reads.retiring;
        may.then(|| ahead_max(now).min(lease_end.prev()))
    }

    /// Ensures that later entries get timestamps above `at`. This holds for this leader (L4) and
    /// for the next one, whose lease begins after `at` (L3, L5).
    pub fn raise_s_max(&mut self, at: Timestamp) {
        if let Some(leading) = self.leading.as_mut()
            && !has_fault(plants::MIN_NEXT_TS_FORGOTTEN)
        {
            leading.s_max = leading.s_max.max(at);
        }
    }

    /// Returns the timestamp up to which this replica's log is complete, meaning that all entries
    /// up to it are applied and no more can follow (R1). A leader raises the result to `requested`,
    /// but keeps it below the timestamp of its first unapplied entry. `requested` must be at most
    /// `promise_max`.
    pub(super) fn t_paxos(&mut self, requested: Option<Timestamp>) -> Timestamp {
        let known = self.replicated.applied_at.max(self.reads.promises.reached);
        let Some(requested) = requested.filter(|at| *at > known && self.leading.is_some()) else {
            return known;
        };
        self.raise_s_max(requested);
        let in_flight = self.leading.as_ref().and_then(|leading| leading.in_flight.front());
        known.max(in_flight.map_or(requested, |first| first.prev().min(requested)))
    }

    /// The lowest prepare timestamp among the transactions that write any of this read's keys. Each
    /// may commit at that timestamp or above, so `t_tm` is just below it (R1).
    pub(super) fn prepared_in(&self, spans: impl FnOnce() -> Vec<Span>) -> Option<Timestamp> {
        if has_fault(plants::TM_IGNORED) || self.pending.is_empty() && self.staged.is_empty() {
            return None;
        }
        let spans = spans();
        let conflicts =
            self.pending.values().filter(|of| spans.iter().any(|span| of.overlaps(span)));
        let staged = self.staged.iter().filter(|(_, staged)| {
            let is_skipped = staged.committed.is_some() && has_fault(plants::READ_BEFORE_UNSTAGE);
            !is_skipped && spans.iter().any(|span| staged.unwritten_in(span).next().is_some())
        });
        let staged = staged.filter_map(|(txn, _)| self.promised_from(*txn));
        conflicts.map(|pending| pending.from).chain(staged).min()
    }

    /// The newest timestamp at which this replica can serve the read without waiting (R1).
    pub(super) fn safe_time(&mut self, now: Interval, what: &Wanted) -> Timestamp {
        let t_paxos = self.t_paxos(self.promise_max(now).map(|max| max.min(now.earliest())));
        self.prepared_in(|| what.spans()).map_or(t_paxos, |prepared| prepared.prev().min(t_paxos))
    }

    /// Returns the timestamp that this follower should ask the leader to promise. It is the newest
    /// timestamp among the waiting reads, ignoring reads beyond `ahead_max` and reads that an
    /// earlier promise covers.
    pub fn wanted_promise(&self, now: Interval) -> Option<Timestamp> {
        if self.leading.is_some() {
            return None;
        }
        let told = self.replicated.applied_at.max(self.reads.promises.told());
        let max = ahead_max(now);
        let requested = self.reads.pending.iter().map(|read| read.at);
        requested.filter(|at| *at > told && *at <= max).max()
    }
}
