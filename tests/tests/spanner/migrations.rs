//! `UpdateDatabaseDdl` with several statements, over failures and restarts.

use crate::Emulator;
use crate::plain::{PATIENCE, SHOP, rest};
use crate::support::ports::free_port;
use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1::{
    UpdateDatabaseDdlRequest, database_admin_client::DatabaseAdminClient,
};
use serde_json::{Value, json};
use std::time::Instant;
use tonic::transport::Endpoint;
use tonic::{Code, Request, Response};

fn call(port: u16, method: &str, path: &str, body: &Value) -> Value {
    let (status, answer) =
        rest(port, method, path, body.to_string().as_bytes()).expect("an answer");
    assert_eq!(status, 200, "{answer}");
    answer
}

fn schema(port: u16) -> String {
    call(port, "GET", &format!("{SHOP}/ddl"), &json!({}))["statements"].to_string()
}

/// Starts an emulator whose table `t` has two rows with the same value.
fn start(port: u16, data: &str) -> Emulator {
    let emulator = Emulator::start(port, &["--rest-port", "0", "--data", data, "--create", SHOP]);
    let table = json!({"statements": ["CREATE TABLE t (id INT64, v INT64) PRIMARY KEY (id)"]});
    call(port, "PATCH", &format!("{SHOP}/ddl"), &table);
    let session = call(port, "POST", &format!("{SHOP}/sessions"), &json!({}));
    let session = session["name"].as_str().expect("a name");
    let rows = json!({"table": "t", "columns": ["id", "v"], "values": [["1", "7"], ["2", "7"]]});
    let commit =
        json!({"singleUseTransaction": {"readWrite": {}}, "mutations": [{"insert": rows}]});
    call(port, "POST", &format!("{session}:commit"), &commit);
    emulator
}

fn commit_timestamps(operation: &Value) -> usize {
    operation["metadata"]["commitTimestamps"].as_array().map_or(0, Vec::len)
}

#[test]
fn an_operation_counts_the_statements_before_the_one_that_fails() {
    let (folder, port) = (tempfile::tempdir().expect("a temporary folder"), free_port());
    let _emulator = start(port, &folder.path().join("data").display().to_string());
    let statements = [
        "ALTER TABLE t ADD COLUMN w INT64",
        "ANALYZE",
        "CREATE INDEX by_w ON t (w)",
        "CREATE UNIQUE INDEX by_v ON t (v)",
        "ALTER TABLE t ADD COLUMN late INT64",
    ];
    let operation = call(port, "PATCH", &format!("{SHOP}/ddl"), &json!({"statements": statements}));
    assert_eq!((commit_timestamps(&operation), &operation["error"]["code"]), (3, &json!(9)));
    let schema = schema(port);
    assert!(schema.contains("by_w") && !schema.contains("by_v") && !schema.contains("late"));
}

#[tokio::test]
async fn attempts_of_one_call_share_their_operation() {
    let (folder, port) = (tempfile::tempdir().expect("a temporary folder"), free_port());
    let _emulator = start(port, &folder.path().join("data").display().to_string());
    let address = Endpoint::new(format!("http://127.0.0.1:{port}")).expect("valid");
    let mut admin = DatabaseAdminClient::new(address.connect().await.expect("it listens"));
    let mut send = async |id: &str, statement: &str| {
        let (database, statements) = (SHOP.to_owned(), vec![statement.to_owned()]);
        let update = UpdateDatabaseDdlRequest { database, statements, ..Default::default() };
        let mut request = Request::new(update);
        request.metadata_mut().insert("x-goog-spanner-request-id", id.parse().expect("ASCII"));
        admin.update_database_ddl(request).await.map(Response::into_inner).map_err(|e| e.code())
    };
    let index = "CREATE INDEX i ON t (v)";
    let first = send("1.ab.1.1.7.1", index).await.expect("it is valid");
    assert_eq!(send("1.ab.1.1.7.2", index).await, Ok(first));
    assert_eq!(send("1.ab.1.1.8.1", index).await, Err(Code::FailedPrecondition), "another call");
    send("1.ab.1.1.7.1", "CREATE INDEX other ON t (v)").await.expect("it is valid");
    assert!(schema(port).contains("other"), "other statements are no repetition");
}

#[test]
fn a_repeated_request_finds_its_operation_after_a_kill() {
    const INDEXES: usize = 40;
    let indexes = (0..INDEXES).map(|n| format!("CREATE INDEX i{n} ON t (v)"));
    let request = json!({"statements": indexes.collect::<Vec<String>>()});
    let (path, body) = (format!("{SHOP}/ddl"), request.to_string());
    // Begin again if the batch ends before the kill.
    let interrupted = (0..10).find_map(|_| {
        let (folder, port) = (tempfile::tempdir().expect("a temporary folder"), free_port());
        let data = folder.path().join("data").display().to_string();
        let emulator = start(port, &data);
        let answer = std::thread::scope(|scope| {
            let sent = scope.spawn(|| rest(port, "PATCH", &path, body.as_bytes()));
            let began = Instant::now();
            while !schema(port).contains("i0") {
                assert!(began.elapsed() < PATIENCE, "the batch has not begun");
            }
            drop(emulator); // kills it
            sent.join().expect("it does not panic")
        });
        answer.is_err().then_some((folder, data, port))
    });
    let (_folder, data, port) = interrupted.expect("a kill comes in time");
    let _emulator = Emulator::start(port, &["--rest-port", "0", "--data", &data]);
    let mut operation = call(port, "PATCH", &path, &request);
    while operation["done"] != true {
        operation = call(port, "GET", operation["name"].as_str().expect("a name"), &json!({}));
    }
    assert_eq!((commit_timestamps(&operation), &operation["error"]), (INDEXES, &Value::Null));
    assert_eq!(schema(port).matches("CREATE INDEX").count(), INDEXES);
    let operations = call(port, "GET", &format!("{SHOP}/operations"), &json!({}));
    assert_eq!(operations["operations"].as_array().map(Vec::len), Some(2), "{operations}");
}
