//! Random histories: RocksDB and the in-memory engine return the same results after every step and
//! after reopening.

use super::*;
use proptest::prelude::*;
use std::collections::BTreeMap;

/// One step in a random history.
#[derive(Clone, Debug)]
enum Step {
    Write(Vec<WriteOp>, Durability),
    /// RocksDB makes a file of every run, however short.
    Load(Vec<WriteOp>),
    /// Raises the horizon by the given number of microseconds.
    Collect(u64),
    /// Flushes RocksDB's memory tables, and optionally compacts the files.
    Settle {
        compact: bool,
    },
}

fn any_key() -> impl Strategy<Value = Key> {
    proptest::collection::vec(proptest::sample::select(vec![0u8, 1, 0xfe, 0xff]), 0..3)
        .prop_map(Key::from)
}

fn any_op() -> impl Strategy<Value = WriteOp> {
    let group = || (0..2u32).prop_map(GroupId);
    let slot = || (1..12u64).prop_map(Slot);
    let value = || {
        proptest::option::weighted(
            0.7,
            proptest::collection::vec(any::<u8>(), 0..8).prop_map(Value::from),
        )
    };
    prop_oneof![
        6 => (group(), any_key(), 0..40u64, value())
            .prop_map(|(group, key, at, value)| WriteOp::PutVersion { group, key, at: s(at), value }),
        2 => (group(), slot(), any::<[u8; 3]>())
            .prop_map(|(group, slot, bytes)| WriteOp::PutLog { group, slot, bytes: bytes.to_vec() }),
        1 => (group(), slot()).prop_map(|(group, upto)| WriteOp::TruncateLog { group, upto }),
        1 => (group(), slot()).prop_map(|(group, after)| WriteOp::CutLogTail { group, after }),
        1 => (any_key(), any::<u8>()).prop_map(|(key, n)| meta(&key, &[n])),
        1 => any_key().prop_map(|key| WriteOp::DeleteMeta { key: key.to_vec() }),
        1 => any_key().prop_map(|key| WriteOp::DropMeta { prefix: key.to_vec() }),
        3 => (group(), any_key(), 0..40u64, value())
            .prop_map(|(group, key, at, value)| WriteOp::StageVersion { group, key, at: s(at), value }),
        1 => group().prop_map(|group| WriteOp::DropStage { group }),
        1 => group().prop_map(|group| WriteOp::InstallStage { group }),
        1 => group().prop_map(|group| WriteOp::DropTablet { group }),
        2 => (group(), any_key(), any_key())
            .prop_map(|(group, start, end)| WriteOp::DropRange { group, range: KeyRange { start, end } }),
    ]
}

fn any_step() -> impl Strategy<Value = Step> {
    let durability = prop_oneof![8 => Just(Durability::Buffered), 1 => Just(Durability::Synced)];
    prop_oneof![
        8 => (proptest::collection::vec(any_op(), 1..6), durability).prop_map(|(ops, durability)| Step::Write(ops, durability)),
        3 => (0..2u32, proptest::collection::btree_set(any_key(), 1..8), 0..40u64).prop_map(|(group, keys, at)| {
            let version = |key: Key| {
                let value = (key.len() != 1).then(|| key.clone());
                WriteOp::PutVersion { group: GroupId(group), key, at: s(at), value }
            };
            Step::Load(keys.into_iter().map(version).collect())
        }),
        1 => (1..15u64).prop_map(Step::Collect),
        1 => any::<bool>().prop_map(|compact| Step::Settle { compact }),
    ]
}

/// The newest timestamp of each key, in the live and in the incoming tablets.
#[derive(Default)]
struct Newest {
    live: BTreeMap<(GroupId, Key), Timestamp>,
    incoming: BTreeMap<(GroupId, Key), Timestamp>,
}

impl Newest {
    /// Replaces the generated numbers in `ops` with valid timestamps. Half of the timestamps lie
    /// above the horizon. The other half start at zero, like the old versions of a range that was
    /// moved. The timestamps of a key increase until the key is dropped.
    fn ascending(&mut self, horizon: u64, ops: &mut [WriteOp]) {
        let ascend = |newest: &mut Timestamp, at: &mut Timestamp| {
            let from = if at.micros() < 20 { 0 } else { horizon + 1 };
            *at = s(from + at.micros() % 20).max(newest.next());
            *newest = *at;
        };
        for op in ops {
            match op {
                WriteOp::PutVersion { group, key, at, .. } => {
                    ascend(self.live.entry((*group, key.clone())).or_default(), at);
                }
                WriteOp::StageVersion { group, key, at, .. } => {
                    ascend(self.incoming.entry((*group, key.clone())).or_default(), at);
                }
                WriteOp::DropRange { group, range } => {
                    self.live.retain(|(of, key), _| of != group || !range.contains(key));
                }
                WriteOp::DropTablet { group } => self.live.retain(|(of, _), _| of != group),
                WriteOp::DropStage { group } => self.incoming.retain(|(of, _), _| of != group),
                WriteOp::InstallStage { group } => {
                    self.live.retain(|(of, _), _| of != group);
                    self.live.extend(self.incoming.extract_if(.., |(of, _), _| of == group));
                }
                _ => {}
            }
        }
    }
}

/// Checks that both engines return the same versions for several ranges, windows and page sizes.
fn assert_same_history(rocks: &dyn Engine, memory: &dyn Engine, group: GroupId, horizon: u64) {
    for range in [KeyRange::all(), range(b"\x01", b"\xfe\xff"), range(b"\xff", b"")] {
        for window in
            [(0, u64::MAX), (0, horizon + 4), (horizon, u64::MAX), (horizon + 2, horizon + 9)]
        {
            let all = ranges::history(memory, group, &range, window, FAR);
            assert_eq!(ranges::history(rocks, group, &range, window, FAR), all, "{window:?}");
            assert_eq!(ranges::history(rocks, group, &range, window, 12), all, "page by page");
        }
    }
}

