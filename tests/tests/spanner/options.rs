//! The options of requests and transactions that change how they run.

use crate::plain::{Client, SHOP, TwoDatabases, connect, query, session};
use crate::support::node::{Node, http, ready};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::DirectedReadOptions;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::commit_request::Transaction;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::directed_read_options::{
    ExcludeReplicas, IncludeReplicas, ReplicaSelection, Replicas,
};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::mutation::{Operation, Write};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_options::read_write::ReadLockMode;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_options::{
    Mode, ReadWrite,
};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_selector::Selector;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    BeginTransactionRequest, CommitRequest, ExecuteSqlRequest, Mutation, TransactionOptions,
    TransactionSelector,
};
use std::time::Duration;
use tonic::{Code, Request};

/// Runs statements in a new transaction, and returns the request that commits it.
async fn work(
    client: &mut Client,
    session: &str,
    locks: ReadLockMode,
    statements: &[&str],
) -> CommitRequest {
    let mode = Mode::ReadWrite(ReadWrite { read_lock_mode: locks.into(), ..Default::default() });
    // Without a mode, the level `REPEATABLE_READ` chooses optimistic reads.
    let isolation_level = if locks == ReadLockMode::Unspecified { 2 } else { 0 };
    let options =
        Some(TransactionOptions { mode: Some(mode), isolation_level, ..Default::default() });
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
        let locks = [ReadLockMode::Optimistic, ReadLockMode::Unspecified][younger % 2];
        let commit = work(client, shop, locks, &older).await;
        // This one is younger, so it would wait for a lock of the other.
        let insert = format!("INSERT t (a) VALUES ({younger})");
        let other = work(client, shop, ReadLockMode::Pessimistic, &[&insert]).await;
        client.commit(other).await.expect("nothing is locked");
        let ended = client.commit(commit).await;
        assert_eq!(ended.map(drop).map_err(|status| status.code()), outcome, "{older:?}");
    }
    assert_eq!(crate::plain::rows(client, shop).await, 6);

    // A mutation finds a row that is newer than the snapshot.
    let commit =
        work(client, shop, ReadLockMode::Optimistic, &["SELECT a FROM t WHERE a = 1"]).await;
    let other = work(client, shop, ReadLockMode::Pessimistic, &["INSERT t (a) VALUES (7)"]).await;
    client.commit(other).await.expect("nothing is locked");
    let values = vec![prost_types::ListValue { values: vec!["7".to_owned().into()] }];
    let row = Write { table: "t".into(), columns: vec!["a".into()], values };
    let update = Mutation { operation: Some(Operation::Update(row)) };
    client.commit(CommitRequest { mutations: vec![update], ..commit }).await.expect("it exists");
}

fn reads_at(node: &Node) -> u64 {
    let metrics = http(node.http, "GET /metrics", &["Host: localhost"]);
    let lines = metrics.lines().filter(|line| line.starts_with("meridian_reads_total"));
    lines.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn options_choose_the_replica_of_a_read_and_the_zone_of_leaders() {
    const READS: u64 = 50;
    let nodes: [Node; 3] = Node::all();
    let start = |node: &Node| ready(node.command().arg(format!("--zone=z{}", node.number)));
    let [_first, _second, third] = nodes.each_ref().map(start);
    nodes[0].until_three_voters();
    nodes[0].ask(&["sql", "-e", crate::plain::SCHEMA]).ok();
    let client = &mut connect(nodes[0].api).await;
    let main = &session(client, "projects/p/instances/default/databases/main").await;
    let selections = |zones: &[&str]| -> Vec<ReplicaSelection> {
        zones.iter().map(|zone| ReplicaSelection { location: (*zone).into(), r#type: 0 }).collect()
    };
    let only = |zones: &[&str], auto_failover_disabled: bool| {
        Replicas::IncludeReplicas(IncludeReplicas {
            replica_selections: selections(zones),
            auto_failover_disabled,
        })
    };
    let directed = |replicas: &Replicas| ExecuteSqlRequest {
        directed_read_options: Some(DirectedReadOptions { replicas: Some(replicas.clone()) }),
        ..query(main, "SELECT a FROM t")
    };
    let others = Replicas::ExcludeReplicas(ExcludeReplicas {
        replica_selections: selections(&["z1", "z3"]),
    });
    for (replicas, node) in
        [(only(&["z3"], true), 2), (only(&["moon", "z2", "z3"], true), 1), (others, 1)]
    {
        let before = reads_at(&nodes[node]);
        for _ in 0..READS {
            client.execute_sql(directed(&replicas)).await.expect("it is served");
        }
        crate::support::node::until("the replica has counted the reads", || {
            reads_at(&nodes[node]) >= before + READS
        });
    }

    assert!(nodes[0].ask(&["admin", "status"]).ok().contains(" at n3 (z3)"));

    for node in [1, 0] {
        let zone = format!("z{}", node + 1);
        let option = format!("ALTER DATABASE SET OPTIONS (default_leader = '{zone}')");
        nodes[0].ask(&["sql", "-e", &option]).ok();
        let ranges = nodes[0].ask(&["sql", "--format", "csv", "-e", "SHOW RANGES FROM t"]).ok();
        let group = ranges.trim_end().rsplit(",g").next().expect("a group");
        crate::support::node::until("the leader is in the zone", || {
            nodes[0].ask(&["admin", "why", group]).ok().contains(&format!("n{} leads", node + 1))
        });
    }

    third.kill();
    for replicas in [only(&["z3"], false), only(&["moon"], true)] {
        client.execute_sql(directed(&replicas)).await.expect("another replica serves it");
    }
    let mut request = Request::new(directed(&only(&["z3"], true)));
    request.set_timeout(Duration::from_millis(500));
    client.execute_sql(request).await.expect_err("no other replica may serve it");
}
