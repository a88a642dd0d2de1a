//! What `meridian lab run` is asked: an experiment by name, or a scenario file.

use crate::Report;
use crate::report;
use crate::run::{Halt, fleet, play};
use crate::scenario::{Files, Mix, Scenario, quantity};
use crate::study::study;
use crate::{Experiment, Progress, Records, Setup, Sink, records};
use std::sync::Arc;

/// The key and the value of a `--set`.
pub type Choice = (String, String);

/// Why there is no report.
#[derive(Debug, PartialEq, Eq)]
pub enum Failure {
    /// The progress asked to stop.
    Stopped,
    /// The input is wrong. The message names the place.
    Invalid(String),
    /// A file cannot be written.
    Unwritten(String),
}

/// A question that a seed and some choices turn into a report.
pub enum Question {
    /// A prepared experiment.
    Experiment(&'static dyn Experiment),
    /// A scenario.
    File {
        /// The path, for messages and for the command that repeats a run.
        path: String,
        /// The contents.
        text: String,
        /// The files that it may name.
        files: Arc<Files>,
    },
}

fn setup(experiment: &dyn Experiment, seed: u64, choices: &[Choice]) -> Result<Setup, Failure> {
    Setup::new(experiment.parameters(), seed, choices).map_err(|error| {
        let name = experiment.name();
        Failure::Invalid(format!("{error}\nHint: `meridian lab show {name}` lists the parameters"))
    })
}

pub fn scenario(
    path: &str,
    text: &str,
    choices: &[Choice],
    files: &Files,
    seed: u64,
) -> Result<Scenario, Failure> {
    Scenario::read_with(text, choices, files, seed)
        .map_err(|error| Failure::Invalid(format!("{path}, {error}")))
}

impl Question {
    /// A scenario that names no other files.
    #[cfg(test)]
    pub(crate) fn text(path: &str, text: &str) -> Question {
        let files = Arc::new(crate::scenario::no_files);
        Question::File { path: path.into(), text: text.into(), files }
    }

    /// Checks the input, without running anything.
    pub(crate) fn check(&self, choices: &[Choice]) -> Result<(), Failure> {
        match self {
            Question::Experiment(experiment) => setup(*experiment, 0, choices).map(drop),
            Question::File { path, text, files } => {
                scenario(path, text, choices, &**files, 0).map(drop)
            }
        }
    }

    /// Runs once. A cluster that breaks down has a report too.
    pub fn answer(
        &self,
        seed: u64,
        choices: &[Choice],
        progress: &dyn Progress,
    ) -> Result<Report, Failure> {
        self.answer_into(seed, choices, progress, None)
    }

    /// Like [`answer`](Self::answer). A scenario hands its records to `sink`.
    pub fn answer_into(
        &self,
        seed: u64,
        choices: &[Choice],
        progress: &dyn Progress,
        sink: Option<&Sink<'_>>,
    ) -> Result<Report, Failure> {
        match self {
            Question::Experiment(experiment) => {
                study(*experiment, &setup(*experiment, seed, choices)?, progress)
                    .ok_or(Failure::Stopped)
            }
            Question::File { path, text, files } => {
                let scenario = scenario(path, text, choices, &**files, seed)?;
                let command = self.command("run", &format!("--seed {seed}"), choices);
                let failure = |halt| match halt {
                    Halt::Invalid(error) => Failure::Invalid(format!("{path}, {error}")),
                    Halt::Stopped | Halt::Broken(_) => Failure::Stopped,
                };
                let export = |timeline: &_, clocks: [&[_]; 2], history: &[_]| {
                    sink.map_or(Ok(()), |sink| sink("", Records::new(timeline, clocks, history)))
                };
                let study = if matches!(scenario.workload.mix, Mix::Idle) {
                    let fleet = fleet::watch(&scenario, seed, progress).map_err(failure)?;
                    export(&fleet.exhibit.timeline, [&fleet.clocks, &fleet.masters], &[])?;
                    report::fleet::study(&scenario, &fleet, seed, command)
                } else {
                    let run = play(&scenario, seed, progress).map_err(failure)?;
                    export(&run.exhibit.timeline, [&run.clocks, &run.masters], &run.history)?;
                    report::scenario::study(&scenario, &run, seed, command)
                };
                Ok(Report { scenario: self.scenario(), ..study })
            }
        }
    }

    pub(crate) fn bytes_of_records(&self, choices: &[Choice]) -> Result<u64, Failure> {
        let Question::File { path, text, files } = self else {
            return Err(Failure::Invalid("--export needs a scenario file".into()));
        };
        scenario(path, text, choices, &**files, 0).map(|scenario| records::bytes(&scenario))
    }

    /// The keys that a choice changes, without their sections.
    pub(crate) fn keys_behind(&self, key: &str) -> Vec<String> {
        crate::scenario::keys_behind(&self.scenario().unwrap_or_default(), key)
    }

    pub(crate) fn scenario(&self) -> Option<String> {
        match self {
            Question::Experiment(_) => None,
            Question::File { text, .. } => Some(text.clone()),
        }
    }

    /// The line of a subcommand, with these further words and choices.
    pub(crate) fn command(&self, verb: &str, words: &str, choices: &[Choice]) -> String {
        let target = match self {
            Question::Experiment(experiment) => experiment.name(),
            Question::File { path, .. } => path,
        };
        let flags = choices
            .iter()
            .map(|(key, value)| format!(" --set {}", shell_word(&format!("{key}={value}"))));
        format!("meridian lab {verb} {} {words}{}", shell_word(target), flags.collect::<String>())
    }

    /// The value of a choice as a number with a unit, if it is one.
    pub(crate) fn number(&self, key: &str, value: &str) -> Option<(f64, &'static str)> {
        let Question::Experiment(experiment) = self else { return quantity(value) };
        let setup = setup(*experiment, 0, &[(key.into(), value.into())]).ok()?;
        setup.values().find(|(it, _)| it.name == key).map(|(it, number)| (number, it.unit))
    }
}

pub fn shell_word(text: &str) -> String {
    let is_plain = text.chars().all(|c| c.is_alphanumeric() || "_-+=.,/%".contains(c));
    if is_plain { text.into() } else { format!("'{}'", text.replace('\'', "'\\''")) }
}
