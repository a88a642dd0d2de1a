//! Roles: what sessions with a role can read and write.

use crate::universe::{groups, result_text, run_script};
use sql::{Database, ErrorKind, Mutation, MutationKind, Session, Value};
use tables::read::Span;
use txn::client::TimestampBound;

const STAFF: &str = "
    CREATE TABLE staff (id INT64 NOT NULL, name STRING(50), salary INT64) PRIMARY KEY (id);
    CREATE TABLE secrets (id INT64 NOT NULL) PRIMARY KEY (id);
    INSERT INTO staff VALUES (1, 'Ann', 100), (2, 'Bob', 200);
    CREATE ROLE clerk;
    GRANT SELECT(id, name) ON TABLE staff TO ROLE clerk";

/// Returns a session with no role, after running `STAFF` and then `statements` in it.
async fn session(statements: &str) -> Session {
    let mut session = Database::open(groups().1).await.expect("opens").session();
    run_script(&mut session, STAFF).await;
    run_script(&mut session, statements).await;
    session
}

async fn clerk(session: &Session) -> Session {
    session.database().as_role("clerk").await.expect("it exists").session()
}

/// Checks that a statement fails because the role lacks a privilege.
async fn refuses(session: &mut Session, sql: &str, needed: &str) {
    let answer = result_text(session, sql).await;
    let is_refused = answer.starts_with("PermissionDenied: role `clerk` does not have required");
    assert!(is_refused && answer.contains(needed), "{sql}: {answer}");
}

#[tokio::test]
async fn a_hint_names_no_column_to_a_role() {
    let mut owner = session("GRANT UPDATE(name) ON TABLE staff TO ROLE clerk").await;
    let mut s = clerk(&owner).await;
    let sql = "UPDATE staff SET name = 'Al' WHERE id = 1 THEN RETURN salery";
    for (session, shows) in [(&mut owner, true), (&mut s, false)] {
        let error = session.execute(sql).await.expect_err("there is no such column");
        assert_eq!(error.kind(), ErrorKind::UnknownColumn);
        assert_eq!(error.hint().is_some_and(|hint| hint.contains("salary")), shows);
    }
}

#[tokio::test]
async fn a_failed_expression_quotes_no_hidden_value() {
    let mut owner = session(
        "ALTER TABLE staff ADD COLUMN a DATE AS (IF(name = 'a', CAST(CAST(salary AS STRING) AS DATE), NULL)) STORED;
         ALTER TABLE staff ADD CHECK (IF(name = 'b', CAST(CAST(salary AS STRING) AS BOOL), true));
         GRANT UPDATE(name) ON TABLE staff TO ROLE clerk",
    )
    .await;
    let mut s = clerk(&owner).await;
    for name in ["a", "b"] {
        let sql = format!("UPDATE staff SET name = '{name}' WHERE id = 1");
        for (session, shows) in [(&mut owner, true), (&mut s, false)] {
            let error = session.execute(&sql).await.expect_err("the cast fails");
            assert_eq!(error.to_string().contains("100"), shows, "{error}");
        }
    }
}

#[tokio::test]
async fn a_session_needs_an_existing_role() {
    let owner = session("").await;
    let unknown = owner.database().as_role("nobody").await.err().expect("unknown");
    assert_eq!(
        (unknown.kind(), unknown.message()),
        (ErrorKind::PermissionDenied, "role not found: `nobody`",)
    );
}

