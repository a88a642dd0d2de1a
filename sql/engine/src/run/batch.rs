//! Rows on their way between operators.

use super::memory::Tally;
use scalar::Datum;

/// Rows of equal width, one after the other in one allocation. A batch may be empty.
#[derive(Clone, Debug)]
pub(crate) struct Batch {
    width: usize,
    /// The number of rows, which the values do not show if the width is 0.
    len: usize,
    values: Vec<Datum>,
}

impl Batch {
    pub fn new(width: usize) -> Batch {
        Batch { width, len: 0, values: Vec::new() }
    }

    /// A batch of `len` rows with these values.
    pub fn from_values(width: usize, len: usize, values: Vec<Datum>) -> Batch {
        debug_assert_eq!(values.len(), width * len);
        Batch { width, len, values }
    }

    pub fn of(
        width: usize,
        rows: impl IntoIterator<Item = impl IntoIterator<Item = Datum>>,
    ) -> Batch {
        let mut batch = Batch::new(width);
        rows.into_iter().for_each(|row| batch.push(row));
        batch
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn row(&self, index: usize) -> &[Datum] {
        &self.values[index * self.width..][..self.width]
    }

    pub fn rows(&self) -> impl Iterator<Item = &[Datum]> {
        (0..self.len).map(|index| self.row(index))
    }

    /// A copy of some rows.
    pub fn part(&self, rows: std::ops::Range<usize>) -> Batch {
        Batch::of(self.width, rows.map(|index| self.row(index).iter().cloned()))
    }

    pub fn into_values(self) -> Vec<Datum> {
        self.values
    }

    /// The memory that the rows hold, in bytes.
    pub fn size(&self) -> usize {
        self.len + Tally::default().add(&self.values)
    }

    pub fn push(&mut self, row: impl IntoIterator<Item = Datum>) {
        self.values.extend(row);
        self.len += 1;
        debug_assert_eq!(self.values.len(), self.width * self.len);
    }

    /// Adds a row of NULLs, and returns it.
    pub fn push_nulls(&mut self) -> &mut [Datum] {
        let start = self.values.len();
        self.values.resize_with(start + self.width, Datum::default);
        self.len += 1;
        &mut self.values[start..]
    }

    /// Adds a joined row. NULLs pad whatever the two sides leave free between them.
    pub fn push_pair(&mut self, left: &[Datum], right: &[Datum]) {
        self.values.extend_from_slice(left);
        self.len += 1;
        self.values.resize_with(self.len * self.width - right.len(), Datum::default);
        self.values.extend_from_slice(right);
    }

    /// Makes room for more rows.
    pub fn reserve(&mut self, rows: usize) {
        self.values.reserve(rows * self.width);
    }

    pub fn append(&mut self, mut other: Batch) {
        self.values.append(&mut other.values);
        self.len += other.len;
    }

    /// Returns the rows, and leaves the batch empty.
    pub fn take(&mut self) -> Batch {
        std::mem::replace(self, Batch::new(self.width))
    }

    /// Keeps the rows for whose position `keep` is true.
    pub fn retain(&mut self, mut keep: impl FnMut(usize) -> bool) {
        let mut kept = 0;
        for index in (0..self.len).filter(|index| keep(*index)) {
            if kept < index {
                let (front, back) = self.values.split_at_mut(index * self.width);
                front[kept * self.width..][..self.width].swap_with_slice(&mut back[..self.width]);
            }
            kept += 1;
        }
        self.len = kept;
        self.values.truncate(kept * self.width);
    }

    /// Appends each row of `other` to the row at its position.
    pub fn beside(self, other: Batch) -> Batch {
        let mut values = Vec::with_capacity(self.values.len() + other.values.len());
        let mut left = self.values.into_iter();
        let mut right = other.values.into_iter();
        for _ in 0..self.len {
            values.extend(left.by_ref().take(self.width));
            values.extend(right.by_ref().take(other.width));
        }
        Batch::from_values(self.width + other.width, self.len, values)
    }

    pub fn project(&self, slots: &[usize]) -> Batch {
        Batch::of(slots.len(), self.rows().map(|row| slots.iter().map(|slot| row[*slot].clone())))
    }
}

/// The memory that values hold, in bytes.
pub(super) fn size(values: &[Datum]) -> usize {
    values.iter().map(Datum::size).sum()
}
