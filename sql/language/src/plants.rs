//! The faults that tests can plant in this crate.

proto::faults! {
    Queries {
        /// The binder takes the columns of a `WITH` query for those of an enclosing query.
        WITH_IS_OUTER "with-is-outer" "B2",
    }
}
