//! Reads the spans of a scan, page by page.

use super::batch::Batch;
use super::decode::Decoder;
use super::fallback::Budget;
use super::fold::{Folding, Group};
use super::hash::ENTRY_BYTES;
use super::memory::Reservation;
use super::parts::Share;
use super::spans::{range_of, spans};
use super::{Batches, Outer, Run, Start};
use crate::plan::node::{Access, AccessPath, Node, Scan};
use crate::plants;
use async_stream::try_stream;
use futures::future::{BoxFuture, MaybeDone, maybe_done, try_join_all};
use futures::{StreamExt, stream};
use proto::claim::Claim;
use proto::filter::Filter;
use proto::keys::Span;
use proto::page::RowRef;
use proto::plant::has_fault;
use proto::reduction::{Folded, Reduction};
use proto::{Key, KeyRange, Page};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tables::RangeRead;
use tables::Result;
use tables::catalog::Path;
use tables::{Error, ErrorKind};

/// The number of spans in one request.
const SPANS_MAX: usize = 1_024;
/// The size of a usual key.
const KEY_BYTES: usize = 24;
/// A request counts as the work of this many rows.
const REQUEST_ROWS: usize = 64;
/// A scan compares itself with its estimate once in so many rows (K3).
const REPORT_ROWS: usize = 1_024;
/// The pages of a long scan at a snapshot hold this many batches.
const BATCHES_PER_PAGE: usize = 4;
/// If interleaved rows have filled a page, the next one holds a batch divided by this number.
const SPARSE_DIVISOR: usize = 8;

/// One access of a scan in one run.
#[derive(Clone, Copy)]
pub(super) struct Source<'r> {
    pub run: &'r Run,
    pub node: &'r Node,
    pub scan: &'r Scan,
    pub access_path: AccessPath,
}

/// A position in the spans of one access.
pub(super) struct Cursor<'r> {
    source: Source<'r>,
    /// The spans that are left, in ascending order.
    spans: VecDeque<Span>,
    /// The size of the next page if the consumer may stop early. It doubles (O17).
    demand: Option<usize>,
    /// With one, the scan has no filter, which would hide the rows that it reads.
    budget: Option<Arc<Budget>>,
    /// The page that is being decoded, and the number of its rows that are done.
    page: Option<(Page, usize)>,
    /// Whether a page has been full. Only such a scan has a filter, and reads ahead.
    is_long: bool,
    /// Whether the last page had at most one row of the table.
    is_sparse: bool,
    filter: Option<Filter>,
    reduction: Option<Arc<Reduction>>,
    folding: Option<Arc<Folding>>,
    /// With totals: what each row of the last batch stands for.
    pub groups: Vec<Option<Group>>,
    /// With totals: the rows that have arrived, and the further rows that they stand for.
    arrived: usize,
    folded: usize,
    /// The request for the next page, if it has been sent.
    ahead: Option<MaybeDone<BoxFuture<'r, Result<Page>>>>,
    /// The primary keys that the scan has returned, if it reads several indexes.
    seen: Option<BTreeSet<Key>>,
    /// The key in the path of each row so far, if the consumer asks for them.
    pub keys: Option<Vec<Key>>,
    /// The rows that it has read, and those that the plan expects.
    scanned: usize,
    pub expected: f64,
    /// The memory of the current rows, and that of `seen`.
    rows_memory: Reservation<'r>,
    seen_memory: Reservation<'r>,
}

