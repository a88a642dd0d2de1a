//! Support for individual databases: finds their keys in a universe and their catalogs in a backup.
//!
//! A single-database backup has no special format. It looks like a backup of a universe that
//! contains only that database, with the keys unchanged. The database name is appended to the
//! universe id, so the backup cannot be mistaken for a backup of the whole universe or of another
//! database. This matters when looking for a base or resuming interrupted work.

use crate::catalog::{Catalog, OTHER_DATABASES, PREFIX_BYTES};
use crate::chain::Chain;
use crate::error::{BackupError, Result};
use crate::manifest::About;
use crate::source;
use crate::time::text;
use proto::keys::{Row, key_after, prefix_end};
use proto::{Key, KeyRange, root_rows};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use truetime::Timestamp;
use txn::client::{Client, Snapshot, TimestampBound};

/// The name of the one database that has no prefix.
const MAIN: &str = "main";
/// The separator between the universe id and the database name in [`About::universe`].
const SEPARATOR: &str = ", database ";

impl About {
    /// Returns the database name in lower case, or `None` for a backup of a whole universe.
    pub fn database(&self) -> Option<&str> {
        self.universe.split_once(SEPARATOR).map(|(_, name)| name)
    }
}

impl Chain {
    /// Returns the rows of all catalogs in the backup, grouped by database prefix. A dropped
    /// database is included if it still has rows. Parts that hold only table rows are not read.
    ///
    /// If a file is missing or damaged, any catalog that may have rows in that file is omitted, and
    /// the first such error is returned alongside the result.
    pub fn catalogs(&self, catalog: &Catalog) -> (BTreeMap<Key, Vec<Row>>, Option<BackupError>) {
        let mut found = BTreeMap::new();
        let mut damage = None;
        if self.about().database().is_none_or(|name| name == MAIN) {
            match self.rows_in(&catalog.range).collect::<Result<Vec<Row>>>() {
                Ok(rows) => drop(found.insert(Key::new(), rows)),
                Err(error) => damage = Some(error),
            }
        }
        let mut next = Key::from_static(&[OTHER_DATABASES]);
        let mut lost = Vec::new();
        while let Err(error) = self.read_catalogs(catalog, &mut next, &mut found) {
            damage = damage.or(Some(error));
            let end = self.part_end(&next).cloned().unwrap_or_default();
            lost.push(KeyRange { start: next, end: end.clone() });
            if end.is_empty() {
                break;
            }
            next = end;
        }
        found.retain(|prefix, _| {
            let key = |rest: &Key| Key::from([&prefix[..], &rest[..]].concat());
            let start = key(&catalog.range.start);
            let end = key(&catalog.range.end);
            !lost.iter().any(|lost| lost.start < end && (lost.end.is_empty() || start < lost.end))
        });
        (found, damage)
    }

    /// Adds catalog rows to `found`, starting at the key `next`. After an error, `next` is the
    /// first unread key.
    fn read_catalogs(
        &self,
        catalog: &Catalog,
        next: &mut Key,
        found: &mut BTreeMap<Key, Vec<Row>>,
    ) -> Result<()> {
        let mut rows = self.rows_from(next);
        while let Some(record) = rows.next().transpose()? {
            let (prefix, rest) = record.key.split_at(record.key.len().min(PREFIX_BYTES));
            if catalog.range.contains(rest) {
                // The bytes are copied, because a slice would keep the whole part in memory.
                let key = Key::copy_from_slice(&record.key);
                *next = key_after(&key);
                let value = record.value.as_deref().unwrap_or_default().to_vec().into();
                let row = Row { key, value, written: record.written };
                found.entry(Key::copy_from_slice(prefix)).or_default().push(row);
                continue;
            }
            *next = prefix_end(prefix);
            if next.is_empty() {
                break;
            }
            rows.skip_to(next);
        }
        Ok(())
    }
}

/// Returns the value of [`About::universe`] for a single-database backup.
pub(crate) fn identity(universe: &str, name: &str) -> String {
    format!("{universe}{SEPARATOR}{}", name.to_lowercase())
}

/// The row in the root group that registers a database. A backup reads only its key prefix.
#[derive(Deserialize)]
struct Named {
    prefix: String,
}

/// A catalog's head row. A backup reads only the timestamp at which the database was dropped.
#[derive(Deserialize)]
struct Head {
    dropped: Option<Timestamp>,
}

/// Returns the key range of the database that was called `name` at timestamp `at`. If `name` is
/// `None`, returns the entire key space.
pub(crate) async fn keys(client: &Client, name: Option<&str>, at: Timestamp) -> Result<KeyRange> {
    let Some(name) = name else { return Ok(KeyRange::all()) };
    if name.eq_ignore_ascii_case(MAIN) {
        return Ok(KeyRange { start: Key::new(), end: Key::from_static(&[OTHER_DATABASES]) });
    }
    let unknown = || {
        let hint = "SHOW DATABASES lists the databases";
        BackupError::Catalog(format!("database `{name}` does not exist at {}; {hint}", text(at)))
    };
    let snapshot = client.snapshot(TimestampBound::ReadTimestamp(at));
    let snapshot = &snapshot.map_err(|error| source::explain(error, false))?;
    let key = root_rows::key(root_rows::DATABASE, name.to_lowercase().as_bytes());
    let named = record::<Named>(client, snapshot, &key).await?.ok_or_else(unknown)?;
    let prefix = hex::decode(&named.prefix).ok().filter(|prefix| prefix.len() == PREFIX_BYTES);
    let prefix = prefix.ok_or_else(|| damaged(format!("invalid prefix `{}`", named.prefix)))?;
    // A dropped database keeps its name for a while, so check that it was not dropped by `at`.
    let head = record::<Head>(client, snapshot, &head_key(&prefix)).await?.ok_or_else(unknown)?;
    if head.dropped.is_some_and(|dropped| dropped <= at) {
        return Err(unknown());
    }
    Ok(KeyRange::prefix(&prefix))
}

fn head_key(prefix: &[u8]) -> Key {
    Key::from([prefix, &root_rows::key(root_rows::NEXT_TABLE, b"")[..]].concat())
}

/// Returns whether any of `prefixes` belongs to a database that has not been dropped.
pub(crate) async fn any_in_use(client: &Client, prefixes: &[Key]) -> Result<bool> {
    let snapshot = source::now(client)?;
    for prefix in prefixes {
        let head = record::<Head>(client, &snapshot, &head_key(prefix)).await?;
        if head.is_some_and(|head| head.dropped.is_none()) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Reads a row that holds a JSON record.
async fn record<T: DeserializeOwned>(
    client: &Client,
    snapshot: &Snapshot,
    key: &Key,
) -> Result<Option<T>> {
    let read =
        || async move { snapshot.get(key).await.map_err(|error| source::explain(error, false)) };
    let row = source::retry(client, read).await?;
    row.map(|row| serde_json::from_slice::<T>(&row).map_err(damaged)).transpose()
}

fn damaged(message: impl std::fmt::Display) -> BackupError {
    BackupError::Catalog(format!("the row of a database is damaged: {message}"))
}
