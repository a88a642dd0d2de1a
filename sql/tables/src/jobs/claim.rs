//! Job records, which track each job's worker and progress.
//!
//! If a job takes more than a second, its worker claims it for [`CLAIMED`], and renews the claim
//! whenever it records progress. Any worker can take over a job that has no valid claim. If the job
//! fills an index or computes a column, the new worker resumes at the recorded key. Other jobs
//! start over.

use super::{Job, Kind, Progress};
use crate::catalog::{Catalog, Unknown};
use crate::error::{Error, ErrorKind, Result};
use crate::lease::Schema;
use futures::future::BoxFuture;
use proto::keys::Write;
use proto::{Key, KeyRange, root_rows};
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{Client, ReadWrite, TimestampBound};

/// How long a claim is valid.
const CLAIMED: Duration = Duration::from_secs(10);
/// How often a worker records its progress.
const NOTED: Duration = Duration::from_secs(1);
/// How long a failed job's record is kept.
const KEPT: Duration = Duration::from_secs(3_600);
/// Workers repeat an obstacle that lasts. An older one belongs to a job that is gone.
const REPEATED_WITHIN: Duration = Duration::from_secs(60);
/// The error message for a cancelled job.
const CANCELLED: &str = "cancelled";

impl Progress {
    /// Creates the progress for a job that has not started yet.
    fn new(job: &Job) -> Progress {
        Progress {
            id: job.id(),
            table: job.table.id(),
            kind: job.kind,
            name: job.name(),
            rows: 0,
            began: Timestamp::MIN,
            worker: 0,
            until: Timestamp::MIN,
            next: None,
            error: None,
            obstacle: None,
            unknown: Unknown::new(),
        }
    }

    fn is_cancelled(&self) -> bool {
        self.error.as_deref() == Some(CANCELLED)
    }

    /// Fills in the job id and table id, which are stored only in the record's key.
    fn of(self, job: &Job) -> Progress {
        Progress { id: job.id(), table: job.table.id(), ..self }
    }
}

/// Returns the key prefix shared by a database's job records.
pub(super) fn prefix(schema: &Schema) -> Key {
    let prefix = schema.prefix();
    let database = prefix.as_bytes().first_chunk::<4>().copied().unwrap_or_default();
    root_rows::key(root_rows::JOB, &database)
}

pub(super) fn key(schema: &Schema, job: &Job) -> Key {
    let table = job.table.id().to_be_bytes();
    let element = job.element.unwrap_or(0).to_be_bytes();
    Key::from([&prefix(schema)[..], &table, &[job.kind as u8], &element].concat())
}

pub(crate) fn decode(row: &[u8]) -> Result<Progress> {
    serde_json::from_slice(row)
        .map_err(|error| Error::internal(format!("the record of a job is damaged: {error}")))
}

fn encode(progress: &Progress) -> proto::Value {
    serde_json::to_vec(progress).expect("a record has text keys only").into()
}

/// Returns a job's progress. It comes from memory if this process is running the job, and from the
/// job record otherwise.
pub(super) async fn progress(schema: &Schema, job: &Job) -> Progress {
    let key = key(schema, job);
    if let Some(own) = schema.running().get(&key) {
        return own;
    }
    match record(schema, &key).await {
        Ok(Some(found)) if found.error.is_none() => found.of(job),
        // The record is missing, cannot be read, or belongs to an earlier job that failed.
        _ => Progress::new(job),
    }
}

async fn record(schema: &Schema, key: &Key) -> Result<Option<Progress>> {
    let row = schema.client().snapshot(TimestampBound::Strong)?.get(key).await?;
    row.map(|row| decode(&row)).transpose()
}

