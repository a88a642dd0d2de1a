//! Tries every schedule of a small model with discrete time, and checks that leases are disjoint.
//!
//! Three real replicas grant votes of different lengths. n1 and n2 campaign, also at the same
//! instant, and every pre-vote succeeds. Messages arrive at any later instant, or never. Disks
//! answer at once. A planted fault affects the whole process, so this file has one test.

#[path = "all/cluster/mod.rs"]
mod cluster;

use cluster::disk::{Disk, Op};
use paxos::{Accepted, Config, Configuration, Gap, Limits, Message, Output, Replica};
use proto::plant::plant_fault;
use proto::{Ballot, NodeId, Seat};
use stateright::{Checker, HasDiscoveries, Model, Property};
use std::collections::{BTreeMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use truetime::{Interval, Timestamp};

const STEP_MS: u64 = 300;
/// The votes of n1 outlast two steps, and the others none. A restart shortens all votes.
const LONG_MS: u64 = 700;
const SHORT_MS: u64 = 250;

/// How often each action may still happen.
#[derive(Clone, Copy, Debug, Hash)]
struct Budget {
    steps: u8,
    /// The timers of n1 and n2, each of which sends a heartbeat or begins a campaign.
    timers: [u8; 2],
    crashes: u8,
}

#[derive(Clone)]
struct Node {
    replica: Replica,
    disk: Disk,
    vote_ms: u64,
    hash: u64,
}

#[derive(Clone, Debug, PartialEq, Hash)]
struct Letter {
    from: NodeId,
    to: NodeId,
    message: Message,
    vote_ms: u64,
}

#[derive(Clone)]
struct State {
    nodes: [Arc<Node>; 3],
    pending: BTreeMap<u64, Arc<Letter>>,
    now: Timestamp,
    left: Budget,
    /// The end of each lease that was not handed over. A lease outlives its leader.
    leases: BTreeMap<Ballot, Timestamp>,
}

#[derive(Clone, Debug, PartialEq)]
enum Action {
    Step,
    Timer(NodeId),
    Deliver(Arc<Letter>),
    Crash(NodeId),
}

fn hash_of(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

fn index(node: NodeId) -> usize {
    node.0 as usize - 1
}

impl Node {
    fn start(node: NodeId, disk: Disk, vote_ms: u64) -> Node {
        let config = Config {
            node,
            lease_ms: vote_ms,
            heartbeat_ms: 100,
            election_jitter_ms: 0,
            seed: 0,
            limits: Limits::default(),
        };
        let mut replica = Replica::recover(config, disk.stored());
        replica.wake(Interval::new(Timestamp::MIN.next(), Timestamp::MIN.next()));
        Node { replica, disk, vote_ms, hash: 0 }
    }

    /// Hashes the replica's debug output, without the random numbers at its end.
    fn hashed(self) -> Arc<Node> {
        let all = format!("{:?}", self.replica);
        Arc::new(Node { hash: hash_of(&all.split(", rng: ").next()), ..self })
    }
}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.nodes.iter().for_each(|node| node.hash.hash(hasher));
        self.pending.keys().for_each(|letter| letter.hash(hasher));
        (self.left, &self.leases).hash(hasher);
    }
}

impl PartialEq for State {
    fn eq(&self, other: &State) -> bool {
        hash_of(self) == hash_of(other)
    }
}

impl State {
    /// Calls a replica, and then does all that needs no other node.
    fn act(&mut self, id: NodeId, act: impl FnOnce(&mut Replica, Interval, &mut Output)) {
        let mut node = (*self.nodes[index(id)]).clone();
        let now = Interval::new(self.now, self.now);
        let mut out = Output::default();
        let mut at_once = VecDeque::new();
        act(&mut node.replica, now, &mut out);
        loop {
            if let Some((ballot, end)) = node.replica.leading().zip(node.replica.lease_end()) {
                self.leases.insert(ballot, end);
                if node.replica.may_hand_over() {
                    self.leases.remove(&ballot);
                    node.replica.hand_over(now, &mut out);
                }
            }
            out.writes.drain(..).for_each(|write| node.disk.take(Op::Write(write)));
            for (to, message) in out.send.drain(..).chain(out.send_after.drain(..)) {
                if let Message::PreVote { ballot, .. } = message {
                    let promised = Ballot::default();
                    at_once.push_back((to, Message::PreVoteReply { ballot, free: true, promised }));
                } else if to == id {
                    at_once.push_back((id, message));
                } else {
                    let letter = Letter { from: id, to, message, vote_ms: node.vote_ms };
                    self.pending.insert(hash_of(&letter), Arc::new(letter));
                }
            }
            let Some((from, message)) = at_once.pop_front() else { break };
            node.replica.step(now, (from, Seat::FOUNDER), message, &mut out);
        }
        self.nodes[index(id)] = node.hashed();
    }

