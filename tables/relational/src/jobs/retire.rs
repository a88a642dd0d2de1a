//! Removes a large range without a deletion for each row (Z12). [`proto::retired`] has the steps.

use crate::catalog::store::{Head, head_key};
use crate::error::{Error, Result};
use crate::lease::Schema;
use crate::read::pages;
use proto::keys::Row;
use proto::request::LockMode;
use proto::{KeyRange, retired};
use txn::client::{Client, ReadWrite, TimestampBound};

/// Retires the unused keys that begin with `table`. Returns `false` if their rows must be deleted
/// instead: they are few, or the universe cannot get the level.
pub(super) async fn retire(schema: &Schema, table: &[u8]) -> Result<bool> {
    let (client, marker) = (schema.client(), &retired::marker(table));
    // The one row of a table without key columns lies before the marker.
    let keyed = KeyRange { start: [table, &[1]].concat().into(), ..KeyRange::prefix(table) };
    if !pages::is_large(client, keyed).await? || schema.raise(proto::staging::LEVEL).await.is_err()
    {
        return Ok(false);
    }
    let mark = |txn: ReadWrite| async move {
        // The prefix of a dropped database passes to another one (D3).
        let head = txn.get(&head_key(schema.prefix())).await?;
        let head = head.map(|head| Head::decode(&head)).transpose()?;
        if head.is_some_and(|head| head.name == schema.name() && head.dropped.is_none()) {
            txn.put(marker.clone(), proto::Value::new());
            txn.put(retired::root_row(table), marker.clone());
        }
        Ok::<_, Error>(true)
    };
    Ok(client.run(mark).await?.0)
}

/// Clears the retired ranges that no snapshot can read any more.
pub(crate) async fn clear_due(client: &Client) -> Result<()> {
    let rows = client.snapshot(TimestampBound::Strong)?.scan_all(&retired::root_range()).await?;
    if rows.is_empty() {
        return Ok(());
    }
    let (retention, now) = (client.retention().await?, client.now()?.earliest());
    let pins = retention.pins.values().filter(|pin| now <= pin.until).map(|pin| pin.at);
    let horizon = pins.fold(now.minus_micros(retention.period_ms.saturating_mul(1_000)), Ord::min);
    let mut result = Ok(());
    for row in rows.iter().filter(|row| row.written < horizon) {
        let cleared = async {
            client.run(|txn| clear(txn, row)).await?;
            // A read waits until the groups have applied the clear (Z10).
            if let Some(range) = retired::range_of(&row.value) {
                pages::is_large(client, range).await?;
            }
            Ok(())
        };
        result = result.and(cleared.await);
    }
    result
}

/// Only a locked marker permits a clear. It is gone if the rows were deleted in another way.
async fn clear(txn: ReadWrite, root_row: &Row) -> Result<()> {
    if let Some(range) = retired::range_of(&root_row.value) {
        let only_marker = KeyRange { start: root_row.value.clone(), end: range.start.clone() };
        if let Some(marker) = txn.scan_all(&only_marker, LockMode::Exclusive).await?.pop() {
            // The horizon must pass the marker, so that no backup builds on a base without it.
            txn.clear(&range, marker.written).await?;
            txn.delete(marker.key);
        }
    }
    txn.delete(root_row.key.clone());
    Ok(())
}
