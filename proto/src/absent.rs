//! Commits that are conditional on keys having no rows, for transactions that insert those keys.
//!
//! ```text
//!   CommitIfAbsent ──▶ exclusive locks ──▶ read the keys ──┬─ no row ──▶ commit
//!                                                          └─ a row ───▶ abort
//! ```
//! Without this condition, the client needs a separate call to read the keys under locks first.
//! With it, the group reads the keys after locking them (X1). The group reads them only once,
//! because a repeated request gets the recorded outcome (X9).

use crate::error::Error;
use crate::keys::{Key, Write};
use crate::request::Body;

/// The level required by requests that carry this condition. The rows that they write use the
/// normal encoding and do not require this level.
pub const LEVEL: u32 = 4;

impl Body {
    /// Makes a `Commit` or `Prepare`, with or without stamps, conditional on some of the written
    /// keys having no rows. `absent` holds the indexes of those writes. Other requests are returned
    /// unchanged.
    #[must_use]
    pub fn with_absent(self, absent: Vec<u32>) -> Body {
        let (body, stamps) = match self {
            Body::PrepareStamped {
                txn,
                age,
                holds_locks,
                coordinator,
                writes,
                handover,
                stamps,
            } => {
                let body = Body::Prepare { txn, age, holds_locks, coordinator, writes, handover };
                (body, Some(stamps))
            }
            Body::CommitStamped { txn, age, holds_locks, writes, participants, before, stamps } => {
                let body = Body::Commit { txn, age, holds_locks, writes, participants, before };
                (body, Some(stamps))
            }
            other => (other, None),
        };
        match body {
            Body::Prepare { txn, age, holds_locks, coordinator, writes, handover } => {
                Body::PrepareIfAbsent {
                    txn,
                    age,
                    holds_locks,
                    coordinator,
                    writes,
                    handover,
                    stamps,
                    absent,
                }
            }
            Body::Commit { txn, age, holds_locks, writes, participants, before } => {
                Body::CommitIfAbsent {
                    txn,
                    age,
                    holds_locks,
                    writes,
                    participants,
                    before,
                    stamps,
                    absent,
                }
            }
            other => other,
        }
    }

    /// Splits a request into the unconditional request and the keys that must have no rows.
    ///
    /// # Errors
    /// Returns `InvalidArgument` if the condition refers to nonexistent writes or lists them out of
    /// order.
    pub fn split_absent(self) -> Result<(Body, Vec<Key>), Error> {
        let (body, stamps, absent) = match self {
            Body::PrepareIfAbsent {
                txn,
                age,
                holds_locks,
                coordinator,
                writes,
                handover,
                stamps,
                absent,
            } => {
                let absent = keys(&writes, &absent)?;
                let body = Body::Prepare { txn, age, holds_locks, coordinator, writes, handover };
                (body, stamps, absent)
            }
            Body::CommitIfAbsent {
                txn,
                age,
                holds_locks,
                writes,
                participants,
                before,
                stamps,
                absent,
            } => {
                let absent = keys(&writes, &absent)?;
                let body = Body::Commit { txn, age, holds_locks, writes, participants, before };
                (body, stamps, absent)
            }
            other => return Ok((other, Vec::new())),
        };
        Ok((if let Some(stamps) = stamps { body.with_stamps(stamps) } else { body }, absent))
    }
}

/// Returns the keys of the writes selected by `absent`, a list of indexes in ascending order.
fn keys(writes: &[Write], absent: &[u32]) -> Result<Vec<Key>, Error> {
    let count = writes.len();
    let mut next = 0;
    let key = |index: &u32| {
        let write = writes.get(*index as usize).filter(|_| *index >= next);
        next = index.saturating_add(1);
        write.map(|write| write.key.clone()).ok_or_else(|| {
            Error::InvalidArgument(format!(
                "write {index} of {count}, whose key must have no row, is not in order, or it does \
                 not exist"
            ))
        })
    };
    absent.iter().map(key).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{GroupId, TxnId};
    use crate::request::Age;
    use crate::stamp::Stamps;

    fn bodies() -> [Body; 2] {
        let txn = TxnId::default();
        let age = Age::default();
        let holds_locks = false;
        let write = |key: &'static [u8]| Write { key: Key::from_static(key), value: None };
        let writes = vec![write(b"a"), write(b"b"), write(b"c")];
        let coordinator = GroupId(1);
        let handover = None;
        let participants = Vec::new();
        let before = None;
        [
            Body::Prepare { txn, age, holds_locks, coordinator, writes: writes.clone(), handover },
            Body::Commit { txn, age, holds_locks, writes, participants, before },
        ]
    }

    #[test]
    fn the_condition_can_be_separated_again() {
        let keys = vec![Key::from_static(b"a"), Key::from_static(b"c")];
        for body in bodies() {
            // Test both forms: a request without stamps, and a request with an empty list of
            // stamps.
            for body in [body.clone(), body.with_stamps(Vec::<Stamps>::new())] {
                let conditional = body.clone().with_absent(vec![0, 2]);
                assert_ne!(conditional, body);
                assert_eq!(conditional.split_absent(), Ok((body, keys.clone())));
            }
        }
    }

    #[test]
    fn a_condition_on_missing_writes_is_refused() {
        for body in bodies() {
            for wrong in [vec![3], vec![u32::MAX], vec![1, 0], vec![1, 1], vec![u32::MAX, 0]] {
                let refused = body.clone().with_absent(wrong.clone()).split_absent();
                assert!(matches!(refused, Err(Error::InvalidArgument(_))), "{wrong:?}");
            }
        }
    }
}
