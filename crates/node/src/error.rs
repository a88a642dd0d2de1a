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
    /// The port of the Cloud Spanner API cannot be opened, or is no longer served.
    #[error("--spanner-listen {address}: {cause}")]
    ApiPort {
        /// The address of the port.
        address: String,
        /// What has failed.
        cause: String,
    },
    /// The universe no longer has this node, for the given reason.
    #[error("this node was removed from the universe: {0}")]
    Removed(String),
}
