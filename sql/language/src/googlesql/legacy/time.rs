//! Functions that depend on the time zone of their argument. A TIMESTAMP has none, so they take it
//! from an `AT TIME ZONE` around the argument. A result with a zone gets such a wrapper too.

use super::conversions::converted;
use super::{Call, text};
use crate::bind::Operand;
use crate::googlesql::bind::time::{explicit_zone, extractor};
use engine::tree::{Expr, ExprKind};
use scalar::Type;
use scalar::functions::legacy::time::{
    CURRENT_TIME, MAKE_TIME, TO_LOCAL_TIME, TO_TIME, TO_TIMESTAMP_SECONDS,
};
use scalar::functions::time::calendar;
use scalar::functions::time::conversions::AT_TIME_ZONE;
use tables::Result;
use tables::{Code, Error};

/// The parts of `EXTRACT`, and the names that `DATE_PART` has for them.
const PARTS: &[(&str, &str)] = &[
    ("MILLENNIUM", "millennium"),
    ("CENTURY", "century"),
    ("DECADE", "decade"),
    ("YEAR", "year years yr yrs y"),
    ("ISOYEAR", "isoyear"),
    ("QUARTER", "quarter qtr"),
    ("MONTH", "month months mon mons"),
    ("ISOWEEK", "week weeks w"),
    ("DAY", "day days d"),
    ("DOY", "doy"),
    ("DOW", "dow"),
    ("ISODOW", "isodow"),
    ("HOUR", "hour hours hr hrs h"),
    ("MINUTE", "minute minutes min mins m"),
    ("SECOND", "second seconds sec secs s"),
    ("MILLISECONDS", "millisecond milliseconds msecond mseconds msec msecs ms"),
    ("MICROSECONDS", "microsecond microseconds usecond useconds usec usecs us"),
    ("NANOSECONDS", "nanosecond nanoseconds"),
    ("EPOCH", "epoch"),
];

/// These functions return times in UTC, also in a database with a default time zone.
pub(super) const IN_UTC: [&str; 7] = [
    "FROM_UNIXTIME",
    "NOW",
    "TO_LOCAL_TIME",
    "TO_TIMESTAMP",
    "TO_TIMESTAMP_MILLIS",
    "TO_TIMESTAMP_NANOS",
    "TO_TIMESTAMP_SECONDS",
];

/// `DATE_PART(part, time)`. It uses the default time zone.
pub(super) fn part(call: Call<'_>) -> Result<Expr> {
    let name = call.constant(0)?.to_lowercase();
    let name = name.trim_matches(['\'', '"']);
    let part = part_named(name).ok_or_else(|| unknown(&call, name))?;
    let time = dated(time_operand(call)?.into()).expr;
    let function = extractor(&time);
    let zone = explicit_zone(&time);
    let arguments = [text(part), time].into_iter().chain(zone).collect();
    let result = if part == "EPOCH" { Type::Float64 } else { Type::Int64 };
    Ok(Expr::call(function, arguments, result))
}

/// The part of `EXTRACT` that a name in quotes stands for.
pub(in crate::googlesql) fn part_named(name: &str) -> Option<&'static str> {
    let has_name = |names: &str| names.split(' ').any(|own| own.eq_ignore_ascii_case(name));
    PARTS.iter().find(|(_, names)| has_name(names)).map(|(part, _)| *part)
}

/// `DATETRUNC(unit, time)`.
pub(super) fn truncate(call: Call<'_>) -> Result<Expr> {
    let name = call.constant(0)?.to_uppercase();
    let unit = match &name[..] {
        "WEEK" => "ISOWEEK",
        "YEAR" | "QUARTER" | "MONTH" | "DAY" | "HOUR" | "MINUTE" | "SECOND" => &name,
        "MILLISECOND" | "MICROSECOND" => &name,
        _ => return Err(unknown(&call, &name)),
    };
    let zone = zone_of(&call, 1);
    let time = time_operand(call)?;
    let has_no_date = is_time_of_day(&time);
    let time = converted(dated(time.into()), &Type::Timestamp).expr;
    let arguments = vec![time, text(unit), zone.clone().unwrap_or_else(utc)];
    let start = Expr::call(&calendar::TIMESTAMP_TRUNC, arguments, Type::Timestamp);
    Ok(if has_no_date {
        Expr::call(&TO_TIME, vec![start], Type::String)
    } else {
        zoned(start, zone)
    })
}

