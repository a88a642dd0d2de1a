//! `EXTRACT`.

use super::calendar::weekday;
use super::conversions::lenient_timestamp;
use super::stamps::names_zone;
use super::{day, micros_of, utc, zone_argument};
use crate::functions::out_of_range;
use crate::{Datum, Function, Interval};
use chrono::{Datelike, NaiveDateTime, Timelike};
use tables::Error;
use tables::internal::Result;

const SECOND_NANOS: i128 = 1_000_000_000;

/// `EXTRACT(part FROM value [AT TIME ZONE zone])`. The part is a string in upper case.
pub static EXTRACT: Function = Function::new("EXTRACT", |call, of| {
    let part = of[0].text()?;
    let local = match &of[1] {
        Datum::Interval(interval) => return of_interval(part, interval),
        Datum::Date(days) => day(*days)?.into(),
        Datum::String(text) if !names_zone(text) => utc(lenient_timestamp(&of[1], None)?)?,
        time if part == "EPOCH" => utc(lenient_timestamp(time, None)?)?,
        time => zone_argument(call, of.get(2))?.local(lenient_timestamp(time, None)?)?,
    };
    if part == "EPOCH" {
        return Ok(Datum::Float64(micros_of(local) as f64 / 1e6));
    }
    let unknown = || out_of_range(format!("EXTRACT does not accept {part}"));
    of_time(part, local).map(Datum::Int64).ok_or_else(unknown)
});

/// Whether `EXTRACT(WEEK(name) FROM …)` accepts a name.
pub fn is_weekday(name: &str) -> bool {
    weekday(name).is_some()
}

fn of_time(part: &str, at: NaiveDateTime) -> Option<i64> {
    let number = match part {
        "YEAR" | "YEARS" => return Some(at.year().into()),
        "ISOYEAR" => return Some(at.iso_week().year().into()),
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

/// A difference of timestamps counts its whole length in the unit. Another interval returns a field.
fn of_interval(part: &str, of: &Interval) -> Result<Datum> {
    let nanos = if of.is_difference { of.length() } else { of.nanos.into() };
    let within = |count: i128, whole: i128| if of.is_difference { count } else { count % whole };
    let number = match part {
        "EPOCH" => {
            let days = f64::from(of.months) * 30.0 + f64::from(of.days);
            return Ok(Datum::Float64(days * 86_400.0 + of.nanos as f64 / 1e9));
        }
        "YEAR" | "YEARS" if !of.is_difference => Some((of.months / 12).into()),
        "MONTH" | "MONTHS" if !of.is_difference => Some((of.months % 12).into()),
        "ISOWEEK" | "WEEKS" => Some((of.days / 7).into()),
        "DAY" | "DAYS" => Some(of.days.into()),
        "HOUR" | "HOURS" => Some(nanos / SECOND_NANOS / 3_600),
        "MINUTE" | "MINUTES" => Some(within(nanos / SECOND_NANOS / 60, 60)),
        "SECOND" | "SECONDS" => Some(within(nanos / SECOND_NANOS, 60)),
        _ => fraction(part, within(nanos, 60 * SECOND_NANOS)),
    };
    let number = number.ok_or_else(|| Error::type_error(format!("the interval has no {part}")))?;
    i64::try_from(number).map(Datum::Int64).map_err(|_| out_of_range("INT64 overflow"))
}
