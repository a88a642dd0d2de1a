//! Measures the local clock's rate against the masters' agreements (T5).

use crate::bound::Synchronization;
use std::collections::VecDeque;

/// The number of agreements to keep. An agreement is the interval of absolute time derived from one
/// round of answers.
const KEPT: usize = 16;
/// The number of most recent agreements that `Meter::thin` never removes.
const RECENT: usize = 5;

/// Bounds on a clock's average drift rate, in microseconds gained per second of absolute time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Rate {
    /// The lower bound on the gain. A negative value is a loss.
    pub low_ppm: f64,
    /// The upper bound on the gain.
    pub high_ppm: f64,
}

impl Rate {
    /// Returns bounds on the rate between two agreements, or `None` if they are too close together.
    ///
    /// Absolute time advanced by at least `later.earliest − earlier.latest` and at most
    /// `later.latest − earlier.earliest`. Over the same period, the local clock advanced by the
    /// difference between its two readings.
    pub fn between(earlier: &Synchronization, later: &Synchronization) -> Option<Rate> {
        let local = later.local_ns.checked_sub(earlier.local_ns)? as f64;
        let least = later.earliest_ns.checked_sub(earlier.latest_ns).filter(|ns| *ns > 0)? as f64;
        let most = (later.latest_ns - earlier.earliest_ns) as f64;
        let gained = |passed: f64| (local - passed) / passed * 1e6;
        Some(Rate { low_ppm: gained(most), high_ppm: gained(least) })
    }

    /// Returns whether the clock definitely gained or lost more than `ppm`.
    pub fn exceeds(&self, ppm: u32) -> bool {
        self.low_ppm > f64::from(ppm) || self.high_ppm < -f64::from(ppm)
    }

    /// Returns the intersection of `self` and `other`. If they are disjoint, the result has
    /// `low_ppm` above `high_ppm`.
    fn intersect(&self, other: &Rate) -> Rate {
        let low_ppm = self.low_ppm.max(other.low_ppm);
        Rate { low_ppm, high_ppm: self.high_ppm.min(other.high_ppm) }
    }

    /// Returns the smallest range that covers both `self` and `other`.
    fn unite(&self, other: &Rate) -> Rate {
        let low_ppm = self.low_ppm.min(other.low_ppm);
        Rate { low_ppm, high_ppm: self.high_ppm.max(other.high_ppm) }
    }

    /// Returns the largest possible gain or loss, rounded up.
    pub fn worst_ppm(&self) -> u32 {
        let worst = self.low_ppm.abs().max(self.high_ppm.abs()).ceil();
        if worst < f64::from(u32::MAX) { worst as u32 } else { u32::MAX }
    }
}

/// The masters' last few agreements, oldest first.
#[derive(Clone, Debug)]
pub(super) struct Meter {
    kept: VecDeque<Synchronization>,
    /// The maximum age of the agreements in `kept`, in nanoseconds.
    span_ns: u64,
}

impl Meter {
    pub fn new(span_ns: u64) -> Meter {
        Meter { kept: VecDeque::new(), span_ns }
    }

    pub fn measure_over(&mut self, span_ns: u64) {
        self.span_ns = span_ns;
    }

    /// Adds an agreement and checks the clock's rate since each earlier one. If the rate definitely
    /// exceeded `applied_ppm`, returns the rate and the shortest period that proves it, in
    /// nanoseconds.
    pub fn add(&mut self, agreed: Synchronization, applied_ppm: u32) -> Option<(Rate, u64)> {
        let gap_ns = self.kept.back().map_or(0, |last| agreed.local_ns - last.local_ns);
        let broken = self.kept.iter().rev().find_map(|earlier| {
            let rate = Rate::between(earlier, &agreed).filter(|rate| rate.exceeds(applied_ppm))?;
            Some((rate, agreed.local_ns - earlier.local_ns))
        });
        if gap_ns > self.span_ns {
            self.kept.clear(); // averaging with older agreements would hide the current rate
        }
        self.kept.push_back(agreed);
        while self.kept.front().is_some_and(|first| agreed.local_ns - first.local_ns > self.span_ns)
        {
            self.kept.pop_front();
        }
        if self.kept.len() > KEPT {
            self.thin();
        }
        broken
    }

