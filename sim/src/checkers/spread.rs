//! S3, S4: checks the placement once the faults have stopped and the placement driver has nothing
//! left to do. Every group must have all its replicas on live nodes that are not being drained.
//! Replicas and leaders must be spread roughly evenly across these nodes.

use crate::history::Violation;
use placement::Situation;
use proto::universe::NodeState;
use proto::{GroupId, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// The placement as the driver last saw it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Placed {
    /// Live nodes that are not being drained.
    pub nodes: BTreeSet<NodeId>,
    /// The voters and the leader of each group.
    pub groups: BTreeMap<GroupId, (BTreeSet<NodeId>, Option<NodeId>)>,
}

impl Placed {
    /// Extracts the placement from the driver's view of the cluster.
    pub fn of(situation: &Situation) -> Placed {
        let fit = situation.nodes.iter();
        let fit = fit.filter(|(_, node)| node.alive && node.state == NodeState::Active);
        let groups = situation.groups.iter();
        Placed {
            nodes: fit.map(|(id, _)| *id).collect(),
            groups: groups.map(|(id, g)| (*id, (g.members.voters.clone(), g.leader))).collect(),
        }
    }
}

/// Checks that every group has `replicas` voters, and that replicas and leaders are spread roughly
/// evenly across the nodes.
///
/// # Errors
/// The violation, if there is one.
pub fn check(placed: &Placed, replicas: usize) -> Result<(), Violation> {
    let broken = |label: String| Err(Violation::new("spread", "S3/S4", label));
    let none = || placed.nodes.iter().map(|node| (*node, 0usize)).collect::<BTreeMap<_, _>>();
    let mut has = none();
    let mut leads = none();
    for (group, (voters, leader)) in &placed.groups {
        if voters.len() != replicas.min(placed.nodes.len()) {
            return broken(format!("{group} has the voters {voters:?}, but needs {replicas}"));
        }
        for node in voters {
            match has.get_mut(node) {
                Some(count) => *count += 1,
                None => return broken(format!("{group} still has a voter on {node}")),
            }
        }
        match leader.and_then(|leader| leads.get_mut(&leader)) {
            Some(count) => *count += 1,
            None => return broken(format!("{group} is led by {leader:?}")),
        }
    }
    for (label, counts) in [("replicas", has), ("leaderships", leads)] {
        let most = counts.values().max();
        let least = counts.values().min();
        if most.zip(least).is_some_and(|(most, least)| most - least > 1) {
            return broken(format!("{label} are uneven: {counts:?}"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn placed(nodes: &[u32], groups: &[(&[u32], u32)]) -> Result<(), Violation> {
        let set = |of: &[u32]| of.iter().copied().map(NodeId).collect();
        let group = |(voters, leader): &(&[u32], u32)| (set(voters), Some(NodeId(*leader)));
        let groups = (0..).map(GroupId).zip(groups.iter().map(group)).collect();
        check(&Placed { nodes: set(nodes), groups }, 3)
    }

    #[test]
    fn catches_what_is_uneven_or_lost() {
        assert!(placed(&[1, 2, 3, 4], &[(&[1, 2, 3], 1), (&[2, 3, 4], 2)]).is_ok());
        let caught = |nodes, groups| placed(nodes, groups).unwrap_err().what;
        assert!(caught(&[1, 2, 3, 4], &[(&[1, 2], 1)]).contains("but needs 3"));
        assert!(caught(&[1, 2, 3], &[(&[1, 2, 4], 1)]).contains("still has a voter on n4"));
        assert!(caught(&[1, 2, 3], &[(&[1, 2, 3], 1), (&[1, 2, 3], 1)]).contains("leaderships"));
        let twice: [(&[u32], u32); 2] = [(&[1, 2, 3], 1), (&[1, 2, 3], 2)];
        assert!(caught(&[1, 2, 3, 4], &twice).contains("replicas are uneven"));
    }
}
