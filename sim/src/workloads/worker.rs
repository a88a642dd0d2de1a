//! A client that executes turns and records its operations.

use super::mortal::Death;
use super::{Workload, known, stamped};
use crate::executor::ClientPort;
use crate::history::{Cell, CellValue, Ending, Kind, Operation};
use crate::options::Options;
use crate::world::{World, stream};
use futures::future::join_all;
use parking_lot::Mutex;
use proto::operation;
use proto::request::{Found, LockMode, ReadAt, ReadSet, ReplyBody};
use proto::{Error, GroupId, Key, NodeId, TxnId};
use rand::RngExt;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use truetime::SeededRng;
use truetime::Timestamp;
use txn::client::{Client, ClientClock, ClientConfig, ReadWrite, TimestampBound};

/// The operations of all clients.
pub type History = Arc<Mutex<Vec<Operation>>>;

/// The keys that were read, with their values.
pub type Reads = BTreeMap<Key, Option<Cell>>;

/// A function that computes an attempt's writes from its reads.
pub type Writing = dyn Fn(TxnId, &Reads) -> Vec<(Key, CellValue)> + Send + Sync;

/// The maximum number of attempts per transaction.
const ATTEMPTS_MAX: u32 = 40;

/// The maximum number of replicas that a snapshot read tries for each group.
const ASKED_MAX: u32 = 6;

/// A transaction's reads and the writes that depend on them. A plan may run several times.
pub struct Plan {
    /// The keys to read under locks.
    pub reads: Vec<Key>,
    /// The lock mode.
    pub mode: LockMode,
    /// Whether the keys are read one at a time instead of all together.
    pub one_by_one: bool,
    /// The function that computes the writes. If it returns no writes, the transaction still
    /// commits, as a read-only transaction.
    pub write: Box<Writing>,
}

impl Plan {
    /// Creates a plan that reads the given keys and writes whatever `write` returns.
    pub fn new(
        reads: Vec<Key>,
        mode: LockMode,
        write: impl Fn(TxnId, &Reads) -> Vec<(Key, CellValue)> + Send + Sync + 'static,
    ) -> Plan {
        Plan { reads, mode, one_by_one: false, write: Box::new(write) }
    }

    /// Creates a plan that only reads, under shared locks.
    pub fn look(reads: Vec<Key>) -> Plan {
        Plan::new(reads, LockMode::Shared, |_, _| Vec::new())
    }
}

/// Creates a client for a world's groups. Its id is `number + 1`.
pub fn client(port: &ClientPort, options: &Options, number: u64, config: ClientConfig) -> Client {
    let port = Arc::new(port.clone());
    let retention = match options.retention_ms {
        0 => config.retention,
        ms => Duration::from_millis(ms),
    };
    let config = ClientConfig { client: number + 1, retention, ..config };
    Client::new(port.clone(), port, known(options), config)
}

/// A workload client.
pub struct Worker {
    number: u32,
    seed: u64,
    /// The client. It is replaced whenever its simulated process dies.
    pub client: Client,
    port: ClientPort,
    /// The clock used for pauses. It keeps working while the client's process is dead.
    clock: ClientPort,
    pub(super) options: Options,
    /// The source of random decisions.
    pub rng: SeededRng,
    absolute: Arc<AtomicU64>,
    history: History,
    /// Snapshots that were read earlier, to be read again.
    seen: Vec<(Timestamp, Vec<Key>)>,
    /// The newest timestamp that the client has written or read, which serves as its session token
    /// (R4).
    newest: Timestamp,
    deaths: u64,
}

impl Worker {
    /// Creates a client. Its id and its random decisions depend on `number`.
    pub fn new(seed: u64, number: u32, world: &mut World, history: &History) -> Worker {
        let options = world.options.clone();
        let port = world.client_port();
        let client = client(&port, &options, u64::from(number), config(seed, number));
        Worker {
            number,
            seed,
            client,
            port,
            clock: world.client_port(),
            options,
            rng: stream(seed, 100 + u64::from(number)),
            absolute: world.absolute(),
            history: history.clone(),
            seen: Vec::new(),
            newest: Timestamp::MIN,
            deaths: 0,
        }
    }

    /// Executes all turns in sequence.
    pub async fn work(mut self, workload: Arc<dyn Workload>) {
        for _ in 0..self.options.operations {
            if self.options.think_us > 0 {
                let pause_us = self.rng.random_range(0..self.options.think_us);
                self.pause_us(pause_us).await;
            }
            while self.client.now().is_err() {
                self.pause_us(100_000).await;
            }
            workload.turn(&mut self).await;
        }
    }

    /// Pauses for `pause_us` microseconds.
    pub async fn pause_us(&self, pause_us: u64) {
        self.clock.sleep(Duration::from_micros(pause_us)).await;
    }

    /// The client number, starting at 0.
    pub fn number(&self) -> u32 {
        self.number
    }

