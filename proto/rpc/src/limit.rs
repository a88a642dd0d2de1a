//! Limits the number of connections to a server. Each connection needs a file descriptor, and
//! without free descriptors the process could not even write its log.
//!
//! A client over the limit stays connected briefly, so that it can be told why it is refused. Nodes
//! and administrators are exempt, so even a full server keeps its links, and can be inspected. If
//! `REFUSED_MAX` connections are already over the limit, every new connection is closed
//! immediately, even a node's.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::sleep;

/// Maximum number of open connections over the limit, counting both clients and nodes. Any more are
/// closed immediately.
const REFUSED_MAX: usize = 64;
/// How long the connection to a refused client stays open.
const REFUSED_FOR: Duration = Duration::from_secs(2);

/// A server's connection limit and its number of open connections.
#[derive(Debug)]
pub struct ConnectionLimit {
    max: usize,
    open: AtomicUsize,
    /// Whether the most recent connection exceeded the limit. The warning is logged only when this
    /// becomes `true`.
    logged: AtomicBool,
}

impl ConnectionLimit {
    /// Creates a limit that allows `max` connections.
    pub fn new(max: usize) -> Arc<ConnectionLimit> {
        Arc::new(ConnectionLimit { max, open: AtomicUsize::new(0), logged: AtomicBool::new(false) })
    }

    /// Returns the maximum number of connections.
    pub fn max(&self) -> usize {
        self.max
    }

    /// Returns the number of open connections, including those from refused clients.
    pub fn open(&self) -> usize {
        self.open.load(Ordering::Relaxed)
    }

    /// Counts a new connection. Returns `None` if the connection must be closed immediately.
    pub(crate) fn count(self: &Arc<Self>) -> Option<CountedConnection> {
        let before = self.open.fetch_add(1, Ordering::Relaxed);
        let connection = CountedConnection { limit: self.clone(), excess: before >= self.max };
        if !self.logged.swap(connection.excess, Ordering::Relaxed) && connection.excess {
            tracing::warn!("connections are refused: {}", self.reason());
        }
        (before < self.max.saturating_add(REFUSED_MAX)).then_some(connection)
    }

    fn reason(&self) -> String {
        format!(
            "this server has reached its limit of {} connections; close idle clients, or allow its \
             process more open files",
            self.max
        )
    }
}

/// A guard that counts a connection as open until it is dropped.
#[derive(Debug)]
pub(crate) struct CountedConnection {
    limit: Arc<ConnectionLimit>,
    excess: bool,
}

impl CountedConnection {
    /// The reason to refuse requests, if this connection is over the limit.
    pub fn refusal(&self) -> Option<Arc<ExcessConnection>> {
        self.excess.then(|| {
            Arc::new(ExcessConnection {
                reason: self.limit.reason(),
                linked: AtomicBool::new(false),
            })
        })
    }
}

impl Drop for CountedConnection {
    fn drop(&mut self) {
        self.limit.open.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A connection over the limit.
#[derive(Debug)]
pub(crate) struct ExcessConnection {
    pub reason: String,
    /// Whether this connection is a link from another node.
    linked: AtomicBool,
}

impl ExcessConnection {
    /// Keeps the connection open, because it is a link from another node.
    pub fn keep_open(&self) {
        self.linked.store(true, Ordering::Relaxed);
    }

    /// Completes when the connection must be closed.
    pub async fn closed(&self) {
        sleep(REFUSED_FOR).await;
        if self.linked.load(Ordering::Relaxed) {
            std::future::pending().await
        }
    }
}
