//! Read-write and read-only transactions.

use crate::execute::{Params, Prepared, ResultSet};
use futures::TryFutureExt;
use futures::future::BoxFuture;
use proto::request::{Age, LockMode, Receipt};
use std::ops::RangeBounds;
use std::sync::Arc;
use tables::catalog::{Access, Catalog, Statements, Table};
use tables::convert::{FromLive, Release, ToLive};
use tables::lease::Catalogs;
use tables::read::{Span, TableRows};
use tables::write::Mutation;
use tables::{Error, Result, Row, SqlError, Value};
use truetime::Timestamp;
use txn::client::ReadWrite;

/// A read-write transaction, from [`Database::run`](super::Database::run) or
/// [`crate::Database::begin_transaction`](super::Database::begin_transaction). Clones refer to the same
/// transaction.
#[derive(Clone)]
pub struct Transaction {
    live: live::Transaction,
    catalogs: Catalogs,
}

impl FromLive<live::Transaction> for Transaction {
    fn from_live(live: live::Transaction) -> Transaction {
        Transaction { live, catalogs: Catalogs::default() }
    }
}

/// A read-only transaction. All its reads use the same timestamp and take no locks.
#[derive(Clone)]
pub struct ReadOnlyTransaction {
    live: live::ReadOnlyTransaction,
    catalogs: Catalogs,
}

impl FromLive<live::ReadOnlyTransaction> for ReadOnlyTransaction {
    fn from_live(live: live::ReadOnlyTransaction) -> ReadOnlyTransaction {
        ReadOnlyTransaction { live, catalogs: Catalogs::default() }
    }
}

