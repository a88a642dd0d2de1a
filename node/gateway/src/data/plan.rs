//! Query plans and statistics.

use super::selector::Chosen;
use crate::convert;
use crate::convert::failure::{self, Request};
use crate::gateway::Session;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::plan_node::{
    ChildLink, Kind, ShortRepresentation,
};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::result_set_stats::RowCount;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    PlanNode, QueryPlan, ResultSet, ResultSetMetadata, ResultSetStats,
};
use prost_types::value::Kind as ValueKind;
use prost_types::{Struct, Value};
use sql::{CONTINUATION, Parsed};
use sql::{Params, ProfileStep, ReadOnlyTransaction};
use std::time::{Duration, Instant};
use tonic::Status;
use txn::client::TimestampBound;

/// The names of the steps that read a table or an index.
const SCANS: [&str; 2] = ["TabletScan", "PointRead"];

/// Describes a statement without running it.
///
/// # Errors
/// Fails if the statement is invalid.
pub(super) async fn describe(
    session: &Session,
    chosen: &Chosen,
    parsed: &Parsed,
    params: &Params,
) -> Result<ResultSet, Status> {
    let database = &session.database;
    let columns = database.result_columns(parsed, params).await;
    let columns = columns.map_err(|error| failure::of_statement(&error, parsed.text()))?;
    let row_type = Some(convert::struct_message(&columns));
    let lines = match chosen {
        Chosen::ReadOnly(transaction, _) => lines(transaction, parsed, params).await,
        _ => {
            let transaction = database.read_only(TimestampBound::Strong).await;
            let transaction = transaction.map_err(|error| failure::status(&error, Request::Sql))?;
            lines(&transaction, parsed, params).await
        }
    };
    // `EXPLAIN` fails for a statement that takes sequence numbers, or that lacks real values.
    let lines = lines.unwrap_or_else(|_| vec!["Change".to_owned()]);
    let row_count = parsed.is_dml().then_some(RowCount::RowCountExact(0));
    let stats = ResultSetStats { query_plan: Some(plan(&lines)), query_stats: None, row_count };
    let metadata = Some(ResultSetMetadata { row_type, ..ResultSetMetadata::default() });
    Ok(ResultSet { metadata, stats: Some(stats), ..ResultSet::default() })
}

/// Returns a query's plan as text, one step per line.
///
/// # Errors
/// Fails if the query is invalid.
pub(super) async fn lines(
    transaction: &ReadOnlyTransaction,
    parsed: &Parsed,
    params: &Params,
) -> Result<Vec<String>, Status> {
    let explained =
        async { transaction.run_parsed(&parsed.explained()?, params).await?.collect().await };
    let rows = explained.await.map_err(|error| failure::of_statement(&error, parsed.text()))?;
    let mut steps: Vec<String> = Vec::new();
    for line in rows.iter().flatten().map(ToString::to_string) {
        match (line.trim_start().strip_prefix(CONTINUATION), steps.last_mut()) {
            (Some(rest), Some(step)) => step.extend([", ", rest]),
            _ => steps.push(line),
        }
    }
    Ok(steps)
}

/// Converts plan lines to nodes. A line's parent is the nearest preceding line with less
/// indentation.
fn plan(lines: &[String]) -> QueryPlan {
    let mut nodes: Vec<PlanNode> = Vec::new();
    let mut above: Vec<(usize, usize)> = Vec::new();
    for (position, line) in lines.iter().enumerate() {
        let text = line.trim_start();
        let indent = line.len() - text.len();
        while above.last().is_some_and(|(before, _)| *before >= indent) {
            above.pop();
        }
        let index = i32::try_from(position).unwrap_or(i32::MAX);
        // Any other lines without a parent become children of the first line, which clients treat
        // as the root.
        let parent = above.last().map(|(_, parent)| *parent).or((position > 0).then_some(0));
        if let Some(parent) = parent {
            let link = ChildLink { child_index: index, ..ChildLink::default() };
            nodes[parent].child_links.push(link);
        }
        above.push((indent, position));
        let short = ShortRepresentation { description: text.into(), ..Default::default() };
        nodes.push(PlanNode {
            index,
            kind: Kind::Relational as i32,
            display_name: name_of(text).into(),
            short_representation: Some(short),
            metadata: metadata(text),
            ..PlanNode::default()
        });
    }
    QueryPlan { plan_nodes: nodes, query_advice: None }
}

/// Extracts the step name from a plan line.
fn name_of(line: &str) -> &str {
    line.trim_start().split(':').next().unwrap_or_default()
}

