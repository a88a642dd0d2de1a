//! Fault injection. Faults are injected and counted during the first phase of a run, the safety
//! phase. They are drawn from dedicated random streams.
//!
//! | fault | effect |
//! |---|---|
//! | crash | a process dies between two steps or two effects; some pending disk writes survive |
//! | power cut | all processes, or all but one, die simultaneously |
//! | cut | one or all of a node's links drop messages in one direction |
//! | isolation | all of a node's links are cut in both directions |
//! | chain | nodes reach only their neighbours, or only one node connects two sides |
//! | ambush | a leader is cut off, crashes or pauses at a critical moment: see `ambush.rs` |
//! | pause | a process stops between two steps or two effects, sometimes for longer than a lease |
//! | slow disk | syncs take up to 300 ms for a while |
//! | clock step | a clock jumps to a different offset within its bound |
//! | clock lost | a clock has no bound for a while (T5) |
//! | closing | one process or all of them shut down gracefully (`Input::Retire`) and soon restart |
//! | rot, wipe | a log entry is damaged, or the whole disk is lost, while the process is down |
//! | gone | a node never comes back |

use crate::disturbances::Disturbance;
use crate::history::Violation;
use crate::node::{Action, PendingFault};
use crate::options::Lasting;
use crate::tally::{Fault, FaultCount};
use crate::world::{World, stream};
use proto::NodeId;
use rand::RngExt;
use spanserver::storage::{Durability, Engine};
use std::collections::BTreeSet;
use truetime::SeededRng;
use truetime::providers::Drift;

/// Damage to a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Damage {
    /// All data is lost.
    Wiped,
    /// A log entry is unreadable.
    Rotten,
    /// The node and its disk are gone for good.
    Gone,
}

/// The fault injection state.
pub(crate) struct Faults {
    pub rng: SeededRng,
    /// The random stream for clocks that lose their bound.
    clocks: SeededRng,
    /// The random stream for graceful shutdowns.
    pub closings: SeededRng,
    pub injecting: bool,
    counts: FaultCount,
    /// Nodes that stay down.
    pub buried: BTreeSet<NodeId>,
    /// Links that stay cut.
    pub lasting: BTreeSet<(NodeId, NodeId)>,
    /// Nodes that will find their logs damaged the next time they start.
    rotting: BTreeSet<NodeId>,
    /// Whether the most recently appended configuration changes the set of voters. If so, the next
    /// elected leader is usually ambushed, too.
    pub follow_up: bool,
    /// Nodes that may have lost data because of a damaged or wiped disk.
    damaged: BTreeSet<NodeId>,
}

impl Faults {
    pub fn new(rng: SeededRng, clocks: SeededRng, closings: SeededRng) -> Faults {
        Faults {
            rng,
            clocks,
            closings,
            injecting: false,
            counts: FaultCount::default(),
            buried: BTreeSet::new(),
            lasting: BTreeSet::new(),
            rotting: BTreeSet::new(),
            follow_up: false,
            damaged: BTreeSet::new(),
        }
    }

    /// Makes the next faults independent of the earlier ones.
    pub fn reseed(&mut self, seed: u64) {
        [self.rng, self.clocks, self.closings] = [5, 6, 8].map(|concern| stream(seed, concern));
    }

    pub fn count(&mut self, fault: Fault) {
        self.counts.add(fault, 1);
    }

    pub fn count_many(&mut self, fault: Fault, times: u64) {
        self.counts.add(fault, times);
    }

    pub fn counts(&self) -> FaultCount {
        self.counts
    }
}

impl World {
    /// Starts injecting faults. May be called again after [`heal`](World::heal).
    pub fn begin_faults(&mut self) {
        self.faults.injecting = true;
        self.network.resume_faults();
        self.queue.retain(|_, action| !matches!(action, Action::Fault(_)));
        for kind in [Fault::Crash, Fault::Cut, Fault::Pause, Fault::SlowDisk, Fault::ClockStep] {
            self.schedule_fault(kind);
        }
        self.schedule_fault(Fault::ClockLoss);
        self.schedule_fault(Fault::Closing);
    }

