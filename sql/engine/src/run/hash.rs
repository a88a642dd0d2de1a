//! Hash joins, and the spools of subqueries (O10, O14).

mod spilled;

use super::batch::{Batch, size};
use super::evaluate::has_failed;
use super::members::equality_key;
use super::memory::{Reservation, Tally};
use super::parts::Held;
use super::store::Store;
use super::{Batches, Outer, Run, Start};
use crate::plan::node::{Code, Hashed, Node};
use crate::tree::JoinKind;
use async_stream::try_stream;
use foldhash::fast::FixedState;
use futures::stream::{self, Fuse};
use futures::{StreamExt, TryStreamExt};
use indexmap::IndexMap;
use scalar::Datum;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use tables::{Error, Result};

/// The memory of an entry in a hash table, without the bytes of its key.
pub(super) const ENTRY_BYTES: usize = 64;

/// Rows, with a chain through those that have each key.
pub(super) struct Table {
    rows: Store,
    /// The positions of the first and the last row with each key.
    chains: IndexMap<Box<[u8]>, (usize, usize), FixedState>,
    /// For each row, the position of the next one with its key.
    next: Vec<usize>,
    /// The positions of the rows whose key has failed. Every probe finds them.
    failed: Vec<usize>,
    /// The memory that the table holds.
    bytes: usize,
}

/// The hash tables that the parts of a scan share, by the id of their input (Q8).
#[derive(Default)]
pub(super) struct SharedTables {
    tables: futures::lock::Mutex<BTreeMap<usize, (Arc<Table>, Held)>>,
    /// Whether one does not fit into memory. The parts then fail before their first row.
    pub is_too_large: AtomicBool,
}

/// The positions of the rows that a probe has found.
#[derive(Default)]
struct Partners {
    positions: Vec<usize>,
    /// A buffer for the key.
    key: Vec<u8>,
}

impl Table {
    fn add(&mut self, batch: Batch, keys: &Batch) {
        let mut buffer = Vec::new();
        for (position, key) in (self.rows.len()..).zip(keys.rows()) {
            self.next.push(position);
            if has_failed(key) {
                self.failed.push(position);
            } else if let Some(key) = equality_key(&mut buffer, key) {
                match self.chains.get_mut(key) {
                    Some((_, last)) => self.next[std::mem::replace(last, position)] = position,
                    None => _ = self.chains.insert(key.into(), (position, position)),
                }
            }
        }
        self.rows.append(batch);
    }

    fn find(&self, probe: &[Datum], Partners { positions, key }: &mut Partners) {
        positions.clear();
        if has_failed(probe) {
            return positions.extend(0..self.rows.len());
        }
        if let Some((first, last)) = equality_key(key, probe).and_then(|key| self.chains.get(key)) {
            let next = |position: &usize| (position != last).then(|| self.next[*position]);
            positions.extend(std::iter::successors(Some(*first), next));
        }
        positions.extend(&self.failed);
    }
}

/// A hash join while it runs.
struct Joining<'r> {
    kind: JoinKind,
    table: Arc<Table>,
    condition: Option<&'r Code>,
    /// Joined rows that the condition has not seen yet.
    pairs: Batch,
    /// For each of them, the position of its right row. `None` ends the pairs of a left row, and
    /// marks that row with its padding.
    partners: Vec<Option<usize>>,
    /// Whether the current left row has had a partner.
    has_partner: bool,
    /// Whether each right row of a full join has had one.
    is_matched: Vec<bool>,
}

