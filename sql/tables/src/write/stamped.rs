//! Rows and index entries that contain the commit timestamp (C3). At commit time, the group writes
//! the timestamp into their keys and values.
//!
//! Until the commit, such a row's key contains [`Value::PENDING_COMMIT_TIMESTAMP`], which sorts
//! after all timestamps. No other transaction can have written this key, so there is no need to
//! check whether it exists. The final key is new as well, because every timestamp stored in the
//! column is earlier than the commit timestamp.

use crate::catalog::{Column, Path, Table};
use crate::encoding::row;
use crate::error::{Code, Error, Result};
use crate::lease::Schema;
use crate::value::Value;
use proto::Key;
use proto::claim::{Columns, Need};
use proto::request::LockMode;
use std::borrow::Cow;
use truetime::{Interval, Timestamp};
use txn::client::ReadWrite;

pub(super) fn accepts_stamps(table: &Table) -> bool {
    table.columns().iter().any(|column| column.commit_timestamp)
}

/// Buffers a write of a table row or an index entry, which differs from the stored one in `changed`.
pub(super) fn put(
    txn: &ReadWrite,
    table: &Table,
    path: &Path,
    key: Key,
    value: proto::Value,
    changed: Columns,
) {
    let mut places = Vec::new();
    if accepts_stamps(table) {
        places = row::pending(&value);
        places.extend(path.layout().pending(&key));
    }
    txn.change(key, Some(value), places, path.id(), changed);
}

/// Buffers the deletion of a table row or an index entry.
pub(super) fn delete(txn: &ReadWrite, path: &Path, key: Key) {
    txn.change(key, None, Vec::new(), path.id(), Columns::ALL);
}

/// Whether the key of a row or an index entry contains a pending commit timestamp.
pub(super) fn is_pending(table: &Table, path: &Path, key: &[u8]) -> bool {
    accepts_stamps(table) && !path.layout().pending(key).is_empty()
}

/// Reads rows as the writer of these columns. The commit claims any others that change.
pub(super) async fn get_many(
    txn: &ReadWrite,
    table: &Table,
    keys: &[Key],
    columns: Columns,
) -> Result<Vec<Option<proto::Value>>> {
    let known = known(table, keys);
    let writer = txn.claiming(Need::change(table.path().id(), columns));
    let found = writer.get_many(&known, LockMode::Exclusive).await?;
    Ok(with_pending(txn, keys, &known, found))
}

/// Reads the rows for the keys that a statement inserts, like [`ReadWrite::read_new`].
pub(super) async fn read_new(
    txn: &ReadWrite,
    table: &Table,
    keys: &[Key],
) -> Result<Vec<Option<proto::Value>>> {
    let known = known(table, keys);
    let writer = txn.claiming(Need::change(table.path().id(), Columns::ALL)).inserting();
    let found = writer.read_new(&known).await?;
    Ok(with_pending(txn, keys, &known, found))
}

/// Returns the keys that are already final, which are those without a pending commit timestamp.
fn known<'k>(table: &Table, keys: &'k [Key]) -> Cow<'k, [Key]> {
    let is_pending = |key: &Key| is_pending(table, table.path(), key);
    if keys.iter().any(is_pending) {
        keys.iter().filter(|key| !is_pending(key)).cloned().collect()
    } else {
        Cow::Borrowed(keys)
    }
}

/// Returns the values of all `keys`. `found` holds the values of the `known` keys. The other keys
/// contain a pending commit timestamp, so their values come from this transaction's own writes.
fn with_pending(
    txn: &ReadWrite,
    keys: &[Key],
    known: &[Key],
    found: Vec<Option<proto::Value>>,
) -> Vec<Option<proto::Value>> {
    if known.len() == keys.len() {
        return found;
    }
    let mut found = known.iter().zip(found).peekable();
    let value = |key: &Key| match found.next_if(|(known, _)| *known == key) {
        Some((_, value)) => value,
        None => txn.written(key),
    };
    keys.iter().map(value).collect()
}

/// Checks a row's values in the columns that accept the commit timestamp. Returns the newest of
/// these timestamps, which must have passed before the row is committed.
///
/// # Errors
/// `OutOfRange` if a value is in the future.
pub(super) fn newest(schema: &Schema, table: &Table, row: &[Value]) -> Result<Timestamp> {
    if !accepts_stamps(table) {
        return Ok(Timestamp::MIN);
    }
    let now = schema.client().now()?;
    let columns = table.columns().iter().zip(row);
    let mut times = columns.map(|(column, value)| past(now, table, column, value));
    times.try_fold(Timestamp::MIN, |newest, time| Ok(newest.max(time?)))
}

/// Like [`newest`], for a single column value. Returns [`Timestamp::MIN`] if the column does not
/// accept the commit timestamp.
pub(crate) fn past(
    now: Interval,
    table: &Table,
    column: &Column,
    value: &Value,
) -> Result<Timestamp> {
    let micros = match value.timestamp() {
        Some(at) if column.commit_timestamp => at.micros,
        _ => return Ok(Timestamp::MIN),
    };
    if *value == Value::PENDING_COMMIT_TIMESTAMP {
        return Ok(Timestamp::MIN);
    }
    let at = Timestamp::from_micros(u64::try_from(micros).unwrap_or_default());
    if at <= now.latest() {
        return Ok(at);
    }
    let column = &column.name;
    let table = table.name();
    let message =
        format!("column `{column}` of table `{table}` cannot have the future value {value}");
    Err(Error::new(Code::FutureCommitTimestamp, message)
        .with_table(table)
        .with_column(column)
        .with_hint("a column with allow_commit_timestamp has timestamps of the past only"))
}

/// Prepares a batch for commit: waits until the [`newest`] timestamp in the written rows has passed.
pub(super) async fn prepare(schema: &Schema, newest: Timestamp) -> Result<()> {
    if newest > Timestamp::MIN {
        schema.client().passed(newest).await?;
    }
    Ok(())
}
