//! Chooses the schema for a read-only transaction, which is the schema at its read timestamp (R6).
//!
//! A strong or exact timestamp bound determines the read timestamp. With any other bound, the
//! timestamp stays open until the first read fixes it, and so does the schema. However, a statement
//! needs a schema before it can read.
//!
//! ```text
//!   one schema is valid from the oldest permitted timestamp on, and a read names whole keys
//!     │ yes                                                     │ no
//!   read with that schema, which fixes the timestamp          ask every group for its safe time,
//!     │                                                       which fixes the timestamp
//!   is the schema valid at that timestamp? ── no ────────────▶  │
//!     │ yes                                                   read with the schema of the timestamp
//!   done: one call
//! ```
//!
//! Invariant: a statement returns rows only if it read them with the schema in force at the read
//! timestamp.
//!
//! A role's current rights always apply. Otherwise a read at a past timestamp could use a privilege
//! that has since been revoked.

use super::Schema;
use super::pin::may_be_outdated;
use crate::catalog::{Catalog, Rights, TemporaryTables};
use crate::error::{Error, Result};
use crate::value::timestamp_text;
use std::future::Future;
use std::sync::{Arc, OnceLock};
use txn::client::Snapshot;

/// The schema of a read-only transaction. Clones share the state.
#[derive(Clone)]
pub struct SnapshotSchema {
    schema: Arc<Schema>,
    snapshot: Snapshot,
    /// The schema at the oldest timestamp that the bound permits and, as far as is known, at later
    /// ones.
    expected: Arc<Catalog>,
    /// The schema at the read timestamp. Empty until that timestamp is fixed.
    settled: Arc<OnceLock<Arc<Catalog>>>,
    reader: Reader,
}

/// What makes the catalog of a session differ from the stored one.
#[derive(Clone)]
struct Reader {
    /// The current rights of the session's role, or `None` if the session has no role.
    rights: Option<Arc<Rights>>,
    temporary: Option<Arc<TemporaryTables>>,
}

impl SnapshotSchema {
    /// Finds the schema for a snapshot. The timestamp stays open if one schema is valid for all
    /// timestamps that the bound permits. `role` is the session's role.
    ///
    /// # Errors
    /// The timestamp cannot be fixed, the catalog cannot be read, or the role does not exist
    /// (`PermissionDenied`).
    pub async fn choose(
        schema: Arc<Schema>,
        snapshot: Snapshot,
        role: Option<&str>,
        temporary: Option<Arc<TemporaryTables>>,
    ) -> Result<SnapshotSchema> {
        let rights = match role {
            Some(role) => Some(Box::pin(schema.rights(role)).await?),
            None => None,
        };
        let (reader, settled) = (Reader { rights, temporary }, Arc::new(OnceLock::new()));
        if snapshot.fixed().is_none()
            && let Some(expected) = schema.catalog_from(snapshot.timestamp())
        {
            let expected = reader.catalog(expected)?;
            return Ok(SnapshotSchema { schema, snapshot, expected, settled, reader });
        }
        fix_timestamp(&snapshot).await?;
        let expected = reader.catalog(schema.at(&snapshot).await?)?;
        let settled = Arc::new(OnceLock::from(expected.clone()));
        Ok(SnapshotSchema { schema, snapshot, expected, settled, reader })
    }

    /// Returns the schema at the read timestamp. While that timestamp is open, returns the expected
    /// schema.
    pub fn catalog(&self) -> &Arc<Catalog> {
        self.settled.get().unwrap_or(&self.expected)
    }

    /// The schema for a [first read](Self::first_read), or `None` if the timestamp is already
    /// fixed.
    pub fn expected(&self) -> Option<&Arc<Catalog>> {
        self.snapshot.fixed().is_none().then_some(&self.expected)
    }

