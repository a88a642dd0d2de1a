//! What a server is told about the free space of its own disk, and of the others (Y19, Z22).

use proto::NodeId;
use std::collections::BTreeMap;

/// The nodes whose disks are below their reserve, each with whether it answers.
pub type Full = BTreeMap<NodeId, bool>;

/// The state of the disks.
#[derive(Clone, Debug, Default)]
pub struct Disks {
    /// It may include this node.
    pub full: Full,
    /// The space of this node.
    pub own: Space,
    /// Whether this node's disk delays writes (Z2).
    pub is_busy: bool,
}

/// The free space of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    /// The size of the unwritten portions.
    pub owed: u64,
    /// The free bytes, less those that they are about to take.
    pub room: u64,
    /// Whether the free bytes are fewer than the reserve and the portions need.
    pub is_full: bool,
    /// Whether the unwritten portions must wait, because they could fill the disk.
    pub is_starved: bool,
}

impl Space {
    /// Judges a disk.
    pub fn of(free: u64, owed: u64, reserve: u64) -> Space {
        let is_starved = free < owed.max(reserve / 4);
        Space {
            owed,
            room: if is_starved { free } else { free - owed },
            is_full: free < reserve.saturating_add(owed),
            is_starved,
        }
    }
}

impl Default for Space {
    fn default() -> Space {
        Space::of(u64::MAX, 0, 0)
    }
}
