//! `meridian bench overhead`: compares the Rust API with the transaction layer below it.

use super::tally::retry;
use super::{Random, create, failed, percentile};
use crate::handle::Handle;
use clap::{Args, value_parser};
use client::{Database, Error, Mutation, MutationKind, TimestampBound};
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use command::target::{Opened, Target};
use sql::Row;
use sql::catalog::Table;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Arguments for `meridian bench overhead`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Run this many rounds of each operation. In a round, each side makes 10 calls.
    #[arg(long, value_name = "N", default_value = "500",
          value_parser = value_parser!(u32).range(1..=1_000_000))]
    rounds: u32,
    /// Store this many bytes in each row, in addition to the key of 8 bytes.
    #[arg(long, value_name = "N", default_value = "100",
          value_parser = value_parser!(u32).range(0..=10_000))]
    value_bytes: u32,
}

const TABLE: &str = "bench_overhead";
const SCHEMA: &str = "CREATE TABLE bench_overhead (
  id INT64 NOT NULL,
  value BYTES(MAX) NOT NULL,
) PRIMARY KEY (id)";
const ROWS: usize = 500;
/// Number of calls per round through each of the API and the transaction layer.
const ROUND_CALLS: usize = 10;
const HEADER: &str = "operation         layer µs     API µs   overhead";

#[derive(Clone, Copy)]
enum Operation {
    Read,
    Commit,
}

/// The interface through which a call is made.
#[derive(Clone, Copy)]
enum Side {
    Layer,
    Api,
}

/// Runs the command.
///
/// # Errors
/// The universe fails, a row is wrong, or Ctrl-C is pressed.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    interrupt::install_handler();
    let opened = arguments.target.open().await?;
    let result = or_stopped(measure(&opened, &arguments)).await;
    opened.close();
    result
}

async fn measure(opened: &Opened, arguments: &Arguments) -> Result<(), Exit> {
    let Arguments { rounds, value_bytes, .. } = *arguments;
    let bench = Bench::fill(opened.handle(), value_bytes as usize).await.map_err(failed)?;
    let counts = opened.counts().await;
    println!("universe        replicas: {}, groups: {}", counts.replicas, counts.groups);
    println!("rows            {ROWS}, with a key of 8 bytes and a value of {value_bytes}");
    println!("rounds          {rounds}, with {ROUND_CALLS} calls of each side");
    println!();
    println!("{HEADER}");
    let operations = [("point read", Operation::Read), ("one-row commit", Operation::Commit)];
    for (name, operation) in operations {
        let [layer, api] = bench.medians(operation, rounds).await.map_err(failed)?;
        println!("{}", line(name, layer, api));
    }
    Ok(())
}

/// The populated table.
struct Bench {
    database: Arc<Database>,
    table: Arc<Table>,
    rows: Vec<Row>,
}

impl Bench {
    async fn fill(database: Arc<Database>, value_bytes: usize) -> Result<Bench, Error> {
        create(&database, TABLE, SCHEMA).await?;
        let rows: Vec<Row> = (0..ROWS).map(|id| row_of(id, value_bytes)).collect();
        retry(async || Ok(database.apply(rows.iter().cloned().map(mutation).collect()).await?))
            .await?;
        let table = database.catalog().await.table(TABLE)?.clone();
        Ok(Bench { database, table, rows })
    }

    /// Returns the median latencies of the layer and of the API.
    async fn medians(&self, operation: Operation, rounds: u32) -> Result<[Duration; 2], Error> {
        let mut random = Random::new(1);
        let mut latencies = [Vec::new(), Vec::new()];
        let mut sides = [Side::Layer, Side::Api];
        for _ in 0..rounds {
            let indexes: Vec<usize> = (0..ROUND_CALLS).map(|_| random.below(ROWS)).collect();
            for side in sides {
                for index in &indexes {
                    let row = &self.rows[*index];
                    let took = match operation {
                        Operation::Read => self.read(side, row).await?,
                        Operation::Commit => self.commit(side, row).await?,
                    };
                    latencies[side as usize].push(took);
                }
            }
            // The interface that runs second finds the rows in the caches, so swap the order after
            // each round.
            sides.reverse();
        }
        Ok(latencies.map(|mut latencies: Vec<Duration>| {
            latencies.sort_unstable();
            percentile(&latencies, 0.5)
        }))
    }

