//! Math functions that DataFusion lacks, or defines differently.

use super::forms::{FLOATS, Form, INTS, form, out_of_range};
use scalar::functions::legacy::vectors::ARRAY_SUM;
use scalar::functions::{numbers as body, operators};
use scalar::{Datum, Function};
use tables::Type;
use tables::internal::Result;

const INT: Type = Type::Int64;
const FLOAT: Type = Type::Float64;
const FLOAT32: Type = Type::Float32;
const NUMERIC: Type = Type::Numeric;

pub(super) const FORMS: &[Form] = &[
    form("$int_array_sum", &[INTS], FLOAT, &ARRAY_SUM),
    form("is_nan", &[FLOAT], Type::Bool, &body::IS_NAN),
    form("is_inf", &[FLOAT], Type::Bool, &body::IS_INF),
    form("ieee_divide", &[FLOAT, FLOAT], FLOAT, &body::IEEE_DIVIDE),
    form("ieee_divide", &[FLOAT32, FLOAT32], FLOAT32, &body::IEEE_DIVIDE),
    form("safe_add", &[INT, INT], INT, &operators::SAFE_ADD),
    form("safe_add", &[NUMERIC, NUMERIC], NUMERIC, &operators::SAFE_ADD),
    form("safe_add", &[FLOAT, FLOAT], FLOAT, &operators::SAFE_ADD),
    form("safe_subtract", &[INT, INT], INT, &operators::SAFE_SUBTRACT),
    form("safe_subtract", &[NUMERIC, NUMERIC], NUMERIC, &operators::SAFE_SUBTRACT),
    form("safe_subtract", &[FLOAT, FLOAT], FLOAT, &operators::SAFE_SUBTRACT),
    form("safe_multiply", &[INT, INT], INT, &operators::SAFE_MULTIPLY),
    form("safe_multiply", &[NUMERIC, NUMERIC], NUMERIC, &operators::SAFE_MULTIPLY),
    form("safe_multiply", &[FLOAT, FLOAT], FLOAT, &operators::SAFE_MULTIPLY),
    form("safe_divide", &[NUMERIC, NUMERIC], NUMERIC, &operators::SAFE_DIVIDE),
    form("safe_divide", &[FLOAT, FLOAT], FLOAT, &operators::SAFE_DIVIDE),
    form("safe_negate", &[INT], INT, &operators::SAFE_NEGATE),
    form("safe_negate", &[NUMERIC], NUMERIC, &operators::SAFE_NEGATE),
    form("safe_negate", &[FLOAT], FLOAT, &operators::SAFE_NEGATE),
    form("safe_negate", &[FLOAT32], FLOAT32, &operators::SAFE_NEGATE),
    form("$negate", &[INT], INT, &operators::NEGATE),
    form("$negate", &[NUMERIC], NUMERIC, &operators::NEGATE),
    form("$negate", &[FLOAT], FLOAT, &operators::NEGATE),
    form("$negate", &[FLOAT32], FLOAT32, &operators::NEGATE),
    form("round", &[FLOAT], FLOAT, &body::ROUND),
    form("round", &[FLOAT, INT], FLOAT, &body::ROUND),
    form("round", &[FLOAT32], FLOAT32, &body::ROUND),
    form("round", &[FLOAT32, INT], FLOAT32, &body::ROUND),
    form("round", &[NUMERIC], NUMERIC, &body::ROUND),
    form("round", &[NUMERIC, INT], NUMERIC, &body::ROUND),
    form("trunc", &[FLOAT], FLOAT, &body::TRUNC),
    form("trunc", &[FLOAT, INT], FLOAT, &body::TRUNC),
    form("trunc", &[FLOAT32], FLOAT32, &body::TRUNC),
    form("trunc", &[FLOAT32, INT], FLOAT32, &body::TRUNC),
    form("trunc", &[NUMERIC], NUMERIC, &body::TRUNC),
    form("trunc", &[NUMERIC, INT], NUMERIC, &body::TRUNC),
    form("bit_count", &[INT], INT, &body::BIT_COUNT),
    form("bit_reverse", &[INT, Type::Bool], INT, &body::BIT_REVERSE),
    form("sqrt", &[FLOAT], FLOAT, &body::SQRT),
    form("sqrt", &[NUMERIC], NUMERIC, &body::SQRT),
    form("exp", &[FLOAT], FLOAT, &body::EXP),
    form("exp", &[NUMERIC], NUMERIC, &body::EXP),
    form("pow", &[FLOAT, FLOAT], FLOAT, &body::POW),
    form("pow", &[NUMERIC, NUMERIC], NUMERIC, &body::POW),
    form("power", &[FLOAT, FLOAT], FLOAT, &body::POWER),
    form("power", &[NUMERIC, NUMERIC], NUMERIC, &body::POWER),
    form("ln", &[FLOAT], FLOAT, &body::LN),
    form("ln", &[NUMERIC], NUMERIC, &body::LN),
    form("log", &[FLOAT], FLOAT, &body::LOG),
    form("log", &[NUMERIC], NUMERIC, &body::LOG),
    form("log", &[FLOAT, FLOAT], FLOAT, &body::LOG),
    form("log", &[NUMERIC, NUMERIC], NUMERIC, &body::LOG),
    form("log10", &[FLOAT], FLOAT, &body::LOG10),
    form("log10", &[NUMERIC], NUMERIC, &body::LOG10),
    form("acos", &[FLOAT], FLOAT, &body::ACOS),
    form("acosh", &[FLOAT], FLOAT, &body::ACOSH),
    form("asin", &[FLOAT], FLOAT, &body::ASIN),
    form("atanh", &[FLOAT], FLOAT, &body::ATANH),
    form("cosh", &[FLOAT], FLOAT, &body::COSH),
    form("cot", &[FLOAT], FLOAT, &body::COT),
    form("sinh", &[FLOAT], FLOAT, &body::SINH),
    form("euclidean_distance", &[FLOATS, FLOATS], FLOAT, &EUCLIDEAN_DISTANCE),
    form("dot_product", &[FLOATS, FLOATS], FLOAT, &DOT_PRODUCT),
    form("cosine_distance", &[FLOATS, FLOATS], FLOAT, &COSINE_DISTANCE),
];

