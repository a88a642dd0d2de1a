//! Estimates the size of a range on disk.

use super::parts::Part;
use super::{Db, VERSIONS, family, versions};
use rocksdb::{Range, ReadTier};
use truetime::Timestamp;

/// Maximum number of memory table versions to count. Any beyond that are included in the estimate
/// once they are flushed to a file.
const COUNTED_MAX: usize = 4096;

/// Estimates the size of these parts: RocksDB's estimate for files, plus the sizes of the versions
/// in memory tables. The `rocksdb` crate does not offer an estimate for memory tables.
pub fn of(db: &Db, parts: &[Part]) -> u64 {
    in_files(db, parts) + in_memory(db, parts)
}

/// Estimates the size of `parts`, excluding versions in memory tables. This takes a few
/// microseconds.
pub fn in_files(db: &Db, parts: &[Part]) -> u64 {
    let stored: Vec<_> = parts.iter().map(Part::stored_range).collect();
    let ranges: Vec<_> = stored.iter().map(|(start, end)| Range::new(start, end)).collect();
    let files = db.get_approximate_sizes_cf(family(db, VERSIONS), &ranges);
    files.iter().sum()
}

fn in_memory(db: &Db, parts: &[Part]) -> u64 {
    let mut bytes = 0;
    let mut counted = 0;
    for part in parts {
        let mut options = part.bounds();
        options.set_read_tier(ReadTier::Memtable);
        versions::find_all(&mut options, Timestamp::MIN, Timestamp::MAX);
        let mut cursor = db.raw_iterator_cf_opt(family(db, VERSIONS), options);
        cursor.seek_to_first();
        while let Some((stored, value)) = cursor.item() {
            if counted == COUNTED_MAX {
                return bytes;
            }
            bytes += (stored.len() + value.len()) as u64;
            counted += 1;
            cursor.next();
        }
    }
    bytes
}
