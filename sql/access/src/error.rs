//! Why a caller is refused, or a change of users fails.

use serde::{Deserialize, Serialize};

/// Why a caller is refused, or a change of users fails. No message contains a secret (U8).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum Error {
    /// The credentials are missing or wrong.
    #[error("{0}")]
    Unauthenticated(String),
    /// The user lacks a right.
    #[error("permission denied: {0}")]
    Denied(String),
    /// The caller must wait before it tries again (U9).
    #[error("{0}")]
    Throttled(String),
    /// The change breaks a rule.
    #[error("{0}")]
    Invalid(String),
    /// This server has no recent copy of the users (U4, U5). Another server may have one.
    #[error("this server cannot read the users from the root group, so it admits only nodes")]
    Unread,
    /// A request to the universe has failed.
    #[error(transparent)]
    Universe(#[from] proto::Error),
}

impl txn::client::Retryable for Error {
    fn is_aborted(&self) -> bool {
        matches!(self, Error::Universe(error) if error.is_aborted())
    }
}
