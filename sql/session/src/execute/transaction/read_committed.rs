//! Runs a statement at READ COMMITTED (G22, G31).

use super::{Transaction, Undo};
use crate::query::parsed::Parsed;
use crate::{Params, ResultSet};
use tables::{Error, ErrorKind, Result};
use txn::client::Conflict;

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
        let advisory = parsed
            .connection()
            .map(|connection| (&connection.advisory, connection.advisory.counts()));
        for run in 0..RUNS_MAX {
            if run > 0
                && let Some((locks, counts)) = &advisory
            {
                locks.restore(counts).await;
            }
            let at = self.txn.begin_statement(run > 0).await?;
            let pin = self.enter().await?;
            if pin.catalog().since > at {
                pin.schema().client().passed(pin.catalog().since).await?;
                continue;
            }
            let undo = Undo::new(&self.txn);
            let result = match self.run_under(pin.catalog(), parsed, params).await {
                Ok(result) if parsed.locks_rows() => {
                    Box::pin(result.gathered(self.engine.memory.share())).await
                }
                other => other,
            };
            // The statement may have waited for the locks of a migration.
            if result.is_err() && self.txn.has_met(Conflict::Outdated)
                || locks && pin.check().await.is_err()
            {
                continue;
            }
            match result {
                Ok(result) => {
                    undo.keep();
                    return Ok(result);
                }
                Err(error) => drop(Box::pin(self.newer(pin.catalog(), error)).await?),
            }
        }
        Err(Error::new(ErrorKind::Aborted, "other transactions keep changing the statement's rows"))
    }
}
