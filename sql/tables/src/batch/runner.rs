//! One process's work on a batch: it commits the changes, and runs their jobs in between.

use super::record::{self, AwaitedJob, Failure, Record, Unfinished};
use super::step::{Step, counted};
use crate::catalog::Catalog;
use crate::catalog::store::Locked;
use crate::change::{Change, Draft, named};
use crate::error::{Error, ErrorKind, Result};
use crate::jobs::{self, Current, Job, Kind, is_violation, persist};
use crate::lease::{Made, Schema, dropped, start_of};
use crate::plants;
use parking_lot::Mutex;
use proto::Key;
use proto::plant::has_fault;
use std::sync::Arc;
use truetime::Timestamp;
use txn::client::TimestampBound;

/// Runs a batch.
pub(crate) struct Runner {
    schema: Arc<Schema>,
    key: Key,
    /// The newest state that this process knows. A stored record takes precedence.
    record: Record,
    /// Whether the caller has chosen the key, and may run the batch again.
    is_named: bool,
    is_stored: bool,
    /// See [`Step`].
    violation: Option<Error>,
    refusal: Option<Error>,
    preparations: u32,
    /// The fills of indexes for the next statement that this process has seen succeed.
    prepared: Vec<AwaitedJob>,
    /// The jobs that this process has last seen succeed, and when they did.
    proof: Option<(Vec<AwaitedJob>, Timestamp)>,
    /// The jobs that were needed before the batch began. It does not wait for them.
    foreign: Vec<Job>,
    /// The jobs that a watcher reports. `None` without a watcher.
    current: Option<Arc<Mutex<Current>>>,
}

impl Runner {
    /// Prepares a new batch. Its first call must be [`step`](Self::step).
    pub fn new(schema: &Arc<Schema>, name: Option<&str>, statements: &[Change]) -> Runner {
        let random = || format!("{:016x}", schema.client().unique());
        let key = record::key(schema.prefix(), &name.map_or_else(random, str::to_owned));
        let database = schema.name().to_owned();
        let record = Record { database, statements: statements.to_vec(), ..Record::default() };
        Runner {
            is_named: name.is_some(),
            is_stored: false,
            foreign: jobs::needed(&schema.last()),
            ..Runner::resumed(schema, Unfinished { key, record })
        }
    }

    /// Continues the batch with a name. If none has begun, it stores a failure, so that none begins later.
    pub fn closing(schema: &Arc<Schema>, name: &str) -> Runner {
        let mut runner = Runner::new(schema, Some(name), &[]);
        runner.record.failure = Some(not_run());
        runner.foreign.clear();
        runner
    }

    /// Continues a stored batch.
    pub fn resumed(schema: &Arc<Schema>, batch: Unfinished) -> Runner {
        Runner {
            schema: schema.clone(),
            key: batch.key,
            record: batch.record,
            is_named: false,
            is_stored: true,
            violation: None,
            refusal: None,
            preparations: 0,
            prepared: Vec::new(),
            proof: None,
            foreign: Vec::new(),
            current: None,
        }
    }

    /// Whether no work is left.
    pub fn is_finished(&self) -> bool {
        self.record.is_finished()
    }

    /// The commit timestamps of the statements that have taken effect.
    pub fn commit_timestamps(&self) -> Vec<Timestamp> {
        let record = &self.record;
        let is_settled = record.jobs.is_empty() || record.failure.is_some();
        let made = &record.commits[..if is_settled { record.applied } else { record.waiting() }];
        let is_own = |index: &usize| {
            record.statements.get(*index).is_none_or(|change| change.column_of_index().is_none())
        };
        (0..made.len()).filter(is_own).map(|index| made[index]).collect()
    }

    /// The timestamp at which the last statement of a successful batch took effect.
    pub fn effective_at(&self) -> Option<Timestamp> {
        self.record.commits.last().copied()
    }

    /// Returns the place in which the runner reports its jobs from now on.
    pub fn watched(&mut self) -> Arc<Mutex<Current>> {
        self.current.insert(Arc::default()).clone()
    }

    /// Returns the jobs of the last change.
    pub fn jobs(&self) -> Vec<Job> {
        let catalog = self.schema.last();
        self.record.jobs.iter().filter_map(|job| job.job(&catalog)).collect()
    }

