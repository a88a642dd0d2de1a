//! Deletes the rows of dropped databases.
//!
//! Two workers may delete the same rows. If one of them is slow, another database may have taken
//! the prefix in the meantime (D3). Each transaction that deletes rows therefore locks the catalog
//! head, and checks that the database is no longer in use. The last transaction frees the prefix.
//! It first checks that the row at `leaving_key`, which marks the database for deletion, still
//! names this database.

use super::names::{Named, leaving_key};
use crate::catalog::store::{Head, head_key};
use crate::encoding::Prefix;
use crate::plants;
use crate::read::pages;
use crate::{Error, Result};
use futures::future::BoxFuture;
use proto::keys::key_after;
use proto::plant::has_fault;
use proto::request::LockMode;
use proto::{Key, KeyRange, root_rows};
use std::slice;
use txn::client::{Client, ReadWrite, TimestampBound};

/// The maximum number of rows that one transaction deletes.
const PAGE_ROWS: u32 = 1_000;

/// Deletes the rows of all dropped databases.
pub(super) fn all(client: &Client) -> BoxFuture<'_, Result<()>> {
    Box::pin(async move {
        let jobs = KeyRange::prefix(&root_rows::key(root_rows::JOB, b""));
        let rows = client.snapshot(TimestampBound::Strong)?.scan_all(&jobs).await?;
        for row in rows {
            let prefix = Prefix::of(&row.key[root_rows::key(root_rows::JOB, b"").len()..]);
            if prefix != Prefix::MAIN && row.key == leaving_key(prefix) {
                one(client, &Named::decode(&row.value)?).await?;
            }
        }
        Ok(())
    })
}

/// Deletes the rows of one dropped database. Its catalog head is deleted last.
pub(super) fn one<'a>(client: &'a Client, named: &'a Named) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let head = head_key(named.prefix);
        let range = named.prefix.range();
        let mut next = Some(key_after(&head));
        while let Some(from) = next.take() {
            let rest = KeyRange { start: from, end: range.end.clone() };
            let snapshot = client.snapshot(TimestampBound::Strong)?;
            let page = pages::first(&snapshot, &rest, PAGE_ROWS).await?;
            let keys: Vec<Key> = page.rows.into_iter().map(|row| row.key).collect();
            if !delete(client, named, &keys).await? {
                return Ok(());
            }
            next = page.next;
        }
        client.forget_placements_in(&range).await?;
        super::retention::forget(client, named.prefix).await?;
        client.clear_leader_zone(named.prefix.as_bytes()).await?;
        free(client, named).await
    })
}

/// Deletes keys from a dropped database. Returns `false` without deleting anything if the prefix is
/// already free. The same applies if the prefix is in use by another database, or by a copy whose
/// lease has not expired.
fn delete<'a>(
    client: &'a Client,
    named: &'a Named,
    keys: &'a [Key],
) -> BoxFuture<'a, Result<bool>> {
    Box::pin(async move {
        let head = &[head_key(named.prefix)];
        let delete = |txn: ReadWrite| async move {
            let there = txn.get_many(head, LockMode::Shared).await?.remove(0);
            let there = there.map(|row| Head::decode(&row)).transpose()?;
            let there_is_one = there.is_some();
            let dropped = there.and_then(|head| head.dropped);
            let now = client.now()?;
            let is_unused = dropped.is_some_and(|from| now.after(from))
                || (there_is_one && has_fault(plants::CLEAR_IN_USE));
            if is_unused {
                keys.iter().for_each(|key| txn.delete(key.clone()));
            }
            Ok::<_, Error>(is_unused)
        };
        // Open transactions may hold locks in the database, but they can no longer commit.
        Ok(client.run_as_oldest(delete).await?.0)
    })
}

/// Frees the prefix, unless another worker already has.
fn free<'a>(client: &'a Client, named: &'a Named) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let free = |txn: ReadWrite| async move {
            let note = leaving_key(named.prefix);
            let there = txn.get_many(slice::from_ref(&note), LockMode::Exclusive).await?.remove(0);
            let there = there.map(|row| Named::decode(&row)).transpose()?;
            if there.as_ref() == Some(named) || has_fault(plants::CLEAR_IN_USE) {
                txn.delete(head_key(named.prefix));
                txn.delete(note);
            }
            Ok::<(), Error>(())
        };
        client.run(free).await.map(drop)
    })
}
