//! Functions that look for elements in arrays. A NULL element equals NULL, and a NaN equals NaN.

use super::{array, compare, count, elements};
use crate::declarations::Declaration;
use crate::functions::out_of_range;
use crate::{Datum, Function, order};
use std::collections::BTreeSet;
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        legacy("ARRAY_DISTINCT")
            .scalar(&[signature(&[Array(&T)], Array(&T), &ARRAY_DISTINCT)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_EXCEPT")
            .scalar(&[signature(&[Array(&T), Array(&T)], Array(&T), &ARRAY_EXCEPT)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_HAS")
            .legacy_aliases(&["ARRAY_CONTAINS", "LIST_CONTAINS"])
            .scalar(&[signature(&[Array(&T), T], Bool, &ARRAY_HAS)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_HAS_ALL")
            .scalar(&[signature(&[Array(&T), Array(&T)], Bool, &ARRAY_HAS_ALL)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_HAS_ANY")
            .legacy_aliases(&["ARRAYS_OVERLAP"])
            .scalar(&[signature(&[Array(&T), Array(&T)], Bool, &ARRAY_HAS_ANY)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_INTERSECT")
            .scalar(&[signature(&[Array(&T), Array(&T)], Array(&T), &ARRAY_INTERSECT)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_POSITION")
            .legacy_aliases(&["ARRAY_INDEXOF", "LIST_INDEXOF"])
            .scalar(&[signature(&[Array(&T), T, Int64], Int64, &ARRAY_POSITION).optional(1)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_POSITIONS")
            .scalar(&[signature(&[Array(&T), T], Array(&Int64), &ARRAY_POSITIONS)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_REMOVE")
            .scalar(&[signature(&[Array(&T), T], Array(&T), &ARRAY_REMOVE)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_REMOVE_ALL")
            .scalar(&[signature(&[Array(&T), T], Array(&T), &ARRAY_REMOVE_ALL)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_REMOVE_N")
            .scalar(&[signature(&[Array(&T), T, Int64], Array(&T), &ARRAY_REMOVE_N)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_REPLACE")
            .scalar(&[signature(&[Array(&T), T, T], Array(&T), &ARRAY_REPLACE)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_REPLACE_ALL")
            .scalar(&[signature(&[Array(&T), T, T], Array(&T), &ARRAY_REPLACE_ALL)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_REPLACE_N")
            .scalar(&[signature(&[Array(&T), T, T, Int64], Array(&T), &ARRAY_REPLACE_N)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_UNION")
            .scalar(&[signature(&[Array(&T), Array(&T)], Array(&T), &ARRAY_UNION)])
            .bound_by(Binding::Legacy),
    ]
};

/// The distinct elements of an array, as keys.
type Keys = BTreeSet<Vec<u8>>;

/// `ARRAY_HAS(array, element)`.
pub static ARRAY_HAS: Function =
    Function::new("ARRAY_HAS", |_, of| Ok(indexes(of).next().is_some().into())).infallible();

/// `ARRAY_HAS_ALL(array, elements)`. It is TRUE if the elements are NULL.
pub static ARRAY_HAS_ALL: Function =
    Function::new("ARRAY_HAS_ALL", |_, of| Ok(has(of, BTreeSet::is_superset)))
        .taking_null()
        .infallible();

/// `ARRAY_HAS_ANY(array, elements)`. It is FALSE if the elements are NULL.
pub static ARRAY_HAS_ANY: Function =
    Function::new("ARRAY_HAS_ANY", |_, of| Ok(has(of, |own, wanted| !own.is_disjoint(wanted))))
        .taking_null()
        .infallible();

/// `ARRAY_POSITION(array, element [, start])`. It is NULL if the element is not found.
pub static ARRAY_POSITION: Function = Function::new("ARRAY_POSITION", |_, of| {
    let Ok(all) = of[0].parts() else { return Ok(Datum::Null) };
    let start = of.get(2).map_or(Ok(1), count).unwrap_or(0);
    if !(1..=all.len() + 1).contains(&start) {
        return Err(out_of_range("the start of ARRAY_POSITION is outside the array"));
    }
    Ok(indexes(of).find(|index| index + 1 >= start).map(position).into())
})
.taking_null();

/// `ARRAY_POSITIONS(array, element)`.
pub static ARRAY_POSITIONS: Function = Function::new("ARRAY_POSITIONS", |_, of| {
    Ok((!of[0].is_null()).then(|| Datum::Array(indexes(of).map(position).collect())).into())
})
.taking_null();

/// `ARRAY_REMOVE(array, element)`: removes the first match.
pub static ARRAY_REMOVE: Function =
    Function::new("ARRAY_REMOVE", |_, of| Ok(removed(of, 1))).infallible();

/// `ARRAY_REMOVE_N(array, element, count)`.
pub static ARRAY_REMOVE_N: Function =
    Function::new("ARRAY_REMOVE_N", |_, of| Ok(removed(of, count(&of[2])?))).infallible();

/// `ARRAY_REMOVE_ALL(array, element)`.
pub static ARRAY_REMOVE_ALL: Function =
    Function::new("ARRAY_REMOVE_ALL", |_, of| Ok(removed(of, usize::MAX))).infallible();

/// `ARRAY_REPLACE(array, old, new)`: replaces the first match.
pub static ARRAY_REPLACE: Function =
    Function::new("ARRAY_REPLACE", |_, of| replaced("ARRAY_REPLACE", of, 1)).taking_null();

/// `ARRAY_REPLACE_N(array, old, new, count)`.
pub static ARRAY_REPLACE_N: Function = Function::new("ARRAY_REPLACE_N", |_, of| match &of[3] {
    Datum::Null => Ok(Datum::Null),
    most => replaced("ARRAY_REPLACE_N", of, count(most)?),
})
.taking_null();

/// `ARRAY_REPLACE_ALL(array, old, new)`.
pub static ARRAY_REPLACE_ALL: Function =
    Function::new("ARRAY_REPLACE_ALL", |_, of| replaced("ARRAY_REPLACE_ALL", of, usize::MAX))
        .taking_null();

/// `ARRAY_DISTINCT(array)`.
pub static ARRAY_DISTINCT: Function =
    Function::new("ARRAY_DISTINCT", |_, of| Ok(Datum::Array(distinct(of).collect()))).infallible();

/// `ARRAY_UNION(a, b)`.
pub static ARRAY_UNION: Function =
    Function::new("ARRAY_UNION", |_, of| array("ARRAY_UNION", distinct(of)));

/// `ARRAY_INTERSECT(a, b)`. The result has the order of the longer array.
pub static ARRAY_INTERSECT: Function = Function::new("ARRAY_INTERSECT", |_, of| {
    let longer = usize::from(of[0].parts()?.len() < of[1].parts()?.len());
    let wanted = keys(&of[1 - longer]);
    let common = distinct(&of[longer..=longer]).filter(|element| wanted.contains(&key(element)));
    Ok(Datum::Array(common.collect()))
})
.infallible();

/// `ARRAY_EXCEPT(a, b)`.
pub static ARRAY_EXCEPT: Function = Function::new("ARRAY_EXCEPT", |_, of| {
    let unwanted = keys(&of[1]);
    Ok(Datum::Array(distinct(&of[..1]).filter(|own| !unwanted.contains(&key(own))).collect()))
})
.infallible();

/// Compares the keys of two arrays. A NULL array gives NULL only if some elements are wanted.
fn has(of: &[Datum], test: fn(&Keys, &Keys) -> bool) -> Datum {
    let signed = |element: &Datum| match element {
        Datum::Float32(float) => float.to_be_bytes().to_vec(),
        Datum::Float64(float) => float.to_be_bytes().to_vec(),
        other => key(other),
    };
    let [own, wanted] = [&of[0], &of[1]].map(|array| elements(array).iter().map(signed).collect());
    (!of[0].is_null() || elements(&of[1]).is_empty()).then(|| test(&own, &wanted)).into()
}

/// The indexes at which the first argument contains the second.
fn indexes(of: &[Datum]) -> impl Iterator<Item = usize> {
    let all = elements(&of[0]);
    (0..all.len()).filter(move |index| compare(&all[*index], &of[1]).is_eq())
}

fn position(index: usize) -> Datum {
    Datum::Int64(index as i64 + 1)
}

/// The elements of the first argument, and whether each is among the first `most` matches.
fn marked(of: &[Datum], most: usize) -> impl Iterator<Item = (&Datum, bool)> {
    let mut matches = indexes(of).take(most).peekable();
    let all = elements(&of[0]).iter().enumerate();
    all.map(move |(index, element)| (element, matches.next_if_eq(&index).is_some()))
}

fn removed(of: &[Datum], most: usize) -> Datum {
    let kept = marked(of, most).filter(|(_, is_match)| !is_match);
    Datum::Array(kept.map(|(element, _)| element.clone()).collect())
}

fn replaced(name: &str, of: &[Datum], most: usize) -> Result<Datum> {
    if of[0].is_null() {
        return Ok(Datum::Null);
    }
    array(name, marked(of, most).map(|(old, is_match)| if is_match { &of[2] } else { old }.clone()))
}

/// The first occurrence of each element of the arrays. A -0 becomes 0.
fn distinct(arrays: &[Datum]) -> impl Iterator<Item = Datum> {
    let mut seen = BTreeSet::new();
    let firsts = arrays.iter().flat_map(elements).filter(move |element| seen.insert(key(element)));
    firsts.map(|element| match element {
        Datum::Float32(float) => Datum::Float32(float + 0.0),
        Datum::Float64(float) => Datum::Float64(float + 0.0),
        other => other.clone(),
    })
}

fn keys(array: &Datum) -> Keys {
    elements(array).iter().map(key).collect()
}

fn key(element: &Datum) -> Vec<u8> {
    let mut key = Vec::new();
    order::write_key(&mut key, element);
    key
}
