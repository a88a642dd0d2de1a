//! A node's copy of the universe map (the paper's location proxy). The node uses this copy to
//! answer location requests and to find its peers, and saves it in the data folder for the next
//! start.

use crate::folder::save_map;
use parking_lot::Mutex;
use proto::NodeId;
use proto::universe::{NodeState, UniverseMap};
use rpc::Target;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::watch;

/// A node's copy of the map; see the [module documentation](self).
pub(crate) struct MapCache {
    me: NodeId,
    folder: PathBuf,
    map: watch::Sender<Arc<UniverseMap>>,
    /// Addresses that nodes have reported for themselves. A reported address overrides the address
    /// in the map, until the node's address in the map changes.
    reported: Mutex<BTreeMap<NodeId, String>>,
    /// The last node that has made contact although this copy lacks it. Its own copy is newer.
    newcomer: Mutex<Option<Target>>,
    /// Held during [`update`](Self::update), so that updates are serialized.
    updating: Mutex<()>,
}

impl MapCache {
    pub fn new(me: NodeId, folder: PathBuf, map: UniverseMap) -> MapCache {
        let (map, _) = watch::channel(Arc::new(map));
        let (reported, newcomer, updating) = Default::default();
        MapCache { me, folder, map, reported, newcomer, updating }
    }

    /// Returns the current copy of the map.
    pub fn get(&self) -> Arc<UniverseMap> {
        self.map.borrow().clone()
    }

    /// Returns a receiver that is notified when the map or a reported address changes.
    pub fn subscribe(&self) -> watch::Receiver<Arc<UniverseMap>> {
        self.map.subscribe()
    }

    /// Replaces the copy if `map` is newer.
    pub fn update(&self, map: UniverseMap) {
        let _one_at_a_time = self.updating.lock();
        if map.version <= self.get().version {
            return;
        }
        let before = self.get();
        let moved = |node: &NodeId| {
            let address = |map: &UniverseMap| map.nodes.get(node).map(|info| info.address.clone());
            address(&before) != address(&map)
        };
        // If a node's address has changed in the map, drop the address that the node had reported.
        self.reported.lock().retain(|node, _| !moved(node));
        let map = Arc::new(map);
        self.map.send_if_modified(|mine| {
            let newer = map.version > mine.version;
            if newer {
                *mine = map.clone();
            }
            newer
        });
    }

    /// Writes each new copy to the data folder, for the lifetime of the node.
    pub async fn save_changes(self: Arc<Self>) {
        let mut changes = self.subscribe();
        let mut saved = self.get().version;
        while changes.changed().await.is_ok() {
            let map = self.get();
            let folder = self.folder.clone();
            if map.version <= saved {
                continue;
            }
            saved = map.version;
            let written = tokio::task::spawn_blocking(move || save_map(&folder, &map)).await;
            // This error is not fatal: without the file, a restarted node finds its peers with
            // `--join`.
            if let Ok(Err(error)) = written {
                tracing::warn!(%error, "cannot save the map of the universe");
            }
        }
    }

    /// Stores the address that a node reports for itself.
    pub fn set_address(&self, node: NodeId, address: &str) {
        let before = self.reported.lock().insert(node, address.to_owned());
        if before.as_deref() != Some(address) {
            self.map.send_modify(|_| {}); // tell subscribers that an address has changed
        }
    }

    /// Notes a node of this universe that the map lacks.
    pub fn set_newcomer(&self, node: NodeId, address: &str) {
        *self.newcomer.lock() = Some(Target::node(node, address));
    }

    /// The last node that the map lacked when it made contact.
    pub fn newcomer(&self) -> Option<Target> {
        self.newcomer.lock().clone()
    }

    /// Returns the address that the node has reported, or else its address in the map.
    pub fn address(&self, node: NodeId) -> Option<String> {
        let reported = self.reported.lock().get(&node).cloned();
        reported.or_else(|| self.get().nodes.get(&node).map(|info| info.address.clone()))
    }

    /// The addresses of all other nodes that have not been removed.
    pub fn peers(&self) -> BTreeMap<NodeId, String> {
        let map = self.get();
        let there = map.nodes.values().filter(|info| info.state != NodeState::Removed);
        let others = there.map(|info| info.node).filter(|node| *node != self.me);
        others.filter_map(|node| Some((node, self.address(node)?))).collect()
    }

    /// The nodes that have been removed.
    pub fn removed(&self) -> BTreeSet<NodeId> {
        let map = self.get();
        let removed = map.nodes.values().filter(|info| info.state == NodeState::Removed);
        removed.map(|info| info.node).collect()
    }

    /// The state that the map assigns to this node, for example active or draining.
    pub fn own_state(&self) -> NodeState {
        self.get().nodes.get(&self.me).map(|info| info.state).unwrap_or_default()
    }
}
