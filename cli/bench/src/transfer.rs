//! `meridian bench transfer`: transfers between accounts in different groups, while an auditor
//! checks the sum of all accounts.

use super::recorded_accounts::Recorded;
use super::tally::{Tally, Totals, retry, wait_after_failure};
use super::{Random, create, failed, quarters, spread_table};
use crate::clock_fault::{self, Fault};
use crate::handle::Handle;
use crate::load;
use crate::recorder::Recorder;
use ::history::certificates::{Entry, Header};
use clap::Args;
use client::{
    CommitReceipt, Database, Mutation, MutationKind, TimestampBound, Transaction, Universe, params,
};
use command::clock::Faults;
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use command::target::{Counts, Opened, Target};
use history::certificates::file::{write_entry, write_header};
use proto::TxnId;
use proto::request::LockMode;
use serde_json::json;
use sql::{Error, ErrorKind, Row, Value};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

/// Arguments for `meridian bench transfer`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Run this many clients at the same time.
    #[arg(long, value_name = "N", default_value = "16", value_parser = clap::value_parser!(u16).range(1..=4096))]
    clients: u16,
    /// Run for this many seconds, or until SIGTERM.
    #[arg(long, value_name = "S", default_value = "10", value_parser = clap::value_parser!(u32).range(1..))]
    seconds: u32,
    /// Use UPDATE statements instead of reads and writes of rows.
    #[arg(long)]
    sql: bool,
    /// Write the history to this file, as JSON lines.
    #[arg(long, value_name = "FILE", conflicts_with = "sql")]
    history: Option<PathBuf>,
    /// Write the commit certificates to this file, as JSON lines.
    #[arg(long, value_name = "FILE")]
    certificates: Option<PathBuf>,
    /// Print one JSON object instead of text.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    faults: Faults,
    /// Change a simulated clock during the run, for example '5s n2 drift=2000'. The changes are
    /// those of `\clock` at the prompt. May be repeated.
    #[arg(long = "fault", value_name = "'TIME NODE CHANGE'", requires = "allow_clock_faults")]
    fault: Vec<Fault>,
}

const TABLE: &str = "bench_accounts";
const SCHEMA: &str = "CREATE TABLE bench_accounts (
  carrier STRING(2) NOT NULL,
  balance INT64 NOT NULL,
) PRIMARY KEY (carrier)";
/// The account names, which are the codes of airlines that fly from New York City.
const CARRIERS: [&str; 16] = [
    "9E", "AA", "AS", "B6", "DL", "EV", "F9", "FL", "HA", "MQ", "OO", "UA", "US", "VX", "WN", "YV",
];
const OPENING_BALANCE: i64 = 1_000;

/// Runs the command.
///
/// # Errors
/// The universe fails, or the sum of the accounts changed.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    arguments.faults.check(arguments.target.is_remote())?;
    interrupt::install_handler();
    let builder = Universe::builder().allow_clock_faults(arguments.faults.allow_clock_faults);
    let opened = arguments.target.open_with(builder).await?;
    let result = transfer(&opened, &arguments).await;
    opened.close();
    result
}

async fn transfer(opened: &Opened, arguments: &Arguments) -> Result<(), Exit> {
    let preparation = or_stopped(prepare(opened, arguments)).await?;
    let tally = Arc::new(Tally::begin());
    let is_over = Arc::new(AtomicBool::new(false));
    let faults = tokio::spawn(make_faults(arguments.fault.clone(), opened));
    let accounts = preparation.accounts.clone();
    let auditor = tokio::spawn(watch(accounts, preparation.expected_sum, is_over.clone()));
    let worked = work(arguments, &preparation, &tally).await;
    is_over.store(true, Ordering::Relaxed);
    let audits = or_stopped(async { auditor.await.map_err(Exit::failed)?.map_err(failed) }).await?;
    if faults.is_finished() {
        faults.await.map_err(Exit::failed)??;
    } else {
        faults.abort(); // some changes may be planned for a later time
    }
    // All clients have finished, so `tally` has no other owner.
    let totals = Arc::into_inner(tally).map(Tally::end);
    let totals = totals.ok_or_else(|| Exit::failed("a client is still at work"))?;
    let report = or_stopped(finish(opened, preparation, audits, totals)).await?;
    worked?; // deferred until here, so that the files are written out even after an error
    if arguments.json {
        println!("{}", report.object(arguments));
    } else {
        report.print(arguments, opened).await;
    }
    match report.wrong_sum {
        Some(_) => Err(Exit::Failed("the sum of all accounts changed".into())),
        None if report.totals.commits() == 0 => Err(Exit::Failed("nothing was committed".into())),
        None => Ok(()),
    }
}

