//! The texts of time zones and timestamps, beyond those that `Value::parse` reads.
//!
//! | text | meaning |
//! |---|---|
//! | `+9`, `-3:30`, `+0530`, `UTC+3` | a zone, by its offset |
//! | `2024-07-01 12:00:00 Japan` | a local time in a zone |
//! | `2016-12-31 23:59:60` | the first second of the next minute |

use super::offsets::Clocks;
use super::{in_range, micros_of};
use crate::functions::unchecked;
use crate::{Timestamp, Zone};
use chrono::NaiveDate;
use std::borrow::Cow;
use tables::Result;
use tables::{Code, Error, Type, Value};

/// Parses a timestamp as `CAST` does. It is a local time in `zone`, unless the text names a zone.
///
/// # Errors
/// `InvalidLiteral` if the text is not a timestamp, `OutOfRange` outside the years 1 to 9999.
pub fn read_timestamp(text: &str, zone: Option<&Zone>) -> Result<Timestamp> {
    let (cut, nanos) = without_nanos(text);
    let in_region = || cut.contains('/').then(|| iso_timestamp(&cut, Clocks::UTC)).flatten();
    let micros = plain(&cut).or_else(|error| extended(&cut).or_else(in_region).ok_or(error))?;
    let micros = if names_zone(text) { micros } else { Clocks::of(zone).timestamp(micros)? };
    Ok(Timestamp { micros, nanos })
}

/// Takes the last digits out of a fraction that has seven to nine, and returns their value.
fn without_nanos(text: &str) -> (Cow<'_, str>, u16) {
    let (whole, rest) = text.split_once('.').unwrap_or_default();
    let (fraction, zone) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
    if !(7..=9).contains(&fraction.len()) {
        return (text.into(), 0);
    }
    let (micros, nanos) = fraction.split_at(6);
    (format!("{whole}.{micros}{zone}").into(), format!("{nanos:0<3}").parse().unwrap_or_default())
}

/// Formats a timestamp as `CAST` does: `2024-01-01 07:30:00+05:30`.
///
/// # Errors
/// `OutOfRange` if the number is outside the range of timestamps.
pub fn timestamp_text(at: Timestamp, zone: Option<&Zone>) -> Result<String> {
    text_in(at, Clocks::of(zone))
}

/// Formats a timestamp as a local time with its offset. A fraction has three, six or nine digits.
pub(super) fn text_in(at: Timestamp, clocks: Clocks) -> Result<String> {
    let at = clocks.shown(at)?;
    let mut text = at.format("%Y-%m-%d %H:%M:%S%.f%:z").to_string();
    if text.ends_with(":00") {
        text.truncate(text.len() - 3);
    }
    Ok(text)
}

/// Parses a local time in the zone of `clocks`. The text must not name a zone.
pub(super) fn read_local(text: &str, clocks: Clocks) -> Result<Timestamp> {
    let (local, rest) = split(text);
    if !rest.trim().is_empty() {
        let error = format!("cannot read '{text}' as a TIMESTAMP without a time zone");
        return Err(Error::new(Code::InvalidValue, error)
            .with_hint("name the zone either in the text or in the second argument"));
    }
    let local = read_timestamp(local, None)?;
    Ok(Timestamp { micros: clocks.timestamp(local.micros)?, ..local })
}

/// Looks up a time zone by name or offset.
pub(crate) fn zone(name: &str) -> Option<Clocks> {
    offset(name).or_else(|| Clocks::find(name))
}

/// Whether a timestamp string specifies a time zone.
pub fn names_zone(text: &str) -> bool {
    !split(text).1.is_empty()
}

/// Reads the offset of a zone.
pub fn offset(zone: &str) -> Option<Clocks> {
    let (sign, digits) = zone.strip_prefix("UTC").unwrap_or(zone).split_at_checked(1)?;
    let (hours, minutes) = match digits.split_once(':') {
        Some(parts) => parts,
        None if digits.len() == 4 => digits.split_at_checked(2)?,
        None => (digits, "0"),
    };
    let number = |text: &str, most: i32| {
        let is_plain = text.len() <= 2 && text.bytes().all(|byte| byte.is_ascii_digit());
        text.parse::<i32>().ok().filter(|number| is_plain && *number <= most)
    };
    let seconds = number(hours, 14)? * 3_600 + number(minutes, 59)? * 60;
    match sign {
        "+" => Some(Clocks::Fixed(seconds)),
        "-" => Some(Clocks::Fixed(-seconds)),
        _ => None,
    }
}

