//! Tests for leaders that have a quorum but are impaired, either because two leaders cannot reach
//! each other or because a leader's disk is slow.

use crate::compare_tests::change;
use crate::history::Violation;
use crate::options::Options;
use crate::stage::{Stage, key_in};
use bytes::Bytes;
use futures::FutureExt;
use proto::{Error, GroupId, Key, NodeId};

const GROUPS: u32 = 2;

fn stage(leaders: [u32; 2]) -> Result<Stage, Violation> {
    let options = Options { groups: GROUPS, lease_ms: 500, epsilon_us: 100, ..Options::quiet() };
    Stage::open(1, options, &[], &leaders.map(NodeId))
}

/// Runs `count` commits that write to `groups`. Returns the duration of each in milliseconds.
fn commits(stage: &mut Stage, groups: &[u32], count: usize) -> Result<Vec<u64>, Violation> {
    let client = stage.client();
    let keys: Vec<Key> = groups.iter().map(|id| key_in(GroupId(*id), GROUPS, "k")).collect();
    let mut took_ms = Vec::new();
    for _ in 0..count {
        let began_us = stage.world.elapsed_us();
        let client = client.clone();
        let keys = keys.clone();
        let commit = async move {
            let write = |txn: txn::client::ReadWrite| {
                let keys = keys.clone();
                async move {
                    keys.into_iter().for_each(|key| txn.put(key, Bytes::from_static(b"value")));
                    Ok::<_, Error>(())
                }
            };
            client.run(write).await.expect("it commits");
        };
        stage.world.spawn(commit.boxed());
        assert!(stage.world.run(60_000_000)?, "a commit does not end");
        took_ms.push((stage.world.elapsed_us() - began_us) / 1_000);
    }
    Ok(took_ms)
}

/// X10: if the link between two leaders is cut in one or both directions, a node that is a follower
/// of both forwards their messages.
#[test]
fn leaders_that_cannot_reach_each_other_commit_together() -> Result<(), Violation> {
    for cuts in [&[(1, 2), (2, 1)][..], &[(1, 2)], &[(2, 1)]] {
        let mut stage = stage([1, 2])?;
        for (from, to) in cuts {
            stage.world.network.cut(NodeId(*from), NodeId(*to));
        }
        stage.world.run_for(2_000_000)?;
        let took_ms = commits(&mut stage, &[1, 2], 20)?;
        assert!(took_ms.iter().all(|ms| *ms < 20), "{cuts:?} cut: {took_ms:?} ms");
    }
    Ok(())
}

/// P10: a leader with a slow disk transfers its leadership to a member with a faster disk.
#[test]
fn a_leader_with_a_slow_disk_hands_over() -> Result<(), Violation> {
    let mut stage = stage([1, 2])?;
    stage.world.node(NodeId(1)).slow_until_ns = u64::MAX;
    let took_ms = commits(&mut stage, &[1], 40)?;
    assert!(took_ms[20..].iter().all(|ms| *ms < 20), "{took_ms:?} ms");
    assert_ne!(stage.world.leader(GroupId(1)), Some(NodeId(1)));
    Ok(())
}

/// X31: the client knows one replica, which is dead. The group has moved to the last of nine nodes.
#[test]
fn a_group_that_has_left_a_dead_node_is_found_quickly() -> Result<(), Violation> {
    let options = Options { nodes: 9, groups: 1, epsilon_us: 100, ..Options::quiet() };
    let mut stage = Stage::open(1, options, &[], &[NodeId(1)])?;
    let client = stage.client();
    let commit_ms = |stage: &mut Stage| {
        let (client, began_us) = (client.clone(), stage.world.elapsed_us());
        let commit = async move {
            let txn = client.begin().expect("a clock");
            txn.delete(key_in(GroupId(1), 1, "k"));
            txn.commit().await.expect("it commits");
        };
        stage.world.spawn(commit.boxed());
        assert!(stage.world.run(60_000_000)?, "the commit does not end");
        Ok((stage.world.elapsed_us() - began_us) / 1_000)
    };
    change(&mut stage, &[NodeId(2)])?;
    commit_ms(&mut stage)?;
    change(&mut stage, &[NodeId(9)])?;
    stage.world.kill(NodeId(2));
    let took_ms = commit_ms(&mut stage)?;
    assert!(took_ms < 1_500, "{took_ms} ms");
    Ok(())
}
