//! The released functions that read and write rows without SQL, or read a result.

use crate::execute::{Database, ReadOnlyTransaction, ResultSet, Transaction};
use futures::TryFutureExt;
use futures::future::BoxFuture;
use proto::request::{LockMode, Receipt};
use std::sync::Arc;
use tables::catalog::{Access, Table};
use tables::read::{Span, TableRows};
use tables::write::Mutation;
use tables::{Error, Result, Row, Value};

impl ResultSet {
    /// Returns the next batch of rows, which is never empty, or `None` after the last row.
    ///
    /// # Errors
    /// The query has failed. No rows follow.
    pub async fn next_batch(&mut self) -> Result<Option<Vec<Row>>> {
        Ok(self.try_next_batch().await?)
    }

    /// Returns all rows. Intended for small results.
    ///
    /// # Errors
    /// The same as for [`next_batch`](Self::next_batch).
    pub async fn collect(self) -> Result<Vec<Row>> {
        Ok(self.try_collect().await?)
    }
}

impl Transaction {
    /// Looks up a table by name.
    ///
    /// # Errors
    /// `UnknownTable`.
    pub async fn table(&self, name: &str) -> Result<Arc<Table>> {
        Ok(self.try_table(name).await?)
    }

    /// Reads rows under locks, by primary key or index key. See [`TableRows::within`]. `access`
    /// says what the caller will do with the rows.
    ///
    /// # Errors
    /// Fails if a key has the wrong number of values, or with `PermissionDenied`.
    pub fn rows_within(
        &self,
        table: &Arc<Table>,
        index: Option<usize>,
        spans: &[Span],
        mode: LockMode,
        access: Access<'_>,
    ) -> Result<TableRows> {
        Ok(self.try_rows_within(table, index, spans, mode, access)?)
    }

    /// Reads all columns of the row with this primary key, under a shared lock.
    ///
    /// # Errors
    /// `UnknownTable`, `Type` or `Aborted`. Propagate `Aborted` out of the closure.
    pub fn read<'a>(
        &'a self,
        table: &'a str,
        key: &'a [Value],
    ) -> BoxFuture<'a, Result<Option<Row>>> {
        Box::pin(self.try_read(table, key).err_into())
    }

    /// Reads the complete rows with the given primary keys, under exclusive locks. Use this when
    /// the transaction is about to write those rows.
    ///
    /// # Errors
    /// `UnknownTable`, `Type` or `Aborted`. Propagate `Aborted` out of the closure.
    pub fn read_to_change<'a>(
        &'a self,
        table: &'a str,
        keys: &'a [&'a [Value]],
    ) -> BoxFuture<'a, Result<Vec<Option<Row>>>> {
        Box::pin(self.try_read_to_change(table, keys).err_into())
    }

    /// Like [`read`](Self::read), but an error has its code and its subject.
    pub fn try_read<'a>(
        &'a self,
        table: &'a str,
        key: &'a [Value],
    ) -> BoxFuture<'a, Result<Option<Row>, Error>> {
        Box::pin(self.read_exact(table, key).map_ok(released_row))
    }

    /// Like [`read_to_change`](Self::read_to_change), but an error has its code and its subject.
    pub fn try_read_to_change<'a>(
        &'a self,
        table: &'a str,
        keys: &'a [&'a [Value]],
    ) -> BoxFuture<'a, Result<Vec<Option<Row>>, Error>> {
        Box::pin(
            self.read_exact_to_change(table, keys)
                .map_ok(|rows| rows.into_iter().map(released_row).collect()),
        )
    }

    /// Buffers mutations in order. Consecutive mutations of the same kind are checked together.
    ///
    /// # Errors
    /// Fails with the same errors as the equivalent statements. On error, nothing is buffered.
    pub fn buffer_all<'a>(&'a self, mutations: &'a [Mutation]) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.try_buffer_all(mutations).err_into())
    }
}

impl ReadOnlyTransaction {
    /// Looks up a table by name, in the schema as of the transaction's timestamp.
    ///
    /// # Errors
    /// `UnknownTable`.
    pub async fn table(&self, name: &str) -> Result<Arc<Table>> {
        Ok(self.try_table(name).await?)
    }

    /// Reads rows by primary key or index key. See [`TableRows::within`]. `columns` lists the
    /// positions of the columns that the caller uses.
    ///
    /// # Errors
    /// Fails if a key has the wrong number of values, or with `PermissionDenied`.
    pub fn rows_within(
        &self,
        table: &Arc<Table>,
        index: Option<usize>,
        spans: &[Span],
        columns: &[usize],
    ) -> Result<TableRows> {
        Ok(self.try_rows_within(table, index, spans, columns)?)
    }

    /// Like [`read`](Self::read), but an error has its code and its subject.
    pub fn try_read<'a>(
        &'a self,
        table: &'a str,
        key: &'a [Value],
    ) -> BoxFuture<'a, Result<Option<Row>, Error>> {
        Box::pin(self.read_exact(table, key).map_ok(released_row))
    }

    /// Reads all columns of the row with this primary key.
    ///
    /// # Errors
    /// `UnknownTable`, `Type`, `SnapshotTooOld`.
    pub fn read<'a>(
        &'a self,
        table: &'a str,
        key: &'a [Value],
    ) -> BoxFuture<'a, Result<Option<Row>>> {
        Box::pin(self.try_read(table, key).err_into())
    }
}

impl Database {
    /// Applies mutations in one transaction.
    ///
    /// # Errors
    /// Fails with the same errors as the equivalent statements and the commit. After
    /// `OutcomeUnknown`, either all of the mutations were applied or none were. After any other
    /// error, none were.
    pub async fn apply(&self, mutations: Vec<Mutation>) -> Result<Receipt> {
        Ok(self.try_apply(mutations).await?)
    }
}

/// Cuts a row for a program, which may expect every TIMESTAMP as `Value::Timestamp`.
fn released_row(mut row: Option<Row>) -> Option<Row> {
    row.iter_mut().flatten().for_each(Value::drop_nanos);
    row
}
