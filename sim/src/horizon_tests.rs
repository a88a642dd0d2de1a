//! Tests the disk's horizon on idle servers (R10). It passes the last write, but no pinned
//! snapshot.

use crate::checkers::pins::{self, Refused};
use crate::compare_tests::{run, write};
use crate::history::Violation;
use crate::options::Options;
use crate::stage::{Stage, key_in};
use futures::FutureExt;
use proto::command::{Pin, Retention};
use proto::operation::Operation;
use proto::{Error, GroupId, NodeId};
use spanserver::storage::Engine;
use truetime::Timestamp;
use txn::client::TimestampBound;

const G1: GroupId = GroupId(1);
const RETENTION_MS: u64 = 400;
const IDLE_US: u64 = 3_000_000;

fn now(stage: &Stage) -> Timestamp {
    Timestamp::from_micros(stage.world.absolute_ns() / 1_000)
}

/// Writes a row, and lets several retention periods pass. Also returns the write's timestamp.
fn idle_stage() -> Result<(Stage, Timestamp), Violation> {
    let options = Options { epsilon_us: 100, retention_ms: RETENTION_MS, ..Options::quiet() };
    let mut stage = Stage::open(1, options, &[], &[NodeId(1)])?;
    let written = write(&mut stage, key_in(G1, 1, "k"), "value")?;
    stage.world.run_for(IDLE_US)?;
    Ok((stage, written))
}

#[test]
fn the_horizon_of_an_idle_disk_passes_the_last_write() -> Result<(), Violation> {
    let (mut stage, written) = idle_stage()?;
    for node in stage.world.nodes() {
        let horizon = stage.world.node(node).engine.horizon();
        assert!(horizon > written, "{node} keeps history from {horizon}, before {written}");
    }
    Ok(())
}

/// Pins a snapshot on idle servers, reads it later, and returns the verdict of the checker `pins`.
/// With `idle_horizon_is_now`, a server without history takes its disk's horizon from the clock.
fn read_pinned_snapshot(idle_horizon_is_now: bool) -> Result<(), Violation> {
    let (mut stage, _) = idle_stage()?;
    let at = now(&stage);
    let until = Timestamp::MAX;
    let pins = [(1, Pin { at, until })].into();
    let retain = Operation::Retain(Retention { version: 1, period_ms: RETENTION_MS, pins });
    run(&mut stage, |client| async move { client.router().call(G1, retain).await }.boxed())?;
    stage.world.run_for(IDLE_US)?;

    let idle = stage.world.servers().filter(|(_, server)| server.horizon().is_none());
    let idle: Vec<NodeId> = idle.map(|(node, _)| node).collect();
    assert_eq!(idle, stage.world.nodes());
    for node in idle.into_iter().filter(|_| idle_horizon_is_now) {
        let horizon = now(&stage).minus_micros(RETENTION_MS * 1_000);
        stage.world.node(node).engine.keep_history_from(horizon).expect("memory writes");
    }

    let read = run(&mut stage, |client| {
        async move {
            let snapshot = client.snapshot(TimestampBound::ReadTimestamp(at))?;
            Ok::<_, Error>(snapshot.get(&key_in(G1, 1, "k")).await)
        }
        .boxed()
    })?;
    if let Err(Error::SnapshotTooOld { .. }) = read {
        return pins::check(&[Refused { at, until, heard_ns: stage.world.absolute_ns() }]);
    }
    assert_eq!(read, Ok(Some("value".into())));
    Ok(())
}

#[test]
fn an_idle_disk_keeps_a_pinned_snapshot() -> Result<(), Violation> {
    read_pinned_snapshot(false)
}

#[test]
fn a_horizon_from_the_clock_loses_a_pinned_snapshot() {
    assert_eq!(read_pinned_snapshot(true).unwrap_err().checker, "pins");
}
