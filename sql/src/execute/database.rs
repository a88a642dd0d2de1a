//! A database, which combines a schema, the query engine and a transaction-layer client.

use super::databases::Databases;
use super::session::Session;
use super::temporary::Temporary;
use super::transaction::{Pins, ReadOnlyTransaction, Transaction};
use crate::parser::{Ast, Dml, InsertSource, dml::is_default};
use crate::query::engine::Engine;
use crate::query::parsed::Parsed;
use crate::system::activity::Work;
use access::Account;
use futures::future::BoxFuture;
use proto::request::Receipt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tables::catalog::Dump;
use tables::catalog::{Catalog, Dialect};
use tables::databases::{MAIN, Named};
use tables::lease::{Schema, SchemaPin, SnapshotSchema};
use tables::verify::{Verified, verify};
use tables::write::Mutation;
use tables::{Audit, audit};
use tables::{Prefix, Result};
use txn::client::{Client, ReadWrite, Snapshot, TimestampBound, TransactionOptions};

/// The schema lease for universes that are shared by several processes. All processes must use the
/// same lease.
pub const SCHEMA_LEASE: Duration = Duration::from_millis(600);

/// Database options.
#[derive(Clone, Debug)]
pub struct Options {
    /// Has no effect, because schema changes do not wait for open transactions. Those transactions
    /// are aborted and retried instead.
    pub schema_wait: Duration,
    /// How long a catalog may be used after it was read, if other processes can change the schema
    /// (S1). Schema changes take a little longer than this, except for creating root tables. An
    /// active database reads one small catalog row three times per lease. All processes must use
    /// the same value; see [`shared`](Self::shared). `None` means that no other process uses the
    /// universe.
    pub schema_lease: Option<Duration>,
}

impl Options {
    /// Returns the options for a universe that is shared by several processes.
    pub fn shared() -> Options {
        Options { schema_lease: Some(SCHEMA_LEASE), ..Options::default() }
    }
}

impl Default for Options {
    fn default() -> Options {
        Options { schema_wait: Duration::from_secs(10), schema_lease: None }
    }
}

/// A database, shared by all its sessions and transactions.
pub struct Database {
    pub(crate) client: Client,
    pub(crate) engine: Arc<Engine>,
    /// The catalog, with its lease.
    pub schema: Arc<Schema>,
    pub(crate) named: Named,
    pub(crate) databases: Arc<Databases>,
    /// The role for all sessions and transactions started from this `Database`. They have only that
    /// role's privileges. For a user, this is a list of roles (U12).
    pub(crate) role: Option<Arc<str>>,
    /// The user for whom a server runs the statements.
    pub(crate) user: Option<Arc<Account>>,
    pub(crate) caller: Arc<crate::query::Caller>,
    /// The temporary tables of the session that the handle belongs to.
    pub(crate) temporary: Option<Arc<Temporary>>,
}

impl Database {
    /// Opens the `main` database in the client's universe. Reads the catalog, and resumes
    /// unfinished schema change jobs in the background, such as deleting the rows of dropped
    /// tables.
    ///
    /// # Errors
    /// The catalog cannot be read.
    pub async fn open(client: Client) -> Result<Arc<Database>> {
        Database::open_with(client, Options::default()).await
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
        Box::pin(async move { Databases::new(client, options, None).open(MAIN).await })
    }

    /// The database name.
    pub fn name(&self) -> &str {
        &self.named.name
    }

    /// The dialect of the database's statements.
    pub fn dialect(&self) -> Dialect {
        self.schema.last().dialect
    }

    /// The database's key prefix. It is the same in all processes, and no two databases in a
    /// universe have the same prefix at the same time.
    pub fn prefix(&self) -> Prefix {
        self.named.prefix
    }

    /// The role that [`as_role`](Self::as_role) has given to this handle.
    pub fn role(&self) -> Option<&str> {
        self.role.as_deref()
    }

    /// Returns a handle to this database whose sessions and transactions run with the given role.
    /// They have only the privileges that are granted to the role. [`Transaction::inner`] has no
    /// such limits.
    ///
    /// # Errors
    /// `PermissionDenied`: the role does not exist.
    pub fn as_role<'a>(&'a self, role: &'a str) -> BoxFuture<'a, Result<Arc<Database>>> {
        Box::pin(async move { self.narrowed(role).await })
    }

    /// Returns a handle to this database whose sessions and transactions run with `role`, or
    /// without a role if it is `None`.
    pub(super) fn with_role(&self, role: Option<&str>) -> Arc<Database> {
        Arc::new(Database { role: role.map(Arc::from), ..self.copy() })
    }

    pub(super) fn copy(&self) -> Database {
        Database {
            client: self.client.clone(),
            engine: self.engine.clone(),
            schema: self.schema.clone(),
            named: self.named.clone(),
            databases: self.databases.clone(),
            role: self.role.clone(),
            user: self.user.clone(),
            caller: self.caller.clone(),
            temporary: self.temporary.clone(),
        }
    }

    /// Whether `self` and `other` are handles to the same database, possibly with different roles.
    pub fn is_same(&self, other: &Database) -> bool {
        Arc::ptr_eq(&self.schema, &other.schema)
    }

