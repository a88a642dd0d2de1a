//! Jobs that bring the stored data in line with the schema.
//!
//! | kind | element | work | at the end |
//! |---|---|---|---|
//! | fill | an index that is `Building` | writes the entries of all rows | the index is `Public` |
//! | compute | a new column with computed values | writes them into all rows | queries see the column |
//! | check | a column with a stricter rule | reads all rows | the rule holds for all rows |
//! | validate | a constraint that is `Building` | reads all rows | the constraint is `Public` |
//! | clear | a dropped table or index | deletes or retires its rows or entries | it leaves the catalog |
//!
//! The statement that made the change waits for its jobs, unless it drops a large interleaved table.
//!
//! Each element's phase determines the remaining work (J5), so a worker can stop at any point and
//! the next one continues. A [record](Progress) holds a job's progress, and identifies the worker
//! that has claimed it. If two workers run the same job, the work is done twice, which is harmless
//! (J6).
//!
//! A job fails if a row violates a new rule, for example with a duplicate value in a UNIQUE index.
//! The new index, constraint or column is then dropped, or the column reverts to its former rule.
//! The job record keeps the error. `CANCEL JOB` has the same effect.

pub(crate) mod balance;
mod cancel;
mod check;
pub(crate) mod claim;
mod clear;
mod compute;
mod expire;
mod fill;
mod list;
pub(crate) mod pace;
mod page;
mod place;
pub(crate) mod retire;
mod truncate;
mod validate;
mod wait;

pub(crate) use check::check_value;
pub use list::list;
pub(crate) use place::{inherited_placements, place_new_indexes};
pub(crate) use validate::{check_parents, check_rows};
pub use wait::Watcher;
pub(crate) use wait::{Current, is_temporary, persist};

use crate::catalog::work::pending;
pub use crate::catalog::work::{Kind, Progress};
use crate::catalog::{Catalog, Phase, Table};
use crate::change::Draft;
use crate::error::{Error, ErrorKind, Result};
use crate::lease::Schema;
use crate::plants;
use claim::Claim;
use futures::future::BoxFuture;
use proto::keys::Write;
use proto::plant::has_fault;
use std::sync::Arc;
use std::time::Duration;

/// How long to wait before retrying a job, either after a transient error or while another worker
/// has claimed it.
const LOOK_AGAIN: Duration = Duration::from_millis(200);

/// A worker gives up after this many refusals in a row, as with a full disk or damaged rows.
const REFUSALS_MAX: u32 = 25;
/// After so many, it records the reason.
const REFUSALS_PER_NOTE: u32 = 5;

/// Work that the schema requires on a table, an index, a column or a constraint.
#[derive(Clone, Debug)]
pub struct Job {
    /// The kind.
    pub kind: Kind,
    /// The table.
    pub table: Arc<Table>,
    /// The id of the index, column or constraint, or `None` for the table itself. The table's own id
    /// means its rows from before a `TRUNCATE`.
    pub element: Option<u32>,
}

impl Job {
    /// Returns the job id, such as `fill_7` or `check_3_2`. A single number is an index, constraint
    /// or table id. Two numbers are a table id and a column id. These ids are never reused, so only
    /// a later check of the same column can get the same job id.
    pub fn id(&self) -> String {
        id(self.kind, self.table.id(), self.element)
    }

    /// The element's name: `t`, `t.column`, `t.constraint` or an index name.
    pub fn name(&self) -> String {
        let table = self.table.name();
        let index = self.table.indexes().iter().find(|i| Some(i.definition().id) == self.element);
        match (self.kind, index, self.element) {
            (Kind::Check | Kind::Compute, _, Some(id)) => {
                let column = self.table.definition().column(id);
                format!("{table}.{}", column.map_or("?", |column| &column.name))
            }
            (Kind::Validate, _, Some(id)) => {
                let definition = self.table.definition();
                let checks = definition.checks.iter().map(|check| (check.id, &check.name));
                let keys = definition.foreign_keys.iter().map(|key| (key.id, &key.name));
                let name = checks.chain(keys).find(|(found, _)| *found == id);
                name.map_or(table.to_owned(), |(_, name)| format!("{table}.{name}"))
            }
            (_, Some(index), _) => index.name().to_owned(),
            _ => table.to_owned(),
        }
    }

    /// For a `Fill` job, returns the id of the old index that the new index replaces.
    fn replaced(&self) -> Option<u32> {
        let filled = self.element.filter(|_| self.kind == Kind::Fill)?;
        self.table.definition().indexes.iter().find(|index| index.id == filled)?.replaces
    }

