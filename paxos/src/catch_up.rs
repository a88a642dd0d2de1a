//! Catching up lagging members, by finding the point where the logs match (P6) or by sending a
//! snapshot (P7).
//!
//! ```text
//!   leader                                    member
//!     │ Accept(prev b3#90) ──────────────────▶ │ ends with b2#70
//!     │ ◀────────────────── Gap(hint b2#70)    │
//!     │ Accept(prev b2#65, ...)  ────────────▶ │   one round trip for each ballot that differs
//!     │ ◀────────────────── Accepted           │
//! ```
//! If the leader has truncated the entries after that point, the member gets a snapshot, which is
//! the tablet as of some applied slot. The snapshot is sent in checksummed parts, one at a time and
//! no faster than the configured rate. Lost parts are resent, and an interrupted transfer resumes
//! where it left off.

use crate::message::{
    Accepted, Base, Chunk, ChunkContent, ChunkId, ChunkWanted, Gap, Message, Output, SnapshotId,
    Write,
};
use crate::plants;
use crate::progress::{Mode, Sending};
use crate::refill::ANY_SNAPSHOT;
use crate::replica::{Replica, Role};
use proto::plant::has_fault;
use proto::round_trip::window_factor;
use proto::{Ballot, NodeId};
use std::time::Duration;
use truetime::{Interval, Timestamp};

/// The approximate size of a part in bytes. One part is in flight, so it grows with the round trip.
pub const SNAPSHOT_PART_BYTES: usize = 512 << 10;
/// The maximum number of snapshots that a group's leader sends concurrently.
const SNAPSHOTS_MAX: usize = 2;
/// How many lease periods a member may stay silent before the leader stops sending it a snapshot.
const SILENT_LEASES_MAX: u64 = 40;

/// A snapshot that this replica is receiving.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Receiving {
    id: SnapshotId,
    /// Index of the part that this replica needs next.
    next: u64,
}

impl Replica {
    pub(crate) fn on_gap(&mut self, now: Interval, from: NodeId, gap: Gap, out: &mut Output) {
        let Gap { ballot, prev, hint, sent } = gap;
        let Role::Leader(leading) = &mut self.role else { return };
        if leading.ballot != ballot {
            return;
        }
        let Some(peer) = leading.peers.get_mut(&from) else { return };
        peer.hear(now);
        // A reply is stale if the member has since accepted more entries, or if a newer probe is in
        // flight. Ignore stale replies, because responding to each one would multiply the traffic.
        // Also ignore all replies while a snapshot is being sent.
        let current = match &peer.mode {
            // A late acceptance can end a probe while more gaps of the same window are under way.
            Mode::Replicate if (Timestamp::MIN.next()..peer.probed_at).contains(&sent) => false,
            Mode::Replicate => prev >= peer.accepted,
            Mode::Probe { .. } => prev == peer.next.prev(),
            Mode::Snapshot(_) => false,
        };
        if !current {
            return;
        }
        let log = &self.acceptor.log;
        let next = match log.may_agree(hint.slot.min(prev.prev()), hint.ballot) {
            Some(position) => position.slot.next(),
            None => hint.slot.next().min(log.base().slot),
        };
        peer.probe(next);
        peer.probed_at = now.earliest();
        self.send_accept(now, from, None, out);
    }

    /// Starts a snapshot for a member that needs truncated entries, if the limits allow it.
    pub(crate) fn snapshot_if_needed(&mut self, now: Interval, to: NodeId, out: &mut Output) {
        let base = self.acceptor.log.base().slot;
        let Role::Leader(leading) = &mut self.role else { return };
        let Some(peer) = leading.peers.get_mut(&to) else { return };
        let there = !now.after(peer.heard.plus_micros(2 * self.config.lease_ms * 1_000));
        if !(there && matches!(peer.mode, Mode::Probe { .. }) && peer.next <= base) {
            return;
        }
        if let Some(sending) = peer.refill.take().or_else(|| self.begin_snapshot(now, to, out))
            && let Role::Leader(leading) = &mut self.role
            && let Some(peer) = leading.peers.get_mut(&to)
        {
            peer.mode = Mode::Snapshot(sending);
        }
    }

