//! Tests for ranges that are dropped and rewritten, across flushes, compaction and reopening.

use super::tests::{G, put};
use super::*;
use crate::storage::WriteOp;
use crate::storage::key_behind;

fn range(start: &'static str, end: &'static str) -> KeyRange {
    KeyRange { start: Key::from(start), end: Key::from(end) }
}

/// Reads a key at each timestamp from `from` to 11. Returns the timestamps of the versions found.
fn read(engine: &Rocks, key: &[u8], from: u64) -> Vec<Option<u64>> {
    let at = |at| engine.get(G, key, Timestamp::from_micros(at)).unwrap();
    (from..12).map(|micros| at(micros).map(|(written, _)| written.micros())).collect()
}

#[test]
fn older_versions_survive_a_drop_whatever_rocksdb_does() {
    let drop_range = WriteOp::DropRange { group: G, range: range("k", "l") };
    let old = [put(b"k", 2, Some(b"2")), put(b"k", 4, None), put(b"k", 6, Some(b"6"))];
    let seen = [None, None, Some(2), Some(2), None, None, Some(6)];
    // Flush and compact all data before the step at index `settled`. There is no step 3, so in that
    // case nothing is flushed before the first check.
    for settled in 0..4 {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        let steps = [
            vec![put(b"k", 8, Some(b"8")), put(b"k", 9, None), put(b"l", 9, Some(b"9"))],
            vec![drop_range.clone()],
            old.to_vec(),
        ];
        for (n, step) in steps.iter().enumerate() {
            if n == settled {
                engine.settle(true);
            }
            engine.write(step, Durability::Buffered).unwrap();
        }
        let check = |engine: &Rocks, from: u64| {
            assert_eq!(read(engine, b"k", from)[..7 - from as usize], seen[from as usize..]);
            assert_eq!(read(engine, b"k", 7), [Some(6); 5]);
            assert_eq!(read(engine, b"l", 8), [None, Some(9), Some(9), Some(9)]);
        };
        check(&engine, 0);
        drop(engine);
        // Reopen the folder. The dropped rows are found, and `sweep` removes them. The rows that
        // were written after the drop remain.
        let engine = Rocks::open(folder.path()).unwrap();
        check(&engine, 0);
        engine.sweep().unwrap();
        check(&engine, 0);
        engine.settle(true);
        check(&engine, 0);
        engine.keep_history_from(Timestamp::from_micros(5)).unwrap();
        engine.settle(true);
        check(&engine, 5);
        drop(engine);
        check(&Rocks::open(folder.path()).unwrap(), 5);
    }
}

#[test]
fn dropped_versions_leave_the_disk() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Rocks::open(folder.path()).unwrap();
    for key in ["a", "b", "c", "d"] {
        let versions = [1, 2, 3].map(|at| put(key.as_bytes(), at, Some(b"value")));
        engine.write(&versions, Durability::Buffered).unwrap();
    }
    let batch = [WriteOp::DropRange { group: G, range: range("b", "d") }, put(b"c", 1, Some(b"c"))];
    engine.write(&batch, Durability::Buffered).unwrap();
    assert_eq!(engine.stored_versions(), 13);
    for reopened in [false, true] {
        if reopened {
            engine
                .write(
                    &[WriteOp::DropRange { group: G, range: range("a", "b") }],
                    Durability::Synced,
                )
                .unwrap();
            drop(engine);
            let engine = Rocks::open(folder.path()).unwrap();
            engine.sweep().unwrap();
            engine.keep_history_from(Timestamp::from_micros(11)).unwrap();
            engine.settle(true);
            assert_eq!(engine.stored_versions(), 2);
            return;
        }
        engine.sweep().unwrap();
        engine.keep_history_from(Timestamp::from_micros(10)).unwrap();
        engine.settle(true);
        assert_eq!(engine.stored_versions(), 3, "the newest of a, c and d");
    }
}

#[test]
fn dropping_nothing_keeps_tablets_whole() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Rocks::open(folder.path()).unwrap();
    engine
        .write(&[put(b"a", 1, Some(b"a")), put(b"z", 1, Some(b"z"))], Durability::Buffered)
        .unwrap();
    let parts = || engine.tablets.read().parts(G, &KeyRange::all()).len();
    let drop_range = WriteOp::DropRange { group: G, range: range("b", "c") };
    engine.write(&[drop_range.clone(), put(b"b", 1, None)], Durability::Buffered).unwrap();
    assert_eq!(parts(), 1);
    engine.write(&[drop_range], Durability::Buffered).unwrap();
    assert_eq!(parts(), 2, "a deletion is a version");
}

