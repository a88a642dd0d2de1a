//! The databases in a universe, which share one query engine.

pub(crate) mod protection;

use super::database::{Database, Options};
use super::ddl::{self, Ddl};
use super::users::UserService;
use crate::query::memory::Memory;
use crate::query::stored::SharedEngine;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::keys::Row;
use proto::request::Receipt;
use scalar::Zone;
use std::sync::Arc;
use std::time::Duration;
use tables::batch::{Start, run_once};
use tables::catalog::{Catalog, Dialect, Switch};
use tables::change::Change;
use tables::databases::{self, CopyProgress, Named, SavedDatabase};
use tables::lease::{FILL_ROWS, Raise, Schema, Settings};
use tables::{Error, Prefix, Result};
use truetime::Timestamp;
use txn::client::Client;

/// Opens, creates and drops databases. A process needs only one instance.
///
/// Databases are independent of each other, and no statement spans more than one.
pub struct Databases {
    /// The isolation level of the PostgreSQL port, for databases without that setting (G21).
    pub postgres_isolation: std::sync::OnceLock<String>,
    client: Client,
    pub(crate) engine: Arc<SharedEngine>,
    pub(crate) known: databases::Databases,
    pub(crate) sessions: crate::sessions::Sessions,
    /// Executes statements about users, if the universe can.
    pub(super) users: Mutex<Option<UserService>>,
    /// Asks the servers of a cluster. An embedded universe has none.
    pub(super) servers: Mutex<Option<super::operator::ServerService>>,
}

impl Databases {
    /// Returns the databases in the client's universe. `raise` is called to raise the universe's
    /// level when a statement needs a newer one. Pass `None` if the universe is already at the
    /// newest level.
    pub fn new(client: Client, options: Options, raise: Option<Raise>) -> Arc<Databases> {
        let engine = SharedEngine::of(&client);
        Databases::with(client, options, raise, Arc::new(engine))
    }

    /// Returns the databases in a simulated universe that is shared by several clients. Queries
    /// take the time from the client's clock, and their plans are the same on every machine.
    pub fn simulated(client: Client) -> Arc<Databases> {
        let engine = SharedEngine::simulated(client.clone());
        Databases::with(client, Options::shared(), None, Arc::new(engine))
    }

    fn with(
        client: Client,
        options: Options,
        raise: Option<Raise>,
        engine: Arc<SharedEngine>,
    ) -> Arc<Databases> {
        let settings = Settings {
            lease: options.schema_lease,
            spawn: Arc::new(|work| drop(tokio::spawn(work))),
            raise: raise.unwrap_or_else(|| Arc::new(|_| Box::pin(async { Ok(()) }))),
            fill_rows: FILL_ROWS,
            formulas: engine.clone(),
        };
        let known = databases::Databases::new(client.clone(), settings)
            .with_log(|line| tracing::warn!(target: "repair", "{line}"));
        Arc::new(Databases {
            client,
            engine,
            known,
            users: Mutex::default(),
            sessions: Default::default(),
            postgres_isolation: Default::default(),
            servers: Mutex::default(),
        })
    }

    /// Opens a database by name, ignoring case. Every universe has a `main` database.
    ///
    /// # Errors
    /// The database does not exist, or its catalog cannot be read.
    pub fn open<'a>(self: &'a Arc<Self>, name: &'a str) -> BoxFuture<'a, Result<Arc<Database>>> {
        Box::pin(async move {
            let (named, schema) = self.known.open(name).await?;
            self.database(named, schema)
        })
    }

    fn database(self: &Arc<Self>, named: Named, schema: Arc<Schema>) -> Result<Arc<Database>> {
        let client = self.client.clone();
        let engine = self.engine.get()?;
        engine.activity.open(&schema, &named.name);
        let databases = self.clone();
        let (role, user, temporary) = Default::default();
        let caller = Arc::new(crate::query::Caller { database: named.name.clone(), user: None });
        Ok(Arc::new(Database {
            client,
            engine,
            schema,
            named,
            databases,
            role,
            user,
            caller,
            temporary,
        }))
    }

