//! The calls with which nodes probe each other. [`Peers`] draws the conclusions, as in a server.

use super::{Event, violation};
use crate::history::Violation;
use crate::node::Action;
use crate::surroundings::Party;
use crate::world::World;
use proto::NodeId;
use proto::operation::{Call, Operation};
use rand::RngExt;
use spanserver::peers::{PROBE_EVERY, PROBE_WITHIN};
use spanserver::peers::{Peers, Probe, Vitals};
use spanserver::storage::{Durability, Engine};
use spanserver::{Envelope, Input};
use truetime::{Status, Timestamp};
use txn::server::RequestId;

/// The request id of a node's order to itself. No client has it.
pub(crate) const OWN_REQUEST: RequestId = RequestId(0);

/// One call.
#[derive(Clone, Copy)]
struct Dial {
    from: NodeId,
    life: u32,
    to: NodeId,
    /// The node that listens at the address of `to`.
    reached: NodeId,
    number: u64,
}

/// A moment in a call.
pub(crate) struct Step(Dial, Phase);

enum Phase {
    Begin,
    /// The caller's state before the call, and its probe or the answer.
    Arrive(Vitals, Probe),
    Return(Vitals, Probe),
    GiveUp,
}

impl World {
    /// Begins the probes of a process that is starting.
    pub(crate) fn start_probes(&mut self, node: NodeId) {
        if self.sickness.is_none() {
            return;
        }
        let (engine, id) = (self.node(node).engine.clone(), self.sick().rng.random());
        let mut peers = Peers::recover(engine.as_ref(), id).expect("memory reads");
        let others = Vec::from_iter(self.node_ids().into_iter().filter(|other| *other != node));
        peers.set_others(others.iter().copied().collect());
        self.node(node).clock.set_doubt(peers.doubt());
        self.health_of(node).peers = Some(peers);
        self.health_of(node).calls.clear();
        let life = self.node(node).life;
        for to in others {
            self.step_in(
                0,
                Step(Dial { from: node, life, to, reached: to, number: 0 }, Phase::Begin),
            );
        }
    }

    /// Adds the sender's run to a message.
    pub(crate) fn sign(&self, from: NodeId, mut envelope: Envelope) -> Envelope {
        envelope.run = self.peers_of(from).map(Peers::run);
        envelope
    }

    /// Whether a node passes a message to its server.
    pub(crate) fn admits(&self, to: NodeId, from: NodeId, envelope: &Envelope) -> bool {
        to == from || self.peers_of(to).is_none_or(|peers| peers.admits(from, envelope.run))
    }

    fn peers_of(&self, node: NodeId) -> Option<&Peers> {
        self.sickness.as_ref()?.health.get(&node)?.peers.as_ref()
    }

    fn peers(&mut self, node: NodeId) -> &mut Peers {
        self.health_of(node).peers.as_mut().expect("a running node has peers")
    }

    fn vitals(&mut self, node: NodeId) -> Vitals {
        let this = self.node(node);
        let clock = this.clock.read_own().ok().map(|reading| reading.interval);
        let synced = this.engine.synced();
        Vitals {
            synced,
            clock,
            keeps_clock: self.health_of(node).keeps_clock,
            is_full: self.health_of(node).is_full,
            is_starved: false,
            is_exhausted: false,
        }
    }

    fn step_in(&mut self, after_ns: u64, step: Step) {
        let Step(dial, phase) = &step;
        let process = if let Phase::Arrive(..) = phase { dial.reached } else { dial.from };
        self.schedule(after_ns, Action::Sick(Some(process), Event::Probe(step)));
    }

    fn send_step(&mut self, from: NodeId, to: NodeId, step: Step) {
        if let Some(delay) = self.delays(Party::Server(from), Party::Server(to)).first() {
            self.step_in(*delay, step);
        }
    }