    fn schedule_fault(&mut self, kind: Fault) {
        let mean = match kind {
            Fault::Crash => self.options.crash_every_us,
            Fault::Cut => self.options.cut_every_us,
            Fault::Pause => self.options.pause_every_us,
            Fault::SlowDisk => self.options.slow_disk_every_us,
            Fault::ClockStep => self.options.clock_step_every_us,
            Fault::ClockLoss => self.options.clock_loss_every_us,
            Fault::Closing => self.options.close_every_us,
            _ => unreachable!("{kind:?} does not recur"),
        };
        if mean > 0 && self.faults.injecting {
            let rng = match kind {
                Fault::ClockLoss => &mut self.faults.clocks,
                Fault::Closing => &mut self.faults.closings,
                _ => &mut self.faults.rng,
            };
            let after_us = rng.random_range(mean / 4..=mean * 7 / 4);
            self.schedule(after_us * 1_000, Action::Fault(kind));
        }
    }

    fn any_node(&mut self) -> NodeId {
        let nodes = self.node_ids();
        nodes[self.faults.rng.random_range(0..nodes.len())]
    }

    pub(crate) fn inject(&mut self, kind: Fault) {
        if !self.faults.injecting {
            return;
        }
        match kind {
            Fault::ClockLoss => self.lose_clock(),
            Fault::Closing => self.close(),
            _ => self.inject_at(kind),
        }
        self.schedule_fault(kind);
    }

    /// Injects a fault of this kind. Its random choices come from `Faults::rng`, the random stream
    /// that most kinds of faults share.
    fn inject_at(&mut self, kind: Fault) {
        let one = self.any_node();
        match kind {
            Fault::Crash if self.options.power_cuts && self.faults.rng.random_bool(0.3) => {
                self.power_cut(one);
            }
            Fault::Crash if self.faults.rng.random_bool(0.6) => {
                let effects = self.faults.rng.random_range(0..12);
                self.set_pending_fault(
                    one,
                    PendingFault { effects, disturbance: Disturbance::Crash, point: None },
                );
            }
            Fault::Crash => {
                self.faults.count(Fault::Crash);
                self.crash(one);
            }
            Fault::Cut => self.cut_links(one),
            Fault::Pause => {
                let pause_ns = self.leases_ns(0.1, 3.0);
                if self.faults.rng.random_bool(0.6) {
                    let effects = self.faults.rng.random_range(0..12);
                    self.set_pending_fault(
                        one,
                        PendingFault {
                            effects,
                            disturbance: Disturbance::Pause(pause_ns),
                            point: None,
                        },
                    );
                } else {
                    self.faults.count(Fault::Pause);
                    self.stall(one, pause_ns, Default::default());
                }
            }
            Fault::SlowDisk => {
                self.faults.count(Fault::SlowDisk);
                let for_us = self.faults.rng.random_range(20_000..1_000_000);
                let until = self.now_ns() + for_us * 1_000;
                self.node(one).slow_until_ns = until;
                self.note(|| format!("{one} has a slow disk for {} ms", for_us / 1_000));
            }
            Fault::ClockStep => self.step_clock(one),
            _ => unreachable!("{kind:?} does not recur"),
        }
    }

    /// A random duration in nanoseconds, between `from` and `to` times the lease duration.
    pub(crate) fn leases_ns(&mut self, from: f64, to: f64) -> u64 {
        let lease_ns = (self.options.lease_ms * 1_000_000) as f64;
        (self.faults.rng.random_range(from..to) * lease_ns) as u64
    }

    pub(crate) fn set_pending_fault(&mut self, node: NodeId, pending_fault: PendingFault) {
        if self.up(node) {
            self.node(node).pending_fault = Some(pending_fault);
        }
    }

