//! Date and time functions that take a unit, such as `DATE_ADD` and `TIMESTAMP_TRUNC`.
//!
//! The unit is an argument: a string in upper case, such as `MONTH` or `WEEK(MONDAY)`.

use super::conversions::lenient_timestamp;
use super::offsets::Clocks;
use super::{as_date, as_timestamp, day, in_range, micros_of, outside, to_date, zone_argument};
use crate::declarations::Declaration;
use crate::functions::arrays::GENERATED_MAX;
use crate::functions::{casts, out_of_range, unchecked};
use crate::{Call, Datum, Function, Type};
use chrono::{Datelike, Days, Months, NaiveDate, TimeDelta, Weekday};
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("ADDDATE")
            .help(
                Group::Time,
                "date, days",
                "the date plus days; also as DATE_ADD, with an INTERVAL",
            )
            .example("ADDDATE(DATE '2024-02-28', 2)", "2024-03-01")
            .shown_as(&["(DATE, INT64) -> DATE", "(DATE, INTERVAL INT64 unit) -> DATE"])
            .bound_by(Binding::Time),
        spanner("DATE_ADD")
            .help(
                Group::Time,
                "date, INTERVAL count unit",
                "the date plus days, weeks, months or years",
            )
            .example("DATE_ADD(DATE '2024-01-31', INTERVAL 1 MONTH)", "2024-02-29")
            .shown_as(&["(DATE, INTERVAL INT64 unit) -> DATE"])
            .bound_by(Binding::Time),
        spanner("DATE_DIFF")
            .help(
                Group::Time,
                "end, start, unit",
                "the number of unit boundaries between two dates",
            )
            .example("DATE_DIFF(DATE '2024-03-01', DATE '2024-02-01', DAY)", "29")
            .shown_as(&["(DATE, DATE, unit) -> INT64"])
            .bound_by(Binding::Time),
        spanner("DATE_SUB")
            .help(
                Group::Time,
                "date, INTERVAL count unit",
                "the date minus days, weeks, months or years",
            )
            .example("DATE_SUB(DATE '2024-03-01', INTERVAL 1 DAY)", "2024-02-29")
            .shown_as(&["(DATE, INTERVAL INT64 unit) -> DATE"])
            .bound_by(Binding::Time),
        spanner("DATE_TRUNC")
            .help(Group::Time, "date, unit", "the first day of the week, month, quarter or year")
            .example("DATE_TRUNC(DATE '2024-02-29', MONTH)", "2024-02-01")
            .shown_as(&["(DATE, unit) -> DATE"])
            .bound_by(Binding::Time),
        spanner("GENERATE_DATE_ARRAY")
            .help(Group::Time, "first, last[, INTERVAL count unit]", "an array of dates")
            .example(
                "GENERATE_DATE_ARRAY('2024-01-01', '2024-03-01', INTERVAL 1 MONTH)",
                r#"["2024-01-01","2024-02-01","2024-03-01"]"#,
            )
            .shown_as(&["(DATE, DATE[, INTERVAL INT64 unit]) -> ARRAY<DATE>"])
            .bound_by(Binding::Time),
        spanner("SUBDATE")
            .help(
                Group::Time,
                "date, days",
                "the date minus days; also as DATE_SUB, with an INTERVAL",
            )
            .example("SUBDATE(DATE '2024-03-01', 2)", "2024-02-28")
            .shown_as(&["(DATE, INT64) -> DATE", "(DATE, INTERVAL INT64 unit) -> DATE"])
            .bound_by(Binding::Time),
        spanner("TIMESTAMP_ADD")
            .help(Group::Time, "time, INTERVAL count unit", "the time plus days or smaller units")
            .example("DATE(TIMESTAMP_ADD(TIMESTAMP '2024-02-29', INTERVAL 24 HOUR))", "2024-03-01")
            .shown_as(&["(TIMESTAMP, INTERVAL INT64 unit) -> TIMESTAMP"])
            .bound_by(Binding::Time),
        spanner("TIMESTAMP_DIFF")
            .help(Group::Time, "end, start, unit", "the number of whole units between two times")
            .example("TIMESTAMP_DIFF(TIMESTAMP '2024-03-01', TIMESTAMP '2024-02-28', HOUR)", "48")
            .shown_as(&["(TIMESTAMP, TIMESTAMP, unit) -> INT64"])
            .bound_by(Binding::Time),
        spanner("TIMESTAMP_SUB")
            .help(Group::Time, "time, INTERVAL count unit", "the time minus days or smaller units")
            .example("DATE(TIMESTAMP_SUB(TIMESTAMP '2024-03-01', INTERVAL 1 HOUR))", "2024-02-29")
            .shown_as(&["(TIMESTAMP, INTERVAL INT64 unit) -> TIMESTAMP"])
            .bound_by(Binding::Time),
        spanner("TIMESTAMP_TRUNC")
            .help(Group::Time, "time, unit[, zone]", "the start of the unit that contains the time")
            .example("TIMESTAMP_TRUNC('2024-02-29 12:34:56', HOUR)", "2024-02-29T12:00:00.000000Z")
            .shown_as(&["(TIMESTAMP, unit[, STRING]) -> TIMESTAMP"])
            .bound_by(Binding::Time),
    ]
};

