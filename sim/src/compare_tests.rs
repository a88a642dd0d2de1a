//! Tests for replica comparison. The comparison detects a replica with a modified tablet while all
//! replicas keep serving. Once that replica is removed and re-added, it no longer differs. A
//! replica is not reported just because it runs a different version, lags, has restarted, or has
//! collected old versions.

use crate::executor::ClientPort;
use crate::history::Violation;
use crate::options::Options;
use crate::stage::{Stage, key_in};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::operation::Selection;
use proto::operation::{Call, Operation};
use proto::request::{Members, ReadSet};
use proto::{Error, GroupId, Key, KeyRange, NodeId};
use spanserver::storage::{Durability, Engine, WriteOp};
use std::sync::Arc;
use truetime::Timestamp;
use txn::client::network::{Network, Sent};
use txn::client::{Client, ClientConfig, Compared, HashPlacement};

const G1: GroupId = GroupId(1);
const ALL: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

/// Runs a client operation and returns its result.
pub(crate) fn run<T: Send + 'static>(
    stage: &mut Stage,
    work: impl FnOnce(Client) -> BoxFuture<'static, Result<T, Error>>,
) -> Result<T, Violation> {
    let result = Arc::new(Mutex::new(None));
    let client = stage.client();
    let index = result.clone();
    let work = work(client);
    stage.world.spawn(async move { *index.lock() = Some(work.await) }.boxed());
    assert!(stage.world.run(30_000_000)?, "it does not end");
    let done = result.lock().take().expect("it has ended");
    Ok(done.unwrap_or_else(|error| panic!("{error}")))
}

fn compare(stage: &mut Stage) -> Result<Compared, Violation> {
    run(stage, |client| async move { client.compare(G1, &KeyRange::all(), &ALL).await }.boxed())
}

/// Returns the replicas that differ, after giving all replicas time to apply the last write.
fn differing(stage: &mut Stage) -> Result<Vec<NodeId>, Violation> {
    stage.world.run_for(2_000_000)?;
    Ok(compare(stage)?.differing)
}

pub(crate) fn write(
    stage: &mut Stage,
    key: Key,
    value: &'static str,
) -> Result<Timestamp, Violation> {
    let write = |client: Client| {
        async move {
            let txn = client.begin()?;
            txn.put(key, value.into());
            txn.commit().await
        }
        .boxed()
    };
    Ok(run(stage, write)?.timestamp)
}

pub(crate) fn stage() -> Result<Stage, Violation> {
    let options = Options { epsilon_us: 100, ..Options::quiet() };
    Stage::open(1, options, &[], &[NodeId(1)])
}

/// Changes the group's voters and waits until all members know the new configuration.
pub(crate) fn change(stage: &mut Stage, voters: &'static [NodeId]) -> Result<(), Violation> {
    let members = Members { voters: voters.iter().copied().collect(), ..Members::default() };
    let body = Operation::Members(members);
    run(stage, |client| async move { client.router().call(G1, body).await }.boxed())?;
    stage.world.run_for(5_000_000)?;
    assert!(stage.world.all_agree_on_members());
    Ok(())
}

#[test]
fn a_changed_byte_is_found_and_repaired() -> Result<(), Violation> {
    let mut stage = stage()?;
    let key: Key = key_in(G1, 1, "k");
    let at = write(&mut stage, key.clone(), "value")?;
    assert_eq!(differing(&mut stage)?, []);

    change_value(&mut stage, key, at);
    assert_eq!(differing(&mut stage)?, [NodeId(3)]);

    // A removed replica drops its tablet. When it is re-added, it gets a snapshot (P9, P7).
    change(&mut stage, &ALL[..2])?;
    change(&mut stage, &ALL)?;
    assert_eq!(differing(&mut stage)?, []);
    Ok(())
}

/// Changes a value in n3's tablet.
fn change_value(stage: &mut Stage, key: Key, at: Timestamp) {
    let engine = stage.world.node(NodeId(3)).engine.clone();
    let value = Some(Bytes::from_static(b"valve"));
    let changed = WriteOp::PutVersion { group: G1, key, at, value };
    engine.write(&[changed], Durability::Synced).expect("memory writes");
}

