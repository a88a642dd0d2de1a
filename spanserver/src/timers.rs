//! Group timers, ordered by time so that a server with many idle groups need not check each group
//! on every step.

use proto::GroupId;
use std::collections::{BTreeMap, BTreeSet};
use truetime::{Interval, Timestamp};

/// Timers indexed by group and by time.
///
/// Invariant: `order` contains exactly the same pairs as `at`.
#[derive(Debug, Default)]
pub(crate) struct Wakes {
    at: BTreeMap<GroupId, Timestamp>,
    order: BTreeSet<(Timestamp, GroupId)>,
}

impl Wakes {
    /// Sets a group's timer, replacing the previous one.
    pub fn set(&mut self, id: GroupId, at: Timestamp) {
        if let Some(before) = self.at.insert(id, at) {
            if before == at {
                return;
            }
            self.order.remove(&(before, id));
        }
        self.order.insert((at, id));
    }

    /// The groups with expired timers, ordered by id.
    pub fn due(&self, now: Interval) -> Vec<GroupId> {
        let due = self.order.iter().take_while(|(at, _)| now.after(*at));
        let mut due: Vec<GroupId> = due.map(|(_, id)| *id).collect();
        due.sort_unstable();
        due
    }

    /// The time after which the next timer expires.
    pub fn first(&self) -> Timestamp {
        self.order.first().map_or(Timestamp::MAX, |(at, _)| *at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_wish_of_each_counts() {
        let at = Timestamp::from_micros;
        let mut wakes = Wakes::default();
        assert_eq!(wakes.first(), Timestamp::MAX);
        for (id, us) in [(3, 50), (1, 70), (2, 60), (3, 90)] {
            wakes.set(GroupId(id), at(us));
        }
        assert_eq!(wakes.first(), at(60));
        let now = |us| Interval::new(at(us), at(us));
        assert_eq!(wakes.due(now(60)), [], "only once the time has certainly passed");
        assert_eq!(wakes.due(now(80)), [GroupId(1), GroupId(2)]);
        assert_eq!(wakes.due(now(99)), [GroupId(1), GroupId(2), GroupId(3)]);
    }
}
