//! Tests that a transaction reads its own writes, both in point reads and in scans. In the scans,
//! buffered rows fall within, between and after the stored pages.

use super::world::{DAWN_US, World};
use crate::client::{ClientClock, Placement, ReadWrite, SharedLayout};
use bytes::Bytes;
use futures::join;
use proptest::prelude::*;
use proto::request::LockMode;
use proto::{Fragment, GroupId, Key, KeyRange};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;

const GROUP: GroupId = GroupId(1);

fn key(n: u8) -> Key {
    Key::from(format!("row-{n:03}"))
}

fn range(from: u8, to: u8) -> KeyRange {
    KeyRange { start: key(from), end: key(to) }
}

/// Scans a range page by page. Returns its rows and the size of the largest page.
async fn scan(txn: &ReadWrite, range: KeyRange, max_rows: u32) -> (Vec<(Key, Bytes)>, usize) {
    let mut rows = Vec::new();
    let mut largest = 0;
    let mut rest = Some(range.clone());
    while let Some(part) = rest.take() {
        let page = txn.scan_page(GROUP, &part, max_rows, LockMode::Shared).await.expect("a page");
        if let Some(resume) = &page.resume {
            assert!(page.rows.iter().all(|row| row.key < *resume), "a row after the resume key");
            assert!(*resume > part.start || !page.rows.is_empty(), "no progress");
        }
        largest = largest.max(page.rows.len());
        rows.extend(page.rows.into_iter().map(|row| (row.key, row.value)));
        rest = page.resume.map(|start| KeyRange { start, end: range.end.clone() });
    }
    (rows, largest)
}

#[derive(Clone, Debug)]
enum Step {
    Put(u8),
    Delete(u8),
    Savepoint,
    Back,
    /// Takes a handle that must not see later writes.
    Freeze,
    /// Moves the writes to a file.
    Spill,
    Scan(u8, u8, u32),
    Get(u8),
}

