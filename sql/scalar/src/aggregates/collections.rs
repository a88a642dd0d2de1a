//! Aggregates that keep all their values.

use super::{Accumulator, Aggregate, downcast};
use crate::declarations::Declaration;
use crate::functions::{check_size, out_of_range, unchecked};
use crate::{Datum, Type};
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("ARRAY_AGG")
            .help(
                Group::Aggregates,
                "[DISTINCT] value [IGNORE NULLS] [ORDER BY key]",
                "an array of values",
            )
            .example("ARRAY_AGG(x ORDER BY x DESC)", "[3,2,1]")
            .aggregate(&[signature(&[T], Array(&T), &ARRAY_AGG)]),
        spanner("ARRAY_CONCAT_AGG")
            .help(Group::Aggregates, "array [ORDER BY key]", "the elements of all arrays")
            .example("ARRAY_CONCAT_AGG([x] ORDER BY x DESC)", "[3,2,1]")
            .aggregate(&[signature(&[Array(&T)], Array(&T), &ARRAY_CONCAT_AGG)]),
        spanner("STRING_AGG")
            .help(
                Group::Aggregates,
                "[DISTINCT] value[, separator] [ORDER BY key]",
                "the joined values",
            )
            .example("STRING_AGG(CAST(x AS STRING), '-' ORDER BY x)", "1-2-3")
            .aggregate(&[
                signature(&[String, String], String, &STRING_AGG).optional(1),
                signature(&[Bytes, Bytes], Bytes, &STRING_AGG).optional(1),
                signature(&[Bytes, String], Bytes, &STRING_AGG),
            ])
            .shown_as(&["(STRING[, STRING]) -> STRING", "(BYTES[, BYTES]) -> BYTES"]),
    ]
};

/// `ARRAY_AGG(value)`. It keeps NULL.
pub static ARRAY_AGG: Aggregate =
    Aggregate::with_null("ARRAY_AGG", |_| Box::new(Elements { all: None, flattens: false }));
/// `ARRAY_CONCAT_AGG(array)`.
pub static ARRAY_CONCAT_AGG: Aggregate =
    Aggregate::new("ARRAY_CONCAT_AGG", |_| Box::new(Elements { all: None, flattens: true }));
/// `STRING_AGG(value [, separator])`, for STRING and BYTES. The default separator is a comma.
pub static STRING_AGG: Aggregate = Aggregate::new("STRING_AGG", |of| {
    Box::new(Joined { all: Vec::new(), start: None, is_text: of.first() == Some(&Type::String) })
});

struct Elements {
    /// `None` before the first row.
    all: Option<Vec<Datum>>,
    /// Whether the argument is an array of the elements to add.
    flattens: bool,
}

impl Elements {
    fn extend(&mut self, added: &[Datum]) -> usize {
        self.all.get_or_insert_default().extend_from_slice(added);
        added.iter().map(Datum::size).sum()
    }
}

impl Accumulator for Elements {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        let added = if self.flattens { arguments[0].parts()? } else { &arguments[..1] };
        Ok(self.extend(added))
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        let Some(added) = &downcast::<Self>(later)?.all else { return Ok(0) };
        Ok(self.extend(added))
    }

    fn result(&self) -> Result<Datum> {
        Ok(self.all.clone().into())
    }
}

struct Joined {
    /// Each value, behind its separator. A merge needs the first separator too.
    all: Vec<u8>,
    /// The length of the first separator. `None` before the first row.
    start: Option<usize>,
    is_text: bool,
}

impl Joined {
    fn append(&mut self, separator: &[u8], value: &[u8]) -> Result<usize> {
        let start = *self.start.get_or_insert(separator.len());
        let growth = separator.len() + value.len();
        // A STRING is bounded only by the memory limit of the query.
        if !self.is_text {
            check_size("STRING_AGG", self.all.len() + growth - start)?;
        }
        self.all.extend_from_slice(separator);
        self.all.extend_from_slice(value);
        Ok(growth)
    }
}

impl Accumulator for Joined {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        let separator: &[u8] = match arguments.get(1) {
            Some(Datum::Null) => return Err(out_of_range("the separator of STRING_AGG is NULL")),
            Some(separator) => separator.bytes()?,
            None => b",",
        };
        self.append(separator, arguments[0].bytes()?)
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        let later = downcast::<Self>(later)?;
        let Some(start) = later.start else { return Ok(0) };
        self.append(&later.all[..start], &later.all[start..])
    }

    fn result(&self) -> Result<Datum> {
        match self.start.map(|start| &self.all[start..]) {
            Some(all) if self.is_text => {
                str::from_utf8(all).map(Datum::from).map_err(|_| unchecked())
            }
            all => Ok(all.map(<[u8]>::to_vec).into()),
        }
    }
}