    /// Reads a row in its own read-only transaction, checks it, and returns the latency.
    async fn read(&self, side: Side, row: &Row) -> Result<Duration, Error> {
        let bound = TimestampBound::Strong;
        let key = self.table.encode_key(row)?;
        let began = Instant::now();
        let (took, found) = match side {
            Side::Layer => {
                let value = self.database.client().snapshot(bound)?.get(&key).await?;
                let took = began.elapsed();
                (took, value.map(|value| self.table.decode(&key, &value)).transpose()?.flatten())
            }
            Side::Api => {
                let found =
                    self.database.begin_read_only(bound).await?.read(TABLE, &row[..1]).await?;
                (began.elapsed(), found)
            }
        };
        if found.as_ref() != Some(row) {
            return Err(Error::internal(format!("row {} is missing or wrong", row[0])));
        }
        Ok(took)
    }

    /// Writes a row in its own transaction, without reading it, and returns the latency.
    async fn commit(&self, side: Side, row: &Row) -> Result<Duration, Error> {
        let key = self.table.encode_key(row)?;
        let value = self.table.encode_row(row)?;
        let mutations = vec![mutation(row.clone())];
        let began = Instant::now();
        match side {
            Side::Layer => {
                let put = self.database.client().run(|txn| {
                    txn.put(key.clone(), value.clone());
                    std::future::ready(Ok::<(), Error>(()))
                });
                put.await?;
            }
            Side::Api => {
                self.database.apply(mutations).await?;
            }
        }
        Ok(began.elapsed())
    }
}

fn row_of(id: usize, value_bytes: usize) -> Row {
    vec![(id as i64).into(), Random::new(id as u64).bytes(value_bytes).into()]
}

fn mutation(row: Row) -> Mutation {
    Mutation::new(MutationKind::InsertOrUpdate, TABLE, &["id", "value"], row)
}

fn line(operation: &str, layer: Duration, api: Duration) -> String {
    let layer_us = layer.as_secs_f64() * 1e6;
    let api_us = api.as_secs_f64() * 1e6;
    let overhead = (api_us / layer_us - 1.0) * 100.0;
    format!("{operation:<15} {layer_us:>10.1} {api_us:>10.1} {overhead:>8.1} %")
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        arguments: Arguments,
    }

    #[test]
    fn a_line_has_both_medians_and_the_overhead() {
        let line = line("read", Duration::from_micros(200), Duration::from_micros(225));
        let words: Vec<&str> = line.split_whitespace().collect();
        assert_eq!(words, ["read", "200.0", "225.0", "12.5", "%"]);
        assert_eq!(line.len(), HEADER.chars().count());
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn each_side_reads_what_the_other_commits() {
        let universe = client::Universe::temporary().await.expect("it opens");
        let bench = Bench::fill(universe.database(), 8).await.expect("it is filled");
        for (id, writer, reader) in [(1, Side::Layer, Side::Api), (2, Side::Api, Side::Layer)] {
            let longer = row_of(id, 20);
            let wrong = bench.read(reader, &longer).await.expect_err("the stored row is shorter");
            assert_eq!(wrong.message(), format!("row {id} is missing or wrong"));
            bench.commit(writer, &longer).await.expect("it commits");
            bench.read(reader, &longer).await.expect("the row is the new one");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_short_run_finds_its_rows() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let data = folder.path().join("universe");
        let words = format!("overhead --data {} --rounds 2", data.display());
        let line = Line::try_parse_from(words.split_whitespace()).expect("a valid command line");
        run(line.arguments).await.expect("every row is found");
    }
}
