//! Planted faults: bugs that a test build switches on deliberately, to show that the checkers
//! detect them.
//!
//! Without the `plants` feature, [`planted`] is always `false` and the faults are compiled out.
//! With it, the simulator selects one fault per process.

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

    /// The name for `--plant`.
    pub fn name(self) -> &'static str {
        match self {
            Plant::CommitWaitOff => "commit-wait-off",
            Plant::LogUnsynced => "log-unsynced",
            Plant::OwnBallotOff => "own-ballot-off",
            Plant::VoteUnsynced => "vote-unsynced",
            Plant::LeaseVoteUnsynced => "lease-vote-unsynced",
            Plant::LeaseAtStartOnly => "lease-at-start-only",
            Plant::AbdicateEarly => "abdicate-early",
            Plant::OwnCopyUnsynced => "own-copy-unsynced",
            Plant::OldSnapshotWins => "old-snapshot-wins",
            Plant::ConfigWithoutOwnBallot => "config-without-own-ballot",
            Plant::SingleStepMembership => "single-step-membership",
            Plant::EpsilonZero => "epsilon-zero",
            Plant::SFromEarliest => "s-from-earliest",
            Plant::OneGroupSread => "one-group-sread",
            Plant::FollowerAppliesEarly => "follower-applies-early",
            Plant::TmIgnored => "tm-ignored",
            Plant::MinNextTsForgotten => "minnextts-forgotten",
            Plant::ReadLocksSurvive => "read-locks-survive",
            Plant::PreparedWounded => "prepared-wounded",
            Plant::RetryNewId => "retry-new-id",
            Plant::PrepareUnlogged => "prepare-unlogged",
            Plant::OutcomeForgotten => "outcome-forgotten",
            Plant::EarlyReleaseWithoutWait => "early-release-without-wait",
            Plant::MovedirSkipsTail => "movedir-skips-tail",
            Plant::SplitDropsLocks => "split-drops-locks",
            Plant::StaleGenerationAccepted => "stale-generation-accepted",
            Plant::GcIgnoresPins => "gc-ignores-pins",
            Plant::RetireEarly => "retire-early",
            Plant::RetireDropsVotes => "retire-drops-votes",
            Plant::OldEntryStays => "old-entry-stays",
            Plant::UniqueUnread => "unique-unread",
            Plant::ForeignEntryDeleted => "foreign-entry-deleted",
            Plant::FillUnlocked => "fill-unlocked",
            Plant::PrefixUnread => "prefix-unread",
            Plant::SchemaLeaseTooLong => "schema-lease-too-long",
            Plant::SchemaBoundIgnored => "schema-bound-ignored",
            Plant::PublicTooEarly => "public-too-early",
            Plant::LevelIgnored => "level-ignored",
            Plant::ReferenceUnlocked => "reference-unlocked",
            Plant::StampOfPrepare => "stamp-of-prepare",
            Plant::ClearInUse => "clear-in-use",
            Plant::AppendUnlocked => "append-unlocked",
            Plant::AbsentUnread => "absent-unread",
            Plant::ClearedTooEarly => "cleared-too-early",
        }
    }
}

