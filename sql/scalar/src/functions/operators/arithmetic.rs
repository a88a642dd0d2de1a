//! Arithmetic on two numbers of one type.
//!
//! - Overflow is an error. A FLOAT64 overflows if it becomes infinite although its operands are not.
//! - `/` divides FLOAT64 or NUMERIC, and never INT64. A division by zero is an error.
//! - A NUMERIC result has nine digits after the decimal point, rounded half away from zero.

use crate::declarations::Declaration;
use crate::functions::{out_of_range, unchecked};
use crate::{Datum, Function};
use tables::Result;
use tables::{Code, numeric};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    use crate::functions::time;
    static MOD_SIGNATURES: &[Signature<Function>] = &[
        signature(&[Int64, Int64], Int64, &MOD),
        signature(&[Float64, Float64], Float64, &MOD),
        signature(&[Numeric, Numeric], Numeric, &MOD),
    ];
    &[
        operator("%").scalar(MOD_SIGNATURES),
        operator("*").scalar(&[
            signature(&[Int64, Int64], Int64, &MULTIPLY),
            signature(&[Float64, Float64], Float64, &MULTIPLY),
            signature(&[Numeric, Numeric], Numeric, &MULTIPLY),
            signature(&[Interval, Int64], Interval, &time::intervals::MULTIPLY),
            signature(&[Int64, Interval], Interval, &time::intervals::MULTIPLY),
            signature(&[Interval, Float64], Interval, &time::intervals::MULTIPLY_FLOAT),
            signature(&[Float64, Interval], Interval, &time::intervals::MULTIPLY_FLOAT),
        ]),
        operator("+").scalar(&[
            signature(&[Int64, Int64], Int64, &ADD),
            signature(&[Float64, Float64], Float64, &ADD),
            signature(&[Numeric, Numeric], Numeric, &ADD),
            signature(&[Date, Int64], Date, &time::arithmetic::ADD),
            signature(&[Int64, Date], Date, &time::arithmetic::ADD),
            signature(&[Interval, Interval], Interval, &time::arithmetic::ADD),
            signature(&[Date, Interval], Date, &time::arithmetic::ADD),
            signature(&[Interval, Date], Date, &time::arithmetic::ADD),
            signature(&[Timestamp, Interval], Timestamp, &time::arithmetic::ADD),
            signature(&[Interval, Timestamp], Timestamp, &time::arithmetic::ADD),
        ]),
        operator("-").scalar(&[
            signature(&[Int64, Int64], Int64, &SUBTRACT),
            signature(&[Float64, Float64], Float64, &SUBTRACT),
            signature(&[Numeric, Numeric], Numeric, &SUBTRACT),
            signature(&[Int64], Int64, &NEGATE),
            signature(&[Float64], Float64, &NEGATE),
            signature(&[Float32], Float32, &NEGATE),
            signature(&[Numeric], Numeric, &NEGATE),
            signature(&[Interval], Interval, &NEGATE),
            signature(&[Date, Date], Int64, &time::arithmetic::SUBTRACT),
            signature(&[Timestamp, Timestamp], Interval, &time::arithmetic::SUBTRACT),
            signature(&[Timestamp, Date], Interval, &time::arithmetic::SUBTRACT),
            signature(&[Date, Timestamp], Interval, &time::arithmetic::SUBTRACT),
            signature(&[Interval, Interval], Interval, &time::arithmetic::SUBTRACT),
            signature(&[Date, Int64], Date, &time::arithmetic::SUBTRACT),
            signature(&[Date, Interval], Date, &time::arithmetic::SUBTRACT),
            signature(&[Timestamp, Interval], Timestamp, &time::arithmetic::SUBTRACT),
        ]),
        operator("/").scalar(&[
            signature(&[Float64, Float64], Float64, &DIVIDE),
            signature(&[Numeric, Numeric], Numeric, &DIVIDE),
            signature(&[Interval, Int64], Interval, &time::intervals::DIVIDE),
            signature(&[Interval, Float64], Interval, &time::intervals::DIVIDE_FLOAT),
        ]),
        spanner("DIV")
            .help(
                Group::Numbers,
                "dividend, divisor",
                "the quotient without its fraction; fails for divisor 0",
            )
            .example("DIV(-7, 2)", "-3")
            .scalar(&[
                signature(&[Int64, Int64], Int64, &DIV),
                signature(&[Numeric, Numeric], Numeric, &DIV),
            ]),
        spanner("MOD")
            .help(
                Group::Numbers,
                "dividend, divisor",
                "the remainder, with the sign of the dividend",
            )
            .example("MOD(-7, 3)", "-1")
            .scalar(MOD_SIGNATURES)
            .shown_as(&["(INT64, INT64) -> INT64", "(NUMERIC, NUMERIC) -> NUMERIC"]),
        spanner("SAFE_ADD")
            .help(Group::Numbers, "a, b", "the sum, or NULL if it overflows")
            .example("SAFE_ADD(9223372036854775807, 1) IS NULL", "true")
            .scalar(&[
                signature(&[Int64, Int64], Int64, &SAFE_ADD),
                signature(&[Float64, Float64], Float64, &SAFE_ADD),
                signature(&[Numeric, Numeric], Numeric, &SAFE_ADD),
            ]),
        spanner("SAFE_DIVIDE")
            .help(
                Group::Numbers,
                "dividend, divisor",
                "the quotient, or NULL for divisor 0 or overflow",
            )
            .example("SAFE_DIVIDE(1, 0) IS NULL", "true")
            .scalar(&[
                signature(&[Float64, Float64], Float64, &SAFE_DIVIDE),
                signature(&[Numeric, Numeric], Numeric, &SAFE_DIVIDE),
            ]),
        spanner("SAFE_MULTIPLY")
            .help(Group::Numbers, "a, b", "the product, or NULL if it overflows")
            .example("SAFE_MULTIPLY(9223372036854775807, 2) IS NULL", "true")
            .scalar(&[
                signature(&[Int64, Int64], Int64, &SAFE_MULTIPLY),
                signature(&[Float64, Float64], Float64, &SAFE_MULTIPLY),
                signature(&[Numeric, Numeric], Numeric, &SAFE_MULTIPLY),
            ]),
        spanner("SAFE_NEGATE")
            .help(
                Group::Numbers,
                "number",
                "the number with the opposite sign, or NULL if it overflows",
            )
            .example("SAFE_NEGATE(5)", "-5")
            .scalar(&[
                signature(&[Int64], Int64, &SAFE_NEGATE),
                signature(&[Float64], Float64, &SAFE_NEGATE),
                signature(&[Float32], Float32, &SAFE_NEGATE),
                signature(&[Numeric], Numeric, &SAFE_NEGATE),
            ]),
        spanner("SAFE_SUBTRACT")
            .help(Group::Numbers, "a, b", "the difference, or NULL if it overflows")
            .example("SAFE_SUBTRACT(7, 5)", "2")
            .scalar(&[
                signature(&[Int64, Int64], Int64, &SAFE_SUBTRACT),
                signature(&[Float64, Float64], Float64, &SAFE_SUBTRACT),
                signature(&[Numeric, Numeric], Numeric, &SAFE_SUBTRACT),
            ]),
    ]
};

