//! What clients ask of groups and nodes.
//!
//! These types grow by a variant or a field. Only the module `wire` knows their encoding (X14).

use crate::absent;
use crate::claim::{Change, Claim};
use crate::command::{CopyPart, Handover, Retention};
use crate::control::ControlRequest;
use crate::error::Error;
use crate::ids::{Ballot, GroupId, NodeId, TxnId};
use crate::keys::{Key, KeyRange, Write};
use crate::locking::{Detail, Release};
use crate::ranges::RangeRead;
use crate::request::{Age, Members, ReadAt, ReadSet, Receipt, ReplyBody};
use crate::stamp::{self, Stamps};
use serde::{Deserialize, Serialize};
use truetime::Timestamp;

/// A request to one group (X12). Only the leader answers it, unless the operation says otherwise.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The target group. A server that has no replica of this group rejects the call.
    pub group: GroupId,
    /// The generation of the client's descriptor of the group, or 0 if it has none. A replica that
    /// knows of a newer descriptor rejects the call.
    pub generation: u64,
    /// The ballot of the leader that last replied to the client, or `None` if unknown. Writes must
    /// carry the current ballot, so that a delayed duplicate cannot run under a later leader.
    pub ballot: Option<Ballot>,
    /// When the client stops waiting. A server refuses a call after this instant.
    pub deadline: Timestamp,
    /// The node to which the receiver passes the call on (Z20).
    pub onward: Option<NodeId>,
    /// What the group should do.
    pub operation: Operation,
}

/// What a client asks of a group. Every operation is safe to resend.
///
/// *Disk first* names the entry that must be chosen before the reply. The lease of a read is
/// checked again as its reply leaves the process (L6).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Read the latest committed versions under locks (X1). The locks are only in memory, so a
    /// change of leader aborts the attempt.
    Read(Read),
    /// Read versions at a timestamp, without locks (R1). Any replica with a tablet can serve this.
    Snapshot {
        /// The timestamp.
        at: ReadAt,
        /// The keys.
        what: Selection,
    },
    /// Ask for the newest timestamp at which the replica can read these keys without waiting (R1).
    SafeTime {
        /// The keys to be read.
        what: ReadSet,
    },
    /// Ask a participant to prepare (X6). Disk first: the prepare record.
    Prepare(Prepare),
    /// Ask a participant to vote against the commit, unless it has voted. The coordinator then aborts
    /// at once. The client sends this if the group has refused its prepare for good.
    Veto {
        /// The attempt.
        txn: TxnId,
        /// The age of the transaction.
        age: Age,
        /// The group that decides.
        coordinator: GroupId,
    },
    /// Ask the coordinator, or the only group, to commit (X5, X6). Disk first: the commit record,
    /// whose timestamp must also have passed. An attempt that has only read one group logs nothing.
    Commit(Commit),
    /// Lock writes before the commit, and perhaps store them (Z8, Z19).
    Stage(Stage),
    /// Ask the leader about work in progress. It refuses the call if the answer is no.
    Ask(Question),
    /// Report that the client with this id has lost its connection to a relay (X25).
    Left(u64),
    /// Report that a non-preemptive attempt has waited long for a lock, or no longer does (G23).
    Stall {
        /// The attempt.
        txn: TxnId,
        /// Whether older non-preemptive transactions may wound it.
        is_stalled: bool,
    },
    /// Free some locks of an attempt (G48).
    Release(TxnId, Release),
    /// Release the locks of an attempt, unless it is prepared, validated (X6) or being decided.
    Rollback {
        /// The attempt.
        txn: TxnId,
    },
    /// Report that the client is alive, so that it keeps its locks (X4).
    KeepAlive {
        /// The attempt.
        txn: TxnId,
        /// Whether any transaction that needs the locks may take them (X25).
        is_idle: bool,
    },
    /// Ask for the outcome of an attempt that this group coordinates. If the group does not know
    /// the attempt, it first logs an abort, so that a late commit is refused (X9). Disk first: the
    /// record of the outcome, or that abort.
    Resolve {
        /// The attempt.
        txn: TxnId,
        /// Whether to abort a commit that is not proposed yet (X24).
        cancels: bool,
    },
    /// Store versions from a range that the group will take over later (S3). Disk first: the part.
    Copy(CopyPart),
    /// Ask how much of this range has been copied into the group.
    Copied(KeyRange),
    /// Change how long versions are kept (R5). Disk first: the command.
    Retain(Retention),
    /// Advance the horizon at once, as far as the retention and the pinned snapshots allow (R5).
    /// The reply follows when the leader has applied the step.
    Collect,
    /// Ask for the status of the replica. Both leaders and followers answer.
    Status,
    /// Begin to change the group's members (P9).
    Members(Members),
    /// Begin to transfer the leadership (P10).
    Transfer {
        /// The voter that should lead.
        to: NodeId,
    },
    /// List the locks and lock waits in a range. It serves `SPANNER_SYS.LOCKS` and the lock
    /// statistics.
    Locks {
        /// The range.
        range: KeyRange,
        /// Whether each mode is the [text of a claim](Claim::to_text).
        lists_claims: bool,
    },
}

