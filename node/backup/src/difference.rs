//! Finds the changes made to a universe since an earlier backup, called the base.
//!
//! If the universe still has every row version since the base's timestamp, only the writes and
//! deletions since then are read. Otherwise all rows are read and compared with the base:
//!
//! | in the base | in the universe | written to the backup |
//! |---|---|---|
//! | a row | the same row, from the same commit | nothing |
//! | a row or none | a row from another commit | the row |
//! | a row | none | a deletion |
//!
//! A base can therefore be of any age. Rows are also compared if the universe was rolled back to
//! old copies of its folders, because it may then lack changes that the base contains.

use crate::chain::{Chain, Rows};
use crate::error::Result;
use crate::part::Record;
use crate::source;
use proto::keys::{Row, Version};
use proto::{Key, KeyRange, Page};
use std::iter::Peekable;
use truetime::Timestamp;
use txn::client::{Client, Snapshot};

/// The changes that a single read found at the start of a key range.
pub(crate) struct Changes {
    pub records: Vec<Record>,
    /// The number of rows that were read to find the changes.
    pub read: u64,
    /// The key to resume from, or `None` at the end of the range.
    pub resume: Option<Key>,
}

impl Changes {
    /// Omits the rows after a marker, and resumes after its table (Z13). `read` was the range to read.
    pub fn skip_retired(&mut self, read: &KeyRange) {
        let mut from = read.start.clone();
        self.records.retain(|record| {
            let is_kept = record.key >= from;
            if let Some(range) =
                proto::retired::range_of(&record.key).filter(|_| record.value.is_some())
            {
                from = range.end;
            }
            is_kept
        });
        self.resume = self.resume.take().map(|resume| resume.max(from));
    }
}

impl From<Page> for Changes {
    fn from(page: Page) -> Changes {
        let read = page.rows.len() as u64;
        Changes { records: page.rows.into_iter().map(record).collect(), read, resume: page.resume }
    }
}

fn record(row: Row) -> Record {
    Record { key: row.key, value: Some(row.value), written: row.written }
}

fn version(version: Version) -> Record {
    Record { key: version.key, value: version.value, written: version.at }
}

/// Reads every version after `since` at the start of a range. `None` if some may be gone (Y10).
pub(crate) async fn history(
    client: &Client,
    snapshot: &Snapshot,
    range: &KeyRange,
    since: Timestamp,
) -> Result<Option<Changes>> {
    let found = source::changes(client, snapshot, range, since, true).await?;
    Ok(found.map(|(versions, resume)| {
        let records: Vec<Record> = versions.into_iter().map(version).collect();
        Changes { read: records.len() as u64, records, resume }
    }))
}

/// Finds the changes since a base; see the [module documentation](self).
pub(crate) struct Difference<'a> {
    base: &'a Chain,
    /// Whether the universe contains every change that the base contains. If not, rows are
    /// compared.
    remembers: bool,
    /// The base rows that remain to be compared. `None` until the first comparison.
    rest: Option<BaseRows<'a>>,
}

impl<'a> Difference<'a> {
    /// Creates a search for the changes since `base`. `remembers` says whether the universe
    /// contains every change that the base contains.
    pub fn to(base: &'a Chain, remembers: bool) -> Difference<'a> {
        Difference { base, remembers, rest: None }
    }

    /// Returns the changes at the start of `range`, and the key to resume from. Successive calls
    /// must request ranges in key order.
    ///
    /// # Errors
    /// The read fails, or one of the base's files is missing or damaged.
    pub async fn read(
        &mut self,
        client: &Client,
        snapshot: &Snapshot,
        range: &KeyRange,
    ) -> Result<Changes> {
        // Limit the read to the keys covered by one of the base's part files. Over a wider range,
        // the search for changes could take a long time, and a comparison could return too many
        // deletions at once.
        let far = self.base.part_end(&range.start);
        let near = far.filter(|far| range.end.is_empty() || **far < range.end).cloned();
        let end = near.as_ref().unwrap_or(&range.end).clone();
        let part = KeyRange { start: range.start.clone(), end };
        if self.remembers && self.rest.is_none() {
            let since = self.base.about().timestamp;
            if let Some((changed, rest)) =
                source::changes(client, snapshot, &part, since, false).await?
                && let Some(changed) = source::without_fleeting(client, changed, since).await?
            {
                let records: Vec<Record> = changed.into_iter().map(version).collect();
                return Ok(Changes { read: records.len() as u64, records, resume: rest.or(near) });
            }
        }
        let Page { rows, resume } = source::page(client, snapshot, &part).await?;
        let read = rows.len() as u64;
        let rest = self.rest.get_or_insert_with(|| BaseRows::of(self.base, &range.start));
        // Pass the base's rows of a retired table.
        while rest.next_if(|key| *key < range.start)?.is_some() {}
        let records = rest.compare(&rows, resume.as_ref().unwrap_or(&part.end))?;
        Ok(Changes { records, read, resume: resume.or(near) })
    }
}

/// The rows of a base that have not been compared yet.
struct BaseRows<'a>(Peekable<Rows<'a>>);

impl<'a> BaseRows<'a> {
    fn of(base: &'a Chain, from: &Key) -> BaseRows<'a> {
        BaseRows(base.rows_from(from).peekable())
    }

    /// Compares the universe's rows up to `end` with the base, and returns the changes.
    fn compare(&mut self, rows: &proto::Rows, end: &Key) -> Result<Vec<Record>> {
        let mut changes = Vec::new();
        for row in rows.iter() {
            while let Some(before) = self.next_if(|key| key[..] < *row.key)? {
                changes.push(deletion(&before.key));
            }
            let in_base = self.next_if(|key| key[..] == *row.key)?;
            if in_base.is_none_or(|before| before.written != row.written) {
                changes.push(record(row.to_row()));
            }
        }
        while let Some(before) = self.next_if(|key| end.is_empty() || key < end)? {
            changes.push(deletion(&before.key));
        }
        Ok(changes)
    }

    /// Returns the next base row if `predicate` accepts its key.
    fn next_if(&mut self, predicate: impl Fn(&Key) -> bool) -> Result<Option<Record>> {
        let is_wanted = |row: &Result<Record>| row.as_ref().map_or(true, |row| predicate(&row.key));
        self.0.next_if(is_wanted).transpose()
    }
}

/// Returns a deletion record. The key is copied, because a slice would keep the whole part in
/// memory.
fn deletion(key: &Key) -> Record {
    Record { key: Key::copy_from_slice(key), value: None, written: Timestamp::MIN }
}
