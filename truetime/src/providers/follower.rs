//! Follows another clock on this host that reports an error bound.

use super::host::{self, Bracket};
use super::machine::Mark;
use super::steered::Steered;
use super::worker::Worker;
use crate::bound::{Bound, Known, Synchronization};
use crate::clock::{MasterSeen, Sources, Verdict};
use crate::{Clock, ClockError, Reading};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// An interval that the followed clock reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Window {
    /// Lower bound on the time, in nanoseconds since the epoch.
    pub earliest_ns: u64,
    /// Upper bound on the time, in nanoseconds since the epoch.
    pub latest_ns: u64,
    /// Whether the followed clock is itself in holdover.
    pub holdover: bool,
}

/// The settings of a [`Follower`].
#[derive(Clone, Copy, Debug)]
pub(super) struct FollowerConfig {
    /// The followed clock's name and how it is read, for status output.
    pub source: &'static str,
    pub kind: &'static str,
    /// The maximum drift of `CLOCK_BOOTTIME` between readings, in microseconds per second.
    pub drift_ppm: u32,
    /// How long the clock can go without a reading before it enters holdover, in nanoseconds.
    pub holdover_after_ns: u64,
    /// The maximum valid ε, in nanoseconds.
    pub epsilon_max_ns: u64,
}

/// Publishes another clock's readings as bounds.
#[derive(Debug)]
pub(super) struct Follower {
    config: FollowerConfig,
    steered: Steered,
    /// The state of the machine before the current reading.
    mark: Mark,
    last: Option<Synchronization>,
    steps: u64,
    last_read_ns: Arc<AtomicU64>,
}

impl Follower {
    /// Creates a follower that publishes to `steered`.
    pub fn new(config: FollowerConfig, steered: Steered) -> Follower {
        let mark = steered.mark();
        Follower { config, steered, mark, last: None, steps: 0, last_read_ns: Arc::default() }
    }

    /// Begins a reading. Returns whether the machine was interrupted since the last reading.
    pub fn begin(&mut self) -> bool {
        let before = std::mem::replace(&mut self.mark, self.steered.mark());
        let interrupted = before.check(&self.mark).is_err();
        if interrupted {
            self.last = None;
        }
        interrupted
    }

    /// Publishes the result of a reading.
    ///
    /// The result replaces the old bound even if the two contradict each other. A contradiction
    /// means that the followed clock was stepped, and the follower counts these steps. If the new
    /// bound is in the past, [`TrueTime`](crate::TrueTime) detects the backward step.
    pub fn publish(&mut self, reading: &Bracket<Result<Window, String>>) {
        let FollowerConfig { drift_ppm, holdover_after_ns, epsilon_max_ns, .. } = self.config;
        self.last_read_ns.store(reading.after_ns, Ordering::Relaxed);
        let machine = self.mark.hypervisor.check();
        let window = match machine.and_then(|()| reading.value.clone()) {
            Ok(window) => window,
            Err(reason) => {
                self.last = None;
                self.steered.publish_since(self.mark, Bound::none(reason));
                return self.report_source(reading, None, Verdict::Unsynchronized);
            }
        };
        let now = reading.synchronization(window.earliest_ns, window.latest_ns, drift_ppm);
        let before = self.last.map(|last| last.at(now.local_ns, drift_ppm));
        if before.is_some_and(|before| before.intersect(&now).is_none()) {
            self.steps += 1;
        }
        let middle = |of: &Synchronization| of.earliest_ns.midpoint(of.latest_ns);
        let offset_ns = before.map(|before| middle(&now).wrapping_sub(middle(&before)) as i64);
        self.last = Some(now);
        let bound = Bound {
            known: Known::Since(now),
            drift_ppm,
            holdover_after_ns: if window.holdover { 0 } else { holdover_after_ns },
            epsilon_max_ns,
        };
        self.steered.publish_since(self.mark, bound);
        let uncertainty_ns = (window.latest_ns - window.earliest_ns).div_ceil(2);
        self.report_source(reading, Some((uncertainty_ns, offset_ns)), Verdict::Accepted);
    }

