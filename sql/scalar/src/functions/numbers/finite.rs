//! Powers, logarithms and trigonometry. As in GoogleSQL, finite arguments must give a finite result.

use super::{float_result, powers};
use crate::declarations::Declaration;
use crate::functions::out_of_range;
use crate::{Datum, Function};
use std::f64::consts::LN_2;
use tables::Error;
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("ACOS")
            .help(Group::Numbers, "number", "the arc cosine in radians")
            .example("ROUND(ACOS(0), 4)", "1.5708")
            .scalar(&[signature(&[Float64], Float64, &ACOS)]),
        spanner("ACOSH")
            .help(Group::Numbers, "number", "the inverse hyperbolic cosine")
            .example("ROUND(ACOSH(2), 4)", "1.317")
            .scalar(&[signature(&[Float64], Float64, &ACOSH)]),
        spanner("ASIN")
            .help(Group::Numbers, "number", "the arc sine in radians")
            .example("ROUND(ASIN(1), 4)", "1.5708")
            .scalar(&[signature(&[Float64], Float64, &ASIN)]),
        spanner("ASINH")
            .help(Group::Numbers, "number", "the inverse hyperbolic sine")
            .example("ROUND(ASINH(1), 4)", "0.8814")
            .scalar(&[signature(&[Float64], Float64, &ASINH)]),
        spanner("ATAN")
            .help(Group::Numbers, "number", "the arc tangent in radians")
            .example("ROUND(ATAN(1), 4)", "0.7854")
            .scalar(&[signature(&[Float64], Float64, &ATAN)]),
        spanner("ATAN2")
            .help(Group::Numbers, "y, x", "the angle of the point (x, y) in radians")
            .example("ROUND(ATAN2(1, -1), 4)", "2.3562")
            .scalar(&[signature(&[Float64, Float64], Float64, &ATAN2)]),
        spanner("ATANH")
            .help(Group::Numbers, "number", "the inverse hyperbolic tangent")
            .example("ROUND(ATANH(0.5), 4)", "0.5493")
            .scalar(&[signature(&[Float64], Float64, &ATANH)]),
        extension("CBRT")
            .help(Group::Numbers, "number", "the cube root")
            .example("CBRT(27)", "3")
            .scalar(&[signature(&[Float64], Float64, &CBRT)]),
        spanner("COS")
            .help(Group::Numbers, "angle", "the cosine of an angle in radians")
            .example("ROUND(COS(1), 4)", "0.5403")
            .scalar(&[signature(&[Float64], Float64, &COS)]),
        spanner("COSH")
            .help(Group::Numbers, "number", "the hyperbolic cosine")
            .example("ROUND(COSH(1), 4)", "1.5431")
            .scalar(&[signature(&[Float64], Float64, &COSH)]),
        extension("COT")
            .help(Group::Numbers, "angle", "the cotangent of an angle in radians")
            .example("ROUND(COT(1), 4)", "0.6421")
            .scalar(&[signature(&[Float64], Float64, &COT)]),
        spanner("EXP")
            .help(Group::Numbers, "number", "e to the power of the number")
            .example("ROUND(EXP(1), 4)", "2.7183")
            .scalar(&[signature(&[Float64], Float64, &EXP), signature(&[Numeric], Numeric, &EXP)]),
        spanner("LN")
            .help(Group::Numbers, "number", "the natural logarithm")
            .example("ROUND(LN(10), 4)", "2.3026")
            .scalar(&[signature(&[Float64], Float64, &LN), signature(&[Numeric], Numeric, &LN)]),
        spanner("LOG")
            .help(Group::Numbers, "number[, base]", "the logarithm; natural without a base")
            .example("ROUND(LOG(8, 2), 4)", "3")
            .scalar(&[
                signature(&[Float64, Float64], Float64, &LOG).optional(1),
                signature(&[Numeric, Numeric], Numeric, &LOG).optional(1),
            ]),
        spanner("LOG10")
            .help(Group::Numbers, "number", "the logarithm to base 10")
            .example("LOG10(1000)", "3")
            .scalar(&[
                signature(&[Float64], Float64, &LOG10),
                signature(&[Numeric], Numeric, &LOG10),
            ]),
        spanner("POW")
            .help(
                Group::Numbers,
                "base, exponent",
                "the base raised to the exponent, as FLOAT64 or NUMERIC",
            )
            .example("POW(2, 10)", "1024")
            .scalar(&[
                signature(&[Float64, Float64], Float64, &POW),
                signature(&[Numeric, Numeric], Numeric, &POW),
            ]),
        spanner("POWER")
            .help(Group::Numbers, "base, exponent", "same as POW")
            .example("POWER(2, 10)", "1024")
            .scalar(&[
                signature(&[Float64, Float64], Float64, &POWER),
                signature(&[Numeric, Numeric], Numeric, &POWER),
            ]),
        spanner("SIN")
            .help(Group::Numbers, "angle", "the sine of an angle in radians")
            .example("ROUND(SIN(1), 4)", "0.8415")
            .scalar(&[signature(&[Float64], Float64, &SIN)]),
        spanner("SINH")
            .help(Group::Numbers, "number", "the hyperbolic sine")
            .example("ROUND(SINH(1), 4)", "1.1752")
            .scalar(&[signature(&[Float64], Float64, &SINH)]),
        spanner("SQRT")
            .help(Group::Numbers, "number", "the square root; fails for negative numbers")
            .example("SQRT(16)", "4")
            .scalar(&[
                signature(&[Float64], Float64, &SQRT),
                signature(&[Numeric], Numeric, &SQRT),
            ]),
        spanner("TAN")
            .help(Group::Numbers, "angle", "the tangent of an angle in radians")
            .example("ROUND(TAN(1), 4)", "1.5574")
            .scalar(&[signature(&[Float64], Float64, &TAN)]),
        spanner("TANH")
            .help(Group::Numbers, "number", "the hyperbolic tangent")
            .example("ROUND(TANH(1), 4)", "0.7616")
            .scalar(&[signature(&[Float64], Float64, &TANH)]),
    ]
};

