//! Copies a database, as it was at a timestamp, into a new one.
//!
//! ```text
//!   reserve a prefix ── rows ── rows ── … ── catalog and name
//!          └────────────────── lease ──────────────────┘
//! ```
//! - The final transaction writes the copy's catalog and name, so no client sees an incomplete
//!   copy.
//! - Until then, the new catalog head has no name, and marks the database as dropped when a lease
//!   expires. All of the copy's transactions commit before that time, and the process extends the
//!   lease while it works. If the process exits, a worker later deletes the rows and frees the
//!   prefix, just as after a drop. This ensures that no row is left under a free prefix (D3).
//! - Each of the copy's transactions locks the head, and checks that the copy is still incomplete.
//!   A commit whose outcome was unknown therefore cannot take effect after clients have started
//!   using the copy.
//! - The snapshot is pinned, so the source may change or be dropped during the copy.

use super::names::{self, Named, leaving_key, name_key};
use super::{Databases, MAIN, StoredSettings, check_name};
use crate::catalog::store::{self, Head, Stored, head_key};
use crate::catalog::transfer;
use crate::encoding::Prefix;
use crate::jobs::pace::Pace;
use crate::read::pages;
use crate::value::timestamp_text;
use crate::{Error, ErrorKind, Result};
use futures::StreamExt;
use futures::TryFutureExt;
use futures::future::BoxFuture;
use futures::stream::FuturesOrdered;
use proto::keys::{Row, Write, prefix_end};
use proto::layout::ROOT_PREFIX;
use proto::request::LockMode;
use proto::{Key, KeyRange};
use std::future::Future;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{Client, ReadWrite, Snapshot, TimestampBound};

/// How long an incomplete copy is kept if the copying process stops. A page of rows must be read
/// and written within half of this time, including all retries.
pub(super) const LEASE: Duration = Duration::from_secs(300);
/// The maximum number of rows that one transaction writes.
const PAGE_ROWS: u32 = 1_000;
/// How long to pause after a transient error.
const PAUSE: Duration = Duration::from_millis(200);

/// The progress of a copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CopyProgress {
    /// The size of the copied keys and values, in bytes.
    pub bytes: u64,
    /// The percentage of the tables and indexes that have been copied. A large table counts as much
    /// as a small one.
    pub percent: u32,
}

impl Databases {
    /// Copies a database, as it was at a timestamp, into a new one. The new database gets the first
    /// of `names` that is free. Returns the chosen name.
    ///
    /// The copy includes all rows, indexes, placements and options, except for the retention period.
    /// It has no row deletion policies, so that it keeps all rows.
    ///
    /// # Errors
    /// Fails if the database did not exist at the timestamp, or if the timestamp is too old or in
    /// the future. Also fails if all names are taken, a name is invalid, or a read or write fails.
    pub fn copy<'a>(
        &'a self,
        source: &'a str,
        at: Timestamp,
        names: &'a [String],
        on_progress: &'a (dyn Fn(CopyProgress) + Sync),
    ) -> BoxFuture<'a, Result<String>> {
        Box::pin(async move {
            names.iter().try_for_each(|name| check_name(name))?;
            let source = self.find(source).await?;
            let copying = self.copy_at(&source, at, names, on_progress);
            self.client.pinned_while(at, copying).await?
        })
    }

    fn copy_at<'a>(
        &'a self,
        source: &'a Named,
        at: Timestamp,
        names: &'a [String],
        on_progress: &'a (dyn Fn(CopyProgress) + Sync),
    ) -> BoxFuture<'a, Result<String>> {
        Box::pin(async move {
            let client = &self.client;
            let snapshot = client.snapshot(TimestampBound::ReadTimestamp(at))?;
            let rows = snapshot.scan_all(&store::rows_range(source.prefix)).await?;
            let mut catalog = Stored::decode(source.prefix, &rows)?.with_objects_at(at);
            catalog.objects = catalog.objects.with_empty_streams(Some(at));
            if !is_in_use(source, &rows, &catalog.head, at) {
                let at = timestamp_text(at);
                let message = format!("database `{}` did not exist at {at}", source.name);
                return Err(Error::schema(message));
            }
            let (prefix, until) = reserve(client, self.prefixes, self.copy_lease).await?;
            let copy = Copy { client, source: source.prefix, prefix, lease: self.copy_lease };
            // The source's placements apply as they are now, because their zones may have changed.
            let now = client.snapshot(TimestampBound::Strong)?;
            let settings = StoredSettings::read(client, &now).await?;
            settings.of_database(source.prefix, prefix).without_retention().apply(client).await?;
            let until = copy.rows(&snapshot, catalog.head.next_id, until, on_progress).await?;
            for name in names.iter().filter(|name| !name.eq_ignore_ascii_case(MAIN)) {
                let catalog = transfer::copied(&catalog, at, prefix, name);
                if copy.publish(name, &catalog, until).await? {
                    return Ok(name.clone());
                }
            }
            Err(Error::schema("all names for the copy are taken"))
        })
    }
}

