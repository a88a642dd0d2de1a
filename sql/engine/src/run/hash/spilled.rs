//! Joins by sorting, when the hash table does not fit into memory (Q9).
//!
//! Both sides are numbered, and sorted by their keys. The right one returns in *chunks* that fit into
//! memory. A chunk can end among equal keys, so the left rows with its last key also meet the next
//! one. A third sort, by the numbers, gives the pairs the order of a hash join.

use super::{ENTRY_BYTES, Table};
use crate::plan::node::{Code, Hashed};
use crate::plants;
use crate::run::batch::{Batch, size};
use crate::run::evaluate::has_failed;
use crate::run::members::equality_key;
use crate::run::memory::Reservation;
use crate::run::spill::{Spill, Spilled};
use crate::run::{Batches, Outer, Run};
use crate::tree::JoinKind;
use futures::{StreamExt, TryStreamExt, stream};
use proto::plant::has_fault;
use scalar::Datum;
use tables::Result;

/// The first byte of a sort key. A key that has failed matches every row (O3).
const FAILED: u8 = 0;
const NULL: u8 = 1;
const VALUE: u8 = 2;
/// The number of the padding in an outer join. It sorts after all rows.
const PADDING: i64 = i64::MAX;

pub(super) struct Join<'r> {
    pub run: &'r Run,
    pub kind: JoinKind,
    pub right: &'r Hashed,
    pub condition: Option<&'r Code>,
    pub outer: &'r Outer,
    pub width: usize,
}

/// Some right rows in the order of their keys.
struct Chunk<'r> {
    rows: Batch,
    keys: Vec<Box<[u8]>>,
    numbers: Vec<i64>,
    is_matched: Vec<bool>,
    /// The pairs that the condition has not seen, each with its left number and its right position.
    pairs: Batch,
    sides: Vec<(i64, usize)>,
    memory: Reservation<'r>,
}

