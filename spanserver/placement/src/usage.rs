//! Projects each group's size and load after all planned moves, and finds a group with room for a
//! range.

use crate::replicas::odd;
use crate::situation::{Fragment, Situation};
use proto::{GroupId, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// The size and load of a group.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Use {
    pub bytes: u64,
    /// The requests per second that a group receives.
    pub rate: u64,
    pub fragments: usize,
}

/// The size and load of all groups; see the [module](self).
pub(crate) struct Usage<'a> {
    s: &'a Situation,
    /// Groups that need no membership change.
    fine: BTreeSet<GroupId>,
    groups: BTreeMap<GroupId, Use>,
    /// The total requests per second of the groups that each node leads.
    nodes: BTreeMap<NodeId, u64>,
}

/// The result of searching for a group to take a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Home {
    /// An existing group has room for the range.
    Group(GroupId),
    /// No group has room. A new group must be created.
    New,
    /// A new group exists, but cannot take the range yet.
    Later,
    /// No group has room, and the maximum number of groups has been reached.
    Nowhere,
}

impl<'a> Usage<'a> {
    pub fn new(s: &'a Situation, fine: BTreeSet<GroupId>, fragments: &[Fragment]) -> Usage<'a> {
        let mut usage = Usage { s, fine, groups: BTreeMap::new(), nodes: BTreeMap::new() };
        for Fragment { group, bytes, rate, .. } in fragments {
            usage.add(*group, *bytes, *rate);
        }
        usage
    }

    pub fn of(&self, group: GroupId) -> Use {
        self.groups.get(&group).copied().unwrap_or_default()
    }

    /// Returns the total requests per second of the groups that a node leads.
    pub fn at(&self, node: NodeId) -> u64 {
        self.nodes.get(&node).copied().unwrap_or(0)
    }

    pub fn add(&mut self, group: GroupId, bytes: u64, rate: u64) {
        let of = self.groups.entry(group).or_default();
        of.bytes += bytes;
        of.rate += rate;
        of.fragments += 1;
        if let Some(leader) = self.s.groups.get(&group).and_then(|group| group.leader) {
            let sum = self.nodes.entry(leader).or_default();
            *sum += rate;
        }
    }

    /// Subtracts `bytes` and `rate` from a group's size and load.
    pub fn take(&mut self, group: GroupId, bytes: u64, rate: u64) {
        let of = self.groups.entry(group).or_default();
        of.bytes = of.bytes.saturating_sub(bytes);
        of.rate = of.rate.saturating_sub(rate);
        if let Some(leader) = self.s.groups.get(&group).and_then(|group| group.leader) {
            let sum = self.nodes.entry(leader).or_default();
            *sum = sum.saturating_sub(rate);
        }
    }

    /// Returns whether a group has room for an additional `bytes` of data and `rate` of load. An
    /// empty group always has room.
    pub fn has_room(&self, group: GroupId, bytes: u64, rate: u64) -> bool {
        let of = self.of(group);
        let limits = &self.s.limits;
        of.fragments == 0
            || (of.bytes + bytes <= limits.group_bytes
                && (rate == 0 || of.rate + rate <= limits.split_rate))
    }

    /// Returns whether group `to` has enough voters to take keys from group `from`. It must have
    /// either as many voters as `from` or its full intended number. A new group starts with only
    /// one voter.
    pub fn is_grown(&self, to: GroupId, from: GroupId) -> bool {
        let group = |id| self.s.groups.get(&id);
        let voters = |id| group(id).map_or(0, |group| group.members.voters.len());
        let desired = if group(to).is_none_or(|group| group.options.is_none()) {
            voters(from).min(odd(self.s.replicas.max(1) as usize))
        } else if self.fine.contains(&to) {
            0
        } else {
            voters(from)
        };
        voters(to) >= desired
    }

    /// Returns the groups that could hold a range with these placement options. `from` is the
    /// range's current group, and may be part of the result.
    pub fn able(&self, options: Option<&String>, from: GroupId) -> impl Iterator<Item = GroupId> {
        let those = self.s.groups.iter().filter(move |(id, group)| {
            let ready = group.leader.is_some() && self.is_grown(**id, from);
            **id != GroupId::ROOT && group.options.as_ref() == options && ready
        });
        those.map(|(id, _)| *id)
    }

    /// Returns the group with the least busy leader. If leaders are about equally busy, compares
    /// the loads of the groups, then their sizes.
    pub fn idlest(&self, of: impl Iterator<Item = GroupId>) -> Option<GroupId> {
        let coarse = (self.s.limits.split_rate / 4).max(1);
        of.min_by_key(|id| {
            let leader = self.s.groups.get(id).and_then(|group| group.leader);
            let busy = leader.map_or(0, |leader| self.at(leader)) / coarse;
            let of = self.of(*id);
            (busy, of.rate / coarse, of.bytes, of.fragments, *id)
        })
    }

    /// Finds a new group for a range of the given size and load that is currently in group `from`.
    pub fn home(&self, options: Option<&String>, bytes: u64, rate: u64, from: GroupId) -> Home {
        let others = self.able(options, from).filter(|id| *id != from);
        match self.idlest(others.filter(|id| self.has_room(*id, bytes, rate))) {
            Some(group) => Home::Group(group),
            None => self.new_home(options, from),
        }
    }

    /// Decides what to do if no existing group has room: create a group, wait for one that is being
    /// created, or give up.
    pub fn new_home(&self, options: Option<&String>, from: GroupId) -> Home {
        let coming = |(id, group): (&GroupId, &crate::situation::Group)| {
            let is_empty = self.of(*id).fragments == 0;
            // A group without a leader can still elect one, unless all of its voters have failed.
            let lives = group.members.voters.iter().any(|node| self.s.is_alive(*node));
            let soon = if group.leader.is_some() { !self.is_grown(*id, from) } else { lives };
            is_empty && *id != GroupId::ROOT && group.options.as_ref() == options && soon
        };
        if self.s.groups.iter().any(coming) {
            Home::Later
        } else if self.s.groups.len() >= self.s.limits.groups_max {
            Home::Nowhere
        } else {
            Home::New
        }
    }
}
