//! Decodes the columns that a scan needs from stored rows and index entries (Q7).

use super::batch::Batch;
use crate::plan::node::Scan;
use scalar::Datum;
use scalar::Timestamp;
use scalar::postgres::Fixed;
use tables::Result;
use tables::catalog::{Column, Path};
use tables::encoding::key::{decode_part_as, plain_bytes, plain_integer};
use tables::encoding::row::{Cell, Cells};
use tables::{Code, Error, Type};

pub(super) struct Decoder<'s> {
    scan: &'s Scan,
    /// The columns in the key: the slot, the number of the part, and the type.
    in_key: Vec<(usize, usize, &'s Type)>,
    /// The slots of the columns that are not NULL in a row that does not store them.
    missing: Vec<(usize, Datum)>,
    /// Whether rows may be writes of the transaction itself.
    sees_own_writes: bool,
}

impl<'s> Decoder<'s> {
    pub fn new(scan: &'s Scan, path: &'s Path, sees_own_writes: bool) -> Decoder<'s> {
        let mut in_key = Vec::new();
        let mut missing = Vec::new();
        for (slot, scanned) in scan.columns.iter().enumerate() {
            if let Some(part) = path.places()[scanned.position] {
                in_key.push((slot, part, &scan.table.columns()[scanned.position].data_type));
            } else if !path.missing(scanned.position).is_null() {
                missing.push((slot, path.missing(scanned.position).into()));
            }
        }
        Decoder { scan, in_key, missing, sees_own_writes }
    }

    /// Appends a row. Its key must belong to the path, and `parts` are the parts of that key.
    pub fn push(&self, parts: &[&[u8]], value: &[u8], batch: &mut Batch) -> Result<()> {
        let row = batch.push_nulls();
        for (slot, part, data_type) in &self.in_key {
            match plain_integer(parts[*part]) {
                Some(int) if matches!(data_type, Type::Int64) => row[*slot] = Datum::Int64(int),
                _ => row[*slot] = key_part(parts[*part], data_type)?,
            }
        }
        for (slot, value) in &self.missing {
            row[*slot] = value.clone();
        }
        self.unpack(value, row)?;
        let mut read =
            self.scan.columns.iter().zip(&*row).filter(|(scanned, _)| !scanned.is_carried);
        if self.sees_own_writes && read.any(|(_, value)| *value == Datum::PENDING_COMMIT_TIMESTAMP)
        {
            let message =
                "the commit timestamp of this transaction cannot be read before the commit";
            return Err(Error::new(Code::NotAllowed, message));
        }
        Ok(())
    }

    /// Reads the stored value. Its cells and the scan's `by_id` are both sorted by id.
    fn unpack(&self, value: &[u8], row: &mut [Datum]) -> Result<()> {
        let column = |slot: usize| &self.scan.table.columns()[self.scan.columns[slot].position];
        let mut expected = &self.scan.by_id[..];
        let mut cells = Cells::new(value)?;
        while let [(next, slot), later @ ..] = expected {
            // Numbers are the commonest cells. Two slots may want the same one.
            if later.first().is_none_or(|(id, _)| id != next)
                && let Some(number) = cells.read_number(*next)
            {
                put(&mut row[*slot], number, || column(*slot));
                expected = later;
                continue;
            }
            let Some(id) = cells.read_id_from(*next)? else { break };
            if !self.scan.packed.is_empty()
                && let [(own, slot), later @ ..] =
                    &expected[expected.partition_point(|(own, _)| *own < id)..]
                && *own == id
                && self.scan.packed.contains(slot)
                && later.first().is_none_or(|(other, _)| other != own)
                && let Some(floats) = cells.read_floats()
            {
                (row[*slot], expected) = (Datum::Floats(floats.collect()), later);
                continue;
            }
            let mut start = cells.clone();
            let cell = cells.read_value()?;
            while let [(expected_id, slot), later @ ..] = expected
                && *expected_id <= id
            {
                if *expected_id == id {
                    match cell {
                        Cell::Timestamp(micros) => {
                            row[*slot] = Timestamp { micros, nanos: start.peek_nanos() }.into()
                        }
                        Cell::Array(_) if column(*slot).has_nanos => {
                            row[*slot] = (&start.read_exact()?).into()
                        }
                        _ => put(&mut row[*slot], cell, || column(*slot)),
                    }
                }
                expected = later;
            }
        }
        Ok(())
    }
}

/// Each arm writes the slot itself, so that no value is built first and then moved.
#[inline(always)]
fn put<'c>(slot: &mut Datum, cell: Cell<'_>, column: impl Fn() -> &'c Column) {
    match cell {
        Cell::Int64(int) => *slot = Datum::Int64(int),
        Cell::Float64(float) => *slot = Datum::Float64(float),
        Cell::Numeric(units) => *slot = Datum::Numeric(units),
        Cell::Decimal(stored) if let Some(number) = Fixed::decode(stored) => *slot = number.into(),
        Cell::Date(days) => *slot = Datum::Date(days),
        Cell::String(text) if matches!(column().data_type, Type::String(_)) => *slot = text.into(),
        cell => *slot = normal(cell.into(), column()),
    }
}

fn key_part(part: &[u8], data_type: &Type) -> Result<Datum> {
    if let (Type::String(_), Some(Ok(text))) = (data_type, plain_bytes(part).map(str::from_utf8)) {
        return Ok(text.into());
    }
    let value =
        decode_part_as(part, data_type).ok_or_else(|| Error::internal("a key is damaged"))?;
    Ok(Datum::from(&value.recoded(data_type)))
}

/// A value may have been stored before its column changed between STRING and BYTES.
fn normal(value: Datum, column: &Column) -> Datum {
    match (value, &column.data_type) {
        (Datum::String(text), Type::Bytes(_)) => text.as_bytes().into(),
        (Datum::Bytes(bytes), Type::String(_)) => match str::from_utf8(&bytes) {
            Ok(text) => text.into(),
            Err(_) => Datum::Bytes(bytes),
        },
        (array @ Datum::Array(_), expected) if column.has_mixed_arrays => {
            Datum::from(&array.to_value(&expected.into()).recoded(expected))
        }
        (value, _) => value,
    }
}
