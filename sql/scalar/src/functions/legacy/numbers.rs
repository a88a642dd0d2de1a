//! Functions of numbers.

use super::float;
use crate::declarations::Declaration;
use crate::functions::out_of_range;
use crate::{Datum, Function};
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        legacy("DEGREES")
            .scalar(&[signature(&[Float64], Float64, &DEGREES)])
            .bound_by(Binding::Legacy),
        legacy("FACTORIAL")
            .scalar(&[signature(&[Int64], Int64, &FACTORIAL)])
            .bound_by(Binding::Legacy),
        legacy("GCD").scalar(&[signature(&[Int64, Int64], Int64, &GCD)]).bound_by(Binding::Legacy),
        legacy("ISZERO").scalar(&[signature(&[Float64], Bool, &ISZERO)]).bound_by(Binding::Legacy),
        legacy("LCM").scalar(&[signature(&[Int64, Int64], Int64, &LCM)]).bound_by(Binding::Legacy),
        legacy("LOG2").scalar(&[signature(&[Float64], Float64, &LOG2)]).bound_by(Binding::Legacy),
        legacy("NANVL")
            .scalar(&[signature(&[Float64, Float64], Float64, &NANVL)])
            .bound_by(Binding::Legacy),
        legacy("RADIANS")
            .scalar(&[signature(&[Float64], Float64, &RADIANS)])
            .bound_by(Binding::Legacy),
    ]
};

/// `DEGREES(radians)`.
pub static DEGREES: Function =
    Function::new("DEGREES", |_, of| Ok(float(of[0].float()?.to_degrees()))).infallible();

/// `RADIANS(degrees)`.
pub static RADIANS: Function =
    Function::new("RADIANS", |_, of| Ok(float(of[0].float()?.to_radians()))).infallible();

/// `LOG2(x)`. It is NaN for a negative number.
pub static LOG2: Function =
    Function::new("LOG2", |_, of| Ok(float(of[0].float()?.log2()))).infallible();

/// `ISZERO(x)`.
pub static ISZERO: Function =
    Function::new("ISZERO", |_, of| Ok((of[0].float()? == 0.0).into())).infallible();

/// `NANVL(x, y)`: `y` if `x` is NaN, and otherwise `x`.
pub static NANVL: Function =
    Function::new("NANVL", |_, of| Ok(of[usize::from(of[0].is_nan())].clone()))
        .taking_null()
        .infallible();

/// `FACTORIAL(n)`.
pub static FACTORIAL: Function = Function::new("FACTORIAL", |_, of| match of[0].int()? {
    ..0 => Err(out_of_range("FACTORIAL does not accept a negative number")),
    last => fitting((1..=last).try_fold(1, i64::checked_mul)),
});

/// `GCD(a, b)`: the greatest common divisor.
pub static GCD: Function = Function::new("GCD", |_, of| {
    fitting(gcd(of[0].int()?.unsigned_abs(), of[1].int()?.unsigned_abs()).try_into().ok())
});

/// `LCM(a, b)`: the least common multiple.
pub static LCM: Function = Function::new("LCM", |_, of| {
    let a = of[0].int()?.unsigned_abs();
    let b = of[1].int()?.unsigned_abs();
    let multiple = a.checked_div(gcd(a, b)).unwrap_or(0).checked_mul(b);
    fitting(multiple.and_then(|multiple| multiple.try_into().ok()))
});

fn gcd(a: u64, b: u64) -> u64 {
    if b == 0 { a } else { gcd(b, a % b) }
}

fn fitting(result: Option<i64>) -> Result<Datum> {
    result.map(Datum::Int64).ok_or_else(|| out_of_range("INT64 overflow"))
}
