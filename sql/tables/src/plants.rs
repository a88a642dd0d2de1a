//! The faults that tests can plant in this crate.

proto::faults! {
    Kernel {
        /// An old row's index entry is not deleted.
        OLD_ENTRY_STAYS "old-entry-stays" "W4",
        /// New UNIQUE index entries are written without checking for an existing entry.
        UNIQUE_UNREAD "unique-unread" "W7",
        /// An index entry is deleted even though it points to another row.
        FOREIGN_ENTRY_DELETED "foreign-entry-deleted" "W7",
        /// An index is filled from rows that are not locked.
        FILL_UNLOCKED "fill-unlocked" "J3",
        /// A new database does not check whether its prefix is in use.
        PREFIX_UNREAD "prefix-unread" "D3",
        /// A process keeps using its catalog after the schema lease has expired.
        SCHEMA_LEASE_TOO_LONG "schema-lease-too-long" "J1",
        /// A commit omits the timestamp up to which its schema is valid.
        SCHEMA_BOUND_IGNORED "schema-bound-ignored" "J1",
        /// An index becomes public before all its entries are written.
        PUBLIC_TOO_EARLY "public-too-early" "J4",
        /// A foreign key is written without a lock on the referenced row.
        REFERENCE_UNLOCKED "reference-unlocked" "W8",
        /// A worker deletes the rows of a new database that reuses the key prefix of a dropped
        /// database.
        CLEAR_IN_USE "clear-in-use" "D3",
        /// A dropped index's entries are deleted before the drop takes effect.
        CLEARED_TOO_EARLY "cleared-too-early" "J7",
    }
    Schema {
        /// After a `TRUNCATE`, the entries of indexes keep their old key ids.
        OLD_KEY_ID_WRITTEN "old-key-id-written" "Z14",
        /// A transaction survives a change of a table that it has only read.
        READ_TABLE_NOT_RECORDED "read-table-not-recorded" "G31",
        /// A sorted batch of new rows does not lock the range that it has found empty.
        RANGE_UNLOCKED "range-unlocked" "I3",
        /// An index fill writes entries that have changed since its snapshot.
        FILL_IGNORES_HISTORY "fill-ignores-history" "I4",
    }
    Distance {
        /// A distant commit has neither the bound of the schema lease nor the catalog's lock.
        FAR_COMMIT_UNLOCKED "far-commit-unlocked" "S1",
    }
    Columns {
        /// A query does not claim the last column that it reads.
        UNCLAIMED_COLUMN_USED "unclaimed-column-used" "X18",
        /// A commit does not claim the generated columns that it changes.
        GENERATED_UNCLAIMED "generated-unclaimed" "X19",
    }
    Streams {
        /// A change stream takes effect before all writers know it.
        STREAM_EARLY "stream-early" "F1",
        /// Rows that are deleted with their parent have no record.
        CASCADE_UNRECORDED "cascade-unrecorded" "F5",
        /// A reader's position passes a page that has not ended.
        PAGE_OVERTAKEN "page-overtaken" "F10",
        /// A reader keeps the first number of lanes that it has seen.
        LANES_CACHED "lanes-cached" "F11",
        /// Old records are deleted without a note in the stream's state.
        TRIM_UNANNOUNCED "trim-unannounced" "F12",
        /// A reader continues from a position whose changes a restore has lost.
        GAP_IGNORED "gap-ignored" "F13",
        /// The transactions of one timestamp become several batches.
        TIMESTAMP_SPLIT "timestamp-split" "F18",
    }
    Migrations {
        /// A session commits after the lease of its advisory lock has ended.
        LAPSED_HOLDER_COMMITS "lapsed-holder-commits" "G26",
        /// A session deletes the row of an advisory lock after its lease has ended.
        LATE_RELEASE "late-release" "K16",
        /// A schema lease reaches into a pause.
        PAUSE_IGNORED "pause-ignored" "G28",
        /// An index that a transaction creates lacks the rows of that transaction.
        OWN_ROWS_UNINDEXED "own-rows-unindexed" "G30",
    }
    Vectors {
        /// A writer looks for an old entry in the leaf that is nearest to the old vector.
        LEAF_RECOMPUTED "leaf-recomputed" "N2",
        /// A writer does not lock the leaf of a new entry.
        LEAF_UNLOCKED "leaf-unlocked" "N3",
        /// A search checks the token only when its process loads the leaves, before its locks.
        TOKEN_CHECKED_EARLY "token-checked-early" "N4",
        /// The job moves entries as a snapshot has shown them.
        MOVE_UNLOCKED "move-unlocked" "N6",
    }
    Everything {
        /// A process takes the same numbers of a sequence again.
        BLOCK_REUSED "block-reused" "C4",
        /// A foreign key cascades while a job still checks it.
        UNPROVEN_CASCADE "unproven-cascade" "J12",
        /// A change of synonyms takes effect before all clients know it.
        EARLY_SYNONYM "early-synonym" "J13",
        /// A commit relies on the schema lease, however far its groups are.
        SHORT_SCHEMA_LEASE "short-schema-lease" "P15",
    }
    Batches {
        /// A statement that needs a new index first shares a change with earlier ones.
        PREREQUISITES_SHARED "prerequisites-shared" "J8",
        /// Statements that need jobs share a change.
        JOBS_SHARED "jobs-shared" "J8",
        /// Old rows get the default that a column has at the end of the change.
        LAST_DEFAULT_WINS "last-default-wins" "J8",
        /// The first change commits before the later statements are checked.
        REST_UNCHECKED "rest-unchecked" "J8",
        /// A batch continues after a statement has failed on stored rows.
        FAILURE_IGNORED "failure-ignored" "J9",
        /// The rest of a batch exists only in the memory of its process.
        REST_UNSTORED "rest-unstored" "J10",
        /// A dump has the rules that a job is still checking.
        UNPROVEN_DUMPED "unproven-dumped" "J12",
        /// A statement can remove what a view or a function uses.
        DEPENDENTS_IGNORED "dependents-ignored" "J14",
    }
    RoundTrips {
        /// Statements in PostgreSQL's dialect get GoogleSQL's string literals.
        FOREIGN_STRINGS "foreign-strings" "",
        /// Statements in PostgreSQL's dialect get GoogleSQL's names.
        FOREIGN_NAMES "foreign-names" "",
        /// Documents for PostgreSQL's dialect are read by GoogleSQL's rules.
        FOREIGN_JSON "foreign-json" "",
        /// The copy of one table loses the precisions of its columns.
        COPY_WITHOUT_PRECISION "copy-without-precision" "",
    }
    Queries {
        /// Rows are written as given if the first one needs no check.
        LATE_CELL_UNCHECKED "late-cell-unchecked" "I3",
        /// A primary key keeps the direction that its part has in an index.
        SPLICE_KEEPS_INVERSION "splice-keeps-inversion" "Q7",
        /// A plan uses a NULL_FILTERED index that lacks rows of the query.
        NULL_FILTER_IGNORED "null-filter-ignored" "A2",
    }
}
