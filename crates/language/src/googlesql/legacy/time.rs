//! Functions that depend on the time zone of their argument. A TIMESTAMP has none, so the zone is
//! taken from the way in which the argument is written.

use super::conversions::converted;
use super::{Call, as_call, as_text, text};
use engine::tree::Expr;
use scalar::Type;
use scalar::functions::legacy::time::{TO_LOCAL_TIME, TO_TIMESTAMP_SECONDS};
use scalar::functions::time::{calendar, parts};
use sqlparser::ast;
use tables::internal::Result;
use tables::{Code, Error};

/// The parts of `EXTRACT`, and the names that `DATE_PART` has for them.
const PARTS: &[(&str, &str)] = &[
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

/// `DATE_PART(part, time)`. It is the only function here that uses the default time zone.
pub(super) fn part(call: Call<'_>) -> Result<Expr> {
    let name = call.constant(0)?.to_lowercase();
    let name = name.trim_matches(['\'', '"']);
    let found = PARTS.iter().find(|(_, names)| names.split(' ').any(|own| own == name));
    let (part, _) = found.ok_or_else(|| unknown(&call, name))?;
    let zone = call.written.get(1).and_then(|time| zone_of(time));
    let time = time_operand(call)?;
    let arguments = [text(part), time].into_iter().chain(zone.as_deref().map(text)).collect();
    let result = if *part == "EPOCH" { Type::Float64 } else { Type::Int64 };
    Ok(Expr::call(&parts::EXTRACT, arguments, result))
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
    let zone = zone_or_utc(&call, 1);
    let time = converted(time_operand(call)?.into(), &Type::Timestamp).expr;
    Ok(Expr::call(&calendar::TIMESTAMP_TRUNC, vec![time, text(unit), zone], Type::Timestamp))
}

/// The second of two arguments, which must be a time.
fn time_operand(call: Call<'_>) -> Result<Expr> {
    let is_time =
        |of: &Type| matches!(of, Type::String | Type::Date | Type::Timestamp | Type::Interval);
    if !call.types().all(is_time) {
        return Err(call.misuse());
    }
    let [_, time] = call.exactly()?;
    let to = if is_time(&time.expr.of) { time.expr.of.clone() } else { Type::Timestamp };
    Ok(converted(time, &to).expr)
}

/// `FROM_UNIXTIME(seconds [, zone])`. The zone matters only to an enclosing call.
pub(super) fn from_seconds(mut call: Call<'_>) -> Result<Expr> {
    if call.operands.len() == 2 {
        call.constant(1)?;
        call.operands.pop();
    }
    if call.operands.len() != 1 || call.types().any(|of| *of != Type::Int64) {
        return Err(call.misuse());
    }
    Ok(call.run(&TO_TIMESTAMP_SECONDS, Type::Timestamp))
}

/// Passes the zone of the first argument as the last one.
pub(super) fn in_zone(mut call: Call<'_>) -> Result<Expr> {
    call.operands.push(zone_or_utc(&call, 0).into());
    call.resolve()
}

/// Converts the first argument to the local time, if it has a zone.
pub(super) fn of_local_time(mut call: Call<'_>) -> Result<Expr> {
    if let Some(zone) = call.written.first().and_then(|time| zone_of(time)) {
        let arguments = vec![call.operands.remove(0).expr, text(&zone)];
        call.operands.insert(0, Expr::call(&TO_LOCAL_TIME, arguments, Type::Timestamp).into());
    }
    call.resolve()
}

fn zone_or_utc(call: &Call<'_>, index: usize) -> Expr {
    text(call.written.get(index).and_then(|time| zone_of(time)).as_deref().unwrap_or("UTC"))
}

/// The zone of a timestamp, unless it is an ordinary one.
fn zone_of(time: &ast::Expr) -> Option<String> {
    match time {
        ast::Expr::Nested(inner) => return zone_of(inner),
        ast::Expr::AtTimeZone { timestamp: _, time_zone } => return as_text(time_zone),
        _ => {}
    }
    let (name, arguments) = as_call(time)?;
    match (&name[..], &arguments[..]) {
        ("FROM_UNIXTIME", [_, zone]) => as_text(zone),
        ("DATETRUNC" | "DATE_BIN", [_, time, ..]) => zone_of(time),
        ("NOW" | "FROM_UNIXTIME" | "TO_LOCAL_TIME" | "TO_TIMESTAMP", _)
        | ("TO_TIMESTAMP_SECONDS" | "TO_TIMESTAMP_MILLIS" | "TO_TIMESTAMP_NANOS", _) => {
            Some("UTC".to_owned())
        }
        _ => None,
    }
}

fn unknown(call: &Call<'_>, part: &str) -> Error {
    Error::new(Code::OutOfRange, format!("{} does not accept '{part}'", call.name))
}
