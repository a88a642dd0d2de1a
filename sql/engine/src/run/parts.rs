//! Runs a long scan at a snapshot in parts, each on a task of its own (Q8).
//!
//! ```text
//!   keys    first page │ part 1     │ part 2     │ part 3     │ part 4
//!   tasks   scan ─ filter ─ join    │ the same   │ the same   │ starts when part 1 has ended
//!   result  the rows of part 1, then those of part 2, …
//! ```
//! A task also runs the steps above the scan that treat each row by itself. The results leave in
//! the order of the keys, so neither the split points nor the timing change them. The first page is read
//! before any task starts, and a scan that ends there has no parts. Nor has one whose join spills.

use super::batch::Batch;
use super::fold::Folding;
use super::hash::SharedTables;
use super::scan::{Cursor, Source};
use super::spans::range_of;
use super::{Outer, Run, Start};
use crate::plan::Rule;
use crate::plan::node::{Node, Operator, Scan};
use crate::plants;
use crate::tree::JoinKind;
use async_stream::try_stream;
use futures::channel::mpsc;
use futures::future::{RemoteHandle, poll_fn};
use futures::stream::BoxStream;
use futures::{FutureExt, SinkExt, StreamExt, TryStreamExt};
use proto::keys::Span;
use proto::plant::has_fault;
use proto::{Key, KeyRange};
use std::collections::VecDeque;
use std::iter::{once, repeat_with};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tables::Error;
use tables::Result;

/// A scan that is expected to read fewer rows has no parts.
const READ_ROWS_MIN: f64 = 1_000.0;
/// A scan has several parts for each worker, so that a slow part leaves no worker idle.
const PARTS_PER_WORKER: usize = 4;
/// The results of a task wait in this many slots, each for this many bytes.
const SLOTS: usize = 64;
const SLOT_BYTES: usize = 64 << 10;

/// The rows of its leading scan that a stream works on, if its consumer has chosen them.
#[derive(Clone, Default)]
pub(super) struct Share {
    /// Rows that have been read and counted already.
    pub rows: Option<Batch>,
    /// The spans whose rows follow.
    pub spans: Vec<Span>,
    /// The hash tables of the joins, if other parts use them too.
    pub tables: Option<Arc<SharedTables>>,
    /// What servers may fold in the spans.
    pub folding: Option<Arc<Folding>>,
    /// If the stream begins with a union, the share of each input that has one.
    pub branches: Vec<Option<Share>>,
}

/// What a task computes from its share, with the size of each result in bytes.
pub(super) type Work<T> = for<'r> fn(&'r Run, &'r Node, Share) -> BoxStream<'r, Result<(T, usize)>>;

/// Memory that one task reserves, and that another one may give back.
pub(super) struct Held {
    run: Arc<Run>,
    bytes: usize,
}

/// A part that has started. Dropping it cancels the task.
struct Task<T> {
    /// A large result is followed by `None` for each further slot that it takes.
    results: mpsc::Receiver<Option<(T, Option<Held>)>>,
    end: RemoteHandle<Result<()>>,
}

impl From<Batch> for Share {
    fn from(rows: Batch) -> Share {
        Share { rows: Some(rows), ..Share::default() }
    }
}

impl From<Share> for Start {
    fn from(share: Share) -> Start {
        Start { prefetched: Some(share), ..Start::default() }
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.run.host.release(self.bytes);
    }
}

