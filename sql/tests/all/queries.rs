//! Compares the results of random queries with those of the naive evaluator.

use crate::double::{all, answers, database, say};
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

#[tokio::test]
async fn conditions_and_counts_of_null_are_right() {
    let (_, database) = database().await;
    let mut session = database.session();
    all(
        &mut session,
        "CREATE TABLE a (id INT64, n INT64) PRIMARY KEY (id);
         CREATE TABLE b (id INT64, n INT64) PRIMARY KEY (id);
         INSERT INTO b VALUES (1, 1)",
    )
    .await;
    let no_rows = "SELECT COUNT(DISTINCT a.n), COUNT(DISTINCT a.id) FROM b LEFT JOIN a ON false";
    let no_members = "SELECT 0 FROM b AS o WHERE 0 NOT IN (SELECT 0 FROM b WHERE
        CAST(NULL AS INT64) NOT IN (SELECT 3 FROM b) OR NOT (o.n NOT IN (3, 0)))";
    answers(&mut session, &[(no_rows, "0|0"), (no_members, "0")]).await;
}

/// DataFusion returns a wrong result for this query.
#[tokio::test]
async fn a_condition_with_two_subqueries_and_an_outer_column_is_answered() {
    let (_, database) = database().await;
    let mut session = database.session();
    all(
        &mut session,
        "CREATE TABLE a (id INT64, y INT64) PRIMARY KEY (id);
         CREATE TABLE c (id INT64, n INT64) PRIMARY KEY (id);
         INSERT INTO a VALUES (3, 2);
         INSERT INTO c VALUES (-1, NULL)",
    )
    .await;
    let two_marks = "SELECT 0 FROM a WHERE EXISTS (SELECT 1 FROM a AS t1 WHERE
        0 NOT IN (SELECT MAX(t2.n) OVER (PARTITION BY t2.n) FROM c AS t2) OR t1.id IN (0, a.y))";
    assert_eq!(say(&mut session, two_marks).await, "");
    all(&mut session, "INSERT INTO a VALUES (2, 7)").await;
    assert_eq!(say(&mut session, two_marks).await, "0");
}

/// A chain of n operators parses to a tree of depth n, and deep trees need a lot of stack.
#[tokio::test]
async fn long_conditions_are_planned_and_long_sums_are_refused() {
    let (_, database) = database().await;
    let mut session = database.session();
    let chain = |count: i64, term: &dyn Fn(i64) -> String, operator: &str| {
        (0..count).map(term).collect::<Vec<String>>().join(operator)
    };
    let any = chain(3_000, &|n| format!("x = {n}"), " OR ");
    let none = chain(3_000, &|n| format!("x <> {n}"), " AND ");
    for (condition, count) in [(any, "1"), (none, "0")] {
        let query = format!("SELECT COUNT(*) FROM (SELECT 2999 AS x) WHERE {condition}");
        assert_eq!(say(&mut session, &query).await, count);
    }
    let sum = format!("SELECT {}", chain(5_000, &|n| n.to_string(), " + "));
    assert!(say(&mut session, &sum).await.starts_with("Limit: an expression has more than 100"));
}

/// After `LIMIT` or an outer join, a column can have a mask for NULLs although it has no NULL.
#[tokio::test]
async fn functions_accept_columns_whose_nulls_were_removed() {
    let sql = "SELECT GREATEST(x, y), LEAST(x, y), CONCAT(s, t) FROM (SELECT * FROM
        UNNEST([STRUCT(2 AS x, 3 AS y, 'a' AS s, 'b' AS t), (NULL, NULL, NULL, NULL)]) LIMIT 1)";
    answers(&mut database().await.1.session(), &[(sql, "3|2|ab")]).await;
}

#[tokio::test]
async fn the_timestamps_of_one_day_are_sorted_and_grouped() {
    let mut session = database().await.1.session();
    let script = "CREATE TABLE e (id INT64, seen TIMESTAMP) PRIMARY KEY (id);
        INSERT INTO e VALUES (1, '2024-01-01 01:00:00Z'), (2, '2024-01-01 02:00:00Z'),
          (3, '2024-01-01 01:00:00Z'), (4, '2024-01-02 00:00:00Z')";
    all(&mut session, script).await;
    let day = "FROM (SELECT * FROM e ORDER BY id LIMIT 9) WHERE DATE(seen) = '2024-01-01'";
    answers(
        &mut session,
        &[
            (&format!("SELECT id {day} ORDER BY seen DESC, id"), "2\n1\n3"),
            (&format!("SELECT COUNT(*) {day} GROUP BY seen ORDER BY 1"), "1\n2"),
        ],
    )
    .await;
}

