//! Operators, and the functions that choose among their arguments.

pub(crate) mod arithmetic;
pub(crate) mod bits;
pub(crate) mod like;

pub use arithmetic::*;
pub use bits::*;
pub use like::*;

use super::{check_size, out_of_range, unchecked};
use crate::declarations::Declaration;
use crate::order::{self, Comparison};
use crate::{Datum, Function, Volatility};
use std::cmp::Ordering;
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    use crate::functions::arrays;
    &[
        operator("||").scalar(&[
            signature(&[String, String], String, &CONCATENATE),
            signature(&[Bytes, Bytes], Bytes, &CONCATENATE),
            signature(&[Array(&T), Array(&T)], Array(&T), &arrays::ARRAY_CONCAT),
        ]),
        spanner("COALESCE")
            .help(Group::Conditions, "value[, ...]", "the first value that is not NULL")
            .example("COALESCE(NULL, 'b', 'c')", "b")
            .shown_as(&["(T[, ...]) -> T"])
            .bound_by(Binding::Choice),
        spanner("ERROR")
            .help(Group::Other, "message", "fails with this message")
            .example("IF(1 < 2, 'fine', ERROR('1 must be less than 2'))", "fine")
            .scalar(&[signature(&[String], Int64, &ERROR)])
            .shown_as(&["(STRING) -> T"]),
        spanner("GREATEST")
            .help(Group::Conditions, "value[, ...]", "the greatest value, or NULL if any is NULL")
            .example("GREATEST(3, 7, 5)", "7")
            .shown_as(&["(T[, ...]) -> T"])
            .bound_by(Binding::Choice),
        spanner("IF")
            .help(
                Group::Conditions,
                "condition, then, else",
                "one of two values, depending on a condition",
            )
            .example("IF(1 < 2, 'yes', 'no')", "yes")
            .shown_as(&["(BOOL, T, T) -> T"])
            .bound_by(Binding::Choice),
        spanner("IFNULL")
            .help(Group::Conditions, "value, default", "the value, or the default if it is NULL")
            .example("IFNULL(NULL, 0)", "0")
            .shown_as(&["(T, T) -> T"])
            .bound_by(Binding::Choice),
        spanner("LEAST")
            .help(Group::Conditions, "value[, ...]", "the least value, or NULL if any is NULL")
            .example("LEAST(3, 7, 5)", "3")
            .shown_as(&["(T[, ...]) -> T"])
            .bound_by(Binding::Choice),
        spanner("NULLIF")
            .help(Group::Conditions, "value, other", "the value, or NULL if both are equal")
            .example("NULLIF(5, 0)", "5")
            .shown_as(&["(T, T) -> T"])
            .bound_by(Binding::Choice),
        spanner("REPLACE_FIELDS")
            .help(
                Group::Conditions,
                "struct, value AS field[, ...]",
                "the STRUCT with other values in some fields",
            )
            .example("REPLACE_FIELDS(STRUCT(1 AS a), 2 AS a).a", "2")
            .shown_as(&["(STRUCT, INT64 AS field) -> STRUCT"])
            .bound_by(Binding::Special),
        spanner("WITH")
            .unlisted("name AS value, ..., result", "the result, which can use the names")
            .bound_by(Binding::Special),
    ]
};

/// `[a, b]`.
pub static ARRAY: Function =
    Function::new("ARRAY", |_, of| Ok(Datum::Array(of.into()))).taking_null().infallible();

/// `STRUCT(a, b)` and `(a, b)`.
pub static STRUCT: Function =
    Function::new("STRUCT", |_, of| Ok(Datum::Struct(of.into()))).taking_null().infallible();

/// The field of a STRUCT. The second argument is its position, from 0.
pub static FIELD: Function = Function::new("FIELD", |_, of| {
    of[0].parts()?.get(of[1].int()? as usize).cloned().ok_or_else(unchecked)
})
.infallible();

/// `REPLACE_FIELDS(whole, path, value, …)`. A path is an array with the positions of fields.
pub static REPLACE_FIELDS: Function = Function::new("REPLACE_FIELDS", |_, of| {
    if of[0].is_null() {
        return Ok(Datum::Null);
    }
    of[1..]
        .chunks(2)
        .try_fold(of[0].clone(), |whole, pair| replaced(&whole, pair[0].parts()?, &pair[1]))
})
.taking_null();

