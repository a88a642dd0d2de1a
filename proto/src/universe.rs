//! The universe map, which lists nodes, zones, groups and their replicas (S4). The root group
//! stores it. Nodes and clients cache it, and `StaleRoute` errors correct their copies.
//!
//! In the paper, the universe master, the zonemasters and the location proxies are separate
//! programs. Here they are roles that nodes play. The root group's leader maintains the
//! [`UniverseMap`] and receives heartbeats from all nodes. Every node returns its copy of the map
//! on request. Clients keep a copy too, so a transaction can locate groups without an extra
//! request.

use crate::ids::{GroupId, NodeId};
use crate::request::Members;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use truetime::Timestamp;

/// The location of a group (X12).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Descriptor {
    /// The group.
    pub group: GroupId,
    /// The slot of the log entry that last changed the membership, or 0 if it has never changed.
    pub generation: u64,
    /// The nodes with a replica.
    pub members: Members,
}

impl Descriptor {
    /// The nodes that can serve reads: all members with a tablet, voters first.
    pub fn nodes(&self) -> Vec<NodeId> {
        let Members { voters, witnesses, learners } = &self.members;
        let voters = voters.iter().filter(|node| !witnesses.contains(node));
        voters.chain(learners).copied().collect()
    }
}

/// The intended state of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeState {
    /// The node keeps replicas and may lead groups.
    #[default]
    Active,
    /// The node keeps its replicas but leads no group, because it is about to stop.
    Draining,
    /// The node is permanently gone, and its id is never used again (P9).
    Removed,
    /// The node's leaderships and replicas are being moved to other nodes, after which it is
    /// removed.
    Decommissioning,
}

/// A node, as the root group stores it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeInfo {
    /// The id of the node.
    pub node: NodeId,
    /// The random id of the node's data folder. A node that comes back with a different id has lost
    /// its disk, and must join as a new node (P9).
    pub instance: String,
    /// The node's address, as `host:port`.
    pub address: String,
    /// The node's zone. Nodes in the same zone may fail together.
    pub zone: String,
    /// The intended state of the node.
    pub state: NodeState,
    /// The node that replaces this one after it is removed, or `None` to let the placement driver
    /// choose.
    pub replaced_by: Option<NodeId>,
    /// The boot id of the node's host. If the node uses the host's own clock, the id is followed by
    /// a colon and that clock's offset. Nodes that share a clock have the same value.
    pub host: String,
    /// The node's clock provider. Some providers are only valid within a single host, so all nodes
    /// that use one must run on the same host (T6).
    pub clock: String,
}

/// The number of replicas of each kind in one zone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replicas {
    /// Voters with a tablet, which can become the leader.
    pub read_write: u32,
    /// Learners: replicas that follow the log, serve reads and never vote.
    pub read_only: u32,
    /// Voters without a tablet.
    pub witnesses: u32,
}

/// Where a group's replicas and leader are placed (S4). SQL statements refer to these options by
/// name when assigning them to databases, tables and directories.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlacementOptions {
    /// Replica counts, keyed by zone. Unlisted zones get no replicas.
    pub zones: BTreeMap<String, Replicas>,
    /// The preferred zone for the leader, or `None` for no preference.
    pub leader_zone: Option<String>,
}

impl PlacementOptions {
    /// The number of voters.
    pub fn voters(&self) -> u32 {
        self.zones
            .values()
            .fold(0, |sum, zone| sum.saturating_add(zone.read_write).saturating_add(zone.witnesses))
    }

    /// Checks the options against the number of nodes in each zone. Returns warnings for options
    /// that are possible but risky, or that need more nodes.
    ///
    /// # Errors
    /// Returns the reason if the options are invalid.
    pub fn check(&self, nodes: &BTreeMap<String, u32>) -> Result<Vec<String>, String> {
        let known: Vec<&str> = nodes.keys().map(String::as_str).collect();
        if let Some(zone) = self.zones.keys().find(|zone| !nodes.contains_key(*zone)) {
            return Err(format!("unknown zone {zone:?}; this universe has {}", known.join(", ")));
        }
        if self.zones.values().all(|zone| zone.read_write == 0) {
            return Err("no zone has a read-write replica, so no node could lead".into());
        }
        let voters = self.voters();
        if voters.is_multiple_of(2) {
            return Err(format!(
                "{voters} replicas vote (read-write and witnesses), which tolerates no more \
                 failures than {}; add or remove one voter",
                voters - 1
            ));
        }
        if let Some(zone) = &self.leader_zone
            && self.zones.get(zone).is_none_or(|zone| zone.read_write == 0)
        {
            return Err(format!("the leader zone {zone:?} has no read-write replica"));
        }
        let mut warnings = Vec::new();
        for (name, zone) in &self.zones {
            let desired = zone.read_write.saturating_add(zone.read_only);
            let desired = desired.saturating_add(zone.witnesses);
            let there = nodes[name];
            if desired > there {
                warnings.push(format!(
                    "zone {name:?} has {there} of the {desired} nodes that this needs; the missing \
                     replicas are created when nodes join"
                ));
            }
            let votes = zone.read_write.saturating_add(zone.witnesses);
            if voters > 1 && votes > voters / 2 {
                warnings.push(format!("writes stop if zone {name:?} fails"));
            }
        }
        Ok(warnings)
    }
}

