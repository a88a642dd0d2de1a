//! Runs one plan for many rows: the right side of a lookup join, or a subquery (O10, O13).
//!
//! The runs would each send their own requests. So the spans of their leading scan are read
//! together first, and each run then starts from its share of those rows. If a limit may end the runs
//! early, their first pages are read at the same time instead (K11).

use super::batch::Batch;
use super::parts::Share;
use super::scan::{Cursor, Source};
use super::spans::{merged, range_of};
use super::{Batches, Outer, Run, Start};
use crate::plan::Rule;
use crate::plan::estimate::SHORT_RANGE_ROWS;
use crate::plan::node::{Dependent, Grouping, Node, Operator, Scan, Sort};
use crate::plants;
use crate::tree::{Col, JoinKind};
use async_stream::try_stream;
use futures::TryStreamExt;
use proto::Key;
use proto::keys::Span;
use proto::plant::has_fault;
use proto::request::LockMode;
use scalar::Datum;
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::Result;

/// The most rows that are read, or handed out, for one batch of runs. Beyond that each run reads
/// its own rows, which then fill its pages anyway.
const PREFETCH_ROWS_MAX: usize = 32_768;
/// Under a limit, the most rows that are read for each row that is demanded.
const PREFETCH_PER_DEMAND: usize = 8;
/// The most runs whose first pages are read at the same time.
const PAGES_AT_ONCE: usize = 128;

type Outers = Vec<Vec<(Col, Datum)>>;

