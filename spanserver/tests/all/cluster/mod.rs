//! In-memory servers on a network with 1 ms latency, for tests that count messages or cut links.
#![allow(dead_code)] // each test uses only a part of this module

use proto::keys::Write;
use proto::operation::{Call, Commit, Operation};
use proto::request::{Age, Found, ReadAt, ReadSet, Reply, ReplyBody};
use proto::{Ballot, Error, GroupId, Key, NodeId, TxnId};
use spanserver::runtime::execute;
use spanserver::storage::{Durability, Engine, Memory};
use spanserver::{Input, Message, Output, Persist, Pins, Places, Server, Settings, found};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use truetime::{Interval, Timestamp};
use txn::server::{ReadJob, RequestId};

/// The number of groups, each with a replica on every server.
pub const GROUPS: u32 = 20;

/// Three or more servers and their network; see the [module documentation](self).
pub struct Cluster {
    /// The groups that each server hosts initially.
    hosted: BTreeMap<NodeId, Vec<GroupId>>,
    /// Absolute time in microseconds.
    pub us: u64,
    settings: Settings,
    pub engines: BTreeMap<NodeId, Memory>,
    pub servers: BTreeMap<NodeId, Server>,
    /// The views from which each server sends snapshots.
    pub pins: BTreeMap<NodeId, Pins>,
    /// Messages in transit; each takes a millisecond.
    queue: VecDeque<(NodeId, NodeId, Message)>,
    wakes: BTreeMap<NodeId, Timestamp>,
    /// Replies to clients, keyed by request id.
    pub answers: BTreeMap<RequestId, Result<Reply, Error>>,
    requests: u64,
    /// Servers without a network connection.
    pub cut_off: BTreeSet<NodeId>,
    /// Links that lose all messages, as (sender, receiver).
    pub cut: BTreeSet<(NodeId, NodeId)>,
    /// A server with a stalled disk and stalled readers. Its pending jobs wait in `unsynced` and
    /// `unread`.
    pub stuck: Option<NodeId>,
    unsynced: Vec<Persist>,
    unread: Vec<(GroupId, ReadJob)>,
    /// The number of beats sent, keyed by sender and receiver.
    pub beats: BTreeMap<(NodeId, NodeId), u64>,
    /// `asked` counts the `AskMinNext` messages, and `words` counts the `MinNext` promises.
    pub asked: u64,
    pub words: u64,
    pub others: u64,
    pub steps: u64,
}

impl Cluster {
    pub fn new() -> Cluster {
        Cluster::with(Settings { seed: 7, ..Settings::default() })
    }

    pub fn with(settings: Settings) -> Cluster {
        let all: Vec<GroupId> = (1..=GROUPS).map(GroupId).collect();
        let voters: Vec<NodeId> = (1..=3).map(NodeId).collect();
        Cluster::hosting(settings, voters.into_iter().map(|node| (node, all.clone())).collect())
    }

    /// Creates servers that host different groups.
    pub fn hosting(settings: Settings, hosted: BTreeMap<NodeId, Vec<GroupId>>) -> Cluster {
        let mut cluster = Cluster {
            hosted: hosted.clone(),
            us: 1_000_000_000,
            settings,
            engines: BTreeMap::new(),
            servers: BTreeMap::new(),
            pins: BTreeMap::new(),
            queue: VecDeque::new(),
            wakes: BTreeMap::new(),
            answers: BTreeMap::new(),
            requests: 0,
            cut_off: BTreeSet::new(),
            cut: BTreeSet::new(),
            stuck: None,
            unsynced: Vec::new(),
            unread: Vec::new(),
            beats: BTreeMap::new(),
            asked: 0,
            words: 0,
            others: 0,
            steps: 0,
        };
        for (node, groups) in &hosted {
            let engine = Memory::new();
            for group in groups {
                let voters = hosted.iter().filter(|(_, groups)| groups.contains(group));
                let voters: Vec<NodeId> = voters.map(|(node, _)| *node).collect();
                found(&engine, [*group], &voters).expect("the disk is empty");
            }
            cluster.engines.insert(*node, engine);
            cluster.start(*node);
        }
        cluster
    }

    pub fn start(&mut self, node: NodeId) {
        let engine = &self.engines[&node];
        let groups = self.hosted[&node].iter().copied();
        let mut server =
            Server::recover(node, groups, &self.settings, engine).expect("it recovers");
        server.set_places(self.places());
        self.servers.insert(node, server);
        self.pins.remove(&node);
        self.wakes.insert(node, Timestamp::MIN);
    }

