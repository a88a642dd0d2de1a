//! The options of a transaction, and the limits for each request that follow from them.

use super::{CommitLease, Isolation, Waiting};
use proto::Error;
use proto::request::Age;
use std::sync::Arc;
use std::time::Duration;
use truetime::{Interval, Timestamp};

/// Options for a read-write or read-only transaction. The defaults come from
/// [`ClientConfig`](super::ClientConfig).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransactionOptions {
    /// The time limit for the whole transaction, including retries after `Aborted` and the pauses
    /// between them. Once it expires, reads, new commits and retries fail with `DeadlineExceeded`,
    /// and the locks are released. A commit in progress fails with `OutcomeUnknown`, and its
    /// coordinator is asked to settle it. `None` means no limit.
    pub timeout: Option<Duration>,
    /// The time limit for one read or one commit step. `None` uses the client's setting.
    pub operation_timeout: Option<Duration>,
    /// The maximum number of times that [`Client::run_as`](super::Client::run_as) retries after
    /// `Aborted`. `None` uses the client's setting.
    pub retries_max: Option<u32>,
}

/// All that is chosen when a read-write transaction begins. Its retries inherit it.
#[derive(Clone, Default)]
pub struct Begin {
    /// What its reads see.
    pub isolation: Isolation,
    /// How it waits for locks.
    pub waiting: Waiting,
    /// A lease that must still hold at its commit timestamp (G26).
    pub lease: Option<Arc<dyn CommitLease>>,
    /// Its time limits.
    pub options: TransactionOptions,
    /// The age of an aborted attempt that it repeats (X2).
    pub age: Option<Age>,
}

impl From<TransactionOptions> for Begin {
    fn from(options: TransactionOptions) -> Begin {
        Begin { options, ..Begin::default() }
    }
}

impl From<Isolation> for Begin {
    fn from(isolation: Isolation) -> Begin {
        Begin { isolation, ..Begin::default() }
    }
}

/// The time limits for a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// How long one operation is retried.
    pub operation: Duration,
    /// The time by which the transaction must finish, if any.
    pub deadline: Option<Timestamp>,
    /// Extra time for sending large amounts of data. It is added to each attempt and to the whole
    /// operation.
    pub transfer: Duration,
    /// Whether a wait that the leader confirms does not count (Z19). A chosen time-out counts it.
    pub outlasts_waits: bool,
}

/// The assumed bandwidth of a slow network, in bytes per second.
const BYTES_PER_S: u64 = 4 << 20;

impl Limits {
    /// The limits for a transaction that begins now.
    pub fn with(self, options: &TransactionOptions, now: Interval) -> Limits {
        let operation = options.operation_timeout.unwrap_or(self.operation);
        let deadline = options.timeout.map(|timeout| now.latest().plus_micros(micros(timeout)));
        let outlasts_waits = self.outlasts_waits && options.operation_timeout.is_none();
        Limits { operation, deadline, outlasts_waits, ..self }
    }

    /// Returns these limits with extra time for sending `bytes` bytes.
    pub fn to_send(self, bytes: usize) -> Limits {
        Limits { transfer: Duration::from_millis(bytes as u64 * 1_000 / BYTES_PER_S), ..self }
    }

    /// Returns these limits with the time for one operation capped at `operation`.
    pub fn at_most(self, operation: Duration) -> Limits {
        Limits { operation: self.operation.min(operation), outlasts_waits: false, ..self }
    }

    /// Returns these limits with a deadline no later than `end`.
    pub fn until(self, end: Timestamp) -> Limits {
        let deadline = self.deadline.map_or(end, |deadline| deadline.min(end));
        Limits { deadline: Some(deadline), ..self }
    }

    /// The time at which to give up on an operation that begins now.
    ///
    /// # Errors
    /// `DeadlineExceeded` if the deadline has passed.
    pub fn give_up_at(&self, now: Interval) -> Result<Timestamp, Error> {
        let operation = now.latest().plus_micros(micros(self.operation + self.transfer));
        match self.deadline {
            Some(deadline) if now.latest() >= deadline => Err(too_late(deadline)),
            Some(deadline) => Ok(operation.min(deadline)),
            None => Ok(operation),
        }
    }

    /// Whether the deadline may have passed at `now`.
    pub fn is_over(&self, now: Interval) -> bool {
        self.deadline.is_some_and(|deadline| now.latest() >= deadline)
    }
}

/// The error returned once a transaction's deadline has passed.
pub(crate) fn too_late(deadline: Timestamp) -> Error {
    Error::DeadlineExceeded(format!("the transaction's deadline {deadline} has passed"))
}

/// Converts a duration to microseconds, saturating on overflow.
pub(crate) fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}
