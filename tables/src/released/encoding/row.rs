//! The encoding of the columns outside the key.

use crate::convert::{FromLive, Release, ToLive, wraps};
use crate::{Result, Value};
use live::encoding::row::Cell as Live;

pub use live::encoding::row::{CELL_BYTES_MAX, pending};

/// A value that borrows from the encoded row.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Cell<'r> {
    /// See [`Value::Null`].
    Null,
    /// See [`Value::Bool`].
    Bool(bool),
    /// See [`Value::Int64`].
    Int64(i64),
    /// See [`Value::Float64`].
    Float64(f64),
    /// See [`Value::String`].
    String(&'r str),
    /// See [`Value::Bytes`].
    Bytes(&'r [u8]),
    /// See [`Value::Date`].
    Date(i32),
    /// See [`Value::Timestamp`].
    Timestamp(i64),
    /// See [`Value::Float32`].
    Float32(f32),
    /// See [`Value::Numeric`].
    Numeric(i128),
    /// See [`Value::Json`].
    Json(&'r str),
    /// See [`Value::Uuid`].
    Uuid([u8; 16]),
    /// See [`Value::Array`].
    Array(Elements<'r>),
}

/// The encoded elements of an array.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Elements<'r>(live::encoding::row::Elements<'r>);

/// A cursor over the columns of an encoded row. Use it as an iterator, or read and skip columns one
/// by one.
#[derive(Clone)]
pub struct Cells<'r>(live::encoding::row::Cells<'r>);

wraps!(Cells<'r> => live::encoding::row::Cells<'r>);

impl<'r> FromLive<Live<'r>> for Cell<'r> {
    fn from_live(live: Live<'r>) -> Cell<'r> {
        match live {
            Live::Null => Cell::Null,
            Live::Bool(value) => Cell::Bool(value),
            Live::Int64(value) | Live::Time(value) => Cell::Int64(value),
            Live::Float64(value) => Cell::Float64(value),
            Live::Date(value) => Cell::Date(value),
            Live::Timestamp(value) => Cell::Timestamp(value),
            Live::Float32(value) => Cell::Float32(value),
            Live::Numeric(value) => Cell::Numeric(value),
            Live::Uuid(value) => Cell::Uuid(value),
            Live::String(value) => Cell::String(value),
            Live::Bytes(value) | Live::Decimal(value) | Live::Interval(value) => Cell::Bytes(value),
            Live::Json(value) => Cell::Json(value),
            Live::Array(elements) => Cell::Array(Elements(elements)),
        }
    }
}

impl Cell<'_> {
    /// Copies the value.
    pub fn to_value(self) -> Value {
        match self {
            Cell::Null => Value::Null,
            Cell::Bool(value) => Value::Bool(value),
            Cell::Int64(value) => Value::Int64(value),
            Cell::Float64(value) => Value::Float64(value),
            Cell::String(text) => Value::String(text.to_owned()),
            Cell::Bytes(bytes) => Value::Bytes(bytes.to_vec()),
            Cell::Date(days) => Value::Date(days),
            Cell::Timestamp(micros) => Value::Timestamp(micros),
            Cell::Float32(value) => Value::Float32(value),
            Cell::Numeric(units) => Value::Numeric(units),
            Cell::Json(text) => Value::Json(text.to_owned()),
            Cell::Uuid(bytes) => Value::Uuid(bytes),
            Cell::Array(elements) => Value::Array(elements.iter().map(Cell::to_value).collect()),
        }
    }
}

impl<'r> Elements<'r> {
    /// Iterates over the elements. None of them is an array.
    pub fn iter(self) -> impl ExactSizeIterator<Item = Cell<'r>> {
        self.0.iter().map(Cell::from_live)
    }
}

impl<'r> Cells<'r> {
    /// Reads the header of an encoded row.
    pub fn new(row: &'r [u8]) -> Result<Cells<'r>> {
        live::encoding::row::Cells::new(row).release()
    }

    /// Returns the next column's id, or `None` after the last column. The caller must then read or
    /// skip its value.
    pub fn read_id(&mut self) -> Result<Option<u32>> {
        Ok(self.0.read_id()?)
    }

    /// Reads a column value.
    pub fn read_value(&mut self) -> Result<Cell<'r>> {
        self.0.read_value().release()
    }

    /// Skips a column value without validating it.
    pub fn skip_value(&mut self) -> Result<()> {
        Ok(self.0.skip_value()?)
    }
}

impl<'r> Iterator for Cells<'r> {
    type Item = Result<(u32, Cell<'r>)>;

    fn next(&mut self) -> Option<Self::Item> {
        self.0.next().release()
    }
}

/// Encodes columns, which must be sorted by id. The caller must omit any column whose value equals
/// what readers assume for a missing column.
pub fn encode<'v>(columns: impl Iterator<Item = (u32, &'v Value)>) -> Result<Vec<u8>> {
    let columns = Vec::from_iter(columns.map(|(id, value)| (id, value.to_live())));
    Ok(live::encoding::row::encode(columns.iter().map(|(id, value)| (*id, value)))?)
}
