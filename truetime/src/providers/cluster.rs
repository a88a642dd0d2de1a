//! Runs a state machine of [cluster time](crate::cluster) on this machine's oscillator.

use super::host::{boot_ns, real_ns};
use super::machine::{Machine, Mark, ThisMachine};
use super::vm_clock::VM_CLOCK_PATH;
use crate::cluster::{Bounds, ClientTime, DRIFT_PPM, PROVIDER, ServerTime};
use crate::{Clock, ClockError, Reading, Sources, Status};
use arc_swap::ArcSwap;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

pub use super::host::raw_ns;

/// A server's or a client's state machine.
pub trait State: Send {
    /// The bounds from now on.
    fn bounds(&self, local_ns: u64) -> Bounds;
    /// Forgets all that relied on the oscillator.
    fn interrupted(&mut self, local_ns: u64);
    /// The distance from the wall clocks that it knows, if it has a bound.
    fn ahead_us(&self, local_ns: u64) -> Option<i64>;
}

impl State for ServerTime {
    fn bounds(&self, local_ns: u64) -> Bounds {
        self.bounds(local_ns)
    }

    fn interrupted(&mut self, local_ns: u64) {
        self.interrupted(local_ns);
    }

    fn ahead_us(&self, local_ns: u64) -> Option<i64> {
        self.overview(local_ns).ahead_us
    }
}

impl State for ClientTime {
    fn bounds(&self, local_ns: u64) -> Bounds {
        self.bounds(local_ns)
    }

    fn interrupted(&mut self, local_ns: u64) {
        self.interrupted(local_ns);
    }

    fn ahead_us(&self, local_ns: u64) -> Option<i64> {
        Some(
            self.bounds(local_ns)
                .read(local_ns)
                .ok()?
                .interval
                .latest()
                .micros()
                .wrapping_sub(real_ns() / 1_000)
                .cast_signed(),
        )
    }
}

/// The provider `cluster`. A reading takes no lock.
pub struct ClusterClock<S> {
    machine: Box<dyn Machine>,
    state: Mutex<S>,
    /// The bounds hold while the machine has this mark.
    published: ArcSwap<(Bounds, Mark)>,
}

impl<S: State> ClusterClock<S> {
    /// Begins with a state that has no answers.
    pub fn new(state: S) -> Arc<ClusterClock<S>> {
        ClusterClock::on(Box::new(ThisMachine::new(Path::new(VM_CLOCK_PATH))), state)
    }

    fn on(machine: Box<dyn Machine>, state: S) -> Arc<ClusterClock<S>> {
        let published = ArcSwap::from_pointee((state.bounds(raw_ns()), Mark::new(&*machine)));
        Arc::new(ClusterClock { machine, state: Mutex::new(state), published })
    }

    /// Calls the state machine with the present local time, and publishes its bounds.
    pub fn with<T>(&self, call: impl FnOnce(&mut S, u64) -> T) -> T {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut local_ns, mut mark) = (raw_ns(), self.published.load().1);
        if mark.check(&self.machine.mark(boot_ns())).is_err() {
            (mark, local_ns) = (Mark::new(&*self.machine), raw_ns());
            state.interrupted(local_ns);
        }
        let result = call(&mut state, local_ns);
        self.published.store(Arc::new((state.bounds(local_ns), mark)));
        result
    }
}

impl<S: State> Clock for Arc<ClusterClock<S>> {
    fn read(&self) -> Result<Reading, ClockError> {
        // In this order, no interruption between the steps is missed.
        let (bounds, mark) = &**self.published.load();
        let reading = bounds.read(raw_ns());
        mark.check(&self.machine.mark(boot_ns())).map_err(|reason| ClockError {
            status: Status::Unsynchronized,
            reason,
            provider: PROVIDER,
        })?;
        reading
    }

    fn sources(&self) -> Sources {
        Sources { drift_applied_ppm: Some(DRIFT_PPM as f64), ..Sources::default() }
    }

    /// Without a bound, the distance may be any.
    fn ahead_of_utc_us(&self) -> Option<i64> {
        Some(self.with(|state, local_ns| state.ahead_us(local_ns)).unwrap_or(i64::MAX))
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
    fn a_suspension_voids_the_bound_and_the_open_questions() {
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
        assert!(gives_bound(None));
    }
}
