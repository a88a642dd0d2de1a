//! The starting point for an experiment: a fault-free world with specified leaders.

use crate::executor::ClientPort;
use crate::history::Violation;
use crate::options::Options;
use crate::world::World;
use futures::FutureExt;
use proto::operation::Operation;
use proto::{GroupId, Key, NodeId};
use std::sync::Arc;
use truetime::providers::{Drift, Skew};
use txn::client::{Client, ClientConfig, HashPlacement, Placement};

/// The maximum number of rounds in which leaders are asked to transfer their groups.
const ROUNDS_MAX: u32 = 400;

/// Tablets are compared only at slots that are multiples of this number, to save time in long
/// experiments.
const COMPARE_SLOTS: u64 = 256;

/// A world in which every group has a leader, with its clients.
pub struct Stage {
    /// The world.
    pub world: World,
    groups: u32,
    seed: u64,
    clients: u64,
    /// The client that transfers leadership.
    operator: Client,
}

impl Stage {
    /// Creates a world with the given clocks, one per node, and waits until every group has the
    /// leader specified in `leaders`.
    ///
    /// # Errors
    /// Fails if a checker finds a violation, or if a group does not get the requested leader.
    pub fn open(
        seed: u64,
        options: Options,
        clocks: &[Skew],
        leaders: &[NodeId],
    ) -> Result<Stage, Violation> {
        let mut world = World::new(seed, options);
        world.allow_events(u64::MAX);
        for (node, skew) in world.nodes().into_iter().zip(clocks) {
            world.skew(node).set(|now| *now = *skew);
        }
        Stage::around(seed, world, leaders)
    }

    /// Like [`open`](Stage::open), but uses an existing world.
    ///
    /// # Errors
    /// The same as for [`open`](Stage::open).
    pub fn around(seed: u64, mut world: World, leaders: &[NodeId]) -> Result<Stage, Violation> {
        world.compare_tablets_every(COMPARE_SLOTS);
        let groups = world.options.groups;
        let mut clients = 0;
        let config = ClientConfig { attempt_ms: 500, ..ClientConfig::default() };
        let nodes = world.nodes();
        let operator = open_client(&mut world, &mut clients, seed, nodes, config).0;
        let mut stage = Stage { world, groups, seed, clients, operator };
        stage.place(leaders)?;
        Ok(stage)
    }

    /// Transfers leadership until every group has the leader specified in `leaders`.
    ///
    /// # Errors
    /// Fails if a checker finds a violation, or if a group does not get the requested leader.
    pub fn place(&mut self, leaders: &[NodeId]) -> Result<(), Violation> {
        for _ in 0..ROUNDS_MAX {
            let groups: Vec<GroupId> = (1..=self.groups).map(GroupId).collect();
            let led = groups.iter().all(|group| self.world.leader(*group).is_some());
            if led && self.astray(leaders).is_empty() {
                return Ok(());
            }
            self.ask_for(leaders);
            self.world.run_for(100_000)?;
        }
        let message = format!("{leaders:?} do not lead after {ROUNDS_MAX} rounds");
        Err(Violation::new("progress", "P8/P10", message))
    }

    fn astray(&self, leaders: &[NodeId]) -> Vec<(GroupId, NodeId)> {
        let desired = (1..).map(GroupId).zip(leaders.iter().copied());
        desired.filter(|(group, node)| self.world.leader(*group) != Some(*node)).collect()
    }

    /// Asks each group's leader to transfer leadership to the node specified in `leaders`, unless
    /// that node is already the leader. The transfers happen when the world runs.
    pub fn ask_for(&mut self, leaders: &[NodeId]) {
        for (group, to) in self.astray(leaders) {
            let operator = self.operator.clone();
            let ask = async move {
                // If the request is refused or lost, the caller asks again.
                let _ = operator.router().call(group, Operation::Transfer { to }).await;
            };
            self.world.spawn(ask.boxed());
        }
    }

    /// Creates a client whose clock is exact but reports the error bound ε given in the options.
    pub fn client(&mut self) -> Client {
        let nodes = self.world.nodes();
        self.client_of(nodes, ClientConfig { attempt_ms: 500, ..ClientConfig::default() }).0
    }

    /// Like [`client`](Stage::client), but also returns the client's connection to the world. Until
    /// the client knows a leader, it tries the nodes in the given order.
    pub fn client_of(
        &mut self,
        nodes: Vec<NodeId>,
        config: ClientConfig,
    ) -> (Client, Arc<ClientPort>) {
        open_client(&mut self.world, &mut self.clients, self.seed, nodes, config)
    }

    /// The number of groups.
    pub fn groups(&self) -> u32 {
        self.groups
    }
}

fn open_client(
    world: &mut World,
    clients: &mut u64,
    seed: u64,
    nodes: Vec<NodeId>,
    config: ClientConfig,
) -> (Client, Arc<ClientPort>) {
    let groups = world.options.groups;
    let port = Arc::new(world.port(nodes, steady(0, world.options.epsilon_us * 1_000)));
    *clients += 1;
    let config = ClientConfig { client: *clients, seed: seed ^ *clients, ..config };
    (Client::new(port.clone(), port.clone(), Arc::new(placement(groups)), config), port)
}

fn placement(groups: u32) -> HashPlacement {
    HashPlacement { groups, root_prefix: Key::new(), directory: |key| Some(key) }
}

/// Returns a key that belongs to `group`. The key is `name` followed by the first number that makes
/// it hash to this group.
pub fn key_in(group: GroupId, groups: u32, name: &str) -> Key {
    let placement = placement(groups);
    let mut keys = (0u32..).map(|n| Key::from(format!("{name}-{n}")));
    keys.find(|key| placement.group_of(key) == group).expect("a hash that leaves no group out")
}

/// Returns a leader for each group, assigning the nodes round-robin.
pub fn in_turn(groups: u32, nodes: u32) -> Vec<NodeId> {
    (0..groups).map(|group| NodeId(1 + group % nodes)).collect()
}

/// A clock with a constant error.
pub fn steady(offset_ns: i64, epsilon_ns: u64) -> Skew {
    Skew::new(Drift::Constant { offset_ns }, epsilon_ns)
}
