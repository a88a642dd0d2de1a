//! Array functions, as specified in the GoogleSQL documentation.

mod nested;
pub mod vectors;

pub use nested::CHANGE_ARRAY;
pub use vectors::{COSINE_DISTANCE, DOT_PRODUCT, EUCLIDEAN_DISTANCE};

use super::{check_size, out_of_range, unchecked};
use crate::declarations::Declaration;
use crate::order::{Comparison, compare};
use crate::{Datum, Function};
use std::cmp::Ordering;
use tables::Result;
use tables::numeric;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("ARRAY")
            .help(Group::Arrays, "subquery", "an array of the values that a subquery returns")
            .example("ARRAY(SELECT x * 2 FROM UNNEST([1, 2, 3]) AS x ORDER BY x)", "[2,4,6]")
            .shown_as(&["(SELECT T) -> ARRAY<T>"])
            .bound_by(Binding::Special),
        spanner("ARRAY_CONCAT")
            .help(Group::Arrays, "array[, ...]", "the joined arrays")
            .example("ARRAY_CONCAT([1, 2], [3])", "[1,2,3]")
            .scalar(&[signature(&[Array(&T)], Array(&T), &ARRAY_CONCAT).repeating(1)])
            .bound_by(Binding::Array),
        spanner("ARRAY_FILTER")
            .help(Group::Arrays, "array, lambda", "the elements for which the lambda is true")
            .example("ARRAY_FILTER([4, 5, 6], e -> e > 4)", "[5,6]")
            .shown_as(&["(ARRAY<T>, e -> BOOL) -> ARRAY<T>"])
            .bound_by(Binding::Special),
        spanner("ARRAY_FIRST")
            .help(Group::Arrays, "array", "the first element; fails if there is none")
            .example("ARRAY_FIRST([4, 5, 6])", "4")
            .scalar(&[signature(&[Array(&T)], T, &ARRAY_FIRST)]),
        spanner("ARRAY_INCLUDES")
            .help(
                Group::Arrays,
                "array, value",
                "whether the array contains the value, or an element for which a lambda is true",
            )
            .example("ARRAY_INCLUDES([4, 5, 6], 5)", "true")
            .scalar(&[signature(&[Array(&T), T], Bool, &ARRAY_INCLUDES)])
            .shown_as(&["(ARRAY<T>, T) -> BOOL", "(ARRAY<T>, e -> BOOL) -> BOOL"])
            .bound_by(Binding::Array),
        spanner("ARRAY_INCLUDES_ALL")
            .help(Group::Arrays, "array, values", "whether the array contains all of the values")
            .example("ARRAY_INCLUDES_ALL([4, 5, 6], [5, 7])", "false")
            .scalar(&[signature(&[Array(&T), Array(&T)], Bool, &ARRAY_INCLUDES_ALL)])
            .bound_by(Binding::Array),
        spanner("ARRAY_INCLUDES_ANY")
            .help(Group::Arrays, "array, values", "whether the array contains any of the values")
            .example("ARRAY_INCLUDES_ANY([4, 5, 6], [5, 7])", "true")
            .scalar(&[signature(&[Array(&T), Array(&T)], Bool, &ARRAY_INCLUDES_ANY)])
            .bound_by(Binding::Array),
        spanner("ARRAY_IS_DISTINCT")
            .help(Group::Arrays, "array", "whether no element occurs twice")
            .example("ARRAY_IS_DISTINCT([4, 5, 4])", "false")
            .scalar(&[signature(&[Array(&T)], Bool, &ARRAY_IS_DISTINCT)])
            .bound_by(Binding::Array),
        spanner("ARRAY_LAST")
            .help(Group::Arrays, "array", "the last element; fails if there is none")
            .example("ARRAY_LAST([4, 5, 6])", "6")
            .scalar(&[signature(&[Array(&T)], T, &ARRAY_LAST)]),
        spanner("ARRAY_LENGTH")
            .help(Group::Arrays, "array", "the number of elements")
            .example("ARRAY_LENGTH([4, 5, 6])", "3")
            .scalar(&[signature(&[Array(&T)], Int64, &ARRAY_LENGTH)]),
        spanner("ARRAY_MAX")
            .help(Group::Arrays, "array", "the greatest element")
            .example("ARRAY_MAX([4, 6, 5])", "6")
            .scalar(&[signature(&[Array(&T)], T, &ARRAY_MAX)])
            .bound_by(Binding::Array),
        spanner("ARRAY_MIN")
            .help(Group::Arrays, "array", "the least element")
            .example("ARRAY_MIN([4, 6, 5])", "4")
            .scalar(&[signature(&[Array(&T)], T, &ARRAY_MIN)])
            .bound_by(Binding::Array),
        spanner("ARRAY_REVERSE")
            .help(Group::Arrays, "array", "the elements in reverse order")
            .example("ARRAY_REVERSE([4, 5, 6])", "[6,5,4]")
            .scalar(&[signature(&[Array(&T)], Array(&T), &ARRAY_REVERSE)]),
        spanner("ARRAY_SLICE")
            .help(Group::Arrays, "array, first, last", "the elements from one offset to another")
            .example("ARRAY_SLICE([4, 5, 6, 7], 1, 2)", "[5,6]")
            .scalar(&[signature(&[Array(&T), Int64, Int64], Array(&T), &ARRAY_SLICE)]),
        spanner("ARRAY_TO_STRING")
            .help(Group::Arrays, "array, separator[, null_text]", "the joined texts of an array")
            .example("ARRAY_TO_STRING(['a', NULL, 'c'], '-', '?')", "a-?-c")
            .scalar(&[
                signature(&[Array(&String), String, String], String, &ARRAY_TO_STRING).optional(1),
                signature(&[Array(&Bytes), Bytes, Bytes], Bytes, &ARRAY_TO_STRING).optional(1),
            ]),
        spanner("ARRAY_TRANSFORM")
            .help(Group::Arrays, "array, lambda", "the value of the lambda for each element")
            .example("ARRAY_TRANSFORM([4, 5, 6], (e, i) -> e * i)", "[0,5,12]")
            .shown_as(&["(ARRAY<T>, e -> T) -> ARRAY<T>"])
            .bound_by(Binding::Special),
        spanner("GENERATE_ARRAY")
            .help(Group::Arrays, "first, last[, step]", "the numbers from the first to the last")
            .example("GENERATE_ARRAY(0, 10, 5)", "[0,5,10]")
            .scalar(&[
                signature(&[Int64, Int64, Int64], Array(&Int64), &GENERATE_ARRAY).optional(1),
                signature(&[Float64, Float64, Float64], Array(&Float64), &GENERATE_ARRAY)
                    .optional(1),
                signature(&[Numeric, Numeric, Numeric], Array(&Numeric), &GENERATE_ARRAY)
                    .optional(1),
            ]),
        spanner("OFFSET")
            .help(Group::Arrays, "position", "in array[OFFSET(n)]: an element, counted from 0")
            .example("[4, 5, 6][OFFSET(0)]", "4")
            .scalar(&[signature(&[Array(&T), Int64], T, &OFFSET)])
            .shown_as(&["(INT64) -> T"])
            .bound_by(Binding::Subscript),
        spanner("ORDINAL")
            .help(Group::Arrays, "position", "in array[ORDINAL(n)]: an element, counted from 1")
            .example("[4, 5, 6][ORDINAL(1)]", "4")
            .scalar(&[signature(&[Array(&T), Int64], T, &ORDINAL)])
            .shown_as(&["(INT64) -> T"])
            .bound_by(Binding::Subscript),
        spanner("SAFE_OFFSET")
            .help(
                Group::Arrays,
                "position",
                "same as OFFSET, but NULL if the element does not exist",
            )
            .example("[4, 5, 6][SAFE_OFFSET(3)] IS NULL", "true")
            .scalar(&[signature(&[Array(&T), Int64], T, &SAFE_OFFSET)])
            .shown_as(&["(INT64) -> T"])
            .bound_by(Binding::Subscript),
        spanner("SAFE_ORDINAL")
            .help(
                Group::Arrays,
                "position",
                "same as ORDINAL, but NULL if the element does not exist",
            )
            .example("[4, 5, 6][SAFE_ORDINAL(0)] IS NULL", "true")
            .scalar(&[signature(&[Array(&T), Int64], T, &SAFE_ORDINAL)])
            .shown_as(&["(INT64) -> T"])
            .bound_by(Binding::Subscript),
    ]
};

