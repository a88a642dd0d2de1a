//! What clients ask of groups and nodes.
//!
//! These types grow by a variant or a field. The codec picks the oldest encoding that fits, so an
//! operation needs a newer [level](Operation::level) only if it uses something newer.
//!
//! The parts that level 5 has added are *terms* (X14). They change no stored data, so they need
//! that level on the connection, but not in the universe. A few terms need a later level.

use crate::absent;
use crate::claim::{Change, Claim};
use crate::command::{CopyPart, Handover, Retention};
use crate::control::ControlRequest;
use crate::error::Error;
use crate::ids::{Ballot, GroupId, NodeId, TxnId};
use crate::keys::{Key, KeyRange, Write};
use crate::locking::{self, Detail, Release, TableMode};
use crate::ranges::RangeRead;
use crate::reduction;
use crate::request::{Age, Members, ReadAt, ReadSet, Receipt, ReplyBody};
use crate::staging;
use crate::stamp::{self, Stamps};
use serde::{Deserialize, Serialize};
use truetime::Timestamp;

/// The level that a server needs to read terms.
pub const TERMS_LEVEL: u32 = 5;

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
    /// The node to which the receiver passes the call on (Z20). A required term of level 7.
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
    /// Lock writes before the commit, and perhaps store them (Z8, Z19). A required term.
    Stage(Stage),
    /// Ask the leader about work in progress. It refuses the call if the answer is no. A required term.
    Ask(Question),
    /// Report that the client with this id has lost its connection to a relay (X25). A required term.
    Left(u64),
    /// Report that a patient attempt has waited long for a lock, or no longer does (G23). A required
    /// term.
    Stall {
        /// The attempt.
        txn: TxnId,
        /// Whether older patient transactions may wound it.
        is_stalled: bool,
    },
    /// Free some locks of an attempt (G48). A required term.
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
        /// Whether any transaction that needs the locks may take them (X25). A required term.
        is_idle: bool,
    },
    /// Ask for the outcome of an attempt that this group coordinates. If the group does not know
    /// the attempt, it first logs an abort, so that a late commit is refused (X9). Disk first: the
    /// record of the outcome, or that abort.
    Resolve {
        /// The attempt.
        txn: TxnId,
        /// Whether to abort a commit that is not proposed yet (X24). A term.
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
        /// Whether each mode is the [text of a claim](Claim::to_text). A term.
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
    /// The lock. A claim on some columns is a term (X17).
    pub claim: Claim,
    /// The keys.
    pub what: Selection,
    /// The answer to a conflict. A term.
    pub manner: Manner,
    /// A term.
    pub detail: Detail,
}

/// How a request treats the holders of the locks that it needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Manner {
    /// It wounds the younger ones (X2).
    #[default]
    Wounding,
    /// It also waits for a younger one, if that is patient and not stalled (G23).
    Patient,
    /// It is patient, but fails with `FailedPrecondition` instead of waiting or wounding (G25).
    NoWait,
    /// It waits for a younger one that is patient, but any older one wounds it (G49).
    Sparing,
}

