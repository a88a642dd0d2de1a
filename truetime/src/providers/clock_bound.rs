//! A clock backed by AWS ClockBound.

use super::follower::{FollowerConfig, FollowingClock, Window};
use super::host::Bracket;
use super::steered::{Oscillator, Steered};
use crate::{Clock, ClockError, Reading, Sources};
use clock_bound::nix::sys::time::TimeSpec;
use clock_bound::{Client, ClockStatus, TimeWindow};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::panic::{self, AssertUnwindSafe};
use std::path::Path;
use std::time::Duration;

const NAME: &str = "clockbound";

/// The configuration of [`ClockBound::start`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClockBoundConfig {
    /// Path of the daemon's shared memory.
    pub path: String,
    /// Path to the VM clock device, which a hypervisor uses to report a pause or migration. The
    /// device is optional unless the daemon reports that it supports disruptions.
    pub vmclock_path: String,
    /// The interval between reads of the shared memory, in milliseconds.
    pub every_ms: u64,
    /// The applied drift rate between two readings, in microseconds per second (T3).
    pub drift_ppm: u32,
    /// The maximum valid ε, in milliseconds.
    pub epsilon_max_ms: u64,
}

impl Default for ClockBoundConfig {
    fn default() -> ClockBoundConfig {
        ClockBoundConfig {
            path: clock_bound::SHM_DEFAULT_PATH.to_owned(),
            vmclock_path: clock_bound::VMCLOCK_DEFAULT_PATH.to_owned(),
            every_ms: 50,
            drift_ppm: 200,
            epsilon_max_ms: 500,
        }
    }
}

/// A clock that follows AWS ClockBound, a host daemon that maintains a bounded clock in shared
/// memory.
///
/// A thread reads that memory with ClockBound's own client and translates its status:
///
/// | ClockBound | this clock |
/// |---|---|
/// | `Synchronized` | [`Status::Synchronized`](crate::Status) |
/// | `FreeRunning` | [`Status::Holdover`](crate::Status): the bound holds and grows |
/// | `Unknown`, `Disrupted` | no bound (T5) |
/// | file absent or invalid | no bound until the file is valid |
///
/// Between reads of the shared memory, elapsed time is measured with `CLOCK_BOOTTIME`, so reading
/// this clock takes no lock. Each reading also checks whether the machine has been paused or
/// migrated since the shared memory was last read.
#[derive(Debug)]
pub struct ClockBound(FollowingClock);

impl ClockBound {
    /// Reads the shared memory immediately, and then periodically until the clock is dropped.
    ///
    /// # Errors
    /// Fails if the thread cannot be started. A missing daemon is not an error, because it may
    /// start later.
    pub fn start(config: ClockBoundConfig) -> io::Result<ClockBound> {
        let every_ms = config.every_ms.max(1);
        let follower = FollowerConfig {
            source: "clockbound",
            kind: "shared memory",
            drift_ppm: config.drift_ppm,
            // Use at least one second, so that a short stall in the reader thread does not put the
            // clock into holdover.
            holdover_after_ns: every_ms.saturating_mul(10).max(1_000).saturating_mul(1_000_000),
            epsilon_max_ns: config.epsilon_max_ms.saturating_mul(1_000_000),
        };
        let vm_clock = Path::new(&config.vmclock_path);
        let steered = Steered::with_vm_clock(NAME, Oscillator::Boot, vm_clock);
        let mut segment = Segment { config, open: None };
        let read = move |_interrupted| Bracket::around(|| segment.window());
        let every = Duration::from_millis(every_ms);
        Ok(ClockBound(FollowingClock::start("clockbound", steered, follower, every, read)?))
    }
}

impl Clock for ClockBound {
    fn read(&self) -> Result<Reading, ClockError> {
        self.0.read()
    }

    fn sources(&self) -> Sources {
        self.0.sources()
    }
}

/// The open shared memory, and the identity of its file.
struct Segment {
    config: ClockBoundConfig,
    open: Option<(Identity, Client)>,
}

/// Identifies a file. If the daemon replaces its file, the old file's mapping stays readable but
/// never changes again.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Identity {
    device: u64,
    inode: u64,
    length: u64,
}

impl Segment {
    fn window(&mut self) -> Result<Window, String> {
        let window = self.read().and_then(|window| judge(&window));
        if window.is_err() {
            // Reopen the file after any error.
            self.open = None;
        }
        window
    }

    fn read(&mut self) -> Result<TimeWindow, String> {
        let path = &self.config.path;
        let told = std::fs::metadata(path);
        let told =
            told.map_err(|error| format!("{path}: {error}; is the clockbound daemon running?"))?;
        let identity = Identity { device: told.dev(), inode: told.ino(), length: told.len() };
        let open = self.open.take().filter(|(before, _)| *before == identity);
        let vmclock_path = &self.config.vmclock_path;
        // ClockBound's client does not check the numbers in the file, and panics if one of them
        // overflows.
        let read = panic::catch_unwind(AssertUnwindSafe(|| {
            let mut client = match open {
                Some((_, client)) => client,
                None => {
                    Client::new_with_paths(path, vmclock_path).map_err(|error| error.to_string())?
                }
            };
            client.now().map(|window| (client, window)).map_err(|error| error.to_string())
        }));
        let read = read.map_err(|_| format!("{path}: contains invalid numbers"))?;
        let (client, window) = read.map_err(|error| {
            format!("{path}: {error}; expected shared memory of clockbound, layout 3")
        })?;
        self.open = Some((identity, client));
        Ok(window)
    }
}

/// Translates the daemon's status (T5).
fn judge(window: &TimeWindow) -> Result<Window, String> {
    let holdover = match window.clock_status() {
        ClockStatus::Synchronized => false,
        ClockStatus::FreeRunning => true,
        ClockStatus::Unknown => {
            return Err("clockbound has no error bound for the clock (status Unknown)".to_owned());
        }
        ClockStatus::Disrupted => {
            return Err("clockbound reports that the clock was disrupted".to_owned());
        }
    };
    let earliest_ns = nanoseconds(&window.earliest());
    let latest_ns = nanoseconds(&window.latest());
    match earliest_ns.zip(latest_ns).filter(|(earliest_ns, latest_ns)| earliest_ns <= latest_ns) {
        Some((earliest_ns, latest_ns)) => Ok(Window { earliest_ns, latest_ns, holdover }),
        None => Err("clockbound reports an invalid time".to_owned()),
    }
}

/// Nanoseconds since the epoch; `None` for a time before the epoch.
fn nanoseconds(time: &TimeSpec) -> Option<u64> {
    let seconds = u64::try_from(time.tv_sec()).ok()?.checked_mul(1_000_000_000)?;
    seconds.checked_add(u64::try_from(time.tv_nsec()).ok()?)
}

#[cfg(test)]
mod tests;