    /// Crashes all nodes, or all but one.
    fn power_cut(&mut self, spared: NodeId) {
        self.faults.count(Fault::PowerCut);
        let spare = self.faults.rng.random_bool(0.6);
        for node in self.node_ids() {
            if !spare || node != spared {
                self.crash(node);
            }
        }
    }

    /// Cuts links in one of three ways: one of a node's links in one direction, all of a node's
    /// links in one or both directions, or all links except a chain through the nodes.
    fn cut_links(&mut self, one: NodeId) {
        let nodes = self.node_ids();
        let others: Vec<NodeId> = nodes.iter().copied().filter(|node| *node != one).collect();
        let picked = others[self.faults.rng.random_range(0..others.len())];
        let (fault, links): (Fault, Vec<(NodeId, NodeId)>) =
            match self.faults.rng.random_range(0..6) {
                0 => (Fault::Cut, vec![(one, picked)]),
                1 => (Fault::Cut, others.iter().map(|other| (one, *other)).collect()),
                2 => (Fault::Cut, others.iter().map(|other| (*other, one)).collect()),
                3 => {
                    let around = others.iter().flat_map(|other| [(one, *other), (*other, one)]);
                    (Fault::Isolation, around.collect())
                }
                4 => (Fault::Chain, self.chain(true)),
                _ => (Fault::Chain, self.chain(false)),
            };
        self.faults.counts.add(fault, if fault == Fault::Cut { links.len() as u64 } else { 1 });
        let for_us = self.faults.rng.random_range(10_000..self.options.outage_us.max(20_000));
        for (from, to) in links {
            self.network.cut(from, to);
            self.note(|| format!("cut {from} -> {to}"));
            self.schedule(for_us * 1_000, Action::Reconnect { from, to });
        }
    }

    /// The links to cut to form a chain, in which nodes can reach only their neighbours. With
    /// `bridge`, the middle node can reach every node, but the two sides cannot reach each other.
    fn chain(&mut self, bridge: bool) -> Vec<(NodeId, NodeId)> {
        let mut order = self.node_ids();
        for index in (1..order.len()).rev() {
            order.swap(index, self.faults.rng.random_range(0..=index));
        }
        let middle = order.len() / 2;
        let apart = |a: usize, b: usize| {
            if bridge {
                (a < middle && b > middle) || (a > middle && b < middle)
            } else {
                a.abs_diff(b) > 1
            }
        };
        let places = 0..order.len();
        let pairs = places.clone().flat_map(|a| places.clone().map(move |b| (a, b)));
        pairs.filter(|(a, b)| apart(*a, *b)).map(|(a, b)| (order[a], order[b])).collect()
    }

    fn step_clock(&mut self, node: NodeId) {
        self.faults.count(Fault::ClockStep);
        // A jump of cluster time is a pause (T17), and a calm upgrade must have none.
        if self.options.upgrade_every_us == 0 || !self.options.is_calm() {
            self.keepers.iter().for_each(|hosted| hosted.fleet().step_wall(node));
        }
        let bound = (self.options.epsilon_us * 1_000) as i64;
        let offset_ns = self.faults.rng.random_range(-bound..=bound);
        let drift = Drift::Constant { offset_ns };
        self.node(node).skew.set(|skew| skew.drift = drift);
        self.note(|| format!("{node} has its clock set to {offset_ns} ns off"));
    }

    /// Makes a clock lose its bound for up to three lease durations.
    fn lose_clock(&mut self) {
        self.faults.count(Fault::ClockLoss);
        let nodes = self.node_ids();
        let node = nodes[self.faults.clocks.random_range(0..nodes.len())];
        let for_us = self.faults.clocks.random_range(1_000..self.options.lease_ms * 3_000);
        self.node(node).skew.set(|skew| skew.lost = true);
        self.keepers.iter().for_each(|hosted| hosted.fleet().interrupt(node));
        self.note(|| format!("{node} loses its clock for {} ms", for_us / 1_000));
        self.schedule(for_us * 1_000, Action::ClockBack { node });
    }

