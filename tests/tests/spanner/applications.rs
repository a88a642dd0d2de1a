//! Change streams, partitions and the text of a schema.

use crate::plain::{Client, SHOP, TwoDatabases, connect, query, rest, session};
use crate::repetitions::by_id;
use crate::support::Process;
use crate::support::ports::free_port;
use crate::support::servers::Servers;
use crate::{client, expect};
use googleapis_tonic_google_spanner_v1::google::spanner::v1 as api;
use prost_types::Value;
use prost_types::value::Kind;
use serde_json::{Value as Json, json};
use std::io::Write;
use std::process::Stdio;
use tonic::{Code, Status};

pub fn call(server: &TwoDatabases, method: &str, path: &str, body: &Json) -> Json {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let (status, answer) = rest(server.rest_port, method, path, body.as_bytes()).expect("answers");
    assert!(status == 200 && answer["error"].is_null(), "{path}: {answer}");
    answer
}

pub fn change_schema(server: &TwoDatabases, statements: &[&str]) {
    call(server, "PATCH", &format!("{SHOP}/ddl"), &json!({ "statements": statements }));
}

/// Inserts rows, and returns the commit timestamp.
pub fn insert(
    server: &TwoDatabases,
    session: &str,
    table: &str,
    columns: &[&str],
    values: &Json,
) -> String {
    let mutations = json!([{ "insert": { "table": table, "columns": columns, "values": values } }]);
    let options = json!({ "transactionTag": "stock" });
    let body = json!({ "singleUseTransaction": { "readWrite": {} }, "mutations": mutations, "requestOptions": options });
    call(server, "POST", &format!("{session}:commit"), &body)["commitTimestamp"]
        .as_str()
        .expect("a time")
        .into()
}

fn plain(value: Value) -> Json {
    match value.kind {
        Some(Kind::StringValue(text)) => text.into(),
        Some(Kind::BoolValue(value)) => value.into(),
        Some(Kind::ListValue(list)) => list.values.into_iter().map(plain).collect(),
        _ => Json::Null,
    }
}

/// Each value of a streamed result, with the request that resumes after its message.
async fn streamed(
    client: &mut Client,
    request: api::ExecuteSqlRequest,
) -> Result<Vec<(Json, api::ExecuteSqlRequest)>, Status> {
    let mut messages = client.execute_streaming_sql(request.clone()).await?.into_inner();
    let mut all = Vec::new();
    while let Some(message) = messages.message().await? {
        let resumed =
            api::ExecuteSqlRequest { resume_token: message.resume_token, ..request.clone() };
        all.extend(message.values.into_iter().map(|value| (plain(value), resumed.clone())));
    }
    Ok(all)
}

