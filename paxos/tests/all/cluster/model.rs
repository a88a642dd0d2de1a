//! A model small enough to try every schedule. It has three real replicas, a few ballots and
//! values, and messages that arrive in any order or not at all. No two replicas may ever choose
//! different values for the same slot (P2).
//!
//! The following rules keep the number of states finite:
//! - Round `r` takes place at `r · 1000 s`, when all timed votes of earlier rounds have expired.
//!   All messages of a round carry the same time. The model does not check leases.
//! - Every pre-vote is granted by another node, so the search tries a superset of the campaigns
//!   that a real group allows. Only one node campaigns in each round.
//! - Disk writes complete immediately. A crash loses only in-memory state. `World::crashes` limits
//!   the number of crashes.
//! - A message is delivered at most once.

use super::disk::{Disk, Op};
use super::notation;
use paxos::{
    Accept, Accepted, Config, Configuration, Entry, Gap, Limits, Message, Output, Prepare, Replica,
    Slots,
};
use proto::{NodeId, Seat, Slot};
use stateright::{Checker, HasDiscoveries, Model, Property};
use std::collections::hash_map::DefaultHasher;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use truetime::{Interval, Timestamp};

const NODES: u32 = 3;
/// The time between the starts of consecutive rounds.
const ROUND_US: u64 = 1_000_000_000;

pub struct World {
    /// Number of campaigns, each in its own round.
    pub rounds: u64,
    /// The candidate for each round, or empty if any node may campaign.
    pub candidates: Vec<u32>,
    pub values: u64,
    pub crashes: u32,
    /// The maximum number of entries per message.
    pub message_slots: usize,
}

/// A node: its replica, its disk, and a hash of the replica's relevant state. The disk does not
/// need to be hashed, because writes complete immediately, so it always matches the replica.
#[derive(Clone)]
struct Node {
    replica: Replica,
    disk: Disk,
    hash: u64,
}

impl Node {
    fn new(id: NodeId, disk: Disk, message_slots: usize) -> Node {
        let config = Config {
            node: id,
            lease_ms: 500,
            heartbeat_ms: 100,
            election_jitter_ms: 0,
            seed: 0,
            limits: Limits { message_slots, ..Limits::default() },
        };
        let replica = Replica::recover(config, disk.stored());
        let mut node = Node { replica, disk, hash: 0 };
        node.rehash();
        node
    }

    /// Computes the hash used to compare states. It excludes the random number generator and the
    /// election timer.
    fn rehash(&mut self) {
        let mut hasher = DefaultHasher::new();
        let replica = &self.replica;
        replica.hard_state().hash(&mut hasher);
        replica.slots().hash(&mut hasher);
        let Slots { first, last, .. } = replica.slots();
        for slot in first.0..=last.0 {
            replica.entry(Slot(slot)).hash(&mut hasher);
        }
        role(replica).hash(&mut hasher);
        self.hash = hasher.finish();
    }
}

/// Returns a replica's debug output. This exposes state that has no public accessor: the role, each
/// peer's progress, and how far the log matches the leader's.
fn role(replica: &Replica) -> String {
    let all = format!("{replica:?}");
    // The debug output ends with the election timer and the random number generator. Cut both off.
    let end = all.find("election_at").unwrap_or(all.len());
    all[..end].to_owned()
}

#[derive(Clone)]
pub struct State {
    nodes: [Arc<Node>; NODES as usize],
    pending: BTreeMap<u64, Arc<(NodeId, NodeId, Message)>>,
    round: u64,
    values: u64,
    crashes: u32,
    /// For each slot, the values that replicas regard as chosen. Two values in one slot are a
    /// violation.
    chosen: BTreeMap<Slot, BTreeSet<Arc<str>>>,
}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        for node in &self.nodes {
            node.hash.hash(hasher);
        }
        for letter in self.pending.keys() {
            letter.hash(hasher);
        }
        (self.round, self.values, self.crashes).hash(hasher);
        self.chosen.hash(hasher);
    }
}

impl PartialEq for State {
    fn eq(&self, other: &State) -> bool {
        let hash = |state: &State| {
            let mut hasher = DefaultHasher::new();
            state.hash(&mut hasher);
            hasher.finish()
        };
        hash(self) == hash(other)
    }
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "round {}, chosen {:?}", self.round, self.chosen)
    }
}

#[derive(Clone, PartialEq)]
pub enum Action {
    Campaign(NodeId),
    Deliver(Arc<(NodeId, NodeId, Message)>, u64),
    Propose(NodeId),
    Crash(NodeId),
}

