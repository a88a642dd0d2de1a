//! One replica of a group: its voter, and its current role.

use crate::acceptor::{Acceptor, HardState};
use crate::ballot::Position;
use crate::catch_up::Receiving;
use crate::config::Config;
use crate::configuration::Configuration;
use crate::election::Candidacy;
use crate::log::{Configured, Log};
use crate::message::{Accept, Base, Entry, Invitation, Message, Output, Payload, ReplicaId, Write};
use crate::proposer::Leading;
use crate::rivals::Rivalry;
use crate::room::Shortages;
use proto::{Ballot, NodeId, Seat, Slot};
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};
use truetime::SeededRng;
use truetime::{Interval, Timestamp};

/// The state that a replica loads from disk.
#[derive(Clone, Debug, Default)]
pub struct Stored {
    /// The replica's seat.
    pub seat: Seat,
    /// Whether the replica was removed from the group.
    pub removed: bool,
    /// The invitation that gave the replica its seat, or the default value if there was none.
    pub invited: Invitation,
    /// The promised ballot, the timed vote, and the repair state.
    pub hard: HardState,
    /// The state just before the first log entry.
    pub base: Base,
    /// The log up to the first damaged or missing entry.
    pub entries: Vec<Entry>,
    /// The last slot applied to the tablet. Everything up to this slot is chosen.
    pub applied: Slot,
    /// Set if the log has damaged or missing entries after `entries`. The value is the last slot
    /// that was ever on disk, or the highest possible slot if that is unknown.
    pub damaged_until: Option<Slot>,
}

/// The slots that describe a replica's progress. Invariant: `first ≤ applied + 1`, and
/// `applied ≤ chosen ≤ last`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Slots {
    /// The first slot in the log.
    pub first: Slot,
    /// The last slot in the log.
    pub last: Slot,
    /// The last slot that is known to be chosen.
    pub chosen: Slot,
    /// The last slot that is applied.
    pub applied: Slot,
}

#[derive(Clone, Debug)]
pub(crate) enum Role {
    Follower,
    /// The replica is checking whether a campaign could succeed (P8). Holds the ballot and the
    /// voters that have agreed.
    PreVoting(Ballot, BTreeSet<NodeId>),
    Candidate(Candidacy),
    Leader(Box<Leading>),
}

/// A replica of a group. The [crate documentation](crate) describes the protocol.
///
/// Invariant, asserted after every change: `base ≤ applied ≤ chosen ≤ last`.
#[derive(Clone, Debug)]
pub struct Replica {
    pub(crate) config: Config,
    pub(crate) seat: Seat,
    /// Whether this seat was permanently removed from the group (P9).
    pub(crate) removed: bool,
    /// Whether the applied configuration excludes the replica. A leader stays in this state until
    /// it steps down, and only then counts as removed.
    pub(crate) leaving: bool,
    /// The invitation that gave the replica its seat, or the default value if there was none, as
    /// for a founding member.
    pub(crate) invited: Invitation,
    pub(crate) acceptor: Acceptor,
    pub(crate) role: Role,
    /// The last known leader.
    pub(crate) leader: Option<NodeId>,
    pub(crate) chosen: Slot,
    pub(crate) applied: Slot,
    /// The highest round that this replica has campaigned in or that another replica has reported
    /// as promised. The next campaign uses a higher round.
    pub(crate) highest_round: u64,
    pub(crate) unflushed: bool,
    /// Whether the group is idle apart from Paxos, with no transactions or other work in progress.
    pub(crate) idle: bool,
    /// Whether this replica is a sleeping follower.
    pub(crate) asleep: bool,
    /// Whether this replica's process is about to shut down gracefully (P10).
    pub(crate) retiring: bool,
    /// Whether this replica cannot apply the next entry; see [`stand_still`](Self::stand_still).
    pub(crate) stands_still: bool,
    /// Whether the tablet is damaged; see `refill`.
    pub(crate) wants_tablet: bool,
    /// A slow disk is tolerated until this time; see [`tolerate_slow_disk`](Self::tolerate_slow_disk).
    pub(crate) slow_disk_until: Timestamp,
    /// Messages that wait for the entry at their key; see `early`.
    pub(crate) early: BTreeMap<Slot, Accept>,
    pub(crate) receiving: Option<Receiving>,
    pub(crate) election_at: Timestamp,
    /// See [`set_round_trip`](Self::set_round_trip).
    pub(crate) round_trip_us: u64,
    pub(crate) rivalry: Rivalry,
    pub(crate) shortages: Shortages,
    rng: SeededRng,
}

