//! Finds keys that divide a range into parts of given sizes. The search uses only size estimates
//! and reads no rows, so a resulting key need not belong to a row.

use proto::{Key, KeyRange};

/// Maximum number of bisection steps when searching for a key. It is high because each step
/// determines only about one bit, and keys can have long common prefixes.
const HALVINGS_MAX: usize = 512;
/// Minimum part size, in bytes. Reading a smaller part takes only a few milliseconds, so further
/// splitting is not worthwhile.
const PART_BYTES_MIN: u64 = 512 << 10;
/// Maximum number of parts.
const PARTS_MAX: usize = 64;
/// Each part's size is within a fraction of about 2 / `PRECISION` of the average.
const PRECISION: u64 = 50;

/// Returns keys that cut a range into parts of about the same size, in ascending order. There are
/// at most `parts` parts, and fewer if the range is small.
pub(super) fn keys(range: &KeyRange, parts: usize, size: impl Fn(&KeyRange) -> u64) -> Vec<Key> {
    let bytes = size(range);
    let parts = (parts.min(PARTS_MAX) as u64).min(bytes / PART_BYTES_MIN);
    let part = bytes / parts.max(1);
    let key = |number| key_behind(range, number * part, part / PRECISION, &size);
    let mut keys: Vec<Key> = (1..parts).filter_map(key).collect();
    keys.dedup();
    keys
}

/// Finds a key about `bytes` bytes into the range. If possible, the result is off by at most
/// `error` bytes. Returns `None` if the first row of the range is larger than `bytes`.
pub fn key_behind(
    range: &KeyRange,
    bytes: u64,
    error: u64,
    size: impl Fn(&KeyRange) -> u64,
) -> Option<Key> {
    let mut low = range.start.clone();
    let mut high = range.end.clone();
    for _ in 0..HALVINGS_MAX {
        let Some(between) = key_between(&low, &high) else { break };
        let before = size(&KeyRange { start: range.start.clone(), end: between.clone() });
        if before.abs_diff(bytes) <= error {
            return Some(between);
        }
        if before < bytes {
            low = between;
        } else {
            high = between;
        }
    }
    Some(low).filter(|key| *key > range.start)
}

/// Returns a key about halfway between two keys. Only the eight bytes after their common prefix are
/// used, interpreted as numbers.
fn key_between(low: &[u8], high: &[u8]) -> Option<Key> {
    let common = low.iter().zip(high).take_while(|(a, b)| a == b).count();
    let number = |bytes: &[u8], rest: u8| {
        let mut eight = [rest; 8];
        let tail = bytes.get(common..).unwrap_or_default();
        let length = tail.len().min(8);
        eight[..length].copy_from_slice(&tail[..length]);
        u64::from_be_bytes(eight)
    };
    let a = number(low, 0);
    let b = number(high, if high.is_empty() { 0xff } else { 0 });
    let between = a + b.checked_sub(a)? / 2;
    let key = [&low[..common], &between.to_be_bytes()[..]].concat();
    (between > a).then(|| Key::from(key))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a key in the table row format.
    fn key(n: u32) -> Key {
        Key::from([&[0, 0, 0, 7, 1, 8][..], &n.to_be_bytes()].concat())
    }

    /// Cuts a range with a hundred rows of `row_bytes` each, and returns the number of rows in each
    /// part.
    fn parts(row_bytes: u64, range: &KeyRange, parts: usize) -> Vec<usize> {
        let rows: Vec<Key> = (0..100).map(|n| key(n * 1_000)).collect();
        let count = |range: &KeyRange| rows.iter().filter(|key| range.contains(key)).count();
        let mut ends = keys(range, parts, |range| count(range) as u64 * row_bytes);
        ends.push(range.end.clone());
        let mut start = range.start.clone();
        let part =
            |end: Key| count(&KeyRange { start: std::mem::replace(&mut start, end.clone()), end });
        ends.into_iter().map(part).collect()
    }

    #[test]
    fn the_parts_are_about_equal() {
        for range in [KeyRange::all(), KeyRange { start: key(0), end: Key::new() }] {
            assert_eq!(parts(1 << 20, &range, 1), [100]);
            for expected in [2, 3, 7] {
                let parts = parts(1 << 20, &range, expected);
                let least = parts.iter().min();
                let most = parts.iter().max();
                assert_eq!((parts.len(), parts.iter().sum::<usize>()), (expected, 100));
                assert!(
                    most.zip(least).is_some_and(|(most, least)| most - least <= 2),
                    "{parts:?}"
                );
            }
        }
    }

    #[test]
    fn small_ranges_have_fewer_parts() {
        assert_eq!(parts(0, &KeyRange::all(), 2), [100]);
        assert_eq!(parts(10_000, &KeyRange::all(), 9), [100], "less than 1 MiB");
        assert_eq!(parts(20_000, &KeyRange::all(), 9).len(), 3);
        let row = KeyRange { start: key(5_000), end: key(5_001) };
        assert_eq!(parts(1 << 30, &row, 2).iter().sum::<usize>(), 1, "a single row");
    }
}
