//! Tests `meridian emulator --strict`. The cases in `tests/sql/strict` test the rules for SQL.

use crate::plain::{SHOP, rest};
use crate::support::ports::free_port;
use crate::support::{Process, meridian};
use serde_json::{Value, json};
use std::path::Path;

const TABLE: &str = "CREATE TABLE t (a INT64, b INT64, seen TIMESTAMP) PRIMARY KEY (a)";

struct Emulator {
    _process: Process,
    port: u16,
    session: String,
}

impl Emulator {
    fn start(data: &Path, flags: &[&str]) -> Emulator {
        let port = free_port();
        let mut command = meridian();
        command.args(["emulator", "--host-port", &format!("127.0.0.1:{port}"), "--rest-port", "0"]);
        command.args(["--create", SHOP]).args(flags).arg("--data").arg(data);
        let mut process = Process::start(&mut command);
        assert_eq!(process.line().as_deref(), Some("Cloud Spanner emulator running."));
        let (_, session) =
            rest(port, "POST", &format!("{SHOP}/sessions"), b"{}").expect("a session");
        let session = session["name"].as_str().expect("its name").to_owned();
        Emulator { _process: process, port, session }
    }

    /// Returns the message of the error, or `ok`.
    fn send(&self, method: &str, path: &str, body: &Value) -> String {
        let (status, answer) =
            rest(self.port, method, path, body.to_string().as_bytes()).expect(path);
        if status == 200 { "ok".into() } else { answer.to_string() }
    }

    fn change(&self, sql: &str) -> String {
        self.send("PATCH", &format!("{SHOP}/ddl"), &json!({"statements": [sql]}))
    }

    fn query(&self, sql: &str) -> String {
        self.send("POST", &format!("{}:executeSql", self.session), &json!({"sql": sql}))
    }

    fn write(&self, columns: [&str; 2], rows: &[[String; 2]]) -> String {
        let write = json!({"insertOrUpdate": {"table": "t", "columns": columns, "values": rows}});
        let commit = json!({"singleUseTransaction": {"readWrite": {}}, "mutations": [write]});
        self.send("POST", &format!("{}:commit", self.session), &commit)
    }
}

#[track_caller]
fn assert_has(answer: &str, text: &str) {
    assert!(answer.contains(text), "{answer}");
}

#[test]
fn the_flag_applies_to_all_requests_and_stores_nothing() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = folder.path().join("data");
    let strict = Emulator::start(&data, &["--strict"]);
    assert_has(&strict.change(&format!("{TABLE};")), "a semicolon");
    assert_eq!(strict.change(&format!("-- the first table\n{TABLE}")), "ok");
    let create = json!({
        "createStatement": "CREATE DATABASE bank",
        "extraStatements": [TABLE, "CREATE VIEW v SQL SECURITY INVOKER AS SELECT * FROM t"],
    });
    assert_has(&strict.send("POST", "projects/p/instances/i/databases", &create), "in a view");
    assert_has(&strict.query("SELECT NOW()"), "CURRENT_TIMESTAMP()");
    let seen = |text: &str| [["1".to_owned(), text.to_owned()]];
    assert_has(&strict.write(["a", "seen"], &seen("2024-01-01 10:00:00")), "in UTC");
    assert_eq!(strict.write(["a", "seen"], &seen("2024-01-01T10:00:00Z")), "ok");
    let rows: Vec<[String; 2]> = (0..=40_000).map(|a| [a.to_string(), "0".into()]).collect();
    assert_has(&strict.write(["a", "b"], &rows), "at most 80000 mutations");
    assert_eq!(strict.write(["a", "b"], &rows[1..]), "ok");
    assert_eq!(strict.change("ALTER TABLE t ALTER COLUMN b INT64 NOT NULL"), "ok");
    let late = seen("2024-01-02T10:00:00Z");
    assert_has(&strict.write(["a", "seen"], &late), "without the NOT NULL column `b`");
    drop(strict);
    assert_eq!(Emulator::start(&data, &[]).query("SELECT NOW()"), "ok");
}