/// The value of a variable of `WITH(…)`, unless it is too large.
pub static VARIABLE: Function = Function::new("WITH", |_, of| {
    const BYTES_MAX: usize = 32 << 20;
    if of[0].size() > BYTES_MAX {
        return Err(out_of_range(format!("a variable needs more than {BYTES_MAX} bytes")));
    }
    Ok(of[0].clone())
});

/// `a || b`, for STRING and BYTES.
pub static CONCATENATE: Function = Function::new("||", |_, of| {
    check_size("CONCAT or ||", of[0].bytes()?.len() + of[1].bytes()?.len())?;
    Ok(match of {
        [Datum::String(a), Datum::String(b)] => [a.as_str(), b.as_str()].concat().into(),
        _ => [of[0].bytes()?, of[1].bytes()?].concat().into(),
    })
});

/// `a IS NOT DISTINCT FROM b`.
pub static IS_NOT_DISTINCT: Function = Function::new("IS NOT DISTINCT FROM", |_, of| {
    Ok(order::compare(&of[0], &of[1]).is_eq().into())
})
.taking_null()
.infallible();

/// `value < ANY(array)`. The third argument is the symbol of the comparison.
pub static ANY: Function = Function::new("ANY", |_, of| {
    let comparison = comparison(&of[2])?;
    if of[1].is_null() {
        return Ok(Datum::Null);
    }
    let elements = of[1].parts()?;
    if elements.iter().any(|element| comparison.holds(&of[0], element) == Some(true)) {
        return Ok(true.into());
    }
    let is_unknown = elements.iter().any(|element| element.is_null() || of[0].is_null());
    Ok(if is_unknown { Datum::Null } else { false.into() })
})
.taking_null()
.infallible();

/// `NULLIF`.
pub static NULLIF: Function = Function::new("NULLIF", |_, of| {
    let is_equal = Comparison::Equal.holds(&of[0], &of[1]) == Some(true);
    Ok(if is_equal { Datum::Null } else { of[0].clone() })
})
.taking_null()
.infallible();

/// `GREATEST`.
pub static GREATEST: Function =
    Function::new("GREATEST", |_, of| extreme(of, Ordering::Greater)).infallible();

/// `LEAST`.
pub static LEAST: Function =
    Function::new("LEAST", |_, of| extreme(of, Ordering::Less)).infallible();

/// `ERROR`. It counts as volatile, so that it runs only for the rows that reach it.
pub static ERROR: Function = Function::new("ERROR", |_, of| Err(out_of_range(of[0].text()?)))
    .with_volatility(Volatility::Volatile);

fn replaced(whole: &Datum, path: &[Datum], value: &Datum) -> Result<Datum> {
    let [first, rest @ ..] = path else { return Ok(value.clone()) };
    if whole.is_null() {
        return Err(out_of_range("REPLACE_FIELDS cannot change a field of a NULL STRUCT"));
    }
    let mut fields = whole.parts()?.to_vec();
    let field = fields.get_mut(first.int()? as usize).ok_or_else(unchecked)?;
    *field = replaced(field, rest, value)?;
    Ok(Datum::Struct(fields.into()))
}

fn comparison(symbol: &Datum) -> Result<Comparison> {
    use Comparison as C;
    let symbol = symbol.text()?;
    let all = [C::Equal, C::NotEqual, C::Less, C::LessOrEqual, C::Greater, C::GreaterOrEqual];
    all.into_iter().find(|comparison| comparison.symbol() == symbol).ok_or_else(unchecked)
}

/// The value that is `wanted` in comparison with all others, or NaN if there is one.
fn extreme(of: &[Datum], wanted: Ordering) -> Result<Datum> {
    // The sign of a zero decides too, so that the order of the arguments does not matter.
    let compare = |one: &Datum, other: &Datum| match (one, other) {
        (Datum::Float64(one), Datum::Float64(other)) => one.total_cmp(other),
        (Datum::Float32(one), Datum::Float32(other)) => one.total_cmp(other),
        _ => order::compare(one, other),
    };
    let best =
        of.iter().reduce(|best, next| if compare(next, best) == wanted { next } else { best });
    of.iter().find(|value| value.is_nan()).or(best).cloned().ok_or_else(unchecked)
}
