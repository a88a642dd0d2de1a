//! A clock that follows the kernel's clock.

use super::follower::{FollowerConfig, FollowingClock, Window};
use super::host::Bracket;
use super::kernel_error::{KernelError, KernelReading, Reliability};
use super::steered::{Oscillator, Steered};
use crate::bound::Synchronization;
use crate::{Clock, ClockError, Reading, Sources};
use std::io;
use std::time::Duration;

const NAME: &str = "system";

/// The rate at which the kernel's error grows, in microseconds per second (`MAXFREQ`). If the
/// kernel corrects its clock faster than this, there is no bound.
const KERNEL_DRIFT_PPM: u32 = 500;

/// The number of seconds before and after a leap second during which the clock has no bound. This
/// is longer than the interval between readings, so that a reading notices the leap second before
/// it happens.
const LEAP_GUARD_S: u64 = 3;

const DAY_S: u64 = 86_400;

/// The error at which the kernel itself marks its clock as not synchronized, in microseconds.
const UNSYNCHRONIZED_US: i64 = 16_000_000;

/// The configuration of [`System::start`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SystemConfig {
    /// The interval between readings of the kernel's state, in milliseconds. It is kept below three
    /// seconds.
    pub every_ms: u64,
    /// The maximum valid ε, in milliseconds.
    pub epsilon_max_ms: u64,
}

impl Default for SystemConfig {
    fn default() -> SystemConfig {
        SystemConfig { every_ms: 1_000, epsilon_max_ms: 500 }
    }
}

/// A clock that uses the kernel's clock and the error that the kernel reports for it.
///
/// A time daemon on the host (`chronyd` with `rtcsync`, or `ntpd`) sets the kernel's clock and its
/// error. The kernel adds 500 µs to the error each second, and eventually declares the clock
/// unsynchronized. `adjtimex` returns the time and the error. The bound is correct only if the
/// daemon reports a correct error. Daemons that synchronize the clock without reporting an error
/// (`phc2sys`, `ptp4l`, `systemd-timesyncd`) give no bound (T5).
///
/// *Leap seconds.* If the host inserts or removes a leap second in one step, a second of wall-clock
/// time is repeated or skipped, so the clock has no bound around that moment. If the host smears
/// the leap second, the clock is not affected.
#[derive(Debug)]
pub struct System(FollowingClock);

impl System {
    /// Reads the kernel's state immediately, and then periodically until the clock is dropped.
    ///
    /// # Errors
    /// Fails if the thread cannot be started. A kernel without a bound is not an error, because it
    /// may get one later.
    pub fn start(config: SystemConfig) -> io::Result<System> {
        let every_ms = config.every_ms.clamp(1, LEAP_GUARD_S * 1_000 - 1);
        let epsilon_max_ns = config.epsilon_max_ms.saturating_mul(1_000_000);
        let follower = FollowerConfig {
            source: "kernel",
            kind: "adjtimex",
            drift_ppm: KERNEL_DRIFT_PPM,
            holdover_after_ns: 3 * every_ms * 1_000_000,
            epsilon_max_ns,
        };
        let mut kernel = KernelState { epsilon_max_ns, ..KernelState::default() };
        let read = move |interrupted| kernel.reading(interrupted, Bracket::around(adjtimex));
        let every = Duration::from_millis(every_ms);
        let steered = Steered::new(NAME, Oscillator::Boot);
        Ok(System(FollowingClock::start("system-clock", steered, follower, every, read)?))
    }
}

impl Clock for System {
    fn read(&self) -> Result<Reading, ClockError> {
        self.0.read()
    }

    fn sources(&self) -> Sources {
        self.0.sources()
    }
}

/// The state of the kernel's clock, based on the readings so far.
#[derive(Debug, Default)]
struct KernelState {
    kernel_error: KernelError,
    /// The last measured bound, if there is one.
    measured: Option<Synchronization>,
    /// The maximum valid ε, in nanoseconds.
    epsilon_max_ns: u64,
}

