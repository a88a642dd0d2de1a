//! Access to the operating system's clocks, and the time shared by all processes on a host.

use crate::bound::{Synchronization, drift_ns};
use rustix::fs::{FlockOperation, flock};
use rustix::time::{ClockId, clock_gettime};
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// Returns `CLOCK_BOOTTIME` in nanoseconds. This clock is never set, and it includes time spent
/// suspended (T3). An NTP daemon can change its rate by up to 500 µs/s, which the time daemon
/// measures as drift.
pub fn boot_ns() -> u64 {
    read_ns(ClockId::Boottime)
}

/// Returns `CLOCK_MONOTONIC` in nanoseconds. Unlike [`boot_ns`], it excludes time spent suspended.
pub(super) fn monotonic_ns() -> u64 {
    read_ns(ClockId::Monotonic)
}

/// Returns `CLOCK_MONOTONIC_RAW` in nanoseconds. No time service changes its rate (T8).
pub fn raw_ns() -> u64 {
    read_ns(ClockId::MonotonicRaw)
}

/// Returns `CLOCK_REALTIME`, the wall clock, in nanoseconds since the epoch. It may be set at any
/// time.
pub fn real_ns() -> u64 {
    read_ns(ClockId::Realtime)
}

fn read_ns(id: ClockId) -> u64 {
    let t = clock_gettime(id);
    let seconds = u64::try_from(t.tv_sec).unwrap_or(0);
    seconds * 1_000_000_000 + u64::try_from(t.tv_nsec).unwrap_or(0)
}

/// A value read between two readings of `CLOCK_BOOTTIME`. The gap between those readings shows how
/// long the thread was delayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Bracket<T> {
    /// `CLOCK_BOOTTIME` before the value was read, in nanoseconds.
    pub before_ns: u64,
    /// The value.
    pub value: T,
    /// `CLOCK_BOOTTIME` after the value was read, in nanoseconds.
    pub after_ns: u64,
}

impl<T> Bracket<T> {
    /// Reads the value several times and keeps the reading that took the least time.
    pub fn around(mut read: impl FnMut() -> T) -> Bracket<T> {
        const READINGS: usize = 5;
        let mut once = || Bracket { before_ns: boot_ns(), value: read(), after_ns: boot_ns() };
        let mut best = once();
        for _ in 1..READINGS {
            let next = once();
            if next.width_ns() < best.width_ns() {
                best = next;
            }
        }
        best
    }

    /// Returns how long the reading took.
    pub fn width_ns(&self) -> u64 {
        self.after_ns.saturating_sub(self.before_ns)
    }

    /// Returns the bounds on absolute time at `before_ns`. Assumes that absolute time was between
    /// `earliest_ns` and `latest_ns` at some instant during the reading, and that `CLOCK_BOOTTIME`
    /// drifts by at most `drift_ppm`.
    pub fn synchronization(
        &self,
        earliest_ns: u64,
        latest_ns: u64,
        drift_ppm: u32,
    ) -> Synchronization {
        let width_ns = self.width_ns();
        let back_ns = width_ns + drift_ns(width_ns, drift_ppm);
        Synchronization::new(self.before_ns, earliest_ns.saturating_sub(back_ns), latest_ns)
    }
}

/// A clock that reads the wall clock once, and then adds the time elapsed on `CLOCK_BOOTTIME`.
/// Stepping the wall clock later has no effect.
#[derive(Clone, Copy, Debug)]
pub struct HostTime {
    /// `CLOCK_REALTIME` minus `CLOCK_BOOTTIME`, in nanoseconds.
    offset_ns: u64,
    error_ns: u64,
}

impl HostTime {
    /// Reads the wall clock now.
    pub fn new() -> HostTime {
        let real = Bracket::around(real_ns);
        let middle_ns = real.before_ns + real.width_ns() / 2;
        HostTime {
            offset_ns: real.value.saturating_sub(middle_ns),
            error_ns: real.width_ns().div_ceil(2),
        }
    }

    /// Returns the time in nanoseconds since the epoch.
    pub fn now_ns(&self) -> u64 {
        boot_ns() + self.offset_ns
    }

    /// Returns the difference between the wall clock and `CLOCK_BOOTTIME` when this value was
    /// created, in nanoseconds. It is the same for all processes that share a host time.
    pub fn offset_ns(&self) -> u64 {
        self.offset_ns
    }

    /// Returns how far this clock may have differed from the wall clock when it was created, in
    /// nanoseconds. The error arises because the wall clock and `CLOCK_BOOTTIME` cannot be read at
    /// the same instant.
    pub fn error_ns(&self) -> u64 {
        self.error_ns
    }
}

/// A host time shared by all of a user's processes on this host. The first process reads the clocks
/// and stores their difference in a memory-backed file. The file stays valid as long as any of the
/// processes is running, so they all agree even if the wall clock was set between their start
/// times.
///
/// Every process holds a *shared* lock on the file. Writing needs an *exclusive* lock, so the file
/// never changes while it is in use.
#[derive(Debug)]
pub struct SharedHostTime {
    host: HostTime,
    _shared: File,
}

