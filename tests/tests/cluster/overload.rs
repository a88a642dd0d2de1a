//! A server under more statements and larger commits than it can take (Y17, Y18).

use crate::recipes::{follow, has_condition};
use crate::support::node::{Node, http, ready, until};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::thread::{available_parallelism, scope};

const ENDLESS: &str = "SELECT COUNT(*) FROM UNNEST(GENERATE_ARRAY(1, 9000)) a, \
    UNNEST(GENERATE_ARRAY(1, 9000)) b, UNNEST(GENERATE_ARRAY(1, 9000)) c WHERE MOD(a * b + c, 7) = 9";

/// Sends a request to the Cloud Spanner API. Dropping the result cancels it.
fn send(node: &Node, path: &str, body: &str) -> TcpStream {
    let mut stream = TcpStream::connect(("127.0.0.1", node.api)).expect("it listens");
    let length = body.len();
    let head = format!(
        "POST /v1/{path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n"
    );
    // A server that refuses the request may not read its body.
    let _ = stream.write_all(head.as_bytes()).and_then(|()| stream.write_all(body.as_bytes()));
    stream
}

fn answer(mut stream: TcpStream) -> String {
    let mut text = String::new();
    let _ = stream.read_to_string(&mut text); // see `send`
    text
}

fn session(node: &Node) -> String {
    let body = json!({"session": {"multiplexed": true}}).to_string();
    let answer = answer(send(node, "projects/p/instances/default/databases/main/sessions", &body));
    let session: Value =
        serde_json::from_str(answer.split_once("\r\n\r\n").expect("a body").1).expect("JSON");
    session["name"].as_str().expect("a name").to_owned()
}

fn query(node: &Node, session: &str, sql: &str) -> TcpStream {
    send(node, &format!("{session}:executeSql"), &json!({"sql": sql}).to_string())
}

#[test]
fn a_long_query_is_found_and_cancelled() {
    let [node] = Node::all();
    let _server = node.start();
    let running = query(&node, &session(&node), ENDLESS);
    let queries = || node.ask(&["sql", "--format=csv", "-e", "SHOW QUERIES"]).ok();
    until("the query runs", || queries().contains("GENERATE_ARRAY"));
    let list = queries();
    let id = list.lines().nth(1).and_then(|row| row.split(',').next()).expect("a row");
    follow("Queries overload a server", &[("SERVERS", &node.address()), ("ID", id)]).ok();
    let ended = answer(running);
    assert!(
        ended.starts_with("HTTP/1.1 499") && ended.contains("has cancelled the statement"),
        "{ended}"
    );
    node.ask(&["sql", "-e", &format!("CANCEL QUERY {id}")]).fails(&["no statement with id"]);
}

#[test]
fn too_many_queries_are_refused_with_a_delay_and_short_ones_still_run() {
    let [node] = Node::all();
    let _server = node.start();
    let session = session(&node);
    let count = 30 * available_parallelism().expect("a number of cores").get();
    let all = Vec::from_iter((0..count).map(|_| query(&node, &session, ENDLESS)));
    let mut refused = None;
    until("a query is refused", || {
        refused = all.iter().position(|stream| {
            stream.set_nonblocking(true).and_then(|()| stream.peek(&mut [0])).is_ok()
        });
        refused.is_some()
    });
    let stream = all[refused.expect("it was found")].try_clone().expect("a second handle");
    stream.set_nonblocking(false).expect("it blocks");
    let refusal = answer(stream);
    assert!(refusal.starts_with("HTTP/1.1 429") && refusal.contains("retryDelay"), "{refusal}");
    assert!(answer(query(&node, &session, "SELECT 1")).starts_with("HTTP/1.1 200"));
    assert!(has_condition(node.http, "overload"));
    assert!(node.ask(&["admin", "status"]).ok().contains("CANCEL QUERY"));
    drop(all);
    until("nothing waits", || {
        http(node.http, "GET /metrics", &["Host: x"]).contains("meridian_statements_waiting 0")
    });
}

#[test]
fn sixty_four_commits_of_10_mb_stay_within_the_memory_limit() {
    const LIMIT_MIB: u64 = 256;
    /// The cache of blocks, and the rows that RocksDB has not flushed yet.
    const STORAGE_MIB: u64 = 512;
    let [node] = Node::all();
    let server = ready(node.command().arg(format!("--query-memory-mib={LIMIT_MIB}")));
    node.ask(&["sql", "-e", "CREATE TABLE t (id INT64, s STRING(MAX)) PRIMARY KEY (id)"]).ok();
    let rows = Vec::from_iter((0..10).map(|id| json!([id.to_string(), "x".repeat(1_000_000)])));
    let write = json!({"insertOrUpdate": {"table": "t", "columns": ["id", "s"], "values": rows}});
    let body = json!({"singleUseTransaction": {"readWrite": {}}, "mutations": [write]}).to_string();
    let path = format!("{}:commit", session(&node));
    let commit = || answer(send(&node, &path, &body));
    let answers = scope(|scope| [(); 64].map(|()| scope.spawn(commit)).map(|thread| thread.join()));
    let answers = answers.map(|answer| answer.expect("no panic"));
    let is_refused = |answer: &str| answer.is_empty() || answer.starts_with("HTTP/1.1 429");
    let committed = answers.iter().filter(|answer| answer.starts_with("HTTP/1.1 200")).count();
    let refused = answers.iter().filter(|answer| is_refused(answer)).count();
    assert!(committed > 0 && committed + refused == 64, "{answers:?}");
    let status = std::fs::read_to_string(format!("/proc/{}/status", server.id())).expect("it runs");
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("a peak");
    let peak_mib = peak.trim_end_matches("kB").trim().parse::<u64>().expect("a number") >> 10;
    println!("{committed} commits, and a peak of {peak_mib} MiB");
    assert!(peak_mib < LIMIT_MIB + STORAGE_MIB, "{peak_mib} MiB");
}
