//! Functions of dates, timestamps and intervals.
//!
//! | module | functions |
//! |---|---|
//! | [`conversions`] | `DATE`, `TIMESTAMP`, `STRING`, `UNIX_DATE`, `CURRENT_DATE` and the like |
//! | [`calendar`] | `DATE_ADD`, `TIMESTAMP_TRUNC` and others that take a unit |
//! | `civil` | `AGE` and `MAKE_TIMESTAMP` |
//! | `templates` | formats such as `YYYY-MM-DD` |
//! | [`parts`] | `EXTRACT` |
//! | [`formats`], [`parsing`] | `FORMAT_DATE`, `PARSE_DATE` and their twins for timestamps |
//! | [`arithmetic`] | `+` and `-` |
//! | [`intervals`] | `MAKE_INTERVAL`, `JUSTIFY_DAYS` and the like, `*` and `/` |
//!
//! Many of them accept a string for a date or a timestamp. They convert it themselves, so that the
//! prefix `SAFE.` also covers the conversion.

pub mod arithmetic;
pub mod calendar;
pub(crate) mod civil;
pub mod conversions;
pub mod formats;
pub mod intervals;
pub mod offsets;
pub mod parsing;
pub mod parts;
pub(crate) mod stamps;
pub(crate) mod templates;

pub use stamps::{names_zone, offset, read_timestamp, timestamp_text};

use super::{casts, out_of_range, unchecked};
use crate::{Call, Datum, Timestamp, Type, Zone};
use chrono::{DateTime, Datelike, NaiveDate, NaiveDateTime};
use offsets::Clocks;
use tables::Error;
use tables::Result;

/// The first and the last microsecond of the years 1 to 9999.
const MICROS_MIN: i64 = -62_135_596_800_000_000;
const MICROS_MAX: i64 = 253_402_300_799_999_999;

const DAY_MICROS: i64 = 86_400_000_000;
pub(crate) const DAY_NANOS: i64 = DAY_MICROS * 1_000;

/// Returns the date of a timestamp in a default time zone.
///
/// # Errors
/// `OutOfRange` if the date is not in the years 1 to 9999.
pub fn date_of(micros: i64, zone: Option<&Zone>) -> Result<i32> {
    to_date(Clocks::of(zone).local(micros)?.date())
}

/// Returns the microseconds since midnight that clocks show in a default time zone.
pub(super) fn time_of(micros: i64, zone: Option<&Zone>) -> Result<i64> {
    Ok(micros_of(Clocks::of(zone).local(micros)?).rem_euclid(DAY_MICROS))
}

/// Returns the time at which a date begins in a default time zone.
///
/// # Errors
/// `OutOfRange` if the time is not in the years 1 to 9999.
pub fn start_of_day(days: i32, zone: Option<&Zone>) -> Result<i64> {
    Clocks::of(zone).timestamp(i64::from(days).saturating_mul(DAY_MICROS))
}

/// Converts an argument to a DATE as `CAST` does.
fn as_date(call: &Call<'_>, of: &Datum) -> Result<i32> {
    match casts::cast(of, &Type::Date, call.context.zone)? {
        Datum::Date(days) => Ok(days),
        _ => Err(unchecked()),
    }
}

/// Converts an argument to a TIMESTAMP as `CAST` does.
fn as_timestamp(call: &Call<'_>, of: &Datum) -> Result<Timestamp> {
    match casts::cast(of, &Type::Timestamp, call.context.zone)? {
        Datum::Timestamp(at) => Ok(at),
        _ => Err(unchecked()),
    }
}

/// Returns the zone that an optional argument names, or else the default time zone.
fn zone_argument(call: &Call<'_>, of: Option<&Datum>) -> Result<Clocks> {
    let Some(of) = of else { return Ok(Clocks::of(call.context.zone)) };
    let name = of.text()?;
    stamps::zone(name).ok_or_else(|| {
        out_of_range(format!("`{name}` is not a time zone"))
            .with_hint("use a name such as 'UTC' or 'America/New_York'")
    })
}

/// The error for a result outside the years 1 to 9999. `kind` is `DATE` or `TIMESTAMP`.
pub(crate) fn outside(kind: &str) -> Error {
    out_of_range(format!("the result is not a {kind} of the years 1 to 9999"))
}

/// The time that is a number of nanoseconds after the start of 1970, in the years 1 to 9999.
pub(crate) fn from_nanos(nanos: i128) -> Result<Timestamp> {
    let micros = in_range(nanos.div_euclid(1_000))?;
    Ok(Timestamp { micros, nanos: nanos.rem_euclid(1_000) as u16 })
}

/// Checks that a number of microseconds since 1970 is a TIMESTAMP.
pub(crate) fn in_range(micros: impl TryInto<i64>) -> Result<i64> {
    let micros = micros.try_into().ok().filter(|at| (MICROS_MIN..=MICROS_MAX).contains(at));
    micros.ok_or_else(|| outside("TIMESTAMP"))
}

/// Returns the date and time of day of a TIMESTAMP in UTC.
pub(crate) fn utc(micros: i64) -> Result<NaiveDateTime> {
    let at = DateTime::from_timestamp_micros(micros).ok_or_else(|| outside("TIMESTAMP"))?;
    Ok(at.naive_utc())
}

/// The inverse of [`utc`].
pub(crate) fn micros_of(at: NaiveDateTime) -> i64 {
    at.and_utc().timestamp_micros()
}

/// Returns the calendar day that is a number of days after 1970-01-01.
pub(crate) fn day(days: impl TryInto<i32>) -> Result<NaiveDate> {
    days.try_into().ok().and_then(NaiveDate::from_epoch_days).ok_or_else(|| outside("DATE"))
}

/// Converts a calendar day to a DATE.
pub(crate) fn to_date(date: NaiveDate) -> Result<i32> {
    if (1..=9999).contains(&date.year()) { Ok(date.to_epoch_days()) } else { Err(outside("DATE")) }
}
