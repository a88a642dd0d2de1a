//! How long a client may use a catalog, and schema changes.

use crate::catalog::{Catalog, Rights};
use crate::change::{Draft, Statement};
use crate::convert::{FromLive, Release, ToLive};
use crate::formula::Formulas;
use crate::formula::{OfProgram, OfSchema};
use crate::jobs::Job;
use crate::jobs::Watcher;
use crate::{Prefix, Result, SqlError};
use futures::TryFutureExt;
use futures::future::BoxFuture;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use txn::client::{Client, ReadWrite, Snapshot};

pub use live::lease::{FILL_ROWS, Made, Spawn};

/// A function that raises the universe to a given level, so that records at that level can be
/// written (E2, E4).
pub type Raise = Arc<dyn Fn(u32) -> BoxFuture<'static, Result<(), SqlError>> + Send + Sync>;

/// The settings of a [`Schema`], and the functions that it needs from its process.
#[derive(Clone)]
pub struct Settings {
    /// How long a catalog stays valid after it is read. `None` means indefinitely, because only
    /// this process changes the schema.
    pub lease: Option<Duration>,
    /// Runs futures in the background.
    pub spawn: Spawn,
    /// Raises the universe's level.
    pub raise: Raise,
    /// Number of rows processed per transaction when filling a new index or computing a new column;
    /// usually [`FILL_ROWS`].
    pub fill_rows: u32,
    /// Compiles schema expressions.
    pub formulas: Arc<dyn Formulas>,
}

impl ToLive for Raise {
    type Live = live::lease::Raise;
    fn to_live(&self) -> Self::Live {
        let raise = self.clone();
        Arc::new(move |level| Box::pin(raise(level).err_into()))
    }
}

impl ToLive for Settings {
    type Live = live::lease::Settings;
    fn to_live(&self) -> Self::Live {
        let Settings { lease, spawn, raise, fill_rows, formulas } = self.clone();
        let (raise, formulas) = (raise.to_live(), Arc::new(OfProgram(formulas)));
        live::lease::Settings { lease, spawn, raise, fill_rows, formulas }
    }
}

/// One database's schema, consisting of the current catalog and any past catalogs that have been
/// read.
pub struct Schema(OfSchema);

/// The schema that a statement or a transaction relies on. Clones share it.
#[derive(Clone)]
pub struct SchemaPin {
    live: live::lease::SchemaPin,
    schema: Arc<Schema>,
    catalog: Arc<Catalog>,
}

/// The schema of a read-only transaction. Clones share the state.
#[derive(Clone)]
pub struct SnapshotSchema {
    live: live::lease::SnapshotSchema,
    catalogs: Catalogs,
}

/// The released forms of the catalogs that a handle has lent out.
#[doc(hidden)]
#[derive(Clone, Default)]
pub struct Catalogs(OnceLock<Box<(Arc<Catalog>, Catalogs)>>);

impl Catalogs {
    /// Returns the released form of a catalog, which lives as long as this list.
    pub fn of(&self, live: &Arc<live::catalog::Catalog>) -> &Arc<Catalog> {
        let (catalog, rest) =
            &**self.0.get_or_init(|| Box::new((live.clone().release(), Catalogs::default())));
        if Arc::ptr_eq(catalog.live(), live) { catalog } else { rest.of(live) }
    }
}

impl FromLive<Arc<live::lease::Schema>> for Schema {
    fn from_live(live: Arc<live::lease::Schema>) -> Schema {
        Schema(OfSchema(live))
    }
}

impl FromLive<live::lease::SchemaPin> for SchemaPin {
    fn from_live(live: live::lease::SchemaPin) -> SchemaPin {
        SchemaPin {
            schema: live.schema().clone().release(),
            catalog: live.catalog().clone().release(),
            live,
        }
    }
}

impl FromLive<live::lease::SnapshotSchema> for SnapshotSchema {
    fn from_live(live: live::lease::SnapshotSchema) -> SnapshotSchema {
        SnapshotSchema { live, catalogs: Catalogs::default() }
    }
}

impl Schema {
    /// Reads the catalog of a database.
    pub async fn load(client: &Client, prefix: Prefix, settings: Settings) -> Result<Arc<Schema>> {
        live::lease::Schema::load(client, prefix, settings.to_live()).await.release()
    }

    /// The transaction layer client.
    pub fn client(&self) -> &Client {
        self.live().client()
    }

    /// The database's key prefix.
    pub fn prefix(&self) -> Prefix {
        self.live().prefix()
    }