/// Makes n3 return one row per range read, like a different version with a lower limit.
struct ShortPages(Arc<ClientPort>);

impl Network for ShortPages {
    fn send(&self, node: NodeId, mut request: Call) -> Sent {
        if node == NodeId(3)
            && let Operation::Snapshot {
                what: Selection::Plain(ReadSet::Range { max_rows, .. }),
                ..
            } = &mut request.operation
        {
            *max_rows = 1;
        }
        self.0.send(node, request)
    }

    fn post(&self, node: NodeId, request: Call) {
        self.0.post(node, request);
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.0.nodes()
    }
}

/// Compares all keys, page by page. Returns the replicas that differed on each page.
fn compare_all(stage: &mut Stage) -> Result<Vec<Vec<NodeId>>, Violation> {
    stage.world.run_for(2_000_000)?;
    let (_, port) = stage.client_of(ALL.to_vec(), ClientConfig::default());
    let placement =
        HashPlacement { groups: 1, root_prefix: Key::new(), directory: |key| Some(key) };
    let transport = Arc::new(ShortPages(port.clone()));
    let placement = Arc::new(placement);
    let client = Client::new(transport, port, placement, ClientConfig::default());
    run(stage, |_| {
        async move {
            let mut range = KeyRange::all();
            let mut pages = Vec::new();
            loop {
                let compared = client.compare(G1, &range, &ALL).await?;
                pages.push(compared.differing);
                let Some(next) = compared.resume else { return Ok(pages) };
                range.start = next;
            }
        }
        .boxed()
    })
}

#[test]
fn a_replica_with_shorter_pages_does_not_differ() -> Result<(), Violation> {
    let mut stage = stage()?;
    let keys = ["a", "b", "c"].map(|name| key_in(G1, 1, name));
    let mut at = Timestamp::MIN;
    for key in &keys {
        at = write(&mut stage, key.clone(), "value")?;
    }
    assert_eq!(compare_all(&mut stage)?, [[], [], []] as [[NodeId; 0]; 3]);
    change_value(&mut stage, keys[2].clone(), at);
    assert_eq!(compare_all(&mut stage)?, [vec![], vec![], vec![NodeId(3)]]);
    Ok(())
}

#[test]
fn a_replica_that_lags_or_restarts_does_not_differ() -> Result<(), Violation> {
    let mut stage = stage()?;
    let key = key_in(G1, 1, "k");
    write(&mut stage, key.clone(), "first")?;
    stage.world.run_for(2_000_000)?;
    stage.world.cut_off(NodeId(3));
    write(&mut stage, key.clone(), "second")?;
    assert_eq!(differing(&mut stage)?, [], "n3 has not applied the last write");
    stage.world.rejoin(NodeId(3));
    assert_eq!(compare(&mut stage)?.differing, [], "n3 catches up");

    stage.world.kill(NodeId(3));
    write(&mut stage, key, "third")?;
    assert_eq!(differing(&mut stage)?, [], "n3 is down");
    stage.world.revive(NodeId(3))?;
    assert_eq!(compare(&mut stage)?.differing, [], "n3 has just started");
    assert_eq!(differing(&mut stage)?, []);
    Ok(())
}

#[test]
fn a_replica_that_has_collected_versions_does_not_differ() -> Result<(), Violation> {
    let mut stage = stage()?;
    let key = key_in(G1, 1, "k");
    write(&mut stage, key.clone(), "first")?;
    let at = write(&mut stage, key, "second")?;
    assert_eq!(differing(&mut stage)?, []);
    let engine = stage.world.node(NodeId(3)).engine.clone();
    // The horizon is the oldest timestamp for which n3 keeps history. The past horizon removes the
    // first version, and the future one makes the compared snapshot unreadable on n3. Neither
    // counts as a difference.
    for horizon in [at, at.plus_micros(600_000_000)] {
        engine.keep_history_from(horizon).expect("memory writes");
        assert_eq!(differing(&mut stage)?, []);
    }
    Ok(())
}
