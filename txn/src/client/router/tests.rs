//! Tests with scripted nodes. The clock of the client advances only when the client sleeps.

use crate::client::network::{Network, Sent};
use crate::client::{Client, ClientClock, ClientConfig, HashPlacement};
use futures::FutureExt;
use futures::executor::block_on;
use futures::future::BoxFuture;
use proto::operation::{Call, Operation};
use proto::request::{Members, Outcome, Reply, ReplyBody};
use proto::universe::Descriptor;
use proto::{Ballot, Error, GroupId, Key, NodeId};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use truetime::{Interval, Timestamp};

const GROUP: GroupId = GroupId(1);

/// A node's reply at a given time in microseconds, or `None` if it does not reply.
type Script = fn(u64, NodeId, &Operation) -> Option<Result<ReplyBody, Error>>;

struct World {
    now_us: AtomicU64,
    /// The time span in which the client has no clock bound.
    timeless_us: std::ops::Range<u64>,
    script: Script,
    /// The nodes with replicas, as far as the client knows.
    voters: &'static [u32],
}

impl World {
    fn client(script: Script, timeless_us: std::ops::Range<u64>) -> (Client, Arc<World>) {
        World::client_of(&[1, 2, 3], script, timeless_us)
    }

    fn client_of(
        voters: &'static [u32],
        script: Script,
        timeless_us: std::ops::Range<u64>,
    ) -> (Client, Arc<World>) {
        let now_us = AtomicU64::new(1_000_000);
        let world = Arc::new(World { now_us, timeless_us, script, voters });
        let placement =
            HashPlacement { groups: 1, root_prefix: Key::new(), directory: |k| Some(k) };
        let config = ClientConfig::default();
        (Client::new(world.clone(), Arc::new(world.clone()), Arc::new(placement), config), world)
    }
}

impl Network for World {
    fn send(&self, node: NodeId, request: Call) -> Sent {
        match (self.script)(self.now_us.load(Ordering::Relaxed), node, &request.operation) {
            None => futures::future::pending().boxed(),
            Some(answer) => {
                let reply = answer.map(|body| Reply { ballot: Ballot::default(), body });
                futures::future::ready(Some(reply)).boxed()
            }
        }
    }

    fn post(&self, _: NodeId, _: Call) {}

    fn nodes(&self) -> Vec<NodeId> {
        (1..=3).map(NodeId).collect()
    }

    fn locate(&self, group: GroupId) -> Option<Descriptor> {
        let voters = self.voters.iter().copied().map(NodeId).collect();
        Some(Descriptor { group, generation: 1, members: Members { voters, ..Members::default() } })
    }
}

impl ClientClock for Arc<World> {
    fn now(&self) -> Result<Interval, Error> {
        let now_us = self.now_us.load(Ordering::Relaxed);
        if self.timeless_us.contains(&now_us) {
            return Err(timeless("the client's"));
        }
        let now = Timestamp::from_micros(now_us);
        Ok(Interval::new(now, now))
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        let world = self.clone();
        let passed_us = duration.as_micros() as u64;
        // Advance the clock when the future is polled, not when it is created.
        async move {
            world.now_us.fetch_add(passed_us, Ordering::Relaxed);
        }
        .boxed()
    }
}

fn timeless(whose: &str) -> Error {
    Error::ClockUnavailable { reason: format!("{whose} clock is broken") }
}

fn ask(script: Script) -> Error {
    let (client, world) = World::client(script, 0..0);
    let error = block_on(client.router().call(GROUP, Operation::Status)).expect_err("no leader");
    assert!(world.now_us.load(Ordering::Relaxed) >= 11_000_000, "retried for ten seconds");
    error
}

#[test]
fn a_majority_without_time_is_what_is_reported() {
    let all = ask(|_, node, _| Some(Err(timeless(&node.to_string()))));
    assert!(all.to_string().contains("3 of 3 nodes have no clock bound; n1"), "{all}");
    let two = ask(|_, node, _| (node.0 != 2).then(|| Err(timeless(&node.to_string()))));
    let Error::ClockUnavailable { reason } = &two else { panic!("{two:?}") };
    assert!(reason.contains("2 of 3"), "{reason}");
}

#[test]
fn a_minority_without_time_is_no_excuse() {
    let one = ask(|_, node, _| match node.0 {
        1 => Some(Err(timeless("its"))),
        _ => Some(Err(Error::NotLeader { hint: Some(NodeId(1)) })),
    });
    assert!(matches!(one, Error::DeadlineExceeded(_)), "{one:?}");
    // The nodes first report that their clocks have no bound, and later reply `NotLeader`. Only
    // their latest replies count, so the error is a time-out.
    let before = ask(|now_us, _, _| match now_us {
        ..8_000_000 => Some(Err(timeless("its"))),
        _ => Some(Err(Error::NotLeader { hint: None })),
    });
    assert!(matches!(before, Error::DeadlineExceeded(_)), "{before:?}");
}

