//! Keeps the leaves of vector indexes near their size (N5 to N7).
//!
//! ```text
//!   notes ─ count the leaf ─┬─ too large ─ add leaves ─┬─ it drains ─ move its entries ─ delete it
//!                           ├─ off centre ─ add one ───┤
//!                           └─ too small ──────────────┘
//! ```
//! Each step is one transaction, and the rows of the index say what is left. So any worker can go on,
//! and two at once only waste work. A step that meets a busy lock is left for the next pass.

mod drain;

use crate::catalog::vectors::{Leaf, Leaves};
use crate::catalog::{Table, TableIndex};
use crate::error::{Error, ErrorKind, Result};
use crate::farm::fingerprint;
use crate::lease::Schema;
use crate::read::{Pages, pages};
use crate::vectors::training::{Sample, better_centroid, centroids, leaves_for, limit};
use crate::vectors::{Clustered, Section, flag_value, has_flag, number_value};
use futures::future::BoxFuture;
use proto::claim::{Columns, Need};
use proto::operation::Manner;
use proto::request::LockMode;
use proto::{Key, KeyRange, Value};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use txn::client::{Begin, ReadWrite, Snapshot, TimestampBound, TransactionOptions, Waiting};

/// How long a step queues for a lock.
const WAIT_MAX: Duration = Duration::from_millis(500);
/// After deletions, a leaf drains if it has less than this part of the limit.
const SMALL_DIVISOR: usize = 8;
/// A sample divides if no new leaf gets more than this share of it.
const LARGEST_SHARE: f64 = 0.9;

/// A write or a deletion, with the columns that it changes.
type Write = (Key, Option<Value>, Columns);

/// The job for one index.
#[derive(Clone, Copy)]
pub(super) struct Balance<'j> {
    pub schema: &'j Arc<Schema>,
    pub index: Clustered<'j>,
}

impl Schema {
    /// Makes one pass over all vector indexes. Returns whether any had work.
    ///
    /// # Errors
    /// A read or a write failed. The other indexes still get their pass.
    pub fn balance(self: &Arc<Self>) -> BoxFuture<'_, Result<bool>> {
        Box::pin(async move {
            let (catalog, mut result) = (self.newest().await, Ok(false));
            for table in catalog.tables().filter(|table| table.check_writable().is_ok()) {
                for index in table.indexes().iter().filter(|index| index.is_public()) {
                    let Some(index) = Clustered::of(table, index) else { continue };
                    let had_work = Balance { schema: self, index }.pass().await;
                    result = result.and_then(|before| Ok(before | had_work?));
                }
            }
            result
        })
    }

    /// The limit of a leaf among few. Small portions give small leaves, so that simulations meet splits.
    fn least_limit(&self) -> usize {
        (self.client().sizes().portion_keys / 4).max(4)
    }
}

/// Buffers the first leaves of an index that the transaction has created. `reader` shows the table.
pub(crate) async fn train_within(
    txn: &ReadWrite,
    reader: &impl Pages,
    schema: &Schema,
    index: Clustered<'_>,
) -> Result<()> {
    let mut sample = Sample::new(dimensions(index));
    let mut rest = index.table.range();
    // The first key has no row, but the claims of table locks (G45).
    let mut next = (!index.is_temporary()).then(|| proto::keys::key_after(&rest.start));
    while let Some(start) = next {
        rest.start = start;
        let page = pages::within(reader, index.table.path(), &rest, schema.fill_rows()).await?;
        offer(index, &page.rows, &mut sample)?;
        next = page.next;
    }
    let leaves = first_leaves(schema, index, sample).await;
    if !leaves.is_empty() {
        let mut writes = vec![head(schema, index)?, closed(index)?];
        for leaf in &leaves {
            writes.push(leaf_row(index, leaf, Columns::ALL)?);
        }
        buffer(&txn.deriving(), index, writes);
    }
    Ok(())
}

