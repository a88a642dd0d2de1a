//! Errors from connecting to or controlling a cluster.

use proto::NodeId;
use rpc::CallError;
use sql::{Code, Error};
use std::fmt;
use thiserror::Error as ThisError;
use truetime::providers::OpenClockError;

/// Why a connection failed.
#[derive(Clone, Debug, ThisError)]
pub enum ConnectError {
    /// An address is invalid or missing.
    #[error("{0}")]
    Address(String),
    /// None of the addresses responded.
    #[error("no server answers: {}", Listed(.tried))]
    Unreachable {
        /// Each address that was tried, with its error.
        tried: Vec<(String, String)>,
    },
    /// The servers that responded do not belong to a universe yet.
    #[error("the server at {address} {}", .said.as_ref().map_or("is not part of a universe yet".into(), |said| format!("refuses this client: {said}")))]
    NoUniverse {
        /// The address of one of these servers.
        address: String,
        /// The reason that this server gave, if any.
        said: Option<String>,
    },
    /// The addresses belong to different universes.
    #[error("{} belongs to universe {}, but {} belongs to universe {}", .one.0, .one.1, .other.0, .other.1)]
    Mixed {
        /// An address and the identity of its universe.
        one: (String, String),
        /// An address that belongs to a different universe.
        other: (String, String),
    },
    /// No clock has a bound.
    #[error("no clock bound: {0}")]
    NoTime(String),
    /// The chosen clock cannot be opened.
    #[error("cannot open the clock of this client: {0}")]
    Clock(OpenClockError),
    /// The universe's groups have no leaders, or its catalog cannot be read.
    #[error("the universe is unavailable: {0}")]
    NotServing(Error),
}

impl ConnectError {
    /// Returns a suggestion for the user.
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            ConnectError::Address(_) => Some("write addresses as HOST:PORT, separated by commas"),
            ConnectError::Unreachable { .. } => Some(
                "start the servers, or use the address that they print after `listening on`; with \
                 TLS, check --tls-cert, --tls-key and --tls-ca: servers and clients need \
                 certificates of the same authority, and the server's certificate must name the \
                 host given here",
            ),
            ConnectError::NoUniverse { said: Some(_), .. } => None,
            ConnectError::NoUniverse { .. } => {
                Some("run `meridian server --init` on one node, and with --join on the others")
            }
            ConnectError::Mixed { .. } => Some("give addresses of one universe only"),
            ConnectError::NoTime(_) => Some(
                "check the servers' clocks with `meridian admin clock`, or set a clock for this \
                 client with --clock, unless they have cluster time",
            ),
            ConnectError::Clock(_) => None,
            ConnectError::NotServing(_) => Some(
                "start a majority of the replicas of each group; `meridian admin status` shows \
                 which run",
            ),
        }
    }
}

impl From<ConnectError> for sql::Error {
    fn from(error: ConnectError) -> sql::Error {
        let code = match &error {
            ConnectError::Address(_) | ConnectError::Mixed { .. } | ConnectError::Clock(_) => {
                Code::InvalidArgument
            }
            ConnectError::Unreachable { .. }
            | ConnectError::NoUniverse { .. }
            | ConnectError::NoTime(_) => Code::Unavailable,
            ConnectError::NotServing(cause) => cause.kind().into(),
        };
        let converted = sql::Error::new(code, error.to_string());
        let hint = match error {
            ConnectError::Address(_) => Some(
                "write meridian://HOST:PORT; for TLS, add ?tls-cert=FILE&tls-key=FILE&tls-ca=FILE",
            ),
            ConnectError::Unreachable { .. } => Some(
                "start the servers; with TLS, check tls-cert, tls-key and tls-ca in the address",
            ),
            _ => error.hint(),
        };
        hint.into_iter().fold(converted, sql::Error::with_hint)
    }
}

struct Listed<'a>(&'a [(String, String)]);

impl fmt::Display for Listed<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (address, reason)) in self.0.iter().enumerate() {
            let comma = if index == 0 { "" } else { "; " };
            write!(f, "{comma}{address}: {reason}")?;
        }
        Ok(())
    }
}

/// Why a [`crate::Cluster::control`] request failed.
#[derive(Clone, Debug, PartialEq, Eq, ThisError)]
pub enum ControlError {
    /// The universe map does not contain the node.
    #[error("unknown node {node}; the nodes are {}", .known.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "))]
    Unknown {
        /// The requested node.
        node: NodeId,
        /// The nodes in the map.
        known: Vec<NodeId>,
    },
    /// The node is unreachable, its response was lost, or it rejected the request.
    #[error(transparent)]
    Call(#[from] CallError),
}
