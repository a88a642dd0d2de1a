//! Aggregates a frame that moves forward through a partition.
//!
//! A sum cannot take a row back: after `1e20 + 1 - 1e20` the 1 is lost. So the frame is a queue of
//! two stacks. Rows enter the *back*, which is one state. They leave the *front*, which has a state
//! for each of its suffixes. When the front is empty, the rows of the back become the new front.
//! Each row is added twice, however wide the frame is.

use super::calls::Operands;
use crate::plants;
use crate::run::Run;
use crate::run::memory::Reservation;
use proto::plant::has_fault;
use scalar::Datum;
use scalar::aggregates::{Accumulator, Aggregate};
use scalar::order::write_key;
use std::collections::BTreeSet;
use std::ops::Range;
use tables::Result;

/// The memory of a state without rows, or of an entry in a set, in bytes.
const STATE_BYTES: usize = 64;

pub(super) struct Slider<'p> {
    run: &'p Run,
    /// The state of each suffix of the front, the longest last.
    front: Vec<Box<dyn Accumulator>>,
    back: Option<Box<dyn Accumulator>>,
    /// The rows of the back. Those of the front lie directly before them.
    rows: Range<usize>,
    /// The arguments in the back, for `DISTINCT`. Such a call has no front.
    seen: BTreeSet<Vec<u8>>,
    /// The last frame, with its result.
    last: Option<(Range<usize>, Datum)>,
    arguments: Vec<Datum>,
    memory: Reservation<'p>,
}

impl<'p> Slider<'p> {
    pub fn new(run: &'p Run) -> Slider<'p> {
        Slider {
            run,
            front: Vec::new(),
            back: None,
            rows: 0..0,
            seen: BTreeSet::new(),
            last: None,
            arguments: Vec::new(),
            memory: run.reservation(),
        }
    }

    pub async fn result(
        &mut self,
        function: &Aggregate,
        operands: &Operands<'_>,
        frame: Range<usize>,
    ) -> Result<Datum> {
        if let Some((_, known)) = self.last.as_ref().filter(|(last, _)| *last == frame) {
            return Ok(known.clone());
        }
        let new = || (function.start)(&operands.call.types);
        let first = self.rows.start - self.front.len();
        if !(first..=self.rows.start).contains(&frame.start) || frame.end < self.rows.end {
            self.restart(new, operands, frame.clone()).await?;
        }
        self.front.truncate(
            self.rows.start - frame.start + usize::from(has_fault(plants::FRAME_KEEPS_ROW)),
        );
        let mut back = self.back.take().unwrap_or_else(new);
        for position in self.rows.end..frame.end {
            self.add(&mut *back, operands, position).await?;
        }
        self.rows.end = frame.end;
        let result = match self.front.last() {
            None => back.result()?,
            Some(front) => {
                let mut both = new();
                both.merge(&**front)?;
                both.merge(&*back)?;
                both.result()?
            }
        };
        self.run.pause(result.size() / STATE_BYTES).await?;
        self.back = Some(back);
        self.last = Some((frame, result.clone()));
        Ok(result)
    }

    /// Empties the back, and makes the rows of a frame the front.
    async fn restart(
        &mut self,
        new: impl Fn() -> Box<dyn Accumulator>,
        operands: &Operands<'_>,
        frame: Range<usize>,
    ) -> Result<()> {
        let middle = if operands.call.is_distinct { frame.start } else { frame.end };
        *self = Slider { rows: middle..middle, ..Slider::new(self.run) };
        for position in (frame.start..middle).rev() {
            let mut suffix = new();
            self.add(&mut *suffix, operands, position).await?;
            let merged = self.front.last().map_or(Ok(0), |later| suffix.merge(&**later))?;
            self.memory.grow(STATE_BYTES + merged)?;
            self.front.push(suffix);
        }
        Ok(())
    }

    async fn add(
        &mut self,
        state: &mut dyn Accumulator,
        operands: &Operands<'_>,
        position: usize,
    ) -> Result<()> {
        self.run.pause(0).await?;
        self.arguments.clear();
        self.arguments.extend(operands.at(position).cloned());
        if operands.call.is_distinct {
            let mut key = Vec::new();
            self.arguments.iter().for_each(|argument| write_key(&mut key, argument));
            if self.seen.contains(&key) {
                return Ok(());
            }
            self.memory.grow(STATE_BYTES + key.len())?;
            self.seen.insert(key);
        }
        self.memory.grow(state.add(&self.arguments)?)
    }
}