/// The maximum number of elements that `GENERATE_ARRAY` and `GENERATE_DATE_ARRAY` return.
pub(crate) const GENERATED_MAX: usize = 1_000_000;

/// `array[OFFSET(n)]`.
pub static OFFSET: Function = Function::new("OFFSET", |_, of| required(of, 0));

/// `array[ORDINAL(n)]`.
pub static ORDINAL: Function = Function::new("ORDINAL", |_, of| required(of, 1));

/// `array[SAFE_OFFSET(n)]`.
pub static SAFE_OFFSET: Function =
    Function::new("SAFE_OFFSET", |_, of| Ok(element(of, 0)?.into())).infallible();

/// `array[SAFE_ORDINAL(n)]`.
pub static SAFE_ORDINAL: Function =
    Function::new("SAFE_ORDINAL", |_, of| Ok(element(of, 1)?.into())).infallible();

/// `ARRAY_FIRST(array)`.
pub static ARRAY_FIRST: Function = Function::new("ARRAY_FIRST", |_, of| {
    of[0].parts()?.first().cloned().ok_or_else(|| out_of_range("ARRAY_FIRST: the array is empty"))
});

/// `ARRAY_LAST(array)`.
pub static ARRAY_LAST: Function = Function::new("ARRAY_LAST", |_, of| {
    of[0].parts()?.last().cloned().ok_or_else(|| out_of_range("ARRAY_LAST: the array is empty"))
});

