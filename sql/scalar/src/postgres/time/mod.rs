//! Dates, times, timestamps and intervals. A `timestamp` is stored as the same clock time in UTC.

pub(super) mod arithmetic;
mod fields;
pub mod input;
pub mod intervals;
mod templates;
pub(crate) mod zones;

use super::signature::{Row, sql, strict, varying};
use super::{casts, invalid_parameter, numbers};
use crate::Volatility::{Statement, Volatile};
use crate::functions::time::offsets::Clocks;
use crate::{Call, Datum, Interval, Type, Zone};
use arithmetic::{moved, scaled, sum};
use chrono::{DateTime, Datelike, NaiveDate, NaiveDateTime};
use tables::postgres::{BaseType, SqlState};
use tables::{Error, Result, Value};

/// A second, in microseconds. So are the next three.
pub const SECOND: i64 = 1_000_000;
/// A minute.
pub const MINUTE: i64 = 60 * SECOND;
/// An hour.
pub const HOUR: i64 = 60 * MINUTE;
/// A day.
pub const DAY: i64 = 24 * HOUR;
/// The first day of the year 1, and that of the year 10000.
const DAYS: std::ops::Range<i64> = -719_162..2_932_897;

const MOVED: &str = "T interval > T for timestamp timestamptz";
const INTERVALS: &str = "interval interval > interval";

/// A period includes its start, but not its end. It may have them in any order.
const OVERLAPS: &str = "CASE WHEN least(a1, a2) > least(a3, a4) AND least(a1, a2) < greatest(a3, a4) \
    OR least(a3, a4) > least(a1, a2) AND least(a3, a4) < greatest(a1, a2) THEN true \
    WHEN num_nulls(a1, a2, a3, a4) = 0 THEN least(a1, a2) = least(a3, a4) END";

