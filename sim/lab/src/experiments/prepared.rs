//! The prepared experiments that need regions, other orderings or SQL. Most play the scenario file
//! beside their source.

use crate::Choice;
use crate::experiments::support::sweep::sweep;
use crate::run::{Halt, Outcome, play};
use crate::scenario::Scenario;
use crate::sweep::OnlyStop;
use crate::{Experiment, LabError, Parameter, Progress, Report, Setup};

pub(super) struct Prepared {
    pub name: &'static str,
    pub title: &'static str,
    pub question: &'static str,
    pub parameters: &'static [Parameter],
    /// Measures, and fills in the study.
    pub run: fn(&mut Report, &Setup, &dyn Progress) -> Result<(), LabError>,
}

impl Experiment for Prepared {
    fn name(&self) -> &'static str {
        self.name
    }

    fn question(&self) -> &'static str {
        self.question
    }

    fn parameters(&self) -> &'static [Parameter] {
        self.parameters
    }

    fn run(&self, setup: &Setup, progress: &dyn Progress) -> Result<Report, LabError> {
        let mut study = Report::new(self, self.title, setup);
        (self.run)(&mut study, setup, progress)?;
        Ok(study)
    }
}

pub(super) fn ms(value: f64) -> String {
    format!("{value}ms")
}

/// Reads a built-in scenario. The ranges of the parameters keep the choices valid.
pub(super) fn scenario(text: &str, choices: &[(&str, String)]) -> Scenario {
    let choices: Vec<Choice> =
        choices.iter().map(|(key, value)| (key.to_string(), value.clone())).collect();
    Scenario::read(text, &choices).unwrap_or_else(|error| panic!("a built-in scenario, {error}"))
}

/// Plays scenarios with the same seed, on all cores. Each must reach its end.
pub(super) fn play_all(
    scenarios: &[Scenario],
    setup: &Setup,
    progress: &dyn Progress,
) -> Result<Vec<Outcome>, LabError> {
    progress.begin(scenarios.len() as u64);
    sweep(scenarios, progress, |scenario| match play(scenario, setup.seed(), &OnlyStop(progress)) {
        Ok(Outcome { breakdown: Some(reason), .. }) | Err(Halt::Broken(reason)) => {
            Err(LabError::Failed(reason))
        }
        Ok(outcome) => Ok(outcome),
        Err(Halt::Invalid(error)) => Err(LabError::Failed(error.to_string())),
        Err(Halt::Stopped) => Err(LabError::Stopped),
    })
}

/// Adds a finding that a latency is as predicted, within 10 % and a fifth of a millisecond.
pub(super) fn find_near(
    study: &mut Report,
    what: &str,
    measured_ms: f64,
    predicted_ms: f64,
    why: &str,
) {
    let holds = is_near(measured_ms, predicted_ms);
    study.find(
        what,
        format!("{measured_ms:.1} ms"),
        format!("about {predicted_ms:.1} ms: {why}"),
        holds,
    );
}

pub(super) fn is_near(measured_ms: f64, predicted_ms: f64) -> bool {
    (measured_ms - predicted_ms).abs() <= 0.1 * predicted_ms + 0.2
}
