//! A process that uses the universe, and can be killed after a commit.

use futures::future::pending;
use proto::NodeId;
use proto::operation::Call;
use proto::request::{Reply, ReplyBody};
use sql::execute::Databases;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use tokio::sync::Notify;
use txn::client::Client;
use txn::client::network::{Network, Sent};

/// Replaces a transport with one that forwards to it.
pub type Wrap<'w> = &'w dyn Fn(Arc<dyn Network>) -> Arc<dyn Network>;
/// Returns a new client of the universe, whose requests pass through the wrapped transport.
pub type Connect<'c> = &'c dyn Fn(Wrap<'_>) -> Client;

/// A client with catalogs of its own.
pub(super) struct Process {
    pub databases: Arc<Databases>,
    life: Arc<Life>,
}

struct Life {
    /// The process is dead once this is zero.
    commits_left: AtomicU32,
    ended: Notify,
}

impl Process {
    /// Starts a process. It shares only the query engine with `model`.
    pub fn start(model: &Databases, connect: Connect<'_>) -> Process {
        let life = Arc::new(Life { commits_left: AtomicU32::new(u32::MAX), ended: Notify::new() });
        let client = connect(&|inner| Arc::new(Mortal { inner, life: life.clone() }));
        Process { databases: model.of_client(client), life }
    }

    /// Runs `work`, and kills the process after the commit with the number `last`. That commit takes
    /// effect, but gets no answer. Returns `None` after a kill, and otherwise the result and the
    /// number of commits.
    pub async fn until<T>(&self, last: u32, work: impl Future<Output = T>) -> Option<(T, u32)> {
        self.life.commits_left.store(last, Ordering::SeqCst);
        let result = tokio::select! {
            result = work => result,
            () = self.life.ended.notified() => return None,
        };
        Some((result, last - self.life.commits_left.swap(u32::MAX, Ordering::SeqCst)))
    }
}

struct Mortal {
    inner: Arc<dyn Network>,
    life: Arc<Life>,
}

impl Network for Mortal {
    fn send(&self, node: NodeId, call: Call) -> Sent {
        let life = self.life.clone();
        if life.commits_left.load(Ordering::SeqCst) == 0 {
            return Box::pin(pending());
        }
        let reply = self.inner.send(node, call);
        Box::pin(async move {
            let reply = reply.await;
            let is_commit = matches!(reply, Some(Ok(Reply { body: ReplyBody::Committed(_), .. })));
            if is_commit && life.commits_left.fetch_sub(1, Ordering::SeqCst) == 1 {
                life.ended.notify_one();
                return pending().await;
            }
            reply
        })
    }

    /// Rollbacks still arrive after a kill. They stand in for the expiry of the process's locks.
    fn post(&self, node: NodeId, call: Call) {
        self.inner.post(node, call);
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.inner.nodes()
    }
}
