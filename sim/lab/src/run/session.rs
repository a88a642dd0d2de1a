//! The transactions of a named workload, under each ordering. They write tagged cells, and record
//! what they saw.

use super::{Failed, MS, Run};
use crate::scenario::{Isolation, Ordering, Role};
use futures::future::try_join_all;
use history::{Cell, Ending, Kind, Operation};
use proto::request::{Found, LockMode, ReadAt, ReadSet, ReplyBody, Versioned};
use proto::{Error, GroupId, Key, TxnId, Value};
use sim::Party;
use std::collections::BTreeMap;
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{Begin, Client, ReadWrite, Snapshot, TimestampBound};

/// How often an aborted transaction is tried.
pub const ATTEMPTS_MAX: i64 = 32;

impl From<Isolation> for Begin {
    fn from(isolation: Isolation) -> Begin {
        match isolation {
            Isolation::Serializable => Begin::default(),
            Isolation::Snapshot => txn::client::Isolation::SNAPSHOT.into(),
        }
    }
}

/// A client of a named workload.
pub struct Session<'r> {
    pub run: &'r Run<'r>,
    pub number: u32,
    pub client: Client,
}

/// A read-only transaction.
pub struct Reader<'r> {
    session: &'r Session<'r>,
    snapshot: Snapshot,
    at: Timestamp,
    pub operation: Operation,
    /// The time spent waiting for the database.
    waited_ns: u64,
}

pub fn cell(value: Option<&Value>) -> Option<Cell> {
    value.map(|bytes| Cell::decode(bytes).expect("only cells are written"))
}

impl<'r> Session<'r> {
    pub fn new(run: &'r Run<'r>, number: u32, client: Client) -> Session<'r> {
        Session { run, number, client }
    }

    pub async fn begin(&self, kind: Kind) -> Result<Operation, Failed> {
        Ok(Operation {
            client: self.number,
            txn: TxnId::default(),
            kind,
            began_ns: self.run.before_transaction(self.number, kind != Kind::ReadWrite).await?,
            ended_ns: u64::MAX,
            ending: Ending::Unknown,
            writes: BTreeMap::new(),
            reads: BTreeMap::new(),
        })
    }

    /// Sets rows to a rising number, without reading them.
    pub async fn write(&self, name: &str, rows: &[&Key]) {
        let number = self.run.journal.borrow().history.len() as i64;
        let changes: Vec<(&Key, i64)> = rows.iter().map(|row| (*row, number)).collect();
        self.run.count(name, self.number, self.commit(&[], &changes).await);
    }

    /// Reads rows under locks, and adds a number to each.
    pub async fn add(&self, name: &str, changes: &[(&Key, i64)]) {
        let rows: Vec<Key> = changes.iter().map(|(row, _)| (*row).clone()).collect();
        self.run.count(name, self.number, self.commit(&rows, changes).await);
    }

    /// Commits, with retries. Returns the latency.
    async fn commit(&self, reads: &[Key], changes: &[(&Key, i64)]) -> Result<u64, Failed> {
        let mut operation = self.begin(Kind::ReadWrite).await?;
        let began_ns = operation.began_ns;
        let mut txn = self.client.begin_as(self.run.scenario.workload.isolation.into())?;
        let mut attempts = 1;
        while let Err(error) = self.attempt(&txn, operation, reads, changes).await {
            if !error.is_aborted() || attempts == ATTEMPTS_MAX {
                return Err(error.into());
            }
            txn = txn.again();
            self.run.journal.borrow_mut().retries += 1;
            self.run.sleep(attempts * MS).await;
            attempts += 1;
            operation = self.begin(Kind::ReadWrite).await?;
        }
        Ok(self.run.schedule.now_ns() - began_ns)
    }

    async fn attempt(
        &self,
        txn: &ReadWrite,
        mut operation: Operation,
        reads: &[Key],
        changes: &[(&Key, i64)],
    ) -> Result<(), Error> {
        operation.txn = txn.id();
        let found = if txn.isolation().reads_snapshots() {
            txn.clone().viewing().get_many(reads, LockMode::Shared).await?
        } else {
            txn.get_many(reads, LockMode::Exclusive).await?
        };
        operation.reads =
            reads.iter().cloned().zip(found.iter().map(|it| cell(it.as_ref()))).collect();
        for (row, change) in changes {
            let before = operation.reads.get(*row).and_then(|cell| cell.as_ref()?.as_number());
            let after = Cell::number(txn.id(), before.unwrap_or(0) + change);
            txn.put((*row).clone(), after.encode());
            operation.writes.insert((*row).clone(), after);
        }
        self.conclude(txn, operation).await
    }

    /// Commits an attempt, and adds it to the history.
    pub async fn conclude(&self, txn: &ReadWrite, operation: Operation) -> Result<(), Error> {
        // The run may end during the commit, which then stays in the history as unknown.
        let index = self.run.journal.borrow().history.len();
        self.run.journal.borrow_mut().history.push(operation);
        let result = txn.commit().await;
        let operation = &mut self.run.journal.borrow_mut().history[index];
        operation.ending = match &result {
            Ok(receipt) => Ending::At(receipt.timestamp),
            Err(Error::Aborted { .. }) => Ending::Nothing,
            Err(_) => return result.map(drop),
        };
        operation.ended_ns = self.run.schedule.now_ns();
        result.map(drop)
    }

    /// Reads rows in a transaction of their own. A stale one reads ten seconds back.
    pub async fn read(&self, name: &str, kind: Kind, rows: &[Key]) {
        let bound = match kind {
            Kind::Stale => TimestampBound::ExactStaleness(Duration::from_secs(10)),
            _ => TimestampBound::Strong,
        };
        let result = self.start_reading(bound, rows).await.map(Reader::end);
        self.run.count(name, self.number, result);
    }

    /// Begins a read-only transaction with its first rows.
    pub async fn start_reading(
        &self,
        bound: TimestampBound,
        rows: &[Key],
    ) -> Result<Reader<'_>, Failed> {
        let kind = if bound == TimestampBound::Strong { Kind::Strong } else { Kind::Stale };
        let operation = self.begin(kind).await?;
        let snapshot = self.client.snapshot(bound)?;
        let at = snapshot.timestamp();
        let until = self.uncertainty_us(kind).map(|us| at.plus_micros(us));
        self.run.links.clocks[&Party::Client(self.number)].0.lock().uncertain_until = until;
        let waited_ns = self.run.schedule.now_ns() - operation.began_ns;
        Reader { session: self, snapshot, at, operation, waited_ns }.get(rows).await
    }

    /// With hybrid clocks, how far another clock may be ahead of a strong reader's.
    fn uncertainty_us(&self, kind: Kind) -> Option<u64> {
        let scenario = self.run.scenario;
        if scenario.ordering != Ordering::Hybrid
            || kind != Kind::Strong
            || scenario.has_planted_fault
        {
            return None;
        }
        let machines = scenario.machines.iter().filter(|machine| machine.role != Role::Master);
        let epsilons =
            machines.filter_map(|it| it.clock.epsilon_at(self.run.schedule.elapsed_ns()));
        Some(2 * epsilons.max()?.unsigned_abs().div_ceil(1_000))
    }

    /// Reads rows at their leaders, with the timestamps of their versions.
    async fn versions(
        &self,
        rows: &[Key],
        at: Timestamp,
    ) -> Result<Vec<(Key, Option<Versioned>)>, Error> {
        let mut by_group: BTreeMap<GroupId, Vec<Key>> = BTreeMap::new();
        for row in rows {
            by_group.entry(self.client.placement().group_of(row)).or_default().push(row.clone());
        }
        let ask = async |(group, rows): (GroupId, Vec<Key>)| {
            let body = proto::operation::Operation::Snapshot {
                at: ReadAt::Exactly(at),
                what: ReadSet::Keys(rows.clone()).into(),
            };
            match self.client.router().call(group, body).await?.body {
                ReplyBody::Snapshot { found: Found::Values(values), .. } => {
                    Ok::<_, Error>(rows.into_iter().zip(values))
                }
                other => unreachable!("a read of keys was answered with {other:?}"),
            }
        };
        Ok(try_join_all(by_group.into_iter().map(ask)).await?.into_iter().flatten().collect())
    }
}

