//! Expressions with thousands of operators, which must not overflow the stack.

use crate::universe::{database, result_text, run_script};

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
        assert_eq!(result_text(&mut session, &query).await, count);
    }
    let sum = format!("SELECT {}", chain(5_000, &|n| n.to_string(), " + "));
    assert!(
        result_text(&mut session, &sum).await.starts_with("Limit: an expression has more than 100")
    );
}

/// A chain that is neither rebalanced nor rejected would overflow the stack and crash the process.
#[tokio::test]
async fn long_chains_of_operators_are_safe_in_every_place_of_an_expression() {
    let mut session = database().await.1.session();
    run_script(&mut session, "CREATE TABLE t (id INT64) PRIMARY KEY (id)").await;
    let any = format!("id = 1{}", " OR false".repeat(3_000));
    let insert = format!("INSERT INTO t (id) VALUES (1) THEN RETURN {any}");
    assert_eq!(result_text(&mut session, &insert).await, "true");
    let sum = format!("1{}", " + 1".repeat(3_000));
    for sql in [
        format!("DELETE FROM t WHERE true THEN RETURN {sum}"),
        format!("ALTER TABLE t ADD CONSTRAINT c CHECK (id < {sum})"),
        format!("CREATE VIEW v SQL SECURITY INVOKER AS SELECT {sum} AS n"),
        format!("SELECT WITH(n AS {sum}, n)"),
    ] {
        let actual = result_text(&mut session, &sql).await;
        assert!(actual.contains("more than 100 operators in a row"), "{sql:.40}: {actual:.200}");
    }
}

#[tokio::test]
async fn long_chains_of_suffixes_are_refused() {
    let mut session = database().await.1.session();
    for suffix in [" IS NOT NULL", " IS DISTINCT FROM false", " IN (true)", "::BOOL"] {
        let chain = |count: usize| format!("SELECT true{}", suffix.repeat(count));
        assert_eq!(result_text(&mut session, &chain(100)).await, "true", "{suffix}");
        let refusal = result_text(&mut session, &chain(20_000)).await;
        assert!(refusal.contains("nested too deeply"), "{suffix}: {refusal:.200}");
    }
}

/// The longest join must fit the stack of a thread.
#[tokio::test]
async fn long_joins_and_unions_are_answered_or_refused() {
    let mut session = database().await.1.session();
    let table = "CREATE TABLE t (id INT64) PRIMARY KEY (id); INSERT INTO t (id) VALUES (1), (2)";
    run_script(&mut session, table).await;
    let join = |tables: usize| {
        let more = (1..tables).map(|n| format!(" LEFT JOIN t AS t{n} ON t{n}.id = t0.id"));
        format!("SELECT COUNT(*) FROM t AS t0{}", more.collect::<String>())
    };
    assert_eq!(result_text(&mut session, &join(256)).await, "2");
    let refusal = result_text(&mut session, &join(257)).await;
    assert!(refusal.starts_with("Limit: a FROM clause joins more than 256"), "{refusal:.200}");
    let parts = " UNION ALL SELECT id FROM t".repeat(1_499);
    let union = format!("SELECT COUNT(*) FROM (SELECT id FROM t{parts})");
    assert_eq!(result_text(&mut session, &union).await, "3000");
}

#[tokio::test]
async fn long_chains_of_with_queries_are_answered_or_refused() {
    let mut session = database().await.1.session();
    let chain = |count: usize, body: &str| {
        let link = |n: usize| format!(", w{n} AS ({})", body.replace('…', &format!("w{}", n - 1)));
        let links: String = (1..=count).map(link).collect();
        format!("WITH w0 AS (SELECT 7 AS x){links} SELECT x FROM w{count}")
    };
    let grouped = "SELECT MAX(x) AS x FROM … GROUP BY x ORDER BY x LIMIT 2";
    for body in [grouped, "SELECT 7 AS x FROM UNNEST([7]) AS y WHERE y IN (SELECT x FROM …)"] {
        assert_eq!(result_text(&mut session, &chain(500, body)).await, "7", "{body}");
    }
    let doubled = chain(40, "SELECT x FROM … AS a JOIN … AS b USING (x)");
    assert_eq!(result_text(&mut session, &doubled).await, "7");
    let refused = result_text(&mut session, &chain(1_000, grouped)).await;
    assert!(refused.starts_with("Limit: the statement has more than 1000"), "{refused:.200}");
}