    pub(super) fn probe_step(&mut self, Step(dial, phase): Step) -> Result<(), Violation> {
        let Dial { from, life, to, reached, number } = dial;
        // Outside a laboratory, leases are shorter than real ones, and so are these times.
        let [pause_ns, within_ns] = match self.surroundings {
            Some(_) => [PROBE_EVERY, PROBE_WITHIN].map(|time| time.as_nanos() as u64),
            None => [250_000, 1_000_000].map(|ns| self.options.lease_ms * ns),
        };
        let is_calling = self.up(from) && self.nodes[&from].life == life;
        let is_open = is_calling && self.health_of(from).calls.get(&to) == Some(&number);
        match phase {
            Phase::Begin if is_calling => {
                let before = self.vitals(from);
                let probe = self.peers(from).probe(to, before);
                self.health_of(from).calls.insert(to, number);
                let reached = self.health_of(to).address_taken_by.unwrap_or(to);
                self.send_step(
                    from,
                    reached,
                    Step(Dial { reached, ..dial }, Phase::Arrive(before, probe)),
                );
                self.step_in(within_ns, Step(dial, Phase::GiveUp));
                return Ok(());
            }
            Phase::Arrive(before, probe) if self.up(reached) && !self.refuses_calls(reached) => {
                let vitals = self.vitals(reached);
                self.peers(reached).called(reached, from, &probe);
                let answer = self.peers(reached).probe(from, vitals);
                let end = if reached == to { Phase::Return(before, answer) } else { Phase::GiveUp };
                self.send_step(reached, from, Step(dial, end));
                return self.conclude(reached);
            }
            Phase::Arrive(..) => {
                self.send_step(to, from, Step(dial, Phase::GiveUp));
                return Ok(());
            }
            Phase::Return(before, answer) if is_open => {
                let after = self.vitals(from);
                self.peers(from).answered(to, before, &answer, after);
            }
            Phase::GiveUp if is_open => self.peers(from).failed(to),
            Phase::Begin | Phase::Return(..) | Phase::GiveUp => return Ok(()),
        }
        self.health_of(from).calls.remove(&to);
        self.step_in(pause_ns, Step(Dial { number: number + 1, ..dial }, Phase::Begin));
        self.conclude(from)
    }

    /// Acts on what a node knows.
    fn conclude(&mut self, node: NodeId) -> Result<(), Violation> {
        let is_full = self.health_of(node).is_full;
        let peers = self.peers(node);
        let (writes, doubt, is_closed) = (peers.take_writes(), peers.doubt(), peers.is_closed());
        let (witness, contradictions, mut full) =
            (peers.witness(), peers.contradictions(), peers.full());
        let durability = if witness.is_some() { Durability::Synced } else { Durability::Buffered };
        self.node(node).engine.write(&writes, durability).expect("memory writes");
        if let Some(witness) = witness {
            if !self.has_old_disk(node) {
                return Err(violation(
                    "Y2",
                    format!("{witness} refuses the intact disk of {node}"),
                ));
            }
            self.note(|| format!("{node} exits: {witness} has seen a newer state of its disk"));
            self.kill(node);
            self.faults.buried.insert(node);
            return Ok(());
        }
        if let Some(surroundings) = &self.surroundings {
            surroundings.doubt(node, doubt.as_ref());
        } else if self.sick().cases == 0 && !contradictions.is_empty() {
            let message = format!("{node} finds right clocks wrong: {contradictions:?}");
            return Err(violation("Y13", message));
        }
        let is_evicted = matches!(doubt, Some((Status::Broken, _)));
        self.node(node).clock.set_doubt(doubt);
        full.extend(is_full.then_some((
            node,
            spanserver::disks::Shortage { answers: true, is_starved: false, is_exhausted: false },
        )));
        self.node(node).server.iter_mut().for_each(|server| server.disks.full = full.clone());
        if is_closed && !is_evicted { self.step_aside(node) } else { Ok(()) }
    }

    /// Transfers a node's leaderships, as `cluster` does.
    fn step_aside(&mut self, node: NodeId) -> Result<(), Violation> {
        let led = self.groups.iter().filter(|group| self.leader(**group) == Some(node));
        let transfer = |group: &proto::GroupId| {
            let to = self.members(*group).into_iter().find(|member| *member != node)?;
            let (operation, deadline) = (Operation::Transfer { to }, Timestamp::MAX);
            let call = Call {
                group: *group,
                generation: 0,
                ballot: None,
                deadline,
                onward: None,
                operation,
            };
            Some(Input::Call(OWN_REQUEST, call))
        };
        let orders = led.filter_map(transfer).collect();
        self.advance(node, orders)
    }
}