    /// A random element of a slice.
    pub fn one_of<'k, T>(&mut self, of: &'k [T]) -> &'k T {
        &of[self.rng.random_range(0..of.len())]
    }

    /// Up to `count` distinct elements, in random order.
    pub fn some_of<T: Clone>(&mut self, of: &[T], count: usize) -> Vec<T> {
        let mut rest = of.to_vec();
        let count = count.min(rest.len());
        (0..count).map(|_| rest.swap_remove(self.rng.random_range(0..rest.len()))).collect()
    }

    pub(super) fn now_ns(&self) -> u64 {
        self.absolute.load(Ordering::Relaxed)
    }

    /// Records an operation. If the client knows the outcome, the operation ends now.
    pub(super) fn record(&mut self, mut op: Operation, ending: Ending) {
        op.ending = ending;
        if ending != Ending::Unknown {
            op.ended_ns = self.now_ns();
        }
        if let Ending::At(at) = ending {
            self.newest = self.newest.max(at);
        }
        self.history.lock().push(op);
    }

    pub(super) fn operation(&self, txn: TxnId, kind: Kind, began_ns: u64) -> Operation {
        Operation {
            client: self.number,
            txn,
            kind,
            began_ns,
            ended_ns: u64::MAX,
            ending: Ending::Unknown,
            writes: BTreeMap::new(),
            reads: BTreeMap::new(),
        }
    }

    /// Runs a transaction and retries it after each abort, keeping its age for wound-wait. Returns
    /// the commit timestamp, or `None` if the transaction did not commit, its outcome is unknown,
    /// or the client died.
    pub async fn transact(&mut self, plan: &Plan) -> Option<Timestamp> {
        let began_ns = self.now_ns();
        let mut txn = self.client.begin().ok()?;
        for _ in 0..ATTEMPTS_MAX {
            if self.rng.random_bool(self.options.forgetful) {
                let _ = txn.get_many(&plan.reads, plan.mode).await;
                std::mem::forget(txn); // as if the client had died, so the servers get no message
                return None;
            }
            let op = Arc::new(Mutex::new(self.operation(txn.id(), Kind::ReadWrite, began_ns)));
            let ended = self.attempt(&txn, plan, &op).await;
            let op = op.lock().clone();
            let asked = !op.reads.is_empty() || plan.reads.is_empty(); // the commit may have begun
            let ending = match &ended {
                Some(Ok(timestamp)) => Ending::At(*timestamp),
                Some(Err(Error::Aborted { .. })) => Ending::Nothing,
                Some(Err(_)) | None if !asked => Ending::Nothing,
                Some(Err(_)) | None => Ending::Unknown,
            };
            self.record(op, ending);
            if ended.is_none() {
                drop(txn); // sends rollbacks, unless the process is dead
                self.live_again();
                return None;
            }
            match ending {
                Ending::At(at) => return Some(at),
                Ending::Unknown => return None,
                Ending::Nothing => {}
            }
            txn.rollback().await;
            txn = self.client.begin_again(txn.age());
        }
        None
    }

    /// Runs one attempt. Returns `None` if the client dies during it.
    async fn attempt(
        &mut self,
        txn: &ReadWrite,
        plan: &Plan,
        op: &Arc<Mutex<Operation>>,
    ) -> Option<Result<Timestamp, Error>> {
        let mortality = self.options.mortality;
        let doomed = mortality > 0.0 && self.rng.random_bool(mortality);
        let attempt = attempt(txn.clone(), plan, op.clone());
        if !doomed {
            return Some(attempt.await);
        }
        // The number of messages before the client dies. A commit across three groups needs about
        // ten.
        let messages = self.rng.random_range(1..=14);
        let death = [Death::OfTheProcess, Death::OfTheTask][self.rng.random_range(0..2)];
        self.port.until_death(messages, death, attempt).await
    }

    /// Replaces a dead process with a new one that has a different id and none of the old state.
    fn live_again(&mut self) {
        self.port.live();
        self.deaths += 1;
        let number = u64::from(self.number) + (self.deaths << 32);
        self.client = client(&self.port, &self.options, number, config(self.seed, self.number));
    }

    /// Reads keys at a single timestamp, from replicas that the client chooses.
    pub async fn snapshot(&mut self, bound: TimestampBound, keys: &[Key]) -> Option<Operation> {
        self.try_snapshot(bound, keys).await.ok()
    }

    /// Like `snapshot`, but returns the error if the read fails.
    pub(super) async fn try_snapshot(
        &mut self,
        bound: TimestampBound,
        keys: &[Key],
    ) -> Result<Operation, Error> {
        let began_ns = self.now_ns();
        let snapshot = self.client.snapshot(bound)?;
        let values = snapshot.get_many(keys).await?;
        let kind = match bound {
            TimestampBound::Strong => Kind::Strong,
            TimestampBound::Session(_) => Kind::Session,
            _ => Kind::Stale,
        };
        let mut op = self.operation(TxnId::default(), kind, began_ns);
        op.reads = keys.iter().cloned().zip(values.into_iter().map(|v| v.map(cell))).collect();
        Ok(self.saw(op, snapshot.timestamp(), keys))
    }

    /// Reads keys at a timestamp. For each group, tries up to `ASKED_MAX` random nodes in turn
    /// until one answers.
    pub async fn read_anywhere(
        &mut self,
        kind: Kind,
        at: Timestamp,
        keys: &[Key],
    ) -> Option<Operation> {
        let began_ns = self.now_ns();
        let mut by_group: BTreeMap<GroupId, Vec<Key>> = BTreeMap::new();
        for key in keys {
            let group = self.client.placement().group_of(key);
            by_group.entry(group).or_default().push(key.clone());
        }
        let nodes = self.client.router().nodes();
        let asked: Vec<(GroupId, Vec<Key>, Vec<NodeId>)> = by_group
            .into_iter()
            .map(|(group, keys)| {
                let order = (0..ASKED_MAX).map(|_| *self.one_of(&nodes)).collect();
                (group, keys, order)
            })
            .collect();
        let client = &self.client;
        let body = |what: ReadSet| operation::Operation::Snapshot {
            at: ReadAt::Exactly(at),
            what: what.into(),
        };
        let calls = asked.into_iter().map(|(group, keys, order)| async move {
            for node in order {
                let what = ReadSet::Keys(keys.clone());
                let asked = client.router().call_node(node, group, body(what));
                if let Ok(reply) = asked.await
                    && let ReplyBody::Snapshot { found: Found::Values(values), .. } = reply.body
                {
                    let cells = values.into_iter().map(|v| v.map(|(_, bytes)| cell(bytes)));
                    return Some(keys.into_iter().zip(cells).collect::<Vec<_>>());
                }
            }
            None
        });
        let parts: Option<Vec<_>> = join_all(calls).await.into_iter().collect();
        let mut op = self.operation(TxnId::default(), kind, began_ns);
        op.reads = parts?.into_iter().flatten().collect();
        Some(self.saw(op, at, keys))
    }

    fn saw(&mut self, op: Operation, at: Timestamp, keys: &[Key]) -> Operation {
        self.seen.push((at, keys.to_vec()));
        self.record(op.clone(), Ending::At(at));
        op
    }

    /// Reads at a past timestamp. Either repeats an earlier snapshot read, whose result must not
    /// have changed, or reads a new snapshot.
    pub async fn look_back(&mut self, keys: &[Key]) {
        let ago = Duration::from_micros(self.rng.random_range(0..2_000_000));
        match self.seen_before() {
            None => self.snapshot(TimestampBound::ExactStaleness(ago), keys).await,
            Some((at, keys)) => self.snapshot(TimestampBound::ReadTimestamp(at), &keys).await,
        };
    }

    /// The timestamp and keys of a random snapshot that this client read earlier.
    pub fn seen_before(&mut self) -> Option<(Timestamp, Vec<Key>)> {
        if self.seen.is_empty() {
            return None;
        }
        let index = self.rng.random_range(0..self.seen.len());
        Some(self.seen[index].clone())
    }

    /// The newest timestamp that this client has written or read.
    pub fn token(&self) -> Timestamp {
        self.newest
    }
}