impl Reader<'_> {
    pub async fn get(mut self, rows: &[Key]) -> Result<Self, Failed> {
        let schedule = &self.session.run.schedule;
        let began_ns = schedule.now_ns();
        let result = match self.session.uncertainty_us(self.operation.kind) {
            Some(_) => self.get_with_restarts(rows.to_vec()).await,
            None => self.get_at_once(rows).await,
        };
        self.waited_ns += schedule.now_ns() - began_ns;
        result.map(|()| self).map_err(Failed::from)
    }

    async fn get_at_once(&mut self, rows: &[Key]) -> Result<(), Error> {
        let scenario = self.session.run.scenario;
        if scenario.ordering == Ordering::Plain && scenario.has_planted_fault {
            self.snapshot = self.session.client.snapshot(TimestampBound::Strong)?;
        }
        if rows.is_empty() {
            return Ok(()); // a read of no rows would fix an open bound at the present
        }
        let values = self.snapshot.get_many(rows).await?;
        if self.operation.kind == Kind::Stale {
            self.at = self.snapshot.timestamp(); // the first read fixes an open bound
        }
        self.operation
            .reads
            .extend(rows.iter().cloned().zip(values.iter().map(|it| cell(it.as_ref()))));
        Ok(())
    }

    /// A version above the timestamp may have been acknowledged before the read began. The reader
    /// then moves up to it, and reads all its rows again. The end of its uncertainty stays, so the
    /// restarts end.
    async fn get_with_restarts(&mut self, mut rows: Vec<Key>) -> Result<(), Error> {
        loop {
            let mut newest = self.at;
            for (row, version) in self.session.versions(&rows, self.at).await? {
                newest = version.as_ref().map_or(newest, |(at, _)| newest.max(*at));
                self.operation.reads.insert(row, cell(version.as_ref().map(|(_, value)| value)));
            }
            if std::mem::replace(&mut self.at, newest) == newest {
                return Ok(());
            }
            self.session.run.journal.borrow_mut().restarts += 1;
            rows = self.operation.reads.keys().cloned().collect();
        }
    }

    /// Adds the transaction to the history. Returns the time that it waited for the database.
    pub fn end(self) -> u64 {
        let run = self.session.run;
        let ended = Operation {
            ended_ns: run.schedule.now_ns(),
            ending: Ending::At(self.at),
            ..self.operation
        };
        run.journal.borrow_mut().history.push(ended);
        self.waited_ns
    }
}
