//! Tests sick servers and cluster time in the simulator, and that each planted fault is detected.
//!
//! The tests take turns, because a planted fault applies to the whole process.

#[path = "../../tests/tests/support/seeds.rs"]
mod seeds;

use proto::plant::{Fault, Suite, plant_fault};
use sim::Trace;
use sim::history::Violation;
use sim::keepers::{self, with_cluster_time};
use sim::run;
use sim::scenario::Scenario;
use sim::sickness::{self, Ailment, episodes};

static TURN: parking_lot::Mutex<()> = parking_lot::Mutex::new(());

/// The run that must expose a fault.
fn expose(fault: Fault, seed: u64) -> Result<(), Violation> {
    let run = |ailment| sickness::run(ailment, seed, Trace::Off).map(drop);
    match fault {
        spanserver::plants::ROLLBACK_IGNORED => run(Ailment::OldDisk),
        spanserver::plants::DAMAGE_IGNORED | spanserver::plants::ROUND_TRIP_IGNORED => {
            run(Ailment::Damage)
        }
        spanserver::plants::CLOCKS_UNCOMPARED => run(Ailment::WrongClock),
        spanserver::plants::SALVAGE_SKIPS_TAIL => run(Ailment::Salvage),
        spanserver::plants::CLOSED_PORT_IGNORED => episodes::closed_port(seed),
        spanserver::plants::RESERVE_IGNORED => episodes::full_disks(seed),
        spanserver::plants::RECEIVER_UNNAMED => episodes::swapped_addresses(seed),
        txn::plants::ABANDONED_COMMIT_WAITS => episodes::caller_leaves(seed),
        paxos::plants::WITNESS_TRUNCATES => episodes::witness_behind_a_lag(seed),
        paxos::plants::ENTRIES_IGNORE_ROOM | paxos::plants::SNAPSHOT_IGNORES_ROOM => {
            episodes::one_small_disk(seed).inspect_err(|found| assert_eq!(found.checker, "disks"))
        }
        other => panic!("nothing exposes {}", other.name()),
    }
}

/// `SICK_SEEDS` sets the number of seeds for each ailment.
#[test]
fn sick_servers_do_no_harm_unless_a_fault_is_planted() {
    let _turn = TURN.lock();
    let seeds = std::env::var("SICK_SEEDS").map_or(12, |count| count.parse().unwrap());
    for ailment in Ailment::ALL {
        let cases = (0..seeds).map(|seed| match sickness::run(ailment, seed, Trace::Off) {
            Ok((_, cases)) => cases,
            Err(violation) => panic!("{ailment:?}, seed {seed}: {violation}"),
        });
        assert!(cases.sum::<u64>() >= seeds / 3, "{ailment:?} is too rare");
    }
    for seed in 0..3 {
        assert_eq!(episodes::closed_port(seed), Ok(()), "seed {seed}");
        assert_eq!(episodes::full_disks(seed), Ok(()), "seed {seed}");
        assert_eq!(episodes::witness_behind_a_lag(seed), Ok(()), "seed {seed}");
        assert_eq!(episodes::one_small_disk(seed), Ok(()), "seed {seed}");
        assert_eq!(episodes::caller_leaves(seed), Ok(()), "seed {seed}");
        assert_eq!(episodes::swapped_addresses(seed), Ok(()), "seed {seed}");
    }
    for fault in sim::plants::of(Suite::Sickness) {
        plant_fault(Some(fault));
        let seed = seeds::search(fault.name(), 100, |seed| expose(fault, seed).is_err());
        plant_fault(None);
        assert_eq!(expose(fault, seed), Ok(()), "seed {seed} without {}", fault.name());
    }
}

#[test]
fn cluster_time_keeps_its_order_unless_a_fault_is_planted() {
    let _turn = TURN.lock();
    run_with_cluster_time(10, 1);
    for fault in sim::plants::of(Suite::Keepers) {
        plant_fault(Some(fault));
        seeds::search(fault.name(), 100, |seed| {
            keepers::one(seed, Trace::Off).is_err_and(|found| found.checker == "cluster_time")
        });
    }
    // The older checkers judge by the highest `earliest`.
    for (fault, scenario, checker) in [
        (txn::plants::COMMIT_WAIT_OFF, Scenario::Bank, "visibility"),
        (txn::plants::LEASE_AT_START_ONLY, Scenario::Paxos, "lease_disjoint"),
    ] {
        plant_fault(Some(fault));
        seeds::search(&format!("{} with cluster time", fault.name()), 500, |seed| {
            with_cluster_time(|| run::one(scenario, seed, Trace::Off))
                .is_err_and(|found| found.checker == checker)
        });
    }
    plant_fault(None);
}

#[test]
fn cluster_time_with_many_seeds() {
    let _turn = TURN.lock();
    run_with_cluster_time(150, 8);
}

fn run_with_cluster_time(seeds_alone: u64, seeds: u64) {
    for seed in 0..seeds_alone {
        assert_eq!(keepers::one(seed, Trace::Off).map(drop), Ok(()), "seed {seed}");
    }
    let scenarios = Scenario::ALL.into_iter().filter(|scenario| !scenario.has_terms());
    for (scenario, seed) in
        scenarios.flat_map(|scenario| (0..seeds).map(move |seed| (scenario, seed)))
    {
        assert_eq!(
            with_cluster_time(|| run::one(scenario, seed, Trace::Off)).map(drop),
            Ok(()),
            "{scenario}, seed {seed}"
        );
    }
}
