//! Detects nodes that hand back the leaderships that placement has assigned to them.
//!
//! A leader with a slow disk hands over leadership on its own (P10). Placement does not know about
//! disks, so it would return the leadership to the same node every two seconds. Therefore a node
//! that repeatedly hands leaderships back gets no new ones for a minute.

use proto::{GroupId, NodeId};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// If placement assigns a group's leadership to the same node twice within this time, the node
/// counts as having handed that leadership back.
const RETURNED_WITHIN: Duration = Duration::from_secs(30);
/// If a node hands back more than this many leaderships in a row, it gets no new ones for a while.
/// A few are tolerated because they can have harmless causes, such as a log that had not caught up
/// in time.
const RETURNED_MAX: u32 = 2;
/// How long a node receives no new leaderships after it has repeatedly handed them back.
const PAUSE: Duration = Duration::from_secs(60);

/// Counts leaderships that were handed back; see the [module documentation](self).
#[derive(Default)]
pub(crate) struct LeaderBackoff {
    /// For each group, the node that most recently received the leadership, and when.
    last: BTreeMap<GroupId, (NodeId, Instant)>,
    /// For each node, how many leaderships it has handed back in a row, and when it last did so.
    returned: BTreeMap<NodeId, (u32, Instant)>,
}

impl LeaderBackoff {
    /// Returns whether node `to` may become the leader of `group` now. If `true`, the caller must
    /// transfer the leadership, because this call has recorded the node as the group's new leader.
    pub fn allows(&mut self, group: GroupId, to: NodeId, now: Instant) -> bool {
        self.returned.retain(|_, (times, at)| {
            now < *at + if *times > RETURNED_MAX { PAUSE } else { RETURNED_WITHIN }
        });
        if self.returned.get(&to).is_some_and(|(times, _)| *times > RETURNED_MAX) {
            return false;
        }
        let before = self.last.insert(group, (to, now));
        if before.is_some_and(|(node, at)| node == to && now < at + RETURNED_WITHIN) {
            let (times, at) = self.returned.entry(to).or_insert((0, now));
            (*times, *at) = (*times + 1, now);
            return *times <= RETURNED_MAX;
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const N1: NodeId = NodeId(1);

    #[test]
    fn a_node_that_returns_leaderships_gets_none_for_a_minute() {
        let mut backoff = LeaderBackoff::default();
        let start = Instant::now();
        let at = |s: u64| start + Duration::from_secs(s);
        let answers: Vec<bool> =
            (0..6).map(|n| backoff.allows(GroupId(1), N1, at(2 * n))).collect();
        assert_eq!(answers, [true, true, true, false, false, false]);
        assert!(!backoff.allows(GroupId(2), N1, at(60)), "nor another group");
        assert!(backoff.allows(GroupId(1), NodeId(2), at(60)), "another node can have it");
        assert!(backoff.allows(GroupId(1), N1, at(70)));
    }

    #[test]
    fn a_node_may_get_many_leaderships() {
        let mut backoff = LeaderBackoff::default();
        let now = Instant::now();
        assert!((1..100).all(|id| backoff.allows(GroupId(id), N1, now)));
    }
}
