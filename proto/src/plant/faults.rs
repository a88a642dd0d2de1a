//! The table of planted faults: for each suite, its faults with their names and the rules that they
//! break.

use super::Suite;

macro_rules! faults {
    ($($suite:ident { $($(#[$doc:meta])* $fault:ident $name:literal $rule:literal,)* })*) => {
        /// A fault that can be planted.
        #[doc(hidden)]
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Fault {
            $($($(#[$doc])* $fault,)*)*
        }

        impl Fault {
            /// All faults.
            pub const ALL: &[Fault] = &[$($(Fault::$fault,)*)*];

            /// The name on the command line.
            pub const fn name(self) -> &'static str {
                match self { $($(Fault::$fault => $name,)*)* }
            }

            /// The rule that the fault breaks. It is empty if the fault has no numbered rule.
            pub const fn rule(self) -> &'static str {
                match self { $($(Fault::$fault => $rule,)*)* }
            }

            /// The tests that must detect the fault.
            pub const fn suite(self) -> Suite {
                match self { $($(Fault::$fault => Suite::$suite,)*)* }
            }
        }
    };
}

faults! {
    Kernel {
        /// Writes are visible and acknowledged before `after(s)`.
        CommitWaitOff "commit-wait-off" "X8",
        /// A disk sync is reported as complete before it has finished.
        LogUnsynced "log-unsynced" "P1",
        /// A leader considers an entry from an older ballot chosen once a quorum has it.
        OwnBallotOff "own-ballot-off" "P3",
        /// A promise is sent before it is on disk.
        VoteUnsynced "vote-unsynced" "P1",
        /// Timed votes are not written to disk.
        LeaseVoteUnsynced "lease-vote-unsynced" "L1",
        /// The lease is not checked again before an answer is sent.
        LeaseAtStartOnly "lease-at-start-only" "L6",
        /// A leader gives up its lease before all the timestamps it assigned have passed.
        AbdicateEarly "abdicate-early" "L5",
        /// A leader counts its own copy before its disk has synced.
        OwnCopyUnsynced "own-copy-unsynced" "P4",
        /// A snapshot is installed even though newer state has been applied.
        OldSnapshotWins "old-snapshot-wins" "P6",
        /// The membership is changed before an entry from the leader's own ballot is applied.
        ConfigWithoutOwnBallot "config-without-own-ballot" "P9",
        /// Every voter change is made in a single step, without joint consensus.
        SingleStepMembership "single-step-membership" "P9",
        /// Clocks report an error bound of 0.
        EpsilonZero "epsilon-zero" "T1",
        /// The commit timestamp is chosen from `earliest`.
        SFromEarliest "s-from-earliest" "X7",
        /// A read that spans several groups uses the newest safe timestamp of just one of them.
        OneGroupSread "one-group-sread" "R3",
        /// A follower makes writes visible before `after(s)`.
        FollowerAppliesEarly "follower-applies-early" "X8",
        /// Reads do not wait for prepared transactions.
        TmIgnored "tm-ignored" "R1",
        /// A leader forgets its `MinNextTS` promises, so later entries can get timestamps that
        /// violate them.
        MinNextTsForgotten "minnextts-forgotten" "R2",
        /// Read locks are still considered held after a leader change.
        ReadLocksSurvive "read-locks-survive" "X3",
        /// A prepared transaction can be wounded.
        PreparedWounded "prepared-wounded" "X2",
        /// A commit is retried under another id.
        RetryNewId "retry-new-id" "X9",
        /// A participant answers before its prepare is logged.
        PrepareUnlogged "prepare-unlogged" "X6",
        /// A coordinator does not record that a transaction has committed.
        OutcomeForgotten "outcome-forgotten" "X9",
        /// A transaction reads a write that is still in commit wait, and then does not wait for
        /// that write's commit timestamp to pass.
        EarlyReleaseWithoutWait "early-release-without-wait" "X8",
        /// The writes made just before a range moves are not copied.
        MovedirSkipsTail "movedir-skips-tail" "S3",
        /// A range is not locked while it moves.
        SplitDropsLocks "split-drops-locks" "S3",
        /// A group serves keys that it no longer holds.
        StaleGenerationAccepted "stale-generation-accepted" "X12",
        /// Versions that a pinned snapshot needs are garbage-collected.
        GcIgnoresPins "gc-ignores-pins" "R5",
        /// During a graceful shutdown, a leader releases the votes that back its lease before all
        /// the timestamps that it assigned have passed.
        RetireEarly "retire-early" "L5",
        /// During a graceful shutdown, a voter also releases the votes that it granted to other
        /// leaders.
        RetireDropsVotes "retire-drops-votes" "L1",
        /// An old row's index entry is not deleted.
        OldEntryStays "old-entry-stays" "W4",
        /// New UNIQUE index entries are written without checking for an existing entry.
        UniqueUnread "unique-unread" "W7",
        /// An index entry is deleted even though it points to another row.
        ForeignEntryDeleted "foreign-entry-deleted" "W7",
        /// An index is filled from rows that are not locked.
        FillUnlocked "fill-unlocked" "J3",
        /// A new database does not check whether its prefix is in use.
        PrefixUnread "prefix-unread" "D3",
        /// A process keeps using its catalog after the schema lease has expired.
        SchemaLeaseTooLong "schema-lease-too-long" "J1",
        /// A commit omits the timestamp up to which its schema is valid.
        SchemaBoundIgnored "schema-bound-ignored" "J1",
        /// An index becomes public before all its entries are written.
        PublicTooEarly "public-too-early" "J4",
        /// A leader proposes commands that need a higher level than the universe has.
        LevelIgnored "level-ignored" "E2",
        /// A foreign key is written without a lock on the referenced row.
        ReferenceUnlocked "reference-unlocked" "W8",
        /// A participant puts its prepare timestamp into values instead of the commit timestamp.
        StampOfPrepare "stamp-of-prepare" "C3",
        /// A worker deletes the rows of a new database that reuses the key prefix of a dropped
        /// database.
        ClearInUse "clear-in-use" "D3",
        /// A key that contains the commit timestamp is locked against writers, but not against
        /// readers.
        AppendUnlocked "append-unlocked" "X1",
        /// A transaction that inserts keys commits without checking whether they already have rows.
        AbsentUnread "absent-unread" "X1",
        /// A dropped index's entries are deleted before the drop takes effect.
        ClearedTooEarly "cleared-too-early" "J7",
    }
    Terms {
        /// The router sends terms to a node that cannot read them.
        TermSentToOlder "term-sent-to-older" "X14",
        /// The router removes required terms for an older node.
        RequiredTermDropped "required-term-dropped" "X15",
        /// A backward page names its next row as `resume`, so that the row is skipped.
        BackwardResumeInclusive "backward-resume-inclusive" "R7",
        /// Locks, ownership and safe time cover only the first range of a read.
        LaterRangeUnchecked "later-range-unchecked" "R8",
        /// A read returns the rows that it found before it had its locks.
        ProbeReturned "probe-returned" "X21",
        /// An idle transaction keeps its locks from younger ones.
        IdleKeepsLocks "idle-keeps-locks" "X25",
        /// A cancelled commit counts as aborted, even if it is already proposed.
        CancelAssumed "cancel-assumed" "X24",
        /// With snapshot isolation, a write replaces a row that is newer than the snapshot.
        NewerRowAccepted "newer-row-accepted" "X29",
        /// A run of versions that the engine refuses as a file is not written at all.
        RefusedRunLost "refused-run-lost" "I1",
        /// The applied slot is written before the versions that it covers.
        AppliedBeforeLoad "applied-before-load" "I2",
        /// The log writer sends the messages of a batch before its sync.
        SentBeforeSync "sent-before-sync" "P11",
    }
    Schema {
        /// A sorted batch of new rows does not lock the range that it has found empty.
        RangeUnlocked "range-unlocked" "I3",
        /// An index fill writes entries that have changed since its snapshot.
        FillIgnoresHistory "fill-ignores-history" "I4",
    }
    Distance {
        /// A leader counts each vote with its own length of a lease.
        LeaseLongerThanVote "lease-longer-than-vote" "L8",
        /// A distant commit has neither the bound of the schema lease nor the catalog's lock.
        FarCommitUnlocked "far-commit-unlocked" "S1",
    }
    Columns {
        /// Two writers may hold one row.
        WritersShareRow "writers-share-row" "X17",
        /// A query does not claim the last column that it reads.
        UnclaimedColumnUsed "unclaimed-column-used" "X18",
        /// A commit does not claim the generated columns that it changes.
        GeneratedUnclaimed "generated-unclaimed" "X19",
        /// A prepare record omits the locks on single columns.
        MaskedReadUnrestored "masked-read-unrestored" "X20",
        /// A write that a savepoint restores has lost its changed columns.
        UndoLosesColumns "undo-loses-columns" "X27",
        /// A cached row serves a read of any column.
        CacheIgnoresClaim "cache-ignores-claim" "X28",
    }
    Streams {
        /// A change stream takes effect before all writers know it.
        StreamEarly "stream-early" "F1",
        /// Rows that are deleted with their parent have no record.
        CascadeUnrecorded "cascade-unrecorded" "F5",
        /// The notes of undone writes become records.
        NotesSurviveRollback "notes-survive-rollback" "F2",
        /// A reader's position passes a page that has not ended.
        PageOvertaken "page-overtaken" "F10",
        /// A reader keeps the first number of lanes that it has seen.
        LanesCached "lanes-cached" "F11",
        /// Old records are deleted without a note in the stream's state.
        TrimUnannounced "trim-unannounced" "F12",
        /// A reader continues from a position whose changes a restore has lost.
        GapIgnored "gap-ignored" "F13",
        /// The transactions of one timestamp become several batches.
        TimestampSplit "timestamp-split" "F18",
    }
    Everything {
        /// Candidates neither give way to each other nor release their votes (breaks P13, P14).
        SplitVote "split-vote" "P13",
        /// A commit is repeated without the snapshot that its transaction has read.
        RetryWithoutSnapshot "retry-without-snapshot" "X29",
        /// A foreign key cascades while a job still checks it.
        UnprovenCascade "unproven-cascade" "J12",
        /// A change of synonyms takes effect before all clients know it.
        EarlySynonym "early-synonym" "J13",
        /// A commit relies on the schema lease, however far its groups are.
        ShortSchemaLease "short-schema-lease" "P15",
        /// Keys are read ahead without their locks.
        PrefetchUnlocked "prefetch-unlocked" "W10",
        /// A row that was read ahead hides the transaction's own write.
        PrefetchHidesOwnWrite "prefetch-hides-own-write" "W10",
    }
    Access {
        /// A server that has not read the users admits everyone.
        UsersUnread "users-unread" "U4",
        /// A stream continues after its credentials are revoked.
        RevocationIgnored "revocation-ignored" "U5",
        /// Only the start of a range must lie in a granted database.
        RangeEndUnchecked "range-end-unchecked" "U11",
        /// A session gets the role in its name, even if its user lacks that role.
        RoleFromSessionName "role-from-session-name" "U13",
    }
    Batches {
        /// A statement that needs a new index first shares a change with earlier ones.
        PrerequisitesShared "prerequisites-shared" "J8",
        /// Statements that need jobs share a change.
        JobsShared "jobs-shared" "J8",
        /// Old rows get the default that a column has at the end of the change.
        LastDefaultWins "last-default-wins" "J8",
        /// The first change commits before the later statements are checked.
        RestUnchecked "rest-unchecked" "J8",
        /// A batch continues after a statement has failed on stored rows.
        FailureIgnored "failure-ignored" "J9",
        /// The rest of a batch exists only in the memory of its process.
        RestUnstored "rest-unstored" "J10",
        /// A dump has the rules that a job is still checking.
        UnprovenDumped "unproven-dumped" "J12",
        /// A statement can remove what a view or a function uses.
        DependentsIgnored "dependents-ignored" "J14",
    }
    Queries {
        /// Conditions pass a limit.
        WrongPushdown "wrong-pushdown" "O3",
        /// Any condition on the padded side makes a left join inner.
        WrongInnerJoin "wrong-inner-join" "O4",
        /// An equality in the first branch of an `OR` counts for all branches.
        WrongEquivalence "wrong-equivalence" "O5",
        /// A lower bound of another type excludes the value to which it is rounded.
        WrongSpans "wrong-spans" "O8",
        /// A row that two indexes find is returned twice.
        WrongIndexUnion "wrong-index-union" "O9",
        /// A lookup pads a left row if only its last batch of partners is empty.
        WrongLookup "wrong-lookup" "O10",
        /// A hash join forgets the conditions that follow its first key.
        WrongHash "wrong-hash" "O10",
        /// A run gets only the prefetched rows of its first span.
        WrongPrefetch "wrong-prefetch" "O13",
        /// Outer joins are reordered as if they were inner joins.
        WrongJoinOrder "wrong-join-order" "O11",
        /// `NOT EXISTS` supplies keys too.
        WrongExistsAsKeys "wrong-exists-as-keys" "O12",
        /// `NOT IN` becomes `NOT EXISTS`, even if a value can be NULL.
        WrongInAsLookup "wrong-in-as-lookup" "O13",
        /// A spool checks only its equalities.
        WrongSpool "wrong-spool" "O14",
        /// The order of a key replaces a sort that puts NULL elsewhere.
        WrongOrder "wrong-order" "O16",
        /// A condition that no step checks marks a column as fixed.
        HintFixes "hint-fixes" "O15",
        /// The same, and runs verify no order, as in a build without assertions.
        HintFixesUnverified "hint-fixes-unverified" "O15",
        /// A scan claims the reversed order of its key, but reads forwards.
        ScanRunsForward "scan-runs-forward" "O15",
        /// The binder takes the columns of a `WITH` query for those of an enclosing query.
        WithIsOuter "with-is-outer" "B2",
        /// `MAX` of a float reads one row, and misses NaN.
        WrongExtremes "wrong-extremes" "O16",
        /// One limit covers the rows of several partitions.
        WrongRanks "wrong-ranks" "O16",
        /// A frame that moves keeps a row that has left it.
        FrameKeepsRow "frame-keeps-row" "",
        /// With statistics, `NOT EXISTS` becomes `NOT IN`, even if a value can be NULL.
        WrongStatistics "wrong-statistics" "O12",
        /// A filter for `>=` rejects the bound itself.
        WrongFilter "wrong-filter" "O25",
        /// A server adds a row to a total, and sends it too.
        RowFoldedAndSent "row-folded-and-sent" "R13",
        /// A row that lacks a cell is folded with rows that have it.
        MissingCellFolded "missing-cell-folded" "R13",
        /// A row of an interleaved table is folded with its parents.
        ChildCounted "child-counted" "R13",
        /// A split point loses the rest of the range in which it lies.
        WrongParts "wrong-parts" "Q8",
        /// A locking scan neither reads nor locks the last of several spans.
        SpanUnlocked "span-unlocked" "O21",
        /// Reads by key take only shared locks (breaks O22 and O23).
        KeysShared "keys-shared" "O22",
        /// A plan uses a NULL_FILTERED index that lacks rows of the query.
        NullFilterIgnored "null-filter-ignored" "A2",
        /// A join on disk misses the equal keys behind the end of a chunk.
        SpillDropsTies "spill-drops-ties" "Q9",
        /// `DO UPDATE` ignores its condition.
        UpsertUnfiltered "upsert-unfiltered" "",
    }
    Sickness {
        /// A node that has returned from an old copy of its disk votes.
        RollbackIgnored "rollback-ignored" "Y2",
        /// A damaged replica leads and serves as before.
        DamageIgnored "damage-ignored" "Y4",
        /// Nodes do not compare their clocks.
        ClocksUncompared "clocks-uncompared" "Y13",
        /// Clocks are compared as if an answer took no time.
        RoundTripIgnored "round-trip-ignored" "Y13",
        /// A node that nobody can call keeps its leaderships.
        ClosedPortIgnored "closed-port-ignored" "Y14",
        /// Leaders accept new data although the disks are nearly full.
        ReserveIgnored "reserve-ignored" "Y19",
        /// Salvage omits the entries that a replica has accepted but not applied.
        SalvageSkipsTail "salvage-skips-tail" "Y7",
    }
    Threads {
        /// A caller's read passes the outputs that wait for a long write.
        InlineReadOvertakesWrite "inline-read-overtakes-write" "P16",
        /// A row that is not in memory counts as missing.
        IncompleteIsAbsent "incomplete-is-absent" "P16",
        /// A write does not cut a gap that a backward scan has learned.
        BackwardGapKept "backward-gap-kept" "R12",
        /// A cursor over history seeks after eight entries, and so misses versions.
        HistoryReseeks "history-reseeks" "R12",
        /// A sole voter answers while its lease has lapsed.
        LapsedLeaseServes "lapsed-lease-serves" "L10",
        /// A long statement stays on the thread of its connection.
        LongStatementStays "long-statement-stays" "Q11",
        /// The stack for a statement does not count its views and functions.
        StackIgnoresViews "stack-ignores-views" "Q12",
    }
    Recovery {
        /// A schedule advances its pin before the manifest is stored.
        PinBeforeManifest "pin-before-manifest" "Y11",
    }
}
