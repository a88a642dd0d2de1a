//! Tests the freshness of lock-free reads, and which replicas serve them (R3, R4).

use super::world::{DAWN_US, EPSILON_US, World};
use crate::client::{Client, ClientClock, SessionToken, Snapshot, TimestampBound};
use bytes::Bytes;
use futures::future::join_all;
use proto::keys::key_after;
use proto::operation::Operation;
use proto::request::ReadAt;
use proto::{Error, Key, KeyRange, NodeId};
use std::time::Duration;
use truetime::Timestamp;

const MS: Duration = Duration::from_millis(1);

fn behind(world: &World, group: u32, node: u32, behind: Duration) {
    let behind_us = behind.as_micros() as u64;
    world.0.lock().groups.group(group).replicas.insert(NodeId(node), behind_us);
}

fn far(world: &World, node: u32, distance: Duration) {
    let far_us = distance.as_micros() as u64;
    world.0.lock().network.far_us.insert(NodeId(node), far_us);
}

/// The snapshot and safe-time requests that have arrived: node, group and kind.
fn asked(world: &World) -> Vec<(u32, u32, &'static str)> {
    let kind = |body: &Operation| match body {
        Operation::Snapshot { at: ReadAt::Exactly(_), .. } => Some("at"),
        Operation::Snapshot { at: ReadAt::Newest { .. }, .. } => Some("newest"),
        Operation::SafeTime { .. } => Some("safe"),
        _ => None,
    };
    let arrivals = world.arrivals().into_iter();
    arrivals.filter_map(|(node, group, body)| Some((node.0, group.0, kind(&body)?))).collect()
}

fn read(world: &World, client: u64, bound: TimestampBound, keys: &[Key]) -> (Snapshot, u64) {
    let client = world.client(client);
    let keys = keys.to_vec();
    let before_us = world.now_us();
    let snapshot = world.run(async move {
        let snapshot = client.snapshot(bound).expect("a valid bound");
        snapshot.get_many(&keys).await.expect("reads");
        snapshot
    });
    (snapshot, world.now_us() - before_us)
}

fn put(world: &World, key: &Key, value: &'static str) -> Timestamp {
    let client = world.client(99);
    let key = key.clone();
    world.run(async move {
        let txn = client.begin().expect("a clock");
        txn.put(key, Bytes::from_static(value.as_bytes()));
        txn.commit().await.expect("commits").timestamp
    })
}

#[test]
fn exact_bounds_say_their_timestamp() {
    let world = World::new(0, 1, 1);
    let key = world.key(1, 0);
    let latest = Timestamp::from_micros(DAWN_US + EPSILON_US);
    let (strong, _) = read(&world, 1, TimestampBound::Strong, std::slice::from_ref(&key));
    assert_eq!(strong.fixed(), Some(latest), "R3: now().latest");
    let at = Timestamp::from_micros(DAWN_US - 5);
    let (exact, _) = read(&world, 1, TimestampBound::ReadTimestamp(at), std::slice::from_ref(&key));
    assert_eq!(exact.timestamp(), at);
    let client = world.client(1);
    let stale = client.snapshot(TimestampBound::ExactStaleness(7 * MS)).expect("a clock");
    let now_us = world.now_us();
    assert_eq!(stale.fixed(), Some(Timestamp::from_micros(now_us + EPSILON_US - 7_000)));

    let future = Timestamp::from_micros(now_us + EPSILON_US + 1_000_001);
    for bound in [TimestampBound::ReadTimestamp, TimestampBound::MinReadTimestamp] {
        let refused = client.snapshot(bound(future)).err();
        assert!(matches!(refused, Some(Error::TimestampInFuture { .. })), "{refused:?}");
    }
    // R5: the client accepts a very old timestamp. Only the servers can refuse it, because the
    // snapshot may be pinned.
    assert!(client.snapshot(TimestampBound::ExactStaleness(4_000_000 * MS)).is_ok());
}

