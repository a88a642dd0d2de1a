//! The terms with which sessions of the PostgreSQL port lock as PostgreSQL does (G45, G47, G48, G49, K14, K15).

use crate::claim::{Claim, Columns};
use crate::{Key, TxnId};
use serde::{Deserialize, Serialize};
use truetime::Timestamp;

/// What a locking read adds to its claim.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Detail {
    /// A [`Release`] frees the request's locks by this number. Nothing frees those of number 0.
    pub number: u32,
    /// What the locks are for.
    pub aim: Aim,
    /// The snapshot of the statement. If a lock on the whole table has ended since, the leader
    /// grants the locks, and answers with `ReplyBody::SafeTime` instead of the rows (G45).
    pub snapshot: Option<Timestamp>,
}

/// What a request locks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Aim {
    /// Rows.
    #[default]
    Rows,
    /// Those keys that have no row. For the others, it only waits until that is certain (G47).
    Insert,
    /// All rows of a table, for one of the strong [modes](TableMode).
    Table,
    /// One key, if it has a row. An answer without a row is only a hint (K14).
    Present,
    /// So many values of the counter in one key (K15). The reply has the first one instead of the row.
    /// If the leader has taken them from its block, an empty value follows, and the attempt has ended.
    /// Otherwise the attempt has the lock, and what it adds beyond its values becomes the next block.
    Draw(u32),
}

impl Aim {
    /// Whether the leader itself may free the request's locks. No other request relies on them.
    pub fn is_conditional(self) -> bool {
        matches!(self, Aim::Insert | Aim::Present)
    }
}

/// Frees the locks and ends the waits of some requests (G48). The leader then refuses all requests
/// with numbers from 1 to `last`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    /// Whether the attempt holds locks in this group.
    pub holds_locks: bool,
    /// The number of the first request.
    pub first: u32,
    /// The number of the last one.
    pub last: u32,
    /// What becomes of their locks.
    pub part: Part,
}

/// See [`Release::part`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Part {
    /// All are freed.
    All,
    /// Those on these keys are freed.
    Keys(Vec<Key>),
    /// The attempt lets these waiters pass, and then takes the locks again, ahead of all others (G49).
    Yielded(Vec<TxnId>),
}

/// The modes of `LOCK TABLE`, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "PostgreSQL names them")]
pub enum TableMode {
    AccessShare,
    RowShare,
    RowExclusive,
    ShareUpdateExclusive,
    Share,
    ShareRowExclusive,
    Exclusive,
    AccessExclusive,
}

/// Marks the path on which the modes of a table are claimed. No scan of rows meets it.
const MODES_PATH: u32 = 1 << 30;

impl TableMode {
    /// Each mode with its name in `pg_locks`, and a mark for each mode that conflicts with it.
    const ALL: [(TableMode, &str, &[u8; 8]); 8] = [
        (TableMode::AccessShare, "AccessShareLock", b".......x"),
        (TableMode::RowShare, "RowShareLock", b"......xx"),
        (TableMode::RowExclusive, "RowExclusiveLock", b"....xxxx"),
        (TableMode::ShareUpdateExclusive, "ShareUpdateExclusiveLock", b"...xxxxx"),
        (TableMode::Share, "ShareLock", b"..xx.xxx"),
        (TableMode::ShareRowExclusive, "ShareRowExclusiveLock", b"..xxxxxx"),
        (TableMode::Exclusive, "ExclusiveLock", b".xxxxxxx"),
        (TableMode::AccessExclusive, "AccessExclusiveLock", b"xxxxxxxx"),
    ];

    /// The name in `pg_locks`.
    pub fn name(self) -> &'static str {
        TableMode::ALL[self as usize].1
    }

    /// The claim on the table's first key. It reads the mode's bit, and writes those of its conflicts.
    pub fn claim(self, path: u32) -> Claim {
        let marks = (0..).zip(TableMode::ALL[self as usize].2);
        let conflicts = marks.filter(|(_, mark)| **mark == b'x').map(|(bit, _)| bit);
        Claim::reader(path ^ MODES_PATH, Columns::of([self as u32])).writing(Columns::of(conflicts))
    }

    /// The claim on the table's other keys. Row locks thus act as the weak modes.
    pub fn rows(self, path: u32) -> Option<Claim> {
        let claim = if self >= TableMode::Exclusive { Claim::EXCLUSIVE } else { Claim::SHARED };
        (self >= TableMode::Share).then(|| claim.on(path))
    }

    /// The path of the table and the modes, if a claim consists of [`claim`](Self::claim)s.
    pub fn of(claim: &Claim) -> Option<(u32, Vec<TableMode>)> {
        let path = claim.path().filter(|_| claim.is_of_modes())? ^ MODES_PATH;
        let modes = TableMode::ALL.iter().map(|(mode, ..)| *mode);
        Some((path, modes.filter(|mode| claim.covers(&mode.claim(path))).collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modes_conflict_as_their_marks_say_and_meet_no_scan() {
        for (one, _, marks) in TableMode::ALL {
            for (other, ..) in TableMode::ALL {
                assert_eq!(one.claim(7).conflicts(&other.claim(7)), marks[other as usize] == b'x');
            }
            assert_eq!(TableMode::of(&one.claim(7)), Some((7, vec![one])));
            assert!(!one.claim(7).conflicts(&Claim::writer(7, Columns::ALL)));
            assert!(one.claim(7).fits(one.claim(7).mode()));
        }
        assert_eq!(TableMode::of(&Claim::APPEND.on(7)), None);
    }
}
