//! The nodes as an operator sees them: installed programs, data folders, and processes.

use crate::executor::ClientPort;
use crate::executor::Errand;
use crate::node::Action;
use crate::workloads::client;
use crate::world::World;
use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::BoxFuture;
use proto::level::{OLDEST, UniverseLevel};
use proto::{Error, Key, NodeId, root_rows};
use spanserver::{Input, Levels};
use std::collections::BTreeSet;
use std::time::Duration;
use txn::client::{Client, ClientClock, ClientConfig, RaiseSteps, ReadWrite};

/// An order to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Stops the process. It stays down until a program is started.
    Stop,
    /// Starts a program that reads format levels up to the given one. The program refuses to open a
    /// folder that records a newer level.
    Start(u32),
    /// Returns the levels of the installed program and the folder.
    Look,
    /// Tells the process to give up leadership (P10).
    Retire,
    /// Asks the process for its levels.
    Ask,
    /// Tells the process to record the given format level in its data folder (E4).
    Name(u32),
    /// Tells the process the universe's level, which is the highest at which it may write data
    /// (E2).
    MayWrite(u32),
}

impl World {
    /// Carries out an order. Returns the node's levels.
    pub(crate) fn order(&mut self, node: NodeId, order: Order) -> Result<Levels, Error> {
        match order {
            Order::Stop => self.kill(node),
            Order::Start(program) => self.start_program(node, program)?,
            Order::Look => {}
            Order::Retire | Order::Ask | Order::Name(_) | Order::MayWrite(_) => {
                return self.order_process(node, order);
            }
        }
        Ok(self.nodes[&node].levels)
    }

    fn start_program(&mut self, node: NodeId, program: u32) -> Result<(), Error> {
        let folder = self.nodes[&node].levels.folder;
        if folder > program {
            let message = format!("{node} has a folder of level {folder}, not {program}");
            return Err(Error::FailedPrecondition(message));
        }
        self.note(|| format!("{node} gets a program of level {program}"));
        self.node(node).levels.program = program;
        self.faults.buried.remove(&node);
        self.schedule(0, Action::Restart { node });
        Ok(())
    }

    fn order_process(&mut self, node: NodeId, order: Order) -> Result<Levels, Error> {
        let this = self.node(node);
        let life = this.life;
        let is_paused = this.stalled.is_some();
        let Some(server) = this.server.as_mut().filter(|_| !is_paused) else {
            return Err(Error::DeadlineExceeded(format!("no answer from {node}")));
        };
        match order {
            Order::Name(level) if level > this.levels.program => {
                let message = format!("{node} does not know level {level}");
                return Err(Error::FailedPrecondition(message));
            }
            Order::Name(level) => {
                this.levels.folder = this.levels.folder.max(level);
                server.folder_names(this.levels.folder);
            }
            Order::MayWrite(level) => server.may_write(level),
            _ => {}
        }
        let levels = server.levels();
        if order == Order::Retire {
            self.schedule(0, Action::Come { node, life, input: Input::Retire });
        }
        if order != Order::Ask {
            self.note(|| format!("{node} gets the order {order:?}"));
        }
        Ok(levels)
    }
}

/// A client that can also give orders to the nodes.
pub(super) struct Machines {
    pub port: ClientPort,
    pub client: Client,
    pub nodes: BTreeSet<NodeId>,
    /// The one-way delay for an order to a node, and for its answer.
    delay: Duration,
}

impl Machines {
    pub fn new(world: &mut World, seed: u64, number: u64) -> Machines {
        let port = world.client_port();
        let options = &world.options;
        let config = ClientConfig {
            attempt_ms: 300,
            operation_ms: 5_000,
            seed: seed ^ number,
            ..ClientConfig::default()
        };
        Machines {
            client: client(&port, options, number, config),
            delay: Duration::from_micros(options.client_latency_us.1),
            nodes: world.node_ids().into_iter().collect(),
            port,
        }
    }

    /// Gives an order to a node. The node may restart before the order or its answer arrives.
    pub async fn order(&self, node: NodeId, order: Order) -> Result<Levels, Error> {
        self.port.sleep(self.delay).await;
        let (sender, answer) = oneshot::channel();
        self.port.outbox.lock().push(Errand::Order(node, order, sender));
        let answer = answer.await.expect("the world answers every order");
        self.port.sleep(self.delay).await;
        answer
    }
}

/// The key of the row that stores the universe's level. The `cluster` crate uses the same key.
fn row() -> Key {
    root_rows::key(root_rows::LEVEL, b"")
}

impl RaiseSteps for Machines {
    fn current(&self) -> BoxFuture<'_, Result<u32, Error>> {
        let read = |txn: ReadWrite| async move { txn.get(&row()).await };
        let level = |row: proto::Value| {
            let record: UniverseLevel = serde_json::from_slice(&row).expect("as `allow` writes it");
            record.level
        };
        async move { self.client.run(read).await.map(|(row, _)| row.map_or(OLDEST, level)) }.boxed()
    }

    fn reads(&self, node: NodeId) -> BoxFuture<'_, Result<u32, Error>> {
        async move { self.order(node, Order::Ask).await.map(|levels| levels.program) }.boxed()
    }

    fn name(&self, node: NodeId, level: u32) -> BoxFuture<'_, Result<(), Error>> {
        async move { self.order(node, Order::Name(level)).await.map(drop) }.boxed()
    }

    /// Writes the universe's level to its row in the root group. Ignores `_nodes`, because no node
    /// joins during the run.
    fn allow<'a>(
        &'a self,
        level: u32,
        _nodes: &'a BTreeSet<NodeId>,
    ) -> BoxFuture<'a, Result<(), Error>> {
        let write = move |txn: ReadWrite| async move {
            let record = serde_json::to_vec(&UniverseLevel { level }).expect("a number");
            txn.put(row(), record.into());
            Ok::<(), Error>(())
        };
        async move { self.client.run(write).await.map(drop) }.boxed()
    }
}
