//! Tests the checkers by specifying which one must detect each planted fault, and in which
//! scenario. A checker that has never detected a fault proves nothing.

use crate::scenario::Scenario;
use proto::plant::{Plant, planted};

/// The number of seeds, starting at 0, within which a checker must detect its fault.
pub const SEEDS: u64 = 200;

/// A planted fault and the checker that must detect it.
#[derive(Clone, Copy, Debug)]
pub struct Control {
    /// The planted fault.
    pub plant: Plant,
    /// The rule that the fault breaks.
    pub rule: &'static str,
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
    let mut alone = CONTROLS.iter().filter(|control| control.alone);
    let planted = alone.find(|control| planted(control.plant) && control.scenario == scenario);
    planted.map(|control| control.checker)
}

const fn control(
    plant: Plant,
    rule: &'static str,
    scenario: Scenario,
    checker: &'static str,
) -> Control {
    Control { plant, rule, scenario, checker, alone: false }
}

const fn alone(control: Control) -> Control {
    Control { alone: true, ..control }
}

/// The controls, one for each planted fault.
pub const CONTROLS: [Control; Plant::ALL.len()] = [
    alone(control(Plant::AppendUnlocked, "X1", Scenario::Events, "events")),
    control(Plant::AbsentUnread, "X1", Scenario::Schema, "index_equals_table"),
    control(Plant::CommitWaitOff, "X8", Scenario::Bank, "visibility"),
    control(Plant::LogUnsynced, "P1", Scenario::Bank, "durability"),
    control(Plant::OwnBallotOff, "P3", Scenario::Paxos, "durability"),
    control(Plant::VoteUnsynced, "P1", Scenario::Paxos, "durability"),
    control(Plant::LeaseVoteUnsynced, "L1", Scenario::Paxos, "lease_disjoint"),
    control(Plant::LeaseAtStartOnly, "L6", Scenario::Paxos, "lease_disjoint"),
    control(Plant::AbdicateEarly, "L5", Scenario::Paxos, "lease_disjoint"),
    control(Plant::OwnCopyUnsynced, "P4", Scenario::Paxos, "durability"),
    control(Plant::OldSnapshotWins, "P6", Scenario::Paxos, "durability"),
    control(Plant::ConfigWithoutOwnBallot, "P9", Scenario::Membership, "durability"),
    control(Plant::SingleStepMembership, "P9", Scenario::Membership, "durability"),
    alone(control(Plant::EpsilonZero, "T1", Scenario::CausalReverse, "history")),
    control(Plant::SFromEarliest, "X7", Scenario::Bank, "receipt"),
    control(Plant::OneGroupSread, "R3", Scenario::CausalReverse, "external_consistency"),
    control(Plant::FollowerAppliesEarly, "X8", Scenario::FollowerReads, "visibility"),
    control(Plant::TmIgnored, "R1", Scenario::FollowerReads, "snapshot"),
    control(Plant::MinNextTsForgotten, "R2", Scenario::FollowerReads, "snapshot"),
    control(Plant::ReadLocksSurvive, "X3", Scenario::WriteSkew, "snapshot"),
    control(Plant::PreparedWounded, "X2", Scenario::HotRow, "locks"),
    control(Plant::RetryNewId, "X9", Scenario::ListAppend, "atomicity"),
    control(Plant::PrepareUnlogged, "X6", Scenario::ParticipantCrash, "atomicity"),
    control(Plant::OutcomeForgotten, "X9", Scenario::CoordinatorCrash, "atomicity"),
    alone(control(Plant::EarlyReleaseWithoutWait, "X8", Scenario::HotRow, "history")),
    control(Plant::MovedirSkipsTail, "S3", Scenario::Movedir, "snapshot"),
    control(Plant::SplitDropsLocks, "S3", Scenario::SplitMerge, "snapshot"),
    control(Plant::StaleGenerationAccepted, "X12", Scenario::SplitMerge, "snapshot"),
    control(Plant::GcIgnoresPins, "R5", Scenario::Gc, "pins"),
    control(Plant::RetireEarly, "L5", Scenario::Bank, "lease_disjoint"),
    control(Plant::RetireDropsVotes, "L1", Scenario::Bank, "lease_disjoint"),
    control(Plant::OldEntryStays, "W4", Scenario::Schema, "index_equals_table"),
    control(Plant::UniqueUnread, "W7", Scenario::Schema, "index_equals_table"),
    control(Plant::ForeignEntryDeleted, "W7", Scenario::Schema, "index_equals_table"),
    control(Plant::FillUnlocked, "J3", Scenario::Schema, "index_equals_table"),
    control(Plant::PrefixUnread, "D3", Scenario::Databases, "foreign_rows"),
    control(Plant::SchemaLeaseTooLong, "J1", Scenario::Schema, "one_schema"),
    control(Plant::SchemaBoundIgnored, "J1", Scenario::Schema, "one_schema"),
    control(Plant::PublicTooEarly, "J4", Scenario::Schema, "index_equals_table"),
    control(Plant::LevelIgnored, "E2", Scenario::Upgrade, "applies"),
    control(Plant::ReferenceUnlocked, "W8", Scenario::References, "references"),
    control(Plant::StampOfPrepare, "C3", Scenario::ListAppend, "stamps"),
    control(Plant::ClearInUse, "D3", Scenario::Databases, "foreign_rows"),
    control(Plant::ClearedTooEarly, "J7", Scenario::Schema, "nothing_left"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_plant_has_a_control() {
        for plant in Plant::ALL {
            let controls = CONTROLS.iter().filter(|control| control.plant == plant);
            assert_eq!(controls.count(), 1, "{}", plant.name());
        }
    }
}
