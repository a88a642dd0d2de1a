//! # The benchmarks
//!
//! Each of these modules is one workload of `meridian bench`, with its options and a function `run`.
//! A workload measures a universe while it checks that the results are correct.
//!
//! | modules | workload |
//! |---|---|
//! | `transfer`, `append`, `endure` | concurrent transactions; they can record a history for `meridian check` |
//! | `read`, `write`, `overhead` | reads and commits of single rows |
//! | `statements`, `tpcc` | prepared statements, and transactions derived from TPC-C; both also run on PostgreSQL |
//! | `sustain` | reads and updates of a large table over a long time |
//! | `indexes`, `databases` | index builds, and the creation of databases |
//! | `streams`, `search`, `vectors` | change streams, search indexes, and vector indexes |
//! | `queries` | analytical queries over flights and the tables of TPC-H |
//! | `peers` | etcd, and any server of the Cloud Spanner API, for comparison |
//!
//! This crate is a part of the `meridian` command, and offers no API to programs.

#[macro_use]
extern crate command;

mod append;
mod backend;
mod clock_fault;
mod databases;
mod disk;
mod endure;
mod handle;
mod help;
mod indexes;
mod load;
mod overhead;
mod peers;
mod processor;
mod queries;
mod read;
mod recorded_accounts;
mod recorder;
mod recording;
mod results;
mod search;
mod statements;
mod streams;
mod sustain;
mod tally;
mod tpcc;
mod transfer;
mod vectors;
mod workloads;
mod write;

pub use workloads::{Command, run};

use client::{Database, Error, Transaction};
use command::exit::Exit;
use rand::{RngExt, SeedableRng};
use sql::{Mutation, MutationKind, Row, Value};
use std::sync::Arc;
use std::time::Duration;
use tally::retry;
use truetime::SeededRng;

fn failed(error: impl Into<Error>) -> Exit {
    let error = error.into();
    let hint = error.hint().map_or(String::new(), |hint| format!("\nHint: {hint}"));
    Exit::failed(format!("{error}{hint}"))
}

/// Creates a table if it does not exist. Another client may be creating it concurrently.
async fn create(database: &Arc<Database>, table: &str, schema: &str) -> Result<(), Error> {
    let exists = async || database.catalog().await.table(table).is_ok();
    if exists().await {
        return Ok(());
    }
    match database.session().execute(schema).await {
        Err(_) if exists().await => Ok(()),
        created => Ok(created.map(drop)?),
    }
}

/// Returns the three quartiles of `keys`, which must be sorted.
fn quarters<T: Clone + Into<Value>>(keys: &[T]) -> Vec<Value> {
    let at = |quarter: usize| keys.get(quarter * keys.len() / 4).cloned().map(Into::into);
    (1..4).filter_map(at).collect()
}

/// Spreads a table over the groups, so that transactions span several groups, as in a universe that
/// has been in use for a long time. Retries after temporary errors, such as a leader change.
async fn spread_table(database: &Arc<Database>, table: &str, cuts: &[Value]) -> Result<(), Error> {
    retry(async || Ok(database.deal(table, cuts).await?)).await
}

/// Seeded numbers and bytes for the workloads.
struct Random(SeededRng);

impl Random {
    fn new(seed: u64) -> Random {
        Random(SeededRng::seed_from_u64(seed))
    }

    fn next(&mut self) -> u64 {
        self.0.random()
    }

    fn below(&mut self, below: usize) -> usize {
        self.0.random_range(..below)
    }

    /// Returns a number from `low` to `high`, both included.
    fn between(&mut self, low: i64, high: i64) -> i64 {
        self.0.random_range(low..=high)
    }

    fn bytes(&mut self, count: usize) -> Vec<u8> {
        let mut bytes = vec![0; count];
        self.0.fill(&mut bytes[..]);
        bytes
    }
}

/// Returns a percentile of sorted durations. `share` is 0.99 for p99.
fn percentile(sorted: &[Duration], share: f64) -> Duration {
    let rank = (sorted.len() as f64 * share).ceil() as usize;
    sorted.get(rank.saturating_sub(1)).copied().unwrap_or_default()
}

fn millis(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1e3
}

/// Writes a whole row and its index entries.
async fn write_row(txn: &Transaction, table: &str, row: Row) -> Result<(), Error> {
    let catalog = txn.catalog();
    let columns = catalog.table(table)?.columns().iter().map(|column| &column.name[..]);
    let columns: Vec<&str> = columns.collect();
    txn.buffer(Mutation::new(MutationKind::InsertOrUpdate, table, &columns, row)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_values_that_occurred() {
        let sorted: Vec<Duration> = (1..=100).map(Duration::from_millis).collect();
        assert_eq!(percentile(&sorted, 0.5), Duration::from_millis(50));
        assert_eq!(percentile(&sorted, 0.99), Duration::from_millis(99));
        assert_eq!(percentile(&sorted[..1], 0.5), Duration::from_millis(1));
        assert_eq!(percentile(&[], 0.5), Duration::ZERO);
    }

    #[test]
    fn random_bytes_are_as_many_as_asked_for() {
        let mut random = Random::new(1);
        for count in [0, 1, 8, 100] {
            assert_eq!(random.bytes(count).len(), count);
        }
        assert_ne!(random.bytes(8), random.bytes(8));
    }
}
