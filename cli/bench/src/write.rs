//! `meridian bench write`: commits single rows, and measures their cost on disk.

use super::disk::Syncs;
use super::results::{Files, Measurement, Results};
use super::{Random, create, failed};
use crate::handle::Handle;
use crate::load;
use clap::{Args, value_parser};
use client::{Database, Error, Mutation, MutationKind, TimestampBound, Universe, Value, params};
use command::clock::Clocks;
use command::data::refused;
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use command::target::{Counts, Opened, Tls, connect};
use command::temporary::TemporaryFolder;
use indicatif::{ProgressBar, ProgressStyle};
use sql::ErrorKind;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use truetime::providers::real_ns;

/// Arguments for `meridian bench write`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Run this many writers at the same time; several numbers are measured one after another.
    #[arg(long, value_name = "N,N", default_value = "1,16,64", value_delimiter = ',',
          value_parser = value_parser!(u16).range(1..=4096))]
    writers: Vec<u16>,
    /// Measure each number of writers for this many seconds.
    #[arg(long, value_name = "S", default_value = "5", value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
    /// Create the universe with this many replicas of each group: 1 or 3.
    #[arg(long, value_name = "N", default_value = "1", conflicts_with = "connect")]
    replicas: u32,
    /// Write to a running cluster instead of a new universe; one server address is enough.
    #[arg(long, value_name = "HOST:PORT,…", value_delimiter = ',')]
    connect: Vec<String>,
    #[command(flatten)]
    tls: Tls,
    #[command(flatten)]
    clocks: Clocks,
    /// Store this many bytes in each row, in addition to the key of 8 bytes.
    #[arg(long, value_name = "N", default_value = "100",
          value_parser = value_parser!(u32).range(0..=1_000_000))]
    value_bytes: u32,
    /// Create the temporary folder inside this folder [default: the system's temporary folder].
    #[arg(long, value_name = "DIR", conflicts_with = "connect")]
    folder: Option<PathBuf>,
    /// Use INSERT statements, which refuse existing keys, instead of mutations that replace rows.
    #[arg(long)]
    sql: bool,
    #[command(flatten)]
    files: Files,
}

const TABLE: &str = "bench_rows";
const SCHEMA: &str = "CREATE TABLE bench_rows (
  id INT64 NOT NULL,
  value BYTES(MAX) NOT NULL,
) PRIMARY KEY (id)";
const INSERT: &str = "INSERT INTO bench_rows (id, value) VALUES (@id, @value)";
const KEY_BYTES: u64 = 8;
/// Number of row ids reserved for each run. The first id is the run's start time in seconds,
/// multiplied by this number.
const ROWS_OF_RUN: u64 = 1 << 28;
/// Number of rows written before the measurement starts, so that it does not include a leader
/// election.
const WARMING_UP: u64 = 64;

/// Runs the command.
///
/// # Errors
/// The disk or the universe fails, rows are missing, or Ctrl-C is pressed.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    if arguments.replicas != 1 && arguments.replicas != 3 {
        return Err(Exit::Usage(format!("--replicas {}: choose 1 or 3", arguments.replicas)));
    }
    interrupt::install_handler();
    let (opened, _folder) = open(&arguments).await?;
    let bar = bar(&arguments);
    let ended = or_stopped(measure(&opened, &arguments, &bar)).await;
    bar.finish_and_clear();
    opened.close();
    ended
}

/// Measures the disk and opens a universe in a temporary folder, or connects to servers.
async fn open(arguments: &Arguments) -> Result<(Opened, Option<TemporaryFolder>), Exit> {
    if !arguments.connect.is_empty() {
        let opened = connect(&arguments.connect, &arguments.tls, &arguments.clocks).await?;
        return Ok((opened, None));
    }
    arguments.tls.refuse()?;
    let parent = arguments.folder.clone().unwrap_or_else(std::env::temp_dir);
    let folder = TemporaryFolder::inside(&parent, "bench")
        .map_err(|error| Exit::failed(format!("{}: {error}", parent.display())))?;
    print_disk_speed(folder.path(), arguments.replicas).await?;
    let builder = arguments.clocks.apply(Universe::builder().replicas(arguments.replicas))?;
    let universe = builder.open(folder.path().join("universe")).await.map_err(refused)?;
    Ok((Opened::Folder(Box::new(universe)), Some(folder)))
}

async fn print_disk_speed(folder: &Path, replicas: u32) -> Result<(), Exit> {
    let mut files = vec![1, replicas];
    files.dedup();
    println!("disk            {}: append 4 KiB, fdatasync", folder.display());
    for files in files {
        let folder = folder.to_owned();
        let measured = tokio::task::spawn_blocking(move || Syncs::measure(&folder, files));
        let syncs = measured.await.map_err(Exit::failed)?.map_err(Exit::failed)?;
        let label = if files == 1 { "one file".to_owned() } else { format!("{files} at once") };
        println!("  {label:<14}{}", syncs.describe());
    }
    Ok(())
}

