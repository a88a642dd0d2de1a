//! `meridian bench sustain`: reads and updates a large table for a long time, and shows how
//! throughput and latency change.

mod chart;

use super::backend::{Batch, Connection, Dataset, Flags, Store};
use super::processor::ProcessorTime;
use super::{Random, failed, millis, percentile};
use crate::load;
use clap::{Args, value_parser};
use client::{Error, params};
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use sql::Value;
use std::fmt::Write;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// Arguments for `meridian bench sustain`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(flatten)]
    backend: Flags,
    /// Run this many clients at the same time.
    #[arg(long, value_name = "N", default_value = "16", value_parser = value_parser!(u16).range(1..=4096))]
    clients: u16,
    /// Fill the table with this many rows of 200 bytes.
    #[arg(long, value_name = "N", default_value = "1000000",
          value_parser = value_parser!(i64).range(1..=10_000_000_000))]
    rows: i64,
    /// Run for this many seconds.
    #[arg(long, value_name = "S", default_value = "600", value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
    /// Print a line after this many seconds.
    #[arg(long, value_name = "S", default_value = "10", value_parser = value_parser!(u32).range(1..))]
    every: u32,
    /// Draw the lines as a chart in this SVG file.
    #[arg(long, value_name = "FILE")]
    chart: Option<PathBuf>,
}

const HEADER: &str = "second    reads/s   p50 ms   p99 ms   updates/s   p50 ms   p99 ms";
/// One operation in this many is an update.
const UPDATE_ONE_IN: usize = 5;
const PART_ROWS: i64 = 5_000;
/// The random numbers in a row. Each has 16 hexadecimal digits.
const ROW_NUMBERS: usize = 12;

/// The table. A row's text is derived from its key, so each read is checked.
#[derive(Clone, Copy)]
struct Records {
    rows: i64,
}

impl Dataset for Records {
    const NAME: &'static str = "bench-sustain";
    const SCHEMA: &'static str = "CREATE TABLE records (
        id INT64 NOT NULL, body STRING(200) NOT NULL, visits INT64 NOT NULL, PRIMARY KEY (id))";

    fn origin(self) -> String {
        format!("{} records", self.rows)
    }

    fn parts(self) -> u64 {
        (self.rows as u64).div_ceil(PART_ROWS as u64)
    }

    fn generate(self, part: u64) -> Vec<Batch> {
        let start = part as i64 * PART_ROWS;
        let ids = start..self.rows.min(start + PART_ROWS);
        vec![("records", ids.map(|id| vec![id.into(), body(id), 0.into()]).collect())]
    }
}

/// A text that hardly compresses.
fn body(id: i64) -> Value {
    let mut random = Random::new(id as u64);
    let mut text = String::new();
    for _ in 0..ROW_NUMBERS {
        let _ = write!(text, "{:016x}", random.next()); // writing to a string cannot fail
    }
    text.into()
}

/// The operations of one kind in one interval.
#[derive(Clone, Copy)]
struct Rate {
    per_second: f64,
    p50_ms: f64,
    p99_ms: f64,
}

impl Rate {
    fn of(mut latencies: Vec<Duration>, took: Duration) -> Rate {
        latencies.sort_unstable();
        let [p50_ms, p99_ms] = [0.5, 0.99].map(|share| millis(percentile(&latencies, share)));
        Rate { per_second: latencies.len() as f64 / took.as_secs_f64(), p50_ms, p99_ms }
    }
}

/// The second at which an interval has ended, with its reads and its updates.
type Interval = (u32, [Rate; 2]);

/// Runs the command.
///
/// # Errors
/// The database fails, a result is wrong, the chart cannot be written, or Ctrl-C is pressed.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    interrupt::install_handler();
    let backend = arguments.backend.open().await?;
    let result = or_stopped(async {
        let records = Records { rows: arguments.rows };
        println!("{}", backend.headline().await?);
        println!("rows            {}", records.origin());
        measure(&backend.load(records).await?, &arguments).await
    });
    let result = result.await;
    backend.close();
    result
}

async fn measure(store: &Store, arguments: &Arguments) -> Result<(), Exit> {
    let mut clients = Vec::new();
    for number in 0..arguments.clients {
        let connection = store.connect().await.map_err(failed)?;
        let random = Random::new(Random::new(number.into()).next());
        clients.push(Client { connection, random, rows: arguments.rows });
    }
    println!("\n{HEADER}");
    let before = arguments.backend.processor_time()?;
    let mut intervals: Vec<Interval> = Vec::new();
    for start in (0..arguments.seconds).step_by(arguments.every as usize) {
        let seconds = arguments.every.min(arguments.seconds - start);
        let rates = interval(&mut clients, Duration::from_secs(seconds.into())).await?;
        let [reads, updates] = rates.map(|rate| {
            format!("{:>10.0} {:>8.2} {:>8.2}", rate.per_second, rate.p50_ms, rate.p99_ms)
        });
        println!("{:>6} {reads}  {updates}", start + seconds);
        intervals.push((start + seconds, rates));
        // Drawing each time reports a wrong path early, and leaves a chart after Ctrl-C.
        if let Some(path) = &arguments.chart {
            let drawn = chart::draw(path, &intervals);
            drawn.map_err(|error| Exit::failed(format!("{}: {error}", path.display())))?;
        }
    }
    let ProcessorTime { own, server } = arguments.backend.processor_time()?.since(before);
    let server = server.map(|time| format!(", {:.1} s in the server", time.as_secs_f64()));
    println!("\nprocessor time  {:.1} s here{}", own.as_secs_f64(), server.unwrap_or_default());
    Ok(())
}

async fn interval(clients: &mut Vec<Client>, length: Duration) -> Result<[Rate; 2], Exit> {
    let began = Instant::now();
    let mut tasks = load::spawn(clients.drain(..).map(|it| it.repeat(began + length)));
    let mut all = [Vec::new(), Vec::new()];
    for (client, latencies) in load::results(&mut tasks).await? {
        clients.push(client);
        all.iter_mut().zip(latencies).for_each(|(all, more)| all.extend(more));
    }
    let took = began.elapsed();
    Ok(all.map(|latencies| Rate::of(latencies, took)))
}

struct Client {
    connection: Connection,
    random: Random,
    rows: i64,
}

impl Client {
    /// Returns the latencies of the reads and of the updates.
    async fn repeat(mut self, until: Instant) -> Result<(Client, [Vec<Duration>; 2]), Error> {
        let mut latencies = [Vec::new(), Vec::new()];
        while Instant::now() < until {
            let id = (self.random.next() % self.rows as u64) as i64;
            let updates = self.random.below(UPDATE_ONE_IN) == 0;
            let began = Instant::now();
            if updates {
                self.update(id).await?
            } else {
                self.read(id).await?
            }
            latencies[usize::from(updates)].push(began.elapsed());
        }
        Ok((self, latencies))
    }

    async fn read(&mut self, id: i64) -> Result<(), Error> {
        let sql = "SELECT body FROM records WHERE id = @id";
        if self.connection.query(sql, &params! { "id" => id }).await? != [[body(id)]] {
            return Err(Error::internal(format!("a read returned a wrong row for record {id}")));
        }
        Ok(())
    }

    async fn update(&mut self, id: i64) -> Result<(), Error> {
        let sql = "UPDATE records SET visits = visits + 1 WHERE id = @id";
        self.connection.change(1, sql, &params! { "id" => id }).await
    }
}
