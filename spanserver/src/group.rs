//! One replica of one group: a Paxos replica, a transaction manager, and the tablet that they
//! update.

mod leadership;
mod rest;
mod safe_time;
mod sickness;
mod unreadable;
#[cfg(test)]
mod unreadable_tests;

use crate::disks::Disks;
use crate::levels::Levels;
use crate::meta;
use crate::pacer::Pacer;
use crate::plants;
use crate::server::{Answer, Message, Output};
use crate::settings::Settings;
use crate::snapshot::IncomingSnapshot;
use crate::storage::{Durability, Engine, StorageError, WriteOp};
use bytes::Bytes;
use paxos::{
    Base, ChunkContent, ChunkId, Configuration, Payload, Position, Replica, ReplicaId, Slots,
    Stored, Wanted,
};
use proto::codec::CodecError;
use proto::operation::{Call, Operation};
use proto::plant::has_fault;
use proto::request::{Found, GroupStatus, Members, Reply, ReplyBody};
use proto::staging::{self, Logged};
use proto::universe::Descriptor;
use proto::{Ballot, Error, GroupId, NodeId, Slot};
use rand::SeedableRng;
use rest::Work;
use safe_time::Questions;
use std::collections::{BTreeMap, VecDeque};
use truetime::SeededRng;
use truetime::{Interval, Timestamp};
use txn::server::staged::Changed;
use txn::server::{Effects, Manager, ReadTag, Replicated, RequestId, Scan};
use txn::sizes::Sizes;

/// How far in the future a request's deadline may be. Requests with a later deadline are refused,
/// because a duplicate commit is recognised only while its outcome is kept, which is a few minutes
/// (X9).
const DEADLINE_US_MAX: u64 = 20_000_000;

/// How often a leader checks for unresponsive clients, missing replies, and log entries that can be
/// truncated.
const TICK_US: u64 = 100_000;

/// Maximum number of chosen entries to decode ahead of applying them.
const HEADS_MAX: usize = 256;

/// Like `Vec::append`. Most lists of a step are empty, and then this neither allocates nor copies.
#[inline]
pub(crate) fn append<T>(to: &mut Vec<T>, more: &mut Vec<T>) {
    if more.is_empty() {
        return;
    }
    if to.is_empty() {
        std::mem::swap(to, more);
    } else {
        to.append(more);
    }
}

/// The writes and messages that a group produces in one step. The server sends the messages in
/// `send_after` when the writes in `log` are on disk (P1).
#[derive(Debug, Default)]
pub(crate) struct GroupOutput {
    pub log: Vec<WriteOp>,
    pub apply: Vec<WriteOp>,
    pub send: Vec<(NodeId, paxos::Message)>,
    pub send_after: Vec<(NodeId, paxos::Message)>,
    pub chunks: Vec<paxos::ChunkWanted>,
    pub forget: Vec<paxos::SnapshotId>,
}

/// A decoded entry waiting to be applied.
#[derive(Debug)]
enum Head {
    Noop,
    Command(Box<Logged>),
    Configuration(Box<Configuration>),
}

impl Head {
    /// The timestamp that must have passed before the entry takes effect (X8).
    fn wait_for(&self) -> Option<Timestamp> {
        match self {
            Head::Command(command) => command.command().and_then(Manager::wait_for),
            Head::Noop | Head::Configuration(_) => None,
        }
    }
}

