//! Waits for locks: those of patient transactions, and those with a time limit (G23, G25).

use super::ReadWrite;
use futures::future::BoxFuture;
use futures::future::{Either, join_all, pending, select};
use proto::operation::{Manner, Operation, Question};
use proto::{Error, GroupId};
use std::pin::pin;
use std::time::Duration;

/// After this time, a patient transaction's wait may be a deadlock.
const STALLED_AFTER: Duration = Duration::from_secs(1);

/// The cause of an error that another transaction has brought about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conflict {
    /// A row has changed since the statement's snapshot. The statement can run again (G22).
    Outdated,
    /// A lock was not free in time. The transaction keeps its other locks.
    Busy,
    /// The transaction was wounded while it was stalled.
    Deadlock,
}

/// How an attempt waits.
#[derive(Default)]
pub(super) struct Patience {
    manner: Manner,
    limit: Option<Duration>,
    /// Whether a request without a wait has made it patient in some group.
    has_tried: bool,
    pub conflict: Option<Conflict>,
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

#[doc(hidden)]
impl ReadWrite {
    /// Makes the attempt patient. It must then hold all its locks before it commits.
    pub fn be_patient(&self) {
        self.shared.state.lock().patience.manner = Manner::Patient;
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
        self.shared.state.lock().patience.conflict = Some(conflict);
        error
    }

    /// Awaits a call that takes locks in a group.
    pub(super) async fn await_locks<T>(
        &self,
        group: GroupId,
        call: impl Future<Output = Result<T, Error>> + Unpin,
    ) -> Result<T, Error> {
        let Patience { manner, limit, has_tried, .. } = self.shared.state.lock().patience;
        let is_spared = has_tried || manner != Manner::Wounding;
        if !self.may_wait {
            self.shared.state.lock().patience.has_tried = true;
            return call.await.map_err(|error| match error {
                Error::FailedPrecondition(_) => self.met(Conflict::Busy, error),
                _ => error,
            });
        }
        if !is_spared && limit.is_none() {
            return call.await;
        }
        let mut marked = Marked(None);
        let watch = Box::pin(async {
            let stall = pin!(async {
                if is_spared { self.stall(group, &mut marked).await } else { pending().await }
            });
            select(stall, pin!(self.time_out(group, limit))).await.factor_first().0
        });
        let answer = match select(call, watch).await {
            Either::Left((answer, _)) => answer,
            Either::Right((error, _)) => return Err(error),
        };
        if marked.0.take().is_some() {
            Box::pin(self.mark(false)).await?;
        }
        answer
    }

    /// Marks the attempt for as long as it waits. Returns if it is wounded.
    async fn stall<'t>(&'t self, group: GroupId, marked: &mut Marked<'t>) -> Error {
        loop {
            self.still_waiting(group, STALLED_AFTER).await;
            marked.0 = Some(self);
            if let Err(error) = self.mark(true).await {
                return error;
            }
        }
    }

    async fn time_out(&self, group: GroupId, limit: Option<Duration>) -> Error {
        let Some(limit) = limit else { return pending().await };
        self.still_waiting(group, limit).await;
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
    fn mark(&self, is_stalled: bool) -> BoxFuture<'_, Result<(), Error>> {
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
