//! Tests the checkers by specifying which one must detect each planted fault, and in which
//! scenario. A checker that has never detected a fault proves nothing.

use crate::scenario::Scenario;
use proto::plant::{Fault, has_fault};

pub use crate::released::{CONTROLS, Control};

/// The number of seeds, starting at 0, within which a checker must detect its fault.
pub const SEEDS: u64 = 200;

/// A planted fault and the checker that must detect it.
#[doc(hidden)]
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

/// The detectors of the faults of [`Suite::Kernel`](proto::plant::Suite::Kernel).
#[doc(hidden)]
pub const DETECTORS: &[Detector] = &[
    alone(detector(Fault::AppendUnlocked, Scenario::Events, "events")),
    detector(Fault::AbsentUnread, Scenario::Schema, "index_equals_table"),
    detector(Fault::CommitWaitOff, Scenario::Bank, "visibility"),
    detector(Fault::LogUnsynced, Scenario::Bank, "durability"),
    detector(Fault::OwnBallotOff, Scenario::Paxos, "durability"),
    detector(Fault::VoteUnsynced, Scenario::Paxos, "durability"),
    detector(Fault::LeaseVoteUnsynced, Scenario::Paxos, "lease_disjoint"),
    detector(Fault::LeaseAtStartOnly, Scenario::Paxos, "lease_disjoint"),
    detector(Fault::AbdicateEarly, Scenario::Paxos, "lease_disjoint"),
    detector(Fault::OwnCopyUnsynced, Scenario::Paxos, "durability"),
    detector(Fault::OldSnapshotWins, Scenario::Paxos, "durability"),
    detector(Fault::ConfigWithoutOwnBallot, Scenario::Membership, "durability"),
    detector(Fault::SingleStepMembership, Scenario::Membership, "durability"),
    alone(detector(Fault::EpsilonZero, Scenario::CausalReverse, "history")),
    detector(Fault::SFromEarliest, Scenario::Bank, "receipt"),
    detector(Fault::OneGroupSread, Scenario::CausalReverse, "external_consistency"),
    detector(Fault::FollowerAppliesEarly, Scenario::FollowerReads, "visibility"),
    detector(Fault::TmIgnored, Scenario::FollowerReads, "snapshot"),
    detector(Fault::MinNextTsForgotten, Scenario::FollowerReads, "snapshot"),
    detector(Fault::ReadLocksSurvive, Scenario::WriteSkew, "snapshot"),
    detector(Fault::PreparedWounded, Scenario::HotRow, "locks"),
    detector(Fault::RetryNewId, Scenario::ListAppend, "atomicity"),
    detector(Fault::PrepareUnlogged, Scenario::ParticipantCrash, "atomicity"),
    detector(Fault::OutcomeForgotten, Scenario::CoordinatorCrash, "atomicity"),
    alone(detector(Fault::EarlyReleaseWithoutWait, Scenario::HotRow, "history")),
    detector(Fault::MovedirSkipsTail, Scenario::Movedir, "snapshot"),
    detector(Fault::SplitDropsLocks, Scenario::SplitMerge, "snapshot"),
    detector(Fault::StaleGenerationAccepted, Scenario::SplitMerge, "snapshot"),
    detector(Fault::GcIgnoresPins, Scenario::Gc, "pins"),
    detector(Fault::RetireEarly, Scenario::Bank, "lease_disjoint"),
    detector(Fault::RetireDropsVotes, Scenario::Bank, "lease_disjoint"),
    detector(Fault::OldEntryStays, Scenario::Schema, "index_equals_table"),
    detector(Fault::UniqueUnread, Scenario::Schema, "index_equals_table"),
    detector(Fault::ForeignEntryDeleted, Scenario::Schema, "index_equals_table"),
    detector(Fault::FillUnlocked, Scenario::Schema, "index_equals_table"),
    detector(Fault::PrefixUnread, Scenario::Databases, "foreign_rows"),
    detector(Fault::SchemaLeaseTooLong, Scenario::Schema, "one_schema"),
    detector(Fault::SchemaBoundIgnored, Scenario::Schema, "one_schema"),
    detector(Fault::PublicTooEarly, Scenario::Schema, "index_equals_table"),
    detector(Fault::LevelIgnored, Scenario::Upgrade, "applies"),
    detector(Fault::ReferenceUnlocked, Scenario::References, "references"),
    detector(Fault::StampOfPrepare, Scenario::ListAppend, "stamps"),
    detector(Fault::ClearInUse, Scenario::Databases, "foreign_rows"),
    detector(Fault::ClearedTooEarly, Scenario::Schema, "nothing_left"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_plant_has_a_control() {
        for fault in proto::plant::Suite::Kernel.faults() {
            let detectors = DETECTORS.iter().filter(|detector| detector.fault == fault);
            assert_eq!(detectors.count(), 1, "{}", fault.name());
        }
    }
}
