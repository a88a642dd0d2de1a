//! The sorted rows of one partition, and the frame of each.

use crate::plan::node::Node;
use crate::run::store::Store;
use crate::tree::{Col, Distance, Frame, FrameBound, SortKey};
use scalar::Datum;
use scalar::order::compare;
use std::cmp::Ordering::{self, Greater, Less};
use std::ops::Range;
use tables::Result;
use tables::postgres::SqlState;

/// The memory for a row besides its values, in bytes.
pub(super) const ROW_BYTES: usize = 32;

pub(super) struct Partition<'p> {
    rows: Store,
    input: &'p Node,
    order: &'p [SortKey],
    /// The first row of each group of peers, and then the number of rows.
    starts: Vec<usize>,
    /// The number of each row's group.
    groups: Vec<usize>,
}

/// Whether two rows have equal keys in these slots.
pub(super) fn agree(left: &[Datum], right: &[Datum], slots: &[usize]) -> bool {
    slots.iter().all(|slot| compare(&left[*slot], &right[*slot]).is_eq())
}

impl<'p> Partition<'p> {
    pub fn new(rows: Store, input: &'p Node, order: &'p [SortKey]) -> Result<Partition<'p>> {
        let keys = input.slots(order.iter().map(|key| key.column))?;
        let mut starts = vec![0];
        let mut groups = Vec::with_capacity(rows.len());
        for index in 0..rows.len() {
            if index > 0 && !agree(rows.row(index - 1), rows.row(index), &keys) {
                starts.push(index);
            }
            groups.push(starts.len() - 1);
        }
        starts.push(rows.len());
        Ok(Partition { rows, input, order, starts, groups })
    }

    pub fn len(&self) -> usize {
        self.rows.len()
    }

    pub fn row(&self, index: usize) -> &[Datum] {
        self.rows.row(index)
    }

    pub fn slot(&self, column: Col) -> Result<usize> {
        self.input.slot(column)
    }

    /// The number of a row's group of peers, from 0.
    pub fn group(&self, index: usize) -> usize {
        self.groups[index]
    }

    pub fn peers(&self, index: usize) -> Range<usize> {
        self.starts[self.group(index)]..self.starts[self.group(index) + 1]
    }

    pub fn frame(&self, frame: &Frame, index: usize) -> Result<Range<usize>> {
        let start = self.position(frame.start, index, false)?;
        Ok(start..self.position(frame.end, index, true)?.max(start))
    }

    /// The first row at a bound or, for the end of a frame, the first row beyond it.
    fn position(&self, bound: FrameBound, index: usize, is_end: bool) -> Result<usize> {
        let moved = |from: usize, distance: Option<Distance>, most: usize| -> Result<usize> {
            let from = from + usize::from(is_end);
            let Some(distance) = distance else { return Ok(from) };
            let steps = self.distance(distance, index)?.int()? as usize;
            Ok(if distance.is_preceding {
                from.saturating_sub(steps)
            } else {
                from.saturating_add(steps).min(most)
            })
        };
        match bound {
            FrameBound::Unbounded => Ok(if is_end { self.len() } else { 0 }),
            FrameBound::Rows(distance) => moved(index, distance, self.len()),
            FrameBound::Groups(distance) => {
                Ok(self.starts[moved(self.group(index), distance, self.starts.len() - 1)?])
            }
            FrameBound::Value { key, value, distance } => {
                self.distance(distance, index)?;
                let key = self.slot(key)?;
                let current = self.row(index);
                let value = &current[self.slot(value)?];
                let beyond = (value.is_null() && !current[key].is_null()).then_some(distance);
                let is_before = |start: &usize| {
                    let order = self.place(&self.row(*start)[key], value, beyond);
                    order.is_lt() || is_end && order.is_eq()
                };
                Ok(self.starts[self.starts[..self.starts.len() - 1].partition_point(is_before)])
            }
        }
    }

    /// Whether a key sorts before or after a value. With `beyond`, the value is a number that lies
    /// outside the range of its type in that direction.
    fn place(&self, key: &Datum, value: &Datum, beyond: Option<Distance>) -> Ordering {
        let SortKey { is_descending, has_nulls_first, .. } = self.order[0];
        let is_null = value.is_null() && beyond.is_none();
        let ascending = match beyond {
            _ if key.is_null() || is_null => {
                let order = is_null.cmp(&key.is_null());
                return if has_nulls_first { order } else { order.reverse() };
            }
            None => compare(key, value),
            Some(_) if key.is_nan() || *key == Datum::Float64(f64::NEG_INFINITY) => Less,
            Some(_) if *key == Datum::Float64(f64::INFINITY) => Greater,
            Some(distance) if distance.is_preceding != is_descending => Greater,
            Some(_) => Less,
        };
        if is_descending { ascending.reverse() } else { ascending }
    }

    fn distance(&self, distance: Distance, index: usize) -> Result<&Datum> {
        let value = &self.row(index)[self.slot(distance.column)?];
        let is_valid = match value {
            Datum::Int64(int) => *int >= 0,
            Datum::Float64(float) => *float >= 0.0,
            Datum::Numeric(units) | Datum::Fixed { units, .. } => *units >= 0,
            Datum::Decimal(number) => number.parts().is_some() && number.compare(&0.into()).is_ge(),
            Datum::Interval(_) => compare(value, &Datum::Interval(Default::default())).is_ge(),
            _ => false,
        };
        if is_valid {
            return Ok(value);
        }
        let message = format!("the bound of a window frame must be 0 or more, but is {value}");
        let state = if value.is_null() {
            SqlState::NullValueNotAllowed
        } else {
            SqlState::InvalidPrecedingOrFollowingSize
        };
        Err(state.error(message))
    }
}
