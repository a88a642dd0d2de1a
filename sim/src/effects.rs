//! Carries out the effects of a server step one at a time. The server's process may crash or pause
//! between any two of them.

use crate::checkers::durability::ReplicaId;
use crate::checkers::{lease_disjoint, receipt, visibility};
use crate::history::Violation;
use crate::node::{Action, PendingFault, SimNode};
use crate::plants;
use crate::sickness::OWN_REQUEST;
use crate::surroundings::Party;
use crate::world::World;
use paxos::{Accepted, ChunkWanted, Message as Paxos, Position, SnapshotId};
use proto::operation::{Call, Operation};
use proto::plant::has_fault;
use proto::request::{Found, ReadAt, Reply, ReplyBody};
use proto::{Error, GroupId, NodeId, Seat};
use rand::RngExt;
use spanserver::storage::reads::execute_directly;
use spanserver::storage::{Durability, Engine, Step, WriteOp};
use spanserver::{Answer, Envelope, Input, Message, Output, Persist, Server};
use std::collections::VecDeque;
use truetime::{ClockError, Status};
use txn::direct::{DirectRead, Sought};
use txn::server::{Purpose, ReadJob, ReadTag, RequestId, Scan};

/// The maximum duration of a sync on a slow disk.
const SLOW_SYNC_NS: u64 = 300_000_000;

/// How often a clock is re-read while it has no bound.
const CLOCK_RETRY_NS: u64 = 5_000_000;

/// The size of a part of a load: two or three versions.
const PART_BYTES: u64 = 64;

/// One effect of a server step.
pub(crate) enum Effect {
    Apply(Step),
    Persist(Persist),
    Send(NodeId, Envelope),
    Forget(GroupId, SnapshotId),
    Chunk(GroupId, ChunkWanted),
    Read(GroupId, ReadJob),
    Scan(GroupId, Scan),
    Reply(Answer),
}

/// The effects in a server's output, in the order in which they must be carried out. With
/// `loads`, versions are loaded in small parts.
pub(crate) fn in_order(output: Output, loads: bool) -> VecDeque<Effect> {
    let Output { apply, persist, send, pace, forget, chunks, read, scans, reply, .. } = output;
    let mut effects = VecDeque::new();
    if !apply.is_empty() {
        let load_bytes = if loads { 1 } else { u64::MAX };
        effects.extend(Step::all(apply, load_bytes, PART_BYTES).into_iter().map(Effect::Apply));
    }
    effects.extend(persist.map(Effect::Persist));
    effects.extend(
        send.into_iter().map(|(to, message)| Effect::Send(to, Envelope::new(message, pace))),
    );
    effects.extend(forget.into_iter().map(|(group, id)| Effect::Forget(group, id)));
    effects.extend(chunks.into_iter().map(|(group, wanted)| Effect::Chunk(group, wanted)));
    effects.extend(read.into_iter().map(|(group, job)| Effect::Read(group, job)));
    effects.extend(scans.into_iter().map(|(group, scan)| Effect::Scan(group, scan)));
    effects.extend(reply.into_iter().map(Effect::Reply));
    effects
}

/// The answer that a client gets when the node's clock has no bound (X11).
fn unavailable(error: &ClockError) -> Error {
    Error::ClockUnavailable { reason: error.to_string() }
}

impl World {
    pub(crate) fn carry_out(
        &mut self,
        node: NodeId,
        mut effects: VecDeque<Effect>,
    ) -> Result<(), Violation> {
        while let Some(effect) = effects.pop_front() {
            match self.node(node).take_due_fault() {
                None => self.effect(node, effect)?,
                Some(PendingFault { disturbance, point, .. }) => {
                    effects.push_front(effect);
                    if !self.disturb(node, disturbance, point, &mut effects) {
                        return Ok(());
                    }
                }
            }
        }
        Ok(())
    }

