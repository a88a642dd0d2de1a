//! `STATEMENT_TIMEOUT`: a time limit for statements that read or write rows.
//!
//! When the timeout expires, the statement's future is dropped, which undoes its writes. A commit
//! in progress is never dropped, because it could still take effect. Instead, the statement cancels
//! the commit (X24) and reports its outcome.

use super::Session;
use super::rules::Rules;
use crate::execute::show;
use crate::execute::transaction::Transaction;
use crate::parser::session::duration_text;
use crate::parser::timeout::NAME;
use crate::postgres::Interrupt;
use crate::query::Params;
use crate::query::parsed::Parsed;
use crate::query::result::ResultSet;
use futures::FutureExt;
use futures::future::{BoxFuture, Either, Shared, select};
use parking_lot::Mutex;
use proto::Conflict;
use proto::request::Receipt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tables::Result;
use tables::{Error, ErrorKind, Value};
use txn::client::Client;
use txn::client::ReadWrite;

/// A future that resolves to an error when a statement is interrupted, or its timeout expires. The
/// timeout starts when it is first polled. The default never fires.
#[derive(Clone, Default)]
pub(crate) struct Timer {
    interrupt: Option<Arc<Interrupt>>,
    late: Option<Shared<BoxFuture<'static, Error>>>,
}

impl Timer {
    pub(crate) fn after(
        client: &Client,
        timeout: Option<Duration>,
        error: fn(Duration) -> Error,
    ) -> Timer {
        let late = timeout.map(|timeout| {
            let client = client.clone();
            let late = async move {
                client.pause(timeout).await;
                error(timeout)
            };
            late.boxed().shared()
        });
        Timer { interrupt: None, late }
    }

    pub(crate) fn or(self, interrupt: Arc<Interrupt>) -> Timer {
        Timer { interrupt: Some(interrupt), ..self }
    }
}

impl Future for Timer {
    type Output = Error;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Error> {
        match self.interrupt.as_ref().map(|interrupt| interrupt.poll(context.waker())) {
            Some(raised @ Poll::Ready(_)) => raised,
            _ => self.late.as_mut().map_or(Poll::Pending, |late| late.poll_unpin(context)),
        }
    }
}

impl Session {
    /// Runs `SHOW VARIABLE STATEMENT_TIMEOUT`.
    pub(super) fn show_timeout(&self) -> ResultSet {
        show::variable(NAME, self.timeout.map(duration_text).map_or(Value::Null, Value::from))
    }

    /// Runs a statement that reads or writes rows, unless `timer` fires first. The timer does not
    /// stop the rows of the result.
    pub(crate) async fn data_within(
        &mut self,
        timer: &Timer,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        if self.in_transaction() {
            within(timer, self.inside(parsed, params).boxed()).await
        } else if parsed.is_dml() || parsed.needs_locks() {
            self.change_alone(timer, parsed, params).await
        } else {
            within(timer, self.read_alone(parsed, params).boxed()).await
        }
    }

    async fn change_alone(
        &mut self,
        timer: &Timer,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        // The result is used only after the commit.
        let assumes = self.rules.may_assume_new_keys(parsed);
        let work = move |txn: Transaction| {
            if assumes {
                txn.txn.assume_new_keys();
            }
            async move { txn.run_to_end(parsed, params).await }.boxed()
        };
        let (mut result, receipt) = self.commit_within(timer, &work).await?;
        if result.command == crate::query::result::Command::Explain {
            result
                .append(crate::query::explain::commit_line(&receipt).map(|line| vec![line.into()]));
        }
        Ok(result.committed(receipt))
    }

    /// Returns the timer for one call. Without a timeout, it never fires.
    pub(super) fn timer(&self) -> Timer {
        Timer::after(&self.database.client, self.timeout, too_long)
    }

    /// Runs a change in its own transaction.
    pub(super) fn commit_within<'a, 'w, T: Send + 'static>(
        &'a mut self,
        timer: &'a Timer,
        work: &'a Attempt<'w, T>,
    ) -> BoxFuture<'a, Result<(T, Receipt)>> {
        Box::pin(async move {
            let (rules, committing) = (&*self.rules, &Mutex::new(None));
            let counts = &rules.advisory_counts();
            let begin = self.begin_at(rules.level_alone()).await?;
            let run = self.database.run_as(begin, None, |txn| {
                Box::pin(async move {
                    let attempt = txn.txn.clone();
                    rules.restore_advisory(counts).await;
                    let result = within(timer, work(txn)).await;
                    let result = result.map_err(|error| repeated_victim(error, rules));
                    *committing.lock() = result.is_ok().then_some(attempt);
                    result
                })
            });
            let (result, receipt) = match select(timer.clone(), Box::pin(run)).await {
                // The timeout has expired, but the commit may have begun, so wait for its outcome. If
                // the commit is aborted, the next attempt times out immediately.
                Either::Left((late, run)) => {
                    let Some(attempt) = committing.lock().take() else { return Err(late) };
                    cancelling(&attempt, run).await?
                }
                Either::Right((done, _)) => done?,
            };
            self.has_committed(receipt.clone());
            Ok((result, receipt))
        })
    }
}

/// A statement that is a transaction by itself runs again after a deadlock, unless that would return.
pub(crate) fn repeated_victim(error: Error, rules: &dyn Rules) -> Error {
    match error.conflict() {
        Some(Conflict::Deadlock { .. }) => {
            Conflict::Deadlock { aborts: !rules.has_advisory_lock() }.into()
        }
        _ => error,
    }
}

/// One attempt at a change. A generic closure would need a bound that names a lifetime, and under
/// such a bound the compiler keeps none of its proofs of `Send`.
pub(super) type Attempt<'w, T> = dyn Fn(Transaction) -> BoxFuture<'w, Result<T>> + Send + Sync + 'w;

/// Cancels a commit, and awaits its own report of the outcome.
pub(super) async fn cancelling<T>(
    attempt: &ReadWrite,
    commit: impl Future<Output = T> + Unpin,
) -> T {
    attempt.give_up_locks(); // before the commit, a deferred key may wait for a lock
    match select(Box::pin(attempt.cancel()), commit).await {
        Either::Left((_, commit)) => commit.await,
        Either::Right((outcome, _)) => outcome,
    }
}

fn too_long(timeout: Duration) -> Error {
    let message = format!("the statement took longer than {}", duration_text(timeout));
    Error::new(ErrorKind::DeadlineExceeded, message)
        .with_hint("it had no effect; SET STATEMENT_TIMEOUT changes the limit")
}

/// Awaits `work`, and drops it if `timer` fires first.
pub(crate) fn within<'w, T>(
    timer: &Timer,
    mut work: BoxFuture<'w, Result<T>>,
) -> impl Future<Output = Result<T>> + use<'w, T> {
    let mut timer = timer.clone();
    poll_fn(move |context| match timer.poll_unpin(context) {
        Poll::Ready(late) => Poll::Ready(Err(late)),
        Poll::Pending => work.as_mut().poll(context),
    })
}
