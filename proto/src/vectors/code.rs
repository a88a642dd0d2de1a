//! A vector with a byte for each dimension. The encoding is frozen.
//!
//! ```text
//! least:f32  step:f32  error:f32  length:f32  byte …        little endian
//! ```
//! A byte stands for `least + step × byte`. These numbers form a vector of that `length`, which lies
//! at most `error` away from the original.

use crate::filter::{take_value, take_varint};

const HEAD_BYTES: usize = 16;

pub(super) struct Code<'c> {
    least: f32,
    step: f32,
    pub error: f32,
    pub length: f32,
    bytes: &'c [u8],
}

/// Encodes a finite vector. If it exceeds `f32`, the error is infinite.
pub fn encode(vector: &[f64]) -> Vec<u8> {
    let clamped = |float: f64| float.clamp(f32::MIN.into(), f32::MAX.into());
    let least = clamped(vector.iter().copied().reduce(f64::min).unwrap_or(0.0)) as f32;
    let most = clamped(vector.iter().copied().reduce(f64::max).unwrap_or(0.0));
    let step = ((most - f64::from(least)).max(0.0) / 255.0) as f32;
    // A conversion saturates, and turns the NaN of a zero step into 0.
    let byte = |float: &f64| ((float - f64::from(least)) / f64::from(step) + 0.5) as u8;
    let bytes = Vec::from_iter(vector.iter().map(byte));

    let code = Code { least, step, error: 0.0, length: 0.0, bytes: &bytes };
    let (mut error, mut length) = (0.0, 0.0);
    for (float, byte) in vector.iter().zip(&bytes) {
        let decoded = f64::from(code.decode(*byte));
        error += (float - decoded) * (float - decoded);
        length += decoded * decoded;
    }
    let [error, length] = [error, length].map(|square: f64| (square.sqrt() as f32).next_up());
    [[least, step, error, length].map(f32::to_le_bytes).as_flattened(), &bytes].concat()
}

/// The vector that a column of an entry stands for. Returns `None` if the column has no code.
pub fn decode(entry: &[u8], column: u32) -> Option<Vec<f32>> {
    let mut cell = super::cell_of(entry, column)?;
    take_varint(&mut cell)?;
    let (super::TAG_BYTES, bytes) = take_value(&mut cell)? else { return None };
    let code = Code::read(bytes, bytes.len().checked_sub(HEAD_BYTES)?)?;
    Some(code.bytes.iter().map(|byte| code.decode(*byte)).collect())
}

impl<'c> Code<'c> {
    pub fn read(code: &'c [u8], dimensions: usize) -> Option<Code<'c>> {
        let (head, bytes) = code.split_first_chunk::<HEAD_BYTES>()?;
        let float = |index: usize| f32::from_le_bytes(head.as_chunks().0[index]);
        let [least, step, error, length] = std::array::from_fn(float);
        (bytes.len() == dimensions).then_some(Code { least, step, error, length, bytes })
    }

    #[inline(always)]
    fn decode(&self, byte: u8) -> f32 {
        self.least + self.step * f32::from(byte)
    }

    /// Replaces the contents of `to`. The compiler vectorises this loop, but no sum over bytes.
    pub fn unpack(&self, to: &mut Vec<f32>) {
        to.clear();
        to.extend(self.bytes.iter().map(|byte| self.decode(*byte)));
    }
}
