//! Functions that GoogleSQL lacks, and that earlier releases took from Apache DataFusion.
//!
//! A stored check, default, generated column or view may call them, so their results never change.
//! They differ from GoogleSQL's functions in three ways:
//!
//! - Positions in an array count from 1.
//! - They ignore the database's default time zone, unless the binder passes it as an argument.
//! - They read and write text as Apache Arrow does ([`arrow`]).
//!
//! Some of Arrow's types have no [`Type`](crate::Type). A time of day is a STRING, and a duration is
//! an INTERVAL.

pub mod numbers;
pub mod strings;

pub mod arrays;
pub mod sets;
pub mod vectors;

pub mod arrow;
pub mod time;

use super::check_size;
use crate::declarations::Declaration;
use crate::{Datum, order};
use std::cmp::Ordering;
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        legacy("NAMED_STRUCT").legacy_aliases(&["$STRUCT"]).bound_by(Binding::Legacy),
        legacy("NVL").bound_by(Binding::Legacy),
        legacy("NVL2").bound_by(Binding::Legacy),
        legacy("ROW").legacy_aliases(&["STRUCT"]).bound_by(Binding::Legacy),
    ]
};

/// The size that each value has besides its content, in bytes.
const WORD: usize = 8;

/// The approximate size of a value. An empty part counts too, so a size bounds their number.
fn size(of: &Datum) -> usize {
    match of {
        Datum::String(text) | Datum::Json(text) => WORD + text.len(),
        Datum::Bytes(bytes) => WORD + bytes.len(),
        Datum::Array(parts) => WORD + parts.iter().map(size).sum::<usize>(),
        Datum::Struct(fields) => fields.iter().map(size).sum::<usize>().max(WORD),
        _ => WORD,
    }
}

/// Builds the array that the function `name` returns. Stops as soon as it is too large.
fn array(name: &str, elements: impl IntoIterator<Item = Datum>) -> Result<Datum> {
    let mut all = Vec::new();
    let mut bytes = 0;
    for element in elements {
        bytes += size(&element);
        check_size(name, bytes)?;
        all.push(element);
    }
    Ok(all.into())
}

/// The elements of an array. A NULL has none.
fn elements(of: &Datum) -> &[Datum] {
    of.parts().unwrap_or_default()
}

/// The order of elements. Unlike in GoogleSQL, NaN is the greatest float, and -0 is less than 0.
fn compare(a: &Datum, b: &Datum) -> Ordering {
    match (a, b) {
        (Datum::Float64(a), Datum::Float64(b)) => a.total_cmp(b),
        (Datum::Float32(a), Datum::Float32(b)) => a.total_cmp(b),
        _ => order::compare(a, b),
    }
}

/// An argument as a count. A negative number counts as 0.
fn count(of: &Datum) -> Result<usize> {
    Ok(usize::try_from(of.int()?.max(0)).unwrap_or(usize::MAX))
}

/// A computed FLOAT64. All NaNs become the positive one.
fn float(value: f64) -> Datum {
    Datum::Float64(if value.is_nan() { f64::NAN } else { value })
}
