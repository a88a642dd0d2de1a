//! The operators and functions of numbers.

use super::decimals::{self, mapped, no_logarithm, no_power};
use super::signature::{Row, sql, strict, varying};
use super::{Fixed, casts, division_by_zero, invalid_parameter};
use crate::{Call, Datum, Function, Type, Volatility};
use num_traits::Signed;
use std::borrow::Cow;
use tables::postgres::{BaseType, Decimal, Rounding, SqlState};
use tables::{Error, Result};

const INTS: &str = "T T > T for int2 int4 int8";
const INT: &str = "T > T for int2 int4 int8";
const FLOATS: &str = "T T > T for float4 float8";
const FLOAT: &str = "float8 > float8";
const NUMERICS: &str = "numeric numeric > numeric";
const NUMERIC: &str = "numeric > numeric";

/// The most values of a series that is one array. The binder divides a longer one of integers.
pub const SERIES_MAX: i64 = 1_000_000;

pub(super) static ROWS: &[Row] = &[
    strict("+", INTS, |c, a| int(c, a[0].int()?.checked_add(a[1].int()?))),
    strict("-", INTS, |c, a| int(c, a[0].int()?.checked_sub(a[1].int()?))),
    strict("*", INTS, |c, a| int(c, a[0].int()?.checked_mul(a[1].int()?))),
    strict("/", INTS, |c, a| int(c, a[0].int()?.checked_div(divisor(&a[1])?))),
    strict("% mod", INTS, |_, a| Ok(a[0].int()?.wrapping_rem(divisor(&a[1])?).into())),
    strict("&", INTS, |_, a| Ok((a[0].int()? & a[1].int()?).into())),
    strict("|", INTS, |_, a| Ok((a[0].int()? | a[1].int()?).into())),
    strict("#", INTS, |_, a| Ok((a[0].int()? ^ a[1].int()?).into())),
    strict("<<", "T int4 > T for int2 int4 int8", |c, a| shifted(c, a, |int, by| int << by)),
    strict(">>", "T int4 > T for int2 int4 int8", |c, a| shifted(c, a, |int, by| int >> by)),
    strict("~", INT, |_, a| Ok((!a[0].int()?).into())),
    strict("-", INT, |c, a| int(c, a[0].int()?.checked_neg())),
    strict("@ abs", INT, |c, a| int(c, a[0].int()?.checked_abs())),
    strict("+", "T > T for int2 int4 int8 float4 float8 numeric", |_, a| Ok(a[0].clone())),
    strict("+", FLOATS, |c, a| float(c, a, a[0].double()? + a[1].double()?, true)),
    strict("-", FLOATS, |c, a| float(c, a, a[0].double()? - a[1].double()?, true)),
    strict("*", FLOATS, |c, a| float(c, a, a[0].double()? * a[1].double()?, has_zero(a))),
    strict("/", FLOATS, divide),
    sql("+", "float8 float4 > float8", "a1 + a2::float8"),
    sql("-", "float8 float4 > float8", "a1 - a2::float8"),
    sql("*", "float8 float4 > float8", "a1 * a2::float8"),
    sql("/", "float8 float4 > float8", "a1 / a2::float8"),
    sql("+", "float4 float8 > float8", "a1::float8 + a2"),
    sql("-", "float4 float8 > float8", "a1::float8 - a2"),
    sql("*", "float4 float8 > float8", "a1::float8 * a2"),
    sql("/", "float4 float8 > float8", "a1::float8 / a2"),
    strict("-", "T > T for float4 float8", |c, a| float(c, a, -a[0].double()?, true)),
    strict("@ abs", "T > T for float4 float8", |c, a| float(c, a, a[0].double()?.abs(), true)),
    strict("^ power pow", "float8 float8 > float8", power),
    strict("|/ sqrt", FLOAT, |_, a| match a[0].float()? {
        ..0.0 => Err(no_power("cannot take square root of a negative number")),
        float => Ok(float.sqrt().into()),
    }),
    strict("||/ cbrt", FLOAT, |_, a| Ok(a[0].float()?.cbrt().into())),
    strict("ceil ceiling", FLOAT, |_, a| Ok(a[0].float()?.ceil().into())),
    strict("floor", FLOAT, |_, a| Ok(a[0].float()?.floor().into())),
    strict("round", FLOAT, |_, a| Ok(a[0].float()?.round_ties_even().into())),
    strict("trunc", FLOAT, |_, a| Ok(a[0].float()?.trunc().into())),
    strict("sign", FLOAT, |_, a| {
        Ok(f64::from(i8::from(a[0].float()? > 0.0) - i8::from(a[0].float()? < 0.0)).into())
    }),
    strict("exp", FLOAT, |c, a| float(c, a, a[0].float()?.exp(), a[0].float()?.is_infinite())),
    strict("ln", FLOAT, |_, a| Ok(positive(&a[0])?.ln().into())),
    strict("log log10", FLOAT, |_, a| Ok(positive(&a[0])?.log10().into())),
    strict("pi", "> float8", |_, _| Ok(std::f64::consts::PI.into())),
    strict("degrees", FLOAT, |c, a| float(c, a, a[0].float()?.to_degrees(), true)),
    strict("radians", FLOAT, |_, a| Ok(a[0].float()?.to_radians().into())),
    strict("sin", FLOAT, |_, a| angle(a, f64::sin)),
    strict("cos", FLOAT, |_, a| angle(a, f64::cos)),
    strict("tan", FLOAT, |_, a| angle(a, f64::tan)),
    strict("asin", FLOAT, |_, a| angle(a, f64::asin)),
    strict("acos", FLOAT, |_, a| angle(a, f64::acos)),
    strict("atan", FLOAT, |_, a| angle(a, f64::atan)),
    strict("atan2", "float8 float8 > float8", |_, a| Ok(a[0].float()?.atan2(a[1].float()?).into())),
    varying("random", "> float8", Volatility::Volatile, |c, _| {
        Ok(((c.context.random() >> 11) as f64 / (1_u64 << 53) as f64).into())
    }),
    strict("+", NUMERICS, |_, a| quickly(a, Fixed::add, decimals::add)),
    strict("-", NUMERICS, |_, a| quickly(a, Fixed::subtract, decimals::subtract)),
    strict("*", NUMERICS, |_, a| quickly(a, Fixed::multiply, decimals::multiply)),
    strict("/", NUMERICS, |_, a| both(a, decimals::divide)),
    strict("% mod", NUMERICS, |_, a| both(a, decimals::remainder)),
    strict("div", NUMERICS, |_, a| {
        both(a, |left, right| decimals::quotient(left, right, 0, Rounding::TowardZero))
    }),
    strict("^ power pow", NUMERICS, |_, a| both(a, decimals::power)),
    strict("log", NUMERICS, |_, a| both(a, decimals::log)),
    strict("log log10", NUMERIC, |_, a| Ok(decimals::log(&10.into(), &*a[0].decimal()?)?.into())),
    strict("ln", NUMERIC, |_, a| Ok(decimals::ln(&*a[0].decimal()?)?.into())),
    strict("exp", NUMERIC, |_, a| Ok(decimals::exp(&*a[0].decimal()?)?.into())),
    strict("sqrt", NUMERIC, |_, a| Ok(decimals::sqrt(&*a[0].decimal()?)?.into())),
    strict("-", NUMERIC, |_, a| Ok(mapped(&*a[0].decimal()?, |units| -units).into())),
    strict("@ abs", NUMERIC, |_, a| Ok(mapped(&*a[0].decimal()?, Signed::abs).into())),
    strict("sign", NUMERIC, |_, a| {
        let sign = a[0]
            .decimal()?
            .parts()
            .map(|(units, _)| Decimal::Finite { units: units.signum(), scale: 0 });
        Ok(sign.unwrap_or(Decimal::NaN).into())
    }),
    strict("scale", "numeric > int4", |_, a| {
        Ok(a[0].decimal()?.parts().map(|(_, scale)| i64::from(scale)).into())
    }),
    strict("ceil ceiling", NUMERIC, |_, a| rounded(a, Rounding::Ceiling)),
    strict("floor", NUMERIC, |_, a| rounded(a, Rounding::Floor)),
    strict("round", "numeric int4? > numeric", |_, a| rounded(a, Rounding::HalfAwayFromZero)),
    strict("trunc", "numeric int4? > numeric", |_, a| rounded(a, Rounding::TowardZero)),
    strict("width_bucket", "T T T int4 > int4 for float8 numeric", width_bucket),
    strict("generate_series", "T T T? > set T for int4 int8", |_, a| {
        let step = a.get(2).map_or(Ok(1), Datum::int)?;
        series(a[0].int()?, a[1].int()?, step.into(), false)
    }),
    strict("generate_series", "numeric numeric numeric? > set numeric", decimal_series),
];

