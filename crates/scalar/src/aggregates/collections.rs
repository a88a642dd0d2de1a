//! Aggregates that keep all their values.

use super::{Accumulator, Aggregate};
use crate::functions::{check_size, unchecked};
use crate::{Datum, Type};
use tables::internal::Result;

/// `ARRAY_AGG(value)`. It keeps NULL.
pub static ARRAY_AGG: Aggregate = Aggregate {
    name: "ARRAY_AGG",
    start: |_| Box::new(Elements { all: None, flattens: false }),
    skips_null: false,
};
/// `ARRAY_CONCAT_AGG(array)`.
pub static ARRAY_CONCAT_AGG: Aggregate =
    Aggregate::new("ARRAY_CONCAT_AGG", |_| Box::new(Elements { all: None, flattens: true }));
/// `STRING_AGG(value [, separator])`, for STRING and BYTES. The default separator is a comma, and
/// NULL stands for an empty one.
pub static STRING_AGG: Aggregate = Aggregate::new("STRING_AGG", |of| {
    Box::new(Joined { all: None, is_text: of.first() == Some(&Type::String) })
});

struct Elements {
    /// `None` before the first row.
    all: Option<Vec<Datum>>,
    /// Whether the argument is an array of the elements to add.
    flattens: bool,
}

impl Accumulator for Elements {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        let added = if self.flattens { arguments[0].parts()? } else { &arguments[..1] };
        self.all.get_or_insert_default().extend_from_slice(added);
        Ok(added.iter().map(Datum::size).sum())
    }

    fn finish(self: Box<Self>) -> Result<Datum> {
        Ok(self.all.into())
    }
}

struct Joined {
    /// `None` before the first row.
    all: Option<Vec<u8>>,
    is_text: bool,
}

impl Accumulator for Joined {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        let separator: &[u8] = match (&self.all, arguments.get(1)) {
            (None, _) | (_, Some(Datum::Null)) => b"",
            (_, Some(separator)) => separator.bytes()?,
            (_, None) => b",",
        };
        let value = arguments[0].bytes()?;
        let growth = separator.len() + value.len();
        let all = self.all.get_or_insert_default();
        // A STRING is bounded only by the memory limit of the query.
        if !self.is_text {
            check_size("STRING_AGG", all.len() + growth)?;
        }
        all.extend_from_slice(separator);
        all.extend_from_slice(value);
        Ok(growth)
    }

    fn finish(self: Box<Self>) -> Result<Datum> {
        match self.all {
            Some(all) if self.is_text => {
                String::from_utf8(all).map(Datum::from).map_err(|_| unchecked())
            }
            all => Ok(all.into()),
        }
    }
}
