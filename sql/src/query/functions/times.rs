//! Date and time functions that DataFusion lacks.

use super::calendar::Unit;
use super::formats;
use super::forms::{Form, STRING, form, int, out_of_range, text, unchecked};
use super::{offsets, stamps};
use chrono::format::{ParseResult, Parsed, StrftimeItems, parse_and_remainder};
use chrono::{DateTime, Datelike, FixedOffset, NaiveDate, NaiveDateTime, Weekday};
use datafusion::arrow::array::timezone::Tz;
use tables::internal::Result;
use tables::{Code, Error, Type, Value};

const INT: Type = Type::Int64;
const DATE: Type = Type::Date;
const TIMESTAMP: Type = Type::Timestamp;

/// The first and the last microsecond of the years 1 to 9999.
const MICROS_MIN: i64 = -62_135_596_800_000_000;
const MICROS_MAX: i64 = 253_402_300_799_999_999;

pub(super) const FORMS: &[Form] = &[
    form("unix_seconds", &[TIMESTAMP], INT, |of| Ok(micros(&of[0])?.div_euclid(1_000_000).into())),
    form("unix_millis", &[TIMESTAMP], INT, |of| Ok(micros(&of[0])?.div_euclid(1_000).into())),
    form("unix_micros", &[TIMESTAMP], INT, |of| Ok(micros(&of[0])?.into())),
    form("timestamp_seconds", &[INT], TIMESTAMP, |of| timestamp(int(&of[0])?, 1_000_000)),
    form("timestamp_millis", &[INT], TIMESTAMP, |of| timestamp(int(&of[0])?, 1_000)),
    form("timestamp_micros", &[INT], TIMESTAMP, |of| timestamp(int(&of[0])?, 1)),
    form("unix_date", &[DATE], INT, |of| match of[0] {
        Value::Date(days) => Ok(i64::from(days).into()),
        _ => Err(unchecked()),
    }),
    form("date_from_unix_date", &[INT], DATE, |of| {
        let days = int(&of[0])?;
        let date = days.checked_mul(86_400_000_000).and_then(DateTime::from_timestamp_micros);
        date.ok_or_else(|| outside("DATE")).and_then(|date| to_date(date.date_naive()))
    }),
    form("date", &[INT, INT, INT], DATE, |of| {
        let year = int(&of[0])?;
        let month = int(&of[1])?;
        let day = int(&of[2])?;
        let date = || {
            let month = u32::try_from(month).ok()?;
            let day = u32::try_from(day).ok()?;
            NaiveDate::from_ymd_opt(i32::try_from(year).ok()?, month, day)
        };
        let refusal = || out_of_range(format!("{year}-{month}-{day} is not a date"));
        date().ok_or_else(refusal).and_then(to_date)
    }),
    form("date", &[TIMESTAMP, STRING], DATE, |of| {
        to_date(local(micros(&of[0])?, zone(&of[1])?)?.date())
    }),
    form("timestamp", &[DATE, STRING], TIMESTAMP, |of| {
        let Value::Date(days) = of[0] else { return Err(unchecked()) };
        from_local(i64::from(days) * 86_400_000_000, zone(&of[1])?)
    }),
    form("timestamp", &[STRING, STRING], TIMESTAMP, |of| match without_zone(text(&of[0])?)? {
        Value::Timestamp(micros) => from_local(micros, zone(&of[1])?),
        _ => Err(unchecked()),
    }),
    form("$string_in", &[TIMESTAMP, STRING], STRING, |of| {
        Ok(text_in(micros(&of[0])?, zone(&of[1])?)?.into())
    }),
    form("date_diff", &[DATE, DATE, STRING], INT, |of| {
        let (Value::Date(left), Value::Date(right)) = (&of[0], &of[1]) else {
            return Err(unchecked());
        };
        let unit = text(&of[2])?;
        let number = |days: i32| number_of(days, unit);
        Ok((number(*left)? - number(*right)?).into())
    }),
    form("format_date", &[STRING, DATE], STRING, formats::date),
    form("format_timestamp", &[STRING, TIMESTAMP], STRING, formats::timestamp),
    form("format_timestamp", &[STRING, TIMESTAMP, STRING], STRING, formats::timestamp),
    form("parse_date", &[STRING, STRING], DATE, |of| {
        to_date(read(text(&of[0])?, text(&of[1])?, "PARSE_DATE")?.0.date())
    }),
    form("parse_timestamp", &[STRING, STRING], TIMESTAMP, |of| {
        let (at, offset) = read(text(&of[0])?, text(&of[1])?, "PARSE_TIMESTAMP")?;
        at_offset(at.and_utc().timestamp_micros(), offset.unwrap_or(0))
    }),
    form("parse_timestamp", &[STRING, STRING, STRING], TIMESTAMP, |of| {
        let (at, offset) = read(text(&of[0])?, text(&of[1])?, "PARSE_TIMESTAMP")?;
        let micros = at.and_utc().timestamp_micros();
        match offset {
            Some(offset) => at_offset(micros, offset),
            None => from_local(micros, zone(&of[2])?),
        }
    }),
];

fn micros(of: &Value) -> Result<i64> {
    if let Value::Timestamp(micros) = of { Ok(*micros) } else { Err(unchecked()) }
}

/// Parses a timestamp string as UTC. The string must not specify a zone.
fn without_zone(text: &str) -> Result<Value> {
    let (local, rest) = stamps::split(text);
    if !rest.trim().is_empty() {
        let error = format!("cannot read '{text}' as a TIMESTAMP without a time zone");
        return Err(Error::new(Code::InvalidValue, error)
            .with_hint("name the zone either in the text or in the second argument"));
    }
    Value::try_parse(local, &TIMESTAMP).or_else(|error| stamps::read(local).ok_or(error))
}

