//! `EXPLAIN` for queries.

use super::engine::Planned;
use super::lines;
use super::parsed::Parsed;
use super::program::{Occasion, pages};
use super::result::{ResultSet, Tag};
use super::route::{Route, route};
use super::scan::Reader;
use datafusion::physical_plan::display::DisplayableExecutionPlan;
use futures::TryStreamExt;
use sqlparser::ast::Query;
use tables::Value;
use tables::catalog::Catalog;
use tables::internal::Result;

/// Returns the plan that a query runs with. For a measured occasion, also runs the query, and adds
/// the figures of each step.
pub(crate) async fn explain(
    occasion: Occasion<'_>,
    catalog: &Catalog,
    parsed: &Parsed,
    query: &Query,
) -> Result<ResultSet> {
    let analyze = occasion.is_measured;
    // `FOR UPDATE` runs only under locks, so that is the plan to show.
    let shows_locks =
        matches!(occasion.reader, Reader::ReadWrite(..)) || !analyze && parsed.is_for_update;
    let run = match route(&occasion, catalog, parsed, query, shows_locks).await? {
        Route::Native(program) => program.start(occasion, Vec::new()),
        Route::DataFusion(planned) => return of_datafusion(*planned, analyze).await.map(result_of),
    };
    if analyze {
        pages(run.clone()).try_for_each(|_| async { Ok(()) }).await?;
    }
    Ok(result_of(lines::of_steps(run.steps(shows_locks), 0, analyze)))
}

/// Returns the lines of DataFusion's plan.
pub(crate) async fn of_datafusion(planned: Planned, analyze: bool) -> Result<Vec<String>> {
    let plan = planned.plan.clone();
    let text = if analyze {
        let mut result =
            ResultSet::of_query(Tag::Select, planned.columns.clone(), planned.stream()?);
        while result.try_next_batch().await?.is_some() {}
        DisplayableExecutionPlan::with_metrics(&*plan).indent(false).to_string()
    } else {
        DisplayableExecutionPlan::new(&*plan).indent(false).to_string()
    };
    Ok(text.lines().map(str::to_owned).collect())
}

pub(crate) fn result_of(lines: Vec<String>) -> ResultSet {
    let rows = lines.into_iter().map(|line| vec![Value::from(line)]).collect();
    ResultSet::texts(Tag::Explain, &["plan"], rows)
}
