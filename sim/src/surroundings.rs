//! The seam between a world and a laboratory that brings its own network and clocks.
//!
//! The servers know nothing of it. Regions, and orderings other than TrueTime, act only on what a
//! server gets from outside: its messages, and its clock ([`World::install_clock`]).

use crate::node::Action;
use crate::options::Options;
use crate::world::World;
use proto::operation::Call;
use proto::{GroupId, NodeId};
use spanserver::group::Group;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use truetime::TrueTime;
use txn::server::RequestId;

/// How long a request that was not admitted waits for its next try.
const HELD_NS: u64 = 100_000;
/// The delays between a client and the server in its region.
const NEAR_US: (u64, u64) = (100, 500);

/// The fixed members of each group.
pub type Replicas = BTreeMap<GroupId, Vec<NodeId>>;

/// Opens the clock of a process that starts.
pub type OpenClock = Box<dyn Fn() -> TrueTime + Send + Sync>;

/// The sender or receiver of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Party {
    /// A client. Clients are numbered from 0, in the order in which they connect.
    Client(u32),
    /// A server.
    Server(NodeId),
    /// A service that hands out timestamps.
    Oracle,
}

impl fmt::Display for Party {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Party::Client(number) => write!(f, "c{number}"),
            Party::Server(node) => node.fmt(f),
            Party::Oracle => f.write_str("oracle"),
        }
    }
}

/// Replaces the random network of a world.
pub trait Surroundings: Send + Sync {
    /// Returns the delay of a message that leaves now, in nanoseconds, or `None` if it is lost.
    fn carry(&self, from: Party, to: Party) -> Option<u64>;

    /// Sees a client's request before `replica` does, and may change it. After `false`, the
    /// request waits briefly and is offered again.
    fn admit(&self, client: u32, node: NodeId, replica: &Group, call: &mut Call) -> bool;

    /// Learns whether the probes withhold the bound of a server, and why (Y13).
    fn doubt(&self, node: NodeId, doubt: Option<&(truetime::Status, String)>);
}

impl World {
    /// Sends all further messages through `surroundings`.
    pub fn surround(&mut self, surroundings: std::sync::Arc<dyn Surroundings>) {
        self.surroundings = Some(surroundings);
    }

    /// Replaces a node's clock. `open` is called now, and again when the process crashes.
    pub fn install_clock(&mut self, node: NodeId, open: OpenClock) {
        let this = self.node(node);
        this.clock = open();
        this.open_clock = Some(open);
    }

    /// Pauses a node's process.
    pub fn pause(&mut self, node: NodeId, for_ns: u64) {
        self.stall(node, for_ns, VecDeque::new());
    }
}

impl World {
    /// The delay of each copy of a message that leaves now, in nanoseconds.
    pub(crate) fn delays(&mut self, from: Party, to: Party) -> Vec<u64> {
        match (&self.surroundings, from, to) {
            (Some(surroundings), ..) if from != to => Vec::from_iter(surroundings.carry(from, to)),
            _ if self.is_cut_for_client(from, to) => Vec::new(),
            (_, Party::Server(from), Party::Server(to)) => {
                self.network.carry(&self.options, Some((from, to)))
            }
            (_, Party::Client(client), Party::Server(node))
            | (_, Party::Server(node), Party::Client(client))
                if self.has_near_clients && client % self.options.nodes + 1 == node.0 =>
            {
                self.network.carry(&Options { client_latency_us: NEAR_US, ..self.options }, None)
            }
            _ => self.network.carry(&self.options, None),
        }
    }

    /// Returns the call that the server gets, or `None` if the call has to wait.
    pub(crate) fn admit(&mut self, to: NodeId, id: RequestId, mut call: Call) -> Option<Call> {
        let Some(surroundings) = &self.surroundings else { return Some(call) };
        let is_admitted = self.group(to, call.group).is_none_or(|replica| {
            surroundings.admit(self.caller(id).client, to, replica, &mut call)
        });
        if is_admitted {
            return Some(call);
        }
        if self.is_awaited(id) {
            self.schedule(HELD_NS, Action::Request { to, id, call });
        }
        None
    }
}
