//! Claims: what a lock protects inside its span (X17).
//!
//! A *path* is a table or an index. Interleaved paths share their key ranges, so a claim names one.
//! Readers lock columns. Writers of one row exclude each other, because each stores the whole row.
//!
//! | claim | path | reads | writes | is a writer |
//! |---|---|---|---|---|
//! | [`Claim::reader`] | one | existence, and some columns | | |
//! | [`Claim::writer`] | one | all | some columns | yes |
//! | [`Claim::SHARED`] | all | all | | |
//! | [`Claim::EXCLUSIVE`] | all | all | all | yes |
//! | [`Claim::APPEND`] | all | | all | |

use crate::plant::has_fault;
use crate::plants;
use crate::request::LockMode;
use serde::{Deserialize, Serialize};
use std::ops::BitOr;

/// A set of columns. Bit 0 is the row's existence, and column `id` has bit `1 + id % 127`. Columns
/// that share a bit only cause more conflicts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Columns(u128);

impl Columns {
    /// No column.
    pub const NONE: Columns = Columns(0);
    /// Whether the row exists. Only an insert or a deletion changes it.
    pub const EXISTENCE: Columns = Columns(1);
    /// The bit that an insert reads in a row that it finds. Locks of rows that stay leave it out (G47).
    pub const WITNESS: Columns = Columns(2);
    /// The row's existence, and every column.
    pub const ALL: Columns = Columns(u128::MAX);

    /// The columns with these ids.
    pub fn of(ids: impl IntoIterator<Item = u32>) -> Columns {
        Columns(ids.into_iter().fold(0, |bits, id| bits | 1 << (1 + id % 127)))
    }

    /// Whether the set has all of `other`.
    pub fn contains(self, other: Columns) -> bool {
        self.0 & other.0 == other.0
    }

    /// The columns that `other` lacks.
    #[must_use]
    pub fn without(self, other: Columns) -> Columns {
        Columns(self.0 & !other.0)
    }

    fn meets(self, other: Columns) -> bool {
        self.0 & other.0 != 0
    }
}

impl BitOr for Columns {
    type Output = Columns;

    fn bitor(self, other: Columns) -> Columns {
        Columns(self.0 | other.0)
    }
}

/// What a lock protects; see the [module documentation](self).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Claim {
    /// The id of a table or an index. `None` stands for all.
    path: Option<u32>,
    reads: Columns,
    writes: Columns,
    is_writer: bool,
}

impl Claim {
    /// Reads everything in the span.
    pub const SHARED: Claim =
        Claim { path: None, reads: Columns::ALL, writes: Columns::NONE, is_writer: false };
    /// Excludes every other claim.
    pub const EXCLUSIVE: Claim =
        Claim { path: None, reads: Columns::ALL, writes: Columns::ALL, is_writer: true };
    /// Adds rows whose keys cannot collide (C3).
    pub const APPEND: Claim =
        Claim { path: None, reads: Columns::NONE, writes: Columns::ALL, is_writer: false };

    /// Reads which rows of a path exist, and these columns of them.
    pub fn reader(path: u32, columns: Columns) -> Claim {
        Claim::SHARED.on(path).reading(columns)
    }

    /// Reads whole rows of a path, and changes these columns.
    pub fn writer(path: u32, columns: Columns) -> Claim {
        Claim { writes: columns, ..Claim::EXCLUSIVE.on(path) }
    }

    /// The same claim on one path.
    #[must_use]
    pub fn on(self, path: u32) -> Claim {
        Claim { path: Some(path), ..self }
    }

    /// A reader of these columns on the same path.
    #[must_use]
    pub fn reading(self, columns: Columns) -> Claim {
        Claim { path: self.path, reads: columns | Columns::EXISTENCE, ..Claim::SHARED }
    }

    /// A claim on the same path that waits only for an insert or a deletion.
    #[must_use]
    pub fn witnessing(self) -> Claim {
        Claim { path: self.path, reads: Columns::WITNESS, ..Claim::SHARED }
    }

    pub(crate) fn writing(self, writes: Columns) -> Claim {
        Claim { writes, ..self }
    }

    /// Whether it claims [modes of a table](crate::locking::TableMode).
    pub(crate) fn is_of_modes(&self) -> bool {
        !self.is_writer && self.writes != Columns::NONE && Columns::of(0..8).contains(self.writes)
    }

    /// The id of the table or index, or `None` for all.
    pub fn path(&self) -> Option<u32> {
        self.path
    }

    /// The columns that must not change.
    pub fn reads(&self) -> Columns {
        self.reads
    }

    /// The columns that others must not read.
    pub fn writes(&self) -> Columns {
        self.writes
    }

    /// The weakest mode that covers the claim of a read.
    pub fn mode(&self) -> LockMode {
        if self.is_writer { LockMode::Exclusive } else { LockMode::Shared }
    }

    /// Whether two transactions cannot hold these claims on overlapping spans.
    pub fn conflicts(&self, other: &Claim) -> bool {
        let paths_match = self.path.zip(other.path).is_none_or(|(one, other)| one == other);
        if self.is_writer && other.is_writer {
            return paths_match && !has_fault(plants::WRITERS_SHARE_ROW);
        }
        paths_match && (self.writes.meets(other.reads) || other.writes.meets(self.reads))
    }

    /// Whether a holder of this claim needs no lock for `other`.
    pub fn covers(&self, other: &Claim) -> bool {
        (self.path.is_none() || self.path == other.path)
            && self.reads.contains(other.reads)
            && self.writes.contains(other.writes)
            && (self.is_writer || !other.is_writer)
    }

