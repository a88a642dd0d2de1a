//! A node's clock.

use crate::{Clock, ClockError, Interval, Reading, Sources, Status, Timestamp};
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// A node's clock. The node uses it for leases, commit wait and timestamps (T6). Clones share their
/// state.
///
/// As long as the provider returns correct intervals (T1), this clock guarantees:
/// 1. A reading contains absolute time at some instant during the call (T1).
/// 2. `latest` never goes backwards, even if the provider does, so the timestamps that this node
///    takes from `latest` never decrease.
/// 3. `earliest` never goes backwards either, so once `after(t)` holds, it stays true.
///
/// The third guarantee only narrows the interval. The interval stays correct, because absolute time
/// never goes backwards. If the provider later reports an interval entirely below `earliest`, one
/// of the two readings was wrong. The clock is then [`Status::Broken`] until the contradiction is
/// resolved.
#[derive(Clone)]
pub struct TrueTime {
    inner: Arc<Inner>,
}

struct Inner {
    clock: Box<dyn Clock>,
    /// The highest `earliest` and `latest` returned so far, in microseconds.
    earliest: AtomicU64,
    latest: AtomicU64,
    /// Whether `doubt` has a value. Readings check this instead of taking the lock.
    is_doubted: AtomicBool,
    doubt: Mutex<Option<(Status, String)>>,
}

impl TrueTime {
    /// Creates a node's clock from a provider.
    pub fn new(clock: impl Clock + 'static) -> TrueTime {
        TrueTime::from_boxed(Box::new(clock))
    }

    /// Like [`new`](Self::new), with a boxed provider.
    pub fn from_boxed(clock: Box<dyn Clock>) -> TrueTime {
        let (earliest, latest, is_doubted, doubt) = Default::default();
        TrueTime { inner: Arc::new(Inner { clock, earliest, latest, is_doubted, doubt }) }
    }

    /// Returns the current interval.
    ///
    /// # Errors
    /// [`ClockError`] if the clock has no bound (T5).
    pub fn now(&self) -> Result<Interval, ClockError> {
        self.read().map(|reading| reading.interval)
    }

    /// Returns the current interval with its status and provider.
    ///
    /// # Errors
    /// [`ClockError`] if the clock has no bound (T5).
    pub fn read(&self) -> Result<Reading, ClockError> {
        let reading = self.read_own()?;
        if self.inner.is_doubted.load(Ordering::Acquire)
            && let Some((status, reason)) =
                self.inner.doubt.lock().unwrap_or_else(PoisonError::into_inner).clone()
        {
            return Err(ClockError { status, reason, provider: reading.provider });
        }
        Ok(reading)
    }

    /// Withdraws the bound for a reason that the provider cannot know (Y13). `None` restores it.
    pub fn set_doubt(&self, doubt: Option<(Status, String)>) {
        let mut known = self.inner.doubt.lock().unwrap_or_else(PoisonError::into_inner);
        self.inner.is_doubted.store(doubt.is_some(), Ordering::Release);
        *known = doubt;
    }

    /// Like [`read`](Self::read), in spite of a [doubt](Self::set_doubt). Use it only to compare
    /// clocks.
    ///
    /// # Errors
    /// [`ClockError`] if the provider has no bound (T5).
    pub fn read_own(&self) -> Result<Reading, ClockError> {
        let Inner { clock, earliest, latest, .. } = self.inner.as_ref();
        // Load both values before reading the clock. Otherwise a concurrent call could raise them
        // after this reading, and the reading would appear to go back in time.
        let floor = earliest.load(Ordering::Relaxed);
        let highest = latest.load(Ordering::Relaxed);
        let reading = clock.read()?;
        let from = reading.interval.earliest().micros();
        let to = reading.interval.latest().micros();
        if to < floor {
            return Err(self.contradiction(reading, floor));
        }
        let from = from.max(floor);
        let to = to.max(highest);
        earliest.fetch_max(from, Ordering::Relaxed);
        latest.fetch_max(to, Ordering::Relaxed);
        let interval = Interval::new(Timestamp::from_micros(from), Timestamp::from_micros(to));
        Ok(Reading { interval, ..reading })
    }

    fn contradiction(&self, reading: Reading, floor: u64) -> ClockError {
        let floor = Timestamp::from_micros(floor);
        let back = floor.since(reading.interval.latest());
        let reason = format!(
            "an earlier reading excluded all times before {floor}, but this one is at least \
             {back:?} earlier"
        );
        ClockError { status: Status::Broken, reason, provider: reading.provider }
    }

    /// Returns whether `t` has definitely passed.
    ///
    /// # Errors
    /// [`ClockError`] if the clock has no bound (T5).
    pub fn after(&self, t: Timestamp) -> Result<bool, ClockError> {
        Ok(self.now()?.after(t))
    }