impl Run {
    pub(super) fn lookup_join<'r>(
        &'r self,
        kind: JoinKind,
        left: &'r Node,
        right: &'r Dependent,
        outer: &'r Outer,
        start: Start,
    ) -> Batches<'r> {
        let demand = start.demand;
        let mut lefts = self.open(left, outer, start);
        let mut joined = Batch::new(left.columns.len() + right.node.columns.len());
        let full = demand.unwrap_or(usize::MAX).clamp(1, self.batch_rows());
        Box::pin(try_stream! {
            while let Some(batch) = lefts.try_next().await? {
                let outers = self.outers(right, &batch, outer).await?;
                let mut shares = self.prefetch(&right.node, &outers, demand).await?.into_iter();
                for (row, row_outer) in batch.rows().zip(&outers) {
                    let start = Start { demand, prefetched: shares.next(), ..Start::default() };
                    let mut rights = self.open(&right.node, row_outer, start);
                    let mut is_alone = kind == JoinKind::Left;
                    while let Some(partners) = rights.try_next().await? {
                        is_alone |= has_fault(plants::WRONG_LOOKUP) && kind == JoinKind::Left;
                        is_alone &= partners.len() == 0;
                        partners.rows().for_each(|partner| joined.push_pair(row, partner));
                        self.pause(partners.len()).await?;
                        if joined.len() >= full {
                            yield joined.take();
                        }
                    }
                    if is_alone {
                        joined.push_pair(row, &[]);
                    }
                }
                yield joined.take();
            }
        })
    }

    async fn outers(&self, dependent: &Dependent, rows: &Batch, outer: &Outer) -> Result<Outers> {
        let values = self.evaluate(&dependent.arguments, rows, outer).await?;
        let outer_values =
            |row: &[Datum]| dependent.outer.iter().copied().zip(row.iter().cloned()).collect();
        Ok(values.rows().map(outer_values).collect())
    }

    /// Reads the leading scans of a plan for several runs. Returns the rows of each run, or nothing
    /// if the runs must read for themselves.
    pub(super) async fn prefetch(
        &self,
        plan: &Node,
        outers: &Outers,
        demand: Option<usize>,
    ) -> Result<Vec<Share>> {
        // Under a limit, a run may never reach the later inputs of a union.
        let Some(inputs) = leading_union(plan).filter(|_| demand.is_none()) else {
            return self.prefetch_scan(plan, outers, demand).await;
        };
        let mut all = vec![Share::default(); outers.len()];
        for (input, _) in inputs {
            let mut shares = Box::pin(self.prefetch_scan(input, outers, None)).await?.into_iter();
            all.iter_mut().for_each(|share| share.branches.push(shares.next()));
        }
        Ok(all)
    }

    async fn prefetch_scan(
        &self,
        plan: &Node,
        outers: &Outers,
        demand: Option<usize>,
    ) -> Result<Vec<Share>> {
        let Some((node, scan)) =
            leading_scan(plan, self.host.is_locking() || self.plan.answers().is_empty())
        else {
            return Box::pin(self.prefetch_pages(plan, outers)).await;
        };
        let [access] = &scan.accesses[..] else { return Ok(Vec::new()) };
        if outers.len() < 2 || scan.repeats_rows() || !self.plan.settings.has(Rule::Prefetch) {
            return Ok(Vec::new());
        }
        let mut each = Vec::with_capacity(outers.len());
        let mut count = 0;
        for outer in outers {
            each.push(self.spans(scan, access, outer).await?);
            count += each.last().map_or(0, Vec::len);
            if count > PREFETCH_ROWS_MAX {
                return Ok(Vec::new());
            }
        }
        let most = demand.map(|rows| rows.saturating_mul(PREFETCH_PER_DEMAND).max(count));
        let mut cursor = Cursor::new(
            Source { run: self, node, scan, access_path: access.access_path },
            merged(each.concat()),
            most,
        );
        let most = most.unwrap_or(usize::MAX).min(PREFETCH_ROWS_MAX);
        cursor.keys = Some(Vec::new());
        cursor.expected *= outers.len() as f64;
        let mut memory = self.reservation();
        let mut rows = Batch::new(node.columns.len());
        while let Some(batch) = cursor.next().await? {
            memory.grow(batch.size())?;
            rows.append(batch);
            if rows.len() >= most && !cursor.is_done() {
                return Ok(Vec::new());
            }
        }
        Ok(shares(&rows, cursor.keys.unwrap_or_default(), &each, node, scan).unwrap_or_default())
    }

    /// Reads the page with which each run would begin. The runs beyond the result read their own.
    async fn prefetch_pages(&self, plan: &Node, outers: &Outers) -> Result<Vec<Share>> {
        let is_wanted = outers.len() > 1 && self.plan.settings.has(Rule::Prefetch);
        let Some((node, scan)) = limited_scan(plan).filter(|_| is_wanted && !self.plan.is_volatile)
        else {
            return Ok(Vec::new());
        };
        let access = &scan.accesses[0];
        let source = Source { run: self, node, scan, access_path: access.access_path };
        let (mut shares, mut memory, mut rows) = (Vec::new(), self.reservation(), 0);
        for outers in outers.chunks(PAGES_AT_ONCE) {
            // A leader would take the second of two equal requests for a retry.
            let (mut known, mut cursors, mut places) = (BTreeMap::new(), Vec::new(), Vec::new());
            for outer in outers {
                let Some(demand) = self.first_demand(plan, outer).await else { return Ok(shares) };
                let spans = self.spans(scan, access, outer).await?;
                rows += demand.unwrap_or(usize::MAX).min(self.batch_rows()) + spans.len();
                if rows > PREFETCH_ROWS_MAX {
                    break;
                }
                places.push((!spans.is_empty()).then(|| {
                    *known.entry(spans).or_insert_with_key(|spans| {
                        cursors.push(Cursor::new(source, spans.clone(), demand));
                        cursors.len() - 1
                    })
                }));
            }
            let pages = Cursor::first_pages(cursors).await?;
            for place in places {
                let share: Share = place.map(|place| pages[place].clone()).unwrap_or_default();
                memory.grow(share.rows.as_ref().map_or(0, Batch::size))?;
                shares.push(share);
            }
            if rows > PREFETCH_ROWS_MAX || self.host.is_short_of_memory() {
                break;
            }
        }
        Ok(shares)
    }

    /// The demand with which a run opens its [`limited_scan`]. Returns `None` if it opens none.
    async fn first_demand(&self, mut node: &Node, outer: &Outer) -> Option<Option<usize>> {
        let mut demand = None;
        loop {
            match &node.operator {
                Operator::Scan(_) => return Some(demand),
                Operator::Limit { offset, limit, .. } => {
                    let skipped = self.count("OFFSET", offset, outer).await.ok()?.unwrap_or(0);
                    demand = match self.count("LIMIT", limit, outer).await.ok()? {
                        Some(0) => return None,
                        limit => limit.map(|limit| limit.saturating_add(skipped)),
                    };
                }
                Operator::Sort(sort) => demand = sort.demand_below(demand),
                _ => {}
            }
            node = node.inputs().first()?;
        }
    }
}

