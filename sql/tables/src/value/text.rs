//! The text form of values.
//!
//! | type | text |
//! |---|---|
//! | `BOOL` | `true`, `false` |
//! | `INT64` | `-12` |
//! | `FLOAT64`, `FLOAT32` | shortest text that reads back the same; `inf`, `-inf`, `NaN` |
//! | `STRING` | itself |
//! | `BYTES` | a literal: `b'abc\x00'` |
//! | `DATE` | `2013-01-31` |
//! | `TIMESTAMP` | `2013-01-31T10:00:00.000000Z`, always UTC |
//! | `NUMERIC` | `12.5` |
//! | `JSON` | itself |
//! | `UUID` | `f47ac10b-58cc-4372-a567-0e02b2c3d479` |
//! | `ARRAY` | a JSON array: `[1,null]`, `["2013-01-31"]` |
//! | `STRUCT` | a JSON object with the fields in their order: `{"b":1,"a":null}` |

use super::json::{Json, Numbers};
use super::numeric;
use super::types::Type;
use super::values::Value;
use crate::error::Result;
use chrono::{DateTime, Datelike, NaiveDate, NaiveDateTime, NaiveTime, TimeDelta, Timelike};
use std::collections::BTreeMap;
use std::fmt;
use uuid::Uuid;

impl Value {
    /// Writes a part of a key with its type, as Cloud Spanner's messages do: `String("x")`.
    pub(crate) fn typed_text(&self) -> String {
        match self {
            Value::String(text) => format!("String({text:?})"),
            Value::Bytes(bytes) => format!("Bytes(b\"{}\")", bytes.escape_ascii()),
            Value::Bool(_) => format!("Bool({self})"),
            Value::Int64(_) => format!("Int64({self})"),
            Value::Float64(_) => format!("Double({self})"),
            Value::Numeric(_) => format!("Numeric({self})"),
            Value::Date(_) => format!("Date({self})"),
            Value::Timestamp(_) => format!("Timestamp({self})"),
            Value::Uuid(_) => format!("Uuid({self})"),
            _ => self.to_string(),
        }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Null => f.write_str("NULL"),
            Value::Bool(value) => write!(f, "{value}"),
            Value::Int64(value) => write!(f, "{value}"),
            Value::Float64(value) => write_float(f, &format!("{value:?}")),
            Value::String(text) => f.write_str(text),
            Value::Bytes(bytes) => write_bytes(f, bytes),
            Value::Date(days) => match date_of(*days) {
                Some(date) => {
                    write!(f, "{:04}-{:02}-{:02}", date.year(), date.month(), date.day())
                }
                None => write!(f, "DATE({days})"),
            },
            Value::Timestamp(at) if at.micros == i64::MAX => {
                f.write_str("PENDING_COMMIT_TIMESTAMP()")
            }
            Value::Timestamp(at) if at.nanos == 0 => write_timestamp(f, at.micros),
            Value::Timestamp(at) => {
                let text = Value::from_micros(at.micros).to_string();
                write!(f, "{}{:03}Z", text.trim_end_matches('Z'), at.nanos)
            }
            Value::Interval(interval) => interval.fmt(f),
            Value::Float32(value) => write_float(f, &format!("{value:?}")),
            Value::Numeric(units) => f.write_str(&numeric::text(*units)),
            Value::Decimal(number) => number.fmt(f),
            Value::Time(micros) => {
                let (seconds, fraction) = (micros / 1_000_000, micros % 1_000_000);
                write!(f, "{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60)?;
                f.write_str(format!(".{fraction:06}").trim_end_matches('0').trim_end_matches('.'))
            }
            Value::Json(text) => f.write_str(text),
            Value::Uuid(bytes) => write!(f, "{}", Uuid::from_bytes(*bytes)),
            Value::Array(_) | Value::Struct(_) => write_json(f, self),
        }
    }
}

impl Value {
    /// The value as JSON on one line. A document that cannot stand there as it is becomes a string.
    pub fn as_json(&self) -> impl fmt::Display {
        fmt::from_fn(move |f| write_json(f, self))
    }
}

