//! How near a stored vector is to a query, within certain bounds (N9, N10).
//!
//! A row stores a vector as an array of floats, and an index entry as a [code](encode). Servers and
//! clients compute the same [`Bounds`] for both, and keep a [`Shortlist`] of what may be nearest.
//! The client then sorts those rows by the statement's own function.

mod code;
mod kernels;
mod shortlist;
#[cfg(test)]
mod tests;

pub use code::{decode, encode};
pub use kernels::{dot, squared_distance};
pub use shortlist::Shortlist;

use crate::filter::{ROW_VERSION, split_cell, take_value, take_varint};
use crate::keys::Value;
use crate::plant::has_fault;
use crate::plants;
use code::Code;
use serde::{Deserialize, Serialize};

/// `tables::encoding::row` defines the tags.
const TAG_FLOAT64: u8 = 4;
const TAG_BYTES: u8 = 6;
const TAG_FLOAT32: u8 = 9;
const TAG_ARRAY: u8 = 13;

/// The lengths of vectors whose squares neither overflow nor vanish as `f32`.
const LENGTHS: std::ops::Range<f64> = 1e-12..1e15;
/// More than the length that a vector loses when its squares underflow.
const UNDERFLOW: f64 = 1e-18;

/// What makes a vector near.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Metric {
    /// A short distance.
    Euclidean,
    /// A small angle.
    Cosine,
    /// A large dot product.
    DotProduct,
}

/// A vector whose neighbours are wanted, as a request has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Query {
    metric: Metric,
    /// Little-endian `f32`s.
    floats: Value,
}

/// A [`Query`] that is ready to measure.
#[derive(Clone, Debug)]
pub struct Ruler {
    metric: Metric,
    /// Under cosine, they have the length 1.
    floats: Vec<f32>,
    length: f64,
    /// Bounds the relative error of a sum: that of this module, and that of a statement's function.
    rounding: f64,
    /// The vector that is being measured.
    unpacked: Vec<f32>,
}

/// The least and the greatest possible rank of a vector. A nearer one has a lower rank.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Bounds {
    /// The least.
    pub low: f64,
    /// The greatest.
    pub high: f64,
}

impl Bounds {
    /// The bounds of a vector that may lie anywhere.
    pub const UNKNOWN: Bounds = Bounds { low: f64::NEG_INFINITY, high: f64::INFINITY };
}

impl Query {
    /// Returns `None` if no bounds hold: the vector is not finite, is huge, or has no direction.
    pub fn new(metric: Metric, vector: &[f64]) -> Option<Query> {
        let length = length_of(vector);
        let is_usable = LENGTHS.contains(&length) || metric != Metric::Cosine && length < 1.0;
        let scale = if metric == Metric::Cosine { length } else { 1.0 };
        let bytes = vector.iter().flat_map(|float| ((float / scale) as f32).to_le_bytes());
        is_usable.then(|| Query { metric, floats: Vec::from_iter(bytes).into() })
    }

    /// Prepares the query.
    pub fn ruler(&self) -> Ruler {
        let floats = floats_of(&self.floats);
        Ruler {
            metric: self.metric,
            length: f64::from(dot(&floats, &floats)).sqrt() + UNDERFLOW,
            rounding: (floats.len() / kernels::LANES + 40) as f64 * 2.0 * f64::from(f32::EPSILON),
            floats,
            unpacked: Vec::new(),
        }
    }
}

impl Ruler {
    /// The number of dimensions.
    pub fn dimensions(&self) -> usize {
        self.floats.len()
    }

    /// A rank without bounds, which is enough to choose among centroids.
    pub fn rank(&self, vector: &[f32]) -> f32 {
        match self.metric {
            Metric::DotProduct => -dot(&self.floats, vector),
            Metric::Euclidean | Metric::Cosine => squared_distance(&self.floats, vector),
        }
    }

    /// Measures a column of a stored row or entry. Returns `None` unless it has a finite vector with
    /// the query's dimensions.
    pub fn measure_column(&mut self, row: &[u8], column: u32) -> Option<Bounds> {
        self.measure(cell_of(row, column)?)
    }