impl Replica {
    /// Creates a replica from the state on its disk.
    ///
    /// # Panics
    /// Panics if the log neither contains nor directly follows the last applied slot. That means
    /// the disk has lost synced entries, so the replica cannot continue safely.
    pub fn recover(config: Config, stored: Stored) -> Replica {
        let Stored { seat, removed, invited, hard, base, entries, applied, damaged_until } = stored;
        let mut log = Log::empty(base);
        for entry in entries {
            log.append(entry);
        }
        let base = log.base().slot;
        let last = log.last_slot();
        assert!(base <= applied, "P1: the log begins behind {base}, applied is {applied}");
        assert!(last >= applied, "P1: applied {applied} is beyond the log's end {last}");
        let rng = SeededRng::seed_from_u64(config.seed);
        let mut acceptor = Acceptor::new(hard, log, applied, config.lease_ms * 1_000);
        if let Some(until) = damaged_until {
            acceptor.damaged(until);
        }
        let mut replica = Replica {
            seat,
            removed,
            leaving: false,
            invited,
            acceptor,
            role: Role::Follower,
            leader: None,
            chosen: applied,
            applied,
            highest_round: 0,
            unflushed: false,
            idle: false,
            asleep: false,
            retiring: false,
            stands_still: false,
            wants_tablet: false,
            slow_disk_until: Timestamp::MIN,
            early: BTreeMap::new(),
            receiving: None,
            election_at: Timestamp::MIN,
            round_trip_us: 0,
            rivalry: Rivalry::default(),
            shortages: Shortages::default(),
            config,
            rng,
        };
        // The `removed` flag may have been lost in a crash even though the configuration that
        // removes this replica was applied, so recompute the removal from that configuration.
        replica.leaving = replica.has_left() && !replica.removed;
        replica
    }

    /// Handles a message from the replica `from`. If the message reports that a disk write has
    /// finished, `from` is this replica itself.
    ///
    /// Replies from non-members are ignored (P9), except for `Greeted`, which comes from a
    /// prospective member. Requests are answered whether or not the sender is a member.
    pub fn step(
        &mut self,
        now: Interval,
        from: impl Into<ReplicaId>,
        message: Message,
        out: &mut Output,
    ) {
        self.step_with_vote(now, from.into(), message, self.config.lease_ms, out);
    }

    /// Like [`step`](Self::step). If the message grants a vote, that lasts `vote_ms` or longer (L8).
    pub fn step_with_vote(
        &mut self,
        now: Interval,
        sender: ReplicaId,
        message: Message,
        vote_ms: u64,
        out: &mut Output,
    ) {
        if !message.is_sane() {
            return;
        }
        let ReplicaId { node: from, seat } = sender;
        let own = from == self.config.node;
        let counts = own || self.acceptor.log.configuration().has(from, seat);
        match message {
            Message::PreVote { ballot, last } => self.on_pre_vote(now, sender, ballot, last, out),
            Message::Prepare(prepare) => self.on_prepare(now, sender, prepare, out),
            Message::Accept(accept) => self.on_accept(now, from, accept, out),
            Message::Chunk { ballot, chunk } => self.on_chunk(now, from, ballot, chunk, out),
            Message::Reject { ballot, promised } if counts => {
                self.on_reject(now, ballot, promised, out);
            }
            // A later replica on that node may lead under the ballot that the sender has given up.
            Message::Release { .. } if !counts && self.configuration().1.is_voter(from) => {}
            Message::Release { ballot } => self.on_release(now, ballot, out),
            Message::TimeoutNow { ballot } => self.on_timeout_now(now, ballot, out),
            Message::Greet { invitation } => self.on_greet(now, from, invitation, out),
            Message::Greeted { invitation } => self.on_greeted(now, from, seat, invitation, out),
            Message::Removed { seat, at } => self.on_removed(now, seat, at, out),
            Message::Durable { cuts, last } if own => self.acceptor.disk_answered(cuts, last),
            Message::PreVoteReply { ballot, free, promised } if counts => {
                self.on_pre_vote_reply(now, from, ballot, free, promised, out);
            }
            Message::Promise { ballot, sent } if counts => {
                self.on_promise(now, from, ballot, sent, vote_ms, out);
            }
            Message::Accepted(accepted) if counts => {
                self.count_reply(from, accepted.ballot, self.end_of_vote(accepted.sent, vote_ms));
                self.on_accepted(now, from, accepted, out);
            }
            Message::Gap(gap) if counts => {
                self.count_reply(from, gap.ballot, self.end_of_vote(gap.sent, vote_ms));
                self.on_gap(now, from, gap, out);
            }
            Message::ChunkTaken { ballot, id, next } if counts => {
                self.on_chunk_taken(now, from, ballot, id, next, out);
            }
            Message::PreVoteReply { .. }
            | Message::Reject { .. }
            | Message::Promise { .. }
            | Message::Accepted(_)
            | Message::Gap(_)
            | Message::ChunkTaken { .. }
            | Message::Durable { .. } => {}
        }
    }

