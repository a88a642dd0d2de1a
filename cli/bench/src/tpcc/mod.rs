//! `meridian bench tpcc`: the orders, payments and deliveries of a wholesale supplier.
//!
//! The workload is derived from TPC-C, revision 5.11, whose clauses the modules cite. Its results
//! are not comparable with published TPC-C results. Clients do not wait between transactions, they
//! choose a district for each transaction, and a delivery is not queued.

mod conditions;
mod population;
mod random;
mod terminal;
mod transactions;

use super::backend::{Backend, Connection, Dataset, Flags, Store, integer};
use super::processor::ProcessorTime;
use super::results::{Files, Measurement, Results};
use super::{Random, failed};
use crate::load;
use clap::{Args, value_parser};
use client::{Error, Params};
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use population::Scale;
use std::time::{Duration, Instant};
use terminal::{Finished, Terminal};
use transactions::{KINDS, Kind, Outcome};

/// Arguments for `meridian bench tpcc`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(flatten)]
    backend: Flags,
    /// Run this many clients at the same time; several numbers are measured one after another.
    #[arg(long, value_name = "N,N", default_value = "1,8", value_delimiter = ',',
          value_parser = value_parser!(u16).range(1..=4096))]
    clients: Vec<u16>,
    /// Run for this many seconds, per number of clients.
    #[arg(long, value_name = "S", default_value = "10", value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
    /// Load this many warehouses, each with about 500,000 rows at the default sizes.
    #[arg(long, value_name = "N", default_value = "2",
          value_parser = value_parser!(i64).range(1..=10_000))]
    warehouses: i64,
    /// Load this many customers and orders in each district.
    #[arg(long, value_name = "N", default_value = "3000",
          value_parser = value_parser!(i64).range(10..=3_000))]
    customers: i64,
    /// Load this many items, and their stock in each warehouse.
    #[arg(long, value_name = "N", default_value = "100000",
          value_parser = value_parser!(i64).range(100..=100_000))]
    items: i64,
    #[command(flatten)]
    files: Files,
}

const HEADER: &str =
    "transaction   clients    count   aborts  per second   p50 ms   p99 ms     cpu µs  server µs";

/// Runs the command.
///
/// # Errors
/// The database fails, the tables are inconsistent, or Ctrl-C is pressed.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    interrupt::install_handler();
    let backend = arguments.backend.open().await?;
    let result = or_stopped(measure(&backend, &arguments)).await;
    backend.close();
    result
}

async fn measure(backend: &Backend, arguments: &Arguments) -> Result<(), Exit> {
    let mut results = Results::begin(&arguments.files)?;
    let Arguments { warehouses, customers, items, .. } = *arguments;
    let scale = Scale { warehouses, customers, items };
    println!("{}", backend.headline().await?);
    println!("workload        derived from TPC-C; not comparable with published results");
    println!("size            {}", scale.origin());
    let store = backend.load(scale).await?;
    let mut connection = store.connect().await.map_err(failed)?;
    let mut expected = Totals::read(&mut connection).await.map_err(failed)?;
    println!();
    println!("{HEADER}");
    for clients in &arguments.clients {
        let phase = Phase::run(&store, scale, *clients, arguments).await?;
        phase.finished.iter().for_each(|transaction| expected.add(transaction));
        for (line, measured) in phase.lines() {
            println!("{line}");
            results.add(measured);
        }
    }
    let faults = verify(&mut connection, scale, expected).await.map_err(failed)?;
    println!();
    if !faults.is_empty() {
        println!("consistent      NO");
        return Err(Exit::failed(format!("the tables are inconsistent:\n{}", faults.join("\n"))));
    }
    println!("consistent      yes: 12 conditions hold, and no commit is lost");
    results.end()
}

/// Describes each inconsistency of the tables.
async fn verify(
    connection: &mut Connection,
    scale: Scale,
    expected: Totals,
) -> Result<Vec<String>, Error> {
    let violations = conditions::check(connection, scale).await?;
    let mut faults: Vec<String> = violations.iter().map(ToString::to_string).collect();
    let found = Totals::read(connection).await?;
    if found != expected {
        faults.push(format!(
            "the tables have {} orders and {} payments; the acknowledged commits give {} and {}",
            found.orders, found.payments, expected.orders, expected.payments
        ));
    }
    Ok(faults)
}

/// The numbers of rows that show a lost commit. The conditions hold if a whole transaction is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Totals {
    orders: i64,
    payments: i64,
}

