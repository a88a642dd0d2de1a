//! Progress reporting for schema changes that process stored rows, and `CANCEL JOB`.

use super::{Session, state_error};
use crate::parser::Name;
use crate::query::result::{Command, ResultSet};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;
use tables::Result;
use tables::change::Change;
use tables::jobs::{Kind, Progress};
use tables::lease::Made;
use truetime::Timestamp;

/// The progress of one schema change [job](tables::jobs), such as filling an index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobProgress {
    /// The id that `SHOW JOBS` displays.
    pub id: String,
    /// The kind of work.
    pub kind: Kind,
    /// The name of the index or table, or `table.column` or `table.constraint`.
    pub element: String,
    /// The number of rows that the job has processed.
    pub rows: u64,
    /// The estimated total number of rows, unless the table could not be sampled.
    pub total: Option<u64>,
}

/// Receives progress updates from a schema change's jobs several times a second. If it returns
/// `Break`, the statement returns and the jobs continue in the background.
pub type JobWatcher = Arc<dyn Fn(&JobProgress) -> ControlFlow<()> + Send + Sync>;

impl Session {
    /// Sets the progress callback for schema changes in this session. Pass `None` to remove it.
    pub fn watch_jobs(&mut self, watcher: Option<JobWatcher>) {
        self.job_watcher = watcher;
    }

    /// Runs `CANCEL JOB`.
    pub(super) async fn cancel_job(&self, job: &Name) -> Result<ResultSet> {
        if self.in_transaction() {
            return Err(state_error("a job cannot be cancelled inside a transaction")
                .with_hint("run COMMIT or ROLLBACK first"));
        }
        let cancelled = self.database.schema.cancel(&job.text).await;
        cancelled.map_err(|error| error.at(job.position))?;
        Ok(ResultSet::done(Command::CancelJob))
    }

    /// Runs schema statements and their jobs, and returns the last change. `on_effect` follows the first.
    pub(super) async fn run_changes(
        &self,
        changes: &[Change],
        on_effect: &(dyn Fn() + Sync),
        commits: &mut Vec<Timestamp>,
    ) -> Result<Made> {
        let schema = &self.database.schema;
        let samples = &self.database.engine.activity.samples;
        let Some(watcher) = &self.job_watcher else {
            return tables::batch::run(schema, changes, None, on_effect, commits).await;
        };
        let filled = changes.iter().filter_map(|change| match change {
            Change::CreateSearchIndex(new) => Some(&new.index.table),
            Change::CreateIndex(index) => Some(&index.table),
            Change::AlterTable { name, .. } => Some(name),
            _ => None,
        });
        let catalog = schema.last();
        let filled: Vec<_> = filled.filter_map(|name| catalog.table(name).ok()).collect();
        for table in filled {
            Box::pin(samples.recount(schema, table, Duration::from_secs(1))).await;
        }
        let on_progress = |progress: &Progress| {
            let catalog = schema.last();
            let table = catalog.by_id(progress.table);
            watcher(&JobProgress {
                id: progress.id.clone(),
                kind: progress.kind,
                element: progress.name.clone(),
                rows: progress.rows,
                total: table.and_then(|table| samples.rows(schema.prefix(), table)),
            })
        };
        tables::batch::run(schema, changes, Some(&on_progress), on_effect, commits).await
    }
}
