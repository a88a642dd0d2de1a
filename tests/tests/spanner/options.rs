//! The options of requests and transactions that change how they run.

use crate::plain::{Client, SHOP, TwoDatabases, connect, query, session};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::commit_request::Transaction;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_options::read_write::ReadLockMode;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_options::{
    Mode, ReadWrite,
};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_selector::Selector;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    BeginTransactionRequest, CommitRequest, ExecuteSqlRequest, TransactionOptions,
    TransactionSelector,
};
use tonic::Code;

/// Runs statements in a new transaction, and returns the request that commits it.
async fn work(
    client: &mut Client,
    session: &str,
    locks: ReadLockMode,
    statements: &[&str],
) -> CommitRequest {
    let mode = Mode::ReadWrite(ReadWrite { read_lock_mode: locks.into(), ..Default::default() });
    let options = Some(TransactionOptions { mode: Some(mode), ..Default::default() });
    let begin = BeginTransactionRequest { session: session.into(), options, ..Default::default() };
    let id = client.begin_transaction(begin).await.expect("it begins").into_inner().id;
    for (sql, seqno) in statements.iter().zip(1..) {
        let transaction = Some(TransactionSelector { selector: Some(Selector::Id(id.clone())) });
        let request = ExecuteSqlRequest { transaction, seqno, ..query(session, sql) };
        client.execute_sql(request).await.expect(sql);
    }
    let transaction = Some(Transaction::TransactionId(id));
    CommitRequest { session: session.into(), transaction, ..Default::default() }
}

#[tokio::test]
async fn an_optimistic_transaction_blocks_nobody_and_is_validated() {
    let emulator = TwoDatabases::start();
    let client = &mut connect(emulator.port).await;
    let shop = &session(client, SHOP).await;
    for (older, younger, outcome) in [
        (["SELECT a FROM t WHERE a = 1", "INSERT t (a) VALUES (101)"], 1, Err(Code::Aborted)),
        (
            ["SELECT COUNT(*) FROM t WHERE a < 9", "INSERT t (a) VALUES (102)"],
            2,
            Err(Code::Aborted),
        ),
        (["SELECT a FROM t WHERE a < 3", "INSERT t (a) VALUES (103)"], 3, Ok(())),
        (["SELECT 1", "INSERT t (a) VALUES (4)"], 4, Err(Code::Aborted)),
        (["SELECT a FROM t", "SELECT a FROM t FOR UPDATE"], 5, Ok(())),
    ] {
        let commit = work(client, shop, ReadLockMode::Optimistic, &older).await;
        // This one is younger, so it would wait for a lock of the other.
        let insert = format!("INSERT t (a) VALUES ({younger})");
        let other = work(client, shop, ReadLockMode::Pessimistic, &[&insert]).await;
        client.commit(other).await.expect("nothing is locked");
        let ended = client.commit(commit).await;
        assert_eq!(ended.map(drop).map_err(|status| status.code()), outcome, "{older:?}");
    }
    assert_eq!(crate::plain::rows(client, shop).await, 6);
}
