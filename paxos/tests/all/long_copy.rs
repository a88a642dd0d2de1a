//! Tests that a membership change waits for a new voter that needs a large snapshot, as long as the
//! transfer makes progress (P9).

use crate::cluster::{Cluster, Settings};
use paxos::{Configuration, Limits, Message, SnapshotId, Wanted};
use proto::NodeId;

const NEW: NodeId = NodeId(4);

/// Starts replacing a follower with n4, which needs a 400-part snapshot sent at ten parts per
/// second. Returns the leader and the requested members.
fn copying(log_slots: u64) -> (Cluster, NodeId, Wanted) {
    // Followers get one entry per message, and only after acknowledging the previous one.
    let message_slots = 1;
    let ahead_slots = 1;
    let limits =
        Limits { chunk_us: 100_000, log_slots, message_slots, ahead_slots, ..Limits::default() };
    let settings = Settings { limits, part_bytes: 100, trace: false, ..Settings::default() };
    let founding = Configuration::founding((1..=3).map(NodeId));
    let mut cluster = Cluster::new(settings, &founding, &[NEW]);
    cluster.pass(5_000, true);
    let leader = cluster.leader().expect("no leader");
    for value in ["a".repeat(40_000), "b".to_owned(), "c".to_owned()] {
        cluster.propose(leader, &value).expect("not the leader");
        cluster.pass(100, true);
    }
    cluster.act(leader, |replica, now, out| replica.advance_truncation(now, out));
    cluster.pass(100, true);
    let follower = if leader == NodeId(1) { NodeId(2) } else { NodeId(1) };
    let wanted = Wanted::voters([leader, follower, NEW]);
    let begun = cluster.act(leader, |replica, now, out| replica.change(now, wanted.clone(), out));
    begun.expect("the leader is down").expect("the change is refused");
    (cluster, leader, wanted)
}

#[test]
fn a_long_copy_is_waited_for() {
    let (mut cluster, leader, expected) = copying(1);
    let began_us = cluster.us;
    while cluster.replica(leader).changing() {
        cluster.pass(100, true);
        assert!(cluster.us < began_us + 120_000_000, "the copy does not end");
    }
    assert_eq!(cluster.replica(leader).configuration().1.voters, expected.voters);
    assert!(cluster.us > began_us + 35_000_000, "the copy was too fast to test the wait");
    cluster.checks_pass().expect("a rule is violated");
}

/// A membership change completes even if the entries written during the snapshot transfer exceed
/// the log size limit.
#[test]
fn a_group_that_is_written_faster_than_it_is_copied_gets_its_replica() {
    let (mut cluster, leader, _) = copying(10);
    let began_us = cluster.us;
    while cluster.replica(leader).changing() {
        cluster.propose(leader, "more").expect("not the leader");
        for _ in 0..70 {
            cluster.pass(10, true);
            cluster.act(leader, |replica, now, out| replica.advance_truncation(now, out));
        }
        assert!(cluster.us < began_us + 200_000_000, "every snapshot arrives too late");
    }
    assert!(cluster.replica(leader).configuration().1.voters.contains(&NEW));
    assert!(
        cluster.us > began_us + 70_000_000,
        "one snapshot was enough, so the test shows nothing"
    );
    cluster.checks_pass().expect("a rule is violated");
}

#[test]
fn a_copy_that_ends_half_way_is_not() {
    let (mut cluster, leader, _) = copying(1);
    cluster.pass(10_000, true);
    assert!(cluster.replica(leader).changing());
    cluster.crash(NEW);
    cluster.pass(35_000, true);
    assert!(!cluster.replica(leader).changing(), "the change still waits for n4");
    assert!(!cluster.replica(leader).configuration().1.voters.contains(&NEW));
    cluster.checks_pass().expect("a rule is violated");
}

/// If a member requests a part far beyond the last one it received, the leader ignores the request,
/// because the server could not read that part.
#[test]
fn a_part_that_is_far_ahead_is_not_read() {
    let (mut cluster, leader, _) = copying(1);
    cluster.pass(5_000, true);
    let seat = cluster.replica(NEW).seat();
    for number in 0..4 {
        let asked = cluster.act(leader, |replica, now, out| {
            let ballot = replica.leading().expect("it leads");
            let id = SnapshotId { ballot, number };
            let known = out.read.len();
            replica.step(now, (NEW, seat), Message::ChunkTaken { ballot, id, next: 1_000 }, out);
            out.read[known..].iter().any(|wanted| wanted.index == 1_000)
        });
        assert_eq!(asked, Some(false), "part 1,000 of snapshot {number}");
    }
    cluster.checks_pass().expect("a rule is violated");
}
