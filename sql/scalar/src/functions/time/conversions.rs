//! Conversions between dates, timestamps, numbers and strings, and the current time.

use super::offsets::Clocks;
use super::stamps::{iso_date, iso_timestamp, read_local, text_in};
use super::{
    as_date, as_timestamp, date_of, day, in_range, micros_of, read_timestamp, start_of_day,
    timestamp_text, to_date, zone_argument,
};
use crate::declarations::Declaration;
use crate::functions::{casts, out_of_range, unchecked};
use crate::{Call, Datum, Function, Timestamp, Volatility, Zone};
use chrono::NaiveDate;
use tables::Result;
use tables::{Error, Type, Value, numeric};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    use crate::functions::json;
    &[
        spanner("CURRENT_DATE")
            .help(
                Group::Time,
                "[zone]",
                "the current date in a zone, by default that of the database",
            )
            .example("CURRENT_DATE('Asia/Tokyo')", "")
            .scalar(&[signature(&[String], Date, &CURRENT_DATE).optional(1)]),
        spanner("CURRENT_TIMESTAMP")
            .help(Group::Time, "", "the current time")
            .example("CURRENT_TIMESTAMP()", "")
            .scalar(&[signature(&[], Timestamp, &CURRENT_TIMESTAMP)]),
        spanner("DATE")
            .help(
                Group::Conversion,
                "time[, zone]",
                "the date at a time; also DATE(year, month, day)",
            )
            .example("DATE(2024, 2, 29)", "2024-02-29")
            .scalar(&[
                signature(&[Int64, Int64, Int64], Date, &DATE),
                signature(&[Timestamp, String], Date, &DATE),
            ])
            .shown_as(&["(TIMESTAMP[, STRING]) -> DATE", "(INT64, INT64, INT64) -> DATE"])
            .bound_by(Binding::Time),
        spanner("DATE_FROM_UNIX_DATE")
            .help(Group::Time, "days", "the date this many days after 1970-01-01")
            .example("DATE_FROM_UNIX_DATE(19782)", "2024-02-29")
            .scalar(&[signature(&[Int64], Date, &DATE_FROM_UNIX_DATE)]),
        spanner("PENDING_COMMIT_TIMESTAMP")
            .unlisted("", "the timestamp of the commit, as the value of a column")
            .bound_by(Binding::Special),
        spanner("STRING")
            .help(Group::Conversion, "value[, zone]", "a JSON string, a date or a time as STRING")
            .example(
                "STRING(TIMESTAMP '2024-02-29 12:30:00', 'Asia/Tokyo')",
                "2024-02-29 21:30:00+09",
            )
            .scalar(&[
                signature(&[Json], String, &json::conversions::STRING),
                signature(&[Timestamp, String], String, &STRING),
            ])
            .shown_as(&["(JSON) -> STRING", "(DATE) -> STRING", "(TIMESTAMP[, STRING]) -> STRING"])
            .bound_by(Binding::Time),
        spanner("TIMESTAMP")
            .help(Group::Conversion, "value[, zone]", "a date or a text as TIMESTAMP")
            .example(
                "TIMESTAMP('2024-02-29 12:30:00', 'Asia/Tokyo')",
                "2024-02-29T03:30:00.000000Z",
            )
            .scalar(&[
                signature(&[Date, String], Timestamp, &TIMESTAMP),
                signature(&[String, String], Timestamp, &TIMESTAMP),
            ])
            .shown_as(&["(STRING[, STRING]) -> TIMESTAMP", "(DATE[, STRING]) -> TIMESTAMP"])
            .bound_by(Binding::Time),
        spanner("TIMESTAMP_MICROS")
            .help(Group::Time, "count", "the time this many microseconds after 1970-01-01")
            .example("TIMESTAMP_MICROS(1709210096123456)", "2024-02-29T12:34:56.123456Z")
            .scalar(&[signature(&[Int64], Timestamp, &TIMESTAMP_MICROS)]),
        spanner("TIMESTAMP_MILLIS")
            .help(Group::Time, "count", "the time this many milliseconds after 1970-01-01")
            .example("TIMESTAMP_MILLIS(1709210096123)", "2024-02-29T12:34:56.123000Z")
            .scalar(&[signature(&[Int64], Timestamp, &TIMESTAMP_MILLIS)]),
        spanner("TIMESTAMP_SECONDS")
            .help(Group::Time, "count", "the time this many seconds after 1970-01-01")
            .example("TIMESTAMP_SECONDS(1709210096)", "2024-02-29T12:34:56.000000Z")
            .scalar(&[signature(&[Int64], Timestamp, &TIMESTAMP_SECONDS)]),
        spanner("UNIX_DATE")
            .help(Group::Time, "date", "the number of days since 1970-01-01")
            .example("UNIX_DATE(DATE '2024-02-29')", "19782")
            .scalar(&[signature(&[Date], Int64, &UNIX_DATE)])
            .bound_by(Binding::Time),
        spanner("UNIX_MICROS")
            .help(Group::Time, "time", "the number of microseconds since 1970-01-01")
            .example("UNIX_MICROS(TIMESTAMP '2024-02-29')", "1709164800000000")
            .scalar(&[signature(&[Timestamp], Int64, &UNIX_MICROS)])
            .bound_by(Binding::Time),
        spanner("UNIX_MILLIS")
            .help(Group::Time, "time", "the number of milliseconds since 1970-01-01")
            .example("UNIX_MILLIS(TIMESTAMP '2024-02-29')", "1709164800000")
            .scalar(&[signature(&[Timestamp], Int64, &UNIX_MILLIS)])
            .bound_by(Binding::Time),
        spanner("UNIX_SECONDS")
            .help(Group::Time, "time", "the number of seconds since 1970-01-01")
            .example("UNIX_SECONDS(TIMESTAMP '2024-02-29')", "1709164800")
            .scalar(&[signature(&[Timestamp], Int64, &UNIX_SECONDS)])
            .bound_by(Binding::Time),
    ]
};

/// `CURRENT_TIMESTAMP()`.
pub static CURRENT_TIMESTAMP: Function =
    Function::new("CURRENT_TIMESTAMP", |call, _| Ok(Datum::from_micros(call.context.now)))
        .infallible()
        .with_volatility(Volatility::Statement);

/// `CAST(time AT TIME ZONE zone AS TIME)`.
pub static TIME_IN_ZONE: Function = Function::new("TIME", |call, of| {
    let local = zone_argument(call, of.get(1))?.local(as_timestamp(call, &of[0])?.micros)?;
    Ok(Datum::Time(super::micros_of(local).rem_euclid(super::DAY_MICROS)))
});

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
        Datum::String(text) => match (Value::parse(text, &Type::Date), iso_date(text)) {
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
