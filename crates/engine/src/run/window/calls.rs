//! Computes one window function for the rows of a partition, in their order.

use super::partition::Partition;
use super::slider::Slider;
use crate::run::Run;
use crate::tree::{WindowCall, WindowFunction};
use scalar::Datum;
use std::ops::Range;
use tables::internal::Result;
use tables::{Error, ErrorKind};

pub(super) struct Computation<'p> {
    operands: Operands<'p>,
    slider: Slider<'p>,
}

/// The arguments of a call in each row.
pub(super) struct Operands<'p> {
    pub call: &'p WindowCall,
    partition: &'p Partition<'p>,
    slots: Vec<usize>,
    /// The rows that the function does not pass over.
    counted: Vec<usize>,
}

impl<'p> Computation<'p> {
    pub fn new(
        run: &'p Run,
        partition: &'p Partition<'p>,
        call: &'p WindowCall,
    ) -> Result<Computation<'p>> {
        let slots = call.arguments.iter().map(|column| partition.slot(*column));
        let slots: Vec<usize> = slots.collect::<Result<_>>()?;
        let filter = call.filter.map(|column| partition.slot(column)).transpose()?;
        let value = slots.first().filter(|_| call.skips_null);
        let counts = |index: &usize| {
            let row = partition.row(*index);
            filter.is_none_or(|slot| row[slot].is_true())
                && value.is_none_or(|slot| !row[*slot].is_null())
        };
        let counted = (0..partition.len()).filter(counts).collect();
        let operands = Operands { call, partition, slots, counted };
        Ok(Computation { operands, slider: Slider::new(run) })
    }

    /// The result for the row at `index`.
    pub async fn value(&mut self, index: usize) -> Result<Datum> {
        use WindowFunction as F;
        let of = &self.operands;
        let partition = of.partition;
        let frame = of.among_counted(partition.frame(&of.call.frame, index)?);
        let peers = partition.peers(index);
        let rank = |before: usize| Datum::Int64(before as i64 + 1);
        let share = |part: usize, all: usize| Datum::Float64(part as f64 / all.max(1) as f64);
        Ok(match of.call.function {
            F::RowNumber => rank(index),
            F::Rank => rank(peers.start),
            F::DenseRank => rank(partition.group(index)),
            F::PercentRank => share(peers.start, partition.len() - 1),
            F::CumeDist => share(peers.end, partition.len()),
            F::Ntile => rank(bucket(index, partition.len(), of.positive(index, 0)?)),
            F::Lag => of.neighbour(index, -1)?,
            F::Lead => of.neighbour(index, 1)?,
            F::FirstValue => of.nth(frame, 1).unwrap_or_default(),
            F::LastValue => of.nth(frame, -1).unwrap_or_default(),
            F::NthValue => of.nth(frame, of.number(index, 1)?).unwrap_or_default(),
            F::Aggregate(function) => self.slider.result(function, of, frame).await?,
        })
    }
}

impl Operands<'_> {
    /// The arguments in the counted row at `position`.
    pub fn at(&self, position: usize) -> impl Iterator<Item = &Datum> {
        let row = self.partition.row(self.counted[position]);
        self.slots.iter().map(move |slot| &row[*slot])
    }

    fn argument(&self, index: usize, number: usize) -> Option<&Datum> {
        Some(&self.partition.row(index)[*self.slots.get(number)?])
    }

    /// The positions that these rows have among the counted ones.
    fn among_counted(&self, rows: Range<usize>) -> Range<usize> {
        if self.counted.len() == self.partition.len() {
            return rows;
        }
        let before = |index: usize| self.counted.partition_point(|own| *own < index);
        before(rows.start)..before(rows.end)
    }

    /// The value in the `n`th of the counted rows, from 1. A negative `n` counts from the last.
    fn nth(&self, mut positions: Range<usize>, n: i64) -> Option<Datum> {
        let skipped = usize::try_from(n.unsigned_abs()).ok()?.checked_sub(1)?;
        let position = if n > 0 { positions.nth(skipped) } else { positions.nth_back(skipped) };
        self.at(position?).next().cloned()
    }

    /// `LEAD` for the direction 1, and `LAG` for -1. A negative offset reverses it.
    fn neighbour(&self, index: usize, direction: i64) -> Result<Datum> {
        let offset = if self.slots.len() > 1 { self.number(index, 1)? } else { 1 };
        let found = match offset.saturating_mul(direction) {
            0 => self.argument(index, 0).cloned(),
            steps @ 1.. => self.nth(self.among_counted(index + 1..self.partition.len()), steps),
            steps => self.nth(self.among_counted(0..index), steps),
        };
        Ok(found.or_else(|| self.argument(index, 2).cloned()).unwrap_or_default())
    }

    fn number(&self, index: usize, argument: usize) -> Result<i64> {
        match self.argument(index, argument) {
            Some(Datum::Int64(number)) => Ok(*number),
            _ => Err(self.invalid("must not be NULL")),
        }
    }

    fn positive(&self, index: usize, argument: usize) -> Result<usize> {
        let number = usize::try_from(self.number(index, argument)?).ok();
        number.filter(|number| *number > 0).ok_or_else(|| self.invalid("must be positive"))
    }

    fn invalid(&self, rule: &str) -> Error {
        let message = format!("the number in {} {rule}", self.call.function.name());
        Error::new(ErrorKind::OutOfRange, message)
    }
}

/// The bucket of a row, from 0. The first buckets each take one of the rows that are left over.
fn bucket(index: usize, rows: usize, buckets: usize) -> usize {
    let size = rows / buckets;
    let larger = rows % buckets;
    match index.checked_sub(larger * (size + 1)) {
        None => index / (size + 1),
        Some(later) => larger + later / size,
    }
}
