//! Checks that the database answers or cleanly rejects mutated statements and random values.

use crate::universe::database;
use fuzz::examples;
use fuzz::mutate::{text, tokens};
use fuzz::random::Random;
use fuzz::routes::Routes;
use fuzz::texts::{Sandbox, TEXTS};
use fuzz::trial::Fault;
use std::time::Duration;
use tokio::runtime::Builder;

/// The seeds that each test runs. Together they take a few seconds.
const SEEDS: std::ops::Range<u64> = 0..12;

/// The most allocations for a statement, with those for a new sandbox before it.
const ALLOCATIONS_MAX: u64 = 1_000_000;

/// Has no time limit, which a busy machine could exceed.
async fn sandbox() -> Sandbox {
    let (_, database) = database().await;
    Sandbox::new(database.databases().clone(), Box::new(|_| ()), Duration::MAX)
}

/// Without valid examples, the checker would test little more than the parser.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_examples_are_valid() {
    let mut sandbox = sandbox().await;
    for statement in examples::STATEMENTS {
        match sandbox.examine(0, tokens(statement)).await.expect("creates") {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => panic!("{}", error.render(statement)),
            Err(failure) => panic!("{failure}"),
        }
    }
}

/// Runs statements on this thread. Returns whether each was answered, and its allocations.
fn work_of(statements: &[(u64, Vec<String>)]) -> Vec<(bool, u64)> {
    let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
    let mut sandbox = runtime.block_on(sandbox());
    let work = statements.iter().map(|(seed, text)| {
        let mut is_answered = false;
        let counted = allocation_counter::measure(|| {
            let examined = runtime.block_on(sandbox.examine(*seed, text.clone())).expect("creates");
            is_answered = examined.unwrap_or_else(|failure| panic!("{failure}")).is_ok();
        });
        (is_answered, counted.count_total)
    });
    work.collect()
}

#[test]
fn mutated_statements_are_answered_or_refused() {
    let mut statements = Vec::new();
    for seed in SEEDS {
        let mut random = Random::new(seed);
        statements.extend((0..TEXTS).map(|_| (seed, text(&mut random))));
    }
    let work = work_of(&statements);
    for ((seed, text), (_, allocations)) in statements.iter().zip(&work) {
        let text = text.concat();
        assert!(*allocations <= ALLOCATIONS_MAX, "seed {seed}: {allocations} for {text:.400}");
    }
    let answered = work.iter().filter(|(is_answered, _)| *is_answered).count();
    assert!(9 * answered > work.len(), "only {answered} statements are answered");
}

#[test]
fn a_statement_with_much_work_exceeds_the_bound() {
    let costly = "SELECT COUNT(DISTINCT REPEAT(CAST(n AS STRING), 30))
                  FROM UNNEST(GENERATE_ARRAY(1, 400000)) n";
    let work = work_of(&[(0, tokens(costly))]);
    assert!(matches!(work[..], [(true, ALLOCATIONS_MAX..)]), "{work:?}");
}

#[test]
fn a_name_with_very_many_parts_is_refused_at_once() {
    let name = |parts: usize| (0, vec![format!("SELECT {}x FROM t", "x.".repeat(parts))]);
    let work = work_of(&[name(1), name(2_000), name(100_000)]);
    let [_, (false, shorter), (false, longer)] = work[..] else { panic!("{work:?}") };
    assert!(longer < 2 * shorter, "{work:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn values_are_the_same_on_all_routes() {
    let (_, database) = database().await;
    let mut routes =
        Routes::create(&database.clone(), Box::new(|_| ()), Duration::MAX).await.expect("creates");
    for seed in SEEDS {
        if let Err(failure) = routes.run(seed).await.expect("creates") {
            panic!("{failure}");
        }
    }
}

/// The checker finds a statement with an internal name in its error message, here `Option::unwrap`,
/// and reports a shorter statement with the same fault.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_planted_fault_is_found_and_simplified() {
    let planted = "SELECT t.id, ERROR(CONCAT('Option', '::', 'unwrap')) FROM t WHERE t.id = 1";
    let examined = sandbox().await.examine(7, tokens(planted)).await.expect("creates");
    let failure = examined.expect_err("the error names Option::unwrap");
    assert!(matches!(failure.fault, Fault::Innards(..)), "{failure}");
    assert!(failure.smallest.len() < planted.len(), "{failure}");
    assert!(failure.to_string().starts_with("seed 7\n  found     SELECT t.id"), "{failure}");
}
