//! Groups rows in a hash table, and feeds their aggregate functions. Groups leave in the order in
//! which they first appeared.

mod spilled;

use super::batch::{Batch, size};
use super::fold::{Group, Grouped};
use super::hash::ENTRY_BYTES;
use super::members::KeySet;
use super::memory::Reservation;
use super::parts::Share;
use super::state::State;
use super::{Batches, Outer, Run, Start};
use crate::plan::node::{Accumulation, Code, Grouping, Node, Operator};
use async_stream::try_stream;
use foldhash::fast::FixedState;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use scalar::Datum;
use scalar::order::write_key;
use tables::Result;

/// A part of a scan hands its groups over when they have this many bytes.
const PARTIAL_BYTES_MAX: usize = 1 << 20;

/// Groups, in the order of their first rows.
struct Groups {
    /// The byte key of each group.
    index: KeySet,
    /// The values of the keys, and the states of the calls, of one group after the other.
    keys: Vec<Datum>,
    states: Vec<State>,
    /// The presorted keys of the last row.
    presorted: Vec<u8>,
    /// The number of groups that no later row can belong to.
    complete: usize,
    /// The memory that the groups hold.
    bytes: usize,
}

/// What a grouping reads.
enum Input<'r> {
    Rows(Batches<'r>),
    /// The groups of each part of a scan (Q8).
    Parts(BoxStream<'r, Result<Groups>>),
}

impl Run {
    pub(super) fn group<'r>(
        &'r self,
        node: &'r Node,
        grouping: &'r Grouping,
        outer: &'r Outer,
        start: Start,
    ) -> Batches<'r> {
        let demand = start
            .demand
            .filter(|_| !grouping.presorted.is_empty())
            .map(|rows| rows.saturating_add(1));
        let start = Start { demand, ..start };
        let source = match self.totals_below(grouping, outer, &start) {
            Some((source, folding)) => Some((source, Some(folding))),
            None => self.divisible(&grouping.input, outer, &start).map(|source| (source, None)),
        };
        let input = match source {
            Some((source, folding)) if grouping.calls.iter().all(Accumulation::merges_exactly) => {
                Input::Parts(self.in_parts(node, source, folding, Run::partial_groups))
            }
            _ => Input::Rows(self.open(&grouping.input, outer, start)),
        };
        self.groups_of(grouping, input, outer)
    }

    fn groups_of<'r>(
        &'r self,
        grouping: &'r Grouping,
        mut input: Input<'r>,
        outer: &'r Outer,
    ) -> Batches<'r> {
        Box::pin(try_stream! {
            let mut groups = Groups::new(self, grouping);
            let mut memory = self.reservation();
            let mut returned = 0;
            let mut is_done = false;
            while !is_done {
                if self.must_spill(groups.bytes) {
                    let rest = match input {
                        Input::Rows(rows) => {
                            self.group_spilled(grouping, (groups, memory), rows, outer).await?
                        }
                        Input::Parts(parts) => {
                            drop((parts, groups, memory));
                            self.group_again(grouping, returned)
                        }
                    };
                    for await batch in rest {
                        yield batch?;
                    }
                    return;
                }
                let before = groups.bytes;
                is_done =
                    !self.take_in(&mut groups, grouping, &mut input, outer, &mut memory).await?;
                if is_done {
                    groups.complete = groups.index.len();
                }
                if groups.complete > 0 {
                    returned += groups.complete;
                    for await batch in self.finish(&mut groups, grouping) {
                        yield batch?;
                    }
                    // The groups that stay have begun in this round.
                    groups.bytes -= before;
                    memory.set(groups.bytes)?;
                }
            }
        })
    }

    /// Starts again from the rows, because the states of parts cannot spill. Parts read a snapshot,
    /// so the first groups are those that were returned already.
    fn group_again<'r>(&'r self, grouping: &'r Grouping, mut returned: usize) -> Batches<'r> {
        let rows = Input::Rows(self.open(&grouping.input, &[], Start::default()));
        Box::pin(self.groups_of(grouping, rows, &[]).map_ok(move |mut batch| {
            let skipped = returned.min(batch.len());
            returned -= skipped;
            batch.retain(|index| index >= skipped);
            batch
        }))
    }

    /// Adds the next rows, or the next groups of a part. Returns false after the last.
    async fn take_in(
        &self,
        groups: &mut Groups,
        grouping: &Grouping,
        input: &mut Input<'_>,
        outer: &Outer,
        memory: &mut Reservation<'_>,
    ) -> Result<bool> {
        match input {
            Input::Rows(batches) => {
                let Some(batch) = batches.try_next().await? else { return Ok(false) };
                self.feed(groups, grouping, (&batch, &[]), outer, memory).await?;
            }
            Input::Parts(parts) => {
                let Some(later) = parts.try_next().await? else { return Ok(false) };
                self.pause(later.index.len()).await?;
                groups.merge(grouping, later)?;
                memory.set(groups.bytes)?;
            }
        }
        Ok(true)
    }

    fn partial_groups<'r>(
        &'r self,
        node: &'r Node,
        share: Share,
    ) -> BoxStream<'r, Result<(Groups, usize)>> {
        Box::pin(try_stream! {
            let Operator::Aggregate(grouping) = &node.operator else { return };
            let mut batches = if share.folding.is_some() {
                self.grouped_rows(&grouping.input, share)
            } else {
                let rows = self.open(&grouping.input, &[], share.into());
                rows.map_ok(|batch| -> Grouped { (batch, Vec::new()) }).boxed()
            };
            let mut is_done = false;
            while !is_done {
                let mut groups = Groups::new(self, grouping);
                let mut memory = self.reservation();
                while !is_done && groups.bytes < PARTIAL_BYTES_MAX {
                    match batches.try_next().await? {
                        Some((batch, folded)) => {
                            let rows = (&batch, &folded[..]);
                            self.feed(&mut groups, grouping, rows, &[], &mut memory).await?;
                        }
                        None => is_done = true,
                    }
                }
                drop(memory);
                let bytes = groups.bytes;
                yield (groups, bytes);
            }
        })
    }

    async fn feed(
        &self,
        groups: &mut Groups,
        grouping: &Grouping,
        (batch, folded): (&Batch, &[Option<Group>]),
        outer: &Outer,
        memory: &mut Reservation<'_>,
    ) -> Result<()> {
        let numbers = groups.find_all(grouping, batch, memory)?;
        for (position, call) in grouping.calls.iter().enumerate() {
            let computed;
            let (arguments, slots) = match call.arguments[..] {
                [] => (batch, 0..0),
                [Code::Slot(slot, _)] => (batch, slot..slot + 1),
                _ => {
                    computed = self.evaluate_held(&call.arguments, batch, outer).await?;
                    (&computed.0, 0..call.arguments.len())
                }
            };
            for (index, number) in numbers.iter().enumerate() {
                let state = &mut groups.states[number * grouping.calls.len() + position];
                let (row, arguments) = (batch.row(index), &arguments.row(index)[slots.clone()]);
                let bytes = match folded.get(index) {
                    Some(Some(Group { rows, totals })) => {
                        state.add_folded(call, row, arguments, (*rows, &totals[position]))?
                    }
                    _ => state.add(call, row, arguments)?,
                };
                if bytes > 0 {
                    groups.bytes += bytes;
                    memory.set(groups.bytes)?;
                }
            }
        }
        self.pause(batch.len()).await?;
        Ok(())
    }

    /// Removes the complete groups, and returns their rows.
    fn finish<'r>(&'r self, groups: &'r mut Groups, grouping: &'r Grouping) -> Batches<'r> {
        Box::pin(try_stream! {
            let mut left = std::mem::take(&mut groups.complete);
            groups.index.drain(..left);
            let mut keys = groups.keys.drain(..left * grouping.keys.len());
            let mut states = groups.states.drain(..left * grouping.calls.len());
            while left > 0 {
                let rows = left.min(self.batch_rows());
                let width = grouping.keys.len() + grouping.calls.len();
                let mut values = Vec::with_capacity(rows * width);
                for _ in 0..rows {
                    values.extend(keys.by_ref().take(grouping.keys.len()));
                    for state in states.by_ref().take(grouping.calls.len()) {
                        values.push(state.finish(self).await?);
                    }
                }
                left -= rows;
                self.pause(rows).await?;
                yield Batch::from_values(width, rows, values);
            }
        })
    }
}

