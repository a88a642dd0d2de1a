//! Detects when a simulated clock is wrong (T5).

use super::simulated::Skew;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

/// Number of consecutive checks that a broken clock must pass before it is used again.
const GOOD_CHECKS: u32 = 3;

/// Periodically checks a simulated clock, like a time daemon with a single master that is never
/// wrong. The clock is broken if it gains or loses more than the applied drift rate, or if its
/// interval excludes absolute time. Once a broken clock has passed a few checks, it is set to
/// absolute time and used again.
///
/// A clock that goes wrong stays in use until the next check. Unlike other clocks, a guarded clock
/// takes a lock for each reading.
#[derive(Debug)]
pub struct Guard {
    /// The applied drift rate, in microseconds per second.
    pub applied_ppm: f64,
    /// The interval between checks, in nanoseconds.
    pub every_ns: u64,
    next_ns: AtomicU64,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The absolute time of the last check, and the clock's error at that time.
    last: Option<(u64, i64)>,
    rate_ppm: Option<f64>,
    /// Why the clock is broken, and how many checks it has passed since it broke.
    broken: Option<(String, u32)>,
}

impl Guard {
    /// Creates a guard that checks every `every_ns` and tolerates a drift of up to `applied_ppm`.
    pub fn new(applied_ppm: f64, every_ns: u64) -> Guard {
        Guard { applied_ppm, every_ns, next_ns: AtomicU64::new(0), state: Mutex::default() }
    }

    /// Returns the drift rate at the last check, in microseconds per second.
    pub fn measured_ppm(&self) -> Option<f64> {
        self.lock().rate_ppm
    }

    /// Returns the clock's skew at `absolute_ns`, or the reason why the clock is broken. `load`
    /// fetches the skew, and `resynchronize` corrects it. `load` runs under the guard's lock, so
    /// that a delayed reader cannot return a skew that has since been corrected.
    pub(super) fn check(
        &self,
        absolute_ns: u64,
        load: impl FnOnce() -> Skew,
        resynchronize: impl FnOnce(),
    ) -> Result<Skew, String> {
        let mut state = self.lock();
        let skew = load();
        if absolute_ns >= self.next_ns.load(Ordering::Relaxed) {
            self.next_ns.store(absolute_ns + self.every_ns, Ordering::Relaxed);
            self.judge(&mut state, absolute_ns, &skew);
            if state.broken.as_ref().is_some_and(|(_, good)| *good >= GOOD_CHECKS) {
                resynchronize();
                *state = State { last: None, rate_ppm: state.rate_ppm, broken: None };
                // Return an error once more, because `skew` was loaded before the correction. The
                // next reading loads the corrected skew.
                return Err("it was broken and has just been corrected".into());
            }
        }
        match &state.broken {
            Some((reason, _)) => Err(reason.clone()),
            None => Ok(skew),
        }
    }

    fn judge(&self, state: &mut State, absolute_ns: u64, skew: &Skew) {
        let off_ns = skew.drift.offset_ns(absolute_ns);
        let last = state.last.replace((absolute_ns, off_ns));
        let rate_ppm = last.filter(|(then_ns, _)| *then_ns < absolute_ns).map(|(then_ns, was)| {
            (off_ns as f64 - was as f64) / (absolute_ns - then_ns) as f64 * 1e6
        });
        state.rate_ppm = rate_ppm.or(state.rate_ppm);
        let fast = rate_ppm.filter(|rate| rate.abs() > self.applied_ppm);
        let was_broken = state.broken.take();
        state.broken = match fast {
            Some(rate) => {
                let allowed = self.applied_ppm;
                Some((format!("it drifts at {rate:.0} µs/s, allowed are {allowed:.0}"), 0))
            }
            // Even if a broken clock's rate is back to normal, its time stays wrong until it is
            // corrected.
            None if was_broken.is_some() => was_broken.map(|(why, good)| (why, good + 1)),
            None if off_ns.unsigned_abs() > skew.claims_ns() => {
                let off_us = off_ns / 1_000;
                let claims_us = skew.claims_ns() / 1_000;
                Some((format!("it is off by {off_us} µs but claims ±{claims_us} µs"), 0))
            }
            None => None,
        };
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
}

#[cfg(test)]
mod tests {
    use super::super::simulated::{Absolute, Drift, Simulated};
    use super::*;
    use crate::Clock;
    use std::sync::Arc;

    const S: u64 = 1_000_000_000;

    #[test]
    fn a_clock_that_gains_too_much_is_evicted_until_it_runs_correctly() {
        let absolute = Arc::new(AtomicU64::new(100 * S));
        let skew = Skew::new(Drift::Constant { offset_ns: 0 }, 5_000_000);
        let guard = Guard::new(200.0, S / 4);
        let clock = Simulated::with(Absolute::World(absolute.clone()), skew, Some(guard));
        let pass = || absolute.fetch_add(S / 4, Ordering::Relaxed);
        for _ in 0..8 {
            assert!(clock.read().is_ok());
            pass();
        }
        clock.set(|skew| skew.set_rate(absolute.load(Ordering::Relaxed), 2_000.0));
        assert!(clock.read().is_ok(), "not checked yet");
        pass();
        let error = clock.read().unwrap_err();
        assert!(error.reason.contains("drifts at 2000 µs/s"), "{error}");
        pass();
        assert!(clock.read().is_err());
        clock.set(|skew| skew.set_rate(absolute.load(Ordering::Relaxed), 0.0));
        let mut looks = 0;
        while clock.read().is_err() {
            pass();
            looks += 1;
            assert!(looks < 10);
        }
        assert!(looks >= 3);
        assert_eq!(clock.skew().drift.offset_ns(absolute.load(Ordering::Relaxed)), 0);
    }

    #[test]
    fn a_clock_that_is_set_beyond_its_claim_is_evicted() {
        let absolute = Arc::new(AtomicU64::new(100 * S));
        let skew = Skew::new(Drift::Constant { offset_ns: 0 }, 5_000_000);
        let guard = Guard::new(200.0, S / 4);
        let clock = Simulated::with(Absolute::World(absolute.clone()), skew, Some(guard));
        assert!(clock.read().is_ok());
        clock.set(|skew| skew.lie_ns = 5_000_000);
        clock.set(|skew| skew.set_offset(100 * S, 10_000));
        absolute.fetch_add(S / 4, Ordering::Relaxed);
        assert!(clock.read().is_err());
    }

    #[test]
    fn a_reading_that_overlaps_a_correction_uses_the_corrected_clock() {
        let guard = Guard::new(200.0, S);
        let bad = Skew::new(Drift::Constant { offset_ns: 50_000_000 }, 5_000_000);
        let good = Skew::new(Drift::Constant { offset_ns: 0 }, 5_000_000);
        let mut at = 100 * S;
        let mut set = false;
        while !set {
            let _ = guard.check(at, || bad, || set = true);
            at += S;
        }
        // This call simulates a thread that read absolute time before the correction but acquired
        // the lock after it. The thread must see the corrected skew.
        assert_eq!(guard.check(at - S - 1, || good, || ()), Ok(good));
    }
}