impl Run {
    pub(super) fn scan<'r>(
        &'r self,
        node: &'r Node,
        scan: &'r Scan,
        outer: &'r Outer,
        start: Start,
    ) -> Batches<'r> {
        let source = move |access: &Access| Source {
            run: self,
            node,
            scan,
            access_path: access.access_path,
        };
        if let Some(Share { rows, spans, folding, .. }) = start.prefetched {
            let rows = stream::iter(rows.map(Ok));
            if spans.is_empty() {
                return rows.boxed();
            }
            let demand = start.demand.map(|rows| rows.saturating_mul(2));
            let mut cursor =
                Cursor { demand, ..Cursor::of_share(source(&scan.accesses[0]), spans, folding) };
            let rest = try_stream! {
                while let Some(batch) = cursor.next().await? {
                    yield batch;
                }
            };
            return rows.chain(rest).boxed();
        }
        Box::pin(try_stream! {
            let mut seen = (scan.repeats_rows() && !has_fault(plants::WRONG_INDEX_UNION)).then(BTreeSet::new);
            for access in &scan.accesses {
                let spans = self.narrowed(source(access), access, outer).await?;
                let budget = start.budget.clone();
                let mut cursor = Cursor { seen, budget, ..Cursor::new(source(access), spans, start.demand) };
                while let Some(batch) = cursor.next().await? {
                    yield batch;
                }
                seen = cursor.seen;
            }
        })
    }

    pub(super) fn count_scanned(&self, rows: usize) -> Result<()> {
        self.host.count_rows(rows);
        match self.plan.settings.rows_max {
            Some(most) if self.scanned.fetch_add(rows, Relaxed) + rows > most => {
                Err(Error::new(ErrorKind::Limit, format!("the plan reads more than {most} rows")))
            }
            _ => Ok(()),
        }
    }

    pub(crate) async fn spans(
        &self,
        scan: &Scan,
        access: &Access,
        outer: &Outer,
    ) -> Result<Vec<Span>> {
        if let Some(gate) = &scan.gate
            && !self.constant(gate, outer).await?.is_true()
        {
            return Ok(Vec::new());
        }
        let values = self.constants(&access.values, outer).await?;
        let mut spans = spans(scan, access, &values, self.plan.zone.as_ref());
        if has_fault(plants::SPAN_UNLOCKED) && self.host.is_locking() && spans.len() > 1 {
            spans.pop();
        }
        Ok(spans)
    }
}

impl<'r> Cursor<'r> {
    pub fn new(source: Source<'r>, spans: Vec<Span>, demand: Option<usize>) -> Cursor<'r> {
        Cursor {
            source,
            spans: spans.into(),
            demand,
            budget: None,
            page: None,
            is_long: false,
            is_sparse: false,
            filter: None,
            reduction: None,
            folding: None,
            groups: Vec::new(),
            arrived: 0,
            folded: 0,
            ahead: None,
            seen: None,
            keys: None,
            scanned: 0,
            expected: source.node.estimate.read,
            rows_memory: source.run.reservation(),
            seen_memory: source.run.reservation(),
        }
    }

    /// Continues a scan after a full first page.
    pub fn of_share(
        source: Source<'r>,
        spans: Vec<Span>,
        folding: Option<Arc<Folding>>,
    ) -> Cursor<'r> {
        Cursor { is_long: true, folding, ..Cursor::new(source, spans, None) }
    }

    pub fn is_done(&self) -> bool {
        self.spans.is_empty() && self.page.is_none()
    }

    /// The spans that are left after the first batch.
    pub fn into_spans(self) -> Vec<Span> {
        debug_assert!(self.page.is_none(), "the first page is one batch");
        self.spans.into()
    }

    /// Returns the next rows, or `None` after the last.
    pub async fn next(&mut self) -> Result<Option<Batch>> {
        if self.is_done() {
            return Ok(None);
        }
        let mut found = self.read().await?;
        if !found.primary.is_empty() {
            let rows = self.source.get(self.source.scan.table.path(), &found.primary).await?;
            self.source.add_rows(&mut found, rows)?;
        }
        self.finish(found).await.map(Some)
    }

    /// Reads the first page of several runs of one scan. Each has its own request, and so locks only
    /// its own page (K11). No two may have the same spans.
    pub async fn first_pages(mut cursors: Vec<Cursor<'r>>) -> Result<Vec<Share>> {
        let Some(source) = cursors.first().map(|cursor| cursor.source) else {
            return Ok(Vec::new());
        };
        let mut all = try_join_all(cursors.iter_mut().map(Cursor::read)).await?;
        let keys = Vec::from_iter(all.iter().flat_map(|found| found.primary.iter().cloned()));
        if !keys.is_empty() {
            let mut rows = source.get(source.scan.table.path(), &keys).await?.into_iter();
            for found in &mut all {
                let own = rows.by_ref().take(found.primary.len()).collect();
                source.add_rows(found, own)?;
            }
        }
        let mut shares = Vec::with_capacity(all.len());
        for (mut cursor, found) in cursors.into_iter().zip(all) {
            let mut rows = cursor.finish(found).await?;
            while cursor.page.is_some() {
                cursor.next().await?.into_iter().for_each(|rest| rows.append(rest));
            }
            shares.push(Share { spans: cursor.into_spans(), ..rows.into() });
        }
        Ok(shares)
    }