/// Checks that a copy of a range returns the same results as the original, even if the receiving
/// group still has leftover rows from a dropped range.
fn assert_copies(engine: &dyn Engine, horizon: u64) {
    let from = GroupId(0);
    let to = GroupId(1);
    let range = range(b"\0", b"\xff\x01");
    write(engine, &[ranges::drop_range(to, &range.start, &range.end)]);
    for window in [(0, horizon + 5), (horizon + 5, u64::MAX)] {
        ranges::write_versions(engine, to, &ranges::history(engine, from, &range, window, 20));
    }
    for at in (horizon..horizon + 25).map(s) {
        let of = |group| engine.scan(group, &range, at, FAR, FAR).unwrap();
        assert_eq!(of(to), of(from), "at {at}");
    }
}

/// Checks that both engines return the same data.
fn assert_same(rocks: &dyn Engine, memory: &dyn Engine, horizon: u64) {
    assert_eq!(rocks.read_meta(b"").unwrap(), memory.read_meta(b"").unwrap());
    let pinned = rocks.pin().unwrap();
    let expected = memory.pin().unwrap();
    assert_eq!(pinned.read_meta(b"").unwrap(), expected.read_meta(b"").unwrap());
    assert_eq!((pinned.horizon(), expected.horizon()), (s(horizon), s(horizon)));
    for group in (0..3).map(GroupId) {
        let all = tablets::all_versions(&*expected, group, FAR);
        assert_eq!(tablets::all_versions(&*pinned, group, FAR), all);
        assert_eq!(tablets::all_versions(&*pinned, group, 12), all, "page by page");
        assert_same_history(rocks, memory, group, horizon);
        for from in [0, 5] {
            assert_eq!(
                rocks.read_log(group, Slot(from)).unwrap(),
                memory.read_log(group, Slot(from)).unwrap()
            );
        }
        for at in [horizon, horizon + 3, horizon + 11, u64::MAX].map(s) {
            let whole = memory.scan(group, &KeyRange::all(), at, FAR, FAR).unwrap();
            assert_eq!(rocks.scan(group, &KeyRange::all(), at, FAR, FAR).unwrap(), whole);
            let part = range(b"\x01", b"\xff\xfe");
            assert_eq!(
                rocks.scan(group, &part, at, 3, 9).unwrap(),
                memory.scan(group, &part, at, 3, 9).unwrap()
            );
            for range in [&KeyRange::all(), &part] {
                assert_backward(rocks, group, range, at);
                assert_backward(memory, group, range, at);
            }
            assert_same_pages_of_ranges(rocks, memory, group, at);
            for row in whole.rows {
                assert_eq!(rocks.get(group, &row.key, at).unwrap(), Some((row.written, row.value)));
            }
            let keys = [&b""[..], b"\0", b"\xff", b"\x01\xfe"].map(Key::from_static);
            let found = memory.get_many(group, &keys, at).unwrap();
            assert_eq!(rocks.get_many(group, &keys, at).unwrap(), found);
            assert_eq!(rocks.point_reads().get_many(group, &keys, at).unwrap(), found);
            assert_eq!(rocks.get_at_once(group, &keys, at).unwrap(), Some(found), "at {at}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn rocks_and_memory_agree(steps in proptest::collection::vec(any_step(), 1..40)) {
        let folder = tempfile::tempdir().unwrap();
        let rocks = Rocks::open(folder.path()).unwrap();
        let memory = Memory::new();
        let mut newest = Newest::default();
        let mut horizon = 0;
        for step in steps {
            match step {
                Step::Write(mut ops, durability) => {
                    newest.ascending(horizon, &mut ops);
                    rocks.write(&ops, durability).unwrap();
                    memory.write(&ops, durability).unwrap();
                }
                Step::Load(mut versions) => {
                    newest.ascending(horizon, &mut versions);
                    crate::storage::load::load(&rocks, &versions, 1).unwrap();
                    memory.write(&versions, Durability::Buffered).unwrap();
                }
                Step::Collect(rise) => {
                    horizon += rise;
                    rocks.keep_history_from(s(horizon)).unwrap();
                    memory.keep_history_from(s(horizon)).unwrap();
                }
                Step::Settle { compact } => rocks.settle(compact),
            }
            assert_same(&rocks, &memory, horizon);
        }
        drop(rocks);
        memory.crash(usize::MAX);
        let rocks = Rocks::open(folder.path()).unwrap();
        assert_same(&rocks, &memory, horizon);
        assert_copies(&rocks, horizon);
        assert_copies(&memory, horizon);
        rocks.settle(true);
        assert_same(&rocks, &memory, horizon);
    }
}

fn assert_same_pages_of_ranges(
    rocks: &dyn Engine,
    memory: &dyn Engine,
    group: GroupId,
    at: Timestamp,
) {
    let ranges = [
        range(b"", b"\0\x01"),
        range(b"\0\xff", b"\x01"),
        range(b"\x01", b"\x01\xfe"),
        range(b"\xfe\x01", b"\xff"),
        range(b"\xff\xfe", b""),
    ];
    for ranges in [&ranges[..], &ranges[1..4]] {
        for (rows, bytes) in [(u32::MAX, FAR), (1, FAR), (2, FAR), (5, 9)] {
            let read = proto::ranges::RangeRead::new(ranges.to_vec(), rows);
            let page = |engine: &dyn Engine| engine.scan_ranges(group, &read, at, bytes).unwrap();
            assert_eq!(page(rocks), page(memory), "{read:?}, {bytes} bytes at {at}");
        }
    }
}
