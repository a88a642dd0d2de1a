//! The faults that tests can plant in this crate.

proto::faults! {
    Access {
        /// A session gets the role in its name, even if its user lacks that role.
        ROLE_FROM_SESSION_NAME "role-from-session-name" "U13",
        /// The owner of a database may run the statements of an administrator.
        OWNER_ADMINISTERS "owner-administers" "U12",
    }
    Everything {
        /// Partitioned DML skips one of its ranges.
        RANGE_SKIPPED "range-skipped" "",
        /// `TRUNCATE` in PostgreSQL's dialect leaves the rows of a small table.
        TRUNCATE_SKIPPED "truncate-skipped" "",
    }
    Schedules {
        /// A transaction that asks for READ COMMITTED is serializable, so an older one wounds it.
        ISOLATION_IGNORED "isolation-ignored" "G21",
        /// No session fails in a deadlock.
        NO_VICTIM "no-victim" "G49",
        /// An online change takes no table lock.
        ONLINE_UNLOCKED "online-unlocked" "G46",
        /// A table lock lets no waiter pass, although it waits for that one.
        NO_WAITER_PASSES "no-waiter-passes" "G49",
    }
    Queries {
        /// `DO UPDATE` ignores its condition.
        UPSERT_UNFILTERED "upsert-unfiltered" "",
    }
    Threads {
        /// A long statement stays on the thread of its connection.
        LONG_STATEMENT_STAYS "long-statement-stays" "Q11",
        /// The stack for a statement does not count its views and functions.
        STACK_IGNORES_VIEWS "stack-ignores-views" "Q12",
    }
}