#[test]
fn a_client_reads_at_the_timestamp_of_a_faster_clock() {
    for bound in [TimestampBound::ReadTimestamp, TimestampBound::MinReadTimestamp] {
        let world = World::new(0, 1, 1);
        let at = Timestamp::from_micros(world.now_us() + 3 * EPSILON_US);
        let (snapshot, _) = read(&world, 1, bound(at), &[world.key(1, 0)]);
        assert!(snapshot.timestamp() >= at);
    }
}

#[test]
fn one_group_fixes_an_open_bound_in_one_message() {
    let world = World::new(0, 1, 2);
    behind(&world, 1, 1, 40 * MS);
    let key = world.key(1, 0);
    let bound = TimestampBound::MaxStaleness(1_000 * MS);
    let (snapshot, took_us) = read(&world, 1, bound, std::slice::from_ref(&key));
    assert_eq!(asked(&world), [(1, 1, "newest")]);
    assert!(took_us < 1_000, "it waited: {took_us} µs");
    let age_us = world.now_us() - snapshot.timestamp().micros();
    assert!((40_000..41_000).contains(&age_us), "not the newest data there: {age_us} µs");
    // Every later read uses the timestamp that the first read has fixed, in other groups too.
    let other = world.key(2, 0);
    let at = snapshot.timestamp();
    world.run(async move {
        snapshot.get(&other).await.expect("reads");
        assert_eq!(snapshot.timestamp(), at);
    });
    assert_eq!(asked(&world), [(1, 2, "at")]);
}

#[test]
fn several_groups_fix_it_by_the_one_most_behind() {
    let world = World::new(0, 1, 3);
    for (group, lag) in [(1, 10), (2, 40), (3, 0)] {
        behind(&world, group, 1, lag * MS);
    }
    let keys: Vec<Key> = (1..=3).map(|group| world.key(group, 0)).collect();
    let (snapshot, took_us) = read(&world, 1, TimestampBound::MaxStaleness(1_000 * MS), &keys);
    let kinds: Vec<_> = asked(&world).into_iter().map(|(_, _, kind)| kind).collect();
    assert_eq!(kinds, ["safe", "safe", "safe", "at", "at", "at"]);
    assert!(took_us < 1_000, "more than two round trips: {took_us} µs");
    let age_us = world.now_us() - snapshot.timestamp().micros();
    assert!((40_000..41_000).contains(&age_us), "{age_us} µs");
    // The timestamp is not older than the bound, even if the read has to wait.
    let (snapshot, took_us) = read(&world, 2, TimestampBound::MaxStaleness(15 * MS), &keys);
    let bound = Timestamp::from_micros(world.now_us() - took_us + EPSILON_US).minus(15 * MS);
    assert_eq!(snapshot.timestamp(), bound);
    assert!((24_000..27_000).contains(&took_us), "{took_us} µs");
}

#[test]
fn an_open_bound_is_fixed_once() {
    let world = World::new(0, 1, 2);
    let keys = [world.key(1, 0), world.key(2, 0)];
    behind(&world, 1, 1, 20 * MS);
    let client = world.client(1);
    let snapshot = world.run(async move {
        let snapshot = client.snapshot(TimestampBound::MaxStaleness(500 * MS)).expect("a clock");
        assert_eq!(snapshot.fixed(), None);
        // Drop the first read before it has fixed the snapshot's timestamp. One of the next two
        // reads must then fix the timestamp.
        let mut first = Box::pin(snapshot.get(&keys[0]));
        assert!(futures::poll!(&mut first).is_pending());
        drop(first);
        let reads = join_all(keys.iter().map(|key| snapshot.get(key))).await;
        assert!(reads.iter().all(Result::is_ok), "{reads:?}");
        snapshot
    });
    let at = snapshot.fixed().expect("a fixed timestamp");
    let exactly: Vec<Timestamp> = world
        .arrivals()
        .into_iter()
        .filter_map(|(_, _, body)| match body {
            Operation::Snapshot { at: ReadAt::Exactly(at), .. } => Some(at),
            _ => None,
        })
        .collect();
    assert_eq!(exactly, [at], "one read fixes it, the other uses it");
}

