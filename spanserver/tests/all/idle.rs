//! Idle groups cause no ticks, and no messages except one heartbeat for each pair of servers (P5).
//! They serve requests immediately, and elect a new leader when theirs fails.

use crate::cluster::{Cluster, GROUPS};
use proto::command::Retention;
use proto::operation::Operation;
use proto::{Ballot, GroupId, NodeId};
use spanserver::{Beat, BeatTaken, Input, Message};
use std::collections::BTreeSet;
use truetime::Timestamp;

#[test]
fn idle_groups_cost_one_heartbeat_a_pair() {
    let mut c = Cluster::new();
    c.pass(5_000);
    assert_eq!(c.asleep(), 3 * GROUPS as usize, "every replica of every group sleeps");
    c.forget_counts();
    c.pass(10_000);
    assert_eq!(c.others, 0, "no message of any group in ten seconds");
    assert!(c.beats.values().all(|count| *count <= 101), "{:?}", c.beats);
    let leaders: BTreeSet<NodeId> = (1..=GROUPS).filter_map(|g| c.leader(GroupId(g))).collect();
    let pairs = leaders.len() * 2;
    assert_eq!(c.beats.len(), pairs, "each leader beats to each other server: {:?}", c.beats);
    assert!(c.steps < 10_000 / 100 * 3 * 8, "{} steps", c.steps);
}

#[test]
fn a_sleeping_group_serves_at_once_and_survives_its_leader() {
    let mut c = Cluster::new();
    c.pass(20_000);
    assert_eq!(c.asleep(), 3 * GROUPS as usize);
    assert!(c.resolve(GroupId(3)), "its lease was renewed while it slept");
    c.pass(5_000);
    let leader = c.leader(GroupId(3)).expect("the group has a leader");
    c.servers.remove(&leader);
    c.pass(3_000);
    let next = c.leader(GroupId(3)).expect("the group has a new leader");
    assert_ne!(next, leader);
    assert!(c.resolve(GroupId(3)));
    // The server restarts with the votes that are on its disk, and the groups fall asleep again.
    c.start(leader);
    c.pass(5_000);
    assert_eq!(c.asleep(), 3 * GROUPS as usize);
}

#[test]
fn a_vote_given_while_asleep_is_honoured_after_a_restart() {
    let mut c = Cluster::new();
    c.pass(20_000);
    let leader = c.leader(GroupId(5)).expect("the group has a leader");
    let others: Vec<NodeId> = c.servers.keys().copied().filter(|node| *node != leader).collect();
    // The leader is partitioned from the other servers, but may still hold its lease. The other
    // servers restart and find each other.
    let end = c.us + 450_000;
    for node in &others {
        c.engines[node].crash(0);
        c.servers.remove(node);
        c.start(*node);
    }
    let server = c.servers.remove(&leader);
    while c.us < end {
        c.pass(1);
        let elected = |node: &NodeId| {
            let group = c.servers[node].groups().find(|(id, _)| *id == GroupId(5));
            group.is_some_and(|(_, group)| group.replica().leading().is_some())
        };
        assert!(!others.iter().any(elected), "L1: the old lease may still run");
    }
    drop(server);
    c.pass(3_000);
    assert!(c.leader(GroupId(5)).is_some());
}

/// A server was paused until its vote had expired. It then receives two messages in one batch: a
/// candidate's vote request (which it grants) and a beat from the old leader. Its reply to the beat
/// must not renew its vote for the old leader in that group (L1).
#[test]
fn a_beat_speaks_for_no_group_whose_vote_was_given_away_in_the_same_step() {
    let mut c = Cluster::new();
    c.pass(5_000);
    let group = GroupId(1);
    let (follower, leader) = c.follower_and_leader(group);
    let third = (1..=3).map(NodeId).find(|node| *node != follower && *node != leader);
    let third = third.expect("there are three servers");
    let replica = |node: NodeId| {
        let found = c.servers[&node].groups().find(|(id, _)| *id == group);
        found.map(|(_, group)| group.replica()).expect("the server has the group")
    };
    let asleep = replica(follower).asleep().expect("the group is asleep");
    let seat = replica(third).seat();
    let last = replica(third).last();
    let ballot = Ballot { round: asleep.ballot.round + 1, node: third };
    c.us += 2_000_000;
    let sent = c.now().earliest();
    let prepare = paxos::Prepare { ballot, last, sent, released: None };
    let message = paxos::Message::Prepare(prepare);
    let prepare = Message::Paxos { group, seat, message };
    let groups = vec![(group, asleep.ballot, asleep.level)];
    let beat = Beat { anchor: group, digest: 42, groups, promise: Timestamp::MIN, sent };
    let beat = Message::Beat(beat);
    let now = c.now();
    let server = c.servers.get_mut(&follower).expect("the server runs");
    let events = [(third, prepare), (leader, beat)];
    let first =
        server.advance(now, events.map(|(from, message)| Input::Envelope(from, message.into())));
    let batch = first.persist.map(|persist| persist.batch).expect("the promise is written");
    let second = server.advance(now, [Input::Persisted { batch }]);
    let said: Vec<Message> = first.send.into_iter().chain(second.send).map(|(_, m)| m).collect();
    let promised = |m: &Message| {
        let promise = |m: &paxos::Message| matches!(m, paxos::Message::Promise { .. });
        matches!(m, Message::Paxos { message, .. } if promise(message))
    };
    assert!(said.iter().any(promised), "the vote was available: {said:?}");
    let agreed = |m: &Message| matches!(m, Message::BeatTaken(BeatTaken { agrees: true, .. }));
    assert!(!said.iter().any(agreed), "L1: the vote was granted to the candidate: {said:?}");
}

/// R10: the disk's horizon follows a shortened retention period at once.
#[test]
fn a_shorter_retention_period_does_not_wait_for_a_step_of_the_longer_one() {
    let mut c = Cluster::new();
    let group = GroupId(1);
    c.pass(5_000);
    let write = c.write(group, "a", "value");
    c.pass(100);
    let written = c.committed(write);
    let retention = Retention { version: 1, period_ms: 1_000, ..Retention::default() };
    c.ask_leader(group, Operation::Retain(retention));
    c.pass(3_000);
    for server in c.servers.values() {
        assert!(server.horizons().of_disk() > Some(written), "{:?}", server.horizons());
    }
}
