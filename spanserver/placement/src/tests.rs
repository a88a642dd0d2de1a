//! Tests individual decisions, with one file per module, and longer runs. In the longer runs
//! (`nodes` and `keys`), a small model executes the planned steps.

mod anything;
mod keys;
mod leaders;
mod nodes;
mod ranges;
mod replicas;
mod tail;
mod why;

use crate::*;
use proto::request::Members;
use proto::universe::{PlacementOptions, Replicas};
use proto::{GroupId, Key, KeyRange, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A live node in a zone.
fn node(zone: &str) -> Node {
    Node { zone: zone.to_owned(), alive: true, ..Node::default() }
}

/// Live nodes in these zones, numbered from 1.
fn nodes(zones: &[&str]) -> BTreeMap<NodeId, Node> {
    (1..).map(NodeId).zip(zones.iter().map(|zone| node(zone))).collect()
}

fn set(of: &[u32]) -> BTreeSet<NodeId> {
    of.iter().copied().map(NodeId).collect()
}

fn group(voters: &[u32], leader: u32) -> Group {
    let members = Members { voters: set(voters), ..Members::default() };
    Group { members, leader: Some(NodeId(leader)), ..Group::default() }
}

/// A universe without data, with nodes in these zones. Each group should have three replicas.
fn situation(zones: &[&str], groups: &[Group]) -> Situation {
    let groups = (0..).map(GroupId).zip(groups.iter().cloned()).collect();
    Situation { replicas: 3, nodes: nodes(zones), groups, ..Situation::default() }
}

/// Placement options with the given read-write, read-only and witness replica counts per zone.
fn options(zones: &[(&str, u32, u32, u32)], leaders: Option<&str>) -> PlacementOptions {
    let zone = |&(name, read_write, read_only, witnesses): &(&str, u32, u32, u32)| {
        (name.to_owned(), Replicas { read_write, read_only, witnesses })
    };
    PlacementOptions {
        zones: zones.iter().map(zone).collect(),
        leader_zone: leaders.map(str::to_owned),
    }
}

/// The planned members of each group.
fn changes(steps: &[Step]) -> BTreeMap<u32, Members> {
    let change = |step: &Step| match &step.action {
        Action::Members { group, members } => Some((group.0, members.clone())),
        _ => None,
    };
    steps.iter().filter_map(change).collect()
}

/// The planned voters of group 0, with the reason.
fn change(situation: &Situation) -> Option<(BTreeSet<NodeId>, String)> {
    plan(situation).into_iter().find_map(|step| match step.action {
        Action::Members { group: GroupId(0), members } => Some((members.voters, step.reason)),
        _ => None,
    })
}

/// A source of small pseudorandom numbers (xorshift).
struct Dice(u64);

impl Dice {
    fn new(seed: u64) -> Dice {
        Dice(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    fn below(&mut self, end: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) as usize % end
    }

    fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }
}
