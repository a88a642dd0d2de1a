//! Short statements whose plans or values grow exponentially. Each must be answered or rejected
//! promptly.

use crate::universe::{assert_answers, database, result_text, run_script};
use sql::Session;

const TOO_DEEP: &str = "Limit: subqueries in expressions are nested more than 25 deep";

async fn session() -> Session {
    let mut session = database().await.1.session();
    let script = "CREATE TABLE t (id INT64, b BOOL) PRIMARY KEY (id);
                  INSERT INTO t (id, b) VALUES (1, TRUE)";
    run_script(&mut session, script).await;
    session
}

/// Substitutes `inner` for the `$` in `form`, then repeats with the result, `depth` times in all.
fn nested(form: &str, inner: &str, depth: usize) -> String {
    (0..depth).fold(inner.to_owned(), |inner, _| form.replace('$', &inner))
}

/// Builds a chain of `WITH` queries. `$` in `form` stands for the previous query.
fn chain(form: &str, length: usize) -> String {
    let step = |n: usize| format!(", c{} AS ({})", n + 1, form.replace('$', &format!("c{n}")));
    let steps: String = (0..length).map(step).collect();
    format!("WITH c0 AS (SELECT id FROM t){steps} SELECT id FROM c{length}")
}

#[tokio::test]
async fn subqueries_in_expressions_have_a_greatest_depth() {
    let filtered = "SELECT id FROM t WHERE id IN ($)";
    assert_answers(
        &mut session().await,
        &[
            (&nested("SELECT ($)", "SELECT 1", 25), "1"),
            (&nested("SELECT ($)", "SELECT 1", 26), TOO_DEEP),
            (&nested(filtered, "SELECT 1", 25), "1"),
            (&nested(filtered, "SELECT 1", 26), TOO_DEEP),
            (&nested("SELECT id FROM t WHERE EXISTS ($)", "SELECT 1", 26), TOO_DEEP),
            (&chain("SELECT (SELECT id FROM $) AS id", 40), "1"),
            (&nested("SELECT id FROM ($)", "SELECT id FROM t", 20), "1"),
        ],
    )
    .await;
}

#[tokio::test]
async fn operands_are_not_copied() {
    let value = |form: &str, depth: usize| format!("SELECT {} FROM t", nested(form, "b", depth));
    let twice = "SELECT id FROM $ UNION ALL SELECT id FROM $";
    assert_answers(
        &mut session().await,
        &[
            (&value("COALESCE($, b)", 6), "true"),
            (&value("COALESCE($, b)", 20), "true"),
            (&value("IFNULL($, b)", 20), "true"),
            (&value("IFNULL(b, $)", 20), "true"),
            (&value("NVL($, b)", 3), "true"),
            (&value("NVL($, b)", 20), "true"),
            (&value("NVL2($, b, b)", 20), "true"),
            (&value("($ BETWEEN b AND TRUE)", 20), "true"),
            (&value("($ IN (b, TRUE))", 20), "true"),
            (&value("($ IN UNNEST([b, TRUE]))", 20), "true"),
            (&value("b IN (SELECT $ FROM t)", 10), "true"),
            (&nested("SELECT b FROM t WHERE b NOT IN ($)", "SELECT b FROM t", 10), "true"),
            (&chain(twice, 2), "1\n1\n1\n1"),
            (&chain(twice, 100), "Limit: "),
        ],
    )
    .await;
}

