//! The client's transport for a universe in one process: requests go directly to the shards.

use super::node::Node;
use super::polling;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::operation::{Call, Selection};
use proto::request::ReadSet;
use proto::{Error, NodeId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use truetime::{ClockError, Interval, TrueTime};
use txn::client::ClientClock;
use txn::client::network::{Network, Sent};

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

fn reads_keys(call: &Call) -> bool {
    matches!(call.operation.selection(), Some(Selection::Plain(ReadSet::Keys(_))))
}

impl Network for InProcess {
    fn send(&self, node: NodeId, call: Call) -> Sent {
        let Some(target) = self.nodes.get(&node) else {
            let error = Error::InvalidArgument(format!("unknown node {node}"));
            return futures::future::ready(Some(Err(error))).boxed();
        };
        // With other requests in progress, the thread has better things to do than to poll.
        let is_quick = target.in_flight() == 0 && reads_keys(&call);
        let mut answer = target.serve(call);
        Box::pin(async move {
            let answer = match is_quick.then(|| polling::briefly(&mut answer)).flatten() {
                Some(early) => early,
                None => answer.await,
            };
            // No reply means that the server has stopped. It is then no longer a leader, so the
            // client must try another server.
            Some(answer.unwrap_or(Err(Error::NotLeader { hint: None })))
        })
    }

    fn post(&self, node: NodeId, call: Call) {
        if let Some(target) = self.nodes.get(&node) {
            drop(target.serve(call));
        }
    }

    fn accepts_terms(&self, _: NodeId) -> bool {
        true
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().collect()
    }
}

/// A client clock backed by Tokio timers.
pub struct TokioClock {
    clock: TrueTime,
}

impl TokioClock {
    /// Creates a client clock. `clock` may, but need not, belong to a server in this process (T6).
    pub fn new(clock: TrueTime) -> TokioClock {
        TokioClock { clock }
    }
}

impl ClientClock for TokioClock {
    fn now(&self) -> Result<Interval, Error> {
        self.clock.now().map_err(|error| unavailable(&error))
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        tokio::time::sleep(duration).boxed()
    }
}

/// The error returned for requests while the clock has no bound (T5).
pub(super) fn unavailable(error: &ClockError) -> Error {
    Error::ClockUnavailable { reason: error.to_string() }
}
