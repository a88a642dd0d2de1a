//! Phase 2: the leader sends entries, members accept them, and entries are chosen.

use crate::ballot::Position;
use crate::lease::Lease;
use crate::log::Configured;
use crate::membership::Change;
use crate::message::{Accept, Accepted, Entry, Gap, Message, Output, Payload, Write};
use crate::own_disk::OwnDisk;
use crate::plants;
use crate::progress::{Mode, Progress};
use crate::replica::{Replica, Role};
use crate::transfer::Transfer;
use bytes::Bytes;
use proto::plant::has_fault;
use proto::round_trip::window_factor;
use proto::{Ballot, NodeId, Slot};
use std::collections::BTreeMap;
use std::time::Duration;
use truetime::{Interval, Timestamp};

/// The maximum total size of the entries in a probe, in bytes.
const PROBE_BYTES_MAX: usize = 64 << 10;

/// The maximum number of times that the log size limit is doubled. It doubles once for each
/// snapshot that is outdated on arrival.
const OUTDATED_SNAPSHOTS_MAX: u32 = 2;

/// The state of a leader.
#[derive(Clone, Debug)]
pub(crate) struct Leading {
    pub ballot: Ballot,
    pub lease: Lease,
    /// Slot of the no-op that opens the ballot (P3).
    pub opening: Slot,
    /// The other members.
    pub peers: BTreeMap<NodeId, Progress>,
    /// The leader's own log is on disk up to this slot (P4).
    own_accepted: Slot,
    /// Measures whether the leader's own disk keeps up with the other members.
    pub own_disk: OwnDisk,
    /// Entries up to this slot may be truncated in every log.
    truncate: Slot,
    pub heartbeat_at: Timestamp,
    pub change: Option<Change>,
    pub transfer: Option<Transfer>,
    /// The number of snapshots that this leader has started sending.
    pub snapshots: u64,
    /// Number of heartbeats since the last entry or other activity.
    pub quiet: u32,
    /// Whether a sole member has stopped renewing its lease (L10).
    pub has_rested: bool,
    /// Until then, its requests wait for the renewal.
    pub renews_until: Timestamp,
}

/// Entries to send to a member.
struct Batch {
    /// The position in the leader's log that immediately precedes `entries`.
    prev: Position,
    entries: Vec<Entry>,
}

/// A heartbeat: the member gets an accept even if there are no entries to send.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Heartbeat {
    /// Whether the member is asked to sleep.
    sleep: bool,
}

/// A witness keeps this many times `log_bytes`, which makes 1 GiB by default.
const WITNESS_LOGS: usize = 32;

impl Leading {
    pub fn new(
        ballot: Ballot,
        lease: Lease,
        opening: Slot,
        truncate: Slot,
        own_disk: OwnDisk,
    ) -> Leading {
        Leading {
            ballot,
            lease,
            opening,
            peers: BTreeMap::new(),
            own_accepted: Slot::ZERO,
            own_disk,
            truncate,
            heartbeat_at: Timestamp::MIN,
            change: None,
            transfer: None,
            snapshots: 0,
            quiet: 0,
            has_rested: false,
            renews_until: Timestamp::MIN,
        }
    }
}

impl Replica {
    /// Proposes a command, which is sent on the next [`flush`](Self::flush). Returns `None` if this
    /// replica is not the leader.
    ///
    /// Before accepting a new client request, check [`admits`](Self::admits). Commands for requests
    /// in progress are always accepted.
    pub fn propose(&mut self, command: Bytes, out: &mut Output) -> Option<Slot> {
        self.leading()?;
        Some(self.append(Payload::Command(command), out))
    }

    /// Returns whether new requests may start. This requires that the replica is the leader, is not
    /// stepping down (P10), and does not have too many unchosen entries.
    pub fn admits(&self) -> bool {
        let limits = &self.config.limits;
        let waiting = self.acceptor.log.last_slot().0 - self.chosen.0;
        let leads = self.leading().is_some() && !self.steps_down();
        leads && waiting < limits.unchosen_slots && self.unchosen_bytes() < limits.unchosen_bytes
    }

