//! Follows a change stream.

use futures::future::BoxFuture;
use std::time::Duration;
use tables::convert::{Release, wraps};
use tables::{ChangeBatch, Error, Result};
use truetime::Timestamp;

/// Chooses the changes that a [`Watch`] returns.
#[derive(Clone)]
#[must_use = "call `start`"]
pub struct WatchBuilder<'d>(live::WatchBuilder<'d>);

/// A position in a change stream. It holds no lock, and reads only while [`next`](Self::next) runs.
pub struct Watch(live::Watch);

wraps!(WatchBuilder<'d> => live::WatchBuilder<'d>, Watch => live::Watch);

impl<'d> WatchBuilder<'d> {
    /// Begins with the first commit after this timestamp. The default is now.
    pub fn after(self, timestamp: Timestamp) -> Self {
        self.0.after(timestamp).release()
    }

    /// Ends with the last commit at or before this timestamp. By default, the stream has no end.
    pub fn until(self, timestamp: Timestamp) -> Self {
        self.0.until(timestamp).release()
    }

    /// Sets the time without changes after which a batch is empty. The default is ten seconds.
    pub fn heartbeat(self, heartbeat: Duration) -> Self {
        self.0.heartbeat(heartbeat).release()
    }

    /// Opens the stream. It returns every transaction that begins afterwards.
    ///
    /// # Errors
    /// `UnknownObject`, `PermissionDenied`, or `OutOfRange` if the stream lacks changes after the
    /// start.
    pub fn start(self) -> BoxFuture<'d, Result<Watch, Error>> {
        Box::pin(async move { self.0.start().await.release() })
    }
}

impl Watch {
    /// Waits for the next batch. Returns `None` after the end.
    ///
    /// # Errors
    /// The stream was dropped or has deleted unread changes, or the role has lost a privilege. After
    /// `Unavailable`, the next call continues.
    #[allow(clippy::should_implement_trait, reason = "it is asynchronous")]
    pub fn next(&mut self) -> BoxFuture<'_, Result<Option<ChangeBatch>, Error>> {
        Box::pin(async move { self.0.next().await.release() })
    }
}
