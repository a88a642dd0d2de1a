//! The scenarios for requests with terms (X14).

use crate::history::Violation;
use crate::options::Options;
use crate::scenario::{self, Report, Scenario};
use crate::sizes::SCALED;
use crate::workloads::Workload;
use crate::workloads::bulk::Bulk;
use crate::workloads::ranges::Ranges;
use crate::workloads::validating::Validating;
use crate::workloads::yielding::Yielding;
use crate::world::World;
use proto::GroupId;
use std::sync::Arc;
use truetime::SeededRng;

/// The turns of each client beside large transactions.
const LARGE_TURNS_MAX: u32 = 14;
const ELECTED_WITHIN_US: u64 = 3_000_000;
/// By then, the groups have forgotten the outcomes of a run (X9).
const FORGOTTEN_WITHIN_US: u64 = 340_000_000;

/// Draws the options of such a scenario. Its faults are those of a scenario without terms.
pub(crate) fn options(scenario: Scenario, rng: &mut SeededRng) -> Options {
    let like =
        if scenario == Scenario::Hashed { Scenario::FollowerReads } else { Scenario::SplitMerge };
    Options { scenario, ..Options::draw(like, rng) }
}

/// Like [`options`], for large transactions.
pub(crate) fn large_options(scenario: Scenario, seed: u64, rng: &mut SeededRng) -> Options {
    let mut options = options(scenario, rng);
    if scenario == Scenario::Steady {
        let Options { clients, operations, keys, think_us, .. } = options;
        options = Options {
            scenario,
            lease_ms: 500,
            groups: 1 + seed as u32 % 2,
            clients,
            operations,
            keys,
            think_us,
            safety_us: 60_000_000,
            ..Options::quiet()
        };
    }
    Options { operations: options.operations.min(LARGE_TURNS_MAX), ..options }
}

/// Runs a scenario whose transactions have the usual size.
pub(crate) fn run(world: &mut World, seed: u64) -> Result<Report, Violation> {
    let options = &world.options;
    let workload: Arc<dyn Workload> = match options.scenario {
        Scenario::Yielding => Arc::new(Yielding::new(options)),
        Scenario::Validating => Arc::new(Validating::new(options)),
        _ => Arc::new(Ranges::new(options)),
    };
    world.loads = options.scenario == Scenario::Loading;
    world.shrink_by_seed(seed);
    scenario::play(world, seed, workload)
}

/// Runs a scenario with large transactions.
pub(crate) fn run_large(world: &mut World, seed: u64) -> Result<Report, Violation> {
    let is_steady = world.options.scenario == Scenario::Steady;
    let workload = Arc::new(Bulk::new(&world.options));
    world.set_sizes(SCALED);
    world.contents_every = u64::MAX;
    if is_steady {
        world.run_for(ELECTED_WITHIN_US)?;
        world.hidden = world.leader(GroupId(1));
    }
    let elections = world.watch.elections;
    let report = scenario::play(world, seed, workload.clone())?;
    workload.violations().into_iter().try_for_each(|violation| world.judge(Err(violation)))?;
    let (elections, rewritten) = (world.watch.elections - elections, *workload.rewritten.lock());
    if is_steady && (elections > 0 || rewritten.is_none()) {
        let message =
            format!("{elections} elections without a fault; the last large commit: {rewritten:?}");
        world.judge(Err(Violation::new("progress", "P15/Z18", message)))?;
    }
    if is_steady && seed.is_multiple_of(4) {
        world.run_for(FORGOTTEN_WITHIN_US)?;
    }
    Ok(report)
}