/// A RocksDB cursor moves on to the next key once it has skipped too many versions. Concurrent
/// writes to a key must not cause `history` to miss versions for that reason.
#[test]
fn history_of_a_hot_key_is_whole() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Rocks::open(folder.path()).unwrap();
    let write =
        |at| engine.write(&[put(b"hot", at, Some(b"value"))], Durability::Buffered).unwrap();
    engine.write(&[put(b"next", 1, Some(b"value"))], Durability::Buffered).unwrap();
    (1..=3000).for_each(write);
    let check = || {
        for (after, upto) in [(0, 900), (0, 3000), (1000, 1100), (1500, 3000), (2999, 3000)] {
            let window = (Timestamp::from_micros(after), Timestamp::from_micros(upto));
            let page = engine.history(G, &KeyRange::all(), window, None, usize::MAX).unwrap();
            let expected = upto - after + u64::from(after == 0);
            assert_eq!(page.versions.len() as u64, expected, "after {after} up to {upto}");
        }
    };
    check();
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| (3001..=20_000).for_each(write));
        while !writer.is_finished() {
            check();
        }
    });
    engine.settle(true);
    check();
}

#[test]
fn a_deletion_collected_between_pages_is_not_missed() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Rocks::open(folder.path()).unwrap();
    let versions = [put(b"k", 1, Some(b"1")), put(b"k", 3, None), put(b"z", 1, Some(b"z"))];
    engine.write(&versions, Durability::Buffered).unwrap();
    let [start, horizon, end] = [0, 5, 9].map(Timestamp::from_micros);
    let read = |resume: Option<&(Key, Timestamp)>| {
        engine.history(G, &KeyRange::all(), (start, end), resume, 1).unwrap().versions
    };
    let first = read(None).remove(0);
    assert_eq!(first, (Key::from("k"), Timestamp::from_micros(1), Some("1".into())));
    engine.keep_history_from(horizon).unwrap();
    engine.settle(true);
    assert_eq!(engine.stored_versions(), 1, "k has no versions left");
    assert_eq!(read(Some(&(first.0, first.1))), [(Key::from("k"), horizon, None)]);
}

#[test]
fn sizes_count_files_too() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Rocks::open(folder.path()).unwrap();
    let mut noise = 1u64;
    for n in 0..2000u16 {
        let value: Vec<u8> = (0..125)
            .flat_map(|_| {
                noise = noise
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1_442_695_040_888_963_407);
                (noise >> 8).to_le_bytes()
            })
            .collect();
        engine.write(&[put(&n.to_be_bytes(), 1, Some(&value))], Durability::Buffered).unwrap();
    }
    let half = KeyRange { start: Key::new(), end: Key::copy_from_slice(&1000u16.to_be_bytes()) };
    for _ in 0..2 {
        let all = engine.range_bytes(G, &KeyRange::all());
        let half = engine.range_bytes(G, &half);
        assert!((1_800_000..2_300_000).contains(&all), "{all}");
        assert!((800_000..1_200_000).contains(&half), "{half}");
        let upper =
            KeyRange { start: Key::copy_from_slice(&500u16.to_be_bytes()), end: Key::new() };
        for range in [KeyRange::all(), upper] {
            let by_parts = key_behind(&range, half, all / 50, |part| engine.range_bytes(G, part));
            assert!(by_parts.is_some());
            assert_eq!(engine.key_behind(G, &range, half, all / 50), by_parts);
        }
        engine.settle(true);
    }
    let cuts = engine.cuts(G, &KeyRange::all(), 2);
    let [middle] = &cuts[..] else { panic!("two parts are wanted: {cuts:?}") };
    let before = KeyRange { start: Key::new(), end: middle.clone() };
    let rows = engine.scan(G, &before, Timestamp::MAX, usize::MAX, usize::MAX).unwrap().rows.len();
    assert!((900..1_100).contains(&rows), "{rows} of 2,000 rows are in the first part");
}