#[tokio::test]
async fn a_change_stream_has_one_partition_and_resumes_after_each_record() {
    let server = TwoDatabases::start();
    let client = &mut connect(server.port).await;
    let session = &session(client, SHOP).await;
    change_schema(
        &server,
        &["CREATE CHANGE STREAM s FOR t", "ALTER DATABASE shop SET OPTIONS (strict = true)"],
    );
    let [first, last] =
        ["1", "2"].map(|key| insert(&server, session, "t", &["a"], &json!([[key]])));
    let read = |start: &str, token: &str, heartbeat: u32| {
        query(
            session,
            &format!(
                "SELECT ChangeRecord FROM READ_s('{start}', '{last}', heartbeat_milliseconds => {heartbeat}, partition_token => {token})"
            ),
        )
    };
    let children = streamed(client, read(&first, "NULL", 100)).await.expect("reads");
    assert_eq!(children.len(), 1);
    let token = &children[0].0[0][2][0][2][0][0].to_string();

    let records = streamed(client, read(&first, token, 100)).await.expect("reads");
    let [(one, resumed), (two, _)] = &records[..] else { panic!("{records:?}") };
    let columns = json!([["a", r#"{"code":"INT64"}"#, true, "1"]]);
    let mods = json!([[r#"{"a":"1"}"#, "{}", "{}"]]);
    let rest =
        json!([true, "t", columns, mods, "INSERT", "OLD_AND_NEW_VALUES", "1", "1", "stock", false]);
    assert_eq!(Json::from(&one[0][0][0].as_array().expect("a record")[3..]), rest);
    let resumed = api::ExecuteSqlRequest { transaction: by_id(&[]), ..resumed.clone() };
    let later = streamed(client, resumed).await.expect("resumes");
    assert_eq!(Vec::from_iter(later.iter().map(|(record, _)| record)), [two]);

    for (request, code) in [
        (read(&first, token, 99), Code::OutOfRange),
        (read("2020-01-01T00:00:00Z", token, 100), Code::OutOfRange),
        (read(&first, "'other'", 100), Code::InvalidArgument),
        (
            query(session, "SELECT * FROM READ_s(NULL, NULL, NULL, 100) LIMIT 1"),
            Code::Unimplemented,
        ),
    ] {
        let sql = request.sql.clone();
        assert_eq!(
            streamed(client, request).await.map(drop).map_err(|status| status.code()),
            Err(code),
            "{sql}"
        );
    }
}

#[tokio::test]
async fn partitions_divide_one_snapshot() {
    let server = TwoDatabases::start();
    let session = &session(&mut connect(server.port).await, SHOP).await;
    let post = |verb: &str, body: &Json| call(&server, "POST", &format!("{session}:{verb}"), body);
    change_schema(&server, &["CREATE TABLE wide (id INT64, pad STRING(MAX)) PRIMARY KEY (id)"]);
    let rows = |ids: std::ops::Range<u32>| ids.map(|id| json!([id.to_string(), "x"])).collect();
    (0..4).for_each(|part| {
        drop(insert(&server, session, "wide", &["id", "pad"], &rows(part * 500..(part + 1) * 500)))
    });
    let transaction =
        json!({ "id": post("beginTransaction", &json!({ "options": { "readOnly": {} } }))["id"] });
    insert(&server, session, "wide", &["id", "pad"], &rows(5_000..5_001));
    let read = json!({ "transaction": transaction, "table": "wide", "columns": ["id"], "keySet": { "all": true } });
    let query = json!({ "transaction": transaction, "sql": "SELECT id FROM wide WHERE id >= 0" });
    for (divide, run, mut request) in
        [("partitionRead", "read", read), ("partitionQuery", "executeSql", query)]
    {
        let partitions =
            post(divide, &request)["partitions"].as_array().expect("partitions").clone();
        assert!(partitions.len() > 1, "{divide}");
        let mut ids = Vec::new();
        for partition in partitions {
            request["partitionToken"] = partition["partitionToken"].clone();
            ids.extend(
                post(run, &request)["rows"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .map(|row| row[0].clone()),
            );
        }
        assert_eq!(ids, Vec::from_iter((0..2_000).map(|id| Json::from(id.to_string()))), "{run}");
    }
}

#[test]
fn a_schema_is_spelled_as_by_googles_emulator() {
    let server = TwoDatabases::start();
    let statements = [
        "ALTER DATABASE shop SET OPTIONS (version_retention_period = '2d')",
        "ALTER DATABASE shop SET OPTIONS (default_leader = 'east')",
        "CREATE SEQUENCE ids OPTIONS (\n  sequence_kind = 'bit_reversed_positive',\n  start_with_counter = 5)",
        "CREATE TABLE t (\n  a INT64,\n) PRIMARY KEY(a)",
        "CREATE TABLE u (\n  a INT64,\n  b INT64,\n  made TIMESTAMP OPTIONS (\n    allow_commit_timestamp = true\n  ),\n  \
         FOREIGN KEY(b) REFERENCES t(a) ON DELETE NO ACTION,\n  CONSTRAINT c CHECK(b>1 or b  is null),\n) PRIMARY KEY(a, b DESC),\n  \
         INTERLEAVE IN PARENT t ON DELETE CASCADE, ROW DELETION POLICY (OLDER_THAN(made, INTERVAL 1 DAY))",
        "CREATE INDEX i ON u(a, made), INTERLEAVE IN t",
        "CREATE CHANGE STREAM s FOR u(made), t OPTIONS ( retention_period = '2d' )",
        "CREATE VIEW v SQL SECURITY INVOKER AS select t.a  /* all */ from t",
    ];
    change_schema(&server, &[&statements[..3], &statements[4..]].concat());
    assert_eq!(
        call(&server, "GET", &format!("{SHOP}/ddl"), &Json::Null)["statements"],
        json!(statements)
    );
}

#[test]
fn a_consumer_rebuilds_a_table_through_kills_and_moves() {
    let address = format!("127.0.0.1:{}", free_port());
    let options = ["--spanner-listen", &address];
    let mut servers = Servers::founded(&options);
    let mut command = client(&address, "python3", "streams.py");
    let mut consumer = Process::start(command.arg("2").stdin(Stdio::piped()));
    let mut stdin = consumer.stdin().expect("it is piped");
    let restarts: [(u32, &[&str]); 2] = [(2, &[]), (1, &options)];
    for (node, options) in restarts {
        expect(&mut consumer, "restart");
        servers.sql(3, &format!("USE post; MOVE TABLE parcels TO GROUP {}", node + 1)).ok();
        servers.restart(node, options);
        writeln!(stdin, "go on").expect("the client reads");
    }
    expect(&mut consumer, "done");
}