/// Further faults that can be planted. [`Plant`] cannot get new variants.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
#[non_exhaustive]
pub enum Fault {
    /// The router sends terms to a node that cannot read them (breaks X14).
    TermSentToOlder = 1,
    /// The router removes required terms for an older node (breaks X15).
    RequiredTermDropped = 2,
    /// A backward page names its next row as `resume`, so that the row is skipped (breaks R7).
    BackwardResumeInclusive = 3,
    /// Locks, ownership and safe time cover only the first range of a read (breaks R8).
    LaterRangeUnchecked = 4,
    /// A read returns the rows that it found before it had its locks (breaks X21).
    ProbeReturned = 5,
    /// An idle transaction keeps its locks from younger ones (breaks X25).
    IdleKeepsLocks = 6,
    /// A cancelled commit counts as aborted, even if it is already proposed (breaks X24).
    CancelAssumed = 7,
    /// Two writers may hold one row (breaks X17).
    WritersShareRow = 8,
    /// A query does not claim the last column that it reads (breaks X18).
    UnclaimedColumnUsed = 9,
    /// A commit does not claim the generated columns that it changes (breaks X19).
    GeneratedUnclaimed = 10,
    /// A prepare record omits the locks on single columns (breaks X20).
    MaskedReadUnrestored = 11,
    /// A write that a savepoint restores has lost its changed columns (breaks X27).
    UndoLosesColumns = 12,
    /// A cached row serves a read of any column (breaks X28).
    CacheIgnoresClaim = 13,
    /// With snapshot isolation, a write replaces a row that is newer than the snapshot (breaks X29).
    NewerRowAccepted = 14,
    /// A run of versions that the engine refuses as a file is not written at all (breaks I1).
    RefusedRunLost = 15,
    /// The applied slot is written before the versions that it covers (breaks I2).
    AppliedBeforeLoad = 16,
    /// The log writer sends the messages of a batch before its sync (breaks P11).
    SentBeforeSync = 17,
    /// A sorted batch of new rows does not lock the range that it has found empty (breaks I3).
    RangeUnlocked = 18,
    /// An index fill writes entries that have changed since its snapshot (breaks I4).
    FillIgnoresHistory = 19,
    /// A server that has not read the users admits everyone (breaks U4).
    UsersUnread = 20,
    /// A stream continues after its credentials are revoked (breaks U5).
    RevocationIgnored = 21,
    /// Only the start of a range must lie in a granted database (breaks U11).
    RangeEndUnchecked = 22,
    /// A session gets the role in its name, even if its user lacks that role (breaks U13).
    RoleFromSessionName = 23,
    /// A change stream takes effect before all writers know it (breaks F1).
    StreamEarly = 24,
    /// Rows that are deleted with their parent have no record (breaks F5).
    CascadeUnrecorded = 25,
    /// The notes of undone writes become records (breaks F2).
    NotesSurviveRollback = 26,
    /// A reader's position passes a page that has not ended (breaks F10).
    PageOvertaken = 27,
    /// A reader keeps the first number of lanes that it has seen (breaks F11).
    LanesCached = 28,
    /// Old records are deleted without a note in the stream's state (breaks F12).
    TrimUnannounced = 29,
    /// A reader continues from a position whose changes a restore has lost (breaks F13).
    GapIgnored = 30,
    /// The transactions of one timestamp become several batches (breaks F18).
    TimestampSplit = 31,
    /// A leader counts each vote with its own length of a lease (breaks L8).
    LeaseLongerThanVote = 32,
    /// Candidates neither give way to each other nor release their votes (breaks P13, P14).
    SplitVote = 33,
    /// A distant commit has neither the bound of the schema lease nor the catalog's lock (breaks S1).
    FarCommitUnlocked = 34,
    /// A commit is repeated without the snapshot that its transaction has read (breaks X29).
    RetryWithoutSnapshot = 35,
    /// A foreign key cascades while a job still checks it (breaks J12).
    UnprovenCascade = 36,
    /// A change of synonyms takes effect before all clients know it (breaks J13).
    EarlySynonym = 37,
    /// A commit relies on the schema lease, however far its groups are (breaks P15).
    ShortSchemaLease = 38,
    /// Keys are read ahead without their locks (breaks W10).
    PrefetchUnlocked = 39,
    /// A row that was read ahead hides the transaction's own write (breaks W10).
    PrefetchHidesOwnWrite = 40,
}

impl Fault {
    /// The faults that scenarios without SQL expose.
    pub const OF_KEYS: &[Fault] = &[
        Fault::TermSentToOlder,
        Fault::RequiredTermDropped,
        Fault::BackwardResumeInclusive,
        Fault::LaterRangeUnchecked,
        Fault::ProbeReturned,
        Fault::IdleKeepsLocks,
        Fault::CancelAssumed,
        Fault::NewerRowAccepted,
        Fault::RefusedRunLost,
        Fault::AppliedBeforeLoad,
        Fault::SentBeforeSync,
    ];

    /// The faults of sorted writes to tables, which the scenario `schema` exposes.
    pub const OF_TABLES: &[Fault] = &[Fault::RangeUnlocked, Fault::FillIgnoresHistory];

    /// The faults of access control, which the tests of a whole server expose.
    pub const OF_ACCESS: &[Fault] = &[
        Fault::UsersUnread,
        Fault::RevocationIgnored,
        Fault::RangeEndUnchecked,
        Fault::RoleFromSessionName,
    ];

    /// The faults of locks on columns, which the scenario `columns` exposes.
    pub const OF_COLUMNS: &[Fault] = &[
        Fault::WritersShareRow,
        Fault::UnclaimedColumnUsed,
        Fault::GeneratedUnclaimed,
        Fault::MaskedReadUnrestored,
        Fault::UndoLosesColumns,
        Fault::CacheIgnoresClaim,
    ];

    /// The faults of change streams.
    pub const OF_STREAMS: &[Fault] = &[
        Fault::StreamEarly,
        Fault::CascadeUnrecorded,
        Fault::NotesSurviveRollback,
        Fault::PageOvertaken,
        Fault::LanesCached,
        Fault::TrimUnannounced,
        Fault::GapIgnored,
        Fault::TimestampSplit,
    ];

