//! The accounts used by `meridian bench transfer --history`. Each row stores the id of its writer,
//! and all transactions are recorded.

use super::recording::{Draft, ReadResult, Recording};
use super::tally::retry;
use super::{create, failed, quarters, spread_table};
use crate::handle::Handle;
use ::history::file::{Header, transaction};
use ::history::{Cell, Kind};
use client::{CommitReceipt, Error, TimestampBound, Transaction, Universe, params};
use command::exit::Exit;
use command::target::Opened;
use proto::operation::Operation;
use proto::request::LockMode;
use proto::{GroupId, NodeId, TxnId};
use sql::{ErrorKind, Row, Value};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

const TABLE: &str = "bench_recorded";
const SCHEMA: &str = "CREATE TABLE bench_recorded (
  carrier STRING(2) NOT NULL,
  balance INT64 NOT NULL,
  writer STRING(40) NOT NULL,
) PRIMARY KEY (carrier)";
/// Time limit for spreading the leaderships over the nodes.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(10);
const SPREAD_EVERY: Duration = Duration::from_millis(100);

/// The accounts, and the recording of their history. Clones are cheap.
#[derive(Clone)]
pub struct Recorded {
    recording: Recording,
    carriers: &'static [&'static str],
}

impl Recorded {
    /// Spreads the leaders over the nodes, so that all clocks are used. Then sets all accounts to
    /// their initial balance, in the first transaction of the history. Leaders on remote servers
    /// are not moved.
    ///
    /// # Errors
    /// The universe fails, or the file cannot be written.
    pub async fn begin(
        opened: &Opened,
        file: &Path,
        carriers: &'static [&'static str],
        opening_balance: i64,
    ) -> Result<Recorded, Exit> {
        let database = opened.handle();
        create(&database, TABLE, SCHEMA).await.map_err(failed)?;
        spread_table(&database, TABLE, &quarters(carriers)).await.map_err(failed)?;
        let (leaders, clocks) = match opened {
            Opened::Folder(universe) => {
                let clocks = universe.clocks();
                let clocks = clocks.iter().map(|c| (c.whose.to_string(), c.spec.to_string()));
                (spread(universe).await, clocks.collect())
            }
            Opened::Servers(_) => (leaders(&opened.status().await), BTreeMap::new()),
        };
        let header = Header {
            universe: opened.id(),
            accounts: carriers.len(),
            total: opening_balance * carriers.len() as i64,
            clocks,
            leaders: leaders.iter().map(|(g, n)| (g.to_string(), n.to_string())).collect(),
            ..Header::default()
        };
        let recording = Recording::begin(database, file, header)?;
        let recorded = Recorded { recording, carriers };
        let opened = retry(async || {
            let put = |txn: Transaction, draft: Draft| async move {
                for carrier in carriers {
                    put(&txn, &draft, carrier, opening_balance).await?;
                }
                Ok(())
            };
            recorded.recording.run(0, put).await
        });
        opened.await.map_err(failed)?;
        Ok(recorded)
    }

    /// Moves one unit from one account to another. Returns the id of the committed attempt and its
    /// receipt.
    ///
    /// # Errors
    /// Returns the usual transaction errors. [`settle`](Self::settle) resolves unknown outcomes.
    pub async fn transfer(
        &self,
        client: u32,
        from: &str,
        to: &str,
        attempts: &AtomicU64,
    ) -> Result<(TxnId, CommitReceipt), Error> {
        let work = |txn: Transaction, draft: Draft| async move {
            attempts.fetch_add(1, Ordering::Relaxed);
            let table = txn.catalog().table(TABLE)?;
            let keys = [table.encode_key(&row(from, 0, ""))?, table.encode_key(&row(to, 0, ""))?];
            let values = txn.inner().get_many(&keys, LockMode::Exclusive).await?;
            for ((key, value), (carrier, change)) in
                keys.iter().zip(values).zip([(from, -1), (to, 1)])
            {
                let stored = value.map(|value| table.decode(key, &value)).transpose()?.flatten();
                let account = stored.as_deref().map(account).transpose()?.ok_or_else(|| {
                    let message = format!("the account of {carrier} is gone");
                    Error::new(ErrorKind::NotFound, message)
                })?;
                put(&txn, &draft, carrier, balance(&account) + change).await?;
                draft.read(carrier.to_owned(), Some(account));
            }
            Ok(())
        };
        self.recording.run(client, work).await
    }

    /// Reads all accounts at a timestamp later than every acknowledged transaction, and returns
    /// their sum.
    ///
    /// # Errors
    /// Returns the usual read errors.
    pub async fn audit(&self, client: u32) -> Result<i64, Error> {
        let began_ns = self.recording.now_ns();
        let read = self.recording.database().read_only(TimestampBound::Strong).await?;
        let all = "SELECT carrier, balance, writer FROM bench_recorded";
        let rows = read.query(all, &params(&[])).await?.collect().await?;
        let mut reads: BTreeMap<_, _> =
            self.carriers.iter().map(|carrier| (carrier.as_bytes().into(), None)).collect();
        for row in &rows {
            if let Some(Value::String(carrier)) = row.first() {
                reads.insert(carrier.to_string().into(), Some(account(row)?));
            }
        }
        let total = reads.values().flatten().map(balance).sum();
        let at = read.timestamp();
        self.recording
            .record_read(client, ReadResult { kind: Kind::Strong, began_ns, at, reads })?;
        Ok(total)
    }

    /// Resolves the transactions whose outcome is unknown, and completes the history file. Returns
    /// the number of outcomes that remain unknown.
    ///
    /// # Errors
    /// The file cannot be written.
    pub async fn settle(&self) -> Result<usize, Exit> {
        let catalog = self.recording.database().catalog().await;
        let key_of = |carrier: &[u8]| {
            let carrier = String::from_utf8_lossy(carrier);
            catalog.table(TABLE).ok()?.encode_key(&row(&carrier, 0, "")).ok()
        };
        self.recording.settle(key_of).await
    }
}

