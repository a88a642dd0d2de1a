//! The functions of [`crate::write`] that return an [`SqlError`](super::SqlError).

use super::Result;
use crate::catalog::Table;

use crate::value::Row;
use crate::write::{InsertKind, Mutation, Writer};
use proto::Key;
use std::sync::Arc;

impl Writer<'_> {
    /// Applies the mutations in order.
    pub async fn apply(&mut self, mutations: &[Mutation]) -> Result<()> {
        Ok(self.try_apply(mutations).await?)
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
        Ok(self.try_insert_or_skip(table, columns, rows, unique).await?)
    }

    /// Like `insert`, but inserts only the rows whose primary key is not taken.
    pub async fn insert_or_find(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
    ) -> Result<(u64, Vec<(Row, Row)>)> {
        Ok(self.try_insert_or_find(table, columns, rows).await?)
    }
}

impl<'t> Writer<'t> {
    /// Checks UNIQUE indexes and foreign keys, and writes all index entries.
    pub async fn finish(self) -> Result<()> {
        Ok(self.try_finish().await?)
    }

    /// Inserts rows with values for `columns`, which are given by position.
    pub async fn insert(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
        kind: InsertKind,
    ) -> Result<u64> {
        Ok(self.try_insert(table, columns, rows, kind).await?)
    }

    /// Updates columns in rows that must already exist.
    pub async fn update_existing(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
    ) -> Result<u64> {
        Ok(self.try_update_existing(table, columns, rows).await?)
    }

    /// Resets `columns` to their defaults in each row.
    pub async fn reset(&self, table: &Table, columns: &[usize], rows: &mut [Row]) -> Result<()> {
        Ok(self.try_reset(table, columns, rows).await?)
    }

    /// Replaces rows that the transaction has read under exclusive locks.
    pub fn replace(
        &mut self,
        table: &Arc<Table>,
        set: &[usize],
        rows: Vec<(Row, Row)>,
    ) -> Result<()> {
        Ok(self.try_replace(table, set, rows)?)
    }

    /// Computes the values of a new column for rows that the transaction has read under exclusive
    /// locks.
    pub async fn compute(
        &mut self,
        table: &Arc<Table>,
        column: usize,
        rows: Vec<Row>,
    ) -> Result<()> {
        Ok(self.try_compute(table, column, rows).await?)
    }

    /// Deletes the rows with these keys, and all rows interleaved in them.
    pub async fn delete(&mut self, table: &Arc<Table>, keys: Vec<Key>) -> Result<u64> {
        Ok(self.try_delete(table, keys).await?)
    }

    /// Deletes rows that the transaction has read under exclusive locks, and all rows interleaved
    /// in them.
    pub async fn delete_found(&mut self, table: &Arc<Table>, rows: Vec<Row>) -> Result<u64> {
        Ok(self.try_delete_found(table, rows).await?)
    }

    /// Adds entries for `rows` to an index that is being built.
    pub fn fill(&mut self, table: &Arc<Table>, index: usize, rows: &[(Key, Row)]) -> Result<()> {
        Ok(self.try_fill(table, index, rows)?)
    }
}