fn config(seed: u64, number: u32) -> ClientConfig {
    let seed = seed ^ u64::from(number);
    ClientConfig { attempt_ms: 300, operation_ms: 5_000, seed, ..ClientConfig::default() }
}

/// Decodes a value. Clients write only encoded cells.
fn cell(bytes: bytes::Bytes) -> Cell {
    stamped::decode(&bytes).expect("clients write only cells").0
}

/// Runs one attempt, recording its reads and writes in `op` before it commits.
async fn attempt(
    txn: ReadWrite,
    plan: &Plan,
    op: Arc<Mutex<Operation>>,
) -> Result<Timestamp, Error> {
    let mut values = Vec::new();
    if plan.one_by_one {
        for key in &plan.reads {
            values.extend(txn.get_many(std::slice::from_ref(key), plan.mode).await?);
        }
    } else {
        values = txn.get_many(&plan.reads, plan.mode).await?;
    }
    let cells = values.into_iter().map(|value| value.map(cell));
    let reads: Reads = plan.reads.iter().cloned().zip(cells).collect();
    let writes = (plan.write)(txn.id(), &reads).into_iter().map(|(key, value)| {
        let cell = Cell { writer: txn.id(), value };
        stamped::put(&txn, key.clone(), &cell);
        (key, cell)
    });
    {
        let mut op = op.lock();
        op.writes = writes.collect();
        op.reads = reads;
    }
    Ok(txn.commit().await?.timestamp)
}
