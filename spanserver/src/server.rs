//! All groups of one server, or of one of its shards. Routes events, and holds messages back until
//! the disk has synced.

mod answer;
mod horizon;
mod message;
mod relay;
mod retire;
mod touched;

pub use answer::Answer;
pub use horizon::Horizons;
pub use message::{Beat, BeatTaken, Message};

use crate::beats::{Beats, Outcome};
use crate::disks::Disks;
use crate::envelope::{Envelope, Pace};
use crate::group::{Group, GroupOutput, append};
use crate::levels::Levels;
use crate::meta;
use crate::pacer::Pacer;
use crate::plants;
use crate::settings::Settings;
use crate::snapshot::Chunk;
use crate::storage::{Engine, StorageError, WriteOp};
use crate::timers::Wakes;
use paxos::{ChunkWanted, ReplicaId, SnapshotId};
use proto::level::OLDEST;
use proto::operation::Call;
use proto::plant::has_fault;
use proto::request::{Certificate, Found, Provenance, Reply, ReplyBody};
use proto::{Error, GroupId, NodeId};
use relay::Unrelayed;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use touched::Touched;
use truetime::key::{Key, Tagger};
use truetime::{Interval, Status, Timestamp};
use txn::direct::DirectRead;
use txn::server::{Purpose, ReadJob, ReadTag, RequestId, Scan};
use txn::sizes::Sizes;

/// The size at which a write or message counts as *long*, meaning too slow for heartbeats to wait
/// behind.
pub(crate) const LONG_BYTES: usize = 1 << 20;

/// The assumed throughput of a slow disk, in bytes per millisecond.
const DISK_BYTES_PER_MS: u64 = 16 << 10;
/// While portions advance, a disk may have so many to flush. A leader then keeps its groups (Z11).
const PORTIONS_AHEAD: u64 = 64;

/// An input to [`Server::advance`].
#[derive(Debug)]
pub enum Input {
    /// A message from a server, which may be this one.
    Envelope(NodeId, Envelope),
    /// A client's call, and an id that is echoed in the reply.
    Call(RequestId, Call),
    /// The client with this id has lost its connection (X25).
    ClientLeft(u64),
    /// The disk has synced this batch and all earlier ones.
    Persisted {
        /// The batch number, as in [`Persist::batch`].
        batch: u64,
    },
    /// A read has finished.
    ReadDone {
        /// The group.
        group: GroupId,
        /// The read's tag, as in [`ReadJob::tag`].
        tag: ReadTag,
        /// The result.
        found: Found,
    },
    /// A read has met damage on the disk (Y4).
    ReadFailed(GroupId, ReadTag),
    /// A group's tablet has rows in a damaged file (Y4).
    Damaged(GroupId),
    /// A part of a snapshot was read.
    ChunkRead(Chunk),
    /// The process is shutting down gracefully. The server steps down in every group as soon as all
    /// timestamps that it assigned have passed (P10, L5). [`Server::has_retired`] then returns
    /// true.
    Retire,
}

/// A batch for the log. Write the batch atomically, sync it, then send [`Input::Persisted`].
#[derive(Debug)]
pub struct Persist {
    /// The batch number. It increases by one with each batch that this server writes.
    pub batch: u64,
    /// The operations; never empty.
    pub ops: Vec<WriteOp>,
}

