//! Tests for dropped futures, deadlines, keep-alives and rollbacks. A rollback waits if the
//! transaction has read a write whose timestamp has not passed yet.

use super::world::{EPSILON_US, World};
use crate::client::{Client, ReadWrite, TimestampBound, TransactionOptions};
use bytes::Bytes;
use proto::operation::Operation;
use proto::request::{LockMode, Outcome};
use proto::{Error, GroupId, Key, NodeId};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use truetime::Timestamp;

const MS: Duration = Duration::from_millis(1);

fn keys(world: &World) -> [Key; 3] {
    [world.key(1, 0), world.key(2, 0), world.key(2, 1)]
}

fn within(timeout: Duration) -> TransactionOptions {
    TransactionOptions { timeout: Some(timeout), ..TransactionOptions::default() }
}

/// The number of versions that a group holds.
fn versions(world: &World, group: u32) -> usize {
    world.0.lock().groups.group(group).rows.values().map(|versions| versions.len()).sum()
}

fn holders(world: &World) -> usize {
    world.0.lock().groups.holders()
}

/// Reads in two groups and buffers writes in both.
async fn prepare(client: &Client, keys: &[Key]) -> Result<ReadWrite, Error> {
    let txn = client.begin()?;
    txn.get_many(keys, LockMode::Shared).await?;
    txn.put(keys[0].clone(), Bytes::from_static(b"new"));
    txn.put(keys[1].clone(), Bytes::from_static(b"new"));
    Ok(txn)
}

/// Whenever a transaction is dropped, its locks are gone a few round trips later and both groups
/// have the same outcome. This does not rely on the servers' time-outs.
#[test]
fn a_transaction_dropped_at_any_time_leaves_no_locks() {
    let mut committed = 0;
    let mut aborted = 0;
    for after_us in (0..2_000).step_by(10) {
        let world = World::new(after_us, 1, 2);
        // Use a constant delay to keep messages in order. A rollback that overtook its read would
        // release nothing, and the read's locks would remain.
        world.0.lock().network.delay_us = 150..151;
        let client = world.client(1);
        let requested = keys(&world);
        let work = async move { prepare(&client, &requested).await?.commit().await };
        let done = world.run_for(Duration::from_micros(after_us), work);
        world.pass(5 * MS);
        assert_eq!(holders(&world), 0, "locks remain after a drop at {after_us} µs");
        let written = versions(&world, 1);
        assert_eq!(written, versions(&world, 2), "half a commit after a drop at {after_us} µs");
        match done {
            Some(done) => assert!(done.is_ok() && written == 1, "{done:?}, {written} versions"),
            None if written == 1 => committed += 1,
            None => aborted += 1,
        }
    }
    assert!(committed > 20 && aborted > 20, "dropped: {committed} committed, {aborted} aborted");
}

/// X9: if the outcome is requested before the commit arrives, the transaction is aborted and the
/// late commit is refused.
#[test]
fn a_dropped_commit_has_one_outcome() {
    for seed in 0..100 {
        let world = World::new(seed, 1, 2);
        world.0.lock().network.delay_us = 0..2_000; // messages arrive out of order
        let client = world.client(1);
        let requested = keys(&world);
        let inner = world.clone();
        let timeout = Duration::from_micros(seed * 20);
        let outcome = world.run(async move {
            let txn = prepare(&client, &requested).await?;
            let committing = txn.clone();
            let mut commit = Box::pin(async move { committing.commit().await });
            let sleep = crate::client::ClientClock::sleep(&inner, timeout);
            match futures::future::select(&mut commit, sleep).await {
                futures::future::Either::Left((receipt, _)) => {
                    receipt.map(|receipt| Outcome::Committed(receipt.timestamp))
                }
                futures::future::Either::Right(_) => {
                    drop(commit);
                    txn.outcome().await
                }
            }
        });
        world.pass(10 * MS);
        let expected = match outcome.expect("a known outcome") {
            Outcome::Committed(_) => 1,
            Outcome::Aborted => 0,
        };
        assert_eq!(versions(&world, 1), expected, "seed {seed}");
        assert_eq!(versions(&world, 2), expected, "seed {seed}");
        assert_eq!(holders(&world), 0, "seed {seed}");
    }
}

