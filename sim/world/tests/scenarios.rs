//! Tests that the first few seeds of every scenario run without a violation. These runs include
//! every kind of fault that the scenario allows, and leaders are disturbed at every point in a
//! commit.

use meridian_world::crash_points::Point;
use meridian_world::operator::Done;
use meridian_world::run::{self, Summary};
use meridian_world::scenario::Scenario;
use meridian_world::tally::Fault;
use meridian_world::terms;

const SEEDS: u64 = 50;
/// How many seeds to run for scenarios that disturb leaders at specific points in a commit. They
/// need many seeds because some points are rare.
const CRASH_SEEDS: u64 = 100;
/// How many seeds to run for scenarios with tables, whose runs take longer.
const TABLE_SEEDS: u64 = 15;
/// How many seeds to run for each scenario with terms.
const TERM_SEEDS: u64 = 15;

/// The faults that never occur in a scenario.
fn never(scenario: Scenario) -> &'static [Fault] {
    use Fault::{Ambush, ClientDied, Gone, Rot, Wipe};
    match scenario {
        Scenario::Bank => &[Ambush, Rot, Wipe, Gone, ClientDied],
        Scenario::Membership => &[Gone, ClientDied],
        Scenario::CoordinatorCrash | Scenario::ParticipantCrash => {
            &[Ambush, Wipe, Gone, ClientDied]
        }
        Scenario::ClientCrash
        | Scenario::Schema
        | Scenario::Databases
        | Scenario::References
        | Scenario::Events => &[Wipe, Gone],
        Scenario::Placement => &[Rot, Wipe, ClientDied],
        _ => &[Wipe, Gone, ClientDied],
    }
}

fn holds(scenario: Scenario) -> Summary {
    let threads = std::thread::available_parallelism().map_or(2, |cores| cores.get());
    let seeds = match scenario {
        Scenario::Schema | Scenario::Databases | Scenario::References | Scenario::Events => {
            TABLE_SEEDS
        }
        Scenario::CoordinatorCrash | Scenario::ParticipantCrash => CRASH_SEEDS,
        _ => SEEDS,
    };
    let summary = run::many(scenario, 0..seeds, threads, 1, &|_, _| true);
    if let Some((seed, violation)) = summary.violations.first_key_value() {
        panic!("meridian sim {scenario} --seed {seed} --trace\n{violation}");
    }
    assert!(summary.committed > seeds && summary.snapshots > seeds, "{scenario}: idle");
    for (fault, name) in Fault::ALL {
        let injected = summary.faults().of(fault) > 0;
        assert_eq!(injected, !never(scenario).contains(&fault), "{scenario}: {name}");
    }
    summary
}

#[test]
fn every_scenario_holds_all_promises() {
    for scenario in Scenario::ALL {
        let summary = holds(scenario);
        let points = match scenario {
            Scenario::CoordinatorCrash => &Point::COORDINATOR[..],
            Scenario::ParticipantCrash => &Point::PARTICIPANT[..],
            _ => &[],
        };
        for point in points {
            assert!(summary.tally.points.of(*point) > 0, "{scenario}: no disturbance {point}");
        }
        let moves = matches!(
            scenario,
            Scenario::Movedir
                | Scenario::SplitMerge
                | Scenario::Gc
                | Scenario::Placement
                | Scenario::Schema
                | Scenario::Databases
                | Scenario::References
                | Scenario::Events
        );
        assert_eq!(summary.operator.moves > 0, moves, "{scenario}: moves");
        if scenario == Scenario::Upgrade {
            let Done { programs, too_new, .. } = summary.operator;
            assert!(
                programs > 3 * SEEDS && too_new > SEEDS,
                "{programs} programs, {too_new} refusals"
            );
        }
        if scenario == Scenario::FollowerReads {
            assert!(summary.tally.follower_reads > 0, "only leaders were asked");
        }
    }
}

#[test]
fn reads_with_terms_hold_all_promises() {
    for scenario in terms::Scenario::ALL {
        let mut summary = Summary::default();
        for seed in 0..TERM_SEEDS {
            match terms::run(*scenario, seed, false) {
                Ok(report) => summary.add(&report),
                Err(violation) => panic!("terms::run({scenario:?}, {seed}, true)\n{violation}"),
            }
        }
        let Summary { committed, snapshots, operator, .. } = summary;
        assert!(committed > 5 * TERM_SEEDS && snapshots > 5 * TERM_SEEDS, "{scenario:?}: idle");
        assert_eq!(operator.moves > 0, *scenario != terms::Scenario::Hashed, "{scenario:?}: moves");
    }
}