    /// The database name, which is empty for `main`.
    pub fn name(&self) -> &str {
        self.live().name()
    }

    /// Returns the most recent known catalog, including all announced changes.
    pub fn last(&self) -> Arc<Catalog> {
        self.live().last().release()
    }

    /// Runs a future in the background.
    pub fn spawn(&self, work: BoxFuture<'static, ()>) {
        self.live().spawn(work)
    }

    /// Returns the compiler for schema expressions.
    pub fn formulas(&self) -> &dyn Formulas {
        &self.0
    }

    /// Returns the current schema, for a statement or a transaction that relies on it.
    pub async fn enter(self: &Arc<Self>) -> Result<SchemaPin> {
        self.live().enter().await.release()
    }

    /// Returns a role's current rights.
    pub async fn rights(self: &Arc<Self>, role: &str) -> Result<Arc<Rights>> {
        self.live().rights(role).await.release()
    }

    /// Picks up changes made by other clients, and returns the catalog that is in force. If the
    /// rows cannot be read, returns the [last](Self::last) known catalog.
    pub async fn newest(self: &Arc<Self>) -> Arc<Catalog> {
        self.live().newest().await.release()
    }

    /// Returns the catalog at a snapshot's timestamp (R6). It may lack root tables that other
    /// clients have just created; [`fresh_at`](Self::fresh_at) includes them.
    pub async fn at(self: &Arc<Self>, snapshot: &Snapshot) -> Result<Arc<Catalog>> {
        self.live().at(snapshot).await.release()
    }

    /// Returns the catalog at a snapshot's timestamp, from catalog rows that were read at that
    /// timestamp or later.
    pub async fn fresh_at(&self, snapshot: &Snapshot) -> Result<Arc<Catalog>> {
        self.live().fresh_at(snapshot).await.release()
    }

    /// Generates `count` new numbers from the sequence `id`, and returns them in ascending order.
    pub fn numbers<'a>(
        &'a self,
        catalog: &'a Catalog,
        id: u32,
        count: usize,
    ) -> BoxFuture<'a, Result<Vec<i64>>> {
        Box::pin(async move { Ok(self.live().numbers(catalog.live(), id, count).await?) })
    }

    /// Runs statements with the effect that they have one after another, and runs their jobs.
    pub fn apply<'a>(
        self: &'a Arc<Self>,
        statements: &'a [Statement],
    ) -> BoxFuture<'a, Result<Made>> {
        Box::pin(async move { Ok(self.live().apply(&Statement::changes(statements)?).await?) })
    }

    /// Like `apply`, but returns the jobs of the last statement instead of running them.
    pub fn begin<'a>(
        self: &'a Arc<Self>,
        statements: &'a [Statement],
    ) -> BoxFuture<'a, Result<(Made, Vec<Job>)>> {
        Box::pin(async move { self.live().begin(&Statement::changes(statements)?).await.release() })
    }

    /// Completes the jobs for a change started with [begin](Self::begin). With a watcher, the jobs
    /// run in the background. When the watcher returns `Break`, this function returns, and the jobs
    /// continue.
    pub fn finish<'a>(
        self: &'a Arc<Self>,
        jobs: &'a [Job],
        statements: &'a [Statement],
        watcher: Option<Watcher<'a>>,
    ) -> BoxFuture<'a, Result<(), SqlError>> {
        Box::pin(async move {
            Ok(self
                .live()
                .finish(&jobs.to_live(), &Statement::changes(statements)?, watcher)
                .await?)
        })
    }

    /// Changes the schema, and waits until the change takes effect.
    pub async fn change(
        self: &Arc<Self>,
        work: &(dyn Fn(&mut Draft<'_>) -> Result<()> + Sync),
    ) -> Result<Made> {
        let work = |live: &mut live::change::Draft<'_>| {
            let mut draft: Draft<'_> = live.clone().release();
            work(&mut draft)?;
            *live = draft.live;
            Ok(())
        };
        Ok(self.live().change(&work).await?)
    }

    /// Completes a job, or waits for the worker that is running it.
    pub fn complete<'a>(self: &'a Arc<Self>, job: &'a Job) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move { Ok(self.live().complete(&job.to_live()).await?) })
    }

    /// Runs the current catalog's jobs, including those left behind by processes that have exited.
    pub async fn work(self: &Arc<Self>) -> Result<(), SqlError> {
        Ok(self.live().work().await?)
    }

    /// Cancels a job by its [id](crate::jobs::Job::id). The new index, constraint or column is dropped,
    /// or the column reverts to its former rule.
    pub fn cancel<'a>(self: &'a Arc<Self>, id: &'a str) -> BoxFuture<'a, Result<(), SqlError>> {
        Box::pin(async move { Ok(self.live().cancel(id).await?) })
    }

    /// Deletes all rows that have expired under their table's row deletion policy, and returns how
    /// many were deleted. A row is kept if it has child rows or referring rows without
    /// `ON DELETE CASCADE`.
    pub fn expire(self: &Arc<Self>) -> BoxFuture<'_, Result<u64, SqlError>> {
        Box::pin(async move { Ok(self.live().expire().await?) })
    }

    /// Deletes a dropped table's record from the catalog, once the table's rows are gone.
    pub async fn forget(self: &Arc<Self>, table: u32) -> Result<(), SqlError> {
        Ok(self.live().forget(table).await?)
    }

    /// Drops the whole database. By the time this returns, no client is using it.
    pub async fn end(self: &Arc<Self>) -> Result<(), SqlError> {
        Ok(self.live().end().await?)
    }

    pub(crate) fn live(&self) -> &Arc<live::lease::Schema> {
        &self.0.0
    }
}