pub(super) static ROWS: &[Row] = &[
    sql("overlaps", "timestamptz timestamptz timestamptz timestamptz > bool", OVERLAPS),
    sql(
        "overlaps",
        "timestamptz interval timestamptz interval > bool",
        "(a1, a1 + a2) OVERLAPS (a3, a3 + a4)",
    ),
    sql("overlaps", "timestamp timestamp timestamp timestamp > bool", OVERLAPS),
    sql(
        "overlaps",
        "timestamp interval timestamp interval > bool",
        "(a1, a1 + a2) OVERLAPS (a3, a3 + a4)",
    ),
    sql("overlaps", "time time time time > bool", OVERLAPS),
    sql("overlaps", "time interval time interval > bool", "(a1, a1 + a2) OVERLAPS (a3, a3 + a4)"),
    varying("now current_timestamp transaction_timestamp", "> timestamptz", Statement, |c, _| {
        timestamp(now(c.context))
    }),
    varying("statement_timestamp", "> timestamptz", Statement, |c, _| timestamp(c.context.now)),
    varying("clock_timestamp", "> timestamptz", Volatile, |c, _| timestamp(c.context.now)),
    sql("current_date", "> date", "now()::date"),
    sql("localtimestamp", "> timestamp", "now()::timestamp"),
    sql("localtime", "> time", "now()::time"),
    strict("+", "date int4 > date", |_, a| date(a[0].micros()? / DAY + a[1].int()?)),
    strict("-", "date int4 > date", |_, a| date(a[0].micros()? / DAY - a[1].int()?)),
    sql("+", "int4 date > date", "a2 + a1"),
    strict("-", "date date > int4", |_, a| Ok(((a[0].micros()? - a[1].micros()?) / DAY).into())),
    sql("+", "date interval > timestamp", "a1::timestamp + a2"),
    sql("-", "date interval > timestamp", "a1::timestamp - a2"),
    strict("+", "date time > timestamp", |_, a| timestamp(a[0].micros()? + a[1].micros()?)),
    sql("+", "T date > timestamp for time interval", "a2 + a1"),
    strict("+", MOVED, |c, a| moved(a[0].micros()?, a[1].span()?, 1, own_clocks(c, 0))),
    strict("-", MOVED, |c, a| moved(a[0].micros()?, a[1].span()?, -1, own_clocks(c, 0))),
    sql("+", "interval T > T for time timestamp timestamptz", "a2 + a1"),
    strict("+", "time interval > time", |_, a| {
        Ok(Datum::Time((a[0].micros()? + a[1].span()?.micros() % DAY).rem_euclid(DAY)))
    }),
    strict("-", "time interval > time", |_, a| {
        Ok(Datum::Time((a[0].micros()? - a[1].span()?.micros() % DAY).rem_euclid(DAY)))
    }),
    strict("-", "time time > interval", |_, a| {
        Ok(Interval::exact(0, 0, a[0].micros()? - a[1].micros()?).into())
    }),
    strict("-", "T T > interval for timestamp timestamptz", |_, a| {
        let micros = a[0].micros()? - a[1].micros()?;
        Ok(Interval::exact(0, (micros / DAY) as i32, micros % DAY).into())
    }),
    strict("+", INTERVALS, |_, a| Ok(sum(a[0].span()?, a[1].span()?, 1)?.into())),
    strict("-", INTERVALS, |_, a| Ok(sum(a[0].span()?, a[1].span()?, -1)?.into())),
    strict("-", "interval > interval", |_, a| {
        Ok(sum(Interval::default(), a[0].span()?, -1)?.into())
    }),
    strict("*", "interval float8 > interval", |_, a| {
        let factor = a[1].float()?;
        Ok(scaled(a[0].span()?, |field| field * factor)?.into())
    }),
    sql("*", "float8 interval > interval", "a2 * a1"),
    strict("/", "interval float8 > interval", |_, a| match a[1].float()? {
        0.0 => Err(super::division_by_zero()),
        divisor => Ok(scaled(a[0].span()?, |field| field / divisor)?.into()),
    }),
    strict("justify_hours", "interval > interval", |_, a| {
        arithmetic::justified(a[0].span()?, true, false)
    }),
    strict("justify_days", "interval > interval", |_, a| {
        arithmetic::justified(a[0].span()?, false, true)
    }),
    strict("justify_interval", "interval > interval", |_, a| {
        arithmetic::justified(a[0].span()?, true, true)
    }),
    strict("age", "T T > interval for timestamp timestamptz", |c, a| {
        arithmetic::age(local(c, a, 0)?, local(c, a, 1)?)
    }),
    sql("age", "timestamp > interval", "age(current_date::timestamp, a1)"),
    sql("age", "timestamptz > interval", "age(current_date::timestamptz, a1)"),
    strict(
        "extract",
        "text T > numeric for date time timestamp timestamptz interval",
        fields::extract,
    ),
    strict("date_part", "text T > float8 for time timestamp timestamptz interval", |c, a| {
        match fields::extract(c, a)? {
            Datum::Null => Ok(Datum::Null),
            number => casts::number(&number, BaseType::Float8),
        }
    }),
    sql("date_part", "text date > float8", "date_part(a1, a2::timestamp)"),
    strict("date_trunc", "text T > T for timestamp timestamptz", |c, a| {
        fields::truncated(a, own_clocks(c, 1))
    }),
    strict("date_trunc", "text timestamptz text > timestamptz", |_, a| {
        fields::truncated(a, zone_named(&a[2])?)
    }),
    strict("date_trunc", "text interval > interval", |_, a| fields::truncated_interval(a)),
    strict("date_bin", "interval T T > T for timestamp timestamptz", |_, a| {
        arithmetic::binned(a[0].span()?, a[1].micros()?, a[2].micros()?)
    }),
    strict("timezone", "T timestamptz > timestamp for text interval", |_, a| {
        timestamp(to_local(a[1].micros()?, zone_named(&a[0])?))
    }),
    strict("timezone", "T timestamp > timestamptz for text interval", |_, a| {
        timestamp(to_utc(a[1].micros()?, zone_named(&a[0])?))
    }),
    // Literals have only microseconds.
    strict("timestamp_with_nanos", "text > timestamptz", |_, a| {
        Ok(Datum::from(&tables::Value::parse_exact(a[0].text()?, &tables::Type::Timestamp)?))
    }),
    strict("make_date", "int4 int4 int4 > date", |_, a| date(made_day(a)?)),
    strict("make_time", "int4 int4 float8 > time", |_, a| made_time(a).map(Datum::Time)),
    strict("make_timestamp", "int4 int4 int4 int4 int4 float8 > timestamp", |_, a| {
        timestamp(made_day(a)? * DAY + made_time(&a[3..])?)
    }),
    sql(
        "make_timestamptz",
        "int4 int4 int4 int4 int4 float8 > timestamptz",
        "make_timestamp(a1, a2, a3, a4, a5, a6)::timestamptz",
    ),
    strict("make_interval", "int4? int4? int4? int4? int4? int4? float8? > interval", |_, a| {
        arithmetic::made(a)
    }),
    strict("to_timestamp", "float8 > timestamptz", |_, a| match a[0].float()? {
        seconds if seconds.is_infinite() => Err(infinite()),
        seconds if seconds.is_nan() => Err(out_of_range("timestamp")),
        seconds => timestamp((seconds * 1e6).round_ties_even() as i64),
    }),
    strict("to_timestamp", "text text > timestamptz", |c, a| {
        let (local, offset) = templates::read(a[0].text()?, a[1].text()?)?;
        timestamp(to_utc(local, offset.map_or(clocks(c.context.zone), Clocks::Fixed)))
    }),
    strict("to_date", "text text > date", |_, a| {
        date(templates::read(a[0].text()?, a[1].text()?)?.0.div_euclid(DAY))
    }),
    strict("to_char", "T text > text for timestamp timestamptz", |c, a| {
        templates::write(a[0].micros()?, own_clocks(c, 0), a[1].text()?)
    }),
    strict("isfinite", "T > bool for date timestamp timestamptz interval", |_, _| Ok(true.into())),
    strict("generate_series", "T T interval > set T for timestamp timestamptz", series),
];

