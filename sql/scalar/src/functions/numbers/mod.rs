//! Mathematical functions.
//!
//! | module | functions |
//! |---|---|
//! | this one | `ABS`, `SIGN`, `IEEE_DIVIDE`, `RAND`, and those of bits |
//! | `rounding` | `ROUND`, `TRUNC`, `CEIL`, `FLOOR` |
//! | `finite` | powers, logarithms and trigonometry |
//! | `powers` | the computation of powers and logarithms of NUMERIC |

pub(crate) mod finite;
mod powers;
pub(crate) mod rounding;

pub use finite::*;
pub use rounding::*;

use super::{out_of_range, unchecked};
use crate::declarations::Declaration;
use crate::{Datum, Function, Volatility};
use ethnum::I256;
use tables::numeric::ONE;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("ABS")
            .help(Group::Numbers, "number", "the absolute value")
            .example("ABS(-5)", "5")
            .scalar(&[
                signature(&[Float64], Float64, &ABS),
                signature(&[Int64], Int64, &ABS),
                signature(&[Float32], Float32, &ABS),
                signature(&[Numeric], Numeric, &ABS),
            ])
            .shown_as(&["(NUMBER) -> NUMBER"]),
        spanner("BIT_COUNT")
            .help(Group::Numbers, "value", "the number of bits that are 1 in an INT64 or BYTES")
            .example("BIT_COUNT(7)", "3")
            .scalar(&[
                signature(&[Int64], Int64, &BIT_COUNT),
                signature(&[Bytes], Int64, &BIT_COUNT),
            ]),
        spanner("BIT_REVERSE")
            .help(Group::Numbers, "number, keep_sign", "the bits of an INT64 in reverse order")
            .example("BIT_REVERSE(100, true)", "1369094286720630784")
            .scalar(&[signature(&[Int64, Bool], Int64, &BIT_REVERSE)]),
        spanner("IEEE_DIVIDE")
            .help(
                Group::Numbers,
                "dividend, divisor",
                "the quotient; infinite or NaN for divisor 0",
            )
            .example("IEEE_DIVIDE(1, 0)", "inf")
            .scalar(&[
                signature(&[Float64, Float64], Float64, &IEEE_DIVIDE),
                signature(&[Float32, Float32], Float32, &IEEE_DIVIDE),
            ]),
        spanner("IS_INF")
            .help(Group::Numbers, "number", "whether the number is infinite")
            .example("IS_INF(IEEE_DIVIDE(1, 0))", "true")
            .scalar(&[signature(&[Float64], Bool, &IS_INF)]),
        spanner("IS_NAN")
            .help(Group::Numbers, "number", "whether the number is NaN")
            .example("IS_NAN(IEEE_DIVIDE(0, 0))", "true")
            .scalar(&[signature(&[Float64], Bool, &IS_NAN)]),
        extension("PI")
            .help(Group::Numbers, "", "the constant π")
            .example("PI()", "3.141592653589793")
            .scalar(&[signature(&[], Float64, &PI)]),
        extension("RAND")
            .help(Group::Numbers, "", "a random FLOAT64, at least 0 and less than 1")
            .example("RAND()", "")
            .scalar(&[signature(&[], Float64, &RAND)]),
        spanner("SIGN")
            .help(
                Group::Numbers,
                "number",
                "-1 for negative numbers, 0 for zero, 1 for positive numbers",
            )
            .example("SIGN(-5)", "-1")
            .scalar(&[
                signature(&[Int64], Int64, &SIGN),
                signature(&[Float64], Float64, &SIGN),
                signature(&[Float32], Float32, &SIGN),
                signature(&[Numeric], Numeric, &SIGN),
            ])
            .shown_as(&["(NUMBER) -> NUMBER"]),
    ]
};