    /// Removes the replies that their receivers would ignore.
    fn purge(&mut self) {
        let nodes = &self.nodes;
        self.pending.retain(|_, letter| {
            let replica = &nodes[index(letter.to)].replica;
            match &letter.message {
                Message::Accepted(Accepted { ballot, .. }) | Message::Gap(Gap { ballot, .. }) => {
                    replica.leading() == Some(*ballot)
                }
                Message::Promise { ballot, .. } => replica.leading() != Some(*ballot),
                Message::Reject { ballot, .. } => replica.promised() == *ballot,
                _ => true,
            }
        });
    }

    /// Whether the model has reached its bound on ballots, or on messages in flight.
    fn is_too_large(&self) -> bool {
        self.nodes.iter().any(|node| node.replica.promised().round > 2) || self.pending.len() > 4
    }
}

impl Model for Budget {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let founding = Configuration::founding((1..=3).map(NodeId));
        let node = |(id, ms)| Node::start(NodeId(id), Disk::founder(&founding), ms).hashed();
        vec![State {
            nodes: [(1, LONG_MS), (2, SHORT_MS), (3, SHORT_MS)].map(node),
            pending: BTreeMap::new(),
            now: Timestamp::from_micros(1_000_000),
            left: *self,
            leases: BTreeMap::new(),
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let Budget { steps, timers, crashes } = state.left;
        let is_due = |id: &NodeId| {
            timers[index(*id)] > 0 && state.nodes[index(*id)].replica.wake_at() < state.now
        };
        actions.extend((steps > 0).then_some(Action::Step));
        actions.extend((1..=2).map(NodeId).filter(is_due).map(Action::Timer));
        actions.extend(state.pending.values().cloned().map(Action::Deliver));
        actions.extend((1..=3).filter(|_| crashes > 0).map(NodeId).map(Action::Crash));
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Step => {
                state.left.steps -= 1;
                state.now = state.now.plus_micros(STEP_MS * 1_000);
            }
            Action::Timer(id) => {
                state.left.timers[index(id)] -= 1;
                state.act(id, Replica::tick);
            }
            Action::Deliver(letter) => {
                state.pending.remove(&hash_of(&*letter));
                let Letter { from, to, message, vote_ms } = (*letter).clone();
                state.act(to, |replica, now, out| {
                    replica.step_with_vote(
                        now,
                        (from, Seat::FOUNDER).into(),
                        message,
                        vote_ms,
                        out,
                    );
                });
            }
            Action::Crash(id) => {
                state.left.crashes -= 1;
                let disk = state.nodes[index(id)].disk.clone();
                state.nodes[index(id)] = Node::start(id, disk, SHORT_MS).hashed();
            }
        }
        state.purge();
        state.leases.retain(|_, end| state.now < *end);
        (!state.is_too_large()).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Budget>> {
        vec![
            Property::always("disjoint", |_, state: &State| state.leases.len() <= 1),
            Property::sometimes(
                "n2 leads after both have campaigned",
                |all: &Budget, state: &State| {
                    let leads = state.leases.keys().any(|ballot| ballot.node == NodeId(2));
                    leads && state.left.timers[0] < all.timers[0]
                },
            ),
        ]
    }
}

/// Returns a schedule in which two leases overlap.
fn overlap(budget: Budget) -> Option<Vec<Action>> {
    let checker = budget.checker().finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    println!("{budget:?}: {} states", checker.unique_state_count());
    assert!(!checker.discoveries().is_empty(), "the model elects no leader");
    checker.discovery("disjoint").map(stateright::Path::into_actions)
}

#[test]
fn leases_overlap_only_with_a_planted_fault() {
    let with_time = Budget { steps: 2, timers: [1, 1], crashes: 0 };
    let with_crash = Budget { steps: 0, timers: [1, 1], crashes: 1 };
    assert_eq!([with_time, with_crash].map(overlap), [None, None]);
    plant_fault(Some(paxos::plants::LEASE_LONGER_THAN_VOTE));
    assert!(overlap(with_time).is_some());
    plant_fault(None);
    plant_fault(Some(paxos::plants::LEASE_VOTE_UNSYNCED));
    assert!(overlap(with_crash).is_some());
}