    fn report_source<T>(
        &self,
        reading: &Bracket<T>,
        time: Option<(u64, Option<i64>)>,
        verdict: Verdict,
    ) {
        let name = match self.steps {
            0 => self.config.source.to_owned(),
            1 => format!("{}, set once", self.config.source),
            steps => format!("{}, set {steps} times", self.config.source),
        };
        let seen = MasterSeen {
            name,
            kind: Some(self.config.kind.to_owned()),
            offset_ns: time.and_then(|(_, offset_ns)| offset_ns),
            delay_ns: Some(reading.width_ns()),
            uncertainty_ns: time.map(|(uncertainty_ns, _)| uncertainty_ns),
            answered_ago: None,
            verdict,
        };
        self.steered.tell(Sources {
            drift_applied_ppm: Some(f64::from(self.config.drift_ppm)),
            drift_measured_ppm: None,
            synchronized_ago: None,
            masters: vec![seen],
        });
    }
}

/// A clock with a background thread that follows another clock on this host.
#[derive(Debug)]
pub(super) struct FollowingClock {
    steered: Steered,
    /// `CLOCK_BOOTTIME` at the last reading.
    pub last_read_ns: Arc<AtomicU64>,
    _worker: Worker,
}

impl FollowingClock {
    /// Reads the other clock immediately, and then periodically until the returned value is
    /// dropped. `reading` is passed a flag that says whether the machine was interrupted since the
    /// last reading. `thread` is the thread name.
    pub fn start(
        thread: &'static str,
        steered: Steered,
        config: FollowerConfig,
        every: Duration,
        mut reading: impl FnMut(bool) -> Bracket<Result<Window, String>> + Send + 'static,
    ) -> io::Result<FollowingClock> {
        let mut follower = Follower::new(config, steered.clone());
        let last_read_ns = follower.last_read_ns.clone();
        let mut turn = move || {
            let interrupted = follower.begin();
            follower.publish(&reading(interrupted));
            every
        };
        turn();
        Ok(FollowingClock { steered, last_read_ns, _worker: Worker::start(thread, turn)? })
    }
}

impl Clock for FollowingClock {
    fn read(&self) -> Result<Reading, ClockError> {
        self.steered.read()
    }

