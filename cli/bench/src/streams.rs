//! `meridian bench streams`: the cost of a change stream for writers, and the delay of its records.

use super::load::{Load, during};
use super::{Random, failed, millis, percentile, spread_table};
use crate::handle::Handle;
use clap::{Args, value_parser};
use client::{Database, Error, Mutation, MutationKind, Timestamp, Value, params};
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use command::target::{Opened, Target};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// Arguments for `meridian bench streams`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Run this many writers at the same time.
    #[arg(long, value_name = "N", default_value = "16", value_parser = value_parser!(u16).range(1..=4096))]
    clients: u16,
    /// Run each kind of write on each table for this many seconds.
    #[arg(long, value_name = "S", default_value = "6", value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
}

const DATABASE: &str = "bench-streams";
const TABLES: [&str; 2] = ["plain", "watched"];
const STREAM: &str = "changes";
const HEADER: &str = "write      without /s     with /s   share";
/// The tables take turns, so that a slow period of the machine hits both.
const ROUNDS: u32 = 6;
const BODY_BYTES: usize = 100;

/// How a row is written.
#[derive(Clone, Copy)]
enum Kind {
    Insert,
    /// A mutation that replaces the row. Without a stream, it reads nothing.
    Mutation,
}

struct Writers {
    database: Arc<Database>,
    keys: AtomicU64,
    /// For each table, its mutations, and those of them that took two phases.
    mutations: [[AtomicU64; 2]; 2],
}

/// Runs the command.
///
/// # Errors
/// The database fails, the stream lacks a change, or Ctrl-C is pressed.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    interrupt::install_handler();
    let opened = arguments.target.open().await?;
    let result = or_stopped(measure(&opened, &arguments)).await;
    opened.close();
    result
}

async fn measure(opened: &Opened, arguments: &Arguments) -> Result<(), Exit> {
    let counts = opened.counts().await;
    println!("universe        replicas: {}, groups: {}", counts.replicas, counts.groups);
    let database = create(opened).await.map_err(failed)?;
    let start = now(&database).map_err(failed)?;
    let writers = Arc::new(Writers { database, keys: 0.into(), mutations: Default::default() });
    let round = Duration::from_secs(arguments.seconds.into()) / ROUNDS;
    let mut watched = 0;
    println!("\n{HEADER}");
    for (name, kind) in [("INSERT", Kind::Insert), ("mutation", Kind::Mutation)] {
        let mut rates = [0.0; 2];
        for table in (0..ROUNDS).flat_map(|_| [0, 1]) {
            let pause = async {
                tokio::time::sleep(round).await;
                Ok(())
            };
            let (load, ()) = writers.load(arguments.clients, kind, table, pause).await?;
            rates[table] += load.per_second() / f64::from(ROUNDS);
            watched += table * load.count();
        }
        let [without, with] = rates;
        println!("{name:<9} {without:>11.0} {with:>11.0} {:>5.0} %", 100.0 * with / without);
    }
    let [without, with] = writers
        .mutations
        .each_ref()
        .map(|[all, two]| format!("{} of {}", two.load(Relaxed), all.load(Relaxed)));
    println!("\ntwo phases      {without} mutations without the stream, {with} with it");

    let (load, delays) =
        writers.load(1, Kind::Insert, 1, delays(&writers.database, round * ROUNDS)).await?;
    let [median, slow] = [0.5, 0.99].map(|share| millis(percentile(&delays, share)));
    println!("delay           p50 {median:.0} ms, p99 {slow:.0} ms from a commit to its record");
    let (written, read) =
        (watched + load.count(), changes(&writers.database, start).await.map_err(failed)?);
    if read != written {
        return Err(Exit::failed(format!("the stream has {read} changes for {written} writes")));
    }
    println!("changes         {read}, one for each write");
    writers.database.databases().drop_database(DATABASE).await.map_err(failed)
}

/// Creates both tables, spreads them over the groups, and gives the stream its lanes.
async fn create(opened: &Opened) -> Result<Arc<Database>, Error> {
    let databases = opened.handle().databases().clone();
    if databases.list().await?.iter().any(|name| name == DATABASE) {
        databases.drop_database(DATABASE).await?;
    }
    let [plain, watched] = TABLES
        .map(|name| format!("CREATE TABLE {name} (id INT64, body BYTES(MAX)) PRIMARY KEY (id)"));
    let stream = format!("CREATE CHANGE STREAM {STREAM} FOR watched");
    let database = databases.create(DATABASE, &[&plain, &watched, &stream]).await?;
    for table in TABLES {
        spread_table(&database, table, &[i64::MIN / 2, 0, i64::MAX / 2].map(Value::from)).await?;
    }
    database.leased_schema().tend_streams().await?;
    Ok(database)
}

fn now(database: &Database) -> Result<Timestamp, Error> {
    Ok(database.client().now()?.latest())
}

impl Writers {
    async fn load<T>(
        self: &Arc<Self>,
        clients: u16,
        kind: Kind,
        table: usize,
        end: impl Future<Output = Result<T, Error>>,
    ) -> Result<(Load, T), Exit> {
        let writers = self.clone();
        during(clients, end, move |_| writers.clone().write(kind, table)).await
    }

    async fn write(self: Arc<Self>, kind: Kind, table: usize) -> Result<(), Error> {
        let mut random = Random::new(self.keys.fetch_add(1, Relaxed));
        let (id, body) = (random.next().cast_signed(), Value::Bytes(random.bytes(BODY_BYTES)));
        let name = TABLES[table];
        if let Kind::Insert = kind {
            let sql = format!("INSERT INTO {name} (id, body) VALUES (@id, @body)");
            let (sql, params) = (&sql, &params! { "id" => id, "body" => body });
            self.database.run(|txn| async move { txn.execute(sql, params).await }).await?;
            return Ok(());
        }
        let row = Mutation::new(
            MutationKind::InsertOrUpdate,
            name,
            &["id", "body"],
            vec![id.into(), body],
        );
        let proof = self.database.apply(vec![row]).await?.certificate;
        let [all, two] = &self.mutations[table];
        all.fetch_add(proof.is_some().into(), Relaxed);
        two.fetch_add(proof.is_some_and(|proof| !proof.prepared.is_empty()).into(), Relaxed);
        Ok(())
    }
}

/// Follows the stream for a while. Returns the age of each batch at its arrival, sorted.
async fn delays(database: &Database, time: Duration) -> Result<Vec<Duration>, Error> {
    let mut watch = database
        .watch(STREAM)
        .until(now(database)?.plus_micros(time.as_micros() as u64))
        .start()
        .await?;
    let mut delays = Vec::new();
    while let Some(batch) = watch.next().await? {
        let delay = now(database)?.since(batch.timestamp());
        delays.extend(batch.changes().map(|_| delay));
    }
    delays.sort_unstable();
    Ok(delays)
}

async fn changes(database: &Database, after: Timestamp) -> Result<usize, Error> {
    let mut watch = database.watch(STREAM).after(after).until(now(database)?).start().await?;
    let mut count = 0;
    while let Some(batch) = watch.next().await? {
        count += batch.changes().count();
    }
    Ok(count)
}
