//! Computes one window function for the rows of a partition, in their order.

use super::partition::Partition;
use super::slider::Slider;
use crate::run::Run;
use crate::tree::{WindowCall, WindowFunction};
use scalar::Datum;
use std::ops::Range;
use tables::Result;
use tables::postgres::SqlState;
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
        let operands = &self.operands;
        let partition = operands.partition;
        let frame = operands.among_counted(partition.frame(&operands.call.frame, index)?);
        let peers = partition.peers(index);
        let rank = |before: usize| Datum::Int64(before as i64 + 1);
        let share = |part: usize, all: usize| Datum::Float64(part as f64 / all.max(1) as f64);
        Ok(match operands.call.function {
            F::RowNumber => rank(index),
            F::Rank => rank(peers.start),
            F::DenseRank => rank(partition.group(index)),
            F::PercentRank => share(peers.start, partition.len() - 1),
            F::CumeDist => share(peers.end, partition.len()),
            F::Ntile => rank(bucket(index, partition.len(), operands.number(index, 0, 1)?)),
            F::Lag => operands.neighbour(index, operands.among_counted(0..index).rev())?,
            F::Lead => {
                operands.neighbour(index, operands.among_counted(index + 1..partition.len()))?
            }
            F::FirstValue => operands.nth(frame, 1).unwrap_or_default(),
            F::LastValue => operands.nth(frame.rev(), 1).unwrap_or_default(),
            F::NthValue => operands.nth(frame, operands.number(index, 1, 1)?).unwrap_or_default(),
            F::Aggregate(function) => self.slider.result(function, operands, frame).await?,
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
        let before = |index: usize| self.counted.partition_point(|position| *position < index);
        before(rows.start)..before(rows.end)
    }

    /// The value at the `n`th of these positions, from 1.
    fn nth(&self, mut positions: impl Iterator<Item = usize>, n: usize) -> Option<Datum> {
        self.at(positions.nth(n - 1)?).next().cloned()
    }

    /// `LAG` or `LEAD`. `others` are the positions on that side of the row, the nearest first.
    fn neighbour(&self, index: usize, others: impl Iterator<Item = usize>) -> Result<Datum> {
        let found = match if self.slots.len() > 1 { self.number(index, 1, 0)? } else { 1 } {
            0 => self.argument(index, 0).cloned(),
            offset => self.nth(others, offset),
        };
        Ok(found.or_else(|| self.argument(index, 2).cloned()).unwrap_or_default())
    }

    fn number(&self, index: usize, argument: usize, least: usize) -> Result<usize> {
        let value = self.argument(index, argument).unwrap_or(&Datum::Null);
        let number = value.int().ok().and_then(|number| usize::try_from(number).ok());
        number.filter(|number| *number >= least).ok_or_else(|| {
            let what = if argument == 0 { "number of buckets" } else { "offset" };
            let name = self.call.function.name();
            let message = format!("the {what} of {name} must be at least {least}, not {value}");
            let state = match self.call.function {
                _ if value.is_null() || least == 0 => SqlState::FeatureNotSupported,
                WindowFunction::Ntile => SqlState::InvalidArgumentForNtile,
                _ => SqlState::InvalidArgumentForNthValue,
            };
            Error::new(ErrorKind::OutOfRange, message).with_state(state)
        })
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
