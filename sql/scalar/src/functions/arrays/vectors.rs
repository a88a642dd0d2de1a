//! Distances and products of vectors, which are arrays of floats. Stored expressions call them, so
//! each adds its terms in FLOAT64, one after the other (N10).

use crate::declarations::Declaration;
use crate::functions::numbers::float_result;
use crate::functions::out_of_range;
use crate::functions::unchecked;
use crate::postgres::vectors as pgvector;
use crate::{Datum, Function};
use tables::Result;
use tables::vectors::{Metric, is_indexable};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("APPROX_COSINE_DISTANCE")
            .unlisted("vector, vector", "COSINE_DISTANCE, which a vector index may serve")
            .bound_by(Binding::Search),
        spanner("APPROX_DOT_PRODUCT")
            .unlisted("vector, vector", "DOT_PRODUCT, which a vector index may serve")
            .bound_by(Binding::Search),
        spanner("APPROX_EUCLIDEAN_DISTANCE")
            .unlisted("vector, vector", "EUCLIDEAN_DISTANCE, which a vector index may serve")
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
pub static DOT_PRODUCT: Function = Function::new("DOT_PRODUCT", |_, of| dot_product(of));

/// `EUCLIDEAN_DISTANCE(a, b)`.
pub static EUCLIDEAN_DISTANCE: Function =
    Function::new("EUCLIDEAN_DISTANCE", |_, of| euclidean(of));

/// `COSINE_DISTANCE(a, b)`.
pub static COSINE_DISTANCE: Function = Function::new("COSINE_DISTANCE", |_, of| cosine(of));

/// `APPROX_DOT_PRODUCT(a, b, options)`. Only a search reads the options, which may be missing.
pub static APPROX_DOT_PRODUCT: Function =
    Function::new("APPROX_DOT_PRODUCT", |_, of| unless_null(of, dot_product)).taking_null();

/// `APPROX_EUCLIDEAN_DISTANCE(a, b, options)`.
pub static APPROX_EUCLIDEAN_DISTANCE: Function =
    Function::new("APPROX_EUCLIDEAN_DISTANCE", |_, of| unless_null(of, euclidean)).taking_null();

/// `APPROX_COSINE_DISTANCE(a, b, options)`.
pub static APPROX_COSINE_DISTANCE: Function =
    Function::new("APPROX_COSINE_DISTANCE", |_, of| unless_null(of, cosine)).taking_null();

/// Whether a vector index has an entry for a vector. The second argument is true under cosine.
pub static IS_INDEXABLE: Function = Function::new("IS_INDEXABLE", |_, of| {
    let metric = if of[1].is_true() { Metric::Cosine } else { Metric::Euclidean };
    Ok(numbers(&of[0]).is_ok_and(|vector| is_indexable(metric, &vector)).into())
})
.infallible();

/// What the planner knows about a function whose first two arguments are vectors.
#[derive(Clone, Copy, Debug)]
pub struct Distance {
    /// The order of its results.
    pub metric: Metric,
    /// Whether the nearest vector has the greatest result.
    pub descends: bool,
    /// Whether an index may serve it.
    pub accuracy: Accuracy,
}

/// Which rows `ORDER BY distance LIMIT k` must return.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Accuracy {
    /// The nearest ones.
    Exact,
    /// Near ones. If the table has an index, only those that it lists, as in Cloud Spanner.
    OfIndexedRows,
    /// Near ones, and rows without a distance last, as in pgvector.
    OfAllRows,
}

impl Distance {
    /// Returns `None` for any other function.
    pub fn of(function: &Function) -> Option<Distance> {
        use {Accuracy::*, Metric::*};
        static ALL: [(&Function, Metric, bool, Accuracy); 12] = [
            (&EUCLIDEAN_DISTANCE, Euclidean, false, Exact),
            (&COSINE_DISTANCE, Cosine, false, Exact),
            (&DOT_PRODUCT, DotProduct, true, Exact),
            (&APPROX_EUCLIDEAN_DISTANCE, Euclidean, false, OfIndexedRows),
            (&APPROX_COSINE_DISTANCE, Cosine, false, OfIndexedRows),
            (&APPROX_DOT_PRODUCT, DotProduct, true, OfIndexedRows),
            (&pgvector::L2_DISTANCE, Euclidean, false, Exact),
            (&pgvector::COSINE_DISTANCE, Cosine, false, Exact),
            (&pgvector::INNER_PRODUCT, DotProduct, true, Exact),
            (&pgvector::L2_OPERATOR, Euclidean, false, OfAllRows),
            (&pgvector::COSINE_OPERATOR, Cosine, false, OfAllRows),
            (&pgvector::PRODUCT_OPERATOR, DotProduct, false, OfAllRows),
        ];
        let &(_, metric, descends, accuracy) = ALL.iter().find(|(own, ..)| *own == function)?;
        Some(Distance { metric, descends, accuracy })
    }
}

