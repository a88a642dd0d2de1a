//! `+` and `-` with dates, timestamps and intervals.
//!
//! These operators ignore the default time zone. They count months and days in UTC.

use super::calendar::{Unit, add};
use super::offsets::Clocks;
use super::{DAY_NANOS, day, micros_of, outside, start_of_day, to_date, zone_argument};
use crate::functions::unchecked;
use crate::{Datum, Function, Interval, Timestamp};
use chrono::NaiveDate;
use tables::Result;

/// `a + b`. A third argument names the zone in which a timestamp moves by months and days.
pub static ADD: Function = Function::new("+", |call, of| {
    let clocks = of.get(2).map_or(Ok(Clocks::UTC), |zone| zone_argument(call, Some(zone)))?;
    match (&of[0], &of[1]) {
        (step @ (Datum::Int64(_) | Datum::Interval(_)), start) => moved(start, step, 1, clocks),
        (start, step) => moved(start, step, 1, clocks),
    }
});

/// `a - b`. A third argument has the same meaning as for [`ADD`].
pub static SUBTRACT: Function = Function::new("-", |call, of| match of {
    [Datum::Date(later), Datum::Date(earlier)] => {
        Ok((i64::from(*later) - i64::from(*earlier)).into())
    }
    [later, earlier @ (Datum::Date(_) | Datum::Timestamp(_) | Datum::Time(_))] => {
        Interval::new([0, 0, nanos(later)? - nanos(earlier)?]).map(Datum::from)
    }
    [start, step, zone] => moved(start, step, -1, zone_argument(call, Some(zone))?),
    _ => moved(&of[0], &of[1], -1, Clocks::UTC),
});

fn nanos(of: &Datum) -> Result<i128> {
    match of {
        Datum::Timestamp(at) => Ok(at.total_nanos()),
        Datum::Time(micros) => Ok(i128::from(*micros) * 1_000),
        Datum::Date(days) => Ok(i128::from(start_of_day(*days, None)?) * 1_000),
        _ => Err(unchecked()),
    }
}

/// Adds `step` to `start` if `sign` is 1, and subtracts it if `sign` is -1.
fn moved(start: &Datum, step: &Datum, sign: i64, clocks: Clocks) -> Result<Datum> {
    match (start, step) {
        (Datum::Date(days), Datum::Int64(count)) => {
            let sum = i128::from(*days) + i128::from(*count) * i128::from(sign);
            to_date(day(sum)?).map(Datum::Date)
        }
        (Datum::Date(days), Datum::Interval(step)) => {
            let step = step.times(sign)?;
            let whole_days = (step.nanos() / i128::from(DAY_NANOS)) as i64;
            let sum =
                by_calendar(day(*days)?, &step).and_then(|sum| add(sum, whole_days, Unit::Day));
            to_date(sum.ok_or_else(|| outside("DATE"))?).map(Datum::Date)
        }
        (Datum::Timestamp(at), Datum::Interval(step)) => {
            moved_time(*at, &step.times(sign)?, clocks).map(Datum::Timestamp)
        }
        // A time of day wraps around at midnight.
        (Datum::Time(_), Datum::Interval(step)) => {
            let sum = nanos(start)? + step.nanos() * i128::from(sign);
            Ok(Datum::Time((sum.rem_euclid(DAY_NANOS.into()) / 1_000) as i64))
        }
        (Datum::Interval(start), Datum::Interval(step)) => {
            start.plus(step.times(sign)?).map(Datum::from)
        }
        _ => Err(unchecked()),
    }
}

fn moved_time(mut at: Timestamp, step: &Interval, clocks: Clocks) -> Result<Timestamp> {
    if (step.months, step.days) != (0, 0) {
        let local = clocks.local(at.micros)?;
        let date = by_calendar(local.date(), step).ok_or_else(|| outside("TIMESTAMP"))?;
        at.micros = clocks.timestamp(micros_of(date.and_time(local.time())))?;
    }
    super::from_nanos(at.total_nanos() + step.nanos())
}

/// Adds the months of an interval, and then its days.
fn by_calendar(date: NaiveDate, step: &Interval) -> Option<NaiveDate> {
    add(add(date, step.months.into(), Unit::Months(1))?, step.days.into(), Unit::Day)
}
