//! Servers that are partly wrong, and do not know it (Y2 to Y19).
//!
//! | ailment | what happens | what must hold |
//! |---|---|---|
//! | `OldDisk` | a node restarts from an earlier copy of its disk | it never votes, and exits |
//! | `Damage` | blocks of tablets become unreadable | all are replaced |
//! | `WrongClock` | a node restarts with a clock that is seconds or hours off | no anomaly |
//! | `Salvage` | all disks but one are lost, at many moments | its commits return |
//!
//! Each run also has the usual faults and checkers, and its nodes exchange probes. No delay may
//! take the bound from a right clock. [`episodes`] adds short stories, such as a closed port.

pub mod episodes;
mod probes;
mod salvage;

pub(crate) use probes::OWN_REQUEST;

use crate::history::Violation;
use crate::node::Action;
use crate::options::Lasting;
use crate::run::guarded;
use crate::scenario::{self, Report, Scenario};
use crate::trace::Trace;
use crate::workloads;
use crate::world::{World, stream};
use proto::{GroupId, NodeId};
use rand::RngExt;
use rand::seq::IndexedRandom;
use spanserver::peers::Peers;
use spanserver::storage::{Engine, Memory, WriteOp};
use spanserver::{Input, Message};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use truetime::SeededRng;

/// How a server is wrong; see the [module documentation](self).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the module's table describes each")]
pub enum Ailment {
    OldDisk,
    Damage,
    WrongClock,
    Salvage,
}

/// An event of this module.
pub(crate) enum Event {
    /// The ailment takes its next step.
    Worsen,
    Probe(probes::Step),
}

/// What is wrong with a machine, and what its process knows about the others.
#[derive(Default)]
pub(crate) struct Health {
    peers: Option<Peers>,
    /// The number of the open call to each node.
    calls: BTreeMap<NodeId, u64>,
    /// The tablets with an unreadable block, and whether the node has found it.
    damaged: BTreeMap<GroupId, bool>,
    has_old_disk: bool,
    has_wrong_clock: bool,
    /// Whether the port refuses calls. The node's links still work.
    is_closed: bool,
    /// The node that gets the probes for this one.
    address_taken_by: Option<NodeId>,
    is_full: bool,
    /// Whether its clock has `evict=off`.
    keeps_clock: bool,
}

/// The state of a world with sick servers.
pub(crate) struct Sickness {
    ailment: Option<Ailment>,
    rng: SeededRng,
    health: BTreeMap<NodeId, Health>,
    /// The earlier copy of a disk, and the right clock of a node that has a wrong one.
    copy: Option<(NodeId, Memory)>,
    right_clock: Option<(NodeId, truetime::providers::Skew)>,
    salvaged: Vec<salvage::Sample>,
    /// How often the ailment has struck.
    cases: u64,
}

impl Ailment {
    /// All ailments.
    pub const ALL: [Ailment; 4] =
        [Ailment::OldDisk, Ailment::Damage, Ailment::WrongClock, Ailment::Salvage];

    /// The ailment that [`one`] gives to a seed.
    pub fn of(seed: u64) -> Ailment {
        Ailment::ALL[(seed % 4) as usize]
    }
}

/// Runs the ailment of a seed. Every eighth seed also runs all [`episodes`].
///
/// # Errors
/// The first violation.
pub fn one(seed: u64, trace: Trace) -> Result<Report, Violation> {
    if seed.is_multiple_of(8) {
        episodes::closed_port(seed)?;
        episodes::full_disks(seed)?;
        episodes::witness_behind_a_lag(seed)?;
        episodes::caller_leaves(seed / 8)?;
        episodes::swapped_addresses(seed)?;
    }
    run(Ailment::of(seed), seed, trace).map(|(report, _)| report)
}

/// Runs one seed. Returns its report, and how often the ailment has struck.
///
/// # Errors
/// The first violation.
pub fn run(ailment: Ailment, seed: u64, trace: Trace) -> Result<(Report, u64), Violation> {
    let like = if ailment == Ailment::Salvage { Scenario::SplitMerge } else { Scenario::Bank };
    let mut options = scenario::options(like, seed);
    if ailment != Ailment::Salvage {
        options.rot = 0.0; // the ailment already takes one node of a minority
        options.lasting = Lasting::Nothing;
    }
    let workload = workloads::of(&options);
    let mut world = World::new(seed, options);
    world.set_trace(trace);
    world.shrink_by_seed(seed);
    world.fall_sick(Some(ailment), seed);
    guarded(|| {
        let report = scenario::play(&mut world, seed, workload)?;
        world.check_recovery()?;
        Ok((report, world.sick().cases))
    })
}

fn violation(rule: &str, message: String) -> Violation {
    Violation::new("sickness", rule, message)
}