impl KernelState {
    /// Evaluates a reading. `interrupted` says whether the machine was interrupted since the
    /// previous reading.
    fn reading(
        &mut self,
        interrupted: bool,
        reading: Bracket<io::Result<KernelClock>>,
    ) -> Bracket<Result<Window, String>> {
        if interrupted {
            self.kernel_error.interrupted();
        }
        let Bracket { before_ns, value: clock, after_ns } = reading;
        let clock = clock.map_err(|error| format!("cannot read the kernel's clock: {error}"));
        let value =
            clock.and_then(|clock| self.bound(&Bracket { before_ns, value: clock, after_ns }));
        if value.is_err() {
            self.measured = None;
        }
        Bracket { before_ns, value, after_ns }
    }

    fn bound(&mut self, reading: &Bracket<KernelClock>) -> Result<Window, String> {
        let clock = &reading.value;
        // `kernel_error` must see every reading, so call it before `window`, which may fail.
        let reliability = self.kernel_error.judge(clock.numbers, reading.before_ns);
        let window = clock.window(self.epsilon_max_ns)?;
        match reliability? {
            Reliability::Measured => {
                let Window { earliest_ns, latest_ns, .. } = window;
                let measured = reading.synchronization(earliest_ns, latest_ns, KERNEL_DRIFT_PPM);
                self.measured = Some(measured);
                Ok(window)
            }
            Reliability::Doubtful => {
                let measured = self.measured.ok_or_else(|| clock.numbers.reason())?;
                let now = measured.at(reading.before_ns, KERNEL_DRIFT_PPM);
                let earliest_ns = now.earliest_ns;
                let latest_ns = now.latest_ns;
                Ok(Window { earliest_ns, latest_ns, holdover: true })
            }
        }
    }
}

/// The values that `adjtimex` returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct KernelClock {
    /// The return value: `TIME_OK` … `TIME_ERROR`.
    state: i32,
    /// `STA_…` bits.
    status: i32,
    /// The clock's error and its current correction.
    numbers: KernelReading,
    /// The time since the epoch and its maximum rounding error, both in nanoseconds.
    time_ns: u64,
    coarse_ns: u64,
}

impl KernelClock {
    fn new(state: i32, timex: &libc::timex) -> KernelClock {
        let fine = timex.status & libc::STA_NANO != 0;
        let unit_ns = if fine { 1 } else { 1_000 };
        let seconds = u64::try_from(timex.time.tv_sec).unwrap_or(0);
        let fraction = u64::try_from(timex.time.tv_usec).unwrap_or(0);
        KernelClock {
            state,
            status: timex.status,
            numbers: KernelReading {
                error_max_us: timex.maxerror,
                frequency: timex.freq,
                tick_us: timex.tick,
            },
            time_ns: seconds * 1_000_000_000 + fraction * unit_ns,
            coarse_ns: unit_ns - 1,
        }
    }

