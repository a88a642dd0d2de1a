//! Compares an index with its table at one timestamp (W2).

mod vectors;

use crate::Result;
use crate::catalog::{Table, TableIndex};
use crate::read::pages;
use crate::value::Row;
use crate::vectors::Clustered;
use futures::future::BoxFuture;
use proto::Key;
use txn::client::{Client, ReadWrite, Snapshot, TimestampBound};

const PAGE_ROWS: u32 = 1_024;
/// Maximum number of differences that `Verified` describes.
const TOLD_MAX: usize = 10;

/// The result of a comparison.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verified {
    /// The number of rows in the table.
    pub rows: u64,
    /// The number of entries in the index.
    pub entries: u64,
    /// The number of differences.
    pub differences: u64,
    /// Descriptions of the first few differences.
    pub told: Vec<String>,
}

impl Verified {
    fn tell(&mut self, text: impl FnOnce() -> String) {
        self.differences += 1;
        if self.told.len() < TOLD_MAX {
            self.told.push(text());
        }
    }
}

/// Checks that each row in a table has an index entry, and that each entry has a row. After each
/// page, `tell` receives the number of rows and entries read so far.
///
/// # Errors
/// A read failed, or a row is damaged (`Internal`).
pub fn verify<'a>(
    snapshot: &'a Snapshot,
    table: &'a Table,
    index: &'a TableIndex,
    tell: &'a (dyn Fn(u64) + Sync),
) -> BoxFuture<'a, Result<Verified>> {
    compare(snapshot, table, index, None, tell)
}

/// Like [`verify`], and also corrects each difference (Y8). Nobody else may write the table.
///
/// # Errors
/// A read or a write has failed.
pub async fn rebuild(client: &Client, table: &Table, index: &TableIndex) -> Result<Verified> {
    let snapshot = client.snapshot(TimestampBound::Strong)?;
    let compared = compare(&snapshot, table, index, Some(client), &|_| ());
    client.pinned_while(snapshot.timestamp(), compared).await?
}

/// Stores or deletes entries, if there is a `writer`.
async fn correct(writer: Option<&Client>, entries: &[(Key, Option<proto::Value>)]) -> Result<()> {
    let Some(client) = writer.filter(|_| !entries.is_empty()) else { return Ok(()) };
    let write = |txn: ReadWrite| async move {
        for (key, value) in entries.iter().cloned() {
            match value {
                Some(value) => txn.put(key, value),
                None => txn.delete(key),
            }
        }
        Ok::<_, crate::Error>(())
    };
    client.run(write).await.map(drop)
}

fn compare<'a>(
    snapshot: &'a Snapshot,
    table: &'a Table,
    index: &'a TableIndex,
    writer: Option<&'a Client>,
    tell: &'a (dyn Fn(u64) + Sync),
) -> BoxFuture<'a, Result<Verified>> {
    Box::pin(async move {
        if let Some(index) = Clustered::of(table, index) {
            let verified = vectors::compare(snapshot, index, tell).await?;
            if let Some(client) = writer.filter(|_| verified.differences > 0) {
                vectors::rewrite(client, snapshot, index).await?;
            }
            return Ok(verified);
        }
        let mut verified = Verified::default();
        let mut found = 0;
        let mut next = Some(table.range().start);
        while let Some(from) = next.take() {
            let page = pages::at(snapshot, table.path(), &from, PAGE_ROWS).await?;
            found += rows(snapshot, table, index, &page.rows, &mut verified, writer).await?;
            tell(verified.rows);
            next = page.next;
        }
        // A search index has many entries for a row. Reading the row for each would be quadratic.
        if !index.lists().is_empty() && count(snapshot, index).await? == found {
            return Ok(Verified { entries: found, ..verified });
        }
        // A corrected entry of a `UNIQUE` index has the key of the wrong one, and must stay.
        let corrected = writer.map(|client| client.snapshot(TimestampBound::Strong)).transpose()?;
        let snapshot = corrected.as_ref().unwrap_or(snapshot);
        let mut next = Some(index.path().range().start);
        while let Some(from) = next.take() {
            let page = pages::at(snapshot, index.path(), &from, PAGE_ROWS).await?;
            entries(snapshot, table, index, &page.rows, &mut verified, writer).await?;
            tell(verified.rows + verified.entries);
            next = page.next;
        }
        Ok(verified)
    })
}

async fn count(snapshot: &Snapshot, index: &TableIndex) -> Result<u64> {
    let (mut count, mut next) = (0, Some(index.path().range().start));
    while let Some(from) = next.take() {
        let page = pages::at(snapshot, index.path(), &from, PAGE_ROWS).await?;
        (count, next) = (count + page.rows.len() as u64, page.next);
    }
    Ok(count)
}

/// Checks that each row has its entries. Returns the number of those that match.
async fn rows(
    snapshot: &Snapshot,
    table: &Table,
    index: &TableIndex,
    stored: &[proto::keys::Row],
    verified: &mut Verified,
    writer: Option<&Client>,
) -> Result<u64> {
    let (mut keys, mut expected): (Vec<Key>, Vec<(Row, proto::Value)>) = (Vec::new(), Vec::new());
    for row in stored {
        let Some(values) = table.decode(&row.key, &row.value)? else { continue };
        verified.rows += 1;
        for (key, value) in index.entries(table.columns(), &values)? {
            keys.push(key);
            expected.push((table.key_values(&values), value));
        }
    }
    let mut found = Vec::new();
    for keys in keys.chunks(PAGE_ROWS as usize) {
        found.extend(snapshot.get_many(keys).await?);
    }
    let before = verified.differences;
    let mut missing = Vec::new();
    for (((row, value), found), key) in expected.into_iter().zip(found).zip(&keys) {
        let problem = match found {
            Some(found) if found == value => continue,
            Some(_) => "has an entry with other values",
            None => "has no entry",
        };
        verified.tell(|| format!("row {} {problem}", table.key_text(&row)));
        missing.push((key.clone(), Some(value)));
    }
    correct(writer, &missing).await?;
    Ok(keys.len() as u64 - (verified.differences - before))
}

/// Checks that each entry has a matching row.
async fn entries(
    snapshot: &Snapshot,
    table: &Table,
    index: &TableIndex,
    stored: &[proto::keys::Row],
    verified: &mut Verified,
    writer: Option<&Client>,
) -> Result<()> {
    let (mut keys, mut from): (Vec<Key>, Vec<(&Key, Row)>) = (Vec::new(), Vec::new());
    for entry in stored {
        let decoded = index.path().decode(table.columns(), &entry.key, &entry.value)?;
        let Some(values) = decoded else { continue };
        verified.entries += 1;
        keys.push(table.encode_key(&values)?);
        from.push((&entry.key, values));
    }
    let found = if keys.is_empty() { Vec::new() } else { snapshot.get_many(&keys).await? };
    let mut stray = Vec::new();
    for (((entry, values), key), found) in from.into_iter().zip(&keys).zip(found) {
        let row = found.map(|value| table.decode(key, &value)).transpose()?.flatten();
        let computed = row.as_ref().map(|row| index.entries(table.columns(), row)).transpose()?;
        let problem = match computed {
            Some(computed) if computed.iter().any(|(key, _)| key == entry) => continue,
            _ if row.is_none() => "does not exist",
            _ => "has other values",
        };
        stray.push((entry.clone(), None));
        verified.tell(|| {
            let entry = index.values(&values);
            let row = table.key_values(&values);
            let entry = table.key_text(&entry);
            let row = table.key_text(&row);
            format!("entry {entry} names row {row}, which {problem}")
        });
    }
    correct(writer, &stray).await
}