impl World {
    /// Turns probes on. Call this before the first event.
    pub(crate) fn fall_sick(&mut self, ailment: Option<Ailment>, seed: u64) {
        let health = self.node_ids().into_iter().map(|node| (node, Health::default())).collect();
        let (rng, salvaged) = (stream(seed, 65), Vec::new());
        let (copy, right_clock) = (None, None);
        let sickness = Sickness { ailment, rng, health, copy, right_clock, salvaged, cases: 0 };
        self.sickness = Some(Box::new(sickness));
        self.schedule(0, Action::Sick(None, Event::Worsen));
    }

    /// Lets a laboratory's servers compare their clocks, at the real pace (Y13). Those in `kept` have
    /// `evict=off`. Call this before the first event.
    pub fn compare_clocks(&mut self, kept: impl Iterator<Item = NodeId>) {
        self.fall_sick(None, self.seed);
        kept.for_each(|node| self.health_of(node).keeps_clock = true);
    }

    fn sick(&mut self) -> &mut Sickness {
        self.sickness.as_mut().expect("only a sick world has these events")
    }

    fn health_of(&mut self, node: NodeId) -> &mut Health {
        self.sick().health.entry(node).or_default()
    }

    fn is(&self, node: NodeId, state: impl Fn(&Health) -> bool) -> bool {
        self.sickness.as_ref().and_then(|sick| sick.health.get(&node)).is_some_and(state)
    }

    pub(crate) fn has_old_disk(&self, node: NodeId) -> bool {
        self.is(node, |health| health.has_old_disk)
    }

    pub(crate) fn has_wrong_clock(&self, node: NodeId) -> bool {
        self.is(node, |health| health.has_wrong_clock)
    }

    pub(crate) fn refuses_calls(&self, node: NodeId) -> bool {
        self.is(node, |health| health.is_closed)
    }

    pub(crate) fn sick_event(&mut self, event: Event) -> Result<(), Violation> {
        match event {
            Event::Probe(step) => self.probe_step(step),
            Event::Worsen => {
                let lease_ns = self.options.lease_ms * 1_000_000;
                let pause_ns = self.sick().rng.random_range(lease_ns / 8..2 * lease_ns);
                self.schedule(pause_ns, Action::Sick(None, Event::Worsen));
                let nodes = self.node_ids();
                let node = *nodes.choose(&mut self.sick().rng).expect("a world has nodes");
                match self.sick().ailment {
                    Some(Ailment::OldDisk) => self.roll_back(node),
                    Some(Ailment::Damage) => self.damage_tablet(node),
                    Some(Ailment::WrongClock) => self.change_clock(node),
                    Some(Ailment::Salvage) => self.salvage_from(node)?,
                    None => {}
                }
                Ok(())
            }
        }
    }

    /// Copies a disk. Puts the copy back once every peer has stored that the node has gone further.
    fn roll_back(&mut self, node: NodeId) {
        if !self.faults.injecting || self.nodes.len() < 3 || self.sick().cases > 0 {
            return;
        }
        let Some((node, copy)) = self.sick().copy.take() else {
            self.sick().copy = Some((node, self.nodes[&node].engine.durable_copy()));
            return;
        };
        let mut others = self.nodes.iter().filter(|(other, _)| **other != node);
        let has_seen = |disk: &Memory| {
            let peers = Peers::recover(&disk.durable_copy(), 0).expect("memory reads");
            peers.seen_synced(node) > copy.synced()
        };
        if !others.all(|(_, other)| has_seen(&other.engine)) {
            self.sick().copy = Some((node, copy));
            return;
        }
        self.note(|| format!("{node} gets an old copy of its disk"));
        self.crash(node);
        self.node(node).engine = Arc::new(copy);
        self.health_of(node).has_old_disk = true;
        self.sick().cases += 1;
    }

    /// Y2: a node with an old disk gives no vote and accepts no entry.
    pub(crate) fn check_sender(
        &mut self,
        node: NodeId,
        message: &Message,
    ) -> Result<(), Violation> {
        use paxos::Message::{Accepted, Promise};
        let votes = matches!(message, Message::Paxos { message: Promise { .. } | Accepted(_), .. });
        if votes && self.has_old_disk(node) {
            return Err(violation("Y2", format!("{node} votes with an old copy of its disk")));
        }
        Ok(())
    }

