//! The prepared experiments that need regions, other orderings or SQL. Most play the scenario file
//! beside their source.

mod epsilon_fleet;
mod f1;
mod replicas;
mod scale;
mod schema_change;
mod who_pays;

use crate::Choice;
use crate::run::{Halt, Outcome, play};
use crate::scenario::Scenario;
use crate::sweep::OnlyStop;
use sim::internal::Study;
use sim::lab::experiments::support::sweep::sweep;
use sim::lab::{Experiment, LabError, Parameter, Progress, Report, Setup};

/// All experiments, in reading order.
pub fn experiments() -> Vec<&'static dyn Experiment> {
    [&short_experiments()[..], &[&scale::EXPERIMENT]].concat()
}

/// The experiments that take only seconds, in reading order.
pub fn short_experiments() -> Vec<&'static dyn Experiment> {
    let own: [&dyn Experiment; 5] = [
        &who_pays::EXPERIMENT,
        &replicas::EXPERIMENT,
        &f1::EXPERIMENT,
        &epsilon_fleet::EXPERIMENT,
        &schema_change::EXPERIMENT,
    ];
    [sim::lab::experiments(), &own].concat()
}

struct Prepared {
    name: &'static str,
    title: &'static str,
    question: &'static str,
    parameters: &'static [Parameter],
    /// Measures, and fills in the study.
    run: fn(&mut Study, &Setup, &dyn Progress) -> Result<(), LabError>,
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
        Ok(self.study(setup, progress)?.report)
    }

    fn study(&self, setup: &Setup, progress: &dyn Progress) -> Result<Study, LabError> {
        let mut study = Study::new(self, self.title, setup);
        (self.run)(&mut study, setup, progress)?;
        Ok(study)
    }
}

fn ms(value: f64) -> String {
    format!("{value}ms")
}

/// Reads a built-in scenario. The ranges of the parameters keep the choices valid.
fn scenario(text: &str, choices: &[(&str, String)]) -> Scenario {
    let choices: Vec<Choice> =
        choices.iter().map(|(key, value)| (key.to_string(), value.clone())).collect();
    Scenario::read(text, &choices).unwrap_or_else(|error| panic!("a built-in scenario, {error}"))
}

/// Plays scenarios with the same seed, on all cores. Each must reach its end.
fn play_all(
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
fn find_near(study: &mut Study, what: &str, measured_ms: f64, predicted_ms: f64, why: &str) {
    let holds = is_near(measured_ms, predicted_ms);
    study.find(
        what,
        format!("{measured_ms:.1} ms"),
        format!("about {predicted_ms:.1} ms: {why}"),
        holds,
    );
}

fn is_near(measured_ms: f64, predicted_ms: f64) -> bool {
    (measured_ms - predicted_ms).abs() <= 0.1 * predicted_ms + 0.2
}