    /// Creates a database with the schema that `statements` define, in one transaction.
    ///
    /// # Errors
    /// Fails if the name is invalid or taken, or if a statement is invalid or is not a schema
    /// change.
    pub fn create<'a>(
        self: &'a Arc<Self>,
        name: &'a str,
        statements: &'a [&'a str],
    ) -> BoxFuture<'a, Result<Arc<Database>>> {
        Box::pin(async move {
            let statements =
                ddl::changes(&ddl::parse_all(statements)?, Arc::default(), &*self.engine)?;
            let (named, schema) =
                self.known.create_in(name, Dialect::GoogleSql, None, &[], &statements).await?;
            self.database(named, schema)
        })
    }

    /// Like [`create`](Self::create), but with a default time zone other than UTC. The statements
    /// can override the zone. If they set `default_time_zone = NULL`, the database uses
    /// `time_zone`.
    ///
    /// # Errors
    /// Fails for the same reasons as [`create`](Self::create), or if the time zone is unknown.
    pub fn create_in<'a>(
        self: &'a Arc<Self>,
        name: &'a str,
        time_zone: &'a str,
        statements: &'a [&'a str],
    ) -> BoxFuture<'a, Result<Arc<Database>>> {
        Box::pin(async move {
            self.create_from(name, Dialect::GoogleSql, time_zone, &ddl::parse_all(statements)?)
                .await
        })
    }

    /// Creates an empty database in PostgreSQL's dialect. Its transactions can ask for snapshots.
    ///
    /// # Errors
    /// The name is invalid or taken.
    pub fn create_postgres<'a>(
        self: &'a Arc<Self>,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Arc<Database>>> {
        self.create_postgres_with(name, &[])
    }

    /// Like [`create_postgres`](Self::create_postgres), with changes of its settings.
    pub(crate) fn create_postgres_with<'a>(
        self: &'a Arc<Self>,
        name: &'a str,
        settings: &'a [Change],
    ) -> BoxFuture<'a, Result<Arc<Database>>> {
        Box::pin(async move {
            let switches = &[Switch::SnapshotIsolation];
            let (named, schema) =
                self.known.create_in(name, Dialect::Postgres, None, switches, settings).await?;
            self.database(named, schema)
        })
    }

    /// Creates an empty database with the same schema as the database `model`.
    ///
    /// # Errors
    /// Fails if the name is invalid or taken, or if `model` does not exist.
    pub async fn create_like(self: &Arc<Self>, name: &str, model: &str) -> Result<Arc<Database>> {
        let (named, schema) = self.known.create_like(name, model).await?;
        self.database(named, schema)
    }

    /// Copies a database as of a timestamp into a new database. Uses the first available name in
    /// `names` for the copy, and returns that name. `on_progress` receives progress updates.
    ///
    /// The copy has all rows, indexes and options, except for the retention period and row deletion
    /// policies. It becomes visible only once it is complete. The source may be changed or dropped
    /// while the copy is in progress.
    ///
    /// # Errors
    /// Fails if the database did not exist at the timestamp, the timestamp is too old or in the
    /// future, all names are taken, a name is invalid, or a read or write fails.
    pub async fn copy(
        &self,
        source: &str,
        at: Timestamp,
        names: &[String],
        on_progress: &(dyn Fn(CopyProgress) + Sync),
    ) -> Result<String> {
        self.known.copy(source, at, names, on_progress).await
    }

    /// Restores one database from a backup as a new database. `rows` yields the backup's rows in
    /// [`SavedDatabase::range`]. `on_progress` receives the number of rows written.
    ///
    /// The database becomes visible once it is complete. Other databases are not affected.
    ///
    /// # Errors
    /// Fails if the name is invalid or taken, the catalog cannot be decoded, `rows` returns an
    /// error, or a write fails.
    pub async fn restore(
        &self,
        saved: &SavedDatabase,
        rows: impl Iterator<Item = Result<Row>>,
        name: &str,
        on_progress: &(dyn Fn(u64) + Sync),
    ) -> Result<()> {
        self.known.restore(saved, rows, name, on_progress).await
    }

    /// Drops a database with all its rows. Transactions that use it are aborted.
    ///
    /// # Errors
    /// The database does not exist, is `main`, or has drop protection.
    pub async fn drop_database(&self, name: &str) -> Result<()> {
        Box::pin(self.check_unprotected(name)).await?;
        self.known.drop_database(name).await
    }

    /// Returns the names of all databases: `main`, then the others in alphabetical order.
    ///
    /// # Errors
    /// The names cannot be read.
    pub async fn list(&self) -> Result<Vec<String>> {
        Ok(self.known.list().await?.into_iter().map(|named| named.name).collect())
    }

    /// Raises the universe's level. Call this before restoring rows that need the higher level.
    ///
    /// # Errors
    /// Fails if a program that uses the universe is too old to read data at this level.
    pub async fn raise(&self, level: u32) -> Result<()> {
        self.known.raise(level).await
    }

    /// Registers the database names from a restored backup. `at` is the backup's timestamp.
    ///
    /// # Errors
    /// Fails if a read or write fails. In that case, call this function again.
    pub async fn adopt(&self, at: Timestamp) -> Result<()> {
        self.known.adopt(at).await
    }

    /// Returns the prefix of the database that a statement names.
    ///
    /// As long as `main` is the only database, any name refers to `main`. This lets Cloud Spanner
    /// scripts, which contain their own database name, run unchanged.
    pub(crate) async fn prefix_of(&self, name: &str) -> Result<Prefix> {
        let found = self.known.find(name).await;
        match found {
            Err(_) if self.known.list().await?.len() == 1 => Ok(Prefix::MAIN),
            found => Ok(found?.prefix),
        }
    }

    /// Returns the schema of the database with the given prefix.
    pub(crate) async fn schema_of(&self, database: Prefix) -> Result<Arc<Schema>> {
        let mut all = self.known.list().await?.into_iter();
        let named = all.find(|named| named.prefix == database);
        let named = named.ok_or_else(|| Error::schema("the database was dropped"))?;
        Ok(self.known.open(&named.name).await?.1)
    }

    /// Sets the default time zone for the database with the given prefix. `None` means UTC.
    pub(crate) async fn set_time_zone(
        &self,
        database: Prefix,
        zone: Option<String>,
    ) -> Result<Receipt> {
        let schema = self.schema_of(database).await?;
        let (made, _) = schema.begin(&[Change::SetTimeZone(zone)]).await?;
        Ok(made.receipt)
    }

    /// Returns a database's retention period. The groups use the longest period across all
    /// databases.
    pub(crate) async fn retention(&self, database: Prefix) -> Result<Duration> {
        self.known.retention(database).await
    }

    /// Sets a database's retention period. With `None`, the database inherits the period from
    /// `main`, and `main` reverts to the universe's initial period.
    pub(crate) async fn set_retention(
        &self,
        database: Prefix,
        period: Option<Duration>,
    ) -> Result<()> {
        self.known.set_retention(database, period).await
    }

    /// Runs the background work for all databases until the future is dropped. It finishes jobs
    /// left by processes that have exited, deletes the rows of dropped databases, and applies row
    /// deletion policies. Each server runs one instance. Errors that last are logged as warnings.
    pub async fn work(&self) {
        self.known
            .work(&|task, error| tracing::warn!(target: "jobs", "cannot {task}: {error}"))
            .await;
    }
}

