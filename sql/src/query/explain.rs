//! `EXPLAIN`: shows the plan, the key ranges and the groups.

use super::Params;
use super::engine::Engine;
use super::point::{Action, Point};
use super::result::{ResultSet, Tag};
use super::scan::Reader;
use datafusion::physical_plan::display::DisplayableExecutionPlan;
use proto::KeyRange;
use proto::keys::key_after;
use sqlparser::ast::Query;
use tables::Value;
use tables::catalog::{Catalog, Path, Table, TableIndex};
use tables::internal::Result;

/// Returns a query's plan. If `analyze` is set, also runs the query and adds each step's row count
/// and time.
pub(crate) async fn explain(
    engine: &Engine,
    catalog: &Catalog,
    reader: &Reader,
    query: &Query,
    analyze: bool,
    params: &Params,
) -> Result<ResultSet> {
    let mut lines = Vec::new();
    let statement = crate::parser::Ast::Query(Box::new(query.clone()));
    let point = Point::compile(&statement, catalog).filter(|point| point.is_allowed(catalog));
    if !analyze && let Some(point) = point {
        lines.push(point_line(&point, reader, params)?);
    } else {
        let planned = engine.plan(catalog, reader, query, params).await?;
        let plan = planned.plan.clone();
        let text = if analyze {
            let mut result =
                ResultSet::of_query(Tag::Select, planned.columns.clone(), planned.stream()?);
            while result.try_next_batch().await?.is_some() {}
            DisplayableExecutionPlan::with_metrics(&*plan).indent(false).to_string()
        } else {
            DisplayableExecutionPlan::new(&*plan).indent(false).to_string()
        };
        lines.extend(text.lines().map(str::to_owned));
    }
    let rows = lines.into_iter().map(|line| vec![Value::from(line)]).collect();
    Ok(ResultSet::texts(Tag::Explain, &["plan"], rows))
}

fn point_line(point: &Point, reader: &Reader, params: &Params) -> Result<String> {
    let Action::Select { index, key, columns, .. } = &point.action else {
        unreachable!("a query is a SELECT")
    };
    let index = index.map(|position| &point.table.indexes()[position]);
    let path = index.map_or(point.table.path(), TableIndex::path);
    let Some((key, values)) = point.key_in(path, key, params)? else {
        return Ok("Empty: a key column equals NULL or NaN".into());
    };
    let range = KeyRange { end: key_after(&key), start: key };
    let groups: Vec<String> =
        reader.pieces_of(&range).iter().map(|(group, _)| group.to_string()).collect();
    let table = point.table.name();
    let key = point.table.key_text(&values);
    let is_covered = columns.iter().all(|column| path.covers(*column));
    let index = index.map_or(String::new(), |index| {
        let rows = if is_covered { "" } else { " and the row" };
        format!(", index={}{rows}", index.name())
    });
    Ok(format!("PointRead: table={table}{index}, key={key}, groups=[{}]", groups.join(", ")))
}

/// Formats a key, or a boundary between keys. Only columns that are complete in `bytes` are shown.
pub(crate) fn key_text(table: &Table, path: &Path, bytes: &[u8]) -> String {
    let Some((last, before)) = bytes.split_last() else { return "∞".into() };
    let parts = path.layout().whole_parts(bytes);
    if !parts.is_empty() {
        return table.key_text(&parts);
    }
    // The bytes may be the boundary after all keys with a prefix. Such a boundary is the prefix
    // with its last byte incremented.
    let prefix = last.checked_sub(1).map(|last| [before, &[last]].concat());
    let parts = prefix.map(|prefix| path.layout().whole_parts(&prefix)).unwrap_or_default();
    if parts.is_empty() { "…".into() } else { format!("after {}", table.key_text(&parts)) }
}
