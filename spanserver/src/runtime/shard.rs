//! A shard: a subset of the node's groups, which one thread at a time steps.

use super::in_process::unavailable;
use super::mailbox::Mailbox;
use super::node::Shared;
use super::{GROUPS_MAX, Responder, log_writer, reader, version_writer};
use crate::plants;
use crate::server::{Answer, Horizons, Input, LONG_BYTES, Output};
use crate::storage::reads::{execute_at_once, execute_directly, execute_scan_at_once};
use crate::storage::{Durability, Engine, StorageError, WriteOp};
use crate::{Envelope, Message, Pins, Server, Settings};
use crossbeam::channel::Sender;
use proto::operation::Call;
use proto::plant::has_fault;
use proto::request::{Found, ReadSet, Reply};
use proto::{Error, GroupId, NodeId};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use truetime::{ClockError, Interval, Status, Timestamp};
use txn::direct::DirectRead;
use txn::server::{Purpose, ReadJob, ReadTag, RequestId, Scan};
use txn::sizes::Sizes;

/// The time of the node, if its clock has a bound.
type Reading = Result<Interval, ClockError>;

/// The maximum time that the thread sleeps. It reads the clock after each sleep, so it quickly
/// notices when the clock loses its bound (T5).
const SLEEP_MAX: Duration = Duration::from_millis(100);
/// How long to wait before reading the clock again when it has no bound (T5).
const CLOCK_RETRY: Duration = Duration::from_millis(5);

pub(super) enum ShardEvent {
    Core(Input),
    Envelope(NodeId, Envelope),
    /// The program has changed [`Shared::told`].
    Reconfigured,
    Request {
        id: RequestId,
        call: Call,
        responder: Responder,
        arrived: Instant,
    },
    /// The client with this id has lost its connection.
    ClientLeft(u64),
    /// Asks for the horizons of the groups.
    Horizons(Sender<Horizons>),
    /// Creates a replica of a new group with this node as a founding member.
    Found {
        group: GroupId,
        voters: Vec<NodeId>,
    },
    /// Calls a function with the server.
    Inspect(Box<dyn FnOnce(&Server) + Send>),
    /// The version writer has finished writing the first output in [`Shard::late`].
    Written,
    /// Steps down in all groups, then replies.
    Retire(Sender<()>),
    Stop,
}

impl ShardEvent {
    /// Whether the event is still valid after the storage has been opened again.
    pub fn outlives_crew(&self) -> bool {
        use ShardEvent::{Core, Retire, Stop, Written};
        !matches!(self, Core(_) | Written | Retire(_) | Stop)
    }
}

/// The threads to which a shard hands work.
pub(super) struct Workers {
    pub log: Arc<Mailbox<log_writer::Job>>,
    pub reads: Arc<Mailbox<reader::Job>>,
    pub versions: Sender<version_writer::Job>,
}

/// The kind of thread that steps a shard.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stepper {
    /// A thread of the node.
    Thread,
    /// The sender of a request, which must not wait for the disk.
    Caller,
}

/// The input to one step.
struct Admitted {
    now: Interval,
    inputs: Vec<Input>,
}

pub(super) struct Shard {
    shared: Arc<Shared>,
    index: usize,
    engine: Arc<dyn Engine>,
    server: Server,
    settings: Settings,
    workers: Workers,
    /// The requests in progress, each with its arrival if it is measured.
    responders: BTreeMap<RequestId, (Responder, Option<Instant>)>,
    /// The pinned engine views used to read snapshots for other replicas.
    pins: Pins,
    /// The replies that leave when the shard is free.
    answers: Vec<(Responder, Result<Reply, Error>)>,
    wake_after: Timestamp,
    /// When the shard's thread wakes, unless an event arrives before.
    thread_wakes: Timestamp,
    /// Partly executed outputs that are waiting for a long write, oldest first. The version writer
    /// is currently writing the oldest output's versions.
    late: VecDeque<Output>,
    /// Events that arrived while the clock had no bound (T5), in order. Only disk results, read
    /// results and retire requests are kept. Client requests and messages from other nodes are not.
    deferred: Vec<Input>,
    /// Whether the clock was found to be wrong since the last step.
    clock_was_wrong: bool,
    /// Callers waiting for the server to retire.
    closing: Vec<Sender<()>>,
    /// Whether a write has failed. Nothing more may leave the shard then (P1).
    has_failed: bool,
    /// When to ask again whether the disk delays writes.
    asks_disk_at: Timestamp,
    /// The groups of this shard in `Shared::full_logs`, and when to look for them again.
    full_logs: (Vec<GroupId>, Timestamp),
}

