//! The two-phase commit coordinator. A single-group commit has no participants (X5–X9).

use super::early_release::Asked;
use super::locks::{Changes, Mode};
use super::tally::Cause;
use super::{Effects, Leader, RequestId, Then, claimed, tickets_of, written};
use crate::plants;
use bytes::Bytes;
use proto::claim::Change;
use proto::command::CommitRecord;
use proto::keys::Write;
use proto::peer::PeerBody;
use proto::plant::has_fault;
use proto::request::{Age, Certificate, Outcome, Provenance, Receipt, ReplyBody, Timing};
use proto::stamp::{self, Stamps};
use proto::{Command, Error, GroupId, Key, TxnId};
use std::collections::{BTreeMap, BTreeSet};
use truetime::{Interval, Timestamp};

/// A commit request.
#[derive(Debug)]
pub(super) struct Commit {
    pub id: RequestId,
    pub age: Age,
    pub writes: Vec<Write>,
    pub stamps: Vec<Stamps>,
    /// The keys that must have no rows.
    pub absent: Vec<Key>,
    pub changes: Vec<Change>,
    pub participants: Vec<GroupId>,
    /// An exclusive upper bound on the commit timestamp.
    pub before: Option<Timestamp>,
    pub portions: u32,
    pub yields: bool,
}

/// Abort reason when the commit timestamp would not be below `before` (S1).
pub(super) const TOO_LATE: &str = "the schema may have changed since the transaction began";

/// A yielding commit waits for this fraction of the transaction time-out.
const YIELD_FRACTION: u64 = 10;

/// An unfinished transaction that this leader coordinates.
#[derive(Clone, Debug)]
pub(super) struct Deciding {
    /// The time at which the first message about the transaction arrived.
    since: Timestamp,
    /// The participants that are ready to commit, with the commit timestamps that they allow. A
    /// participant may report this before the commit request arrives.
    prepared: BTreeMap<GroupId, Ready>,
    /// Requests that asked for the outcome.
    resolvers: Vec<RequestId>,
    /// The commit request, once it has arrived.
    commit: Option<Requested>,
    /// Set to the error for the client when the transaction must abort. The abort is proposed as
    /// soon as the lease has room for its timestamp.
    doomed: Option<Error>,
    /// Whether the decision has been proposed.
    proposed: bool,
    /// Whether the participants have been told the outcome.
    told: bool,
}

#[derive(Clone, Debug)]
struct Requested {
    /// The ids of the client's request and its retries.
    ids: Vec<RequestId>,
    arrived: Interval,
    writes: Vec<Write>,
    stamps: Vec<Stamps>,
    absent: Vec<Key>,
    participants: BTreeSet<GroupId>,
    before: Option<Timestamp>,
    locked: bool,
    yields: bool,
    step_times: StepTimes,
}

/// When each commit step happened, as `now().latest`. Used for the certificate.
#[derive(Clone, Copy, Debug, Default)]
struct StepTimes {
    locked: Timestamp,
    decided: Timestamp,
    chosen: Timestamp,
}

impl StepTimes {
    fn timing(self, arrived: Interval, s: Timestamp, waited: Interval) -> Timing {
        let us = |from: Timestamp, to: Timestamp| to.micros().saturating_sub(from.micros());
        // `after(s)` became true when the clock's `earliest` bound passed s. Compute the `latest`
        // bound at that instant.
        let width = us(waited.earliest(), waited.latest());
        let passed = s.next().plus_micros(width).max(self.decided);
        Timing {
            locks_us: us(arrived.latest(), self.locked),
            prepare_us: us(self.locked, self.decided),
            replicate_us: us(self.decided, self.chosen),
            wait_us: us(self.decided, passed),
            overlap_us: us(self.decided, passed.min(self.chosen)),
            epsilon_us: width.div_ceil(2),
        }
    }
}

/// The commit timestamps that a participant allows.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ready {
    /// The prepare timestamp, which is the lowest commit timestamp allowed.
    pub at: Timestamp,
    /// The highest commit timestamp allowed. Set only for a read-only participant, which has logged
    /// nothing.
    pub until: Option<Timestamp>,
}

