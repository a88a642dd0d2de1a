//! Why a node cannot start or continue.

use cluster::StartError;
use rpc::security::SecurityError;
use std::io;

/// Why a node cannot start or continue.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The node cannot open its folder or its ports, or cannot join the universe.
    #[error(transparent)]
    Start(StartError),
    /// The system refuses to start threads.
    #[error("cannot start the runtime: {0}")]
    Threads(io::Error),
    /// Other hosts could reach the Cloud Spanner API without TLS.
    #[error(transparent)]
    ApiExposed(SecurityError),
    /// Other hosts could reach the PostgreSQL port without TLS.
    #[error("--pg-listen: {0}")]
    PostgresExposed(SecurityError),
    /// Other hosts could reach the console without TLS.
    #[error(
        "--console {0}: other hosts can reach this address, so the console needs the certificates \
         of a server; listen on 127.0.0.1, or pass --tls-cert, --tls-key and --tls-ca to a server"
    )]
    ConsoleExposed(std::net::SocketAddr),
    /// A port cannot be opened, or is no longer served.
    #[error("{flag} {address}: {cause}")]
    Port {
        /// The flag that names the port.
        flag: &'static str,
        /// The address of the port.
        address: String,
        /// What has failed.
        cause: String,
    },
    /// The universe no longer has this node, for the given reason.
    #[error("this node cannot stay in the universe: {0}")]
    Removed(String),
}
