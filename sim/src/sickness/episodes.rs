//! Ailments whose remedy is a change of behaviour, each as a short story on three nodes.

use super::violation;
use crate::disks::RESERVE_BYTES;
use crate::history::Violation;
use crate::node::Action;
use crate::options::Options;
use crate::stage::{Stage, key_in};
use crate::world::World;
use bytes::Bytes;
use futures::FutureExt;
use futures::future::{BoxFuture, select};
use parking_lot::Mutex;
use proto::operation::Operation;
use proto::request::Members;
use proto::{Error, GroupId, KeyRange, NodeId};
use spanserver::Server;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use txn::client::{Client, TimestampBound};

const GROUPS: u32 = 2;
const SECOND_US: u64 = 1_000_000;

/// Three nodes that probe each other. The seed chooses the one that leads both groups.
fn stage(seed: u64) -> Result<(Stage, NodeId), Violation> {
    let leader = NodeId(1 + (seed % 3) as u32);
    let options = Options { epsilon_us: 100, groups: GROUPS, ..Options::quiet() };
    let mut world = World::new(seed, options);
    world.fall_sick(None, seed);
    Ok((Stage::around(seed, world, &[leader; GROUPS as usize])?, leader))
}

/// Stores or deletes a row in the first groups, in one transaction.
fn write(stage: &mut Stage, stores: &[bool]) -> Result<Option<Result<(), Error>>, Violation> {
    let stores = stores.to_vec();
    act(stage, move |client| {
        async move {
            let stores = &stores;
            let change = client.run(|txn| async move {
                for (group, stores) in (1..).map(GroupId).zip(stores) {
                    let key = key_in(group, GROUPS, "row");
                    if *stores { txn.put(key, Bytes::from("value")) } else { txn.delete(key) }
                }
                Ok::<(), Error>(())
            });
            change.await.map(drop)
        }
        .boxed()
    })
}

/// Runs the work of a new client. Returns `None` if it does not end.
fn act<T: Send + 'static>(
    stage: &mut Stage,
    work: impl FnOnce(Client) -> BoxFuture<'static, T>,
) -> Result<Option<T>, Violation> {
    let (work, ended) = (work(stage.client()), Arc::new(Mutex::new(None)));
    let result = ended.clone();
    stage.world.spawn(work.map(move |done| *result.lock() = Some(done)).boxed());
    stage.world.run(30 * SECOND_US)?;
    Ok(ended.lock().take())
}

/// Y14: the leader's port refuses all calls, while its links work. Clients write again.
///
/// # Errors
/// The first violation.
pub fn closed_port(seed: u64) -> Result<(), Violation> {
    let (mut stage, leader) = stage(seed)?;
    stage.world.health_of(leader).is_closed = true;
    match write(&mut stage, &[true, true])? {
        Some(Ok(())) => Ok(()),
        other => Err(violation("Y14", format!("no write while {leader} is closed: {other:?}"))),
    }
}

/// Y19: new data is refused while most disks are below their reserve, and deletions are not.
///
/// # Errors
/// The first violation.
pub fn full_disks(seed: u64) -> Result<(), Violation> {
    let (mut stage, _) = stage(seed)?;
    for full in [1, 2, 3, 0] {
        for node in stage.world.node_ids() {
            stage.world.health_of(node).is_full = node.0 <= full;
        }
        stage.world.run_for(2 * SECOND_US)?;
        for stores in [&[true][..], &[false, true], &[true, false], &[false, false]] {
            let ended = write(&mut stage, stores)?;
            let is_right = if full >= 2 && stores.contains(&true) {
                matches!(ended, Some(Err(Error::DiskFull(_))))
            } else {
                ended == Some(Ok(()))
            };
            if !is_right {
                let message = format!("{full} disks are full, and {stores:?} ends with {ended:?}");
                return Err(violation("Y19", message));
            }
        }
    }
    Ok(())
}

