//! Functions that make intervals.

use crate::functions::unchecked;
use crate::{Datum, Function, Interval};
use tables::internal::Result;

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

fn interval(of: &Datum) -> Result<Interval> {
    if let Datum::Interval(interval) = of { Ok(*interval) } else { Err(unchecked()) }
}
