//! Rows that do not fit into memory (Q9). They pass through a [`Sorter`].
//!
//! An operator returns the same rows in the same order whether it spills or not, so a plan need not
//! know.

use super::batch::Batch;
use super::memory::Reservation;
use super::{Batches, Run};
use crate::sorter::{Sorted, Sorter, damaged};
use async_stream::try_stream;
use scalar::{Datum, Interval, Timestamp};
use tables::{Error, Result};

/// A batch of spilled rows ends with the row that reaches this size in the file.
pub(super) const BATCH_BYTES: usize = 256 << 10;

/// Rows on their way to a file.
pub(super) struct Spill<'r> {
    sorter: Sorter,
    encoded: Vec<u8>,
    memory: Reservation<'r>,
}

/// Rows on their way back, in the order of their keys.
pub(super) struct Spilled<'r> {
    sorted: Sorted,
    _memory: Reservation<'r>,
}

impl Run {
    /// Whether an operator that holds this many bytes must not grow further.
    pub(super) fn must_spill(&self, bytes: usize) -> bool {
        let is_short = self.plan.settings.spill_bytes.is_some() || self.host.is_short_of_memory();
        is_short && self.run_bytes().is_some_and(|run_bytes| bytes > run_bytes)
    }

    /// The memory of one sort that spills, if the host has a disk.
    pub(super) fn run_bytes(&self) -> Option<usize> {
        self.host.disk().map(|(_, bytes)| self.plan.settings.spill_bytes.unwrap_or(bytes))
    }

    /// Returns an empty sorter, and the memory that it will hold.
    pub(super) fn sorter(&self) -> Result<(Sorter, usize)> {
        let ((disk, _), bytes) = self
            .host
            .disk()
            .zip(self.run_bytes())
            .ok_or_else(|| Error::new(tables::Code::Limit, "spilling was turned off"))?;
        Ok((Sorter::new(disk, bytes), bytes))
    }

    pub(super) fn spill(&self) -> Result<Spill<'_>> {
        let ((sorter, bytes), mut memory) = (self.sorter()?, self.reservation());
        memory.set(bytes)?;
        Ok(Spill { sorter, encoded: Vec::new(), memory })
    }

    /// Returns the rows in order. `keep` sees the key of each.
    pub(super) fn unspill<'r>(
        &'r self,
        spill: Spill<'r>,
        width: usize,
        mut keep: impl FnMut(&[u8]) -> bool + Send + 'r,
    ) -> Batches<'r> {
        Box::pin(try_stream! {
            let mut rows = spill.finish()?;
            let mut row = Vec::new();
            while rows.key().is_some() {
                let (mut batch, mut bytes) = (Batch::new(width), 0);
                while batch.len() < self.batch_rows() && bytes < BATCH_BYTES {
                    let Some(is_kept) = rows.key().map(&mut keep) else { break };
                    bytes += rows.read(&mut row)?;
                    if is_kept {
                        batch.push(row.drain(..));
                    }
                }
                self.pause(batch.len()).await?;
                yield batch;
            }
        })
    }
}

impl<'r> Spill<'r> {
    pub fn push<'v>(&mut self, key: &[u8], row: impl IntoIterator<Item = &'v Datum>) -> Result<()> {
        self.encoded.clear();
        row.into_iter().for_each(|value| encode(&mut self.encoded, value));
        Ok(self.sorter.push(key, &self.encoded)?)
    }

    pub fn finish(mut self) -> Result<Spilled<'r>> {
        let sorted = self.sorter.finish()?;
        self.memory.set(sorted.buffered_bytes())?;
        Ok(Spilled { sorted, _memory: self.memory })
    }
}

impl Spilled<'_> {
    /// The key of the next row.
    pub fn key(&self) -> Option<&[u8]> {
        self.sorted.peek().map(|(key, _)| key)
    }

    /// Replaces `row` by the next one. Returns its size in the file.
    pub fn read(&mut self, row: &mut Vec<Datum>) -> Result<usize> {
        let (_, encoded) = self.sorted.peek().ok_or_else(damaged)?;
        let bytes = encoded.len();
        decode_row(encoded, row)?;
        Ok(self.sorted.advance().map(|()| bytes)?)
    }

    /// Like [`read`](Self::read), for a row that was pushed with its number as a last value.
    pub fn read_numbered(&mut self, row: &mut Vec<Datum>) -> Result<i64> {
        self.read(row)?;
        row.pop().ok_or_else(damaged)?.int()
    }
}

