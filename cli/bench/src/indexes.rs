//! `meridian bench indexes`: measures inserts and reads with indexes, and how fast indexes are
//! filled.

use super::load::{Load, during, each};
use super::{Random, failed};
use crate::handle::Handle;
use clap::{Args, value_parser};
use client::{Database, Error, Mutation, MutationKind, TimestampBound, params};
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use command::target::{Opened, Target};
use sql::{ErrorKind, Row, Value};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use truetime::providers::real_ns;

/// Arguments for `meridian bench indexes`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Run this many clients at the same time; several numbers are measured one after another.
    #[arg(long, value_name = "N,N", default_value = "1,16", value_delimiter = ',',
          value_parser = value_parser!(u16).range(1..=4096))]
    clients: Vec<u16>,
    /// Measure each kind of insert and read for this many seconds.
    #[arg(long, value_name = "S", default_value = "3", value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
    /// Import this many rows, rounded down to thousands.
    #[arg(long, value_name = "ROWS", default_value = "100000",
          value_parser = value_parser!(u64).range(1_000..=10_000_000))]
    rows: u64,
}

/// The tables used for inserts, with their indexed columns.
const TABLES: [(&str, &[&str]); 3] =
    [("no_index", &[]), ("one_index", &["a"]), ("three_indexes", &["a", "b", "c"])];
/// The table that is imported, and indexed afterwards.
const IMPORTED: &str = "imported";
const COLUMNS: [&str; 5] = ["id", "a", "b", "c", "value"];
const VALUE_BYTES: usize = 108;
/// Number of rows per import transaction.
const BATCH_ROWS: u64 = 1_000;
/// Number of concurrent import transactions, as in `meridian import`.
const BATCHES_AT_ONCE: u16 = 6;
/// The gap between the ids of consecutive imported rows. Rows inserted later get ids within the
/// gaps.
const GAP: u64 = 1 << 20;
const HEADER: &str =
    "operation                  clients  per second   p50 ms   p99 ms    share    syncs";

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
    let databases = opened.handle().databases().clone();
    // The name contains the start time, so runs that start in different seconds use different
    // databases.
    let name = format!("bench-indexes-{}", real_ns() / 1_000_000_000);
    let schema = schema();
    let schema: Vec<&str> = schema.iter().map(|statement| &statement[..]).collect();
    let database = databases.create(&name, &schema).await.map_err(failed)?;
    let counts = opened.counts().await;
    println!("universe        replicas: {}, groups: {}", counts.replicas, counts.groups);
    println!("rows            {} imported", arguments.rows / BATCH_ROWS * BATCH_ROWS);
    println!();
    println!("{HEADER}");
    let imported = arguments.rows / BATCH_ROWS * BATCH_ROWS;
    let bench =
        Bench { opened, arguments, rows: Rows { database, imported, next: Arc::default() } };
    let measured = bench.run().await;
    let dropped = databases.drop_database(&name).await.map_err(failed);
    measured.and(dropped)
}

fn schema() -> Vec<String> {
    let table = |name: &str| {
        format!(
            "CREATE TABLE {name} (
               id INT64 NOT NULL, a INT64 NOT NULL, b INT64 NOT NULL, c INT64 NOT NULL,
               value BYTES(MAX) NOT NULL,
             ) PRIMARY KEY (id)"
        )
    };
    let mut statements = vec![table(IMPORTED)];
    for (name, indexed) in TABLES {
        statements.push(table(name));
        let index = |column: &&str| format!("CREATE INDEX {name}_{column} ON {name} ({column})");
        statements.extend(indexed.iter().map(index));
    }
    statements
}

struct Bench<'b> {
    opened: &'b Opened,
    arguments: &'b Arguments,
    rows: Rows,
}

