//! A database with PostgreSQL's dialect, through the Cloud Spanner API (G35).

use crate::plain::rest;
use crate::support::ports::free_port;
use crate::support::{Process, meridian};
use serde_json::{Value, json};

#[test]
fn the_api_creates_changes_and_reads_such_a_database() {
    let (folder, port) = (tempfile::tempdir().expect("a folder"), free_port());
    let mut command = meridian();
    command.args(["emulator", "--rest-port=0", &format!("--host-port=127.0.0.1:{port}"), "--data"]);
    let mut emulator = Process::start(command.arg(folder.path().join("data")));
    assert_eq!(emulator.line().as_deref(), Some("Cloud Spanner emulator running."));
    let call = |method: &str, path: &str, body: Value| {
        let (status, answer) =
            rest(port, method, path, body.to_string().as_bytes()).expect("an answer");
        assert!(status == 200 && answer["error"].is_null(), "{method} {path}: {answer}");
        answer
    };
    let (all, shop) = (
        "projects/p/instances/default/databases",
        "projects/p/instances/default/databases/my-shop",
    );
    call(
        "POST",
        all,
        json!({ "createStatement": "CREATE DATABASE \"my-shop\"", "databaseDialect": "POSTGRESQL" }),
    );
    assert_eq!(call("GET", shop, json!({}))["databaseDialect"], "POSTGRESQL");
    let statements = [
        "CREATE TABLE items (\n  id bigint NOT NULL,\n  price numeric,\n  tags jsonb,\n  CONSTRAINT items_pkey PRIMARY KEY (id)\n)",
        "CREATE INDEX by_price ON items (price DESC)",
    ];
    let changed = call("PATCH", &format!("{shop}/ddl"), json!({ "statements": statements }));
    assert_eq!(
        changed["metadata"]["commitTimestamps"].as_array().map(Vec::len),
        Some(2),
        "{changed}"
    );
    assert_eq!(call("GET", &format!("{shop}/ddl"), json!({}))["statements"], json!(statements));

    let session = call("POST", &format!("{shop}/sessions"), json!({}));
    let on = |verb: &str, body| {
        call("POST", &format!("{}:{verb}", session["name"].as_str().expect("a name")), body)
    };
    let insert = json!({ "table": "items", "columns": ["id", "price", "tags"], "values": [["1", "1.50", "{\"b\":1,\"a\":2}"]] });
    on(
        "commit",
        json!({ "singleUseTransaction": { "readWrite": {} }, "mutations": [{ "insert": insert }] }),
    );
    let numeric = json!({ "code": "NUMERIC", "typeAnnotation": "PG_NUMERIC" });
    let sql = "SELECT price * $2 AS total, tags FROM items WHERE id = $1";
    let found = on(
        "executeSql",
        json!({ "sql": sql, "params": { "p1": "1", "p2": "2" }, "paramTypes": { "p2": numeric } }),
    );
    assert_eq!(found["rows"], json!([["3.00", "{\"a\": 2, \"b\": 1}"]]));
    let fields = &found["metadata"]["rowType"]["fields"];
    assert_eq!(
        (&fields[0]["type"], &fields[1]["type"]["typeAnnotation"]),
        (&numeric, &json!("PG_JSONB"))
    );
}
