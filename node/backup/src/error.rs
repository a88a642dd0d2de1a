//! Backup and restore errors. Each message gives the cause and names the file or folder involved,
//! if any. [`BackupError::hint`] suggests a remedy.

use crate::time::text;
use std::io;
use std::path::{Path, PathBuf};
use thiserror::Error;
use truetime::Timestamp;
use txn::client::Retryable;

/// A backup or restore error.
#[derive(Debug, Error)]
pub enum BackupError {
    /// A file or folder cannot be accessed.
    #[error("{} cannot be {done}: {source}", file.display())]
    File {
        /// The file or folder.
        file: PathBuf,
        /// The operation that failed, as a past participle for the message: `read`, `written` …
        done: &'static str,
        /// The operating system error.
        source: io::Error,
    },
    /// The universe cannot take the retention or the placements of the backup.
    #[error("{0}")]
    Settings(String),
    /// A backup file is corrupt.
    #[error("{} is damaged: {what}", file.display())]
    Damaged {
        /// The file.
        file: PathBuf,
        /// The kind of damage.
        what: String,
    },
    /// The journal of an unfinished backup is damaged.
    #[error("{} is damaged: {what}", file.display())]
    Journal {
        /// The file.
        file: PathBuf,
        /// The kind of damage.
        what: String,
    },
    /// A backup file is missing.
    #[error("{} is missing", file.display())]
    Missing {
        /// The file.
        file: PathBuf,
    },
    /// The folder has no finished backup.
    #[error("{} holds no {}backup", folder.display(), if *unfinished { "finished " } else { "" })]
    None {
        /// The folder.
        folder: PathBuf,
        /// Whether the folder has an unfinished backup.
        unfinished: bool,
    },
    /// The base of an incremental backup is missing.
    #[error(
        "the backup of {} in {} is based on one of {}, which is neither in {} nor beside it",
        text(*timestamp), folder.display(), text(*base), was_in.display()
    )]
    MissingBase {
        /// The incremental backup's folder.
        folder: PathBuf,
        /// The incremental backup's timestamp.
        timestamp: Timestamp,
        /// The timestamp of the missing base.
        base: Timestamp,
        /// The base's original folder.
        was_in: PathBuf,
    },
    /// The folder for a new backup already contains a finished backup or other files.
    #[error("{} holds {what}", folder.display())]
    Taken {
        /// The folder.
        folder: PathBuf,
        /// What the folder contains.
        what: String,
    },
    /// Another process is writing a backup to the folder.
    #[error("another process is writing a backup to {}", folder.display())]
    InUse {
        /// The folder.
        folder: PathBuf,
    },
    /// The folder holds an unfinished backup that was started with different options.
    #[error(
        "{} holds an unfinished backup {begun}, but the requested one is {wanted}",
        folder.display()
    )]
    OtherBegun {
        /// The folder.
        folder: PathBuf,
        /// Description of the unfinished backup.
        begun: String,
        /// Description of the requested backup.
        wanted: String,
    },
    /// The earlier backup that the user specified cannot serve as the base of the new one.
    #[error("the backup in {} cannot be the base: {what}", folder.display())]
    WrongBase {
        /// The folder of the earlier backup.
        folder: PathBuf,
        /// Why the earlier backup cannot serve as the base.
        what: String,
    },
    /// The backup timestamp is older than the oldest versions that the universe retains (R5).
    #[error(
        "{} is too far back: the universe keeps old versions since {}",
        text(*at), text(*horizon)
    )]
    TooOld {
        /// The requested timestamp.
        at: Timestamp,
        /// The oldest readable timestamp.
        horizon: Timestamp,
        /// Whether the timestamp belongs to an unfinished backup.
        begun: bool,
    },
    /// The backup timestamp is in the future (R5).
    #[error("{} lies in the future: it is {} now", text(*at), text(*now))]
    InFuture {
        /// The requested timestamp.
        at: Timestamp,
        /// The current time.
        now: Timestamp,
    },
    /// The target universe is not empty.
    #[error("the universe is not empty: {what}")]
    NotEmpty {
        /// What the universe contains.
        what: String,
    },
    /// A restore of a different backup is still unfinished in this universe.
    #[error("the universe contains an unfinished restore of another backup: {begun}")]
    OtherRestore {
        /// Description of the other backup.
        begun: String,
    },
    /// Another process has taken over this restore.
    #[error("another process has taken over this restore")]
    TakenOver,
    /// The catalog rows are invalid. The string describes the problem.
    #[error("{0}")]
    Catalog(String),
    /// A request to the universe failed, possibly after several attempts.
    #[error("{0}")]
    Universe(#[from] proto::Error),
}

impl BackupError {
    /// Returns a suggestion for the user.
    pub fn hint(&self) -> Option<&'static str> {
        Some(match self {
            BackupError::Damaged { .. } | BackupError::Missing { .. } => {
                "copy this file from another copy of the backup, or use an earlier backup; \
                 `meridian check backup DIR` verifies all files"
            }
            BackupError::Journal { .. } => {
                "the unfinished backup cannot be continued; add --restart to start again"
            }
            BackupError::None { unfinished: true, .. } => {
                "run the command that began it again to continue it"
            }
            BackupError::None { .. } => "the folder of a backup contains a file backup.json",
            BackupError::MissingBase { .. } => {
                "put the folder of the base beside this one, under any name"
            }
            BackupError::Taken { .. } => "choose a new folder for every backup",
            BackupError::OtherBegun { .. } => {
                "use the original options to continue it, or add --restart to start again"
            }
            BackupError::WrongBase { .. } => "leave --since out for a full backup",
            BackupError::TooOld { begun: true, .. } => {
                "add --restart to start again at a new timestamp; old versions are kept for the \
                 universe's version_retention_period, which ALTER DATABASE changes"
            }
            BackupError::TooOld { .. } => {
                "choose a later timestamp; old versions are kept for the universe's \
                 version_retention_period, which ALTER DATABASE changes"
            }
            BackupError::InFuture { .. } => "leave --at out to back up the current state",
            BackupError::NotEmpty { .. } => {
                "restore into a new universe; existing data is never overwritten"
            }
            BackupError::OtherRestore { .. } => {
                "run that restore again to finish it, with that time as --at, or restore into a new universe"
            }
            BackupError::Universe(proto::Error::FailedPrecondition(_))
            | BackupError::File { .. }
            | BackupError::InUse { .. }
            | BackupError::TakenOver
            | BackupError::Settings(_)
            | BackupError::Catalog(_) => return None,
            BackupError::Universe(_) => "run the same command again to continue",
        })
    }
}

impl Retryable for BackupError {
    fn is_aborted(&self) -> bool {
        matches!(self, BackupError::Universe(error) if error.is_aborted())
    }
}

/// Attaches the file and the failed operation to an operating system error.
pub(crate) fn on<T>(file: &Path, done: &'static str, result: io::Result<T>) -> Result<T> {
    result.map_err(|source| BackupError::File { file: file.to_owned(), done, source })
}

/// The result type of this crate.
pub(crate) type Result<T> = std::result::Result<T, BackupError>;
