//! Callers step a free shard themselves, and overtake nothing (P16).

use crate::catches;
use proto::operation::Operation;
use proto::ranges::RangeRead;
use proto::request::Members;
use proto::{Error, GroupId, Key, KeyRange, NodeId, Value};
use spanserver::Settings;
use spanserver::runtime::{InProcess, Node, NodeConfig, TokioClock};
use spanserver::storage::Rocks;
use std::sync::Arc;
use std::time::Duration;
use truetime::TrueTime;
use truetime::providers::Local;
use txn::client::{Client, ClientConfig, HashPlacement, ReadWrite, TimestampBound};
use txn::direct::{DirectRead, Sought};

/// Runs `work` with a server that has one group.
fn with_server<T>(work: impl AsyncFnOnce(&Node, &Client) -> T) -> T {
    with_servers(&[NodeId(1)], async |nodes, client| work(&nodes[0], client).await)
}

fn with_servers<T>(voters: &[NodeId], work: impl AsyncFnOnce(&[Arc<Node>], &Client) -> T) -> T {
    let (folder, clock) = (tempfile::tempdir().unwrap(), TrueTime::new(Local::default()));
    let nodes = Vec::from_iter(voters.iter().map(|&node| {
        let (groups, settings, clock) = (vec![GroupId(1)], Settings::default(), clock.clone());
        let engine = Arc::new(Rocks::open(&folder.path().join(node.to_string())).unwrap());
        spanserver::found(&*engine, groups.clone(), voters).unwrap();
        Arc::new(
            Node::start(NodeConfig {
                node,
                groups,
                settings,
                engine,
                clock,
                shards: 1,
                readers: 1,
            })
            .unwrap(),
        )
    }));
    Node::connect(&nodes);
    let network = Arc::new(InProcess::new(&nodes));
    let placement =
        HashPlacement { groups: 1, root_prefix: Key::new(), directory: |key| Some(key) };
    let config = ClientConfig { attempt_ms: 15_000, operation_ms: 120_000, ..Default::default() };
    let client =
        Client::new(network, Arc::new(TokioClock::new(clock)), Arc::new(placement), config);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    runtime.block_on(work(&nodes, &client))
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

#[test]
fn a_follower_answers_direct_reads_until_it_is_removed() {
    catches(spanserver::plants::DIRECT_READ_WITHOUT_TABLET, || {
        with_servers(&[NodeId(1), NodeId(2)], async |nodes, client| {
            let (group, pause) = (GroupId(1), || tokio::time::sleep(Duration::from_millis(2)));
            store(client, 0..1, &"row".into()).await;
            let leader = nodes[0].group(group).await.unwrap().ballot.node;
            let follower = nodes.iter().find(|node| node.id() != leader).unwrap();
            let (at, keys) = (client.now().unwrap().latest(), [key(0)]);
            let read = || follower.try_read(DirectRead { group, at, what: Sought::Keys(&keys) });
            while read().is_none() {
                pause().await;
            }
            let members = Members { voters: [leader].into(), ..Members::default() };
            client.router().call(group, Operation::Members(members)).await.unwrap();
            while !follower.group(group).await.unwrap().removed {
                pause().await;
            }
            // A shard that is busy declines anyway.
            for _ in 0..50 {
                follower.group(group).await;
                pause().await;
                read().map_or(Ok(()), |found| Err(format!("it has read {found:?}")))?;
            }
            Ok(())
        })
    });
}

#[test]
fn a_task_that_only_reads_lets_others_run() {
    let _turn = crate::TURN.lock();
    with_server(async |_, client| {
        store(client, 0..1, &"row".into()).await;
        let (snapshot, other) =
            (client.snapshot(TimestampBound::Strong).unwrap(), tokio::spawn(async {}));
        for _ in 0..300 {
            snapshot.get(&key(0)).await.unwrap();
        }
        assert!(other.is_finished());
    });
}