    /// All databases of the universe.
    pub fn databases(&self) -> &Arc<Databases> {
        &self.databases
    }

    /// Starts a session.
    pub fn session(self: &Arc<Self>) -> Session {
        Session::new(self.stored())
    }

    /// The transaction-layer client.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Limits the total memory of running statements and of their uncommitted writes, in bytes.
    /// The limit is shared by all [`databases`](Self::databases), and defaults to 1 GiB.
    ///
    /// A query that would exceed the limit fails with `Limit`. To keep a large query from making
    /// small ones fail, small queries get extra headroom: a query that uses at most a sixteenth of
    /// the limit may bring the total to 125% of the limit.
    pub fn set_query_memory_limit(&self, bytes: usize) {
        self.engine.memory.set_limit(bytes);
    }

    /// The number of table rows that queries in this process have read. The shell uses it to show
    /// query progress.
    pub fn rows_read(&self) -> u64 {
        self.engine.rows_read()
    }

    /// The number of values that `::` has made NULL in this process, since the first call.
    pub fn failed_casts(&self) -> u64 {
        self.engine.ambient.failed_casts()
    }

    /// The integer key that an `INSERT` leaves out, and so sets to NULL. SQLite would number the row.
    pub async fn forgotten_key(&self, parsed: &Parsed) -> Option<String> {
        let Ast::Dml(Dml::Insert(insert), _) = parsed.statement() else { return None };
        let (name, listed) = (&insert.table.text, insert.columns.as_ref()?);
        let forgotten = |catalog: &Catalog| {
            let table = catalog.table(name).ok()?;
            let [key] = table.key() else { return None };
            let column = &table.columns()[key.column];
            let has_value = column.default.is_some()
                || column.generated.is_some()
                || column.sequence.is_some()
                || match listed.iter().position(|name| {
                    table.column(&name.text).ok().is_none_or(|at| at == key.column)
                }) {
                    Some(at) => {
                        !matches!(&insert.source, InsertSource::Values(rows) if rows.iter().any(|row| row.get(at).is_some_and(is_default)))
                    }
                    None => false,
                };
            (column.data_type == tables::Type::Int64 && !column.not_null && !has_value)
                .then(|| column.name.clone())
        };
        let known = self.schema.last();
        if self.is_strict()
            || self.dialect() == Dialect::Postgres
            || (known.table(name).is_ok() && forgotten(&known).is_none())
        {
            return None;
        }
        forgotten(&*self.catalog().await)
    }

    /// Returns the current schema, or the last known one if it cannot be read.
    pub async fn catalog(&self) -> Arc<Catalog> {
        let stored = self.schema.newest().await;
        self.shown(stored.clone()).unwrap_or(stored)
    }

    /// Like [`apply`](Self::apply), but an error has its code and its subject.
    pub async fn apply(&self, mutations: Vec<Mutation>) -> Result<Receipt> {
        let mutations = &mutations;
        let applied = self.run(|txn| async move {
            txn.inner().assume_new_keys();
            txn.buffer_all(mutations).await
        });
        let applied = applied.await;
        applied.map(|((), receipt)| receipt)
    }

    /// Applies each group of mutations in its own transaction, one group after another. Returns the
    /// result of [`apply`](Self::apply) for each group, in order. A failed group does not stop
    /// later groups.
    pub async fn batch_write(&self, groups: Vec<Vec<Mutation>>) -> Vec<Result<Receipt>> {
        let mut results = Vec::with_capacity(groups.len());
        for group in groups {
            results.push(self.apply(group).await);
        }
        results
    }

    /// Begins a read-only transaction with a fixed timestamp.
    ///
    /// # Errors
    /// `FutureTimestamp` or `SnapshotTooOld`, or `Unavailable` if a group does not respond.
    pub async fn read_only(&self, bound: TimestampBound) -> Result<ReadOnlyTransaction> {
        let transaction = self.begin_read_only(bound).await?;
        transaction.settle().await?;
        Ok(transaction)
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
        self.begin_read_only_with(bound, TransactionOptions::default())
    }