    fn unchosen_bytes(&self) -> usize {
        // If the whole log is below the limit, so are the unchosen entries, and their sizes do not
        // need to be summed.
        if self.acceptor.log.bytes() < self.config.limits.unchosen_bytes {
            return 0;
        }
        self.acceptor.log.from(self.chosen.next()).map(|(_, entry)| entry.payload.len()).sum()
    }

    /// Appends an entry under the leader's ballot.
    pub(crate) fn append(&mut self, payload: Payload, out: &mut Output) -> Slot {
        self.unflushed = true;
        if let Role::Leader(leading) = &mut self.role {
            leading.quiet = 0;
        }
        self.acceptor.propose(payload, out)
    }

    /// Sends the entries proposed since the last flush. They are batched into as few messages per
    /// member as the limits allow (P5).
    pub fn flush(&mut self, now: Interval, out: &mut Output) {
        if std::mem::take(&mut self.unflushed) {
            self.own_accepted(now, out);
            self.send_accepts(now, false, out);
        }
    }

    /// Renews the leader's own vote and accepts its own entries. Neither counts until the disk
    /// write has completed (P4), which the replica learns from the message that it sends to itself
    /// here.
    pub(crate) fn own_accepted(&mut self, now: Interval, out: &mut Output) {
        let Role::Leader(leading) = &self.role else { return };
        let ballot = leading.ballot;
        let sent = now.earliest();
        self.acceptor.grant(now, out);
        let upto = self.acceptor.held;
        let applied = self.applied;
        let accepted = Accepted { ballot, upto, applied, asleep: false, sent };
        let accepted = Message::Accepted(accepted);
        let node = self.config.node;
        if has_fault(plants::OWN_COPY_UNSYNCED) {
            out.send.push((node, accepted));
            out.send.push((node, self.durable_message()));
            return;
        }
        out.send_after.push((node, accepted));
        out.send_after.push((node, self.durable_message()));
    }

    pub(crate) fn durable_message(&self) -> Message {
        Message::Durable { cuts: self.acceptor.cuts, last: self.acceptor.log.last_slot() }
    }

    /// Sends each member the entries that it has not been sent yet. If `heartbeat` is set, each
    /// member gets at least an empty accept.
    pub(crate) fn send_accepts(&mut self, now: Interval, heartbeat: bool, out: &mut Output) {
        let Role::Leader(leading) = &mut self.role else { return };
        if heartbeat {
            // Only heartbeats reset this timer. The leader sends heartbeats even while it has
            // entries to send, because unanswered heartbeats reveal which members are silent.
            leading.heartbeat_at = now.latest().plus_micros(self.config.heartbeat_ms * 1_000);
        }
        let peers: Vec<NodeId> = leading.peers.keys().copied().collect();
        let heartbeat = heartbeat.then(|| Heartbeat { sleep: self.time_to_sleep() });
        for peer in peers {
            self.send_accept(now, peer, heartbeat, out);
        }
    }

    /// Sends one member as many entries as its window allows.
    pub(crate) fn send_accept(
        &mut self,
        now: Interval,
        to: NodeId,
        heartbeat: Option<Heartbeat>,
        out: &mut Output,
    ) {
        let sleep = heartbeat.is_some_and(|heartbeat| heartbeat.sleep);
        let mut heartbeat = heartbeat.is_some();
        loop {
            self.snapshot_if_needed(now, to, out);
            let Some(Batch { prev, entries }) = self.next_batch(now, to, heartbeat) else { return };
            let Role::Leader(leading) = &mut self.role else { return };
            let more = !entries.is_empty();
            let Some(peer) = leading.peers.get_mut(&to) else { return };
            peer.asleep &= sleep;
            let known = peer.known(&self.acceptor.log).unwrap_or(prev);
            let ballot = leading.ballot;
            let truncate = leading.truncate;
            let asked = now.earliest();
            let accept = |prev, entries, sent| {
                let chosen = self.chosen;
                Message::Accept(Accept { ballot, prev, entries, chosen, truncate, sleep, sent })
            };
            // L2: send a separate heartbeat first, so that the lease is renewed without waiting for
            // the entries to arrive.
            let apart = heartbeat && (more || known != prev);
            if apart {
                out.send.push((to, accept(known, Vec::new(), asked)));
            }
            let sent = if apart && !more { Timestamp::MIN } else { asked };
            let message = accept(prev, entries, sent);
            out.send.push((to, message));
            if !more {
                return;
            }
            heartbeat = false;
        }
    }