/// Cloud Spanner accepts 75 levels of functions, and 60 of subqueries.
#[tokio::test]
async fn deep_nesting_is_answered_or_refused() {
    let mut session = database().await.1.session();
    for (open, core, close, depth) in [
        ("ABS(", "7", ")", 150),
        ("(", "7", " + 0)", 150),
        ("IF(false OR true, ", "7", ", 0)", 150),
        ("* FROM (SELECT ", "7", ")", 75),
    ] {
        let nest = |depth| format!("SELECT {}{core}{}", open.repeat(depth), close.repeat(depth));
        assert_eq!(result_text(&mut session, &nest(depth)).await, "7", "{open}");
        let refusal = result_text(&mut session, &nest(200)).await;
        assert!(refusal.contains("nested too deeply"), "{open}: {refusal:.200}");
    }
}

/// Each chain is within its limit, but together they would overflow the stack.
#[tokio::test]
async fn chains_within_chains_are_answered_or_refused() {
    let mut session = database().await.1.session();
    let nest = |core: &str, link: &str, links: usize, depth: usize| {
        let chains = format!("{})", link.repeat(links)).repeat(depth);
        format!("SELECT {}{core}{chains} AS x", "(".repeat(depth))
    };
    assert_eq!(result_text(&mut session, &nest("7", " + 0", 99, 47)).await, "7");
    let view = format!("CREATE VIEW v SQL SECURITY INVOKER AS {}", nest("7", " + 0", 99, 30));
    run_script(&mut session, &view).await;
    for sql in [
        nest("7", " + 0", 99, 150),
        nest("7", "::INT64", 490, 150),
        nest("(SELECT x FROM v)", " + 0", 99, 30),
    ] {
        let refusal = result_text(&mut session, &sql).await;
        assert!(refusal.contains("more than 5000 levels"), "{refusal:.200}");
    }
}

/// The stack follows the length of the text, so these forms have few bytes for each level.
#[tokio::test]
async fn short_texts_with_many_levels_fit_their_stack() {
    let mut session = database().await.1.session();
    run_script(&mut session, "CREATE TABLE t (a INT64) PRIMARY KEY (a); INSERT INTO t VALUES (7)")
        .await;
    for levels in [10, 25, 50, 75] {
        let nest = |open: &str, close: &str| {
            format!("SELECT {}a{} FROM t", open.repeat(levels), close.repeat(levels))
        };
        let joined: String = (0..levels).map(|n| format!(",t t{n}")).collect();
        for sql in [
            nest("~~", ""),
            nest("", "+0"),
            nest("(", ")"),
            nest("(", "+0+0+0+0+0+0+0+0)"),
            nest("ABS(", ")"),
            format!("SELECT t.a FROM t{joined}"),
            format!("FROM t{}", "|>SET a=a".repeat(levels)),
            format!("SELECT*FROM{}t{}", "(FROM ".repeat(levels / 2), ")".repeat(levels / 2)),
        ] {
            assert_eq!(result_text(&mut session, &sql).await, "7", "{sql}");
        }
        let unclosed = format!("SELECT{}", "(".repeat(2 * levels));
        assert!(result_text(&mut session, &unclosed).await.starts_with("Syntax"), "{unclosed}");
    }
}

/// With this variable, the next test plants a fault. It ends the process.
#[cfg(feature = "plants")]
pub const PLANTED: &str = "MERIDIAN_TEST_STACK_FAULT";

#[tokio::test]
async fn a_short_text_may_use_a_deep_view_or_function() {
    let deep = format!("{}7{}", "(".repeat(47), format!("{})", " + 0".repeat(99)).repeat(47));
    for (declaration, query) in [
        (format!("CREATE VIEW v SQL SECURITY INVOKER AS SELECT {deep} AS x"), "FROM v"),
        (format!("CREATE FUNCTION f() RETURNS INT64 AS ({deep})"), "SELECT f()"),
    ] {
        let mut session = database().await.1.session();
        run_script(&mut session, &declaration).await;
        #[cfg(feature = "plants")]
        proto::plant::plant_fault(
            std::env::var_os(PLANTED).map(|_| sql::plants::STACK_IGNORES_VIEWS),
        );
        assert_eq!(result_text(&mut session, query).await, "7");
    }
}
