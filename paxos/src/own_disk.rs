//! Detects when the leader's own disk is slower than the other members' disks.
//!
//! A leader only applies entries that are on its own disk, so a slow disk on the leader delays all
//! of the group's commits, no matter how fast the other members are. If every measured write is
//! late for a whole lease period, the leader hands over to another member (P10). The other members'
//! latencies are not taken into account, because they mostly reflect distance.
//!
//! ```text
//!   chosen before the own disk holds it ──▶ awaited ──held within the tolerance──▶ in time
//!                                              └──────held later─────────────────▶ late, since …
//! ```

use proto::Slot;
use truetime::{Interval, Timestamp};

/// Measures the latency of the leader's own disk; see the [module documentation](self).
#[derive(Clone, Copy, Debug)]
pub(crate) struct OwnDisk {
    /// How long after its entry is chosen a write may complete without counting as late, in
    /// microseconds.
    tolerated_us: u64,
    lease_us: u64,
    /// A slot that was chosen before it reached the leader's own disk, and when it was chosen.
    awaited: Option<(Slot, Timestamp)>,
    /// The start and end of the current run of late writes, or `None` if the last write was on
    /// time.
    late: Option<(Timestamp, Timestamp)>,
}

impl OwnDisk {
    pub fn new(tolerated_us: u64, lease_us: u64) -> OwnDisk {
        OwnDisk { tolerated_us, lease_us, awaited: None, late: None }
    }

    /// Discards all measurements.
    pub fn reset(&mut self) {
        *self = OwnDisk::new(self.tolerated_us, self.lease_us);
    }

    /// Records that slots up to `chosen` are chosen, and that the leader's own disk holds the log
    /// up to `held`. `advanced` says whether `chosen` has just increased.
    pub fn note(&mut self, now: Interval, chosen: Slot, advanced: bool, held: Slot) {
        let at = now.latest();
        if let Some((_, since)) = self.awaited.filter(|(slot, _)| held >= *slot) {
            self.awaited = None;
            let late = at > since.plus_micros(self.tolerated_us);
            // Late writes more than a lease period apart belong to different runs.
            let before = self.late.filter(|(_, last)| since <= last.plus_micros(self.lease_us));
            self.late = late.then(|| (before.map_or(since, |(first, _)| first), at));
        } else if advanced && held >= chosen {
            self.late = None;
        }
        if held < chosen {
            self.awaited.get_or_insert((chosen, at));
        }
    }

    /// Returns whether the disk's writes have been late for a whole lease period.
    pub fn is_slow(&self, now: Interval) -> bool {
        let lease_us = self.lease_us;
        let stalled = self.awaited.is_some_and(|(_, since)| now.after(since.plus_micros(lease_us)));
        let late = self.late.filter(|(_, last)| !now.after(last.plus_micros(lease_us)));
        stalled || late.is_some_and(|(first, last)| last > first.plus_micros(lease_us))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOLERATED_US: u64 = 50;
    const LEASE_US: u64 = 500;

    fn at(us: u64) -> Interval {
        Interval::new(Timestamp::from_micros(us), Timestamp::from_micros(us))
    }

    /// Simulates `count` entries, one chosen every 100 µs. Each reaches the leader's own disk
    /// `lag_us` after it is chosen.
    fn after_entries(count: u64, lag_us: u64) -> OwnDisk {
        let mut disk = OwnDisk::new(TOLERATED_US, LEASE_US);
        for slot in 1..=count {
            disk.note(at(slot * 100), Slot(slot), true, Slot(slot - 1));
            disk.note(at(slot * 100 + lag_us), Slot(slot), false, Slot(slot));
        }
        disk
    }

    #[test]
    fn a_disk_that_is_late_for_a_lease_is_slow() {
        for (count, lag_us, slow) in [(20, 80, true), (20, 40, false), (3, 80, false)] {
            let now_us = count * 100 + lag_us;
            let disk = after_entries(count, lag_us);
            assert_eq!(disk.is_slow(at(now_us)), slow, "{count} entries, {lag_us} µs late");
        }
    }

    #[test]
    fn a_disk_that_does_not_answer_is_slow() {
        let mut disk = OwnDisk::new(TOLERATED_US, LEASE_US);
        disk.note(at(100), Slot(1), true, Slot(0));
        assert!(!disk.is_slow(at(600)) && disk.is_slow(at(601)));
    }

    #[test]
    fn what_was_long_ago_does_not_count() {
        let mut disk = after_entries(20, 80);
        let now_us = 2_080;
        assert!(!disk.is_slow(at(now_us + 501)));
        let later_us = now_us + 10_000;
        disk.note(at(later_us), Slot(21), true, Slot(20));
        disk.note(at(later_us + 80), Slot(21), false, Slot(21));
        assert!(!disk.is_slow(at(later_us + 80)), "late once");
    }
}