    /// Advances the timers. Call this at [`wake_at`](Self::wake_at); calling it earlier is
    /// harmless.
    pub fn tick(&mut self, now: Interval, out: &mut Output) {
        if self.asleep().is_some() || self.rests() || self.has_retired() {
            return;
        }
        self.end_rest(now, out);
        if let Role::Leader(leading) = &self.role {
            let in_force = self.acceptor.log.in_force();
            let step_down = leading.lease.step_down_after(&self.config, in_force);
            if now.after(step_down) && now.after(self.slow_disk_until) {
                return self.follow(now, None, out);
            }
            if now.after(leading.heartbeat_at) {
                self.own_accepted(now, out);
                self.send_accepts(now, true, out);
                self.greet(out);
                self.drive_change(now, out);
                self.tick_transfer(now);
                self.note_rest();
            }
            return self.send_chunks(now, out);
        }
        if self.leaving {
            self.bury(out);
        }
        if self.election_at == Timestamp::MIN {
            self.reset_election_timer(now);
        }
        if !self.may_campaign() {
            return self.ask_after_silence(now, out);
        }
        self.tick_election(now, out);
    }

    /// Returns the time after which [`tick`](Self::tick) must be called.
    pub fn wake_at(&self) -> Timestamp {
        if self.asleep().is_some() || self.rests() || self.has_retired() {
            return Timestamp::MAX;
        }
        match &self.role {
            Role::Leader(leading) => leading.heartbeat_at.min(self.chunks_at()),
            _ if self.leaving => Timestamp::MIN,
            _ if self.may_campaign() => self.election_due(),
            _ => self.asks_at(),
        }
    }

    /// Returns whether the replica may campaign, which requires that it is a voter and its log is
    /// not under repair.
    pub(crate) fn may_campaign(&self) -> bool {
        let me = self.config.node;
        let voter = |configuration: &Configuration| {
            configuration.is_voter(me) && configuration.has(me, self.seat)
        };
        // The log may contain a configuration that removes this replica but is not known to be
        // chosen. The replica may still campaign, because its log may be the most complete one. Its
        // own vote then does not count towards the quorum.
        let log = &self.acceptor.log;
        let voter =
            voter(log.configuration()) || voter(&log.in_force_at(self.chosen).configuration);
        voter && !self.removed && self.acceptor.hard.repair.is_none()
    }

    /// Records that `slot` has been applied to the tablet.
    pub fn applied(&mut self, now: Interval, slot: Slot, out: &mut Output) {
        assert!(slot <= self.chosen, "P2: applied {slot} before it was chosen ({})", self.chosen);
        assert!(slot == self.applied.next(), "P2: applied {slot} after {}", self.applied);
        self.applied = slot;
        if let Some(Payload::Configuration(after)) = self.entry(slot).map(|e| &e.payload) {
            let log = &self.acceptor.log;
            let before = &log.in_force_at(slot.prev().max(log.base().slot)).configuration;
            self.announce_removals(before, after, out);
            self.leaving = self.has_left() && !self.removed;
            if self.leaving && self.leading().is_none() {
                self.bury(out);
            }
        }
        self.drive_change(now, out);
    }

    /// Sets whether this replica is unable to apply the next entry (E6). Such a replica still votes
    /// and keeps its log. If it is the leader, it hands over to another replica as soon as
    /// possible.
    pub fn stand_still(&mut self, on: bool) {
        self.stands_still = on;
    }

    /// Keeps a leader from stepping down before `until`, even if its own disk or the other members
    /// are slow to answer. The server calls this before a long disk write. Such a write delays all
    /// answers, because a disk confirms writes in order (P1).
    pub fn tolerate_slow_disk(&mut self, until: Timestamp) {
        self.slow_disk_until = until.max(self.slow_disk_until);
    }

