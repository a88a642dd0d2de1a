//! What nodes find out about each other by *probes*: old disks (Y2), wrong clocks (Y13), closed
//! ports (Y14) and full disks (Y19).
//!
//! ```text
//!   n1  reads its clock ── Probe ──▶ n2's advertised address
//!                                        reads its clock
//!       reads its clock ◀── Probe ──
//! ```
//! The time of n2's reading lies between those of n1's two readings. So right clocks never
//! contradict each other, however long the call takes.
//!
//! Each node probes every other, and connects anew for every fourth call.

use crate::disks::{Full, Shortage};
use crate::meta;
use crate::plants;
use crate::storage::{Engine, StorageError, WriteOp};
use proto::NodeId;
use proto::plant::has_fault;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use truetime::{Interval, Status};

/// The pause between two probes to one node.
pub const PROBE_EVERY: Duration = Duration::from_millis(500);
/// How long a node waits for the answer to a probe.
pub const PROBE_WITHIN: Duration = Duration::from_secs(3);
/// A peer's port counts as closed when this many of its probes have arrived, and no call to it has
/// succeeded. That takes five seconds, and does not happen to a stopped node or in a partition.
const CLOSED_AFTER: u32 = 10;

/// One process on a node's folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Run {
    id: u32,
    /// The disk's [`synced`](Engine::synced) number at the start.
    began: u64,
}

/// The highest synced number that a peer has reported, and the run that reported it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Seen {
    run: u32,
    synced: u64,
}

impl Run {
    /// Whether the run began with less than another run had synced.
    fn lacks(self, seen: Option<Seen>) -> bool {
        let lacks = seen.is_some_and(|seen| seen.run != self.id && self.began < seen.synced);
        lacks && !has_fault(plants::ROLLBACK_IGNORED)
    }
}

/// The state of a node at the moment of a probe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vitals {
    /// The disk's [`synced`](Engine::synced) number.
    pub synced: u64,
    /// The provider's interval, even if the node doubts it.
    pub clock: Option<Interval>,
    /// Whether the clock has `evict=off`. Peers then report a contradiction, and refuse nothing.
    pub keeps_clock: bool,
    /// Whether the free space of the disk is below the reserve.
    pub is_full: bool,
    /// Whether it has no room for the rows of its portions (Z22).
    pub is_starved: bool,
    /// Whether it has no room for entries (M2).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_exhausted: bool,
}

/// A call between two nodes, and also its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Probe {
    /// The receiver. Another node may have its address by now.
    to: NodeId,
    run: Run,
    vitals: Vitals,
    /// What the sender knows about the receiver's disk.
    seen: Option<Seen>,
    /// The sender's last comparison with the receiver's clock.
    compared: Option<Comparison>,
    /// Whether the sender hears the receiver, but cannot call it.
    is_closed: bool,
}

/// The result of comparing a peer's clock with this node's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Comparison {
    /// The id of the peer's run.
    run: u32,
    /// The least distance between the clocks: positive if the peer is ahead, zero if they agree.
    ahead_us: i64,
    /// Whether both nodes act on a contradiction.
    binds: bool,
}

impl Comparison {
    fn refuses(self) -> bool {
        self.binds && self.ahead_us != 0 && !has_fault(plants::CLOCKS_UNCOMPARED)
    }
}

#[derive(Debug, Default)]
struct Peer {
    seen: Option<Seen>,
    compared: Option<Comparison>,
    /// Whether this node's last call was answered. `None` until the first call has ended.
    is_answering: Option<bool>,
    /// Whether the last call has failed, or has ended since this node's provider last had no bound.
    is_asked: bool,
    /// The peer's probes since this node's last successful call.
    unanswered: u32,
    says_closed: bool,
    is_full: bool,
    is_starved: bool,
    is_exhausted: bool,
    is_rolled_back: bool,
}

/// A node's knowledge of the other nodes; see the [module documentation](self).
#[derive(Debug)]
pub struct Peers {
    run: Run,
    peers: BTreeMap<NodeId, Peer>,
    /// The nodes that the map lists, without this one.
    others: BTreeSet<NodeId>,
    /// Whether the clock has passed a comparison since its provider last had no bound.
    has_started: bool,
    /// The node that has seen a newer state of this node's disk.
    witness: Option<NodeId>,
    writes: Vec<WriteOp>,
}

impl Probe {
    /// Whether the sender's clock has a bound.
    pub fn has_clock(&self) -> bool {
        self.vitals.clock.is_some()
    }
}