/// A read under locks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Read {
    /// The attempt.
    pub txn: TxnId,
    /// The age of the transaction.
    pub age: Age,
    /// Whether this attempt already holds locks in this group, under [`Call::ballot`] (X3).
    pub holds_locks: bool,
    /// The lock (X17).
    pub claim: Claim,
    /// The keys.
    pub what: Selection,
    /// The answer to a conflict.
    pub manner: Manner,
    /// The number, the aim and the snapshot of the read.
    pub detail: Detail,
}

/// How a request treats the holders of the locks that it needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Manner {
    /// It wounds the younger ones (X2).
    #[default]
    Wounding,
    /// It also waits for a younger one, if that is non-preemptive and not stalled (G23).
    NonPreemptive,
    /// It is non-preemptive, but fails with `FailedPrecondition` instead of waiting or wounding (G25).
    NoWait,
    /// It waits for a younger one that is non-preemptive, but any older one wounds it (G49).
    Sparing,
}

/// The keys of a read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Selection {
    /// Keys, or one range forwards.
    Plain(ReadSet),
    /// A page of several ranges, or one that is filtered or read backwards (R7, R8, R9, R13, X21). [`Selection::ranges`] makes it.
    Ranges(RangeRead),
}

/// A request to a participant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prepare {
    /// The attempt.
    pub txn: TxnId,
    /// The age of the transaction.
    pub age: Age,
    /// Whether this attempt already holds locks in this group.
    pub holds_locks: bool,
    /// The group that decides.
    pub coordinator: GroupId,
    /// The writes to this group. There are none if the transaction only read from it.
    pub writes: Writes,
    /// The range, if any, that the group gives up or takes over in this transaction (S3).
    pub handover: Option<Handover>,
}

/// A request to the coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commit {
    /// The attempt.
    pub txn: TxnId,
    /// The age of the transaction.
    pub age: Age,
    /// Whether this attempt already holds locks in this group.
    pub holds_locks: bool,
    /// The writes to this group.
    pub writes: Writes,
    /// The other groups in the transaction.
    pub participants: Vec<GroupId>,
    /// The transaction aborts unless its timestamp is below this one, because its schema may be out
    /// of date from then on (S1).
    pub before: Option<Timestamp>,
    /// Whether the writes to any group have stamps.
    pub is_stamped: bool,
    /// Whether the only group returns the commit without an effect, instead of aborting it after a
    /// long wait for locks (Z19).
    pub yields: bool,
}

/// The coordinator's answer to a [`Commit`] that has not failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommitReply {
    /// The commit timestamp has passed, unless the transaction wrote nothing (X8).
    Committed(Receipt),
    /// The commit [yields](Commit::yields), and has had no effect. The attempt keeps its locks.
    Returned,
}

impl CommitReply {
    /// Returns the body that carries this answer.
    pub fn into_body(self) -> ReplyBody {
        match self {
            CommitReply::Committed(receipt) => ReplyBody::Committed(receipt),
            CommitReply::Returned => ReplyBody::Done,
        }
    }

    /// Reads the answer to a commit.
    ///
    /// # Errors
    /// The body, if it is no answer to such a commit.
    pub fn of(body: ReplyBody, yields: bool) -> Result<CommitReply, Box<ReplyBody>> {
        match body {
            ReplyBody::Committed(receipt) => Ok(CommitReply::Committed(receipt)),
            ReplyBody::Done if yields => Ok(CommitReply::Returned),
            other => Err(Box::new(other)),
        }
    }
}

/// The writes of a transaction to one group. The other fields refer to `rows` by index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Writes {
    /// The new rows and the deletions.
    pub rows: Vec<Write>,
    /// Where the group fills in the commit timestamp (C3), in the order of the rows.
    pub stamps: Vec<Stamps>,
    /// The writes whose keys must have no rows, in ascending order ([`absent`]).
    pub absent: Vec<u32>,
    /// The writes that lock only some columns (X19).
    pub changes: Vec<Change>,
    /// The number of portions that the attempt has staged in the group (Z9).
    pub portions: u32,
}

/// A request that precedes a commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stage {
    /// The attempt.
    pub txn: TxnId,
    /// The age of the transaction.
    pub age: Age,
    /// Whether this attempt already holds locks in this group.
    pub holds_locks: bool,
    /// The group locks them as a commit does.
    pub writes: Writes,
    /// The step after the locks.
    pub intent: Intent,
    /// The answer to a conflict.
    pub manner: Manner,
}