/// `ABS`, for all numbers.
pub static ABS: Function = Function::new("ABS", |_, of| match of[0] {
    Datum::Int64(int) => {
        int.checked_abs().map(Datum::Int64).ok_or_else(|| out_of_range("INT64 overflow"))
    }
    Datum::Float32(float) => Ok(float.abs().into()),
    Datum::Float64(float) => Ok(float.abs().into()),
    Datum::Numeric(units) => Ok(Datum::Numeric(units.abs())),
    _ => Err(unchecked()),
});

/// `SIGN`, for all numbers. The result has the type of the argument.
pub static SIGN: Function = Function::new("SIGN", |_, of| {
    Ok(match of[0] {
        Datum::Int64(int) => int.signum().into(),
        Datum::Float32(0.0) => Datum::Float32(0.0),
        Datum::Float32(float) => float_result_32(float.signum()),
        Datum::Float64(0.0) => Datum::Float64(0.0),
        Datum::Float64(float) => float_result(float.signum()),
        Datum::Numeric(units) => Datum::Numeric(units.signum() * ONE),
        _ => return Err(unchecked()),
    })
})
.infallible();

/// `IS_NAN`.
pub static IS_NAN: Function =
    Function::new("IS_NAN", |_, of| Ok(of[0].is_nan().into())).infallible();

/// `IS_INF`.
pub static IS_INF: Function =
    Function::new("IS_INF", |_, of| Ok(of[0].float()?.is_infinite().into())).infallible();

/// `IEEE_DIVIDE`, for FLOAT64 and FLOAT32.
pub static IEEE_DIVIDE: Function = Function::new("IEEE_DIVIDE", |_, of| match of {
    [Datum::Float32(a), Datum::Float32(b)] => Ok(float_result_32(a / b)),
    _ => Ok(float_result(of[0].float()? / of[1].float()?)),
})
.infallible();

/// `PI()`.
pub static PI: Function = Function::new("PI", |_, _| Ok(std::f64::consts::PI.into())).infallible();

/// `RAND()`: a number that is at least 0 and less than 1.
pub static RAND: Function = Function::new("RAND", |call, _| {
    let bits = call.context.random() >> (u64::BITS - f64::MANTISSA_DIGITS);
    Ok(Datum::Float64(bits as f64 / (1_u64 << f64::MANTISSA_DIGITS) as f64))
})
.infallible()
.with_volatility(Volatility::Volatile);

/// `BIT_COUNT`, for INT64 and BYTES.
pub static BIT_COUNT: Function = Function::new("BIT_COUNT", |_, of| {
    Ok(Datum::Int64(match &of[0] {
        Datum::Int64(int) => int.count_ones().into(),
        other => other.bytes()?.iter().map(|byte| i64::from(byte.count_ones())).sum(),
    }))
})
.infallible();

/// `BIT_REVERSE(int, keeps_sign)`.
pub static BIT_REVERSE: Function = Function::new("BIT_REVERSE", |_, of| {
    let bits = of[0].int()?.cast_unsigned();
    let sign = bits & (1 << 63);
    let reversed =
        if of[1].bool()? { sign | (bits ^ sign).reverse_bits() >> 1 } else { bits.reverse_bits() };
    Ok(reversed.cast_signed().into())
})
.infallible();

/// Wraps a computed FLOAT64. Processors can produce a NaN with the sign bit set, so this clears it.
pub(crate) fn float_result(number: f64) -> Datum {
    Datum::Float64(if number.is_nan() { f64::NAN } else { number })
}

/// As [`float_result`], for FLOAT32.
fn float_result_32(number: f32) -> Datum {
    Datum::Float32(if number.is_nan() { f32::NAN } else { number })
}

/// Divides and rounds half away from zero.
pub(crate) fn rounded_quotient(dividend: I256, divisor: I256) -> I256 {
    let quotient = dividend / divisor;
    let rest = dividend % divisor;
    let rounds = rest.abs() * 2 >= divisor.abs();
    if rounds { quotient + dividend.signum() * divisor.signum() } else { quotient }
}