/// The actions that a step requests. Execute the fields from top to bottom. The order matters,
/// because `apply` must be visible to the reads of this step and to reads that follow its replies.
#[derive(Debug, Default)]
pub struct Output {
    /// Operations to write immediately, without a sync.
    pub apply: Vec<WriteOp>,
    /// A batch to write with a sync. The next step need not wait for it.
    pub persist: Option<Persist>,
    /// Messages to send to servers.
    pub send: Vec<(NodeId, Message)>,
    /// The pace to send with each message.
    pub pace: Pace,
    /// Snapshots that are no longer needed, for [`Pins::forget`](crate::Pins::forget).
    pub forget: Vec<(GroupId, SnapshotId)>,
    /// Snapshot parts to read with [`Pins::read_chunk`](crate::Pins::read_chunk).
    pub chunks: Vec<(GroupId, ChunkWanted)>,
    /// Reads to execute. Return each result as an [`Input::ReadDone`].
    pub read: Vec<(GroupId, ReadJob)>,
    /// Scans to execute together with the reads, and to answer in the same way.
    pub scans: Vec<(GroupId, Scan)>,
    /// Replies to clients. Send each one with [`Answer::leave`].
    pub reply: Vec<Answer>,
    /// Call [`Server::advance`] again after this timestamp, even if there are no events.
    pub wake_after: Timestamp,
    /// The most keys and records that one group has handled in this step (Z16).
    pub work: usize,
}

/// Maps each group to the nodes that host its replicas, as last set by the runtime. May be stale.
pub type Places = BTreeMap<GroupId, Vec<NodeId>>;

/// A message to send once the disk has synced, and its recipient.
type Waiting = (NodeId, Message);

/// The messages that wait for one batch.
#[derive(Debug)]
struct Held {
    batch: u64,
    messages: Vec<Waiting>,
    /// The length of the shortest vote among them.
    vote_ms: u64,
}

/// All groups of one server or shard; see the [module documentation](self).
#[derive(Debug)]
pub struct Server {
    node: NodeId,
    groups: BTreeMap<GroupId, Group>,
    /// The groups' timers.
    wakes: Wakes,
    /// Messages waiting for a batch to be synced, oldest first (P1).
    held: VecDeque<Held>,
    pacer: Pacer,
    /// The pace of the messages that leave in this step.
    pace: Pace,
    beats: Beats,
    /// The messages, writes and wake-ups that `beats` has requested in this step.
    beaten: Outcome,
    /// Whether the clock has recovered from a fault since the last step.
    clock_mended: bool,
    /// The clock's provider and status (T6).
    clock: Option<(&'static str, Status)>,
    /// The locations of groups, including those without a replica here.
    places: Arc<Places>,
    /// For each group with large work, the size of its unwritten portions and of its locks (Z22, Z23).
    large: BTreeMap<GroupId, (u64, usize)>,
    are_locks_scarce: bool,
    unrelayed: Unrelayed,
    certificate_key: Option<Tagger>,
    levels: Levels,
    next_batch: u64,
    sizes: Sizes,
    /// The caller keeps this up to date.
    pub disks: Disks,
    /// The memory for the locks of the node's other shards.
    pub other_lock_bytes: usize,
}

impl Server {
    /// Recovers a server with the given groups from disk.
    ///
    /// # Errors
    /// I/O errors and corruption.
    pub fn recover(
        node: NodeId,
        groups: impl IntoIterator<Item = GroupId>,
        settings: &Settings,
        engine: &dyn Engine,
    ) -> Result<Server, StorageError> {
        let groups: BTreeSet<GroupId> = groups.into_iter().collect();
        let shard = groups.first().copied().unwrap_or_default();
        Server::recover_shard(node, shard, groups, settings, engine)
    }

