//! Finds the rows that may be nearest to a query (N4, N8, N9).
//!
//! ```text
//!   snapshot   leaves in memory ─┬─ read the nearest ones ─┬─ the token is the same ─ candidates
//!                                └─ read the token ────────┘
//!   locks      leaves in memory ── lock the nearest ones ── the same, at a new snapshot
//! ```

use super::{Clustered, Section};
use crate::catalog::vectors::Leaves;
use crate::error::Result;
use crate::plants;
use crate::read::Reader;
use futures::future::{try_join, try_join_all};
use proto::filter::Filter;
use proto::plant::has_fault;
use proto::ranges::RangeRead;
use proto::reduction::{Field, Fold, NEAREST_MAX, Reduction};
use proto::request::LockMode;
use proto::vectors::{Bounds, Query, Ruler, Shortlist};
use proto::{Key, KeyRange};
use std::collections::BTreeSet;
use std::sync::Arc;
use txn::client::{ReadWrite, Snapshot, View, yield_now};

/// Of n open leaves, a search reads this factor times √n by default.
const LEAVES_FACTOR: f64 = 3.0;
/// A search gives up after its leaves have changed this often.
const TRIES_MAX: usize = 8;
/// It also gives up if the codes cannot tell more than this many entries apart.
const CANDIDATES_MAX: usize = 2 * NEAREST_MAX;
const PAGE_ROWS: u32 = 2 * CANDIDATES_MAX as u32;

/// How many of the open leaves a search reads.
#[derive(Clone, Copy, Debug)]
pub enum Breadth {
    /// This multiple of the default.
    Scaled(f64),
    /// This share of all.
    Share(f64),
}

/// One round of a search.
pub struct Search {
    /// What the rows are near to.
    pub query: Query,
    /// The number of entries that are wanted, from 1 to [`NEAREST_MAX`].
    pub rows: usize,
    /// See [`Breadth`].
    pub breadth: Breadth,
    /// Multiplies the number of leaves.
    pub widening: usize,
    /// Tests on stored columns, with which servers leave entries out.
    pub filter: Filter,
    /// Whether servers choose the nearest entries.
    pub folds: bool,
}

/// The result of a search.
pub struct Candidates {
    /// The keys of the rows, in ascending order. Some rows may have changed, or may be gone.
    pub keys: Vec<Key>,
    /// Whether these are all rows of the index that can pass the filter.
    pub is_complete: bool,
    /// Whether a vector is so large that its code says nothing about its distance.
    pub has_unknown: bool,
    /// The number of entries that have arrived.
    pub entries: usize,
}

/// The leaves that a search reads.
struct Chosen {
    ranges: Vec<KeyRange>,
    is_all: bool,
}

