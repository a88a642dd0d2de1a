//! The client side of a commit (X5, X6, X9).
//!
//! The client picks a coordinator, sends prepare requests to every other group, and waits for the
//! coordinator's reply. Every request carries the attempt id, so it is safe to resend, and a resent
//! commit returns the recorded outcome. The possible replies are:
//!
//! | answer | meaning |
//! |---|---|
//! | a receipt | committed, and `after(timestamp)` holds (X8) |
//! | `Aborted` | not committed, and it never will be; also if a key that must have no row has one |
//! | `OutcomeUnknown` | no answer in time; [`ReadWrite::outcome`] asks again, for [`KNOWN_FOR`] |
//! | anything else | the commit had no effect |
//!
//! If the commit future is dropped, the groups settle the commit; see [`Undecided`].

use super::options::micros;
use super::part::Part;
use super::phase::{Phase, ended};
use super::private::{Pending, Seen};
use super::read_only::unexpected;
use super::read_write::ReadWrite;
use super::{Inner, Limits};
use crate::{TOO_LATE, plants};
use futures::future::BoxFuture;
use proto::operation::{Commit, CommitReply, Operation, Prepare};
use proto::plant::has_fault;
use proto::request::{Age, Outcome, Receipt, ReplyBody};
use proto::{Error, GroupId, TxnId, stamp};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use truetime::{Interval, Timestamp};

/// The maximum total size of the keys and values in one commit, in bytes. Cloud Spanner has the
/// same limit.
pub const COMMIT_BYTES_MAX: usize = 100 << 20;
/// The size in bytes above which a commit counts as large. A large request may take so long to
/// arrive that the coordinator stops waiting for it or the schema lease expires (S1).
pub const LONG_BYTES: usize = 1 << 20;
/// The maximum number of times to ask for a commit's outcome before reporting it as unknown.
const RESOLVE_ATTEMPTS: u32 = 6;
/// If a commit aborts after this time, the next attempt locks its writes first (Z19).
const LONG_WAIT: Duration = Duration::from_secs(1);
/// The delay before retrying a group that refused to prepare.
const REFUSED_PAUSE: Duration = Duration::from_millis(300);
/// The delay before retrying a group that has no clock bound (T5).
const TIMELESS_PAUSE: Duration = Duration::from_secs(1);

/// How long after its first commit request a client can still repeat the request or ask for the
/// outcome. Groups forget outcomes a minute later (`outcome_keep_ms` of `txn::server::Config`).
/// After that, a group cannot tell a committed transaction from one that never arrived. It would
/// answer "aborted", or commit the transaction again (X9).
pub(super) const KNOWN_FOR: Duration = Duration::from_secs(240);
/// The error message for requests made after [`KNOWN_FOR`] has elapsed.
const NO_LONGER_KNOWN: &str = "the commit was sent more than four minutes ago, and its outcome is \
                               no longer kept; read the rows to find out";

/// The group that decides a commit, and how long it can be asked for the outcome.
#[derive(Clone, Copy, Debug)]
pub(super) struct Coordinator {
    pub group: GroupId,
    /// The deadline for all requests about the outcome. Servers reject later requests (X12).
    pub known_until: Timestamp,
    /// Whether the group answers without commit wait. It does so if it is the only group of a
    /// transaction that wrote nothing. The client then waits instead (X8).
    pub answers_early: bool,
}

/// The contents of a commit request, which stay the same each time it is resent.
pub(crate) struct Attempt {
    txn: TxnId,
    age: Age,
    coordinator: Coordinator,
    pub participants: Vec<GroupId>,
    before: Option<Timestamp>,
    parts: BTreeMap<GroupId, Part>,
    /// Whether the coordinator may end a long wait (Z19).
    yields: bool,
    /// Whether a group answered `Moved` without naming the group that now holds the keys.
    lost: AtomicBool,
    /// Why a participant has refused, if another attempt would meet the same refusal.
    refusal: OnceLock<Error>,
}

/// A commit that has been sent but has no known outcome yet. Dropping this value makes the groups
/// release the locks without waiting for a time-out:
///
/// - `drop` asks the coordinator for the outcome. If the commit has not arrived there, the
///   coordinator logs an abort, tells the prepared participants, and refuses the commit if it still
///   arrives (X9). A commit that has arrived is cancelled, unless it is proposed (X24, X32).
/// - `drop` also tells the participants to roll back. A prepared participant ignores that (X2) and
///   waits for the coordinator. Any other participant releases the transaction's locks and refuses
///   to prepare. The transaction then cannot commit.
///
/// As a result, the locks are released promptly and all groups reach the same outcome.
struct Undecided<'a> {
    inner: &'a Inner,
    request: &'a Attempt,
    known: bool,
}

