//! Tests that every planted fault is detected by the checker that is meant to catch it.
//!
//! Run it with `cargo test -p meridian-world --features plants`. There is a single test, because a planted
//! fault applies to the whole process.

use meridian_world::plants::{CONTROLS, SEEDS};
use meridian_world::scenario::Scenario;
use meridian_world::{run, terms};
use proto::plant::{Fault, plant, plant_fault};

#[test]
fn every_planted_fault_is_caught() {
    for (fault, scenario, checker) in terms::CONTROLS {
        plant_fault(Some(*fault));
        let is_caught = |seed: &u64| {
            terms::run(*scenario, *seed, false).is_err_and(|found| found.checker == *checker)
        };
        let seed = (0..SEEDS).find(is_caught);
        plant_fault(None);
        let name = fault.name();
        let seed = seed.unwrap_or_else(|| panic!("{name} within {SEEDS} seeds"));
        println!("{checker} catches {name} with seed {seed}");
    }
    for fault in Fault::OF_TABLES {
        plant_fault(Some(*fault));
        let noticed =
            |found: &meridian_world::history::Violation| found.checker == "index_equals_table";
        let summary = run::many(Scenario::Schema, 0..SEEDS, 2, usize::MAX, &|_, broken| {
            !broken.is_some_and(noticed)
        });
        plant_fault(None);
        assert!(summary.violations.values().any(noticed), "{} within {SEEDS} seeds", fault.name());
    }
    for control in CONTROLS {
        let name = control.plant.name();
        plant(Some(control.plant));
        // Stop at the first seed for which the expected checker detects the fault.
        let noticed =
            |violation: &meridian_world::history::Violation| violation.checker == control.checker;
        let summary = run::many(control.scenario, 0..SEEDS, 2, usize::MAX, &|_, broken| {
            !broken.is_some_and(noticed)
        });
        plant(None);
        let caught = summary.violations.values().any(noticed);
        assert!(caught, "{name} within {SEEDS} seeds: {:?}", summary.violations);
    }
    for scenario in Scenario::ALL {
        let summary = run::many(scenario, 0..30, 2, 1, &|_, _| true);
        assert!(summary.violations.is_empty(), "without a fault: {:?}", summary.violations);
    }
}
