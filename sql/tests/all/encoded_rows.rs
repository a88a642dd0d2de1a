//! Rows that a loader has encoded have the effect of an `INSERT`.

use crate::universe::{database, result_text, run_script};
use sql::RowEncoder;
use sql::{Transaction, Value};

/// Inserts two rows after a change. Returns the error's kind, and the rows of a query.
async fn effect(change: &str, query: &str, is_encoded: bool) -> (Option<sql::ErrorKind>, String) {
    let database = database().await.1;
    let mut session = database.session();
    run_script(&mut session, "CREATE TABLE t (id INT64, name STRING(4)) PRIMARY KEY (id)").await;
    let encoder =
        &RowEncoder::new(database.catalog().await.table("t").expect("exists")).expect("is plain");
    assert_eq!(encoder.encode(&[Value::Int64(1), "too long".into()]), None);
    let rows = &[1, 3].map(|id| encoder.encode(&[Value::Int64(id), "abc".into()]).expect("fits"));
    run_script(&mut session, change).await;
    let error = if is_encoded {
        database
            .run(|txn: Transaction| async move { txn.insert_encoded(encoder, rows).await })
            .await
            .err()
    } else {
        session.execute("INSERT INTO t (id, name) VALUES (1, 'abc'), (3, 'abc')").await.err()
    };
    (error.map(|error| error.kind()), result_text(&mut session, query).await)
}

#[tokio::test]
async fn encoded_rows_obey_what_has_changed_since_their_encoding() {
    let all = "SELECT * FROM t ORDER BY id";
    for (change, query, fails) in [
        ("SELECT 1", all, false),
        ("INSERT INTO t (id) VALUES (2)", all, false),
        ("INSERT INTO t (id) VALUES (3)", all, true),
        ("CREATE INDEX i ON t (name)", "SELECT id FROM t@{FORCE_INDEX=i} ORDER BY id", false),
        ("ALTER TABLE t ADD COLUMN n INT64 AS (id + 1) STORED", all, false),
        ("ALTER TABLE t ALTER COLUMN name STRING(2)", all, true),
        ("DROP TABLE t; CREATE TABLE t (id INT64, name STRING(4)) PRIMARY KEY (id)", all, false),
    ] {
        let expected = effect(change, query, false).await;
        assert_eq!(expected.0.is_some(), fails, "{change}");
        assert_eq!(effect(change, query, true).await, expected, "{change}");
    }
}
