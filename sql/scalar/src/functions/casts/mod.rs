//! `CAST` and `SAFE_CAST` according to GoogleSQL's rules.
//!
//! | from | to | rule |
//! |---|---|---|
//! | FLOAT64, FLOAT32, NUMERIC | INT64 | rounds half away from zero |
//! | INT64 | BOOL | `0` is false, all others are true |
//! | STRING | a number | may have blanks around it; INT64 also reads `0x1f`, floats `0x1.8p1` |
//! | STRING | NUMERIC | rounds to nine digits after the point |
//! | STRING | BOOL | `true` or `false`, in any case |
//! | BYTES | STRING | must be UTF-8 |
//! | an array or a STRUCT | the same | converts each part |
//!
//! If a value cannot be converted, `CAST` fails and `SAFE_CAST` returns NULL.

mod hex_floats;
pub mod standard;

use super::{out_of_range, time};
use crate::declarations::Declaration;
use crate::{Datum, Function, Interval, Type, Zone};
use tables::Result;
use tables::numeric::{self, Digits};
use tables::{Code, Error, Value};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("CAST")
            .help(
                Group::Conversion,
                "value AS type",
                "the value as another type; fails if impossible",
            )
            .example("CAST(2.5 AS INT64)", "3")
            .shown_as(&[
                "(STRING AS T) -> T",
                "(T AS STRING) -> STRING",
                "(NUMBER AS INT64) -> INT64",
                "(INT64 AS NUMBER) -> NUMBER",
            ])
            .bound_by(Binding::Special),
        spanner("SAFE_CAST")
            .help(
                Group::Conversion,
                "value AS type",
                "the value as another type; NULL if impossible",
            )
            .example("SAFE_CAST('x' AS INT64) IS NULL", "true")
            .shown_as(&[
                "(STRING AS T) -> T",
                "(T AS STRING) -> STRING",
                "(NUMBER AS INT64) -> INT64",
                "(INT64 AS NUMBER) -> NUMBER",
            ])
            .bound_by(Binding::Special),
    ]
};

/// Converts its argument to the type of its result.
pub static CAST: Function =
    Function::new("CAST", |call, of| cast(&of[0], call.result, call.context.zone));

/// As [`CAST`], for a string parameter that stands for a value of another type. It fails as a
/// literal in its place would.
pub static READ: Function =
    Function::new("READ", |call, of| cast(&of[0], call.result, call.context.zone));

/// Reads a text as a condition. Unlike [`CAST`], it also accepts words such as `yes` and `off`.
pub static TRUTH: Function = Function::new("TRUTH", |_, of| truth(of[0].text()?));

fn truth(text: &str) -> Result<Datum> {
    let word = text.trim().to_ascii_lowercase();
    let begins =
        |words: [&str; 2]| !word.is_empty() && words.iter().any(|of| of.starts_with(&word));
    match &word[..] {
        "1" | "on" => Ok(Datum::Bool(true)),
        "0" | "of" | "off" => Ok(Datum::Bool(false)),
        _ if begins(["true", "yes"]) => Ok(Datum::Bool(true)),
        _ if begins(["false", "no"]) => Ok(Datum::Bool(false)),
        _ => read(text, &Type::Bool, None),
    }
}

/// Whether at least some values of the type `from` can be cast to the type `to`.
pub fn is_possible(from: &Type, to: &Type) -> bool {
    use Type as T;
    match (from, to) {
        (T::Array(from), T::Array(to)) => is_possible(from, to),
        (T::Struct(from), T::Struct(to)) => {
            let mut pairs = from.iter().zip(to.iter());
            from.len() == to.len() && pairs.all(|(from, to)| is_possible(&from.of, &to.of))
        }
        _ if from == to || from.is_number() && to.is_number() => true,
        (T::String, other) => other.has_order(),
        (other, T::String) => other.has_order(),
        (T::Int64, T::Bool) | (T::Bool, T::Int64) => true,
        (T::Date, T::Timestamp) | (T::Timestamp, T::Date) => true,
        (T::Timestamp, to) if to.is_time_of_day() => true,
        (T::Uuid, T::Bytes) | (T::Bytes, T::Uuid) => true,
        _ => false,
    }
}

