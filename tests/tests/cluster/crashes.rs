//! Tests in which servers are killed, paused and restarted.

use crate::figures::{Moment, fault_lasts};
use crate::nodes::{Cluster, Plan};
use crate::verdict::{Fault, judge};
use crate::work::Load;
use proto::GroupId;
use std::thread::sleep;

/// With these flags, servers log the messages in [`FAST_PATHS`].
const LOG_FAST_PATHS: &[&str] = &["--log-level", "info,rpc::calls=debug,spanserver=debug"];
/// The messages that a server logs when it starts using frames for requests, and a kept cursor.
const FAST_PATHS: [&str; 2] = ["requests arrive as frames", "point reads reuse a cursor"];

#[test]
fn the_leader_is_killed() {
    let mut cluster = Cluster::start(Plan::default());
    let load = Load::start(&cluster);
    let leader = cluster.busiest();
    let fault = Fault::begins("leader killed", "kill -9 of the server that leads most groups");
    cluster.kill(leader);
    sleep(fault_lasts());
    cluster.run(leader);
    judge(&mut cluster, load, &fault);
}

#[test]
fn a_follower_is_killed() {
    let mut cluster = Cluster::start(Plan::default());
    let follower = cluster.others(cluster.leader(GroupId::ROOT))[0];
    cluster.drain(follower, true);
    let load = Load::start(&cluster);
    let fault = Fault::begins("follower killed", "kill -9 of a server that leads no group");
    cluster.kill(follower);
    sleep(fault_lasts());
    cluster.run(follower);
    judge(&mut cluster, load, &fault);
}

#[test]
fn servers_are_killed_again_and_again() {
    let mut cluster = Cluster::start(Plan::default());
    let rounds = 1 + fault_lasts().as_secs() as u32 / 10;
    let load = Load::start(&cluster);
    let how = format!("kill -9 of each in turn, {rounds} times");
    let fault = Fault::begins("restart loop", how);
    for node in (1..=3).cycle().take(3 * rounds as usize) {
        cluster.kill(node);
        cluster.run(node);
        // Before the next server is killed, this one must be responding again, and every group must
        // have a leader.
        cluster.settled(&[1, 2, 3]);
    }
    judge(&mut cluster, load, &fault);
}

#[test]
fn the_leader_stands_still_for_longer_than_its_lease() {
    let mut cluster = Cluster::start(Plan::default());
    let load = Load::start(&cluster);
    let leader = cluster.busiest();
    let fault =
        Fault::begins("leader stopped", "SIGSTOP of the server that leads most, then SIGCONT");
    cluster.signal(leader, "-STOP");
    sleep(fault_lasts());
    cluster.signal(leader, "-CONT");
    judge(&mut cluster, load, &fault);
}

/// How many times `text` has been logged, across all servers.
fn times_logged(cluster: &Cluster, text: &str) -> usize {
    cluster.members.keys().map(|node| cluster.logged(*node).matches(text).count()).sum()
}

/// Also asserts that the servers take their fast paths both before and after the kill.
#[test]
fn all_are_killed_and_come_back() {
    let mut cluster = Cluster::start(Plan { flags: LOG_FAST_PATHS, ..Plan::default() });
    let load = Load::start(&cluster);
    let mut fault = Fault::begins("all killed", "kill -9 of all, then all started");
    cluster.stop();
    let before = FAST_PATHS.map(|text| times_logged(&cluster, text));
    sleep(fault_lasts());
    fault.was_outage();
    for node in 1..=3 {
        cluster.run(node);
    }
    judge(&mut cluster, load, &fault);
    for (text, before) in FAST_PATHS.into_iter().zip(before) {
        let after = times_logged(&cluster, text) - before;
        assert!(
            before > 0 && after > 0,
            "`{text}`: {before} times before the kill, {after} after it"
        );
    }
}

#[test]
fn a_majority_is_lost_and_comes_back() {
    let mut cluster = Cluster::start(Plan::default());
    let load = Load::start(&cluster);
    let mut fault = Fault::begins("majority lost", "kill -9 of two of three, then started");
    let lost = cluster.others(cluster.busiest());
    for node in &lost {
        cluster.kill(*node);
    }
    sleep(fault_lasts());
    fault.was_outage();
    for node in &lost {
        cluster.run(*node);
    }
    judge(&mut cluster, load, &fault);
}

/// Restarts the servers one at a time, as in an upgrade. Each server hands over leadership before
/// it stops. The next server is stopped only once the previous one is serving again.
#[test]
fn all_are_restarted_one_after_the_other() {
    let mut cluster = Cluster::start(Plan::default());
    let load = Load::start(&cluster);
    let mut fault =
        Fault::begins("rolling restart", "SIGTERM, start, and the next when it is back");
    for node in 1..=3 {
        let begun = Moment::now();
        cluster.signal(node, "-TERM");
        let status = cluster.ended(node);
        assert_eq!(status.code(), Some(0), "n{node}");
        let took = begun.elapsed();
        cluster.run(node);
        cluster.settled(&[1, 2, 3]);
        println!("n{node} stopped within {took:?}, and was back after {:?}", begun.elapsed());
    }
    fault.is_over();
    judge(&mut cluster, load, &fault);
}
