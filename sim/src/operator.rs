//! A simulated operator that transfers leadership, changes members, moves keys, damages disks, and
//! repairs the cluster.

use crate::checkers::spread::Placed;
use crate::executor::ClientPort;
use crate::faults::Damage;
use crate::options::Options;
use crate::scenario::Scenario;
use crate::workloads::client;
use crate::world::{World, stream};
use futures::future::{Either, join_all, select};
use parking_lot::Mutex;
use proto::layout::ROOT_PREFIX;
use proto::operation::Operation;
use proto::request::{GroupStatus, Members, ReplyBody};
use proto::{GroupId, Key, KeyRange, NodeId};
use rand::RngExt;
use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use truetime::SeededRng;
use truetime::Timestamp;
use txn::client::{Client, ClientClock, ClientConfig};

/// Counts of the operator's actions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Done {
    /// Leadership transfers that a leader started.
    pub transfers: u64,
    /// Leadership transfers that were rejected.
    pub transfers_refused: u64,
    /// Completed membership changes. In the `placement` scenario, this counts all changes that a
    /// leader started.
    pub changes: u64,
    /// Membership changes that the operator did not see complete. In the `placement` scenario, this
    /// counts rejected changes.
    pub changes_given_up: u64,
    /// Completed key moves.
    pub moves: u64,
    /// Abandoned key moves.
    pub moves_given_up: u64,
    /// Moves that the driver made to split a large, busy or growing range.
    pub splits: u64,
    /// Moves that the driver made to merge small ranges.
    pub merges: u64,
    /// Groups that the driver founded because the existing groups had no room.
    pub groups_founded: u64,
    /// Nodes that failed permanently.
    pub nodes_lost: u64,
    /// Nodes that were drained.
    pub nodes_emptied: u64,
    /// Nodes that joined.
    pub nodes_added: u64,
    /// The number of times that a node's program was replaced.
    pub programs: u64,
    /// Commands that were rejected because not all programs could read them.
    pub too_new: u64,
}

impl Done {
    /// Adds another operator's counts.
    pub fn add(&mut self, other: &Done) {
        self.transfers += other.transfers;
        self.transfers_refused += other.transfers_refused;
        self.changes += other.changes;
        self.changes_given_up += other.changes_given_up;
        self.moves += other.moves;
        self.moves_given_up += other.moves_given_up;
        self.splits += other.splits;
        self.merges += other.merges;
        self.groups_founded += other.groups_founded;
        self.nodes_lost += other.nodes_lost;
        self.nodes_emptied += other.nodes_emptied;
        self.nodes_added += other.nodes_added;
        self.programs += other.programs;
        self.too_new += other.too_new;
    }
}

/// The orders to an operator, and its replies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Orders {
    /// Cause faults.
    #[default]
    Trouble,
    /// The faults have ended, so stop and reply once no operation is in progress.
    Stop,
    /// The reply that the operator has stopped.
    Stopped,
    /// Make these healthy nodes the voters of every group.
    PutInOrder(Vec<NodeId>),
    /// The reply that the placement driver has nothing left to do.
    Placed(Placed),
}

/// The current order, shared between the run and its operator.
pub type Desk = Arc<Mutex<Orders>>;

fn pick<T: Copy>(rng: &mut SeededRng, of: &[T]) -> T {
    of[rng.random_range(0..of.len())]
}

/// A run's operator.
pub struct Operator {
    client: Client,
    port: ClientPort,
    options: Options,
    nodes: Vec<NodeId>,
    rng: SeededRng,
    desk: Desk,
    done: Arc<Mutex<Done>>,
    /// The node that lost its disk. The operator removes the node from its group, and may add it
    /// again.
    lost: Option<NodeId>,
    /// The number of membership changes that `draw_small` has drawn.
    turn: u32,
    /// The client that moves keys.
    mover: Client,
    /// The boundaries of the ranges that the operator moves. In the `movedir` scenario, these are
    /// directory prefixes instead.
    keys: Vec<Key>,
}