impl Run {
    /// Hashes rows. If it stops for lack of memory, it also returns the rest of them.
    async fn build<'r>(
        &'r self,
        hashed: &'r Hashed,
        outer: &'r Outer,
        memory: &mut Reservation<'_>,
        may_stop: bool,
    ) -> Result<(Table, Option<Batches<'r>>)> {
        let mut table = Table {
            rows: Store::new(hashed.input.columns.len()),
            chains: IndexMap::with_hasher(FixedState::with_seed(self.hash_seed())),
            next: Vec::new(),
            failed: Vec::new(),
            bytes: 0,
        };
        let mut tally = Tally::default();
        let mut batches = self.open(&hashed.input, outer, Start::default());
        while let Some(batch) = batches.try_next().await? {
            let keys = self.evaluate(&hashed.keys, &batch, outer).await?;
            let entry = |(row, key)| tally.add(row) + size(key) + ENTRY_BYTES;
            table.bytes += batch.rows().zip(keys.rows()).map(entry).sum::<usize>();
            memory.set(table.bytes)?;
            table.add(batch, &keys);
            if may_stop && self.must_spill(table.bytes) {
                return Ok((table, Some(batches)));
            }
        }
        Ok((table, None))
    }

    /// Builds a table, unless another part of the scan has done so.
    async fn build_shared(&self, hashed: &Hashed, shared: &SharedTables) -> Result<Arc<Table>> {
        let mut tables = shared.tables.lock().await;
        if let Some((table, _)) = tables.get(&hashed.input.id) {
            return Ok(table.clone());
        }
        if !shared.is_too_large.load(Relaxed) {
            let built = self.build(hashed, &[], &mut self.reservation(), true).await?;
            if let (table, None) = built {
                let table = Arc::new(table);
                tables.insert(hashed.input.id, (table.clone(), self.hold(table.bytes)?));
                return Ok(table);
            }
        }
        shared.is_too_large.store(true, Relaxed);
        Err(Error::internal("a join that spills cannot run in parts"))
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
        let shared = start.prefetched.as_ref().and_then(|share| share.tables.clone());
        let mut lefts = self.open(left, outer, start).fuse();
        let width = left.columns.len() + right.input.columns.len();
        Box::pin(try_stream! {
            let mut next = self.first_rows(&mut lefts).await?;
            // Without a left row, the right side is neither read nor locked.
            if next.is_none() && kind != JoinKind::Full {
                return;
            }
            let mut memory = self.reservation();
            let table = match &shared {
                Some(tables) => self.build_shared(right, tables).await?,
                None => match self.build(right, outer, &mut memory, true).await? {
                    (table, None) => Arc::new(table),
                    (table, Some(rest)) => {
                        drop(memory);
                        let lefts = stream::iter(next.map(Ok)).chain(lefts).boxed();
                        let join = spilled::Join { run: self, kind, right, condition, outer, width };
                        for await batch in Box::pin(join.rows(lefts, table, rest)).await? {
                            yield batch?;
                        }
                        return;
                    }
                },
            };
            let mut join = Joining::new(kind, table, condition, width);
            let mut found = Partners::default();
            while let Some(batch) = next {
                let probes = self.evaluate(&right.probes, &batch, outer).await?;
                join.pairs.reserve(batch.len());
                for (row, probe) in batch.rows().zip(probes.rows()) {
                    join.table.find(probe, &mut found);
                    let mut rest = &found.positions[..];
                    while let Some(later) = join.pair(row, rest, self.batch_rows()) {
                        rest = later;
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
    async fn first_rows(&self, batches: &mut Fuse<Batches<'_>>) -> Result<Option<Batch>> {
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
        self.pause(pairs.len()).await?;
        if join.is_plain() {
            return Ok(pairs);
        }
        if let (JoinKind::Inner, Some(condition)) = (join.kind, join.condition) {
            return self.filter(condition, pairs, outer).await;
        }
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
                if let Some(is_matched) = join.is_matched.get_mut(position) {
                    *is_matched |= holds;
                }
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
            let mut found = Partners::default();
            table.find(&probe, &mut found);
            for part in found.positions.chunks(self.batch_rows()) {
                self.pause(part.len()).await?;
                let rows = part.iter().map(|position| table.rows.row(*position).iter().cloned());
                yield Batch::of(hashed.input.columns.len(), rows);
            }
        })
    }

    async fn spooled(&self, cell: usize, hashed: &Hashed) -> Result<&Table> {
        let cell = &self.cells[cell];
        let _turn = cell.turn.lock().await;
        if let Some(table) = cell.table.get() {
            return table.as_ref().map_err(Error::clone);
        }
        let mut memory = self.reservation();
        let built = self.build(hashed, &[], &mut memory, false).await.map(|(table, _)| table);
        if built.is_ok() {
            memory.keep_in(cell);
        }
        cell.table.get_or_init(|| built).as_ref().map_err(Error::clone)
    }
}

impl<'r> Joining<'r> {
    fn new(
        kind: JoinKind,
        table: Arc<Table>,
        condition: Option<&'r Code>,
        width: usize,
    ) -> Joining<'r> {
        let is_matched = vec![false; if kind == JoinKind::Full { table.rows.len() } else { 0 }];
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

    /// Whether every pair is a row of the result.
    fn is_plain(&self) -> bool {
        self.kind != JoinKind::Full && self.condition.is_none()
    }

    /// Pairs a left row with the right rows at `positions`. If the pairs reach `full` before the
    /// last one, returns the positions that are left.
    fn pair<'p>(
        &mut self,
        row: &[Datum],
        positions: &'p [usize],
        full: usize,
    ) -> Option<&'p [usize]> {
        for (count, position) in positions.iter().enumerate() {
            if self.pairs.len() >= full {
                return Some(&positions[count..]);
            }
            self.pairs.push_pair(row, self.table.rows.row(*position));
            self.partners.push(Some(*position));
        }
        if self.kind != JoinKind::Inner && (positions.is_empty() || !self.is_plain()) {
            self.pairs.push_pair(row, &[]);
            self.partners.push(None);
        }
        None
    }

    /// The right rows that a full join must pad.
    fn unmatched(&self) -> Vec<usize> {
        (0..self.is_matched.len()).filter(|position| !self.is_matched[*position]).collect()
    }
}
