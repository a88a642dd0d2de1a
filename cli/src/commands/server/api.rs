//! The port of the Cloud Spanner API, on threads of its own.

use crate::threads::Threads;
use futures::FutureExt;
use gateway::Gateway;
use meridian_command::exit::Exit;
use rpc::security::Security;
use rpc::{Caller, ConnectionLimit};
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
    ) -> Result<Api, Exit> {
        let Port { address: given, security, insecure } = port;
        let failed =
            |error: std::io::Error| Exit::failed(format!("--spanner-listen {given}: {error}"));
        let threads = Threads::new("api")?;
        // A socket belongs to the runtime that opens it.
        let bound = threads.handle().spawn(TcpListener::bind(given.clone())).await;
        let listener = bound.map_err(Exit::failed)?.map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        security.check_listen(address, insecure).map_err(|error| Exit::Usage(error.to_string()))?;
        if address.ip().is_loopback() && matches!(security, Security::Plaintext) {
            gateway = gateway.with_local_names_only();
        }
        let (close, closed) = oneshot::channel();
        let served = gateway.clone();
        let serving = threads.handle().spawn(async move {
            let connections = rpc::connections(listener, security, limit);
            served.serve_connections(connections, Caller::refusal_reason, closed.map(drop)).await
        });
        Ok(Api { address, gateway, close, serving, _threads: threads })
    }

    /// Completes if the port is no longer served.
    pub async fn failed(&mut self) -> Exit {
        let why = match (&mut self.serving).await {
            Ok(Ok(())) => "the API of Cloud Spanner has stopped".to_owned(),
            Ok(Err(error)) => error.to_string(),
            Err(error) => error.to_string(),
        };
        Exit::failed(format!("--spanner-listen {}: {why}", self.address))
    }

    /// Gives open transactions the time `grace` to end, aborts the others, and closes the port.
    pub async fn stop(self, grace: Duration) {
        self.gateway.stop(grace).await;
        drop(self.close);
        // The remaining connections are closed with their threads.
        let _ = timeout(CLOSE_WITHIN, self.serving).await;
    }
}
