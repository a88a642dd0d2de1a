//! The schema that a read-write transaction relies on, and how it follows schema changes (G31).

use super::Transaction;
use crate::execute::newer_catalogs::Catalogs;
use futures::future::BoxFuture;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use tables::catalog::Catalog;
use tables::lease::SchemaPin;
use tables::{Error, ErrorKind, Result};
use txn::client::Retryable;

/// The schema of a read-write transaction. Its first use chooses it, so a schema change does not
/// abort a transaction that has done nothing.
pub(in crate::execute) struct Pins {
    /// The schema when the transaction began.
    pub begun: SchemaPin,
    /// The schema that the transaction relies on.
    pub used: OnceLock<Used>,
    /// Whether it has begun DDL, which may have locked the counters of sequences.
    pub has_defined: AtomicBool,
}

/// A pin in use, and its successor after a schema change that the transaction survives (G31).
pub(in crate::execute) struct Used {
    pub pin: SchemaPin,
    next: OnceLock<Box<Used>>,
}

impl Used {
    fn new(pin: SchemaPin) -> Used {
        Used { pin, next: OnceLock::new() }
    }

    pub fn last(&self) -> &Used {
        self.next.get().map_or(self, |next| next.last())
    }
}

impl Transaction {
    /// The schema that the transaction relies on from now on.
    pub(in crate::execute) fn pin(&self) -> &SchemaPin {
        if let Some(draft) = &self.draft {
            return draft.last().migration.pin();
        }
        &self.pins.used.get_or_init(|| Used::new(self.pins.begun.clone())).last().pin
    }

    /// Like [`pin`](Self::pin), but a transaction that has done nothing gets the current schema.
    /// Any other transaction fails with `Aborted` if something that it has used has changed (G31).
    pub(in crate::execute) async fn enter(&self) -> Result<&SchemaPin> {
        match &self.draft {
            None => self.enter_stored().await,
            Some(draft) if draft.migration.has_schema_lock() => Ok(self.pin()),
            Some(draft) => Box::pin(self.follow_with(draft)).await,
        }
    }

    /// Like [`enter`](Self::enter), without the transaction's own schema.
    pub(super) async fn enter_stored(&self) -> Result<&SchemaPin> {
        if let Some(used) = self.pins.used.get().map(Used::last) {
            let Some(next) = used.pin.follow(&self.txn).await? else { return Ok(&used.pin) };
            return Ok(&used.next.get_or_init(|| Box::new(Used::new(next))).pin);
        }
        let current = Box::pin(self.pins.begun.renewed()).await?;
        Ok(&self.pins.used.get_or_init(|| Used::new(current)).pin)
    }

    /// See [`SchemaPin::newer`].
    pub(super) async fn newer(&self, catalog: &Catalog, error: Error) -> Result<Arc<Catalog>> {
        if self.draft.as_ref().is_some_and(|draft| !draft.migration.has_schema_lock())
            && error.kind() == ErrorKind::UnknownTable
        {
            self.pins.begun.schema().newest().await;
            let newest = self.enter().await?.catalog();
            return if newest.since > catalog.since { Ok(newest.clone()) } else { Err(error) };
        }
        if !self.txn.isolation().is_read_committed() || error.is_aborted() {
            return self.as_old_as_rows(self.pin().newer(catalog, error).await?);
        }
        match self.pin().newer(catalog, error).await {
            Err(error) if !error.is_aborted() => Err(error),
            _ => Ok(self.enter().await?.catalog().clone()),
        }
    }

    /// Aborts if the catalog is newer than the snapshot, in which a new index would lack entries.
    pub(super) fn as_old_as_rows(&self, catalog: Arc<Catalog>) -> Result<Arc<Catalog>> {
        if self.txn.snapshot_timestamp().is_some_and(|at| at < catalog.since) {
            let message = "the schema has changed since the transaction's snapshot";
            return Err(Error::new(ErrorKind::Aborted, message));
        }
        Ok(catalog)
    }
}

impl Catalogs for Transaction {
    fn after<'a>(&'a self, used: &'a Catalog, error: Error) -> BoxFuture<'a, Result<Arc<Catalog>>> {
        Box::pin(self.newer(used, error))
    }
}
