//! Inserts rows whose keys have no stored row of the table between them (I3). One scan of their
//! range then replaces a read of each key.

use super::{InsertKind, Writer, check_distinct, keys_of};
use crate::Value;
use crate::catalog::{Access, Table};
use crate::error::Result;
use crate::plants;
use crate::value::Row;
use crate::write::stamped;
use proto::claim::{Claim, Columns};
use proto::keys::key_after;
use proto::plant::has_fault;
use proto::request::LockMode;
use proto::{Key, KeyRange};
use std::sync::Arc;

/// The scan gives up after this many rows of other tables, such as parents.
const OTHER_ROWS_MAX: u32 = 256;

/// A batch of a load has more than this fraction of a portion.
const LOAD_FRACTION: usize = 16;

impl Writer<'_> {
    /// Has the effect of an `INSERT`, and locks the table's keys from the first row to the last.
    pub(in crate::write) async fn insert_sorted(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
    ) -> Result<u64> {
        let (rows, _) = self.proposed(table, columns, rows, InsertKind::Insert).await?;
        if !self.is_vacant(table, &keys_of(&rows)).await? {
            return self.insert_new(table, rows).await;
        }
        check_distinct(table, &rows)?;
        self.check_parents(table, &rows).await?;
        self.put_new(table, rows)
    }

    /// Inserts rows in the order of their keys, without a copy. Writes nothing and returns `false`
    /// unless they are whole, need no conversion, and have new keys.
    pub(in crate::write) async fn insert_as_given(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: &[&Row],
        is_sorted: bool,
    ) -> Result<bool> {
        let is_plain = columns.iter().copied().eq(0..table.columns().len())
            && table.definition().checks.is_empty()
            && !table.is_watched();
        let checked = if has_fault(plants::LATE_CELL_UNCHECKED) { 1 } else { rows.len() };
        if !is_plain || !rows.iter().take(checked).all(|row| table.takes_as_given(row)) {
            return Ok(false);
        }
        self.catalog.check(table, Access::Insert(columns))?;
        let mut rows = rows
            .iter()
            .map(|row| Ok((table.encode_key(row)?, *row)))
            .collect::<Result<Vec<(Key, &Row)>>>()?;
        rows.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        if !self.are_new(table, &rows, is_sorted).await? {
            return Ok(false);
        }
        self.check_parents(table, &rows).await?;
        if self.takes_bytes(table) {
            let encoded = rows.into_iter().map(|(key, row)| Ok((key, table.encode_row(row)?)));
            self.put_encoded(table, &encoded.collect::<Result<Vec<_>>>()?)?;
        } else {
            rows.into_iter().try_for_each(|(key, row)| self.put(table, key, None, row))?;
        }
        Ok(true)
    }

    /// Whether the keys ascend and have no rows. If so, they are locked.
    pub(super) async fn are_new<R>(
        &self,
        table: &Table,
        rows: &[(Key, R)],
        is_sorted: bool,
    ) -> Result<bool> {
        let keys = keys_of(rows);
        if !keys.is_sorted_by(|one, next| one < next) {
            return Ok(false);
        }
        let is_vacant = (is_sorted || self.fill_their_range(table, &keys))
            && self.is_vacant(table, &keys).await?;
        Ok(is_vacant
            || stamped::read_new(self.txn, table, &keys).await?.iter().all(Option::is_none))
    }

    /// Whether many distinct keys ascend, and a lock on their range would block nobody else, because
    /// no key fits between them (Z6).
    pub(super) fn fill_their_range(&self, table: &Table, keys: &[Key]) -> bool {
        let txn = self.txn;
        keys.len() > txn.sizes().portion_keys / LOAD_FRACTION
            && txn.may_spill()
            && !txn.has_unknown_keys()
            && txn.snapshot_timestamp().is_none()
            && keys.is_sorted()
            && are_consecutive(table, keys)
    }

    /// Whether the range of the keys certainly has no row of their table.
    pub(super) async fn is_vacant(&self, table: &Table, keys: &[Key]) -> Result<bool> {
        let Some((first, last)) = keys.iter().min().zip(keys.iter().max()) else { return Ok(true) };
        if stamped::accepts_stamps(table)
            && keys.iter().any(|key| stamped::is_pending(table, table.path(), key))
        {
            return Ok(false);
        }
        if let Some(schema) = self.schema.filter(|_| has_fault(plants::RANGE_UNLOCKED)) {
            return Ok(schema.read_unlocked(keys).await?.iter().all(Option::is_none));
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

/// Whether distinct, ascending keys differ only in a last integer, which skips no value.
fn are_consecutive(table: &Table, keys: &[Key]) -> bool {
    let values = |key: Option<&Key>| table.layout().decode(key?);
    match (values(keys.first()).as_deref(), values(keys.last()).as_deref()) {
        (Some([head @ .., Value::Int64(first)]), Some([other @ .., Value::Int64(last)])) => {
            head == other && first.abs_diff(*last) < keys.len() as u64
        }
        _ => false,
    }
}