/// The state before the clients start.
struct Preparation {
    accounts: Accounts,
    certificates: Option<Arc<Recorder>>,
    /// The expected sum of all accounts.
    expected_sum: i64,
    before: Counts,
}

async fn prepare(opened: &Opened, arguments: &Arguments) -> Result<Preparation, Exit> {
    let recorded = match &arguments.history {
        Some(file) => Some(Recorded::begin(opened, file, &CARRIERS, OPENING_BALANCE).await?),
        None => None,
    };
    let certificates = certificates(opened, arguments)?;
    let accounts = Accounts { database: opened.handle(), recorded };
    retry(async || accounts.prepare().await).await.map_err(failed)?;
    let expected_sum = retry(async || accounts.audit().await).await.map_err(failed)?;
    Ok(Preparation { accounts, certificates, expected_sum, before: opened.counts().await })
}

/// Checks the sum of all accounts once more, and completes the `--history` and `--certificates`
/// files.
async fn finish(
    opened: &Opened,
    preparation: Preparation,
    audits: Audits,
    totals: Totals,
) -> Result<Report, Exit> {
    let Preparation { accounts, certificates, expected_sum, before } = preparation;
    let after = opened.counts().await;
    let last = retry(async || accounts.audit().await).await.map_err(failed)?;
    let unsettled = match &accounts.recorded {
        Some(recorded) => recorded.settle().await?,
        None => 0,
    };
    if let Some(certificates) = &certificates {
        certificates.finish().map_err(Exit::failed)?;
    }
    let wrong_sum = audits.wrong_sum.or((last != expected_sum).then_some(last));
    Ok(Report { totals, before, after, audits: audits.count, expected_sum, wrong_sum, unsettled })
}

/// Changes clocks during the run. Only clocks in this process can be changed.
fn make_faults(
    faults: Vec<Fault>,
    opened: &Opened,
) -> impl Future<Output = Result<(), Exit>> + use<> {
    let clocks = match opened {
        Opened::Folder(universe) => Some(universe.clock_handle()),
        Opened::Servers(_) => None,
    };
    async move {
        match clocks {
            Some(clocks) => clock_fault::inject(faults, clocks).await,
            None => Ok(()), // --fault is rejected with --connect
        }
    }
}

/// Runs all clients until the time is up.
async fn work(
    arguments: &Arguments,
    preparation: &Preparation,
    tally: &Arc<Tally>,
) -> Result<(), Exit> {
    let end = load::End::after(arguments.seconds)?;
    let clients = (0..arguments.clients).map(|number| {
        let client = Client {
            number: u32::from(number) + 1,
            accounts: preparation.accounts.clone(),
            tally: tally.clone(),
            certificates: preparation.certificates.clone(),
            random: Random::new(u64::from(number) + 1),
            with_sql: arguments.sql,
        };
        client.work(end.clone())
    });
    load::until_stopped(load::spawn(clients)).await
}

/// The results of a run.
struct Report {
    totals: Totals,
    before: Counts,
    after: Counts,
    audits: u64,
    expected_sum: i64,
    /// The first audited sum that differed from the expected sum, if any.
    wrong_sum: Option<i64>,
    /// The number of outcomes that remained unknown.
    unsettled: usize,
}

impl Report {
    /// Returns the number of disk syncs during the run, or `None` if a server did not report them
    /// or was restarted.
    fn syncs(&self) -> Option<u64> {
        self.after.syncs?.checked_sub(self.before.syncs?)
    }

