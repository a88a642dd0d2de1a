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
    let mut sum = in_files(db, parts);
    for_each_in_memory(db, parts, |_, bytes| sum += bytes);
    sum
}

/// Estimates the size of `parts`, excluding versions in memory tables. This takes a few
/// microseconds.
pub fn in_files(db: &Db, parts: &[Part]) -> u64 {
    let stored: Vec<_> = parts.iter().map(Part::stored_range).collect();
    let ranges: Vec<_> = stored.iter().map(|(start, end)| Range::new(start, end)).collect();
    let files = db.get_approximate_sizes_cf(family(db, VERSIONS), &ranges);
    files.iter().sum()
}

/// The versions of a range in memory tables. A search for a key asks for about a hundred sizes, and
/// reads them only once.
pub struct InMemory {
    /// Stored keys in ascending order, each with the bytes up to and including its version.
    sums: Vec<(Vec<u8>, u64)>,
}

impl InMemory {
    pub fn of(db: &Db, parts: &[Part]) -> InMemory {
        let mut sums = Vec::new();
        for_each_in_memory(db, parts, |stored, bytes| sums.push((stored.to_vec(), bytes)));
        sums.sort();
        let mut sum = 0;
        for (_, bytes) in &mut sums {
            sum += *bytes;
            *bytes = sum;
        }
        InMemory { sums }
    }

    /// The size of those versions that lie in `parts`.
    pub fn bytes(&self, parts: &[Part]) -> u64 {
        let before = |key: &[u8]| {
            let count = self.sums.partition_point(|(stored, _)| **stored < *key);
            self.sums[..count].last().map_or(0, |(_, sum)| *sum)
        };
        let ranges = parts.iter().map(Part::stored_range);
        ranges.map(|(start, end)| before(&end).saturating_sub(before(&start))).sum()
    }
}

/// Calls `visit` with the stored key and the size of each version in memory tables.
fn for_each_in_memory(db: &Db, parts: &[Part], mut visit: impl FnMut(&[u8], u64)) {
    let mut counted = 0;
    for part in parts {
        let mut options = part.bounds();
        options.set_read_tier(ReadTier::Memtable);
        versions::find_all(&mut options, Timestamp::MIN, Timestamp::MAX);
        let mut cursor = db.raw_iterator_cf_opt(family(db, VERSIONS), options);
        cursor.seek_to_first();
        while let Some((stored, value)) = cursor.item() {
            if counted == COUNTED_MAX {
                return;
            }
            visit(stored, (stored.len() + value.len()) as u64);
            counted += 1;
            cursor.next();
        }
    }
}