/// The scan with which every run of a plan begins, unless it locks exclusively.
fn limited_scan(node: &Node) -> Option<(&Node, &Scan)> {
    match &node.operator {
        Operator::Scan(scan) => {
            let is_plain = scan.lock == LockMode::Shared && !scan.is_for_share;
            (is_plain && !scan.repeats_rows()).then_some((node, scan))
        }
        Operator::Filter { input, .. }
        | Operator::Map { input, .. }
        | Operator::LookupJoin { left: input, .. }
        | Operator::Sort(Sort { input, .. })
        | Operator::Limit { input, .. } => limited_scan(input),
        _ => None,
    }
}

/// The inputs of the union that every run of a plan reads first.
fn leading_union(node: &Node) -> Option<&[(Arc<Node>, Vec<usize>)]> {
    match &node.operator {
        Operator::Union(inputs) => Some(inputs),
        Operator::Filter { input, .. }
        | Operator::Map { input, .. }
        | Operator::LookupJoin { left: input, .. } => leading_union(input),
        _ => None,
    }
}

/// The scan that every run of a plan reads first, and to its end. Under a limit a run may stop
/// early, so only a single key is certain to be needed. A snapshot also reads ranges that its
/// samples show to be short.
fn leading_scan(node: &Node, is_cautious: bool) -> Option<(&Node, &Scan)> {
    match &node.operator {
        Operator::Scan(scan) => Some((node, scan)),
        Operator::Filter { input, .. }
        | Operator::Map { input, .. }
        | Operator::LookupJoin { left: input, .. }
        | Operator::Aggregate(Grouping { input, .. })
        | Operator::Window { input, .. }
        | Operator::Sort(Sort { input, .. }) => leading_scan(input, is_cautious),
        Operator::Limit { input, .. }
            if matches!(input.operator, Operator::Sort(Sort { presorted: 0, .. })) =>
        {
            leading_scan(input, is_cautious)
        }
        Operator::Limit { input, .. } => leading_scan(input, is_cautious).filter(|(node, scan)| {
            scan.is_point() || !is_cautious && node.estimate.read <= SHORT_RANGE_ROWS
        }),
        _ => None,
    }
}

/// Gives each run the rows in its spans, in the order of the scan. Returns `None` if they are too
/// many.
fn shares(
    rows: &Batch,
    mut keys: Vec<Key>,
    each: &[Vec<Span>],
    node: &Node,
    scan: &Scan,
) -> Option<Vec<Share>> {
    if scan.is_backward {
        keys.reverse();
    }
    let before = |bound: &Key| keys.partition_point(|key| key < bound);
    let mut total = 0;
    let share = |spans: &Vec<Span>| {
        let ranges = spans.iter().map(range_of).take(if has_fault(plants::WRONG_PREFETCH) {
            1
        } else {
            usize::MAX
        });
        let mut positions: Vec<usize> =
            ranges.flat_map(|range| before(&range.start)..before(&range.end)).collect();
        if scan.is_backward {
            positions = positions.iter().rev().map(|position| keys.len() - 1 - position).collect();
        }
        total += positions.len();
        let selected = positions.iter().map(|position| rows.row(*position).iter().cloned());
        (total <= PREFETCH_ROWS_MAX * 8).then(|| Batch::of(node.columns.len(), selected).into())
    };
    each.iter().map(share).collect()
}
