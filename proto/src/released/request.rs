//! The released form of a [`Call`](crate::operation::Call), which is also its form in messages.

use crate::absent::{self, keys};
use crate::command::{CopyPart, Handover, Retention};
use crate::error::Error;
use crate::ids::{Ballot, GroupId, NodeId, TxnId};
use crate::keys::{Key, KeyRange, Write};
use crate::level::Encoded;
use crate::request::{Age, LockMode, Members, ReadAt, ReadSet};
use crate::stamp::{self, Stamps, check};
use serde::{Deserialize, Serialize};
use truetime::Timestamp;

/// A request to one group (X12). Only the leader answers it, unless the [`Body`] says otherwise.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The target group. A server that has no replica of this group rejects the request.
    pub group: GroupId,
    /// The generation of the client's cached group descriptor, or 0 if the client has no descriptor
    /// or only the initial one. A replica that knows of a newer descriptor rejects the request
    /// (X12).
    pub generation: u64,
    /// The ballot of the leader that last replied to the client, or `None` if unknown. Writes must
    /// carry the current ballot, so that a delayed duplicate cannot run under a later leader.
    pub ballot: Option<Ballot>,
    /// When the client stops waiting. A server refuses a request after this instant (X12).
    pub deadline: Timestamp,
    /// The request type and its arguments.
    pub body: Body,
}

/// The kinds of requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body {
    /// Read the latest committed versions under locks (X1).
    Read {
        /// The attempt.
        txn: TxnId,
        /// The age of the transaction.
        age: Age,
        /// Whether this attempt already holds locks in this group, under `Request::ballot` (X3).
        holds_locks: bool,
        /// The lock mode.
        mode: LockMode,
        /// The keys.
        what: ReadSet,
    },
    /// Read versions at a timestamp, without locks (R1). Any replica with a tablet can serve this.
    Snapshot {
        /// The timestamp.
        at: ReadAt,
        /// The keys.
        what: ReadSet,
    },
    /// Ask for the newest timestamp at which the replica can read these keys without waiting (R1).
    SafeTime {
        /// The keys to be read.
        what: ReadSet,
    },
    /// Ask a participant to prepare (X6).
    Prepare {
        /// The attempt.
        txn: TxnId,
        /// The age of the transaction.
        age: Age,
        /// Whether this attempt already holds locks in this group.
        holds_locks: bool,
        /// The coordinator group.
        coordinator: GroupId,
        /// The buffered writes to this group. Empty if the transaction only read from it.
        writes: Vec<Write>,
        /// The range, if any, that the group gives up or takes over in this transaction (S3).
        handover: Option<Handover>,
    },
    /// Ask the coordinator, or the only group, to commit (X5, X6).
    Commit {
        /// The attempt.
        txn: TxnId,
        /// The age of the transaction.
        age: Age,
        /// Whether this attempt already holds locks in this group.
        holds_locks: bool,
        /// The buffered writes to this group.
        writes: Vec<Write>,
        /// The other groups in the transaction. Empty for a single-group commit.
        participants: Vec<GroupId>,
        /// An exclusive upper bound on the commit timestamp, or `None` for no bound. The schema
        /// that the transaction used may be out of date at or after this time (S1), so the
        /// transaction aborts if it cannot commit earlier.
        before: Option<Timestamp>,
    },
    /// Release a transaction's locks, unless the transaction is prepared, validated (X6) or being
    /// decided.
    Rollback {
        /// The attempt.
        txn: TxnId,
    },
    /// Report that the client is alive, so that it keeps its locks (X4).
    KeepAlive {
        /// The attempt.
        txn: TxnId,
    },
    /// Ask for the outcome of a transaction that this group coordinates. If the group does not know
    /// the transaction, it first logs an abort, so that a late commit is refused (X9).
    Resolve {
        /// The attempt.
        txn: TxnId,
    },
    /// Store versions from a range that the group will take over later (S3).
    Copy(CopyPart),
    /// Ask how much of this range has been copied into the group.
    Copied(KeyRange),
    /// Change how long versions are kept (R5).
    Retain(Retention),
    /// Ask for the status of the replica. Both leaders and followers answer.
    Status,
    /// Change the group's membership (P9). The reply is sent once the change has started. Use
    /// `Status` to see when it has finished.
    Members(Members),
    /// Transfer leadership to a voter (P10). The reply is sent once the transfer has started.
    Transfer {
        /// The voter.
        to: NodeId,
    },
    /// Like `Prepare`, for writes with [stamps](crate::stamp) (C3). Requires level 3, or level 4 if
    /// any of `stamps` is in a key.
    PrepareStamped {
        /// The attempt.
        txn: TxnId,
        /// The age of the transaction.
        age: Age,
        /// As in `Prepare`.
        holds_locks: bool,
        /// The coordinator group.
        coordinator: GroupId,
        /// The buffered writes to this group.
        writes: Vec<Write>,
        /// As in `Prepare`.
        handover: Option<Handover>,
        /// The stamps, in the same order as the writes.
        stamps: Vec<Stamps>,
    },
    /// Like `Commit`, for a transaction with stamps in any group (C3). Requires level 3, or level 4
    /// if any of `stamps` is in a key.
    CommitStamped {
        /// The attempt.
        txn: TxnId,
        /// The age of the transaction.
        age: Age,
        /// As in `Commit`.
        holds_locks: bool,
        /// The buffered writes to this group.
        writes: Vec<Write>,
        /// The other groups in the transaction.
        participants: Vec<GroupId>,
        /// As in `Commit`.
        before: Option<Timestamp>,
        /// The stamps for this group, in the same order as the writes.
        stamps: Vec<Stamps>,
    },
    /// List the locks and lock waits in a range. Requires level 4.
    Locks(KeyRange),
    /// Like `Prepare` or `PrepareStamped`, but the transaction aborts if any key selected by
    /// `absent` already has a row. Requires level 4.
    PrepareIfAbsent {
        /// The attempt.
        txn: TxnId,
        /// The age of the transaction.
        age: Age,
        /// As in `Prepare`.
        holds_locks: bool,
        /// The coordinator group.
        coordinator: GroupId,
        /// The buffered writes to this group.
        writes: Vec<Write>,
        /// As in `Prepare`.
        handover: Option<Handover>,
        /// The stamps, as in `PrepareStamped`. If `None`, the request behaves like `Prepare`.
        stamps: Option<Vec<Stamps>>,
        /// The indexes of the writes whose keys must have no rows, in ascending order.
        absent: Vec<u32>,
    },
    /// Like `Commit` or `CommitStamped`, but the transaction aborts if any key selected by `absent`
    /// already has a row. Requires level 4.
    CommitIfAbsent {
        /// The attempt.
        txn: TxnId,
        /// The age of the transaction.
        age: Age,
        /// As in `Commit`.
        holds_locks: bool,
        /// The buffered writes to this group.
        writes: Vec<Write>,
        /// The other groups in the transaction.
        participants: Vec<GroupId>,
        /// As in `Commit`.
        before: Option<Timestamp>,
        /// The stamps, as in `CommitStamped`. If `None`, the request behaves like `Commit`.
        stamps: Option<Vec<Stamps>>,
        /// The indexes of the writes whose keys must have no rows, in ascending order.
        absent: Vec<u32>,
    },
}

