//! The parts of requests from clients to groups, and the replies.

use crate::command::Progress;
use crate::ids::{Ballot, GroupId, NodeId, Slot, TxnId};
use crate::keys::{Key, KeyRange, Versions};
use crate::locks::Locks;
use crate::page::Page;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use truetime::{Interval, Timestamp};

/// A transaction's age, which is preserved across retries. A smaller value means an older
/// transaction (X2).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Age {
    /// `now().latest` at the client when the first attempt started.
    pub start: Timestamp,
    /// The id of the first attempt, which breaks ties.
    pub first: TxnId,
}

/// The lock mode for a locking read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LockMode {
    /// Other transactions may read, but not write.
    Shared,
    /// No other transaction may hold a lock. Use this for a read that precedes a write.
    Exclusive,
}

/// The keys to read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReadSet {
    /// Individual keys. The reply has one entry per key, in the same order.
    Keys(Vec<Key>),
    /// One page of a range.
    Range {
        /// The range.
        range: KeyRange,
        /// The maximum number of rows in the page. If it is 0, a locking read only takes the lock,
        /// and its reply has no page.
        max_rows: u32,
    },
    /// All versions in a range up to the read timestamp, including deletions. Not supported for
    /// locking reads.
    History {
        /// The range.
        range: KeyRange,
        /// Return only versions after this timestamp. `MIN` returns all retained versions.
        after: Timestamp,
        /// Start after this version.
        resume: Option<(Key, Timestamp)>,
    },
    /// Split points, which are keys that divide a range into roughly equal parts that a client can
    /// read in parallel. No rows are read. Not supported for locking reads.
    Cuts {
        /// The range. The group need not hold all of it.
        range: KeyRange,
        /// The maximum number of parts.
        parts: u32,
    },
    /// The approximate on-disk size of a range, including old versions. Not supported for locking
    /// reads.
    Size(KeyRange),
}

/// The timestamp for a read that takes no locks (R4).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReadAt {
    /// Exactly this timestamp. The replica waits until its safe time has reached the timestamp.
    Exactly(Timestamp),
    /// The newest timestamp that the replica can serve without waiting. If that is below
    /// `at_least`, the replica waits and reads at `at_least`.
    Newest {
        /// The oldest timestamp allowed.
        at_least: Timestamp,
    },
}

/// The members of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members {
    /// Replicas that vote.
    pub voters: BTreeSet<NodeId>,
    /// Voters without a tablet.
    pub witnesses: BTreeSet<NodeId>,
    /// Replicas that follow the log and do not vote.
    pub learners: BTreeSet<NodeId>,
}

/// A successful reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reply {
    /// The replying leader's ballot.
    pub ballot: Ballot,
    /// The content.
    pub body: ReplyBody,
}

/// A value, and the commit timestamp of the transaction that wrote it.
pub type Versioned = (Timestamp, Bytes);

/// The result of a read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Found {
    /// One entry per requested key. An entry is `None` if the row does not exist.
    Values(Vec<Option<Versioned>>),
    /// One page of rows from the requested range.
    Page(Page),
    /// The versions from the requested range's history.
    History(Versions),
    /// Some of the requested versions were garbage-collected during the read. Holds the oldest
    /// timestamp that can still be read (R5).
    Collected(Timestamp),
    /// For [`ReadSet::Cuts`]: the split points, in ascending order. They need not be keys of
    /// existing rows.
    Cuts(Vec<Key>),
    /// For [`ReadSet::Size`]: the size in bytes.
    Size(u64),
}

/// The kinds of replies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplyBody {
    /// The reply to a locking read.
    Read {
        /// The result of the read.
        found: Found,
        /// The newest commit timestamp that affected the result and may still be in the future, or
        /// `MIN` if there is none. This includes deletions. For a read that only locks a range, it
        /// is the newest timestamp that the group has assigned. The transaction's commit or
        /// rollback does not return until this timestamp has passed (X8).
        ahead: Timestamp,
    },
    /// The reply to a read at a timestamp.
    Snapshot {
        /// The timestamp that was requested or chosen.
        at: Timestamp,
        /// The result of the read.
        found: Found,
    },
    /// The reply to `SafeTime`. These keys can be read without waiting at any timestamp up to this
    /// one.
    SafeTime(Timestamp),
    /// The request was accepted. For `Prepare`, the group will send the result to the coordinator.
    /// For `Rollback` and `KeepAlive`, the work is done. For `Retain`, the setting is logged. For
    /// `Members` and `Transfer`, the change has started.
    Done,
    /// The reply to `Commit`.
    Committed(Receipt),
    /// The reply to `Resolve`.
    Outcome(Outcome),
    /// The reply to `Copy` and `Copied`, with the range and how far it has been copied. The range
    /// can be smaller than requested, since a large range is copied in fragments.
    Copied(KeyRange, Progress),
    /// The reply to `Status`.
    Status(GroupStatus),
    /// The reply to `Locks`.
    Locks(Locks),
}

