//! Apache Arrow's types and casts.
//!
//! Unlike `CAST`, these casts cut off fractions, always use UTC, and convert between times and
//! numbers.

use super::time::{self, SECOND_NANOS};
use crate::declarations::Declaration;
use crate::functions::time::stamps::{self, iso_timestamp};
use crate::functions::time::{DAY_NANOS, day, micros_of, to_date, utc};
use crate::functions::{casts, out_of_range};
use crate::{Datum, Function, Interval, Type};
use std::ops::RangeInclusive;
use tables::Result;
use tables::numeric;
use tables::{Code, Error};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        legacy("ARROW_CAST").bound_by(Binding::Legacy),
        legacy("ARROW_FIELD").bound_by(Binding::Legacy),
        legacy("ARROW_METADATA").bound_by(Binding::Legacy),
        legacy("ARROW_TRY_CAST").bound_by(Binding::Legacy),
        legacy("ARROW_TYPEOF").bound_by(Binding::Legacy),
        legacy("CAST_TO_TYPE").bound_by(Binding::Legacy),
        legacy("TRY_CAST_TO_TYPE").bound_by(Binding::Legacy),
        legacy("WITH_METADATA").bound_by(Binding::Legacy),
    ]
};

/// The maximum nesting of a type.
const DEPTH_MAX: usize = 32;

/// `ARROW_CAST(value, name of a type)`.
pub static ARROW_CAST: Function =
    Function::new("ARROW_CAST", |_, of| Target::parse(of[1].text()?)?.cast(&of[0]));

/// Converts its argument to the type of its result.
pub static CAST_TO_TYPE: Function =
    Function::new("CAST_TO_TYPE", |call, of| Target::from(call.result).cast(&of[0]));

/// The target of a cast.
#[derive(Debug)]
pub enum Target {
    /// A type that needs no other check or rounding.
    Plain(Type),
    /// The integers of a range.
    Integer(RangeInclusive<i64>),
    /// A float of 16 bits.
    Half,
    /// A decimal with this many digits in all, and after the point.
    Decimal(i64, i64),
    /// A date. A day has this many units.
    Date(i64),
    /// A timestamp. It has a unit of this many nanoseconds, and reads local times in this zone.
    Timestamp(i64, String),
    /// A time of day, with a unit of this many nanoseconds.
    Time(i64),
    /// A duration, with a unit of this many nanoseconds.
    Duration(i64),
    /// Bytes with this length.
    Fixed(usize),
    /// An array, and its length if that is fixed.
    List(Box<Target>, Option<usize>),
}

impl Target {
    /// Reads the name of a type, such as `List(Int32)`.
    ///
    /// # Errors
    /// The type is unknown, or has no counterpart.
    pub fn parse(name: &str) -> Result<Target> {
        let read = Some(name).filter(|name| name.matches('(').count() <= DEPTH_MAX).and_then(read);
        read.ok_or_else(|| out_of_range(format!("the Arrow type '{name}' is not supported")))
    }

    /// The type of the results.
    pub fn result(&self) -> Type {
        match self {
            Target::Plain(own) => own.clone(),
            Target::Integer(_) => Type::Int64,
            Target::Half => Type::Float64,
            Target::Decimal(..) => Type::Numeric,
            Target::Date(_) => Type::Date,
            Target::Timestamp(..) => Type::Timestamp,
            Target::Time(_) => Type::String,
            Target::Duration(_) => Type::Interval,
            Target::Fixed(16) => Type::Uuid,
            Target::Fixed(_) => Type::Bytes,
            Target::List(element, _) => element.result().array(),
        }
    }

    /// The size of the largest part that has a fixed size, in bytes.
    pub fn fixed_bytes(&self) -> usize {
        match self {
            Target::Fixed(bytes) => *bytes,
            Target::List(element, None) => element.fixed_bytes(),
            Target::List(element, Some(count)) => {
                element.fixed_bytes().max(1).saturating_mul(*count)
            }
            _ => 0,
        }
    }