impl Bench<'_> {
    async fn run(&self) -> Result<(), Exit> {
        for clients in &self.arguments.clients {
            let mut base = None;
            for (table, indexed) in TABLES {
                let label = match indexed.len() {
                    0 => "insert, no index".to_owned(),
                    1 => "insert, 1 index".to_owned(),
                    count => format!("insert, {count} indexes"),
                };
                let end = self.some_seconds();
                let ((load, ()), syncs) = self.insert(table, *clients, end).await?;
                let of = *base.get_or_insert(load.per_second());
                Line::of(&label, *clients, &load).share(of).syncs(syncs).print();
            }
        }
        self.fill().await?;
        for clients in &self.arguments.clients {
            let by_key = self.read("id", *clients).await?;
            Line::of("read by primary key", *clients, &by_key).print();
            let by_index = self.read("a", *clients).await?;
            let line = Line::of("read by UNIQUE index", *clients, &by_index);
            line.share(by_key.per_second()).print();
        }
        Ok(())
    }

    /// Measures an import, the creation of indexes on the imported rows, and inserts before and
    /// during index creation.
    async fn fill(&self) -> Result<(), Exit> {
        let rows = self.rows.clone();
        let import = move |batch| rows.clone().import(batch);
        let load = each(BATCHES_AT_ONCE, self.rows.imported / BATCH_ROWS, import).await?;
        let imported = load.per_second() * BATCH_ROWS as f64;
        Line::new("import, rows", BATCHES_AT_ONCE, imported).print();

        let clients = self.arguments.clients.iter().copied().max().unwrap_or(1);
        let ((before, ()), syncs) = self.insert(IMPORTED, clients, self.some_seconds()).await?;
        Line::of("insert before a fill", clients, &before).syncs(syncs).print();
        let end = self.rows.index("CREATE INDEX by_b ON imported (b)");
        let ((meanwhile, _), syncs) = self.insert(IMPORTED, clients, end).await?;
        let line = Line::of("insert during a fill", clients, &meanwhile);
        line.share(before.per_second()).syncs(syncs).print();

        for (label, statement) in [
            ("fill, rows", "CREATE INDEX by_c ON imported (c)"),
            ("fill a UNIQUE index, rows", "CREATE UNIQUE INDEX by_a ON imported (a)"),
        ] {
            let inserted = (before.count() + meanwhile.count()) as u64;
            let took = self.rows.index(statement).await.map_err(failed)?;
            let per_second = (self.rows.imported + inserted) as f64 / took.as_secs_f64();
            Line::new(label, 1, per_second).share(imported).print();
        }
        Ok(())
    }

    /// Sleeps for `--seconds`. A measurement runs until this future completes.
    async fn some_seconds(&self) -> Result<(), Error> {
        tokio::time::sleep(Duration::from_secs(u64::from(self.arguments.seconds))).await;
        Ok(())
    }

    /// Inserts single rows until `end` completes. Also returns the number of disk syncs per commit.
    async fn insert<T>(
        &self,
        table: &'static str,
        clients: u16,
        end: impl Future<Output = Result<T, Error>>,
    ) -> Result<((Load, T), Option<f64>), Exit> {
        let before = self.opened.counts().await.syncs;
        let rows = self.rows.clone();
        let measured = during(clients, end, move |_| rows.clone().insert(table)).await?;
        let after = self.opened.counts().await.syncs;
        // A server's counters reset when it restarts, in which case the number of syncs is unknown.
        let syncs = after.zip(before).and_then(|(after, before)| after.checked_sub(before));
        let commits = measured.0.count().max(1) as f64;
        Ok((measured, syncs.map(|syncs| syncs as f64 / commits)))
    }

    /// Looks up imported rows by `column`.
    async fn read(&self, column: &'static str, clients: u16) -> Result<Load, Exit> {
        let rows = self.rows.clone();
        let read = move |number| rows.clone().read(column, number);
        Ok(during(clients, self.some_seconds(), read).await?.0)
    }
}

/// The rows in the database. Cheap to clone.
#[derive(Clone)]
struct Rows {
    database: Arc<Database>,
    /// The number of imported rows.
    imported: u64,
    /// The number of rows that were inserted one by one.
    next: Arc<AtomicU64>,
}

impl Rows {
    /// Inserts a row with a new id, which lies between the ids of two imported rows.
    async fn insert(self, table: &'static str) -> Result<(), Error> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let id = number % self.imported * GAP + 1 + number / self.imported;
        self.database.apply(vec![mutation(table, id)]).await.map(drop)
    }

