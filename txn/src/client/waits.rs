//! Waits for locks: those of non-preemptive transactions, and those with a time limit (G23, G25, G49).

use super::{Isolation, ReadWrite};
use futures::future::{BoxFuture, Either, join_all, pending, select};
use proto::locking::{Aim, Part};
use proto::operation::{Manner, Operation, Question};
use proto::{Conflict, Error, GroupId, TxnId};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;

/// After this time, a non-preemptive transaction's wait may be a deadlock.
const STALLED_AFTER: Duration = Duration::from_secs(1);

/// A table lock holds up many others, so it looks for a cycle this early.
const FIRST_LOOK: Duration = Duration::from_millis(20);

/// Finds the deadlocks that an attempt is in (G49).
pub trait Arbiter: Send + Sync {
    /// Is called with each attempt that has this arbiter, before its first request.
    fn admit(&self, attempt: TxnId);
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

/// How a transaction waits for locks. The default is wound-wait, without a time limit (X2).
#[derive(Clone, Default)]
pub struct Waiting {
    /// Whether it wounds younger holders. Any other manner needs a limit or an arbiter, unless a
    /// delay of a second is a good enough sign of a deadlock.
    pub manner: Manner,
    /// The limit for each wait, until [`ReadWrite::limit_waits`] changes it.
    pub limit: Option<Duration>,
    /// Ends its deadlocks. With an arbiter, the transaction sends no marks.
    pub arbiter: Option<Arc<dyn Arbiter>>,
}

/// The part of an attempt's [`Waiting`] that can change.
#[derive(Default)]
pub(super) struct Waits {
    manner: Manner,
    limit: Option<Duration>,
    /// Whether a request without a wait has made it non-preemptive in some group.
    has_tried: bool,
    /// Is `None` unless [`ReadWrite::time_for_locks`] was called.
    stopwatch: Option<Stopwatch>,
}

impl Waits {
    pub fn new(waiting: &Waiting, isolation: Isolation) -> Waits {
        let manner =
            if isolation.locks_writes_at_once() { Manner::NonPreemptive } else { waiting.manner };
        Waits { manner, limit: waiting.limit, ..Waits::default() }
    }

    /// Whether an older transaction may wait for this one, so that its own waits can close a cycle.
    fn may_be_spared(&self) -> bool {
        self.has_tried || self.manner == Manner::NonPreemptive
    }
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
        if let Some(watch) = &mut self.0.shared.state.lock().waits.stopwatch {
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
        let asked = shared.state.lock().participants.asked().clone();
        for group in asked {
            shared
                .inner
                .router
                .post(group, Operation::Stall { txn: shared.txn, is_stalled: false });
        }
    }
}

impl ReadWrite {
    /// Makes the attempt non-preemptive from now on. It must then hold all its locks before it commits.
    pub fn stop_preempting(&self) {
        self.shared.state.lock().waits.manner = Manner::NonPreemptive;
    }

    /// Whether an arbiter ends the attempt's deadlocks. It can then take locks in the order in which
    /// PostgreSQL does (G49).
    pub fn has_arbiter(&self) -> bool {
        self.shared.waiting.arbiter.is_some()
    }

    /// How long the attempt has waited for answers to its requests for locks, since the first call.
    pub fn time_for_locks(&self) -> Duration {
        self.shared.state.lock().waits.stopwatch.get_or_insert_default().total
    }

    /// Limits each later wait for a lock.
    pub fn limit_waits(&self, limit: Option<Duration>) {
        self.shared.state.lock().waits.limit = limit;
    }

    /// Returns a handle to the same transaction. Its reads fail if their locks are not free.
    #[must_use]
    pub fn without_waiting(self) -> ReadWrite {
        ReadWrite { may_wait: false, ..self }
    }

    pub(super) fn manner(&self) -> Manner {
        if self.may_wait { self.shared.state.lock().waits.manner } else { Manner::NoWait }
    }

    /// Awaits a call that takes locks in a group.
    pub(super) async fn await_locks<T>(
        &self,
        group: GroupId,
        call: impl Future<Output = Result<T, Error>> + Unpin,
    ) -> Result<T, Error> {
        let arbiter = &self.shared.waiting.arbiter;
        let (limit, is_spared, is_timed) = {
            let state = self.shared.state.lock();
            let limit = state.prefetched.limit(state.waits.limit);
            (limit, state.waits.may_be_spared(), state.waits.stopwatch.is_some())
        };
        let _timed = is_timed.then(|| Timed(self)).inspect(|timed| timed.change(1));
        if !self.may_wait {
            self.shared.state.lock().waits.has_tried = true;
            return call.await.map_err(|error| match error {
                Error::FailedPrecondition(_) => Conflict::Busy.into(),
                _ => error,
            });
        }
        if !is_spared && limit.is_none() && arbiter.is_none() {
            return call.await;
        }
        let mut marked = Marked(None);
        let watch = Box::pin(async {
            let stall = pin!(async {
                match arbiter {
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
                Verdict::Fail => {
                    // At SERIALIZABLE, the application has seen rows that only its locks keep as they were.
                    let aborts = !self.isolation().locks_writes_at_once();
                    if aborts {
                        self.give_up_locks();
                    }
                    return Conflict::Deadlock { aborts }.into();
                }
                Verdict::LetPass(passing) if is_table => return Conflict::InTheWay(passing).into(),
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
        self.shared.state.lock().prefetched.note_timeout();
        Conflict::Busy.into()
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
            let asked = self.shared.state.lock().participants.asked().clone();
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
            if answers.iter().any(|answer| answer.as_ref().is_err_and(Error::is_aborted)) {
                return Err(Conflict::Deadlock { aborts: true }.into());
            }
            Ok(())
        })
    }
}