/// The keys of a read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Selection {
    /// Keys, or one range forwards.
    Plain(ReadSet),
    /// A page that needs terms (R7, R8, R9, R13, X21). [`Selection::ranges`] makes it.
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
    /// Whether the writes to any group have stamps. The coordinator then refuses the commit at once
    /// if the universe's level does not allow them.
    pub is_stamped: bool,
    /// Whether the only group returns the commit without an effect, instead of aborting it after a
    /// long wait for locks (Z19). A term.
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
    /// The writes that lock only some columns (X19). A term.
    pub changes: Vec<Change>,
    /// The number of portions that the attempt has staged in the group (Z9). A required term.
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

    /// The level that a server needs to read the operation (E1).
    pub fn level(&self) -> u32 {
        let or_term = |level, is_term| if is_term { TERMS_LEVEL } else { level };
        match self {
            Operation::Read(Read { detail, claim, .. })
                if *detail != Detail::default() || claim.is_of_modes() =>
            {
                locking::LEVEL
            }
            Operation::Read(Read { manner: Manner::Sparing, .. })
            | Operation::Stage(Stage { manner: Manner::Sparing, .. })
            | Operation::Release(..) => locking::LEVEL,
            Operation::Read(read) if read.manner != Manner::Wounding => staging::LEVEL,
            Operation::Read(Read { claim, what, .. }) => {
                or_term(what.level(), *claim != claim.mode().into())
            }
            Operation::Snapshot { what, .. } => what.level(),
            Operation::Stage(_)
            | Operation::Ask(_)
            | Operation::Left(_)
            | Operation::Stall { .. }
            | Operation::Commit(Commit { yields: true, .. }) => staging::LEVEL,
            _ if self.writes().is_some_and(|writes| writes.portions > 0) => staging::LEVEL,
            Operation::SafeTime { what } => level_of(what),
            Operation::Prepare(Prepare { writes, .. })
            | Operation::Commit(Commit { writes, .. }) => {
                let level =
                    if writes.absent.is_empty() { self.data_level() } else { absent::LEVEL };
                or_term(level, !writes.changes.is_empty())
            }
            Operation::KeepAlive { is_idle, .. } => or_term(1, *is_idle),
            Operation::Resolve { cancels, .. } => or_term(1, *cancels),
            Operation::Locks { lists_claims, .. } => or_term(4, *lists_claims),
            Operation::Veto { .. }
            | Operation::Rollback { .. }
            | Operation::Copy(_)
            | Operation::Copied(_)
            | Operation::Retain(_)
            | Operation::Collect
            | Operation::Status
            | Operation::Members(_)
            | Operation::Transfer { .. } => 1,
        }
    }

    /// The level that the universe needs for the data that the operation writes (E2).
    pub fn data_level(&self) -> u32 {
        if matches!(self, Operation::Stage(stage) if stage.intent != Intent::Lock) {
            return staging::LEVEL;
        }
        let is_stamped = matches!(self, Operation::Commit(commit) if commit.is_stamped);
        let stamped = self.writes().filter(|writes| is_stamped || !writes.stamps.is_empty());
        stamped.map_or(1, |writes| stamp::level(&writes.stamps))
    }

    /// Whether the operation has terms.
    pub fn has_terms(&self) -> bool {
        self.level() >= TERMS_LEVEL
    }

    /// Removes the optional terms that a server of this level, or of [`TERMS_LEVEL`], does not know (X15).
    pub fn drop_terms_above(&mut self, level: u32) {
        if level >= locking::LEVEL {
            return;
        }
        if let Operation::Snapshot { what: Selection::Ranges(read), .. } = self
            && read.level() > reduction::LEVEL
        {
            read.unfold();
        }
        if let Operation::Read(Read { claim, detail, .. }) = self {
            (*claim, *detail) = (TableMode::for_older_leader(*claim), Detail::default());
        }
        if let Operation::Read(Read { manner, .. }) | Operation::Stage(Stage { manner, .. }) = self
            && *manner == Manner::Sparing
        {
            *manner = Manner::Wounding;
        }
        if self.level() > level {
            self.drop_newer_terms();
        }
    }

    fn drop_newer_terms(&mut self) {
        if let Operation::Snapshot { what: Selection::Ranges(read), .. } = self {
            read.reduction = None;
            read.filter.drop_substrings();
        }
        if let Operation::Commit(commit) = self {
            commit.yields = false;
        }
        if let Operation::Read(Read { manner: manner @ Manner::Patient, .. }) = self {
            *manner = Manner::Wounding;
        }
    }

    /// Removes the terms, for an older server. Returns `false` if one of them is required: the
    /// reply would be wrong without it (X15).
    pub fn drop_terms(&mut self) -> bool {
        self.drop_terms_above(0);
        match self {
            Operation::Stage(_)
            | Operation::Ask(_)
            | Operation::Stall { .. }
            | Operation::Release(..)
            | Operation::Read(Read { manner: Manner::NoWait, .. })
            | Operation::Left(_) => return false,
            Operation::Read(Read { claim, what, .. }) => {
                *claim = claim.mode().into();
                return what.drop_terms();
            }
            Operation::Snapshot { what, .. } => return what.drop_terms(),
            Operation::KeepAlive { is_idle, .. } => return !std::mem::take(is_idle),
            Operation::Prepare(Prepare { writes, .. })
            | Operation::Commit(Commit { writes, .. }) => {
                writes.changes.clear();
                return writes.portions == 0;
            }
            Operation::Resolve { cancels, .. } => *cancels = false,
            Operation::Locks { lists_claims, .. } => *lists_claims = false,
            Operation::SafeTime { .. }
            | Operation::Veto { .. }
            | Operation::Rollback { .. }
            | Operation::Copy(_)
            | Operation::Copied(_)
            | Operation::Retain(_)
            | Operation::Collect
            | Operation::Status
            | Operation::Members(_)
            | Operation::Transfer { .. } => {}
        }
        true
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

    /// The first key of a read without terms.
    #[doc(hidden)]
    pub fn first_key(&self) -> Option<&Key> {
        match self {
            Selection::Plain(ReadSet::Keys(keys)) => keys.first(),
            Selection::Plain(ReadSet::Range { range, .. }) => Some(&range.start),
            _ => None,
        }
    }

    fn level(&self) -> u32 {
        match self {
            Selection::Plain(read_set) => level_of(read_set),
            Selection::Ranges(read) => read.level(),
        }
    }

    fn drop_terms(&mut self) -> bool {
        let Selection::Ranges(read) = self else { return true };
        let is_same_read = !read.is_backward && read.ranges.len() == 1;
        *self = ReadSet::Range { range: read.ranges[0].clone(), max_rows: read.rows }.into();
        is_same_read
    }
}

impl From<ReadSet> for Selection {
    fn from(read_set: ReadSet) -> Selection {
        Selection::Plain(read_set)
    }
}

fn level_of(read_set: &ReadSet) -> u32 {
    match read_set {
        ReadSet::Keys(_) | ReadSet::Range { .. } | ReadSet::History { .. } => 1,
        ReadSet::Cuts { .. } | ReadSet::Size(_) => 4,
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

/// The error for terms that a server or a transport does not support.
pub fn unsupported() -> Error {
    Error::FailedPrecondition(format!("this request needs level {TERMS_LEVEL}: upgrade the server"))
}
