//! Tests that every planted fault is detected by the checker that is meant to catch it.
//!
//! There is a single test, because a planted fault applies to the whole process.

#[path = "../../tests/tests/support/seeds.rs"]
mod seeds;

use proto::plant::{Suite, plant_fault};
use sim::Trace;
use sim::history::Violation;
use sim::options::Options;
use sim::plants::{DETECTORS, SEEDS};
use sim::scenario::{Report, Scenario};
use sim::{run, scenario};

/// Finds a seed with which the checker notices the planted fault. Then removes the fault, and
/// requires that the same seed passes.
fn catch(fault: &str, checker: &str, run: impl Fn(u64) -> Result<Report, Violation>) {
    let seed =
        seeds::search(fault, SEEDS, |seed| run(seed).is_err_and(|found| found.checker == checker));
    plant_fault(None);
    assert_eq!(run(seed).map(drop), Ok(()), "seed {seed} without {fault}");
}

/// Runs the scenario `schema` without faults, and with 125 ms between any two machines.
fn far_apart(seed: u64) -> Result<Report, Violation> {
    let options = Options {
        scenario: Scenario::Schema,
        latency_us: (124_000, 125_000),
        client_latency_us: (124_000, 125_000),
        straggler: 0.0,
        move_every_us: 1_000_000,
        clients: 6,
        operations: 20,
        keys: 12,
        think_us: 2_000_000,
        safety_us: 120_000_000,
        ..Options::program(3, 2)
    };
    scenario::run_with(options, seed, Trace::Off)
}

#[test]
fn every_planted_fault_is_caught() {
    for fault in sim::plants::of(Suite::Schema) {
        plant_fault(Some(fault));
        let checker = match fault {
            _ if fault == txn::plants::MOVE_REVIVES => "nothing_left",
            _ if fault == tables::plants::READ_TABLE_NOT_RECORDED => "one_schema",
            _ => "index_equals_table",
        };
        catch(fault.name(), checker, |seed| run::one(Scenario::Schema, seed, Trace::Off));
    }
    plant_fault(Some(tables::plants::FAR_COMMIT_UNLOCKED));
    catch(tables::plants::FAR_COMMIT_UNLOCKED.name(), "one_schema", far_apart);
    for control in DETECTORS {
        plant_fault(Some(control.fault));
        catch(control.fault.name(), control.checker, |seed| {
            run::one(control.scenario, seed, Trace::Off)
        });
    }
}
