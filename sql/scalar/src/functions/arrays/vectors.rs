//! Distances and products of vectors, which are arrays of FLOAT64.

use crate::declarations::Declaration;
use crate::functions::numbers::float_result;
use crate::functions::out_of_range;
use crate::{Datum, Function};
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("APPROX_COSINE_DISTANCE")
            .unlisted("vector, vector", "same as COSINE_DISTANCE")
            .bound_by(Binding::Search),
        spanner("APPROX_DOT_PRODUCT")
            .unlisted("vector, vector", "same as DOT_PRODUCT")
            .bound_by(Binding::Search),
        spanner("APPROX_EUCLIDEAN_DISTANCE")
            .unlisted("vector, vector", "same as EUCLIDEAN_DISTANCE")
            .bound_by(Binding::Search),
        spanner("COSINE_DISTANCE")
            .help(Group::Arrays, "vector, vector", "1 minus the cosine of the angle between them")
            .example("COSINE_DISTANCE([1.0, 0.0], [0.0, 2.0])", "1")
            .scalar(&[signature(&[Array(&Float64), Array(&Float64)], Float64, &COSINE_DISTANCE)])
            .shown_as(&[
                "(ARRAY<FLOAT64>, ARRAY<FLOAT64>) -> FLOAT64",
                "(ARRAY<FLOAT32>, ARRAY<FLOAT32>) -> FLOAT64",
            ]),
        spanner("DOT_PRODUCT")
            .help(Group::Arrays, "vector, vector", "the dot product")
            .example("DOT_PRODUCT([1.0, 2.0], [3.0, 4.0])", "11")
            .scalar(&[signature(&[Array(&Float64), Array(&Float64)], Float64, &DOT_PRODUCT)])
            .shown_as(&[
                "(ARRAY<FLOAT64>, ARRAY<FLOAT64>) -> FLOAT64",
                "(ARRAY<FLOAT32>, ARRAY<FLOAT32>) -> FLOAT64",
                "(ARRAY<INT64>, ARRAY<INT64>) -> FLOAT64",
            ]),
        spanner("EUCLIDEAN_DISTANCE")
            .help(Group::Arrays, "vector, vector", "the distance between two points")
            .example("EUCLIDEAN_DISTANCE([1.0, 2.0], [4.0, 6.0])", "5")
            .scalar(&[signature(&[Array(&Float64), Array(&Float64)], Float64, &EUCLIDEAN_DISTANCE)])
            .shown_as(&[
                "(ARRAY<FLOAT64>, ARRAY<FLOAT64>) -> FLOAT64",
                "(ARRAY<FLOAT32>, ARRAY<FLOAT32>) -> FLOAT64",
            ]),
    ]
};

/// `DOT_PRODUCT(a, b)`.
pub static DOT_PRODUCT: Function = Function::new("DOT_PRODUCT", |_, of| {
    let pairs = pairs(of)?;
    finite("DOT_PRODUCT", &pairs, sum(&pairs, |a, b| a * b))
});

/// `EUCLIDEAN_DISTANCE(a, b)`.
pub static EUCLIDEAN_DISTANCE: Function = Function::new("EUCLIDEAN_DISTANCE", |_, of| {
    let pairs = pairs(of)?;
    finite("EUCLIDEAN_DISTANCE", &pairs, sum(&pairs, |a, b| (a - b).powi(2)).sqrt())
});

/// `COSINE_DISTANCE(a, b)`.
pub static COSINE_DISTANCE: Function = Function::new("COSINE_DISTANCE", |_, of| {
    let pairs = pairs(of)?;
    let one = sum(&pairs, |a, _| a * a);
    let other = sum(&pairs, |_, b| b * b);
    if one == 0.0 || other == 0.0 {
        return Err(out_of_range("COSINE_DISTANCE does not accept a vector of zeros"));
    }
    // If a vector has infinite magnitude, the quotient would be 0, so use NaN.
    let lengths = Some(one.sqrt() * other.sqrt()).filter(|lengths| lengths.is_finite());
    let distance = lengths.map_or(f64::NAN, |lengths| 1.0 - sum(&pairs, |a, b| a * b) / lengths);
    finite("COSINE_DISTANCE", &pairs, distance)
});

/// Pairs up the corresponding elements of two vectors.
fn pairs(of: &[Datum]) -> Result<Vec<(f64, f64)>> {
    let one = of[0].parts()?;
    let other = of[1].parts()?;
    if one.len() != other.len() {
        let lengths = format!("{} and {}", one.len(), other.len());
        return Err(out_of_range(format!("the vectors have {lengths} numbers")));
    }
    let number = |of: &Datum| match of {
        Datum::Null => Err(out_of_range("a vector has no NULL elements")),
        other => other.float(),
    };
    one.iter().zip(other).map(|(a, b)| Ok((number(a)?, number(b)?))).collect()
}

/// Adds a term for each pair. `Iterator::sum` would return -0.0 for empty vectors.
fn sum(pairs: &[(f64, f64)], term: impl Fn(f64, f64) -> f64) -> f64 {
    pairs.iter().fold(0.0, |sum, &(a, b)| sum + term(a, b))
}

/// Refuses a result that is infinite or NaN, if the vectors are finite.
fn finite(name: &str, pairs: &[(f64, f64)], result: f64) -> Result<Datum> {
    if result.is_finite() || !pairs.iter().all(|(a, b)| a.is_finite() && b.is_finite()) {
        return Ok(float_result(result));
    }
    Err(out_of_range(format!("{name} has no finite result for these vectors")))
}
