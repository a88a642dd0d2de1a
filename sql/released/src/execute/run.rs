//! Runs application closures as transactions.

use crate::execute::{Database, ReadOnlyTransaction, Transaction};
use futures::TryFutureExt;
use proto::request::Receipt;
use std::time::Duration;
use tables::convert::{Release, wraps};
use tables::{Error, Result, SqlError};
use txn::client::{Retryable, TimestampBound, TransactionOptions};

impl Database {
    /// Runs a read-write transaction and commits it, retrying if it is aborted.
    ///
    /// The closure is called once for each attempt and must not keep state from an earlier attempt.
    /// If it returns an error other than `Aborted`, the transaction is rolled back.
    ///
    /// Its successor is [`transact`](Self::transact).
    ///
    /// # Errors
    /// Returns any error from the closure or the commit.
    pub async fn run<T, E, F, Fut>(&self, work: F) -> Result<(T, Receipt), E>
    where
        E: Retryable + From<SqlError>,
        F: FnMut(Transaction) -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        self.transaction().run(work).await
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
        E: Retryable + From<SqlError>,
        F: FnMut(Transaction) -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        TransactionBuilder(self.live().transaction().with_options(options)).run(work).await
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
        self.live().transaction().release()
    }
}

/// A builder that sets a transaction's options before it begins.
#[derive(Clone)]
#[must_use = "call `transact` or `snapshot`"]
pub struct TransactionBuilder<'d>(live::TransactionBuilder<'d>);

wraps!(TransactionBuilder<'d> => live::TransactionBuilder<'d>);

impl TransactionBuilder<'_> {
    /// Sets a tag. For a read-write transaction, the tag appears in
    /// `SPANNER_SYS.ACTIVE_TRANSACTIONS` and in `tracing` spans. For a read-only transaction, it
    /// appears with each query in `SPANNER_SYS.OLDEST_ACTIVE_QUERIES`.
    pub fn tag(self, tag: &str) -> Self {
        self.0.tag(tag).release()
    }

    /// Sets the time limit for the whole transaction, including retries.
    pub fn timeout(self, timeout: Duration) -> Self {
        self.0.timeout(timeout).release()
    }

    /// Sets the maximum number of retries after `Aborted`.
    pub fn retries_max(self, retries: u32) -> Self {
        self.0.retries_max(retries).release()
    }

    /// Sets how long the commit may be delayed so that it can be batched with others, as in Cloud
    /// Spanner. Meridian never delays a commit for this purpose, so the value has no effect.
    /// [`run`](Self::run) rejects values above 500 ms.
    pub fn max_commit_delay(self, delay: Duration) -> Self {
        self.0.max_commit_delay(delay).release()
    }

    /// Asks for the isolation level `REPEATABLE READ`. In a database with the option
    /// `snapshot_isolation`, queries then read one snapshot and take no locks. The transaction runs
    /// again if a row that it writes has changed since. Without the option, it stays serializable.
    pub fn repeatable_read(self) -> Self {
        self.0.repeatable_read().release()
    }

    /// Begins a read-only transaction with these options. It sees all tables at one timestamp.
    ///
    /// # Errors
    /// `FutureTimestamp` or `SnapshotTooOld`, or `Unavailable` if a group does not respond.
    pub async fn snapshot(
        self,
        bound: TimestampBound,
    ) -> std::result::Result<ReadOnlyTransaction, Error> {
        self.0.read_only(bound).await.release()
    }

    /// Like its successor [`snapshot`](Self::snapshot), with the older type of error.
    ///
    /// # Errors
    /// `FutureTimestamp` or `SnapshotTooOld`, or `Unavailable` if a group does not respond.
    pub async fn read_only(self, bound: TimestampBound) -> Result<ReadOnlyTransaction> {
        self.0.read_only(bound).await.release()
    }

    /// Runs a read-write transaction, like [`Database::transact`].
    ///
    /// # Errors
    /// The same as for [`run`](Self::run).
    pub async fn transact<T, E, F, Fut>(self, work: F) -> Result<(T, Receipt), E>
    where
        E: From<Error>,
        F: FnMut(Transaction) -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        let mut work = work;
        self.0.transact(move |transaction| work(transaction.release())).await
    }

    /// Runs a read-write transaction, like [`Database::run`].
    ///
    /// # Errors
    /// Returns any error from the closure or the commit, or `DeadlineExceeded` if the deadline
    /// passes. Returns `Limit` if [`max_commit_delay`](Self::max_commit_delay) is too long.
    pub async fn run<T, E, F, Fut>(self, work: F) -> Result<(T, Receipt), E>
    where
        E: Retryable + From<SqlError>,
        F: FnMut(Transaction) -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        let mut work = work;
        let attempt =
            move |transaction: live::Transaction| work(transaction.release()).map_err(Failure);
        self.0.run(attempt).await.map_err(|failure| failure.0)
    }
}

/// A program's error, which can be made from a live one.
struct Failure<E>(E);

impl<E: From<SqlError>> From<Error> for Failure<E> {
    fn from(error: Error) -> Self {
        Failure(SqlError::from(error).into())
    }
}

impl<E: From<proto::Error>> From<proto::Error> for Failure<E> {
    fn from(error: proto::Error) -> Self {
        Failure(error.into())
    }
}

impl<E: Retryable> Retryable for Failure<E> {
    fn is_aborted(&self) -> bool {
        self.0.is_aborted()
    }
}
