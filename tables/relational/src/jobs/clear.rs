//! Deletes the rows of a dropped table, or the entries of a dropped index.
//!
//! Every commit that can write to the table or index has a timestamp earlier than the drop. This
//! job reads at later timestamps, so it finds all rows, and no row can appear later (J7).

use super::Job;
use super::claim::Claim;
use crate::catalog::Path;
use crate::error::{Error, Result};
use crate::lease::Schema;
use crate::read::pages;
use futures::future::BoxFuture;
use proto::Key;
use std::sync::Arc;

/// The maximum number of rows that one transaction deletes.
const PAGE_ROWS: u32 = 1_000;

pub(super) async fn run(schema: &Arc<Schema>, job: &Job, claim: &mut Claim) -> Result<()> {
    let table = &job.table;
    for index in table.indexes() {
        if job.element.is_none_or(|id| index.definition().id == id) {
            clear(schema, index.path(), claim).await?;
            if index.definition().interleaved_in.is_none() {
                schema.client().forget_placements_in(&index.path().range()).await?;
            }
        }
    }
    if job.element.is_some() {
        return Ok(());
    }
    clear(schema, table.path(), claim).await?;
    if table.interleave().is_none() {
        schema.client().forget_placements_in(&table.range()).await?;
    }
    Ok(())
}

fn clear<'a>(
    schema: &'a Arc<Schema>,
    path: &'a Path,
    claim: &'a mut Claim,
) -> BoxFuture<'a, Result<()>> {
    Box::pin(clear_pages(schema, path, claim))
}

async fn clear_pages(schema: &Arc<Schema>, path: &Path, claim: &mut Claim) -> Result<()> {
    let mut next = Some(path.range().start);
    while let Some(from) = next.take() {
        let page = pages::next(schema.client(), path, &from, PAGE_ROWS).await?;
        let keys: &Vec<Key> = &page.rows.iter().map(|row| row.key.clone()).collect();
        if !keys.is_empty() {
            // A transaction that was open at the drop may hold locks, but it can no longer commit.
            let batch = schema.client().run_as_oldest(|txn| async move {
                keys.iter().for_each(|key| txn.delete(key.clone()));
                Ok::<(), Error>(())
            });
            batch.await?;
        }
        claim.advance(keys.len(), None).await?;
        next = page.next;
    }
    Ok(())
}
