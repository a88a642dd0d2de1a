//! Compares an index with its table at one timestamp (W2).

use crate::Result;
use crate::catalog::{Table, TableIndex};
use crate::read::pages;
use crate::value::Row;
use futures::future::BoxFuture;
use proto::Key;
use txn::client::Snapshot;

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
    Box::pin(async move {
        let mut verified = Verified::default();
        let mut next = Some(table.range().start);
        while let Some(from) = next.take() {
            let page = pages::at(snapshot, table.path(), &from, PAGE_ROWS).await?;
            rows(snapshot, table, index, &page.rows, &mut verified).await?;
            tell(verified.rows);
            next = page.next;
        }
        let mut next = Some(index.path().range().start);
        while let Some(from) = next.take() {
            let page = pages::at(snapshot, index.path(), &from, PAGE_ROWS).await?;
            entries(snapshot, table, index, &page.rows, &mut verified).await?;
            tell(verified.rows + verified.entries);
            next = page.next;
        }
        Ok(verified)
    })
}

/// Checks that each row has a matching entry.
async fn rows(
    snapshot: &Snapshot,
    table: &Table,
    index: &TableIndex,
    stored: &[proto::keys::Row],
    verified: &mut Verified,
) -> Result<()> {
    let (mut keys, mut expected): (Vec<Key>, Vec<(Row, proto::Value)>) = (Vec::new(), Vec::new());
    for row in stored {
        let Some(values) = table.decode(&row.key, &row.value)? else { continue };
        verified.rows += 1;
        if let Some((key, value)) = index.try_entry(table.columns(), &values)? {
            keys.push(key);
            expected.push((table.key_values(&values), value));
        }
    }
    let found = if keys.is_empty() { Vec::new() } else { snapshot.get_many(&keys).await? };
    for ((row, value), found) in expected.into_iter().zip(found) {
        let problem = match found {
            Some(found) if found == value => continue,
            Some(_) => "has an entry with other values",
            None => "has no entry",
        };
        verified.tell(|| format!("row {} {problem}", table.key_text(&row)));
    }
    Ok(())
}

/// Checks that each entry has a matching row.
async fn entries(
    snapshot: &Snapshot,
    table: &Table,
    index: &TableIndex,
    stored: &[proto::keys::Row],
    verified: &mut Verified,
) -> Result<()> {
    let (mut keys, mut from): (Vec<Key>, Vec<(&Key, Row)>) = (Vec::new(), Vec::new());
    for entry in stored {
        let decoded = index.path().decode(table.columns(), &entry.key, &entry.value)?;
        let Some(values) = decoded else { continue };
        verified.entries += 1;
        keys.push(table.try_encode_key(&values)?);
        from.push((&entry.key, values));
    }
    let found = if keys.is_empty() { Vec::new() } else { snapshot.get_many(&keys).await? };
    for (((entry, values), key), found) in from.into_iter().zip(&keys).zip(found) {
        let row = found.map(|value| table.decode(key, &value)).transpose()?.flatten();
        let computed = row.as_ref().map(|row| index.try_entry(table.columns(), row)).transpose()?;
        let problem = match computed.flatten() {
            Some((computed, _)) if computed == *entry => continue,
            _ if row.is_none() => "does not exist",
            _ => "has other values",
        };
        verified.tell(|| {
            let entry = index.values(&values);
            let row = table.key_values(&values);
            let entry = table.key_text(&entry);
            let row = table.key_text(&row);
            format!("entry {entry} names row {row}, which {problem}")
        });
    }
    Ok(())
}
