//! A participant around the steps of `two_phase.rs`: refusals, repetitions and validation (X6, X10).

use super::calls::Arrival;
use super::locks::Mode;
use super::pending::meets;
use super::roles::Role;
use super::tally::Cause;
use super::{Effects, Leader, RequestId, Then, tickets_of};
use crate::plants;
use proto::claim::Claim;
use proto::command::PrepareRecord;
use proto::keys::{Span, Write};
use proto::operation::{Prepare, Writes};
use proto::peer::PeerBody;
use proto::plant::has_fault;
use proto::request::{Outcome, ReplyBody};
use proto::stamp::{self, Stamps};
use proto::{Command, Error, GroupId, Key, TxnId};
use truetime::{Interval, Timestamp};

/// A prepare request that is not logged yet.
#[derive(Clone, Debug)]
pub(crate) struct Preparing {
    pub id: RequestId,
    pub request: Prepare,
    /// The keys that must have no rows.
    pub absent: Vec<Key>,
}

/// A validated transaction, which has read but not written in this group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Validated {
    pub coordinator: GroupId,
    /// The lowest commit timestamp allowed. It is above the timestamps of all writes that were
    /// read.
    at: Timestamp,
    /// The highest commit timestamp allowed. It lies inside this leader's lease, so not even a
    /// later leader can write the transaction's read keys at or below this timestamp.
    pub until: Timestamp,
    /// When the group first promised to keep the read locks.
    since: Timestamp,
}

impl Validated {
    pub fn body(&self) -> PeerBody {
        PeerBody::Validated { at: self.at, until: self.until }
    }

    /// Whether the locks can go. At a distance, the lease may be renewed just after the promise has
    /// ended. The locks wait for that as long as a new promise would still reach the coordinator.
    fn is_over(&self, now: Interval, round_trip_us: u64) -> bool {
        now.after(self.until.plus_micros(round_trip_us / 2))
    }
}

/// Returns the writes of a prepared transaction, with the commit timestamp `at` filled into their
/// stamps (C3).
pub(super) fn writes_at(
    prepared: &PrepareRecord,
    stamps: Option<&Vec<Stamps>>,
    at: Timestamp,
) -> Vec<Write> {
    let mut writes = prepared.writes.clone();
    if let Some(stamps) = stamps {
        let at = if has_fault(plants::STAMP_OF_PREPARE) { prepared.timestamp } else { at };
        stamp::fill(&mut writes, stamps, at);
    }
    writes
}