/// `DATE_ADD(date, count, unit)`.
pub static DATE_ADD: Function = Function::new("DATE_ADD", |call, of| moved_date(call, of, 1));

/// `DATE_SUB(date, count, unit)`.
pub static DATE_SUB: Function = Function::new("DATE_SUB", |call, of| moved_date(call, of, -1));

/// `TIMESTAMP_ADD(time, count, unit)`.
pub static TIMESTAMP_ADD: Function =
    Function::new("TIMESTAMP_ADD", |call, of| moved_time(call, of, 1));

/// `TIMESTAMP_SUB(time, count, unit)`.
pub static TIMESTAMP_SUB: Function =
    Function::new("TIMESTAMP_SUB", |call, of| moved_time(call, of, -1));

/// `DATE_TRUNC(date, unit)`.
pub static DATE_TRUNC: Function = Function::new("DATE_TRUNC", |call, of| {
    let begin = begin(day(as_date(call, &of[0])?)?, unit(&of[1])?);
    to_date(begin.ok_or_else(|| outside("DATE"))?).map(Datum::Date)
});

/// `TIMESTAMP_TRUNC(time, unit[, zone])`.
pub static TIMESTAMP_TRUNC: Function = Function::new("TIMESTAMP_TRUNC", |call, of| {
    let at = as_timestamp(call, &of[0])?;
    let clocks = zone_argument(call, of.get(2))?;
    match unit(&of[1])? {
        Unit::Nanos(1) => Ok(at.into()),
        unit => truncate(at.micros, unit, clocks).map(Datum::from_micros),
    }
});

/// `DATE_DIFF(later, earlier, unit)`: the number of units that begin between two dates.
pub static DATE_DIFF: Function = Function::new("DATE_DIFF", |call, of| {
    let later = as_date(call, &of[0])?;
    let earlier = as_date(call, &of[1])?;
    let unit = of[2].text()?;
    Ok((number_of(later, unit)? - number_of(earlier, unit)?).into())
});

/// `TIMESTAMP_DIFF(later, earlier, unit)`: the number of whole units between two timestamps.
pub static TIMESTAMP_DIFF: Function = Function::new("TIMESTAMP_DIFF", |call, of| {
    let later = lenient_timestamp(&of[0], call.context.zone)?;
    let earlier = lenient_timestamp(&of[1], call.context.zone)?;
    let length = unit(&of[2])?.nanos().ok_or_else(unchecked)?;
    let count = (later.total_nanos() - earlier.total_nanos()) / i128::from(length);
    i64::try_from(count).map(Datum::Int64).map_err(|_| out_of_range("INT64 overflow"))
});

