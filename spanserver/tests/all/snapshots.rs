//! Snapshots of several parts (P7).

use crate::cluster::Cluster;
use proto::{Ballot, GroupId, Key, NodeId, Seat};
use spanserver::storage::Engine;
use spanserver::{Input, Message, Settings};
use truetime::Timestamp;

const G: GroupId = GroupId(3);

fn replica(c: &Cluster, node: NodeId) -> &paxos::Replica {
    let (_, group) = c.servers[&node].groups().find(|(id, _)| *id == G).expect("it has the group");
    group.replica()
}

#[test]
fn a_leader_loses_its_group_in_the_step_in_which_a_part_is_due() {
    let limits = paxos::Limits { log_slots: 4, ..paxos::Limits::default() };
    let mut c = Cluster::with(Settings { seed: 7, limits, ..Settings::default() });
    c.pass(2_000);
    let (follower, leader) = c.follower_and_leader(G);
    c.cut_off.insert(follower);
    let row = vec![7; 100_000];
    for round in 0..30 {
        c.write_bytes(G, &format!("k{round}"), &row);
        c.pass(200);
    }
    c.cut_off.clear();
    let has_begun = (0..5_000).any(|_| {
        c.pass(1);
        c.chunk_on_its_way(follower)
    });
    assert!(has_begun, "the log is too short for the follower");
    c.pass(2); // the follower takes the first part, and the leader pauses before the second
    assert_eq!(c.pins[&leader].len(), 1);

    // The leader stalls beyond its lease, but not until it would step down by itself.
    let ballot = replica(&c, leader).leading().expect("it leads");
    let lease_end = replica(&c, leader).lease_end().expect("it has a lease");
    c.us = c.us.max(lease_end.micros()) + 10_000;
    let promised = Ballot { round: ballot.round + 1, node: follower };
    let message = paxos::Message::Reject { ballot, promised };
    let message = Message::Paxos { group: G, seat: Seat::FOUNDER, message };
    c.step(leader, vec![Input::Envelope(follower, message.into())]);
    assert_eq!(replica(&c, leader).leading(), None);
    assert!(c.pins[&leader].is_empty());

    c.pass(5_000);
    let last = c.engines[&follower].get(G, &Key::from_static(b"k29"), Timestamp::MAX);
    assert!(last.expect("memory reads").is_some(), "the next leader sends a snapshot");
}
