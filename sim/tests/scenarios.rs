//! Tests that every scenario runs without a violation. The runs of a scenario include every kind of
//! fault that it allows, and leaders are disturbed at every point in a commit.
//!
//! `chosen_seeds` stops as soon as its runs have reached all that. `many_seeds` is a slow test.

use sim::Trace;
use sim::crash_points::Point;
use sim::operator::Done;
use sim::run::{self, Summary};
use sim::scenario::Scenario;
use sim::tally::Fault;

const SEEDS: u64 = 50;
/// How many seeds to run for scenarios that disturb leaders at specific points in a commit. They
/// need many seeds because some points are rare.
const CRASH_SEEDS: u64 = 100;
/// How many seeds to run for scenarios with tables, whose runs take longer.
const TABLE_SEEDS: u64 = 15;
/// How many seeds to run for each scenario with terms.
const TERM_SEEDS: u64 = 15;

/// The faults that only the scenario `everything` must reach.
const ON_DEMAND: [Fault; 7] = [
    Fault::FullDisks,
    Fault::BusyDisk,
    Fault::BetweenPortions,
    Fault::Lease,
    Fault::Transfer,
    Fault::Members,
    Fault::Outage,
];

/// The faults that never occur in a scenario.
fn never(scenario: Scenario) -> &'static [Fault] {
    use Fault::{Ambush, ClientDied, Gone, LostDisk, Rot};
    match scenario {
        Scenario::Bank => &[Ambush, Rot, LostDisk, Gone, ClientDied],
        Scenario::Membership => &[Gone, ClientDied],
        Scenario::CoordinatorCrash | Scenario::ParticipantCrash => {
            &[Ambush, LostDisk, Gone, ClientDied]
        }
        Scenario::ClientCrash
        | Scenario::Schema
        | Scenario::Databases
        | Scenario::References
        | Scenario::Events => &[LostDisk, Gone],
        Scenario::Placement => &[Rot, LostDisk, ClientDied],
        _ => &[LostDisk, Gone, ClientDied],
    }
}

/// The number of seeds, from 0, that must reach everything.
fn seeds_of(scenario: Scenario) -> u64 {
    match scenario {
        Scenario::Schema | Scenario::Databases | Scenario::References | Scenario::Events => {
            TABLE_SEEDS
        }
        Scenario::CoordinatorCrash | Scenario::ParticipantCrash => CRASH_SEEDS,
        _ => SEEDS,
    }
}

/// What the runs of a scenario should have reached, and have not.
fn missing(scenario: Scenario, summary: &Summary, runs: u64) -> Vec<String> {
    let mut wanted =
        vec![("work".to_owned(), summary.committed > runs && summary.snapshots > runs)];
    let is_expected =
        |fault: &Fault| !never(scenario).contains(fault) && !ON_DEMAND.contains(fault);
    let faults = Fault::ALL.into_iter().filter(|(fault, _)| is_expected(fault));
    wanted.extend(faults.map(|(fault, name)| (name.to_owned(), summary.faults().of(fault) > 0)));
    let points = match scenario {
        Scenario::CoordinatorCrash => &Point::COORDINATOR[..],
        Scenario::ParticipantCrash => &Point::PARTICIPANT[..],
        _ => &[],
    };
    wanted.extend(
        points.iter().map(|point| (point.to_string(), summary.tally.points.of(*point) > 0)),
    );
    let Done { programs, too_new, moves, .. } = summary.operator;
    if has_moves(scenario) {
        wanted.push(("moves".into(), moves > 0));
    }
    if scenario == Scenario::Upgrade {
        wanted.push(("upgrades and refusals".into(), programs > 3 * runs && too_new > runs));
    }
    if scenario == Scenario::FollowerReads {
        wanted.push(("reads at followers".into(), summary.tally.follower_reads > 0));
    }
    wanted.into_iter().filter(|(_, is_reached)| !is_reached).map(|(name, _)| name).collect()
}

fn has_moves(scenario: Scenario) -> bool {
    use Scenario::{Databases, Events, Gc, Movedir, Placement, References, Schema, SplitMerge};
    matches!(
        scenario,
        Movedir | SplitMerge | Gc | Placement | Schema | Databases | References | Events
    )
}

/// Runs the `chosen` seeds, and then others until nothing is missing. A change of the protocol can
/// make others necessary; the test prints those that have reached something new.
fn holds(scenario: Scenario, chosen: &[u64]) {
    let others = (0..seeds_of(scenario)).filter(|seed| !chosen.contains(seed));
    let (mut summary, mut runs, mut useful) = (Summary::default(), 0, Vec::new());
    let mut lacks = missing(scenario, &summary, runs);
    for seed in chosen.iter().copied().chain(others) {
        if runs >= chosen.len() as u64 && lacks.is_empty() {
            break;
        }
        match run::one(scenario, seed, Trace::Off) {
            Ok(report) => summary.add(&report),
            Err(violation) => panic!("meridian sim {scenario} --seed {seed} --trace\n{violation}"),
        }
        runs += 1;
        let before = std::mem::replace(&mut lacks, missing(scenario, &summary, runs));
        useful.extend((lacks.len() < before.len()).then_some(seed));
    }
    println!("{scenario}: {runs} seeds; {useful:?} have reached something new");
    assert!(lacks.is_empty(), "{scenario} has not reached {lacks:?}");
    for (fault, name) in Fault::ALL.into_iter().filter(|(fault, _)| never(scenario).contains(fault))
    {
        assert_eq!(summary.faults().of(fault), 0, "{scenario}: {name}");
    }
    assert_eq!(summary.operator.moves > 0, has_moves(scenario), "{scenario}: moves");
}