    /// Recovers one shard of a node; all shards share the node's disk. Votes granted by the shard's
    /// sleeping groups are stored under the id `shard`, so each shard needs a different id (L1).
    ///
    /// # Errors
    /// I/O errors and corruption.
    pub fn recover_shard(
        node: NodeId,
        shard: GroupId,
        groups: impl IntoIterator<Item = GroupId>,
        settings: &Settings,
        engine: &dyn Engine,
    ) -> Result<Server, StorageError> {
        let granted = meta::granted(engine)?;
        let groups = groups
            .into_iter()
            .map(|id| Ok((id, Group::recover(id, node, settings, engine, &granted)?)))
            .collect::<Result<BTreeMap<_, _>, StorageError>>()?;
        let mut wakes = Wakes::default();
        groups.keys().for_each(|id| wakes.set(*id, Timestamp::MIN));
        Ok(Server {
            node,
            groups,
            wakes,
            held: VecDeque::new(),
            pacer: Pacer::new(settings),
            pace: Pace::default(),
            beats: Beats::new(node, shard, settings, granted),
            beaten: Outcome::default(),
            clock_mended: false,
            clock: None,
            places: Arc::default(),
            large: BTreeMap::new(),
            are_locks_scarce: false,
            other_lock_bytes: 0,
            unrelayed: Unrelayed::default(),
            certificate_key: settings.certificate_key.as_ref().map(Key::tagger),
            levels: settings.levels,
            next_batch: 1,
            sizes: Sizes::REAL,
            disks: Disks::default(),
        })
    }

    /// Adds a group's replica to a running server. If this node was only invited to the group, its
    /// disk has no replica yet, so this creates a non-member replica with a new seat (P9).
    ///
    /// # Errors
    /// I/O errors and corruption.
    pub fn open(
        &mut self,
        id: GroupId,
        settings: &Settings,
        engine: &dyn Engine,
    ) -> Result<(), StorageError> {
        if !self.groups.contains_key(&id) {
            let granted = meta::granted(engine)?;
            let mut group = Group::recover(id, self.node, settings, engine, &granted)?;
            group.set_levels(self.levels);
            group.set_sizes(self.sizes);
            self.groups.insert(id, group);
            self.wakes.set(id, Timestamp::MIN);
        }
        Ok(())
    }

    /// Whether the server has a replica of the group.
    pub fn hosts(&self, id: GroupId) -> bool {
        self.groups.contains_key(&id)
    }

    /// The groups with a replica on this server.
    pub fn groups(&self) -> impl Iterator<Item = (GroupId, &Group)> {
        self.groups.iter().map(|(id, group)| (*id, group))
    }

    /// Reports that the clock was wrong since the last step ([`truetime::Status::Broken`]) and has
    /// recovered. The next step first gives up all leases and renews all votes, because both depend
    /// on the clock (T5, L1, L2).
    pub fn clock_mended(&mut self) {
        self.clock_mended = true;
    }

    /// Sets the group locations, so that local groups can send messages to groups that have no
    /// replica on this server (X6, X10).
    pub fn set_places(&mut self, places: Arc<Places>) {
        self.places = places;
    }

    /// The space that the unwritten portions of all groups will need (Z22).
    pub fn owed_bytes(&self) -> u64 {
        self.large.values().map(|(owed, _)| *owed).fold(0, u64::saturating_add)
    }

    /// The memory for the locks of large transactions in all groups (Z23).
    pub fn lock_bytes(&self) -> usize {
        self.large.values().map(|(_, locks)| locks).sum()
    }

    /// Shrinks the portions, before the first step of a simulation (Z18).
    pub fn set_sizes(&mut self, sizes: Sizes) {
        self.sizes = sizes;
        self.groups.values_mut().for_each(|group| group.set_sizes(sizes));
    }

    /// The groups whose logs are full (P17).
    pub(crate) fn full_logs(&self) -> impl Iterator<Item = GroupId> {
        self.groups.iter().filter(|(_, group)| group.is_log_full()).map(|(id, _)| *id)
    }

    /// Sets the length of leases that the universe asks for (L9).
    pub fn set_lease(&mut self, lease_ms: u64) {
        self.pacer.wanted_ms = lease_ms;
    }

    /// Says whether the clock is `cluster`. Votes then also cover 4ε.
    pub fn set_cluster_time(&mut self, is_used: bool) {
        self.pacer.has_cluster_time = is_used;
    }

    /// The length of the votes that this server grants.
    pub fn lease_ms(&self) -> u64 {
        self.pacer.lease_ms
    }

