//! A database.

use crate::WatchBuilder;
use crate::execute::{Databases, Params, Prepared, ReadOnlyTransaction, Session, Transaction};
use futures::future::BoxFuture;
use proto::request::{Age, Receipt};
use proto::{GroupId, KeyRange};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use tables::catalog::Catalog;
use tables::convert::{FromLive, Release, ToLive};
use tables::verify::Verified;
use tables::write::Mutation;
use tables::{Error, Field, Prefix, Result, SqlError, Type, Value};
use txn::client::{Client, MovedRange, TimestampBound, Watcher};

pub use live::{Options, SCHEMA_LEASE};

/// A database, shared by all its sessions and transactions.
pub struct Database {
    live: Arc<live::Database>,
    databases: OnceLock<Arc<Databases>>,
}

impl FromLive<Arc<live::Database>> for Database {
    fn from_live(live: Arc<live::Database>) -> Database {
        Database { live, databases: OnceLock::new() }
    }
}

impl Database {
    /// Opens the `main` database in the client's universe. Reads the catalog, and resumes
    /// unfinished schema change jobs in the background, such as deleting the rows of dropped
    /// tables.
    ///
    /// # Errors
    /// The catalog cannot be read.
    pub async fn open(client: Client) -> Result<Arc<Database>> {
        live::Database::open(client).await.release()
    }

