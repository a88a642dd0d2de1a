//! The transport that carries requests to nodes, and the task that refreshes the map.

use super::map_cache::{MapCache, present};
use super::wire::Wire;
use futures::future::FutureExt;
use proto::control::{ControlReply, ControlRequest};
use proto::operation::Call;
use proto::universe::Descriptor;
use proto::{Error, GroupId, NodeId};
use rpc::Target;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, Semaphore};
use txn::client::network::{Network, Sent};

/// The maximum number of concurrent one-way requests. Further ones are dropped, because their
/// delivery is not guaranteed anyway.
const CASTS_MAX: usize = 1_024;
/// The timeout for a one-way request.
const CAST_TIMEOUT: Duration = Duration::from_secs(5);
/// The minimum pause between two map refreshes.
const REFRESH_PAUSE: Duration = Duration::from_millis(50);
/// The maximum pause between two refreshes. Periodic refreshes are needed because a node can get a
/// new address without any request failing.
const REFRESH_EVERY: Duration = Duration::from_secs(30);
/// The timeout for fetching a node's map.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(1);

/// The transport that a cluster client uses. Group locations come from the cached map, never from a
/// lookup during a request.
pub(super) struct Remote {
    wire: Arc<dyn Wire>,
    map: Arc<MapCache>,
    wanted: Arc<Notify>,
    casts: Arc<Semaphore>,
}

impl Remote {
    /// Creates the transport with a copy of the map. `wanted` is notified when a newer map is
    /// needed.
    pub fn new(wire: Arc<dyn Wire>, map: Arc<MapCache>, wanted: Arc<Notify>) -> Remote {
        Remote { wire, map, wanted, casts: Arc::new(Semaphore::new(CASTS_MAX)) }
    }

    fn target(&self, node: NodeId) -> Option<Target> {
        let address = self.map.address(node);
        if address.is_none() {
            self.wanted.notify_one(); // the cached map may predate this node
        }
        address.map(|address| Target::node(node, address))
    }
}

impl Network for Remote {
    fn send(&self, node: NodeId, call: Call) -> Sent {
        match self.target(node) {
            Some(to) => self.wire.ask(to, call),
            // Nothing was sent, so the router may ask another node.
            None => async { Some(Err(Error::NotLeader { hint: None })) }.boxed(),
        }
    }

    fn post(&self, node: NodeId, call: Call) {
        let Some(to) = self.target(node) else { return };
        let Ok(permit) = self.casts.clone().try_acquire_owned() else { return };
        let asked = self.wire.ask(to, call);
        // Send nothing if there is no runtime. That happens when a transaction is dropped outside a
        // runtime.
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return };
        runtime.spawn(async move {
            let _ = tokio::time::timeout(CAST_TIMEOUT, asked).await;
            drop(permit);
        });
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.map.nodes()
    }

    fn zone(&self, node: NodeId) -> Option<String> {
        Some(self.map.get().nodes.get(&node)?.zone.clone())
    }

    fn locate(&self, group: GroupId) -> Option<Descriptor> {
        self.map.get().groups.get(&group).cloned()
    }

    fn lost(&self) {
        self.wanted.notify_one();
    }
}

/// Refreshes the cached map periodically and after a failed request, one refresh at a time. Each
/// refresh starts with a different node, because a partitioned node returns a stale map.
pub(super) struct Refresher {
    wire: Arc<dyn Wire>,
    map: Arc<MapCache>,
    wanted: Arc<Notify>,
    /// The addresses supplied by the user. They are used if no node in the map responds.
    seeds: Vec<String>,
    turn: usize,
}

impl Refresher {
    /// Creates a refresher, to be [run](Self::run) as a task.
    pub fn new(
        wire: Arc<dyn Wire>,
        map: Arc<MapCache>,
        wanted: Arc<Notify>,
        seeds: Vec<String>,
    ) -> Refresher {
        Refresher { wire, map, wanted, seeds, turn: 0 }
    }

    /// Refreshes the map until the task is aborted.
    pub async fn run(mut self) {
        loop {
            // A refresh starts on either a notification or the timeout.
            let _ = tokio::time::timeout(REFRESH_EVERY, self.wanted.notified()).await;
            self.refresh().await;
            tokio::time::sleep(REFRESH_PAUSE).await;
        }
    }

    /// Updates the map from the first node that answers. The user-supplied addresses are tried
    /// last.
    async fn refresh(&mut self) {
        let map = self.map.get();
        let nodes = present(&map).map(|info| Target::node(info.node, &info.address));
        let seeds = self.seeds.iter().map(Target::address);
        let (nodes, seeds): (Vec<_>, Vec<_>) = (nodes.collect(), seeds.collect());
        self.turn = self.turn.wrapping_add(1);
        let first = if nodes.is_empty() { 0 } else { self.turn % nodes.len() };
        let (before, after) = nodes.split_at(first);
        for to in after.iter().chain(before).chain(&seeds) {
            let answer = self.wire.control(to.clone(), ControlRequest::Map, REFRESH_TIMEOUT).await;
            if let Ok(ControlReply::Map(received)) = answer {
                self.map.update(*received);
                return;
            }
        }
    }
}