    pub(super) fn begin_read_only_with(
        &self,
        bound: TimestampBound,
        options: TransactionOptions,
    ) -> BoxFuture<'_, Result<ReadOnlyTransaction>> {
        Box::pin(async move {
            let snapshot = self.client.snapshot_with(bound, &options)?;
            let schema = self.schema.clone();
            let role = self.role.as_deref();
            self.temporary.iter().for_each(|temporary| snapshot.use_private(&temporary.rows));
            let temporary = self.temporary_tables();
            let schema = SnapshotSchema::choose(schema, snapshot.clone(), role, temporary).await?;
            let engine = self.engine.clone();
            let request_tag = None;
            Ok(ReadOnlyTransaction {
                snapshot,
                schema,
                engine,
                caller: self.caller.clone(),
                request_tag,
            })
        })
    }

    /// Balances all vector indexes (N5), and samples all tables (O20).
    pub(crate) async fn analyze(&self) -> Result<()> {
        self.schema.balance().await?;
        let tables = self.schema.newest().await.tables().cloned().collect();
        self.engine.activity.samples.analyze(&self.schema, tables).await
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
        Box::pin(async move {
            let snapshot = self.client.snapshot(TimestampBound::Strong)?;
            let verified = self.verify_at(&snapshot, on_progress);
            self.client.pinned_while(snapshot.timestamp(), verified).await?
        })
    }

    /// Deletes rows that have expired under their table's row deletion policy, and returns how many
    /// were deleted. A row is kept if it has child rows that must be kept, or if a foreign key
    /// refers to it. Servers and embedded universes do this once an hour.
    ///
    /// # Errors
    /// A read or a write failed.
    pub async fn expire(&self) -> Result<u64> {
        self.schema.expire().await
    }

    async fn verify_at(
        &self,
        snapshot: &Snapshot,
        on_progress: &(dyn Fn(&str, u64) + Sync),
    ) -> Result<Vec<(String, Verified)>> {
        let catalog = self.schema.fresh_at(snapshot).await?;
        let mut all = Vec::new();
        for table in catalog.tables() {
            for index in table.indexes().iter().filter(|index| index.is_public()) {
                let name = format!("{}.{}", table.name(), index.name());
                let on_progress = |read| on_progress(&name, read);
                let verified = verify(snapshot, table, index, &on_progress).await?;
                all.push((name, verified));
            }
        }
        Ok(all)
    }

    /// Returns the current schema, along with the role's privileges if a role is set.
    pub(crate) async fn enter(&self) -> Result<SchemaPin> {
        self.schema
            .enter()
            .await?
            .for_role(self.role.as_ref())?
            .with_temporary(self.temporary_tables())
    }

    /// Wraps a transaction-layer attempt in a [`Transaction`], and lists it in `SPANNER_SYS`.
    pub(super) fn wrap(&self, txn: ReadWrite, pin: SchemaPin) -> Transaction {
        let engine = self.engine.clone();
        let database = self.schema.prefix();
        engine.activity.attempt(database, txn.age().first != txn.id());
        let active = engine.activity.begin(database, Work::Transaction(txn.id()), None);
        let pins = Arc::new(Pins { begun: pin, used: OnceLock::new(), has_defined: false.into() });
        let active = Arc::new(active);
        let written = Arc::new(engine.memory.share());
        if !engine.is_strict(pins.begun.catalog()) {
            written.allow_large(&txn, engine.ambient.is_simulated());
        }
        self.temporary.iter().for_each(|temporary| txn.use_private(&temporary.rows));
        Transaction {
            caller: self.caller.clone(),
            temporary: self.temporary.clone(),
            draft: None,
            deferred: (pins.begun.catalog().dialect == tables::catalog::Dialect::Postgres)
                .then(Arc::default),
            txn,
            pins,
            engine,
            active,
            written,
            ledger: Arc::default(),
            aborted: Arc::default(),
            presence: None,
            request_tag: None,
        }
    }
}

#[doc(hidden)]
impl Database {
    /// Like [`session`](Self::session), for a borrowed database.
    pub fn new_session(&self) -> Session {
        self.with_role(self.role.as_deref()).session()
    }

    /// From now on, only `ANALYZE` samples the universe's tables in this process. A test can then
    /// count requests, and rely on its plans.
    pub fn fix_samples(&self) {
        self.engine.activity.samples.is_fixed.store(true, std::sync::atomic::Ordering::Relaxed);
    }

    /// The number of rows that statements in this process have changed, also without a commit.
    pub fn rows_changed(&self) -> u64 {
        self.engine.rows_changed.load(std::sync::atomic::Ordering::Relaxed)
    }

    /// Prepares the statements that recreate the schema of a snapshot, with its sequences' counters.
    ///
    /// # Errors
    /// The catalog or the counters cannot be read.
    pub async fn dump(&self, snapshot: &ReadOnlyTransaction) -> Result<Dump> {
        let mut dump = Dump::new(&*snapshot.current_catalog().await?, self.schema.formulas())?;
        dump.counters = snapshot.statements(&dump.catalog).await?.counters;
        Ok(dump)
    }

    /// The retention and the placements of this database, at a snapshot.
    ///
    /// # Errors
    /// A read failed.
    pub async fn settings(
        &self,
        snapshot: &ReadOnlyTransaction,
    ) -> Result<tables::databases::StoredSettings> {
        let all = tables::databases::StoredSettings::read(&self.client, &snapshot.snapshot).await?;
        Ok(all.of_database(self.schema.prefix(), self.schema.prefix()))
    }

    /// Compares all rows, views and functions with the schema, at one timestamp.
    ///
    /// # Errors
    /// A read failed.
    pub async fn audit(&self, on_progress: &(dyn Fn(u64) + Sync)) -> Result<Audit> {
        let snapshot = self.client.snapshot(TimestampBound::Strong)?;
        let catalog = self.schema.fresh_at(&snapshot).await?;
        let audited = Box::pin(audit(&snapshot, &catalog, self.schema.formulas(), on_progress));
        self.client.pinned_while(snapshot.timestamp(), audited).await?
    }
}