impl Transaction {
    /// Runs an `INSERT`, `UPDATE` or `DELETE` and returns the number of affected rows. A statement
    /// that fails changes nothing.
    ///
    /// Its successor is `exec` in `client::api`.
    ///
    /// # Errors
    /// Returns the statement's error. If it is `Aborted`, propagate it out of the closure.
    pub fn execute<'a>(&'a self, sql: &'a str, params: &'a Params) -> BoxFuture<'a, Result<u64>> {
        Box::pin(async move { Ok(self.live.execute(sql, &params.to_live()).await?) })
    }

    /// Runs a `SELECT`, which sees the transaction's earlier writes. Later writes do not change its
    /// rows.
    ///
    /// Its successor is `query_stream` in `client::api`.
    ///
    /// # Errors
    /// Returns the query's error. If it is `Aborted`, propagate it out of the closure.
    pub fn query<'a>(
        &'a self,
        sql: &'a str,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move { self.live.query(sql, &params.to_live()).await.release() })
    }

    /// Runs a prepared query or DML statement. If it fails, its writes are undone.
    ///
    /// # Errors
    /// A value does not have its declared type, or the statement fails.
    pub fn run<'a>(
        &'a self,
        statement: &'a Prepared,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet, Error>> {
        Box::pin(async move { self.live.run(statement.live(), &params.to_live()).await.release() })
    }

    /// Runs a `SELECT`, `INSERT`, `UPDATE` or `DELETE`. If a DML statement fails, its writes are
    /// undone and the transaction continues. Later statements do not change the rows of the
    /// result.
    ///
    /// # Errors
    /// Returns the statement's error. `Aborted` ends the transaction.
    pub fn run_statement<'a>(
        &'a self,
        sql: &'a str,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move { self.live.run_statement(sql, &params.to_live()).await.release() })
    }

    /// Runs a `SELECT` like [`query`](Self::query). The result has a
    /// [`profile`](ResultSet::profile).
    ///
    /// # Errors
    /// Returns the query's error.
    pub fn profile<'a>(
        &'a self,
        sql: &'a str,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move { self.live.profile(sql, &params.to_live()).await.release() })
    }

    /// Reads all columns of the row with this primary key, under a shared lock.
    ///
    /// # Errors
    /// `UnknownTable`, `Type` or `Aborted`. Propagate `Aborted` out of the closure.
    pub fn read<'a>(
        &'a self,
        table: &'a str,
        key: &'a [Value],
    ) -> BoxFuture<'a, Result<Option<Row>>> {
        Box::pin(self.try_read(table, key).err_into())
    }

    /// Like [`read`](Self::read), but an error has its code and its subject.
    pub fn try_read<'a>(
        &'a self,
        table: &'a str,
        key: &'a [Value],
    ) -> BoxFuture<'a, Result<Option<Row>, Error>> {
        Box::pin(async move { Ok(without_nanos(self.live.read(table, &key.to_live()).await?)) })
    }

    /// The schema that the transaction uses. It does not include root tables that other clients
    /// created after the schema was read, although statements can still use those tables.
    pub fn catalog(&self) -> &Arc<Catalog> {
        self.catalogs.of(self.live.catalog())
    }

    /// Reads the complete rows with the given primary keys, under exclusive locks. Use this when
    /// the transaction is about to write those rows.
    ///
    /// # Errors
    /// `UnknownTable`, `Type` or `Aborted`. Propagate `Aborted` out of the closure.
    pub fn read_to_change<'a>(
        &'a self,
        table: &'a str,
        keys: &'a [&'a [Value]],
    ) -> BoxFuture<'a, Result<Vec<Option<Row>>>> {
        Box::pin(self.try_read_to_change(table, keys).err_into())
    }

    /// Like [`read_to_change`](Self::read_to_change), but an error has its code and its subject.
    pub fn try_read_to_change<'a>(
        &'a self,
        table: &'a str,
        keys: &'a [&'a [Value]],
    ) -> BoxFuture<'a, Result<Vec<Option<Row>>, Error>> {
        Box::pin(async move {
            let keys = keys.to_live();
            let keys = Vec::from_iter(keys.iter().map(Vec::as_slice));
            Ok(self
                .live
                .read_to_change(table, &keys)
                .await?
                .into_iter()
                .map(without_nanos)
                .collect())
        })
    }

    /// Buffers a mutation, with the same checks as the equivalent `INSERT`, `UPDATE` or `DELETE`.
    ///
    /// # Errors
    /// Fails with the same errors as the equivalent statement.
    pub async fn buffer(&self, mutation: Mutation) -> Result<(), SqlError> {
        Ok(self.live.buffer(mutation.to_live()).await?)
    }

    /// Buffers mutations in order. Consecutive mutations of the same kind are checked together.
    ///
    /// # Errors
    /// Fails with the same errors as the equivalent statements. On error, nothing is buffered.
    pub fn buffer_all<'a>(&'a self, mutations: &'a [Mutation]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move { Ok(self.live.buffer_all(&mutations.to_live()).await?) })
    }

    /// Like [`buffer_all`](Self::buffer_all), but an error has its code and its subject.
    pub fn try_buffer_all<'a>(
        &'a self,
        mutations: &'a [Mutation],
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { self.live.buffer_all(&mutations.to_live()).await })
    }

    /// Deletes the rows in a primary key range, and returns how many were deleted. Interleaved rows
    /// and foreign keys are handled as in `DELETE`.
    ///
    /// A bound may be a key prefix, in which case it covers all keys that begin with those values.
    /// The range is in key order, so for a `DESC` column it starts at the larger value.
    ///
    /// # Errors
    /// Fails with `Type` if a bound does not match the key, or with any error that `DELETE` can
    /// return. On error, no rows are deleted.
    pub fn delete_range<'a>(
        &'a self,
        table: &'a str,
        keys: impl RangeBounds<Vec<Value>>,
    ) -> BoxFuture<'a, Result<u64>> {
        let range =
            (keys.start_bound().map(ToLive::to_live), keys.end_bound().map(ToLive::to_live));
        Box::pin(self.live.delete_range(table, range).err_into())
    }

    /// Deletes the rows whose primary keys begin with the given values, and returns how many were
    /// deleted. An empty prefix deletes every row in the table.
    ///
    /// # Errors
    /// The same as for [`delete_range`](Self::delete_range).
    pub fn delete_prefix<'a>(
        &'a self,
        table: &'a str,
        prefix: &[Value],
    ) -> BoxFuture<'a, Result<u64>> {
        let prefix = prefix.to_vec();
        self.delete_range(table, prefix.clone()..=prefix)
    }

    /// Locks a span, and returns the mutations that delete its rows. The caller buffers them, so
    /// that it can check constraints for these and other mutations together.
    ///
    /// # Errors
    /// Fails if a key has the wrong number of values, or with `PermissionDenied` or `Aborted`.
    pub fn deletions<'a>(
        &'a self,
        table: &'a Arc<Table>,
        span: Span,
    ) -> BoxFuture<'a, Result<Vec<Mutation>>> {
        Box::pin(async move { self.live.deletions(table.live(), span.to_live()).await.release() })
    }

    /// Looks up a table by name.
    ///
    /// # Errors
    /// `UnknownTable`.
    pub async fn table(&self, name: &str) -> Result<Arc<Table>> {
        self.live.table(name).await.release()
    }

    /// Reads rows under locks, by primary key or index key. See [`TableRows::within`]. `access`
    /// says what the caller will do with the rows.
    ///
    /// # Errors
    /// Fails if a key has the wrong number of values, or with `PermissionDenied`.
    pub fn rows_within(
        &self,
        table: &Arc<Table>,
        index: Option<usize>,
        spans: &[Span],
        mode: LockMode,
        access: Access<'_>,
    ) -> Result<TableRows> {
        self.live.rows_within(table.live(), index, &spans.to_live(), mode, access).release()
    }

    /// Commits a transaction from [`crate::Database::begin_transaction`].
    ///
    /// # Errors
    /// `Aborted` means that no write took effect, so retry the transaction. `OutcomeUnknown` means
    /// that the coordinator did not respond in time. Call `inner().outcome()` to ask it again.
    pub fn commit(&self) -> BoxFuture<'_, Result<Receipt, SqlError>> {
        Box::pin(async move { Ok(self.live.commit().await?) })
    }

    /// Rolls back a transaction from [`crate::Database::begin_transaction`].
    pub async fn rollback(&self) {
        self.live.rollback().await
    }

    /// The transaction's age, which carries over to the next attempt.
    pub fn age(&self) -> Age {
        self.live.age()
    }

    /// Sets the tag that `SPANNER_SYS.ACTIVE_TRANSACTIONS` shows for the transaction.
    pub fn set_tag(&self, tag: &str) {
        self.live.set_tag(tag)
    }

    /// Returns a tagged handle to the same transaction. `SPANNER_SYS.OLDEST_ACTIVE_QUERIES` shows
    /// the tag for each statement that runs through this handle.
    #[must_use]
    pub fn with_request_tag(&self, tag: Option<&str>) -> Transaction {
        self.live.with_request_tag(tag).release()
    }

    /// Keeps the transaction out of the change streams that have the option `allow_txn_exclusion`.
    pub fn exclude_from_change_streams(&self) {
        self.live.exclude_from_change_streams()
    }

    /// The underlying transaction, for operations without SQL.
    pub fn inner(&self) -> &ReadWrite {
        self.live.inner()
    }

    /// The live handle.
    #[doc(hidden)]
    pub fn live(&self) -> &live::Transaction {
        &self.live
    }
}

