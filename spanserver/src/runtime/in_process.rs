//! The client's transport for a universe in one process: requests go directly to the shards.

use super::node::Node;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::operation::Call;
use proto::request::Found;
use proto::{Error, NodeId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use truetime::{ClockError, Interval, TrueTime};
use txn::client::ClientClock;
use txn::client::network::{Network, Sent};
use txn::direct::DirectRead;

/// A time that is shorter than the time-outs of a request.
const NEAR: Duration = Duration::from_millis(100);

/// Sends requests to the nodes of this process.
pub struct InProcess {
    nodes: BTreeMap<NodeId, Arc<Node>>,
}

impl InProcess {
    /// Creates a transport to `nodes`, which must not be empty.
    pub fn new(nodes: &[Arc<Node>]) -> InProcess {
        InProcess { nodes: nodes.iter().map(|node| (node.id(), node.clone())).collect() }
    }
}

impl Network for InProcess {
    fn send(&self, node: NodeId, call: Call) -> Sent {
        let Some(target) = self.nodes.get(&node) else {
            let error = Error::InvalidArgument(format!("unknown node {node}"));
            return futures::future::ready(Some(Err(error))).boxed();
        };
        // No reply means that the server has stopped. It is then no longer a leader, so the client
        // must try another server.
        let stopped = Err(Error::NotLeader { hint: None });
        target.serve(call).map(|answer| Some(answer.unwrap_or(stopped))).boxed()
    }

    fn reads_directly(&self) -> bool {
        true
    }

    fn try_read(&self, node: NodeId, read: DirectRead<'_>) -> Option<Found> {
        self.nodes.get(&node)?.try_read(read)
    }

    fn post(&self, node: NodeId, call: Call) {
        if let Some(target) = self.nodes.get(&node) {
            drop(target.serve(call));
        }
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().collect()
    }
}

/// A client clock backed by Tokio timers.
pub struct TokioClock {
    clock: TrueTime,
    /// The task of [`keep_a_near_timer`](Self::keep_a_near_timer) has a clone.
    near_timer: Arc<()>,
}

impl TokioClock {
    /// Creates a client clock. `clock` may, but need not, belong to a server in this process (T6).
    pub fn new(clock: TrueTime) -> TokioClock {
        TokioClock { clock, near_timer: Arc::default() }
    }

    /// Tokio wakes a thread for each timer that becomes the earliest. The time-outs of a request
    /// are cancelled with its answer, so those of the next one would do that again.
    fn keep_a_near_timer(&self) {
        if Arc::strong_count(&self.near_timer) == 1 {
            let running = self.near_timer.clone();
            tokio::spawn(tokio::time::sleep(NEAR).map(move |()| drop(running)));
        }
    }
}

impl ClientClock for TokioClock {
    fn expiry_limit(&self) -> Option<truetime::Timestamp> {
        self.clock.expiry_limit()
    }

    fn now(&self) -> Result<Interval, Error> {
        self.clock.now().map_err(|error| unavailable(&error))
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        if duration > NEAR {
            self.keep_a_near_timer();
        }
        tokio::time::sleep(duration).boxed()
    }
}

/// The error returned for requests while the clock has no bound (T5).
pub(super) fn unavailable(error: &ClockError) -> Error {
    Error::ClockUnavailable { reason: error.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn time_outs_share_one_near_timer() {
        let clock = TokioClock::new(TrueTime::new(truetime::providers::Local::default()));
        let tasks = || tokio::runtime::Handle::current().metrics().num_alive_tasks();
        for _ in 0..2 {
            clock.sleep(NEAR).await;
            assert_eq!(tasks(), 0);
            let time_outs = Vec::from_iter((0..100).map(|_| clock.sleep(2 * NEAR)));
            assert_eq!(tasks(), 1);
            futures::future::join_all(time_outs).await;
        }
    }
}