    /// Returns the next entry to apply. The entry is chosen and on this replica's own disk, so the
    /// tablet is never ahead of the log after a crash.
    pub fn next_to_apply(&self) -> Option<(Slot, &Payload)> {
        let slot = self.applied.next();
        Some((slot, self.chosen_at(slot)?))
    }

    /// Returns the chosen value of a slot that is on this replica's disk and not yet applied.
    pub fn chosen_at(&self, slot: Slot) -> Option<&Payload> {
        if slot <= self.applied || slot > self.chosen || slot > self.acceptor.durable {
            return None;
        }
        let entry = self.entry(slot).expect("chosen entries are in the log until applied");
        Some(&entry.payload)
    }

    /// Returns this replica's ballot if it is the leader, whether or not its lease is valid.
    pub fn leading(&self) -> Option<Ballot> {
        match &self.role {
            Role::Leader(leading) => Some(leading.ballot),
            _ => None,
        }
    }

    /// At a leader: the number of chosen entries that its slowest follower has not accepted.
    /// Followers that have not answered this leader yet do not count.
    pub fn follower_lag(&self) -> u64 {
        let Role::Leader(leading) = &self.role else { return 0 };
        let known = leading.peers.values().filter(|peer| peer.accepted > Slot::ZERO);
        known.map(|peer| self.chosen.0.saturating_sub(peer.accepted.0)).max().unwrap_or(0)
    }

    /// Returns whether the ballot's opening no-op has been applied. If so, every entry that earlier
    /// leaders may have chosen has been applied too (P3).
    pub fn opened(&self) -> bool {
        matches!(&self.role, Role::Leader(leading) if self.applied >= leading.opening)
    }

    /// Returns when this leader's lease began (L2).
    pub fn lease_start(&self) -> Option<Timestamp> {
        match &self.role {
            Role::Leader(leading) => Some(leading.lease.start),
            _ => None,
        }
    }

    /// Returns when this leader's lease ends (L2). The lease is valid while `before(end)` holds.
    pub fn lease_end(&self) -> Option<Timestamp> {
        match &self.role {
            Role::Leader(leading) => Some(leading.lease.end(self.acceptor.log.in_force())),
            _ => None,
        }
    }

    /// Returns the last known leader.
    pub fn leader_hint(&self) -> Option<NodeId> {
        self.leader
    }

    /// Returns the highest promised ballot.
    pub fn promised(&self) -> Ballot {
        self.acceptor.hard.promised
    }

    /// Returns the slots that describe this replica's progress.
    pub fn slots(&self) -> Slots {
        let log = &self.acceptor.log;
        let chosen = self.chosen;
        let applied = self.applied;
        Slots { first: log.first(), last: log.last_slot(), chosen, applied }
    }

    /// Returns the entry at `slot`, if it is in the log.
    pub fn entry(&self, slot: Slot) -> Option<&Entry> {
        self.acceptor.log.get(slot)
    }

    /// Returns the last position of the log.
    pub fn last(&self) -> Position {
        self.acceptor.log.last()
    }

    /// Returns the ballot at `slot`, if that slot is in the log or is the last truncated slot.
    pub fn ballot_at(&self, slot: Slot) -> Option<Ballot> {
        self.acceptor.log.ballot_at(slot)
    }

    /// Returns the configuration in force, and its position.
    pub fn configuration(&self) -> (Position, &Configuration) {
        let Configured { at, configuration } = self.acceptor.log.in_force();
        (*at, configuration)
    }

    /// Returns this replica's seat.
    pub fn seat(&self) -> Seat {
        self.seat
    }

    /// Returns the invitation that gave the replica its seat.
    pub fn invited(&self) -> Invitation {
        self.invited
    }

    /// Returns whether the replica was removed from the group.
    pub fn is_removed(&self) -> bool {
        self.removed
    }

    /// Returns whether the replica is a witness, which has no tablet. A witness that has just been
    /// removed still counts as a witness, even though the current configuration excludes it.
    pub fn is_witness(&self) -> bool {
        let me = self.config.node;
        self.acceptor.log.configuration_naming(me).is_some_and(|known| known.is_witness(me))
    }

    /// Returns whether the log has damaged entries that no leader has resent yet; see
    /// [`Repair`](crate::Repair).
    pub fn is_in_repair(&self) -> bool {
        self.acceptor.hard.repair.is_some()
    }

    /// Returns whether the tablet on disk matches the applied slot. That is not the case while a
    /// snapshot is being installed.
    pub fn is_settled(&self) -> bool {
        self.acceptor.settled
    }