/// M2: one disk of three is small. Writes go on without it, and it catches up when it has room. The
/// checker `disks` sees to it that neither entries nor a snapshot fill it.
///
/// # Errors
/// The first violation.
pub fn one_small_disk(seed: u64) -> Result<(), Violation> {
    const ROW_BYTES: usize = RESERVE_BYTES as usize / 16;
    let [small, healthy] = [0, 1].map(|turn| NodeId(1 + ((seed + turn) % 3) as u32));
    let mut options = Options { epsilon_us: 100, groups: 1, ..Options::quiet() };
    options.limits.log_bytes = 4 * ROW_BYTES;
    let mut stage = Stage::around(seed, World::new(seed, options), &[NodeId(1)])?;
    let fail = |message: String| Err(violation("M2", message));
    stage.world.faults.injecting = true;
    stage.world.leave_free(&[small], 2 * RESERVE_BYTES, u64::MAX);
    for number in 0..48 {
        // A change of the leader can abort an attempt.
        let first = put(&mut stage, number, ROW_BYTES)?;
        let is_aborted = matches!(first, Some(Err(Error::Aborted { .. })));
        match if is_aborted { put(&mut stage, number, ROW_BYTES)? } else { first } {
            Some(Ok(())) => stage.world.run_for(SECOND_US / 10)?,
            other => return fail(format!("beside one small disk, a write ends with {other:?}")),
        }
    }
    stage.world.kill(healthy);
    stage.world.run_for(10 * SECOND_US)?;
    // A new leader cannot open its ballot, so only one that was there can name the cause.
    let has_led = stage
        .world
        .nodes
        .values()
        .flat_map(|node| &node.server)
        .flat_map(Server::groups)
        .any(|(id, group)| id == GroupId(1) && group.replica().opened());
    match put(&mut stage, 0, 1)? {
        // The commit is refused at once, and so is the question about its outcome.
        Some(Err(Error::OutcomeUnknown { .. })) => {}
        Some(Err(_)) | None if !has_led => {}
        other => {
            return fail(format!("without a quorum that has room, a write ends with {other:?}"));
        }
    }
    stage.world.revive(healthy)?;
    // Now it has room for entries, but needs a snapshot.
    stage.world.leave_free(&[small], RESERVE_BYTES - 1, u64::MAX);
    stage.world.run_for(10 * SECOND_US)?;
    stage.world.faults.injecting = false;
    stage.world.run_for(10 * SECOND_US)?;
    stage.world.check_level()
}

/// Y2: the servers start once on each other's ports, and then on their own. None is expelled.
///
/// # Errors
/// The first violation.
pub fn swapped_addresses(seed: u64) -> Result<(), Violation> {
    let (mut stage, _) = stage(seed)?;
    write(&mut stage, &[true, true])?;
    for is_swapped in [true, false] {
        stage.world.run_for(2 * SECOND_US)?;
        for node in stage.world.node_ids() {
            stage.world.crash(node);
            stage.world.health_of(node).address_taken_by =
                is_swapped.then_some(NodeId(node.0 % 3 + 1));
            stage.world.schedule(0, Action::Restart { node });
        }
    }
    if stage.world.has_cluster_time() {
        stage.world.run_for(SECOND_US)?;
        stage.world.await_cluster_time()?;
    }
    match write(&mut stage, &[true, true])? {
        Some(Ok(())) => Ok(()),
        other => Err(violation("Y2", format!("no write at the right addresses: {other:?}"))),
    }
}

