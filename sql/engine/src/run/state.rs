//! One call of an aggregate function for one group. The clauses of the call apply in this order:
//!
//! ```text
//! FILTER ─ HAVING MAX ─ IGNORE NULLS ─ DISTINCT ─ ORDER BY ─ LIMIT ─ function
//! ```

use super::Run;
use super::fold::Subtotal;
use super::hash::ENTRY_BYTES;
use super::members::KeySet;
use super::sort::{Keyed, size_of_keyed, sort, sort_key};
use super::spill::{decode_row, encode};
use crate::plan::node::Accumulation;
use crate::sorter::Sorter;
use foldhash::fast::FixedState;
use scalar::aggregates::{AVG, Accumulator, Aggregate, COUNT, COUNTIF, MAX, MIN, SUM};
use scalar::order::{compare, write_key};
use scalar::postgres::aggregates::{EXACT_AVG, EXACT_SUM};
use scalar::{Datum, Type};
use tables::Result;
use tables::{Error, ErrorKind};

/// The functions that need only the sum and the number of their arguments.
pub(super) static SUMS: [&Aggregate; 4] = [&SUM, &AVG, &EXACT_SUM, &EXACT_AVG];

pub(super) struct State {
    accumulator: Box<dyn Accumulator>,
    /// Only a call with one of these clauses has this.
    clauses: Option<Box<Clauses>>,
}

#[derive(Default)]
struct Clauses {
    /// The best value so far, for `HAVING MAX`.
    extreme: Datum,
    /// The arguments so far, for `DISTINCT`.
    seen: KeySet,
    /// Further arguments, with repeats, once `seen` must not grow.
    spilled: Option<Box<Sorter>>,
    /// A buffer for their key.
    key: Vec<u8>,
    /// The arguments that wait for `ORDER BY` and `LIMIT`.
    held: Vec<Keyed>,
    limit: Option<usize>,
}

impl State {
    pub fn new(call: &Accumulation, hasher: &FixedState) -> State {
        State {
            accumulator: (call.function.start)(&call.types),
            clauses: (!call.is_plain()).then(|| Box::new(Clauses::new(hasher))),
        }
    }

    /// Returns the number of bytes by which the state has grown.
    #[inline]
    pub fn add(
        &mut self,
        call: &Accumulation,
        row: &[Datum],
        arguments: &[Datum],
    ) -> Result<usize> {
        if call.filter.is_some_and(|slot| !row[slot].is_true())
            || call.extreme.is_some() && !self.is_extreme(call, row)
            || call.skips_null && arguments.first().is_some_and(Datum::is_null)
        {
            return Ok(0);
        }
        let Some(clauses) = &mut self.clauses else { return self.accumulator.add(arguments) };
        let mut bytes = 0;
        if call.is_distinct {
            let Clauses { seen, key, spilled, .. } = &mut **clauses;
            key.clear();
            arguments.iter().for_each(|argument| write_key(key, argument));
            if seen.contains(&key[..]) {
                return Ok(0);
            }
            if let Some(spilled) = spilled {
                let length = key.len();
                arguments.iter().for_each(|argument| encode(key, argument));
                return Ok(spilled.push(&key[..length], &key[length..]).map(|()| 0)?);
            }
            bytes += key.len() + ENTRY_BYTES;
            seen.insert(std::mem::take(key).into());
        }
        if call.holds_rows() {
            Ok(bytes + clauses.hold(call, row, arguments)?)
        } else {
            Ok(bytes + self.accumulator.add(arguments)?)
        }
    }

    /// Like [`add`](Self::add), for the first of `rows` rows that a server has folded (O26).
    pub fn add_folded(
        &mut self,
        call: &Accumulation,
        row: &[Datum],
        arguments: &[Datum],
        (rows, subtotal): (u32, &Subtotal),
    ) -> Result<usize> {
        let mut repeat = |arguments: &[Datum], times: i128| {
            (0..times as u32)
                .try_fold(0, |bytes, _| Ok::<_, Error>(bytes + self.add(call, row, arguments)?))
        };
        let rows = i128::from(rows);
        match subtotal {
            Subtotal::Same => repeat(arguments, rows),
            Subtotal::Extreme(value) => repeat(std::slice::from_ref(value), 1),
            Subtotal::Sum(sum) => {
                // These terms have the same count and the same sum. They lie between the true ones.
                let (mean, rest) = (sum.div_euclid(rows), sum.rem_euclid(rows));
                let term = |units: i128| match call.types[..] {
                    [Type::Numeric] => Datum::Numeric(units),
                    _ => Datum::Int64(units as i64),
                };
                Ok(repeat(&[term(mean)], rows - rest)?
                    + repeat(&[term(mean.saturating_add(1))], rest)?)
            }
        }
    }

