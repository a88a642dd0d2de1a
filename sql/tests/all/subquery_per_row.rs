//! Subqueries that run once for each row of the outer query.

use crate::universe::{assert_answers, database, result_text, run_script};
use sql::Session;

const SCHEMA: &str = "
    CREATE TABLE customers (id INT64 NOT NULL, name STRING(9), since INT64, tags ARRAY<STRING(9)>) PRIMARY KEY (id);
    CREATE TABLE orders (id INT64 NOT NULL, customer INT64, day INT64, units INT64) PRIMARY KEY (id);
    CREATE TABLE lines (id INT64 NOT NULL, purchase INT64, sku STRING(9)) PRIMARY KEY (id);
    INSERT INTO customers (id, name, since, tags) VALUES
      (1, 'Ann', 3, ['red', 'new']), (2, 'Bob', 1, []), (3, 'Cyd', NULL, NULL), (4, 'Ann', 0, ['old']);
    INSERT INTO orders (id, customer, day, units) VALUES
      (10, 1, 5, 7), (11, 1, 2, 5), (12, 2, 4, NULL), (13, NULL, 4, 2), (14, 1, 9, 0), (15, 2, 4, 1);
    INSERT INTO lines (id, purchase, sku) VALUES (1, 10, 'tea'), (2, 10, 'cup'), (3, 12, 'tea'), (4, 14, 'pot');";

async fn session() -> Session {
    let (_, database) = database().await;
    let mut session = database.session();
    run_script(&mut session, SCHEMA).await;
    session
}

/// The name of the step in `EXPLAIN`.
const STEP: &str = "Subquery: for each";
/// Whether the customer `c` has an order after its start, in a form that no join can compute.
const ORDERS_LATER: &str =
    "EXISTS (SELECT day FROM orders WHERE day > c.since EXCEPT DISTINCT SELECT c.id)";

/// Checks the answers, and that each query uses the step.
async fn assert_answers_per_row(session: &mut Session, expected: &[(&str, &str)]) {
    assert_answers(session, expected).await;
    for (query, _) in expected {
        let plan = result_text(session, &format!("EXPLAIN {query}")).await;
        assert!(plan.contains(STEP), "{query}: {plan}");
    }
}

#[tokio::test]
async fn in_is_null_if_a_null_leaves_the_answer_open() {
    let rows = "(SELECT units FROM orders WHERE customer = c.id EXCEPT DISTINCT SELECT c.id + 10)";
    let query = |left: &str| format!("SELECT {left} {rows} FROM customers c ORDER BY id");
    let expected = [
        (&query("5 IN")[..], "true\nNULL\nfalse\nfalse"),
        (&query("since NOT IN"), "true\nfalse\ntrue\ntrue"),
        (&query("NULLIF(id, 1) IN"), "NULL\nNULL\nfalse\nfalse"),
    ];
    assert_answers_per_row(&mut session().await, &expected).await;
}

#[tokio::test]
async fn the_subquery_can_stand_in_every_clause() {
    let queries = [
        ("SELECT id FROM customers c ORDER BY ?, id DESC", "3\n4\n2\n1"),
        ("SELECT COUNTIF(?) FROM customers c", "3"),
        (
            "SELECT ? AS later, COUNT(*) FROM customers c GROUP BY later ORDER BY 1",
            "false|1\ntrue|3",
        ),
        ("SELECT since FROM customers c GROUP BY id, since HAVING NOT ?", "NULL"),
        ("SELECT COUNT(*) OVER (PARTITION BY ?) FROM customers c ORDER BY 1", "1\n3\n3\n3"),
        (
            "SELECT c.id, l.id FROM customers c LEFT JOIN lines l ON l.id = c.id AND NOT ? ORDER BY 1",
            "1|NULL\n2|NULL\n3|3\n4|NULL",
        ),
    ];
    let mut s = session().await;
    for (query, answer) in queries {
        assert_answers_per_row(&mut s, &[(&query.replace('?', ORDERS_LATER), answer)]).await;
    }
}

