//! Estimates a distance from the times in which answers arrive.

use std::time::Duration;
use truetime::Timestamp;

/// A measurement counts for one to two periods of this length, and until there is a newer one.
const PERIOD: Duration = Duration::from_secs(2);
/// No distance on earth explains a longer time.
pub const ROUND_TRIP_MAX: Duration = Duration::from_secs(1);
/// Below this round trip, two machines count as neighbours.
pub const FAR: Duration = Duration::from_millis(10);
/// A window of the basic size fills a link with this round trip.
const WINDOW_SPAN: Duration = Duration::from_millis(100);
/// Windows stop growing here, because they must fit into the queue of a link.
const WINDOWS_MAX: u32 = 5;

/// The factor for a window of data in flight, which keeps its throughput at a distance.
pub fn window_factor(round_trip: Duration) -> u32 {
    (1..WINDOWS_MAX).find(|factor| round_trip < WINDOW_SPAN * *factor).unwrap_or(WINDOWS_MAX)
}

/// The shortest recent time for an answer. Queues, locks and disks only add to a round trip, so the
/// shortest time is the best estimate.
#[derive(Clone, Copy, Debug, Default)]
pub struct RoundTrip {
    /// The shortest times of the current period and the one before.
    shortest: [Option<Duration>; 2],
    /// When the current period began.
    since: Timestamp,
}

impl RoundTrip {
    /// Adds a measurement.
    pub fn record(&mut self, took: Duration, now: Timestamp) {
        // A clock that was set back begins a period too.
        if now.since(self.since).max(self.since.since(now)) >= PERIOD {
            *self = RoundTrip { shortest: [None, self.shortest[0]], since: now };
        }
        self.shortest[0] = Some(took.min(self.shortest[0].unwrap_or(ROUND_TRIP_MAX)));
    }

    /// The estimate, which is zero before the first measurement.
    pub fn get(&self) -> Duration {
        self.shortest.into_iter().flatten().min().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_grow_with_the_round_trip_up_to_a_limit() {
        let factors = [0, 99, 100, 220, 400, 1_000].map(Duration::from_millis).map(window_factor);
        assert_eq!(factors, [1, 1, 2, 3, 5, 5]);
    }

    #[test]
    fn the_estimate_falls_at_once_and_rises_after_two_periods() {
        let mut trip = RoundTrip::default();
        let measured = [(10, 9_000), (10, 80), (11, 300), (12, 300), (14, 310), (15, 5)];
        let estimates = measured.map(|(at_s, ms)| {
            trip.record(Duration::from_millis(ms), Timestamp::from_micros(at_s * 1_000_000));
            trip.get().as_millis()
        });
        assert_eq!(estimates, [1_000, 80, 80, 80, 300, 5]);
    }
}
