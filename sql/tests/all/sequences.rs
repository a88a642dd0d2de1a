//! `GET_NEXT_SEQUENCE_VALUE` outside of `DEFAULT`.

use crate::universe::{groups, result_text, run_script};
use sql::{Database, Session};
use std::collections::BTreeSet;

const NEXT: &str = "GET_NEXT_SEQUENCE_VALUE(SEQUENCE ids)";

async fn session() -> Session {
    let mut s = Database::open(groups().1).await.expect("opens").session();
    run_script(
        &mut s,
        "CREATE SEQUENCE ids BIT_REVERSED_POSITIVE; CREATE ROLE clerk;
         CREATE TABLE t (id INT64 NOT NULL, n INT64) PRIMARY KEY (id)",
    )
    .await;
    s
}

#[tokio::test]
async fn each_row_and_each_run_gets_another_number() {
    let (mut s, mut seen) = (session().await, BTreeSet::new());
    run_script(&mut s, "BEGIN").await;
    for _ in 0..2 {
        run_script(&mut s, &format!("INSERT INTO t (id) VALUES ({NEXT}), ({NEXT})")).await;
        run_script(&mut s, &format!("INSERT INTO t (id) SELECT {NEXT} FROM UNNEST([1, 2])")).await;
    }
    run_script(&mut s, &format!("UPDATE t SET n = {NEXT} WHERE TRUE")).await;
    let single = format!("SELECT {NEXT}, CAST({NEXT} AS STRING)");
    let many = format!("SELECT {NEXT} AS n FROM UNNEST(GENERATE_ARRAY(1, 3))");
    for sql in [&single[..], &single[..], &many[..], &many[..], "SELECT id, n FROM t"] {
        let answer = result_text(&mut s, sql).await;
        for number in answer.split(['|', '\n']) {
            let number: i64 = number.parse().expect(&answer);
            assert!(number > 0 && seen.insert(number), "{sql}: {answer}");
        }
    }
    assert_eq!(seen.len(), 2 * 2 + 2 * 3 + 8 * 2);
}