/// X32: a caller leaves while its commit waits for a lock. The holder's later write stays.
///
/// # Errors
/// The first violation.
pub fn caller_leaves(seed: u64) -> Result<(), Violation> {
    let (mut stage, _) = stage(seed)?;
    let keys = [1, 2].map(|group| key_in(GroupId(group), GROUPS, "row"));
    let found = act(&mut stage, move |client| {
        async move {
            let (holder, pause) = (client.begin()?, Duration::from_millis(50 + seed % 200));
            holder.get(&keys[0]).await?;
            client.pause(pause).await;
            let written = &keys[..=(seed % 2) as usize];
            let abandoned = client.run(|txn| async move {
                written.iter().for_each(|key| txn.put(key.clone(), Bytes::from("abandoned")));
                Ok::<(), Error>(())
            });
            drop(select(abandoned.boxed(), client.pause(pause).boxed()).await);
            client.pause(pause).await;
            holder.put(keys[0].clone(), Bytes::from("later"));
            holder.commit().await?;
            client.pause(Duration::from_secs(1)).await;
            client.snapshot(TimestampBound::Strong)?.get(&keys[0]).await
        }
        .boxed()
    })?;
    match found {
        Some(Ok(Some(value))) if value == "later" => Ok(()),
        other => Err(violation("X32", format!("after a caller has left, the row is {other:?}"))),
    }
}

/// P17: one of two tablets lags until the log is full, and then the leader is lost. The witness has
/// kept every acknowledged row.
///
/// # Errors
/// The first violation.
pub fn witness_behind_a_lag(seed: u64) -> Result<(), Violation> {
    const ROWS_MAX: usize = 100;
    let [leader, lagging, witness] =
        [0, 1, 2].map(|turn| NodeId(1 + ((seed % 3 + turn) % 3) as u32));
    let mut options = Options { epsilon_us: 100, groups: 1, ..Options::quiet() };
    options.limits.log_bytes = 1 << 10;
    let mut stage = Stage::around(seed, World::new(seed, options), &[leader])?;
    for witnesses in [BTreeSet::new(), [witness].into()] {
        let voters = witnesses.iter().copied().chain([leader, lagging]).collect();
        let change = Operation::Members(Members { voters, witnesses, ..Members::default() });
        act(&mut stage, |client| {
            async move { client.router().call(GroupId(1), change).await }.boxed()
        })?;
        // The keepers of time follow in two steps (T15).
        stage.world.run_for(if stage.world.has_cluster_time() { 10 } else { 5 } * SECOND_US)?;
    }
    stage.world.kill(lagging);
    let mut stored = 0;
    while stored < ROWS_MAX && add_row(&mut stage, stored)? {
        stored += 1;
        stage.world.run_for(SECOND_US / 10)?;
    }
    stage.world.kill(leader);
    stage.world.revive(lagging)?;
    stage.world.await_cluster_time()?;
    let found = act(&mut stage, |client| {
        async move {
            Ok::<_, Error>(
                client
                    .snapshot(TimestampBound::Strong)?
                    .scan_all(&KeyRange { start: "row-".into(), end: "row.".into() })
                    .await?
                    .len(),
            )
        }
        .boxed()
    })?;
    if found != Some(Ok(stored)) || !(16..ROWS_MAX).contains(&stored) {
        return Err(violation(
            "P17",
            format!("{stored} rows were acknowledged, and a read gives {found:?}"),
        ));
    }
    stage.world.revive(leader)?;
    stage.world.await_cluster_time()?;
    add_row(&mut stage, stored)?
        .then_some(())
        .ok_or_else(|| violation("P17", "writes still wait with two tablets".into()))
}

/// Returns whether a row of 1 KiB was acknowledged.
fn add_row(stage: &mut Stage, number: usize) -> Result<bool, Violation> {
    Ok(put(stage, number, 1 << 10)? == Some(Ok(())))
}

fn put(
    stage: &mut Stage,
    number: usize,
    bytes: usize,
) -> Result<Option<Result<(), Error>>, Violation> {
    act(stage, |client| {
        async move {
            let txn = client.begin()?;
            txn.put(format!("row-{number}").into(), vec![0; bytes].into());
            txn.commit().await.map(drop)
        }
        .boxed()
    })
}
