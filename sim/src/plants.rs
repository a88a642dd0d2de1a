//! Tests the checkers by specifying which one must detect each planted fault, and in which
//! scenario. A checker that has never detected a fault proves nothing.

use crate::scenario::Scenario;
use proto::plant::{Fault, Suite, has_fault};

proto::faults! {
    Kernel {
        /// Clocks report an error bound of 0.
        EPSILON_ZERO "epsilon-zero" "T1",
    }
    Terms {
        /// The log writer sends the messages of a batch before its sync.
        SENT_BEFORE_SYNC "sent-before-sync" "P11",
    }
}

/// The faults of this crate, and of the crates that it simulates.
pub fn simulated() -> impl Iterator<Item = Fault> {
    let kernel =
        [proto::plants::ALL, paxos::plants::ALL, txn::plants::ALL, spanserver::plants::ALL];
    kernel.into_iter().chain([tables::plants::ALL, truetime::plants::ALL, ALL]).flatten().copied()
}

/// The simulated faults that a suite must detect.
pub fn of(suite: Suite) -> impl Iterator<Item = Fault> {
    simulated().filter(move |fault| fault.suite() == suite)
}

/// The number of seeds, starting at 0, within which a checker must detect its fault.
pub const SEEDS: u64 = 200;

/// A planted fault and the checker that must detect it.
#[derive(Clone, Copy, Debug)]
pub struct Detector {
    /// The planted fault.
    pub fault: Fault,
    /// The scenario that exposes the fault.
    pub scenario: Scenario,
    /// The checker that must detect the fault.
    pub checker: &'static str,
    /// Whether to ignore all other checkers. This is needed when a checker that sees server state
    /// would otherwise detect the fault first.
    pub alone: bool,
}

/// The only checker to use in this scenario with the current planted fault, or `None` to use all
/// checkers.
pub fn only(scenario: Scenario) -> Option<&'static str> {
    let mut alone = DETECTORS.iter().filter(|detector| detector.alone);
    let planted = alone.find(|detector| has_fault(detector.fault) && detector.scenario == scenario);
    planted.map(|detector| detector.checker)
}

const fn detector(fault: Fault, scenario: Scenario, checker: &'static str) -> Detector {
    Detector { fault, scenario, checker, alone: false }
}

const fn alone(detector: Detector) -> Detector {
    Detector { alone: true, ..detector }
}

