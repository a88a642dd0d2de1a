//! Partial indexes hold only their rows, and serve the conditions that imply their predicates (K9, K10).

use crate::universe::{Groups, database};
use sql::postgres::{Connection, Start};
use std::sync::Arc;

const JOBS: &str =
    "CREATE TABLE jobs (id smallint PRIMARY KEY, state varchar(9), at timestamptz, name text);
    INSERT INTO jobs SELECT n, CASE WHEN n > 297 THEN 'new' ELSE 'done' END, NULL, 'N' || n
    FROM generate_series(1, 300) AS n";

async fn jobs(index: &str) -> (Arc<Groups>, Connection) {
    let (groups, main) = database().await;
    let database = main.databases().create_postgres("postgres").await.expect("creates");
    database.fix_samples();
    let start = Start { process_id: 1, user: "postgres", is_admin: true, settings: &[] };
    let mut connection = Connection::new(database, &start).expect("connects");
    for text in
        JOBS.split(';').chain([&format!("CREATE INDEX part ON jobs {index}")[..], "ANALYZE"])
    {
        ask(&mut connection, text, &[]).await;
    }
    (groups, connection)
}

async fn ask(connection: &mut Connection, text: &str, values: &[&str]) -> String {
    let answer =
        connection.ask_with(text, &Vec::from_iter(values.iter().map(|&of| of.into()))).await;
    assert!(answer.error.is_none(), "{text}: {:?}", answer.error);
    Vec::from_iter(answer.rows.into_iter().flatten().flatten()).join("\n")
}

#[tokio::test]
async fn an_index_serves_only_conditions_that_imply_its_predicate() {
    for (index, filter, values, count, is_used) in [
        ("(name) WHERE state = 'new'", "state = 'new'", &[][..], "3", true),
        ("(name) WHERE state = 'new'", "'new' = state AND id > 298", &[], "2", true),
        ("(name) WHERE state = 'new'", "name = 'N1'", &[], "1", false),
        (
            "(name) WHERE state = 'new'",
            "name = 'N1' AND (state = 'new' OR id > 0)",
            &[],
            "1",
            false,
        ),
        ("(name) WHERE state IN ('new', 'old')", "state = $1", &["new"], "3", true),
        (
            "(name) WHERE state IN ('new', 'old')",
            "state = $1 AND name = 'N1'",
            &["done"],
            "1",
            false,
        ),
        (
            "(lower(name)) WHERE state = 'new'",
            "lower(name) = 'n299' AND state = 'new'",
            &[],
            "1",
            true,
        ),
        ("(name) WHERE state IN ('new', 'old')", "state IN ('old', $1)", &["new"], "3", true),
        ("(name) WHERE state IN ('new', 'old')", "state IN ('new', 'done')", &[], "300", false),
        ("(name) WHERE id > 290", "id >= $1", &["291"], "10", true),
        ("(name) WHERE id > 290", "id >= $1", &["290"], "11", false),
        ("(name) WHERE id > 290", "id < 295", &[], "294", false),
        ("(lower(name)) WHERE state = 'new'", "lower(name) = 'n1'", &[], "1", false),
        (
            "(name) WHERE at IS NULL AND state = 'new'",
            "state = 'new' AND at IS NULL",
            &[],
            "3",
            true,
        ),
    ] {
        let (_groups, mut connection) = jobs(index).await;
        let query = format!("SELECT count(*) FROM jobs /*@ FORCE_INDEX = part */ WHERE {filter}");
        assert_eq!(ask(&mut connection, &query, values).await, count, "{index}: {filter}");
        let plan = ask(&mut connection, &format!("EXPLAIN {query}"), values).await;
        assert_eq!(plan.contains("index=part"), is_used, "{index}: {filter}\n{plan}");
    }
}

#[tokio::test]
async fn an_index_has_entries_only_for_its_rows() {
    let (groups, mut connection) = jobs("(name) WHERE state = 'new'").await;
    let before = groups.rows();
    assert!(before < 400, "{before} keys");
    ask(&mut connection, "UPDATE jobs SET state = 'new' WHERE id <= 10", &[]).await;
    ask(&mut connection, "UPDATE jobs SET state = 'done' WHERE id = 300", &[]).await;
    assert_eq!(groups.rows(), before + 9);
}

/// Another session would compute such a predicate differently.
#[tokio::test]
async fn an_index_whose_predicate_depends_on_the_session_holds_all_rows() {
    let (groups, _connection) = jobs("(name) WHERE at > '2020-01-01'").await;
    assert!(groups.rows() > 600);
}

#[tokio::test]
async fn an_index_of_a_temporary_table_gets_its_earlier_rows() {
    let (_groups, mut connection) = jobs("(name) WHERE id = 1").await;
    for (index, filter) in
        [("(name) WHERE id > 1", "name = 'N2' AND id > 1"), ("((id + 0))", "id + 0 = 2")]
    {
        let create = format!("CREATE INDEX own ON copy {index}");
        for text in
            ["BEGIN", "CREATE TEMP TABLE copy ON COMMIT DROP AS SELECT * FROM jobs", &create]
        {
            ask(&mut connection, text, &[]).await;
        }
        let query = format!("SELECT id FROM copy /*@ FORCE_INDEX = own */ WHERE {filter}");
        assert_eq!(ask(&mut connection, &query, &[]).await, "2", "{index}");
        ask(&mut connection, "COMMIT", &[]).await;
    }
    let columns =
        "SELECT column_name FROM information_schema.index_columns WHERE index_name = 'part'";
    assert_eq!(ask(&mut connection, columns, &[]).await, "name");
}
