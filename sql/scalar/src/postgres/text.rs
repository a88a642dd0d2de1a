//! The text format of values: what a client reads and writes, and what a string literal means.

mod composite;

pub(super) use composite::part_type;

use super::{name_of, oid_of, time, type_of};
use crate::functions::unchecked;
use crate::{Context, Datum, Type, Zone};
use std::fmt::Write;
use tables::postgres::{BaseType, Decimal, Declared, Jsonb, Modifier, RawJson, SqlState};
use tables::{Error, Result, Value};

/// Reads a value.
///
/// # Errors
/// The text is no value of the type.
pub fn read(text: &str, data_type: &Type, context: &Context<'_>) -> Result<Datum> {
    use BaseType as B;
    let Some(base) = data_type.base() else {
        let element = data_type.element();
        let unknown =
            || Error::unsupported("input of anonymous composite types is not implemented");
        return composite::read_array(text, element.ok_or_else(unknown)?, context);
    };
    let invalid = || invalid(text, data_type);
    Ok(match base {
        B::Bool => read_bool(text).ok_or_else(invalid)?.into(),
        B::Int2 | B::Int4 | B::Int8 | B::Oid | B::RegClass | B::RegType | B::RegNamespace => {
            read_int(text, base)?.into()
        }
        B::Float4 => read_float::<f32>(text, data_type)?.into(),
        B::Float8 => read_float::<f64>(text, data_type)?.into(),
        B::Numeric => Decimal::parse(text)?.into(),
        B::Enum => data_type.as_enum().ok_or_else(invalid)?.rank(text).map(|_| text.into())?,
        B::Inet => tables::postgres::Inet::parse(text)?.to_string().into(),
        B::Trigger | B::Text | B::Varchar | B::Void => text.into(),
        B::RegProc | B::RegProcedure => {
            text.trim_start_matches("pg_catalog.").split('(').next().into()
        }
        B::Bpchar | B::Name | B::Char => Declared::from(base).fit_text(text, true)?.into(),
        B::Bytea => read_bytes(text)?.into(),
        B::Date | B::Time | B::Timestamp | B::Timestamptz => {
            time::input::read(text, base, context)?
        }
        B::Interval => time::intervals::read(text, time::SECOND)?.into(),
        B::Json => RawJson::new(text).map(|_| Datum::Json(text.into()))?,
        B::Jsonb => Datum::Json(Jsonb::parse(text)?.to_string().into()),
        B::Uuid => Datum::Uuid(read_uuid(text).ok_or_else(invalid)?),
        B::Vector => super::vectors::read(text)?,
        B::Int2Vector | B::OidVector => {
            let element = if base == B::OidVector { B::Oid } else { B::Int2 };
            let numbers =
                text.split_whitespace().map(|number| read_int(number, element).map(Datum::Int64));
            Datum::Array(numbers.collect::<Result<_>>()?)
        }
    })
}

/// The settings of a connection that change the text of values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Spelling {
    /// Whether `IntervalStyle` is `iso_8601`.
    pub has_iso_intervals: bool,
    /// Whether `bytea_output` is `escape`.
    pub escapes_bytes: bool,
}

pub(super) fn invalid(text: &str, data_type: &Type) -> Error {
    let message = format!("invalid input syntax for type {}: \"{text}\"", name_of(data_type));
    SqlState::InvalidTextRepresentation.error(message)
}

fn out_of_range(text: &str, data_type: &Type) -> Error {
    let message = format!("value \"{text}\" is out of range for type {}", name_of(data_type));
    SqlState::NumericValueOutOfRange.error(message)
}

/// Reads a truth value. Any start of a word counts if it is not ambiguous.
pub fn read_bool(text: &str) -> Option<bool> {
    let word = text.trim_ascii().to_ascii_lowercase();
    let starts = |words: [&str; 4]| words.iter().any(|whole| whole.starts_with(&word));
    match (starts(["true", "yes", "on", "1"]), starts(["false", "no", "off", "0"])) {
        (true, false) => Some(true),
        (false, true) => Some(false),
        _ => None,
    }
}