fn int(call: &Call<'_>, result: Option<i64>) -> Result<Datum> {
    let base =
        if let Type::Postgres(declared) = call.result { declared.base } else { BaseType::Int8 };
    base.check_int(result.ok_or_else(|| base.out_of_range())?).map(Datum::Int64)
}

fn divisor(value: &Datum) -> Result<i64> {
    Some(value.int()?).filter(|int| *int != 0).ok_or_else(division_by_zero)
}

/// Bits that leave the type are lost.
fn shifted(call: &Call<'_>, values: &[Datum], shift: fn(i64, i64) -> i64) -> Result<Datum> {
    let bits = call.result.base().map_or(64, |base| i64::from(base.facts().length) * 8);
    let moved = shift(values[0].int()?, values[1].int()? & (bits.max(32) - 1));
    Ok(Datum::Int64(moved << (64 - bits) >> (64 - bits)))
}

pub(super) fn beyond_floats(what: &str) -> Error {
    SqlState::NumericValueOutOfRange.error(format!("value out of range: {what}"))
}

fn has_zero(values: &[Datum]) -> bool {
    values.iter().any(|value| value.double().is_ok_and(|float| float == 0.0))
}

/// Refuses an infinity from finite arguments, and a zero unless it `may_be_zero`.
fn float(call: &Call<'_>, arguments: &[Datum], result: f64, may_be_zero: bool) -> Result<Datum> {
    if result.is_infinite()
        && arguments.iter().all(|value| value.double().is_ok_and(f64::is_finite))
    {
        return Err(beyond_floats("overflow"));
    }
    if result == 0.0 && !may_be_zero {
        return Err(beyond_floats("underflow"));
    }
    Ok(if *call.result == Type::Float32 { narrowed(result)?.into() } else { result.into() })
}

