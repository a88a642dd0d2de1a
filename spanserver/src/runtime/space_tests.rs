//! Tests with real threads and files that the space of deleted rows returns (R10, R11).

use super::{InProcess, Node, NodeConfig, TokioClock};
use crate::storage::Rocks;
use crate::{Settings, found};
use proto::{Error, GroupId, Key, NodeId, Value};
use rand::{RngExt, SeedableRng};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use truetime::SeededRng;
use truetime::TrueTime;
use truetime::providers::Local;
use txn::client::{Client, ClientConfig, HashPlacement, TimestampBound};

const GROUPS: [GroupId; 2] = [GroupId(1), GroupId(2)];
const ROWS: u64 = 1_000;
const HOUR: Duration = Duration::from_secs(3_600);

fn start(folder: &Path, retention_ms: u64, collect_every: Duration) -> (Arc<Node>, Client) {
    let node = NodeId(1);
    let clock = TrueTime::new(Local::default());
    let engine = Rocks::open(folder).unwrap();
    found(&engine, GROUPS, &[node]).unwrap();
    let mut settings = Settings::default();
    settings.txn.retention_ms = retention_ms;
    let config = NodeConfig {
        node,
        groups: GROUPS.into(),
        settings,
        engine: Arc::new(engine),
        clock: clock.clone(),
        shards: 2,
        readers: 1,
    };
    let node = Arc::new(Node::start_with(config, collect_every).unwrap());
    let transport = Arc::new(InProcess::new(std::slice::from_ref(&node)));
    let placement = HashPlacement { groups: 2, root_prefix: Key::new(), directory: |k| Some(k) };
    let config = ClientConfig { operation_ms: 120_000, ..ClientConfig::default() };
    let clock = Arc::new(TokioClock::new(clock));
    (node, Client::new(transport, clock, Arc::new(placement), config))
}

fn key(row: u64) -> Key {
    Key::from(format!("row-{row:04}"))
}

/// Writes rows that cannot be compressed, and deletes them. Returns the size of the rows in bytes,
/// and a bound at which they exist.
async fn insert_and_delete(client: &Client) -> (u64, TimestampBound) {
    let inserted = client.run(|txn| async move {
        let mut rng = SeededRng::seed_from_u64(1);
        for row in 0..ROWS {
            let value: Vec<u8> = (0..512).flat_map(|_| rng.random::<u64>().to_le_bytes()).collect();
            txn.put(key(row), Value::from(value));
        }
        Ok::<_, Error>(())
    });
    let ((), receipt) = inserted.await.unwrap();
    let deleted = client.run(|txn| async move {
        (0..ROWS).for_each(|row| txn.delete(key(row)));
        Ok::<_, Error>(())
    });
    deleted.await.unwrap();
    (ROWS * 4_096, TimestampBound::ReadTimestamp(receipt.timestamp))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_node_returns_the_space_of_deleted_rows() {
    let folder = tempfile::tempdir().unwrap();
    let (node, client) = start(folder.path(), 1_000, Duration::from_millis(200));
    let (bytes, _) = insert_and_delete(&client).await;
    let began = Instant::now();
    while node.stats().disk_bytes > bytes / 4 {
        let left = node.stats().disk_bytes;
        assert!(began.elapsed() < Duration::from_secs(60), "{left} bytes are left");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_requested_compaction_keeps_the_versions_of_the_retention_period() {
    let folder = tempfile::tempdir().unwrap();
    let (node, client) = start(folder.path(), 3_600_000, HOUR);
    let (bytes, before_deletion) = insert_and_delete(&client).await;
    for group in GROUPS {
        client.router().call(group, proto::operation::Operation::Collect).await.unwrap();
    }
    let (_, after) = node.compact().await.unwrap();
    assert!(after > bytes, "{after} bytes are left");
    let row = client.snapshot(before_deletion).unwrap().get(&key(7)).await.unwrap();
    assert_eq!(row.map(|value| value.len()), Some(4_096));
    node.stop();
    assert!(node.compact().await.is_err());
}
