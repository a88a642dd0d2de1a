//! The columns of a table as locks name them (X17).
//!
//! Locks leave out the primary key. Its values change only with the existence of the row.

use super::{Path, Table};
use crate::plants;
use crate::value::Value;
use proto::claim::{Claim, Columns, Need};
use proto::plant::has_fault;

/// The strength of a lock on a row, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "PostgreSQL names them")]
pub enum RowLock {
    KeyShare,
    Share,
    NoKeyUpdate,
    Update,
}

impl RowLock {
    /// All, in the order of their numbers.
    pub const ALL: [RowLock; 4] =
        [RowLock::KeyShare, RowLock::Share, RowLock::NoKeyUpdate, RowLock::Update];
}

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

    /// The columns of the unique keys without a predicate or an expression (G47).
    pub fn unique_columns(&self) -> Columns {
        let unique = self.indexes().iter().filter(|index| {
            let is_plain = index.indexed().iter().all(|at| !self.columns()[*at].serves_index);
            index.definition().serves_foreign_key(true) && is_plain
        });
        self.columns_at(unique.flat_map(|index| index.indexed()).copied()) | Columns::EXISTENCE
    }

    /// The path in which a foreign key to these columns finds its row.
    pub(crate) fn referenced_path(&self, ids: &[u32]) -> Option<&Path> {
        let is_whole = |path: &&Path| {
            path.parts().len() == ids.len()
                && path.parts().iter().all(|part| ids.contains(&self.columns()[*part].id))
        };
        let unique =
            self.indexes().iter().filter(|index| index.definition().serves_foreign_key(true));
        [self.path()].into_iter().chain(unique.map(|index| index.path())).find(is_whole)
    }

    /// The lock of a clause such as `FOR KEY SHARE`.
    pub fn row_lock(&self, strength: RowLock) -> Need {
        let (path, others) = (self.path().id(), Columns::ALL.without(Columns::WITNESS));
        match strength {
            RowLock::KeyShare => {
                Need { claim: Claim::reader(path, self.unique_columns()), is_change: true }
            }
            RowLock::Share => Need::share(path),
            RowLock::NoKeyUpdate => {
                Claim::writer(path, others.without(self.unique_columns())).into()
            }
            RowLock::Update => Claim::writer(path, others).into(),
        }
    }

    /// The columns that an update of these claims before it knows their values (G47).
    pub fn columns_to_update(&self, set: Columns) -> Columns {
        Some(set.without(self.unique_columns()))
            .filter(|others| *others != Columns::NONE)
            .unwrap_or_else(|| self.row_lock(RowLock::NoKeyUpdate).claim.writes())
    }

    /// The columns that differ between two versions of a row (X19).
    pub fn columns_changed(&self, old: &[Value], new: &[Value]) -> Columns {
        let is_forgotten = |at: usize| {
            has_fault(plants::GENERATED_UNCLAIMED) && self.columns()[at].generated.is_some()
        };
        self.columns_at((0..old.len()).filter(|at| old[*at] != new[*at] && !is_forgotten(*at)))
    }
}
