//! Keeps the rows of a page that come first in an order.

use super::fields::Fields;
use crate::keys::Row;
use crate::page::RowRef;
use crate::reduction::Field;

pub(super) struct First<'r> {
    order: &'r [(Field, bool)],
    wanted: usize,
    /// Up to twice the wanted rows, each with its sort key. Of equal ones, the earlier is in front.
    rows: Vec<(Vec<u8>, Row)>,
    bytes: usize,
    /// Whether the wanted number of rows, in order, is at the front.
    is_pruned: bool,
    /// The sort key of the latest row.
    key: Vec<u8>,
}

impl<'r> First<'r> {
    pub fn new(order: &'r [(Field, bool)], wanted: usize) -> First<'r> {
        First { order, wanted, rows: Vec::new(), bytes: 0, is_pruned: false, key: Vec::new() }
    }

    /// The number of rows to send, and at least their size in bytes.
    pub fn size(&self) -> (usize, usize) {
        (self.rows.len().min(self.wanted), self.bytes)
    }

    /// Keeps a row or leaves it out. Returns `false` if its place in the order is unknown.
    pub fn take(&mut self, row: RowRef<'_>, fields: &Fields<'_>) -> bool {
        self.key.clear();
        let mut order = self.order.iter();
        if !order.all(|(field, desc)| fields.get(row.key, *field).write_order(*desc, &mut self.key))
        {
            return false;
        }
        if !self.is_pruned || self.key < self.rows[self.wanted - 1].0 {
            let row = fields.to_row(row);
            self.bytes += size(&row);
            self.rows.push((self.key.clone(), row));
            if self.rows.len() / 2 >= self.wanted {
                self.prune();
                self.is_pruned = true;
            }
        }
        true
    }

    fn prune(&mut self) {
        self.rows.sort_by(|left, right| left.0.cmp(&right.0));
        self.rows.truncate(self.wanted);
        self.bytes = self.rows.iter().map(|(_, row)| size(row)).sum();
    }

    pub fn into_rows(mut self) -> Vec<Row> {
        self.prune();
        self.rows.into_iter().map(|(_, row)| row).collect()
    }
}

fn size(row: &Row) -> usize {
    row.key.len() + row.value.len()
}
