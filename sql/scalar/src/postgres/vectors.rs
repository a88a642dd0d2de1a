//! pgvector's type `vector`: its formats, operators and functions. A value is an array of `real`.

use super::signature::{Row, aggregate, shared, strict};
use super::text;
use crate::aggregates::{Accumulator, Aggregate};
use crate::functions::unchecked;
use crate::{Datum, Function, Type};
use std::any::Any;
use std::borrow::Cow;
use tables::postgres::{BaseType, Declared, SqlState};
use tables::vectors::{dot, squared_distance};
use tables::{Error, Result};

const DISTANCE: &str = "vector vector > float8";
const ARITHMETIC: &str = "vector vector > vector";

/// `l2_distance(a, b)`. As in pgvector, an index serves only the operators.
pub static L2_DISTANCE: Function = Function::new("l2_distance", |_, of| euclidean(of));
/// `cosine_distance(a, b)`.
pub static COSINE_DISTANCE: Function = Function::new("cosine_distance", |_, of| cosine(of));
/// `inner_product(a, b)`.
pub static INNER_PRODUCT: Function =
    Function::new("inner_product", |_, of| Ok(product(of)?.into()));
/// `a <-> b`.
pub static L2_OPERATOR: Function = Function::new("<->", |_, of| euclidean(of));
/// `a <=> b`.
pub static COSINE_OPERATOR: Function = Function::new("<=>", |_, of| cosine(of));
/// `a <#> b`, the negative inner product.
pub static PRODUCT_OPERATOR: Function = Function::new("<#>", |_, of| Ok((-product(of)?).into()));

static SUM: Aggregate =
    Aggregate { name: "sum", start: |_| Box::new(Sums::new(false)), skips_null: true };
static AVG: Aggregate =
    Aggregate { name: "avg", start: |_| Box::new(Sums::new(true)), skips_null: true };

pub(super) static ROWS: &[Row] = &[
    shared("l2_distance", DISTANCE, &L2_DISTANCE),
    shared("cosine_distance", DISTANCE, &COSINE_DISTANCE),
    shared("inner_product", DISTANCE, &INNER_PRODUCT),
    shared("<->", DISTANCE, &L2_OPERATOR),
    shared("<=>", DISTANCE, &COSINE_OPERATOR),
    shared("<#>", DISTANCE, &PRODUCT_OPERATOR),
    strict("<+> l1_distance", DISTANCE, |_, of| {
        let [one, other] = pair(of)?;
        let sum = one.iter().zip(&*other).fold(0.0, |sum, (one, other)| sum + (one - other).abs());
        Ok(f64::from(sum).into())
    }),
    strict("+", ARITHMETIC, |_, of| pairwise(of, |one, other| one + other)),
    strict("-", ARITHMETIC, |_, of| pairwise(of, |one, other| one - other)),
    strict("*", ARITHMETIC, |_, of| {
        let [one, other] = pair(of)?;
        if one.iter().zip(&*other).any(|(a, b)| a * b == 0.0 && *a != 0.0 && *b != 0.0) {
            return Err(SqlState::NumericValueOutOfRange.error("value out of range: underflow"));
        }
        pairwise(of, |one, other| one * other)
    }),
    strict("||", ARITHMETIC, |_, of| checked(&[floats(&of[0])?, floats(&of[1])?].concat())),
    strict("vector_dims", "vector > int4", |_, of| Ok((floats(&of[0])?.len() as i64).into())),
    strict("vector_norm", "vector > float8", |_, of| Ok(length(&floats(&of[0])?).into())),
    strict("l2_normalize", "vector > vector", |_, of| {
        let floats = floats(&of[0])?;
        let length = Some(length(&floats)).filter(|length| *length > 0.0).unwrap_or(1.0);
        computed(floats.iter().map(|float| (f64::from(*float) / length) as f32))
    }),
    strict("subvector", "vector int4 int4 > vector", |_, of| {
        let (floats, start, count) = (floats(&of[0])?, of[1].int()?, of[2].int()?);
        let place = |position: i64| (position - 1).clamp(0, floats.len() as i64) as usize;
        checked(floats.get(place(start)..place(start + count)).unwrap_or_default())
    }),
    aggregate("sum", "vector > vector", &SUM),
    aggregate("avg", "vector > vector", &AVG),
];

fn floats(vector: &Datum) -> Result<Cow<'_, [f32]>> {
    if let Datum::Floats(floats) = vector {
        return Ok(Cow::Borrowed(floats));
    }
    let mut floats = vec![0.0; vector.parts()?.len()];
    for (float, element) in floats.iter_mut().zip(vector.parts()?) {
        let Datum::Float32(own) = element else { return Err(unchecked()) };
        *float = *own;
    }
    Ok(Cow::Owned(floats))
}

fn different(one: usize, other: usize) -> Error {
    SqlState::DataException.error(format!("different vector dimensions {one} and {other}"))
}

fn pair(of: &[Datum]) -> Result<[Cow<'_, [f32]>; 2]> {
    let (one, other) = (floats(&of[0])?, floats(&of[1])?);
    if one.len() == other.len() { Ok([one, other]) } else { Err(different(one.len(), other.len())) }
}

fn euclidean(of: &[Datum]) -> Result<Datum> {
    let [one, other] = pair(of)?;
    Ok(f64::from(squared_distance(&one, &other)).sqrt().into())
}