#[test]
fn settling_asks_every_group() {
    let world = World::new(0, 1, 3);
    behind(&world, 2, 1, 30 * MS);
    let client = world.client(1);
    let at = world.clone();
    let now_us = world.now_us();
    let settled = at.run(async move {
        let snapshot = client.snapshot(TimestampBound::MaxStaleness(500 * MS)).expect("a clock");
        let settled = snapshot.settle().await.expect("all groups answer");
        assert_eq!((snapshot.fixed(), snapshot.settle().await), (Some(settled), Ok(settled)));
        settled
    });
    assert!((now_us - 30_000..now_us - 29_000).contains(&settled.micros()), "{settled}");
    assert_eq!(asked(&world).len(), 3);
}

/// R4: no replica answers with data older than what the session saw.
#[test]
fn a_session_finds_what_it_has_seen() {
    let world = World::new(0, 3, 1);
    (2..=3).for_each(|node| behind(&world, 1, node, 25 * MS));
    let key = world.key(1, 0);
    let mut session = SessionToken::default();
    session.observe(put(&world, &key, "mine"));
    for near in [2, 3] {
        world.prefer(near);
        // Pass the token to another process as text.
        let token: SessionToken = session.to_string().parse().expect("a token");
        let bound = TimestampBound::Session(token);
        let client = world.client(u64::from(near));
        let key = key.clone();
        let (value, at) = world.run(async move {
            let snapshot = client.snapshot(bound).expect("a clock");
            (snapshot.get(&key).await, snapshot.timestamp())
        });
        assert_eq!(value, Ok(Some(Bytes::from_static(b"mine"))), "at n{near}");
        assert!(at >= session.timestamp());
        session.observe(at);
    }
    world.pass(100 * MS);
    world.prefer(2);
    let (later, took_us) =
        read(&world, 9, TimestampBound::Session(session), std::slice::from_ref(&key));
    assert!(later.timestamp() > session.timestamp(), "as recent as possible");
    assert!(took_us < 1_000, "without waiting: {took_us} µs");

    // The clock of another client may be ahead by up to a second, but not by more.
    let ahead = |us: u64| SessionToken::at(Timestamp::from_micros(world.now_us() + us));
    let client = world.client(10);
    assert!(client.snapshot(TimestampBound::Session(ahead(500_000))).is_ok());
    assert!(client.snapshot(TimestampBound::Session(ahead(2_000_000))).is_err());
}

#[test]
fn tokens_are_read_back_and_merged() {
    let token = SessionToken::at(Timestamp::from_micros(1_412_262_083_045_123));
    assert_eq!(token.to_string(), "s1-50471e3ca2703");
    for text in ["", "s1-", "s1-+5", "s2-5", "50471e3ca2703", "s1-11111111111111111"] {
        let parsed: Result<SessionToken, _> = text.parse();
        assert!(matches!(parsed, Err(Error::InvalidArgument(_))), "{text}: {parsed:?}");
    }
    let older = SessionToken::at(Timestamp::from_micros(5));
    assert_eq!((older.merge(token), token.merge(older)), (token, token));
}

#[test]
fn reads_go_to_the_nearest_replica() {
    let world = World::new(0, 3, 1);
    [(1, 30), (2, 5), (3, 15)].into_iter().for_each(|(node, ms)| far(&world, node, ms * MS));
    let client = world.client(1);
    let key = world.key(1, 0);
    let inner = world.clone();
    let nodes = world.run(async move {
        let mut nodes = Vec::new();
        for _ in 0..60 {
            inner.arrivals();
            let stale = TimestampBound::ExactStaleness(100 * MS);
            client.snapshot(stale).expect("a clock").get(&key).await.expect("reads");
            inner.sleep(50 * MS).await;
            nodes.push(inner.arrivals().into_iter().map(|(node, ..)| node.0).collect::<Vec<_>>());
        }
        nodes
    });
    assert!(nodes[10..].iter().all(|asked| *asked == [2]), "{nodes:?}");
    assert!(nodes[..10].iter().flatten().any(|node| *node == 3), "every node is tried once");

    // A new client has measured nothing yet. It asks its local node first.
    world.prefer(3);
    let (_, _) = read(&world, 1, TimestampBound::Strong, &[world.key(1, 0)]);
    assert_eq!(asked(&world).first(), Some(&(3, 1, "at")));
}