/// Makes a time of day a timestamp of 1970-01-01 in UTC. Returns all other values unchanged.
pub(in crate::googlesql) fn dated(value: Operand) -> Operand {
    if !is_time_of_day(&value.expr) {
        return value;
    }
    in_utc(Expr::call(&TO_LOCAL_TIME, vec![value.expr, utc()], Type::Timestamp)).into()
}

fn is_time_of_day(value: &Expr) -> bool {
    let makers = [&CURRENT_TIME, &MAKE_TIME, &TO_TIME];
    matches!(&value.kind, ExprKind::Call(function, _) if makers.contains(function))
}

/// `DATE_BIN(stride, time [, origin])`.
pub(super) fn bin(call: Call<'_>) -> Result<Expr> {
    let zone = zone_of(&call, 1);
    Ok(zoned(call.resolve()?, zone))
}

/// The second of two arguments, which must be a time.
fn time_operand(call: Call<'_>) -> Result<Expr> {
    let is_time =
        |of: &Type| matches!(of, Type::String | Type::Date | Type::Timestamp | Type::Interval);
    if !call.types().all(is_time) {
        return Err(call.misuse());
    }
    let [_, time] = call.exactly()?;
    let to =
        if is_time(&time.expr.data_type) { time.expr.data_type.clone() } else { Type::Timestamp };
    Ok(converted(time, &to).expr)
}

/// `FROM_UNIXTIME(seconds [, zone])`.
pub(super) fn from_seconds(mut call: Call<'_>) -> Result<Expr> {
    let zone = (call.operands.len() == 2).then(|| call.constant(1)).transpose()?;
    call.operands.truncate(call.operands.len() - usize::from(zone.is_some()));
    if call.operands.len() != 1 || call.types().any(|of| *of != Type::Int64) {
        return Err(call.misuse());
    }
    Ok(zoned(call.run(&TO_TIMESTAMP_SECONDS, Type::Timestamp), zone.as_deref().map(text)))
}

/// `TO_CHAR(time, format)`.
pub(super) fn to_text(mut call: Call<'_>) -> Result<Expr> {
    if call.operands.len() != 2 {
        return Err(call.misuse());
    }
    let zone = zone_of(&call, 0);
    call.operands.extend(zone.map(Operand::from));
    call.resolve()
}

/// Passes the zone of the first argument as the last one.
pub(super) fn in_zone(mut call: Call<'_>) -> Result<Expr> {
    call.operands.push(zone_of(&call, 0).unwrap_or_else(utc).into());
    call.resolve()
}

/// Converts the first argument to the local time, if it has a zone.
pub(super) fn of_local_time(mut call: Call<'_>) -> Result<Expr> {
    if let Some(zone) = zone_of(&call, 0) {
        let arguments = vec![call.operands.remove(0).expr, zone];
        call.operands.insert(0, Expr::call(&TO_LOCAL_TIME, arguments, Type::Timestamp).into());
    }
    call.resolve()
}

/// Keeps the default time zone from applying to a result.
pub(super) fn in_utc(time: Expr) -> Expr {
    let zone = explicit_zone(&time).is_none().then(utc);
    zoned(time, zone)
}

/// Gives a result the zone of its argument.
pub(crate) fn zoned(time: Expr, zone: Option<Expr>) -> Expr {
    match zone {
        Some(zone) => Expr::call(&AT_TIME_ZONE, vec![time, zone], Type::Timestamp),
        None => time,
    }
}

/// The zone of an argument, unless it is an ordinary timestamp.
fn zone_of(call: &Call<'_>, index: usize) -> Option<Expr> {
    explicit_zone(&call.operands.get(index)?.expr)
}

fn utc() -> Expr {
    text("UTC")
}

fn unknown(call: &Call<'_>, part: &str) -> Error {
    Error::new(Code::OutOfRange, format!("{} does not accept '{part}'", call.name))
}
