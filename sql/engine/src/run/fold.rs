//! Lets servers cut the rows of a long scan to its columns, and fold them (O26).
//!
//! ```text
//!   Aggregate ◀─ Map ◀─ Filter ◀─ Scan ◀─ one row for all that agree in what these steps read
//!   Limit ◀─ Sort ◀─ Map ◀─ Filter ◀─ Scan ◀─ the first or the nearest rows of each page
//! ```
//! The steps still run, on the first row of each group. So servers need no functions. The rows of a
//! group may differ only in the argument of a total, and in columns that an exact test has checked.

use super::batch::Batch;
use super::decode::Decoder;
use super::parts::Share;
use super::scan::{Cursor, Source};
use super::state::SUMS;
use super::{Outer, Run, Start};
use crate::plan::Rule;
use crate::plan::node::{
    AccessPath, Accumulation, Check, Code, ColumnTest, Grouping, Node, Operator, Scan, Sort,
};
use crate::tree::{ScanColumn, SortKey};
use async_stream::try_stream;
use futures::stream::BoxStream;
use proto::reduction::{self, FOLDED_MAX, Field, Fold, Folded, Reduction, Total};
use proto::vectors::{Metric, Query};
use scalar::Datum;
use scalar::aggregates::{COUNT, MAX, MIN};
use scalar::functions::arrays::vectors::{Distance, numbers};
use scalar::postgres::order::KEY;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::catalog::{Path, has_tail};
use tables::{Error, Result};

/// What the consumer of a scan lets servers fold. The numbers are slots of the scan.
#[derive(Debug)]
pub(super) enum Folding {
    Totals {
        same: BTreeSet<usize>,
        /// For each call, its total. The arguments of a call without one are among `same`.
        totals: Vec<Option<(Total, usize)>>,
    },
    First {
        order: Vec<(usize, bool)>,
        rows: u32,
    },
    Nearest {
        slot: usize,
        query: Query,
        rows: u32,
    },
}

/// The rows that one row of a batch stands for.
pub(super) struct Group {
    pub rows: u32,
    /// Their total for each call.
    pub totals: Vec<Subtotal>,
}

pub(super) enum Subtotal {
    /// Each row counts as the first does.
    Same,
    /// The sum of the stored integers.
    Sum(i128),
    Extreme(Datum),
}

/// A batch, and the group of each row. Without any groups, each row stands for itself.
pub(super) type Grouped = (Batch, Vec<Option<Group>>);

/// A scan, and the filters and computed columns above it, the lowest first.
struct Chain<'r> {
    node: &'r Node,
    scan: &'r Scan,
    steps: Vec<&'r Operator>,
}

impl<'r> Chain<'r> {
    fn below(mut node: &'r Node) -> Option<Chain<'r>> {
        let mut steps = Vec::new();
        loop {
            match &node.operator {
                Operator::Scan(scan) => {
                    steps.reverse();
                    return Some(Chain { node, scan, steps });
                }
                step @ (Operator::Filter { input, .. } | Operator::Map { input, .. }) => {
                    steps.push(step);
                    node = input;
                }
                _ => return None,
            }
        }
    }

    /// The slots that conditions without a test read, and the steps above the scan's own filter.
    fn untested(&self) -> (&'r [usize], &[&'r Operator]) {
        match &self.scan.untested {
            Some(slots) => (slots, &self.steps[1..]),
            None => (&[], &self.steps),
        }
    }

    fn totals(&self, grouping: &Grouping) -> Option<Folding> {
        let width = self.scan.columns.len();
        let (untested, steps) = self.untested();
        let mut same: BTreeSet<usize> = untested.iter().chain(&grouping.keys).copied().collect();
        for step in steps {
            match step {
                Operator::Filter { condition, .. } => {
                    add_slots(std::slice::from_ref(condition), &mut same)
                }
                Operator::Map { values, .. } => add_slots(values, &mut same),
                _ => return None,
            }
        }
        let total = |call: &Accumulation| {
            same.extend(call.filter);
            let total = total_of(call).filter(|(_, slot)| *slot < width);
            if total.is_none() {
                add_slots(&call.arguments, &mut same);
            }
            total
        };
        let totals: Vec<_> = grouping.calls.iter().map(total).collect();
        same.retain(|slot| *slot < width);
        (totals.len() <= FOLDED_MAX).then_some(Folding::Totals { same, totals })
    }