macro_rules! scenarios {
    ($($module:ident $scenario:ident $chosen:expr,)*) => {
        $(mod $module {
            use super::*;

            #[test]
            fn chosen_seeds() {
                holds(Scenario::$scenario, &$chosen);
            }

            #[test]
            fn many_seeds() {
                holds(Scenario::$scenario, &Vec::from_iter(0..seeds_of(Scenario::$scenario)));
            }
        })*

        #[test]
        fn every_scenario_has_its_tests() {
            let others = Scenario::ALL.into_iter().filter(|scenario| !scenario.has_terms());
            assert_eq!([$(Scenario::$scenario),*], *Vec::from_iter(others));
        }
    };
}

scenarios! {
    bank Bank [0, 1, 3, 4],
    paxos Paxos [0, 1, 3, 6],
    membership Membership [0, 1, 3, 16],
    list_append ListAppend [0, 1, 3, 6],
    long_fork LongFork [0, 1, 3, 6],
    causal_reverse CausalReverse [0, 1, 3],
    write_skew WriteSkew [0, 1, 3],
    follower_reads FollowerReads [0, 1, 3, 6],
    hot_row HotRow [0, 1, 3],
    coordinator_crash CoordinatorCrash [0, 1, 3, 4, 5, 6, 7, 8, 17, 21, 22, 65],
    participant_crash ParticipantCrash [0, 1, 2, 3, 5, 6, 7, 8, 21],
    client_crash ClientCrash [0, 1, 3, 5],
    movedir Movedir [0, 1, 3, 4],
    split_merge SplitMerge [0, 1, 3, 4],
    gc Gc [0, 1, 3, 4, 9],
    placement Placement [0, 1, 3, 6, 9],
    schema Schema [0, 1, 3, 6],
    databases Databases [0, 1, 3, 4, 6],
    references References [0, 1, 2, 3, 6],
    events Events [0, 1, 3],
    upgrade Upgrade [0, 1, 3],
}

mod reads_with_terms {
    #[test]
    fn chosen_seeds() {
        super::terms_hold(3);
    }

    #[test]
    fn many_seeds() {
        super::terms_hold(super::TERM_SEEDS);
    }
}

fn terms_hold(seeds: u64) {
    for scenario in Scenario::ALL.into_iter().filter(|scenario| scenario.has_terms()) {
        let mut summary = Summary::default();
        for seed in 0..seeds {
            match run::one(scenario, seed, Trace::Off) {
                Ok(report) => summary.add(&report),
                Err(violation) => {
                    panic!("meridian sim {scenario} --seed {seed} --trace\n{violation}")
                }
            }
        }
        let Summary { committed, snapshots, operator, .. } = summary;
        assert!(committed > 5 * seeds && snapshots > 5 * seeds, "{scenario:?}: idle");
        assert_eq!(
            operator.moves > 0,
            !matches!(scenario, Scenario::Hashed | Scenario::Steady),
            "{scenario:?}: moves"
        );
    }
}

/// In this seed, a replica lacks 140 entries, which arrive in any order.
#[test]
fn reordered_entries_cause_no_storm() {
    assert_eq!(run::one(Scenario::Size, 5_173, Trace::Off).map(drop), Ok(()));
}

/// Reruns two seeds that once found bugs. With seed 2932, a witness became the leader, removed
/// itself from the members, and then served requests even though it had no tablet. With seed
/// 4392, a witness was the leader while the only voter with a tablet lacked entries that had
/// been truncated from the logs.
#[test]
fn seeds_that_once_failed_hold() {
    for (scenario, seed) in [(Scenario::Membership, 2932), (Scenario::Membership, 4392)] {
        assert_eq!(run::one(scenario, seed, Trace::Off).map(|_| ()), Ok(()), "{scenario} {seed}");
    }
}

#[test]
fn equal_seeds_have_equal_traces() {
    for scenario in Scenario::ALL.into_iter().filter(|scenario| !scenario.has_terms()) {
        let run =
            || run::one(scenario, 3, Trace::Off).map(|run| (run.trace_hash, run.tally.events));
        assert_eq!(run().unwrap(), run().unwrap(), "{scenario}");
    }
}

#[test]
fn traces_repeat_and_differ_with_many_seeds() {
    for scenario in Scenario::ALL {
        let run = |seed| run::one(scenario, seed, Trace::Off).unwrap();
        let [first, second] = [3, 4].map(|seed| {
            let (a, b) = (run(seed), run(seed));
            assert_eq!((a.trace_hash, a.tally.events), (b.trace_hash, b.tally.events));
            a.trace_hash
        });
        assert_ne!(first, second);
    }
}
