//! Calls every other node twice a second, and acts on what [`Peers`] concludes (Y2, Y13, Y14, Y19).

use crate::server::Inner;
use access::{Error, Question};
use parking_lot::Mutex;
use proto::NodeId;
use rpc::Target;
use rpc::question::Line;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use spanserver::disks::Shortage;
use spanserver::peers::{PROBE_EVERY, PROBE_WITHIN, Peers, Probe, Vitals};
use spanserver::storage::Durability;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::{AbortHandle, JoinSet, spawn_blocking};
use tokio::time::{Instant, sleep, timeout_at};
use truetime::cluster::Report;
use truetime::providers::cluster::raw_ns;

/// A connection serves this many probes. A firewall may keep old connections and refuse new ones.
const PROBES_PER_LINE: u32 = 4;
/// The least pause between two probes to one node.
const PAUSE_MIN: Duration = Duration::from_millis(20);

/// A probe or its answer.
#[derive(Serialize, Deserialize)]
struct Body {
    #[serde(flatten)]
    probe: Probe,
    /// Only cluster time has this (T9).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    time: Option<Report>,
}

/// A node's probes.
pub(crate) struct Probes {
    pub peers: Mutex<Peers>,
    /// Whether the clock has `evict=off`, unless it is simulated.
    keeps_clock: bool,
    /// Whether this node's disk is below its reserve.
    pub is_full: AtomicBool,
    /// The last known synced number, for the moments in which the storage is closed.
    synced: AtomicU64,
    /// Ends the pause before the next probe to a node.
    probe_now: Mutex<BTreeMap<NodeId, Arc<Notify>>>,
}

impl Probes {
    pub fn new(peers: Peers, keeps_clock: bool, is_full: bool) -> Probes {
        let (peers, is_full) = (Mutex::new(peers), is_full.into());
        Probes { peers, keeps_clock, is_full, synced: 0.into(), probe_now: Mutex::default() }
    }

    pub fn probe_all_now(&self) {
        self.probe_now.lock().values().for_each(|pause| pause.notify_one());
    }
}

/// Keeps one task for each other node.
pub(crate) async fn probe_all(inner: Arc<Inner>) {
    let mut changes = inner.map_cache.subscribe();
    let mut tasks = JoinSet::new();
    let mut running: BTreeMap<NodeId, AbortHandle> = BTreeMap::new();
    loop {
        let mut others = BTreeSet::from_iter(inner.map_cache.peers().into_keys());
        let keepers = inner.root.time.iter().flat_map(|time| time.overview().keepers).map(NodeId);
        others.extend(keepers.filter(|node| {
            *node != inner.node.id() && !inner.map_cache.get().nodes.contains_key(node)
        }));
        running.extract_if(.., |node, _| !others.contains(node)).for_each(|(_, task)| task.abort());
        for node in &others {
            running.entry(*node).or_insert_with(|| tasks.spawn(probe(inner.clone(), *node)));
        }
        inner.probes.peers.lock().set_others(others);
        inner.conclude().await;
        if changes.changed().await.is_err() {
            return;
        }
    }
}

async fn probe(inner: Arc<Inner>, node: NodeId) {
    let probe_now = inner.probes.probe_now.lock().entry(node).or_default().clone();
    let mut line = None;
    let mut count = 0_u32;
    loop {
        count = count.wrapping_add(1);
        let next = Instant::now() + PROBE_EVERY;
        if inner.call(node, &mut line).await.is_none() {
            line = None;
            inner.probes.peers.lock().failed(node);
        }
        inner.conclude().await;
        // The new connection opens during the pause, so that the answers of distant keepers stay young.
        if line.take_if(|_| count.is_multiple_of(PROBES_PER_LINE)).is_some() {
            line = inner.open_line(node).await;
        }
        sleep(PAUSE_MIN).await;
        let _ = timeout_at(next, probe_now.notified()).await;
    }
}