/// One replica of a group; see the [module documentation](self).
#[derive(Debug)]
pub struct Group {
    id: GroupId,
    node: NodeId,
    replica: Replica,
    manager: Manager,
    /// Decoded entries that are chosen but not yet applied, in slot order. The first entry is
    /// waiting for its timestamp to pass.
    heads: VecDeque<(Slot, Head)>,
    levels: Levels,
    /// The commands that this leader has proposed, with their ballots. They are cached to avoid
    /// decoding them again when they are chosen.
    proposed: BTreeMap<Slot, (Ballot, Box<Logged>)>,
    /// The slot of a chosen command that this program cannot read, and the error. Neither this
    /// command nor any later one is applied (E6).
    unreadable: Option<(Slot, CodecError)>,
    /// The snapshot that this replica is receiving.
    arriving: IncomingSnapshot,
    /// The members, as of the last applied entry.
    descriptor: Descriptor,
    /// When a leader next calls the manager's `tick`.
    tick_at: Timestamp,
    questions: Questions,
    /// The work that waits for the renewal of a lapsed lease.
    waiting: Vec<Work>,
    /// Whether that renewal was under way at the end of the last step.
    renews: bool,
    sizes: Sizes,
    /// The records and the bytes that this step has applied.
    applied: (usize, usize),
}

impl Group {
    /// Reads a replica from disk. If the group is not on disk, creates a non-member replica with a
    /// new seat (P9). For `granted`, see [`meta::granted`].
    ///
    /// # Errors
    /// I/O errors and corruption.
    pub fn recover(
        id: GroupId,
        node: NodeId,
        settings: &Settings,
        engine: &dyn Engine,
        granted: &BTreeMap<NodeId, Timestamp>,
    ) -> Result<Group, StorageError> {
        let recovered = meta::recover(engine, id)?;
        let config = settings.paxos(id, node);
        let stored = match recovered.stored {
            Some(mut stored) => {
                // L1: while the group slept, the server may have extended the replica's vote. Use
                // whichever expiry time is later.
                let holder = granted.get(&stored.hard.vote.node).copied().unwrap_or_default();
                stored.hard.vote_until = stored.hard.vote_until.max(holder);
                stored
            }
            None => {
                let seat = paxos::new_seat(&mut SeededRng::seed_from_u64(config.seed));
                let identity = meta::Identity { seat, ..meta::Identity::default() };
                engine.write(&[meta::identity_op(id, identity)], Durability::Synced)?;
                Stored { seat, ..Stored::default() }
            }
        };
        let hard = stored.hard;
        let replica = Replica::recover(config, stored);
        if replica.hard_state() != hard {
            // Recovery changed the hard state because the log needs repair. Persist the new hard
            // state before writing to the log again.
            engine.write(&[meta::hard_state_op(id, replica.hard_state())], Durability::Synced)?;
        }
        let mut manager = Manager::new(id, settings.txn, recovered.replicated);
        manager.set_staged(meta::staged(engine, id)?);
        let (at, configuration) = meta::configuration(engine, id)?;
        Ok(Group {
            id,
            node,
            replica,
            manager,
            heads: VecDeque::new(),
            levels: settings.levels,
            proposed: BTreeMap::new(),
            unreadable: None,
            arriving: IncomingSnapshot::default(),
            descriptor: describe(id, at, &configuration),
            tick_at: Timestamp::MIN,
            questions: Questions::default(),
            waiting: Vec::new(),
            renews: false,
            sizes: Sizes::REAL,
            applied: (0, 0),
        })
    }

    /// The Paxos replica, for checkers and status.
    pub fn replica(&self) -> &Replica {
        &self.replica
    }

    /// The transaction manager, for checkers and status.
    pub fn manager(&self) -> &Manager {
        &self.manager
    }

    /// Takes the server's length of votes, and its round trip.
    pub(crate) fn keep_pace(&mut self, pacer: &Pacer) {
        let round_trip_us = pacer.round_trip_ms * 1_000;
        self.replica.set_lease(pacer.lease_ms);
        self.replica.set_round_trip(round_trip_us);
        self.manager.set_round_trip(round_trip_us);
    }

    pub(crate) fn set_sizes(&mut self, sizes: Sizes) {
        self.sizes = sizes;
        self.manager.set_sizes(sizes);
    }