/// The error for a result outside the years 1 to 9999. `kind` is `DATE` or `TIMESTAMP`.
pub(super) fn outside(kind: &str) -> Error {
    out_of_range(format!("the result is not a {kind} of the years 1 to 9999"))
}

/// Returns the timestamp that is `units` units after the Unix epoch, where one unit is `micros`
/// microseconds.
pub(super) fn timestamp(units: i64, micros: i64) -> Result<Value> {
    let at = units.checked_mul(micros).filter(|at| (MICROS_MIN..=MICROS_MAX).contains(at));
    at.map(Value::Timestamp).ok_or_else(|| outside("TIMESTAMP"))
}

/// Converts a local time to a timestamp. `offset` is its zone's UTC offset in seconds.
fn at_offset(micros: i64, offset: i32) -> Result<Value> {
    if offset.abs() > 14 * 3_600 {
        return Err(out_of_range("a time zone is at most 14 hours from UTC"));
    }
    timestamp(micros - i64::from(offset) * 1_000_000, 1)
}

/// Returns the calendar day of a DATE.
pub(super) fn date_of(days: i32) -> Result<NaiveDate> {
    NaiveDate::from_epoch_days(days).ok_or_else(|| outside("DATE"))
}

/// Converts a calendar day to a DATE.
pub(super) fn to_date(date: NaiveDate) -> Result<Value> {
    let days = date.signed_duration_since(NaiveDate::default()).num_days();
    let days = i32::try_from(days).ok().filter(|_| (1..=9999).contains(&date.year()));
    days.map(Value::Date).ok_or_else(|| outside("DATE"))
}

/// Parses a time zone name.
pub(super) fn zone(of: &Value) -> Result<Tz> {
    let name = text(of)?;
    stamps::zone(name).ok_or_else(|| {
        out_of_range(format!("`{name}` is not a time zone"))
            .with_hint("use a name such as 'UTC' or 'America/New_York'")
    })
}

/// Formats a timestamp as local time in `zone`, with the offset: `2024-01-01 07:30:00+05:30`.
pub(super) fn text_in(micros: i64, zone: Tz) -> Result<String> {
    let at = DateTime::from_timestamp_micros(micros).ok_or_else(|| outside("TIMESTAMP"))?;
    // Before standard time zones, UTC offsets could include seconds. The text shows the offset
    // without them, so the local time is computed from the same truncated offset.
    let offset = offsets::at_utc(zone, at.naive_utc()).local_minus_utc() / 60 * 60;
    let clocks = FixedOffset::east_opt(offset).ok_or_else(|| outside("TIMESTAMP"))?;
    let sign = if offset < 0 { '-' } else { '+' };
    let offset = offset.abs();
    let mut text = at.with_timezone(&clocks).format("%Y-%m-%d %H:%M:%S%.6f").to_string();
    for zeros in ["000", "000", "."] {
        text.truncate(text.strip_suffix(zeros).unwrap_or(&text).len());
    }
    text.push_str(&format!("{sign}{:02}", offset / 3_600));
    if offset % 3_600 != 0 {
        text.push_str(&format!(":{:02}", offset / 60 % 60));
    }
    Ok(text)
}

/// Converts a timestamp to the local time of a zone.
pub(super) fn local(micros: i64, zone: Tz) -> Result<NaiveDateTime> {
    let at = DateTime::from_timestamp_micros(micros).ok_or_else(|| outside("TIMESTAMP"))?;
    let utc = at.naive_utc();
    utc.checked_add_offset(offsets::at_utc(zone, utc)).ok_or_else(|| outside("TIMESTAMP"))
}

/// Converts a local time in `zone` to a timestamp. If the clocks are set forward and skip that
/// time, the offset before the change applies.
pub(super) fn from_local(micros: i64, zone: Tz) -> Result<Value> {
    const DAY: i64 = 86_400_000_000;
    if !(MICROS_MIN - DAY..=MICROS_MAX + DAY).contains(&micros) {
        return Err(outside("TIMESTAMP"));
    }
    let shown = DateTime::from_timestamp_micros(micros).ok_or_else(|| outside("TIMESTAMP"))?;
    let offset = offsets::at_local(zone, shown.naive_utc()).local_minus_utc();
    timestamp(micros - i64::from(offset) * 1_000_000, 1)
}

/// Returns the sequential number of the day, week, month or other unit that contains the date.
/// `DATE_DIFF` is the difference between two such numbers.
fn number_of(days: i32, unit: &str) -> Result<i64> {
    let date = date_of(days)?;
    let days = i64::from(days);
    Ok(match Unit::parse(unit) {
        Some(Unit::Day) => days,
        // 1970-01-01 was a Thursday.
        Some(Unit::Week(first)) => (days + i64::from(Weekday::Thu.days_since(first))).div_euclid(7),
        Some(Unit::Months(months)) => {
            (i64::from(date.year()) * 12 + i64::from(date.month0())).div_euclid(months.into())
        }
        Some(Unit::IsoYear) => i64::from(date.iso_week().year()),
        Some(Unit::Nanos(_)) | None => {
            let unit = unit.to_uppercase();
            return Err(out_of_range(format!("DATE_DIFF does not accept {unit}"))
                .with_hint("use DAY, WEEK, ISOWEEK, MONTH, QUARTER, YEAR or ISOYEAR"));
        }
    })
}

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
    let shown = at.and_utc().timestamp_micros();
    let seconds = (shown - micros(&from_local(shown, zone)?)?) / 1_000_000;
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