    /// The fault's name.
    pub fn name(self) -> &'static str {
        match self {
            Fault::TermSentToOlder => "term-sent-to-older",
            Fault::RequiredTermDropped => "required-term-dropped",
            Fault::BackwardResumeInclusive => "backward-resume-inclusive",
            Fault::LaterRangeUnchecked => "later-range-unchecked",
            Fault::ProbeReturned => "probe-returned",
            Fault::IdleKeepsLocks => "idle-keeps-locks",
            Fault::CancelAssumed => "cancel-assumed",
            Fault::WritersShareRow => "writers-share-row",
            Fault::UnclaimedColumnUsed => "unclaimed-column-used",
            Fault::GeneratedUnclaimed => "generated-unclaimed",
            Fault::MaskedReadUnrestored => "masked-read-unrestored",
            Fault::UndoLosesColumns => "undo-loses-columns",
            Fault::CacheIgnoresClaim => "cache-ignores-claim",
            Fault::NewerRowAccepted => "newer-row-accepted",
            Fault::RefusedRunLost => "refused-run-lost",
            Fault::AppliedBeforeLoad => "applied-before-load",
            Fault::SentBeforeSync => "sent-before-sync",
            Fault::RangeUnlocked => "range-unlocked",
            Fault::FillIgnoresHistory => "fill-ignores-history",
            Fault::UsersUnread => "users-unread",
            Fault::RevocationIgnored => "revocation-ignored",
            Fault::RangeEndUnchecked => "range-end-unchecked",
            Fault::RoleFromSessionName => "role-from-session-name",
            Fault::StreamEarly => "stream-early",
            Fault::CascadeUnrecorded => "cascade-unrecorded",
            Fault::NotesSurviveRollback => "notes-survive-rollback",
            Fault::PageOvertaken => "page-overtaken",
            Fault::LanesCached => "lanes-cached",
            Fault::TrimUnannounced => "trim-unannounced",
            Fault::GapIgnored => "gap-ignored",
            Fault::TimestampSplit => "timestamp-split",
            Fault::LeaseLongerThanVote => "lease-longer-than-vote",
            Fault::SplitVote => "split-vote",
            Fault::FarCommitUnlocked => "far-commit-unlocked",
            Fault::RetryWithoutSnapshot => "retry-without-snapshot",
            Fault::UnprovenCascade => "unproven-cascade",
            Fault::EarlySynonym => "early-synonym",
            Fault::ShortSchemaLease => "short-schema-lease",
            Fault::PrefetchUnlocked => "prefetch-unlocked",
            Fault::PrefetchHidesOwnWrite => "prefetch-hides-own-write",
        }
    }
}

/// Whether this build can plant faults.
pub const AVAILABLE: bool = cfg!(feature = "plants");

#[cfg(feature = "plants")]
mod chosen {
    use super::{Fault, Plant};
    use std::sync::atomic::{AtomicU8, Ordering};

    static CHOSEN: AtomicU8 = AtomicU8::new(0);
    static CHOSEN_FAULT: AtomicU8 = AtomicU8::new(0);

    /// Plants a fault in this process, or removes the current one if `fault` is `None`.
    pub fn plant(fault: Option<Plant>) {
        CHOSEN.store(fault.map_or(0, |fault| fault as u8), Ordering::Relaxed);
    }

    /// Whether this fault is planted.
    pub fn planted(fault: Plant) -> bool {
        CHOSEN.load(Ordering::Relaxed) == fault as u8
    }

    /// Like [`plant`], for a [`Fault`].
    #[doc(hidden)]
    pub fn plant_fault(fault: Option<Fault>) {
        CHOSEN_FAULT.store(fault.map_or(0, |fault| fault as u8), Ordering::Relaxed);
    }

    /// Like [`planted`], for a [`Fault`].
    #[doc(hidden)]
    pub fn has_fault(fault: Fault) -> bool {
        CHOSEN_FAULT.load(Ordering::Relaxed) == fault as u8
    }
}

#[cfg(feature = "plants")]
pub use chosen::{has_fault, plant, plant_fault, planted};

/// Whether this fault is planted. Always `false`, because this build cannot plant faults.
#[cfg(not(feature = "plants"))]
#[inline(always)]
pub const fn planted(_: Plant) -> bool {
    false
}

/// Like [`planted`], for a [`Fault`].
#[doc(hidden)]
#[cfg(not(feature = "plants"))]
#[inline(always)]
pub const fn has_fault(_: Fault) -> bool {
    false
}
