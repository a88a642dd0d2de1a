//! Functions that compute with the fields of a local time, in the default time zone.

use super::offsets::Clocks;
use super::{DAY_NANOS, as_timestamp, micros_of};
use crate::declarations::Declaration;
use crate::functions::out_of_range;
use crate::{Datum, Function, Interval};
use chrono::{Datelike, NaiveDate, NaiveDateTime, Timelike};
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        extension("AGE")
            .help(Group::Time, "later, earlier", "the difference in years, months, days and time")
            .example("AGE(DATE '2024-03-01', DATE '2000-01-31')", "P24Y1M1D")
            .scalar(&[signature(&[Timestamp, Timestamp], Interval, &AGE)]),
        extension("MAKE_TIMESTAMP")
            .help(Group::Time, "year, month, day, hour, minute, second", "a local time")
            .example("UNIX_MILLIS(MAKE_TIMESTAMP(1970, 1, 1, 0, 1, 2.5))", "62500")
            .scalar(&[signature(
                &[Int64, Int64, Int64, Int64, Int64, Float64],
                Timestamp,
                &MAKE_TIMESTAMP,
            )]),
    ]
};

static AGE: Function = Function::new("AGE", |call, of| {
    let local = |time: &Datum| -> Result<NaiveDateTime> {
        Ok(Clocks::of(call.context.zone).shown(as_timestamp(call, time)?)?.naive_local())
    };
    let (first, second) = (local(&of[0])?, local(&of[1])?);
    let sign = if first < second { -1 } else { 1 };
    age(first.max(second), first.min(second))?.times(sign).map(Datum::from)
});

static MAKE_TIMESTAMP: Function = Function::new("MAKE_TIMESTAMP", |call, of| {
    let seconds = of[5].float()?;
    let start = start_of_minute(of).filter(|_| (0.0..=60.0).contains(&seconds));
    let start =
        start.ok_or_else(|| out_of_range("the numbers are not a date and a time of day"))?;
    let local = micros_of(start) + (seconds * 1e6).round() as i64;
    Clocks::of(call.context.zone).timestamp(local).map(Datum::from_micros)
});

/// Subtracts field by field. A borrowed month has as many days as that of `earlier`.
fn age(later: NaiveDateTime, earlier: NaiveDateTime) -> Result<Interval> {
    let months_of = |at: NaiveDateTime| i128::from(at.year()) * 12 + i128::from(at.month());
    let nanos_of = |at: NaiveDateTime| {
        let seconds = at.day() * 86_400 + at.num_seconds_from_midnight();
        i128::from(seconds) * 1_000_000_000 + i128::from(at.nanosecond())
    };
    let day = i128::from(DAY_NANOS);
    let mut months = months_of(later) - months_of(earlier);
    let mut nanos = nanos_of(later) - nanos_of(earlier);
    if nanos < 0 {
        months -= 1;
        nanos += i128::from(earlier.num_days_in_month()) * day;
    }
    Interval::new([months, nanos / day, nanos % day])
}

fn start_of_minute(fields: &[Datum]) -> Option<NaiveDateTime> {
    let field = |index: usize| u32::try_from(fields[index].int().ok()?).ok();
    let year = field(0).filter(|year| (1..=9999).contains(year))?;
    NaiveDate::from_ymd_opt(year as i32, field(1)?, field(2)?)?.and_hms_opt(field(3)?, field(4)?, 0)
}
