//! Deletes rows that have expired under their table's row deletion policy (C5).

use crate::capture::Author;
use crate::catalog::{Deletion, Table};
use crate::error::{Error, ErrorKind, Result};
use crate::lease::Schema;
use crate::read::pages;
use crate::value::{Row, Value};
use crate::write::Writer;
use futures::future::BoxFuture;
use proto::Key;
use proto::request::LockMode;
use std::sync::Arc;
use truetime::Timestamp;
use txn::client::{ReadWrite, TimestampBound};

/// The number of rows that are read at a time. One transaction deletes at most this many rows, not
/// counting the rows that `ON DELETE CASCADE` deletes with them.
const PAGE_ROWS: u32 = 512;
const DAY_US: i64 = 86_400_000_000;

impl Schema {
    /// Deletes all rows that have expired under their table's row deletion policy, and returns how
    /// many were deleted. A row is kept if it has child rows or referring rows without
    /// `ON DELETE CASCADE`.
    ///
    /// # Errors
    /// A read or a write failed.
    pub fn expire(self: &Arc<Self>) -> BoxFuture<'_, Result<u64>> {
        Box::pin(async move {
            let mut count = 0;
            let catalog = self.newest().await;
            for table in catalog.tables() {
                if let Some(policy) = table.definition().deletion {
                    count += expire(self, table, policy).await?;
                }
            }
            Ok(count)
        })
    }
}

async fn expire(schema: &Arc<Schema>, table: &Arc<Table>, policy: Deletion) -> Result<u64> {
    let mut count = 0;
    let mut next = Some(table.range().start);
    while let Some(from) = next.take() {
        let snapshot = schema.client().snapshot(TimestampBound::Strong)?;
        let now = schema.client().expiry_time(snapshot.timestamp());
        if now == Timestamp::MIN {
            break;
        }
        let before = limit(now, policy);
        let page = pages::at(&snapshot, table.path(), &from, PAGE_ROWS).await?;
        let mut keys: Vec<Key> = Vec::new();
        for row in page.rows {
            let values = table.decode(&row.key, &row.value)?;
            if values.is_some_and(|values| is_expired(table, &values, policy, before)) {
                keys.push(row.key);
            }
        }
        if !keys.is_empty() {
            count += match delete(schema, table.id(), policy, before, &keys).await {
                Err(error) if is_in_use(&error) => {
                    delete_free(schema, table.id(), policy, before, &keys).await?
                }
                deleted => deleted?,
            };
        }
        next = page.next;
    }
    Ok(count)
}

fn limit(now: Timestamp, policy: Deletion) -> i64 {
    let now = i64::try_from(now.micros()).unwrap_or(i64::MAX);
    now.saturating_sub(i64::from(policy.days) * DAY_US)
}

fn is_expired(table: &Table, row: &[Value], policy: Deletion, before: i64) -> bool {
    let index = table.columns().iter().position(|column| column.id == policy.column);
    index.and_then(|index| row[index].timestamp()).is_some_and(|at| at.micros < before)
}

/// Whether the error means that other rows prevent a row from being deleted.
fn is_in_use(error: &Error) -> bool {
    matches!(error.kind(), ErrorKind::ChildrenExist | ErrorKind::ForeignKey)
}

/// Deletes the rows with these keys one by one. Keeps a row if child rows or referring rows prevent
/// its deletion.
async fn delete_free(
    schema: &Arc<Schema>,
    table: u32,
    policy: Deletion,
    before: i64,
    keys: &[Key],
) -> Result<u64> {
    let mut count = 0;
    for key in keys {
        match delete(schema, table, policy, before, std::slice::from_ref(key)).await {
            Err(error) if is_in_use(&error) => {}
            deleted => count += deleted?,
        }
    }
    Ok(count)
}

/// Locks the rows with these keys, and deletes those that are still expired.
async fn delete<'k>(
    schema: &Arc<Schema>,
    table: u32,
    policy: Deletion,
    before: i64,
    keys: &'k [Key],
) -> Result<u64> {
    let write = |txn: ReadWrite, keys: &'k [Key]| async move {
        let pin = schema.enter().await?;
        let Some(table) = pin.catalog().by_id(table) else { return Ok::<u64, Error>(0) };
        if table.definition().deletion != Some(policy) {
            return Ok(0);
        }
        let found = txn.get_many(keys, LockMode::Exclusive).await?;
        let mut rows: Vec<Row> = Vec::new();
        for (key, value) in keys.iter().zip(found) {
            rows.extend(value.map(|value| table.decode(key, &value)).transpose()?.flatten());
        }
        rows.retain(|row| is_expired(table, row, policy, before));
        let mut writer = Writer::new(&txn, pin.catalog()).with(schema);
        let count = writer.delete_found(table, rows).await?;
        writer.finish().await?;
        pin.bind_as(&txn, &Author::row_deletion_policy()).await?;
        Ok(count)
    };
    super::page::commit(schema, keys, write).await
}