impl Drop for Shard {
    fn drop(&mut self) {
        self.shared.in_flight.fetch_sub(self.responders.len(), Ordering::Relaxed);
    }
}

impl Shard {
    pub fn new(
        shared: Arc<Shared>,
        index: usize,
        engine: Arc<dyn Engine>,
        mut server: Server,
        settings: Settings,
        workers: Workers,
    ) -> Shard {
        shared.configuration.lock().pass_to(&mut server);
        Shard {
            deferred: engine.damage().groups.into_iter().map(Input::Damaged).collect(),
            shared,
            index,
            engine,
            server,
            settings,
            workers,
            responders: BTreeMap::new(),
            pins: Pins::default(),
            answers: Vec::new(),
            wake_after: Timestamp::MIN,
            thread_wakes: Timestamp::MIN,
            late: VecDeque::new(),
            clock_was_wrong: false,
            closing: Vec::new(),
            has_failed: false,
            asks_disk_at: Timestamp::MIN,
            full_logs: (Vec::new(), Timestamp::MIN),
        }
    }

    pub fn server(&self) -> &Server {
        &self.server
    }

    pub fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// Steps on another thread than the shard's own, or returns the event. A caller runs no timers,
    /// because they often write versions.
    pub fn try_step(&mut self, event: ShardEvent, stepper: Stepper) -> Option<ShardEvent> {
        let now = self.now();
        let has_no_timers = now.as_ref().is_ok_and(|now| !now.after(self.wake_after));
        if !self.is_sound() || stepper != Stepper::Thread && !has_no_timers {
            return Some(event);
        }
        self.step_at(now, vec![event], stepper);
        None
    }

    fn is_sound(&self) -> bool {
        !self.has_failed && self.deferred.is_empty()
    }

    /// Whether the engine has the versions of all steps.
    fn is_written(&self) -> bool {
        self.late.is_empty() || has_fault(plants::INLINE_READ_OVERTAKES_WRITE)
    }

    /// Answers a read without a step, if it can (R15).
    pub fn try_read(&mut self, read: DirectRead<'_>) -> Option<Found> {
        let now = self.now().ok().filter(|now| !now.after(self.wake_after))?;
        if !self.is_sound() || !self.is_written() || self.clock_was_wrong {
            return None;
        }
        self.server.read_directly(now, read, |_| execute_directly(&*self.engine, read))
    }

    /// Whether the shard's thread would wake too late.
    pub fn needs_its_thread(&mut self) -> bool {
        let is_needed = self.wake_after < self.thread_wakes || !self.deferred.is_empty();
        self.thread_wakes = self.thread_wakes.min(self.wake_after);
        is_needed
    }

    pub fn take_answers(&mut self) -> Vec<(Responder, Result<Reply, Error>)> {
        std::mem::take(&mut self.answers)
    }

    /// Processes events, and the timers that are due.
    pub fn step(&mut self, events: Vec<ShardEvent>) {
        let now = self.now();
        self.step_at(now, events, Stepper::Thread);
    }

    fn step_at(&mut self, now: Reading, events: Vec<ShardEvent>, stepper: Stepper) {
        let Some(Admitted { now, inputs }) = self.admit(now, events) else { return };
        let (mut out, mut work) = (self.server.advance(now, inputs), 0);
        // Short reads finish immediately. A result that does not directly answer a client becomes
        // an event for another step. Loop until none is left, or a portion is done (Z1).
        loop {
            self.wake_after = out.wake_after;
            work += out.work;
            let done = self.carry_out(out, stepper);
            if done.is_empty() {
                break;
            }
            let Some(now) = self.now().ok().filter(|_| work < Sizes::REAL.portion_keys) else {
                self.deferred = done;
                break;
            };
            out = self.server.advance(now, done);
        }
        if !self.closing.is_empty() && self.server.has_retired() && self.late.is_empty() {
            for told in self.closing.drain(..) {
                let _ = told.send(()); // fails if the caller has timed out
            }
        }
    }