    /// Reads the next rows, or the entries that name them.
    async fn read(&mut self) -> Result<Found> {
        let source @ Source { run, scan, .. } = self.source;
        let rows = self.demand.unwrap_or(usize::MAX).clamp(1, run.batch_rows());
        self.demand = self.demand.map(|_| rows * 2);
        let rows = self.budget.as_ref().map_or(Ok(rows), |budget| budget.left())?.min(rows);
        let (batch, folded_before) = (Batch::new(scan.columns.len()), self.folded);
        let mut found = Found { batch, primary: Vec::new(), folded_before };
        let is_between_pages = self.page.is_none() && self.ahead.is_none();
        if is_between_pages && let Some(keys) = self.take_points(rows) {
            let values = source.get(source.path(), &keys).await?;
            let stored = keys
                .iter()
                .zip(&values)
                .filter_map(|(key, value)| Some((&key[..], &value.as_ref()?[..])));
            self.accept(stored, &mut found)?;
        } else {
            let (page, done) = match self.page.take() {
                Some(begun) => begun,
                None => (self.next_page(rows).await?, 0),
            };
            let end = page.rows.len().min(done + rows);
            found.batch.reserve(end - done);
            let stored = (done..end).filter_map(|index| page.rows.get(index));
            self.accept(stored.map(|row| (row.key, row.value)), &mut found)?;
            self.page = (end < page.rows.len()).then_some((page, end));
        }
        Ok(found)
    }

    /// Counts the rows and their memory.
    async fn finish(&mut self, found: Found) -> Result<Batch> {
        let Source { run, node, scan, .. } = self.source;
        let page_bytes = self.page.as_ref().map_or(0, |(page, _)| page.rows.bytes());
        self.rows_memory.set(page_bytes + found.batch.size())?;
        self.seen_memory.set(self.seen.as_ref().map_or(0, BTreeSet::len) * ENTRY_BYTES)?;
        let rows = found.batch.len() + self.folded - found.folded_before;
        run.count_scanned(rows)?;
        self.budget.iter().for_each(|budget| budget.spend(rows));
        self.scanned += rows;
        if (self.scanned - rows) / REPORT_ROWS < self.scanned / REPORT_ROWS {
            run.host.compare_scan(&scan.table, self.scanned, self.expected);
        }
        run.record(node, |figures| figures.rows += found.batch.len());
        run.pause(rows + REQUEST_ROWS).await?;
        Ok(found.batch)
    }

    /// Takes the next spans if they are all single keys.
    fn take_points(&mut self, count: usize) -> Option<Vec<Key>> {
        let count = count.min(self.spans.len());
        let last = self.spans.len() - 1;
        let key = |index: usize| match &self.spans
            [if self.source.scan.is_backward { last - index } else { index }]
        {
            Span::Key(key) => Some(key.clone()),
            Span::Range(_) => None,
        };
        let keys = (0..count).map(key).collect::<Option<Vec<Key>>>()?;
        self.skip(count);
        Some(keys)
    }

    /// Drops the next spans.
    fn skip(&mut self, count: usize) {
        if self.source.scan.is_backward {
            self.spans.truncate(self.spans.len() - count);
        } else {
            self.spans.drain(..count);
        }
    }

    async fn next_page(&mut self, rows: usize) -> Result<Page> {
        let scan = self.source.scan;
        self.update_terms().await?;
        let page = match self.ahead.take() {
            Some(MaybeDone::Done(page)) => page?,
            Some(MaybeDone::Future(page)) => page.await?,
            _ => self.request_page(rows).await?,
        };
        match &page.resume {
            None => self.skip(self.spans.len().min(SPANS_MAX)),
            Some(resume) if scan.is_backward => self.end_before(resume),
            Some(resume) => {
                // The rows of interleaved tables follow their parent row, and are of no use here.
                let layout = self.source.path().layout();
                let next_own = |row: Option<RowRef<'_>>| layout.next_own(row?.key);
                let next_row = next_own(page.rows.last());
                let start = next_row.as_ref().map_or(resume, |key| key.max(resume));
                self.is_sparse = page.rows.len() > 1
                    && next_own(page.rows.first()).is_some_and(|key| key >= *start);
                self.start_at(start);
            }
        }
        if self.streams() && matches!(self.spans.front(), Some(Span::Range(_))) {
            // The first poll sends the request, and the server works while this page is decoded.
            let mut ahead = maybe_done(self.request_page(rows));
            _ = futures::poll!(&mut ahead);
            self.ahead = Some(ahead);
        }
        self.is_long |= page.resume.is_some() && self.budget.is_none();
        Ok(page)
    }

