//! Runs a list of schema statements as if they had been sent one after another (J8 to J10).
//!
//! ```text
//!   check all ─▶ change ─▶ its jobs ─▶ change ─▶ its jobs ─▶ … ─▶ close the record
//!                  └─ stores the batch   └─ stops here if a job has failed
//! ```
//! - Neighbours share a change unless one of them needs a job (see [`crate::change`]).
//! - A batch that needs several changes has a `Record`. Each change rewrites it in
//!   the same transaction, so any process can continue the batch, and several may do so at once.
//! - A batch with a name always has a record. Running it again returns the first result.
//!
//! See `docs/internals/decisions/0031-a-batch-is-a-series-of-changes.md` for the rationale.

pub(crate) mod record;
mod runner;
mod step;

pub use record::RESULT_KEPT;
pub(crate) use record::{expire, unfinished};
pub(crate) use runner::Runner;

use crate::change::Change;
use crate::error::Result;
use crate::jobs::{self, Job, Watcher};
use crate::lease::{Made, Schema};
use futures::future::BoxFuture;
use std::sync::Arc;
use truetime::Timestamp;

/// Runs statements with their jobs, and returns the last change. Its `from` is not earlier than the
/// timestamp at which the last statement took effect.
///
/// With a watcher, the work after the first change runs in the background. When the watcher returns
/// `Break`, this function returns, and the batch continues.
///
/// `commits` receives the timestamp of each statement that has taken effect, also after an error.
///
/// # Errors
/// If a statement is invalid, nothing is changed. If stored rows break the rule of a statement, it
/// is undone, and no later statement runs. Also fails if a read or a write fails.
pub fn run<'a>(
    schema: &'a Arc<Schema>,
    statements: &'a [Change],
    watcher: Option<Watcher<'a>>,
    on_effect: &'a (dyn Fn() + Sync),
    commits: &'a mut Vec<Timestamp>,
) -> BoxFuture<'a, Result<Made>> {
    Box::pin(async move {
        let mut runner = Runner::new(schema, None, statements);
        let first = runner.step().await?;
        on_effect();
        let watched =
            watcher.filter(|_| !runner.is_finished()).map(|watcher| (watcher, runner.watched()));
        *commits = runner.commit_timestamps();
        let rest = Box::pin(async move { Ok((runner.finish().await, runner)) });
        let ended = match watched {
            Some((watcher, current)) => schema.watch(rest, &current, watcher).await?,
            None => Some(rest.await?),
        };
        let Some((last, runner)) = ended else { return Ok(first) };
        *commits = runner.commit_timestamps();
        let made = last?.unwrap_or(first);
        let later = runner.effective_at().filter(|at| *at > made.receipt.timestamp);
        Ok(Made { from: made.from.max(later), ..made })
    })
}

/// What [`run_once`] does if no batch has its name.
#[derive(Clone, Copy, Debug)]
pub enum Start<'s> {
    /// It runs these statements.
    With(&'s [Change]),
    /// It fails.
    NotNow,
    /// It fails, and so does a call that is still on its way.
    Never,
}

/// Like [`run`], for a batch that has a name. If the database has run a batch of that name within
/// [`RESULT_KEPT`], its result is returned, after it has ended.
///
/// Also returns the commit timestamp of each statement that has taken effect.
pub fn run_once<'a>(
    schema: &'a Arc<Schema>,
    name: &'a str,
    start: Start<'a>,
) -> BoxFuture<'a, (Vec<Timestamp>, Result<()>)> {
    Box::pin(async move {
        let mut runner = match start {
            Start::With(statements) => Runner::new(schema, Some(name), statements),
            Start::Never => Runner::closing(schema, name),
            Start::NotNow => {
                let key = record::key(schema.prefix(), name);
                Runner::resumed(schema, record::Unfinished { key, record: Default::default() })
            }
        };
        let result = async {
            runner.step().await?;
            runner.finish().await.map(drop)
        };
        let result = result.await;
        (runner.commit_timestamps(), result)
    })
}

/// Whether a database has no unfinished batch and no job.
///
/// # Errors
/// A read failed.
pub async fn is_idle(schema: &Arc<Schema>) -> Result<bool> {
    let batches =
        unfinished(schema.client(), schema.prefix(), schema.name(), schema.last().dialect).await?;
    Ok(batches.is_empty() && jobs::needed(&*schema.newest().await).is_empty())
}

/// Continues a database's batches and jobs in the background, unless other processes use the
/// universe (see [`jobs::start`]). After an error, the worker for all databases takes over.
pub(crate) async fn start(schema: &Arc<Schema>) {
    if schema.is_shared() {
        return;
    }
    match unfinished(schema.client(), schema.prefix(), schema.name(), schema.last().dialect).await {
        Ok(batches) if !batches.is_empty() => {
            let worker = schema.clone();
            schema.spawn(Box::pin(async move {
                drop(resume(&worker, batches).await);
                drop(worker.work().await);
            }));
        }
        _ => jobs::start(schema),
    }
}

/// Finishes the stored batches of a database.
///
/// # Errors
/// A read or a write failed. The failure of a statement is only stored in the batch's record.
pub(crate) async fn resume(schema: &Arc<Schema>, batches: Vec<record::Unfinished>) -> Result<()> {
    let mut result = Ok(());
    for batch in batches {
        let mut runner = Runner::resumed(schema, batch);
        if let Err(error) = runner.finish().await
            && !runner.is_finished()
        {
            result = result.and(Err(error));
        }
    }
    result
}

impl Schema {
    /// Runs statements with the effect that they have one after another, and runs their jobs.
    /// Returns the last change.
    ///
    /// # Errors
    /// If a statement violates a schema rule, nothing is changed. If the stored rows violate a new
    /// rule, that statement is undone, and no later one runs. Also fails if the catalog cannot be
    /// read or written.
    pub fn apply<'a>(self: &'a Arc<Self>, statements: &'a [Change]) -> BoxFuture<'a, Result<Made>> {
        Box::pin(async move { run(self, statements, None, &|| {}, &mut Vec::new()).await })
    }

    /// Like [`apply`](Self::apply), but returns the jobs of the last statement instead of running
    /// them.
    ///
    /// # Errors
    /// The same as for [`apply`](Self::apply).
    pub fn begin<'a>(
        self: &'a Arc<Self>,
        statements: &'a [Change],
    ) -> BoxFuture<'a, Result<(Made, Vec<Job>)>> {
        Box::pin(async move {
            let mut runner = Runner::new(self, None, statements);
            let first = runner.step().await?;
            let made = runner.apply_all().await?.unwrap_or(first);
            runner.failure().map_or_else(|| Ok((made, runner.jobs())), Err)
        })
    }
}
