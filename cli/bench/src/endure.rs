//! `meridian bench endure`: runs clients until the process is killed. One test can span several
//! runs.
//!
//! Transactions are recorded in a journal, which uses the history format. Each line is written with
//! a single `write` call, so it survives if the process is killed. Each attempt is recorded twice:
//! with an unknown outcome before its commit is sent, and again with its actual outcome. Only the
//! last line for each attempt counts (`finish`).

use super::{Random, failed, quarters, spread_table};
use ::history::file::{Header, Lines, transaction, write_header, write_operation};
use ::history::{Cell, Ending, Kind, Operation};
use clap::Args;
use client::{Database, TimestampBound, Transaction, Universe, params};
use command::data::Data;
use command::exit::Exit;
use proto::TxnId;
use proto::request::LockMode;
use sql::{Error, ErrorKind, Row, Value};
use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};
use truetime::providers::HostTime;

/// Arguments for `meridian bench endure`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(flatten)]
    data: Data,
    /// Journal of the transactions; an existing one is continued.
    #[arg(value_name = "JOURNAL")]
    journal: PathBuf,
    /// Run this many clients at the same time.
    #[arg(long, value_name = "N", default_value = "32", value_parser = clap::value_parser!(u16).range(1..=4096))]
    clients: u16,
    /// Run no clients, and convert the journal to this history file.
    #[arg(long, value_name = "FILE")]
    finish: Option<PathBuf>,
}

const ACCOUNTS: usize = 16;
const OPENING_BALANCE: i64 = 1_000;
const TABLE: &str = "bench_endured";
const SCHEMA: &str = "CREATE TABLE bench_endured (
  id INT64 NOT NULL,
  balance INT64 NOT NULL,
  writer STRING(40) NOT NULL,
) PRIMARY KEY (id)";
/// The locks held by killed clients must be released within this time.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);
const SETTLE_EVERY: Duration = Duration::from_millis(20);

/// Runs the command.
///
/// # Errors
/// The universe or the journal fails.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let universe = arguments.data.open().await?;
    let shown = arguments.journal.display();
    let journal = Journal::open(&arguments.journal, universe.id());
    let journal = journal.map_err(|message| Exit::failed(format!("{shown}: {message}")))?;
    let clients = Clients { database: universe.database(), journal: Arc::new(journal) };
    let result = match &arguments.finish {
        None => clients.work(arguments.clients).await,
        Some(history) => {
            let settled = settle(&universe).await?;
            clients.audit().await.map_err(failed)?;
            finish(&arguments.journal, history).map(|lines| {
                println!("no lock left after {:.1} s, {lines} transactions", settled.as_secs_f64());
            })
        }
    };
    universe.close();
    result
}

/// Waits until every group has a leader, and no group has locks or prepared transactions. Returns
/// how long that took.
async fn settle(universe: &Universe) -> Result<Duration, Exit> {
    let began = Instant::now();
    loop {
        let status = universe.status().await;
        let led = status.iter().filter(|group| group.lease_end.is_some()).count();
        let held: u64 = status.iter().map(|group| group.lock_holders + group.prepared).sum();
        if held == 0 && led == universe.stats().groups as usize {
            return Ok(began.elapsed());
        }
        if began.elapsed() > SETTLE_TIMEOUT {
            let seconds = SETTLE_TIMEOUT.as_secs();
            return Err(Exit::failed(format!(
                "after {seconds} s, {held} transactions still hold locks or are prepared, and \
                 {led} groups have a leader"
            )));
        }
        tokio::time::sleep(SETTLE_EVERY).await;
    }
}