    fn effect(&mut self, node: NodeId, effect: Effect) -> Result<(), Violation> {
        let now_ns = self.now_ns();
        let life = self.node(node).life;
        match effect {
            Effect::Apply(step) => {
                self.judge(visibility::check(self.true_ns(), node, step.ops()))?;
                let stamped = self.watch.stamps.stored(node, step.ops());
                self.judge(stamped)?;
                self.take_space(node, step.ops())?;
                step.run(self.node(node).engine.as_ref()).expect("memory writes");
                self.note_stored(node, step.ops());
                if self.contents_every == u64::MAX || self.loads {
                    return Ok(());
                }
                self.compare_contents(node, self.contents_every)
            }
            Effect::Persist(Persist { batch, ops }) => {
                self.take_space(node, &ops)?;
                let stamped = self.watch.stamps.stored(node, &ops); // `ops` may have snapshot rows
                self.judge(stamped)?;
                let sync_ns = self.sync_ns(node)
                    + self.bytes_ns(ops.iter().map(WriteOp::payload_bytes).sum());
                let installs = ops.iter().filter(|op| matches!(op, WriteOp::InstallStage { .. }));
                self.tally.snapshots_installed += installs.count() as u64;
                let this = self.node(node);
                let done = this.syncs.take(now_ns, sync_ns);
                this.writing.push_back((batch, ops));
                this.held.extend(this.server.as_mut().map(|of| (batch, of.take_held(batch))));
                self.schedule(done - now_ns, Action::DiskDone { node, life, batch });
                if has_fault(plants::SENT_BEFORE_SYNC) {
                    self.send_held(node, batch)?;
                }
                Ok(())
            }
            Effect::Send(to, envelope) => {
                let envelope = self.sign(node, envelope);
                let message = &envelope.message;
                self.check_sender(node, message)?;
                self.record_promises(node, message)?;
                let Some(sending_ns) = self.sending_ns(message) else { return Ok(()) };
                let lines = self.network.lines.as_mut().filter(|_| to != node);
                let leaves =
                    sending_ns + lines.map_or(0, |lines| lines.take(now_ns, node, message));
                let delays = self.delays(Party::Server(node), Party::Server(to));
                if delays.is_empty() && node != to {
                    self.record(|recording| recording.message(node, to, message, now_ns..now_ns));
                }
                for delay in delays {
                    if node != to {
                        let during = now_ns..now_ns + leaves + delay;
                        self.record(|recording| recording.message(node, to, message, during));
                    }
                    let envelope = envelope.clone();
                    self.schedule(leaves + delay, Action::Deliver { to, from: node, envelope });
                }
                Ok(())
            }
            Effect::Forget(group, id) => {
                self.node(node).pins.forget(group, id);
                Ok(())
            }
            Effect::Chunk(group, _) if self.meets_damage(node, group) => {
                self.schedule(0, Action::Come { node, life, input: Input::Damaged(group) });
                Ok(())
            }
            Effect::Chunk(group, desired) => {
                let SimNode { pins, engine, server, .. } = self.node(node);
                pins.set_round_trip(server.as_ref().map(Server::round_trip).unwrap_or_default());
                let chunk = pins.read_chunk(engine.as_ref(), group, desired).expect("memory reads");
                let delay = self.disk.random_range(5_000..500_000);
                self.schedule(delay, Action::Come { node, life, input: Input::ChunkRead(chunk) });
                Ok(())
            }
            Effect::Read(group, job) => {
                let delay = self.disk.random_range(5_000..200_000);
                self.schedule(delay, Action::Read { node, life, group, job });
                Ok(())
            }
            Effect::Scan(group, scan) => {
                let delay = self.disk.random_range(5_000..2_000_000);
                self.schedule(delay, Action::Scan { node, life, group, scan });
                Ok(())
            }
            Effect::Reply(answer) if answer.id == OWN_REQUEST => Ok(()),
            Effect::Reply(answer) => self.reply(node, answer),
        }
    }

    /// Makes this batch and all earlier ones durable. Called when the disk has written the batch.
    pub(crate) fn disk_done(&mut self, node: NodeId, batch: u64) {
        while let Some((_, ops)) = self.node(node).writing.pop_front_if(|(b, _)| *b <= batch) {
            self.node(node).engine.write(&ops, Durability::Synced).expect("memory writes");
            self.note_stored(node, &ops);
        }
    }

    /// Sends the messages that have waited for a batch or an earlier one, as the log writer does.
    pub(crate) fn send_held(&mut self, node: NodeId, batch: u64) -> Result<(), Violation> {
        let later = self.node(node).held.split_off(&(batch + 1));
        let due = std::mem::replace(&mut self.node(node).held, later);
        let mut messages = due.into_values().flatten();
        messages.try_for_each(|(to, message)| self.effect(node, Effect::Send(to, message)))
    }

    /// Passes a call to a server. Every second read is first offered as a direct one (R15).
    pub(crate) fn serve(
        &mut self,
        node: NodeId,
        id: RequestId,
        call: Call,
    ) -> Result<(), Violation> {
        let is_offered = id.0 % 2 == 1 && self.surroundings.is_none();
        if let Operation::Snapshot { at: ReadAt::Exactly(at), what } = &call.operation
            && let Some(what) = Sought::of(what).filter(|_| is_offered)
            && let Ok(now) = self.read_clock(node)?
            && let SimNode {
                server: Some(server), engine, deferred, clock_was_wrong: false, ..
            } = self.node(node)
            && deferred.is_empty()
            && let read = (DirectRead { group: call.group, at: *at, what })
            && let Some((tag, found)) = server
                .read_directly(now, read, |tag| Some((tag, execute_directly(&**engine, read)?)))
        {
            let tag = ReadTag { purpose: Purpose::Answer(id), ..tag };
            let answer = server.answer_read(now, call.group, tag, found);
            return self.carry_out(node, answer.into_iter().map(Effect::Reply).collect());
        }
        self.advance(node, vec![Input::Call(id, call)])
    }