/// Whether the source database was in use at a timestamp. The catalog at that timestamp may belong
/// to an earlier database that had the same prefix.
fn is_in_use(source: &Named, rows: &[Row], head: &Head, at: Timestamp) -> bool {
    let has_head = rows.iter().any(|row| row.key == head_key(source.prefix));
    let is_its = has_head && head.name == source.name;
    source.prefix == Prefix::MAIN || is_its && head.dropped.is_none_or(|dropped| at < dropped)
}

/// Reserves an unused prefix, and returns it with the lease expiry time.
pub(super) fn reserve(
    client: &Client,
    prefixes: u32,
    lease: Duration,
) -> BoxFuture<'_, Result<(Prefix, Timestamp)>> {
    Box::pin(async move {
        for _ in 0..names::DRAWS_MAX {
            let prefix = names::draw(client, prefixes);
            let until = end_of_lease(client, lease)?;
            // `note` marks the prefix for deletion in case the copy is abandoned. A slow worker may
            // still be about to delete the mark left by an earlier copy with the same prefix. The
            // unique name keeps that worker from deleting the new mark.
            let note = &Named::new(&client.unique().to_string(), prefix).encode();
            let reserve = |txn: ReadWrite| async move {
                let there = txn.get_many(&[head_key(prefix)], LockMode::Exclusive).await?.remove(0);
                if there.is_none() {
                    txn.put(head_key(prefix), incomplete(until));
                    txn.put(leaving_key(prefix), note.clone());
                }
                Ok::<_, Error>(there.is_none())
            };
            if client.run(reserve).await?.0 {
                return Ok((prefix, until));
            }
        }
        Err(names::none_free())
    })
}

fn end_of_lease(client: &Client, lease: Duration) -> Result<Timestamp> {
    let micros = u64::try_from(lease.as_micros()).unwrap_or(u64::MAX);
    Ok(client.now()?.latest().plus_micros(micros))
}

/// Returns the encoded catalog head for an incomplete copy whose lease expires at `until`.
fn incomplete(until: Timestamp) -> proto::Value {
    Head { dropped: Some(until), ..Head::default() }.encode().into()
}

/// Retries `work` after transient errors until the lease expires.
async fn persist<T, F>(client: &Client, until: Timestamp, work: impl Fn() -> F) -> Result<T>
where
    F: Future<Output = Result<T>>,
{
    loop {
        let error = match work().await {
            Err(error) if is_temporary(&error) => error,
            done => return done,
        };
        if client.now()?.latest() >= until {
            let message = format!("the copy was interrupted for too long: {}", error.message());
            return Err(Error::new(ErrorKind::Unavailable, message));
        }
        client.pause(PAUSE).await;
    }
}

fn is_temporary(error: &Error) -> bool {
    use ErrorKind::{Aborted, DeadlineExceeded, OutcomeUnknown, Unavailable};
    matches!(error.kind(), Aborted | DeadlineExceeded | OutcomeUnknown | Unavailable)
}

/// A copy in progress.
pub(super) struct Copy<'a> {
    pub client: &'a Client,
    /// The source database's prefix.
    pub source: Prefix,
    /// The copy's prefix.
    pub prefix: Prefix,
    pub lease: Duration,
}