impl Encoded for Request {
    fn level(&self) -> u32 {
        match &self.body {
            Body::Read { what: ReadSet::Cuts { .. } | ReadSet::Size(_), .. }
            | Body::Snapshot { what: ReadSet::Cuts { .. } | ReadSet::Size(_), .. }
            | Body::SafeTime { what: ReadSet::Cuts { .. } | ReadSet::Size(_) }
            | Body::Locks(_) => 4,
            Body::Read { .. }
            | Body::Snapshot { .. }
            | Body::SafeTime { .. }
            | Body::Prepare { .. }
            | Body::Commit { .. }
            | Body::Rollback { .. }
            | Body::KeepAlive { .. }
            | Body::Resolve { .. }
            | Body::Copy(_)
            | Body::Copied(_)
            | Body::Retain(_)
            | Body::Status
            | Body::Members(_)
            | Body::Transfer { .. } => 1,
            Body::PrepareStamped { stamps, .. } | Body::CommitStamped { stamps, .. } => {
                stamp::level(stamps)
            }
            Body::PrepareIfAbsent { .. } | Body::CommitIfAbsent { .. } => absent::LEVEL,
        }
    }
}

impl Request {
    /// Returns the level of the data that the request writes. The universe must be at this level or
    /// higher (E2). The request itself may need a higher level, because its own encoding may be
    /// newer.
    pub fn data_level(&self) -> u32 {
        match &self.body {
            Body::PrepareIfAbsent { stamps, .. } | Body::CommitIfAbsent { stamps, .. } => {
                stamps.as_deref().map_or(1, stamp::level)
            }
            Body::Read { .. } | Body::Snapshot { .. } | Body::SafeTime { .. } | Body::Locks(_) => 1,
            _ => self.level(),
        }
    }
}

impl Body {
    /// Adds stamps to a `Commit` or `Prepare`. Other requests are returned unchanged.
    #[must_use]
    pub fn with_stamps(self, stamps: Vec<Stamps>) -> Body {
        match self {
            Body::Prepare { txn, age, holds_locks, coordinator, writes, handover } => {
                Body::PrepareStamped {
                    txn,
                    age,
                    holds_locks,
                    coordinator,
                    writes,
                    handover,
                    stamps,
                }
            }
            Body::Commit { txn, age, holds_locks, writes, participants, before } => {
                Body::CommitStamped { txn, age, holds_locks, writes, participants, before, stamps }
            }
            other => other,
        }
    }

    /// Validates a request's stamps and splits them off. `CommitStamped` becomes `Commit`, and
    /// `PrepareStamped` becomes `Prepare`.
    ///
    /// # Errors
    /// Same as [`check`].
    pub fn split_stamps(self) -> Result<(Body, Vec<Stamps>), Error> {
        match self {
            Body::PrepareStamped {
                txn,
                age,
                holds_locks,
                coordinator,
                writes,
                handover,
                stamps,
            } => {
                check(&writes, &stamps)?;
                Ok((Body::Prepare { txn, age, holds_locks, coordinator, writes, handover }, stamps))
            }
            Body::CommitStamped { txn, age, holds_locks, writes, participants, before, stamps } => {
                check(&writes, &stamps)?;
                Ok((Body::Commit { txn, age, holds_locks, writes, participants, before }, stamps))
            }
            other => Ok((other, Vec::new())),
        }
    }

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

#[cfg(test)]
mod tests {
    use super::*;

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