#[tokio::test]
async fn no_plan_counts_the_rows_that_a_view_hides() {
    let mut owner = session(
        "INSERT INTO secrets SELECT n FROM UNNEST(GENERATE_ARRAY(1, 300)) AS n;
         CREATE VIEW known SQL SECURITY DEFINER AS SELECT id FROM secrets JOIN staff USING (id);
         CREATE VIEW wrapped SQL SECURITY INVOKER AS SELECT id FROM known;
         GRANT SELECT ON VIEW known, wrapped TO ROLE clerk;
         GRANT DELETE ON TABLE staff TO ROLE clerk;
         ANALYZE",
    )
    .await;
    let mut s = clerk(&owner).await;
    for sql in [
        "SELECT id FROM known WHERE id > 7",
        "SELECT (SELECT MAX(id) FROM wrapped)",
        "DELETE FROM staff WHERE id IN (SELECT id FROM known)",
    ] {
        refuses(&mut s, &format!("EXPLAIN ANALYZE {sql}"), "to get a profile").await;
        for (session, has_estimates) in [(&mut owner, true), (&mut s, false)] {
            let plan = result_text(session, &format!("EXPLAIN {sql}")).await;
            assert!(plan.contains("table=secrets"), "{plan}");
            assert_eq!(plan.contains("estimate="), has_estimates, "{plan}");
        }
    }
    assert!(result_text(&mut s, "EXPLAIN ANALYZE SELECT id FROM staff").await.contains("rows=2"));
    run_script(&mut owner, "GRANT SELECT ON TABLE staff, secrets TO ROLE clerk").await;
    assert!(result_text(&mut s, "EXPLAIN ANALYZE SELECT id FROM known").await.contains("rows=2"));
}

#[tokio::test]
async fn a_condition_that_can_fail_stays_outside_the_view_of_a_definer() {
    for (security, enters) in [("INVOKER", true), ("DEFINER", false)] {
        let query = "SELECT name FROM staff JOIN secrets USING (id)";
        let mut s = session(&format!("CREATE VIEW v SQL SECURITY {security} AS {query}")).await;
        let plan = result_text(&mut s, "EXPLAIN SELECT 1 FROM v WHERE CAST(name AS BOOL)").await;
        assert!(plan.contains("Filter"), "{plan}");
        assert_eq!(plan.contains("IFERROR"), enters, "{plan}");
    }
}

#[tokio::test]
async fn changes_need_their_privileges() {
    let mut owner = session("GRANT INSERT, UPDATE(name) ON TABLE staff TO ROLE clerk").await;
    let mut s = clerk(&owner).await;
    for sql in [
        "INSERT INTO staff (id, name, salary) VALUES (3, 'Cid', 300)",
        "UPDATE staff SET name = 'Zed' WHERE id = 3",
        "INSERT INTO staff (id, name) VALUES (4, 'Dan') THEN RETURN name",
        "INSERT OR UPDATE INTO staff (id, name) VALUES (4, 'Eve')",
    ] {
        let answer = result_text(&mut s, sql).await;
        assert!(["(1 rows)", "Dan"].contains(&&answer[..]), "{sql}: {answer}");
    }
    assert_eq!(result_text(&mut s, "UPDATE staff SET name = 'x' WHERE TRUE").await, "(4 rows)");
    for (sql, needed) in [
        ("UPDATE staff SET salary = 1 WHERE id = 3", "UPDATE on column `salary`"),
        (
            "UPDATE staff SET name = CAST(salary AS STRING) WHERE id = 3",
            "SELECT on column `salary`",
        ),
        ("UPDATE staff SET name = 'y' WHERE salary > 1", "SELECT on column `salary`"),
        ("INSERT INTO staff (id) VALUES (9) THEN RETURN salary", "SELECT on column `salary`"),
        ("INSERT INTO staff (id) SELECT salary FROM staff", "SELECT on column `salary`"),
        ("INSERT OR UPDATE INTO staff (id, salary) VALUES (1, 5)", "UPDATE on column `salary`"),
        ("DELETE FROM staff WHERE id = 3", "it needs DELETE"),
        ("INSERT INTO secrets (id) VALUES (1)", "it needs INSERT"),
    ] {
        refuses(&mut s, sql, needed).await;
    }
    let limited = s.database().clone();
    let deletion = Mutation::new(MutationKind::Delete, "staff", &["id"], vec![Value::from(3_i64)]);
    let refused = limited.apply(vec![deletion.clone()]).await.expect_err("no DELETE");
    assert_eq!(refused.kind(), ErrorKind::PermissionDenied);
    let ddl = result_text(&mut s, "GRANT DELETE ON TABLE staff TO ROLE clerk").await;
    assert!(ddl.starts_with("PermissionDenied: role `clerk` can only run"), "{ddl}");
    run_script(&mut owner, "GRANT DELETE ON TABLE staff TO ROLE clerk").await;
    limited.apply(vec![deletion]).await.expect("it is granted");
    assert_eq!(result_text(&mut s, "DELETE FROM staff WHERE id > 1").await, "(2 rows)");
    run_script(&mut owner, "GRANT SELECT ON TABLE staff TO ROLE clerk").await;
    let absent = "UPDATE staff SET salary = 1 WHERE id = 99";
    refuses(&mut s, absent, "UPDATE on column `salary`").await;
}