impl Drop for Undecided<'_> {
    fn drop(&mut self) {
        if !self.known {
            let router = &self.inner.router;
            let txn = self.request.txn;
            let Coordinator { group, known_until, .. } = self.request.coordinator;
            if self.inner.clock.now().is_ok_and(|now| now.latest() < known_until) {
                let cancels = !has_fault(plants::ABANDONED_COMMIT_WAITS);
                router.post(group, Operation::Resolve { txn, cancels });
            }
            for participant in &self.request.participants {
                router.post(*participant, Operation::Rollback { txn });
            }
        }
    }
}

/// Ends an attempt when its commit ends or is dropped, also before the request was sent.
struct Ending<'a>(&'a ReadWrite);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.release();
        self.0.shared.state.lock().buffer.clear_memory();
    }
}

impl ReadWrite {
    /// Commits the transaction. One that has neither read nor written commits at `now().latest`.
    /// The call returns after the commit timestamp has passed, even if nothing was written (X8).
    ///
    /// It is safe to drop the future. The groups then settle the outcome promptly, and
    /// [`outcome`](Self::outcome) returns it.
    ///
    /// # Errors
    /// - `Aborted` if no write took effect and the transaction should be retried.
    /// - `OutcomeUnknown` if the coordinator did not reply in time. The transaction may have
    ///   committed.
    /// - `ClockUnavailable` if the client has no clock bound. Nothing was written (T5).
    /// - `DeadlineExceeded` if the transaction's deadline had passed. Nothing was sent, and the
    ///   locks are released.
    /// - `InvalidArgument` if the transaction writes too much or a stamp does not fit its value.
    ///   Nothing was written.
    /// - `FailedPrecondition` if the transaction had already ended or the universe's level does not
    ///   allow stamps. This call wrote nothing.
    pub async fn commit(&self) -> Result<Receipt, Error> {
        let answer = match self.private().filter(|_| !self.has_ended()) {
            Some(seen) => Box::pin(self.settle_with(seen)).await,
            None => self.settle().await,
        };
        if let Err(error) = &answer
            && error.is_aborted()
        {
            self.shared.state.lock().failures.note_commit_abort(error.clone());
        }
        let receipt = answer?;
        self.commit_wait(receipt.timestamp).await?;
        if self.isolation().locks_writes_at_once() {
            // G44: a commit without writes has no commit wait. Without a bound, no snapshot begins.
            let _ = self.shared.inner.reached(self.newest_seen()).await;
        }
        Ok(receipt)
    }

    /// Estimates how far from now the timestamp of a commit would be. Returns `None` if that is at
    /// most `enough`.
    ///
    /// One group decides when the request arrives. With several, a participant first replicates its
    /// prepare record and reports it, which makes two round trips. So does the search for an
    /// unknown leader. Both figures have a margin.
    pub fn time_to_decide(&self, enough: Duration) -> Option<Duration> {
        let Inner { router, placement, .. } = &*self.shared.inner;
        let of_several = router.longest_round_trip() * 5 / 2;
        if of_several <= enough {
            return None;
        }
        let state = self.shared.state.lock();
        let written = state.buffer.in_memory().keys().map(|key| placement.group_of(key));
        let mut groups = state.participants.with_locks().chain(written);
        let first = groups.next()?;
        let is_single = groups.all(|group| group == first);
        let to_leader = Some(router.round_trip(first)).filter(|known| !known.is_zero());
        let likely = if is_single && router.known_leader(first).is_some() {
            to_leader.unwrap_or_else(|| router.longest_round_trip()) * 3 / 5
        } else {
            of_several
        };
        Some(likely).filter(|likely| *likely > enough)
    }

    /// Waits until the commit timestamp has passed, unless a group has done so. Otherwise a
    /// transaction that begins later could get a lower timestamp from another clock (X8).
    async fn commit_wait(&self, timestamp: Timestamp) -> Result<(), Error> {
        let has_passed = match self.phase() {
            Phase::Sent { coordinator, .. } => !coordinator.answers_early,
            phase => matches!(phase, Phase::Committed(_)),
        };
        if !has_passed && !has_fault(plants::EARLY_RELEASE_WITHOUT_WAIT) {
            self.shared.inner.passed(timestamp).await?;
        }
        if let phase @ Phase::CommitWait(_) = &mut self.shared.state.lock().phase {
            phase.advance(Phase::Committed(timestamp));
        }
        Ok(())
    }

