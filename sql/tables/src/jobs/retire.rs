//! Removes a large range without a deletion for each row (Z12). [`proto::retired`] has the steps.

use crate::catalog::Record;
use crate::catalog::store::{Head, head_key, record_key};
use crate::error::{Error, Result};
use crate::lease::Schema;
use crate::read::pages;
use proto::keys::Row;
use proto::request::LockMode;
use proto::{KeyRange, retired};
use txn::client::{Client, ReadWrite, TimestampBound};

/// Retires a key id of the table `owner`. Returns `false` if their rows must be deleted
/// instead, because they are few.
pub(super) async fn retire(schema: &Schema, owner: u32, id: u32) -> Result<bool> {
    let table = &schema.prefix().key(&id.to_be_bytes())[..];
    let (client, marker) = (schema.client(), &retired::marker(table));
    // The one row of a table without key columns lies before the marker.
    let keyed = KeyRange { start: [table, &[1]].concat().into(), ..KeyRange::prefix(table) };
    if !pages::is_large(client, keyed).await? {
        return Ok(false);
    }
    let mark = |txn: ReadWrite| async move {
        // The prefix of a dropped database passes to another one (D3).
        let head = txn.get(&head_key(schema.prefix())).await?;
        let head = head.map(|head| Head::decode(&head)).transpose()?;
        // A slow worker may come after a restore, which uses the same ids again.
        let record = txn.get(&record_key(schema.prefix(), owner)).await?;
        let record = record.map(|record| Record::decode(&record)).transpose()?;
        if record.is_some_and(|record| is_unused(&record, id))
            && head.is_some_and(|head| head.name == schema.name() && head.dropped.is_none())
        {
            txn.put(marker.clone(), proto::Value::new());
            txn.put(retired::root_row(table), marker.clone());
        }
        Ok::<_, Error>(())
    };
    client.run(mark).await?;
    // Abort the transactions with locks in the range. They cannot commit, but they block others.
    client
        .run_as_oldest(|txn| async move {
            txn.lock(&KeyRange::prefix(table), LockMode::Exclusive).await
        })
        .await?;
    Ok(true)
}

fn is_unused(record: &Record, id: u32) -> bool {
    record.after.as_ref().is_none_or(|table| {
        table.old_keys.iter().any(|(old, _)| *old == id)
            || table.indexes.iter().any(|index| table.key_id(index.id) == id && !index.is_written())
    })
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
            client.run_as_oldest(|txn| clear(txn, row)).await?;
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
