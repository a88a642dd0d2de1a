//! `EXTRACT`.

use super::calendar::weekday;
use super::conversions::lenient_timestamp;
use super::offsets::Clocks;
use super::stamps::names_zone;
use super::zone_argument;
use crate::declarations::Declaration;
use crate::functions::{out_of_range, unchecked};
use crate::{Datum, Function, Interval};
use chrono::{Datelike, NaiveDateTime, TimeDelta, Timelike};
use tables::Error;
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[spanner("EXTRACT")
        .help(
            Group::Time,
            "part FROM time [AT TIME ZONE zone]",
            "a part such as YEAR, WEEK or HOUR",
        )
        .example("EXTRACT(YEAR FROM DATE '2024-02-29')", "2024")
        .shown_as(&[
            "(unit FROM DATE) -> INT64",
            "(unit FROM TIMESTAMP) -> INT64",
            "(unit FROM INTERVAL) -> INT64",
        ])
        .bound_by(Binding::Special)]
};

const SECOND_NANOS: i128 = 1_000_000_000;

/// `EXTRACT(part FROM value [AT TIME ZONE zone])`. The part is a string in upper case.
pub static EXTRACT: Function = Function::new("EXTRACT", |call, of| {
    let part = of[0].text()?;
    let (at, clocks) = match &of[1] {
        Datum::Interval(interval) => return of_interval(part, *interval),
        Datum::Time(micros) => {
            return of_interval(part, Interval::new([0, 0, i128::from(*micros) * 1_000])?);
        }
        time @ Datum::String(text) if !names_zone(text) => {
            (lenient_timestamp(time, None)?, Clocks::UTC)
        }
        date @ Datum::Date(_) => (lenient_timestamp(date, None)?, Clocks::UTC),
        time => (lenient_timestamp(time, None)?, zone_argument(call, of.get(2))?),
    };
    if part == "EPOCH" {
        return Ok(Datum::Float64(at.micros as f64 / 1e6));
    }
    let local = clocks.local(at.micros)? + TimeDelta::nanoseconds(at.nanos.into());
    let unknown = || out_of_range(format!("EXTRACT does not accept {part}"));
    of_time(part, local).map(Datum::Int64).ok_or_else(unknown)
});

/// `EXTRACT(part FROM later - earlier)`, which counts the whole difference in the unit.
pub static EXTRACT_TOTAL: Function = Function::new("EXTRACT", |_, of| {
    let part = of[0].text()?;
    let Datum::Interval(difference) = of[1] else { return Err(unchecked()) };
    let unit = match part {
        "ISOWEEK" => Interval::of_unit("WEEK"),
        "YEAR" | "YEARS" | "MONTH" | "MONTHS" | "WEEK" | "QUARTER" => None,
        "MILLISECOND" | "MICROSECOND" | "NANOSECOND" => None,
        _ => Interval::of_unit(part),
    };
    let Some(unit) = unit else { return of_interval(part, difference) };
    let count = i64::try_from(difference.length() / unit.length());
    count.map(Datum::Int64).map_err(|_| out_of_range("INT64 overflow"))
});

/// Whether `EXTRACT(WEEK(name) FROM …)` accepts a name.
pub fn is_weekday(name: &str) -> bool {
    weekday(name).is_some()
}

fn of_time(part: &str, at: NaiveDateTime) -> Option<i64> {
    let number = match part {
        "YEAR" | "YEARS" => return Some(at.year().into()),
        "ISOYEAR" => return Some(at.iso_week().year().into()),
        "DECADE" => at.year_ce().1 / 10,
        "CENTURY" => at.year_ce().1.div_ceil(100),
        "MILLENNIUM" => at.year_ce().1.div_ceil(1_000),
        "QUARTER" => at.month0() / 3 + 1,
        "MONTH" | "MONTHS" => at.month(),
        "ISOWEEK" | "WEEKS" => at.iso_week().week(),
        "DAY" | "DAYS" => at.day(),
        "DAYOFYEAR" | "DOY" => at.ordinal(),
        "DAYOFWEEK" => at.weekday().number_from_sunday(),
        "DOW" => at.weekday().num_days_from_sunday(),
        "ISODOW" => at.weekday().number_from_monday(),
        "HOUR" | "HOURS" => at.hour(),
        "MINUTE" | "MINUTES" => at.minute(),
        "SECOND" | "SECONDS" => at.second(),
        _ if part.starts_with("WEEK") => {
            // The days of a year before the first day of its first week are in week 0.
            let first = part.strip_prefix("WEEK(").map_or("SUNDAY", |of| of.trim_end_matches(')'));
            (at.ordinal() + 6 - at.weekday().days_since(weekday(first)?)) / 7
        }
        _ => {
            let nanos = i128::from(at.second()) * SECOND_NANOS + i128::from(at.nanosecond());
            return fraction(part, nanos)?.try_into().ok();
        }
    };
    Some(number.into())
}

/// Counts a unit below the second. A singular counts from the start of the second, and a plural
/// counts all of `nanos`.
fn fraction(part: &str, nanos: i128) -> Option<i128> {
    let (unit, nanos) = part.strip_suffix('S').map_or((part, nanos % SECOND_NANOS), |u| (u, nanos));
    match unit {
        "MILLISECOND" => Some(nanos / 1_000_000),
        "MICROSECOND" => Some(nanos / 1_000),
        "NANOSECOND" => Some(nanos),
        _ => None,
    }
}

fn of_interval(part: &str, of: Interval) -> Result<Datum> {
    let [months, days, nanos] = of.fields();
    let seconds = nanos / SECOND_NANOS;
    let number = match part {
        "EPOCH" => return Ok(Datum::Float64((of.length() / 1_000) as f64 / 1e6)),
        "YEAR" | "YEARS" => Some(months / 12),
        "MONTH" | "MONTHS" => Some(months % 12),
        "ISOWEEK" | "WEEKS" => Some(days / 7),
        "DAY" | "DAYS" => Some(days),
        "HOUR" | "HOURS" => Some(seconds / 3_600),
        "MINUTE" | "MINUTES" => Some(seconds / 60 % 60),
        "SECOND" | "SECONDS" => Some(seconds % 60),
        _ => fraction(part, nanos % (60 * SECOND_NANOS)),
    };
    let number = number.ok_or_else(|| Error::type_error(format!("the interval has no {part}")))?;
    Ok(Datum::Int64(number as i64))
}