    /// Runs the rest of the batch. Returns the last change, if it made any.
    ///
    /// # Errors
    /// A statement has failed, or a read or a write has.
    pub async fn finish(&mut self) -> Result<Option<Made>> {
        let mut made = self.apply_all().await?;
        while !self.is_finished() {
            self.run_jobs().await?;
            if !self.is_stored && self.record.failure.is_none() {
                self.record.prove(self.proven_at(&self.record, &self.schema.last()));
                return self.violation.take().map_or(Ok(made), Err);
            }
            made = Some(self.step().await?);
        }
        self.failure().map_or(Ok(made), Err)
    }

    /// Runs the batch until its last statement is in the catalog, or until it has stopped. Returns
    /// the last change, if it made any.
    pub async fn apply_all(&mut self) -> Result<Option<Made>> {
        let mut made = None;
        while !self.record.is_exhausted() {
            self.run_jobs().await?;
            made = Some(match self.step().await {
                Err(error) if self.is_stored && !jobs::is_temporary(&error) => {
                    // Store the error. Otherwise a worker would try the statement again.
                    self.refusal = Some(error);
                    self.step().await?
                }
                made => made?,
            });
        }
        Ok(made)
    }

    /// The error that has stopped the batch. Only the process that got it knows its code and its
    /// subject.
    pub fn failure(&self) -> Option<Error> {
        let failure = self.record.failure.clone()?;
        let own = self.refusal.as_ref().or(self.violation.as_ref());
        let other = if failure == not_run() {
            Error::new(ErrorKind::Aborted, "")
        } else {
            Error::schema("")
        };
        let error = own.cloned().unwrap_or(other);
        Some(failure.into_error(error.without_position()))
    }

    /// Commits the next change.
    ///
    /// # Errors
    /// A statement is invalid, or the catalog cannot be read or written.
    pub async fn step(&mut self) -> Result<Made> {
        // Only a record tells whether a failed attempt has committed.
        let (made, record, is_stored) = if self.is_stored || self.is_named {
            persist(&self.schema, &|| Box::pin(self.try_to_step(Some(&self.key)))).await?
        } else {
            self.try_to_step(None).await?
        };
        (self.record, self.is_stored) = (record, is_stored);
        self.record.commits.resize(self.record.applied, made.receipt.timestamp);
        Ok(made)
    }

    /// Returns the change, the record after it, and whether that record is stored.
    async fn try_to_step(&self, stored: Option<&Key>) -> Result<(Made, Record, bool)> {
        let after = Mutex::new((Record::default(), false));
        let work = |locked: &Locked, from: &dyn Fn(bool) -> Timestamp| {
            let catalog = locked.timeline.last();
            if catalog.is_dropped {
                return Err(dropped());
            }
            let found = self.stored_record(locked)?;
            let mut record = found.as_ref().unwrap_or(&self.record).clone();
            let mut draft = Draft::new(catalog, locked.stored.head.next_id);
            let violation = self.violation.as_ref();
            let refusal = self.refusal.as_ref();
            let proven_at = self.proven_at(&record, catalog);
            let (formulas, preparations) = (self.schema.formulas(), self.preparations);
            let is_prepared = record.is_preparing && self.prepared == record.jobs;
            let step = Step {
                catalog,
                formulas,
                violation,
                refusal,
                proven_at,
                preparations,
                is_prepared,
            };
            step.take(&mut record, &mut draft)?;
            let start = start_of(&draft, from);
            if start != Timestamp::MIN {
                record.commits.resize(record.applied, start);
            }
            let has_rest = record.statements.len() > 1 && !record.is_finished();
            let is_stored =
                found.is_some() || self.is_named || (has_rest && !has_fault(plants::REST_UNSTORED));
            if is_stored && found.as_ref() != Some(&record) {
                draft.note(record.write(&self.key, catalog.dialect));
            }
            *after.lock() = (record, is_stored);
            self.schema.changes(draft, from)
        };
        let made = self.schema.write(stored, &work).await?;
        let (record, is_stored) = after.into_inner();
        Ok((made, record, is_stored))
    }

