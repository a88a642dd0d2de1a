//! Groups rows in a hash table, and feeds their aggregate functions. Groups leave in the order in
//! which they first appeared.

use super::batch::{Batch, size};
use super::hash::ENTRY_BYTES;
use super::memory::Reservation;
use super::state::State;
use super::{Batches, Outer, Run, Start};
use crate::plan::node::Grouping;
use async_stream::try_stream;
use foldhash::fast::FixedState;
use futures::TryStreamExt;
use indexmap::IndexMap;
use scalar::Datum;
use scalar::order::write_key;
use tables::internal::Result;

/// The groups that are still open.
struct Groups<'r> {
    of: &'r Grouping,
    open: IndexMap<Vec<u8>, Group, FixedState>,
    /// The presorted keys of the open groups.
    presorted: Vec<u8>,
    /// The groups that no later row can belong to.
    complete: Vec<Group>,
    /// Their part of `memory`.
    complete_bytes: usize,
    memory: Reservation<'r>,
}

struct Group {
    keys: Vec<Datum>,
    states: Vec<State>,
}

impl Run {
    pub(super) fn group<'r>(
        &'r self,
        of: &'r Grouping,
        outer: &'r Outer,
        start: Start,
    ) -> Batches<'r> {
        let demand =
            start.demand.filter(|_| !of.presorted.is_empty()).map(|rows| rows.saturating_add(1));
        let mut batches = self.open(&of.input, outer, Start { demand, ..start });
        Box::pin(try_stream! {
            let mut groups = Groups::new(self, of);
            let mut is_done = false;
            while !is_done {
                match batches.try_next().await? {
                    Some(batch) => self.feed(&mut groups, &batch, outer).await?,
                    None => {
                        groups.close();
                        is_done = true;
                    }
                }
                let mut complete = std::mem::take(&mut groups.complete).into_iter().peekable();
                while complete.peek().is_some() {
                    let mut batch = Batch::new(of.keys.len() + of.calls.len());
                    for group in complete.by_ref().take(self.batch_rows()) {
                        batch.push(group.finish(self).await?);
                    }
                    self.pause(batch.len()).await;
                    yield batch;
                }
                groups.memory.shrink(std::mem::take(&mut groups.complete_bytes))?;
            }
        })
    }

    async fn feed(&self, groups: &mut Groups<'_>, batch: &Batch, outer: &Outer) -> Result<()> {
        let mut arguments = Vec::with_capacity(groups.of.calls.len());
        for call in &groups.of.calls {
            arguments.push(self.evaluate_held(&call.arguments, batch, outer).await?);
        }
        let mut key = Vec::new();
        for (index, row) in batch.rows().enumerate() {
            groups.add(row, arguments.iter().map(|(of, _)| of.row(index)), &mut key)?;
        }
        Ok(())
    }
}

impl<'r> Groups<'r> {
    fn new(run: &'r Run, of: &'r Grouping) -> Groups<'r> {
        let mut open = IndexMap::with_hasher(FixedState::with_seed(run.hash_seed()));
        if of.keys.is_empty() {
            open.insert(Vec::new(), Group::new(of, &[]));
        }
        Groups {
            of,
            open,
            presorted: Vec::new(),
            complete: Vec::new(),
            complete_bytes: 0,
            memory: run.reservation(),
        }
    }

    /// Adds a row, with the arguments of each call. `key` is a buffer.
    fn add<'a>(
        &mut self,
        row: &[Datum],
        arguments: impl Iterator<Item = &'a [Datum]>,
        key: &mut Vec<u8>,
    ) -> Result<()> {
        write_keys(key, row, &self.of.presorted);
        if *key != self.presorted {
            self.presorted.clone_from(key);
            self.close();
        }
        write_keys(key, row, &self.of.keys);
        let mut bytes = 0;
        let index = self.open.get_index_of(key).unwrap_or_else(|| {
            let group = Group::new(self.of, row);
            bytes += key.len() + size(&group.keys) + ENTRY_BYTES * (1 + group.states.len());
            self.open.insert_full(key.clone(), group).0
        });
        let calls = self.open[index].states.iter_mut().zip(&self.of.calls);
        for ((state, call), arguments) in calls.zip(arguments) {
            bytes += state.add(call, row, arguments)?;
        }
        self.memory.grow(bytes)
    }

    fn close(&mut self) {
        self.complete_bytes = self.memory.used();
        self.complete.extend(self.open.drain(..).map(|(_, group)| group));
    }
}

fn write_keys(key: &mut Vec<u8>, row: &[Datum], slots: &[usize]) {
    key.clear();
    slots.iter().for_each(|slot| write_key(key, &row[*slot]));
}

impl Group {
    fn new(of: &Grouping, row: &[Datum]) -> Group {
        let keys = of.keys.iter().map(|slot| row[*slot].clone()).collect();
        Group { keys, states: of.calls.iter().map(State::new).collect() }
    }

    async fn finish(self, run: &Run) -> Result<Vec<Datum>> {
        let mut row = self.keys;
        for state in self.states {
            row.push(state.finish(run).await?);
        }
        Ok(row)
    }
}
