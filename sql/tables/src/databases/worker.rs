//! A background worker for all databases. It completes jobs and batches left behind by processes
//! that have exited, deletes the rows of dropped databases, and applies row deletion policies. It also
//! balances vector indexes, and drops indexes that were created for a foreign key which was never added.

use super::{Databases, Named, clear, names};
use crate::batch;
use crate::catalog::timeline::Timeline;
use crate::catalog::{Catalog, TableIndex, store};
use crate::change::Draft;
use crate::encoding::Prefix;
use crate::jobs::{self, Job, claim};
use crate::{Error, Result};
use crate::{samples, streams};
use futures::future::BoxFuture;
use proto::Key;
use std::collections::BTreeMap;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::TimestampBound;

/// How often to search for jobs.
const LOOK_EVERY: Duration = Duration::from_secs(5);
/// The number of job searches between two runs of the row deletion policies, which amounts to one
/// hour. The first run follows the first search.
const LOOKS_PER_EXPIRY: u32 = 720;
/// Each read costs an idle universe of one node a sync (L10). While that has no work, only one of
/// this many searches takes place.
const IDLE_STRIDE: u32 = 4;

/// How often in a row a task must fail before its error is reported. A change of leader can make a
/// task fail once or twice.
const FAILURES_BEFORE_REPORT: u32 = 3;

/// Receives the description of a task that has failed, and its error.
pub type Report<'r> = &'r (dyn Fn(&str, &Error) + Sync);

/// Counts how often in a row each task has failed, and reports the errors that last.
struct Failures<'r> {
    report: Report<'r>,
    /// The counts after the previous search.
    before: BTreeMap<String, u32>,
    /// The counts of the tasks that have failed in this search.
    now: BTreeMap<String, u32>,
    /// The errors of this search that last.
    lasting: Vec<String>,
}

impl Failures<'_> {
    /// Records a failure. A task that keeps failing is reported once an hour.
    fn add(&mut self, task: &str, error: &Error) {
        let count = self.before.get(task).map_or(1, |count| count.saturating_add(1));
        if count % LOOKS_PER_EXPIRY == FAILURES_BEFORE_REPORT {
            (self.report)(task, error);
        }
        if count >= FAILURES_BEFORE_REPORT {
            self.lasting.push(format!("the servers cannot {task}: {}", error.message()));
        }
        self.now.insert(task.to_owned(), count);
    }

    /// Forgets the tasks that have not failed in this search.
    fn end_search(&mut self) {
        self.before = std::mem::take(&mut self.now);
    }
}

/// The state of a catalog when the worker last checked it.
#[derive(Clone)]
struct Seen {
    /// When the catalog last changed.
    written: Timestamp,
    /// The ids of the jobs that the catalog needed.
    jobs: Vec<String>,
    /// The keys of the unfinished batches.
    batches: Vec<Key>,
    /// Whether anything was left to do, including work that is not a job.
    has_work: bool,
    /// Whether the catalog has a vector index, and whether one had work.
    has_vectors: bool,
    is_balancing: bool,
    /// The catalog, until a search finds it idle and unchanged.
    timeline: Option<Timeline>,
}

impl Databases {
    /// Runs the background work for all databases until the future is dropped. Every server runs
    /// one such worker continuously. The next search retries a task that has failed.
    pub async fn work(&self, report: Report<'_>) {
        let mut seen = BTreeMap::new();
        let mut failures =
            Failures { report, before: BTreeMap::new(), now: BTreeMap::new(), lasting: Vec::new() };
        let mut is_idle = false;
        for look in (0..LOOKS_PER_EXPIRY).cycle() {
            if is_idle && !look.is_multiple_of(IDLE_STRIDE) {
                self.client.pause(LOOK_EVERY).await;
                continue;
            }
            match self.look(&seen, &mut failures).await {
                Ok(now) => seen = now,
                Err(error) => failures.add("list the databases", &error),
            }
            if let Err(error) = self.clear().await {
                failures.add("delete the rows of dropped databases", &error);
            }
            if let Err(error) = self.clear_retired().await {
                failures.add("remove the rows of dropped tables", &error);
            }
            let jobs = claim::expire(&self.client).await.unwrap_or_else(|error| {
                failures.add("delete the records of old jobs", &error);
                Vec::new()
            });
            let others = std::mem::take(&mut failures.lasting);
            *self.obstacles.lock() = if jobs.is_empty() { others } else { jobs };
            is_idle = failures.now.is_empty()
                && seen.values().all(|seen| !seen.has_work && !seen.is_balancing)
                && self.client.router().nodes().len() == 1;
            failures.end_search();
            if look == 0
                && let Err(error) = self.expire_batches().await
            {
                report("delete the records of old batches", &error);
            }
            // The next attempt is an hour later, so the first error is reported.
            if look == 0
                && let Err(error) = self.expire().await
            {
                report("apply the row deletion policies", &error);
            }
            self.client.pause(LOOK_EVERY).await;
        }
    }

    /// The work that could not go on at the last search of [`work`](Self::work), with the reasons.
    pub fn obstacles(&self) -> Vec<String> {
        self.obstacles.lock().clone()
    }

