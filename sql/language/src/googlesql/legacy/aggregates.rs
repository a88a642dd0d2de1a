//! The types of arguments, and the clause, that GoogleSQL's aggregate functions lack.

use super::conversions::converted;
use crate::bind::{Form, Operand};
use scalar::Type;
use scalar::aggregates::*;
use tables::Error;
use tables::Result;

/// Converts a numeric argument of `COUNTIF`, and a non-text argument of `STRING_AGG`.
pub(in crate::googlesql) fn adapted(name: &str, operands: Vec<Operand>) -> Vec<Operand> {
    let Some(first) = operands.first().filter(|of| !matches!(of.form, Form::Null)) else {
        return operands;
    };
    let to = match (name, &first.expr.data_type) {
        ("COUNTIF", Type::Int64 | Type::Float32 | Type::Float64) => Type::Bool,
        ("STRING_AGG", Type::Int64 | Type::Float32 | Type::Float64 | Type::Bool) => Type::String,
        ("STRING_AGG", Type::Date | Type::Timestamp | Type::Interval | Type::String) => {
            Type::String
        }
        _ => return operands,
    };
    let adapt = |(index, operand): (usize, Operand)| {
        let is_converted = index == 0 || operand.expr.data_type == Type::Bytes;
        if is_converted { converted(operand, &to) } else { operand }
    };
    operands.into_iter().enumerate().map(adapt).collect()
}

/// Returns the function for a call with `WITHIN GROUP (ORDER BY x)`. Its first argument is `x`, and
/// it takes its rows in any order.
///
/// # Errors
/// The function is neither a percentile nor the mode.
pub fn within_group(function: &Aggregate, is_descending: bool) -> Result<&'static Aggregate> {
    let both = [
        [&PERCENTILE, &PERCENTILE_DESC],
        [&WEIGHTED_PERCENTILE, &WEIGHTED_PERCENTILE_DESC],
        [&PERCENTILE_DISC, &PERCENTILE_DISC_DESC],
        [&MODE, &MODE_DESC],
    ];
    match both.iter().find(|[ascending, _]| *ascending == function) {
        Some(directions) => Ok(directions[usize::from(is_descending)]),
        None => Err(Error::unsupported(format!("{} does not accept WITHIN GROUP", function.name))
            .with_hint("write ORDER BY inside the parentheses of the call")),
    }
}