    async fn import(self, batch: u64) -> Result<(), Error> {
        let rows = batch * BATCH_ROWS..(batch + 1) * BATCH_ROWS;
        let rows = rows.map(|number| mutation(IMPORTED, number * GAP));
        self.database.apply(rows.collect()).await.map(drop)
    }

    /// Creates an index, and returns how long that took.
    async fn index(&self, statement: &str) -> Result<Duration, Error> {
        let began = std::time::Instant::now();
        self.database.session().execute(statement).await?;
        Ok(began.elapsed())
    }

    /// Looks up an imported row by its value in `column`.
    async fn read(self, column: &'static str, number: u64) -> Result<(), Error> {
        let id = Random::new(number).next() % self.imported * GAP;
        let (column_index, sql) = match column {
            "id" => (0, "SELECT * FROM imported WHERE id = @value"),
            _ => (1, "SELECT * FROM imported WHERE a = @value"),
        };
        let parameters = params(&[("value", row(id).swap_remove(column_index))]);
        let read = self.database.begin_read_only(TimestampBound::Strong).await?;
        let found = read.query(sql, &parameters).await?.collect().await?;
        match &found[..] {
            [found] if *found == row(id) => Ok(()),
            _ => {
                let message =
                    format!("row {id}, read by `{column}`, is missing or has wrong values");
                Err(Error::new(ErrorKind::Internal, message))
            }
        }
    }
}

fn mutation(table: &str, id: u64) -> Mutation {
    Mutation::new(MutationKind::Insert, table, &COLUMNS, row(id))
}

/// Returns the row with the given id. The other values are derived from the id, and the value of
/// column `a` is unique.
fn row(id: u64) -> Row {
    let mut random = Random::new(id);
    let mut column = || Value::Int64(random.next() as i64);
    let a = column();
    let b = column();
    let c = column();
    vec![Value::Int64(id as i64), a, b, c, random.bytes(VALUE_BYTES).into()]
}

/// A line of the printed results.
struct Line<'l> {
    label: &'l str,
    clients: u16,
    per_second: f64,
    /// The p50 and p99 latencies, in milliseconds.
    millis: Option<(f64, f64)>,
    share: Option<f64>,
    syncs: Option<f64>,
}

impl Line<'_> {
    fn new(label: &str, clients: u16, per_second: f64) -> Line<'_> {
        Line { label, clients, per_second, millis: None, share: None, syncs: None }
    }

    fn of<'l>(label: &'l str, clients: u16, load: &Load) -> Line<'l> {
        let millis = Some((load.millis(0.50), load.millis(0.99)));
        Line { millis, ..Line::new(label, clients, load.per_second()) }
    }

    fn share(self, of: f64) -> Self {
        Line { share: Some(self.per_second / of), ..self }
    }

    fn syncs(self, syncs: Option<f64>) -> Self {
        Line { syncs, ..self }
    }

    fn text(&self) -> String {
        let cell = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
        let millis = |value: Option<f64>| cell(value.map(|value| format!("{value:.2}")));
        format!(
            "{:<26} {:>7} {:>11.0} {:>8} {:>8} {:>8} {:>8}",
            self.label,
            self.clients,
            self.per_second,
            millis(self.millis.map(|(p50, _)| p50)),
            millis(self.millis.map(|(_, p99)| p99)),
            cell(self.share.map(|share| format!("{:.0} %", share * 100.0))),
            millis(self.syncs),
        )
    }

    fn print(&self) {
        println!("{}", self.text());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        arguments: Arguments,
    }

    #[test]
    fn a_line_stands_below_its_header() {
        let line = Line::new("fill a UNIQUE index, rows", 1, 30_000.0).share(60_000.0);
        let text = line.text();
        assert_eq!(text.len(), HEADER.len());
        assert!(text.ends_with("30000        -        -     50 %        -"), "{text}");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_short_run_finds_its_rows_and_leaves_no_database() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let data = folder.path().join("universe");
        let words = "indexes --clients 2 --seconds 1 --rows 2000 --data";
        let words = words.split(' ').chain(data.to_str());
        let command = Command::try_parse_from(words).expect("a valid command line");
        run(command.arguments).await.expect("every row is found");
        let universe = client::Universe::open(&data).await.expect("it opens");
        assert_eq!(universe.databases().list().await.expect("readable"), ["main"]);
    }
}
