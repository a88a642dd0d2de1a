//! Servers that are far apart, with the settings of production. `SEEDS` sets the number of seeds.
//!
//! There is a single test, because a planted fault applies to the whole process.

use bytes::Bytes;
use futures::FutureExt;
use parking_lot::Mutex;
use proto::plant::plant_fault;
use proto::{Error, GroupId, NodeId};
use sim::history::Violation;
use sim::options::Options;
use sim::stage::{Stage, in_turn, key_in};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use txn::client::{Client, ClientConfig};

const ROUND_TRIPS_MS: [u64; 4] = [2, 80, 200, 400];
const GROUPS: u32 = 3;

/// When each transaction ended, in milliseconds, and how.
type Endings = Arc<Mutex<Vec<(u64, Result<(), Error>)>>>;

/// All servers and clients are a round trip apart, and n1 leads g1.
fn stage(seed: u64, nodes: u32, groups: u32, round_trip_ms: u64) -> Result<Stage, Violation> {
    let latency_us = (round_trip_ms * 490, round_trip_ms * 500);
    let options = Options {
        nodes,
        founders: nodes,
        groups,
        lease_ms: 500,
        epsilon_us: 1_000,
        latency_us,
        client_latency_us: latency_us,
        ..Options::quiet()
    };
    let mut stage = Stage::open(seed, options, &[], &in_turn(groups, nodes))?;
    stage.world.measure_only();
    Ok(stage)
}

/// Starts a client that repeats one transaction without retries, on keys of its own.
fn repeat(stage: &mut Stage, name: &str, read: &[u32], written: &[u32]) -> Endings {
    let client: Client = stage.client_of(stage.world.nodes(), ClientConfig::default()).0;
    let key = |group: &u32| key_in(GroupId(*group), stage.groups(), name);
    let [read, written] = [read, written].map(|groups| Vec::from_iter(groups.iter().map(key)));
    let (endings, now_ns) = (Endings::default(), stage.world.absolute());
    let ended = endings.clone();
    let work = async move {
        loop {
            let attempt = async {
                let txn = client.begin()?;
                for key in &read {
                    txn.get(key).await?;
                }
                written.iter().for_each(|key| txn.put(key.clone(), Bytes::from_static(b"v")));
                txn.commit().await.map(drop)
            };
            let ending = attempt.await;
            ended.lock().push((now_ns.load(Relaxed) / 1_000_000, ending));
        }
    };
    stage.world.spawn(work.boxed());
    endings
}

/// The time to the next commit after the leader crashes or, with odd seeds, is cut off.
fn outage_ms(seed: u64, nodes: u32, round_trip_ms: u64) -> Result<u64, Violation> {
    let mut stage = stage(seed, nodes, 1, round_trip_ms)?;
    let endings = repeat(&mut stage, "k", &[], &[1]);
    stage.world.run_for(round_trip_ms * 8_000 + seed * 37 % 100 * (1_000 + 20 * round_trip_ms))?;
    let leader = stage.world.leader(GroupId(1)).expect("the leader has a lease");
    if seed.is_multiple_of(2) {
        stage.world.kill(leader);
    } else {
        stage.world.cut_off(leader);
    }
    let lost_ms = stage.world.absolute_ns() / 1_000_000;
    for _ in 0..600 {
        stage.world.run_for(100_000)?;
        // Answers of the old leader can be on their way for a round trip.
        let endings = endings.lock();
        let mut commits = endings.iter().filter(|(_, ending)| ending.is_ok());
        if let Some((at_ms, _)) = commits.find(|(at_ms, _)| *at_ms > lost_ms + round_trip_ms + 9) {
            return Ok(at_ms - lost_ms);
        }
    }
    Ok(u64::MAX)
}

/// Whether the median and the worst outage are within their bounds (P13).
fn outages_are_short(nodes: u32, round_trip_ms: u64) -> Result<bool, Violation> {
    let seeds = std::env::var("SEEDS").map_or(20, |text| text.parse().expect("a number"));
    let outages = (0..seeds).map(|seed| Ok((outage_ms(seed, nodes, round_trip_ms)?, seed)));
    let mut outages = outages.collect::<Result<Vec<_>, Violation>>()?;
    outages.sort_unstable();
    let ((median, _), (worst, seed)) = (outages[outages.len() / 2], outages[outages.len() - 1]);
    let election_ms = (2 * round_trip_ms + 100).max(500) + 4 * round_trip_ms;
    let bounds = [election_ms + 500, 2 * election_ms + 500];
    println!(
        "{nodes} replicas, {round_trip_ms} ms: median {median}, worst {worst} (seed {seed}); bounds {bounds:?}"
    );
    Ok(median <= bounds[0] && worst <= bounds[1])
}

fn nothing_aborts_and_no_commit_waits_for_another(round_trip_ms: u64) -> Result<(), Violation> {
    let mut stage = stage(round_trip_ms, 3, GROUPS, round_trip_ms)?;
    let wide = [
        repeat(&mut stage, "a", &[1, 2], &[1, 2]),
        repeat(&mut stage, "b", &[3], &[1, 2]),
        repeat(&mut stage, "c", &[1, 2], &[3]),
    ];
    let single = Vec::from_iter((0..20).map(|n| repeat(&mut stage, &format!("d{n}-"), &[], &[1])));
    stage.world.run_for(100_000 * (round_trip_ms + 2))?;
    for endings in wide.iter().chain(&single) {
        let endings = endings.lock();
        assert!(endings.len() > 10 && endings.iter().all(|(_, it)| it.is_ok()), "{endings:?}");
    }
    // Each takes two round trips: one to the leader, and one of consensus.
    for endings in single.iter().map(|endings| endings.lock()) {
        let took_ms = Vec::from_iter(endings.windows(2).map(|pair| pair[1].0 - pair[0].0));
        assert!(took_ms.iter().all(|ms| *ms <= 2 * round_trip_ms + 5), "{took_ms:?}");
    }
    Ok(())
}

/// Only the leader knows of a longer lease. It is cut off while its group is asleep or busy.
fn a_longer_lease_at_the_leader(is_busy: bool) -> Result<(), Violation> {
    let mut stage = stage(1, 3, 1, 20)?;
    if is_busy {
        repeat(&mut stage, "k", &[], &[1]);
    }
    stage.world.run_for(2_000_000)?;
    stage.world.set_lease(NodeId(1), 5_000);
    stage.world.run_for(1_000_000)?;
    stage.world.cut_off(NodeId(1));
    repeat(&mut stage, "l", &[1], &[1]);
    stage.world.run_for(3_000_000)
}

#[test]
fn distant_servers_commit_and_replace_their_leaders() -> Result<(), Violation> {
    let mut are_short = true;
    for round_trip_ms in ROUND_TRIPS_MS {
        are_short &= outages_are_short(3, round_trip_ms)? & outages_are_short(5, round_trip_ms)?;
        nothing_aborts_and_no_commit_waits_for_another(round_trip_ms)?;
    }
    assert!(are_short);
    plant_fault(Some(paxos::plants::SPLIT_VOTE));
    assert!(!outages_are_short(3, 200)?);
    for is_busy in [false, true] {
        plant_fault(None);
        a_longer_lease_at_the_leader(is_busy)?;
        plant_fault(Some(paxos::plants::LEASE_LONGER_THAN_VOTE));
        let found = a_longer_lease_at_the_leader(is_busy).map_err(|found| found.checker);
        assert_eq!(found, Err("lease_disjoint"));
    }
    Ok(())
}
