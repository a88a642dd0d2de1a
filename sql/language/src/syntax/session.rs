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
    /// Whether the isolation level is `REPEATABLE READ`, and not `SERIALIZABLE`.
    pub is_repeatable_read: Option<bool>,
    /// Whether a level other than `REPEATABLE READ` is `READ COMMITTED` (G21).
    pub is_read_committed: bool,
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
