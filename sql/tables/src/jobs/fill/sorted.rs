//! Fills an index in the order of its keys, without locking the rows (I4).
//!
//! ```text
//!   snapshot t ─▶ entries of a chunk of rows ─▶ sort ─▶ for each batch:
//!                                                 lock its range, read the range's history after t
//! ```
//! Since J2, a writer of a row deletes its old entry even if that is not filled yet. So an entry
//! without history after *t* is still right, and one with history needs no fill. In a UNIQUE index,
//! the key may belong to another row. Such rows are read again under locks (J3).
//!
//! Large batches of sorted keys become whole files on the servers (I1).

use super::{current, write_entries};
use crate::catalog::{Table, TableIndex};
use crate::error::Result;
use crate::jobs::claim::Claim;
use crate::jobs::pace::Pace;
use crate::lease::Schema;
use crate::plants;
use crate::read::pages;
use crate::write::put_filled;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesOrdered;
use proto::keys::key_after;
use proto::plant::has_fault;
use proto::request::LockMode;
use proto::{Key, KeyRange, Value};
use std::collections::BTreeSet;
use std::sync::Arc;
use truetime::Timestamp;
use txn::client::{ReadWrite, TimestampBound};

/// The memory for the entries that are sorted together, and what each takes besides its bytes.
const CHUNK_BYTES: usize = 64 << 20;
const ENTRY_BYTES: usize = 96;
/// While no client writes, a batch has up to this many pages of entries, and this many bytes. A
/// server handles it in one step (Z1).
const BATCH_PAGES: usize = 20;
const BATCH_BYTES: usize = 2 << 20;

type Entry = (Key, Value);

/// The entries of consecutive rows, in key order.
struct Chunk {
    entries: Vec<Entry>,
    /// The number of rows. A NULL_FILTERED index has fewer entries.
    rows: usize,
    /// No row was read at an earlier timestamp.
    read_at: Timestamp,
    /// The key at which the next chunk's rows begin.
    next: Option<Key>,
}

/// One fill of one index.
pub(super) struct Fill<'a> {
    pub schema: &'a Arc<Schema>,
    pub table: &'a Arc<Table>,
    /// The position of the index in the table.
    pub index: usize,
}