    /// The longest round trip that this server or a peer has measured.
    pub fn round_trip(&self) -> Duration {
        Duration::from_millis(self.pacer.round_trip_ms)
    }

    /// Fixes the length of votes for one step. Votes of earlier steps may leave in it too (L8).
    fn set_pace(&mut self, now: Interval) {
        self.pacer.update(now);
        self.beats.set_lease(self.pacer.lease_ms);
        let waiting = self.held.iter().map(|held| held.vote_ms);
        self.pace = self.pacer.pace(waiting.fold(self.pacer.lease_ms, u64::min));
    }

    /// The levels of the program, its folder and the universe.
    pub fn levels(&self) -> Levels {
        self.levels
    }

    /// Sets the level that is recorded in the data folder. The universe level may rise to that
    /// level at any time (E4).
    pub fn folder_names(&mut self, level: u32) {
        self.set_levels(Levels { folder: level.max(OLDEST), ..self.levels });
    }

    /// Sets the universe level, up to which data may be written. Requests that need a newer level
    /// are refused (E2).
    pub fn may_write(&mut self, level: u32) {
        self.set_levels(Levels { universe: level.max(OLDEST), ..self.levels });
    }

    fn set_levels(&mut self, levels: Levels) {
        self.levels = levels;
        self.groups.values_mut().for_each(|group| group.set_levels(levels));
    }

    /// Sets the clock's provider and status, which the server records in commit certificates (X13,
    /// T6).
    pub fn clock_is(&mut self, provider: &'static str, status: Status) {
        self.clock = Some((provider, status));
    }

