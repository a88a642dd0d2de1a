//! The clock of the groups and their clients. It is exact, and advances each time it is read.

use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::Error;
use std::collections::BTreeMap;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tokio::sync::watch;
use truetime::{Interval, Timestamp};
use txn::client::ClientClock;

/// A sleep of exactly this duration ends only when the test calls [`Time::fire_alarm`].
pub const ALARM: Duration = Duration::from_secs(7_777);

/// The number of consecutive polls without progress after which all tasks are assumed to be
/// waiting.
const QUIET_TURNS: u32 = 12;

/// Sleeps take real time, unless the clock is simulated. Then [`drive`](Time::drive) ends them.
pub struct Time {
    is_simulated: bool,
    now_us: AtomicU64,
    next: AtomicU64,
    /// A counter that is incremented whenever a task makes progress.
    progress: AtomicU64,
    sleepers: Mutex<BTreeMap<(u64, u64), Waker>>,
    /// Sleeps of this length advance the clock and take no real time.
    skipped: Mutex<Option<Duration>>,
    /// Wakes the tasks that are sleeping for [`ALARM`].
    alarm: watch::Sender<()>,
}

impl Time {
    pub(super) fn new(is_simulated: bool) -> Arc<Time> {
        Arc::new(Time {
            is_simulated,
            now_us: AtomicU64::new(1_700_000_000_000_000),
            next: AtomicU64::new(0),
            progress: AtomicU64::new(0),
            sleepers: Mutex::default(),
            skipped: Mutex::default(),
            alarm: watch::Sender::new(()),
        })
    }

    /// Returns a unique timestamp.
    pub fn tick(&self) -> Timestamp {
        self.progress.fetch_add(1, Ordering::SeqCst);
        let step_us = if self.is_simulated { 1 } else { 10 };
        Timestamp::from_micros(self.now_us.fetch_add(step_us, Ordering::SeqCst))
    }

    /// Advances the clock.
    pub fn advance(&self, duration: Duration) {
        self.now_us.fetch_add(duration.as_micros() as u64, Ordering::SeqCst);
    }

    /// Makes sleeps of exactly `duration` advance the clock instead of taking real time.
    pub fn skip_pauses_of(&self, duration: Duration) {
        *self.skipped.lock() = Some(duration);
    }

    /// Wakes the tasks that are currently sleeping for [`ALARM`].
    pub fn fire_alarm(&self) {
        self.alarm.send_replace(());
    }

    /// Sleeps for `us` simulated microseconds.
    pub fn sleep(self: &Arc<Self>, us: u64) -> Sleep {
        let until = self.now_us.load(Ordering::SeqCst) + us;
        Sleep { time: self.clone(), key: (until, self.next.fetch_add(1, Ordering::SeqCst)) }
    }

    /// Runs a future to completion. Whenever all tasks are waiting, advances the clock to the next
    /// wake-up time.
    pub async fn drive<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            let (mut seen, mut quiet) = (self.progress.load(Ordering::SeqCst), 0);
            while quiet < QUIET_TURNS {
                if let Poll::Ready(done) = futures::poll!(work.as_mut()) {
                    return done;
                }
                tokio::task::yield_now().await;
                let progress = self.progress.load(Ordering::SeqCst);
                quiet = if progress == seen { quiet + 1 } else { 0 };
                seen = progress;
            }
            let first = self.sleepers.lock().pop_first();
            let ((until, _), waker) = first.expect("a task waits for the clock");
            self.now_us.fetch_max(until, Ordering::SeqCst);
            self.progress.fetch_add(1, Ordering::SeqCst);
            waker.wake();
        }
    }
}

/// The future that [`Time::sleep`] returns.
pub struct Sleep {
    time: Arc<Time>,
    key: (u64, u64),
}

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        if self.time.now_us.load(Ordering::SeqCst) >= self.key.0 {
            self.time.progress.fetch_add(1, Ordering::SeqCst);
            return Poll::Ready(());
        }
        self.time.sleepers.lock().insert(self.key, context.waker().clone());
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        self.time.sleepers.lock().remove(&self.key);
    }
}

/// The time, as a client takes it.
pub struct Clock(pub(super) Arc<Time>);

impl ClientClock for Clock {
    fn now(&self) -> Result<Interval, Error> {
        let now = self.0.tick();
        Ok(Interval::new(now, now))
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        let time = &self.0;
        if time.is_simulated {
            return Box::pin(
                time.sleep(u64::try_from(duration.as_micros()).expect("not for ever")),
            );
        }
        if *time.skipped.lock() == Some(duration) {
            time.advance(duration);
            return Box::pin(tokio::task::yield_now());
        }
        if duration != ALARM {
            return Box::pin(tokio::time::sleep(duration));
        }
        let mut alarm = time.alarm.subscribe();
        Box::pin(async move { alarm.changed().await.expect("the client keeps its clock") })
    }
}
