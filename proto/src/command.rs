//! A group's log entries. A tablet changes only by applying these entries in slot order.

use crate::ids::{GroupId, TxnId};
use crate::keys::{Key, KeyRange, Span, Version, Write};
use crate::request::{Age, Outcome};
use crate::stamp::Stamps;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use truetime::Timestamp;

/// An entry in a group's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Does nothing. No group proposes this command, because Paxos has its own no-op. The variant
    /// is kept because removing it would change the encoding of later variants.
    Noop,
    /// The commit record, logged by the coordinator or by a transaction's only group. This entry
    /// alone decides that the transaction commits (X9). It contains this group's writes.
    Commit(CommitRecord),
    /// A coordinator's decision to abort. Also logged when the group is asked for the outcome of an
    /// unknown transaction, so that a late commit of that transaction is rejected (X9).
    Abort {
        /// The attempt.
        txn: TxnId,
        /// This entry's timestamp, which is higher than any that the group assigned before.
        at: Timestamp,
        /// The participants to notify, or empty if none are known.
        participants: Vec<GroupId>,
    },
    /// Records that a participant has prepared a transaction and can now either commit or abort it
    /// (X6).
    Prepare(PrepareRecord),
    /// The coordinator's decision, logged at a participant.
    Decide {
        /// The attempt.
        txn: TxnId,
        /// The decision.
        outcome: Outcome,
    },
    /// Stores versions copied from a range that is moving to this group. They are invisible to
    /// reads until the group takes over the range (S3).
    Copy(CopyPart),
    /// Sets how long versions are kept (R5). Has no effect if the group already has this `version`
    /// of the setting or a newer one.
    Retain(Retention),
    /// Allows garbage collection of versions that are older than the retention period as of `at`
    /// (R5). A replica collects them only after applying this entry, so it knows about every
    /// snapshot pinned by earlier entries. A leader proposes it sixteen times per retention period,
    /// at least every five minutes, and for `meridian admin compact`.
    Collect {
        /// The leader's clock reading when it proposed the entry.
        at: Timestamp,
    },
    /// Removes old recorded outcomes that clients no longer ask for (X9).
    Forget {
        /// The attempts.
        txns: Vec<TxnId>,
    },
    /// Like `Prepare`, for writes with [stamps](crate::stamp) (C3).
    PrepareStamped(PrepareRecord, Vec<Stamps>),
}

impl Command {
    /// Returns the entry's timestamp, if it has one. For every command except `Decide`, this group
    /// assigned the timestamp, and it is higher than all of the group's earlier timestamps (L4).
    /// For `Decide`, it is the commit timestamp assigned by the coordinator, which also raises this
    /// group's `s_max`.
    pub fn timestamp(&self) -> Option<Timestamp> {
        match self {
            Command::Noop
            | Command::Copy(_)
            | Command::Retain(_)
            | Command::Collect { .. }
            | Command::Forget { .. } => None,
            Command::Commit(record) => Some(record.timestamp),
            Command::Abort { at, .. } => Some(*at),
            Command::Prepare(record) | Command::PrepareStamped(record, _) => Some(record.timestamp),
            Command::Decide { outcome: Outcome::Committed(at), .. } => Some(*at),
            Command::Decide { outcome: Outcome::Aborted, .. } => None,
        }
    }
}

/// The body of [`Command::Commit`]: a committed transaction's timestamp and writes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitRecord {
    /// The attempt.
    pub txn: TxnId,
    /// The commit timestamp s.
    pub timestamp: Timestamp,
    /// The writes to this group.
    pub writes: Vec<Write>,
    /// The groups that have logged a prepare record, each with its prepare timestamp. Read-only
    /// participants are not listed.
    pub participants: Vec<(GroupId, Timestamp)>,
}

/// The body of [`Command::Prepare`]: everything a participant needs to commit or abort later.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PrepareRecord {
    /// The attempt.
    pub txn: TxnId,
    /// The age of the transaction.
    pub age: Age,
    /// The prepare timestamp.
    pub timestamp: Timestamp,
    /// The coordinator group.
    pub coordinator: GroupId,
    /// The buffered writes to this group.
    pub writes: Vec<Write>,
    /// Spans read under shared locks. A new leader reacquires these locks before it starts serving,
    /// so that no write below the commit timestamp can invalidate the read (X10).
    pub reads: Vec<Span>,
    /// The range, if any, that the group gives up or takes over at the commit timestamp.
    pub handover: Option<Handover>,
}

/// How long versions are kept (R5). The root group stores this setting. A client that changes it
/// sends it to every group that holds keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    /// The version of the setting, which increases with every change.
    pub version: u64,
    /// How long versions are kept, in milliseconds.
    pub period_ms: u64,
    /// The pinned snapshots, keyed by client-assigned pin id. They are kept for longer than
    /// `period_ms`.
    pub pins: BTreeMap<u64, Pin>,
}

/// A snapshot that is kept longer than the retention period.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pin {
    /// The timestamp of the snapshot.
    pub at: Timestamp,
    /// When the pin expires, unless the client that created it releases it first.
    pub until: Timestamp,
}

/// A participant's role in a range move (S3). Both groups and the root group's layout row change at
/// the same commit timestamp.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Handover {
    /// The group gives up a range, including its history.
    Give {
        /// The range.
        range: KeyRange,
        /// The destination group.
        to: GroupId,
    },
    /// The group takes over a range that it has fully copied.
    Take {
        /// The range.
        range: KeyRange,
        /// The progress that the group's copy of the range must have reached. If the actual
        /// progress differs, the transaction aborts.
        copied: Progress,
    },
}

impl Handover {
    /// Returns the range being moved.
    pub fn range(&self) -> &KeyRange {
        match self {
            Handover::Give { range, .. } | Handover::Take { range, .. } => range,
        }
    }
}

/// The progress of a range copy (S3).
///
/// ```text
///   timestamps  ──── complete ────┤ `whole` ──── being copied ────┤ `window` ──── not yet copied
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// Identifies the copy, since a range can be copied more than once. 0 means that there is no
    /// copy.
    pub id: u64,
    /// The copy has every version up to this timestamp.
    pub whole: Timestamp,
    /// The end of the timestamp window that is being copied. Equals `whole` if no window is being
    /// copied.
    pub window: Timestamp,
    /// The last version copied in the current window. Copying resumes after it.
    pub resume: Option<(Key, Timestamp)>,
    /// The copy may lack versions before this timestamp (R5).
    pub horizon: Timestamp,
}

/// The body of [`Command::Copy`]: a batch of versions from a range, and the copy's progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyPart {
    /// The range.
    pub range: KeyRange,
    /// The progress before this part. If the group's progress differs, the part has no effect,
    /// because it is either a duplicate or belongs to another copy of the range.
    pub before: Progress,
    /// The versions that this part adds to the copy.
    pub versions: Vec<Version>,
    /// The progress after this part. If it has a new id, the old copy is discarded first.
    pub after: Progress,
    /// An exclusive upper bound on the keys in the copy. A range that is too large to move in one
    /// go is moved in fragments.
    pub upto: Option<Key>,
}
