//! The released form of a [`Network`].

use crate::client::network::{Network, Sent};
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::level::NEWEST;
use proto::operation::{Call, unsupported};
use proto::request::{Reply, Request};
use proto::universe::Descriptor;
use proto::{Error, GroupId, NodeId};
use std::sync::Arc;

/// Delivers requests to nodes. If a request or its reply is lost, the future may never complete.
/// That is acceptable because the router has its own time-out.
pub trait Transport: Send + Sync {
    /// Sends a request and waits for its answer.
    fn call(&self, node: NodeId, request: Request) -> BoxFuture<'static, Result<Reply, Error>>;
    /// Like [`call`](Self::call), but returns `None` as soon as the transport detects that the
    /// reply was lost. The request may still have been executed (X9).
    fn attempt(
        &self,
        node: NodeId,
        request: Request,
    ) -> BoxFuture<'static, Option<Result<Reply, Error>>> {
        self.call(node, request).map(Some).boxed()
    }
    /// Whether [`send`](Self::send) can deliver terms to a node (X14). If it cannot, the client
    /// uses plain requests (X15).
    #[doc(hidden)]
    fn accepts_terms(&self, node: NodeId) -> bool {
        let _ = node;
        false
    }
    /// Like [`attempt`](Self::attempt), for a call that may have terms.
    #[doc(hidden)]
    fn send(&self, node: NodeId, call: Call) -> Sent {
        match call.into_request() {
            Some(request) => self.attempt(node, request),
            None => futures::future::ready(Some(Err(unsupported()))).boxed(),
        }
    }
    /// Sends a request and ignores the answer.
    fn cast(&self, node: NodeId, request: Request);
    /// The nodes that requests can be sent to. Never empty.
    fn nodes(&self) -> Vec<NodeId>;
    /// The node that is local to this client, if any. Requests that any replica can serve go to
    /// this node first. The router measures the distance to the other nodes.
    fn local(&self) -> Option<NodeId> {
        None
    }
    /// Returns a group's known location without sending a request. `None` means that the group may
    /// be on any node.
    fn locate(&self, group: GroupId) -> Option<Descriptor> {
        let _ = group;
        None
    }
    /// The newest level that a node can read, or 0 if this is unknown because the node has not
    /// replied to a request yet.
    fn level(&self, node: NodeId) -> u32 {
        let _ = node;
        NEWEST
    }
    /// Called when all known replicas of a group have been tried without success. The transport
    /// should then refresh its locations in the background.
    fn lost(&self) {}
}

/// Released programs use Meridian's own networks as transports.
impl<N: Network> Transport for N {
    fn call(&self, node: NodeId, request: Request) -> BoxFuture<'static, Result<Reply, Error>> {
        let sent = Network::send(self, node, request.into());
        Box::pin(async move {
            match sent.await {
                Some(answer) => answer,
                None => std::future::pending().await,
            }
        })
    }

    fn attempt(&self, node: NodeId, request: Request) -> Sent {
        Network::send(self, node, request.into())
    }

    fn send(&self, node: NodeId, call: Call) -> Sent {
        Network::send(self, node, call)
    }

    fn cast(&self, node: NodeId, request: Request) {
        self.post(node, request.into());
    }

    fn accepts_terms(&self, node: NodeId) -> bool {
        Network::accepts_terms(self, node)
    }

    fn nodes(&self) -> Vec<NodeId> {
        Network::nodes(self)
    }

    fn local(&self) -> Option<NodeId> {
        Network::local(self)
    }

    fn locate(&self, group: GroupId) -> Option<Descriptor> {
        Network::locate(self, group)
    }

    fn level(&self, node: NodeId) -> u32 {
        Network::level(self, node)
    }

    fn lost(&self) {
        Network::lost(self)
    }
}

/// Returns the network that sends through a transport.
pub fn network(transport: Arc<dyn Transport>) -> Arc<dyn Network> {
    Arc::new(Through(transport))
}

struct Through(Arc<dyn Transport>);

impl Network for Through {
    fn send(&self, node: NodeId, call: Call) -> Sent {
        self.0.send(node, call)
    }

    fn post(&self, node: NodeId, call: Call) {
        self.0.cast(node, call.into_message().into_parts().0);
    }

    fn accepts_terms(&self, node: NodeId) -> bool {
        self.0.accepts_terms(node)
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.0.nodes()
    }

    fn local(&self) -> Option<NodeId> {
        self.0.local()
    }

    fn locate(&self, group: GroupId) -> Option<Descriptor> {
        self.0.locate(group)
    }

    fn level(&self, node: NodeId) -> u32 {
        self.0.level(node)
    }

    fn lost(&self) {
        self.0.lost()
    }
}
