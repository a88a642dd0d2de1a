//! Tests scans over old versions and deleted rows (R12), and reads from memory (P16).

use super::reach::{Reach, reached};
use super::tests::{G, put};
use super::walk::Walk;
use super::*;
use crate::storage::cache::Found;

fn key(number: u32) -> [u8; 4] {
    number.to_be_bytes()
}

fn open() -> (tempfile::TempDir, Rocks) {
    let folder = tempfile::tempdir().unwrap();
    let engine = Rocks::open(folder.path()).unwrap();
    (folder, engine)
}

fn read(rows: u32, is_backward: bool) -> RangeRead {
    RangeRead { is_backward, ..RangeRead::new(vec![KeyRange::all()], rows) }
}

#[test]
fn a_walk_steps_over_few_versions_of_a_key() {
    let (_folder, engine) = open();
    let versions = (1..=300).flat_map(|at| (0..10).map(move |n| put(&key(n), at, Some(b"row"))));
    engine.write(&Vec::from_iter(versions), Durability::Buffered).unwrap();
    let parts = engine.tablets.read().parts(G, &KeyRange::all());
    for order in [Order::Ascending, Order::Descending] {
        for at in [1, 150, 300].map(Timestamp::from_micros) {
            let mut walk = Walk::new(&engine, (&parts[0], KeyRange::all()), order, at, Reach::Disk);
            let mut rows = 0;
            while let Some(Found::Row(row)) = reached(walk.next(&mut false)).unwrap() {
                assert_eq!(row.written, at);
                rows += 1;
            }
            assert!(rows == 10 && walk.steps <= 90, "{rows} rows in {} steps", walk.steps);
        }
    }
}

#[test]
fn a_backward_walk_passes_a_key_that_gets_many_versions_meanwhile() {
    for late in [&[0, 2][..], &[3], &[4], &[1, 2, 3, 4]] {
        let (_folder, engine) = open();
        let write = |n: u32, times: std::ops::Range<u64>| {
            let versions = Vec::from_iter(times.map(|at| put(&key(n), at, Some(b"row"))));
            engine.write(&versions, Durability::Buffered).unwrap();
        };
        [1, 2, 3].into_iter().for_each(|n| write(n, 1..2));
        let parts = engine.tablets.read().parts(G, &KeyRange::all());
        let (whole, at) = ((&parts[0], KeyRange::all()), Timestamp::from_micros(1));
        let mut walk = Walk::new(&engine, whole, Order::Descending, at, Reach::Disk);
        late.iter().for_each(|n| write(*n, 2..600));
        let mut keys = Vec::new();
        while let Some(found) = reached(walk.next(&mut false)).unwrap() {
            if let Found::Row(row) = found {
                keys.push(row.key[3]);
            }
        }
        assert_eq!(keys, [3, 2, 1], "with late versions of {late:?}");
    }
}

/// A read from memory examines few versions, so its success shows that the deleted rows are skipped.
#[test]
fn both_ends_of_a_queue_are_found_without_its_deleted_rows() {
    for (is_backward, rows) in [(false, 0), (true, 0), (false, 1 << 20), (true, 1 << 20)] {
        let (_folder, engine) = open();
        engine.limit_caches(CacheLimits { rows, ..CacheLimits::default() });
        let key = |n: u32| key(if is_backward { !n } else { n });
        let (read, mut slow) = (read(1, is_backward), 0);
        for head in 0..2_500 {
            let at = u64::from(head) + 1;
            let mut ops = vec![put(&key(head), at, Some(b"job"))];
            ops.extend(head.checked_sub(1).map(|done| put(&key(done), at, None)));
            engine.write(&ops, Durability::Buffered).unwrap();
            let page = engine.scan_at_once(G, &read, Timestamp::MAX, 999).unwrap();
            slow += usize::from(page.is_none());
            let page =
                page.unwrap_or_else(|| engine.scan_ranges(G, &read, Timestamp::MAX, 999).unwrap());
            assert!(page.rows.iter().map(|row| row.key).eq([key(head)]));
        }
        assert_eq!(slow, 0, "scans have passed many deleted rows");
        assert!(engine.cache_stats().bytes < 4_000, "the gaps were not joined");
    }
}