/// Writes a value as JSON. Unlike [`Json`], it preserves the order of STRUCT fields.
fn write_json(f: &mut fmt::Formatter<'_>, value: &Value) -> fmt::Result {
    let mut before = "";
    match value {
        Value::Array(elements) => {
            f.write_str("[")?;
            for element in elements {
                f.write_str(std::mem::replace(&mut before, ","))?;
                write_json(f, element)?;
            }
            f.write_str("]")
        }
        Value::Struct(of) => {
            f.write_str("{")?;
            for (name, value) in of.iter() {
                f.write_str(std::mem::replace(&mut before, ","))?;
                write!(f, "{}:", Json::String(name.to_owned()))?;
                write_json(f, value)?;
            }
            f.write_str("}")
        }
        // PostgreSQL's `json` keeps its blanks, the order of its members, and repeated names.
        Value::Json(text) => {
            let is_plain = text.trim() == text
                && !text.contains(['\n', '\r'])
                && !text.starts_with(['"', 'n']);
            if is_plain && super::RawJson::new(text).is_ok() {
                f.write_str(text)
            } else {
                write!(f, "{}", Json::String(text.clone()))
            }
        }
        other => write!(f, "{}", Json::from(other)),
    }
}

/// Formats a commit or read timestamp. SQL parses the result back without loss.
pub fn timestamp_text(at: truetime::Timestamp) -> String {
    Value::from(at).to_string()
}

/// Parses a read timestamp, discarding sub-microsecond digits.
pub fn timestamp_from_text(text: &str) -> Option<truetime::Timestamp> {
    let (micros, _) = parse_timestamp(text)?;
    u64::try_from(micros).ok().map(truetime::Timestamp::from_micros)
}

fn write_bytes(f: &mut fmt::Formatter<'_>, bytes: &[u8]) -> fmt::Result {
    f.write_str("b'")?;
    for byte in bytes {
        match byte {
            b'\\' => f.write_str("\\\\")?,
            b'\'' => f.write_str("\\'")?,
            0x20..=0x7e => write!(f, "{}", *byte as char)?,
            _ => write!(f, "\\x{byte:02x}")?,
        }
    }
    f.write_str("'")
}

/// The bytes of a `b'…'` or `b"…"` literal.
pub(super) fn parse_bytes(text: &str) -> Option<Vec<u8>> {
    let body = text.strip_prefix(['b', 'B'])?;
    let quote = body.chars().next().filter(|c| *c == '\'' || *c == '"')?;
    let body = body.strip_prefix(quote)?.strip_suffix(quote)?;
    unescape_bytes(body)
}

/// Decodes the text between the quotes of a bytes literal. The escapes are `\xNN`, `\NNN` (octal),
/// `\n` and similar. Other characters become their UTF-8 bytes.
pub fn unescape_bytes(body: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::with_capacity(body.len());
    let mut rest = body.bytes();
    while let Some(byte) = rest.next() {
        if byte != b'\\' {
            bytes.push(byte);
            continue;
        }
        let escaped = rest.next()?;
        bytes.push(match escaped {
            b'a' => 0x07,
            b'b' => 0x08,
            b'f' => 0x0c,
            b'n' => b'\n',
            b'r' => b'\r',
            b't' => b'\t',
            b'v' => 0x0b,
            b'0'..=b'3' => {
                let mut digits = vec![escaped];
                digits.extend([rest.next()?, rest.next()?]);
                u8::from_str_radix(std::str::from_utf8(&digits).ok()?, 8).ok()?
            }
            b'x' | b'X' => {
                let digits = [rest.next()?, rest.next()?];
                u8::from_str_radix(std::str::from_utf8(&digits).ok()?, 16).ok()?
            }
            b'\\' | b'\'' | b'"' | b'`' | b'?' => escaped,
            _ => return None,
        });
    }
    Some(bytes)
}

const EPOCH: NaiveDate = match NaiveDate::from_ymd_opt(1970, 1, 1) {
    Some(date) => date,
    None => unreachable!(),
};