    /// Returns how long the shard's thread may sleep.
    pub fn plan_sleep(&mut self) -> Duration {
        let Ok(now) = self.now() else { return CLOCK_RETRY };
        if now.after(self.full_logs.1) {
            self.publish_full_logs(now);
        }
        if now.after(self.asks_disk_at) {
            self.asks_disk_at = now.earliest().plus(SLEEP_MAX);
            self.server.disks.is_busy = self.engine.delays_writes();
            self.server.disks.see(*self.shared.space.lock());
            let all = self.shared.stations.iter().map(|of| of.lock_bytes.load(Ordering::Relaxed));
            self.server.other_lock_bytes =
                all.sum::<usize>().saturating_sub(self.server.lock_bytes());
        }
        let sleep = if self.deferred.is_empty() && !now.after(self.wake_after) {
            self.wake_after.next().since(now.earliest()).min(SLEEP_MAX)
        } else {
            Duration::ZERO
        };
        self.thread_wakes = self.wake_after.min(now.earliest().plus(sleep));
        sleep
    }

    fn publish_full_logs(&mut self, now: Interval) {
        let full: Vec<GroupId> = self.server.full_logs().collect();
        if full != self.full_logs.0 {
            let mut of_node = self.shared.full_logs.lock();
            of_node.retain(|group| !self.full_logs.0.contains(group));
            of_node.extend(&full);
        }
        self.full_logs = (full, now.earliest().plus(Duration::from_secs(1)));
    }

    fn now(&mut self) -> Reading {
        let read = self.shared.clock.read();
        self.clock_was_wrong |= read.as_ref().is_err_and(|e| e.status == Status::Broken);
        read.map(|reading| {
            self.server.clock_is(reading.provider, reading.status);
            reading.interval
        })
    }

    /// Prepares the input to one step from a batch of events. The clock is read once for the whole
    /// batch, so that all decisions in the step use the same reading.
    ///
    /// Without a clock bound no decisions are possible (T5). Client requests are refused, messages
    /// from other nodes are dropped, and disk and reader events are deferred. To the other nodes
    /// the server appears paused: its leases expire and others take over. It resumes when the clock
    /// has a bound again. If the clock was wrong, everything that depends on it is discarded first.
    fn admit(&mut self, now: Reading, events: Vec<ShardEvent>) -> Option<Admitted> {
        let mut admitted = std::mem::take(&mut self.deferred);
        for event in events {
            match event {
                ShardEvent::Envelope(..) if now.is_err() => {}
                ShardEvent::Envelope(from, envelope) => {
                    self.open_if_invited(&envelope.message);
                    admitted.push(Input::Envelope(from, envelope));
                }
                ShardEvent::Core(input) => admitted.push(input),
                ShardEvent::Reconfigured => {
                    self.shared.configuration.lock().pass_to(&mut self.server)
                }
                ShardEvent::ClientLeft(client) => admitted.push(Input::ClientLeft(client)),
                ShardEvent::Found { group, voters } => self.found(group, &voters),
                ShardEvent::Horizons(asked) => {
                    let _ = asked.send(self.server.horizons()); // fails while stopping
                }
                ShardEvent::Inspect(look) => look(&self.server),
                ShardEvent::Written => admitted.extend(self.catch_up()),
                ShardEvent::Retire(told) => {
                    self.closing.push(told);
                    admitted.push(Input::Retire);
                }
                ShardEvent::Request { id, call, responder, arrived } => {
                    let is_measured = call.group != GroupId::ROOT;
                    self.responders.insert(id, (responder, is_measured.then_some(arrived)));
                    match &now {
                        Ok(_) => admitted.push(Input::Call(id, call)),
                        Err(error) => self.answer(id, Err(unavailable(error))),
                    }
                }
                ShardEvent::Stop => {}
            }
        }
        match now {
            Ok(now) => {
                if std::mem::take(&mut self.clock_was_wrong) {
                    self.server.clock_mended();
                }
                Some(Admitted { now, inputs: admitted })
            }
            Err(_) => {
                self.deferred = admitted;
                None
            }
        }
    }