    /// Holds portions back while the disk or the log needs a pause (Z2, Z22, P17), and limits locks (Z23).
    pub(crate) fn set_limits(&mut self, disks: &Disks, are_locks_scarce: bool) {
        self.manager.set_locks_scarce(are_locks_scarce);
        self.replica.set_shortages(disks.shortages(self.node));
        let is_full = !self.manager.staged().is_empty() && self.is_log_full();
        self.manager.set_congested(disks.is_busy || is_full, self.starved(disks));
    }

    /// Ends a step, and returns its work (Z16).
    pub(crate) fn take_work(&mut self) -> usize {
        self.applied = (0, 0);
        self.manager.take_work()
    }

    /// Whether further entries must wait for the next step (Z1).
    fn has_applied_a_portion(&self) -> bool {
        self.applied.0 >= self.sizes.portion_keys || self.applied.1 >= self.sizes.portion_bytes
    }

    /// Processes a Paxos message. If it grants a vote, that lasts `vote_ms`.
    pub(crate) fn paxos(
        &mut self,
        now: Interval,
        from: ReplicaId,
        message: paxos::Message,
        vote_ms: u64,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) {
        if let paxos::Message::Chunk { chunk, .. } = &message
            && !IncomingSnapshot::is_part(&chunk.data)
        {
            return; // the checksum is valid, but the data is not a snapshot part
        }
        let mut px = paxos::Output::default();
        self.replica.step_with_vote(now, from, message, vote_ms, &mut px);
        self.follow_role(now, out, mine);
        self.take(px, mine);
        self.settle(now, out, mine);
    }

    /// Sends a snapshot part that was read from disk to the member that needs it.
    pub(crate) fn chunk_read(
        &mut self,
        now: Interval,
        id: ChunkId,
        base: Base,
        content: ChunkContent,
        mine: &mut GroupOutput,
    ) {
        let mut px = paxos::Output::default();
        self.replica.chunk_read(now, id, base, content, &mut px);
        self.take(px, mine);
    }

    /// Processes a message from another group's transaction manager.
    pub(crate) fn peer(
        &mut self,
        now: Interval,
        message: proto::peer::PeerMessage,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) {
        self.begin(now, Work::Peer(message), out, mine);
    }

    /// Marks the transactions of a client that has lost its connection.
    pub(crate) fn client_left(
        &mut self,
        now: Interval,
        client: u64,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) {
        self.after_waiting(now, Work::ClientLeft(client), out, mine);
    }

    /// Processes a client's request.
    pub(crate) fn request(
        &mut self,
        now: Interval,
        id: RequestId,
        call: Call,
        disks: &mut Disks,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) {
        let operation = &call.operation;
        if let Operation::Status = operation {
            let body = ReplyBody::Status(self.status());
            let reply = Reply { ballot: self.replica.promised(), body };
            return out.reply.push(Answer { id, result: Ok(reply), lease_end: None });
        }
        let allowed =
            self.levels.check(operation).and_then(|()| self.check_space(now, operation, disks));
        self.begin(now, Work::Call(id, call, allowed), out, mine);
    }

    fn serve(
        &mut self,
        now: Interval,
        id: RequestId,
        call: Call,
        allowed: Result<(), Error>,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) {
        let Call { ballot, deadline, operation, generation, .. } = call;
        let proposes = proposes(&operation);
        if matches!(operation, Operation::Members(_) | Operation::Transfer { .. }) {
            return self.govern(now, id, operation, out, mine);
        }
        let refusal = if generation < self.descriptor.generation {
            // X12: the client's group descriptor is stale.
            Some(Error::StaleRoute { descriptor: Some(Box::new(self.descriptor.clone())) })
        } else if self.replica.is_removed() {
            Some(Error::StaleRoute { descriptor: None })
        } else if now.after(deadline) {
            Some(Error::DeadlineExceeded("the request arrived after its deadline".into()))
        } else if deadline > now.latest().plus_micros(DEADLINE_US_MAX) {
            Some(Error::InvalidArgument("the deadline lies too far in the future".into()))
        } else if let Some(reason) = self.unservable() {
            Some(Error::FailedPrecondition(reason))
        } else if matches!(operation, Operation::Snapshot { .. } | Operation::SafeTime { .. }) {
            return self.read(now, id, deadline, operation, out, mine);
        } else if !self.serves(now) {
            Some(Error::NotLeader { hint: self.hint() })
        } else if let Err(error) = allowed {
            Some(error)
        } else if proposes && !self.replica.admits() {
            let message = format!("{} has too many entries to replicate; try again", self.id);
            Some(Error::ResourceExhausted(message))
        } else {
            None
        };
        if let Some(error) = refusal {
            return out.reply.push(Answer { id, result: Err(error), lease_end: None });
        }
        let mut fx = Effects::default();
        self.manager.call(now, id, (ballot, deadline), operation, &mut fx);
        self.carry_out(fx, out, mine);
    }

