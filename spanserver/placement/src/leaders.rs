//! Chooses group leaders. The goals, in priority order, are:
//!
//! 1. no group's leader is on a node that is draining, is being emptied, or is outside the group's
//!    preferred zone, if another node can lead the group;
//! 2. if possible, all nodes lead the same number of groups, give or take one;
//! 3. all nodes have about the same load. To achieve this, the busiest node gives up a busy group,
//!    in exchange for a less busy one if necessary.
//!
//! Each transfer improves one goal without harming an earlier one, so the transfers eventually
//! stop.

use crate::draft::Draft;
use crate::situation::{Group, Situation};
use crate::spread::chain;
use crate::step::Action;
use crate::usage::Usage;
use proto::{GroupId, KeyRange, NodeId};
use std::collections::BTreeMap;

/// The zone that the keys of each group ask for. A name that no node has is without effect.
pub(crate) fn default_zones<'z>(
    s: &Situation,
    leader_zones: &'z [(KeyRange, String)],
) -> BTreeMap<GroupId, &'z str> {
    let mut zones = BTreeMap::new();
    for (keys, zone) in leader_zones {
        if s.nodes.values().any(|node| node.zone == *zone) {
            for fragment in s.fragments.iter().filter(|fragment| fragment.range.overlaps(keys)) {
                zones.entry(fragment.group).or_insert(&zone[..]);
            }
        }
    }
    zones
}

/// Plans leadership transfers.
pub(crate) fn lead(draft: &mut Draft<'_>, usage: &Usage<'_>, zones: &BTreeMap<GroupId, &str>) {
    let s = draft.s;
    let mut leaderships = Leaderships { counts: BTreeMap::new(), able: BTreeMap::new() };
    for node in s.nodes.keys().filter(|node| s.is_fit(**node)) {
        leaderships.counts.insert(*node, 0);
    }
    for (id, group) in &s.groups {
        let Some(leader) = group.leader else { continue };
        if let Some(count) = leaderships.counts.get_mut(&leader) {
            *count += 1;
        }
        if !draft.busy.contains(id) {
            leaderships.able.insert(*id, (leader, able(s, group, zones.get(id).copied())));
        }
    }
    let before = draft.steps.len();
    leave(draft, &mut leaderships, usage);
    // While a transfer is under way, the number of groups that each node leads is not final.
    let moving = s.groups.values().any(|group| group.changing.as_ref() == Some(&group.members));
    if !moving && draft.steps.len() == before {
        even(draft, &mut leaderships, usage);
    }
    if !moving && draft.steps.len() == before {
        relieve(draft, &leaderships, usage);
    }
}

/// Returns the nodes that can lead a group. If any of them is in the group's preferred zone,
/// returns only the nodes in that zone.
fn able(s: &Situation, group: &Group, default: Option<&str>) -> Vec<NodeId> {
    let full = group.members.voters.difference(&group.members.witnesses).copied();
    let fit: Vec<NodeId> = full.filter(|node| s.is_fit(*node)).collect();
    let preferred =
        s.options_of(group).and_then(|options| options.leader_zone.as_deref()).or(default);
    let near = fit.iter().copied().filter(|node| Some(s.zone(*node)) == preferred);
    let near: Vec<NodeId> = near.collect();
    if near.is_empty() { fit } else { near }
}

struct Leaderships {
    /// Number of groups that each suitable node leads.
    counts: BTreeMap<NodeId, usize>,
    /// Maps each group that can change leaders to its current leader and the nodes that could lead
    /// it.
    able: BTreeMap<GroupId, (NodeId, Vec<NodeId>)>,
}

impl Leaderships {
    fn hand(&mut self, draft: &mut Draft<'_>, group: GroupId, to: NodeId, why: String) {
        let Some((from, _)) = self.able.remove(&group) else { return };
        if let Some(count) = self.counts.get_mut(&from) {
            *count -= 1;
        }
        *self.counts.entry(to).or_default() += 1;
        draft.busy.insert(group);
        draft.step(Action::Lead { group, to }, why);
    }
}

