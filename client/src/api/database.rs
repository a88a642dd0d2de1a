//! Snapshots, manual transactions and embedded migrations.

use super::sealed::Sealed;
use crate::queries::Executor;
use crate::target::Target;
use crate::{CommitReceipt, Database, Error, Mutation, Pending, Queries, Writes, migrations};
use crate::{ReadOnlyTransaction, TimestampBound, Transaction};
use futures::future::BoxFuture;
use std::ops::Deref;

/// The calls that only a [`Database`] has.
pub trait DatabaseCalls: Sealed {
    /// Begins a read-only transaction. It sees all tables at one timestamp, and takes no locks.
    fn snapshot(&self, bound: TimestampBound) -> Pending<'_, ReadOnlyTransaction>;

    /// Begins a read-write transaction that the program ends. Prefer [`Database::transact`], which
    /// retries after an abort.
    fn begin(&self) -> Pending<'_, ManualTransaction>;

    /// Commits each group of mutations on its own, one after another. Returns a result for each.
    fn mutate_groups(
        &self,
        groups: Vec<Vec<Mutation>>,
    ) -> BoxFuture<'_, Vec<Result<CommitReceipt, Error>>>;

    /// Like [`migrate`](crate::Scripts::migrate), with the name and the text of each file.
    /// [`include_migrations!`](super::include_migrations) makes this list from a folder.
    fn migrate_embedded(&self, files: &[(&str, &str)]) -> Pending<'_, Vec<String>>;
}

impl DatabaseCalls for Database {
    fn snapshot(&self, bound: TimestampBound) -> Pending<'_, ReadOnlyTransaction> {
        Box::pin(self.read_only(bound))
    }

    fn begin(&self) -> Pending<'_, ManualTransaction> {
        Box::pin(async move { Ok(ManualTransaction::new(self.begin_transaction(None).await?)) })
    }

    fn mutate_groups(
        &self,
        groups: Vec<Vec<Mutation>>,
    ) -> BoxFuture<'_, Vec<Result<CommitReceipt, Error>>> {
        Box::pin(self.batch_write(groups))
    }

    fn migrate_embedded(&self, files: &[(&str, &str)]) -> Pending<'_, Vec<String>> {
        let migrations = migrations::embedded(files);
        Box::pin(async move { migrations::apply(self, migrations?).await })
    }
}

/// A [`Transaction`] from [`begin`](DatabaseCalls::begin). It keeps its locks while it is idle.
/// Dropping it and its streams rolls it back.
#[must_use = "call `commit`"]
pub struct ManualTransaction {
    transaction: Transaction,
    _keep_alive: Box<dyn Send + Sync>,
}

impl ManualTransaction {
    /// Commits the transaction.
    ///
    /// # Errors
    /// After `Aborted`, nothing was written: run the whole transaction again. After
    /// `OutcomeUnknown`, all writes took effect or none did.
    pub fn commit(self) -> Pending<'static, CommitReceipt> {
        Box::pin(async move { self.commit_unless_aborted().await })
    }

    /// Discards the writes, and releases the locks.
    pub async fn rollback(self) {
        self.transaction.rollback().await;
    }

    pub(crate) fn new(transaction: Transaction) -> ManualTransaction {
        ManualTransaction { _keep_alive: transaction.keep_alive(), transaction }
    }
}

impl Deref for ManualTransaction {
    type Target = Transaction;

    fn deref(&self) -> &Transaction {
        &self.transaction
    }
}

impl Executor for ManualTransaction {
    fn call_target(this: &Self) -> Target<'_> {
        Target::ReadWrite(this)
    }
}

impl Queries for ManualTransaction {}
impl Writes for ManualTransaction {}
