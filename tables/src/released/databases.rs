//! Creates, drops and lists the databases of a universe.

use crate::change::Statement;
use crate::convert::{Release, ToLive, wraps};
use crate::lease::{Schema, Settings};
use crate::{Prefix, Result, SqlError};
use futures::future::BoxFuture;
use proto::KeyRange;
use proto::keys::Row;
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::Client;

pub use live::databases::{CopyProgress, MAIN, Named};

/// Receives the description of a task that has failed, and its error.
pub type Report<'r> = &'r (dyn Fn(&str, &SqlError) + Sync);

/// A database in a backup.
#[derive(Clone, Debug)]
pub struct SavedDatabase {
    /// The database's key prefix in the backup.
    pub prefix: Prefix,
    /// The database's catalog rows.
    pub catalog: Vec<Row>,
    /// The backup timestamp.
    pub at: Timestamp,
}

/// Creates, opens and drops the databases in a universe.
pub struct Databases(live::databases::Databases);

wraps!(Databases => live::databases::Databases);

impl ToLive for SavedDatabase {
    type Live = live::databases::SavedDatabase;
    fn to_live(&self) -> Self::Live {
        let SavedDatabase { prefix, catalog, at } = self.clone();
        live::databases::SavedDatabase { prefix, catalog, at }
    }
}

impl SavedDatabase {
    /// Returns the database name, or `None` if it was dropped or was an incomplete copy.
    pub fn name(&self) -> Result<Option<String>> {
        Ok(self.to_live().name()?)
    }

    /// Returns the key range in the backup that holds the database's rows, index entries and
    /// sequence counters.
    pub fn range(&self) -> KeyRange {
        self.to_live().range()
    }
}

impl Databases {
    /// Creates a handle to the databases in a client's universe.
    pub fn new(client: Client, settings: Settings) -> Databases {
        live::databases::Databases::new(client, settings.to_live()).release()
    }

    /// Limits the number of prefixes, so that a simulation reuses the prefixes of dropped
    /// databases.
    #[must_use]
    pub fn with_prefixes(self, prefixes: u32) -> Databases {
        self.0.with_prefixes(prefixes).release()
    }

    /// Sets how long an incomplete copy is kept if the copying process stops. A simulation uses a
    /// short time, so that the lease expires during the run.
    #[must_use]
    pub fn with_copy_lease(self, copy_lease: Duration) -> Databases {
        self.0.with_copy_lease(copy_lease).release()
    }

    /// Sets the function that receives a line for each repair of a damaged catalog.
    #[must_use]
    pub fn with_log(self, log: fn(&str)) -> Databases {
        self.0.with_log(log).release()
    }

    /// Returns the names and prefixes of all databases, `main` first.
    pub async fn list(&self) -> Result<Vec<Named>, SqlError> {
        Ok(self.0.list().await?)
    }

    /// Looks up a database by name, ignoring case.
    pub async fn find(&self, name: &str) -> Result<Named, SqlError> {
        Ok(self.0.find(name).await?)
    }

    /// Looks up a database by name, and returns it with its schema. `main` opens even if its catalog
    /// is invalid or closed to the user, because sessions begin there. Only its statements fail (J11).
    pub fn open<'a>(
        &'a self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<(Named, Arc<Schema>), SqlError>> {
        Box::pin(async move { self.0.open(name).await.release() })
    }

    /// Creates a database with the schema that `statements` define, and returns it as
    /// [`open`](Self::open) does.
    pub fn create<'a>(
        &'a self,
        name: &'a str,
        statements: &'a [Statement],
    ) -> BoxFuture<'a, Result<(Named, Arc<Schema>), SqlError>> {
        Box::pin(async move { self.create_in(name, None, statements).await })
    }

    /// Like `create`, but also sets the `default_time_zone` option.
    pub fn create_in<'a>(
        &'a self,
        name: &'a str,
        time_zone: Option<&'a str>,
        statements: &'a [Statement],
    ) -> BoxFuture<'a, Result<(Named, Arc<Schema>)>> {
        Box::pin(async move {
            self.0
                .create_in(
                    name,
                    live::catalog::Dialect::GoogleSql,
                    time_zone,
                    &Statement::changes(statements)?,
                )
                .await
                .release()
        })
    }

    /// Creates an empty database with the same schema as `model`.
    pub fn create_like<'a>(
        &'a self,
        name: &'a str,
        model: &'a str,
    ) -> BoxFuture<'a, Result<(Named, Arc<Schema>), SqlError>> {
        Box::pin(async move { self.0.create_like(name, model).await.release() })
    }

    /// Copies a database, as it was at a timestamp, into a new one. The new database gets the first
    /// of `names` that is free. Returns the chosen name.
    pub fn copy<'a>(
        &'a self,
        source: &'a str,
        at: Timestamp,
        names: &'a [String],
        on_progress: &'a (dyn Fn(CopyProgress) + Sync),
    ) -> BoxFuture<'a, Result<String>> {
        Box::pin(async move { Ok(self.0.copy(source, at, names, on_progress).await?) })
    }

    /// Restores the database `saved` from a backup under the name `name`. `rows` yields the
    /// backup's rows in [`SavedDatabase::range`]. `on_progress` receives the number of rows written so
    /// far.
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

    /// Drops a database. When this returns, its name is free, and a worker deletes its rows.
    pub fn drop_database<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), SqlError>> {
        Box::pin(async move { Ok(self.0.drop_database(name).await?) })
    }

    /// Returns a database's retention period, which is how long its old versions must be kept.
    pub fn retention(&self, database: Prefix) -> BoxFuture<'_, Result<Duration>> {
        Box::pin(async move { Ok(self.0.retention(database).await?) })
    }

    /// Like [`retention`](Self::retention), for the universe that `client` is connected to.
    pub fn retention_of(client: &Client, database: Prefix) -> BoxFuture<'_, Result<Duration>> {
        Box::pin(
            async move { Ok(live::databases::Databases::retention_of(client, database).await?) },
        )
    }

    /// Sets a database's retention period. Passing `None` resets it. `main` then reverts to the
    /// period that the universe was created with, and any other database inherits the period of
    /// `main`.
    pub fn set_retention(
        &self,
        database: Prefix,
        period: Option<Duration>,
    ) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move { Ok(self.0.set_retention(database, period).await?) })
    }

    /// Raises the universe's level before rows that need it are written.
    pub async fn raise(&self, level: u32) -> Result<(), SqlError> {
        Ok(self.0.raise(level).await?)
    }

    /// Assigns names to the databases restored from a backup. `at` is the backup timestamp.
    pub async fn adopt(&self, at: Timestamp) -> Result<(), SqlError> {
        Ok(self.0.adopt(at).await?)
    }

    /// Applies the row deletion policies of all databases. An error in one database does not affect
    /// the others.
    pub fn expire(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move { Ok(self.0.expire().await?) })
    }

    /// Deletes the rows of dropped databases, and of incomplete copies whose process has exited.
    pub fn clear(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move { Ok(self.0.clear().await?) })
    }

    /// Runs the background work for all databases until the future is dropped. Every server runs
    /// one such worker continuously. The next search retries a task that has failed.
    pub async fn work(&self, report: Report<'_>) {
        self.0.work(&|what, error| report(what, &error.clone().into())).await;
    }
}

/// Rejects an invalid name.
pub fn check_name(name: &str) -> Result<()> {
    Ok(live::databases::check_name(name)?)
}
