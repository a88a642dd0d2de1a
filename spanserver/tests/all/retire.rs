//! On a graceful shutdown, each leader releases the votes that it holds (P10). After a restart, the
//! servers elect leaders immediately, without waiting for old leases to expire.

use crate::cluster::{Cluster, GROUPS};
use proto::{Ballot, Error, GroupId};
use spanserver::{Input, Message};
use std::collections::BTreeMap;

/// The time limit for retired servers to elect leaders after a restart. It is longer than an
/// election, but shorter than the time remaining on an old lease.
const AT_ONCE_MS: u64 = 250;

fn groups() -> impl Iterator<Item = GroupId> {
    (1..=GROUPS).map(GroupId)
}

fn led(c: &Cluster) -> usize {
    groups().filter(|group| c.leader(*group).is_some()).count()
}

/// The highest promised ballot of each group, which rises with every election. The tests compare
/// ballots instead of leaders, because two concurrent candidates may leave a group without a leader
/// for a whole lease duration.
fn ballots(c: &Cluster) -> BTreeMap<GroupId, Ballot> {
    let mut highest = BTreeMap::new();
    for (id, group) in c.servers.values().flat_map(|server| server.groups()) {
        let ballot: &mut Ballot = highest.entry(id).or_default();
        *ballot = group.replica().promised().max(*ballot);
    }
    highest
}

/// Retires all servers, and waits until they have finished.
fn retire(c: &mut Cluster) {
    for node in c.nodes() {
        c.step(node, vec![Input::Retire]);
    }
    c.pass(5);
    assert!(c.servers.values().all(|server| server.has_retired()));
    assert_eq!(led(c), 0);
}

/// Retiring works for both kinds of groups: sleeping groups, in which beats renew the votes, and
/// groups that are awake.
#[test]
fn servers_that_retired_elect_at_once_when_they_start_again() {
    let mut c = Cluster::new();
    c.pass(20_000);
    let written = c.write(GroupId(3), "a", "1");
    c.pass(10);
    c.committed(written);
    assert!((1..3 * GROUPS as usize).contains(&c.asleep()));
    retire(&mut c);
    let before = ballots(&c);
    c.start_again();
    c.pass(AT_ONCE_MS);
    let after = ballots(&c);
    assert!(groups().all(|group| after[&group] > before[&group]), "{before:?} {after:?}");
    assert!(led(&c) > 0);
}

#[test]
fn servers_that_retired_elect_nobody_while_they_still_run() {
    let mut c = Cluster::new();
    c.pass(1_500);
    retire(&mut c);
    c.pass(5_000);
    assert_eq!(led(&c), 0);
}

#[test]
fn servers_that_only_stopped_wait_for_the_last_leases() {
    let mut c = Cluster::new();
    c.pass(20_000);
    let before = ballots(&c);
    c.start_again();
    c.pass(AT_ONCE_MS);
    assert_eq!(ballots(&c), before, "L1: granted votes are honoured");
}

/// The leader has promised a future timestamp to a follower (R2). When it retires, it keeps its
/// lease until that timestamp has passed (L5), but rejects requests while it waits (L6).
#[test]
fn a_promise_to_a_follower_is_waited_for() {
    let mut c = Cluster::new();
    c.pass(1_500);
    let group = GroupId(1);
    let (follower, leader) = c.follower_and_leader(group);
    let at = c.now().latest();
    let question = Message::AskMinNext { group, at };
    c.step(leader, vec![Input::Envelope(follower, question.into())]);
    c.step(leader, vec![Input::Retire]);
    assert_eq!(c.leader(group), Some(leader), "L5: {at} has not passed");
    let refused = c.write(group, "a", "1");
    assert_eq!(c.answers[&refused], Err(Error::NotLeader { hint: None }));
    c.pass(1);
    assert_eq!(c.leader(group), None);
}

/// If one server stops while the rest keep running, it does not release the votes it granted to
/// leaders on other servers, so they remain leaders.
#[test]
fn a_vote_that_another_server_holds_stays_bound() {
    let mut c = Cluster::new();
    c.pass(1_500);
    let group = GroupId(1);
    let (follower, leader) = c.follower_and_leader(group);
    c.step(follower, vec![Input::Retire]);
    c.pass(5);
    assert!(c.servers[&follower].has_retired());
    c.start(follower);
    let mut groups = c.servers[&follower].groups();
    let hard = groups
        .find(|(id, _)| *id == group)
        .expect("the server has the group")
        .1
        .replica()
        .hard_state();
    assert_eq!(hard.vote.node, leader);
    assert!(hard.vote_until > c.now().latest(), "L1");
}
