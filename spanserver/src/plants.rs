//! The faults that tests can plant in this crate.

proto::faults! {
    Kernel {
        /// A disk sync is reported as complete before it has finished.
        LOG_UNSYNCED "log-unsynced" "P1",
        /// A leader gives up its lease before all the timestamps it assigned have passed.
        ABDICATE_EARLY "abdicate-early" "L5",
        /// A follower makes writes visible before `after(s)`.
        FOLLOWER_APPLIES_EARLY "follower-applies-early" "X8",
        /// During a graceful shutdown, a leader releases the votes that back its lease before all
        /// the timestamps that it assigned have passed.
        RETIRE_EARLY "retire-early" "L5",
        /// A leader proposes commands that need a higher level than the universe has.
        LEVEL_IGNORED "level-ignored" "E2",
    }
    Terms {
        /// A write leaves the cache unchanged.
        SPAN_NOT_PATCHED "span-not-patched" "R14",
        /// A backward page names its next row as `resume`, so that the row is skipped.
        BACKWARD_RESUME_INCLUSIVE "backward-resume-inclusive" "R7",
        /// A run of versions that the engine refuses as a file is not written at all.
        REFUSED_RUN_LOST "refused-run-lost" "I1",
        /// The applied slot is written before the versions that it covers.
        APPLIED_BEFORE_LOAD "applied-before-load" "I2",
    }
    Sickness {
        /// A node that has returned from an old copy of its disk votes.
        ROLLBACK_IGNORED "rollback-ignored" "Y2",
        /// A node takes a probe for the former owner of its address as news of its own disk.
        RECEIVER_UNNAMED "receiver-unnamed" "Y2",
        /// A damaged replica leads and serves as before.
        DAMAGE_IGNORED "damage-ignored" "Y4",
        /// Nodes do not compare their clocks.
        CLOCKS_UNCOMPARED "clocks-uncompared" "Y13",
        /// Clocks are compared as if an answer took no time.
        ROUND_TRIP_IGNORED "round-trip-ignored" "Y13",
        /// A node that nobody can call keeps its leaderships.
        CLOSED_PORT_IGNORED "closed-port-ignored" "Y14",
        /// Leaders accept new data although the disks are nearly full.
        RESERVE_IGNORED "reserve-ignored" "Y19",
        /// Salvage omits the entries that a replica has accepted but not applied.
        SALVAGE_SKIPS_TAIL "salvage-skips-tail" "Y7",
    }
    Threads {
        /// A replica that has dropped its tablet answers direct reads.
        DIRECT_READ_WITHOUT_TABLET "direct-read-without-tablet" "R15",
        /// The cache keeps rows that were written again while they were read.
        SPAN_FILLED_LATE "span-filled-late" "R14",
        /// A span serves reads from before one of its deletions.
        SPAN_IGNORES_DELETION "span-ignores-deletion" "R14",
        /// A span stays although it lacks a version that is older than its newest one.
        LATE_DECISION_IGNORED "late-decision-ignored" "R14",
        /// A caller's read passes the outputs that wait for a long write.
        INLINE_READ_OVERTAKES_WRITE "inline-read-overtakes-write" "P16",
        /// A row that is not in memory counts as missing.
        INCOMPLETE_IS_ABSENT "incomplete-is-absent" "P16",
        /// A write does not cut a gap.
        BACKWARD_GAP_KEPT "backward-gap-kept" "R12",
        /// A cursor over history seeks after eight entries, and so misses versions.
        HISTORY_RESEEKS "history-reseeks" "R12",
    }
}
