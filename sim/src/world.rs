//! The world's event queue, nodes and event handling.

use crate::checkers::truetime_contains;
use crate::disturbances::Disturbances;
use crate::effects::in_order;
use crate::executor::{Answer, Calls, ClientPort, Errand, Executor};
use crate::faults::Faults;
use crate::history::Violation;
use crate::network::Network;
use crate::node::{Action, SimNode};
use crate::options::Options;
use crate::plants;
use crate::recording::{Hop, Recording, answer_label, is_progress, request_label};
use crate::sickness::Sickness;
use crate::step_checks::Watch;
use crate::subjects::Subjects;
use crate::surroundings::{Party, Replicas, Surroundings};
use crate::tally::{FastPaths, Fault, Tally};
#[cfg(not(target_family = "wasm"))]
use crate::timekeeping::Master;
use crate::trace::{self, Trace};
use crate::workloads::settling::Asked;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::operation::{Call, Operation};
use proto::plant::has_fault;
use proto::request::{Reply, ReplyBody};
use proto::{Error, GroupId, NodeId, TxnId};
use rand::{RngExt, SeedableRng};
use spanserver::group::Group;
use spanserver::storage::reads::{execute, execute_scan};
use spanserver::storage::{Engine, Memory};
use spanserver::{Envelope, Input, Message, Places, Server, Settings};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use truetime::SeededRng;
use truetime::providers::{Drift, Simulated};
use truetime::{ClockError, Interval, Timestamp, TrueTime};
use txn::server::{Origin, ReadJob, RequestId, Scan};
use txn::sizes::Sizes;

/// The number of events after which a run is considered an infinite loop. A run of a few seconds
/// has tens of thousands of events.
const EVENTS_MAX: u64 = 1_000_000;

/// Tablets are compared at slots that are multiples of this number.
const CONTENTS_EVERY: u64 = 8;

/// How often all nodes learn each group's members.
const MAP_EVERY_NS: u64 = 100_000_000;

/// How many times old versions are collected within one retention period.
const COLLECTIONS: u64 = 8;

/// The cache of each disk holds a few dozen rows or spans (R14).
const CACHE_BYTES: usize = 8 << 10;

/// The simulated world.
pub struct World {
    absolute_ns: Arc<AtomicU64>,
    pub(crate) queue: BTreeMap<(u64, u64), Action>,
    sequence: u64,
    pub(crate) seed: u64,
    pub(crate) options: Options,
    pub(crate) settings: Settings,
    pub(crate) groups: Vec<GroupId>,
    pub(crate) nodes: BTreeMap<NodeId, SimNode>,
    /// Each group's members, as most recently announced to the nodes.
    places: Arc<Places>,
    #[cfg(not(target_family = "wasm"))]
    pub(crate) masters: Vec<Master>,
    pub(crate) network: Network,
    pub(crate) surroundings: Option<Arc<dyn Surroundings>>,
    /// Whether each client is in the region of one server.
    pub has_near_clients: bool,
    pub(crate) disk: SeededRng,
    pub(crate) faults: Faults,
    clocks: SeededRng,
    executor: Executor,
    outbox: Arc<Mutex<Vec<Errand>>>,
    pub(crate) calls: Arc<Mutex<Calls>>,
    /// The number of clients that have connected.
    clients: u32,
    answers: BTreeMap<RequestId, Answer>,
    /// Commits that were requested.
    commits: BTreeMap<RequestId, Commit>,
    pub(crate) handled: BTreeMap<TxnId, Handled>,
    /// The coordinator of each commit.
    asked: Asked,
    /// Snapshot reads that have not been answered yet.
    snapshots: BTreeSet<RequestId>,
    /// The origin of each request. Requests are numbered from 1.
    callers: Vec<Caller>,
    pub(crate) disturbances: Disturbances,
    pub(crate) disks: crate::disks::Disks,
    /// The requests that were refused while a disk was full.
    pub refusals_for_space: u64,
    /// The ailments of servers. Nodes exchange probes only in a world that has this.
    pub(crate) sickness: Option<Box<Sickness>>,
    /// `None` unless the world has cluster time.
    pub(crate) keepers: Option<crate::keepers::Hosted>,
    pub(crate) watch: Watch,
    pub(crate) tally: Tally,
    pub(crate) fast_paths: FastPaths,
    /// The number of events after which the run is considered an infinite loop.
    pub(crate) events_max: u64,
    /// Tablets are compared at slots that are multiples of this number.
    pub(crate) contents_every: u64,
    /// Whether servers load all versions as they load those of large commits (I1). After a crash, a
    /// tablet can then be ahead of its applied slot, so tablets are compared only at the end.
    pub(crate) loads: bool,
    /// Whether events are described and hashed, which takes much of the time of a run.
    pub hashes_trace: bool,
    pub(crate) sizes: Sizes,
    /// A node that clients reach only through a relay.
    pub(crate) hidden: Option<NodeId>,
    /// The node that has passed each relayed request on.
    pub(crate) relays: BTreeMap<RequestId, NodeId>,
    trace_hash: u64,
    trace: Trace,
    traced_lines: u64,
    subjects: Subjects,
}