    /// Returns the content of the next accept for a member, or `None` if there is nothing to send
    /// right now.
    fn next_batch(&mut self, now: Interval, to: NodeId, heartbeat: bool) -> Option<Batch> {
        let Role::Leader(leading) = &mut self.role else { return None };
        let peer = leading.peers.get_mut(&to)?;
        let limits = &self.config.limits;
        let log = &self.acceptor.log;
        let room = match &mut peer.mode {
            Mode::Replicate => {
                let factor = window_factor(Duration::from_micros(self.round_trip_us));
                let slots_max = limits.ahead_slots.saturating_mul(factor.into());
                peer.has_room(slots_max, limits.ahead_bytes.saturating_mul(factor as usize))
            }
            Mode::Probe { again_after } => {
                let again = heartbeat || now.after(*again_after);
                if !again {
                    return None;
                }
                *again_after = now.latest().plus_micros(self.config.heartbeat_ms * 1_000);
                !heartbeat // entries follow once the member has replied
            }
            Mode::Snapshot(_) => false,
        };
        // A member that is waiting for a snapshot gets heartbeats that carry the log's last
        // position, which keeps it from campaigning. If its log turns out to contain that position,
        // the member accepts the heartbeat and needs no snapshot.
        let before = match peer.mode {
            Mode::Snapshot(_) => log.last_slot(),
            _ => peer.next.prev(),
        };
        let Some(ballot) = log.ballot_at(before) else {
            // The preceding entry has been truncated, so the member will get a snapshot.
            return heartbeat.then(|| Batch { prev: log.last(), entries: Vec::new() });
        };
        let prev = Position { ballot, slot: before };
        let probing = matches!(peer.mode, Mode::Probe { .. });
        let bytes_max = if probing { PROBE_BYTES_MAX } else { limits.message_bytes };
        let mut entries = Vec::new();
        let mut bytes = 0;
        if room {
            for (_, entry) in log.from(peer.next) {
                let size = entry.payload.len();
                let full = bytes + size > bytes_max || entries.len() >= limits.message_slots;
                // Do not send large entries until the logs are known to match, because the member
                // may reject them.
                if full && (probing || !entries.is_empty()) {
                    break;
                }
                bytes += size;
                entries.push(entry.clone());
            }
        }
        if entries.is_empty() {
            return (heartbeat || probing).then_some(Batch { prev, entries });
        }
        if !probing {
            peer.sent(Slot(before.0 + entries.len() as u64), bytes);
        }
        Some(Batch { prev, entries })
    }

    /// Returns whether the member on `node` is silent, meaning that it has not replied to this
    /// leader within the last two lease periods. A new leader considers every member silent until
    /// its first reply.
    pub fn misses(&self, now: Interval, node: NodeId) -> bool {
        let Role::Leader(leading) = &self.role else { return false };
        let peer = leading.peers.get(&node);
        peer.is_some_and(|peer| !peer.is_responsive(now, self.config.lease_ms))
    }

    pub(crate) fn on_accept(
        &mut self,
        now: Interval,
        from: NodeId,
        accept: Accept,
        out: &mut Output,
    ) {
        if !self.follow_ballot(now, from, accept.ballot, out) {
            return;
        }
        self.drop_parts(out);
        let has_room = !self.refuses_entries(accept.chosen);
        if has_room {
            self.keep_if_early(&accept);
        } else if accept.entries.is_empty() {
            self.early.clear();
        } else {
            return; // M2
        }
        let Accept { ballot, prev, entries, chosen, truncate, sleep, sent } = accept;
        let sent = if self.acceptor.is_released() { Timestamp::MIN } else { sent }; // L8
        let wrote = !entries.is_empty();
        match self.acceptor.accept(prev, entries, self.chosen, out) {
            // M2: a gap would make the leader send the entries again. This answer renews its lease.
            Err(_) if !has_room => {
                let (upto, applied) = (self.acceptor.held, self.applied);
                let accepted = Accepted { ballot, upto, applied, asleep: false, sent };
                out.send_after.push((from, Message::Accepted(accepted)));
            }
            Err(hint) => {
                let prev = prev.slot;
                out.send_after.push((from, Message::Gap(Gap { ballot, prev, hint, sent })));
            }
            Ok(()) => {
                let wrote = self.accept_early(out) || wrote;
                self.chosen = self.chosen.max(chosen.min(self.acceptor.held));
                self.truncate(truncate, out);
                let upto = self.acceptor.held;
                let applied = self.applied;
                let asleep = sleep && !self.acceptor.is_released() && self.fall_asleep();
                let accepted = Accepted { ballot, upto, applied, asleep, sent };
                out.send_after.push((from, Message::Accepted(accepted)));
                self.ask_for_tablet(from, ballot, out);
                if wrote {
                    out.send_after.push((self.config.node, self.durable_message()));
                }
                self.check();
            }
        }
    }

