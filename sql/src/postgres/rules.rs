//! The rules that a connection gives its session, so that transactions behave as in PostgreSQL.

use super::{Settings, State};
use crate::execute::isolation::{IsolationRequest, Level};
use crate::execute::session::rules::Rules;
use crate::execute::session::timeout::Timer;
use crate::query::parsed::Parsed;
use crate::sessions::{Awaited, Outranking};
use futures::future::BoxFuture;
use proto::TxnId;
use proto::operation::Manner;
use std::sync::Arc;
use std::time::Duration;
use tables::Error;
use tables::lease::AdvisoryLocks;
use txn::client::{ReadWrite, Waiting};

impl Rules for State {
    fn request(&self, level: Level) -> IsolationRequest {
        IsolationRequest::Port(level)
    }

    /// One statement gains nothing from a snapshot of its transaction.
    fn level_alone(&self) -> Level {
        if self.is_read_committed() { Level::ReadCommitted } else { Level::Serializable }
    }

    fn is_read_only(&self) -> bool {
        self.modes().0
    }

    /// A wait ends by `lock_timeout`, or because it is the victim of a deadlock (G49).
    fn waiting(&self) -> Waiting {
        let limit = self.renew_timeouts();
        Waiting { manner: Manner::Sparing, limit, arbiter: Some(self.judge.clone()) }
    }

    fn limit_waits(&self, txn: &ReadWrite) {
        txn.limit_waits(self.renew_timeouts());
    }

    fn timer(&self) -> Option<Timer> {
        Some(State::timer(self))
    }

    /// Only a read waits for a key as READ COMMITTED and `lock_timeout` demand.
    fn may_assume_new_keys(&self, change: &Parsed) -> bool {
        change.inserts_values() && !self.is_read_committed() && self.values().lock_timeout.is_none()
    }

    /// The drivers of PostgreSQL read its catalog inside their transactions.
    fn checks_strict_reads(&self) -> bool {
        false
    }

    /// Loops that repeat a transaction look at its last error.
    fn refusal(&self, cause: &Error) -> Error {
        cause.clone()
    }

    fn savepoints_free_locks(&self) -> bool {
        true
    }

    fn settings(&self) -> Option<Settings> {
        Some(State::settings(self))
    }

    fn restore(&self, settings: Settings) {
        State::restore(self, settings);
    }

    fn note_savepoints(&self, count: usize) {
        self.set_savepoints(count);
    }

    fn advisory_locks(&self) -> Option<&Arc<AdvisoryLocks>> {
        Some(&self.advisory)
    }

    fn has_postgres_ddl(&self) -> bool {
        true
    }

    fn outrank(&self, holder: &ReadWrite) -> Option<Outranking> {
        Some(self.presence.outrank(holder))
    }

    fn give_up_waiting_for(&self, attempts: Vec<TxnId>) -> BoxFuture<'_, Error> {
        let awaiting = self.presence.awaiting(Awaited::Attempts(attempts));
        Box::pin(async move {
            let _awaiting = awaiting;
            self.give_up_waiting().await
        })
    }

    fn note_writer(&self, txn: &ReadWrite) {
        State::note_writer(self, txn);
    }

    fn take_sleep(&self) -> Option<Duration> {
        State::take_sleep(self)
    }
}
