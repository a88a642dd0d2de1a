//! The client's way to the nodes.

use crate::direct::DirectRead;
use crate::sizes::Sizes;
use futures::future::BoxFuture;
use proto::operation::Call;
use proto::request::Found;
use proto::request::Reply;
use proto::universe::Descriptor;
use proto::{Error, GroupId, NodeId};

/// The answer to a call, or `None` as soon as it is known to be lost. The call may then still have
/// been executed (X9). The future need not complete, because the router has its own time-out.
pub type Sent = BoxFuture<'static, Option<Result<Reply, Error>>>;

/// Delivers calls to nodes.
pub trait Network: Send + Sync {
    /// Sends a call and waits for its answer.
    fn send(&self, node: NodeId, call: Call) -> Sent;
    /// Sends a call and ignores the answer.
    fn post(&self, node: NodeId, call: Call);
    /// Whether [`try_read`](Self::try_read) can succeed.
    fn reads_directly(&self) -> bool {
        false
    }
    /// Reads from a node of this process, unless that needs a wait or fails (R15).
    fn try_read(&self, _node: NodeId, _read: DirectRead<'_>) -> Option<Found> {
        None
    }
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
    /// The zone of a node, if it is known.
    fn zone(&self, _node: NodeId) -> Option<String> {
        None
    }
    /// Called when all known replicas of a group have been tried without success. The transport
    /// should then refresh its locations in the background.
    fn lost(&self) {}
    /// The sizes for the clients of this network.
    fn sizes(&self) -> Sizes {
        Sizes::REAL
    }
}
