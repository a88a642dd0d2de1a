//! Compares RocksDB with the engine in memory, which has no gaps, no seeks and no cache.

use crate::catches;
use proto::ranges::RangeRead;
use proto::{GroupId, Key, KeyRange, Value};
use rand::{RngExt, SeedableRng};
use spanserver::storage::{Durability, Engine, Memory, Rocks, WriteOp};
use std::fmt::Debug;
use std::sync::atomic::{AtomicBool, Ordering};
use truetime::SeededRng;
use truetime::Timestamp;

const SEED: u64 = 1;
const G: GroupId = GroupId(1);
/// The timestamp of the first write beside the scans.
const LATER: u64 = 1_000_000;

fn key(number: u32) -> Key {
    Key::copy_from_slice(&number.to_be_bytes())
}

fn put(number: u32, at: u64, is_row: bool) -> WriteOp {
    let value = is_row.then(|| Value::from(at.to_string()));
    WriteOp::PutVersion { group: G, key: key(number), at: Timestamp::from_micros(at), value }
}

fn write(engines: [&dyn Engine; 2], ops: &[WriteOp]) {
    engines.iter().for_each(|engine| engine.write(ops, Durability::Buffered).unwrap());
}

pub fn same<T: PartialEq + Debug>(found: &T, expected: &T, what: impl Debug) -> Result<(), String> {
    let differs =
        || format!("{what:?}: {found:?} instead of {expected:?}").chars().take(400).collect();
    if found == expected { Ok(()) } else { Err(differs()) }
}

fn any_read(rng: &mut SeededRng) -> RangeRead {
    let start = rng.random_range(0..4) * 200;
    let ranges = match rng.random_range(0..3) {
        0 => vec![KeyRange::all()],
        1 => vec![KeyRange { start: key(start), end: key(start + 700) }],
        _ => [0, 250, 500]
            .map(|n| KeyRange { start: key(start + n), end: key(start + n + 200) })
            .into(),
    };
    let rows = [1, 3, 2_000][rng.random_range(0..3)];
    RangeRead { is_backward: rng.random(), ..RangeRead::new(ranges, rows) }
}

/// Writes and deletes runs of rows, and compares scans at recent timestamps.
fn compare_scans(rocks: &Rocks) -> Result<(), String> {
    println!("seed {SEED}");
    let rng = &mut SeededRng::seed_from_u64(SEED);
    let memory = Memory::new();
    for at in 1..=200_u64 {
        let first = rng.random_range(0..900);
        let (count, is_row) = [(300, false), (100, true), (1, true)][at as usize % 3];
        let mut ops: Vec<_> =
            (first..first + count).map(|n| put(2 * (n / 2), at, is_row)).collect();
        ops.dedup();
        if at % 97 == 0 {
            ops.insert(0, WriteOp::DropTablet { group: G });
        }
        write([rocks, &memory], &ops);
        for _ in 0..6 {
            let read = any_read(rng);
            let age = [0, 0, 1, 3, 60][rng.random_range(0..5)];
            let at = Timestamp::from_micros(at.saturating_sub(age));
            let expected = memory.scan_ranges(G, &read, at, 1 << 20).unwrap();
            if let Some(page) = rocks.scan_at_once(G, &read, at, 1 << 20).unwrap() {
                same(&page, &expected, (at, &read))?;
            }
            same(&rocks.scan_ranges(G, &read, at, 1 << 20).unwrap(), &expected, (at, &read))?;
        }
    }
    Ok(())
}

#[test]
fn scans_find_every_row_beside_a_writer() {
    catches(spanserver::plants::BACKWARD_GAP_KEPT, || {
        let folder = tempfile::tempdir().unwrap();
        let rocks = Rocks::open(folder.path()).unwrap();
        let is_done = AtomicBool::new(false);
        // No scan may see these versions. Their keys are odd, and the others even.
        let write_later = || {
            for at in
                (LATER..2 * LATER).step_by(20).take_while(|_| !is_done.load(Ordering::Relaxed))
            {
                let ops: Vec<_> = (at..at + 20).map(|at| put(401, at, true)).collect();
                rocks.write(&ops, Durability::Synced).unwrap();
            }
        };
        std::thread::scope(|scope| {
            scope.spawn(write_later);
            let compared = compare_scans(&rocks);
            is_done.store(true, Ordering::Relaxed);
            compared
        })
    });
}

#[test]
fn history_has_the_versions_before_one_that_was_written_many_times() {
    catches(spanserver::plants::HISTORY_RESEEKS, || {
        let folder = tempfile::tempdir().unwrap();
        let (rocks, memory) = (Rocks::open(folder.path()).unwrap(), Memory::new());
        for at in [1, 2].into_iter().chain([3; 30]) {
            write([&rocks, &memory], &[put(7, at, true)]);
        }
        let window = (Timestamp::MIN, Timestamp::MAX);
        let all = |of: &dyn Engine| of.history(G, &KeyRange::all(), window, None, 999).unwrap();
        same(&all(&rocks), &all(&memory), "history")
    });
}

#[test]
fn a_read_at_once_does_not_miss_a_row_that_is_only_on_disk() {
    catches(spanserver::plants::INCOMPLETE_IS_ABSENT, || {
        let folder = tempfile::tempdir().unwrap();
        let rows: Vec<_> = (0..20_000).map(|number| put(number, 1, true)).collect();
        Rocks::open(folder.path()).unwrap().write(&rows, Durability::Synced).unwrap();
        drop(Rocks::open(folder.path()).unwrap()); // recovery writes the rows to a file
        let rocks = Rocks::open(folder.path()).unwrap();
        let read = RangeRead::new(vec![KeyRange { start: key(9_000), end: key(9_003) }], 9);
        let found = rocks.get_at_once(G, &[key(9_000)], Timestamp::MAX).unwrap();
        let page = rocks.scan_at_once(G, &read, Timestamp::MAX, 999).unwrap();
        same(&(found, page), &(None, None), "at once")
    });
}
