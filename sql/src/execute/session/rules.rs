//! The rules in which the interfaces of a session differ.
//!
//! Each method has the answer for the Rust API, the prompt and the console. The PostgreSQL port gives
//! its own in `postgres/rules.rs`, some of which depend on the settings of its connection.

use super::timeout::Timer;
use crate::execute::isolation::{IsolationRequest, Level};
use crate::postgres::Settings;
use crate::query::parsed::Parsed;
use crate::sessions::Outranking;
use futures::future::{BoxFuture, pending};
use proto::{Key, TxnId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tables::lease::AdvisoryLocks;
use tables::postgres::SqlState;
use tables::{Error, ErrorKind};
use txn::client::{Begin, Isolation, ReadWrite, Waiting};

/// See the [module](self).
pub(crate) trait Rules: Send + Sync {
    /// How the interface asks for a level.
    fn request(&self, level: Level) -> IsolationRequest {
        IsolationRequest::Session(level)
    }

    /// The level of a statement that is a transaction by itself.
    fn level_alone(&self) -> Level {
        Level::Serializable
    }

    /// Whether the client has declared the transaction read-only, whatever kind serves it.
    fn is_read_only(&self) -> bool {
        false
    }

    /// How a new transaction waits for locks.
    fn waiting(&self) -> Waiting {
        Waiting::default()
    }

    /// Gives an open transaction the time limits that are set now.
    fn limit_waits(&self, _txn: &ReadWrite) {}

    /// The timer for a statement that begins now, in place of the session's `STATEMENT_TIMEOUT`.
    fn timer(&self) -> Option<Timer> {
        None
    }

    /// Whether a change that is a transaction by itself may leave the check of new keys to its commit.
    fn may_assume_new_keys(&self, _change: &Parsed) -> bool {
        true
    }

    /// Whether strict mode refuses a read of the transaction's own writes.
    fn checks_strict_reads(&self) -> bool {
        true
    }

    /// The error for a statement in a transaction that `cause` has aborted.
    fn refusal(&self, cause: &Error) -> Error {
        let message = format!("the transaction was aborted: {}", cause.message());
        Error::new(ErrorKind::TransactionState, message)
            .with_state(SqlState::SerializationFailure)
            .with_hint("ROLLBACK, then run the whole transaction again")
    }

    /// Whether `ROLLBACK TO` frees the locks since its savepoint (G48).
    fn savepoints_free_locks(&self) -> bool {
        false
    }

    /// The settings that `ROLLBACK TO` restores.
    fn settings(&self) -> Option<Settings> {
        None
    }

    /// Returns to earlier [settings](Self::settings).
    fn restore(&self, _settings: Settings) {}

    /// Is called when the number of savepoints has changed.
    fn note_savepoints(&self, _count: usize) {}

    /// The advisory locks of the session (G26).
    fn advisory_locks(&self) -> Option<&Arc<AdvisoryLocks>> {
        None
    }

    /// Whether DDL takes PostgreSQL's table locks, and is checked as PostgreSQL checks it (G46).
    fn has_postgres_ddl(&self) -> bool {
        false
    }

    /// Makes the session's further transactions older than `holder`, until the result is dropped.
    fn outrank(&self, _holder: &ReadWrite) -> Option<Outranking> {
        None
    }

    /// Completes when a wait for the end of other transactions must be given up.
    fn give_up_waiting_for(&self, _attempts: Vec<TxnId>) -> BoxFuture<'_, Error> {
        Box::pin(pending())
    }

    /// Is called before a transaction of the session changes rows or the schema.
    fn note_writer(&self, _txn: &ReadWrite) {}

    /// Takes the time for which the functions of a statement have asked it to sleep.
    fn take_sleep(&self) -> Option<Duration> {
        None
    }
}

/// The rules of the Rust API, the prompt and the console.
pub(crate) struct NativeRules;

impl Rules for NativeRules {}

/// How often a session has taken each advisory lock for itself.
pub(crate) type AdvisoryCounts = BTreeMap<Key, usize>;

impl dyn Rules + '_ {
    /// How a transaction with this isolation begins. It commits only while its advisory locks hold.
    pub fn begin(&self, isolation: Isolation) -> Begin {
        let lease = self.advisory_locks().map(|locks| locks.clone() as _);
        Begin { isolation, waiting: self.waiting(), lease, ..Begin::default() }
    }

    pub fn has_advisory_lock(&self) -> bool {
        self.advisory_locks().is_some_and(|locks| locks.has_any())
    }

    pub fn advisory_counts(&self) -> AdvisoryCounts {
        self.advisory_locks().map(|locks| locks.counts()).unwrap_or_default()
    }

    /// Undoes the advisory locks and unlocks of a statement, before it runs again.
    pub async fn restore_advisory(&self, counts: &AdvisoryCounts) {
        if let Some(locks) = self.advisory_locks() {
            locks.restore(counts).await;
        }
    }

    /// Frees the advisory locks that the transaction took while it had at least so many savepoints.
    pub async fn unlock_from(&self, savepoints: usize) {
        if let Some(locks) = self.advisory_locks() {
            locks.unlock_from(savepoints).await;
        }
    }
}