fn read_int(text: &str, base: BaseType) -> Result<i64> {
    use std::num::IntErrorKind::{NegOverflow, PosOverflow};
    let data_type = &base.into();
    match text.trim_ascii().parse::<i64>() {
        Ok(int) => base.check_int(int).map_err(|_| out_of_range(text, data_type)),
        Err(error) if matches!(error.kind(), PosOverflow | NegOverflow) => {
            Err(out_of_range(text, data_type))
        }
        Err(_) => Err(invalid(text, data_type)),
    }
}

pub(super) fn read_float<F: std::str::FromStr + Into<f64> + Copy>(
    text: &str,
    data_type: &Type,
) -> Result<F> {
    let number = text.trim_ascii();
    let float: F = number.parse().map_err(|_| invalid(text, data_type))?;
    let mantissa = number.split(['e', 'E']).next().unwrap_or_default();
    let has_digits = mantissa.contains(|char: char| matches!(char, '1'..='9'));
    let wide: f64 = float.into();
    if has_digits && (wide.is_infinite() || wide == 0.0) {
        return Err(out_of_range(text, data_type));
    }
    Ok(float)
}

pub(super) fn read_hex(text: &str) -> Result<Vec<u8>> {
    let pairs = text.split_ascii_whitespace().map(hex::decode).collect::<Result<Vec<_>, _>>();
    pairs.map(|all| all.concat()).map_err(|_| super::invalid_parameter("invalid hexadecimal data"))
}

fn read_bytes(text: &str) -> Result<Vec<u8>> {
    text.strip_prefix("\\x").map_or_else(|| read_escaped(text), read_hex)
}

pub(super) fn read_escaped(text: &str) -> Result<Vec<u8>> {
    let (mut bytes, mut rest) = (Vec::new(), text.as_bytes());
    loop {
        let (byte, length) = match *rest {
            [] => return Ok(bytes),
            [b'\\', b'\\', ..] => (b'\\', 2),
            [b'\\', a @ b'0'..=b'3', b @ b'0'..=b'7', c @ b'0'..=b'7', ..] => {
                ((a - b'0') << 6 | (b - b'0') << 3 | (c - b'0'), 4)
            }
            [b'\\', ..] => return Err(invalid(text, &Type::Bytes)),
            [byte, ..] => (byte, 1),
        };
        bytes.push(byte);
        rest = &rest[length..];
    }
}

/// A hyphen may follow any group of four digits.
fn read_uuid(text: &str) -> Option<[u8; 16]> {
    let inner = text.strip_prefix('{').map_or(Some(text), |rest| rest.strip_suffix('}'))?;
    let is_grouped = inner.split('-').all(|group| !group.is_empty() && group.len() % 4 == 0);
    hex::decode(inner.replace('-', "")).ok().filter(|_| is_grouped)?.try_into().ok()
}

/// Returns the text of a value that is not NULL.
///
/// # Errors
/// A time is outside the years 1 to 9999.
pub fn show(value: &Datum, data_type: &Type, zone: Option<&Zone>) -> Result<String> {
    let mut text = String::new();
    write(&mut text, value, data_type, zone).map(|()| text)
}