impl fmt::Display for PlacementOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        for (name, zone) in &self.zones {
            let kinds = [
                (zone.read_write, "read-write"),
                (zone.read_only, "read-only"),
                (zone.witnesses, "witness"),
            ];
            let kinds = kinds.iter().filter(|(count, _)| *count > 0);
            let kinds: Vec<String> = kinds.map(|(count, kind)| format!("{count} {kind}")).collect();
            if !kinds.is_empty() {
                parts.push(format!("{} in {name}", kinds.join(" + ")));
            }
        }
        parts.extend(self.leader_zone.iter().map(|zone| format!("leaders in {zone}")));
        f.write_str(&parts.join(", "))
    }
}

/// The options that a universe was created with; they never change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founding {
    /// The universe id, as 16 hexadecimal digits.
    pub cluster: String,
    /// The initial number of data groups, not counting the root group. At first, a single data
    /// group holds all keys that are not in the root group.
    pub data_groups: u32,
    /// The replica count for groups without placement options, provided that there are enough
    /// nodes.
    pub replicas: u32,
    /// The initial retention period for old versions, in seconds. Later changes are stored in the
    /// root group's `ur` row.
    pub retention_s: u64,
}

/// The universe map at a point in time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UniverseMap {
    /// The newest timestamp among the root group rows that the map was built from.
    pub version: Timestamp,
    /// The options that the universe was created with.
    pub founding: Founding,
    /// Every node that has ever joined, including removed nodes.
    pub nodes: BTreeMap<NodeId, NodeInfo>,
    /// Every group.
    pub groups: BTreeMap<GroupId, Descriptor>,
    /// Placement options, keyed by name.
    pub placements: BTreeMap<String, PlacementOptions>,
    /// Maps each group that has placement options to the name of those options.
    pub following: BTreeMap<GroupId, String>,
    /// Whether the placement driver is paused.
    pub paused: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds placement options. Each zone is a tuple of its name and its read-write, read-only and
    /// witness replica counts.
    fn options(zones: &[(&str, u32, u32, u32)], leaders: Option<&str>) -> PlacementOptions {
        let zone = |&(name, read_write, read_only, witnesses): &(&str, u32, u32, u32)| {
            (name.to_owned(), Replicas { read_write, read_only, witnesses })
        };
        PlacementOptions {
            zones: zones.iter().map(zone).collect(),
            leader_zone: leaders.map(str::to_owned),
        }
    }

    #[test]
    fn options_that_cannot_be_are_refused_with_a_reason() {
        let nodes = [("a".to_owned(), 2), ("b".to_owned(), 1), ("c".to_owned(), 1)].into();
        let refused = |zones, leaders| options(zones, leaders).check(&nodes).unwrap_err();
        assert!(
            refused(&[("a", 1, 0, 0), ("x", 1, 0, 0)], None).contains("this universe has a, b, c")
        );
        assert!(refused(&[("a", 0, 1, 1)], None).contains("no node could lead"));
        assert!(refused(&[], None).contains("no node could lead"));
        assert!(
            refused(&[("a", 1, 0, 0), ("b", 0, 0, 1)], None).contains("no more failures than 1")
        );
        assert!(refused(&[("a", 1, 1, 0)], Some("b")).contains("no read-write replica"));
        let huge = [("a", u32::MAX, u32::MAX, u32::MAX)];
        assert!(options(&huge, None).check(&nodes).is_ok_and(|warnings| !warnings.is_empty()));
    }

    #[test]
    fn options_that_are_not_wise_are_taken_with_a_warning() {
        let nodes = [("a".to_owned(), 2), ("b".to_owned(), 1), ("c".to_owned(), 1)].into();
        let good = options(&[("a", 1, 1, 0), ("b", 1, 0, 0), ("c", 0, 0, 1)], Some("a"));
        assert_eq!(good.check(&nodes), Ok(vec![]));
        assert_eq!(
            good.to_string(),
            "1 read-write + 1 read-only in a, 1 read-write in b, 1 witness in c, leaders in a"
        );
        let warnings = options(&[("a", 2, 1, 0), ("b", 1, 0, 0)], None).check(&nodes).unwrap();
        assert!(warnings[0].contains("has 2 of the 3 nodes"), "{warnings:?}");
        assert!(warnings[1].contains("writes stop if zone \"a\" fails"), "{warnings:?}");
    }
}