/// Whether [`cast`] fails for some values of the type `from`.
pub fn can_fail(from: &Type, to: &Type) -> bool {
    use Type as T;
    match (from, to) {
        (T::Array(from), T::Array(to)) => can_fail(from, to),
        (T::Struct(from), T::Struct(to)) => {
            from.iter().zip(to.iter()).any(|(from, to)| can_fail(&from.of, &to.of))
        }
        (T::Int64 | T::Bool, _) | (T::String | T::Uuid, T::Bytes) => false,
        (T::Float32 | T::Float64 | T::Numeric, T::Float64 | T::String) => false,
        (T::Date | T::Uuid, T::String) | (T::Graph(_), T::Graph(_)) => false,
        _ => from != to,
    }
}

/// Converts a value. `zone` is the default time zone.
///
/// # Errors
/// The value has no counterpart in the other type.
pub fn cast(value: &Datum, to: &Type, zone: Option<&Zone>) -> Result<Datum> {
    use {Datum as D, Type as T};
    Ok(match (value, to) {
        (D::Null, _) | (D::String(_), T::String) => value.clone(),
        (D::String(text), _) => read(text, to, zone)?,
        (_, T::String) => text(value, zone)?.into(),
        (D::Int64(int), T::Bool) => D::Bool(*int != 0),
        (D::Bool(value), T::Int64) => D::Int64((*value).into()),
        (_, T::Int64 | T::Float32 | T::Float64 | T::Numeric) => number(value, to)
            .ok_or_else(|| out_of_range(format!("{value} is out of range for {to}")))?,
        (D::Date(days), T::Timestamp) => D::from_micros(time::start_of_day(*days, zone)?),
        (D::Timestamp(at), T::Date) => D::Date(time::date_of(at.micros, zone)?),
        (D::Timestamp(at), to) if to.is_time_of_day() => D::Time(time::time_of(at.micros, zone)?),
        (D::Uuid(bytes), T::Bytes) => bytes[..].into(),
        (D::Bytes(bytes), T::Uuid) => {
            let bytes = bytes[..].try_into();
            D::Uuid(bytes.map_err(|_| Error::new(Code::InvalidValue, "a UUID has 16 bytes"))?)
        }
        (D::Array(elements), T::Array(to)) => {
            D::Array(elements.iter().map(|of| cast(of, to, zone)).collect::<Result<_>>()?)
        }
        (D::Struct(values), T::Struct(fields)) => {
            let pairs = values.iter().zip(fields.iter());
            D::Struct(pairs.map(|(of, field)| cast(of, &field.of, zone)).collect::<Result<_>>()?)
        }
        // The binder allows no other pair of different types.
        _ => value.clone(),
    })
}

/// Converts a number. Returns `None` if it is out of range.
fn number(value: &Datum, to: &Type) -> Option<Datum> {
    use {Datum as D, Type as T};
    match (value, to) {
        (D::Int64(int), T::Float64) => Some(D::Float64(*int as f64)),
        (D::Int64(int), T::Float32) => Some(D::Float32(*int as f32)),
        (D::Int64(int), T::Numeric) => Some(D::Numeric(numeric::from_int(*int))),
        (D::Float32(float), _) => number(&D::Float64((*float).into()), to),
        (D::Float64(float), T::Int64) => round(*float).map(D::Int64),
        (D::Float64(float), T::Numeric) => numeric::from_float(*float).map(D::Numeric),
        (D::Float64(float), T::Float32) => shorten(*float).map(D::Float32),
        (D::Numeric(units), T::Int64) => numeric::to_int(*units).map(D::Int64),
        (D::Numeric(units), T::Float64) => Some(D::Float64(numeric::to_float(*units))),
        (D::Numeric(units), T::Float32) => numeric::text(*units).parse().ok().map(D::Float32),
        _ => Some(value.clone()),
    }
}