/// The origin of a request.
#[derive(Clone, Copy)]
pub(crate) struct Caller {
    pub client: u32,
    txn: Option<TxnId>,
}

/// A requested commit.
#[derive(Clone, Copy)]
struct Commit {
    txn: TxnId,
    /// Whether the answering node has a record of the commit, which is the case if the commit
    /// writes or spans several groups.
    recorded: bool,
}

/// The most recent request for a commit. Its times are absolute, whereas the times in a receipt
/// come from the node's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Handled {
    /// The node that got the request.
    pub node: NodeId,
    /// When the request arrived, in nanoseconds.
    pub arrived_ns: u64,
    /// When the answer left the node, or `None` if it has not left yet.
    pub left_ns: Option<u64>,
}

/// The error bound that a clock claims.
fn claimed_ns(epsilon_ns: u64) -> u64 {
    if has_fault(plants::EPSILON_ZERO) { 0 } else { epsilon_ns }
}

/// Returns the random stream for one part of the world, such as the network or the faults.
pub fn stream(seed: u64, concern: u64) -> SeededRng {
    SeededRng::seed_from_u64(seed ^ concern.wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

impl World {
    /// Creates the servers according to the options, without faults.
    pub fn new(seed: u64, options: Options) -> World {
        World::with_replicas(seed, options, Replicas::new())
    }

    /// Like [`new`](World::new), but only the given nodes have a replica of a group in `replicas`.
    pub fn with_replicas(seed: u64, options: Options, replicas: Replicas) -> World {
        let absolute_ns = Arc::new(AtomicU64::new(options.start_ns));
        let mut settings = Settings {
            lease_ms: options.lease_ms,
            heartbeat_ms: options.heartbeat_ms(),
            election_jitter_ms: options.election_jitter_ms(),
            limits: options.limits,
            ..Settings::default()
        };
        settings.txn.txn_timeout_ms = options.txn_timeout_ms;
        settings.txn.early_release = options.early_release;
        if options.retention_ms > 0 {
            settings.txn.retention_ms = options.retention_ms;
        }
        let first = if options.moves() { 0 } else { 1 };
        let groups: Vec<GroupId> = (first..=options.groups).map(GroupId).collect();
        if options.moves() {
            settings.txn.origin = Origin::Layout;
        }
        let founders: Vec<NodeId> = (1..=options.founders).map(NodeId).collect();
        let mut clocks = stream(seed, 2);
        let mut nodes = BTreeMap::new();
        for node in (1..=options.nodes).map(NodeId) {
            let epsilon_ns = options.epsilon_us * 1_000;
            let drift = Drift::honest(&mut clocks, epsilon_ns);
            let clock = Simulated::new(absolute_ns.clone(), drift, claimed_ns(epsilon_ns));
            let engine = Arc::new(Memory::with_cache(CACHE_BYTES));
            for group in &groups {
                let members = replicas.get(group).unwrap_or(&founders);
                if members.contains(&node) {
                    spanserver::found(engine.as_ref(), [*group], members).expect("memory writes");
                }
            }
            nodes.insert(node, SimNode::new(engine, clock, options.levels));
        }
        let calls = Calls { replicas, absolute_ns: absolute_ns.clone(), ..Calls::default() };
        let mut world = World {
            absolute_ns,
            queue: BTreeMap::new(),
            sequence: 0,
            seed,
            options,
            settings,
            groups,
            nodes,
            places: Arc::default(),
            #[cfg(not(target_family = "wasm"))]
            masters: Vec::new(),
            network: Network::new(stream(seed, 3)),
            surroundings: None,
            has_near_clients: false,
            disk: stream(seed, 4),
            faults: Faults::new(stream(seed, 5), stream(seed, 6), stream(seed, 8)),
            clocks,
            executor: Executor::default(),
            outbox: Arc::default(),
            calls: Arc::new(Mutex::new(calls)),
            clients: 0,
            answers: BTreeMap::new(),
            commits: BTreeMap::new(),
            handled: BTreeMap::new(),
            asked: Asked::default(),
            snapshots: BTreeSet::new(),
            callers: Vec::new(),
            disturbances: Disturbances::default(),
            disks: Default::default(),
            refusals_for_space: 0,
            sickness: None,
            keepers: None,
            watch: Watch::default(),
            tally: Tally::default(),
            fast_paths: FastPaths::default(),
            events_max: EVENTS_MAX,
            contents_every: CONTENTS_EVERY,
            loads: false,
            hashes_trace: true,
            sizes: Sizes::REAL,
            hidden: None,
            relays: BTreeMap::new(),
            trace_hash: 0xcbf2_9ce4_8422_2325,
            trace: Trace::Off,
            traced_lines: 0,
            subjects: Subjects::default(),
        };
        for node in world.node_ids() {
            world.schedule(0, Action::Restart { node });
        }
        world.schedule(0, Action::Map);
        if crate::keepers::is_wanted() {
            world.use_cluster_time();
        }
        world
    }

    /// Absolute time, shared with the code that records the history.
    pub fn absolute(&self) -> Arc<AtomicU64> {
        self.absolute_ns.clone()
    }

    /// The coordinator of each commit, shared with the clients that resolve unknown outcomes.
    pub fn asked(&self) -> Asked {
        self.asked.clone()
    }

    /// A port for one client, with its own clock.
    pub fn client_port(&mut self) -> ClientPort {
        let epsilon_ns = self.options.epsilon_us * 1_000;
        let drift = Drift::honest(&mut self.clocks, epsilon_ns);
        let clock = Simulated::new(self.absolute_ns.clone(), drift, claimed_ns(epsilon_ns));
        self.open_port(self.node_ids(), TrueTime::new(clock))
    }

    /// Connects a client that reads `clock`, unless the world has cluster time.
    pub fn open_port(&mut self, nodes: Vec<NodeId>, clock: TrueTime) -> ClientPort {
        let clock = self.cluster_clock(Party::Client(self.clients)).unwrap_or(clock);
        self.port_with(nodes, clock)
    }

    pub(crate) fn port_with(&mut self, nodes: Vec<NodeId>, clock: TrueTime) -> ClientPort {
        let mut port = ClientPort::new(self.outbox.clone(), nodes, clock);
        port.calls = self.calls.clone();
        port.number = self.clients;
        self.clients += 1;
        port
    }

    /// Spawns a client task.
    pub fn spawn(&mut self, task: BoxFuture<'static, ()>) {
        self.executor.spawn(task);
    }

    /// Runs until all tasks have finished or `for_us` of simulated time has passed. Returns whether
    /// they finished.
    ///
    /// # Errors
    /// The first violation that a checker finds, unless violations are collected.
    pub fn run(&mut self, for_us: u64) -> Result<bool, Violation> {
        let until = self.now_ns() + for_us * 1_000;
        loop {
            self.poll_tasks();
            if self.executor.unfinished() == 0 {
                return Ok(true);
            }
            if !self.next(until)? {
                return Ok(false);
            }
        }
    }

    /// Runs for `for_us` of simulated time, whether or not there are tasks.
    ///
    /// # Errors
    /// The first violation that a checker finds, unless violations are collected.
    pub fn run_for(&mut self, for_us: u64) -> Result<(), Violation> {
        let until = self.now_ns() + for_us * 1_000;
        loop {
            self.poll_tasks();
            if !self.next(until)? {
                return Ok(());
            }
        }
    }

    pub(crate) fn poll_tasks(&mut self) {
        self.executor.run_ready();
        self.run_errands();
    }

    /// Handles the next event if it is due by `until`. Otherwise advances the time to `until`.
    /// Returns whether there was an event.
    pub(crate) fn next(&mut self, until: u64) -> Result<bool, Violation> {
        self.serve_fleet()?;
        let due = self.queue.first_entry().filter(|entry| entry.key().0 <= until);
        let Some(((at, _), action)) = due.map(|entry| entry.remove_entry()) else {
            self.absolute_ns.store(until, Ordering::Relaxed);
            return Ok(false);
        };
        self.absolute_ns.store(at, Ordering::Relaxed);
        self.tally.events += 1;
        if self.tally.events > self.events_max {
            let message = format!("{} events without an end: a message storm", self.events_max);
            return Err(Violation::new("progress", "P5/P6", message));
        }
        self.record_true_time();
        self.act(action)?;
        Ok(true)
    }

    /// The simulated time since the start, in microseconds.
    pub fn elapsed_us(&self) -> u64 {
        (self.now_ns() - self.options.start_ns) / 1_000
    }

    /// The hash of the trace so far. Identical runs have the same hash.
    pub fn trace_hash(&self) -> u64 {
        self.trace_hash
    }

    /// Counts of the events and faults so far.
    pub fn tally(&self) -> Tally {
        let mut faults = self.faults.counts();
        faults.add(Fault::Lost, self.network.lost);
        faults.add(Fault::Duplicated, self.network.duplicated);
        Tally {
            traced_lines: self.traced_lines,
            simulated_us: self.elapsed_us(),
            elections: self.watch.elections,
            leader_changes: self.watch.leader_changes,
            faults,
            ..self.tally
        }
    }

    pub(crate) fn now_ns(&self) -> u64 {
        self.absolute_ns.load(Ordering::Relaxed)
    }

    pub(crate) fn schedule(&mut self, after_ns: u64, action: Action) {
        self.sequence += 1;
        self.queue.insert((self.now_ns() + after_ns, self.sequence), action);
    }

    /// Chooses which of the later events are printed.
    pub(crate) fn set_trace(&mut self, trace: Trace) {
        self.trace = trace;
    }

    /// Adds a line to the trace and to its hash.
    pub(crate) fn note(&mut self, line: impl FnOnce() -> String) {
        self.note_about(&[], line);
    }

    /// Like [`note`](Self::note), for a line that belongs to these transactions.
    fn note_about(&mut self, subjects: &[TxnId], line: impl FnOnce() -> String) {
        if !self.hashes_trace {
            return;
        }
        let line = line();
        for byte in line.bytes().chain(self.now_ns().to_le_bytes()) {
            self.trace_hash =
                (self.trace_hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3);
        }
        if self.trace.shows(subjects) {
            self.traced_lines += 1;
            let since_ns = self.now_ns() - self.options.start_ns;
            println!("{:>12.6} {line}", since_ns as f64 / 1e9);
        }
    }

    fn act(&mut self, action: Action) -> Result<(), Violation> {
        let process = action.process();
        if let Some(node) = process
            && self.nodes.get(&node).is_some_and(|this| this.stalled.is_some())
        {
            if let Action::DiskDone { life, batch, .. } = action
                && self.node(node).life == life
            {
                self.disk_done(node, batch); // the disk keeps working during a pause
            }
            if let Some(waiting) = &mut self.node(node).stalled {
                waiting.push(action);
            }
            return Ok(());
        }
        let Some(action) = self.disturb_on_arrival(action) else { return Ok(()) };
        match action {
            Action::Request { to, id, .. } if self.refuses_calls(to) => {
                self.answer(to, id, Err(Error::NotLeader { hint: None }));
                Ok(())
            }
            Action::Read { node, life, group, job: ReadJob { tag, .. } }
            | Action::Scan { node, life, group, scan: Scan { tag, .. } }
                if self.alive(node, life) && self.meets_damage(node, group) =>
            {
                self.advance(node, vec![Input::Damaged(group), Input::ReadFailed(group, tag)])
            }
            Action::Deliver { to, from, envelope }
                if self.up(to) && self.admits(to, from, &envelope) =>
            {
                let message = &envelope.message;
                let is_filtered = matches!(self.trace, Trace::Transaction(_));
                let subjects = is_filtered.then(|| self.subjects.of_message(from, to, message));
                self.note_about(&subjects.unwrap_or_default(), || {
                    format!("{from} -> {to} {}", trace::message(message))
                });
                self.advance(to, vec![Input::Envelope(from, envelope)])
            }
            Action::Request { to, id, call } if self.up(to) => {
                if let Some(onward) = call.onward {
                    self.relay(to, onward, id, call);
                    return Ok(());
                }
                let Some(call) = self.admit(to, id, call) else { return Ok(()) };
                self.note_about(self.caller(id).txn.as_slice(), || {
                    format!("client -> {to} r{} {} {}", id.0, call.group, trace::call(&call))
                });
                if let Some(Commit { txn, .. }) = self.commits.get(&id) {
                    let now_ns = self.now_ns();
                    let handled = Handled { node: to, arrived_ns: now_ns, left_ns: None };
                    self.handled.insert(*txn, handled);
                }
                self.serve(to, id, call)
            }
            Action::DiskDone { node, life, batch } if self.alive(node, life) => {
                self.note(|| format!("{node} disk holds batch {batch}"));
                self.disk_done(node, batch);
                self.send_held(node, batch)?;
                self.advance(node, vec![Input::Persisted { batch }])
            }
            Action::Read { node, life, group, job } if self.alive(node, life) => {
                let engine = self.node(node).engine.clone();
                let found = execute(engine.as_ref(), group, &job).expect("memory reads");
                self.read_done(node, group, job.tag, found)
            }
            Action::Scan { node, life, group, scan } if self.alive(node, life) => {
                let engine = self.node(node).engine.clone();
                let found = execute_scan(engine.as_ref(), group, &scan).expect("memory reads");
                self.read_done(node, group, scan.tag, found)
            }
            Action::Come { node, life, input } if self.alive(node, life) => {
                self.advance(node, vec![input])
            }
            Action::Wake { node, life } if self.alive(node, life) => {
                if self.node(node).wake_ns <= self.now_ns() {
                    self.advance(node, Vec::new())?;
                }
                Ok(())
            }
            Action::Collect { node, life } if self.alive(node, life) => {
                self.collect(node);
                Ok(())
            }
            Action::Resume { node, life, effects } if self.alive(node, life) => {
                self.note(|| format!("{node} goes on"));
                self.resume_in_fleet(node);
                let waiting = self.node(node).stalled.take().unwrap_or_default();
                waiting.into_iter().for_each(|action| self.schedule(0, action));
                self.carry_out(node, effects)
            }
            Action::Deliver { .. }
            | Action::Request { .. }
            | Action::DiskDone { .. }
            | Action::Read { .. }
            | Action::Scan { .. }
            | Action::Come { .. }
            | Action::Wake { .. }
            | Action::Collect { .. }
            | Action::Resume { .. } => Ok(()),
            other => self.act_outside(other),
        }
    }

    /// Handles events that do not need a running process.
    fn act_outside(&mut self, action: Action) -> Result<(), Violation> {
        match action {
            Action::Reply { id, answer } => {
                let Some(sender) = self.answers.remove(&id) else { return Ok(()) };
                self.note_about(self.caller(id).txn.as_slice(), || match &answer {
                    Ok(_) => format!("answer r{}", id.0),
                    Err(error) => format!("answer r{}: {error}", id.0),
                });
                if let Ok(ReplyBody::Committed(receipt)) = answer.as_ref().map(|reply| &reply.body)
                    && let Some(Commit { txn, recorded: true }) = self.commits.remove(&id)
                {
                    self.watch.durability.acknowledged(receipt.group, txn, receipt.timestamp);
                }
                if is_progress(&answer) && !sender.is_canceled() {
                    let client = self.caller(id).client;
                    self.record(|recording| {
                        recording.answers.entry(client).or_default().push(self.now_ns())
                    });
                }
                let _ = sender.send(answer);
            }
            Action::Timer(sender) => {
                let _ = sender.send(());
            }
            Action::Restart { node } => self.restart(node)?,
            Action::End { node, life } if self.alive(node, life) => self.end(node),
            Action::Map => self.send_places(),
            Action::Reconnect { from, to } if self.faults.injecting => self.network.mend(from, to),
            Action::Part { side, for_ns } => self.part(side, for_ns),
            Action::Join { partition } => self.network.join(partition),
            Action::ClockBack { node } => self.node(node).skew.set(|skew| skew.lost = false),
            Action::Fault(kind) => self.inject(kind),
            Action::LookAtDisks => self.look_at_disks(),
            Action::Fleet(party, event) => self.fleet_event(party, event),
            Action::Sick(_, event) => self.sick_event(event)?,
            #[cfg(not(target_family = "wasm"))]
            Action::Keep { node } => self.keep(node, None),
            #[cfg(not(target_family = "wasm"))]
            Action::AskMaster { node, ask } => self.ask_master(node, ask),
            #[cfg(not(target_family = "wasm"))]
            Action::HearMaster { node, ask, kind, content } => {
                self.keep(node, Some((ask, kind, content)));
            }
            _ => {}
        }
        Ok(())
    }

    pub(crate) fn node_ids(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().collect()
    }

    pub(crate) fn servers(&self) -> impl Iterator<Item = (NodeId, &Server)> {
        self.nodes.iter().filter_map(|(node, this)| Some((*node, this.server.as_ref()?)))
    }

    pub(crate) fn replica(&self, node: NodeId, group: GroupId) -> Option<&paxos::Replica> {
        self.group(node, group).map(Group::replica)
    }

    pub(crate) fn group(&self, node: NodeId, group: GroupId) -> Option<&Group> {
        let server = self.nodes.get(&node)?.server.as_ref()?;
        server.groups().find(|(id, _)| *id == group).map(|(_, group)| group)
    }

    pub(crate) fn up(&self, node: NodeId) -> bool {
        self.nodes[&node].server.is_some()
    }

    fn alive(&self, node: NodeId, life: u32) -> bool {
        self.up(node) && self.nodes[&node].life == life
    }

    pub(crate) fn node(&mut self, node: NodeId) -> &mut SimNode {
        self.nodes.get_mut(&node).expect("the nodes of a world are fixed")
    }

    /// Records the result of a check.
    pub(crate) fn judge(&mut self, verdict: Result<(), Violation>) -> Result<(), Violation> {
        let now_ns = self.now_ns();
        self.watch.verdicts.take(now_ns, verdict)
    }

    /// Reads a node's clock as its process does.
    pub(crate) fn read_clock(
        &mut self,
        node: NodeId,
    ) -> Result<Result<Interval, ClockError>, Violation> {
        let reading = self.nodes[&node].clock.now();
        self.serve_fleet()?;
        if let (Ok(now), false) = (&reading, self.has_wrong_clock(node)) {
            self.record(|recording| recording.reading(Party::Server(node), self.now_ns(), *now));
            self.judge(truetime_contains::check(self.true_ns(), *now))?;
        }
        Ok(reading)
    }

    /// Like [`step`](Self::step), for inputs of any kind.
    pub(crate) fn advance(&mut self, node: NodeId, inputs: Vec<Input>) -> Result<(), Violation> {
        let now = match self.read_clock(node)? {
            Ok(now) => now,
            Err(error) => {
                self.refuse(node, inputs, &error);
                return Ok(());
            }
        };
        let (now_ns, true_ns) = (self.now_ns(), self.true_ns());
        let has_old_disk = self.has_old_disk(node);
        let this = self.nodes.get_mut(&node).expect("the nodes of a world are fixed");
        let Some(server) = this.server.as_mut() else { return Ok(()) };
        let mut admitted = std::mem::take(&mut this.deferred);
        admitted.extend(inputs);
        if std::mem::take(&mut this.clock_was_wrong) {
            server.clock_mended();
        }
        let heard = admitted.iter().find_map(|input| match input {
            Input::Envelope(_, Envelope { message: Message::Txn(message), .. }) => {
                Some(message.txn)
            }
            _ => None,
        });
        let actions = server.advance(now, admitted);
        if let Some(recording) = &mut self.calls.lock().recording {
            recording.phases.observe(now_ns, now, node, server);
        }
        if !has_old_disk {
            for event in self.watch.check(true_ns, now, node, server)? {
                self.ambush(event);
            }
        }
        self.schedule_wake(node, now, actions.wake_after);
        let work = actions.work;
        let mut effects = in_order(actions, self.loads);
        if self.disturb_between_portions(node, &mut effects)
            && self.disturb_after_step(node, heard, &mut effects)
        {
            self.after_work(node, work, effects)
        } else {
            Ok(())
        }
    }

    fn schedule_wake(&mut self, node: NodeId, now: Interval, wake_after: Timestamp) {
        let wait_us = wake_after.next().since(now.earliest()).as_micros().min(1_000_000) as u64;
        // A clock that is set back past its origin stands still, so no timer ever expires.
        let least_us = if now.earliest() == Timestamp::MIN { 5_000 } else { 1 };
        self.wake_in(node, wait_us.max(least_us) * 1_000);
    }

    /// Wakes a node no later than `after_ns` nanoseconds from now.
    pub(crate) fn wake_in(&mut self, node: NodeId, after_ns: u64) {
        let now_ns = self.now_ns();
        let at = now_ns + after_ns;
        let this = self.node(node);
        if this.wake_ns > at || this.wake_ns <= now_ns {
            this.wake_ns = at;
            let life = this.life;
            self.schedule(after_ns, Action::Wake { node, life });
        }
    }

    pub(crate) fn restart(&mut self, node: NodeId) -> Result<(), Violation> {
        if self.up(node) || self.faults.buried.contains(&node) {
            return Ok(());
        }
        self.rot(node);
        self.start_probes(node);
        self.keepers.iter().for_each(|hosted| hosted.fleet().start(node));
        let engine = self.node(node).engine.clone();
        let settings = self.settings_of(node);
        let server = Server::recover(node, self.groups_of(node), &settings, engine.as_ref())
            .map_err(|e| {
                Violation::new("durability", "P1", format!("{node} cannot restart: {e}"))
            })?;
        let mut server = server;
        server.set_places(self.places.clone());
        server.set_sizes(self.sizes);
        server.set_cluster_time(self.keepers.is_some());
        let now_ns = self.now_ns();
        if !self.has_old_disk(node) {
            self.watch.restarted(now_ns, node, &server)?;
        }
        self.node(node).server = Some(server);
        self.report_disks();
        self.note(|| format!("{node} starts"));
        self.collect(node);
        if !self.loads {
            self.compare_contents(node, 1)?;
        }
        self.advance(node, self.damage_reports(node))
    }

    /// The groups of which a node has a replica, or may get one.
    fn groups_of(&self, node: NodeId) -> Vec<GroupId> {
        let replicas = &self.calls.lock().replicas;
        let is_hosted =
            |group: &GroupId| replicas.get(group).is_none_or(|nodes| nodes.contains(&node));
        self.groups.iter().copied().filter(is_hosted).collect()
    }

    /// The settings for a node's current process. Each restart uses a different seed.
    fn settings_of(&self, node: NodeId) -> Settings {
        let life = u64::from(self.nodes[&node].life);
        let seed = stream(self.seed, 1_000 + life * 64 + u64::from(node.0)).random();
        Settings { seed, levels: self.nodes[&node].levels, ..self.settings.clone() }
    }

    /// Makes the `founder` node create a group. Repeated calls have no effect. All other nodes
    /// immediately prepare to host a replica of the group, whereas in production a node does so
    /// only when invited. Returns whether the founder is running.
    fn found(&mut self, group: GroupId, founder: NodeId) -> bool {
        if !self.up(founder) || self.nodes[&founder].stalled.is_some() {
            return false;
        }
        let founded = spanserver::found(self.nodes[&founder].engine.as_ref(), [group], &[founder]);
        founded.expect("memory writes");
        if self.groups.contains(&group) {
            return true;
        }
        self.groups.push(group);
        self.note(|| format!("{founder} founds {group}"));
        for node in self.node_ids() {
            let settings = self.settings_of(node);
            let engine = self.nodes[&node].engine.clone();
            if let Some(server) = self.node(node).server.as_mut() {
                server.open(group, &settings, engine.as_ref()).expect("memory reads");
                self.wake_in(node, 0);
            }
        }
        true
    }

    /// Tells all nodes each group's members. This happens periodically, so nodes learn about a
    /// membership change with some delay.
    fn send_places(&mut self) {
        let fixed = |group: &GroupId| self.calls.lock().replicas.get(group).cloned();
        let members =
            |group: &GroupId| (*group, fixed(group).unwrap_or_else(|| self.members(*group)));
        self.places = Arc::new(self.groups.iter().map(members).collect());
        for server in self.nodes.values_mut().filter_map(|node| node.server.as_mut()) {
            server.set_places(self.places.clone());
        }
        self.schedule(MAP_EVERY_NS, Action::Map);
    }

    /// R5, R10: removes old versions on a node. As in production, the limit is the horizon that the
    /// server reported at the previous collection.
    fn collect(&mut self, node: NodeId) {
        let every_ns = self.options.retention_ms * 1_000_000 / COLLECTIONS;
        let this = self.node(node);
        let Some(server) = this.server.as_ref().filter(|_| every_ns > 0) else { return };
        let reported = server.horizons().of_disk();
        if let Some(needed_from) = std::mem::replace(&mut this.needed_from, reported) {
            this.engine.keep_history_from(needed_from).expect("memory writes");
        }
        let life = this.life;
        self.schedule(every_ns, Action::Collect { node, life });
    }

    /// The commit that a request asked for.
    pub(crate) fn commit_of(&self, id: RequestId) -> Option<TxnId> {
        self.commits.get(&id).map(|commit| commit.txn)
    }

    pub(crate) fn caller(&self, id: RequestId) -> Caller {
        self.callers[id.0 as usize - 1]
    }

    /// Whether the client still waits for the answer to a request.
    pub(crate) fn is_awaited(&self, id: RequestId) -> bool {
        self.answers.get(&id).is_some_and(|answer| !answer.is_canceled())
    }

    /// Adds to the recording, if the world has one.
    pub(crate) fn record(&self, add: impl FnOnce(&mut Recording)) {
        if let Some(recording) = &mut self.calls.lock().recording {
            add(recording);
        }
    }

    /// Sends an answer to its client.
    pub(crate) fn answer(&mut self, node: NodeId, id: RequestId, answer: Result<Reply, Error>) {
        let now_ns = self.now_ns();
        if self.snapshots.remove(&id)
            && let Ok(Reply { ballot, .. }) = &answer
        {
            self.tally.follower_reads += u64::from(ballot.node != node);
        }
        if let Some(handled) = self.commit_of(id).and_then(|txn| self.handled.get_mut(&txn)) {
            handled.left_ns = Some(now_ns);
            let during = handled.arrived_ns..now_ns;
            self.record(|recording| recording.commit(node, &answer, during));
        }
        let Caller { client, txn } = self.caller(id);
        let label = answer_label(&answer);
        let (last, first_ns) = match self.relays.get(&id).copied() {
            Some(relay) => (
                relay,
                self.delays(Party::Server(node), Party::Server(relay))
                    .pop()
                    .filter(|_| self.up(relay)),
            ),
            None => (node, Some(0)),
        };
        let Some(first_ns) = first_ns else { return };
        for delay in self.hop(Party::Server(last), Party::Client(client), label, txn) {
            self.schedule(first_ns + delay, Action::Reply { id, answer: answer.clone() });
        }
    }

    /// Records a message from or to a client. Returns the delay of each copy.
    pub fn hop(
        &mut self,
        from: Party,
        to: Party,
        label: &'static str,
        txn: Option<TxnId>,
    ) -> Vec<u64> {
        let delays = self.delays(from, to);
        let during = self.now_ns()..self.now_ns() + delays.first().unwrap_or(&0);
        self.record(|recording| recording.add(Hop { from, to, during, label, txn }));
        delays
    }

    /// Sends a client's request to a node.
    fn request(&mut self, client: u32, to: NodeId, call: Call, sender: Option<Answer>) {
        let txn = call.operation.txn();
        self.callers.push(Caller { client, txn });
        let id = RequestId(self.callers.len() as u64);
        if let Operation::Commit(commit) = &call.operation {
            let recorded = !commit.writes.rows.is_empty() || !commit.participants.is_empty();
            self.commits.insert(id, Commit { txn: commit.txn, recorded });
            self.disturbances.commit(commit.txn, call.group, &commit.participants);
            self.asked.lock().insert(commit.txn, call.group);
        }
        if let Operation::Snapshot { .. } = &call.operation {
            self.snapshots.insert(id);
        }
        if let Some(sender) = sender {
            self.answers.insert(id, sender);
        }
        self.record(|recording| *recording.requests.entry(call.group).or_default() += 1);
        let label = request_label(&call.operation);
        for delay in self.hop(Party::Client(client), Party::Server(to), label, txn) {
            self.schedule(delay, Action::Request { to, id, call: call.clone() });
        }
    }

    fn run_errands(&mut self) {
        loop {
            let mut errands = std::mem::take(&mut *self.outbox.lock());
            if errands.is_empty() {
                return;
            }
            let mut began = false;
            for errand in errands.extract_if(.., |errand| matches!(errand, Errand::Spawn(_))) {
                self.run_errand(errand);
                began = true;
            }
            if began {
                self.executor.run_ready();
            }
            // The trace of each seed depends on this order.
            errands.sort_by_cached_key(|errand| match errand {
                Errand::Sleep(..) => 0,
                Errand::Call(_, _, call, _) => 1 + u8::from(!call.operation.terms().is_empty()),
                Errand::Damage(..) => 3,
                Errand::Found(..) => 4,
                _ => 5,
            });
            errands.into_iter().for_each(|errand| self.run_errand(errand));
        }
    }

    fn run_errand(&mut self, errand: Errand) {
        match errand {
            Errand::Call(client, to, call, sender) => self.request(client, to, call, sender),
            Errand::Sleep(duration, sender) => {
                let ns = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
                self.schedule(ns, Action::Timer(sender));
            }
            Errand::Damage(node, what, sender) => _ = sender.send(self.damage(node, what)),
            Errand::Found(group, founder, sender) => _ = sender.send(self.found(group, founder)),
            Errand::Order(node, order, sender) => _ = sender.send(self.order(node, order)),
            Errand::Spawn(task) => self.executor.spawn(task),
            Errand::Death => self.faults.count_many(Fault::ClientDied, 1),
        }
    }
}
