//! How ε grows from one synchronisation to the next (T3).
//!
//! ```text
//!   ε
//!   7 ms ┤        ╱│       ╱│       ╱
//!        │      ╱  │     ╱  │     ╱     slope: the applied drift rate, 200 µs/s
//!        │    ╱    │   ╱    │   ╱
//!   1 ms ┤  ╱      │ ╱      │ ╱         floor: the masters' uncertainty and half the round trip
//!        └──┴──────┴─┴──────┴─┴──────► time
//!           └ 30 s ┘
//! ```

use crate::{ClockError, Interval, Reading, Status, Timestamp};

/// Bounds on absolute time at a given local clock reading. All fields are in nanoseconds.
///
/// Invariant: `earliest_ns ≤ latest_ns`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Synchronization {
    /// The local clock reading. The local clock is never set, and it includes time spent suspended.
    /// It drifts no faster than the applied drift rate, and its origin is arbitrary.
    pub local_ns: u64,
    /// The earliest possible absolute time when the local clock showed `local_ns`.
    pub earliest_ns: u64,
    /// The latest possible absolute time when the local clock showed `local_ns`.
    pub latest_ns: u64,
}

impl Synchronization {
    /// Creates bounds that hold when the local clock reads `local_ns`.
    ///
    /// # Panics
    /// Panics if `earliest_ns > latest_ns`.
    pub fn new(local_ns: u64, earliest_ns: u64, latest_ns: u64) -> Synchronization {
        assert!(earliest_ns <= latest_ns, "T1: earliest {earliest_ns} ns > latest {latest_ns} ns");
        Synchronization { local_ns, earliest_ns, latest_ns }
    }

    /// Returns the bounds at local time `local_ns`. They are wider than the original bounds,
    /// because the local clock may gain or lose up to `drift_ppm` microseconds per second. The
    /// given time may also be earlier than [`local_ns`](Self::local_ns).
    pub fn at(&self, local_ns: u64, drift_ppm: u32) -> Synchronization {
        let passed_ns = local_ns.saturating_sub(self.local_ns);
        let back_ns = self.local_ns.saturating_sub(local_ns);
        let slack_ns = drift_ns(passed_ns.max(back_ns), drift_ppm);
        Synchronization {
            local_ns,
            earliest_ns: self
                .earliest_ns
                .saturating_add(passed_ns)
                .saturating_sub(back_ns.saturating_add(slack_ns)),
            latest_ns: self
                .latest_ns
                .saturating_add(passed_ns.saturating_add(slack_ns))
                .saturating_sub(back_ns),
        }
    }

    /// Returns the intersection of `self` and `other`, or `None` if they contradict each other.
    /// Both must refer to the same local time.
    pub fn intersect(&self, other: &Synchronization) -> Option<Synchronization> {
        let earliest_ns = self.earliest_ns.max(other.earliest_ns);
        let latest_ns = self.latest_ns.min(other.latest_ns);
        (earliest_ns <= latest_ns).then_some(Synchronization {
            local_ns: self.local_ns,
            earliest_ns,
            latest_ns,
        })
    }

    /// Returns ε, which is half the distance between the bounds, in nanoseconds and rounded up.
    pub fn epsilon_ns(&self) -> u64 {
        (self.latest_ns - self.earliest_ns).div_ceil(2)
    }

    /// Returns the bounds in microseconds, rounded outwards (T2).
    pub fn interval(&self) -> Interval {
        let earliest = Timestamp::from_micros(self.earliest_ns / 1_000);
        Interval::new(earliest, Timestamp::from_micros(self.latest_ns.div_ceil(1_000)))
    }
}

/// Returns the maximum error in a measured duration of `passed_ns`, given that the local clock
/// gains or loses at most `drift_ppm` microseconds per second. The result is rounded up.
pub fn drift_ns(passed_ns: u64, drift_ppm: u32) -> u64 {
    let drift = u128::from(drift_ppm.min(999_999));
    let slack = (u128::from(passed_ns) * drift).div_ceil(1_000_000 - drift);
    u64::try_from(slack).unwrap_or(u64::MAX)
}

