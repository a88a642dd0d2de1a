//! Writes rows with their index entries.

use crate::catalog::{Catalog, Table};
use crate::convert::{FromLive, Release, ToLive, wraps};
use crate::lease::Schema;
use crate::released::value::store;
use crate::{Result, Row, Value};
use proto::Key;
use std::sync::Arc;
use txn::client::ReadWrite;

pub use live::write::{InsertKind, MutationKind};

/// A change to one row. The columns must include the whole primary key. For a generated key
/// column, they include the columns that it depends on; an update may name the key column instead.
/// A deletion must have all key columns and no others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mutation {
    /// The kind of change.
    pub kind: MutationKind,
    /// The table name.
    pub table: String,
    /// The columns that have values.
    pub columns: Vec<String>,
    /// The values, one for each column.
    pub values: Vec<Value>,
}

/// Applies the changes from one statement or one list of mutations. Rows are written to the
/// transaction immediately, but their index entries are not written until [`finish`](Self::finish).
/// After an error, the caller must roll back to a savepoint to undo all changes.
pub struct Writer<'t>(live::write::Writer<'t>);

wraps!(Writer<'t> => live::write::Writer<'t>);

impl ToLive for Mutation {
    type Live = live::write::Mutation;
    fn to_live(&self) -> Self::Live {
        let Mutation { kind, table, columns, values } = self;
        live::write::Mutation {
            kind: *kind,
            table: table.clone(),
            columns: columns.clone(),
            values: values.to_live(),
        }
    }
}

impl FromLive<live::write::Mutation> for Mutation {
    fn from_live(live: live::write::Mutation) -> Mutation {
        let live::write::Mutation { kind, table, columns, values } = live;
        Mutation { kind, table, columns, values: values.release() }
    }
}

impl Mutation {
    /// Creates a mutation.
    pub fn new(kind: MutationKind, table: &str, columns: &[&str], values: Vec<Value>) -> Mutation {
        let columns = columns.iter().map(|column| (*column).to_owned()).collect();
        Mutation { kind, table: table.to_owned(), columns, values }
    }

    /// Creates a mutation that deletes the row with this primary key.
    pub fn deletion(table: &Table, key: Row) -> Mutation {
        live::write::Mutation::deletion(table.live(), key.to_live()).release()
    }
}

impl<'t> Writer<'t> {
    /// Begins a batch of changes.
    pub fn new(txn: &'t ReadWrite, catalog: &'t Catalog) -> Writer<'t> {
        live::write::Writer::new(txn, catalog.live()).release()
    }

    /// Allows changes to tables that have expressions or sequences.
    #[must_use]
    pub fn with(self, schema: &'t Schema) -> Writer<'t> {
        self.0.with(schema.live()).release()
    }

    /// Starts recording written rows for [`take_written`](Self::take_written).
    pub fn record(&mut self) {
        self.0.record()
    }

    /// Takes the recorded rows.
    pub fn take_written(&mut self) -> Vec<Row> {
        self.0.take_written().release()
    }

    /// Starts recording whether each written row replaces an existing row. `INSERT OR UPDATE` then
    /// always reads before it writes.
    pub fn record_updates(&mut self) {
        self.0.record_updates()
    }

    /// Takes the results of [`record_updates`](Self::record_updates), in write order.
    pub fn take_updates(&mut self) -> Vec<bool> {
        self.0.take_updates()
    }

    /// Applies the mutations in order.
    pub async fn apply(&mut self, mutations: &[Mutation]) -> Result<()> {
        Ok(self.0.apply(&mutations.to_live()).await?)
    }

    /// Inserts rows with values for `columns`, which are given by position.
    pub async fn insert(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
        kind: InsertKind,
    ) -> Result<u64> {
        Ok(self.0.insert(table.live(), columns, rows.to_live(), kind).await?)
    }

    /// Like `insert`, but skips each row that conflicts with a stored row, or with an earlier row
    /// in `rows`.
    pub async fn insert_or_skip(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
        unique: &[Option<usize>],
    ) -> Result<u64> {
        Ok(self.0.insert_or_skip(table.live(), columns, rows.to_live(), unique).await?)
    }

    /// Like `insert`, but inserts only the rows whose primary key is not taken.
    pub async fn insert_or_find(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
    ) -> Result<(u64, Vec<(Row, Row)>)> {
        self.0.insert_or_find(table.live(), columns, rows.to_live()).await.release()
    }

    /// Updates columns in rows that must already exist.
    pub async fn update_existing(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
    ) -> Result<u64> {
        Ok(self.0.update_existing(table.live(), columns, rows.to_live()).await?)
    }

    /// Resets `columns` to their defaults in each row.
    pub async fn reset(&self, table: &Table, columns: &[usize], rows: &mut [Row]) -> Result<()> {
        let mut live = rows.to_live();
        let done = self.0.reset(table.live(), columns, &mut live).await;
        store(rows, live);
        Ok(done?)
    }

    /// Replaces rows that the transaction has read under exclusive locks.
    pub fn replace(
        &mut self,
        table: &Arc<Table>,
        set: &[usize],
        rows: Vec<(Row, Row)>,
    ) -> Result<()> {
        Ok(self.0.replace(table.live(), set, rows.to_live())?)
    }

    /// Computes the values of a new column for rows that the transaction has read under exclusive
    /// locks.
    pub async fn compute(
        &mut self,
        table: &Arc<Table>,
        column: usize,
        rows: Vec<Row>,
    ) -> Result<()> {
        Ok(self.0.compute(table.live(), column, rows.to_live()).await?)
    }

    /// Deletes the rows with these keys, and all rows interleaved in them.
    pub async fn delete(&mut self, table: &Arc<Table>, keys: Vec<Key>) -> Result<u64> {
        Ok(self.0.delete(table.live(), keys).await?)
    }

    /// Deletes rows that the transaction has read under exclusive locks, and all rows interleaved
    /// in them.
    pub async fn delete_found(&mut self, table: &Arc<Table>, rows: Vec<Row>) -> Result<u64> {
        Ok(self.0.delete_found(table.live(), rows.to_live()).await?)
    }

    /// Adds entries for `rows` to an index that is being built.
    pub fn fill(&mut self, table: &Arc<Table>, index: usize, rows: &[(Key, Row)]) -> Result<()> {
        Ok(self.0.fill(table.live(), index, &rows.to_live())?)
    }

    /// Checks UNIQUE indexes and foreign keys, and writes all index entries.
    pub async fn finish(self) -> Result<()> {
        Ok(self.0.finish().await?)
    }
}