#[test]
fn stale_reads_beside_a_replica_never_return_to_the_far_ones() {
    let world = World::new(0, 3, 1);
    [(1, 75), (2, 110), (3, 0)].into_iter().for_each(|(node, ms)| far(&world, node, ms * MS));
    let (client, key, inner) = (world.client(1), world.key(1, 0), world.clone());
    let took_us = world.run(async move {
        let mut took_us = Vec::new();
        for _ in 0..20 {
            let before_us = inner.now_us();
            let stale = TimestampBound::ExactStaleness(100 * MS);
            client.snapshot(stale).expect("a clock").get(&key).await.expect("reads");
            took_us.push(inner.now_us() - before_us);
            inner.sleep(2_000 * MS).await;
        }
        took_us
    });
    assert!(took_us[1..].iter().all(|us| *us < 10_000), "{took_us:?}");
}

/// If a replica becomes slow, another one is asked too, and the first answer is used.
#[test]
fn a_slow_replica_is_hedged_against() {
    let world = World::new(0, 3, 1);
    far(&world, 3, 20 * MS);
    far(&world, 1, 20 * MS);
    let client = world.client(1);
    let key = world.key(1, 0);
    let inner = world.clone();
    let slowest_us = world.run(async move {
        let read = async |slow: bool| {
            far(&inner, 2, if slow { 10_000 * MS } else { Duration::ZERO });
            let before_us = inner.now_us();
            let stale = TimestampBound::ExactStaleness(100 * MS);
            client.snapshot(stale).expect("a clock").get(&key).await.expect("reads");
            inner.now_us() - before_us
        };
        for _ in 0..20 {
            read(false).await;
        }
        inner.arrivals();
        let slow_us = read(true).await;
        let asked: Vec<u32> = inner.arrivals().iter().map(|(node, ..)| node.0).collect();
        assert!(asked.len() <= 3 && !asked.is_empty(), "hedges are bounded: {asked:?}");
        slow_us
    });
    assert!(slowest_us < 45_000, "no hedged request: {slowest_us} µs");
}

/// Hedged requests remain a small fraction of all requests, so they do not double the load on slow
/// servers.
#[test]
fn hedges_are_rationed() {
    let world = World::new(0, 3, 1);
    let client = world.client(1);
    let key = world.key(1, 0);
    let inner = world.clone();
    let messages = world.run(async move {
        for turn in 0..400u64 {
            // Alternate between short and long round trips, so that the client cannot predict them.
            let far_us = if turn % 2 == 0 { Duration::ZERO } else { 12 * MS };
            (1..=3).for_each(|node| far(&inner, node, far_us));
            let stale = TimestampBound::ExactStaleness(100 * MS);
            client.snapshot(stale).expect("a clock").get(&key).await.expect("reads");
        }
        inner.pass(100 * MS);
        inner.arrivals().len()
    });
    assert!((400..470).contains(&messages), "{messages} messages for 400 reads");
}