/// A clock's state between synchronisations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bound {
    /// The last synchronisation, or the reason why the clock has no bound.
    pub known: Known,
    /// The applied drift rate, in microseconds per second (T3).
    pub drift_ppm: u32,
    /// The age in nanoseconds after which a synchronisation is stale ([`Status::Holdover`]).
    pub holdover_after_ns: u64,
    /// The maximum valid ε, in nanoseconds. Above this value, the clock is
    /// [`Status::Unsynchronized`].
    pub epsilon_max_ns: u64,
}

/// The last synchronisation of a clock, or the reason why the clock has no bound.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Known {
    /// The last synchronisation.
    Since(Synchronization),
    /// There is no bound (T5).
    Nothing {
        /// [`Status::Unsynchronized`] or [`Status::Broken`].
        status: Status,
        /// Explanation for the user.
        reason: String,
    },
}

impl Bound {
    /// Creates a state with no bound and the status [`Status::Unsynchronized`].
    pub fn none(reason: impl Into<String>) -> Bound {
        Bound::without(Status::Unsynchronized, reason)
    }

    /// Creates a state with no bound and the given status.
    pub fn without(status: Status, reason: impl Into<String>) -> Bound {
        let known = Known::Nothing { status, reason: reason.into() };
        Bound { known, drift_ppm: 0, holdover_after_ns: 0, epsilon_max_ns: 0 }
    }

    /// Returns the reading at local time `local_ns`.
    ///
    /// # Errors
    /// [`ClockError`] if the clock has no bound, or if the bound has grown too wide.
    pub fn read(&self, local_ns: u64, provider: &'static str) -> Result<Reading, ClockError> {
        let since = match &self.known {
            Known::Since(since) => since,
            Known::Nothing { status, reason } => {
                return Err(ClockError { status: *status, reason: reason.clone(), provider });
            }
        };
        let now = since.at(local_ns, self.drift_ppm);
        let age_ns = local_ns.saturating_sub(since.local_ns);
        if now.epsilon_ns() > self.epsilon_max_ns {
            let age_s = age_ns / 1_000_000_000;
            let ms = self.epsilon_max_ns / 1_000_000;
            let reason = format!("last synchronized {age_s} s ago, and ε has grown past {ms} ms");
            return Err(ClockError { status: Status::Unsynchronized, reason, provider });
        }
        let old = age_ns > self.holdover_after_ns;
        let status = if old { Status::Holdover } else { Status::Synchronized };
        Ok(Reading { interval: now.interval(), status, provider })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: u64 = 1_000_000_000;

    fn bound() -> Bound {
        let since = Synchronization::new(5 * S, 1_000 * S - 1_000_000, 1_000 * S + 1_000_000);
        Bound {
            known: Known::Since(since),
            drift_ppm: 200,
            holdover_after_ns: 60 * S,
            epsilon_max_ns: 100_000_000,
        }
    }

    #[test]
    fn epsilon_grows_by_the_applied_drift_rate() {
        for (after_s, epsilon_us) in [(0, 1_000), (15, 4_001), (30, 7_002)] {
            let now = bound().read((5 + after_s) * S, "masters").unwrap().interval;
            assert_eq!(now.epsilon_us(), epsilon_us, "{after_s} s later");
            assert!(!now.after(Timestamp::from_micros((1_000 + after_s) * 1_000_000)));
            assert!(!now.before(Timestamp::from_micros((1_000 + after_s) * 1_000_000)));
        }
    }

    #[test]
    fn an_old_bound_is_holdover_and_then_none() {
        let status = |after_s: u64| bound().read((5 + after_s) * S, "masters").map(|r| r.status);
        assert_eq!(status(60).unwrap(), Status::Synchronized);
        assert_eq!(status(61).unwrap(), Status::Holdover);
        assert_eq!(status(494).unwrap(), Status::Holdover);
        assert_eq!(status(496).unwrap_err().status, Status::Unsynchronized);
    }

    #[test]
    fn a_local_clock_read_before_the_synchronisation_has_the_same_bound() {
        let since = Synchronization::new(5 * S, 1_000 * S, 1_000 * S + 2_000);
        let before = since.at(4 * S, 200);
        assert!(before.earliest_ns < 999 * S && before.latest_ns > 999 * S + 2_000);
    }

    #[test]
    #[should_panic(expected = "T1")]
    fn refuses_an_inverted_synchronisation() {
        Synchronization::new(0, 2, 1);
    }
}