pub(super) fn narrowed(wide: f64) -> Result<f32> {
    match wide as f32 {
        narrow if narrow.is_infinite() && wide.is_finite() => Err(beyond_floats("overflow")),
        0.0 if wide != 0.0 => Err(beyond_floats("underflow")),
        narrow => Ok(narrow),
    }
}

fn divide(call: &Call<'_>, values: &[Datum]) -> Result<Datum> {
    let (left, right) = (values[0].double()?, values[1].double()?);
    if right == 0.0 && !left.is_nan() {
        return Err(division_by_zero());
    }
    float(call, values, left / right, left == 0.0 || right.is_infinite())
}

fn power(call: &Call<'_>, values: &[Datum]) -> Result<Datum> {
    let (base, exponent) = (values[0].float()?, values[1].float()?);
    if base == 0.0 && exponent < 0.0 {
        return Err(no_power("zero raised to a negative power is undefined"));
    }
    if base < 0.0 && !exponent.is_nan() && exponent.floor() != exponent {
        return Err(no_power(
            "a negative number raised to a non-integer power yields a complex result",
        ));
    }
    float(
        call,
        values,
        base.powf(exponent),
        base == 0.0 || base.is_infinite() || exponent.is_infinite(),
    )
}

fn positive(value: &Datum) -> Result<f64> {
    let float = value.float()?;
    if float <= 0.0 { Err(no_logarithm(float == 0.0)) } else { Ok(float) }
}

fn angle(values: &[Datum], function: fn(f64) -> f64) -> Result<Datum> {
    let result = function(values[0].float()?);
    if result.is_nan() && !values[0].is_nan() {
        return Err(SqlState::NumericValueOutOfRange.error("input is out of range"));
    }
    Ok(result.into())
}

fn both(values: &[Datum], function: fn(&Decimal, &Decimal) -> Result<Decimal>) -> Result<Datum> {
    Ok(function(&*values[0].decimal()?, &*values[1].decimal()?)?.into())
}

/// Like [`both`], but `small` does the work if it can.
#[inline]
fn quickly(
    values: &[Datum],
    small: impl Fn(Fixed, Fixed) -> Option<Fixed>,
    large: fn(&Decimal, &Decimal) -> Result<Decimal>,
) -> Result<Datum> {
    match Fixed::of(&values[0])
        .zip(Fixed::of(&values[1]))
        .and_then(|(left, right)| small(left, right))
    {
        Some(result) => Ok(result.into()),
        None => both(values, large),
    }
}

