//! Tests that lost data never causes a wrong answer. They cover a forgotten commit outcome,
//! garbage-collected versions, and a hole in a log.

use crate::compare_tests::{run, stage, write};
use crate::history::Violation;
use crate::node::Action;
use crate::stage::key_in;
use crate::world::World;
use bytes::Bytes;
use futures::FutureExt;
use futures::future::{Either, select};
use proto::request::Outcome;
use proto::{Error, GroupId, KeyRange, NodeId, Slot, TxnId};
use spanserver::storage::{Durability, Engine, WriteOp};
use std::pin::pin;
use std::time::Duration;
use txn::client::{Client, ReadWrite, TimestampBound};

const G1: GroupId = GroupId(1);
const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
const SECOND_US: u64 = 1_000_000;
/// A delay long enough for a commit to reach the leader, but not for its answer to come back.
const HALF_WAY: Duration = Duration::from_micros(300);

/// Handles events one at a time until the condition holds.
fn run_until(world: &mut World, holds: impl Fn(&World) -> bool) -> Result<(), Violation> {
    let until_us = world.elapsed_us() + 10 * SECOND_US;
    while !holds(world) {
        assert!(world.elapsed_us() < until_us, "the condition does not come true");
        world.turn()?;
    }
    Ok(())
}

/// Sends a commit, and stops waiting before its answer arrives.
async fn commit_without_answer(client: Client) -> Result<ReadWrite, Error> {
    // The first commit finds the leader, so that the second commit needs only one request.
    let first = client.begin()?;
    let txn = client.begin()?;
    first.put(key_in(G1, 1, "first"), Bytes::from_static(b"value"));
    first.commit().await?;
    txn.put(key_in(G1, 1, "second"), Bytes::from_static(b"value"));
    let commit = txn.commit().boxed();
    let pause = pin!(client.pause(HALF_WAY));
    let is_lost = matches!(select(commit, pause).await, Either::Right(_));
    assert!(is_lost, "the answer has arrived");
    Ok(txn)
}

/// Whether any replica knows the transaction's outcome.
fn knows(world: &World, txn: TxnId) -> bool {
    let mut groups = world.servers().flat_map(|(_, server)| server.groups());
    groups.any(|(_, group)| group.manager().replicated().outcomes.contains_key(&txn))
}

/// X9: a late query for a commit's outcome must not be answered with "aborted", even if the group
/// has forgotten the commit.
#[test]
fn a_late_question_about_a_commit_never_gets_aborted() -> Result<(), Violation> {
    let mut stage = stage()?;
    let txn = run(&mut stage, |client| commit_without_answer(client).boxed())?;
    let ask = |txn: ReadWrite| async move { Ok::<_, Error>(txn.outcome().await) }.boxed();

    stage.world.run_for(180 * SECOND_US)?;
    let early = run(&mut stage, |_| ask(txn.clone()))?;
    assert!(matches!(early, Ok(Outcome::Committed(_))), "{early:?}");

    stage.world.run_for(180 * SECOND_US)?;
    write(&mut stage, key_in(G1, 1, "third"), "value")?; // wakes the group if it is asleep
    run_until(&mut stage.world, |world| !knows(world, txn.id()))?;
    let late = run(&mut stage, |_| ask(txn.clone()))?;
    assert!(matches!(late, Err(Error::OutcomeUnknown { .. })), "{late:?}");
    Ok(())
}

async fn count_rows(client: Client, bound: TimestampBound) -> Result<usize, Error> {
    let snapshot = client.snapshot(bound)?;
    let page = snapshot.scan_page(G1, &KeyRange::all(), 10).await?;
    Ok(page.rows.len())
}