#[doc(hidden)]
impl Databases {
    /// Returns the same databases for another client, which is the only one in use. Nothing but the
    /// query engine is shared.
    pub fn of_client(&self, client: Client) -> Arc<Databases> {
        Databases::with(client, Options::default(), None, self.engine.clone())
    }

    /// The memory that the queries of all databases share.
    pub fn query_memory(&self) -> &Arc<Memory> {
        &self.engine.memory
    }

    /// Logs each statement that takes so long, without its literals. Only the first call has an effect.
    pub fn log_slow_statements(&self, limit: std::time::Duration) {
        self.engine.get().iter().for_each(|engine| _ = engine.activity.slow.set(limit));
    }

    /// Lets queries force a `NULL_FILTERED` index that may lack rows. Call it before the first one.
    pub fn skip_null_filtered_index_check(&self) -> Result<()> {
        self.engine.get()?.skips_index_check.store(true, std::sync::atomic::Ordering::Relaxed);
        Ok(())
    }

    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Like [`create_in`](Self::create_in), for parsed statements.
    pub fn create_from<'a>(
        self: &'a Arc<Self>,
        name: &'a str,
        dialect: Dialect,
        time_zone: &'a str,
        statements: &'a [Ddl],
    ) -> BoxFuture<'a, Result<Arc<Database>>> {
        Box::pin(async move {
            Zone::find(time_zone)?;
            let zoned = statements.iter().map(|ddl| ddl.clone().with_default_zone(time_zone));
            let changes = ddl::changes(
                &zoned.collect::<Vec<Ddl>>(),
                Catalog::empty(dialect).into(),
                &*self.engine,
            )?;
            let (named, schema) =
                self.known.create_in(name, dialect, Some(time_zone), &[], &changes).await?;
            self.database(named, schema)
        })
    }

    /// The databases without their sessions, for a restore.
    pub fn stored(&self) -> &tables::databases::Databases {
        &self.known
    }
}

/// Runs schema statements as a batch with a name, or returns the result of the batch that has this
/// name. Also returns the commit timestamp of each change that has taken effect.
pub async fn run_batch_once(
    database: &Database,
    name: &str,
    statements: &[Ddl],
) -> (Vec<Timestamp>, Result<()>) {
    let schema = &database.schema;
    match ddl::changes(statements, schema.newest().await, schema.formulas()) {
        Ok(changes) if changes.is_empty() => {
            (Vec::from_iter(database.client.now().map(|now| now.latest())), Ok(()))
        }
        Ok(changes) => run_once(schema, name, Start::With(&changes)).await,
        // A statement that has run may be invalid for the schema that it has made.
        Err(error) => match run_once(schema, name, Start::NotNow).await {
            (commits, Ok(())) => (commits, Ok(())),
            _ => (Vec::new(), Err(error)),
        },
    }
}

/// Like [`run_batch_once`], but fails if no batch has this name. None can then begin.
pub async fn finish_batch(database: &Database, name: &str) -> (Vec<Timestamp>, Result<()>) {
    run_once(&database.schema, name, Start::Never).await
}