impl SharedHostTime {
    /// Adopts the host time that running processes already share, or creates it if there are none.
    ///
    /// # Errors
    /// Fails if the file cannot be opened or belongs to another user.
    pub fn join() -> io::Result<SharedHostTime> {
        let user = rustix::process::getuid().as_raw();
        let memory = Path::new("/dev/shm");
        let folder = if memory.is_dir() { memory.to_owned() } else { std::env::temp_dir() };
        SharedHostTime::join_at(folder.join(format!("meridian-host-time-{user}")))
    }

    /// Like [`join`](Self::join), but uses the file at `path`.
    ///
    /// # Errors
    /// Same as [`join`](Self::join).
    pub fn join_at(path: PathBuf) -> io::Result<SharedHostTime> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false).mode(0o600);
        let mut file = options.open(&path)?;
        if file.metadata()?.uid() != rustix::process::getuid().as_raw() {
            let message = format!("{} belongs to another user", path.display());
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, message));
        }
        loop {
            if flock(&file, FlockOperation::NonBlockingLockExclusive).is_ok() {
                // No other process is using the file.
                let host = HostTime::new();
                file.set_len(0)?;
                file.rewind()?;
                write!(file, "{} {} {}", boot_id()?, host.offset_ns, host.error_ns)?;
                flock(&file, FlockOperation::Unlock)?;
            }
            flock(&file, FlockOperation::LockShared)?;
            // The content cannot change while this lock is held.
            let mut text = String::new();
            file.rewind()?;
            file.read_to_string(&mut text)?;
            let boot = boot_id()?;
            let mut words = text.split(' ');
            let same_boot = words.next() == Some(boot.as_str());
            let mut number = || words.next().and_then(|word| word.parse().ok());
            if let (true, Some(offset_ns), Some(error_ns)) = (same_boot, number(), number()) {
                let host = HostTime { offset_ns, error_ns };
                return Ok(SharedHostTime { host, _shared: file });
            }
            // The file is incomplete or from an earlier boot. Try again to get the exclusive lock
            // and write the file.
            flock(&file, FlockOperation::Unlock)?;
        }
    }

    /// Returns the shared host time.
    pub fn host(&self) -> HostTime {
        self.host
    }
}

/// Returns an id that changes every time the host boots.
///
/// # Errors
/// Fails if `/proc` cannot be read.
pub fn boot_id() -> io::Result<String> {
    Ok(std::fs::read_to_string("/proc/sys/kernel/random/boot_id")?.trim().to_owned())
}

impl Default for HostTime {
    fn default() -> Self {
        HostTime::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reading_with_the_shortest_delay_is_used() {
        let mut readings = [50, 0, 50, 50, 50].into_iter();
        let best = Bracket::around(|| {
            let ms = readings.next().unwrap();
            crate::providers::rest(std::time::Duration::from_millis(ms));
            ms
        });
        assert_eq!(best.value, 0);
        assert!(best.width_ns() < 50_000_000);
    }

    #[test]
    fn a_delayed_reading_may_be_from_any_time_of_the_delay() {
        let read = Bracket { before_ns: 1_000, value: (), after_ns: 1_100 };
        let then = read.synchronization(50_000, 50_010, 1_000);
        assert_eq!(then, Synchronization::new(1_000, 50_000 - 101, 50_010));
    }

    #[test]
    fn processes_of_one_host_share_the_first_reading() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("shared");
        let of = |shared: &SharedHostTime| (shared.host().offset_ns, shared.host().error_ns);
        std::fs::write(&path, "an-earlier-boot 5 5").unwrap();
        let first = SharedHostTime::join_at(path.clone()).unwrap();
        assert_ne!(of(&first), (5, 5));
        // The wall clock now differs from the file, as if it had been set. A process that joins
        // must use the time in the file.
        std::fs::write(&path, format!("{} 77 7", boot_id().unwrap())).unwrap();
        let second = SharedHostTime::join_at(path.clone()).unwrap();
        assert_eq!(of(&second), (77, 7));
        drop(first);
        assert_eq!(of(&SharedHostTime::join_at(path.clone()).unwrap()), (77, 7));
        drop(second);
        let alone = SharedHostTime::join_at(path).unwrap();
        assert_ne!(of(&alone), (77, 7), "no process was left, so the clocks are read again");
    }

    #[test]
    fn host_time_is_the_wall_clock_within_its_error() {
        let host = HostTime::new();
        let error_ns = host.error_ns() + 1_000_000;
        let before_ns = host.now_ns();
        let real_ns = real_ns();
        let after_ns = host.now_ns();
        assert!(before_ns <= real_ns + error_ns && real_ns <= after_ns + error_ns, "{host:?}");
    }
}
