//! The planted faults that released programs can name.

use crate::plant::{Fault, Suite, has_fault};

/// The faults that can be planted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Plant {
    /// Writes are visible and acknowledged before `after(s)` (breaks X8).
    CommitWaitOff = 1,
    /// A disk sync is reported as complete before it has finished (breaks P1).
    LogUnsynced = 2,
    /// A leader considers an entry from an older ballot chosen once a quorum has it (breaks P3).
    OwnBallotOff = 3,
    /// A promise is sent before it is on disk (breaks P1).
    VoteUnsynced = 4,
    /// Timed votes are not written to disk (breaks L1).
    LeaseVoteUnsynced = 5,
    /// The lease is not checked again before an answer is sent (breaks L6).
    LeaseAtStartOnly = 6,
    /// A leader gives up its lease before all the timestamps it assigned have passed (breaks L5).
    AbdicateEarly = 7,
    /// A leader counts its own copy before its disk has synced (breaks P4).
    OwnCopyUnsynced = 8,
    /// A snapshot is installed even though newer state has been applied (breaks P6).
    OldSnapshotWins = 9,
    /// The membership is changed before an entry from the leader's own ballot is applied (breaks
    /// P9).
    ConfigWithoutOwnBallot = 10,
    /// Every voter change is made in a single step, without joint consensus (breaks P9).
    SingleStepMembership = 11,
    /// Clocks report an error bound of 0 (breaks T1).
    EpsilonZero = 12,
    /// The commit timestamp is chosen from `earliest` (breaks X7).
    SFromEarliest = 13,
    /// A read that spans several groups uses the newest safe timestamp of just one of them (breaks
    /// R3).
    OneGroupSread = 14,
    /// A follower makes writes visible before `after(s)` (breaks X8).
    FollowerAppliesEarly = 15,
    /// Reads do not wait for prepared transactions (breaks R1).
    TmIgnored = 16,
    /// A leader forgets its `MinNextTS` promises, so later entries can get timestamps that violate
    /// them (breaks R2).
    MinNextTsForgotten = 17,
    /// Read locks are still considered held after a leader change (breaks X3).
    ReadLocksSurvive = 18,
    /// A prepared transaction can be wounded (breaks X2).
    PreparedWounded = 19,
    /// A commit is retried under another id (breaks X9).
    RetryNewId = 20,
    /// A participant answers before its prepare is logged (breaks X6).
    PrepareUnlogged = 21,
    /// A coordinator does not record that a transaction has committed (breaks X9).
    OutcomeForgotten = 22,
    /// A transaction reads a write that is still in commit wait, and then does not wait for that
    /// write's commit timestamp to pass (breaks X8).
    EarlyReleaseWithoutWait = 23,
    /// The writes made just before a range moves are not copied (breaks S3).
    MovedirSkipsTail = 24,
    /// A range is not locked while it moves (breaks S3).
    SplitDropsLocks = 25,
    /// A group serves keys that it no longer holds (breaks X12).
    StaleGenerationAccepted = 26,
    /// Versions that a pinned snapshot needs are garbage-collected (breaks R5).
    GcIgnoresPins = 27,
    /// During a graceful shutdown, a leader releases the votes that back its lease before all the
    /// timestamps that it assigned have passed (breaks L5).
    RetireEarly = 28,
    /// During a graceful shutdown, a voter also releases the votes that it granted to other leaders
    /// (breaks L1).
    RetireDropsVotes = 29,
    /// An old row's index entry is not deleted (breaks W4).
    OldEntryStays = 30,
    /// New UNIQUE index entries are written without checking for an existing entry (breaks W7).
    UniqueUnread = 31,
    /// An index entry is deleted even though it points to another row (breaks W7).
    ForeignEntryDeleted = 32,
    /// An index is filled from rows that are not locked (breaks J3).
    FillUnlocked = 33,
    /// A new database does not check whether its prefix is in use (breaks D3).
    PrefixUnread = 34,
    /// A process keeps using its catalog after the schema lease has expired (breaks J1).
    SchemaLeaseTooLong = 35,
    /// A commit omits the timestamp up to which its schema is valid (breaks J1).
    SchemaBoundIgnored = 36,
    /// An index becomes public before all its entries are written (breaks J4).
    PublicTooEarly = 37,
    /// A leader proposes commands that need a higher level than the universe has (breaks E2).
    LevelIgnored = 38,
    /// A foreign key is written without a lock on the referenced row (breaks W8).
    ReferenceUnlocked = 39,
    /// A participant puts its prepare timestamp into values instead of the commit timestamp (breaks
    /// C3).
    StampOfPrepare = 40,
    /// A worker deletes the rows of a new database that reuses the key prefix of a dropped database
    /// (breaks D3).
    ClearInUse = 41,
    /// A key that contains the commit timestamp is locked against writers, but not against readers
    /// (breaks X1).
    AppendUnlocked = 42,
    /// A transaction that inserts keys commits without checking whether they already have rows
    /// (breaks X1).
    AbsentUnread = 43,
    /// A dropped index's entries are deleted before the drop takes effect (breaks J7).
    ClearedTooEarly = 44,
}