/// Appends the text of a value that is not NULL.
///
/// # Errors
/// A time is outside the years 1 to 9999.
pub fn write(to: &mut String, value: &Datum, data_type: &Type, zone: Option<&Zone>) -> Result<()> {
    let mut put = |shown: &dyn std::fmt::Display| write!(to, "{shown}").map_err(|_| unchecked());
    match (value, data_type.base()) {
        (Datum::Int64(oid), Some(BaseType::RegType)) => put(&type_name(*oid, None)),
        (Datum::Int64(int), _) => put(int),
        (Datum::String(text), Some(BaseType::Bpchar)) => put(&padded(text, data_type)),
        (Datum::String(text) | Datum::Json(text), _) => put(text),
        (Datum::Bool(truth), _) => put(&if *truth { 't' } else { 'f' }),
        (Datum::Float32(float), _) => put(&float_text(&format!("{float:e}"), 6)),
        (Datum::Float64(float), _) => put(&float_text(&format!("{float:e}"), 15)),
        (Datum::Fixed { .. }, _) => put(&super::Fixed::of(value).unwrap_or_default()),
        (Datum::Decimal(number), _) => put(number),
        (Datum::Bytes(bytes), _) if zone.is_some_and(|zone| zone.spelling.escapes_bytes) => {
            bytes.iter().try_for_each(|byte| match byte {
                b'\\' => put(&"\\\\"),
                b' '..=b'~' => put(&char::from(*byte)),
                _ => put(&format_args!("\\{byte:03o}")),
            })
        }
        (Datum::Bytes(bytes), _) => put(&format_args!("\\x{}", hex::encode(bytes))),
        (Datum::Timestamp(at), base) => {
            let clocks = (base != Some(BaseType::Timestamp)).then(|| time::clocks(zone));
            put(&time::show(at.micros, clocks, false)?)
        }
        (Datum::Interval(span), _) if zone.is_some_and(|zone| zone.spelling.has_iso_intervals) => {
            put(&time::intervals::in_iso_8601(*span))
        }
        (Datum::Array(rows), _) if let Some(row @ Type::Array(_)) = data_type.element() => {
            put(&matrix(rows, row, zone)?)
        }
        (Datum::Interval(span), _) => put(&time::intervals::show(*span)),
        (Datum::Date(_) | Datum::Time(_) | Datum::Uuid(_) | Datum::Numeric(_), _) => put(value),
        (Datum::Floats(floats), _) => write(to, &Datum::of_floats(floats), data_type, zone),
        (Datum::Array(floats), Some(BaseType::Vector)) => super::vectors::write(to, floats),
        (Datum::Array(numbers), Some(_)) => {
            put(&Vec::from_iter(numbers.iter().map(Datum::to_string)).join(" "))
        }
        (Datum::Array(_) | Datum::Struct(_), _) => composite::write(to, value, data_type, zone),
        (Datum::Null, _) => put(&Value::Null),
    }
}

/// A `char(n)` with the blanks that it is stored without.
pub fn padded(text: &str, data_type: &Type) -> String {
    let Type::Postgres(Declared { modifier: Some(Modifier::Length(length)), .. }) = data_type
    else {
        return text.to_owned();
    };
    text.to_owned() + &" ".repeat((*length as usize).saturating_sub(text.chars().count()))
}

/// Turns Rust's `1.5e3` into `1500`, unless the exponent is below -4 or at least `digits`.
fn float_text(shortest: &str, digits: i32) -> String {
    let Some((mantissa, exponent)) = shortest.split_once('e') else {
        return shortest.replace("inf", "Infinity");
    };
    let exponent: i32 = exponent.parse().unwrap_or_default();
    if !(-4..digits).contains(&exponent) {
        return format!("{mantissa}e{exponent:+03}");
    }
    match Decimal::parse(shortest) {
        Ok(number) if mantissa != "-0" => number.to_string(),
        _ => mantissa.to_owned(),
    }
}

/// The text of an array of arrays. They must have one length.
fn matrix(rows: &[Datum], row_type: &Type, zone: Option<&Zone>) -> Result<String> {
    width(rows)?;
    let texts = rows.iter().map(|row| show(row, row_type, zone)).collect::<Result<Vec<_>>>()?;
    Ok(format!("{{{}}}", texts.join(",")))
}

/// The length that all rows of such an array must have.
fn width(rows: &[Datum]) -> Result<usize> {
    let length = |row: &Datum| if let Datum::Array(all) = row { all.len() } else { 0 };
    if rows.iter().any(|row| length(row) == 0 || length(row) != length(&rows[0])) {
        return Err(SqlState::ArraySubscriptError
            .error("cannot accumulate arrays that are NULL, empty or of different lengths"));
    }
    Ok(rows.first().map_or(0, length))
}

/// `format_type`. With a modifier of -1, `character` is `bpchar`.
pub(super) fn type_name(oid: i64, typmod: Option<i64>) -> String {
    let found = u32::try_from(oid).ok().and_then(type_of);
    let Some(data_type) = found else {
        let record = oid_of(&Type::Struct([].into())).into();
        let known =
            [(0, "-"), (705, "unknown"), (record, "record"), (2287, "record[]"), (1560, "bit")];
        return known
            .iter()
            .find(|(known, _)| *known == oid)
            .map_or("???", |(_, name)| name)
            .to_owned();
    };
    let element = data_type.element().unwrap_or(&data_type);
    match (element.base(), typmod) {
        (Some(base), Some(typmod)) => {
            let brackets = if data_type.element().is_some() { "[]" } else { "" };
            format!("{}{brackets}", Declared::with_typmod(base, typmod as i32))
        }
        _ => name_of(&data_type),
    }
}