impl Clustered<'_> {
    /// Returns `None` if only a scan of the table can answer.
    ///
    /// # Errors
    /// A read has failed, or the index is damaged.
    pub async fn search(self, reader: &Reader, search: &Search) -> Result<Option<Candidates>> {
        match reader {
            Reader::Snapshot(snapshot) => self.at_snapshot(snapshot, search).await,
            Reader::ReadWrite(txn, _) => self.in_transaction(txn, search).await,
        }
    }

    async fn at_snapshot(self, snapshot: &Snapshot, search: &Search) -> Result<Option<Candidates>> {
        let reader = &Reader::Snapshot(snapshot.clone());
        if let Some(known) = self.known().get() {
            let chosen = self.choose(&known, search, BTreeSet::new());
            let (token, found) =
                try_join(self.token(snapshot), self.read(reader, &chosen, search)).await?;
            if token == known.token {
                return Ok(found);
            }
        }
        let leaves = self.leaves(snapshot).await?;
        self.read(reader, &self.choose(&leaves, search, BTreeSet::new()), search).await
    }

    async fn in_transaction(self, txn: &ReadWrite, search: &Search) -> Result<Option<Candidates>> {
        let through = Reader::ReadWrite(txn.clone(), LockMode::Shared);
        if let Some(own) = self.own_leaves(txn).await? {
            return self.read(&through, &self.choose(&own, search, BTreeSet::new()), search).await;
        }
        let (snapshot, chosen) = match txn.view(LockMode::Shared)? {
            View::Newest => match self.lock(txn, search).await? {
                Some((snapshot, chosen)) => (Some(snapshot), chosen),
                None => return Ok(None),
            },
            View::Snapshot(snapshot) => {
                let chosen = self.choose_at(&snapshot, txn, search).await?;
                // This takes no lock, but an optimistic transaction validates the ranges.
                self.lock_all(txn, &chosen).await?;
                (Some(snapshot), chosen)
            }
            View::Unchanged(snapshot) => (None, self.choose_at(&snapshot, txn, search).await?),
        };
        let unwritten = snapshot.filter(|_| !txn.has_written_in(&self.path().range()));
        self.read(&unwritten.map_or(through, Reader::Snapshot), &chosen, search).await
    }

    /// Locks the nearest leaves. Returns a snapshot that shows them as they stay.
    async fn lock(self, txn: &ReadWrite, search: &Search) -> Result<Option<(Snapshot, Chosen)>> {
        let mut leaves = match self.known().get() {
            Some(known) => known,
            None => self.leaves(&txn.newest_snapshot().await?).await?,
        };
        for _ in 0..TRIES_MAX {
            let chosen = self.choose(&leaves, search, BTreeSet::new());
            self.lock_all(txn, &chosen).await?;
            let snapshot = txn.newest_snapshot().await?;
            let newest = self.leaves(&snapshot).await?;
            if newest.token == leaves.token || has_fault(plants::TOKEN_CHECKED_EARLY) {
                return Ok(Some((snapshot, chosen)));
            }
            leaves = newest;
        }
        Ok(None)
    }

    /// A search of all leaves also locks those that a later split adds, and so stays exact.
    async fn lock_all(self, txn: &ReadWrite, chosen: &Chosen) -> Result<()> {
        let all = [self.section(Section::Entry)];
        let ranges = if chosen.is_all { &all[..] } else { &chosen.ranges };
        try_join_all(ranges.iter().map(|range| txn.lock(range, LockMode::Shared))).await?;
        Ok(())
    }

    /// Also takes the leaves that the transaction has written, and that its snapshot lacks.
    async fn choose_at(
        self,
        snapshot: &Snapshot,
        txn: &ReadWrite,
        search: &Search,
    ) -> Result<Chosen> {
        let leaves = self.leaves(snapshot).await?;
        let (mut newer, mut rest) = (BTreeSet::new(), self.section(Section::Entry));
        while let Some(key) = txn.first_written(&rest)? {
            let (leaf, _) = self.split(&key)?;
            newer.extend(leaves.get(leaf).is_none().then_some(leaf));
            rest.start = self.range(Section::Entry, leaf).end;
        }
        Ok(self.choose(&leaves, search, newer))
    }

    /// Adds all draining leaves, and the nearest open ones, to `ids`.
    fn choose(self, leaves: &Leaves, search: &Search, mut ids: BTreeSet<u64>) -> Chosen {
        let ruler = search.query.ruler();
        let mut open =
            Vec::from_iter(leaves.open().map(|leaf| (ruler.rank(&leaf.centroid), leaf.id)));
        let count = match search.breadth {
            Breadth::Scaled(scale) => scale * LEAVES_FACTOR * (open.len() as f64).sqrt(),
            Breadth::Share(share) => share * open.len() as f64,
        };
        let count = (count.ceil() as usize).max(1).saturating_mul(search.widening);
        open.sort_by(|one, other| one.0.total_cmp(&other.0));
        ids.extend(open.iter().take(count).map(|(_, id)| *id));
        ids.extend(leaves.all.iter().filter(|leaf| leaf.is_draining).map(|leaf| leaf.id));
        let ranges = ids.into_iter().map(|leaf| self.range(Section::Entry, leaf)).collect();
        Chosen { ranges, is_all: count >= open.len() }
    }

    /// Reads the entries of leaves, and keeps those that may be nearest.
    async fn read(
        self,
        reader: &Reader,
        chosen: &Chosen,
        search: &Search,
    ) -> Result<Option<Candidates>> {
        let mut read = RangeRead::new(chosen.ranges.clone(), PAGE_ROWS);
        if let Reader::Snapshot(_) = reader {
            (read.filter, read.reduction) = (search.filter.clone(), Some(self.reduction(search)));
        }
        let (mut ruler, mut list) = (search.query.ruler(), Shortlist::new(search.rows));
        let (mut entries, mut dropped, mut has_unknown) = (0, f64::INFINITY, false);
        while !read.ranges.is_empty() {
            let page = reader.read_ranges(&read).await?;
            entries += page.rows.len();
            for entry in page.rows.iter() {
                let bounds = self.measure(&mut ruler, entry.value);
                has_unknown |= bounds == Bounds::UNKNOWN;
                if bounds.low <= list.horizon() && !self.is_replaced(reader, entry.key)? {
                    list.offer(bounds, || Key::copy_from_slice(entry.key));
                }
            }
            if list.items().len() > CANDIDATES_MAX {
                dropped = dropped.min(list.truncate(CANDIDATES_MAX));
            }
            let Some(resume) = page.resume else { break };
            read.ranges = read.rest(&resume);
            yield_now().await;
        }
        if dropped < f64::INFINITY && dropped <= list.horizon() {
            return Ok(None);
        }
        let keys = list.finish().into_iter().map(|entry| Ok(self.split(&entry)?.1));
        let keys = Vec::from_iter(keys.collect::<Result<BTreeSet<Key>>>()?);
        Ok(Some(Candidates {
            is_complete: chosen.is_all && keys.len() < search.rows,
            keys,
            has_unknown,
            entries,
        }))
    }

    fn measure(self, ruler: &mut Ruler, entry: &[u8]) -> Bounds {
        ruler.measure_column(entry, self.column()).unwrap_or(Bounds::UNKNOWN)
    }

    /// Whether the transaction has replaced an entry of its snapshot after a job had moved it.
    fn is_replaced(self, reader: &Reader, entry: &[u8]) -> Result<bool> {
        let Reader::ReadWrite(txn, _) = reader else { return Ok(false) };
        let (leaf, row) = self.split(entry)?;
        Ok(match txn.own_write(&self.locator(&row)?)? {
            Some(Some(locator)) => self.number(&locator)? != leaf,
            deleted => deleted.is_some(),
        })
    }

    fn reduction(self, search: &Search) -> Arc<Reduction> {
        let (layout, rows) = (self.path().layout(), search.rows as u32);
        let fold =
            Fold::Nearest { field: layout.parts() as Field, query: search.query.clone(), rows };
        let fold = search.folds.then_some(fold);
        Arc::new(Reduction { shape: layout.shape(), columns: vec![self.column()], fold })
    }
}