    /// Whether the replica sleeps (P5), rests or ends a rest (L10). A leader then serves at once, or
    /// after one sync, whatever its own lease says.
    pub fn is_dormant(&self) -> bool {
        self.replica.asleep().is_some() || self.replica.rests() || self.renews
    }

    /// Whether the group holds keys. A group without keys is not told about pinned snapshots.
    pub(crate) fn holds_keys(&self) -> bool {
        self.manager.holdings().ranges().next().is_some()
    }

    fn hint(&self) -> Option<NodeId> {
        let hint = self.replica.transferring().or(self.replica.leader_hint());
        hint.filter(|leader| *leader != self.node)
    }

    /// Removes and returns the scans that the manager has requested.
    pub(crate) fn take_scans(&mut self) -> Vec<Scan> {
        self.manager.take_scans()
    }

    /// Processes the result of a read.
    pub(crate) fn read_done(
        &mut self,
        now: Interval,
        tag: ReadTag,
        found: Found,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) {
        let mut fx = Effects::default();
        self.manager.read_done(now, tag, found, &mut fx);
        self.carry_out(fx, out, mine);
    }

    /// Extends the leader's lease; see [`Replica::count_vote`].
    pub(crate) fn count_vote(&mut self, member: NodeId, until: Timestamp) {
        self.replica.count_vote(member, until);
        if let Some(end) = self.replica.lease_end() {
            self.manager.lease(end);
        }
    }

    /// Postpones the expiry of the replica's vote; see [`Replica::extend_vote`].
    pub(crate) fn extend_vote(&mut self, until: Timestamp) {
        self.replica.extend_vote(until);
    }

    /// Discards all clock-dependent state after a clock fault; see [`Replica::clock_mended`].
    /// `longest_ms` is the length of the longest vote that the server has granted.
    pub(crate) fn clock_mended(
        &mut self,
        now: Interval,
        longest_ms: u64,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) {
        let mut px = paxos::Output::default();
        self.replica.set_lease(longest_ms);
        self.replica.clock_mended(now, &mut px);
        self.tick_at = Timestamp::MIN;
        self.forget_questions();
        self.follow_role(now, out, mine);
        self.take(px, mine);
    }

    /// Tolerates a slow disk up to the time `until`; see [`Replica::tolerate_slow_disk`].
    pub(crate) fn tolerate_slow_disk(&mut self, until: Timestamp) {
        self.replica.tolerate_slow_disk(until);
    }

    /// Sets the levels. The universe level is never lowered, because the group may already have
    /// learned a higher level from a command in its log.
    pub(crate) fn set_levels(&mut self, levels: Levels) {
        let universe = levels.universe.max(self.levels.universe);
        self.levels = Levels { universe, ..levels };
    }

    /// Wakes the group; see [`Replica::wake`].
    pub(crate) fn wake(&mut self, now: Interval) {
        self.replica.wake(now);
        self.tick_at = Timestamp::MIN;
    }

