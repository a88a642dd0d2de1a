//! The coordinator around the steps of `two_phase.rs`: repeated requests, bounds and aborts (X5–X9).
//!
//! A commit in one group has no participants. Keys that contain the commit timestamp are locked as
//! `Append`, which other commits share: this group gives each of them another timestamp.

use super::calls::{Arrival, Early};
use super::early_release::Asked;
use super::leader::ENDED;
use super::locks::Changes;
use super::participant::two_roles;
use super::roles::{Active, Role};
use super::tally::Cause;
use super::{Effects, Leader, RequestId, Then, tickets_of};
use crate::{TOO_LATE, plants};
use bytes::Bytes;
use proto::command::CommitRecord;
use proto::operation::{Commit, CommitReply};
use proto::peer::PeerBody;
use proto::plant::has_fault;
use proto::request::{Certificate, Outcome, Provenance, Receipt, ReplyBody, Timing};
use proto::{Command, Error, GroupId, Key, TxnId, stamp};
use std::collections::{BTreeMap, BTreeSet};
use truetime::{Interval, Timestamp};

/// A yielding commit waits for this fraction of the transaction time-out.
const YIELD_FRACTION: u64 = 10;

/// What a coordinator knows about an attempt.
#[derive(Clone, Debug, Default)]
pub(crate) struct Deciding {
    /// The time at which the first message about the transaction arrived.
    since: Timestamp,
    /// `None` if the attempt has asked for no locks here.
    pub active: Option<Active>,
    /// The participants that are ready to commit, with the commit timestamps that they allow.
    votes: BTreeMap<GroupId, Ready>,
    /// Requests that asked for the outcome.
    resolvers: Vec<RequestId>,
    /// The commit request, once it has arrived.
    pub commit: Option<Requested>,
}

#[derive(Clone, Debug)]
pub(crate) struct Requested {
    /// The ids of the client's request and its retries.
    ids: Vec<RequestId>,
    arrived: Interval,
    pub request: Commit,
    /// The keys that must have no rows.
    pub absent: Vec<Key>,
    pub step_times: StepTimes,
}

/// When each commit step happened, as `now().latest`. Used for the certificate.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct StepTimes {
    /// `None` until the commit has its locks.
    locked: Option<Timestamp>,
    decided: Timestamp,
    pub chosen: Timestamp,
}

impl StepTimes {
    fn timing(self, arrived: Interval, s: Timestamp, waited: Interval) -> Timing {
        let us = |from: Timestamp, to: Timestamp| to.micros().saturating_sub(from.micros());
        // `after(s)` became true when the clock's `earliest` bound passed s. Compute the `latest`
        // bound at that instant.
        let width = us(waited.earliest(), waited.latest());
        let passed = s.next().plus_micros(width).max(self.decided);
        let locked = self.locked.unwrap_or(self.decided);
        Timing {
            locks_us: us(arrived.latest(), locked),
            prepare_us: us(locked, self.decided),
            replicate_us: us(self.decided, self.chosen),
            wait_us: us(self.decided, passed),
            overlap_us: us(self.decided, passed.min(self.chosen)),
            epsilon_us: width.div_ceil(2),
        }
    }
}

/// The commit timestamps that a participant allows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ready {
    /// The prepare timestamp, which is the lowest commit timestamp allowed.
    pub at: Timestamp,
    /// The highest commit timestamp allowed. Set only for a read-only participant, which has logged
    /// nothing.
    pub until: Option<Timestamp>,
}

impl Deciding {
    /// All requests waiting for the outcome.
    pub fn requests(&self) -> Vec<RequestId> {
        let ids = self.commit.iter().flat_map(|commit| commit.ids.iter());
        ids.chain(&self.resolvers).copied().collect()
    }

    /// The participants that the commit request names.
    pub fn named(&self) -> &[GroupId] {
        self.commit.as_ref().map_or(&[], |commit| &commit.request.participants)
    }

    /// Their votes so far.
    pub fn votes(&self) -> impl Iterator<Item = (GroupId, Ready)> {
        self.named().iter().filter_map(|group| Some((*group, *self.votes.get(group)?)))
    }

    /// The request, once it has its locks and all votes.
    pub fn ready(&self) -> Option<&Requested> {
        let commit = self.commit.as_ref().filter(|commit| commit.step_times.locked.is_some());
        commit.filter(|_| self.votes().count() == self.named().len())
    }

    /// Whether no other group and no request for the outcome depends on the attempt.
    fn is_alone(&self) -> bool {
        self.named().is_empty() && self.votes.is_empty() && self.resolvers.is_empty()
    }

