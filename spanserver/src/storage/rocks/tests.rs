//! Tests specific to the RocksDB engine: reopening, locking, damage, torn writes, and on-disk
//! garbage collection.

use super::damage_tests::image;
use super::keys::log_key;
use super::*;
use proto::{Slot, Value};
use rocksdb::{BottommostLevelCompaction, CompactOptions};
use std::fs::OpenOptions;
use std::io::{Seek, SeekFrom, Write as _};

pub(super) const G: GroupId = GroupId(5);

impl Rocks {
    /// Flushes the memory tables of all families except `default`. With `compact`, also compacts
    /// the versions into one level.
    pub(in crate::storage) fn settle(&self, compact: bool) {
        self.db.flush_cf(log_family(&self.db)).unwrap();
        for name in [META, TABLETS, VERSIONS] {
            self.db.flush_cf(family(&self.db, name)).unwrap();
        }
        if compact {
            let mut options = CompactOptions::default();
            options.set_bottommost_level_compaction(BottommostLevelCompaction::Force);
            self.db.compact_range_cf_opt(
                family(&self.db, VERSIONS),
                None::<&[u8]>,
                None::<&[u8]>,
                &options,
            );
        }
    }

    /// The number of stored versions, deletions included.
    pub(super) fn stored_versions(&self) -> usize {
        let mut options = ReadOptions::default();
        options.set_total_order_seek(true);
        options.set_timestamp(timestamp(Timestamp::MAX));
        options.set_iter_start_ts(timestamp(Timestamp::MIN));
        let mut cursor = self.db.raw_iterator_cf_opt(family(&self.db, VERSIONS), options);
        let mut count = 0;
        cursor.seek_to_first();
        while cursor.valid() {
            count += 1;
            cursor.next();
        }
        cursor.status().unwrap();
        count
    }
}

pub(super) fn put(key: &[u8], at: u64, value: Option<&[u8]>) -> WriteOp {
    let value = value.map(Value::copy_from_slice);
    WriteOp::PutVersion {
        group: G,
        key: Key::copy_from_slice(key),
        at: Timestamp::from_micros(at),
        value,
    }
}

pub(super) fn entry(slot: u64, bytes: &[u8]) -> WriteOp {
    WriteOp::PutLog { group: G, slot: Slot(slot), bytes: bytes.to_vec() }
}

/// Writes entries 1 to `count` (300 bytes each), closes the database, and returns the newest
/// write-ahead log file.
fn folder_with_log(folder: &Path, count: u64) -> PathBuf {
    let engine = Rocks::open(folder).unwrap();
    for slot in 1..=count {
        engine.write(&[entry(slot, &[slot as u8 | 1; 300])], Durability::Synced).unwrap();
    }
    close_unmarked(engine);
    newest_log(folder)
}

/// Closes the database as a power failure does: no mark covers its last writes.
fn close_unmarked(engine: Rocks) {
    let file = engine.path.join(mark::FILE);
    let earlier = std::fs::read(&file).unwrap();
    drop(engine);
    std::fs::write(file, earlier).unwrap();
}

pub(super) fn newest_log(folder: &Path) -> PathBuf {
    let mut logs: Vec<PathBuf> =
        std::fs::read_dir(folder).unwrap().map(|file| file.unwrap().path()).collect();
    logs.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
    logs.sort();
    logs.pop().unwrap()
}

fn slots(engine: &Rocks) -> usize {
    engine.read_log(G, Slot(0)).unwrap().len()
}

pub(super) fn overwrite(path: &Path, at: u64, bytes: &[u8]) {
    let mut file = OpenOptions::new().write(true).open(path).unwrap();
    file.seek(SeekFrom::Start(at)).unwrap();
    file.write_all(bytes).unwrap();
}

#[test]
fn reopening_keeps_synced_data_and_the_horizon() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("made/on/the/way");
    let engine = Rocks::open(&path).unwrap();
    engine.write(&[put(b"k", 1, Some(b"one")), entry(1, b"e")], Durability::Buffered).unwrap();
    engine
        .write(&[WriteOp::PutMeta { key: b"m".to_vec(), value: b"v".to_vec() }], Durability::Synced)
        .unwrap();
    engine.keep_history_from(Timestamp::from_micros(3)).unwrap();
    assert!(engine.stats().disk_bytes > 0);
    drop(engine);

    let engine = Rocks::open(&path).unwrap();
    let read = engine.get(G, b"k", Timestamp::from_micros(3)).unwrap();
    assert_eq!(read, Some((Timestamp::from_micros(1), Value::from_static(b"one"))));
    let whole = LogRecord { slot: Slot(1), bytes: Some(b"e".to_vec()) };
    assert_eq!(engine.read_log(G, Slot(0)).unwrap(), [whole]);
    assert_eq!(engine.read_meta(b"").unwrap(), [(b"m".to_vec(), b"v".to_vec())]);
    assert!(engine.get(G, b"k", Timestamp::from_micros(2)).is_err());
}

