//! How the console reaches the servers of its universe.

use crate::status::gather::Nodes;
use access::Question;
use futures::future::BoxFuture;
use proto::NodeId;
use proto::control::{ControlReply, ControlRequest};
use proto::operation::Readiness;
use proto::universe::UniverseMap;
use rpc::CallError;
use serde_json::Value;
use std::sync::Arc;

/// A cluster, or the emulator's embedded universe.
pub trait Universe: Send + Sync {
    /// The node that serves this console.
    fn node(&self) -> NodeId;

    /// The nodes and groups.
    fn map(&self) -> Arc<UniverseMap>;

    /// The nodes that run in other processes, or `None` for the emulator.
    fn others(&self) -> Option<Vec<NodeId>>;

    /// Asks a node whether it can replace another one.
    fn readiness(&self, node: NodeId) -> BoxFuture<'_, Result<Readiness, CallError>>;

    /// Sends a control request to a node.
    fn control(
        &self,
        node: NodeId,
        request: ControlRequest,
    ) -> BoxFuture<'_, Result<ControlReply, CallError>>;

    /// Asks a node about itself. Returns `None` if it does not answer.
    fn ask(&self, node: NodeId, question: Question) -> BoxFuture<'_, Option<Value>>;
}

/// Lets [`crate::status`] collect the state of a universe.
pub(super) struct Asked<'u>(pub &'u dyn Universe);

impl Nodes for Asked<'_> {
    async fn map(&self) -> Result<UniverseMap, String> {
        Ok(UniverseMap::clone(&self.0.map()))
    }

    async fn readiness(&self, node: NodeId) -> Result<Readiness, CallError> {
        self.0.readiness(node).await
    }

    async fn node(&self, node: NodeId, request: ControlRequest) -> Result<ControlReply, CallError> {
        self.0.control(node, request).await
    }
}