    /// The private rows change only after a commit that is known to have succeeded.
    async fn settle_with(&self, seen: &Seen) -> Result<Receipt, Error> {
        let pending = self.take_private(seen).await.inspect_err(|_| {
            self.release();
            self.note_settled();
        })?;
        self.settle().await.inspect(|_| pending.into_iter().for_each(Pending::apply))
    }

    /// Takes the attempt from `Executing` to its outcome.
    fn settle(&self) -> BoxFuture<'_, Result<Receipt, Error>> {
        Box::pin(async move {
            self.begin_commit().await.inspect_err(|_| self.note_settled())?;
            let (_ending, mut yields) = (Ending(self), self.shared.limits.outlasts_waits);
            loop {
                match self.phase() {
                    Phase::Binding => match self.send_bounded(yields).await? {
                        CommitReply::Committed(receipt) => return Ok(receipt),
                        CommitReply::Returned => {}
                    },
                    _ => {
                        self.note_settled(); // a schema change need not wait as well
                        self.wait_and_bind().await.inspect_err(|_| self.note_settled())?;
                        yields = false;
                    }
                }
            }
        })
    }

    /// Checks the writes. Only one call gets past `Executing`.
    async fn begin_commit(&self) -> Result<(), Error> {
        if !self.has_ended() {
            self.validate_for_commit().await.inspect_err(|_| self.release())?;
        }
        if let Some(at) = self.snapshot_timestamp().filter(|_| !self.has_ended()) {
            Box::pin(self.leave_snapshot(at)).await.inspect_err(|_| self.release())?;
        }
        self.shared
            .limits
            .give_up_at(self.shared.inner.clock.now()?)
            .inspect_err(|_| self.release())?;
        let mut state = self.open_state()?;
        state.buffer.check_read()?;
        state.notes.check_taken()?;
        state.check_size()?;
        for (key, write) in state.buffer.in_memory() {
            stamp::check_places(key, write.value.as_ref(), &write.places)?;
        }
        match (state.phase, self.first_phase(&state)) {
            (Phase::Executing, first) => state.phase.advance(first),
            (Phase::Cancelled, _) => {}
            _ => return Err(ended()),
        }
        Ok(())
    }

    /// Goes from `Binding` through `Sent`. The attempt stays there if the outcome is unknown.
    pub(super) async fn send_commit(&self, yields: bool) -> Result<CommitReply, Error> {
        let (inner, limits) = (&self.shared.inner, self.shared.limits);
        let now = inner.clock.now()?;
        let Some(mut request) = self.attempt(now, yields)? else {
            if self.shared.state.lock().bounds.before().is_some_and(|before| now.latest() >= before)
            {
                return Err(Error::aborted(TOO_LATE));
            }
            let read_at = self.snapshot_timestamp().filter(|_| self.reads_optimistically());
            let receipt = Receipt::plain(read_at.unwrap_or(now.latest()), GroupId::ROOT);
            return Ok(CommitReply::Committed(receipt));
        };
        let answer = if has_fault(plants::RETRY_NEW_ID) {
            Box::pin(retry_under_new_ids(inner, &mut request, limits)).await
        } else {
            request.decide(inner, limits).await
        };
        self.leave_sent(&answer);
        if let (Err(Error::Aborted { .. }), Ok(ended)) = (&answer, inner.clock.now()) {
            let is_late = request.before.is_some_and(|before| !ended.before(before));
            if is_late {
                inner.router.measure_late(request.coordinator.group, now.latest(), ended.latest());
            }
            if is_late || ended.latest().since(now.latest()) >= LONG_WAIT {
                self.shared.state.lock().locks_first.note_wait();
            }
        }
        if request.lost.load(Ordering::Relaxed) {
            // The keys have moved to an unknown group. Refresh the layout, or the next attempt
            // would go to the same groups. An error can be ignored here because the next attempt
            // reports it.
            let _ = Box::pin(inner.look_up_layout(limits)).await;
        }
        answer
    }

    fn leave_sent(&self, answer: &Result<CommitReply, Error>) {
        let state = &mut *self.shared.state.lock();
        let Phase::Sent { coordinator, is_cancelled } = state.phase else { return };
        match answer {
            Ok(CommitReply::Committed(Receipt { timestamp, .. })) => {
                state.phase.advance(Phase::CommitWait(*timestamp));
                if !coordinator.answers_early {
                    state.phase.advance(Phase::Committed(*timestamp));
                }
            }
            Ok(CommitReply::Returned) => {
                state.participants.ask(coordinator.group);
                state.phase.advance(if is_cancelled { Phase::Cancelled } else { Phase::Locking });
            }
            Err(Error::OutcomeUnknown { .. }) => {}
            Err(_) => state.phase.advance(Phase::Aborted),
        }
    }

    /// Returns a commit's outcome after the commit failed with `OutcomeUnknown` or its future was
    /// dropped. Asking also settles the commit: if it never reached its coordinator, it is
    /// permanently aborted (X9). The request is retried like any other client operation, regardless
    /// of the transaction's own deadline.
    ///
    /// Returns `OutcomeUnknown` if the outcome is still unknown. The caller can ask again for up to
    /// four minutes after the commit. After that, the only way to find out is to read the rows.
    /// Returns `FailedPrecondition` if there was no commit that could have taken effect.
    pub async fn outcome(&self) -> Result<Outcome, Error> {
        self.ask_for_outcome(false).await
    }

    /// Like [`outcome`](Self::outcome), but aborts a commit that still waits for locks or for
    /// participants (X24).
    ///
    /// # Errors
    /// The same as for `outcome`.
    pub async fn cancel(&self) -> Result<Outcome, Error> {
        self.ask_for_outcome(true).await
    }

    async fn ask_for_outcome(&self, cancels: bool) -> Result<Outcome, Error> {
        let timestamp = match self.forbid_commit(cancels) {
            Phase::Executing | Phase::Closed => {
                let message = "the transaction has no outcome: it was not committed";
                return Err(Error::FailedPrecondition(message.into()));
            }
            Phase::Sent { coordinator, .. } => {
                let limits = Limits { deadline: None, ..self.shared.limits };
                let asked = Error::DeadlineExceeded("the coordinator did not answer".into());
                match resolve(&self.shared.inner, limits, self.id(), coordinator, cancels, asked)
                    .await
                {
                    Err(Error::Aborted { .. }) => return Ok(Outcome::Aborted),
                    resolved => resolved?.timestamp,
                }
            }
            Phase::CommitWait(timestamp) | Phase::Committed(timestamp) => timestamp,
            _ => return Ok(Outcome::Aborted),
        };
        self.commit_wait(timestamp).await.map(|()| Outcome::Committed(timestamp))
    }

    /// Ends the wait of a commit, and forbids a further request (X24). Returns the phase before.
    fn forbid_commit(&self, cancels: bool) -> Phase {
        let mut state = self.shared.state.lock();
        let phase = state.phase;
        let next = match phase {
            _ if has_fault(plants::WAIT_OUTLIVES_CALLER) => return phase,
            Phase::Executing if cancels => Phase::Cancelled,
            Phase::Staging | Phase::Locking | Phase::Binding => Phase::Cancelled,
            Phase::Sent { coordinator, .. } => Phase::Sent { coordinator, is_cancelled: true },
            _ => return phase,
        };
        state.phase.advance(next);
        state.locks_first.stop_waiting();
        phase
    }

    /// Ends the transaction's work, and returns its requests. Returns `None` if it has no group.
    fn attempt(&self, now: Interval, yields: bool) -> Result<Option<Attempt>, Error> {
        let mut state = self.shared.state.lock();
        state.phase.check_wanted()?;
        let mut parts: BTreeMap<GroupId, Part> = BTreeMap::new();
        for (key, write) in state.buffer.in_memory() {
            let (group, key) = self.place(key, write, now.latest())?;
            parts.entry(group).or_default().write(key, write.clone());
        }
        state.participants.add_to(&mut parts);
        // If the answer to a read was lost, the group may hold locks that this client does not know
        // about. Send a rollback to release them before the time-out (X4).
        for group in state.participants.take_asked() {
            if !parts.contains_key(&group) {
                self.shared.inner.router.post(group, Operation::Rollback { txn: self.shared.txn });
            }
        }
        let Some(group) = state.participants.coordinator().or_else(|| coordinator_of(&parts))
        else {
            state.phase.advance(Phase::Closed);
            return Ok(None);
        };
        let known_until = now.earliest().plus_micros(micros(KNOWN_FOR));
        let answers_early = parts.len() == 1 && parts[&group].writes.is_empty();
        let coordinator = Coordinator { group, known_until, answers_early };
        state.phase.advance(Phase::Sent { coordinator, is_cancelled: false });
        let participants = parts.keys().copied().filter(|other| *other != group).collect();
        let (txn, age, before) = (self.id(), self.age(), state.bounds.before());
        let (lost, refusal) = Default::default();
        Ok(Some(Attempt {
            txn,
            age,
            coordinator,
            participants,
            before,
            parts,
            yields,
            lost,
            refusal,
        }))
    }
}