#[tokio::test]
async fn values_keep_their_types() {
    let value = |list: &str| {
        format!(
            "SELECT (SELECT {list} UNION ALL SELECT {list} LIMIT 1) FROM customers c WHERE id = 1"
        )
    };
    let expected = [
        (&value("c.tags")[..], r#"["red","new"]"#),
        (&value("c.name || '!'"), "Ann!"),
        (&value("c.since / 2"), "1.5"),
        (&value("TO_JSON(c.tags)"), r#"["red","new"]"#),
        (
            &value("IF(c.id = 1, CURRENT_TIMESTAMP(), NULL)")
                .replace(") FROM", ") = CURRENT_TIMESTAMP() FROM"),
            "true",
        ),
    ];
    assert_answers_per_row(&mut session().await, &expected).await;
}

#[tokio::test]
async fn several_rows_fail_only_for_outer_rows_that_other_conditions_keep() {
    let query = |id: i64| {
        format!(
            "SELECT id FROM customers c WHERE id = {id} AND
               (SELECT c.id UNION ALL SELECT day FROM orders WHERE customer = c.id) > 0"
        )
    };
    let several = "OutOfRange: Scalar subquery returned more than one row";
    assert_answers_per_row(&mut session().await, &[(&query(4), "4"), (&query(1), several)]).await;
}

#[tokio::test]
async fn a_branch_that_is_not_taken_does_not_fail() {
    let query = |value: &str, id: i64| {
        format!("SELECT IF(id = {id}, {value}, 0) FROM customers c ORDER BY id")
    };
    let days = "(SELECT c.id UNION ALL SELECT day FROM orders WHERE customer = c.id)";
    let share = "(SELECT DIV(6, c.since) EXCEPT DISTINCT SELECT c.id)";
    let expected = [
        (&query(days, 4)[..], "0\n0\n0\n4"),
        (&query(share, 1), "2\n0\n0\n0"),
        (&query(share, 4), "OutOfRange: division by zero"),
    ];
    assert_answers_per_row(&mut session().await, &expected).await;
}

#[tokio::test]
async fn the_subquery_can_unnest_an_outer_array() {
    let query = "SELECT id FROM customers c
        WHERE EXISTS (SELECT tag FROM UNNEST(c.tags) AS tag EXCEPT DISTINCT SELECT IF(c.id = 4, 'old', 'red'))";
    let nested = format!("SELECT (SELECT COUNT(*) FROM lines l WHERE l.id < 3 AND EXISTS
        (SELECT 1 FROM UNNEST([l.id, 7]) AS n WHERE n > c.id * 2)) FROM customers c WHERE {ORDERS_LATER} ORDER BY id");
    assert_answers_per_row(&mut session().await, &[(query, "1"), (&nested, "2\n2\n0")]).await;
}

#[tokio::test]
async fn a_struct_with_nan_is_in_no_subquery() {
    let rows =
        "(SELECT id, IF(id = 1, CAST('nan' AS FLOAT64), 0.5) AS f FROM customers WHERE id < 3)";
    let query = |members: &str| format!("SELECT id FROM {rows} AS c WHERE (id, f) IN ({members})");
    let mut s = session().await;
    assert_answers(&mut s, &[(&query(&format!("SELECT (id, f) FROM {rows}")), "2")]).await;
    let own = query("SELECT (c.id, c.f) UNION ALL SELECT (c.id, 2.0)");
    assert_answers_per_row(&mut s, &[(&own, "2")]).await;
}

#[tokio::test]
async fn random_values_are_not_remembered() {
    let query = "SELECT COUNT(DISTINCT (SELECT GENERATE_UUID() EXCEPT DISTINCT SELECT c.name)) FROM customers c";
    assert_answers_per_row(&mut session().await, &[(query, "4")]).await;
}

#[tokio::test]
async fn many_rows_get_their_own_values() {
    let query = "SELECT COUNT(*), COUNTIF(twice = 2 * k) FROM (
        SELECT k, (SELECT SUM(n) FROM (SELECT k AS n UNION ALL SELECT k)) AS twice
        FROM (SELECT MOD(i, 7) AS k FROM UNNEST(GENERATE_ARRAY(1, 200)) AS i))";
    assert_answers_per_row(&mut session().await, &[(query, "200|200")]).await;
}

#[tokio::test]
async fn a_change_does_not_see_its_own_writes() {
    let mut s = session().await;
    let earlier = "(SELECT SUM(n) FROM (SELECT since AS n FROM customers WHERE id < c.id UNION ALL SELECT 10))";
    run_script(&mut s, &format!("UPDATE customers c SET since = {earlier} WHERE true")).await;
    assert_eq!(
        result_text(&mut s, "SELECT since FROM customers ORDER BY id").await,
        "10\n13\n14\n14"
    );
}

#[tokio::test]
async fn a_role_needs_the_columns_that_the_subquery_reads() {
    let mut s = session().await;
    let grants = "CREATE ROLE clerk; GRANT SELECT (id, since) ON TABLE customers TO ROLE clerk;
                  GRANT SELECT (id) ON TABLE orders TO ROLE clerk; SET ROLE clerk";
    run_script(&mut s, grants).await;
    let query = format!("SELECT COUNT(*) FROM customers c WHERE {ORDERS_LATER}");
    let refused = result_text(&mut s, &query).await;
    assert!(refused.contains("it needs SELECT on column `day`"), "{refused}");
    run_script(
        &mut s,
        "RESET ROLE; GRANT SELECT (day) ON TABLE orders TO ROLE clerk; SET ROLE clerk",
    )
    .await;
    assert_answers_per_row(&mut s, &[(&query, "3")]).await;
}

#[tokio::test]
async fn a_subquery_without_outer_columns_runs_once() {
    let mut s = session().await;
    let simple = "SELECT id FROM customers c WHERE id IN (SELECT customer FROM orders)";
    let steps = async |s: &mut Session, query: &str| {
        result_text(s, &format!("EXPLAIN {query}")).await.matches(STEP).count()
    };
    assert_eq!(steps(&mut s, simple).await, 0);
    assert_eq!(steps(&mut s, &format!("{simple} AND {ORDERS_LATER}")).await, 1);
}

#[tokio::test]
async fn a_recursion_reads_a_table_without_an_index_once() {
    let (_, database) = database().await;
    let chain = "CREATE TABLE links (id INT64, up INT64) PRIMARY KEY (id);
                 INSERT INTO links SELECT n, n - 1 FROM generate_series(1, 50) AS n";
    run_script(&mut database.session(), chain).await;
    let query = "WITH RECURSIVE r (n) AS (SELECT 0 UNION ALL SELECT id FROM links JOIN r ON up = n)
                 SELECT MAX(n) FROM r";
    let before = database.rows_read();
    assert_eq!(result_text(&mut database.session(), query).await, "50");
    let read = database.rows_read() - before;
    assert!(read <= 100, "{read} rows were read; the samples and one scan have at most 100");
}
