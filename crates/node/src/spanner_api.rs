//! The port of the Cloud Spanner API, on threads of its own.

use crate::Error;
use crate::threads::Threads;
use futures::FutureExt;
use gateway::{Gateway, Origin};
use rpc::security::Security;
use rpc::{Caller, ConnectionLimit};
use sql::Databases;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// How long the connections have to send the last answers. An idle client may not confirm the end
/// of its connection, so the wait needs a limit.
const CLOSE_WITHIN: Duration = Duration::from_millis(500);

/// Creates the Cloud Spanner API of `databases`. It runs SQL on the threads `statements`, and
/// accepts requests from the web pages of `origins`.
pub fn spanner_gateway(
    databases: Arc<Databases>,
    origins: Vec<Origin>,
    statements: &Threads,
) -> Gateway {
    Gateway::new(databases).with_origins(origins).with_statements_on(statements.handle().clone())
}

/// Serves the Cloud Spanner API on a port until `close` completes.
///
/// # Errors
/// The port can no longer be served.
pub async fn serve_spanner_api(
    gateway: Gateway,
    listener: TcpListener,
    security: Security,
    limit: Arc<ConnectionLimit>,
    close: impl Future<Output = ()>,
) -> Result<(), tonic::transport::Error> {
    let connections = rpc::connections(listener, security, limit);
    gateway.serve_connections(connections, Caller::refusal_reason, close).await
}

/// Where and how the API is served.
pub struct Port {
    pub address: String,
    pub security: Security,
    pub insecure: bool,
}

/// The API on an open port.
pub struct Api {
    pub address: SocketAddr,
    gateway: Gateway,
    close: oneshot::Sender<()>,
    serving: JoinHandle<Result<(), tonic::transport::Error>>,
    _threads: Threads,
}

impl Api {
    /// Opens the port, and serves it.
    ///
    /// # Errors
    /// The port is taken, or other hosts could reach it without TLS.
    pub async fn open(
        port: Port,
        mut gateway: Gateway,
        limit: Arc<ConnectionLimit>,
    ) -> Result<Api, Error> {
        let Port { address: given, security, insecure } = port;
        let failed = |error: std::io::Error| Error::ApiPort {
            address: given.clone(),
            cause: error.to_string(),
        };
        let threads = Threads::new("api")?;
        // A socket belongs to the runtime that opens it.
        let bound = threads.handle().spawn(TcpListener::bind(given.clone())).await;
        let listener = bound.unwrap_or_else(|error| Err(error.into())).map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        security.check_listen(address, insecure).map_err(Error::ApiExposed)?;
        if address.ip().is_loopback() && matches!(security, Security::Plaintext) {
            gateway = gateway.with_local_names_only();
        }
        let (close, closed) = oneshot::channel();
        let serving =
            serve_spanner_api(gateway.clone(), listener, security, limit, closed.map(drop));
        let serving = threads.handle().spawn(serving);
        Ok(Api { address, gateway, close, serving, _threads: threads })
    }

    /// Completes if the port is no longer served.
    pub async fn failed(&mut self) -> Error {
        let cause = match (&mut self.serving).await {
            Ok(Ok(())) => "the API of Cloud Spanner has stopped".to_owned(),
            Ok(Err(error)) => error.to_string(),
            Err(error) => error.to_string(),
        };
        Error::ApiPort { address: self.address.to_string(), cause }
    }

    /// Gives open transactions the time `grace` to end, aborts the others, and closes the port.
    pub async fn stop(self, grace: Duration) {
        self.gateway.stop(grace).await;
        drop(self.close);
        // The remaining connections are closed with their threads.
        let _ = timeout(CLOSE_WITHIN, self.serving).await;
    }
}
