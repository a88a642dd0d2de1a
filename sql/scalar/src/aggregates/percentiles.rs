//! Medians and percentiles. They keep all values, so their results are exact. NaN is the least
//! number. NULL, which counts only with `RESPECT NULLS`, comes before it.

use super::{Accumulator, Aggregate, downcast};
use crate::Datum;
use crate::declarations::Declaration;
use crate::functions::numbers::float_result;
use crate::functions::out_of_range;
use crate::order::compare;
use tables::Result;

/// The functions named `APPROX_…` return exact results, and ignore their precision argument.
pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        extension("PERCENTILE_CONT")
            .help(
                Group::Windows,
                "number, fraction",
                "the interpolated percentile; 0.5: the median",
            )
            .example("PERCENTILE_CONT(x, 0.5) OVER ()", "2")
            .legacy_aliases(&["QUANTILE_CONT"])
            .aggregate(&[signature(&[Float64, Float64], Float64, &PERCENTILE)]),
        legacy("APPROX_PERCENTILE_CONT").aggregate(&[signature(
            &[Float64, Float64, Int64],
            Float64,
            &PERCENTILE,
        )
        .optional(1)]),
        legacy("APPROX_PERCENTILE_CONT_WITH_WEIGHT").aggregate(&[signature(
            &[Float64, Float64, Float64, Int64],
            Float64,
            &WEIGHTED_PERCENTILE,
        )
        .optional(1)]),
        legacy("MEDIAN").legacy_aliases(&["APPROX_MEDIAN"]).aggregate(&[signature(
            &[Float64],
            Float64,
            &PERCENTILE,
        )]),
    ]
};

/// `PERCENTILE(x [, fraction])`. It interpolates between two values. The default is the median.
pub static PERCENTILE: Aggregate = Aggregate::new("PERCENTILE", |_| start(false, false));
/// As [`PERCENTILE`], counted from the largest value.
pub static PERCENTILE_DESC: Aggregate = Aggregate::new("PERCENTILE_DESC", |_| start(false, true));
/// `WEIGHTED_PERCENTILE(x, weight, fraction)`: the first value at which the sum of the weights
/// reaches the fraction of their total. Rows without a positive weight are left out.
pub static WEIGHTED_PERCENTILE: Aggregate =
    Aggregate::new("WEIGHTED_PERCENTILE", |_| start(true, false));
/// As [`WEIGHTED_PERCENTILE`], counted from the largest value.
pub static WEIGHTED_PERCENTILE_DESC: Aggregate =
    Aggregate::new("WEIGHTED_PERCENTILE_DESC", |_| start(true, true));

struct Percentile {
    points: Vec<Point>,
    nulls: usize,
    /// `None` before the first row.
    fraction: Option<f64>,
    is_weighted: bool,
    is_descending: bool,
}

#[derive(Clone, Copy)]
struct Point {
    value: f64,
    weight: f64,
}

fn start(is_weighted: bool, is_descending: bool) -> Box<dyn Accumulator> {
    Box::new(Percentile {
        points: Vec::new(),
        nulls: 0,
        fraction: None,
        is_weighted,
        is_descending,
    })
}

impl Percentile {
    fn extend(&mut self, points: &[Point], fraction: f64) -> Result<usize> {
        keep_fraction(&mut self.fraction, fraction)?;
        self.points.extend_from_slice(points);
        Ok(size_of_val(points))
    }
}

impl Accumulator for Percentile {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        let fraction = fraction(arguments.get(1 + usize::from(self.is_weighted)))?;
        let weight = match arguments.get(1) {
            _ if !self.is_weighted => 1.0,
            Some(Datum::Float64(weight)) if *weight > 0.0 => *weight,
            _ => return Ok(0),
        };
        if arguments[0].is_null() {
            self.nulls += 1;
            return self.extend(&[], fraction);
        }
        let value = arguments[0].float()?;
        self.extend(&[Point { value, weight }], fraction)
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        let later = downcast::<Self>(later)?;
        self.nulls += later.nulls;
        later.fraction.map_or(Ok(0), |fraction| self.extend(&later.points, fraction))
    }

    fn result(&self) -> Result<Datum> {
        let Some(fraction) = self.fraction else { return Ok(Datum::Null) };
        let mut points = self.points.clone();
        points.sort_unstable_by(|left, right| compare(&left.value.into(), &right.value.into()));
        if self.is_descending {
            points.reverse();
        }
        if self.is_weighted {
            return Ok(float_result(by_weight(&points, fraction)));
        }
        let nulls = self.nulls as f64;
        let position = fraction * (nulls + points.len() as f64 - 1.0) - nulls;
        // Between NULL and a number, the result is the number.
        if points.is_empty() || position <= -1.0 {
            return Ok(Datum::Null);
        }
        Ok(float_result(interpolated(&points, position.max(0.0))))
    }
}

/// Reads the argument that says which percentile is wanted.
pub(super) fn fraction(argument: Option<&Datum>) -> Result<f64> {
    match argument {
        None => Ok(0.5),
        Some(Datum::Float64(fraction)) if (0.0..=1.0).contains(fraction) => Ok(*fraction),
        Some(other) => {
            Err(out_of_range(format!("the fraction of a percentile is from 0 to 1, not {other}")))
        }
    }
}

/// Stores the fraction of the first row, and compares those of later rows with it.
pub(super) fn keep_fraction(kept: &mut Option<f64>, fraction: f64) -> Result<()> {
    if *kept.get_or_insert(fraction) != fraction {
        return Err(out_of_range("the fraction of a percentile must be the same in all rows"));
    }
    Ok(())
}

fn interpolated(points: &[Point], position: f64) -> f64 {
    let before = points[position.floor() as usize].value;
    let after = points[position.ceil() as usize].value;
    match after - before {
        step if step.is_finite() => before + step * position.fract(),
        _ if before == after => before,
        _ => before * (1.0 - position.fract()) + after * position.fract(),
    }
}

fn by_weight(points: &[Point], fraction: f64) -> f64 {
    let wanted = fraction * points.iter().map(|point| point.weight).sum::<f64>();
    let mut sum = 0.0;
    let reached = points.iter().find(|point| {
        sum += point.weight;
        sum >= wanted
    });
    reached.unwrap_or(&points[0]).value
}