    /// Pauses a process. `effects` holds the remaining effects of the interrupted step.
    pub(crate) fn stall(
        &mut self,
        node: NodeId,
        for_ns: u64,
        effects: std::collections::VecDeque<crate::effects::Effect>,
    ) {
        if !self.up(node) || self.node(node).stalled.is_some() {
            return;
        }
        self.note(|| format!("{node} pauses for {} ms", for_ns / 1_000_000));
        let this = self.node(node);
        this.stalled = Some(Vec::new());
        let life = this.life;
        self.schedule(for_ns, Action::Resume { node, life, effects });
    }

    /// Crashes a process. Some pending disk writes survive, and a half-written batch counts as not
    /// written. Only a prefix of the unsynced data survives.
    pub(crate) fn crash(&mut self, node: NodeId) {
        if !self.up(node) {
            return;
        }
        let writing = self.node(node).writing.len();
        let arrived = self.disk.random_range(0..=writing);
        if arrived < writing {
            self.faults.count(Fault::TornWrite);
        }
        let reached: Vec<_> = self.node(node).writing.drain(..).take(arrived).collect();
        let engine = self.node(node).engine.clone();
        for (_, ops) in reached {
            engine.write(&ops, Durability::Buffered).expect("memory writes");
        }
        let unsynced = engine.unsynced();
        let keep = self.disk.random_range(0..=unsynced);
        if keep < unsynced {
            self.faults.count(Fault::LostTail);
        }
        engine.crash(keep);
        self.record(|recording| recording.phases.crash(self.now_ns(), node));
        self.crash_in_fleet(node);
        self.node(node).stop();
        self.note(|| format!("{node} crashes, {arrived} batches arrived, {keep} unsynced stay"));
        let down_us = self.faults.rng.random_range(1_000..self.options.outage_us);
        self.schedule(down_us * 1_000, Action::Restart { node });
    }

    /// Corrupts an entry in a node's log before its process starts. This always happens if the
    /// operator has requested it. Otherwise it happens at random, but never if a group could lose
    /// data.
    pub(crate) fn rot(&mut self, node: NodeId) {
        self.forget_repaired();
        let chance = self.faults.injecting && self.faults.rng.random_bool(self.options.rot);
        let others = self.faults.damaged.iter().filter(|other| **other != node).count();
        let bearable = others < (self.options.nodes as usize - 1) / 2;
        let asked_for = self.faults.rotting.remove(&node);
        if !asked_for && (!chance || !bearable) {
            return;
        }
        let engine = self.node(node).engine.clone();
        let groups = self.groups.clone();
        let group = groups[self.faults.rng.random_range(0..groups.len())];
        let slots = engine.log_slots(group);
        if slots.is_empty() {
            return;
        }
        let slot = slots[self.faults.rng.random_range(0..slots.len())];
        if engine.rot_log(group, slot) {
            self.faults.count(Fault::Rot);
            self.faults.damaged.insert(node);
            self.note(|| format!("{node} finds {group} {slot} damaged"));
        }
    }

    /// Removes the repaired nodes from `damaged`. A node is repaired when all its logs are intact,
    /// and no group still lists a replica that the node has lost.
    fn forget_repaired(&mut self) {
        let damaged = std::mem::take(&mut self.faults.damaged);
        let still = |node: &NodeId| {
            let whole = |group| self.replica(*node, group).is_some_and(|r| !r.is_in_repair());
            !self.groups.iter().all(|group| whole(*group)) || self.has_lost_seat(*node)
        };
        let left: BTreeSet<NodeId> = damaged.into_iter().filter(still).collect();
        self.faults.damaged = left;
    }

