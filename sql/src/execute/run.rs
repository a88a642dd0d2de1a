//! Runs application closures as transactions.
//!
//! Each transaction has a `tracing` span, with one child span for each attempt:
//!
//! | span | fields |
//! |---|---|
//! | `transaction` | `tag`, `outcome`, `commit_timestamp` |
//! | `attempt` | `number` from 1, `outcome`, `commit_timestamp` |
//!
//! The outcome is `committed`, `aborted`, `failed`, or `dropped` if the program dropped the future.
//! An aborted attempt's span includes the pause before the next attempt. If the attempt was long or
//! large, the next one logs a warning with the target `retry`.

use super::database::Database;
use super::isolation::{IsolationRequest, Level};
use super::transaction::{ReadOnlyTransaction, Transaction};
use crate::system::attempts::Commit;
use parking_lot::Mutex;
use proto::request::Receipt;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use tables::{Error, ErrorKind, Result, timestamp_text};
use tracing::field::Empty;
use tracing::{Instrument, Span, info_span, warn};
use truetime::Timestamp;
use txn::client::{
    Begin, Client, LONG_BYTES, ReadWrite, Retryable, TimestampBound, TransactionOptions,
};

/// The target of the spans, which the filters of programs name.
const TARGET: &str = "sql::execute::run";

/// The upper limit for [`TransactionBuilder::max_commit_delay`], as in Cloud Spanner.
pub const COMMIT_DELAY_MAX: Duration = Duration::from_millis(500);
/// After an attempt of this length, the next one is logged.
const LONG_ATTEMPT: Duration = Duration::from_secs(2);

impl Database {
    /// Runs a read-write transaction and commits it, retrying if it is aborted.
    ///
    /// The closure is called once for each attempt and must not keep state from an earlier attempt.
    /// If it returns an error other than `Aborted`, the transaction is rolled back.
    ///
    /// # Errors
    /// Returns any error from the closure or the commit.
    pub async fn run<T, E, F, Fut>(&self, work: F) -> Result<(T, Receipt), E>
    where
        E: Retryable + From<Error>,
        F: FnMut(Transaction) -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        self.run_as(Begin::default(), None, work).await
    }

    /// Like [`run`](Self::run), but with an overall deadline or other limits. If the closure is
    /// still running at the deadline, its future is dropped.
    ///
    /// # Errors
    /// Returns any error from the closure or the commit, or `DeadlineExceeded` if the deadline
    /// passes.
    pub async fn run_with<T, E, F, Fut>(
        &self,
        options: TransactionOptions,
        work: F,
    ) -> Result<(T, Receipt), E>
    where
        E: Retryable + From<Error>,
        F: FnMut(Transaction) -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        self.transaction().with_options(options).run(work).await
    }

    /// Like [`run`](Self::run), but the closure can fail with any type that an [`Error`] converts
    /// to, such as `anyhow::Error`. If it fails after the transaction was aborted, it is called
    /// again, whatever its error says.
    ///
    /// # Errors
    /// Returns any error from the closure or the commit.
    pub async fn transact<T, E, F, Fut>(&self, work: F) -> Result<(T, Receipt), E>
    where
        E: From<Error>,
        F: FnMut(Transaction) -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        self.transaction().transact(work).await
    }

    /// Returns a builder for a transaction with custom options.
    pub fn transaction(&self) -> TransactionBuilder<'_> {
        let options = TransactionOptions::default();
        TransactionBuilder {
            database: self,
            options,
            tag: None,
            commit_delay: Duration::ZERO,
            level: Level::Serializable,
        }
    }
}

/// A builder that sets a transaction's options before it begins.
#[derive(Clone)]
#[must_use = "call `run` or `read_only`"]
pub struct TransactionBuilder<'d> {
    database: &'d Database,
    options: TransactionOptions,
    tag: Option<Arc<str>>,
    commit_delay: Duration,
    level: Level,
}

