//! What the emulator shares with a server: the guard, the metrics and the console.

use crate::console::{Recorder, Universe};
use crate::console_port::ConsolePort;
use crate::port::Port;
use crate::program::Parts;
use crate::{Error, Threads};
use access::{AccessLog, Guard, Question, Start};
use cluster::Embedded;
use futures::FutureExt;
use futures::future::{BoxFuture, pending, try_join_all};
use proto::NodeId;
use proto::control::{ControlReply, ControlRequest};
use proto::operation::Readiness;
use proto::universe::{Founding, UniverseMap};
use rpc::{CallError, ConnectionLimit, Security};
use std::net::SocketAddr;
use std::sync::Arc;

/// The emulator's ports beside those of the Cloud Spanner API.
pub struct EmulatorPages {
    /// The address of the metrics and health pages.
    pub http: Option<SocketAddr>,
    /// The link to the console.
    pub console: Option<String>,
    /// Serves the ports. It completes only if one fails.
    pub serving: BoxFuture<'static, Result<(), Error>>,
}

/// Creates the guard of an embedded universe. If its folder has users, the emulator's ports require
/// them, like those of a server. The caller must run [`Guard::follow`].
pub fn embedded_guard(universe: &client::Universe) -> Arc<Guard> {
    let start = if universe.has_users() { Start::WithUsers } else { Start::WithoutUsers };
    let guard =
        Guard::new(universe.client(), start, AccessLog::new(universe.folder().join("access.log")));
    let told = guard.clone();
    universe.databases().wrap_user_service(|service| {
        Arc::new(move |account, request| {
            if !request.new_users().is_empty() {
                told.expect_users();
            }
            let is_change = !request.changes_no_user();
            let (reply, guard) = (service(account, request), told.clone());
            Box::pin(async move {
                let reply = reply.await;
                if is_change {
                    guard.refresh().await;
                }
                reply
            })
        })
    });
    guard
}

impl EmulatorPages {
    /// Opens the ports that are given. `threads` runs the console's statements.
    ///
    /// # Errors
    /// A port is taken, or other hosts could reach the console.
    pub async fn open(
        universe: &client::Universe,
        guard: &Arc<Guard>,
        [http, console]: [Option<&str>; 2],
        query_memory: usize,
        threads: &Threads,
    ) -> Result<EmulatorPages, Error> {
        let servers = universe.nodes().to_vec();
        let recorder = Recorder::new(servers.clone(), universe.databases().clone());
        let parts = Parts {
            recorder: recorder.clone(),
            guard: guard.clone(),
            query_memory,
            listeners: Vec::new(),
            is_tls: false,
            server: None,
        };
        let stats = universe.stats();
        let founding = Founding {
            cluster: universe.id().to_owned(),
            data_groups: stats.groups - 1,
            replicas: stats.replicas,
            retention_s: universe.client().founding_retention().as_secs(),
        };
        let embedded = Arc::new(Embedded::new(
            servers,
            founding,
            universe.folder().to_owned(),
            Arc::new(parts),
        ));
        let mut pages = EmulatorPages { http: None, console: None, serving: pending().boxed() };
        let mut serving = vec![pending().boxed()];
        if let Some(address) = http {
            let (port, observed) = (Port::bind("--http", address).await?, embedded.clone());
            pages.http = Some(port.address);
            serving.push(
                port.serve(|listener| cluster::http::serve(listener, observed, pending())).boxed(),
            );
        }
        if let Some(address) = console {
            let port = ConsolePort::bind(address, &Security::Plaintext, Vec::new()).await?;
            threads.handle().spawn(recorder.clone().run());
            let limit = ConnectionLimit::new(cluster::http::CONNECTIONS_MAX);
            let (console, served) =
                port.open(Arc::new(Emulated(embedded)), recorder, guard.clone(), limit);
            pages.console = Some(console.link());
            serving.push(threads.run(served));
        }
        pages.serving = try_join_all(serving).map(|ended| ended.map(drop)).boxed();
        Ok(pages)
    }
}

struct Emulated(Arc<Embedded>);

impl Universe for Emulated {
    fn node(&self) -> NodeId {
        NodeId(1)
    }

    fn map(&self) -> Arc<UniverseMap> {
        self.0.map()
    }

    fn others(&self) -> Option<Vec<NodeId>> {
        None
    }

    /// The servers of an embedded universe start and stop together.
    fn readiness(&self, _: NodeId) -> BoxFuture<'_, Result<Readiness, CallError>> {
        Box::pin(async { Ok(Readiness::default()) })
    }

    fn control(
        &self,
        node: NodeId,
        request: ControlRequest,
    ) -> BoxFuture<'_, Result<ControlReply, CallError>> {
        Box::pin(async move { Ok(self.0.control(node, request).await?) })
    }

    /// The servers of an embedded universe have no ports, and so no warnings about them.
    fn ask(&self, _: NodeId, question: Question) -> BoxFuture<'_, Option<serde_json::Value>> {
        Box::pin(async move { (question == Question::Conditions).then(|| serde_json::json!([])) })
    }
}