fn rounded(values: &[Datum], rounding: Rounding) -> Result<Datum> {
    let scale = values.get(1).map_or(Ok(0), Datum::int)?;
    Ok(values[0].decimal()?.rounded(scale.clamp(-2_000, 2_000), rounding)?.into())
}

fn width_bucket(_: &Call<'_>, values: &[Datum]) -> Result<Datum> {
    let invalid = |why: &str| Err(SqlState::InvalidArgumentForWidthBucket.error(why));
    let count = values[3].int()?;
    let order = |left: usize, right: usize| crate::order::compare(&values[left], &values[right]);
    let is_nan = |value: &Datum| {
        value.is_nan() || value.decimal().is_ok_and(|number| *number == Decimal::NaN)
    };
    let is_infinite = |value: &Datum| value.float().is_ok_and(f64::is_infinite);
    let direction = order(1, 2);
    let bucket = match () {
        _ if count <= 0 => return invalid("count must be greater than zero"),
        _ if values.iter().any(is_nan) => return invalid("operand and bounds cannot be NaN"),
        _ if values[1..].iter().any(is_infinite) => return invalid("bounds must be finite"),
        _ if direction.is_eq() => return invalid("lower bound cannot equal upper bound"),
        _ if order(0, 1) == direction => 0,
        _ if order(0, 2) != direction => count + 1,
        _ => {
            let [value, low, high] =
                [0, 1, 2].map(|index| casts::number(&values[index], BaseType::Numeric));
            let (value, low, high) = (value?, low?, high?);
            let from_low = |to: &Datum| decimals::subtract(&*to.decimal()?, &*low.decimal()?);
            let scaled = decimals::multiply(&from_low(&value)?, &i128::from(count).into())?;
            decimals::quotient(&scaled, &from_low(&high)?, 0, Rounding::Floor)?
                .to_int()
                .unwrap_or(0)
                + 1
        }
    };
    BaseType::Int4.check_int(bucket).map(Datum::Int64)
}

pub(super) fn too_many_values() -> Error {
    SqlState::ProgramLimitExceeded
        .error(format!("a series can have at most {SERIES_MAX} values here"))
}

pub(super) fn zero_step() -> Error {
    invalid_parameter("step size cannot equal zero")
}

/// With `is_piece`, a long series ends after [`PIECE`] values.
fn series(first: i64, last: i64, step: i128, is_piece: bool) -> Result<Datum> {
    if step == 0 {
        return Err(zero_step());
    }
    let distance = (i128::from(last) - i128::from(first)) * step.signum();
    let count = if distance < 0 { 0 } else { distance / step.abs() + 1 };
    let count = if is_piece { count.min(PIECE) } else { count };
    if count > i128::from(SERIES_MAX) {
        return Err(too_many_values());
    }
    Ok(Datum::Array(
        (0..count).map(|index| Datum::Int64((i128::from(first) + index * step) as i64)).collect(),
    ))
}

const PIECE: i128 = 10_000;

/// A series of integers in pieces: the first value of each piece, and the values of one piece.
pub static SERIES_PIECES: [Function; 2] = [
    Function::new("SERIES_STARTS", |_, a| {
        series(a[0].int()?, a[1].int()?, i128::from(a[2].int()?) * PIECE, false)
    }),
    Function::new("SERIES", |_, a| series(a[0].int()?, a[1].int()?, a[2].int()?.into(), true)),
];

fn decimal_series(_: &Call<'_>, values: &[Datum]) -> Result<Datum> {
    let (zero, one) = (Decimal::from(0), Decimal::from(1));
    let (mut next, last) = (values[0].decimal()?.into_owned(), &*values[1].decimal()?);
    let step = &*values.get(2).map_or(Ok(Cow::Owned(one)), Datum::decimal)?;
    if [&next, last, step].contains(&&Decimal::NaN) {
        return Err(invalid_parameter("a bound or the step of a series cannot be NaN"));
    }
    let beyond = Some(step.compare(&zero)).filter(|order| order.is_ne()).ok_or_else(zero_step)?;
    let (mut all, mut bytes) = (Vec::new(), 0);
    while next.compare(last) != beyond {
        bytes += next.size();
        super::check_size(bytes)?;
        if all.len() as i64 == SERIES_MAX {
            return Err(too_many_values());
        }
        let after = decimals::add(&next, step)?;
        all.push(std::mem::replace(&mut next, after).into());
    }
    Ok(Datum::Array(all.into()))
}
