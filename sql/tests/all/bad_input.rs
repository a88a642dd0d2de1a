//! Invalid declarations and values: the error names the column and its position, and nothing is
//! written.

use crate::universe::{Groups, database, run_script};
use sql::{Params, Position, Session, Value, params};
use std::sync::Arc;

const FORTY_DIGITS: &str = "1234567890123456789012345678901234567890";

/// A database with the table `t`, which has one row.
struct Fixture {
    groups: Arc<Groups>,
    session: Session,
    params: Params,
}

impl Fixture {
    async fn new() -> Fixture {
        let (groups, database) = database().await;
        let mut session = database.session();
        run_script(
            &mut session,
            "CREATE TABLE t (id INT64 NOT NULL, n NUMERIC, doc JSON, tags ARRAY<STRING(MAX)>)
               PRIMARY KEY (id);
             INSERT INTO t (id) VALUES (1)",
        )
        .await;
        Fixture { groups, session, params: Params::new() }
    }

    /// Runs a one-line statement, which must fail without committing. The error message must begin
    /// with `message`, and the error must point at the first occurrence of `token` in the
    /// statement. Returns the hint.
    async fn refuses(&mut self, sql: &str, message: &str, token: &str) -> String {
        self.groups.request_counts();
        let result = self.session.execute_with(sql, &self.params).await;
        let error = result.map(drop).expect_err(sql);
        assert!(error.message().starts_with(message), "{sql}: {error}");
        let column = sql.find(token).expect("the statement has the place") as u32 + 1;
        assert_eq!(error.position(), Some(Position { line: 1, column }), "{}", error.render(sql));
        assert_eq!(self.groups.request_counts().2, 0, "{sql} has committed");
        error.hint().unwrap_or_default().to_owned()
    }
}

#[tokio::test]
async fn a_bad_default_is_shown_at_its_column() {
    let mut db = Fixture::new().await;
    let long = format!("NUMERIC DEFAULT ({FORTY_DIGITS})");
    for (rest, message) in [
        ("INT64 DEFAULT ('x')", "column `v` is INT64, but its expression is STRING"),
        ("STRING(2) DEFAULT ('long')", "the default of column `v`: a value of 4 characters"),
        ("DATE DEFAULT (DATE 'x')", "the default of column `v`: cannot read 'x' as DATE"),
        ("FLOAT64 DEFAULT (1 / 0)", "the default of column `v`: division by zero"),
        (&long[..], "the default of column `v`: cannot read '1234567890"),
    ] {
        let column = format!("v {rest}");
        let create = format!("CREATE TABLE v (id INT64 DEFAULT (1), {column}) PRIMARY KEY (id)");
        db.refuses(&create, message, &column).await;
        db.refuses(&format!("ALTER TABLE t ADD COLUMN {column}"), message, &column).await;
    }
    let set = "ALTER TABLE t ALTER COLUMN n SET DEFAULT ('x')";
    db.refuses(set, "column `n` is NUMERIC, but its expression is STRING", "n SET").await;
}

#[tokio::test]
async fn a_circle_of_generated_columns_is_shown_at_its_first_column() {
    let mut db = Fixture::new().await;
    let circle = "generated columns depend on each other in a circle";
    let own = "ALTER TABLE t ADD COLUMN v INT64 AS (v + 1) STORED";
    db.refuses(own, &format!("{circle}: `v`"), "v INT64").await;
    // `a` and `b` depend on each other. `c` depends on `a` but is not in the cycle, so the error
    // does not name it.
    let two = "CREATE TABLE u (id INT64, c INT64 AS (a) STORED, a INT64 AS (b + 1) STORED, \
               b INT64 AS (a + 1) STORED) PRIMARY KEY (id)";
    db.refuses(two, &format!("{circle}: `a`, `b`"), "a INT64").await;
}

#[tokio::test]
async fn a_bad_literal_is_shown_with_its_column() {
    let mut db = Fixture::new().await;
    let (number, deep) =
        (format!("'{FORTY_DIGITS}'"), format!("'{}{}'", "[".repeat(1_000), "]".repeat(1_000)));
    let digits = "at most 29 digits before the decimal point";
    for (column, prefix, literal, limit) in [
        ("n", "", FORTY_DIGITS, digits),
        ("n", "NUMERIC ", &number[..], digits),
        ("doc", "JSON ", &deep[..], "more than 80 arrays and objects"),
    ] {
        let message = format!("column `{column}` of table `t`: cannot read '");
        for sql in [
            format!("INSERT INTO t (id, {column}) VALUES (2, NULL), (3, {prefix}{literal})"),
            format!("UPDATE t SET {column} = {prefix}{literal} WHERE id = 1"),
        ] {
            let hint = db.refuses(&sql, &message, literal).await;
            assert!(hint.contains(limit), "{sql}: {hint}");
        }
    }
}

#[tokio::test]
async fn an_array_above_the_limit_is_shown_at_its_column() {
    let mut db = Fixture::new().await;
    // The encoding adds a tag byte and three length bytes to each element, plus one byte for the
    // element count.
    let tags = Value::Array(vec![Value::from("x".repeat(1 << 20)); 10]);
    db.params = params(&[("big", tags)]);
    let message = "column `tags`: a value is 10485801 bytes long; the limit is 10485760";
    for sql in [
        "INSERT INTO t (id, n, tags) VALUES (2, 1, NULL), (3, 1, @big)",
        "UPDATE t SET n = 1, tags = @big WHERE id = 1",
    ] {
        db.refuses(sql, message, "tags").await;
    }
}

#[tokio::test]
async fn a_view_cannot_read_a_dropped_table_or_column() {
    let mut db = Fixture::new().await;
    let view = "CREATE VIEW v SQL SECURITY INVOKER AS SELECT x.n FROM t AS x";
    run_script(&mut db.session, view).await;
    db.refuses("DROP TABLE t", "cannot drop table `t`: view `v` uses it", "t").await;
    let message = "cannot drop or rename column `n`: view `v` uses it";
    db.refuses("ALTER TABLE t DROP COLUMN n", message, "n").await;
    run_script(&mut db.session, "DROP VIEW v; DROP TABLE t").await;
    db.refuses(view, "table `t` does not exist", "t AS x").await;
}
