//! The steps that a plan returns.

use proto::request::Members;
use proto::{GroupId, KeyRange, NodeId};

/// A step with its reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The step.
    pub action: Action,
    /// The reason, for the user.
    pub reason: String,
}

/// What a step does. A step that fails or becomes outdated is planned again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Change a group's membership (P9).
    Members {
        /// The group.
        group: GroupId,
        /// The new members.
        members: Members,
    },
    /// Transfer a group's leadership (P10).
    Lead {
        /// The group.
        group: GroupId,
        /// The new leader.
        to: NodeId,
    },
    /// Create a new group without keys. Later plans move ranges to it.
    Found {
        /// The new group's id. Later plans use the same id until the group is known.
        group: GroupId,
        /// The group's intended members. It starts with one of the voters, and later plans add the
        /// rest.
        members: Members,
        /// The name of the group's placement options.
        options: Option<String>,
    },
    /// Move keys from one group to another (S3).
    Move {
        /// The keys to move, which are a fragment or part of one.
        range: KeyRange,
        /// The old group.
        from: GroupId,
        /// The new group.
        to: GroupId,
        /// The reason for the move.
        cause: Cause,
    },
    /// Mark a node without replicas as removed.
    Retire {
        /// The node.
        node: NodeId,
    },
}

/// The reason for moving a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// The range requires placement options that differ from its group's.
    Options,
    /// A fragment is too large or too busy, so it is split and its upper part moves.
    Split,
    /// A split ahead of appended rows. The range is still empty, so the move is cheap.
    Ahead,
    /// The group's leader is overloaded.
    Balance,
    /// The range and its neighbour are both small and idle, so the range is merged into the
    /// neighbour's group.
    Merge,
}

impl Step {
    /// Returns the group that the step affects. For a move, this is the source group.
    pub fn group(&self) -> Option<GroupId> {
        match &self.action {
            Action::Members { group, .. }
            | Action::Lead { group, .. }
            | Action::Found { group, .. }
            | Action::Move { from: group, .. } => Some(*group),
            Action::Retire { .. } => None,
        }
    }
}