fn date_of(days: i32) -> Option<NaiveDate> {
    EPOCH.checked_add_signed(TimeDelta::try_days(i64::from(days))?)
}

/// Parses a number that consists only of decimal digits. `digits` is the allowed number of digits.
fn number(text: &str, digits: std::ops::RangeInclusive<usize>) -> Option<u32> {
    let all_digits = text.bytes().all(|b| b.is_ascii_digit());
    (digits.contains(&text.len()) && all_digits).then(|| text.parse().ok())?
}

fn naive_date(text: &str) -> Option<NaiveDate> {
    let mut parts = text.splitn(3, '-');
    let year = number(parts.next()?, 4..=4).filter(|year| *year > 0)?;
    let month = number(parts.next()?, 1..=2)?;
    let day = number(parts.next()?, 1..=2)?;
    NaiveDate::from_ymd_opt(i32::try_from(year).ok()?, month, day)
}

pub(super) fn parse_date(text: &str) -> Option<i32> {
    i32::try_from(naive_date(text)?.signed_duration_since(EPOCH).num_days()).ok()
}

/// GoogleSQL's TIMESTAMP range, which covers the years 1 to 9999 in UTC.
pub(super) const MICROS: std::ops::Range<i64> = -62_135_596_800_000_000..253_402_300_800_000_000;

/// Parses a timestamp, which is UTC if the text has no zone. Returns the microseconds since the
/// Unix epoch, and the nanoseconds after them.
pub(super) fn parse_timestamp(text: &str) -> Option<(i64, u16)> {
    let (date, rest) = match text.find(['T', 't', ' ']) {
        Some(at) => (&text[..at], &text[at + 1..]),
        None => (text, "00:00"),
    };
    let date = naive_date(date)?;
    let (clock, zone) = match rest.find(['Z', 'z', '+', '-', ' ', 'U']) {
        Some(at) => (&rest[..at], rest[at..].trim_start()),
        None => (rest, "Z"),
    };
    let (clock, fraction) = clock.split_once('.').unwrap_or((clock, ""));
    let mut parts = clock.splitn(3, ':');
    let hour = number(parts.next()?, 1..=2)?;
    let minute = number(parts.next()?, 1..=2)?;
    let second = parts.next().map_or(Some(0), |text| number(text, 1..=2))?;
    let time = NaiveTime::from_hms_opt(hour, minute, second)?;
    if fraction.len() > 9 || !fraction.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    let nanos: u32 = format!("{fraction:0<9}").parse().ok()?;
    let instant = NaiveDateTime::new(date, time.with_nanosecond(nanos)?);
    let micros = instant.and_utc().timestamp_micros().checked_sub(zone_micros(zone)?)?;
    MICROS.contains(&micros).then_some((micros, (nanos % 1_000) as u16))
}

/// Parses a zone offset such as `Z`, `UTC`, `+2` or `-05:30`.
fn zone_micros(zone: &str) -> Option<i64> {
    if zone.eq_ignore_ascii_case("Z") || zone.eq_ignore_ascii_case("UTC") {
        return Some(0);
    }
    let (sign, offset) = match zone.split_at_checked(1)? {
        ("+", offset) => (1, offset),
        ("-", offset) => (-1, offset),
        _ => return None,
    };
    let (hours, minutes) = offset.split_once(':').unwrap_or((offset, "00"));
    let hours = number(hours, 1..=2).filter(|hours| *hours <= 14)?;
    let minutes = number(minutes, 2..=2).filter(|minutes| *minutes < 60)?;
    Some(sign * i64::from(hours * 60 + minutes) * 60_000_000)
}

fn write_timestamp(f: &mut fmt::Formatter<'_>, micros: i64) -> fmt::Result {
    match DateTime::from_timestamp_micros(micros) {
        Some(t) => write!(
            f,
            "{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:06}Z",
            t.year(),
            t.month(),
            t.day(),
            t.hour(),
            t.minute(),
            t.second(),
            t.timestamp_subsec_micros()
        ),
        None => write!(f, "TIMESTAMP({micros})"),
    }
}