impl Totals {
    async fn read(connection: &mut Connection) -> Result<Totals, Error> {
        let [orders] = connection.row("SELECT COUNT(*) FROM orders", &Params::new()).await?;
        let [payments] = connection.row("SELECT COUNT(*) FROM history", &Params::new()).await?;
        Ok(Totals { orders: integer(&orders)?, payments: integer(&payments)? })
    }

    fn add(&mut self, transaction: &Finished) {
        match (transaction.kind, transaction.outcome) {
            (Kind::NewOrder, Outcome::Committed) => self.orders += 1,
            (Kind::Payment, Outcome::Committed) => self.payments += 1,
            _ => {}
        }
    }
}

/// The measurement with one number of clients.
struct Phase {
    clients: u16,
    finished: Vec<Finished>,
    took: Duration,
    used: ProcessorTime,
}

impl Phase {
    async fn run(
        store: &Store,
        scale: Scale,
        clients: u16,
        arguments: &Arguments,
    ) -> Result<Phase, Exit> {
        let mut terminals = Vec::new();
        for number in 0..clients {
            terminals.push(Terminal {
                connection: store.connect().await.map_err(failed)?,
                scale,
                warehouse: i64::from(number) % scale.warehouses + 1,
                random: Random::new((u64::from(clients) << 16) | u64::from(number)),
            });
        }
        let before = arguments.backend.processor_time()?;
        let began = Instant::now();
        let until = began + Duration::from_secs(u64::from(arguments.seconds));
        let mut tasks = load::spawn(terminals.into_iter().map(|terminal| terminal.work(until)));
        let finished = load::results(&mut tasks).await?.into_iter().flatten().collect();
        let took = began.elapsed();
        let used = arguments.backend.processor_time()?.since(before);
        Ok(Phase { clients, finished, took, used })
    }

    /// Returns a line for each kind of transaction, and one for all of them.
    fn lines(&self) -> Vec<(String, Measurement)> {
        let kinds = KINDS.iter().map(|(kind, name, _)| self.line(name, Some(*kind)));
        kinds.chain([self.line("all", None)]).collect()
    }

    fn line(&self, name: &str, kind: Option<Kind>) -> (String, Measurement) {
        let chosen = || self.finished.iter().filter(|one| kind.is_none_or(|kind| one.kind == kind));
        let aborts: u64 = chosen().map(|one| one.aborts).sum();
        let mut latencies: Vec<Duration> = chosen().map(|one| one.latency).collect();
        latencies.sort_unstable();
        let count = latencies.len();
        let mut measured = Measurement::of(name, self.clients, &latencies, self.took);
        if kind.is_none() {
            measured = measured.with_processor_time(self.used, count);
        }
        let Measurement { clients, per_second, p50_ms, p99_ms, .. } = measured;
        let counts = format!("{name:<13} {clients:>7} {count:>8} {aborts:>8}");
        let speed = format!("{per_second:>11.1} {p50_ms:>8.2} {p99_ms:>8.2}");
        (format!("{counts} {speed} {}", measured.processor_columns()), measured)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use command::target::Opened;

    #[test]
    fn the_last_line_sums_up_all_transactions() {
        let latency = Duration::from_millis(3);
        let finished =
            |kind, aborts| Finished { kind, outcome: Outcome::Committed, latency, aborts };
        let phase = Phase {
            clients: 8,
            finished: vec![finished(Kind::NewOrder, 1), finished(Kind::Payment, 2)],
            took: Duration::from_secs(1),
            used: ProcessorTime { own: latency, server: Some(2 * latency) },
        };
        let lines = phase.lines();
        let words = |at: usize| lines[at].0.split_whitespace().collect::<Vec<&str>>().join(" ");
        assert_eq!(words(1), "payment 8 1 2 1.0 3.00 3.00 - -");
        assert_eq!(words(5), "all 8 2 3 2.0 3.00 3.00 1500.0 3000.0");
        assert!(lines.iter().all(|(line, _)| line.len() == HEADER.chars().count()));
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_lost_commit_is_noticed() {
        let universe = client::Universe::temporary().await.expect("it opens");
        let backend = Backend::Meridian(Opened::Folder(Box::new(universe)));
        let scale = Scale { warehouses: 1, customers: 10, items: 100 };
        let store = backend.load(scale).await.expect("it is loaded");
        let mut connection = store.connect().await.expect("it connects");
        let faults = verify(&mut connection, scale, Totals { orders: 101, payments: 100 }).await;
        let expected = "the tables have 100 orders and 100 payments; the acknowledged commits give 101 and 100";
        assert_eq!(faults.expect("the queries run"), [expected]);
    }
}
