//! The rates, delays and bounds of a scenario: their limits, and how a file draws them at random.

use super::clocks::OFFSET_MAX;
use super::document::{Node, Result, Value};
use super::workload::ITEMS_MAX;
use super::{DURATION_MAX, MS, SECOND};
use rand::RngExt;
use rand::seq::IndexedRandom;
use std::f64::consts::TAU;
use std::ops::RangeInclusive;

pub const RATE_MAX: f64 = 200_000.0;
pub const DELAY_MIN: i64 = 1_000;
pub const DELAY_MAX: i64 = 500 * MS;

/// A number of a scenario. Its value is in nanoseconds, in ppm, or a part of 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quantity {
    Offset,
    Drift,
    Epsilon,
    Poll,
    AppliedDrift,
    Growth,
    SyncEvery,
    Delay,
    Jitter,
    Loss,
    Queue,
    Congested,
    Sync,
    Pause,
}

enum Limits {
    Time(RangeInclusive<i64>),
    Rate(RangeInclusive<f64>),
    Percent(f64),
}

impl Limits {
    fn read(&self, node: &Node) -> Result<f64> {
        match self {
            Limits::Time(range) => node.duration(range.clone()).map(|ns| ns as f64),
            Limits::Rate(range) => node.measure("ppm", range.clone()),
            Limits::Percent(most) => Ok(node.measure("%", 0.0..=*most)? / 100.0),
        }
    }

    fn clamp(&self, value: f64) -> f64 {
        match self {
            Limits::Time(range) => value.clamp(*range.start() as f64, *range.end() as f64),
            Limits::Rate(range) => value.clamp(*range.start(), *range.end()),
            Limits::Percent(most) => value.clamp(0.0, most / 100.0),
        }
    }

    fn of_deviation(&self) -> Limits {
        match self {
            Limits::Time(range) => Limits::Time(0..=*range.end()),
            Limits::Rate(range) => Limits::Rate(0.0..=*range.end()),
            Limits::Percent(most) => Limits::Percent(*most),
        }
    }
}

impl Quantity {
    fn limits(self) -> Limits {
        match self {
            Quantity::Offset => Limits::Time(-OFFSET_MAX..=OFFSET_MAX),
            Quantity::Drift => Limits::Rate(-RATE_MAX..=RATE_MAX),
            Quantity::Epsilon => Limits::Time(0..=2 * SECOND),
            Quantity::Poll => Limits::Time(100 * MS..=3_600 * SECOND),
            Quantity::AppliedDrift => Limits::Rate(1.0..=RATE_MAX),
            Quantity::Growth => Limits::Rate(0.0..=RATE_MAX),
            Quantity::SyncEvery => Limits::Time(SECOND..=DURATION_MAX),
            Quantity::Delay => Limits::Time(DELAY_MIN..=DELAY_MAX),
            Quantity::Jitter => Limits::Percent(200.0),
            Quantity::Loss | Quantity::Congested => Limits::Percent(100.0),
            Quantity::Queue => Limits::Time(0..=DELAY_MAX),
            Quantity::Sync => Limits::Time(1_000..=SECOND),
            Quantity::Pause => Limits::Time(0..=DURATION_MAX),
        }
    }

    pub fn read(self, node: &Node) -> Result<f64> {
        self.limits().read(node)
    }

    /// Reads a value, a list to choose from, a range, or a normal distribution.
    pub fn draw(self, node: &Node, rng: &mut impl RngExt) -> Result<f64> {
        let limits = self.limits();
        if !matches!(node.value, Value::Table(_)) {
            let items = node.items(ITEMS_MAX)?.iter();
            let values: Vec<f64> = items.map(|it| limits.read(it)).collect::<Result<_>>()?;
            let empty = || node.invalid(format!("`{}` has no values", node.key));
            return values.choose(rng).copied().ok_or_else(empty);
        }
        node.section(&["min", "max", "mean", "deviation"])?;
        let part = |name: &str| {
            let key = format!("{}.{name}", node.key);
            node.get(name).map(|part| Node { key, ..part.clone() })
        };
        match ["min", "max", "mean", "deviation"].map(part) {
            [Some(min), Some(max), None, None] => match [limits.read(&min)?, limits.read(&max)?] {
                [low, high] if low <= high => Ok(low + (high - low) * rng.random::<f64>()),
                _ => Err(max.invalid(format!("`{}` is below `{}`", max.key, min.key))),
            },
            [None, None, Some(mean), Some(deviation)] => {
                let radius = (-2.0 * (1.0 - rng.random::<f64>()).ln()).sqrt();
                let normal = radius * (TAU * rng.random::<f64>()).cos();
                let deviation = limits.of_deviation().read(&deviation)?;
                Ok(limits.clamp(limits.read(&mean)? + normal * deviation))
            }
            _ => Err(node.invalid(format!(
                "`{}` needs `min` and `max`, or `mean` and `deviation`",
                node.key
            ))),
        }
    }
}