/// X4: a new coordinator can abort an attempt before it learns the participants. One of them may
/// never get its prepare, because the client stops sending when the coordinator answers.
#[test]
fn an_abort_frees_the_locks_of_a_participant_that_the_coordinator_does_not_know() {
    let world = World::new(0, 2, 2);
    world.0.lock().groups.group(1).leader = NodeId(2);
    let client = world.client(1);
    let [read, written, _] = keys(&world);
    let inner = world.clone();
    let answer = world.run(async move {
        let txn = client.begin()?;
        txn.get(&read).await?;
        txn.put(written, Bytes::from_static(b"new"));
        client
            .router()
            .call(GroupId(2), Operation::Resolve { txn: txn.id(), cancels: false })
            .await?;
        inner.0.lock().network.drops_prepares = true;
        txn.commit().await
    });
    assert!(matches!(answer, Err(Error::Aborted { .. })), "{answer:?}");
    world.pass(5 * MS);
    assert_eq!(holders(&world), 0);
}

#[test]
fn without_a_commit_there_is_no_outcome() {
    let world = World::new(0, 1, 1);
    let client = world.client(1);
    let outcome = world.run(async move {
        let txn = client.begin()?;
        txn.commit().await?; // a transaction without writes
        txn.outcome().await
    });
    assert!(matches!(outcome, Err(Error::FailedPrecondition(_))), "{outcome:?}");
}

#[test]
fn a_deadline_ends_reads_commits_and_attempts() {
    let world = World::new(0, 1, 2);
    let requested = keys(&world);
    let late = |error: &Error| matches!(error, Error::DeadlineExceeded(_));

    // No server answers the second read, so that read fails at the transaction's deadline.
    let client = world.client(1);
    let inner = world.clone();
    let (key, other) = (requested[0].clone(), requested[1].clone());
    let before_us = world.now_us();
    let read = world.run(async move {
        let txn = client.begin_with(within(70 * MS)).expect("a clock");
        txn.get(&key).await.expect("an answer");
        inner.sever(1.0);
        assert!(txn.get(&other).await.is_err());
        txn.get(&key).await
    });
    assert!(read.as_ref().is_err_and(late), "{read:?}");
    assert!(world.now_us() - before_us < 71_000, "ended too late");

    // A commit after the deadline is not sent, and the locks are released.
    world.sever(0.0);
    world.pass(2_000 * MS);
    let client = world.client(2);
    let inner = world.clone();
    let some = requested.clone();
    world.arrivals();
    let commit = world.run(async move {
        let txn = client.begin_with(within(20 * MS)).expect("a clock");
        txn.get_many(&some, LockMode::Shared).await.expect("reads");
        txn.put(some[0].clone(), Bytes::new());
        inner.pass(30 * MS);
        txn.commit().await
    });
    assert!(commit.as_ref().is_err_and(late), "{commit:?}");
    world.pass(5 * MS);
    assert_eq!((holders(&world), versions(&world, 1)), (0, 0));
    let commits = |(_, _, body): &(_, _, Operation)| matches!(body, Operation::Commit(_));
    assert!(!world.arrivals().iter().any(commits), "a commit was sent");

    // If the deadline passes during a commit, the client stops waiting, and the coordinator decides
    // the outcome.
    let client = world.client(3);
    let inner = world.clone();
    let some = requested.clone();
    let commit = world.run(async move {
        let txn = client.begin_with(within(20 * MS)).expect("a clock");
        txn.put(some[0].clone(), Bytes::new());
        inner.sever(1.0);
        let commit = txn.commit().await;
        inner.sever(0.0);
        (commit, txn.outcome().await)
    });
    assert!(matches!(commit.0, Err(Error::OutcomeUnknown { .. })), "{:?}", commit.0);
    assert_eq!(commit.1, Ok(Outcome::Aborted), "the commit never arrived");

    // Another transaction never releases the lock. The retries must stop at the deadline.
    let holder = world.client(4);
    let client = world.client(5);
    let key = requested[2].clone();
    let tried = Arc::new(AtomicU32::new(0));
    let count = tried.clone();
    let run = world.run(async move {
        let older = holder.begin().expect("a clock");
        older.get_many(std::slice::from_ref(&key), LockMode::Exclusive).await.expect("locks");
        let work = |txn: ReadWrite| {
            count.fetch_add(1, Ordering::Relaxed);
            let key = key.clone();
            async move { txn.get(&key).await }
        };
        client.run_as(within(100 * MS).into(), work).await
    });
    assert!(run.as_ref().is_err_and(late), "{run:?}");
    assert!(tried.load(Ordering::Relaxed) > 2, "too few attempts");
}

