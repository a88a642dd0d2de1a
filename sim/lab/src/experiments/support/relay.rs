//! Relays: chains of clients that run one after another, like runners in a relay race.
//!
//! Each runner starts after the previous runner has received its acknowledgement. The database
//! cannot infer this order from the requests, because writers read nothing and each write goes to a
//! random group. Only the clocks reveal the order, and external consistency requires the timestamps
//! to follow it.

use super::stage::{Stage, key_in};
use futures::FutureExt;
use parking_lot::Mutex;
use proto::request::Receipt;
use proto::{Error, GroupId, Key, TxnId};
use rand::RngExt;
use sim::history::{Cell, Ending, Kind, Operation};
use sim::world::stream;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use truetime::SeededRng;
use txn::client::{Client, ClientClock, ClientConfig, TimestampBound};

/// The relay configuration.
#[derive(Clone, Copy, Debug)]
pub struct Race {
    /// The number of concurrent relays.
    pub relays: u32,
    /// The number of clients that take turns in each relay.
    pub runners: u32,
    /// The number of transactions per relay.
    pub transactions: u64,
    /// The absolute time after which no transaction begins, in nanoseconds.
    pub until_ns: u64,
    /// How many out of ten transactions are strong reads.
    pub reads: u32,
    /// The mean pause before each transaction, in microseconds.
    pub pause_us: u64,
}

impl Default for Race {
    fn default() -> Race {
        Race {
            relays: 2,
            runners: 3,
            transactions: u64::MAX,
            until_ns: u64::MAX,
            reads: 2,
            pause_us: 0,
        }
    }
}

/// The operations of all relays.
#[derive(Debug, Default)]
pub struct Track {
    /// All operations, in order of completion.
    pub history: Vec<Operation>,
    /// The commits, with their receipts.
    pub commits: BTreeMap<TxnId, Commit>,
}

/// A commit as seen by its client.
#[derive(Clone, Debug)]
pub struct Commit {
    /// The group that was written.
    pub group: GroupId,
    /// The key that was written.
    pub key: Key,
    /// The commit receipt.
    pub receipt: Receipt,
}

/// The operation record shared by all relay clients.
pub type SharedTrack = Arc<Mutex<Track>>;

/// Starts the relays. The caller must then run the world until they finish.
pub fn start(stage: &mut Stage, seed: u64, race: Race, track: &SharedTrack) {
    for relay in 0..race.relays {
        let nodes = stage.world.nodes();
        let config =
            ClientConfig { attempt_ms: 200, operation_ms: 2_000, ..ClientConfig::default() };
        let (runners, ports): (Vec<_>, Vec<_>) =
            (0..race.runners).map(|_| stage.client_of(nodes.clone(), config.clone())).unzip();
        let groups = stage.groups();
        let keys = (1..=groups)
            .map(|group| key_in(GroupId(group), groups, &format!("relay-{relay}")))
            .collect();
        let clock: Arc<dyn ClientClock> = ports[0].clone();
        let relay = Relay {
            number: relay,
            runners,
            clock,
            keys,
            race,
            rng: stream(seed, 200 + u64::from(relay)),
            absolute: stage.world.absolute(),
            track: track.clone(),
        };
        stage.world.spawn(relay.run().boxed());
    }
}

struct Relay {
    number: u32,
    runners: Vec<Client>,
    clock: Arc<dyn ClientClock>,
    /// One key per group, in group order.
    keys: Vec<Key>,
    race: Race,
    rng: SeededRng,
    absolute: Arc<AtomicU64>,
    track: SharedTrack,
}

impl Relay {
    fn now_ns(&self) -> u64 {
        self.absolute.load(Ordering::Relaxed)
    }

    async fn run(mut self) {
        for turn in 0..self.race.transactions {
            if self.race.pause_us > 0 {
                let pause_us = self.rng.random_range(0..=2 * self.race.pause_us);
                self.clock.sleep(Duration::from_micros(pause_us)).await;
            }
            if self.now_ns() >= self.race.until_ns {
                return;
            }
            let runner = self.rng.random_range(0..self.runners.len());
            if self.rng.random_range(0..10) < self.race.reads {
                self.read(runner).await;
            } else {
                self.write(runner, turn).await;
            }
        }
    }

    fn client(&self, runner: usize) -> u32 {
        self.number * self.race.runners + runner as u32 + 1
    }

    async fn write(&mut self, runner: usize, turn: u64) {
        let index = self.rng.random_range(0..self.keys.len());
        let group = GroupId(index as u32 + 1);
        let key = self.keys[index].clone();
        let began_ns = self.now_ns();
        let Ok(txn) = self.runners[runner].begin() else { return };
        let row = Cell::number(txn.id(), turn as i64);
        txn.put(key.clone(), row.encode());
        let result = txn.commit().await;
        let ending = match &result {
            Ok(receipt) => Ending::At(receipt.timestamp),
            Err(Error::Aborted { .. }) => Ending::Nothing,
            Err(_) => Ending::Unknown,
        };
        let mut track = self.track.lock();
        if let Ok(receipt) = result {
            track.commits.insert(txn.id(), Commit { group, key: key.clone(), receipt });
        }
        track.history.push(Operation {
            client: self.client(runner),
            txn: txn.id(),
            kind: Kind::ReadWrite,
            began_ns,
            ended_ns: if ending == Ending::Unknown { u64::MAX } else { self.now_ns() },
            ending,
            writes: [(key, row)].into_iter().collect(),
            reads: BTreeMap::new(),
        });
    }

    /// Reads all of the relay's rows at a single timestamp.
    async fn read(&mut self, runner: usize) {
        let began_ns = self.now_ns();
        let client = &self.runners[runner];
        let Ok(snapshot) = client.snapshot(TimestampBound::Strong) else { return };
        let Ok(values) = snapshot.get_many(&self.keys).await else { return };
        let row = |bytes: bytes::Bytes| Cell::decode(&bytes).expect("only cells are written");
        let rows = values.into_iter().map(|value| value.map(row));
        self.track.lock().history.push(Operation {
            client: self.client(runner),
            txn: TxnId::default(),
            kind: Kind::Strong,
            began_ns,
            ended_ns: self.now_ns(),
            ending: Ending::At(snapshot.timestamp()),
            writes: BTreeMap::new(),
            reads: self.keys.iter().cloned().zip(rows).collect(),
        });
    }
}

impl Track {
    /// The number of committed transactions and reads.
    pub fn done(&self) -> u64 {
        self.history.iter().filter(|op| matches!(op.ending, Ending::At(_))).count() as u64
    }

    /// The commit latencies measured by the clients, in milliseconds.
    pub fn commit_ms(&self) -> Vec<f64> {
        let committed = |op: &&Operation| !op.read_only() && matches!(op.ending, Ending::At(_));
        let ops = self.history.iter().filter(committed);
        ops.map(|op| super::as_ms(op.ended_ns - op.began_ns)).collect()
    }
}
