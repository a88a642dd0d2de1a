//! `meridian bench statements`: the latency and the processor time of prepared statements that web
//! applications send.

mod forum;
mod sqlite;

use super::backend::{Backend, Connection, Dataset, Flags, Store, integer};
use super::results::{Files, Measurement, Results};
use super::{Random, failed};
use crate::load;
use clap::{Args, value_parser};
use client::{Error, Params};
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use forum::{Forum, Statement, WARMING};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use std::time::{Duration, Instant};

/// Arguments for `meridian bench statements`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(flatten)]
    backend: Flags,
    /// Measure SQLite instead of a universe, with a file in this folder and a thread for each client.
    #[arg(long, value_name = "DIR", group = "universe",
          conflicts_with_all = ["replicas", "clock", "tls_cert", "tls_key", "tls_ca", "server_pid", "Caches"])]
    sqlite: Option<PathBuf>,
    /// Run this many clients at the same time; several numbers are measured one after another.
    #[arg(long, value_name = "N,N", default_value = "1", value_delimiter = ',',
          value_parser = value_parser!(u16).range(1..=4096))]
    clients: Vec<u16>,
    /// Measure each statement for this many seconds, per number of clients.
    #[arg(long, value_name = "S", default_value = "5", value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
    /// Fill the largest table with this many rows.
    #[arg(long, value_name = "N", default_value = "100000",
          value_parser = value_parser!(i64).range(100..=100_000_000))]
    rows: i64,
    /// Measure these statements.
    #[arg(
        long,
        value_name = "NAME,…",
        default_value = "select,join,page,update,insert",
        value_delimiter = ','
    )]
    statements: Vec<Statement>,
    #[command(flatten)]
    files: Files,
}

/// Number of runs of a statement by each client before the measurement. PostgreSQL plans the first
/// five runs of a prepared statement one by one.
const WARM_UP_RUNS: usize = 10;
const HEADER: &str = "statement  clients  per second   p50 ms   p99 ms     cpu µs  server µs";

/// Runs the command.
///
/// # Errors
/// The database fails, a result is wrong, or Ctrl-C is pressed.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    interrupt::install_handler();
    if let Some(folder) = &arguments.sqlite {
        return or_stopped(measure_sqlite(folder, &arguments)).await;
    }
    let backend = arguments.backend.open().await?;
    let result = or_stopped(measure(&backend, &arguments)).await;
    backend.close();
    result
}

async fn measure(backend: &Backend, arguments: &Arguments) -> Result<(), Exit> {
    let results = Results::begin(&arguments.files)?;
    let forum = Forum { posts: arguments.rows };
    println!("{}", backend.headline().await?);
    println!("rows            {}", forum.origin());
    let store = backend.load(forum).await?;
    let mut connection = store.connect().await.map_err(failed)?;
    for sql in WARMING {
        connection.run(sql, &Params::new()).await.map_err(failed)?;
    }
    drop(connection);
    let time_clients = async |statement, seeds| {
        let clients = warm_up(&store, forum, statement, seeds).await.map_err(failed)?;
        let start =
            |until| clients.into_iter().map(|client| client.repeat(statement, until)).collect();
        time(statement, arguments, start).await
    };
    report(results, arguments, time_clients).await
}

async fn measure_sqlite(folder: &Path, arguments: &Arguments) -> Result<(), Exit> {
    let results = Results::begin(&arguments.files)?;
    let forum = Forum { posts: arguments.rows };
    println!("SQLite          {}", rusqlite::version());
    println!("rows            {}", forum.origin());
    let file = sqlite::File::load(folder, forum).map_err(failed)?;
    let time_threads = async |statement, seeds: Seeds| {
        file.warm(seeds.clone().count()).map_err(failed)?;
        let start = |until| {
            let mut tasks = Tasks::new();
            for seed in seeds {
                let file = file.clone();
                tasks.spawn_blocking(move || file.repeat(statement, Random::new(seed), until));
            }
            tasks
        };
        time(statement, arguments, start).await
    };
    report(results, arguments, time_threads).await
}