fn dimensions(index: Clustered<'_>) -> usize {
    let column = index.index.indexed().first().map(|position| &index.table.columns()[*position]);
    column.and_then(|column| column.dimensions()).unwrap_or(1) as usize
}

fn offer(
    index: Clustered<'_>,
    rows: &[proto::keys::Row],
    sample: &mut Sample<Vec<f32>>,
) -> Result<()> {
    for row in rows {
        let position =
            index.table.decode(&row.key, &row.value)?.and_then(|row| index.position(&row));
        position.into_iter().for_each(|position| sample.offer(&row.key, position));
    }
    Ok(())
}

/// The leaves for a table. One that fits into the first leaf gets none.
async fn first_leaves(
    schema: &Schema,
    index: Clustered<'_>,
    sample: Sample<Vec<f32>>,
) -> Vec<Leaf> {
    if sample.rows <= schema.least_limit() {
        return Vec::new();
    }
    let count = leaves_for(sample.rows, 0, schema.least_limit());
    let found = centroids(&sample.finish(count), count, index.is_spherical()).await;
    found.into_iter().map(|(centroid, _)| Leaf::new(random(schema), centroid)).collect()
}

/// A token, or the id of a leaf other than the first.
fn random(schema: &Schema) -> u64 {
    fingerprint(&schema.client().unique().to_le_bytes()).max(Leaf::FIRST + 1)
}

fn head(schema: &Schema, index: Clustered<'_>) -> Result<Write> {
    Ok((index.single(Section::Head, 0), Some(number_value(random(schema))?), Columns::ALL))
}

fn closed(index: Clustered<'_>) -> Result<Write> {
    Ok((index.single(Section::Closed, 0), Some(flag_value(true)?), Columns::ALL))
}

fn leaf_row(index: Clustered<'_>, leaf: &Leaf, columns: Columns) -> Result<Write> {
    Ok((index.single(Section::Leaf, leaf.id), Some(leaf.encode()?), columns))
}

fn buffer(txn: &ReadWrite, index: Clustered<'_>, writes: Vec<Write>) {
    for (key, value, columns) in writes {
        txn.change(key, value, Vec::new(), index.path().id(), columns);
    }
}

impl<'j> Balance<'j> {
    fn snapshot(self) -> Result<Snapshot> {
        Ok(self.schema.client().snapshot(TimestampBound::Strong)?)
    }

    /// Gives an index that is being built its first leaves, unless it has them (N7).
    pub async fn train(self) -> Result<()> {
        let Balance { schema, index } = self;
        let leaves = index.leaves(&self.snapshot()?).await?;
        let mut sample = Sample::new(dimensions(index));
        let mut next = leaves.token.is_none().then(|| index.table.range().start);
        while let Some(from) = next {
            let page =
                pages::next(schema.client(), index.table.path(), &from, schema.fill_rows()).await?;
            offer(index, &page.rows, &mut sample)?;
            next = page.next;
        }
        let new = first_leaves(schema, index, sample).await;
        if !new.is_empty() {
            let first = Leaf { is_draining: true, ..Leaf::new(Leaf::FIRST, Vec::new()) };
            self.replace(&leaves, first, &new).await?;
        }
        Ok(())
    }

