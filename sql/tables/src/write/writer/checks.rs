//! Checks `CHECK` constraints. A list of mutations is judged by its end (W5), because a later
//! mutation may repair or delete a row that breaks a constraint.

use super::Writer;
use crate::catalog::Table;
use crate::error::{ErrorKind, Result};
use crate::value::Row;
use proto::Key;
use std::sync::Arc;

/// The keys of rows that were written together, at least one of which broke a constraint.
pub(super) struct Suspects {
    table: Arc<Table>,
    keys: Vec<Key>,
}

impl Writer<'_> {
    /// From now on, a row fails a `CHECK` constraint only if it still breaks it at the end.
    pub(in crate::write) fn defer_checks(&mut self) {
        self.suspects.get_or_insert_default();
    }

    /// Checks rows that are about to be written.
    pub(super) fn check_rows(&mut self, table: &Arc<Table>, rows: &[Row]) -> Result<()> {
        let Some(rules) = self.rules(table)? else { return Ok(()) };
        let checked = rules
            .check_except(table, rows, &[], self.moment)
            .map_err(|error| self.catalog.conceal_in(table, error));
        match (checked, &mut self.suspects) {
            (Err(error), Some(suspects)) if error.kind() == ErrorKind::CheckFailed => {
                let keys = rows.iter().map(|row| table.encode_key(row));
                let keys = keys.collect::<Result<Vec<Key>>>()?;
                suspects.push(Suspects { table: table.clone(), keys });
                Ok(())
            }
            (checked, _) => checked,
        }
    }

    /// Checks the suspected rows as the batch has left them.
    pub(super) fn check_suspects(&mut self) -> Result<()> {
        for Suspects { table, keys } in self.suspects.take().unwrap_or_default() {
            let mut rows: Vec<Row> = Vec::new();
            for key in &keys {
                if let Some(value) = self.txn.written(key) {
                    rows.extend(table.decode(key, &value)?);
                }
            }
            self.check_rows(&table, &rows)?;
        }
        Ok(())
    }
}
