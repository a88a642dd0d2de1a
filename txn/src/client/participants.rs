//! The groups that take part in an attempt, apart from those that only get its buffered writes.

use super::part::Part;
use proto::command::Handover;
use proto::{Ballot, GroupId};
use std::collections::{BTreeMap, BTreeSet};

/// What the attempt has asked of each group so far.
#[derive(Default)]
pub(super) struct Participants {
    /// The groups that were asked for locks, including those that have not answered.
    asked: BTreeSet<GroupId>,
    /// The groups where locks are held, with the ballot under which they were taken (X3).
    locked: BTreeMap<GroupId, Ballot>,
    /// The number of staged portions in each group.
    portions: BTreeMap<GroupId, u32>,
    /// The range moves that take effect with the commit (S3).
    handovers: BTreeMap<GroupId, Handover>,
    /// The coordinator, if the writes depend on it (Z25).
    coordinator: Option<GroupId>,
}

impl Participants {
    /// Notes that a group may get locks. Returns the ballot of those that it has already.
    pub fn ask(&mut self, group: GroupId) -> Option<Ballot> {
        self.asked.insert(group);
        self.locked.get(&group).copied()
    }

    /// Notes that a group has granted locks. Returns the ballot of its first ones.
    pub fn note_locks(&mut self, group: GroupId, ballot: Ballot) -> Ballot {
        *self.locked.entry(group).or_insert(ballot)
    }

    /// Forgets a group that has released the locks by itself.
    pub fn forget(&mut self, group: GroupId) {
        self.asked.remove(&group);
        self.locked.remove(&group);
    }

    /// The groups that may hold locks.
    pub fn asked(&self) -> &BTreeSet<GroupId> {
        &self.asked
    }

    /// Like [`asked`](Self::asked), for a caller that releases the locks.
    pub fn take_asked(&mut self) -> BTreeSet<GroupId> {
        std::mem::take(&mut self.asked)
    }

    /// The groups that have granted locks.
    pub fn with_locks(&self) -> impl Iterator<Item = GroupId> {
        self.locked.keys().copied()
    }

    /// The ballot under which each group has granted its locks.
    pub fn ballots(&self) -> BTreeMap<GroupId, Ballot> {
        self.locked.clone()
    }

    /// Counts a staged portion, and returns the number of those before it.
    pub fn add_portion(&mut self, group: GroupId) -> u32 {
        let count = self.portions.entry(group).or_default();
        std::mem::replace(count, *count + 1)
    }

    pub fn has_portions(&self) -> bool {
        !self.portions.is_empty()
    }

    pub fn hand_over(&mut self, group: GroupId, handover: Handover) {
        self.handovers.insert(group, handover);
    }

    /// Makes `group` the coordinator, unless there is one. Returns the coordinator.
    pub fn fix_coordinator(&mut self, group: GroupId) -> GroupId {
        *self.coordinator.get_or_insert(group)
    }

    pub fn coordinator(&self) -> Option<GroupId> {
        self.coordinator
    }

    /// Adds the locks, portions and handovers to the parts of a commit.
    pub fn add_to(&mut self, parts: &mut BTreeMap<GroupId, Part>) {
        for (group, ballot) in &self.locked {
            parts.entry(*group).or_default().locked = Some(*ballot);
        }
        for (group, portions) in &self.portions {
            parts.entry(*group).or_default().portions = *portions;
        }
        for (group, handover) in std::mem::take(&mut self.handovers) {
            parts.entry(group).or_default().handover = Some(handover);
        }
        if let Some(group) = self.coordinator {
            parts.entry(group).or_default();
        }
    }
}
