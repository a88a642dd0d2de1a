//! Tests on real files that the space of deleted rows returns without other writes (R11).

use super::tests::{G, put};
use super::*;
use rand::{RngExt, SeedableRng};
use std::ops::Range;
use truetime::SeededRng;

const ROWS: u32 = 2_000;

fn at(micros: u64) -> Timestamp {
    Timestamp::from_micros(micros)
}

/// Writes 4 KiB that cannot be compressed for each row: to the log, and as a version.
fn insert(engine: &Rocks, rows: Range<u32>, timestamp: u64) {
    let mut rng = SeededRng::seed_from_u64(timestamp);
    for row in rows {
        let value: Vec<u8> = (0..512).flat_map(|_| rng.random::<u64>().to_le_bytes()).collect();
        let version = put(&row.to_be_bytes(), timestamp, Some(&value));
        let entry = WriteOp::PutLog { group: G, slot: Slot(row.into()), bytes: value };
        engine.write(&[entry, version], Durability::Buffered).unwrap();
    }
}

fn delete(engine: &Rocks, rows: Range<u32>, timestamp: u64) {
    let mut ops: Vec<_> = rows.map(|row| put(&row.to_be_bytes(), timestamp, None)).collect();
    ops.push(WriteOp::TruncateLog { group: G, upto: Slot(ROWS.into()) });
    engine.write(&ops, Durability::Buffered).unwrap();
}

/// Does what the housekeeper does in one round. Returns the number of compactions.
fn round(engine: &Rocks, horizon: u64, newest_write: u64) -> usize {
    engine.keep_history_from(at(horizon)).unwrap();
    engine.note_deletions(at(newest_write)).unwrap();
    let steps = (0..100).take_while(|_| engine.reclaim().unwrap()).count();
    assert!(steps < 100, "the compactions do not end");
    steps
}

fn rows_at(engine: &Rocks, timestamp: u64) -> usize {
    engine.scan(G, &KeyRange::all(), at(timestamp), usize::MAX, usize::MAX).unwrap().rows.len()
}

fn filled(folder: &Path) -> (Rocks, u64) {
    let engine = Rocks::open(folder).unwrap();
    insert(&engine, 0..ROWS, 10);
    let full = engine.stats().disk_bytes;
    (engine, full)
}

#[track_caller]
fn assert_returned(engine: &Rocks, full: u64) {
    let left = engine.stats().disk_bytes;
    assert!(left < full / 10, "{left} of {full} bytes are left");
}

#[test]
fn space_returns_when_the_horizon_has_passed_the_deletions() {
    for rows_are_in_files in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let (engine, full) = filled(folder.path());
        if rows_are_in_files {
            engine.settle(true);
        }
        delete(&engine, 10..ROWS, 20);
        assert_eq!(round(&engine, 15, 20), 0);
        assert_eq!(rows_at(&engine, 15), ROWS as usize);
        round(&engine, 21, 20);
        assert_returned(&engine, full);
        assert_eq!(rows_at(&engine, 21), 10);
        assert_eq!(round(&engine, 30, 20), 0, "nothing is left to do");
    }
}

#[test]
fn space_returns_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let (engine, full) = filled(folder.path());
    delete(&engine, 0..ROWS, 20);
    engine.keep_history_from(at(21)).unwrap();
    drop(engine);
    let engine = Rocks::open(folder.path()).unwrap();
    round(&engine, 21, 20);
    assert_returned(&engine, full);
}

#[test]
fn the_space_of_a_dropped_tablet_returns() {
    let folder = tempfile::tempdir().unwrap();
    let (engine, full) = filled(folder.path());
    engine.settle(true);
    let ops =
        [WriteOp::DropTablet { group: G }, WriteOp::TruncateLog { group: G, upto: Slot(9_999) }];
    engine.write(&ops, Durability::Buffered).unwrap();
    while engine.sweep().unwrap() {}
    round(&engine, 21, 20);
    assert_returned(&engine, full);
}

#[test]
fn deletions_above_the_horizon_are_not_compacted_again_and_again() {
    let folder = tempfile::tempdir().unwrap();
    let (engine, full) = filled(folder.path());
    delete(&engine, 0..ROWS, 40);
    // The reported time is too early, as for the rows of a group without a leader.
    assert_eq!(round(&engine, 21, 20), 1);
    assert_eq!(round(&engine, 21, 20), 0);
    assert_eq!(rows_at(&engine, 21), ROWS as usize);
    round(&engine, 41, 40);
    assert_returned(&engine, full);
}

