//! Writes the rows of one `COPY`, whichever client or file they come from (G18).

use crate::Session;
use crate::execute::Transaction;
use crate::execute::session::timeout::Timer;
use crate::execute::transaction::Writes;
use crate::postgres::State;
use crate::query::stored::Writing;
use parking_lot::Mutex;
use std::sync::Arc;
use tables::Result;
use tables::catalog::{Catalog, Table};
use tables::write::{NewRows, Unchecked};

/// A `COPY` into a table. It inserts, so a stored key is an error.
///
/// The rows arrive in parts. They join the session's open transaction; without one, each part
/// commits by itself.
pub struct CopyLoad {
    table: String,
    /// Present if a row may refer to one in a later part.
    unchecked: Option<Mutex<Unchecked>>,
    moment: Writing,
    timer: Timer,
}

impl CopyLoad {
    /// Begins a load into a table of the session's catalog.
    pub fn new(session: &Session, catalog: &Catalog, table: &Table) -> CopyLoad {
        let refers_to_itself =
            catalog.referring(table.id()).iter().any(|other| other.id() == table.id());
        CopyLoad {
            table: table.name().to_owned(),
            unchecked: (refers_to_itself && session.in_transaction()).then(Mutex::default),
            moment: Writing { now: session.database().engine.ambient.now(), connection: None },
            timer: Timer::default(),
        }
    }

    /// Lets the load belong to a statement at the PostgreSQL port.
    pub(super) fn at_port(self, connection: Arc<State>, timer: Timer) -> CopyLoad {
        CopyLoad { moment: Writing { connection: Some(connection), ..self.moment }, timer, ..self }
    }

    /// Inserts a part, which must have rows.
    ///
    /// # Errors
    /// A row is refused. Earlier parts stay in the transaction.
    pub async fn write(&self, session: &mut Session, runs: &[NewRows<'_>]) -> Result<()> {
        let work = move |txn: Transaction| async move {
            self.moment.connection.iter().for_each(|connection| connection.note_writer(&txn.txn));
            let table = &self.table;
            let part = |unchecked| Writes::Part { table, runs, unchecked };
            let writes = self.unchecked.as_ref().map_or(Writes::Rows { table, runs }, part);
            txn.write(writes, Some(&self.moment)).await?;
            txn.written.set(txn.txn.bytes_in_memory())
        };
        session.change_within(self.timer.clone(), work).await
    }

    /// Checks the references that the parts have left open.
    ///
    /// # Errors
    /// A row refers to one that has not arrived.
    pub async fn finish(self, session: &mut Session) -> Result<()> {
        if self.unchecked.is_some() { self.write(session, &[]).await } else { Ok(()) }
    }
}
