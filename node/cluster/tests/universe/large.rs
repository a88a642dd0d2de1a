//! Commits of 100 MiB, the documented limit, on an idle and on a busy machine.

use super::Universe;
use proto::operation::Call;
use proto::{Ballot, GroupId, Key, NodeId, Value};
use rpc::{Connections, Target};
use spanserver::runtime::TokioClock;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use truetime::providers::{HostTime, open};
use txn::client::network::{Network, Sent};
use txn::client::{COMMIT_BYTES_MAX, Client, ClientConfig, SharedLayout};

/// The size of each key. The test must know it, because keys count towards the size limit of a
/// commit.
const KEY_BYTES: usize = 16;

/// Sends requests, as cluster clients do.
struct Calls {
    connections: Connections,
    addresses: BTreeMap<u32, String>,
}

impl Network for Calls {
    fn send(&self, node: NodeId, request: Call) -> Sent {
        let target = Target::node(node, &self.addresses[&node.0]);
        self.connections.send(&target, request, Duration::from_secs(60))
    }

    fn post(&self, node: NodeId, request: Call) {
        tokio::spawn(self.send(node, request));
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.addresses.keys().copied().map(NodeId).collect()
    }
}

/// Keeps the CPUs busy until dropped.
struct Load(Arc<AtomicBool>);

impl Load {
    fn new(threads: usize) -> Load {
        let stop = Arc::new(AtomicBool::new(false));
        for _ in 0..threads {
            let stop = stop.clone();
            std::thread::spawn(move || while !stop.load(Ordering::Relaxed) {});
        }
        Load(stop)
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Universe {
    fn client(&self) -> Client {
        let connections = self.connections.clone();
        let addresses = self.addresses.clone();
        let calls = Arc::new(Calls { connections, addresses });
        let clock = open(&"local".parse().expect("a clock"), HostTime::new()).expect("a clock");
        let config = ClientConfig { client: 77, attempt_ms_max: 15_000, ..ClientConfig::default() };
        let clock = Arc::new(TokioClock::new(clock.clock));
        Client::new(calls, clock, Arc::new(SharedLayout::default()), config)
    }

    /// Returns each group's ballot. A new leader has a new ballot.
    async fn ballots(&self) -> BTreeMap<GroupId, Ballot> {
        let mut ballots = BTreeMap::new();
        for server in self.servers.values() {
            for status in server.groups().await {
                let ballot: &mut Ballot = ballots.entry(status.group).or_default();
                *ballot = status.ballot.max(*ballot);
            }
        }
        ballots
    }
}

/// The leaders should keep their leases during a commit of 100 MiB. If a leader loses its lease,
/// the commit still succeeds.
#[tokio::test(flavor = "multi_thread", worker_threads = 8)]
async fn commits_of_100_mib_succeed() {
    let mut universe = Universe::founded(1).await;
    universe.start(2).await.expect("n2 joins");
    universe.start(3).await.expect("n3 joins");
    universe.settled(&[1, 2, 3]).await;
    let client = universe.client();
    for (number, busy, cell) in [(1, 0, 64 << 10), (2, 2, 64 << 10), (3, 2, 10_000_000)] {
        let _load = Load::new(busy);
        let before = universe.ballots().await;
        let txn = client.begin().expect("a clock");
        let value = Value::from(vec![number; cell]);
        for row in 0..COMMIT_BYTES_MAX / (cell + KEY_BYTES) {
            txn.put(Key::from(format!("large-{row:0>10}")), value.clone());
        }
        let begun = Instant::now();
        let done = txn.commit().await.map(drop);
        let after = universe.ballots().await;
        let changed = after.iter().filter(|(group, ballot)| before[*group] != **ballot).count();
        let ms = begun.elapsed().as_millis();
        println!("cells of {cell}, {busy} busy loops: {ms} ms, {changed} new leaders");
        assert_eq!(done, Ok(()), "cells of {cell}, {busy} busy loops");
    }
    for node in 1..=3 {
        universe.stop(node).await;
    }
}