    /// Runs the timers that are due.
    pub(crate) fn tick(&mut self, now: Interval, out: &mut Output, mine: &mut GroupOutput) {
        self.replica.set_idle(self.manager.quiet_until().is_some() && self.waiting.is_empty());
        if now.after(self.replica.wake_at()) {
            let mut px = paxos::Output::default();
            self.replica.tick(now, &mut px);
            self.take(px, mine);
            self.follow_role(now, out, mine);
        }
        // The manager has its own timer, `tick_at`, separate from the heartbeat timer. A sleeping
        // group sends no heartbeats, but its manager still has work from time to time.
        if self.manager.serving().is_some() && now.after(self.tick_at) {
            self.tick_at = now.latest().plus_micros(TICK_US);
            let mut px = paxos::Output::default();
            self.replica.advance_truncation(now, &mut px);
            self.take(px, mine);
            let mut fx = Effects::default();
            self.manager.tick(now, &mut fx);
            self.carry_out(fx, out, mine);
            if self.replica.asleep().is_none() {
                self.tell_members(now, out);
            }
        }
        self.settle(now, out, mine);
    }

    /// Sends the proposals of this step as one batch (P5). Returns the time after which
    /// [`tick`](Self::tick) must be called.
    pub(crate) fn finish(
        &mut self,
        now: Interval,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) -> Timestamp {
        self.resume(now, out, mine);
        let mut px = paxos::Output::default();
        self.replica.flush(now, &mut px);
        self.take(px, mine);
        self.settle(now, out, mine);
        let head = self.heads.front().filter(|_| !self.replica.wants_tablet());
        let head = head.map(|(_, head)| head.wait_for().unwrap_or(Timestamp::MIN));
        self.renews = self.replica.renews(now);
        let is_quiet = self.is_dormant() && !self.renews;
        let quiet = is_quiet.then(|| self.manager.quiet_until()).flatten();
        let tick = self.manager.serving().map(|_| quiet.unwrap_or(self.tick_at).max(self.tick_at));
        let hand_over = self.replica.may_hand_over().then(|| self.manager.bound_until()).flatten();
        let wakes = [head, tick, hand_over].into_iter().flatten();
        let reads = self.finish_reads(now, out, mine);
        wakes.fold(self.replica.wake_at().min(reads), Timestamp::min)
    }

    /// Whether this replica can serve requests: it is the leader, has applied its opening no-op,
    /// has a valid lease (L6, P3), and is not stepping down (P10).
    fn serves(&self, now: Interval) -> bool {
        let lease = self.replica.lease_end().is_some_and(|end| now.before(end));
        lease
            && self.manager.serving().is_some()
            && self.manager.serving() == self.replica.leading()
            && !self.replica.steps_down()
            && !self.replica.wants_tablet()
    }

    /// Applies chosen entries and handles leadership changes until the state is stable.
    fn settle(&mut self, now: Interval, out: &mut Output, mine: &mut GroupOutput) {
        self.follow_role(now, out, mine);
        while !self.replica.wants_tablet() {
            self.take_chosen(now, out, mine);
            let Some((slot, head)) = self.heads.pop_front() else { break };
            let early = head.wait_for().is_some_and(|at| !now.after(at));
            let follows = self.manager.serving().is_none();
            let skips_wait = has_fault(txn::plants::COMMIT_WAIT_OFF)
                || (has_fault(plants::FOLLOWER_APPLIES_EARLY) && follows);
            if early && !skips_wait && !self.replica.is_witness() || self.has_applied_a_portion() {
                self.heads.push_front((slot, head)); // until its timestamp has passed (X8, Z1)
                break;
            }
            self.apply(now, slot, head, out, mine);
            self.follow_role(now, out, mine);
        }
        self.hand_over(now, out, mine);
    }