    /// Asks the server for the first part of a new snapshot, unless this leader cannot send one now.
    pub(crate) fn begin_snapshot(
        &mut self,
        now: Interval,
        to: NodeId,
        out: &mut Output,
    ) -> Option<Sending> {
        let witness = self.acceptor.log.configuration().is_witness(to);
        // A witness has no tablet, so it can only send a snapshot to another witness, which needs
        // no content. The receiver learns whether it is a witness from the last applied
        // configuration, which is part of the snapshot. So wait until the applied and the current
        // configuration agree on the receiver's role. Otherwise a witness would serve reads from
        // its empty tablet.
        let told =
            self.acceptor.log.in_force_at(self.applied).configuration.is_witness(to) == witness;
        let has_rows = !(self.is_witness() || self.wants_tablet);
        let can = told && (witness || has_rows && !self.shortages.refuses_snapshot(to));
        let again_after = self.again_after(now, None);
        let Role::Leader(leading) = &mut self.role else { return None };
        let under_way = leading.peers.values_mut().filter_map(|peer| peer.sending()).count();
        if under_way >= SNAPSHOTS_MAX || !can {
            return None;
        }
        leading.snapshots += 1;
        let id = SnapshotId { ballot: leading.ballot, number: leading.snapshots };
        out.read.push(ChunkWanted { id, index: 0, empty: witness });
        Some(Sending { id, index: 0, covers: None, again_after })
    }

    /// When a part counts as lost. Parts grow with the distance, and a slow link needs longer for a
    /// larger one. The size is `None` until the part is read.
    fn again_after(&self, now: Interval, bytes: Option<usize>) -> Timestamp {
        let most = window_factor(Duration::from_micros(self.round_trip_us)) as usize;
        let factor = bytes.map_or(most, |bytes| bytes.div_ceil(SNAPSHOT_PART_BYTES).clamp(1, most));
        now.latest().plus_micros(self.config.lease_ms * 1_000 * factor as u64)
    }

    /// Sends the part of a snapshot that the server has read.
    pub fn chunk_read(
        &mut self,
        now: Interval,
        id: impl Into<ChunkId>,
        base: Base,
        content: impl Into<ChunkContent>,
        out: &mut Output,
    ) {
        let ChunkId { snapshot: id, index } = id.into();
        let ChunkContent { data, last } = content.into();
        let again_after = self.again_after(now, Some(data.len()));
        let Role::Leader(leading) = &mut self.role else { return out.forget.push(id) };
        let ballot = leading.ballot;
        let found = leading.peers.iter_mut().find_map(|(node, peer)| {
            let sending = peer.sending().filter(|sending| sending.id == id)?;
            Some((*node, sending))
        });
        let Some((to, sending)) = found else { return out.forget.push(id) };
        if sending.index != index {
            return;
        }
        sending.covers = Some(base.position.slot);
        sending.again_after = again_after;
        let checksum = crc32fast::hash(&data);
        let chunk = Chunk { id, index, base, data, checksum, last };
        out.send.push((to, Message::Chunk { ballot, chunk }));
    }

    pub(crate) fn on_chunk_taken(
        &mut self,
        now: Interval,
        from: NodeId,
        ballot: Ballot,
        id: SnapshotId,
        next: u64,
        out: &mut Output,
    ) {
        let pace_us = self.config.limits.chunk_us;
        let Role::Leader(leading) = &mut self.role else { return };
        let Some(peer) = leading.peers.get_mut(&from).filter(|_| leading.ballot == ballot) else {
            return;
        };
        peer.hear(now);
        if id.number == ANY_SNAPSHOT {
            return self.on_tablet_wanted(now, from, out);
        }
        let Some(sending) = peer.sending().filter(|sending| sending.id == id) else { return };
        if next == sending.index {
            return; // already sent; the timer resends this part if it was lost
        }
        if next > sending.index + 1 {
            return; // a member asks for a part only after it has received the previous one
        }
        sending.index = next;
        sending.again_after = match pace_us {
            0 => Timestamp::MIN,
            _ => now.latest().plus_micros(pace_us),
        };
        self.send_chunks(now, out);
    }

