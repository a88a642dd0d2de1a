//! Keeps the rows of a page whose vectors may be nearest to a query (N9).

use super::fields::{Bytes, Fields};
use crate::keys::Row;
use crate::page::RowRef;
use crate::reduction::Field;
use crate::vectors::{Query, Ruler, Shortlist};

pub(super) struct Nearest {
    field: Field,
    ruler: Ruler,
    rows: Shortlist<Row>,
    bytes: usize,
}

impl Nearest {
    pub fn new(field: Field, query: &Query, wanted: usize) -> Nearest {
        Nearest { field, ruler: query.ruler(), rows: Shortlist::new(wanted), bytes: 0 }
    }

    /// At least the number of rows to send, and their size in bytes.
    pub fn size(&self) -> (usize, usize) {
        (self.rows.items().len(), self.bytes)
    }

    /// Keeps a row or leaves it out. Returns `false` if its distance is unknown.
    pub fn take(&mut self, row: RowRef<'_>, fields: &Fields<'_>) -> bool {
        let Bytes::Cell(cell) = fields.get(row.key, self.field) else { return false };
        let Some(bounds) = self.ruler.measure(cell) else { return false };
        let mut expected = self.rows.items().len();
        self.rows.offer(bounds, || {
            (expected, self.bytes) =
                (expected + 1, self.bytes + row.key.len() + fields.value().len());
            fields.to_row(row)
        });
        if self.rows.items().len() < expected {
            self.bytes = self.rows.items().map(|row| row.key.len() + row.value.len()).sum();
        }
        true
    }

    pub fn into_rows(self) -> Vec<Row> {
        self.rows.finish()
    }
}
