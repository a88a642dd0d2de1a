//! Views, named schemas and row deletion policies in the Rust API.

use crate::universe::{groups, result_text, run_script};
use sql::catalog::Statements;
use sql::{Database, ErrorKind, Session, Type};
use std::time::Duration;

async fn session() -> Session {
    Database::open(groups().1).await.expect("opens").session()
}

const SONGS: &str = "
    CREATE TABLE songs (id INT64 NOT NULL, title STRING(99), plays INT64, singer INT64) PRIMARY KEY (id);
    INSERT INTO songs VALUES (1, 'One', 10, 1), (2, 'Two', 200, 1), (3, 'Three', 30, 2)";

#[tokio::test]
async fn a_replaced_view_is_written_after_the_views_that_it_reads() {
    let database = Database::open(groups().1).await.expect("opens");
    let mut s = database.session();
    run_script(&mut s, SONGS).await;
    run_script(
        &mut s,
        "CREATE VIEW a SQL SECURITY INVOKER AS SELECT songs.id FROM songs;
         CREATE VIEW b SQL SECURITY INVOKER AS SELECT songs.id FROM songs;
         CREATE OR REPLACE VIEW a SQL SECURITY INVOKER AS SELECT b.id FROM b",
    )
    .await;
    let catalog = database.catalog().await;
    let views = Statements::new(&catalog).elements().split_off(1);
    assert!(views[0].contains("VIEW b") && views[1].contains("VIEW a"), "{views:?}");
}

#[tokio::test]
async fn statements_with_names_of_a_named_schema_run_again() {
    let database = Database::open(groups().1).await.expect("opens");
    run_script(
        &mut database.session(),
        "CREATE SCHEMA sales;
         CREATE TABLE sales.leads (id INT64 NOT NULL, CHECK (id > 0)) PRIMARY KEY (id);
         ALTER TABLE sales.leads RENAME TO contacts, ADD SYNONYM sales.leads",
    )
    .await;
    let catalog = database.catalog().await;
    let mut copy = session().await;
    run_script(&mut copy, &Statements::new(&catalog).all().join(";\n")).await;
    let refused = result_text(&mut copy, "INSERT INTO sales.leads (id) VALUES (0)").await;
    assert!(refused.contains("`contacts` breaks constraint `CK_sales_leads_"), "{refused}");
    let refused = result_text(&mut copy, "DROP SCHEMA sales").await;
    assert!(refused.contains("it contains `sales.leads`"), "{refused}");
}

#[tokio::test]
async fn parameters_are_found_in_all_parts_of_a_statement() {
    let database = Database::open(groups().1).await.expect("opens");
    run_script(&mut database.session(), SONGS).await;
    for sql in [
        "INSERT INTO songs (id) VALUES (@a) THEN RETURN id = @b",
        "UPDATE songs SET plays = @a WHERE TRUE THEN RETURN id = @b",
        "DELETE FROM songs WHERE id = @a THEN RETURN id = @b",
    ] {
        let found = database.parameters(sql).await.expect(sql);
        let expected = ["a", "b"].map(|name| (name.to_owned(), Some(Type::Int64)));
        assert_eq!(found, expected.into(), "{sql}");
    }
}

#[tokio::test]
async fn old_rows_expire() {
    let database = Database::open(groups().1).await.expect("opens");
    let mut s = database.session();
    run_script(
        &mut s,
        "CREATE TABLE t (id INT64 NOT NULL, at TIMESTAMP) PRIMARY KEY (id),
           ROW DELETION POLICY (OLDER_THAN(at, INTERVAL 30 DAY));
         INSERT INTO t VALUES (1, '1960-01-01'), (2, NULL), (3, '2999-01-01')",
    )
    .await;
    assert_eq!(database.expire().await, Ok(1));
    assert_eq!(result_text(&mut s, "SELECT id FROM t ORDER BY id").await, "2\n3");
    run_script(
        &mut s,
        "ALTER TABLE t DROP ROW DELETION POLICY; INSERT INTO t VALUES (1, '1960-01-01')",
    )
    .await;
    assert_eq!(database.expire().await, Ok(0));
}

