//! Aggregate functions. The operator that calls them implements `DISTINCT`, `ORDER BY`, `LIMIT` and
//! `IGNORE NULLS` once for all.
//!
//! A group without values has the result NULL, except in `COUNT` and `COUNTIF`.

mod collections;
mod folds;
mod statistics;
mod sums;

pub use collections::*;
pub use folds::*;
pub use statistics::*;
pub use sums::*;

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

impl Aggregate {
    /// An aggregate that skips NULL.
    const fn new(name: &'static str, start: fn(&[Type]) -> Box<dyn Accumulator>) -> Aggregate {
        Aggregate { name, start, skips_null: true }
    }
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

#[cfg(test)]
mod tests {
    use super::*;
    use tables::numeric::MAX as NUMERIC_MAX;

    /// Returns the result as text, or the message of the error.
    fn of_rows(aggregate: &Aggregate, of: Type, rows: Vec<Vec<Datum>>) -> String {
        let mut state = (aggregate.start)(&[of]);
        let added = rows.iter().try_for_each(|row| state.add(row).map(drop));
        let result = added.and_then(|()| state.finish());
        result.map_or_else(|error| error.to_string(), |value| value.to_string())
    }

    fn of<T: Into<Datum> + Clone>(aggregate: &Aggregate, of: Type, values: &[T]) -> String {
        of_rows(aggregate, of, values.iter().map(|value| vec![value.clone().into()]).collect())
    }

    #[test]
    fn only_the_final_sum_can_overflow() {
        assert_eq!(of(&SUM, Type::Int64, &[i64::MAX, i64::MAX, i64::MIN]), "9223372036854775806");
        assert_eq!(of(&SUM, Type::Int64, &[i64::MAX, 1]), "INT64 overflow in SUM");
        let most = NUMERIC_MAX;
        assert_eq!(of(&SUM, Type::Numeric, &[most, most, -most, -most].map(Datum::Numeric)), "0");
        assert_eq!(
            of(&SUM, Type::Numeric, &[most, 1].map(Datum::Numeric)),
            "NUMERIC overflow in SUM"
        );
    }

    #[test]
    fn averages_are_rounded_once() {
        assert_eq!(of(&AVG, Type::Numeric, &[-1, -2].map(Datum::Numeric)), "-0.000000002");
        let most = Datum::Numeric(NUMERIC_MAX);
        assert_eq!(of(&AVG, Type::Numeric, &[most.clone(), most.clone()]), most.to_string());
        // The sum is not a FLOAT64, but the average is.
        let odd = (1_i64 << 53) - 3;
        assert_eq!(of(&AVG, Type::Int64, &[odd; 3]), Datum::Float64(odd as f64).to_string());
    }

    #[test]
    fn nan_is_both_extremes() {
        for floats in [[f64::NAN, 1.0, 2.0], [1.0, f64::NAN, 2.0], [1.0, 2.0, f64::NAN]] {
            for extreme in [&MIN, &MAX] {
                assert_eq!(of(extreme, Type::Float64, &floats), Datum::from(f64::NAN).to_string());
            }
        }
    }

    #[test]
    fn a_group_without_values_is_null() {
        for aggregate in [&SUM, &AVG, &MIN, &BIT_OR, &VAR_POP, &CORR, &ARRAY_AGG, &STRING_AGG] {
            assert_eq!(of_rows(aggregate, Type::Int64, vec![]), "NULL", "{aggregate:?}");
        }
        assert_eq!(of_rows(&COUNT, Type::Int64, vec![]), "0");
    }

    #[test]
    fn a_pair_with_null_is_left_out() {
        let pairs = [(1.0, Some(2.0)), (9.0, None), (3.0, Some(6.0))];
        let rows = || pairs.map(|(x, y)| vec![Datum::from(x), Datum::from(y)]).to_vec();
        for (aggregate, expected) in [(&COVAR_POP, 2.0), (&COVAR_SAMP, 4.0), (&CORR, 1.0)] {
            let expected = Datum::Float64(expected).to_string();
            assert_eq!(of_rows(aggregate, Type::Float64, rows()), expected);
        }
    }
}
