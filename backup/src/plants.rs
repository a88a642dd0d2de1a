//! The faults that tests can plant in this crate.

proto::faults! {
    Recovery {
        /// A schedule advances its pin before the manifest is stored.
        PIN_BEFORE_MANIFEST "pin-before-manifest" "Y11",
    }
}
