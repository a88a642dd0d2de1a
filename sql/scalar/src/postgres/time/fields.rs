//! `extract` and `date_trunc`.

use super::input::JULIAN_EPOCH;
use super::intervals::{self, MONTH};
use super::{
    DAY, HOUR, MINUTE, SECOND, civil, day_of, offset, own_clocks, timestamp, to_local, to_utc,
};
use crate::functions::time::offsets::Clocks;
use crate::postgres::{decimals, invalid_parameter};
use crate::{Call, Datum, Interval, Type};
use chrono::Datelike;
use tables::postgres::Decimal;
use tables::{Error, Result};

const OTHER_FIELDS: [&str; 10] = [
    "quarter",
    "epoch",
    "dow",
    "isodow",
    "doy",
    "isoyear",
    "julian",
    "timezone",
    "timezone_hour",
    "timezone_minute",
];

fn field(name: &Datum) -> Result<&'static str> {
    let word = name.text()?.to_ascii_lowercase();
    let known = intervals::unit(&word)
        .map(|(name, _)| name)
        .or(OTHER_FIELDS.into_iter().find(|known| *known == word));
    known.ok_or_else(|| invalid_parameter(format!("unit \"{word}\" not recognized")))
}

fn lacks(name: &str) -> Error {
    Error::unsupported(format!("unit \"{name}\" not supported for this type"))
}

pub(super) fn extract(call: &Call<'_>, values: &[Datum]) -> Result<Datum> {
    let name = field(&values[0])?;
    let found = match &values[1] {
        Datum::Interval(span) => of_interval(name, *span),
        Datum::Time(micros) if name == "epoch" => Some(((*micros).into(), 6)),
        Datum::Time(micros) => of_time(name, *micros),
        Datum::Date(days) if name == "epoch" => Some((i128::from(*days) * 86_400, 0)),
        Datum::Date(days) => of_date(name, (*days).into()).map(|number| (number.into(), 0)),
        other => {
            let (micros, clocks) = (other.micros()?, own_clocks(call, 1));
            let (local, zone) = (
                to_local(micros, clocks),
                (call.arguments[1] == Type::Timestamp).then(|| offset(micros, clocks)),
            );
            let whole = match name {
                "julian" => {
                    let fraction = decimals::divide(
                        &i128::from(local.rem_euclid(DAY)).into(),
                        &i128::from(DAY).into(),
                    )?;
                    return Ok(decimals::add(
                        &i128::from(local.div_euclid(DAY) + JULIAN_EPOCH).into(),
                        &fraction,
                    )?
                    .into());
                }
                "timezone" => zone,
                "timezone_hour" => zone.map(|seconds| seconds / 3_600),
                "timezone_minute" => zone.map(|seconds| seconds / 60 % 60),
                _ => of_date(name, local.div_euclid(DAY)),
            };
            let epoch = (name == "epoch").then_some((micros.into(), 6));
            whole
                .map(|number| (number.into(), 0))
                .or(epoch)
                .or(of_time(name, local.rem_euclid(DAY)))
        }
    };
    let (units, scale) = found.ok_or_else(|| lacks(name))?;
    Ok(Decimal::new(units.into(), scale)?.into())
}

/// The digits of a field, and their scale.
fn of_time(name: &str, micros: i64) -> Option<(i128, i64)> {
    let (units, scale) = match name {
        "hour" => (micros / HOUR, 0),
        "minute" => (micros / MINUTE % 60, 0),
        "second" => (micros % MINUTE, 6),
        "millisecond" => (micros % MINUTE, 3),
        "microsecond" => (micros % MINUTE, 0),
        _ => return None,
    };
    Some((units.into(), scale))
}

fn of_date(name: &str, days: i64) -> Option<i64> {
    let date = civil(days * DAY).date();
    let year = i64::from(date.year());
    Some(match name {
        "day" => date.day().into(),
        "month" => date.month().into(),
        "quarter" => date.quarter().into(),
        "week" => date.iso_week().week().into(),
        "year" => year,
        "decade" => year / 10,
        "century" => (year + 99) / 100,
        "millennium" => (year + 999) / 1_000,
        "isoyear" => date.iso_week().year().into(),
        "dow" => date.weekday().num_days_from_sunday().into(),
        "isodow" => date.weekday().number_from_monday().into(),
        "doy" => date.ordinal().into(),
        "julian" => days + JULIAN_EPOCH,
        _ => return None,
    })
}

fn of_interval(name: &str, span: Interval) -> Option<(i128, i64)> {
    let months = i128::from(span.months);
    let whole = match name {
        "day" => span.days.into(),
        "month" => months % 12,
        "quarter" => months % 12 / 3 + 1,
        "year" | "decade" | "century" | "millennium" => {
            months / i128::from(intervals::unit(name)?.1 / MONTH)
        }
        "epoch" => {
            // A year has 365.25 days here.
            let quarter_days = months / 12 * 1_461 + (months % 12 * 30 + i128::from(span.days)) * 4;
            return Some((quarter_days * i128::from(DAY / 4) + i128::from(span.micros()), 6));
        }
        _ => return of_time(name, span.micros()),
    };
    Some((whole, 0))
}

pub(super) fn truncated(values: &[Datum], clocks: Clocks) -> Result<Datum> {
    let (name, micros) = (field(&values[0])?, values[1].micros()?);
    let local = to_local(micros, clocks);
    let date = civil(local).date();
    let (year, month) = (i64::from(date.year()), i64::from(date.month()));
    let day = match (name, intervals::unit(name)) {
        (_, Some((_, length @ ..DAY))) => return timestamp(micros - local.rem_euclid(length)),
        ("day", _) => Some(local.div_euclid(DAY)),
        ("week", _) => {
            Some(local.div_euclid(DAY) - i64::from(date.weekday().num_days_from_monday()))
        }
        ("month", _) => day_of(year, month, 1),
        ("quarter", _) => day_of(year, month - (month - 1) % 3, 1),
        ("year", _) => day_of(year, 1, 1),
        ("decade", _) => day_of(year - year % 10, 1, 1),
        ("century", _) => day_of(year - (year - 1) % 100, 1, 1),
        ("millennium", _) => day_of(year - (year - 1) % 1_000, 1, 1),
        _ => None,
    };
    timestamp(to_utc(day.ok_or_else(|| lacks(name))? * 86_400 * SECOND, clocks))
}

pub(super) fn truncated_interval(values: &[Datum]) -> Result<Datum> {
    let (name, span) = (field(&values[0])?, values[1].span()?);
    let length = if name == "quarter" {
        Some(3 * MONTH)
    } else {
        intervals::unit(name).map(|(_, length)| length)
    };
    Ok(match length {
        Some(length @ ..DAY) => {
            Interval::exact(span.months, span.days, span.micros() / length * length)
        }
        Some(DAY) => Interval::exact(span.months, span.days, 0),
        Some(length @ MONTH..) => {
            Interval::exact(span.months - span.months % (length / MONTH) as i32, 0, 0)
        }
        _ => return Err(lacks(name)),
    }
    .into())
}
