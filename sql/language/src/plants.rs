//! The faults that tests can plant in this crate.

proto::faults! {
    RoundTrips {
        /// A parameter for a column of type `timestamp` is converted to the database's zone.
        TIMESTAMP_SHIFTED "timestamp-shifted" "",
    }
    Schedules {
        /// A condition enters a `WITH` query that locks rows.
        OPEN_FENCE "open-fence" "G50",
    }
    Queries {
        /// The binder takes the columns of a `WITH` query for those of an enclosing query.
        WITH_IS_OUTER "with-is-outer" "B2",
    }
}