#[test]
fn mutations_are_counted_as_in_cloud_spanner() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let emulator = Emulator::start(&folder.path().join("data"), &["--strict"]);
    let table = "CREATE TABLE k (id INT64, a INT64, b INT64, c INT64) PRIMARY KEY (id)";
    let computed = "CREATE TABLE g (id INT64, a INT64 DEFAULT (1), b INT64 AS (id + 1) STORED) PRIMARY KEY (id)";
    for sql in [table, computed, "CREATE INDEX by_a ON k (a) STORING (b)"] {
        assert_eq!(emulator.change(sql), "ok");
    }
    let write = |kind: &str, column: &str, value: &str| json!({kind: {"table": "k", "columns": ["id", column], "values": [["1", value]]}});
    for (mutations, count) in [
        (json!([write("insert", "a", "1")]), "4"),
        (json!([{"insert": {"table": "g", "columns": ["id", "a"], "values": [["1", "2"]]}}]), "5"),
        (json!([write("update", "c", "1")]), "2"),
        (json!([write("update", "a", "1")]), "2"),
        (json!([write("update", "a", "2")]), "5"),
        (json!([write("update", "b", "1")]), "4"),
        (json!([write("update", "b", "1")]), "4"),
        (json!([{"delete": {"table": "k", "keySet": {"all": true}}}]), "2"),
    ] {
        let commit = json!({"singleUseTransaction": {"readWrite": {}}, "returnCommitStats": true, "mutations": mutations});
        let path = format!("{}:commit", emulator.session);
        let answer = rest(emulator.port, "POST", &path, commit.to_string().as_bytes());
        assert_eq!(
            answer.expect("an answer").1["commitStats"]["mutationCount"],
            count,
            "{mutations}"
        );
    }

    let partitions = |sql: &str| {
        let request = json!({"sql": sql, "transaction": {"begin": {"readOnly": {}}}});
        emulator.send("POST", &format!("{}:partitionQuery", emulator.session), &request)
    };
    assert_eq!(partitions("SELECT id FROM k WHERE c > 1"), "ok");
    assert_has(&partitions("SELECT id FROM k ORDER BY c"), "not root partitionable");
    assert_has(&partitions("SELECT a.id FROM k a JOIN k b USING (c)"), "not root partitionable");
    let beside_all = "SELECT id FROM k WHERE c > (SELECT AVG(c) FROM k)";
    assert_has(&partitions(beside_all), "not root partitionable");
}

#[test]
fn each_statement_of_an_operation_has_one_timestamp() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let emulator = Emulator::start(&folder.path().join("data"), &[]);
    let statements = [
        TABLE,
        "CREATE INDEX by_parts ON t ((a * 2), (a * 3))",
        "DROP INDEX by_parts",
        "ALTER DATABASE shop SET OPTIONS (strict = true)",
        "CREATE TABLE last (id INT64) PRIMARY KEY (id)",
    ];
    let request = json!({"statements": statements}).to_string();
    let answer = rest(emulator.port, "PATCH", &format!("{SHOP}/ddl"), request.as_bytes());
    let name = answer.expect("an operation").1["name"].as_str().expect("its name").to_owned();
    let operation = || rest(emulator.port, "GET", &name, b"").expect("the operation").1;
    crate::support::node::until("the operation is done", || operation()["done"] == true);
    let timestamps = operation()["metadata"]["commitTimestamps"].as_array().map(Vec::len);
    assert_eq!(timestamps, Some(statements.len()));
    assert_eq!(emulator.query("SELECT id FROM last"), "ok");

    let (all, _) = SHOP.rsplit_once('/').expect("a name");
    let new = json!({"createStatement": "CREATE DATABASE other", "databaseDialect": "POSTGRESQL"});
    assert_eq!(emulator.send("POST", all, &new), "ok");
    let change = |sql: &str| {
        emulator.send("PATCH", &format!("{all}/other/ddl"), &json!({"statements": [sql]}))
    };
    assert_eq!(change("ALTER DATABASE other SET spanner.strict = true"), "ok");
    assert_has(
        &change("CREATE TABLE u (id bigint PRIMARY KEY, n text UNIQUE)"),
        "UNIQUE constraint",
    );
}
