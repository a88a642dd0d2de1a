//! Assigns names to restored databases.
//!
//! A backup contains the rows of all databases, but not the root group rows that hold their names.
//! Each catalog head also contains the name, so the names are restored from there.

use super::names::{Named, leaving_key, name_key};
use crate::catalog::store::{self, head_key};
use crate::catalog::transfer;
use crate::encoding::Prefix;
use crate::read::pages;
use crate::{Error, Result};
use futures::future::BoxFuture;
use proto::request::LockMode;
use proto::{Key, KeyRange};
use truetime::Timestamp;
use txn::client::{Client, ReadWrite, Snapshot, TimestampBound};

/// The smallest first byte of a key in a database other than `main`.
const OTHERS: u8 = 0x80;

/// Assigns names to all databases that do not have one yet, after a restore. `at` is the backup
/// timestamp.
pub(super) fn name_all(client: &Client, at: Timestamp) -> BoxFuture<'_, Result<()>> {
    Box::pin(async move {
        let snapshot = client.snapshot(TimestampBound::Strong)?;
        let mut next = Key::from_static(&[OTHERS]);
        while let Some(prefix) = first_from(&snapshot, &next).await? {
            settle(client, prefix, at).await?;
            next = prefix.range().end;
            if next.is_empty() {
                break;
            }
        }
        Ok(())
    })
}

/// Finds the first row at or after the key `from`, and returns the prefix of its database.
async fn first_from(snapshot: &Snapshot, from: &Key) -> Result<Option<Prefix>> {
    let rest = KeyRange { start: from.clone(), end: Key::new() };
    let mut next = Some(rest);
    while let Some(range) = next.take() {
        let page = pages::first(snapshot, &range, 1).await?;
        if let Some(row) = page.rows.first() {
            return Ok(Some(Prefix::of(&row.key)));
        }
        next = page.next.map(|start| KeyRange { start, end: range.end });
    }
    Ok(None)
}

/// Assigns one database its name, and brings its catalog to its state as of `at`. If the database
/// was dropped, it gets no name, and its rows are marked for deletion.
fn settle(client: &Client, prefix: Prefix, at: Timestamp) -> BoxFuture<'_, Result<()>> {
    Box::pin(async move {
        let settle = |txn: ReadWrite| async move {
            let rows = txn.scan_all(&store::rows_range(prefix), LockMode::Exclusive).await?;
            if !rows.iter().any(|row| row.key == head_key(prefix)) {
                return Ok(());
            }
            let (name, writes) = transfer::settle(prefix, &rows, at)?;
            let leaving = Named::new("", prefix);
            let (key, named) = match &name {
                Some(name) => (name_key(name), Named::new(name, prefix)),
                None => (leaving_key(prefix), leaving),
            };
            let is_leaving = txn.get(&leaving_key(prefix)).await?.is_some();
            if is_leaving || txn.get(&key).await?.is_some() {
                return Ok(()); // an earlier attempt succeeded
            }
            writes.into_iter().for_each(|write| match write.value {
                Some(value) => txn.put(write.key, value),
                None => txn.delete(write.key),
            });
            txn.put(key, named.encode());
            Ok::<(), Error>(())
        };
        client.run(settle).await.map(drop)
    })
}
