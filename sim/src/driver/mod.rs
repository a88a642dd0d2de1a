//! Executes the plans from [`placement::plan`] as the root group's leader does (S4), but through a
//! client. The driver also causes the events that the plans react to.
//!
//! ```text
//!   look (what any client can ask for) ──▶ plan ──▶ members, leaders, moves of ranges ──▶ look …
//!   events: a node dies for good, is drained or joins; the driver loses its memory
//! ```
//! Once the faults have stopped, the driver keeps going until nothing has been planned for a while.
//! It then reports the final placement, which [`spread`](crate::checkers::spread) checks.

mod view;

use crate::checkers::spread::Placed;
use crate::executor::ClientPort;
use crate::faults::Damage;
use crate::operator::{Desk, Done, Orders};
use crate::workloads::client;
use crate::world::{World, stream};
use futures::FutureExt;
use parking_lot::Mutex;
use placement::{Action, Cause, Situation, Step, plan};
use proto::operation::Operation;
use proto::universe::NodeState;
use proto::{GroupId, KeyRange, NodeId};
use rand::RngExt;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use truetime::SeededRng;
use truetime::Timestamp;
use txn::client::{Client, ClientClock, ClientConfig};
use view::ClusterView;

/// If a membership change has not completed within this time, the driver plans it again.
const CHANGE_TIMEOUT_US: u64 = 3_000_000;
/// How long the driver waits before retrying a rejected change or a leadership transfer.
const RETRY_AFTER_US: u64 = 300_000;
/// The number of replicas per group. The driver never shrinks the cluster to fewer nodes than that.
pub const REPLICAS: usize = 3;
/// How long the driver must be idle before it exits.
const REST: Duration = Duration::from_secs(2);

/// Ranges that are being moved.
type Moving = Arc<Mutex<Vec<KeyRange>>>;

/// A client that executes the placement driver's plans.
pub struct Driver {
    view: ClusterView,
    /// The client that changes members and leaders.
    client: Client,
    /// The client that moves keys.
    mover: Client,
    port: ClientPort,
    rng: SeededRng,
    desk: Desk,
    done: Arc<Mutex<Done>>,
    moving: Moving,
    /// Empty nodes that may join.
    newcomers: Vec<NodeId>,
    /// Nodes that have failed permanently.
    gone: BTreeSet<NodeId>,
}

impl Driver {
    /// Creates a driver that reads its orders from `desk`, and counts its actions in `done`.
    pub fn new(world: &mut World, seed: u64, desk: Desk, done: Arc<Mutex<Done>>) -> Driver {
        let port = world.client_port();
        let config = ClientConfig {
            attempt_ms: 100,
            operation_ms: 600,
            seed: seed ^ 2_000,
            ..ClientConfig::default()
        };
        let fragment_bytes = if seed.is_multiple_of(2) { 100 } else { config.fragment_bytes };
        let slow = ClientConfig { operation_ms: 3_000, fragment_bytes, ..config.clone() };
        let founders = world.options.founders;
        let (there, newcomers) = world.node_ids().into_iter().partition(|node| node.0 <= founders);
        let mover = client(&port, &world.options, 2_001, slow);
        let client = client(&port, &world.options, 2_000, config);
        let moving = Moving::default();
        Driver {
            view: ClusterView::new(client.clone(), world.groups.clone(), there, moving.clone()),
            client,
            mover,
            port,
            rng: stream(seed, 7),
            desk,
            done,
            moving,
            newcomers,
            gone: BTreeSet::new(),
        }
    }

    /// Runs the driver. When told to stop, it keeps going until the planner has nothing left to do.
    pub async fn work(mut self) {
        let mut rests_since: Option<Timestamp> = None;
        loop {
            let pause_us = self.rng.random_range(20_000..100_000);
            self.port.sleep(Duration::from_micros(pause_us)).await;
            let in_trouble = *self.desk.lock() == Orders::Trouble;
            if in_trouble {
                self.disturb().await;
            }
            let Some((now, situation, is_idle)) = self.look_and_act().await else { continue };
            let rests = is_idle && !in_trouble;
            let since = rests.then(|| rests_since.unwrap_or(now));
            rests_since = since;
            if since.is_some_and(|since| now.since(since) > REST) {
                *self.desk.lock() = Orders::Placed(Placed::of(&situation));
                return;
            }
        }
    }