#[test]
fn whoever_does_not_serve_is_passed_over() {
    let world = World::new(0, 3, 1);
    let group = |leader: u32, serving: &[u32]| {
        let mut state = world.0.lock();
        let group = state.groups.group(1);
        group.leader = NodeId(leader);
        group.replicas = serving.iter().map(|node| (NodeId(*node), 0)).collect();
    };
    group(3, &[3]); // the other nodes serve no reads, like witnesses
    let client = world.client(1);
    let key = world.key(1, 0);
    let inner = world.clone();
    let asked = world.run(async move {
        let mut asked = Vec::new();
        for _ in 0..3 {
            let snapshot = client.snapshot(TimestampBound::Strong).expect("a clock");
            snapshot.get(&key).await.expect("reads");
            asked.push(inner.arrivals().into_iter().map(|(node, ..)| node.0).collect::<Vec<_>>());
        }
        asked
    });
    assert_eq!(asked, [vec![1, 2, 3], vec![3], vec![3]], "a refusal is remembered");

    // Only the leader n2 replies, and the client does not know yet that n2 is the leader.
    group(2, &[2]);
    let (snapshot, _) = read(&world, 7, TimestampBound::Strong, &[world.key(1, 0)]);
    assert_eq!(snapshot.pieces_of(&proto::KeyRange::all()).len(), 1);
}

/// If a replica lags too far to answer in time, another one is asked, and the read succeeds.
#[test]
fn one_that_is_too_far_behind_is_passed_over() {
    let world = World::new(0, 2, 1);
    world.prefer(2);
    behind(&world, 1, 2, 10_000 * MS);
    let key = world.key(1, 0);
    put(&world, &key, "new");
    let (_, took_us) = read(&world, 1, TimestampBound::Strong, std::slice::from_ref(&key));
    assert!(took_us < 45_000, "{took_us} µs");
}

/// Reads two groups alternately, with pauses. For each read, returns the nodes and groups that it
/// contacted and its duration in microseconds.
fn strong_reads(world: &World, client: &Client, count: usize) -> Vec<(Vec<(u32, u32)>, u64)> {
    let keys = [world.key(1, 0), world.key(2, 0)];
    let client = client.clone();
    let inner = world.clone();
    world.run(async move {
        let mut reads = Vec::new();
        for key in keys.iter().cycle().take(count) {
            inner.arrivals();
            let before_us = inner.now_us();
            let snapshot = client.snapshot(TimestampBound::Strong).expect("a clock");
            snapshot.get(key).await.expect("reads");
            let took_us = inner.now_us() - before_us;
            let asked = inner.arrivals().into_iter().map(|(node, group, _)| (node.0, group.0));
            reads.push((asked.collect(), took_us));
            inner.sleep(5 * MS).await;
        }
        reads
    })
}

fn lead(world: &World, group: u32, node: u32) {
    let mut state = world.0.lock();
    let group = state.groups.group(group);
    (group.leader, group.round) = (NodeId(node), group.round + 1);
}

/// R2: a strong read goes to the leader, because a follower would first have to ask the leader
/// about the timestamp.
#[test]
fn strong_reads_go_to_the_leader_in_one_call() {
    let world = World::new(0, 3, 2);
    lead(&world, 1, 2);
    lead(&world, 2, 3);
    [(2, 2), (3, 3)].into_iter().for_each(|(node, ms)| far(&world, node, ms * MS));
    let client = world.client(1);
    let reads = strong_reads(&world, &client, 20);
    let asked: Vec<_> = reads.into_iter().skip(2).map(|(asked, _)| asked).collect();
    let leaders = [vec![(2, 1)], vec![(3, 2)]].into_iter().cycle().take(18);
    assert_eq!(asked, leaders.collect::<Vec<_>>(), "the leaders, although n1 is nearer");

    // Once the timestamp is old enough for followers, a strong read goes to the nearest replica, as
    // a stale read does.
    let inner = world.clone();
    let keys = [world.key(1, 0), world.key(2, 0)];
    let nodes = world.run(async move {
        let strong = client.snapshot(TimestampBound::Strong).expect("a clock");
        inner.sleep(200 * MS).await;
        let stale = client.snapshot(TimestampBound::MaxStaleness(1_000 * MS)).expect("a clock");
        inner.arrivals();
        strong.get(&keys[0]).await.expect("reads");
        stale.get(&keys[1]).await.expect("reads");
        inner.arrivals().into_iter().map(|(node, ..)| node.0).collect::<Vec<_>>()
    });
    assert_eq!(nodes, [1, 1]);
}