impl Operator {
    /// Creates an operator that reads its orders from `desk`, and counts its actions in `done`.
    pub fn new(
        world: &mut World,
        seed: u64,
        keys: Vec<Key>,
        desk: Desk,
        done: Arc<Mutex<Done>>,
    ) -> Operator {
        let port = world.client_port();
        let attempt_ms = (4 * world.options.client_latency_us.1 / 1_000).max(100);
        let config = ClientConfig {
            attempt_ms,
            operation_ms: 6 * attempt_ms,
            seed: seed ^ 1_000,
            ..ClientConfig::default()
        };
        // Rows are small here, so half of the seeds use fragments of just a few rows to move
        // ranges.
        let fragment_bytes = if seed.is_multiple_of(2) { 100 } else { config.fragment_bytes };
        let for_moves = ClientConfig { operation_ms: 3_000, fragment_bytes, ..config.clone() };
        Operator {
            mover: client(&port, &world.options, 1_001, for_moves),
            keys,
            client: client(&port, &world.options, 1_000, config),
            port: world.client_port(),
            options: world.options.clone(),
            nodes: world.node_ids(),
            rng: stream(seed, 6),
            desk,
            done,
            lost: None,
            turn: 0,
        }
    }

    /// Causes faults until told to stop. In a run with membership changes, the operator then makes
    /// the healthy nodes the voters of every group.
    pub async fn work(mut self) {
        let changes = self.options.change_every_us;
        let transfers = self.options.transfer_every_us;
        let moves = self.options.move_every_us;
        let every = [changes, transfers, moves].into_iter().filter(|every_us| *every_us > 0).min();
        while self.faults_continue() {
            let every_us = every.unwrap_or(100_000);
            self.sleep_us(every_us / 4, every_us * 7 / 4).await;
            let group = GroupId(self.rng.random_range(1..=self.options.groups));
            if moves > 0 && self.rng.random_bool(0.7) {
                self.relocate().await;
            } else if changes > 0 && (transfers == 0 || self.rng.random_bool(0.7)) {
                self.take_turn(group).await;
            } else if transfers > 0 {
                self.transfer(group).await;
            }
        }
        if changes == 0 {
            return;
        }
        if *self.desk.lock() == Orders::Stop {
            *self.desk.lock() = Orders::Stopped;
        }
        loop {
            let orders = self.desk.lock().clone();
            if let Orders::PutInOrder(healthy) = orders {
                return self.repair_groups(healthy.into_iter().collect()).await;
            }
            self.sleep_us(10_000, 20_000).await;
        }
    }

    /// Moves keys to a random group, or abandons the move half-way.
    async fn relocate(&mut self) {
        let range = match self.options.scenario {
            Scenario::Movedir => self.directory(),
            _ => self.part(),
        };
        let to = GroupId(self.rng.random_range(1..=self.options.groups));
        let limit_us = pick(&mut self.rng, &[100_000, 1_000_000, 3_000_000]);
        let port = self.port.clone();
        let limit = port.sleep(Duration::from_micros(limit_us));
        let on_progress = |_| {};
        let moving = pin!(self.mover.move_range(&range, to, &on_progress));
        let at = match select(moving, limit).await {
            Either::Left((Ok(moved), _)) => Some(moved.at),
            Either::Left((Err(_), _)) | Either::Right(_) => None,
        };
        let mut done = self.done.lock();
        match at {
            Some(at) => done.moves += u64::from(at > Timestamp::MIN),
            None => done.moves_given_up += 1,
        }
    }

    /// A random directory, consisting of all keys prefixed by one of the operator's `keys`.
    fn directory(&mut self) -> KeyRange {
        KeyRange::prefix(&self.keys[self.rng.random_range(0..self.keys.len())])
    }

    /// A random key range. It starts before all rows or at one of the operator's `keys`, and ends
    /// at another of those keys or after all rows.
    fn part(&mut self) -> KeyRange {
        let mut bounds = [0; 2].map(|_| self.rng.random_range(0..=self.keys.len()));
        bounds.sort_unstable();
        let first = match bounds[0] {
            0 => proto::keys::prefix_end(&ROOT_PREFIX),
            n => self.keys[n - 1].clone(),
        };
        let end = self.keys.get(bounds[1]).filter(|end| **end > first).cloned();
        KeyRange { start: first, end: end.unwrap_or_default() }
    }

    fn faults_continue(&self) -> bool {
        *self.desk.lock() == Orders::Trouble
    }

    async fn sleep_us(&mut self, from: u64, to: u64) {
        let pause_us = self.rng.random_range(from..=to);
        self.port.sleep(Duration::from_micros(pause_us)).await;
    }