#[test]
fn a_pinned_view_keeps_its_rows() {
    let folder = tempfile::tempdir().unwrap();
    let (engine, full) = filled(folder.path());
    let view = engine.pin().unwrap();
    delete(&engine, 0..ROWS, 20);
    assert_eq!(round(&engine, 21, 20), 0);
    assert_eq!(view.read_versions(G, None, usize::MAX).unwrap().versions.len(), ROWS as usize);
    drop(view);
    round(&engine, 21, 20);
    assert_returned(&engine, full);
}

#[test]
fn a_full_compaction_also_removes_replaced_versions() {
    let folder = tempfile::tempdir().unwrap();
    let (engine, full) = filled(folder.path());
    engine.settle(true);
    let mut ops: Vec<_> = (0..ROWS).map(|row| put(&row.to_be_bytes(), 20, Some(b"new"))).collect();
    ops.push(WriteOp::TruncateLog { group: G, upto: Slot(ROWS.into()) });
    engine.write(&ops, Durability::Buffered).unwrap();
    engine.keep_history_from(at(21)).unwrap();
    assert_eq!(engine.compact_from(&[]).unwrap(), None);
    assert_returned(&engine, full);
    assert_eq!(rows_at(&engine, 21), ROWS as usize);
}

#[test]
fn a_dropped_range_goes_without_a_write_for_each_row() {
    for end in [ROWS, ROWS - 1] {
        let folder = tempfile::tempdir().unwrap();
        let (engine, _) = filled(folder.path());
        engine.keep_history_from(at(11)).unwrap();
        engine.settle(true);
        let range = KeyRange { start: Key::new(), end: Key::copy_from_slice(&end.to_be_bytes()) };
        engine.write(&[WriteOp::DropRange { group: G, range }], Durability::Buffered).unwrap();
        let writes = engine.db.latest_sequence_number();
        assert!(!engine.sweep().unwrap());
        assert_eq!(engine.db.latest_sequence_number(), writes);
        assert_eq!(engine.stored_versions() as u32, ROWS - end);
        assert_eq!(rows_at(&engine, 11), (ROWS - end) as usize);
    }
}

/// With its timestamp, `a` would compare as inside the range, and `c` as outside.
#[test]
fn the_live_neighbours_of_a_dropped_range_survive() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Rocks::open(folder.path()).unwrap();
    let keys: [&[u8]; 6] = [b"a", b"a\0", b"b", b"c", b"c\0", b"c\0\0"];
    for timestamp in [7, 255] {
        engine
            .write(&keys.map(|key| put(key, timestamp, Some(key))), Durability::Buffered)
            .unwrap();
    }
    let range = KeyRange { start: Key::from_static(b"a\0"), end: Key::from_static(b"c\0") };
    let ops = [WriteOp::DropRange { group: G, range }, put(b"b", 7, Some(b"back"))];
    engine.write(&ops, Durability::Buffered).unwrap();
    while engine.sweep().unwrap() {}
    for timestamp in [7, 255] {
        let page = engine.scan(G, &KeyRange::all(), at(timestamp), 9, usize::MAX).unwrap();
        let values = Vec::from_iter(page.rows.iter().map(|row| row.value));
        assert_eq!(values, [keys[0], b"back", keys[4], keys[5]]);
    }
    engine.keep_history_from(at(256)).unwrap();
    engine.settle(true);
    assert_eq!(engine.stored_versions(), 4);
}

#[test]
fn dropped_portions_leave_the_cache_of_rows() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Rocks::open(folder.path()).unwrap();
    let portion = proto::staging::key_of(proto::TxnId::default(), 0);
    let keys = [&b"row"[..], &portion];
    engine.write(&keys.map(|key| put(key, 1, Some(b"1"))), Durability::Buffered).unwrap();
    let found = || keys.map(|key| engine.get(G, key, Timestamp::MAX).unwrap().is_some());
    assert_eq!(found(), [true, true]);
    let range = proto::staging::all_keys();
    engine.write(&[WriteOp::DropRange { group: G, range }], Durability::Buffered).unwrap();
    assert_eq!((found(), engine.cache_stats().hits), ([true, false], 1));
}
