//! A clock with configurable errors relative to a known absolute time.

use super::guard::Guard;
#[cfg(not(target_family = "wasm"))]
use super::host::HostTime;
use crate::spec::SimulatedSpec;
use crate::{Clock, ClockError, Interval, Reading, Sources, Status};
use arc_swap::ArcSwap;
use rand::RngExt;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const NAME: &str = "simulated";

/// The source of absolute time for a simulated clock.
#[derive(Clone, Debug)]
pub enum Absolute {
    /// The time of a simulated world, in nanoseconds. The simulation advances it.
    World(Arc<AtomicU64>),
    /// The host's time. This lets a real program use a clock with injected errors.
    #[cfg(not(target_family = "wasm"))]
    Host(HostTime),
}

impl Absolute {
    /// Returns absolute time, in nanoseconds.
    pub fn now_ns(&self) -> u64 {
        match self {
            Absolute::World(now) => now.load(Ordering::Relaxed),
            #[cfg(not(target_family = "wasm"))]
            Absolute::Host(host) => host.now_ns(),
        }
    }
}

/// The deviation of a simulated clock from absolute time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Drift {
    /// The deviation is constant.
    Constant {
        /// Nanoseconds added to absolute time. Negative values put the clock behind.
        offset_ns: i64,
    },
    /// The clock runs too fast or too slow.
    Linear {
        /// The deviation at `since_ns`, in nanoseconds.
        offset_ns: i64,
        /// Microseconds gained per second. Negative values make the clock lose time.
        rate_ppm: f64,
        /// Absolute time at which the deviation was `offset_ns`.
        since_ns: u64,
    },
    /// A triangle wave between `-amplitude_ns` and `+amplitude_ns`.
    Periodic {
        /// The largest deviation, in nanoseconds.
        amplitude_ns: u64,
        /// The period of the wave, in nanoseconds.
        period_ns: u64,
        /// The phase at absolute time zero, in nanoseconds.
        phase_ns: u64,
    },
}

impl Drift {
    /// Generates a random deviation that always stays within `±epsilon_ns`.
    pub fn honest(rng: &mut impl RngExt, epsilon_ns: u64) -> Drift {
        let bound = i64::try_from(epsilon_ns).unwrap_or(i64::MAX);
        if rng.random_bool(0.5) {
            Drift::Constant { offset_ns: rng.random_range(-bound..=bound) }
        } else {
            let period_ns = rng.random_range(1_000_000_000..20_000_000_000);
            let phase_ns = rng.random_range(0..period_ns);
            Drift::Periodic { amplitude_ns: epsilon_ns, period_ns, phase_ns }
        }
    }

    /// Returns the deviation at `absolute_ns`, in nanoseconds.
    pub fn offset_ns(&self, absolute_ns: u64) -> i64 {
        match *self {
            Drift::Constant { offset_ns } => offset_ns,
            Drift::Linear { offset_ns, rate_ppm, since_ns } => {
                let passed_ns = absolute_ns as f64 - since_ns as f64;
                offset_ns.saturating_add((passed_ns * rate_ppm / 1e6) as i64)
            }
            Drift::Periodic { amplitude_ns, period_ns, phase_ns } => {
                let at = (absolute_ns + phase_ns) % period_ns;
                let half = period_ns / 2;
                let up = if at < half { at } else { period_ns - at };
                let span = i128::from(amplitude_ns) * 2;
                let wave = span * i128::from(up.min(half)) / i128::from(half.max(1));
                i64::try_from(wave - i128::from(amplitude_ns)).unwrap_or(0)
            }
        }
    }
}

/// A simulated clock's errors, and the half-width (ε) that it claims for its intervals. The
/// intervals are correct (T1) as long as the drift stays within `±(epsilon_ns − lie_ns)` and
/// `hasty` is `false`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Skew {
    /// The deviation from absolute time.
    pub drift: Drift,
    /// The half-width that the clock would claim without `lie_ns`, in nanoseconds.
    pub epsilon_ns: u64,
    /// The amount by which the clock understates its half-width, in nanoseconds. The claimed
    /// half-width never drops below zero.
    pub lie_ns: u64,
    /// Whether the clock sets `earliest` to `latest` in each interval. A node still assigns the
    /// same timestamps, but waiting for one returns immediately, so there is no commit wait.
    pub hasty: bool,
    /// Whether the clock has no bound (T5).
    pub lost: bool,
}