/// `ARRAY_LENGTH(array)`.
pub static ARRAY_LENGTH: Function =
    Function::new("ARRAY_LENGTH", |_, of| Ok((of[0].parts()?.len() as i64).into())).infallible();

/// `ARRAY_REVERSE(array)`.
pub static ARRAY_REVERSE: Function = Function::new("ARRAY_REVERSE", |_, of| {
    Ok(Datum::Array(of[0].parts()?.iter().rev().cloned().collect()))
})
.infallible();

/// `ARRAY_SLICE(array, first, last)`. A negative position counts from the end.
pub static ARRAY_SLICE: Function = Function::new("ARRAY_SLICE", |_, of| {
    let elements = of[0].parts()?;
    let count = elements.len() as i64;
    let place = |position: i64| if position < 0 { position + count } else { position };
    let start = place(of[1].int()?).clamp(0, count);
    let end = place(of[2].int()?).saturating_add(1).clamp(start, count);
    Ok(Datum::Array(elements[start as usize..end as usize].into()))
})
.infallible();

/// `ARRAY_CONCAT(array, …)` and `array || array`.
pub static ARRAY_CONCAT: Function = Function::new("ARRAY_CONCAT", |_, of| {
    check_size("ARRAY_CONCAT", of.iter().map(size).sum())?;
    let arrays = of.iter().map(Datum::parts).collect::<Result<Vec<_>>>()?;
    Ok(arrays.concat().into())
});

/// `ARRAY_TO_STRING(array, separator[, text for NULL])`, for STRING and BYTES.
pub static ARRAY_TO_STRING: Function = Function::new("ARRAY_TO_STRING", |_, of| {
    let present = of[0].parts()?.iter();
    let present = present.filter_map(|part| if part.is_null() { of.get(2) } else { Some(part) });
    let parts = present.map(Datum::bytes).collect::<Result<Vec<&[u8]>>>()?;
    let separator = of[1].bytes()?;
    let bytes: usize = parts.iter().map(|part| part.len() + separator.len()).sum();
    check_size("ARRAY_TO_STRING", bytes.saturating_sub(separator.len()))?;
    let joined = parts.join(separator);
    match of[1] {
        Datum::Bytes(_) => Ok(joined.into()),
        _ => String::from_utf8(joined).map(Datum::from).map_err(|_| unchecked()),
    }
});

/// `ARRAY_INCLUDES(array, value)`.
pub static ARRAY_INCLUDES: Function = Function::new("ARRAY_INCLUDES", |_, of| {
    let is_it = |element| Comparison::Equal.holds(element, &of[1]) == Some(true);
    Ok(of[0].parts()?.iter().any(is_it).into())
})
.infallible();

/// `ARRAY_INCLUDES_ALL(array, values)`.
pub static ARRAY_INCLUDES_ALL: Function = Function::new("ARRAY_INCLUDES_ALL", |_, of| {
    Ok(search(of[0].parts()?, of[1].parts()?).all(|is_found| is_found).into())
})
.infallible();

