//! Runs random schedules with lost, duplicated and reordered messages, slow disks, crashes, cut
//! links, clock skew within the error bounds, membership and leader changes, snapshots, damaged
//! logs, and sleep. The cluster's checks must pass after every step. Once the faults stop, the
//! group must recover without losing anything.
//!
//! A failing seed is rerun with tracing. Use `SCHEDULES=100000 cargo test -p paxos --test
//! all schedules` to run more schedules, or `SEED=7` to run just one.

use crate::cluster::{Cluster, InFlight, Settings};
use paxos::{Configuration, Limits, Payload, Wanted};
use proto::{NodeId, Seat, Slot};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use truetime::SeededRng;

#[derive(Clone, Copy, Debug)]
enum Act {
    Deliver,
    Lose,
    Repeat,
    Time,
    Propose,
    Crash,
    Start,
    SlowDisk,
    DiskAnswers,
    Cut,
    Reconnect,
    Truncate,
    Change,
    Transfer,
    Retire,
}

/// The base weight of each action. Each run multiplies the weights by random factors, so that some
/// runs lose no messages and others make hardly any progress.
const USUAL: &[(u32, Act)] = &[
    (1200, Act::Deliver),
    (30, Act::Lose),
    (40, Act::Repeat),
    (120, Act::Time),
    (80, Act::Propose),
    (12, Act::Crash),
    (25, Act::Start),
    (8, Act::SlowDisk),
    (20, Act::DiskAnswers),
    (10, Act::Cut),
    (12, Act::Reconnect),
    (20, Act::Truncate),
    (12, Act::Change),
    (6, Act::Transfer),
    (6, Act::Retire),
];

struct Schedule {
    rng: SeededRng,
    weights: Vec<(u32, Act)>,
    cluster: Cluster,
    proposed: u64,
    /// The only node that may lose log entries or its whole disk. The group could not recover if
    /// two nodes lost data.
    unlucky: Option<NodeId>,
    wiped: u64,
    /// Nodes that are about to stop. They cannot become leader until they have restarted.
    retiring: BTreeSet<NodeId>,
    /// Whether the group may sleep. Its servers then send beats, and sometimes wake it.
    sleepy: bool,
}

impl Schedule {
    fn new(seed: u64, trace: bool) -> Schedule {
        let mut rng = SeededRng::seed_from_u64(seed);
        let n = rng.random_range(3..=5);
        let small = rng.random_bool(0.5);
        let limits = Limits {
            message_slots: if small { 2 } else { 1_024 },
            ahead_slots: if small { 4 } else { 8_192 },
            log_slots: rng.random_range(1..20),
            chunk_us: 0,
            ..Limits::default()
        };
        let settings = Settings {
            limits,
            part_bytes: rng.random_range(20..200),
            seed,
            trace,
            ..Settings::default()
        };
        let mut founding = Configuration::founding((1..=n).map(NodeId));
        if rng.random_bool(0.2) {
            founding.members.get_mut(&NodeId(1)).expect("not a founder").witness = true;
        }
        let changes = rng.random_bool(0.6);
        let spare: Vec<NodeId> = (n + 1..=n + 2).map(NodeId).filter(|_| changes).collect();
        let mut cluster = Cluster::new(settings, &founding, &spare);
        for node in cluster.nodes.values_mut() {
            let epsilon = cluster.settings.epsilon_us as i64;
            node.offset_us = rng.random_range(-epsilon..=epsilon);
        }
        let mut weights = USUAL.to_vec();
        for (weight, act) in &mut weights {
            *weight *= match act {
                Act::Deliver | Act::Time => rng.random_range(1..4),
                Act::Change if !changes => 0,
                _ => [0, 1, 1, 2, 4][rng.random_range(0..5)],
            };
        }
        let unlucky = rng.random_bool(0.6).then(|| NodeId(rng.random_range(1..=n)));
        let unlucky = unlucky.filter(|_| !changes);
        let sleepy = rng.random_bool(0.3);
        for (weight, act) in weights.iter_mut().filter(|_| sleepy) {
            match act {
                Act::Deliver => *weight *= 2,
                Act::Propose => *weight = 5,
                Act::Time => {}
                _ => *weight /= 4,
            }
        }
        let retiring = BTreeSet::new();
        Schedule { rng, weights, cluster, proposed: 0, unlucky, wiped: 0, retiring, sleepy }
    }

    fn any(&mut self) -> NodeId {
        *self.cluster.ids().choose(&mut self.rng).expect("nodes")
    }

