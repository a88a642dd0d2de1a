//! Powers, logarithms and trigonometry. As in GoogleSQL, finite arguments must give a finite result.

use super::{float_result, powers};
use crate::functions::out_of_range;
use crate::{Datum, Function};
use std::f64::consts::LN_2;
use tables::Error;
use tables::internal::Result;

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