fn product(of: &[Datum]) -> Result<f64> {
    let [one, other] = pair(of)?;
    Ok(dot(&one, &other).into())
}

/// A vector of zeros has the distance NaN.
fn cosine(of: &[Datum]) -> Result<Datum> {
    let [one, other] = pair(of)?;
    let lengths = (f64::from(dot(&one, &one)) * f64::from(dot(&other, &other))).sqrt();
    let similarity = f64::from(dot(&one, &other)) / lengths;
    Ok(if similarity.is_nan() { f64::NAN } else { 1.0 - similarity.clamp(-1.0, 1.0) }.into())
}

fn length(floats: &[f32]) -> f64 {
    floats.iter().map(|float| f64::from(*float) * f64::from(*float)).sum::<f64>().sqrt()
}

fn pairwise(of: &[Datum], combine: fn(f32, f32) -> f32) -> Result<Datum> {
    let [one, other] = pair(of)?;
    computed(one.iter().zip(&*other).map(|(one, other)| combine(*one, *other)))
}

fn computed(floats: impl Iterator<Item = f32>) -> Result<Datum> {
    let floats = Vec::from_iter(floats);
    if floats.iter().all(|float| float.is_finite()) {
        return Ok(Datum::of_floats(&floats));
    }
    Err(SqlState::NumericValueOutOfRange.error("value out of range: overflow"))
}

fn checked(floats: &[f32]) -> Result<Datum> {
    Declared::from(BaseType::Vector).check_vector(floats.iter().copied().map(Some))?;
    Ok(Datum::of_floats(floats))
}

/// Checks that an array of `real` is a value of a type.
pub(super) fn fit(elements: &[Datum], declared: Declared) -> Result<()> {
    let float =
        |element: &Datum| if let Datum::Float32(float) = element { Some(*float) } else { None };
    declared.check_vector(elements.iter().map(float))
}

/// Reads `[1,2,3]`.
pub(super) fn read(written: &str) -> Result<Datum> {
    let invalid = || text::invalid(written, &BaseType::Vector.into());
    let list = written.trim_ascii().strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let list = list.ok_or_else(invalid)?;
    let mut floats = Vec::new();
    for number in list.split(',').map(str::trim_ascii).filter(|_| !list.trim_ascii().is_empty()) {
        let float: f32 = number.parse().map_err(|_| invalid())?;
        if float.is_infinite() && number.contains(|char: char| char.is_ascii_digit()) {
            let message = format!("\"{number}\" is out of range for type vector");
            return Err(SqlState::NumericValueOutOfRange.error(message));
        }
        floats.push(float);
    }
    checked(&floats)
}

/// Appends `[1,2,3]`.
pub(super) fn write(to: &mut String, elements: &[Datum]) -> Result<()> {
    to.push('[');
    for (index, element) in elements.iter().enumerate() {
        to.extend((index > 0).then_some(','));
        text::write(to, element, &Type::Float32, None)?;
    }
    to.push(']');
    Ok(())
}

/// Reads the number of dimensions, two zeros, and the floats. Returns `None` for other bytes.
pub(super) fn read_binary(bytes: &[u8]) -> Option<Result<Datum>> {
    let (&[high, low, 0, 0], rest) = bytes.split_first_chunk()? else { return None };
    let (floats, []) = rest.as_chunks() else { return None };
    let floats = Vec::from_iter(floats.iter().map(|float| f32::from_be_bytes(*float)));
    (floats.len() == usize::from(u16::from_be_bytes([high, low]))).then(|| checked(&floats))
}

pub(super) fn write_binary(to: &mut Vec<u8>, vector: &Datum) -> Result<()> {
    let floats = floats(vector)?;
    to.extend([floats.len() as u16, 0].map(u16::to_be_bytes).as_flattened());
    to.extend(floats.iter().flat_map(|float| float.to_be_bytes()));
    Ok(())
}

/// The state of `sum` and `avg`.
struct Sums {
    sums: Vec<f64>,
    count: u64,
    is_mean: bool,
}

impl Sums {
    fn new(is_mean: bool) -> Sums {
        Sums { sums: Vec::new(), count: 0, is_mean }
    }

    fn add_all(&mut self, terms: impl ExactSizeIterator<Item = f64>, count: u64) -> Result<usize> {
        let grown = if self.count == 0 { terms.len() } else { 0 };
        self.sums.resize(self.sums.len() + grown, 0.0);
        if count > 0 && terms.len() != self.sums.len() {
            return Err(different(self.sums.len(), terms.len()));
        }
        self.sums.iter_mut().zip(terms).for_each(|(sum, term)| *sum += term);
        self.count += count;
        Ok(grown * size_of::<f64>())
    }
}

impl Accumulator for Sums {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        self.add_all(floats(&arguments[0])?.iter().copied().map(f64::from), 1)
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        let later: &Sums = (later as &dyn Any).downcast_ref().ok_or_else(unchecked)?;
        self.add_all(later.sums.iter().copied(), later.count)
    }

    fn result(&self) -> Result<Datum> {
        let divisor = if self.is_mean { self.count as f64 } else { 1.0 };
        let floats = self.sums.iter().map(|sum| (sum / divisor) as f32);
        if self.count == 0 { Ok(Datum::Null) } else { computed(floats) }
    }
}
