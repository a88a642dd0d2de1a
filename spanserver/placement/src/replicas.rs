//! Chooses which nodes hold each group's replicas, according to the group's placement options, and
//! replaces failed nodes.
//!
//! A group has one *slot* ([`Place`]) for each replica that it should have. A slot specifies a
//! replica kind and, if the group has placement options, a zone. Replicas that match a slot stay,
//! and open slots go to the best-ranked node. If no node can fill a slot, the old replica stays
//! even if it has failed, because removing one of three voters would not help the other two.

use crate::draft::Draft;
use crate::situation::{Group, Situation};
use proto::request::Members;
use proto::{GroupId, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// The number of failed membership changes after which a different node is chosen as the new
/// member.
const TRIES: u32 = 3;

/// The kind of a replica; see [`Members`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Full,
    Witness,
    Learner,
}

impl Kind {
    fn votes(self) -> bool {
        self != Kind::Learner
    }
}

/// A slot for a replica.
#[derive(Clone, Copy, Debug)]
struct Place<'a> {
    kind: Kind,
    /// The zone that the replica must be in. `None` allows any zone, but prefers one in which the
    /// group has no voter yet.
    zone: Option<&'a str>,
}

/// The members that a group should have, given the available nodes.
pub(crate) struct WantedMembers {
    pub members: Members,
    /// The reasons why `members` differs from the current membership.
    pub reasons: Vec<String>,
    /// The slots that cannot be filled now.
    pub lacks: Vec<String>,
}

/// Plans the membership changes that groups need. Returns the groups that need no change. Only
/// those groups may have replicas moved to balance the nodes.
pub(crate) fn heal(draft: &mut Draft<'_>) -> BTreeSet<GroupId> {
    let s = draft.s;
    let mut fine = BTreeSet::new();
    // Groups with failed changes come last, so that they do not delay other groups.
    let mut groups: Vec<_> = s.groups.iter().collect();
    groups.sort_by_key(|(id, group)| (group.tried, **id));
    for (id, group) in groups {
        let WantedMembers { members, reasons, lacks } = aim(draft, *id, group);
        let is_same = members == group.members;
        let is_whole = lacks.is_empty();
        lacks.into_iter().for_each(|lack| draft.note(*id, lack));
        if s.under_way(group).is_some() {
            draft.note(*id, "a change is under way, so no other is begun");
        } else if group.leader.is_none() {
            draft.note(*id, "its leader is unknown, so nothing can be changed");
        } else if is_same {
            fine.extend(is_whole.then_some(*id));
        } else if !survives(s, &group.members) || !survives(s, &members) {
            draft
                .note(*id, "half or more of its voters are silent, so it cannot agree on a change");
        } else if members.voters.is_subset(&members.witnesses) {
            draft.note(*id, "no replica with a tablet would be left");
        } else if draft.changes >= s.limits.changes_max {
            draft.note(*id, format!("{} changes are under way; this one waits", draft.changes));
        } else {
            draft.change(*id, group, members, reasons.join("; "));
        }
    }
    fine
}

/// Returns whether a majority of the voters are alive.
fn survives(s: &Situation, members: &Members) -> bool {
    let alive = members.voters.iter().filter(|node| s.is_alive(**node)).count();
    2 * alive > members.voters.len()
}

/// Returns the best possible membership for the group.
pub(crate) fn aim(draft: &Draft<'_>, id: GroupId, group: &Group) -> WantedMembers {
    let mut search = Search { draft, id, group, chosen: BTreeMap::new() };
    let mut open = Vec::new();
    for place in places(draft, id, group) {
        match search.stays(&place) {
            Some(node) => _ = search.chosen.insert(node, place.kind),
            None => open.push(place),
        }
    }
    let mut gone: Vec<(NodeId, Kind)> = everyone(&group.members);
    gone.retain(|(node, _)| !search.chosen.contains_key(node));
    let mut coming = Vec::new();
    let mut vacant = Vec::new();
    for place in open {
        let before = gone.iter().position(|(node, kind)| {
            *kind == place.kind && place.zone.is_none_or(|zone| draft.s.zone(*node) == zone)
        });
        let Some(node) = search.comes(&place, before.map(|at| gone[at].0)) else {
            vacant.push(place);
            continue;
        };
        let before = before.map(|at| gone.remove(at).0);
        gone.retain(|(other, _)| *other != node); // the node was a learner and becomes a voter
        coming.push((node, place.kind, search.welcome(node, &place, before)));
        search.chosen.insert(node, place.kind);
    }
    let mut reasons = Vec::new();
    let mut lacks = Vec::new();
    for place in vacant {
        lacks.push(search.vacancy(&place));
        reasons.extend(search.keep(&place, &mut gone));
    }
    let count = search.chosen.values().filter(|kind| kind.votes()).count();
    if count > group.members.voters.len()
        && count.is_multiple_of(2)
        && let Some(last) = coming.iter().rposition(|(_, kind, _)| kind.votes())
    {
        let (node, ..) = coming.remove(last);
        search.chosen.remove(&node);
        if group.members.learners.contains(&node) {
            search.chosen.insert(node, Kind::Learner); // the node stays a learner for now
        }
        lacks
            .push(format!("{count} voters are no better than {}: waiting for one more", count - 1));
    }
    reasons.extend(coming.into_iter().map(|(_, _, why)| why));
    for (node, _) in gone {
        let why = draft.s.leaves(node).unwrap_or_else(|| "its slot is no longer needed".to_owned());
        reasons.push(format!("{node} leaves {id}: {why}"));
    }
    WantedMembers { members: members(&search.chosen), reasons, lacks }
}