    /// Applies the row deletion policies of all databases, and deletes their old samples. An error
    /// in one database does not affect the others.
    ///
    /// # Errors
    /// A catalog cannot be read, or rows cannot be deleted.
    pub fn expire(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let mut result = Ok(());
            for named in self.list().await? {
                result = self.expire_in(&named).await.and(result);
            }
            result
        })
    }

    async fn expire_batches(&self) -> Result<()> {
        let prefixes: Vec<Prefix> = self.list().await?.iter().map(|named| named.prefix).collect();
        batch::expire(&self.client, &prefixes).await
    }

    async fn expire_in(&self, named: &Named) -> Result<()> {
        let snapshot = self.client.snapshot(TimestampBound::Strong)?;
        let timeline = store::load(&snapshot, named.prefix).await?;
        if timeline.last().tables().any(|table| table.definition().deletion.is_some()) {
            self.schema(named).await?.expire().await?;
        }
        if timeline.last().objects.streams().next().is_some() {
            let now = self.client.expiry_time(self.client.now()?.earliest());
            self.schema(named).await?.trim_streams(now).await?;
        }
        samples::expire(&self.client, timeline.last()).await
    }

    /// Deletes the rows of dropped databases, and of incomplete copies whose process has exited.
    ///
    /// # Errors
    /// The list of these databases cannot be read, or rows cannot be deleted.
    pub fn clear(&self) -> BoxFuture<'_, Result<()>> {
        clear::all(&self.client)
    }

    /// Removes the large dropped tables and indexes that no snapshot can read any more (Z12).
    ///
    /// # Errors
    /// A group is unavailable, or still keeps the versions.
    pub fn clear_retired(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(jobs::retire::clear_due(&self.client))
    }

    /// Searches all catalogs for jobs. Runs only the jobs that already existed at the previous
    /// search, because the process that changed the schema usually runs the resulting jobs itself.
    fn look<'a>(
        &'a self,
        before: &'a BTreeMap<Prefix, Seen>,
        failures: &'a mut Failures<'_>,
    ) -> BoxFuture<'a, Result<BTreeMap<Prefix, Seen>>> {
        Box::pin(async move {
            let mut seen = BTreeMap::new();
            for named in self.list().await? {
                let before = before.get(&named.prefix);
                // An error in one database does not affect the other databases.
                let mut now = self.look_at(&named, before).await.unwrap_or_else(|error| {
                    failures.add(&format!("finish the jobs of database `{}`", named.name), &error);
                    before.cloned()
                });
                if let Some(now) = now.as_mut().filter(|now| now.has_vectors) {
                    let balanced = async { self.schema(&named).await?.balance().await }.await;
                    now.is_balancing = balanced.unwrap_or_else(|error| {
                        failures.add(
                            &format!("balance the vector indexes of database `{}`", named.name),
                            &error,
                        );
                        true
                    });
                }
                seen.extend(now.map(|now| (named.prefix, now)));
            }
            Ok(seen)
        })
    }

    /// Searches one catalog for jobs, and runs them if one of them was already there `before`.
    /// Returns the catalog's state, or `None` if the database was dropped.
    async fn look_at(&self, named: &Named, before: Option<&Seen>) -> Result<Option<Seen>> {
        let snapshot = self.client.snapshot(TimestampBound::Strong)?;
        let written = store::written(&snapshot, named.prefix).await?;
        let known = before.filter(|seen| seen.written == written);
        if let Some(idle) = known.filter(|known| !known.has_work) {
            return Ok(Some(Seen { timeline: None, ..idle.clone() }));
        }
        let timeline = match before.and_then(|seen| seen.timeline.as_ref()) {
            Some(old) => old.reread(&self.client, &snapshot, old.since()).await?,
            None => store::load_unchecked(&snapshot, named.prefix).await?,
        };
        timeline.check_valid()?;
        let catalog = timeline.last();
        let jobs: Vec<String> = jobs::possible(catalog).iter().map(Job::id).collect();
        let unfinished = batch::unfinished(
            &self.client,
            named.prefix,
            timeline.database(),
            timeline.last().dialect,
        )
        .await?;
        let batches: Vec<Key> = unfinished.iter().map(|batch| batch.key.clone()).collect();
        let must_release = jobs.is_empty() && batches.is_empty() && has_abandoned_indexes(catalog);
        if known.is_some() && catalog.is_dropped {
            names::forget(&self.client, named).await?;
            return Ok(None);
        }
        if !timeline.repairs.is_empty() {
            let schema = self.schema(named).await?;
            schema.newest().await;
            self.repair(named, &schema).await?;
        }
        if !catalog.is_dropped
            && before.is_some_and(|seen| seen.batches.iter().any(|key| batches.contains(key)))
        {
            batch::resume(&self.schema(named).await?, unfinished).await?;
        }
        if known.is_some() && must_release {
            // The statement that adds the foreign key may still be running. If it has already seen
            // that the indexes are filled, it recreates them. Otherwise it fails, with a hint to
            // retry the statement.
            let release = |draft: &mut Draft<'_>| {
                draft.release_abandoned_indexes();
                Ok(())
            };
            self.schema(named).await?.change(&release).await?;
        }
        let is_overdue = before.is_some_and(|seen| seen.jobs.iter().any(|id| jobs.contains(id)));
        if (known.is_some() || is_overdue) && !jobs.is_empty() {
            self.schema(named).await?.work().await?;
        }
        let has_streams = catalog.objects.iter().any(streams::needs_care);
        if has_streams {
            self.schema(named).await?.tend_streams().await?;
        }
        let has_work = has_streams
            || catalog.is_dropped
            || !jobs.is_empty()
            || !batches.is_empty()
            || must_release;
        let has_vectors = !catalog.is_dropped
            && catalog.tables().flat_map(|table| table.indexes()).any(TableIndex::is_vector);
        let (is_balancing, timeline) = (false, Some(timeline));
        Ok(Some(Seen { written, jobs, batches, has_work, has_vectors, is_balancing, timeline }))
    }
}

/// Whether a catalog has indexes that were created for a foreign key which was never added.
fn has_abandoned_indexes(catalog: &Catalog) -> bool {
    // This draft creates nothing, so the value of its next id does not matter.
    let mut draft = Draft::new(catalog, 0);
    draft.release_abandoned_indexes();
    !draft.is_empty()
}
