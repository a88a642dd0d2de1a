//! A change that passes the limit of the disk or the memory fails at that moment.

use crate::universe::{assert_answers, database, result_text, run_script};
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
    database.databases().query_memory().set_disk_limit(20 << 20);
    let stopped = "Limit: the query exceeds the disk limit";
    assert_answers(&mut s, &[
        ("UPDATE t SET v = REPEAT('x', 100000) WHERE TRUE", stopped),
        ("UPDATE t SET v = (SELECT v FROM big WHERE id = 0) WHERE TRUE", stopped),
        ("UPDATE t SET v = (SELECT MAX(v) FROM big WHERE big.id = t.n) WHERE TRUE", stopped),
        // All rows together would take 400 GB.
        ("INSERT INTO big (id, v) SELECT a.id * 10000 + b.id, REPEAT('x', 100000) FROM t a, t b", stopped),
        ("INSERT INTO big (id) SELECT id FROM t", stopped),
    ]).await;
    assert_eq!(database.databases().query_memory().disk_used(), 0);
    database.databases().query_memory().set_disk_limit(0);
    run_script(&mut s, "COMMIT; BEGIN").await; // a transaction keeps the disk that it began with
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
async fn strict_mode_keeps_the_limit_of_a_commit() {
    let (_, mut s) = filled(20).await;
    run_script(&mut s, "ALTER DATABASE SET OPTIONS (strict = true)").await;
    let mut fill = params(&[("v", "x".repeat(2_600_000).into())]);
    run_script(&mut s, "BEGIN").await;
    // The limit is 40 such rows and a bit. Writing a row again does not count twice.
    for id in (1..=40).chain([1, 2]) {
        fill.insert("id".into(), i64::from(id).into());
        let sql = "INSERT OR UPDATE INTO t (id, n, v) VALUES (@id, 0, @v)";
        s.execute_with(sql, &fill).await.expect("it fits");
    }
    let more = "INSERT INTO t (id, v) SELECT 41, v FROM t WHERE id = 2";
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

#[tokio::test]
async fn spilled_keys_with_the_commit_timestamp_hide_no_other_keys() {
    let (_, database) = database().await;
    let mut s = database.session();
    database.set_query_memory_limit(16 << 20);
    let script = "
        CREATE TABLE e (id INT64, ts TIMESTAMP OPTIONS (allow_commit_timestamp = true), v STRING(MAX))
            PRIMARY KEY (id, ts);
        BEGIN;
        INSERT INTO e (id, ts, v)
            SELECT n, PENDING_COMMIT_TIMESTAMP(), REPEAT('x', 600000) FROM UNNEST([1, 3]) n";
    run_script(&mut s, script).await;
    assert!(database.databases().query_memory().disk_used() > 0);
    assert_eq!(result_text(&mut s, "SELECT COUNT(*) FROM e WHERE id = 2").await, "0");
    for filter in ["id = 3", "id > 1", "id = 1 AND ts > '2020-01-01' AND ts < '2999-01-01'"] {
        let answer = result_text(&mut s, &format!("SELECT COUNT(*) FROM e WHERE {filter}")).await;
        assert!(answer.contains("cannot be read before the commit"), "{filter}: {answer}");
    }
}