    /// Creates a replica of a new group with this node as a founding member. All nodes get the same
    /// list of members, because the root group stores the list before any node receives it.
    fn found(&mut self, group: GroupId, voters: &[NodeId]) {
        if self.server.hosts(group) {
            return;
        }
        let made = crate::found(&*self.engine, [group], voters);
        let made = made.and_then(|()| self.server.open(group, &self.settings, &*self.engine));
        if let Err(error) = made {
            self.fail("creating a group", &error);
        }
    }

    /// Creates a replica with a new seat when this node is invited to a group that it does not host
    /// (P9).
    fn open_if_invited(&mut self, message: &Message) {
        let id = message.group();
        if message.is_invitation()
            && !self.server.hosts(id)
            && self.server.groups().count() < GROUPS_MAX
            && let Err(error) = self.server.open(id, &self.settings, &*self.engine)
        {
            self.fail("opening a group", &error);
        }
    }

    fn fail(&mut self, doing: &str, error: &StorageError) {
        self.shared.write_failed(&*self.engine, doing, error);
        self.has_failed = true;
    }

    /// Executes the parts of an output that do not have to wait for a long write. Returns events
    /// for another step.
    ///
    /// The output is delayed if writing its versions would be slow, if a caller would have to use
    /// the disk, or if an earlier output is delayed. Its messages and replies are still sent immediately, because they do not depend on
    /// the tablet. Its log writes also start immediately if they may overtake the versions. All
    /// later reads of the tablet wait, so a client that has received a reply still sees its write.
    fn carry_out(&mut self, mut out: Output, stepper: Stepper) -> Vec<Input> {
        let Output { apply, chunks, forget, .. } = &out;
        let is_next = match stepper {
            Stepper::Thread => self.late.is_empty() && !self.is_long(apply),
            Stepper::Caller => {
                let uses_disk = !apply.is_empty() || !chunks.is_empty() || !forget.is_empty();
                !uses_disk && self.is_written()
            }
        };
        if is_next {
            return self.execute(out);
        }
        let send = std::mem::take(&mut out.send);
        let reply = std::mem::take(&mut out.reply);
        // Log batches must be written in sequence order. A batch that removes log entries must also
        // wait until the versions from those entries are written.
        let in_turn = self.late.iter().all(|late| late.persist.is_none());
        let persist =
            out.persist.take_if(|persist| in_turn && persist.ops.iter().all(WriteOp::is_record));
        let done =
            self.execute(Output { persist, send, pace: out.pace, reply, ..Output::default() });
        if self.late.is_empty() {
            self.write_versions(&mut out);
        }
        self.late.push_back(out);
        done
    }

    /// Whether writing these versions would be slow, or would have to wait for a large log write.
    fn is_long(&self, apply: &[WriteOp]) -> bool {
        let waits = || self.shared.long_writes.load(Ordering::Relaxed) > 0;
        let are_many = Sizes::REAL.is_large(apply.len(), 0);
        !apply.is_empty() && (are_many || bytes(apply) >= LONG_BYTES as u64 || waits())
    }

    fn write_versions(&self, out: &mut Output) {
        let job =
            version_writer::Job::Write { shard: self.index, ops: std::mem::take(&mut out.apply) };
        let _ = self.workers.versions.send(job); // fails during shutdown
    }

    /// Executes the outputs that were waiting for a long write, stopping at the next one that has
    /// to wait.
    fn catch_up(&mut self) -> Vec<Input> {
        let mut done = Vec::new();
        while let Some(mut out) = self.late.pop_front() {
            if self.is_long(&out.apply) {
                self.write_versions(&mut out);
                self.late.push_front(out);
                break;
            }
            done.extend(self.execute(out));
        }
        done
    }

