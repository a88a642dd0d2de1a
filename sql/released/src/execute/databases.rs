//! The databases of a universe.

use crate::execute::{Database, Options};
use futures::future::BoxFuture;
use proto::keys::Row;
use std::sync::Arc;
use tables::Result;
use tables::convert::{Release, ToLive, wraps};
use tables::databases::{CopyProgress, SavedDatabase};
use tables::lease::Raise;
use truetime::Timestamp;
use txn::client::Client;

/// Opens, creates and drops databases. A process needs only one instance.
///
/// Databases are independent of each other, and no statement spans more than one.
pub struct Databases(Arc<live::Databases>);

wraps!(Databases => Arc<live::Databases>);

impl Databases {
    /// Returns the databases in the client's universe. `raise` is called to raise the universe's
    /// level when a statement needs a newer one. Pass `None` if the universe is already at the
    /// newest level.
    pub fn new(client: Client, options: Options, raise: Option<Raise>) -> Arc<Databases> {
        live::Databases::new(client, options, raise.to_live()).release()
    }

    /// Returns the databases in a simulated universe that is shared by several clients. Queries
    /// take the time from the client's clock, and their plans are the same on every machine.
    pub fn simulated(client: Client) -> Arc<Databases> {
        live::Databases::simulated(client).release()
    }

    /// Opens a database by name, ignoring case. Every universe has a `main` database.
    ///
    /// # Errors
    /// The database does not exist, or its catalog cannot be read.
    pub fn open<'a>(self: &'a Arc<Self>, name: &'a str) -> BoxFuture<'a, Result<Arc<Database>>> {
        Box::pin(async move { self.0.open(name).await.release() })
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
        Box::pin(async move { self.0.create(name, statements).await.release() })
    }

    /// Creates an empty database whose statements are in PostgreSQL's dialect. Their parameter `$1`
    /// has the name `p1`.
    ///
    /// # Errors
    /// Fails if the name is invalid or taken.
    pub fn create_postgres<'a>(
        self: &'a Arc<Self>,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Arc<Database>>> {
        Box::pin(async move { self.0.create_postgres(name).await.release() })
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
        Box::pin(async move { self.0.create_in(name, time_zone, statements).await.release() })
    }

    /// Creates an empty database with the same schema as the database `model`.
    ///
    /// # Errors
    /// Fails if the name is invalid or taken, or if `model` does not exist.
    pub async fn create_like(self: &Arc<Self>, name: &str, model: &str) -> Result<Arc<Database>> {
        self.0.create_like(name, model).await.release()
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
        Ok(self.0.copy(source, at, names, on_progress).await?)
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
        let rows = rows.map(|row| Ok(row?));
        Ok(self.0.restore(&saved.to_live(), rows, name, on_progress).await?)
    }

    /// Drops a database with all its rows. Transactions that use it are aborted.
    ///
    /// # Errors
    /// The database does not exist, is `main`, or has drop protection.
    pub async fn drop_database(&self, name: &str) -> Result<()> {
        Ok(self.0.drop_database(name).await?)
    }

    /// Returns the names of all databases: `main`, then the others in alphabetical order.
    ///
    /// # Errors
    /// The names cannot be read.
    pub async fn list(&self) -> Result<Vec<String>> {
        Ok(self.0.list().await?)
    }

    /// Raises the universe's level. Call this before restoring rows that need the higher level.
    ///
    /// # Errors
    /// Fails if a program that uses the universe is too old to read data at this level.
    pub async fn raise(&self, level: u32) -> Result<()> {
        Ok(self.0.raise(level).await?)
    }

    /// Registers the database names from a restored backup. `at` is the backup's timestamp.
    ///
    /// # Errors
    /// Fails if a read or write fails. In that case, call this function again.
    pub async fn adopt(&self, at: Timestamp) -> Result<()> {
        Ok(self.0.adopt(at).await?)
    }

    /// Runs the background work for all databases until the future is dropped. It finishes jobs
    /// left by processes that have exited, deletes the rows of dropped databases, and applies row
    /// deletion policies. Each server runs one instance. Errors that last are logged as warnings.
    pub async fn work(&self) {
        self.0.work().await
    }

    /// The live handle.
    #[doc(hidden)]
    pub fn live(&self) -> &Arc<live::Databases> {
        &self.0
    }
}
