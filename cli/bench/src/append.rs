//! `meridian bench append`: runs transactions that append their ids to lists, like the list-append
//! workload of the checker Elle.
//!
//! A list is a row that holds the ids of all transactions that wrote it, oldest first, so a reader
//! sees all earlier writers. If two readers see different versions of a list, the shorter must be a
//! prefix of the longer. Some transactions read a few lists in different groups and append to some
//! of those lists. The rest only read, either with locks, or without locks at the current time or a
//! past timestamp. Every kind of anomaly shows up in these reads.

use super::recording::{Draft, ReadResult, Recording};
use super::tally::{Tally, Totals};
use super::{Random, create, failed, quarters, spread_table};
use crate::handle::Handle;
use crate::load;
use ::history::file::Header;
use ::history::{Cell, Kind};
use bytes::Bytes;
use clap::{Args, value_parser};
use client::{CommitReceipt, Error, TimestampBound, Transaction, params};
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use command::target::{Opened, Target};
use indicatif::{ProgressBar, ProgressStyle};
use proto::TxnId;
use proto::request::LockMode;
use serde_json::json;
use sql::catalog::Table;
use sql::{ErrorKind, Row, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::io::IsTerminal;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use truetime::providers::real_ns;

/// Arguments for `meridian bench append`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Run this many clients at the same time.
    #[arg(long, value_name = "N", default_value = "16", value_parser = value_parser!(u16).range(1..=4096))]
    clients: u16,
    /// Run for this many seconds, or until SIGTERM.
    #[arg(long, value_name = "S", default_value = "10", value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
    /// Use this many lists at the same time.
    #[arg(long, value_name = "N", default_value = "12", value_parser = value_parser!(u32).range(1..=10_000))]
    keys: u32,
    /// Use this seed for the choices of the clients [default: random, and printed].
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Write the history to this file, as JSON lines.
    #[arg(long, value_name = "FILE")]
    history: PathBuf,
    /// Print one JSON object instead of text.
    #[arg(long)]
    json: bool,
}

const TABLE: &str = "bench_lists";
const SCHEMA: &str = "CREATE TABLE bench_lists (
  id INT64 NOT NULL,
  writers BYTES(MAX) NOT NULL,
) PRIMARY KEY (id)";
/// A list is replaced by a new one once it has this many writers.
const LENGTH_MAX: usize = 64;
/// Maximum number of lists in one transaction.
const LISTS_MAX: usize = 4;
/// Maximum staleness of a stale read, in milliseconds.
const AGO_MS_MAX: usize = 500;
/// Number of list ids reserved for each run. The first id is the run's start time in seconds,
/// multiplied by this number.
const LISTS_OF_RUN: u64 = 1 << 24;

/// Runs the command.
///
/// # Errors
/// The universe fails, no transaction was committed, or Ctrl-C is pressed.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    interrupt::install_handler();
    let opened = arguments.target.open().await?;
    let bar = bar(arguments.seconds);
    let ended = append(&opened, &arguments, &bar).await;
    bar.finish_and_clear();
    opened.close();
    ended
}

async fn append(opened: &Opened, arguments: &Arguments, bar: &ProgressBar) -> Result<(), Exit> {
    let database = opened.handle();
    create(&database, TABLE, SCHEMA).await.map_err(failed)?;
    let seed = arguments.seed.unwrap_or_else(real_ns);
    // List ids are derived from the start time, so runs that start in different seconds use
    // different lists.
    let first = real_ns() / 1_000_000_000 * LISTS_OF_RUN;
    let ids: Vec<i64> = (first..).take(arguments.keys as usize).map(|id| id as i64).collect();
    spread_table(&database, TABLE, &quarters(&ids)).await.map_err(failed)?;
    let header = Header { universe: opened.id(), ..Header::default() };
    let lists = Lists {
        recording: Recording::begin(database, &arguments.history, header)?,
        tally: Arc::new(Tally::begin()),
        first,
        generations: (0..arguments.keys).map(|_| AtomicU64::new(0)).collect(),
    };
    let worked = work(&lists, arguments, seed, bar).await;
    let unsettled = or_stopped(lists.settle()).await?;
    worked?; // deferred until here, so that the history is written out even after an error
    bar.finish_and_clear();
    let totals = Arc::into_inner(lists.tally).map(Tally::end);
    let totals = totals.ok_or_else(|| Exit::failed("a client is still at work"))?;
    print(&totals, arguments, seed, unsettled);
    if totals.commits() == 0 {
        return Err(Exit::Failed("nothing was committed".into()));
    }
    Ok(())
}

