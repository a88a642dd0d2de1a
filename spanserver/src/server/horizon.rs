//! How far the disk's horizon may rise (R5, R10).
//!
//! The groups of a node share one disk, and the disk has one horizon. While some groups have
//! history, it follows the lowest of their horizons. A group's history ends when its horizon passes
//! its last write. Once no group has history, the disk's horizon rises to the highest horizon of
//! the groups, which is above every write.
//!
//! The disk's horizon is always the horizon of some group, and never comes from a clock. A group
//! that holds keys knows all pinned snapshots, and a clock does not.

use super::Server;
use crate::group::Group;
use truetime::Timestamp;

/// The horizons of a set of groups that share a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Horizons {
    /// The lowest horizon of the groups with history.
    needed_from: Option<Timestamp>,
    /// The highest horizon.
    highest: Option<Timestamp>,
    newest_write: Timestamp,
}

impl Horizons {
    /// The horizons of both sets of groups together.
    #[must_use]
    pub fn and(self, other: Horizons) -> Horizons {
        Horizons {
            needed_from: self.needed_from.into_iter().chain(other.needed_from).min(),
            highest: self.highest.max(other.highest),
            newest_write: self.newest_write.max(other.newest_write),
        }
    }

    /// The timestamp to which the disk's horizon may rise, or `None` if the set is empty.
    pub fn of_disk(self) -> Option<Timestamp> {
        self.needed_from.or(self.highest)
    }

    /// The timestamp of the newest write. The disk's horizon reaches it without further writes.
    pub fn newest_write(self) -> Timestamp {
        self.newest_write
    }

    fn of(group: &Group) -> Horizons {
        let replicated = group.manager().replicated();
        Horizons {
            needed_from: group.manager().needed_from(),
            highest: Some(replicated.horizon),
            newest_write: replicated.applied_at,
        }
    }
}

impl Server {
    /// The oldest timestamp that reads of this server's groups may need. Older versions may be
    /// collected, because no new read of them can start (R5). `None` if no group needs old
    /// versions.
    ///
    /// Groups without a known leader are ignored. Their horizon does not advance, so they would
    /// prevent the collection of old versions in all other groups. Snapshots pinned by clients are
    /// still safe: every group that holds keys knows about all of them, so one group with a leader
    /// preserves the pinned versions for all groups. If a group needs older versions later, the
    /// engine reports that they are gone.
    pub fn horizon(&self) -> Option<Timestamp> {
        self.horizons().needed_from
    }

    /// The horizons of the groups that hold keys and have a known leader.
    pub fn horizons(&self) -> Horizons {
        let counts = |group: &&Group| {
            let replica = group.replica();
            !replica.is_removed() && replica.leader_hint().is_some() && group.holds_keys()
        };
        let groups = self.groups.values().filter(counts);
        groups.map(Horizons::of).fold(Horizons::default(), Horizons::and)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(horizon: u64, newest_write: u64) -> Horizons {
        let horizon = Timestamp::from_micros(horizon);
        let newest_write = Timestamp::from_micros(newest_write);
        let needed_from = (newest_write > horizon).then_some(horizon);
        Horizons { needed_from, highest: Some(horizon), newest_write }
    }

    #[test]
    fn history_on_one_shard_holds_back_the_disk_of_all() {
        let of_disk = |all: Horizons| all.of_disk().map(Timestamp::micros);
        let idle = group(30, 20).and(group(90, 80));
        assert_eq!(of_disk(idle), Some(90));
        assert_eq!(of_disk(idle.and(group(50, 95))), Some(50));
        assert_eq!(of_disk(group(60, 95).and(idle).and(group(50, 70))), Some(50));
        assert_eq!(of_disk(Horizons::default().and(idle)), Some(90));
        assert_eq!(of_disk(Horizons::default()), None);
    }
}
