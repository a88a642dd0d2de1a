//! Waits for locks: those of patient transactions, and those with a time limit (G23, G25, G49).

use super::ReadWrite;
use futures::future::BoxFuture;
use futures::future::{Either, join_all, pending, select};
use proto::locking::{Aim, Part};
use proto::operation::{Manner, Operation, Question};
use proto::{Error, GroupId, TxnId};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;

/// After this time, a patient transaction's wait may be a deadlock.
const STALLED_AFTER: Duration = Duration::from_secs(1);

/// A table lock holds up many others, so it looks for a cycle this early.
const FIRST_LOOK: Duration = Duration::from_millis(20);

/// Finds the deadlocks that an attempt is in (G49).
pub trait Arbiter: Send + Sync {
    /// The time of waiting between two calls of `judge`.
    fn period(&self) -> Duration;
    /// Looks at all waits. Only an attempt that `may_fail` gets [`Verdict::Fail`].
    fn judge(&self, may_fail: bool) -> BoxFuture<'_, Verdict>;
}

/// What an attempt that waits must do.
#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Nothing.
    Wait,
    /// It ends a deadlock, by failing.
    Fail,
    /// It ends a cycle, by letting these waiters pass.
    LetPass(Vec<TxnId>),
}

/// The cause of an error that another transaction has brought about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conflict {
    /// A row has changed since the statement's snapshot. The statement can run again (G22).
    Outdated,
    /// A lock was not free in time. The transaction keeps its other locks.
    Busy,
    /// The wait was a part of a deadlock. After an error other than `Aborted`, the transaction keeps
    /// its other locks.
    Deadlock,
    /// A table lock must let others pass.
    InTheWay,
}

/// How an attempt waits.
#[derive(Default)]
pub(super) struct Patience {
    manner: Manner,
    limit: Option<Duration>,
    /// Whether a request without a wait has made it patient in some group.
    has_tried: bool,
    pub conflict: Option<Conflict>,
    /// With one, the attempt sends no marks.
    arbiter: Option<Arc<dyn Arbiter>>,
    /// See [`Conflict::InTheWay`].
    pub passing: Vec<TxnId>,
    /// Is `None` unless [`ReadWrite::time_for_locks`] was called.
    stopwatch: Option<Stopwatch>,
}

/// Measures the time during which some request for locks is open.
#[derive(Default)]
struct Stopwatch {
    open: usize,
    since: Timestamp,
    total: Duration,
}

/// Counts as an open request until it is dropped.
struct Timed<'t>(&'t ReadWrite);

impl Timed<'_> {
    fn change(&self, by: isize) {
        let now = self.0.shared.inner.clock.now().map(|now| now.latest());
        if let Some(watch) = &mut self.0.shared.state.lock().patience.stopwatch {
            let now = now.unwrap_or(watch.since);
            watch.total += if watch.open > 0 { now.since(watch.since) } else { Duration::ZERO };
            (watch.open, watch.since) = (watch.open.saturating_add_signed(by), now);
        }
    }
}

impl Drop for Timed<'_> {
    fn drop(&mut self) {
        self.change(-1);
    }
}

/// Removes the mark of a wait that is given up.
struct Marked<'t>(Option<&'t ReadWrite>);

impl Drop for Marked<'_> {
    fn drop(&mut self) {
        let Some(ReadWrite { shared, .. }) = self.0 else { return };
        let asked = shared.state.lock().asked.clone();
        for group in asked {
            shared
                .inner
                .router
                .post(group, Operation::Stall { txn: shared.txn, is_stalled: false });
        }
    }
}

impl ReadWrite {
    /// Makes the attempt patient. It must then hold all its locks before it commits.
    pub fn be_patient(&self) {
        self.shared.state.lock().patience.manner = Manner::Patient;
    }

    /// Makes the attempt wait for younger ones that are patient. Its waits need a limit or an arbiter.
    pub fn be_sparing(&self) {
        let patience = &mut self.shared.state.lock().patience;
        if patience.manner == Manner::Wounding {
            patience.manner = Manner::Sparing;
        }
    }

    /// Lets an arbiter end the attempt's deadlocks.
    pub fn set_arbiter(&self, arbiter: Arc<dyn Arbiter>) {
        self.shared.state.lock().patience.arbiter = Some(arbiter);
    }

    /// Whether the attempt has an arbiter, as only those of the PostgreSQL port do.
    pub fn is_of_port(&self) -> bool {
        self.shared.state.lock().patience.arbiter.is_some()
    }

    /// How long the attempt has waited for answers to its requests for locks, since the first call.
    pub fn time_for_locks(&self) -> Duration {
        self.shared.state.lock().patience.stopwatch.get_or_insert_default().total
    }

    /// Limits each later wait for a lock.
    pub fn limit_waits(&self, limit: Option<Duration>) {
        self.shared.state.lock().patience.limit = limit;
    }

    /// Returns a handle to the same transaction. Its reads fail if their locks are not free.
    #[must_use]
    pub fn without_waiting(self) -> ReadWrite {
        ReadWrite { may_wait: false, ..self }
    }

    /// Returns whether this conflict has caused the last error, and forgets it.
    pub fn has_met(&self, conflict: Conflict) -> bool {
        self.shared.state.lock().patience.conflict.take_if(|met| *met == conflict).is_some()
    }

    pub(super) fn manner(&self) -> Manner {
        if self.may_wait { self.shared.state.lock().patience.manner } else { Manner::NoWait }
    }