/// Deletes the records of jobs that failed, or were abandoned, more than [`KEPT`] ago. Returns
/// a sentence for each job that cannot go on.
pub(crate) fn expire(client: &Client) -> BoxFuture<'_, Result<Vec<String>>> {
    Box::pin(async move {
        let range = KeyRange::prefix(&root_rows::key(root_rows::JOB, b""));
        let snapshot = client.snapshot(TimestampBound::Strong)?;
        let (now, mut obstacles) = (snapshot.timestamp(), Vec::new());
        for row in snapshot.scan_all(&range).await? {
            // Skip rows that are not job records. They mark dropped databases for deletion.
            let Ok(Progress { kind, name, error, until, obstacle, .. }) = decode(&row.value) else {
                continue;
            };
            let obstacle =
                obstacle.filter(|_| error.is_none() && now < after(until, REPEATED_WITHIN));
            obstacles
                .extend(obstacle.map(|why| format!("the {kind} job of `{name}` waits: {why}")));
            let kept_until = if error.is_some() { until } else { after(until, KEPT) };
            if kept_until < now {
                let key = &row.key;
                let delete = |txn: ReadWrite| async move {
                    txn.delete(key.clone());
                    Ok::<(), Error>(())
                };
                client.run(delete).await?;
            }
        }
        Ok(obstacles)
    })
}

/// Records why a job cannot go on. Its next progress removes that.
pub(super) async fn note_obstacle(schema: &Schema, job: &Job, error: &Error) -> Result<()> {
    let (key, client) = (&key(schema, job), schema.client());
    let note = |txn: ReadWrite| async move {
        let (found, now) = (txn.get(key).await?, client.now()?.earliest());
        let found = found.map(|row| decode(&row)).transpose()?;
        let found = found.unwrap_or_else(|| Progress { began: now, ..Progress::new(job) });
        if found.error.is_none() {
            let (until, obstacle) = (found.until.max(now), Some(error.message().to_owned()));
            txn.put(key.clone(), encode(&Progress { until, obstacle, ..found }));
        }
        Ok::<_, Error>(())
    };
    client.run(note).await.map(drop)
}

/// Checks the outcome of a job that the catalog no longer needs. Returns an error if the job failed
/// or was cancelled, or if its index was dropped.
pub(super) async fn outcome(schema: &Schema, job: &Job) -> Result<()> {
    check_cancelled(schema, job).await?;
    match record(schema, &key(schema, job)).await? {
        Some(Progress { error: Some(error), .. }) => Err(Error::schema(error)),
        _ if job.kind == Kind::Fill && !is_public(&schema.last(), job) => {
            let message = format!("index `{}` was dropped while it was being filled", job.name());
            let mut indexes = job.table.definition().indexes.iter();
            let is_managed = indexes.any(|index| Some(index.id) == job.element && index.is_managed);
            let hint = "the foreign key that needs it was not added; run the statement again";
            let error = Error::schema(message);
            Err(if is_managed { error.with_hint(hint) } else { error })
        }
        _ => Ok(()),
    }
}

fn is_public(catalog: &Catalog, job: &Job) -> bool {
    let table = catalog.by_id(job.table.id());
    let mut indexes = table.into_iter().flat_map(|table| table.indexes());
    indexes.any(|index| Some(index.definition().id) == job.element && index.is_public())
}

/// Returns an error if a job was cancelled.
pub(super) async fn check_cancelled(schema: &Schema, job: &Job) -> Result<()> {
    let record = record(schema, &key(schema, job)).await?;
    if !record.is_some_and(|record| record.is_cancelled()) {
        return Ok(());
    }
    let id = job.id();
    let name = job.name();
    let effect = match job.kind {
        Kind::Check => format!("column `{name}` has its former rule again"),
        Kind::Compute => format!("column `{name}` is dropped again"),
        Kind::Validate => format!("constraint `{name}` is dropped again"),
        _ => format!("index `{name}` is dropped again"),
    };
    Err(Error::schema(format!("job {id} was cancelled: {effect}")))
}

/// Returns the write that records the cancellation of a job.
pub(super) async fn cancelled(schema: &Schema, job: &Job) -> Result<Write> {
    let now = schema.client().now()?.latest();
    let there = progress(schema, job).await;
    let began = if there.began == Timestamp::MIN { now } else { there.began };
    let until = after(now, KEPT);
    let error = Some(CANCELLED.to_owned());
    let record = Progress { began, until, error, ..there };
    Ok(Write { key: key(schema, job), value: Some(encode(&record)) })
}

/// A job that this worker is running.
pub(super) struct Claim {
    schema: Arc<Schema>,
    key: Key,
    progress: Progress,
    /// When the record was last written. Initially, this is when the worker took the job.
    noted: Timestamp,
    is_written: bool,
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.schema.running().end(&self.key);
    }
}