/// What a step works on. Tools print a node's metadata, and not its short representation.
fn metadata(line: &str) -> Option<Struct> {
    let (name, details) = line.split_once(": ")?;
    let table = details.strip_prefix("table=").filter(|_| SCANS.contains(&name));
    let Some((table, details)) = table.and_then(|rest| rest.split_once(", ")) else {
        return Some(texts([("details", details.to_owned())]));
    };
    let index = details.strip_prefix("index=").and_then(|rest| rest.split([' ', ',']).next());
    let (kind, target) = index.map_or(("TableScan", table), |index| ("IndexScan", index));
    let fields = [("scan_type", kind), ("scan_target", target), ("details", details)];
    Some(texts(fields.map(|(name, text)| (name, text.to_owned()))))
}

/// Converts the steps of an executed query to plan nodes with their row counts and times.
fn measured(steps: &[ProfileStep]) -> QueryPlan {
    let lines: Vec<String> = steps.iter().map(|step| step.line.clone()).collect();
    let mut plan = plan(&lines);
    for (node, step) in plan.plan_nodes.iter_mut().zip(steps) {
        let figures = [
            ("rows", step.rows.map(|rows| rows.to_string()), "rows"),
            ("cpu_time", step.compute.map(milliseconds), "msecs"),
            ("latency", step.latency.map(milliseconds), "msecs"),
        ];
        let fields = figures.into_iter().filter_map(|(name, total, unit)| {
            let figure = texts([("total", total?), ("unit", unit.to_owned())]);
            Some((name.to_owned(), Value { kind: Some(ValueKind::StructValue(figure)) }))
        });
        let runs = step.runs.map(|runs| ("num_executions", runs.to_string()));
        let summary = Some(ValueKind::StructValue(texts(runs)));
        let summary = ("execution_summary".to_owned(), Value { kind: summary });
        node.execution_stats = Some(Struct { fields: fields.chain([summary]).collect() });
    }
    plan
}

/// Totals across all steps, for the query statistics.
fn sums(steps: &[ProfileStep]) -> [(&'static str, String); 2] {
    let scans = steps.iter().filter(|step| SCANS.contains(&name_of(&step.line)));
    let scanned: usize = scans.filter_map(|step| step.rows).sum();
    let compute: Duration = steps.iter().filter_map(|step| step.compute).sum();
    [
        ("rows_scanned", scanned.to_string()),
        ("cpu_time", format!("{} msecs", milliseconds(compute))),
    ]
}

fn milliseconds(time: Duration) -> String {
    format!("{:.2}", time.as_secs_f64() * 1_000.0)
}

fn texts<'n>(fields: impl IntoIterator<Item = (&'n str, String)>) -> Struct {
    let text = |text| Value { kind: Some(ValueKind::StringValue(text)) };
    let fields = fields.into_iter().map(|(name, value)| (name.to_owned(), text(value)));
    Struct { fields: fields.collect() }
}

/// Measures a statement.
pub(crate) struct Profile {
    started: Instant,
    lines: Option<Vec<String>>,
    running: Option<sql::Profile>,
}

impl Profile {
    /// Creates the profile of a running statement. `lines` is the plan without measurements, which
    /// the caller passes if the client wants a plan and `result` has no profile.
    pub fn new(started: Instant, lines: Option<Vec<String>>, result: &sql::ResultSet) -> Profile {
        Profile { started, lines, running: result.profile() }
    }

    /// Returns the statistics to send after the last row.
    pub fn stats(self, rows: u64) -> ResultSetStats {
        let mut fields = vec![
            ("elapsed_time", format!("{} msecs", milliseconds(self.started.elapsed()))),
            ("rows_returned", rows.to_string()),
            ("optimizer_version", "1".to_owned()),
        ];
        let query_plan = match self.running {
            Some(running) => {
                let steps = running.steps();
                fields.extend(sums(&steps));
                Some(measured(&steps))
            }
            None => self.lines.map(|lines| plan(&lines)),
        };
        ResultSetStats { query_plan, query_stats: Some(texts(fields)), row_count: None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn indented_lines_are_children() {
        let lines = ["Sort: a", "  Join: b", "    Scan: c", "    Scan: d"].map(str::to_owned);
        let nodes = plan(&lines).plan_nodes;
        let children = |node: &PlanNode| {
            node.child_links.iter().map(|link| link.child_index).collect::<Vec<i32>>()
        };
        assert_eq!(
            nodes.iter().map(children).collect::<Vec<_>>(),
            [vec![1], vec![2, 3], vec![], vec![]]
        );
        assert_eq!(nodes[1].display_name, "Join");
    }

    #[test]
    fn a_scan_of_an_index_names_the_index() {
        let details = "index=by_name then rows, keys=all";
        let fields = [("scan_type", "IndexScan"), ("scan_target", "by_name"), ("details", details)];
        let expected = texts(fields.map(|(name, text)| (name, text.to_owned())));
        assert_eq!(metadata(&format!("TabletScan: table=t, {details}")), Some(expected));
        assert_eq!(metadata("Union"), None);
    }
}
