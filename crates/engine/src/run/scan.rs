//! Reads the spans of a scan, page by page.

use super::batch::Batch;
use super::decode::Decoder;
use super::spans::{range_of, spans};
use super::{Batches, Outer, Run, Start};
use crate::plan::node::{Access, Node, Scan};
use crate::plant::{Fault, planted};
use async_stream::try_stream;
use futures::{StreamExt, future, stream};
use proto::keys::Span;
use proto::request::LockMode;
use proto::{Key, KeyRange, Page};
use std::collections::{BTreeSet, VecDeque};
use tables::catalog::Path;
use tables::internal::{RangeRead, Result};
use tables::read::Way;
use tables::{Error, ErrorKind};

/// The number of spans in one request.
const SPANS_MAX: usize = 1_024;
/// A request counts as the work of this many rows.
const REQUEST_ROWS: usize = 64;
/// After a statement has locked this many spans of a table, it locks the whole table. A
/// transaction may hold only 100,000 locks in a group.
const LOCKS_TO_ESCALATE: usize = 20_000;

/// A position in the spans of one access.
pub(super) struct Cursor<'r> {
    run: &'r Run,
    node: &'r Node,
    scan: &'r Scan,
    way: Way,
    /// The spans that are left, in ascending order.
    spans: VecDeque<Span>,
    /// The size of the next page if the consumer may stop early. It doubles (O17).
    demand: Option<usize>,
    /// The primary keys that the scan has returned, if it reads several indexes.
    seen: Option<BTreeSet<Key>>,
    /// The key in the path of each row so far, if the consumer asks for them.
    pub keys: Option<Vec<Key>>,
}

impl Run {
    pub(super) fn scan<'r>(
        &'r self,
        node: &'r Node,
        scan: &'r Scan,
        outer: &'r Outer,
        start: Start,
    ) -> Batches<'r> {
        if let Some(batch) = start.prefetched {
            return stream::once(future::ok(batch)).boxed();
        }
        Box::pin(try_stream! {
            let mut seen = (scan.accesses.len() > 1 && !planted(Fault::IndexUnion)).then(BTreeSet::new);
            for access in &scan.accesses {
                let spans = self.spans(scan, access, outer).await?;
                let mut cursor = Cursor { seen, ..Cursor::new(self, node, scan, access.way, spans, start.demand) };
                while let Some(batch) = cursor.next().await? {
                    yield batch;
                }
                seen = cursor.seen;
            }
        })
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
        let mut spans = spans(scan, access, &self.constants(&access.values, outer).await?);
        if planted(Fault::SpanUnlocked) && self.host.is_locking() && spans.len() > 1 {
            spans.pop();
        }
        Ok(spans)
    }
}

