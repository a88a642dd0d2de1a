//! Replaces a member's damaged tablet, while the member keeps accepting entries (Y4, Y5).
//!
//! ```text
//!   leader                                  member: applies nothing, and does not sleep
//!     │ Accept ───────────────────────────▶ │
//!     │ ◀── Accepted, ChunkTaken(number 0)  │ "I need a snapshot"
//!     │ Chunk … ──────────────────────────▶ │ installs it, and keeps its log
//!     │ ◀── Accepted(applied)               │
//! ```
//! Leaders number their snapshots from 1, so they can tell the request from an acknowledgement.

use crate::message::{Message, Output, Payload, SnapshotId};
use crate::replica::{Replica, Role};
use proto::{Ballot, NodeId};
use truetime::Interval;

/// The number of the snapshot with which a member asks for a new one.
pub(crate) const ANY_SNAPSHOT: u64 = 0;

impl Replica {
    /// Reports that the tablet is damaged. The caller must apply no entries until a snapshot has
    /// replaced it.
    pub fn lose_tablet(&mut self, now: Interval) {
        self.wants_tablet = true;
        if self.asleep().is_some() {
            self.wake(now);
        }
    }

    /// Whether the replica waits for a snapshot that replaces its damaged tablet.
    pub fn wants_tablet(&self) -> bool {
        self.wants_tablet
    }

    /// Whether the replica cannot apply or store entries, and so should not lead.
    pub(crate) fn is_stuck(&self) -> bool {
        self.stands_still || self.wants_tablet || self.is_spared(self.config.node)
    }

    pub(crate) fn ask_for_tablet(&self, leader: NodeId, ballot: Ballot, out: &mut Output) {
        if self.wants_tablet {
            let id = SnapshotId { ballot, number: ANY_SNAPSHOT };
            out.send_after.push((leader, Message::ChunkTaken { ballot, id, next: 0 }));
        }
    }

    /// Handles a member's request for a snapshot. The member repeats it until it has one.
    pub(crate) fn on_tablet_wanted(&mut self, now: Interval, from: NodeId, out: &mut Output) {
        let (applied, last) = (self.applied, self.acceptor.log.last_slot());
        let Role::Leader(leading) = &mut self.role else { return };
        let Some(peer) = leading.peers.get_mut(&from) else { return };
        peer.wants_tablet = true;
        if peer.sending().is_some() {
            return;
        }
        if peer.applied < applied {
            let refill = self.begin_snapshot(now, from, out);
            if let Role::Leader(leading) = &mut self.role
                && let Some(peer) = leading.peers.get_mut(&from)
            {
                peer.refill = refill;
            }
        } else if applied == last && self.admits() {
            // P6: a member installs only a snapshot that is newer than its tablet.
            self.append(Payload::Noop, out);
        }
    }
}
