//! `ROUND`, `TRUNC`, `CEIL` and `FLOOR`, for FLOAT64, FLOAT32 and NUMERIC.

use super::finite::finite;
use crate::declarations::Declaration;
use crate::functions::casts::cast;
use crate::{Datum, Function, Type};
use tables::Result;
use tables::numeric;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    static CEIL_SIGNATURES: &[Signature<Function>] = &[
        signature(&[Float64], Float64, &CEIL),
        signature(&[Float32], Float32, &CEIL),
        signature(&[Numeric], Numeric, &CEIL),
    ];
    &[
        spanner("CEIL")
            .help(Group::Numbers, "number", "the number rounded up to an integer")
            .example("CEIL(2.1)", "3")
            .scalar(CEIL_SIGNATURES),
        spanner("CEILING")
            .help(Group::Numbers, "number", "same as CEIL")
            .example("CEILING(2.1)", "3")
            .scalar(CEIL_SIGNATURES),
        spanner("FLOOR")
            .help(Group::Numbers, "number", "the number rounded down to an integer")
            .example("FLOOR(-2.1)", "-3")
            .scalar(&[
                signature(&[Float64], Float64, &FLOOR),
                signature(&[Float32], Float32, &FLOOR),
                signature(&[Numeric], Numeric, &FLOOR),
            ]),
        spanner("ROUND")
            .help(
                Group::Numbers,
                "number[, digits]",
                "the rounded number; halves are rounded away from zero",
            )
            .example("ROUND(3.14159, 2)", "3.14")
            .scalar(&[
                signature(&[Float64, Int64], Float64, &ROUND).optional(1),
                signature(&[Float32, Int64], Float32, &ROUND).optional(1),
                signature(&[Numeric, Int64], Numeric, &ROUND).optional(1),
            ]),
        spanner("TRUNC")
            .help(Group::Numbers, "number[, digits]", "the number, rounded towards zero")
            .example("TRUNC(-2.85, 1)", "-2.8")
            .scalar(&[
                signature(&[Float64, Int64], Float64, &TRUNC).optional(1),
                signature(&[Float32, Int64], Float32, &TRUNC).optional(1),
                signature(&[Numeric, Int64], Numeric, &TRUNC).optional(1),
            ]),
    ]
};

/// `ROUND(number [, digits])`. It rounds half away from zero.
pub static ROUND: Function =
    Function::new("ROUND", |_, of| to_digits("ROUND", of, f64::round, numeric::round));
/// `TRUNC(number [, digits])`.
pub static TRUNC: Function = Function::new("TRUNC", |_, of| {
    to_digits("TRUNC", of, f64::trunc, |units, digits| Some(numeric::truncate(units, digits)))
});
/// `CEIL`.
pub static CEIL: Function =
    Function::new("CEIL", |_, of| to_whole(&of[0], f64::ceil, numeric::ceil));
/// `FLOOR`.
pub static FLOOR: Function =
    Function::new("FLOOR", |_, of| to_whole(&of[0], f64::floor, numeric::floor));

fn to_whole(of: &Datum, float: fn(f64) -> f64, exact: fn(i128) -> Option<i128>) -> Result<Datum> {
    match *of {
        Datum::Numeric(units) => in_range(exact(units)),
        Datum::Float32(number) => Ok(Datum::Float32(float(number.into()) as f32)),
        _ => Ok(float(of.float()?).into()),
    }
}

/// Rounds to a number of decimal places. A negative number of places rounds to the left of the
/// decimal point.
fn to_digits(
    name: &str,
    of: &[Datum],
    float: fn(f64) -> f64,
    exact: fn(i128, i64) -> Option<i128>,
) -> Result<Datum> {
    let digits = of.get(1).map_or(Ok(0), Datum::int)?;
    match of[0] {
        Datum::Numeric(units) => in_range(exact(units, digits)),
        Datum::Float32(number) => {
            cast(&rounded(number.into(), digits, float).into(), &Type::Float32, None)
        }
        _ => finite(name, of, rounded(of[0].float()?, digits, float)),
    }
}

fn in_range(units: Option<i128>) -> Result<Datum> {
    units.map(Datum::Numeric).ok_or_else(numeric::overflow)
}

fn rounded(number: f64, digits: i64, round: fn(f64) -> f64) -> f64 {
    /// Every FLOAT64 of at least this magnitude is an integer.
    const WHOLE: f64 = 9_007_199_254_740_992.0;
    let power = i32::try_from(digits.unsigned_abs()).map_or(f64::INFINITY, |n| 10_f64.powi(n));
    match digits {
        _ if !number.is_finite() => number,
        0.. if (number * power).abs() < WHOLE => round(scaled(number, power)) / power,
        0.. => number, // the number has no further digits to round
        _ if power.is_finite() => round(number / power) * power,
        _ => 0.0,
    }
}

/// Multiplies without letting a product that is just below a half round up to it. For example, the
/// FLOAT64 written as 2.675 is slightly less than 2.675, but multiplying it by 100 rounds to 267.5.
fn scaled(number: f64, power: f64) -> f64 {
    let product = number * power;
    let is_half = product.fract().abs() == 0.5;
    let is_too_large = number.abs().mul_add(power, -product.abs()) < 0.0;
    if is_half && is_too_large { product.trunc() } else { product }
}