    /// Whether every row that passes the tests reaches the top.
    fn keeps_all(&self) -> bool {
        let (untested, steps) = self.untested();
        untested.is_empty() && steps.iter().all(|step| matches!(step, Operator::Map { .. }))
    }

    /// The metric, the slot and the other vector, if a key puts the nearest rows first.
    fn distance(&self, (slot, key): &(usize, SortKey)) -> Option<(Metric, usize, &'r Code)> {
        let maps = self.steps.iter().filter_map(|step| match step {
            Operator::Map { values, .. } => Some(values),
            _ => None,
        });
        let width = self.scan.columns.len();
        let computed = |slot: usize| maps.clone().flatten().nth(slot.checked_sub(width)?);
        let mut value = computed(*slot)?;
        let call = loop {
            value = match value {
                Code::Slot(slot, _) => computed(*slot)?,
                Code::Call(call) if *call.function == KEY => &call.arguments[0],
                Code::Call(call) => break call,
                _ => return None,
            };
        };
        let distance = Distance::of(call.function).filter(|of| of.descends == key.is_descending)?;
        let ([Code::Slot(slot, _), other, ..] | [other, Code::Slot(slot, _), ..]) =
            &call.arguments[..]
        else {
            return None;
        };
        let is_constant = matches!(other, Code::Literal(_) | Code::Parameter(_) | Code::Once(..));
        (is_constant && *slot < width && self.keeps_all()).then_some((
            distance.metric,
            *slot,
            other,
        ))
    }

    fn first(&self, sort: &Sort, rows: usize) -> Option<Folding> {
        // The stored bytes of an array or a document do not sort as its parts do.
        let has_order = |slot: usize| {
            let declared = |read: &ScanColumn| self.scan.table.columns()[read.position].data_type;
            self.scan.columns.get(slot).is_some_and(|read| {
                !matches!(declared(read), tables::Type::Array(_) | tables::Type::Json)
            })
        };
        let is_stored = sort.keys.iter().all(|(slot, _)| has_order(*slot));
        let order = sort.keys.iter().map(|(slot, key)| (*slot, key.is_descending)).collect();
        let rows = u32::try_from(rows).ok().filter(|rows| *rows > 0)?;
        (self.keeps_all() && is_stored && sort.keys.len() <= FOLDED_MAX)
            .then_some(Folding::First { order, rows })
    }
}

fn add_slots(codes: &[Code], slots: &mut BTreeSet<usize>) {
    let mut open: Vec<&Code> = codes.iter().collect();
    while let Some(code) = open.pop() {
        if let Code::Slot(slot, _) = code {
            slots.insert(*slot);
        }
        open.extend(code.operands());
    }
}

/// The total with which servers can help a call, and the slot of its argument.
fn total_of(call: &Accumulation) -> Option<(Total, usize)> {
    let ([Code::Slot(slot, _)], [data_type]) = (&call.arguments[..], &call.types[..]) else {
        return None;
    };
    let total = match call.function {
        function if *function == COUNT => Total::Count,
        _ if data_type.stored() == tables::Type::Json => return None,
        function if *function == MIN => Total::Min,
        function if *function == MAX => Total::Max,
        function
            if SUMS.contains(&function)
                && matches!(data_type.stored(), tables::Type::Int64 | tables::Type::Numeric) =>
        {
            Total::Sum
        }
        _ => return None,
    };
    Some((total, *slot))
}