/// Returns a group's slots.
fn places<'a>(draft: &Draft<'a>, id: GroupId, group: &Group) -> Vec<Place<'a>> {
    let s = draft.s;
    let Some(options) = s.options_of(group) else {
        let voters = &group.members.voters;
        let staying = voters.iter().filter(|node| s.leaves(**node).is_none()).count();
        // `least` is the smallest acceptable number of voters. If two of five voters are
        // permanently lost and cannot both be replaced, the group continues with three. A
        // three-voter group never shrinks to one.
        let least = (staying + 1 - staying % 2).max(voters.len().min(3));
        let desired = draft.default_voters(id) as usize;
        let count = odd(desired.min(draft.fit.max(1))).max(least.min(voters.len()).min(desired));
        return vec![Place { kind: Kind::Full, zone: None }; count];
    };
    let mut places = Vec::new();
    for (zone, of) in &options.zones {
        for (kind, count) in [
            (Kind::Full, of.read_write),
            (Kind::Witness, of.witnesses),
            (Kind::Learner, of.read_only),
        ] {
            // A group cannot have more replicas than there are nodes. Allow one extra slot, so that
            // the shortage is still reported.
            let count = (count as usize).min(s.nodes.len() + 1);
            places.extend(vec![Place { kind, zone: Some(zone) }; count]);
        }
    }
    places.sort_by_key(|place| place.kind);
    places
}

/// Returns the largest odd number up to `count`. An even number of voters tolerates no more
/// failures than one voter fewer would.
pub(crate) fn odd(count: usize) -> usize {
    if count.is_multiple_of(2) { count - 1 } else { count }
}

/// Returns all members with their kinds.
pub(crate) fn everyone(members: &Members) -> Vec<(NodeId, Kind)> {
    let Members { voters, witnesses, learners } = members;
    let kind = |node| if witnesses.contains(node) { Kind::Witness } else { Kind::Full };
    let voters = voters.iter().map(|node| (*node, kind(node)));
    voters.chain(learners.iter().map(|node| (*node, Kind::Learner))).collect()
}

fn members(of: &BTreeMap<NodeId, Kind>) -> Members {
    let those = |test: fn(Kind) -> bool| {
        of.iter().filter(|(_, kind)| test(**kind)).map(|(node, _)| *node).collect()
    };
    Members {
        voters: those(Kind::votes),
        witnesses: those(|kind| kind == Kind::Witness),
        learners: those(|kind| kind == Kind::Learner),
    }
}

struct Search<'a> {
    draft: &'a Draft<'a>,
    id: GroupId,
    group: &'a Group,
    chosen: BTreeMap<NodeId, Kind>,
}

