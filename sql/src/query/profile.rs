//! Row counts and timings for each step of a query, measured while the query returns its rows.

use chrono::{DateTime, Utc};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::display::DisplayableExecutionPlan;
use datafusion::physical_plan::metrics::{MetricValue, MetricsSet};
use std::sync::Arc;
use std::time::Duration;

/// The plan of a running or finished query. See [`ResultSet::profile`](crate::ResultSet::profile).
#[derive(Clone, Debug)]
pub struct Profile(pub(crate) Arc<dyn ExecutionPlan>);

/// A step of a plan. A metric is `None` if the step does not measure it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProfileStep {
    /// The step's line in `EXPLAIN` output. A step's inputs follow it, indented further.
    pub line: String,
    /// The number of rows that the step has returned.
    pub rows: Option<usize>,
    /// The step's processor time, excluding its inputs.
    pub compute: Option<Duration>,
    /// The time from the start of the step to its end, including waits for its inputs and for its
    /// reader.
    pub latency: Option<Duration>,
}

impl Profile {
    /// Returns the steps with their metrics so far. Call it after the last row.
    pub fn steps(&self) -> Vec<ProfileStep> {
        let mut steps = Vec::new();
        let mut open: Vec<(usize, &Arc<dyn ExecutionPlan>)> = vec![(0, &self.0)];
        while let Some((depth, plan)) = open.pop() {
            let text = DisplayableExecutionPlan::new(&**plan).one_line().to_string();
            let metrics = plan.metrics().unwrap_or_default();
            steps.push(ProfileStep {
                line: format!("{}{}", "  ".repeat(depth), text.trim_end()),
                rows: metrics.output_rows(),
                compute: compute(&metrics),
                latency: latency(&metrics),
            });
            open.extend(plan.children().into_iter().rev().map(|input| (depth + 1, input)));
        }
        steps
    }
}

/// The processor time summed over all partitions. [`MetricsSet::elapsed_compute`] would return 1 ns
/// for a step that does not measure it.
fn compute(metrics: &MetricsSet) -> Option<Duration> {
    let times_ns = metrics.iter().filter_map(|metric| match metric.value() {
        MetricValue::ElapsedCompute(time) => Some(time.value() as u64),
        _ => None,
    });
    let total_ns: u64 = times_ns.sum();
    (total_ns > 0).then(|| Duration::from_nanos(total_ns))
}

/// The time from the start of the first partition to the end of the last partition.
fn latency(metrics: &MetricsSet) -> Option<Duration> {
    let mut starts: Vec<DateTime<Utc>> = Vec::new();
    let mut ends: Vec<DateTime<Utc>> = Vec::new();
    for metric in metrics.iter() {
        match metric.value() {
            MetricValue::StartTimestamp(at) => starts.extend(at.value()),
            MetricValue::EndTimestamp(at) => ends.extend(at.value()),
            _ => {}
        }
    }
    let start = starts.into_iter().min()?;
    let end = ends.into_iter().max()?;
    (end - start).to_std().ok()
}