    /// Like [`open`](Self::open), with options. In a [shared](Options::shared) universe, unfinished
    /// jobs are left to [`Databases::work`], which each server runs.
    ///
    /// # Errors
    /// The catalog cannot be read.
    pub fn open_with(
        client: Client,
        options: Options,
    ) -> BoxFuture<'static, Result<Arc<Database>>> {
        Box::pin(async move { live::Database::open_with(client, options).await.release() })
    }

    /// The database name.
    pub fn name(&self) -> &str {
        self.live.name()
    }

    /// The database's key prefix. It is the same in all processes, and no two databases in a
    /// universe have the same prefix at the same time.
    pub fn prefix(&self) -> Prefix {
        self.live.prefix()
    }

    /// Returns a handle to this database whose sessions and transactions run with the given role.
    /// They have only the privileges that are granted to the role. [`Transaction::inner`] has no
    /// such limits.
    ///
    /// # Errors
    /// `PermissionDenied`: the role does not exist.
    pub fn as_role<'a>(&'a self, role: &'a str) -> BoxFuture<'a, Result<Arc<Database>>> {
        Box::pin(async move { self.live.as_role(role).await.release() })
    }

    /// Whether `self` and `other` are handles to the same database, possibly with different roles.
    pub fn is_same(&self, other: &Database) -> bool {
        self.live.is_same(other.live())
    }

    /// Whether the database was dropped, as far as this process knows.
    pub fn is_dropped(&self) -> bool {
        self.live.is_dropped()
    }

    /// All databases of the universe.
    pub fn databases(&self) -> &Arc<Databases> {
        self.databases.get_or_init(|| self.live.databases().clone().release())
    }

    /// Starts a session.
    pub fn session(self: &Arc<Self>) -> Session {
        Session::new(self.live.session(), self.clone())
    }

    /// The transaction-layer client.
    pub fn client(&self) -> &Client {
        self.live.client()
    }

    /// Limits the total memory of running statements and of their uncommitted writes, in bytes.
    /// The limit is shared by all [`databases`](Self::databases), and defaults to 1 GiB.
    ///
    /// A query that would exceed the limit fails with `Limit`. To keep a large query from making
    /// small ones fail, small queries get extra headroom: a query that uses at most a sixteenth of
    /// the limit may bring the total to 125% of the limit.
    pub fn set_query_memory_limit(&self, bytes: usize) {
        self.live.set_query_memory_limit(bytes)
    }

    /// The number of bytes that currently count towards [the limit](Self::set_query_memory_limit).
    pub fn query_memory_used(&self) -> usize {
        self.live.query_memory_used()
    }

    /// The number of table rows that queries in this process have read. The shell uses it to show
    /// query progress.
    pub fn rows_read(&self) -> u64 {
        self.live.rows_read()
    }

    /// Returns the current schema, or the last known one if it cannot be read.
    pub async fn catalog(&self) -> Arc<Catalog> {
        self.live.catalog().await.release()
    }

    /// Applies mutations in one transaction.
    ///
    /// # Errors
    /// Fails with the same errors as the equivalent statements and the commit. After
    /// `OutcomeUnknown`, either all of the mutations were applied or none were. After any other
    /// error, none were.
    pub async fn apply(&self, mutations: Vec<Mutation>) -> Result<Receipt> {
        Ok(self.live.apply(mutations.to_live()).await?)
    }

    /// Like [`apply`](Self::apply), but an error has its code and its subject.
    pub async fn try_apply(&self, mutations: Vec<Mutation>) -> Result<Receipt, Error> {
        self.live.apply(mutations.to_live()).await
    }

    /// Applies each group of mutations in its own transaction, one group after another. Returns the
    /// result of [`apply`](Self::apply) for each group, in order. A failed group does not stop
    /// later groups.
    pub async fn batch_write(&self, groups: Vec<Vec<Mutation>>) -> Vec<Result<Receipt>> {
        self.live.batch_write(groups.to_live()).await.release()
    }

    /// Begins a read-only transaction with a fixed timestamp.
    ///
    /// Its successor is `snapshot` in `client::api`.
    ///
    /// # Errors
    /// `FutureTimestamp` or `SnapshotTooOld`, or `Unavailable` if a group does not respond.
    pub async fn read_only(&self, bound: TimestampBound) -> Result<ReadOnlyTransaction> {
        self.live.read_only(bound).await.release()
    }

    /// Begins a read-only transaction. If the bound allows several timestamps, the transaction's
    /// first read chooses one. If that read specifies a full primary key, it needs only one
    /// request. In contrast, [`read_only`](Self::read_only) sends a request to every group.
    ///
    /// # Errors
    /// `FutureTimestamp`, `SnapshotTooOld`.
    pub fn begin_read_only(
        &self,
        bound: TimestampBound,
    ) -> BoxFuture<'_, Result<ReadOnlyTransaction>> {
        Box::pin(async move { self.live.begin_read_only(bound).await.release() })
    }

    /// Begins a read-write transaction, which the caller ends with [`commit`](Transaction::commit)
    /// or [`rollback`](Transaction::rollback). Its groups abort it after ten seconds without a
    /// request. Use `transaction.inner().keep_alive_every(…)` to prevent that.
    ///
    /// When retrying an aborted attempt, pass that attempt's [`Transaction::age`] as `age`.
    /// Otherwise, frequent conflicts can abort every attempt.
    ///
    /// Its successor is `begin` in `client::api`.
    ///
    /// # Errors
    /// The schema cannot be read.
    pub fn begin_transaction(
        &self,
        age: Option<Age>,
    ) -> BoxFuture<'_, Result<Transaction, SqlError>> {
        Box::pin(async move { self.live.begin_transaction(age).await.release() })
    }

    /// Parses a statement and describes it, without running it. `types` declares parameters by
    /// name. A declared parameter keeps its type when its value is NULL or an empty array.
    ///
    /// # Errors
    /// The text is not a statement, a query is invalid, or the table or the `THEN RETURN` clause of
    /// a DML statement is. Other faults show when the statement runs.
    pub fn prepare<'a>(
        &'a self,
        sql: &'a str,
        types: &'a [Field],
    ) -> BoxFuture<'a, Result<Prepared, Error>> {
        Box::pin(async move { self.live.prepare(sql, &types.to_live()).await.release() })
    }

    /// Returns a statement's parameters, with their types where these can be inferred. For example,
    /// a parameter takes the type of the column that it is compared with or assigned to.
    ///
    /// # Errors
    /// Fails if the SQL cannot be parsed as a statement.
    pub fn parameters<'a>(
        &'a self,
        sql: &'a str,
    ) -> BoxFuture<'a, Result<BTreeMap<String, Option<Type>>>> {
        Box::pin(async move { self.live.parameters(sql).await.release() })
    }

    /// Returns the result columns of a query or DML statement without running it. DML without
    /// `THEN RETURN` has no result columns.
    ///
    /// # Errors
    /// Fails if the statement is invalid, or is neither a query nor DML.
    pub fn describe<'a>(
        &'a self,
        sql: &'a str,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<Vec<Field>>> {
        Box::pin(async move { self.live.describe(sql, &params.to_live()).await.release() })
    }

    /// Runs an `UPDATE` or `DELETE` of any size, and returns the number of affected rows. The
    /// statement is not atomic: ranges of about 1,000 matching rows are committed one after
    /// another. However, if a subquery reads a table, the statement runs in a single transaction,
    /// because it must not see its own writes.
    ///
    /// # Errors
    /// Returns any error from the statement or a commit. Ranges that were already committed are not
    /// rolled back. Returns `Unsupported` for other kinds of statements, and for those with
    /// `THEN RETURN` or `ASSERT_ROWS_MODIFIED`.
    pub fn execute_partitioned<'a>(
        &'a self,
        sql: &'a str,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<u64>> {
        Box::pin(async move { Ok(self.live.execute_partitioned(sql, &params.to_live()).await?) })
    }

    /// Compares all indexes with their tables at a single timestamp, skipping indexes that are
    /// being built or dropped. The snapshot stays pinned during the comparison. After each page,
    /// `on_progress` receives the index name, as `table.index`, and the number of rows and entries read so
    /// far.
    ///
    /// # Errors
    /// A read failed, or a row is damaged.
    pub fn verify_indexes<'a>(
        &'a self,
        on_progress: &'a (dyn Fn(&str, u64) + Sync),
    ) -> BoxFuture<'a, Result<Vec<(String, Verified)>>> {
        Box::pin(async move { Ok(self.live.verify_indexes(on_progress).await?) })
    }

    /// Deletes rows that have expired under their table's row deletion policy, and returns how many
    /// were deleted. A row is kept if it has child rows that must be kept, or if a foreign key
    /// refers to it. Servers and embedded universes do this once an hour.
    ///
    /// # Errors
    /// A read or a write failed.
    pub async fn expire(&self) -> Result<u64> {
        Ok(self.live.expire().await?)
    }

    /// Moves a directory, specified in `MOVE DIRECTORY` syntax, such as `account ('a')`. `on_progress`
    /// receives progress updates.
    ///
    /// # Errors
    /// Fails with the same errors as the `MOVE` statement.
    pub async fn move_directory(
        &self,
        directory: &str,
        to: GroupId,
        on_progress: Watcher<'_>,
    ) -> Result<MovedRange, SqlError> {
        Ok(self.live.move_directory(directory, to, on_progress).await?)
    }

    /// Splits a root table at the given values of its first key column, and distributes the parts
    /// across the groups. The values must be in key order.
    ///
    /// The part before the first value is not moved. The other parts are assigned round-robin to
    /// all data groups except the first. Call this ahead of an expected load instead of waiting for
    /// automatic splits. A part that is already in its target group is not moved again.
    ///
    /// # Errors
    /// The table does not exist, or a move fails.
    pub async fn deal(&self, table: &str, cuts: &[Value]) -> Result<(), SqlError> {
        Ok(self.live.deal(table, &cuts.to_live()).await?)
    }

    /// Returns a human-readable description of a range: the tables it covers, and where it starts
    /// and ends in each.
    pub async fn range_name(&self, range: &KeyRange) -> String {
        self.live.range_name(range).await
    }

    /// Prepares to read the change stream with this name.
    pub fn watch(&self, stream: &str) -> WatchBuilder<'_> {
        self.live.watch(stream).release()
    }

    /// Like [`session`](Self::session), for a borrowed handle.
    #[doc(hidden)]
    pub fn new_session(&self) -> Session {
        let live = self.live.new_session();
        let database = live.database().clone().release();
        Session::new(live, database)
    }

    /// The live handle.
    #[doc(hidden)]
    pub fn live(&self) -> &Arc<live::Database> {
        &self.live
    }
}
