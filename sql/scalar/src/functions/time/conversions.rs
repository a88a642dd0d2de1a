//! Conversions between dates, timestamps, numbers and strings, and the current time.

use super::offsets::Clocks;
use super::stamps::{iso_date, iso_timestamp, read_local, text_in};
use super::{
    as_date, as_timestamp, date_of, day, in_range, micros_of, read_timestamp, start_of_day,
    timestamp_text, to_date, zone_argument,
};
use crate::functions::{casts, out_of_range, unchecked};
use crate::{Call, Datum, Function, Timestamp, Volatility, Zone};
use chrono::NaiveDate;
use tables::internal::Result;
use tables::{Error, Type, Value, numeric};

/// `CURRENT_TIMESTAMP()`.
pub static CURRENT_TIMESTAMP: Function =
    Function::new("CURRENT_TIMESTAMP", |call, _| Ok(Datum::from_micros(call.context.now)))
        .infallible()
        .with_volatility(Volatility::Statement);

/// `CURRENT_DATE([zone])`.
pub static CURRENT_DATE: Function = Function::new("CURRENT_DATE", |call, of| {
    to_date(zone_argument(call, of.first())?.local(call.context.now)?.date()).map(Datum::Date)
})
.with_volatility(Volatility::Statement);

/// `DATE(value)`, `DATE(time, zone)` and `DATE(year, month, day)`.
pub static DATE: Function = Function::new("DATE", |call, of| {
    Ok(Datum::Date(match of {
        [Datum::Int64(year), Datum::Int64(month), Datum::Int64(day)] => {
            let refusal = || out_of_range(format!("{year}-{month}-{day} is not a date"));
            to_date(from_parts(*year, *month, *day).ok_or_else(refusal)?)?
        }
        [time, zone] => {
            let micros = as_timestamp(call, time)?.micros;
            to_date(zone_argument(call, Some(zone))?.local(micros)?.date())?
        }
        _ => lenient_date(&of[0], call.context.zone)?,
    }))
});

/// `TIMESTAMP(value[, zone])`.
pub static TIMESTAMP: Function = Function::new("TIMESTAMP", |call, of| {
    Ok(Datum::Timestamp(match of {
        [Datum::Date(days), zone] => midnight(*days, zone_argument(call, Some(zone))?)?,
        [text, zone] => read_local(text.text()?, zone_argument(call, Some(zone))?)?,
        _ => lenient_timestamp(&of[0], call.context.zone)?,
    }))
});

/// `value AT TIME ZONE zone`. A date, or a string without a zone, is a local time in that zone.
pub static AT_TIME_ZONE: Function = Function::new("AT TIME ZONE", |call, of| {
    let name = of[1].text()?;
    let unknown = || Error::new(tables::Code::InvalidValue, format!("`{name}` is not a time zone"));
    let clocks = super::stamps::zone(name).ok_or_else(unknown)?;
    Ok(Datum::Timestamp(match &of[0] {
        Datum::Date(days) => midnight(*days, clocks)?,
        Datum::String(text) => {
            let micros =
                iso_timestamp(text, clocks).ok_or_else(|| unreadable(text, "TIMESTAMP"))?;
            Timestamp::from_micros(micros)
        }
        other => lenient_timestamp(other, call.context.zone)?,
    }))
});

/// `STRING(value)` and `STRING(time, zone)`.
pub static STRING: Function = Function::new("STRING", |call, of| {
    Ok(Datum::from(match of {
        [time, zone] => text_in(as_timestamp(call, time)?, zone_argument(call, Some(zone))?)?,
        _ => casts::text(&of[0], call.context.zone)?,
    }))
});

/// `STRING(literal)`. The literal stands for a TIMESTAMP if it can.
pub static STRING_OF_LITERAL: Function = Function::new("STRING", |call, of| {
    if read_timestamp(of[0].text()?, None).is_err() {
        return Ok(of[0].clone());
    }
    Ok(timestamp_text(as_timestamp(call, &of[0])?, call.context.zone)?.into())
});

/// `UNIX_DATE(date)`.
pub static UNIX_DATE: Function =
    Function::new("UNIX_DATE", |call, of| Ok(i64::from(as_date(call, &of[0])?).into()))
        .infallible();

/// `UNIX_SECONDS(time)`.
pub static UNIX_SECONDS: Function =
    Function::new("UNIX_SECONDS", |call, of| to_units(call, &of[0], 1_000_000)).infallible();

/// `UNIX_MILLIS(time)`.
pub static UNIX_MILLIS: Function =
    Function::new("UNIX_MILLIS", |call, of| to_units(call, &of[0], 1_000)).infallible();

/// `UNIX_MICROS(time)`.
pub static UNIX_MICROS: Function =
    Function::new("UNIX_MICROS", |call, of| to_units(call, &of[0], 1)).infallible();

/// `DATE_FROM_UNIX_DATE(days)`.
pub static DATE_FROM_UNIX_DATE: Function =
    Function::new("DATE_FROM_UNIX_DATE", |_, of| to_date(day(of[0].int()?)?).map(Datum::Date));

