//! Aggregates that sort their values, and return one of them.

use super::percentiles::{fraction, keep_fraction};
use super::{Accumulator, Aggregate, downcast};
use crate::Datum;
use crate::declarations::Declaration;
use crate::order::compare;
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        extension("MODE").unlisted("value", "the most frequent value").aggregate(&[signature(
            &[T],
            T,
            &MODE,
        )]),
        extension("PERCENTILE_DISC")
            .unlisted("value, fraction", "the first value at or above a fraction of the rows")
            .aggregate(&[signature(&[T, Float64], T, &PERCENTILE_DISC)]),
    ]
};

/// `MODE(x)`: the most frequent value, or the least of several.
pub static MODE: Aggregate = Aggregate::new("MODE", |_| start(false));
/// As [`MODE`], but the greatest of several.
pub static MODE_DESC: Aggregate = Aggregate::new("MODE_DESC", |_| start(true));
/// `PERCENTILE_DISC(x, fraction)`: the first value at which this fraction of the rows is reached.
pub static PERCENTILE_DISC: Aggregate = Aggregate::new("PERCENTILE_DISC", |_| start(false));
/// As [`PERCENTILE_DISC`], counted from the greatest value.
pub static PERCENTILE_DISC_DESC: Aggregate =
    Aggregate::new("PERCENTILE_DISC_DESC", |_| start(true));

struct Discrete {
    values: Vec<Datum>,
    /// `None` for the mode, and before the first row.
    fraction: Option<f64>,
    is_descending: bool,
}

fn start(is_descending: bool) -> Box<dyn Accumulator> {
    Box::new(Discrete { values: Vec::new(), fraction: None, is_descending })
}

impl Accumulator for Discrete {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        if arguments.len() > 1 {
            keep_fraction(&mut self.fraction, fraction(arguments.get(1))?)?;
        }
        self.values.push(arguments[0].clone());
        Ok(arguments[0].size())
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        let later = downcast::<Self>(later)?;
        if let Some(fraction) = later.fraction {
            keep_fraction(&mut self.fraction, fraction)?;
        }
        self.values.extend_from_slice(&later.values);
        Ok(later.values.iter().map(Datum::size).sum())
    }

    fn result(&self) -> Result<Datum> {
        let mut sorted: Vec<&Datum> = self.values.iter().collect();
        sorted.sort_by(|left, right| compare(left, right));
        if self.is_descending {
            sorted.reverse();
        }
        let chosen = if let Some(fraction) = self.fraction {
            let rank = (fraction * sorted.len() as f64).ceil() as usize;
            sorted.get(rank.saturating_sub(1)).copied()
        } else {
            let runs = sorted.chunk_by(|left, right| compare(left, right).is_eq());
            runs.rev().max_by_key(|run| run.len()).map(|run| run[0])
        };
        Ok(chosen.cloned().unwrap_or_default())
    }
}