    pub(crate) fn is_same(&self, other: &Job) -> bool {
        (self.kind, self.table.id(), self.element) == (other.kind, other.table.id(), other.element)
    }
}

fn id(kind: Kind, table: u32, element: Option<u32>) -> String {
    match (kind, element) {
        (Kind::Check | Kind::Compute, Some(column)) => format!("{kind}_{table}_{column}"),
        (_, element) => format!("{kind}_{}", element.unwrap_or(table)),
    }
}

/// Returns the jobs that a catalog needs. Child tables are cleared before their parents.
pub fn needed(catalog: &Catalog) -> Vec<Job> {
    let mut jobs = Vec::new();
    for table in catalog.dropping() {
        jobs.push(Job { kind: Kind::Clear, table, element: None });
    }
    for table in catalog.with_jobs() {
        let job = |(kind, element)| Job { kind, table: table.clone(), element: Some(element) };
        jobs.extend(pending(table.definition()).into_iter().map(job));
    }
    jobs
}

/// Returns the needed jobs, except those on tables that only a newer program may write (E7).
pub(crate) fn possible(catalog: &Catalog) -> Vec<Job> {
    needed(catalog).into_iter().filter(|job| job.table.check_writable().is_ok()).collect()
}

/// Starts a worker in the background if there are jobs, and no other process uses the universe.
///
/// In a shared universe, servers take over jobs. A client may exit a moment after it has started a
/// worker, and the worker's locks would then block the job until they expire.
pub fn start(schema: &Arc<Schema>) {
    if !schema.is_shared() && !possible(&schema.last()).is_empty() {
        let worker = schema.clone();
        // After an error, the background worker for all databases (`Databases::work`) takes over.
        schema.spawn(Box::pin(async move { drop(worker.work().await) }));
    }
}

impl Schema {
    /// Completes a change's jobs. If rows violate several new rules, returns the first error.
    pub(crate) async fn complete_all(self: &Arc<Self>, jobs: &[Job]) -> Result<()> {
        let mut broken = Ok(());
        for job in jobs {
            if Box::pin(clear::is_long(self, job)).await {
                start(self);
                continue;
            }
            match self.complete(job).await {
                // Ignore the error. The dropped table or index is no longer in use, and the next
                // worker deletes its remaining rows.
                Err(_) if job.kind == Kind::Clear => {}
                Err(error) if is_violation(&error) => broken = broken.and(Err(error)),
                done => done?,
            }
        }
        broken
    }

    /// Runs the current catalog's jobs, including those left behind by processes that have exited.
    ///
    /// # Errors
    /// A read or a write failed. The other jobs are still run.
    pub async fn work(self: &Arc<Self>) -> Result<()> {
        self.newest().await;
        // This includes the jobs for a change that is not in effect yet. These jobs wait until the
        // change takes effect.
        let mut result = Ok(());
        for job in possible(&self.last()) {
            match self.complete(&job).await {
                Err(error) if !is_violation(&error) => result = result.and(Err(error)),
                _ => {} // a violation is stored in the job record
            }
        }
        result
    }

