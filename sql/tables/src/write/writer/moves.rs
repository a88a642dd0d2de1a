//! Updates that change the primary key of a row (G14).

use super::{Keyed, Writer, check_distinct, exists, keys_of};
use crate::capture;
use crate::catalog::Table;
use crate::encoding::{pack, unpack};
use crate::error::{Error, Result};
use crate::value::Row;
use crate::write::children::below;
use crate::write::stamped;
use proto::claim::Columns;
use std::sync::Arc;

impl Writer<'_> {
    /// Like [`replace`](Self::replace), but the key may change. All old rows go before the first
    /// new one comes. Foreign keys see an update.
    ///
    /// # Errors
    /// As for `replace` and `insert`. `Unsupported` for a row with interleaved children.
    pub async fn rekey(
        &mut self,
        table: &Arc<Table>,
        set: &[usize],
        rows: Vec<(Row, Row)>,
    ) -> Result<()> {
        self.catalog.check(table, crate::catalog::Access::Update(set))?;
        self.move_rows(table, set, rows).await
    }

    pub(super) async fn move_rows(
        &mut self,
        table: &Arc<Table>,
        set: &[usize],
        rows: Vec<(Row, Row)>,
    ) -> Result<()> {
        let (old, new) = self.updated(table, set, rows)?;
        let keyed = |rows: Vec<Row>| -> Result<Vec<Keyed>> {
            rows.into_iter().map(|row| Ok((table.encode_key(&row)?, row))).collect()
        };
        let (old, new) = (keyed(old)?, keyed(new)?);
        check_distinct(table, &new)?;
        let has_children = self.catalog.children(table.id()).next().is_some();
        for ((key, row), (to, _)) in old.iter().zip(&new) {
            if has_children
                && key != to
                && !below(self.txn, self.catalog, table, key, None).await?.keys.is_empty()
            {
                return Err(Error::unsupported(
                    "a row with interleaved rows cannot get another key",
                ));
            }
            self.entries.change(table, key, Some(row), None)?;
            capture::note(self.txn, table, key, Some(row), None, &[])?;
            stamped::delete(self.txn, table.path(), key.clone());
        }
        for ((key, row), (_, after)) in old.iter().zip(&new) {
            self.references.leave(self.catalog, table, key, row, after)?;
        }
        match &mut self.moved {
            Some(moved) => {
                new.iter().try_for_each(|(key, row)| moved.push(self.txn, key, &pack(row)?))
            }
            None => self.arrive(table, new).await,
        }
    }

    /// Makes the new rows of [`rekey`](Self::rekey) wait for [`finish_some_moves`](Self::finish_some_moves).
    pub fn defer_moves(&mut self) {
        self.moved.get_or_insert_default();
    }

    /// Writes a portion of the rows that have waited. Returns `false` if none was left.
    ///
    /// # Errors
    /// As for [`rekey`](Self::rekey).
    pub async fn finish_some_moves(&mut self, table: &Arc<Table>) -> Result<bool> {
        if let Some(mut moved) = self.moved.take() {
            self.arriving = Some(Box::new(moved.drain(self.txn)?));
        }
        let Some(arriving) = &mut self.arriving else { return Ok(false) };
        let Some(portion) = arriving.portion().await? else { return Ok(false) };
        let rows =
            portion.into_iter().map(|(key, row)| Ok((key, unpack(&row, table.columns().len())?)));
        let rows = rows.collect::<Result<Vec<Keyed>>>()?;
        check_distinct(table, &rows)?;
        self.arrive(table, rows).await.map(|()| true)
    }

    async fn arrive(&mut self, table: &Arc<Table>, new: Vec<Keyed>) -> Result<()> {
        let inserting = self.txn.clone().inserting();
        let found = stamped::get_many(&inserting, table, &keys_of(&new), Columns::ALL).await?;
        if let Some(index) = found.iter().position(Option::is_some) {
            return Err(exists(table, &new[index].1));
        }
        self.check_parents(table, &new).await?;
        self.put_new(table, new).map(drop)
    }
}
