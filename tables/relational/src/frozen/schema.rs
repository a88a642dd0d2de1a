//! The released functions that change or choose a schema.

use super::{Result, SqlError};
use crate::catalog::Catalog;
use crate::change::Change;
use crate::change::{Draft, Statement};
use crate::databases::{Databases, Named};
use crate::jobs::Job;
use crate::lease::{Made, Schema, SchemaPin, SnapshotSchema};
use futures::TryFutureExt;
use futures::future::BoxFuture;
use std::sync::Arc;

impl Databases {
    /// Like `create`, but also sets the `default_time_zone` option.
    pub fn create_in<'a>(
        &'a self,
        name: &'a str,
        time_zone: Option<&'a str>,
        statements: &'a [Statement],
    ) -> BoxFuture<'a, Result<(Named, Arc<Schema>)>> {
        Box::pin(async move {
            Ok(self.try_create_in(name, time_zone, &Change::of_all(statements)).await?)
        })
    }
}

impl Schema {
    /// Runs statements with the effect that they have one after another, and runs their jobs.
    pub fn apply<'a>(
        self: &'a Arc<Self>,
        statements: &'a [Statement],
    ) -> BoxFuture<'a, Result<Made>> {
        Box::pin(self.try_apply(statements).err_into())
    }

    /// Like `apply`, but returns the jobs of the last statement instead of running them.
    pub fn begin<'a>(
        self: &'a Arc<Self>,
        statements: &'a [Statement],
    ) -> BoxFuture<'a, Result<(Made, Vec<Job>)>> {
        Box::pin(self.try_begin(statements).err_into())
    }

    /// Completes a job, or waits for the worker that is running it.
    pub fn complete<'a>(self: &'a Arc<Self>, job: &'a Job) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.try_complete(job).err_into())
    }
}

impl Schema {
    /// Changes the schema, and waits until the change takes effect.
    pub async fn change(
        self: &Arc<Self>,
        work: &(dyn Fn(&mut Draft<'_>) -> Result<()> + Sync),
    ) -> Result<Made> {
        Ok(self.try_change(&|draft| Ok(work(draft)?)).await?)
    }
}

impl SchemaPin {
    /// Returns a newer catalog that the transaction may use, after a statement has failed because
    /// of an unknown table.
    pub async fn newer(&self, catalog: &Catalog, error: SqlError) -> Result<Arc<Catalog>> {
        Ok(self.try_newer(catalog, error.into()).await?)
    }
}

impl SnapshotSchema {
    /// Runs a point read (using complete keys) with the expected schema.
    pub async fn first_read<T>(&self, read: impl Future<Output = Result<T>>) -> Option<Result<T>> {
        Some(self.try_first_read(read.err_into()).await?.map_err(SqlError::from))
    }

    /// Rereads the schema after a statement has failed because of an unknown table.
    pub async fn newer(&self, error: SqlError) -> Result<Arc<Catalog>> {
        Ok(self.try_newer(error.into()).await?)
    }
}
