//! How far an attempt has come, at its client.
//!
//! ```text
//!   Executing ─► Staging ─► Locking ─► Binding ─► Sent ─► CommitWait ─► Committed
//!                              ▲────── returned ───┘
//! ```
//!
//! Most commits skip to `Binding`. Up to there, an attempt may be `Cancelled`. A commit that fails
//! ends as `Aborted`, and an attempt without one as `Closed`. Only its coordinator's answer ends `Sent`.

use super::commit::Coordinator;
use proto::Error;
use truetime::Timestamp;

/// The state of an attempt at its client. Only [`advance`](Self::advance) changes it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Phase {
    /// It reads under locks, and buffers its writes (X1).
    #[default]
    Executing,
    /// Its commit sends large writes ahead, in portions (Z8).
    Staging,
    /// Its commit waits for the write locks, without a time limit (Z19).
    Locking,
    /// Its commit gets the bounds on its timestamp (S1).
    Binding,
    /// It must not send a commit request, but still has its locks (X24).
    Cancelled,
    /// Two-phase commit has begun. A cancellation aborts the commit if that is returned (X24).
    Sent { coordinator: Coordinator, is_cancelled: bool },
    /// The outcome is known. The client may report it once the timestamp has passed (X8).
    CommitWait(Timestamp),
    /// It has committed, and the timestamp has passed.
    Committed(Timestamp),
    /// Its commit has failed, and will never take effect.
    Aborted,
    /// It has no outcome: it was rolled back, or it has committed without asking any group.
    Closed,
}

impl Phase {
    pub fn advance(&mut self, next: Phase) {
        use Phase::*;
        assert!(
            matches!(
                (*self, next),
                (Executing, Staging | Locking | Binding | Cancelled | Closed)
                    | (Staging, Locking)
                    | (Locking, Binding)
                    | (Binding, Sent { is_cancelled: false, .. } | Closed)
                    | (Staging | Locking | Binding, Cancelled | Aborted)
                    | (Cancelled, Aborted)
                    | (Sent { .. }, Sent { is_cancelled: true, .. } | CommitWait(_) | Aborted)
                    | (Sent { is_cancelled: false, .. }, Locking)
                    | (Sent { is_cancelled: true, .. }, Cancelled)
                    | (CommitWait(_), Committed(_))
            ),
            "an attempt cannot go from {self:?} to {next:?}"
        );
        *self = next;
    }

    /// Whether the attempt may take further locks, and must release them itself.
    pub fn is_open(self) -> bool {
        use Phase::*;
        matches!(self, Executing | Staging | Locking | Binding | Cancelled)
    }

    /// Fails if another handle has cancelled or ended the attempt while its commit was waiting.
    pub fn check_wanted(self) -> Result<(), Error> {
        match self {
            Phase::Cancelled => Err(cancelled()),
            _ => self.is_open().then_some(()).ok_or_else(ended),
        }
    }
}

pub(super) fn cancelled() -> Error {
    Error::aborted("the commit was cancelled")
}

pub(super) fn ended() -> Error {
    Error::FailedPrecondition("the transaction has ended".into())
}
