//! Turns the conditions of a scan into a filter, with which servers leave rows out (O25).

use super::Run;
use super::spans::days_around;
use crate::plan::node::{Check, ColumnTest, Scan};
use crate::plants;
use proto::filter::{Filter, TESTS_MAX, Test};
use proto::plant::has_fault;
use scalar::order::Comparison;
use scalar::{Datum, Zone};
use tables::Result;

/// A longer text is not sent to the servers.
const TEXT_BYTES_MAX: usize = 256;

/// A test, and whether it admits only the values that its condition does.
type Made = (Test, bool);

impl Run {
    /// Returns the filter, and the slots of the tests that it lacks or that are not exact. A
    /// measured run has no filter, because servers do not count the rows that they leave out.
    pub(super) async fn filter_of(
        &self,
        scan: &Scan,
        is_stored: impl Fn(u32) -> bool,
    ) -> Result<(Filter, Vec<usize>)> {
        let (mut tests, mut inexact) = (Vec::new(), Vec::new());
        for ColumnTest { id, slot, check } in &scan.tests {
            let made = match check {
                _ if self.host.is_locking() || self.inputs.is_measured || !is_stored(*id) => None,
                Check::Compare(comparison, value) => {
                    test(*comparison, &self.constant(value, &[]).await?)
                }
                Check::Day(comparison, value) => {
                    days(*comparison, &self.constant(value, &[]).await?, self.plan.zone.as_ref())
                }
                Check::Like(pattern) => substring(&self.constant(pattern, &[]).await?),
                Check::Any(test) => Some((test.clone(), true)),
                Check::Vector => None,
            };
            inexact.extend(made.as_ref().is_none_or(|(_, is_exact)| !is_exact).then_some(*slot));
            tests.extend(made.map(|(test, _)| (*id, test)));
        }
        Ok((Filter::new(tests), inexact))
    }
}

/// A key that has failed is a STRUCT, and so gives no test.
fn test(comparison: Comparison, value: &Datum) -> Option<Made> {
    if comparison == Comparison::Equal {
        let values = match value {
            Datum::Array(elements) => elements,
            single => std::slice::from_ref(single),
        };
        return texts(values).map(|test| (test, true)).or_else(|| hull(values));
    }
    let bound = integer(value)?;
    let test = match comparison {
        Comparison::Less => Test::Between(i128::MIN, bound - 1),
        Comparison::LessOrEqual => Test::Between(i128::MIN, bound),
        Comparison::Greater => Test::Between(bound + 1, i128::MAX),
        Comparison::GreaterOrEqual => {
            Test::Between(bound + i128::from(has_fault(plants::WRONG_FILTER)), i128::MAX)
        }
        Comparison::Equal | Comparison::NotEqual => return None,
    };
    Some((test, true))
}

/// Admits the dates that can meet a comparison with a timestamp (O8).
fn days(comparison: Comparison, value: &Datum, zone: Option<&Zone>) -> Option<Made> {
    let Datum::Timestamp(at) = value else { return None };
    let [first, last] = days_around(*at, zone).map(i128::from);
    let test = match comparison {
        Comparison::Less | Comparison::LessOrEqual => Test::Between(i128::MIN, last),
        Comparison::Greater | Comparison::GreaterOrEqual => Test::Between(first, i128::MAX),
        Comparison::Equal => Test::Between(first, last),
        Comparison::NotEqual => return None,
    };
    Some((test, false))
}

/// Tests for the longest literal piece of a pattern that has no escapes.
fn substring(pattern: &Datum) -> Option<Made> {
    let pattern =
        pattern.bytes().ok().filter(|all| all.len() <= TEXT_BYTES_MAX && !all.contains(&b'\\'))?;
    let piece =
        pattern.split(|byte| matches!(byte, b'%' | b'_')).max_by_key(|piece| piece.len())?;
    let is_exact = pattern == [b"%", piece, b"%"].concat();
    (!piece.is_empty()).then(|| (Test::Contains(proto::Value::copy_from_slice(piece)), is_exact))
}

fn texts(values: &[Datum]) -> Option<Test> {
    let text = |value: &Datum| {
        let bytes = value.bytes().ok().filter(|bytes| bytes.len() <= TEXT_BYTES_MAX)?;
        Some(proto::Value::copy_from_slice(bytes))
    };
    let is_short = values.len() <= TESTS_MAX;
    is_short.then(|| values.iter().map(text).collect::<Option<_>>().map(Test::OneOf))?
}

fn hull(values: &[Datum]) -> Option<Made> {
    let widen = |(low, high): (i128, i128), value| {
        integer(value).map(|integer| (low.min(integer), high.max(integer)))
    };
    let (low, high) = values.iter().try_fold((i128::MAX, i128::MIN), widen)?;
    Some((Test::Between(low, high), low >= high))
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
