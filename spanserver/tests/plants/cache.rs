//! The model test of the cache of rows (R14). The model is the engine in memory, without a cache.

use crate::catches;
use crate::storage::same;
use proto::ranges::RangeRead;
use proto::{GroupId, Key, KeyRange, Value};
use rand::{RngExt, SeedableRng};
use spanserver::plants;
use spanserver::storage::{CacheLimits, Durability, Engine, Memory, Rocks, WriteOp};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use truetime::SeededRng;
use truetime::Timestamp;

/// The first key is empty, and every second key directly follows the one before it.
fn key(number: u8) -> Key {
    let bytes = [number / 2, 0];
    Key::copy_from_slice(&bytes[usize::from(number < 2)..1 + usize::from(number % 2)])
}

struct Trial<'e> {
    engine: &'e dyn Engine,
    model: Memory,
    rng: SeededRng,
    keys: u8,
    value_bytes: usize,
    /// A key has one version at a timestamp.
    used: BTreeSet<(u8, u64)>,
}

impl Trial<'_> {
    fn ranges(&mut self) -> Vec<KeyRange> {
        let cuts = (0..self.rng.random_range(1..6))
            .map(|_| self.rng.random_range(0..self.keys).saturating_sub(2));
        let cuts = Vec::from_iter(BTreeSet::from_iter(cuts).into_iter().map(key));
        let range = |two: &[Key]| KeyRange {
            start: two[0].clone(),
            end: two.get(1).cloned().unwrap_or_default(),
        };
        cuts.chunks(2).map(range).collect()
    }

    /// The present, or a time shortly before it.
    fn recent(&mut self, now: u64) -> u64 {
        now - [0, 0, 0, 0, 1, 3, 9][self.rng.random_range(0..7)]
    }

    fn write(&mut self, group: GroupId, now: u64) {
        let (at, first, is_row) =
            (self.recent(now), self.rng.random_range(0..self.keys), self.rng.random());
        let count = if self.rng.random_ratio(1, 4) { self.keys / 2 } else { 1 };
        let mut ops = Vec::new();
        for number in (first..first + count)
            .map(|number| number % self.keys)
            .filter(|number| self.used.insert((*number, at)))
        {
            let bytes = self.rng.random_range(0..self.value_bytes)
                * if self.rng.random_ratio(1, 40) { 50 } else { 1 };
            let value = bool::then(is_row, || Value::from(vec![number; bytes]));
            ops.push(WriteOp::PutVersion {
                group,
                key: key(number),
                at: Timestamp::from_micros(at),
                value,
            });
        }
        let place = self.rng.random_range(0..=ops.len());
        match self.rng.random_range(0..120) {
            0 => ops.insert(place, WriteOp::InstallStage { group }),
            1 | 2 => {
                ops.insert(place, WriteOp::DropRange { group, range: self.ranges().remove(0) })
            }
            _ => {}
        }
        [self.engine, &self.model]
            .iter()
            .for_each(|engine| engine.write(&ops, Durability::Buffered).unwrap());
    }

    fn read(&mut self, group: GroupId, now: u64) -> Result<(), String> {
        let at = Timestamp::from_micros(self.recent(now));
        let keys = [(); 2].map(|()| key(self.rng.random_range(0..self.keys)));
        same(
            &self.engine.get_many(group, &keys, at),
            &self.model.get_many(group, &keys, at),
            (at, &keys),
        )?;
        let rows = [1, 4, 999][self.rng.random_range(0..3)];
        let read =
            RangeRead { is_backward: self.rng.random(), ..RangeRead::new(self.ranges(), rows) };
        let expected = self.model.scan_ranges(group, &read, at, 1 << 20);
        let found = self.engine.scan_at_once(group, &read, at, 1 << 20).transpose();
        same(
            &found.unwrap_or_else(|| self.engine.scan_ranges(group, &read, at, 1 << 20)),
            &expected,
            (at, &read),
        )
    }
}

