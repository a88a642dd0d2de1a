//! The faults that tests can plant in this crate.

proto::faults! {
    Access {
        /// A server that has not read the users admits everyone.
        USERS_UNREAD "users-unread" "U4",
        /// A stream continues after its credentials are revoked.
        REVOCATION_IGNORED "revocation-ignored" "U5",
        /// Only the start of a range must lie in a granted database.
        RANGE_END_UNCHECKED "range-end-unchecked" "U11",
    }
}