    /// Executes the parts of an output in the field order of [`Output`]. Returns the events for
    /// another step: the results of short reads.
    fn execute(&mut self, out: Output) -> Vec<Input> {
        let (scans, pace) = (out.scans, out.pace);
        if !out.apply.is_empty()
            && let Err(error) = self.engine.write(&out.apply, Durability::Buffered)
        {
            self.fail("writing versions", &error);
        }
        if self.has_failed {
            return Vec::new();
        }
        if let Some(persist) = out.persist {
            let is_long = bytes(&persist.ops) >= LONG_BYTES as u64;
            if is_long {
                self.shared.long_writes.fetch_add(1, Ordering::Relaxed);
            }
            let held = self.server.take_held(persist.batch);
            let job = log_writer::Job::Write { shard: self.index, persist, held, is_long };
            self.workers.log.send(job);
        }
        for (to, message) in out.send {
            self.shared.send(to, Envelope::new(message, pace));
        }
        let mut done = Vec::new();
        for (group, id) in out.forget {
            self.pins.forget(group, id);
        }
        for (group, wanted) in out.chunks {
            self.pins.set_round_trip(self.server.round_trip());
            match self.pins.chunk_job(&*self.engine, group, wanted) {
                Ok(job) => _ = self.workers.reads.send(reader::Job::Chunk(Box::new(job))),
                Err(unread) => self.shared.part_failed(&*self.engine, unread),
            }
        }
        let mut reply = out.reply;
        for (group, scan) in scans {
            done.extend(self.scan(group, scan, &mut reply));
        }
        for (group, job) in out.read {
            done.extend(self.read(group, job, &mut reply));
        }
        if !reply.is_empty() {
            self.reply(reply);
        }
        done
    }

    /// Runs a read at once, or passes it to the readers. See [`finish_read`](Self::finish_read).
    fn read(&mut self, group: GroupId, job: ReadJob, reply: &mut Vec<Answer>) -> Option<Input> {
        if let Some(found) = execute_at_once(&*self.engine, group, &job).transpose() {
            return self.finish_read(group, job.tag, found, reply);
        }
        if matches!(job.what, ReadSet::History { after, .. } if after > Timestamp::MIN)
            && let Ok(now) = self.now()
        {
            self.engine.follow_writes(now.latest());
        }
        self.shared.count_hand_off();
        self.workers.reads.send(reader::Job::Read { group, job: Box::new(job) });
        None
    }

    /// Like [`read`](Self::read), for a scan.
    fn scan(&mut self, group: GroupId, scan: Scan, reply: &mut Vec<Answer>) -> Option<Input> {
        if let Some(found) = execute_scan_at_once(&*self.engine, group, &scan).transpose() {
            return self.finish_read(group, scan.tag, found, reply);
        }
        self.shared.count_hand_off();
        self.workers.reads.send(reader::Job::Scan { group, scan: Box::new(scan) });
        None
    }

    /// Appends the reply to a read to `reply`, or returns a result that needs another step.
    fn finish_read(
        &mut self,
        group: GroupId,
        tag: ReadTag,
        found: Result<Found, StorageError>,
        reply: &mut Vec<Answer>,
    ) -> Option<Input> {
        let found = match found {
            Ok(found) => found,
            Err(error) => {
                self.shared.read_failed(&*self.engine, "reading versions", &error);
                return Some(Input::ReadFailed(group, tag));
            }
        };
        match (tag.purpose, self.now()) {
            (Purpose::Answer(_), Ok(now)) if !self.clock_was_wrong => {
                reply.extend(self.server.answer_read(now, group, tag, found));
                None
            }
            // If the read was a check for a transaction, its result needs another step so that
            // the transaction can continue. The same applies to any result if the clock has no
            // bound or was wrong (T5).
            _ => Some(Input::ReadDone { group, tag, found }),
        }
    }

    /// Sends replies to clients. Reads the clock again, because the reading taken for the step may
    /// be stale (L6).
    fn reply(&mut self, answers: Vec<Answer>) {
        let now = self.now();
        for answer in answers {
            let (id, result) = match &now {
                Ok(now) => answer.leave(*now),
                Err(error) => (answer.id, Err(unavailable(error))),
            };
            self.answer(id, result);
        }
    }

    fn answer(&mut self, id: RequestId, answer: Result<Reply, Error>) {
        if let Some((responder, arrived)) = self.responders.remove(&id) {
            if let (Ok(reply), Some(arrived)) = (&answer, arrived) {
                let took = arrived.elapsed();
                self.shared.meters.lock().record(reply, took);
            }
            self.shared.in_flight.fetch_sub(1, Ordering::Relaxed);
            self.answers.push((responder, answer));
        }
    }
}

/// The total size of the keys and values in these operations, in bytes.
fn bytes(ops: &[WriteOp]) -> u64 {
    ops.iter().map(WriteOp::payload_bytes).sum()
}