impl Skew {
    /// Returns the skew of a clock that claims the half-width `epsilon_ns`, deviates by `drift`,
    /// and has no other errors.
    pub fn new(drift: Drift, epsilon_ns: u64) -> Skew {
        Skew { drift, epsilon_ns, lie_ns: 0, hasty: false, lost: false }
    }

    /// Returns the half-width that the clock claims, in nanoseconds.
    pub fn claims_ns(&self) -> u64 {
        self.epsilon_ns.saturating_sub(self.lie_ns)
    }

    /// Returns the clock's interval at `absolute_ns`.
    pub fn interval(&self, absolute_ns: u64) -> Interval {
        let middle_ns = absolute_ns.saturating_add_signed(self.drift.offset_ns(absolute_ns));
        let interval = Interval::around_ns(middle_ns, self.claims_ns());
        if self.hasty { Interval::new(interval.latest(), interval.latest()) } else { interval }
    }

    /// Sets the rate at which the clock gains time, in microseconds per second, starting at
    /// `absolute_ns`. The offset at that time is unchanged.
    pub fn set_rate(&mut self, absolute_ns: u64, rate_ppm: f64) {
        let offset_ns = self.drift.offset_ns(absolute_ns);
        self.drift = Drift::Linear { offset_ns, rate_ppm, since_ns: absolute_ns };
    }

    /// Sets the offset from absolute time at `absolute_ns`. A linear drift keeps its rate. A
    /// periodic drift becomes constant.
    pub fn set_offset(&mut self, absolute_ns: u64, offset_ns: i64) {
        self.drift = match self.drift {
            Drift::Linear { rate_ppm, .. } => {
                Drift::Linear { offset_ns, rate_ppm, since_ns: absolute_ns }
            }
            _ => Drift::Constant { offset_ns },
        };
    }
}

/// A bounded clock with configurable errors, which can change while it runs. Clones share their
/// state.
#[derive(Clone)]
pub struct Simulated {
    absolute: Absolute,
    skew: Arc<ArcSwap<Skew>>,
    first_guard: Option<Arc<Guard>>,
    check: Arc<ArcSwap<Check>>,
}

/// Whether and how a clock checks itself now.
struct Check {
    /// It keeps its limits while it is off.
    guard: Arc<Guard>,
    is_on: bool,
}

impl Simulated {
    /// Creates a clock for a simulated world, with the given drift and a claimed half-width of
    /// `epsilon_ns`.
    pub fn new(absolute_ns: Arc<AtomicU64>, drift: Drift, epsilon_ns: u64) -> Self {
        Simulated::with(Absolute::World(absolute_ns), Skew::new(drift, epsilon_ns), None)
    }

    /// Creates a clock with the given `skew`. If a [`Guard`] is given, it checks the clock
    /// periodically and can declare it broken.
    pub fn with(absolute: Absolute, skew: Skew, guard: Option<Guard>) -> Self {
        let skew = Arc::new(ArcSwap::from_pointee(skew));
        let first_guard = guard.map(Arc::new);
        let guard = first_guard.clone().unwrap_or_else(|| SimulatedSpec::default().guard().into());
        let check = Arc::new(ArcSwap::from_pointee(Check { guard, is_on: first_guard.is_some() }));
        Simulated { absolute, skew, first_guard, check }
    }

    /// Returns `spec` with the settings `evict`, `applied` and `check` that the clock has now.
    pub fn with_check(&self, spec: &SimulatedSpec) -> SimulatedSpec {
        let Check { guard, is_on } = &**self.check.load();
        let applied_ppm = guard.applied_ppm as u32;
        SimulatedSpec { evict: *is_on, applied_ppm, check_ms: guard.every_ns / 1_000_000, ..*spec }
    }

    /// Checks the clock afresh, with the settings `evict`, `applied` and `check` of `spec`.
    pub(crate) fn set_check(&self, spec: &SimulatedSpec) {
        self.check.store(Arc::new(Check { guard: spec.guard().into(), is_on: spec.evict }));
    }

    /// Returns how the clock currently deviates from absolute time, and the bound that it claims.
    pub fn skew(&self) -> Skew {
        **self.skew.load()
    }

    /// Changes the clock's skew, starting with the next reading.
    pub fn set(&self, change: impl Fn(&mut Skew)) {
        self.skew.rcu(|skew| {
            let mut skew = **skew;
            change(&mut skew);
            skew
        });
    }

