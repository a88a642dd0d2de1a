//! The [level](proto::level) required by a backup's rows. Each database records its level in its
//! catalog.

use crate::catalog::{Catalog, OTHER_DATABASES, PREFIX_BYTES};
use crate::error::Result;
use crate::part::Record;
use crate::source;
use proto::keys::prefix_end;
use proto::level::OLDEST;
use proto::{Key, KeyRange};
use truetime::Timestamp;
use txn::client::{Client, Snapshot, TimestampBound};

/// Returns the level that a universe needs in order to store the rows in `keys` as of timestamp
/// `at`. `keys` covers either all databases or a single one.
pub(crate) async fn needed(
    client: &Client,
    catalog: &Catalog,
    keys: &KeyRange,
    at: Timestamp,
) -> Result<u32> {
    let snapshot = client.snapshot(TimestampBound::ReadTimestamp(at));
    let snapshot = &snapshot.map_err(|error| source::explain(error, false))?;
    let has_main = keys.covers(&catalog.range);
    let mut level =
        if has_main { of_catalog(client, snapshot, &catalog.range).await? } else { OLDEST };
    let mut next = Key::from_static(&[OTHER_DATABASES]);
    while !next.is_empty() {
        let Some(others) = keys.common(&KeyRange { start: next, end: Key::new() }) else { break };
        let Some(row) = source::first(client, snapshot, others).await? else { break };
        let prefix = &row.key[..row.key.len().min(PREFIX_BYTES)];
        let inside = |key: &Key| Key::from([prefix, &key[..]].concat());
        let range =
            KeyRange { start: inside(&catalog.range.start), end: inside(&catalog.range.end) };
        level = level.max(of_catalog(client, snapshot, &range).await?);
        next = prefix_end(prefix);
    }
    Ok(level)
}

/// Returns the level that a universe needs to store one row.
pub(crate) fn of_record(catalog: &Catalog, record: &Record) -> u32 {
    let is_main = record.key.first().is_none_or(|first| *first < OTHER_DATABASES);
    let prefix = if is_main { 0 } else { PREFIX_BYTES };
    let is_of_catalog = record.key.get(prefix..).is_some_and(|rest| catalog.range.contains(rest));
    record.value.as_ref().filter(|_| is_of_catalog).map_or(OLDEST, |value| level_of(value))
}

/// Returns the highest level recorded in any row of a catalog.
async fn of_catalog(client: &Client, snapshot: &Snapshot, range: &KeyRange) -> Result<u32> {
    let read = || async move {
        snapshot.scan_all(range).await.map_err(|error| source::explain(error, false))
    };
    let rows = source::retry(client, read).await?;
    Ok(rows.iter().map(|row| level_of(&row.value)).max().unwrap_or(OLDEST))
}

/// Returns the level required to read a catalog record.
fn level_of(record: &[u8]) -> u32 {
    let needs = serde_json::from_slice::<serde_json::Value>(record);
    let read = needs.ok().and_then(|record| record["needs"]["read"].as_u64());
    read.and_then(|level| u32::try_from(level).ok()).unwrap_or_default().max(OLDEST)
}