    /// Applies one entry. A witness applies configurations, but skips commands.
    fn apply(
        &mut self,
        now: Interval,
        slot: Slot,
        head: Head,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) {
        let ballot = self.replica.ballot_at(slot).expect("an applied entry is in the log");
        let position = Position { ballot, slot };
        let mut fx = Effects::default();
        let mut changed = Changed::default();
        match head {
            Head::Command(command) if !self.replica.is_witness() => {
                changed = self.manager.apply_logged(now, *command, &mut fx);
            }
            Head::Configuration(configuration) => {
                self.descriptor = describe(self.id, position, &configuration);
                mine.apply.push(meta::configuration_op(self.id, position, &configuration));
            }
            Head::Command(_) | Head::Noop => {}
        }
        let applied = meta::Applied { position, at: self.manager.replicated().applied_at };
        let before = mine.apply.len();
        self.applied.0 += changed.changes.len();
        meta::changed_ops(self.id, applied, changed, &mut mine.apply);
        self.applied.1 +=
            mine.apply[before..].iter().map(WriteOp::payload_bytes).sum::<u64>() as usize;
        let mut px = paxos::Output::default();
        self.replica.applied(now, slot, &mut px);
        self.take(px, mine);
        self.carry_out(fx, out, mine);
    }

    /// Decodes chosen entries, in slot order. A leader also passes the commands to its transaction
    /// manager before they are applied.
    fn take_chosen(&mut self, now: Interval, out: &mut Output, mine: &mut GroupOutput) {
        let applied = self.replica.slots().applied;
        let mut slot = self.heads.back().map_or(applied, |(slot, _)| *slot).next();
        // A leader decodes many entries ahead, because its transaction manager uses them before
        // they are applied. A follower needs only the next entry.
        let ahead = if self.manager.serving().is_some() { HEADS_MAX } else { 1 };
        while self.heads.len() < ahead
            && self.unreadable.is_none()
            && let Some(payload) = self.replica.chosen_at(slot)
        {
            let head = match payload {
                Payload::Noop => Head::Noop,
                Payload::Command(_) if self.replica.is_witness() => Head::Noop,
                Payload::Configuration(configuration) => {
                    Head::Configuration(Box::new(configuration.clone()))
                }
                // If this leader proposed the command, use the cached copy instead of decoding the
                // bytes. Under the same ballot, a slot always has the same value.
                Payload::Command(bytes) => match self.proposed.remove(&slot) {
                    Some((ballot, command)) if self.replica.ballot_at(slot) == Some(ballot) => {
                        Head::Command(command)
                    }
                    _ => match self.levels.decode(bytes) {
                        Ok(command) => Head::Command(Box::new(command)),
                        Err(error) => return self.stop_at(slot, error),
                    },
                },
            };
            if let Head::Command(command) = &head {
                // A leader never proposes a command above the universe level (E2), so the universe
                // must be at least at this command's level.
                self.levels.universe = self.levels.universe.max(self.levels.of(command));
                if let Some(command) =
                    command.command().filter(|_| self.manager.serving().is_some())
                {
                    let mut fx = Effects::default();
                    self.manager.chosen(now, command, &mut fx);
                    self.carry_out(fx, out, mine);
                }
            }
            self.heads.push_back((slot, head));
            slot = slot.next();
        }
    }

    fn follow_role(&mut self, now: Interval, out: &mut Output, mine: &mut GroupOutput) {
        let leading = self.replica.leading();
        if self.manager.serving().is_some() && self.manager.serving() != leading {
            self.proposed.clear();
            let mut fx = Effects::default();
            self.manager.follow(&mut fx);
            self.carry_out(fx, out, mine);
        }
        let (Some(ballot), Some(start), Some(end)) =
            (leading, self.replica.lease_start(), self.replica.lease_end())
        else {
            return;
        };
        // A witness has no data to serve, so its transaction manager never acts as leader. Its
        // Paxos replica is the leader only until a replica with a tablet can take over.
        if self.manager.serving().is_some() {
            self.manager.lease(end);
        } else if self.replica.opened() && now.before(end) && !self.replica.is_witness() {
            self.manager.lead(ballot, start, end);
        }
    }

