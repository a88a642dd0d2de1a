//! Reads pages of several ranges from the runtime and a real disk (R7, R8). They must have the rows
//! of a map that has the same writes.

use parking_lot::Mutex;
use proto::filter::{Filter, Test};
use proto::operation::{Call, Operation};
use proto::ranges::{RANGES_MAX, RangeRead};
use proto::request::LockMode;
use proto::{Error, GroupId, Key, KeyRange, NodeId, Page, Value};
use rand::{RngExt, SeedableRng};
use spanserver::Settings;
use spanserver::runtime::{InProcess, Node, NodeConfig, PAGE_BYTES_MAX, TokioClock};
use spanserver::storage::Rocks;
use std::collections::BTreeMap;
use std::sync::Arc;
use truetime::SeededRng;
use truetime::TrueTime;
use truetime::providers::Local;
use txn::client::network::{Network, Sent};
use txn::client::{Client, ClientConfig, HashPlacement, ReadWrite, TimestampBound};

type Model = BTreeMap<Key, Value>;

/// A network that notes its calls.
struct Wire {
    inner: InProcess,
    /// The operations that were sent. On a busy machine the client also sends one again, or asks for
    /// the server's status meanwhile (X31). Neither is listed.
    sent: Mutex<Vec<Operation>>,
}

impl Network for Wire {
    fn send(&self, node: NodeId, call: Call) -> Sent {
        let mut sent = self.sent.lock();
        if call.operation != Operation::Status && sent.last() != Some(&call.operation) {
            sent.push(call.operation.clone());
        }
        drop(sent);
        self.inner.send(node, call)
    }

    fn post(&self, node: NodeId, call: Call) {
        self.inner.post(node, call);
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.inner.nodes()
    }
}

/// Starts a server, and a client that distributes keys across `groups` groups.
fn start(folder: &tempfile::TempDir, groups: u32) -> (Arc<Wire>, Client) {
    let clock = TrueTime::new(Local::default());
    let engine = Rocks::open(folder.path()).unwrap();
    spanserver::found(&engine, (1..=groups).map(GroupId), &[NodeId(1)]).unwrap();
    let config = NodeConfig {
        node: NodeId(1),
        groups: (1..=groups).map(GroupId).collect(),
        settings: Settings::default(),
        engine: Arc::new(engine),
        clock: clock.clone(),
        shards: 1,
        readers: 1,
    };
    let inner = InProcess::new(&[Arc::new(Node::start(config).unwrap())]);
    let wire = Arc::new(Wire { inner, sent: Mutex::default() });
    let placement = HashPlacement { groups, root_prefix: Key::new(), directory: |key| Some(key) };
    let config = ClientConfig { attempt_ms: 15_000, operation_ms: 120_000, ..Default::default() };
    let clock = Arc::new(TokioClock::new(clock));
    (wire.clone(), Client::new(wire, clock, Arc::new(placement), config))
}

fn key(n: usize) -> Key {
    Key::from(format!("{n:05}"))
}

async fn store(client: &Client, rows: &Model) {
    let write = |txn: ReadWrite| async move {
        rows.iter().for_each(|(key, value)| txn.put(key.clone(), value.clone()));
        Ok::<_, Error>(())
    };
    client.run(write).await.unwrap();
}

/// Reads all pages, and compares their rows with the model. Returns the number of pages.
async fn compare(
    model: &Model,
    whole: &RangeRead,
    next_page: impl AsyncFn(&RangeRead) -> Result<Page, Error>,
) -> usize {
    let mut read = whole.clone();
    let mut found = Vec::new();
    let mut pages = 0;
    while !read.ranges.is_empty() {
        let page = next_page(&read).await.unwrap();
        assert!(page.rows.len() <= read.rows as usize, "{page:?} for {read:?}");
        found.extend(page.rows.into_iter().map(|row| (row.key, row.value)));
        let rest = page.resume.map_or(Vec::new(), |resume| read.rest(&resume));
        assert_ne!(rest, read.ranges, "no progress");
        read.ranges = rest;
        pages += 1;
    }
    let mut expected: Vec<(Key, Value)> = model.clone().into_iter().collect();
    expected.retain(|(key, _)| whole.ranges.iter().any(|range| range.contains(key)));
    if whole.is_backward {
        expected.reverse();
    }
    assert!(found == expected, "{} rows, not {}, for {whole:?}", found.len(), expected.len());
    pages
}

fn any_read(rng: &mut SeededRng) -> RangeRead {
    let bounds: Vec<usize> = (0..40).filter(|n| *n == 3 || rng.random_bool(0.2)).collect();
    let range = |two: &[usize]| KeyRange {
        start: key(two[0]),
        end: two.get(1).map_or(Key::new(), |end| key(*end)),
    };
    RangeRead {
        ranges: bounds.chunks(2).map(range).collect(),
        rows: [1, 2, 5, u32::MAX][rng.random_range(0..4)],
        is_backward: rng.random(),
        locks_page: rng.random(),
        filter: Filter::default(),
        reduction: None,
    }
}