    fn any_node(&mut self) -> NodeId {
        self.nodes[self.rng.random_range(0..self.nodes.len())]
    }

    pub(crate) async fn transfer(&mut self, group: GroupId) {
        let leader = self.status(group).await.and_then(|status| status.leader);
        let mut to = self.any_node();
        if Some(to) == leader {
            to = self.any_node(); // draw again, so that the current leader is rarely picked
        }
        let begun = self.client.router().call(group, Operation::Transfer { to }).await.is_ok();
        let mut done = self.done.lock();
        if begun { done.transfers += 1 } else { done.transfers_refused += 1 }
    }

    /// Gets a group's status from its leader or, if no leader answers, from the node with the
    /// highest ballot.
    async fn status(&self, group: GroupId) -> Option<GroupStatus> {
        let router = self.client.router();
        let asked = self.nodes.iter().map(|node| router.call_node(*node, group, Operation::Status));
        let answers = join_all(asked).await.into_iter().flatten();
        let told = answers.filter_map(|reply| match reply.body {
            ReplyBody::Status(status) => Some(status),
            _ => None,
        });
        told.max_by_key(|status| (status.lease_end.is_some(), status.ballot))
    }

    /// Takes one turn, which sometimes damages or wipes a disk and then changes the members of
    /// `group`.
    pub(crate) async fn take_turn(&mut self, group: GroupId) {
        if self.lost.is_none() && self.rng.random_bool(self.options.damage) {
            let node = self.any_node();
            let damage = [Damage::Wiped, Damage::Rotten][self.rng.random_range(0..2)];
            // Before damaging a disk, wait until the operator's earlier requests have been handled
            // or lost.
            self.port.sleep(Duration::from_millis(700)).await;
            for _ in 0..15 {
                if self.port.damage(node, damage).await {
                    self.lost = (damage == Damage::Wiped).then_some(node);
                    self.sleep_us(10_000, 400_000).await;
                    break;
                }
                self.sleep_us(20_000, 60_000).await; // rejected for now, so retry later
            }
        }
        let Some(status) = self.status(group).await else { return };
        let now = status.members;
        let target = match self.lost {
            Some(node) => without(&now, node),
            None => self.draw(&now),
        };
        if self.change(group, target).await
            && let Some(node) = self.lost.take()
            && self.rng.random_bool(0.5)
        {
            // The node has lost its disk. Add it back now instead of in a later turn.
            if let Some(status) = self.status(group).await {
                let mut target = status.members;
                target.voters.insert(node);
                self.change(group, target).await;
            }
        }
    }

    /// Wipes a voter's disk if all groups can bear that, and gives the node a new seat in each.
    pub(crate) async fn replace_disk(&mut self, node: NodeId, groups: &[GroupId]) {
        if !self.port.damage(node, Damage::Wiped).await {
            return;
        }
        for group in groups {
            self.change_until_done(*group, |now| without(now, node)).await;
            self.change_until_done(*group, |now| {
                let mut target = without(now, node);
                target.voters.insert(node);
                target
            })
            .await;
        }
    }

    /// Draws new members at random. Most draws change only one or two of the current members.
    fn draw(&mut self, now: &Members) -> Members {
        let mut target = now.clone();
        let node = self.any_node();
        if self.options.eager {
            return self.draw_small();
        }
        match self.rng.random_range(0..10) {
            // Add or remove one voter.
            0..=4 => {
                if !target.voters.remove(&node) {
                    target.learners.remove(&node);
                    target.voters.insert(node);
                } else {
                    target.witnesses.remove(&node);
                }
            }
            // Replace one voter with another.
            5..=6 => {
                let other = self.any_node();
                target.voters.remove(&node);
                target.witnesses.remove(&node);
                target.learners.remove(&other);
                target.voters.insert(other);
            }
            // Add a learner.
            7 => {
                if !target.voters.contains(&node) {
                    target.learners.insert(node);
                }
            }
            // Draw an arbitrary set of members, sometimes with a witness.
            _ => {
                let size = self.rng.random_range(1..=self.nodes.len());
                target = Members::default();
                while target.voters.len() < size {
                    let node = self.any_node();
                    target.voters.insert(node);
                }
                target.witnesses = now.witnesses.intersection(&target.voters).copied().collect();
                let newcomer = target.voters.difference(&now.voters).next().copied();
                if let Some(newcomer) = newcomer.filter(|_| self.rng.random_bool(0.3)) {
                    target.witnesses.insert(newcomer);
                }
            }
        }
        if target.voters.is_subset(&target.witnesses) {
            return now.clone();
        }
        target
    }

