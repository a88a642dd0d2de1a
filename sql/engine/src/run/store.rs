//! The rows that a hash table or a window keeps.
//!
//! One list would double when it is full, and for a moment take three times the memory that is
//! counted (Q9). So the rows lie in blocks.

use super::batch::Batch;
use scalar::Datum;

const BLOCK_ROWS: usize = 1 << 16;

pub(super) struct Store {
    width: usize,
    len: usize,
    /// All but the last are full.
    blocks: Vec<Batch>,
}

impl Store {
    pub fn new(width: usize) -> Store {
        Store { width, len: 0, blocks: Vec::new() }
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn row(&self, index: usize) -> &[Datum] {
        self.blocks[index / BLOCK_ROWS].row(index % BLOCK_ROWS)
    }

    pub fn push(&mut self, row: impl IntoIterator<Item = Datum>) {
        if self.len.is_multiple_of(BLOCK_ROWS) {
            self.blocks.push(Batch::new(self.width));
        }
        self.blocks[self.len / BLOCK_ROWS].push(row);
        self.len += 1;
    }

    pub fn append(&mut self, batch: Batch) {
        let rows = batch.len();
        let mut values = batch.into_values().into_iter();
        for _ in 0..rows {
            self.push(values.by_ref().take(self.width));
        }
    }

    pub fn into_batches(self, rows: usize) -> impl Iterator<Item = Batch> {
        (0..self.len).step_by(rows).map(move |start| {
            let indexes = start..self.len.min(start + rows);
            Batch::of(self.width, indexes.map(|index| self.row(index).iter().cloned()))
        })
    }

    /// Returns the rows, and leaves the store empty.
    pub fn take(&mut self) -> Store {
        std::mem::replace(self, Store::new(self.width))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_keep_their_positions_across_blocks() {
        let row = |index: usize| [Datum::Int64(index as i64), Datum::Null];
        let mut store = Store::new(2);
        store.push(row(0));
        store.append(Batch::of(2, (1..BLOCK_ROWS + 2).map(row)));
        assert_eq!(store.len(), BLOCK_ROWS + 2);
        assert!((0..store.len()).all(|index| store.row(index) == row(index)));
    }
}
