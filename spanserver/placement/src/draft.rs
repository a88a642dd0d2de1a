//! A plan under construction, holding the steps so far and the reasons why other steps are
//! impossible. `plan` returns the steps, and `why` shows the user both the steps and the reasons.

use crate::situation::{Group, Situation};
use crate::step::{Action, Step};
use proto::request::Members;
use proto::{GroupId, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// An unfinished plan; see the [module](self).
pub(crate) struct Draft<'a> {
    pub s: &'a Situation,
    pub steps: Vec<Step>,
    /// For each group, the reasons why it cannot be improved now.
    pub notes: BTreeMap<GroupId, Vec<String>>,
    /// The number of replicas on each node once all running and planned changes are complete.
    pub replicas: BTreeMap<NodeId, usize>,
    /// Groups whose members or leader are already changing, or change in this plan. No further
    /// leadership transfer is planned for these groups.
    pub busy: BTreeSet<GroupId>,
    /// The number of membership changes that are running or planned.
    pub changes: usize,
    /// Number of nodes that can take replicas.
    pub fit: usize,
    root_voters: u32,
}

impl<'a> Draft<'a> {
    pub fn new(s: &'a Situation, root_voters: u32) -> Draft<'a> {
        let mut draft = Draft {
            s,
            steps: Vec::new(),
            notes: BTreeMap::new(),
            replicas: BTreeMap::new(),
            busy: BTreeSet::new(),
            changes: 0,
            root_voters,
            fit: s.nodes.keys().filter(|node| s.is_fit(**node)).count(),
        };
        for (id, group) in &s.groups {
            let under_way = s.under_way(group);
            draft.count(under_way.unwrap_or(&group.members), true);
            if let Some(desired) = under_way {
                draft.busy.insert(*id);
                draft.changes += usize::from(*desired != group.members);
            }
        }
        draft
    }

    /// The number of voters that a group without placement options should have.
    pub fn default_voters(&self, group: GroupId) -> u32 {
        self.s.replicas.max(if group == GroupId::ROOT { self.root_voters } else { 1 }).max(1)
    }

    pub fn note(&mut self, group: GroupId, message: impl Into<String>) {
        self.notes.entry(group).or_default().push(message.into());
    }

    pub fn step(&mut self, action: Action, reason: String) {
        self.steps.push(Step { action, reason });
    }

    /// Plans new members for a group.
    pub fn change(&mut self, id: GroupId, group: &Group, members: Members, reason: String) {
        self.count(&group.members, false);
        self.count(&members, true);
        self.busy.insert(id);
        self.changes += 1;
        self.step(Action::Members { group: id, members }, reason);
    }

    fn count(&mut self, members: &Members, comes: bool) {
        for node in members.voters.iter().chain(&members.learners) {
            let count = self.replicas.entry(*node).or_default();
            *count = if comes { *count + 1 } else { count.saturating_sub(1) };
        }
    }
}