fn coordinator_of(parts: &BTreeMap<GroupId, Part>) -> Option<GroupId> {
    // Only a participant can give or take a range, so a group with a handover cannot coordinate.
    let able = parts.iter().filter(|(_, part)| part.handover.is_none());
    let best = if parts.values().map(Part::bytes).sum::<usize>() > LONG_BYTES {
        // Choose the group with the smallest part, because its commit request arrives early. A
        // coordinator aborts if participants are prepared and the commit request is late.
        able.min_by_key(|(_, part)| part.bytes())
    } else {
        // Prefer a group with written keys that contain the commit timestamp. Such a group must
        // lock the whole range of possible keys. A coordinator shares this lock among its
        // commits, but a participant holds it exclusively. Otherwise choose the group with the
        // most writes, because participants store their writes twice: at the prepare and at the
        // commit.
        able.max_by_key(|(_, part)| (part.has_stamped_keys(), part.writes.len()))
    };
    best.map(|(group, _)| *group)
}

impl Attempt {
    /// Runs two-phase commit, and frees the locks that the groups may not free by themselves.
    async fn decide(&self, inner: &Inner, limits: Limits) -> Result<CommitReply, Error> {
        let mut undecided = Undecided { inner, request: self, known: false };
        let answer = self.send_and_resolve(inner, limits).await;
        undecided.known = !matches!(answer, Err(Error::OutcomeUnknown { .. }));
        if undecided.known && answer.is_err() {
            self.roll_back_unprepared(inner);
        }
        answer
    }