impl Run {
    /// Returns the scan below a node, if the node can run on parts of that scan.
    pub(super) fn divisible<'r>(
        &'r self,
        node: &'r Node,
        outer: &Outer,
        start: &Start,
    ) -> Option<Source<'r>> {
        self.long_scan(node, outer, start).filter(|_| self.has_parts())
    }

    fn has_parts(&self) -> bool {
        self.plan.settings.has(Rule::Parts) && self.host.workers() > 1
    }

    /// Returns the long snapshot scan that streams all its rows to a node. Random numbers and
    /// sequences follow the rows one by one, so a volatile statement has none.
    pub(super) fn long_scan<'r>(
        &'r self,
        node: &'r Node,
        outer: &Outer,
        start: &Start,
    ) -> Option<Source<'r>> {
        let is_whole = outer.is_empty()
            && start.demand.is_none()
            && start.prefetched.is_none()
            && start.budget.is_none();
        if !is_whole || self.host.is_locking() || self.plan.is_volatile {
            return None;
        }
        let (node, scan) = streaming_scan(node)?;
        let [access] = &scan.accesses[..] else { return None };
        let is_long =
            node.estimate.read >= READ_ROWS_MIN && !scan.is_backward && !scan.repeats_rows();
        is_long.then_some(Source { run: self, node, scan, access_path: access.access_path })
    }

    /// Returns the rows of a node, from the parts of its scan.
    pub(super) fn gather<'r>(
        &'r self,
        node: &'r Node,
        source: Source<'r>,
        folding: Option<Arc<Folding>>,
    ) -> super::Batches<'r> {
        self.in_parts(node, source, folding, |run, node, share| {
            let batches = run.operate(node, &[], share.into());
            let batches = batches.try_filter(|batch| std::future::ready(batch.len() > 0));
            let sized = |batch: Batch| {
                let bytes = batch.size();
                (batch, bytes)
            };
            batches.map_ok(sized).boxed()
        })
    }

    /// Does the work of a node for each part of a scan, and returns the results in key order.
    pub(super) fn in_parts<'r, T: Send + 'static>(
        &'r self,
        node: &'r Node,
        source: Source<'r>,
        folding: Option<Arc<Folding>>,
        work: Work<T>,
    ) -> BoxStream<'r, Result<T>> {
        Box::pin(try_stream! {
            let first = Share { folding, ..self.first_page(source).await? };
            if !first.spans.is_empty() && self.has_parts() {
                let tables = Arc::<SharedTables>::default();
                let mut shares = self.divide(first.clone(), &tables).await?.into_iter();
                let mut tasks = VecDeque::new();
                loop {
                    while tasks.len() <= self.host.workers() && let Some(share) = shares.next() {
                        tasks.push_back(self.start_task(node, share, work)?);
                    }
                    let Some(mut task) = tasks.pop_front() else { return };
                    while let Some(slot) = task.results.next().await {
                        if let Some((result, _held)) = slot {
                            yield result;
                        }
                    }
                    match task.end.await {
                        Err(_) if tables.is_too_large.load(Relaxed) => break,
                        ended => ended?,
                    }
                }
            }
            let mut results = work(self, node, first);
            while let Some((result, _)) = results.try_next().await? {
                yield result;
            }
        })
    }

    /// Reads the first page of a scan, and returns it with the spans that are left.
    async fn first_page(&self, source: Source<'_>) -> Result<Share> {
        let before = self.inputs.is_measured.then(|| self.host.elapsed());
        let spans = self.spans(source.scan, &source.scan.accesses[0], &[]).await?;
        let mut cursor = Cursor::new(source, spans, None);
        let rows = cursor.next().await?;
        self.record(source.node, |figures| {
            figures.started = figures.started.or(before);
            figures.latency = self.host.elapsed().saturating_sub(before.unwrap_or_default());
        });
        Ok(Share { rows, spans: cursor.into_spans(), ..Share::default() })
    }

    async fn divide(&self, whole: Share, tables: &Arc<SharedTables>) -> Result<Vec<Share>> {
        let Share { mut rows, spans, folding, .. } = whole;
        let (Some(first), Some(last)) = (spans.first(), spans.last()) else {
            return Ok(Vec::new());
        };
        let hull = KeyRange { start: first.start().clone(), end: range_of(last).end };
        let split_points =
            self.host.split_points(&hull, PARTS_PER_WORKER * self.host.workers()).await?;

        let share = |spans| Share {
            branches: Vec::new(),
            rows: rows.take(),
            spans,
            tables: Some(tables.clone()),
            folding: folding.clone(),
        };
        Ok(cut(spans, &split_points).into_iter().map(share).collect())
    }

    fn start_task<T: Send + 'static>(
        &self,
        node: &Node,
        share: Share,
        work: Work<T>,
    ) -> Result<Task<T>> {
        let run = self.shared()?;
        let node = node.this.upgrade().ok_or_else(|| Error::internal("a plan was dropped"))?;
        let (mut sender, results) = mpsc::channel(SLOTS);
        let task = async move {
            let mut results = work(&run, &node, share);
            while let Some((result, bytes)) = run.apart(&node, results.try_next()).await? {
                // Working ahead must not fail a query. Without memory, a result takes all slots.
                let held = run.hold(bytes).ok().filter(|_| !run.host.is_short_of_memory());
                let more = if held.is_some() { SLOTS.min(bytes / SLOT_BYTES) } else { SLOTS };
                for slot in once(Some((result, held))).chain(repeat_with(|| None).take(more)) {
                    // The consumer cancels the task when it drops the receiver.
                    _ = sender.send(slot).await;
                }
            }
            Ok(())
        };
        let (task, end) = task.remote_handle();
        self.host.spawn(task.boxed());
        Ok(Task { results, end })
    }

    /// Measures the work of a task for a node.
    async fn apart<T>(&self, node: &Node, work: impl Future<Output = T>) -> T {
        if !self.inputs.is_measured {
            return work.await;
        }
        let mut work = pin!(work);
        poll_fn(|context| {
            let before = self.host.elapsed();
            let polled = work.as_mut().poll(context);
            let busy = self.host.elapsed().saturating_sub(before);
            self.record(node, |figures| {
                figures.busy += busy;
                figures.apart += busy;
            });
            polled
        })
        .await
    }

    pub(super) fn hold(&self, bytes: usize) -> Result<Held> {
        let run = self.shared()?;
        self.host.reserve(bytes)?;
        Ok(Held { run, bytes })
    }

    fn shared(&self) -> Result<Arc<Run>> {
        self.this.upgrade().ok_or_else(|| Error::internal("a run was dropped"))
    }
}

/// The scan whose rows stream to a node through steps that treat each row by itself.
fn streaming_scan(mut node: &Node) -> Option<(&Node, &Scan)> {
    loop {
        node = match &node.operator {
            Operator::Scan(scan) => return Some((node, scan)),
            Operator::Filter { input, .. } | Operator::Map { input, .. } => input,
            Operator::LookupJoin { left, .. } => left,
            Operator::HashJoin { kind, left, .. } if *kind != JoinKind::Full => left,
            _ => return None,
        };
    }
}

/// Cuts ascending spans at ascending keys. No part is empty.
fn cut(spans: Vec<Span>, keys: &[Key]) -> Vec<Vec<Span>> {
    let mut rest = VecDeque::from(spans);
    let mut parts = Vec::new();
    for key in keys {
        let mut part = Vec::new();
        while let Some(mut span) = rest.pop_front_if(|span| span.start() < key) {
            if let Span::Range(range) = &mut span
                && range.contains(key)
            {
                let end = std::mem::replace(&mut range.end, key.clone());
                if !has_fault(plants::WRONG_PARTS) {
                    rest.push_front(Span::Range(KeyRange { start: key.clone(), end }));
                }
            }
            part.push(span);
        }
        parts.push(part);
    }
    parts.push(rest.into());
    parts.retain(|part| !part.is_empty());
    parts
}