/// Rounds to an integer, half away from zero.
fn round(float: f64) -> Option<i64> {
    let rounded = float.round();
    // 2^63 is the smallest positive FLOAT64 that is out of range.
    let fits = (-9_223_372_036_854_775_808.0..9_223_372_036_854_775_808.0).contains(&rounded);
    fits.then_some(rounded as i64)
}

fn shorten(float: f64) -> Option<f32> {
    let short = float as f32;
    (short.is_finite() || !float.is_finite()).then_some(short)
}

/// Parses a value from a string.
fn read(text: &str, to: &Type, zone: Option<&Zone>) -> Result<Datum> {
    let text = if to.is_number() { text.trim_ascii() } else { text };
    let read = match to {
        Type::Int64 => hexadecimal(text).map(Datum::Int64),
        Type::Numeric => numeric::parse(text, Digits::Rounded).ok().map(Datum::Numeric),
        // A number that is too large becomes infinite.
        Type::Float64 => {
            let infinite = text.parse::<f64>().ok().filter(|of| of.is_infinite());
            infinite.or_else(|| hex_floats::float64(text)).map(Datum::Float64)
        }
        Type::Float32 => {
            let infinite = text.parse::<f32>().ok().filter(|of| of.is_infinite());
            infinite.or_else(|| hex_floats::float32(text)).map(Datum::Float32)
        }
        Type::Bytes => Some(text.as_bytes().into()),
        Type::Timestamp => Some(Datum::Timestamp(time::read_timestamp(text, zone)?)),
        Type::Interval => Some(Interval::parse(text)?.into()),
        _ => None,
    };
    read.map_or_else(|| Ok(Datum::from(&Value::parse(text, &to.stored())?)), Ok)
}

/// Parses an integer such as `-0x1f`.
fn hexadecimal(text: &str) -> Option<i64> {
    let digits = text.trim_start_matches(['-', '+']);
    let sign = match &text[..text.len() - digits.len()] {
        "" | "+" => "",
        "-" => "-",
        _ => return None,
    };
    let digits = digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X"))?;
    i64::from_str_radix(&format!("{sign}{digits}"), 16)
        .ok()
        .filter(|_| !digits.starts_with(['-', '+']))
}

/// Returns the result of `CAST(value AS STRING)` for a value that is not NULL. For some types, it
/// differs from how results display the value.
///
/// # Errors
/// BYTES are not UTF-8, or a time is out of range in the zone.
pub fn text(value: &Datum, zone: Option<&Zone>) -> Result<String> {
    Ok(match value {
        Datum::Float64(float) => float_text(*float, 15, 17),
        Datum::Float32(float) => float_text((*float).into(), 6, 9),
        Datum::Timestamp(at) => time::timestamp_text(*at, zone)?,
        Datum::Interval(interval) => interval.numbers(),
        Datum::Bytes(bytes) => String::from_utf8(bytes.to_vec())
            .map_err(|_| Error::new(Code::InvalidValue, "the BYTES are not a text in UTF-8"))?,
        other => other.to_string(),
    })
}

/// Formats a float with `fewer` significant digits if that is enough to parse back to the same
/// float, and otherwise with `more` digits.
fn float_text(float: f64, fewer: usize, more: usize) -> String {
    if float == 0.0 {
        return "0".into();
    }
    if !float.is_finite() {
        return if float.is_nan() {
            "nan"
        } else if float > 0.0 {
            "inf"
        } else {
            "-inf"
        }
        .into();
    }
    let short = general(float, fewer);
    let is_exact = match more {
        9 => short.parse::<f32>().is_ok_and(|read| f64::from(read) == float),
        _ => short.parse::<f64>().is_ok_and(|read| read == float),
    };
    if is_exact { short } else { general(float, more) }
}

