//! `PARSE_DATE` and `PARSE_TIMESTAMP`.

use super::{in_range, micros_of, stamps, to_date, zone_argument};
use crate::declarations::Declaration;
use crate::functions::out_of_range;
use crate::{Datum, Function, Timestamp};
use chrono::format::{ParseResult, Parsed, StrftimeItems, parse_and_remainder};
use chrono::{DateTime, NaiveDateTime, Weekday};
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("PARSE_DATE")
            .help(Group::Time, "format, text", "the date in a text of this format")
            .example("PARSE_DATE('%d.%m.%Y', '29.02.2024')", "2024-02-29")
            .scalar(&[signature(&[String, String], Date, &PARSE_DATE)]),
        spanner("PARSE_TIMESTAMP")
            .help(Group::Time, "format, text[, zone]", "the time in a text of this format")
            .example(
                "PARSE_TIMESTAMP('%Y-%m-%d %H', '2024-02-29 12')",
                "2024-02-29T12:00:00.000000Z",
            )
            .scalar(&[
                signature(&[String, String, String], Timestamp, &PARSE_TIMESTAMP).optional(1)
            ]),
    ]
};

/// `PARSE_DATE(format, text)`.
pub static PARSE_DATE: Function = Function::new("PARSE_DATE", |_, of| {
    to_date(read(of[0].text()?, of[1].text()?, "PARSE_DATE")?.0.date()).map(Datum::Date)
});

/// `PARSE_TIMESTAMP(format, text[, zone])`.
pub static PARSE_TIMESTAMP: Function = Function::new("PARSE_TIMESTAMP", |call, of| {
    let (at, offset) = read(of[0].text()?, of[1].text()?, "PARSE_TIMESTAMP")?;
    let local = Timestamp::from_utc(at);
    let micros = match offset {
        Some(offset) if offset.abs() > 14 * 3_600 => {
            return Err(out_of_range("a time zone is at most 14 hours from UTC"));
        }
        Some(offset) => in_range(local.micros - i64::from(offset) * 1_000_000)?,
        None => zone_argument(call, of.get(2))?.timestamp(local.micros)?,
    };
    Ok(Timestamp { micros, ..local }.into())
});

/// Parses a time according to `format`, along with its zone offset if the input has one. Fields
/// that the format omits default to those of 1970-01-01 00:00:00.
fn read(format: &str, of: &str, function: &str) -> Result<(NaiveDateTime, Option<i32>)> {
    let refusal = || out_of_range(format!("{function}: '{of}' does not match '{format}'"));
    let (elements, after_zone) = elements(format).ok_or_else(refusal)?;
    let mut found = Parsed::new();
    if format.trim() == "%s" {
        let seconds = of.trim().parse().ok();
        let at = seconds.and_then(|seconds| DateTime::from_timestamp(seconds, 0));
        return Ok((at.ok_or_else(refusal)?.naive_utc(), Some(0)));
    }
    let mut rest = parse_and_remainder(&mut found, of.trim(), StrftimeItems::new(&elements))
        .map_err(|_| refusal())?;
    let mut named = None;
    if let Some(elements) = &after_zone {
        let (name, after) = rest.split_at(rest.find(char::is_whitespace).unwrap_or(rest.len()));
        named = Some(stamps::zone(name).ok_or_else(refusal)?);
        rest = parse_and_remainder(&mut found, after, StrftimeItems::new(elements))
            .map_err(|_| refusal())?;
    }
    if !rest.is_empty() {
        return Err(refusal());
    }
    if let Some(seconds) = found.timestamp() {
        let at = DateTime::from_timestamp(seconds, 0).ok_or_else(refusal)?;
        return Ok((at.naive_utc(), Some(0)));
    }
    let at = completed(&mut found).map_err(|_| refusal())?;
    let Some(zone) = named else { return Ok((at, found.offset())) };
    let shown = micros_of(at);
    let seconds = (shown - zone.timestamp(shown)?) / 1_000_000;
    Ok((at, Some(i32::try_from(seconds).map_err(|_| refusal())?)))
}

/// Builds a time from the parsed fields. Missing fields default to those of 1970-01-01 00:00:00.
fn completed(found: &mut Parsed) -> ParseResult<NaiveDateTime> {
    // In GoogleSQL, the two-digit year 69 is 1969. In chrono it is 2069.
    if found.year().is_none() && found.year_div_100().is_none() && found.year_mod_100() == Some(69)
    {
        found.set_year_div_100(19)?;
    }
    let has_week = found.isoweek().or(found.week_from_sun()).or(found.week_from_mon()).is_some();
    if !has_week {
        // GoogleSQL ignores the weekday in this case. chrono would refuse one that contradicts the
        // date.
        found.weekday = None;
    } else if found.weekday().is_none() && found.month().is_none() && found.ordinal().is_none() {
        found.set_weekday(if found.week_from_sun().is_some() {
            Weekday::Sun
        } else {
            Weekday::Mon
        })?;
    }
    let has_day =
        found.ordinal().is_some() || found.isoweek().is_some() || found.weekday().is_some();
    let has_year = found.year().is_some() || found.year_mod_100().is_some();
    if !has_year && found.isoyear().is_none() {
        found.set_year(1970)?;
    }
    if !has_day && found.month().is_none() {
        found.set_month(1)?;
    }
    if !has_day && found.day().is_none() {
        found.set_day(1)?;
    }
    if found.hour_mod_12().is_none() {
        found.set_hour(0)?;
    } else if found.hour_div_12().is_none() {
        found.set_ampm(false)?;
    }
    if found.minute().is_none() {
        found.set_minute(0)?;
    }
    Ok(found.to_naive_date()?.and_time(found.to_naive_time()?))
}

/// Translates format elements for chrono. Returns those before `%Z` and those after it separately,
/// because chrono would skip the zone name. Returns `None` if chrono has no counterpart for an
/// element.
fn elements(format: &str) -> Option<(String, Option<String>)> {
    let mut before_zone = None;
    let mut written = String::new();
    let mut rest = format;
    while let Some(at) = rest.find('%') {
        written.push_str(&rest[..at]);
        rest = &rest[at..];
        let (taken, meant) = match rest.as_bytes() {
            [_, b'Z', ..] if before_zone.is_some() => return None,
            [_, b'Z', ..] => {
                before_zone = Some(std::mem::take(&mut written));
                (2, "")
            }
            // These chrono elements accept both full and abbreviated names.
            [_, b'a', ..] => (2, "%A"),
            [_, b'b' | b'h', ..] => (2, "%B"),
            [_, b'c', ..] => (2, "%A %B %e %T %Y"),
            [_, b'E', b'4', b'Y', ..] => (4, "%Y"),
            [_, b'E', b'*' | b'0'..=b'9', b'S', ..] => (4, "%S%.f"),
            [_, b'E', b'z', ..] => (3, "%#z"),
            [_, next, ..] if next.is_ascii() => (2, &rest[..2]),
            _ => return None,
        };
        written.push_str(meant);
        rest = &rest[taken..];
    }
    written.push_str(rest);
    Some(match before_zone {
        Some(before) => (before, Some(written)),
        None => (written, None),
    })
}