impl Groups {
    fn empty(run: &Run) -> Groups {
        Groups {
            index: KeySet::with_hasher(FixedState::with_seed(run.hash_seed())),
            keys: Vec::new(),
            states: Vec::new(),
            presorted: Vec::new(),
            complete: 0,
            bytes: 0,
        }
    }

    fn new(run: &Run, grouping: &Grouping) -> Groups {
        let mut groups = Groups::empty(run);
        if grouping.keys.is_empty() {
            groups.insert(grouping, Box::default(), std::iter::empty());
        }
        groups
    }

    /// Returns the number of each row's group, and starts those that are new.
    fn find_all(
        &mut self,
        grouping: &Grouping,
        batch: &Batch,
        memory: &mut Reservation<'_>,
    ) -> Result<Vec<usize>> {
        let mut numbers = vec![0; batch.len()];
        if grouping.keys.is_empty() {
            return Ok(numbers);
        }
        let mut key = Vec::new();
        for (row, number) in batch.rows().zip(&mut numbers) {
            write_keys(&mut key, row, &grouping.keys);
            if let Some(known) = self.index.get_index_of(&key[..]) {
                *number = known;
                continue;
            }
            *number = self.index.len();
            let keys = grouping.keys.iter().map(|slot| row[*slot].clone());
            self.insert(grouping, key[..].into(), keys);
            memory.set(self.bytes)?;
            write_keys(&mut key, row, &grouping.presorted);
            if key != self.presorted {
                std::mem::swap(&mut key, &mut self.presorted);
                self.complete = *number;
            }
        }
        Ok(numbers)
    }

