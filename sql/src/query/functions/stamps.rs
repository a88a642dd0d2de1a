//! Time zone and timestamp formats that GoogleSQL accepts, beyond those that `Value::parse`
//! supports.
//!
//! | text | meaning |
//! |---|---|
//! | `+9`, `-3:30`, `+0530`, `UTC+3` | a zone, by its offset |
//! | `2024-07-01 12:00:00 Japan` | a local time in a zone |
//! | `2016-12-31 23:59:60` | the first second of the next minute |

use super::times::{from_local, timestamp};
use datafusion::arrow::array::timezone::Tz;
use tables::{Type, Value};

/// Normalises a zone offset to the form `+09:00`. Returns `None` if `zone` is not a valid offset.
pub(crate) fn offset(zone: &str) -> Option<String> {
    let (sign, digits) = zone.strip_prefix("UTC").unwrap_or(zone).split_at_checked(1)?;
    let (hours, minutes) = match digits.split_once(':') {
        Some(parts) => parts,
        None if digits.len() == 4 => digits.split_at_checked(2)?,
        None => (digits, "0"),
    };
    let number = |text: &str, most: u8| {
        let is_plain = text.len() <= 2 && text.bytes().all(|byte| byte.is_ascii_digit());
        text.parse::<u8>().ok().filter(|number| is_plain && *number <= most)
    };
    let hours = number(hours, 14)?;
    let minutes = number(minutes, 59)?;
    matches!(sign, "+" | "-").then(|| format!("{sign}{hours:02}:{minutes:02}"))
}

/// Looks up a time zone by name or offset.
pub(super) fn zone(name: &str) -> Option<Tz> {
    offset(name).as_deref().unwrap_or(name).parse().ok()
}

/// Splits a timestamp string after the time of day. The second part names the zone, if any.
pub(super) fn split(text: &str) -> (&str, &str) {
    let clock = text.find(':').unwrap_or(text.len());
    let is_digit = |char: char| char.is_ascii_digit() || matches!(char, ':' | '.');
    text.split_at(text.len() - text[clock..].trim_start_matches(is_digit).len())
}

/// Parses a timestamp. The zone defaults to UTC.
pub(super) fn read(text: &str) -> Option<Value> {
    let (local, rest) = split(text);
    let clocks = match rest.strip_prefix(' ') {
        Some(name) if name.starts_with(char::is_alphabetic) => zone(name)?,
        _ if matches!(rest, "" | "Z" | "z") => zone("UTC")?,
        _ => zone(&offset(rest)?)?,
    };
    let (local, leap) = match local.rsplit_once(":60") {
        Some((minute, fraction)) if minute.contains(':') => {
            (format!("{minute}:59{fraction}"), 1_000_000)
        }
        _ => (local.to_owned(), 0),
    };
    let Ok(Value::Timestamp(micros)) = Value::try_parse(&local, &Type::Timestamp) else {
        return None;
    };
    let Ok(Value::Timestamp(micros)) = from_local(micros, clocks) else { return None };
    timestamp(micros + leap, 1).ok()
}