/// `GENERATE_DATE_ARRAY(first, last, step, unit)`.
pub static GENERATE_DATE_ARRAY: Function = Function::new("GENERATE_DATE_ARRAY", |call, of| {
    let first = day(as_date(call, &of[0])?)?;
    let last = day(as_date(call, &of[1])?)?;
    dates(first, last, count(&of[2])?, unit(&of[3])?)
});

/// A unit of time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Unit {
    /// A unit shorter than a day, with its length in nanoseconds.
    Nanos(i64),
    /// A day.
    Day,
    /// A week that begins on this day.
    Week(Weekday),
    /// A month, quarter or year, with its length in months.
    Months(u32),
    /// A year of whole weeks, as in ISO 8601.
    IsoYear,
}

impl Unit {
    /// Parses a unit such as `MONTH` or `WEEK(MONDAY)`.
    pub fn parse(text: &str) -> Option<Unit> {
        Some(match text {
            "NANOSECOND" => Unit::Nanos(1),
            "MICROSECOND" => Unit::Nanos(1_000),
            "MILLISECOND" => Unit::Nanos(1_000_000),
            "SECOND" => Unit::Nanos(1_000_000_000),
            "MINUTE" => Unit::Nanos(60_000_000_000),
            "HOUR" => Unit::Nanos(3_600_000_000_000),
            "DAY" => Unit::Day,
            "WEEK" => Unit::Week(Weekday::Sun),
            "ISOWEEK" => Unit::Week(Weekday::Mon),
            "MONTH" => Unit::Months(1),
            "QUARTER" => Unit::Months(3),
            "YEAR" => Unit::Months(12),
            "ISOYEAR" => Unit::IsoYear,
            other => Unit::Week(weekday(other.strip_prefix("WEEK(")?.strip_suffix(')')?)?),
        })
    }

    /// The length in nanoseconds of a day or a smaller unit. A day counts as 24 hours.
    pub fn nanos(self) -> Option<i64> {
        match self {
            Unit::Nanos(nanos) => Some(nanos),
            Unit::Day => Some(super::DAY_NANOS),
            Unit::Week(_) | Unit::Months(_) | Unit::IsoYear => None,
        }
    }

    /// Whether `DATE_ADD` accepts the unit.
    pub fn moves_dates(self) -> bool {
        matches!(self, Unit::Day | Unit::Week(Weekday::Sun) | Unit::Months(_))
    }
}

/// Returns the weekday with this English name.
pub fn weekday(name: &str) -> Option<Weekday> {
    // Refuse abbreviations such as `Mon`, which chrono accepts.
    name.parse().ok().filter(|_| name.len() > 3)
}

fn unit(of: &Datum) -> Result<Unit> {
    Unit::parse(of.text()?).ok_or_else(unchecked)
}

/// Converts the number in `INTERVAL number unit`.
fn count(of: &Datum) -> Result<i64> {
    casts::cast(of, &Type::Int64, None)?.int()
}

fn moved_date(call: &Call<'_>, of: &[Datum], sign: i64) -> Result<Datum> {
    let at = day(as_date(call, &of[0])?)?;
    let unit = unit(&of[2])?;
    let sum = count(&of[1])?.checked_mul(sign).and_then(|count| add(at, count, unit));
    to_date(sum.ok_or_else(|| outside("DATE"))?).map(Datum::Date)
}

fn moved_time(call: &Call<'_>, of: &[Datum], sign: i128) -> Result<Datum> {
    let at = as_timestamp(call, &of[0])?;
    let length = unit(&of[2])?.nanos().ok_or_else(unchecked)?;
    let nanos = sign * i128::from(count(&of[1])?) * i128::from(length);
    super::from_nanos(at.total_nanos() + nanos).map(Datum::Timestamp)
}

