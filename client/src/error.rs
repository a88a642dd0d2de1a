//! Errors from opening a universe.

use crate::clocks::Whose;
use spanserver::storage::StorageError;
use sql::Code;
use std::io;
use std::path::PathBuf;
use std::time::Duration;
use thiserror::Error;
use truetime::providers::OpenClockError;

/// Why a universe cannot be opened.
#[derive(Debug, Error)]
pub enum OpenError {
    /// Another process is using the folder.
    #[error("{folder} is in use by another process{holder}")]
    InUse {
        /// The folder.
        folder: PathBuf,
        /// The process that is using the folder, if known, formatted as ` (process 123)`.
        holder: String,
    },
    /// The folder contains files, but no universe.
    #[error("{folder} is not empty and not a Meridian universe (no universe.toml in it)")]
    NotOurs {
        /// The folder.
        folder: PathBuf,
    },
    /// The folder contains a damaged universe.
    #[error("{folder} is damaged: {what}")]
    Damaged {
        /// The folder.
        folder: PathBuf,
        /// The damaged part.
        what: String,
    },
    /// The folder was written by another version of Meridian, in a format that this version cannot
    /// read.
    #[error("{folder} has format {found}, this version reads format {known}")]
    Format {
        /// The folder.
        folder: PathBuf,
        /// The folder's format.
        found: u32,
        /// The format that this version reads.
        known: u32,
    },
    /// The requested number of replicas differs from the number that the universe was created with.
    #[error("{folder} was created with {existing} replicas, not {asked}")]
    Replicas {
        /// The folder.
        folder: PathBuf,
        /// The number of replicas in the folder.
        existing: u32,
        /// The requested number of replicas.
        asked: u32,
    },
    /// A setting is invalid, or the folder's level is too new for this program.
    #[error("{0}")]
    Invalid(String),
    /// A clock cannot be opened.
    #[error("cannot open the clock of {whose}: {source}")]
    Clock {
        /// The owner of the clock.
        whose: Whose,
        /// The error from the clock provider.
        source: OpenClockError,
    },
    /// The clocks did not get a bound within the time limit.
    #[error("no clock bound within {} s: {reason}", waited.as_secs())]
    NoTime {
        /// The time limit.
        waited: Duration,
        /// Names one clock that has no bound, and gives the reason.
        reason: String,
    },
    /// The storage engine failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The operating system reported an error.
    #[error("{what}: {source}")]
    Io {
        /// The operation that failed.
        what: String,
        /// The operating system error.
        source: io::Error,
    },
    /// The groups have no leaders, or the catalog cannot be read.
    #[error("the universe is unavailable: {0}")]
    NotServing(sql::Error),
}

impl OpenError {
    /// Returns a suggestion for the user.
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            OpenError::InUse { .. } => Some("close the other process, or connect to it"),
            OpenError::NotOurs { folder } if folder.join("node.toml").exists() => Some(
                "it belongs to a server: use --connect HOST:PORT, or the address meridian://HOST:PORT",
            ),
            OpenError::NotOurs { .. } => Some("choose an empty or new folder"),
            OpenError::Replicas { .. } => {
                Some("the number of replicas is fixed when a universe is created; omit --replicas")
            }
            OpenError::Format { .. } => {
                Some("start the newer program; there is no way back to an older one")
            }
            OpenError::Storage(StorageError::Full(_)) => Some("free some space and try again"),
            OpenError::NoTime { .. } => {
                Some("run `meridian admin clock --clock …` without a universe to check a clock")
            }
            _ => None,
        }
    }
}

impl From<OpenError> for sql::Error {
    fn from(error: OpenError) -> sql::Error {
        let code = match &error {
            OpenError::InUse { .. }
            | OpenError::NoTime { .. }
            | OpenError::Storage(StorageError::Full(_)) => Code::Unavailable,
            OpenError::NotOurs { .. }
            | OpenError::Replicas { .. }
            | OpenError::Invalid(_)
            | OpenError::Clock { .. }
            | OpenError::Io { .. } => Code::InvalidArgument,
            OpenError::Format { .. } => Code::Unsupported,
            OpenError::Damaged { .. } | OpenError::Storage(_) => Code::Internal,
            OpenError::NotServing(cause) => cause.kind().into(),
        };
        let converted = sql::Error::new(code, error.to_string());
        error.hint().into_iter().fold(converted, sql::Error::with_hint)
    }
}

/// Adds the failed operation as context to an operating system error.
pub(crate) fn io<T>(
    description: impl FnOnce() -> String,
    result: io::Result<T>,
) -> Result<T, OpenError> {
    result.map_err(|source| match source.kind() {
        io::ErrorKind::StorageFull => {
            OpenError::Storage(StorageError::Full(format!("{}: {source}", description())))
        }
        _ => OpenError::Io { what: description(), source },
    })
}