#[tokio::test]
async fn the_worker_deletes_old_rows_at_its_start_and_once_an_hour() {
    let (groups, client) = groups();
    let database = Database::open(client.clone()).await.expect("opens");
    let mut s = database.session();
    // The clock begins at 2023-11-14T22:13:20Z, so row 2 expires after half an hour.
    run_script(
        &mut s,
        "CREATE TABLE t (id INT64 NOT NULL, at TIMESTAMP) PRIMARY KEY (id),
           ROW DELETION POLICY (OLDER_THAN(at, INTERVAL 1 DAY));
         INSERT INTO t VALUES (1, '2023-11-01'), (2, '2023-11-13 22:43:20'), (3, '2023-11-14 22:00:00')",
    )
    .await;
    let now_us = || client.now().expect("a clock").latest().micros();
    let began_us = now_us();
    let minutes = || (now_us() - began_us) / 60_000_000;
    groups.time.skip_pauses_of(Duration::from_secs(5)); // the worker's polling interval
    let mut work = std::pin::pin!(database.databases().work());
    for (minute, kept) in [(0, "2\n3"), (60, "3")] {
        let before = groups.rows();
        let deleted = async {
            while groups.rows() >= before && minutes() <= minute {
                tokio::task::yield_now().await;
            }
        };
        tokio::select! {
            () = &mut work => unreachable!("the worker does not end"),
            () = deleted => {}
        }
        assert_eq!(minutes(), minute);
        assert_eq!(result_text(&mut s, "SELECT id FROM t ORDER BY id").await, kept);
    }
}

/// C5: an expired row is kept if it has child rows that must be kept, or if a foreign key refers to
/// it. All other expired rows are deleted.
#[tokio::test]
async fn old_rows_in_use_stay() {
    let database = Database::open(groups().1).await.expect("opens");
    let mut s = database.session();
    run_script(
        &mut s,
        "CREATE TABLE t (id INT64 NOT NULL, at TIMESTAMP) PRIMARY KEY (id),
           ROW DELETION POLICY (OLDER_THAN(at, INTERVAL 30 DAY));
         CREATE TABLE c (id INT64 NOT NULL, n INT64 NOT NULL) PRIMARY KEY (id, n),
           INTERLEAVE IN PARENT t;
         CREATE TABLE f (id INT64, t INT64, FOREIGN KEY (t) REFERENCES t (id)) PRIMARY KEY (id);
         INSERT INTO t VALUES (1, '1960-01-01'), (2, '1960-01-01'), (3, '1960-01-01');
         INSERT INTO c VALUES (1, 1);
         INSERT INTO f VALUES (1, 2)",
    )
    .await;
    assert_eq!(database.expire().await, Ok(1));
    assert_eq!(result_text(&mut s, "SELECT id FROM t ORDER BY id").await, "1\n2");
}

/// Runs the examples from the table "Features of Cloud Spanner" in `docs/reference/limits.md`.
#[tokio::test]
async fn differences_from_cloud_spanner_are_refused_by_name() {
    let manual = include_str!("../../../docs/reference/limits.md");
    let (_, section) = manual.split_once("## Features of Cloud Spanner").expect("a section");
    let lines = section.lines().take_while(|line| !line.starts_with('#'));
    let rows: Vec<&str> = lines.filter(|line| line.starts_with("| `")).collect();
    assert!(!rows.is_empty());
    let mut s = session().await;
    run_script(&mut s, "CREATE TABLE t (id INT64) PRIMARY KEY (id)").await;
    for row in rows {
        let cells: Vec<&str> = row.split('|').collect();
        let name = cells[2].trim().trim_matches('`').to_lowercase();
        for sql in cells[1].split('`').skip(1).step_by(2) {
            let error = s.execute(sql).await.map(drop).expect_err(sql);
            let is_refused =
                matches!(error.kind(), ErrorKind::Unsupported | ErrorKind::UnknownFunction);
            assert!(
                is_refused && error.message().to_lowercase().contains(&name),
                "{sql}: {error:?}"
            );
        }
    }
}
