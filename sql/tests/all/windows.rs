//! Named windows, and the counts of `LIMIT` and `OFFSET`.

use crate::double::{all, answers, database, say};
use sql::{ErrorKind, Session, Value, params};

async fn session() -> Session {
    let mut session = database().await.1.session();
    let script = "CREATE TABLE t (id INT64, team INT64, n INT64) PRIMARY KEY (id);
                  INSERT INTO t VALUES (1, 1, 10), (2, 2, 20), (3, 1, 40), (4, 1, 80)";
    all(&mut session, script).await;
    session
}

#[tokio::test]
async fn a_window_has_the_clauses_of_the_window_that_it_builds_on() {
    let mut s = session().await;
    let clauses = ["PARTITION BY team", "ORDER BY id DESC", "ROWS 1 PRECEDING"];
    let uses = [
        "SELECT SUM(n) OVER ? FROM t ! ORDER BY id",
        "SELECT id FROM t ! ORDER BY SUM(n) OVER ?, id",
        "SELECT id FROM t WHERE TRUE ! QUALIFY SUM(n) OVER ? = 120 ORDER BY id",
        "SELECT MIN(v) FROM (SELECT SUM(n) OVER ? AS v FROM t !) WINDOW w AS ()",
    ];
    for (query, wanted) in uses.into_iter().zip(["50\n20\n120\n80", "2\n1\n4\n3", "3", "20"]) {
        for split in 1..=clauses.len() {
            let (base, own) = (clauses[..split].join(" "), clauses[split..].join(" "));
            for (over, windows) in [
                (format!("(w {own})"), format!("WINDOW w AS ({base})")),
                ("x".to_owned(), format!("WINDOW w AS ({base}), x AS (W {own})")),
                ("(y)".to_owned(), format!("WINDOW w AS ({base}), x AS w, y AS (x {own})")),
            ] {
                let sql = query.replace('?', &over).replace('!', &windows);
                assert_eq!(say(&mut s, &sql).await, wanted, "{sql}");
            }
        }
    }
}

#[tokio::test]
async fn unknown_and_contradictory_windows_are_refused() {
    answers(&mut session().await, &[
        ("SELECT COUNT(*) OVER (w) FROM t", "Syntax: window `w` is not defined"),
        ("SELECT (SELECT COUNT(*) OVER (w)) FROM t WINDOW w AS ()", "Syntax: window `w` is not defined"),
        ("SELECT COUNT(*) OVER w FROM t WINDOW w AS (w)", "Syntax: window `w` is not defined"),
        ("SELECT COUNT(*) OVER w FROM t WINDOW w AS (ORDER BY RANK() OVER (w))", "Syntax: window `w` is not defined"),
        ("SELECT COUNT(*) OVER w FROM t WINDOW w AS (), W AS ()", "Syntax: window `W` is defined twice"),
        ("SELECT COUNT(*) OVER (w PARTITION BY n) FROM t WINDOW w AS ()", "Syntax: PARTITION BY cannot be added"),
        ("SELECT COUNT(*) OVER (w ORDER BY n) FROM t WINDOW w AS (ORDER BY id)", "Syntax: ORDER BY cannot be added"),
        ("SELECT COUNT(*) OVER (w ROWS 1 PRECEDING) FROM t WINDOW w AS (ORDER BY id ROWS 2 PRECEDING)", "Syntax: a frame cannot be added"),
    ]).await;
}

#[tokio::test]
async fn a_null_count_is_refused() {
    let mut s = session().await;
    let null = params(&[("n", Value::Null)]);
    for statement in [
        "SELECT id FROM t ?",
        "SELECT id FROM t WHERE id = 1 ?",
        "SELECT id FROM t WHERE id > 1 ORDER BY id ?",
        "SELECT id FROM t UNION ALL SELECT 9 ?",
        "SELECT ARRAY(SELECT id FROM t ORDER BY id ?)",
        "SELECT id FROM t WHERE EXISTS (SELECT 1 FROM t AS u WHERE u.id > t.id ?)",
        "SELECT id FROM t |> ?",
        "DELETE FROM t WHERE id IN (SELECT id FROM t ORDER BY id ?)",
        "UPDATE t SET n = 0 WHERE id IN (SELECT id FROM t ?)",
        "INSERT INTO t (id) SELECT id + 10 FROM t ?",
    ] {
        for count in ["NULL", "@n", "CAST(@n AS INT64)", "1 + NULLIF(1, 1)"] {
            for clause in [format!("LIMIT {count}"), format!("LIMIT 2 OFFSET {count}")] {
                let sql = statement.replace('?', &clause);
                let error = s.execute_with(&sql, &null).await.expect_err(&sql);
                assert_eq!(error.kind, ErrorKind::OutOfRange, "{sql}: {}", error.message);
            }
        }
    }
    assert_eq!(say(&mut s, "SELECT COUNT(*), SUM(n) FROM t").await, "4|150");
}