    /// Processes a batch of inputs at one instant.
    pub fn advance(&mut self, now: Interval, inputs: impl IntoIterator<Item = Input>) -> Output {
        let mut out = Output::default();
        let (mut scans, mut work) = (Vec::new(), 0);
        let mut touched = Touched::default();
        self.set_pace(now);
        self.are_locks_scarce = self.lock_bytes() + self.other_lock_bytes >= self.sizes.lock_bytes;
        if std::mem::take(&mut self.clock_mended) {
            self.beats.clock_mended();
            let longest_ms = self.pacer.longest_ms;
            self.each_awake(|id, group| {
                group.clock_mended(now, longest_ms, &mut out, touched.of(id));
            });
        }
        for id in self.wakes.due(now) {
            if let Some(group) = self.awake(id) {
                group.tick(now, &mut out, touched.of(id));
            }
        }
        for input in inputs {
            match input {
                Input::Persisted { batch } => self.persisted(now, batch, &mut out, &mut touched),
                Input::ChunkRead(Chunk { group: id, id: chunk, base, content }) => {
                    if let Some(group) = self.awake(id) {
                        group.chunk_read(now, chunk, base, content, touched.of(id));
                    }
                }
                Input::ReadDone { group: id, tag, found } => {
                    if let Some(group) = self.awake(id) {
                        group.read_done(now, tag, found, &mut out, touched.of(id));
                    }
                }
                Input::ReadFailed(id, tag) => {
                    if let Some(group) = self.awake(id) {
                        group.read_failed(now, tag, &mut out, touched.of(id));
                    }
                }
                Input::Damaged(id) => {
                    if let Some(group) = self.awake(id) {
                        group.damaged(now, touched.of(id));
                    }
                }
                Input::Retire => self.retire(now, &mut out, &mut touched),
                Input::Envelope(from, one) => self.message(now, from, one, &mut out, &mut touched),
                Input::Call(id, call) => self.call(now, id, call, &mut out, &mut touched),
                Input::ClientLeft(client) => self.each_awake(|id, group| {
                    if group.has_clients() {
                        group.client_left(now, client, &mut out, touched.of(id));
                    }
                }),
            }
        }
        self.beats.tick(now, touched.ids(), &mut self.beaten);
        let Outcome { send, send_after, ops, wake } = std::mem::take(&mut self.beaten);
        for id in wake {
            if let Some(group) = self.awake(id) {
                group.wake(now);
                group.tick(now, &mut out, touched.of(id));
            }
        }
        out.send.extend(send);
        // Finish the step for each group that processed events. A group's messages to this server
        // can add more groups to `touched`. The loop still terminates, because each message is
        // delivered only once.
        let (mut persisted, mut stages) = (ops, false);
        let mut after: Vec<Waiting> = send_after;
        while let Some((id, mut mine)) = touched.pop_first() {
            if let Some(group) = self.groups.get_mut(&id) {
                self.wakes.set(id, group.finish(now, &mut out, &mut mine));
                self.beats.note(now, id, group.replica().asleep());
                work = work.max(group.take_work());
                match (group.owed_bytes(), group.manager().lock_bytes()) {
                    (0, 0) => self.large.remove(&id),
                    sizes => self.large.insert(id, sizes),
                };
                stages |= !mine.apply.is_empty() && !group.manager().staged().is_empty();
                scans.extend(group.take_scans().into_iter().map(|scan| (id, scan)));
            }
            append(&mut out.apply, &mut mine.apply);
            append(&mut persisted, &mut mine.log);
            self.ask_around(id, &mut mine.send);
            let seat = self.groups.get(&id).map(|group| group.replica().seat()).unwrap_or_default();
            let paxos = |message| Message::Paxos { group: id, seat, message };
            out.send.extend(mine.send.into_iter().map(|(to, message)| (to, paxos(message))));
            out.chunks.extend(mine.chunks.into_iter().map(|wanted| (id, wanted)));
            out.forget.extend(mine.forget.into_iter().map(|snapshot| (id, snapshot)));
            after.extend(mine.send_after.into_iter().map(|(to, message)| (to, paxos(message))));
            let on_its_way = !persisted.is_empty() || !self.held.is_empty();
            if touched.is_empty() && (!on_its_way || has_fault(plants::LOG_UNSYNCED)) {
                let free = std::mem::take(&mut after);
                self.release(now, free, &mut out, &mut touched);
            }
        }
        // A step can request a part and then give up its snapshot. That part has no view any more.
        out.chunks.retain(|(group, wanted)| !out.forget.contains(&(*group, wanted.id)));
        let written = out.apply.iter().chain(&persisted);
        let ahead = if stages { PORTIONS_AHEAD * self.sizes.portion_bytes as u64 } else { 0 };
        let bytes = ahead + written.map(WriteOp::payload_bytes).sum::<u64>();
        if bytes >= LONG_BYTES as u64 {
            // This step's data will take a long time to write. The other members write the same
            // data, and all groups share the disk, so leaders must tolerate late replies.
            let until = now.latest().plus_micros(bytes / DISK_BYTES_PER_MS * 1_000);
            self.groups.values_mut().for_each(|group| group.tolerate_slow_disk(until));
        }
        self.hold(persisted, after, now, &mut out);
        for answer in &mut out.reply {
            if let Ok(Reply { body: ReplyBody::Committed(receipt), .. }) = &mut answer.result
                && let Some(certificate) = &mut receipt.certificate
            {
                self.complete(certificate);
            }
        }
        out.wake_after = self.beats.wake_after().min(self.wakes.first());
        Output { scans, pace: self.pace, work, ..out }
    }

    /// Takes the messages to other nodes that wait for a batch (P11). The caller sends them when
    /// that batch is synced, which saves them the way through [`Input::Persisted`].
    pub fn take_held(&mut self, batch: u64) -> Vec<(NodeId, Envelope)> {
        let held = self.held.iter_mut().rev().find(|held| held.batch == batch);
        let Some(held) = held else { return Vec::new() };
        let pace = self.pacer.pace(held.vote_ms);
        let leaving = held.messages.extract_if(.., |(to, _)| *to != self.node);
        leaving.map(|(to, message)| (to, Envelope::new(message, pace))).collect()
    }