impl Run {
    /// Returns the scan below a grouping, if servers can compute its totals.
    pub(super) fn totals_below<'r>(
        &'r self,
        grouping: &'r Grouping,
        outer: &Outer,
        start: &Start,
    ) -> Option<(Source<'r>, Arc<Folding>)> {
        let (source, chain) = self.foldable(&grouping.input, outer, start)?;
        Some((source, Arc::new(chain.totals(grouping)?)))
    }

    /// Returns the scan below a sort, if servers can choose the first `rows` of each page.
    pub(super) fn first_below<'r>(
        &'r self,
        sort: &'r Sort,
        rows: usize,
        outer: &Outer,
        start: &Start,
    ) -> Option<(Source<'r>, Arc<Folding>)> {
        let is_worth_it = sort.presorted == 0 && rows <= 2 * self.batch_rows();
        let (source, chain) = self.foldable(&sort.input, outer, start).filter(|_| is_worth_it)?;
        Some((source, Arc::new(chain.first(sort, rows)?)))
    }

    /// The same if the first key is a distance (N9). Returns the future of the folding.
    pub(super) fn nearest_below<'r>(
        &'r self,
        sort: &'r Sort,
        rows: usize,
        outer: &Outer,
        start: &Start,
    ) -> Option<(Source<'r>, impl Future<Output = Option<Arc<Folding>>> + use<'r>)> {
        let is_worth_it = sort.presorted == 0 && (1..=2 * self.batch_rows()).contains(&rows);
        let (source, chain) = self.foldable(&sort.input, outer, start).filter(|_| is_worth_it)?;
        let (metric, slot, other) = chain.distance(sort.keys.first()?)?;
        Some((source, async move {
            // If the vector fails, the first row reports that.
            let vector = numbers(&self.constant(other, &[]).await.ok()?).ok()?;
            Some(Arc::new(Folding::Nearest {
                slot,
                query: Query::new(metric, &vector)?,
                rows: rows as u32,
            }))
        }))
    }

    fn foldable<'r>(
        &'r self,
        node: &'r Node,
        outer: &Outer,
        start: &Start,
    ) -> Option<(Source<'r>, Chain<'r>)> {
        let source = self.long_scan(node, outer, start).filter(Source::is_reducible)?;
        Some((source, Chain::below(node)?))
    }

    /// Runs the steps up to `node` on rows that servers have folded.
    pub(super) fn grouped_rows<'r>(
        &'r self,
        node: &'r Node,
        share: Share,
    ) -> BoxStream<'r, Result<Grouped>> {
        Box::pin(try_stream! {
            let Chain { node, scan, steps } =
                Chain::below(node).ok_or_else(|| Error::internal("totals need a scan"))?;
            let source = Source { run: self, node, scan, access_path: scan.accesses[0].access_path };
            let mut cursor = Cursor::of_share(source, share.spans, share.folding);
            let mut read = share.rows;
            loop {
                if read.is_none() {
                    read = cursor.next().await?;
                }
                let Some(mut batch) = read.take() else { break };
                let mut groups = std::mem::take(&mut cursor.groups);
                let mut memory = Vec::new();
                for step in &steps {
                    if let Operator::Filter { condition, .. } = step {
                        let results = self.evaluate(std::slice::from_ref(condition), &batch, &[]).await?;
                        let mut passes = results.rows().map(|row| row[0].is_true());
                        groups.retain(|_| passes.next() == Some(true));
                        batch.retain(|index| results.row(index)[0].is_true());
                    } else if let Operator::Map { values, .. } = step {
                        let (added, held) = self.evaluate_held(values, &batch, &[]).await?;
                        memory.push(held);
                        batch = batch.beside(added);
                    }
                }
                yield (batch, groups);
            }
        })
    }
}

