//! Scenarios for requests with terms (X14), and the faults that they must expose.

use crate::history::Violation;
use crate::options::Options;
use crate::plants;
use crate::run::guarded;
use crate::scenario::{self, Report};
use crate::sizes::SCALED;
use crate::workloads::Workload;
use crate::workloads::bulk::Bulk;
use crate::workloads::ranges::Ranges;
use crate::workloads::validating::Validating;
use crate::workloads::yielding::Yielding;
use crate::world::World;
use proto::GroupId;
use proto::plant::{Fault, has_fault};
use std::sync::Arc;

/// The turns of each client beside large transactions.
const LARGE_TURNS_MAX: u32 = 14;
const ELECTED_WITHIN_US: u64 = 3_000_000;
/// By then, the groups have forgotten the outcomes of a run (X9).
const FORGOTTEN_WITHIN_US: u64 = 340_000_000;

/// A scenario with terms. In the first two, clients read ranges page by page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Scenario {
    /// Keys are distributed by hash, so every group has rows of a range.
    Hashed,
    /// Key ranges move between groups.
    Moving,
    /// Clients leave transactions idle, cancel commits, and use snapshot isolation.
    Yielding,
    /// Optimistic transactions run beside locking ones.
    Validating,
    /// Like `Moving`, and servers load versions in parts, as they do for large commits.
    Loading,
    /// Transactions of a hundred portions, among faults and moves.
    Size,
    /// The same without faults, so no leader may change. Clients reach one node only through relays.
    Steady,
}

impl Scenario {
    /// All scenarios.
    pub const ALL: &[Scenario] = &[
        Scenario::Hashed,
        Scenario::Moving,
        Scenario::Yielding,
        Scenario::Validating,
        Scenario::Loading,
        Scenario::Size,
        Scenario::Steady,
    ];
}

/// Each planted fault, the scenario that exposes it, and the checker that must detect it alone.
pub const CONTROLS: &[(Fault, Scenario, &str)] = &[
    (spanserver::plants::BACKWARD_RESUME_INCLUSIVE, Scenario::Moving, "snapshot"),
    (txn::plants::LATER_RANGE_UNCHECKED, Scenario::Moving, "snapshot"),
    (txn::plants::PROBE_RETURNED, Scenario::Moving, "history"),
    (txn::plants::IDLE_KEEPS_LOCKS, Scenario::Yielding, "progress"),
    (txn::plants::CANCEL_ASSUMED, Scenario::Yielding, "snapshot"),
    (txn::plants::NEWER_ROW_ACCEPTED, Scenario::Yielding, "history"),
    (txn::plants::KEYS_NOT_VALIDATED, Scenario::Validating, "snapshot"),
    (txn::plants::RANGES_NOT_VALIDATED, Scenario::Validating, "snapshot"),
    (spanserver::plants::REFUSED_RUN_LOST, Scenario::Loading, "agreement"),
    (spanserver::plants::APPLIED_BEFORE_LOAD, Scenario::Loading, "agreement"),
    (spanserver::plants::SPAN_NOT_PATCHED, Scenario::Moving, "history"),
    (txn::plants::DIRECT_READ_MAKES_NO_PROMISE, Scenario::Hashed, "snapshot"),
    (txn::plants::WALKS_ALL, Scenario::Steady, "steps"),
    (txn::plants::ESCALATION_SKIPS_CONFLICTS, Scenario::Moving, "history"),
    (txn::plants::WAIT_OUTLIVES_CALLER, Scenario::Steady, "history"),
    (txn::plants::STAGE_VISIBLE, Scenario::Steady, "visibility"),
    (txn::plants::PORTION_MISSING, Scenario::Steady, "atomicity"),
    (txn::plants::READ_BEFORE_UNSTAGE, Scenario::Steady, "snapshot"),
    (txn::plants::GRANT_BEFORE_UNSTAGE, Scenario::Steady, "history"),
    (txn::plants::CLEAR_BEFORE_HORIZON, Scenario::Steady, "pins"),
    (txn::plants::STAGE_AT_ONCE, Scenario::Steady, "progress"),
    (plants::SENT_BEFORE_SYNC, Scenario::Hashed, "durability"),
];

/// Runs one seed. A failed protocol assertion counts as a violation.
///
/// # Errors
/// The first violation.
pub fn run(scenario: Scenario, seed: u64, trace: bool) -> Result<Report, Violation> {
    let checker =
        CONTROLS.iter().find(|(fault, ..)| has_fault(*fault)).map(|(.., checker)| *checker);
    let like = match scenario {
        Scenario::Size | Scenario::Steady => {
            return run_large(scenario == Scenario::Steady, seed, checker, trace);
        }
        Scenario::Hashed => scenario::Scenario::FollowerReads,
        Scenario::Moving | Scenario::Yielding | Scenario::Validating | Scenario::Loading => {
            scenario::Scenario::SplitMerge
        }
    };
    let options = scenario::options(like, seed);
    let workload: Arc<dyn Workload> = match scenario {
        Scenario::Yielding => Arc::new(Yielding::new(&options)),
        Scenario::Validating => Arc::new(Validating::new(&options)),
        _ => Arc::new(Ranges::new(&options)),
    };
    let mut world = World::new(seed, options, trace);
    world.loads = scenario == Scenario::Loading;
    world.shrink_by_seed(seed);
    world.listen_to(checker);
    guarded(|| scenario::play(&mut world, seed, workload))
}

fn run_large(
    is_steady: bool,
    seed: u64,
    checker: Option<&'static str>,
    trace: bool,
) -> Result<Report, Violation> {
    let mut options = scenario::options(scenario::Scenario::SplitMerge, seed);
    if is_steady {
        let Options { clients, operations, keys, think_us, .. } = options;
        options = Options {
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
    options.operations = options.operations.min(LARGE_TURNS_MAX);
    let workload = Arc::new(Bulk::new(&options));
    let mut world = World::new(seed, options, trace);
    world.set_sizes(SCALED);
    world.contents_every = u64::MAX;
    world.listen_to(checker);
    guarded(|| {
        if is_steady {
            world.run_for(ELECTED_WITHIN_US)?;
            world.hidden = world.leader(GroupId(1));
        }
        let elections = world.watch.elections;
        let report = scenario::play(&mut world, seed, workload.clone())?;
        workload.violations().into_iter().try_for_each(|violation| world.judge(Err(violation)))?;
        let (elections, rewritten) =
            (world.watch.elections - elections, *workload.rewritten.lock());
        if is_steady && (elections > 0 || rewritten.is_none()) {
            let message = format!(
                "{elections} elections without a fault; the last large commit: {rewritten:?}"
            );
            world.judge(Err(Violation::new("progress", "P15/Z18", message)))?;
        }
        if is_steady && seed.is_multiple_of(4) {
            world.run_for(FORGOTTEN_WITHIN_US)?;
        }
        Ok(report)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_fault_has_a_control() {
        let mut controlled = Vec::from_iter(CONTROLS.iter().map(|(fault, ..)| fault.name()));
        let mut declared = Vec::from_iter(plants::of(proto::plant::Suite::Terms).map(Fault::name));
        controlled.sort_unstable();
        declared.sort_unstable();
        assert_eq!(controlled, declared);
    }
}
