//! Quantities that change during a run, by a step or a ramp.

use super::Quantity;
use super::events::{Link, Targets};
use std::collections::BTreeSet;
use std::ops::Range;

/// What an event with the key `change` does. At its end, the earlier value returns.
#[derive(Clone, Debug)]
pub struct Change {
    pub quantity: Quantity,
    pub to: f64,
    pub during: Range<i64>,
    /// How long the value takes to get there.
    pub ramp_ns: i64,
    pub place: Place,
    /// A few words for a chart.
    pub label: String,
}

#[derive(Clone, Debug)]
pub enum Place {
    Everywhere,
    BetweenRegions,
    Link(Link),
    Clocks(Targets),
}

/// The value at a time. `changes` are in the order of their starts, and the last that goes on counts.
pub fn value_at<'c>(base: f64, at_ns: i64, changes: impl Iterator<Item = &'c Change>) -> f64 {
    among(base, at_ns, &Vec::from_iter(changes))
}

fn among(base: f64, at_ns: i64, changes: &[&Change]) -> f64 {
    let Some(last) = changes.iter().rposition(|it| it.during.contains(&at_ns)) else { return base };
    let Change { to, during, ramp_ns, .. } = changes[last];
    if at_ns - during.start >= *ramp_ns {
        return *to;
    }
    let from = among(base, during.start, &changes[..last]);
    from + (to - from) * (at_ns - during.start) as f64 / *ramp_ns as f64
}

/// A rate in ppm, and what it adds up to.
#[derive(Clone, Debug, Default)]
pub struct Rate {
    base: f64,
    /// From the first change on, the times in which the rate is linear.
    pieces: Vec<Piece>,
}

#[derive(Clone, Copy, Debug)]
struct Piece {
    start_ns: i64,
    ppm: f64,
    /// In ppm for each nanosecond.
    slope: f64,
    before: f64,
}

impl Rate {
    pub fn constant(base: f64) -> Rate {
        Rate { base, pieces: Vec::new() }
    }

    pub fn with(&self, changes: &[&Change]) -> Rate {
        let times = changes.iter().flat_map(|Change { during, ramp_ns, .. }| {
            [during.start, during.start + ramp_ns, during.end]
        });
        let times = Vec::from_iter(BTreeSet::from_iter(times.chain([i64::MAX])));
        let mut rate = Rate::constant(self.base);
        for pair in times.windows(2) {
            let (start_ns, last_ns) = (pair[0], pair[1] - 1);
            let [ppm, last_ppm] = [start_ns, last_ns].map(|at_ns| among(self.base, at_ns, changes));
            let slope = (last_ppm - ppm) / (last_ns - start_ns).max(1) as f64;
            rate.pieces.push(Piece { start_ns, ppm, slope, before: rate.sum(start_ns) });
        }
        rate
    }

    /// The integral from time zero, in ppm times nanoseconds.
    pub fn sum(&self, at_ns: i64) -> f64 {
        match self.pieces[..self.pieces.partition_point(|it| it.start_ns <= at_ns)].last() {
            None => self.base * at_ns as f64,
            Some(Piece { start_ns, ppm, slope, before }) => {
                let passed = (at_ns - start_ns) as f64;
                before + (ppm + slope * passed / 2.0) * passed
            }
        }
    }
}