/// The numbers of a vector in either form.
///
/// # Errors
/// It is NULL, or has a NULL.
pub fn numbers(vector: &Datum) -> Result<Vec<f64>> {
    if let Datum::Floats(floats) = vector {
        return Ok(floats.iter().copied().map(f64::from).collect());
    }
    let mut numbers = vec![0.0; vector.parts()?.len()];
    for (number, element) in numbers.iter_mut().zip(vector.parts()?) {
        *number = match element {
            Datum::Float64(float) => *float,
            Datum::Float32(float) => (*float).into(),
            Datum::Null => return Err(out_of_range("a vector has no NULL elements")),
            _ => return Err(unchecked()),
        };
    }
    Ok(numbers)
}

fn unless_null(of: &[Datum], body: fn(&[Datum]) -> Result<Datum>) -> Result<Datum> {
    if of[..2].iter().any(Datum::is_null) { Ok(Datum::Null) } else { body(of) }
}

fn dot_product(of: &[Datum]) -> Result<Datum> {
    let pair = Pair::of(of)?;
    let [product] = pair.sums(|a, b| [a * b]);
    pair.finite("DOT_PRODUCT", product)
}

fn euclidean(of: &[Datum]) -> Result<Datum> {
    let pair = Pair::of(of)?;
    let [square] = pair.sums(|a, b| [(a - b).powi(2)]);
    pair.finite("EUCLIDEAN_DISTANCE", square.sqrt())
}

fn cosine(of: &[Datum]) -> Result<Datum> {
    let pair = Pair::of(of)?;
    let [one, other, product] = pair.sums(|a, b| [a * a, b * b, a * b]);
    if one == 0.0 || other == 0.0 {
        return Err(out_of_range("COSINE_DISTANCE does not accept a vector of zeros"));
    }
    // If a vector has infinite magnitude, the quotient would be 0, so use NaN.
    let lengths = Some(one.sqrt() * other.sqrt()).filter(|lengths| lengths.is_finite());
    pair.finite("COSINE_DISTANCE", lengths.map_or(f64::NAN, |lengths| 1.0 - product / lengths))
}

/// Two vectors of one length.
struct Pair(Vec<f64>, Vec<f64>);

impl Pair {
    fn of(of: &[Datum]) -> Result<Pair> {
        let length = |vector: &Datum| match vector {
            Datum::Floats(floats) => Ok(floats.len()),
            array => array.parts().map(<[Datum]>::len),
        };
        let (one, other) = (length(&of[0])?, length(&of[1])?);
        if one != other {
            return Err(out_of_range(format!("the vectors have {one} and {other} numbers")));
        }
        Ok(Pair(numbers(&of[0])?, numbers(&of[1])?))
    }

    /// Adds terms for each two numbers. `Iterator::sum` would return -0.0 for empty vectors.
    fn sums<const N: usize>(&self, terms: impl Fn(f64, f64) -> [f64; N]) -> [f64; N] {
        let mut sums = [0.0; N];
        for (a, b) in self.0.iter().zip(&self.1) {
            sums.iter_mut().zip(terms(*a, *b)).for_each(|(sum, term)| *sum += term);
        }
        sums
    }

    /// Refuses a result that is infinite or NaN, if the vectors are finite.
    fn finite(&self, name: &str, result: f64) -> Result<Datum> {
        if result.is_finite() || !self.0.iter().chain(&self.1).all(|number| number.is_finite()) {
            return Ok(float_result(result));
        }
        Err(out_of_range(format!("{name} has no finite result for these vectors")))
    }
}