    /// Accepts the sender as the leader and grants it the timed vote (L1). Rejects the message and
    /// returns `false` if its ballot is stale or this replica was removed.
    pub(crate) fn follow_ballot(
        &mut self,
        now: Interval,
        from: NodeId,
        ballot: Ballot,
        out: &mut Output,
    ) -> bool {
        let promised = self.acceptor.hard.promised;
        if ballot < promised || self.removed {
            out.send.push((from, Message::Reject { ballot, promised }));
            return false;
        }
        if ballot > promised {
            self.acceptor.promise(ballot, self.chosen, out);
        }
        self.acceptor.grant(now, out);
        self.asleep = false;
        self.follow(now, Some(from), out);
        true
    }

    pub(crate) fn on_accepted(
        &mut self,
        now: Interval,
        from: NodeId,
        accepted: Accepted,
        out: &mut Output,
    ) {
        let Accepted { ballot, upto, applied, asleep, .. } = accepted;
        let held = self.acceptor.held;
        let me = self.config.node;
        let Role::Leader(leading) = &mut self.role else { return };
        if leading.ballot != ballot {
            return;
        }
        assert!(upto <= held, "P2: {from} accepted {upto} beyond what was proposed, {held}");
        if from == me {
            leading.own_accepted = upto.max(leading.own_accepted);
        } else if let Some(peer) = leading.peers.get_mut(&from) {
            peer.hear(now);
            out.forget.extend(peer.applied(applied));
            // Ignore `asleep` in a stale reply, because new entries or other activity have since
            // woken the member.
            peer.asleep |= asleep && upto == held && leading.quiet > 0;
            peer.accepted(upto);
            let base = self.acceptor.log.base().slot;
            match &peer.mode {
                Mode::Replicate => {}
                Mode::Probe { .. } => peer.replicate(),
                Mode::Snapshot(sending) if upto >= base => {
                    // The log still has all entries that the member needs.
                    out.forget.push(sending.id);
                    peer.replicate();
                }
                Mode::Snapshot(sending) if sending.covers.is_some_and(|slot| slot <= upto) => {
                    // The member has received the whole snapshot, but the log was truncated past
                    // the snapshot's last slot during the transfer.
                    out.forget.push(sending.id);
                    peer.outdated_snapshots += 1;
                    peer.probe(upto.next());
                }
                Mode::Snapshot(_) => {}
            }
        }
        self.choose(now);
        if from != me {
            self.send_accept(now, from, None, out);
        }
        self.drive_change(now, out);
        self.check();
    }

    /// Marks as chosen the entries that a quorum has accepted under the leader's ballot, and all
    /// earlier entries.
    fn choose(&mut self, now: Interval) {
        let configuration = self.acceptor.log.configuration();
        let Role::Leader(leading) = &mut self.role else { return };
        let me = self.config.node;
        let holds = |node| match leading.peers.get(&node) {
            _ if node == me => leading.own_accepted,
            Some(peer) => peer.accepted,
            None => Slot::ZERO,
        };
        let reached = configuration.reached(holds);
        // P3: an entry from an older ballot is not chosen just because a quorum has it, since a
        // later leader may still replace it. The quorum must also have this leader's opening no-op.
        if reached >= leading.opening || has_fault(plants::OWN_BALLOT_OFF) {
            let advanced = reached > self.chosen;
            self.chosen = self.chosen.max(reached);
            leading.own_disk.note(now, self.chosen, advanced, leading.own_accepted);
        }
    }