    /// Most calls of the manager have no effects.
    #[inline]
    fn carry_out(&mut self, fx: Effects, out: &mut Output, mine: &mut GroupOutput) {
        let steps = self.manager.take_steps();
        if steps.len() + fx.propose.len() + fx.reply.len() + fx.read.len() + fx.send.len() > 0 {
            self.carry_out_some(steps, fx, out, mine);
        }
    }

    fn carry_out_some(
        &mut self,
        steps: Vec<staging::Step>,
        fx: Effects,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) {
        let Effects { propose, reply, read, send } = fx;
        let steps = steps.into_iter().map(Logged::Step);
        for command in steps.chain(propose.into_iter().map(Logged::Command)) {
            let mut px = paxos::Output::default();
            let level = self.levels.of(&command);
            let universe = self.levels.universe;
            let allowed = level <= universe || has_fault(plants::LEVEL_IGNORED);
            assert!(allowed, "E2: a command of level {level}, not {universe}");
            let bytes = Bytes::from(command.encode());
            let slot = self.replica.propose(bytes, &mut px);
            let slot = slot.expect("only a leader's manager proposes");
            if let Logged::Command(command) = &command {
                self.manager.proposed(slot, command);
            }
            self.proposed.insert(slot, (self.replica.promised(), Box::new(command)));
            self.take(px, mine);
        }
        let ballot = self.replica.promised();
        for (id, answer) in reply {
            // L6: replies to locking reads and safe-time queries are valid only during the lease.
            // The reply to a read at a safe timestamp stays valid (R2).
            let leased = matches!(answer, Ok(ReplyBody::Read { .. } | ReplyBody::SafeTime(_)));
            // R5: only the leader is guaranteed to know about all pinned snapshots, so a follower
            // returns `NotLeader` instead of `SnapshotTooOld`.
            let too_old = matches!(answer, Err(Error::SnapshotTooOld { .. }));
            let leads = self.manager.serving().is_some();
            let lease_end =
                (leased || too_old && leads).then(|| self.replica.lease_end()).flatten();
            let result = match answer {
                Err(_) if too_old && lease_end.is_none() => {
                    Err(Error::NotLeader { hint: self.hint() })
                }
                answer => answer.map(|body| Reply { ballot, body }),
            };
            out.reply.push(Answer { id, result, lease_end });
        }
        out.read.extend(read.into_iter().map(|job| (self.id, job)));
        // Route messages for other groups through this node, which delivers or forwards them
        // (`server/relay.rs`). If this node has a replica of the receiving group, that replica may
        // be the leader or know the leader.
        out.send.extend(send.into_iter().map(|message| (self.node, Message::Txn(message))));
    }

    fn take(&mut self, mut px: paxos::Output, mine: &mut GroupOutput) {
        for write in px.writes {
            self.write(write, mine);
        }
        append(&mut mine.chunks, &mut px.read);
        append(&mut mine.forget, &mut px.forget);
        append(&mut mine.send, &mut px.send);
        append(&mut mine.send_after, &mut px.send_after);
    }

