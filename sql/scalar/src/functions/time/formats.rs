//! `FORMAT_DATE` and `FORMAT_TIMESTAMP`.
//!
//! A format consists of text and elements such as `%Y`. An element is copied to the result
//! unchanged if it is unknown, or if it has no meaning for a date.

use super::{as_date, as_timestamp, day, zone_argument};
use crate::Function;
use crate::declarations::Declaration;
use chrono::{DateTime, Datelike, FixedOffset, NaiveTime};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("FORMAT_DATE")
            .help(Group::Time, "format, date", "the date in a format")
            .example("FORMAT_DATE('%d %B %Y', DATE '2024-02-29')", "29 February 2024")
            .scalar(&[signature(&[String, Date], String, &FORMAT_DATE)])
            .bound_by(Binding::Time),
        spanner("FORMAT_TIMESTAMP")
            .help(Group::Time, "format, time[, zone]", "the time in a format")
            .example("FORMAT_TIMESTAMP('%H:%M', TIMESTAMP '2024-02-29', 'Asia/Tokyo')", "09:00")
            .scalar(&[
                signature(&[String, Timestamp, String], String, &FORMAT_TIMESTAMP).optional(1)
            ])
            .bound_by(Binding::Time),
    ]
};

/// The elements that chrono formats the same way as GoogleSQL: `%A`, `%a` and so on.
const OF_DATES: &[u8] = b"AaBbDdeghjmnUuVWwxyt%";
/// Like `OF_DATES`, for the elements that need a time of day.
const OF_TIMES: &[u8] = b"HIklMPpRrSsTXz";
/// The numeric elements. A flag controls their padding: `%-d`, `%_d`, `%0e`.
const NUMBERS: &[u8] = b"deHIjklMmSUVWy";

/// `FORMAT_DATE(format, date)`.
pub static FORMAT_DATE: Function = Function::new("FORMAT_DATE", |call, of| {
    let at = day(as_date(call, &of[1])?)?.and_time(NaiveTime::MIN).and_utc().fixed_offset();
    Ok(written(of[0].text()?, &at, false).into())
});

/// `FORMAT_TIMESTAMP(format, time[, zone])`.
pub static FORMAT_TIMESTAMP: Function = Function::new("FORMAT_TIMESTAMP", |call, of| {
    let at = as_timestamp(call, &of[1])?;
    let at = zone_argument(call, of.get(2))?.shown(at)?;
    Ok(written(of[0].text()?, &at, true).into())
});

fn written(format: &str, at: &DateTime<FixedOffset>, has_time: bool) -> String {
    // The pattern has only literal text and elements that chrono knows, so it is always valid.
    let mut pattern = String::new();
    let mut rest = format;
    while let Some(index) = rest.find('%') {
        pattern.push_str(&rest[..index]);
        rest = &rest[index..];
        let (length, meant) = element(rest, at, has_time).unwrap_or_else(|| (1, "%%".to_owned()));
        pattern.push_str(&meant);
        rest = &rest[length..];
    }
    at.format(&(pattern + rest)).to_string()
}

/// Converts the first element of a format to a chrono element, or to the text that it stands for.
/// Also returns the length of the original element. Returns `None` if the element is unknown.
fn element(format: &str, at: &DateTime<FixedOffset>, has_time: bool) -> Option<(usize, String)> {
    let year = at.year();
    Some(match format.as_bytes() {
        [_, b'E', b'4', b'Y', ..] => (4, format!("{year:04}")),
        [_, b'E', b'z', ..] if has_time => (3, "%:z".to_owned()),
        [_, b'Z', ..] if has_time => (2, zone_name(at.offset().local_minus_utc() / 60)),
        [_, b'c', ..] if has_time => (2, format!("%a %b %e %T {year}")),
        [_, b':', b'z', ..] if has_time => (3, "%:z".to_owned()),
        [_, b'E', b'*', b'z', ..] if has_time => (4, "%::z".to_owned()),
        [_, b'E', b'0'..=b'9' | b'*', ..] => fraction(format, at, has_time)?,
        [_, b'-' | b'_' | b'0', next, ..] if NUMBERS.contains(next) => (3, format[..3].to_owned()),
        [_, b'^', b'A' | b'a' | b'B' | b'b' | b'h' | b'p', ..] => {
            (3, at.format(&format!("%{}", &format[2..3])).to_string().to_uppercase())
        }
        // `E` and `O` select the locale's era and digits. They have no effect in English.
        [_, b'E', b'C' | b'c' | b'X' | b'x' | b'Y' | b'y', ..]
        | [
            _,
            b'O',
            b'd' | b'e' | b'H' | b'I' | b'M' | b'm' | b'S' | b'U' | b'u' | b'V' | b'W' | b'w'
            | b'y',
            ..,
        ] => (3, element(&format!("%{}", &format[2..3]), at, has_time)?.1),
        [_, b'C', ..] => (2, (year / 100).to_string()),
        [_, b'F', ..] => (2, format!("{year}-%m-%d")),
        [_, b'Y', ..] => (2, year.to_string()),
        [_, b'G', ..] => (2, at.iso_week().year().to_string()),
        [_, b'J', ..] => {
            let day = at.iso_week().week0() * 7 + at.weekday().number_from_monday();
            (2, format!("{day:03}"))
        }
        [_, b'Q', ..] => (2, (at.month0() / 3 + 1).to_string()),
        [_, next, ..] if OF_DATES.contains(next) || has_time && OF_TIMES.contains(next) => {
            (2, format[..2].to_owned())
        }
        _ => return None,
    })
}

/// Like [`element`], for `%E3S` (the seconds with their fraction) and `%E3f` (the fraction alone).
/// The number says how many digits to write, up to 18. `*` stands for all digits except trailing
/// zeros.
fn fraction(format: &str, at: &DateTime<FixedOffset>, has_time: bool) -> Option<(usize, String)> {
    let rest = format[2..].trim_start_matches(|char: char| char.is_ascii_digit() || char == '*');
    let end = format.len() - rest.len();
    let count = &format[2..end];
    let all = format!("{:09}{:09}", at.timestamp_subsec_nanos(), 0);
    let digits = match count {
        "*" => all.trim_end_matches('0'),
        _ => &all[..count.parse::<usize>().ok()?.min(all.len())],
    };
    let meant = match rest.chars().next()? {
        'S' if has_time && digits.is_empty() => "%S".to_owned(),
        'S' if has_time => format!("%S.{digits}"),
        'f' if count == "*" && digits.is_empty() => "0".to_owned(),
        'f' => digits.to_owned(),
        _ => return None,
    };
    Some((end + 1, meant))
}

/// Derives a zone name from an offset in minutes: `UTC`, `UTC-7`, `UTC+0530`.
fn zone_name(offset: i32) -> String {
    let sign = if offset < 0 { '-' } else { '+' };
    match (offset.abs() / 60, offset.abs() % 60) {
        (0, 0) => "UTC".into(),
        (hours, 0) => format!("UTC{sign}{hours}"),
        (hours, minutes) => format!("UTC{sign}{hours:02}{minutes:02}"),
    }
}