    async fn print(&self, arguments: &Arguments, opened: &Opened) {
        let with_sql = if arguments.sql { ", with SQL" } else { "" };
        println!("universe        {} replicas, {} groups", self.after.replicas, self.after.groups);
        println!("clients         {}{with_sql}", arguments.clients);
        self.totals.lines().iter().for_each(|line| println!("{line}"));
        if let Some(syncs) = self.syncs() {
            let each = syncs as f64 / self.totals.commits().max(1) as f64;
            println!("disk            {syncs} syncs ({each:.2} per commit, all replicas together)");
        }
        println!("audits          {} read-only transactions", self.audits);
        if arguments.target.has_clocks() {
            for (index, line) in opened.clock_lines().await.iter().enumerate() {
                println!("{:<16}{line}", if index == 0 { "clocks" } else { "" });
            }
        }
        if let Some(file) = &arguments.history {
            println!("history         {}", file.display());
        }
        if let Some(file) = &arguments.certificates {
            println!("certificates    {}", file.display());
        }
        match self.wrong_sum {
            None => println!("sum constant    yes, {} every time", self.expected_sum),
            Some(seen) => println!("sum constant    NO: {seen} instead of {}", self.expected_sum),
        }
    }

    fn object(&self, arguments: &Arguments) -> serde_json::Value {
        let mut object = self.totals.object();
        let more = [
            ("workload", json!("transfer")),
            ("clients", json!(arguments.clients)),
            ("replicas", json!(self.after.replicas)),
            ("groups", json!(self.after.groups)),
            ("syncs", json!(self.syncs())),
            ("audits", json!(self.audits)),
            ("sum", json!(self.expected_sum)),
            ("sum_wrong", json!(self.wrong_sum)),
            ("outcomes_unsettled", json!(self.unsettled)),
        ];
        object.extend(more.into_iter().map(|(name, value)| (name.to_owned(), value)));
        object.into()
    }
}

/// Creates the certificate file, if one was requested.
fn certificates(opened: &Opened, arguments: &Arguments) -> Result<Option<Arc<Recorder>>, Exit> {
    let Some(file) = &arguments.certificates else { return Ok(None) };
    let universe = opened.id();
    let key = opened.key_fingerprint();
    let header = Header { universe, key, ..Header::default() };
    let recorder =
        Recorder::create(file, |out, zero_us| write_header(out, &Header { zero_us, ..header }))?;
    Ok(Some(Arc::new(recorder)))
}

/// The accounts, with or without a recorded history.
#[derive(Clone)]
struct Accounts {
    database: Arc<Database>,
    recorded: Option<Recorded>,
}

impl Accounts {
    async fn prepare(&self) -> Result<(), Error> {
        match &self.recorded {
            Some(_) => Ok(()),
            None => open_accounts(&self.database).await,
        }
    }

    /// Returns the sum of all accounts, at a timestamp later than every acknowledged transaction.
    async fn audit(&self) -> Result<i64, Error> {
        match &self.recorded {
            Some(recorded) => recorded.audit(0).await,
            None => audit(&self.database).await,
        }
    }
}

/// Creates missing accounts. Existing accounts keep their balances from earlier runs.
async fn open_accounts(database: &Arc<Database>) -> Result<(), Error> {
    create(database, TABLE, SCHEMA).await?;
    spread_table(database, TABLE, &quarters(&CARRIERS)).await?;
    let prepared = database.run(|txn| async move {
        for carrier in CARRIERS {
            if txn.read(TABLE, &[carrier.into()]).await?.is_none() {
                let row: Row = vec![carrier.into(), OPENING_BALANCE.into()];
                let columns = ["carrier", "balance"];
                txn.buffer(Mutation::new(MutationKind::Insert, TABLE, &columns, row)).await?;
            }
        }
        Ok::<_, Error>(())
    });
    prepared.await.map(|_| ())
}

async fn audit(database: &Database) -> Result<i64, Error> {
    let read = database.read_only(TimestampBound::Strong).await?;
    let sum = "SELECT SUM(balance) AS total FROM bench_accounts";
    let rows = read.query(sum, &params(&[])).await?.collect().await?;
    match rows.first().and_then(|row| row.first()) {
        Some(Value::Int64(total)) => Ok(*total),
        other => Err(Error::new(ErrorKind::Internal, format!("the sum is {other:?}"))),
    }
}

/// The auditor's results.
#[derive(Default)]
struct Audits {
    count: u64,
    /// The first audited sum that differed from the expected sum, if any.
    wrong_sum: Option<i64>,
}

async fn watch(
    accounts: Accounts,
    expected_sum: i64,
    is_over: Arc<AtomicBool>,
) -> Result<Audits, Error> {
    let mut audits = Audits::default();
    while !is_over.load(Ordering::Relaxed) && audits.wrong_sum.is_none() {
        match accounts.audit().await {
            Ok(total) => {
                audits.count += 1;
                audits.wrong_sum = (total != expected_sum).then_some(total);
            }
            Err(error) => wait_after_failure(error).await?,
        }
    }
    Ok(audits)
}

