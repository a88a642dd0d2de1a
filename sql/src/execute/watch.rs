//! Follows a change stream.

use super::Database;
use futures::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;
use tables::ChangeBatch;
use tables::Reader;
use tables::Result;
use tables::lease::Schema;
use truetime::Timestamp;

/// The default time between two batches of an idle stream.
const HEARTBEAT: Duration = Duration::from_secs(10);

/// Chooses the changes that a [`Watch`] returns.
#[derive(Clone)]
#[must_use = "call `start`"]
pub struct WatchBuilder<'d> {
    database: &'d Database,
    stream: String,
    after: Option<Timestamp>,
    until: Timestamp,
    heartbeat: Duration,
}

/// A position in a change stream. It holds no lock, and reads only while [`next`](Self::next) runs.
pub struct Watch {
    reader: Reader,
    heartbeat: Duration,
}

impl Database {
    /// Prepares to read the change stream with this name.
    pub fn watch(&self, stream: &str) -> WatchBuilder<'_> {
        WatchBuilder {
            database: self,
            stream: stream.to_owned(),
            after: None,
            until: Timestamp::MAX,
            heartbeat: HEARTBEAT,
        }
    }
}

#[doc(hidden)]
impl Database {
    /// The schema, whose methods do the background work of change streams.
    pub fn leased_schema(&self) -> &Arc<Schema> {
        &self.schema
    }
}

impl<'d> WatchBuilder<'d> {
    /// Begins with the first commit after this timestamp. The default is now.
    pub fn after(self, timestamp: Timestamp) -> Self {
        WatchBuilder { after: Some(timestamp), ..self }
    }

    /// Ends with the last commit at or before this timestamp. By default, the stream has no end.
    pub fn until(self, timestamp: Timestamp) -> Self {
        WatchBuilder { until: timestamp, ..self }
    }

    /// Sets the time without changes after which a batch is empty. The default is ten seconds.
    pub fn heartbeat(self, heartbeat: Duration) -> Self {
        WatchBuilder { heartbeat, ..self }
    }

    /// Opens the stream. It returns every transaction that begins afterwards.
    ///
    /// # Errors
    /// `UnknownObject`, `PermissionDenied`, or `OutOfRange` if the stream lacks changes after the
    /// start.
    pub fn start(self) -> BoxFuture<'d, Result<Watch>> {
        Box::pin(async move {
            let WatchBuilder { database, stream, after, until, heartbeat } = self;
            let after = match after {
                Some(after) => after,
                None => {
                    let now = database.client.now()?.latest();
                    database.client.passed(now).await?;
                    now
                }
            };
            let reader =
                Reader::open(&database.schema, database.role.as_ref(), &stream, after, until)
                    .await?;
            Ok(Watch { reader, heartbeat })
        })
    }
}

impl Watch {
    /// Waits for the next batch. Returns `None` after the end.
    ///
    /// # Errors
    /// The stream was dropped or has deleted unread changes, or the role has lost a privilege. After
    /// `Unavailable`, the next call continues.
    #[allow(clippy::should_implement_trait, reason = "it is asynchronous")]
    pub fn next(&mut self) -> BoxFuture<'_, Result<Option<ChangeBatch>>> {
        Box::pin(self.reader.next(self.heartbeat))
    }

    /// Lets a large timestamp come in several batches (Z7).
    pub fn in_pages(&mut self) {
        self.reader.in_pages();
    }

    /// Tells this stream from others of the same name.
    pub fn id(&self) -> u32 {
        self.reader.stream()
    }
}