#[tokio::test]
async fn the_sign_of_an_integer_is_an_integer_wherever_it_is_used() {
    answers(&mut database().await.1.session(), &[
        ("SELECT CAST(SIGN(x) AS BOOL), SIGN(x) & 1, REPEAT('a', SIGN(x) + 1) FROM UNNEST([-5, 0, 7]) AS x ORDER BY x",
         "true|1|\nfalse|0|a\ntrue|1|aa"),
        ("SELECT [4, 5][OFFSET(SIGN(9))], SIGN(NULL), SIGN(-2.5), SIGN(NUMERIC '0.1'), SIGN(CAST(2 AS FLOAT32))", "5|NULL|-1|1|1"),
    ]).await;
}

#[tokio::test]
async fn a_subquery_sees_the_converted_type_of_an_outer_column() {
    let mut session = database().await.1.session();
    let script = "CREATE TABLE b (id INT64 NOT NULL, y NUMERIC, f FLOAT64) PRIMARY KEY (id);
        INSERT INTO b VALUES (3, 3, CAST('nan' AS FLOAT64))";
    all(&mut session, script).await;
    answers(&mut session, &[
        ("SELECT id FROM b WHERE 0 IN (SELECT 0 FROM (SELECT IF(true, 0, b.y) AS c FROM b AS t) AS t
            WHERE 3 NOT IN (SELECT id FROM b WHERE 3 = 0 + t.c))", "3"),
        ("SELECT (SELECT COUNT(*) FROM b WHERE t.c > id) FROM (SELECT IF(id < 0, 0, f) AS c FROM b) AS t", "0"),
    ]).await;
}

#[tokio::test]
async fn a_distinct_constant_can_have_a_limit() {
    let mut session = database().await.1.session();
    all(
        &mut session,
        "CREATE TABLE b (id INT64 NOT NULL) PRIMARY KEY (id); INSERT INTO b VALUES (1)",
    )
    .await;
    let sql = "SELECT 1 NOT IN (SELECT (SELECT 0 FROM b AS t) FROM b
        WHERE 2 IN (SELECT 0 FROM b) OR id >= 0 UNION DISTINCT SELECT 0 FROM b) FROM b";
    answers(&mut session, &[(sql, "true")]).await;
}

#[tokio::test]
async fn a_page_is_sorted_again_by_more_keys() {
    let mut session = database().await.1.session();
    let rows: Vec<String> = (0..9).map(|id| format!("({id}, {id}, 7)")).collect();
    let script = format!(
        "CREATE TABLE a (id INT64, x INT64, y INT64) PRIMARY KEY (id); INSERT INTO a VALUES {}",
        rows.join(", ")
    );
    all(&mut session, &script).await;
    let sql = "SELECT y, n FROM (SELECT MIN(y) AS y, MAX(id) AS n FROM a GROUP BY x ORDER BY y LIMIT 20) ORDER BY y, n";
    let wanted: Vec<String> = (0..9).map(|id| format!("7|{id}")).collect();
    assert_eq!(say(&mut session, sql).await, wanted.join("\n"));
}

#[tokio::test]
async fn distinct_floats_in_an_array_are_sorted_like_rows() {
    let floats = "FROM UNNEST([1, 0.0, -0.0, CAST('nan' AS FLOAT64), -1]) AS x";
    let array = format!("(SELECT ARRAY_AGG(DISTINCT x ORDER BY x) {floats})");
    answers(
        &mut database().await.1.session(),
        &[
            (
                &format!("SELECT e FROM UNNEST({array}) AS e WITH OFFSET AS o ORDER BY o"),
                "NaN\n-1\n0\n1",
            ),
            (&format!("SELECT e FROM UNNEST({array}) AS e WHERE e < 0"), "-1"),
            (&format!("SELECT ARRAY_AGG(DISTINCT x ORDER BY x DESC)[OFFSET(0)] {floats}"), "1"),
        ],
    )
    .await;
}

#[tokio::test]
async fn windows_can_use_equal_and_constant_columns() {
    let mut session = database().await.1.session();
    let script = "CREATE TABLE a (id INT64, n INT64) PRIMARY KEY (id);
        INSERT INTO a VALUES (1, 5), (2, 5), (3, -5)";
    all(&mut session, script).await;
    answers(&mut session, &[
        ("SELECT a.id, COUNT(*) OVER (PARTITION BY ABS(b.n), a.id) FROM a JOIN a AS b ON a.n = b.n
            ORDER BY 1", "1|2\n1|2\n2|2\n2|2\n3|1"),
        ("SELECT n, ROW_NUMBER() OVER (PARTITION BY ABS(c), id > 1 ORDER BY id)
            FROM (SELECT n, n AS c, id FROM a) ORDER BY id", "5|1\n5|1\n-5|2"),
        ("SELECT id, COUNT(*) OVER (PARTITION BY n) FROM a WHERE ABS(n) = n ORDER BY id", "1|2\n2|2"),
        ("SELECT LAG(n) OVER (ORDER BY n) FROM (SELECT * FROM a UNION ALL SELECT * FROM a WHERE n = -5)
            WHERE id < n + 9 ORDER BY 1", "NULL\n-5\n-5\n5"),
    ]).await;
}
