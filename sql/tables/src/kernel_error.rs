//! The errors of transactions, in the words of SQL.

use crate::error::SqlState;
use crate::error::{Error, ErrorKind};
use crate::value::timestamp_text;
use proto::Conflict;

impl From<proto::Error> for Error {
    fn from(error: proto::Error) -> Error {
        use proto::Error as E;
        let message = error.to_string();
        match error {
            E::Aborted { .. } => aborted(message),
            E::Conflict(conflict) => conflict.into(),
            E::OutcomeUnknown { .. } => Error::new(ErrorKind::OutcomeUnknown, message)
                .with_hint("read the rows to see whether the commit happened"),
            E::SnapshotTooOld { at, horizon } => Error::new(
                ErrorKind::SnapshotTooOld,
                format!(
                    "read timestamp {} is older than the oldest version kept ({})",
                    timestamp_text(at),
                    timestamp_text(horizon)
                ),
            ),
            E::FailedPrecondition(_) => Error::new(ErrorKind::TransactionState, message),
            E::DiskFull(_) => {
                Error::new(ErrorKind::TransactionState, message).with_state(SqlState::DiskFull)
            }
            E::TimestampInFuture { at, now } => Error::new(
                ErrorKind::FutureTimestamp,
                format!(
                    "read timestamp {} lies in the future (now is {})",
                    timestamp_text(at),
                    timestamp_text(now)
                ),
            ),
            E::InvalidArgument(_) => Error::new(ErrorKind::Limit, message),
            E::DeadlineExceeded(_) => Error::new(ErrorKind::DeadlineExceeded, message),
            E::NotLeader { .. }
            | E::StaleBallot { .. }
            | E::StaleRoute { .. }
            | E::Moved { .. }
            | E::ClockUnavailable { .. }
            | E::ResourceExhausted(_) => Error::new(ErrorKind::Unavailable, message),
        }
    }
}

impl From<Conflict> for Error {
    fn from(conflict: Conflict) -> Error {
        let message = conflict.to_string();
        let error = match conflict {
            Conflict::Outdated => aborted(message),
            Conflict::Busy | Conflict::InTheWay(_) => SqlState::LockNotAvailable.error(message),
            Conflict::Deadlock { aborts: true } => SqlState::DeadlockDetected.error(message),
            Conflict::Deadlock { aborts: false } => {
                SqlState::LockNotAvailable.error(message).with_state(SqlState::DeadlockDetected)
            }
        };
        error.with_conflict(conflict)
    }
}

fn aborted(message: String) -> Error {
    Error::new(ErrorKind::Aborted, message)
        .with_hint("nothing was written; run the whole transaction again")
}

impl From<txn::sorter::DiskError> for Error {
    fn from(error: txn::sorter::DiskError) -> Error {
        let refusal = Error::new(ErrorKind::Limit, error.message).with_hint(error.hint);
        if error.is_full { refusal.with_state(SqlState::DiskFull) } else { refusal }
    }
}