    /// Returns the interval that the kernel reports, or why it is not reliable (T5).
    fn window(&self, epsilon_max_ns: u64) -> Result<Window, String> {
        if self.status & libc::STA_CLOCKERR != 0 {
            return Err("the kernel reports a fault of its clock (STA_CLOCKERR)".to_owned());
        }
        let error_us = self.numbers.error_max_us;
        if self.state == libc::TIME_ERROR || self.status & libc::STA_UNSYNC != 0 {
            return Err(match error_us {
                0..UNSYNCHRONIZED_US => format!(
                    "the kernel's clock is marked unsynchronized (STA_UNSYNC), although a daemon \
                     reports an error of at most {error_us} µs; chronyd needs the line `rtcsync` \
                     in chrony.conf"
                ),
                _ => "the kernel's clock is not synchronized (STA_UNSYNC): start chronyd (with \
                      `rtcsync` in chrony.conf) or ntpd, and wait until it has found its servers"
                    .to_owned(),
            });
        }
        // If the correction is faster than `KERNEL_DRIFT_PPM`, `CLOCK_BOOTTIME` may drift by more
        // than the bound allows for (T3). In addition, the error that chronyd reports excludes the
        // outstanding correction, so the clock is off by more than the reported error.
        let steered_ppm = self.numbers.steered_ppm();
        if steered_ppm.unsigned_abs() > KERNEL_DRIFT_PPM.into() {
            return Err(format!(
                "the clock is being corrected by {steered_ppm} µs each second, more than \
                 {KERNEL_DRIFT_PPM}; wait, or add `makestep 0.001 -1` to chrony.conf"
            ));
        }
        if self.is_leaping() {
            return Err("a leap second is being inserted or deleted".to_owned());
        }
        let epsilon_ns = u64::try_from(error_us).ok().map(|us| us.saturating_mul(1_000));
        let Some(epsilon_ns) = epsilon_ns else {
            return Err(format!(
                "the kernel's maximum error (maxerror) is negative: {error_us} µs"
            ));
        };
        if epsilon_ns > epsilon_max_ns {
            let ms = epsilon_ns / 1_000_000;
            let max = epsilon_max_ns / 1_000_000;
            return Err(format!(
                "the kernel reports an error of up to {ms} ms; the limit is {max} ms"
            ));
        }
        Ok(Window {
            earliest_ns: self.time_ns.saturating_sub(epsilon_ns),
            latest_ns: self.time_ns + self.coarse_ns + epsilon_ns,
            holdover: false,
        })
    }

    fn is_leaping(&self) -> bool {
        let of_day_s = self.time_ns / 1_000_000_000 % DAY_S;
        match self.state {
            libc::TIME_OOP => true,
            libc::TIME_INS | libc::TIME_DEL => of_day_s >= DAY_S - LEAP_GUARD_S,
            libc::TIME_WAIT => !(LEAP_GUARD_S..DAY_S - LEAP_GUARD_S).contains(&of_day_s),
            _ => false,
        }
    }
}

