//! Errors that prevent a server from starting.

use proto::NodeId;
use rpc::security::SecurityError;
use spanserver::storage::StorageError;
use std::io;
use std::path::PathBuf;
use thiserror::Error;
use truetime::providers::OpenClockError;

/// Why a server failed to start.
#[derive(Debug, Error)]
pub enum StartError {
    /// Another process is using the data folder.
    #[error("{folder} is in use by another process{holder}", folder = .folder.display())]
    InUse {
        /// The folder.
        folder: PathBuf,
        /// The process that is using the folder, if known, as in ` (process 123)`.
        holder: String,
    },
    /// The folder contains files that do not belong to a server.
    #[error("{folder} is not empty and not a server's data folder (no node.toml in it)", folder = .folder.display())]
    NotOurs {
        /// The folder.
        folder: PathBuf,
    },
    /// The data folder belongs to another node.
    #[error("{folder} belongs to {owner}, this is {asked}", folder = .folder.display())]
    OtherNode {
        /// The folder.
        folder: PathBuf,
        /// The node that owns the folder.
        owner: NodeId,
        /// The node that was being started.
        asked: NodeId,
    },
    /// The data folder is incomplete or damaged.
    #[error("{folder} is damaged: {what}", folder = .folder.display())]
    Damaged {
        /// The folder.
        folder: PathBuf,
        /// The missing or damaged part.
        what: String,
    },
    /// A setting is invalid, or the data folder's level is newer than this program can read.
    #[error("{0}")]
    Invalid(String),
    /// The folder is empty, and the configuration specifies neither a universe to create nor one to
    /// join.
    #[error("{folder} is empty: pass --init to create a universe or --join to join one", folder = .folder.display())]
    Nowhere {
        /// The folder.
        folder: PathBuf,
    },
    /// The universe rejected the node.
    #[error("the universe refused {node}: {reason}")]
    Refused {
        /// The rejected node.
        node: NodeId,
        /// The reason.
        reason: String,
    },
    /// The server cannot listen on the address.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// The address.
        address: String,
        /// The operating system error.
        source: io::Error,
    },
    /// The certificates are invalid, or plaintext is not allowed on the listening address.
    #[error(transparent)]
    Security(#[from] SecurityError),
    /// The clock cannot be opened.
    #[error(transparent)]
    Clock(#[from] OpenClockError),
    /// A storage error.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The operating system returned an error.
    #[error("{what}: {source}")]
    Io {
        /// The operation that failed.
        what: String,
        /// The operating system error.
        source: io::Error,
    },
}

impl StartError {
    /// Returns a suggestion for the user.
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            StartError::InUse { .. } => Some("stop the other process first"),
            StartError::NotOurs { .. } => Some("pass an empty or a new folder"),
            StartError::OtherNode { .. } => {
                Some("give each node its own folder; a new node needs a new number")
            }
            StartError::Nowhere { .. } => Some(
                "--init founds a universe (once, on the first node), --join HOST:PORT joins one",
            ),
            StartError::Storage(StorageError::Corruption(_)) => {
                Some("see `meridian admin replace-node --help` and `meridian salvage --help`")
            }
            StartError::Storage(StorageError::Full(_)) => Some("free some space and try again"),
            _ => None,
        }
    }

    pub(crate) fn io(what: impl Into<String>) -> impl FnOnce(io::Error) -> StartError {
        let what = what.into();
        move |source| StartError::Io { what, source }
    }
}
