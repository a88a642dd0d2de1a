//! Tests that the scenario `sql` detects a planted fault of the query engine.

use engine::{Fault, plant};
use meridian_check::simulation;

const SEEDS: u64 = 20;

#[test]
fn the_model_catches_a_scan_that_misses_keys_under_locks() {
    plant(Some(Fault::SpanUnlocked));
    let is_caught = |seed: &u64| {
        simulation::run(*seed, false)
            .is_err_and(|found| ["model", "conservation"].contains(&found.checker))
    };
    let seed = (0..SEEDS).find(is_caught).expect("one of the seeds shows the fault");
    plant(None);
    assert_eq!(simulation::run(seed, false).map(drop), Ok(()), "seed {seed} without the fault");
}
