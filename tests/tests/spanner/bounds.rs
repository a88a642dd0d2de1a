//! Tests that statements stop without their clients, and that waiting streams count as memory.

use crate::Emulator;
use crate::plain::{Client, PATIENCE, SHOP, TwoDatabases, connect, query, rows, session};
use crate::support::ports::free_port;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::execute_batch_dml_request::Statement;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_selector::Selector;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    ExecuteBatchDmlRequest, ExecuteSqlRequest, TransactionSelector, commit_request,
};
use std::time::Duration;
use tokio::time::{sleep, timeout};
use tonic::{Code, Request};

/// A query that would run for years, without a row until then.
const ENDLESS: &str = "SELECT COUNT(*) AS endless
    FROM UNNEST(GENERATE_ARRAY(1, 10000)) a, UNNEST(GENERATE_ARRAY(1, 10000)) b,
         UNNEST(GENERATE_ARRAY(1, 10000)) c, UNNEST(GENERATE_ARRAY(1, 10000)) d
    WHERE MOD(a + b + c + d, 7) = 3";

async fn until(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !condition().await {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(PATIENCE, waiting).await.unwrap_or_else(|_| panic!("waited in vain until {what}"));
}

/// Whether the server runs a statement that contains [`ENDLESS`].
async fn is_busy(client: &mut Client, session: &str) -> bool {
    let sql =
        "SELECT 1 FROM SPANNER_SYS.OLDEST_ACTIVE_QUERIES WHERE text LIKE '%AS end' || 'less%'";
    let found = client.execute_sql(query(session, sql)).await.expect("a result");
    !found.into_inner().rows.is_empty()
}

/// Abandons a call once its statement runs, and waits until the statement has stopped.
async fn abandon<T>(client: &mut Client, session: &str, call: impl Future<Output = T>) {
    tokio::select! {
        _ = call => panic!("the statement has ended by itself"),
        () = until("it runs", async || is_busy(client, session).await) => {}
    }
    until("it has stopped", async || !is_busy(client, session).await).await;
}

#[tokio::test]
async fn a_query_stops_when_its_client_leaves_or_its_deadline_passes() {
    let emulator = TwoDatabases::start();
    let mut client = connect(emulator.port).await;
    let mut watcher = client.clone();
    let session = &session(&mut client, SHOP).await;
    abandon(&mut watcher, session, client.execute_sql(query(session, ENDLESS))).await;
    let streamed = client.execute_streaming_sql(query(session, ENDLESS)).await;
    let mut stream = streamed.expect("a stream").into_inner();
    abandon(&mut watcher, session, async move { stream.message().await }).await;

    // This client watches the deadline only until the stream has begun.
    let mut stream = loop {
        let mut request = Request::new(query(session, ENDLESS));
        request.set_timeout(Duration::from_millis(300));
        if let Ok(stream) = client.execute_streaming_sql(request).await {
            break stream.into_inner();
        }
    };
    let late = timeout(PATIENCE, stream.message()).await.expect("the stream ends");
    assert_eq!(late.expect_err("it is late").code(), Code::DeadlineExceeded);
    until("it has stopped", async || !is_busy(&mut watcher, session).await).await;
}

#[tokio::test]
async fn an_abandoned_change_has_no_effect_and_may_be_repeated() {
    let emulator = TwoDatabases::start();
    let mut client = connect(emulator.port).await;
    let mut watcher = client.clone();
    let session = &session(&mut client, SHOP).await;
    let commit = crate::insertion(&mut client, session, 1).await;
    let Some(commit_request::Transaction::TransactionId(id)) = commit.transaction.clone() else {
        panic!("the transaction has an id");
    };
    let transaction = Some(TransactionSelector { selector: Some(Selector::Id(id)) });
    let endless = format!("INSERT INTO t (a) {ENDLESS}");
    let change = ExecuteSqlRequest {
        transaction: transaction.clone(),
        seqno: 1,
        ..query(session, &endless)
    };
    let statement = |sql: &str| Statement { sql: sql.into(), ..Statement::default() };
    let batch = ExecuteBatchDmlRequest {
        session: session.clone(),
        transaction,
        statements: vec![statement("INSERT INTO t (a) VALUES (2)"), statement(&endless)],
        seqno: 2,
        ..ExecuteBatchDmlRequest::default()
    };
    // A repetition runs again, because the first request has no answer.
    for _ in 0..2 {
        abandon(&mut watcher, session, client.execute_sql(change.clone())).await;
        abandon(&mut watcher, session, client.execute_batch_dml(batch.clone())).await;
    }
    client.commit(commit).await.expect("the transaction continues");
    assert_eq!(rows(&mut client, session).await, 1);
}

#[tokio::test]
async fn streams_count_towards_the_memory_limit_while_their_clients_pause() {
    let emulator = Emulator::start(free_port(), &["--create", SHOP, "--query-memory-mib", "16"]);
    let mut client = connect(emulator.port).await;
    let session = &session(&mut client, SHOP).await;
    // The array takes 6.4 MB.
    let mut has_room = async || {
        let sql = "SELECT ARRAY_LENGTH(GENERATE_ARRAY(1, 200000))";
        let Err(status) = client.execute_sql(query(session, sql)).await else { return true };
        assert!(status.message().contains("memory limit of 16 MiB"), "{status:?}");
        false
    };
    let wide = "SELECT REPEAT('x', 100)
                FROM UNNEST(GENERATE_ARRAY(1, 1000)), UNNEST(GENERATE_ARRAY(1, 1000))";
    let mut paused = Vec::new();
    // The queries themselves hold too little to fill the memory.
    while has_room().await {
        assert!(paused.len() < 12, "the messages that wait for a client do not count");
        let streamed =
            connect(emulator.port).await.execute_streaming_sql(query(session, wide)).await;
        let mut stream = streamed.expect("a stream").into_inner();
        // The first message is small. A stream may also be the one that finds no room.
        for _ in 0..2 {
            let _ = stream.message().await;
        }
        paused.push(stream);
    }
    drop(paused);
    until("the memory is free", has_room).await;
}