impl Search<'_> {
    fn kind(&self, node: NodeId) -> Option<Kind> {
        everyone(&self.group.members).into_iter().find(|(id, _)| *id == node).map(|(_, kind)| kind)
    }

    /// Returns the number of chosen voters in a zone.
    fn in_zone(&self, zone: &str) -> usize {
        let votes = self.chosen.iter().filter(|(_, kind)| kind.votes());
        votes.filter(|(node, _)| self.draft.s.zone(**node) == zone).count()
    }

    /// Chooses which current member stays in the slot `place`. Prefers the leader, then a live
    /// node, then a node in a zone without another voter.
    fn stays(&self, place: &Place<'_>) -> Option<NodeId> {
        let s = self.draft.s;
        let there = everyone(&self.group.members).into_iter().filter(|(node, kind)| {
            let zone = place.zone.is_none_or(|zone| s.zone(*node) == zone);
            let free = !self.chosen.contains_key(node) && s.leaves(*node).is_none();
            *kind == place.kind && zone && free
        });
        let there = there.map(|(node, _)| node);
        there.min_by_key(|node| {
            let leads = self.group.leader == Some(*node);
            (!leads, !s.is_alive(*node), self.in_zone(s.zone(*node)), *node)
        })
    }

    /// Returns the node that fills an open slot. In order, it prefers the replacement named by the
    /// operator, the zone with the fewest voters, an existing learner, the node with the fewest
    /// replicas, and the lowest node number. After several failed changes, it returns the next node
    /// in an equally good zone, because the group may be unable to reach the preferred node.
    fn comes(&self, place: &Place<'_>, before: Option<NodeId>) -> Option<NodeId> {
        let s = self.draft.s;
        let able = |node: &NodeId| {
            let free = match self.kind(*node) {
                None => true,
                Some(Kind::Learner) => place.kind == Kind::Full,
                Some(_) => false, // a replica cannot change its kind; it has to leave first
            };
            let zone = place.zone.is_none_or(|zone| s.zone(*node) == zone);
            free && zone && s.is_fit(*node) && !self.chosen.contains_key(node)
        };
        let named = before.and_then(|node| s.nodes.get(&node)).and_then(|node| node.replaced_by);
        named.filter(able).or_else(|| {
            let voters = |node: &NodeId| self.in_zone(s.zone(*node));
            let mut able: Vec<NodeId> = s.nodes.keys().copied().filter(able).collect();
            able.sort_by_key(|node| {
                let learns = self.group.members.learners.contains(node);
                let load = self.draft.replicas.get(node).copied().unwrap_or(0);
                (voters(node), !learns, load, *node)
            });
            let first = *able.first()?;
            if self.group.members.learners.contains(&first) {
                return Some(first); // a learner is already connected and has some of the data
            }
            let best = voters(&first);
            let as_good = able.iter().take_while(|node| voters(node) == best).count();
            able.get((self.group.tried / TRIES) as usize % as_good).copied()
        })
    }

    /// Handles a slot that no node can fill. Usually an old replica stays in the slot. The
    /// exception is a node that is in the right zone but has the wrong kind of replica. If the
    /// group can do without that replica, it is removed, and a later change adds the node back with
    /// the right kind.
    fn keep(&mut self, place: &Place<'_>, gone: &mut Vec<(NodeId, Kind)>) -> Option<String> {
        let s = self.draft.s;
        let voters = &self.group.members.voters;
        let spare = voters.len() > 2 && voters.iter().all(|voter| s.is_alive(*voter));
        let in_the_way = |(node, kind): &(NodeId, Kind)| {
            let here = place.zone.is_none_or(|zone| s.zone(*node) == zone);
            *kind != place.kind && here && s.is_fit(*node) && (spare || !kind.votes())
        };
        if let Some(at) = gone.iter().position(in_the_way) {
            let (node, kind) = gone.remove(at);
            if kind.votes() {
                // Remove one voter at a time; the other voters keep their slots.
                self.chosen.extend(gone.extract_if(.., |(_, other)| other.votes()));
            }
            return Some(format!(
                "{node} leaves {} and will return as {}",
                self.id,
                name(place.kind)
            ));
        }
        let same = gone.iter().position(|(_, kind)| *kind == place.kind);
        let other = || gone.iter().position(|(_, kind)| kind.votes() && place.kind.votes());
        if let Some(at) = same.or_else(other) {
            self.chosen.extend([gone.remove(at)]);
        }
        None
    }

    fn welcome(&self, node: NodeId, place: &Place<'_>, before: Option<NodeId>) -> String {
        let s = self.draft.s;
        let id = self.id;
        let zone = s.zone(node);
        let alone = match self.in_zone(zone) {
            0 if place.kind.votes() => format!("; {id} has no other voter there"),
            _ => String::new(),
        };
        let Some(before) = before else {
            return format!(
                "{id} lacks {}: {node} in zone {zone} is added{alone}",
                name(place.kind)
            );
        };
        let why = s.leaves(before).unwrap_or_else(|| format!("{before} is not needed"));
        format!("{why}; {node} in zone {zone} replaces it in {id}{alone}")
    }

    fn vacancy(&self, place: &Place<'_>) -> String {
        let zone = place.zone.map_or(String::new(), |zone| format!(" in zone {zone}"));
        let left = everyone(&self.group.members).into_iter();
        let mut left = left.filter_map(|(node, _)| self.draft.s.leaves(node));
        let why = left.next().map_or(String::new(), |why| format!(" ({why})"));
        format!("no node{zone} is available as {}{why}", name(place.kind))
    }
}

fn name(kind: Kind) -> &'static str {
    match kind {
        Kind::Full => "a voter",
        Kind::Witness => "a witness",
        Kind::Learner => "a read-only replica",
    }
}