    /// Completes a job, or waits for the worker that is running it.
    ///
    /// # Errors
    /// If a row violates the new rule, the schema is rolled back. Also fails if a read or write
    /// fails.
    pub fn complete<'a>(self: &'a Arc<Self>, job: &'a Job) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.try_to_complete(job))
    }

    async fn try_to_complete(self: &Arc<Self>, job: &Job) -> Result<()> {
        let mut refusals = 0;
        loop {
            self.newest().await;
            let catalog = self.last();
            // The definition may have changed since the job was created.
            let current = needed(&catalog).into_iter().find(|current| current.is_same(job));
            let Some(job) = current else {
                // Another worker has ended the job, but its change may not be in effect yet.
                self.client().passed(catalog.since).await?;
                return claim::outcome(self, job).await;
            };
            job.table.check_writable()?;
            if let Some(claim) = Claim::take(self, &job).await? {
                match self.do_job(&job, claim).await {
                    // Another worker has claimed the job, or the schema has changed again.
                    Err(error) if error.kind() == ErrorKind::Aborted => refusals = 0,
                    Err(error) if error.kind() == ErrorKind::TransactionState => {
                        refusals += 1;
                        if refusals % REFUSALS_PER_NOTE == 0 {
                            // The statement or the next worker still reports the error.
                            let _ = Box::pin(claim::note_obstacle(self, &job, &error)).await;
                        }
                        if refusals == REFUSALS_MAX {
                            return Err(error.with_hint("the job continues later; see SHOW JOBS"));
                        }
                    }
                    Err(error) if !is_violation(&error) => {
                        let _ = Box::pin(claim::note_obstacle(self, &job, &error)).await;
                        return Err(error);
                    }
                    done => return done,
                }
            }
            self.client().pause(LOOK_AGAIN).await;
        }
    }

    async fn do_job(self: &Arc<Self>, job: &Job, mut claim: Claim) -> Result<()> {
        // Wait until the new schema is in effect. Before that, clients may write rows that do not
        // conform to it (J2).
        if !(job.kind == Kind::Clear && has_fault(plants::CLEARED_TOO_EARLY)) {
            self.client().passed(self.last().since).await?;
        }
        let result = match job.kind {
            Kind::Fill => fill::run(self, job, &mut claim).await,
            Kind::Check => check::run(self, job, &mut claim).await,
            Kind::Clear => clear::run(self, job, &mut claim).await,
            Kind::Compute => compute::run(self, job, &mut claim).await,
            Kind::Validate => validate::run(self, job, &mut claim).await,
        };
        match result {
            Ok(()) => {
                if !self.advance(job, None).await? {
                    claim::outcome(self, job).await?;
                }
                claim.end().await?;
                if let Some(replaced) = job.replaced() {
                    // Delete the replaced index's entries now, because its columns cannot be
                    // dropped while it has entries. After an error, the next worker deletes the
                    // remaining entries.
                    let clear = Job { kind: Kind::Clear, element: Some(replaced), ..job.clone() };
                    let _ = self.complete(&clear).await;
                }
                Ok(())
            }
            Err(error) if is_violation(&error) => {
                if !self.advance(job, Some(claim.failure(&error)?)).await? {
                    claim::check_cancelled(self, job).await?;
                }
                drop(claim);
                if job.kind == Kind::Fill {
                    // Delete the entries that the job has written.
                    let clear = Job { kind: Kind::Clear, ..job.clone() };
                    self.complete(&clear).await?;
                }
                Err(error)
            }
            Err(error) => Err(error),
        }
    }

    /// Moves a job's element to its next phase. Returns `false` if another process has already done
    /// so, or has cancelled the job. If the job has failed, `failure` is the write of its record.
    async fn advance(self: &Arc<Self>, job: &Job, failure: Option<Write>) -> Result<bool> {
        if job.element.is_none() {
            return self.forget(job.table.id()).await.map(|()| true);
        }
        let change = |draft: &mut Draft<'_>| {
            if settle(draft, job, failure.is_none()) {
                failure.iter().for_each(|record| draft.note(record.clone()));
            }
            Ok(())
        };
        Ok(self.change(&change).await?.from.is_some())
    }
}

/// Moves a job's element to its next phase. Returns `false` if the element has already left its
/// phase, or no longer exists.
pub(crate) fn settle(draft: &mut Draft<'_>, job: &Job, satisfied: bool) -> bool {
    let Some(element) = job.element else { return false };
    match (job.kind, satisfied) {
        (Kind::Fill, true) => draft.advance_index(element, Phase::Building, Some(Phase::Public)),
        (Kind::Fill, false) => draft.advance_index(element, Phase::Building, Some(Phase::Leaving)),
        (Kind::Clear, _) if element == job.table.id() => {
            draft.forget_old_keys(job.table.definition())
        }
        (Kind::Clear, _) => draft.advance_index(element, Phase::Leaving, None),
        (Kind::Check, _) => draft.end_check(job.table.id(), element, satisfied),
        (Kind::Compute, _) => draft.end_filling(job.table.id(), element, satisfied),
        (Kind::Validate, _) => draft.end_validation(job.table.id(), element, satisfied),
    }
}

/// Whether the error means that a row violates the new schema, in which case retrying does not
/// help.
pub(crate) fn is_violation(error: &Error) -> bool {
    use ErrorKind::{
        AlreadyExists, CheckFailed, ForeignKey, Limit, NotNull, OutOfRange, ParentMissing, Schema,
        Type,
    };
    matches!(
        error.kind(),
        AlreadyExists
            | CheckFailed
            | ForeignKey
            | Limit
            | NotNull
            | OutOfRange
            | ParentMissing
            | Schema
            | Type
    )
}
