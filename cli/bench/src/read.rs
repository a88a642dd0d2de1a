//! `meridian bench read`: reads single rows without locks, by key and with SELECT.

use super::results::{Files, Measurement, Results};
use super::tally::retry;
use super::{Random, create, failed, quarters, spread_table};
use crate::handle::Handle;
use crate::load;
use clap::{Args, value_parser};
use client::{Database, Error, Mutation, MutationKind, TimestampBound, Value, params};
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use command::target::{Opened, Target};
use sql::{ErrorKind, Row};
use std::sync::Arc;
use std::time::{Duration, Instant};
use truetime::Timestamp;

/// Arguments for `meridian bench read`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Run this many readers at the same time; several numbers are measured one after another.
    #[arg(long, value_name = "N,N", default_value = "1,64", value_delimiter = ',',
          value_parser = value_parser!(u16).range(1..=4096))]
    readers: Vec<u16>,
    /// Measure each kind of read for this many seconds, per number of readers.
    #[arg(long, value_name = "S", default_value = "5", value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
    /// Fill the table with this many rows.
    #[arg(long, value_name = "N", default_value = "10000",
          value_parser = value_parser!(u32).range(1..=10_000_000))]
    rows: u32,
    /// Store this many bytes in each row, in addition to the key of 8 bytes.
    #[arg(long, value_name = "N", default_value = "100",
          value_parser = value_parser!(u32).range(0..=10_000))]
    value_bytes: u32,
    /// Allow stale reads to be this many seconds old.
    #[arg(long, value_name = "S", default_value = "5", value_parser = value_parser!(u32).range(1..=600))]
    staleness: u32,
    #[command(flatten)]
    files: Files,
}

const TABLE: &str = "bench_reads";
const SCHEMA: &str = "CREATE TABLE bench_reads (
  id INT64 NOT NULL,
  value BYTES(MAX) NOT NULL,
) PRIMARY KEY (id)";
const KEY_BYTES: u32 = 8;
/// Number of rows that one transaction writes.
const BATCH_ROWS: usize = 500;
const HEADER: &str = "read    readers    reads/s   p50 ms   p99 ms";
const SELECT: &str = "SELECT id, value FROM bench_reads WHERE id = @id";

/// How a row is read.
#[derive(Clone, Copy, Debug)]
enum Kind {
    /// By key, with the given timestamp bound.
    Key(TimestampBound),
    /// With a SELECT statement, as a strong read.
    Select,
}

impl Kind {
    async fn read(self, database: &Database, id: i64) -> Result<Option<Row>, Error> {
        match self {
            Kind::Key(bound) => {
                Ok(database.begin_read_only(bound).await?.read(TABLE, &[id.into()]).await?)
            }
            Kind::Select => {
                let transaction = database.begin_read_only(TimestampBound::Strong).await?;
                let rows = transaction.query(SELECT, &params(&[("id", id.into())])).await?;
                Ok(rows.collect().await?.pop())
            }
        }
    }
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
    let mut results = Results::begin(&arguments.files)?;
    let database = opened.handle();
    let written = fill(&database, arguments).await.map_err(failed)?;
    let staleness = Duration::from_secs(u64::from(arguments.staleness));
    let counts = opened.counts().await;
    println!("universe        replicas: {}, groups: {}", counts.replicas, counts.groups);
    println!(
        "rows            {} of {} bytes: a key of 8, a value of {}",
        arguments.rows,
        KEY_BYTES + arguments.value_bytes,
        arguments.value_bytes
    );
    println!("stale reads     at most {} s old", arguments.staleness);
    println!();
    let old_enough = written.plus_micros(staleness.as_micros() as u64);
    database.client().passed(old_enough).await.map_err(failed)?;
    println!("{HEADER}");
    let kinds = [
        ("strong", Kind::Key(TimestampBound::Strong)),
        ("stale", Kind::Key(TimestampBound::MaxStaleness(staleness))),
        ("SELECT", Kind::Select),
    ];
    for readers in &arguments.readers {
        for (name, kind) in kinds {
            let began = Instant::now();
            let latencies = read_for(&database, *readers, kind, arguments).await?;
            let measured = Measurement::of(name, *readers, &latencies, began.elapsed());
            println!("{}", line(&measured));
            results.add(measured);
        }
    }
    results.end()
}