fn step() -> impl Strategy<Value = Step> {
    let n = 0..30u8;
    prop_oneof![
        4 => n.clone().prop_map(Step::Put),
        3 => n.clone().prop_map(Step::Delete),
        1 => Just(Step::Savepoint),
        1 => Just(Step::Back),
        1 => Just(Step::Freeze),
        4 => Just(Step::Spill),
        3 => (n.clone(), n.clone(), 1..9u32).prop_map(|(a, b, max)| Step::Scan(a, b, max)),
        2 => n.prop_map(Step::Get),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    /// Compares the results of reads and scans with a naive implementation, which merges stored and
    /// buffered rows in one map.
    #[test]
    fn a_transaction_sees_its_own_writes(
        stored in prop::collection::btree_set(0..30u8, 0..20),
        steps in prop::collection::vec(step(), 1..120),
    ) {
        let world = World::new(0, 1, 1);
        let client = world.client(1);
        world.clone().run(async move {
            let stored: BTreeMap<Key, Bytes> =
                stored.into_iter().map(|n| (key(n), Bytes::from_static(b"old"))).collect();
            let before = client.begin().expect("a clock");
            stored.iter().for_each(|(key, value)| before.put(key.clone(), value.clone()));
            before.commit().await.expect("commits");

            let txn = client.begin().expect("a clock");
            txn.allow_large(Some(Arc::new(crate::sorter::NoDisk)), 0);
            let mut twin = stored;
            let mut saved = Vec::new();
            let mut frozen: Vec<(ReadWrite, BTreeMap<Key, Bytes>)> = Vec::new();
            let mut counts: Vec<usize> = Vec::new();
            for (index, step) in steps.into_iter().enumerate() {
                match step {
                    Step::Put(n) => {
                        let value = Bytes::from(format!("new-{index}"));
                        twin.insert(key(n), value.clone());
                        txn.put(key(n), value);
                    }
                    Step::Delete(n) => {
                        twin.remove(&key(n));
                        txn.delete(key(n));
                    }
                    Step::Savepoint => saved.push((txn.savepoint(), twin.clone())),
                    Step::Back => {
                        if let Some((savepoint, then)) = saved.pop() {
                            txn.rollback_to(savepoint);
                            twin = then;
                            // A handle that has seen a discarded write is of no further use.
                            let left = txn.visible_writes();
                            counts.retain(|count| *count <= left);
                            frozen.truncate(counts.len());
                        }
                    }
                    Step::Spill => txn.spill().await.expect("memory has room"),
                    Step::Freeze => {
                        counts.push(txn.visible_writes());
                        frozen.push((txn.as_of(txn.visible_writes()), twin.clone()));
                    }
                    Step::Scan(a, b, max) => {
                        let requested = range(a, b);
                        let (found, largest) = scan(&txn, requested.clone(), max).await;
                        let expected: Vec<_> = twin
                            .iter()
                            .filter(|(key, _)| requested.contains(key))
                            .map(|(key, value)| (key.clone(), value.clone()))
                            .collect();
                        assert_eq!(found, expected);
                        assert!(largest <= max as usize, "a page of {largest} rows, not {max}");
                    }
                    Step::Get(n) => {
                        let found = txn.get(&key(n)).await.expect("reads");
                        assert_eq!(found, twin.get(&key(n)).cloned());
                    }
                }
            }
            for (handle, then) in frozen {
                let keys: Vec<Key> = (0..30).map(key).collect();
                let found = handle.get_many(&keys, LockMode::Shared).await.expect("reads");
                assert_eq!(found, keys.iter().map(|key| then.get(key).cloned()).collect::<Vec<_>>());
                let (found, _) = scan(&handle, KeyRange::all(), 3).await;
                assert_eq!(found, then.into_iter().collect::<Vec<_>>());
            }
            txn.commit().await.expect("commits");
            let after = client.begin().expect("a clock");
            let (found, _) = scan(&after, KeyRange::all(), 100).await;
            assert_eq!(found, twin.into_iter().collect::<Vec<_>>());
        });
    }
}

/// Small examples of `a_transaction_sees_its_own_writes`, with changes at page boundaries.
#[test]
fn pages_are_merged_at_their_borders() {
    let world = World::new(0, 1, 1);
    let client = world.client(1);
    let rows = |found: Vec<(Key, Bytes)>| -> Vec<String> {
        found.into_iter().map(|(key, _)| String::from_utf8_lossy(&key[4..]).into_owned()).collect()
    };
    world.clone().run(async move {
        let before = client.begin().expect("a clock");
        // The groups in this test return pages of four rows: 0 2 4 6 | 8 10 12 14.
        (0..8).for_each(|n| before.put(key(2 * n), Bytes::from_static(b"old")));
        before.commit().await.expect("commits");

        let txn = client.begin().expect("a clock");
        txn.put(key(7), Bytes::new()); // between two pages
        txn.delete(key(8)); // a page's first row, which is the previous page's resume key
        (0..4).for_each(|n| txn.delete(key(2 * n))); // a whole page
        txn.put(key(20), Bytes::new()); // after the last row
        let (found, _) = scan(&txn, KeyRange::all(), 100).await;
        assert_eq!(rows(found), ["007", "010", "012", "014", "020"]);
        let (found, largest) = scan(&txn, KeyRange::all(), 1).await;
        assert_eq!((rows(found).len(), largest), (5, 1));
    });
}

/// While g1 answers a scan, another task in the same process learns that the keys have moved to g2.
/// The page from g1 must still contain the buffered write.
#[test]
fn own_writes_are_seen_while_the_layout_changes() {
    let world = World::new(0, 1, 2);
    let layout = Arc::new(SharedLayout::default());
    let client = world.client_who_knows(layout.clone(), 1, 0);
    world.clone().run(async move {
        let txn = client.begin().expect("a clock");
        txn.put(key(1), Bytes::from_static(b"new"));
        let hears = async {
            world.sleep(Duration::from_micros(50)).await;
            let since = Timestamp::from_micros(DAWN_US);
            layout.learn(&Fragment { range: KeyRange::all(), group: GroupId(2), since });
        };
        let part = range(0, 9);
        let (page, ()) = join!(txn.scan_page(GROUP, &part, 9, LockMode::Shared), hears);
        assert_eq!(layout.group_of(&key(1)), GroupId(2), "the move was not learned");
        assert_eq!(page.expect("a page").rows.len(), 1);
    });
}