/// Formats a float with `digits` significant digits, like `%g` in C.
fn general(float: f64, digits: usize) -> String {
    let text = format!("{float:.*e}", digits - 1);
    let (mantissa, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let exponent: i32 = exponent.parse().unwrap_or_default();
    let without_zeros = |text: &str| {
        if text.contains('.') {
            text.trim_end_matches('0').trim_end_matches('.').to_owned()
        } else {
            text.to_owned()
        }
    };
    if exponent < -4 || exponent >= digits as i32 {
        let sign = if exponent < 0 { '-' } else { '+' };
        return format!("{}e{sign}{:02}", without_zeros(mantissa), exponent.abs());
    }
    let decimals = (digits as i32 - 1 - exponent) as usize;
    without_zeros(&format!("{float:.decimals$}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn converted(value: Datum, to: &str) -> String {
        let to: tables::Type = to.parse().expect(to);
        match cast(&value, &Type::from(&to), None) {
            Ok(value) => value.to_string(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn numbers_are_converted() {
        let numeric = |text: &str| Datum::Numeric(numeric::parse(text, Digits::Exact).expect(text));
        for (value, to, expected) in [
            (numeric("2.5"), "INT64", "3"),
            (numeric("-2.5"), "INT64", "-3"),
            (Datum::Float64(0.1), "NUMERIC", "0.1"),
            (Datum::Float64(f64::NAN), "NUMERIC", "NaN is out of range for NUMERIC"),
            (Datum::Float64(1e30), "INT64", "1e30 is out of range for INT64"),
            (Datum::Float64(1e300), "FLOAT32", "1e300 is out of range for FLOAT32"),
            (Datum::Float32(0.1), "FLOAT64", "0.10000000149011612"),
            (Datum::Int64(2), "BOOL", "true"),
            (Datum::from(" 12 "), "INT64", "12"),
            (Datum::from("-0x1f"), "INT64", "-31"),
            (Datum::from("-0x8000000000000000"), "INT64", "-9223372036854775808"),
            (Datum::from("0x-1"), "INT64", "cannot read '0x-1' as INT64"),
            (Datum::from(""), "INT64", "cannot read '' as INT64"),
            (Datum::from("1.0000000005"), "NUMERIC", "1.000000001"),
            (Datum::from("yes"), "BOOL", "cannot read 'yes' as BOOL"),
            (
                Datum::from("2013-01-31 25:00"),
                "TIMESTAMP",
                "cannot read '2013-01-31 25:00' as TIMESTAMP",
            ),
            (
                Datum::from("2024-07-01 12:00:00 America/Los_Angeles"),
                "TIMESTAMP",
                "2024-07-01T19:00:00.000000Z",
            ),
        ] {
            let shown = format!("{value:?}");
            assert_eq!(converted(value, to), expected, "{shown} to {to}");
        }
    }

    #[test]
    fn texts_are_those_of_googlesql() {
        for (float, expected) in [
            (1.0, "1"),
            (0.1, "0.1"),
            (1e100, "1e+100"),
            (-0.0, "0"),
            (f64::NAN, "nan"),
            (f64::NEG_INFINITY, "-inf"),
            (f64::MAX, "1.7976931348623157e+308"),
            (-5e-324, "-4.94065645841247e-324"),
            (0.000_1, "0.0001"),
            (0.000_01, "1e-05"),
            (123_456_789_012_345.0, "123456789012345"),
            (1e15, "1e+15"),
            (0.1 + 0.2, "0.30000000000000004"),
        ] {
            assert_eq!(converted(Datum::Float64(float), "STRING(MAX)"), expected);
        }
        assert_eq!(converted(Datum::Float32(0.1), "STRING(MAX)"), "0.1");
        assert_eq!(converted(Datum::Float32(16_777_216.0), "STRING(MAX)"), "16777216");
        assert_eq!(
            converted(Datum::from(vec![0xff_u8]), "STRING(MAX)"),
            "the BYTES are not a text in UTF-8"
        );
        assert_eq!(
            converted(Datum::from_micros(1_500_000), "STRING(MAX)"),
            "1970-01-01 00:00:01.500+00"
        );
        let array = Datum::from(vec![Datum::Int64(1), Datum::Null]);
        assert_eq!(converted(array, "ARRAY<STRING(MAX)>"), "[\"1\",null]");
    }
}
