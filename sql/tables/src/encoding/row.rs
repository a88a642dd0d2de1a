//! Encodes the columns outside the primary key, with their ids.
//!
//! ```text
//! version:u8  (column:varint  tag:u8  value)*      columns in ascending order of id
//! ```
//!
//! NULL columns are omitted, so adding or dropping a column does not rewrite any rows. A reader
//! skips unknown ids, and returns NULL for missing ids. If a column was added with a value for
//! existing rows, a missing id stands for that value, and NULL is stored with an explicit tag
//! (level 3). Fixed-size values are little endian. Strings and bytes are prefixed with their length
//! as a varint.
//!
//! Values with tag `09` or higher (level 3) are always prefixed with their length. This lets a
//! reader skip values in dropped columns even if it does not know their type. An array is encoded
//! as a varint count, followed by each element's tag and value.

use crate::value::{Decimal, Interval, Timestamp, Value};
use crate::{Error, ErrorKind, Result};

const VERSION: u8 = 1;
/// The maximum size of a column value, in bytes (as in Cloud Spanner).
pub const CELL_BYTES_MAX: usize = 10 << 20;

const TAG_NULL: u8 = 0;
const TAG_FALSE: u8 = 1;
const TAG_TRUE: u8 = 2;
const TAG_INT64: u8 = 3;
const TAG_FLOAT64: u8 = 4;
const TAG_STRING: u8 = 5;
const TAG_BYTES: u8 = 6;
const TAG_DATE: u8 = 7;
const TAG_TIMESTAMP: u8 = 8;
const TAG_FLOAT32: u8 = 9;
const TAG_NUMERIC: u8 = 10;
const TAG_JSON: u8 = 11;
const TAG_UUID: u8 = 12;
const TAG_ARRAY: u8 = 13;
/// Microseconds, and nanoseconds from 1 to 999 (level 5).
const TAG_NANOS: u8 = 14;
/// This tag and the next two need level 6.
const TAG_DECIMAL: u8 = 15;
const TAG_TIME: u8 = 16;
const TAG_INTERVAL: u8 = 17;

/// Encodes columns, which must be sorted by id. The caller must omit any column whose value equals
/// what readers assume for a missing column.
///
/// # Errors
/// `Limit` if a value is too large.
pub fn encode<'v>(columns: impl Iterator<Item = (u32, &'v Value)>) -> Result<Vec<u8>> {
    // Room for a short value in each column saves most reallocations.
    let mut bytes = Vec::with_capacity(8 * (1 + columns.size_hint().1.unwrap_or(0)));
    bytes.push(VERSION);
    for (column, value) in columns {
        write_varint(&mut bytes, u64::from(column));
        write_value(&mut bytes, value)?;
    }
    Ok(bytes)
}

/// Returns the byte offsets of the timestamps that the commit replaces
/// ([`Value::PENDING_COMMIT_TIMESTAMP`]).
pub fn pending(row: &[u8]) -> Vec<u32> {
    let Ok(mut cells) = Cells::new(row) else { return Vec::new() };
    let mut places = Vec::new();
    while let Some(Ok((_, cell))) = cells.next() {
        if matches!(cell, Cell::Timestamp(i64::MAX)) {
            places.push((row.len() - cells.rest.len() - size_of::<i64>()) as u32);
        }
    }
    places
}

