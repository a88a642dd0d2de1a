//! The key figures and the verdicts of a [`Report`], and the run of an experiment that yields them.

use super::{Experiment, LabError, Progress, Report, Setup, guarded};
use serde::Serialize;

/// A note for reports in which a time daemon measures ε.
pub const GROWTH_OF_EPSILON: &str = "Between polls, ε grows by the applied drift, or by the \
    fastest rate that the daemon's measurements still allow if that is more. It knows the rate only \
    to a round trip divided by the time it has measured. So ε grows faster with distant masters, \
    and after a start or an outage.";

/// The ratio of the ends of a wide range.
const WIDE: f64 = 30.0;
/// The number of unexpected findings that a headline tells.
const SURPRISES_TOLD: usize = 2;

/// The kind of an axis.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scale {
    /// Equal distances are equal differences.
    Linear,
    /// Equal distances are equal ratios.
    Logarithmic,
    /// The names of x = 1, 2 and so on.
    Named(Vec<String>),
}

impl Scale {
    /// A wide range of positive values gets a logarithmic axis.
    pub(crate) fn of(values: &[f64]) -> Scale {
        let least = values.iter().copied().fold(f64::MAX, f64::min);
        let is_wide = least > 0.0 && values.iter().any(|value| *value >= WIDE * least);
        if is_wide { Scale::Logarithmic } else { Scale::Linear }
    }
}

/// What clients have got, whatever was expected.
#[derive(Clone, Debug, Serialize)]
pub struct Verdict {
    /// Consistency, availability or cost.
    pub topic: &'static str,
    /// How well it went.
    pub grade: Grade,
    /// The verdict in words.
    pub text: String,
}

/// How well something went.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Grade {
    /// It is neither good nor bad.
    Neutral,
    /// It went well.
    Good,
    /// It deserves a look.
    Doubtful,
    /// It went wrong.
    Bad,
}

impl Grade {
    /// The character that stands before a verdict.
    pub fn sign(self) -> char {
        match self {
            Grade::Neutral => '·',
            Grade::Good => '✓',
            Grade::Doubtful => '!',
            Grade::Bad => '✗',
        }
    }
}

/// A measured number.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Figure {
    /// What was measured.
    pub name: String,
    /// The unit of the value.
    pub unit: &'static str,
    /// The result.
    pub value: f64,
}

impl Report {
    /// The value of a key figure.
    pub fn value(&self, name: &str) -> Option<f64> {
        self.figures.iter().find(|figure| figure.name == name).map(|figure| figure.value)
    }

    /// Drops the large parts, which a comparison of many runs does not need.
    pub(crate) fn abridged(mut self) -> Report {
        (self.charts, self.tables, self.exhibits, self.scenario) = Default::default();
        self
    }

    /// Adds a key figure, unless it could not be measured. Returns the value.
    pub fn figure(&mut self, name: impl Into<String>, unit: &'static str, value: f64) -> f64 {
        if value.is_finite() {
            self.figures.push(Figure { name: name.into(), unit, value });
        }
        value
    }
}

/// Runs an experiment. A run that fails has a report too. Returns `None` if it was stopped.
///
/// An experiment's headline tells the expected story. If a finding contradicts that story, the
/// headline tells the finding instead.
pub fn study(
    experiment: &dyn Experiment,
    setup: &Setup,
    progress: &dyn Progress,
) -> Option<Report> {
    let mut study = match guarded(|| experiment.run(setup, progress)) {
        Ok(study) => study,
        Err(LabError::Stopped) => return None,
        Err(LabError::Failed(reason)) => return Some(broken(experiment, setup, &reason)),
    };
    let surprises = study.findings.iter().filter(|finding| !finding.holds);
    let surprises =
        surprises.map(|it| format!("{}: {} (expected: {})", it.what, it.measured, it.expected));
    let surprises: Vec<String> = surprises.collect();
    if !surprises.is_empty() {
        let (told, others) = surprises.split_at(surprises.len().min(SURPRISES_TOLD));
        let more = (!others.is_empty()).then(|| format!(" Other such results: {}.", others.len()));
        let more = more.unwrap_or_default();
        study.summarize(format!("With these parameters, {}.{more}", told.join("; ")));
    }
    Some(study)
}

fn broken(experiment: &dyn Experiment, setup: &Setup, reason: &str) -> Report {
    let mut study = Report::new(experiment, "The cluster broke down", setup);
    study.summarize(format!("A simulated cluster did not get through the measurement: {reason}."));
    study.find("the measurement", reason, "reaches its end", false);
    study.note(
        "A leader serves only while its lease outlasts a round trip, a disk sync and twice ε. A \
         clock has a bound only while it keeps the applied drift rate, and while ε is below half \
         a second. Shorter delays, a smaller ε or less drift give the cluster room to work.",
    );
    study
}
