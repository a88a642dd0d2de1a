//! # The clock laboratory
//!
//! The laboratory measures what a known bound on clock error costs, and what breaks without a
//! correct bound. An **experiment** builds a world ([`sim::world`]), which runs production
//! servers and clients on simulated clocks, networks and disks. Unlike a real cluster, the world
//! knows absolute time. An experiment can therefore compare what a node observed with what really
//! happened: when a write was acknowledged, which client read it afterwards, and which intervals
//! did not contain the true time.
//!
//! ```text
//!   Parameter ──► Setup ──► Experiment::run ──► Report ──► terminal
//!   (name, unit,  (seed,     │                   │         report.html
//!    range)       values)    └─► Progress        │         data.csv, parameters.json
//!                                                └─ findings: measured beside expected
//! ```
//!
//! - [`Experiment`]: has a name, a question and parameters, and runs from a [`Setup`]. The same
//!   setup produces the same report on any machine.
//! - [`Parameter`], [`Setup`]: the settings, with units and ranges. Errors identify the invalid
//!   setting.
//! - [`Report`]: the answer. Each of its **findings** has a measured value and the value that
//!   theory predicts, and fails if they disagree. An experiment that deliberately demonstrates a
//!   failure, such as a faulty clock, *expects* violations and fails without them.
//! - `study`: a report with its key figures, its `timeline`, and a `picture` of each anomaly.
//! - `web`: the scripts that draw a timeline in a browser.
//! - [`Progress`]: reports a run's progress, and can stop the run.
//! - [`experiments`]: all experiments in reading order, covering how a bound is maintained, what
//!   it costs, and what happens without a correct bound.
//!
//! ## Your own questions
//! A **scenario** is a TOML file that describes regions, clocks, events and a workload. A **run**
//! puts the production servers into that world, and knows true time while they do not.
//!
//! ```text
//!   file, --set ──► scenario ──► run ──► outcome ──► report ──► sweep
//!                      ▲          │
//!     experiments, serve          └─ network, clocks, ordering ──► sim::World
//! ```
//!
//! - `scenario`: the settings, and how they are read. Errors name their line.
//! - `run`: plays a scenario. Its `ordering` is TrueTime, or a model of what other databases do.
//! - `poller`: the production time daemon, stepped on demand.
//! - `report::scenario`: the findings, charts and pictures of a run.
//! - [`Question`]: an experiment or a file. [`Sweep`]: one question with many values and seeds.
//! - [`Search`]: the value of a clock at which anomalies begin. [`Curve`]: one for several values.
//! - [`Records`]: the transactions, messages and readings of a run, for other programs.
//! - [`page`]: the page with faults by a click, and its lessons. [`serve`]: its server.
//!
//! ## What is absent, on purpose
//! Nothing here uses real time or measures the speed of this machine, so a report describes the
//! protocol rather than the hardware (`meridian bench` measures the hardware). Experiments do not
//! use planted faults. Each one configures faults in its own world, so several can run
//! concurrently.

// A browser runs only scenarios without SQL, so some items have no use there.
#![cfg_attr(target_family = "wasm", allow(dead_code, unused_imports))]

#[cfg(not(target_family = "wasm"))]
pub mod experiments;
pub mod page;
mod parameters;
mod picture;
mod poller;
mod question;
mod records;
pub mod report;
mod run;
mod scenario;
#[cfg(not(target_family = "wasm"))]
mod search;
#[cfg(not(target_family = "wasm"))]
pub mod serve;
mod statistics;
pub mod study;
#[cfg(not(target_family = "wasm"))]
mod sweep;
mod timeline;
mod web;

pub use parameters::{Parameter, Setup, SetupError, nearest};
pub use question::{Choice, Failure, Question};
pub use records::{Field, Records, Sheet, Sink};
pub use report::Report;
pub use scenario::{FILE_BYTES_MAX, TEMPLATE, THREE_CONTINENTS};
#[cfg(not(target_family = "wasm"))]
pub use search::{Curve, Search};
#[cfg(not(target_family = "wasm"))]
pub use sweep::{Sweep, SweepResult};

use std::panic::{self, AssertUnwindSafe};

/// A question about clocks, and a run that answers it.
///
/// Experiments are stateless. A run depends only on its [`Setup`], so the same setup produces the
/// same report.
pub trait Experiment: Sync {
    /// The name on the command line: lower-case words joined by `-`.
    fn name(&self) -> &'static str;

    /// The question that the experiment answers.
    fn question(&self) -> &'static str;

    /// The parameters of a run.
    fn parameters(&self) -> &'static [Parameter];

