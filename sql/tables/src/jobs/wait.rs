//! Waits for a schema change's jobs, and reports their progress.
//!
//! With a [`Watcher`], the jobs run in the background, so they continue even if the statement is
//! abandoned or the watcher stops waiting.

use super::{Job, LOOK_AGAIN, Progress, claim, needed};
use crate::change::Change;
use crate::change::named;
use crate::error::{Error, ErrorKind, Result};
use crate::lease::Schema;
use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::{BoxFuture, Either, select};
use parking_lot::Mutex;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

/// How often progress is reported.
const TOLD_EVERY: Duration = Duration::from_millis(200);
/// The number of progress reports between two catalog reads. These reads detect cancelled jobs,
/// because a worker that is waiting for a lock does not notice the cancellation.
const LOOK_AFTER: u32 = 5;
/// The maximum number of attempts if each one fails with a transient error. A failed attempt takes
/// about ten seconds.
const TRIES_MAX: u32 = 60;

/// Receives a job's progress several times a second. Returning `Break` stops the wait.
pub type Watcher<'a> = &'a (dyn Fn(&Progress) -> ControlFlow<()> + Send + Sync);

impl Schema {
    /// Completes the jobs for a change started with [begin](Self::begin). With a watcher, the jobs
    /// run in the background. When the watcher returns `Break`, this function returns, and the jobs
    /// continue.
    ///
    /// # Errors
    /// If a row violates a new rule, the affected column, index or constraint is rolled back. Also
    /// fails if a read or write fails.
    pub fn finish<'a>(
        self: &'a Arc<Self>,
        jobs: &'a [Job],
        statements: &'a [Change],
        watcher: Option<Watcher<'a>>,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let completed = match watcher {
                Some(on_progress) if !jobs.is_empty() => {
                    let current = Mutex::new(Current { jobs: jobs.to_vec(), explain: None });
                    let schema = self.clone();
                    let jobs = jobs.to_vec();
                    let work = Box::pin(async move {
                        persist(&schema, &|| Box::pin(schema.complete_all(&jobs))).await
                    });
                    self.watch(work, &current, on_progress).await.map(drop)
                }
                _ => self.complete_all(jobs).await,
            };
            let last = statements.len().saturating_sub(1);
            completed.map_err(|error| named(error, statements, last))
        })
    }

    /// Runs `work` in the background, and reports the progress of its `current` jobs. Returns `None`
    /// if the watcher has stopped waiting.
    pub(crate) async fn watch<T: Send + 'static>(
        self: &Arc<Self>,
        work: BoxFuture<'static, Result<T>>,
        current: &Mutex<Current>,
        on_progress: Watcher<'_>,
    ) -> Result<Option<T>> {
        let (done, mut ended) = oneshot::channel();
        self.spawn(Box::pin(async move {
            // Sending fails only if the statement is no longer waiting for the result.
            let _ = done.send(work.await);
        }));
        for report in 1.. {
            let pause = self.client().pause(TOLD_EVERY).boxed();
            if let Either::Left((result, _)) = select(&mut ended, pause).await {
                return result.unwrap_or_else(|_| Err(interrupted())).map(Some);
            }
            if report % LOOK_AFTER == 0 {
                self.newest().await;
            }
            let Current { jobs, explain } = current.lock().clone();
            let open = needed(&self.last());
            let (open, gone): (Vec<&Job>, Vec<&Job>) =
                jobs.iter().partition(|job| open.iter().any(|open| open.is_same(job)));
            for job in gone {
                if let Err(error) = claim::check_cancelled(self, job).await {
                    return Err(explain.map_or(error.clone(), |explain| explain(error)));
                }
            }
            if let Some(job) = open.first()
                && on_progress(&claim::progress(self, job).await).is_break()
            {
                break;
            }
        }
        Ok(None)
    }
}

/// The jobs that a statement waits for.
#[derive(Clone, Default)]
pub(crate) struct Current {
    pub jobs: Vec<Job>,
    /// Adds the statement to the error of a job.
    pub explain: Option<Arc<dyn Fn(Error) -> Error + Send + Sync>>,
}

/// Repeats `attempt` after errors that may be transient. For example, a transaction may hold a row
/// lock until a request times out, or a group may have no leader for a while.
pub(crate) async fn persist<'a, T>(
    schema: &Schema,
    attempt: &(dyn Fn() -> BoxFuture<'a, Result<T>> + Sync),
) -> Result<T> {
    for _ in 1..TRIES_MAX {
        match attempt().await {
            Err(error) if is_temporary(&error) => {}
            done => return done,
        }
        schema.client().pause(LOOK_AGAIN).await;
    }
    attempt().await
}

pub(crate) fn is_temporary(error: &Error) -> bool {
    error.is_retryable() || error.kind() == ErrorKind::OutcomeUnknown
}

fn interrupted() -> Error {
    let message = "the work on stored rows was interrupted";
    Error::new(ErrorKind::Unavailable, message).with_hint("it continues later; see SHOW JOBS")
}