impl Deciding {
    fn new(now: Interval) -> Deciding {
        Deciding {
            since: now.latest(),
            prepared: BTreeMap::new(),
            resolvers: Vec::new(),
            commit: None,
            doomed: None,
            proposed: false,
            told: false,
        }
    }

    /// Whether the outcome is fixed, even if it is not logged yet.
    pub fn is_closed(&self) -> bool {
        self.proposed || self.doomed.is_some()
    }

    /// The keys that must have no rows.
    pub fn absent(&self) -> &[Key] {
        self.commit.as_ref().map_or(&[][..], |commit| &commit.absent)
    }

    /// Records when the commit record was chosen.
    pub fn chosen(&mut self, now: Interval) {
        if let Some(commit) = &mut self.commit {
            commit.step_times.chosen = now.latest();
        }
    }

    /// Whether to tell the participants the outcome. True on the first call only.
    pub fn tell(&mut self) -> bool {
        !std::mem::replace(&mut self.told, true)
    }

    /// The participants' prepare timestamps.
    fn timestamps(&self) -> Vec<(GroupId, Timestamp)> {
        let commit = self.commit.iter().flat_map(|commit| &commit.participants);
        commit.filter_map(|group| Some((*group, self.prepared.get(group)?.at))).collect()
    }

    /// The read-only participants, which have logged nothing.
    pub fn only_read(&self) -> impl Iterator<Item = GroupId> {
        let groups = self.prepared.iter().filter(|(_, ready)| ready.until.is_some());
        groups.map(|(group, _)| *group)
    }

    /// All requests waiting for the outcome.
    pub fn requests(&self) -> Vec<RequestId> {
        let ids = self.commit.iter().flat_map(|commit| commit.ids.iter());
        ids.chain(&self.resolvers).copied().collect()
    }

    fn ready(&self) -> bool {
        let complete = |commit: &Requested| {
            commit.locked && commit.participants.iter().all(|g| self.prepared.contains_key(g))
        };
        !self.is_closed() && self.commit.as_ref().is_some_and(complete)
    }
}

