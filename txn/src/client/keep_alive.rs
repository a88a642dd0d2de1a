//! Keep-alives, which let an idle open transaction keep its locks (X4).
//!
//! There is no background task, because the caller may have no runtime to run one. While a caller
//! waits for something else, it must also poll [`ReadWrite::keep_alive_every`]. [`Client::run`]
//! does this while its closure runs.
//!
//! [`Client::run`]: super::Client::run

use super::cache::Cache;
use super::options::{Limits, too_late};
use super::read_write::ReadWrite;
use futures::future::{self, BoxFuture, Either, try_join_all};
use proto::Error;
use proto::operation::Operation;
use std::future::Future;
use std::pin::pin;
use std::time::Duration;

/// The delay before rereading a clock that has no bound.
const CLOCK_PAUSE: Duration = Duration::from_secs(1);

impl ReadWrite {
    /// Tells every group where the transaction holds locks that the client is alive (X4). Call it
    /// every few seconds while the transaction is idle, or use
    /// [`keep_alive_every`](Self::keep_alive_every).
    ///
    /// # Errors
    /// Returns `Aborted` if a group has released the locks, and `DeadlineExceeded` if the
    /// transaction's deadline has passed.
    pub async fn keep_alive(&self) -> Result<(), Error> {
        self.keep_alive_within(self.shared.limits, false).await
    }

    /// Like [`keep_alive`](Self::keep_alive), but until the next request, any transaction that needs
    /// one of the locks aborts this one (X25).
    ///
    /// # Errors
    /// The same as for `keep_alive`.
    pub async fn mark_idle(&self) -> Result<(), Error> {
        self.keep_alive_within(self.shared.limits, true).await
    }

    async fn keep_alive_within(&self, limits: Limits, is_idle: bool) -> Result<(), Error> {
        let locked = self.open_state()?.participants.ballots();
        let router = &self.shared.inner.router;
        let txn = self.shared.txn;
        let answers = try_join_all(locked.into_iter().map(|(group, ballot)| {
            router.call_within(group, Operation::KeepAlive { txn, is_idle }, Some(ballot), limits)
        }));
        answers.await.map(drop).inspect_err(|_| self.forget_rows())
    }

    /// Makes the next reads ask the groups, which may no longer have the locks.
    fn forget_rows(&self) {
        self.shared.state.lock().cache = Cache::default();
    }

    /// Keeps the transaction alive until it ends, and returns why it ended: it lost its locks,
    /// reached its deadline, or was committed or rolled back by the client. Poll this future
    /// alongside the long-running work, and drop it to stop. Choose a period well below the
    /// servers' transaction time-out (10 s). A third of the time-out tolerates two lost messages.
    pub async fn keep_alive_every(&self, period: Duration) -> Error {
        let limits = self.shared.limits.at_most(period);
        loop {
            self.shared.inner.clock.sleep(period).await;
            match self.keep_alive_within(limits, false).await {
                Err(error @ (Error::Aborted { .. } | Error::FailedPrecondition(_))) => {
                    return error;
                }
                Err(error @ Error::DeadlineExceeded(_)) if self.is_late() => return error,
                Ok(_) | Err(_) => {} // retried after the next period
            }
        }
    }

    /// Whether the client has started to commit or roll back.
    pub fn has_ended(&self) -> bool {
        !self.phase().is_open()
    }

    /// Gives up the locks, as if an older transaction had taken them: the groups answer further
    /// requests with `Aborted`. Has no effect once the commit has begun.
    pub fn give_up_locks(&self) {
        let Ok(asked) = self.open_state().map(|state| state.participants.asked().clone()) else {
            return;
        };
        self.forget_rows();
        for group in asked {
            self.shared.inner.router.post(group, Operation::Rollback { txn: self.shared.txn });
        }
    }

    /// Awaits `work` while keeping the transaction alive. `work` runs to completion even if the
    /// transaction loses its locks, in which case the next read or the commit fails.
    pub async fn alive_while<T>(&self, work: impl Future<Output = T>) -> T {
        match future::select(pin!(work), self.keep_alive_while_open()).await {
            Either::Left((done, _)) => done,
            Either::Right((_, work)) => work.await,
        }
    }

    /// Keeps the transaction alive, and returns only at its deadline.
    pub(super) fn alive_until_late(&self) -> BoxFuture<'_, Error> {
        let alive = self.alive_while(future::pending());
        let Some(deadline) = self.deadline() else { return Box::pin(alive) };
        let clock = &self.shared.inner.clock;
        let late = async move {
            while !self.is_late() {
                let rest = clock.now().map_or(CLOCK_PAUSE, |now| deadline.since(now.latest()));
                clock.sleep(rest.max(Duration::from_micros(1))).await;
            }
            too_late(deadline)
        };
        Box::pin(async move { future::select(pin!(alive), pin!(late)).await.factor_first().0 })
    }

    /// [`keep_alive_every`](Self::keep_alive_every) with the usual period. It is not generic, so it
    /// compiles once.
    fn keep_alive_while_open(&self) -> BoxFuture<'_, Error> {
        let period = Duration::from_millis(self.shared.inner.config.keep_alive_ms);
        Box::pin(self.keep_alive_every(period))
    }

    /// Whether the transaction's own deadline has passed.
    pub(super) fn is_late(&self) -> bool {
        self.shared.inner.clock.now().is_ok_and(|now| self.shared.limits.is_over(now))
    }
}