    fn cast(&self, value: &Datum) -> Result<Datum> {
        match (self, value) {
            (_, Datum::Null) => Ok(Datum::Null),
            (Target::List(element, _), Datum::Array(all)) => {
                all.iter().map(|own| element.cast(own)).collect::<Result<_>>().map(Datum::Array)
            }
            (Target::List(element, None | Some(1)), _) => Ok(vec![element.cast(value)?].into()),
            (Target::Plain(Type::String), _) => text(value).map(Datum::from),
            (Target::Plain(Type::Json), _) => casts::cast(&text(value)?.into(), &Type::Json, None),
            (_, Datum::String(text)) => self.read(text).ok_or_else(|| {
                Error::new(Code::InvalidValue, format!("cannot read '{text}' as {}", self.result()))
            }),
            _ => self.convert(value).ok_or_else(|| {
                Error::type_error(format!("cannot convert {value} to {}", self.result()))
            }),
        }
    }

    fn read(&self, text: &str) -> Option<Datum> {
        let value = match self {
            Target::Integer(_) => Datum::Int64(text.trim_ascii().parse().ok()?),
            Target::Plain(Type::Bool) => Datum::Bool(truth(text)?),
            Target::Plain(Type::Float32) => Datum::Float32(text.trim_ascii().parse().ok()?),
            Target::Plain(Type::Float64) | Target::Half => {
                Datum::Float64(text.trim_ascii().parse().ok()?)
            }
            Target::Decimal(..) => casts::cast(&text.into(), &Type::Numeric, None).ok()?,
            Target::Date(_) => Datum::Date(to_date(time::read_date(text)?).ok()?),
            Target::Timestamp(_, zone) => {
                Datum::from_micros(iso_timestamp(text, stamps::zone(zone)?)?)
            }
            Target::Time(unit) => return time::clock_text(time::read_clock(text)?, *unit),
            Target::Plain(Type::Interval) => Interval::from_words(text).ok()?.into(),
            _ => text.as_bytes().into(),
        };
        self.convert(&value)
    }

    fn convert(&self, value: &Datum) -> Option<Datum> {
        use {Datum as D, Type as T};
        Some(match (self, value) {
            (Target::Integer(range), _) => D::Int64(whole(value).filter(|of| range.contains(of))?),
            (Target::Plain(T::Bool), D::Float64(float)) => D::Bool(*float != 0.0),
            (Target::Plain(T::Bool), D::Float32(float)) => D::Bool(*float != 0.0),
            (Target::Plain(T::Bool), _) => D::Bool(whole(value)? != 0),
            (Target::Plain(T::Float32), D::Float64(float)) => D::Float32(*float as f32),
            (Target::Plain(to), D::Float32(_) | D::Float64(_) | D::Numeric(_)) if to.is_float() => {
                casts::cast(value, to, None).ok()?
            }
            (Target::Plain(T::Float32), _) => D::Float32(whole(value)? as f32),
            (Target::Plain(T::Float64), _) => D::Float64(whole(value)? as f64),
            (Target::Decimal(digits, scale), _) => decimal(value, *digits, *scale)?,
            (Target::Half, _) => {
                half(Target::Plain(T::Float64).convert(value)?.float().ok()?).into()
            }
            (Target::Date(units), _) => {
                let days = time::nanos(value, DAY_NANOS / units)?.div_euclid(DAY_NANOS.into());
                D::Date(to_date(day(days).ok()?).ok()?)
            }
            (Target::Timestamp(_, zone), D::Date(days)) => D::from_micros(
                stamps::zone(zone)?.timestamp(micros_of(day(*days).ok()?.into())).ok()?,
            ),
            (Target::Timestamp(unit, _), _) => time::timestamp(time::nanos(value, *unit)?, *unit)?,
            (Target::Time(unit), _) => time::clock_text(time::nanos(value, *unit)?, *unit)?,
            (Target::Duration(_) | Target::Plain(T::Interval), D::Interval(_)) => value.clone(),
            (Target::Duration(unit), _) => {
                Interval::new([0, 0, time::nanos(value, *unit)?]).ok()?.into()
            }
            (Target::Plain(T::Bytes), D::Int64(int)) => int.to_le_bytes()[..].into(),
            (Target::Fixed(16), D::Bytes(bytes)) => D::Uuid(bytes[..].try_into().ok()?),
            (Target::Fixed(length), D::Bytes(bytes)) if bytes.len() == *length => value.clone(),
            (Target::Plain(T::Bytes), D::Bytes(_)) => value.clone(),
            _ => return None,
        })
    }
}