    /// Moves the writes into a commit record, and fills in their stamps (C3).
    pub fn record(&mut self, now: Interval, timestamp: Timestamp) -> CommitRecord {
        let logged = self.votes().filter(|(_, ready)| ready.until.is_none());
        let participants = logged.map(|(group, ready)| (group, ready.at)).collect();
        let Requested { request, step_times, .. } = self.commit.as_mut().expect("it is ready");
        step_times.decided = now.latest();
        let mut writes = std::mem::take(&mut request.writes.rows);
        stamp::fill(&mut writes, &request.writes.stamps, timestamp);
        CommitRecord { txn: request.txn, timestamp, writes, participants }
    }
}

impl Requested {
    /// `now().latest` when the request arrived.
    pub fn arrival(&self) -> Timestamp {
        let is_planted = has_fault(plants::S_FROM_EARLIEST);
        if is_planted { self.arrived.earliest() } else { self.arrived.latest() }
    }
}

impl Leader<'_> {
    pub(super) fn on_commit(
        &mut self,
        arrival: Arrival,
        mut request: Commit,
        out: &mut Effects,
    ) -> Result<(), Error> {
        let (Arrival { now, id, .. }, absent) = (arrival, request.writes.check()?);
        request.participants.sort_unstable();
        request.participants.dedup();
        let Commit { txn, holds_locks, before, ref writes, ref participants, .. } = request;
        self.usage.note_writes(now, &writes.rows);
        if self.repeats_commit(arrival, &request, out)? {
            return Ok(());
        }
        let mut admitted = self.admit(arrival, txn, holds_locks, writes.portions);
        let only_read = writes.rows.is_empty() && writes.portions == 0 && participants.is_empty();
        if admitted.is_ok() && holds_locks && only_read {
            return self.commit_of_reads(now, id, txn, before, out);
        }
        if before.is_some_and(|before| now.latest().next() >= before) {
            // Waiting for locks would be in vain (S1).
            if arrival.is_current() {
                self.count_abort(txn, Cause::SchemaChange);
            }
            admitted = admitted.and(Err(Error::aborted(TOO_LATE)));
        }
        let has_ended = matches!(self.leading.roles.get(txn), Some(Role::Ended { .. }));
        let step_times = StepTimes::default();
        let commit = Requested { ids: vec![id], arrived: now, request, absent, step_times };
        let Err(error) = admitted else {
            // After a refusal, nothing is decided. So the client may send the same commit again.
            return self.lock_to_commit(now, commit, out).inspect_err(|_| self.forget_commit(txn));
        };
        self.coordinate(now, txn).commit = Some(commit);
        self.doom(now, txn, error, has_ended, out);
        Ok(())
    }

    /// Answers a request and returns `true` if an earlier copy of it has had its effect (X9).
    fn repeats_commit(
        &mut self,
        arrival: Arrival,
        request: &Commit,
        out: &mut Effects,
    ) -> Result<bool, Error> {
        let (id, txn) = (arrival.id, request.txn);
        if let Some(outcome) = self.outcome(txn) {
            let Outcome::Committed(at) = outcome else {
                return Err(Error::aborted("the transaction is already aborted"));
            };
            out.reply.push((id, Ok(Asked::Commit.answer(at, self.group))));
            return Ok(true);
        }
        if request.participants.contains(&self.group) {
            return Err(two_roles(self.group, txn));
        }
        self.check_no_participant(txn)?;
        if let Some(commit) = self.leading.roles.deciding(txn).and_then(|of| of.commit.as_mut()) {
            commit.ids.push(id);
            return Ok(true);
        }
        if self.repeats_commit_of_reads(id, txn, Asked::Commit, out) {
            return Ok(true);
        }
        arrival.check_ballot(request.holds_locks)?;
        let is_returned =
            request.yields && self.leading.roles.active(txn).is_some_and(|of| of.has_yielded);
        out.reply.extend(is_returned.then_some((id, Ok(CommitReply::Returned.into_body()))));
        Ok(is_returned)
    }

    /// Makes this group the coordinator of an attempt. One that has ended here is doomed.
    pub(crate) fn coordinate(&mut self, now: Interval, txn: TxnId) -> &mut Deciding {
        let roles = &mut self.leading.roles;
        let new =
            |active| Box::new(Deciding { since: now.latest(), active, ..Deciding::default() });
        match roles.get(txn) {
            None => roles.set(txn, Role::Collecting(new(None))),
            Some(&Role::Active(active)) => roles.set(txn, Role::Collecting(new(Some(active)))),
            Some(Role::Ended { .. }) => {
                roles.set(txn, Role::Doomed(new(None), Error::aborted(ENDED)))
            }
            Some(_) => None,
        };
        roles.deciding(txn).expect("the caller has refused a participant")
    }

    /// Takes back a commit request that has had no effect.
    fn forget_commit(&mut self, txn: TxnId) {
        let Some(Role::Collecting(deciding)) = self.leading.roles.get_mut(txn) else { return };
        deciding.commit = None;
        if deciding.is_alone() {
            let active = deciding.active.map(Role::Active);
            self.leading.roles.set(txn, active);
        }
    }

    /// The conditions of X7, X3 and Z9, once `s` is assigned. Only an assertion asks.
    pub(crate) fn is_sound(&self, txn: TxnId, s: Timestamp) -> bool {
        let Some(Role::Collecting(deciding)) = self.leading.roles.get(txn) else { return false };
        let Some(Requested { arrived, request, .. }) = deciding.ready() else { return false };
        (s > arrived.latest() || has_fault(plants::S_FROM_EARLIEST))
            && deciding.votes().all(|(_, of)| of.at <= s && of.until.is_none_or(|last| s <= last))
            && s < request.before.unwrap_or(Timestamp::MAX).min(self.leading.lease_end)
            && s == self.leading.s_max
            && self.is_complete(txn, &request.writes)
    }

    pub(super) fn locked_decide(&mut self, now: Interval, txn: TxnId, out: &mut Effects) {
        let Some(Role::Collecting(deciding)) = self.leading.roles.get(txn) else { return };
        let Some(Requested { request: Commit { writes, .. }, .. }) = &deciding.commit else {
            return;
        };
        if let Err(moved) = self.holds_all(&writes.rows, &writes.stamps) {
            self.count_abort(txn, Cause::Moved);
            return self.doom(now, txn, moved, false, out);
        }
        let commit = self.leading.roles.deciding(txn).and_then(|of| of.commit.as_mut());
        commit.into_iter().for_each(|commit| commit.step_times.locked = Some(now.latest()));
        self.decide(now, txn, out);
    }

    pub(super) fn on_prepared(
        &mut self,
        now: Interval,
        from: GroupId,
        txn: TxnId,
        ready: Ready,
        out: &mut Effects,
    ) {
        if let Some(outcome) = self.outcome(txn) {
            return out.send.push(self.to(from, txn, PeerBody::Decided(outcome)));
        }
        if self.promised(txn) {
            return; // this group is a participant: a faulty client named two coordinators
        }
        let votes = &mut self.coordinate(now, txn).votes;
        let known = votes.entry(from).or_insert(ready);
        known.until = known.until.max(ready.until); // messages may arrive out of order
        self.decide(now, txn, out);
    }

    pub(super) fn on_refused(
        &mut self,
        now: Interval,
        from: GroupId,
        txn: TxnId,
        out: &mut Effects,
    ) {
        if self.outcome(txn).is_none() && !self.promised(txn) {
            let why = Error::aborted(format!("{from} refused to prepare"));
            self.coordinate(now, txn);
            self.doom(now, txn, why, false, out);
        }
    }

    pub(super) fn on_resolve(
        &mut self,
        Arrival { now, id, .. }: Arrival,
        txn: TxnId,
        cancels: bool,
        out: &mut Effects,
    ) -> Early {
        let is_proposed = self.leading.roles.get(txn).is_some_and(Role::is_immune);
        let is_assumed = cancels && is_proposed && has_fault(plants::CANCEL_ASSUMED);
        if let Some(outcome) = self.outcome(txn).or(is_assumed.then_some(Outcome::Aborted)) {
            return Ok(Some(ReplyBody::Outcome(outcome)));
        }
        self.check_no_participant(txn)?;
        if self.repeats_commit_of_reads(id, txn, Asked::Outcome, out) {
            return Ok(None);
        }
        let deciding = self.coordinate(now, txn);
        deciding.resolvers.push(id);
        // X9: without a commit request, the abort is logged before the answer. X24: a cancellation
        // has no effect on a commit that is proposed.
        if deciding.commit.is_none() {
            let why = "its outcome was requested before its commit";
            self.abort(now, txn, Cause::Cancelled, why, out);
        } else if cancels {
            self.abort(now, txn, Cause::Cancelled, "the commit was cancelled", out);
        }
        Ok(None)
    }

    /// Only the coordinator knows the outcome.
    fn check_no_participant(&self, txn: TxnId) -> Result<(), Error> {
        let why = || format!("{} is a participant of {txn}; its coordinator decides", self.group);
        let takes_part = self.promised(txn) || self.waits_to_prepare(txn);
        if takes_part { Err(Error::FailedPrecondition(why())) } else { Ok(()) }
    }

    pub(super) fn on_acknowledged(&mut self, from: GroupId, txn: TxnId) {
        if let Some(participants) = self.leading.unacknowledged.get_mut(&txn) {
            participants.remove(&from);
            if participants.is_empty() {
                self.leading.unacknowledged.remove(&txn);
            }
        }
    }

    /// Whether `s` is within the bounds of the schema (S1) and of the read-only participants (X6).
    /// If it never will be, the commit ends. Later timestamps are only higher.
    pub(crate) fn may_commit_at(
        &mut self,
        now: Interval,
        txn: TxnId,
        s: Timestamp,
        out: &mut Effects,
    ) -> bool {
        let Some(deciding) = self.leading.roles.deciding(txn) else { return false };
        let Some(commit) = &deciding.commit else { return false };
        let until = deciding.votes().filter_map(|(_, ready)| ready.until).min();
        if commit.request.before.is_some_and(|before| s >= before) {
            let is_delayed = commit.step_times.locked > Some(commit.arrived.latest());
            if !(is_delayed && self.return_commit(now, txn, out)) {
                self.abort(now, txn, Cause::SchemaChange, TOO_LATE, out);
            }
            return false;
        }
        let Some(until) = until.filter(|until| s > *until) else { return true };
        // Until then, a longer promise may be on its way.
        if !now.before(until.plus_micros(self.round_trip_us)) {
            let why = "the read locks in another group expire before the commit timestamp";
            self.abort(now, txn, Cause::Participant, why, out);
        }
        false
    }

    /// Decides transactions that waited for the lease to be renewed.
    pub(super) fn decide_ready(&mut self, now: Interval, out: &mut Effects) {
        for txn in self.leading.roles.select(|role| matches!(role, Role::Collecting(_))) {
            self.decide(now, txn, out);
        }
    }

    /// Returns a yielding commit of one group without an effect. Its attempt keeps its locks (Z19).
    fn return_commit(&mut self, now: Interval, txn: TxnId, out: &mut Effects) -> bool {
        let Some(Role::Collecting(of)) = self.leading.roles.get_mut(txn) else { return false };
        let yields = of.is_alone() && of.commit.as_ref().is_some_and(|of| of.request.yields);
        let Some(active) = of.active.as_mut().filter(|_| yields) else { return false };
        (active.has_yielded, active.last_seen) = (true, now.latest());
        out.reply.extend(
            of.requests().into_iter().map(|id| (id, Ok(CommitReply::Returned.into_body()))),
        );
        self.forget_commit(txn);
        true
    }

    /// Ends the yielding commits that have waited long. Their clients then wait before the commit,
    /// where no time-out applies and no prepared write blocks a reader (Z19).
    pub(super) fn end_long_waits(&mut self, now: Interval, out: &mut Effects) {
        let longest_us =
            self.config.txn_timeout_ms * 1_000 / YIELD_FRACTION + 4 * self.round_trip_us;
        for txn in self.leading.roles.select(|role| matches!(role, Role::Collecting(_))) {
            let Some(Role::Collecting(deciding)) = self.leading.roles.get(txn) else { continue };
            let Some(Requested { arrived, request, .. }) = &deciding.commit else { continue };
            let is_late = request.before.is_some_and(|before| now.after(before));
            if !request.yields || !is_late && !now.after(arrived.latest().plus_micros(longest_us)) {
                continue;
            }
            let waits = self.waits_for_locks(txn);
            if waits && self.return_commit(now, txn, out) {
                let mut changes = Changes::default();
                let is_commit = |_: &_, then: &mut Then| matches!(then, Then::Decide);
                for ((_, ticket), _) in self.leading.waiting.extract_if(tickets_of(txn), is_commit)
                {
                    self.leading.locks.withdraw(ticket, now.latest(), &mut changes);
                }
                self.after_locks(now, changes, out);
            } else if waits || is_late {
                let cause = if waits { Cause::Conflict } else { Cause::Participant };
                let why = "its commit has waited too long for a lock or a group";
                self.abort(now, txn, cause, why, out);
            }
        }
    }

    pub(super) fn expire_deciding(&mut self, now: Interval, silent: Timestamp, out: &mut Effects) {
        // The client may have to ask several replicas before it finds this leader.
        let grace_us = self.config.commit_grace_ms * 1_000 + 4 * self.round_trip_us;
        let grace = now.earliest().minus_micros(grace_us);
        let is_over = |role: &Role| match role {
            Role::Collecting(of) => of.since < silent || of.commit.is_none() && of.since < grace,
            role => matches!(role, Role::Doomed(..)),
        };
        for txn in self.leading.roles.select(is_over) {
            let why = "a participant or the commit request is late";
            self.abort(now, txn, Cause::Participant, why, out);
        }
    }

    /// Aborts an attempt that this group coordinates, unless its decision is proposed.
    pub(super) fn abort(
        &mut self,
        now: Interval,
        txn: TxnId,
        cause: Cause,
        why: &str,
        out: &mut Effects,
    ) {
        self.count_abort(txn, cause);
        self.doom(now, txn, Error::aborted(why), false, out);
    }

    /// Like [`abort`](Self::abort), with the error for the client: `Aborted` or `Moved`. The abort is
    /// usually logged before the client gets it (X9).
    pub(super) fn doom(
        &mut self,
        now: Interval,
        txn: TxnId,
        why: Error,
        has_lost_locks: bool,
        out: &mut Effects,
    ) {
        let roles = &mut self.leading.roles;
        if let Some(Role::Collecting(_)) = roles.get(txn) {
            roles.pass_on(txn, |deciding| Role::Doomed(deciding, why));
        }
        let Some(Role::Doomed(deciding, why)) = roles.get(txn) else { return };
        let why = why.clone();
        // An attempt that lost its locks under this ballot needs no abort entry, because a later
        // leader rejects any commit that names this ballot. In all other cases the client may
        // resend its commit to a later leader, which must find the abort in the log.
        if has_lost_locks && deciding.is_alone() && deciding.commit.is_some() {
            out.reply.extend(deciding.requests().into_iter().map(|id| (id, Err(why.clone()))));
            roles.set(txn, Role::Ended { at: now.latest(), read_at: None });
            return;
        }
        let groups = BTreeSet::from_iter(deciding.named().iter().chain(deciding.votes.keys()));
        let participants = groups.into_iter().copied().collect();
        let Some(at) = self.assign(now, Timestamp::MIN) else { return }; // the next tick retries
        self.leading.roles.pass_on(txn, |deciding| Role::Aborting(deciding, why));
        out.propose.push(Command::Abort { txn, at, participants });
        self.give_up(now, txn, "the transaction was aborted", out);
    }

    pub(crate) fn tell_client(
        &self,
        now: Interval,
        record: &CommitRecord,
        of: &Deciding,
        out: &mut Effects,
    ) {
        let (&CommitRecord { txn, timestamp, .. }, group) = (record, self.group);
        let Some(Requested { ids, arrived, step_times, .. }) = &of.commit else { return };
        let certificate = Certificate {
            txn,
            timestamp,
            prepared: of.votes().map(|(group, ready)| (group, ready.at)).collect(),
            arrived: *arrived,
            waited: now,
            provenance: Provenance::default(),
            group,
            ballot: self.leading.ballot,
            timing: step_times.timing(*arrived, timestamp, now),
            seal: Bytes::new(),
        };
        let receipt = Receipt { timestamp, group, certificate: Some(Box::new(certificate)) };
        let receipts =
            std::iter::repeat_n(Ok(CommitReply::Committed(receipt).into_body()), ids.len());
        out.reply.extend(ids.iter().copied().zip(receipts));
        out.reply.extend(
            of.resolvers.iter().map(|id| (*id, Ok(Asked::Outcome.answer(timestamp, group)))),
        );
    }

    /// Tells the client, once the abort is applied.
    pub(super) fn aborted(&mut self, txn: TxnId, participants: &[GroupId], out: &mut Effects) {
        if !participants.is_empty() {
            self.leading.unacknowledged.insert(txn, participants.iter().copied().collect());
        }
        let Some(Role::Aborting(of, why)) = self.leading.roles.set(txn, None) else { return };
        let ids = of.commit.into_iter().flat_map(|commit| commit.ids);
        out.reply.extend(ids.map(|id| (id, Err(why.clone()))));
        let answer = Ok(ReplyBody::Outcome(Outcome::Aborted));
        out.reply.extend(of.resolvers.into_iter().map(|id| (id, answer.clone())));
    }
}