/// `SQRT`, for FLOAT64 and NUMERIC.
pub static SQRT: Function = Function::new("SQRT", |_, of| match of[0] {
    Datum::Float64(f64::NEG_INFINITY) => Err(no_result("SQRT", of)),
    _ => unary("SQRT", of, f64::sqrt, powers::sqrt),
});
/// `EXP`, for FLOAT64 and NUMERIC.
pub static EXP: Function = Function::new("EXP", |_, of| unary("EXP", of, f64::exp, powers::exp));
/// `LN`, for FLOAT64 and NUMERIC.
pub static LN: Function = Function::new("LN", |_, of| unary("LN", of, f64::ln, powers::ln));
/// `LOG10`, for FLOAT64 and NUMERIC.
pub static LOG10: Function =
    Function::new("LOG10", |_, of| unary("LOG10", of, f64::log10, powers::log10));
/// `LOG(number [, base])`, for FLOAT64 and NUMERIC. The default base is e.
pub static LOG: Function = Function::new("LOG", |_, of| match of {
    [_] => unary("LOG", of, f64::ln, powers::ln),
    _ => binary("LOG", of, log, powers::log),
});
/// `POW`, for FLOAT64 and NUMERIC.
pub static POW: Function = Function::new("POW", |_, of| binary("POW", of, f64::powf, powers::pow));
/// `POWER`, which differs from [`POW`] only in its messages.
pub static POWER: Function =
    Function::new("POWER", |_, of| binary("POWER", of, f64::powf, powers::pow));

/// `ATAN2(y, x)`.
pub static ATAN2: Function =
    Function::new("ATAN2", |_, of| Ok(float_result(of[0].float()?.atan2(of[1].float()?))))
        .infallible();

/// Declares functions of one FLOAT64. A `total` one has a result for every argument.
macro_rules! of_float {
    (total $($name:ident => $apply:expr),*) => {$(
        #[doc = concat!("`", stringify!($name), "`.")]
        pub static $name: Function =
            Function::new(stringify!($name), |_, of| Ok(float_result($apply(of[0].float()?))))
                .infallible();
    )*};
    (partial $($name:ident => $apply:expr),*) => {$(
        #[doc = concat!("`", stringify!($name), "`.")]
        pub static $name: Function = Function::new(stringify!($name), |_, of| {
            finite(stringify!($name), of, $apply(of[0].float()?))
        });
    )*};
}

of_float!(total SIN => f64::sin, COS => f64::cos, TAN => f64::tan, ATAN => f64::atan,
    TANH => f64::tanh, ASINH => asinh, CBRT => f64::cbrt);
of_float!(partial ASIN => f64::asin, ACOS => f64::acos, COT => cot, SINH => f64::sinh,
    COSH => f64::cosh, ACOSH => acosh, ATANH => f64::atanh);

fn cot(angle: f64) -> f64 {
    angle.tan().recip()
}

/// The standard library doubles the argument, which overflows near the greatest FLOAT64.
fn asinh(number: f64) -> f64 {
    let result = number.asinh();
    if result.is_infinite() { (number.abs().ln() + LN_2).copysign(number) } else { result }
}

/// See [`asinh`].
fn acosh(number: f64) -> f64 {
    let result = number.acosh();
    if result.is_infinite() { number.ln() + LN_2 } else { result }
}

/// Returns NaN for a base that is zero or infinite.
fn log(number: f64, base: f64) -> f64 {
    if base == 0.0 || base.is_infinite() { f64::NAN } else { number.log(base) }
}

/// Evaluates a function of one FLOAT64 or NUMERIC.
fn unary(
    name: &str,
    of: &[Datum],
    float: fn(f64) -> f64,
    numeric: fn(i128) -> Option<i128>,
) -> Result<Datum> {
    match of[0] {
        Datum::Numeric(x) => numeric(x).map(Datum::Numeric).ok_or_else(|| no_result(name, of)),
        _ => finite(name, of, float(of[0].float()?)),
    }
}

/// As [`unary`], for two arguments.
fn binary(
    name: &str,
    of: &[Datum],
    float: fn(f64, f64) -> f64,
    numeric: fn(i128, i128) -> Option<i128>,
) -> Result<Datum> {
    match of {
        [Datum::Numeric(x), Datum::Numeric(y)] => {
            numeric(*x, *y).map(Datum::Numeric).ok_or_else(|| no_result(name, of))
        }
        _ => finite(name, of, float(of[0].float()?, of[1].float()?)),
    }
}

/// Returns the result of a call, unless it is infinite or NaN although all arguments are finite.
pub(super) fn finite(name: &str, of: &[Datum], result: f64) -> Result<Datum> {
    let is_special = |of: &Datum| matches!(of, Datum::Float64(float) if !float.is_finite());
    if result.is_finite() || of.iter().any(is_special) {
        Ok(float_result(result))
    } else {
        Err(no_result(name, of))
    }
}

/// The error for a call whose arguments give no finite result.
fn no_result(name: &str, of: &[Datum]) -> Error {
    let of: Vec<String> = of.iter().map(Datum::to_string).collect();
    out_of_range(format!("{name}({}) has no finite result", of.join(", ")))
}
