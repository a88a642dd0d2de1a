//! Errors, classified by how the caller should handle them (X11).

use crate::ids::{Ballot, NodeId, TxnId};
use crate::layout::Fragment;
use crate::universe::Descriptor;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use truetime::Timestamp;

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum Error {
    /// Retry the whole transaction with the same age. This attempt changed nothing.
    #[error("transaction aborted: {reason}")]
    Aborted {
        /// The reason, for example that the transaction was wounded, or that the lease changed.
        reason: String,
    },
    /// Retry on the hinted node or another node. If the node lost leadership during the request,
    /// the request may still take effect, so a retried commit must use the same transaction id
    /// (X9).
    #[error("not the leader of the group (hint: {hint:?})")]
    NotLeader {
        /// The likely leader.
        hint: Option<NodeId>,
    },
    /// The request's ballot is missing or out of date, but the request does not rely on earlier
    /// locks. Retry it with `ballot`.
    #[error("the group is led under {ballot}")]
    StaleBallot {
        /// The current ballot.
        ballot: Ballot,
    },
    /// This server has no replica of the group, or the client's group descriptor is out of date.
    /// Retry with `descriptor`, or look up a newer one. The request had no effect (X12).
    #[error("the group is elsewhere{}", descriptor.as_ref().map_or(String::new(), |d| format!(": {} {:?}", d.group, d.nodes())))]
    StaleRoute {
        /// The group's location, or `None` if the server does not know it.
        descriptor: Option<Box<Descriptor>>,
    },
    /// The keys belong to another group, so send the request there. If the request was a write, its
    /// transaction has aborted (S3, X12).
    #[error("the keys are held by another group{}", fragment.as_ref().map_or(String::new(), |f| format!(": {}", f.group)))]
    Moved {
        /// The group that now holds the keys or that took them over from this group. `None` if the
        /// server does not know.
        fragment: Option<Box<Fragment>>,
    },
    /// The node's clock has no error bound, so the node cannot assign timestamps (T5). Retry later
    /// or on another node.
    #[error("clock unavailable: {reason}")]
    ClockUnavailable {
        /// The reason reported by the clock provider.
        reason: String,
    },
    /// The commit may or may not have happened; `Resolve` returns the outcome.
    #[error("outcome unknown: {reason}")]
    OutcomeUnknown {
        /// The reason, for example that the connection was lost.
        reason: String,
    },
    /// The timestamp is older than the retention horizon (R5).
    #[error("read timestamp {at} is older than the oldest version kept ({horizon})")]
    SnapshotTooOld {
        /// The requested timestamp.
        at: Timestamp,
        /// The oldest timestamp that can be read.
        horizon: Timestamp,
    },
    /// The timestamp is in the future (R5).
    #[error("read timestamp {at} lies in the future (now is {now})")]
    TimestampInFuture {
        /// The requested timestamp.
        at: Timestamp,
        /// `now().latest` on the server that rejected the request.
        now: Timestamp,
    },
    /// The request is not allowed in the current state. Retrying does not help.
    #[error("{0}")]
    FailedPrecondition(String),
    /// The request is invalid.
    #[error("{0}")]
    InvalidArgument(String),
    /// A queue is full or a limit is reached; retry with back-off.
    #[error("resource exhausted: {0}")]
    ResourceExhausted(String),
    /// The deadline passed before a reply arrived.
    #[error("deadline exceeded: {0}")]
    DeadlineExceeded(String),
    /// A disk lacks the room, and nothing was done (level 9).
    #[error("{0}")]
    DiskFull(String),
    /// Another transaction is in the way. Only a client concludes that, so this is never sent.
    #[error(transparent)]
    #[serde(skip)]
    Conflict(#[from] Conflict),
}

/// How another transaction has made a request fail.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Conflict {
    /// A row has changed since the statement's snapshot. The statement can run again (G22).
    #[error("transaction aborted: another transaction has changed a row since the snapshot")]
    Outdated,
    /// A lock was not free in time. The transaction keeps its other locks.
    #[error("could not obtain lock: another transaction holds it")]
    Busy,
    /// The wait was a part of a deadlock (G49).
    #[error("deadlock detected")]
    Deadlock {
        /// Whether the transaction has lost its locks. Otherwise only the statement has failed.
        aborts: bool,
    },
    /// A request for a table lock must let these waiters pass, and can then be repeated.
    #[error("other transactions must pass")]
    InTheWay(Vec<TxnId>),
}

impl Error {
    /// Shorthand for [`Error::Aborted`].
    pub fn aborted(reason: impl Into<String>) -> Error {
        Error::Aborted { reason: reason.into() }
    }

    /// Whether running the whole transaction again may succeed.
    pub fn is_aborted(&self) -> bool {
        matches!(
            self,
            Error::Aborted { .. }
                | Error::Conflict(Conflict::Outdated | Conflict::Deadlock { aborts: true })
        )
    }
}