    /// Asks the server to read every part that is due, whether it is new or was sent but not
    /// acknowledged. If a member has been silent for too long, its transfer restarts with a new
    /// snapshot.
    pub(crate) fn send_chunks(&mut self, now: Interval, out: &mut Output) {
        let again_after = self.again_after(now, None);
        let silence_us = SILENT_LEASES_MAX * self.config.lease_ms * 1_000;
        let configuration = self.acceptor.log.configuration();
        let Role::Leader(leading) = &mut self.role else { return };
        for (node, peer) in &mut leading.peers {
            let empty = configuration.is_witness(*node);
            let silent = now.after(peer.heard.plus_micros(silence_us));
            let next = peer.next;
            let Some(sending) = peer.sending().filter(|s| now.after(s.again_after)) else {
                continue;
            };
            if silent || !empty && self.shortages.refuses_snapshot(*node) {
                out.forget.push(sending.id);
                peer.refill = None;
                peer.probe(next);
                continue;
            }
            sending.again_after = again_after;
            out.read.push(ChunkWanted { id: sending.id, index: sending.index, empty });
        }
    }

    /// Returns when the next snapshot part is due.
    pub(crate) fn chunks_at(&self) -> Timestamp {
        let Role::Leader(leading) = &self.role else { return Timestamp::MAX };
        let due = leading.peers.values().filter_map(|peer| match &peer.mode {
            Mode::Snapshot(sending) => Some(sending.again_after),
            _ => peer.refill.as_ref().map(|refill| refill.again_after),
        });
        due.min().unwrap_or(Timestamp::MAX)
    }

    pub(crate) fn on_chunk(
        &mut self,
        now: Interval,
        from: NodeId,
        ballot: Ballot,
        chunk: Chunk,
        out: &mut Output,
    ) {
        if !self.follow_ballot(now, from, ballot, out) {
            return;
        }
        let Chunk { id, index, base, data, checksum, last } = chunk;
        // P6: an older snapshot never replaces newer state.
        let old = base.position.slot <= self.applied && !has_fault(plants::OLD_SNAPSHOT_WINS);
        if old {
            return self.report_log(from, ballot, out);
        }
        if !data.is_empty() && self.shortages.refuses_snapshot(self.config.node) {
            return self.drop_parts(out);
        }
        if index == 0 && self.receiving.is_none_or(|receiving| receiving.id != id) {
            self.receiving = Some(Receiving { id, next: 0 });
        }
        let receiving = match &mut self.receiving {
            Some(receiving) if receiving.id == id => receiving,
            _ => {
                out.send_after.push((from, Message::ChunkTaken { ballot, id, next: 0 }));
                return;
            }
        };
        if index != receiving.next || checksum != crc32fast::hash(&data) {
            let next = receiving.next;
            out.send_after.push((from, Message::ChunkTaken { ballot, id, next }));
            return;
        }
        receiving.next += 1;
        let next = receiving.next;
        let receive = if index == 0 { Write::StageFirst(data) } else { Write::StageMore(data) };
        out.writes.push(receive);
        if !last {
            out.send_after.push((from, Message::ChunkTaken { ballot, id, next }));
            return;
        }
        self.receiving = None;
        self.install(base, out);
        self.report_log(from, ballot, out);
    }

    /// Deletes the parts of a snapshot for which the disk has no room (M2).
    pub(crate) fn drop_parts(&mut self, out: &mut Output) {
        if self.shortages.refuses_snapshot(self.config.node) && self.receiving.take().is_some() {
            out.writes.push(Write::StageFirst(Default::default()));
        }
    }

    /// Installs a received snapshot (P6). The snapshot replaces the applied state and the log up to
    /// the snapshot's slot. Later entries are kept only if the log contains the snapshot's last
    /// position, which it always does if those entries are chosen.
    fn install(&mut self, base: Base, out: &mut Output) {
        let slot = base.position.slot;
        self.acceptor.install(base, out);
        self.applied = slot;
        self.wants_tablet = false;
        self.chosen = self.chosen.max(slot).min(self.acceptor.log.last_slot());
        out.send_after.push((self.config.node, self.durable_message()));
        self.check();
    }

    /// Tells the leader how far this log is complete, so that the leader can resume from there.
    fn report_log(&mut self, to: NodeId, ballot: Ballot, out: &mut Output) {
        let upto = self.acceptor.held.max(self.chosen);
        let applied = self.applied;
        let sent = Timestamp::MIN; // this message does not extend the lease
        let accepted = Accepted { ballot, upto, applied, asleep: false, sent };
        out.send_after.push((to, Message::Accepted(accepted)));
    }
}