/// P1: killing a process does not lose unsynced writes, so only RocksDB's own counter can reveal a
/// missing sync.
#[test]
fn only_synced_writes_sync_the_write_ahead_log() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Rocks::open(folder.path()).unwrap();
    let syncs_of = |op: WriteOp, durability| {
        let before = engine.options.get_ticker_count(Ticker::WalFileSynced);
        engine.write(&[op], durability).unwrap();
        engine.options.get_ticker_count(Ticker::WalFileSynced) - before
    };
    assert_eq!(syncs_of(entry(1, b"e"), Durability::Buffered), 0);
    assert_eq!(syncs_of(entry(2, b"e"), Durability::Synced), 1);
    // A batch that changes the tablets is synced on a separate code path.
    assert_eq!(syncs_of(WriteOp::DropTablet { group: G }, Durability::Synced), 1);
}

/// Whether a table file contains a block that is compressed with Zstandard.
fn has_zstandard(folder: &Path) -> bool {
    let files = std::fs::read_dir(folder).unwrap().map(|file| file.unwrap().path());
    let mut tables = files.filter(|path| path.extension().is_some_and(|kind| kind == "sst"));
    tables
        .any(|path| std::fs::read(path).unwrap().windows(4).any(|four| four == b"\x28\xb5\x2f\xfd"))
}

#[test]
fn files_compressed_with_zstandard_stay_readable() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Rocks::open(folder.path()).unwrap();
    let versions = family(&engine.db, VERSIONS);
    engine.db.set_options_cf(versions, &[("bottommost_compression", "kZSTD")]).unwrap();
    let value = [7; 1_000];
    engine.write(&[put(b"old", 1, Some(&value))], Durability::Synced).unwrap();
    engine.settle(true);
    drop(engine);
    assert!(has_zstandard(folder.path()));

    let engine = Rocks::open(folder.path()).unwrap();
    let read = engine.get(G, b"old", Timestamp::MAX).unwrap();
    assert_eq!(read.map(|(_, value)| value.to_vec()), Some(value.to_vec()));
    engine.settle(true);
    drop(engine);
    assert!(!has_zstandard(folder.path()));
}

#[test]
fn a_folder_opens_once_at_a_time() {
    let folder = tempfile::tempdir().unwrap();
    let _first = Rocks::open(folder.path()).unwrap();
    assert!(matches!(Rocks::open(folder.path()), Err(StorageError::InUse(_))));
}

#[test]
fn words_of_the_world_are_classed() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("file");
    std::fs::write(&file, b"not a folder").unwrap();
    assert!(matches!(Rocks::open(&file.join("below")), Err(StorageError::Io(_))));
}

#[test]
fn damaged_log_and_meta_values_are_named() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Rocks::open(folder.path()).unwrap();
    engine.write(&[entry(8, b"eight"), entry(9, b"nine")], Durability::Buffered).unwrap();
    let other = engine.db.get_cf(log_family(&engine.db), log_key(G, Slot(8))).unwrap().unwrap();
    // Two kinds of damage are tested: an entry with another key's checksum, and a value that is too
    // short to contain a checksum.
    for bad in [&other[..], b"bad"] {
        engine.db.put_cf(log_family(&engine.db), log_key(G, Slot(9)), bad).unwrap();
        let log = engine.read_log(G, Slot(0)).unwrap();
        let bytes = |slot: usize| log[slot - 8].bytes.as_deref();
        assert_eq!((bytes(8), bytes(9), log[1].slot), (Some(&b"eight"[..]), None, Slot(9)));
    }
    engine.write(&[entry(9, b"from a peer")], Durability::Synced).unwrap();
    assert!(engine.read_log(G, Slot(0)).unwrap().iter().all(|record| record.bytes.is_some()));
    engine.db.put_cf(family(&engine.db, META), b"m", b"12345678").unwrap();
    assert!(matches!(engine.read_meta(b""), Err(StorageError::Corruption(_))));
}