/// `a + b`.
pub static ADD: Function = Function::new("+", |_, of| add(of));

/// `a - b`.
pub static SUBTRACT: Function = Function::new("-", |_, of| subtract(of));

/// `a * b`.
pub static MULTIPLY: Function = Function::new("*", |_, of| multiply(of));

/// `a / b`.
pub static DIVIDE: Function = Function::new("/", |_, of| divide(of));

/// `-a`, also for FLOAT32 and INTERVAL.
pub static NEGATE: Function = Function::new("NEGATE", |_, of| negate(of));

/// `DIV`, for INT64 and NUMERIC.
pub static DIV: Function = Function::new("DIV", |_, of| {
    check_divisor(&of[1])?;
    exact(of, i64::checked_div, numeric::divide_whole)
});

/// `MOD` and `a % b`. For FLOAT64, a divisor of zero gives NaN.
pub static MOD: Function = Function::new("MOD", |_, of| {
    if let [Datum::Float64(a), Datum::Float64(b)] = of {
        return Ok(positive_nan(a % b));
    }
    check_divisor(&of[1])?;
    exact(of, |a, b| Some(a.wrapping_rem(b)), numeric::remainder)
});

/// `SAFE_ADD`.
pub static SAFE_ADD: Function = Function::new("SAFE_ADD", |_, of| or_null(add(of))).infallible();