    /// Whether a row has the best value so far. A better one discards the earlier rows. As in
    /// `y = MAX(y)`, NaN is the best value, and yet no row has it.
    fn is_extreme(&mut self, call: &Accumulation, row: &[Datum]) -> bool {
        let (Some((slot, key)), Some(clauses)) = (call.extreme, &mut self.clauses) else {
            return true;
        };
        let value = &row[slot];
        if value.is_null() || clauses.extreme.is_nan() {
            return false;
        }
        let order = compare(value, &clauses.extreme);
        let is_better = if key.is_descending { order.is_gt() } else { order.is_lt() };
        if is_better || clauses.extreme.is_null() || value.is_nan() {
            **clauses = Clauses { extreme: value.clone(), ..Clauses::new(clauses.seen.hasher()) };
            self.accumulator = (call.function.start)(&call.types);
            return !value.is_nan();
        }
        order.is_eq()
    }

    /// Adds the state of later rows, for a call that [merges exactly](Accumulation::merges_exactly).
    pub fn merge(&mut self, later: &State) -> Result<usize> {
        self.accumulator.merge(&*later.accumulator)
    }

    /// Sends further arguments of `DISTINCT` to a file, if their order does not matter. Returns the
    /// number of bytes by which the state has grown.
    pub fn spill_distinct(&mut self, call: &Accumulation, run: &Run) -> Result<usize> {
        let may_spill = call.is_distinct && call.is_exact() && !call.holds_rows();
        let Some(clauses) =
            self.clauses.as_mut().filter(|clauses| may_spill && clauses.spilled.is_none())
        else {
            return Ok(0);
        };
        if !run.must_spill(
            clauses.seen.len() * (ENTRY_BYTES + clauses.seen.last().map_or(0, |key| key.len())),
        ) {
            return Ok(0);
        }
        let (sorter, bytes) = run.sorter()?;
        clauses.spilled = Some(Box::new(sorter));
        Ok(bytes)
    }

    async fn add_spilled(&mut self, spilled: Sorter, run: &Run) -> Result<()> {
        let (mut sorted, mut last, mut arguments) = (spilled.finish()?, Vec::new(), Vec::new());
        while let Some((key, encoded)) = sorted.peek() {
            if key != last {
                key.clone_into(&mut last);
                decode_row(encoded, &mut arguments)?;
                self.accumulator.add(&arguments)?;
            }
            sorted.advance()?;
            run.pause(0).await?;
        }
        Ok(())
    }

    pub async fn finish(mut self, run: &Run) -> Result<Datum> {
        if let Some(mut clauses) = self.clauses.take() {
            if let Some(spilled) = clauses.spilled.take() {
                Box::pin(self.add_spilled(*spilled, run)).await?;
            }
            run.sort_keyed(&mut clauses.held).await?;
            for (_, arguments) in clauses.held.into_iter().take(clauses.limit.unwrap_or(usize::MAX))
            {
                self.accumulator.add(&arguments)?;
                run.pause(0).await?;
            }
        }
        self.accumulator.result()
    }
}

impl Clauses {
    fn new(hasher: &FixedState) -> Clauses {
        Clauses { seen: KeySet::with_hasher(hasher.clone()), ..Clauses::default() }
    }

    /// Under a limit, at most twice that many rows are held. Returns the growth in bytes.
    fn hold(&mut self, call: &Accumulation, row: &[Datum], arguments: &[Datum]) -> Result<usize> {
        let mut is_growing = true;
        if let Some(slot) = call.limit {
            let limit = row_count("LIMIT", &row[slot])?;
            self.limit = Some(limit);
            if self.held.len() / 2 >= limit {
                self.keep_first();
            }
            is_growing = self.held.len() < limit;
        }
        let keyed = (sort_key(row, &call.order), arguments.to_vec());
        let bytes = size_of_keyed(&keyed) * if call.limit.is_some() { 2 } else { 1 };
        self.held.push(keyed);
        Ok(if is_growing { bytes } else { 0 })
    }

    fn keep_first(&mut self) {
        sort(&mut self.held);
        self.held.truncate(self.limit.unwrap_or(usize::MAX));
    }
}

impl Accumulation {
    /// Whether merged states give the same result wherever the rows are cut. A sum of floats would
    /// round differently.
    pub(super) fn merges_exactly(&self) -> bool {
        self.is_exact() && self.is_plain()
    }

    fn is_exact(&self) -> bool {
        [&COUNT, &COUNTIF, &MIN, &MAX].contains(&self.function)
            || SUMS.contains(&self.function) && !self.types.iter().any(Type::is_float)
    }

    fn is_plain(&self) -> bool {
        !self.is_distinct && !self.holds_rows() && self.extreme.is_none()
    }

    fn holds_rows(&self) -> bool {
        !self.order.is_empty() || self.limit.is_some()
    }
}

/// The number of rows that the value of `LIMIT` or `OFFSET` stands for.
pub(super) fn row_count(clause: &str, count: &Datum) -> Result<usize> {
    let rows = count.int().ok().and_then(|rows| usize::try_from(rows).ok());
    let message = || format!("{clause} must not be negative or NULL, but is {count}");
    rows.ok_or_else(|| Error::new(ErrorKind::OutOfRange, message()))
}
