//! The options of a database that are either on or off.

/// An option that is either on or off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Switch {
    /// Statements must be valid in Cloud Spanner.
    Strict,
    /// `REPEATABLE READ` means snapshot isolation (X29).
    SnapshotIsolation,
}

impl Switch {
    /// All switches.
    pub const ALL: [Switch; 2] = [Switch::Strict, Switch::SnapshotIsolation];

    /// The option's name in SQL, and in the stored head of a catalog.
    pub fn name(self) -> &'static str {
        match self {
            Switch::Strict => "strict",
            Switch::SnapshotIsolation => "snapshot_isolation",
        }
    }
}
