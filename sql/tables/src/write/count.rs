//! Counts mutations as Cloud Spanner does, for the statistics of a commit and for strict mode.
//!
//! | change | counts |
//! |---|---|
//! | a written or computed value, or a part of the row's key | 1 |
//! | a deleted key or range, or a row that a foreign key deletes | 1 |
//! | a deleted index entry | 1 |
//! | a new entry, or a write to a column that an entry stores | 1, and 1 for each stored column |
//!
//! A search index counts nothing. The writer counts the entries, and its caller the rest.

use crate::catalog::{Column, Index, Table};

/// The values that a write sets in each row.
#[derive(Clone, Copy, Debug)]
pub struct Cells {
    /// Those that the write names, and the other parts of the key.
    pub given: usize,
    /// Those of defaults and generated columns.
    pub computed: usize,
}

impl Cells {
    /// For a write to the columns at these positions. `is_new` says whether it makes a row.
    pub fn of(table: &Table, written: &[usize], is_new: bool) -> Cells {
        let is_key = |position: usize| table.key_places()[position].is_some();
        let changes =
            |id: &u32| written.iter().any(|own| table.columns()[*own].id == *id && !is_key(*own));
        let is_computed = |column: &Column| match &column.generated {
            Some(formula) => column.is_stored && (is_new || formula.uses.iter().any(changes)),
            None if is_new => column.default.is_some() || column.sequence.is_some(),
            None => column.on_update.is_some(),
        };
        let mut cells = Cells { given: written.len(), computed: 0 };
        for (position, column) in table.columns().iter().enumerate() {
            match () {
                _ if written.contains(&position) || column.serves_index => {}
                _ if is_key(position) => cells.given += 1,
                _ => cells.computed += usize::from(is_computed(column)),
            }
        }
        cells
    }
}

/// The count for an entry that some rows have given up, and some have now.
pub(super) fn of_entry(index: &Index, released: usize, held: usize, is_same_row: bool) -> usize {
    let stored = index.storing.len();
    match () {
        _ if index.search.is_some() || is_same_row && stored == 0 => 0,
        _ if is_same_row => 1 + stored,
        _ => released + held * (1 + stored),
    }
}