fn write_value(bytes: &mut Vec<u8>, value: &Value) -> Result<()> {
    match value {
        Value::Null => bytes.push(TAG_NULL),
        Value::Bool(false) => bytes.push(TAG_FALSE),
        Value::Bool(true) => bytes.push(TAG_TRUE),
        Value::Int64(value) => {
            bytes.push(TAG_INT64);
            bytes.extend_from_slice(&value.to_le_bytes());
        }
        Value::Float64(value) => {
            bytes.push(TAG_FLOAT64);
            bytes.extend_from_slice(&value.to_le_bytes());
        }
        Value::String(text) => write_text(bytes, TAG_STRING, text.as_bytes())?,
        Value::Bytes(value) => write_text(bytes, TAG_BYTES, value)?,
        Value::Date(days) => {
            bytes.push(TAG_DATE);
            bytes.extend_from_slice(&days.to_le_bytes());
        }
        Value::Timestamp(Timestamp { micros, nanos: 0 }) => {
            bytes.push(TAG_TIMESTAMP);
            bytes.extend_from_slice(&micros.to_le_bytes());
        }
        Value::Timestamp(Timestamp { micros, nanos }) => {
            write_text(
                bytes,
                TAG_NANOS,
                &[&micros.to_le_bytes()[..], &nanos.to_le_bytes()].concat(),
            )?;
        }
        Value::Float32(value) => write_text(bytes, TAG_FLOAT32, &value.to_le_bytes())?,
        Value::Numeric(units) => write_text(bytes, TAG_NUMERIC, &units.to_le_bytes())?,
        Value::Json(text) => write_text(bytes, TAG_JSON, text.as_bytes())?,
        Value::Uuid(value) => write_text(bytes, TAG_UUID, value)?,
        Value::Array(elements) => {
            let mut array = Vec::new();
            write_varint(&mut array, elements.len() as u64);
            for element in elements {
                if let Value::Array(_) = element {
                    return Err(Error::type_error("an array cannot contain arrays"));
                }
                write_value(&mut array, element)?;
            }
            write_text(bytes, TAG_ARRAY, &array)?;
        }
        Value::Decimal(number) => write_text(bytes, TAG_DECIMAL, &number.encode())?,
        Value::Time(micros) => write_text(bytes, TAG_TIME, &micros.to_le_bytes())?,
        Value::Interval(interval) => write_text(bytes, TAG_INTERVAL, &interval.encode())?,
        Value::Struct(_) => return Err(Error::type_error("a column cannot contain a STRUCT")),
    }
    Ok(())
}

fn write_text(bytes: &mut Vec<u8>, tag: u8, text: &[u8]) -> Result<()> {
    if text.len() > CELL_BYTES_MAX {
        return Err(Error::new(
            ErrorKind::Limit,
            format!("a value is {} bytes long; the limit is {CELL_BYTES_MAX}", text.len()),
        ));
    }
    bytes.push(tag);
    write_varint(bytes, text.len() as u64);
    bytes.extend_from_slice(text);
    Ok(())
}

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
    /// The microseconds of a [`Value::Timestamp`]. [`Cells::read_exact`] also has the nanoseconds.
    Timestamp(i64),
    /// See [`Value::Float32`].
    Float32(f32),
    /// See [`Value::Numeric`].
    Numeric(i128),
    /// See [`Value::Json`].
    Json(&'r str),
    /// See [`Value::Uuid`].
    Uuid([u8; 16]),
    /// The stored form of a [`Value::Decimal`].
    Decimal(&'r [u8]),
    /// See [`Value::Time`].
    Time(i64),
    /// The stored form of a [`Value::Interval`].
    Interval(&'r [u8]),
    /// See [`Value::Array`].
    Array(Elements<'r>),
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
            Cell::Timestamp(micros) => Value::from_micros(micros),
            Cell::Float32(value) => Value::Float32(value),
            Cell::Numeric(units) => Value::Numeric(units),
            Cell::Json(text) => Value::Json(text.to_owned()),
            Cell::Uuid(bytes) => Value::Uuid(bytes),
            Cell::Decimal(bytes) => Decimal::decode(bytes).into(),
            Cell::Time(micros) => Value::Time(micros),
            Cell::Interval(bytes) => Interval::decode(bytes).map_or(Value::Null, Value::Interval),
            Cell::Array(elements) => Value::Array(elements.iter().map(Cell::to_value).collect()),
        }
    }
}

/// The encoded elements of an array.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Elements<'r> {
    count: usize,
    bytes: &'r [u8],
}

impl<'r> Elements<'r> {
    /// Validates an array's elements. Returns `None` if the array is damaged.
    fn new(array: &'r [u8]) -> Option<Elements<'r>> {
        let mut cells = Cells { rest: array };
        let count = usize::try_from(cells.take_varint()?).ok()?;
        let elements = Elements { count, bytes: cells.rest };
        for _ in 0..count {
            cells.take_scalar()?;
        }
        cells.rest.is_empty().then_some(elements)
    }

    /// Iterates over the elements. None of them is an array.
    pub fn iter(self) -> impl ExactSizeIterator<Item = Cell<'r>> {
        let mut cells = Cells { rest: self.bytes };
        (0..self.count).map(move |_| cells.take_scalar().expect("checked when it was read"))
    }
}

