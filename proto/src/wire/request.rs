//! The first part of the message that carries a [`Call`](crate::operation::Call).

use crate::command::{CopyPart, Handover, Retention};
use crate::ids::{Ballot, GroupId, NodeId, TxnId};
use crate::keys::{KeyRange, Write};
use crate::request::{Age, LockMode, Members, ReadAt, ReadSet};
use crate::stamp::Stamps;
use serde::{Deserialize, Serialize};
use truetime::Timestamp;

/// A request to one group (X12). Only the leader answers it, unless the [`Body`] says otherwise.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Request {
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
pub(crate) enum Body {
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
    /// Like `Prepare`, for writes with [stamps](crate::stamp) (C3).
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
    /// Like `Commit`, for a transaction with stamps in any group (C3).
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
    /// List the locks and lock waits in a range.
    Locks(KeyRange),
    /// Like `Prepare` or `PrepareStamped`, but the transaction aborts if any key selected by
    /// `absent` already has a row.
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
    /// already has a row.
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
}