impl Inner {
    fn vitals(&self) -> Vitals {
        let Probes { keeps_clock, is_full, synced, .. } = &self.probes;
        synced.fetch_max(self.node.engine().map_or(0, |of| of.synced()), Ordering::Relaxed);
        let simulated = self.clock.simulated.as_ref();
        Vitals {
            synced: synced.load(Ordering::Relaxed),
            clock: match &self.root.time {
                Some(time) => time.interval(),
                None => self.clock.clock.read_own().ok().map(|reading| reading.interval),
            },
            keeps_clock: simulated
                .map_or(*keeps_clock, |of| !of.with_check(&Default::default()).evict),
            is_full: is_full.load(Ordering::Relaxed),
            is_starved: self.node.space().is_starved,
            is_exhausted: self.node.space().is_exhausted,
        }
    }

    async fn open_line(&self, node: NodeId) -> Option<Line> {
        Line::open(&Target::node(node, self.map_cache.address(node)?), &self.security, PROBE_WITHIN)
            .await
            .ok()
    }

    /// Sends one probe. Returns `None` if no probe comes back.
    async fn call(&self, node: NodeId, line: &mut Option<Line>) -> Option<()> {
        let line = match line {
            Some(line) => line,
            None => line.insert(self.open_line(node).await?),
        };
        let before = self.vitals();
        let probe = self.probes.peers.lock().probe(node, before);
        let time = self.root.time.as_ref().map(|time| time.report(None));
        let question =
            json!(Question::Probe(self.node.id(), json!(Body { probe, time }))).to_string();
        let cluster = self.map_cache.get().founding.cluster.clone();
        let asked_ns = raw_ns();
        let answer = line.ask(&cluster, question, PROBE_WITHIN).await.ok()?;
        let after = self.vitals();
        let answer: Result<(NodeId, Body), Error> = serde_json::from_str(&answer).ok()?;
        // Without TLS, another node may have taken over the address.
        let (_, answer) = answer.ok().filter(|(from, _)| *from == node)?;
        let mut peers = self.probes.peers.lock();
        peers.answered(node, before, &answer.probe, after);
        // An old disk has forgotten its ceiling and its list.
        if let (Some(time), Some(report), false) =
            (&self.root.time, answer.time, peers.rolled_back().contains(&node))
        {
            time.answered(node, asked_ns, report);
        }
        Some(())
    }

    /// Answers another node's probe.
    pub async fn answer_probe(&self, from: NodeId, probe: Value) -> Result<Value, Error> {
        let Body { probe, time: call } =
            serde_json::from_value(probe).map_err(|error| Error::Invalid(error.to_string()))?;
        // Two servers that wait for cluster time would otherwise wake each other without end.
        let can_compare = call.is_none() || probe.has_clock();
        if self.probes.peers.lock().called(self.node.id(), from, &probe) && can_compare {
            self.probes.probe_now.lock().entry(from).or_default().notify_one();
        }
        self.conclude().await;
        let vitals = self.vitals();
        let probe = self.probes.peers.lock().probe(from, vitals);
        let time = self.root.time.as_ref().map(|time| time.report(call.as_ref()));
        Ok(json!((self.node.id(), Body { probe, time })))
    }

    /// Passes the conclusions on to the clock, the groups and the disk.
    pub async fn conclude(&self) {
        let (writes, witness) = {
            let mut peers = self.probes.peers.lock();
            self.clock.clock.set_doubt(peers.doubt());
            let (mut full, own) = (peers.full(), Shortage::of(self.node.space()));
            full.extend(
                self.probes.is_full.load(Ordering::Relaxed).then_some((self.node.id(), own)),
            );
            self.node.set_full(full);
            (peers.take_writes(), peers.witness())
        };
        if let Some(engine) = self.node.engine().filter(|_| !writes.is_empty()) {
            let durability = witness.map_or(Durability::Buffered, |_| Durability::Synced);
            // The log writer meets the same error, and handles it.
            let written = spawn_blocking(move || drop(engine.write(&writes, durability)));
            // A stalled disk must not delay the probes.
            if let Some(witness) = witness {
                let _ = written.await;
                self.expelled.send_replace(Some(old_disk(self.node.id(), witness)));
            }
        }
    }
}

/// Y3: why a node with an old disk ends.
pub(crate) fn old_disk(node: NodeId, witness: NodeId) -> String {
    format!(
        "{witness} has seen a newer state of {node}, so this folder is an old copy, and has \
         forgotten votes; put the newest folder back, or keep this one, start a new node and run \
         `meridian admin replace-node {node}`; if most nodes are lost, run `meridian salvage`"
    )
}