/// A cursor over the columns of an encoded row. Use it as an iterator, or read and skip columns one
/// by one.
#[derive(Clone)]
pub struct Cells<'r> {
    rest: &'r [u8],
}

impl<'r> Cells<'r> {
    /// Reads the header of an encoded row.
    ///
    /// # Errors
    /// `Internal` if the encoding version is unknown.
    #[inline]
    pub fn new(row: &'r [u8]) -> Result<Cells<'r>> {
        match row.split_first() {
            Some((&VERSION, rest)) => Ok(Cells { rest }),
            Some((version, _)) => {
                Err(Error::internal(format!("a row has the unknown encoding version {version}")))
            }
            None => Err(damaged()),
        }
    }

    /// Returns the next column's id, or `None` after the last column. The caller must then read or
    /// skip its value.
    ///
    /// # Errors
    /// `Internal` if the row is damaged.
    #[inline]
    pub fn read_id(&mut self) -> Result<Option<u32>> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        let id = self.take_varint().and_then(|id| u32::try_from(id).ok());
        id.map(Some).ok_or_else(damaged)
    }

    /// Like [`read_id`](Self::read_id), but first skips the columns with ids below `least`.
    ///
    /// # Errors
    /// `Internal` if the row is damaged.
    #[inline]
    pub fn read_id_from(&mut self, least: u32) -> Result<Option<u32>> {
        // The compiler keeps this copy in registers.
        let mut cells = Cells { rest: self.rest };
        let mut id = cells.read_id()?;
        while id.is_some_and(|id| id < least) {
            cells.skip_value()?;
            id = cells.read_id()?;
        }
        self.rest = cells.rest;
        Ok(id)
    }

