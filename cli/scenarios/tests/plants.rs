//! Tests that the scenarios with SQL detect planted faults.
//!
//! For `everything`, each fault has a shrunk plan in `plans/`. With `UPDATE_GOLDENFILES=1`,
//! `many_seeds` writes those that no longer show their faults.

#[path = "../../../tests/tests/support/seeds.rs"]
mod seeds;

use parking_lot::Mutex;
use proto::plant::{Fault, Suite, plant_fault};
use scenarios::{CONTROLS, Drill, Plan, SEEDS, run};
use sim::Trace;
use sim::shrink;
use std::path::{Path, PathBuf};
use std::{env, fs};

const MODEL: &[&str] = &["model", "conservation"];
/// How many timings of a stored plan are tried. A change of the protocol can spoil the stored one.
const TIMINGS: usize = 100;

/// A planted fault applies to the whole process, so the tests take turns.
static TURN: Mutex<()> = Mutex::new(());

/// Finds one of `count` seeds with which a checker notices the planted fault. Then removes the
/// fault, and requires that the same seed passes.
fn catch(fault: &str, drill: Drill, count: u64, checkers: &[&str]) {
    let shows = |seed| {
        run_plan(&Plan::of_drill(drill, seed)).is_err_and(|found| checkers.contains(&found.checker))
    };
    let seed = seeds::search(fault, count, shows);
    plant_fault(None);
    assert_eq!(run_plan(&Plan::of_drill(drill, seed)), Ok(()), "seed {seed} without {fault}");
}

fn run_plan(plan: &Plan) -> Result<(), sim::history::Violation> {
    run(plan, Trace::Off).map(drop)
}

fn shows(plan: &Plan, checker: &str) -> bool {
    run_plan(plan).is_err_and(|found| found.checker == checker)
}

fn path_of(fault: Fault) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/plans/{}.json", fault.name()))
}

/// The stored plan, with a timing in which the checker notices the planted fault.
fn stored_plan(fault: Fault, checker: &str) -> Option<Plan> {
    let text = fs::read_to_string(path_of(fault)).expect("a file, which may be empty");
    let stored = serde_json::from_str::<Plan>(&text).inspect_err(|error| println!("{error}")).ok();
    let timings = std::iter::successors(stored, |plan| Some(plan.with_next_seed()));
    timings.take(TIMINGS).find(|plan| shows(plan, checker))
}

#[test]
fn stored_plans_show_the_faults_of_everything() {
    let _turn = TURN.lock();
    for (fault, checker) in CONTROLS {
        plant_fault(Some(fault));
        let plan = stored_plan(fault, checker);
        plant_fault(None);
        let advice = "run `many_seeds` with UPDATE_GOLDENFILES=1";
        let plan = plan.unwrap_or_else(|| panic!("no stored plan shows {fault:?}; {advice}"));
        assert_eq!(run_plan(&plan), Ok(()), "without {fault:?}: {plan}");
    }
}

/// Drawn plans show the faults too, and shrink to a few lines.
#[test]
fn many_seeds() {
    let _turn = TURN.lock();
    for (fault, checker) in CONTROLS {
        plant_fault(Some(fault));
        let seed = seeds::search(fault.name(), SEEDS, |seed| shows(&Plan::draw(seed), checker));
        let plan = Plan::draw(seed);
        let shrunk = || shrink(plan.clone(), run_plan).expect("the seed fails").0;
        if fault == txn::plants::PREFETCH_HIDES_OWN_WRITE {
            let (lines, small) = (|plan: &Plan| plan.to_string().lines().count(), shrunk());
            assert!(lines(&plan) > 30 && lines(&small) < 10, "{small}");
        }
        if env::var_os("UPDATE_GOLDENFILES").is_some() && stored_plan(fault, checker).is_none() {
            let json = serde_json::to_string(&shrunk()).expect("JSON");
            fs::write(path_of(fault), json.replace(r#"{"actor""#, "\n{\"actor\"") + "\n")
                .expect("a file");
        }
        plant_fault(None);
        assert_eq!(run_plan(&plan), Ok(()), "without {fault:?}");
    }
}

#[test]
fn the_checkers_catch_the_faults_of_the_drills() {
    let _turn = TURN.lock();
    plant_fault(Some(engine::plants::SPAN_UNLOCKED));
    catch("span-unlocked", Drill::Sql, 20, MODEL);
    plant_fault(Some(sql::plants::UPSERT_UNFILTERED));
    catch("upsert-unfiltered", Drill::Upserts, 20, MODEL);
    for fault in sim::plants::of(Suite::Columns) {
        plant_fault(Some(fault));
        // Clients notice this one only if a leader changes at just the right moment.
        let checkers =
            if fault == txn::plants::MASKED_READ_UNRESTORED { &["servers"] } else { MODEL };
        catch(fault.name(), Drill::Columns, 200, checkers);
    }
    for fault in sim::plants::of(Suite::Streams) {
        plant_fault(Some(fault));
        catch(fault.name(), Drill::Streams, 200, &["replay", "once"]);
    }
}

#[test]
fn the_checkers_catch_the_faults_of_migrations() {
    let _turn = TURN.lock();
    let faults = [
        (txn::plants::STATEMENT_NOT_REPEATED, "conservation"),
        (txn::plants::MISS_TRUSTED, "history"),
        (txn::plants::BLOCK_SURVIVES_WRITE, "serials"),
        (tables::plants::LATE_RELEASE, "holders"),
        (sql::plants::NO_VICTIM, "deadlock"),
        (sql::plants::ISOLATION_IGNORED, "aborts"),
        (txn::plants::GRANT_WITHOUT_TIME, "grants"),
        (tables::plants::LAPSED_HOLDER_COMMITS, "holders"),
        (tables::plants::PAUSE_IGNORED, "indexes"),
        (tables::plants::OWN_ROWS_UNINDEXED, "indexes"),
    ];
    // The session's two faults belong to the schedules beside PostgreSQL.
    assert_eq!(sim::plants::of(Suite::Migrations).count() + 2, faults.len());
    for (fault, checker) in faults {
        plant_fault(Some(fault));
        catch(fault.name(), Drill::Migrations, 200, &[checker]);
    }
}

#[test]
fn the_checkers_catch_the_faults_of_vectors() {
    let _turn = TURN.lock();
    let faults = [
        (tables::plants::LEAF_RECOMPUTED, "index_equals_table"),
        (tables::plants::LEAF_UNLOCKED, "index_equals_table"),
        (tables::plants::MOVE_UNLOCKED, "index_equals_table"),
        (tables::plants::TOKEN_CHECKED_EARLY, "model"),
        (proto::plants::ERROR_IGNORED, "model"),
    ];
    assert_eq!(sim::plants::of(Suite::Vectors).count(), faults.len());
    for (fault, checker) in faults {
        plant_fault(Some(fault));
        catch(fault.name(), Drill::Vectors, 200, &[checker]);
    }
}
