//! What a server is told about the free space of its own disk, and of the others (Y19, Z22, M2).

use paxos::Shortages;
use proto::NodeId;
use std::collections::BTreeMap;

/// The nodes whose disks are below their reserve.
pub type Full = BTreeMap<NodeId, Shortage>;

/// The state of such a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shortage {
    /// Whether it answers.
    pub answers: bool,
    /// See [`Space::is_starved`].
    pub is_starved: bool,
    /// See [`Space::is_exhausted`].
    pub is_exhausted: bool,
}

impl Shortage {
    /// The state of a node that answers, and has this space.
    pub fn of(space: Space) -> Shortage {
        Shortage { answers: true, is_starved: space.is_starved, is_exhausted: space.is_exhausted }
    }
}

/// The state of the disks.
#[derive(Clone, Debug, Default)]
pub struct Disks {
    /// It may include this node.
    pub full: Full,
    /// The space of this node.
    pub own: Space,
    /// Whether this node's disk delays writes (Z2).
    pub is_busy: bool,
    /// The size of the long requests that this server has lately admitted. They may not be written yet.
    pub(crate) admitted: u64,
}

impl Disks {
    /// Takes a look at this node's disk. They come ten times a second.
    pub fn see(&mut self, own: Space) {
        (self.own, self.admitted) = (own, self.admitted / 8 * 7);
    }

    /// The nodes that lack room (M2). This one, `me`, knows its own disk first.
    pub(crate) fn shortages(&self, me: NodeId) -> Shortages {
        let own = self.own.is_full.then(|| Shortage::of(self.own));
        let all = self
            .full
            .iter()
            .filter(|(node, _)| **node != me)
            .chain(own.iter().map(|own| (&me, own)));
        let mut shortages = Shortages::default();
        for (node, shortage) in all {
            shortages.cramped.insert(*node);
            shortages.exhausted.extend(shortage.is_exhausted.then_some(*node));
        }
        shortages
    }
}

/// The free space of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    /// The size of the unwritten portions.
    pub owed: u64,
    /// The free bytes, less those that they are about to take, and less some for flushes.
    pub room: u64,
    /// Whether the free bytes are fewer than the reserve and the portions need.
    pub is_full: bool,
    /// Whether the unwritten portions must wait, because they could fill the disk.
    pub is_starved: bool,
    /// Whether the free bytes have fallen below a quarter of the reserve, and not risen to its half (M2).
    pub is_exhausted: bool,
}

impl Space {
    /// Judges the disk anew.
    #[must_use]
    pub fn next(self, free: u64, owed: u64, reserve: u64) -> Space {
        let is_starved = free < owed.saturating_add(reserve / 4);
        Space {
            owed,
            room: if is_starved { free } else { free - owed }.saturating_sub(reserve / 8),
            is_full: free < reserve.saturating_add(owed),
            is_starved,
            is_exhausted: free < reserve / if self.is_exhausted { 2 } else { 4 },
        }
    }
}

impl Default for Space {
    fn default() -> Space {
        Space { owed: 0, room: u64::MAX, is_full: false, is_starved: false, is_exhausted: false }
    }
}
