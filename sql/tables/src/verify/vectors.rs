//! Compares a vector index with its table (N1): an indexed row has one locator, and one entry in the
//! locator's leaf. That leaf exists.

use super::{PAGE_ROWS, Verified, correct};
use crate::Result;
use crate::catalog::vectors::{Leaf, Leaves};
use crate::read::pages;
use crate::vectors::{Clustered, Indexed, Section, flag_value, number_value};
use proto::keys::Row;
use proto::{Key, KeyRange};
use txn::client::{Client, Snapshot};

pub(super) async fn compare(
    snapshot: &Snapshot,
    index: Clustered<'_>,
    tell: &(dyn Fn(u64) + Sync),
) -> Result<Verified> {
    let (mut verified, leaves) = (Verified::default(), index.stored_leaves(snapshot).await?);
    if leaves.open().next().is_none() {
        verified.tell(|| "no leaf is open".into());
    }
    let (mut matched, mut next) = (0, Some(index.table.range().start));
    while let Some(from) = next {
        let page = pages::at(snapshot, index.table.path(), &from, PAGE_ROWS).await?;
        verified.rows += page.rows.len() as u64;
        matched +=
            rows(snapshot, index, &leaves, indexed(index, page.rows)?, &mut verified).await?;
        tell(verified.rows);
        next = page.next;
    }
    // Each matched row accounts for one locator and one entry, so the numbers show any other.
    let unmatched = verified.differences;
    verified.entries = count(snapshot, index.section(Section::Entry)).await?;
    let locators = count(snapshot, index.section(Section::Locator)).await?;
    for (count, what) in [(verified.entries, "entries"), (locators, "locators")] {
        if count != matched && unmatched == 0 {
            verified.tell(|| format!("the index has {count} {what} for {matched} rows"));
        }
    }
    Ok(verified)
}

fn indexed(index: Clustered<'_>, stored: Vec<Row>) -> Result<Vec<(Key, Indexed)>> {
    let mut all = Vec::new();
    for Row { key, value, .. } in stored {
        let row = index.table.decode(&key, &value)?;
        let indexed = row.map(|row| index.indexed(&row)).transpose()?.flatten();
        all.extend(indexed.map(|indexed| (key, indexed)));
    }
    Ok(all)
}

/// Returns the number of rows whose locator and entry are right.
async fn rows(
    snapshot: &Snapshot,
    index: Clustered<'_>,
    leaves: &Leaves,
    rows: Vec<(Key, Indexed)>,
    verified: &mut Verified,
) -> Result<u64> {
    let locators = rows.iter().map(|(row, _)| index.locator(row)).collect::<Result<Vec<Key>>>()?;
    let locators = snapshot.get_many(&locators).await?;
    let places =
        Vec::from_iter(locators.iter().map(|locator| index.number(locator.as_ref()?).ok()));
    let entry = |((row, _), leaf): (&(Key, _), &Option<u64>)| {
        index.key(Section::Entry, leaf.unwrap_or(Leaf::FIRST), row)
    };
    let entries = rows.iter().zip(&places).map(entry).collect::<Result<Vec<Key>>>()?;
    let entries = snapshot.get_many(&entries).await?;
    let mut matched = 0;
    for (((row, indexed), leaf), entry) in rows.into_iter().zip(places).zip(entries) {
        let problem = match (leaf, entry) {
            (None, _) => "has no locator",
            (Some(leaf), _) if leaves.get(leaf).is_none() => "lies in a leaf that does not exist",
            (_, None) => "has no entry in the leaf of its locator",
            (_, Some(entry)) if entry != indexed.entry => "has an entry with other values",
            _ => {
                matched += 1;
                continue;
            }
        };
        let key = index.table.layout().decode(&row).unwrap_or_default();
        verified.tell(|| format!("row {} {problem}", index.table.key_text(&key)));
    }
    Ok(matched)
}

async fn count(snapshot: &Snapshot, mut range: KeyRange) -> Result<u64> {
    let mut count = 0;
    loop {
        let page = pages::first(snapshot, &range, PAGE_ROWS).await?;
        count += page.rows.len() as u64;
        let Some(next) = page.next else { return Ok(count) };
        range.start = next;
    }
}

/// Puts all rows into the first leaf, which the job then splits (Y8).
pub(super) async fn rewrite(
    client: &Client,
    snapshot: &Snapshot,
    index: Clustered<'_>,
) -> Result<()> {
    let mut next = Some(index.path().range().start);
    while let Some(from) = next {
        let page = pages::at(snapshot, index.path(), &from, PAGE_ROWS).await?;
        correct(Some(client), &Vec::from_iter(page.rows.into_iter().map(|row| (row.key, None))))
            .await?;
        next = page.next;
    }
    next = Some(index.table.range().start);
    while let Some(from) = next {
        let page = pages::at(snapshot, index.table.path(), &from, PAGE_ROWS).await?;
        let mut writes = Vec::new();
        for (row, Indexed { entry, .. }) in indexed(index, page.rows)? {
            if writes.is_empty() {
                writes
                    .push((index.key(Section::Note, Leaf::FIRST, &row)?, Some(flag_value(false)?)));
            }
            writes.push((index.key(Section::Entry, Leaf::FIRST, &row)?, Some(entry)));
            writes.push((index.locator(&row)?, Some(number_value(Leaf::FIRST)?)));
        }
        correct(Some(client), &writes).await?;
        next = page.next;
    }
    Ok(())
}
