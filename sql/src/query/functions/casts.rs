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
//! | an array | an array | converts each element |
//!
//! If a value cannot be converted, `CAST` fails and `SAFE_CAST` returns NULL.

use super::by_value::{Function, misuse, udf};
use super::{hex_floats, stamps};
use datafusion::arrow::array::{Array, ArrayRef, StringArray};
use datafusion::logical_expr::ScalarUDF;
use std::sync::Arc;
use tables::internal::Result;
use tables::numeric::{self, Digits};
use tables::{Code, Error, ErrorKind, Type, Value, kind_name, unbounded};

const CAST: &str = "$cast_";
const SAFE_CAST: &str = "$safe_cast_";
const DAY_MICROS: i64 = 86_400_000_000;

/// Returns the name of the function behind `CAST(x AS …)`.
pub(crate) fn name(to: &Type, is_safe: bool) -> String {
    let cast = if is_safe { SAFE_CAST } else { CAST };
    format!("{cast}{}", unbounded(to)).to_lowercase()
}

/// Returns the target type of a cast function, and whether it is a `SAFE_CAST`. Returns `None` if
/// the function belongs to another module.
pub(crate) fn target(name: &str) -> Option<(Type, bool)> {
    let safe = name.strip_prefix(SAFE_CAST);
    let to = safe.or_else(|| name.strip_prefix(CAST))?;
    Some((to.to_uppercase().parse().ok()?, safe.is_some()))
}

/// Looks up one of this module's functions by name.
pub(crate) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    let (to, is_safe) = target(name)?;
    Some(udf(name, Cast { to, is_safe }))
}

struct Cast {
    to: Type,
    /// Whether a value that cannot be converted becomes NULL instead of an error.
    is_safe: bool,
}

impl Function for Cast {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        match of {
            [None] => Ok(self.to),
            [Some(from)] if is_possible(from, &self.to) => Ok(self.to),
            [Some(from)] => {
                let from = kind_name(from);
                let to = kind_name(&self.to);
                let error = Error::type_error(format!("{from} cannot be cast to {to}"));
                Err(match (&from[..], &to[..]) {
                    ("JSON", "STRING") => error.with_hint("use TO_JSON_STRING(x) or STRING(x)"),
                    ("JSON", _) => error.with_hint(format!("use {to}(x)")),
                    ("STRING", "JSON") => error.with_hint("use PARSE_JSON(x)"),
                    _ => error,
                })
            }
            _ => Err(misuse("CAST", of)),
        }
    }

    /// Repeated casts do not keep enlarging a value.
    fn is_limited(&self) -> bool {
        false
    }

    fn value(&self, mut of: Vec<Value>) -> Result<Value> {
        match cast(of.swap_remove(0), &self.to) {
            Err(_) if self.is_safe => Ok(Value::Null),
            converted => converted,
        }
    }
}

/// Whether at least some values of the type `from` can be cast to the type `to`.
fn is_possible(from: &Type, to: &Type) -> bool {
    use Type::{
        Array, Bool, Bytes, Date, Float32, Float64, Int64, Numeric, String, Timestamp, Uuid,
    };
    from.same_kind(to)
        || match (from, to) {
            (Array(from), Array(to)) => is_possible(&(*from).into(), &(*to).into()),
            (String(_), Type::Json | Array(_)) => false,
            (Type::Json | Array(_) | Type::Struct, String(_)) => false,
            (String(_), _) | (_, String(_)) => true,
            (Int64 | Float64 | Float32 | Numeric, Int64 | Float64 | Float32 | Numeric)
            | (Int64, Bool)
            | (Bool, Int64)
            | (Date, Timestamp)
            | (Timestamp, Date)
            | (Uuid, Bytes(_))
            | (Bytes(_), Uuid) => true,
            _ => false,
        }
}

/// Whether DataFusion's own cast between these types has the same result as GoogleSQL. DataFusion's
/// cast is faster, and the optimiser can remove it from conditions on columns.
pub(crate) fn is_native(from: &Type, to: &Type) -> bool {
    matches!(
        (from, to),
        (Type::Int64, Type::Float64 | Type::Float32 | Type::Numeric | Type::Bool | Type::String(_))
            | (Type::Float32, Type::Float64)
            | (Type::Bool, Type::Int64)
            | (Type::Date, Type::Timestamp)
            | (Type::Timestamp, Type::Date)
            | (Type::String(_), Type::Bytes(_))
    )
}

