//! The isolation of a read-write transaction. It is chosen once, when the transaction begins, and
//! every retry inherits it. The servers know nothing of it: they see only reads and locks.

/// What the reads of a read-write transaction see, and what keeps them valid until its commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Isolation {
    /// Reads lock the newest rows, as in the paper (X1).
    #[default]
    Serializable,
    /// Reads see one snapshot, and the commit locks and validates them. That is serializable too (X33).
    Optimistic,
    /// Queries see one snapshot. The transaction aborts if a key that it writes has changed since (X29).
    Snapshot {
        /// When the written keys are locked.
        locks: WhenLocked,
        /// Whether a change also locks and verifies the rows that it only reads, as in Cloud Spanner.
        verifies_reads_of_changes: bool,
    },
    /// Each statement has its own snapshot, and runs again if a row that it locks has changed (G22).
    ReadCommitted,
}

/// When a transaction with snapshot isolation locks the keys that it writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WhenLocked {
    /// Each statement locks all that it writes, as in PostgreSQL (G23).
    AtOnce,
    /// Buffered writes may stay unlocked until the commit.
    AtCommit,
}

impl Isolation {
    /// Snapshot isolation as the literature defines it.
    pub const SNAPSHOT: Isolation =
        Isolation::Snapshot { locks: WhenLocked::AtCommit, verifies_reads_of_changes: false };

    /// Whether queries read a snapshot, and so take only the locks that they ask for.
    pub fn reads_snapshots(self) -> bool {
        self != Isolation::Serializable
    }

    /// Whether each statement has its own snapshot.
    pub fn is_read_committed(self) -> bool {
        self == Isolation::ReadCommitted
    }

    /// Whether each statement locks all that it writes, so that the commit needs no further lock.
    /// Such a transaction waits for other holders, and does not wound them (G23).
    pub fn locks_writes_at_once(self) -> bool {
        matches!(
            self,
            Isolation::ReadCommitted | Isolation::Snapshot { locks: WhenLocked::AtOnce, .. }
        )
    }

    /// Whether the first statement takes the snapshot even if it reads nothing, and the transaction
    /// keeps the catalog of that moment, as REPEATABLE READ does in PostgreSQL (G46).
    pub fn keeps_first_catalog(self) -> bool {
        matches!(self, Isolation::Snapshot { locks: WhenLocked::AtOnce, .. })
    }

    /// Whether a change locks every row that it reads, and compares it with the snapshot.
    pub fn verifies_reads_of_changes(self) -> bool {
        matches!(self, Isolation::Snapshot { verifies_reads_of_changes: true, .. })
    }
}