    /// Reads a column value.
    ///
    /// # Errors
    /// `Internal` if the row is damaged.
    #[inline]
    pub fn read_value(&mut self) -> Result<Cell<'r>> {
        self.take_value().ok_or_else(damaged)
    }

    /// Reads the next column if it has this id, and is an INT64 or a FLOAT64.
    #[inline]
    pub fn read_number(&mut self, id: u32) -> Option<Cell<'r>> {
        let (&[own @ ..0x80, tag, bytes @ ..], rest) = self.rest.split_first_chunk::<10>()? else {
            return None;
        };
        let cell = match tag {
            _ if u32::from(own) != id => return None,
            TAG_INT64 => Cell::Int64(i64::from_le_bytes(bytes)),
            TAG_FLOAT64 => Cell::Float64(f64::from_le_bytes(bytes)),
            _ => return None,
        };
        self.rest = rest;
        Some(cell)
    }

    /// Reads the next value if it is an array of FLOAT32 without NULL.
    pub fn read_floats(&mut self) -> Option<impl ExactSizeIterator<Item = f32> + use<'r>> {
        let mut cells = Cells { rest: self.rest.strip_prefix(&[TAG_ARRAY])? };
        let floats = proto::vectors::narrow_floats(cells.take_text()?)?;
        self.rest = cells.rest;
        Some(floats)
    }

    /// The nanoseconds that [`read_value`](Self::read_value) leaves out of the next value.
    #[inline]
    pub fn peek_nanos(&self) -> u16 {
        match self.rest.first_chunk::<12>() {
            Some([TAG_NANOS, .., low, high]) => u16::from_le_bytes([*low, *high]),
            _ => 0,
        }
    }

    /// Reads and copies a column value, with the nanoseconds of its timestamps.
    ///
    /// # Errors
    /// The row is damaged.
    pub fn read_exact(&mut self) -> Result<Value> {
        let nanos = self.peek_nanos();
        Ok(match self.read_value()? {
            Cell::Timestamp(micros) => Value::Timestamp(Timestamp { micros, nanos }),
            Cell::Array(Elements { count, bytes }) => {
                let mut elements = Cells { rest: bytes };
                Value::Array((0..count).map(|_| elements.read_exact()).collect::<Result<_>>()?)
            }
            cell => cell.to_value(),
        })
    }

    /// Skips a column value without validating it.
    ///
    /// # Errors
    /// `Internal` if the row is damaged.
    #[inline]
    pub fn skip_value(&mut self) -> Result<()> {
        self.pass_value().ok_or_else(damaged)
    }

    fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (taken, rest) = self.rest.split_first_chunk::<N>()?;
        self.rest = rest;
        Some(*taken)
    }

    #[inline]
    fn take_text(&mut self) -> Option<&'r [u8]> {
        let length = usize::try_from(self.take_varint()?).ok()?;
        let (taken, rest) = self.rest.split_at_checked(length)?;
        self.rest = rest;
        Some(taken)
    }

    #[inline]
    fn take_varint(&mut self) -> Option<u64> {
        let mut value = 0u64;
        for shift in (0..64).step_by(7) {
            let [byte] = self.take::<1>()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Some(value);
            }
        }
        None
    }

    #[inline]
    fn take_value(&mut self) -> Option<Cell<'r>> {
        if self.rest.first() != Some(&TAG_ARRAY) {
            return self.take_scalar();
        }
        self.take::<1>()?;
        Elements::new(self.take_text()?).map(Cell::Array)
    }

    #[inline]
    fn pass_value(&mut self) -> Option<()> {
        let [tag] = self.take::<1>()?;
        let length = match proto::filter::fixed_length(tag) {
            Some(length) => length,
            None => usize::try_from(self.take_varint()?).ok()?,
        };
        self.rest = self.rest.get(length..)?;
        Some(())
    }

    /// Reads the tag and the value of anything but an array.
    #[inline]
    fn take_scalar(&mut self) -> Option<Cell<'r>> {
        let [tag] = self.take::<1>()?;
        Some(match tag {
            TAG_NULL => Cell::Null,
            TAG_FALSE => Cell::Bool(false),
            TAG_TRUE => Cell::Bool(true),
            TAG_INT64 => Cell::Int64(i64::from_le_bytes(self.take()?)),
            TAG_FLOAT64 => Cell::Float64(f64::from_le_bytes(self.take()?)),
            TAG_STRING => Cell::String(std::str::from_utf8(self.take_text()?).ok()?),
            TAG_BYTES => Cell::Bytes(self.take_text()?),
            TAG_DATE => Cell::Date(i32::from_le_bytes(self.take()?)),
            TAG_TIMESTAMP => Cell::Timestamp(i64::from_le_bytes(self.take()?)),
            TAG_FLOAT32 => Cell::Float32(f32::from_le_bytes(self.take_text()?.try_into().ok()?)),
            TAG_NUMERIC => Cell::Numeric(i128::from_le_bytes(self.take_text()?.try_into().ok()?)),
            TAG_JSON => Cell::Json(std::str::from_utf8(self.take_text()?).ok()?),
            TAG_UUID => Cell::Uuid(self.take_text()?.try_into().ok()?),
            TAG_NANOS => Cell::Timestamp(i64::from_le_bytes(*self.take_text()?.first_chunk()?)),
            TAG_DECIMAL => Cell::Decimal(self.take_text()?),
            TAG_TIME => Cell::Time(i64::from_le_bytes(self.take_text()?.try_into().ok()?)),
            TAG_INTERVAL => {
                Cell::Interval(self.take_text().filter(|bytes| Interval::decode(bytes).is_some())?)
            }
            TAG_ARRAY => return None,
            // A value with an unknown tag belongs to a dropped column. If the table still had the
            // column, this program would have rejected the table.
            _ => {
                self.take_text()?;
                Cell::Null
            }
        })
    }
}

impl<'r> Iterator for Cells<'r> {
    type Item = Result<(u32, Cell<'r>)>;

    fn next(&mut self) -> Option<Self::Item> {
        let id = self.read_id().transpose()?;
        let column = id.and_then(|id| Ok((id, self.read_value()?)));
        if column.is_err() {
            self.rest = &[];
        }
        Some(column)
    }
}

fn damaged() -> Error {
    Error::internal("a row is damaged: it cannot be decoded")
}

fn write_varint(bytes: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        bytes.push((value as u8) | 0x80);
        value >>= 7;
    }
    bytes.push(value as u8);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::tests::values;
    use proptest::prelude::*;
    use proto::filter::{Filter, Test};

