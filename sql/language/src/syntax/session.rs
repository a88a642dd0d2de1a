//! The parts of statements about transactions and variables.

/// The transaction kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionKind {
    /// Reads at one timestamp, without locks.
    ReadOnly,
    /// Reads under locks, and writes.
    ReadWrite,
}

/// What `BEGIN` or `SET TRANSACTION` says about a transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Characteristics {
    /// Whether it may write.
    pub kind: Option<TransactionKind>,
    /// Its isolation level.
    pub level: Option<Level>,
}

/// An isolation level, as a statement names it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Level {
    /// `READ COMMITTED`, or `READ UNCOMMITTED`.
    ReadCommitted,
    /// `REPEATABLE READ`.
    RepeatableRead,
    /// `SERIALIZABLE`.
    #[default]
    Serializable,
}

impl Level {
    /// The name in PostgreSQL's settings.
    pub fn name(self) -> &'static str {
        match self {
            Level::ReadCommitted => "read committed",
            Level::RepeatableRead => "repeatable read",
            Level::Serializable => "serializable",
        }
    }
}

/// A variable that `SHOW VARIABLE` can display.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Variable {
    /// The timestamp of the session's last commit.
    CommitTimestamp,
    /// The timestamp of the session's most recent lock-free read.
    ReadTimestamp,
    /// The staleness of the session's lock-free reads.
    ReadOnlyStaleness,
    /// The newest timestamp that the session has seen, for use in another session.
    SessionToken,
    /// How long old versions are retained.
    VersionRetentionPeriod,
}