    /// Makes the filter and the reduction of a long scan, and gives up totals that save little.
    async fn update_terms(&mut self) -> Result<()> {
        let source @ Source { run, scan, .. } = self.source;
        if self.is_long && self.filter.is_none() {
            let (filter, inexact) = run.filter_of(scan, |_| true).await?;
            self.filter = Some(filter);
            if self.streams() {
                self.reduction = source.reduction(self.folding.as_deref(), &inexact);
            }
        } else if self.scanned == 0 && self.reduction.is_none() && source.omits_large_values()
            || self.arrived >= BATCHES_PER_PAGE * run.batch_rows() && self.folded < self.arrived
        {
            self.reduction = source.reduction(None, &[]);
        }
        Ok(())
    }

    /// Whether the scan may read more rows than its consumer has asked for (O21).
    fn streams(&self) -> bool {
        self.is_long && self.demand.is_none() && !self.source.run.host.is_locking()
    }

    /// Returns the request for the next page.
    fn request_page(&self, rows: usize) -> BoxFuture<'r, Result<Page>> {
        let source @ Source { run, scan, .. } = self.source;
        let count = self.spans.len().min(SPANS_MAX);
        let first = if scan.is_backward { self.spans.len() - count } else { 0 };
        let rows = match (self.streams(), self.is_sparse && count == 1) {
            (true, true) => rows.div_ceil(SPARSE_DIVISOR),
            (true, false) => rows * BATCHES_PER_PAGE,
            (false, _) => rows,
        };
        let read = RangeRead {
            ranges: self.spans.range(first..first + count).map(range_of).collect(),
            rows: rows as u32,
            is_backward: scan.is_backward,
            locks_page: self.demand.is_some(),
            filter: self.filter.clone().unwrap_or_default(),
            reduction: self.reduction.clone(),
        };
        let need = scan.need_of_ranges(source.path());
        Box::pin(async move { source.request(run.host.read(&read, need)).await })
    }

    fn start_at(&mut self, start: &Key) {
        while let Some(span) = self.spans.pop_front_if(|span| span.start() < start) {
            let end = range_of(&span).end;
            if *start < end {
                self.spans.push_front(Span::Range(KeyRange { start: start.clone(), end }));
            }
        }
    }

    fn end_before(&mut self, end: &Key) {
        while self.spans.pop_back_if(|span| span.start() >= end).is_some() {}
        if let Some(Span::Range(last)) = self.spans.back_mut() {
            last.end = last.end.clone().min(end.clone());
        }
    }

    /// Decodes rows, or collects the primary keys of index entries. Skips those of other tables.
    fn accept<'p>(
        &mut self,
        stored: impl Iterator<Item = (&'p [u8], &'p [u8])>,
        found: &mut Found,
    ) -> Result<()> {
        if let AccessPath::Rows(_) = self.source.access_path {
            return self.primary_keys(stored).map(|keys| found.primary = keys);
        }
        let path = self.source.path();
        let decoder = self.source.decoder(path);
        let mut parts = Vec::new();
        for (key, value) in stored {
            if path.layout().split(key, &mut parts).is_none() {
                continue;
            }
            if self.seen.as_mut().is_none_or(|seen| seen.insert(Key::copy_from_slice(key))) {
                let folded = self.note_group(value, &decoder)?;
                decoder.push(&parts, folded.as_deref().unwrap_or(value), &mut found.batch)?;
            }
            self.keys.iter_mut().for_each(|keys| keys.push(Key::copy_from_slice(key)));
        }
        Ok(())
    }

    /// The keys of the unseen rows of index entries. They share one buffer.
    fn primary_keys<'p>(
        &mut self,
        entries: impl Iterator<Item = (&'p [u8], &'p [u8])>,
    ) -> Result<Vec<Key>> {
        let (table, index) = (&self.source.scan.table, self.source.path());
        // A `UNIQUE` index has the primary key in its values.
        let places: Option<Vec<usize>> =
            table.path().parts().iter().map(|column| index.places()[*column]).collect();
        let most = entries.size_hint().1.unwrap_or(0);
        let (mut bytes, mut ranges, mut parts) =
            (Vec::with_capacity(most * KEY_BYTES), Vec::with_capacity(most), Vec::new());
        for (key, value) in entries {
            if index.layout().split(key, &mut parts).is_none() {
                continue;
            }
            let start = bytes.len();
            if let Some(places) = &places {
                table.layout().splice(&mut bytes, places.iter().map(|place| parts[*place]));
            } else {
                let Some(entry) = index.decode(table.columns(), key, value)? else { continue };
                bytes.extend_from_slice(&table.encode_key(&entry)?);
            }
            if self
                .seen
                .as_mut()
                .is_none_or(|seen| seen.insert(Key::copy_from_slice(&bytes[start..])))
            {
                ranges.push(start..bytes.len());
            }
            self.keys.iter_mut().for_each(|keys| keys.push(Key::copy_from_slice(key)));
        }
        let bytes = Key::from(bytes);
        Ok(ranges.into_iter().map(|range| bytes.slice(range)).collect())
    }

    /// With totals, notes what a value stands for. Returns the first row if it is folded.
    #[inline]
    fn note_group(&mut self, value: &[u8], decoder: &Decoder<'_>) -> Result<Option<proto::Value>> {
        let Some(Folding::Totals { totals, .. }) = self.folding.as_deref() else { return Ok(None) };
        let damaged = |error| Error::internal(format!("a folded row is {error}"));
        let folded = Folded::decode(value).map_err(damaged)?;
        let first = folded.as_ref().map(|folded| folded.first.clone());
        let (path, width) = (self.source.path(), self.source.scan.columns.len());
        let group =
            folded.map(|of| Group::decode(of, totals, (decoder, path), width)).transpose()?;
        self.arrived += 1;
        self.folded += group.as_ref().map_or(0, |group| group.rows as usize - 1);
        self.groups.push(group);
        Ok(first)
    }
}