    /// Returns absolute time, in nanoseconds.
    pub fn absolute_ns(&self) -> u64 {
        self.absolute.now_ns()
    }

    /// Returns the guard that the clock was created with, if any.
    pub fn guard(&self) -> Option<&Guard> {
        self.first_guard.as_deref()
    }
}

impl SimulatedSpec {
    /// Opens a clock with these errors relative to `absolute`.
    pub fn open(&self, absolute: Absolute) -> Simulated {
        let skew = self.skew(absolute.now_ns());
        let clock = Simulated::with(absolute, skew, self.evict.then(|| self.guard()));
        if !self.evict {
            clock.set_check(self);
        }
        clock
    }

    fn guard(&self) -> Guard {
        Guard::new(f64::from(self.applied_ppm), self.check_ms * 1_000_000)
    }
}

impl Clock for Simulated {
    fn read(&self) -> Result<Reading, ClockError> {
        let absolute_ns = self.absolute.now_ns();
        let skew = match &**self.check.load() {
            Check { is_on: false, .. } => self.skew(),
            Check { guard, .. } => {
                let resynchronize = || self.set(|skew| skew.set_offset(absolute_ns, 0));
                let broken = |reason| ClockError { status: Status::Broken, reason, provider: NAME };
                guard.check(absolute_ns, || self.skew(), resynchronize).map_err(broken)?
            }
        };
        if skew.lost {
            let reason = "its bound was switched off".into();
            return Err(ClockError { status: Status::Unsynchronized, reason, provider: NAME });
        }
        let interval = skew.interval(absolute_ns);
        Ok(Reading { interval, status: Status::Synchronized, provider: NAME })
    }

    fn rest(&self, duration: Duration) {
        match &self.absolute {
            Absolute::World(now) => {
                let ns = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
                now.fetch_add(ns, Ordering::Relaxed);
            }
            #[cfg(not(target_family = "wasm"))]
            Absolute::Host(_) => super::rest(duration),
        }
    }

    fn sources(&self) -> Sources {
        let check = self.check.load();
        let guard = check.is_on.then_some(&check.guard);
        let measured = guard.and_then(|guard| guard.measured_ppm());
        Sources {
            drift_applied_ppm: guard.map(|guard| guard.applied_ppm),
            drift_measured_ppm: measured.map(|rate| (rate, rate)),
            ..Sources::default()
        }
    }
}

impl fmt::Debug for Simulated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Simulated").field("skew", &self.skew()).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SeededRng;
    use crate::Timestamp;
    use rand::SeedableRng;

    #[test]
    fn honest_schedules_contain_absolute_time() {
        for seed in 0..200 {
            let mut rng = SeededRng::seed_from_u64(seed);
            let drift = Drift::honest(&mut rng, 4_000_000);
            let absolute = Arc::new(AtomicU64::new(0));
            let clock = Simulated::new(absolute.clone(), drift, 4_000_000);
            for step in 0..1_000u64 {
                let now_ns = 1_000_000_000_000 + step * 37_000_000;
                absolute.store(now_ns, Ordering::Relaxed);
                let i = clock.read().unwrap().interval;
                let now = Timestamp::from_micros(now_ns / 1_000);
                assert!(i.earliest() <= now && now <= i.latest(), "seed {seed} step {step}");
            }
        }
    }

    #[test]
    fn dishonest_schedules_leave_their_interval() {
        let absolute = Arc::new(AtomicU64::new(1_000_000_000));
        let now = Timestamp::from_micros(1_000_000);
        let ahead = Drift::Constant { offset_ns: 900_000 };
        let clock = Simulated::new(absolute.clone(), ahead, 1_000_000);
        let read = || clock.read().unwrap().interval;
        assert!(!read().after(now) && !read().before(now));
        clock.set(|skew| skew.lie_ns = 500_000);
        assert!(read().after(now), "claims less than its error");
        clock.set(|skew| (skew.lie_ns, skew.hasty) = (0, true));
        assert!(read().after(now), "returns its latest time as earliest");
        clock.set(|skew| skew.hasty = false);
        clock.set(|skew| skew.set_rate(1_000_000_000, 200.0));
        absolute.store(2_000_000_000, Ordering::Relaxed);
        assert_eq!(clock.skew().drift.offset_ns(2_000_000_000), 1_100_000);
        assert!(read().after(Timestamp::from_micros(2_000_000)), "gains 200 µs a second");
    }
}
