//! Math functions that DataFusion lacks, or defines differently.

use super::finite::{self, no_result, positive_nan, positive_nan_32};
use super::forms::{FLOATS, Form, INTS, form, int, out_of_range, unchecked};
use super::{casts, powers};
use tables::Error;
use tables::internal::Result;
use tables::{Type, Value, numeric};

const INT: Type = Type::Int64;
const FLOAT: Type = Type::Float64;
const FLOAT32: Type = Type::Float32;
const NUMERIC: Type = Type::Numeric;

pub(super) const FORMS: &[Form] = &[
    // DataFusion's `ARRAY_SUM` would round each INT64 to a FLOAT64 before adding it.
    form("$int_array_sum", &[INTS], FLOAT, |of| {
        let Value::Array(all) = &of[0] else { return Err(unchecked()) };
        let terms = all.iter().filter_map(|term| int(term).ok()).map(i128::from);
        Ok(terms.reduce(|a, b| a + b).map_or(Value::Null, |sum| Value::Float64(sum as f64)))
    }),
    form("is_nan", &[FLOAT], Type::Bool, |of| Ok(float(&of[0])?.is_nan().into())),
    form("is_inf", &[FLOAT], Type::Bool, |of| Ok(float(&of[0])?.is_infinite().into())),
    form("ieee_divide", &[FLOAT, FLOAT], FLOAT, |of| {
        Ok(positive_nan(float(&of[0])? / float(&of[1])?).into())
    }),
    form("ieee_divide", &[FLOAT32, FLOAT32], FLOAT32, |of| match of {
        [Value::Float32(a), Value::Float32(b)] => Ok(Value::Float32(positive_nan_32(a / b))),
        _ => Err(unchecked()),
    }),
    form("safe_add", &[INT, INT], INT, |of| ints(of, i64::checked_add)),
    form("safe_add", &[NUMERIC, NUMERIC], NUMERIC, |of| numerics(of, numeric::add)),
    form("safe_add", &[FLOAT, FLOAT], FLOAT, |of| floats(of, |a, b| a + b)),
    form("safe_subtract", &[INT, INT], INT, |of| ints(of, i64::checked_sub)),
    form("safe_subtract", &[NUMERIC, NUMERIC], NUMERIC, |of| numerics(of, numeric::subtract)),
    form("safe_subtract", &[FLOAT, FLOAT], FLOAT, |of| floats(of, |a, b| a - b)),
    form("safe_multiply", &[INT, INT], INT, |of| ints(of, i64::checked_mul)),
    form("safe_multiply", &[NUMERIC, NUMERIC], NUMERIC, |of| numerics(of, numeric::multiply)),
    form("safe_multiply", &[FLOAT, FLOAT], FLOAT, |of| floats(of, |a, b| a * b)),
    form("safe_divide", &[NUMERIC, NUMERIC], NUMERIC, |of| numerics(of, numeric::divide)),
    form("safe_divide", &[FLOAT, FLOAT], FLOAT, |of| match float(&of[1])? {
        0.0 => Ok(Value::Null),
        _ => floats(of, |a, b| a / b),
    }),
    form("safe_negate", &[INT], INT, |of| match of[0] {
        Value::Int64(int) => Ok(int.checked_neg().into()),
        _ => Err(unchecked()),
    }),
    form("safe_negate", &[NUMERIC], NUMERIC, negated),
    form("safe_negate", &[FLOAT], FLOAT, negated),
    form("safe_negate", &[FLOAT32], FLOAT32, negated),
    // The dialect rewrites `-x` as `$negate(x)`.
    form("$negate", &[INT], INT, negated),
    form("$negate", &[NUMERIC], NUMERIC, negated),
    form("$negate", &[FLOAT], FLOAT, negated),
    form("$negate", &[FLOAT32], FLOAT32, negated),
    form("round", &[FLOAT], FLOAT, |of| rounded("ROUND", of, f64::round)),
    form("round", &[FLOAT, INT], FLOAT, |of| rounded("ROUND", of, f64::round)),
    form("round", &[FLOAT32], FLOAT32, |of| rounded_32("ROUND", of, f64::round)),
    form("round", &[FLOAT32, INT], FLOAT32, |of| rounded_32("ROUND", of, f64::round)),
    form("round", &[NUMERIC], NUMERIC, |of| rounded_numeric(of, numeric::round)),
    form("round", &[NUMERIC, INT], NUMERIC, |of| rounded_numeric(of, numeric::round)),
    form("trunc", &[FLOAT], FLOAT, |of| rounded("TRUNC", of, f64::trunc)),
    form("trunc", &[FLOAT, INT], FLOAT, |of| rounded("TRUNC", of, f64::trunc)),
    form("trunc", &[FLOAT32], FLOAT32, |of| rounded_32("TRUNC", of, f64::trunc)),
    form("trunc", &[FLOAT32, INT], FLOAT32, |of| rounded_32("TRUNC", of, f64::trunc)),
    form("trunc", &[NUMERIC], NUMERIC, |of| rounded_numeric(of, truncated)),
    form("trunc", &[NUMERIC, INT], NUMERIC, |of| rounded_numeric(of, truncated)),
    form("bit_count", &[INT], INT, |of| match of[0] {
        Value::Int64(int) => Ok(i64::from(int.count_ones()).into()),
        _ => Err(unchecked()),
    }),
    form("bit_reverse", &[INT, Type::Bool], INT, |of| match of {
        [Value::Int64(int), Value::Bool(keeps_sign)] => Ok(reversed(*int, *keeps_sign).into()),
        _ => Err(unchecked()),
    }),
    form("sqrt", &[FLOAT], FLOAT, |of| finite::unary("SQRT", of, f64::sqrt)),
    form("sqrt", &[NUMERIC], NUMERIC, |of| powers::unary("SQRT", of, powers::sqrt)),
    form("exp", &[FLOAT], FLOAT, |of| finite::unary("EXP", of, f64::exp)),
    form("exp", &[NUMERIC], NUMERIC, |of| powers::unary("EXP", of, powers::exp)),
    form("pow", &[FLOAT, FLOAT], FLOAT, |of| finite::binary("POW", of, f64::powf)),
    form("pow", &[NUMERIC, NUMERIC], NUMERIC, |of| powers::binary("POW", of, powers::pow)),
    form("power", &[FLOAT, FLOAT], FLOAT, |of| finite::binary("POWER", of, f64::powf)),
    form("power", &[NUMERIC, NUMERIC], NUMERIC, |of| powers::binary("POWER", of, powers::pow)),
    form("ln", &[FLOAT], FLOAT, |of| finite::unary("LN", of, f64::ln)),
    form("ln", &[NUMERIC], NUMERIC, |of| powers::unary("LN", of, powers::ln)),
    form("log", &[FLOAT], FLOAT, |of| finite::unary("LOG", of, f64::ln)),
    form("log", &[NUMERIC], NUMERIC, |of| powers::unary("LOG", of, powers::ln)),
    form("log", &[FLOAT, FLOAT], FLOAT, |of| finite::binary("LOG", of, log)),
    form("log", &[NUMERIC, NUMERIC], NUMERIC, |of| powers::binary("LOG", of, powers::log)),
    form("log10", &[FLOAT], FLOAT, |of| finite::unary("LOG10", of, f64::log10)),
    form("log10", &[NUMERIC], NUMERIC, |of| powers::unary("LOG10", of, powers::log10)),
    form("acos", &[FLOAT], FLOAT, |of| finite::unary("ACOS", of, f64::acos)),
    form("acosh", &[FLOAT], FLOAT, |of| finite::unary("ACOSH", of, f64::acosh)),
    form("asin", &[FLOAT], FLOAT, |of| finite::unary("ASIN", of, f64::asin)),
    form("atanh", &[FLOAT], FLOAT, |of| finite::unary("ATANH", of, f64::atanh)),
    form("cosh", &[FLOAT], FLOAT, |of| finite::unary("COSH", of, f64::cosh)),
    form("cot", &[FLOAT], FLOAT, |of| finite::unary("COT", of, |angle| angle.tan().recip())),
    form("sinh", &[FLOAT], FLOAT, |of| finite::unary("SINH", of, f64::sinh)),
    form("euclidean_distance", &[FLOATS, FLOATS], FLOAT, |of| {
        let pairs = vectors(of)?;
        let distance = pairs.iter().fold(0.0_f64, |sum, (a, b)| sum + (a - b).powi(2)).sqrt();
        of_vectors("EUCLIDEAN_DISTANCE", &pairs, distance)
    }),
    form("dot_product", &[FLOATS, FLOATS], FLOAT, |of| {
        let pairs = vectors(of)?;
        // `Iterator::sum` would start from -0.0, and would return that for empty vectors.
        of_vectors("DOT_PRODUCT", &pairs, pairs.iter().fold(0.0_f64, |sum, (a, b)| sum + a * b))
    }),
    form("cosine_distance", &[FLOATS, FLOATS], FLOAT, |of| {
        let pairs = vectors(of)?;
        let mut dot = 0.0;
        let mut one = 0.0;
        let mut other = 0.0;
        for &(a, b) in &pairs {
            (dot, one, other) = (dot + a * b, one + a * a, other + b * b);
        }
        if one == 0.0 || other == 0.0 {
            return Err(out_of_range("COSINE_DISTANCE does not accept a vector of zeros"));
        }
        // If a vector has infinite magnitude, the quotient would be 0, so use NaN.
        let lengths = one.sqrt() * other.sqrt();
        let distance = if lengths.is_finite() { 1.0 - dot / lengths } else { f64::NAN };
        of_vectors("COSINE_DISTANCE", &pairs, distance)
    }),
];

