//! Deletes the rows of a dropped table, or the entries of a dropped index.
//!
//! Every commit that can write to the table or index has a timestamp earlier than the drop. This
//! job reads at later timestamps, so it finds all rows, and no row can appear later (J7).

use super::claim::Claim;
use super::retire::retire;
use super::{Job, Kind};
use crate::catalog::Path;
use crate::error::{Error, Result};
use crate::lease::Schema;
use crate::read::pages;
use proto::{Key, KeyRange};
use std::sync::Arc;
use txn::client::{Client, TimestampBound};

/// The maximum number of rows that one transaction deletes.
const PAGE_ROWS: u32 = 1_000;

/// Whether a job must search so many rows of a root table that no statement should wait for it.
pub(super) async fn is_long(schema: &Schema, job: &Job) -> bool {
    let is_child =
        job.kind == Kind::Clear && job.element.is_none() && job.table.interleave().is_some();
    is_child && pages::is_large(schema.client(), job.table.range()).await.unwrap_or(false)
}

pub(super) async fn run(schema: &Arc<Schema>, job: &Job, claim: &mut Claim) -> Result<()> {
    let table = &job.table;
    for (old, new) in
        table.definition().old_keys.iter().filter(|_| job.element.is_none_or(|id| id == table.id()))
    {
        if old != new {
            Box::pin(super::place::follow_keys(schema, *old, *new)).await?;
        }
        Box::pin(clear_range(schema, table.id(), *old, claim)).await?;
    }
    let indexes = table
        .indexes()
        .iter()
        .filter(|index| job.element.is_none_or(|id| index.definition().id == id));
    let mut paths = Vec::from_iter(
        indexes.map(|index| (index.path(), index.definition().interleaved_in.is_some())),
    );
    paths.extend(job.element.is_none().then(|| (table.path(), table.interleave().is_some())));
    for (path, is_interleaved) in paths {
        if is_interleaved {
            Box::pin(clear_interleaved(schema.client(), path, claim)).await?;
        } else {
            Box::pin(clear_range(schema, table.id(), path.id(), claim)).await?;
        }
    }
    Ok(())
}

/// Removes all rows that begin with a key id.
async fn clear_range(schema: &Schema, table: u32, id: u32, claim: &mut Claim) -> Result<()> {
    let client = schema.client();
    let range = KeyRange::prefix(&schema.prefix().key(&id.to_be_bytes()));
    let mut next = (!retire(schema, table, id).await?).then(|| range.start.clone());
    while let Some(start) = next {
        let rest = KeyRange { start, end: range.end.clone() };
        let mut page =
            pages::first(&client.snapshot(TimestampBound::Strong)?, &rest, PAGE_ROWS).await?;
        page.skip_retired(); // by another worker
        next = delete(client, page, claim).await?.filter(|next| range.contains(next));
    }
    Ok(client.forget_placements_in(&range).await?)
}

async fn clear_interleaved(client: &Client, path: &Path, claim: &mut Claim) -> Result<()> {
    let mut next = Some(path.range().start);
    while let Some(from) = next {
        next = delete(client, pages::next(client, path, &from, PAGE_ROWS).await?, claim).await?;
    }
    Ok(())
}

/// Deletes the rows of a page, and returns the start of the next one.
async fn delete(client: &Client, page: pages::Page, claim: &mut Claim) -> Result<Option<Key>> {
    let rows = &page.rows;
    if !rows.is_empty() {
        // A transaction that was open at the drop may hold locks, but it can no longer commit.
        let batch = client.run_as_oldest(|txn| async move {
            rows.iter().for_each(|row| txn.delete(row.key.clone()));
            Ok::<(), Error>(())
        });
        batch.await?;
    }
    claim.advance(rows.len(), None).await?;
    Ok(page.next)
}