/// The client expects replicas only on n1, or on n1 and n2. But n2 no longer has a replica, and n1
/// is down. The client must find n3 without the map, because this group may be the one that stores
/// the map.
#[test]
fn a_group_is_found_where_nobody_thought_it_was() {
    for voters in [&[1][..], &[1, 2]] {
        let (client, _) = World::client_of(
            voters,
            |_, node, _| match node.0 {
                3 => Some(Ok(ReplyBody::Done)),
                2 => Some(Err(Error::StaleRoute { descriptor: None })),
                _ => None,
            },
            0..0,
        );
        block_on(client.router().call(GROUP, Operation::Status)).expect("n3 leads");
    }
}

#[test]
fn a_commit_without_time_is_asked_for_until_its_outcome_is_known() {
    let put = |client: &Client| {
        let txn = client.begin().expect("a clock");
        txn.put(Key::from_static(b"k"), Key::from_static(b"v"));
        txn
    };
    // X9: a node may have logged the commit before it lost its clock bound. So the client asks for
    // the outcome instead of reporting a failure.
    let (client, _) = World::client(
        |now_us, _, body| match (now_us, body) {
            (..30_000_000, _) => Some(Err(timeless("its"))),
            (_, Operation::Resolve { .. }) => {
                let at = Timestamp::from_micros(7);
                Some(Ok(ReplyBody::Outcome(Outcome::Committed(at))))
            }
            (_, body) => panic!("unexpected request: {body:?}"),
        },
        0..0,
    );
    let receipt = block_on(put(&client).commit()).expect("committed");
    assert_eq!(receipt.timestamp, Timestamp::from_micros(7));

    let (client, _) = World::client(|_, _, _| Some(Err(timeless("its"))), 0..0);
    let unknown = block_on(put(&client).commit());
    assert!(matches!(unknown, Err(Error::OutcomeUnknown { .. })), "{unknown:?}");

    // The client loses its clock bound during the commit, and gets it back.
    let (client, _) = World::client(
        |_, _, body| match body {
            Operation::Resolve { .. } => Some(Ok(ReplyBody::Outcome(Outcome::Aborted))),
            _ => Some(Err(Error::NotLeader { hint: None })),
        },
        1_500_000..4_000_000,
    );
    let aborted = block_on(put(&client).commit());
    assert!(matches!(aborted, Err(Error::Aborted { .. })), "{aborted:?}");
}

#[test]
fn without_time_a_client_commits_nothing() {
    let (client, world) = World::client(|_, _, body| panic!("unexpected request: {body:?}"), 2..3);
    let txn = client.begin().expect("a clock");
    txn.put(Key::from_static(b"k"), Key::from_static(b"v"));
    world.now_us.store(2, Ordering::Relaxed);
    let refused = block_on(txn.commit());
    assert!(matches!(refused, Err(Error::ClockUnavailable { .. })), "{refused:?}");
    assert!(client.begin().is_err());
}

/// n1 is down. Each answer of the others names one more range that has moved.
#[test]
fn news_of_moves_shows_which_node_is_silent() {
    static MOVES: AtomicU64 = AtomicU64::new(1);
    let script: Script = |_, node, _| {
        let since = Timestamp::from_micros(MOVES.fetch_add(1, Ordering::Relaxed));
        let fragment =
            proto::Fragment { range: proto::KeyRange::prefix(b"k"), group: GROUP, since };
        (node.0 != 1).then(|| Err(Error::Moved { fragment: Some(Box::new(fragment)) }))
    };
    let (_, world) = World::client(script, 0..0);
    let layout = Arc::new(crate::client::SharedLayout::default());
    let client =
        Client::new(world.clone(), Arc::new(world.clone()), layout, ClientConfig::default());
    let router = client.router();
    let ask = || {
        let answer =
            block_on(router.call_replicas(GROUP, Operation::Status, None, router.limits()));
        assert!(matches!(answer, Err(Error::Moved { fragment: Some(_) })), "{answer:?}");
        world.now_us.load(Ordering::Relaxed)
    };
    let first = ask();
    assert!(first > 1_000_000, "the first request waits for n1");
    assert_eq!(ask(), first);
}

/// n1 is down, n2 has left the group, and n3 leads it.
#[test]
fn a_new_list_of_replicas_does_not_lead_back_to_a_silent_node() {
    static SENT_TO_N1: AtomicU64 = AtomicU64::new(0);
    let script: Script = |_, node, operation| match (node.0, operation) {
        (_, Operation::Status) => None,
        (1, _) => {
            SENT_TO_N1.fetch_add(1, Ordering::Relaxed);
            None
        }
        (2, _) => {
            let members = Members { voters: [1, 3].map(NodeId).into(), ..Members::default() };
            let descriptor = Descriptor { group: GROUP, generation: 2, members };
            Some(Err(Error::StaleRoute { descriptor: Some(Box::new(descriptor)) }))
        }
        _ => Some(Ok(ReplyBody::Outcome(Outcome::Aborted))),
    };
    let (client, _) = World::client(script, 0..0);
    let txn = client.begin().expect("a clock");
    let resolve = Operation::Resolve { txn: txn.id(), cancels: false };
    block_on(client.router().call(GROUP, resolve)).expect("n3 answers");
    assert_eq!(SENT_TO_N1.load(Ordering::Relaxed), 1);
}