    /// All servers, ordered by id.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.hosted.keys().copied().collect()
    }

    /// Restarts all servers from their disks.
    pub fn start_again(&mut self) {
        self.queue.clear();
        for node in self.nodes() {
            self.start(node);
        }
    }

    fn places(&self) -> Arc<Places> {
        let mut places = Places::new();
        for (node, groups) in &self.hosted {
            groups.iter().for_each(|group| places.entry(*group).or_default().push(*node));
        }
        Arc::new(places)
    }

    pub fn now(&self) -> Interval {
        let at = Timestamp::from_micros;
        Interval::new(at(self.us - 50), at(self.us + 50))
    }

    pub fn step(&mut self, node: NodeId, events: Vec<Input>) {
        let now = self.now();
        let Some(server) = self.servers.get_mut(&node) else { return };
        self.steps += 1;
        let Output { apply, persist, send, reply, read, forget, chunks, wake_after, .. } =
            server.advance(now, events);
        let engine = &self.engines[&node];
        engine.write(&apply, Durability::Buffered).expect("memory writes");
        self.wakes.insert(node, wake_after);
        self.answers.extend(reply.into_iter().map(|answer| answer.leave(now)));
        self.queue.extend(send.into_iter().map(|(to, message)| (node, to, message)));
        for (group, id) in forget {
            self.pins.entry(node).or_default().forget(group, id);
        }
        for (group, wanted) in chunks {
            let pins = self.pins.entry(node).or_default();
            let chunk = pins.read_chunk(&self.engines[&node], group, wanted).expect("memory reads");
            self.step(node, vec![Input::ChunkRead(chunk)]);
        }
        if self.stuck == Some(node) {
            self.unsynced.extend(persist);
            self.unread.extend(read);
            return;
        }
        self.sync(node, persist);
        self.run(node, read);
    }

    fn sync(&mut self, node: NodeId, persist: impl IntoIterator<Item = Persist>) {
        for Persist { batch, ops } in persist {
            self.engines[&node].write(&ops, Durability::Synced).expect("memory writes");
            self.step(node, vec![Input::Persisted { batch }]);
        }
    }

    fn run(&mut self, node: NodeId, reads: Vec<(GroupId, ReadJob)>) {
        for (group, job) in reads {
            let found = execute(&self.engines[&node], group, &job).expect("memory reads");
            self.step(node, vec![Input::ReadDone { group, tag: job.tag, found }]);
        }
    }

    /// Whether a snapshot part is in transit to `node`.
    pub fn chunk_on_its_way(&self, node: NodeId) -> bool {
        self.queue.iter().any(|(_, to, message)| {
            let chunk = |m: &paxos::Message| matches!(m, paxos::Message::Chunk { .. });
            *to == node && matches!(message, Message::Paxos { message, .. } if chunk(message))
        })
    }

    /// Runs the pending reads on the stalled server (`stuck`).
    pub fn run_reads(&mut self) {
        if let Some(node) = self.stuck {
            let reads = std::mem::take(&mut self.unread);
            self.run(node, reads);
        }
    }

    /// Resumes the stalled disk, and runs its pending writes and reads.
    pub fn go_on(&mut self) {
        if let Some(node) = self.stuck.take() {
            let unsynced = std::mem::take(&mut self.unsynced);
            self.sync(node, unsynced);
            let reads = std::mem::take(&mut self.unread);
            self.run(node, reads);
        }
    }

    pub fn pass(&mut self, ms: u64) {
        for _ in 0..ms {
            self.us += 1_000;
            for (from, to, message) in std::mem::take(&mut self.queue) {
                match message {
                    Message::Beat(_) => *self.beats.entry((from, to)).or_default() += 1,
                    Message::BeatTaken(_) => {}
                    Message::AskMinNext { .. } => self.asked += 1,
                    Message::MinNext { .. } => self.words += 1,
                    _ => self.others += 1,
                }
                let cut = self.cut.contains(&(from, to));
                if cut || self.cut_off.contains(&from) || self.cut_off.contains(&to) {
                    continue;
                }
                if message.is_invitation() {
                    let server = self.servers.get_mut(&to).expect("the server was started");
                    let opened = server.open(message.group(), &self.settings, &self.engines[&to]);
                    opened.expect("memory reads");
                }
                self.step(to, vec![Input::Envelope(from, message.into())]);
            }
            for node in self.servers.keys().copied().collect::<Vec<_>>() {
                if self.now().after(self.wakes[&node]) {
                    self.step(node, Vec::new());
                }
            }
        }
    }

    pub fn forget_counts(&mut self) {
        self.beats.clear();
        (self.asked, self.words) = (0, 0);
        self.others = 0;
        self.steps = 0;
    }

    pub fn leader(&self, group: GroupId) -> Option<NodeId> {
        let leads = |server: &Server| {
            let (_, group) = server.groups().find(|(id, _)| *id == group)?;
            group.manager().serving()
        };
        self.servers.iter().find(|(_, server)| leads(server).is_some()).map(|(node, _)| *node)
    }

    pub fn asleep(&self) -> usize {
        let groups = self.servers.values().flat_map(|server| server.groups());
        groups.filter(|(_, group)| group.replica().asleep().is_some()).count()
    }

    /// Sends a request to a server; the reply is stored in `answers`.
    pub fn ask(&mut self, node: NodeId, group: GroupId, body: Operation) -> RequestId {
        self.requests += 1;
        let id = RequestId(self.requests);
        let deadline = Timestamp::from_micros(self.us + 5_000_000);
        let call =
            Call { group, generation: 0, ballot: None, deadline, onward: None, operation: body };
        self.step(node, vec![Input::Call(id, call)]);
        id
    }

    /// Asks the leader for the outcome of an unknown transaction, which makes the leader log an
    /// abort. Returns whether the request succeeds within 30 ms.
    pub fn resolve(&mut self, group: GroupId) -> bool {
        let node = self.leader(group).expect("the group has a leader");
        let body = Operation::Resolve { txn: TxnId { client: 1, seq: self.us }, cancels: false };
        let id = self.ask(node, group, body);
        self.pass(30);
        matches!(self.answers.get(&id), Some(Ok(_)))
    }

    /// Commits a write of one key. The reply is stored in `answers`.
    pub fn write(&mut self, group: GroupId, key: &str, value: &str) -> RequestId {
        self.write_bytes(group, key, value.as_bytes())
    }

    pub fn write_bytes(&mut self, group: GroupId, key: &str, value: &[u8]) -> RequestId {
        let txn = TxnId { client: 2, seq: self.us };
        let value = Some(Key::copy_from_slice(value));
        let write = Write { key: Key::copy_from_slice(key.as_bytes()), value };
        let age = Age { start: self.now().latest(), first: txn };
        let body = Operation::Commit(Commit {
            txn,
            age,
            holds_locks: false,
            writes: vec![write].into(),
            participants: Vec::new(),
            before: None,
            is_stamped: false,
            yields: false,
        });
        self.ask_leader(group, body)
    }

    /// Sends a request to a group's leader under its ballot; the reply is stored in `answers`.
    pub fn ask_leader(&mut self, group: GroupId, body: Operation) -> RequestId {
        let node = self.leader(group).expect("the group has a leader");
        let ballot = self.ballot(node, group);
        self.requests += 1;
        let id = RequestId(self.requests);
        let deadline = Timestamp::from_micros(self.us + 5_000_000);
        let call = Call {
            group,
            generation: 0,
            ballot: Some(ballot),
            deadline,
            onward: None,
            operation: body,
        };
        self.step(node, vec![Input::Call(id, call)]);
        id
    }

    fn ballot(&self, node: NodeId, group: GroupId) -> Ballot {
        let mut groups = self.servers[&node].groups();
        let group = groups.find(|(id, _)| *id == group).expect("every server has every group");
        group.1.replica().promised()
    }

    /// The timestamp of a successful commit.
    pub fn committed(&self, id: RequestId) -> Timestamp {
        match self.answers.get(&id) {
            Some(Ok(Reply { body: ReplyBody::Committed(receipt), .. })) => receipt.timestamp,
            other => panic!("expected a commit: {other:?}"),
        }
    }

    /// Reads one key at a timestamp from a server.
    pub fn read(&mut self, node: NodeId, group: GroupId, key: &str, at: ReadAt) -> RequestId {
        let what = ReadSet::Keys(vec![Key::copy_from_slice(key.as_bytes())]);
        self.ask(node, group, Operation::Snapshot { at, what: what.into() })
    }

    /// Returns the reply to a request of [`read`](Self::read): the timestamp and the value.
    pub fn found(&self, id: RequestId) -> Option<(Timestamp, Option<String>)> {
        match self.answers.get(&id)? {
            Ok(Reply {
                body: ReplyBody::Snapshot { at, found: Found::Values(values) }, ..
            }) => {
                let text = |value: &Key| String::from_utf8_lossy(value).into_owned();
                Some((*at, values[0].as_ref().map(|(_, value)| text(value))))
            }
            other => panic!("expected values: {other:?}"),
        }
    }

    /// Returns a follower of the group and its leader.
    pub fn follower_and_leader(&self, group: GroupId) -> (NodeId, NodeId) {
        let leader = self.leader(group).expect("the group has a leader");
        let follower = self.servers.keys().find(|node| **node != leader);
        (*follower.expect("there are three servers"), leader)
    }
}
