//! The aggregate functions, and the types of arguments, that GoogleSQL lacks. The functions named
//! `APPROX_…` return exact results, and ignore their argument for the precision.

use super::conversions::converted;
use crate::bind::{Form, Operand};
use crate::googlesql::signature::Pattern::{self, Any, Float64, Int64, T};
use crate::googlesql::signature::{Signature, signature};
use scalar::Type;
use scalar::aggregates::*;
use tables::Error;
use tables::internal::Result;

const PAIR: &[Pattern] = &[Float64, Float64];

pub(in crate::googlesql) static SIGNATURES: &[Signature<Aggregate>] = &[
    signature("APPROX_COUNT_DISTINCT", &[Any], Int64, &COUNT_DISTINCT),
    signature("APPROX_PERCENTILE_CONT", &[Float64, Float64, Int64], Float64, &PERCENTILE)
        .optional(1),
    signature(
        "APPROX_PERCENTILE_CONT_WITH_WEIGHT",
        &[Float64, Float64, Float64, Int64],
        Float64,
        &WEIGHTED_PERCENTILE,
    )
    .optional(1),
    signature("COUNT", &[Any, Any], Int64, &COUNT_COMPLETE).repeating(1),
    signature("FIRST_VALUE", &[T], T, &FIRST_VALUE),
    signature("GROUPING", &[Any], Int64, &GROUPING).repeating(1),
    signature("LAST_VALUE", &[T], T, &LAST_VALUE),
    signature("MEDIAN", &[Float64], Float64, &PERCENTILE),
    signature("NTH_VALUE", &[T, Int64], T, &NTH_VALUE),
    signature("PERCENTILE_CONT", PAIR, Float64, &PERCENTILE),
    signature("REGR_AVGX", PAIR, Float64, &REGR_AVGX),
    signature("REGR_AVGY", PAIR, Float64, &REGR_AVGY),
    signature("REGR_COUNT", PAIR, Int64, &COUNT_COMPLETE),
    signature("REGR_INTERCEPT", PAIR, Float64, &REGR_INTERCEPT),
    signature("REGR_R2", PAIR, Float64, &REGR_R2),
    signature("REGR_SLOPE", PAIR, Float64, &REGR_SLOPE),
    signature("REGR_SXX", PAIR, Float64, &REGR_SXX),
    signature("REGR_SXY", PAIR, Float64, &REGR_SXY),
    signature("REGR_SYY", PAIR, Float64, &REGR_SYY),
];

/// Resolves an alias.
pub(in crate::googlesql) fn main_name(name: &str) -> &str {
    match name {
        "APPROX_DISTINCT" => "APPROX_COUNT_DISTINCT",
        "APPROX_MEDIAN" => "MEDIAN",
        "BOOL_AND" => "LOGICAL_AND",
        "BOOL_OR" => "LOGICAL_OR",
        "COVAR" => "COVAR_SAMP",
        "MEAN" => "AVG",
        "QUANTILE_CONT" => "PERCENTILE_CONT",
        "VAR" | "VAR_SAMPLE" => "VAR_SAMP",
        "VAR_POPULATION" => "VAR_POP",
        _ => name,
    }
}

/// Converts a numeric argument of `COUNTIF`, and a non-text argument of `STRING_AGG`.
pub(in crate::googlesql) fn adapted(name: &str, operands: Vec<Operand>) -> Vec<Operand> {
    let Some(first) = operands.first().filter(|of| !matches!(of.form, Form::Null)) else {
        return operands;
    };
    let to = match (name, &first.expr.of) {
        ("COUNTIF", Type::Int64 | Type::Float32 | Type::Float64) => Type::Bool,
        ("STRING_AGG", Type::Int64 | Type::Float32 | Type::Float64 | Type::Bool) => Type::String,
        ("STRING_AGG", Type::Date | Type::Timestamp | Type::Interval | Type::String) => {
            Type::String
        }
        _ => return operands,
    };
    let adapt = |(index, operand): (usize, Operand)| {
        let is_converted = index == 0 || operand.expr.of == Type::Bytes;
        if is_converted { converted(operand, &to) } else { operand }
    };
    operands.into_iter().enumerate().map(adapt).collect()
}

/// Returns the function for a call with `WITHIN GROUP (ORDER BY x)`. Its first argument is `x`, and
/// it takes its rows in any order.
///
/// # Errors
/// The function is not a percentile function.
pub fn within_group(function: &Aggregate, is_descending: bool) -> Result<&'static Aggregate> {
    let both = [[&PERCENTILE, &PERCENTILE_DESC], [&WEIGHTED_PERCENTILE, &WEIGHTED_PERCENTILE_DESC]];
    match both.iter().find(|[ascending, _]| *ascending == function) {
        Some(directions) => Ok(directions[usize::from(is_descending)]),
        None => Err(Error::unsupported(format!("{} does not accept WITHIN GROUP", function.name))
            .with_hint("write ORDER BY inside the parentheses of the call")),
    }
}