/// The detectors of the faults of [`Suite::Kernel`] and [`Suite::Terms`].
pub const DETECTORS: &[Detector] = &[
    alone(detector(txn::plants::APPEND_UNLOCKED, Scenario::Events, "events")),
    detector(txn::plants::ABSENT_UNREAD, Scenario::Schema, "index_equals_table"),
    detector(txn::plants::COMMIT_WAIT_OFF, Scenario::Bank, "visibility"),
    detector(spanserver::plants::LOG_UNSYNCED, Scenario::Bank, "durability"),
    detector(paxos::plants::OWN_BALLOT_OFF, Scenario::Paxos, "durability"),
    detector(paxos::plants::VOTE_UNSYNCED, Scenario::Paxos, "durability"),
    detector(paxos::plants::LEASE_VOTE_UNSYNCED, Scenario::Paxos, "lease_disjoint"),
    detector(txn::plants::LEASE_AT_START_ONLY, Scenario::Paxos, "lease_disjoint"),
    detector(spanserver::plants::ABDICATE_EARLY, Scenario::Paxos, "lease_disjoint"),
    detector(paxos::plants::OWN_COPY_UNSYNCED, Scenario::Paxos, "durability"),
    detector(paxos::plants::OLD_SNAPSHOT_WINS, Scenario::Paxos, "durability"),
    detector(paxos::plants::CONFIG_WITHOUT_OWN_BALLOT, Scenario::Membership, "durability"),
    detector(paxos::plants::SINGLE_STEP_MEMBERSHIP, Scenario::Membership, "durability"),
    alone(detector(EPSILON_ZERO, Scenario::CausalReverse, "history")),
    detector(txn::plants::S_FROM_EARLIEST, Scenario::Bank, "receipt"),
    detector(txn::plants::ONE_GROUP_SREAD, Scenario::CausalReverse, "external_consistency"),
    detector(spanserver::plants::FOLLOWER_APPLIES_EARLY, Scenario::FollowerReads, "visibility"),
    detector(txn::plants::TM_IGNORED, Scenario::FollowerReads, "snapshot"),
    detector(txn::plants::MIN_NEXT_TS_FORGOTTEN, Scenario::FollowerReads, "snapshot"),
    detector(txn::plants::READ_LOCKS_SURVIVE, Scenario::WriteSkew, "snapshot"),
    detector(txn::plants::PREPARED_WOUNDED, Scenario::HotRow, "locks"),
    detector(txn::plants::RETRY_NEW_ID, Scenario::ListAppend, "atomicity"),
    detector(txn::plants::PREPARE_UNLOGGED, Scenario::ParticipantCrash, "atomicity"),
    detector(txn::plants::OUTCOME_FORGOTTEN, Scenario::CoordinatorCrash, "atomicity"),
    alone(detector(txn::plants::EARLY_RELEASE_WITHOUT_WAIT, Scenario::HotRow, "history")),
    detector(txn::plants::MOVEDIR_SKIPS_TAIL, Scenario::Movedir, "snapshot"),
    detector(txn::plants::SPLIT_DROPS_LOCKS, Scenario::SplitMerge, "snapshot"),
    detector(txn::plants::STALE_GENERATION_ACCEPTED, Scenario::SplitMerge, "snapshot"),
    detector(txn::plants::GC_IGNORES_PINS, Scenario::Gc, "pins"),
    detector(spanserver::plants::RETIRE_EARLY, Scenario::Bank, "lease_disjoint"),
    detector(paxos::plants::RETIRE_DROPS_VOTES, Scenario::Bank, "lease_disjoint"),
    detector(tables::plants::OLD_ENTRY_STAYS, Scenario::Schema, "index_equals_table"),
    detector(tables::plants::UNIQUE_UNREAD, Scenario::Schema, "index_equals_table"),
    detector(tables::plants::FOREIGN_ENTRY_DELETED, Scenario::Schema, "index_equals_table"),
    detector(tables::plants::FILL_UNLOCKED, Scenario::Schema, "index_equals_table"),
    detector(tables::plants::PREFIX_UNREAD, Scenario::Databases, "foreign_rows"),
    detector(tables::plants::SCHEMA_LEASE_TOO_LONG, Scenario::Schema, "one_schema"),
    detector(tables::plants::SCHEMA_BOUND_IGNORED, Scenario::Schema, "one_schema"),
    detector(tables::plants::PUBLIC_TOO_EARLY, Scenario::Schema, "index_equals_table"),
    detector(spanserver::plants::LEVEL_IGNORED, Scenario::Upgrade, "applies"),
    detector(tables::plants::REFERENCE_UNLOCKED, Scenario::References, "references"),
    detector(txn::plants::STAMP_OF_PREPARE, Scenario::ListAppend, "stamps"),
    detector(tables::plants::CLEAR_IN_USE, Scenario::Databases, "foreign_rows"),
    detector(tables::plants::CLEARED_TOO_EARLY, Scenario::Schema, "nothing_left"),
    alone(detector(spanserver::plants::BACKWARD_RESUME_INCLUSIVE, Scenario::Moving, "snapshot")),
    alone(detector(txn::plants::LATER_RANGE_UNCHECKED, Scenario::Moving, "snapshot")),
    alone(detector(txn::plants::PROBE_RETURNED, Scenario::Moving, "history")),
    alone(detector(txn::plants::IDLE_KEEPS_LOCKS, Scenario::Yielding, "progress")),
    alone(detector(txn::plants::CANCEL_ASSUMED, Scenario::Yielding, "snapshot")),
    alone(detector(txn::plants::NEWER_ROW_ACCEPTED, Scenario::Yielding, "history")),
    alone(detector(txn::plants::KEYS_NOT_VALIDATED, Scenario::Validating, "snapshot")),
    alone(detector(txn::plants::RANGES_NOT_VALIDATED, Scenario::Validating, "snapshot")),
    alone(detector(spanserver::plants::REFUSED_RUN_LOST, Scenario::Loading, "agreement")),
    alone(detector(spanserver::plants::APPLIED_BEFORE_LOAD, Scenario::Loading, "agreement")),
    alone(detector(spanserver::plants::SPAN_NOT_PATCHED, Scenario::Moving, "history")),
    alone(detector(txn::plants::DIRECT_READ_MAKES_NO_PROMISE, Scenario::Hashed, "snapshot")),
    alone(detector(txn::plants::WALKS_ALL, Scenario::Steady, "steps")),
    alone(detector(txn::plants::ESCALATION_SKIPS_CONFLICTS, Scenario::Moving, "history")),
    alone(detector(txn::plants::WAIT_OUTLIVES_CALLER, Scenario::Steady, "history")),
    alone(detector(txn::plants::STAGE_VISIBLE, Scenario::Steady, "visibility")),
    alone(detector(txn::plants::PORTION_MISSING, Scenario::Steady, "atomicity")),
    alone(detector(txn::plants::READ_BEFORE_UNSTAGE, Scenario::Steady, "snapshot")),
    alone(detector(txn::plants::GRANT_BEFORE_UNSTAGE, Scenario::Steady, "history")),
    alone(detector(txn::plants::CLEAR_BEFORE_HORIZON, Scenario::Steady, "pins")),
    alone(detector(txn::plants::STAGE_AT_ONCE, Scenario::Steady, "progress")),
    alone(detector(SENT_BEFORE_SYNC, Scenario::Hashed, "durability")),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_plant_has_a_control() {
        for fault in of(Suite::Kernel).chain(of(Suite::Terms)) {
            let detectors = DETECTORS.iter().filter(|detector| detector.fault == fault);
            assert_eq!(detectors.count(), 1, "{}", fault.name());
        }
    }
}
