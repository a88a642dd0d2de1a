//! A histogram of durations with fixed buckets, so that those of several servers can be added.

use std::ops::{AddAssign, Sub};

/// The upper bounds of the buckets, in microseconds. One more bucket has all longer durations.
pub const BOUNDS_US: [u64; 21] = [
    10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 20_000, 50_000, 100_000, 200_000,
    500_000, 1_000_000, 2_000_000, 5_000_000, 10_000_000, 20_000_000, 50_000_000,
];

/// Counts durations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Histogram {
    /// The number of durations in each bucket.
    pub buckets: [u64; BOUNDS_US.len() + 1],
    /// The sum of all durations, in microseconds.
    pub sum_us: u64,
}

impl Histogram {
    /// Adds a duration in microseconds.
    pub fn record(&mut self, us: u64) {
        self.buckets[BOUNDS_US.partition_point(|bound| *bound < us)] += 1;
        self.sum_us = self.sum_us.saturating_add(us);
    }

    /// The number of durations.
    pub fn count(&self) -> u64 {
        self.buckets.iter().sum()
    }

    /// The mean in microseconds, unless the histogram is empty.
    pub fn mean_us(&self) -> Option<u64> {
        self.sum_us.checked_div(self.count())
    }

    /// Estimates the duration that a `fraction` of all does not exceed, in microseconds. Like
    /// Prometheus, it assumes an even spread within a bucket.
    pub fn quantile_us(&self, fraction: f64) -> Option<f64> {
        let mut rank = fraction * self.count() as f64;
        for (index, count) in self.buckets.iter().enumerate().filter(|(_, count)| **count > 0) {
            if rank <= *count as f64 {
                let low = index.checked_sub(1).map_or(0, |below| BOUNDS_US[below]) as f64;
                let high = BOUNDS_US.get(index).map_or(low, |bound| *bound as f64);
                // No duration exceeds the sum. This matters if all are zero.
                return Some((low + (high - low) * rank / *count as f64).min(self.sum_us as f64));
            }
            rank -= *count as f64;
        }
        None
    }
}

impl AddAssign for Histogram {
    fn add_assign(&mut self, more: Histogram) {
        self.buckets.iter_mut().zip(more.buckets).for_each(|(count, more)| *count += more);
        self.sum_us = self.sum_us.saturating_add(more.sum_us);
    }
}

impl Sub for Histogram {
    type Output = Histogram;

    /// The durations that were recorded since `earlier`.
    fn sub(self, earlier: Histogram) -> Histogram {
        let count = |index: usize| self.buckets[index].saturating_sub(earlier.buckets[index]);
        let sum_us = self.sum_us.saturating_sub(earlier.sum_us);
        Histogram { buckets: std::array::from_fn(count), sum_us }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(durations: impl IntoIterator<Item = u64>) -> Histogram {
        let mut histogram = Histogram::default();
        durations.into_iter().for_each(|us| histogram.record(us));
        histogram
    }

    #[test]
    fn a_bound_belongs_to_its_bucket() {
        assert_eq!(of([0, 10, 11, 20, 21]).buckets[..4], [2, 2, 1, 0]);
    }

    #[test]
    fn quantiles_of_an_even_spread_are_exact() {
        let histogram = of(1..=1_000);
        assert_eq!(histogram.quantile_us(0.5), Some(500.0));
        assert_eq!(histogram.quantile_us(0.99), Some(990.0));
        assert_eq!(histogram.mean_us(), Some(500));
        assert_eq!(of([]).quantile_us(0.5), None);
        assert_eq!(of([u64::MAX]).quantile_us(0.5), Some(5e7));
    }

    #[test]
    fn a_difference_has_the_later_durations() {
        let mut all = of([5, 700]);
        all += of([700, 9_000]);
        assert_eq!(all - of([5, 700]), of([700, 9_000]));
    }
}
