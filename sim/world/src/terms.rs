//! Scenarios for requests with terms (X14), and the faults that they must expose. They are apart
//! from [`scenario::Scenario`] and its list, which is frozen.

use crate::history::Violation;
use crate::plants;
use crate::run::guarded;
use crate::scenario::{self, Report};
use crate::workloads::Workload;
use crate::workloads::ranges::Ranges;
use crate::workloads::yielding::Yielding;
use crate::world::World;
use proto::operation::TERMS_LEVEL;
use proto::plant::{Fault, has_fault};
use std::sync::Arc;

/// A scenario with terms. In the first three, clients read ranges page by page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Scenario {
    /// Keys are distributed by hash, so every group has rows of a range.
    Hashed,
    /// Key ranges move between groups.
    Moving,
    /// Like `Moving`, but every second node is too old for terms.
    Mixed,
    /// Clients leave transactions idle, cancel commits, and use snapshot isolation.
    Yielding,
    /// Like `Moving`, and servers load versions in parts, as they do for large commits.
    Loading,
}

impl Scenario {
    /// All scenarios.
    pub const ALL: &[Scenario] = &[
        Scenario::Hashed,
        Scenario::Moving,
        Scenario::Mixed,
        Scenario::Yielding,
        Scenario::Loading,
    ];
}

/// Each planted fault, the scenario that exposes it, and the checker that must detect it alone.
pub const CONTROLS: &[(Fault, Scenario, &str)] = &[
    (txn::plants::TERM_SENT_TO_OLDER, Scenario::Mixed, "levels"),
    (txn::plants::REQUIRED_TERM_DROPPED, Scenario::Mixed, "snapshot"),
    (spanserver::plants::BACKWARD_RESUME_INCLUSIVE, Scenario::Moving, "snapshot"),
    (txn::plants::LATER_RANGE_UNCHECKED, Scenario::Moving, "snapshot"),
    (txn::plants::PROBE_RETURNED, Scenario::Moving, "history"),
    (txn::plants::IDLE_KEEPS_LOCKS, Scenario::Yielding, "progress"),
    (txn::plants::CANCEL_ASSUMED, Scenario::Yielding, "snapshot"),
    (txn::plants::NEWER_ROW_ACCEPTED, Scenario::Yielding, "history"),
    (spanserver::plants::REFUSED_RUN_LOST, Scenario::Loading, "agreement"),
    (spanserver::plants::APPLIED_BEFORE_LOAD, Scenario::Loading, "agreement"),
    (plants::SENT_BEFORE_SYNC, Scenario::Hashed, "durability"),
];

/// Runs one seed. A failed protocol assertion counts as a violation.
///
/// # Errors
/// The first violation.
pub fn run(scenario: Scenario, seed: u64, trace: bool) -> Result<Report, Violation> {
    let like = match scenario {
        Scenario::Hashed => scenario::Scenario::FollowerReads,
        Scenario::Moving | Scenario::Mixed | Scenario::Yielding | Scenario::Loading => {
            scenario::Scenario::SplitMerge
        }
    };
    let mut options = scenario::options(like, seed);
    options.level = TERMS_LEVEL - 1;
    let workload: Arc<dyn Workload> = match scenario {
        Scenario::Yielding => Arc::new(Yielding::new(&options)),
        _ => Arc::new(Ranges::new(&options)),
    };
    let mut world = World::new(seed, options, trace);
    world.loads = scenario == Scenario::Loading;
    if scenario == Scenario::Mixed {
        for node in world.node_ids().into_iter().skip(seed as usize % 2).step_by(2) {
            world.install(node, TERMS_LEVEL - 1);
        }
    }
    let control = CONTROLS.iter().find(|(fault, ..)| has_fault(*fault));
    world.listen_to(control.map(|(.., checker)| *checker));
    guarded(|| scenario::play(&mut world, seed, workload))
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
