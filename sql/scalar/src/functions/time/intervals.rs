//! Functions that make intervals.

use super::DAY_MICROS;
use crate::declarations::Declaration;
use crate::functions::{out_of_range, unchecked};
use crate::{Datum, Function, Interval};
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("JUSTIFY_DAYS")
            .help(Group::Time, "interval", "the interval with a month for each 30 days")
            .example("JUSTIFY_DAYS(INTERVAL 45 DAY)", "P1M15D")
            .scalar(&[signature(&[Interval], Interval, &JUSTIFY_DAYS)]),
        spanner("JUSTIFY_HOURS")
            .help(Group::Time, "interval", "the interval with a day for each 24 hours")
            .example("JUSTIFY_HOURS(INTERVAL 30 HOUR)", "P1DT6H")
            .scalar(&[signature(&[Interval], Interval, &JUSTIFY_HOURS)]),
        spanner("JUSTIFY_INTERVAL")
            .help(Group::Time, "interval", "the interval with whole months and days, and one sign")
            .example("JUSTIFY_INTERVAL(INTERVAL 750 HOUR)", "P1M1DT6H")
            .scalar(&[signature(&[Interval], Interval, &JUSTIFY_INTERVAL)]),
        spanner("MAKE_INTERVAL")
            .help(
                Group::Time,
                "[year][, month][, day][, hour][, minute][, second]",
                "an interval; the arguments also have these names",
            )
            .example("MAKE_INTERVAL(1, hour => 3)", "P1YT3H")
            .scalar(&[signature(&[Int64; 9], Interval, &MAKE_INTERVAL).optional(9)])
            .shown_as(&["([INT64][, INT64][, INT64][, INT64][, INT64][, INT64]) -> INTERVAL"])
            .bound_by(Binding::Time),
    ]
};

/// The names of the arguments of [`MAKE_INTERVAL`], which are units.
pub const UNITS: [&str; 9] = [
    "year",
    "month",
    "day",
    "hour",
    "minute",
    "second",
    "millisecond",
    "microsecond",
    "nanosecond",
];

/// `MAKE_INTERVAL(year, month, …)`. The last arguments may be missing.
pub static MAKE_INTERVAL: Function = Function::new("MAKE_INTERVAL", |_, of| {
    let mut sum = [0; 3];
    for (count, unit) in of.iter().zip(UNITS) {
        let unit = Interval::of_unit(unit).ok_or_else(unchecked)?;
        for (total, field) in sum.iter_mut().zip(unit.fields()) {
            *total += field * i128::from(count.int()?);
        }
    }
    Interval::new(sum).map(Datum::from)
});

/// `JUSTIFY_DAYS(interval)`.
pub static JUSTIFY_DAYS: Function =
    Function::new("JUSTIFY_DAYS", |_, of| interval(&of[0])?.with_whole_months().map(Datum::from));

/// `JUSTIFY_HOURS(interval)`.
pub static JUSTIFY_HOURS: Function =
    Function::new("JUSTIFY_HOURS", |_, of| interval(&of[0])?.with_whole_days().map(Datum::from));

/// `JUSTIFY_INTERVAL(interval)`.
pub static JUSTIFY_INTERVAL: Function =
    Function::new("JUSTIFY_INTERVAL", |_, of| interval(&of[0])?.justified().map(Datum::from));

/// `interval * count` and `count * interval`.
pub static MULTIPLY: Function = Function::new("*", |_, of| match of {
    [Datum::Int64(count), one] | [one, Datum::Int64(count)] => {
        interval(one)?.times(*count).map(Datum::from)
    }
    _ => Err(unchecked()),
});

/// `interval / count`.
pub static DIVIDE: Function = Function::new("/", |_, of| {
    Interval::quotient(interval(&of[0])?.fields(), of[1].int()?).map(Datum::from)
});

/// `interval * float` and `float * interval`.
pub static MULTIPLY_FLOAT: Function = Function::new("*", |_, of| match of {
    [Datum::Float64(factor), one] | [one, Datum::Float64(factor)] => {
        scaled(interval(one)?, |field| field * factor)
    }
    _ => Err(unchecked()),
});

/// `interval / float`.
pub static DIVIDE_FLOAT: Function = Function::new("/", |_, of| {
    let divisor = of[1].float()?;
    scaled(interval(&of[0])?, |field| field / divisor)
});

/// The fraction of a month becomes days, and that of a day whole microseconds.
fn scaled(interval: Interval, scale: impl Fn(f64) -> f64) -> Result<Datum> {
    let [months, days, nanos] = interval.fields().map(|field| scale(field as f64));
    // Rounding makes the fraction of 1.2 months six whole days.
    let days = days + (months.fract() * 30e6).round() / 1e6;
    let micros = (nanos / 1e3 + days.fract() * DAY_MICROS as f64).round();
    if !micros.is_finite() {
        return Err(out_of_range("the interval is not finite"));
    }
    let [months, days, micros] = [months, days, micros].map(|field| i128::from(field as i64));
    Interval::new([months, days, micros * 1_000]).map(Datum::from)
}

fn interval(of: &Datum) -> Result<Interval> {
    if let Datum::Interval(interval) = of { Ok(*interval) } else { Err(unchecked()) }
}