fn write_float(f: &mut fmt::Formatter<'_>, text: &str) -> fmt::Result {
    f.write_str(text.strip_suffix(".0").unwrap_or(text))
}

impl From<&Value> for Json {
    /// Converts a value to JSON, for the text form of an array. Dates, bytes and similar values
    /// become strings. NUMERIC values also become strings, because a JSON parser could round
    /// numbers.
    ///
    /// If a value of type JSON is a string or `null`, its JSON text is wrapped in a string. So
    /// `"null"` is the JSON null, and `null` is the SQL NULL.
    fn from(value: &Value) -> Json {
        match value {
            Value::Null => Json::Null,
            Value::Bool(value) => Json::Bool(*value),
            Value::Int64(int) => Json::Number(int.to_string()),
            Value::Float64(float) if float.is_finite() => Json::Number(format!("{float:?}")),
            Value::Float32(float) if float.is_finite() => Json::Number(format!("{float:?}")),
            Value::Array(elements) => Json::Array(elements.iter().map(Json::from).collect()),
            Value::Struct(of) => {
                // If several fields have the same name, the first is kept, as in JSON documents.
                let mut members = BTreeMap::new();
                for (name, value) in of.iter() {
                    members.entry(name.to_owned()).or_insert_with(|| Json::from(value));
                }
                Json::Object(members)
            }
            Value::Json(text) => match Json::parse(text, Numbers::AsWritten) {
                Ok(json) if !matches!(json, Json::Null | Json::String(_)) => json,
                _ => Json::String(text.clone()),
            },
            other => Json::String(other.to_string()),
        }
    }
}

/// Parses an array from its text form.
///
/// # Errors
/// An element does not fit the type. Returns `None` if the text is not an array.
pub(super) fn parse_array(text: &str, element: &Type) -> Option<Result<Vec<Value>>> {
    let Ok(Json::Array(elements)) = Json::parse(text, Numbers::AsWritten) else { return None };
    Some(elements.into_iter().map(|json| parse_element(json, element)).collect())
}

fn parse_element(json: Json, expected: &Type) -> Result<Value> {
    let is_bare = match (&json, expected) {
        (Json::Null, _) => return Ok(Value::Null),
        (Json::String(text), _) => return Value::parse(text, expected),
        (_, Type::Json) => true,
        (Json::Bool(_), expected) => *expected == Type::Bool,
        (Json::Number(_), expected) => {
            matches!(expected, Type::Int64 | Type::Float64 | Type::Float32 | Type::Numeric)
        }
        _ => false,
    };
    let text = json.to_string();
    if is_bare {
        Value::parse(&text, expected)
    } else {
        Err(super::values::unreadable(&text, expected))
    }
}

/// Reads a time of day, such as `8:30` or `13:05:00.25`, as microseconds.
pub(super) fn parse_time(text: &str) -> Option<i64> {
    if text == "24:00:00" {
        return Some(86_400_000_000);
    }
    let read = |format| NaiveTime::parse_from_str(text, format).ok();
    // `chrono` also reads a leap second, which would be a time of the next minute.
    let time = read("%H:%M:%S%.f").or_else(|| read("%H:%M"));
    (time.filter(|time| time.nanosecond() < 1_000_000_000)? - NaiveTime::MIN).num_microseconds()
}

/// Parses 32 hexadecimal digits. A single hyphen may appear between any two digits, which is more
/// than [`Uuid`] allows.
pub(super) fn parse_uuid(text: &str) -> Option<[u8; 16]> {
    let digits = text.replace('-', "");
    if digits.len() != uuid::fmt::Simple::LENGTH || text.split('-').any(str::is_empty) {
        return None;
    }
    Uuid::try_parse(&digits).ok().map(Uuid::into_bytes)
}

/// Parses a float. A number that is out of range is rejected instead of becoming infinity.
pub(super) fn parse_float<F: std::str::FromStr + Into<f64> + Copy>(text: &str) -> Option<F> {
    let float: F = text.parse().ok()?;
    let is_number = text.contains(|char: char| char.is_ascii_digit());
    (!is_number || float.into().is_finite()).then_some(float)
}
