//! Compares the results of random queries with those of the naive evaluator.

use crate::fake_groups::database;
use sql::check::relations::Relation;
use sql::check::{self, Summary, functions};

#[tokio::test]
async fn random_queries_have_the_right_answers() {
    let (_, database) = database().await;
    let mut session = database.session();
    check::create(&mut session).await.expect("creates");
    check::create_indexes(&mut session).await.expect("creates");
    let mut all = Summary::default();
    // The last seeds are regression tests. Two had wrong results, and one was a false alarm.
    for seed in (0..20).chain([10_125, 31_316, 2_003_618]) {
        match check::run(&mut session, seed).await.expect("fills") {
            Ok(summary) => all.add(summary),
            Err(failure) => panic!("{failure}"),
        }
    }
    let refused: u64 = all.refused.values().sum();
    assert!(all.agreed > 3 * refused, "{all:?}");
}

/// The checker detects a function whose results differ between column and literal arguments. To
/// provoke this, a column that should be INT64 is declared as FLOAT64.
#[tokio::test]
async fn functions_with_other_values_for_columns_are_noticed() {
    let (_, database) = database().await;
    let mut session = database.session();
    check::create(&mut session).await.expect("creates");
    let damaged = functions::create().replace(" int64_0 INT64", " int64_0 FLOAT64");
    for statement in ["DROP TABLE calls", &damaged] {
        session.execute(statement).await.expect("creates");
    }
    for seed in 0..50 {
        if let Err(failure) = check::run(&mut session, seed).await.expect("fills") {
            assert_eq!(failure.relation, Relation::Functions, "{failure}");
            let (found, smallest) = (&failure.found.statement, &failure.smallest.statement);
            assert!(smallest.contains("int64_0") && smallest.len() < found.len(), "{failure}");
            return;
        }
    }
    panic!("50 seeds have not noticed it");
}