fn compare(
    engine: &dyn Engine,
    seed: u64,
    (keys, value_bytes): (u8, usize),
    limit: usize,
) -> Result<(), String> {
    println!("seed {seed}");
    let rng = SeededRng::seed_from_u64(seed);
    let mut trial =
        Trial { engine, model: Memory::new(), rng, keys, value_bytes, used: BTreeSet::new() };
    for now in 10..300 {
        let group = GroupId(trial.rng.random_range(0..5) / 4);
        trial.write(group, now);
        (0..3).try_for_each(|_| trial.read(group, now))?;
        assert!(limit == 0 || engine.cache_stats().bytes <= limit);
    }
    assert!(limit == 0 || engine.cache_stats().hits > 20, "{:?}", engine.cache_stats());
    Ok(())
}

/// `SEEDS` sets how many run.
fn seeds() -> impl Iterator<Item = (u64, usize)> {
    (0..std::env::var("SEEDS").map_or(3, |count| count.parse().unwrap()))
        .zip([100, 3, 0].into_iter().cycle())
}

#[test]
fn the_cache_agrees_with_its_model() {
    for fault in [
        plants::SPAN_NOT_PATCHED,
        plants::SPAN_FILLED_LATE,
        plants::SPAN_IGNORES_DELETION,
        plants::LATE_DECISION_IGNORED,
    ] {
        catches(fault, || {
            seeds().try_for_each(|(seed, kib)| {
                compare(&Memory::with_cache(kib << 10), seed, (30, 16), kib << 10)
            })
        });
    }
}

#[test]
fn the_cache_above_rocksdb_agrees_with_its_model() {
    catches(plants::SPAN_IGNORES_DELETION, || {
        seeds().try_for_each(|(seed, size)| {
            let folder = tempfile::tempdir().unwrap();
            let rocks = Rocks::open(folder.path()).unwrap();
            rocks.limit_caches(CacheLimits { rows: size << 14, ..CacheLimits::default() });
            compare(&rocks, seed, (100, 800), size << 14)
        })
    });
}

/// Each write gives all rows a new version, and each reader must see the last one that has returned.
#[test]
fn no_read_is_stale_beside_a_writer() {
    catches(plants::SPAN_NOT_PATCHED, || {
        let (folder, group) = (tempfile::tempdir().unwrap(), GroupId(1));
        let rocks = Rocks::open(folder.path()).unwrap();
        rocks.limit_caches(CacheLimits { rows: 24 << 10, ..CacheLimits::default() });
        let (returned, is_done) = (AtomicU64::new(0), AtomicBool::new(false));
        let write = |micros| {
            let (at, value) = (Timestamp::from_micros(micros), Value::from(vec![0; 1_000]));
            let ops = (0..30).map(|number| WriteOp::PutVersion {
                group,
                key: key(number),
                at,
                value: Some(value.clone()),
            });
            rocks.write(&Vec::from_iter(ops), Durability::Buffered).unwrap();
            returned.store(micros, SeqCst);
        };
        let read = |number: u8| {
            let least = Timestamp::from_micros(returned.load(SeqCst));
            let rest = RangeRead::new(vec![KeyRange { start: key(number), end: Key::new() }], 9);
            let read = RangeRead { is_backward: number.is_multiple_of(2), ..rest };
            let row = rocks.get(group, &key(number), Timestamp::MAX).unwrap().unwrap();
            let page = rocks.scan_ranges(group, &read, Timestamp::MAX, 1 << 20).unwrap();
            let oldest = page.rows.iter().map(|row| row.written).fold(row.0, Timestamp::min);
            same(&(page.rows.len(), oldest.min(least)), &(9, least), &read)
        };
        write(1);
        std::thread::scope(|scope| {
            let other = scope
                .spawn(|| (0..20).cycle().take_while(|_| !is_done.load(SeqCst)).try_for_each(read));
            let own = (2..200)
                .inspect(|micros| write(*micros))
                .try_for_each(|micros| read(micros as u8 % 20));
            is_done.store(true, SeqCst);
            own.and(other.join().unwrap())
        })
    });
}