pub(super) fn out_of_range(what: &str) -> Error {
    SqlState::DatetimeFieldOverflow.error(format!("{what} out of range"))
}

pub(super) fn infinite() -> Error {
    Error::unsupported("infinite dates and times are not supported")
}

/// The date that is a number of days after the start of 1970.
pub(super) fn date(days: i64) -> Result<Datum> {
    DAYS.contains(&days).then_some(Datum::Date(days as i32)).ok_or_else(|| out_of_range("date"))
}

pub(super) fn timestamp(micros: i64) -> Result<Datum> {
    DAYS.contains(&micros.div_euclid(DAY))
        .then(|| Datum::from_micros(micros))
        .ok_or_else(|| out_of_range("timestamp"))
}

fn now(context: &crate::Context<'_>) -> i64 {
    context.connection.map_or(context.now, |connection| connection.transaction_start(context.now))
}

pub(super) fn clocks(zone: Option<&Zone>) -> Clocks {
    Clocks::of(zone)
}

/// The session's zone if the argument at `index` has a zone, and else UTC.
fn own_clocks(call: &Call<'_>, index: usize) -> Clocks {
    clocks(call.context.zone.filter(|_| call.arguments[index] == Type::Timestamp))
}

fn local(call: &Call<'_>, values: &[Datum], index: usize) -> Result<i64> {
    Ok(to_local(values[index].micros()?, own_clocks(call, index)))
}

/// Callers have checked the range, apart from the offset of a zone.
fn civil(micros: i64) -> NaiveDateTime {
    DateTime::from_timestamp_micros(micros).unwrap_or_default().naive_utc()
}

fn day_number(date: NaiveDate) -> i64 {
    i64::from(date.num_days_from_ce()) - 1 + DAYS.start
}

fn day_of(year: i64, month: i64, day: i64) -> Option<i64> {
    let date = NaiveDate::from_ymd_opt(
        year.try_into().ok()?,
        month.try_into().ok()?,
        day.try_into().ok()?,
    );
    date.map(day_number)
}

/// The seconds that a zone is ahead of UTC at a time.
fn offset(micros: i64, clocks: Clocks) -> i64 {
    clocks.at_utc(civil(micros)).into()
}

pub(super) fn to_local(micros: i64, clocks: Clocks) -> i64 {
    micros.saturating_add(offset(micros, clocks) * SECOND)
}