impl Leader<'_> {
    pub(super) fn on_commit(
        &mut self,
        now: Interval,
        txn: TxnId,
        holds_locks: bool,
        current: bool,
        commit: Commit,
        out: &mut Effects,
    ) {
        let Commit {
            id,
            age,
            writes,
            stamps,
            absent,
            changes,
            participants,
            before,
            portions,
            yields,
        } = commit;
        // X9: a repeated commit gets the recorded outcome.
        if let Some(outcome) = self.outcome(txn) {
            out.reply.push((id, self.recorded(outcome)));
            return;
        }
        if participants.contains(&self.group) {
            let message = format!("{} cannot be coordinator and participant of {txn}", self.group);
            out.reply.push((id, Err(Error::InvalidArgument(message))));
            return;
        }
        if self.refuse_as_participant(id, txn, out)
            || self.repeats_commit_of_reads(id, txn, Asked::Commit, out)
        {
            return;
        }
        if let Some(requested) = self.leading.deciding.get_mut(&txn).and_then(|d| d.commit.as_mut())
        {
            requested.ids.push(id);
            return;
        }
        if !current && !holds_locks {
            out.reply.push((id, Err(Error::StaleBallot { ballot: self.leading.ballot })));
            return;
        }
        if yields && self.has_yielded(txn) {
            return out.reply.push((id, Ok(ReplyBody::Done)));
        }
        let lost = holds_locks && !current && !has_fault(plants::READ_LOCKS_SURVIVE);
        let alive = if lost {
            Err(Error::aborted("the group changed its leader; read locks are gone"))
        } else {
            self.touch(now, txn, holds_locks).and_then(|()| self.check_portions(txn, portions))
        };
        if alive.is_ok()
            && holds_locks
            && writes.is_empty()
            && portions == 0
            && participants.is_empty()
        {
            if let Err(error) = self.commit_of_reads(now, id, txn, before, out) {
                out.reply.push((id, Err(error)));
            }
            return;
        }
        let late = before.is_some_and(|before| now.latest().next() >= before);
        if lost || late {
            self.count_abort(txn, if lost { Cause::LeaderChange } else { Cause::SchemaChange });
        }
        let deciding = self.leading.deciding.entry(txn).or_insert_with(|| Deciding::new(now));
        // Lock keys that contain the commit timestamp in `Append` mode, which other commits can
        // share. Their keys cannot collide, because this group gives each transaction a different
        // timestamp.
        let spans = written(&writes, &stamps, self.leading.s_max.next(), Mode::Append);
        let spans = claimed(&self.leading.locks, txn, spans, &changes);
        deciding.commit = Some(Requested {
            ids: vec![id],
            arrived: now,
            writes,
            stamps,
            absent,
            participants: participants.into_iter().collect(),
            before,
            locked: false,
            yields,
            step_times: StepTimes::default(),
        });
        let locked = alive.and_then(|()| {
            if late {
                // The commit timestamp can no longer be below `before` (S1). Abort without waiting
                // for locks.
                Err(Error::aborted(TOO_LATE))
            } else {
                self.lock(now, txn, age, spans, Then::Decide, out)
            }
        });
        match locked {
            Ok(()) => {}
            Err(Error::Aborted { reason }) => self.abort_deciding(now, txn, &reason, out),
            // The request was refused before anything was decided. Forget it, so that the client
            // may send the same commit again.
            Err(error) => {
                if let Some(deciding) = self.leading.deciding.get_mut(&txn) {
                    deciding.commit = None;
                    if deciding.prepared.is_empty() && deciding.resolvers.is_empty() {
                        self.leading.deciding.remove(&txn);
                    }
                }
                out.reply.push((id, Err(error)));
            }
        }
    }

    pub(super) fn locked_decide(&mut self, now: Interval, txn: TxnId, out: &mut Effects) {
        let asked = self.leading.deciding.get(&txn).and_then(|deciding| deciding.commit.as_ref());
        if let Some(Err(moved)) = asked.map(|commit| self.holds_all(&commit.writes, &commit.stamps))
        {
            self.count_abort(txn, Cause::Moved);
            return self.doom(now, txn, moved, out);
        }
        if let Some(commit) = self.leading.deciding.get_mut(&txn).and_then(|d| d.commit.as_mut()) {
            commit.locked = true;
            commit.step_times.locked = now.latest();
        }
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
            out.send.push(self.to(from, txn, PeerBody::Decided(outcome)));
            return;
        }
        if self.promised(txn) {
            return; // this group is a participant: a faulty client named two coordinators
        }
        let deciding = self.leading.deciding.entry(txn).or_insert_with(|| Deciding::new(now));
        let known = deciding.prepared.entry(from).or_insert(ready);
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
        if self.outcome(txn).is_some() || self.promised(txn) {
            return;
        }
        self.leading.deciding.entry(txn).or_insert_with(|| Deciding::new(now));
        self.abort_deciding(now, txn, &format!("{from} refused to prepare"), out);
    }

    pub(super) fn on_resolve(
        &mut self,
        now: Interval,
        id: RequestId,
        txn: TxnId,
        cancels: bool,
        out: &mut Effects,
    ) {
        if let Some(outcome) = self.outcome(txn) {
            out.reply.push((id, Ok(ReplyBody::Outcome(outcome))));
            return;
        }
        if self.refuse_as_participant(id, txn, out)
            || self.repeats_commit_of_reads(id, txn, Asked::Outcome, out)
        {
            return;
        }
        let deciding = self.leading.deciding.entry(txn).or_insert_with(|| Deciding::new(now));
        if cancels && deciding.proposed && has_fault(plants::CANCEL_ASSUMED) {
            return out.reply.push((id, Ok(ReplyBody::Outcome(Outcome::Aborted))));
        }
        deciding.resolvers.push(id);
        if deciding.commit.is_none() {
            // X9: no commit request has arrived. Log the abort before answering.
            self.count_abort(txn, Cause::Cancelled);
            self.abort_deciding(now, txn, "its outcome was requested before its commit", out);
        } else if cancels {
            // X24: this has no effect if the commit is already proposed.
            self.count_abort(txn, Cause::Cancelled);
            self.abort_deciding(now, txn, "the commit was cancelled", out);
        }
    }

    /// Refuses the request and returns `true` if this group is a participant of the transaction:
    /// prepared, about to prepare, or validated. Only the coordinator knows the outcome.
    fn refuse_as_participant(&self, id: RequestId, txn: TxnId, out: &mut Effects) -> bool {
        if !self.promised(txn) {
            return false;
        }
        let message = format!("{} is a participant of {txn}; its coordinator decides", self.group);
        out.reply.push((id, Err(Error::FailedPrecondition(message))));
        true
    }

    pub(super) fn on_acknowledged(&mut self, from: GroupId, txn: TxnId) {
        if let Some(participants) = self.leading.unacknowledged.get_mut(&txn) {
            participants.remove(&from);
            if participants.is_empty() {
                self.leading.unacknowledged.remove(&txn);
            }
        }
    }

    /// Chooses the commit timestamp and proposes the commit record, if the transaction has its
    /// locks here and all participants are ready (X7).
    fn decide(&mut self, now: Interval, txn: TxnId, out: &mut Effects) {
        let Some(deciding) = self.leading.deciding.get(&txn).filter(|d| d.ready()) else { return };
        let Some(commit) = &deciding.commit else { return };
        let ready = || commit.participants.iter().filter_map(|g| deciding.prepared.get(g));
        let prepared = ready().map(|ready| ready.at).max().unwrap_or_default();
        let until = ready().filter_map(|ready| ready.until).min();
        // X7: the timestamp is above now().latest as of the request's arrival, and not below any
        // prepare timestamp. `assign` keeps it above `s_max` and inside the lease.
        let arrived = if has_fault(plants::S_FROM_EARLIEST) {
            commit.arrived.earliest()
        } else {
            commit.arrived.latest()
        };
        let at_least = prepared.max(arrived.next());
        // S1: abort if the commit timestamp cannot be below `before`. Waiting would not help,
        // because `s_max` only grows.
        if commit.before.is_some_and(|before| self.leading.s_max.next().max(at_least) >= before) {
            let is_delayed = commit.step_times.locked > commit.arrived.latest();
            if is_delayed && self.return_commit(now, txn, out) {
                return;
            }
            self.count_abort(txn, Cause::SchemaChange);
            return self.abort_deciding(now, txn, TOO_LATE, out);
        }
        if let Some(until) = until.filter(|until| self.leading.s_max.next().max(at_least) > *until)
        {
            if now.before(until.plus_micros(self.round_trip_us)) {
                return; // a longer promise may be on its way
            }
            let why = "the read locks in another group expire before the commit timestamp";
            self.count_abort(txn, Cause::Participant);
            return self.abort_deciding(now, txn, why, out);
        }
        let Some(timestamp) = self.assign(now, at_least) else { return };
        assert!(self.leading.locks.knows(txn), "X3: {txn} decides without its locks");
        let Some(deciding) = self.leading.deciding.get_mut(&txn) else { return };
        let Some(commit) = &mut deciding.commit else { return };
        deciding.proposed = true;
        commit.step_times.decided = now.latest();
        self.leading.locks.make_immune(txn);
        self.leading.active.remove(&txn);
        let mut writes = std::mem::take(&mut commit.writes);
        stamp::fill(&mut writes, &commit.stamps, timestamp); // C3
        let logged = commit.participants.iter().map(|g| (*g, deciding.prepared[g]));
        let logged = logged.filter(|(_, ready)| ready.until.is_none());
        let participants = logged.map(|(group, ready)| (group, ready.at)).collect();
        out.propose.push(Command::Commit(CommitRecord { txn, timestamp, writes, participants }));
    }

    /// Decides transactions that waited for the lease to be renewed.
    pub(super) fn decide_ready(&mut self, now: Interval, out: &mut Effects) {
        let ready: Vec<TxnId> =
            self.leading.deciding.iter().filter(|(_, d)| d.ready()).map(|(txn, _)| *txn).collect();
        for txn in ready {
            self.decide(now, txn, out);
        }
    }

    /// Returns a yielding commit of one group without an effect. Its attempt keeps its locks (Z19).
    fn return_commit(&mut self, now: Interval, txn: TxnId, out: &mut Effects) -> bool {
        let Some(deciding) = self.leading.deciding.get(&txn) else { return false };
        let is_alone =
            deciding.resolvers.is_empty() && deciding.prepared.is_empty() && !deciding.is_closed();
        let yields =
            deciding.commit.as_ref().is_some_and(|of| of.yields && of.participants.is_empty());
        let Some(active) = self.leading.active.get_mut(&txn).filter(|_| yields && is_alone) else {
            return false;
        };
        (active.has_yielded, active.last_seen) = (true, now.latest());
        out.reply.extend(deciding.requests().into_iter().map(|id| (id, Ok(ReplyBody::Done))));
        self.leading.deciding.remove(&txn);
        true
    }

    /// Ends the yielding commits that have waited long. Their clients then wait before the commit,
    /// where no time-out applies and no prepared write blocks a reader (Z19).
    pub(super) fn end_long_waits(&mut self, now: Interval, out: &mut Effects) {
        let patience_us =
            self.config.txn_timeout_ms * 1_000 / YIELD_FRACTION + 4 * self.round_trip_us;
        let is_long = |commit: &Requested| {
            commit.yields
                && (commit.before.is_some_and(|before| now.after(before))
                    || now.after(commit.arrived.latest().plus_micros(patience_us)))
        };
        let long =
            self.leading.deciding.iter().filter(|(_, of)| of.commit.as_ref().is_some_and(is_long));
        for txn in Vec::from_iter(long.map(|(txn, _)| *txn)) {
            let Some(deciding) = self.leading.deciding.get(&txn).filter(|of| !of.is_closed())
            else {
                continue;
            };
            let is_late = deciding
                .commit
                .as_ref()
                .and_then(|of| of.before)
                .is_some_and(|before| now.after(before));
            let waits = self.waits_for_locks(txn);
            if waits && self.return_commit(now, txn, out) {
                let own = self
                    .leading
                    .waiting
                    .extract_if(tickets_of(txn), |_, then| matches!(then, Then::Decide));
                let mut changes = Changes::default();
                own.for_each(|((_, ticket), _)| {
                    self.leading.locks.withdraw(ticket, now.latest(), &mut changes)
                });
                self.after_locks(now, changes, out);
            } else if waits || is_late {
                self.count_abort(txn, if waits { Cause::Conflict } else { Cause::Participant });
                self.abort_deciding(
                    now,
                    txn,
                    "its commit has waited too long for a lock or a group",
                    out,
                );
            }
        }
    }

    pub(super) fn expire_deciding(&mut self, now: Interval, silent: Timestamp, out: &mut Effects) {
        // The client may have to ask several replicas before it finds this leader.
        let grace_us = self.config.commit_grace_ms * 1_000 + 4 * self.round_trip_us;
        let grace = now.earliest().minus_micros(grace_us);
        let late = |d: &Deciding| d.since < silent || (d.commit.is_none() && d.since < grace);
        let expired: Vec<TxnId> = self
            .leading
            .deciding
            .iter()
            .filter(|(_, d)| !d.proposed && (d.doomed.is_some() || late(d)))
            .map(|(txn, _)| *txn)
            .collect();
        for txn in expired {
            self.count_abort(txn, Cause::Participant);
            self.abort_deciding(now, txn, "a participant or the commit request is late", out);
        }
    }

    /// Aborts a transaction unless its decision is already proposed. The abort is usually logged
    /// before the client gets a reply (X9). The client gets an immediate reply only if the
    /// transaction has lost its locks, has no participants, and has no pending request for its
    /// outcome.
    pub(super) fn abort_deciding(
        &mut self,
        now: Interval,
        txn: TxnId,
        reason: &str,
        out: &mut Effects,
    ) {
        self.doom(now, txn, Error::aborted(reason), out);
    }

    /// Like [`abort_deciding`](Self::abort_deciding), but takes the error to send to the client.
    /// This is either `Aborted` or `Moved`, which also implies an abort.
    fn doom(&mut self, now: Interval, txn: TxnId, why: Error, out: &mut Effects) {
        let Some(deciding) = self.leading.deciding.get_mut(&txn).filter(|d| !d.proposed) else {
            return;
        };
        // Mark the transaction now, because its locks may be gone. It must not commit, even if the
        // abort cannot be proposed yet.
        deciding.doomed.get_or_insert_with(|| why.clone());
        let named = deciding.commit.iter().flat_map(|commit| commit.participants.iter());
        let participants: BTreeSet<GroupId> =
            named.chain(deciding.prepared.keys()).copied().collect();
        let alone = participants.is_empty() && deciding.resolvers.is_empty();
        // A transaction that lost its locks under this ballot needs no abort entry, because a later
        // leader rejects any commit that names this ballot. In all other cases the client may
        // resend its commit to a later leader, which must find the abort in the log.
        let requested = deciding.commit.is_some();
        if alone && requested && self.leading.active.get(&txn).is_some_and(|a| a.wounded) {
            let requests = deciding.requests();
            self.leading.deciding.remove(&txn);
            for id in requests {
                out.reply.push((id, Err(why.clone())));
            }
            return;
        }
        let Some(at) = self.assign(now, Timestamp::MIN) else { return }; // the next tick retries
        if let Some(deciding) = self.leading.deciding.get_mut(&txn) {
            deciding.proposed = true;
        }
        let participants = participants.into_iter().collect();
        out.propose.push(Command::Abort { txn, at, participants });
        self.release_undecided(now, txn, out);
    }

    /// Releases a transaction's locks once its abort has been proposed.
    fn release_undecided(&mut self, now: Interval, txn: TxnId, out: &mut Effects) {
        let waiting = self.leading.waiting.range(tickets_of(txn));
        let deciding = waiting.filter(|(_, then)| matches!(then, Then::Decide));
        for key in deciding.map(|(key, _)| *key).collect::<Vec<_>>() {
            self.leading.waiting.remove(&key);
        }
        self.give_up(now, txn, "the transaction was aborted", out);
    }

    /// Answers the client, once the commit record is applied. Also tells the participants, unless
    /// they were told when the record was chosen.
    pub(super) fn committed(&mut self, now: Interval, record: &CommitRecord, out: &mut Effects) {
        self.tell_participants(record, out);
        let Some(deciding) = self.leading.deciding.remove(&record.txn) else { return };
        let certificate = deciding.commit.as_ref().map(|commit| {
            Box::new(Certificate {
                txn: record.txn,
                timestamp: record.timestamp,
                prepared: deciding.timestamps(),
                arrived: commit.arrived,
                waited: now,
                provenance: Provenance::default(),
                group: self.group,
                ballot: self.leading.ballot,
                timing: commit.step_times.timing(commit.arrived, record.timestamp, now),
                seal: Bytes::new(),
            })
        });
        let receipt = Receipt { timestamp: record.timestamp, group: self.group, certificate };
        let ids = deciding.commit.as_ref().map_or(&[][..], |commit| &commit.ids);
        for (id, receipt) in ids.iter().zip(std::iter::repeat_n(receipt, ids.len())) {
            out.reply.push((*id, Ok(ReplyBody::Committed(receipt))));
        }
        for id in deciding.resolvers {
            let outcome = Outcome::Committed(record.timestamp);
            out.reply.push((id, Ok(ReplyBody::Outcome(outcome))));
        }
    }

    /// Tells the client, once the abort is applied.
    pub(super) fn aborted(&mut self, txn: TxnId, participants: &[GroupId], out: &mut Effects) {
        if !participants.is_empty() {
            self.leading.unacknowledged.insert(txn, participants.iter().copied().collect());
        }
        let Some(deciding) = self.leading.deciding.remove(&txn) else { return };
        let why = deciding.doomed;
        let why = why.unwrap_or_else(|| Error::aborted("the coordinator aborted the transaction"));
        for id in deciding.commit.iter().flat_map(|commit| commit.ids.iter()) {
            out.reply.push((*id, Err(why.clone())));
        }
        for id in deciding.resolvers {
            out.reply.push((id, Ok(ReplyBody::Outcome(Outcome::Aborted))));
        }
    }

    /// The reply to a commit request when the transaction already has a recorded outcome.
    fn recorded(&self, outcome: Outcome) -> Result<ReplyBody, Error> {
        match outcome {
            Outcome::Committed(timestamp) => {
                Ok(ReplyBody::Committed(Receipt::plain(timestamp, self.group)))
            }
            Outcome::Aborted => Err(Error::aborted("the transaction is already aborted")),
        }
    }
}