impl From<&Type> for Target {
    fn from(of: &Type) -> Target {
        match of {
            Type::Int64 => Target::Integer(i64::MIN..=i64::MAX),
            Type::Numeric => Target::Decimal(38, numeric::SCALE),
            Type::Date => Target::Date(1),
            Type::Timestamp => Target::Timestamp(1_000, "UTC".to_owned()),
            Type::Array(element) => Target::List(Box::new((&**element).into()), None),
            other => Target::Plain(other.clone()),
        }
    }
}

fn read(name: &str) -> Option<Target> {
    let (kind, inner) = match name.split_once('(') {
        Some((kind, rest)) => (kind, rest.trim_end().strip_suffix(')')?.trim()),
        None => (name, ""),
    };
    let (first, rest) = inner.split_once(',').unwrap_or((inner, ""));
    let signed = |bits: u32| Target::Integer(-1 << (bits - 1)..=(1 << (bits - 1)) - 1);
    let unsigned = |bits: u32| Target::Integer(0..=i64::MAX >> (63 - bits));
    Some(match kind.trim().trim_start_matches("non-null ") {
        "Boolean" => Target::Plain(Type::Bool),
        "Int8" => signed(8),
        "Int16" => signed(16),
        "Int32" => signed(32),
        "Int64" | "Null" => (&Type::Int64).into(),
        "UInt8" => unsigned(8),
        "UInt16" => unsigned(16),
        "UInt32" => unsigned(32),
        "UInt64" => unsigned(63),
        "Float16" => Target::Half,
        "Float32" => Target::Plain(Type::Float32),
        "Float64" => Target::Plain(Type::Float64),
        "Decimal32" | "Decimal64" | "Decimal128" | "Decimal256" => Target::Decimal(
            first.trim().parse::<u8>().ok()?.into(),
            rest.trim().parse::<i8>().ok()?.into(),
        ),
        "Utf8" | "Utf8View" => Target::Plain(Type::String),
        "LargeUtf8" => Target::Plain(Type::Json),
        "Binary" | "BinaryView" | "LargeBinary" => Target::Plain(Type::Bytes),
        "FixedSizeBinary" => Target::Fixed(inner.parse().ok()?),
        "Date32" => Target::Date(1),
        "Date64" => Target::Date(86_400_000),
        "Timestamp" => {
            let zone = rest.split('"').nth(1).unwrap_or("UTC");
            Target::Timestamp(unit(first)?, zone.to_owned())
        }
        "Time32" | "Time64" => Target::Time(unit(inner)?),
        "Duration" => Target::Duration(unit(inner)?),
        "Interval" => Target::Plain(Type::Interval),
        "Dictionary" => read(rest)?,
        "List" | "LargeList" | "ListView" | "LargeListView" => {
            Target::List(Box::new(read(inner)?), None)
        }
        "FixedSizeList" => {
            let (count, element) = inner.split_once(['x', ','])?;
            Target::List(Box::new(read(element)?), Some(count.trim().parse().ok()?))
        }
        _ => return None,
    })
}

fn unit(name: &str) -> Option<i64> {
    match name.trim() {
        "s" | "Second" => Some(SECOND_NANOS),
        "ms" | "Millisecond" => Some(1_000_000),
        "µs" | "us" | "Microsecond" => Some(1_000),
        "ns" | "Nanosecond" => Some(1),
        _ => None,
    }
}

/// Arrow's name for a type.
pub fn name(of: &Type) -> String {
    let name = match of {
        Type::Bool => "Boolean",
        Type::Int64 => "Int64",
        Type::Float32 => "Float32",
        Type::Float64 => "Float64",
        Type::Numeric => "Decimal128(38, 9)",
        Type::String => "Utf8",
        Type::Bytes => "Binary",
        Type::Date => "Date32",
        Type::Timestamp => "Timestamp(µs, \"UTC\")",
        Type::Interval => "Interval(MonthDayNano)",
        Type::Json => "LargeUtf8",
        Type::Uuid => "FixedSizeBinary(16)",
        Type::Array(element) => return format!("List({})", name(element)),
        Type::Struct(_) | Type::Graph(_) => "Struct",
        Type::Postgres(declared) => declared.base.facts().name,
    };
    name.to_owned()
}

