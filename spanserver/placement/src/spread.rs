//! Distributes replicas evenly, so that the replica counts of any two nodes differ by at most one.
//! The `leaders` module balances leaders in the same way.
//!
//! If one node has two more replicas than another, one replica moves from the first to the second.
//! If no replica can move directly between them, replicas move along a chain of nodes. Each
//! intermediate node gives up one replica and receives one:
//!
//! ```text
//!   n1: 5  ──g3──▶  n2: 4  ──g7──▶  n3: 3        becomes  4, 4, 4
//! ```
//! Each chain reduces the sum of the squared replica counts, so the moves eventually stop and are
//! never undone.

use crate::draft::Draft;
use crate::replicas::{Kind, everyone};
use crate::situation::Group;
use proto::{GroupId, NodeId};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Moves replicas of the groups in `fine`, which need no other change. Each plan has at most one
/// move or one chain, because the next plan follows soon.
pub(crate) fn replicas(draft: &mut Draft<'_>, fine: &BTreeSet<GroupId>) {
    let s = draft.s;
    let room = s.limits.spreads_max.saturating_sub(draft.changes);
    if room == 0 {
        return;
    }
    let whole = |id: &GroupId| {
        let group = &s.groups[id];
        let members = &group.members;
        // If a group needs several replicas but has only one so far, do not move that replica until
        // the group has more. Moving the only replica would stop the group.
        if members.voters.len() == 1 && group.options.is_none() && s.replicas > 1 {
            return false;
        }
        members.voters.iter().chain(&members.learners).all(|node| s.is_alive(*node))
    };
    let able: BTreeSet<GroupId> = fine.iter().copied().filter(whole).collect();
    let PossibleMoves { counts, ways, better } = possible_moves(draft, &able);
    if let Some((_, (_, id), from, to)) = better {
        let old = s.zone(from);
        let new = s.zone(to);
        let why = format!("{id} has more than one voter in zone {old}, but fewer in {new}");
        return replace(draft, id, from, to, format!("{why}: {to} replaces {from}"));
    }
    let chain = chain(&counts, &ways);
    let groups: BTreeSet<GroupId> = chain.iter().map(|way| ways[way].1).collect();
    if chain.len() > room || groups.len() < chain.len() {
        return;
    }
    for (from, to) in chain {
        let (_, id) = ways[&(from, to)];
        let why = format!("{from} has {} replicas, {to} has {}", counts[&from], counts[&to]);
        replace(draft, id, from, to, format!("{why}: the replica of {id} moves"));
    }
}

/// A group with a replica that can move. The flag says whether that replica is the leader, so that
/// such groups sort last.
type Movable = (bool, GroupId);

/// The possible replica moves.
struct PossibleMoves {
    /// The number of replicas on each node. Lists only nodes that can take replicas.
    counts: BTreeMap<NodeId, usize>,
    /// For each pair of source and target node, the group whose replica should move between them. A
    /// move is listed only if the target's zone suits the group at least as well as the source's
    /// zone.
    ways: BTreeMap<(NodeId, NodeId), Movable>,
    /// The best move that takes a voter to a zone in which its group has fewer voters. The fields
    /// are the target node's replica count, the group, the source node and the target node.
    better: Option<(usize, Movable, NodeId, NodeId)>,
}

fn possible_moves(draft: &Draft<'_>, able: &BTreeSet<GroupId>) -> PossibleMoves {
    let s = draft.s;
    let count = |node: &NodeId| draft.replicas.get(node).copied().unwrap_or(0);
    let fit = s.nodes.iter().filter(|(id, _)| s.is_fit(**id));
    let fit: Vec<(NodeId, usize, &str)> =
        fit.map(|(id, node)| (*id, count(id), node.zone.as_str())).collect();
    let counts: BTreeMap<NodeId, usize> = fit.iter().map(|(id, count, _)| (*id, *count)).collect();
    let least = counts.values().min().copied().unwrap_or(0);
    let uneven = counts.values().any(|count| *count > least + 1);
    let mut ways = BTreeMap::new();
    let mut better = None;
    for id in able {
        let group = &s.groups[id];
        let zones: Vec<&str> = group.members.voters.iter().map(|node| s.zone(*node)).collect();
        let bound = s.options_of(group).is_some();
        let crowded = !bound && zones.iter().collect::<BTreeSet<_>>().len() < zones.len();
        if !uneven && !crowded {
            continue; // usually, nothing has to move
        }
        for (from, kind) in everyone(&group.members) {
            let way = (group.leader == Some(from), *id);
            let old = s.zone(from);
            // The number of voters in a zone, excluding the one that moves.
            let others = |zone: &str| {
                zones.iter().filter(|other| **other == zone).count() - usize::from(zone == old)
            };
            for &(to, count, zone) in fit.iter().filter(|(to, ..)| !has(group, *to)) {
                if zone != old && (bound || kind == Kind::Learner || others(zone) > others(old)) {
                    continue;
                }
                if zone != old && others(zone) < others(old) {
                    let this = (count, way, from, to);
                    better = Some(better.map_or(this, |best| this.min(best)));
                } else if uneven {
                    let best = ways.entry((from, to)).or_insert(way);
                    *best = way.min(*best);
                }
            }
        }
    }
    PossibleMoves { counts, ways, better }
}

fn has(group: &Group, node: NodeId) -> bool {
    group.members.voters.contains(&node) || group.members.learners.contains(&node)
}

fn replace(draft: &mut Draft<'_>, id: GroupId, from: NodeId, to: NodeId, why: String) {
    let group = &draft.s.groups[&id];
    let mut members = group.members.clone();
    for of in [&mut members.voters, &mut members.witnesses, &mut members.learners] {
        if of.remove(&from) {
            of.insert(to);
        }
    }
    draft.change(id, group, members, why);
}

/// Returns a chain of moves that ends at a node with at least two fewer replicas (or leaderships)
/// than the node where it starts. Prefers the most loaded start node, then the shortest chain, then
/// the least loaded end node. The result is empty if no such chain exists.
pub(crate) fn chain<T>(
    counts: &BTreeMap<NodeId, usize>,
    ways: &BTreeMap<(NodeId, NodeId), T>,
) -> Vec<(NodeId, NodeId)> {
    let mut most: Vec<_> = counts.iter().collect();
    most.sort_by_key(|(node, count)| (std::cmp::Reverse(**count), **node));
    for (start, count) in most {
        let mut came: BTreeMap<NodeId, (usize, NodeId)> = [(*start, (0, *start))].into();
        let mut queue = VecDeque::from([*start]);
        let mut best: Option<(usize, usize, NodeId)> = None;
        while let Some(at) = queue.pop_front() {
            let steps = came[&at].0;
            if counts[&at] + 2 <= *count {
                best = Some(
                    best.map_or((steps, counts[&at], at), |b| b.min((steps, counts[&at], at))),
                );
            }
            for (_, to) in ways.range((at, NodeId(0))..=(at, NodeId(u32::MAX))).map(|(way, _)| way)
            {
                if counts.contains_key(to) && !came.contains_key(to) {
                    came.insert(*to, (steps + 1, at));
                    queue.push_back(*to);
                }
            }
        }
        if let Some((_, _, mut at)) = best {
            let mut chain = Vec::new();
            while at != *start {
                let before = came[&at].1;
                chain.insert(0, (before, at));
                at = before;
            }
            return chain;
        }
    }
    Vec::new()
}