/// Converts a journal to a history, and returns the number of transactions. An incomplete last line
/// is removed when the journal is opened.
fn finish(journal: &Path, history: &Path) -> Result<usize, Exit> {
    let at = |path: &Path| {
        let shown = path.display().to_string();
        move |error: io::Error| Exit::failed(format!("{shown}: {error}"))
    };
    let malformed = |error| Exit::failed(format!("{}:{error}", journal.display()));
    let file = File::open(journal).map_err(at(journal))?;
    let mut lines = Lines::open(BufReader::new(file)).map_err(malformed)?;
    let mut last: BTreeMap<TxnId, Operation> = BTreeMap::new();
    for op in &mut lines {
        let op = op.map_err(malformed)?;
        last.insert(op.txn, op);
    }
    let out = File::create(history).map_err(at(history))?;
    let mut out = BufWriter::new(out);
    let mut write = || {
        write_header(&mut out, lines.header())?;
        last.values().try_for_each(|op| write_operation(&mut out, op))?;
        out.flush()
    };
    write().map_err(at(history))?;
    Ok(last.len())
}

/// A history that survives if its process is killed.
struct Journal {
    file: File,
    host: HostTime,
    zero_ns: u64,
}

impl Journal {
    /// Creates a journal, or appends to an existing one.
    fn open(path: &Path, universe: &str) -> Result<Journal, String> {
        let describe = |error: io::Error| error.to_string();
        let host = HostTime::new();
        let options = || OpenOptions::new().append(true).create(true).open(path).map_err(describe);
        if fs::metadata(path).is_ok_and(|found| found.len() > 0) {
            let lines = Lines::open(BufReader::new(File::open(path).map_err(describe)?));
            let header = lines.map_err(|error| error.to_string())?.header().clone();
            if header.universe != universe {
                return Err(format!("the journal belongs to the universe {}", header.universe));
            }
            cut(path).map_err(describe)?;
            return Ok(Journal { file: options()?, host, zero_ns: header.zero_us * 1_000 });
        }
        let zero_us = host.now_ns() / 1_000;
        let header = Header {
            universe: universe.to_owned(),
            zero_us,
            accounts: ACCOUNTS,
            total: OPENING_BALANCE * ACCOUNTS as i64,
            ..Header::default()
        };
        let journal = Journal { file: options()?, host, zero_ns: zero_us * 1_000 };
        let mut line = Vec::new();
        write_header(&mut line, &header).map_err(describe)?;
        (&journal.file).write_all(&line).map_err(describe)?;
        Ok(journal)
    }

    fn now_ns(&self) -> u64 {
        self.host.now_ns().saturating_sub(self.zero_ns)
    }

    fn write(&self, op: &Operation) -> Result<(), Error> {
        let mut line = Vec::new();
        let written = write_operation(&mut line, op).and_then(|()| (&self.file).write_all(&line));
        written.map_err(|error| {
            Error::new(ErrorKind::Internal, format!("the journal cannot be written: {error}"))
        })
    }
}

/// Removes an incomplete last line.
fn cut(path: &Path) -> io::Result<()> {
    let text = fs::read(path)?;
    let whole = text.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    OpenOptions::new().write(true).open(path)?.set_len(whole as u64)
}

/// An attempt whose outcome has not been recorded.
type Draft = Arc<Mutex<Option<Operation>>>;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
}

#[derive(Clone)]
struct Clients {
    database: Arc<Database>,
    journal: Arc<Journal>,
}

impl Clients {
    /// Runs the clients until the process is killed.
    async fn work(&self, clients: u16) -> Result<(), Exit> {
        self.open().await.map_err(failed)?;
        println!("ready");
        let mut working = tokio::task::JoinSet::new();
        for client in 1..=clients {
            let clients = self.clone();
            working.spawn(async move { clients.transfers(u32::from(client)).await });
        }
        let clients = self.clone();
        working.spawn(async move {
            loop {
                clients.audit().await?;
            }
        });
        match working.join_next().await {
            Some(ended) => ended.map_err(Exit::failed)?.map_err(failed),
            None => Ok(()),
        }
    }