fn row(carrier: &str, balance: i64, writer: &str) -> Row {
    vec![carrier.into(), balance.into(), writer.into()]
}

/// Buffers an account's new balance. The transaction id is stored in the row too.
async fn put(txn: &Transaction, draft: &Draft, carrier: &str, balance: i64) -> Result<(), Error> {
    let writer = txn.inner().id();
    super::write_row(txn, TABLE, row(carrier, balance, &writer.to_string())).await?;
    draft.write(carrier.to_owned(), Cell::number(writer, balance));
    Ok(())
}

fn balance(account: &Cell) -> i64 {
    account.as_number().expect("every row of the table has a balance")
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

/// The leader of each group.
fn leaders(status: &[client::GroupStatus]) -> BTreeMap<GroupId, NodeId> {
    let led = status.iter().filter(|status| status.lease_end.is_some());
    led.map(|status| (status.group, status.node)).collect()
}

/// Spreads the group leaders across the nodes, within a time limit. Returns the leaders.
async fn spread(universe: &Universe) -> BTreeMap<GroupId, NodeId> {
    let replicas = universe.stats().replicas;
    let began = Instant::now();
    loop {
        let leaders = leaders(&universe.status().await);
        let target_node = |group: GroupId| NodeId(1 + group.0 % replicas);
        let groups = (0..universe.stats().groups).map(GroupId);
        let misplaced: Vec<GroupId> =
            groups.filter(|group| leaders.get(group) != Some(&target_node(*group))).collect();
        if misplaced.is_empty() || began.elapsed() >= SPREAD_TIMEOUT {
            return leaders;
        }
        let router = universe.client();
        for group in misplaced {
            // If a leadership transfer fails, it is requested again in the next round.
            let _ =
                router.router().call(group, Operation::Transfer { to: target_node(group) }).await;
        }
        tokio::time::sleep(SPREAD_EVERY).await;
    }
}