    /// Counts the noted leaves, and empties the draining ones. Returns whether there were any.
    pub fn pass(self) -> BoxFuture<'j, Result<bool>> {
        Box::pin(async move {
            let has_notes = self.follow_notes().await?;
            let leaves = self.index.leaves(&self.snapshot()?).await?;
            for leaf in leaves.all.iter().filter(|leaf| leaf.is_draining) {
                self.drain(leaf.id).await?;
            }
            Ok(has_notes || leaves.all.iter().any(|leaf| leaf.is_draining))
        })
    }

    /// Returns whether there were notes.
    async fn follow_notes(self) -> Result<bool> {
        let (index, mut rest) = (self.index, self.index.section(Section::Note));
        let (mut counted, mut has_notes) = (BTreeSet::new(), false);
        loop {
            let page = pages::first(&self.snapshot()?, &rest, self.schema.fill_rows()).await?;
            let mut done = Vec::new();
            for note in page.rows {
                let ((leaf, _), is_removal) = (index.split(&note.key)?, has_flag(&note.value)?);
                let is_counted =
                    counted.contains(&(leaf, true)) || counted.contains(&(leaf, is_removal));
                has_notes = true;
                if !is_counted && !self.review(leaf, is_removal).await? {
                    // The leaves are busy. The other notes stay too.
                    return Ok(true);
                }
                counted.insert((leaf, is_removal));
                done.push((note.key, None, Columns::ALL));
            }
            if !done.is_empty() {
                self.step(&|txn| Box::pin(self.write(txn, done.clone()))).await?;
            }
            let Some(next) = page.next else { return Ok(has_notes) };
            rest.start = next;
        }
    }

    /// Splits, replaces or drains a leaf if its entries ask for that. Returns `false` if that has to wait.
    async fn review(self, id: u64, may_drain: bool) -> Result<bool> {
        let leaves = self.index.leaves(&self.snapshot()?).await?;
        let Some(leaf) = leaves.get(id).filter(|leaf| !leaf.is_draining) else { return Ok(true) };
        let (least, open) = (self.schema.least_limit(), leaves.open().count());
        let sample = self.rows_of(id).await?;
        let draining = Leaf { is_draining: true, ..leaf.clone() };
        if sample.rows <= limit(least, open).max(leaf.limit as usize) {
            if sample.rows < limit(least, open).div_ceil(SMALL_DIVISOR) {
                return Ok(!(may_drain && open > 1) || self.replace(&leaves, draining, &[]).await?);
            }
            // A leaf that does not divide is too large to move for a small gain.
            let coded = sample.finish(1).into_iter().filter(|_| leaf.limit == 0);
            let coded =
                Vec::from_iter(coded.filter_map(|(_, entry)| self.index.coded_position(&entry)));
            return match better_centroid(&coded, &leaf.centroid, self.index.is_spherical()) {
                Some(centroid) => {
                    self.replace(&leaves, draining, &[Leaf::new(random(self.schema), centroid)])
                        .await
                }
                None => Ok(true),
            };
        }
        let (rows, count) = (sample.rows, leaves_for(sample.rows, open - 1, least));
        let keys = Vec::from_iter(sample.finish(count).into_iter().map(|(key, _)| key));
        let vectors = Vec::from_iter(self.positions(&keys).await?.into_iter().flatten());
        let found = centroids(&vectors, count, self.index.is_spherical()).await;
        let largest = found.iter().map(|(_, size)| *size).max().unwrap_or(vectors.len());
        if largest as f64 >= LARGEST_SHARE * vectors.len() as f64 {
            return self
                .replace(&leaves, Leaf { limit: 2 * rows as u64, ..leaf.clone() }, &[])
                .await;
        }
        let new = found.into_iter().map(|(centroid, _)| Leaf::new(random(self.schema), centroid));
        self.replace(&leaves, draining, &Vec::from_iter(new)).await
    }

    /// Counts the entries of a leaf, and draws some, with the keys of their rows.
    async fn rows_of(self, leaf: u64) -> Result<Sample<(Key, Value)>> {
        let mut sample = Sample::new(dimensions(self.index));
        let KeyRange { start, end } = self.index.range(Section::Entry, leaf);
        let mut next = Some(start);
        while let Some(start) = next {
            let rest = KeyRange { start, end: end.clone() };
            let page = pages::first(&self.snapshot()?, &rest, self.schema.fill_rows()).await?;
            for entry in page.rows {
                // A shared value would keep its whole page.
                let value = Value::copy_from_slice(&entry.value);
                sample.offer(&entry.key, (self.index.split(&entry.key)?.1, value));
            }
            next = page.next;
        }
        Ok(sample)
    }

    /// The vectors of rows, without locks. They only choose leaves.
    async fn positions(self, rows: &[Key]) -> Result<Vec<Option<Vec<f32>>>> {
        let mut all = Vec::with_capacity(rows.len());
        for keys in rows.chunks(self.schema.fill_rows() as usize) {
            for (key, value) in keys.iter().zip(self.snapshot()?.get_many(keys).await?) {
                let row = value.map(|value| self.index.table.decode(key, &value)).transpose()?;
                all.push(row.flatten().and_then(|row| self.index.position(&row)));
            }
        }
        Ok(all)
    }

    /// Changes a leaf and adds others, if the index still has these `leaves`.
    async fn replace(self, leaves: &Leaves, changed: Leaf, added: &[Leaf]) -> Result<bool> {
        // Writers lock only its existence.
        let columns = if leaves.token.is_some() { Leaf::state() } else { Columns::ALL };
        let mut writes = vec![leaf_row(self.index, &changed, columns)?];
        for leaf in added {
            writes.push(leaf_row(self.index, leaf, Columns::ALL)?);
        }
        let writes = &writes;
        self.step(&|txn| {
            Box::pin(async move {
                Ok(self.take_token(&txn).await? == leaves.token
                    && self.write(txn, writes.clone()).await?)
            })
        })
        .await
    }

    /// Locks and replaces the token. Returns the old one.
    async fn take_token(self, txn: &ReadWrite) -> Result<Option<u64>> {
        let head = head(self.schema, self.index)?;
        let old = self.lock(txn, std::slice::from_ref(&head.0), Columns::ALL).await?.remove(0);
        buffer(txn, self.index, vec![head]);
        old.map(|old| self.index.number(&old)).transpose()
    }

    async fn lock(
        self,
        txn: &ReadWrite,
        keys: &[Key],
        columns: Columns,
    ) -> Result<Vec<Option<Value>>> {
        let writer = txn.claiming(Need::change(self.index.path().id(), columns));
        Ok(writer.get_many(keys, LockMode::Exclusive).await?)
    }

    /// Locks keys before it writes them, because only these waits have a limit.
    async fn write(self, txn: ReadWrite, writes: Vec<Write>) -> Result<bool> {
        for alike in writes.chunk_by(|one, next| one.2 == next.2) {
            self.lock(&txn, &Vec::from_iter(alike.iter().map(|write| write.0.clone())), alike[0].2)
                .await?;
        }
        buffer(&txn, self.index, writes);
        Ok(true)
    }

    /// Runs one attempt, and commits it if `work` returns true. Returns whether it has committed.
    ///
    /// The attempt is younger than those that hold its locks, so it waits and does not wound.
    async fn step<'w>(
        self,
        work: &(dyn Fn(ReadWrite) -> BoxFuture<'w, Result<bool>> + Sync),
    ) -> Result<bool> {
        let later = || Error::new(ErrorKind::Aborted, "the step is left for later");
        let attempt = |txn: ReadWrite| async move {
            let pin = self.schema.enter().await?;
            let is_same = |index: &TableIndex| {
                index.path().id() == self.index.path().id() && index.definition().is_written()
            };
            let has_index = |table: &Arc<Table>| table.indexes().iter().any(is_same);
            pin.catalog()
                .by_id(self.index.table.id())
                .filter(|table| has_index(table))
                .ok_or_else(later)?;
            match work(txn.clone()).await {
                Ok(true) => pin.bind(&txn).await,
                Err(error) if !error.is_busy() => Err(error),
                _ => Err(later()),
            }
        };
        let options = TransactionOptions { retries_max: Some(0), ..TransactionOptions::default() };
        let waiting = Waiting { manner: Manner::Sparing, limit: Some(WAIT_MAX), arbiter: None };
        match self.schema.client().run_as(Begin { waiting, ..options.into() }, attempt).await {
            Err(error) if error.kind() == ErrorKind::Aborted => Ok(false),
            result => result.map(|_| true),
        }
    }
}
