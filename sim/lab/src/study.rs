//! A report with the parts that the released [`Report`] has no fields for.

use super::timeline::Exhibit;
use super::{Experiment, LabError, Progress, Report, Setup, guarded};
use serde::Serialize;
use std::ops::{Deref, DerefMut};

/// A note for reports in which a time daemon measures ε.
pub const GROWTH_OF_EPSILON: &str = "Between polls, ε grows by the applied drift, or by the \
    fastest rate that the daemon's measurements still allow if that is more. It knows the rate only \
    to a round trip divided by the time it has measured. So ε grows faster with distant masters, \
    and after a start or an outage.";

/// The ratio of the ends of a wide range.
const WIDE: f64 = 30.0;
/// The number of unexpected findings that a headline tells.
const SURPRISES_TOLD: usize = 2;

/// A report, its key figures and its pictures.
#[derive(Clone, Debug)]
pub struct Study {
    /// The text, the charts and the tables.
    pub report: Report,
    /// The numbers of the headline, and those that a sweep compares.
    pub figures: Vec<Figure>,
    /// Pictures of single runs.
    pub exhibits: Vec<Exhibit>,
    /// Consistency, availability and cost. An experiment has none.
    pub verdicts: Vec<Verdict>,
    /// Whether a scenario has reached its end, with a success of each kind of transaction.
    pub has_worked: bool,
    /// The text of the scenario.
    pub scenario: Option<String>,
    /// The horizontal axis of the charts.
    pub scale: Scale,
    /// Which defences against wrong clocks were on, in words.
    pub defences: Option<String>,
    /// A report shows so many charts and tables, and folds the others away.
    pub unfolded: usize,
}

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

impl Study {
    /// Creates an empty study for a run of `experiment`.
    pub fn new(experiment: &dyn Experiment, title: &str, setup: &Setup) -> Study {
        Report::new(experiment, title, setup).into()
    }

    /// The value of a key figure.
    pub fn value(&self, name: &str) -> Option<f64> {
        self.figures.iter().find(|figure| figure.name == name).map(|figure| figure.value)
    }

    /// Drops the large parts, which a comparison of many runs does not need.
    pub(crate) fn abridged(mut self) -> Study {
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

impl From<Report> for Study {
    fn from(report: Report) -> Study {
        Study {
            report,
            figures: Vec::new(),
            exhibits: Vec::new(),
            verdicts: Vec::new(),
            has_worked: false,
            scenario: None,
            scale: Scale::Linear,
            defences: None,
            unfolded: usize::MAX,
        }
    }
}

impl Deref for Study {
    type Target = Report;

    fn deref(&self) -> &Report {
        &self.report
    }
}

impl DerefMut for Study {
    fn deref_mut(&mut self) -> &mut Report {
        &mut self.report
    }
}

/// Runs an experiment. A run that fails has a report too. Returns `None` if it was stopped.
///
/// An experiment's headline tells the expected story. If a finding contradicts that story, the
/// headline tells the finding instead.
pub fn study(experiment: &dyn Experiment, setup: &Setup, progress: &dyn Progress) -> Option<Study> {
    let mut study = match guarded(|| experiment.study(setup, progress)) {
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

fn broken(experiment: &dyn Experiment, setup: &Setup, reason: &str) -> Study {
    let mut study = Study::new(experiment, "The cluster broke down", setup);
    study.summarize(format!("A simulated cluster did not get through the measurement: {reason}."));
    study.find("the measurement", reason, "reaches its end", false);
    study.note(
        "A leader serves only while its lease outlasts a round trip, a disk sync and twice ε. A \
         clock has a bound only while it keeps the applied drift rate, and while ε is below half \
         a second. Shorter delays, a smaller ε or less drift give the cluster room to work.",
    );
    study
}
