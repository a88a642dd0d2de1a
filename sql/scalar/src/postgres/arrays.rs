//! The operators and functions of arrays. An array has one dimension, which begins at 1.

use super::order::key_of;
use super::signature::{Row, lax, sql, strict};
use super::text;
use crate::{Call, Datum, Function};
use std::collections::BTreeSet;
use tables::Result;
use tables::postgres::SqlState;

const BOTH: &str = "array array > bool";

pub(super) static ROWS: &[Row] = &[
    lax("|| array_cat", "commons commons > commons", |_, a| {
        Ok(if a.iter().all(Datum::is_null) {
            Datum::Null
        } else {
            [parts(&a[0]), parts(&a[1])].concat().into()
        })
    }),
    lax("|| array_append", "commons common > commons", |_, a| {
        Ok([parts(&a[0]), &a[1..]].concat().into())
    }),
    lax("|| array_prepend", "common commons > commons", |_, a| {
        Ok([&a[..1], parts(&a[1])].concat().into())
    }),
    strict("@>", BOTH, |_, a| found(&a[0], &a[1]).map(|found| (!found.contains(&false)).into())),
    sql("<@", BOTH, "a2 @> a1"),
    strict("&&", BOTH, |_, a| found(&a[0], &a[1]).map(|found| found.contains(&true).into())),
    sql(
        "between_symmetric",
        "common common common > bool",
        "a1 BETWEEN a2 AND a3 OR a1 BETWEEN a3 AND a2",
    ),
    strict("cardinality", "array > int4", |_, a| Ok((parts(&a[0]).len() as i64).into())),
    strict("array_length", "array int4 > int4", |_, a| {
        Ok(bounds(a, 1)?.map(|(_, last)| last).into())
    }),
    strict("array_upper", "array int4 > int4", |_, a| {
        Ok(bounds(a, 1)?.map(|(_, last)| last).into())
    }),
    strict("array_lower", "array int4 > int4", |_, a| {
        Ok(bounds(a, 1)?.map(|(first, _)| first).into())
    }),
    strict("array_upper", "T int4 > int4 for int2vector oidvector", |_, a| {
        Ok(bounds(a, 0)?.map(|(_, last)| last).into())
    }),
    strict("array_lower", "T int4 > int4 for int2vector oidvector", |_, a| {
        Ok(bounds(a, 0)?.map(|(first, _)| first).into())
    }),
    sql("array_ndims", "array > int4", "array_lower(a1, 1)"),
    sql("array_dims", "array > text", "'[1:' || array_upper(a1, 1) || ']'"),
    strict("generate_subscripts", "array int4 bool? > set int4", |_, a| subscripts(a, 1)),
    strict("generate_subscripts", "T int4 bool? > set int4 for int2vector oidvector", |_, a| {
        subscripts(a, 0)
    }),
    strict("unnest", "array > set element", |_, a| Ok(a[0].clone())),
    strict("_pg_expandarray", "array > set x:element n:int4", |_, a| {
        let row = |(element, number): (&Datum, i64)| {
            Datum::Struct([element.clone(), number.into()].into())
        };
        Ok(Datum::Array(parts(&a[0]).iter().zip(1..).map(row).collect()))
    }),
    lax("array_remove", "commons common > commons", |_, a| replaced(&a[0], &a[1], None)),
    lax("array_replace", "commons common common > commons", |_, a| {
        replaced(&a[0], &a[1], Some(&a[2]))
    }),
    lax("array_position", "commons common int4? > int4", |_, a| {
        let missing = |_| SqlState::NullValueNotAllowed.error("initial position must not be null");
        let first = a.get(2).map_or(Ok(1), Datum::int).map_err(missing)?;
        Ok(positions(&a[0], &a[1])?.into_iter().find(|position| *position >= first).into())
    }),
    lax("array_positions", "commons common > int4[]", |_, a| {
        let all = positions(&a[0], &a[1])?.into_iter().map(Datum::Int64);
        Ok(if a[0].is_null() { Datum::Null } else { Datum::Array(all.collect()) })
    }),
    lax("array_to_string", "array text text? > text", joined),
    lax("string_to_array", "text text text? > text[]", |_, a| Ok(pieces(a))),
    lax("string_to_table", "text text text? > set text", |_, a| Ok(pieces(a))),
    strict("width_bucket", "common commons > int4", |_, a| {
        if parts(&a[1]).iter().any(Datum::is_null) {
            return Err(
                SqlState::NullValueNotAllowed.error("thresholds array must not contain NULLs")
            );
        }
        let (key, thresholds) = (key_of(&a[0])?, keys(&a[1])?);
        Ok((thresholds.partition_point(|threshold| *threshold <= key) as i64).into())
    }),
];

