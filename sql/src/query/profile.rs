//! Row counts and timings for each step of a query, measured while the query returns its rows.

use super::lines;
use engine::{Run, Step};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// The plan of a running or finished query. See [`ResultSet::profile`](crate::ResultSet::profile).
#[derive(Clone)]
pub struct Profile {
    run: Arc<Run>,
    is_locking: bool,
    /// The step of a change, which writes the rows that the run has found.
    change: Option<ProfileStep>,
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
    /// How often the step has run: for each outer row, or for each part of a table.
    pub runs: Option<usize>,
    /// The step's processor time, excluding its inputs.
    pub compute: Option<Duration>,
    /// The time from the start of the step to its end, including waits for its inputs and for its
    /// reader.
    pub latency: Option<Duration>,
}

impl Profile {
    pub(crate) fn of_run(run: Arc<Run>, is_locking: bool) -> Profile {
        Profile { run, is_locking, change: None }
    }

    /// Puts the step of a change above the others.
    pub(crate) fn of_change(self, line: String, rows: Option<usize>) -> Profile {
        let step = ProfileStep { line, rows, runs: Some(1), compute: None, latency: None };
        Profile { change: Some(step), ..self }
    }

    /// The lines of `EXPLAIN ANALYZE`, one level below those of a change.
    pub(crate) fn lines(&self) -> Vec<String> {
        lines::of_steps(self.run.steps(self.is_locking), 1, true)
    }

    /// The rows that the scans have read so far.
    pub fn rows_read(&self) -> usize {
        let steps = self.run.steps(self.is_locking).into_iter();
        steps.filter(|step| step.figures.requests > 0).map(|step| step.figures.rows).sum()
    }

    /// Returns the steps with their metrics so far. Call it after the last row.
    pub fn steps(&self) -> Vec<ProfileStep> {
        let mut steps = self.run.steps(self.is_locking);
        steps.iter_mut().for_each(|step| step.depth += usize::from(self.change.is_some()));
        self.change.iter().cloned().chain(steps.iter().map(of_step)).collect()
    }
}

fn of_step(step: &Step) -> ProfileStep {
    let figures = step.figures;
    let is_operator = step.name != "Subquery";
    ProfileStep {
        line: step.to_string(),
        rows: is_operator.then_some(figures.rows),
        runs: is_operator.then_some(figures.runs),
        compute: is_operator.then_some(figures.busy),
        latency: is_operator.then_some(figures.latency.max(figures.waited)),
    }
}
