//! Aggregates that count. Their result for a group without rows is 0.

use super::{Accumulator, Aggregate, downcast};
use crate::Datum;
use crate::declarations::Declaration;
use crate::order::write_key;
use std::collections::BTreeSet;
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        // The result is exact.
        spanner("APPROX_COUNT_DISTINCT")
            .help(Group::Aggregates, "value", "the approximate number of distinct values")
            .example("APPROX_COUNT_DISTINCT(x)", "3")
            .legacy_aliases(&["APPROX_DISTINCT"])
            .aggregate(&[signature(&[Any], Int64, &COUNT_DISTINCT)]),
        spanner("COUNT")
            .help(
                Group::Aggregates,
                "[DISTINCT] value",
                "the number of non-NULL values; COUNT(*) counts rows",
            )
            .example("COUNT(*)", "3")
            .aggregate(&[
                signature(&[Any], Int64, &COUNT).optional(1),
                signature(&[Any, Any], Int64, &COUNT_COMPLETE).repeating(1),
            ])
            .shown_as(&["(T) -> INT64"]),
        spanner("COUNTIF")
            .help(
                Group::Aggregates,
                "condition",
                "the number of rows for which the condition is true",
            )
            .example("COUNTIF(x > 1)", "2")
            .aggregate(&[signature(&[Bool], Int64, &COUNTIF)]),
        legacy("GROUPING").aggregate(&[signature(&[Any], Int64, &GROUPING).repeating(1)]),
        legacy("REGR_COUNT").aggregate(&[signature(&[Float64, Float64], Int64, &COUNT_COMPLETE)]),
    ]
};

/// `COUNT(value)`. `COUNT(*)` has no arguments.
pub static COUNT: Aggregate = Aggregate::new("COUNT", |_| count(|_| true));
/// `COUNTIF(condition)`.
pub static COUNTIF: Aggregate = Aggregate::new("COUNTIF", |_| count(|row| row[0].is_true()));
/// The number of rows in which no argument is NULL.
pub static COUNT_COMPLETE: Aggregate =
    Aggregate::new("COUNT_COMPLETE", |_| count(|row| !row.iter().any(Datum::is_null)));
/// The number of distinct values.
pub static COUNT_DISTINCT: Aggregate =
    Aggregate::new("COUNT_DISTINCT", |_| Box::new(Keys(BTreeSet::new())));
/// `GROUPING(key, …)`. It is 0, because every group has all keys.
pub static GROUPING: Aggregate = Aggregate::new("GROUPING", |_| count(|_| false));

/// The memory of an entry of a set, apart from the bytes of its key.
const ENTRY_BYTES: usize = 48;

struct Count<F> {
    rows: i64,
    counts: F,
}

fn count(counts: impl Fn(&[Datum]) -> bool + Send + Sync + 'static) -> Box<dyn Accumulator> {
    Box::new(Count { rows: 0, counts })
}

impl<F: Fn(&[Datum]) -> bool + Send + Sync + 'static> Accumulator for Count<F> {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        self.rows += i64::from((self.counts)(arguments));
        Ok(0)
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        self.rows += downcast::<Self>(later)?.rows;
        Ok(0)
    }

    fn result(&self) -> Result<Datum> {
        Ok(self.rows.into())
    }
}

struct Keys(BTreeSet<Vec<u8>>);

impl Keys {
    fn insert(&mut self, key: Vec<u8>) -> usize {
        let bytes = key.len() + ENTRY_BYTES;
        if self.0.insert(key) { bytes } else { 0 }
    }
}

impl Accumulator for Keys {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        let mut key = Vec::new();
        write_key(&mut key, &arguments[0]);
        Ok(self.insert(key))
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        Ok(downcast::<Self>(later)?.0.iter().map(|key| self.insert(key.clone())).sum())
    }

    fn result(&self) -> Result<Datum> {
        Ok((self.0.len() as i64).into())
    }
}