/// `SAFE_SUBTRACT`.
pub static SAFE_SUBTRACT: Function =
    Function::new("SAFE_SUBTRACT", |_, of| or_null(subtract(of))).infallible();

/// `SAFE_MULTIPLY`.
pub static SAFE_MULTIPLY: Function =
    Function::new("SAFE_MULTIPLY", |_, of| or_null(multiply(of))).infallible();

/// `SAFE_DIVIDE`.
pub static SAFE_DIVIDE: Function =
    Function::new("SAFE_DIVIDE", |_, of| or_null(divide(of))).infallible();

/// `SAFE_NEGATE`.
pub static SAFE_NEGATE: Function =
    Function::new("SAFE_NEGATE", |_, of| or_null(negate(of))).infallible();

fn add(of: &[Datum]) -> Result<Datum> {
    match of {
        [Datum::Float64(a), Datum::Float64(b)] => finite(a + b, *a, "+", *b),
        _ => exact(of, i64::checked_add, numeric::add),
    }
}

fn subtract(of: &[Datum]) -> Result<Datum> {
    match of {
        [Datum::Float64(a), Datum::Float64(b)] => finite(a - b, *a, "-", *b),
        _ => exact(of, i64::checked_sub, numeric::subtract),
    }
}

fn multiply(of: &[Datum]) -> Result<Datum> {
    match of {
        [Datum::Float64(a), Datum::Float64(b)] => finite(a * b, *a, "*", *b),
        _ => exact(of, i64::checked_mul, numeric::multiply),
    }
}

fn divide(of: &[Datum]) -> Result<Datum> {
    check_divisor(&of[1])?;
    match of {
        [Datum::Float64(a), Datum::Float64(b)] => finite(a / b, *a, "/", *b),
        _ => units(numeric::divide(of[0].numeric()?, of[1].numeric()?)),
    }
}

fn negate(of: &[Datum]) -> Result<Datum> {
    match &of[0] {
        nan if nan.is_nan() => Ok(nan.clone()),
        Datum::Int64(of) => int(of.checked_neg()),
        Datum::Numeric(units) => Ok(Datum::Numeric(-units)),
        Datum::Float64(float) => Ok(Datum::Float64(-float)),
        Datum::Float32(float) => Ok(Datum::Float32(-float)),
        Datum::Interval(of) => of.times(-1).map(Datum::Interval),
        _ => Err(unchecked()),
    }
}

fn check_divisor(of: &Datum) -> Result<()> {
    match of {
        Datum::Int64(0) | Datum::Numeric(0) | Datum::Float64(0.0) => {
            Err(out_of_range("division by zero"))
        }
        _ => Ok(()),
    }
}

/// Applies the operation for INT64 or that for NUMERIC. Each returns `None` for an overflow.
fn exact(
    of: &[Datum],
    ints: impl Fn(i64, i64) -> Option<i64>,
    numerics: impl Fn(i128, i128) -> Option<i128>,
) -> Result<Datum> {
    match of {
        [Datum::Int64(a), Datum::Int64(b)] => int(ints(*a, *b)),
        _ => units(numerics(of[0].numeric()?, of[1].numeric()?)),
    }
}

fn int(result: Option<i64>) -> Result<Datum> {
    result.map(Datum::Int64).ok_or_else(|| out_of_range("INT64 overflow"))
}

fn units(result: Option<i128>) -> Result<Datum> {
    result.map(Datum::Numeric).ok_or_else(numeric::overflow)
}

/// Checks the result of `a operator b`.
fn finite(result: f64, a: f64, operator: &str, b: f64) -> Result<Datum> {
    if result.is_finite() || !a.is_finite() || !b.is_finite() {
        return Ok(positive_nan(result));
    }
    let a = Datum::Float64(a);
    let b = Datum::Float64(b);
    Err(out_of_range(format!("FLOAT64 overflow: {a} {operator} {b}")))
}

/// Processors can produce a NaN with the sign bit set.
fn positive_nan(result: f64) -> Datum {
    Datum::Float64(if result.is_nan() { f64::NAN } else { result })
}

fn or_null(result: Result<Datum>) -> Result<Datum> {
    match result {
        Err(error) if error.code() == Code::OutOfRange => Ok(Datum::Null),
        other => other,
    }
}