#[test]
fn a_read_at_once_leaves_the_disk_and_long_work_to_others() {
    let (_folder, engine) = open();
    let rows = (0..100).map(|n| put(&key(n), 1, Some(b"row")));
    engine.write(&Vec::from_iter(rows), Durability::Buffered).unwrap();
    engine.settle(true);
    let (keys, at) = ([Key::copy_from_slice(&key(7))], Timestamp::MAX);
    let at_once = |rows| {
        let pages = [false, true].map(|back| engine.scan_at_once(G, &read(rows, back), at, 9_999));
        (engine.get_at_once(G, &keys, at).unwrap(), pages.map(|page| page.unwrap().is_some()))
    };
    assert_eq!(at_once(64), (None, [false; 2]));
    let found = engine.get_many(G, &keys, at).unwrap();
    assert_eq!(at_once(64), (Some(found.clone()), [true; 2]));
    assert_eq!(at_once(65), (Some(found), [false; 2]));
    let large = vec![0; crate::storage::AT_ONCE_BYTES_MAX + 1];
    engine.write(&[put(&key(7), 2, Some(&large))], Durability::Buffered).unwrap();
    assert_eq!(at_once(8), (None, [false, true]));
}

#[test]
fn a_long_scan_stays_within_the_limit_and_spares_what_is_in_use() {
    let (_folder, engine) = open();
    engine.limit_caches(CacheLimits { rows: 64 << 10, ..CacheLimits::default() });
    let rows = (0..5_000).map(|n| put(&key(n), 1, Some(&[0; 100])));
    engine.write(&Vec::from_iter(rows), Durability::Buffered).unwrap();
    let misses = || {
        let before = engine.cache_stats().misses;
        engine.scan_ranges(G, &read(20, true), Timestamp::MAX, 1 << 20).unwrap();
        engine.get(G, &key(7), Timestamp::MAX).unwrap();
        engine.cache_stats().misses - before
    };
    assert_eq!([misses(), misses()], [2, 0]);
    engine.scan_ranges(G, &read(5_000, false), Timestamp::MAX, 1 << 20).unwrap();
    assert!((48 << 10..=64 << 10).contains(&engine.cache_stats().bytes));
    engine
        .write(
            &[put(&key(7), 2, Some(b"new")), put(&key(5_000), 2, Some(b"new"))],
            Durability::Buffered,
        )
        .unwrap();
    assert_eq!(misses(), 0);
    engine.limit_caches(CacheLimits { rows: 0, ..CacheLimits::default() });
    assert_eq!((misses(), misses(), engine.cache_stats().bytes), (2, 2, 0));
}

#[test]
fn a_long_scan_keeps_its_rows_once() {
    for (is_backward, rows, at) in
        [(false, 0, 2), (false, 8 << 20, 1), (false, 8 << 20, 2), (true, 8 << 20, 2)]
    {
        let (_folder, engine) = open();
        engine.limit_caches(CacheLimits { rows, ..CacheLimits::default() });
        let versions = (1..=2).flat_map(|at| (0..5_000).map(move |n| (key(n), at)));
        let versions = versions.map(|(key, at)| put(&key, at, Some(&[0; 100])));
        engine.write(&Vec::from_iter(versions), Durability::Buffered).unwrap();
        engine.settle(true);
        let before = engine.blocks.get_usage();
        let page =
            engine.scan_ranges(G, &read(9_999, is_backward), Timestamp::from_micros(at), 1 << 20);
        let mut keys = Vec::from_iter(page.unwrap().rows.iter().map(|row| row.key.to_vec()));
        if is_backward {
            keys.reverse();
        }
        assert!(keys.into_iter().eq((0..5_000).map(key)));
        let blocks = engine.blocks.get_usage() - before;
        assert_eq!(blocks < 200_000, rows > 0 && at == 2, "{blocks} bytes of blocks");
    }
}