/// `ARRAY_INCLUDES_ANY(array, values)`.
pub static ARRAY_INCLUDES_ANY: Function = Function::new("ARRAY_INCLUDES_ANY", |_, of| {
    Ok(search(of[0].parts()?, of[1].parts()?).any(|is_found| is_found).into())
})
.infallible();

/// `ARRAY_IS_DISTINCT(array)`. Two NULLs are the same, and two NaNs are not.
pub static ARRAY_IS_DISTINCT: Function = Function::new("ARRAY_IS_DISTINCT", |_, of| {
    Ok(sorted(of[0].parts()?).windows(2).all(|pair| compare(pair[0], pair[1]).is_ne()).into())
})
.infallible();

/// `ARRAY_MIN(array)`.
pub static ARRAY_MIN: Function =
    Function::new("ARRAY_MIN", |_, of| Ok(extreme(of[0].parts()?, Ordering::Less))).infallible();

/// `ARRAY_MAX(array)`.
pub static ARRAY_MAX: Function =
    Function::new("ARRAY_MAX", |_, of| Ok(extreme(of[0].parts()?, Ordering::Greater))).infallible();

/// `GENERATE_ARRAY(first, last[, step])`, for INT64, FLOAT64 and NUMERIC.
pub static GENERATE_ARRAY: Function = Function::new("GENERATE_ARRAY", |_, of| generate(of));

/// Returns the element of the array `of[0]` at the position `of[1]`. Positions count from `first`.
fn element(of: &[Datum], first: i64) -> Result<Option<Datum>> {
    let elements = of[0].parts()?;
    let place = of[1].int()?.checked_sub(first).and_then(|place| usize::try_from(place).ok());
    Ok(place.and_then(|place| elements.get(place)).cloned())
}

/// Like [`element`], but the element must exist.
fn required(of: &[Datum], first: i64) -> Result<Datum> {
    let count = of[0].parts()?.len();
    element(of, first)?.ok_or_else(|| {
        out_of_range(format!("the array has {count} elements, and none at {}", of[1]))
            .with_hint("SAFE_OFFSET and SAFE_ORDINAL return NULL")
    })
}

/// The size of a value for the limit of `ARRAY_CONCAT`. A length takes eight bytes.
fn size(of: &Datum) -> usize {
    match of {
        Datum::Bool(_) | Datum::Date(_) | Datum::Float32(_) => 4,
        Datum::Null
        | Datum::Int64(_)
        | Datum::Float64(_)
        | Datum::Timestamp(_)
        | Datum::Time(_) => 8,
        Datum::Fixed { .. } => 24,
        Datum::Floats(floats) => 8 + size_of_val(&**floats),
        Datum::Decimal(number) => 8 + number.size(),
        Datum::Numeric(_) | Datum::Uuid(_) | Datum::Interval(_) => 16,
        Datum::String(text) | Datum::Json(text) => 8 + text.len(),
        Datum::Bytes(bytes) => 8 + bytes.len(),
        Datum::Array(elements) => 8 + elements.iter().map(size).sum::<usize>(),
        Datum::Struct(fields) => fields.iter().map(size).sum(),
    }
}

/// Sorts the elements, and leaves out NaNs, which equal nothing.
fn sorted(elements: &[Datum]) -> Vec<&Datum> {
    let mut sorted: Vec<&Datum> = elements.iter().filter(|element| !element.is_nan()).collect();
    sorted.sort_unstable_by(|one, other| compare(one, other));
    sorted
}

/// Returns for each value whether it equals an element.
fn search(elements: &[Datum], values: &[Datum]) -> impl Iterator<Item = bool> {
    let sorted = sorted(elements);
    values.iter().map(move |value| {
        !value.is_null() && sorted.binary_search_by(|element| compare(element, value)).is_ok()
    })
}

/// Returns the first least or greatest element, or a NaN if there is one.
fn extreme(elements: &[Datum], wanted: Ordering) -> Datum {
    let present = elements.iter().filter(|element| !element.is_null());
    let found = present.reduce(|best, next| {
        if !best.is_nan() && (next.is_nan() || compare(next, best) == wanted) { next } else { best }
    });
    found.cloned().into()
}

