//! Checks that the database answers or cleanly rejects mutated statements and random values.

use crate::fake_groups::database;
use fuzz::mutate::tokens;
use fuzz::routes::Routes;
use fuzz::texts::{self, Sandbox};
use fuzz::trial::Fault;
use fuzz::{Summary, examples};
use released_tables::convert::Release;

/// The seeds that each test runs. Together they take a few seconds.
const SEEDS: std::ops::Range<u64> = 0..12;

async fn sandbox() -> Sandbox {
    let (_, database) = database().await;
    Sandbox::new(database.databases().clone().release(), Box::new(|_| ()))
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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mutated_statements_are_answered_or_refused() {
    let mut sandbox = sandbox().await;
    let mut all = Summary::default();
    for seed in SEEDS {
        match texts::run(&mut sandbox, seed).await.expect("creates") {
            Ok(summary) => all.add(summary),
            Err(failure) => panic!("{failure}"),
        }
    }
    let refused: u64 = all.refused.values().sum();
    assert!(8 * all.agreed > refused, "too many statements are refused: {all:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn values_are_the_same_on_all_routes() {
    let (_, database) = database().await;
    let mut routes =
        Routes::create(&database.clone().release(), Box::new(|_| ())).await.expect("creates");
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