impl Plant {
    /// All faults.
    pub const ALL: [Plant; 44] = [
        Plant::CommitWaitOff,
        Plant::LogUnsynced,
        Plant::OwnBallotOff,
        Plant::VoteUnsynced,
        Plant::LeaseVoteUnsynced,
        Plant::LeaseAtStartOnly,
        Plant::AbdicateEarly,
        Plant::OwnCopyUnsynced,
        Plant::OldSnapshotWins,
        Plant::ConfigWithoutOwnBallot,
        Plant::SingleStepMembership,
        Plant::EpsilonZero,
        Plant::SFromEarliest,
        Plant::OneGroupSread,
        Plant::FollowerAppliesEarly,
        Plant::TmIgnored,
        Plant::MinNextTsForgotten,
        Plant::ReadLocksSurvive,
        Plant::PreparedWounded,
        Plant::RetryNewId,
        Plant::PrepareUnlogged,
        Plant::OutcomeForgotten,
        Plant::EarlyReleaseWithoutWait,
        Plant::MovedirSkipsTail,
        Plant::SplitDropsLocks,
        Plant::StaleGenerationAccepted,
        Plant::GcIgnoresPins,
        Plant::RetireEarly,
        Plant::RetireDropsVotes,
        Plant::OldEntryStays,
        Plant::UniqueUnread,
        Plant::ForeignEntryDeleted,
        Plant::FillUnlocked,
        Plant::PrefixUnread,
        Plant::SchemaLeaseTooLong,
        Plant::SchemaBoundIgnored,
        Plant::PublicTooEarly,
        Plant::LevelIgnored,
        Plant::ReferenceUnlocked,
        Plant::StampOfPrepare,
        Plant::ClearInUse,
        Plant::AppendUnlocked,
        Plant::AbsentUnread,
        Plant::ClearedTooEarly,
    ];

    /// The fault's name on the command line.
    pub fn name(self) -> &'static str {
        self.fault().name()
    }

    /// The released name of a fault.
    ///
    /// # Panics
    /// If the fault has none.
    #[doc(hidden)]
    pub const fn of(fault: Fault) -> Plant {
        let mut index = 0;
        while Plant::ALL[index].fault().id() != fault.id() {
            index += 1;
        }
        Plant::ALL[index]
    }

    /// Planting needs only the name. The crate that has the fault knows its rule.
    const fn fault(self) -> Fault {
        Fault::new(NAMES[self as usize - 1], "", Suite::Kernel)
    }
}

/// The names, in the order of the variants.
const NAMES: [&str; Plant::ALL.len()] = [
    "commit-wait-off",
    "log-unsynced",
    "own-ballot-off",
    "vote-unsynced",
    "lease-vote-unsynced",
    "lease-at-start-only",
    "abdicate-early",
    "own-copy-unsynced",
    "old-snapshot-wins",
    "config-without-own-ballot",
    "single-step-membership",
    "epsilon-zero",
    "s-from-earliest",
    "one-group-sread",
    "follower-applies-early",
    "tm-ignored",
    "minnextts-forgotten",
    "read-locks-survive",
    "prepared-wounded",
    "retry-new-id",
    "prepare-unlogged",
    "outcome-forgotten",
    "early-release-without-wait",
    "movedir-skips-tail",
    "split-drops-locks",
    "stale-generation-accepted",
    "gc-ignores-pins",
    "retire-early",
    "retire-drops-votes",
    "old-entry-stays",
    "unique-unread",
    "foreign-entry-deleted",
    "fill-unlocked",
    "prefix-unread",
    "schema-lease-too-long",
    "schema-bound-ignored",
    "public-too-early",
    "level-ignored",
    "reference-unlocked",
    "stamp-of-prepare",
    "clear-in-use",
    "append-unlocked",
    "absent-unread",
    "cleared-too-early",
];

/// Plants a fault in this process, or removes the current one if `fault` is `None`.
#[cfg(feature = "plants")]
pub fn plant(fault: Option<Plant>) {
    crate::plant::plant_fault(fault.map(Plant::fault));
}

/// Whether this fault is planted.
#[cfg(feature = "plants")]
pub fn planted(fault: Plant) -> bool {
    has_fault(fault.fault())
}

/// Whether this fault is planted. Always `false`, because this build cannot plant faults.
#[cfg(not(feature = "plants"))]
pub const fn planted(fault: Plant) -> bool {
    has_fault(fault.fault())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_plant_is_the_fault_of_its_name() {
        for plant in Plant::ALL {
            assert_eq!(format!("{plant:?}").to_lowercase(), plant.name().replace('-', ""));
            assert_eq!(Plant::of(plant.fault()), plant);
        }
    }
}
