//! A commit ends with its caller (X32).

use crate::plain::{SHOP, TwoDatabases, open, rest};
use crate::support::node::until;
use serde_json::{Value, json};
use std::io::{Read, Write};

#[test]
fn a_waiting_commit_whose_caller_has_left_never_applies() {
    let emulator = TwoDatabases::start();
    let post = |path: &str, body: Value| {
        let (status, answer) =
            rest(emulator.rest_port, "POST", path, body.to_string().as_bytes()).expect("an answer");
        assert_eq!(status, 200, "{answer}");
        answer
    };
    let session = post(&format!("{SHOP}/sessions"), json!({"session": {"multiplexed": true}}));
    let session = session["name"].as_str().expect("a name");
    let call = |name: &str, body| post(&format!("{session}:{name}"), body);
    let has_rows = |sql: &str| call("executeSql", json!({"sql": sql}))["rows"][0].is_array();
    let is_waiting = || has_rows("SELECT 1 FROM SPANNER_SYS.LOCKS WHERE BLOCKED_BY IS NOT NULL");
    let begin = || call("beginTransaction", json!({"options": {"readWrite": {}}}))["id"].clone();

    let holder = begin();
    let hold =
        || call("executeSql", json!({"sql": "SELECT a FROM t", "transaction": {"id": holder}}));
    hold();
    let mutations =
        json!([{"insertOrUpdate": {"table": "t", "columns": ["a"], "values": [["1"]]}}]);
    for (name, body) in [
        ("commit", json!({"singleUseTransaction": {"readWrite": {}}, "mutations": mutations})),
        ("commit", json!({"transactionId": begin(), "mutations": mutations})),
        ("batchWrite", json!({"mutationGroups": [{"mutations": mutations}]})),
    ] {
        let (mut caller, length) =
            (open(emulator.rest_port).expect("it listens"), body.to_string().len());
        let head = format!("POST /v1/{session}:{name} HTTP/1.1\r\nHost: localhost");
        write!(caller, "{head}\r\nContent-Length: {length}\r\n\r\n{body}").expect("it is open");
        until("the commit waits", is_waiting);
        drop(caller);
        until("the commit has ended", || {
            hold();
            !is_waiting()
        });
    }
    let body =
        json!({"singleUseTransaction": {"readWrite": {}}, "mutations": mutations}).to_string();
    let (mut caller, mut status) = (open(emulator.rest_port).expect("it listens"), [0; 12]);
    let head =
        format!("POST /v1/{session}:commit HTTP/1.1\r\nHost: localhost\r\nX-Server-Timeout: 0.2");
    write!(caller, "{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).expect("it is open");
    caller.read_exact(&mut status).expect("an answer");
    assert_eq!(&status, b"HTTP/1.1 504");
    until("the late commit has ended", || !is_waiting());
    call("commit", json!({"transactionId": holder}));
    assert!(!has_rows("SELECT a FROM t"));
}
