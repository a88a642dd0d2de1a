//! Sorts rows. Under a limit, only the best rows are kept (O16).

use super::batch::{Batch, size};
use super::memory::Tally;
use super::{Batches, Outer, Run, Start};
use crate::plan::node::{Node, Sort};
use crate::tree::SortKey;
use async_stream::try_stream;
use futures::{FutureExt, StreamExt, TryStreamExt};
use scalar::Datum;
use scalar::order::write_key;
use tables::Result;

/// Most values need no more bytes in a key.
const KEY_PART_BYTES: usize = 12;

/// Values with the key by which they sort.
pub(super) type Keyed = (SortBytes, Vec<Datum>);

/// Bytes that sort as a row does.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SortBytes {
    /// The first bytes, padded with zeros. They decide most comparisons without a cache miss.
    head: u128,
    pub bytes: Vec<u8>,
}

pub(super) fn sort_key(row: &[Datum], keys: &[(usize, SortKey)]) -> SortBytes {
    let mut bytes = Vec::with_capacity(keys.len() * KEY_PART_BYTES);
    for (slot, key) in keys {
        let start = bytes.len();
        write_key(&mut bytes, &row[*slot]);
        if key.is_descending {
            bytes[start..].iter_mut().for_each(|byte| *byte = !*byte);
        }
        bytes[start] = u8::from(row[*slot].is_null() != key.has_nulls_first);
    }
    let mut head = [0; 16];
    let length = bytes.len().min(head.len());
    head[..length].copy_from_slice(&bytes[..length]);
    SortBytes { head: u128::from_be_bytes(head), bytes }
}

/// Sorts rows, and keeps the order of equal ones.
pub(super) fn sort(rows: &mut [Keyed]) {
    rows.sort_by(|left, right| left.0.cmp(&right.0));
}

pub(super) fn size_of_keyed((key, row): &Keyed) -> usize {
    size_of::<Keyed>() + key.bytes.len() + size(row)
}

/// The memory that a row adds to those that a sort holds.
fn added_size((key, row): &Keyed, tally: &mut Tally) -> usize {
    size_of::<Keyed>() + key.bytes.len() + tally.add(row)
}

impl Run {
    pub(super) fn sort<'r>(
        &'r self,
        sort: &'r Sort,
        outer: &'r Outer,
        start: Start,
    ) -> Batches<'r> {
        self.sorted(sort, outer, None, start)
    }

    /// Opens a sort of which only the demanded rows will be taken.
    pub(super) fn top<'r>(
        &'r self,
        node: &'r Node,
        sort: &'r Sort,
        outer: &'r Outer,
        start: Start,
    ) -> Batches<'r> {
        let batches = self.sorted(sort, outer, start.demand, start);
        if self.inputs.is_measured { self.measured(node, batches) } else { batches }
    }

    fn sorted<'r>(
        &'r self,
        sort: &'r Sort,
        outer: &'r Outer,
        limit: Option<usize>,
        start: Start,
    ) -> Batches<'r> {
        let demand = sort.demand_below(start.demand);
        let (start, limit) = (Start { demand, ..start }, limit.unwrap_or(usize::MAX));
        let mut batches = match self.first_below(sort, limit, outer, &start) {
            Some((source, folding)) => self.gather(&sort.input, source, Some(folding)),
            None if let Some((source, folding)) =
                self.nearest_below(sort, limit, outer, &start) =>
            {
                folding
                    .map(move |folding| self.gather(&sort.input, source, folding))
                    .flatten_stream()
                    .boxed()
            }
            None => self.open(&sort.input, outer, start),
        };
        Box::pin(try_stream! {
            let mut memory = self.reservation();
            let mut held: Vec<Keyed> = Vec::new();
            let mut tally = Tally::default();
            let mut is_done = false;
            while !is_done {
                let batch = batches.try_next().await?;
                is_done = batch.is_none();
                for (index, row) in batch.iter().flat_map(Batch::rows).enumerate() {
                    if self.must_spill(memory.used()) {
                        drop(memory);
                        let rest = batch.iter().flat_map(Batch::rows).skip(index);
                        held.extend(rest.map(|row| (sort_key(row, &sort.keys), row.to_vec())));
                        for await batch in self.sort_spilled(sort, held, batches).await? {
                            yield batch?;
                        }
                        return;
                    }
                    let keyed = (sort_key(row, &sort.keys), row.to_vec());
                    memory.grow(added_size(&keyed, &mut tally))?;
                    held.push(keyed);
                }
                let mut complete =
                    if is_done { std::mem::take(&mut held) } else { sort.take_complete(&mut held) };
                let is_pruned = held.len() / 2 > limit.max(self.batch_rows());
                if is_pruned {
                    self.sort_keyed(&mut held).await?;
                    held.truncate(limit);
                }
                if !is_done && (is_pruned || !complete.is_empty()) {
                    tally = Tally::default();
                    memory.set(held.iter().map(|keyed| added_size(keyed, &mut tally)).sum())?;
                }
                self.sort_keyed(&mut complete).await?;
                complete.truncate(limit);
                let mut rows = complete.into_iter().map(|(_, row)| row).peekable();
                while rows.peek().is_some() {
                    yield Batch::of(sort.input.columns.len(), rows.by_ref().take(self.batch_rows()));
                }
            }
        })
    }

    /// Sorts the held rows, and all that follow, in a file.
    async fn sort_spilled<'r>(
        &'r self,
        sort: &Sort,
        held: Vec<Keyed>,
        mut rest: Batches<'r>,
    ) -> Result<Batches<'r>> {
        let mut spill = self.spill()?;
        for (key, row) in held {
            spill.push(&key.bytes, &row)?;
            self.pause(0).await?;
        }
        while let Some(batch) = rest.try_next().await? {
            batch.rows().try_for_each(|row| spill.push(&sort_key(row, &sort.keys).bytes, row))?;
        }
        Ok(self.unspill(spill, sort.input.columns.len(), |_| true))
    }
}

impl Sort {
    /// Takes the rows that come before the last one in the presorted keys.
    fn take_complete(&self, held: &mut Vec<Keyed>) -> Vec<Keyed> {
        let Some((_, last)) = held.last().filter(|_| self.presorted > 0) else { return Vec::new() };
        let prefix = sort_key(last, &self.keys[..self.presorted]);
        let count =
            held.iter().take_while(|(key, _)| !key.bytes.starts_with(&prefix.bytes)).count();
        held.drain(..count).collect()
    }
}
