//! `meridian bench search`: looks for rare words in a table with a search index.

use super::backend::{Backend, Batch, Dataset, Store};
use super::{Random, failed, millis, percentile};
use clap::{Args, value_parser};
use client::params;
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use command::target::Target;
use sql::Value;
use std::time::{Duration, Instant};

/// Arguments for `meridian bench search`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Fill the table with this many rows; several numbers are measured one after another.
    #[arg(long, value_name = "N,N", default_value = "100000,1000000", value_delimiter = ',',
          value_parser = value_parser!(i64).range(1..=1_000_000_000))]
    rows: Vec<i64>,
    /// Run each query for this many seconds.
    #[arg(long, value_name = "S", default_value = "5", value_parser = value_parser!(u64).range(1..))]
    seconds: u64,
}

const SEARCH: &str = "SELECT id FROM notes WHERE SEARCH(words, @query)";
/// A word of every row.
const COMMON: &str = "nevertheless";
const PART_ROWS: i64 = 5_000;

/// Each row has the common word, one of a thousand others, and one of its own.
#[derive(Clone, Copy)]
struct Notes {
    rows: i64,
}

impl Dataset for Notes {
    const NAME: &'static str = "bench-search";
    const SCHEMA: &'static str = "CREATE TABLE notes (id INT64 NOT NULL, body STRING(MAX),
        words TOKENLIST AS (TOKENIZE_FULLTEXT(body)) HIDDEN, PRIMARY KEY (id));
        CREATE SEARCH INDEX by_word ON notes (words)";

    fn origin(self) -> String {
        format!("{} notes", self.rows)
    }

    fn parts(self) -> u64 {
        (self.rows as u64).div_ceil(PART_ROWS as u64)
    }

    fn generate(self, part: u64) -> Vec<Batch> {
        let start = part as i64 * PART_ROWS;
        let row = |id: i64| vec![id.into(), format!("{COMMON} topic{} r{id}", id % 1_000).into()];
        vec![("notes", (start..self.rows.min(start + PART_ROWS)).map(row).collect())]
    }
}

/// Runs the command.
///
/// # Errors
/// The database fails, a result is wrong, or Ctrl-C is pressed.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    interrupt::install_handler();
    let backend = Backend::Meridian(arguments.target.open().await?);
    let result = or_stopped(async {
        println!("{}", backend.headline().await?);
        for rows in arguments.rows.iter().copied() {
            println!("\nrows            {rows}");
            let store = backend.load(Notes { rows }).await?;
            for (name, others) in [("a rare word", ""), ("and a common", COMMON)] {
                let times =
                    search(&store, rows, others, Duration::from_secs(arguments.seconds)).await?;
                let [median, slow] = [0.5, 0.99].map(|share| millis(percentile(&times, share)));
                println!("{name:<15} p50 {median:.3} ms, p99 {slow:.3} ms");
            }
        }
        Ok(())
    });
    let result = result.await;
    backend.close();
    result
}

/// Searches for the words of random rows, together with `others`. Returns the sorted times.
async fn search(
    store: &Store,
    rows: i64,
    others: &str,
    time: Duration,
) -> Result<Vec<Duration>, Exit> {
    let mut connection = store.connect().await.map_err(failed)?;
    let (mut random, start) = (Random::new(0), Instant::now());
    let mut times = Vec::new();
    while start.elapsed() < time {
        let id = random.between(0, rows - 1);
        let query = params! { "query" => format!("{others} r{id}") };
        let began = Instant::now();
        let found = connection.query(SEARCH, &query).await.map_err(failed)?;
        times.push(began.elapsed());
        if found != [[Value::from(id)]] {
            return Err(Exit::failed("a search returned wrong rows"));
        }
    }
    times.sort_unstable();
    Ok(times)
}
