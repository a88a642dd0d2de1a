//! How long old versions are kept (R5).
//!
//! Each database can set a retention period. A group can hold rows from several databases, but
//! keeps all versions for the same length of time, so the groups use the longest period. A database
//! that has not set a period inherits the period of `main`.
//!
//! ```text
//! 00000000 'u' 'r'          the longest period, and pinned snapshots: see txn::client
//! 00000000 'k' database     the period of a database; missing while only `main` has set a period
//! ```

use super::Databases;
use crate::Result;
use crate::catalog::Unknown;
use crate::encoding::Prefix;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::keys::Row;
use proto::request::LockMode;
use proto::{Error, Key, KeyRange, root_rows};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use txn::client::{Client, ReadWrite, TimestampBound};

/// The value of a `'k'` row (see the module documentation): the retention period set by one
/// database.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Asked {
    period_ms: u64,
    /// Fields written by newer programs.
    #[serde(flatten)]
    unknown: Unknown,
}

/// The retention periods, keyed by row key.
type Periods = BTreeMap<Key, Duration>;

fn key(database: Prefix) -> Key {
    let number = database.as_bytes().first_chunk::<4>().copied().unwrap_or_default();
    root_rows::key(root_rows::KEPT, &number)
}

fn rows() -> KeyRange {
    KeyRange::prefix(&root_rows::key(root_rows::KEPT, b""))
}

fn decode(row: &[u8]) -> Result<Duration, Error> {
    let damaged =
        |error| Error::FailedPrecondition(format!("a retention period is damaged: {error}"));
    let asked: Asked = serde_json::from_slice(row).map_err(damaged)?;
    Ok(Duration::from_millis(asked.period_ms))
}

fn encode(period: Duration) -> proto::Value {
    let period_ms = u64::try_from(period.as_millis()).unwrap_or(u64::MAX);
    let asked = Asked { period_ms, unknown: Unknown::new() };
    serde_json::to_vec(&asked).expect("a record has text keys only").into()
}

impl Databases {
    /// Returns a database's retention period, which is how long its old versions must be kept.
    ///
    /// # Errors
    /// The rows cannot be read.
    pub fn retention(&self, database: Prefix) -> BoxFuture<'_, Result<Duration>> {
        Databases::retention_of(&self.client, database)
    }

    /// Like [`retention`](Self::retention), for the universe that `client` is connected to.
    ///
    /// # Errors
    /// The rows cannot be read.
    pub fn retention_of(client: &Client, database: Prefix) -> BoxFuture<'_, Result<Duration>> {
        Box::pin(async move {
            let snapshot = client.snapshot(TimestampBound::Strong)?;
            let keys = [key(database), key(Prefix::MAIN)];
            let found = snapshot.get_many(&keys).await?;
            if let Some(row) = found.into_iter().flatten().next() {
                return Ok(decode(&row)?);
            }
            Ok(Duration::from_millis(client.retention().await?.period_ms))
        })
    }

    /// Sets a database's retention period. Passing `None` resets it. `main` then reverts to the
    /// period that the universe was created with, and any other database inherits the period of
    /// `main`.
    ///
    /// # Errors
    /// The rows cannot be read or written.
    pub fn set_retention(
        &self,
        database: Prefix,
        period: Option<Duration>,
    ) -> BoxFuture<'_, Result<()>> {
        Box::pin(set(&self.client, database, period))
    }
}

/// Removes the retention period of a dropped database, or of a restore that has not ended.
pub(super) async fn forget(client: &Client, database: Prefix) -> Result<()> {
    match client.snapshot(TimestampBound::Strong)?.get(&key(database)).await? {
        Some(_) => set(client, database, None).await,
        None => Ok(()),
    }
}

/// See [`Databases::set_retention`].
pub(super) async fn set(client: &Client, database: Prefix, period: Option<Duration>) -> Result<()> {
    let period = period.or((database == Prefix::MAIN).then(|| client.founding_retention()));
    let choose = |txn: ReadWrite, current| update(txn, current, key(database), period).boxed();
    Ok(client.choose_retention(&choose).await?)
}

/// Decodes the rows of the periods.
pub(super) fn by_database(rows: &[Row]) -> Result<BTreeMap<Prefix, Duration>, Error> {
    let database = |row: &Row| Prefix::of(row.key.last_chunk::<4>().unwrap_or(&[0; 4]));
    rows.iter().map(|row| Ok((database(row), decode(&row.value)?))).collect()
}

/// Changes one database's retention period. Returns the longest period across all databases.
async fn update(
    txn: ReadWrite,
    current: Duration,
    database: Key,
    period: Option<Duration>,
) -> Result<Duration, Error> {
    let there = txn.scan_all(&rows(), LockMode::Exclusive).await?;
    let mut before = Periods::new();
    for row in there {
        before.insert(row.key, decode(&row.value)?);
    }
    let (after, counts) = changed(&before, current, database, period);
    for gone in before.keys().filter(|key| !after.contains_key(*key)) {
        txn.delete(gone.clone());
    }
    for (key, period) in after.iter().filter(|(key, period)| before.get(*key) != Some(period)) {
        txn.put(key.clone(), encode(*period));
    }
    Ok(counts)
}

/// Returns the periods to store after a change, and the longest period.
///
/// If only `main` has a period, no rows are stored, because the groups use that period anyway.
fn changed(
    before: &Periods,
    current: Duration,
    database: Key,
    period: Option<Duration>,
) -> (Periods, Duration) {
    let main = key(Prefix::MAIN);
    let mut after = before.clone();
    after.entry(main.clone()).or_insert(current);
    match period {
        Some(period) => after.insert(database, period),
        None => after.remove(&database),
    };
    let counts = after.values().max().copied().unwrap_or(current);
    if after.keys().all(|key| *key == main) {
        after.clear();
    }
    (after, counts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_period_counts() {
        let hours = |hours: u64| Duration::from_secs(hours * 3_600);
        let [main, shop, other] =
            [Prefix::MAIN, Prefix::from_bits(7), Prefix::from_bits(8)].map(key);
        let mut periods = Periods::new();
        let mut counts = hours(1);
        for (database, period, longest, rows) in [
            (&main, Some(2), 2, 0),
            (&shop, Some(5), 5, 2),
            (&main, Some(1), 5, 2),
            (&other, Some(3), 5, 3),
            (&shop, None, 3, 2),
            (&other, None, 1, 0),
        ] {
            (periods, counts) = changed(&periods, counts, database.clone(), period.map(hours));
            assert_eq!((counts, periods.len()), (hours(longest), rows), "{database:?} {period:?}");
        }
    }

    #[test]
    fn a_row_reads_back() {
        let period = Duration::from_secs(7 * 86_400);
        assert_eq!(decode(&encode(period)), Ok(period));
        assert!(decode(b"{}").is_err());
    }
}
