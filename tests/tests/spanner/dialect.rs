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
        "CREATE TABLE items (\n  id bigint NOT NULL,\n  price numeric,\n  tags jsonb,\n  PRIMARY KEY(id)\n)",
        "CREATE INDEX by_price ON items (price DESC)",
        "CREATE CHANGE STREAM news FOR items(price)",
    ];
    let changed = call("PATCH", &format!("{shop}/ddl"), json!({ "statements": statements }));
    assert_eq!(
        changed["metadata"]["commitTimestamps"].as_array().map(Vec::len),
        Some(3),
        "{changed}"
    );
    assert_eq!(call("GET", &format!("{shop}/ddl"), json!({}))["statements"], json!(statements));

    let session = call("POST", &format!("{shop}/sessions"), json!({}));
    let on = |verb: &str, body| {
        call("POST", &format!("{}:{verb}", session["name"].as_str().expect("a name")), body)
    };
    let insert = json!({ "table": "items", "columns": ["id", "price", "tags"], "values": [["1", "1.50", "{\"b\":1,\"a\":2}"]] });
    let commit = |insert| {
        let body = json!({ "singleUseTransaction": { "readWrite": {} }, "mutations": [{ "insert": insert }] });
        on("commit", body)["commitTimestamp"].clone()
    };
    let at = commit(insert);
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
    let all = json!({ "table": "items", "columns": ["price", "tags"], "keySet": { "all": true } });
    let read = &on("read", all)["metadata"]["rowType"]["fields"];
    assert_eq!([&read[0]["type"], &read[1]["type"]], [&fields[0]["type"], &fields[1]["type"]]);

    let record = |token: &Value| {
        let sql = "SELECT * FROM spanner.read_json_news($1, $1, $2, 1000, NULL)";
        let types = json!({ "p1": { "code": "TIMESTAMP" }, "p2": { "code": "STRING" } });
        let parts = on(
            "executeStreamingSql",
            json!({ "sql": sql, "params": { "p1": at, "p2": token }, "paramTypes": types }),
        );
        parts[0]["result"]["values"][0]
            .as_str()
            .unwrap_or_else(|| panic!("{parts}"))
            .parse::<Value>()
            .expect("JSON")
    };
    let data = &record(
        &record(&Value::Null)["child_partitions_record"]["child_partitions"][0]["token"],
    )["data_change_record"];
    assert_eq!(
        data["mods"],
        json!([{ "keys": { "id": "1" }, "new_values": { "price": "1.50" }, "old_values": {} }])
    );
    assert_eq!(
        data["column_types"][1]["type"],
        json!({ "code": "NUMERIC", "type_annotation": "PG_NUMERIC" })
    );
    assert_eq!(data["number_of_records_in_transaction"], 1);

    let wide =
        "CREATE TABLE wide (id int PRIMARY KEY CHECK (id::integer > 0), at timestamptz UNIQUE)";
    call("PATCH", &format!("{shop}/ddl"), json!({ "statements": [wide] }));
    let sql = "SELECT table_catalog, spanner_type FROM information_schema.columns WHERE table_name = 'wide' AND column_name = 'id'";
    assert_eq!(on("executeSql", json!({ "sql": sql }))["rows"], json!([["my-shop", "bigint"]]));
    let moment = "2026-03-01T00:00:00.123456789Z";
    commit(json!({ "table": "wide", "columns": ["id", "at"], "values": [["5000000000", moment]] }));
    let keys = json!({ "table": "wide", "index": "wide_at_key", "columns": ["id"], "keySet": { "keys": [[moment]] } });
    assert_eq!(on("read", keys)["rows"], json!([["5000000000"]]));
    let sql = "SELECT at, 2147483647 + 1, 1 << 40, substr('abc', id::int - 4999999998) FROM wide";
    assert_eq!(
        on("executeSql", json!({ "sql": sql }))["rows"],
        json!([[moment, "2147483648", "1099511627776", "bc"]])
    );
}
