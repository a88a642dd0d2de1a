//! Arithmetic on arrays of FLOAT64.

use super::{elements, float};
use crate::declarations::Declaration;
use crate::functions::out_of_range;
use crate::{Datum, Function};
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        legacy("ARRAY_ADD")
            .scalar(&[signature(&[Array(&Float64), Array(&Float64)], Array(&Float64), &ARRAY_ADD)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_AVG")
            .scalar(&[signature(&[Array(&Float64)], Float64, &ARRAY_AVG)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_DISTANCE")
            .scalar(&[signature(&[Array(&Float64), Array(&Float64)], Float64, &ARRAY_DISTANCE)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_NORMALIZE")
            .scalar(&[signature(&[Array(&Float64)], Array(&Float64), &ARRAY_NORMALIZE)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_PRODUCT")
            .scalar(&[signature(&[Array(&Float64)], Float64, &ARRAY_PRODUCT)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_SCALE")
            .scalar(&[signature(&[Array(&Float64), Float64], Array(&Float64), &ARRAY_SCALE)])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_SUBTRACT")
            .scalar(&[signature(
                &[Array(&Float64), Array(&Float64)],
                Array(&Float64),
                &ARRAY_SUBTRACT,
            )])
            .bound_by(Binding::Legacy),
        legacy("ARRAY_SUM")
            .legacy_aliases(&["$INT_ARRAY_SUM"])
            .scalar(&[
                signature(&[Array(&Int64)], Float64, &ARRAY_SUM),
                signature(&[Array(&Float64)], Float64, &ARRAY_SUM),
            ])
            .bound_by(Binding::Legacy),
        legacy("INNER_PRODUCT")
            .scalar(&[signature(&[Array(&Float64), Array(&Float64)], Float64, &INNER_PRODUCT)])
            .bound_by(Binding::Legacy),
    ]
};

/// `ARRAY_SUM(array)`. It also takes integers, and adds them before it rounds.
pub static ARRAY_SUM: Function = Function::new("ARRAY_SUM", |_, of| {
    let integers = of[0].parts()?.iter().filter_map(|element| match element {
        Datum::Int64(int) => Some(i128::from(*int)),
        _ => None,
    });
    let exact = integers.reduce(|a, b| a + b).map(|sum| sum as f64);
    Ok(exact.or_else(|| sum(&of[0])).map(float).into())
})
.infallible();

/// `ARRAY_AVG(array)`.
pub static ARRAY_AVG: Function = Function::new("ARRAY_AVG", |_, of| {
    Ok(sum(&of[0]).map(|sum| float(sum / present(&of[0]).count() as f64)).into())
})
.infallible();

/// `ARRAY_PRODUCT(array)`.
pub static ARRAY_PRODUCT: Function = Function::new("ARRAY_PRODUCT", |_, of| {
    Ok(present(&of[0]).reduce(|a, b| a * b).map(float).into())
})
.infallible();

/// `ARRAY_SCALE(array, factor)`.
pub static ARRAY_SCALE: Function = Function::new("ARRAY_SCALE", |_, of| {
    let factor = of[1].float()?;
    Ok(array(floats(&of[0]).map(|element| Some(element? * factor))))
})
.infallible();

/// `ARRAY_NORMALIZE(array)`. It is NULL if an element is, or if all are 0.
pub static ARRAY_NORMALIZE: Function = Function::new("ARRAY_NORMALIZE", |_, of| {
    let squares: Option<f64> = floats(&of[0]).map(|element| Some(element? * element?)).sum();
    let squares = squares.filter(|squares| *squares != 0.0 || elements(&of[0]).is_empty());
    let scaled = |length: f64| array(floats(&of[0]).map(|element| Some(element? / length)));
    Ok(squares.map(f64::sqrt).map(scaled).into())
})
.infallible();

/// `ARRAY_ADD(a, b)`.
pub static ARRAY_ADD: Function =
    Function::new("ARRAY_ADD", |_, of| pairwise(of, |a, b| a + b).map(array));

/// `ARRAY_SUBTRACT(a, b)`.
pub static ARRAY_SUBTRACT: Function =
    Function::new("ARRAY_SUBTRACT", |_, of| pairwise(of, |a, b| a - b).map(array));

/// `INNER_PRODUCT(a, b)`. It is NULL if an element is.
pub static INNER_PRODUCT: Function = Function::new("INNER_PRODUCT", |_, of| {
    let sum = pairwise(of, |a, b| a * b)?.try_fold(0.0, |sum, product| Some(sum + product?));
    Ok(sum.map(float).into())
});

/// `ARRAY_DISTANCE(a, b)`: the Euclidean distance. It is NULL if an element is.
pub static ARRAY_DISTANCE: Function = Function::new("ARRAY_DISTANCE", |_, of| {
    if of.iter().flat_map(elements).any(Datum::is_null) {
        return Ok(Datum::Null);
    }
    Ok(float(pairwise(of, |a, b| (a - b) * (a - b))?.flatten().sum::<f64>().sqrt()))
});

fn floats(of: &Datum) -> impl Iterator<Item = Option<f64>> {
    elements(of).iter().map(|element| match element {
        Datum::Float64(float) => Some(*float),
        _ => None,
    })
}

fn present(of: &Datum) -> impl Iterator<Item = f64> {
    floats(of).flatten()
}

/// The sum of the elements that are not NULL, if there are any.
fn sum(of: &Datum) -> Option<f64> {
    present(of).next().map(|_| present(of).fold(0.0, |sum, element| sum + element))
}

fn pairwise(
    of: &[Datum],
    combine: fn(f64, f64) -> f64,
) -> Result<impl Iterator<Item = Option<f64>>> {
    if of[0].parts()?.len() != of[1].parts()?.len() {
        return Err(out_of_range("the arrays must have the same length"));
    }
    Ok(floats(&of[0]).zip(floats(&of[1])).map(move |(a, b)| Some(combine(a?, b?))))
}

fn array(all: impl Iterator<Item = Option<f64>>) -> Datum {
    Datum::Array(all.map(|element| element.map(float).into()).collect())
}
