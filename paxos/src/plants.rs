//! The faults that tests can plant in this crate.

proto::faults! {
    Kernel {
        /// A leader considers an entry from an older ballot chosen once a quorum has it.
        OWN_BALLOT_OFF "own-ballot-off" "P3",
        /// A promise is sent before it is on disk.
        VOTE_UNSYNCED "vote-unsynced" "P1",
        /// Timed votes are not written to disk.
        LEASE_VOTE_UNSYNCED "lease-vote-unsynced" "L1",
        /// A leader counts its own copy before its disk has synced.
        OWN_COPY_UNSYNCED "own-copy-unsynced" "P4",
        /// A snapshot is installed even though newer state has been applied.
        OLD_SNAPSHOT_WINS "old-snapshot-wins" "P6",
        /// The membership is changed before an entry from the leader's own ballot is applied.
        CONFIG_WITHOUT_OWN_BALLOT "config-without-own-ballot" "P9",
        /// Every voter change is made in a single step, without joint consensus.
        SINGLE_STEP_MEMBERSHIP "single-step-membership" "P9",
        /// During a graceful shutdown, a voter also releases the votes that it granted to other
        /// leaders.
        RETIRE_DROPS_VOTES "retire-drops-votes" "L1",
    }
    Sickness {
        /// A witness drops entries that only the leader has in a tablet.
        WITNESS_TRUNCATES "witness-truncates" "P17",
        /// A member accepts entries although its disk is nearly full.
        ENTRIES_IGNORE_ROOM "entries-ignore-room" "M2",
        /// A member takes a snapshot although its disk is below its reserve.
        SNAPSHOT_IGNORES_ROOM "snapshot-ignores-room" "M2",
    }
    Distance {
        /// A leader counts each vote with its own length of a lease.
        LEASE_LONGER_THAN_VOTE "lease-longer-than-vote" "L8",
    }
    Everything {
        /// Candidates neither give way to each other nor release their votes (breaks P13, P14).
        SPLIT_VOTE "split-vote" "P13",
    }
    Threads {
        /// A sole voter answers while its lease has lapsed.
        LAPSED_LEASE_SERVES "lapsed-lease-serves" "L10",
    }
}
