//! Tests that the scenarios with SQL detect planted faults. There is a single test, because a fault
//! of locks applies to the whole process.

use meridian_sim_sql::{Scenario, run};
use proto::plant::{Fault, plant_fault};

const MODEL: &[&str] = &["model", "conservation"];

/// The first of these seeds for which one of the checkers reports a violation.
fn first_caught(scenario: Scenario, seeds: u64, checkers: &[&str]) -> Option<u64> {
    (0..seeds).find(|seed| {
        run(scenario, *seed, false).is_err_and(|found| checkers.contains(&found.checker))
    })
}

#[test]
fn the_checkers_catch_every_planted_fault() {
    engine::plant(Some(engine::Fault::SpanUnlocked));
    let seed = first_caught(Scenario::Sql, 20, MODEL).expect("one of the seeds shows the fault");
    engine::plant(None);
    assert_eq!(run(Scenario::Sql, seed, false).map(drop), Ok(()), "seed {seed} without the fault");

    for fault in Fault::OF_COLUMNS {
        let name = fault.name();
        plant_fault(Some(*fault));
        // Clients notice this one only if a leader changes at just the right moment.
        let checkers = if *fault == Fault::MaskedReadUnrestored { &["servers"] } else { MODEL };
        let seed = first_caught(Scenario::Columns, 200, checkers);
        plant_fault(None);
        let seed = seed.unwrap_or_else(|| panic!("{name} within 200 seeds"));
        println!("{} catches {name} with seed {seed}", checkers[0]);
        assert_eq!(run(Scenario::Columns, seed, false).map(drop), Ok(()), "{seed} without {name}");
    }
    for fault in Fault::OF_STREAMS {
        let name = fault.name();
        plant_fault(Some(*fault));
        let seed = first_caught(Scenario::Streams, 200, &["replay", "once"]);
        plant_fault(None);
        let seed = seed.unwrap_or_else(|| panic!("{name} within 200 seeds"));
        println!("streams catches {name} with seed {seed}");
        assert_eq!(run(Scenario::Streams, seed, false).map(drop), Ok(()), "{seed} without {name}");
    }
}