static EUCLIDEAN_DISTANCE: Function = Function::new("EUCLIDEAN_DISTANCE", |_, of| {
    let pairs = vectors(of)?;
    let distance = pairs.iter().fold(0.0_f64, |sum, (a, b)| sum + (a - b).powi(2)).sqrt();
    of_vectors("EUCLIDEAN_DISTANCE", &pairs, distance)
});

static DOT_PRODUCT: Function = Function::new("DOT_PRODUCT", |_, of| {
    let pairs = vectors(of)?;
    of_vectors("DOT_PRODUCT", &pairs, pairs.iter().fold(0.0_f64, |sum, (a, b)| sum + a * b))
});

static COSINE_DISTANCE: Function = Function::new("COSINE_DISTANCE", |_, of| {
    let pairs = vectors(of)?;
    let mut dot = 0.0_f64;
    let mut one = 0.0_f64;
    let mut other = 0.0_f64;
    for &(a, b) in &pairs {
        (dot, one, other) = (dot + a * b, one + a * a, other + b * b);
    }
    if one == 0.0 || other == 0.0 {
        return Err(out_of_range("COSINE_DISTANCE does not accept a vector of zeros"));
    }
    let lengths = one.sqrt() * other.sqrt();
    let distance = if lengths.is_finite() { 1.0 - dot / lengths } else { f64::NAN };
    of_vectors("COSINE_DISTANCE", &pairs, distance)
});

/// Returns a result, unless it is infinite or NaN although all elements are finite.
fn of_vectors(name: &str, pairs: &[(f64, f64)], result: f64) -> Result<Datum> {
    if result.is_finite() || !pairs.iter().all(|(a, b)| a.is_finite() && b.is_finite()) {
        return Ok(result.into());
    }
    Err(out_of_range(format!("{name} has no finite result for these vectors")))
}

/// Pairs the elements of two vectors.
fn vectors(of: &[Datum]) -> Result<Vec<(f64, f64)>> {
    let one = of[0].parts()?;
    let other = of[1].parts()?;
    if one.len() != other.len() {
        let one = one.len();
        let other = other.len();
        return Err(out_of_range(format!("the vectors have {one} and {other} numbers")));
    }
    let number = |of: &Datum| match of {
        Datum::Null => Err(out_of_range("a vector has no NULL elements")),
        other => other.float(),
    };
    one.iter().zip(other).map(|(a, b)| Ok((number(a)?, number(b)?))).collect()
}
