//! The scenarios that `meridian sim` can run.

use meridian_sim_sql::{self as simulation, Setup};
use sim::history::Violation;
use sim::scenario::{Report, Scenario};

/// A scenario of any crate.
#[derive(Clone, Copy, Debug)]
pub enum AnyScenario {
    /// A scenario of the crate `sim`, whose clients read and write keys.
    Keys(Scenario),
    /// A scenario whose clients run SQL.
    Sql(simulation::Scenario),
}

impl AnyScenario {
    pub fn all() -> Vec<AnyScenario> {
        let with_sql = simulation::Scenario::ALL.map(AnyScenario::Sql);
        Scenario::ALL.into_iter().map(AnyScenario::Keys).chain(with_sql).collect()
    }

    pub fn name(self) -> &'static str {
        match self {
            AnyScenario::Keys(scenario) => scenario.name(),
            AnyScenario::Sql(scenario) => scenario.name(),
        }
    }

    /// Describes what a seed chooses for its run.
    pub fn options(self, seed: u64) -> String {
        match self {
            AnyScenario::Keys(scenario) => sim::scenario::options(scenario, seed).to_string(),
            AnyScenario::Sql(scenario) => Setup::draw(scenario, seed).to_string(),
        }
    }

    pub fn run(self, seed: u64, trace: bool) -> Result<Report, Violation> {
        match self {
            AnyScenario::Keys(scenario) => sim::run::one(scenario, seed, trace),
            AnyScenario::Sql(scenario) => simulation::run(scenario, seed, trace),
        }
    }
}