impl Leader<'_> {
    pub(super) fn on_prepare(
        &mut self,
        arrival: Arrival,
        request: Prepare,
        out: &mut Effects,
    ) -> Result<(), Error> {
        let (Arrival { now, id, .. }, absent) = (arrival, request.writes.check()?);
        let Prepare { txn, holds_locks, coordinator, ref writes, ref handover, .. } = request;
        arrival.check_ballot(holds_locks)?;
        self.usage.note_writes(now, &writes.rows);
        self.may_participate(txn, coordinator)?;
        if handover.as_ref().is_some_and(|handover| handover.range().is_empty()) {
            return Err(Error::InvalidArgument(format!("{txn} would move an empty range")));
        }
        if self.repeats_prepare(id, txn, coordinator, out) {
            return Ok(());
        }
        let only_read = writes.rows.is_empty() && writes.portions == 0 && handover.is_none();
        let admitted = self.admit(arrival, txn, holds_locks, writes.portions);
        let preparing = Preparing { id, request, absent };
        let begun = match admitted {
            Ok(()) if only_read => self.validate(now, preparing, out),
            Ok(()) => self.lock_to_prepare(now, preparing, out),
            refused => refused,
        };
        if begun.as_ref().is_err_and(Error::is_aborted) {
            out.send.push(self.to(coordinator, txn, PeerBody::Refused));
        }
        begun
    }

    pub(super) fn on_veto(
        &mut self,
        id: RequestId,
        txn: TxnId,
        to: GroupId,
        out: &mut Effects,
    ) -> Result<(), Error> {
        self.may_participate(txn, to)?;
        if self.repeats_prepare(id, txn, to, out) {
            return Ok(());
        }
        self.count_abort(txn, Cause::Cancelled);
        out.send.push(self.to(to, txn, PeerBody::Refused));
        Err(Error::aborted("the client has withdrawn its prepare"))
    }

    /// Answers a request and returns `true` if an earlier copy of it has had its effect.
    fn repeats_prepare(
        &mut self,
        id: RequestId,
        txn: TxnId,
        to: GroupId,
        out: &mut Effects,
    ) -> bool {
        let (outcome, waits) = (self.outcome(txn), self.waits_to_prepare(txn));
        let vote = match self.leading.roles.get_mut(txn) {
            Some(Role::Preparing(requests)) => {
                requests.push(id);
                return true;
            }
            Some(Role::Validated(validated)) => Some(validated.body()),
            Some(Role::Prepared | Role::Settling) => None,
            _ if outcome == Some(Outcome::Aborted) => Some(PeerBody::Refused),
            _ if outcome.is_some() || waits => None,
            _ => return false,
        };
        out.send.extend(vote.map(|vote| self.to(to, txn, vote)));
        out.reply.push((id, Ok(ReplyBody::Done)));
        true
    }

    pub(super) fn waits_to_prepare(&self, txn: TxnId) -> bool {
        self.leading
            .waiting
            .range(tickets_of(txn))
            .any(|(_, then)| matches!(then, Then::Prepare(_)))
    }

    /// Two transactions with different coordinators may get the same timestamp. So a participant
    /// locks the range of keys that may contain it exclusively.
    pub(crate) fn claims_to_prepare(&self, request: &Prepare) -> Vec<(Span, Claim)> {
        let mut claims = self.claims(request.txn, &request.writes, Mode::Exclusive);
        let moves = request.handover.iter().filter(|_| !has_fault(plants::SPLIT_DROPS_LOCKS));
        claims.extend(moves.map(|of| (Span::Range(of.range().clone()), Claim::EXCLUSIVE)));
        claims
    }

    pub(crate) fn make_immune(&mut self, txn: TxnId) {
        if !has_fault(plants::PREPARED_WOUNDED) {
            self.leading.locks.make_immune(txn);
        }
    }

    /// Tells the coordinator that this group is ready, and whether that blocks an older transaction.
    /// `Wound` comes second, because a coordinator ignores it for an attempt that it does not know.
    pub(crate) fn vote(&self, coordinator: GroupId, txn: TxnId, vote: PeerBody, out: &mut Effects) {
        out.send.push(self.to(coordinator, txn, vote));
        if self.leading.locks.hinders_senior(txn) {
            out.send.push(self.to(coordinator, txn, PeerBody::Wound));
        }
    }

    /// Validates a transaction that has read but not written in this group (X6). Nothing is logged.
    /// The group promises the coordinator that later writes to the keys read will have timestamps
    /// above the commit timestamp. This leader keeps the promise by holding the read locks, and a
    /// later leader assigns only timestamps beyond this lease (L3, L4). The promise covers only
    /// commit timestamps inside this lease, so it holds no matter which node fails.
    fn validate(
        &mut self,
        now: Interval,
        preparing: Preparing,
        out: &mut Effects,
    ) -> Result<(), Error> {
        let Prepare { txn, coordinator, .. } = preparing.request;
        let validated = Validated {
            coordinator,
            // The transaction may have read a write at s_max that is not visible yet (X8), so it
            // must commit above s_max.
            at: self.leading.s_max.next(),
            until: self.config.read_hold(now).min(self.leading.lease_end.prev()),
            since: now.latest(),
        };
        if validated.until < validated.at {
            return Err(lease_ends());
        }
        self.leading.locks.make_immune(txn);
        self.leading.roles.set(txn, Role::Validated(validated));
        self.vote(coordinator, txn, validated.body(), out);
        out.reply.push((preparing.id, Ok(ReplyBody::Done)));
        Ok(())
    }

    /// Extends the promises to keep read locks, because the coordinators may still be waiting for
    /// other groups. No promise goes beyond the lease or the transaction's time-out. Each extension
    /// is sent to the coordinator, and so also makes up for any lost `Validated` message (X10).
    pub(super) fn hold_validated(&mut self, now: Interval, out: &mut Effects) {
        if !now.before(self.leading.lease_end) || self.reads.retiring {
            return; // promises must expire during a leadership transfer (L5)
        }
        let longest_us = self.config.txn_timeout_ms * 1_000;
        let furthest = self.config.read_hold(now).min(self.leading.lease_end.prev());
        for txn in self.leading.roles.select(|role| matches!(role, Role::Validated(_))) {
            let Some(Role::Validated(held)) = self.leading.roles.get_mut(txn) else { continue };
            let until = furthest.min(held.since.plus_micros(longest_us));
            if until > held.until && !held.is_over(now, self.round_trip_us) {
                held.until = until;
                let (coordinator, vote) = (held.coordinator, held.body());
                self.vote(coordinator, txn, vote, out);
            }
        }
    }

    /// Releases the read locks of validated transactions after `Validated::until` has passed. The
    /// coordinator aborts such a transaction rather than commit it at a later timestamp.
    pub(super) fn expire_validated(&mut self, now: Interval, out: &mut Effects) {
        let us = self.round_trip_us;
        let is_over = |role: &Role| matches!(role, Role::Validated(held) if held.is_over(now, us));
        for txn in self.leading.roles.select(is_over) {
            self.settle_validated(now, txn, None, out);
        }
    }

    /// Releases the read locks when the decision is known or the promise has expired.
    fn settle_validated(
        &mut self,
        now: Interval,
        txn: TxnId,
        committed: Option<Timestamp>,
        out: &mut Effects,
    ) {
        let Some(&Role::Validated(validated)) = self.leading.roles.get(txn) else { return };
        if let Some(at) = committed {
            assert!(at <= validated.until, "X6: {txn} committed at {at}, beyond its read locks");
            // Later writes in this group must get timestamps above this transaction's commit
            // timestamp.
            self.leading.s_max = self.leading.s_max.max(at);
        } else if now.after(validated.until) {
            self.leading.s_max = self.leading.s_max.max(validated.until);
        }
        self.end_without_record(now, txn, None, out);
    }

    /// Checks that this group is not also the coordinator of the transaction.
    fn may_participate(&mut self, txn: TxnId, coordinator: GroupId) -> Result<(), Error> {
        if coordinator == self.group || self.leading.roles.deciding(txn).is_some() {
            return Err(two_roles(self.group, txn));
        }
        Ok(())
    }

    /// Continues a prepare that has its locks. Returns the reason if the attempt must end.
    pub(super) fn locked_prepare(
        &mut self,
        now: Interval,
        preparing: Preparing,
        out: &mut Effects,
    ) -> Option<&'static str> {
        let Prepare { txn, coordinator, .. } = preparing.request;
        // While this request waited, a faulty client may have named this group as the coordinator.
        let allowed = match self.leading.roles.get(txn) {
            Some(Role::Active(_)) => self.may_prepare(&preparing.request),
            _ => Err(two_roles(self.group, txn)),
        };
        let Err(error) = allowed else {
            self.prepare(now, preparing, out);
            return None;
        };
        if matches!(error, Error::Moved { .. }) {
            self.count_abort(txn, Cause::Moved);
        }
        out.send.push(self.to(coordinator, txn, PeerBody::Refused));
        out.reply.push((preparing.id, Err(error)));
        Some("the transaction could not prepare")
    }

    /// The record lists the reads too, because a new leader must lock them again (X10).
    pub(crate) fn prepare_record(
        &self,
        request: Prepare,
        timestamp: Timestamp,
        out: &mut Effects,
    ) -> Command {
        let Prepare { txn, age, coordinator, writes, handover, .. } = request;
        let Writes { rows: writes, stamps, .. } = writes;
        let written = writes.iter().map(|write| &write.key).collect();
        let mut reads = self.leading.locks.spans_around(txn, &written);
        if has_fault(plants::MASKED_READ_UNRESTORED) {
            reads.retain(|span| self.leading.locks.reads_rows(txn, span));
        }
        if let Some(staged) = self.staged.get(&txn) {
            // A new leader locks these ranges anyway.
            reads.retain(|span| !matches!(span, Span::Key(_)) || !meets(&staged.ranges, span));
        }
        if let Some(handover) = &handover {
            reads.retain(|span| *span != Span::Range(handover.range().clone()));
        }
        let record = PrepareRecord { txn, age, timestamp, coordinator, writes, reads, handover };
        if has_fault(plants::PREPARE_UNLOGGED) {
            out.send.push(self.to(coordinator, txn, PeerBody::Prepared(timestamp)));
        }
        if stamps.is_empty() {
            Command::Prepare(record)
        } else {
            Command::PrepareStamped(record, stamps)
        }
    }

    /// Handles the coordinator's decision.
    pub(super) fn on_decided(
        &mut self,
        now: Interval,
        from: GroupId,
        txn: TxnId,
        outcome: Outcome,
        out: &mut Effects,
    ) {
        let committed = match outcome {
            Outcome::Committed(at) => Some(at),
            Outcome::Aborted => None,
        };
        match self.leading.roles.get(txn) {
            // The coordinator sends the decision again. By then, the entry is applied or the lease
            // is long enough (L4).
            Some(Role::Preparing(_) | Role::Settling) => return,
            Some(Role::Prepared) if committed >= Some(self.leading.lease_end) => return,
            Some(Role::Prepared) => return self.log_outcome(txn, outcome, out),
            Some(Role::Validated(_)) => self.settle_validated(now, txn, committed, out),
            // The transaction has aborted, or it was validated here under an earlier leader. A
            // delayed duplicate request has taken locks again.
            Some(Role::Active(_)) => self.give_up(now, txn, "the transaction has ended", out),
            _ => {
                let recorded = self.outcome(txn);
                assert!(recorded.is_none_or(|of| of == outcome), "X9: {txn} was decided twice");
            }
        }
        out.send.push(self.to(from, txn, PeerBody::Acknowledged));
    }
}

/// The refusal of a timestamp beyond the lease. The client sends the request again (L4).
pub(crate) fn lease_ends() -> Error {
    Error::ResourceExhausted("the lease is being renewed".into())
}

pub(super) fn two_roles(group: GroupId, txn: TxnId) -> Error {
    Error::InvalidArgument(format!("{group} cannot be coordinator and participant of {txn}"))
}
