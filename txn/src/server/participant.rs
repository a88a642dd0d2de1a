//! The two-phase commit participant (X6, X10).

use super::locks::Mode;
use super::pending::meets;
use super::tally::Cause;
use super::{Effects, Leader, RequestId, Then, claimed, tickets_of, written};
use crate::plants;
use proto::claim::{Change, Claim};
use proto::command::{Handover, PrepareRecord};
use proto::keys::{Span, Write};
use proto::peer::PeerBody;
use proto::plant::has_fault;
use proto::request::{Age, Outcome, ReplyBody};
use proto::stamp::{self, Stamps};
use proto::{Command, Error, GroupId, Key, TxnId};
use truetime::{Interval, Timestamp};

/// A prepare request that is not logged yet.
#[derive(Clone, Debug)]
pub(super) struct Preparing {
    pub id: RequestId,
    pub age: Age,
    pub coordinator: GroupId,
    pub writes: Vec<Write>,
    pub stamps: Vec<Stamps>,
    /// The keys that must have no rows.
    pub absent: Vec<Key>,
    pub changes: Vec<Change>,
    pub handover: Option<Handover>,
    pub portions: u32,
}

/// A validated transaction, which has read but not written in this group.
#[derive(Clone, Copy, Debug)]
pub(super) struct Validated {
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
        now: Interval,
        txn: TxnId,
        holds_locks: bool,
        current: bool,
        preparing: Preparing,
        out: &mut Effects,
    ) {
        let id = preparing.id;
        if let Err(error) = self.may_participate(txn, preparing.coordinator) {
            out.reply.push((id, Err(error)));
            return;
        }
        if preparing.handover.as_ref().is_some_and(|handover| handover.range().is_empty()) {
            let message = format!("{txn} would move an empty range");
            out.reply.push((id, Err(Error::InvalidArgument(message))));
            return;
        }
        let from = self.leading.s_max.next();
        // Handle a repeated request. The transaction may already be prepared, be preparing, or have
        // ended.
        let recorded = self.replicated.outcomes.get(&txn).map(|record| record.outcome);
        if recorded.is_some() || self.replicated.prepared.contains_key(&txn) {
            if recorded == Some(Outcome::Aborted) {
                out.send.push(self.to(preparing.coordinator, txn, PeerBody::Refused));
            }
            out.reply.push((id, Ok(ReplyBody::Done)));
            return;
        }
        if let Some(requests) = self.leading.preparing.get_mut(&txn) {
            requests.push(id);
            return;
        }
        let mut waiting = self.leading.waiting.range(tickets_of(txn));
        if waiting.any(|(_, then)| matches!(then, Then::Prepare(_))) {
            out.reply.push((id, Ok(ReplyBody::Done))); // the coordinator will get the result
            return;
        }
        if let Some(validated) = self.leading.validated.get(&txn) {
            let body = validated.body();
            out.send.push(self.to(preparing.coordinator, txn, body));
            out.reply.push((id, Ok(ReplyBody::Done)));
            return;
        }
        let lost = holds_locks && !current && !has_fault(plants::READ_LOCKS_SURVIVE);
        let alive = if lost {
            self.count_abort(txn, Cause::LeaderChange);
            Err(Error::aborted("the group changed its leader; read locks are gone"))
        } else {
            self.touch(now, txn, holds_locks)
                .and_then(|()| self.check_portions(txn, preparing.portions))
        };
        let coordinator = preparing.coordinator;
        let age = preparing.age;
        // A new key may contain the commit timestamp. Two transactions with different coordinators
        // may get the same timestamp, and so the same key. So lock the range of possible keys
        // exclusively.
        let spans = written(&preparing.writes, &preparing.stamps, from, Mode::Exclusive);
        let mut spans = claimed(&self.leading.locks, txn, spans, &preparing.changes);
        let moves = preparing.handover.iter().filter(|_| !has_fault(plants::SPLIT_DROPS_LOCKS));
        spans.extend(moves.map(|h| (Span::Range(h.range().clone()), Claim::EXCLUSIVE)));
        let only_read =
            preparing.writes.is_empty() && preparing.portions == 0 && preparing.handover.is_none();
        let locked = alive.and_then(|()| {
            if only_read {
                self.validate(now, txn, &preparing, out)
            } else {
                self.lock(now, txn, age, spans, Then::Prepare(preparing), out)
            }
        });
        if let Err(error) = locked {
            if error.is_aborted() {
                out.send.push(self.to(coordinator, txn, PeerBody::Refused));
            }
            out.reply.push((id, Err(error)));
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
        txn: TxnId,
        preparing: &Preparing,
        out: &mut Effects,
    ) -> Result<(), Error> {
        let validated = Validated {
            coordinator: preparing.coordinator,
            // The transaction may have read a write at s_max that is not visible yet (X8), so it
            // must commit above s_max.
            at: self.leading.s_max.next(),
            until: self.config.read_hold(now).min(self.leading.lease_end.prev()),
            since: now.latest(),
        };
        if validated.until < validated.at {
            return Err(Error::ResourceExhausted("the lease is being renewed".into()));
        }
        self.leading.locks.make_immune(txn);
        self.leading.active.remove(&txn);
        let body = validated.body();
        self.leading.validated.insert(txn, validated);
        let blocks_senior = self.leading.locks.hinders_senior(txn);
        out.send.push(self.to(preparing.coordinator, txn, body));
        if blocks_senior {
            out.send.push(self.to(preparing.coordinator, txn, PeerBody::Wound));
        }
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
        let mut messages = Vec::new();
        for (txn, validated) in &mut self.leading.validated {
            let until = self.config.read_hold(now).min(self.leading.lease_end.prev());
            let until = until.min(validated.since.plus_micros(longest_us));
            if until > validated.until && !validated.is_over(now, self.round_trip_us) {
                validated.until = until;
                let blocks_senior = self.leading.locks.hinders_senior(*txn);
                messages.push((validated.coordinator, *txn, validated.body(), blocks_senior));
            }
        }
        for (coordinator, txn, body, blocks_senior) in messages {
            out.send.push(self.to(coordinator, txn, body));
            if blocks_senior {
                out.send.push(self.to(coordinator, txn, PeerBody::Wound));
            }
        }
    }

    /// Releases the read locks of validated transactions after `Validated::until` has passed. The
    /// coordinator aborts such a transaction rather than commit it at a later timestamp.
    pub(super) fn expire_validated(&mut self, now: Interval, out: &mut Effects) {
        let over =
            self.leading.validated.iter().filter(|(_, held)| held.is_over(now, self.round_trip_us));
        for txn in over.map(|(txn, _)| *txn).collect::<Vec<_>>() {
            self.settle_validated(now, txn, None, out);
        }
    }

    /// Releases the read locks when the decision is known or the promise has expired. Returns
    /// whether there were any read locks.
    fn settle_validated(
        &mut self,
        now: Interval,
        txn: TxnId,
        committed: Option<Timestamp>,
        out: &mut Effects,
    ) -> bool {
        let Some(validated) = self.leading.validated.remove(&txn) else { return false };
        if let Some(at) = committed {
            assert!(at <= validated.until, "X6: {txn} committed at {at}, beyond its read locks");
            // Later writes in this group must get timestamps above this transaction's commit
            // timestamp.
            self.leading.s_max = self.leading.s_max.max(at);
        } else if now.after(validated.until) {
            self.leading.s_max = self.leading.s_max.max(validated.until);
        }
        self.end_without_record(now, txn, None, out);
        true
    }

    /// Checks that this group is not also the coordinator of the transaction.
    fn may_participate(&self, txn: TxnId, coordinator: GroupId) -> Result<(), Error> {
        let decides = self.leading.deciding.contains_key(&txn);
        if coordinator == self.group || decides {
            let message = format!("{} cannot be coordinator and participant of {txn}", self.group);
            return Err(Error::InvalidArgument(message));
        }
        Ok(())
    }

    /// Chooses the prepare timestamp and proposes the prepare record. Returns `false` if the
    /// transaction cannot prepare and must release its locks. If the only problem is that the lease
    /// ends too soon, refuses the request and returns `true`; the client may then send the request
    /// again.
    pub(super) fn locked_prepare(
        &mut self,
        now: Interval,
        txn: TxnId,
        preparing: Preparing,
        out: &mut Effects,
    ) -> bool {
        // Check again: while this request waited for locks, a faulty client may have sent this
        // group a commit request for the same transaction.
        let allowed = self.may_participate(txn, preparing.coordinator);
        if let Err(error) = allowed.and_then(|()| self.may_prepare(&preparing)) {
            if matches!(error, Error::Moved { .. }) {
                self.count_abort(txn, Cause::Moved);
            }
            self.refuse_prepare(txn, &preparing, error, out);
            return false;
        }
        let Preparing { id, age, coordinator, writes, stamps, handover, .. } = preparing;
        let Some(timestamp) = self.assign(now, now.latest().next()) else {
            let error = Error::ResourceExhausted("the lease is being renewed".into());
            out.reply.push((id, Err(error)));
            return true;
        };
        if !has_fault(plants::PREPARED_WOUNDED) {
            self.leading.locks.make_immune(txn);
        }
        self.leading.preparing.insert(txn, vec![id]);
        self.leading.active.remove(&txn);
        let written = writes.iter().map(|write| &write.key).collect();
        let mut reads = self.leading.locks.spans_besides(txn, &written);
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
        out.propose.push(if stamps.is_empty() {
            Command::Prepare(record)
        } else {
            Command::PrepareStamped(record, stamps)
        });
        true
    }

    /// Tells the coordinator and the client that the transaction cannot prepare here.
    pub(super) fn refuse_prepare(
        &self,
        txn: TxnId,
        preparing: &Preparing,
        why: Error,
        out: &mut Effects,
    ) {
        out.send.push(self.to(preparing.coordinator, txn, PeerBody::Refused));
        out.reply.push((preparing.id, Err(why)));
    }

    /// Tells the coordinator and the client, once the prepare record is applied.
    pub(super) fn prepared(&mut self, record: &PrepareRecord, out: &mut Effects) {
        let requests = self.leading.preparing.remove(&record.txn).unwrap_or_default();
        let blocks_senior = self.leading.locks.hinders_senior(record.txn);
        out.send.push(self.to(
            record.coordinator,
            record.txn,
            PeerBody::Prepared(record.timestamp),
        ));
        if blocks_senior {
            out.send.push(self.to(record.coordinator, record.txn, PeerBody::Wound));
        }
        for id in requests {
            out.reply.push((id, Ok(ReplyBody::Done)));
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
        let recorded = self.outcome(txn);
        let committed = match outcome {
            Outcome::Committed(at) => Some(at),
            Outcome::Aborted => None,
        };
        if self.settle_validated(now, txn, committed, out) {
            out.send.push(self.to(from, txn, PeerBody::Acknowledged));
            return;
        }
        if self.replicated.prepared.contains_key(&txn) {
            if committed.is_some_and(|at| at >= self.leading.lease_end) {
                return; // L4: the lease is too short; the decision is sent again
            }
            if !self.leading.settling.insert(txn) {
                return; // the decision is already proposed
            }
            // Raise `s_max`, so that later entries get timestamps above the commit timestamp. Once
            // the decision is applied, replicas serve reads up to that timestamp.
            self.leading.s_max = self.leading.s_max.max(committed.unwrap_or_default());
            out.propose.push(Command::Decide { txn, outcome });
        } else if self.leading.preparing.contains_key(&txn) {
            // The prepare record is not applied yet, so ignore the decision. The coordinator will
            // send it again.
        } else {
            if let Some(recorded) = recorded {
                assert_eq!(recorded, outcome, "X9: {txn} was decided twice");
            } else if self.leading.active.contains_key(&txn) {
                // The transaction has ended. Either it aborted, or it committed as a read-only
                // participant here under an earlier leader. A delayed duplicate request has taken
                // locks again, so release them.
                self.give_up(now, txn, "the transaction has ended", out);
            }
            out.send.push(self.to(from, txn, PeerBody::Acknowledged));
        }
    }
}
