//! Counts the round trips that a statement waits for one after the other.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

/// The longest chain of requests in which each has left after the answer to the one before.
#[derive(Debug, Default)]
pub struct Trips(AtomicU32);

impl Trips {
    /// The length of the chain so far.
    pub fn count(&self) -> u32 {
        self.0.load(Relaxed)
    }

    /// Call it when a request leaves, and give the result to [`end`](Self::end) with its answer.
    pub(super) fn begin(&self) -> (&Trips, u32) {
        (self, self.count().saturating_add(1))
    }

    pub(super) fn end((trips, place): (&Trips, u32)) {
        trips.0.fetch_max(place, Relaxed);
    }
}