async fn measure(opened: &Opened, arguments: &Arguments, bar: &ProgressBar) -> Result<(), Exit> {
    let mut results = Results::begin(&arguments.files)?;
    let database = opened.handle();
    create(&database, TABLE, SCHEMA).await.map_err(failed)?;
    // Row ids are derived from the start time, so runs that start in different seconds write
    // different rows.
    let first = real_ns() / 1_000_000_000 * ROWS_OF_RUN;
    let rows = Rows {
        database: database.clone(),
        next: Arc::new(AtomicU64::new(first)),
        value_bytes: arguments.value_bytes as usize,
        with_sql: arguments.sql,
    };
    let mut random = Random::new(0);
    for _ in 0..WARMING_UP {
        rows.write(&mut random).await.map_err(failed)?;
    }
    let counts = opened.counts().await;
    let row_bytes = KEY_BYTES + u64::from(arguments.value_bytes);
    println!("universe        replicas: {}, groups: {}", counts.replicas, counts.groups);
    println!("rows            {row_bytes} bytes: a key of 8, a value of {}", arguments.value_bytes);
    println!();
    println!("{HEADER}");
    let mut acknowledged = WARMING_UP;
    let mut unknown = 0;
    for writers in &arguments.writers {
        bar.set_message(format!("{writers} writers"));
        let before = opened.counts().await;
        let began = Instant::now();
        let work = write_for(&rows, *writers, arguments.seconds, bar).await?;
        let measured = work.measured(rows.kind(), *writers, began.elapsed());
        let cost = Cost::of(&before, &opened.counts().await, work.commits() * row_bytes);
        bar.suspend(|| println!("{}", line(&measured, work.commits(), &cost)));
        results.add(measured);
        acknowledged += work.commits();
        unknown += work.unknown;
    }
    bar.finish_and_clear();
    let found = count(&database, first).await.map_err(failed)?;
    let verdict =
        if (acknowledged..=acknowledged + unknown).contains(&found) { "yes" } else { "NO" };
    println!();
    println!("rows intact     {verdict}, {found} found, {acknowledged} acknowledged");
    if unknown > 0 {
        println!("                {unknown} outcomes unknown");
    }
    match verdict {
        "yes" => results.end(),
        _ => Err(Exit::Failed("the rows differ from the acknowledged ones".into())),
    }
}

/// The rows written by a run. Cheap to clone.
#[derive(Clone)]
struct Rows {
    database: Arc<Database>,
    next: Arc<AtomicU64>,
    value_bytes: usize,
    with_sql: bool,
}

impl Rows {
    /// The name of the operation in the results.
    fn kind(&self) -> &'static str {
        if self.with_sql { "INSERT" } else { "write" }
    }

    /// Commits a new row.
    async fn write(&self, random: &mut Random) -> Result<(), Error> {
        let id = self.next.fetch_add(1, Ordering::Relaxed) as i64;
        let value = random.bytes(self.value_bytes);
        if self.with_sql {
            let values = params(&[("id", id.into()), ("value", value.into())]);
            return self.database.session().execute_with(INSERT, &values).await.map(drop);
        }
        let row = vec![id.into(), value.into()];
        let kind = MutationKind::InsertOrUpdate;
        let mutation = Mutation::new(kind, TABLE, &["id", "value"], row);
        self.database.apply(vec![mutation]).await.map(|_| ())
    }
}

/// The results for one writer, or for all writers combined.
#[derive(Default)]
struct Work {
    /// The latencies of committed transactions.
    latencies: Vec<Duration>,
    /// The number of transactions with an unknown outcome.
    unknown: u64,
}

impl Work {
    fn commits(&self) -> u64 {
        self.latencies.len() as u64
    }

    fn measured(&self, kind: &str, writers: u16, took: Duration) -> Measurement {
        Measurement::of(kind, writers, &self.latencies, took)
    }
}

/// Runs `writers` writers for the given duration.
async fn write_for(
    rows: &Rows,
    writers: u16,
    seconds: u32,
    bar: &ProgressBar,
) -> Result<Work, Exit> {
    let until = Instant::now() + Duration::from_secs(u64::from(seconds));
    let work = |number| write_until(rows.clone(), u64::from(number) + 1, until);
    let (mut all, done) = (Work::default(), bar.position());
    for work in load::with_bar(bar, load::results(&mut load::spawn((0..writers).map(work)))).await?
    {
        all.latencies.extend(work.latencies);
        all.unknown += work.unknown;
    }
    bar.set_position(done + u64::from(seconds));
    all.latencies.sort_unstable();
    Ok(all)
}

async fn write_until(rows: Rows, seed: u64, until: Instant) -> Result<Work, Error> {
    let mut random = Random::new(seed);
    let mut work = Work::default();
    while Instant::now() < until {
        let began = Instant::now();
        match rows.write(&mut random).await {
            Ok(()) => work.latencies.push(began.elapsed()),
            Err(error) if error.kind() == ErrorKind::OutcomeUnknown => work.unknown += 1,
            Err(error) => return Err(error),
        }
    }
    Ok(work)
}

