//! The temporary tables of a session (G51). They exist only in this process's memory, and end with
//! the last handle of the database that has them.

use super::database::Database;
use parking_lot::Mutex;
use std::sync::Arc;
use tables::Result;
use tables::catalog::{Catalog, OnCommit, TemporaryTables};
use txn::client::PrivateRows;

/// The committed definitions and rows.
pub(crate) struct Temporary {
    tables: Mutex<Arc<TemporaryTables>>,
    pub rows: Arc<PrivateRows>,
}

impl Temporary {
    pub fn tables(&self) -> Arc<TemporaryTables> {
        self.tables.lock().clone()
    }

    /// Keeps these tables after a commit, and frees the rows of all others.
    pub fn keep(&self, tables: TemporaryTables) {
        self.rows.retain(
            tables.keys_with(OnCommit::PreserveRows),
            tables.keys_with(OnCommit::DeleteRows),
        );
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
        let rows = PrivateRows::new(TemporaryTables::keys(self.prefix()), Box::new(reserve));
        self.with_temporary(Some(Arc::new(Temporary { tables: Mutex::default(), rows })))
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