fn generate(of: &[Datum]) -> Result<Datum> {
    let (zero, one) = match of[0] {
        Datum::Float64(_) => (Datum::Float64(0.0), Datum::Float64(1.0)),
        Datum::Numeric(_) => (Datum::Numeric(0), Datum::Numeric(numeric::ONE)),
        _ => (Datum::Int64(0), Datum::Int64(1)),
    };
    let step = of.get(2).unwrap_or(&one);
    let within = match compare(step, &zero) {
        Ordering::Greater => Comparison::LessOrEqual,
        Ordering::Less if !step.is_nan() => Comparison::GreaterOrEqual,
        _ => return Err(out_of_range("GENERATE_ARRAY needs a step other than 0")),
    };
    let numbers = (0..).map_while(|count| advanced(&of[0], step, count));
    let numbers = numbers.take_while(|next| within.holds(next, &of[1]) == Some(true));
    let elements: Vec<Datum> = numbers.take(GENERATED_MAX + 1).collect();
    if elements.len() > GENERATED_MAX {
        return Err(out_of_range(format!(
            "GENERATE_ARRAY returns at most {GENERATED_MAX} elements"
        )));
    }
    Ok(elements.into())
}

/// Returns `first + step * count`, or `None` on overflow. Repeated additions would accumulate
/// rounding errors.
fn advanced(first: &Datum, step: &Datum, count: i64) -> Option<Datum> {
    match (first, step) {
        (Datum::Int64(first), Datum::Int64(step)) => {
            first.checked_add(step.checked_mul(count)?).map(Datum::Int64)
        }
        (Datum::Numeric(first), Datum::Numeric(step)) => {
            numeric::add(*first, step.checked_mul(count.into())?).map(Datum::Numeric)
        }
        (Datum::Float64(first), Datum::Float64(step)) => Some((first + step * count as f64).into()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Call, Context, Type};

    fn call(function: &Function, of: &[Datum]) -> String {
        let context = Context::new(None, 0, 0);
        let call = Call { context: &context, arguments: &[], result: &Type::Int64 };
        function.call(&call, of).map_or_else(|error| error.to_string(), |value| value.to_string())
    }

    fn ints(of: &[i64]) -> Datum {
        Datum::Array(of.iter().copied().map(Datum::Int64).collect())
    }

    #[test]
    fn numbers_are_generated_in_both_directions() {
        for (of, expected) in [
            (vec![1.into(), 4.into()], "[1,2,3,4]"),
            (vec![5.into(), 1.into(), Datum::Int64(-2)], "[5,3,1]"),
            (vec![5.into(), 1.into()], "[]"),
            (vec![0.0.into(), 1.0.into(), 0.5.into()], "[0.0,0.5,1.0]"),
            (
                vec![Datum::Int64(i64::MAX - 1), Datum::Int64(i64::MAX)],
                "[9223372036854775806,9223372036854775807]",
            ),
            (vec![1.into(), 4.into(), 0.into()], "GENERATE_ARRAY needs a step other than 0"),
            (
                vec![0.into(), Datum::Int64(i64::MAX)],
                "GENERATE_ARRAY returns at most 1000000 elements",
            ),
        ] {
            assert_eq!(call(&GENERATE_ARRAY, &of), expected);
        }
    }

    #[test]
    fn null_and_nan_are_never_included() {
        let odd = Datum::from(vec![f64::NAN.into(), Datum::Null, 0.0.into(), f64::NAN.into()]);
        let search = |value: Datum| call(&ARRAY_INCLUDES_ANY, &[odd.clone(), vec![value].into()]);
        assert_eq!(
            [f64::NAN.into(), Datum::Null, (-0.0).into()].map(search),
            ["false", "false", "true"]
        );
        assert_eq!(call(&ARRAY_IS_DISTINCT, std::slice::from_ref(&odd)), "true");
        assert_eq!(call(&ARRAY_MAX, &[odd]), "NaN");
    }

    #[test]
    fn parts_are_selected() {
        let array = ints(&[4, 5, 6]);
        for (from, to, expected) in
            [(0, 1, "[4,5]"), (-2, 9, "[5,6]"), (2, 1, "[]"), (-9, -3, "[4]"), (3, 3, "[]")]
        {
            assert_eq!(call(&ARRAY_SLICE, &[array.clone(), from.into(), to.into()]), expected);
        }
        assert_eq!(call(&OFFSET, &[array.clone(), 2.into()]), "6");
        assert_eq!(
            call(&OFFSET, &[array.clone(), 3.into()]),
            "the array has 3 elements, and none at 3"
        );
        assert_eq!(call(&SAFE_ORDINAL, &[array, 0.into()]), "NULL");
    }
}
