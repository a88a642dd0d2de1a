//! The scenarios that `meridian sim` can run.

use parking_lot::Mutex;
use scenarios::{Drill, Pairs, Plan};
use sim::Trace;
use sim::history::Violation;
use sim::scenario::{Report, Scenario};
use sim::sickness;
use sim::{Case, shrink};

/// A scenario of any crate.
#[derive(Clone, Copy, Debug)]
pub enum AnyScenario {
    /// A scenario of the crate `sim`, whose clients read and write keys.
    Keys(Scenario),
    /// A scenario whose clients run a few statements of SQL.
    Drill(Drill),
    /// The scenario with all features and all faults.
    Everything,
    /// Servers that are partly wrong.
    Sickness,
    /// Cluster time without Paxos.
    Keepers,
}

impl AnyScenario {
    pub fn all() -> Vec<AnyScenario> {
        Scenario::ALL
            .into_iter()
            .map(AnyScenario::Keys)
            .chain(Drill::ALL.map(AnyScenario::Drill))
            .chain([AnyScenario::Sickness, AnyScenario::Keepers, AnyScenario::Everything])
            .collect()
    }

    pub fn name(self) -> &'static str {
        match self {
            AnyScenario::Keys(scenario) => scenario.name(),
            AnyScenario::Drill(drill) => drill.name(),
            AnyScenario::Everything => "everything",
            AnyScenario::Sickness => "sickness",
            AnyScenario::Keepers => "keepers",
        }
    }

    /// Describes what a seed chooses for its run.
    pub fn options(self, seed: u64) -> String {
        match self {
            AnyScenario::Keys(scenario) => sim::scenario::options(scenario, seed).to_string(),
            AnyScenario::Drill(drill) => Plan::of_drill(drill, seed).summary(),
            AnyScenario::Everything => Plan::draw(seed).summary(),
            AnyScenario::Keepers => "six servers and two clients".into(),
            AnyScenario::Sickness => format!("ailment {:?}", sickness::Ailment::of(seed)),
        }
    }

    /// Describes the simplest run that still fails as the seed does, and returns its violation.
    /// With `trace`, prints the events of that run.
    pub fn shrink(self, seed: u64, trace: Trace) -> Option<(String, Violation)> {
        match self {
            AnyScenario::Keys(scenario) => {
                simplest(sim::scenario::options(scenario, seed), trace, |options, trace| {
                    sim::run::guarded(|| sim::scenario::run_with(options.clone(), seed, trace))
                })
            }
            AnyScenario::Drill(drill) => {
                simplest(Plan::of_drill(drill, seed), trace, scenarios::run)
            }
            AnyScenario::Everything => simplest(Plan::draw(seed), trace, scenarios::run),
            AnyScenario::Keepers | AnyScenario::Sickness => {
                Some((self.options(seed), self.run(seed, trace, &Mutex::default()).err()?))
            }
        }
    }

    /// `everything` adds the features and faults that have met to `pairs`.
    pub fn run(self, seed: u64, trace: Trace, pairs: &Mutex<Pairs>) -> Result<Report, Violation> {
        match self {
            AnyScenario::Keys(scenario) => sim::run::one(scenario, seed, trace),
            AnyScenario::Drill(drill) => scenarios::run(&Plan::of_drill(drill, seed), trace),
            AnyScenario::Everything => {
                let (report, met) = scenarios::run_counting(&Plan::draw(seed), trace)?;
                pairs.lock().add(met);
                Ok(report)
            }
            AnyScenario::Sickness => sickness::one(seed, trace),
            AnyScenario::Keepers => sim::keepers::one(seed, trace),
        }
    }
}

fn simplest<C: Case + ToString>(
    case: C,
    trace: Trace,
    run: impl Fn(&C, Trace) -> Result<Report, Violation>,
) -> Option<(String, Violation)> {
    let (case, violation) = shrink(case, |case| run(case, Trace::Off))?;
    Some((case.to_string(), if trace.is_on() { run(&case, trace).err()? } else { violation }))
}