    /// Damages a block, unless it is in a group's last intact tablet. Also does what the
    /// housekeepers do: they find damage (Y6), and repeat their reports.
    fn damage_tablet(&mut self, node: NodeId) {
        let groups = self.groups.clone();
        let group = *groups.choose(&mut self.sick().rng).expect("a world has groups");
        // Only a replica that is level can replace the others after any crash.
        let is_intact = |other: &NodeId| !self.is(*other, |of| of.damaged.contains_key(&group));
        let last = |node| self.replica(node, group).map(|replica| replica.slots().last);
        let longest = self.node_ids().into_iter().filter_map(last).max();
        let members = self.members(group);
        // A stopped member may have a longer log. Only one damaged tablet is safe then.
        let is_known =
            members.iter().all(|member| last(*member).is_some()) || members.iter().all(is_intact);
        let mut others = members.into_iter().filter(|other| *other != node);
        let is_spare = is_known && others.any(|other| is_intact(&other) && last(other) == longest);
        if self.faults.injecting && is_spare && is_intact(&node) {
            self.note(|| format!("a block of {group} on {node} is damaged"));
            self.health_of(node).damaged.insert(group, false);
            self.sick().cases += 1;
            // A leader that does not know its damage may truncate what the last intact replica needs.
            let health = self.sick().health.values_mut();
            let mut all = Vec::from_iter(health.filter_map(|of| of.damaged.get_mut(&group)));
            if all.len() > 1 {
                all.iter_mut().for_each(|found| **found = true);
            }
        }
        for node in self.node_ids() {
            let verifies = self.sick().rng.random_bool(0.3) || !self.faults.injecting;
            self.health_of(node).damaged.values_mut().for_each(|found| *found |= verifies);
            let life = self.node(node).life;
            for input in self.damage_reports(node) {
                self.schedule(0, Action::Come { node, life, input });
            }
        }
    }

    /// The inputs that tell a server which of its tablets are known to be damaged.
    pub(crate) fn damage_reports(&self, node: NodeId) -> Vec<Input> {
        let health = self.sickness.as_ref().and_then(|sick| sick.health.get(&node));
        let found = health.into_iter().flat_map(|of| &of.damaged).filter(|(_, found)| **found);
        found.map(|(group, _)| Input::Damaged(*group)).collect()
    }

    /// Whether a read of a tablet meets damage. The node then knows of it.
    pub(crate) fn meets_damage(&mut self, node: NodeId, group: GroupId) -> bool {
        let Some(sick) = &mut self.sickness else { return false };
        let damaged = sick.health.get_mut(&node).and_then(|of| of.damaged.get_mut(&group));
        let met = damaged.filter(|_| sick.rng.random_bool(0.5));
        met.map(|found| *found = true).is_some()
    }

    /// Notes operations that have reached a disk.
    pub(crate) fn note_stored(&mut self, node: NodeId, ops: &[WriteOp]) {
        for op in ops {
            if let WriteOp::InstallStage { group } | WriteOp::DropTablet { group } = op
                && self.sickness.is_some()
            {
                self.health_of(node).damaged.remove(group);
            }
        }
    }

    /// Restarts a node with a wrong clock, or the node that has one with its right clock.
    fn change_clock(&mut self, node: NodeId) {
        let is_injecting = self.faults.injecting;
        let is_mended = !is_injecting || self.sick().rng.random_bool(0.3);
        if let Some((node, right)) = self.sick().right_clock.take_if(|_| is_mended) {
            self.node(node)
                .skew
                .set(|skew| *skew = truetime::providers::Skew { lost: false, ..right });
            self.health_of(node).has_wrong_clock = false;
            self.note(|| format!("{node} gets its right clock again"));
            self.crash(node);
            self.schedule(0, Action::Restart { node });
        } else if is_injecting && self.nodes.len() >= 3 && self.sick().right_clock.is_none() {
            let off_s = *[-7_200, -30, 30, 7_200].choose(&mut self.sick().rng).expect("not empty");
            let (right, now_ns) = (self.node(node).skew.skew(), self.now_ns());
            self.note(|| format!("{node} gets a clock that is off by {off_s} s"));
            self.crash(node);
            self.node(node).skew.set(|skew| skew.set_offset(now_ns, off_s * 1_000_000_000));
            self.sick().right_clock = Some((node, right));
            self.health_of(node).has_wrong_clock = true;
            self.sick().cases += 1;
        }
    }

    /// Checks the end of a run.
    fn check_recovery(&mut self) -> Result<(), Violation> {
        self.run_for(20 * self.options.lease_ms * 1_000)?;
        let running = BTreeSet::from_iter(self.servers().map(|(node, _)| node));
        for (node, health) in &self.sick().health {
            if let Some(group) = health.damaged.keys().next() {
                return Err(violation("Y5", format!("{group} on {node} is still damaged")));
            }
            if health.has_old_disk && running.contains(node) {
                return Err(violation("Y3", format!("{node} still runs on its old disk")));
            }
        }
        let commits = self.commits();
        self.sick().salvaged.iter().try_for_each(|sample| sample.check(&commits))
    }
}