#[tokio::test]
async fn a_read_in_the_past_uses_current_rights() {
    let mut owner = session("").await;
    let database = owner.database().clone();
    let before = database.read_only(TimestampBound::Strong).await.expect("begins").timestamp();
    let limited = database.as_role("clerk").await.expect("it exists");
    let read = || async {
        let then = limited.read_only(TimestampBound::ReadTimestamp(before)).await?;
        then.query("SELECT name FROM staff", &sql::Params::new()).await?.collect().await
    };
    assert_eq!(read().await.expect("granted").len(), 2);
    run_script(&mut owner, "REVOKE SELECT ON TABLE staff FROM ROLE clerk").await;
    assert_eq!(read().await.expect_err("revoked").kind(), ErrorKind::PermissionDenied);
}

#[tokio::test]
async fn reads_by_keys_need_the_columns_of_the_key() {
    let owner = session(
        "CREATE INDEX by_salary ON staff (salary); CREATE ROLE namer;
         GRANT SELECT(name) ON TABLE staff TO ROLE namer",
    )
    .await;
    let read = async |role: &str, index: Option<&str>, spans: &[Span], columns: &[usize]| {
        let limited = owner.database().as_role(role).await.expect("it exists");
        let reads = limited.read_only(TimestampBound::Strong).await.expect("begins");
        let table = reads.table("staff").await.expect("it exists");
        let index = index.map(|name| sql::index_of(&table, name).expect("it exists"));
        reads
            .rows_within(&table, index, spans, columns)
            .err()
            .map(|error| error.message().to_owned())
    };
    let (all, one) = ([Span::all()], [Span::Row(vec![Value::from(1_i64)])]);
    assert_eq!(read("clerk", None, &one, &[0, 1]).await, None);
    assert_eq!(read("namer", None, &all, &[1]).await, None);
    let refused = read("namer", None, &one, &[1]).await.expect("the key is not granted");
    assert!(refused.ends_with("SELECT on column `id`"), "{refused}");
    let refused = read("clerk", Some("by_salary"), &all, &[0]).await.expect("nor is this one");
    assert!(refused.ends_with("SELECT on column `salary`"), "{refused}");
}

#[tokio::test]
async fn an_index_tells_a_role_nothing_about_hidden_columns() {
    let script = "CREATE UNIQUE INDEX by_salary ON staff (salary);
        GRANT UPDATE(salary) ON TABLE staff TO ROLE clerk";
    let mut owner = session(script).await;
    let mut s = clerk(&owner).await;
    let forced = "SELECT id FROM staff@{FORCE_INDEX=by_salary}";
    refuses(&mut s, forced, "SELECT on column `salary`").await;
    let sql = "UPDATE staff SET salary = 200 WHERE id = 1";
    for (session, shows) in [(&mut owner, true), (&mut s, false)] {
        let error = session.execute(sql).await.expect_err("Bob has this salary");
        assert_eq!(error.kind(), ErrorKind::AlreadyExists);
        assert_eq!(error.message().contains("(2)"), shows, "{error}");
    }
}
