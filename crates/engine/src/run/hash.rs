//! Hash joins, and the spools of subqueries (O10, O14).

use super::batch::Batch;
use super::evaluate::has_failed;
use super::members::equality_key;
use super::memory::Reservation;
use super::{Batches, Outer, Run, Start};
use crate::plan::node::{Code, Hashed, Node};
use crate::tree::JoinKind;
use async_stream::try_stream;
use foldhash::fast::FixedState;
use futures::TryStreamExt;
use indexmap::IndexMap;
use scalar::Datum;
use std::borrow::Cow;
use tables::internal::Result;

/// The memory of an entry in a hash table, without the bytes of its key.
pub(super) const ENTRY_BYTES: usize = 64;

/// Rows, with the positions of those that have each key.
pub(super) struct Table {
    rows: Batch,
    positions: IndexMap<Vec<u8>, Vec<usize>, FixedState>,
    /// The positions of the rows whose key has failed. Every probe finds them.
    failed: Vec<usize>,
}

impl Table {
    fn find(&self, probe: &[Datum]) -> Cow<'_, [usize]> {
        if has_failed(probe) {
            return (0..self.rows.len()).collect();
        }
        let found = equality_key(probe).and_then(|key| self.positions.get(&key));
        let found: &[usize] = found.map_or(&[], |found| found);
        if self.failed.is_empty() { found.into() } else { [found, &self.failed].concat().into() }
    }
}

/// A hash join while it runs.
struct Joining<'r> {
    kind: JoinKind,
    table: Table,
    condition: Option<&'r Code>,
    /// Joined rows that the condition has not seen yet.
    pairs: Batch,
    /// For each of them, the position of its right row. `None` ends the pairs of a left row, and
    /// marks that row with its padding.
    partners: Vec<Option<usize>>,
    /// Whether the current left row has had a partner.
    has_partner: bool,
    /// Whether each right row has had one.
    is_matched: Vec<bool>,
}

impl Run {
    async fn build(
        &self,
        hashed: &Hashed,
        outer: &Outer,
        memory: &mut Reservation<'_>,
    ) -> Result<Table> {
        let mut rows = Batch::new(hashed.input.columns.len());
        let mut positions = IndexMap::with_hasher(FixedState::with_seed(self.hash_seed()));
        let mut failed = Vec::new();
        let mut batches = self.open(&hashed.input, outer, Start::default());
        while let Some(batch) = batches.try_next().await? {
            let keys = self.evaluate(&hashed.keys, &batch, outer).await?;
            memory.grow(batch.size() + keys.size() + batch.len() * ENTRY_BYTES)?;
            for (position, key) in (rows.len()..).zip(keys.rows()) {
                if has_failed(key) {
                    failed.push(position);
                } else if let Some(key) = equality_key(key) {
                    positions.entry(key).or_insert_with(Vec::new).push(position);
                }
            }
            rows.append(batch);
        }
        Ok(Table { rows, positions, failed })
    }