impl<'r> Source<'r> {
    pub fn path(&self) -> &'r Path {
        self.access_path.path(&self.scan.table)
    }

    fn decoder(&self, path: &'r Path) -> Decoder<'r> {
        Decoder::new(self.scan, path, self.run.host.is_locking())
    }

    async fn get(&self, path: &Path, keys: &[Key]) -> Result<Vec<Option<proto::Value>>> {
        let need = self.scan.need_of_keys(path);
        let need = if has_fault(plants::KEYS_SHARED) { Claim::SHARED.into() } else { need };
        self.request(self.run.host.get(keys, need)).await
    }

    /// Whether the ranges have fewer than `rows` keys.
    pub async fn has_fewer(&self, ranges: Vec<KeyRange>, rows: usize) -> Result<bool> {
        let count = ranges.len();
        if !(1..=SPANS_MAX).contains(&count) {
            return Ok(count == 0);
        }
        let read = RangeRead { locks_page: true, ..RangeRead::new(ranges, rows as u32) };
        let need = self.scan.need_of_ranges(self.path());
        Ok(self.request(self.run.host.read(&read, need)).await?.resume.is_none())
    }

    /// Waits for a request.
    async fn request<T>(&self, answer: impl Future<Output = Result<T>>) -> Result<T> {
        let Run { host, inputs, .. } = self.run;
        let started = inputs.is_measured.then(|| host.elapsed());
        let answer = answer.await;
        self.run.record(self.node, |figures| {
            figures.requests += 1;
            figures.waited += host.elapsed().saturating_sub(started.unwrap_or_default());
        });
        answer
    }

    /// Decodes the rows of index entries.
    fn add_rows(&self, found: &mut Found, values: Vec<Option<proto::Value>>) -> Result<()> {
        let table = &self.scan.table;
        let decoder = self.decoder(table.path());
        let mut parts = Vec::new();
        found.batch.reserve(values.len());
        for (key, value) in found.primary.iter().zip(values) {
            let value = value.ok_or_else(|| self.without_row())?;
            table.layout().split(key, &mut parts).ok_or_else(|| self.without_row())?;
            decoder.push(&parts, &value, &mut found.batch)?;
        }
        Ok(())
    }

    /// Under locks, another transaction has wounded this one, and then deleted the row (Q7).
    fn without_row(&self) -> Error {
        if self.run.host.is_locking() {
            return Error::new(ErrorKind::Aborted, "a row was deleted while it was being read");
        }
        let table = &self.scan.table;
        let index = self.access_path.index(table).map_or("", |index| index.name());
        Error::internal(format!(
            "index `{index}` of table `{}` has an entry without a row",
            table.name()
        ))
    }
}

/// What one page has given.
struct Found {
    batch: Batch,
    /// The primary keys of the rows that are still to be read.
    primary: Vec<Key>,
    folded_before: usize,
}
