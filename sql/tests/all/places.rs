//! A statement asks to leave the thread of its connection before work that may be long (Q11).

use crate::universe::{groups, run_script};
use sql::on_connection;
use sql::{Database, Databases, Params, Value};
use std::future::poll_fn;
use std::sync::Arc;

const SCHEMA: &str = "
    CREATE TABLE plain (id INT64, n INT64 DEFAULT (7)) PRIMARY KEY (id);
    CREATE TABLE computed (id INT64, n INT64 AS (LENGTH(REPEAT('a', id))) STORED) PRIMARY KEY (id);
    CREATE TABLE checked (id INT64, CHECK (REPEAT('a', id) != 'b')) PRIMARY KEY (id);
    CREATE TABLE parent (id INT64) PRIMARY KEY (id);
    CREATE TABLE child (id INT64, n INT64) PRIMARY KEY (id, n), INTERLEAVE IN PARENT parent ON DELETE CASCADE";

/// Takes the steps of a server for an untyped parameter.
async fn leaves(database: &Arc<Database>, sql: &str, value: Value) -> bool {
    let txn = database.begin_transaction(None).await.expect("begins");
    let params = Params::from([("p".to_owned(), value)]);
    let mut work = Box::pin(async {
        let parsed = database.parse_for_server(sql).await.expect(sql);
        database.infer_parameters(&parsed, &[]).await;
        database.leave_unless_short(&parsed, &params).await;
        txn.run_parsed(&parsed, &params).await.expect(sql).collect().await.expect(sql);
    });
    let mut has_left = false;
    poll_fn(|context| {
        if has_left {
            return work.as_mut().poll(context);
        }
        let polled;
        (polled, has_left) = on_connection(|| work.as_mut().poll(context));
        polled
    })
    .await;
    has_left
}

#[tokio::test]
async fn only_a_kept_and_cheap_statement_stays() {
    // Any statement leaves after some milliseconds, unless the stopwatch of a simulation stands still.
    let client = groups().1;
    let databases = Databases::simulated(client.clone()).of_client(client);
    let database = databases.open("main").await.expect("opens");
    run_script(&mut database.session(), SCHEMA).await;
    const BY_KEY: &str = "SELECT n + 1 FROM plain WHERE id = @p";
    for (sql, is_long) in [
        (BY_KEY, false),
        ("INSERT plain (id) VALUES (@p)", false),
        ("INSERT parent (id) VALUES (@p)", false),
        ("DELETE plain WHERE id = @p", false),
        ("SELECT REPEAT('a', n) FROM plain WHERE id = @p", true),
        ("INSERT computed (id) VALUES (@p)", true),
        ("INSERT checked (id) VALUES (@p)", true),
        ("DELETE parent WHERE id = @p", true),
    ] {
        assert!(leaves(&database, sql, 1.into()).await, "a new text: {sql}");
        assert_eq!(leaves(&database, sql, 2.into()).await, is_long, "{sql}");
    }
    assert!(leaves(&database, BY_KEY, 2.5.into()).await, "another type needs another plan");
}
