//! The output of each group that a step has touched.

use crate::group::GroupOutput;
use proto::GroupId;
use std::collections::BTreeMap;

/// A map of groups. Most steps touch one group, and then it allocates nothing.
#[derive(Default)]
pub(super) struct Touched {
    /// Only while `several` is empty.
    only: Option<(GroupId, GroupOutput)>,
    several: BTreeMap<GroupId, GroupOutput>,
}

impl Touched {
    /// The output of a group, which now counts as touched.
    pub fn of(&mut self, id: GroupId) -> &mut GroupOutput {
        if let Some((other, output)) = self.only.take_if(|(only, _)| *only != id) {
            self.several.insert(other, output);
        }
        if self.several.is_empty() {
            return &mut self.only.get_or_insert_with(|| (id, GroupOutput::default())).1;
        }
        self.several.entry(id).or_default()
    }

    pub fn ids(&self) -> impl Iterator<Item = &GroupId> {
        self.only.iter().map(|(id, _)| id).chain(self.several.keys())
    }

    pub fn is_empty(&self) -> bool {
        self.only.is_none() && self.several.is_empty()
    }

    /// Removes the group with the lowest id.
    pub fn pop_first(&mut self) -> Option<(GroupId, GroupOutput)> {
        self.only.take().or_else(|| self.several.pop_first())
    }
}