    /// Runs a point read (using complete keys) with the [expected](Self::expected) schema. The read
    /// fixes the timestamp. Returns `None` if the read may have used the wrong schema for that
    /// timestamp. The caller must then run the statement again with the [settled](Self::settle)
    /// schema.
    pub async fn first_read<T>(&self, read: impl Future<Output = Result<T>>) -> Option<Result<T>> {
        let outcome = read.await;
        match (&outcome, self.snapshot.fixed()) {
            (Err(error), _) if may_be_outdated(&self.expected, error) => return None,
            (Err(_), None) => return Some(outcome),
            (Ok(_), None) => return None, // a key part is NULL, so nothing was read
            (_, Some(_)) => {}
        }
        // Get the schema at the read timestamp. If the lease expired before that timestamp, this
        // call rereads the catalog (S1).
        match self.schema.at(&self.snapshot).await.and_then(|of| self.reader.catalog(of)) {
            Ok(catalog) => {
                let counts = catalog.since == self.expected.since;
                self.settled.get_or_init(|| catalog);
                counts.then_some(outcome)
            }
            Err(error) => Some(Err(error)),
        }
    }

    /// Fixes the timestamp, if it is still open, and returns the schema at that timestamp.
    ///
    /// # Errors
    /// The timestamp cannot be fixed, or the catalog cannot be read.
    pub async fn settle(&self) -> Result<Arc<Catalog>> {
        if let Some(catalog) = self.settled.get() {
            return Ok(catalog.clone());
        }
        fix_timestamp(&self.snapshot).await?;
        let catalog = self.reader.catalog(self.schema.at(&self.snapshot).await?)?;
        Ok(self.settled.get_or_init(|| catalog).clone())
    }

    /// Returns the schema from catalog rows that were read at the transaction's timestamp or later,
    /// for statements that show the schema.
    ///
    /// # Errors
    /// The same as for [`settle`](Self::settle).
    pub async fn fresh(&self) -> Result<Arc<Catalog>> {
        self.settle().await?;
        let catalog = self.schema.fresh_at(&self.snapshot).await?;
        self.reader.catalog(catalog)
    }

    /// Rereads the schema after a statement has failed because of an unknown table or an unfilled
    /// index. Another client may have just created the table, or filled the index.
    ///
    /// # Errors
    /// Returns `error`, possibly with a hint, if the statement already used the correct schema for
    /// the timestamp. Otherwise, the same as for [`settle`](Self::settle).
    pub async fn newer(&self, error: Error) -> Result<Arc<Catalog>> {
        if !may_be_outdated(self.catalog(), &error) {
            return Err(error);
        }
        self.settle().await?;
        match self.schema.reread_at(&self.snapshot).await? {
            Some(catalog) if catalog.since != self.catalog().since => self.reader.catalog(catalog),
            _ => Err(self.not_then(error).await),
        }
    }

    /// Adds a hint to the error if the table was missing at the read timestamp but exists now.
    async fn not_then(&self, error: Error) -> Error {
        let name = error.table().filter(|name| self.catalog().find(name).is_none());
        let newest = self.schema.current().await;
        let is_there = |name: &str| newest.as_ref().is_ok_and(|(now, _)| now.find(name).is_some());
        if !name.is_some_and(is_there) {
            return error;
        }
        let then = timestamp_text(self.snapshot.timestamp());
        error.with_hint(format!("this query reads as of {then}; the table was created later"))
    }
}

/// Fixes a snapshot's timestamp, if it is still open. Here and elsewhere, large futures on rare
/// paths are boxed. Otherwise every read would have to allocate and copy space for them.
async fn fix_timestamp(snapshot: &Snapshot) -> Result<()> {
    if snapshot.fixed().is_none() {
        Box::pin(snapshot.settle()).await?;
    }
    Ok(())
}

impl Reader {
    fn catalog(&self, mut stored: Arc<Catalog>) -> Result<Arc<Catalog>> {
        if let Some(tables) = &self.temporary {
            stored = tables.over(&stored)?;
        }
        Ok(match &self.rights {
            Some(rights) => stored.with_rights(rights.clone()),
            None => stored,
        })
    }
}