/// Writes all rows, and returns the timestamp of the last commit.
async fn fill(database: &Arc<Database>, arguments: &Arguments) -> Result<Timestamp, Error> {
    create(database, TABLE, SCHEMA).await?;
    let ids: Vec<i64> = (0..i64::from(arguments.rows)).collect();
    spread_table(database, TABLE, &quarters(&ids)).await?;
    let mut written = Timestamp::MIN;
    for batch in ids.chunks(BATCH_ROWS) {
        let row = |id: &i64| {
            let value = value_of(*id, arguments.value_bytes as usize);
            let row = vec![(*id).into(), value.into()];
            Mutation::new(MutationKind::InsertOrUpdate, TABLE, &["id", "value"], row)
        };
        let receipt = retry(async || Ok(database.apply(batch.iter().map(row).collect()).await?));
        written = receipt.await?.timestamp;
    }
    Ok(written)
}

/// Returns a row's value, which is derived from its key. Shorter values are prefixes of longer
/// ones.
fn value_of(id: i64, bytes: usize) -> Vec<u8> {
    Random::new(id as u64).bytes(bytes)
}

/// Runs `readers` readers, and returns the sorted latencies of all reads.
async fn read_for(
    database: &Arc<Database>,
    readers: u16,
    kind: Kind,
    arguments: &Arguments,
) -> Result<Vec<Duration>, Exit> {
    let until = Instant::now() + Duration::from_secs(u64::from(arguments.seconds));
    let clients = load::spawn((0..readers).map(|number| {
        let database = database.clone();
        let rows = arguments.rows as usize;
        async move {
            let mut random = Random::new(u64::from(number) + 1);
            let mut latencies = Vec::new();
            while Instant::now() < until {
                let id = random.below(rows) as i64;
                let began = Instant::now();
                let row = kind.read(&database, id).await?;
                latencies.push(began.elapsed());
                check(id, row.as_deref())?;
            }
            Ok(latencies)
        }
    }));
    load::latencies(clients).await
}

/// Checks a row's value.
fn check(id: i64, row: Option<&[Value]>) -> Result<(), Error> {
    let fail = |problem: &str| Err(Error::new(ErrorKind::Internal, format!("row {id} {problem}")));
    match row {
        Some([_, Value::Bytes(value)]) if value[..] == value_of(id, value.len())[..] => Ok(()),
        Some(_) => fail("has a wrong value"),
        None => fail("is missing"),
    }
}

fn line(measured: &Measurement) -> String {
    let Measurement { work, clients, per_second, p50_ms, p99_ms, .. } = measured;
    format!("{work:<6} {clients:>8} {per_second:>10.0} {p50_ms:>8.2} {p99_ms:>8.2}")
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

    fn parse(line: &str) -> Result<Arguments, clap::Error> {
        let words = std::iter::once("read").chain(line.split_whitespace());
        Line::try_parse_from(words).map(|line| line.arguments)
    }

    #[test]
    fn a_line_stands_below_its_header() {
        let latencies = [Duration::from_millis(2); 500];
        let line = line(&Measurement::of("stale", 64, &latencies, Duration::from_secs(1)));
        let words: Vec<&str> = line.split_whitespace().collect();
        assert_eq!(words, ["stale", "64", "500", "2.00", "2.00"]);
        assert_eq!(line.len(), HEADER.len());
    }

    #[test]
    fn rows_that_are_missing_or_wrong_are_noticed() {
        let row = |id: i64, value: Vec<u8>| vec![Value::from(id), Value::from(value)];
        assert!(check(7, Some(&row(7, value_of(7, 100)))).is_ok());
        assert!(check(7, Some(&row(7, value_of(7, 12)))).is_ok(), "written by another run");
        assert!(check(7, Some(&row(7, value_of(8, 100)))).is_err());
        assert!(check(7, None).is_err());
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_short_run_finds_its_rows() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let words = format!(
            "--data {} --readers 2 --seconds 1 --rows 700 --staleness 1",
            folder.path().join("universe").display()
        );
        run(parse(&words).expect("a valid command line")).await.expect("every row is found");
    }
}
