//! Aggregates that return the value of one row. They count the rows with NULL too.

use super::{Accumulator, Aggregate, downcast};
use crate::Datum;
use crate::declarations::Declaration;
use crate::functions::out_of_range;
use std::collections::VecDeque;
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        extension("FIRST_VALUE")
            .help(Group::Windows, "value [IGNORE NULLS]", "the value in the first row of the frame")
            .example("FIRST_VALUE(x) OVER (ORDER BY x)", "1")
            .aggregate(&[signature(&[T], T, &FIRST_VALUE)])
            .bound_by(Binding::Special),
        extension("LAST_VALUE")
            .help(Group::Windows, "value [IGNORE NULLS]", "the value in the last row of the frame")
            .example("LAST_VALUE(x) OVER ()", "3")
            .aggregate(&[signature(&[T], T, &LAST_VALUE)])
            .bound_by(Binding::Special),
        extension("NTH_VALUE")
            .help(
                Group::Windows,
                "value, number",
                "the value in the row with this number in the frame",
            )
            .example("NTH_VALUE(x, 2) OVER ()", "2")
            .aggregate(&[signature(&[T, Int64], T, &NTH_VALUE)])
            .bound_by(Binding::Special),
    ]
};

/// `FIRST_VALUE(value)`.
pub static FIRST_VALUE: Aggregate = Aggregate::with_null("FIRST_VALUE", |_| start(Some(1)));
/// `LAST_VALUE(value)`.
pub static LAST_VALUE: Aggregate = Aggregate::with_null("LAST_VALUE", |_| start(Some(-1)));
/// `NTH_VALUE(value, position)`. The first row has the position 1, and the last row -1.
pub static NTH_VALUE: Aggregate = Aggregate::with_null("NTH_VALUE", |_| start(None));

#[derive(Default)]
struct Nth {
    /// `None` until a row supplies it.
    position: Option<i64>,
    /// The values from the position to the end that it counts from.
    values: VecDeque<Datum>,
    bytes: usize,
    /// The largest size that the values have had. Only growth beyond it is reported.
    bytes_max: usize,
}

fn start(position: Option<i64>) -> Box<dyn Accumulator> {
    Box::new(Nth { position, ..Nth::default() })
}

impl Nth {
    fn push(&mut self, value: &Datum, position: i64) -> Result<usize> {
        if *self.position.get_or_insert(position) != position {
            return Err(out_of_range("the position of NTH_VALUE must be the same in all rows"));
        }
        if self.is_full() {
            if position > 0 {
                return Ok(0);
            }
            self.bytes -= self.values.pop_front().as_ref().map_or(0, Datum::size);
        }
        self.values.push_back(value.clone());
        self.bytes += value.size();
        let growth = self.bytes.saturating_sub(self.bytes_max);
        self.bytes_max += growth;
        Ok(growth)
    }

    fn is_full(&self) -> bool {
        self.position.map(i64::unsigned_abs) == Some(self.values.len() as u64)
    }
}

impl Accumulator for Nth {
    fn add(&mut self, arguments: &[Datum]) -> Result<usize> {
        match (arguments.get(1), self.position) {
            (Some(&Datum::Int64(position)), _) | (None, Some(position)) if position != 0 => {
                self.push(&arguments[0], position)
            }
            _ => Err(out_of_range("the position of NTH_VALUE must not be 0 or NULL")),
        }
    }

    fn merge(&mut self, later: &dyn Accumulator) -> Result<usize> {
        let later = downcast::<Self>(later)?;
        let Some(position) = later.position else { return Ok(0) };
        later.values.iter().map(|value| self.push(value, position)).sum()
    }

    fn result(&self) -> Result<Datum> {
        let value = match self.position {
            _ if !self.is_full() => None,
            Some(1..) => self.values.back(),
            _ => self.values.front(),
        };
        Ok(value.cloned().into())
    }
}
