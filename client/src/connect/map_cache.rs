//! The client's copy of the universe map.

use arc_swap::ArcSwap;
use proto::NodeId;
use proto::universe::{Descriptor, NodeInfo, NodeState, UniverseMap};
use std::sync::{Arc, Mutex, PoisonError};

/// The newest known map. Reading it takes no lock.
#[derive(Debug)]
pub(super) struct MapCache {
    map: ArcSwap<UniverseMap>,
    /// Held while the map is replaced, to serialize updates.
    change: Mutex<()>,
}

impl MapCache {
    /// Creates the cache with an initial map.
    pub fn new(map: UniverseMap) -> MapCache {
        MapCache { map: ArcSwap::from_pointee(map), change: Mutex::new(()) }
    }

    /// Returns the newest known map.
    pub fn get(&self) -> Arc<UniverseMap> {
        self.map.load_full()
    }

    /// Merges a map received from a node, and returns whether it contained anything newer. Ignores
    /// maps from other universes.
    pub fn update(&self, received: UniverseMap) -> bool {
        let _one_at_a_time = self.change.lock().unwrap_or_else(PoisonError::into_inner);
        let merged = merge(&self.map.load(), received);
        let news = merged.is_some();
        if let Some(map) = merged {
            self.map.store(Arc::new(map));
        }
        news
    }

    /// Returns the address of a node, unless the node was removed.
    pub fn address(&self, node: NodeId) -> Option<String> {
        let map = self.map.load();
        map.nodes.get(&node).filter(|info| is_present(info)).map(|info| info.address.clone())
    }

    /// Returns the nodes that have not been removed, sorted by number.
    pub fn nodes(&self) -> Vec<NodeId> {
        present(&self.map.load()).map(|info| info.node).collect()
    }
}

/// Returns the nodes that have not been removed.
pub(super) fn present(map: &UniverseMap) -> impl Iterator<Item = &NodeInfo> {
    map.nodes.values().filter(|info| is_present(info))
}

pub(super) fn has_cluster_time(map: &UniverseMap) -> bool {
    present(map).any(|info| info.clock == truetime::cluster::PROVIDER)
}

fn is_present(info: &NodeInfo) -> bool {
    info.state != NodeState::Removed
}

/// Merges two maps. Takes the newer map, and for each group the newer descriptor, which may come
/// from the older map. Returns `None` if the received map has nothing newer.
fn merge(known: &UniverseMap, received: UniverseMap) -> Option<UniverseMap> {
    if received.founding.cluster != known.founding.cluster {
        return None;
    }
    // Servers announce cluster time before its rows get a new version.
    let rank = |map: &UniverseMap| (map.version, has_cluster_time(map));
    let newer = rank(&received) > rank(known);
    let mut merged = if newer { received.clone() } else { known.clone() };
    let older = if newer { &known.groups } else { &received.groups };
    let mut news = newer;
    for (group, place) in older {
        let current = merged.groups.get(group);
        if current.is_none_or(|current: &Descriptor| current.generation < place.generation) {
            merged.groups.insert(*group, place.clone());
            news |= !newer;
        }
    }
    news.then_some(merged)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::GroupId;
    use proto::request::Members;
    use proto::universe::Founding;
    use truetime::Timestamp;

    fn map(version: u64, generations: [u64; 2]) -> UniverseMap {
        let founding = Founding { cluster: "00ff".into(), ..Founding::default() };
        let place = |(group, generation): (u32, u64)| {
            let voters = [NodeId(generation as u32 + 1)].into();
            let members = Members { voters, ..Members::default() };
            (GroupId(group), Descriptor { group: GroupId(group), generation, members })
        };
        let groups = (0..).zip(generations).map(place).collect();
        let version = Timestamp::from_micros(version);
        UniverseMap { version, founding, groups, ..UniverseMap::default() }
    }

    fn generations(cache: &MapCache) -> Vec<u64> {
        cache.get().groups.values().map(|place| place.generation).collect()
    }

    #[test]
    fn the_newest_map_wins_and_no_descriptor_gets_older() {
        let cache = MapCache::new(map(5, [3, 3]));
        assert!(!cache.update(map(5, [3, 3])) && !cache.update(map(4, [3, 2])));
        assert!(cache.update(map(4, [2, 7])), "an old map may know more of one group");
        assert_eq!((cache.get().version.micros(), generations(&cache)), (5, vec![3, 7]));
        assert!(cache.update(map(9, [4, 6])), "and a new one less");
        assert_eq!((cache.get().version.micros(), generations(&cache)), (9, vec![4, 7]));
    }

    #[test]
    fn maps_of_other_universes_are_ignored() {
        let cache = MapCache::new(map(5, [3, 3]));
        let mut other = map(9, [9, 9]);
        other.founding.cluster = "beef".into();
        assert!(!cache.update(other));
        assert_eq!(generations(&cache), [3, 3]);
    }

    #[test]
    fn removed_nodes_are_left_out_and_a_new_clock_is_news() {
        let mut of_three = map(5, [1, 1]);
        for number in 1..=3 {
            let state = if number == 2 { NodeState::Removed } else { NodeState::Draining };
            let info = NodeInfo {
                node: NodeId(number),
                instance: String::new(),
                address: format!("h{number}:1"),
                zone: "a".into(),
                host: "h".into(),
                clock: "local".into(),
                replaced_by: None,
                state,
            };
            of_three.nodes.insert(NodeId(number), info);
        }
        let cache = MapCache::new(of_three.clone());
        assert_eq!(cache.nodes(), [NodeId(1), NodeId(3)]);
        assert_eq!(cache.address(NodeId(3)).as_deref(), Some("h3:1"));
        assert_eq!((cache.address(NodeId(2)), cache.address(NodeId(4))), (None, None));
        of_three.nodes.values_mut().for_each(|info| info.clock = "cluster".into());
        assert!(cache.update(of_three) && has_cluster_time(&cache.get()));
    }
}
