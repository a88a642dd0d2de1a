//! The faults that tests can plant in this crate.

proto::faults! {
    Kernel {
        /// Writes are visible and acknowledged before `after(s)`.
        COMMIT_WAIT_OFF "commit-wait-off" "X8",
        /// The lease is not checked again before an answer is sent.
        LEASE_AT_START_ONLY "lease-at-start-only" "L6",
        /// The commit timestamp is chosen from `earliest`.
        S_FROM_EARLIEST "s-from-earliest" "X7",
        /// A read that spans several groups uses the newest safe timestamp of just one of them.
        ONE_GROUP_SREAD "one-group-sread" "R3",
        /// Reads do not wait for prepared transactions.
        TM_IGNORED "tm-ignored" "R1",
        /// A leader forgets its `MinNextTS` promises, so later entries can get timestamps that
        /// violate them.
        MIN_NEXT_TS_FORGOTTEN "minnextts-forgotten" "R2",
        /// Read locks are still considered held after a leader change.
        READ_LOCKS_SURVIVE "read-locks-survive" "X3",
        /// A prepared transaction can be wounded.
        PREPARED_WOUNDED "prepared-wounded" "X2",
        /// A commit is retried under another id.
        RETRY_NEW_ID "retry-new-id" "X9",
        /// A participant answers before its prepare is logged.
        PREPARE_UNLOGGED "prepare-unlogged" "X6",
        /// A coordinator does not record that a transaction has committed.
        OUTCOME_FORGOTTEN "outcome-forgotten" "X9",
        /// A transaction reads a write that is still in commit wait, and then does not wait for
        /// that write's commit timestamp to pass.
        EARLY_RELEASE_WITHOUT_WAIT "early-release-without-wait" "X8",
        /// The writes made just before a range moves are not copied.
        MOVEDIR_SKIPS_TAIL "movedir-skips-tail" "S3",
        /// A range is not locked while it moves.
        SPLIT_DROPS_LOCKS "split-drops-locks" "S3",
        /// A group serves keys that it no longer holds.
        STALE_GENERATION_ACCEPTED "stale-generation-accepted" "X12",
        /// Versions that a pinned snapshot needs are garbage-collected.
        GC_IGNORES_PINS "gc-ignores-pins" "R5",
        /// A participant puts its prepare timestamp into values instead of the commit timestamp.
        STAMP_OF_PREPARE "stamp-of-prepare" "C3",
        /// A key that contains the commit timestamp is locked against writers, but not against
        /// readers.
        APPEND_UNLOCKED "append-unlocked" "X1",
        /// A transaction that inserts keys commits without checking whether they already have rows.
        ABSENT_UNREAD "absent-unread" "X1",
    }
    Terms {
        /// A leader commits below the timestamp of a direct read.
        DIRECT_READ_MAKES_NO_PROMISE "direct-read-makes-no-promise" "R15",
        /// A large commit travels in one entry.
        STAGE_AT_ONCE "stage-at-once" "Z1",
        /// A commit that is cancelled while it waits for locks is still sent.
        WAIT_OUTLIVES_CALLER "wait-outlives-caller" "Z19",
        /// A group clears a range that a snapshot still needs.
        CLEAR_BEFORE_HORIZON "clear-before-horizon" "Z12",
        /// Reads do not wait for the portions of a commit.
        READ_BEFORE_UNSTAGE "read-before-unstage" "Z10",
        /// A request that has its locks does not wait for the portions of a commit.
        GRANT_BEFORE_UNSTAGE "grant-before-unstage" "Z21",
        /// A leader loses a portion, and commits without it.
        PORTION_MISSING "portion-missing" "Z9",
        /// The rows of a portion are written before the commit.
        STAGE_VISIBLE "stage-visible" "Z8",
        /// A range replaces the locks of keys without waiting for other holders.
        ESCALATION_SKIPS_CONFLICTS "escalation-skips-conflicts" "Z5",
        /// One step frees all locks of a large transaction.
        WALKS_ALL "walks-all" "Z4",
        /// Locks, ownership and safe time cover only the first range of a read.
        LATER_RANGE_UNCHECKED "later-range-unchecked" "R8",
        /// A read returns the rows that it found before it had its locks.
        PROBE_RETURNED "probe-returned" "X21",
        /// An idle transaction keeps its locks from younger ones.
        IDLE_KEEPS_LOCKS "idle-keeps-locks" "X25",
        /// A cancelled commit counts as aborted, even if it is already proposed.
        CANCEL_ASSUMED "cancel-assumed" "X24",
        /// With snapshot isolation, a write replaces a row that is newer than the snapshot.
        NEWER_ROW_ACCEPTED "newer-row-accepted" "X29",
        /// An optimistic transaction commits without checking the keys that it has read.
        KEYS_NOT_VALIDATED "keys-not-validated" "X33",
        /// The same for its ranges.
        RANGES_NOT_VALIDATED "ranges-not-validated" "X33",
    }
    Schema {
        /// A move hands over a copy with rows that were cleared meanwhile.
        MOVE_REVIVES "move-revives" "Z12",
    }
    Sickness {
        /// A commit whose caller has left keeps waiting for its locks, and then takes effect.
        ABANDONED_COMMIT_WAITS "abandoned-commit-waits" "X32",
    }
    Recovery {
        /// A prepare record omits the ranges around many read locks.
        HULL_OMITTED "hull-omitted" "Z23",
        /// The reserve ignores the space that unwritten portions will need.
        DEBT_IGNORED "debt-ignored" "Z22",
    }
    Columns {
        /// A prepare record omits the locks on single columns.
        MASKED_READ_UNRESTORED "masked-read-unrestored" "X20",
        /// A write that a savepoint restores has lost its changed columns.
        UNDO_LOSES_COLUMNS "undo-loses-columns" "X27",
        /// A cached row serves a read of any column.
        CACHE_IGNORES_CLAIM "cache-ignores-claim" "X28",
    }
    Streams {
        /// The notes of undone writes become records.
        NOTES_SURVIVE_ROLLBACK "notes-survive-rollback" "F2",
    }
    Migrations {
        /// A grant to a non-preemptive transaction does not report `s_max`.
        GRANT_WITHOUT_TIME "grant-without-time" "G44",
        /// At READ COMMITTED, a statement uses a row that has changed since its snapshot.
        STATEMENT_NOT_REPEATED "statement-not-repeated" "G22",
        /// A statement by key believes a leader that has found no row without a lock.
        MISS_TRUSTED "miss-trusted" "K14",
        /// A leader hands out the numbers of its block after another write of the counter.
        BLOCK_SURVIVES_WRITE "block-survives-write" "K15",
    }
    Schedules {
        /// A non-preemptive transaction never wounds another one, so a deadlock lasts.
        STALLED_SPARED "stalled-spared" "G23",
        /// A statement keeps a snapshot from before a table lock has ended.
        LATE_SNAPSHOT "late-snapshot" "G45",
        /// An insert keeps its lock on a key that has a row.
        FOUND_KEY_LOCKED "found-key-locked" "G47",
        /// A request relies on a lock that a release frees without it.
        FREED_LOCK_RELIED_ON "freed-lock-relied-on" "G48",
    }
    Everything {
        /// A read of a key misses the writes in temporary files.
        RUN_UNREAD "run-unread" "Z7",
        /// A commit is repeated without the snapshot that its transaction has read.
        RETRY_WITHOUT_SNAPSHOT "retry-without-snapshot" "X29",
        /// Keys are read ahead without their locks.
        PREFETCH_UNLOCKED "prefetch-unlocked" "W10",
        /// A row that was read ahead hides the transaction's own write.
        PREFETCH_HIDES_OWN_WRITE "prefetch-hides-own-write" "W10",
    }
}
