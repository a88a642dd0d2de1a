//! Fills an index that is being built. A large index with a range of its own is filled in [`sorted`]
//! order. Any other is filled page by page, with its rows locked (J3). A vector index first gets its
//! leaves (N7).

mod sorted;

use super::Job;
use super::balance::Balance;
use super::claim::Claim;
use super::pace::Pace;
use crate::catalog::{Catalog, Phase, Table, TableIndex};
use crate::error::{Error, ErrorKind, Result};
use crate::lease::Schema;
use crate::plants;
use crate::read::pages::{self, Page};
use crate::value::Row;
use crate::vectors::Clustered;
use crate::write::Writer;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesOrdered;
use proto::keys::key_after;
use proto::plant::has_fault;
use proto::request::LockMode;
use proto::{Key, KeyRange};
use std::sync::Arc;
use txn::client::ReadWrite;

pub(super) async fn run(schema: &Arc<Schema>, job: &Job, claim: &mut Claim) -> Result<()> {
    let table = &job.table;
    let id = job.element;
    let index = table.indexes().iter().position(|index| Some(index.definition().id) == id);
    let index = index.ok_or_else(|| Error::internal("the index to fill does not exist"))?;
    if has_fault(plants::PUBLIC_TOO_EARLY) {
        return Ok(());
    }
    if let Some(clustered) = Clustered::of(table, &table.indexes()[index]) {
        let balance = Balance { schema, index: clustered };
        Box::pin(balance.train()).await?;
        page_by_page(schema, table, index, claim).await?;
        return balance.pass().await.map(drop);
    }
    let sorted = sorted::Fill { schema, table, index };
    if sorted.is_worthwhile().await? {
        return Box::pin(sorted.run(claim)).await;
    }
    page_by_page(schema, table, index, claim).await
}

async fn page_by_page(
    schema: &Arc<Schema>,
    table: &Arc<Table>,
    index: usize,
    claim: &mut Claim,
) -> Result<()> {
    let mut next = Some(claim.next().unwrap_or_else(|| table.range().start));
    let mut filling = FuturesOrdered::new();
    let mut pace = Pace::new();
    loop {
        while pace.allows(filling.len())
            && let Some(from) = next.take()
        {
            pace.begin(schema.client());
            let page =
                pages::next(schema.client(), table.path(), &from, schema.fill_rows()).await?;
            next.clone_from(&page.next);
            filling.push_back(fill(schema, table, index, page));
        }
        let Some(filled) = filling.next().await else { return Ok(()) };
        let (rows, done) = filled?;
        claim.advance(rows, done).await?;
        // Page writes hold locks, so pause only after all of them have finished.
        if let Some(next) = next.as_ref().filter(|_| filling.is_empty()) {
            pace.pause(schema.client(), next).await;
        }
    }
}

/// Writes the index entries for a page of rows. Returns the number of rows, and where the next page
/// begins.
fn fill<'a>(
    schema: &'a Arc<Schema>,
    table: &'a Arc<Table>,
    index: usize,
    page: Page,
) -> BoxFuture<'a, Result<(usize, Option<Key>)>> {
    Box::pin(async move {
        let is_dense = page.is_dense;
        let write = |txn: ReadWrite, rows| async move {
            let pin = schema.enter().await?;
            let (table, index) = current(pin.catalog(), table, index)?;
            table.check_writable()?;
            let found = if has_fault(plants::FILL_UNLOCKED) {
                <[_]>::iter(rows).cloned().map(stored).collect()
            } else {
                read_again(&txn, rows, is_dense).await?
            };
            write_entries(&txn, pin.catalog(), table, index, found).await?;
            // `bind` limits the commit timestamp. Otherwise, an entry could be written after the
            // index is dropped, and would never be deleted (J6).
            pin.bind(&txn).await.map(|()| 0)
        };
        if !page.rows.is_empty() {
            super::page::commit(schema, &page.rows, write).await?;
        }
        Ok((page.rows.len(), page.next.clone()))
    })
}

/// Buffers the entries of rows that the transaction has read under locks (J3).
async fn write_entries(
    txn: &ReadWrite,
    catalog: &Catalog,
    table: &Arc<Table>,
    index: usize,
    found: Vec<(Key, proto::Value)>,
) -> Result<()> {
    let mut rows: Vec<(Key, Row)> = Vec::with_capacity(found.len());
    for (key, value) in found {
        let row = table.decode(&key, &value)?;
        rows.extend(row.map(|row| (key, row)));
    }
    let mut writer = Writer::new(txn, catalog);
    writer.fill(table, index, &rows)?;
    writer.finish().await
}

/// Rereads a page's rows under shared locks, because they may have been changed or deleted since
/// the first read (J3).
async fn read_again(
    txn: &ReadWrite,
    page: &[proto::keys::Row],
    is_dense: bool,
) -> Result<Vec<(Key, proto::Value)>> {
    if let (true, Some(first), Some(last)) = (is_dense, page.first(), page.last()) {
        // One lock and one scan cost less than a lock and a read for each row. The scan may also
        // return rows that were inserted since the page was read. That is harmless, because their
        // writers have already added the same entries (J2).
        let range = KeyRange { start: first.key.clone(), end: key_after(&last.key) };
        let rows = txn.scan_all(&range, LockMode::Shared).await?;
        return Ok(rows.into_iter().map(stored).collect());
    }
    let keys: Vec<Key> = page.iter().map(|row| row.key.clone()).collect();
    let found = txn.get_many(&keys, LockMode::Shared).await?;
    Ok(keys.into_iter().zip(found).filter_map(|(key, value)| Some((key, value?))).collect())
}

fn stored(row: proto::keys::Row) -> (Key, proto::Value) {
    (row.key, row.value)
}

/// Finds the index in the transaction's schema.
fn current<'c>(
    catalog: &'c Catalog,
    table: &Table,
    index: usize,
) -> Result<(&'c Arc<Table>, usize)> {
    let id = table.indexes()[index].definition().id;
    let is_filled = |index: &TableIndex| {
        index.definition().id == id && index.definition().phase == Phase::Building
    };
    let table = catalog.by_id(table.id());
    let found = table.and_then(|table| Some((table, table.indexes().iter().position(is_filled)?)));
    found.ok_or_else(|| {
        let message = "the index was dropped while it was being filled";
        Error::new(ErrorKind::TransactionState, message)
    })
}
