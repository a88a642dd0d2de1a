//! The signatures of mathematical functions.

use super::signature::Pattern::{Bool, Bytes, Float32, Float64, Int64, Numeric};
use super::signature::{Signature, signature};
use crate::bind::{Binder, Operand};
use scalar::Function;
use scalar::functions::numbers::*;
use sqlparser::ast;
use tables::internal::Result;

pub(super) static SIGNATURES: &[Signature<Function>] = &[
    signature("ABS", &[Float64], Float64, &ABS),
    signature("ABS", &[Int64], Int64, &ABS),
    signature("ABS", &[Float32], Float32, &ABS),
    signature("ABS", &[Numeric], Numeric, &ABS),
    signature("ACOS", &[Float64], Float64, &ACOS),
    signature("ACOSH", &[Float64], Float64, &ACOSH),
    signature("ASIN", &[Float64], Float64, &ASIN),
    signature("ASINH", &[Float64], Float64, &ASINH),
    signature("ATAN", &[Float64], Float64, &ATAN),
    signature("ATAN2", &[Float64, Float64], Float64, &ATAN2),
    signature("ATANH", &[Float64], Float64, &ATANH),
    signature("BIT_COUNT", &[Int64], Int64, &BIT_COUNT),
    signature("BIT_COUNT", &[Bytes], Int64, &BIT_COUNT),
    signature("BIT_REVERSE", &[Int64, Bool], Int64, &BIT_REVERSE),
    signature("CBRT", &[Float64], Float64, &CBRT),
    signature("CEIL", &[Float64], Float64, &CEIL),
    signature("CEIL", &[Float32], Float32, &CEIL),
    signature("CEIL", &[Numeric], Numeric, &CEIL),
    signature("CEILING", &[Float64], Float64, &CEIL),
    signature("CEILING", &[Float32], Float32, &CEIL),
    signature("CEILING", &[Numeric], Numeric, &CEIL),
    signature("COS", &[Float64], Float64, &COS),
    signature("COSH", &[Float64], Float64, &COSH),
    signature("COT", &[Float64], Float64, &COT),
    signature("EXP", &[Float64], Float64, &EXP),
    signature("EXP", &[Numeric], Numeric, &EXP),
    signature("FLOOR", &[Float64], Float64, &FLOOR),
    signature("FLOOR", &[Float32], Float32, &FLOOR),
    signature("FLOOR", &[Numeric], Numeric, &FLOOR),
    signature("IEEE_DIVIDE", &[Float64, Float64], Float64, &IEEE_DIVIDE),
    signature("IEEE_DIVIDE", &[Float32, Float32], Float32, &IEEE_DIVIDE),
    signature("IS_INF", &[Float64], Bool, &IS_INF),
    signature("IS_NAN", &[Float64], Bool, &IS_NAN),
    signature("LN", &[Float64], Float64, &LN),
    signature("LN", &[Numeric], Numeric, &LN),
    signature("LOG", &[Float64, Float64], Float64, &LOG).optional(1),
    signature("LOG", &[Numeric, Numeric], Numeric, &LOG).optional(1),
    signature("LOG10", &[Float64], Float64, &LOG10),
    signature("LOG10", &[Numeric], Numeric, &LOG10),
    signature("PI", &[], Float64, &PI),
    signature("POW", &[Float64, Float64], Float64, &POW),
    signature("POW", &[Numeric, Numeric], Numeric, &POW),
    signature("POWER", &[Float64, Float64], Float64, &POWER),
    signature("POWER", &[Numeric, Numeric], Numeric, &POWER),
    signature("RAND", &[], Float64, &RAND),
    signature("ROUND", &[Float64, Int64], Float64, &ROUND).optional(1),
    signature("ROUND", &[Float32, Int64], Float32, &ROUND).optional(1),
    signature("ROUND", &[Numeric, Int64], Numeric, &ROUND).optional(1),
    signature("SIGN", &[Int64], Int64, &SIGN),
    signature("SIGN", &[Float64], Float64, &SIGN),
    signature("SIGN", &[Float32], Float32, &SIGN),
    signature("SIGN", &[Numeric], Numeric, &SIGN),
    signature("SIN", &[Float64], Float64, &SIN),
    signature("SINH", &[Float64], Float64, &SINH),
    signature("SQRT", &[Float64], Float64, &SQRT),
    signature("SQRT", &[Numeric], Numeric, &SQRT),
    signature("TAN", &[Float64], Float64, &TAN),
    signature("TANH", &[Float64], Float64, &TANH),
    signature("TRUNC", &[Float64, Int64], Float64, &TRUNC).optional(1),
    signature("TRUNC", &[Float32, Int64], Float32, &TRUNC).optional(1),
    signature("TRUNC", &[Numeric, Int64], Numeric, &TRUNC).optional(1),
];

/// Binds a call that no signature can describe. `name` is in upper case.
pub(super) fn special(
    _binder: &mut Binder<'_>,
    _name: &str,
    _call: &ast::Function,
) -> Result<Option<Operand>> {
    Ok(None)
}
