//! Row counts and timings for each step of a query, measured while the query returns its rows.

use super::lines;
use chrono::{DateTime, Utc};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::display::DisplayableExecutionPlan;
use datafusion::physical_plan::metrics::{MetricValue, MetricsSet};
use engine::{Run, Step};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// The plan of a running or finished query. See [`ResultSet::profile`](crate::ResultSet::profile).
#[derive(Clone)]
pub struct Profile(Source);

#[derive(Clone)]
enum Source {
    /// A run, and whether it takes locks.
    Native(Arc<Run>, bool),
    DataFusion(Arc<dyn ExecutionPlan>),
}

impl fmt::Debug for Profile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Profile").field(&self.steps()).finish()
    }
}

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
    pub(crate) fn of_run(run: Arc<Run>, is_locking: bool) -> Profile {
        Profile(Source::Native(run, is_locking))
    }

    pub(crate) fn of_datafusion(plan: Arc<dyn ExecutionPlan>) -> Profile {
        Profile(Source::DataFusion(plan))
    }

    /// The lines of `EXPLAIN ANALYZE`, one level below those of a change.
    pub(crate) fn lines(&self) -> Vec<String> {
        match &self.0 {
            Source::Native(run, is_locking) => lines::of_steps(run.steps(*is_locking), 1, true),
            Source::DataFusion(plan) => {
                let text =
                    DisplayableExecutionPlan::with_metrics(&**plan).indent(false).to_string();
                text.lines().map(|line| format!("  {line}")).collect()
            }
        }
    }

    /// Returns the steps with their metrics so far. Call it after the last row.
    pub fn steps(&self) -> Vec<ProfileStep> {
        let plan = match &self.0 {
            Source::Native(run, is_locking) => {
                return run.steps(*is_locking).iter().map(of_step).collect();
            }
            Source::DataFusion(plan) => plan,
        };
        let mut steps = Vec::new();
        let mut open: Vec<(usize, &Arc<dyn ExecutionPlan>)> = vec![(0, plan)];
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

fn of_step(step: &Step) -> ProfileStep {
    let figures = step.figures;
    let is_operator = step.name != "Subquery";
    ProfileStep {
        line: step.to_string(),
        rows: is_operator.then_some(figures.rows),
        compute: is_operator.then_some(figures.busy),
        latency: is_operator.then_some(figures.latency.max(figures.waited)),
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