    /// Converts a Paxos write to storage operations. A snapshot also replaces the transaction
    /// manager's state.
    fn write(&mut self, write: paxos::Write, mine: &mut GroupOutput) {
        match &write {
            paxos::Write::StageFirst(_) => self.arriving = IncomingSnapshot::default(),
            paxos::Write::Install { .. } | paxos::Write::Rebirth(..) => {
                self.heads.clear();
                self.go_on();
            }
            _ => {}
        }
        match write {
            paxos::Write::StageFirst(data) => {
                mine.log.push(WriteOp::DropStage { group: self.id });
                self.arriving.take(&data, self.id, &mut mine.log);
            }
            paxos::Write::StageMore(data) => self.arriving.take(&data, self.id, &mut mine.log),
            paxos::Write::Install { base, keep_log } => {
                let IncomingSnapshot { replicated, staged } = std::mem::take(&mut self.arriving);
                meta::install_ops(self.id, &base, keep_log, &replicated, &mut mine.log);
                staged
                    .iter()
                    .for_each(|(txn, of)| meta::staged_ops(self.id, *txn, of, &mut mine.log));
                self.manager.replaced(replicated);
                self.manager.set_staged(staged);
                self.descriptor = describe(self.id, base.configured_at, &base.configuration);
            }
            paxos::Write::Bury(seat) => {
                self.manager.dropped();
                let identity = meta::Identity { seat, removed: true, ..self.identity() };
                mine.log.push(WriteOp::DropTablet { group: self.id });
                mine.log.push(meta::identity_op(self.id, identity));
            }
            paxos::Write::Invited(seat, invited) => {
                let identity = meta::Identity { seat, removed: false, invited };
                mine.log.push(meta::identity_op(self.id, identity));
            }
            paxos::Write::Rebirth(seat, invited) => {
                let identity = meta::Identity { seat, removed: false, invited };
                meta::rebirth_ops(self.id, identity, &mut mine.log);
                self.manager.replaced(Replicated::default());
                self.descriptor = Descriptor { group: self.id, ..Descriptor::default() };
            }
            other => meta::log_ops(self.id, other, &mut mine.log),
        }
    }

    fn identity(&self) -> meta::Identity {
        let replica = &self.replica;
        meta::Identity {
            seat: replica.seat(),
            removed: replica.is_removed(),
            invited: replica.invited(),
        }
    }

    /// The members, as of the last applied entry.
    pub fn descriptor(&self) -> &Descriptor {
        &self.descriptor
    }

    /// The target membership of the change in progress. `None` on followers, or if no change is in
    /// progress.
    pub fn changing(&self) -> Option<Members> {
        let Wanted { voters, witnesses, learners } = self.replica.changing_to()?;
        Some(Members { voters, witnesses, learners })
    }

    /// The group's status as seen by this replica.
    pub fn status(&self) -> GroupStatus {
        let (_, configuration) = self.replica.configuration();
        let members = members_of(configuration);
        let Slots { first, last, chosen, applied } = self.replica.slots();
        let replicated = self.manager.replicated();
        GroupStatus {
            group: self.id,
            node: self.node,
            leader: self.replica.leader_hint(),
            ballot: self.replica.promised(),
            lease_end: self.replica.lease_end(),
            last,
            chosen,
            applied,
            first,
            safe_time: replicated.applied_at,
            prepared: replicated.prepared.len() as u64,
            lock_holders: self.manager.lock_holders() as u64,
            members,
            joint: configuration.is_joint(),
            changing: self.changing(),
            repairing: self.replica.is_in_repair() || self.replica.wants_tablet(),
            generation: self.descriptor.generation,
            asleep: self.is_dormant(),
            removed: self.replica.is_removed(),
            stopped: self.stopped(),
        }
    }
}

/// Whether a request can write rows. Such requests are refused while the leader has too many
/// entries waiting to be chosen.
fn proposes(operation: &Operation) -> bool {
    matches!(
        operation,
        Operation::Prepare(_) | Operation::Commit(_) | Operation::Copy(_) | Operation::Stage(_)
    )
}

/// Converts a Paxos configuration to `Members`. During a joint configuration, the outgoing voters
/// are listed as learners, because the group may still need them.
fn members_of(configuration: &Configuration) -> Members {
    let Configuration { voters, members, .. } = configuration;
    let witness = |node: &NodeId| configuration.is_witness(*node);
    Members {
        voters: voters.clone(),
        witnesses: voters.iter().copied().filter(witness).collect(),
        learners: members.keys().copied().filter(|node| !voters.contains(node)).collect(),
    }
}

fn describe(group: GroupId, at: Position, configuration: &Configuration) -> Descriptor {
    Descriptor { group, generation: at.slot.0, members: members_of(configuration) }
}