#[test]
fn a_closure_that_never_ends_is_dropped_at_the_deadline() {
    let world = World::new(0, 1, 2);
    let client = world.client(1);
    let requested = keys(&world);
    let before_us = world.now_us();
    let run: Result<((), _), Error> = world.run(async move {
        let work = |txn: ReadWrite| {
            let requested = requested.clone();
            async move {
                txn.get_many(&requested, LockMode::Exclusive).await?;
                std::future::pending::<Result<(), Error>>().await
            }
        };
        client.run_as(within(100 * MS).into(), work).await
    });
    assert!(matches!(run, Err(Error::DeadlineExceeded(_))), "{run:?}");
    assert!(world.now_us() - before_us < 101_000, "{} µs", world.now_us() - before_us);
    world.pass(5 * MS);
    assert_eq!(holders(&world), 0);
}

#[test]
fn a_snapshot_has_a_deadline_too() {
    let world = World::new(0, 3, 1);
    world.sever(1.0);
    let client = world.client(1);
    let key = world.key(1, 0);
    let before_us = world.now_us();
    let read = world.run(async move {
        let snapshot = client.snapshot_with(TimestampBound::Strong, &within(30 * MS))?;
        snapshot.get(&key).await
    });
    assert!(matches!(read, Err(Error::DeadlineExceeded(_))), "{read:?}");
    assert!(world.now_us() - before_us < 31_000);
}

/// X6, X12: a group's refusal to prepare may be lost. The client resends its request, so that the
/// coordinator need not wait for the transaction time-out.
#[test]
fn a_refusal_that_was_lost_is_said_again() {
    let world = World::new(0, 1, 2);
    world.0.lock().groups.refusals_lost = 2;
    let client = world.client(1);
    let inner = world.clone();
    let some = keys(&world);
    let before_us = world.now_us();
    let commit = world.run(async move {
        let txn = prepare(&client, &some).await.expect("reads");
        inner.0.lock().groups.group(1).round += 1; // a new leader has no read locks (X3)
        txn.commit().await
    });
    assert!(matches!(commit, Err(Error::Aborted { .. })), "{commit:?}");
    assert_eq!(world.0.lock().groups.refusals_lost, 0);
    assert!(world.now_us() - before_us < 1_000_000, "{}", world.now_us() - before_us);
}

#[test]
fn who_is_slow_is_waited_for_longer_each_time() {
    // A reply takes 120 ms, which exceeds the first two attempts' time-outs of 50 and 100 ms.
    let world = World::new(0, 1, 1);
    world.slow_down(60 * MS);
    for (attempt_ms_max, is_answered) in [(0, false), (100, false), (1_000, true)] {
        let client = world.client_with_attempts(attempt_ms_max, attempt_ms_max);
        let key = world.key(1, 0);
        let before_us = world.now_us();
        let read = world.run(async move { client.begin().expect("a clock").get(&key).await });
        assert_eq!(read.is_ok(), is_answered, "{attempt_ms_max}: {read:?}");
        let took_us = world.now_us() - before_us;
        assert_eq!(took_us < 300_000, is_answered, "{took_us}");
    }
}

#[test]
fn attempts_can_be_counted() {
    let world = World::new(0, 1, 1);
    let client = world.client(1);
    let tried = Arc::new(AtomicU32::new(0));
    let count = tried.clone();
    let run: Result<((), _), Error> = world.run(async move {
        let options = TransactionOptions { retries_max: Some(3), ..Default::default() };
        let mut ages = Vec::new();
        let work = |txn: ReadWrite| {
            ages.push((txn.age(), txn.id()));
            count.fetch_add(1, Ordering::Relaxed);
            async { Err(Error::aborted("says the test")) }
        };
        let run = client.run_as(options.into(), work).await;
        assert!(ages.windows(2).all(|two| two[0].0 == two[1].0), "X2: the age is kept");
        assert!(ages.windows(2).all(|two| two[0].1 != two[1].1), "each attempt has its own id");
        run
    });
    assert!(matches!(run, Err(Error::Aborted { .. })), "{run:?}");
    assert_eq!(tried.load(Ordering::Relaxed), 4);
}

