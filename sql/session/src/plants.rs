//! The faults that tests can plant in this crate.

proto::faults! {
    Access {
        /// A session gets the role in its name, even if its user lacks that role.
        ROLE_FROM_SESSION_NAME "role-from-session-name" "U13",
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
