//! Detects when the machine was interrupted, that is, suspended, restored from a snapshot, or
//! migrated.
//!
//! Between synchronizations, the clock advances its last bound by the time measured on the local
//! oscillator (T3). An interruption makes the result wrong: a hypervisor can stop a virtual machine
//! for an hour, and its clocks then carry on as if no time had passed. To catch this, the machine's
//! state is recorded in a [`Mark`] before a bound is measured, and the mark is stored with the
//! bound. Every clock reading compares the mark with the current state. If they differ, there is no
//! bound until the clock is synchronized again (T5).
//!
//! | interruption | detected by |
//! |---|---|
//! | suspension of the host | `CLOCK_BOOTTIME` counted that time, `CLOCK_MONOTONIC` did not |
//! | restore or migration of a guest | the marker of the [VM clock](super::vm_clock) |
//!
//! A virtual machine without a VM clock device cannot detect that it was restored or migrated. A
//! mere pause may change no marker (T22).

use super::host;
use super::vm_clock::{Hypervisor, VmClock};
use std::fmt;
use std::path::Path;

/// The shortest detectable suspension, in nanoseconds. A suspension increases the difference
/// between `CLOCK_BOOTTIME` and `CLOCK_MONOTONIC`. A smaller increase may be noise, because the two
/// clocks cannot be read at the same instant.
const SUSPENSION_MIN_NS: u64 = 10_000_000;

/// The number of readings taken for each [`Mark`]. The one with the longest suspended time is used,
/// because the suspended time looks shorter if the thread is delayed during a reading.
const READINGS: usize = 3;

/// Detects machine interruptions.
pub(super) trait Machine: fmt::Debug + Send + Sync {
    /// Returns the machine's current state. `boot_ns` is a `CLOCK_BOOTTIME` reading taken just
    /// before the call.
    fn mark(&self, boot_ns: u64) -> Mark;
}

/// The state of a machine, which changes with each interruption. The default value represents a
/// machine that is never interrupted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Mark {
    /// The hypervisor's report.
    pub hypervisor: Hypervisor,
    /// A lower bound on how long the host has been suspended since boot, in nanoseconds.
    pub suspended_ns: u64,
}

impl Mark {
    /// Records the current state of the machine. Call this before a measurement begins.
    pub fn new(machine: &dyn Machine) -> Mark {
        let looks = (0..READINGS).map(|_| machine.mark(host::boot_ns()));
        looks.max_by_key(|mark| mark.suspended_ns).unwrap_or_default()
    }

    /// Compares this mark with a later one, `now`.
    ///
    /// # Errors
    /// Fails if the machine was interrupted in between, or if its state is unknown.
    pub fn check(&self, now: &Mark) -> Result<(), String> {
        now.hypervisor.check()?;
        if self.hypervisor != now.hypervisor {
            return Err("the virtual machine was paused, restored or migrated, and its clock was \
                        not synchronized since"
                .to_owned());
        }
        let suspended_ns = now.suspended_ns.saturating_sub(self.suspended_ns);
        if suspended_ns >= SUSPENSION_MIN_NS {
            let ms = suspended_ns / 1_000_000;
            return Err(format!(
                "the host was suspended for {ms} ms, and its clock was not synchronized since"
            ));
        }
        Ok(())
    }
}

/// The machine on which this process runs.
#[derive(Debug)]
pub(super) struct ThisMachine {
    vm_clock: VmClock,
}

impl ThisMachine {
    /// Describes this machine. `vm_clock` is the path of its VM clock device, which may be absent.
    pub fn new(vm_clock: &Path) -> ThisMachine {
        ThisMachine { vm_clock: VmClock::open(vm_clock) }
    }
}

impl Machine for ThisMachine {
    fn mark(&self, boot_ns: u64) -> Mark {
        // Read the monotonic clock last. A delay between the two readings then makes the suspended
        // time look shorter, never longer.
        let suspended_ns = boot_ns.saturating_sub(host::monotonic_ns());
        Mark { hypervisor: self.vm_clock.read(), suspended_ns }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    #[test]
    fn a_mark_holds_until_the_machine_is_interrupted() {
        let mark = |marker: u64, suspended_ns: u64| Mark {
            hypervisor: Hypervisor::Marker(marker),
            suspended_ns,
        };
        let before = mark(7, 3_000 * MS);
        assert_eq!(before.check(&before), Ok(()));
        assert_eq!(before.check(&mark(7, 3_009 * MS)), Ok(()), "read with a delay");
        assert_eq!(before.check(&mark(7, 2_000 * MS)), Ok(()), "read with a delay");
        assert!(before.check(&mark(7, 4_000 * MS)).unwrap_err().contains("suspended for 1000 ms"));
        assert!(before.check(&mark(8, 3_000 * MS)).unwrap_err().contains("migrated"));
        let unreliable = Mark { hypervisor: Hypervisor::Unreliable, ..before };
        assert!(unreliable.check(&unreliable).is_err(), "unchanged, and no bound all the same");
    }

    #[test]
    fn this_machine_is_not_interrupted() {
        let folder = tempfile::tempdir().unwrap();
        let machine = ThisMachine::new(&folder.path().join("no-device"));
        let before = Mark::new(&machine);
        assert_eq!(before.hypervisor, Hypervisor::Absent);
        for _ in 0..1_000 {
            assert_eq!(before.check(&machine.mark(host::boot_ns())), Ok(()));
        }
    }

    #[test]
    fn a_boot_clock_that_leaps_ahead_of_the_monotonic_one_is_a_suspension() {
        let folder = tempfile::tempdir().unwrap();
        let machine = ThisMachine::new(&folder.path().join("no-device"));
        let suspended = machine.mark(host::boot_ns() + 60_000 * MS);
        assert!(Mark::new(&machine).check(&suspended).unwrap_err().contains("suspended"));
    }
}