fn float(of: &Value) -> Result<f64> {
    if let Value::Float64(float) = of { Ok(*float) } else { Err(unchecked()) }
}

/// Applies an operation to two INT64 values. Returns NULL if the operation returns `None`, which
/// means that its result is out of range.
fn ints(of: &[Value], apply: fn(i64, i64) -> Option<i64>) -> Result<Value> {
    match of {
        [Value::Int64(a), Value::Int64(b)] => Ok(apply(*a, *b).into()),
        _ => Err(unchecked()),
    }
}

fn numerics(of: &[Value], apply: fn(i128, i128) -> Option<i128>) -> Result<Value> {
    match of {
        [Value::Numeric(a), Value::Numeric(b)] => {
            Ok(apply(*a, *b).map_or(Value::Null, Value::Numeric))
        }
        _ => Err(unchecked()),
    }
}

/// As [`ints`]. A result is out of range if it is infinite, and the operands are not.
fn floats(of: &[Value], apply: fn(f64, f64) -> f64) -> Result<Value> {
    let a = float(&of[0])?;
    let b = float(&of[1])?;
    let result = apply(a, b);
    let overflows = result.is_infinite() && a.is_finite() && b.is_finite();
    Ok((!overflows).then_some(result).into())
}

/// Returns `-x`.
fn negated(of: &[Value]) -> Result<Value> {
    match &of[0] {
        Value::Int64(int) => {
            int.checked_neg().map(Value::Int64).ok_or_else(|| out_of_range("INT64 overflow"))
        }
        Value::Numeric(units) => Ok(Value::Numeric(-units)),
        Value::Float64(float) => Ok(Value::Float64(positive_nan(-float))),
        Value::Float32(float) => Ok(Value::Float32(positive_nan_32(-float))),
        _ => Err(unchecked()),
    }
}

