//! # Placement of replicas, leaders and keys
//!
//! The root group's leader periodically calls [`plan`] with its current view ([`Situation`]), and
//! executes the returned [`Step`]s. A step is only a proposal, which the groups accept or reject
//! (S4). Each plan depends only on the current state, so a leader change loses nothing, and a
//! failed step is simply planned again.
//!
//! ```text
//!   nodes: zone, state, alive ───┐          ┌─ Members { g3: n1 n2 n4 }     learner, joint change (P9)
//!   groups: members, leader ─────┤          ├─ Lead    { g7: n2 }           transfer (P10)
//!   fragments: keys, bytes, load ┼──► plan ─┼─ Move    { [k, m): g1 → g3 }  copy, catch up, hand over (S3)
//!   placement options ───────────┤          ├─ Found   { g9: n1 n2 n3 }     an empty group
//!   under way ───────────────────┘          └─ Retire  { n5 }               it is empty
//! ```
//!
//! Each of the following questions has its own file. `plan` answers the questions in this order:
//!
//! - `replicas`: which nodes hold a group's replicas? They must match the group's placement
//!   options. A group without options gets the default number of voters, in different zones. A node
//!   that was removed, is being emptied, or has been silent for longer than a grace period is
//!   replaced in one membership change. If there is no replacement, the node usually keeps its
//!   replica. A change begins only if a majority of the voters are alive.
//! - `spread`: do all nodes have the same number of replicas, give or take one?
//! - `leaders`: which node is a group's leader? The first goal is to use the group's preferred
//!   zone. Next, all nodes should lead the same number of groups, and finally they should have
//!   equal load.
//! - `ranges`: which group holds which keys? A fragment that is too large or too busy is split,
//!   small and idle neighbours are merged, and a fragment that grows at one end is split ahead of
//!   its `tail`.
//!
//! Each step improves one of these answers without harming an earlier one. The thresholds for
//! opposing steps, such as split and merge, are far apart. The plans therefore converge to a stable
//! result.
//!
//! [`why`] explains a group's state to the user. It computes the same plan and returns the reasons
//! recorded along the way.
//!
//! ## Deliberately absent
//! The crate uses no clocks or sockets, and keeps no state between plans. Instead, the input says
//! how long a node has been silent and how old a fragment is.

#![deny(clippy::disallowed_types, clippy::disallowed_methods)]

mod situation;
mod step;

mod replicas;
mod spread;

mod leaders;
mod usage;

mod cut;
mod ranges;
mod tail;

mod draft;
mod why;

pub use situation::root_voters;
pub use situation::{Fragment, Group, Limits, Node, Sample, Situation};
pub use step::{Action, Cause, Step};
pub use tail::expected;
pub use why::why;

use draft::Draft;
use proto::universe::NodeState;
use std::collections::BTreeSet;
use usage::Usage;

/// Returns the next steps. The list is empty if no step is necessary or possible, or if placement
/// is paused.
pub fn plan(situation: &Situation) -> Vec<Step> {
    if situation.paused { Vec::new() } else { draw(situation).steps }
}

/// Computes the plan, even if placement is paused. The result includes notes on the steps that are
/// impossible.
fn draw(situation: &Situation) -> Draft<'_> {
    let mut draft = Draft::new(situation, situation.root_voters);
    let fragments = ranges::join(&situation.fragments);
    let fine = replicas::heal(&mut draft);
    spread::replicas(&mut draft, &fine);
    let mut usage = Usage::new(situation, fine, &fragments);
    let before = draft.steps.len();
    leaders::lead(&mut draft, &usage, &leaders::default_zones(situation, &situation.leader_zones));
    let leaders_rest = draft.steps.len() == before;
    ranges::arrange(&mut draft, &mut usage, fragments, leaders_rest);
    retire(&mut draft);
    draft
}

/// Plans to retire the decommissioned nodes that have no replicas left.
fn retire(draft: &mut Draft<'_>) {
    let s = draft.s;
    let desired =
        s.groups.values().flat_map(|group| [Some(&group.members), group.changing.as_ref()]);
    let desired =
        desired.flatten().flat_map(|members| members.voters.iter().chain(&members.learners));
    let used: BTreeSet<_> = desired.copied().collect();
    for (id, node) in &s.nodes {
        if node.state == NodeState::Decommissioning && !used.contains(id) {
            draft.step(Action::Retire { node: *id }, format!("{id} has no replicas left"));
        }
    }
}

#[cfg(test)]
mod tests;
