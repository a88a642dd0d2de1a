//! Runs a statement of the PostgreSQL port below SERIALIZABLE (G22, G31, G46).

use super::{Transaction, Undo};
use crate::execute::newer_catalogs::Catalogs;
use crate::query::parsed::Parsed;
use crate::{Params, ResultSet};
use proto::Conflict;
use tables::{Error, ErrorKind, Result};

/// Each run keeps its locks, so only ever new rows can make a statement run this often.
const RUNS_MAX: usize = 1_000;

impl Transaction {
    /// Runs a statement with a new snapshot, until no row or table that it locks has changed since.
    pub(super) async fn run_committed(
        &self,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        let locks = parsed.is_dml() || parsed.has_steps() || parsed.locks_rows();
        if parsed.shows_schema {
            self.pins.begun.schema().newest().await;
        }
        let advisory = parsed.rules().advisory_counts();
        for run in 0..RUNS_MAX {
            if run > 0 {
                parsed.rules().restore_advisory(&advisory).await;
            }
            self.txn.end_run(false);
            let at = self.txn.begin_statement(run > 0).await?;
            let pin = self.enter().await?;
            if pin.catalog().since > at {
                pin.schema().client().passed(pin.catalog().since).await?;
                continue;
            }
            let is_change = parsed.is_dml() && !parsed.has_steps();
            let short_waits = if is_change { self.txn.shorten_waits() } else { None };
            let undo = Undo::new(&self.txn);
            let _newest = (!parsed.has_steps()).then(|| self.txn.allow_newest());
            let result = match self.run_under(pin.catalog(), parsed, params).await {
                Ok(result) if parsed.locks_rows() => {
                    Box::pin(result.gathered(self.engine.memory.share())).await
                }
                other => other,
            };
            if let Some(waits) = short_waits
                && result.is_err()
                && waits.has_timed_out()
            {
                drop(undo);
                Box::pin(waits.free_locks()).await?;
                continue;
            }
            if result.as_ref().is_err_and(|error| error.conflict() == Some(&Conflict::Outdated)) {
                continue;
            }
            // The statement may have waited for the locks of a migration.
            if locks && pin.check().await.is_err() {
                continue;
            }
            match result {
                Ok(result) => {
                    undo.keep();
                    self.txn.end_run(true);
                    return Ok(result);
                }
                // The next run takes its catalog with its snapshot.
                Err(error) => drop(self.after(pin.catalog(), error).await?),
            }
        }
        Err(Error::new(ErrorKind::Aborted, "other transactions keep changing the statement's rows"))
    }

    /// Runs a statement at REPEATABLE READ. The transaction keeps the catalog of its snapshot.
    pub(super) async fn run_repeatable(
        &self,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        while self.txn.snapshot_timestamp().is_none() {
            if parsed.shows_schema {
                self.pins.begun.schema().newest().await;
            }
            let pin = self.enter().await?;
            let at = self.txn.begin_statement(false).await?;
            if pin.catalog().since > at || pin.check().await.is_err() {
                self.txn.forget_snapshot();
                pin.schema().client().passed(pin.catalog().since).await?;
            }
        }
        let catalog = self.enter().await?.catalog().clone();
        let mut result = self.run_from(catalog, parsed, params).await?;
        if parsed.locks_rows() {
            // A later savepoint must not own the locks of these rows (G48).
            result = Box::pin(result.gathered(self.engine.memory.share())).await?;
        }
        self.txn.end_run(true);
        self.enter().await.map(|_| result) // the statement may have waited for DDL
    }
}