    fn any_leader(&mut self) -> Option<NodeId> {
        let mut leaders = self.cluster.up();
        leaders.retain(|id| self.cluster.replica(*id).leading().is_some());
        leaders.choose(&mut self.rng).copied()
    }

    fn any_letter(&mut self) -> Option<InFlight> {
        let count = self.cluster.pool.len();
        // Usually messages arrive in the order in which they were sent.
        let at = if self.rng.random_bool(0.7) { 0 } else { self.rng.random_range(0..count.max(1)) };
        self.cluster.pool.remove(at)
    }

    fn step(&mut self) {
        let total: u32 = self.weights.iter().map(|(weight, _)| weight).sum();
        let mut at = self.rng.random_range(0..total);
        let mut chosen = Act::Deliver;
        for (weight, act) in &self.weights {
            chosen = *act;
            if at < *weight {
                break;
            }
            at -= weight;
        }
        self.carry_out(chosen);
    }

    fn carry_out(&mut self, act: Act) {
        let node = self.any();
        match act {
            Act::Deliver => {
                if let Some(letter) = self.any_letter() {
                    self.cluster.deliver(letter);
                }
            }
            Act::Lose => drop(self.any_letter()),
            Act::Repeat => {
                if let Some(letter) = self.any_letter() {
                    self.cluster.pool.push_back(letter.clone());
                    self.cluster.deliver(letter);
                }
            }
            Act::Time => self.time(),
            Act::Propose => self.propose(),
            Act::Crash => {
                self.cluster.crash(node);
                self.misfortune(node);
            }
            Act::Start => {
                if self.cluster.nodes[&node].replica.is_none() {
                    self.cluster.start(node);
                }
            }
            Act::SlowDisk => self.cluster.nodes.get_mut(&node).expect("there").slow = true,
            Act::DiskAnswers => {
                self.cluster.disk_answers(node);
                let fast = self.rng.random_bool(0.5);
                self.cluster.nodes.get_mut(&node).expect("there").slow &= !fast;
            }
            Act::Cut => {
                let to = self.any();
                self.cluster.cut.insert((node, to));
            }
            Act::Reconnect => drop(self.cluster.cut.pop_first()),
            Act::Truncate => {
                if let Some(leader) = self.any_leader() {
                    self.cluster.act(leader, |r, now, out| r.advance_truncation(now, out));
                }
            }
            Act::Change => self.change(),
            Act::Transfer => {
                if let Some(leader) = self.any_leader() {
                    let _ = self.cluster.act(leader, |r, now, _| r.transfer(now, node));
                    self.cluster.hand_over(leader);
                }
            }
            Act::Retire => {
                self.retiring.insert(node);
                self.cluster.retire(node);
            }
        }
    }

    fn time(&mut self) {
        self.cluster.us += self.rng.random_range(1..120_000);
        for node in self.cluster.up() {
            if self.rng.random_bool(0.8) {
                self.cluster.tick(node);
            }
        }
        if self.sleepy {
            self.sleep();
        }
    }

    fn sleep(&mut self) {
        for node in self.cluster.up() {
            let idle = self.rng.random_bool(0.9);
            self.cluster.act(node, |r, _, _| r.set_idle(idle));
            if self.cluster.replica(node).asleep().is_none() {
                continue;
            }
            if self.rng.random_bool(0.05) {
                self.cluster.act(node, |r, now, _| r.wake(now));
            } else if self.cluster.replica(node).leading().is_some() && self.rng.random_bool(0.8) {
                self.cluster.beat(node);
            }
        }
    }

    fn propose(&mut self) {
        let Some(leader) = self.any_leader() else { return };
        if self.cluster.replica(leader).admits() {
            self.proposed += 1;
            let value = format!("v{}", self.proposed);
            self.cluster.propose(leader, &value);
        }
    }

    fn change(&mut self) {
        let Some(leader) = self.any_leader() else { return };
        let mut some = self.cluster.ids();
        some.retain(|_| self.rng.random_bool(0.6));
        let learners = self.any();
        let mut wanted = Wanted::voters(some);
        if !wanted.voters.contains(&learners) && self.rng.random_bool(0.3) {
            wanted.learners = BTreeSet::from([learners]);
        }
        let (_, now) = self.cluster.replica(leader).configuration();
        let kept = wanted.voters.iter().copied();
        wanted.witnesses = kept.filter(|node| now.is_witness(*node)).collect();
        let _ = self.cluster.act(leader, |r, now, out| r.change(now, wanted, out));
    }