/// The outcome of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The transaction committed at this timestamp.
    Committed(Timestamp),
    /// The transaction aborted. This is final.
    Aborted,
}

/// The reply to a successful commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// The commit timestamp.
    pub timestamp: Timestamp,
    /// The group that made the commit decision.
    pub group: GroupId,
    /// Proof of the commit (X13). `None` if the group replied from its recorded outcomes, after a
    /// retry or a leader change. Also `None` if the transaction wrote nothing and read from at most
    /// one group.
    pub certificate: Option<Box<Certificate>>,
}

impl Receipt {
    /// A receipt without a certificate.
    pub fn plain(timestamp: Timestamp, group: GroupId) -> Receipt {
        Receipt { timestamp, group, certificate: None }
    }
}

/// Proof of a commit (X13), created by the deciding group's leader when it replies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// The attempt.
    pub txn: TxnId,
    /// The commit timestamp s.
    pub timestamp: Timestamp,
    /// The prepare timestamp of each participant. The coordinator has none.
    pub prepared: Vec<(GroupId, Timestamp)>,
    /// The coordinator's clock reading when the commit request arrived.
    pub arrived: Interval,
    /// The coordinator's clock reading that ended the commit wait.
    pub waited: Interval,
    /// The clock that produced the intervals.
    pub provenance: Provenance,
    /// The coordinating group.
    pub group: GroupId,
    /// The ballot of the group's leader when it replied.
    pub ballot: Ballot,
    /// The duration of each step.
    pub timing: Timing,
    /// A keyed hash of all other fields, computed with the universe's key. Empty if the servers
    /// have no key.
    pub seal: Bytes,
}

/// The source of clock intervals (T6).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provenance {
    /// The server.
    pub node: NodeId,
    /// The clock provider, as named on the command line.
    pub provider: String,
    /// The status that the provider reported.
    pub status: String,
}

/// How long each commit step took, in microseconds, as measured by the coordinator's clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    /// From the request's arrival until the locks were held.
    pub locks_us: u64,
    /// From the end of the previous step until every participant had prepared and the timestamp was
    /// chosen.
    pub prepare_us: u64,
    /// From the end of the previous step until the commit record was chosen.
    pub replicate_us: u64,
    /// The commit wait, from when the timestamp was chosen until it had passed.
    pub wait_us: u64,
    /// The part of the wait that overlapped with replication (X8).
    pub overlap_us: u64,
    /// Half the width of the interval that ended the wait.
    pub epsilon_us: u64,
}

/// The status of a group at one replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupStatus {
    /// The group.
    pub group: GroupId,
    /// The reporting replica.
    pub node: NodeId,
    /// The leader, as far as this replica knows.
    pub leader: Option<NodeId>,
    /// The highest ballot promised.
    pub ballot: Ballot,
    /// When the lease ends. Set only on the leader.
    pub lease_end: Option<Timestamp>,
    /// The last slot of the log.
    pub last: Slot,
    /// The last slot known to be chosen.
    pub chosen: Slot,
    /// The last applied slot.
    pub applied: Slot,
    /// The first slot still in the log.
    pub first: Slot,
    /// The highest timestamp among the applied log entries.
    pub safe_time: Timestamp,
    /// The number of prepared transactions awaiting their outcome.
    pub prepared: u64,
    /// The number of transactions that hold or are waiting for locks.
    pub lock_holders: u64,
    /// The members, as far as this replica knows.
    pub members: Members,
    /// Whether the group is transitioning between two sets of voters (joint consensus).
    pub joint: bool,
    /// The target membership of the change in progress. Set only on the leader.
    pub changing: Option<Members>,
    /// Whether this replica's disk has lost log entries, which the leader is resending.
    pub repairing: bool,
    /// The generation of the group's descriptor, as of the last applied slot.
    pub generation: u64,
    /// Whether the group is asleep: it is idle, has no timers and sends no messages.
    pub asleep: bool,
    /// Whether this replica was removed from the group (P9).
    pub removed: bool,
    /// Why this replica has stopped applying entries (E6), or `None` if it has not stopped. This
    /// field is not encoded, because it does not exist in level 1. Other processes receive the
    /// message as the error from `ControlRequest::Locks`.
    #[serde(skip)]
    pub stopped: Option<String>,
}

impl GroupStatus {
    /// Returns whether a membership change is in progress or pending.
    pub fn is_changing(&self) -> bool {
        self.joint || self.changing.is_some()
    }
}