    /// Damages or removes a node's disk, unless a group could lose data. Returns whether it did.
    /// This requires that faults are being injected, no other disk is damaged, and no process is
    /// temporarily down. In addition, all nodes must agree on the membership, no membership change
    /// may be in progress, and the other nodes must form a quorum.
    pub(crate) fn damage(&mut self, node: NodeId, what: Damage) -> bool {
        self.forget_repaired();
        let without = [node].into_iter().collect();
        if !self.faults.injecting
            || !self.faults.damaged.is_empty()
            || !self.all_agree_on_members()
            || !self.bearable(&without)
        {
            return false;
        }
        self.crash(node);
        match what {
            Damage::Rotten => {
                self.faults.rotting.insert(node);
            }
            Damage::Wiped => {
                self.faults.count(Fault::LostDisk);
                self.faults.damaged.insert(node);
                self.node(node).engine.wipe();
                self.note(|| format!("{node} loses its disk"));
            }
            Damage::Gone => {
                self.faults.count(Fault::Gone);
                self.faults.buried.insert(node);
                self.note(|| format!("{node} is gone"));
            }
        }
        true
    }

    /// Ends all faults by restarting processes and restoring links.
    ///
    /// # Errors
    /// The violation that a checker found when a process started, if there is one.
    pub fn heal(&mut self) -> Result<(), Violation> {
        self.faults.injecting = false;
        self.network.heal();
        self.keepers.iter().for_each(|hosted| hosted.fleet().set_walls(0));
        for node in self.node_ids() {
            self.node(node).pending_fault = None;
            self.node(node).slow_until_ns = 0;
            self.node(node).skew.set(|skew| skew.lost = false);
            self.restart(node)?;
        }
        self.note(|| "heal".into());
        self.await_cluster_time()
    }

    /// Starts the lasting faults: a minority of the nodes stays down or cut off, or the nodes form
    /// a chain. Every group keeps a quorum. Returns the nodes that can serve as voters for the rest
    /// of the run.
    pub fn leave_out(&mut self, lasting: Lasting) -> Vec<NodeId> {
        self.forget_repaired();
        let mut out = BTreeSet::new();
        if lasting != Lasting::Nothing {
            for _ in 0..(self.options.nodes - 1) / 2 {
                let one = self.any_node();
                out.insert(one);
                if !self.bearable(&out) {
                    out.remove(&one);
                }
            }
        }
        self.note(|| format!("lasting: {lasting:?} {out:?}"));
        let mut well = self.node_ids();
        well.retain(|node| !out.contains(node) || lasting == Lasting::Chain);
        match lasting {
            Lasting::Nothing => {}
            Lasting::Crashed => {
                for node in out {
                    self.faults.buried.insert(node);
                    self.crash(node);
                }
            }
            Lasting::CutOff => {
                let links = out.iter().flat_map(|a| self.node_ids().into_iter().map(|b| (*a, b)));
                self.faults.lasting = links.filter(|(a, b)| a != b).collect();
            }
            // In a chain, every quorum may need the middle node, so that node must not be damaged.
            // Form the chain only if no node is damaged.
            // With cluster time, the ends of a longer chain reach no majority of the keepers.
            // The two voters of a group may be its ends.
            Lasting::Chain
                if self.faults.damaged.is_empty() && self.keepers.is_none() && !self.has_pair() =>
            {
                self.faults.lasting = self.chain(true).into_iter().collect();
            }
            Lasting::Chain => {}
        }
        for (a, b) in self.faults.lasting.clone() {
            self.network.cut(a, b);
            self.network.cut(b, a);
        }
        well
    }

    fn has_pair(&self) -> bool {
        let newest = |group| self.configurations(group).into_iter().max_by_key(|(at, _)| *at);
        self.groups.iter().filter_map(|group| newest(*group)).any(|(_, of)| of.voters.len() == 2)
    }
}