    pub(super) fn hash_join<'r>(
        &'r self,
        kind: JoinKind,
        left: &'r Node,
        right: &'r Hashed,
        condition: Option<&'r Code>,
        outer: &'r Outer,
        start: Start,
    ) -> Batches<'r> {
        let mut lefts = self.open(left, outer, start);
        let width = left.columns.len() + right.input.columns.len();
        Box::pin(try_stream! {
            let mut next = self.first_rows(&mut lefts).await?;
            // Without a left row, the right side is neither read nor locked.
            if next.is_none() && kind != JoinKind::Full {
                return;
            }
            let mut memory = self.reservation();
            let mut join = Joining::new(kind, self.build(right, outer, &mut memory).await?, condition, width);
            while let Some(batch) = next {
                let probes = self.evaluate(&right.probes, &batch, outer).await?;
                for (row, probe) in batch.rows().zip(probes.rows()) {
                    let mut done = 0;
                    while let Some(count) = join.pair(row, probe, done, self.batch_rows()) {
                        done = count;
                        yield self.check(&mut join, outer).await?;
                    }
                }
                yield self.check(&mut join, outer).await?;
                next = lefts.try_next().await?;
            }
            for part in join.unmatched().chunks(self.batch_rows()) {
                part.iter().for_each(|position| join.pairs.push_pair(&[], join.table.rows.row(*position)));
                yield join.pairs.take();
            }
        })
    }

    /// The first batch that is not empty.
    async fn first_rows(&self, batches: &mut Batches<'_>) -> Result<Option<Batch>> {
        loop {
            match batches.try_next().await? {
                Some(batch) if batch.len() == 0 => {}
                found => return Ok(found),
            }
        }
    }

    /// Takes the pairs that meet the condition, and the padded rows without such a pair.
    async fn check(&self, join: &mut Joining<'_>, outer: &Outer) -> Result<Batch> {
        let mut pairs = join.pairs.take();
        let partners = std::mem::take(&mut join.partners);
        self.pause(pairs.len()).await;
        let mut verdicts = Vec::new().into_iter();
        if let Some(condition) = join.condition.map(std::slice::from_ref) {
            let mut real = pairs.clone();
            real.retain(|index| partners[index].is_some());
            verdicts = self.evaluate(condition, &real, outer).await?.into_values().into_iter();
        }
        pairs.retain(|index| match partners[index] {
            Some(position) => {
                let holds = verdicts.next().is_none_or(|verdict| verdict.is_true());
                join.has_partner |= holds;
                join.is_matched[position] |= holds;
                holds
            }
            None => !std::mem::take(&mut join.has_partner),
        });
        Ok(pairs)
    }

    pub(super) fn spool<'r>(
        &'r self,
        cell: usize,
        hashed: &'r Hashed,
        outer: &'r Outer,
    ) -> Batches<'r> {
        Box::pin(try_stream! {
            let table = self.spooled(cell, hashed).await?;
            let probe = self.constants(&hashed.probes, outer).await?;
            for part in table.find(&probe).chunks(self.batch_rows()) {
                self.pause(part.len()).await;
                let rows = part.iter().map(|position| table.rows.row(*position).iter().cloned());
                yield Batch::of(hashed.input.columns.len(), rows);
            }
        })
    }

    async fn spooled(&self, cell: usize, hashed: &Hashed) -> Result<&Table> {
        let cell = &self.cells[cell];
        let _turn = cell.turn.lock().await;
        if let Some(table) = cell.table.get() {
            return Ok(table);
        }
        let mut memory = self.reservation();
        let table = self.build(hashed, &[], &mut memory).await?;
        memory.keep_in(cell);
        Ok(cell.table.get_or_init(|| table))
    }
}

impl<'r> Joining<'r> {
    fn new(kind: JoinKind, table: Table, condition: Option<&'r Code>, width: usize) -> Joining<'r> {
        let is_matched = vec![false; table.rows.len()];
        let pairs = Batch::new(width);
        Joining {
            kind,
            table,
            condition,
            pairs,
            partners: Vec::new(),
            has_partner: false,
            is_matched,
        }
    }

    /// Pairs a left row with its partners after the first `done`. If the pairs reach `full` before
    /// the last partner, returns how many are done.
    fn pair(&mut self, row: &[Datum], probe: &[Datum], done: usize, full: usize) -> Option<usize> {
        for (count, position) in self.table.find(probe).iter().enumerate().skip(done) {
            if self.pairs.len() >= full {
                return Some(count);
            }
            self.pairs.push_pair(row, self.table.rows.row(*position));
            self.partners.push(Some(*position));
        }
        if self.kind != JoinKind::Inner {
            self.pairs.push_pair(row, &[]);
            self.partners.push(None);
        }
        None
    }

    /// The right rows that a full join must pad.
    fn unmatched(&self) -> Vec<usize> {
        let is_padded =
            |position: &usize| self.kind == JoinKind::Full && !self.is_matched[*position];
        (0..self.is_matched.len()).filter(is_padded).collect()
    }
}