/// X12: if the known leader was replaced, it still answers as a follower, and names the next
/// leader.
#[test]
fn a_deposed_leader_answers_and_names_the_next_one() {
    let world = World::new(0, 3, 2);
    let client = world.client(1);
    strong_reads(&world, &client, 4);
    lead(&world, 1, 3);
    let reads = strong_reads(&world, &client, 4);
    let asked: Vec<_> = reads.into_iter().map(|(asked, _)| asked).collect();
    assert_eq!(asked, [[(1, 1)], [(1, 2)], [(3, 1)], [(1, 2)]]);
}

#[test]
fn a_follower_is_asked_when_the_leader_is_gone() {
    let world = World::new(0, 3, 2);
    lead(&world, 1, 3);
    lead(&world, 2, 3);
    let client = world.client(1);
    strong_reads(&world, &client, 20);
    far(&world, 3, 1_000_000 * MS);
    lead(&world, 1, 2);
    lead(&world, 2, 2);
    let reads = strong_reads(&world, &client, 10);
    let slow = reads.iter().filter(|(_, took_us)| *took_us > 1_000).count();
    assert!(slow <= 2, "more than one hedge per group: {reads:?}");
    assert!(reads.iter().all(|(_, took_us)| *took_us < 5_000), "an attempt timed out: {reads:?}");
    assert!(reads[2..].iter().all(|(asked, _)| asked[0].0 == 2), "not the new leader: {reads:?}");
}

/// If the client cannot reach a working leader, followers answer its strong reads, and the client
/// rarely tries the leader.
#[test]
fn a_leader_that_cannot_be_reached_is_hardly_ever_asked() {
    let world = World::new(0, 3, 2);
    lead(&world, 1, 3);
    lead(&world, 2, 3);
    let client = world.client(1);
    strong_reads(&world, &client, 20);
    far(&world, 3, 1_000_000 * MS);
    let reads = strong_reads(&world, &client, 1_000);
    let slow: Vec<u64> =
        reads.into_iter().map(|(_, took_us)| took_us).filter(|t| *t > 1_000).collect();
    assert!(slow.len() <= 5, "{} of 1,000 reads were slow: {slow:?}", slow.len());
    assert!(slow.iter().all(|took_us| *took_us < 45_000), "an attempt timed out: {slow:?}");
}

/// Otherwise a later transaction could get a lower timestamp from a clock that is behind (X8).
#[test]
fn a_commit_without_writes_returns_after_its_timestamp() {
    let world = World::new(0, 1, 1);
    world.0.lock().network.delay_us = 1..2;
    let client = world.client(1);
    world.run(async move {
        for reads in [false, true] {
            let txn = client.begin().expect("a clock");
            if reads {
                txn.get(&Key::from_static(b"key")).await.expect("reads");
            }
            let timestamp = txn.commit().await.expect("commits").timestamp;
            assert!(client.now().expect("a clock").after(timestamp), "reads: {reads}");
        }
    });
}

#[test]
fn the_local_followers_of_expected_groups_are_asked_together() {
    let world = World::new(0, 3, 2);
    world.prefer(3);
    let (client, inner) = (world.client(1), world.clone());
    let keys = [world.key(1, 0), world.key(2, 0)];
    let arrivals = world.run(async move {
        let strong = || client.snapshot(TimestampBound::Strong).expect("a clock");
        strong().get_many(&keys).await.expect("learns the leaders");
        let snapshot = strong();
        snapshot
            .expect(keys.iter().map(|key| KeyRange { start: key.clone(), end: key_after(key) }));
        let mut arrivals = Vec::new();
        for key in &keys {
            inner.arrivals();
            snapshot.get(key).await.expect("reads");
            arrivals.push(asked(&inner));
        }
        arrivals
    });
    assert_eq!(arrivals[0].len(), 2);
    assert!(arrivals.iter().flatten().all(|(node, ..)| *node == 3), "{arrivals:?}");
    assert_eq!(arrivals[1], [(3, 2, "at")]);
}