impl TransactionBuilder<'_> {
    /// Replaces the time-out and the number of retries.
    pub fn with_options(self, options: TransactionOptions) -> Self {
        TransactionBuilder { options, ..self }
    }

    /// Sets a tag. For a read-write transaction, the tag appears in
    /// `SPANNER_SYS.ACTIVE_TRANSACTIONS` and in `tracing` spans. For a read-only transaction, it
    /// appears with each query in `SPANNER_SYS.OLDEST_ACTIVE_QUERIES`.
    pub fn tag(mut self, tag: &str) -> Self {
        self.tag = Some(tag.into());
        self
    }

    /// Sets the time limit for the whole transaction, including retries.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.options.timeout = Some(timeout);
        self
    }

    /// Sets the maximum number of retries after `Aborted`.
    pub fn retries_max(mut self, retries: u32) -> Self {
        self.options.retries_max = Some(retries);
        self
    }

    /// Sets how long the commit may be delayed so that it can be batched with others, as in Cloud
    /// Spanner. Meridian never delays a commit for this purpose, so the value has no effect.
    /// [`run`](Self::run) rejects values above 500 ms.
    pub fn max_commit_delay(mut self, delay: Duration) -> Self {
        self.commit_delay = delay;
        self
    }

    /// Asks for the isolation level `REPEATABLE READ`. In a database with the option
    /// `snapshot_isolation`, queries then read one snapshot and take no locks. The transaction runs
    /// again if a row that it writes has changed since. Without the option, it stays serializable.
    pub fn repeatable_read(mut self) -> Self {
        self.level = Level::RepeatableRead;
        self
    }

    /// Begins a read-only transaction with a fixed timestamp, like [`Database::read_only`].
    ///
    /// # Errors
    /// `FutureTimestamp` or `SnapshotTooOld`, or `Unavailable` if a group does not respond.
    pub async fn snapshot(self, bound: TimestampBound) -> Result<ReadOnlyTransaction> {
        let transaction = self.database.begin_read_only_with(bound, self.options).await?;
        transaction.settle().await?;
        Ok(transaction.with_request_tag(self.tag.as_deref()))
    }

    /// Runs a read-write transaction, like [`Database::transact`].
    ///
    /// # Errors
    /// The same as for [`run`](Self::run).
    pub async fn transact<T, E, F, Fut>(self, mut work: F) -> Result<(T, Receipt), E>
    where
        E: From<Error>,
        F: FnMut(Transaction) -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        let attempt = move |txn: Transaction| {
            let working = work(txn.clone());
            async move {
                match working.await {
                    Ok(value) => Ok(value),
                    Err(error) => {
                        Err(Failure::Closure { error, is_aborted: txn.is_aborted().await })
                    }
                }
            }
        };
        self.run(attempt).await.map_err(|failure| match failure {
            Failure::Closure { error, .. } => error,
            Failure::Database(error) => error.into(),
        })
    }

    /// Runs a read-write transaction, like [`Database::run`].
    ///
    /// # Errors
    /// Returns any error from the closure or the commit, or `DeadlineExceeded` if the deadline
    /// passes. Returns `Limit` if [`max_commit_delay`](Self::max_commit_delay) is too long.
    pub async fn run<T, E, F, Fut>(self, work: F) -> Result<(T, Receipt), E>
    where
        E: Retryable + From<Error>,
        F: FnMut(Transaction) -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        let TransactionBuilder { database, options, tag, commit_delay, level } = self;
        if commit_delay > COMMIT_DELAY_MAX {
            let message =
                format!("max_commit_delay is {commit_delay:?}; the limit is {COMMIT_DELAY_MAX:?}");
            return Err(Error::new(ErrorKind::Limit, message).into());
        }
        let isolation = database.granted(IsolationRequest::Session(level)).await?;
        database.run_as(Begin { isolation, ..options.into() }, tag.as_deref(), work).await
    }
}

impl Database {
    /// Runs attempts of a transaction until one commits.
    pub(crate) async fn run_as<T, E, F, Fut>(
        &self,
        begin: Begin,
        tag: Option<&str>,
        work: F,
    ) -> Result<(T, Receipt), E>
    where
        E: Retryable + From<Error>,
        F: FnMut(Transaction) -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        let work = Mutex::new(work);
        let attempts = Attempts::new(tag);
        let attempt = |txn: ReadWrite| {
            let work = &work;
            let attempts = &attempts;
            let span = attempts.begin(&txn, &self.client);
            let attempt = async move {
                // Each attempt uses the current schema.
                let pin = self.enter().await?;
                let transaction = self.wrap(txn, pin);
                if let Some(tag) = tag {
                    transaction.set_tag(tag);
                }
                let working = (work.lock())(transaction.clone());
                let value = working.await?;
                if transaction.has_been_aborted() {
                    let message = "the transaction was aborted, and its closure ignored the error";
                    return Err(Error::new(ErrorKind::Aborted, message).into());
                }
                transaction.check_deferred(true).await?;
                transaction
                    .enter()
                    .await?
                    .bind_as(&transaction.txn, &transaction.active.author())
                    .await?;
                attempts.commit(&transaction);
                Ok::<T, E>(value)
            };
            attempt.instrument(span)
        };
        let run = self.client.run_as(begin, attempt);
        let done: Result<(T, Receipt), E> = run.instrument(attempts.span.clone()).await;
        match &done {
            Ok((_, receipt)) => attempts.end(Outcome::Committed(receipt.timestamp)),
            Err(error) if error.is_aborted() => attempts.end(Outcome::Aborted),
            Err(_) => attempts.end(Outcome::Failed),
        }
        done
    }
}

