//! One server: its shards, log writer, readers and engine.

use super::long_messages::LongMessages;
use super::mailbox::Mailbox;
use super::meters::{self, Meters};
use super::shard::{ShardEvent, Stepper};
use super::station::{self, Station};
use super::threads::{Plan, Threads};
use super::verification::Verification;
use super::{INBOX_MAX, Outbound, REQUESTS_MAX, Responder, housekeeper};
use crate::disks::{Full, Space};
use crate::server::Server;
use crate::storage::{Engine, StorageError};
use crate::{Envelope, Places, Settings};
use crossbeam::channel::{self, Receiver, Sender};
use futures::FutureExt;
use parking_lot::{Mutex, RwLock};
use proto::operation::Call;
use proto::request::Found;
use proto::request::{GroupStatus, Reply};
use proto::{Error, GroupId, Key, KeyRange, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use truetime::TrueTime;
use txn::direct::DirectRead;
use txn::server::RequestId;

/// The configuration of a node.
pub struct NodeConfig {
    /// The id of the node.
    pub node: NodeId,
    /// The groups with a replica on the node.
    pub groups: Vec<GroupId>,
    /// Settings that all groups use.
    pub settings: Settings,
    /// The storage engine.
    pub engine: Arc<dyn Engine>,
    /// The clock.
    pub clock: TrueTime,
    /// The number of shards. Each has a thread, and a subset of the groups.
    pub shards: usize,
    /// The number of threads for long reads.
    pub readers: usize,
}

/// Counters of one node.
#[derive(Clone, Copy, Debug, Default)]
pub struct NodeStats {
    /// Number of log syncs.
    pub syncs: u64,
    /// Number of batches written, with or without a sync.
    pub batches: u64,
    /// Size of the node's database on disk, in bytes.
    pub disk_bytes: u64,
    /// Bytes of keys and values passed to the engine.
    pub bytes_logged: u64,
    /// Bytes that the engine wrote to disk: its log, its files, and compaction.
    pub bytes_written: u64,
}

/// What the program has told a node. Each new [`Server`] of a shard gets all of it.
#[derive(Default)]
pub(super) struct Configuration {
    places: Option<Arc<Places>>,
    folder_level: Option<u32>,
    universe_level: Option<u32>,
    lease_ms: Option<u64>,
    has_cluster_time: bool,
    full: Full,
}

impl Configuration {
    pub fn pass_to(&self, server: &mut Server) {
        self.places.iter().for_each(|places| server.set_places(places.clone()));
        self.folder_level.iter().for_each(|level| server.folder_names(*level));
        self.universe_level.iter().for_each(|level| server.may_write(*level));
        self.lease_ms.iter().for_each(|lease_ms| server.set_lease(*lease_ms));
        server.disks.full = self.full.clone();
        server.set_cluster_time(self.has_cluster_time);
    }
}

/// State shared by a node's threads.
pub(super) struct Shared {
    pub node: NodeId,
    pub clock: TrueTime,
    pub stations: Vec<Station>,
    pub in_flight: AtomicUsize,
    /// The number of large log writes in progress. Version writes would have to wait for them, so
    /// while this is nonzero, shards hand version writes to the version writer instead of blocking.
    pub long_writes: AtomicUsize,
    pub meters: Mutex<Meters>,
    pub configuration: Mutex<Configuration>,
    /// The groups whose logs are full (P17).
    pub full_logs: Mutex<BTreeSet<GroupId>>,
    pub space: Mutex<Space>,
    pub verification: Mutex<Verification>,
    /// `None` once the node has stopped. It is locked while the storage is opened again.
    pub threads: Mutex<Option<Threads>>,
    pub is_reopening: AtomicBool,
    /// When the storage was last opened again for a repair.
    pub repaired: Mutex<Option<std::time::Instant>>,
    /// `None` once the node has stopped, so that the engine is dropped and its folder is released.
    pub engine: Mutex<Option<Arc<dyn Engine>>>,
    /// Requests to the housekeeper. It stops when this value is dropped.
    pub house: Mutex<Option<Sender<housekeeper::Compact>>>,
    next_request: AtomicU64,
    overrun: AtomicU64,
    hand_offs: AtomicU64,
    /// Sends messages to other nodes; `None` until it is set.
    outbound: RwLock<Option<Arc<dyn Outbound>>>,
}

/// Connects the nodes of one process.
struct Neighbours {
    from: NodeId,
    others: BTreeMap<NodeId, Weak<Shared>>,
}

impl Outbound for Neighbours {
    fn send(&self, to: NodeId, envelope: Envelope) {
        if let Some(peer) = self.others.get(&to).and_then(Weak::upgrade) {
            peer.deliver(self.from, envelope);
        }
    }
}

impl Shared {
    pub fn shard_of(&self, group: GroupId) -> usize {
        group.0 as usize % self.stations.len()
    }

    pub fn inbox(&self, group: GroupId) -> &Mailbox<ShardEvent> {
        &self.stations[self.shard_of(group)].inbox
    }

    /// Sends an event to every shard.
    pub fn tell(&self, event: impl Fn() -> ShardEvent) {
        for station in &self.stations {
            station.inbox.send(event());
        }
    }

    /// Lets `stepper` step a shard with an event, or else queues that. Returns `false` if the node
    /// has stopped.
    pub fn hand_in(&self, shard: usize, event: ShardEvent, stepper: Option<Stepper>) -> bool {
        let station = &self.stations[shard];
        let left = match stepper {
            Some(stepper) => station.visit(event, stepper),
            None => Some(event),
        };
        left.inspect(|_| self.count_hand_off()).is_none_or(|event| station.inbox.send(event))
    }

    pub fn count_hand_off(&self) {
        self.hand_offs.fetch_add(1, Ordering::Relaxed);
    }

    /// Asks each shard to step down in all groups that it leads. Each shard replies when it is
    /// done.
    pub fn retire(&self) -> Vec<Receiver<()>> {
        let ask = |Station { inbox, .. }: &Station| {
            let (sender, told) = channel::bounded(1);
            inbox.send(ShardEvent::Retire(sender));
            told
        };
        self.stations.iter().map(ask).collect()
    }

    /// Sends a message to a node. The message is lost if the node is not running.
    pub fn send(&self, to: NodeId, envelope: Envelope) {
        if to == self.node {
            self.enqueue(to, envelope);
        } else if let Some(outbound) = self.outbound.read().as_ref() {
            outbound.send(to, envelope);
        }
    }

    fn enqueue(&self, from: NodeId, envelope: Envelope) {
        let inbox = self.inbox(envelope.message.group());
        inbox.send(ShardEvent::Envelope(from, envelope));
    }

    /// Receives a message from another node. It is dropped if the shard's queue is full.
    pub fn deliver(&self, from: NodeId, envelope: Envelope) {
        if self.inbox(envelope.message.group()).len() >= INBOX_MAX {
            self.overrun.fetch_add(1, Ordering::Relaxed);
            return;
        }
        self.enqueue(from, envelope);
    }

    pub fn request(&self, call: Call, responder: Responder) {
        let others = self.in_flight.fetch_add(1, Ordering::Relaxed);
        if others >= REQUESTS_MAX {
            self.in_flight.fetch_sub(1, Ordering::Relaxed);
            let message =
                format!("{} is already processing {REQUESTS_MAX} requests; try again", self.node);
            let _ = responder.send(Err(Error::ResourceExhausted(message)));
            return;
        }
        let id = RequestId(self.next_request.fetch_add(1, Ordering::Relaxed));
        let shard = self.shard_of(call.group);
        let stepper = station::is_short(&call, others).then_some(Stepper::Caller);
        let event = ShardEvent::Request { id, call, responder, arrived: Instant::now() };
        if !self.hand_in(shard, event, stepper) {
            self.in_flight.fetch_sub(1, Ordering::Relaxed); // the node is stopping
        }
    }
}

/// A running server. Dropping it stops its threads; all acknowledged writes are on disk.
pub struct Node {
    shared: Arc<Shared>,
}

impl Node {
    /// Recovers the groups from disk and starts the threads.
    ///
    /// # Errors
    /// I/O errors and corruption during recovery.
    pub fn start(config: NodeConfig) -> Result<Node, StorageError> {
        Node::start_with(config, housekeeper::COLLECT_EVERY)
    }

    /// Like [`start`](Self::start), with the interval at which the engine's horizon is raised.
    pub(super) fn start_with(
        config: NodeConfig,
        collect_every: Duration,
    ) -> Result<Node, StorageError> {
        let NodeConfig { node, groups, settings, engine, clock, shards, readers } = config;
        let shared = Arc::new(Shared {
            node,
            clock,
            stations: (0..shards.max(1)).map(|_| Station::default()).collect(),
            in_flight: AtomicUsize::new(0),
            long_writes: AtomicUsize::new(0),
            meters: Mutex::default(),
            configuration: Mutex::default(),
            space: Mutex::default(),
            verification: Mutex::default(),
            threads: Mutex::default(),
            repaired: Mutex::default(),
            full_logs: Mutex::default(),
            is_reopening: AtomicBool::new(false),
            engine: Mutex::default(),
            house: Mutex::default(),
            next_request: AtomicU64::new(1),
            overrun: AtomicU64::new(0),
            hand_offs: AtomicU64::new(0),
            outbound: RwLock::new(None),
        });
        let mut threads = shared.threads.lock();
        let plan = Plan { settings, readers, collect_every };
        *threads = Some(Threads::start(&shared, plan, &groups, &engine)?);
        drop(threads);
        Ok(Node { shared })
    }

    /// The id of the node.
    pub fn id(&self) -> NodeId {
        self.shared.node
    }

    /// Connects nodes in the same process to each other.
    pub fn connect(nodes: &[Arc<Node>]) {
        for node in nodes {
            let others = nodes.iter().filter(|other| other.id() != node.id());
            let others = others.map(|other| (other.id(), Arc::downgrade(&other.shared))).collect();
            let neighbours = Neighbours { from: node.id(), others };
            *node.shared.outbound.write() = Some(Arc::new(neighbours));
        }
    }

    /// Sets the transport for messages to other nodes.
    pub fn connect_over(&self, outbound: Arc<dyn Outbound>) {
        let outbound = LongMessages::new(self.id(), outbound);
        *self.shared.outbound.write() = Some(Arc::new(outbound));
    }

    /// Sets the locations of all groups. They are needed to reach groups that have no replica on
    /// this node.
    pub fn set_places(&self, places: &Arc<Places>) {
        self.change(|configuration| configuration.places = Some(places.clone()));
    }

    /// Lets other transactions take the locks of a client that has lost its connection (X25).
    pub fn client_left(&self, client: u64) {
        self.shared.tell(|| ShardEvent::ClientLeft(client));
    }

    /// Sets the level that is recorded in the data folder (E4).
    pub fn folder_names(&self, level: u32) {
        self.change(|configuration| configuration.folder_level = Some(level));
    }

    /// Sets the universe level, up to which data may be written (E2).
    pub fn may_write(&self, level: u32) {
        self.change(|configuration| configuration.universe_level = Some(level));
    }

    /// Receives a message from another node, whose identity the caller has verified. The message
    /// may be dropped under load.
    pub fn receive(&self, from: NodeId, envelope: Envelope) {
        self.shared.deliver(from, envelope);
    }

    /// Sets the length of leases that the universe asks for (L9).
    pub fn set_lease(&self, lease_ms: u64) {
        self.change(|configuration| configuration.lease_ms = Some(lease_ms));
    }

    /// See [`Server::set_cluster_time`].
    pub fn set_cluster_time(&self, is_used: bool) {
        self.change(|configuration| configuration.has_cluster_time = is_used);
    }

    /// Sets the nodes whose disks are below their reserve (Y19).
    pub fn set_full(&self, full: Full) {
        if self.shared.configuration.lock().full != full {
            self.change(|configuration| configuration.full = full);
        }
    }

    /// Takes the free bytes of the disk and its reserve, and judges them with what the node owes (Z22).
    pub fn note_space(&self, free: u64, reserve: u64) -> Space {
        let owed = self.shared.stations.iter().map(|of| of.owed_bytes.load(Ordering::Relaxed));
        // A flush writes its files before it frees the write-ahead log, and cannot be stopped.
        let free = free.saturating_sub(self.engine().map_or(0, |engine| engine.unflushed_bytes()));
        let space = self.space().next(free, owed.fold(0, u64::saturating_add), reserve);
        *self.shared.space.lock() = space;
        self.engine().inspect(|engine| engine.mind_room(space.owed));
        space
    }

    /// The last result of [`note_space`](Self::note_space).
    pub fn space(&self) -> Space {
        *self.shared.space.lock()
    }

    /// The groups that this node leads, and whose writes wait for a second tablet (P17).
    pub fn full_logs(&self) -> BTreeSet<GroupId> {
        self.shared.full_logs.lock().clone()
    }

    fn change(&self, change: impl FnOnce(&mut Configuration)) {
        change(&mut self.shared.configuration.lock());
        self.shared.tell(|| ShardEvent::Reconfigured);
    }

    /// The storage, unless it is closed. Drop it soon: a repair waits for that.
    pub fn engine(&self) -> Option<Arc<dyn Engine>> {
        self.shared.engine.lock().clone()
    }

    /// Begins to verify all files, faster than the weekly pass does (Y6).
    pub fn verify(&self) {
        self.shared.verification.lock().begin_fast_pass();
    }

    /// Whether a verification is under way, and how long ago the last one ended.
    pub fn verification(&self) -> (bool, Option<Duration>) {
        self.shared.verification.lock().state()
    }

    /// How long ago this process last repaired a damaged file.
    pub fn since_repair(&self) -> Option<Duration> {
        self.shared.repaired.lock().map(|at| at.elapsed())
    }

    /// Sends a client's call. The receiver gets the reply, or an error if the node stops.
    pub fn serve(&self, call: Call) -> oneshot::Receiver<Result<Reply, Error>> {
        let (responder, answer) = oneshot::channel();
        self.shared.request(call, responder);
        answer
    }

    /// Answers a read within the call, unless that needs a wait or fails (R15).
    pub fn try_read(&self, read: DirectRead<'_>) -> Option<Found> {
        // A task that only reads must yield too. The call that replaces this read does so.
        tokio::task::coop::consume_budget().now_or_never()?;
        let began = Instant::now();
        let found = self.shared.stations[self.shared.shard_of(read.group)].try_read(read)?;
        if read.group != GroupId::ROOT {
            let took = meters::micros(began.elapsed());
            self.shared.meters.lock().reads.record(took);
        }
        Some(found)
    }

    /// Creates a replica of a new group with this node as a founding member. Does nothing if the
    /// replica exists.
    pub fn found(&self, group: GroupId, voters: Vec<NodeId>) {
        self.shared.inbox(group).send(ShardEvent::Found { group, voters });
    }

    /// The approximate size of a range in bytes; 0 after the node has stopped.
    pub fn range_bytes(&self, group: GroupId, range: &KeyRange) -> u64 {
        let engine = self.shared.engine.lock().clone();
        engine.map_or(0, |engine| engine.range_bytes(group, range))
    }

    /// See [`Engine::key_behind`]. Blocks while it reads.
    pub fn key_behind(
        &self,
        group: GroupId,
        range: &KeyRange,
        bytes: u64,
        error: u64,
    ) -> Option<Key> {
        let engine = self.shared.engine.lock().clone()?;
        engine.key_behind(group, range, bytes, error)
    }

    /// Compacts the whole disk, which removes all versions that the groups' horizons have passed.
    /// Returns the disk's size before and after, in bytes. Dropping the future ends the work.
    ///
    /// # Errors
    /// The node is stopping or already compacting, or the compaction fails.
    pub async fn compact(&self) -> Result<(u64, u64), Error> {
        let (reply, replied) = oneshot::channel();
        match self.shared.house.lock().as_ref() {
            Some(house) => drop(house.try_send(reply)), // a failure drops `reply`
            None => drop(reply),
        }
        replied.await.unwrap_or_else(|_| {
            let node = self.id();
            Err(Error::FailedPrecondition(format!("{node} is stopping or already compacting")))
        })
    }

    /// Calls `look` on each shard's `Server`, between steps. Shards that are stopping are omitted
    /// from the result.
    pub async fn inspect<T, F>(&self, look: F) -> Vec<T>
    where
        T: Send + 'static,
        F: Fn(&Server) -> T + Clone + Send + 'static,
    {
        let ask = |Station { inbox, .. }: &Station| {
            let (sender, seen) = oneshot::channel();
            let look = look.clone();
            let inspect = Box::new(move |server: &Server| drop(sender.send(look(server))));
            inbox.send(ShardEvent::Inspect(inspect));
            seen
        };
        let asked: Vec<_> = self.shared.stations.iter().map(ask).collect();
        let mut all = Vec::new();
        for seen in asked {
            all.extend(seen.await.ok());
        }
        all
    }

    /// The status of every replica on this node, ordered by group id.
    pub async fn groups(&self) -> Vec<GroupStatus> {
        let look = |server: &Server| server.groups().map(|(_, g)| g.status()).collect::<Vec<_>>();
        let mut all = self.inspect(look).await.concat();
        all.sort_by_key(|status| status.group);
        all
    }

    /// Returns the status of one replica, or `None` if this node has none or is stopping.
    pub async fn group(&self, id: GroupId) -> Option<GroupStatus> {
        let (sender, seen) = oneshot::channel();
        let inspect = Box::new(move |server: &Server| {
            let group = server.groups().find(|(group, _)| *group == id);
            drop(sender.send(group.map(|(_, group)| group.status())));
        });
        self.shared.inbox(id).send(ShardEvent::Inspect(inspect));
        seen.await.ok().flatten()
    }

    /// What the node has measured since it started.
    pub async fn meters(&self) -> Meters {
        let shards = self.inspect(meters::of_groups).await;
        let mut meters = *self.shared.meters.lock();
        let steps = self
            .shared
            .stations
            .iter()
            .map(|station| station.longest_step_us.load(Ordering::Relaxed));
        meters.longest_step_us = steps.max().unwrap_or(0);
        for (tally, lag) in shards {
            meters.tally += tally;
            meters.follower_lag = meters.follower_lag.max(lag);
        }
        meters
    }

    /// The number of client requests in progress.
    pub fn in_flight(&self) -> usize {
        self.shared.in_flight.load(Ordering::Relaxed)
    }

    /// The number of messages from other nodes that were dropped because a shard's queue was full.
    pub fn overrun(&self) -> u64 {
        self.shared.overrun.load(Ordering::Relaxed)
    }

    /// The number of requests, reads and results that have waited for the thread of a shard or of
    /// a reader (P16).
    pub fn hand_offs(&self) -> u64 {
        self.shared.hand_offs.load(Ordering::Relaxed)
    }

    /// The clock.
    pub fn clock(&self) -> &TrueTime {
        &self.shared.clock
    }

    /// The node's counters; zero after it has stopped.
    pub fn stats(&self) -> NodeStats {
        let Some(engine) = self.shared.engine.lock().clone() else { return NodeStats::default() };
        let stats = engine.stats();
        NodeStats {
            syncs: stats.syncs,
            batches: stats.batches,
            disk_bytes: stats.disk_bytes,
            bytes_logged: stats.bytes_logged,
            bytes_written: stats.bytes_written,
        }
    }

    /// Stops all nodes in a process after they have stepped down as leaders. The next process to
    /// open their disks then does not have to wait for old leases to expire (P10). Nodes that take
    /// longer than `within` are stopped anyway.
    pub fn close(nodes: &[Arc<Node>], within: Duration) {
        let deadline = Instant::now() + within;
        // In the first round, the leaders on each node give up their leases and release their
        // voters. The second round waits until every node has persisted the releases that it
        // received from the others.
        for _ in 0..2 {
            let told: Vec<Receiver<()>> =
                nodes.iter().flat_map(|node| node.shared.retire()).collect();
            if told.iter().any(|told| told.recv_deadline(deadline).is_err()) {
                break;
            }
        }
        nodes.iter().for_each(|node| node.stop());
    }

    /// Stops the threads and waits for them. Pending requests get no reply.
    pub fn stop(&self) {
        let mut threads = self.shared.threads.lock();
        if let Some(threads) = threads.take() {
            threads.stop(&self.shared);
        }
        self.shared.stations.iter().for_each(|station| station.inbox.close());
        let outbound = self.shared.outbound.write().take();
        drop(outbound); // dropped here, after the lock was released
        self.shared.engine.lock().take();
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.stop();
    }
}