/// One seed for each client. No two measurements share one, or the second would find all its rows
/// in a cache that is smaller than the table.
type Seeds = std::ops::Range<u64>;

/// Measures each statement with each number of clients.
async fn report(
    mut results: Results<'_>,
    arguments: &Arguments,
    measure: impl AsyncFn(Statement, Seeds) -> Result<Measurement, Exit>,
) -> Result<(), Exit> {
    println!();
    println!("{HEADER}");
    let mut seeds = 0..1;
    for count in &arguments.clients {
        for statement in &arguments.statements {
            seeds = seeds.end..seeds.end + u64::from(*count);
            let measured = measure(*statement, seeds.clone()).await?;
            println!("{}", line(&measured));
            results.add(measured);
        }
    }
    results.end()
}

/// Returns clients that have prepared and run the statement.
async fn warm_up(
    store: &Store,
    forum: Forum,
    statement: Statement,
    seeds: Seeds,
) -> Result<Vec<Client>, Error> {
    let sql = "SELECT COALESCE(MAX(id), 0) FROM comments";
    let [last] = store.connect().await?.row(sql, &Params::new()).await?;
    let last_comment = Arc::new(AtomicI64::new(integer(&last)?));
    let mut clients = Vec::new();
    for seed in seeds {
        let mut client = Client {
            connection: store.connect().await?,
            forum,
            random: Random::new(seed),
            last_comment: last_comment.clone(),
        };
        for _ in 0..WARM_UP_RUNS {
            client.run(statement).await?;
        }
        clients.push(client);
    }
    Ok(clients)
}

/// The clients of a measurement. Each returns its latencies.
type Tasks = load::Clients<Vec<Duration>>;

/// Starts clients that repeat the statement until the time is up, and waits for them.
async fn time(
    statement: Statement,
    arguments: &Arguments,
    start: impl FnOnce(Instant) -> Tasks,
) -> Result<Measurement, Exit> {
    let before = arguments.backend.processor_time()?;
    let began = Instant::now();
    let until = began + Duration::from_secs(u64::from(arguments.seconds));
    let tasks = start(until);
    let count = tasks.len() as u16;
    let latencies = load::latencies(tasks).await?;
    let took = began.elapsed();
    let used = arguments.backend.processor_time()?.since(before);
    let measured = Measurement::of(statement.name(), count, &latencies, took);
    Ok(measured.with_processor_time(used, latencies.len()))
}

struct Client {
    connection: Connection,
    forum: Forum,
    random: Random,
    last_comment: Arc<AtomicI64>,
}

impl Client {
    async fn run(&mut self, statement: Statement) -> Result<(), Error> {
        let trial = self.forum.draw(statement, &mut self.random, &self.last_comment);
        trial.check(&self.connection.run(statement.sql(), &trial.params).await?)
    }

    /// Runs the statement at least once, and returns the latencies.
    async fn repeat(
        mut self,
        statement: Statement,
        until: Instant,
    ) -> Result<Vec<Duration>, Error> {
        let mut latencies = Vec::new();
        while latencies.is_empty() || Instant::now() < until {
            let began = Instant::now();
            self.run(statement).await?;
            latencies.push(began.elapsed());
        }
        Ok(latencies)
    }
}

fn line(measured: &Measurement) -> String {
    let Measurement { work, clients, per_second, p50_ms, p99_ms, .. } = measured;
    let processor = measured.processor_columns();
    format!("{work:<10} {clients:>7} {per_second:>11.0} {p50_ms:>8.3} {p99_ms:>8.3} {processor}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::processor::ProcessorTime;

    #[test]
    fn a_line_has_the_processor_time_of_one_statement() {
        let latencies = [Duration::from_micros(250); 1_000];
        let used = ProcessorTime { own: Duration::from_millis(80), server: None };
        let measured = Measurement::of("join", 1, &latencies, Duration::from_millis(250));
        let line = line(&measured.with_processor_time(used, latencies.len()));
        let words: Vec<&str> = line.split_whitespace().collect();
        assert_eq!(words, ["join", "1", "4000", "0.250", "0.250", "80.0", "-"]);
        assert_eq!(line.len(), HEADER.chars().count());
    }
}