impl ReadOnlyTransaction {
    /// Runs a `SELECT`.
    ///
    /// Its successor is `query_stream` in `client::api`.
    ///
    /// # Errors
    /// Returns the query's error, or `SnapshotTooOld` if the transaction's timestamp is older than
    /// the retention period allows.
    pub fn query<'a>(
        &'a self,
        sql: &'a str,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move { self.live.query(sql, &params.to_live()).await.release() })
    }

    /// Runs a prepared query.
    ///
    /// # Errors
    /// A value does not have its declared type, or the statement fails.
    pub fn run<'a>(
        &'a self,
        statement: &'a Prepared,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet, Error>> {
        Box::pin(async move { self.live.run(statement.live(), &params.to_live()).await.release() })
    }

    /// Runs a `SELECT` like [`query`](Self::query). The result has a
    /// [`profile`](ResultSet::profile).
    ///
    /// # Errors
    /// Returns the query's error.
    pub fn profile<'a>(
        &'a self,
        sql: &'a str,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move { self.live.profile(sql, &params.to_live()).await.release() })
    }

    /// Reads all columns of the row with this primary key.
    ///
    /// # Errors
    /// `UnknownTable`, `Type`, `SnapshotTooOld`.
    pub fn read<'a>(
        &'a self,
        table: &'a str,
        key: &'a [Value],
    ) -> BoxFuture<'a, Result<Option<Row>>> {
        Box::pin(self.try_read(table, key).err_into())
    }

    /// Like [`read`](Self::read), but an error has its code and its subject.
    pub fn try_read<'a>(
        &'a self,
        table: &'a str,
        key: &'a [Value],
    ) -> BoxFuture<'a, Result<Option<Row>, Error>> {
        Box::pin(async move { Ok(without_nanos(self.live.read(table, &key.to_live()).await?)) })
    }

    /// The schema as of the transaction's timestamp. It may be missing root tables that other
    /// clients have just created, although statements can still use those tables.
    pub fn catalog(&self) -> &Arc<Catalog> {
        self.catalogs.of(self.live.catalog())
    }

    /// The schema as of the transaction's timestamp, including tables that other clients have just
    /// created.
    ///
    /// # Errors
    /// The catalog cannot be read.
    pub async fn current_catalog(&self) -> Result<Arc<Catalog>, SqlError> {
        self.live.current_catalog().await.release()
    }

    /// Returns the statements that recreate the schema in `catalog`. The recreated sequences start
    /// from their current counter values.
    ///
    /// # Errors
    /// Fails if the sequence counters cannot be read.
    pub async fn statements<'c>(&self, catalog: &'c Catalog) -> Result<Statements<'c>, SqlError> {
        Ok(Statements::with_counters(catalog, self.live.statements(catalog.live()).await?))
    }

    /// Looks up a table by name, in the schema as of the transaction's timestamp.
    ///
    /// # Errors
    /// `UnknownTable`.
    pub async fn table(&self, name: &str) -> Result<Arc<Table>> {
        self.live.table(name).await.release()
    }

    /// Reads a whole table in primary key order.
    ///
    /// # Errors
    /// `PermissionDenied`.
    pub fn rows(&self, table: &Arc<Table>) -> Result<TableRows, SqlError> {
        self.live.rows(table.live()).release()
    }

    /// Reads rows by primary key or index key. See [`TableRows::within`]. `columns` lists the
    /// positions of the columns that the caller uses.
    ///
    /// # Errors
    /// Fails if a key has the wrong number of values, or with `PermissionDenied`.
    pub fn rows_within(
        &self,
        table: &Arc<Table>,
        index: Option<usize>,
        spans: &[Span],
        columns: &[usize],
    ) -> Result<TableRows> {
        self.live.rows_within(table.live(), index, &spans.to_live(), columns).release()
    }

    /// The transaction's read timestamp. For a transaction from
    /// [`begin_read_only`](super::Database::begin_read_only) that has not read anything yet, this
    /// is the oldest timestamp that the staleness bound allows.
    pub fn timestamp(&self) -> Timestamp {
        self.live.timestamp()
    }

    /// Chooses the read timestamp ahead of the first read, and returns it. If the bound allows
    /// several timestamps, this contacts one replica in every group.
    ///
    /// # Errors
    /// `Unavailable` if a group does not answer.
    pub async fn settle(&self) -> Result<Timestamp, SqlError> {
        Ok(self.live.settle().await?)
    }

    /// Returns a tagged handle to the same transaction. `SPANNER_SYS.OLDEST_ACTIVE_QUERIES` shows
    /// the tag for each query that runs through this handle.
    #[must_use]
    pub fn with_request_tag(&self, tag: Option<&str>) -> ReadOnlyTransaction {
        self.live.with_request_tag(tag).release()
    }

    /// The live handle.
    #[doc(hidden)]
    pub fn live(&self) -> &live::ReadOnlyTransaction {
        &self.live
    }
}

fn without_nanos(row: Option<live::Row>) -> Option<Row> {
    let mut row: Row = row?.release();
    row.iter_mut().for_each(Value::drop_nanos);
    Some(row)
}