impl Copy<'_> {
    /// Copies all rows except the catalog and the records of change streams. `until` is when the lease expires. Returns the
    /// expiry time after any extensions.
    async fn rows(
        &self,
        snapshot: &Snapshot,
        next_id: u32,
        mut until: Timestamp,
        on_progress: &(dyn Fn(CopyProgress) + Sync),
    ) -> Result<Timestamp> {
        let start = self.source.key(&prefix_end(&ROOT_PREFIX));
        let end = crate::capture::range(self.source).start;
        let mut next = Some(start);
        let mut bytes = 0;
        let mut writing = FuturesOrdered::new();
        let mut pace = Pace::new();
        loop {
            // Extend the lease only while no page is being written, because extending it rewrites
            // the catalog head, which page writes lock.
            if writing.is_empty() {
                until = self.extend(until).await?;
            }
            while pace.allows(writing.len())
                && (writing.is_empty() || !self.is_half_over(until)?)
                && let Some(start) = next.take()
            {
                pace.begin(self.client);
                let range = &KeyRange { start, end: end.clone() };
                let read = || pages::first(snapshot, range, PAGE_ROWS).err_into();
                let mut page = persist(self.client, until, read).await?;
                page.skip_retired();
                next = page.next;
                writing.push_back(self.write(self.moved(page.rows), until));
            }
            let Some(written) = writing.next().await else { return Ok(until) };
            bytes += written?;
            let percent = next.as_ref().map_or(100, |next| self.percent(next, next_id));
            on_progress(CopyProgress { bytes, percent });
            // Page writes hold locks, so pause only after all of them have finished.
            if let Some(next) = next.as_ref().filter(|_| writing.is_empty()) {
                pace.pause(self.client, next).await;
            }
        }
    }

    /// Returns the percentage of the tables and indexes that have been copied. `next` is the first
    /// key that has not been read yet. Table and index ids increase in key order.
    fn percent(&self, next: &Key, next_id: u32) -> u32 {
        let rest = next.get(self.source.as_bytes().len()..);
        let id =
            rest.and_then(|rest| rest.first_chunk::<4>()).map_or(0, |id| u32::from_be_bytes(*id));
        let percent = u64::from(id) * 100 / u64::from(next_id.max(1));
        u32::try_from(percent).unwrap_or(99).min(99)
    }

    /// Converts source rows to writes for the copy, by replacing each key's prefix.
    pub fn moved(&self, rows: Vec<Row>) -> Vec<Write> {
        let prefix = self.source.as_bytes().len();
        let moved =
            |row: Row| Write { key: self.prefix.key(&row.key[prefix..]), value: Some(row.value) };
        rows.into_iter().map(moved).collect()
    }

    /// Whether half of the lease has elapsed. `until` is when the lease expires.
    fn is_half_over(&self, until: Timestamp) -> Result<bool> {
        Ok(until.since(self.client.now()?.latest()) <= self.lease / 2)
    }

    /// Extends the lease if half of it has elapsed, and returns its expiry time.
    pub async fn extend(&self, until: Timestamp) -> Result<Timestamp> {
        if !self.is_half_over(until)? {
            return Ok(until);
        }
        let later = end_of_lease(self.client, self.lease)?;
        let value = Some(incomplete(later));
        self.write(vec![Write { key: head_key(self.prefix), value }], until).await?;
        Ok(later)
    }

    /// Writes rows in one transaction, before the lease expires. Returns their size.
    pub fn write(&self, rows: Vec<Write>, until: Timestamp) -> BoxFuture<'_, Result<u64>> {
        Box::pin(async move {
            if rows.is_empty() {
                return Ok(0);
            }
            let client = self.client;
            let rows = &rows;
            let head = &[head_key(self.prefix)];
            let write = |txn: ReadWrite| async move {
                let there = txn.get_many(head, LockMode::Shared).await?.remove(0);
                let there = there.map(|row| Head::decode(&row)).transpose()?;
                if !there.is_some_and(|head| head.name.is_empty() && head.dropped.is_some()) {
                    return Err(Error::schema("the copy was dropped"));
                }
                put_all(&txn, rows);
                txn.commit_before(until);
                Ok::<(), Error>(())
            };
            persist(client, until, || async move { client.run(write).await.map(drop) }).await?;
            let size = |row: &Write| row.key.len() + row.value.as_ref().map_or(0, |v| v.len());
            Ok(rows.iter().map(size).sum::<usize>() as u64)
        })
    }

    /// Writes the catalog and the name. Returns `false` if another database has the name.
    pub fn publish<'s>(
        &'s self,
        name: &'s str,
        catalog: &'s [Write],
        until: Timestamp,
    ) -> BoxFuture<'s, Result<bool>> {
        Box::pin(async move {
            let client = self.client;
            let prefix = self.prefix;
            let reserved = &incomplete(until);
            let publish = |txn: ReadWrite| async move {
                let keys = [name_key(name), head_key(prefix)];
                let found = txn.get_many(&keys, LockMode::Exclusive).await?;
                if let Some(there) = &found[0] {
                    // The name already belongs to this copy if an earlier attempt committed and its
                    // response was lost.
                    return Ok(Named::decode(there)?.prefix == prefix);
                }
                // An earlier attempt may have committed although its response was lost. The copy
                // may have been dropped since then, and another database may have taken its prefix
                // (D3).
                if found[1].as_ref() != Some(reserved) {
                    return Err(Error::schema("the copy was dropped"));
                }
                put_all(&txn, catalog);
                txn.put(name_key(name), Named::new(name, prefix).encode());
                txn.delete(leaving_key(prefix));
                txn.commit_before(until);
                Ok::<bool, Error>(true)
            };
            let attempt = || async move { client.run(publish).await.map(|(done, _)| done) };
            persist(client, until, attempt).await
        })
    }
}

fn put_all(txn: &ReadWrite, rows: &[Write]) {
    for Write { key, value } in rows {
        if let Some(value) = value {
            txn.put(key.clone(), value.clone());
        }
    }
}
