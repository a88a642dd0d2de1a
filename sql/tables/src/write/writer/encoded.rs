//! Inserts rows that a loader has encoded, and sorted as bytes (I3).

use super::Writer;
use crate::catalog::{Access, Table};
use crate::error::{Error, Result};
use crate::value::{Row, Value};
use crate::write::{NewRows, stamped};
use proto::Key;
use std::sync::Arc;

/// The key and the value of a row, from a [`RowEncoder`].
pub type EncodedRow = (Key, proto::Value);

/// Encodes the rows of a table whose writer need not see their values.
#[derive(Clone, Debug)]
pub struct RowEncoder(Arc<Table>);

impl RowEncoder {
    /// Returns `None` for a table with indexes, constraints, commit timestamps or a change stream.
    pub fn new(table: &Arc<Table>) -> Option<RowEncoder> {
        let definition = table.definition();
        let is_plain = table.indexes().is_empty()
            && definition.checks.is_empty()
            && definition.foreign_keys.is_empty()
            && !table.is_watched()
            && !stamped::accepts_stamps(table);
        is_plain.then(|| RowEncoder(table.clone()))
    }

    /// Returns `None` unless the row is whole, valid, and needs no conversion.
    pub fn encode(&self, row: &[Value]) -> Option<EncodedRow> {
        let table = Some(&self.0).filter(|table| table.takes_as_given(row))?;
        Some((table.encode_key(row).ok()?, table.encode_row(row).ok()?))
    }

    /// The opposite of [`encode`](Self::encode).
    ///
    /// # Errors
    /// `Internal` if this encoder has not made the bytes.
    pub fn decode(&self, key: &[u8], value: &[u8]) -> Result<Row> {
        self.0
            .decode(key, value)?
            .ok_or_else(|| Error::internal("an encoded row has a foreign prefix"))
    }
}

impl Writer<'_> {
    /// Like [`insert_rows`](Self::insert_rows) for sorted rows. The table may have changed since the
    /// encoder was made.
    ///
    /// # Errors
    /// The same as for `insert_rows`.
    pub async fn insert_encoded(
        &mut self,
        encoder: &RowEncoder,
        rows: &[EncodedRow],
    ) -> Result<()> {
        let table = self.catalog.table(encoder.0.name())?;
        let is_same = table.definition() == encoder.0.definition()
            && table.path().range() == encoder.0.path().range();
        if is_same && self.takes_bytes(table) {
            self.catalog.check(table, Access::Insert(&Vec::from_iter(0..table.columns().len())))?;
            if self.are_new(table, rows, true).await?
                && self.find_orphan(table, rows).await?.is_none()
            {
                return self.put_encoded(table, rows);
            }
        }
        let rows = rows
            .iter()
            .map(|(key, value)| encoder.decode(key, value))
            .collect::<Result<Vec<Row>>>()?;
        let columns = encoder.0.columns().iter().map(|column| column.name.clone()).collect();
        let runs = [NewRows { columns, rows: rows.iter().collect(), is_sorted: true }];
        Box::pin(self.insert_rows(encoder.0.name(), &runs)).await
    }

    /// Whether [`put_encoded`](Self::put_encoded) does all that new rows of this table need.
    pub(super) fn takes_bytes(&self, table: &Arc<Table>) -> bool {
        self.written.is_none()
            && self.updates.is_none()
            && !self.has_cascades()
            && RowEncoder::new(table).is_some()
    }

    pub(super) fn put_encoded(&self, table: &Table, rows: &[EncodedRow]) -> Result<()> {
        table.check_writable()?;
        self.txn.put_distinct(rows, table.path().id());
        Ok(self.txn.check_size()?)
    }
}