    /// X13: seals a certificate and adds the clock's provider and status, which the group does not
    /// know.
    fn complete(&self, certificate: &mut Certificate) {
        let (provider, status) = self.clock.unzip();
        certificate.provenance = Provenance {
            node: self.node,
            provider: provider.unwrap_or_default().to_owned(),
            status: status.map_or_else(String::new, |status| status.to_string()),
        };
        if let Some(key) = &self.certificate_key {
            certificate.seal_with(key);
        }
    }

    /// Turns the result of a read into the reply to its client. This is equivalent to a step with
    /// [`Input::ReadDone`], but cheaper, because a reply needs no timers or messages. Use this only
    /// for reads with the purpose `Answer`.
    pub fn answer_read(
        &mut self,
        now: Interval,
        group: GroupId,
        tag: ReadTag,
        found: Found,
    ) -> Option<Answer> {
        assert!(matches!(tag.purpose, Purpose::Answer(_)), "a check continues a transaction");
        let mut out = Output::default();
        let mut mine = GroupOutput::default();
        self.awake(group)?.read_done(now, tag, found, &mut out, &mut mine);
        out.reply.pop()
    }

    /// Calls `run` if a read needs no step (R15). The engine must have the versions of all earlier steps.
    pub fn read_directly<T>(
        &mut self,
        now: Interval,
        read: DirectRead<'_>,
        run: impl FnOnce(ReadTag) -> Option<T>,
    ) -> Option<T> {
        if self.clock_mended {
            return None;
        }
        self.awake(read.group)?.read_directly(now, read, run)
    }

    /// Returns a group that is about to process an event. If the group is asleep, first passes it
    /// the votes and promises that `beats` has kept for it.
    fn awake(&mut self, id: GroupId) -> Option<&mut Group> {
        let group = self.groups.get_mut(&id)?;
        group.keep_pace(&self.pacer);
        group.set_limits(&self.disks, self.are_locks_scarce);
        self.beats.refresh(id, group);
        Some(group)
    }

    /// Calls `act` on every group. Sleeping groups first receive the votes and promises that
    /// `beats` has kept for them.
    fn each_awake(&mut self, mut act: impl FnMut(GroupId, &mut Group)) {
        for (id, group) in &mut self.groups {
            group.keep_pace(&self.pacer);
            self.beats.refresh(*id, group);
            act(*id, group);
        }
    }

    /// Sends the messages that waited for the disk.
    fn persisted(&mut self, now: Interval, batch: u64, out: &mut Output, touched: &mut Touched) {
        while let Some(held) = self.held.pop_front_if(|held| held.batch <= batch) {
            self.release(now, held.messages, out, touched);
        }
    }

    fn call(
        &mut self,
        now: Interval,
        id: RequestId,
        call: Call,
        out: &mut Output,
        touched: &mut Touched,
    ) {
        let to = call.group;
        self.awake(to);
        match self.groups.get_mut(&to) {
            Some(group) => {
                group.request(now, id, call, &mut self.disks, out, touched.of(to));
            }
            None => {
                let error = Error::StaleRoute { descriptor: None };
                out.reply.push(Answer { id, result: Err(error), lease_end: None });
            }
        }
    }