    /// Passes the result of a read to a server. For half of the requests, the answer is sent
    /// without running a server step, which is how a production server answers short reads.
    pub(crate) fn read_done(
        &mut self,
        node: NodeId,
        group: GroupId,
        tag: ReadTag,
        found: Found,
    ) -> Result<(), Violation> {
        let clock = self.read_clock(node)?;
        let this = self.node(node);
        let is_ready = this.deferred.is_empty() && !this.clock_was_wrong;
        if is_ready
            && matches!(tag.purpose, Purpose::Answer(id) if id.0 % 2 == 0)
            && let (Some(server), Ok(now)) = (this.server.as_mut(), clock)
        {
            let answer = server.answer_read(now, group, tag, found);
            let answers: VecDeque<Effect> = answer.into_iter().map(Effect::Reply).collect();
            self.fast_paths.direct_answers +=
                u64::from(self.faults.injecting && !answers.is_empty());
            return self.carry_out(node, answers);
        }
        self.advance(node, vec![Input::ReadDone { group, tag, found }])
    }

    pub(crate) fn sync_ns(&mut self, node: NodeId) -> u64 {
        let slow = self.node(node).slow_until_ns > self.now_ns();
        let (shortest_us, longest_us) = self.options.sync_us;
        let longest = if slow { SLOW_SYNC_NS } else { longest_us * 1_000 };
        self.disk.random_range(shortest_us * 1_000..=longest)
    }

    fn reply(&mut self, node: NodeId, answer: Answer) -> Result<(), Violation> {
        // L6: read the clock now, when the answer leaves the process.
        let lease_end = answer.lease_end;
        let (id, answer) = match self.read_clock(node)? {
            Ok(now) => answer.leave(now),
            Err(error) => {
                self.node(node).clock_was_wrong |= error.status == Status::Broken;
                (answer.id, Err(unavailable(&error)))
            }
        };
        if matches!(answer, Err(Error::DiskFull(_))) {
            self.refusals_for_space += 1;
        }
        if let (Some(lease_end), Ok(_)) = (lease_end, &answer) {
            self.judge(lease_disjoint::leaves(self.true_ns(), node, lease_end))?;
        }
        if let Ok(Reply { body: ReplyBody::Committed(given), .. }) = &answer {
            self.judge(receipt::check(given))?;
            if let Some(txn) = self.commit_of(id) {
                let stamped = self.watch.stamps.committed(txn, given.timestamp);
                self.judge(stamped)?;
            }
        }
        if let Ok(Reply { body, .. }) = &answer {
            let stamped = self.watch.stamps.answered(node, body);
            self.judge(stamped)?;
            if let ReplyBody::Read { found, .. } | ReplyBody::Snapshot { found, .. } = body
                && let Found::Page(page) = found
            {
                self.fast_paths.pages += u64::from(self.faults.injecting && page.rows.len() > 1);
            }
        }
        self.answer(node, id, answer);
        Ok(())
    }

    /// Handles events at a node whose clock has no bound. As in production, the node makes no
    /// decisions (T5): clients get an error, messages from other nodes are dropped, and the results
    /// of disk writes and reads are deferred. The node reads its clock again shortly afterwards.
    pub(crate) fn refuse(&mut self, node: NodeId, inputs: Vec<Input>, error: &ClockError) {
        for input in inputs {
            match input {
                Input::Envelope(..) | Input::Call(OWN_REQUEST, _) => {}
                Input::Call(id, _) => self.answer(node, id, Err(unavailable(error))),
                other => self.node(node).deferred.push(other),
            }
        }
        self.node(node).clock_was_wrong |= error.status == Status::Broken;
        self.wake_in(node, CLOCK_RETRY_NS);
    }

    /// Records a promise or acceptance that a node sends, so that it can be checked after a restart
    /// (P1). Also checks lease releases (L5).
    fn record_promises(&mut self, node: NodeId, message: &Message) -> Result<(), Violation> {
        let Message::Paxos { group, seat, message } = message else { return Ok(()) };
        let group = *group;
        let seat = *seat;
        let replica = ReplicaId { node, group, seat };
        match message {
            Paxos::Promise { ballot, .. } => {
                self.watch.durability.promised(replica, *ballot);
            }
            Paxos::Accepted(Accepted { ballot, upto, .. }) => {
                let position = self.position(node, group, seat, *upto);
                // Record the acceptance only if the accepted entry is still in the log. If the
                // entry there has a higher ballot than the message, the accepted entry was
                // overwritten.
                if let Some(position) = position.filter(|position| position.ballot <= *ballot) {
                    self.watch.durability.accepted(replica, position);
                }
            }
            Paxos::Release { ballot } | Paxos::TimeoutNow { ballot } => {
                let waited = self.watch.leases.released(self.true_ns(), group, *ballot);
                self.judge(waited)?;
            }
            _ => {}
        }
        Ok(())
    }

    fn position(
        &self,
        node: NodeId,
        group: GroupId,
        seat: Seat,
        slot: proto::Slot,
    ) -> Option<Position> {
        let replica = self.replica(node, group).filter(|replica| replica.seat() == seat)?;
        Some(Position { ballot: replica.ballot_at(slot)?, slot })
    }
}