    fn sources(&self) -> Sources {
        let mut sources = self.steered.sources();
        let passed_ns = host::boot_ns().saturating_sub(self.last_read_ns.load(Ordering::Relaxed));
        let ago = Some(Duration::from_nanos(passed_ns));
        for master in &mut sources.masters {
            master.answered_ago = ago;
            if master.verdict == Verdict::Accepted {
                sources.synchronized_ago = ago;
            }
        }
        sources
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::providers::vm_clock::page;
    use crate::providers::{Absolute, Drift, Oscillator};
    use crate::{Clock, Status, TrueTime};
    use arc_swap::ArcSwap;

    const S: u64 = 1_000_000_000;
    const RULE: FollowerConfig = FollowerConfig {
        source: "kernel",
        kind: "test",
        drift_ppm: 500,
        holdover_after_ns: 5 * S,
        epsilon_max_ns: S / 2,
    };

    /// Returns a simulated local time, a clock that uses it, and the follower that publishes the
    /// clock's bounds.
    fn followed() -> (Arc<AtomicU64>, Steered, Follower) {
        let local = Arc::new(AtomicU64::new(10 * S));
        let drift = Arc::new(ArcSwap::from_pointee(Drift::Constant { offset_ns: 0 }));
        let oscillator = Oscillator::Simulated { absolute: Absolute::World(local.clone()), drift };
        let steered = Steered::new("system", oscillator);
        (local, steered.clone(), Follower::new(RULE, steered))
    }

    fn reading(local_ns: u64, middle_ns: u64, epsilon_ns: u64) -> Bracket<Result<Window, String>> {
        let earliest_ns = middle_ns - epsilon_ns;
        let latest_ns = middle_ns + epsilon_ns;
        let window = Window { earliest_ns, latest_ns, holdover: false };
        Bracket { before_ns: local_ns, value: Ok(window), after_ns: local_ns }
    }

    #[test]
    fn the_clock_continues_between_readings() {
        let (local, clock, mut follower) = followed();
        assert_eq!(clock.read().unwrap_err().status, Status::Unsynchronized);
        follower.publish(&reading(10 * S, 1_000 * S, 100_000));
        local.store(11 * S, Ordering::Relaxed);
        let now = clock.read().unwrap().interval;
        assert!((600..=602).contains(&now.epsilon_us()), "100 µs, and 500 µs of drift: {now}");
        assert!((now.earliest().micros() + 601).abs_diff(1_001_000_000) <= 1);
        follower.publish(&reading(11 * S, 1_001 * S, 90_000));
        assert_eq!(clock.read().unwrap().interval.epsilon_us(), 90);
        assert_eq!(clock.read().unwrap().status, Status::Synchronized);
        assert_eq!(clock.sources().masters[0].verdict, Verdict::Accepted);
    }

    #[test]
    fn an_unsteered_or_unread_clock_is_in_holdover() {
        let (local, clock, mut follower) = followed();
        let mut alone = reading(10 * S, 1_000 * S, 100_000);
        alone.value = alone.value.map(|window| Window { holdover: true, ..window });
        follower.publish(&alone);
        local.store(10 * S + 1, Ordering::Relaxed);
        assert_eq!(clock.read().unwrap().status, Status::Holdover);
        follower.publish(&reading(10 * S, 1_000 * S, 100_000));
        assert_eq!(clock.read().unwrap().status, Status::Synchronized);
        local.store(15 * S + 1, Ordering::Relaxed);
        assert_eq!(clock.read().unwrap().status, Status::Holdover);
        local.store(2_000 * S, Ordering::Relaxed);
        assert_eq!(clock.read().unwrap_err().status, Status::Unsynchronized);
    }

    #[test]
    fn the_bound_ends_and_returns_with_that_of_the_source() {
        let (_, clock, mut follower) = followed();
        follower.publish(&reading(10 * S, 1_000 * S, 100_000));
        let nothing = Err("it says so".to_owned());
        follower.publish(&Bracket { before_ns: 10 * S, value: nothing, after_ns: 10 * S });
        let error = clock.read().unwrap_err();
        assert_eq!((error.status, error.reason.as_str()), (Status::Unsynchronized, "it says so"));
        assert_eq!(clock.sources().masters[0].verdict, Verdict::Unsynchronized);
        follower.publish(&reading(10 * S, 1_000 * S, 100_000));
        assert!(clock.read().is_ok());
    }

    /// T5: after a migration, the followed clock may still report its old bound, so the follower
    /// has to be told about the migration.
    #[test]
    fn a_follower_learns_once_that_its_machine_was_migrated() {
        let folder = tempfile::tempdir().unwrap();
        let device = folder.path().join("vmclock0");
        std::fs::write(&device, page(2, 7, 0)).unwrap();
        let clock = Steered::with_vm_clock("system", Oscillator::Boot, &device);
        let mut follower = Follower::new(RULE, clock.clone());
        assert!(!follower.begin());
        follower.publish(&reading(host::boot_ns(), 1_000 * S, 100_000));
        assert!(clock.read().is_ok());
        std::fs::write(&device, page(4, 8, 0)).unwrap();
        assert!(clock.read().is_err());
        assert!(follower.begin());
        follower.publish(&reading(host::boot_ns(), 1_000 * S, 100_000));
        assert!(clock.read().is_ok() && !follower.begin());
    }

    #[test]
    fn steps_are_counted_and_the_new_time_holds() {
        let (local, clock, mut follower) = followed();
        follower.publish(&reading(10 * S, 1_000 * S, 100_000));
        let tt = TrueTime::new(clock.clone());
        tt.now().unwrap();
        // The two readings' intervals overlap, so the clock was slewed, not stepped.
        local.store(11 * S, Ordering::Relaxed);
        follower.publish(&reading(11 * S, 1_001 * S + 500_000, 100_000));
        assert_eq!((follower.steps, clock.sources().masters[0].offset_ns), (0, Some(500_000)));
        tt.now().unwrap();
        // The followed clock is set back, and so is the provider's time. The node's clock `tt` does
        // not go backwards. Instead, it is broken until the provider's time has caught up.
        local.store(12 * S, Ordering::Relaxed);
        follower.publish(&reading(12 * S, 1_001 * S, 100_000));
        assert_eq!(follower.steps, 1);
        assert_eq!(clock.sources().masters[0].name, "kernel, set once");
        assert_eq!(clock.read().unwrap().interval.latest().micros(), 1_001_000_100);
        assert_eq!(tt.now().unwrap_err().status, Status::Broken);
        local.store(13 * S, Ordering::Relaxed);
        follower.publish(&reading(13 * S, 1_002 * S, 100_000));
        assert!(tt.now().is_ok());
        assert_eq!(follower.steps, 1);
    }
}
