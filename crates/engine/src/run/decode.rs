//! Decodes the columns that a scan needs from stored rows and index entries (Q7).

use super::batch::Batch;
use crate::plan::node::Scan;
use scalar::Datum;
use tables::catalog::{Column, Path};
use tables::encoding::key::{decode_part_as, plain_bytes};
use tables::encoding::row::{Cell, Cells};
use tables::internal::Result;
use tables::{Code, Error, Type, Value};

pub(super) struct Decoder<'s> {
    scan: &'s Scan,
    path: &'s Path,
    /// Whether rows may be writes of the transaction itself.
    sees_own_writes: bool,
}

impl<'s> Decoder<'s> {
    pub fn new(scan: &'s Scan, path: &'s Path, sees_own_writes: bool) -> Decoder<'s> {
        Decoder { scan, path, sees_own_writes }
    }

    /// Appends a row. Its key must belong to the path, and `parts` are the parts of that key.
    pub fn push(&self, parts: &[&[u8]], value: &[u8], batch: &mut Batch) -> Result<()> {
        let columns = self.scan.table.columns();
        let row = batch.push_nulls();
        for (own, slot) in self.scan.columns.iter().zip(&mut *row) {
            if let Some(part) = self.path.places()[own.position] {
                *slot = key_part(parts[part], &columns[own.position].data_type)?;
            } else if !self.path.missing(own.position).is_null() {
                *slot = self.path.missing(own.position).into();
            }
        }
        self.unpack(value, row)?;
        let mut read = self.scan.columns.iter().zip(&*row).filter(|(own, _)| !own.is_carried);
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
        let mut expected = self.scan.by_id.iter().peekable();
        let mut cells = Cells::new(value)?;
        while expected.peek().is_some()
            && let Some(id) = cells.read_id()?
        {
            while expected.next_if(|(own, _)| *own < id).is_some() {}
            let Some((_, first)) = expected.next_if(|(own, _)| *own == id) else {
                cells.skip_value()?;
                continue;
            };
            row[*first] = match cells.read_value()? {
                Cell::Int64(int) => Datum::Int64(int),
                Cell::Float64(float) => Datum::Float64(float),
                Cell::Numeric(units) => Datum::Numeric(units),
                Cell::Date(days) => Datum::Date(days),
                other => normal(other.into(), column(*first)),
            };
            while let Some((_, again)) = expected.next_if(|(own, _)| *own == id) {
                row[*again] = row[*first].clone();
            }
        }
        Ok(())
    }
}

fn key_part(part: &[u8], of: &Type) -> Result<Datum> {
    if let (Type::String(_), Some(Ok(text))) = (of, plain_bytes(part).map(str::from_utf8)) {
        return Ok(text.into());
    }
    let value = decode_part_as(part, of).ok_or_else(|| Error::internal("a key is damaged"))?;
    Ok(if let Value::Int64(int) = value { int.into() } else { Datum::from(&value.recoded(of)) })
}

/// A value may have been stored before its column changed between STRING and BYTES.
fn normal(value: Datum, column: &Column) -> Datum {
    match (value, &column.data_type) {
        (Datum::String(text), Type::Bytes(_)) => text.as_bytes().into(),
        (Datum::Bytes(bytes), Type::String(_)) => match str::from_utf8(&bytes) {
            Ok(text) => text.into(),
            Err(_) => Datum::Bytes(bytes),
        },
        (value, _) => value,
    }
}
