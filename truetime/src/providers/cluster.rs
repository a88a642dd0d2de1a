//! Runs a state machine of [cluster time](crate::cluster) on this machine's oscillator.

use super::host::{boot_ns, monotonic_ns, real_ns};
use super::machine::{Machine, Mark, ThisMachine};
use super::vm_clock::VM_CLOCK_PATH;
use crate::cluster::{Bounds, ClientTime, DRIFT_PPM, PROVIDER, ServerTime};
use crate::{Clock, ClockError, Reading, Sources, Status, Timestamp};
use arc_swap::ArcSwap;
use std::path::Path;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

pub use super::host::raw_ns;

/// A wall clock that gains this much may have been set after a pause (T22).
const GAIN_NS: i64 = 10_000_000;

/// A server's or a client's state machine.
pub trait State: Send {
    /// The bounds from now on.
    fn bounds(&self, local_ns: u64) -> Bounds;
    /// Forgets all that relied on the oscillator.
    fn interrupted(&mut self, local_ns: u64);
    /// Forgets its answers, because the oscillator may have stood still.
    fn paused(&mut self, local_ns: u64);
    /// See [`Clock::expiry_limit`].
    fn expiry_limit(&self, local_ns: u64) -> Timestamp;
}

impl State for ServerTime {
    fn bounds(&self, local_ns: u64) -> Bounds {
        self.bounds(local_ns)
    }

    fn interrupted(&mut self, local_ns: u64) {
        self.interrupted(local_ns);
    }

    fn paused(&mut self, local_ns: u64) {
        self.paused(local_ns);
    }

    fn expiry_limit(&self, local_ns: u64) -> Timestamp {
        self.expiry_limit(local_ns)
    }
}

impl State for ClientTime {
    fn bounds(&self, local_ns: u64) -> Bounds {
        self.bounds(local_ns)
    }

    fn interrupted(&mut self, local_ns: u64) {
        self.interrupted(local_ns);
    }

    fn paused(&mut self, local_ns: u64) {
        self.interrupted(local_ns);
    }

    /// A client knows no wall range, so it heeds its own wall clock.
    fn expiry_limit(&self, _: u64) -> Timestamp {
        Timestamp::from_micros(real_ns() / 1_000)
    }
}

/// The bounds hold while the machine has this mark, and its wall clock has not gained.
struct Published {
    bounds: Bounds,
    mark: Mark,
    /// The wall clock minus `CLOCK_MONOTONIC`. Only a step changes that.
    wall_ns: i64,
    /// The local time of the last gain, unless a bound has followed.
    paused_ns: Option<u64>,
}

/// The provider `cluster`. A reading takes no lock.
pub struct ClusterClock<S> {
    machine: Box<dyn Machine>,
    state: Mutex<S>,
    published: ArcSwap<Published>,
    /// A fault: the error of the wall clock.
    wall_error_ns: AtomicI64,
}

/// A delay between the two readings makes the result lower, never higher.
fn wall_offset_ns() -> i64 {
    real_ns().cast_signed().saturating_sub(monotonic_ns().cast_signed())
}

/// The highest of several offsets, to compare later ones with.
fn sure_wall_offset_ns() -> i64 {
    wall_offset_ns().max(wall_offset_ns()).max(wall_offset_ns())
}

impl<S: State> ClusterClock<S> {
    /// Begins with a state that has no answers.
    pub fn new(state: S) -> Arc<ClusterClock<S>> {
        ClusterClock::on(Box::new(ThisMachine::new(Path::new(VM_CLOCK_PATH))), state)
    }

    fn on(machine: Box<dyn Machine>, state: S) -> Arc<ClusterClock<S>> {
        let (bounds, mark) = (state.bounds(raw_ns()), Mark::new(&*machine));
        let first = Published { bounds, mark, wall_ns: sure_wall_offset_ns(), paused_ns: None };
        let (state, published) = (Mutex::new(state), ArcSwap::from_pointee(first));
        Arc::new(ClusterClock { machine, state, published, wall_error_ns: 0.into() })
    }

