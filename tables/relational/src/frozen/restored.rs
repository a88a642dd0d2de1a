//! The catalog's entry points in the release 5c79e31. [`catalog`](crate::catalog) exports them at
//! their paths in that release.

use crate::catalog::store::Locked;
use crate::catalog::{Catalog, Descriptor, Record, Table, TableState, v1};
use crate::change::{CreateTable, Draft, Statement};
use crate::{ErrorKind, Result, SqlError};
use truetime::Timestamp;
use txn::client::ReadWrite;

impl TableState {
    /// Whether the table is in use at a timestamp, which must not be earlier than the commit of its
    /// descriptor.
    pub fn counts_at(self, at: Timestamp) -> bool {
        match self {
            TableState::Live { from } => at >= from,
            TableState::Dropping { until } => at < until,
        }
    }

    /// The state of the table in a record. An altered table was in use before the record.
    pub(crate) fn of(record: &Record) -> TableState {
        match (&record.before, &record.after) {
            (_, None) => TableState::Dropping { until: record.from },
            (None, Some(_)) => TableState::Live { from: record.from },
            (Some(_), Some(_)) => TableState::Live { from: Timestamp::MIN },
        }
    }
}

impl Table {
    /// Returns when the table is in use.
    pub fn state(&self) -> TableState {
        self.state
    }
}

/// Returns the descriptor of a new table that is in use at `from` and later.
///
/// # Errors
/// `Schema`, `Limit` or `UnknownTable` if the statement violates a schema rule. `Unsupported` if
/// the table has a feature that a [`Descriptor`] cannot express; a [`Draft`] accepts such a table.
pub fn describe(
    statement: &CreateTable,
    id: u32,
    from: Timestamp,
    catalog: &Catalog,
) -> Result<Descriptor> {
    let create = CreateTable { if_not_exists: false, ..statement.clone() };
    let mut draft = Draft::new(catalog, id);
    draft.apply(&Statement::CreateTable(create))?;
    let table = draft.finish(from).records.remove(&id).flatten().and_then(|record| record.after);
    v1::descriptor(&Record::new(None, from, table)).ok_or_else(|| {
        let message = format!("a level 1 descriptor cannot express table `{}`", statement.name);
        SqlError::new(ErrorKind::Unsupported, message)
    })
}

/// Takes a table out of use at `until`, or at the commit if `until` is [`Timestamp::MIN`]. Returns
/// `false` if there is no such table and `if_exists` is set.
///
/// # Errors
/// `UnknownTable`, or `Schema` if something depends on the table.
pub fn start_drop(
    txn: &ReadWrite,
    locked: &Locked,
    (name, if_exists): (&str, bool),
    until: Timestamp,
) -> Result<bool> {
    let mut draft = Draft::new(locked.timeline.last(), locked.stored.head.next_id);
    draft.apply(&Statement::DropTable { name: name.to_owned(), if_exists })?;
    if draft.is_empty() {
        return Ok(false);
    }
    locked.write(txn, &draft.finish(until));
    Ok(true)
}

/// Deletes the record of a dropped table whose rows are gone. Does nothing if the record is already
/// deleted, or if the record of a child table needs it. The id is not reused.
pub fn finish_drop(txn: &ReadWrite, locked: &Locked, id: u32) {
    if let Some(changes) = locked.stored.forget(id) {
        locked.write(txn, &changes);
    }
}