    /// Removes one agreement: the one whose two neighbours are closest together in time. The oldest
    /// agreement and the newest `RECENT` agreements are always kept.
    fn thin(&mut self) {
        let gap = |index: &usize| self.kept[index + 1].local_ns - self.kept[index - 1].local_ns;
        if let Some(index) = (1..self.kept.len() - RECENT).min_by_key(gap) {
            self.kept.remove(index);
        }
    }

    /// Returns bounds on the clock's rate, or `None` if no pair of agreements bounds it yet. Every
    /// pair of agreements gives a range of possible rates. The result is the intersection of these
    /// ranges, so one slow polling round does no harm. An empty intersection means that the rate
    /// has changed, in which case the result covers all of the ranges.
    pub fn rate(&self) -> Option<Rate> {
        let mut common: Option<Rate> = None;
        let mut all: Option<Rate> = None;
        for (index, later) in self.kept.iter().enumerate() {
            for earlier in self.kept.iter().take(index) {
                let Some(rate) = Rate::between(earlier, later) else { continue };
                common = Some(common.map_or(rate, |common| common.intersect(&rate)));
                all = Some(all.map_or(rate, |all| all.unite(&rate)));
            }
        }
        common.filter(|rate| rate.low_ppm <= rate.high_ppm).or(all)
    }

    /// Discards all agreements except the latest. Called when the clock is found to be broken.
    pub fn begin_anew(&mut self) {
        self.kept.drain(..self.kept.len().saturating_sub(1));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: u64 = 1_000_000_000;
    const MS: u64 = 1_000_000;

    /// Returns an agreement at `at_s` seconds of absolute time, ±1 ms, for a local clock that gains
    /// `ppm`.
    fn agreed(at_s: u64, ppm: f64) -> Synchronization {
        let gained = (at_s as f64 * 1e9 * ppm / 1e6) as i64;
        let at = at_s * S;
        Synchronization::new((100 * S + at).saturating_add_signed(gained), at - MS, at + MS)
    }

    #[test]
    fn the_measured_range_holds_the_rate_and_shrinks_with_time() {
        for ppm in [-2_000.0, -150.0, 0.0, 199.0, 2_000.0] {
            let mut width = f64::INFINITY;
            for at_s in [11, 20, 40, 130] {
                let rate = Rate::between(&agreed(10, ppm), &agreed(at_s, ppm)).unwrap();
                assert!(rate.low_ppm <= ppm && ppm <= rate.high_ppm, "{ppm}: {rate:?}");
                assert!(rate.high_ppm - rate.low_ppm < width);
                width = rate.high_ppm - rate.low_ppm;
            }
            assert!(width < 40.0);
        }
    }

    #[test]
    fn only_clocks_beyond_their_rate_are_detected() {
        for (ppm, caught) in [(-199.0, None), (0.0, None), (199.0, None), (300.0, Some(60))] {
            let mut meter = Meter::new(120 * S);
            let first = (1..20u64)
                .map(|n| n * 20)
                .find(|at_s| meter.add(agreed(*at_s, ppm), 200).is_some());
            assert_eq!(first, caught, "{ppm} µs/s");
        }
    }

    #[test]
    fn old_agreements_do_not_hide_the_current_rate() {
        let mut meter = Meter::new(120 * S);
        for at_s in (30..=3_000).step_by(30) {
            meter.add(agreed(at_s, 0.0), 200);
        }
        let late = agreed(3_030, 0.0);
        let late = Synchronization { local_ns: late.local_ns + 15 * MS, ..late };
        assert!(meter.add(late, 200).is_some(), "500 µs/s in the last half minute");
    }

    #[test]
    fn many_agreements_are_thinned_and_reach_as_far_back() {
        let mut meter = Meter::new(120 * S);
        for at_s in 1..=500 {
            meter.add(agreed(at_s, 100.0), 200);
            assert!(meter.kept.len() <= KEPT);
        }
        let first = meter.kept[0].local_ns;
        let last = meter.kept[meter.kept.len() - 1].local_ns;
        assert!((100 * S..=121 * S).contains(&(last - first)), "{}", last - first);
        let rate = meter.rate().unwrap();
        assert!(rate.low_ppm > 80.0 && rate.high_ppm < 120.0, "{rate:?}");
    }

    #[test]
    fn simultaneous_agreements_give_no_rate() {
        assert_eq!(Rate::between(&agreed(10, 0.0), &agreed(10, 0.0)), None);
    }
}
