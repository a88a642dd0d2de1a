//! Explains a group's state to the user.

use crate::draft::Draft;
use crate::situation::{Group, Situation};
use crate::step::Step;
use crate::{draw, leaders, ranges};
use proto::{GroupId, NodeId};
use std::collections::BTreeSet;

/// Returns a few sentences about a group: its intended and actual members, anything that blocks a
/// change, and the planned steps.
pub fn why(s: &Situation, id: GroupId) -> Vec<String> {
    let Some(group) = s.groups.get(&id) else {
        let known = s.groups.len();
        return vec![format!("unknown group {id}; the number of groups is {known}")];
    };
    let draft = draw(s);
    let mut says = vec![wanted(&draft, id, group), has(s, id, group)];
    says.extend(holds(s, id));
    if s.options_of(group).is_none_or(|options| options.leader_zone.is_none())
        && let Some(zone) = leaders::default_zones(s, &s.leader_zones).get(&id)
    {
        says.push(format!("the default_leader of a database asks for a leader in zone {zone}"));
    }
    says.extend(silent(s, group));
    let mut fine = true;
    if let Some(notes) = draft.notes.get(&id) {
        let distinct: BTreeSet<&String> = notes.iter().collect();
        says.extend(distinct.into_iter().cloned());
        fine = false;
    }
    let planned: Vec<&Step> = draft.steps.iter().filter(|step| step.group() == Some(id)).collect();
    let when = if s.paused { "next step, if placement were not paused" } else { "next step" };
    says.extend(planned.iter().map(|step| format!("{when}: {}", step.reason)));
    if s.paused {
        says.push("placement is paused".into());
    } else if fine && planned.is_empty() {
        says.push("no change is needed".into());
    }
    says
}

fn wanted(draft: &Draft<'_>, id: GroupId, group: &Group) -> String {
    let (s, voters) = (draft.s, draft.default_voters(id));
    match (&group.options, s.options_of(group)) {
        (Some(name), Some(options)) => format!("{id} uses placement {name}: {options}"),
        (Some(name), None) => {
            format!("{id} should use placement {name}, which does not exist: the default applies")
        }
        _ if voters > s.replicas => {
            format!("{id} follows the widest placement: {voters} voters, in different zones")
        }
        _ => format!("{id} follows the default: {} voters, in different zones", s.replicas),
    }
}

fn has(s: &Situation, id: GroupId, group: &Group) -> String {
    let place = |node: &NodeId| {
        let kind = if group.members.witnesses.contains(node) { ", witness" } else { "" };
        format!("{node} ({}{kind})", s.zone(*node))
    };
    let list = |nodes: &BTreeSet<NodeId>| nodes.iter().map(place).collect::<Vec<_>>().join(", ");
    let mut text = format!("{id} has the voters {}", list(&group.members.voters));
    if !group.members.learners.is_empty() {
        text += &format!(" and the read-only replicas {}", list(&group.members.learners));
    }
    match group.leader {
        Some(leader) => text + &format!("; {leader} leads"),
        None => text + "; the leader is unknown",
    }
}

fn holds(s: &Situation, id: GroupId) -> Option<String> {
    let held = ranges::join(&s.fragments).into_iter().filter(|fragment| fragment.group == id);
    let mut count = 0;
    let mut bytes = 0u64;
    let mut rate = 0u64;
    for fragment in held {
        count += 1;
        bytes += fragment.bytes;
        rate += fragment.rate;
    }
    let ranges = if count == 1 { "1 range".to_owned() } else { format!("{count} ranges") };
    let text = format!("it holds {ranges} with {} MiB and {rate} requests per second", bytes >> 20);
    (!s.fragments.is_empty()).then_some(text)
}

/// Describes members that do not answer, but have not been silent for long enough to be replaced.
fn silent(s: &Situation, group: &Group) -> Vec<String> {
    let members = group.members.voters.iter().chain(&group.members.learners);
    let waits = members.filter(|node| !s.is_alive(**node) && s.leaves(**node).is_none());
    let tell = |node: &NodeId| {
        let silent = s.nodes.get(node).map_or(0, |node| node.silent.as_secs());
        let grace = s.limits.grace.as_secs();
        format!("{node} has been silent for {silent} s; after {grace} s it will be replaced")
    };
    waits.map(tell).collect()
}
