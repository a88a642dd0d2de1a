//! The port of the Cloud Spanner API, on threads of its own.

use crate::Error;
use crate::port::Port;
use crate::threads::Threads;
use access::Guard;
use futures::FutureExt;
use futures::future::BoxFuture;
use gateway::{Gateway, Origin};
use rpc::security::{Clients, Security};
use rpc::{Caller, ConnectionLimit};
use sql::Databases;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// How long the connections have to send the last answers. An idle client may not confirm the end
/// of its connection, so the wait needs a limit.
const CLOSE_WITHIN: Duration = Duration::from_millis(500);
/// Large requests may take this fraction of the memory limit, because a server holds several forms
/// of each (Y18).
const REQUESTS_SHARE: usize = 16;

/// Creates the Cloud Spanner API of `databases`. It runs SQL on the threads `statements`, and
/// accepts requests from the web pages of `origins`, and from the callers that `guard` admits.
pub fn spanner_gateway(
    databases: Arc<Databases>,
    origins: Vec<Origin>,
    statements: &Threads,
    guard: Arc<Guard>,
    query_memory: usize,
) -> Gateway {
    Gateway::new(databases)
        .with_origins(origins)
        .with_statements_on(statements.handle().clone())
        .with_request_bytes(query_memory / REQUESTS_SHARE)
        .with_guard(
            guard,
            |extensions| extensions.get().map(Caller::peer),
            |extensions| extensions.get().into_iter().for_each(Caller::set_known),
        )
}

/// Serves the Cloud Spanner API on a port until `close` completes.
///
/// # Errors
/// The port can no longer be served.
pub fn serve_spanner_api(
    gateway: Gateway,
    listener: TcpListener,
    security: Security,
    limit: Arc<ConnectionLimit>,
    close: BoxFuture<'static, ()>,
) -> BoxFuture<'static, Result<(), tonic::transport::Error>> {
    let clients = gateway.clone();
    // U10: with users, a token can replace the certificate.
    let clients =
        move || if clients.has_users() { Clients::MaybeCertified } else { Clients::Certified };
    let connections = rpc::connections(listener, security, Arc::new(clients), limit);
    async move { gateway.serve_connections(connections, Caller::refusal_reason, close).await }
        .boxed()
}

/// The API on an open port.
pub(crate) struct Api {
    gateway: Gateway,
    close: oneshot::Sender<()>,
    /// Completes if the port is no longer served.
    pub serving: BoxFuture<'static, Result<(), Error>>,
    pub threads: Threads,
}

impl Api {
    /// Serves a port.
    pub fn open(
        port: Port,
        security: Security,
        mut gateway: Gateway,
        limit: Arc<ConnectionLimit>,
    ) -> Result<Api, Error> {
        if port.address.ip().is_loopback() && matches!(security, Security::Plaintext) {
            gateway = gateway.with_local_names_only();
        }
        let threads = Threads::new("api")?;
        let (close, closed) = oneshot::channel();
        let served = gateway.clone();
        let serving = threads.run(port.serve(|listener| {
            serve_spanner_api(served, listener, security, limit, closed.map(drop).boxed())
        }));
        Ok(Api { gateway, close, serving, threads })
    }

    /// Gives open transactions the time `grace` to end, aborts the others, and closes the port.
    pub async fn stop(self, grace: Duration) {
        self.gateway.stop(grace).await;
        drop(self.close);
        // The remaining connections are closed with their threads.
        let _ = timeout(CLOSE_WITHIN, self.serving).await;
    }
}