/// Rounds a FLOAT64 to the given number of decimal places. A negative number of places rounds to
/// the left of the decimal point.
fn rounded(name: &str, of: &[Value], round: fn(f64) -> f64) -> Result<Value> {
    /// Every FLOAT64 of at least this magnitude is an integer.
    const WHOLE: f64 = 9_007_199_254_740_992.0;
    let (number, digits) = match of {
        [Value::Float64(number)] => (*number, 0),
        [Value::Float64(number), Value::Int64(digits)] => (*number, *digits),
        _ => return Err(unchecked()),
    };
    let power = i32::try_from(digits.unsigned_abs()).map_or(f64::INFINITY, |n| 10_f64.powi(n));
    let result = match digits {
        _ if !number.is_finite() => number,
        0.. if (number * power).abs() < WHOLE => round(scaled(number, power)) / power,
        0.. => number, // the number has no further digits to round
        _ if power.is_finite() => round(number / power) * power,
        _ => 0.0,
    };
    let is_valid = result.is_finite() || !number.is_finite();
    if is_valid { Ok(result.into()) } else { Err(no_result(name, of)) }
}

/// As [`rounded`], for FLOAT32.
fn rounded_32(name: &str, of: &[Value], round: fn(f64) -> f64) -> Result<Value> {
    let mut wide = of.to_vec();
    wide[0] = casts::cast(of[0].clone(), &FLOAT)?;
    casts::cast(rounded(name, &wide, round)?, &FLOAT32)
}

