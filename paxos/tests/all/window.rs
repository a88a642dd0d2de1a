//! Tests the window of entries that are in flight to a member.

use crate::cluster::{Cluster, Settings};
use paxos::{Configuration, Limits, Message};
use proto::NodeId;

/// Counts the entries that a leader sends to one follower before any answer.
fn entries_in_flight(round_trip_ms: u64) -> usize {
    let limits = Limits { ahead_slots: 4, ..Limits::default() };
    let settings = Settings { limits, trace: false, ..Settings::default() };
    let mut cluster = Cluster::new(settings, &Configuration::founding((1..=3).map(NodeId)), &[]);
    cluster.pass(5_000, true);
    let leader = cluster.leader().expect("no leader");
    cluster.act(leader, |replica, _, _| replica.set_round_trip(round_trip_ms * 1_000));
    for _ in 0..100 {
        cluster.propose(leader, "entry").expect("not the leader");
    }
    let follower = if leader == NodeId(1) { NodeId(2) } else { NodeId(1) };
    let sent = cluster.pool.iter().filter(|sent| sent.to == follower);
    sent.map(|sent| match &sent.message {
        Message::Accept(accept) => accept.entries.len(),
        _ => 0,
    })
    .sum()
}

#[test]
fn the_window_grows_with_the_round_trip() {
    // The window also counts the slot that is sent next.
    assert_eq!([2, 200, 400].map(entries_in_flight), [3, 11, 19]);
}
