//! The columns of a table as locks name them (X17).
//!
//! Locks leave out the primary key. Its values change only with the existence of the row.

use super::Table;
use crate::plants;
use crate::value::Value;
use proto::claim::Columns;
use proto::plant::has_fault;

#[doc(hidden)]
impl Table {
    /// The columns at these positions.
    pub fn columns_at(&self, positions: impl IntoIterator<Item = usize>) -> Columns {
        let others = positions.into_iter().filter(|at| self.key_places()[*at].is_none());
        Columns::of(others.map(|at| self.columns()[at].id))
    }

    /// The columns that a reader of these positions claims. A reader of every column claims the
    /// whole row, so that it can change the row without reading it again (X28).
    pub fn columns_to_read(&self, positions: &[usize]) -> Columns {
        let forgotten = usize::from(has_fault(plants::UNCLAIMED_COLUMN_USED)).min(positions.len());
        let columns = self.columns_at(positions[..positions.len() - forgotten].iter().copied());
        let is_whole = columns == self.columns_at(0..self.columns().len());
        if is_whole { Columns::ALL } else { columns }
    }

    /// The columns that differ between two versions of a row (X19).
    pub fn columns_changed(&self, old: &[Value], new: &[Value]) -> Columns {
        let is_forgotten = |at: usize| {
            has_fault(plants::GENERATED_UNCLAIMED) && self.columns()[at].generated.is_some()
        };
        self.columns_at((0..old.len()).filter(|at| old[*at] != new[*at] && !is_forgotten(*at)))
    }
}