    fn decode(row: &[u8]) -> Result<Vec<(u32, Value)>> {
        Cells::new(row)?.map(|cell| cell.map(|(id, cell)| (id, cell.to_value()))).collect()
    }

    /// Decodes the columns with odd ids, and skips the others.
    fn decode_odd(row: &[u8]) -> Result<Vec<(u32, Value)>> {
        let mut cells = Cells::new(row)?;
        let mut found = Vec::new();
        while let Some(id) = cells.read_id()? {
            match id % 2 {
                0 => cells.skip_value()?,
                _ => found.push((id, cells.read_value()?.to_value())),
            }
        }
        Ok(found)
    }

    proptest! {
        #[test]
        fn decodes_to_itself(columns in proptest::collection::btree_map(any::<u32>(), values(), 0..8)) {
            let row = encode(columns.iter().map(|(id, value)| (*id, value))).expect("small");
            let mut columns: Vec<(u32, Value)> = columns.into_iter().collect();
            prop_assert_eq!(&decode(&row).expect("own row"), &columns);
            columns.retain(|(id, _)| id % 2 == 1);
            prop_assert_eq!(decode_odd(&row).expect("own row"), columns);
        }

        /// Servers read rows with their own code (R9).
        #[test]
        fn a_filter_finds_the_value_behind_any_other(before in values(), value in values()) {
            let row = encode([(1, &before), (200, &value)].into_iter()).expect("small");
            let keeps = |test| Filter::new([(200, test)]).keeps(&row);
            let integer = |own: i128| Some((Test::Between(own, own), Test::Between(1, 0)));
            let text = |own: &[u8]| {
                Some((Test::OneOf(vec![own.to_vec().into()]), Test::OneOf(Vec::new())))
            };
            let tests = match &value {
                Value::Int64(int) | Value::Timestamp(Timestamp { micros: int, nanos: 0 }) => integer((*int).into()),
                Value::Date(days) => integer((*days).into()),
                Value::Numeric(units) => integer(*units),
                Value::String(own) => text(own.as_bytes()),
                Value::Bytes(own) => text(own),
                _ => None,
            };
            match tests {
                Some((passed, failed)) => prop_assert!(keeps(passed) && !keeps(failed)),
                None => prop_assert!(keeps(Test::Between(1, 0)) && keeps(Test::OneOf(Vec::new()))),
            }
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes in proptest::collection::vec(any::<u8>(), 0..60)) {
            let _ = decode(&bytes);
            let _ = decode(&[&[VERSION], &bytes[..]].concat());
            let _ = decode_odd(&[&[VERSION], &bytes[..]].concat());
        }
    }

    #[test]
    fn null_can_be_stored_and_large_values_are_refused() {
        let row = encode([(1, &Value::Null), (2, &Value::Bool(true))].into_iter()).expect("small");
        assert_eq!(decode(&row), Ok(vec![(1, Value::Null), (2, Value::Bool(true))]));
        let large = Value::Bytes(vec![0; CELL_BYTES_MAX + 1]);
        assert_eq!(encode([(1, &large)].into_iter()).expect_err("large").kind(), ErrorKind::Limit);
        let half = Value::Bytes(vec![0; CELL_BYTES_MAX / 2]);
        let large = Value::Array(vec![half.clone(), half]);
        assert_eq!(encode([(1, &large)].into_iter()).expect_err("large").kind(), ErrorKind::Limit);
    }

    #[test]
    fn values_of_later_levels_are_skipped() {
        let mut row = encode([(1, &Value::Bool(true))].into_iter()).expect("small");
        row.extend_from_slice(&[2, 0x1e, 3, 9, 9, 9, 3, TAG_TRUE]);
        let expected = vec![(1, Value::Bool(true)), (2, Value::Null), (3, Value::Bool(true))];
        assert_eq!(decode(&row), Ok(expected));
    }

    #[test]
    fn an_array_has_no_arrays() {
        let nested = Value::Array(vec![Value::Array(vec![])]);
        assert_eq!(encode([(1, &nested)].into_iter()).expect_err("nested").kind(), ErrorKind::Type);
        let damaged = [VERSION, 1, TAG_ARRAY, 4, 1, TAG_ARRAY, 1, 0];
        assert!(decode(&damaged).is_err());
    }
}
