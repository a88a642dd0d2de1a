//! Tests that the scenarios with SQL detect planted faults. There is a single test, because a fault
//! of locks applies to the whole process.

#[path = "../../../tests/tests/support/seeds.rs"]
mod seeds;

use meridian_sim_sql::everything::{self, Plan};
use meridian_sim_sql::{Scenario, run};
use proto::plant::{Fault, Suite, plant_fault};
use sim::internal::shrink;

const MODEL: &[&str] = &["model", "conservation"];

/// Finds one of `count` seeds with which a checker notices the planted fault. Then removes the
/// fault, and requires that the same seed passes.
fn catch(fault: &str, scenario: Scenario, count: u64, checkers: &[&str]) {
    let shows =
        |seed| run(scenario, seed, false).is_err_and(|found| checkers.contains(&found.checker));
    let seed = seeds::search(fault, count, shows);
    plant_fault(None);
    assert_eq!(run(scenario, seed, false).map(drop), Ok(()), "seed {seed} without {fault}");
}

fn catch_in_everything((fault, checker): (Fault, &str)) {
    let run = |plan: &Plan| everything::run(plan, false).map(drop);
    plant_fault(Some(fault));
    let shows = |seed| run(&Plan::draw(seed)).is_err_and(|found| found.checker == checker);
    let plan = Plan::draw(seeds::search(fault.name(), everything::SEEDS, shows));
    if fault == txn::plants::PREFETCH_HIDES_OWN_WRITE {
        let (small, _) = shrink(plan.clone(), run).expect("the seed fails");
        let lines = |plan: &Plan| plan.to_string().lines().count();
        assert!(lines(&plan) > 30 && lines(&small) < 10, "{small}");
    }
    plant_fault(None);
    assert_eq!(run(&plan), Ok(()), "without {}", fault.name());
}

#[test]
fn the_checkers_catch_every_planted_fault() {
    plant_fault(Some(engine::plants::SPAN_UNLOCKED));
    catch("span-unlocked", Scenario::Sql, 20, MODEL);
    plant_fault(Some(sql::plants::UPSERT_UNFILTERED));
    catch("upsert-unfiltered", Scenario::Upserts, 20, MODEL);
    for fault in sim::plants::of(Suite::Columns) {
        plant_fault(Some(fault));
        // Clients notice this one only if a leader changes at just the right moment.
        let checkers =
            if fault == txn::plants::MASKED_READ_UNRESTORED { &["servers"] } else { MODEL };
        catch(fault.name(), Scenario::Columns, 200, checkers);
    }
    for fault in sim::plants::of(Suite::Streams) {
        plant_fault(Some(fault));
        catch(fault.name(), Scenario::Streams, 200, &["replay", "once"]);
    }
    everything::CONTROLS.into_iter().for_each(catch_in_everything);
}