/// Runs all clients until the time is up.
async fn work(
    lists: &Lists,
    arguments: &Arguments,
    seed: u64,
    bar: &ProgressBar,
) -> Result<(), Exit> {
    let end = load::End::after(arguments.seconds)?;
    let clients = (1..=u32::from(arguments.clients)).map(|number| {
        let random = Random::new(seed.wrapping_add(u64::from(number) << 32));
        Client { number, lists: lists.clone(), random }.work(end.clone())
    });
    load::with_bar(bar, load::until_stopped(load::spawn(clients))).await
}

fn print(totals: &Totals, arguments: &Arguments, seed: u64, unsettled: usize) {
    if arguments.json {
        let mut object = totals.object();
        let more = [
            ("workload", json!("append")),
            ("clients", json!(arguments.clients)),
            ("keys", json!(arguments.keys)),
            ("seed", json!(seed)),
            ("outcomes_unsettled", json!(unsettled)),
        ];
        object.extend(more.into_iter().map(|(name, value)| (name.to_owned(), value)));
        println!("{}", serde_json::Value::from(object));
        return;
    }
    println!("clients         {}, {} lists, seed {seed}", arguments.clients, arguments.keys);
    totals.lines().iter().for_each(|line| println!("{line}"));
    println!("history         {}", arguments.history.display());
}

fn bar(seconds: u32) -> ProgressBar {
    if !std::io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{bar:40} {pos}/{len} s");
    let style = style.unwrap_or_else(|_| ProgressStyle::default_bar());
    ProgressBar::new(u64::from(seconds)).with_style(style)
}

/// The lists used by a run. Cheap to clone.
#[derive(Clone)]
struct Lists {
    recording: Recording,
    tally: Arc<Tally>,
    /// The id of the first list.
    first: u64,
    /// A run uses `--keys` lists at a time, each at its own index ("place"). For each place, this
    /// counts how many times a long list has been replaced by a new one.
    generations: Arc<[AtomicU64]>,
}

impl Lists {
    /// Returns the id of the list currently in use at index `slot`.
    fn at(&self, slot: usize) -> i64 {
        let generation = self.generations[slot].load(Ordering::Relaxed);
        let number = generation * self.generations.len() as u64 + slot as u64;
        i64::try_from(self.first + number % LISTS_OF_RUN).unwrap_or(i64::MAX)
    }

    /// Replaces a list if it has become too long.
    fn seen(&self, id: i64, length: usize) {
        let number = (id as u64).wrapping_sub(self.first);
        let slots = self.generations.len() as u64;
        let slot = number % self.generations.len() as u64;
        if length >= LENGTH_MAX {
            let generation = number / slots;
            self.generations[slot as usize].fetch_max(generation + 1, Ordering::Relaxed);
        }
    }

    async fn settle(&self) -> Result<usize, Exit> {
        let catalog = self.recording.database().catalog().await;
        let key_of = |name: &[u8]| {
            let id: i64 = std::str::from_utf8(name).ok()?.parse().ok()?;
            catalog.table(TABLE).ok()?.encode_key(&row(id, &[])).ok()
        };
        self.recording.settle(key_of).await
    }
}

fn name(id: i64) -> Bytes {
    id.to_string().into()
}

fn row(id: i64, writers: &[u8]) -> Row {
    vec![id.into(), Value::Bytes(writers.to_vec())]
}

/// Decodes the list in a row.
fn cell(row: &[Value]) -> Result<Cell, Error> {
    let internal_error = |message: String| Error::new(ErrorKind::Internal, message);
    match row.get(1) {
        Some(Value::Bytes(bytes)) => {
            Cell::decode(bytes).map_err(|error| internal_error(format!("{row:?}: {error}")))
        }
        _ => Err(internal_error(format!("{row:?} is not a list"))),
    }
}

/// The lists that a transaction uses.
struct Plan {
    ids: Vec<i64>,
    /// How many lists the transaction appends to, counting from the start of `ids`.
    appended: usize,
    mode: LockMode,
}

struct Client {
    /// The client number, starting at 1.
    number: u32,
    lists: Lists,
    random: Random,
}