impl Fill<'_> {
    /// Whether the table has more than a page of rows, and the index has a range of its own that no
    /// hash spreads over the groups.
    pub async fn is_worthwhile(&self) -> Result<bool> {
        let snapshot = self.schema.client().snapshot(TimestampBound::Strong)?;
        let pieces = snapshot.pieces_of(&self.index().path().range());
        let is_hashed = pieces.windows(2).any(|two| two[0].1.start == two[1].1.start);
        if self.index().definition().interleaved_in.is_some() || is_hashed {
            return Ok(false);
        }
        let (path, rows) = (self.table.path(), self.schema.fill_rows());
        Ok(pages::at(&snapshot, path, &path.range().start, rows).await?.next.is_some())
    }

    pub async fn run(&self, claim: &mut Claim) -> Result<()> {
        let mut next = Some(claim.next().unwrap_or_else(|| self.table.range().start));
        let mut pace = Pace::new();
        while let Some(from) = next {
            let chunk = self.read(from.clone(), claim).await?;
            self.write(&chunk, &from, &mut pace, claim).await?;
            let counted = if self.is_search() { 0 } else { chunk.entries.len() };
            claim.advance(chunk.rows - counted, chunk.next.clone()).await?;
            next = chunk.next;
        }
        Ok(())
    }

    fn index(&self) -> &TableIndex {
        &self.table.indexes()[self.index]
    }

    /// Progress counts rows, and a search index has many entries for each.
    fn is_search(&self) -> bool {
        !self.index().lists().is_empty()
    }

    async fn read(&self, from: Key, claim: &mut Claim) -> Result<Chunk> {
        let Fill { schema, table, .. } = self;
        // Small pages give small chunks, so that tests meet their borders.
        let page_rows = schema.fill_rows();
        let rows_max = 4 * (page_rows as usize).pow(2);
        let mut chunk =
            Chunk { entries: Vec::new(), rows: 0, read_at: Timestamp::MAX, next: Some(from) };
        let mut bytes = 0;
        while let Some(from) = chunk.next.take_if(|_| bytes < CHUNK_BYTES && chunk.rows < rows_max)
        {
            let snapshot = schema.client().snapshot(TimestampBound::Strong)?;
            chunk.read_at = chunk.read_at.min(snapshot.settle().await?);
            let page = pages::at(&snapshot, table.path(), &from, page_rows).await?;
            for stored in &page.rows {
                let Some(row) = table.decode(&stored.key, &stored.value)? else { continue };
                let entries = self.index().entries(table.columns(), &row)?;
                bytes += entries.iter().map(|entry| size(entry) + ENTRY_BYTES).sum::<usize>();
                chunk.entries.extend(entries);
                chunk.rows += 1;
            }
            chunk.next = page.next;
            claim.advance(0, None).await?;
        }
        chunk.entries.sort_unstable();
        Ok(chunk)
    }

    /// Writes the entries of a chunk. `row` is the key of one of its rows.
    async fn write(
        &self,
        chunk: &Chunk,
        row: &Key,
        pace: &mut Pace,
        claim: &mut Claim,
    ) -> Result<()> {
        let client = self.schema.client();
        let mut rest = &chunk.entries[..];
        let mut writing = FuturesOrdered::new();
        loop {
            while pace.allows(writing.len()) && !rest.is_empty() {
                pace.begin(client);
                let pages = if pace.others_write() { 1 } else { BATCH_PAGES };
                let batch;
                (batch, rest) = split_batch(rest, pages * self.schema.fill_rows() as usize);
                writing.push_back(self.commit(batch, chunk.read_at));
            }
            let Some(written) = writing.next().await else { return Ok(()) };
            let written = written?;
            claim.advance(if self.is_search() { 0 } else { written }, None).await?;
            // Batches hold locks, so pause only after all of them have finished.
            if writing.is_empty() && (!rest.is_empty() || chunk.next.is_some()) {
                pace.pause(client, row).await;
            }
        }
    }

    /// Writes a batch, and returns the number of its entries.
    fn commit<'b>(
        &'b self,
        batch: &'b [Entry],
        read_at: Timestamp,
    ) -> BoxFuture<'b, Result<usize>> {
        let write = move |txn: ReadWrite, batch: &'b [Entry]| async move {
            let pin = self.schema.enter().await?;
            let (table, index) = current(pin.catalog(), self.table, self.index)?;
            table.check_writable()?;
            let rows = self.put_unchanged(&txn, batch, read_at).await?;
            let rows = Vec::from_iter(BTreeSet::from_iter(rows));
            let found = txn.get_many(&rows, LockMode::Shared).await?;
            let found = rows.into_iter().zip(found).filter_map(|(key, value)| Some((key, value?)));
            write_entries(&txn, pin.catalog(), table, index, found.collect()).await?;
            pin.bind(&txn).await.map(|()| 0)
        };
        Box::pin(async move {
            crate::jobs::page::commit(self.schema, batch, write).await.map(|_| batch.len())
        })
    }

    /// Writes the entries that are still right. Returns the keys of the rows that must be read again.
    async fn put_unchanged(
        &self,
        txn: &ReadWrite,
        batch: &[Entry],
        read_at: Timestamp,
    ) -> Result<Vec<Key>> {
        let Some(((first, _), (last, _))) = batch.first().zip(batch.last()) else {
            return Ok(Vec::new());
        };
        let range = KeyRange { start: first.clone(), end: key_after(last) };
        if !has_fault(plants::FILL_UNLOCKED) {
            txn.freeze(&range).await?;
        }
        let snapshot = self.schema.client().snapshot(TimestampBound::Strong)?;
        let mut changed = snapshot.changed_keys(&range, read_at).await?;
        if has_fault(plants::FILL_UNLOCKED) || has_fault(plants::FILL_IGNORES_HISTORY) {
            changed = Some(BTreeSet::new());
        }
        let is_unique = self.index().definition().unique;
        if let Some(changed) = changed.as_mut().filter(|_| is_unique) {
            let keys: Vec<Key> = batch.iter().map(|(key, _)| key.clone()).collect();
            let stored = snapshot.get_many(&keys).await?;
            changed.extend(keys.into_iter().zip(stored).filter_map(|(key, at)| at.map(|_| key)));
        }
        let mut rows = Vec::new();
        for same in batch.chunk_by(|one, other| one.0 == other.0) {
            match (same, changed.as_ref().map(|changed| changed.contains(&same[0].0))) {
                ([(key, value)], Some(false)) => put_filled(txn, key, value),
                (_, Some(true)) if !is_unique => {}
                _ => same
                    .iter()
                    .try_for_each(|entry| self.row_of(entry).map(|row| rows.extend(row)))?,
            }
        }
        Ok(rows)
    }

    fn row_of(&self, (key, value): &Entry) -> Result<Option<Key>> {
        let row = self.index().path().decode(self.table.columns(), key, value)?;
        row.map(|row| self.table.encode_key(&row)).transpose()
    }
}

fn size((key, value): &Entry) -> usize {
    key.len() + value.len()
}

/// Splits off the first batch, which has at least one entry.
fn split_batch(entries: &[Entry], count_max: usize) -> (&[Entry], &[Entry]) {
    let mut bytes = 0;
    let fitting = entries.iter().take(count_max.max(1)).take_while(|entry| {
        let has_room = bytes < BATCH_BYTES;
        bytes += size(entry);
        has_room
    });
    entries.split_at(fitting.count())
}
