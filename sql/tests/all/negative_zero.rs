//! `-0.0` equals `0.0` in every kind of condition, with and without an index.

use crate::universe::{database, result_text, run_script, sorted};
use sql::Session;

/// Conditions on `f` that are true for 0.0 and -0.0, and for no other number in the test table.
const IS_ZERO: [&str; 20] = [
    "f = 0.0",
    "f = -0.0",
    "f = 0",
    "-0.0 = f",
    "f IN (0.0)",
    "f IN (0.0, 7.0)",
    "f IN (-0.0, 7.0, 8.0, 9.0, 10.0)",
    "f IN (0, 7, 8, 9, 10)",
    "f IN (-1.0 * 0)",
    "f IN (NUMERIC '0', 7, 8, 9)",
    "f IN (0, 7, 8, 9, 10) AND f = -0.0",
    "f = 0.0 OR f = 7.0 OR f = 8.0 OR f = 9.0 OR f = 10.0",
    "f >= 0.0 AND f <= -0.0",
    "f BETWEEN 0.0 AND -0.0",
    "f NOT IN (1.5, 7.0, 8.0, 9.0)",
    "CASE f WHEN 0.0 THEN true WHEN 7.0 THEN false WHEN 8.0 THEN false ELSE false END",
    "f IS NOT DISTINCT FROM 0.0",
    "f IS NOT NULL AND NULLIF(f, 0.0) IS NULL",
    "f = (SELECT MAX(g.f) FROM g)",
    "f IN (SELECT g.f FROM g)",
];

async fn check(session: &mut Session, expected: &str) {
    for condition in IS_ZERO {
        let found = result_text(session, &format!("SELECT id FROM t WHERE {condition}")).await;
        assert_eq!(sorted(&found), expected, "{condition}");
        let listed = format!("SELECT id, {condition} AS is_zero FROM t WHERE f IS NOT NULL");
        let listed = result_text(session, &listed).await;
        let found: Vec<&str> = listed.lines().filter_map(|row| row.strip_suffix("|true")).collect();
        assert_eq!(sorted(&found.join("\n")), expected, "as a column: {condition}: {listed}");
    }
}

/// Constants and schema expressions are evaluated before, or without, the optimizer's rules.
#[tokio::test]
async fn zeros_are_equal_outside_of_plans() {
    let (_, database) = database().await;
    let mut s = database.session();
    let more = ["f IN (7.0, 8.0, 9.0, 10.0, -f)", "f IN UNNEST([0.0, 7.0, 8.0, 9.0])"];
    let plain = IS_ZERO.into_iter().filter(|condition| !condition.contains("SELECT"));
    for condition in plain.chain(more) {
        let constant =
            format!("SELECT {}", condition.replace("false", "FALSE").replace('f', "(-0.0)"));
        assert_eq!(result_text(&mut s, &constant).await, "true", "{constant}");
        let script = format!(
            "CREATE TABLE t (id INT64, f FLOAT64, is_zero BOOL AS ({condition}) STORED) PRIMARY KEY (id);
             INSERT INTO t (id, f) VALUES (1, 0.0), (2, -0.0)"
        );
        run_script(&mut s, &script).await;
        assert_eq!(result_text(&mut s, "SELECT is_zero FROM t").await, "true\ntrue", "{condition}");
        run_script(&mut s, "DROP TABLE t").await;
    }
    let kept = "SELECT IEEE_DIVIDE(1, NULLIF(x, 1.0)) < 0 FROM UNNEST([-0.0, 1.0]) AS x ORDER BY x";
    assert_eq!(result_text(&mut s, kept).await, "true\nNULL");
}

#[tokio::test]
async fn zeros_of_both_signs_are_equal() {
    let (_, database) = database().await;
    let mut s = database.session();
    run_script(&mut s, "CREATE TABLE t (id INT64, f FLOAT64) PRIMARY KEY (id)").await;
    run_script(&mut s, "INSERT INTO t VALUES (1, 0.0), (2, -0.0), (3, 1.5), (4, NULL)").await;
    run_script(&mut s, "CREATE TABLE g (f FLOAT64) PRIMARY KEY (f); INSERT INTO g VALUES (-0.0)")
        .await;
    check(&mut s, "1\n2").await;
    run_script(&mut s, "CREATE INDEX ByF ON t (f)").await;
    check(&mut s, "1\n2").await;
    // With a UNIQUE index, `f = 0.0` reads a single entry.
    run_script(
        &mut s,
        "DELETE FROM t WHERE id = 1; DROP INDEX ByF; CREATE UNIQUE INDEX ByF ON t (f)",
    )
    .await;
    check(&mut s, "2").await;
    let refused = result_text(&mut s, "INSERT INTO t VALUES (5, 0.0)").await;
    assert!(refused.starts_with("AlreadyExists"), "{refused}");
}