    /// The claim that conflicts with exactly what either of two claims conflicts with. Claims on
    /// different paths have none.
    pub fn union(&self, other: &Claim) -> Option<Claim> {
        (self.path == other.path).then(|| Claim {
            path: self.path,
            reads: self.reads | other.reads,
            writes: self.writes | other.writes,
            is_writer: self.is_writer || other.is_writer,
        })
    }

    /// Whether a read in `mode` may ask for this claim.
    pub(crate) fn fits(&self, mode: LockMode) -> bool {
        self.mode() == mode
            && if self.is_writer {
                self.reads == Columns::ALL
            } else {
                self.reads.contains(Columns::EXISTENCE)
                    && (self.writes == Columns::NONE || self.is_of_modes())
            }
    }

    /// Encodes the claim for [`Lock::mode`](crate::locks::Lock::mode), which is a text.
    pub fn to_text(&self) -> String {
        let path = self.path.map(|path| path.to_string()).unwrap_or_default();
        format!("{path}/{:x}/{:x}/{}", self.reads.0, self.writes.0, self.is_writer)
    }

    /// Decodes the result of [`to_text`](Self::to_text), or the name of a mode.
    pub fn from_text(text: &str) -> Option<Claim> {
        let columns = |digits| u128::from_str_radix(digits, 16).ok().map(Columns);
        match text.split('/').collect::<Vec<_>>()[..] {
            ["shared"] => Some(Claim::SHARED),
            ["exclusive"] => Some(Claim::EXCLUSIVE),
            ["append"] => Some(Claim::APPEND),
            [path, reads, writes, is_writer] => Some(Claim {
                path: if path.is_empty() { None } else { Some(path.parse().ok()?) },
                reads: columns(reads)?,
                writes: columns(writes)?,
                is_writer: is_writer.parse().ok()?,
            }),
            _ => None,
        }
    }
}

impl From<LockMode> for Claim {
    fn from(mode: LockMode) -> Claim {
        match mode {
            LockMode::Shared => Claim::SHARED,
            LockMode::Exclusive => Claim::EXCLUSIVE,
        }
    }
}

/// The lock that a read needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Need {
    /// The claim on the keys that are read.
    pub claim: Claim,
    /// Whether the read finds rows to change. If the transaction has read such a row as a whole,
    /// it may leave the claim to its commit (X28). A reader's claim with this mark is [`share`](Self::share).
    pub is_change: bool,
}

impl Need {
    /// The need of `FOR SHARE`: no column of the rows may change, also under snapshot isolation (G25).
    pub fn share(path: u32) -> Need {
        Need { claim: Claim::reader(path, Columns::ALL), is_change: true }
    }

    /// Whether a query asks for this lock, with `FOR UPDATE` or `FOR SHARE`.
    pub fn is_asked_for(&self) -> bool {
        self.claim.is_writer != self.is_change
    }

    /// The need of a statement that will change these columns.
    pub fn change(path: u32, columns: Columns) -> Need {
        Need { claim: Claim::writer(path, columns), is_change: true }
    }
}

impl From<Claim> for Need {
    fn from(claim: Claim) -> Need {
        Need { claim, is_change: false }
    }
}

/// The writes of a commit that change the same columns of one path (X19).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The id of the table or index.
    pub path: u32,
    /// The columns whose values differ from the stored ones.
    pub columns: Columns,
    /// The positions of the writes in their request.
    pub writes: Vec<u32>,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Claims of each kind, on two paths and two columns.
    fn claims() -> Vec<Claim> {
        let sets = [Columns::NONE, Columns::of([1]), Columns::of([2]), Columns::ALL];
        let each = [1, 2].into_iter().flat_map(|path| {
            sets.into_iter().flat_map(move |of| [Claim::reader(path, of), Claim::writer(path, of)])
        });
        each.chain([Claim::SHARED, Claim::EXCLUSIVE, Claim::APPEND]).collect()
    }

    #[test]
    fn readers_conflict_only_with_writers_of_their_columns() {
        let [title, score] = [1, 2].map(|id| Columns::of([id]));
        let update = Claim::writer(7, score);
        assert!(update.conflicts(&Claim::reader(7, score)));
        assert!(update.conflicts(&Claim::writer(7, title)));
        assert!(update.conflicts(&Claim::SHARED) && update.conflicts(&Claim::APPEND));
        assert!(!update.conflicts(&Claim::reader(7, title)));
        assert!(!update.conflicts(&Claim::writer(8, Columns::ALL)));
        assert!(Claim::writer(7, Columns::ALL).conflicts(&Claim::reader(7, Columns::NONE)));
        assert!(!Claim::APPEND.conflicts(&Claim::APPEND));
        assert_eq!(Columns::of([128]), title);
    }

    #[test]
    fn a_cover_and_a_union_keep_all_conflicts() {
        for one in claims() {
            for other in claims() {
                assert_eq!(one.conflicts(&other), other.conflicts(&one));
                for third in claims() {
                    let either = one.conflicts(&third) || other.conflicts(&third);
                    assert!(!one.covers(&other) || one.conflicts(&third) == either);
                    assert!(one.union(&other).is_none_or(|both| both.conflicts(&third) == either));
                }
            }
        }
    }

    #[test]
    fn a_claim_is_read_back_from_its_text() {
        for claim in claims() {
            assert_eq!(Claim::from_text(&claim.to_text()), Some(claim));
        }
        assert_eq!(Claim::reader(7, Columns::of([2])).to_text(), "7/9/0/false");
        assert_eq!(Claim::from_text("shared"), Some(Claim::SHARED));
        assert_eq!(Claim::from_text("7/9/0"), None);
    }
}