    fn insert(&mut self, grouping: &Grouping, key: Box<[u8]>, keys: impl Iterator<Item = Datum>) {
        let known = self.keys.len();
        self.keys.extend(keys);
        self.states.extend(grouping.calls.iter().map(|call| State::new(call, self.index.hasher())));
        self.bytes +=
            key.len() + size(&self.keys[known..]) + ENTRY_BYTES * (1 + grouping.calls.len());
        self.index.insert(key);
    }

    /// Adds the groups of later rows.
    fn merge(&mut self, grouping: &Grouping, later: Groups) -> Result<()> {
        // The groups from `last` on have the presorted keys of the last row. If those keys are
        // new, all earlier groups are complete.
        let last = later.complete;
        let continues = self.presorted == later.presorted;
        let mut keys = later.keys.into_iter();
        let mut states = later.states.into_iter();
        for (position, key) in later.index.into_iter().enumerate() {
            let keys = keys.by_ref().take(grouping.keys.len());
            let number = self.index.get_index_of(&key).unwrap_or(self.index.len());
            if position == last && !continues {
                self.complete = number;
                self.presorted.clone_from(&later.presorted);
            }
            if number == self.index.len() {
                self.insert(grouping, key, keys);
            } else {
                keys.for_each(drop);
            }
            let earlier = &mut self.states[number * grouping.calls.len()..][..grouping.calls.len()];
            for (state, later) in earlier.iter_mut().zip(states.by_ref()) {
                self.bytes += state.merge(&later)?;
            }
        }
        Ok(())
    }
}

fn write_keys(key: &mut Vec<u8>, row: &[Datum], slots: &[usize]) {
    key.clear();
    slots.iter().for_each(|slot| write_key(key, &row[*slot]));
}