    /// Runs the driver for a time, without its events. Work that it has begun goes on.
    pub async fn work_for(mut self, time: Duration) {
        let mut end = self.port.sleep(time);
        while (&mut end).now_or_never().is_none() {
            self.look_and_act().await;
            self.port.sleep(Duration::from_micros(self.rng.random_range(20_000..100_000))).await;
        }
    }

    /// Starts the planned steps. Also returns whether nothing is left to do.
    async fn look_and_act(&mut self) -> Option<(Timestamp, Situation, bool)> {
        for (group, founder) in self.view.founders() {
            if self.port.found(group, founder).await {
                self.view.note_founded(group);
            }
        }
        let (now, situation) = self.view.refresh().await?;
        let steps = plan(&situation);
        let changes = situation.groups.values().any(|group| group.changing.is_some());
        let is_idle = steps.is_empty() && !changes && self.view.knows_all(&situation);
        for step in steps {
            self.start(now, step).await;
        }
        Some((now, situation, is_idle))
    }

    /// Occasionally adds, kills or drains a node.
    async fn disturb(&mut self) {
        let mut active = self.view.active();
        active.retain(|node| !self.gone.contains(node));
        let spare = active.len() > REPLICAS;
        match self.rng.random_range(0..30) {
            0..=2 => {
                if let Some(node) = self.newcomers.pop() {
                    self.view.set(node, NodeState::Active);
                    self.done.lock().nodes_added += 1;
                }
            }
            3..=4 if spare => {
                let node = active[self.rng.random_range(0..active.len())];
                // Do not kill a node that is about to create a group. No other node knows about the
                // group yet, so it would be lost.
                let founds = self.view.founders().iter().any(|(_, founder)| *founder == node);
                if !founds && self.port.damage(node, Damage::Gone).await {
                    self.done.lock().nodes_lost += 1;
                    self.gone.insert(node); // `view` is not told; it must detect the loss
                }
            }
            5 if spare => {
                let node = active[self.rng.random_range(0..active.len())];
                self.view.set(node, NodeState::Decommissioning);
                self.done.lock().nodes_emptied += 1;
            }
            // Forget all of the driver's in-memory state, as if another node had become the root
            // group's leader.
            6 => self.view.forget(),
            _ => {}
        }
    }

    async fn start(&mut self, now: Timestamp, step: Step) {
        match step.action {
            Action::Members { group, members } => {
                let until = now.plus_micros(CHANGE_TIMEOUT_US);
                self.view.note_started(group, until, Some(members.clone()));
                let begun = self.ask(now, group, Operation::Members(members)).await;
                let mut done = self.done.lock();
                if begun { done.changes += 1 } else { done.changes_given_up += 1 }
            }
            Action::Lead { group, to } => {
                self.view.note_started(group, now.plus_micros(RETRY_AFTER_US), None);
                let begun = self.ask(now, group, Operation::Transfer { to }).await;
                let mut done = self.done.lock();
                if begun { done.transfers += 1 } else { done.transfers_refused += 1 }
            }
            Action::Move { range, to, cause, .. } => self.relocate(range, to, cause),
            Action::Retire { node } => self.view.set(node, NodeState::Removed),
            Action::Found { group, members, .. } => {
                let founder = members.voters.difference(&members.witnesses).next();
                // As in `disturb`, no group may lose its only node.
                if let Some(founder) = founder.filter(|founder| !self.gone.contains(founder)) {
                    self.view.note_group(group, *founder);
                    self.done.lock().groups_founded += 1;
                }
            }
        }
    }

    /// Asks a group's leader to start an operation. Returns whether it did.
    async fn ask(&mut self, now: Timestamp, group: GroupId, body: Operation) -> bool {
        let begun = self.client.router().call(group, body).await.is_ok();
        if !begun {
            self.view.note_refused(group, now.plus_micros(RETRY_AFTER_US));
        }
        begun
    }

    /// Moves keys in the background.
    fn relocate(&self, range: KeyRange, to: GroupId, cause: Cause) {
        self.moving.lock().push(range.clone());
        let mover = self.mover.clone();
        let moving = self.moving.clone();
        let done = self.done.clone();
        let task = async move {
            let moved = mover.move_range(&range, to, &|_| {}).await;
            moving.lock().retain(|other| *other != range);
            let mut done = done.lock();
            match moved {
                Err(_) => done.moves_given_up += 1,
                Ok(_) => {
                    done.moves += 1;
                    done.splits += u64::from(matches!(cause, Cause::Split | Cause::Ahead));
                    done.merges += u64::from(cause == Cause::Merge);
                }
            }
        };
        self.port.spawn(Box::pin(task));
    }
}