/// R5: the versions that a scan needs are collected after the server has admitted the scan, but
/// before it reads. The scan fails with `SnapshotTooOld`, and the leader keeps serving.
#[test]
fn a_scan_that_the_horizon_overtakes_fails_alone() -> Result<(), Violation> {
    let mut stage = stage()?;
    let key = key_in(G1, 1, "k");
    let first = write(&mut stage, key.clone(), "first")?;
    let second = write(&mut stage, key, "second")?;
    stage.world.run_for(SECOND_US)?;
    let old = TimestampBound::ReadTimestamp(first);
    assert_eq!(run(&mut stage, |client| count_rows(client, old).boxed())?, 1);

    let client = stage.client();
    let scan = async move {
        let rows = count_rows(client, old).await;
        assert_eq!(rows, Err(Error::SnapshotTooOld { at: first, horizon: second }));
    };
    stage.world.spawn(scan.boxed());
    let is_read = |action: &Action| matches!(action, Action::Read { .. });
    run_until(&mut stage.world, |world| world.queue.values().any(is_read))?;
    for node in [N1, N2, N3] {
        stage.world.node(node).engine.keep_history_from(second).expect("memory writes");
    }
    assert!(stage.world.run(30 * SECOND_US)?, "the scan does not end");

    let rows = run(&mut stage, |client| count_rows(client, TimestampBound::Strong).boxed())?;
    assert_eq!((rows, stage.world.leader(G1)), (1, Some(N1)));
    Ok(())
}

fn replica(world: &World, node: NodeId) -> &paxos::Replica {
    world.replica(node, G1).expect("the node runs")
}

/// Removes one entry from a stopped node's log, keeping the later entries.
fn lose_entry(world: &mut World, node: NodeId, slot: Slot) {
    let engine = world.node(node).engine.clone();
    let later = engine.read_log(G1, slot.next()).expect("memory reads");
    assert!(!later.is_empty(), "a hole needs an entry after it");
    let mut ops = vec![WriteOp::CutLogTail { group: G1, after: slot.prev() }];
    for record in later {
        let bytes = record.bytes.expect("no entry is damaged");
        ops.push(WriteOp::PutLog { group: G1, slot: record.slot, bytes });
    }
    engine.write(&ops, Durability::Synced).expect("memory writes");
}

/// P1: a replica with a hole in its log must not vote for a replica that lacks commits. Here, n1
/// and n3 have accepted two commits that n2 lacks. Up to the hole, n3's log is identical to n2's.
/// If n3 voted for n2, both commits would be lost.
#[test]
fn a_replica_with_a_hole_elects_no_leader_that_lacks_commits() -> Result<(), Violation> {
    let mut stage = stage()?;
    write(&mut stage, key_in(G1, 1, "a"), "value")?;
    stage.world.cut_off(N2);
    let hole = replica(&stage.world, N2).slots().last.next();
    for name in ["b", "c"] {
        let txn = stage.client().begin().expect("the clock has a bound");
        txn.put(key_in(G1, 1, name), Bytes::from_static(b"value"));
        let commit = async move {
            txn.commit().await.expect("it commits");
        };
        stage.world.spawn(commit.boxed());
        stage.world.run_for(10)?; // the second entry must not overtake the first
    }
    // n3 must not learn that the entries are chosen, because it would apply them.
    run_until(&mut stage.world, |world| replica(world, N3).slots().last > hole)?;
    stage.world.network.cut(N1, N3);
    assert!(stage.world.run(SECOND_US)?, "the commits do not end");
    assert!(replica(&stage.world, N3).slots().applied < hole);

    stage.world.kill(N1);
    stage.world.kill(N3);
    lose_entry(&mut stage.world, N3, hole);
    stage.world.network.heal();
    stage.world.revive(N3)?;
    stage.world.run_for(10 * SECOND_US)?;
    assert_eq!(stage.world.leader(G1), None);

    stage.world.revive(N1)?;
    run_until(&mut stage.world, |world| !replica(world, N3).is_in_repair())?;
    let rows = run(&mut stage, |client| count_rows(client, TimestampBound::Strong).boxed())?;
    assert_eq!(rows, 3);
    Ok(())
}