    /// Creates the accounts if they do not exist.
    async fn open(&self) -> Result<(), Error> {
        if self.database.catalog().await.table(TABLE).is_err() {
            self.database.session().execute(SCHEMA).await?;
        }
        let accounts: Vec<i64> = (1..=ACCOUNTS as i64).collect();
        spread_table(&self.database, TABLE, &quarters(&accounts)).await?;
        let opened = self.run(0, |txn, draft| async move {
            let first = txn.catalog().table(TABLE)?.encode_key(&row(1, 0, ""))?;
            if txn.inner().get_many(&[first], LockMode::Exclusive).await? == [None] {
                for id in 1..=ACCOUNTS as i64 {
                    put(&txn, &draft, id, OPENING_BALANCE).await?;
                }
            }
            Ok(())
        });
        opened.await
    }

    async fn transfers(self, client: u32) -> Result<(), Error> {
        let mut random = Random::new(self.journal.now_ns() ^ u64::from(client) << 48);
        loop {
            let from = random.below(ACCOUNTS);
            let to = (from + 1 + random.below(ACCOUNTS - 1)) % ACCOUNTS;
            let from = from as i64 + 1;
            let to = to as i64 + 1;
            let moved = self.run(client, |txn, draft| async move {
                let table = txn.catalog().table(TABLE)?;
                let keys =
                    [table.encode_key(&row(from, 0, ""))?, table.encode_key(&row(to, 0, ""))?];
                let values = txn.inner().get_many(&keys, LockMode::Exclusive).await?;
                let changes = [(from, -1), (to, 1)];
                for ((key, value), (id, change)) in keys.iter().zip(values).zip(changes) {
                    let stored = value.map(|value| table.decode(key, &value)).transpose()?;
                    let account = account(&stored.flatten().unwrap_or_default())?;
                    put(&txn, &draft, id, account.as_number().unwrap_or_default() + change).await?;
                    if let Some(op) = lock(&draft).as_mut() {
                        op.reads.insert(name(id), Some(account));
                    }
                }
                Ok(())
            });
            match moved.await {
                Err(error) if error.kind() != ErrorKind::OutcomeUnknown => return Err(error),
                _ => {}
            }
        }
    }

    /// Reads all accounts at a timestamp later than every acknowledged transaction.
    async fn audit(&self) -> Result<(), Error> {
        let began_ns = self.journal.now_ns();
        let read = self.database.read_only(TimestampBound::Strong).await?;
        let all = "SELECT id, balance, writer FROM bench_endured";
        let rows = read.query(all, &params(&[])).await?.collect().await?;
        let mut reads: BTreeMap<_, _> = (1..=ACCOUNTS as i64).map(|id| (name(id), None)).collect();
        for row in &rows {
            if let Some(Value::Int64(id)) = row.first() {
                reads.insert(name(*id), Some(account(row)?));
            }
        }
        self.journal.write(&Operation {
            client: 0,
            // A read-only transaction has no id, so make one up with `client` 0. Real ids have a
            // random `client`, which is practically never 0.
            txn: TxnId { client: 0, seq: began_ns },
            kind: Kind::Strong,
            began_ns,
            ended_ns: self.journal.now_ns(),
            ending: Ending::At(read.timestamp()),
            writes: BTreeMap::new(),
            reads,
        })
    }

