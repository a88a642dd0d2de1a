//! Aggregate functions. The operator that calls them implements `DISTINCT`, `ORDER BY`, `LIMIT` and
//! `IGNORE NULLS` once for all.

use crate::{Datum, Type};
use std::fmt;
use tables::internal::Result;

/// An aggregate function. Each is a `static`, and is identified by its address.
pub struct Aggregate {
    /// The name in plans and messages.
    pub name: &'static str,
    /// Returns the state of a group without rows, for arguments of these types.
    pub start: fn(&[Type]) -> Box<dyn Accumulator>,
    /// Whether a row is left out if its first argument is NULL.
    pub skips_null: bool,
}

/// The state of an aggregate function for one group.
pub trait Accumulator: Send + Sync {
    /// Adds the arguments of one row. Returns the number of bytes by which the state has grown.
    fn add(&mut self, arguments: &[Datum]) -> Result<usize>;

    /// Returns the result.
    fn finish(self: Box<Self>) -> Result<Datum>;
}

impl PartialEq for Aggregate {
    fn eq(&self, other: &Aggregate) -> bool {
        std::ptr::eq(self, other)
    }
}

impl fmt::Debug for Aggregate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// `COUNT(value)`. `COUNT(*)` has no arguments.
pub static COUNT: Aggregate =
    Aggregate { name: "COUNT", start: |_| unimplemented!(), skips_null: true };
/// `MIN`.
pub static MIN: Aggregate =
    Aggregate { name: "MIN", start: |_| unimplemented!(), skips_null: true };
/// `MAX`.
pub static MAX: Aggregate =
    Aggregate { name: "MAX", start: |_| unimplemented!(), skips_null: true };