/// `TIMESTAMP_SECONDS(count)`.
pub static TIMESTAMP_SECONDS: Function =
    Function::new("TIMESTAMP_SECONDS", |_, of| from_units(&of[0], 1_000_000));

/// `TIMESTAMP_MILLIS(count)`.
pub static TIMESTAMP_MILLIS: Function =
    Function::new("TIMESTAMP_MILLIS", |_, of| from_units(&of[0], 1_000));

/// `TIMESTAMP_MICROS(count)`.
pub static TIMESTAMP_MICROS: Function =
    Function::new("TIMESTAMP_MICROS", |_, of| from_units(&of[0], 1));

/// Returns its argument for the row writer, with each timestamp that has nanoseconds as its text. A
/// column with microseconds refuses such a text, whereas it would round the value down.
pub static STORABLE: Function = Function::new("STORABLE", |_, of| Ok(storable(&of[0])));

fn storable(value: &Datum) -> Datum {
    match value {
        Datum::Timestamp(at) if at.nanos != 0 => at.to_string().into(),
        Datum::Array(elements) => Datum::Array(elements.iter().map(storable).collect()),
        other => other.clone(),
    }
}

/// Returns its argument with each timestamp rounded down to microseconds.
pub static WITHOUT_NANOS: Function =
    Function::new("WITHOUT_NANOS", |_, arguments| Ok(without_nanos(&arguments[0]))).infallible();

fn without_nanos(value: &Datum) -> Datum {
    match value {
        Datum::Timestamp(at) => Datum::from_micros(at.micros),
        Datum::Array(elements) => Datum::Array(elements.iter().map(without_nanos).collect()),
        Datum::Struct(fields) => Datum::Struct(fields.iter().map(without_nanos).collect()),
        other => other.clone(),
    }
}

/// Whether a value has a timestamp that is not a whole microsecond.
pub fn has_nanos(value: &Datum) -> bool {
    match value {
        Datum::Timestamp(at) => at.nanos != 0,
        Datum::Array(parts) | Datum::Struct(parts) => parts.iter().any(has_nanos),
        _ => false,
    }
}

/// Counts the units since 1970. A unit has `micros` microseconds.
fn to_units(call: &Call<'_>, time: &Datum, micros: i64) -> Result<Datum> {
    // Only a pending commit timestamp is out of range, and no condition can see one.
    Ok(in_range(as_timestamp(call, time)?.micros)?.div_euclid(micros).into())
}

/// The inverse of [`to_units`].
fn from_units(count: &Datum, micros: i64) -> Result<Datum> {
    in_range(count.int()?.saturating_mul(micros)).map(Datum::from_micros)
}

fn midnight(days: i32, clocks: Clocks) -> Result<Timestamp> {
    clocks.timestamp(micros_of(day(days)?.into())).map(Timestamp::from_micros)
}

fn from_parts(year: i64, month: i64, day: i64) -> Option<NaiveDate> {
    NaiveDate::from_ymd_opt(year.try_into().ok()?, month.try_into().ok()?, day.try_into().ok()?)
}

/// Converts more values than `CAST` does: also the text of a timestamp, and days since 1970.
fn lenient_date(of: &Datum, zone: Option<&Zone>) -> Result<i32> {
    match of {
        Datum::Date(days) => Ok(*days),
        Datum::Timestamp(at) => date_of(at.micros, zone),
        Datum::Int64(days) => to_date(day(*days)?),
        Datum::String(text) => match (Value::try_parse(text, &Type::Date), iso_date(text)) {
            (Ok(Value::Date(days)), _) => Ok(days),
            (_, Some(date)) => to_date(date),
            _ => date_of(read_leniently(text, zone, "DATE")?.micros, zone),
        },
        _ => Err(unchecked()),
    }
}

/// Converts more values than `CAST` does: also more forms of text, and microseconds since 1970.
pub(super) fn lenient_timestamp(of: &Datum, zone: Option<&Zone>) -> Result<Timestamp> {
    let micros = match of {
        Datum::Timestamp(at) => return Ok(*at),
        Datum::String(text) => return read_leniently(text, zone, "TIMESTAMP"),
        Datum::Date(days) => start_of_day(*days, zone),
        Datum::Int64(micros) => in_range(*micros),
        Datum::Numeric(units) => in_range(units / numeric::ONE),
        Datum::Float32(micros) if !micros.is_nan() => in_range(*micros as i64),
        Datum::Float64(micros) if !micros.is_nan() => in_range(*micros as i64),
        _ => Err(super::outside("TIMESTAMP")),
    };
    micros.map(Timestamp::from_micros)
}

/// Reads a timestamp. `kind` is the type that an error names.
fn read_leniently(text: &str, zone: Option<&Zone>, kind: &str) -> Result<Timestamp> {
    read_timestamp(text, zone).or_else(|error| {
        let refusal = || if zone.is_some() { error } else { unreadable(text, kind) };
        iso_timestamp(text, Clocks::of(zone)).map(Timestamp::from_micros).ok_or_else(refusal)
    })
}

fn unreadable(text: &str, kind: &str) -> Error {
    Error::new(tables::Code::InvalidValue, format!("cannot read '{text}' as {kind}"))
}