#[test]
fn a_torn_last_write_is_dropped() {
    for (cut, zeros) in [(150, 0), (303, 0), (2, 0), (700, 700), (305, 305)] {
        let folder = tempfile::tempdir().unwrap();
        let log = folder_with_log(folder.path(), 20);
        let length = std::fs::metadata(&log).unwrap().len();
        let file = OpenOptions::new().write(true).open(&log).unwrap();
        file.set_len(length - cut).unwrap();
        // Extend the file with zeros, as if space had been allocated but never written.
        file.set_len(length - cut + zeros * 3).unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        let left = slots(&engine);
        assert!((17..20).contains(&left), "cut {cut}, zeros {zeros}: {left} of 20 left");
        engine.write(&[entry(100, b"goes on")], Durability::Synced).unwrap();
        drop(engine);
        assert_eq!(slots(&Rocks::open(folder.path()).unwrap()), left + 1);
    }
}

#[test]
fn damage_of_synced_bytes_is_refused() {
    // 20 entries fit in one log block, whereas 400 entries need several.
    for (count, at, bytes) in
        [(20, 1000, &[0xffu8; 1][..]), (20, 1000, &[0; 2000]), (400, 40_000, &[0xff; 4])]
    {
        let folder = tempfile::tempdir().unwrap();
        let log = folder_with_log(folder.path(), count);
        overwrite(&log, at, bytes);
        match Rocks::open(folder.path()) {
            Err(StorageError::Corruption(_)) => {}
            Err(other) => panic!("{other}"),
            Ok(engine) => panic!("opened with {} of {count} entries", slots(&engine)),
        }
    }
}

/// Overwrites the write-ahead log with zeros between two record ends. RocksDB does not detect this
/// damage, so `Rocks::open` must detect it and refuse the folder.
fn assert_missed(folder: &Path, log: &Path, from: u64, to: u64) {
    overwrite(log, from, &vec![0; usize::try_from(to - from).unwrap()]);
    let copy = image(folder);
    let recovery = rocksdb::DBRecoveryMode::AbsoluteConsistency;
    let strict = open::open_db(copy.path(), &options::cache(), recovery, options::Checks::Strict);
    assert!(strict.is_ok(), "RocksDB detects this now, so `find_silent_gap` can be removed");
    match Rocks::open(folder) {
        Err(StorageError::Corruption(what)) => {
            assert!(what.contains(&format!("from byte {from} on")), "{what}");
        }
        Err(other) => panic!("{other}"),
        Ok(engine) => panic!("opened with {} entries", slots(&engine)),
    }
}

/// Writes an entry of the given size; returns the new end of the write-ahead log.
fn write_entry(engine: &Rocks, log: &Path, slot: u64, bytes: u64) -> u64 {
    let bytes = vec![1; usize::try_from(bytes).unwrap()];
    engine.write(&[entry(slot, &bytes)], Durability::Synced).unwrap();
    std::fs::metadata(log).unwrap().len()
}

#[test]
fn records_that_rocksdb_passes_over_in_a_block_are_missed() {
    const BLOCK_BYTES: u64 = 32 * 1024;
    let folder = tempfile::tempdir().unwrap();
    let engine = Rocks::open(folder.path()).unwrap();
    let log = newest_log(folder.path());
    let ends: Vec<u64> = (1..=60).map(|slot| write_entry(&engine, &log, slot, 300)).collect();
    // The next record fills the first block, so that the second block begins with a new record.
    let overhead_bytes = ends[59] - ends[58] - 300;
    let left_bytes = BLOCK_BYTES - ends[59] - overhead_bytes;
    assert_eq!(write_entry(&engine, &log, 61, left_bytes), BLOCK_BYTES);
    write_entry(&engine, &log, 62, 300);
    drop(engine);
    assert_missed(folder.path(), &log, ends[4], BLOCK_BYTES);
}

#[test]
fn records_that_rocksdb_passes_over_at_the_end_of_a_file_are_missed() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Rocks::open(folder.path()).unwrap();
    let log = newest_log(folder.path());
    let vote = WriteOp::PutMeta { key: b"vote".to_vec(), value: b"n2".to_vec() };
    engine.write(&[vote], Durability::Synced).unwrap();
    let ends: Vec<u64> = (1..=20).map(|slot| write_entry(&engine, &log, slot, 300)).collect();
    // The flush starts a new write-ahead log file. RocksDB keeps the old file, because the vote in
    // it has not been flushed.
    engine.db.flush_cf(log_family(&engine.db)).unwrap();
    engine.write(&[entry(21, b"later")], Durability::Synced).unwrap();
    assert!(newest_log(folder.path()) != log && log.exists());
    drop(engine);
    assert_missed(folder.path(), &log, ends[4], ends[19]);
}