    /// Calls the state machine with the present local time, and publishes its bounds.
    pub fn with<T>(&self, call: impl FnOnce(&mut S, u64) -> T) -> T {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let Published { mut mark, wall_ns: before_ns, mut paused_ns, .. } = **self.published.load();
        let mut local_ns = raw_ns();
        let wall_ns = sure_wall_offset_ns().saturating_add(self.wall_error_ns.load(Relaxed));
        if mark.check(&self.machine.mark(boot_ns())).is_err() {
            (mark, local_ns) = (Mark::new(&*self.machine), raw_ns());
            state.interrupted(local_ns);
        } else if wall_ns.saturating_sub(before_ns) >= GAIN_NS {
            local_ns = raw_ns();
            paused_ns =
                self.published.load().bounds.read(local_ns).map_or(paused_ns, |_| Some(local_ns));
            state.paused(local_ns);
        }
        let result = call(&mut state, local_ns);
        let bounds = state.bounds(local_ns);
        let paused_ns = paused_ns.filter(|_| bounds.read(local_ns).is_err());
        self.published.store(Arc::new(Published { bounds, mark, wall_ns, paused_ns }));
        result
    }

    /// How long the clock has waited for new answers, if a gain of the wall clock has cost its bound.
    pub fn since_pause(&self) -> Option<Duration> {
        let paused_ns = self.published.load().paused_ns?;
        Some(Duration::from_nanos(raw_ns().saturating_sub(paused_ns)))
    }

    /// The wall clock, with its injected error.
    pub fn wall_ns(&self) -> u64 {
        real_ns().saturating_add_signed(self.wall_error_ns.load(Relaxed))
    }

    /// Injects an error. A change acts like a step.
    pub fn set_wall_error(&self, error_us: i64) {
        self.wall_error_ns.store(error_us.saturating_mul(1_000), Relaxed);
    }
}

impl<S: State> Clock for Arc<ClusterClock<S>> {
    fn read(&self) -> Result<Reading, ClockError> {
        // In this order, no interruption between the steps is missed.
        let published = self.published.load();
        let reading = published.bounds.read(raw_ns());
        published.mark.check(&self.machine.mark(boot_ns())).map_err(|reason| ClockError {
            status: Status::Unsynchronized,
            reason,
            provider: PROVIDER,
        })?;
        let wall_ns = wall_offset_ns().saturating_add(self.wall_error_ns.load(Relaxed));
        if wall_ns.saturating_sub(published.wall_ns) >= GAIN_NS {
            return self.with(|state, local_ns| state.bounds(local_ns).read(local_ns));
        }
        reading
    }

    fn sources(&self) -> Sources {
        Sources { drift_applied_ppm: Some(DRIFT_PPM as f64), ..Sources::default() }
    }

    fn expiry_limit(&self) -> Option<Timestamp> {
        Some(self.with(|state, local_ns| state.expiry_limit(local_ns)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Interval;

    impl Machine for Arc<Mutex<Mark>> {
        fn mark(&self, _: u64) -> Mark {
            *self.lock().unwrap()
        }
    }

    #[test]
    fn a_suspension_or_a_gain_voids_the_bound_and_the_open_questions() {
        let machine = Arc::new(Mutex::new(Mark::default()));
        let clock = ClusterClock::on(Box::new(machine.clone()), ClientTime::default());
        let gives_bound = |asked_ns: Option<u64>| {
            clock.with(|time, local_ns| {
                time.answered(
                    asked_ns.unwrap_or(local_ns),
                    Interval::around_ns(local_ns, 0),
                    local_ns,
                );
                time.bounds(local_ns).read(local_ns).is_ok()
            })
        };
        let asked_ns = raw_ns();
        assert!(gives_bound(None));
        machine.lock().unwrap().suspended_ns = 1_000_000_000;
        assert!(clock.read().unwrap_err().reason.contains("suspended"));
        assert!(!gives_bound(Some(asked_ns)));
        assert!(gives_bound(None) && clock.since_pause().is_none());
        clock.set_wall_error(-60_000_000);
        assert!(gives_bound(Some(0)), "a step back is no pause");
        let asked_ns = raw_ns();
        clock.set_wall_error(-59_980_000);
        assert!(clock.read().is_err() && clock.since_pause().is_some());
        assert!(!gives_bound(Some(asked_ns)));
        assert!(gives_bound(None) && clock.since_pause().is_none());
    }
}