/// Adds days, weeks or months. If the resulting month has too few days, clamps the date to its last
/// day.
pub(super) fn add(at: NaiveDate, count: i64, unit: Unit) -> Option<NaiveDate> {
    match unit {
        Unit::Day => at.checked_add_signed(TimeDelta::try_days(count)?),
        Unit::Week(_) => at.checked_add_signed(TimeDelta::try_weeks(count)?),
        Unit::Months(months) => {
            let count = count.checked_mul(months.into())?;
            let months = Months::new(u32::try_from(count.unsigned_abs()).ok()?);
            if count < 0 { at.checked_sub_months(months) } else { at.checked_add_months(months) }
        }
        Unit::Nanos(_) | Unit::IsoYear => None,
    }
}

/// Returns the first day of the week, month or other unit that contains a date.
fn begin(date: NaiveDate, unit: Unit) -> Option<NaiveDate> {
    match unit {
        Unit::Nanos(_) | Unit::Day => Some(date),
        Unit::Week(first) => {
            date.checked_sub_days(Days::new(date.weekday().days_since(first).into()))
        }
        Unit::Months(months) => {
            let month = date.month0() / months * months;
            NaiveDate::from_ymd_opt(date.year(), month + 1, 1)
        }
        Unit::IsoYear => NaiveDate::from_isoywd_opt(date.iso_week().year(), 1, Weekday::Mon),
    }
}

/// Returns the start of the hour, day or other unit of local time that contains a timestamp.
fn truncate(at: i64, unit: Unit, clocks: Clocks) -> Result<i64> {
    let local = clocks.local(at)?;
    if let Unit::Nanos(nanos) = unit {
        // A local time occurs twice when clocks are set back. So subtract from the timestamp
        // instead of converting the truncated local time to a timestamp.
        return in_range(at - micros_of(local).rem_euclid(nanos / 1_000));
    }
    let begin = begin(local.date(), unit).ok_or_else(|| outside("TIMESTAMP"))?;
    clocks.timestamp(micros_of(begin.into()))
}

/// Returns the sequential number of the day, week, month or other unit that contains the date.
/// `DATE_DIFF` is the difference between two such numbers.
fn number_of(days: i32, unit: &str) -> Result<i64> {
    let date = day(days)?;
    let days = i64::from(days);
    Ok(match Unit::parse(unit) {
        Some(Unit::Day) => days,
        // 1970-01-01 was a Thursday.
        Some(Unit::Week(first)) => (days + i64::from(Weekday::Thu.days_since(first))).div_euclid(7),
        Some(Unit::Months(months)) => {
            (i64::from(date.year()) * 12 + i64::from(date.month0())).div_euclid(months.into())
        }
        Some(Unit::IsoYear) => i64::from(date.iso_week().year()),
        Some(Unit::Nanos(_)) | None => {
            return Err(out_of_range(format!("DATE_DIFF does not accept {unit}"))
                .with_hint("use DAY, WEEK, ISOWEEK, MONTH, QUARTER, YEAR or ISOYEAR"));
        }
    })
}

/// Returns the dates from `first` to `last`, at intervals of `step` units.
fn dates(first: NaiveDate, last: NaiveDate, step: i64, unit: Unit) -> Result<Datum> {
    if step == 0 {
        return Err(out_of_range("GENERATE_DATE_ARRAY needs a step other than 0"));
    }
    let is_within = |date: &NaiveDate| if step > 0 { *date <= last } else { *date >= last };
    let mut dates = Vec::new();
    let mut next = Some(first).filter(is_within);
    while let Some(date) = next {
        if dates.len() == GENERATED_MAX {
            let error = format!("GENERATE_DATE_ARRAY returns at most {GENERATED_MAX} dates");
            return Err(out_of_range(error));
        }
        dates.push(Datum::Date(to_date(date)?));
        next = add(date, step, unit).filter(is_within);
    }
    Ok(dates.into())
}