#[tokio::test]
async fn pages_have_the_stored_rows_and_the_own_writes() {
    for (seed, groups) in [(1, 1), (2, 3)] {
        println!("seed {seed}");
        let rng = &mut SeededRng::seed_from_u64(seed);
        let folder = tempfile::tempdir().unwrap();
        let (_, client) = start(&folder, groups);
        let mut model: Model = (0..40).step_by(2).map(|n| (key(n), "stored".into())).collect();
        store(&client, &model).await;
        for round in 0..15 {
            let snapshot = client.snapshot(TimestampBound::Strong).unwrap();
            compare(&model, &any_read(rng), async |read| snapshot.read_ranges(read).await).await;
            let txn = client.begin().unwrap();
            let mut views = Vec::new();
            for step in 0..3 {
                for _ in 0..rng.random_range(0..12) {
                    let key = key(rng.random_range(0..40));
                    if rng.random() {
                        let value = Value::from(format!("{round}.{step}"));
                        model.insert(key.clone(), value.clone());
                        txn.put(key, value);
                    } else {
                        model.remove(&key);
                        txn.delete(key);
                    }
                }
                views.push((txn.as_of(txn.visible_writes()), model.clone()));
            }
            for (view, model) in views {
                let page = async |read: &RangeRead| view.read_ranges(read, LockMode::Shared).await;
                compare(&model, &any_read(rng), page).await;
            }
            txn.commit().await.unwrap();
        }
    }
}

#[tokio::test]
async fn a_filter_leaves_rows_out() {
    for (seed, groups) in [(1, 1), (2, 3)] {
        println!("seed {seed}");
        let rng = &mut SeededRng::seed_from_u64(seed);
        let folder = tempfile::tempdir().unwrap();
        let (_, client) = start(&folder, groups);
        // Column 1 is a DATE from 0 to 9.
        let row = |n: usize| Value::from(vec![1, 1, 7, n as u8 % 10, 0, 0, 0]);
        let mut model: Model = (0..40).map(|n| (key(n), row(n))).collect();
        store(&client, &model).await;
        model.retain(|_, row| (3..=5).contains(&row[3]));
        for _ in 0..15 {
            let filter = Filter::new([(1, Test::Between(3, 5))]);
            let read = RangeRead { filter, ..any_read(rng) };
            let snapshot = client.snapshot(TimestampBound::Strong).unwrap();
            compare(&model, &read, async |read| snapshot.read_ranges(read).await).await;
        }
    }
}

#[tokio::test]
async fn a_page_is_one_request_of_bounded_size() {
    let folder = tempfile::tempdir().unwrap();
    let (wire, client) = start(&folder, 1);
    let count = 2 * RANGES_MAX + 1;
    let mut model: Model = (0..2 * count).map(|n| (key(n), Value::new())).collect();
    let large = Value::from(vec![7; PAGE_BYTES_MAX / 2]);
    model.extend((0..5).map(|n| (Key::from(format!("large {n}")), large.clone())));
    store(&client, &model).await;
    let short = (0..count).map(|n| KeyRange { start: key(2 * n), end: key(2 * n + 1) }).collect();
    let long = vec![KeyRange::prefix(b"large")];
    for (ranges, is_backward) in [(&short, false), (&short, true), (&long, false), (&long, true)] {
        let read = RangeRead {
            is_backward,
            locks_page: true,
            ..RangeRead::new(Vec::clone(ranges), u32::MAX)
        };
        let snapshot = client.snapshot(TimestampBound::Strong).unwrap();
        wire.sent.lock().clear();
        assert_eq!(compare(&model, &read, async |read| snapshot.read_ranges(read).await).await, 3);
        let sent = wire.sent.lock();
        assert_eq!(sent.len(), 3);
        let is_plain = ranges.len() == 1 && !is_backward;
        assert_eq!(sent[0].terms().is_empty(), is_plain);
    }
}

/// The writer is younger than the reader, so it would wait if the reader had locked its key.
#[tokio::test]
async fn a_writer_passes_behind_a_locked_page() {
    let folder = tempfile::tempdir().unwrap();
    let (_, client) = start(&folder, 1);
    store(&client, &[10, 20, 30].map(|n| (key(n), Value::new())).into()).await;
    for (is_backward, first, behind) in [(false, 10, 11), (true, 30, 29)] {
        let reader = client.begin().unwrap();
        let read =
            RangeRead { is_backward, locks_page: true, ..RangeRead::new(vec![KeyRange::all()], 1) };
        let page = reader.read_ranges(&read, LockMode::Exclusive).await.unwrap();
        assert_eq!(page.rows.first().map(|row| row.key), Some(&key(first)[..]));
        assert_eq!(page.resume, Some(read.past(&key(first))));
        store(&client, &[(key(behind), Value::new())].into()).await;
        reader.commit().await.unwrap();
    }
}