#[tokio::test]
async fn nested_conditions_do_not_multiply() {
    let by_uuid = "CASE $ WHEN NEW_UUID() THEN NEW_UUID() WHEN NEW_UUID() THEN NEW_UUID() END";
    let value = |form: &str, depth: usize| format!("SELECT {} FROM t", nested(form, "b", depth));
    assert_answers(
        &mut session().await,
        &[
            (&value("IF($ IS NOT NULL, b, id > 1)", 30), "true"),
            (&value("IF($, id > 1, b)", 31), "false"),
            (&value("CASE WHEN $ THEN id > 1 WHEN id > 0 THEN b END", 30), "true"),
            (&value("(IF($, id, 0) = 1)", 20), "true"),
            (&value("(IF($ OR id > 1, 1, 0) = 1)", 20), "true"),
            (&value("IF(IF($, id, 0), b, id > 1)", 15), "true"),
            (&value("COALESCE($, id > 1)", 9), "true"),
            (&format!("SELECT {} FROM t", nested("IF($ > 0, id, id + 1)", "id", 30)), "1"),
            (&format!("SELECT {} IS NULL FROM t", nested(by_uuid, "NEW_UUID()", 20)), "true"),
            (&chain("SELECT IF((SELECT id FROM $), b, id > 1) AS id FROM t", 12), "true"),
            (&value("IF(id > 1, id > 2, $)", 45), "true"),
            ("SELECT IF(IF(b, NULL, b), 1, 2) FROM t", "2"),
            ("SELECT IF(IF(b, id > 1, b), DIV(1, id - 1), 2) FROM t", "2"),
        ],
    )
    .await;
}

#[tokio::test]
async fn a_case_with_many_constant_results_is_answered() {
    let case = |result: &str, otherwise: &str| {
        let branch = |n: usize| format!(" WHEN id + {n} > 500 THEN {result}");
        let branches: String = (0..600).map(branch).collect();
        format!("CASE{branches} ELSE {otherwise} END")
    };
    assert_answers(
        &mut session().await,
        &[
            (&format!("SELECT {} FROM t", case("FALSE", "TRUE")), "false"),
            (&format!("SELECT id FROM t WHERE {} = 'a'", case("'a'", "'b'")), "1"),
        ],
    )
    .await;
}

#[tokio::test]
async fn rounded_operands_are_not_copied() {
    let value = |form: &str, depth: usize| format!("SELECT {} FROM t", nested(form, "b", depth));
    let floor = "FLOOR(IF($, 1.5, id))";
    let date = "IF($, DATE '2020-01-01', NULL)";
    assert_answers(
        &mut session().await,
        &[
            (&value(&format!("{floor} = 1"), 3), "true"),
            (&value(&format!("{floor} = 1"), 16), "true"),
            (&value(&format!("{floor} IS DISTINCT FROM 2"), 10), "true"),
            (&value(&format!("{floor} IN (1, 3, 5)"), 7), "true"),
            (&value(&format!("EXTRACT(YEAR FROM {date}) = 2020"), 16), "true"),
            (&value(&format!("EXTRACT(WEEK FROM {date}) < 9"), 16), "true"),
            (&value("NVL($, b)", 12), "true"),
            (&format!("SELECT {} = 1 FROM t", nested("FLOOR($)", "id + 0.5", 20)), "true"),
        ],
    )
    .await;
}

#[tokio::test]
async fn a_query_uses_a_limited_number_of_views() {
    let mut session = session().await;
    let view = |name: &str, of: &str, uses: usize| {
        let query = vec![format!("SELECT x.id FROM {of} AS x"); uses].join(" UNION ALL ");
        format!("CREATE VIEW {name} SQL SECURITY INVOKER AS {query}")
    };
    run_script(&mut session, &view("one", "t", 1)).await;
    run_script(&mut session, &view("many", "one", 40)).await;
    assert_eq!(result_text(&mut session, "SELECT COUNT(*) FROM many").await, "40");
    let refused = result_text(&mut session, &view("most", "many", 40)).await;
    assert!(refused.contains("uses tables and views more than 1000 times"), "{refused}");
}

#[tokio::test]
async fn long_chains_without_copies_are_answered() {
    let doubled = chain("SELECT id + id AS id FROM $", 30);
    let joins: String = (0..18).map(|n| format!(" FULL JOIN t AS t{n} USING (id)")).collect();
    assert_answers(
        &mut session().await,
        &[
            (&format!("{doubled} WHERE id > 0"), "1073741824"),
            (&format!("{doubled} WHERE id < 0"), ""),
            (&format!("SELECT id FROM t{joins}"), "1"),
        ],
    )
    .await;
}