/// X4: keep-alives preserve a slow closure's locks, but a paused process loses its locks. In this
/// test, the groups release a client's locks after one second of silence.
#[test]
fn a_slow_closure_keeps_its_locks() {
    for slow in [true, false] {
        let world = World::new(0, 1, 2);
        let client = world.client(1);
        let requested = keys(&world);
        let inner = world.clone();
        let rival = world.client(2);
        let done = world.run(async move {
            let work = |txn: ReadWrite| {
                let requested = requested.clone();
                let inner = inner.clone();
                let rival = rival.begin().expect("a clock");
                async move {
                    txn.get_many(&requested, LockMode::Exclusive).await?;
                    if slow {
                        crate::client::ClientClock::sleep(&inner, 3_500 * MS).await;
                    } else {
                        inner.pass(3_500 * MS); // nothing is polled, as in a paused process
                    }
                    // Another client requests the locks.
                    let taken = rival.get(&requested[0]).await;
                    txn.put(requested[1].clone(), Bytes::new());
                    Ok::<_, Error>(taken.is_ok())
                }
            };
            let options = TransactionOptions { retries_max: Some(0), ..Default::default() };
            client.run_as(options.into(), work).await.map(|(taken, _)| taken)
        });
        if slow {
            assert_eq!(done, Ok(false), "the locks were lost");
        } else {
            assert!(matches!(done, Err(Error::Aborted { .. })), "{done:?}");
        }
    }
}

#[test]
fn keep_alives_end_with_the_transaction() {
    let world = World::new(0, 1, 2);
    let client = world.client(1);
    let requested = keys(&world);
    let inner = world.clone();
    let (lost, ended) = world.run(async move {
        let txn = prepare(&client, &requested).await.expect("reads");
        inner.pass(5_000 * MS);
        let other = prepare(&client, &requested).await; // takes over the silent client's locks
        let lost = txn.keep_alive_every(10 * MS).await;
        let other = other.expect("reads");
        other.rollback().await;
        (lost, other.keep_alive_every(10 * MS).await)
    });
    assert!(matches!(lost, Error::Aborted { .. }), "{lost:?}");
    assert!(matches!(ended, Error::FailedPrecondition(_)), "{ended:?}");
}

/// A locking read may return a write with a commit timestamp in the future. A rollback must not
/// return before that timestamp has passed, because its caller may then report the rows it read
/// (X8).
#[test]
fn a_rollback_waits_out_what_was_read() {
    for (ahead_us, has_time) in [(3_000, true), (0, false)] {
        let world = World::new(0, 1, 1);
        let client = world.client(1);
        let key = world.key(1, 0);
        let written = Timestamp::from_micros(world.now_us() + ahead_us);
        let value = Some(Bytes::from_static(b"v"));
        let rows = [(key.clone(), [(written, value)].into())].into();
        world.0.lock().groups.group(1).rows = rows;
        let inner = world.clone();
        let before_us = world.now_us();
        world.run(async move {
            let txn = client.begin().expect("a clock");
            txn.get(&key).await.expect("reads");
            let rolling = txn.clone();
            let mut rollback = Box::pin(async move { rolling.rollback().await });
            if has_time {
                assert!(futures::poll!(&mut rollback).is_pending());
                inner.pass(MS);
                assert_eq!(inner.0.lock().groups.holders(), 0, "locks are released first");
            }
            rollback.await;
        });
        let took_us = world.now_us() - before_us;
        if has_time {
            assert!(took_us > ahead_us + EPSILON_US, "ended after {took_us} µs");
            assert!(took_us < ahead_us + 3 * EPSILON_US, "ended much later");
        } else {
            assert!(took_us < 1_000, "waited for {took_us} µs");
        }
    }
}

/// A rollback is sent only once and has no answer, so it must go to the leader.
#[test]
fn rollbacks_follow_the_leader() {
    let world = World::new(0, 3, 1);
    world.0.lock().groups.group(1).leader = NodeId(3);
    let client = world.client(1);
    let key = world.key(1, 0);
    world.run(async move {
        let txn = client.begin().expect("a clock");
        txn.get(&key).await.expect("reads");
    });
    world.pass(5 * MS);
    assert_eq!(holders(&world), 0);
}