impl Client {
    async fn work(mut self, end: load::End) -> Result<(), Error> {
        while !end.has_come() {
            let ids = self.choose();
            let done = match self.random.below(10) {
                0 => self.read_snapshot(&ids, None).await,
                1 => {
                    // Reads cannot go back to a time before the table was created.
                    let ago = Duration::from_millis(self.random.below(AGO_MS_MAX) as u64);
                    let ago = ago.min(self.lists.tally.elapsed() / 2);
                    self.read_snapshot(&ids, Some(ago)).await
                }
                kind => {
                    let appended = if kind == 2 { 0 } else { 1 + self.random.below(ids.len()) };
                    let mode = [LockMode::Shared, LockMode::Exclusive][self.random.below(2)];
                    self.append(Plan { ids, appended, mode }).await
                }
            };
            if let Err(error) = done {
                self.lists.tally.failed(error).await?;
            }
        }
        Ok(())
    }

    /// Chooses one to four different lists.
    fn choose(&mut self) -> Vec<i64> {
        let slots = self.lists.generations.len();
        let count = 1 + self.random.below(LISTS_MAX.min(slots));
        let mut chosen = BTreeSet::new();
        while chosen.len() < count {
            chosen.insert(self.random.below(slots));
        }
        // The transaction appends to the lists at the start of `ids`. Rotate `ids` randomly, so
        // that any list can come first.
        let mut ids: Vec<i64> = chosen.into_iter().map(|slot| self.lists.at(slot)).collect();
        let rotation = self.random.below(count);
        ids.rotate_left(rotation);
        ids
    }

    /// Runs a locking transaction that reads lists and appends to some of them.
    async fn append(&self, plan: Plan) -> Result<(), Error> {
        let plan = &plan;
        let tally = &self.lists.tally;
        let began = Instant::now();
        let work = |txn: Transaction, draft: Draft| async move {
            tally.attempts().fetch_add(1, Ordering::Relaxed);
            self.append_once(&txn, &draft, plan).await
        };
        let (_, _): (TxnId, CommitReceipt) = self.lists.recording.run(self.number, work).await?;
        tally.committed(began.elapsed());
        Ok(())
    }

    async fn append_once(
        &self,
        txn: &Transaction,
        draft: &Draft,
        plan: &Plan,
    ) -> Result<(), Error> {
        let table = txn.catalog().table(TABLE)?;
        let key = |id: &i64| table.encode_key(&row(*id, &[]));
        let keys = plan.ids.iter().map(key).collect::<Result<Vec<_>, _>>()?;
        let values = txn.inner().get_many(&keys, plan.mode).await?;
        for (slot, ((id, key), value)) in plan.ids.iter().zip(&keys).zip(values).enumerate() {
            let before = value.map(|value| decoded(table, key, &value)).transpose()?.flatten();
            if slot < plan.appended {
                let after = Cell::append(txn.inner().id(), before.as_ref());
                super::write_row(txn, TABLE, row(*id, &after.encode())).await?;
                draft.write(name(*id), after);
            }
            self.record_read(*id, before.as_ref());
            draft.read(name(*id), before);
        }
        Ok(())
    }

    /// Reads lists without locks at a single timestamp, which is `ago` in the past, or the current
    /// time if `ago` is `None`.
    async fn read_snapshot(&self, ids: &[i64], ago: Option<Duration>) -> Result<(), Error> {
        let recording = &self.lists.recording;
        let began = Instant::now();
        let began_ns = recording.now_ns();
        let (kind, bound) = match ago {
            None => (Kind::Strong, TimestampBound::Strong),
            Some(ago) => (Kind::Stale, TimestampBound::ExactStaleness(ago)),
        };
        self.lists.tally.attempts().fetch_add(1, Ordering::Relaxed);
        let read = recording.database().read_only(bound).await?;
        let mut reads: BTreeMap<Bytes, Option<Cell>> =
            ids.iter().map(|id| (name(*id), None)).collect();
        let id_texts: Vec<String> = ids.iter().map(ToString::to_string).collect();
        let all = format!("SELECT id, writers FROM {TABLE} WHERE id IN ({})", id_texts.join(", "));
        for row in read.query(&all, &params(&[])).await?.collect().await? {
            if let Some(Value::Int64(id)) = row.first() {
                let cell = cell(&row)?;
                self.record_read(*id, Some(&cell));
                reads.insert(name(*id), Some(cell));
            }
        }
        let at = read.timestamp();
        recording.record_read(self.number, ReadResult { kind, began_ns, at, reads })?;
        self.lists.tally.committed(began.elapsed());
        Ok(())
    }

    fn record_read(&self, id: i64, cell: Option<&Cell>) {
        let length = cell.and_then(Cell::as_list).map_or(0, <[_]>::len);
        self.lists.seen(id, length);
    }
}

fn decoded(table: &Table, key: &proto::Key, value: &Bytes) -> Result<Option<Cell>, Error> {
    table.decode(key, value)?.as_deref().map(cell).transpose()
}