/// A client that transfers units.
struct Client {
    /// The client number, starting at 1. The auditor is number 0.
    number: u32,
    accounts: Accounts,
    tally: Arc<Tally>,
    certificates: Option<Arc<Recorder>>,
    random: Random,
    with_sql: bool,
}

impl Client {
    async fn work(mut self, end: load::End) -> Result<(), Error> {
        while !end.has_come() {
            let from = self.random.below(CARRIERS.len());
            let to = (from + 1 + self.random.below(CARRIERS.len() - 1)) % CARRIERS.len();
            let from = CARRIERS[from];
            let to = CARRIERS[to];
            let began = Instant::now();
            let began_ns = self.certificates.as_ref().map_or(0, |recorder| recorder.now_ns());
            let attempts = self.tally.attempts();
            let moved = match &self.accounts.recorded {
                Some(recorded) => recorded.transfer(self.number, from, to, attempts).await,
                None => self.transfer(from, to).await,
            };
            match moved {
                Ok((txn, receipt)) => {
                    self.tally.committed(began.elapsed());
                    self.record_certificate(txn, began_ns, receipt)?;
                }
                // After a temporary failure, the client continues. The sum must stay constant even
                // then.
                Err(error) => self.tally.failed(error).await?,
            }
        }
        Ok(())
    }

    /// Moves one unit from one account to another. Returns the id of the committed attempt and its
    /// receipt.
    async fn transfer(&self, from: &str, to: &str) -> Result<(TxnId, CommitReceipt), Error> {
        let attempts = self.tally.attempts();
        let with_sql = self.with_sql;
        let moved = self.accounts.database.run(|txn| async move {
            attempts.fetch_add(1, Ordering::Relaxed);
            let id = txn.inner().id();
            if with_sql {
                move_with_sql(txn, from, to).await?;
            } else {
                move_unit(txn, from, to).await?;
            }
            Ok::<_, Error>(id)
        });
        moved.await
    }

    fn record_certificate(
        &self,
        txn: TxnId,
        began_ns: u64,
        receipt: CommitReceipt,
    ) -> Result<(), Error> {
        let Some(recorder) = &self.certificates else { return Ok(()) };
        let acknowledged_ns = recorder.now_ns();
        let (timestamp, certificate) = (receipt.timestamp, receipt.certificate.map(|it| *it));
        let entry =
            Entry { client: self.number, txn, timestamp, began_ns, acknowledged_ns, certificate };
        let message = "the certificates cannot be written";
        let failed = |error| Error::new(ErrorKind::Internal, format!("{message}: {error}"));
        recorder.record(|line| write_entry(line, &entry)).map_err(failed)
    }
}

/// Reads both accounts with the locks that the writes will need, then writes the new balances.
async fn move_unit(txn: Transaction, from: &str, to: &str) -> Result<(), Error> {
    let table = txn.catalog().table(TABLE)?;
    let row = |carrier: &str, balance: i64| -> Row { vec![carrier.into(), balance.into()] };
    let keys = [table.encode_key(&row(from, 0))?, table.encode_key(&row(to, 0))?];
    let values = txn.inner().get_many(&keys, LockMode::Exclusive).await?;
    for ((key, value), (carrier, change)) in keys.iter().zip(values).zip([(from, -1), (to, 1)]) {
        let stored = value.map(|value| table.decode(key, &value)).transpose()?.flatten();
        let Some(Value::Int64(balance)) = stored.and_then(|row| row.into_iter().nth(1)) else {
            let message = format!("the account of {carrier} is gone");
            return Err(Error::new(ErrorKind::NotFound, message));
        };
        super::write_row(&txn, TABLE, row(carrier, balance + change)).await?;
    }
    Ok(())
}

async fn move_with_sql(txn: Transaction, from: &str, to: &str) -> Result<(), Error> {
    for (carrier, change) in [(from, -1_i64), (to, 1)] {
        let values = params(&[("carrier", carrier.into()), ("change", change.into())]);
        let update =
            "UPDATE bench_accounts SET balance = balance + @change WHERE carrier = @carrier";
        txn.execute(update, &values).await?;
    }
    Ok(())
}
