//! Searches a vector index, in rounds, until enough candidates pass the conditions (N8).

use super::batch::Batch;
use super::parts::Share;
use super::{Batches, Outer, Run, Start};
use crate::plan::node::{Nearest, Node, Operator, Scan};
use async_stream::try_stream;
use futures::TryStreamExt;
use proto::Span;
use proto::claim::{Claim, Columns};
use proto::reduction::NEAREST_MAX;
use proto::vectors::Query;
use scalar::Datum;
use scalar::functions::arrays::vectors::numbers;
use tables::catalog::Index;
use tables::catalog::Method;
use tables::json::{Json, Numbers};
use tables::vectors::{Breadth, Search};
use tables::{Error, Result};

/// Each round takes this many times the candidates of the one before, from twice the leaves.
const GROWTH: usize = 8;
/// pgvector's defaults for `hnsw.ef_search` and `ivfflat.probes`. Both stand for our default.
const EF_SEARCH: f64 = 40.0;
const PROBES: f64 = 1.0;

impl Run {
    pub(super) fn nearest<'r>(
        &'r self,
        node: &'r Node,
        nearest: &'r Nearest,
        outer: &'r Outer,
    ) -> Batches<'r> {
        Box::pin(try_stream! {
            let [_, (exact, slots)] = &nearest.plans;
            if let Some(found) = self.search(node, nearest, outer).await? {
                let mut memory = self.reservation();
                memory.grow(found.iter().map(Batch::size).sum())?;
                for batch in found {
                    yield batch;
                }
                return;
            }
            let mut batches = self.open(exact, outer, Start::default());
            while let Some(batch) = batches.try_next().await? {
                yield batch.project(slots);
            }
        })
    }

    /// Returns `None` if the exact plan must answer. That plan also reports a wrong vector.
    async fn search(
        &self,
        node: &Node,
        nearest: &Nearest,
        outer: &Outer,
    ) -> Result<Option<Vec<Batch>>> {
        let [(first, slots), _] = &nearest.plans;
        let (Operator::Limit { offset, limit, .. }, Operator::Scan(scan)) =
            (&first.operator, &nearest.fetch.operator)
        else {
            return Err(Error::internal("a vector search needs a limit and a scan"));
        };
        let skipped = self.count("OFFSET", offset, outer).await?.unwrap_or(0);
        let limit = self.count("LIMIT", limit, outer).await?.unwrap_or(usize::MAX);
        let rows = limit.saturating_add(skipped);
        if limit == 0
            || rows > NEAREST_MAX
            || self.spans(scan, &scan.accesses[0], outer).await?.is_empty()
        {
            return Ok(None);
        }
        let Some(mut search) = self.first_round(nearest, scan, rows, outer).await? else {
            return Ok(None);
        };
        let index = &scan.table.indexes()[nearest.index];
        let need = Claim::reader(index.path().id(), Columns::ALL).into();
        loop {
            let Some(found) = self.host.search(&scan.table, index, &search, need).await? else {
                return Ok(None);
            };
            self.count_scanned(found.entries)?;
            self.record(node, |figures| {
                figures.requests += 1;
                figures.entries += found.entries;
            });
            if nearest.has_filter && found.has_unknown {
                // That row could fill the limit, however far it is.
                return Ok(None);
            }
            if found.keys.len() >= rows {
                let share = Share {
                    spans: found.keys.into_iter().map(Span::Key).collect(),
                    ..Share::default()
                };
                let batches =
                    self.open(first, outer, share.into()).map_ok(|batch| batch.project(slots));
                let batches: Vec<Batch> = batches.try_collect().await?;
                if batches.iter().map(Batch::len).sum::<usize>() == limit {
                    return Ok(Some(batches));
                }
            }
            if found.is_complete || search.rows == NEAREST_MAX {
                return Ok(None);
            }
            (search.rows, search.widening) =
                (NEAREST_MAX.min(search.rows * GROWTH), search.widening * 2);
        }
    }

    async fn first_round(
        &self,
        nearest: &Nearest,
        scan: &Scan,
        rows: usize,
        outer: &Outer,
    ) -> Result<Option<Search>> {
        let index = &scan.table.indexes()[nearest.index];
        let (definition, column) = (index.definition(), &scan.table.columns()[index.indexed()[0]]);
        // If an argument fails, the exact plan fails too, unless it has no row.
        let Ok(arguments) = self.constants(&nearest.arguments, outer).await else {
            return Ok(None);
        };
        let vector =
            numbers(&arguments[0]).ok().filter(|of| Some(of.len() as u32) == column.dimensions());
        let query = vector
            .zip(definition.vectors.as_ref())
            .and_then(|(vector, of)| Query::new(of.metric, &vector));
        let Some((query, breadth)) = query.zip(self.breadth(definition, arguments.get(1))) else {
            return Ok(None);
        };
        Ok(Some(Search {
            query,
            rows: if nearest.has_filter { NEAREST_MAX.min(rows * GROWTH) } else { rows },
            breadth,
            widening: 1,
            filter: self.filter_of(scan, |id| definition.storing.contains(&id)).await?.0,
            folds: !self.inputs.is_measured,
        }))
    }

    /// The leaves that the options or the settings ask for. `None` if a setting asks for a scan.
    fn breadth(&self, index: &Index, options: Option<&Datum>) -> Option<Breadth> {
        let setting = |name: &str| self.inputs.connection.as_ref()?.setting(name);
        let number = |name: &str| setting(name)?.parse::<f64>().ok();
        let share = |leaves: f64| Breadth::Share(leaves / index.declared_leaves());
        let asked = match index.vectors.as_ref()?.method {
            Method::Scann => options.and_then(leaves_to_search).map(share),
            Method::Ivfflat => number("ivfflat.probes").filter(|of| *of > PROBES).map(share),
            Method::Hnsw => {
                number("hnsw.ef_search").map(|count| Breadth::Scaled(count / EF_SEARCH))
            }
        };
        let is_on =
            setting("enable_indexscan").and_then(|text| scalar::postgres::text::read_bool(&text));
        (is_on != Some(false)).then(|| asked.unwrap_or(Breadth::Scaled(1.0)))
    }
}

fn leaves_to_search(options: &Datum) -> Option<f64> {
    let (Datum::Json(text) | Datum::String(text)) = options else { return None };
    let Json::Object(members) = Json::parse(text, Numbers::AsWritten).ok()? else { return None };
    members.iter().find(|(name, _)| *name == "num_leaves_to_search")?.1.to_string().parse().ok()
}