/// Why an attempt of [`TransactionBuilder::transact`] has failed.
enum Failure<E> {
    Closure { error: E, is_aborted: bool },
    Database(Error),
}

impl<E> From<proto::Error> for Failure<E> {
    fn from(error: proto::Error) -> Self {
        Failure::Database(error.into())
    }
}

impl<E> From<Error> for Failure<E> {
    fn from(error: Error) -> Self {
        Failure::Database(error)
    }
}

impl<E> Retryable for Failure<E> {
    fn is_aborted(&self) -> bool {
        match self {
            Failure::Closure { is_aborted, .. } => *is_aborted,
            Failure::Database(error) => error.is_aborted(),
        }
    }
}

/// How a transaction or attempt ended.
#[derive(Clone, Copy)]
enum Outcome {
    Committed(Timestamp),
    Aborted,
    Failed,
    Dropped,
}

/// Tracks a transaction's attempts, for its `tracing` spans and the `SPANNER_SYS` statistics.
struct Attempts {
    span: Span,
    last: Mutex<Last>,
}

/// The most recent attempt.
#[derive(Default)]
struct Last {
    number: u32,
    /// `None` before the first attempt and after the transaction ends.
    span: Option<Span>,
    began: Option<Timestamp>,
    /// The size of the writes, once the commit has begun.
    bytes: usize,
    /// The commit, once it has begun.
    commit: Option<Commit>,
}

impl Attempts {
    fn new(tag: Option<&str>) -> Attempts {
        let span = info_span!(target: TARGET, "transaction", tag, outcome = Empty, commit_timestamp = Empty);
        Attempts { span, last: Mutex::default() }
    }

    /// Marks the previous attempt, if any, as aborted. Then begins a new attempt and returns its
    /// span.
    fn begin(&self, txn: &ReadWrite, client: &Client) -> Span {
        let mut last = self.last.lock();
        last.end(Outcome::Aborted);
        last.number += 1;
        let now = match last.number {
            1 => Some(txn.age().start),
            _ => client.now().ok().map(|now| now.latest()),
        };
        let took = now.zip(last.began).map_or(Duration::ZERO, |(now, began)| now.since(began));
        if took >= LONG_ATTEMPT || last.bytes > LONG_BYTES {
            let why = txn.earlier_abort().map(|error| format!(": {error}")).unwrap_or_default();
            let (number, seconds) = (last.number, took.as_secs_f64());
            warn!(target: "retry", "attempt {number} of a transaction begins after {seconds:.1} s{why}");
        }
        last.began = now;
        last.bytes = 0;
        let span = info_span!(
            target: TARGET,
            parent: &self.span, "attempt", number = last.number,
            outcome = Empty, commit_timestamp = Empty
        );
        last.span = Some(span.clone());
        span
    }

    /// Records that the current attempt is starting to commit.
    fn commit(&self, transaction: &Transaction) {
        let bytes = transaction.txn.written_bytes();
        let mut last = self.last.lock();
        last.bytes = bytes;
        last.commit = Some(Commit::begin(transaction.active.clone(), bytes));
    }

    fn end(&self, outcome: Outcome) {
        self.last.lock().end(outcome);
        outcome.record(&self.span);
    }
}

impl Drop for Attempts {
    fn drop(&mut self) {
        if self.last.get_mut().span.is_some() {
            self.end(Outcome::Dropped);
        }
    }
}

impl Last {
    fn end(&mut self, outcome: Outcome) {
        if let Some(span) = self.span.take() {
            outcome.record(&span);
        }
        if let Some(commit) = self.commit.take()
            && !matches!(outcome, Outcome::Dropped)
        {
            commit.end(matches!(outcome, Outcome::Aborted));
        }
    }
}

impl Outcome {
    /// Records the outcome in the span's fields.
    fn record(self, span: &Span) {
        let name = match self {
            Outcome::Committed(_) => "committed",
            Outcome::Aborted => "aborted",
            Outcome::Failed => "failed",
            Outcome::Dropped => "dropped",
        };
        span.record("outcome", name);
        if let Outcome::Committed(at) = self
            && !span.is_disabled()
        {
            span.record("commit_timestamp", timestamp_text(at));
        }
    }
}
