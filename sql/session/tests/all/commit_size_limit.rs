//! A change that passes the limit of a commit fails at that moment.

use crate::fake_groups::{assert_answers, database, result_text, run_script};
use sql::{Database, Session, params};
use std::sync::Arc;

/// Returns a database whose table `t` has short rows, and whose table `big` has a text of 100 kB.
async fn filled(rows: u32) -> (Arc<Database>, Session) {
    let (_, database) = database().await;
    let mut session = database.session();
    let script = format!(
        "CREATE TABLE t (id INT64, n INT64, v STRING(MAX)) PRIMARY KEY (id);
         CREATE TABLE big (id INT64, v STRING(MAX) DEFAULT (REPEAT('x', 100000))) PRIMARY KEY (id);
         INSERT INTO big (id) VALUES (0);
         INSERT INTO t (id, n) SELECT x, 0 FROM UNNEST(GENERATE_ARRAY(1, {rows})) AS x"
    );
    run_script(&mut session, &script).await;
    (database, session)
}

/// The statements run in a transaction, so an error cannot come from the commit.
#[tokio::test]
async fn a_statement_stops_while_it_finds_its_rows() {
    let (database, mut s) = filled(2_000).await;
    run_script(&mut s, "BEGIN").await;
    let stopped = "Limit: the statement writes more than 104857600 bytes";
    assert_answers(&mut s, &[
        ("UPDATE t SET v = REPEAT('x', 100000) WHERE TRUE", stopped),
        ("UPDATE t SET v = (SELECT v FROM big WHERE id = 0) WHERE TRUE", stopped),
        ("UPDATE t SET v = (SELECT MAX(v) FROM big WHERE big.id = t.n) WHERE TRUE", stopped),
        // All rows together would take 400 GB.
        ("INSERT INTO big (id, v) SELECT a.id * 10000 + b.id, REPEAT('x', 100000) FROM t a, t b", stopped),
        ("INSERT INTO big (id) SELECT id FROM t", "Limit: the transaction writes"),
    ]).await;
    database.set_query_memory_limit(4 << 20);
    assert_answers(
        &mut s,
        &[
            (
                "INSERT OR IGNORE INTO t (id) SELECT a.id * 10000 + b.id FROM t a, t b",
                "Limit: the query exceeds the memory limit",
            ),
            ("UPDATE t SET n = 1 WHERE TRUE", "(2000 rows)"),
            ("COMMIT", "OK"),
            (
                "SELECT COUNT(*), SUM(n), COUNT(v), (SELECT COUNT(*) FROM big) FROM t",
                "2000|2000|0|1",
            ),
        ],
    )
    .await;
}

#[tokio::test]
async fn the_statement_that_passes_the_limit_fails_and_has_no_effect() {
    let (_, mut s) = filled(20).await;
    let mut fill = params(&[("v", "x".repeat(2_600_000).into())]);
    run_script(&mut s, "BEGIN").await;
    // The limit is 40 such rows and a bit. Writing a row again does not count twice.
    for id in (1..=40).chain([1, 2]) {
        fill.insert("id".into(), i64::from(id).into());
        let sql = "INSERT OR UPDATE INTO t (id, n, v) VALUES (@id, 0, @v)";
        s.execute_with(sql, &fill).await.expect("it fits");
    }
    let more = "INSERT INTO t (id, v) VALUES (41, REPEAT('x', 2600000))";
    assert_answers(
        &mut s,
        &[
            (more, "Limit: the transaction writes"),
            ("DELETE FROM t WHERE id = 1", "(1 rows)"),
            (more, "(1 rows)"),
        ],
    )
    .await;
}

#[tokio::test]
async fn partitioned_dml_divides_a_range_that_passes_the_limit() {
    let (database, mut s) = filled(42).await;
    let (update, none) =
        ("UPDATE t SET v = REPEAT('x', 2600000), n = n + 1 WHERE TRUE", params(&[]));
    assert_eq!(database.execute_partitioned(update, &none).await.expect("valid"), 42);
    assert_eq!(result_text(&mut s, "SELECT SUM(n) FROM t").await, "42");
}