/// Writes a tag and a value. The bytes never outlive the process, so they have no version.
pub(super) fn encode(out: &mut Vec<u8>, value: &Datum) {
    let mut put = |tag: u8, head: &[u8], rest: &[u8]| {
        out.push(tag);
        out.extend_from_slice(head);
        out.extend_from_slice(rest);
    };
    let count = |count: usize| (count as u32).to_le_bytes();
    match value {
        Datum::Null => put(0, &[], &[]),
        Datum::Bool(value) => put(1, &[u8::from(*value)], &[]),
        Datum::Int64(value) => match i16::try_from(*value) {
            Ok(short) => put(2, &short.to_le_bytes(), &[]),
            Err(_) => put(3, &value.to_le_bytes(), &[]),
        },
        Datum::Float32(value) => put(4, &value.to_le_bytes(), &[]),
        Datum::Float64(value) => put(5, &value.to_le_bytes(), &[]),
        Datum::Numeric(value) => put(6, &value.to_le_bytes(), &[]),
        Datum::Date(value) => put(7, &value.to_le_bytes(), &[]),
        Datum::Timestamp(time) => put(8, &time.micros.to_le_bytes(), &time.nanos.to_le_bytes()),
        Datum::Interval(value) => put(9, &value.encode(), &[]),
        Datum::Time(micros) => put(16, &micros.to_le_bytes(), &[]),
        Datum::Fixed { units, scale } => put(18, &units.to_le_bytes(), &scale.to_le_bytes()),
        Datum::Decimal(number) => {
            let bytes = number.encode();
            put(17, &count(bytes.len()), &bytes);
        }
        Datum::Uuid(bytes) => put(10, bytes, &[]),
        Datum::String(text) => put(11, &count(text.len()), text.as_bytes()),
        Datum::Json(text) => put(12, &count(text.len()), text.as_bytes()),
        Datum::Bytes(bytes) => put(13, &count(bytes.len()), bytes),
        Datum::Floats(floats) => encode(out, &Datum::of_floats(floats)),
        Datum::Array(parts) | Datum::Struct(parts) => {
            put(14 + u8::from(matches!(value, Datum::Struct(_))), &count(parts.len()), &[]);
            parts.iter().for_each(|part| encode(out, part));
        }
    }
}

pub(super) fn decode_row(encoded: &[u8], row: &mut Vec<Datum>) -> Result<()> {
    let mut decoder = Decoder(encoded);
    row.clear();
    while !decoder.0.is_empty() {
        row.push(decoder.value().ok_or_else(damaged)?);
    }
    Ok(())
}

struct Decoder<'b>(&'b [u8]);

impl<'b> Decoder<'b> {
    fn value(&mut self) -> Option<Datum> {
        Some(match *self.0.split_off_first()? {
            0 => Datum::Null,
            1 => Datum::Bool(self.take::<1>()? == [1]),
            2 => Datum::Int64(i16::from_le_bytes(self.take()?).into()),
            3 => Datum::Int64(i64::from_le_bytes(self.take()?)),
            4 => Datum::Float32(f32::from_le_bytes(self.take()?)),
            5 => Datum::Float64(f64::from_le_bytes(self.take()?)),
            6 => Datum::Numeric(i128::from_le_bytes(self.take()?)),
            7 => Datum::Date(i32::from_le_bytes(self.take()?)),
            8 => Datum::Timestamp(Timestamp {
                micros: i64::from_le_bytes(self.take()?),
                nanos: u16::from_le_bytes(self.take()?),
            }),
            9 => Datum::Interval(Interval::decode(&self.take::<20>()?)?),
            16 => Datum::Time(i64::from_le_bytes(self.take()?)),
            18 => Datum::Fixed {
                units: i128::from_le_bytes(self.take()?),
                scale: u16::from_le_bytes(self.take()?),
            },
            17 => tables::postgres::Decimal::decode(self.bytes()?).into(),
            10 => Datum::Uuid(self.take()?),
            11 => Datum::String(str::from_utf8(self.bytes()?).ok()?.into()),
            12 => Datum::Json(str::from_utf8(self.bytes()?).ok()?.into()),
            13 => Datum::Bytes(self.bytes()?.into()),
            14 => Datum::Array((0..self.count()?).map(|_| self.value()).collect::<Option<_>>()?),
            15 => Datum::Struct((0..self.count()?).map(|_| self.value()).collect::<Option<_>>()?),
            _ => return None,
        })
    }

    fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.0.split_off(..N)?.try_into().ok()
    }

    fn count(&mut self) -> Option<usize> {
        Some(u32::from_le_bytes(self.take()?) as usize)
    }

    fn bytes(&mut self) -> Option<&'b [u8]> {
        let count = self.count()?;
        self.0.split_off(..count)
    }
}
