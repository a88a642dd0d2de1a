//! Writes the rows of a frozen table in their new form (G30). Constraints are checked afterwards.

use super::{Keyed, Writer, check_ungenerated, exists, generate};
use crate::catalog::{Table, TableIndex};
use crate::error::Result;
use crate::value::Row;
use crate::write::stamped;
use proto::claim::Columns;
use std::sync::Arc;

impl Writer<'_> {
    /// Removes the entries of rows from the indexes with these positions.
    pub(crate) fn unindex(&self, table: &Table, indexes: &[usize], rows: &[Keyed]) -> Result<()> {
        for index in indexes.iter().map(|position| &table.indexes()[*position]) {
            for (_, row) in rows {
                for (key, _) in index.entries(table.columns(), row)? {
                    stamped::delete(self.txn, index.path(), key);
                }
            }
        }
        Ok(())
    }

    /// Stores rows and their entries. The columns that `old` lacks get their defaults.
    pub(crate) async fn rewrite(
        &mut self,
        old: &Table,
        table: &Arc<Table>,
        mut rows: Vec<Row>,
    ) -> Result<()> {
        let rules = self.rules(table)?;
        if let Some(rules) = rules {
            let is_new = |at: usize| old.definition().column(table.columns()[at].id).is_none();
            self.complete(rules, &mut rows, &is_new).await?;
        }
        rows.iter_mut().try_for_each(|row| check_ungenerated(table, None, row))?;
        generate(table, rules, &mut rows)?;
        for row in rows {
            let key = table.encode_key(&row)?;
            if old.path().id() != table.path().id() && self.txn.written(&key).is_some() {
                return Err(exists(table, &row));
            }
            self.entries.change(table, &key, None, Some(&row))?;
            // `unindex` has left the entries of vector indexes, which only their locators name.
            for (position, index) in table.indexes().iter().enumerate() {
                let has_kept = |own: &TableIndex| own.path().id() == index.path().id();
                if index.is_vector() && old.indexes().iter().any(has_kept) {
                    self.entries.fill(table, position, &key, &row)?;
                }
            }
            stamped::put(self.txn, table, table.path(), key, table.encode_row(&row)?, Columns::ALL);
        }
        Ok(())
    }
}
