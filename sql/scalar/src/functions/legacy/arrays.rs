//! Functions that build arrays, or take them apart by position.

use super::{array, arrow, compare, count, elements};
use crate::declarations::Declaration;
use crate::functions::{check_size, out_of_range};
use crate::{Datum, Function, Type};
use std::iter::{self, repeat, repeat_n};
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        legacy("ARRAYS_ZIP").legacy_aliases(&["LIST_ZIP"]).bound_by(Binding::Legacy),
        legacy("ARRAY_ANY_VALUE")
            .scalar(&[signature(&[Array(&T)], T, &ARRAY_ANY_VALUE)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_APPEND")
            .legacy_aliases(&["ARRAY_PUSH_BACK", "LIST_PUSH_BACK"])
            .scalar(&[signature(&[Array(&T), T], Array(&T), &ARRAY_APPEND)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_CAT")
            .legacy_aliases(&["LIST_CONCAT"])
            .scalar(&[signature(&[Array(&T)], Array(&T), &ARRAY_CAT).repeating(1)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_COMPACT")
            .scalar(&[signature(&[Array(&T)], Array(&T), &ARRAY_COMPACT)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_DIMS")
            .scalar(&[signature(&[Array(&T)], Array(&Int64), &ARRAY_DIMS)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_ELEMENT")
            .legacy_aliases(&["ARRAY_EXTRACT", "LIST_EXTRACT"])
            .scalar(&[signature(&[Array(&T), Int64], T, &ARRAY_ELEMENT)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_JOIN")
            .legacy_aliases(&["LIST_TO_STRING"])
            .scalar(&[signature(&[Array(&T), String, String], String, &ARRAY_JOIN).optional(1)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_NDIMS")
            .scalar(&[signature(&[Array(&T)], Int64, &ARRAY_NDIMS)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_POP_BACK")
            .scalar(&[signature(&[Array(&T)], Array(&T), &ARRAY_POP_BACK)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_POP_FRONT")
            .scalar(&[signature(&[Array(&T)], Array(&T), &ARRAY_POP_FRONT)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_PREPEND")
            .legacy_aliases(&["ARRAY_PUSH_FRONT", "LIST_PUSH_FRONT"])
            .scalar(&[signature(&[T, Array(&T)], Array(&T), &ARRAY_PREPEND)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_REPEAT")
            .scalar(&[signature(&[T, Int64], Array(&T), &ARRAY_REPEAT)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_RESIZE")
            .scalar(&[signature(&[Array(&T), Int64, T], Array(&T), &ARRAY_RESIZE).optional(1)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_SORT")
            .scalar(&[signature(&[Array(&T), String, String], Array(&T), &ARRAY_SORT).optional(2)])
            .bound_by(Binding::Legacy),
        legacy("CARDINALITY")
            .scalar(&[signature(&[Array(&T)], Int64, &LIST_LENGTH)])
            .bound_by(Binding::Legacy),
        legacy("EMPTY")
            .legacy_aliases(&["ARRAY_EMPTY", "LIST_EMPTY"])
            .scalar(&[signature(&[Array(&T)], Bool, &EMPTY)])
            .bound_by(Binding::Legacy),
        legacy("FLATTEN")
            .scalar(&[signature(&[Array(&T)], Array(&T), &ARRAY_CAT)])
            .bound_by(Binding::Legacy),
        legacy("LIST_LENGTH")
            .scalar(&[signature(&[Array(&T), Int64], Int64, &LIST_LENGTH).optional(1)])
            .bound_by(Binding::Legacy),
        legacy("LIST_MAX")
            .scalar(&[signature(&[Array(&T)], T, &LIST_MAX)])
            .bound_by(Binding::Legacy),
        legacy("LIST_SLICE")
            .scalar(&[
                signature(&[Array(&T), Int64, Int64, Int64], Array(&T), &LIST_SLICE).optional(1)
            ])
            .bound_by(Binding::Legacy),
        legacy("MAKE_ARRAY")
            .legacy_aliases(&["MAKE_LIST", "$ARRAY"])
            .scalar(&[signature(&[T], Array(&T), &MAKE_ARRAY).optional(1).repeating(1)])
            .bound_by(Binding::Legacy),
    ]
};

/// `MAKE_ARRAY(element, …)`.
pub static MAKE_ARRAY: Function =
    Function::new("MAKE_ARRAY", |_, of| array("MAKE_ARRAY", of.iter().cloned())).taking_null();

/// `ARRAY_REPEAT(element, count)`.
pub static ARRAY_REPEAT: Function = Function::new("ARRAY_REPEAT", |_, of| match &of[1] {
    Datum::Null => Ok(Datum::Null),
    times => array("ARRAY_REPEAT", repeat_n(of[0].clone(), count(times)?)),
})
.taking_null();

/// `ARRAY_APPEND(array, element)`. A NULL array counts as empty.
pub static ARRAY_APPEND: Function = Function::new("ARRAY_APPEND", |_, of| {
    array("ARRAY_APPEND", elements(&of[0]).iter().chain(&of[1..]).cloned())
})
.taking_null();

/// `ARRAY_PREPEND(element, array)`. A NULL array counts as empty.
pub static ARRAY_PREPEND: Function = Function::new("ARRAY_PREPEND", |_, of| {
    array("ARRAY_PREPEND", of[..1].iter().chain(elements(&of[1])).cloned())
})
.taking_null();

/// `ARRAY_CAT(array, …)`. It is NULL only if all arrays are.
pub static ARRAY_CAT: Function = Function::new("ARRAY_CAT", |_, of| {
    if of.iter().all(Datum::is_null) {
        return Ok(Datum::Null);
    }
    array("ARRAY_CONCAT", of.iter().flat_map(elements).cloned())
})
.taking_null();

/// `ARRAY_RESIZE(array, length [, filler])`.
pub static ARRAY_RESIZE: Function = Function::new("ARRAY_RESIZE", |_, of| {
    let (Ok(all), Ok(length)) = (of[0].parts(), of[1].int()) else { return Ok(Datum::Null) };
    let negative = |_| out_of_range("ARRAY_RESIZE does not accept a negative length");
    let padded = all.iter().chain(repeat(of.get(2).unwrap_or(&Datum::Null)));
    array("ARRAY_RESIZE", padded.take(length.try_into().map_err(negative)?).cloned())
})
.taking_null();

/// `ARRAYS_ZIP(array, …)`: a STRUCT for each position. Shorter arrays are padded with NULL.
pub static ARRAYS_ZIP: Function = Function::new("ARRAYS_ZIP", |_, of| {
    let lengths = of.iter().filter_map(|one| one.parts().ok()).map(<[Datum]>::len);
    let Some(longest) = lengths.max() else { return Ok(Datum::Null) };
    let row = |index: usize| {
        let field = |one| elements(one).get(index).cloned().unwrap_or_default();
        Datum::Struct(of.iter().map(field).collect())
    };
    array("ARRAYS_ZIP", (0..longest).map(row))
})
.taking_null();

/// `ARRAY_ELEMENT(array, position)`. A negative position counts from the end.
pub static ARRAY_ELEMENT: Function = Function::new("ARRAY_ELEMENT", |_, of| {
    let all = of[0].parts()?;
    let index = usize::try_from(index(of[1].int()?, all)).ok();
    Ok(index.and_then(|index| all.get(index)).cloned().into())
})
.infallible();

/// `LIST_SLICE(array, first, last [, stride])`.
pub static LIST_SLICE: Function = Function::new("LIST_SLICE", |_, of| {
    let all = of[0].parts()?;
    let length = all.len() as i64;
    let first = index(of[1].int()?, all).max(0);
    let last = index(of[2].int()?, all).min(length - 1);
    let stride = of.get(3).map_or(Ok(1), Datum::int)?;
    if first >= length || last < 0 {
        return Ok(Datum::Array([].into()));
    }
    let step = usize::try_from(stride.unsigned_abs()).unwrap_or(usize::MAX);
    let between = |low: i64, high: i64| all.get(low as usize..=high as usize).unwrap_or_default();
    Ok(Datum::Array(match stride {
        0 => return Err(out_of_range("LIST_SLICE does not accept a stride of 0")),
        1.. => between(first, last).iter().step_by(step).cloned().collect(),
        _ => between(last, first).iter().rev().step_by(step).cloned().collect(),
    }))
});

/// The index for a position. It may lie outside the array.
fn index(position: i64, all: &[Datum]) -> i64 {
    if position < 0 { position + all.len() as i64 } else { position - 1 }
}

/// `ARRAY_POP_FRONT(array)`.
pub static ARRAY_POP_FRONT: Function = Function::new("ARRAY_POP_FRONT", |_, of| {
    Ok(Datum::Array(of[0].parts()?.get(1..).unwrap_or_default().into()))
})
.infallible();

/// `ARRAY_POP_BACK(array)`.
pub static ARRAY_POP_BACK: Function = Function::new("ARRAY_POP_BACK", |_, of| {
    let all = of[0].parts()?;
    Ok(Datum::Array(all[..all.len().saturating_sub(1)].into()))
})
.infallible();

/// `ARRAY_COMPACT(array)`: the elements that are not NULL.
pub static ARRAY_COMPACT: Function =
    Function::new("ARRAY_COMPACT", |_, of| Ok(Datum::Array(present(&of[0]).cloned().collect())))
        .infallible();

/// `ARRAY_ANY_VALUE(array)`: the first element that is not NULL.
pub static ARRAY_ANY_VALUE: Function =
    Function::new("ARRAY_ANY_VALUE", |_, of| Ok(present(&of[0]).next().cloned().into()))
        .infallible();

/// `LIST_MAX(array)`.
pub static LIST_MAX: Function = Function::new("LIST_MAX", |_, of| {
    Ok(present(&of[0]).max_by(|a, b| compare(a, b)).cloned().into())
})
.infallible();

fn present(of: &Datum) -> impl Iterator<Item = &Datum> {
    elements(of).iter().filter(|element| !element.is_null())
}

/// `ARRAY_SORT(array [, 'ASC' or 'DESC' [, 'NULLS FIRST' or 'NULLS LAST']])`.
pub static ARRAY_SORT: Function = Function::new("ARRAY_SORT", |_, of| {
    let is_other = |option: Option<&Datum>, usual: &str, other: &str| match option
        .map_or(Ok(usual), Datum::text)?
    {
        word if word.eq_ignore_ascii_case(usual) => Ok(false),
        word if word.eq_ignore_ascii_case(other) => Ok(true),
        _ => Err(out_of_range(format!("ARRAY_SORT expects {usual} or {other}"))),
    };
    let is_descending = is_other(of.get(1), "ASC", "DESC")?;
    let has_nulls_last = is_other(of.get(2), "NULLS FIRST", "NULLS LAST")?;
    let mut all = of[0].parts()?.to_vec();
    all.sort_by(|a, b| if is_descending { compare(b, a) } else { compare(a, b) });
    all.sort_by_key(|element| element.is_null() == has_nulls_last);
    Ok(all.into())
});

/// `EMPTY(array)`.
pub static EMPTY: Function =
    Function::new("EMPTY", |_, of| Ok(of[0].parts()?.is_empty().into())).infallible();

/// `ARRAY_NDIMS(array)`: the number of dimensions.
pub static ARRAY_NDIMS: Function =
    Function::new("ARRAY_NDIMS", |call, _| Ok((depth(&call.arguments[0]) as i64).into()))
        .infallible();

/// `ARRAY_DIMS(array)`: the length of each dimension. It is NULL for an empty array.
pub static ARRAY_DIMS: Function = Function::new("ARRAY_DIMS", |_, of| {
    let lengths: Vec<Datum> = lengths(&of[0]).collect();
    Ok((!of[0].parts()?.is_empty()).then_some(lengths).into())
})
.infallible();

/// `LIST_LENGTH(array [, dimension])`.
pub static LIST_LENGTH: Function = Function::new("LIST_LENGTH", |_, of| {
    let outer = of.get(1).map_or(Ok(1), count)?.checked_sub(1);
    Ok(outer.and_then(|outer| lengths(&of[0]).nth(outer)).into())
})
.infallible();

fn depth(of: &Type) -> usize {
    iter::successors(of.element(), |inner| inner.element()).count()
}

/// The length of an array, of its first element, and so on.
fn lengths(of: &Datum) -> impl Iterator<Item = Datum> {
    iter::successors(Some(of), |outer| elements(outer).first()).map_while(|one| match one {
        Datum::Array(all) => Some(Datum::Int64(all.len() as i64)),
        _ => None,
    })
}

/// `ARRAY_JOIN(array, separator [, text for NULL])`. It also joins the elements of inner arrays.
pub static ARRAY_JOIN: Function = Function::new("ARRAY_JOIN", |_, of| {
    let (Ok(all), Ok(separator)) = (of[0].parts(), of[1].text()) else { return Ok(Datum::Null) };
    let mut joined = None;
    join(&mut joined, all, separator, of.get(2).and_then(|null| null.text().ok()))?;
    Ok(joined.unwrap_or_default().into())
})
.taking_null();

/// Appends elements to `joined`, which is `None` before the first one.
fn join(
    joined: &mut Option<String>,
    all: &[Datum],
    separator: &str,
    null: Option<&str>,
) -> Result<()> {
    for element in all {
        let part = match element {
            Datum::Array(inner) => join(joined, inner, separator, null).map(|()| None)?,
            Datum::Null => null.map(str::to_owned),
            Datum::Float32(float) => Some(float.to_string()),
            Datum::Float64(float) => Some(float.to_string()),
            other => Some(arrow::text(other)?),
        };
        let Some(part) = part else { continue };
        let gap = if joined.is_some() { separator } else { "" };
        let joined = joined.get_or_insert_default();
        check_size("ARRAY_TO_STRING", joined.len() + gap.len() + part.len())?;
        joined.extend([gap, &part]);
    }
    Ok(())
}
