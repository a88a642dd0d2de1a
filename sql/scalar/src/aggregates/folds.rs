//! Aggregates whose state is one value of the argument's type.

use super::{Accumulator, Aggregate, downcast};
use crate::declarations::Declaration;
use crate::{Datum, order};
use std::cmp::Ordering;
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("ANY_VALUE")
            .help(Group::Aggregates, "value", "the value of one of the rows")
            .example("ANY_VALUE(x > 0)", "true")
            .aggregate(&[signature(&[T], T, &ANY_VALUE)]),
        spanner("BIT_AND")
            .help(Group::Aggregates, "number", "the bitwise AND of the numbers")
            .example("BIT_AND(x)", "0")
            .aggregate(&[signature(&[Int64], Int64, &BIT_AND)]),
        spanner("BIT_OR")
            .help(Group::Aggregates, "number", "the bitwise OR of the numbers")
            .example("BIT_OR(x)", "3")
            .aggregate(&[signature(&[Int64], Int64, &BIT_OR)]),
        spanner("BIT_XOR")
            .help(Group::Aggregates, "number", "the bitwise XOR of the numbers")
            .example("BIT_XOR(x)", "0")
            .aggregate(&[signature(&[Int64], Int64, &BIT_XOR)]),
        spanner("LOGICAL_AND")
            .help(Group::Aggregates, "condition", "whether the condition is true for all rows")
            .example("LOGICAL_AND(x > 1)", "false")
            .legacy_aliases(&["BOOL_AND"])
            .aggregate(&[signature(&[Bool], Bool, &LOGICAL_AND)]),
        spanner("LOGICAL_OR")
            .help(Group::Aggregates, "condition", "whether the condition is true for any row")
            .example("LOGICAL_OR(x > 1)", "true")
            .legacy_aliases(&["BOOL_OR"])
            .aggregate(&[signature(&[Bool], Bool, &LOGICAL_OR)]),
        spanner("MAX")
            .help(Group::Aggregates, "value", "the greatest value")
            .example("MAX(x)", "3")
            .aggregate(&[
                signature(&[Int64], Int64, &MAX),
                signature(&[Float32], Float32, &MAX),
                signature(&[Float64], Float64, &MAX),
                signature(&[Numeric], Numeric, &MAX),
                signature(&[Interval], Interval, &MAX),
                signature(&[Bool], Bool, &MAX),
                signature(&[String], String, &MAX),
                signature(&[Bytes], Bytes, &MAX),
                signature(&[Date], Date, &MAX),
                signature(&[Timestamp], Timestamp, &MAX),
                signature(&[Uuid], Uuid, &MAX),
                signature(&[Json], Json, &MAX),
            ])
            .shown_as(&["(T) -> T"]),
        spanner("MIN")
            .help(Group::Aggregates, "value", "the least value")
            .example("MIN(x)", "1")
            .aggregate(&[
                signature(&[Int64], Int64, &MIN),
                signature(&[Float32], Float32, &MIN),
                signature(&[Float64], Float64, &MIN),
                signature(&[Numeric], Numeric, &MIN),
                signature(&[Interval], Interval, &MIN),
                signature(&[Bool], Bool, &MIN),
                signature(&[String], String, &MIN),
                signature(&[Bytes], Bytes, &MIN),
                signature(&[Date], Date, &MIN),
                signature(&[Timestamp], Timestamp, &MIN),
                signature(&[Uuid], Uuid, &MIN),
                signature(&[Json], Json, &MIN),
            ])
            .shown_as(&["(T) -> T"]),
    ]
};

/// `ANY_VALUE`. It returns the first value that is not NULL.
pub static ANY_VALUE: Aggregate = Aggregate::new("ANY_VALUE", |_| fold(|_, _| Ok(None)));
/// `MIN`. The result is NaN if a value is.
pub static MIN: Aggregate =
    Aggregate::new("MIN", |_| fold(|old, new| Ok(extreme(old, new, Ordering::Less))));
/// `MAX`. The result is NaN if a value is.
pub static MAX: Aggregate =
    Aggregate::new("MAX", |_| fold(|old, new| Ok(extreme(old, new, Ordering::Greater))));

/// `BIT_AND`.
pub static BIT_AND: Aggregate =
    Aggregate::new("BIT_AND", |_| fold(|old, new| Ok(Some((old.int()? & new.int()?).into()))));
/// `BIT_OR`.
pub static BIT_OR: Aggregate =
    Aggregate::new("BIT_OR", |_| fold(|old, new| Ok(Some((old.int()? | new.int()?).into()))));
/// `BIT_XOR`.
pub static BIT_XOR: Aggregate =
    Aggregate::new("BIT_XOR", |_| fold(|old, new| Ok(Some((old.int()? ^ new.int()?).into()))));
/// `LOGICAL_AND`.
pub static LOGICAL_AND: Aggregate =
    Aggregate::new("LOGICAL_AND", |_| fold(|old, new| Ok(old.bool()?.then(|| new.clone()))));
/// `LOGICAL_OR`.
pub static LOGICAL_OR: Aggregate =
    Aggregate::new("LOGICAL_OR", |_| fold(|_, new| Ok(new.bool()?.then(|| new.clone()))));

/// Combines the result so far with a further value. `None` keeps the result.
type Step = fn(&Datum, &Datum) -> Result<Option<Datum>>;

struct Fold {
    step: Step,
    result: Datum,
    /// The largest size that the result has had. Only growth beyond it is reported.
    bytes_max: usize,
}

fn fold(step: Step) -> Box<dyn Accumulator> {
    Box::new(Fold { step, result: Datum::Null, bytes_max: Datum::Null.size() })
}

impl Accumulator for Fold {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        let changed = match &self.result {
            Datum::Null => Some(arguments[0].clone()),
            old => (self.step)(old, &arguments[0])?,
        };
        let Some(result) = changed else { return Ok(0) };
        let growth = result.size().saturating_sub(self.bytes_max);
        self.bytes_max += growth;
        self.result = result;
        Ok(growth)
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        match &downcast::<Self>(later)?.result {
            Datum::Null => Ok(0),
            result => self.add(std::slice::from_ref(result)),
        }
    }

    fn result(&self) -> Result<Datum> {
        Ok(self.result.clone())
    }
}

/// Returns `new` if it lies on the `side` of `old`. `-0.0` counts as less than `0.0`, so that the
/// result does not depend on the order of the rows.
fn extreme(old: &Datum, new: &Datum, side: Ordering) -> Option<Datum> {
    let order = match (new, old) {
        _ if old.is_nan() => return None,
        _ if new.is_nan() => side,
        (Datum::Float64(new), Datum::Float64(old)) => new.total_cmp(old),
        (Datum::Float32(new), Datum::Float32(old)) => new.total_cmp(old),
        _ => order::compare(new, old),
    };
    (order == side).then(|| new.clone())
}