impl Source<'_> {
    /// A measured run reports the rows of each step, and an index entry leads to its row whole.
    fn is_reducible(&self) -> bool {
        let Run { plan, inputs, .. } = self.run;
        plan.settings.has(Rule::Fold)
            && !inputs.is_measured
            && !matches!(self.access_path, AccessPath::Rows(_))
    }

    /// Whether even the first page should be cut to the scan's columns (R13).
    pub(super) fn omits_large_values(&self) -> bool {
        use tables::Type::{Array, Bytes, Json, String};
        let is_omitted = |at: usize| self.scan.columns.iter().all(|read| read.position != at);
        let mut columns = self.scan.table.columns().iter().enumerate();
        !self.run.host.is_locking()
            && self.access_path.index(&self.scan.table).is_none()
            && columns.any(|(at, column)| {
                matches!(column.data_type, String(None) | Bytes(None) | Json | Array(_))
                    && self.path().places()[at].is_none()
                    && is_omitted(at)
            })
    }

    /// The reduction for the scan's pages. The filter does not fully check the conditions on the
    /// slots in `inexact`.
    pub(super) fn reduction(
        &self,
        folding: Option<&Folding>,
        inexact: &[usize],
    ) -> Option<Arc<Reduction>> {
        let (scan, path) = (self.scan, self.path());
        let mut columns: Vec<u32> = scan.by_id.iter().map(|(id, _)| *id).collect();
        columns.dedup();
        let cuts = self.access_path.index(&scan.table).is_none()
            && columns.len() < scan.table.columns().len();
        let mut reduction = Reduction { shape: path.layout().shape(), columns, fold: None };
        let cell = |slot: usize| {
            let id = scan.table.columns()[scan.columns[slot].position].id;
            (reduction.parts() + reduction.columns.partition_point(|other| *other < id)) as Field
        };
        let field = |slot: usize| {
            let position = scan.columns[slot].position;
            let part = path.places()[position]
                .filter(|_| !has_tail(&scan.table.columns()[position].data_type));
            part.map_or(cell(slot), |part| part as Field)
        };
        reduction.fold = match folding {
            Some(Folding::Totals { same, totals }) => {
                // A part of a key has a cell too if it is a negative zero.
                let same = same.iter().chain(inexact).flat_map(|slot| [field(*slot), cell(*slot)]);
                let totals =
                    totals.iter().flatten().map(|(total, slot)| (*total, field(*slot))).collect();
                Some(Fold::Totals { same: Vec::from_iter(BTreeSet::from_iter(same)), totals })
            }
            Some(Folding::First { order, rows }) if inexact.is_empty() => {
                let order = order.iter().map(|(slot, desc)| (field(*slot), *desc)).collect();
                Some(Fold::First { order, rows: *rows })
            }
            Some(Folding::Nearest { slot, query, rows }) => {
                let is_implied =
                    |of: &ColumnTest| of.slot == *slot && matches!(of.check, Check::Vector);
                let is_exact =
                    scan.tests.iter().all(|of| !inexact.contains(&of.slot) || is_implied(of));
                is_exact.then(|| Fold::Nearest {
                    field: cell(*slot),
                    query: query.clone(),
                    rows: *rows,
                })
            }
            _ => None,
        };
        let is_useful = cuts || reduction.fold.is_some();
        (is_useful && self.is_reducible() && reduction.is_valid()).then(|| Arc::new(reduction))
    }
}

impl Group {
    /// Reads the totals of a folded row. `calls` has the total of each call.
    pub fn decode(
        folded: Folded,
        calls: &[Option<(Total, usize)>],
        (decoder, path): (&Decoder<'_>, &Path),
        width: usize,
    ) -> Result<Group> {
        let damaged = || Error::internal("a folded row does not fit its request");
        let mut sent = folded.totals.into_iter();
        let mut totals = Vec::with_capacity(calls.len());
        for call in calls {
            let Some((_, slot)) = call else {
                totals.push(Subtotal::Same);
                continue;
            };
            totals.push(match sent.next().ok_or_else(damaged)? {
                reduction::Subtotal::Same => Subtotal::Same,
                reduction::Subtotal::Sum(sum) => Subtotal::Sum(sum),
                reduction::Subtotal::Extreme(key, value) => {
                    let (mut parts, mut row) = (Vec::new(), Batch::new(width));
                    path.layout().split(&key, &mut parts).ok_or_else(damaged)?;
                    decoder.push(&parts, &value, &mut row)?;
                    Subtotal::Extreme(row.row(0)[*slot].clone())
                }
            });
        }
        Ok(Group { rows: folded.rows, totals })
    }
}
