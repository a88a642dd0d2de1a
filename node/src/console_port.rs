//! The port of the console.

use crate::Error;
use crate::console::{Console, Recorder, Settings, Universe};
use crate::port::Port;
use access::{Guard, Question};
use cluster::Handle;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::NodeId;
use proto::control::{ControlReply, ControlRequest};
use proto::operation::Readiness;
use proto::universe::{NodeState, UniverseMap};
use rpc::security::Clients;
use rpc::{CallError, ConnectionLimit, Security};
use std::sync::Arc;

/// The console's port, before it is served.
pub(crate) struct ConsolePort {
    port: Port,
    security: Security,
    hosts: Vec<String>,
}

impl ConsolePort {
    /// Binds the port. On loopback it has no TLS, because browsers do not know the universe's
    /// authority. Elsewhere it needs TLS, because passwords cross it (U8).
    pub async fn bind(
        address: &str,
        security: &Security,
        hosts: Vec<String>,
    ) -> Result<ConsolePort, Error> {
        let port = Port::bind("--console", address).await?;
        let security = match security {
            _ if port.address.ip().is_loopback() => Security::Plaintext,
            Security::Plaintext => return Err(Error::ConsoleExposed(port.address)),
            tls => tls.clone(),
        };
        Ok(ConsolePort { port, security, hosts })
    }

    /// Returns the console, and the future that serves it.
    pub fn open(
        self,
        universe: Arc<dyn Universe>,
        recorder: Arc<Recorder>,
        guard: Arc<Guard>,
        limit: Arc<ConnectionLimit>,
    ) -> (Arc<Console>, BoxFuture<'static, Result<(), Error>>) {
        let ConsolePort { port, security, hosts } = self;
        let settings = Settings { address: port.address, is_tls: security.is_tls(), hosts };
        let console = Console::new(universe, recorder, guard, settings);
        let served = console.clone();
        let serving = port.serve(|listener| {
            served.serve(rpc::connections(
                listener,
                security,
                Arc::new(|| Clients::Browsers),
                limit,
            ))
        });
        (console, serving.boxed())
    }
}

/// A cluster, as one of its nodes reaches it.
pub(crate) struct Cluster(pub Handle);

impl Universe for Cluster {
    fn node(&self) -> NodeId {
        self.0.node().id()
    }

    fn map(&self) -> Arc<UniverseMap> {
        self.0.map()
    }

    fn others(&self) -> Option<Vec<NodeId>> {
        let map = self.0.map();
        let present = map.nodes.values().filter(|info| info.state != NodeState::Removed);
        Some(present.map(|info| info.node).filter(|node| *node != self.node()).collect())
    }

    fn readiness(&self, node: NodeId) -> BoxFuture<'_, Result<Readiness, CallError>> {
        self.0.readiness(node).boxed()
    }

    fn control(
        &self,
        node: NodeId,
        request: ControlRequest,
    ) -> BoxFuture<'_, Result<ControlReply, CallError>> {
        self.0.control(node, request).boxed()
    }

    fn ask(&self, node: NodeId, question: Question) -> BoxFuture<'_, Option<serde_json::Value>> {
        Box::pin(async move { self.0.ask(node, &question).await.ok() })
    }
}
