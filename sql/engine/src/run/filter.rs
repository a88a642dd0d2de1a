//! Turns the comparisons of a scan into a filter, with which servers leave rows out (O25).

use super::Run;
use crate::plan::node::{ColumnTest, Scan};
use proto::filter::{Filter, TESTS_MAX, Test};
use proto::plant::{Fault, has_fault};
use scalar::Datum;
use scalar::order::Comparison;
use tables::Result;

/// A longer text is not sent to the servers.
const TEXT_BYTES_MAX: usize = 256;

impl Run {
    /// A measured run has no filter, because servers do not count the rows that they leave out.
    pub(super) async fn filter_of(&self, scan: &Scan) -> Result<Filter> {
        let mut tests = Vec::new();
        if !self.host.is_locking() && !self.inputs.is_measured {
            for ColumnTest { id, comparison, value } in &scan.tests {
                let value = self.constant(value, &[]).await?;
                tests.extend(test(*comparison, &value).map(|test| (*id, test)));
            }
        }
        Ok(Filter::new(tests))
    }
}

/// A key that has failed is a STRUCT, and so gives no test.
fn test(comparison: Comparison, value: &Datum) -> Option<Test> {
    if comparison == Comparison::Equal {
        let values = match value {
            Datum::Array(elements) => elements,
            single => std::slice::from_ref(single),
        };
        return texts(values).or_else(|| hull(values));
    }
    let bound = integer(value)?;
    Some(match comparison {
        Comparison::Less => Test::Between(i128::MIN, bound - 1),
        Comparison::LessOrEqual => Test::Between(i128::MIN, bound),
        Comparison::Greater => Test::Between(bound + 1, i128::MAX),
        Comparison::GreaterOrEqual => {
            Test::Between(bound + i128::from(has_fault(Fault::WrongFilter)), i128::MAX)
        }
        Comparison::Equal | Comparison::NotEqual => return None,
    })
}

fn texts(values: &[Datum]) -> Option<Test> {
    let text = |value: &Datum| {
        let bytes = value.bytes().ok().filter(|bytes| bytes.len() <= TEXT_BYTES_MAX)?;
        Some(proto::Value::copy_from_slice(bytes))
    };
    let is_short = values.len() <= TESTS_MAX;
    is_short.then(|| values.iter().map(text).collect::<Option<_>>().map(Test::OneOf))?
}

fn hull(values: &[Datum]) -> Option<Test> {
    let widen = |(low, high): (i128, i128), value| {
        integer(value).map(|integer| (low.min(integer), high.max(integer)))
    };
    let (low, high) = values.iter().try_fold((i128::MAX, i128::MIN), widen)?;
    Some(Test::Between(low, high))
}

/// The integer as which a value is stored.
fn integer(value: &Datum) -> Option<i128> {
    match value {
        Datum::Int64(int) => Some((*int).into()),
        Datum::Date(days) => Some((*days).into()),
        Datum::Timestamp(time) if time.nanos == 0 => Some(time.micros.into()),
        Datum::Numeric(units) => Some(*units),
        _ => None,
    }
}
