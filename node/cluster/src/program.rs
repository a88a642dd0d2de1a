//! What the program around a [`Server`] adds to it, and what it may use of it: `meridian server`
//! adds SQL, the Cloud Spanner API and the console.

use crate::conditions::Condition;
use crate::handler::Service;
use crate::server::{Inner, Server};
use access::{Account, Guard, Question, Reply, Request};
use futures::future::BoxFuture;
use proto::NodeId;
use proto::control::{ControlReply, ControlRequest};
use proto::operation::Readiness;
use proto::universe::UniverseMap;
use rpc::Backend;
use rpc::{CallError, Caller, Target};
use serde::de::DeserializeOwned;
use spanserver::runtime::Node;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

/// How long another node may take to answer a control request.
const REPLY_TIMEOUT: Duration = Duration::from_secs(3);

/// The files that only the program knows, such as its settings. They hold no rows or secrets.
pub trait ReportFiles: std::fmt::Debug + Send + Sync {
    /// Their names and texts.
    fn files(&self) -> Vec<(&'static str, String)>;
}

/// The parts of the program that answer through the server's ports.
pub trait Program: Send + Sync {
    /// More lines for `/metrics`.
    fn metrics(&self) -> BoxFuture<'_, String>;

    /// The answer to [`Question::Measurements`].
    fn measure<'a>(&'a self, topic: &'a str) -> BoxFuture<'a, serde_json::Value>;

    /// The answer to [`Question::Listeners`]: messages with hints.
    fn listener_warnings(&self) -> Vec<(String, String)>;

    /// The program's part of the answer to [`Question::Conditions`].
    fn conditions(&self) -> Vec<Condition>;

    /// The program's threads that do not answer, in words (Y15).
    fn stalls(&self) -> Vec<String>;

    /// The answer to [`Question::Queries`].
    fn queries(&self) -> BoxFuture<'_, serde_json::Value>;

    /// The answer to [`Question::CancelQuery`].
    fn cancel_query(&self, id: u64) -> bool;

    /// The answer to [`Question::Sessions`] and [`Question::EndSession`].
    fn sessions(&self, question: &Question) -> serde_json::Value;
}

/// A handle to a running server.
#[derive(Clone)]
pub struct Handle(Arc<Inner>);

impl Server {
    /// Returns a handle for the other parts of the program.
    pub fn handle(&self) -> Handle {
        Handle(self.inner.clone())
    }
}

impl Handle {
    /// Connects the program to the server's ports. Only the first call has an effect.
    pub fn attach(&self, program: Arc<dyn Program>) {
        let _ = self.0.program.set(program);
    }

    /// Sets or removes the program's own reason for which the server is not ready.
    pub fn set_unready(&self, reason: Option<&'static str>) {
        self.0.health.set_unready(reason);
    }

    /// The node's replicas.
    pub fn node(&self) -> &Arc<Node> {
        &self.0.node
    }

    /// The file system of the node's folder, and the bytes that the node keeps free there (Y19).
    pub fn disk_reserve(&self) -> (u64, u64) {
        (self.0.reserve.device, self.0.reserve.bytes)
    }

    /// The guard, which all listeners share.
    pub fn guard(&self) -> &Arc<Guard> {
        &self.0.guard
    }

    /// The node's copy of the map.
    pub fn map(&self) -> Arc<UniverseMap> {
        self.0.map_cache.get()
    }

    /// Executes a request about users for an account. `name` stands for it in the history.
    pub async fn manage_users(
        &self,
        account: &Arc<Account>,
        name: &str,
        request: &Request,
    ) -> Result<Reply, access::Error> {
        self.0.manage_users(account, name, request).await
    }

    /// Asks a node about itself.
    pub async fn ask<T: DeserializeOwned>(
        &self,
        node: NodeId,
        question: &Question,
    ) -> Result<T, access::Error> {
        self.0.ask(node, question).await
    }

    /// Sends a control request to a node, with the rights of this one.
    pub async fn control(
        &self,
        node: NodeId,
        request: ControlRequest,
    ) -> Result<ControlReply, CallError> {
        let inner = &self.0;
        if node == inner.node.id() {
            let caller = Caller::unchecked(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
            return Ok(Service::new(inner).control(caller, request).await?);
        }
        inner.root.transport.connections.control(&self.target(node)?, &request, REPLY_TIMEOUT).await
    }

    /// Asks a node whether it can replace another one.
    pub async fn readiness(&self, node: NodeId) -> Result<Readiness, CallError> {
        let inner = &self.0;
        if node == inner.node.id() {
            return Ok(Service::new(inner).readiness().await?);
        }
        inner.root.transport.connections.readiness(&self.target(node)?, REPLY_TIMEOUT).await
    }

    fn target(&self, node: NodeId) -> Result<Target, proto::Error> {
        let unknown = || proto::Error::InvalidArgument(format!("unknown node {node}"));
        Ok(Target::node(node, self.0.map_cache.address(node).ok_or_else(unknown)?))
    }
}