    /// Records that all slots up to `upto` are chosen, as reported by the leader of `ballot`.
    pub fn told_chosen(&mut self, ballot: Ballot, upto: Slot) {
        if ballot == self.acceptor.hard.promised && matches!(self.role, Role::Follower) {
            self.chosen = self.chosen.max(upto.min(self.acceptor.held));
            self.check();
        }
    }

    /// Returns the hard state, as it is written to disk.
    pub fn hard_state(&self) -> HardState {
        self.acceptor.hard
    }

    fn on_reject(&mut self, now: Interval, ballot: Ballot, promised: Ballot, out: &mut Output) {
        self.highest_round = self.highest_round.max(promised.round);
        match &self.role {
            Role::Leader(leading) if leading.ballot == ballot && promised > ballot => {
                self.outbid(now, out);
            }
            Role::Candidate(own) if own.ballot == ballot && promised > ballot => {
                self.follow(now, None, out);
            }
            Role::Candidate(own) if own.ballot == ballot => self.expect_defeat(now),
            _ => {}
        }
    }

    /// Becomes a follower. `leader` is the new leader, if known.
    pub(crate) fn follow(&mut self, now: Interval, leader: Option<NodeId>, out: &mut Output) {
        if let Role::Leader(leading) = &mut self.role {
            let sent = leading.peers.values_mut().filter_map(|peer| peer.sending());
            out.forget.extend(sent.map(|sending| sending.id));
            if self.leaving {
                self.bury(out);
            }
        }
        self.abandon(now, out);
        self.role = Role::Follower;
        self.leader = leader;
        self.asleep = false;
        self.unflushed = false;
        self.reset_election_timer(now);
    }

    /// Returns whether this seat has never promised, accepted or joined anything.
    pub(crate) fn is_blank(&self) -> bool {
        let nothing = self.acceptor.log.last() == Position::ORIGIN;
        nothing
            && !self.removed
            && self.acceptor.hard == HardState::default()
            && self.acceptor.log.configuration().members.is_empty()
    }

    pub(crate) fn reset_election_timer(&mut self, now: Interval) {
        let expiring = self.acceptor.vote.granted.minus_micros(self.head_start_us());
        self.campaign_after(now.latest().max(expiring));
    }

    /// Plans the next pre-vote for a random time shortly after `earliest`.
    pub(crate) fn campaign_after(&mut self, earliest: Timestamp) {
        let configuration = self.acceptor.log.configuration();
        let alone = configuration.voters.len() == 1 && !configuration.is_joint();
        let mut jitter_us = 0;
        if !alone {
            jitter_us = self.rng.random_range(0..=self.config.election_jitter_ms * 1_000);
        }
        if self.is_witness() || self.is_stuck() {
            // If this replica won, it would have to hand over immediately. Wait longer, to give a
            // head start to replicas that could remain leader.
            jitter_us += 2 * self.config.election_jitter_ms * 1_000 + self.round_trip_us;
        }
        self.election_at = earliest.plus_micros(jitter_us);
    }

    /// Deletes all state and takes a new seat (P9).
    pub(crate) fn rebirth(&mut self, now: Interval, out: &mut Output) {
        self.abandon(now, out);
        let cuts = self.acceptor.cuts + 1;
        let lease_us = self.config.lease_ms * 1_000;
        let log = Log::empty(Base::default());
        self.seat = new_seat(&mut self.rng);
        self.removed = false;
        self.leaving = false;
        self.acceptor = Acceptor::new(HardState::default(), log, Slot::ZERO, lease_us);
        self.acceptor.cuts = cuts;
        self.acceptor.settled = false;
        self.chosen = Slot::ZERO;
        self.applied = Slot::ZERO;
        self.receiving = None;
        self.wants_tablet = false;
        self.follow(now, None, out);
        out.writes.push(Write::Rebirth(self.seat, self.invited));
    }

    /// Asserts the invariant of [`Slots`]. Called after every change.
    pub(crate) fn check(&self) {
        let Slots { first, last, chosen, applied } = self.slots();
        assert!(first <= applied.next(), "P2: first {first} > applied {applied} + 1");
        assert!(
            applied <= chosen && chosen <= last,
            "P2: applied {applied}, chosen {chosen}, last {last}"
        );
    }
}

/// Generates a random seat for a replica with a blank disk.
pub fn new_seat(rng: &mut impl RngExt) -> Seat {
    Seat(rng.random_range(Seat::FOUNDER.0 + 1..=u64::MAX))
}