impl fmt::Debug for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Campaign(node) => write!(f, "{node} campaigns"),
            Action::Propose(node) => write!(f, "{node} proposes"),
            Action::Crash(node) => write!(f, "{node} crashes and restarts"),
            Action::Deliver(letter, _) => {
                let (from, to, message) = &**letter;
                write!(f, "{from} -> {to} {}", notation::message(message))
            }
        }
    }
}

fn at(round: u64) -> Interval {
    let middle = round * ROUND_US;
    let bound = Timestamp::from_micros;
    Interval::new(bound(middle - 1), bound(middle + 1))
}

fn index(node: NodeId) -> usize {
    node.0 as usize - 1
}

impl State {
    /// Calls one replica. A panic, for example from a failed assertion, counts as a disagreement
    /// too.
    fn act(&mut self, id: NodeId, act: impl FnOnce(&mut Replica, Interval, &mut Output)) {
        let result = catch_unwind(AssertUnwindSafe(|| self.drive(id, act)));
        if let Err(panic) = result {
            let text = panic.downcast_ref::<String>().map_or("panic", |text| text);
            let both = ["the chosen value".into(), text.into()];
            self.chosen.insert(Slot::ZERO, BTreeSet::from(both));
        }
    }

    /// Calls one replica, performs its writes, delivers the messages that it sends to itself, and
    /// applies entries.
    fn drive(&mut self, id: NodeId, act: impl FnOnce(&mut Replica, Interval, &mut Output)) {
        let mut node = (*self.nodes[index(id)]).clone();
        // In this model, a replica's clock is determined by the round of its promised ballot.
        let mut out = Output::default();
        let round = node.replica.promised().round.max(1);
        act(&mut node.replica, at(round), &mut out);
        let mut own = VecDeque::new();
        loop {
            for write in out.writes.drain(..) {
                node.disk.take(Op::Write(write));
            }
            for (to, message) in out.send.drain(..).chain(out.send_after.drain(..)) {
                if to == id {
                    own.push_back(message);
                } else if !matches!(message, Message::PreVote { .. }) {
                    self.post(id, to, message);
                }
            }
            let now = at(node.replica.promised().round.max(1));
            if let Some(message) = own.pop_front() {
                node.replica.step(now, (id, Seat::FOUNDER), message, &mut out);
                continue;
            }
            let Some((slot, _)) = node.replica.next_to_apply() else { break };
            let entry = node.replica.entry(slot).expect("in the log").clone();
            node.disk.take(Op::Apply(slot, entry));
            node.replica.applied(now, slot, &mut out);
        }
        let Slots { first, chosen, .. } = node.replica.slots();
        for slot in (first.0..=chosen.0).map(Slot) {
            let entry: &Entry = node.replica.entry(slot).expect("in the log");
            let shown = notation::entry(slot, entry);
            let values = self.chosen.entry(slot).or_default();
            if !values.contains(&*shown) {
                values.insert(shown.into());
            }
        }
        node.rehash();
        self.nodes[index(id)] = Arc::new(node);
    }

    fn post(&mut self, from: NodeId, to: NodeId, message: Message) {
        let letter = (from, to, message);
        let mut hasher = DefaultHasher::new();
        letter.hash(&mut hasher);
        self.pending.entry(hasher.finish()).or_insert_with(|| Arc::new(letter));
    }

    /// Removes messages that can have no effect: those with a ballot below the receiver's promise,
    /// and replies that the receiver is no longer waiting for.
    fn purge(&mut self) {
        let nodes = &self.nodes;
        self.pending.retain(|_, letter| {
            let (_, to, message) = &**letter;
            let replica = &nodes[index(*to)].replica;
            match message {
                Message::Prepare(prepare) => prepare.ballot > replica.promised(),
                Message::Accept(accept) => accept.ballot >= replica.promised(),
                Message::Promise { ballot, .. } => {
                    *ballot == replica.promised() && replica.leading().is_none()
                }
                Message::Accepted(Accepted { ballot, .. }) | Message::Gap(Gap { ballot, .. }) => {
                    replica.leading() == Some(*ballot)
                }
                _ => false, // a reject only ends a campaign, so the search skips it
            }
        });
    }

    fn disagrees(&self) -> bool {
        self.chosen.values().any(|values| values.len() > 1)
    }
}

