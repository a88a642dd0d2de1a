//! The time intervals that the statistics tables cover: one minute, ten minutes or one hour.

use std::collections::BTreeMap;
use std::ops::AddAssign;
use tables::Value;
use truetime::Timestamp;
use txn::minutes::{KEPT, MINUTE_US};

/// Sums per-minute values into intervals of `length` minutes. Each value's timestamp is the end of
/// its minute. The most recent interval is still in progress. An interval is omitted if some of its
/// minutes have already been discarded.
pub(super) fn sum<K: Ord, V: Default + AddAssign>(
    minutes: impl IntoIterator<Item = (Timestamp, K, V)>,
    length: u64,
    now: Timestamp,
) -> BTreeMap<(Timestamp, K), V> {
    let length_us = length * MINUTE_US;
    let kept_since = (now.micros() / MINUTE_US + 1).saturating_sub(KEPT) * MINUTE_US;
    let mut sums: BTreeMap<(Timestamp, K), V> = BTreeMap::new();
    for (end, key, value) in minutes {
        let end_us = end.micros().div_ceil(length_us) * length_us;
        if end_us - length_us >= kept_since {
            *sums.entry((Timestamp::from_micros(end_us), key)).or_default() += value;
        }
    }
    sums
}

/// Returns `total / count`, or NULL if `count` is zero.
pub(super) fn average(total: f64, count: u64) -> Value {
    if count == 0 { Value::Null } else { Value::Float64(total / count as f64) }
}

/// Returns a number as INT64.
pub(super) fn int(number: u64) -> Value {
    Value::Int64(i64::try_from(number).unwrap_or(i64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(minutes: u64) -> Timestamp {
        Timestamp::from_micros(minutes * MINUTE_US)
    }

    #[test]
    fn minutes_are_added_up_in_whole_intervals() {
        let counts = |length: u64| {
            let minutes = [(30, 'a', 1), (60, 'a', 2), (61, 'b', 4), (125, 'a', 8), (126, 'a', 16)];
            let minutes = minutes.map(|(end, key, count)| (at(end), key, count));
            let sums = sum(minutes, length, at(125));
            sums.into_iter().map(|((end, key), n)| (end.micros() / MINUTE_US, key, n)).collect()
        };
        let hours: Vec<(u64, char, u64)> = counts(60);
        assert_eq!(hours, [(120, 'b', 4), (180, 'a', 24)], "the first hour is no longer complete");
        let minutes: Vec<(u64, char, u64)> = counts(1);
        assert_eq!(minutes.len(), 5);
    }
}