/// The purpose of a [`Stage`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Intent {
    /// It only takes the locks.
    Lock,
    /// It stores the writes as the portion with this number.
    Store(u32),
    /// It stores portion 0, which also removes all versions of some ranges (Z12).
    Clear {
        /// The ranges.
        ranges: Vec<KeyRange>,
        /// No read from this time on needs them.
        unused_from: Timestamp,
    },
}

/// A question for a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    /// Does this attempt wait for a lock (Z19)?
    Waits(TxnId),
    /// Has the group lately written portions of a commit (Z10)?
    Unstages,
    /// Would a new leader or a move abort a large transaction (Z11)?
    HasLargeWork,
}

/// What a caller asks of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeOperation {
    /// A request about the universe or the node.
    Control(ControlRequest),
    /// Ask for the node's [`Readiness`].
    Readiness,
}

/// Whether a node can replace another one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Readiness {
    /// The reasons why it cannot yet.
    pub shortcomings: Vec<String>,
}

impl Operation {
    /// The attempt that the operation belongs to.
    pub fn txn(&self) -> Option<TxnId> {
        match self {
            Operation::Read(Read { txn, .. })
            | Operation::Prepare(Prepare { txn, .. })
            | Operation::Commit(Commit { txn, .. })
            | Operation::Stage(Stage { txn, .. })
            | Operation::Ask(Question::Waits(txn))
            | Operation::Veto { txn, .. }
            | Operation::Rollback { txn }
            | Operation::Stall { txn, .. }
            | Operation::Release(txn, _)
            | Operation::KeepAlive { txn, .. }
            | Operation::Resolve { txn, .. } => Some(*txn),
            Operation::Ask(_)
            | Operation::Left(_)
            | Operation::Snapshot { .. }
            | Operation::SafeTime { .. }
            | Operation::Copy(_)
            | Operation::Copied(_)
            | Operation::Retain(_)
            | Operation::Collect
            | Operation::Status
            | Operation::Members(_)
            | Operation::Transfer { .. }
            | Operation::Locks { .. } => None,
        }
    }

    /// The keys of a read.
    pub fn selection(&self) -> Option<&Selection> {
        match self {
            Operation::Read(Read { what, .. }) | Operation::Snapshot { what, .. } => Some(what),
            _ => None,
        }
    }

    /// The writes that the operation carries.
    pub fn writes(&self) -> Option<&Writes> {
        match self {
            Operation::Prepare(Prepare { writes, .. })
            | Operation::Commit(Commit { writes, .. })
            | Operation::Stage(Stage { writes, .. }) => Some(writes),
            _ => None,
        }
    }
}

impl Selection {
    /// The simplest selection for a read, or `None` if the read has no range.
    pub fn ranges(read: RangeRead) -> Option<Selection> {
        let RangeRead { ranges, rows, is_backward, locks_page, .. } = &read;
        Some(match &ranges[..] {
            [] => return None,
            [range] if !is_backward && !locks_page && !read.is_sifted() => {
                ReadSet::Range { range: range.clone(), max_rows: *rows }.into()
            }
            _ => Selection::Ranges(read),
        })
    }

    /// The first key of a plain read.
    pub fn first_key(&self) -> Option<&Key> {
        match self {
            Selection::Plain(ReadSet::Keys(keys)) => keys.first(),
            Selection::Plain(ReadSet::Range { range, .. }) => Some(&range.start),
            _ => None,
        }
    }
}

impl From<ReadSet> for Selection {
    fn from(read_set: ReadSet) -> Selection {
        Selection::Plain(read_set)
    }
}

impl From<Vec<Write>> for Writes {
    fn from(rows: Vec<Write>) -> Writes {
        Writes { rows, ..Writes::default() }
    }
}

impl Writes {
    /// Checks the indexes and the places of stamps, and returns the keys that must have no rows.
    ///
    /// # Errors
    /// `InvalidArgument` if one of them does not fit the rows.
    pub fn check(&self) -> Result<Vec<Key>, Error> {
        if !self.changes.is_empty() {
            let mut is_free = vec![true; self.rows.len()];
            let mut named = self.changes.iter().flat_map(|change| &change.writes);
            if !named.all(|write| is_free.get_mut(*write as usize).is_some_and(std::mem::take)) {
                let why = "the changed columns name a write twice, or one that does not exist";
                return Err(Error::InvalidArgument(why.into()));
            }
        }
        stamp::check(&self.rows, &self.stamps)?;
        absent::keys(&self.rows, &self.absent)
    }
}