    /// Sends the commit, and asks for its outcome if the answer leaves that open.
    async fn send_and_resolve(&self, inner: &Inner, limits: Limits) -> Result<CommitReply, Error> {
        let resolve =
            |error| Box::pin(resolve(inner, limits, self.txn, self.coordinator, false, error));
        match self.send(inner, limits).await {
            Ok(reply) => Ok(reply),
            // `Aborted` is final. If the transaction had committed, even a resent request would
            // have returned the receipt.
            Err(error @ Error::Aborted { .. }) => Err(self.refusal.get().cloned().unwrap_or(error)),
            Err(Error::Moved { fragment }) => {
                self.lost.fetch_or(fragment.is_none(), Ordering::Relaxed);
                Err(Error::aborted("keys that it writes have moved"))
            }
            // This error may be the reply to a retry. The original request may have committed even
            // though its reply was lost, so ask for the outcome.
            Err(
                error @ (Error::InvalidArgument(_)
                | Error::FailedPrecondition(_)
                | Error::DiskFull(_)),
            ) => match resolve(error.clone()).await {
                Err(Error::Aborted { .. }) => Err(error),
                settled => settled.map(CommitReply::Committed),
            },
            Err(error) => resolve(error).await.map(CommitReply::Committed),
        }
    }

    /// Releases the locks that an aborted attempt holds in groups that its prepare may not have
    /// reached. A coordinator that aborts before the commit request arrives does not know them.
    fn roll_back_unprepared(&self, inner: &Inner) {
        for group in &self.participants {
            let part = &self.parts[group];
            if part.locked.is_some() && !part.has_answered.load(Ordering::Relaxed) {
                inner.router.post(*group, Operation::Rollback { txn: self.txn });
            }
        }
    }