fn leave(draft: &mut Draft<'_>, leaderships: &mut Leaderships, usage: &Usage<'_>) {
    let wrong = leaderships.able.iter().filter(|(_, (leader, able))| !able.contains(leader));
    let wrong: Vec<_> = wrong.map(|(id, (leader, able))| (*id, *leader, able.clone())).collect();
    let mut room = draft.s.limits.transfers_max;
    for (id, leader, able) in wrong {
        let Some(to) = able.iter().min_by_key(|to| (leaderships.counts[*to], usage.at(**to), **to))
        else {
            draft.note(id, format!("{leader} should no longer lead it, but no other voter can"));
            continue;
        };
        if room == 0 {
            draft.note(id, "other transfers of leadership come first");
            continue;
        }
        room -= 1;
        let zone = draft.s.zone(*to);
        let why = if draft.s.is_fit(leader) {
            format!("{id} prefers a leader in zone {zone}, but {leader} is in another one")
        } else {
            format!("{leader} must not lead groups; {to} leads the fewest of the possible nodes")
        };
        leaderships.hand(draft, id, *to, why);
    }
}

fn even(draft: &mut Draft<'_>, leaderships: &mut Leaderships, usage: &Usage<'_>) {
    let mut room = draft.s.limits.transfers_max;
    loop {
        let mut ways = BTreeMap::new();
        for (id, (leader, able)) in &leaderships.able {
            for to in able.iter().filter(|to| *to != leader) {
                // For each pair of nodes, choose the group whose transfer comes closest to giving
                // both nodes the same load.
                let ideal = usage.at(*leader).saturating_sub(usage.at(*to)) / 2;
                let this = (usage.of(*id).rate.abs_diff(ideal), *id);
                let best = ways.entry((*leader, *to)).or_insert(this);
                *best = this.min(*best);
            }
        }
        let counts = leaderships.counts.clone();
        let chain = chain(&counts, &ways);
        if chain.is_empty() || chain.len() > room {
            return;
        }
        room -= chain.len();
        for (from, to) in chain {
            let many = counts[&from];
            let few = counts[&to];
            let why = format!("{from} leads {many} groups, {to} leads {few}");
            leaderships.hand(draft, ways[&(from, to)].1, to, why);
        }
    }
}

/// Transfers a busy group's leadership away from the busiest node. If that node would then lead too
/// few groups, it gets a less busy group in return.
fn relieve(draft: &mut Draft<'_>, leaderships: &Leaderships, usage: &Usage<'_>) {
    let Some(from) = leaderships.counts.keys().copied().max_by_key(|node| usage.at(*node)) else {
        return;
    };
    let busy = usage.at(from);
    // A transfer must lower the highest load by at least `margin`. Otherwise, normal load
    // fluctuations would keep triggering transfers.
    let margin = (busy / 5).max(draft.s.limits.split_rate / 10).max(1);
    if busy < margin {
        return;
    }
    let rate = |id: &GroupId| usage.of(*id).rate;
    let mut best: Option<(u64, GroupId, NodeId, Option<GroupId>)> = None;
    for (id, (_, able)) in leaderships.able.iter().filter(|(_, (leader, _))| *leader == from) {
        for to in able.iter().copied().filter(|to| *to != from) {
            let mut consider = |back: Option<GroupId>| {
                let less = rate(id).saturating_sub(back.as_ref().map_or(0, rate));
                let worst = (busy - less.min(busy)).max(usage.at(to) + less);
                let this = (worst, *id, to, back);
                if less > 0 && worst + margin <= busy && best.is_none_or(|best| this < best) {
                    best = Some(this);
                }
            };
            if leaderships.counts[&from] > leaderships.counts[&to] {
                consider(None);
            }
            let others = leaderships
                .able
                .iter()
                .filter(|(_, (leader, able))| *leader == to && able.contains(&from));
            others.for_each(|(other, _)| consider(Some(*other)));
        }
    }
    let Some((_, id, to, back)) = best else { return };
    let why =
        format!("{from} leads groups with {busy} requests per second, {to} with {}", usage.at(to));
    draft.busy.extend([id]);
    draft.step(Action::Lead { group: id, to }, why.clone());
    if let Some(back) = back {
        draft.busy.insert(back);
        draft.step(
            Action::Lead { group: back, to: from },
            format!("{why}: {to} takes {id} and gives {back} in return"),
        );
    }
}
