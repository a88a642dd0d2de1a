//! Stops a statement when its client no longer waits for the answer (Q10).
//!
//! A call runs to its end, because it must leave its transaction in a consistent state. When
//! the client leaves, only the statement is dropped. It has no effect, and the call gets an error.

use super::results::Sender;
use std::future::Future;
use tokio::sync::watch;
use tonic::{Code, Status};

/// The client of a call.
#[derive(Clone)]
pub(super) enum Caller {
    /// The client waits for one response. It has left when the channel has no receiver.
    Whole(watch::Sender<()>),
    /// It reads a stream.
    Stream(Sender),
}

impl Caller {
    /// Returns the caller of a call with one answer, and a value that its handler holds. The
    /// handler is dropped when the client leaves or the deadline passes.
    pub fn of_handler() -> (Caller, watch::Receiver<()>) {
        let (sender, waiting) = watch::channel(());
        (Caller::Whole(sender), waiting)
    }

    /// Whether the client no longer waits.
    pub fn has_left(&self) -> bool {
        match self {
            Caller::Whole(sender) => sender.is_closed(),
            Caller::Stream(sender) => sender.is_closed(),
        }
    }

    /// Runs `work`, and drops it if the client leaves first.
    ///
    /// # Errors
    /// `CANCELLED` if the client has left.
    pub async fn wait_for<T>(&self, work: impl Future<Output = T>) -> Result<T, Status> {
        let left = async {
            match self {
                Caller::Whole(sender) => sender.closed().await,
                Caller::Stream(sender) => sender.closed().await,
            }
        };
        tokio::select! {
            biased;
            done = work => Ok(done),
            () = left => Err(Status::cancelled("The client no longer waits for the statement")),
        }
    }
}

/// Whether an error comes from [`Caller::wait_for`]. The client may then repeat its request.
pub(crate) fn has_left(status: &Status) -> bool {
    status.code() == Code::Cancelled
}
