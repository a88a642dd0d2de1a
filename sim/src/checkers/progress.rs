//! P8, X10: once a majority is free of faults, service returns within a bound.

use crate::history::Violation;
use crate::options::Options;
use std::time::Duration;

/// The time in which a group replaces its leader and commits: a lease, and four round trips (P15).
pub(crate) fn election_time(options: &Options) -> Duration {
    Duration::from_micros(lease_us(options) + 4 * round_trip_us(options))
}

/// The longest lease that the distances explain (L9).
pub(crate) fn lease_us(options: &Options) -> u64 {
    (2 * round_trip_us(options) + 1_000 * options.heartbeat_ms()).max(1_000 * options.lease_ms)
}

/// The longest round trip, with two syncs and the uncertainty of two clocks.
fn round_trip_us(options: &Options) -> u64 {
    2 * (options.latency_us.1 + options.sync_us.1 + options.epsilon_us)
}

/// The time limits that apply once the faults have stopped.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// The time limit for each activity, such as finishing the work of all clients or resolving all
    /// unknown outcomes.
    pub finish_us: u64,
    /// The time limit for the cluster to settle after all clients have finished. By then, every
    /// group must have a leader, no locks or prepared transactions may remain, and all connected
    /// replicas must have applied the same entries.
    pub level_us: u64,
}

impl Bounds {
    /// Checks that an activity has finished within `finish_us`. `done` says whether it has
    /// finished, and `description` is its name.
    ///
    /// # Errors
    /// The violation, if there is one.
    pub fn finished(&self, done: bool, description: &str) -> Result<(), Violation> {
        if done {
            return Ok(());
        }
        let description = format!("not within {} s: {description}", self.finish_us / 1_000_000);
        Err(Violation::new("progress", "P8/X10", description))
    }

    /// Decides whether to keep waiting for a condition. `since_us` is the time since all clients
    /// finished. `missing` is `Err` while the condition does not hold. Returns true if the
    /// condition holds, and false if the caller must wait and check again.
    ///
    /// # Errors
    /// The violation in `missing`, if the time limit has passed.
    pub fn level(&self, since_us: u64, missing: Result<(), Violation>) -> Result<bool, Violation> {
        match missing {
            Ok(()) => Ok(true),
            Err(_) if since_us < self.level_us => Ok(false),
            Err(missing) => Err(missing),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn catches_a_standstill() {
        let bounds = Bounds { finish_us: 5_000_000, level_us: 1_000 };
        assert!(bounds.finished(true, "to vote").is_ok());
        assert_eq!(bounds.finished(false, "to vote").unwrap_err().checker, "progress");
        let missing = || Err(Violation::new("progress", "P8", "g1 has no leader"));
        assert_eq!(bounds.level(999, missing()), Ok(false));
        assert!(bounds.level(1_000, missing()).is_err());
        assert_eq!(bounds.level(1_000, Ok(())), Ok(true));
    }
}
