//! Tests the windows of entries and snapshot parts that are in flight to a member.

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

/// Loses all parts of a snapshot for a distant member. Returns the leases between the first two.
fn leases_until_resend(tablet_bytes: usize) -> u64 {
    let limits = Limits { log_slots: 1, ..Limits::default() };
    let settings = Settings { limits, part_bytes: 4 << 20, trace: false, ..Settings::default() };
    let lease_ms = settings.lease_ms;
    let mut cluster = Cluster::new(settings, &Configuration::founding((1..=3).map(NodeId)), &[]);
    cluster.pass(5_000, true);
    let leader = cluster.leader().expect("no leader");
    let follower = if leader == NodeId(1) { NodeId(2) } else { NodeId(1) };
    cluster.crash(follower);
    for bytes in [tablet_bytes, 1, 1, 1, 1, 1] {
        cluster.propose(leader, &"a".repeat(bytes)).expect("not the leader");
        cluster.pass(100, true);
    }
    cluster.act(leader, |replica, now, out| {
        replica.set_round_trip(400_000);
        replica.advance_truncation(now, out);
    });
    cluster.start(follower);
    let mut sent_ms = Vec::new();
    for ms in 0..8 * lease_ms {
        cluster.pass(1, false);
        while let Some(letter) = cluster.pool.pop_front() {
            match letter.message {
                Message::Chunk { .. } => sent_ms.push(ms),
                _ => cluster.deliver(letter),
            }
        }
    }
    (sent_ms[1] - sent_ms[0]) / lease_ms
}

/// The group may have no majority without that member.
#[test]
fn a_lost_part_is_resent_after_a_time_that_follows_its_size() {
    assert_eq!([100, 600 << 10].map(leases_until_resend), [1, 2]);
}
