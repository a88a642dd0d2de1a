//! Counts the memory that an operator holds (Q9).
//!
//! An operator that keeps rows counts them in full, but a value that they share only once. An
//! operator that passes rows on counts only the values that it has created, until its consumer asks
//! for the next batch. So a run that waits for its reader still counts.

use super::pace::{ROW_BYTES, STEP_ROWS};
use super::{Cell, Run};
use crate::host::Host;
use scalar::Datum;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tables::Result;

/// Memory is taken from the host in steps of this many bytes. The first step is free, so a short
/// statement touches no shared counter.
const STEP: usize = 4_096;
/// A smaller value counts for each row that shares it, which is cheaper than remembering it.
const SHARED_BYTES_MIN: usize = 256;

/// Sizes the rows that an operator keeps. A join gives the same array or text to many of them.
///
/// It knows values by their addresses, so it must be replaced when rows are dropped.
#[derive(Default)]
pub(super) struct Tally(BTreeSet<usize>);

impl Tally {
    /// The memory that values add to those counted so far, in bytes.
    pub fn add(&mut self, values: &[Datum]) -> usize {
        let mut bytes = size_of_val(values);
        for value in values {
            if matches!(
                value,
                Datum::String(_)
                    | Datum::Json(_)
                    | Datum::Bytes(_)
                    | Datum::Decimal(_)
                    | Datum::Floats(_)
                    | Datum::Array(_)
                    | Datum::Struct(_)
            ) {
                bytes += self.add_contents(value);
            }
        }
        bytes
    }

    fn add_contents(&mut self, value: &Datum) -> usize {
        let is_large = outer_size(value) >= SHARED_BYTES_MIN;
        match value {
            _ if is_large && address(value).is_some_and(|address| !self.0.insert(address)) => 0,
            Datum::Array(parts) | Datum::Struct(parts) => self.add(parts),
            _ => value.size() - size_of::<Datum>(),
        }
    }
}

/// Where the bytes of a text, or the parts of an array or a STRUCT, lie in memory.
pub(super) fn address(value: &Datum) -> Option<usize> {
    match value {
        Datum::String(text) | Datum::Json(text) => Some(text.as_ptr().addr()),
        Datum::Bytes(bytes) => Some(bytes.as_ptr().addr()),
        Datum::Floats(floats) => Some(floats.as_ptr().addr()),
        Datum::Array(parts) | Datum::Struct(parts) => Some(parts.as_ptr().addr()),
        _ => None,
    }
}

/// Memory that goes back to the host when this value is dropped.
pub(super) struct Reservation<'r> {
    host: &'r dyn Host,
    used: usize,
    taken: usize,
}

/// The memory and the work of the expressions for one batch.
pub(super) struct Meter<'r> {
    /// The results, and the questions and answers of subqueries.
    pub kept: Reservation<'r>,
    /// The results of calls that the current row still needs.
    passing: Reservation<'r>,
    /// The work that the run has not counted yet, in rows.
    pub work: usize,
}

impl Run {
    pub(super) fn meter(&self) -> Meter<'_> {
        Meter { kept: self.reservation(), passing: self.reservation(), work: 0 }
    }

    pub(super) fn reservation(&self) -> Reservation<'_> {
        Reservation { host: &*self.host, used: 0, taken: 0 }
    }
}

impl Meter<'_> {
    /// Marks the memory before the arguments of a call are computed.
    pub fn mark(&self) -> usize {
        self.passing.used
    }

    /// Counts the work of reading values.
    pub fn read(&mut self, values: &[Datum]) {
        self.work += 1 + values.iter().map(outer_size).sum::<usize>() / ROW_BYTES;
    }

    /// Replaces what was computed since `mark` by the result of a call.
    pub fn returned(&mut self, mark: usize, result: &Datum) -> Result<()> {
        let bytes = own_size(result);
        self.work += bytes / ROW_BYTES;
        self.passing.set(mark + bytes)
    }

    /// Ends a row whose results hold `bytes`. Returns the work for the run to count, if there is
    /// enough of it.
    pub fn end_row(&mut self, bytes: usize) -> Result<Option<usize>> {
        self.passing.set(0)?;
        self.kept.grow(bytes)?;
        self.work += 1;
        Ok((self.work >= STEP_ROWS).then(|| std::mem::take(&mut self.work)))
    }
}

/// The bytes of a text, or of the list of an array's elements.
fn outer_size(value: &Datum) -> usize {
    match value {
        Datum::String(text) | Datum::Json(text) => text.len(),
        Datum::Bytes(bytes) => bytes.len(),
        Datum::Array(parts) | Datum::Struct(parts) => size_of_val::<[Datum]>(parts),
        _ => 0,
    }
}

/// The memory of a value, without the arrays and structs that it shares with other values.
pub(super) fn own_size(value: &Datum) -> usize {
    match value {
        Datum::Array(parts) | Datum::Struct(parts) if Arc::strong_count(parts) > 1 => 0,
        Datum::Array(parts) | Datum::Struct(parts) => {
            outer_size(value) + parts.iter().map(own_size).sum::<usize>()
        }
        _ => outer_size(value),
    }
}

impl Reservation<'_> {
    pub fn used(&self) -> usize {
        self.used
    }

    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        self.set(self.used + bytes)
    }

    /// Sets the number of bytes that are in use.
    pub fn set(&mut self, bytes: usize) -> Result<()> {
        let needed = bytes / STEP * STEP;
        if needed > self.taken {
            self.host.reserve(needed - self.taken)?;
        } else if needed < self.taken {
            self.host.release(self.taken - needed);
        }
        self.used = bytes;
        self.taken = needed;
        Ok(())
    }

    /// Keeps the memory until the run ends.
    pub fn keep_in(mut self, cell: &Cell) {
        cell.reserved.fetch_add(std::mem::take(&mut self.taken), Relaxed);
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        if self.taken > 0 {
            self.host.release(self.taken);
        }
    }
}
