//! Restores a backup into an empty universe with any number of groups, nodes and replicas.
//!
//! ```text
//!   reserve ── rows ── rows ── … ── the catalog
//!      └────────── journal row ─────────┘
//! ```
//! - Table rows are written in key order. The catalog is written last, in one transaction. No table
//!   exists until then, so incomplete data is never visible.
//! - All writes are idempotent, so an interrupted restore resumes when it is run again. Progress is
//!   stored in a row in the universe itself ([`Restoring`]), so it cannot get lost, refer to
//!   another universe, or run ahead of the data.
//! - The backup's table ids are reserved first, so a table created during the restore uses
//!   different keys. (The final transaction then fails, because the universe already has tables.)
//! - A killed process may leave commits in flight. Each of them has a deadline, which was recorded
//!   in the journal row before the commit began. The catalog is written only after that deadline
//!   has passed, so a late commit never overwrites later writes.

use crate::catalog::{Catalog, OTHER_DATABASES, journal_key, tables};
use crate::chain::{Chain, Rows};
use crate::database::any_in_use;
use crate::error::{BackupError, Result};
use crate::source::{self, retry};
use crate::time::text;
use futures::stream::{self, TryStreamExt};
use proto::keys::{Row, Write, key_after};
use proto::request::LockMode;
use proto::{Error, GroupId, Key, KeyRange, codec};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{Client, ReadWrite};

/// Per-transaction limits, in rows and bytes. A single row may exceed the byte limit.
const BATCH_ROWS: usize = 1_000;
const BATCH_BYTES: usize = 1 << 20;
/// Number of concurrent transactions.
const BATCHES_AT_ONCE: usize = 8;
/// Per-chunk limits, in rows and bytes. A chunk is the set of rows that a restore writes between
/// two progress updates.
const CHUNK_ROWS: usize = 16_000;
const CHUNK_BYTES: usize = 16 << 20;
/// Time limit for a chunk's transactions. It doubles with each attempt.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of attempts to write a chunk.
const ATTEMPTS_MAX: u32 = 6;

/// The progress of a restore, stored in a row in the target universe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Restoring {
    /// The backup's universe and timestamp.
    universe: String,
    timestamp: Timestamp,
    /// All table rows below this key have been written.
    next: Key,
    /// The id of the client that is running the restore, as in [`proto::TxnId`].
    client: u64,
    /// The deadline for that client's transactions.
    before: Timestamp,
    /// Whether the restore is complete, meaning that the catalog, which comes last, has been
    /// written.
    done: bool,
}

/// The result of a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Restored {
    /// Rows that this process has written.
    pub rows: u64,
    /// Whether the restore was already complete before this call.
    pub already: bool,
}

/// Restores a backup, or resumes an interrupted restore of it. Verify the files first, with
/// [`Chain::check`]. `on_progress` is called with the number of rows processed so far, out of
/// [`Chain::rows`]. The universe may have one unused database, with the keys `unused`.
///
/// # Errors
/// See [`BackupError`].
pub async fn restore(
    unused: Option<KeyRange>,
    client: &Client,
    catalog: &Catalog,
    backup: &Chain,
    on_progress: &(dyn Fn(u64) + Sync),
) -> Result<Restored> {
    let unused = unused.filter(|keys| backup.rows_in(keys).next().is_none());
    let of_catalog = backup.rows_in(&catalog.range).collect::<Result<Vec<Row>>>()?;
    let work = Work { client, catalog, backup, of_catalog, unused };
    let universe = backup.about().universe.clone();
    let timestamp = backup.about().timestamp;
    client.await_backup_time(timestamp).await?;
    let next = tables().start;
    let before = Timestamp::MIN;
    let fresh = Restoring { universe, timestamp, next, client: 0, before, done: false };
    let begun = retry(client, || work.begin(&fresh)).await?;
    let Some((mut state, mut quiet_from)) = begun else {
        return Ok(Restored { rows: 0, already: true });
    };
    // The rows must not begin in zones that their placement excludes.
    backup.extras().settings.apply(client).await.map_err(|error| {
        let hint = error.hint().map_or(String::new(), |hint| format!("\nHint: {hint}"));
        BackupError::Settings(format!("{}{hint}", error.message()))
    })?;
    let mut rows = backup.rows_from(&state.next);
    let mut written = 0;
    on_progress(rows.seen());
    loop {
        let chunk = next_chunk(&mut rows)?;
        let Some(last) = chunk.last() else { break };
        let next = key_after(&last.key);
        written += chunk.len() as u64;
        quiet_from = quiet_from.max(work.write(&mut state, chunk).await?);
        state.next = next;
        on_progress(rows.seen());
    }
    client.passed(quiet_from).await?;
    retry(client, || work.finish(&state)).await?;
    Ok(Restored { rows: written, already: false })
}

