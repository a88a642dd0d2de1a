//! Groups the rows that arrive after the hash table has filled the memory (Q9).
//!
//! ```text
//!   later rows ─ sort by key ─ one group after the other ─┬─ sort by first row ─▶ result
//!   the table  ── its states continue there ─┘  its other groups ─┘
//! ```
//! Both sorts are stable, so each function sees its rows in the order of their arrival.

use super::{Groups, write_keys};
use crate::plan::node::Grouping;
use crate::run::batch::{Batch, size};
use crate::run::memory::Reservation;
use crate::run::spill::{BATCH_BYTES, Spill, Spilled};
use crate::run::{Batches, Outer, Run};
use futures::TryStreamExt;
use scalar::Datum;
use std::collections::VecDeque;
use tables::Result;

/// Groups with the place of each in the result. One that has moved elsewhere has no place.
struct Ranked {
    groups: Groups,
    places: VecDeque<Option<i64>>,
}

impl Run {
    pub(super) async fn group_spilled<'r>(
        &'r self,
        grouping: &Grouping,
        (groups, _held): (Groups, Reservation<'r>),
        rows: Batches<'r>,
        outer: &Outer,
    ) -> Result<Batches<'r>> {
        let count = groups.index.len() as i64;
        let mut early = Ranked { groups, places: (0..count).map(Some).collect() };
        let mut rows = self.by_key(grouping, rows, count).await?;
        let mut open = Ranked { groups: Groups::empty(self), places: VecDeque::new() };
        let (mut results, mut memory) = (self.spill()?, self.reservation());
        while rows.key().is_some() {
            let before = open.groups.bytes;
            let batch = open.begin_groups(grouping, &mut rows, &mut early, self.batch_rows())?;
            self.feed(&mut open.groups, grouping, (&batch, &[]), outer, &mut memory).await?;
            let ended = open.places.len() - 1;
            if ended > 0 {
                self.retire(grouping, &mut open, ended, &mut results).await?;
                open.groups.bytes -= before;
            } else if self.must_spill(open.groups.bytes) {
                for (state, call) in open.groups.states.iter_mut().zip(&grouping.calls) {
                    open.groups.bytes += state.spill_distinct(call, self)?;
                }
            }
            memory.set(open.groups.bytes)?;
        }
        for mut rest in [open, early] {
            let count = rest.places.len();
            self.retire(grouping, &mut rest, count, &mut results).await?;
        }
        Ok(self.unspill(results, grouping.keys.len() + grouping.calls.len(), |_| true))
    }

    /// Sorts rows by their group, and numbers them from `number` on.
    async fn by_key(
        &self,
        grouping: &Grouping,
        mut rows: Batches<'_>,
        mut number: i64,
    ) -> Result<Spilled<'_>> {
        let (mut spill, mut key) = (self.spill()?, Vec::new());
        while let Some(batch) = rows.try_next().await? {
            for row in batch.rows() {
                write_keys(&mut key, row, &grouping.keys);
                spill.push(&key, row.iter().chain([&Datum::Int64(number)]))?;
                number += 1;
            }
        }
        spill.finish()
    }

    /// Moves the first groups to the results.
    async fn retire(
        &self,
        grouping: &Grouping,
        Ranked { groups, places }: &mut Ranked,
        count: usize,
        results: &mut Spill<'_>,
    ) -> Result<()> {
        groups.complete = count;
        let mut finished = self.finish(groups, grouping);
        while let Some(batch) = finished.try_next().await? {
            for (row, place) in batch.rows().zip(places.drain(..batch.len())) {
                place.map_or(Ok(()), |place| results.push(&place.to_be_bytes(), row))?;
            }
        }
        Ok(())
    }
}

impl Ranked {
    /// Reads a batch, and adds the groups that begin in it. Takes over those that `early` has.
    fn begin_groups(
        &mut self,
        grouping: &Grouping,
        rows: &mut Spilled<'_>,
        early: &mut Ranked,
        most: usize,
    ) -> Result<Batch> {
        let (mut batch, mut bytes) = (Batch::new(grouping.input.columns.len()), 0);
        let (keys, calls, mut row) = (grouping.keys.len(), grouping.calls.len(), Vec::new());
        while batch.len() < most
            && bytes < BATCH_BYTES
            && let Some(key) = rows.key()
        {
            let is_new = self.groups.index.last().is_none_or(|last| **last != *key);
            let new = is_new.then(|| (Box::from(key), early.groups.index.get_index_of(key)));
            let number = rows.read_numbered(&mut row)?;
            match new {
                Some((key, Some(at))) => {
                    let values = &early.groups.keys[at * keys..][..keys];
                    self.groups.insert(grouping, key, values.iter().cloned());
                    let states = &mut self.groups.states[self.places.len() * calls..];
                    states.swap_with_slice(&mut early.groups.states[at * calls..][..calls]);
                    self.places.push_back(early.places[at].take());
                }
                Some((key, None)) => {
                    self.groups.insert(
                        grouping,
                        key,
                        grouping.keys.iter().map(|slot| row[*slot].clone()),
                    );
                    self.places.push_back(Some(number));
                }
                None => {}
            }
            bytes += size(&row);
            batch.push(row.drain(..));
        }
        Ok(batch)
    }
}