    /// If `id` is the `unlucky` node, usually makes its disk lose data. The node must be down.
    fn misfortune(&mut self, id: NodeId) {
        if self.unlucky != Some(id) || self.rng.random_bool(0.3) {
            return;
        }
        if self.rng.random_bool(0.1) {
            self.wiped += 1;
            return self.cluster.wipe(id, Seat(0xc000 + self.wiped));
        }
        let node = self.cluster.nodes.get_mut(&id).expect("there");
        let slots: Vec<Slot> = node.disk.entries.keys().copied().collect();
        if let Some(slot) = slots.choose(&mut self.rng) {
            node.disk.damaged.insert(*slot);
        }
    }

    /// Stops all faults. The group must then elect a leader and accept a value, and every member
    /// must apply every entry that any node ever applied.
    fn recover(&mut self) -> Result<(), String> {
        let c = &mut self.cluster;
        c.cut.clear();
        self.retiring.iter().for_each(|id| c.crash(*id));
        for id in c.ids() {
            let node = c.nodes.get_mut(&id).expect("unknown node");
            node.slow = false;
            match node.replica {
                Some(_) => c.disk_answers(id),
                None => c.start(id),
            }
        }
        for turn in 0..6_000 {
            let c = &mut self.cluster;
            c.us += 10_000;
            for id in c.ids() {
                // The servers send no more beats, so keep the group awake.
                if turn % 50 == 0 {
                    c.act(id, |r, _, _| r.set_idle(false));
                    c.act(id, |r, now, _| r.wake(now));
                }
                c.tick(id);
            }
            c.settle();
            c.checks_pass()?;
            let Some(leader) = c.leader() else { continue };
            let busy = c.replica(leader).changing() || c.replica(leader).transferring().is_some();
            if !busy && turn % 200 == 0 {
                c.propose(leader, "end");
            }
            if !busy && self.is_level(leader) {
                return Ok(());
            }
        }
        Err("no progress after all faults have ended".into())
    }

    /// Returns whether the leader's log ends with the value `end`, and all members have applied the
    /// whole log. A node whose disk was wiped is ignored.
    fn is_level(&self, leader: NodeId) -> bool {
        let c = &self.cluster;
        let last = c.replica(leader).slots().last;
        let ends = c
            .replica(leader)
            .entry(last)
            .is_some_and(|entry| entry.payload == Payload::Command("end".into()));
        let (_, configuration) = c.replica(leader).configuration();
        let wiped = |id: &NodeId| self.wiped > 0 && self.unlucky == Some(*id);
        let mut members = configuration.members.keys().filter(|id| !wiped(id));
        ends && members.all(|id| c.replica(*id).slots().applied >= last)
    }

    fn run(&mut self, steps: usize) -> Result<(), String> {
        for _ in 0..steps {
            self.step();
            self.cluster.checks_pass()?;
        }
        self.recover()?;
        self.cluster.checks_pass()?;
        self.tablets()
    }

    /// Checks that no applied entry is missing (P1), and that the tablets match the log.
    fn tablets(&self) -> Result<(), String> {
        let c = &self.cluster;
        for (id, node) in &c.nodes {
            if c.replica(*id).is_witness() {
                continue;
            }
            let upto = node.tablet.base.position.slot;
            let expected = c.checks.applied.range(..=upto).filter_map(|(slot, (_, entry))| {
                match &entry.payload {
                    Payload::Command(bytes) => Some((*slot, bytes.clone())),
                    _ => None,
                }
            });
            if !expected.eq(node.tablet.values.iter().cloned()) {
                return Err(format!("P7: the tablet of {id} at {upto} is not what was applied"));
            }
        }
        Ok(())
    }
}

fn attempt(schedule: &mut Schedule) -> Result<(), String> {
    let result = catch_unwind(AssertUnwindSafe(|| schedule.run(1_000)));
    result.unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().cloned();
        Err(text.unwrap_or_else(|| panic.downcast_ref::<&str>().unwrap_or(&"?").to_string()))
    })
}

#[test]
fn whatever_happens_nothing_is_lost_and_work_goes_on() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let seeds = match number("SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..number("SCHEDULES").unwrap_or(300),
    };
    let mut failed = Vec::new();
    for seed in seeds {
        let Err(error) = attempt(&mut Schedule::new(seed, false)) else { continue };
        if failed.is_empty() {
            let mut again = Schedule::new(seed, true);
            let _ = attempt(&mut again);
            let trace = &again.cluster.trace;
            let lines = number("LINES").unwrap_or(60) as usize;
            for line in &trace[trace.len().saturating_sub(lines)..] {
                println!("{line}");
            }
        }
        println!("seed {seed}: {error}");
        failed.push(seed);
    }
    assert!(failed.is_empty(), "seeds {failed:?} failed; run one with SEED=...");
}
