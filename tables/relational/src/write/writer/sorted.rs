//! Inserts rows whose keys have no stored row of the table between them (I3). One scan of their
//! range then replaces a read of each key.

use super::{InsertKind, Keyed, Writer, check_distinct, keys_of};
use crate::catalog::Table;
use crate::error::Result;
use crate::value::Row;
use crate::write::stamped;
use proto::KeyRange;
use proto::claim::{Claim, Columns};
use proto::keys::key_after;
use proto::plant::{Fault, has_fault};
use proto::request::LockMode;
use std::sync::Arc;

/// The scan gives up after this many rows of other tables, such as parents.
const OTHER_ROWS_MAX: u32 = 256;

impl Writer<'_> {
    /// Has the effect of an `INSERT`, and locks the table's keys from the first row to the last.
    pub(in crate::write) async fn insert_sorted(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
    ) -> Result<u64> {
        let (rows, _) = self.proposed(table, columns, rows, InsertKind::Insert).await?;
        if !self.is_vacant(table, &rows).await? {
            return self.insert_new(table, rows).await;
        }
        check_distinct(table, &rows)?;
        self.check_parents(table, &rows).await?;
        self.put_new(table, rows)
    }

    /// Whether the range of the rows certainly has no row of their table.
    async fn is_vacant(&self, table: &Table, rows: &[Keyed]) -> Result<bool> {
        let keys = || rows.iter().map(|(key, _)| key);
        let Some((first, last)) = keys().min().zip(keys().max()) else { return Ok(true) };
        if keys().any(|key| stamped::is_pending(table, table.path(), key)) {
            return Ok(false);
        }
        if let Some(schema) = self.schema.filter(|_| has_fault(Fault::RangeUnlocked)) {
            return Ok(schema.read_unlocked(&keys_of(rows)).await?.iter().all(Option::is_none));
        }
        let writer = self.txn.claiming(Claim::writer(table.path().id(), Columns::ALL));
        let range = KeyRange { start: first.clone(), end: key_after(last) };
        for (group, piece) in writer.pieces_of(&range) {
            let page = writer.scan_page(group, &piece, OTHER_ROWS_MAX, LockMode::Exclusive).await?;
            if page.resume.is_some() || page.rows.iter().any(|row| table.layout().is_own(row.key)) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
