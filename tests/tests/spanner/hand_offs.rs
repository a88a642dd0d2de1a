//! Counts how often a call of the API wakes another thread than that of its connection (Q11, P16).
#![cfg(target_os = "linux")]

use crate::plain::{SHOP, TwoDatabases, connect, query, session};
use std::fs;
use std::time::Instant;

const RUNS: u64 = 1_000;

/// The voluntary context switches of the threads for statements, shards and reads.
fn sleeps(server: &TwoDatabases) -> u64 {
    let threads = fs::read_dir(format!("/proc/{}/task", server.process.id())).expect("it runs");
    let of_thread = |status: String| {
        let field =
            |name: &str| Some(status.lines().find_map(|line| line.strip_prefix(name))?.trim());
        let name = field("Name:")?;
        let is_counted =
            ["statements", "-shard-", "-reader"].iter().any(|part| name.contains(part));
        field("voluntary_ctxt_switches:").filter(|_| is_counted)?.parse::<u64>().ok()
    };
    let statuses =
        threads.flatten().flat_map(|thread| fs::read_to_string(thread.path().join("status")));
    statuses.filter_map(of_thread).sum()
}

/// Timers also wake these threads, more often on a slow machine. An idle period of the same length
/// shows how often.
#[tokio::test]
async fn a_short_statement_stays_with_its_connection_and_a_costly_one_leaves() {
    let server = TwoDatabases::start();
    let mut client = connect(server.port).await;
    let session = session(&mut client, SHOP).await;
    for (sql, leaves) in [
        ("SELECT a FROM t WHERE a = 7", false),
        ("SELECT a FROM t WHERE a < 7 ORDER BY a DESC LIMIT 20", false),
        ("SELECT REPEAT('x', a) FROM t WHERE a = 7", true),
    ] {
        let (before, began) = (sleeps(&server), Instant::now());
        for _ in 0..RUNS {
            let result = client.execute_streaming_sql(query(&session, sql)).await;
            let mut messages = result.expect("a stream").into_inner();
            while messages.message().await.expect("no error").is_some() {}
        }
        let after = sleeps(&server);
        tokio::time::sleep(began.elapsed()).await;
        let count = (after - before).saturating_sub(sleeps(&server) - after);
        assert_eq!(count > RUNS * 2 / 3, leaves, "{count} sleeps for {sql}");
    }
}