#[tokio::test]
async fn a_chain_of_not_in_is_answered() {
    let mut session = session().await;
    let script = "CREATE TABLE u (id INT64 NOT NULL) PRIMARY KEY (id);
                  INSERT INTO u (id) VALUES (1), (2)";
    run_script(&mut session, script).await;
    let query = chain("SELECT id FROM u WHERE id NOT IN (SELECT id FROM $)", 8);
    assert_eq!(result_text(&mut session, &query).await, "1");
}

#[tokio::test]
async fn huge_values_are_refused_before_they_are_built() {
    let too_long = |name: &str| format!("OutOfRange: the result of {name} is longer than 10485760");
    let (long, rows) = ("REPEAT('x', 1000000)", "UNNEST(GENERATE_ARRAY(1, 10000)) AS n");
    let grown = |value: &str, first: &str| {
        nested(&format!("SELECT {value} AS s FROM ($)"), &format!("SELECT {first} AS s FROM t"), 18)
    };
    let (text, bytes) = ("CAST(id AS STRING)", "CAST(CAST(id AS STRING) AS BYTES)");
    let array = "[REPEAT('x', 1000 * id)]";
    assert_answers(
        &mut session().await,
        &[
            (&grown("CONCAT(s, s, s, s)", text), &too_long("CONCAT or ||")),
            (&grown("s || s || s || s", text), &too_long("CONCAT or ||")),
            (&grown("s || s || s || s", bytes), &too_long("CONCAT or ||")),
            (&grown("ARRAY_CONCAT(s, s, s, s)", array), &too_long("ARRAY_CONCAT")),
            (&format!("SELECT LENGTH(REPEAT('x', 10485759) || {text}) FROM t"), "10485760"),
            (
                &format!("SELECT ARRAY_TO_STRING(SPLIT(REPEAT('a', 10000), ''), {long})"),
                &too_long("ARRAY_TO_STRING"),
            ),
            (
                &format!("SELECT STRING_AGG(b'a', REPEAT(b'x', 1000000)) FROM {rows}"),
                &too_long("STRING_AGG"),
            ),
        ],
    )
    .await;
}

/// A copy of a constant for each row would take 140 MB.
#[tokio::test]
async fn rows_share_a_large_constant_but_not_their_own_values() {
    let mut session = session().await;
    session.database().set_query_memory_limit(32 << 20);
    let text = "REPEAT('x', 140000)";
    let over = |items: &str| format!("SELECT {items} FROM UNNEST(GENERATE_ARRAY(1, 1000)) AS n");
    assert_answers(
        &mut session,
        &[
            (&over(&format!("MAX(LENGTH(IF(n > 1, {text}, CAST(n AS STRING))))")), "140000"),
            (&over("SUM(ARRAY_POSITION(GENERATE_ARRAY(1, 17000), n))"), "500500"),
            (&over(&format!("COUNTIF(STARTS_WITH({text}, CAST(n AS STRING)))")), "0"),
            (
                &(over(&format!("{text} || CAST(n AS STRING)")) + " ORDER BY 1"),
                "Limit: the query exceeds the memory limit of 32 MiB",
            ),
        ],
    )
    .await;
}

/// The rows share the constant until they leave the engine, and then come in small pages.
#[tokio::test]
async fn a_large_constant_leaves_in_small_pages() {
    let sql = "SELECT n, GENERATE_ARRAY(1, 17000) FROM UNNEST(GENERATE_ARRAY(1, 10000)) AS n";
    let mut result = session().await.execute(sql).await.expect("it runs");
    let first = result.next_batch().await.expect("it reads").expect("it has rows");
    assert_eq!(first.len(), 2);
}