/// A clock time that occurs twice is the later one. One that never occurs has the earlier offset.
pub(super) fn to_utc(local: i64, clocks: Clocks) -> i64 {
    let [before, after] = [-DAY, DAY].map(|away| offset(local.saturating_add(away), clocks));
    let with = |seconds: i64| local.saturating_sub(seconds * SECOND);
    with(if offset(with(after), clocks) == after { after } else { before })
}

fn zone_named(name: &Datum) -> Result<Clocks> {
    match name {
        Datum::Interval(span) if (span.months, span.days) == (0, 0) => {
            Ok(Clocks::Fixed((span.micros() / SECOND) as i32))
        }
        Datum::String(name) => zones::abbreviated(name)
            .or_else(|| zones::find(name))
            .ok_or_else(|| zones::unknown(name)),
        _ => Err(invalid_parameter("an interval time zone must not include months or days")),
    }
}

/// The text of a timestamp, with the offset if it has `clocks`. JSON has the form of ISO 8601.
pub(super) fn show(micros: i64, clocks: Option<Clocks>, is_json: bool) -> Result<String> {
    timestamp(micros)?;
    // A text with the year 0 or 10000 could not be read again, so such an instant is shown in UTC.
    let in_range = |seconds: i64| {
        if DAYS.contains(&(micros + seconds * SECOND).div_euclid(DAY)) { seconds } else { 0 }
    };
    let seconds = clocks.map(|clocks| in_range(offset(micros, clocks)));
    let local = micros + seconds.unwrap_or(0) * SECOND;
    let (day, time) =
        (Value::Date(local.div_euclid(DAY) as i32), Value::Time(local.rem_euclid(DAY)));
    let zone = seconds.map(|seconds| offset_text(seconds, is_json)).unwrap_or_default();
    Ok(format!("{day}{}{time}{zone}", if is_json { 'T' } else { ' ' }))
}

fn offset_text(seconds: i64, has_minutes: bool) -> String {
    let (sign, all) = (if seconds < 0 { '-' } else { '+' }, seconds.abs());
    match (all / 3_600, all / 60 % 60, all % 60) {
        (hours, 0, 0) if !has_minutes => format!("{sign}{hours:02}"),
        (hours, minutes, 0) => format!("{sign}{hours:02}:{minutes:02}"),
        (hours, minutes, seconds) => format!("{sign}{hours:02}:{minutes:02}:{seconds:02}"),
    }
}

fn made_day(values: &[Datum]) -> Result<i64> {
    let day = day_of(values[0].int()?, values[1].int()?, values[2].int()?);
    day.filter(|day| DAYS.contains(day)).ok_or_else(|| out_of_range("date field value"))
}

fn made_time(values: &[Datum]) -> Result<i64> {
    let micros = Some(values[2].float()?)
        .filter(|seconds| !seconds.is_nan())
        .map(|seconds| (seconds * 1e6).round_ties_even() as i64);
    let time =
        micros.and_then(|micros| time_of(values[0].int().ok()?, values[1].int().ok()?, micros));
    time.ok_or_else(|| out_of_range("time field value"))
}

/// A time of day. It may have a leap second, or be 24:00:00.
fn time_of(hour: i64, minute: i64, micros: i64) -> Option<i64> {
    let fits =
        (0..=24).contains(&hour) && (0..60).contains(&minute) && (0..=MINUTE).contains(&micros);
    fits.then(|| hour * HOUR + minute * MINUTE + micros).filter(|time| *time <= DAY)
}

fn series(call: &Call<'_>, values: &[Datum]) -> Result<Datum> {
    let (mut next, last, step) = (values[0].micros()?, values[1].micros()?, values[2].span()?);
    let beyond =
        Some(step.length().cmp(&0)).filter(|order| order.is_ne()).ok_or_else(numbers::zero_step)?;
    let mut all = Vec::new();
    while next.cmp(&last) != beyond {
        if all.len() as i64 == numbers::SERIES_MAX {
            return Err(numbers::too_many_values());
        }
        all.push(Datum::from_micros(next));
        let Ok(after) = moved(next, step, 1, own_clocks(call, 0)) else { break };
        next = after.micros()?;
    }
    Ok(all.into())
}