    fn stored_record(&self, locked: &Locked) -> Result<Option<Record>> {
        let dialect = locked.stored.head.dialect;
        let found = locked.note.as_ref().map(|row| Record::decode(row, dialect)).transpose()?;
        match found.filter(|found| found.database == self.schema.name()) {
            None if self.is_stored => Err(not_run().into_error(Error::schema(""))),
            found => Ok(found),
        }
    }

    /// Runs the jobs of the last change, and notes whether stored rows break a new rule.
    async fn run_jobs(&mut self) -> Result<()> {
        self.preparations = if self.record.is_preparing { self.preparations + 1 } else { 0 };
        if self.record.jobs.is_empty() {
            return Ok(());
        }
        let schema = &self.schema;
        let jobs = self.jobs();
        let before = schema.last();
        let has_all = self
            .record
            .jobs
            .iter()
            .all(|job| job.is_undecided(&before) || job.has_succeeded(&before));
        self.report(&jobs);
        let placed = jobs::place_new_indexes(schema, &jobs).await;
        let completed = if self.is_stored || self.current.is_some() {
            persist(schema, &|| Box::pin(schema.complete_all(&jobs))).await
        } else {
            schema.complete_all(&jobs).await
        };
        let violation = match completed {
            Err(error) if !is_violation(&error) => return Err(error),
            completed => completed.err(),
        };
        if self.is_stored || violation.is_some() {
            // The end of a job can drop indexes. Their columns are in use until they are deleted.
            let mut clears = jobs::needed(&schema.last());
            clears.retain(|job| job.kind == Kind::Clear && job.element.is_some());
            clears.retain(|job| !self.foreign.iter().any(|foreign| foreign.is_same(job)));
            schema.complete_all(&clears).await?;
        }
        let is_stuck = self.record.jobs.iter().any(|job| job.is_undecided(&schema.last()));
        match violation {
            Some(error) if is_stuck => return Err(error),
            Some(error) => self.violation = Some(error),
            None if self.record.failure.is_none() => self.violation = None,
            None => {}
        }
        if self.violation.is_none() && self.record.is_preparing && has_all {
            self.prepared.clone_from(&self.record.jobs);
        }
        if self.violation.is_none() && self.record.awaits_proof() {
            let at = persist(schema, &|| Box::pin(self.find_proof())).await?;
            self.proof = Some((self.record.jobs.clone(), at));
        }
        placed
    }

    /// Finds the change with which the record's jobs have ended (J13). Any process may have made
    /// it, and others may have changed the catalog since.
    async fn find_proof(&self) -> Result<Timestamp> {
        let (schema, client) = (&self.schema, self.schema.client());
        let mut since = schema.last().since;
        client.passed(since).await?;
        while self.record.commits.last().is_some_and(|began| *began < since) {
            let before = TimestampBound::ReadTimestamp(since.minus_micros(1));
            let earlier = match async { schema.fresh_at(&client.snapshot(before)?).await }.await {
                // No snapshot can read an older state any more.
                Err(error) if error.kind() == ErrorKind::SnapshotTooOld => break,
                earlier => earlier?,
            };
            if self.record.jobs.iter().any(|job| job.is_undecided(&earlier)) {
                break;
            }
            since = earlier.since;
        }
        Ok(since)
    }

    /// When a record's jobs have ended. For those of another process, that is at most `catalog`'s time.
    fn proven_at(&self, record: &Record, catalog: &Catalog) -> Timestamp {
        let proof = self.proof.as_ref().filter(|(jobs, _)| *jobs == record.jobs);
        proof.map_or(catalog.since, |(_, at)| *at)
    }

    fn report(&self, jobs: &[Job]) {
        let Some(current) = &self.current else { return };
        let statements = self.record.statements.clone();
        let index = self.record.waiting();
        let explain = move |error| counted(named(error, &statements, index), &statements, index);
        *current.lock() = Current { jobs: jobs.to_vec(), explain: Some(Arc::new(explain)) };
    }
}

fn not_run() -> Failure {
    let message = "the statements have not run, or their result has expired".into();
    Failure { message, hint: Some("check the schema, and send them again".into()) }
}

impl Failure {
    /// Gives an error the texts of this failure.
    fn into_error(self, error: Error) -> Error {
        self.hint.into_iter().fold(error.with_message(self.message), Error::with_hint)
    }
}
