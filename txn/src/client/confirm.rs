//! Confirms the reads of a transaction that reports an error instead of committing (X30).
//!
//! A group does not tell the client when it takes a lock away. The transaction can then combine old
//! rows of that group with new rows of another. A commit finds that out, because it asks every
//! group. An error that follows from the rows needs the same proof.

use super::ReadWrite;
use futures::future::BoxFuture;
use proto::Error;

/// The failures that the requests of an attempt have shown.
#[derive(Default)]
pub(super) struct Failures {
    /// Whether a read has failed with `Aborted`.
    is_aborted: bool,
    /// Whether the last locking read has failed for lack of time or of a clock bound.
    is_unanswered: bool,
    /// Why this attempt was aborted.
    abort: Option<Error>,
    /// Why the attempt before was aborted.
    earlier_abort: Option<Error>,
}

impl Failures {
    pub fn again(&self) -> Failures {
        Failures { earlier_abort: self.abort.clone(), ..Failures::default() }
    }

    /// Notes whether the last locking read has ended without an answer.
    pub fn note_read(&mut self, is_unanswered: bool) {
        self.is_unanswered = is_unanswered;
    }

    pub fn note_read_abort(&mut self, error: Error) {
        (self.is_aborted, self.abort) = (true, Some(error));
    }

    pub fn note_commit_abort(&mut self, error: Error) {
        self.abort = Some(error);
    }
}

impl ReadWrite {
    /// Whether a read has failed with `Aborted`.
    pub fn is_aborted(&self) -> bool {
        self.shared.state.lock().failures.is_aborted
    }

    /// The error with which a read or the commit of the attempt before was aborted, if any.
    pub fn earlier_abort(&self) -> Option<Error> {
        self.shared.state.lock().failures.earlier_abort.clone()
    }

    /// Checks that the attempt still has all its locks, so that the rows it has read under them
    /// belong to one state. Does nothing once the client has ended the attempt.
    ///
    /// # Errors
    /// `Aborted` if a group has released the locks or does not answer. `DeadlineExceeded` after the
    /// transaction's deadline.
    pub async fn confirm_reads(&self) -> Result<(), Error> {
        let Ok(known) = self.open_state().map(|state| state.failures.abort.clone()) else {
            return Ok(());
        };
        known.map_or(Ok(()), Err)?;
        let abort = match Box::pin(self.keep_alive()).await {
            Ok(()) => return Ok(()),
            Err(error) if error.is_aborted() => error,
            Err(error) if self.is_late() => return Err(error),
            Err(error) => Error::aborted(format!("its locks cannot be confirmed: {error}")),
        };
        Err(self.shared.state.lock().note_abort(abort))
    }

    /// Rolls back after a failure of an unknown kind. Fails as [`confirm_reads`](Self::confirm_reads)
    /// does, if lost locks can explain the failure.
    pub(super) fn end_after_failure(&self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            // A read without an answer explains the failure, and asking again would double the wait.
            let is_unanswered = self.shared.state.lock().failures.is_unanswered;
            let confirmed = if is_unanswered { Ok(()) } else { self.confirm_reads().await };
            self.rollback().await;
            confirmed
        })
    }
}
