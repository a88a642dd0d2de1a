//! The scenarios that `meridian sim` can run.

use meridian_check::simulation::{self, Setup};
use sim::history::Violation;
use sim::scenario::{Report, Scenario};

/// A scenario of any crate.
#[derive(Clone, Copy, Debug)]
pub enum AnyScenario {
    /// A scenario of the crate `sim`, whose clients read and write keys.
    Keys(Scenario),
    /// The scenario whose clients run SQL.
    Sql,
}

impl AnyScenario {
    pub fn all() -> Vec<AnyScenario> {
        Scenario::ALL.into_iter().map(AnyScenario::Keys).chain([AnyScenario::Sql]).collect()
    }

    pub fn name(self) -> &'static str {
        match self {
            AnyScenario::Keys(scenario) => scenario.name(),
            AnyScenario::Sql => simulation::NAME,
        }
    }

    /// Describes what a seed chooses for its run.
    pub fn options(self, seed: u64) -> String {
        match self {
            AnyScenario::Keys(scenario) => sim::scenario::options(scenario, seed).to_string(),
            AnyScenario::Sql => Setup::draw(seed).to_string(),
        }
    }

    pub fn run(self, seed: u64, trace: bool) -> Result<Report, Violation> {
        match self {
            AnyScenario::Keys(scenario) => sim::run::one(scenario, seed, trace),
            AnyScenario::Sql => simulation::run(seed, trace),
        }
    }
}
