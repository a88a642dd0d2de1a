//! `UPDATE` and `DELETE` with one transaction per key range.

use crate::universe::{database, result_text, run_script};
use sql::{ErrorKind, params};

#[tokio::test]
async fn each_matching_row_is_changed_once() {
    let (groups, database) = database().await;
    let mut session = database.session();
    let script = "CREATE TABLE t (a INT64, b INT64, n INT64) PRIMARY KEY (a, b DESC);
                  INSERT INTO t (a, b, n)
                    SELECT NULLIF(DIV(x, 700), 0), x, x FROM UNNEST(GENERATE_ARRAY(0, 1299)) AS x;";
    run_script(&mut session, script).await;
    let (update, least) =
        ("UPDATE t SET n = n + 1 WHERE n >= @least", params(&[("least", 100.into())]));
    groups.abort_next(1);
    assert_eq!(database.execute_partitioned(update, &least).await.expect("valid"), 1_200);
    let changes = "SELECT n - b AS d, COUNT(*) FROM t GROUP BY d ORDER BY d";
    assert_eq!(result_text(&mut session, changes).await, "0|100\n1|1200");

    // The row with b = 700 has the last key, so the statement fails in the last range. The first
    // range commits, and is not rolled back.
    let none = params(&[]);
    let failing = "UPDATE t SET n = DIV(0, b - 700) WHERE TRUE";
    let error = database.execute_partitioned(failing, &none).await.expect_err("it divides by 0");
    assert_eq!(error.kind(), ErrorKind::OutOfRange);
    assert_eq!(result_text(&mut session, "SELECT COUNT(*) FROM t WHERE n = 0").await, "1000");

    // The subquery reads all rows, not just those in one range.
    let delete = "DELETE FROM t WHERE b < (SELECT MAX(u.b) FROM t AS u)";
    assert_eq!(database.execute_partitioned(delete, &none).await.expect("valid"), 1_299);
}

#[tokio::test]
async fn a_range_with_large_writes_is_divided() {
    let (_, database) = database().await;
    let mut session = database.session();
    let script = "CREATE TABLE t (id INT64, v STRING(MAX)) PRIMARY KEY (id);
                  INSERT INTO t (id) VALUES (1), (2), (3), (4), (5), (6);";
    run_script(&mut session, script).await;
    let attempts = "SELECT SUM(ATTEMPT_COUNT) FROM SPANNER_SYS.TXN_STATS_TOTAL_HOUR";
    let before: u64 = result_text(&mut session, attempts).await.parse().expect("a number");
    let (update, none) = ("UPDATE t SET v = REPEAT('x', 900000 + id) WHERE TRUE", params(&[]));
    assert_eq!(database.execute_partitioned(update, &none).await.expect("valid"), 6);
    // There are four transactions. The first checks the statement, the second writes too much and
    // is undone, and the last two change three rows each.
    assert_eq!(result_text(&mut session, attempts).await, (before + 4).to_string());
    assert_eq!(result_text(&mut session, "SELECT COUNT(v) FROM t").await, "6");
}

#[tokio::test]
async fn rights_are_checked_before_rows_are_read() {
    let (_, database) = database().await;
    let script = "CREATE TABLE t (id INT64, n INT64, secret INT64) PRIMARY KEY (id);
                  INSERT INTO t (id, n, secret) VALUES (1, 0, 0);
                  CREATE ROLE clerk;
                  GRANT SELECT(id, n), UPDATE(n) ON TABLE t TO ROLE clerk;";
    run_script(&mut database.session(), script).await;
    let (clerk, none) = (database.as_role("clerk").await.expect("it exists"), params(&[]));
    let allowed = clerk.execute_partitioned("UPDATE t SET n = 1 WHERE n = 0", &none).await;
    assert_eq!(allowed.expect("it is granted"), 1);
    for (statement, kind) in [
        ("UPDATE t SET n = 2 WHERE DIV(1, secret) = 1", ErrorKind::PermissionDenied),
        ("INSERT INTO t (id) VALUES (2)", ErrorKind::Unsupported),
    ] {
        let refused = clerk.execute_partitioned(statement, &none).await;
        assert_eq!(refused.expect_err(statement).kind(), kind);
    }
}