impl Peers {
    /// Begins a run. Call this before the process writes to the disk. `id` must be random.
    ///
    /// # Errors
    /// I/O errors and corruption.
    pub fn recover(engine: &dyn Engine, id: u32) -> Result<Peers, StorageError> {
        let peer = |(node, seen)| (node, Peer { seen: Some(seen), ..Peer::default() });
        Ok(Peers {
            run: Run { id, began: engine.synced() },
            peers: meta::seen(engine)?.into_iter().map(peer).collect(),
            others: BTreeSet::new(),
            has_started: false,
            witness: meta::witness(engine)?,
            writes: Vec::new(),
        })
    }

    /// This node's run, which each of its messages must name.
    pub fn run(&self) -> Run {
        self.run
    }

    /// Sets the other nodes of the universe.
    pub fn set_others(&mut self, others: BTreeSet<NodeId>) {
        self.others = others;
    }

    /// The highest synced number that a node has reported.
    pub fn seen_synced(&self, node: NodeId) -> u64 {
        self.peers.get(&node).and_then(|peer| peer.seen).map_or(0, |seen| seen.synced)
    }

    /// The probe or the answer for a node.
    pub fn probe(&self, to: NodeId, vitals: Vitals) -> Probe {
        let peer = self.peers.get(&to);
        Probe {
            to,
            run: self.run,
            vitals,
            seen: peer.and_then(|peer| peer.seen),
            compared: peer.and_then(|peer| peer.compared),
            is_closed: peer.is_some_and(|peer| peer.unanswered >= CLOSED_AFTER),
        }
    }

    /// Takes a peer's call at `node`, which is this one. Returns whether it should call back at once,
    /// because it has not compared its clock with that run.
    pub fn called(&mut self, node: NodeId, from: NodeId, probe: &Probe) -> bool {
        if from == node {
            return false;
        }
        let is_ours = probe.to == node || has_fault(plants::RECEIVER_UNNAMED);
        let probe = &Probe { seen: probe.seen.filter(|_| is_ours), ..*probe };
        let me = self.run.id;
        let Some(peer) = self.hear(from, probe) else { return false };
        if peer.is_answering == Some(false) {
            peer.unanswered += 1;
            if let Some(theirs) = probe.compared.filter(|theirs| theirs.run == me) {
                let ahead_us = theirs.ahead_us.saturating_neg();
                peer.compared = Some(Comparison { run: probe.run.id, ahead_us, ..theirs });
            }
        }
        peer.compared.is_none_or(|compared| compared.run != probe.run.id)
    }

    /// Takes the answer to a call, with this node's state before and after the call.
    pub fn answered(&mut self, from: NodeId, before: Vitals, answer: &Probe, after: Vitals) {
        let peer = self.peers.entry(from).or_default();
        (peer.is_answering, peer.is_asked) = (Some(true), true);
        if before.clock.is_none() || after.clock.is_none() {
            // The provider may return with another time, and a vote at that time would be stored.
            self.has_started = false;
            // Another call to a dead host would keep the clock unused for a whole time-out.
            self.peers
                .values_mut()
                .for_each(|peer| peer.is_asked = peer.is_answering == Some(false));
        }
        let Some(peer) = self.hear(from, answer) else { return };
        peer.unanswered = 0;
        peer.says_closed = answer.is_closed;
        let before = if has_fault(plants::ROUND_TRIP_IGNORED) { after } else { before };
        if let (Some(first), Some(theirs), Some(last)) =
            (before.clock, answer.vitals.clock, after.clock)
        {
            let micros = |time: Duration| i64::try_from(time.as_micros()).unwrap_or(i64::MAX);
            let ahead = theirs.earliest().since(last.latest());
            let behind = first.earliest().since(theirs.latest());
            peer.compared = Some(Comparison {
                run: answer.run.id,
                ahead_us: micros(ahead) - micros(behind),
                binds: !(before.keeps_clock || after.keeps_clock || answer.vitals.keeps_clock),
            });
        }
    }

    /// Notes a call that got no probe as its answer.
    pub fn failed(&mut self, to: NodeId) {
        let peer = self.peers.entry(to).or_default();
        (peer.is_answering, peer.is_asked) = (Some(false), true);
        peer.says_closed = false;
    }

    /// Takes what a probe says about both disks. Returns `None` for a run that has lost writes.
    fn hear(&mut self, from: NodeId, probe: &Probe) -> Option<&mut Peer> {
        if self.witness.is_none() && self.run.lacks(probe.seen) {
            self.witness = Some(from);
            self.writes.push(meta::witness_op(from));
        }
        let peer = self.peers.entry(from).or_default();
        peer.is_rolled_back = probe.run.lacks(peer.seen);
        if peer.is_rolled_back {
            return None;
        }
        if peer.seen.is_some_and(|seen| seen.run != probe.run.id) {
            peer.unanswered = 0;
        }
        let synced = peer.seen.map_or(0, |seen| seen.synced).max(probe.vitals.synced);
        let seen = Seen { run: probe.run.id, synced };
        if peer.seen.replace(seen) != Some(seen) {
            self.writes.push(meta::seen_op(from, seen));
        }
        (peer.is_full, peer.is_starved) = (probe.vitals.is_full, probe.vitals.is_starved);
        peer.is_exhausted = probe.vitals.is_exhausted;
        Some(peer)
    }