impl<'r> Cursor<'r> {
    pub fn new(
        run: &'r Run,
        node: &'r Node,
        scan: &'r Scan,
        way: Way,
        spans: Vec<Span>,
        demand: Option<usize>,
    ) -> Cursor<'r> {
        Cursor { run, node, scan, way, spans: spans.into(), demand, seen: None, keys: None }
    }

    pub fn is_done(&self) -> bool {
        self.spans.is_empty()
    }

    /// Returns the next rows, or `None` after the last.
    pub async fn next(&mut self) -> Result<Option<Batch>> {
        if self.is_done() {
            return Ok(None);
        }
        let rows = self.demand.unwrap_or(usize::MAX).clamp(1, self.run.batch_rows());
        self.demand = self.demand.map(|_| rows * 2);
        let mut found = Found { batch: Batch::new(self.scan.columns.len()), primary: Vec::new() };
        if let Some(keys) = self.take_points(rows) {
            let values = self.get(&keys).await?;
            let stored = keys
                .iter()
                .zip(&values)
                .filter_map(|(key, value)| Some((&key[..], &value.as_ref()?[..])));
            self.accept(stored, &mut found)?;
        } else {
            let page = self.page(rows).await?;
            self.accept(page.rows.iter().map(|row| (row.key, row.value)), &mut found)?;
        }
        if !found.primary.is_empty() {
            self.look_up(&mut found).await?;
        }
        self.run.host.count_rows(found.batch.len());
        self.run.pause(found.batch.len() + REQUEST_ROWS).await;
        Ok(Some(found.batch))
    }

    fn path(&self) -> &'r Path {
        self.way.path(&self.scan.table)
    }

    /// Takes the next spans if they are all single keys.
    fn take_points(&mut self, count: usize) -> Option<Vec<Key>> {
        let count = count.min(self.spans.len());
        let last = self.spans.len() - 1;
        let key = |index: usize| match &self.spans
            [if self.scan.is_backward { last - index } else { index }]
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
        if self.scan.is_backward {
            self.spans.truncate(self.spans.len() - count);
        } else {
            self.spans.drain(..count);
        }
    }

    async fn page(&mut self, rows: usize) -> Result<Page> {
        let is_backward = self.scan.is_backward;
        let count = self.spans.len().min(SPANS_MAX);
        let first = if is_backward { self.spans.len() - count } else { 0 };
        let ranges = self.spans.range(first..first + count).map(range_of).collect();
        let read = RangeRead {
            is_backward,
            locks_page: self.demand.is_some(),
            ..RangeRead::new(ranges, rows as u32)
        };
        let page = self.request(count, self.run.host.read(&read, self.scan.lock)).await?;
        match &page.resume {
            None => self.skip(count),
            Some(resume) if is_backward => self.end_before(resume),
            Some(resume) => {
                // The rows of interleaved tables follow their parent row, and are of no use here.
                let own = page.rows.last().and_then(|row| self.path().layout().next_own(row.key));
                self.start_at(own.as_ref().map_or(resume, |own| own.max(resume)));
            }
        }
        Ok(page)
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

    async fn get(&self, keys: &[Key]) -> Result<Vec<Option<proto::Value>>> {
        let lock = if planted(Fault::KeysShared) { LockMode::Shared } else { self.scan.lock };
        self.request(keys.len(), self.run.host.get(keys, lock)).await
    }

    /// Waits for a request that names this many spans.
    async fn request<T>(&self, spans: usize, answer: impl Future<Output = Result<T>>) -> Result<T> {
        let Run { host, inputs, locked, .. } = self.run;
        let started = inputs.is_measured.then(|| host.elapsed());
        let table = &self.scan.table;
        let escalates = host.is_locking() && self.node.estimate.whole_scans == 0 && {
            let mut locked = locked.lock();
            let count = locked.entry(table.id()).or_default();
            *count += spans;
            (*count - spans..*count).contains(&LOCKS_TO_ESCALATE)
        };
        if escalates {
            host.lock(&self.path().range(), self.scan.lock).await?;
            host.lock(&table.range(), self.scan.lock).await?;
        }
        let answer = answer.await;
        self.run.record(self.node, |figures| {
            figures.requests += 1;
            figures.waited += host.elapsed().saturating_sub(started.unwrap_or_default());
        });
        answer
    }

    /// Decodes rows, or collects the primary keys of index entries. Skips those of other tables.
    fn accept<'p>(
        &mut self,
        stored: impl Iterator<Item = (&'p [u8], &'p [u8])>,
        found: &mut Found,
    ) -> Result<()> {
        let table = &self.scan.table;
        let path = self.path();
        let decoder = Decoder::new(self.scan, path);
        let mut parts = Vec::new();
        for (key, value) in stored {
            if path.layout().split(key, &mut parts).is_none() {
                continue;
            }
            if let Way::Rows(_) = self.way {
                let Some(entry) = path.decode(table.columns(), key, value)? else { continue };
                let primary = table.try_encode_key(&entry)?;
                if self.seen.as_mut().is_none_or(|seen| seen.insert(primary.clone())) {
                    found.primary.push(primary);
                }
            } else if self.seen.as_mut().is_none_or(|seen| seen.insert(Key::copy_from_slice(key))) {
                decoder.push(&parts, value, &mut found.batch)?;
            }
            if let Some(keys) = &mut self.keys {
                keys.push(Key::copy_from_slice(key));
            }
        }
        Ok(())
    }

    /// Reads the rows of index entries.
    async fn look_up(&self, found: &mut Found) -> Result<()> {
        let table = &self.scan.table;
        let values = self.get(&found.primary).await?;
        let decoder = Decoder::new(self.scan, table.path());
        let mut parts = Vec::new();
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
        let index = self.way.index(table).map_or("", |index| index.name());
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
}
