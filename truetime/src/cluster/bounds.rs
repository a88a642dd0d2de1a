//! Answers as ranges that widen and expire (T9).

use super::quorum::Quorums;
use super::{MS, PROVIDER};
use crate::{ClockError, Interval, Reading, Status, Synchronization};

/// A wider interval is no bound: its `latest` would stick, and enter stored votes.
const EPSILON_MAX_NS: u64 = 500 * MS;

/// Where another clock stands. The ends refer to the local time 0. All ranges widen alike, so the
/// better of two ends is the better one at all times.
#[derive(Clone, Copy, Debug)]
pub(super) struct Range {
    low: i128,
    high: i128,
    expiry_ns: u64,
}

/// The least and the most that another clock has advanced since the local time 0.
fn advance(local_ns: u64, ppm: u64) -> [i128; 2] {
    let slack = i128::from(local_ns / MS * ppm + local_ns % MS * ppm / MS);
    [i128::from(local_ns) - slack, i128::from(local_ns) + slack]
}

pub(super) fn saturated(ns: i128) -> u64 {
    ns.clamp(0, u64::MAX.into()) as u64
}

impl Range {
    /// The other clock lay within `ends` at some instant between a question and its answer.
    pub fn new(ends: [u64; 2], [asked_ns, answered_ns]: [u64; 2], ppm: u64, life_ns: u64) -> Range {
        // Each clock rounds to nanoseconds, and so does `advance`.
        const ROUNDING_NS: i128 = 4;
        Range {
            low: i128::from(ends[0]) - advance(answered_ns, ppm)[0] - ROUNDING_NS,
            high: i128::from(ends[1]) - advance(asked_ns, ppm)[1] + ROUNDING_NS,
            expiry_ns: asked_ns + life_ns,
        }
    }

    pub fn at(self, local_ns: u64, ppm: u64) -> [i128; 2] {
        let [least, most] = advance(local_ns, ppm);
        [self.low + least, self.high + most]
    }

    pub fn intersect(self, other: Range) -> Range {
        Range {
            low: self.low.max(other.low),
            high: self.high.min(other.high),
            expiry_ns: self.expiry_ns.min(other.expiry_ns),
        }
    }

    /// From the time that a quorum of the clocks has passed, to the time that a quorum has not.
    pub fn of_quorum(clocks: &[(u32, Range)], quorums: &Quorums) -> Option<Range> {
        let ends = clocks.iter().map(|(node, range)| (*node, [range.low, range.high]));
        let [low, high] = quorums.span(&Vec::from_iter(ends))?;
        Some(Range { low, high, expiry_ns: clocks.iter().map(|(_, range)| range.expiry_ns).min()? })
    }
}

/// The answers about one clock. A wide one stays, because it may outlast a narrow one.
#[derive(Clone, Debug, Default)]
pub(super) struct Answers(Vec<Range>);

impl Answers {
    pub fn add(&mut self, new: Range, local_ns: u64) {
        let has_use =
            |old: &Range| old.low > new.low || old.high < new.high || old.expiry_ns > new.expiry_ns;
        self.0.retain(|old| old.expiry_ns > local_ns && has_use(old));
        self.0.push(new);
    }

    /// The best ends of the answers that still count at a time.
    pub fn best(&self, local_ns: u64) -> Option<Range> {
        self.0.iter().copied().filter(|range| range.expiry_ns > local_ns).reduce(Range::intersect)
    }
}

/// All that a machine will know about the time unless another answer arrives.
#[derive(Clone, Debug)]
pub struct Bounds {
    /// Each range takes over when the one before has expired.
    ranges: Vec<Range>,
    widening_ppm: u64,
    /// Why there is no bound after the last one.
    lack: (Status, String),
}

impl Bounds {
    /// No bound at any time.
    pub fn none(status: Status, reason: impl Into<String>) -> Bounds {
        Bounds { ranges: Vec::new(), widening_ppm: 0, lack: (status, reason.into()) }
    }

    /// `best` gives the range from the answers that count at a time.
    pub(super) fn new(
        local_ns: u64,
        widening_ppm: u64,
        best: impl Fn(u64) -> Option<Range>,
        lack: String,
    ) -> Bounds {
        let ranges = std::iter::successors(best(local_ns), |last| best(last.expiry_ns)).collect();
        Bounds { ranges, widening_ppm, lack: (Status::Unsynchronized, lack) }
    }

    /// Reads the clock.
    ///
    /// # Errors
    /// There is no bound.
    pub fn read(&self, local_ns: u64) -> Result<Reading, ClockError> {
        Ok(Reading {
            interval: self.lasting(local_ns, 0)?,
            status: Status::Synchronized,
            provider: PROVIDER,
        })
    }

    /// The present interval, from the answers that count for at least `left_ns` more.
    pub(super) fn lasting(&self, local_ns: u64, left_ns: u64) -> Result<Interval, ClockError> {
        let range = self.ranges.iter().find(|range| range.expiry_ns > local_ns + left_ns);
        let (status, reason) = match range
            .map(|range| range.at(local_ns, self.widening_ppm).map(saturated))
        {
            None => self.lack.clone(),
            Some([low, high]) if low > high => (
                Status::Broken,
                "the answers contradict each other, so an oscillator is wrong".into(),
            ),
            Some([low, high]) if high - low > 2 * EPSILON_MAX_NS => {
                (Status::Unsynchronized, "the answers are over a second apart, or that slow".into())
            }
            Some([low, high]) => return Ok(Synchronization::new(local_ns, low, high).interval()),
        };
        Err(ClockError { status, reason, provider: PROVIDER })
    }
}