/// P12: unsynced pages reach the disk in any order. The lost bytes lie inside a record, or end a
/// block after a record, which RocksDB does not notice.
#[test]
fn a_lost_page_is_refused_only_if_a_later_record_says_that_it_was_synced() {
    const BLOCK_BYTES: u64 = 32 * 1024;
    for (is_silent, is_synced) in [(false, false), (true, false), (false, true), (true, true)] {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        let log = newest_log(folder.path());
        let ends = [1, 2].map(|slot| write_entry(&engine, &log, slot, 20_000 / slot / slot));
        let overhead_bytes = ends[1] - ends[0] - 5_000;
        let filling = vec![1; (BLOCK_BYTES - ends[1] - overhead_bytes) as usize];
        engine.write(&[entry(3, &filling)], Durability::Buffered).unwrap();
        engine.db.flush_wal(false).unwrap();
        assert_eq!(std::fs::metadata(&log).unwrap().len(), BLOCK_BYTES);
        write_entry(&engine, &log, 4, 300);
        if is_synced {
            engine.note_syncs().unwrap();
        }
        close_unmarked(engine);
        let from = if is_silent { ends[1] } else { BLOCK_BYTES - 4_096 };
        overwrite(&log, from, &vec![0; (BLOCK_BYTES - from) as usize]);
        match Rocks::open(folder.path()) {
            Ok(engine) => assert_eq!((slots(&engine), is_synced), (2, false), "{is_silent}"),
            Err(error) => assert!(is_synced, "{is_silent}: {error}"),
        }
    }
}

#[test]
fn a_flipped_bit_in_the_last_record_is_not_a_torn_write() {
    let folder = tempfile::tempdir().unwrap();
    let log = folder_with_log(folder.path(), 20);
    let length = std::fs::metadata(&log).unwrap().len();
    overwrite(&log, length - 10, &[0xff]);
    assert!(matches!(Rocks::open(folder.path()), Err(StorageError::Corruption(_))));
}

#[test]
fn compaction_collects_hidden_versions() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Rocks::open(folder.path()).unwrap();
    for at in 1..=100 {
        engine.write(&[put(b"often", at, Some(b"value"))], Durability::Buffered).unwrap();
    }
    engine
        .write(&[put(b"gone", 1, Some(b"value")), put(b"gone", 2, None)], Durability::Buffered)
        .unwrap();
    engine.settle(true);
    assert_eq!(engine.stored_versions(), 102);
    engine.keep_history_from(Timestamp::from_micros(90)).unwrap();
    engine.settle(true);
    // The 12 remaining versions are those from 90 to 100 and the newest one below 90. The deleted
    // key has none.
    assert_eq!(engine.stored_versions(), 12);
    let read = engine.get(G, b"often", Timestamp::from_micros(90)).unwrap();
    assert_eq!(read.map(|(written, _)| written), Some(Timestamp::from_micros(90)));
}

/// R5: if the horizon is raised above a read's timestamp while it runs, the read fails, but not
/// with a disk error.
#[test]
fn a_read_that_the_horizon_overtakes_fails_alone() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Rocks::open(folder.path()).unwrap();
    let at = Timestamp::from_micros;
    let overtake = |horizon| {
        engine.keep_history_from(at(horizon)).unwrap();
        // RocksDB uses the new horizon only after it has written a file.
        engine.write(&[put(b"k", horizon, Some(b"value"))], Durability::Buffered).unwrap();
        engine.settle(false);
    };
    let value = engine.read_at(at(3), || {
        overtake(4);
        reached(engine.find(G, &[b"k"], at(3), Reach::Disk))
    });
    assert!(matches!(value, Err(StorageError::Collected { .. })), "{value:?}");
    let rows = engine.read_at(at(5), || {
        overtake(6);
        let (rocks, read, reach) = (&engine, &one_range(&KeyRange::all(), 10), Reach::Disk);
        reached(Scan { rocks, group: G, read, at: at(5), max_bytes: 1_000, reach }.run())
    });
    assert!(matches!(rows, Err(StorageError::Collected { .. })), "{rows:?}");
}