    /// Returns whether `t` has definitely not arrived.
    ///
    /// # Errors
    /// [`ClockError`] if the clock has no bound (T5).
    pub fn before(&self, t: Timestamp) -> Result<bool, ClockError> {
        Ok(self.now()?.before(t))
    }

    /// Blocks until `t` has definitely passed (*commit wait*), and returns the last reading. If `t`
    /// was just taken from `latest`, the wait takes about 2ε.
    ///
    /// # Errors
    /// [`ClockError`] if the clock loses its bound during the wait (T5).
    pub fn wait_until_after(&self, t: Timestamp) -> Result<Interval, ClockError> {
        loop {
            let now = self.now()?;
            if now.after(t) {
                return Ok(now);
            }
            self.inner.clock.rest(left(now, t));
        }
    }

    /// Returns the minimum wait until `t` has definitely passed, or zero if it already has. Use
    /// this method to wait without blocking a thread.
    ///
    /// # Errors
    /// [`ClockError`] if the clock has no bound (T5).
    pub fn until_after(&self, t: Timestamp) -> Result<Duration, ClockError> {
        let now = self.now()?;
        Ok(if now.after(t) { Duration::ZERO } else { left(now, t) })
    }

    /// Describes the time sources, for status output.
    pub fn sources(&self) -> Sources {
        self.inner.clock.sources()
    }

    /// See [`Clock::spans_masters`].
    pub fn spans_masters(&self) -> bool {
        self.inner.clock.spans_masters()
    }

    /// See [`Clock::expiry_limit`].
    pub fn expiry_limit(&self) -> Option<Timestamp> {
        self.inner.clock.expiry_limit()
    }
}

/// Returns the time from `now` until `t` has passed, for a clock without drift.
fn left(now: Interval, t: Timestamp) -> Duration {
    t.next().since(now.earliest())
}

impl fmt::Debug for TrueTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TrueTime").field("now", &self.read()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::providers::{Drift, Simulated};

    const S: u64 = 1_000_000_000;

    fn t(us: u64) -> Timestamp {
        Timestamp::from_micros(us)
    }

    /// Returns a shared absolute time, set to one second, and a clock that follows this time. The
    /// clock has an ε of 1 ms and is off by `offset_ns`.
    fn clock(offset_ns: i64) -> (Arc<AtomicU64>, Simulated) {
        let absolute = Arc::new(AtomicU64::new(S));
        let drift = Drift::Constant { offset_ns };
        (absolute.clone(), Simulated::new(absolute, drift, 1_000_000))
    }

    #[test]
    fn after_and_before_leave_a_time_between_them() {
        let tt = TrueTime::new(clock(0).1);
        assert!(tt.after(t(998_999)).unwrap() && !tt.after(t(999_000)).unwrap());
        assert!(tt.before(t(1_001_001)).unwrap() && !tt.before(t(1_001_000)).unwrap());
    }

    #[test]
    fn commit_wait_takes_twice_epsilon() {
        let (absolute, simulated) = clock(0);
        let tt = TrueTime::new(simulated);
        let s = tt.now().unwrap().latest();
        assert_eq!(tt.until_after(s).unwrap(), Duration::from_micros(2_001));
        assert!(tt.wait_until_after(s).unwrap().after(s));
        assert_eq!(absolute.load(Ordering::Relaxed), S + 2_001_000);
        assert_eq!(tt.until_after(s).unwrap(), Duration::ZERO);
    }

    #[test]
    fn neither_end_goes_back_when_the_clock_is_set_back_within_its_bound() {
        let (absolute, simulated) = clock(900_000);
        let tt = TrueTime::new(simulated.clone());
        let before = tt.now().unwrap();
        simulated.set(|skew| skew.drift = Drift::Constant { offset_ns: -900_000 });
        let now = tt.now().unwrap();
        assert_eq!(now, before);
        absolute.fetch_add(10_000_000, Ordering::Relaxed);
        assert_eq!(tt.now().unwrap(), Interval::new(t(1_008_100), t(1_010_100)));
    }

    #[test]
    fn a_doubted_clock_has_no_bound_but_can_be_compared() {
        let tt = TrueTime::new(clock(0).1);
        let now = tt.now().unwrap();
        tt.clone().set_doubt(Some((Status::Broken, "it contradicts n2".into())));
        assert_eq!(tt.now().unwrap_err().reason, "it contradicts n2");
        assert_eq!(tt.read_own().unwrap().interval, now);
        tt.set_doubt(None);
        assert_eq!(tt.now().unwrap(), now);
    }

    #[test]
    fn a_clock_is_broken_while_it_contradicts_itself() {
        let (absolute, simulated) = clock(0);
        let tt = TrueTime::new(simulated.clone());
        tt.now().unwrap();
        simulated.set(|skew| skew.drift = Drift::Constant { offset_ns: -5_000_000 });
        assert_eq!(tt.now().unwrap_err().status, Status::Broken);
        absolute.fetch_add(4_000_000, Ordering::Relaxed);
        assert!(tt.now().is_ok());
    }
}
