//! Sums, multiples and differences of intervals and timestamps.

use super::{
    DAY, HOUR, MINUTE, SECOND, civil, day_number, out_of_range, timestamp, to_local, to_utc,
};
use crate::functions::time::offsets::Clocks;
use crate::{Datum, Interval};
use chrono::{Datelike, Months};
use tables::{Error, Result};

/// Creates an interval from months, days and microseconds.
pub(super) fn interval([months, days, micros]: [i128; 3]) -> Result<Interval> {
    match (months.try_into(), days.try_into(), micros.try_into()) {
        (Ok(months), Ok(days), Ok(micros)) => Ok(Interval::exact(months, days, micros)),
        _ => Err(out_of_range("interval")),
    }
}

fn fields(span: Interval) -> [i128; 3] {
    [span.months.into(), span.days.into(), span.micros().into()]
}

/// `left + sign * right`.
pub(in crate::postgres) fn sum(left: Interval, right: Interval, sign: i128) -> Result<Interval> {
    interval([0, 1, 2].map(|index| fields(left)[index] + sign * fields(right)[index]))
}

/// Multiplies or divides each field. A fraction of a month becomes days, and one of a day time.
pub(in crate::postgres) fn scaled(span: Interval, scale: impl Fn(f64) -> f64) -> Result<Interval> {
    let [months, days, micros] = fields(span).map(|field| scale(field as f64));
    let rounded = |number: f64| (number * 1e6).round_ties_even() / 1e6;
    let more_days = rounded(months.fract() * 30.0);
    let seconds = rounded((days.fract() + more_days.fract()) * 86_400.0);
    let days = days.trunc() + more_days.trunc() + (seconds / 86_400.0).trunc();
    let all = [months.trunc(), days, (micros + seconds % 86_400.0 * 1e6).round_ties_even()];
    if all.iter().any(|field| !field.is_finite()) {
        return Err(out_of_range("interval"));
    }
    interval(all.map(|field| field as i128))
}

/// Adds `sign * span`. Months and days move the clock time in the zone.
pub(super) fn moved(mut micros: i64, span: Interval, sign: i64, clocks: Clocks) -> Result<Datum> {
    let outside = || out_of_range("timestamp");
    if span.months != 0 {
        let (local, count) = (to_local(micros, clocks), Months::new(span.months.unsigned_abs()));
        let day = civil(local).date();
        let day = if sign * i64::from(span.months) > 0 {
            day.checked_add_months(count)
        } else {
            day.checked_sub_months(count)
        };
        micros = to_utc(day_number(day.ok_or_else(outside)?) * DAY + local.rem_euclid(DAY), clocks);
    }
    if span.days != 0 {
        let away = (sign * i64::from(span.days)).checked_mul(DAY);
        micros = to_utc(
            away.and_then(|away| to_local(micros, clocks).checked_add(away)).ok_or_else(outside)?,
            clocks,
        );
    }
    timestamp(
        span.micros()
            .checked_mul(sign)
            .and_then(|away| micros.checked_add(away))
            .ok_or_else(outside)?,
    )
}

/// Turns 24 hours into a day, and 30 days into a month. The fields then have one sign.
pub(super) fn justified(span: Interval, makes_days: bool, makes_months: bool) -> Result<Datum> {
    let [mut months, mut days, mut micros] = fields(span);
    let day = i128::from(DAY);
    if makes_months {
        (months, days) = (0, months * 30 + days);
    }
    if makes_days {
        (days, micros) = ((days * day + micros) / day, (days * day + micros) % day);
    }
    if makes_months {
        (months, days) = (days / 30, days % 30);
    }
    Ok(interval([months, days, micros])?.into())
}

/// The difference of two clock times, field by field. Borrowed days are those of the earlier month.
pub(super) fn age(left: i64, right: i64) -> Result<Datum> {
    let (later, earlier) = (left.max(right), left.min(right));
    let [to, from] = [later, earlier].map(civil);
    let mut months =
        i64::from(to.year() - from.year()) * 12 + i64::from(to.month()) - i64::from(from.month());
    let micros = later.rem_euclid(DAY) - earlier.rem_euclid(DAY);
    let mut days = i64::from(to.day()) - i64::from(from.day()) - i64::from(micros < 0);
    if days < 0 {
        (months, days) = (months - 1, days + i64::from(from.num_days_in_month()));
    }
    let sign = if left < right { -1 } else { 1 };
    Ok(interval([months, days, micros.rem_euclid(DAY)].map(|field| i128::from(field) * sign))?
        .into())
}

pub(super) fn binned(stride: Interval, micros: i64, origin: i64) -> Result<Datum> {
    if stride.months != 0 {
        return Err(Error::unsupported(
            "timestamps cannot be binned into intervals containing months or years",
        ));
    }
    let stride = Some(stride.length() / 1_000)
        .filter(|stride| *stride > 0)
        .ok_or_else(|| out_of_range("the stride is"))?;
    let start = i128::from(micros) - i128::from(micros - origin).rem_euclid(stride);
    timestamp(start.try_into().map_err(|_| out_of_range("timestamp"))?)
}

/// `make_interval(years, months, weeks, days, hours, mins, secs)`.
pub(super) fn made(values: &[Datum]) -> Result<Datum> {
    let int = |index: usize| values.get(index).map_or(Ok(0), Datum::int).map(i128::from);
    let seconds =
        Some(values.get(6).map_or(Ok(0.0), Datum::float)?).filter(|seconds| seconds.abs() < 1e19);
    let micros = (seconds.ok_or_else(|| out_of_range("interval"))? * SECOND as f64)
        .round_ties_even() as i128;
    let time = int(4)? * i128::from(HOUR) + int(5)? * i128::from(MINUTE) + micros;
    Ok(interval([int(0)? * 12 + int(1)?, int(2)? * 7 + int(3)?, time])?.into())
}