/// A value without its fraction. A date counts days, and a timestamp microseconds.
pub(super) fn whole(value: &Datum) -> Option<i64> {
    match value {
        Datum::Bool(value) => Some((*value).into()),
        Datum::Int64(int) => Some(*int),
        Datum::Timestamp(at) => Some(at.micros),
        Datum::Date(days) => Some((*days).into()),
        Datum::Float64(float) if !float.is_nan() => (*float as i128).try_into().ok(),
        Datum::Numeric(units) => (units / numeric::ONE).try_into().ok(),
        Datum::Interval(of) if of.months == 0 => (of.length() / 1_000).try_into().ok(),
        _ => None,
    }
}

/// Rounds to the nearest float of 16 bits.
fn half(float: f64) -> f64 {
    let step = (float.abs().log2().floor().clamp(-14.0, 15.0) - 10.0).exp2();
    let rounded = (float / step).round_ties_even() * step;
    if rounded.abs() > 65_504.0 { f64::INFINITY.copysign(float) } else { rounded }
}

fn decimal(value: &Datum, digits: i64, scale: i64) -> Option<Datum> {
    let units = match value {
        Datum::Numeric(units) => *units,
        Datum::Float32(float) => return decimal(&f64::from(*float).into(), digits, scale),
        Datum::Float64(float) if float.is_finite() => {
            let scale = scale.clamp(0, numeric::SCALE) as u32;
            let scaled = (float * 10_f64.powi(scale as i32)).round() as i128;
            scaled.checked_mul(10_i128.pow(9 - scale))?
        }
        other => numeric::truncate(numeric::from_int(whole(other)?), scale),
    };
    let units = numeric::round(units, scale)?;
    let limit = 10_u128.pow((digits - scale + numeric::SCALE).clamp(0, 38) as u32);
    (units.unsigned_abs() < limit).then_some(Datum::Numeric(units))
}

/// Reads a word for TRUE or FALSE, or its beginning.
fn truth(text: &str) -> Option<bool> {
    let text = text.trim().to_ascii_lowercase();
    let begins = |words: [&str; 4]| words.iter().any(|word| word.starts_with(&text));
    let is_true = begins(["true", "yes", "on", "1"]);
    (is_true != begins(["false", "no", "off", "0"])).then_some(is_true)
}

/// The text that a result shows for an array inside an array: `[a, , b]`.
pub(crate) fn nested_text(value: &Datum) -> String {
    match value {
        Datum::Null => String::new(),
        Datum::Bytes(bytes) => hex::encode(bytes),
        Datum::Array(all) => {
            format!("[{}]", all.iter().map(nested_text).collect::<Vec<String>>().join(", "))
        }
        other => text(other).unwrap_or_else(|_| other.to_string()),
    }
}

/// Converts a value to text.
pub(super) fn text(value: &Datum) -> Result<String> {
    Ok(match value {
        Datum::Float64(float) if (1e-5..1e-4).contains(&float.abs()) => float.to_string(),
        Datum::Float64(float) => format!("{float:?}"),
        Datum::Float32(float) => format!("{float:?}"),
        Datum::Numeric(units) => {
            let sign = if *units < 0 { "-" } else { "" };
            format!("{sign}{}.{:09}", units.abs() / numeric::ONE, units.abs() % numeric::ONE)
        }
        Datum::Timestamp(at) => format!("{:?}Z", utc(at.micros)?),
        Datum::Interval(of) if (of.months, of.days) == (0, 0) => time::duration_text(*of),
        Datum::Interval(of) => of.words(),
        Datum::Json(text) => text.as_str().to_owned(),
        Datum::Array(_) | Datum::Struct(_) => {
            return Err(Error::type_error("an ARRAY or a STRUCT cannot be converted to STRING"));
        }
        other => casts::text(other, None)?,
    })
}