    /// Runs the experiment. An implementation must call [`Progress::begin`] once with the number of
    /// steps, and [`Progress::step`] after each step. It should end early if [`Progress::stopped`]
    /// returns true.
    ///
    /// # Errors
    /// Returns [`LabError::Stopped`] if the run was asked to stop, and [`LabError::Failed`] if the
    /// run itself failed. A finding that does not hold is *not* an error and appears in the report.
    fn run(&self, setup: &Setup, progress: &dyn Progress) -> Result<Report, LabError>;
}

/// Receives a run's progress. The code that starts the run implements this trait, and experiments
/// call it.
pub trait Progress: Sync {
    /// Reports the start of a run that has `steps` steps.
    fn begin(&self, steps: u64);

    /// Reports that a step has finished.
    fn step(&self);

    /// Whether the run should end now, with [`LabError::Stopped`].
    fn stopped(&self) -> bool;
}

/// Ignores progress and never stops a run. For tests.
#[derive(Clone, Copy, Debug, Default)]
pub struct Silent;

impl Progress for Silent {
    fn begin(&self, _steps: u64) {}

    fn step(&self) {}

    fn stopped(&self) -> bool {
        false
    }
}

/// Why a run produced no report.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LabError {
    /// The caller stopped the run through [`Progress::stopped`].
    #[error("stopped before the end")]
    Stopped,
    /// The run failed in a way that no finding covers: for example, a checker found an unexpected
    /// violation, a server failed an assertion, or a world made no progress.
    #[error("{0}")]
    Failed(String),
}

impl LabError {
    /// A [`LabError::Failed`] with this message.
    pub fn failed(message: impl Into<String>) -> LabError {
        LabError::Failed(message.into())
    }
}

/// The experiment with this name.
#[cfg(not(target_family = "wasm"))]
pub fn find(name: &str) -> Option<&'static dyn Experiment> {
    experiments::ALL.iter().copied().find(|experiment| experiment.name() == name)
}

/// Runs an experiment. An assertion failure in the experiment becomes a [`LabError::Failed`].
///
/// # Errors
/// The same as for [`Experiment::run`].
pub fn run(
    experiment: &dyn Experiment,
    setup: &Setup,
    progress: &dyn Progress,
) -> Result<Report, LabError> {
    guarded(|| experiment.run(setup, progress))
}

fn guarded<T>(run: impl FnOnce() -> Result<T, LabError>) -> Result<T, LabError> {
    let result = panic::catch_unwind(AssertUnwindSafe(run));
    result.unwrap_or_else(|payload| {
        let text = payload.downcast_ref::<String>().cloned();
        let text = text.or_else(|| payload.downcast_ref::<&str>().map(|text| text.to_string()));
        Err(LabError::Failed(text.unwrap_or_else(|| "a panic without a message".into())))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    struct Faulty;

    impl Experiment for Faulty {
        fn name(&self) -> &'static str {
            "faulty"
        }

        fn question(&self) -> &'static str {
            "What if a run fails?"
        }

        fn parameters(&self) -> &'static [Parameter] {
            &[]
        }

        fn run(&self, setup: &Setup, _: &dyn Progress) -> Result<Report, LabError> {
            match setup.seed() {
                0 => panic!("P1: seed {} is unlucky", setup.seed()),
                _ => Err(LabError::Stopped),
            }
        }
    }

    #[test]
    fn a_panic_is_a_failure_of_the_run() {
        let setup = |seed| Setup::new(&[], seed, &[]).unwrap();
        let failed = run(&Faulty, &setup(0), &Silent).unwrap_err();
        assert_eq!(failed, LabError::failed("P1: seed 0 is unlucky"));
        assert_eq!(run(&Faulty, &setup(1), &Silent).unwrap_err(), LabError::Stopped);
    }

    #[test]
    fn a_failed_run_has_a_report() {
        let study = |seed| study::study(&Faulty, &Setup::new(&[], seed, &[]).unwrap(), &Silent);
        let failed = study(0).unwrap();
        assert!(!failed.holds() && failed.summary.contains("seed 0 is unlucky"));
        assert!(study(1).is_none());
    }

    #[test]
    fn names_are_unique_and_parameters_in_range() {
        let mut names = BTreeSet::new();
        for experiment in experiments::ALL {
            let name = experiment.name();
            assert!(names.insert(name), "{name} occurs twice");
            assert!(name.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '-')), "{name}");
            assert!(experiment.question().ends_with('?'), "{name} has no question");
            assert_eq!(find(name).map(|found| found.name()), Some(name));
            // `Setup::new` panics if the parameters violate their invariants.
            Setup::new(experiment.parameters(), 0, &[]).unwrap();
        }
        assert!(find("no-such-thing").is_none());
    }
}