/// The disk cost of the writes, summed over all replicas.
struct Cost {
    replicas: u32,
    syncs: Option<u64>,
    /// Bytes written to disk per byte of row data.
    written: Option<f64>,
}

impl Cost {
    fn of(before: &Counts, after: &Counts, user_bytes: u64) -> Cost {
        // A server's counters reset when it restarts, in which case the result is unknown.
        let more = |before: Option<u64>, after: Option<u64>| after?.checked_sub(before?);
        let written = more(before.bytes_written, after.bytes_written);
        Cost {
            replicas: after.replicas,
            syncs: more(before.syncs, after.syncs),
            written: written.map(|bytes| bytes as f64 / user_bytes.max(1) as f64),
        }
    }
}

/// The two header lines. `--help` explains the columns.
const HEADER: &str = concat!(
    "                                        syncs/commit  written per byte\n",
    "writers  commits/s   p50 ms   p99 ms      all     each      all     each"
);

fn line(measured: &Measurement, commits: u64, cost: &Cost) -> String {
    let Measurement { clients, per_second, p50_ms, p99_ms, .. } = measured;
    let syncs = cost.syncs.map(|syncs| syncs as f64 / commits.max(1) as f64);
    let replicas = f64::from(cost.replicas);
    let cell = |value: Option<f64>, decimals: usize| {
        value.map_or_else(|| "-".to_owned(), |value| format!("{value:.decimals$}"))
    };
    format!(
        "{clients:>7} {per_second:>10.0} {p50_ms:>8.2} {p99_ms:>8.2} {:>8} {:>8} {:>8} {:>8}",
        cell(syncs, 2),
        cell(syncs.map(|syncs| syncs / replicas), 2),
        cell(cost.written, 1),
        cell(cost.written.map(|written| written / replicas), 1),
    )
}

/// Counts the rows written by this run, at a timestamp later than every acknowledged commit.
async fn count(database: &Database, first: u64) -> Result<u64, Error> {
    let read = database.read_only(TimestampBound::Strong).await?;
    let all = "SELECT COUNT(*) AS n FROM bench_rows WHERE id >= @first AND id < @end";
    let ends = [("first", (first as i64).into()), ("end", ((first + ROWS_OF_RUN) as i64).into())];
    let rows = read.query(all, &params(&ends)).await?;
    match rows.collect().await?.first().and_then(|row| row.first()) {
        Some(Value::Int64(n)) => Ok(*n as u64),
        other => Err(Error::new(ErrorKind::Internal, format!("the count is {other:?}"))),
    }
}

fn bar(arguments: &Arguments) -> ProgressBar {
    if !std::io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let seconds = u64::from(arguments.seconds) * arguments.writers.len() as u64;
    let style = ProgressStyle::with_template("{bar:40} {pos}/{len} s, {msg}");
    ProgressBar::new(seconds).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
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
        let words = std::iter::once("write").chain(line.split_whitespace());
        Line::try_parse_from(words).map(|line| line.arguments)
    }

    #[test]
    fn writers_are_a_list() {
        assert_eq!(parse("").map(|a| a.writers).ok(), Some(vec![1, 16, 64]));
        assert_eq!(parse("--writers 8,2").map(|a| a.writers).ok(), Some(vec![8, 2]));
        for wrong in ["0", "1,,2", "4097", "many"] {
            assert!(parse(&format!("--writers {wrong}")).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_line_stands_below_its_header() {
        let work = Work { latencies: vec![Duration::from_millis(2); 500], unknown: 0 };
        let stats = |syncs, bytes| Counts {
            replicas: 3,
            syncs: Some(syncs),
            bytes_written: Some(bytes),
            ..Counts::default()
        };
        let cost = Cost::of(&stats(10, 1_000), &stats(1_510, 541_000), 500 * 108);
        let measured = work.measured("write", 1, Duration::from_secs(1));
        let line = super::line(&measured, 500, &cost);
        let words: Vec<&str> = line.split_whitespace().collect();
        assert_eq!(words, ["1", "500", "2.00", "2.00", "3.00", "1.00", "10.0", "3.3"]);
        assert_eq!(Some(line.len()), HEADER.lines().last().map(str::len));
        let remote = Counts { bytes_written: None, ..stats(1_510, 0) };
        let cost = Cost::of(&stats(10, 0), &remote, 500 * 108);
        assert!(super::line(&measured, 500, &cost).ends_with("1.00        -        -"));
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_short_run_finds_its_rows_and_leaves_nothing() {
        let parent = std::env::temp_dir();
        let own_folder = parent.join(format!("meridian-bench-{}", std::process::id()));
        for with in ["", "--sql"] {
            let words = format!("--writers 2 --seconds 1 {with} --folder {}", parent.display());
            let arguments = parse(&words).expect("a valid command line");
            run(arguments).await.expect("every row is found");
        }
        assert!(!own_folder.exists());
    }
}
