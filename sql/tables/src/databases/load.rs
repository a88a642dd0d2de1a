//! Restores one database from a backup into a universe that may contain other databases.
//!
//! This is a [copy](super::copy) whose rows come from the caller instead of a snapshot. As with any
//! copy, the database gets a new prefix and becomes visible only once it is complete. If the
//! restore is interrupted, a worker deletes the rows.

use super::copy::{Copy, reserve};
use super::{Databases, MAIN, check_name, exists};
use crate::Result;
use crate::catalog::store::{Head, Stored, head_key};
use crate::catalog::{Catalog, transfer};
use crate::encoding::Prefix;
use crate::jobs::pace::Pace;
use futures::future::try_join_all;
use proto::KeyRange;
use proto::keys::{Row, prefix_end};
use proto::layout::ROOT_PREFIX;
use proto::level::OLDEST;
use std::iter::Peekable;
use std::sync::Arc;
use truetime::Timestamp;

/// The per-transaction limits on rows and bytes. A single row may exceed the byte limit.
const PAGE_ROWS: usize = 1_000;
const PAGE_BYTES: usize = 1 << 20;

/// A database in a backup.
#[derive(Clone, Debug)]
pub struct SavedDatabase {
    /// The database's key prefix in the backup.
    pub prefix: Prefix,
    /// The database's catalog rows.
    pub catalog: Vec<Row>,
    /// The backup timestamp.
    pub at: Timestamp,
    /// The settings of the backup, with keys as they were there.
    pub settings: super::StoredSettings,
}

impl SavedDatabase {
    /// Returns the database name, or `None` if it was dropped or was an incomplete copy.
    ///
    /// # Errors
    /// `Internal` if the catalog head is damaged, or was written by a newer program.
    pub fn name(&self) -> Result<Option<String>> {
        if self.prefix == Prefix::MAIN {
            return Ok(Some(MAIN.to_owned()));
        }
        let key = head_key(self.prefix);
        let Some(row) = self.catalog.iter().find(|row| row.key == key) else { return Ok(None) };
        let head = Head::decode(&row.value)?;
        Ok((!transfer::is_dropped(&head, self.at)).then_some(head.name))
    }

    /// Returns the database's tables at the time of the backup.
    ///
    /// # Errors
    /// `Internal` if the catalog is damaged, or was written by a newer program.
    pub fn tables(&self) -> Result<Arc<Catalog>> {
        let stored = Stored::decode(self.prefix, &self.catalog)?;
        Ok(stored.timeline(self.prefix, &self.catalog)?.at(self.at).clone())
    }

    /// Returns the key range in the backup that holds the database's rows, index entries and
    /// sequence counters.
    pub fn range(&self) -> KeyRange {
        KeyRange { start: self.prefix.key(&prefix_end(&ROOT_PREFIX)), end: self.prefix.range().end }
    }
}

impl Databases {
    /// Restores the database `saved` from a backup under the name `name`. `rows` yields the
    /// backup's rows in [`SavedDatabase::range`]. `on_progress` receives the number of rows written so
    /// far.
    ///
    /// # Errors
    /// The name is invalid or taken, the catalog cannot be decoded, `rows` returned an error, or a
    /// write failed.
    pub async fn restore(
        &self,
        saved: &SavedDatabase,
        rows: impl Iterator<Item = Result<Row>>,
        name: &str,
        on_progress: &(dyn Fn(u64) + Sync),
    ) -> Result<()> {
        self.check_free(name).await?;
        self.client.await_backup_time(saved.at).await?;
        let mut stored = Stored::decode(saved.prefix, &saved.catalog)?.with_objects_at(saved.at);
        stored.objects = stored.objects.with_gap(saved.at, self.client.now()?.latest());
        self.raise(level(&stored)).await?;
        let client = &self.client;
        let lease = self.copy_lease;
        let (prefix, until) = reserve(client, self.prefixes, lease).await?;
        let copy = Copy { client, source: saved.prefix, prefix, lease };
        // The rows must not begin in zones that their placement excludes.
        saved.settings.of_database(saved.prefix, prefix).apply(client).await?;
        let until = write_rows(&copy, rows, until, on_progress).await?;
        let catalog = transfer::restored(&stored, saved.at, prefix, name);
        if copy.publish(name, &catalog, until).await? { Ok(()) } else { Err(exists(name)) }
    }

    /// Rejects a name that is invalid or taken.
    async fn check_free(&self, name: &str) -> Result<()> {
        check_name(name)?;
        let taken = || exists(name).with_hint("restore it under another name");
        if name.eq_ignore_ascii_case(MAIN) {
            return Err(taken());
        }
        if self.make_room_for(name).await? { Ok(()) } else { Err(taken()) }
    }
}

/// Returns the level that a universe needs to store this catalog under a prefix (E2).
fn level(stored: &Stored) -> u32 {
    let records = stored.records.values().map(|record| record.needs.read.max(record.needs.write));
    let objects = stored.objects.iter().map(|object| object.needs.read);
    let options = stored.head.needs.map(|needs| needs.read);
    records.chain(objects).chain(options).fold(OLDEST, u32::max)
}

/// Writes all rows under the copy's prefix. `until` is when the lease expires. Returns the new
/// expiry time.
async fn write_rows(
    copy: &Copy<'_>,
    rows: impl Iterator<Item = Result<Row>>,
    mut until: Timestamp,
    on_progress: &(dyn Fn(u64) + Sync),
) -> Result<Timestamp> {
    let mut rows = rows.fuse().peekable();
    let mut pace = Pace::new();
    let mut written = 0;
    loop {
        until = copy.extend(until).await?;
        let mut writing = Vec::new();
        let mut last = None;
        while writing.is_empty() || pace.allows(writing.len()) {
            let page = copy.moved(next_page(&mut rows)?);
            let Some(write) = page.last() else { break };
            last = Some(write.key.clone());
            written += page.len() as u64;
            pace.begin(copy.client);
            writing.push(copy.write(page, until));
        }
        let Some(last) = last else { return Ok(until) };
        try_join_all(writing).await?;
        on_progress(written);
        pace.pause(copy.client, &last).await;
    }
}

/// Returns the rows for the next transaction. The result is empty when no rows are left.
fn next_page(rows: &mut Peekable<impl Iterator<Item = Result<Row>>>) -> Result<Vec<Row>> {
    let size = |row: &Result<Row>| row.as_ref().map_or(0, |row| row.key.len() + row.value.len());
    let mut page = Vec::new();
    let mut bytes = 0_usize;
    while page.len() < PAGE_ROWS {
        let fits = |row: &Result<Row>| bytes == 0 || bytes + size(row) <= PAGE_BYTES;
        let Some(row) = rows.next_if(fits) else { break };
        bytes += size(&row);
        page.push(row?);
    }
    Ok(page)
}