    pub async fn prepare(&self, inner: &Inner, limits: Limits, group: GroupId) {
        let part = &self.parts[&group];
        let limits = limits.to_send(part.bytes());
        let (txn, age, coordinator) = (self.txn, self.age, self.coordinator.group);
        let (holds_locks, writes) = (part.locked.is_some(), part.to_writes());
        let handover = part.handover.clone();
        let prepare = Prepare { txn, age, holds_locks, coordinator, writes, handover };
        let mut operation = Operation::Prepare(prepare);
        // Resend a refused request. A participant reports its refusal to the coordinator only once
        // per request, and if that message is lost, the coordinator keeps its locks until the
        // transaction times out. The loop ends when the coordinator replies, because this future is
        // then dropped.
        loop {
            let answer =
                inner.router.call_within(group, operation.clone(), part.locked, limits).await;
            let has_answered = matches!(answer, Ok(_) | Err(Error::Aborted { .. }));
            part.has_answered.fetch_or(has_answered, Ordering::Relaxed);
            match answer {
                Err(error @ (Error::FailedPrecondition(_) | Error::DiskFull(_)))
                    if operation.writes().is_some_and(|writes| !writes.rows.is_empty()) =>
                {
                    let _ = self.refusal.set(error); // the disks are nearly full (Y19)
                    operation = Operation::Veto { txn, age, coordinator };
                    continue;
                }
                Err(Error::Moved { fragment: None }) => self.lost.store(true, Ordering::Relaxed),
                Err(Error::Aborted { .. } | Error::StaleBallot { .. } | Error::Moved { .. }) => {}
                _ => return,
            }
            inner.clock.sleep(REFUSED_PAUSE).await;
        }
    }

    pub async fn commit(&self, inner: &Inner, limits: Limits) -> Result<CommitReply, Error> {
        let Coordinator { group, known_until, .. } = self.coordinator;
        let part = &self.parts[&group];
        // Allow time to send every group's writes, because the coordinator replies only after all
        // participants have received theirs.
        let limits = limits.to_send(self.parts.values().map(Part::bytes).sum());
        let commit = Operation::Commit(Commit {
            txn: self.txn,
            age: self.age,
            holds_locks: part.locked.is_some(),
            writes: part.to_writes(),
            participants: self.participants.clone(),
            before: self.before,
            yields: self.yields,
            is_stamped: self.parts.values().any(|part| !part.stamps.is_empty()),
        });
        let limits = limits.until(known_until);
        let reply = inner.router.call_within(group, commit, part.locked, limits).await?;
        CommitReply::of(reply.body, self.yields).map_err(|of| unexpected(&of))
    }
}

/// Resolves a commit after its answer was lost (X9).
async fn resolve(
    inner: &Inner,
    limits: Limits,
    txn: TxnId,
    coordinator: Coordinator,
    cancels: bool,
    lost: Error,
) -> Result<Receipt, Error> {
    let Coordinator { group, known_until, .. } = coordinator;
    let limits = limits.until(known_until);
    for _ in 0..RESOLVE_ATTEMPTS {
        let resolve = Operation::Resolve { txn, cancels };
        let answer = inner.router.call_within(group, resolve, None, limits).await;
        match answer {
            Ok(reply) => match reply.body {
                ReplyBody::Outcome(Outcome::Committed(timestamp)) => {
                    return Ok(Receipt::plain(timestamp, group));
                }
                ReplyBody::Outcome(Outcome::Aborted) => {
                    return Err(Error::aborted("the commit was abandoned"));
                }
                other => {
                    return Err(Error::OutcomeUnknown { reason: unexpected(&other).to_string() });
                }
            },
            Err(Error::DeadlineExceeded(_) | Error::FailedPrecondition(_)) => {}
            Err(Error::ClockUnavailable { .. }) => inner.clock.sleep(TIMELESS_PAUSE).await,
            Err(error) => return Err(Error::OutcomeUnknown { reason: error.to_string() }),
        }
    }
    let late = inner.clock.now().is_ok_and(|now| now.latest() >= known_until);
    let reason = if late { NO_LONGER_KNOWN.into() } else { lost.to_string() };
    Err(Error::OutcomeUnknown { reason })
}

/// Implements a planted fault that resends an unanswered commit under a new transaction id.
async fn retry_under_new_ids(
    inner: &Arc<Inner>,
    request: &mut Attempt,
    limits: Limits,
) -> Result<CommitReply, Error> {
    let attempt = limits.at_most(Duration::from_millis(inner.config.attempt_ms));
    let mut answer = request.send(inner, attempt).await;
    for _ in 0..RESOLVE_ATTEMPTS {
        if !matches!(answer, Err(Error::DeadlineExceeded(_))) {
            break;
        }
        request.txn = inner.next_txn();
        request.parts.values_mut().for_each(|part| part.locked = None);
        answer = request.send(inner, attempt).await;
    }
    match answer {
        Ok(_) | Err(Error::Aborted { .. }) => answer,
        Err(error) => Err(Error::OutcomeUnknown { reason: error.to_string() }),
    }
}