    /// Draws new members, ignoring the current ones. Every third call returns all initial members
    /// (the founders). The other calls leave out a random founder. Successive results usually
    /// differ, so if two nodes both believe they are the leader, they often get different requests.
    /// If the number of founders is odd, another node often replaces the missing founder. The old
    /// and new majorities then need not overlap.
    fn draw_small(&mut self) -> Members {
        self.turn += 1;
        let mut voters: BTreeSet<NodeId> = (1..=self.options.founders).map(NodeId).collect();
        if !self.turn.is_multiple_of(3) {
            let odd = voters.len() % 2 == 1;
            let newcomer = self.options.founders + 1;
            voters.remove(&NodeId(self.rng.random_range(1..=self.options.founders)));
            if newcomer <= self.options.nodes && odd && self.rng.random_bool(0.7) {
                voters.insert(NodeId(self.rng.random_range(newcomer..=self.options.nodes)));
            }
        }
        Members { voters, ..Members::default() }
    }

    /// Requests new members for a group and waits for the change. Returns whether the operator saw
    /// the change complete.
    async fn change(&mut self, group: GroupId, target: Members) -> bool {
        let begun = if self.options.eager && self.faults_continue() {
            self.ask_all(group, &target).await
        } else {
            self.client.router().call(group, Operation::Members(target.clone())).await.is_ok()
        };
        let mut seen = false;
        let looks = if !begun {
            0
        } else if self.options.eager && self.faults_continue() {
            self.rng.random_range(0..8)
        } else {
            40
        };
        for _ in 0..looks {
            self.sleep_us(5_000, 40_000).await;
            let Some(status) = self.status(group).await else { continue };
            let settled = !status.is_changing() && status.lease_end.is_some();
            if settled {
                seen = status.members == target;
                break; // a new leader may not know about the change, so `seen` may be false
            }
        }
        let mut done = self.done.lock();
        if seen {
            done.changes += 1;
        } else {
            done.changes_given_up += 1;
        }
        seen
    }

    /// Repeatedly sends the change request to all nodes concurrently, until a leader starts the
    /// change. This way, a leader gets the request right after its election, which is the most
    /// critical moment. Returns whether a leader started the change.
    async fn ask_all(&mut self, group: GroupId, target: &Members) -> bool {
        for _ in 0..80 {
            if !self.faults_continue() {
                return false;
            }
            let router = self.client.router();
            let asked = self
                .nodes
                .iter()
                .map(|node| router.call_node(*node, group, Operation::Members(target.clone())));
            if join_all(asked).await.into_iter().any(|answer| answer.is_ok()) {
                return true;
            }
            self.sleep_us(1_000, 8_000).await;
        }
        false
    }

    /// Repairs the groups after the faults by removing the node that lost its disk and then making
    /// all healthy nodes voters. Each step is retried until it succeeds.
    async fn repair_groups(&mut self, healthy: BTreeSet<NodeId>) {
        for group in (1..=self.options.groups).map(GroupId) {
            if let Some(node) = self.lost {
                self.change_until_done(group, |now| without(now, node)).await;
            }
            // An abandoned change may have left behind learners that were meant to become
            // witnesses. They cannot become full voters, so remove all learners first.
            self.change_until_done(group, |now| Members {
                learners: BTreeSet::new(),
                ..now.clone()
            })
            .await;
            self.change_until_done(group, |now| Members {
                voters: healthy.clone(),
                witnesses: now.witnesses.intersection(&healthy).copied().collect(),
                learners: BTreeSet::new(),
            })
            .await;
        }
    }

    async fn change_until_done(&mut self, group: GroupId, target: impl Fn(&Members) -> Members) {
        loop {
            if let Some(status) = self.status(group).await {
                let desired = target(&status.members);
                let settled = !status.is_changing() && status.lease_end.is_some();
                if settled && status.members == desired {
                    return;
                }
                self.change(group, desired).await;
            }
            self.sleep_us(5_000, 50_000).await;
        }
    }
}

fn without(now: &Members, node: NodeId) -> Members {
    let mut target = now.clone();
    target.voters.remove(&node);
    target.witnesses.remove(&node);
    target.learners.remove(&node);
    target
}