/// Reads the kernel's clock without changing it.
#[allow(unsafe_code)]
fn adjtimex() -> io::Result<KernelClock> {
    // SAFETY: all fields of `timex` are integers, for which zero is a valid value. With `modes`
    // zero, the call only writes to this structure, which outlives the call.
    let (state, timex) = unsafe {
        let mut timex: libc::timex = std::mem::zeroed();
        (libc::adjtimex(&mut timex), timex)
    };
    if state < 0 { Err(io::Error::last_os_error()) } else { Ok(KernelClock::new(state, &timex)) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Status;
    use crate::providers::kernel_error::TICK_US;

    const MS: u64 = 1_000_000;
    /// Noon of an arbitrary day.
    const NOON_S: u64 = 20_000 * DAY_S + DAY_S / 2;

    fn clock(state: i32, status: i32, error_max_us: i64) -> KernelClock {
        let time_ns = NOON_S * 1_000_000_000;
        let numbers = KernelReading { error_max_us, frequency: 0, tick_us: TICK_US };
        KernelClock { state, status, numbers, time_ns, coarse_ns: 0 }
    }

    fn window(clock: KernelClock) -> Result<Window, String> {
        clock.window(500 * MS)
    }

    #[test]
    fn the_bound_is_the_maximum_error_of_the_kernel() {
        let now_ns = NOON_S * 1_000_000_000;
        let earliest_ns = now_ns - 1_500_000;
        let latest_ns = now_ns + 1_500_000;
        let clock = clock(libc::TIME_OK, libc::STA_PLL | libc::STA_NANO, 1_500);
        assert_eq!(window(clock), Ok(Window { earliest_ns, latest_ns, holdover: false }));
    }

    /// T5: even a small reported error gives no bound while the clock is unsynchronized.
    #[test]
    fn an_unsynchronized_kernel_has_no_bound_even_with_a_small_error() {
        for (state, status) in [
            (libc::TIME_ERROR, 0),
            (libc::TIME_OK, libc::STA_UNSYNC),
            (libc::TIME_ERROR, libc::STA_UNSYNC | libc::STA_NANO),
            (libc::TIME_OK, libc::STA_CLOCKERR),
        ] {
            assert!(window(clock(state, status, 1)).is_err(), "{state} {status:#x}");
        }
        assert!(window(clock(libc::TIME_OK, 0, 1)).is_ok());
        assert!(window(clock(libc::TIME_OK, 0, -1)).is_err());
        assert!(window(clock(libc::TIME_OK, 0, 500_000)).is_ok());
        assert!(window(clock(libc::TIME_OK, 0, 500_001)).is_err());
        assert!(window(clock(libc::TIME_OK, 0, i64::MAX)).is_err());
    }

    /// Reads a simulated kernel clock once per second. Each time, the kernel reports the next value
    /// in `errors_us` as its error. `interrupted` says whether the machine was interrupted before
    /// the first reading.
    fn looks(
        kernel: &mut KernelState,
        interrupted: bool,
        errors_us: &[i64],
    ) -> Vec<Result<u64, String>> {
        let looks = errors_us.iter().zip(1..).map(|(error_max_us, second)| {
            let at_ns = second as u64 * 1_000 * MS;
            let mut clock = clock(libc::TIME_OK, 0, *error_max_us);
            clock.time_ns += at_ns;
            clock.numbers.frequency = second;
            let reading = Bracket { before_ns: at_ns, value: Ok(clock), after_ns: at_ns };
            let window = kernel.reading(interrupted && second == 1, reading).value?;
            let inside = (window.earliest_ns..=window.latest_ns).contains(&clock.time_ns);
            assert!(inside, "T1: {window:?}");
            Ok((window.latest_ns - clock.time_ns).div_ceil(1_000))
        });
        looks.collect()
    }

    fn kernel() -> KernelState {
        KernelState { epsilon_max_ns: 500 * MS, ..KernelState::default() }
    }

    /// T5: an error that a daemon resets to 0 gives no bound. `phc2sys` resets the error every
    /// second, and `systemd-timesyncd` resets it on every poll.
    #[test]
    fn a_clock_whose_daemon_reports_no_error_has_no_bound() {
        for errors_us in [&[0, 500, 0, 500, 0][..], &[500, 500, 500], &[17_000, 17_500, 0, 500]] {
            for seen in looks(&mut kernel(), false, errors_us) {
                let reason = seen.unwrap_err();
                assert!(reason.contains("phc2sys") && reason.contains("rtcsync"), "{reason}");
            }
        }
    }

    #[test]
    fn an_error_that_may_have_been_set_to_zero_keeps_the_earlier_bound() {
        let seen = looks(&mut kernel(), false, &[1_234, 1_500, 2_000, 901, 0, 500]);
        let bounds: Vec<_> = seen.into_iter().map(Result::ok).collect();
        // The bound starts at the measured error of 1,234 µs and grows by 500.25 µs per second.
        // `looks` rounds the bound up.
        assert_eq!(bounds, [Some(1_234), Some(1_735), Some(2_235), Some(901), None, None]);
    }

    #[test]
    fn an_interrupted_machine_has_no_bound_until_its_daemon_has_set_one() {
        let mut kernel = kernel();
        assert_eq!(looks(&mut kernel, false, &[1_234]), [Ok(1_234)]);
        let seen = looks(&mut kernel, true, &[1_234, 1_734, 611, 1_111]);
        assert!(seen[0].as_ref().unwrap_err().contains("interrupted"));
        let bounds: Vec<_> = seen.into_iter().map(Result::ok).collect();
        assert_eq!(bounds, [None, None, Some(611), Some(1_111)]);
    }

    /// A clock has no bound during a fast correction. For example, after a one-minute pause,
    /// chronyd corrects the clock by 80 ms each second, but reports an error of at most 1 ms.
    #[test]
    fn a_clock_that_is_being_corrected_fast_has_no_bound() {
        let steered = |tick_us: i64, ppm: i64| {
            let numbers = KernelReading { error_max_us: 1_001, frequency: ppm * 65_536, tick_us };
            window(KernelClock { numbers, ..clock(libc::TIME_OK, 0, 1) })
        };
        assert!(steered(10_800, 33).unwrap_err().contains("80033 µs"));
        assert!(steered(9_200, 0).is_err() && steered(TICK_US, 501).is_err());
        assert!(steered(TICK_US, -500).is_ok());
        assert!(steered(10_001, -60).is_ok(), "an oscillator that is 40 µs/s off");
    }

    #[test]
    fn an_unsynchronized_kernel_has_an_explanation() {
        let without_rtcsync = window(clock(libc::TIME_ERROR, libc::STA_UNSYNC, 871)).unwrap_err();
        assert!(without_rtcsync.contains("871 µs"), "{without_rtcsync}");
        let alone = window(clock(libc::TIME_ERROR, libc::STA_UNSYNC, 16_000_000)).unwrap_err();
        assert!(alone.contains("start chronyd"), "{alone}");
    }

    #[test]
    fn there_is_no_bound_around_a_leap_second() {
        let at = |state: i32, of_day_s: u64| {
            let time_ns = (20_000 * DAY_S + of_day_s) * 1_000_000_000;
            window(KernelClock { time_ns, ..clock(state, 0, 1) }).is_ok()
        };
        for state in [libc::TIME_INS, libc::TIME_DEL] {
            assert!(at(state, 0) && at(state, DAY_S / 2) && at(state, DAY_S - 4));
            assert!(!at(state, DAY_S - 3) && !at(state, DAY_S - 1));
        }
        assert!(!at(libc::TIME_OOP, DAY_S - 1));
        assert!(!at(libc::TIME_WAIT, DAY_S - 1) && !at(libc::TIME_WAIT, 2));
        assert!(at(libc::TIME_WAIT, 3) && at(libc::TIME_OK, DAY_S - 1));
    }

    #[test]
    #[allow(unsafe_code)]
    fn times_are_read_in_the_unit_they_are_given_in() {
        // SAFETY: all fields are integers, for which zero is a valid value.
        let mut timex: libc::timex = unsafe { std::mem::zeroed() };
        (timex.time.tv_sec, timex.time.tv_usec) = (7, 123_456);
        (timex.maxerror, timex.freq, timex.tick) = (42, 6, 9);
        let coarse = KernelClock::new(libc::TIME_OK, &timex);
        assert_eq!((coarse.time_ns, coarse.coarse_ns), (7_123_456_000, 999));
        timex.status = libc::STA_NANO;
        let fine = KernelClock::new(libc::TIME_OK, &timex);
        assert_eq!((fine.time_ns, fine.coarse_ns), (7_000_123_456, 0));
        assert_eq!(fine.numbers, KernelReading { error_max_us: 42, frequency: 6, tick_us: 9 });
    }

    /// Checks this machine's clock, whether or not its kernel is synchronized.
    #[test]
    fn this_machine_has_a_bound_if_its_kernel_is_synchronized() {
        let before = adjtimex().unwrap();
        let system = System::start(SystemConfig::default()).unwrap();
        let read = system.read();
        let after = adjtimex().unwrap();
        let had = window(before);
        let has = window(after);
        if had.is_err() && has.is_err() {
            let error = read.unwrap_err();
            assert_eq!((error.status, error.provider), (Status::Unsynchronized, NAME));
            assert_eq!(system.sources().synchronized_ago, None);
        } else if let (Ok(had), Ok(has)) = (had, has) {
            let now = read.unwrap().interval;
            assert!(now.earliest().micros() * 1_000 <= has.latest_ns);
            assert!(now.latest().micros() * 1_000 >= had.earliest_ns);
            assert!(system.sources().synchronized_ago.is_some());
        }
        assert_eq!(system.sources().masters[0].name, "kernel");
    }

    #[test]
    fn the_kernel_is_read_periodically() {
        let config = SystemConfig { every_ms: 1, ..SystemConfig::default() };
        let system = System::start(config).unwrap();
        let looked = || system.0.last_read_ns.load(std::sync::atomic::Ordering::Relaxed);
        let first = looked();
        while looked() == first {
            std::thread::yield_now();
        }
    }
}