    /// Truncates the log by removing the entries that all members have applied. Call this
    /// periodically. If the log exceeds its size limit, the leader stops waiting for silent
    /// members, which get a snapshot later. If the log exceeds four times the limit, all applied
    /// entries are removed, even those that a member will need after its snapshot. That factor
    /// grows if snapshots are outdated on arrival.
    pub fn advance_truncation(&mut self, now: Interval, out: &mut Output) {
        let copied = self.in_two_tablets();
        let limits = &self.config.limits;
        let log = &self.acceptor.log;
        let length = log.last_slot().0 - log.base().slot.0;
        let times =
            |n: usize| log.bytes() > n * limits.log_bytes || length > n as u64 * limits.log_slots;
        let Role::Leader(leading) = &mut self.role else { return };
        let silent_us = 4 * self.config.lease_ms * 1_000;
        let follow = leading.peers.values_mut().filter(|peer| matches!(peer.mode, Mode::Replicate));
        follow.filter(|_| !times(1)).for_each(|peer| peer.outdated_snapshots = 0);
        // If a snapshot was outdated on arrival, let the log grow longer. After installing a
        // snapshot, the member needs the entries that were written during the transfer. If those
        // were always truncated, a busy group could never add a replica.
        let there =
            leading.peers.values().filter(|peer| peer.is_responsive(now, self.config.lease_ms));
        let outdated_snapshots = there.map(|peer| peer.outdated_snapshots).max().unwrap_or(0);
        let upto = if times(4 << outdated_snapshots.min(OUTDATED_SNAPSHOTS_MAX)) {
            self.applied
        } else {
            let needed = leading.peers.iter_mut().map(|(node, peer)| {
                let silent = now.after(peer.heard.plus_micros(silent_us))
                    || self.shortages.exhausted.contains(node);
                match peer.sending() {
                    // Keep the entries after the snapshot: the member needs them once it has
                    // installed the snapshot.
                    Some(sending) => sending.covers.unwrap_or(Slot::ZERO),
                    None if times(1) && silent => Slot(u64::MAX),
                    None => peer.applied,
                }
            });
            needed.min().unwrap_or(self.applied).min(self.applied)
        };
        leading.truncate = copied.map_or(upto, |copied| upto.min(copied)).max(leading.truncate);
        let upto = leading.truncate;
        self.truncate(upto, out);
    }

    /// P17: at the leader of a group with a witness, the last slot that two voters have in their
    /// tablets, or the only one. The witness's log is the second copy of all later entries.
    fn in_two_tablets(&self) -> Option<Slot> {
        let Role::Leader(leading) = &self.role else { return None };
        let configuration = self.acceptor.log.configuration();
        let voters = || configuration.voters.union(&configuration.outgoing).copied();
        if !voters().any(|node| configuration.is_witness(node))
            || has_fault(plants::WITNESS_TRUNCATES)
        {
            return None;
        }
        let applied = |node| match leading.peers.get(&node) {
            _ if node == self.config.node => self.applied,
            Some(peer) if !peer.wants_tablet => peer.applied,
            _ => Slot::ZERO,
        };
        let mut slots =
            Vec::from_iter(voters().filter(|node| !configuration.is_witness(*node)).map(applied));
        slots.sort_unstable();
        slots.into_iter().rev().take(2).min()
    }

    /// Whether a witness keeps as many entries for a lagging tablet as it may (P17).
    pub fn is_log_full(&self) -> bool {
        self.acceptor.log.bytes() / WITNESS_LOGS > self.config.limits.log_bytes
            && self.in_two_tablets().is_some()
    }

    fn truncate(&mut self, mut upto: Slot, out: &mut Output) {
        let Configured { at, configuration } = self.acceptor.log.in_force();
        if self.leading().is_some() && !configuration.members.contains_key(&self.config.node) {
            upto = upto.min(at.slot.prev()); // `is_witness` needs the previous configuration
        }
        if let Some(base) = self.acceptor.log.truncate(upto.min(self.applied)) {
            out.writes.push(Write::Truncate(base));
        }
    }
}