impl Claim {
    /// Takes a job. Returns `None` if another worker has a valid claim, or if another task in this
    /// process is running the job. The record is not written until a second has passed, because
    /// most jobs finish sooner.
    pub async fn take(schema: &Arc<Schema>, job: &Job) -> Result<Option<Claim>> {
        let key = key(schema, job);
        let client = schema.client();
        let snapshot = client.snapshot(TimestampBound::Strong)?;
        let worker = client.unique();
        let now = snapshot.timestamp();
        let found = snapshot.get(&key).await?.map(|row| decode(&row)).transpose()?;
        let is_written = found.is_some();
        let found = found.filter(|found| found.error.is_none());
        if found.as_ref().is_some_and(|found| found.until > now) {
            return Ok(None);
        }
        let new = Progress { began: now, until: now, ..Progress::new(job) };
        let found = found.map(|found| found.of(job));
        let progress = Progress { worker, ..found.unwrap_or(new) };
        if !schema.running().begin(&key, &progress) {
            return Ok(None);
        }
        Ok(Some(Claim { schema: schema.clone(), key, progress, noted: now, is_written }))
    }

    /// The key at which to resume.
    pub fn next(&self) -> Option<Key> {
        hex::decode(self.progress.next.as_ref()?).ok().map(Key::from)
    }

    /// Adds `rows` to the job's count of processed rows, and records `next` as the key at which the
    /// job resumes. If `next` is `None`, the previous key is kept.
    ///
    /// # Errors
    /// `Aborted` if the job was cancelled, or another worker has claimed it.
    pub async fn advance(&mut self, rows: usize, next: Option<Key>) -> Result<()> {
        self.progress.rows += rows as u64;
        self.progress.obstacle.take_if(|_| rows > 0);
        self.progress.next = next.map(hex::encode).or(self.progress.next.take());
        self.schema.running().note(&self.key, &self.progress);
        let now = self.schema.client().now()?.latest();
        if now < after(self.noted, NOTED) {
            return Ok(());
        }
        (self.noted, self.progress.until) = (now, after(now, CLAIMED));
        self.write(Some(encode(&self.progress))).await?;
        self.is_written = true;
        Ok(())
    }

    /// Deletes the record of a job that has succeeded.
    ///
    /// # Errors
    /// `Aborted` if the job was cancelled, or another worker has claimed it.
    pub async fn end(self) -> Result<()> {
        if self.is_written { self.write(None).await } else { Ok(()) }
    }

    /// Returns the write that records the job's error. The change that undoes the job commits it,
    /// so no process sees one without the other.
    pub fn failure(&self, error: &Error) -> Result<Write> {
        let until = after(self.schema.client().now()?.latest(), KEPT);
        let record =
            Progress { until, error: Some(error.message().to_owned()), ..self.progress.clone() };
        Ok(Write { key: self.key.clone(), value: Some(encode(&record)) })
    }

    fn write(&self, row: Option<proto::Value>) -> BoxFuture<'_, Result<()>> {
        Box::pin(self.write_row(row))
    }

    async fn write_row(&self, row: Option<proto::Value>) -> Result<()> {
        let row = &row;
        let key = &self.key;
        let worker = self.progress.worker;
        let began = self.progress.began;
        let client = self.schema.client();
        let write = |txn: ReadWrite| async move {
            let there = txn.get(key).await?.map(|row| decode(&row)).transpose()?;
            let now = client.now()?.latest();
            // Stop if this job was cancelled. A cancelled record with an earlier start belongs to a
            // previous job with the same key, and is overwritten.
            if there.as_ref().is_some_and(|there| there.is_cancelled() && there.began >= began) {
                return Ok(false);
            }
            // A record with an error does not count as a claim on the job.
            let claimed = there.filter(|there| there.error.is_none() && there.until > now);
            if claimed.is_some_and(|there| there.worker != worker) {
                return Ok(false);
            }
            match row {
                Some(row) => txn.put(key.clone(), row.clone()),
                None => txn.delete(key.clone()),
            }
            Ok::<_, Error>(true)
        };
        if client.run(write).await?.0 {
            return Ok(());
        }
        Err(Error::new(ErrorKind::Aborted, "the job was cancelled, or claimed by another worker"))
    }
}

fn after(at: Timestamp, duration: Duration) -> Timestamp {
    at.plus_micros(u64::try_from(duration.as_micros()).unwrap_or(u64::MAX))
}
