//! Members whose disks lack room (M2).
//!
//! | a member's free space | the member | its leader |
//! |---|---|---|
//! | below its reserve | refuses snapshots, and deletes their parts; as a leader, it hands over | sends it none |
//! | nearly used up | also refuses entries, but votes | keeps no log for it |
//!
//! A member that refuses entries answers each heartbeat with what it holds, and reports no gap. So
//! its leader sends it one window of entries, and then only heartbeats. Once the member has room, it
//! reports the gap, and catches up as after any absence (P6).
//!
//! If the others are no quorum, a member that has all chosen entries goes on accepting. Otherwise
//! nothing could ever free its disk. The caller then proposes only what makes room.

use crate::plants;
use crate::progress::Progress;
use crate::replica::{Replica, Role};
use proto::plant::has_fault;
use proto::{NodeId, Slot};
use std::collections::BTreeSet;
use truetime::Interval;

/// The nodes that lack room, as far as a server knows. They may include itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Shortages {
    /// Those below their reserve.
    pub cramped: BTreeSet<NodeId>,
    /// Those whose reserve is nearly used up.
    pub exhausted: BTreeSet<NodeId>,
}

impl Replica {
    /// Tells the replica which nodes lack room.
    pub fn set_shortages(&mut self, shortages: Shortages) {
        self.shortages = shortages;
    }

    /// Whether a node has no room for entries, and the other voters can choose them without it.
    pub fn is_spared(&self, node: NodeId) -> bool {
        let exhausted = &self.shortages.exhausted;
        exhausted.contains(&node)
            && self.acceptor.log.configuration().is_quorum(|other| !exhausted.contains(&other))
    }

    /// Whether a node is below its reserve, while a quorum of other voters is not. It should not lead.
    pub(crate) fn is_cramped_alone(&self, node: NodeId) -> bool {
        let cramped = &self.shortages.cramped;
        cramped.contains(&node)
            && self.acceptor.log.configuration().is_quorum(|other| !cramped.contains(&other))
    }

    /// At a leader that is below its reserve: a member with room that could take over now.
    pub fn successor_with_room(&self, now: Interval) -> Option<NodeId> {
        let Role::Leader(leading) = &self.role else { return None };
        let configuration = self.configuration().1;
        let is_fit = |(node, peer): &(&NodeId, &Progress)| {
            configuration.voters.contains(node)
                && !(configuration.is_witness(**node) || peer.wants_tablet)
                && !self.shortages.cramped.contains(node)
                && peer.accepted >= self.chosen
                && !self.is_silent(now, peer)
        };
        let is_due = self.is_cramped_alone(self.config.node);
        is_due.then(|| leading.peers.iter().find(is_fit).map(|(node, _)| *node))?
    }

    /// Whether the members with room for entries are no quorum.
    pub fn lacks_room(&self) -> bool {
        let exhausted = &self.shortages.exhausted;
        !exhausted.is_empty()
            && !self.configuration().1.is_quorum(|node| !exhausted.contains(&node))
    }

    /// At a leader: whether no entry can be chosen, because some members are silent and others have
    /// no room to follow.
    pub fn is_blocked(&self, now: Interval) -> bool {
        let (cramped, configuration) = (&self.shortages.cramped, self.configuration().1);
        let Role::Leader(leading) = &self.role else { return false };
        if !cramped.iter().any(|node| configuration.is_voter(*node)) {
            return false;
        }
        // Members that sleep are silent too, but no group sleeps while one of them is behind.
        let last = self.acceptor.log.last_slot();
        let is_awake = leading.peers.values().any(|peer| peer.accepted < last);
        !configuration.is_quorum(|node| {
            leading.peers.get(&node).is_none_or(|peer| {
                let is_behind = cramped.contains(&node) && peer.accepted < self.chosen;
                !(is_behind || self.is_spared(node) || is_awake && self.is_silent(now, peer))
            })
        })
    }

    fn is_silent(&self, now: Interval, peer: &Progress) -> bool {
        now.after(peer.heard.plus_micros(2 * self.config.lease_ms * 1_000))
    }

    /// Whether this member refuses the entries of a leader that has chosen up to a slot.
    pub(crate) fn refuses_entries(&self, chosen: Slot) -> bool {
        let me = self.config.node;
        self.shortages.exhausted.contains(&me)
            && (self.is_spared(me) || chosen > self.acceptor.log.last_slot())
            && !has_fault(plants::ENTRIES_IGNORE_ROOM)
    }
}

impl Shortages {
    /// Whether a node refuses a snapshot with rows.
    pub(crate) fn refuses_snapshot(&self, node: NodeId) -> bool {
        self.cramped.contains(&node) && !has_fault(plants::SNAPSHOT_IGNORES_ROOM)
    }
}
