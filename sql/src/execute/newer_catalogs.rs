//! Repeats work that has failed only because its catalog was out of date.
//!
//! A new table, view or sequence, and an index that has been filled, count at once. A catalog can
//! therefore lack them while its lease still runs, and only an error shows that.

use futures::future::BoxFuture;
use std::sync::Arc;
use tables::catalog::Catalog;
use tables::lease::{SchemaPin, SnapshotSchema};
use tables::{Error, Result};

/// The catalogs that a transaction may use.
pub(crate) trait Catalogs: Sync {
    /// Returns a newer catalog than `used` that may cure `error`. Without one, returns the error.
    fn after<'a>(&'a self, used: &'a Catalog, error: Error) -> BoxFuture<'a, Result<Arc<Catalog>>>;
}

/// Runs `work` with a catalog, and again with each newer one that may cure its error. Work that fails
/// must leave no writes.
pub(crate) async fn retry_with_newer<T, F: Future<Output = Result<T>>>(
    catalogs: &dyn Catalogs,
    mut catalog: Arc<Catalog>,
    mut work: impl FnMut(Arc<Catalog>) -> F,
) -> Result<T> {
    loop {
        match work(catalog.clone()).await {
            Err(error) => catalog = catalogs.after(&catalog, error).await?,
            done => return done,
        }
    }
}

impl Catalogs for SchemaPin {
    fn after<'a>(&'a self, used: &'a Catalog, error: Error) -> BoxFuture<'a, Result<Arc<Catalog>>> {
        Box::pin(self.newer(used, error))
    }
}

impl Catalogs for SnapshotSchema {
    fn after<'a>(&'a self, used: &'a Catalog, error: Error) -> BoxFuture<'a, Result<Arc<Catalog>>> {
        Box::pin(async move {
            // A timestamp has only one right catalog.
            let right = self.newer(error.clone()).await?;
            if right.since == used.since { Err(error) } else { Ok(right) }
        })
    }
}