    /// Takes the records to write. They need a sync only if there is a [`witness`](Self::witness).
    pub fn take_writes(&mut self) -> Vec<WriteOp> {
        std::mem::take(&mut self.writes)
    }

    /// Whether the server may get a message from this run of a node. A message of an earlier
    /// release names no run.
    pub fn admits(&self, from: NodeId, run: Option<Run>) -> bool {
        let is_fit = |run: Run| {
            self.peers.get(&from).is_some_and(|peer| {
                !run.lacks(peer.seen) && peer.compared.is_some_and(|compared| !compared.refuses())
            })
        };
        self.witness.is_none() && run.is_none_or(is_fit)
    }

    /// The node that has seen a newer state of this disk. This node must then never vote again (Y3).
    pub fn witness(&self) -> Option<NodeId> {
        self.witness
    }

    /// Why the node must not use its clock, for [`TrueTime::set_doubt`](truetime::TrueTime::set_doubt).
    pub fn doubt(&mut self) -> Option<(Status, String)> {
        if let Some(witness) = self.witness {
            return Some((Status::Broken, format!("{witness} has seen a newer state of its disk")));
        }
        let is_asked = |node| self.peers.get(node).is_some_and(|peer| peer.is_asked);
        if !self.has_started && !self.others.iter().all(is_asked) {
            let reason = "it has not been compared with the clocks of the other nodes";
            return Some((Status::Unsynchronized, reason.into()));
        }
        let compared = self.present().filter_map(|(node, peer)| Some((node, peer.compared?)));
        let (against, mut with): (Vec<_>, Vec<_>) = compared.partition(|(_, one)| one.refuses());
        with.retain(|(node, _)| self.peers[node].is_answering == Some(true));
        // A running node counts its own clock. A starting one yields sooner.
        let tolerated = with.len() + usize::from(self.has_started);
        if against.len() <= tolerated {
            self.has_started |= !with.is_empty();
            return None;
        }
        let nodes = Vec::from_iter(against.iter().map(|(node, _)| node.to_string())).join(", ");
        Some((Status::Broken, format!("it contradicts the clocks of {nodes}")))
    }

    /// The nodes whose clocks contradict this node's, each with the least microseconds by which it
    /// is ahead, and whether its messages are refused.
    pub fn contradictions(&self) -> Vec<(NodeId, i64, bool)> {
        let answering = self.present().filter(|(_, peer)| peer.is_answering == Some(true));
        let all = answering.filter_map(|(node, peer)| Some((node, peer.compared?)));
        let off = all.filter(|(_, compared)| compared.ahead_us != 0);
        off.map(|(node, compared)| (node, compared.ahead_us, compared.binds)).collect()
    }

    /// The nodes that have kept calling this one, while no call to them has succeeded.
    pub fn uncallable(&self) -> Vec<NodeId> {
        let closed = self.present().filter(|(_, peer)| peer.unanswered >= CLOSED_AFTER);
        closed.map(|(node, _)| node).collect()
    }

    /// Whether most of the nodes that answer cannot call this one (Y14).
    pub fn is_closed(&self) -> bool {
        let answering = self.present().filter(|(_, peer)| peer.is_answering == Some(true));
        let (closed, open): (Vec<_>, Vec<_>) = answering.partition(|(_, peer)| peer.says_closed);
        closed.len() > open.len() && !has_fault(plants::CLOSED_PORT_IGNORED)
    }

    /// The nodes whose disks are below their reserve.
    pub fn full(&self) -> Full {
        self.present()
            .filter(|(_, peer)| peer.is_full)
            .map(|(node, peer)| {
                (
                    node,
                    Shortage {
                        answers: peer.is_answering != Some(false),
                        is_starved: peer.is_starved,
                        is_exhausted: peer.is_exhausted,
                    },
                )
            })
            .collect()
    }

    /// The nodes that were last heard with an old copy of their disk.
    pub fn rolled_back(&self) -> Vec<NodeId> {
        self.present().filter(|(_, peer)| peer.is_rolled_back).map(|(node, _)| node).collect()
    }

    fn present(&self) -> impl Iterator<Item = (NodeId, &Peer)> {
        self.others.iter().filter_map(|node| Some((*node, self.peers.get(node)?)))
    }
}

#[cfg(test)]
mod tests;