impl SchemaPin {
    /// Restricts the transaction to a role's privileges.
    pub fn for_role(self, role: Option<&Arc<str>>) -> Result<SchemaPin, SqlError> {
        self.live.for_role(role).release()
    }

    /// Returns the schema from which the pinned catalog was taken.
    pub fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    /// Returns the tables.
    pub fn catalog(&self) -> &Arc<Catalog> {
        &self.catalog
    }

    /// Returns an error if the schema has changed, so that a transaction that cannot commit fails
    /// early. While the lease is valid, this only reads the clock.
    pub async fn check(&self) -> Result<(), SqlError> {
        Ok(self.live.check().await?)
    }

    /// Limits a transaction's commit timestamp, so that the commit fails if the schema changes
    /// first (S1). Call this function immediately before committing.
    pub async fn bind(&self, txn: &ReadWrite) -> Result<(), SqlError> {
        Ok(self.live.bind(txn).await?)
    }

    /// Returns a newer catalog that the transaction may use, after a statement has failed because
    /// of an unknown table.
    pub async fn newer(&self, catalog: &Catalog, error: SqlError) -> Result<Arc<Catalog>> {
        self.live.newer(catalog.live(), error.into()).await.release()
    }

    /// The newest catalog that the transaction may use, for statements that show the schema.
    pub async fn newest(&self) -> Result<Arc<Catalog>, SqlError> {
        self.live.newest().await.release()
    }
}

impl SnapshotSchema {
    /// Finds the schema for a snapshot. The timestamp stays open if one schema is valid for all
    /// timestamps that the bound permits. `role` is the session's role.
    pub async fn choose(
        schema: Arc<Schema>,
        snapshot: Snapshot,
        role: Option<&str>,
    ) -> Result<SnapshotSchema, SqlError> {
        live::lease::SnapshotSchema::choose(schema.live().clone(), snapshot, role, None)
            .await
            .release()
    }

    /// Returns the schema at the read timestamp. While that timestamp is open, returns the expected
    /// schema.
    pub fn catalog(&self) -> &Arc<Catalog> {
        self.catalogs.of(self.live.catalog())
    }

    /// The schema for a [first read](Self::first_read), or `None` if the timestamp is already
    /// fixed.
    pub fn expected(&self) -> Option<&Arc<Catalog>> {
        Some(self.catalogs.of(self.live.expected()?))
    }

    /// Runs a point read (using complete keys) with the expected schema.
    pub async fn first_read<T>(&self, read: impl Future<Output = Result<T>>) -> Option<Result<T>> {
        Some(self.live.first_read(read.err_into()).await?.map_err(SqlError::from))
    }

    /// Fixes the timestamp, if it is still open, and returns the schema at that timestamp.
    pub async fn settle(&self) -> Result<Arc<Catalog>, SqlError> {
        self.live.settle().await.release()
    }

    /// Returns the schema from catalog rows that were read at the transaction's timestamp or later,
    /// for statements that show the schema.
    pub async fn fresh(&self) -> Result<Arc<Catalog>, SqlError> {
        self.live.fresh().await.release()
    }

    /// Rereads the schema after a statement has failed because of an unknown table.
    pub async fn newer(&self, error: SqlError) -> Result<Arc<Catalog>> {
        self.live.newer(error.into()).await.release()
    }
}