/// Multiplies without letting a product that is just below a half round up to it. For example, the
/// FLOAT64 written as 2.675 is slightly less than 2.675, but multiplying it by 100 rounds to 267.5.
fn scaled(number: f64, power: f64) -> f64 {
    let product = number * power;
    let is_half = product.fract().abs() == 0.5;
    let is_too_large = number.abs().mul_add(power, -product.abs()) < 0.0;
    if is_half && is_too_large { product.trunc() } else { product }
}

/// As [`rounded`], for NUMERIC.
fn rounded_numeric(of: &[Value], round: fn(i128, i64) -> Option<i128>) -> Result<Value> {
    let (units, digits) = match of {
        [Value::Numeric(units)] => (*units, 0),
        [Value::Numeric(units), Value::Int64(digits)] => (*units, *digits),
        _ => return Err(unchecked()),
    };
    round(units, digits).map(Value::Numeric).ok_or_else(numeric::overflow).map_err(Error::from)
}

fn truncated(units: i128, digits: i64) -> Option<i128> {
    Some(numeric::truncate(units, digits))
}

/// Checks and returns the result of a function that takes two vectors.
///
/// # Errors
/// `OutOfRange` if the result is infinite or NaN, and the vectors are finite.
fn of_vectors(name: &str, pairs: &[(f64, f64)], result: f64) -> Result<Value> {
    if result.is_finite() || !pairs.iter().all(|(a, b)| a.is_finite() && b.is_finite()) {
        return Ok(result.into());
    }
    Err(out_of_range(format!("{name} has no finite result for these vectors")))
}

/// Reverses the bit order. If `keeps_sign` is set, the sign bit stays in place.
fn reversed(int: i64, keeps_sign: bool) -> i64 {
    let bits = int.cast_unsigned();
    let sign = bits & (1 << 63);
    let reversed =
        if keeps_sign { sign | (bits ^ sign).reverse_bits() >> 1 } else { bits.reverse_bits() };
    reversed.cast_signed()
}

/// `LOG(number, base)`. Returns NaN for an infinite base.
fn log(number: f64, base: f64) -> f64 {
    if base.is_infinite() { f64::NAN } else { number.log(base) }
}

/// Pairs up the corresponding elements of two vectors.
fn vectors(of: &[Value]) -> Result<Vec<(f64, f64)>> {
    let [Value::Array(one), Value::Array(other)] = of else { return Err(unchecked()) };
    if one.len() != other.len() {
        let one = one.len();
        let other = other.len();
        return Err(out_of_range(format!("the vectors have {one} and {other} numbers")));
    }
    let number = |of: &Value| match of {
        Value::Null => Err(out_of_range("a vector has no NULL elements")),
        other => float(other),
    };
    one.iter().zip(other).map(|(a, b)| Ok((number(a)?, number(b)?))).collect()
}
