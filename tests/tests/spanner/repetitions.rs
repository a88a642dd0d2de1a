//! Resumed streams and failed commits stay with the transaction that has read the rows.

use crate::applications::{call, change_schema, insert};
use crate::plain::{SHOP, TwoDatabases, connect, query, rest, rows, session};
use api::transaction_options::Mode;
use api::transaction_selector::Selector;
use googleapis_tonic_google_spanner_v1::google::spanner::v1 as api;
use serde_json::{Value as Json, json};
use tonic::{Code, Response, Status, Streaming};

/// More rows than the first message has.
const ROWS: usize = 3_000;

pub fn by_id(id: &[u8]) -> Option<api::TransactionSelector> {
    Some(api::TransactionSelector { selector: Some(Selector::Id(id.to_vec().into())) })
}

async fn messages(
    response: Result<Response<Streaming<api::PartialResultSet>>, Status>,
) -> Vec<api::PartialResultSet> {
    let mut stream = response.expect("a stream").into_inner();
    let mut all = Vec::new();
    while let Some(message) = stream.message().await.expect("a message") {
        all.push(message);
    }
    all
}

#[tokio::test]
async fn a_stream_resumes_with_its_first_selector_or_with_the_id_of_its_metadata() {
    let server = TwoDatabases::start();
    let client = &mut connect(server.port).await;
    let session = &session(client, SHOP).await;
    let keys = (0..ROWS).map(|key| json!([key.to_string()])).collect();
    insert(&server, session, "t", &["a"], &keys);
    let mode = Some(Mode::ReadWrite(Default::default()));
    let selector = Some(Selector::Begin(api::TransactionOptions { mode, ..Default::default() }));
    let begin = Some(api::TransactionSelector { selector });
    for (sql, first) in [
        (None, None),
        (Some("SELECT a FROM t"), None),
        (None, begin.clone()),
        (Some("SELECT a FROM t"), begin.clone()),
        (Some("DELETE FROM t WHERE true THEN RETURN a"), begin),
    ] {
        let mut send = async |transaction, resume_token| match sql {
            Some(sql) => {
                let request = api::ExecuteSqlRequest {
                    transaction,
                    resume_token,
                    seqno: 1,
                    ..query(session, sql)
                };
                client.execute_streaming_sql(request).await
            }
            None => {
                let request = api::ReadRequest {
                    session: session.clone(),
                    table: "t".into(),
                    columns: vec!["a".into()],
                    key_set: Some(api::KeySet { all: true, ..Default::default() }),
                    transaction,
                    resume_token,
                    ..Default::default()
                };
                client.streaming_read(request).await
            }
        };
        let whole = messages(send(first.clone(), Default::default()).await).await;
        let token = &whole[0].resume_token;
        let id = whole[0].metadata.clone().expect("metadata").transaction.unwrap_or_default().id;
        for selector in [first.clone(), by_id(&id)] {
            let later = messages(send(selector, token.clone()).await).await;
            assert!(later[..] == whole[1..], "{sql:?}");
        }
        if first.is_some() {
            let rollback = api::RollbackRequest { session: session.clone(), transaction_id: id };
            connect(server.port).await.rollback(rollback).await.expect("rolls back");
            let mut late = send(first, token.clone()).await.expect("a stream").into_inner();
            assert_eq!(
                late.message().await.expect_err("it has ended").code(),
                Code::FailedPrecondition
            );
        }
    }
    assert_eq!(rows(client, session).await, ROWS);
}

#[tokio::test]
async fn the_commit_of_an_overtaken_transaction_is_aborted() {
    let server = TwoDatabases::start();
    let session = &session(&mut connect(server.port).await, SHOP).await;
    change_schema(&server, &["ALTER DATABASE shop SET OPTIONS (snapshot_isolation = true)"]);
    let write = |kind: &str, key: &str| json!({ kind: { "table": "t", "columns": ["a"], "values": [[key]] } });
    let commit = |id: Json, mutations: Json| {
        let body = json!({ "transactionId": id, "mutations": mutations }).to_string();
        rest(server.rest_port, "POST", &format!("{session}:commit"), body.as_bytes())
            .expect("answers")
    };
    for (level, key, mutations) in [
        ("REPEATABLE_READ", "1", json!([write("insert", "9"), write("insertOrUpdate", "1")])),
        // The duplicate is found without a request to the group that has taken the lock away.
        (
            "SERIALIZABLE",
            "2",
            json!([{ "insert": { "table": "t", "columns": ["a"], "values": [["8"], ["8"]] } }]),
        ),
    ] {
        let [older, younger] = [(); 2].map(|()| {
            let begin = json!({ "begin": { "readWrite": {}, "isolationLevel": level } });
            let body = json!({ "sql": "SELECT a FROM t", "transaction": begin });
            call(&server, "POST", &format!("{session}:executeSql"), &body)["metadata"]["transaction"]["id"].take()
        });
        assert_eq!(commit(older, json!([write("insert", key)])).0, 200);
        let (_, answer) = commit(younger, mutations);
        assert_eq!(answer["error"]["status"], "ABORTED", "{level}: {answer}");
    }
}

#[tokio::test]
async fn the_commit_checks_a_last_insert_and_repeats_it() {
    let server = TwoDatabases::start();
    let client = &mut connect(server.port).await;
    let session = &session(client, SHOP).await;
    let status = |call: &str, body: Json| {
        let (path, body) = (format!("{session}:{call}"), body.to_string());
        let (_, answer) = rest(server.rest_port, "POST", &path, body.as_bytes()).expect("answers");
        answer["error"]["status"].as_str().unwrap_or("OK").to_owned()
    };
    let last = |key: u32| {
        let sql = format!("INSERT t (a) VALUES ({key})");
        let body = json!({ "sql": sql, "lastStatement": true, "seqno": 1, "transaction": { "begin": { "readWrite": {} } } });
        call(&server, "POST", &format!("{session}:executeSql"), &body)["metadata"]["transaction"]["id"].take()
    };
    assert_eq!(status("commit", json!({ "transactionId": last(1) })), "OK");
    assert_eq!(status("commit", json!({ "transactionId": last(1) })), "ALREADY_EXISTS");

    let id = last(2);
    let more = json!({ "sql": "INSERT t (a) VALUES (3)", "seqno": 2, "transaction": { "id": id } });
    assert_eq!(status("executeSql", more), "FAILED_PRECONDITION");
    // This aborts the first attempt.
    change_schema(&server, &["ALTER TABLE t ADD COLUMN later INT64"]);
    assert_eq!(status("commit", json!({ "transactionId": id })), "OK");
    assert_eq!(rows(client, session).await, 2);
}
