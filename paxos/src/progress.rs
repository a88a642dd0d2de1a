//! The leader's view of a member: which entries it has, and which may be sent to it (P6).
//!
//! ```text
//!             accepted            gap
//!      Probe ─────────▶ Replicate ───▶ Probe        one message at a time / a window of them
//!        │ log gone        ▲
//!        ▼                 │ installed
//!     Snapshot ────────────┘                         parts of a snapshot, one at a time
//! ```

use crate::ballot::Position;
use crate::log::Log;
use crate::message::SnapshotId;
use proto::Slot;
use std::collections::VecDeque;
use truetime::{Interval, Timestamp};

/// How the leader currently sends the log to a member.
#[derive(Clone, Debug)]
pub(crate) enum Mode {
    /// The leader is searching for the position where the logs match. It sends the member only
    /// heartbeats until the member replies or `again_after` has passed.
    Probe { again_after: Timestamp },
    /// The leader sends entries without waiting for replies. All entries before `next` have been
    /// sent.
    Replicate,
    /// The member needs truncated entries, so it gets a snapshot.
    Snapshot(Sending),
}

/// A snapshot that is being sent to a member.
#[derive(Clone, Debug)]
pub(crate) struct Sending {
    pub id: SnapshotId,
    /// Index of the part that the member needs next.
    pub index: u64,
    /// The last applied slot in the snapshot, or `None` until the first part has been read.
    pub covers: Option<Slot>,
    /// The earliest time at which the leader reads and sends the part again. Until then it is
    /// waiting for the member's reply, or pausing to limit the rate.
    pub again_after: Timestamp,
}

/// The leader's view of one member.
///
/// Invariant: `accepted < next`. In [`Mode::Replicate`], `in_flight` lists, in order, the messages
/// that carry the slots between `accepted` and `next`.
#[derive(Clone, Debug)]
pub(crate) struct Progress {
    pub mode: Mode,
    /// The member's log matches the leader's up to this slot.
    pub accepted: Slot,
    /// Last slot that the member has applied.
    pub applied: Slot,
    /// The next slot to send.
    pub next: Slot,
    /// Whether the member has gone to sleep at the leader's request.
    pub asleep: bool,
    /// When the member last replied. Until its first reply, this is when the `Progress` was
    /// created.
    pub heard: Timestamp,
    /// When the leader last acted on a gap.
    pub probed_at: Timestamp,
    /// Whether the member has ever answered.
    pub answered: bool,
    /// Number of snapshots that were outdated on arrival, because the log had been truncated
    /// further.
    pub outdated_snapshots: u32,
    /// Whether the member has reported a damaged tablet, and has applied nothing since.
    pub wants_tablet: bool,
    /// The snapshot that replaces that tablet. Entries flow meanwhile.
    pub refill: Option<Sending>,
    /// The last slot and size of each unacknowledged message.
    in_flight: VecDeque<(Slot, usize)>,
    in_flight_bytes: usize,
}

impl Progress {
    /// Creates the state for a member before anything is known about its log.
    pub fn new(next: Slot, now: Timestamp) -> Progress {
        Progress {
            mode: Mode::Probe { again_after: Timestamp::MIN },
            accepted: Slot::ZERO,
            applied: Slot::ZERO,
            next,
            asleep: false,
            heard: now,
            probed_at: Timestamp::MIN,
            answered: false,
            outdated_snapshots: 0,
            wants_tablet: false,
            refill: None,
            in_flight: VecDeque::new(),
            in_flight_bytes: 0,
        }
    }

    /// Returns the last position known to be in the member's log, or `None` if the mode is not
    /// [`Mode::Replicate`].
    pub fn known(&self, log: &Log) -> Option<Position> {
        let ballot = log.ballot_at(self.accepted).filter(|_| matches!(self.mode, Mode::Replicate));
        ballot.map(|ballot| Position { ballot, slot: self.accepted })
    }

    /// Returns whether the member has answered within the last two lease periods.
    pub fn is_responsive(&self, now: Interval, lease_ms: u64) -> bool {
        self.answered && !now.after(self.heard.plus_micros(2 * lease_ms * 1_000))
    }

    /// Records that the member has answered.
    pub fn hear(&mut self, now: Interval) {
        self.heard = now.latest();
        self.answered = true;
    }

    /// Returns whether the window of slots and bytes has room for more entries.
    pub fn has_room(&self, slots_max: u64, bytes_max: usize) -> bool {
        let slots = self.next.0 - self.accepted.0.min(self.next.0);
        matches!(self.mode, Mode::Replicate)
            && (self.in_flight.is_empty()
                || (slots < slots_max && self.in_flight_bytes < bytes_max))
    }

    /// Records that the entries up to `last` were sent.
    pub fn sent(&mut self, last: Slot, bytes: usize) {
        self.next = last.next();
        self.in_flight.push_back((last, bytes));
        self.in_flight_bytes += bytes;
    }

    /// Records that the member's log matches the leader's up to `upto`.
    pub fn accepted(&mut self, upto: Slot) {
        self.accepted = self.accepted.max(upto);
        self.next = self.next.max(self.accepted.next());
        while self.in_flight.front().is_some_and(|(last, _)| *last <= upto) {
            if let Some((_, bytes)) = self.in_flight.pop_front() {
                self.in_flight_bytes -= bytes;
            }
        }
    }

    /// Starts searching for the position where the logs match.
    pub fn probe(&mut self, next: Slot) {
        self.mode = Mode::Probe { again_after: Timestamp::MIN };
        self.next = next;
        // The member may have lost entries to disk damage, so do not trust its earlier
        // acknowledgements for `next` or any later slot.
        self.accepted = self.accepted.min(next.prev());
        self.in_flight.clear();
        self.in_flight_bytes = 0;
    }

    /// Starts sending the entries that follow the accepted ones.
    pub fn replicate(&mut self) {
        self.mode = Mode::Replicate;
        self.next = self.accepted.next();
        self.in_flight.clear();
        self.in_flight_bytes = 0;
    }

    /// Returns the snapshot being sent to the member, if any.
    pub fn sending(&mut self) -> Option<&mut Sending> {
        match &mut self.mode {
            Mode::Snapshot(sending) => Some(sending),
            _ => self.refill.as_mut(),
        }
    }

    /// Records how far the member has applied the log. Returns a refill that it needs no longer.
    pub fn applied(&mut self, upto: Slot) -> Option<SnapshotId> {
        self.wants_tablet &= upto <= self.applied;
        self.applied = upto.max(self.applied);
        let done = self.refill.take_if(|refill| refill.covers.is_some_and(|slot| slot <= upto));
        done.map(|refill| refill.id)
    }
}
