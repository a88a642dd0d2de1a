//! Per-minute statistics for the last two hours.

use std::collections::{BTreeMap, VecDeque};
use std::ops::AddAssign;
use truetime::Timestamp;

/// A minute in microseconds.
pub const MINUTE_US: u64 = 60_000_000;
/// The number of minutes that are kept, including the current one. Two hours always include the
/// previous full hour, such as 9:00 to 10:00 at 10:59.
pub const KEPT: u64 = 120;

/// One value for each minute that has any data, oldest first.
#[derive(Debug)]
#[cfg_attr(feature = "plants", derive(Clone))]
pub struct Minutes<T>(VecDeque<(Timestamp, T)>);

impl<T> Default for Minutes<T> {
    fn default() -> Minutes<T> {
        Minutes(VecDeque::new())
    }
}

impl<T: Default> Minutes<T> {
    /// Returns the value for the current minute, and drops expired minutes.
    pub fn at(&mut self, now: Timestamp) -> &mut T {
        let end = Timestamp::from_micros((now.micros() / MINUTE_US + 1) * MINUTE_US);
        while self.0.front().is_some_and(|(first, _)| first.plus_micros(KEPT * MINUTE_US) <= end) {
            self.0.pop_front();
        }
        if self.0.back().is_none_or(|(last, _)| *last < end) {
            self.0.push_back((end, T::default()));
        }
        &mut self.0.back_mut().expect("there is a current minute").1
    }

    /// Returns the values, each with the end of its minute.
    pub fn iter(&self) -> impl Iterator<Item = (Timestamp, &T)> {
        self.0.iter().map(|(end, value)| (*end, value))
    }
}

/// Adds `value` to the entry for `key`, keeping at most `keys_max` entries. If the map is full, a
/// new key replaces the entry with the smallest value, but only if `value` is larger.
pub fn add_to_largest<K: Ord + Clone, V: Ord + Copy + Default + AddAssign>(
    largest: &mut BTreeMap<K, V>,
    keys_max: usize,
    key: K,
    value: V,
) {
    if largest.len() >= keys_max && !largest.contains_key(&key) {
        let smallest = largest.iter().min_by_key(|(_, value)| **value);
        match smallest.map(|(key, smallest)| (key.clone(), *smallest)) {
            Some((replaced, smallest)) if smallest < value => drop(largest.remove(&replaced)),
            _ => return,
        }
    }
    *largest.entry(key).or_default() += value;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_hours_are_kept() {
        let at = |minutes: u64, seconds: u64| {
            Timestamp::from_micros(minutes * MINUTE_US + seconds * 1_000_000)
        };
        let mut minutes: Minutes<u64> = Minutes::default();
        for now in [at(0, 0), at(0, 59), at(1, 0), at(5, 30)] {
            *minutes.at(now) += 1;
        }
        let all =
            |minutes: &Minutes<u64>| minutes.iter().map(|(end, n)| (end, *n)).collect::<Vec<_>>();
        assert_eq!(all(&minutes), [(at(1, 0), 2), (at(2, 0), 1), (at(6, 0), 1)]);
        *minutes.at(at(121, 1)) += 1;
        assert_eq!(all(&minutes), [(at(6, 0), 1), (at(122, 0), 1)]);
        *minutes.at(at(100, 0)) += 1;
        assert_eq!(all(&minutes).last(), Some(&(at(122, 0), 2)), "the clock was set back");
    }

    #[test]
    fn the_largest_values_are_kept() {
        let mut largest: BTreeMap<u64, u64> = BTreeMap::new();
        for (key, value) in [(1, 10), (2, 20), (3, 5), (4, 30), (2, 1)] {
            add_to_largest(&mut largest, 2, key, value);
        }
        assert_eq!(largest, BTreeMap::from([(2, 21), (4, 30)]));
    }
}