/// `array[index]`. The third argument is the index of the first element.
pub static ELEMENT: Function = Function::new("[]", |_, a| {
    let index = usize::try_from(a[1].int()? - a[2].int()?).ok();
    Ok(index.and_then(|index| parts(&a[0]).get(index).cloned()).unwrap_or_default())
})
.infallible();

/// `array[first:last]`.
pub static SLICE: Function = Function::new("[:]", |_, a| {
    let (first, last) = (a[1].int()?.max(1), a[2].int()?);
    Ok(Datum::Array(
        parts(&a[0]).iter().take(last.max(0) as usize).skip(first as usize - 1).cloned().collect(),
    ))
})
.infallible();

/// `ANY` and `ALL` of an array of conditions.
pub static QUANTIFIERS: [Function; 2] = [
    Function::new("ANY", |_, a| Ok(decided(parts(&a[0]), true))).infallible(),
    Function::new("ALL", |_, a| Ok(decided(parts(&a[0]), false))).infallible(),
];

fn decided(conditions: &[Datum], decisive: bool) -> Datum {
    match () {
        _ if conditions.contains(&decisive.into()) => decisive.into(),
        _ if conditions.contains(&Datum::Null) => Datum::Null,
        _ => (!decisive).into(),
    }
}

/// The elements. NULL has none.
fn parts(array: &Datum) -> &[Datum] {
    array.parts().unwrap_or_default()
}

fn keys(array: &Datum) -> Result<Vec<Vec<u8>>> {
    parts(array).iter().map(key_of).collect()
}

/// For each element of `wanted`, whether `array` has it. No array has NULL.
fn found(array: &Datum, wanted: &Datum) -> Result<Vec<bool>> {
    let known = BTreeSet::from_iter(keys(array)?);
    parts(wanted)
        .iter()
        .map(|element| Ok(!element.is_null() && known.contains(&key_of(element)?)))
        .collect()
}

fn bounds(values: &[Datum], first: i64) -> Result<Option<(i64, i64)>> {
    let count = parts(&values[0]).len() as i64;
    Ok((values[1].int()? == 1 && count > 0).then_some((first, first + count - 1)))
}

fn subscripts(values: &[Datum], first: i64) -> Result<Datum> {
    let mut all =
        Vec::from_iter(bounds(values, first)?.into_iter().flat_map(|(first, last)| first..=last));
    if values.get(2).is_some_and(Datum::is_true) {
        all.reverse();
    }
    Ok(Datum::Array(all.into_iter().map(Datum::Int64).collect()))
}

fn positions(array: &Datum, wanted: &Datum) -> Result<Vec<i64>> {
    let wanted = key_of(wanted)?;
    Ok((1..)
        .zip(keys(array)?)
        .filter(|(_, key)| *key == wanted)
        .map(|(position, _)| position)
        .collect())
}

fn replaced(array: &Datum, old: &Datum, new: Option<&Datum>) -> Result<Datum> {
    let old = key_of(old)?;
    let all = parts(array).iter().zip(keys(array)?);
    let kept = all.filter_map(|(element, key)| if key == old { new } else { Some(element) });
    Ok(if array.is_null() { Datum::Null } else { Datum::Array(kept.cloned().collect()) })
}

fn joined(call: &Call<'_>, values: &[Datum]) -> Result<Datum> {
    let (Ok(elements), Ok(between)) = (values[0].parts(), values[1].text()) else {
        return Ok(Datum::Null);
    };
    super::check_size(elements.len().saturating_mul(between.len()))?;
    let null = values.get(2).and_then(|null| null.text().ok());
    let shown = |element: &Datum| match element {
        Datum::Null => null.map(|null| Ok(null.to_owned())),
        _ => Some(text::show(element, text::part_type(&call.arguments[0], 0), call.context.zone)),
    };
    Ok(elements.iter().filter_map(shown).collect::<Result<Vec<String>>>()?.join(between).into())
}

/// A NULL separator splits into characters.
fn pieces(values: &[Datum]) -> Datum {
    let Ok(text) = values[0].text() else { return Datum::Null };
    let pieces: Vec<&str> = match values[1].text() {
        _ if text.is_empty() => Vec::new(),
        Ok("") => vec![text],
        Ok(between) => text.split(between).collect(),
        Err(_) => text.split_inclusive(|_| true).collect(),
    };
    let null = values.get(2).and_then(|null| null.text().ok());
    Datum::Array(
        pieces.into_iter().map(|piece| (Some(piece) != null).then_some(piece).into()).collect(),
    )
}
