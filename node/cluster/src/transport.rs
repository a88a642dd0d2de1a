//! Requests from this node to itself and to other nodes. The driver uses them to change the root
//! group's rows and to control groups.

use crate::map_cache::MapCache;
use futures::FutureExt;
use proto::control::{ControlReply, ControlRequest};
use proto::operation::Call;
use proto::request::Found;
use proto::universe::Descriptor;
use proto::{Error, GroupId, NodeId};
use rpc::{CallError, Connections, Target};
use spanserver::runtime::Node;
use std::sync::Arc;
use std::time::Duration;
use txn::client::network::{Network, Sent};
use txn::direct::DirectRead;

/// The request timeout to use while the clock has no bound. The request's own deadline cannot be
/// used then, because the time left until that deadline is unknown.
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(15);

/// Sends requests to this node and to others; see the [module documentation](self).
pub(crate) struct NodeTransport {
    pub node: Arc<Node>,
    pub map_cache: Arc<MapCache>,
    pub connections: Connections,
}

impl NodeTransport {
    fn target(&self, node: NodeId) -> Option<Target> {
        Some(Target::node(node, self.map_cache.address(node)?))
    }

    /// Sends a control request to another node.
    ///
    /// # Errors
    /// Returns the node's own error, `NotLeader` if the node's address is unknown or unreachable,
    /// or `DeadlineExceeded` if no reply arrives.
    pub async fn control(
        &self,
        to: NodeId,
        request: ControlRequest,
        within: Duration,
    ) -> Result<ControlReply, Error> {
        let Some(target) = self.target(to) else { return Err(Error::NotLeader { hint: None }) };
        let answer: Result<_, CallError> =
            self.connections.control(&target, &request, within).await;
        answer.map_err(Error::from)
    }

    /// Returns the newest level that another node can read.
    ///
    /// # Errors
    /// The node's own error, or `DeadlineExceeded`.
    pub async fn reads(&self, node: NodeId, within: Duration) -> Result<u32, Error> {
        self.control(node, ControlRequest::Node, within).await.map_err(|error| match error {
            Error::NotLeader { .. } => Error::DeadlineExceeded("no connection".into()),
            other => other,
        })?;
        Ok(self.target(node).map_or(0, |target| self.connections.speaks(&target)))
    }
}

impl Network for NodeTransport {
    fn send(&self, to: NodeId, call: Call) -> Sent {
        if to == self.node.id() {
            let answer = self.node.serve(call);
            // If this node has stopped, it leads no group. So reply `NotLeader`, which makes the
            // client ask another node.
            let stopped = Error::NotLeader { hint: None };
            return async move { Some(answer.await.unwrap_or(Err(stopped))) }.boxed();
        }
        let Some(target) = self.target(to) else {
            return futures::future::ready(Some(Err(Error::NotLeader { hint: None }))).boxed();
        };
        let now = self.node.clock().now();
        let within = now.map_or(TIMEOUT_DEFAULT, |now| call.deadline.since(now.earliest()));
        self.connections.send(&target, call, within)
    }

    fn reads_directly(&self) -> bool {
        true
    }

    fn try_read(&self, node: NodeId, read: DirectRead<'_>) -> Option<Found> {
        (node == self.node.id()).then(|| self.node.try_read(read))?
    }

    fn post(&self, to: NodeId, call: Call) {
        tokio::spawn(self.send(to, call));
    }

    fn nodes(&self) -> Vec<NodeId> {
        let mut nodes = vec![self.node.id()];
        nodes.extend(self.map_cache.peers().into_keys());
        nodes
    }

    fn local(&self) -> Option<NodeId> {
        Some(self.node.id())
    }

    fn zone(&self, node: NodeId) -> Option<String> {
        Some(self.map_cache.get().nodes.get(&node)?.zone.clone())
    }

    fn locate(&self, group: GroupId) -> Option<Descriptor> {
        self.map_cache.get().groups.get(&group).filter(|d| !d.nodes().is_empty()).cloned()
    }
}