/// Splits a timestamp string after the time of day. The second part names the zone, if any.
fn split(text: &str) -> (&str, &str) {
    let clock = text.find(':').unwrap_or(text.len());
    let is_digit = |char: char| char.is_ascii_digit() || matches!(char, ':' | '.');
    text.split_at(text.len() - text[clock..].trim_start_matches(is_digit).len())
}

/// Parses a timestamp as a column does. The zone defaults to UTC.
fn plain(text: &str) -> Result<i64> {
    match Value::parse(text, &Type::Timestamp)? {
        Value::Timestamp(at) => Ok(at.micros),
        _ => Err(unchecked()),
    }
}

/// Parses a timestamp with any zone, or with a leap second. The zone defaults to UTC.
fn extended(text: &str) -> Option<i64> {
    let (local, rest) = split(text);
    let clocks = match rest.strip_prefix(' ') {
        Some(name) if name.starts_with(char::is_alphabetic) => zone(name)?,
        _ if matches!(rest, "" | "Z" | "z") => Clocks::UTC,
        _ => offset(rest)?,
    };
    let (local, leap) = match local.rsplit_once(":60") {
        Some((minute, fraction)) if minute.contains(':') => {
            (plain(&format!("{minute}:59{fraction}")), 1_000_000)
        }
        _ => (plain(local), 0),
    };
    in_range(clocks.timestamp(local.ok()?).ok()? + leap).ok()
}

/// Parses the forms of ISO 8601 that `TIMESTAMP(text)` accepts besides those of `CAST`. The time of
/// day may lack its colons, and digits after the microseconds are dropped. Any zone may follow.
pub(crate) fn iso_timestamp(text: &str, default: Clocks) -> Option<i64> {
    let (date, rest) = text.split_at_checked(10)?;
    let date = iso_date(date)?;
    if rest.is_empty() {
        return default.timestamp(micros_of(date.into())).ok();
    }
    let rest = rest.strip_prefix(['T', 't', ' '])?;
    let (clock, rest) = rest.split_at_checked(if rest.get(2..3)? == ":" { 8 } else { 6 })?;
    let clock = digits(&clock.replace(':', ""), 6)?;
    let (fraction, name) = match rest.strip_prefix('.') {
        Some(rest) => rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count()),
        None => ("0", rest),
    };
    let micros = digits(&format!("{fraction:0<6.6}"), 6).filter(|_| !fraction.is_empty())?;
    let second = Some(clock % 100).filter(|second| *second <= 60)?;
    let minute = date.and_hms_opt(clock / 10_000, clock / 100 % 100, 0)?;
    let clocks = match name {
        "" => default,
        "Z" | "z" => Clocks::UTC,
        name => Clocks::find(name.trim_start())?,
    };
    clocks.timestamp(micros_of(minute) + i64::from(second * 1_000_000 + micros)).ok()
}

/// Parses `2024-07-01` or `20240701`.
pub(crate) fn iso_date(text: &str) -> Option<NaiveDate> {
    let number = match text.as_bytes() {
        [_, _, _, _, b'-', _, _, b'-', _, _] => digits(&text.replace('-', ""), 8)?,
        _ => digits(text, 8)?,
    };
    NaiveDate::from_ymd_opt((number / 10_000).cast_signed(), number / 100 % 100, number % 100)
}

/// Reads a number that has exactly `count` digits.
fn digits(text: &str, count: usize) -> Option<u32> {
    let fits = text.len() == count && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| fits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn iso_forms_are_read() {
        let read = |text| iso_timestamp(text, Clocks::Fixed(3_600)).map(Timestamp::from_micros);
        let read = |text| timestamp_text(read(text)?, None).ok();
        for (text, expected) in [
            ("2024-07-01", Some("2024-06-30 23:00:00+00")),
            ("2024-07-01T120000Z", Some("2024-07-01 12:00:00+00")),
            ("2024-07-01 12:00:00.1234567891 +0530", Some("2024-07-01 06:30:00.123456+00")),
            ("2024-07-01t12:00:60.5Europe/Paris", Some("2024-07-01 10:01:00.500+00")),
            ("2024-07-01 12:00:00.", None),
            ("2024-07-01 24:00:00", None),
            ("2024-07-0é 12:00:00", None),
        ] {
            assert_eq!(read(text).as_deref(), expected, "{text}");
        }
    }
}
