//! Computes the values of a new column for existing rows.

use super::Job;
use super::claim::Claim;
use super::pace::Pace;
use crate::catalog::{Catalog, Table};
use crate::error::{Error, ErrorKind, Result};
use crate::lease::Schema;
use crate::read::pages;
use crate::value::Row;
use crate::write::Writer;
use futures::future::BoxFuture;
use proto::Key;
use proto::request::LockMode;
use std::sync::Arc;
use txn::client::ReadWrite;

pub(super) async fn run(schema: &Arc<Schema>, job: &Job, claim: &mut Claim) -> Result<()> {
    let table = &job.table;
    let mut next = Some(claim.next().unwrap_or_else(|| table.range().start));
    let mut pace = Pace::new();
    while let Some(from) = next.take() {
        pace.begin(schema.client());
        let page = pages::next(schema.client(), table.path(), &from, schema.fill_rows()).await?;
        let keys: Vec<Key> = page.rows.into_iter().map(|row| row.key).collect();
        if !keys.is_empty() {
            compute(schema, job, &keys).await?;
        }
        next.clone_from(&page.next);
        claim.advance(keys.len(), page.next).await?;
        if let Some(next) = &next {
            pace.pause(schema.client(), next).await;
        }
    }
    Ok(())
}

/// Rewrites the rows with these keys, filling in the column's value (J3).
fn compute<'a>(
    schema: &'a Arc<Schema>,
    job: &'a Job,
    keys: &'a [Key],
) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let write = |txn: ReadWrite, keys: &'a [Key]| async move {
            let pin = schema.enter().await?;
            let (table, column) = current(pin.catalog(), job)?;
            let found = txn.get_many(keys, LockMode::Exclusive).await?;
            let mut rows: Vec<Row> = Vec::new();
            for (key, value) in keys.iter().zip(found) {
                // The row may have been deleted since the job read its key.
                rows.extend(value.map(|value| table.decode(key, &value)).transpose()?.flatten());
            }
            let mut writer = Writer::new(&txn, pin.catalog()).with(schema);
            writer.compute(table, column, rows).await?;
            writer.finish().await?;
            pin.bind(&txn).await.map(|()| 0)
        };
        super::page::commit(schema, keys, write).await.map(drop)
    })
}

/// Finds the column in the transaction's schema.
fn current<'c>(catalog: &'c Catalog, job: &Job) -> Result<(&'c Arc<Table>, usize)> {
    let table = catalog.by_id(job.table.id());
    let found = table.and_then(|table| {
        let mut columns = table.columns().iter();
        let index = columns.position(|c| Some(c.id) == job.element && c.filling);
        Some((table, index?))
    });
    found.ok_or_else(|| {
        let message = "the column was dropped while its values were being computed";
        Error::new(ErrorKind::TransactionState, message)
    })
}
