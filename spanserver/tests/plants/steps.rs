//! Callers step a free shard themselves, and overtake nothing (P16).

use crate::catches;
use proto::ranges::RangeRead;
use proto::{Error, GroupId, Key, KeyRange, NodeId, Value};
use spanserver::Settings;
use spanserver::runtime::{InProcess, Node, NodeConfig, TokioClock};
use spanserver::storage::Rocks;
use std::sync::Arc;
use truetime::TrueTime;
use truetime::providers::Local;
use txn::client::{Client, ClientConfig, HashPlacement, ReadWrite, TimestampBound};

/// Runs `work` with a server that has one group.
fn with_server<T>(work: impl AsyncFnOnce(&Node, &Client) -> T) -> T {
    let folder = tempfile::tempdir().unwrap();
    let (node, groups, clock) = (NodeId(1), vec![GroupId(1)], TrueTime::new(Local::default()));
    let engine = Arc::new(Rocks::open(folder.path()).unwrap());
    spanserver::found(&*engine, groups.clone(), &[node]).unwrap();
    let (settings, own) = (Settings::default(), clock.clone());
    let config = NodeConfig { node, groups, settings, engine, clock: own, shards: 1, readers: 1 };
    let node = Arc::new(Node::start(config).unwrap());
    let network = Arc::new(InProcess::new(std::slice::from_ref(&node)));
    let placement =
        HashPlacement { groups: 1, root_prefix: Key::new(), directory: |key| Some(key) };
    let config = ClientConfig { attempt_ms: 15_000, operation_ms: 120_000, ..Default::default() };
    let client =
        Client::over(network, Arc::new(TokioClock::new(clock)), Arc::new(placement), config);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    runtime.block_on(work(&node, &client))
}

fn key(number: usize) -> Key {
    Key::from(format!("{number:03}"))
}

async fn store(client: &Client, keys: std::ops::Range<usize>, value: &Value) {
    let write = |txn: ReadWrite| {
        keys.clone().for_each(|number| txn.put(key(number), value.clone()));
        async { Ok::<_, Error>(()) }
    };
    client.run(write).await.unwrap();
}

/// A timer that is due makes one call wait, so the count has some slack.
#[test]
fn short_reads_and_lone_commits_wait_for_no_other_thread_than_the_log_writer() {
    const RUNS: u64 = 1_000;
    let _turn = crate::TURN.lock();
    with_server(async |node, client| {
        store(client, 0..100, &"row".into()).await;
        let snapshot = || client.snapshot(TimestampBound::Strong).unwrap();
        let page =
            |rows| RangeRead { is_backward: true, ..RangeRead::new(vec![KeyRange::all()], rows) };
        let keys: Vec<Key> = (0..20).map(key).collect();
        let before = node.hand_offs();
        for _ in 0..RUNS {
            assert_eq!(snapshot().get_many(&keys).await.unwrap().len(), 20);
            assert_eq!(snapshot().read_ranges(&page(20)).await.unwrap().rows.len(), 20);
        }
        let after_reads = node.hand_offs();
        assert!(after_reads - before < RUNS / 4, "{} hand-offs", after_reads - before);
        let mut without = 0;
        for _ in 0..100 {
            let before = node.hand_offs();
            store(client, 0..1, &"row".into()).await;
            without += u32::from(node.hand_offs() == before);
        }
        assert!(without > 0, "every commit has waited for the shard's thread");
        let before = node.hand_offs();
        assert_eq!(snapshot().read_ranges(&page(100)).await.unwrap().rows.len(), 100);
        assert!(node.hand_offs() > before, "a long read belongs to a reader");
    });
}

/// The reply to a large commit leaves before its versions are written.
#[test]
fn a_read_sees_the_large_commit_before_it() {
    catches(spanserver::plants::INLINE_READ_OVERTAKES_WRITE, || {
        with_server(async |_, client| {
            for round in 0..12 {
                let small = Value::from(vec![round]);
                let write = |txn: ReadWrite| {
                    (0..400).for_each(|n| txn.put(key(n), vec![round; 20_000].into()));
                    txn.put(key(999), small.clone());
                    async { Ok::<_, Error>(()) }
                };
                client.run(write).await.unwrap();
                let found = client.snapshot(TimestampBound::Strong).unwrap().get(&key(999)).await;
                if found != Ok(Some(small)) {
                    return Err(format!("round {round} reads {found:?}"));
                }
            }
            Ok(())
        })
    });
}