impl Model for World {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let founding = Configuration::founding((1..=NODES).map(NodeId));
        let node =
            |id| Arc::new(Node::new(NodeId(id), Disk::founder(&founding), self.message_slots));
        vec![State {
            nodes: [node(1), node(2), node(3)],
            pending: BTreeMap::new(),
            round: 0,
            values: 0,
            crashes: 0,
            chosen: BTreeMap::new(),
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.disagrees() {
            return;
        }
        let deliver = |(id, letter): (&u64, &Arc<_>)| Action::Deliver(Arc::clone(letter), *id);
        actions.extend(state.pending.iter().map(deliver));
        for id in (1..=NODES).map(NodeId) {
            let replica = &state.nodes[index(id)].replica;
            // Before the first round all nodes are interchangeable, so only n1 is tried.
            let fit = match self.candidates.get(state.round as usize) {
                Some(candidate) => id.0 == *candidate,
                None => state.round > 0 || id == NodeId(1),
            };
            if state.round < self.rounds && fit {
                actions.push(Action::Campaign(id));
            }
            if state.values < self.values && replica.leading().is_some() {
                actions.push(Action::Propose(id));
            }
            if state.crashes < self.crashes && state.round > 0 {
                actions.push(Action::Crash(id));
            }
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Deliver(letter, id) => {
                state.pending.remove(&id);
                let (from, to, message) = (*letter).clone();
                // If the message is from a later round, advance the receiver's clock, because a
                // message never arrives before its own round.
                let round = round(&message);
                state.act(to, |replica, now, out| {
                    let now = if round > replica.promised().round { at(round) } else { now };
                    replica.step(now, (from, Seat::FOUNDER), message, out);
                });
            }
            Action::Campaign(id) => {
                state.round += 1;
                let now = at(state.round);
                // A replica campaigns one round above the highest round it has seen. To make it
                // campaign in the current round, report the previous round in the reply to its
                // pre-vote. The `Reject` below has no effect, because its sender n0 is not a
                // member.
                let before = proto::Ballot { round: state.round - 1, node: NodeId(0) };
                state.act(id, |replica, _, out| {
                    let reject = Message::Reject { ballot: Default::default(), promised: before };
                    replica.step(now, (NodeId(0), Seat::FOUNDER), reject, out);
                    replica.tick(now, out); // a leader steps down, and a follower starts its timer
                    let later = Interval::new(now.earliest(), now.latest().plus_micros(2));
                    replica.tick(shift(later), out);
                    let asked = out.send.iter().find_map(|(to, message)| match message {
                        Message::PreVote { ballot, .. } => Some((*to, *ballot)),
                        _ => None,
                    });
                    if let Some((to, ballot)) = asked {
                        let yes = Message::PreVoteReply { ballot, free: true, promised: before };
                        replica.step(now, (to, Seat::FOUNDER), yes, out);
                    }
                });
            }
            Action::Propose(id) => {
                state.values += 1;
                let value = format!("v{}", state.values);
                state.act(id, |replica, now, out| {
                    replica.propose(value.into(), out);
                    replica.flush(now, out);
                });
            }
            Action::Crash(id) => {
                state.crashes += 1;
                let disk = state.nodes[index(id)].disk.clone();
                state.nodes[index(id)] = Arc::new(Node::new(id, disk, self.message_slots));
            }
        }
        state.purge();
        Some(state)
    }

    fn properties(&self) -> Vec<Property<World>> {
        vec![
            Property::always("agreement", |_, state: &State| !state.disagrees()),
            Property::sometimes(
                "a value in slot 2 is chosen under the last ballot",
                |world: &World, state: &State| {
                    let last = format!("b{}.", world.rounds);
                    let values = state.chosen.get(&Slot(2));
                    values.is_some_and(|values| {
                        values.iter().any(|v| v.contains(&last) && v.contains('v'))
                    })
                },
            ),
        ]
    }
}

fn shift(interval: Interval) -> Interval {
    Interval::new(interval.earliest().plus_micros(3), interval.latest().plus_micros(3))
}

/// Returns the round of a message's ballot.
fn round(message: &Message) -> u64 {
    match message {
        Message::Prepare(Prepare { ballot, .. })
        | Message::Promise { ballot, .. }
        | Message::Reject { ballot, .. }
        | Message::Accept(Accept { ballot, .. })
        | Message::Accepted(Accepted { ballot, .. })
        | Message::Gap(Gap { ballot, .. }) => ballot.round,
        other => unreachable!("{other:?} is not sent here"),
    }
}

/// Explores all states and prints how many there are.
pub fn search(world: World) -> impl Checker<World> {
    let begun = std::time::Instant::now();
    let checker =
        world.checker().threads(2).finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    println!(
        "{} states, {} of them different, depth {}, {:?}",
        checker.state_count(),
        checker.unique_state_count(),
        checker.max_depth(),
        begun.elapsed()
    );
    checker
}