    /// The same for one cell: an id, a tag and a value.
    pub(crate) fn measure(&mut self, mut cell: &[u8]) -> Option<Bounds> {
        take_varint(&mut cell)?;
        let (rank, error) = match take_value(&mut cell)? {
            (TAG_BYTES, code) => self.of_code(&Code::read(code, self.floats.len())?),
            (TAG_ARRAY, array) => self.of_array(array)?,
            _ => return None,
        };
        (rank + error).is_finite().then_some(Bounds { low: rank - error, high: rank + error })
    }

    /// Under cosine a code has the length 1, so its distance grows with its angle.
    fn of_code(&mut self, code: &Code<'_>) -> (f64, f64) {
        code.unpack(&mut self.unpacked);
        let error = if has_fault(plants::ERROR_IGNORED) { 0.0 } else { code.error.into() };
        if self.metric == Metric::DotProduct {
            let length = f64::from(code.length) + error + UNDERFLOW;
            let product = f64::from(dot(&self.floats, &self.unpacked));
            return (-product, self.length * (error + self.rounding * length));
        }
        let (distance, rounding) = self.rooted(squared_distance(&self.floats, &self.unpacked));
        (distance, rounding + error)
    }

    fn of_array(&mut self, array: &[u8]) -> Option<(f64, f64)> {
        unpack(array, &mut self.unpacked).filter(|()| self.unpacked.len() == self.floats.len())?;
        let (query, vector) = (&self.floats, &self.unpacked);
        if self.metric == Metric::Euclidean {
            return Some(self.rooted(squared_distance(query, vector)));
        }
        let (product, length) =
            (f64::from(dot(query, vector)), f64::from(dot(vector, vector)).sqrt());
        if self.metric == Metric::DotProduct {
            return Some((-product, self.rounding * self.length * (length + UNDERFLOW)));
        }
        LENGTHS.contains(&length).then(|| (-product / length, 2.0 * self.rounding))
    }

    /// A distance and its error. Each of the two vectors may have been rounded to `f32`.
    fn rooted(&self, squared: f32) -> (f64, f64) {
        let distance = f64::from(squared).sqrt();
        let narrowing = 2.0 * f64::from(f32::EPSILON) * self.length;
        (distance, self.rounding * distance + narrowing + UNDERFLOW)
    }
}

fn cell_of(row: &[u8], column: u32) -> Option<&[u8]> {
    let mut rest = row.strip_prefix(&[ROW_VERSION])?;
    loop {
        let (id, cell, later) = split_cell(rest)?;
        if id == u64::from(column) {
            return Some(cell);
        }
        rest = later;
    }
}

/// The Euclidean length.
pub fn length_of(vector: &[f64]) -> f64 {
    vector.iter().map(|float| float * float).sum::<f64>().sqrt()
}

/// Reads little-endian floats.
pub fn floats_of(bytes: &[u8]) -> Vec<f32> {
    bytes.as_chunks().0.iter().map(|float| f32::from_le_bytes(*float)).collect()
}

/// Reads a stored array of FLOAT32 that has no NULL. Returns `None` for any other.
pub fn narrow_floats(mut array: &[u8]) -> Option<impl ExactSizeIterator<Item = f32>> {
    let count = take_varint(&mut array)?;
    let (cells, []) = array.as_chunks::<6>() else { return None };
    let is_whole = cells.iter().fold(true, |all, cell| all & (cell[..2] == [TAG_FLOAT32, 4]));
    let floats = cells.iter().map(|[_, _, float @ ..]| f32::from_le_bytes(*float));
    (is_whole && count == cells.len() as u64).then_some(floats)
}

/// Reads a stored array of FLOAT32 or FLOAT64 that has no NULL.
fn unpack(mut array: &[u8], to: &mut Vec<f32>) -> Option<()> {
    to.clear();
    if let Some(floats) = narrow_floats(array) {
        to.extend(floats);
        return Some(());
    }
    let count = take_varint(&mut array)?;
    let (cells, []) = array.as_chunks::<9>() else { return None };
    to.extend(cells.iter().map(|[_, float @ ..]| f64::from_le_bytes(*float) as f32));
    (count == cells.len() as u64 && cells.iter().all(|cell| cell[0] == TAG_FLOAT64)).then_some(())
}