    /// Runs a transaction, and records all its attempts in the journal.
    async fn run<F, Fut>(&self, client: u32, mut work: F) -> Result<(), Error>
    where
        F: FnMut(Transaction, Draft) -> Fut,
        Fut: Future<Output = Result<(), Error>>,
    {
        let journal = &self.journal;
        let began_ns = self.journal.now_ns();
        let draft = Draft::default();
        let end = |ending| match lock(&draft).take() {
            Some(op) => journal.write(&Operation { ending, ended_ns: journal.now_ns(), ..op }),
            None => Ok(()),
        };
        let ended = self.database.run(|txn| {
            // `Database::run` calls this closure again only if the previous attempt was aborted.
            let before = end(Ending::Nothing);
            *lock(&draft) = Some(Operation {
                client,
                txn: txn.inner().id(),
                kind: Kind::ReadWrite,
                began_ns,
                ended_ns: u64::MAX,
                ending: Ending::Unknown,
                writes: BTreeMap::new(),
                reads: BTreeMap::new(),
            });
            let own_draft = draft.clone();
            let working = work(txn, draft.clone());
            async move {
                before?;
                working.await?;
                lock(&own_draft).as_ref().map_or(Ok(()), |op| journal.write(op))
            }
        });
        match ended.await {
            Ok(((), receipt)) => end(Ending::At(receipt.timestamp)),
            Err(error) if error.kind() == ErrorKind::OutcomeUnknown => Err(error),
            // All other errors mean that the transaction was aborted.
            Err(error) => end(Ending::Nothing).and(Err(error)),
        }
    }
}

fn name(id: i64) -> bytes::Bytes {
    format!("a{id:02}").into()
}

fn row(id: i64, balance: i64, writer: &str) -> Row {
    vec![id.into(), balance.into(), writer.into()]
}

/// Buffers an account's new balance. The transaction id is stored in the row too.
async fn put(txn: &Transaction, draft: &Draft, id: i64, balance: i64) -> Result<(), Error> {
    let writer = txn.inner().id();
    super::write_row(txn, TABLE, row(id, balance, &writer.to_string())).await?;
    if let Some(op) = lock(draft).as_mut() {
        op.writes.insert(name(id), Cell::number(writer, balance));
    }
    Ok(())
}

/// Decodes a row of the accounts table.
fn account(row: &[Value]) -> Result<Cell, Error> {
    let (Some(Value::Int64(balance)), Some(Value::String(writer))) = (row.get(1), row.get(2))
    else {
        return Err(Error::new(ErrorKind::Internal, format!("{row:?} is not an account")));
    };
    let writer = transaction(writer).map_err(|message| Error::new(ErrorKind::Internal, message))?;
    Ok(Cell::number(writer, *balance))
}

#[cfg(test)]
mod tests {
    use super::*;
    use truetime::Timestamp;

    fn op(seq: u64, ending: Ending) -> Operation {
        let txn = TxnId { client: 0x1f, seq };
        Operation {
            client: 1,
            txn,
            kind: Kind::ReadWrite,
            began_ns: 1,
            ended_ns: u64::MAX,
            ending,
            writes: [(name(1), Cell::number(txn, 7))].into(),
            reads: BTreeMap::new(),
        }
    }

    #[test]
    fn a_journal_continues_after_an_incomplete_line() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("journal");
        let out = folder.path().join("history");
        let at = Ending::At(Timestamp::from_micros(9));
        let first = Journal::open(&path, "u").unwrap();
        first.write(&op(1, Ending::Unknown)).unwrap();
        first.write(&op(2, Ending::Unknown)).unwrap();
        first.write(&op(2, at)).unwrap();
        (&first.file).write_all(b"{\"client\":1,\"tx").unwrap();
        let second = Journal::open(&path, "u").unwrap();
        assert_eq!(second.zero_ns, first.zero_ns, "both runs use the same zero");
        assert!(second.now_ns() < 60_000_000_000);
        second.write(&op(3, Ending::Nothing)).unwrap();
        assert_eq!(finish(&path, &out).unwrap(), 3);
        let lines = Lines::open(BufReader::new(File::open(&out).unwrap())).unwrap();
        assert_eq!(lines.header().total, 16_000);
        let endings: Vec<Ending> = lines.map(|op| op.unwrap().ending).collect();
        assert_eq!(endings, [Ending::Unknown, at, Ending::Nothing]);
        let other = Journal::open(&path, "v").err().expect("another universe's");
        assert_eq!(other, "the journal belongs to the universe u");
    }
}
