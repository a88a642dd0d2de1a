//! Aggregate functions. The operator that calls them implements `DISTINCT`, `ORDER BY`, `LIMIT` and
//! `IGNORE NULLS` once for all.
//!
//! A group without values has the result NULL, except in the functions that count.

pub(crate) mod collections;
pub(crate) mod counts;
pub(crate) mod discrete;
pub(crate) mod folds;
pub(crate) mod percentiles;
pub(crate) mod positions;
pub(crate) mod statistics;
pub(crate) mod sums;
pub(crate) mod windows;

pub use collections::*;
pub use counts::*;
pub use discrete::*;
pub use folds::*;
pub use percentiles::*;
pub use positions::*;
pub use statistics::*;
pub use sums::*;

use crate::functions::unchecked;
use crate::{Datum, Type};
use std::any::Any;
use std::fmt;
use tables::Result;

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
pub trait Accumulator: Any + Send + Sync {
    /// Adds the arguments of one row. Returns the number of bytes by which the state has grown.
    fn add(&mut self, arguments: &[Datum]) -> Result<usize>;

    /// Adds the state of rows that follow its own, for the same function and types. Returns the
    /// number of bytes by which the state has grown.
    ///
    /// The result is that of adding the rows one by one, except for the rounding of floats.
    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize>;

    /// Returns the result for the rows so far.
    fn result(&self) -> Result<Datum>;
}

fn downcast<T: Accumulator>(state: &dyn Accumulator) -> Result<&T> {
    (state as &dyn Any).downcast_ref().ok_or_else(unchecked)
}

impl Aggregate {
    /// An aggregate that skips NULL.
    const fn new(name: &'static str, start: fn(&[Type]) -> Box<dyn Accumulator>) -> Aggregate {
        Aggregate { name, start, skips_null: true }
    }

    /// An aggregate that takes NULL like any other value.
    const fn with_null(
        name: &'static str,
        start: fn(&[Type]) -> Box<dyn Accumulator>,
    ) -> Aggregate {
        Aggregate { name, start, skips_null: false }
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
        let result = added.and_then(|()| state.result());
        result.map_or_else(|error| error.to_string(), |value| value.to_string())
    }

    fn of<T: Into<Datum> + Clone>(aggregate: &Aggregate, of: Type, values: &[T]) -> String {
        of_rows(aggregate, of, values.iter().map(|value| vec![value.clone().into()]).collect())
    }

    /// Checks each sequence of up to four of `rows`, cut into three parts in each way.
    fn check_merges(aggregate: &Aggregate, types: &[Type], rows: &[Vec<Datum>]) {
        let state_of = |rows: &[&Vec<Datum>]| {
            let mut state = (aggregate.start)(types);
            rows.iter().try_for_each(|row| state.add(row).map(drop)).unwrap();
            state
        };
        let mut sequences = vec![vec![]];
        while let Some(all) = sequences.pop() {
            let expected = state_of(&all).result().ok();
            for (first, second) in (0..=all.len()).flat_map(|to| (0..=to).map(move |at| (at, to))) {
                let mut later = state_of(&all[first..second]);
                later.merge(&*state_of(&all[second..])).unwrap();
                let mut state = state_of(&all[..first]);
                state.merge(&*later).unwrap();
                match (&state.result().ok(), &expected) {
                    (Some(Datum::Float64(a)), Some(Datum::Float64(b))) if (a - b).abs() < 1e-9 => {}
                    (found, expected) => assert_eq!(
                        format!("{found:?}"),
                        format!("{expected:?}"),
                        "{aggregate:?} of {all:?}, cut at {first} and {second}"
                    ),
                }
            }
            if all.len() < 4 {
                sequences.extend(rows.iter().map(|row| [&all[..], &[row]].concat()));
            }
        }
    }

    fn column<T: Into<Datum>>(values: impl IntoIterator<Item = T>) -> Vec<Vec<Datum>> {
        values.into_iter().map(|value| vec![value.into()]).collect()
    }

    #[test]
    fn merging_equals_adding_in_order() {
        let integers = column([i64::MAX, i64::MIN, 6]);
        for of in [&COUNT, &SUM, &AVG, &MIN, &ANY_VALUE, &BIT_AND, &BIT_OR, &BIT_XOR, &ARRAY_AGG] {
            check_merges(of, &[Type::Int64], &integers);
        }
        for of in [&COUNT_DISTINCT, &MODE, &FIRST_VALUE, &LAST_VALUE] {
            check_merges(of, &[Type::Int64], &integers);
        }
        for position in [-3_i64, -1, 2] {
            let rows = [Some(1_i64), Some(2), None].map(|x| vec![x.into(), position.into()]);
            check_merges(&NTH_VALUE, &[Type::Int64, Type::Int64], &rows);
        }
        let numerics = column([NUMERIC_MAX, -NUMERIC_MAX, 7].map(Datum::Numeric));
        for of in [&SUM, &AVG] {
            check_merges(of, &[Type::Numeric], &numerics);
        }
        check_merges(
            &VAR_POP,
            &[Type::Numeric],
            &column([1, 3 << 30, -5 << 30].map(Datum::Numeric)),
        );
        for of in [&SUM, &AVG, &MAX, &VAR_POP, &STDDEV_SAMP, &PERCENTILE] {
            check_merges(of, &[Type::Float64], &column([0.1, -7.0, f64::NAN, f64::INFINITY]));
        }
        for of in [&COUNTIF, &LOGICAL_AND, &LOGICAL_OR] {
            check_merges(of, &[Type::Bool], &column([true, false]));
        }
        let pairs = [(1.0, Some(2.5)), (9.0, None), (3.0, Some(-6.0)), (4.0, Some(2.5))];
        let pairs = pairs.map(|(x, y)| vec![Datum::from(x), Datum::from(y)]);
        for of in [&COVAR_SAMP, &CORR, &REGR_INTERCEPT, &REGR_R2, &COUNT_COMPLETE] {
            check_merges(of, &[Type::Float64, Type::Float64], &pairs);
        }
        let texts = [("a", "é"), ("", "--"), ("c", "")];
        let texts = texts.map(|(text, separator)| vec![Datum::from(text), Datum::from(separator)]);
        check_merges(&STRING_AGG, &[Type::String, Type::String], &texts);
    }

    #[test]
    fn only_the_final_sum_can_overflow() {
        assert_eq!(of(&SUM, Type::Int64, &[i64::MAX, i64::MAX, i64::MIN]), "9223372036854775806");
        assert_eq!(of(&SUM, Type::Int64, &[i64::MAX, 1]), "INT64 overflow in SUM");
        assert_eq!(
            of(&SUM, Type::Float64, &[f64::MAX, f64::MAX, f64::MIN, f64::MIN]),
            Datum::from(0.0).to_string()
        );
        assert_eq!(of(&SUM, Type::Float64, &[f64::MAX, f64::MAX]), "FLOAT64 overflow in SUM");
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
