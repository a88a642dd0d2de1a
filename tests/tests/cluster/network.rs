//! Tests network faults that the servers inject themselves: partitions in one or both directions,
//! and lost, duplicated and delayed messages. Clients can still reach every server, including a
//! leader that does not know it was replaced. `namespaces` tests a kernel-level partition.

use crate::figures::fault_lasts;
use crate::nodes::{Cluster, Plan};
use crate::placement::{insist, mark_groups};
use crate::verdict::{Fault, judge};
use crate::work::Load;
use proto::control::LinkFault;
use proto::{GroupId, NodeId};
use std::thread::sleep;

/// Runs the workloads during a network fault, which the `make` callback injects.
fn network(plan: Plan, name: &'static str, how: &str, make: impl FnOnce(&Cluster)) {
    under_load(Cluster::start(plan), name, how, make);
}

/// Like [`network`], but on a cluster that is already running.
fn under_load(mut cluster: Cluster, name: &'static str, how: &str, make: impl FnOnce(&Cluster)) {
    let load = Load::start(&cluster);
    let mut fault = Fault::begins(name, format!("{how} (fault hook)"));
    make(&cluster);
    sleep(fault_lasts());
    cluster.heal();
    fault.is_over();
    judge(&mut cluster, load, &fault);
}

#[test]
fn the_leader_is_cut_off() {
    network(Plan::default(), "leader cut off", "nothing to and from it", |cluster| {
        let leader = cluster.busiest();
        cluster.part(&[leader], &cluster.others(leader));
    });
}

#[test]
fn the_leader_hears_and_is_not_heard() {
    network(Plan::default(), "leader mute", "nothing from it arrives", |cluster| {
        let leader = cluster.busiest();
        cluster.mute(leader, &cluster.others(leader));
    });
}

#[test]
fn the_leader_is_heard_and_does_not_hear() {
    network(Plan::default(), "leader deaf", "nothing to it arrives", |cluster| {
        let leader = cluster.busiest();
        cluster.others(leader).into_iter().for_each(|node| cluster.mute(node, &[leader]));
    });
}

/// X10: commits transactions that span two groups, one led by each of `nodes`. Fails if a leader
/// changes in the process, because the commits would then prove nothing about the link between
/// these servers.
fn commit_between(cluster: &Cluster, nodes: [u32; 2]) -> Result<(), String> {
    let before = cluster.leaders();
    let led_by = |node: u32| {
        let mut led = before.values().filter(|status| status.node == NodeId(node));
        let found = led.find(|status| status.group != GroupId::ROOT);
        found.ok_or_else(|| format!("n{node} leads no group with rows"))
    };
    let (one, other) = (led_by(nodes[0])?, led_by(nodes[1])?);
    let ids = format!("{}, {}", one.group.0, other.group.0);
    // Commit three times, because the first commit may use only one direction of the link. The next
    // commit must wait for the first one's locks, which the participant releases only when the
    // decision arrives.
    insist(cluster, &format!("UPDATE markers SET n = n + 1 WHERE id IN ({ids});\n").repeat(3));
    let after = cluster.leaders();
    for status in [one, other] {
        if after.get(&status.group).is_none_or(|now| now.ballot != status.ballot) {
            return Err(format!("the leader of {} has changed", status.group));
        }
    }
    Ok(())
}

#[test]
fn one_link_of_three_is_cut() {
    let cluster = Cluster::start(Plan::default());
    mark_groups(&cluster);
    // Cut one direction between the two servers that are not the root group's leader. That leader
    // still hears from both, so placement does not move any leaders.
    let ends = cluster.others(cluster.leader(GroupId::ROOT));
    cluster.mute(ends[0], &[ends[1]]);
    cluster.until("two leaders commit across a one-way cut", |cluster| {
        commit_between(cluster, [ends[0], ends[1]])
    });
    cluster.heal();

    // Cut one link, so that the three servers form a chain. Rule P8 prevents the two servers at its
    // ends from replacing each other as leader.
    under_load(cluster, "one link cut", "nothing between leader and one other", |cluster| {
        let leader = cluster.busiest();
        cluster.part(&[leader], &cluster.others(leader)[..1]);
    });
}

#[test]
fn two_halves_have_a_bridge() {
    let plan = Plan { nodes: 5, replicas: 5, ..Plan::default() };
    network(plan, "bridge of five", "two pairs that only the fifth reaches", |cluster| {
        cluster.part(&[1, 2], &[4, 5]);
    });
}

#[test]
fn every_link_drops_delays_doubles_and_reorders() {
    let how = "5 % lost, 5 % twice, 5 % late, 2 to 12 ms on all links";
    network(Plan::default(), "bad network", how, |cluster| {
        for node in 1..=3 {
            let bad = |to: &u32| LinkFault {
                to: NodeId(*to),
                drop_permille: 50,
                duplicate_permille: 50,
                reorder_permille: 50,
                delay_ms: 2,
                jitter_ms: 10,
            };
            cluster.fault(node, cluster.others(node).iter().map(bad).collect());
        }
    });
}
