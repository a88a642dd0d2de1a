//! The temporary tables of a session (G51). They exist only in this process's memory, and end with
//! the last handle of the database that has them.

use super::database::Database;
use parking_lot::Mutex;
use std::sync::Arc;
use tables::catalog::{Catalog, TemporaryTables};
use tables::{Prefix, Result};
use txn::client::PrivateRows;

/// The committed definitions and rows.
pub(crate) struct Temporary {
    prefix: Prefix,
    tables: Mutex<Arc<TemporaryTables>>,
    pub rows: Arc<PrivateRows>,
}

impl Temporary {
    pub fn tables(&self) -> Arc<TemporaryTables> {
        self.tables.lock().clone()
    }

    /// Keeps these tables after a commit, and frees the rows of all others.
    pub fn keep(&self, tables: TemporaryTables) {
        let ids = tables.key_ids();
        let start = self.prefix.as_bytes().len();
        let id_of = |key: &[u8]| key.get(start..)?.first_chunk().copied().map(u32::from_be_bytes);
        self.rows.retain(|key| id_of(key).is_some_and(|id| ids.contains(&id)));
        *self.tables.lock() = Arc::new(tables);
    }
}

impl Database {
    /// Returns a handle that can have temporary tables.
    pub(super) fn with_own_temporary(&self) -> Arc<Database> {
        let share = self.engine.memory.share();
        let reserve = move |bytes| {
            share.set(bytes).map_err(|_| {
                let message = "temporary tables would exceed the memory limit of queries; \
                               drop some, or raise --query-memory-mib";
                proto::Error::InvalidArgument(message.into())
            })
        };
        let prefix = self.prefix();
        let rows = PrivateRows::new(TemporaryTables::keys(prefix), Box::new(reserve));
        self.with_temporary(Some(Arc::new(Temporary { prefix, tables: Mutex::default(), rows })))
    }

    pub(super) fn with_temporary(&self, temporary: Option<Arc<Temporary>>) -> Arc<Database> {
        Arc::new(Database { temporary, ..self.copy() })
    }

    /// The temporary tables, if there are any.
    pub(crate) fn temporary_tables(&self) -> Option<Arc<TemporaryTables>> {
        Some(self.temporary.as_ref()?.tables()).filter(|tables| !tables.is_empty())
    }

    /// Adds the temporary tables to a stored catalog.
    pub(crate) fn shown(&self, stored: Arc<Catalog>) -> Result<Arc<Catalog>> {
        match self.temporary_tables() {
            Some(tables) => tables.over(&stored),
            None => Ok(stored),
        }
    }
}

#[doc(hidden)]
impl Database {
    /// Returns a handle without the temporary tables of a session.
    pub fn stored(self: &Arc<Self>) -> Arc<Database> {
        if self.temporary.is_some() { self.with_temporary(None) } else { self.clone() }
    }
}