    fn message(
        &mut self,
        now: Interval,
        from: NodeId,
        envelope: Envelope,
        out: &mut Output,
        touched: &mut Touched,
    ) {
        let id = envelope.message.group();
        let me = self.node;
        if from != me {
            self.pacer.hear(now, from, &envelope);
        }
        let vote_ms = self.pacer.vote_ms(envelope.pace);
        let message = match envelope.message {
            Message::Beat(beat) => {
                // Before the beat is answered, `beats` must know which groups woke up in this step,
                // because they may have voted for another node (L1).
                for id in touched.ids() {
                    let asleep = self.groups.get(id).and_then(|group| group.replica().asleep());
                    self.beats.note(now, *id, asleep);
                }
                return self.beats.on_beat(now, from, beat, &mut self.beaten);
            }
            Message::BeatTaken(taken) => {
                return self.beats.on_taken(now, from, &taken, vote_ms, &mut self.beaten);
            }
            message => message,
        };
        let placed = self.places.get(&id).is_none_or(|nodes| nodes.contains(&me));
        let Some(group) = self.awake(id) else {
            if let Message::Txn(message) = message {
                self.pass_on(from, message, out);
            }
            return;
        };
        match message {
            Message::Beat(_) | Message::BeatTaken(_) => {}
            Message::Paxos { seat, message, .. } => {
                let from = ReplicaId { node: from, seat };
                group.paxos(now, from, message, vote_ms, out, touched.of(id));
            }
            Message::AskMinNext { at, .. } => {
                touched.of(id);
                group.asked(from, at);
            }
            Message::MinNext { ballot, word, .. } => {
                let mine = touched.of(id);
                group.told(now, from, ballot, word, out, mine);
            }
            Message::Txn(message) if group.manager().serving().is_some() => {
                group.peer(now, message, out, touched.of(id));
            }
            Message::Txn(message) => {
                // A removed replica may remember an old leader forever, so trust its leader hint
                // only if this node is still a member, according to both `places` and the replica's
                // configuration.
                let belongs = placed && group.replica().configuration().1.members.contains_key(&me);
                let leader = group.replica().leader_hint();
                let leader = leader.filter(|leader| belongs && *leader != me);
                self.forward(now, from, leader, message, out);
            }
        }
    }

    /// Copies a replica's pre-vote to the nodes that `places` lists for the group, because all the
    /// voters it knows may have left. If the replica itself was removed, it finds out from the
    /// replies (P9). It still counts votes only from the voters it knows.
    fn ask_around(&self, id: GroupId, send: &mut Vec<(NodeId, paxos::Message)>) {
        let is_question =
            |message: &paxos::Message| matches!(message, paxos::Message::PreVote { .. });
        let Some((_, question)) = send.iter().find(|(_, message)| is_question(message)).cloned()
        else {
            return;
        };
        let places = self.places.get(&id).into_iter().flatten().copied();
        let asked: BTreeSet<NodeId> =
            send.iter().filter(|(_, message)| is_question(message)).map(|(to, _)| *to).collect();
        let others = places.filter(|node| *node != self.node && !asked.contains(node));
        send.extend(others.map(|node| (node, question.clone())));
    }

    /// Sends the messages that were waiting for a disk sync. Messages to this server are processed
    /// immediately.
    fn release(
        &mut self,
        now: Interval,
        messages: Vec<Waiting>,
        out: &mut Output,
        touched: &mut Touched,
    ) {
        for (to, message) in messages {
            if to == self.node {
                self.message(now, to, Envelope::new(message, self.pace), out, touched);
            } else {
                out.send.push((to, message));
            }
        }
    }

    /// P1: holds the messages in `after` back until `ops` are synced. If `ops` is empty, the
    /// messages wait for the last batch that is still being written.
    fn hold(&mut self, ops: Vec<WriteOp>, after: Vec<Waiting>, now: Interval, out: &mut Output) {
        if !ops.is_empty() {
            let batch = self.next_batch;
            self.next_batch += 1;
            out.persist = Some(Persist { batch, ops });
            self.held.push_back(Held { batch, messages: after, vote_ms: self.pacer.lease_ms });
        } else if let Some(last) = self.held.back_mut() {
            last.messages.extend(after);
            last.vote_ms = last.vote_ms.min(self.pacer.lease_ms);
        } else {
            // No batch is pending, so send the messages now. They all come from `beats`, because in
            // this case `step` has already sent the groups' own messages.
            let mut touched = Touched::default();
            self.release(now, after, out, &mut touched);
            assert!(touched.is_empty(), "all messages of groups were released");
        }
    }
}
