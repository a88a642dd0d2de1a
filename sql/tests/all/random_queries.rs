//! Compares the results of random queries with those of the naive evaluator.

use crate::universe::database;
use fuzz::relations::Relation;
use fuzz::{Summary, examples, forms, functions};
use sql::ErrorKind;
use std::ops::Range;

#[tokio::test]
async fn random_queries_have_the_right_answers() {
    let mut session = crate::universe::database().await.1.session();
    fuzz::create(&mut session).await.expect("creates");
    fuzz::create_indexes(&mut session).await.expect("creates");
    let mut all = Summary::default();
    // The last seeds are regression tests. Two had wrong results, and one was a false alarm.
    for seed in (0..14).chain([10_125, 31_316, 2_003_618]) {
        match fuzz::run(&mut session, seed).await.expect("fills") {
            Ok(summary) => all.add(summary),
            Err(failure) => panic!("{failure}"),
        }
    }
    let refused: u64 = all.refused.values().sum();
    assert!(all.agreed > 3 * refused, "{all:?}");
}

/// Returns the first failure of `forms` that is wanted. A database keeps its plans, so each call
/// has its own.
pub async fn first_disagreement(
    seeds: Range<u64>,
    is_wanted: impl Fn(&forms::Failure) -> bool,
) -> Option<forms::Failure> {
    let mut session = crate::universe::database().await.1.session();
    forms::create(&mut session).await.expect("creates");
    for seed in seeds {
        match forms::run(&mut session, seed).await.expect("fills") {
            Err(failure) if is_wanted(&failure) => return Some(failure),
            _ => {}
        }
    }
    None
}

#[tokio::test]
async fn all_forms_of_a_query_agree() {
    if let Some(failure) = first_disagreement(0..30, |_| true).await {
        panic!("{failure}");
    }
}

#[tokio::test]
async fn the_examples_of_queries_and_changes_are_supported() {
    let mut session = database().await.1.session();
    for statement in examples::SCHEMA.into_iter().chain(examples::ROWS) {
        session.execute(statement).await.expect("creates");
    }
    let params = sql::params(&[("p", 1.into())]);
    let starts = ["SELECT", "WITH", "INSERT", "UPDATE", "DELETE"];
    let has_rows = |statement: &&str| starts.iter().any(|start| statement.starts_with(start));
    let mut refused = Vec::new();
    for statement in examples::STATEMENTS.into_iter().filter(has_rows) {
        session.execute("BEGIN").await.expect("begins");
        if let Err(error) = session.execute_with(statement, &params).await
            && error.kind() == ErrorKind::Unsupported
        {
            refused.push(format!("{statement}: {error}"));
        }
        session.execute("ROLLBACK").await.expect("rolls back");
    }
    assert!(refused.is_empty(), "{refused:#?}");
}

/// The checker detects a function whose results differ between column and literal arguments. To
/// provoke this, a column that should be INT64 is declared as FLOAT64.
#[tokio::test]
async fn functions_with_other_values_for_columns_are_noticed() {
    let mut session = crate::universe::database().await.1.session();
    fuzz::create(&mut session).await.expect("creates");
    let damaged = functions::create().replace(" int64_0 INT64", " int64_0 FLOAT64");
    for statement in ["DROP TABLE calls", &damaged] {
        session.execute(statement).await.expect("creates");
    }
    for seed in 0..50 {
        if let Err(failure) = fuzz::run(&mut session, seed).await.expect("fills") {
            assert_eq!(failure.relation, Relation::Functions, "{failure}");
            let (found, smallest) = (&failure.found.statement, &failure.smallest.statement);
            assert!(smallest.contains("int64_0") && smallest.len() < found.len(), "{failure}");
            return;
        }
    }
    panic!("50 seeds have not noticed it");
}
