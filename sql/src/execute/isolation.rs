//! The one place that chooses the isolation of a read-write transaction.
//!
//! Each interface keeps the meaning that its clients expect of a level. The manual has the same rules
//! as a table, and the test below reads that table.

use super::Database;
use crate::plants;
pub use language::syntax::session::Level;
use proto::plant::has_fault;
use tables::Result;
use tables::catalog::{Dialect, Switch};
use txn::client::{Isolation, WhenLocked};

/// The isolation that a client asks for, and the interface through which it asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IsolationRequest {
    /// The Rust API, the prompt and the console.
    Session(Level),
    /// The PostgreSQL port.
    Port(Level),
    /// The Cloud Spanner API.
    SpannerApi(Level, ReadLocks),
}

/// The `read_lock_mode` of the Cloud Spanner API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadLocks {
    /// The client has left the choice to the level.
    Unspecified,
    /// Reads take locks.
    Pessimistic,
    /// The commit validates the reads.
    Optimistic,
}

impl IsolationRequest {
    /// The isolation that the transaction gets. `has_snapshots` is the database's option
    /// `snapshot_isolation`, without which REPEATABLE READ is serializable.
    pub(crate) fn granted(self, has_snapshots: bool) -> Isolation {
        use IsolationRequest::{Port, Session, SpannerApi};
        use Level::{ReadCommitted, RepeatableRead};
        let snapshot = |locks, verifies_reads_of_changes| Isolation::Snapshot {
            locks,
            verifies_reads_of_changes,
        };
        match self {
            Port(ReadCommitted) if has_fault(plants::ISOLATION_IGNORED) => Isolation::Serializable,
            Port(ReadCommitted) => Isolation::ReadCommitted,
            Port(RepeatableRead) if has_snapshots => snapshot(WhenLocked::AtOnce, false),
            Session(RepeatableRead) if has_snapshots => snapshot(WhenLocked::AtCommit, false),
            SpannerApi(RepeatableRead, _) if has_snapshots => snapshot(WhenLocked::AtCommit, true),
            SpannerApi(RepeatableRead, ReadLocks::Unspecified)
            | SpannerApi(_, ReadLocks::Optimistic) => Isolation::Optimistic,
            Port(_) | Session(_) | SpannerApi(..) => Isolation::Serializable,
        }
    }

    fn level(self) -> Level {
        let (Self::Session(level) | Self::Port(level) | Self::SpannerApi(level, _)) = self;
        level
    }
}

/// The level that `SHOW transaction_isolation` reports for an isolation.
pub(crate) fn level_of(isolation: Isolation) -> Level {
    match isolation {
        Isolation::Serializable | Isolation::Optimistic => Level::Serializable,
        Isolation::Snapshot { .. } => Level::RepeatableRead,
        Isolation::ReadCommitted => Level::ReadCommitted,
    }
}

/// The level that the PostgreSQL port requests. In a database in GoogleSQL, a transaction of the port only
/// reads, and has one snapshot for all its statements.
pub(crate) fn level_at_port(wanted: Level, dialect: Dialect) -> Level {
    match (wanted, dialect) {
        (Level::ReadCommitted, Dialect::GoogleSql) => Level::Serializable,
        _ => wanted,
    }
}

#[doc(hidden)]
impl Database {
    /// The isolation that a transaction gets in this database.
    ///
    /// # Errors
    /// The schema cannot be read.
    pub async fn granted(&self, request: IsolationRequest) -> Result<Isolation> {
        let has_snapshots = request.level() == Level::RepeatableRead
            && Box::pin(self.enter()).await?.catalog().has(Switch::SnapshotIsolation);
        Ok(request.granted(has_snapshots))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MANUAL: &str =
        concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/sql/transactions.md");

    /// The manual's words for an isolation.
    fn described(isolation: Isolation) -> &'static str {
        match isolation {
            Isolation::Serializable => "locks",
            Isolation::Optimistic => "optimistic reads",
            Isolation::ReadCommitted => "a snapshot for each statement",
            _ if isolation.locks_writes_at_once() => "a snapshot; each statement locks its writes",
            _ if isolation.verifies_reads_of_changes() => "a snapshot; changes lock all they read",
            Isolation::Snapshot { .. } => "a snapshot",
        }
    }

    #[test]
    fn the_table_of_the_manual_has_every_request() {
        let mut table = String::new();
        let mut add = |interface: &str, request: IsolationRequest, detail: &str| {
            let level = request.level().name().to_uppercase();
            let [without, with] = [false, true].map(|option| described(request.granted(option)));
            let with = if with == without { "the same" } else { with };
            table += &format!("| {interface} | `{level}`{detail} | {without} | {with} |\n");
        };
        let levels = [Level::Serializable, Level::RepeatableRead, Level::ReadCommitted];
        for level in levels {
            add("Rust, prompt, console", IsolationRequest::Session(level), "");
        }
        for level in levels {
            add("PostgreSQL port", IsolationRequest::Port(level), "");
        }
        for level in &levels[..2] {
            for (locks, detail) in [
                (ReadLocks::Unspecified, ""),
                (ReadLocks::Pessimistic, ", `PESSIMISTIC`"),
                (ReadLocks::Optimistic, ", `OPTIMISTIC`"),
            ] {
                add("Cloud Spanner API", IsolationRequest::SpannerApi(*level, locks), detail);
            }
        }
        let manual = std::fs::read_to_string(MANUAL).expect("the manual is there");
        assert!(manual.contains(&format!("---|\n{table}\n")), "the manual lacks:\n{table}");
    }
}