impl<'r> Join<'r> {
    /// The right side consists of `table` and `rest`.
    pub async fn rows(
        self,
        lefts: Batches<'r>,
        table: Table,
        rest: Batches<'r>,
    ) -> Result<Batches<'r>> {
        let mut rights = self.sort_right(table, rest).await?;
        let mut out = self.run.spill()?;
        let failed = self.chunk(&mut rights, |key, _| key == [FAILED])?;
        let mut lefts = self.sort_left(lefts, failed, &mut out).await?;
        let mut carried = self.run.spill()?;
        let (most, mut row, mut key) = (self.run.run_bytes().unwrap_or(0), Vec::new(), Vec::new());
        while rights.key().is_some() {
            let mut chunk = self.chunk(&mut rights, |_, bytes| bytes <= most)?;
            let mut again = std::mem::replace(&mut carried, self.run.spill()?).finish()?;
            let last = chunk.keys.last().cloned().unwrap_or_default();
            for side in [&mut again, &mut lefts] {
                while let Some(next) = side.key().filter(|next| **next <= *last) {
                    next.clone_into(&mut key);
                    let number = side.read_numbered(&mut row)?;
                    self.pair(&mut chunk, &key, (number, &row), &mut out).await?;
                    let goes_on = rights.key() == Some(&key[..]);
                    if key == [FAILED] || goes_on && !has_fault(plants::SPILL_DROPS_TIES) {
                        carried.push(&key, row.iter().chain([&Datum::Int64(number)]))?;
                    }
                }
            }
            self.end(chunk, &mut out).await?;
        }
        // A padded left row follows its pairs, and counts only if there are none.
        let mut previous = None;
        Ok(self.run.unspill(out, self.width, move |key| {
            let (numbers, _) = key.as_chunks::<8>();
            previous.replace(numbers[0]) != Some(numbers[0]) || numbers[1] != PADDING.to_be_bytes()
        }))
    }

    async fn sort_right(&self, table: Table, rest: Batches<'r>) -> Result<Spilled<'r>> {
        let mut batches = stream::iter(table.into_batches(self.run.batch_rows())).chain(rest);
        let (mut spill, mut key, mut numbers) = (self.run.spill()?, Vec::new(), 0_i64..);
        while let Some(batch) = batches.try_next().await? {
            let keys = self.run.evaluate(&self.right.keys, &batch, self.outer).await?;
            for (index, number) in (0..batch.len()).zip(&mut numbers) {
                write_key(&mut key, keys.row(index));
                spill.push(&key, batch.row(index).iter().chain([&Datum::Int64(number)]))?;
            }
            self.run.pause(batch.len()).await?;
        }
        spill.finish()
    }

    /// Also pads each row, and pairs it with the right rows whose keys have failed.
    async fn sort_left(
        &self,
        mut batches: Batches<'r>,
        mut failed: Chunk<'r>,
        out: &mut Spill<'r>,
    ) -> Result<Spilled<'r>> {
        let (mut spill, mut key, mut numbers) = (self.run.spill()?, Vec::new(), 0_i64..);
        let nulls = vec![Datum::Null; self.right.input.columns.len()];
        while let Some(batch) = batches.try_next().await? {
            let keys = self.run.evaluate(&self.right.probes, &batch, self.outer).await?;
            for (index, number) in (0..batch.len()).zip(&mut numbers) {
                let row = batch.row(index);
                write_key(&mut key, keys.row(index));
                if key != [NULL] {
                    spill.push(&key, row.iter().chain([&Datum::Int64(number)]))?;
                }
                if self.kind != JoinKind::Inner {
                    out.push(&place(number, PADDING), row.iter().chain(&nulls))?;
                }
                self.pair(&mut failed, &[FAILED], (number, row), out).await?;
            }
        }
        self.end(failed, out).await?;
        spill.finish()
    }

    /// Reads right rows while `takes` accepts the next key and the bytes so far.
    fn chunk(
        &self,
        rights: &mut Spilled<'r>,
        takes: impl Fn(&[u8], usize) -> bool,
    ) -> Result<Chunk<'r>> {
        let (mut keys, mut numbers, mut row) = (Vec::new(), Vec::new(), Vec::new());
        let (mut rows, mut memory) =
            (Batch::new(self.right.input.columns.len()), self.run.reservation());
        while let Some(key) = rights.key().filter(|key| takes(key, memory.used())) {
            let key = Box::<[u8]>::from(key);
            numbers.push(rights.read_numbered(&mut row)?);
            memory.grow(key.len() + size(&row) + ENTRY_BYTES)?;
            keys.push(key);
            rows.push(row.drain(..));
        }
        let (is_matched, pairs) = (vec![false; rows.len()], Batch::new(self.width));
        Ok(Chunk { rows, keys, numbers, is_matched, pairs, sides: Vec::new(), memory })
    }

    async fn pair(
        &self,
        chunk: &mut Chunk<'r>,
        key: &[u8],
        (number, row): (i64, &[Datum]),
        out: &mut Spill<'r>,
    ) -> Result<()> {
        let mut position = chunk.keys.partition_point(|right| **right < *key);
        while chunk.keys.get(position).is_some_and(|right| **right == *key || key == [FAILED]) {
            chunk.pairs.push_pair(row, chunk.rows.row(position));
            chunk.sides.push((number, position));
            if chunk.pairs.len() >= self.run.batch_rows() {
                Box::pin(self.check(chunk, out)).await?;
            }
            position += 1;
        }
        self.run.pause(0).await
    }

    /// Writes the pairs that meet the condition.
    async fn check(&self, chunk: &mut Chunk<'r>, out: &mut Spill<'r>) -> Result<()> {
        let pairs = chunk.pairs.take();
        let condition = self.condition.map(std::slice::from_ref).unwrap_or_default();
        let verdicts = self.run.evaluate(condition, &pairs, self.outer).await?;
        for (index, (number, position)) in chunk.sides.drain(..).enumerate() {
            if verdicts.row(index).iter().all(Datum::is_true) {
                chunk.is_matched[position] = true;
                out.push(&place(number, chunk.numbers[position]), pairs.row(index))?;
            }
        }
        self.run.pause(pairs.len()).await
    }

    /// Writes the last pairs of a chunk, and the rows that a full join pads.
    async fn end(&self, mut chunk: Chunk<'r>, out: &mut Spill<'r>) -> Result<()> {
        self.check(&mut chunk, out).await?;
        let nulls = vec![Datum::Null; self.width - self.right.input.columns.len()];
        for (position, row) in chunk.rows.rows().enumerate() {
            if self.kind == JoinKind::Full && !chunk.is_matched[position] {
                out.push(&place(PADDING, chunk.numbers[position]), nulls.iter().chain(row))?;
            }
        }
        drop(chunk.memory);
        self.run.pause(chunk.keys.len()).await
    }
}

impl Table {
    /// The rows, which are freed after the last batch.
    fn into_batches(self, rows: usize) -> Box<dyn Iterator<Item = Result<Batch>> + Send> {
        Box::new(self.rows.into_batches(rows).map(Ok))
    }
}

fn write_key(key: &mut Vec<u8>, values: &[Datum]) {
    if !has_failed(values) && equality_key(key, values).is_some() {
        return key.insert(0, VALUE);
    }
    key.clear();
    key.push(if has_failed(values) { FAILED } else { NULL });
}

/// The sort key of a pair in the result.
fn place(left: i64, right: i64) -> [u8; 16] {
    (i128::from(left) << 64 | i128::from(right)).to_be_bytes()
}