/// Describes the backup whose restore has begun in this universe and has not ended (Y12).
///
/// # Errors
/// The root group cannot be read.
pub async fn unfinished_restore(client: &Client) -> Result<Option<String>> {
    let row = source::now(client)?.get(&journal_key()).await?;
    let state =
        row.and_then(|row| codec::decode::<Restoring>(&row).ok()).filter(|state| !state.done);
    Ok(state.map(|state| format!("universe {} at {}", state.universe, text(state.timestamp))))
}

/// Returns the next rows to write.
fn next_chunk(rows: &mut Rows<'_>) -> Result<Vec<Write>> {
    let mut chunk = Vec::new();
    let mut bytes = 0;
    while chunk.len() < CHUNK_ROWS && bytes < CHUNK_BYTES {
        let Some(record) = rows.next().transpose()? else { break };
        let write = Write { key: record.key, value: record.value };
        bytes += size(&write);
        chunk.push(write);
    }
    Ok(chunk)
}

fn size(write: &Write) -> usize {
    write.key.len() + write.value.as_ref().map_or(0, |value| value.len())
}

struct Work<'a> {
    client: &'a Client,
    catalog: &'a Catalog,
    backup: &'a Chain,
    of_catalog: Vec<Row>,
    unused: Option<KeyRange>,
}