    fn met(&self, conflict: Conflict, error: Error) -> Error {
        let met = &mut self.shared.state.lock().patience.conflict;
        // Another request of the statement may have found that it must run again (K12).
        if (*met, conflict) != (Some(Conflict::Outdated), Conflict::Busy) {
            *met = Some(conflict);
        }
        error
    }

    /// Awaits a call that takes locks in a group.
    pub(super) async fn await_locks<T>(
        &self,
        group: GroupId,
        call: impl Future<Output = Result<T, Error>> + Unpin,
    ) -> Result<T, Error> {
        let (limit, is_spared, arbiter, is_timed) = {
            let state = self.shared.state.lock();
            let Patience { manner, limit, has_tried, arbiter, stopwatch, .. } = &state.patience;
            let limit = state.early_locks.limit(*limit);
            (limit, *has_tried || *manner == Manner::Patient, arbiter.clone(), stopwatch.is_some())
        };
        let _timed = is_timed.then(|| Timed(self)).inspect(|timed| timed.change(1));
        if !self.may_wait {
            self.shared.state.lock().patience.has_tried = true;
            return call.await.map_err(|error| match error {
                Error::FailedPrecondition(_) => self.met(Conflict::Busy, error),
                _ => error,
            });
        }
        if !is_spared && limit.is_none() && arbiter.is_none() {
            return call.await;
        }
        let mut marked = Marked(None);
        let watch = Box::pin(async {
            let stall = pin!(async {
                match &arbiter {
                    Some(arbiter) => self.consult(group, &**arbiter).await,
                    None if is_spared => self.stall(group, &mut marked).await,
                    None => pending().await,
                }
            });
            select(stall, pin!(self.time_out(group, limit))).await.factor_first().0
        });
        let answer = match select(call, watch).await {
            Either::Left((answer, _)) => answer,
            Either::Right((error, _)) => return Err(error),
        };
        if marked.0.take().is_some() {
            Box::pin(self.set_mark(false)).await?;
        }
        answer
    }

    /// Asks the arbiter for as long as the attempt waits. Returns if the wait must end.
    async fn consult(&self, group: GroupId, arbiter: &dyn Arbiter) -> Error {
        let (period, is_table) = (arbiter.period(), self.aim.0 == Aim::Table);
        let (mut pause, mut waited) =
            (if is_table { FIRST_LOOK.min(period) } else { period }, Duration::ZERO);
        loop {
            self.still_waiting(group, pause).await;
            waited = waited.saturating_add(pause);
            pause = if waited < period { (pause * 2).min(period - waited) } else { period };
            match arbiter.judge(waited >= period).await {
                Verdict::Wait => {}
                // The application has seen rows that only its locks keep as they were.
                Verdict::Fail if !self.is_eager() => {
                    self.give_up_locks();
                    return self.met(Conflict::Deadlock, Error::aborted("deadlock detected"));
                }
                Verdict::Fail => {
                    return self.met(
                        Conflict::Deadlock,
                        Error::DeadlineExceeded("deadlock detected".into()),
                    );
                }
                Verdict::LetPass(passing) if is_table => {
                    self.shared.state.lock().patience.passing = passing;
                    return self.met(
                        Conflict::InTheWay,
                        Error::DeadlineExceeded("others must pass".into()),
                    );
                }
                Verdict::LetPass(passing) => {
                    let part = Part::Yielded(passing);
                    if let Err(error) = self.send_release(vec![group], 0, 0, &part).await {
                        return error;
                    }
                }
            }
        }
    }

    /// Marks the attempt for as long as it waits. Returns if it is wounded.
    async fn stall<'t>(&'t self, group: GroupId, marked: &mut Marked<'t>) -> Error {
        loop {
            self.still_waiting(group, STALLED_AFTER).await;
            marked.0 = Some(self);
            if let Err(error) = self.set_mark(true).await {
                return error;
            }
        }
    }

    async fn time_out(&self, group: GroupId, limit: Option<Duration>) -> Error {
        let Some(limit) = limit else { return pending().await };
        self.still_waiting(group, limit).await;
        self.shared.state.lock().early_locks.has_waited = true;
        self.met(Conflict::Busy, Error::DeadlineExceeded("the lock was not free in time".into()))
    }

    /// Completes when the leader confirms a wait after `period`. A slow answer does not count.
    fn still_waiting(&self, group: GroupId, period: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let (inner, limits) = (&self.shared.inner, self.shared.limits.at_most(STALLED_AFTER));
            loop {
                inner.clock.sleep(period).await;
                let question = Operation::Ask(Question::Waits(self.id()));
                if inner.router.call_within(group, question, None, limits).await.is_ok() {
                    return;
                }
            }
        })
    }

    /// A lost mark is sent again. One that stays can only cause an abort.
    fn set_mark(&self, is_stalled: bool) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let asked = self.shared.state.lock().asked.clone();
            let (txn, limits) = (self.id(), self.shared.limits.at_most(STALLED_AFTER));
            let mark = |group| {
                self.shared.inner.router.call_within(
                    group,
                    Operation::Stall { txn, is_stalled },
                    None,
                    limits,
                )
            };
            let answers = join_all(asked.into_iter().map(mark)).await;
            let wound = answers.into_iter().filter_map(Result::err).find(Error::is_aborted);
            wound.map_or(Ok(()), |error| Err(self.met(Conflict::Deadlock, error)))
        })
    }
}
