//! Leaders do not change while a server writes a large entry to disk, even though that server
//! answers no heartbeats until the write finishes (P1).

use crate::cluster::{Cluster, GROUPS};
use proto::{GroupId, NodeId};

const GROUP: GroupId = GroupId(3);

/// Commits a value of size `bytes` while the leader's disk stalls for 1.5 s (three lease
/// durations). Returns the leaders of all groups before and after the commit.
fn leaders(bytes: usize) -> [Vec<Option<NodeId>>; 2] {
    let mut c = Cluster::new();
    let all = |c: &Cluster| (1..=GROUPS).map(|group| c.leader(GroupId(group))).collect();
    c.pass(1_500);
    let before = all(&c);
    c.stuck = c.leader(GROUP);
    c.write_bytes(GROUP, "k", &vec![7; bytes]);
    c.pass(1_500);
    c.go_on();
    c.pass(1_000);
    [before, all(&c)]
}

#[test]
fn leaders_wait_for_a_disk_that_writes_a_large_entry() {
    let [before, after] = leaders(32 << 20);
    assert_eq!(before, after);
    let [before, after] = leaders(1);
    assert_ne!(before, after, "a small entry shows that the disk is slow");
}