impl Work<'_> {
    /// Begins the restore, or takes it over from an earlier process. Returns the progress so far,
    /// and the deadline for transactions that earlier processes started. Returns `None` if the
    /// restore is already complete.
    async fn begin(&self, fresh: &Restoring) -> Result<Option<(Restoring, Timestamp)>> {
        let take_over = |txn: ReadWrite| async move {
            let there = state(&txn).await?;
            let catalog = txn.scan_all(&self.catalog.range, LockMode::Exclusive).await?;
            let tables = (self.catalog.tables)(&catalog).map_err(BackupError::Catalog)?;
            let is_this = |there: &Restoring| {
                (&there.universe, there.timestamp) == (&fresh.universe, fresh.timestamp)
            };
            let was_restored = there.as_ref().is_some_and(|there| there.done && is_this(there));
            if was_restored && self.is_still_there(&tables).await? {
                return Ok(None);
            }
            let mut taken = match there {
                Some(there) if !there.done && is_this(&there) => there,
                Some(there) if !there.done => {
                    let Restoring { universe, timestamp, .. } = there;
                    let begun = format!("that of universe {universe} at {}", text(timestamp));
                    return Err(BackupError::OtherRestore { begun });
                }
                _ => {
                    self.check_empty(&tables).await?;
                    let reserved = (self.catalog.reserve)(&catalog, &self.of_catalog);
                    put_all(&txn, reserved.map_err(BackupError::Catalog)?);
                    fresh.clone()
                }
            };
            let quiet_from = taken.before;
            taken.client = txn.id().client;
            put_state(&txn, &taken);
            Ok(Some((taken, quiet_from)))
        };
        Ok(self.client.run(take_over).await?.0)
    }

    /// Returns whether the tables or databases from a completed restore of this backup still exist.
    /// `tables` lists the tables that `main` has now.
    async fn is_still_there(&self, tables: &[String]) -> Result<bool> {
        if !(self.catalog.tables)(&self.of_catalog).map_err(BackupError::Catalog)?.is_empty() {
            return Ok(!tables.is_empty());
        }
        let (catalogs, damage) = self.backup.catalogs(self.catalog);
        if let Some(error) = damage {
            return Err(error);
        }
        let others: Vec<Key> = catalogs.into_keys().filter(|prefix| !prefix.is_empty()).collect();
        Ok(others.is_empty() || any_in_use(self.client, &others).await?)
    }

    async fn check_empty(&self, names: &[String]) -> Result<()> {
        if !names.is_empty() {
            let what = format!("it has tables: {}", names.join(", "));
            return Err(BackupError::NotEmpty { what });
        }
        let mut first = None;
        for range in self.unused.as_ref().map_or(vec![tables()], |unused| tables().without(unused))
        {
            first = first.or(self.first_in_use(range).await?);
        }
        let Some(row) = first else { return Ok(()) };
        let what = match row.key.first() {
            Some(OTHER_DATABASES..) => "it has other databases than `main`",
            _ => "rows of a table that was dropped are still being deleted",
        };
        Err(BackupError::NotEmpty { what: what.into() })
    }

    /// Returns the first row of a range. It deletes retired rows before that one, because restored
    /// tables may get their keys.
    async fn first_in_use(&self, range: KeyRange) -> Result<Option<Row>> {
        loop {
            let Some(row) =
                source::first(self.client, &source::now(self.client)?, range.clone()).await?
            else {
                return Ok(None);
            };
            let Some(retired) = proto::retired::range_of(&row.key) else { return Ok(Some(row)) };
            let mut next = Some(retired.start);
            while let Some(start) = next {
                let (marker, rest) = (&row.key, &KeyRange { start, end: retired.end.clone() });
                next = self.client.run(|txn| self.delete_retired(txn, marker, rest)).await?.0;
            }
        }
    }

    /// Deletes a page of retired rows, and the marker with the last one. Returns the next page's start.
    async fn delete_retired(
        &self,
        txn: ReadWrite,
        marker: &Key,
        rest: &KeyRange,
    ) -> Result<Option<Key>> {
        if txn.get(marker).await?.is_none() {
            return Ok(None);
        }
        let group = source::group_of(self.client, &rest.start);
        let page = txn.scan_page(group, rest, BATCH_ROWS as u32, LockMode::Exclusive).await?;
        page.rows.into_iter().for_each(|row| txn.delete(row.key));
        if page.resume.is_none() {
            txn.delete(marker.clone());
        }
        Ok(page.resume)
    }

    /// Records the progress, then writes `rows`. Returns the deadline for any transactions that may
    /// still be in flight, or `MIN` if there are none.
    async fn write(&self, state: &mut Restoring, rows: Vec<Write>) -> Result<Timestamp> {
        let batches = self.batches(rows);
        let mut quiet_from = Timestamp::MIN;
        for attempt in 1..=ATTEMPTS_MAX {
            let time = CHUNK_TIMEOUT * (1 << (attempt - 1));
            let time_us = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
            state.before = self.client.now()?.latest().plus_micros(time_us).max(state.before);
            let noted: &Restoring = state;
            retry(self.client, || self.note(noted)).await?;
            let all = stream::iter(batches.iter().map(Ok));
            let written = all.try_for_each_concurrent(BATCHES_AT_ONCE, |batch: &Vec<Write>| {
                self.write_batch(batch, noted.before)
            });
            match written.await {
                Ok(()) => break,
                Err(error) if attempt == ATTEMPTS_MAX || !source::is_temporary(&error) => {
                    return Err(error);
                }
                Err(_) => quiet_from = state.before,
            }
        }
        Ok(quiet_from)
    }

    /// Splits the rows into transactions that each write to a single group and so commit in one
    /// phase.
    fn batches(&self, rows: Vec<Write>) -> Vec<Vec<Write>> {
        let mut full = Vec::new();
        let mut open: BTreeMap<GroupId, (usize, Vec<Write>)> = BTreeMap::new();
        for write in rows {
            let (bytes, batch) = open.entry(source::group_of(self.client, &write.key)).or_default();
            let size = size(&write);
            // A very large row gets its own transaction.
            if batch.len() >= BATCH_ROWS || !batch.is_empty() && *bytes + size > BATCH_BYTES {
                full.push(std::mem::take(batch));
                *bytes = 0;
            }
            *bytes += size;
            batch.push(write);
        }
        full.extend(open.into_values().map(|(_, batch)| batch));
        full
    }

    async fn write_batch(&self, batch: &[Write], before: Timestamp) -> Result<()> {
        let write = |txn: ReadWrite| async move {
            if self.client.now()?.latest() >= before {
                // The deadline has passed, so the commit would be aborted. Fail instead of trying
                // again.
                let message = "rows could not be written before their deadline".into();
                return Err(BackupError::Universe(Error::DeadlineExceeded(message)));
            }
            put_all(&txn, batch.iter().cloned());
            txn.commit_before(before);
            Ok::<(), BackupError>(())
        };
        self.client.run(write).await.map(|_| ())
    }

    /// Records the progress, unless another client has taken over the restore.
    async fn note(&self, now: &Restoring) -> Result<()> {
        let note = |txn: ReadWrite| async move {
            self.check_ours(&txn).await?;
            put_state(&txn, now);
            Ok::<(), BackupError>(())
        };
        self.client.run(note).await.map(|_| ())
    }

    /// Writes the catalog of `main`, which makes all of its restored tables visible atomically. The
    /// other databases become visible after this restore, when their names are registered.
    async fn finish(&self, state: &Restoring) -> Result<()> {
        let done = Restoring { done: true, ..state.clone() };
        let done = &done;
        let finish = |txn: ReadWrite| async move {
            if self.check_ours(&txn).await?.done {
                return Ok(()); // an earlier attempt succeeded, but its answer was lost
            }
            let there = txn.scan_all(&self.catalog.range, LockMode::Exclusive).await?;
            let tables = (self.catalog.tables)(&there).map_err(BackupError::Catalog)?;
            if !tables.is_empty() {
                let what = format!("tables were created during the restore: {}", tables.join(", "));
                return Err(BackupError::NotEmpty { what });
            }
            let adopted = (self.catalog.adopt)(&there, &self.of_catalog, done.timestamp);
            put_all(&txn, adopted.map_err(BackupError::Catalog)?);
            put_state(&txn, done);
            Ok::<(), BackupError>(())
        };
        self.client.run(finish).await.map(|_| ())
    }

    async fn check_ours(&self, txn: &ReadWrite) -> Result<Restoring> {
        let there = state(txn).await?;
        there.filter(|there| there.client == txn.id().client).ok_or(BackupError::TakenOver)
    }
}

async fn state(txn: &ReadWrite) -> Result<Option<Restoring>> {
    let row = txn.get(&journal_key()).await?;
    let unreadable = |error| BackupError::Catalog(format!("the restore's own row was {error}"));
    row.map(|row| codec::decode(&row).map_err(unreadable)).transpose()
}

fn put_state(txn: &ReadWrite, state: &Restoring) {
    txn.put(journal_key(), codec::encode(state).into());
}

fn put_all(txn: &ReadWrite, writes: impl IntoIterator<Item = Write>) {
    for Write { key, value } in writes {
        match value {
            Some(value) => txn.put(key, value),
            None => txn.delete(key),
        }
    }
}