/// Converts a value.
///
/// # Errors
/// `Type` or `OutOfRange` if the value has no counterpart in the other type.
pub(crate) fn cast(value: Value, to: &Type) -> Result<Value> {
    let out_of_range = |of: &Value| {
        let message = format!("{of} is out of range for {}", kind_name(to));
        Error::new(ErrorKind::OutOfRange, message)
    };
    if value.type_of().is_none_or(|from| from.same_kind(to) && !matches!(to, Type::Array(_))) {
        return Ok(value);
    }
    let converted = match (&value, to) {
        (Value::String(text), _) => return read(text, to),
        (_, Type::String(_)) => return text(value).map(Value::String),
        (Value::Int64(int), Type::Bool) => Some(Value::Bool(*int != 0)),
        (Value::Bool(value), Type::Int64) => Some(Value::Int64((*value).into())),
        (Value::Int64(int), Type::Float64) => Some(Value::Float64(*int as f64)),
        (Value::Int64(int), Type::Float32) => Some(Value::Float32(*int as f32)),
        (Value::Int64(int), Type::Numeric) => Some(Value::Numeric(numeric::from_int(*int))),
        (Value::Float64(float), Type::Int64) => round(*float).map(Value::Int64),
        (Value::Float32(float), Type::Int64) => round((*float).into()).map(Value::Int64),
        (Value::Float64(float), Type::Numeric) => numeric::from_float(*float).map(Value::Numeric),
        (Value::Float32(float), Type::Numeric) => {
            numeric::from_float((*float).into()).map(Value::Numeric)
        }
        (Value::Float64(float), Type::Float32) => shorten(*float).map(Value::Float32),
        (Value::Float32(float), Type::Float64) => Some(Value::Float64((*float).into())),
        (Value::Numeric(units), Type::Int64) => numeric::to_int(*units).map(Value::Int64),
        (Value::Numeric(units), Type::Float64) => Some(Value::Float64(numeric::to_float(*units))),
        (Value::Numeric(units), Type::Float32) => {
            numeric::text(*units).parse().ok().map(Value::Float32)
        }
        (Value::Date(days), Type::Timestamp) => {
            Some(Value::Timestamp(i64::from(*days) * DAY_MICROS))
        }
        (Value::Timestamp(micros), Type::Date) => {
            i32::try_from(micros.div_euclid(DAY_MICROS)).ok().map(Value::Date)
        }
        (Value::Uuid(bytes), Type::Bytes(_)) => Some(Value::Bytes(bytes.to_vec())),
        (Value::Bytes(bytes), Type::Uuid) => {
            let bytes = <[u8; 16]>::try_from(&bytes[..]);
            return bytes.map(Value::Uuid).map_err(|_| Error::type_error("a UUID has 16 bytes"));
        }
        (Value::Array(_), Type::Array(element)) => {
            let Value::Array(elements) = value else { return Ok(value) };
            let elements = elements.into_iter().map(|value| cast(value, &(*element).into()));
            return elements.collect::<Result<Vec<Value>>>().map(Value::Array);
        }
        _ => None,
    };
    converted.ok_or_else(|| out_of_range(&value))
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
fn read(text: &str, to: &Type) -> Result<Value> {
    let trimmed = text.trim_ascii();
    let read = match to {
        Type::Int64 => hexadecimal(trimmed).map(Value::Int64),
        Type::Numeric => numeric::parse(trimmed, Digits::Rounded).ok().map(Value::Numeric),
        // A number that is too large becomes infinite.
        Type::Float64 => {
            let infinite = trimmed.parse::<f64>().ok().filter(|of| of.is_infinite());
            infinite.or_else(|| hex_floats::float64(trimmed)).map(Value::Float64)
        }
        Type::Float32 => {
            let infinite = trimmed.parse::<f32>().ok().filter(|of| of.is_infinite());
            infinite.or_else(|| hex_floats::float32(trimmed)).map(Value::Float32)
        }
        Type::Bytes(_) => Some(Value::Bytes(text.into())),
        Type::Timestamp if text.contains('/') => stamps::read(text).or_else(|| zoned(text)),
        Type::Timestamp => {
            return Value::try_parse(text, to).or_else(|error| stamps::read(text).ok_or(error));
        }
        _ => None,
    };
    let is_number = matches!(to, Type::Int64 | Type::Float64 | Type::Float32 | Type::Numeric);
    let text = if is_number { trimmed } else { text };
    read.map_or_else(|| Value::try_parse(text, to), Ok)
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

/// Parses a timestamp with a named time zone, such as `2024-07-01 12:00:00 Europe/Paris`.
fn zoned(text: &str) -> Option<Value> {
    let text: ArrayRef = Arc::new(StringArray::from(vec![text]));
    let read = datafusion::arrow::compute::cast(
        &text,
        &crate::query::scan::convert::arrow_type(&Type::Timestamp),
    );
    let read = read.ok().filter(|read| read.is_valid(0))?;
    let value = crate::query::scan::convert::values(&read).ok()?.pop()?;
    // `Value::parse` refuses a timestamp that is out of range.
    Value::try_parse(&value.to_string(), &Type::Timestamp).ok()
}

/// Returns the result of GoogleSQL's `CAST(value AS STRING)`. For some types, it differs from how
/// query results display the value.
fn text(value: Value) -> Result<String> {
    Ok(match value {
        Value::Float64(float) => float_text(float, 15, 17),
        Value::Float32(float) => float_text(float.into(), 6, 9),
        Value::Timestamp(_) => time_text(&value),
        Value::Bytes(bytes) => String::from_utf8(bytes)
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

/// Formats a time as `2013-01-01 10:00:00+00`, with three or six fractional digits if needed.
fn time_text(value: &Value) -> String {
    let text = value.to_string().replace('T', " ");
    let mut text = text.trim_end_matches('Z');
    for rest in ["000", "000", "."] {
        text = text.strip_suffix(rest).unwrap_or(text);
    }
    format!("{text}+00")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn converted(value: Value, to: &str) -> String {
        match cast(value, &to.parse().expect(to)) {
            Ok(value) => value.to_string(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn numbers_are_converted() {
        let numeric = |text: &str| Value::parse(text, &Type::Numeric).expect(text);
        for (value, to, expected) in [
            (numeric("2.5"), "INT64", "3"),
            (numeric("-2.5"), "INT64", "-3"),
            (Value::Float64(0.1), "NUMERIC", "0.1"),
            (Value::Float64(f64::NAN), "NUMERIC", "NaN is out of range for NUMERIC"),
            (Value::Float64(1e30), "INT64", "1e30 is out of range for INT64"),
            (Value::Float64(1e300), "FLOAT32", "1e300 is out of range for FLOAT32"),
            (Value::Float32(0.1), "FLOAT64", "0.10000000149011612"),
            (Value::Int64(2), "BOOL", "true"),
            (Value::from(" 12 "), "INT64", "12"),
            (Value::from("-0x1f"), "INT64", "-31"),
            (Value::from("-0x8000000000000000"), "INT64", "-9223372036854775808"),
            (Value::from("0x-1"), "INT64", "cannot read '0x-1' as INT64"),
            (Value::from(""), "INT64", "cannot read '' as INT64"),
            (Value::from("1.0000000005"), "NUMERIC", "1.000000001"),
            (Value::from("yes"), "BOOL", "cannot read 'yes' as BOOL"),
            (
                Value::from("2013-01-31 25:00"),
                "TIMESTAMP",
                "cannot read '2013-01-31 25:00' as TIMESTAMP",
            ),
            (
                Value::from("2024-07-01 12:00:00 America/Los_Angeles"),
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
            assert_eq!(converted(Value::Float64(float), "STRING(MAX)"), expected);
        }
        assert_eq!(converted(Value::Float32(0.1), "STRING(MAX)"), "0.1");
        assert_eq!(converted(Value::Float32(16_777_216.0), "STRING(MAX)"), "16777216");
        assert_eq!(
            converted(Value::Bytes(vec![0xff]), "STRING(MAX)"),
            "the BYTES are not a text in UTF-8"
        );
        assert_eq!(
            converted(Value::Timestamp(1_500_000), "STRING(MAX)"),
            "1970-01-01 00:00:01.500+00"
        );
        let array = Value::Array(vec![1.into(), Value::Null]);
        assert_eq!(converted(array, "ARRAY<STRING(MAX)>"), "[\"1\",null]");
    }

    #[test]
    fn names_tell_the_type() {
        let of = Type::Array(tables::Element::String(Some(5)));
        let unbounded = Type::Array(tables::Element::String(None));
        assert_eq!(target(&name(&of, true)), Some((unbounded, true)));
        assert_eq!(target("upper"), None);
    }
}
